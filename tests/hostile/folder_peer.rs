//! A peer that speaks about folders and can break the rules. It runs on its own thread.

use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use kith_core::wire::bounded::{List, Text};
use kith_core::wire::compression::{CompressedFrame, decompress_frame};
use kith_core::wire::{BlockHeader, Frame, GIVE_BYTES, decode, encode, is_block};
use kith_folders::delta::Slices;
use kith_folders::entry::Content;
use kith_folders::frame::FolderFrame;
use kith_folders::layout::Part;
use kith_folders::{FolderId, FolderKey};
use kith_mesh::NodeId;
use kith_mesh::gossip::HeartbeatMessage;
use kith_pieces::BLOCK_BYTES;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::common::{LONG, Node, wait_until};
use crate::hostile::client::Hostile;

/// Makes the bytes with which the peer answers a frame.
pub type Answer = Box<dyn FnMut(&FolderFrame) -> Vec<u8> + Send>;

/// What the node has sent.
#[derive(Default)]
struct Heard {
    frames: Vec<FolderFrame>,
    /// The bytes of all blocks.
    content: Vec<u8>,
}

pub struct FolderPeer {
    pub id: NodeId,
    node: NodeId,
    /// Dropping this sender ends the thread.
    outbox: Option<UnboundedSender<Vec<u8>>>,
    heard: Arc<Mutex<Heard>>,
    thread: Option<JoinHandle<()>>,
    requests: u64,
}

pub fn bytes_of(frame: FolderFrame) -> Vec<u8> {
    encode(&Frame::Folders(frame)).expect("encodes").to_vec()
}

/// The blocks that answer a request with this content.
pub fn blocks(request: u64, content: &[u8]) -> Vec<u8> {
    let block = |(n, block): (usize, &[u8])| {
        let offset = (n * BLOCK_BYTES) as u32;
        [&BlockHeader { request, offset }.head(block.len()), block].concat()
    };
    content.chunks(BLOCK_BYTES).enumerate().flat_map(block).collect()
}

impl FolderPeer {
    /// Links to the node without joining any folder.
    pub fn link(node: &Node, answer: Answer) -> FolderPeer {
        let (outbox, queued) = unbounded_channel();
        let (tell, told) = std::sync::mpsc::channel();
        let heard = Arc::<Mutex<Heard>>::default();
        let record = heard.clone();
        let addr = node.addr;
        let life = async move {
            let mut peer = Hostile::tls(addr).await;
            let node = peer.greet_and_see().await.id();
            tell.send((peer.identity.id(), node)).expect("somebody waits");
            converse(peer, queued, answer, &record).await;
        };
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime").block_on(life);
        });
        let (id, node) = told.recv_timeout(LONG).expect("it links");
        let peer =
            FolderPeer { id, node, outbox: Some(outbox), heard, thread: Some(thread), requests: 0 };
        // A node with a folder greets each peer as soon as it takes folder frames from it.
        wait_until("a greeting", || !peer.frames().is_empty());
        peer
    }

    /// The frame that proves that this peer has the key.
    pub fn proof(&self, key: &FolderKey) -> FolderFrame {
        FolderFrame::Join {
            folder: Some(key.id()),
            proof: key.proof(&self.id, &self.node),
            known: true,
            writer: key.writer_proof(&self.id, &self.node),
        }
    }

    pub fn send(&self, frame: FolderFrame) {
        self.raw(bytes_of(frame));
    }

    pub fn raw(&self, bytes: Vec<u8>) {
        // The node may have closed the link.
        let _ = self.outbox.as_ref().expect("until the drop").send(bytes);
    }

    pub fn frames(&self) -> Vec<FolderFrame> {
        self.heard.lock().expect("no panic while locked").frames.clone()
    }

    pub fn is_closed(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Requests a part of a file. Returns whatever content the node sends, or none if it refuses. A
    /// request that is not urgent must get the same answer, and the parts of a delta transfer the
    /// same access.
    pub fn ask(
        &mut self,
        folder: FolderId,
        path: &str,
        content: Content,
        part: Part,
    ) -> Option<Vec<u8>> {
        let path = Text::first_of(path);
        let mut ask = |part, urgent| {
            let parts = List::first_of([(path.clone(), content, part)]);
            self.request(|request| FolderFrame::Ask { request, folder, parts, urgent })
        };
        let given = ask(part, true);
        let mut bundled = |part| ask(part, false);
        assert_eq!(bundled(part), given);
        if let Part::Piece(piece) = part {
            assert_eq!(bundled(Part::Slices(piece, Slices([u64::MAX; 2]))), given);
            assert_eq!(bundled(Part::Chunks(piece)).is_some(), given.is_some());
        }
        given
    }

    fn request(&mut self, frame: impl FnOnce(u64) -> FolderFrame) -> Option<Vec<u8>> {
        self.requests += 1;
        let request = self.requests | kith_folders::FOLDER_REQUEST | 1 << 40;
        self.send(frame(request));
        let refuses = |frame: &FolderFrame| matches!(frame, FolderFrame::Nope { request: of, .. } if *of == request);
        let mut given = Vec::new();
        wait_until("an answer", || {
            assert!(!self.is_closed(), "the node has closed the link");
            let mut heard = self.heard.lock().expect("no panic while locked");
            given = std::mem::take(&mut heard.content);
            !given.is_empty() || heard.frames.iter().rev().any(refuses)
        });
        (!given.is_empty()).then_some(given)
    }

    /// Waits until the node has handled everything that was sent so far.
    pub fn flush(&mut self) {
        let content = Content { bytes: 1, hash: [0; 32] };
        assert_eq!(self.ask(FolderId([0; 16]), "none", content, Part::Piece(0)), None);
    }
}

