//! Serves machines that have an invitation, whichever end has dialled. A newcomer that cannot reach any member waits to be
//! dialled, and answers the knock with its request.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::Text;
use kith_core::wiring::Signal;
use kith_members::frame::{MemberFrame, Rejection};
use kith_mesh::NodeId;
use kith_mesh::peers::{ConnectionEnd, Event as PeersEvent};
use kith_mesh::proxy::Proxy;
use kith_mesh::record::Record;
use kith_net::session::{Greeted, Newcomer, Origin, Session, establish};
use tokio::time::{Instant, sleep};

use super::Ports;
use super::membership::stopping;
use crate::messages::{MayJoin, Redeem, ReplicaCalled, ReplicaCaller};

/// How long a dial waits for the daemon of a machine that has just joined. `connect` waits a second longer.
const START_WITHIN: Duration = Duration::from_secs(3);
/// Pause before a starting daemon or a busy inviter is tried again.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Establishes a session with a node of this network, and serves a newcomer that is met on the way. The caller limits
/// the time.
pub(super) async fn meet(
    origin: Origin,
    card: &Record,
    ports: &Ports,
    answered: &(dyn Fn() + Sync),
) -> Result<Session, ConnectionEnd> {
    let dial = match &origin {
        Origin::Dial { addr, proxy, .. } => {
            Some(Dial { addr: *addr, proxy: proxy.clone(), card, ports })
        }
        _ => None,
    };
    // The rare cases are boxed, so that their memory is not reserved in each handshake.
    match (establish(&ports.shared, origin, card, answered).await, dial) {
        (Ok(Greeted::Peer(session)), _) => Ok(session),
        (Ok(Greeted::Recovery(stream, exporter)), _) => {
            let called = ReplicaCalled { caller: ReplicaCaller::Recovery(exporter), stream };
            ports.replicas.send(called).await.map_err(|_| ConnectionEnd::Lost)?;
            Err(ConnectionEnd::Ours)
        }
        (Ok(Greeted::Newcomer(newcomer)), Some(dial)) => {
            Box::pin(dial.admit_and_link(*newcomer)).await
        }
        (Ok(Greeted::Newcomer(newcomer)), None) => {
            Box::pin(serve(*newcomer, Duration::ZERO, ports)).await?;
            Err(ConnectionEnd::Ours)
        }
        (Err(ConnectionEnd::WrongIdentity { found }), Some(dial)) => {
            if let Err(how) = Box::pin(dial.admit_if_waiting(found)).await {
                log::debug!("{} at {} has not joined: {how:?}", found.short(), dial.addr);
            }
            Err(ConnectionEnd::WrongIdentity { found })
        }
        (Err(how), _) => Err(how),
    }
}

/// An outgoing connection that can be repeated.
struct Dial<'a> {
    addr: SocketAddr,
    proxy: Option<Arc<Proxy>>,
    card: &'a Record,
    ports: &'a Ports,
}

impl Dial<'_> {
    async fn again(&self, expect: NodeId) -> Result<Greeted, ConnectionEnd> {
        let origin =
            Origin::Dial { addr: self.addr, expect: Some(expect), proxy: self.proxy.clone() };
        establish(&self.ports.shared, origin, self.card, &|| ()).await
    }

    /// Serves a newcomer, and has the registry dial it from then on, because it cannot dial any member.
    async fn admit(&self, newcomer: Newcomer) -> Result<(), ConnectionEnd> {
        let peer = newcomer.id;
        serve(newcomer, self.ports.handshake, self.ports).await?;
        let need_link = PeersEvent::NeedLink { peer, addrs: vec![self.addr] };
        self.ports.cores.tell([Signal::Peers(need_link)]);
        Ok(())
    }

    /// A reinstalled machine has a new key at its old address.
    async fn admit_if_waiting(&self, found: NodeId) -> Result<(), ConnectionEnd> {
        if self.ports.members.may_join.send(MayJoin(found)).await.map_err(stopping)?
            && let Greeted::Newcomer(newcomer) = self.again(found).await?
        {
            self.admit(*newcomer).await?;
        }
        Ok(())
    }

    /// Continues with the newcomer's daemon, so that whoever has asked for the dial gets a link.
    async fn admit_and_link(&self, newcomer: Newcomer) -> Result<Session, ConnectionEnd> {
        let id = newcomer.id;
        self.admit(newcomer).await?;
        let until = Instant::now() + START_WITHIN;
        while Instant::now() < until {
            sleep(RETRY_AFTER).await;
            if let Ok(Greeted::Peer(session)) = self.again(id).await {
                return Ok(session);
            }
        }
        let text = "it has joined, but kith is not running there yet; this node keeps trying";
        Err(ConnectionEnd::Broken(text.into()))
    }
}

/// Answers a newcomer, which may check its invitation once and then use it. Fails unless it is admitted. While the
/// inviter is busy, the answer waits for up to `patience`; a newcomer that has dialled tries again by itself.
async fn serve(
    mut newcomer: Newcomer,
    patience: Duration,
    ports: &Ports,
) -> Result<(), ConnectionEnd> {
    let mut answer = decide(&newcomer, patience, ports).await?;
    if answer == [MemberFrame::Valid] {
        newcomer.answer(answer).await?;
        newcomer = newcomer.next_request().await?;
        answer = decide(&newcomer, patience, ports).await?;
    }
    let result = match answer.last() {
        Some(MemberFrame::Welcome { .. }) => Ok(()),
        Some(MemberFrame::Rejected(why)) => Err(format!("it is waiting to join, but {why}")),
        _ => Err("it has not used its invitation".into()),
    };
    newcomer.answer(answer).await?;
    newcomer.finish().await;
    result.map_err(ConnectionEnd::Broken)
}

async fn decide(
    newcomer: &Newcomer,
    patience: Duration,
    ports: &Ports,
) -> Result<Vec<MemberFrame>, ConnectionEnd> {
    let until = Instant::now() + patience;
    let decision = loop {
        let redeem = Redeem { newcomer: newcomer.id, request: newcomer.request.clone() };
        match ports.members.redeem.send(redeem).await.map_err(stopping)? {
            Err(Rejection::Busy) if Instant::now() < until => sleep(RETRY_AFTER).await,
            decision => break decision,
        }
    };
    Ok(match decision {
        Ok(Some(proof)) => {
            // The settings allow only secrets that are text and fit.
            let secret = Text::first_of(&String::from_utf8_lossy(&ports.shared.secret));
            let mut frames = MemberFrame::pack(newcomer.request.list, proof);
            frames.push(MemberFrame::Welcome { secret });
            frames
        }
        Ok(None) => vec![MemberFrame::Valid],
        Err(rejection) => vec![MemberFrame::Rejected(rejection)],
    })
}
