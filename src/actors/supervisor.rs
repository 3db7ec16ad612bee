//! The Supervisor: starts, wires, restarts and stops all other actors.
//!
//! When a leaf actor (Listener, Discovery, PortMapper, Control) fails, only this actor is started again. A Connection
//! that fails is not started again. When any other actor fails, its whole generation is dropped, and the next
//! generation is built from disk. If three generations fail within a minute, the process ends with status 70, and
//! systemd starts it again.

mod alone;
mod lan;
mod pending;
mod settings;
mod systemd;
#[cfg(debug_assertions)]
pub mod testing;

use std::collections::BTreeMap;
use std::num::NonZeroU16;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use actix::{
    Actor, ActorFutureExt, Addr, Arbiter, AsyncContext, Context, Handler, Message, System,
    WrapFuture,
};
use futures_util::future::OptionFuture;
use kith_base::backoff;
use kith_core::wire::ByeFrame;
use kith_mesh::ConnId;
use kith_mesh::peers::{CloseReason, ConnectionEnd};
use kith_mesh::record::EPOCH_MAX;
use kith_net::discovery::Announcement;
use kith_store::book_db::BookDb;
use kith_text::escape_to;
pub use systemd::LongStart;
use systemd::Systemd;
use tokio::time::{sleep, timeout};

use super::boot::{Boot, ControlHandle, ControlParts};
use super::connection::Connection;
use super::discovery::Discovery;
use super::generation::{Generation, SupervisorPorts};
use super::lifeline::Lifeline;
use super::listener::Listener;
use super::messages::{Child, Close, Closed, Exited, FlushFolders, Hangup, Open, Shutdown, Stop};
use super::port_mapper::PortMapper;
use super::presence;
use super::send::{send_unbounded, to};
use super::services::{Recipients, Services};
use super::signals::signals;
use crate::hooks::{Dispatcher, Gate};

/// Maximum time for links to send their last frames.
const FLUSH: Duration = Duration::from_secs(2);
/// Maximum time for folders to send their paced files.
const LAST_SAVES: Duration = Duration::from_secs(2);
/// Maximum time that stopping takes in all.
const STOP: Duration = Duration::from_secs(5);
/// Maximum time for the API to send its last answers.
const LAST_ANSWERS: Duration = Duration::from_millis(500);
/// Wait before a failed leaf actor is started again; doubles up to `LEAF_WAIT_MAX`.
pub const LEAF_WAIT: Duration = Duration::from_millis(200);
const LEAF_WAIT_MAX: Duration = Duration::from_secs(10);
/// The wait returns to [`LEAF_WAIT`] once no leaf actor has ended for this long.
const LEAF_STABLE: Duration = Duration::from_secs(60);
/// Maximum wait for the end of a failed generation. A call to a folder's disk may hang for ever.
const GENERATION_END: Duration = Duration::from_secs(30);
/// If this many generations fail within [`FAILURE_WINDOW`], the process ends.
const FAILURES_MAX: usize = 3;
const FAILURE_WINDOW: Duration = Duration::from_secs(60);
/// Exit code when the daemon cannot go on.
pub const EXIT_INTERNAL: i32 = 70;
/// Exit code after a second signal.
pub const EXIT_INTERRUPTED: i32 = 130;

struct Threads {
    net: Vec<Arbiter>,
    web: Arbiter,
    disk: Arbiter,
}

impl Threads {
    fn start() -> Threads {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let net = cores.saturating_sub(1).clamp(1, 4);
        Threads {
            net: (0..net).map(|_| Arbiter::new()).collect(),
            web: Arbiter::new(),
            disk: Arbiter::new(),
        }
    }
}

pub struct Supervisor {
    boot: Boot,
    threads: Threads,
    /// Outlives the generations, so that a failure of other actors loses no queued event.
    hooks: Dispatcher,
    /// Holds the events of the last run until their commands can reach the API, or it has failed.
    resumed_hooks: Option<Gate>,
    generation: u64,
    actors: Option<Generation>,
    listener: Option<Addr<Listener>>,
    discovery: Option<(Addr<Discovery>, Announcement)>,
    port_mapper: Option<Addr<PortMapper>>,
    /// Set by the PeerRegistry or by an invitation. Before that, the router is not asked to forward a port.
    may_ask_router: bool,
    /// The external port to request first.
    previous_port: Option<NonZeroU16>,
    control: Option<ControlHandle>,
    /// Each with the number of its thread.
    connections: BTreeMap<ConnId, (Addr<Connection>, usize)>,
    failures: Vec<Instant>,
    /// The wait before the next restart of a leaf actor.
    leaf_wait: Duration,
    /// The time at which a leaf actor last ended.
    leaf_ended: Option<Instant>,
    stopping: bool,
    /// Set if systemd started this process.
    systemd: Option<Systemd>,
}

