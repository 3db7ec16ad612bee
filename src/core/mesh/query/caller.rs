//! One query of this node: asks each target until its outcome is known.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::backoff;

use super::QueryContext;
use super::events::{Query, QueryEffect, QueryOutcome, QueryProgress};
use super::message::{Permit, QueryMessage, QueryRequest, QueryResponse};
use super::transport::Transport;
use crate::topology::Effect;
use crate::view::NodeState;
use crate::{NodeId, Time};

/// The wait before a request is repeated. It doubles up to twice.
const RETRY: Duration = Duration::from_millis(500);
const RETRY_DOUBLINGS_MAX: u32 = 2;
/// The targets are visited in rounds of at most [`ROUND_REQUESTS_MAX`] requests, which fit the budget of one link.
const ROUND: Duration = Duration::from_millis(250);
const ROUND_REQUESTS_MAX: usize = 256;

/// A target whose outcome is not known yet.
#[derive(Default)]
struct Target {
    /// Its first permit, with the milliseconds that were left then. A second permit could cause a second run.
    permit: Option<(Permit, u32)>,
    attempts: u32,
    due: Time,
}

pub(super) struct Caller {
    ticket: u64,
    number: u64,
    query: Query,
    targets: BTreeMap<NodeId, Target>,
    deadline: Time,
    next_round: Time,
}

impl Caller {
    pub fn new(now: Time, ticket: u64, number: u64, query: Query) -> Caller {
        let deadline = now + query.timeout;
        Caller { ticket, number, query, targets: BTreeMap::new(), deadline, next_round: now }
    }

    pub fn add_target(&mut self, id: NodeId) {
        self.targets.insert(id, Target::default());
    }

    pub fn next_wake(&self) -> Time {
        self.next_round.min(self.deadline)
    }

    /// Reports the end if no target is left. Returns whether it has.
    pub fn finish(&self, out: &mut Vec<Effect>) -> bool {
        if self.targets.is_empty() {
            out.push(Effect::Query(QueryEffect::Progress(self.ticket, QueryProgress::Done)));
        }
        self.targets.is_empty()
    }

    pub fn report(&mut self, id: NodeId, outcome: QueryOutcome, out: &mut Vec<Effect>) {
        self.targets.remove(&id);
        let progress = QueryProgress::Outcome(id, outcome);
        out.push(Effect::Query(QueryEffect::Progress(self.ticket, progress)));
    }

    /// Gives up on the targets that are gone or out of time, and sends the requests that are due.
    pub fn wake(
        &mut self,
        context: QueryContext<'_>,
        transport: &mut Transport,
        out: &mut Vec<Effect>,
    ) {
        let QueryContext { now, graph, .. } = context;
        if now < self.next_wake() {
            return;
        }
        self.next_round = now + ROUND;
        let mut due = Vec::new();
        let mut ended = Vec::new();
        for (id, target) in &self.targets {
            // A target that has vanished without a goodbye may be back before the deadline.
            let state = graph.state_of(id);
            let is_gone = !context.permits(id)
                || state == Some(NodeState::Left)
                || now >= self.deadline && !state.is_some_and(NodeState::is_online);
            match target.permit {
                None if is_gone => ended.push((*id, QueryOutcome::Offline)),
                Some(_) if is_gone => ended.push((*id, QueryOutcome::Interrupted)),
                None if now >= self.deadline => ended.push((*id, QueryOutcome::Unreachable)),
                Some(_) if now >= self.deadline => ended.push((*id, QueryOutcome::Silent)),
                _ if now >= target.due => due.push((target.due, *id)),
                _ => {}
            }
        }
        for (id, outcome) in ended {
            self.report(id, outcome, out);
        }
        due.sort_unstable();
        for (_, id) in due.into_iter().take(ROUND_REQUESTS_MAX) {
            self.request(id, context, transport, out);
        }
    }

    fn request(
        &mut self,
        id: NodeId,
        context: QueryContext<'_>,
        transport: &mut Transport,
        out: &mut Vec<Effect>,
    ) {
        let Some(target) = self.targets.get_mut(&id).filter(|_| !context.is_held(&id)) else {
            return;
        };
        target.due =
            context.now + backoff::doubled(RETRY, target.attempts.min(RETRY_DOUBLINGS_MAX));
        target.attempts += 1;
        let Some(path) = transport.path_to(id, context) else {
            // The target is cut off, or behind nodes that this node does not permit.
            return out.push(Effect::NeedLink(id));
        };
        let name = self.query.name.clone();
        let request = match target.permit {
            None => QueryRequest::Prepare { name, filter: self.query.filter.clone() },
            Some((permit, within_ms)) => {
                QueryRequest::Run { name, permit, within_ms, payload: self.query.payload.clone() }
            }
        };
        transport.send(path, QueryMessage::Request(self.number, request), out);
    }

    pub fn receive(
        &mut self,
        from: NodeId,
        response: QueryResponse,
        context: QueryContext<'_>,
        transport: &mut Transport,
        out: &mut Vec<Effect>,
    ) {
        let Some(target) = self.targets.get_mut(&from).filter(|_| context.permits(&from)) else {
            return;
        };
        match (response, target.permit) {
            (QueryResponse::Ready(permit), None) => {
                let left_ms = self.deadline.since(context.now).as_millis();
                let permit = Some((permit, u32::try_from(left_ms).unwrap_or(u32::MAX)));
                *target = Target { permit, ..Target::default() };
                self.request(from, context, transport, out);
            }
            (QueryResponse::Refused(why), None) => {
                self.report(from, QueryOutcome::Refused(why), out)
            }
            (QueryResponse::Answer(answer), Some(_)) => {
                self.report(from, QueryOutcome::Answered(answer), out)
            }
            (QueryResponse::Expired, Some(_)) => self.report(from, QueryOutcome::Interrupted, out),
            // A late response to a repeated request.
            _ => {}
        }
    }
}
