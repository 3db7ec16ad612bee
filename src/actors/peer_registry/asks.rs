//! Requests from the API to the PeerRegistry.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use actix::{AsyncContext, Context, Handler, MessageResult, ResponseFuture};
use kith_mesh::NodeId;
use kith_mesh::peers::{Command, Event, Peers};
use kith_text::typed::folded;
use tokio::sync::oneshot;

use super::super::messages::{
    Connect, Decide, DialError, Evidence, PeerRow, PeersWanted, Pins, PinsWanted, Refused,
    RegistryStatus, SaveBook, StatusWanted, Tell, UnpinLabel, WhyWanted,
};
use super::super::send::{send_unbounded, to};
use super::{PeerRegistry, TICKETS_MAX};

impl PeerRegistry {
    /// Saves the address book, then answers. If saving fails, the answer says that `what` holds only until the next
    /// start.
    fn saved(&self, what: String) -> ResponseFuture<Result<(), Refused>> {
        let saved = self.ports.save.send(SaveBook(self.core.book().clone()));
        Box::pin(async move {
            let why = match saved.await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(why)) => why,
                Err(_) => "the daemon is restarting or stopping".into(),
            };
            let until = "only until the next start, because it could not be saved";
            Err(Refused { why: format!("{what} {until}: {why}; will retry") })
        })
    }
}

impl Handler<PeersWanted> for PeerRegistry {
    type Result = Vec<PeerRow>;

    fn handle(&mut self, _: PeersWanted, _: &mut Context<Self>) -> Vec<PeerRow> {
        self.core.rows()
    }
}

impl Handler<PinsWanted> for PeerRegistry {
    type Result = MessageResult<PinsWanted>;

    fn handle(&mut self, PinsWanted(name): PinsWanted, _: &mut Context<Self>) -> Self::Result {
        let book = self.core.book();
        let (addr, ip) = (name.parse::<SocketAddr>().ok(), name.parse::<IpAddr>().ok());
        let there = |at: &SocketAddr| addr == Some(*at) || ip == Some(at.ip());
        let places = book.addr_pins.iter().filter(|(at, _)| there(at)).map(|(_, id)| *id);
        // An address stands for the node that is linked there now. Without a link, it stands for the first node that
        // answered there.
        let now = addr.and_then(|addr| self.core.linked_at(&addr));
        let places: BTreeSet<_> = now.map_or_else(|| places.collect(), |id| BTreeSet::from([id]));
        let access = self.core.access();
        let listed = access.roster.is_some();
        let label =
            if listed { access.member_named(&name) } else { book.label_pins.get(&name).copied() };
        let mut alike = Vec::new();
        if !listed && label.is_none() && addr.is_none() && ip.is_none() {
            let wanted = folded(&name);
            let pins = book.label_pins.iter().filter(|(label, _)| folded(label) == wanted);
            alike.extend(pins.map(|(label, id)| (label.clone(), *id)));
        }
        MessageResult(Pins { label, places: places.into_iter().collect(), alike })
    }
}

impl Handler<StatusWanted> for PeerRegistry {
    type Result = MessageResult<StatusWanted>;

    fn handle(&mut self, _: StatusWanted, _: &mut Context<Self>) -> Self::Result {
        let core = &self.core;
        let (links, handshakes) = core.counts();
        MessageResult(RegistryStatus {
            links,
            handshakes,
            joined: core.joined(),
            problems: core.problems(),
            health: core.health(),
            counters: core.counters(),
            nat: core.nat(),
            router: core.router().cloned(),
            pinhole: core.pinhole(),
            global_discovery: core.discovery_state(),
        })
    }
}

impl Handler<WhyWanted> for PeerRegistry {
    type Result = Vec<Evidence>;

    fn handle(&mut self, WhyWanted { peer }: WhyWanted, _: &mut Context<Self>) -> Vec<Evidence> {
        let advice = self.core.discovery_advice(self.now(), &peer);
        self.core.evidence(&peer).into_iter().chain(advice).collect()
    }
}

impl Handler<Connect> for PeerRegistry {
    type Result = ResponseFuture<Result<(NodeId, SocketAddr), DialError>>;

    fn handle(&mut self, message: Connect, ctx: &mut Context<Self>) -> Self::Result {
        let Connect { addrs, host, within } = message;
        if self.tickets.len() + self.unconfirmed.len() >= TICKETS_MAX {
            let why = "too many connection attempts are pending; try again in a moment".into();
            return Box::pin(async { Err(DialError { why, goes_on: false }) });
        }
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        let (tx, rx) = oneshot::channel();
        self.tickets.insert(ticket, tx);
        let connect = Command::Connect { addrs, within, ticket };
        self.handle_event(Event::Command(connect), ctx);
        let registry = to(&ctx.address());
        Box::pin(async move {
            let stopped = || DialError { why: "the daemon is stopping".into(), goes_on: false };
            let (peer, addr) = rx.await.unwrap_or_else(|_| Err(stopped()))?;
            if let Some(host) = host {
                send_unbounded(&registry, Tell::<Peers>::new(Event::AnsweredAt { peer, host }));
            }
            Ok((peer, addr))
        })
    }
}

impl Handler<Decide> for PeerRegistry {
    type Result = ResponseFuture<Result<(), Refused>>;

    fn handle(&mut self, Decide(command): Decide, ctx: &mut Context<Self>) -> Self::Result {
        if let Some(why) = self.core.refusal(&command) {
            return Box::pin(async { Err(Refused { why }) });
        }
        let verdict = command.verdict();
        let unpinned = if let Command::Unpin(id) = command { Some(id) } else { None };
        self.handle_event(Event::Command(command), ctx);
        self.tell_labels(unpinned);
        match verdict {
            Some(is) => self.saved(format!("it is {is}")),
            None => Box::pin(async { Ok(()) }),
        }
    }
}

impl Handler<UnpinLabel> for PeerRegistry {
    type Result = ResponseFuture<Result<bool, Refused>>;

    fn handle(
        &mut self,
        UnpinLabel { label }: UnpinLabel,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        if !self.core.pins_label(&label) {
            return Box::pin(async { Ok(false) });
        }
        let unpinned = self.core.book().label_pins.get(&label).copied();
        self.handle_event(Event::Command(Command::UnpinLabel(label)), ctx);
        self.tell_labels(unpinned);
        let saved = self.saved("the name is released".into());
        Box::pin(async move { saved.await.map(|()| true) })
    }
}
