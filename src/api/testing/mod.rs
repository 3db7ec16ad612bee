//! A fake actor that answers all messages, for the tests of the API and of its clients.

pub mod courier;
pub mod members;

use std::sync::{Arc, Mutex};
use std::time::Instant;

use actix::{Actor, Context as ActorContext, Handler, MessageResult};
pub use courier::{Mail, bob_says};
use kith_actors::alarms::Alarms;
use kith_actors::hooks::Dispatcher;
use kith_actors::messages::*;
use kith_actors::services::Recipients;
use kith_folders::browsing::listing::{Lister, ListingPage, Shape, merge};
use kith_folders::replica::status::{ReplicaCommand, VerifyReport};
use kith_folders::restore::{Past, RestoreOptions, RestoreReport, Versions};
use kith_folders::sharing::SharePlan;
use kith_folders::status::{Action, LogEntry};
use kith_mesh::peers::PeerProblem;
use kith_mesh::topology::Topology;
use kith_mesh::view::View;
use tokio::sync::watch;

use super::samples::{self, id, view};
use super::{DaemonInfo, Services, Token};
use crate::base::join_info::JoinInfo;
use crate::health::{HealthState, Problem};

pub const TOKEN: &str = "c0ffee00c0ffee00c0ffee00c0ffee00";

/// A fake actor that records and answers all messages. If `refuse` is set, it refuses most of them.
#[derive(Clone)]
pub struct Fake {
    pub asked: Arc<Mutex<Vec<String>>>,
    pub refuse: Arc<Mutex<bool>>,
    pub lonely: bool,
    /// The graph.
    pub view: Arc<watch::Sender<Arc<View>>>,
    /// Files and transfers: `share` adds number 7, which is finished, and `get` number 8, which is running.
    pub pieces: Arc<watch::Sender<Arc<PiecesView>>>,
    /// The letters.
    pub mail: Arc<Mail>,
    pub folders: Arc<Mutex<Vec<ShownFolder>>>,
    /// The encrypted replicas on this node; none by default.
    pub hosted: Arc<Mutex<Vec<ShownReplica>>>,
    /// The member list; none by default.
    pub members: Arc<Mutex<kith_members::ListReport>>,
}

impl Default for Fake {
    fn default() -> Fake {
        Fake {
            asked: Arc::default(),
            refuse: Arc::default(),
            lonely: false,
            view: Arc::new(watch::Sender::new(Arc::new(view()))),
            pieces: Arc::new(watch::Sender::new(Arc::new(samples::pieces()))),
            mail: Arc::default(),
            members: Arc::default(),
            hosted: Arc::default(),
            folders: Arc::new(Mutex::new(vec![samples::folder()])),
        }
    }
}

impl Actor for Fake {
    type Context = ActorContext<Fake>;
}

impl Fake {
    fn note(&self, what: String) {
        self.asked.lock().unwrap().push(what);
    }

    /// Changes the files and transfers.
    pub fn show(&self, change: impl FnOnce(&mut PiecesView)) {
        self.pieces.send_modify(|view| change(Arc::make_mut(view)));
    }

    pub fn change_folder(&self, change: impl FnOnce(&mut ShownFolder)) {
        change(&mut self.folders.lock().unwrap()[0]);
    }

    fn begin(&self, transfer: Transfer) -> Result<u64, Refused> {
        let number = self.result(transfer.row.transfer)?;
        self.show(|view| view.transfers.push(transfer));
        Ok(number)
    }

    fn result<T>(&self, value: T) -> Result<T, Refused> {
        match *self.refuse.lock().unwrap() {
            true => Err(Refused { why: "not today".into() }),
            false => Ok(value),
        }
    }
}

/// Implements the handler of a message. `$note` is the text that is recorded, `$answer` the answer.
macro_rules! answers {
    ($message:ty, |$fake:ident, $m:ident| $note:expr, $answer:expr) => {
        impl Handler<$message> for Fake {
            type Result = MessageResult<$message>;
            fn handle(&mut self, $m: $message, _: &mut Self::Context) -> Self::Result {
                let $fake = self;
                $fake.note($note);
                MessageResult($answer)
            }
        }
    };
}

