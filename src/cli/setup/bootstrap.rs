//! Finds the bootstrap node on this device, for the bare program.
//!
//! It asks the control API and does not try the port, so a private network sees no stranger.

use std::net::SocketAddr;
use std::time::Duration;

use kith_api::op;
use kith_api::shapes::Status;
use kith_net::listening::local_address;

use crate::cli::base::client::{Client, poll};
use crate::cli::base::daemon::all_running;
use crate::cli::base::error::CliError;

/// How long to wait for a node that has opened its port, but not yet its control API.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The address of this user's node on `port`, if it is the bootstrap node of an open network.
pub fn local_bootstrap(port: u16) -> Option<SocketAddr> {
    find(port).unwrap_or_else(|error| {
        log::warn!("cannot ask the node on port {port} for its network: {}", error.in_short());
        None
    })
}

fn find(port: u16) -> Result<Option<SocketAddr>, CliError> {
    match poll(TIMEOUT, || Ok(listening_on(port)))? {
        Some((client, status)) if is_bootstrap(&client, &status)? => {
            Ok(status.listen.first().copied().map(local_address))
        }
        _ => Ok(None),
    }
}

fn listening_on(port: u16) -> Option<(Client, Status)> {
    all_running().find_map(|daemon| {
        let client = Client::to(daemon).within(TIMEOUT);
        let status = client.call(&op::status());
        let status = status.inspect_err(|error| log::debug!("{}", error.in_short())).ok()?;
        status.listen.iter().any(|addr| addr.port() == port).then_some((client, status))
    })
}

/// Whether a node admits anyone, and is temporary or was started with `-S`, which means `--port`.
fn is_bootstrap(client: &Client, status: &Status) -> Result<bool, CliError> {
    let config = client.call(&op::config().with("origin", true))?;
    let access = ["network.name", "network.secret", "network.trust", "network.allow"];
    let mut is_meant = status.state_dir.is_none();
    for setting in &config.settings {
        let origin = setting.origin.as_deref();
        if access.contains(&setting.key.as_str()) && origin != Some("default") {
            return Ok(false);
        }
        is_meant |= origin == Some("--port");
    }
    Ok(is_meant && client.call(&op::list_members())?.list.is_none())
}
