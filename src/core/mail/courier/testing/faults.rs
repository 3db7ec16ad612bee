//! Starts, crashes and other changes of the nodes and the network.

use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::{Blob, List, Text};
use kith_mesh::record::{Card, LOW_POWER};
use kith_mesh::view::{LinkView, NodeState, NodeView, View};

use super::{Due, World, id, ms, pair};
use crate::courier::{Courier, LocalNode};
use crate::event::Event;

impl World {
    /// Starts and links all nodes.
    pub fn start_all(&mut self) {
        for n in 0..self.nodes.len() {
            self.start(n);
        }
        self.run_for(ms(300));
    }

    /// Starts a node with the disk that it has, also after a crash.
    pub fn start(&mut self, n: usize) {
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&self.rng.below(u64::MAX).to_le_bytes());
        let home = LocalNode { me: id(n), start_ms: self.clock(n), seed };
        let now = self.now;
        self.log(|| format!("n{n} starts"));
        let node = &mut self.nodes[n];
        node.boot += 1;
        node.started = now;
        node.armed = None;
        node.clock_wrong = None;
        node.core = Some(Courier::new(home, node.policy, node.disk.recall()));
        let can = |w: &World, o: &usize| *o != n && w.is_up(*o) && !w.never.contains(&pair(n, *o));
        let mut others: Vec<usize> = (0..self.nodes.len()).filter(|o| can(self, o)).collect();
        if others.len() > self.first_links {
            self.rng.shuffle(&mut others);
            others.truncate(self.first_links);
        }
        for other in others {
            let delay = self.between(self.weather.delay) * 3;
            self.plan(now + delay, Due::Link { a: n, b: other });
        }
        self.news();
        self.tell_time(n);
        self.tell_roster(n);
    }

    /// Sends a node a reading of its clock, as the driver does at the start and every minute.
    fn tell_time(&mut self, n: usize) {
        let (unix_ms, running_ms) = (self.clock(n), self.now.as_ms());
        self.give(n, Event::WallClock { unix_ms, running_ms });
    }

    /// Kills a node. The other nodes notice that after the time `known`.
    pub fn crash(&mut self, n: usize, known: Duration) {
        if !self.is_up(n) {
            return;
        }
        self.log(|| format!("n{n} crashes, known in {known:?}"));
        self.torn(n);
        // The open requests of the node are never answered.
        self.laws.asked.retain(|_, asked| *asked != n);
        self.nodes[n].core = None;
        // Only what is on the disk is left.
        self.nodes[n].turned.clear();
        self.nodes[n].boot += 1;
        for other in 0..self.nodes.len() {
            if self.links.remove(&pair(n, other)).is_some() {
                self.down(other, n, known);
            }
        }
        self.plan(self.now + known, Due::News);
    }

    /// Links two nodes if both are up and can be linked.
    pub fn link(&mut self, a: usize, b: usize) {
        let between = pair(a, b);
        let can = a != b && self.is_up(a) && self.is_up(b) && !self.never.contains(&between);
        if !can || self.links.contains_key(&between) {
            return;
        }
        self.links.insert(between, self.planned + 1);
        self.log(|| format!("n{a} and n{b} are linked"));
        self.tell(a, Duration::ZERO, Event::LinkUp { peer: id(b) });
        self.tell(b, Duration::ZERO, Event::LinkUp { peer: id(a) });
        self.news();
    }

    pub fn unlink(&mut self, a: usize, b: usize) {
        if self.links.remove(&pair(a, b)).is_some() {
            self.log(|| format!("the link of n{a} and n{b} breaks"));
            self.down(a, b, ms(1));
            self.down(b, a, ms(1));
            self.news();
        }
    }

    fn down(&mut self, to: usize, peer: usize, after: Duration) {
        let boot = self.nodes[to].boot;
        self.plan(self.now + after, Due::Down { to, boot, peer });
    }

    /// Forbids links between two nodes (`never`), or allows them again. Forbidding links also breaks an existing one.
    pub fn part(&mut self, a: usize, b: usize, never: bool) {
        if never {
            self.never.insert(pair(a, b));
            self.unlink(a, b);
        } else {
            self.never.remove(&pair(a, b));
            if self.first_links > 0 {
                self.link(a, b);
            }
        }
    }

    pub fn set_clock(&mut self, n: usize, skew_ms: i64) {
        self.log(|| format!("n{n}: its clock is {skew_ms} ms off now"));
        self.nodes[n].skew_ms = skew_ms;
        self.tell_time(n);
    }

    pub fn configure(&mut self, n: usize, change: impl FnOnce(&mut super::Policy)) {
        change(&mut self.nodes[n].policy);
        let policy = self.nodes[n].policy;
        self.give(n, Event::Configure(policy));
        self.news();
    }

    pub fn view(&self) -> View {
        let there = self.nodes.iter().enumerate().filter(|(_, node)| node.boot > 0);
        let mut nodes: Vec<NodeView> = there
            .map(|(n, node)| NodeView {
                id: id(n),
                state: if node.core.is_some() { NodeState::Alive } else { NodeState::Failed },
                since_ms: 0,
                card: Arc::new(Card {
                    addrs: List::first_of([node.addr]),
                    relay: node.policy.relay.volunteer,
                    mailbox: node.policy.relay.mailbox,
                    keys: Blob::new(node.published.clone()).expect("keys fit a card"),
                    tags: Text::first_of(if self.low_power.contains(&n) { LOW_POWER } else { "" }),
                    ..Card::default()
                }),
            })
            .collect();
        nodes.sort_by_key(|node| node.id);
        let confirmed = |(a, b): &(usize, usize)| {
            let (from, to) = (id(*a), id(*b));
            LinkView { from, to, rtt_us: 1000, confirmed: true }
        };
        let mut links: Vec<LinkView> = self.links.keys().map(confirmed).collect();
        links.sort_by_key(|link| (link.from, link.to));
        View { me: id(0), nodes, former: Vec::new(), links, changed_ms: 0 }
    }
}
