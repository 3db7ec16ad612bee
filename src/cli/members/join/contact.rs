//! Tries the addresses of an invitation, and reports if nobody answers.

use kith_api::op;
use kith_api::shapes::AskConnect;
use kith_mesh::proxy::Proxy;
use kith_text::escape;

use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::base::terminal_style::{print, print_aside};
use crate::cli::doctor::facts::{DialResult, SeedResult};
use crate::cli::doctor::gather::seeds::probe;

/// What to do if nobody answers.
const REMEDY: &str = "check that kith runs on the other device and that its port is open (Windows Firewall blocks it \
                      by default); a private address only works inside its own network. If only this device is \
                      reachable, connect from there";

/// Makes the running node dial the addresses. If that node already has links, only a note is printed.
pub fn connect(client: &Client, addrs: &[String]) -> Result<(), CliError> {
    let status = client.call(&op::status())?;
    if status.links > 0 {
        return print("this device is already connected to that network\n");
    }
    let mut exit = None;
    let mut reasons = Vec::new();
    for addr in addrs {
        match client.call(&op::connect(&AskConnect { addr: addr.clone() })) {
            Ok(made) => {
                return print(&format!("connected to {} at {}\n", made.id.0.short(), made.addr));
            }
            Err(error) => {
                let (status, why, _) = error.words();
                exit = Some(status);
                reasons.push(if why.contains(addr) { why } else { format!("{addr}: {why}") });
            }
        }
    }
    match exit {
        Some(exit) => {
            let what = "cannot connect to any address in the invitation";
            Err(CliError::new(exit, what, reasons.join("; "), REMEDY))
        }
        None => print(
            "this device is in that network but not connected yet: the invitation has no address\n",
        ),
    }
}

/// Warns on stderr if nothing listens at any of the addresses. Takes a few seconds at most.
pub fn warn_if_unanswered(addrs: Vec<String>, proxy: Option<&Proxy>) {
    if let Some(warning) = warning(&probe(addrs, proxy)) {
        print_aside(&warning);
    }
}

fn warning(results: &[SeedResult]) -> Option<String> {
    let mut lines = String::new();
    for SeedResult { target, end } in results {
        let (DialResult::Unknown(why) | DialResult::Failed(why)) = end else { return None };
        lines += &format!("  {}: {}\n", escape(target), escape(why));
    }
    let what = "warning: no address of the invitation answers";
    (!lines.is_empty()).then(|| format!("{what}\n{lines}  try: {REMEDY}\n"))
}
