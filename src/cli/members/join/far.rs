//! Joining across two NATs: the newcomer finds its inviter through global discovery, and both dial.

use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use kith_discovery::{Effect, Finder, Pairing, Target};
use kith_members::frame::Rejection;
use kith_members::invitation::MemberInvitation;
use kith_mesh::peers::{DiscoveryState, Location, MEET_FOR, may_punch};
use kith_mesh::{NodeId, Time};
use kith_net::dht_sockets::DhtSockets;
use kith_net::names::look_up;
use kith_net::session::{Clock, RedeemError, Sponsor};
use kith_settings::Loaded;
use kith_store::unix_ms;
use kith_text::program::KITH;
use tokio::time::{Instant, sleep, sleep_until};

use super::redeem::{Attempt, Failure, Found, is_final};

type Dial<'a> = Pin<Box<dyn Future<Output = Result<Sponsor, Rejection>> + 'a>>;

/// The search for an inviter.
pub struct FarSearch {
    finder: Finder,
    clock: Clock,
    hosts: Vec<String>,
    /// The latest that is known of the inviter.
    location: Option<Location>,
}

impl FarSearch {
    /// Whether a join uses global discovery: as the settings say, or else as the invitation does.
    pub fn is_wanted(line: &MemberInvitation, settings: &Loaded) -> bool {
        settings.settings.network.discovery.global.choice().unwrap_or(line.global_discovery)
    }

    /// None unless it is wanted. The DHT's packets would bypass a proxy.
    pub fn new(line: &MemberInvitation, me: NodeId, port: u16, settings: &Loaded) -> Option<Self> {
        let network = &settings.settings.network;
        let seed = kith_store::random_number();
        (FarSearch::is_wanted(line, settings) && network.proxy.get().is_none()).then(|| FarSearch {
            finder: Finder::new(me, port, unix_ms(), seed),
            clock: Clock::new(),
            hosts: network.discovery.bootstrap.clone(),
            location: None,
        })
    }

    /// Runs until the inviter has decided about the invitation. The caller limits the time.
    pub async fn find_sponsor(&mut self, attempt: &Attempt<'_>) -> Result<Found, Failure> {
        let MemberInvitation { token, inviter, .. } = attempt.invitation;
        let target =
            Target { pairing: Pairing::of_invitation(&token.0, false), peer: Some(*inviter) };
        let sockets = DhtSockets::open();
        let mut effects = Vec::new();
        let mut lookups = FuturesUnordered::new();
        let mut dials = FuturesUnordered::new();
        self.finder.seek(self.clock.now(), &[target], &mut effects);
        loop {
            self.finder.advance(self.clock.now(), &mut effects);
            for effect in effects.drain(..) {
                match effect {
                    Effect::Send { to, packet } => sockets.send(to, &packet),
                    Effect::ResolveHosts => lookups.extend(self.hosts.iter().cloned().map(look_up)),
                    Effect::Located(location) => {
                        dials.clear();
                        dials.extend(dials_to(&location, attempt));
                        self.location = Some(location);
                    }
                    Effect::CloseSockets | Effect::State(_) => {}
                }
            }
            let wake = self.finder.next_wake().unwrap_or(Time(u64::MAX));
            tokio::select! {
                packet = sockets.receive() => {
                    let now = self.clock.now();
                    self.finder.receive(now, packet.from, packet.local_port, &packet.bytes);
                }
                // If no host can be resolved, the DHT counts as blocked, which is reported.
                Some(found) = lookups.next() => {
                    found.into_iter().flatten().for_each(|addr| self.finder.add_host(addr));
                }
                Some(answer) = dials.next() => return match answer {
                    Ok(sponsor) => Ok(Found { sponsor, place: None }),
                    Err(rejection) => Err(attempt.rejected(rejection)),
                },
                () = sleep(wake.since(self.clock.now())) => {}
            }
        }
    }

    /// Why the search has not led to the inviter, and what would help.
    pub fn failure(&self) -> Failure {
        // An inviter looks only for the holders of open invitations.
        let check = format!(
            "check that kith runs on the inviting device, and that {KITH} invite --list there shows \
             this invitation as open"
        );
        let forward = "forward kith's port on either router";
        let (why, remedy) = match self.location.as_ref().and_then(|found| found.punching.as_ref()) {
            _ if self.finder.is_failing() => DiscoveryState::Blocked.obstacle().expect("it is one"),
            None => (
                "global discovery has found no record of the inviting device",
                format!("{check}; {KITH} doctor there tests its global discovery"),
            ),
            Some(punching) if punching.addrs.is_empty() => (
                "no direct connection is possible: a router uses symmetric NAT, or one end has \
                 only IPv4 and the other only IPv6",
                forward.into(),
            ),
            Some(_) => (
                "the inviting device does not answer where global discovery has last seen it",
                format!("{check}; if so, {forward}"),
            ),
        };
        let remedy = format!("nothing was changed; {remedy}");
        Failure::Unreachable { reasons: vec![why.into()], remedy }
    }
}

/// One repeated dial for each way to the inviter.
fn dials_to<'a>(location: &Location, attempt: &'a Attempt<'a>) -> Vec<Dial<'a>> {
    let direct = location.addrs.iter().map(|&addr| repeated(move || attempt.connect(addr)));
    let punching = location.punching.iter().flat_map(|punching| {
        let port = punching.port;
        let punch = move |&addr: &SocketAddr| repeated(move || attempt.punch(port, addr));
        punching.addrs.iter().filter(|addr| may_punch(addr)).map(punch)
    });
    direct.chain(punching).collect()
}

/// Repeats a dial until it has an answer that another try would not change.
fn repeated<'a, F>(dial: impl Fn() -> F + 'a) -> Dial<'a>
where
    F: Future<Output = Result<Sponsor, RedeemError>> + 'a,
{
    Box::pin(async move {
        loop {
            let next = Instant::now() + MEET_FOR;
            match dial().await {
                Ok(sponsor) => return Ok(sponsor),
                Err(RedeemError::Rejected(rejection)) if is_final(rejection) => {
                    return Err(rejection);
                }
                Err(_) => sleep_until(next).await,
            }
        }
    })
}
