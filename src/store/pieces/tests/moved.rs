//! Files that are moved after they were sent, and sends that fail.

use kith_mesh::NodeId;
use kith_pieces::deliveries::{DeliveryDirection, DeliveryOutcome};

use super::deliveries::delivery;
use super::*;

const BOB: NodeId = NodeId([2; 32]);
const CAROL: NodeId = NodeId([3; 32]);

impl Play {
    fn share_with(&self, name: &str, to: Option<NodeId>) -> KnownFile {
        self.store.share_with(&self.path(name), to, &always).unwrap().known
    }

    /// Saves a delivery to bob.
    fn record(&self, file: &KnownFile, outcome: Option<DeliveryOutcome>) {
        let (key, record) = delivery();
        let key = DeliveryKey {
            direction: DeliveryDirection::Outgoing,
            peer: BOB,
            file: file.file,
            ..key
        };
        self.store.save_deliveries(&[(key, Some(DeliveryRecord { outcome, ..record }))]).unwrap();
    }

    fn send(&self, name: &str) -> KnownFile {
        let file = self.share_with(name, Some(BOB));
        self.record(&file, None);
        file
    }

    fn rename(&self, from: &str, to: &str) {
        fs::create_dir_all(self.path(to).parent().unwrap()).unwrap();
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    fn is_served(&self, file: &KnownFile) -> bool {
        self.store.rehash(&file.file, &always) == Rehashed::Same(file.clone())
    }
}

#[test]
fn a_sent_file_is_served_from_wherever_it_is_moved() {
    let play = Play::new();
    play.file("out/today/report", b"the report");
    let file = play.send("out/today/report");
    let places = ["out/today/report", "out/today/final", "out/today/sent/final", "archive/2027/x"];
    for [from, to] in places.array_windows() {
        play.rename(from, to);
        assert!(play.is_served(&file), "{to}");
        assert_eq!(play.store.path_of(&file.file), Some(play.path(to)));
        assert_eq!(piece(&play.store, &file, 0).unwrap(), b"the report");
    }
}

#[test]
fn one_search_finds_all_files_and_directories_that_have_moved_together() {
    let play = Play::new();
    for name in ["out/a", "out/b", "out/album/2027/c"] {
        play.file(name, name.as_bytes());
    }
    let [a, b, album] = ["out/a", "out/b", "out/album"].map(|name| play.send(name));
    play.rename("out", "done/monday");
    assert!(play.is_served(&a));
    assert_eq!(play.store.path_of(&b.file), Some(play.path("done/monday/b")));
    assert_eq!(play.store.path_of(&album.file), Some(play.path("done/monday/album")));
    assert!(play.is_served(&b) && play.is_served(&album));
}

#[test]
fn a_file_that_is_trashed_edited_public_or_received_is_not_followed() {
    let play = Play::new();
    for name in ["trashed", "edited", "public", "received"] {
        play.file(name, name.as_bytes());
    }
    let [trashed, edited] = ["trashed", "edited"].map(|name| play.send(name));
    let (public, received) = (play.share_with("public", None), play.send("received"));
    play.record(&public, None);
    play.record(&received, Some(DeliveryOutcome::Received));
    play.file("binned", b"binned");
    let binned = play.send("binned");
    play.rename("trashed", ".Trash-1000/trashed");
    play.rename("binned", "share/Trash/files/binned");
    for name in ["edited", "public", "received"] {
        play.rename(name, &format!("elsewhere/{name}"));
    }
    // Not even its date shows the edit.
    let date = play.path("elsewhere/edited").metadata().unwrap().modified().unwrap();
    let path = play.file("elsewhere/edited", b"EDITED");
    fs::File::open(path).unwrap().set_modified(date).unwrap();
    for file in [binned, edited, public, received, trashed] {
        assert!(!play.is_served(&file), "{}", file.name);
        assert!(piece(&play.store, &file, 0).is_err(), "{}", file.name);
    }
}

#[test]
fn taking_shares_back_leaves_what_others_have_and_what_was_sent_before() {
    let play = Play::new();
    let names = ["new", "carol's", "sent", "public"];
    names.iter().for_each(|name| _ = play.file(name, name.as_bytes()));
    play.share_with("carol's", Some(CAROL));
    play.send("sent");
    play.share_with("public", None);
    let files = names.map(|name| play.share_with(name, Some(BOB)).file);
    play.store.take_back(&files, BOB).unwrap();
    let only = |id| Audience::after_share(None, Some(id)).ok();
    let audiences = files.map(|file| play.store.audience_of(&file));
    assert_eq!(audiences, [None, only(CAROL), only(BOB), Some(Audience::Public)]);
}
