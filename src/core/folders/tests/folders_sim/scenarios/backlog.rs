//! A member that is sent more entries than it can apply.

use kith_base::wire::bounded::{List, Text};
use kith_folders::entry::{Entry, Kind};
use kith_folders::event::{Effect, Event, OpenFolder, RateLimits};
use kith_folders::filter::RULES_FILE;
use kith_folders::frame::{ENTRIES_MAX, FolderFrame};
use kith_folders::index::{Index, Stamp};
use kith_folders::scan::ScanReport;
use kith_folders::state::FolderState;
use kith_folders::{Author, Folders, LocalNode, Version, WANTS_MAX};
use kith_mesh::{Core, Time};

use crate::world::{KEY, id_of};

/// A core with one member, whose disk makes changes only when the test says so.
struct Receiver {
    core: Folders,
    out: Vec<Effect>,
}

impl Receiver {
    fn new() -> Receiver {
        let home = LocalNode { me: id_of(0), label: Text::first_of("nas"), start_ms: 1, seed: 1 };
        let mut this =
            Receiver { core: Folders::new(home, RateLimits::default()), out: Vec::new() };
        this.tell(Event::Open(Box::new(OpenFolder {
            key: KEY,
            name: "notes".into(),
            receive_only: false,
            paused: false,
            switches: Default::default(),
            index: Index::default(),
            state: FolderState::default(),
            members: vec![id_of(1)],
            readers: Vec::new(),
        })));
        let (folder, peer) = (KEY.id(), id_of(1));
        this.tell(Event::Scanned { folder, scan: 1, report: Ok(ScanReport::default()) });
        this.tell(Event::LinkUp { peer, relayed: false });
        let (proof, writer) = (KEY.proof(&peer, &id_of(0)), KEY.writer_proof(&peer, &id_of(0)));
        let frame = FolderFrame::Join { folder: Some(folder), proof, known: true, writer };
        this.tell(Event::FromPeer { peer, frame });
        this.out.clear();
        this
    }

    fn tell(&mut self, event: Event) {
        self.core.handle(Time(0), event, &mut self.out);
    }

    fn offer(&mut self, paths: &[String], kind: Kind) {
        let version = Version::default().changed_by(Author::new(&id_of(1), 0), 2);
        let entry = Entry { kind, version, ..Entry::unknown() };
        for paths in paths.chunks(ENTRIES_MAX) {
            let entries =
                List::first_of(paths.iter().map(|path| (Text::first_of(path), entry.clone())));
            let frame = FolderFrame::Entries { folder: KEY.id(), number: 0, entries };
            self.tell(Event::FromPeer { peer: id_of(1), frame });
        }
    }

    /// How often the member was told to send its entries again.
    fn rechecks(&self) -> u32 {
        let counts = self.out.iter().filter_map(|effect| match effect {
            Effect::Send { frame: FolderFrame::Report { status, .. }, .. } => Some(status.rechecks),
            _ => None,
        });
        counts.max().unwrap_or(0)
    }

    fn wanted(&self) -> usize {
        self.core.rows(Time(0))[0].wanted
    }
}

#[test]
#[ignore = "full: slow"]
fn entries_beyond_the_limit_of_wants_are_requested_again_and_a_fresh_change_is_taken() {
    let paths = Vec::from_iter((0..WANTS_MAX + 5_000).map(|number| format!("d/{number}")));
    let mut receiver = Receiver::new();
    // All other changes wait for the rules.
    receiver.offer(&[RULES_FILE.into()], Kind::Link { target: Text::first_of("rules") });
    receiver.offer(&paths, Kind::Deleted);
    assert_eq!(receiver.wanted(), WANTS_MAX);
    receiver.offer(&["fresh".into()], Kind::Deleted);
    assert_eq!((receiver.wanted(), receiver.rechecks()), (WANTS_MAX + 1, 0));
    let (folder, path) = (KEY.id(), RULES_FILE.into());
    receiver.tell(Event::Applied { folder, path, stamp: Some(Stamp(2)), kept: None });
    assert_eq!((receiver.wanted(), receiver.rechecks()), (0, 1));
    receiver.offer(&paths[WANTS_MAX - 1..], Kind::Deleted);
    assert_eq!(receiver.core.index(&folder).map(Index::len), Some(paths.len() + 2));
}
