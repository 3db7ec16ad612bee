//! Sends entries only once they are saved.
//!
//! A node that crashes forgets its unsaved entries. If a member had one, the node's next change of that file would be
//! concurrent with it, and a single writer would cause a conflict.

use std::collections::VecDeque;
use std::time::Duration;

use actix::{AsyncContext, Context, SpawnHandle};

use super::Folders;
use crate::folders::FolderId;
use crate::folders::frame::FolderFrame;
use crate::mesh::{ConnId, NodeId};
use crate::wire::Frame;

/// If the disk saves nothing for this long, the frames go without it. The core takes them for lost after twice as long.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// They also go once this many are waiting.
const FRAMES_MAX: usize = 1_024;

/// A frame, and the link that it is meant for.
struct Outgoing {
    peer: NodeId,
    conn: ConnId,
    frame: FolderFrame,
}

/// The frames of a folder that has unsaved rows.
#[derive(Default)]
pub(super) struct WriteAhead {
    /// The number of the folder's last row.
    last_row: u64,
    /// Each frame waits for the row with its number.
    frames: VecDeque<(u64, Outgoing)>,
    timer: Option<SpawnHandle>,
}

impl WriteAhead {
    /// The row that a frame waits for. Entries wait for all rows, and the rest of their conversation stays behind them.
    fn awaited_by(&self, peer: &NodeId, frame: &FolderFrame) -> Option<u64> {
        if matches!(frame, FolderFrame::Entries { .. }) {
            return Some(self.last_row);
        }
        let is_behind = self.frames.iter().any(|(_, outgoing)| outgoing.peer == *peer);
        self.frames.back().filter(|_| is_behind).map(|(row, _)| *row)
    }
}

impl Folders {
    /// Notes that a row is about to be saved. Returns its number.
    pub(super) fn expect_row(&mut self, folder: FolderId) -> u64 {
        self.last_row += 1;
        let number = self.last_row;
        self.unsaved.entry(folder).or_default().last_row = number;
        number
    }

    /// Sends a frame, now or when the rows that it waits for are saved.
    pub(super) fn send(&mut self, peer: NodeId, frame: FolderFrame, ctx: &mut Context<Self>) {
        let Some(conn) = self.links.get(&peer).map(|link| link.conn) else { return };
        if let Some(folder) = frame.conversation()
            && let Some(unsaved) = self.unsaved.get_mut(&folder)
            && let Some(row) = unsaved.awaited_by(&peer, &frame)
        {
            unsaved.frames.push_back((row, Outgoing { peer, conn, frame }));
            unsaved.timer.get_or_insert_with(|| give_up_later(folder, ctx));
            if unsaved.frames.len() >= FRAMES_MAX {
                self.release_frames(folder, u64::MAX, ctx);
            }
        } else {
            self.tell_peer(&peer, "folders", &Frame::Folders(frame));
        }
    }

    /// Sends the frames that have waited for the rows up to this one.
    pub(super) fn release_frames(&mut self, folder: FolderId, row: u64, ctx: &mut Context<Self>) {
        let Some(mut unsaved) = self.unsaved.remove(&folder) else { return };
        let due = unsaved.frames.partition_point(|(awaited, _)| *awaited <= row);
        for (_, Outgoing { peer, conn, frame }) in unsaved.frames.drain(..due) {
            if self.is_current(&peer, conn) {
                self.tell_peer(&peer, "folders", &Frame::Folders(frame));
            }
        }
        if let Some(timer) = unsaved.timer {
            ctx.cancel_future(timer);
        }
        if row < unsaved.last_row {
            unsaved.timer = (!unsaved.frames.is_empty()).then(|| give_up_later(folder, ctx));
            self.unsaved.insert(folder, unsaved);
        }
    }
}

fn give_up_later(folder: FolderId, ctx: &mut Context<Folders>) -> SpawnHandle {
    ctx.run_later(WAIT_MAX, move |actor, ctx| actor.release_frames(folder, u64::MAX, ctx))
}
