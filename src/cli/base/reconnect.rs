//! Lets commands outlast an idle connection that a firewall has silently dropped. Only traffic
//! reveals that, and the daemon then connects again within seconds.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use kith_api::folders::Folder;
use kith_api::shapes::AskWho;
use kith_api::{NO_REPLY, op};

use super::client::{Client, poll};
use super::error::CliError;

const RECONNECTED_IN: Duration = Duration::from_secs(15);
/// A ping that takes longer has met a broken connection. The new one is in use this much later.
const SLOW: Duration = Duration::from_millis(1500);

/// Repeats a ping that got no reply.
pub fn across_reconnect<T>(ask: impl Fn() -> Result<T, CliError>) -> Result<T, CliError> {
    match ask() {
        Err(error) if error.in_short().ends_with(NO_REPLY) => {
            poll(RECONNECTED_IN, || Ok(ask().ok()))?.ok_or(error)
        }
        answer => answer,
    }
}

/// Tests a connection ahead of a request that is made only once.
pub fn check_connection(client: &Client, who: String) {
    let begun = Instant::now();
    // The request itself reports a device that does not answer.
    let _ = client.call(&op::ping(&AskWho { who }));
    if begun.elapsed() >= SLOW {
        thread::sleep(SLOW);
    }
}

/// The same for the connected members of folders.
pub fn check_members<'a>(client: &Client, folders: impl IntoIterator<Item = &'a Folder>) {
    let members = BTreeSet::from_iter(
        folders.into_iter().flat_map(|folder| &folder.with).map(|member| member.id.0),
    );
    thread::scope(|scope| {
        for id in members {
            scope.spawn(move || check_connection(client, id.to_string()));
        }
    });
}