impl Drop for FolderPeer {
    fn drop(&mut self) {
        self.outbox = None;
        let failed = self.thread.take().is_some_and(|thread| thread.join().is_err());
        assert!(!failed || std::thread::panicking(), "the peer has failed");
    }
}

/// Sends what is queued, and answers pings and folder frames, until either side closes.
async fn converse(
    peer: Hostile,
    mut queued: UnboundedReceiver<Vec<u8>>,
    mut answer: Answer,
    heard: &Mutex<Heard>,
) {
    let (mut reader, mut writer) = tokio::io::split(peer.stream);
    let (reply, mut replies) = unbounded_channel();
    let write = async {
        loop {
            let bytes: Vec<u8> = tokio::select! {
                bytes = replies.recv() => bytes?,
                bytes = queued.recv() => bytes?,
            };
            writer.write_all(&bytes).await.ok()?;
            writer.flush().await.ok()?;
        }
    };
    let read = async {
        loop {
            let mut frame = vec![0; reader.read_u32().await.ok()? as usize];
            reader.read_exact(&mut frame).await.ok()?;
            let mut heard = heard.lock().expect("no panic while locked");
            if is_block(frame[0]) {
                heard.content.extend(&frame[1 + GIVE_BYTES..]);
                continue;
            }
            let frame = match decode(&frame).expect("the node speaks well") {
                Frame::Compressed(CompressedFrame::Folders { bytes, data }) => {
                    Frame::Folders(decompress_frame(bytes, &data).expect("it compresses well"))
                }
                frame => frame,
            };
            match frame {
                Frame::Beat(HeartbeatMessage::Ping { sent_us, root, .. }) => {
                    let pong = Frame::Beat(HeartbeatMessage::Pong { sent_us, root });
                    reply.send(encode(&pong).expect("encodes").to_vec()).ok()?;
                }
                Frame::Folders(frame) => {
                    reply.send(answer(&frame)).ok()?;
                    heard.frames.push(frame);
                }
                Frame::Bye(bye) => eprintln!("the node says goodbye: {:?}", bye.why),
                _ => {}
            }
        }
    };
    let _: Option<()> = tokio::select! { ended = write => ended, ended = read => ended };
}
