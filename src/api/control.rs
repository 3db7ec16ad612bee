//! The Control actor: serves the API, and writes the files that commands and people read.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actix::{
    Actor, ActorContext, ActorFutureExt, Arbiter, AsyncContext, Context, Handler, WrapFuture,
};
use kith_actors::boot::{ControlHandle, ControlParts, StartControl};
use kith_actors::messages::{Answers, Stop};
use kith_actors::timer::run_after;
use kith_actors::{Lifeline, send_unbounded, to};
use kith_mesh::view::View;
use kith_net::cadence::{self, Cadence};
use kith_net::interfaces::dialable;
use kith_store::runtime;
use kith_store::state_dir::{Durability, StateDir, StateError, TOKEN};
use tokio::sync::watch;

use crate::base::context::{DaemonInfo, Drain};
use crate::base::shapes::Shaped;
use crate::devices::{self, export};
use crate::files::deliveries;
use crate::health::monitor;
use crate::http::remote_server;
use crate::http::server::{ApiError, Endpoint, RunningApi, serve};
use crate::messages::hermes;

pub const ADDR_FILE: &str = "control.addr";
/// How often the files with the API's address and token are checked. Commands find the daemon with these files.
const LOOK_EVERY: Duration = cadence::TICK;
/// How long a change of the graph waits to be written, for each link in the graph, but not more than
/// [`WRITE_AFTER_MAX`]. Writing a large graph takes long, and should not delay the news of the change itself.
const WRITE_AFTER_PER_LINK: Duration = Duration::from_millis(1);
const WRITE_AFTER_MAX: Duration = Duration::from_secs(1);
/// Minimum pause between two writes of the graph files.
const WRITE_PAUSE: Duration = Duration::from_millis(200);
/// Minimum pause after a write, as a multiple of the duration of the write. So even for a large, busy graph, writing
/// takes at most a fiftieth of the time.
const WRITE_SHARE: u32 = 50;

#[derive(Clone)]
pub struct ControlConfig {
    /// The address to listen on; port 0 takes any free one.
    pub listen: SocketAddr,
    /// The Hermes text socket, if it is enabled.
    pub hermes: Option<Arc<TcpListener>>,
    /// The facts about the daemon that the API reports.
    pub facts: DaemonInfo,
    /// Directory for the address, the token and, if configured, the graph files.
    pub dir: Arc<StateDir>,
    /// The token that callers must send.
    pub token: String,
    /// Whether `dir` is a runtime directory. The system may delete it, and then a new one is created.
    pub runtime: bool,
    /// The path of the settings file, or else of the state directory. Verbs use this path to find `dir` from any
    /// working directory. `None` if there is neither.
    pub known_by: Option<PathBuf>,
    /// Whether to write `peers.json` and `peers.d2`.
    pub graph_files: bool,
}

/// Returns the function with which the Supervisor starts Control.
pub fn starter(plan: ControlConfig) -> StartControl {
    Box::new(move |parts: ControlParts, arbiter: &Arbiter| {
        let drain = Drain::default();
        let control = Control {
            plan: plan.clone(),
            drain: drain.clone(),
            cadence: parts.cadence.clone(),
            parts: Some(parts),
            serving: None,
            lifeline: None,
        };
        let addr = Control::start_in_arbiter(&arbiter.handle(), |_| control);
        ControlHandle { drain: Box::new(move || drain.begin()), stop: to(&addr) }
    })
}

struct Control {
    plan: ControlConfig,
    drain: Drain,
    parts: Option<ControlParts>,
    cadence: Cadence,
    /// Stops the server.
    serving: Option<Drain>,
    lifeline: Option<Lifeline>,
}

impl Control {
    fn begin(&mut self, ctx: &mut Context<Self>) -> Result<(), String> {
        let parts = self.parts.take().ok_or("started twice")?;
        let ControlParts { services, view, pieces, mail, answers, lifeline, .. } = parts;
        self.lifeline = Some(lifeline);
        let ControlConfig { facts, dir, graph_files, .. } = self.plan.clone();
        let drain = self.drain.clone();
        let serving = self.endpoint().and_then(|endpoint| {
            serve(endpoint, services, facts, view.clone(), pieces, mail, drain)
        });
        let RunningApi { addr, stop, server, context } = serving.map_err(|e| match &e {
            ApiError::Listen { source, .. } => format!("{e}: {source}"),
            ApiError::NotLoopback(_) => e.to_string(),
        })?;
        log::info!("control API on {addr}");
        self.serving = Some(stop);
        ctx.spawn(server.into_actor(self).map(|ended, _, ctx| {
            if let Err(error) = ended {
                log::error!("the control API failed: {error}");
            }
            ctx.stop();
        }));
        if let Some(socket) = &self.plan.hermes {
            let serving = hermes::serve(socket, context.clone());
            ctx.spawn(
                serving.map_err(|e| format!("the Hermes text socket: {e}"))?.into_actor(self),
            );
        }
        let hooks = context.services.hooks.clone();
        let monitor = monitor::serve(context.clone(), self.cadence.clone());
        ctx.spawn(monitor.into_actor(self).map(|(), _, ctx| {
            log::error!("the health monitor failed");
            ctx.stop();
        }));
        ctx.spawn(deliveries::follow_inbox(context.clone()).into_actor(self));
        ctx.spawn(remote_server::serve(context).into_actor(self));
        // Scripts wait for a new file after a start, even if the address is the same. `stay_found` reports failures.
        if let Err(error) =
            dir.write_atomic(ADDR_FILE, addr.to_string().as_bytes(), 0o600, Durability::Cached)
        {
            log::debug!("cannot renew {ADDR_FILE}: {error}");
        }
        self.stay_found(addr, false, ctx);
        if graph_files {
            let listen = self.plan.facts.listen.first().copied();
            ctx.spawn(keep_files(dir, view, listen).into_actor(self));
        }
        send_unbounded(&answers, Answers);
        // Only now can the command of a hook reach this daemon.
        hooks.emit(kith_actors::hooks::Event::started());
        Ok(())
    }

