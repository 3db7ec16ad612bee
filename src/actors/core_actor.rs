//! The actor around a core. It hands events to the core, performs the core's effects, wakes the core when its timer is
//! due, and writes to linked peers.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use actix::{
    Actor, ActorContext, ActorFutureExt, AsyncContext, Context, Handler, SpawnHandle, fut,
};
use kith_core::wire::Frame;
use kith_mesh::{ClockReading, ConnId, Core, NodeId, Time};
use kith_net::cadence::Cadence;
use kith_net::counters::LinkCounters;
use kith_net::lanes::Link;
use kith_net::session::{Clock, LinkContext};
use kith_settings::Settings;
use kith_store::{boot_ms, unix_ms};

use super::lifeline::Lifeline;
use super::messages::{Configure, LinkRef, Stop, Tell};
use super::timer::run_after;

/// Turns of an actor that take longer than this are logged, because all other actors on the main thread wait meanwhile.
const LONG: Duration = Duration::from_millis(5);
/// A timer that would end more than this too early is set again, so that it does not wake an idle machine.
const EARLY_MAX: Duration = Duration::from_millis(500);
/// From this wait on, a timer that wakes the thread only once is worth its file descriptor.
const IDLE_WAIT: Duration = Duration::from_millis(500);

type Event<D> = <<D as Driver>::Core as Core>::Event;

/// The parts of an actor that differ from core to core.
pub trait Driver: Sized + Unpin + 'static {
    type Core: Core<Event: Debug> + Unpin + 'static;
    const MAILBOX: usize;
    /// Whether the core wakes often while the daemon is idle.
    const WAKES_WHILE_IDLE: bool = false;

    fn perform(
        actor: &mut CoreActor<Self>,
        effect: <Self::Core as Core>::Effect,
        ctx: &mut Context<CoreActor<Self>>,
    );

    fn configure(
        actor: &mut CoreActor<Self>,
        settings: &Settings,
        ctx: &mut Context<CoreActor<Self>>,
    );

    fn started(_: &mut CoreActor<Self>, _: &mut Context<CoreActor<Self>>) {}

    /// Sees each event before the core does.
    fn observe(_: &mut CoreActor<Self>, _: &Event<Self>, _: &mut Context<CoreActor<Self>>) {}

    /// Takes an event from another actor.
    fn receive(
        actor: &mut CoreActor<Self>,
        event: Event<Self>,
        ctx: &mut Context<CoreActor<Self>>,
    ) {
        actor.handle_event(event, ctx);
    }
}

/// An actor around a core. It dereferences to its driver, so the driver's fields can be used directly.
#[derive(derive_more::Deref, derive_more::DerefMut)]
pub struct CoreActor<D: Driver> {
    pub core: D::Core,
    pub links: BTreeMap<NodeId, Link>,
    #[deref]
    #[deref_mut]
    driver: D,
    clock: Clock,
    pub cadence: Cadence,
    /// The length of the pauses that the core knows of.
    known_pauses: Duration,
    tally: Arc<LinkCounters>,
    timer: Option<(Time, SpawnHandle)>,
    lifeline: Lifeline,
}

impl<D: Driver> CoreActor<D> {
    pub fn new(core: D::Core, driver: D, shared: &LinkContext, lifeline: Lifeline) -> CoreActor<D> {
        let (clock, tally) = (shared.clock, shared.counters.clone());
        CoreActor {
            core,
            links: BTreeMap::new(),
            driver,
            clock,
            cadence: shared.cadence.clone(),
            known_pauses: shared.cadence.paused(),
            tally,
            timer: None,
            lifeline,
        }
    }

    pub fn now(&self) -> Time {
        self.clock.now()
    }

    /// Whether this connection is the link to the peer.
    pub fn is_current(&self, peer: &NodeId, conn: ConnId) -> bool {
        self.links.get(peer).is_some_and(|link| link.conn == conn)
    }

    /// Hands the core an event.
    pub fn handle_event(&mut self, event: Event<D>, ctx: &mut Context<Self>) {
        D::observe(self, &event, ctx);
        // The name is needed only for a line of the debug log.
        let name =
            if log::log_enabled!(log::Level::Debug) { variant(&event) } else { String::new() };
        self.turn(&name, ctx, |core, now, out| core.handle(now, event, out));
    }

    /// Sends a frame to a linked peer. `about` names the subject of the frame in the log. If the frame is lost, the
    /// core makes up for the loss.
    pub fn tell_peer(&self, peer: &NodeId, about: &str, frame: &Frame) {
        if let Some(link) = self.links.get(peer)
            && let Err(error) = link.try_send(frame)
        {
            log::debug!(peer:%; "a message about {about} to {} not sent: {error}", peer.short());
        }
    }

