//! The typed settings that the rest of the daemon reads.
//!
//! Keys, types and ranges are in `table.rs`. A test checks that both files agree.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use kith_core::wire::LaneLimits;
use kith_mail::event::{LetterPolicy, RelayPolicy};
use kith_mail::rows::{KeptMailLimits, OwnMailLimits};
use kith_mesh::graph::GraphLimits;
use kith_mesh::neighbor_selection::NeighborPolicy;
use kith_mesh::peers::{IncomingPolicy, OutgoingPolicy, PeerPolicy};
use kith_mesh::tags::Tags;
use kith_mesh::{NodeId, failure_detector};
use kith_streams::forward_spec::ForwardSpec;
use kith_streams::offer::PortOffer;
use kith_text::address::ZonedIp;
use serde::{Deserialize, Serialize};

use super::values::{Advertised, Period, ProxySetting, Secret, Switch, hex_ids};
use crate::logs;

/// All settings. `config/network/default.toml` documents each key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// Name for people, at most 64 bytes. Defaults to the name of the profile, then to the short id.
    pub label: String,
    /// The `key=value` pairs that this node publishes.
    pub tags: Tags,
    pub network: NetworkSettings,
    /// Files.
    pub pieces: PiecesSettings,
    pub control: ControlSettings,
    pub health: HealthSettings,
    pub log: LogSettings,
    pub state: StateSettings,
    /// What this node does for letters of other nodes.
    pub relay: RelaySettings,
    /// Letters.
    pub mail: MailSettings,
    /// Ports that are forwarded from one node to another.
    pub forward: ForwardSettings,
    /// Links of other nodes that this node carries.
    pub carry: CarrySettings,
}

/// `[network]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NetworkSettings {
    /// Network name, at most 64 bytes. Nodes only link if their network names are equal.
    pub name: String,
    /// Shared secret, at most 256 bytes; empty means none. Never shown.
    pub secret: Secret,
    /// Which member list to enforce.
    pub member_list: kith_members::ListSetting,
    /// Time between two pings to each node.
    pub period: Period,
    /// Whether to ping less often and print no pings; see [`NetworkSettings::is_quiet`].
    pub quiet: Switch,
    /// Whether to save traffic and wake-ups while idle, at the cost of slower failure detection.
    pub low_power: bool,
    /// Which nodes may link.
    pub trust: Trust,
    /// If not empty, only these ids may link.
    #[serde(with = "hex_ids")]
    pub allow: Vec<NodeId>,
    /// These ids may never link.
    #[serde(with = "hex_ids")]
    pub deny: Vec<NodeId>,
    /// PEM file with an Ed25519 private key (PKCS#8). If empty, the key in the state directory is used.
    pub key: PathBuf,
    /// PEM file with the certificate of `key`. If empty, a certificate is made from the key.
    pub cert: PathBuf,
    /// The proxy for outgoing links. Its credentials are never shown.
    pub proxy: ProxySetting,
    /// Connections, peers and addresses. The program area-net has settings with the same keys.
    pub controller: ControllerSettings,
    /// How nodes are found on the local network.
    pub discovery: DiscoverySettings,
    /// Which nodes link with each other.
    pub topology: NeighborPolicy,
    pub graph: GraphLimits,
    /// Limits of a link.
    pub link: LinkSettings,
}

impl NetworkSettings {
    /// `quiet`, with `"auto"` resolved for this process.
    pub fn is_quiet(&self) -> bool {
        match self.quiet {
            Switch::Auto => kith_os::service::is_service(),
            Switch::Set(quiet) => quiet,
        }
    }

    /// Whether received pings go to standard output. Whoever sets a period wants to see them,
    /// unless `quiet` is set too.
    pub fn prints_pings(&self) -> bool {
        !self.is_quiet() || (self.quiet == Switch::Auto && self.period != Period::Auto)
    }
}

/// Which nodes may link (`network.trust`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trust {
    /// All nodes of the network. The first id seen with a label or address is pinned.
    Open,
    /// Only pinned ids.
    PinnedOnly,
}

/// `[network.controller]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControllerSettings {
    /// Write `peers.json` and `peers.d2` into the state directory.
    pub d2: bool,
    /// Seconds between two saves of the address book.
    #[serde(with = "kith_base::seconds")]
    pub peer_file_dump_interval: Duration,
    /// `[network.controller.incoming]`
    pub incoming: IncomingPolicy,
    /// `[network.controller.outgoing]`
    pub outgoing: OutgoingPolicy,
    /// `[network.controller.peers]`
    pub peers: PeersSettings,
    /// `[network.controller.listen]`
    pub listen: ListenSettings,
    /// `[network.controller.target]`
    pub target: TargetSettings,
}

