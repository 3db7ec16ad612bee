//! Asks the actors what is wrong.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use kith_actors::alarms::Alarm;
use kith_actors::messages::{
    FolderOffersWanted, FoldersWanted, LettersWanted, MembersWanted, RegistryStatus, StatusWanted,
};
use kith_actors::services::Request;
use kith_folders::FolderId;
use kith_health::{
    Facts, Finding, FolderFacts, Kind, ListedProblem, Observation, ReportKey, ReportKeys, Visit,
    discount_copies, finished_visits, undelivered,
};
use kith_mesh::access::FolderRole;
use kith_mesh::peers::PeerProblem;
use kith_mesh::view::View;
use kith_net::interfaces::dialable;
use kith_store::unix_ms;
use kith_text::program::KITH;

use super::shapes::Problem;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::state::health::SentMessages;
use crate::folders::{Folder, described};

/// How long each part is waited for. A busy actor must not hide the rest.
const PART_TIMEOUT: Duration = Duration::from_secs(2);
/// How many of the last sent messages are looked at.
const MESSAGES_MAX: usize = 10_000;

/// A snapshot of the network.
pub(crate) struct Assessment {
    /// The registry's figures.
    pub registry: RegistryStatus,
    /// This device's folders; none if their actor has not answered.
    pub folders: Option<BTreeMap<FolderId, Folder>>,
    pub(super) view: Arc<View>,
    pub(super) keys: ReportKeys,
    pub(super) seen: Observation,
    pub(super) list: Vec<ListedProblem>,
    /// The disks that were plugged in, and with which all folders are done.
    pub(super) finished_disks: BTreeSet<Visit>,
}

impl Assessment {
    /// The list of problems and notes.
    pub fn problems(&self) -> Vec<Problem> {
        self.list.iter().map(|listed| self.describe(listed)).collect()
    }
}

/// Assesses the network for a request, and wakes the monitor if that shows something new.
pub(crate) async fn assess(context: &ApiContext) -> Result<Assessment, Failure> {
    let assessment = gather(context).await?;
    if context.facts.health.ledger().is_behind(&assessment.seen) {
        context.facts.alarms.recheck();
    }
    Ok(assessment)
}

pub(super) async fn gather(context: &ApiContext) -> Result<Assessment, Failure> {
    let facts = &context.facts;
    let (registry, shown, offers, alarms, messages) = tokio::join!(
        context.ask(StatusWanted),
        briefly(context, FoldersWanted),
        briefly(context, FolderOffersWanted),
        alarms(context),
        messages(context),
    );
    let registry = registry?;
    let view = context.view();
    let mut own = alarms;
    own.extend(registry.problems.iter().map(|(one, text)| of_peers(*one, text, &view)));
    own.extend(facts.health.disks.lock().alarms());
    own.extend(changed_port(context));
    own.extend(shown.is_none().then(|| unavailable("synced folders")));
    own.extend(offers.iter().flatten().map(|row| {
        let text = format!("{} offers the folder {}", view.name(&row.from), &*row.offer.name);
        (Kind::OpenOffer, format!("{text} ({KITH} folder list)"))
    }));
    let own = own.into_iter().map(|(kind, text)| Finding::of_daemon(kind, facts.id, text));

    let network = ReportKey::of_network(facts.health.secret.expose().as_bytes());
    let mut keys =
        ReportKeys { device: facts.health.device.clone(), network, folders: BTreeMap::new() };
    let has_answered = shown.is_some();
    let mut folders = BTreeMap::new();
    let mut of_folders = Vec::new();
    for mut shown in shown.into_iter().flatten() {
        discount_copies(&mut shown.row, &facts.health.ledger());
        let row = shown.row.clone();
        if row.role != FolderRole::Excluded {
            keys.folders.insert(row.folder, ReportKey::of_folder(&shown.ticket.key));
        }
        let problems = shown.problems();
        let folder = folders.entry(row.folder).or_insert(described(shown, &view));
        let open_offers = folder.open_offers.clone();
        let is_partial = folder.on_demand || !folder.freed.is_empty();
        of_folders.push(FolderFacts { row, problems, open_offers, is_partial });
    }
    let known = Facts {
        now_ms: unix_ms(),
        view: &view,
        keys: &keys,
        folders: has_answered.then_some(&of_folders),
        unsafe_after: facts.health.settings.borrow().unsafe_after,
    };
    let seen = Observation::new(&known, own.chain(messages).collect());
    let list = facts.health.ledger().list(&seen);
    let finished_disks = finished_visits(of_folders.iter().map(|folder| &folder.row));
    let folders = has_answered.then_some(folders);
    Ok(Assessment { registry, folders, view, keys, seen, list, finished_disks })
}

