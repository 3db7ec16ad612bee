//! Checks that the daemon could listen at the address in its settings.

use std::net::{Ipv4Addr, SocketAddr};

use kith_net::listening::bind;
use kith_settings::{Loaded, load};

use crate::cli::base::flags::Flags;
use crate::cli::base::output::print_note;

/// Why a daemon could not listen on the configured IP address, at any port.
pub fn listen_problem(loaded: &Loaded) -> Option<String> {
    let is_specific = !loaded.settings.network.controller.listen.addr.ip.is_unspecified();
    is_specific.then(|| check_listener(loaded, 0, &[]).err()).flatten()
}

/// [`listen_problem`] as a warning, because the settings may be meant for another machine. Invalid settings have none.
pub fn listen_warning(flags: &Flags) -> Option<String> {
    let problem = listen_problem(&load(&flags.sources()).ok()?)?;
    Some(format!(
        "the next start on this device would fail: {problem}; correct network.controller.listen.addr"
    ))
}

pub fn warn_of_listen_address(flags: &Flags) {
    if let Some(warning) = listen_warning(flags) {
        print_note(&format!("warning: {warning}"));
    }
}

pub fn check_listener(loaded: &Loaded, port: u16, listening: &[SocketAddr]) -> Result<(), String> {
    let addr = &loaded.settings.network.controller.listen.addr;
    let mut wanted = addr.at(port).map_err(|error| format!("cannot listen on {addr}: {error}"))?;
    // The daemon also does without IPv6.
    if wanted.ip().is_unspecified() {
        wanted.set_ip(Ipv4Addr::UNSPECIFIED.into());
    }
    check_address(wanted, listening)
}

/// `released`: the addresses that the old daemon gives up.
pub fn check_address(wanted: SocketAddr, released: &[SocketAddr]) -> Result<(), String> {
    let mut probe = wanted;
    if released.iter().any(|addr| addr.port() == wanted.port()) {
        probe.set_port(0);
    }
    let place = if probe.port() == 0 { wanted.ip().to_string() } else { wanted.to_string() };
    let bound = bind(probe).map(drop);
    bound.map_err(|error| format!("cannot listen on {place}: {error}"))
}
