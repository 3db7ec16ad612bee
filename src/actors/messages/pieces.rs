//! Messages about files.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use actix::Message;
use kith_mail::LetterId;
use kith_mesh::{ConnId, NodeId};
use kith_net::buffers::Buffer;
use kith_pieces::FileId;
use kith_pieces::deliveries::{DeliveryKey, DeliveryRow, InboxTicket, SentBy};
use kith_pieces::event::TransferId;
use kith_pieces::rows::{FileRow, ReceiverRow, TransferRow};
use kith_pieces::ticket::Ticket;

use super::Refused;

/// All files and transfers, as people see them. Each change publishes a whole new value through `tokio::sync::watch`,
/// at most a few times a second.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PiecesView {
    /// Running transfers and the last 64 that ended, oldest first.
    pub transfers: Vec<Transfer>,
    /// Files known here, sorted by name.
    pub files: Arc<Vec<File>>,
    /// Counters by name, in stable order (`bytes_received`, `pieces_verified`, …).
    pub counters: Vec<(&'static str, u64)>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Transfer {
    /// The core's data about the transfer.
    pub row: TransferRow,
    /// The shared path, or the target of a download (its final path, once it is known).
    pub path: PathBuf,
    /// The ticket, once the file is known.
    pub ticket: Option<Ticket>,
    /// When the transfer began, in Unix milliseconds.
    pub since_ms: u64,
    /// What was left out of a shared directory, and why; at most 16 lines. Hostile text until it is escaped.
    pub left_out: Vec<String>,
    /// How many paths were left out although they should have been shared, such as unreadable files.
    pub missed: u64,
    /// Files that were shared from the same path before, with other content. Their tickets are void.
    pub replaced: Vec<FileId>,
    /// The peers that got pieces of the file from here, the fastest first.
    pub receivers: Vec<Receiver>,
}

/// A peer that got pieces of a file from here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receiver {
    /// The core's data about the peer.
    pub row: ReceiverRow,
    /// The name of the peer. Hostile text until it is escaped.
    pub label: String,
}

/// A node that may download a private file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AudienceMember {
    pub id: NodeId,
    /// Its name; empty if it is unknown. Hostile text until it is escaped.
    pub label: String,
}

#[derive(Clone, Debug, PartialEq)]
pub struct File {
    /// The core's data about the file.
    pub row: FileRow,
    pub path: PathBuf,
    pub ticket: Ticket,
    /// The only nodes that may download the file; None if the file is public.
    pub audience: Option<Vec<AudienceMember>>,
    /// Whether it is a download that has never been completed.
    pub unfinished: bool,
    /// What is wrong with the file, for example that it has changed since it was shared; empty without a problem.
    pub problem: String,
    /// The peers that got pieces of the file from here, the fastest first.
    pub receivers: Vec<Receiver>,
}

/// To the Exchange: hash a file or directory and serve it. The answer comes once the transfer has begun. The transfer
/// shows the progress.
#[derive(Message)]
#[rtype(result = "Result<TransferId, Refused>")]
pub struct Share {
    /// An absolute path.
    pub path: PathBuf,
    /// The node that the file is sent to. None: the file becomes public.
    pub to: Option<NodeId>,
}

/// To the Exchange: download a file. The answer comes once the transfer has begun. The transfer shows the progress.
#[derive(Message)]
#[rtype(result = "Result<TransferId, Refused>")]
pub struct GetFile {
    /// The ticket. A file id alone becomes a ticket that names no holders.
    pub ticket: Ticket,
    /// The target, an absolute path. If it is an existing directory, the file goes there under the file's own name. Any
    /// other path becomes the path of the file. None: the download directory.
    pub out: Option<PathBuf>,
    /// Whether to overwrite existing files.
    pub force: bool,
    /// The message in which the file was sent. Then `out` is a directory, and the file is renamed if its name is taken.
    pub sent_by: Option<SentBy>,
}

/// To the Exchange: download a sent file that no person has asked for.
///
/// Unlike [`GetFile`], the request is not saved, because its caller must check the file's size.
#[derive(Clone, Message)]
#[rtype(result = "Result<Option<TransferId>, Refused>")]
pub struct AcceptFile {
    pub ticket: Ticket,
    /// The directory for the file, an absolute path.
    pub dir: PathBuf,
    pub sent_by: SentBy,
    /// Whether an earlier run may have made this request. If the file was then received, declined
    /// or stopped, the answer is None.
    pub is_earlier: bool,
}

/// To the Exchange: a message with tickets was sent. The answer comes once its deliveries are saved.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct FilesSent {
    pub to: NodeId,
    pub message: LetterId,
    /// The files of its tickets.
    pub files: Vec<FileId>,
}

/// To the Exchange: the user has deleted received messages, so their files are not wanted.
#[derive(Message)]
#[rtype(result = "()")]
pub struct DeclineFiles {
    /// Their sender.
    pub from: NodeId,
    /// The message; None: all messages from the sender.
    pub message: Option<LetterId>,
}

/// To the Exchange: all tickets in recent messages, for the holding area.
#[derive(Message)]
#[rtype(result = "()")]
pub struct InboxRead(pub BTreeMap<DeliveryKey, InboxTicket>);

/// To the Exchange: list deliveries. If a file among them was sent and is not received yet, the sent files are checked
/// first.
#[derive(Message)]
#[rtype(result = "DeliveriesReport")]
pub struct DeliveriesWanted(pub DeliveryFilter);

/// Selects deliveries; by default all.
#[derive(Clone, Copy, Debug, Default)]
pub struct DeliveryFilter {
    /// If given, only those to and from this node.
    pub with: Option<NodeId>,
    /// If given, only those of this message.
    pub message: Option<LetterId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveriesReport {
    /// The deliveries. An outgoing one that is transferring comes with the bytes that were sent.
    pub rows: Vec<(DeliveryRow, u64)>,
    pub download_dir: Option<PathBuf>,
}

/// To the Exchange: stop a running transfer. Its data stays, and another `get` continues it.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct StopTransfer {
    pub transfer: TransferId,
}

/// To the Exchange: remove ended transfers from the list.
#[derive(Message)]
#[rtype(result = "()")]
pub struct ClearTransfers;

/// To the Exchange: stop serving a file and forget it. Shared files and finished downloads stay on disk; the data of an
/// unfinished download is removed.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct Forget {
    pub file: FileId,
}

/// To the Exchange: undo the shares of a send that has failed.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct TakeBack {
    pub files: Vec<FileId>,
    pub from: NodeId,
}

// ---- what happens on links ----

/// To the Exchange and the Folders actor: all bytes of a request have arrived. If the mailbox is full, the sending
/// Connection waits, and does not read its link.
#[derive(Message)]
#[rtype(result = "()")]
pub struct WholeFrom {
    pub peer: NodeId,
    /// The connection that the bytes came over.
    pub conn: ConnId,
    pub request: u64,
    /// The bytes, not checked yet.
    pub buffer: Buffer,
}