/// Message from the Supervisor to itself: all connections have ended, or [`FLUSH`] is over.
#[derive(Message)]
#[rtype(result = "()")]
struct Flushed;

/// Runs the daemon until it stops, and returns the exit code.
pub fn run(boot: Boot) -> std::io::Result<i32> {
    let system = System::new();
    system.block_on(async { Supervisor::new(boot).start() });
    system.run_with_code()
}

/// If the Supervisor panics, nothing can restart actors any more, so its `Drop` ends the process.
impl Drop for Supervisor {
    fn drop(&mut self) {
        self.hooks.kill();
        if let Some(system) = System::try_current() {
            // This has no effect if the system is already stopping.
            system.stop_with_code(EXIT_INTERNAL);
        }
    }
}

impl Supervisor {
    /// Makes a Supervisor. The other actors are built when it starts.
    pub fn new(boot: Boot) -> Supervisor {
        let state_dir = boot.loaded.state_dir.clone();
        Supervisor {
            hooks: Dispatcher::new(boot.view.subscribe(), boot.alarms.clone(), state_dir),
            resumed_hooks: None,
            boot,
            threads: Threads::start(),
            generation: 0,
            actors: None,
            listener: None,
            discovery: None,
            port_mapper: None,
            may_ask_router: false,
            previous_port: None,
            control: None,
            connections: BTreeMap::new(),
            failures: Vec::new(),
            leaf_wait: LEAF_WAIT,
            leaf_ended: None,
            stopping: false,
            systemd: Systemd::from_environment(),
        }
    }

    fn ports(&self, ctx: &Context<Self>) -> SupervisorPorts {
        let me = ctx.address();
        SupervisorPorts {
            exited: to(&me),
            open: to(&me),
            close: to(&me),
            ask_router: to(&me),
            hooks: self.hooks.clone(),
        }
    }

    /// Builds all actors, at the start and after a failure.
    fn build(&mut self, ctx: &mut Context<Self>) {
        let ports = self.ports(ctx);
        let net = self.threads.net[0].handle();
        self.actors = Some(Generation::build(
            &mut self.boot,
            self.generation,
            &ports,
            &self.threads.disk,
            net,
        ));
        self.start_listener(ctx);
        self.start_control(ctx);
        self.settle_discovery(ctx);
        self.settle_port_mapper(ctx);
    }

    fn start_listener(&mut self, ctx: &mut Context<Self>) {
        let Some(actors) = &self.actors else { return };
        let (arrived, exited) = (actors.arrivals(), to(&ctx.address()));
        let lifeline = Lifeline::new(exited, Child::Listener, self.generation);
        match self.boot.socket.try_clone() {
            Ok(socket) => {
                let arbiter = &self.threads.net[0];
                let start = |_: &mut Context<Listener>| Listener::new(socket, arrived, lifeline);
                self.listener = Some(Listener::start_in_arbiter(&arbiter.handle(), start));
            }
            // Dropping the lifeline reports that the Listener has ended, so the Supervisor starts it again.
            Err(error) => log::error!("cannot start listening: {error}"),
        }
    }

    fn start_control(&mut self, ctx: &mut Context<Self>) {
        let Some(actors) = &self.actors else { return };
        let exited = to(&ctx.address());
        let recipients = Recipients::new(
            &actors.mesh.registry,
            &actors.mesh.members,
            &actors.mesh.heartbeat,
            &actors.mesh.topology,
            &actors.exchange,
            &actors.courier,
            &actors.forwarder,
            &actors.folders,
            &ctx.address(),
        );
        let parts = ControlParts {
            services: Services { recipients, hooks: self.hooks.clone() },
            view: self.boot.view.subscribe(),
            pieces: self.boot.pieces.subscribe(),
            mail: self.boot.mail.subscribe(),
            cadence: self.boot.shared.cadence.clone(),
            answers: to(&ctx.address()),
            lifeline: Lifeline::new(exited, Child::Control, self.generation),
        };
        self.control = Some((self.boot.control)(parts, &self.threads.web));
    }

    /// Restarts a leaf actor after a wait that doubles each time.
    fn restart_leaf(&mut self, child: Child, ctx: &mut Context<Self>) {
        if self.leaf_ended.replace(Instant::now()).is_some_and(|at| at.elapsed() >= LEAF_STABLE) {
            self.leaf_wait = LEAF_WAIT;
        }
        let (wait, generation) = (self.leaf_wait, self.generation);
        self.leaf_wait = backoff::next(self.leaf_wait, LEAF_WAIT_MAX);
        log::warn!("{child:?} ended; restarting it in {} ms", wait.as_millis());
        ctx.run_later(wait, move |supervisor, ctx| {
            if supervisor.stopping || supervisor.generation != generation {
                return;
            }
            match child {
                Child::Listener => supervisor.start_listener(ctx),
                Child::Discovery => supervisor.settle_discovery(ctx),
                Child::PortMapper => supervisor.settle_port_mapper(ctx),
                _ => supervisor.start_control(ctx),
            }
        });
    }

