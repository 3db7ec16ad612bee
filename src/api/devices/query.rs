//! The route that runs a query and streams its results.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use futures_util::stream;
use kith_actors::messages::{Refused, StartQuery};
use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;
use kith_mesh::query::{HandlerExit, Query, QueryOutcome, QueryProgress};
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use super::tags::{filter, keyword};
use crate::base::access::has_token;
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::lookup::{self, named};
use crate::base::operation::operations;
use crate::base::shapes::HexId;
use crate::base::state::streams::{event, take_slot};

/// The default timeout. It is longer than the hold after a start.
const TIMEOUT_MS: u64 = 15_000;
/// The longest timeout, which is also that of a hook.
pub const QUERY_TIMEOUT_MS_MAX: u64 = 86_400_000;
/// Maximum silence. Only a write shows that the client has gone, which cancels the query.
const KEEP_ALIVE: Duration = Duration::from_millis(500);

operations! {
    /// Runs a query on the matching nodes, and streams the results as server-sent events
    ///
    /// Each node has exactly one event `result`, whose data is a `QueryResult`. The event `whole`,
    /// with the data `{}`, follows the last one; without it, the report is incomplete. This needs
    /// the API token; a browser session is not enough.
    query: post "/api/v1/query" (AskQuery);
        [tag = "steer"]
        200 "the results as they arrive" [content_type = "text/event-stream", body = QueryEvent],
        403 "the request has no API token",
        404 "a node in `to` is unknown", 409 "a node in `to` is ambiguous, banned or removed";
}

/// Body of `POST query`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskQuery {
    /// The name of the handler.
    pub name: String,
    /// Data for the handler, at most 4 KiB.
    #[serde(default)]
    pub payload: String,
    /// Asks only the nodes that have all these tags: `key=value`, or `key` for any value.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Asks only these nodes: names, ids or addresses. By default, all.
    #[serde(default)]
    pub to: Vec<String>,
    /// Whether to leave out the nodes that are offline.
    #[serde(default)]
    pub online: bool,
    /// How long to wait for answers: up to a day, by default 15 s.
    #[serde(default)]
    pub timeout_ms: Option<u64>,
}

/// The data of one event in the stream of a query.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(untagged)]
enum QueryEvent {
    Result(QueryResult),
    End(QueryEnd),
}

/// The data of the event `whole`: every node has had its result.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct QueryEnd {}

/// What became of a query at one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct QueryResult {
    /// The node's id.
    pub id: HexId,
    /// Its name. Untrusted text.
    pub name: String,
    /// The outcome.
    pub state: QueryState,
    /// The handler's exit status, if it has one.
    pub exit_status: Option<i32>,
    /// The outcome in words. Untrusted text.
    pub result: String,
    /// The last 4 KiB of the handler's standard output and standard error. Untrusted text.
    pub output: String,
    /// Whether the beginning of the output is missing.
    pub truncated: bool,
    /// Time since the start of the query.
    pub elapsed_ms: u64,
}

/// The outcome of a query at one node. After `silent` and `interrupted`, the handler may have run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum QueryState {
    /// The handler exited with status 0.
    Ok,
    /// The handler failed, or could not be started.
    Failed,
    /// The node refused.
    Refused,
    /// The node is offline.
    Offline,
    /// Not used: a node that needs an upgrade is offline.
    TooOld,
    /// The node did not respond in time.
    Unreachable,
    /// The node accepted the query, but did not answer in time.
    Silent,
    /// The node accepted the query, but can no longer answer.
    Interrupted,
}

async fn query(
    context: web::Data<ApiContext>,
    request: HttpRequest,
    body: web::Json<AskQuery>,
) -> Result<HttpResponse, Failure> {
    if !has_token(&request) {
        let why = "a browser session cannot run queries";
        let remedy = format!("run {KITH} query NAME on that device");
        return Err(Failure::new(StatusCode::FORBIDDEN, Code::Denied, "not allowed", why, remedy));
    }
    let to = if body.to.is_empty() { None } else { Some(targets(&context, &body.to).await?) };
    let query = validated(body.into_inner(), to)?;
    let (sender, progress) = mpsc::unbounded_channel();
    let results =
        ResultStream { _slot: take_slot(&context)?, context, progress, started: Instant::now() };
    results.context.ask(StartQuery { query, progress: sender }).await?;
    let body = stream::unfold(results, |mut results| async move {
        let text = results.next().await?;
        Some((Ok::<_, !>(Bytes::from(text)), results))
    });
    Ok(HttpResponse::Ok().content_type("text/event-stream").streaming(body))
}