    /// Hands the core an event after the current turn.
    pub fn later(&self, event: Event<D>, ctx: &mut Context<Self>) {
        let nothing = fut::ready::<()>(());
        ctx.spawn(nothing.map(move |(), actor: &mut Self, ctx| actor.handle_event(event, ctx)));
    }

    fn turn(
        &mut self,
        name: &str,
        ctx: &mut Context<Self>,
        turn: impl FnOnce(&mut D::Core, Time, &mut Vec<<D::Core as Core>::Effect>),
    ) {
        let begun = Instant::now();
        let mut out = Vec::new();
        let reading = ClockReading { unix_ms: unix_ms(), running_ms: boot_ms() };
        let now = self.clock.now();
        self.core.read_clock(now, reading);
        let pause = self.cadence.paused().saturating_sub(self.known_pauses);
        if !pause.is_zero() {
            self.known_pauses += pause;
            self.core.resume(now, pause);
        }
        turn(&mut self.core, now, &mut out);
        for effect in out {
            D::perform(self, effect, ctx);
        }
        self.arm(ctx);
        let took = begun.elapsed();
        self.tally.turn(took, took > LONG);
        if took > LONG {
            log::debug!("a turn of {name} took {:.1} ms", took.as_secs_f64() * 1000.0);
        }
    }

    /// Arms the timer for the next wake of the core. A timer that ends a little too early is kept, because waking a
    /// core before its time does no harm.
    fn arm(&mut self, ctx: &mut Context<Self>) {
        let Some(next) = self.core.next_wake() else { return };
        if let Some((armed, handle)) = self.timer {
            if armed <= next && next.since(armed) <= EARLY_MAX {
                return;
            }
            ctx.cancel_future(handle);
        }
        let wait = next.since(self.clock.now());
        let wake = |actor: &mut Self, ctx: &mut Context<Self>| {
            actor.timer = None;
            actor.turn("a timer", ctx, |core, now, out| core.wake(now, out));
        };
        let handle = if D::WAKES_WHILE_IDLE && wait > IDLE_WAIT {
            run_after(ctx, wait, wake)
        } else {
            ctx.run_later(wait, wake)
        };
        self.timer = Some((next, handle));
    }
}

impl<D: Driver> Actor for CoreActor<D> {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Context<Self>) {
        ctx.set_mailbox_capacity(D::MAILBOX);
        D::started(self, ctx);
        self.arm(ctx);
    }

    fn stopped(&mut self, _: &mut Context<Self>) {
        self.lifeline.release();
    }
}

impl<D: Driver> Handler<Tell<D::Core>> for CoreActor<D> {
    type Result = ();

    fn handle(&mut self, Tell { event, link }: Tell<D::Core>, ctx: &mut Context<Self>) {
        match link {
            Some(LinkRef::Up(link)) => drop(self.links.insert(link.peer, link)),
            Some(LinkRef::Down(peer)) => drop(self.links.remove(&peer)),
            Some(LinkRef::From(peer, conn)) if !self.is_current(&peer, conn) => return,
            Some(LinkRef::From(..)) | None => {}
        }
        D::receive(self, event, ctx);
    }
}

impl<D: Driver> Handler<Configure> for CoreActor<D> {
    type Result = ();

    fn handle(&mut self, Configure(settings): Configure, ctx: &mut Context<Self>) {
        D::configure(self, &settings, ctx);
    }
}

impl<D: Driver> Handler<Stop> for CoreActor<D> {
    type Result = ();

    fn handle(&mut self, _: Stop, ctx: &mut Context<Self>) {
        ctx.stop();
    }
}

/// The name of an event, which a derived `Debug` writes first. The rest of the event is not formatted.
fn variant(event: &impl Debug) -> String {
    struct First(String);

    impl Write for First {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            if !self.0.is_empty() {
                return Err(fmt::Error);
            }
            self.0.push_str(text);
            Ok(())
        }
    }

    let mut name = First(String::new());
    // An error only means that formatting has ended after the name.
    let _ = write!(name, "{event:?}");
    name.0
}

#[cfg(test)]
mod tests {
    use kith_mesh::peers::Event;

    use super::*;

    #[test]
    fn an_event_is_named_without_its_fields() {
        assert_eq!(variant(&Event::Start), "Start");
        assert_eq!(variant(&Event::Health(3)), "Health");
        assert_eq!(variant(&Event::Leave { forget: true }), "Leave");
    }
}