    /// Drops the generation of a failed actor, and builds the next generation from disk.
    fn next_generation(&mut self, failed: Child, ctx: &mut Context<Self>) {
        let now = Instant::now();
        self.failures.retain(|at| now.duration_since(*at) < FAILURE_WINDOW);
        self.failures.push(now);
        if self.failures.len() >= FAILURES_MAX {
            log::error!("{failed:?} failed, the third failure within a minute: giving up");
            return exit(EXIT_INTERNAL);
        }
        log::error!("{failed:?} failed; restarting all actors");
        self.generation += 1;
        self.boot.shared.counters.rebuilds.add(1);
        self.boot.store.halt();
        self.hang_up(CloseReason::Protocol);
        self.connections.clear();
        let stopped = self.actors.take().map(Generation::stop);
        if let Some(listener) = self.listener.take() {
            send_unbounded(&to(&listener), Stop);
        }
        if let Some(control) = self.control.take() {
            send_unbounded(&control.stop, Stop);
        }
        self.stop_discovery();
        self.stop_port_mapper();
        let ended = async {
            sleep(LEAF_WAIT).await;
            if timeout(GENERATION_END, OptionFuture::from(stopped)).await.is_err() {
                log::warn!("some of the old actors still wait for a disk");
            }
        };
        ctx.spawn(ended.into_actor(self).map(|(), supervisor, ctx| {
            if let Err(error) = supervisor.read_book() {
                log::error!("{error}");
                return exit(EXIT_INTERNAL);
            }
            supervisor.build(ctx);
        }));
    }

    /// Reads what the last generation saved, and gives the next generation a new epoch, as a restart of the daemon
    /// does.
    fn read_book(&mut self) -> Result<(), Box<dyn std::error::Error>> {
        if let Some(state) = &self.boot.state {
            let (book_db, book, aside) = BookDb::open(state)?;
            if let Some(aside) = aside {
                log::warn!("{aside}");
            }
            self.boot.book = book;
            self.boot.book_db = book_db;
        }
        self.boot.members = self.boot.member_store.load()?;
        self.boot.recalled = self.boot.letters.recall()?;
        let unix_ms = self.boot.identity.start_ms + self.boot.shared.clock.now().as_ms();
        let epoch = unix_ms.max(self.boot.identity.epoch + 1).min(EPOCH_MAX);
        self.boot.identity.epoch = epoch;
        self.boot.book.epoch = epoch;
        Ok(())
    }

    fn hang_up(&self, why: CloseReason) {
        for (connection, _) in self.connections.values() {
            let bye = ByeFrame::without_cards(why);
            send_unbounded(&to(connection), Hangup { bye });
        }
    }

    /// Stops the daemon step by step. The next start does not depend on any of these steps.
    fn begin_stop(&mut self, why: &str, forget: bool, ctx: &mut Context<Self>) {
        if std::mem::replace(&mut self.stopping, true) {
            return;
        }
        log::info!("stopping: {why}");
        self.hooks.stop();
        self.boot.store.halt();
        ctx.run_later(STOP, |_, _| {
            log::warn!("stopping took too long; exiting now");
            exit(0);
        });
        if let Some(listener) = self.listener.take() {
            send_unbounded(&to(&listener), Stop);
        }
        self.stop_discovery();
        if let Some(control) = &self.control {
            (control.drain)();
        }
        let Some(actors) = &self.actors else { return exit(0) };
        let (registry, topology) = actors.speakers();
        let flush = actors.folders.send(FlushFolders { within: LAST_SAVES });
        log::info!("stopping: saying goodbye on {} connections", self.connections.len());
        let goodbye = async move {
            match flush.timeout(LAST_SAVES + LAST_ANSWERS).await {
                Ok(Ok(left)) => left.iter().for_each(|line| log::warn!("{}", escape_to(line, 400))),
                _ => log::warn!("stopping: the folders may not have sent their last saves"),
            }
            Generation::say_goodbye(registry, topology, forget).await;
        };
        ctx.spawn(goodbye.into_actor(self).map(|(), supervisor, ctx| {
            supervisor.hang_up(CloseReason::Leaving);
            let me = ctx.address();
            if supervisor.connections.is_empty() {
                send_unbounded(&to(&me), Flushed);
            } else {
                ctx.run_later(FLUSH, move |_, _| send_unbounded(&to(&me), Flushed));
            }
        }));
    }
}

