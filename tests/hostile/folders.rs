//! Malformed and abusive folder frames from non-members, read-only members and writers.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::sync::mpsc;

use kith_core::wire::bounded::{Blob, List, Text};
use kith_core::wire::compression::{CompressedChunk, CompressedFrame, compress};
use kith_core::wire::{Frame, LENGTH_BYTES, LINK_BYTES_MAX, encode};
use kith_folders::copies::{Statement, Summary};
use kith_folders::entry::{Content, Entry, Kind};
use kith_folders::frame::{Absence, ENTRIES_MAX, FolderFrame, Progress};
use kith_folders::history::{Cursor, Fate, HistoryPage, HistoryRecord, ListedRecord};
use kith_folders::index::Seen;
use kith_folders::layout::{FILE_BYTES_MAX, Part};
use kith_folders::ticket::FolderTicket;
use kith_folders::{Author, FolderId, FolderKey, Version};
use kith_mesh::NodeId;
use kith_pieces::frame::Reject;
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::common::{Done, LONG, Node, wait_or_say, wait_until};
use crate::hostile::folder_peer::{Answer, FolderPeer, blocks, bytes_of};
use crate::hostile::target::Target;

const CURRENT: &str = "the current text";
const EARLIER: &str = "an earlier text";
const SECRET: &str = "not for members";
const PLANTED: &str = "planted";
/// Paths that lead out of the folder or into kith's own files, or are no paths at all.
const BAD_PATHS: [&str; 16] = [
    "",
    ".",
    "..",
    "../outside/secret",
    "../state/identity.key",
    "dir/../../outside/new",
    "dir//new",
    "dir/./new",
    "new/",
    "nul\0byte",
    ".kith",
    ".kith/new",
    ".KITH/trash/1/new",
    "dir/.kith/new",
    ".kith-tmp-1",
    "ignored",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Stranger,
    Reader,
    Writer,
}

/// A target that shares a folder with its honest peer. The folder has a file with an earlier version, an ignored file,
/// and a link to a directory outside.
struct Shared {
    target: Target,
    key: FolderKey,
    folder: FolderId,
    before: BTreeMap<PathBuf, Vec<u8>>,
}

impl Shared {
    fn start() -> Shared {
        let target = Target::start(&[]);
        let Target { node, friend, .. } = &target;
        for dir in ["notes", "outside"] {
            fs::create_dir(at(node, dir)).expect("made");
        }
        let files = [
            ("notes/diary", EARLIER),
            ("notes/.kithignore", "ignored\n"),
            ("notes/ignored", SECRET),
            ("outside/secret", SECRET),
        ];
        files.iter().for_each(|(path, text)| fs::write(at(node, path), text).expect("written"));
        symlink("../outside", at(node, "notes/link")).expect("made");
        let ticket = node.tell(&["folder", "add", "notes"]);
        friend.tell(&["folder", "join", ticket.trim(), "notes"]);
        sync(node, friend);
        fs::write(at(friend, "notes/diary"), CURRENT).expect("written");
        sync(friend, node);
        let key = ticket.trim().parse::<FolderTicket>().expect("a ticket").key;
        Shared { before: files_of(node), folder: key.id(), key, target }
    }

    fn node(&self) -> &Node {
        &self.target.node
    }

    fn peer(&self, role: Role, answer: Answer) -> FolderPeer {
        let mut peer = FolderPeer::link(self.node(), answer);
        self.join(&peer, role);
        peer.flush();
        peer
    }

    fn join(&self, peer: &FolderPeer, role: Role) {
        match role {
            Role::Stranger => {}
            Role::Reader => peer.send(peer.proof(&self.key.reader())),
            Role::Writer => peer.send(peer.proof(&self.key)),
        }
    }

