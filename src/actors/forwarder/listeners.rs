//! The local ports that lead to other nodes. The actor owns their sockets, so a closed port is free again at once.

use std::io;
use std::pin::Pin;
use std::task::{self, Poll};
use std::time::Duration;

use actix::{ActorFuture, AsyncContext, Context};
use kith_net::tunnel::tcp::{self, TcpEnd};
use kith_os::net::reset_on_close;
use kith_streams::forward_spec::{CANNOT_LISTEN, ForwardSpec};
use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};

use super::Forwarder;
use super::connections::Origin;
use crate::messages::ForwardSource;

/// Time between two attempts to listen on a port that the system has refused.
const RETRY_EVERY: Duration = Duration::from_secs(2);
/// Wait after a failed accept. Most likely no file descriptor is free.
const PAUSE: Duration = Duration::from_millis(100);
/// How many connections one port accepts before other work gets a turn.
const ACCEPTS_AT_ONCE: usize = 64;

/// A local port that leads to another node.
pub(super) struct Listener {
    pub(super) id: u64,
    pub(super) spec: ForwardSpec,
    pub(super) source: ForwardSource,
    /// The port in use. It differs from the one in `spec` if that is 0.
    pub(super) local: u16,
    /// The socket, or why there is none.
    pub(super) socket: Result<TcpListener, String>,
}

#[derive(Default)]
pub(super) struct Listeners {
    pub(super) all: Vec<Listener>,
    last_id: u64,
    retry_planned: bool,
    paused: bool,
    /// Wakes [`Accepting`] when a socket has started to listen.
    waker: Option<task::Waker>,
}

impl Listener {
    fn listen(&mut self) {
        let bound = tcp::listen(self.spec.local).and_then(|socket| {
            self.local = socket.local_addr()?.port();
            Ok(socket)
        });
        self.socket =
            bound.map_err(|error| format!("{CANNOT_LISTEN} on 127.0.0.1:{}: {error}", self.local));
    }
}

impl Listeners {
    /// Makes a listener, which may have failed to listen.
    pub(super) fn open(&mut self, spec: ForwardSpec, source: ForwardSource) -> Listener {
        self.last_id += 1;
        let socket = Err(String::new());
        let mut listener = Listener { id: self.last_id, local: spec.local, spec, source, socket };
        listener.listen();
        self.wake();
        listener
    }

    fn wake(&self) {
        self.waker.iter().for_each(task::Waker::wake_by_ref);
    }
}

impl Forwarder {
    /// Closes these ports, and resets their connections. Returns how many there were.
    pub(super) fn close_ports(&mut self, which: impl Fn(&Listener) -> bool) -> usize {
        let closed: Vec<Listener> = self.listeners.all.extract_if(.., |l| which(l)).collect();
        for listener in &closed {
            self.connections.close(Origin::Forward(listener.id));
        }
        closed.len()
    }

    /// Makes the open ports match the configured and the saved forwards. Temporary forwards stay, unless one of the
    /// others needs their port.
    pub(super) fn converge(&mut self, ctx: &mut Context<Self>) {
        let configured = self.configured.iter().map(|spec| (spec, ForwardSource::Settings));
        let saved = self.saved.content.open.iter();
        let saved = saved.filter(|spec| self.configured.iter().all(|c| c.local != spec.local));
        let wanted = configured.chain(saved.map(|spec| (spec, ForwardSource::Saved)));
        let wanted: Vec<_> = wanted.map(|(spec, source)| (spec.clone(), source)).collect();
        self.close_ports(|listener| {
            let taken = wanted.iter().any(|(spec, _)| spec.local == listener.local);
            let named = wanted.iter().any(|(spec, _)| *spec == listener.spec);
            !named && (taken || listener.source != ForwardSource::Temporary)
        });
        for (spec, source) in wanted {
            if let Some(listener) = self.listeners.all.iter_mut().find(|l| l.spec == spec) {
                listener.source = source;
                continue;
            }
            let listener = self.listeners.open(spec, source);
            if let Err(why) = &listener.socket {
                log::warn!("forward {}: {why}; retrying", listener.spec);
            }
            self.listeners.all.push(listener);
        }
        self.retry_listeners(ctx);
    }

    /// Tries the ports that the system has refused until they work.
    fn retry_listeners(&mut self, ctx: &mut Context<Self>) {
        for listener in self.listeners.all.iter_mut().filter(|l| l.socket.is_err()) {
            listener.listen();
            if listener.socket.is_ok() {
                log::info!("forward {}: listening", listener.spec);
            }
        }
        self.listeners.wake();
        if self.listeners.all.iter().any(|listener| listener.socket.is_err())
            && !std::mem::replace(&mut self.listeners.retry_planned, true)
        {
            ctx.run_later(RETRY_EVERY, |actor, ctx| {
                actor.listeners.retry_planned = false;
                actor.retry_listeners(ctx);
            });
        }
    }

    /// Forwards a connection that the listener at this index has accepted.
    fn accepted(
        &mut self,
        index: usize,
        socket: TcpStream,
        ctx: &mut Context<Self>,
    ) -> io::Result<()> {
        let Listener { id, spec, .. } = &self.listeners.all[index];
        let (origin, port) = (Origin::Forward(*id), spec.port);
        let found = self.find(&spec.to);
        // A client that is turned away gets a reset, not an EOF.
        reset_on_close(&SockRef::from(&socket))?;
        match found {
            Ok(peer) => {
                let socket = socket.into_std()?;
                self.forward(
                    origin,
                    (peer, port),
                    || TcpEnd::new(TcpStream::from_std(socket)?),
                    ctx,
                );
            }
            Err(why) => self.connections.not_started(origin, why),
        }
        Ok(())
    }

    fn accept_on(&mut self, index: usize, ctx: &mut Context<Self>, cx: &mut task::Context<'_>) {
        for _ in 0..ACCEPTS_AT_ONCE {
            let Listener { id, socket: Ok(socket), .. } = &self.listeners.all[index] else {
                return;
            };
            let origin = Origin::Forward(*id);
            let Poll::Ready(accepted) = socket.poll_accept(cx) else { return };
            if let Err(error) = accepted.and_then(|(socket, _)| self.accepted(index, socket, ctx))
                && error.kind() != io::ErrorKind::ConnectionAborted
            {
                self.connections.not_started(origin, format!("cannot accept connections: {error}"));
                self.listeners.paused = true;
                ctx.run_later(PAUSE, |actor, _| {
                    actor.listeners.paused = false;
                    actor.listeners.wake();
                });
                return;
            }
        }
        cx.waker().wake_by_ref();
    }
}

/// Accepts the connections of all ports. It never ends.
pub(super) struct Accepting;

impl ActorFuture<Forwarder> for Accepting {
    type Output = ();

    fn poll(
        self: Pin<&mut Self>,
        actor: &mut Forwarder,
        ctx: &mut Context<Forwarder>,
        cx: &mut task::Context<'_>,
    ) -> Poll<()> {
        actor.listeners.waker = Some(cx.waker().clone());
        for index in 0..actor.listeners.all.len() {
            if !actor.listeners.paused {
                actor.accept_on(index, ctx, cx);
            }
        }
        Poll::Pending
    }
}
