//! Functions for handlers: they ask an actor, wait for the disk, or make the answer to a request.

use std::any::Any;
use std::io;

use actix::dev::RecipientRequest;
use actix_web::web;
use kith_actors::services::Request;
use serde::Serialize;

use super::context::ApiContext;
use super::failure::Failure;
use super::shapes::Shaped;

/// Timeout for the answer of an actor; shorter than the timeout of the whole request.
const ASK_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(4500);

pub(crate) type Answer<T> = Result<web::Json<Shaped<T>>, Failure>;

pub(crate) fn answer<T: Serialize>(body: T) -> Answer<T> {
    Ok(web::Json(Shaped::new(body)))
}

/// Runs a call that may wait for the disk, on a thread for blocking calls.
pub(crate) async fn on_disk<T: Send + 'static>(
    call: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    // Without their types, all calls share the code of one task.
    let call: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send> = Box::new(|| Box::new(call()));
    let answer = web::block(call).await.map_err(io::Error::other)?;
    *answer.downcast().expect("the answer of this call")
}

impl ApiContext {
    /// Sends a request to its actor. The caller decides how long to wait for the answer.
    pub(crate) fn send<M: Request>(&self, request: M) -> RecipientRequest<M> {
        M::recipient(&self.services).send(request)
    }

    /// Sends a request to its actor, and waits for the answer.
    pub(crate) async fn ask<M: Request>(&self, request: M) -> Result<M::Result, Failure> {
        let asked = self.send(request).timeout(ASK_TIMEOUT).await;
        asked.map_err(|error| Failure::mailbox(M::ACTOR, error))
    }

    /// Like [`Self::ask`], but waits until the answer comes or the daemon shuts down. For routes
    /// without a timeout.
    pub(crate) async fn ask_patiently<M: Request>(&self, request: M) -> Result<M::Result, Failure> {
        tokio::select! {
            asked = self.send(request) => asked.map_err(|error| Failure::mailbox(M::ACTOR, error)),
            () = self.drain.wait() => Err(Failure::stopping()),
        }
    }
}

/// Maximum wait for the progress of a transfer, in milliseconds; shorter than the timeout of a request.
pub const WAIT_MS_MAX: u64 = 4000;