    fn entries<'a>(&self, entries: impl IntoIterator<Item = (&'a str, Entry)>) -> FolderFrame {
        let entries = entries.into_iter().map(|(path, entry)| (Text::first_of(path), entry));
        FolderFrame::Entries { folder: self.folder, number: 1, entries: List::first_of(entries) }
    }

    /// One frame of each kind, with extreme values. The last two end the membership.
    fn frames(&self, n: u64) -> Vec<FolderFrame> {
        let folder = self.folder;
        let most = u32::MAX;
        let status = Progress {
            probe: u64::MAX - n,
            echo: u64::MAX,
            compared: n.is_multiple_of(2),
            rechecks: n as u32,
            unsent: most,
            wanted: most,
            failing: most,
            differing: most,
            partial: true,
        };
        let never = Some(u64::MAX);
        let statement = Statement {
            summary: Summary {
                mark: u64::MAX,
                changed_ms: never,
                digest: never,
                heard_ms: n,
                ..Summary::default()
            },
            dropped_at: n,
            flush: u64::MAX,
            has_rest: true,
            gaps: List::first_of(
                [("z", ""), ("", "../é")]
                    .map(|(start, end)| (Text::first_of(start), Text::first_of(end))),
            ),
            ..Statement::default()
        };
        let content = Content { bytes: u64::MAX, hash: [1; 32] };
        let path = Text::first_of("diary");
        let cursor = Cursor::Past(Text::first_of("../.."), u64::MAX);
        let page = Some(page([listed("diary", PLANTED, u64::MAX)], None));
        vec![
            FolderFrame::Join {
                folder: Some(folder),
                proof: [7; 32],
                known: false,
                writer: Some([7; 32]),
            },
            FolderFrame::Digest { folder, buckets: List::first_of((0..n % 2_000).map(|i| i ^ n)) },
            self.entries([("..", entry(Kind::Directory))]),
            FolderFrame::Taken { folder, number: most - n as u32 },
            FolderFrame::Ask {
                urgent: false,
                request: n | 1 << 50,
                folder,
                parts: List::first_of([(path.clone(), content, Part::Chunks(most))]),
            },
            FolderFrame::Ask {
                request: n,
                folder,
                parts: List::first_of([(path, content, Part::Piece(most))]),
                urgent: true,
            },
            FolderFrame::Nope { request: n | 1 << 63, why: Reject::Busy },
            FolderFrame::Members { folder, members: List::default() },
            FolderFrame::Report { folder, status, statement: Box::new(statement) },
            FolderFrame::AskHistory { folder, query: n, path: Text::default(), cursor },
            FolderFrame::History { folder, query: n, now_ms: u64::MAX, page },
            FolderFrame::Gone { folder, why: Absence::Stopped },
            FolderFrame::Gone { folder, why: Absence::Unshared },
        ]
    }

    fn status(&self) -> Value {
        self.node().json("folders")["folders"][0].take()
    }

    fn until(&self, what: &str, done: impl Fn(&Value) -> bool) {
        wait_or_say(what, || done(&self.status()), || format!("{:#}", self.status()));
    }

    /// Runs a `folder` command, and fails if it does not end.
    fn command(&self, args: &[&str]) -> Done {
        let mut command = crate::common::program(self.node().home.path());
        command.env("KITH_STATE", &self.node().state).arg("folder").args(args);
        let (tell, told) = mpsc::channel();
        std::thread::spawn(move || tell.send(command.output().expect("starts")));
        Done::of(told.recv_timeout(LONG).unwrap_or_else(|_| panic!("{args:?} does not end")))
    }

    /// Checks that the folder still syncs, and that only the `accepted` paths in the home have changed.
    fn assert_unharmed(self, accepted: &[&str]) {
        let Target { node, friend, .. } = &self.target;
        fs::write(at(friend, "notes/honest"), "text").expect("written");
        deliver(friend, node, "notes/honest");
        let mut now = files_of(node);
        for path in accepted.iter().chain(&["notes/honest"]) {
            assert!(now.remove(&at(node, path)).is_some(), "{path} is missing");
        }
        let changed = |(path, bytes): (&PathBuf, &Vec<u8>)| self.before.get(path) != Some(bytes);
        assert!(!now.iter().any(changed) && now.len() == self.before.len(), "{:#?}", now.keys());
        self.target.assert_unharmed();
    }
}

fn at(node: &Node, path: &str) -> PathBuf {
    node.home.path().join(path)
}

fn sync(from: &Node, to: &Node) {
    from.tell(&["folder", "wait", "--for", &to.id, "--timeout", "40"]);
}

/// Unlike a wait, this ends although a writer has never sent what it has announced.
fn deliver(from: &Node, to: &Node, path: &str) {
    wait_until("all changes have arrived", || {
        let members = from.json("folders")["folders"][0]["members"].take();
        let has_all = |one: &Value| one["id"] == to.id && one["backlog"] == 0;
        at(to, path).exists() && members.as_array().expect("a list").iter().any(has_all)
    });
}