/// The answer of an actor, if it comes soon.
pub(super) async fn briefly<M: Request>(context: &ApiContext, request: M) -> Option<M::Result> {
    tokio::time::timeout(PART_TIMEOUT, context.send(request)).await.ok()?.ok()
}

fn unavailable(part: &str) -> Alarm {
    (Kind::Unresponsive, format!("the status of {part} is unavailable; try again"))
}

async fn alarms(context: &ApiContext) -> Vec<Alarm> {
    let mut alarms = context.facts.alarms.all();
    if let Some((kind, _)) = alarms.iter_mut().find(|(kind, _)| *kind == Kind::MemberList)
        && let Some(members) = briefly(context, MembersWanted).await
        && members.access.is_removed(&context.facts.id)
    {
        *kind = Kind::Removed;
    }
    alarms
}

fn of_peers(problem: PeerProblem, text: &str, view: &View) -> Alarm {
    let kind = match problem {
        PeerProblem::Alone | PeerProblem::CutOff if has_lost_network(view) => {
            let text = "no other device can be reached, because this one has no network connection";
            return (Kind::CutOff, text.into());
        }
        PeerProblem::Alone => Kind::Alone,
        PeerProblem::CutOff => Kind::CutOff,
        PeerProblem::Seed => Kind::Seed,
        PeerProblem::Refused => Kind::Refused,
        PeerProblem::Overloaded => Kind::Overloaded,
    };
    (kind, text.into())
}

/// Whether there are devices on other machines, and this one has no address.
fn has_lost_network(view: &View) -> bool {
    let mut addrs = view.nodes.iter().flat_map(|node| node.card.addrs.iter());
    let any = SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0));
    addrs.any(|addr| !addr.ip().is_loopback()) && dialable(any, &[]).is_ok_and(|own| own.is_empty())
}

fn changed_port(context: &ApiContext) -> Option<Alarm> {
    let usual = context.facts.health.usual_port?;
    let port = context.facts.listen.first()?.port();
    let remedy = match port > usual {
        true => format!(", which was in use; free it, and run {KITH} restart"),
        false => String::new(),
    };
    let text = format!(
        "this device listens on port {port}, but firewalls and routers may expect its usual port \
         {usual}{remedy}; to choose one: {KITH} config set network.controller.listen.port PORT"
    );
    Some((Kind::PortChanged, text))
}

async fn messages(context: &ApiContext) -> Vec<Finding> {
    let health = &context.facts.health;
    let patience = health.settings.borrow().unsafe_after;
    let now_ms = unix_ms();
    let news = context.mail.borrow().news.back().map_or(0, |last| last.number);
    if !health.messages.lock().is_stale(&context.mail.borrow(), now_ms, patience) {
        return health.messages.lock().findings.clone();
    }
    let wanted = LettersWanted { with: None, limit: MESSAGES_MAX };
    let Some(Ok(letters)) = briefly(context, wanted).await else {
        let (kind, text) = unavailable("messages");
        let mut known = health.messages.lock().findings.clone();
        known.push(Finding::of_daemon(kind, context.facts.id, text));
        return known;
    };
    let findings = undelivered(&letters.sent, &context.view(), now_ms, patience);
    *health.messages.lock() = SentMessages { findings: findings.clone(), read_ms: now_ms, news };
    findings
}
