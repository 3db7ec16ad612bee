//! The event stream: reports changes as server-sent events.
//!
//! A stream starts with a row for each node, link, transfer and file (`node`, `link`, `transfer`, `piece`), followed by
//! `whole`. Then it sends each new or changed row, and the ids of removed rows (`gone`). A slow reader gets fewer
//! updates, but never a backlog. `status` is sent every two seconds, so that a stream is never silent.
//!
//! The stream reports what happens to letters, even before `whole`: `letter` for a received letter, `outbox` for a new
//! state of a sent letter, `deleted` for deleted letters. `missed` tells a slow reader how many of these events were
//! lost. The stream also sends the last lines of the log, and then each new line (`log`).

mod files;
mod folders;
mod graph;
mod hooks;
mod news;
mod pace;
pub(crate) mod shapes;
mod view_stream;

use std::sync::Arc;
use std::time::Duration;

use actix_web::{HttpMessage, HttpRequest, HttpResponse, web};
use bytes::Bytes;
use futures_util::{Stream, stream};
use kith_actors::messages::{MailView, PiecesView};
use kith_mesh::view::View;
use kith_settings::logs::{self, Lines};
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::Instant;

use self::folders::write_folder_events;
pub(super) use self::hooks::hook_events;
use self::news::{write_letter_events, write_log_lines};
use self::pace::Pace;
use self::shapes::{FolderEvent, Whole};
use self::view_stream::ViewStream;
use crate::base::access::Credentials;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;
use crate::base::state::streams::{event, take_slot};
use crate::devices::read::status_of;
use crate::health::assess;

/// Minimum average interval between updates about letters.
const LETTERS_EVERY: Duration = Duration::from_millis(10);
/// Minimum average interval between other updates. Each of them compares the graph with what the reader knows.
const OTHERS_EVERY: Duration = Duration::from_millis(100);
/// Interval between two `status` events.
const STATUS_PERIOD: Duration = Duration::from_secs(2);
/// Approximate size of a chunk of events in bytes.
const CHUNK_BYTES: usize = 32 * 1024;

operations! {
    /// Streams changes as server-sent events
    ///
    /// The stream begins with all current rows: `status` (Status), `node` (Node), `link` (Link), `transfer` (Transfer),
    /// `piece` (File) and the last lines of the log, `log` (LogLine). `whole` marks the end of these rows. Then the stream
    /// sends each new or changed row, and `gone` (Gone) for each removed row.
    ///
    /// The stream reports message events, even before `whole`: `letter` (CameEvent), `outbox` (OutboxEvent) and
    /// `deleted` (DeletedEvent). `missed` (Missed) says that some of these events were lost.
    ///
    /// `folder` (FolderEvent) comes once for each synced folder, and again within 2 s when its state or problems change.
    ///
    /// All data are JSON objects with `schema` 1. `status` comes every 2 s.
    events: get "/api/v1/events";
        [tag = "see"]
        200 "the stream, until either end closes it" [content_type = "text/event-stream", body = String];
}

async fn events(
    context: web::Data<ApiContext>,
    request: HttpRequest,
) -> Result<HttpResponse, Failure> {
    let place = take_slot(&context)?;
    let session = session_of(&request);
    let told = stream(context, logs::lines(), session, place);
    Ok(HttpResponse::Ok().content_type("text/event-stream").streaming(told))
}

/// The cookie of the request's browser session, if it has one.
fn session_of(request: &HttpRequest) -> Option<String> {
    request.extensions().get::<Credentials>().and_then(|shown| shown.session.clone())
}

