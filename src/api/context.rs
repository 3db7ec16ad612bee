//! The data that the handlers of all requests share.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use tokio::sync::watch;

use super::access::{AllowedHosts, Token};
use super::deliveries::TicketCache;
use super::events::slots::StreamSlots;
use super::join_info::JoinInfo;
use super::metrics::requests::Requests;
use super::save::SaveLinks;
use super::sessions::Sessions;
use crate::actors::messages::{MailView, PiecesView};
use crate::actors::services::Services;
use crate::alarms::Alarms;
use crate::mesh::NodeId;
use crate::mesh::view::View;
use crate::net::counters::LinkCounters;
use crate::store::uploads::Uploads;

/// Facts about the daemon that the API reports. They are collected when the daemon starts.
#[derive(Clone, Debug)]
pub struct DaemonInfo {
    /// This node's id.
    pub id: NodeId,
    /// This node's label.
    pub label: String,
    /// The addresses on which the mesh listens.
    pub listen: Vec<SocketAddr>,
    /// The state directory; `None` if state is in memory only.
    pub state_dir: Option<PathBuf>,
    /// The directory for uploads from browsers, and for downloads without a target. `None` if nothing is kept on disk.
    pub downloads: Option<PathBuf>,
    /// When the daemon started.
    pub started: Instant,
    /// The token of the API.
    pub token: Token,
    /// Counters of the links, and of the turns of the actors.
    pub tally: Arc<LinkCounters>,
    /// Current problems of the daemon.
    pub alarms: Alarms,
    /// What other machines need to join.
    pub entrance: JoinInfo,
}

/// The data and services behind all requests.
pub struct ApiContext {
    pub(super) services: Services,
    pub(super) facts: DaemonInfo,
    pub(super) view: watch::Receiver<Arc<View>>,
    pub(super) pieces: watch::Receiver<Arc<PiecesView>>,
    pub(super) mail: watch::Receiver<Arc<MailView>>,
    pub(super) places: StreamSlots,
    pub(super) hosts: AllowedHosts,
    /// The address of the API.
    pub(super) addr: SocketAddr,
    pub(super) sessions: Sessions,
    pub(super) links: SaveLinks,
    pub(super) tickets: TicketCache,
    pub(super) uploads: Arc<Uploads>,
    /// Whether the task that removes abandoned uploads is running.
    pub(super) tidies: AtomicBool,
    pub(super) drain: Drain,
    pub(super) requests: Requests,
}

impl ApiContext {
    /// The current graph.
    pub(super) fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    /// The current files and transfers.
    pub(super) fn pieces(&self) -> Arc<PiecesView> {
        self.pieces.borrow().clone()
    }
}

/// Tells the API that the daemon is shutting down. From then on the API answers 503.
#[derive(Clone, Debug)]
pub struct Drain(Arc<watch::Sender<bool>>);

impl Default for Drain {
    fn default() -> Drain {
        Drain(Arc::new(watch::Sender::new(false)))
    }
}

impl Drain {
    /// Begins the shutdown: the API refuses all requests from now on.
    pub fn begin(&self) {
        self.0.send_replace(true);
    }

    /// Whether the shutdown has started.
    pub fn has_begun(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits for the shutdown.
    pub async fn wait(&self) {
        // This value owns the sender, so waiting cannot fail.
        let _ = self.0.subscribe().wait_for(|begun| *begun).await;
    }
}