/// `[network.controller.peers]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeersSettings {
    /// What is remembered of peers, and how often they are dialled.
    #[serde(flatten)]
    pub known: PeerPolicy,
    #[serde(flatten)]
    pub heartbeats: failure_detector::Policy,
}

/// `[network.controller.listen]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListenSettings {
    pub addr: ZonedIp,
    /// Port to listen on; 0 means any free one.
    pub port: u16,
    /// Addresses and host names announced to other nodes. If there is no address, they are detected.
    pub advertise: Advertised,
    /// Ask the router to forward the port.
    pub router: bool,
}

/// `[network.controller.target]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TargetSettings {
    /// File with a JSON array of addresses to dial first. If the path is empty, there is no such file.
    #[serde(alias = "file")]
    pub path: PathBuf,
    /// More addresses to dial first (`--connect`): `IP:port` or `host:port`.
    pub connect: Vec<String>,
}

/// `[network.discovery]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiscoverySettings {
    /// Announce this node and find other nodes on the local network by multicast DNS. `Auto`: privately, if there is a
    /// member list.
    pub mdns: Switch,
    /// Find members through the BitTorrent DHT. `Auto`: if an admin has turned it on.
    pub global: Switch,
    /// The hosts through which the DHT is entered: `IP:port` or `host:port`.
    pub bootstrap: Vec<String>,
    /// A [`kith_discovery::FirstContact`], or empty.
    pub inviter: Secret,
}

/// `[network.link]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkSettings {
    /// Maximum duration of a handshake, including TCP, TLS and hello.
    #[serde(with = "kith_base::seconds")]
    pub handshake_timeout: Duration,
    /// Maximum number of bytes in the lanes of a link. A lane is a queue of frames that will be sent.
    #[serde(flatten)]
    pub lanes: LaneLimits,
    /// Maximum time for which a lane may stay full. After this time the link is closed.
    #[serde(with = "kith_base::seconds")]
    pub stalled_timeout: Duration,
    /// Whether this node compresses the file data and folder indexes that it sends.
    pub compression: bool,
}

/// `[pieces]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PiecesSettings {
    /// Default directory for downloads. If empty, `received` in the state directory.
    pub dir: PathBuf,
    /// Maximum disk space for all downloads; 0 means no limit.
    pub quota_bytes: u64,
    /// Size of the holding area for sent files.
    pub holding_bytes_max: u64,
    /// Limits of transfers.
    #[serde(flatten)]
    pub exchange: kith_pieces::event::Policy,
}

/// `[control]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControlSettings {
    /// Loopback address of the control API; port 0 means any free one.
    pub listen: SocketAddr,
    /// Loopback port of the Hermes text socket; 0 turns it off.
    pub hermes_port: u16,
}

/// `[health]`
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HealthSettings {
    /// How long a folder may lack a second copy or its backup.
    #[serde(with = "kith_base::seconds")]
    pub unsafe_after: Duration,
    /// Whether new problems are shown on the desktop.
    pub notify: bool,
}

/// `[log]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogSettings {
    pub format: logs::Format,
    /// The log levels, global and for single modules ([`logs::check`]).
    pub levels: String,
}

/// `[state]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StateSettings {
    /// State directory. If empty, it depends on how the daemon was started
    /// ([`state_dir`](super::state_dir)).
    pub dir: PathBuf,
}

/// `[relay]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RelaySettings {
    /// What this node does with packets of other nodes.
    #[serde(flatten)]
    pub packets: RelayPolicy,
    /// Limits for letters kept for other nodes.
    #[serde(flatten)]
    pub kept: KeptMailLimits,
}

/// `[mail]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MailSettings {
    /// What this node does with letters on their way.
    #[serde(flatten)]
    pub letters: LetterPolicy,
    /// Limits for letters on the disk.
    #[serde(flatten)]
    pub stored: OwnMailLimits,
    /// Directory for files that pinned nodes send with letters. If empty, automatic downloads are off.
    pub files_dir: PathBuf,
    /// Maximum total size of a letter's files for an automatic download, in bytes.
    pub files_bytes_max: u64,
}

/// `[forward]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForwardSettings {
    /// TCP ports of this machine that other nodes may reach.
    pub offer: Vec<PortOffer>,
    /// Ports of this machine that are forwarded to other nodes.
    pub open: Vec<ForwardSpec>,
    /// How long an interrupted connection waits to be resumed.
    #[serde(with = "kith_base::seconds")]
    pub resume_timeout: Duration,
    /// Maximum number of forwarded connections, incoming and outgoing together.
    pub connections_max: u32,
}

/// `[carry]`
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CarrySettings {
    /// Maximum number of links that this node carries for others; 0 means none.
    pub links_max: u32,
    /// Maximum number of bytes per second of all carried links together; 0 means no limit.
    pub bytes_per_second: u32,
}
