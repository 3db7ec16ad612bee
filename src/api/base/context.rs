//! The data that the handlers of all requests share.

use std::fmt::Debug;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use kith_actors::alarms::Alarms;
use kith_actors::messages::{MailView, PiecesView, Refused};
use kith_actors::services::Services;
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_net::counters::LinkCounters;
use kith_store::uploads::Uploads;
use tokio::sync::watch;

use super::access::{AllowedHosts, Token};
use super::join_info::JoinInfo;
use super::resolve_node::whole_id;
use super::state::health::HealthState;
use super::state::links::SaveLinks;
use super::state::requests::Requests;
use super::state::sessions::Sessions;
use super::state::streams::StreamSlots;
use super::state::tickets::TicketCache;

/// Facts about the daemon that the API reports. They are collected when the daemon starts.
#[derive(Clone, Debug)]
pub struct DaemonInfo {
    pub id: NodeId,
    pub label: String,
    /// The addresses on which the mesh listens.
    pub listen: Vec<SocketAddr>,
    /// The state directory; `None` if state is in memory only.
    pub state_dir: Option<PathBuf>,
    /// The directory for uploads from browsers, and for downloads without a target. `None` if nothing is kept on disk.
    pub downloads: Option<PathBuf>,
    pub started: Instant,
    pub token: Token,
    /// Counters of the links, and of the turns of the actors.
    pub tally: Arc<LinkCounters>,
    /// Current problems of the daemon.
    pub alarms: Alarms,
    /// The state behind the list of problems.
    pub health: Arc<HealthState>,
    /// What other machines need to join.
    pub entrance: JoinInfo,
    pub restart: Arc<dyn RestartCheck>,
}

pub struct ApiContext {
    pub(crate) services: Services,
    pub(crate) facts: DaemonInfo,
    pub(crate) view: watch::Receiver<Arc<View>>,
    pub(crate) pieces: watch::Receiver<Arc<PiecesView>>,
    pub(crate) mail: watch::Receiver<Arc<MailView>>,
    pub(crate) places: StreamSlots,
    pub(crate) hosts: AllowedHosts,
    pub(crate) addr: SocketAddr,
    pub(crate) sessions: Sessions,
    pub(crate) links: SaveLinks,
    pub(crate) tickets: TicketCache,
    pub(crate) uploads: Arc<Uploads>,
    /// Whether the task that removes abandoned uploads is running.
    pub(crate) tidies: AtomicBool,
    pub(crate) drain: Drain,
    pub(crate) requests: Requests,
}

impl ApiContext {
    /// The current graph.
    pub(crate) fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    /// A device of a request, as an error calls it. The web UI sends full ids, which are replaced by names.
    pub(crate) fn name_of(&self, who: &str) -> String {
        whole_id(who).map_or_else(|| who.to_owned(), |id| self.view().name(&id))
    }

    /// The current files and transfers.
    pub(crate) fn pieces(&self) -> Arc<PiecesView> {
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

/// Decides whether the daemon would come back from a restart.
pub trait RestartCheck: Debug + Send + Sync {
    /// Why this daemon cannot restart itself, whatever its settings are.
    fn unavailable(&self) -> Option<String>;

    /// Fails if the next start would fail. The addresses are those that the daemon releases. Blocks.
    fn check(&self, listen: &[SocketAddr], control: SocketAddr) -> Result<(), Refused>;
}