answers!(Tell<Topology>, |_fake, _m| "health".into(), ());
answers!(PeersWanted, |_fake, _m| "peers".into(), rows());
answers!(
    StatusWanted,
    |fake, _m| "status".into(),
    RegistryStatus {
        links: 1,
        handshakes: 0,
        joined: !fake.lonely,
        problems: Vec::from_iter(
            fake.lonely.then(|| (PeerProblem::Seed, "not connected to any peer".into()))
        ),
        health: 0,
        counters: vec![("frames_dropped", 3)],
        nat: kith_mesh::peers::Nat::KeepsPorts,
        pinhole: None,
        global_discovery: Default::default(),
        router: None,
    }
);
answers!(
    WhyWanted,
    |_fake, m| format!("why {:?}", m.peer),
    vec![Evidence { at_ms: 5, text: "its socket was closed without a goodbye".into() }]
);
answers!(Connect, |fake, m| format!("connect {}", m.addrs[0]), {
    let made = fake.result((id(2), m.addrs[0]));
    made.map_err(|refused| DialError { why: refused.why, goes_on: false })
});
answers!(Decide, |fake, m| format!("{:?}", m.0), fake.result(()));
answers!(
    UnpinLabel,
    |fake, m| format!("unpin label {}", m.label),
    Ok(!*fake.refuse.lock().unwrap())
);
answers!(MembersWanted, |fake, _m| "members".into(), fake.members.lock().unwrap().clone());
answers!(ChangeMembers, |fake, m| format!("{:?}", m.0), fake.result(members::outcome(m.0)));
answers!(PendingRestartWanted, |_fake, _m| "pending restart".into(), Ok(Vec::new()));
answers!(Probe, |fake, m| format!("probe {:?}", m.peer), fake.result(321));
answers!(Trace, |fake, m| format!("trace {:?}", m.peer), fake.result(samples::walk()));
answers!(ChangeTags, |fake, m| format!("tag {}", m.set), fake.result(m.set));
answers!(StartQuery, |_fake, m| format!("query {}", m.query.name), ());
answers!(
    Shout,
    |fake, m| format!("shout {}", m.text.len()),
    fake.result(kith_actors::messages::ShoutReport { links: 2, confirmed: true })
);
answers!(
    ConfigWanted,
    |_fake, _m| "config".into(),
    vec![SettingRow {
        key: "network.controller.listen.port".into(),
        value: 8090.into(),
        origin: Some("-s".into()),
    }]
);
answers!(
    Reload,
    |fake, _m| "reload".into(),
    fake.result(Reloaded {
        applied: vec!["log.format".into()],
        needs_restart: vec!["control.listen".into()],
        overridden: Vec::new(),
    })
);
answers!(RefreshRouterPort, |_fake, _m| "refresh router port".into(), {
    use kith_mesh::peers::{ForwardedPort, PortProtocol, RouterPort};
    let port =
        ForwardedPort { public: ([203, 0, 113, 9], 8100).into(), protocol: PortProtocol::Pcp };
    Some(RouterPort { router: [192, 168, 1, 1].into(), result: Ok(port) })
});
answers!(SettingsWanted, |_fake, _m| "settings".into(), Ok(samples::settings()));
answers!(
    ChangeSetting,
    |fake, m| format!("set {} {:?}", m.key, m.value),
    fake.result(Reloaded { applied: vec![m.key], ..Reloaded::default() })
);
answers!(Share, |fake, m| format!("share {}", m.path.display()), fake.begin(samples::shared(7)));
answers!(
    GetFile,
    |fake, m| format!("get {} {:?} {}", m.ticket.file.short(), m.out, m.force),
    fake.begin(samples::fetching(8))
);
answers!(StopTransfer, |fake, m| format!("stop {}", m.transfer), fake.result(()));
answers!(ClearTransfers, |_fake, _m| "clear transfers".into(), ());
answers!(Forget, |fake, m| format!("forget {}", m.file.short()), fake.result(()));
answers!(TakeBack, |fake, m| format!("take back {}", m.files.len()), fake.result(()));
answers!(FilesSent, |fake, m| format!("files sent {}", m.files.len()), fake.result(()));

