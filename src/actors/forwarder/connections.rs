//! Starts the tasks of forwarded connections, hands them their streams, and records how they end.

use std::collections::BTreeMap;
use std::sync::Arc;

use actix::{AsyncContext, Context, Handler, Message, Recipient};
use kith_mesh::NodeId;
use kith_mesh::view::NodeState;
use kith_net::tunnel::tcp::TcpEnd;
use kith_net::tunnel::{
    self, Attachment, Commands, Control, LocalEnd, Meters, Progress, Totals, Traffic,
};
use kith_streams::forwarder::{Event, StreamHandle};
use kith_streams::offer::Service;
use kith_streams::tunnel::{TunnelOutcome, TunnelSide};
use kith_streams::{StreamTarget, TunnelRequest};
use kith_text::escape;

use super::Forwarder;
use crate::messages::StreamOpened;
use crate::send::{send_unbounded, to};

/// Maximum number of failed stdio targets whose reason is kept for `kith forwards`.
const STDIO_PROBLEMS_MAX: usize = 16;

/// From the task of a connection or a relayed stream. The core limits how many tasks there are.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) enum News {
    Progress { handle: StreamHandle, progress: Progress },
    Ended { handle: StreamHandle, outcome: TunnelOutcome },
}

/// Where a connection belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// The forward with this listener id.
    Forward(u64),
    /// A client of the API that wants this port of this node.
    Stdio(NodeId, u16),
    /// The offer of this port.
    Offer(u16),
    /// This node's web UI, used by the given node.
    LocalWebUi(NodeId),
    /// The web UI of another node.
    RemoteWebUi,
    /// A check whether another node offers a port.
    Probe,
}

/// What has happened to the connections of one origin.
#[derive(Debug, Default)]
pub(super) struct Record {
    pub(super) traffic: Arc<Traffic>,
    pub(super) open: u32,
    /// Why the last failed connection failed, until a new connection succeeds.
    pub(super) problem: Option<String>,
}

pub(super) struct Running {
    pub(super) origin: Origin,
    peer: NodeId,
    control: Control,
}

#[derive(Default)]
pub(super) struct Connections {
    pub(super) running: BTreeMap<StreamHandle, Running>,
    pub(super) records: BTreeMap<Origin, Record>,
    pub(super) totals: Arc<Totals>,
    pub(super) completed: u64,
    pub(super) failed: u64,
    /// Requests of other nodes for a port that were refused.
    pub(super) refused: u64,
}

impl Connections {
    /// How many running connections have such an origin.
    pub(super) fn count(&self, which: impl Fn(Origin) -> bool) -> usize {
        self.running.values().filter(|running| which(running.origin)).count()
    }

    fn add(&mut self, handle: StreamHandle, origin: Origin, peer: NodeId) -> (Commands, Meters) {
        let (control, commands) = tunnel::control();
        self.running.insert(handle, Running { origin, peer, control });
        let record = self.records.entry(origin).or_default();
        record.open += 1;
        (commands, Meters { port: record.traffic.clone(), node: self.totals.clone() })
    }

    pub(super) fn give_up(&self, handle: StreamHandle, why: String) {
        if let Some(running) = self.running.get(&handle) {
            running.control.give_up(why);
        }
    }

    /// Records why a connection could not begin.
    pub(super) fn not_started(&mut self, origin: Origin, why: String) {
        self.failed += 1;
        self.records.entry(origin).or_default().problem = Some(why);
    }

    /// Resets the connections of a forward that was closed.
    pub(super) fn close(&mut self, origin: Origin) {
        self.records.remove(&origin);
        for running in self.running.values().filter(|running| running.origin == origin) {
            running.control.abort("the forward was closed");
        }
    }

    pub(super) fn forget_offers(&mut self, withdrawn: impl Fn(u16) -> bool) {
        self.records.retain(|origin, _| !matches!(origin, Origin::Offer(port) if withdrawn(*port)));
    }

