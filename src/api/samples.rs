//! A small sample network for tests. This node is `alice`, number 1.

use std::sync::Arc;

use kith_actors::messages::{
    Amounts, ClientRow, File, ForwardRow, ForwardSource, ForwardUsage, ForwardsReport, MailFigures,
    OfferRow, PeerRow, PiecesView, Receiver, RelayStanding, Relays, ShownFolder, ShownReplica,
    TraceReport, Transfer,
};
use kith_base::wire::bounded::{List, Text};
use kith_folders::entry::{Content, Kind};
use kith_folders::index::Totals;
use kith_folders::replica::host::HostState;
use kith_folders::replica::protocol::ReplicaSummary;
use kith_folders::replica::status::ReplicaStatus;
use kith_folders::restore::FileVersion;
use kith_folders::safety::Backup;
use kith_folders::status::{MemberStatus, Presence};
use kith_folders::ticket::FolderTicket;
use kith_folders::{FolderId, FolderKey, FolderRow};
use kith_mail::LetterId;
use kith_mail::rows::{Conversation, InLetter, LetterState, OutLetter};
use kith_mesh::NodeId;
use kith_mesh::peers::{LinkPhase, Nat};
use kith_mesh::record::{Card, Direction};
use kith_mesh::view::{LinkView, NodeState, NodeView, View};
use kith_pieces::FileId;
use kith_pieces::rows::{Bottleneck, FileRow, ReceiverRow, SourceRow, TransferPhase, TransferRow};
use kith_pieces::ticket::{Hints, Ticket};
use kith_settings::ExplainedSetting;
use kith_store::folders::{Conflict, FoundFile, Leftovers, LostVersion, TrashedFile};
use kith_store::replicas::HostedRow;

use super::shapes::{Health, HexId, Status};

pub fn id(seed: u8) -> NodeId {
    NodeId([seed.wrapping_mul(17); 32])
}

pub fn relabel(node: &mut NodeView, label: &str) {
    Arc::make_mut(&mut node.card).label = Text::new(label).expect("short");
}

/// A confirmed link.
pub fn link(from: u8, to: u8, rtt_us: u32) -> LinkView {
    LinkView { from: id(from), to: id(to), rtt_us, confirmed: true }
}

/// The graph that alice sees. alice -> bob -> carol are alive and linked. dave has failed, two nodes are called twin,
/// and one node has no card.
pub fn view() -> View {
    let node = |seed: u8, label: &str, state| {
        let addr = (!label.is_empty()).then(|| ([127, 0, 0, 1], 9000 + u16::from(seed)).into());
        let label = Text::new(label).expect("short");
        let card = Card { label, addrs: List::first_of(addr), ..Card::default() };
        NodeView { id: id(seed), state, since_ms: 1_700_000_000_000, card: card.into() }
    };
    View {
        former: vec![node(9, "mallory", NodeState::Left)],
        me: id(1),
        nodes: vec![
            node(1, "alice", NodeState::Alive),
            node(2, "bob", NodeState::Alive),
            node(3, "carol", NodeState::Suspect),
            node(4, "dave", NodeState::Failed),
            node(5, "twin", NodeState::Alive),
            node(6, "twin", NodeState::Alive),
            node(7, "", NodeState::Alive),
        ],
        links: vec![
            link(1, 2, 321),
            link(2, 3, 45_000),
            LinkView { confirmed: false, ..link(3, 5, 0) },
        ],
        changed_ms: 1_700_000_000_500,
    }
}

/// Alice's status.
pub fn status() -> Status {
    Status {
        id: HexId(id(1)),
        label: "alice".into(),
        version: "0.1.0".into(),
        uptime_s: 301,
        listen: vec![([127, 0, 0, 1], 9001).into()],
        state_dir: Some("profiles/alice".into()),
        nodes_alive: 6,
        links: 1,
        handshakes: 0,
        joined: true,
        health: Health::Ok,
        problems: vec![],
        problem_list: vec![],
        unknown_devices: 0,
        clock: None,
        counters: Default::default(),
        router: None,
        nat: Nat::KeepsPorts,
        pinhole: None,
        global_discovery: Default::default(),
        low_power: false,
    }
}

