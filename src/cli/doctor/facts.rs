//! The facts about a node and its machine. The checks are derived from them.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use kith_api::folders::Folder;
use kith_api::shapes::{NodeState, Peer, Peers, Status};
use kith_mesh::proxy::Proxy;
use kith_os::inspect::{Conditions, Firewall, ListeningSocket, SocketOwner};
use kith_settings::{Advertised, Switch};

use crate::cli::base::error::Exit;

#[derive(Clone, Debug)]
pub struct Facts {
    /// Version of this program.
    pub program: String,
    pub now_ms: u64,
    /// The settings for this command line, or their errors.
    pub settings: Result<SettingsFacts, Vec<String>>,
    /// A sentence about where settings are documented.
    pub explained: String,
    /// The settings of the running daemon, or those it would be started with.
    pub values: CheckedValues,
    /// The state directory; `None` if state is in memory only.
    pub state: Option<StateFacts>,
    pub daemon: DaemonAnswer,
    /// Why the next start could not listen on the configured IP address, if so.
    pub listen_problem: Option<String>,
    /// The advertised host names that have no address.
    pub unresolved: Vec<String>,
    /// The router's public address, if it is none of the IPv4 addresses that are advertised.
    pub unadvertised: Option<IpAddr>,
    /// The listening sockets; `None` if they cannot be read.
    pub listeners: Option<Vec<ListeningSocket>>,
    /// The processes that use UDP port 5353.
    pub mdns: Vec<Option<SocketOwner>>,
    /// The initial addresses that were dialled.
    pub seeds: Vec<SeedResult>,
    /// The number of initial addresses that were not dialled.
    pub seeds_untried: usize,
    /// The result of dialling the configured proxy, if there is one.
    pub proxy: Option<DialResult>,
    /// The names of the proxy variables that are set in the environment. Their values may contain passwords.
    pub proxy_variables: Vec<&'static str>,
    /// The conditions of the daemon if it runs, else of this process.
    pub machine: Conditions,
    /// What may block the connections of the running daemon.
    pub firewall: Option<Firewall>,
    pub downloads: Option<DownloadDir>,
}

#[derive(Clone, Debug, Default)]
pub struct SettingsFacts {
    pub count: usize,
    /// The files that were read, as absolute paths.
    pub files: Vec<PathBuf>,
    /// The settings files of the running daemon, with the paths that it reports.
    pub of_daemon: Vec<String>,
    /// A directory with the state of another node of the same name. It is not used.
    pub state_unused: Option<PathBuf>,
    /// Warnings about harmless settings that are probably mistakes.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CheckedValues {
    /// The listen address of the mesh.
    pub listen: SocketAddr,
    /// Addresses announced to others. If empty, they are detected.
    pub advertise: Advertised,
    /// Whether `network.trust` is `open`, so that nodes may link although they are not pinned.
    pub open: bool,
    /// Whether the network has a secret.
    pub secret: bool,
    /// The number of ids in `network.allow`. If there are any, only nodes with these ids may link.
    pub allowed: usize,
    /// Whether the node searches the local network for other nodes.
    pub mdns: Switch,
    /// The proxy for outgoing links. Its credentials are placeholders.
    pub proxy: Option<Proxy>,
    /// Maximum number of accepted links.
    pub links_max: u64,
    /// Maximum number of concurrent handshakes and dials, including the connections that wait for a handshake.
    pub handshakes_max: u64,
    /// Maximum number of concurrent downloads.
    pub transfers_max: u64,
    /// Memory for downloads in bytes.
    pub buffer_bytes: u64,
    /// The configured key file.
    pub key: Option<PathBuf>,
    /// The configured directory for downloads.
    pub downloads: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct StateFacts {
    pub dir: PathBuf,
    /// What exists at this path.
    pub there: PathState,
    /// The key file and its permission bits, if the file exists.
    pub key: Option<(PathBuf, u32)>,
    /// Whether the disk stores file permissions.
    pub keeps_modes: bool,
    /// Whether the certificate file exists.
    pub certificate: bool,
    /// Permission bits of the control token.
    pub token: Option<u32>,
    /// The address of the control API, from the last start.
    pub addr: Option<String>,
    /// The process that holds the lock on the state directory.
    pub held_by: Option<u32>,
    /// Free space on the disk of the state directory.
    pub space: Option<Space>,
    /// Time of the newest file in the state directory, in Unix milliseconds.
    pub newest_ms: Option<u64>,
}

impl StateFacts {
    /// Whether the directory belongs to another user, as far as this one can tell.
    pub fn is_foreign(&self) -> bool {
        matches!(self.there, PathState::Directory { ours: false, .. } | PathState::Unseen(_))
    }
}

#[derive(Clone, Debug)]
pub struct DownloadDir {
    pub dir: PathBuf,
    /// What exists at this path.
    pub there: PathState,
    /// The space on its disk; `None` if the file system reports none.
    pub space: Option<Space>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PathState {
    Directory {
        /// Permission bits.
        mode: u32,
        /// Whether the directory belongs to the current user, or the current user is root.
        ours: bool,
        writable: bool,
    },
    Nothing {
        can_be_made: bool,
    },
    /// Something other than a directory.
    Else,
    /// The path cannot be read, with the reason.
    Unseen(String),
}

/// Space on a disk in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    pub free: u64,
    pub total: u64,
}

#[derive(Clone, Debug)]
pub enum DaemonAnswer {
    Answers(Box<DaemonFacts>),
    /// The daemon did not answer.
    Silent {
        /// The exit status of a command if the daemon does not answer.
        exit: Exit,
        why: String,
        remedy: String,
    },
}

#[derive(Clone, Debug)]
pub struct DaemonFacts {
    /// The address of the daemon's control API.
    pub addr: SocketAddr,
    /// The process id of the daemon, if it can be found.
    pub pid: Option<u32>,
    pub status: Status,
    pub peers: Peers,
    pub folders: Vec<Folder>,
    pub has_member_list: bool,
    /// Whether this node was removed from that list.
    pub is_removed: bool,
    /// Whether the recovery code was shown; `None` without the owner key, or if the state directory cannot be read.
    pub recovery_code_shown: Option<bool>,
}

impl DaemonFacts {
    /// The other members; none without a member list.
    pub fn members(&self) -> impl Iterator<Item = &Peer> {
        let peers = self.peers.peers.iter().filter(|_| self.has_member_list);
        peers.filter(|peer| peer.state != NodeState::Unknown && !peer.banned)
    }
}

/// An initial address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeedResult {
    /// The address as configured.
    pub target: String,
    pub end: DialResult,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DialResult {
    /// Something listens at the address.
    Answered,
    Myself,
    /// The address was not dialled, because the daemon reaches it through the proxy.
    Proxied,
    /// The name cannot be resolved, with the reason.
    Unknown(String),
    /// The connection failed, with the reason.
    Failed(String),
}