    fn ended(&mut self, origin: Origin, outcome: TunnelOutcome) {
        if origin != Origin::Probe {
            self.completed += u64::from(outcome.is_ok());
            self.failed += u64::from(outcome.is_err());
        }
        let Some(record) = self.records.get_mut(&origin) else { return };
        record.open = record.open.saturating_sub(1);
        // ssh kills its ProxyCommand after every session, which is no problem of the forward.
        let problem = outcome.err().filter(|why| !tunnel::says_client_left(why));
        record.problem = problem.or(record.problem.take());
        if matches!(origin, Origin::Stdio(..)) {
            let mut room = STDIO_PROBLEMS_MAX;
            self.records.retain(|other, record| {
                if !matches!(other, Origin::Stdio(..)) || record.open > 0 {
                    return true;
                }
                room = room.saturating_sub(1);
                record.problem.is_some() && (room > 0 || *other == origin)
            });
        }
    }
}

fn reporter(news: Recipient<News>, handle: StreamHandle) -> impl Fn(Progress) + Send + Sync {
    move |progress| send_unbounded(&news, News::Progress { handle, progress })
}

impl Forwarder {
    /// Forwards a local client to a port of another node. `end` runs on the thread that copies bytes.
    pub(super) fn forward<E: LocalEnd + 'static>(
        &mut self,
        origin: Origin,
        (peer, port): (NodeId, u16),
        end: impl FnOnce() -> std::io::Result<E> + Send + 'static,
        ctx: &mut Context<Self>,
    ) {
        let handle = self.name_handle();
        let (commands, meters) = self.connections.add(handle, origin, peer);
        let news = to(&ctx.address());
        self.spawn(async move {
            let report = reporter(news.clone(), handle);
            let outcome = match end() {
                Ok(end) => tunnel::run(end, TunnelSide::Opener, commands, meters, report).await,
                Err(error) => Err(format!("the connection to the client failed: {error}")),
            };
            send_unbounded(&news, News::Ended { handle, outcome });
        });
        self.handle_event(Event::Wanted { handle, to: peer, port }, ctx);
    }

    /// Connects the stream of a peer with an offered service.
    pub(super) fn connect(
        &mut self,
        handle: StreamHandle,
        port: u16,
        service: Service,
        ctx: &mut Context<Self>,
    ) {
        let Some((peer, attachment)) = self.take_tunnel(handle) else { return };
        log::info!(peer:%; "{} connected to offered port {port}", self.describe(&peer));
        let (commands, meters) = self.connections.add(handle, Origin::Offer(port), peer);
        self.attach(handle, attachment);
        let news = to(&ctx.address());
        self.spawn(async move {
            let report = reporter(news.clone(), handle);
            // Boxed, so that an idle connection does not keep the memory of this step.
            let outcome = match Box::pin(TcpEnd::connect(&service)).await {
                Ok(end) => tunnel::run(end, TunnelSide::Acceptor, commands, meters, report).await,
                Err(error) => {
                    let why = format!("port {port} there: {error}");
                    commands.refuse(&why);
                    Err(format!("cannot connect to {service}: {error}"))
                }
            };
            send_unbounded(&news, News::Ended { handle, outcome });
        });
    }

    /// Connects the stream of a peer with an end within the daemon.
    pub(super) fn connect_within(
        &mut self,
        handle: StreamHandle,
        origin: Origin,
        end: impl LocalEnd + 'static,
        ctx: &mut Context<Self>,
    ) {
        let Some((peer, attachment)) = self.take_tunnel(handle) else { return };
        let (commands, meters) = self.connections.add(handle, origin, peer);
        self.attach(handle, attachment);
        let news = to(&ctx.address());
        self.spawn(async move {
            let report = reporter(news.clone(), handle);
            let outcome = tunnel::run(end, TunnelSide::Acceptor, commands, meters, report).await;
            send_unbounded(&news, News::Ended { handle, outcome });
        });
    }

    /// Hands the new stream of a peer to the connection that it resumes.
    pub(super) fn resume(&mut self, handle: StreamHandle, connection: StreamHandle) {
        if let Some((_, attachment)) = self.take_tunnel(handle) {
            self.attach(connection, attachment);
        }
    }

    /// Opens a stream for an outgoing connection.
    pub(super) fn open(
        &mut self,
        handle: StreamHandle,
        peer: NodeId,
        mut request: TunnelRequest,
        ctx: &mut Context<Self>,
    ) {
        if self.connections.running.get(&handle).is_some_and(|r| r.origin == Origin::Probe) {
            // The peer checks its offers first, and never connects to the service for a tunnel that it does not know.
            request.resume = true;
        }
        let (to, attempt) = (StreamTarget::Tunnel(request), request.attempt);
        match self.links.get(&peer).and_then(|link| link.lanes.streams().open(to)) {
            Some(stream) => self.attach(handle, Attachment { stream, attempt }),
            None => self.later(Event::Detached { handle, attempt }, ctx),
        }
    }

    /// Takes the stream that a peer has opened for a tunnel.
    fn take_tunnel(&mut self, handle: StreamHandle) -> Option<(NodeId, Attachment)> {
        let StreamOpened { peer, stream, to } = self.opened.remove(&handle)?;
        let StreamTarget::Tunnel(TunnelRequest { attempt, .. }) = to else { return None };
        Some((peer, Attachment { stream, attempt }))
    }

    fn attach(&self, handle: StreamHandle, attachment: Attachment) {
        if let Some(running) = self.connections.running.get(&handle) {
            running.control.attach(attachment);
        }
    }

    pub(super) fn refuse(&mut self, handle: StreamHandle, why: &str) {
        if let Some(StreamOpened { peer, stream, to }) = self.opened.remove(&handle) {
            log::debug!(peer:%; "a stream of {} was refused: {why}", peer.short());
            self.connections.refused += 1;
            match to {
                StreamTarget::Tunnel(TunnelRequest { attempt, .. }) => {
                    Attachment { stream, attempt }.refuse(why);
                }
                _ => stream.refuse(why),
            }
        }
        if let Some(running) = self.connections.running.get(&handle) {
            running.control.abort(why);
        }
    }

    /// Why no link to a node came up.
    pub(super) fn explain_no_link(&self, peer: &NodeId, relay: Option<String>) -> String {
        let name = self.name(peer);
        let view = self.ports.view.borrow().clone();
        if let Some(why) = view.needs_upgrade(peer) {
            return why;
        }
        let state = view.node(peer).map(|node| node.state);
        match (state, relay) {
            (Some(NodeState::Alive | NodeState::Suspect), Some(relay)) => {
                format!("no direct connection to {name}, and {relay}")
            }
            (Some(NodeState::Alive | NodeState::Suspect), None) => {
                format!("{name} is online, but neither a direct connection nor a relay reaches it")
            }
            _ if self.links.is_empty() => format!("{name} is offline, or this node has no network"),
            _ => format!("{name} is offline"),
        }
    }

    /// The label and short id of a node, for the log.
    pub(super) fn describe(&self, peer: &NodeId) -> String {
        format!("{} ({})", escape(&self.name(peer)), peer.short())
    }

    fn ended(&mut self, handle: StreamHandle, outcome: TunnelOutcome) {
        let Some(Running { origin, peer, .. }) = self.connections.running.remove(&handle) else {
            return;
        };
        let why = outcome.as_ref().err().map_or(String::new(), |why| format!(": {}", escape(why)));
        let who = self.describe(&peer);
        match origin {
            Origin::Offer(port) => {
                log::info!(peer:%; "{who} disconnected from offered port {port}{why}");
            }
            _ => log::debug!(peer:%; "a forwarded connection to {who} ended{why}"),
        }
        self.connections.ended(origin, outcome);
    }
}

impl Handler<News> for Forwarder {
    type Result = ();

    fn handle(&mut self, news: News, ctx: &mut Context<Self>) {
        let event = match news {
            News::Progress { handle, progress: Progress::Established } => {
                let Connections { running, records, .. } = &mut self.connections;
                if let Some(record) = running.get(&handle).and_then(|r| records.get_mut(&r.origin))
                {
                    record.problem = None;
                }
                Event::Established { handle }
            }
            News::Progress { handle, progress: Progress::Detached(attempt) } => {
                Event::Detached { handle, attempt }
            }
            News::Ended { handle, outcome } => {
                self.ended(handle, outcome);
                Event::Ended { handle }
            }
        };
        self.handle_event(event, ctx);
    }
}