/// The row about bob in alice's registry. She has pinned him, and she dialled the link to him.
pub fn linked() -> PeerRow {
    PeerRow {
        id: Some(id(2)),
        label: "bob".into(),
        link: LinkPhase::Up,
        direction: Some(Direction::Out),
        rtt_us: Some(321),
        addr: Some(([127, 0, 0, 1], 9002).into()),
        since_ms: 1_700_000_000_100,
        pinned: true,
        banned: false,
        held: false,
        problem: None,
        carriers: vec![],
        indirect: None,
        hosts: vec![],
        refused: false,
    }
}

/// A port that leads to bob, and a printer that bob uses.
pub fn forwards() -> ForwardsReport {
    let usage = ForwardUsage {
        open: 1,
        interrupted: 0,
        sent: 5_000,
        received: 3_000_000,
        problem: Some("no program listens on it".into()),
    };
    let forward = ForwardRow {
        local: 2222,
        to: id(2).to_string(),
        port: 22,
        source: ForwardSource::Saved,
        listening: true,
        usage: usage.clone(),
    };
    let offer = OfferRow {
        offer: format!("printer.lan:631 for {}", id(2)).parse().expect("an offer"),
        source: ForwardSource::Settings,
        clients: vec![ClientRow { peer: id(2), open: 1, interrupted: 0 }],
        usage: usage.clone(),
    };
    ForwardsReport {
        forwards: vec![forward],
        stdio: vec![(id(2), 22, usage)],
        offers: vec![offer],
        ..ForwardsReport::default()
    }
}

/// The result of a probe to carol.
pub fn walk() -> TraceReport {
    TraceReport { hops: vec![(id(2), 330), (id(3), 45_100)], rtt_us: 45_430 }
}

pub fn file(seed: u8) -> FileId {
    FileId([seed.wrapping_mul(17); 32])
}

const MIB: u64 = 1 << 20;

/// A download from bob and carol at 62 %.
pub fn fetching(transfer: u64) -> Transfer {
    let source = |peer: u8, pieces: u32, lies: u32| SourceRow {
        peer: id(peer),
        pieces,
        bytes: u64::from(pieces + lies) * MIB,
        bytes_per_second: 160 * MIB,
        asked: 4,
        lies,
    };
    let row = TransferRow {
        transfer,
        share: false,
        file: Some(file(10)),
        name: "disc.iso".into(),
        phase: TransferPhase::Fetching,
        bytes: 1024 * MIB,
        bytes_done: 635 * MIB,
        bytes_received: 637 * MIB,
        pieces: 1024,
        pieces_done: 635,
        bytes_per_second: 480 * MIB,
        bottleneck: Bottleneck::Peers,
        sources: vec![source(2, 400, 0), source(3, 235, 2)],
        problem: String::new(),
        elapsed_ms: 1_500,
    };
    Transfer {
        row,
        path: "files/disc.iso".into(),
        ticket: Some(ticket(10)),
        since_ms: 1_700_000_000_000,
        left_out: vec![],
        missed: 0,
        replaced: vec![],
        receivers: vec![],
    }
}

/// The receivers of a file: bob is getting it now, and carol has got it.
fn receivers() -> Vec<Receiver> {
    let receiver = |peer: u8, label: &str, bytes_per_second: u64| Receiver {
        row: ReceiverRow { peer: id(peer), bytes: 2 * MIB, bytes_per_second },
        label: label.into(),
    };
    vec![receiver(2, "bob", 12 * MIB), receiver(3, "carol", 0)]
}