impl Handler<DeclineFiles> for Fake {
    type Result = ();
    fn handle(&mut self, _: DeclineFiles, _: &mut Self::Context) {}
}

impl Handler<InboxRead> for Fake {
    type Result = ();
    fn handle(&mut self, _: InboxRead, _: &mut Self::Context) {}
}

impl Handler<DeliveriesWanted> for Fake {
    type Result = MessageResult<DeliveriesWanted>;
    fn handle(&mut self, _: DeliveriesWanted, _: &mut Self::Context) -> Self::Result {
        MessageResult(DeliveriesReport::default())
    }
}

answers!(PinsWanted, |fake, m| format!("pins {}", m.0), fake.mail.pins());
answers!(Push, |fake, m| courier::asked(&m), {
    let refused = fake.result(());
    refused.map(|()| fake.mail.push(&m))
});
answers!(
    LettersWanted,
    |fake, m| format!("letters {:?} {}", m.with, m.limit),
    fake.result(fake.mail.letters(m.with, m.limit))
);
answers!(LetterWanted, |fake, m| format!("letter {:?}", m.0), fake.result(fake.mail.letter(m.0)));
answers!(
    ConversationWanted,
    |fake, m| format!("conversation {:?} {:?} {}", m.with, m.before, m.limit),
    fake.result(fake.mail.conversation(m.with, m.before, m.limit))
);
answers!(FindLetters, |fake, m| format!("find {}", m.digits), fake.result(fake.mail.find(&m)));
answers!(
    DeleteLetters,
    |fake, m| format!("delete {:?} {}", m.which, m.everywhere),
    fake.result(fake.mail.delete(&m))
);
answers!(Pull, |fake, m| format!("pull {:?} {} {} {}", m.with, m.peek, m.after, m.limit), {
    let refused = fake.result(());
    refused.map(|()| fake.mail.pull(&m))
});
answers!(
    Acknowledge,
    |fake, m| format!("ack {:?}", m.0),
    fake.result(()).map(|()| fake.mail.acknowledge(&m.0))
);
answers!(
    OpenPort,
    |_fake, m| format!("open {} {}", m.to, m.port),
    Err(Refused { why: "port 22 is not offered to this node there".into() })
);
answers!(
    OpenForward,
    |fake, m| format!("forward {} {}:{}", m.spec.local, m.spec.to, m.spec.port),
    fake.result(m.spec.local)
);
answers!(CloseForward, |fake, m| format!("close forward {}", m.0), fake.result(()));
answers!(ForwardsWanted, |_fake, _m| "forwards".into(), samples::forwards());
answers!(AddOffer, |fake, m| format!("offer {}", m.offer), fake.result((m.offer, true)));
answers!(WebUiAccess, |fake, m| format!("web ui {m:?}"), fake.result(vec![id(2)]));
answers!(StopOffer, |fake, m| format!("stop offer {}", m.0), fake.result(()));
answers!(
    AddFolder,
    |fake, m| format!("add folder {} {} create={}", m.path.display(), m.receive_only, m.create),
    fake.result(samples::folder_ticket())
);
answers!(
    LeaveFolder,
    |fake, m| format!("leave folder {}", m.folder),
    fake.result("/srv/notes".into())
);
answers!(
    RestoreFile,
    |fake, m| {
        let RestoreOptions { select, to, dry_run } = &m.options;
        format!("restore {} {select:?} {to:?} {dry_run}", m.path.display())
    },
    fake.result(RestoreReport {
        restored: 1,
        files: vec![samples::file_version()],
        ..RestoreReport::default()
    })
);
answers!(
    VersionsWanted,
    |fake, m| format!("versions {}", m.path.display()),
    fake.result(Versions { versions: vec![samples::file_version()], ..Versions::default() })
);
answers!(PastWanted, |fake, m| format!("past {}", m.path.display()), fake.result(Past::default()));
answers!(
    FolderLogWanted,
    |fake, m| match &m.scope {
        LogScope::Named(name) => format!("log {name} {}", m.limit),
        LogScope::Folder(_) => format!("log by id {}", m.limit),
    },
    {
        let entry = LogEntry {
            at_ms: 5,
            path: "todo.txt".into(),
            action: Action::Added,
            by: "bob".into(),
            bytes: 9,
        };
        fake.result(vec![entry])
    }
);
answers!(
    ControlFolder,
    |fake, m| format!("control {} {:?}", m.folder.display(), m.action),
    fake.result(FolderDone {
        name: "notes".into(),
        path: "/srv/notes".into(),
        ..FolderDone::default()
    })
);
answers!(
    PreviewWanted,
    |fake, m| format!("preview {}", m.directory.display()),
    fake.result(Default::default())
);
answers!(FlushFolders, |fake, m| format!("flush within {:?}", m.within), fake.result(Vec::new()));
answers!(
    LeftoversWanted,
    |fake, m| format!("leftovers {}", m.root.display()),
    fake.result(samples::leftovers())
);
answers!(
    ConflictsWanted,
    |fake, m| format!("conflicts {}", m.directory.display()),
    fake.result(samples::leftovers().conflicts)
);
answers!(
    ConflictWanted,
    |fake, m| format!("conflict {}", m.path.display()),
    fake.result(samples::conflict())
);
answers!(ListFolder, |fake, m| format!("list {:?} {:?}", m.scope, m.query), {
    let mut lister = Lister::new(&m.query);
    lister.add("todo.txt", Shape::File(Some([3; 32])), 9, 0);
    let listing =
        merge(&m.query, ListingPage::default(), vec![(samples::id(2), lister.finish())], |_| false);
    let (root, path) = (Some("/srv/notes".into()), m.query.path.to_string());
    let (filter, silent) = Default::default();
    fake.result(FolderListing { root, path, listing, filter, silent })
});
answers!(FindPath, |fake, m| format!("find {}", m.0.display()), {
    let (folder, root) = (samples::folder_ticket().key.id(), "/srv/notes".into());
    let path = m.0.to_str().and_then(|path| path.strip_prefix("/srv/notes/")).unwrap_or("todo.txt");
    fake.result(FoundPath {
        folder,
        root,
        name: "notes".into(),
        path: path.into(),
        is_excluded: false,
    })
});
// The only member sends wrong bytes.
answers!(ReadPart, |fake, m| format!("read {:?}", m.wanted.part), {
    let silent = m.wanted.silent;
    let bytes = silent.is_empty().then(|| "123456789".into());
    fake.result(PartRead { bytes, from: Some(samples::id(2)), silent })
});
answers!(FreePath, |fake, m| format!("free {:?}", m.1.paths), fake.result(Default::default()));
answers!(
    SelectPaths,
    |fake, m| format!("control {} {:?}", m.1.join(" "), m.2),
    fake.result(vec![None; m.1.len()])
);
answers!(ExplainPath, |fake, m| format!("why {}", m.1), {
    use kith_folders::explanation::{Explanation, Why};
    let state = kith_folders::filter::PathState::OnDemand;
    fake.result(Explanation { state, about: m.1.to_string(), why: Why::OnDemand })
});
answers!(ResolveConflict, |fake, m| format!("resolve {:?}", m.resolution), fake.result(()));
answers!(FoldersWanted, |fake, _m| "folders".into(), fake.folders.lock().unwrap().clone());
answers!(PlanSharing, |fake, m| format!("plan {} {:?}", m.folder, m.grant), {
    let plans =
        vec![
            Ok(SharePlan { change: None, joined: false, is_replica: false, is_distrusted: false });
            m.nodes.len()
        ];
    fake.result(SharingPlan { key: samples::folder_ticket().key, name: "notes".into(), plans })
});
answers!(ChangeSharing, |fake, m| format!("{:?}", m.0), fake.result(()));
answers!(FolderOffersWanted, |_fake, _m| "folder offers".into(), vec![samples::folder_offer()]);
answers!(AcceptFolder, |fake, m| format!("accept {:?}", m.to), fake.result("/srv/photos".into()));
answers!(ChangeHosting, |fake, m| format!("host {:?}", m.change), fake.result(7));
answers!(
    PlanDisk,
    |fake, m| format!("plan disk {}", m.dir.display()),
    fake.result(kith_store::replicas::DiskPlan::New)
);
answers!(
    BeginDisk,
    |fake, m| format!("disk {} {}", m.folder, m.request.destination.display()),
    fake.result(kith_store::replicas::DiskOutcome::Added(samples::id(9)))
);
answers!(RenewDiskCode, |fake, m| format!("renew {}", m.0.short()), {
    fake.result(kith_store::replicas::RecoveryCode::new(&samples::folder_ticket().key, [7; 32]))
});
answers!(PurgeDisk, |fake, m| format!("purge disk since {}", m.since_ms), fake.result(7));
answers!(EndDisk, |fake, m| format!("end {}", m.0.short()), fake.result(()));
answers!(ControlReplica, |fake, m| format!("replica {:?}", m.command), {
    let report = VerifyReport { files: 3, repaired: 1, ..VerifyReport::default() };
    fake.result(matches!(m.command, ReplicaCommand::Verify { .. }).then_some(report))
});
answers!(
    HostedWanted,
    |fake, _m| "hosted".into(),
    kith_actors::messages::ShownReplicas {
        stored: fake.hosted.lock().unwrap().clone(),
        inherited: vec![kith_folders::replica::inheritance::InheritedReplica {
            folder: kith_folders::FolderId([7; 16]),
            name: Some("diary".into()),
            replica: id(2),
        }],
    }
);
answers!(RelaysWanted, |_fake, _m| "relays".into(), samples::relays());
answers!(FiguresWanted, |_fake, _m| "figures".into(), samples::figures());
answers!(Shutdown, |_fake, m| format!("shutdown {} {}", m.why, m.leave), ());

