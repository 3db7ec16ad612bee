//! Streams that this node relays between two neighbors.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use actix::{AsyncContext, Context};
use kith_mesh::NodeId;
use kith_mesh::token_bucket::TokenBucket;
use kith_net::session::Clock;
use kith_streams::StreamTarget;
use kith_streams::forwarder::{Event, StreamHandle};
use parking_lot::Mutex;

use super::Forwarder;
use super::connections::News;
use crate::send::{send_unbounded, to as to_actor};

/// Limits the total speed of the streams that this node carries for others.
pub(super) struct CarryRate {
    clock: Clock,
    /// Bytes a second; 0: no limit.
    limit: AtomicU32,
    bucket: Mutex<TokenBucket>,
}

impl CarryRate {
    pub(super) fn new(clock: Clock, limit: u32) -> CarryRate {
        let bucket = Mutex::new(TokenBucket::new(limit, limit));
        CarryRate { clock, limit: AtomicU32::new(limit), bucket }
    }

    pub(super) fn set(&self, limit: u32) {
        if self.limit.swap(limit, Ordering::Relaxed) != limit {
            *self.bucket.lock() = TokenBucket::new(limit, limit);
        }
    }

    /// Waits until this many bytes may be passed on.
    async fn pace(&self, bytes: usize) {
        if self.limit.load(Ordering::Relaxed) == 0 {
            return;
        }
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        loop {
            let (now, next) = {
                let now = self.clock.now();
                let mut bucket = self.bucket.lock();
                if bucket.next_at(bytes) <= now {
                    bucket.charge(now, bytes);
                    return;
                }
                (now, bucket.next_at(bytes))
            };
            tokio::time::sleep(next.since(now) + Duration::from_millis(1)).await;
        }
    }
}

impl Forwarder {
    /// Passes a stream on to another node, both ways, until it ends.
    pub(super) fn pass_on(
        &mut self,
        handle: StreamHandle,
        next: NodeId,
        to: StreamTarget,
        ctx: &mut Context<Self>,
    ) {
        let Some(from) = self.opened.remove(&handle).map(|opened| opened.stream) else { return };
        let onward = self.links.get(&next).and_then(|link| link.lanes.streams().open(to));
        let Some(onward) = onward else {
            from.refuse(&format!("the connection to {} is gone", next.short()));
            return self.later(Event::Ended { handle }, ctx);
        };
        let (rate, counters) = (self.carry_rate.clone(), self.ports.counters.clone());
        let news = to_actor(&ctx.address());
        let task = async move {
            let allowed = async |bytes: usize| {
                rate.pace(bytes).await;
                counters.carried_bytes.add(bytes as u64);
            };
            let accepted = async {
                onward.accepted().await?;
                from.accept();
                io::Result::Ok(())
            };
            // Bytes are passed on at once, even before the far end has accepted the stream.
            let passed = tokio::try_join!(
                accepted,
                from.pass_on(&onward, &allowed),
                onward.pass_on(&from, &allowed),
            );
            if let Err(error) = passed {
                from.refuse(&error.to_string());
            }
            send_unbounded(&news, News::Ended { handle, outcome: Ok(()) });
        };
        self.spawn(task);
    }
}
