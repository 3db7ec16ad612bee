//! Metrics of the control API.

use super::sheet::{MetricSheet, plain};
use crate::base::context::ApiContext;
use crate::base::state::streams::STREAMS_MAX;

pub(super) fn add_to(sheet: &mut MetricSheet, context: &ApiContext) {
    let answered = context.requests.now();
    let labels = |class: &str| vec![("status", class.to_owned())];
    let about = "Control API requests, by status class";
    sheet.counters_of(
        plain("api_requests", about),
        answered.map(|(class, count)| (labels(class), count)),
    );
    let about = "Open event streams";
    sheet.gauge(plain("api_event_streams", about), context.places.taken() as f64);
    let about = "Maximum number of concurrent event streams";
    sheet.gauge(plain("api_event_streams_max", about), STREAMS_MAX as f64);
}
