//! The two ways to send a message without waiting. Actix's `do_send` ignores the limit of a mailbox, so only this file
//! may use it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use actix::dev::ToEnvelope;
use actix::{Actor, Addr, ArbiterHandle, Context, Handler, Message, Recipient};
use parking_lot::Mutex;

/// The size of a mailbox until its actor has started, as in actix.
const FIRST_CAPACITY: usize = 16;

/// Minimum time between two log lines about losses. Peers can cause losses, and must not flood the log.
const TELL_EVERY: Duration = Duration::from_secs(1);

/// The number of messages that were lost by all daemons of this process.
static LOST: AtomicU64 = AtomicU64::new(0);

/// How many messages were lost in this process since it began, because a mailbox was full or its actor gone.
pub fn lost() -> u64 {
    LOST.load(Ordering::Relaxed)
}

/// Sends a message if the mailbox has room. Otherwise the message is lost, and the log says so.
pub fn try_send<M>(to: &Recipient<M>, message: M)
where
    M: Message + Send + 'static,
    M::Result: Send,
{
    if let Err(error) = to.try_send(message) {
        LOST.fetch_add(1, Ordering::Relaxed);
        log_loss(std::any::type_name::<M>(), &error);
    }
}

fn log_loss(message: &str, error: &dyn std::fmt::Display) {
    /// The time of the last log line about a loss, and the number of losses since then.
    static TOLD: Mutex<(Option<Instant>, u64)> = Mutex::new((None, 0));
    let mut lost = TOLD.lock();
    if lost.0.is_some_and(|at| at.elapsed() < TELL_EVERY) {
        lost.1 += 1;
        return;
    }
    let untold = std::mem::replace(&mut *lost, (Some(Instant::now()), 0)).1;
    drop(lost);
    log::warn!("{message} was dropped: {error} ({untold} more since the last report)");
}

/// Sends a message even if the mailbox is full. This is only for messages that must arrive, and whose number has
/// another limit: the number of links and actors, or the number of chunks in the lanes.
#[expect(clippy::disallowed_methods, reason = "the one place where the bound may be passed")]
pub fn send_unbounded<M>(to: &Recipient<M>, message: M)
where
    M: Message + Send + 'static,
    M::Result: Send,
{
    to.do_send(message);
}

/// An actor's address as the recipient of one kind of message.
pub fn to<A, M>(addr: &Addr<A>) -> Recipient<M>
where
    A: Actor + Handler<M>,
    A::Context: ToEnvelope<A, M>,
    M: Message + Send + 'static,
    M::Result: Send,
{
    addr.clone().recipient()
}

/// The address of an actor that is yet to be built, and the function that starts it on another
/// thread.
pub(super) fn reserve<A: Actor<Context = Context<A>> + Send>(
    thread: &ArbiterHandle,
) -> (Addr<A>, impl FnOnce(A) + use<A>) {
    let (sender, receiver) = actix::dev::channel::channel(FIRST_CAPACITY);
    let thread = thread.clone();
    let start = move |actor| {
        // If the thread has ended, the actor's lifeline reports that.
        thread.spawn_fn(move || drop(Context::with_receiver(receiver).run(actor)));
    };
    (Addr::new(sender), start)
}
