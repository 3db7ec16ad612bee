//! Counts the requests to the control API by status class.

use actix_web::http::StatusCode;
use kith_net::counters::Count;

/// Number of answers by status class, from 1xx to 5xx.
#[derive(Debug, Default)]
pub struct Requests([Count; 5]);

impl Requests {
    pub(crate) fn answered(&self, status: StatusCode) {
        let class = usize::from(status.as_u16() / 100).saturating_sub(1);
        if let Some(count) = self.0.get(class) {
            count.add(1);
        }
    }

    /// Each status class with its number of answers.
    pub fn now(&self) -> [(&'static str, u64); 5] {
        let classes = ["1xx", "2xx", "3xx", "4xx", "5xx"];
        std::array::from_fn(|class| (classes[class], self.0[class].now()))
    }
}
