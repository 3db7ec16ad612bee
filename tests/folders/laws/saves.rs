//! Two people edit the same few files, in the ways in which real programs save, while daemons crash
//! and the power fails. Each text must remain in a file, unless a program has read it and saved
//! another over it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::thread;
use std::time::Duration;

use kith_mesh::seeded_rng::SeededRng;

use crate::folders::machine::{Machine, converge, share, sync, walk};

const STEPS: usize = 14;
const FILES: [&str; 3] = ["letter.odt", "notes.txt", "shop.sql"];
/// Longer than kith waits for a program's next step.
const PAUSE: Duration = Duration::from_millis(1_300);
/// Each whole text ends with this.
const END: &str = "the end";

struct Run {
    machines: [Machine; 2],
    rng: SeededRng,
    saved: BTreeSet<String>,
    replaced: BTreeSet<String>,
    story: Vec<String>,
}

pub fn run(rng: SeededRng) {
    let machines = super::machines(["desk", "lap"]);
    let mut run =
        Run { machines, rng, saved: BTreeSet::new(), replaced: BTreeSet::new(), story: Vec::new() };
    for name in FILES {
        let text = run.new_text();
        run.machines[0].write(name, text);
    }
    share(&run.machines.each_ref());
    (0..STEPS).for_each(|_| run.step());
    run.judge();
}

impl Run {
    fn judge(&self) {
        let story = self.story.join("\n");
        let kept = BTreeSet::from_iter(converge(&self.machines.each_ref()).into_values());
        let lost = &(&self.saved - &self.replaced) - &kept;
        assert!(lost.is_empty(), "{lost:?} are lost:\n{story}");
        let histories = self.machines.iter().flat_map(|machine| walk(&machine.path(".kith/trash")));
        let old = histories.filter_map(|(_, path)| fs::read_to_string(path).ok());
        // The history also has what a power failure has emptied.
        let mut texts = old.filter(|text| !text.is_empty()).chain(kept);
        assert_eq!(texts.find(|text| !text.ends_with(END)), None, "a part has traveled:\n{story}");
    }

    fn new_text(&mut self) -> String {
        let text =
            format!("text {} {}{END}", self.saved.len(), "and more ".repeat(self.rng.index(4)));
        self.saved.insert(text.clone());
        text
    }

    fn step(&mut self) {
        let (who, name) = (self.rng.index(2), FILES[self.rng.index(FILES.len())]);
        match self.rng.below(10) {
            0 => {
                self.story.push(format!("{who} crashes"));
                self.machines[who].crash();
                self.save(who, name);
                self.machines[who].start();
            }
            1 => self.lose_power(who, name),
            2 | 3 => self.save_as_office(who, name),
            4 => self.save_slowly(who, name),
            5 => sync(&self.machines.each_ref()),
            _ => self.save(who, name),
        }
    }

    /// Opens a file for writing, and reads it. kith does not replace an open file, so that is the text
    /// which a save replaces. It may do so while the file is being opened.
    fn open(&mut self, who: usize, name: &str) -> File {
        use std::os::unix::fs::MetadataExt;
        let path = self.machines[who].path(name);
        loop {
            let file = File::options().write(true).open(&path).expect("there");
            let mut reader = File::open(&path).expect("there");
            if file.metadata().expect("open").ino() == reader.metadata().expect("open").ino() {
                let mut text = String::new();
                reader.read_to_string(&mut text).expect("a text");
                self.story.push(format!("{who} reads {text:?} in {name}"));
                self.replaced.insert(text);
                return file;
            }
        }
    }

    /// Saves in place, or as a new file that takes the name.
    fn save(&mut self, who: usize, name: &str) {
        let mut file = self.open(who, name);
        let text = self.new_text();
        self.story.push(format!("{who} saves {text:?}"));
        if self.rng.below(2) == 0 {
            file.set_len(0).and_then(|()| file.write_all(text.as_bytes())).expect("written");
        } else {
            self.machines[who].write_atomically(name, text);
        }
    }

    /// A dump waits for its database halfway.
    fn save_slowly(&mut self, who: usize, name: &str) {
        let mut file = self.open(who, name);
        let text = self.new_text();
        self.story.push(format!("{who} slowly saves {text:?}"));
        let (first, rest) = text.as_bytes().split_at(8);
        file.set_len(0).and_then(|()| file.write_all(first)).expect("written");
        thread::sleep(PAUSE);
        file.write_all(rest).expect("written");
    }

    /// An office program has its document open while the other person saves. It closes the document
    /// before it replaces it.
    fn save_as_office(&mut self, who: usize, name: &str) {
        let lock = format!(".~lock.{name}#");
        self.machines[who].write(&lock, "user");
        let file = self.open(who, name);
        self.save(1 - who, name);
        thread::sleep(PAUSE / 4);
        drop(file);
        thread::sleep(PAUSE / 4);
        let text = self.new_text();
        self.story.push(format!("{who} saves {text:?} in an office program"));
        self.machines[who].write_atomically(name, text);
        fs::remove_file(self.machines[who].path(&lock)).expect("there");
    }

    /// A save reaches the other device, but not the disk of its own, which only records its time.
    fn lose_power(&mut self, who: usize, name: &str) {
        converge(&self.machines.each_ref());
        self.save(who, name);
        converge(&self.machines.each_ref());
        self.story.push(format!("{who} loses power"));
        let machine = &mut self.machines[who];
        let text = machine.read(name).expect("there");
        machine.crash();
        let file = File::options().write(true).open(machine.path(name)).expect("there");
        let written = file.metadata().and_then(|meta| meta.modified()).expect("a date");
        file.set_len(0).and_then(|()| file.set_modified(written)).expect("emptied");
        drop(file);
        machine.start();
        machine.until_has(name, &text);
    }
}
