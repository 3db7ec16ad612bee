//! A thread of the API.

use actix::Arbiter;

/// A thread of the API. It ends when this value is dropped.
pub(crate) struct ApiThread(pub Arbiter);

impl Drop for ApiThread {
    fn drop(&mut self) {
        self.0.stop();
    }
}
