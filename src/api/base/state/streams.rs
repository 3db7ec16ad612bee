//! The format of event streams, and the limit for their number.

use std::sync::Arc;

use actix_web::http::StatusCode;
use serde::Serialize;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::shapes::Shaped;

pub const STREAMS_MAX: usize = 32;

pub struct StreamSlots(pub Arc<Semaphore>);

impl Default for StreamSlots {
    fn default() -> StreamSlots {
        StreamSlots(Arc::new(Semaphore::new(STREAMS_MAX)))
    }
}

impl StreamSlots {
    pub fn taken(&self) -> usize {
        STREAMS_MAX.saturating_sub(self.0.available_permits())
    }
}

pub fn take_slot(context: &ApiContext) -> Result<OwnedSemaphorePermit, Failure> {
    context.places.0.clone().try_acquire_owned().map_err(|_| {
        Failure::new(
            StatusCode::SERVICE_UNAVAILABLE,
            Code::Unavailable,
            "cannot open an event stream",
            format!("the limit of {STREAMS_MAX} streams is reached"),
            "close a dashboard, or poll instead: GET transfers",
        )
    })
}

/// Formats an event. JSON contains no line breaks, so it fits in one data line.
pub fn event(name: &str, row: impl Serialize, text: &mut String) {
    match serde_json::to_string(&Shaped::new(row)) {
        Ok(json) => *text += &format!("event: {name}\ndata: {json}\n\n"),
        Err(error) => log::error!("cannot serialize a {name} event: {error}"),
    }
}
