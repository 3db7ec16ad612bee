//! JSON of files and transfers.

pub(crate) mod deliveries;
pub(crate) mod requests;

use kith_actors::messages;
use kith_pieces::event::TransferId;
use kith_pieces::rows::{self, Bottleneck, TransferPhase};
use serde::{Deserialize, Serialize};

use self::deliveries::Delivery;
use crate::base::shapes::{HexFile, HexId};

/// Response to `GET transfers`: the running transfers and the last ended ones, oldest first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Transfers {
    /// The transfers.
    pub transfers: Vec<Transfer>,
    /// The sent files that are waiting or transferring, and the last 64 others, oldest first.
    pub sent: Vec<Delivery>,
}

/// A share or a download: the response to `GET transfers/{transfer}`, and a row of [`Transfers`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Transfer {
    /// Its number, valid until the daemon stops.
    pub transfer: TransferId,
    /// Whether it shares or downloads a file.
    pub kind: Kind,
    /// Its phase.
    pub phase: TransferPhase,
    /// The file, once it is known.
    pub file_id: Option<HexFile>,
    /// The name of the file, once it is known; hostile text until escaped.
    pub name: String,
    /// The shared path, or the target of the download.
    pub path: String,
    /// Bytes of the file; 0 while unknown.
    pub bytes: u64,
    /// Bytes that are verified and stored; for a share, bytes that are hashed.
    pub bytes_done: u64,
    /// Bytes received over links since the daemon started, including pieces with a wrong hash.
    pub bytes_received: u64,
    /// Pieces of the file.
    pub pieces: u32,
    /// Pieces verified and stored.
    pub pieces_done: u32,
    /// Smoothed bytes per second.
    pub bytes_per_second: u64,
    /// Seconds until it is done at this rate; none if that is unknown.
    pub eta_s: Option<u64>,
    /// What limits its speed, in words.
    pub bottleneck: Option<String>,
    /// Whether the download waits because no linked peer holds the missing pieces.
    pub unheld: bool,
    /// Peers that have sent pieces of it.
    pub sources: Vec<Source>,
    /// The ticket, once the file is known.
    pub ticket: Option<String>,
    /// What is wrong and what to do; hostile text until escaped.
    pub problem: Option<String>,
    /// Its duration in seconds: until now, or until it ended.
    pub seconds: f64,
    /// Whether the whole file is verified and in its place.
    pub verified: bool,
    /// Unix milliseconds when it began.
    pub since_ms: u64,
    /// What was skipped in a shared directory, with the reasons; hostile text until escaped.
    pub left_out: Vec<String>,
    /// How many paths were left out although they should have been shared, such as unreadable files.
    pub missed: u64,
    /// Earlier shares of the same path. Their tickets no longer work.
    pub replaced: Vec<HexFile>,
    /// Up to 16 peers that downloaded pieces of the file from this node since the daemon started, the fastest first.
    pub receivers: Vec<Receiver>,
}

/// The kind of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Shares a file.
    Share,
    /// Downloads a file.
    Get,
}

fn in_words(bottleneck: Bottleneck) -> Option<String> {
    let words = match bottleneck {
        Bottleneck::None => return None,
        Bottleneck::Holders => "the sender is unavailable",
        Bottleneck::Peers => "the sender's speed",
        Bottleneck::Rtt => "round trip",
        Bottleneck::Disk => "disk or hashing",
        Bottleneck::Limit => "a set limit",
    };
    Some(words.into())
}

/// A peer that has sent pieces of a download.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Source {
    /// The peer.
    pub id: HexId,
    /// Pieces with the right hash that it has sent.
    pub pieces: u32,
    /// Bytes that it has sent, including pieces with a wrong hash.
    pub bytes: u64,
    /// Smoothed bytes per second while requests to it were open.
    pub bytes_per_second: u64,
    /// Open requests to it.
    pub asked: u32,
    /// Pieces with a wrong hash that it has sent.
    pub lies: u32,
}

impl From<&rows::SourceRow> for Source {
    fn from(row: &rows::SourceRow) -> Source {
        Source {
            id: HexId(row.peer),
            pieces: row.pieces,
            bytes: row.bytes,
            bytes_per_second: row.bytes_per_second,
            asked: row.asked,
            lies: row.lies,
        }
    }
}

/// A peer that this node has sent pieces of a file to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Receiver {
    /// The peer.
    pub id: HexId,
    /// Its name; hostile text until escaped.
    pub label: String,
    /// Bytes sent to it.
    pub bytes: u64,
    /// Bytes per second that it downloaded in the last seconds; 0 if it is idle.
    pub bytes_per_second: u64,
}

