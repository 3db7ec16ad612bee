//! Messages about the member list on a connection that is not a link: between two nodes that compare lists, and between
//! a member and a newcomer that redeems an invitation.

use std::net::SocketAddr;

use kith_core::wire::{Frame, LINK_BYTES_MAX};
use kith_members::frame::{MemberFrame, Redemption, Rejection};
use kith_members::list::MemberList;
use kith_mesh::NodeId;
use kith_mesh::peers::{CloseReason, ConnectionEnd};
use kith_mesh::proxy::Proxy;
use kith_mesh::record::Crypto;
use tokio::net::TcpStream;

use super::dial::{dial, meet};
use super::handshake::{Handshake, unexpected};
use super::tuning::configure;
use super::{Encrypted, LinkContext, Session, either_end, tls_error};
use crate::proof::{Credentials, Role};
use crate::stream::Stream;
use crate::transport::Transport;

/// Maximum number of frames in the answer to a newcomer.
const ANSWER_FRAMES_MAX: usize = 16;

async fn send(
    handshake: &mut Handshake,
    frames: impl IntoIterator<Item = MemberFrame>,
) -> Result<(), ConnectionEnd> {
    handshake.send(&Vec::from_iter(frames.into_iter().map(Frame::Members))).await
}

async fn receive(handshake: &mut Handshake) -> Result<MemberFrame, ConnectionEnd> {
    match handshake.receive().await? {
        Frame::Members(frame) => Ok(frame),
        _ => Err(unexpected()),
    }
}

impl Session {
    /// Sends messages before the link starts.
    pub async fn send(
        &mut self,
        frames: impl IntoIterator<Item = MemberFrame>,
    ) -> Result<(), ConnectionEnd> {
        send(&mut self.handshake, frames).await
    }

    /// Reads a message before the link starts.
    pub async fn receive(&mut self) -> Result<MemberFrame, ConnectionEnd> {
        // A charter is larger than a hello.
        self.handshake.reader.max = LINK_BYTES_MAX;
        receive(&mut self.handshake).await
    }
}

/// A member's end of a connection with a machine that wants to use an invitation.
pub struct Newcomer {
    /// The key that TLS has proven.
    pub id: NodeId,
    /// Its latest request.
    pub request: Redemption,
    handshake: Handshake,
}

impl Newcomer {
    /// Waits for a request.
    pub(super) async fn listen_to(
        id: NodeId,
        mut handshake: Handshake,
    ) -> Result<Newcomer, ConnectionEnd> {
        match receive(&mut handshake).await? {
            MemberFrame::Redeem(request) => Ok(Newcomer { id, request, handshake }),
            _ => Err(unexpected()),
        }
    }

    /// Answers the latest request.
    pub async fn answer(&mut self, frames: Vec<MemberFrame>) -> Result<(), ConnectionEnd> {
        send(&mut self.handshake, frames).await
    }

    /// Waits for another request.
    pub async fn next_request(self) -> Result<Newcomer, ConnectionEnd> {
        Newcomer::listen_to(self.id, self.handshake).await
    }

    /// Waits until the newcomer has read the answer and closed the connection.
    pub async fn finish(mut self) {
        self.handshake.reader.drain().await;
    }
}

#[derive(Clone, Debug, PartialEq, derive_more::From)]
pub enum RedeemError {
    /// A member has answered with a refusal.
    Rejected(Rejection),
    #[from]
    Failed(ConnectionEnd),
}

pub struct Welcome {
    /// The network's secret.
    pub secret: String,
    /// The newcomer's name on the list. Hostile text until it is escaped.
    pub name: String,
}

/// A newcomer's end of a connection with a member that has found its invitation valid.
pub struct Sponsor {
    /// Whether the member is in the network that [`LinkContext`] describes.
    pub same_network: bool,
    handshake: Handshake,
}

