//! What a connection does for the member list before it can become a link: it compares lists with a peer.

use std::sync::atomic::{AtomicBool, Ordering};

use actix::{MailboxError, Recipient};
use kith_core::wiring::Signal;
use kith_members::frame::{MemberFrame, Summary};
use kith_members::{Event, ListId};
use kith_mesh::NodeId;
use kith_mesh::peers::ConnectionEnd;
use kith_net::session::{Origin, Session};

use super::Ports;
use crate::messages::{MayJoin, Redeem, StatementsWanted, SummaryWanted, Tell};

/// Maximum number of frames with statements before a link: three times what a full list needs.
const FRAMES_MAX: usize = 160;

/// The requests that connections send to the Members actor.
#[derive(Clone)]
pub struct MemberPorts {
    pub summary: Recipient<SummaryWanted>,
    pub statements: Recipient<StatementsWanted>,
    /// Decides about a newcomer.
    pub redeem: Recipient<Redeem>,
    pub may_join: Recipient<MayJoin>,
}

/// Tells the Members actor for how long a handshake with a dialled member is under way, because other peers may be
/// waiting for that member's list.
pub(super) struct Reaching<'a> {
    peer: Option<NodeId>,
    ports: &'a Ports,
    under_way: AtomicBool,
}

impl<'a> Reaching<'a> {
    pub fn new(origin: &Origin, ports: &'a Ports) -> Reaching<'a> {
        let peer = if let Origin::Dial { expect, .. } = origin { *expect } else { None };
        Reaching { peer, ports, under_way: AtomicBool::new(false) }
    }

    /// The dial was accepted. The handshake counts as under way until this value is dropped.
    pub fn answered(&self) {
        self.set(true);
    }

    fn set(&self, under_way: bool) {
        if let Some(peer) = self.peer
            && self.under_way.swap(under_way, Ordering::Relaxed) != under_way
        {
            self.ports.cores.tell([Signal::Members(Event::Handshake { peer, under_way })]);
        }
    }
}

impl Drop for Reaching<'_> {
    fn drop(&mut self) {
        self.set(false);
    }
}

pub(super) fn stopping(_: MailboxError) -> ConnectionEnd {
    ConnectionEnd::Ours
}

fn unexpected() -> ConnectionEnd {
    ConnectionEnd::Broken("it sent an unexpected message about the member list".into())
}

/// Evens out the lists of both ends, so that each judges the other by the newest statements.
/// `theirs` is none if the peer has kept its summary to itself.
pub(super) async fn exchange_statements(
    session: &mut Session,
    list: ListId,
    theirs: Option<Summary>,
    dialled: bool,
    ports: &Ports,
) -> Result<(), ConnectionEnd> {
    let theirs = theirs.unwrap_or(Summary::of_nothing(list));
    // The ends take turns, because two large writes at once could block each other.
    if dialled {
        send_statements(session, theirs, ports).await?;
        receive_statements(session, ports).await
    } else {
        receive_statements(session, ports).await?;
        send_statements(session, theirs, ports).await
    }
}

async fn send_statements(
    session: &mut Session,
    theirs: Summary,
    ports: &Ports,
) -> Result<(), ConnectionEnd> {
    let wanted = StatementsWanted { peer: session.peer, theirs };
    let frames = ports.members.statements.send(wanted).await.map_err(stopping)?;
    session.send(frames.into_iter().take(FRAMES_MAX).chain([MemberFrame::Done])).await
}

async fn receive_statements(session: &mut Session, ports: &Ports) -> Result<(), ConnectionEnd> {
    for _ in 0..=FRAMES_MAX {
        match session.receive().await? {
            MemberFrame::Done => return Ok(()),
            frame @ MemberFrame::Statements { .. } => {
                let event = Event::FromPeer { peer: session.peer, frame };
                ports.cores.members.send(Tell::new(event)).await.map_err(stopping)?;
            }
            _ => break,
        }
    }
    Err(unexpected())
}
