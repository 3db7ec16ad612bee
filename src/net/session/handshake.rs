//! The frames between TLS and a link. Each end proves itself before it is told anything.

use std::sync::Arc;

use kith_core::wire::{ByeFrame, Frame, UNTRUSTED_BYTES_MAX, encode};
use kith_mesh::NodeId;
use kith_mesh::peers::{CloseReason, ConnectionEnd};
use tokio::io::AsyncWriteExt;

use super::shared_stream::SharedStream;
use super::{Encrypted, FLUSH, LinkContext, broken};
use crate::proof::{Binding, Credentials, Proven, Role};
use crate::reader::FrameReader;
use crate::tls::OUTDATED_ALPN;

/// A hello of protocol 1 that has only the version 2. A device that gets it tells its user that
/// the protocols differ, and not only that the connection was lost.
const REFUSAL_OF_PROTOCOL_1: [u8; 44] = {
    let mut frame = [0; 44];
    // The length, the kind and the version.
    (frame[3], frame[4], frame[5]) = (40, 1, 2);
    frame
};

/// A connection before it becomes a link.
pub(super) struct Handshake {
    pub reader: FrameReader<SharedStream>,
    pub writer: SharedStream,
}

/// The other end, after it has proven that it belongs here.
pub(super) struct Visitor {
    pub id: NodeId,
    pub proven: Proven,
    /// Whether it wants to use an invitation.
    pub joins: bool,
}

impl Handshake {
    /// Exchanges knocks. The acceptor answers only a good one, so a caller gets nothing with which
    /// to test guesses of the secret.
    pub async fn begin(
        shared: &LinkContext,
        stream: Encrypted,
        role: Role,
        me: NodeId,
        own: Credentials<'_>,
    ) -> Result<(Handshake, Visitor), ConnectionEnd> {
        let (peer, _) = stream.peer_id().map_err(broken)?;
        let binding = Binding { exporter: stream.exporter().map_err(broken)?, role, me, peer };
        let is_outdated = stream.is_for(OUTDATED_ALPN);
        let writer = SharedStream::new(stream);
        let reader =
            FrameReader::new(writer.clone(), UNTRUSTED_BYTES_MAX, Arc::clone(&shared.counters));
        let mut handshake = Handshake { reader, writer };
        if is_outdated {
            handshake.close_with(&REFUSAL_OF_PROTOCOL_1).await;
            return Err(ConnectionEnd::Outdated { found: peer });
        }
        let knock = [Frame::Knock(binding.knock(own))];
        if role == Role::Dialler {
            handshake.send(&knock).await?;
        }
        let Frame::Knock(theirs) = handshake.receive().await? else { return Err(unexpected()) };
        let proven = binding.check(&theirs, own);
        // An invitation has the list's id, but not the secret.
        let belongs = if own.joins || theirs.joins { proven.list } else { proven.network };
        if !belongs {
            // Both ends report the refusal, so that both owners see the reason.
            handshake.decline(&[bye(CloseReason::WrongNetwork)]).await;
            return Err(ConnectionEnd::WrongNetwork);
        }
        if role == Role::Acceptor {
            handshake.send(&knock).await?;
        }
        Ok((handshake, Visitor { id: peer, proven, joins: theirs.joins }))
    }

    pub async fn send(&mut self, frames: &[Frame]) -> Result<(), ConnectionEnd> {
        for frame in frames {
            let bytes = encode(frame).map_err(broken)?;
            self.writer.write_all(&bytes).await.map_err(|_| ConnectionEnd::Lost)?;
        }
        self.writer.flush().await.map_err(|_| ConnectionEnd::Lost)
    }

    /// The next frame. A `Bye` ends the connection; its cards are ignored, because the other end
    /// may not be permitted here.
    pub async fn receive(&mut self) -> Result<Frame, ConnectionEnd> {
        match self.reader.next().await? {
            Frame::Bye(bye) => Err(ConnectionEnd::Said(bye.why, Vec::new())),
            frame => Ok(frame),
        }
    }

    /// Refuses the link. The `last` frames must end with a `Bye`.
    pub async fn decline(self, last: &[Frame]) {
        if let Ok(frames) = last.iter().map(encode).collect::<Result<Vec<_>, _>>() {
            self.close_with(&frames.concat()).await;
        }
    }

    async fn close_with(mut self, bytes: &[u8]) {
        let farewell = async {
            self.writer.write_all(bytes).await?;
            self.writer.shutdown().await
        };
        // The link is refused even if the peer does not receive the reason.
        let _ = tokio::time::timeout(FLUSH, farewell).await;
        self.reader.drain().await;
    }
}

pub(super) fn bye(why: CloseReason) -> Frame {
    Frame::Bye(ByeFrame::without_cards(why))
}

pub(super) fn unexpected() -> ConnectionEnd {
    ConnectionEnd::Broken("it sent an unexpected message during the handshake".into())
}