impl Sponsor {
    /// Connects to a member and has the invitation checked. The caller limits the time.
    pub async fn connect(
        shared: &LinkContext,
        crypto: &dyn Crypto,
        addr: SocketAddr,
        proxy: Option<&Proxy>,
        check: Redemption,
    ) -> Result<Sponsor, RedeemError> {
        let stream = dial(shared, addr, None, proxy, &|| ()).await?.stream;
        match Sponsor::ask(shared, crypto, stream, Role::Dialler, check).await {
            Err(RedeemError::Failed(ConnectionEnd::Said(CloseReason::WrongNetwork, _))) => {
                Err(RedeemError::Rejected(Rejection::OtherList))
            }
            result => result,
        }
    }

    /// Like [`Sponsor::connect`], with a member that has dialled.
    pub async fn accept(
        shared: &LinkContext,
        crypto: &dyn Crypto,
        tcp: TcpStream,
        check: Redemption,
    ) -> Result<Sponsor, RedeemError> {
        configure(&tcp)?;
        let tcp = Transport::Tcp(tcp, shared.counters.clone());
        let stream = Stream::accept(shared.tls.server(), tcp).await.map_err(|e| tls_error(&e))?;
        Sponsor::ask(shared, crypto, stream, Role::Acceptor, check).await
    }

    /// Like [`Sponsor::connect`], with the inviter, which dials our port `port` from `addr`
    /// meanwhile.
    pub async fn punch(
        shared: &LinkContext,
        crypto: &dyn Crypto,
        port: u16,
        addr: SocketAddr,
        check: Redemption,
    ) -> Result<Sponsor, RedeemError> {
        let tcp = meet(port, addr).await?;
        configure(&tcp)?;
        let tcp = Transport::Tcp(tcp, shared.counters.clone());
        let dialled =
            Some(check.inviter).filter(|inviter| NodeId::of_key(&crypto.key()) < *inviter);
        let (stream, role) = either_end(shared, tcp, dialled).await?;
        Sponsor::ask(shared, crypto, stream, role, check).await
    }

    /// Shows the request only to a node that knows the invitation's list.
    async fn ask(
        shared: &LinkContext,
        crypto: &dyn Crypto,
        stream: Encrypted,
        role: Role,
        check: Redemption,
    ) -> Result<Sponsor, RedeemError> {
        let me = NodeId::of_key(&crypto.key());
        let own = Credentials { joins: true, ..shared.credentials(Some(check.list)) };
        let (mut handshake, member) = Handshake::begin(shared, stream, role, me, own).await?;
        // A charter is larger than a knock.
        handshake.reader.max = LINK_BYTES_MAX;
        send(&mut handshake, [MemberFrame::Redeem(check)]).await?;
        match receive(&mut handshake).await? {
            MemberFrame::Valid => Ok(Sponsor { same_network: member.proven.network, handshake }),
            MemberFrame::Rejected(rejection) => Err(RedeemError::Rejected(rejection)),
            _ => Err(unexpected().into()),
        }
    }

    /// Uses the invitation. The answer counts only if statements signed for the invitation's list admit this key.
    pub async fn redeem(
        mut self,
        crypto: &dyn Crypto,
        request: Redemption,
    ) -> Result<Welcome, RedeemError> {
        let mut list = MemberList::new(request.list);
        send(&mut self.handshake, [MemberFrame::Redeem(request)]).await?;
        for _ in 0..ANSWER_FRAMES_MAX {
            match receive(&mut self.handshake).await? {
                MemberFrame::Statements { statements, .. } => {
                    list.merge(statements.into_vec().into_iter().map(|signed| (signed, 0)), crypto);
                }
                MemberFrame::Welcome { secret } => {
                    let name = list.roster().members.remove(&NodeId::of_key(&crypto.key()));
                    let name =
                        name.ok_or(ConnectionEnd::Broken("it did not prove the admission".into()))?;
                    return Ok(Welcome { secret: secret.to_string(), name });
                }
                MemberFrame::Rejected(rejection) => return Err(RedeemError::Rejected(rejection)),
                _ => break,
            }
        }
        Err(unexpected().into())
    }
}
