//! Metrics of forwarded connections and offered ports.

use super::Scrape;
use super::sheet::{MetricSheet, bytes, plain};

pub(super) fn add_to(sheet: &mut MetricSheet, seen: &Scrape) {
    let Some(report) = &seen.forwards else { return };
    let figures = &report.figures;
    let listening = report.forwards.iter().filter(|forward| forward.listening).count();
    sheet.gauges(
        plain("forwards", "Forwarded local ports"),
        "state",
        [("listening", listening as f64), ("failed", (report.forwards.len() - listening) as f64)],
    );
    sheet.gauge(plain("offers", "Ports offered to other nodes"), report.offers.len() as f64);
    sheet.gauges(
        plain("forward_connections", "Open forwarded connections"),
        "direction",
        [("in", figures.incoming as f64), ("out", figures.outgoing as f64)],
    );
    let about = "Maximum number of forwarded connections";
    sheet.gauge(plain("forward_connections_max", about), figures.limit as f64);
    let about = "Forwarded connections that wait to be resumed";
    sheet.gauge(plain("forward_connections_interrupted", about), figures.interrupted as f64);
    let outcome = |outcome: &str| vec![("outcome", outcome.to_owned())];
    sheet.counters_of(
        plain("forward_connections_ended", "Forwarded connections that have ended"),
        [(outcome("complete"), figures.completed), (outcome("reset"), figures.failed)],
    );
    let about = "Times that a forwarded connection moved to a new stream";
    sheet.counter(plain("forward_resumes", about), figures.resumed);
    let about = "Refused port and relay requests from other nodes";
    sheet.counter(plain("streams_refused", about), figures.refused);
    sheet.counter(bytes("forward_sent", "Bytes forwarded to other nodes"), figures.sent);
    sheet.counter(bytes("forward_received", "Bytes forwarded from other nodes"), figures.received);
    let about = "Bytes kept until the other node acknowledges them";
    sheet.gauge(bytes("forward_replay_buffers", about), figures.buffered as f64);
    let about = "Connections that this node relays for others";
    sheet.gauge(plain("relayed_links", about), figures.relayed as f64);
}