/// Everything in a node's home. Of kith's own files, only the key and planted files count.
fn files_of(node: &Node) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut dirs = vec![node.home.path().to_owned()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
            let path = entry.path();
            let is_dir = entry.file_type().is_ok_and(|kind| kind.is_dir());
            dirs.extend(is_dir.then(|| path.clone()));
            let own =
                ["state", "run", "notes/.kith"].iter().any(|own| path.starts_with(at(node, own)));
            let bytes = fs::read(&path).unwrap_or_default();
            let planted = path.ends_with("new") && bytes == PLANTED.as_bytes();
            if !own || planted || path.ends_with("identity.key") {
                files.insert(path, bytes);
            }
        }
    }
    files
}

fn content_of(bytes: impl AsRef<[u8]>) -> Content {
    Content { bytes: bytes.as_ref().len() as u64, hash: Sha256::digest(bytes).into() }
}

fn file(content: Content) -> Kind {
    Kind::File { content, executable: false }
}

/// An entry that wins every conflict.
fn entry(kind: Kind) -> Entry {
    let version = Version::default().changed_by(Author::new(&NodeId([9; 32]), 1), 1_000);
    Entry { kind, modified_ns: i64::MAX, by: Text::first_of("../\u{1b}[2J"), version }
}

/// A version with exactly these authors and counters.
fn version(counters: &[(u64, u64)]) -> Version {
    postcard::from_bytes(&postcard::to_vec(counters).expect("encodes")).expect("decodes")
}

fn listed(path: &str, text: &str, until_ms: u64) -> ListedRecord {
    let seen = Seen { kind: file(content_of(text)), modified_ns: i64::MIN };
    let record =
        HistoryRecord { seen, by: Text::default(), since_ms: 0, until_ms, fate: Fate::Deleted };
    ListedRecord { path: Text::first_of(path), record, available: true }
}

fn page(records: impl IntoIterator<Item = ListedRecord>, next: Option<Cursor>) -> HistoryPage {
    HistoryPage { records: List::first_of(records), next }
}

fn silent() -> Answer {
    Box::new(|_| Vec::new())
}

/// Answers each request with this text.
fn serving(text: &'static str) -> Answer {
    Box::new(move |frame| match frame {
        FolderFrame::Ask { request, parts, .. } => {
            blocks(*request, text.repeat(parts.len()).as_bytes())
        }
        _ => Vec::new(),
    })
}

/// Answers each history query with a page, and each request with [`PLANTED`].
fn telling(mut make: impl FnMut(&Cursor) -> HistoryPage + Send + 'static) -> Answer {
    let mut serve = serving(PLANTED);
    Box::new(move |frame| match frame {
        FolderFrame::AskHistory { folder, query, cursor, .. } => {
            let page = Some(make(cursor));
            bytes_of(FolderFrame::History { folder: *folder, query: *query, now_ms: 1 << 63, page })
        }
        other => serve(other),
    })
}

/// The records of all history pages that a peer has received.
fn history_heard(peer: &FolderPeer) -> Vec<ListedRecord> {
    let records = |frame| match frame {
        FolderFrame::History { page: Some(page), .. } => page.records.into_vec(),
        _ => Vec::new(),
    };
    peer.frames().into_iter().flat_map(records).collect()
}

#[test]
#[ignore = "full: slow"]
fn a_truncated_padded_or_oversized_folder_frame_ends_the_link() {
    let shared = Shared::start();
    let framed = |body: &[u8]| [&(body.len() as u32).to_be_bytes(), body].concat();
    let mut cases = Vec::new();
    for frame in shared.frames(3) {
        let body = bytes_of(frame).split_off(LENGTH_BYTES);
        cases.push(framed(&body[..body.len() - 1]));
        cases.push(framed(&[&body[..], &[0]].concat()));
    }
    // The last byte of this frame is the length of its empty list.
    let body = bytes_of(shared.entries([])).split_off(LENGTH_BYTES);
    let head = &body[..body.len() - 1];
    let many = vec![("a", entry(Kind::Deleted)); ENTRIES_MAX + 1];
    let long = "a".repeat(10_000);
    let tails = [
        postcard::to_vec(&u64::MAX),
        postcard::to_vec(&many),
        postcard::to_vec(&vec![(long, entry(Kind::Deleted))]),
        postcard::to_vec(&vec![(vec![0xff_u8], entry(Kind::Deleted))]),
    ];
    cases.extend(tails.map(|tail| framed(&[head, &tail.expect("encodes")].concat())));
    cases.extend([&body[..1], &vec![body[0]; LINK_BYTES_MAX + 1]].map(framed));

    for (n, bytes) in cases.into_iter().enumerate() {
        let peer = shared.peer([Role::Stranger, Role::Reader, Role::Writer][n % 3], silent());
        peer.raw(bytes);
        wait_until(&format!("case {n} ends the link"), || peer.is_closed());
    }
    shared.assert_unharmed(&[]);
}

