//! The routes of hooks and their events. No route accepts or reveals a command.

use std::time::SystemTime;

use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use kith_actors::hooks::{EventKind, HookStatus, Run, RunOutcome, TestRun};
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use crate::base::access::has_token;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::lookup;
use crate::base::operation::operations;
use crate::events::hook_events;

operations! {
    /// Lists the hooks with their last results
    list_hooks: get "/api/v1/hooks" -> Hooks;
        [tag = "see"] 200 "the hooks, without their commands";
    /// Runs configured hooks with a sample event
    ///
    /// The answer comes when all of them have ended. This needs the API token; a browser session is not enough.
    test_hooks: post "/api/v1/hooks/test" (AskHookTest) -> HookTests, patient;
        [tag = "steer"] 200 "the results, failures included", 403 "the request has no API token";
    /// Streams the events that hooks run on, as server-sent events
    ///
    /// Each event is named after its type, and its data is the JSON object that a hook gets on standard input. Earlier
    /// events are not replayed. `missed` (Missed) tells a slow client how many events it has lost. A comment line is sent
    /// after 10 s of silence.
    follow_hook_events: get "/api/v1/hooks/events";
        [tag = "see"]
        200 "the stream, until either end closes it" [content_type = "text/event-stream", body = kith_actors::hooks::Event];
}

/// Answer to `GET hooks`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Hooks {
    /// The hooks, in the order of the configuration.
    pub hooks: Vec<ConfiguredHook>,
}

/// A hook. Its counters start when it is loaded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ConfiguredHook {
    /// Its name; by default its file name and line.
    pub name: String,
    /// The file and line that define it.
    pub origin: String,
    /// The events on which it runs.
    pub events: Vec<EventKind>,
    /// The nodes that it is limited to; empty for all.
    pub nodes: Vec<String>,
    /// The folders that it is limited to; empty for all.
    pub folders: Vec<String>,
    /// The tags that a node must have.
    pub tags: Vec<String>,
    /// The topics that it is limited to; empty for all.
    pub topics: Vec<String>,
    /// Who may run it as a query.
    pub allow: Vec<String>,
    /// The names in `allow` that are not on the member list.
    pub unknown_names: Vec<String>,
    /// How long a node must be away to count as down, in seconds.
    pub hold_s: f64,
    /// Maximum run time in seconds.
    pub timeout_s: f64,
    /// Whether its command is running.
    pub running: bool,
    /// Number of events that wait for it.
    pub queued: usize,
    /// Number of runs.
    pub runs: u64,
    /// Number of failed runs.
    pub failures: u64,
    /// Number of events that did not fit into its queue.
    pub dropped: u64,
    /// Its last run.
    pub last: Option<HookRun>,
    /// What is wrong with it. This also appears in `GET status`.
    pub problem: Option<String>,
}

/// One run of a hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct HookRun {
    /// The type of the event.
    pub event: EventKind,
    /// When the run ended, in Unix milliseconds.
    pub at_ms: u64,
    /// How long it took.
    pub duration_ms: u64,
    /// Whether the command exited with status 0.
    pub ok: bool,
    /// The exit status; none if the command did not start, timed out or was killed.
    pub exit_status: Option<i32>,
    /// How it ended, in words.
    pub result: String,
    /// The last 4 KiB of standard output and standard error; empty for browser sessions. Untrusted text.
    pub output: String,
}

/// Body of `POST hooks/test`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskHookTest {
    /// Tests only the hooks for this event. By default, each hook gets its first event.
    #[serde(default)]
    pub event: Option<EventKind>,
    /// Tests only the hook with this name. Hooks on `query` or `broadcast` run only if they are named.
    #[serde(default)]
    pub name: Option<String>,
}

/// Answer to `POST hooks/test`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct HookTests {
    /// One result for each hook that was selected.
    pub tests: Vec<HookTest>,
}

/// The result of testing a hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct HookTest {
    /// The hook's name.
    pub name: String,
    /// The run.
    pub run: HookRun,
}

async fn list_hooks(context: web::Data<ApiContext>, request: HttpRequest) -> Answer<Hooks> {
    let mut hooks = Vec::new();
    for status in context.services.hooks.list() {
        let unknown_names = match status.hook.handler() {
            Some(handler) => handler.unknown_names(&lookup::member_list(&context).await?.access),
            None => Vec::new(),
        };
        hooks.push(configured(status, unknown_names));
    }
    if !has_token(&request) {
        hooks.iter_mut().filter_map(|hook| hook.last.as_mut()).for_each(|run| run.output.clear());
    }
    answer(Hooks { hooks })
}

async fn test_hooks(
    context: web::Data<ApiContext>,
    request: HttpRequest,
    body: web::Json<AskHookTest>,
) -> Answer<HookTests> {
    if !has_token(&request) {
        let why = "a browser session cannot run hooks";
        let remedy = format!("run {KITH} hooks test on that device");
        return Err(Failure::new(StatusCode::FORBIDDEN, Code::Denied, "not allowed", why, &remedy));
    }
    let runs = tokio::select! {
        runs = context.services.hooks.test(body.event, body.name.as_deref()) => runs,
        () = context.drain.wait() => return Err(Failure::stopping()),
    };
    let tests = runs.into_iter().map(|TestRun { name, run }| HookTest { name, run: run.into() });
    answer(HookTests { tests: tests.collect() })
}

async fn follow_hook_events(
    context: web::Data<ApiContext>,
    request: HttpRequest,
) -> Result<HttpResponse, Failure> {
    hook_events(context, &request)
}

fn configured(status: HookStatus, unknown_names: Vec<String>) -> ConfiguredHook {
    let hook = status.hook;
    ConfiguredHook {
        name: hook.name,
        origin: format!("{}:{}", hook.file.display(), hook.line),
        events: hook.events,
        nodes: hook.nodes,
        folders: hook.folders,
        tags: hook.tags.conditions().collect(),
        topics: hook.topics.iter().map(ToString::to_string).collect(),
        allow: hook.allow,
        unknown_names,
        hold_s: hook.hold.as_secs_f64(),
        timeout_s: hook.timeout.as_secs_f64(),
        running: status.running,
        queued: status.queued,
        runs: status.runs,
        failures: status.failures,
        dropped: status.dropped,
        last: status.last.map(HookRun::from),
        problem: status.problem,
    }
}

impl From<Run> for HookRun {
    fn from(run: Run) -> HookRun {
        let ended = run.ended.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        HookRun {
            event: run.event,
            at_ms: u64::try_from(ended.as_millis()).unwrap_or(u64::MAX),
            duration_ms: u64::try_from(run.duration.as_millis()).unwrap_or(u64::MAX),
            ok: run.outcome.is_success(),
            exit_status: if let RunOutcome::Exited(code) = run.outcome { Some(code) } else { None },
            result: run.outcome.to_string(),
            output: run.output,
        }
    }
}
