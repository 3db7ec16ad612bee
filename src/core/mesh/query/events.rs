//! The inputs and outputs of queries.

use std::collections::BTreeSet;
use std::time::Duration;

use kith_base::wire::bounded::Text;

use super::handler::QueryHandler;
use super::message::{QueryAnswer, QueryRefusal, TEXT_BYTES_MAX};
use crate::NodeId;
use crate::tags::{Keyword, TagFilter};

/// A query as the user gives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The handler to run.
    pub name: Keyword,
    pub payload: Text<TEXT_BYTES_MAX>,
    /// Selects the targets.
    pub filter: TagFilter,
    /// Whether offline nodes are left out instead of reported.
    pub online_only: bool,
    /// The only nodes that it may ask, if the user has named any.
    pub to: Option<BTreeSet<NodeId>>,
    pub timeout: Duration,
}

/// Identifies a query at a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallId {
    pub caller: NodeId,
    /// The caller's number for the query.
    pub number: u64,
}

#[derive(Clone, Debug)]
pub enum QueryEvent {
    /// Start a query. The effects repeat its ticket, which must not have been used since this node's start.
    Start(u64, Box<Query>),
    /// Nobody waits for the query with this ticket any more.
    Cancel(u64),
    /// The handlers of this node.
    Handlers(Vec<QueryHandler>),
    /// The handler of a [`QueryEffect::Run`] has ended.
    Finished(CallId, QueryAnswer),
    /// A relayed link with the node of this card is up.
    RelayedUp(NodeId),
    /// The relayed link with this node is down.
    RelayedDown(NodeId),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueryEffect {
    /// Run a handler with a payload, and then report [`QueryEvent::Finished`].
    Run(CallId, QueryHandler, Text<TEXT_BYTES_MAX>),
    /// News about the query with this ticket.
    Progress(u64, QueryProgress),
}

/// A query reports each target exactly once, and then its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueryProgress {
    Outcome(NodeId, QueryOutcome),
    /// All targets are reported.
    Done,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueryOutcome {
    Answered(QueryAnswer),
    /// It has refused. The handler does not run.
    Refused(QueryRefusal),
    /// It is offline. The handler does not run.
    Offline,
    /// It has not responded in time. The handler does not run.
    Unreachable,
    /// It has accepted the query, but has not answered in time. The handler may have run.
    Silent,
    /// It has accepted the query, and then went offline or withdrew its permit. The handler may have run.
    Interrupted,
}
