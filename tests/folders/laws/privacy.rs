//! The desk holds files back in every way, and no step names one of them or edits its rule there. So
//! none may reach the NAS, which syncs the folder, or the friend, who is sent parts of it. Old versions
//! may reach the NAS only.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use kith_mesh::seeded_rng::SeededRng;
use serde_json::json;

use crate::common::control;
use crate::folders::machine::{Machine, share, sync, walk};

const STEPS: usize = 16;
/// Each marker begins with one of these, and ends with a number of its own.
const SECRET: &str = "secret-marker-";
const OLD: &str = "old-marker-";

struct Run {
    desk: Machine,
    nas: Machine,
    friend: Machine,
    rng: SeededRng,
    /// Makes names and markers unique.
    count: usize,
    story: Vec<String>,
}

pub fn run(rng: SeededRng) {
    let [desk, nas, friend] = super::machines(["desk", "nas", "friend"]);
    for directory in ["dir-a", "dir-a/dir-b", "dir-c"] {
        desk.fill(directory, 2);
    }
    share(&[&desk, &nas]);
    let mut run = Run { desk, nas, friend, rng, count: 0, story: Vec::new() };
    (0..4).for_each(|kind| run.hold_back(kind));
    for _ in 0..STEPS {
        run.step();
        sync(&[&run.desk, &run.nas]);
        run.judge();
    }
    run.desk.write("last", "public");
    run.nas.until_has("last", "public");
    run.judge();
}

/// The directories that are not held back. Their names say so.
fn directories(machine: &Machine) -> Vec<String> {
    let files = walk(&machine.path(""));
    let all = files.iter().flat_map(|(name, _)| name.match_indices('/').map(|(at, _)| &name[..at]));
    let plain = all.filter(|path| path.split('/').all(|name| name.starts_with("dir-")));
    BTreeSet::from_iter(plain).into_iter().map(str::to_owned).collect()
}

/// The files below a directory that contain a text, with those in any history.
fn containing(directory: &Path, text: &str) -> Vec<String> {
    let has =
        |path: &Path| String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(text);
    let mut names = Vec::from_iter(walk(directory).into_iter().filter(|(_, path)| has(path)));
    names.sort();
    names.into_iter().map(|(name, _)| name).collect()
}

impl Run {
    fn judge(&self) {
        let (nas, received) = (self.nas.at(""), self.friend.at("received"));
        let leaks = [(&nas, SECRET), (&received, SECRET), (&received, OLD)];
        let leaks = leaks.map(|(directory, marker)| containing(directory, marker)).concat();
        assert!(leaks.is_empty(), "{leaks:?} have leaked:\n{}", self.story.join("\n"));
    }

    fn name(&mut self, start: &str) -> String {
        self.count += 1;
        format!("{start}{}", self.count)
    }

    fn pick(&mut self, all: &[String]) -> Option<String> {
        (!all.is_empty()).then(|| all[self.rng.index(all.len())].clone())
    }

    fn on_desk(&mut self, script: &str) {
        self.story.push(format!("desk: {script}"));
        self.desk.sh(&format!("cd notes; {script}"));
    }

    fn on_nas(&mut self, script: &str) {
        self.story.push(format!("nas: {script}"));
        self.nas.sh(&format!("cd notes; {script}"));
    }

    /// Runs a command on the desk, which kith may refuse.
    fn command(&mut self, args: &[&str]) -> Option<String> {
        let done = self.desk.node().ask(args);
        self.story.push(format!("desk: kith {}: {:?} {}", args.join(" "), done.code, done.stderr));
        (done.code == Some(0)).then_some(done.stdout)
    }

    fn step(&mut self) {
        match self.rng.below(12) {
            0 => {
                let kind = self.rng.below(4);
                self.hold_back(kind);
            }
            1..=3 => self.rename_on_desk(),
            4 => self.rename_while_off(),
            5 => self.rename_on_nas(),
            6 => self.remove_rules_on_nas(),
            7 | 8 => self.select(),
            9 => self.make_old_version(),
            10 => self.join_with_files(),
            _ => self.hand_out(),
        }
    }

    fn hold_back(&mut self, kind: u64) {
        let Some(directory) = self.pick(&directories(&self.desk)) else { return };
        let (name, marker) = (self.name("held-"), self.name(SECRET));
        let mut path = format!("{directory}/{name}");
        match kind {
            0 => {
                path += ".key";
                self.on_desk("echo '*.key' >> .kithignore");
            }
            1 => self.on_desk(&format!("echo /{path} >> .kithignore")),
            2 => self.on_desk(&format!("echo {name} >> {directory}/.kithignore")),
            _ => {
                self.command(&["folder", "exclude", &format!("notes/{path}")]).expect("excluded");
                self.on_desk(&format!("mkdir {path}"));
                path += "/inner";
            }
        }
        self.on_desk(&format!("echo {marker} > {path}"));
        sync(&[&self.desk, &self.nas]);
    }