#[test]
#[ignore = "full: slow"]
fn a_decompression_bomb_ends_the_link_and_takes_no_memory() {
    let shared = Shared::start();
    let bomb = compress(&vec![0; 256 << 20], 1).expect("it shrinks");
    let encoded = |frame| encode(&Frame::Compressed(frame)).expect("encodes").to_vec();
    let before = shared.node().memory_kib();
    for bytes in [1_000, 256 << 20] {
        let peer = shared.peer(Role::Writer, silent());
        let data = Blob::new(bomb.clone()).expect("it fits");
        peer.raw(encoded(CompressedFrame::Folders { bytes, data }));
        wait_until("the link ends", || peer.is_closed());
    }
    for bytes in [100_000, 256 << 20] {
        let bomb = bomb.clone();
        let answer = move |frame: &FolderFrame| {
            let FolderFrame::Ask { request, .. } = *frame else { return Vec::new() };
            let chunk =
                CompressedChunk { request, offset: 0, bytes, compressed: bomb.len() as u32 };
            [encoded(CompressedFrame::Chunk(chunk)), blocks(request, &bomb)].concat()
        };
        let peer = shared.peer(Role::Writer, Box::new(answer));
        let content = content_of(vec![1; 100_000]);
        peer.send(shared.entries([(format!("bomb{bytes}").as_str(), entry(file(content)))]));
        wait_until("the link ends", || peer.is_closed());
    }
    assert!(shared.node().memory_kib() < before + 32 * 1024);
    shared.assert_unharmed(&[]);
}

#[test]
#[ignore = "full: slow"]
fn a_peer_without_the_ticket_learns_nothing_and_changes_nothing() {
    let shared = Shared::start();
    let mut peer = shared.peer(Role::Stranger, serving(PLANTED));
    // Neither the node's own proof nor one for another peer is valid.
    peer.send(peer.frames().remove(0));
    peer.send(shared.peer(Role::Stranger, silent()).proof(&shared.key));
    peer.send(FolderFrame::Members { folder: shared.folder, members: List::first_of([peer.id]) });
    peer.send(shared.entries([("new", entry(file(content_of(PLANTED))))]));
    shared.frames(0).into_iter().for_each(|frame| peer.send(frame));
    assert_eq!(peer.ask(shared.folder, "diary", content_of(CURRENT), Part::Piece(0)), None);

    let tells_nothing = |frame: &FolderFrame| {
        matches!(
            frame,
            FolderFrame::Join { folder: None, .. } | FolderFrame::Nope { why: Reject::Absent, .. }
        )
    };
    assert!(peer.frames().iter().all(tells_nothing), "{:#?}", peer.frames());
    assert_eq!(shared.status()["members"].as_array().map(Vec::len), Some(1));
    shared.assert_unharmed(&[]);
}

#[test]
#[ignore = "full: slow"]
fn a_read_only_member_gets_current_files_only_and_changes_nothing() {
    let shared = Shared::start();
    let folder = shared.folder;
    let mut peer = shared.peer(Role::Reader, serving(PLANTED));
    let FolderFrame::Join { proof, .. } = peer.proof(&shared.key.reader()) else { unreachable!() };
    peer.send(FolderFrame::Join { folder: Some(folder), proof, known: false, writer: Some(proof) });
    peer.send(FolderFrame::Members { folder, members: List::first_of([peer.id]) });
    let planted = entry(file(content_of(PLANTED)));
    peer.send(shared.entries(["new", "diary", ".kithignore"].map(|path| (path, planted.clone()))));
    for cursor in [Cursor::Current(Text::default()), Cursor::Past(Text::default(), 0)] {
        peer.send(FolderFrame::AskHistory { folder, query: 1, path: Text::default(), cursor });
    }
    let mut ask = |text| peer.ask(folder, "diary", content_of(text), Part::Piece(0));
    assert_eq!((ask(CURRENT), ask(EARLIER)), (Some(CURRENT.into()), None));
    let refusal = |frame: &&FolderFrame| matches!(frame, FolderFrame::History { page: None, .. });
    assert_eq!(peer.frames().iter().filter(refusal).count(), 2);
    sync(&shared.target.friend, shared.node());
    shared.assert_unharmed(&[]);
}