/// A finished share.
pub fn shared(transfer: u64) -> Transfer {
    let get = fetching(transfer);
    let row = TransferRow {
        share: true,
        file: Some(file(11)),
        name: "photos".into(),
        phase: TransferPhase::Done,
        bytes: 3 * MIB,
        bytes_done: 3 * MIB,
        bytes_received: 0,
        pieces: 3,
        pieces_done: 3,
        bytes_per_second: 0,
        bottleneck: Bottleneck::None,
        sources: vec![],
        elapsed_ms: 12,
        ..get.row
    };
    let left_out = vec!["photos/latest: a symbolic link".into()];
    Transfer {
        row,
        path: "files/photos".into(),
        ticket: Some(ticket(11)),
        left_out,
        receivers: receivers(),
        ..get
    }
}

fn ticket(seed: u8) -> Ticket {
    let holders = vec![(id(1), ([127, 0, 0, 1], 9001).into())];
    let hints = Hints { holders, ..Hints::default() };
    Ticket { file: file(seed), bytes: 3 * MIB, hints }
}

/// A running download, and two directories with the same name, one of them changed on disk.
pub fn pieces() -> PiecesView {
    let known = |seed: u8, name: &str, pieces: u32, pieces_held: u32| File {
        row: FileRow {
            file: file(seed),
            name: name.into(),
            bytes: u64::from(pieces) * MIB,
            pieces,
            pieces_held,
            served: true,
            bytes_given: 5 * MIB,
            holders: vec![id(2), id(3)],
        },
        path: format!("files/{name}").into(),
        ticket: ticket(seed),
        audience: None,
        unfinished: pieces_held < pieces,
        problem: String::new(),
        receivers: if seed == 11 { receivers() } else { vec![] },
    };
    let mut changed = known(12, "photos", 3, 3);
    changed.row.served = false;
    changed.row.holders.clear();
    changed.problem = "it has changed since it was shared; share it again".into();
    let files = vec![known(10, "disc.iso", 1024, 635), known(11, "photos", 3, 3), changed];
    let counters = vec![("bytes_received", 637 * MIB), ("pieces_verified", 635)];
    PiecesView { transfers: vec![shared(1), fetching(2)], files: files.into(), counters }
}

/// When the letters were written, Unix milliseconds.
pub const WRITTEN_MS: u64 = 1_700_000_000_000;

pub fn letter_id(seed: u8) -> LetterId {
    LetterId([seed.wrapping_mul(17); 16])
}

/// A letter to bob in this state, over carol and a node without a label.
pub fn letter(seed: u8, state: LetterState) -> OutLetter {
    let at = |reached: LetterState, ms: u64| {
        let passed = state >= reached && state <= LetterState::Read;
        if passed { WRITTEN_MS + ms } else { 0 }
    };
    let left = state != LetterState::Queued;
    OutLetter {
        id: letter_id(seed),
        reader: id(2),
        created_ms: WRITTEN_MS,
        expires_ms: WRITTEN_MS + 7 * 24 * 3_600_000,
        bytes: 12,
        hops: None,
        shards: None,
        split_seed: [0; 32],
        state,
        why: match state {
            LetterState::Failed => "no relay, and mail.direct_fallback is ask\x1b".into(),
            _ => String::new(),
        },
        tries: if left { 2 } else { 0 },
        sent_ms: at(LetterState::Sent, 4),
        stored_ms: 0,
        delivered_ms: at(LetterState::Delivered, 61),
        read_ms: at(LetterState::Read, 90_000),
        paths: if left { vec![vec![id(3), id(7)]] } else { vec![] },
    }
}

/// A received letter.
pub fn came(seed: u8, from: NodeId, body: &[u8]) -> InLetter {
    InLetter {
        seq: seed.into(),
        id: letter_id(seed),
        from,
        created_ms: WRITTEN_MS,
        order: WRITTEN_MS,
        received_ms: WRITTEN_MS + 1000 * u64::from(seed),
        seen_until_ms: u64::MAX,
        read: false,
        request: from == id(9),
        body: body.to_vec(),
    }
}

