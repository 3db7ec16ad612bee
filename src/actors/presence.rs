//! Follows the graph, and emits the events about nodes that [`Presence`] decides on.

use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use kith_base::text::variant_name;
use kith_mesh::Time;
use kith_mesh::view::View;
use kith_net::interfaces;
use kith_net::session::Clock;
use kith_store::boot_ms;
use strum::VariantArray;
use tokio::sync::watch;

use crate::hooks::presence::{Change, Host, Presence, Report};
use crate::hooks::{Dispatcher, Event, EventKind};

/// Runs until the daemon stops.
pub async fn follow(mut view: watch::Receiver<Arc<View>>, clock: Clock, hooks: Dispatcher) {
    let mut presence = Presence::default();
    let mut host = Host::default();
    let mut planned = None;
    let mut wanted = false;
    let booted_ms = boot_ms().saturating_sub(clock.now().as_ms());
    loop {
        host.now = clock.now();
        host.slept = Duration::from_millis(boot_ms().saturating_sub(booted_ms + host.now.as_ms()));
        if let Err(error) = read_addresses(&mut host) {
            log::debug!("cannot list the addresses of this machine: {error}");
        }
        let graph = view.borrow_and_update().clone();
        let reports = presence.update(&graph, &host, planned);
        // No timer runs while nobody listens, so whatever is due when a listener appears is old.
        if wanted {
            reports.iter().for_each(|report| hooks.emit_held(event(report), report.hold));
        }
        presence.set_holds(hooks.holds());
        wanted =
            EventKind::VARIANTS.iter().copied().any(|kind| kind.has_hold() && hooks.wants(kind));
        planned = presence.next_wake(host.now).filter(|_| wanted);
        tokio::select! {
            news = view.wait_for(|graph| presence.is_news(graph)) => if news.is_err() { return },
            () = hooks.changed() => {}
            () = sleep_until(clock, planned) => {}
        }
    }
}

fn read_addresses(host: &mut Host) -> std::io::Result<()> {
    let any = SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0));
    host.primary = interfaces::dialable(any, &[])?.first().map(SocketAddr::ip);
    host.addresses = interfaces::addresses()?;
    Ok(())
}

async fn sleep_until(clock: Clock, time: Option<Time>) {
    match time {
        Some(time) => tokio::time::sleep(time.since(clock.now())).await,
        None => std::future::pending().await,
    }
}

fn event(Report { change, outage, .. }: &Report) -> Event {
    match change {
        Change::Down(node, state) => Event::node_down(node, variant_name(state), *outage),
        Change::Up(node) => Event::node_up(node, *outage),
        Change::Offline(cause) => Event::offline(variant_name(cause), *outage),
        Change::Online => Event::online(*outage),
    }
}