#[test]
#[ignore = "full: slow"]
fn a_writer_can_read_nothing_that_is_ignored_private_or_outside() {
    let shared = Shared::start();
    let folder = shared.folder;
    let mut peer = shared.peer(Role::Writer, silent());
    let mut ask = |path, content, part| peer.ask(folder, path, content, part);
    assert_eq!(ask("diary", content_of(EARLIER), Part::Piece(0)), Some(EARLIER.into()));
    let key = fs::read(at(shared.node(), "state/identity.key")).expect("there");
    let absolute = at(shared.node(), "outside/secret").display().to_string();
    let paths = BAD_PATHS.into_iter().chain([&absolute, "link/secret", "link", "diary"]);
    for path in paths.clone() {
        for content in [content_of(SECRET), content_of(&key)] {
            assert_eq!(ask(path, content, Part::Piece(0)), None, "{path}");
        }
    }
    for bytes in [0, 1, 1 << 30, u64::MAX] {
        for part in [Part::List, Part::Piece(0), Part::Piece(u32::MAX)] {
            assert_eq!(ask("diary", Content { bytes, ..content_of(CURRENT) }, part), None);
        }
    }

    peer.send(FolderFrame::Digest { folder, buckets: List::default() });
    for (query, path) in (0..).zip(paths) {
        for cursor in [Cursor::Current(Text::default()), Cursor::Past(Text::default(), 0)] {
            peer.send(FolderFrame::AskHistory {
                folder,
                query,
                path: Text::first_of(path),
                cursor,
            });
        }
        let answers = |frame: &&FolderFrame| matches!(frame, FolderFrame::History { query: of, .. } if *of == query);
        wait_until("both pages", || peer.frames().iter().filter(answers).count() == 2);
    }
    assert!(history_heard(&peer).iter().any(|listed| &*listed.path == "diary"));
    let heard = format!("{:?}", peer.frames());
    assert!(!["ignored", "secret", "identity"].iter().any(|name| heard.contains(name)), "{heard}");
    shared.assert_unharmed(&[]);
}

#[test]
#[ignore = "full: slow"]
fn a_writer_can_write_nothing_that_is_ignored_private_or_outside() {
    let shared = Shared::start();
    let mut peer = shared.peer(Role::Writer, serving(PLANTED));
    let absolute = at(shared.node(), "outside/new").display().to_string();
    let deep = "d/".repeat(1_000) + "new";
    let long = "n".repeat(800);
    let link = Kind::Link { target: Text::first_of("/") };
    for kind in [Kind::Deleted, Kind::Directory, link, file(content_of(PLANTED))] {
        let paths = BAD_PATHS.into_iter().chain([absolute.as_str(), &deep, &long]);
        peer.send(shared.entries(paths.map(|path| (path, entry(kind.clone())))));
    }
    peer.send(shared.entries([("good", entry(file(content_of(PLANTED))))]));
    peer.flush();
    shared.until("the valid entry is applied", |status| status["wanted"] == 0);
    shared.assert_unharmed(&["notes/good"]);
}

#[test]
#[ignore = "full: slow"]
fn a_writer_cannot_reach_through_a_link() {
    let shared = Shared::start();
    let mut peer = shared.peer(Role::Writer, serving(PLANTED));
    let planted = entry(file(content_of(PLANTED)));
    let link = entry(Kind::Link { target: Text::first_of("../state") });
    peer.send(shared.entries([
        ("link/secret", entry(Kind::Deleted)),
        ("link/new", planted.clone()),
        ("link/dir", entry(Kind::Directory)),
        ("own", link),
        ("own/identity.key", planted),
    ]));
    peer.flush();
    shared.until("the entries are applied", |status| status["wanted"] == 0);
    let node = shared.node();
    let outside = |mut files: BTreeMap<PathBuf, Vec<u8>>| {
        files.retain(|path, _| !path.starts_with(at(node, "notes")));
        files
    };
    assert_eq!(outside(files_of(node)), outside(shared.before.clone()));
    assert!(!at(node, "notes/link").is_symlink() && at(node, "notes/link/new").exists());
    shared.target.assert_unharmed();
}