/// The summary of all letters with a node.
pub fn conversation(with: u8) -> Conversation {
    Conversation {
        with: id(with),
        received: 12,
        unread: 3,
        sent: 7,
        waiting: 1,
        last_ms: WRITTEN_MS,
    }
}

pub fn figures() -> MailFigures {
    MailFigures {
        volunteer: true,
        mailbox: true,
        relays: vec![("ready", 1), ("quarantined", 1), ("no_key", 0)],
        mailboxes: 1,
        kept: (2, 30),
        under_way: vec![("queued", 1), ("sent", 2), ("stored", 0)],
        packets_waiting: 3,
        amounts: Amounts {
            inbox_letters: 12,
            inbox_bytes: 3456,
            sent_letters: 7,
            kept_bytes: 78_900,
        },
        counters: relays().counters,
    }
}

/// Bob and carol are relays, and bob keeps our letters.
pub fn relays() -> Relays {
    let bob = RelayStanding {
        id: id(2),
        volunteer: true,
        mailbox: true,
        state: "ready",
        guard: true,
        delivered: 41,
        silent: 1,
    };
    let carol = RelayStanding {
        id: id(3),
        mailbox: false,
        state: "quarantined",
        guard: false,
        delivered: 0,
        silent: 6,
        ..bob.clone()
    };
    Relays {
        volunteer: true,
        hops: 3,
        mailbox: true,
        nodes: vec![bob, carol],
        mailboxes: vec![id(2)],
        kept: (2, 30),
        counters: vec![("packets_forwarded", 420), ("packets_dropped_replay", 3)],
    }
}

/// A folder that is in sync with bob, and has a conflict.
pub fn folder() -> ShownFolder {
    let ticket = folder_ticket();
    let bob = MemberStatus {
        presence: Presence::Online,
        writer: true,
        last_contact_ms: Some(1_800_000_000_000),
        backlog: Some(0),
        ..MemberStatus::unknown(id(2))
    };
    let row = FolderRow {
        scanned: true,
        scanning: false,
        totals: Totals { files: 1_204, bytes: 310 << 20, conflicts: 1 },
        with: vec![id(2)],
        members: vec![bob],
        now_ms: 1_800_000_000_000,
        ..FolderRow::unread(ticket.key.id(), false)
    };
    ShownFolder {
        shares: Vec::new(),
        is_on_replica: false,
        name: "notes".into(),
        path: "/srv/notes".into(),
        row,
        changed_ms: Some(1_800_000_000_000),
        ticket,
        skipped: vec![("a\tb".into(), "its name cannot be shared".into())],
        switches: Default::default(),
        unshareable: None,
        backup: Default::default(),
        selection: Default::default(),
        unselected: Vec::new(),
        withheld: Vec::new(),
        unsaved: None,
    }
}

/// The JSON shape of [`folder`] after a change.
pub fn described_folder(change: impl FnOnce(&mut ShownFolder)) -> super::folders::Folder {
    let mut shown = folder();
    change(&mut shown);
    super::folders::described(shown, &view())
}

/// A replaced version of a file in [`folder`].
pub fn file_version() -> FileVersion {
    FileVersion {
        path: "todo.txt".into(),
        number: 1,
        kind: Kind::File { content: Content { bytes: 9, hash: [3; 32] }, executable: false },
        modified_ns: 1_700_000_000_000_000_000,
        by: "bob".into(),
        replaced_ms: Some(1_800_000_000_000),
        deleted: false,
        here: true,
        holders: vec![kith_folders::Holder::Member(id(2))],
    }
}

/// A setting that was changed while the daemon ran.
pub fn settings() -> Vec<ExplainedSetting> {
    vec![ExplainedSetting {
        key: "pieces.upload_bytes_per_second",
        about: "Most bytes of files given to all peers in a second.".into(),
        value: "1048576".into(),
        default: "0".into(),
        choices: Vec::new(),
        bytes: true,
        origin: "profiles/alice/settings.toml:4".into(),
        chosen: true,
        restart: false,
        fixed: String::new(),
    }]
}

