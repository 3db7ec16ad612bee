//! The public address of this device, by the word of the DHT's nodes. Any of them may lie.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};

/// Number of nodes whose word counts. Three polls renew them all.
const VOTES_MAX: usize = 9;
/// No single node decides.
const VOTES_MIN: usize = 2;

/// How the internet sees this device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outside {
    pub ip: IpAddr,
    /// Whether the routers on the way keep the port of a connection, which hole punching needs.
    pub keeps_ports: bool,
}

#[derive(Debug, Default)]
pub struct Votes {
    /// Each with its voter, the latest first.
    latest: VecDeque<(IpAddr, Outside)>,
    /// The last result that had a majority.
    pub outside: Option<Outside>,
}

impl Votes {
    /// A node has seen a packet from our port `local_port` come from `seen_at`.
    pub fn add(&mut self, voter: IpAddr, seen_at: SocketAddr, local_port: u16) {
        let vote = Outside { ip: seen_at.ip(), keeps_ports: seen_at.port() == local_port };
        self.latest.retain(|(earlier, _)| *earlier != voter);
        self.latest.push_front((voter, vote));
        self.latest.truncate(VOTES_MAX);
        let equal = self.latest.iter().filter(|(_, other)| *other == vote).count();
        if equal >= VOTES_MIN && 2 * equal > self.latest.len() {
            self.outside = Some(vote);
        }
    }
}
