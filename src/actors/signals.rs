//! Signals of the operating system.

use actix::Recipient;
use tokio::signal::unix::{SignalKind, signal};

use super::messages::{Reload, Shutdown};
use super::send::send_unbounded;

/// Turns signals into messages. The first TERM or INT stops the daemon normally. A second TERM or INT calls
/// `interrupted`. HUP reads the settings again.
pub async fn signals(
    shutdown: Recipient<Shutdown>,
    reload: Recipient<Reload>,
    interrupted: impl Fn(),
) {
    let streams = (
        signal(SignalKind::terminate()),
        signal(SignalKind::interrupt()),
        signal(SignalKind::hangup()),
    );
    let (Ok(mut term), Ok(mut int), Ok(mut hup)) = streams else {
        log::warn!("cannot handle signals; stop this daemon through its control API");
        return;
    };
    let mut told = false;
    loop {
        let why = tokio::select! {
            _ = term.recv() => "SIGTERM",
            _ = int.recv() => "SIGINT",
            _ = hup.recv() => {
                if let Ok(Err(refused)) = reload.send(Reload).await {
                    log::error!("configuration not reloaded: {refused}");
                }
                continue;
            }
        };
        if std::mem::replace(&mut told, true) {
            log::warn!("{why} again: exiting immediately");
            interrupted();
        }
        send_unbounded(&shutdown, Shutdown { why, leave: false });
    }
}
