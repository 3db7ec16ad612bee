//! The route that says why a path is synced, or is not.

use actix_web::web;
use kith_actors::messages::{ExplainPath, FoundPath};
use kith_folders::cause::Cause;
use kith_folders::explanation::{Explanation, Spread, Why};
use kith_folders::filter::{Ignorer, PathState};
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_text::program::KITH;
use kith_text::{first_few, in_shell};
use serde::{Deserialize, Serialize};

use super::list::labelled;
use super::matching::{self, find};
use super::shapes::FolderMember;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

operations! {
    /// Says why a path is synced or is not, and what to do
    why_path: get "/api/v1/folders/why" -> PathExplanation, patient;
        [tag = "files", params(WhyQuery)] 200 "the reason", 409 "the path is in no folder";
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct WhyQuery {
    /// An absolute path in a folder, which need not exist.
    path: String,
}

/// Response to `GET folders/why`. Its texts are untrusted until they are escaped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PathExplanation {
    /// The path as it was given.
    pub path: String,
    /// What it is on this device.
    pub state: PathStanding,
    /// One of `synced`, `waiting`, `only_here`, `receiving`, `on_demand`, `ignored`, `excluded`,
    /// `private`, `companion`, `paused`, `stopped`, `unreadable`, `paced`, `open`, `scanning`,
    /// `held`, `deleted`, `absent` and `unknown`. More may be added.
    pub reason: String,
    /// The path in the folder that the reason concerns. It may be above or below the given one.
    pub about: String,
    /// The reason in words.
    pub text: String,
    /// What the user can do.
    #[cfg_attr(test, schema(required))]
    pub remedy: Option<String>,
    /// If its state here is published: the devices that have confirmed that state.
    pub confirmed_by: Vec<FolderMember>,
    /// The devices that have not.
    pub lacking: Vec<FolderMember>,
}

/// What a path is on this device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum PathStanding {
    /// It is synced in both directions.
    Kept,
    /// It is not downloaded, but what is saved there is synced.
    OnDemand,
    /// The user has excluded it.
    Excluded,
    /// It stays here because it was ignored or excluded before.
    Private,
    /// It is no part of the folder.
    Ignored,
}

async fn why_path(
    context: web::Data<ApiContext>,
    query: web::Query<WhyQuery>,
) -> Answer<PathExplanation> {
    let refused = |why| Failure::refused(&format!("cannot explain {}", query.path), why);
    let found = find(&context, &query.path).await?.map_err(refused)?;
    let message = ExplainPath(found.folder, found.path.clone());
    let Explanation { state, about, why } =
        context.ask_patiently(message).await?.map_err(refused)?;
    let view = context.view();
    let (reason, text, remedy) = words(&why, &about, &found, &view);
    let state = match state {
        PathState::Kept => PathStanding::Kept,
        PathState::OnDemand => PathStanding::OnDemand,
        PathState::Excluded if why == Why::Private => PathStanding::Private,
        PathState::Excluded => PathStanding::Excluded,
        PathState::Ignored => PathStanding::Ignored,
    };
    let spread = if let Why::Published(spread) = why { spread } else { Spread::default() };
    answer(PathExplanation {
        path: query.path.clone(),
        state,
        reason: reason.into(),
        text: if *about == *found.path || about.is_empty() {
            text
        } else {
            format!("because of {about}: {text}")
        },
        about,
        remedy,
        confirmed_by: spread.confirmed.iter().map(|id| labelled(*id, &view)).collect(),
        lacking: spread
            .awaited
            .iter()
            .chain(&spread.declining)
            .map(|id| labelled(*id, &view))
            .collect(),
    })
}

