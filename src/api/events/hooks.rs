//! The stream of the events that hooks run on.

use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use futures_util::stream;
use kith_actors::hooks::Event;
use kith_base::text::variant_name;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{OwnedSemaphorePermit, broadcast};

use super::session_of;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::state::streams::{event, take_slot};
use crate::messages::shapes::Missed;

/// Maximum silence. A write also shows whether the client is still there.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

struct Subscriber {
    context: web::Data<ApiContext>,
    events: broadcast::Receiver<Arc<Event>>,
    session: Option<String>,
    _slot: OwnedSemaphorePermit,
}

/// Subscribes a client.
pub fn hook_events(
    context: web::Data<ApiContext>,
    request: &HttpRequest,
) -> Result<HttpResponse, Failure> {
    let subscriber = Subscriber {
        _slot: take_slot(&context)?,
        events: context.services.hooks.subscribe(),
        session: session_of(request),
        context,
    };
    let body = stream::unfold(subscriber, |mut subscriber| async move {
        let text = subscriber.next().await?;
        Some((Ok::<_, !>(Bytes::from(text)), subscriber))
    });
    Ok(HttpResponse::Ok().content_type("text/event-stream").streaming(body))
}

impl Subscriber {
    /// The next event; `None` once the daemon stops or the session ends.
    async fn next(&mut self) -> Option<String> {
        let mut text = String::new();
        tokio::select! {
            received = self.events.recv() => match received {
                Ok(received) => event(variant_name(received.event), &*received, &mut text),
                Err(RecvError::Lagged(count)) => event("missed", Missed { count }, &mut text),
                Err(RecvError::Closed) => return None,
            },
            () = tokio::time::sleep(KEEP_ALIVE) => text.push_str(":\n\n"),
            () = self.context.drain.wait() => return None,
        }
        let sessions = &self.context.sessions;
        let open = self.session.as_ref().is_none_or(|key| sessions.is_open(key, Instant::now()));
        open.then_some(text)
    }
}