/// Makes the stream of events for one reader. `session` is the reader's session cookie, if there is one. The stream
/// ends when that session ends.
pub(super) fn stream(
    context: web::Data<ApiContext>,
    lines: watch::Receiver<Lines>,
    session: Option<String>,
    place: OwnedSemaphorePermit,
) -> impl Stream<Item = Result<Bytes, !>> {
    let mut mail = context.mail.clone();
    let news = mail.borrow_and_update().news.back().map_or(0, |news| news.number);
    let teller = EventWriter {
        graph: ViewStream::new(context.view.clone(), View::nothing()),
        pieces: ViewStream::new(context.pieces.clone(), PiecesView::default()),
        mail,
        news,
        lines,
        line: 0,
        folders: Vec::new(),
        whole: false,
        status_at: Instant::now(),
        letters_pace: Pace::new(LETTERS_EVERY),
        others_pace: Pace::new(OTHERS_EVERY),
        context,
        session,
        _place: place,
    };
    stream::unfold(teller, |mut teller| async move {
        let text = teller.next().await?;
        Some((Ok(Bytes::from(text)), teller))
    })
}

/// Writes the events of a stream.
struct EventWriter {
    context: web::Data<ApiContext>,
    /// The session cookie if the reader is a browser.
    session: Option<String>,
    graph: ViewStream<View>,
    pieces: ViewStream<PiecesView>,
    mail: watch::Receiver<Arc<MailView>>,
    /// Number of the last reported event about letters.
    news: u64,
    lines: watch::Receiver<Lines>,
    /// Number of the last reported log line.
    line: u64,
    /// The folders as they were last reported.
    folders: Vec<FolderEvent>,
    /// Whether all initial rows are sent.
    whole: bool,
    /// When the next status is due.
    status_at: Instant,
    letters_pace: Pace,
    others_pace: Pace,
    _place: OwnedSemaphorePermit,
}

impl EventWriter {
    /// The next events; `None` at the end of the stream.
    async fn next(&mut self) -> Option<String> {
        loop {
            if self.context.drain.has_begun() {
                return None;
            }
            let mut text = String::new();
            if self.status_at <= Instant::now() {
                let now = std::time::Instant::now();
                if self.session.as_ref().is_some_and(|s| !self.context.sessions.is_open(s, now)) {
                    return None;
                }
                self.status_at = Instant::now() + STATUS_PERIOD;
                // If the registry is too busy to answer, the next status is sent two seconds later.
                if let Ok(assessment) = assess(&self.context).await {
                    event("status", status_of(&self.context, &assessment), &mut text);
                    if let Some(folders) = assessment.folders {
                        let folders = Vec::from_iter(folders.into_values());
                        write_folder_events(&folders, &mut self.folders, &mut text);
                    }
                }
            }
            // The graph, the files, the letters and the log take turns, so that many changes of one cannot delay the
            // others.
            let graph_goes_on = self.graph.write_next(&mut text)?;
            let pieces_go_on = self.pieces.write_next(&mut text)?;
            self.news = write_letter_events(&self.mail.borrow_and_update(), self.news, &mut text);
            let log_goes_on =
                write_log_lines(&self.lines.borrow_and_update(), &mut self.line, &mut text);
            let goes_on = graph_goes_on || pieces_go_on || log_goes_on;
            if !goes_on && !std::mem::replace(&mut self.whole, true) {
                event("whole", Whole {}, &mut text);
            }
            if !text.is_empty() {
                return Some(text);
            }
            if !goes_on {
                self.wait().await?;
            }
        }
    }

    /// Waits for a change. Letters do not wait for the pace of other changes. `None` at the end of the stream.
    async fn wait(&mut self) -> Option<()> {
        let is_letter = tokio::select! {
            changed = self.mail.changed() => changed.map(|()| true).ok()?,
            changed = self.graph.changed() => changed.map(|()| false)?,
            changed = self.pieces.changed() => changed.map(|()| false)?,
            Ok(()) = self.lines.changed() => false,
            () = tokio::time::sleep_until(self.status_at) => false,
            () = self.context.drain.wait() => return None,
        };
        if !is_letter {
            tokio::select! {
                biased;
                () = self.others_pace.wait() => return Some(()),
                letter = self.mail.changed() => letter.ok()?,
            }
        }
        self.letters_pace.wait().await;
        Some(())
    }
}