/// The code of a reason, its text, and its remedy.
type Words = (&'static str, String, Option<String>);

fn names(ids: &[NodeId], view: &View) -> String {
    first_few(&Vec::from_iter(ids.iter().map(|id| labelled(*id, view).label)))
}

fn words(why: &Why, about: &str, found: &FoundPath, view: &View) -> Words {
    let folder = in_shell(found.root.display());
    let path = in_shell(matching::as_typed(&found.root, about));
    let include = |effect: &str| Some(format!("{KITH} folder include {path} ({effect})"));
    // An exception for a file has no effect while its directory is ignored.
    let ignored = if *about == *found.path { "it".into() } else { format!("all of {about}") };
    let exception = format!("to sync {ignored}, add its name after a ! to .kithignore");
    match why {
        Why::Ignored(by) => (
            "ignored",
            by.to_string(),
            match by {
                Ignorer::Line { file, .. } if file.ends_with(".gitignore") => Some(exception),
                Ignorer::Line { .. } => Some(format!(
                    "to sync {ignored}, remove that line, or add its name after a ! below it"
                )),
                Ignorer::Litter => Some(exception),
                Ignorer::Earlier(_) => Some(format!("{KITH} folder rescan {folder} (scans now)")),
                Ignorer::Git | Ignorer::Own => None,
            },
        ),
        Why::Excluded => (
            "excluded",
            "it is excluded on this device, so it is neither sent nor downloaded".into(),
            include("syncs it"),
        ),
        Why::Private => (
            "private",
            "it is kept private, because it was ignored or excluded here before".into(),
            include("sends it to all members, as git stash does if git tracks it"),
        ),
        Why::Companion => (
            "companion",
            "it belongs to a database, and is sent as a part of that file".into(),
            None,
        ),
        Why::OnDemand => (
            "on_demand",
            "it is on demand: only what is saved here, or is here already, is synced".into(),
            include("syncs all that is there"),
        ),
        Why::Paused => (
            "paused",
            "the folder is paused".into(),
            Some(format!("{KITH} folder resume {folder} (ends the pause)")),
        ),
        Why::Stopped(why) => (
            "stopped",
            format!("the folder has stopped: {why}"),
            Some(format!("{KITH} folder list {folder} (says what helps)")),
        ),
        Why::Unreadable(why) => (
            "unreadable",
            format!("it cannot be read or sent: {why}"),
            Some("remove that cause, or add the path to .kithignore".into()),
        ),
        Why::Paced(until_ms) => (
            "paced",
            format!(
                "it changes often, so its next version is paced until {} at the latest",
                clock(*until_ms)
            ),
            Some(format!("{KITH} folder wait {folder} (sends it now)")),
        ),
        Why::Open => (
            "open",
            "a program has it open, and is writing to it".into(),
            Some("let that program finish, or close it".into()),
        ),
        Why::Unscanned => (
            "scanning",
            "its latest state has not been scanned yet".into(),
            Some(format!("{KITH} folder wait {folder} (waits for that)")),
        ),
        Why::Withheld(Cause::Settling) => (
            "scanning",
            Cause::Settling.to_string(),
            Some(format!("{KITH} folder wait {folder} (waits for that)")),
        ),
        Why::Withheld(cause) => (
            "held",
            cause.to_string(),
            match cause {
                Cause::ReceiveOnly => {
                    Some(format!("{KITH} folder revert {folder} (discards all local changes)"))
                }
                Cause::Unverified | Cause::MassChange | Cause::Restricted => Some(format!(
                    "{KITH} folder confirm {folder} (sends all held changes, revert discards them)"
                )),
                _ => Some(format!("{KITH} folder list {folder} (says what helps)")),
            },
        ),
        Why::Receiving(from, obstacle) => {
            let from = if from.is_empty() { "another device".into() } else { names(from, view) };
            let state =
                obstacle.as_ref().map_or("is on its way".into(), |why| format!("waits: {why}"));
            (
                "receiving",
                format!("a change from {from} {state}"),
                Some(format!("{KITH} folder wait {folder} (waits until it is here)")),
            )
        }
        Why::Unknown(reason) => (
            "unknown",
            format!(
                "files may be missing there: {}",
                reason.describe(&|id| labelled(id, view).label)
            ),
            Some(format!("{KITH} folder list {folder} (says what helps)")),
        ),
        Why::Absent(Some(by)) => (
            "deleted",
            format!("it was deleted or moved by {by}"),
            Some(format!("{KITH} folder restore {path} (brings it back)")),
        ),
        Why::Absent(None) => (
            "absent",
            "it is not here, and no member has offered it".into(),
            Some(format!("run {KITH} folder why PATH on the device that has it")),
        ),
        Why::Published(spread) => published(spread, view),
    }
}

fn published(
    Spread { confirmed, awaited, declining, except, caveat }: &Spread,
    view: &View,
) -> Words {
    let (reason, start, remedy) = if !awaited.is_empty() {
        (
            "waiting",
            format!("it is waiting for {}", names(awaited, view)),
            Some(format!("if {} is on, run {KITH} folder why PATH there", names(awaited, view))),
        )
    } else if confirmed.is_empty() {
        let remedy = if declining.is_empty() {
            "share the folder with a device that keeps it".into()
        } else {
            format!("to learn why, run {KITH} folder why PATH on {}", names(declining, view))
        };
        ("only_here", "it is only on this device".into(), Some(remedy))
    } else {
        ("synced", "it is synced".into(), None)
    };
    let parts = [
        Some(start),
        (!confirmed.is_empty()).then(|| format!("confirmed by {}", names(confirmed, view))),
        (!declining.is_empty()).then(|| format!("not kept by {}", names(declining, view))),
        (!except.is_empty()).then(|| format!("except for {}", first_few(except))),
        caveat.map(|why| {
            format!(
                "a newer version may exist, because {}",
                why.describe(&|id| labelled(id, view).label)
            )
        }),
    ];
    (reason, Vec::from_iter(parts.into_iter().flatten()).join("; "), remedy)
}

fn clock(unix_ms: u64) -> String {
    let time =
        jiff::Timestamp::from_millisecond(unix_ms.cast_signed()).unwrap_or(jiff::Timestamp::MAX);
    jiff::tz::TimeZone::system().to_datetime(time).strftime("%H:%M:%S").to_string()
}