/// A version that lost a conflict, and a file in the trash.
pub fn leftovers() -> Leftovers {
    let found = |path: &str, bytes| FoundFile {
        path: path.into(),
        bytes,
        modified_ms: 1_800_000_000_000,
        by: "bob".into(),
    };
    let lost = found("/srv/notes/todo.conflict-bob-2026-12-19-1432.txt", 120);
    let stayed = Some(found("/srv/notes/todo.txt", 140));
    let path = "/srv/notes/old.txt".into();
    let trash = vec![TrashedFile {
        path,
        id: "0123456789abcdef".into(),
        bytes: 9,
        replaced_ms: 1_800_000_000_000,
    }];
    Leftovers { conflicts: vec![LostVersion { lost, stayed }], trash, more: false }
}

/// The conflict in [`leftovers`].
pub fn conflict() -> Conflict {
    let LostVersion { lost, stayed } = leftovers().conflicts.remove(0);
    Conflict {
        root: "/srv/notes".into(),
        path: "/srv/notes/todo.txt".into(),
        current: stayed,
        copy_path: lost.path.clone().into(),
        copy: lost,
        lost: kith_folders::index::Seen { kind: file_version().kind, modified_ns: 0 },
        texts: Ok(["milk\n".into(), "tea\u{1b}\n".into()]),
        state: "0123456789abcdef".into(),
    }
}

/// A folder that bob offers.
pub fn folder_offer() -> kith_folders::sharing::OfferRow {
    use kith_folders::sharing::{Offer, OfferRow};
    let name = Text::first_of("photos");
    let offer =
        Offer { number: 1, key: FolderKey::Read([8; 32]), name, writers: Default::default() };
    OfferRow { from: id(2), offer, upgrade: false, from_replica: false, size: None }
}

pub fn folder_ticket() -> FolderTicket {
    let name = Text::new("notes").expect("short");
    FolderTicket { key: FolderKey::Write([7; 32]), name, hints: Default::default() }
}

fn replica_summary() -> ReplicaSummary {
    ReplicaSummary {
        keep_s: 86_400,
        bytes: 300 * MIB,
        max_bytes: Some(1024 * MIB),
        room: 700 * MIB,
        ..ReplicaSummary::default()
    }
}

/// Makes carol an encrypted replica of [`folder`].
pub fn add_replica(shown: &mut ShownFolder) {
    let replica = Some(ReplicaStatus {
        disk: None,
        name: "carol".into(),
        summary: Some(replica_summary()),
        verified_ms: Some(1_800_000_000_000),
        recovery: [4; 32],
        needs_code: false,
        troubles: Vec::new(),
    });
    let since_ms = 1_800_000_000_000;

    shown.row.safety.backups.push(Backup {
        replica: id(3),
        confirmed_ms: Some(since_ms),
        since_ms,
    });
    shown.row.members.push(MemberStatus {
        id: id(3),
        writer: false,
        replica,
        ..shown.row.members[0].clone()
    });
}

/// An encrypted replica that alice stores for bob. Without a directory, it is an offer.
pub fn hosted_replica(directory: Option<&str>) -> ShownReplica {
    let state = HostState { keep_s: 86_400, max_bytes: Some(1024 * MIB), ..HostState::default() };
    let hosted = serde_json::json!({
        "name": "taxes",
        "from": id(2),
        "declined": false,
        "state": state,
        "directory": directory.map(str::as_bytes),
        "codes": [],
    });
    let row = HostedRow {
        folder: FolderId([5; 16]),
        hosted: serde_json::from_value(hosted).expect("all fields"),
        condition: directory.map(|_| Ok(replica_summary())),
        report: Default::default(),
        is_full: false,
    };
    ShownReplica { row, is_shared: true, from_removed: false }
}
