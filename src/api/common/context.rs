//! The data that the handlers of all requests share.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use tokio::sync::watch;

use super::resolve_node::whole_id;
use crate::actors::messages::{MailView, PiecesView};
use crate::actors::services::Services;
use crate::alarms::Alarms;
use crate::api::events::slots::StreamSlots;
use crate::api::files::deliveries::TicketCache;
use crate::api::files::save::SaveLinks;
use crate::api::health::HealthState;
use crate::api::http::access::{AllowedHosts, Token};
use crate::api::members::join_info::JoinInfo;
use crate::api::metrics::requests::Requests;
use crate::api::restart::RestartCheck;
use crate::api::ui::sessions::Sessions;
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
    /// The state behind the list of problems.
    pub health: Arc<HealthState>,
    /// What other machines need to join.
    pub entrance: JoinInfo,
    /// Decides whether the daemon may restart itself.
    pub restart: Arc<dyn RestartCheck>,
}

/// The data and services behind all requests.
pub struct ApiContext {
    pub(in crate::api) services: Services,
    pub(in crate::api) facts: DaemonInfo,
    pub(in crate::api) view: watch::Receiver<Arc<View>>,
    pub(in crate::api) pieces: watch::Receiver<Arc<PiecesView>>,
    pub(in crate::api) mail: watch::Receiver<Arc<MailView>>,
    pub(in crate::api) places: StreamSlots,
    pub(in crate::api) hosts: AllowedHosts,
    /// The address of the API.
    pub(in crate::api) addr: SocketAddr,
    pub(in crate::api) sessions: Sessions,
    pub(in crate::api) links: SaveLinks,
    pub(in crate::api) tickets: TicketCache,
    pub(in crate::api) uploads: Arc<Uploads>,
    /// Whether the task that removes abandoned uploads is running.
    pub(in crate::api) tidies: AtomicBool,
    pub(in crate::api) drain: Drain,
    pub(in crate::api) requests: Requests,
}

impl ApiContext {
    /// The current graph.
    pub(in crate::api) fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    /// A device of a request, as an error calls it. The web UI sends full ids, which are replaced by names.
    pub(in crate::api) fn name_of(&self, who: &str) -> String {
        whole_id(who).map_or_else(|| who.to_owned(), |id| self.view().name(&id))
    }

    /// The current files and transfers.
    pub(in crate::api) fn pieces(&self) -> Arc<PiecesView> {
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