impl From<&messages::Receiver> for Receiver {
    fn from(shown: &messages::Receiver) -> Receiver {
        Receiver {
            id: HexId(shown.row.peer),
            label: shown.label.clone(),
            bytes: shown.row.bytes,
            bytes_per_second: shown.row.bytes_per_second,
        }
    }
}

/// Seconds until the rest is done.
fn eta_s(row: &rows::TransferRow) -> Option<u64> {
    let moving = matches!(row.phase, rows::TransferPhase::Hashing | rows::TransferPhase::Fetching);
    let rest = row.bytes.saturating_sub(row.bytes_done);
    (moving && row.bytes > 0 && row.bytes_per_second > 0)
        .then(|| rest.div_ceil(row.bytes_per_second))
}

fn unless_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

impl From<&messages::Transfer> for Transfer {
    fn from(shown: &messages::Transfer) -> Transfer {
        let row = &shown.row;
        Transfer {
            transfer: row.transfer,
            kind: if row.share { Kind::Share } else { Kind::Get },
            phase: row.phase,
            file_id: row.file.map(HexFile),
            name: row.name.clone(),
            path: shown.path.display().to_string(),
            bytes: row.bytes,
            bytes_done: row.bytes_done,
            bytes_received: row.bytes_received,
            pieces: row.pieces,
            pieces_done: row.pieces_done,
            bytes_per_second: row.bytes_per_second,
            eta_s: eta_s(row),
            bottleneck: in_words(row.bottleneck),
            unheld: row.bottleneck == Bottleneck::Holders,
            sources: row.sources.iter().map(Source::from).collect(),
            ticket: shown.ticket.as_ref().map(ToString::to_string),
            problem: unless_empty(&row.problem),
            seconds: row.elapsed_ms as f64 / 1000.0,
            verified: row.phase == rows::TransferPhase::Done,
            since_ms: shown.since_ms,
            left_out: shown.left_out.clone(),
            missed: shown.missed,
            replaced: shown.replaced.iter().copied().map(HexFile).collect(),
            receivers: shown.receivers.iter().map(Receiver::from).collect(),
        }
    }
}

/// Response to `GET pieces`: the files that this node knows, sorted by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Pieces {
    /// The files.
    pub pieces: Vec<File>,
}

/// A file that this node knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct File {
    /// Its id.
    pub file_id: HexFile,
    /// Its name; hostile text until escaped.
    pub name: String,
    /// Its path.
    pub path: String,
    /// Bytes of the file.
    pub bytes: u64,
    /// Pieces of the file.
    pub pieces: u32,
    /// Pieces that are on the disk.
    pub pieces_held: u32,
    /// Whether it is a download that has never been completed.
    pub unfinished: bool,
    /// Whether other nodes can get it.
    pub served: bool,
    /// Bytes sent to other nodes since the daemon started.
    pub bytes_given: u64,
    /// Other nodes that hold the whole file, as far as this node knows.
    pub holders: Vec<HexId>,
    /// Its ticket.
    pub ticket: String,
    /// What is wrong with it; hostile text until escaped.
    pub problem: Option<String>,
    /// Up to 16 peers that downloaded pieces of the file from this node since the daemon started, the fastest first.
    pub receivers: Vec<Receiver>,
    /// The only nodes that may download it from this node; empty for a received private file. Null if it is public.
    pub audience: Option<Vec<AudienceMember>>,
}

/// A node that may download a private file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct AudienceMember {
    /// The node.
    pub id: HexId,
    /// Its name; empty if it is unknown, and hostile text until escaped.
    pub label: String,
}

impl From<&messages::AudienceMember> for AudienceMember {
    fn from(member: &messages::AudienceMember) -> AudienceMember {
        AudienceMember { id: HexId(member.id), label: member.label.clone() }
    }
}

impl From<&messages::File> for File {
    fn from(shown: &messages::File) -> File {
        let row = &shown.row;
        File {
            file_id: HexFile(row.file),
            name: row.name.clone(),
            path: shown.path.display().to_string(),
            bytes: row.bytes,
            pieces: row.pieces,
            pieces_held: row.pieces_held,
            unfinished: shown.unfinished,
            served: row.served,
            bytes_given: row.bytes_given,
            holders: row.holders.iter().copied().map(HexId).collect(),
            ticket: shown.ticket.to_string(),
            problem: unless_empty(&shown.problem),
            audience: (shown.audience.as_ref())
                .map(|members| members.iter().map(AudienceMember::from).collect()),
            receivers: shown.receivers.iter().map(Receiver::from).collect(),
        }
    }
}