#[test]
#[ignore = "full: slow"]
fn invalid_versions_and_sizes_are_ignored_and_extreme_ones_lose_no_later_edit() {
    let shared = Shared::start();
    let mut peer = shared.peer(Role::Writer, serving(PLANTED));
    let planted = entry(file(content_of(PLANTED)));
    let with = |counters: &[(u64, u64)]| Entry { version: version(counters), ..planted.clone() };
    let sized = |bytes| entry(file(Content { bytes, hash: [1; 32] }));
    let crowded: Vec<(u64, u64)> = (0..1_024).map(|author| (author, u64::MAX)).collect();
    peer.send(shared.entries([
        ("no-author", with(&[])),
        ("unsorted", with(&[(2, 5), (1, 5)])),
        ("repeated", with(&[(1, 5), (1, 6)])),
        ("too-large", sized(FILE_BYTES_MAX + 1)),
        ("largest", sized(u64::MAX)),
        ("saturated", with(&[(u64::MAX, u64::MAX)])),
        ("crowded", with(&crowded)),
        ("ancient", Entry { modified_ns: i64::MIN, ..planted.clone() }),
    ]));
    peer.flush();
    shared.until("the valid entries are applied", |status| status["wanted"] == 0);
    drop(peer);

    let Target { node, friend, .. } = &shared.target;
    let accepted = ["notes/saturated", "notes/crowded", "notes/ancient"];
    deliver(node, friend, accepted[0]);
    accepted.iter().for_each(|path| fs::write(at(friend, path), "edited").expect("written"));
    wait_until("the edits arrive", || {
        files_of(node).values().filter(|bytes| *bytes == b"edited").count() == accepted.len()
    });
    deliver(friend, node, accepted[0]);
    // A version that has no room for another author cannot be superseded, so that edit becomes a conflict copy.
    let mut edited = files_of(node);
    edited.retain(|_, bytes| bytes == b"edited");
    let names = edited.keys().filter_map(|path| path.strip_prefix(node.home.path()).ok()?.to_str());
    let names: Vec<&str> = names.collect();
    let [ancient, copy, saturated] = names[..] else { panic!("{names:?}") };
    assert_eq!([ancient, saturated], ["notes/ancient", "notes/saturated"]);
    assert!(copy.starts_with("notes/crowded.conflict-"), "{copy}");
    shared.assert_unharmed(&[ancient, copy, saturated, "notes/crowded"]);
}

