//! The host names of peers: those on their cards, and those at which a person has connected to them. A name is resolved
//! at each dial, because dynamic DNS gives it a new address whenever the peer's home gets one.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use super::addresses::is_dialable;
use super::{Effect, Peers};
use crate::mesh::{NodeId, Time};

/// Minimum time between two lookups of a name. Dials in between use the last answer.
const AGAIN: Duration = Duration::from_secs(5);
/// Maximum number of lookups under way. Each may take half a minute if no name server answers.
const AT_ONCE_MAX: usize = 16;
/// Maximum number of addresses of one name that are dialled.
const ADDRS_MAX: usize = 4;
/// Maximum number of names that are remembered from `connect`.
const TYPED_MAX: usize = 256;

/// The recent lookups: when each was answered, or none while it is under way.
#[derive(Debug, Default)]
pub(super) struct Lookups(BTreeMap<String, Option<Time>>);

impl Peers {
    pub(super) fn hosts_of(&self, id: &NodeId) -> impl Iterator<Item = &String> {
        let typed = self.book.hosts.iter().filter(move |(_, peer)| *peer == id);
        let told = self.known.get(id).into_iter().flat_map(|peer| &peer.hosts);
        typed.map(|(name, _)| name).chain(told)
    }

    /// Remembers the name at which a peer has answered.
    pub(super) fn remember_host(&mut self, peer: NodeId, host: String, out: &mut Vec<Effect>) {
        let hosts = &mut self.book.hosts;
        hosts.retain(|_, id| self.book.entries.contains_key(id));
        if hosts.len() >= TYPED_MAX && !hosts.contains_key(&host) {
            let text = format!("{host} is not remembered, because {TYPED_MAX} host names are");
            return out.push(Effect::Notice(text));
        }
        hosts.insert(host, peer);
        out.push(Effect::Remember { urgent: true });
    }

    /// Whether a peer has a host name.
    pub(super) fn has_host(&self, id: &NodeId) -> bool {
        self.hosts_of(id).next().is_some()
    }

    /// Resolves the names of a peer that is being dialled.
    pub(super) fn look_up_hosts(&mut self, now: Time, id: NodeId, out: &mut Vec<Effect>) {
        let names: Vec<String> = self.hosts_of(&id).cloned().collect();
        let lookups = &mut self.lookups.0;
        lookups.retain(|_, answered| answered.is_none_or(|at| now.since(at) < AGAIN));
        for name in names {
            let under_way = lookups.values().filter(|answered| answered.is_none()).count();
            if under_way < AT_ONCE_MAX && !lookups.contains_key(&name) {
                lookups.insert(name.clone(), None);
                out.push(Effect::LookUp { name });
            }
        }
    }

    /// Gives the peers with this name its addresses. New addresses are dialled at once. If the lookup has failed, the
    /// earlier addresses stay.
    pub(super) fn host_looked_up(
        &mut self,
        now: Time,
        name: &str,
        found: &Result<Vec<SocketAddr>, String>,
    ) {
        let Some(answered) = self.lookups.0.get_mut(name) else { return };
        *answered = Some(now);
        let mut ids = self.known.ids(|_| true);
        ids.retain(|id| self.hosts_of(id).any(|host| host == name));
        for id in ids {
            let Some(peer) = self.known.get_mut(&id) else { continue };
            let addrs = match found {
                Ok(addrs) => addrs.iter().copied().filter(is_dialable).take(ADDRS_MAX).collect(),
                Err(why) if peer.up().is_none() => {
                    peer.problem = Some(format!("cannot resolve {name}: {why}"));
                    continue;
                }
                Err(_) => continue,
            };
            let new = peer.addrs.resolved(addrs);
            if !new.is_empty() && peer.up().is_none() && !peer.held {
                peer.dials.race.add(now, new);
            }
        }
    }
}