/// The rows of the registry: bob, who is linked, and mallory, who is banned and not in the graph.
pub fn rows() -> Vec<PeerRow> {
    let bob = samples::linked();
    let mallory = PeerRow {
        id: Some(id(9)),
        label: "mallory".into(),
        link: LinkPhase::Down,
        direction: None,
        rtt_us: None,
        addr: None,
        banned: true,
        pinned: false,
        problem: Some("banned".into()),
        ..bob.clone()
    };
    vec![bob, mallory]
}

pub fn services(fake: &Fake) -> Services {
    let all = &fake.clone().start();
    Services {
        recipients: Recipients::new(all, all, all, all, all, all, all, all, all),
        hooks: Dispatcher::new(fake.view.subscribe(), Alarms::default(), None),
    }
}

pub fn facts() -> DaemonInfo {
    DaemonInfo {
        id: id(1),
        label: "alice".into(),
        listen: vec![([127, 0, 0, 1], 9001).into()],
        state_dir: Some("profiles/alice".into()),
        downloads: None,
        started: Instant::now(),
        token: Token::new(TOKEN),
        tally: Arc::default(),
        alarms: Alarms::default(),
        health: Arc::new(HealthState::open(
            Default::default(),
            "hush".to_owned().into(),
            kith_folders::replica::keys::SecretKey::from_seed(&[1; 32]),
            kith_settings::Settings::default().health,
            None,
        )),
        restart: Arc::new(Restartable),
        entrance: JoinInfo {
            network: "home".into(),
            secret: "hush".to_owned().into(),
            advertise: Vec::new(),
            hosts: Vec::new(),
        },
    }
}

/// A problem of this device that names a file.
pub fn problem() -> Problem {
    let json = serde_json::json!({
        "id": "0a1b2c3d", "kind": "unreadable", "severity": "warning", "area": "folders",
        "device": {"id": id(1).to_string(), "label": "alice"},
        "folder": {"name": "notes", "path": "/srv/notes"}, "since_ms": 0,
        "text": "otter.txt cannot be read", "summary": "files cannot be read",
        "remedy": "let kith read it", "fixes": [], "muted": false,
        "line": "folder notes: otter.txt cannot be read; let kith read it",
    });
    serde_json::from_value(json).unwrap()
}

#[derive(Debug)]
struct Restartable;

impl super::RestartCheck for Restartable {
    fn unavailable(&self) -> Option<String> {
        None
    }

    fn check(&self, _: &[std::net::SocketAddr], _: std::net::SocketAddr) -> Result<(), Refused> {
        Ok(())
    }
}