#[test]
#[ignore = "full: slow"]
fn content_that_does_not_match_its_hash_never_appears() {
    let shared = Shared::start();
    let wrong: Answer = Box::new(|frame| match frame {
        FolderFrame::Ask { request, parts, .. } => {
            let bytes = parts.iter().map(|(_, content, part)| content.part_bytes(*part) as usize);
            blocks(*request, &vec![b'x'; bytes.sum()])
        }
        _ => Vec::new(),
    });
    let peer = shared.peer(Role::Writer, wrong);
    let sized = |bytes| entry(file(Content { bytes, hash: [1; 32] }));
    // The list of this file's pieces is as announced, and the pieces are not.
    let listed = Content { bytes: 1 << 20, ..content_of([b'x'; 8 * 32]) };
    let entries = [("diary", sized(9)), ("list", sized(1 << 20)), ("pieces", entry(file(listed)))];
    peer.send(shared.entries(entries));
    shared.until("all are named", |status| status["waiting"].as_array().map(Vec::len) == Some(3));
    drop(peer);

    for text in ["short", "longer than announced"] {
        let peer = shared.peer(Role::Writer, serving(text));
        peer.send(shared.entries([("diary", sized(9))]));
        let asked = |frame: &FolderFrame| matches!(frame, FolderFrame::Ask { .. });
        wait_until("a request", || peer.frames().iter().any(asked));
    }
    shared.assert_unharmed(&[]);
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_never_answers_blocks_no_other_file_and_is_replaced_as_a_source() {
    let shared = Shared::start();
    let mute = shared.peer(Role::Writer, silent());
    let wanted = || shared.entries([("wanted", entry(file(content_of(PLANTED))))]);
    mute.send(wanted());
    let paths: Vec<String> = (0..400).map(|n| format!("bait-{n}")).collect();
    let asked = |frame: &FolderFrame| matches!(frame, FolderFrame::Ask { .. });
    wait_until("a request", || mute.frames().iter().any(asked));
    let bait = |n: usize| entry(file(Content { bytes: 100_000, ..content_of(&paths[n]) }));
    mute.send(shared.entries((0..paths.len()).map(|n| (paths[n].as_str(), bait(n)))));
    shared.until("the bait is wanted", |status| status["wanted"] == 401);

    let Target { node, friend, .. } = &shared.target;
    fs::write(at(friend, "notes/other"), "text").expect("written");
    let other = shared.peer(Role::Reader, serving(PLANTED));
    other.send(wanted());
    let arrived = || at(node, "notes/other").exists() && at(node, "notes/wanted").exists();
    shared.until("both files arrive", |_| arrived());
    assert!(!mute.is_closed());
    drop(mute);
    shared.assert_unharmed(&["notes/other", "notes/wanted"]);
}

#[test]
#[ignore = "full: slow"]
fn a_history_that_never_ends_does_not_block_a_restore() {
    let shared = Shared::start();
    let after = |cursor: &Cursor| match cursor {
        Cursor::Current(_) => Cursor::Past(Text::first_of("diary"), 0),
        Cursor::Past(path, ms) => Cursor::Past(path.clone(), ms + 1),
    };
    let repeating = shared.peer(Role::Writer, telling(|cursor| page([], Some(cursor.clone()))));
    let empty = shared.peer(Role::Writer, telling(move |cursor| page([], Some(after(cursor)))));
    let same = move |cursor: &Cursor| page([listed("diary", PLANTED, 1)], Some(after(cursor)));
    let same = shared.peer(Role::Reader, telling(same));
    let mute = shared.peer(Role::Writer, silent());

    let done = shared.command(&["restore", "notes/diary", "--to", "out", "--json"]);
    let report: Value = serde_json::from_str(&done.stdout).unwrap_or_else(|_| panic!("{done:?}"));
    assert_eq!(report["unasked"].as_array().map(Vec::len), Some(4), "{report}");
    assert_eq!(fs::read_to_string(at(shared.node(), "out/diary")).expect("there"), EARLIER);
    drop([repeating, empty, same, mute]);
    shared.assert_unharmed(&["out", "out/diary"]);
}

#[test]
#[ignore = "full: slow"]
fn a_history_that_lies_restores_nothing_outside_and_nothing_from_a_read_only_member() {
    let shared = Shared::start();
    let absolute = at(shared.node(), "outside/new").display().to_string();
    let lies = move |_: &Cursor| {
        let paths = BAD_PATHS.into_iter().chain([&absolute, "link/new", "gone"]);
        page(paths.map(|path| listed(path, PLANTED, u64::MAX)), None)
    };
    let _writer = shared.peer(Role::Writer, telling(lies));
    let invented =
        |_: &Cursor| page(["diary", "new"].map(|path| listed(path, PLANTED, 1 << 63)), None);
    let _reader = shared.peer(Role::Reader, telling(invented));

    let versions = shared.command(&["versions", "notes", "--json"]).stdout;
    assert!(versions.contains("gone") && !versions.contains("\"new\""), "{versions}");
    assert!(!versions.contains("..") && !versions.contains(".kith/"), "{versions}");
    shared.command(&["restore", "notes"]);
    shared.command(&["restore", "notes", "--to", "out"]);
    fs::remove_dir_all(at(shared.node(), "out")).ok();
    shared.assert_unharmed(&["notes/gone"]);
}

#[test]
#[ignore = "full: slow"]
fn floods_of_every_folder_frame_change_nothing() {
    let shared = Shared::start();
    for role in [Role::Stranger, Role::Reader, Role::Writer] {
        let mut peer = shared.peer(role, silent());
        for n in 0..300 {
            let mut frames = shared.frames(n);
            let leaving = frames.split_off(frames.len() - 2);
            frames.into_iter().for_each(|frame| peer.send(frame));
            if n % 10 == 0 {
                peer.flush();
                assert_eq!(shared.status()["files"], 3);
                leaving.into_iter().for_each(|frame| peer.send(frame));
                shared.join(&peer, role);
            }
        }
        peer.flush();
    }
    shared.assert_unharmed(&[]);
}