    /// Binds the configured address. Without a configured port, the port of the last start is used again if it is free,
    /// so that bookmarks, open tabs and ssh tunnels keep working.
    fn endpoint(&self) -> Result<Endpoint, ApiError> {
        let ControlConfig { listen, dir, runtime, .. } = &self.plan;
        let old = dir.read_small(ADDR_FILE).and_then(|text| text.trim().parse::<SocketAddr>().ok());
        let mut endpoint = Endpoint::bind(*listen, old.map(|old| old.port()))?;
        endpoint.state = (!runtime).then(|| dir.clone());
        Ok(endpoint)
    }

    /// Writes the files with the address and token for the verbs, and repeats this every [`LOOK_EVERY`]. The files may
    /// vanish: runtime directories are deleted at log-out, and old temporary files after some days. A write that fails
    /// because the disk is full may succeed later.
    fn stay_found(&mut self, addr: SocketAddr, failing: bool, ctx: &mut Context<Self>) {
        let written = self.write_files(addr);
        if let (Err(error), false) = (&written, failing) {
            log::error!("commands cannot find this daemon: {error}; retrying");
        }
        let failing = written.is_err();
        let wait = self.cadence.wait(LOOK_EVERY, cadence::LONG);
        run_after(ctx, wait, move |control, ctx| control.stay_found(addr, failing, ctx));
    }

    fn write_files(&mut self, addr: SocketAddr) -> Result<(), StateError> {
        if self.plan.runtime && !self.plan.dir.path().is_dir() {
            self.plan.dir = Arc::new(runtime::open()?);
        }
        if let Some(known_by) = &self.plan.known_by {
            // If the symbolic link cannot be created, commands still find the daemon by its state directory.
            let _ = runtime::link(known_by, self.plan.dir.path());
        }
        self.plan.dir.write_if_changed(TOKEN, &self.plan.token)?;
        self.plan.dir.write_if_changed(ADDR_FILE, &addr.to_string())
    }
}

/// Writes the graph files after each change of the graph.
async fn keep_files(
    dir: Arc<StateDir>,
    mut view: watch::Receiver<Arc<View>>,
    listen: Option<SocketAddr>,
) {
    let mut failing = false;
    loop {
        let now = view.borrow_and_update().clone();
        let (to, begun) = (dir.clone(), Instant::now());
        let written = tokio::task::spawn_blocking(move || write_files(&to, &now, listen)).await;
        match written {
            Ok(Ok(())) => failing = false,
            Ok(Err(error)) if !std::mem::replace(&mut failing, true) => {
                log::warn!("the graph files are not current: {error}");
            }
            Ok(Err(_)) => {}
            Err(error) => log::error!("writing the graph files crashed: {error}"),
        }
        tokio::time::sleep(WRITE_PAUSE.max(WRITE_SHARE * begun.elapsed())).await;
        if view.changed().await.is_err() {
            return;
        }
        let links = u32::try_from(view.borrow().links.len()).unwrap_or(u32::MAX);
        let wait = WRITE_AFTER_PER_LINK.saturating_mul(links).min(WRITE_AFTER_MAX);
        tokio::time::sleep(wait).await;
    }
}

fn write_files(dir: &StateDir, view: &View, listen: Option<SocketAddr>) -> Result<(), String> {
    let mut graph = devices::shapes::Graph::from(view);
    // A node on all interfaces announces no address before its first link, but its file may be another's target file.
    if let Some(listen) = listen.filter(|listen| listen.ip().is_unspecified())
        && let Some(me) =
            graph.nodes.iter_mut().find(|node| node.id.0 == view.me && node.addrs.is_empty())
    {
        me.addrs = dialable(listen, &[]).unwrap_or_else(|error| {
            log::debug!("cannot list the addresses of this machine: {error}");
            Vec::new()
        });
        me.addrs.push((Ipv4Addr::LOCALHOST, listen.port()).into());
    }
    let graph = Shaped::new(graph);
    let json = serde_json::to_vec_pretty(&graph).map_err(|e| e.to_string())?;
    let write = |name, bytes: &[u8]| {
        dir.write_atomic(name, bytes, 0o644, Durability::Cached).map_err(|e| e.to_string())
    };
    write("peers.json", &json)?;
    write("peers.d2", export::d2(view).as_bytes())
}

impl Actor for Control {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Context<Self>) {
        if let Err(error) = self.begin(ctx) {
            log::error!("the control API cannot start: {error}");
            ctx.stop();
        }
    }

    fn stopped(&mut self, _: &mut Context<Self>) {
        if let Some(lifeline) = &mut self.lifeline {
            lifeline.release();
        }
    }
}

impl Handler<Stop> for Control {
    type Result = ();

    fn handle(&mut self, _: Stop, ctx: &mut Context<Self>) {
        if let Some(serving) = self.serving.take() {
            // The end of the server ends this actor.
            serving.begin();
        } else {
            ctx.stop();
        }
    }
}
