//! Tells whoever has started a node by hand what to do next, if it stays alone.

use std::time::Duration;

use actix::{AsyncContext, Context};

use super::Supervisor;
use crate::actors::boot::Boot;
use crate::net::listening::local_address;
use crate::os::service::is_service;
use crate::settings::{Settings, Trust, profile_that_joins};
use crate::text::in_shell;
use crate::text::program::{KITH, PROGRAM};

/// A node that has somebody to join has usually done so by then.
const ALONE_AFTER: Duration = Duration::from_secs(1);

impl Supervisor {
    /// Logs the next steps once, unless another node is online soon.
    pub(super) fn advise_if_alone(&self, ctx: &mut Context<Self>) {
        if is_service() {
            return;
        }
        // This reads files, so it runs before the cores do.
        let second = second_node(&self.boot);
        ctx.run_later(ALONE_AFTER, move |supervisor, _| {
            if !supervisor.stopping && supervisor.boot.view.borrow().alive().count() <= 1 {
                log::info!("waiting for other nodes; {second}");
                log::info!("open the web UI with: {KITH} open");
            }
        });
    }
}

fn second_node(boot: &Boot) -> String {
    let listen = boot.home.listen;
    let addr = local_address(listen);
    if let Some(config) = &boot.sources.config_dir
        && let Some(profile) = profile_that_joins(&boot.sources, addr)
    {
        let config = in_shell(config.display());
        return format!("start a second one with: {PROGRAM} -c {config} -p {}", in_shell(profile));
    }
    let network = &boot.loaded.settings.network;
    let is_open = boot.members.list.is_none()
        && network.secret.is_empty()
        && network.trust == Trust::Open
        && network.allow.is_empty()
        && network.name == Settings::default().network.name;
    if !is_open {
        return format!("add a second one with: {KITH} invite");
    }
    let target = in_shell(addr);
    let mut advice = format!("start a second one with: {PROGRAM} --port 0 --connect {target}");
    // The second node must not open this network to other devices.
    if listen.ip().is_loopback() {
        advice += &format!(" -s network.controller.listen.addr={}", listen.ip());
    }
    advice
}