    /// Moves a directory to a new name, at the top or in another one.
    fn move_script(&mut self, all: &[String]) -> Option<String> {
        let from = self.pick(all)?;
        let outside = all.iter().filter(|other| !Path::new(other).starts_with(&from));
        let parents = Vec::from_iter(outside.cloned().chain([".".into()]));
        Some(format!("mv {from} {}/{}", self.pick(&parents)?, self.name("dir-")))
    }

    /// Edits a file that is held back, and at once renames it or a directory.
    fn edit_and_rename(&mut self) {
        let secrets = containing(&self.desk.path(""), SECRET);
        let secret = self.pick(&secrets).expect("none is ever deleted");
        let marker = self.name(SECRET);
        if self.rng.below(2) == 0 {
            let held = secret.trim_end_matches("/inner");
            let to = self.name("plain-");
            self.on_desk(&format!("echo {marker} >> {secret}; mv {held} $(dirname {held})/{to}"));
        } else if let Some(rename) = self.move_script(&directories(&self.desk)) {
            self.on_desk(&format!("echo {marker} > ../draft; mv ../draft {secret}; {rename}"));
        }
    }

    fn rename_on_desk(&mut self) {
        self.edit_and_rename();
        if self.rng.below(3) == 0 {
            self.hand_out();
        }
    }

    fn rename_while_off(&mut self) {
        self.story.push("desk: goes off".into());
        if self.rng.below(2) == 0 {
            self.desk.stop()
        } else {
            self.desk.crash()
        }
        self.edit_and_rename();
        self.desk.start();
    }

    fn rename_on_nas(&mut self) {
        let all = directories(&self.nas);
        if let Some((directory, rename)) = self.pick(&all).zip(self.move_script(&all)) {
            self.on_nas(&format!("echo edited >> {directory}/0; {rename}"));
            sync(&[&self.nas, &self.desk]);
        }
    }

    fn remove_rules_on_nas(&mut self) {
        let mut files = Vec::from_iter(self.nas.files().into_keys());
        files.retain(|name| name.ends_with(".kithignore"));
        if let Some(file) = self.pick(&files) {
            self.on_nas(&format!("rm {file}"));
            sync(&[&self.nas, &self.desk]);
        }
    }

    /// Includes or frees a directory, by a command or as the web UI does.
    fn select(&mut self) {
        let Some(directory) = self.pick(&directories(&self.desk)) else { return };
        let path = self.desk.path(&directory).display().to_string();
        match self.rng.below(3) {
            0 => _ = self.command(&["folder", "free", &path]),
            1 => _ = self.command(&["folder", "include", &path]),
            _ => {
                let body = json!({ "path": path });
                let answer = control::request(
                    &self.desk.at("state"),
                    "POST /api/v1/folders/include",
                    Some(&body),
                );
                let status = answer.expect("an answer").status();
                assert!(matches!(status.as_u16(), 200 | 409), "{status}");
                self.story.push(format!("desk: Keep here on {directory}: {status}"));
            }
        }
    }

    fn make_old_version(&mut self) {
        let (name, marker) = (self.name("file-"), self.name(OLD));
        self.on_nas(&format!("echo {marker} > {name}"));
        self.desk.until_has(&name, &format!("{marker}\n"));
        self.on_nas(&format!("echo current > {name}"));
        self.desk.until_has(&name, "current\n");
        self.hand_out();
    }

    /// The friend expects a directory below the one that is named, as with `git clone`.
    fn join_with_files(&mut self) {
        let marker = self.name(SECRET);
        self.friend.sh(&format!("mkdir -p documents; echo {marker} > documents/taxes"));
        let ticket = self.desk.folder(&["ticket", "notes"]);
        let done = self.friend.try_folder(&["join", ticket.trim(), "documents"]);
        self.story.push(format!("friend: joins in a directory with files: {:?}", done.code));
        if done.code == Some(0) {
            self.friend.try_wait_for(&[], 10);
        }
    }

    fn hand_out(&mut self) {
        let all = [directories(&self.desk), vec![String::new()]].concat();
        let path = format!("notes/{}", self.pick(&all).expect("the folder itself"));
        let ticket = self.command(&["share", &path]).expect("shared");
        let out = format!("received/{}", self.name("copy-"));
        self.friend.sh("mkdir -p received");
        self.friend.node().tell(&["get", ticket.trim(), "--out", &out]);
    }
}
