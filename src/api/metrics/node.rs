//! Metrics of the daemon: identity, state and actors.

use kith_actors::alarms::Topic;
use kith_actors::lost;
use kith_text::escape;

use super::Scrape;
use super::sheet::{MetricSheet, plain, seconds};
use crate::base::context::ApiContext;

pub(super) fn add_to(sheet: &mut MetricSheet, context: &ApiContext, seen: &Scrape) {
    let (facts, tally) = (&context.facts, &context.facts.tally);
    sheet.info(
        plain("build", "Build information"),
        vec![("version", env!("CARGO_PKG_VERSION").to_owned())],
    );
    let who = vec![("id", facts.id.to_string()), ("label", escape(&facts.label))];
    sheet.info(plain("node", "This node's identity"), who);
    sheet.gauge(
        seconds("uptime", "Time since the daemon started"),
        facts.started.elapsed().as_secs_f64(),
    );
    let answers = [
        ("registry", seen.status.is_some() && seen.peers.is_some()),
        ("courier", seen.figures.is_some()),
        ("supervisor", seen.settings.is_some()),
        ("folders", seen.folders.is_some()),
        ("forwarder", seen.forwards.is_some()),
    ];
    sheet.gauges(
        plain("service_up", "Whether this part of the daemon responded to this scrape"),
        "service",
        answers.map(|(service, up)| (service, f64::from(u8::from(up)))),
    );
    if let Some(status) = &seen.status {
        let about = "Whether a peer is connected, or none is configured";
        sheet.flag(plain("joined", about), status.joined);
        let about = "Local health score: 0 is healthy, 8 is overloaded and extends all timeouts";
        sheet.gauge(plain("slowness_level", about), f64::from(status.health));
    }
    let about = "Whether a damaged folders.redb was set aside, so that its folders are not synced";
    sheet.flag(
        plain("folders_database_lost", about),
        facts.alarms.text(Topic::FoldersLost).is_some(),
    );
    let about = "Restarts of all actors after one failed";
    sheet.counter(plain("actor_rebuilds", about), tally.rebuilds.now());
    let about = "Actor messages dropped because a mailbox was full";
    sheet.counter(plain("messages_lost", about), lost());
    let about = "Turns of the actors that share the main thread";
    sheet.counter(plain("turns", about), tally.turns.now());
    let about = "Turns that blocked the other actors for more than 5 ms";
    sheet.counter(plain("turns_long", about), tally.turns_long.now());
    sheet.time(seconds("turns", "Total time spent in actor turns"), in_seconds(&tally.turns_us));
}

fn in_seconds(us: &kith_net::counters::Count) -> f64 {
    us.now() as f64 / 1e6
}
