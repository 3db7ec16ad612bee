//! Queries: a caller runs a named handler on the nodes that match a filter, and learns the outcome for each.
//!
//! The caller gets a permit from each target, and then sends the payload with that permit. All messages are signed by
//! their author for their recipient. This is a part of the topology core, because it needs the current graph.

mod caller;
mod events;
mod handler;
mod late_answers;
mod message;
mod responder;
mod transport;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use events::{CallId, Query, QueryEffect, QueryEvent, QueryOutcome, QueryProgress};
pub use handler::{EVERYONE, QueryHandler};
pub use message::{
    HandlerExit, Permit, QueryAnswer, QueryFrame, QueryMessage, QueryPath, QueryRefusal,
    QueryRequest, QueryResponse, TEXT_BYTES_MAX,
};
pub use responder::CALLS_PER_CALLER_MAX;

use self::caller::Caller;
use self::responder::Responder;
use self::transport::{Delivery, DroppedFrame, Transport};
use super::access::Access;
use super::directory::Directory;
use super::graph::Graph;
use super::record::Crypto;
use super::tags::Tags;
use super::topology::Effect;
use super::view::NodeView;
use super::{NodeId, Time};

/// Maximum number of this node's queries that are under way.
const QUERIES_MAX: usize = 64;

/// What queries read from the rest of the topology.
#[derive(Clone, Copy)]
pub(super) struct QueryContext<'a> {
    pub now: Time,
    pub graph: &'a Graph,
    pub directory: &'a Directory,
    pub access: &'a Access,
    pub tags: &'a Tags,
}

impl QueryContext<'_> {
    fn permits(&self, id: &NodeId) -> bool {
        *id == self.graph.me() || self.access.permits(id)
    }

    fn is_held(&self, id: &NodeId) -> bool {
        *id != self.graph.me() && self.access.is_held(id)
    }
}

/// The queries from, to and through this node.
pub(super) struct Queries {
    transport: Transport,
    responder: Responder,
    /// This node's queries, by number.
    callers: BTreeMap<u64, Caller>,
}

impl Queries {
    /// `session` must differ from that of every earlier run of this node.
    pub fn new(session: u64, crypto: Arc<dyn Crypto + Send + Sync>) -> Queries {
        let responder = Responder::new(session);
        Queries { transport: Transport::new(crypto), responder, callers: BTreeMap::new() }
    }

    pub fn link_up(&mut self, peer: NodeId) {
        self.transport.link_up(peer);
    }

    pub fn link_down(&mut self, peer: &NodeId) {
        self.transport.link_down(peer);
    }

    pub fn next_wake(&self) -> Option<Time> {
        self.callers.values().map(Caller::next_wake).chain(self.responder.next_wake()).min()
    }

    pub fn wake(&mut self, context: QueryContext<'_>, out: &mut Vec<Effect>) {
        self.responder.wake(context.now);
        for caller in self.callers.values_mut() {
            caller.wake(context, &mut self.transport, out);
        }
        self.settle(context, out);
    }

    pub fn handle(&mut self, event: QueryEvent, context: QueryContext<'_>, out: &mut Vec<Effect>) {
        match event {
            QueryEvent::Start(ticket, query) => self.start(ticket, *query, context, out),
            QueryEvent::Cancel(ticket) => drop(self.callers.remove(&self.number(ticket))),
            QueryEvent::Handlers(handlers) => self.responder.handlers = handlers,
            QueryEvent::Finished(id, answer) => {
                self.responder.finished(id, answer, context, &mut self.transport, out);
            }
            QueryEvent::RelayedUp(peer) => self.link_up(peer),
            QueryEvent::RelayedDown(peer) => self.link_down(&peer),
        }
        self.settle(context, out);
    }

    pub fn receive(
        &mut self,
        peer: NodeId,
        frame: QueryFrame,
        context: QueryContext<'_>,
        out: &mut Vec<Effect>,
    ) -> Result<(), DroppedFrame> {
        if let Some(delivery) = self.transport.receive(context.now, peer, frame, out)? {
            self.deliver(delivery, context, out);
            self.settle(context, out);
        }
        Ok(())
    }

    /// Numbers depend on the session, so that an answer from an earlier run fits no query.
    fn number(&self, ticket: u64) -> u64 {
        self.responder.session.wrapping_add(ticket)
    }

    fn start(
        &mut self,
        ticket: u64,
        query: Query,
        context: QueryContext<'_>,
        out: &mut Vec<Effect>,
    ) {
        let mut view = context.graph.view();
        context.directory.complete(&mut view);
        view.nodes.retain(|node| match &query.to {
            Some(named) => named.contains(&node.id) && Self::matches(node, &query, context),
            // A node that only asks others needs no handler.
            None if node.id == context.graph.me() && query.filter.is_empty() => {
                self.responder.handler(&query.name, node.id, context).is_ok()
            }
            None => Self::matches(node, &query, context),
        });
        let number = self.number(ticket);
        let mut caller = Caller::new(context.now, ticket, number, query);
        for node in view.nodes {
            if !node.state.is_online() {
                caller.report(node.id, QueryOutcome::Offline, out);
            } else if self.callers.len() >= QUERIES_MAX {
                caller.report(node.id, QueryOutcome::Refused(QueryRefusal::Busy), out);
            } else {
                caller.add_target(node.id);
            }
        }
        self.transport.forget_paths();
        caller.wake(context, &mut self.transport, out);
        self.callers.insert(number, caller);
    }

    fn matches(node: &NodeView, query: &Query, context: QueryContext<'_>) -> bool {
        if node.id != context.graph.me() {
            context.permits(&node.id)
                && (node.state.is_online() || !query.online_only)
                && query.filter.matches(&Tags::of(&node.card))
        } else {
            query.filter.matches(context.tags)
        }
    }

    fn deliver(&mut self, delivery: Delivery, context: QueryContext<'_>, out: &mut Vec<Effect>) {
        let Delivery { from, path_back, message } = delivery;
        match message {
            QueryMessage::Request(number, request) => {
                let id = CallId { caller: from, number };
                if let Some(response) = self.responder.receive(id, request, &path_back, context) {
                    self.transport.send(path_back, QueryMessage::Response(number, response), out);
                }
            }
            QueryMessage::Response(number, response) => {
                if let Some(caller) = self.callers.get_mut(&number) {
                    caller.receive(from, response, context, &mut self.transport, out);
                }
            }
        }
    }

    /// Does what needs no further input: starts handlers, delivers this node's messages to itself, and ends queries.
    fn settle(&mut self, context: QueryContext<'_>, out: &mut Vec<Effect>) {
        loop {
            self.responder.start_waiting(context, &mut self.transport, out);
            let Some(delivery) = self.transport.next_loopback() else { break };
            self.deliver(delivery, context, out);
        }
        self.callers.retain(|_, caller| !caller.finish(out));
    }
}