/// Fails for a node that cannot be asked, so that the query does not succeed without it.
async fn targets(context: &ApiContext, names: &[String]) -> Result<BTreeSet<NodeId>, Failure> {
    let access = lookup::member_list(context).await?.access;
    let mut ids = BTreeSet::new();
    for name in BTreeSet::from_iter(names) {
        let id = named(context, name).await?;
        let is_target = access.permits(&id) && context.view().node(&id).is_some();
        if !is_target && id != context.facts.id {
            let why = "it is banned, removed or unknown".into();
            return Err(Failure::refused(&format!("cannot ask {name}"), Refused { why }));
        }
        ids.insert(id);
    }
    Ok(ids)
}

fn validated(ask: AskQuery, to: Option<BTreeSet<NodeId>>) -> Result<Query, Failure> {
    let timeout_ms = ask.timeout_ms.unwrap_or(TIMEOUT_MS);
    if !(1..=QUERY_TIMEOUT_MS_MAX).contains(&timeout_ms) {
        return Err(Failure::usage("the timeout must be above 0 and at most a day", ""));
    }
    let payload = Text::new(ask.payload).map_err(|error| {
        Failure::usage(
            format!("the payload is too long: {error} bytes"),
            "share a file, and pass its ticket",
        )
    })?;
    Ok(Query {
        name: keyword("query name", &ask.name)?,
        payload,
        filter: filter(&ask.tags)?,
        online_only: ask.online,
        to,
        timeout: Duration::from_millis(timeout_ms),
    })
}

struct ResultStream {
    context: web::Data<ApiContext>,
    progress: mpsc::UnboundedReceiver<QueryProgress>,
    started: Instant,
    _slot: OwnedSemaphorePermit,
}

impl ResultStream {
    /// The next event; `None` after the last one, or once the daemon stops.
    async fn next(&mut self) -> Option<String> {
        let mut text = String::new();
        tokio::select! {
            progress = self.progress.recv() => match progress? {
                QueryProgress::Outcome(id, outcome) => {
                    event("result", QueryEvent::Result(self.result(id, &outcome)), &mut text);
                }
                QueryProgress::Done => {
                    event("whole", QueryEvent::End(QueryEnd {}), &mut text);
                    self.progress.close();
                }
            },
            () = tokio::time::sleep(KEEP_ALIVE) => text.push_str(":\n\n"),
            () = self.context.drain.wait() => return None,
        }
        Some(text)
    }

    fn result(&self, id: NodeId, outcome: &QueryOutcome) -> QueryResult {
        let (state, result) = describe(outcome);
        let answer = if let QueryOutcome::Answered(answer) = outcome { Some(answer) } else { None };
        QueryResult {
            id: HexId(id),
            name: self.context.view().name(&id),
            state,
            exit_status: answer.and_then(|answer| match answer.exit {
                HandlerExit::Status(status) => Some(status),
                HandlerExit::Error(_) => None,
            }),
            result,
            output: answer.map(|answer| answer.output.to_string()).unwrap_or_default(),
            truncated: answer.is_some_and(|answer| answer.truncated),
            elapsed_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
        }
    }
}

fn describe(outcome: &QueryOutcome) -> (QueryState, String) {
    match outcome {
        QueryOutcome::Answered(answer) => match &answer.exit {
            HandlerExit::Status(0) => (QueryState::Ok, "exit status 0".into()),
            HandlerExit::Status(status) => (QueryState::Failed, format!("exit status {status}")),
            HandlerExit::Error(why) => (QueryState::Failed, format!("failed: {}", &**why)),
        },
        QueryOutcome::Refused(why) => (QueryState::Refused, format!("refused: {why}")),
        QueryOutcome::Offline => (QueryState::Offline, "offline".into()),
        QueryOutcome::Unreachable => {
            (QueryState::Unreachable, "unreachable: the query did not run".into())
        }
        QueryOutcome::Silent => {
            (QueryState::Silent, "silent: the query may still be running".into())
        }
        QueryOutcome::Interrupted => {
            (QueryState::Interrupted, "interrupted: the query may have run".into())
        }
    }
}