/// Ends the process with `code` once the current turn is over.
fn exit(code: i32) {
    System::current().stop_with_code(code);
}

impl Actor for Supervisor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Context<Self>) {
        self.hooks.configure(self.boot.loaded.hooks.clone());
        self.resumed_hooks = Some(self.hooks.resume());
        self.advise_if_alone(ctx);
        self.build(ctx);
        self.follow_member_list(ctx);
        self.tell_life(ctx);
        let view = self.boot.view.subscribe();
        let nodes = presence::follow(view, self.boot.shared.clock, self.hooks.clone());
        ctx.spawn(nodes.into_actor(self));
        let me = ctx.address();
        let interrupted = || exit(EXIT_INTERRUPTED);
        ctx.spawn(signals(to(&me), to(&me), interrupted).into_actor(self));
    }
}

impl Handler<Exited> for Supervisor {
    type Result = ();

    fn handle(&mut self, message: Exited, ctx: &mut Context<Self>) {
        let Exited { child, generation, crashed } = message;
        if generation != self.generation {
            return;
        }
        if let Child::Connection(conn) = child {
            self.connections.remove(&conn);
            if crashed && let Some(actors) = &self.actors {
                log::error!(conn; "connection {conn} crashed");
                let how = ConnectionEnd::Broken("its connection crashed".into());
                actors.connection_crashed(Closed { conn, how });
            }
            if self.stopping && self.connections.is_empty() {
                send_unbounded(&to(&ctx.address()), Flushed);
            }
            return;
        }
        if matches!(child, Child::Control) {
            self.resumed_hooks = None;
        }
        match child {
            // Control is the last actor to end.
            Child::Control if self.stopping && self.actors.is_none() => exit(0),
            _ if self.stopping => {}
            // The Supervisor itself stopped this actor.
            Child::Discovery if self.discovery.is_none() => {}
            Child::PortMapper if self.port_mapper.is_none() => {}
            Child::Listener | Child::Control | Child::Discovery | Child::PortMapper => {
                self.restart_leaf(child, ctx);
            }
            _ => self.next_generation(child, ctx),
        }
    }
}

impl Handler<Flushed> for Supervisor {
    type Result = ();

    fn handle(&mut self, _: Flushed, ctx: &mut Context<Self>) {
        let Some(actors) = self.actors.take() else { return };
        log::info!("stopping: links closed, {} left", self.connections.len());
        let disk = actors.disk();
        let port_closed = self.close_port();
        let hooks = self.hooks.clone();
        let stopped = async move {
            // The Disk answers after the last save.
            let _ = disk.send(Stop).await;
            tokio::join!(port_closed, hooks.finish());
        };
        let control = self.control.take();
        ctx.spawn(stopped.into_actor(self).map(move |(), _, ctx| {
            log::info!("stopped");
            let Some(control) = control else { return exit(0) };
            // The API must still answer the request to stop the daemon.
            send_unbounded(&control.stop, Stop);
            ctx.run_later(LAST_ANSWERS, |_, _| exit(0));
        }));
    }
}

impl Handler<Open> for Supervisor {
    type Result = ();

    fn handle(&mut self, Open { conn, origin, card }: Open, ctx: &mut Context<Self>) {
        let Some(actors) = &self.actors else { return };
        let exited = to(&ctx.address());
        let lifeline = Lifeline::new(exited, Child::Connection(conn), self.generation);
        let ports = actors.ports.clone();
        // The first thread with the fewest connections, so a single one shares the Heartbeat's.
        let load =
            |thread: &usize| self.connections.values().filter(|(_, on)| on == thread).count();
        let thread = (0..self.threads.net.len()).min_by_key(load).unwrap_or_default();
        let start =
            move |_: &mut Context<Connection>| Connection::new(conn, origin, card, ports, lifeline);
        let connection = Connection::start_in_arbiter(&self.threads.net[thread].handle(), start);
        self.connections.insert(conn, (connection, thread));
    }
}

impl Handler<Close> for Supervisor {
    type Result = ();

    fn handle(&mut self, Close { conn, bye }: Close, _: &mut Context<Self>) {
        if let Some((connection, _)) = self.connections.get(&conn) {
            send_unbounded(&to(connection), Hangup { bye });
        }
    }
}

impl Handler<Shutdown> for Supervisor {
    type Result = ();

    fn handle(&mut self, Shutdown { why, leave, restart }: Shutdown, ctx: &mut Context<Self>) {
        // A stop wins over a restart, whichever comes first. systemd would end a service that says that it stops.
        if !restart {
            self.boot.restarts.store(false, Ordering::Relaxed);
            self.tell_stopping(why);
        } else if !self.stopping {
            self.boot.restarts.store(true, Ordering::Relaxed);
        }
        self.begin_stop(why, leave, ctx);
    }
}
