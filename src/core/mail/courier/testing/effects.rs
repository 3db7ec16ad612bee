//! Performs the effects of the couriers in virtual time.

use std::sync::Arc;
use std::time::Duration;

use super::{Due, Load, World, ms, pair};
use crate::event::{Effect, Event};
use crate::frame::MailFrame;
use crate::rows::{ChangeOutcome, MailChange};
use crate::work::{Payload, PeelResult, SealJob, SealedPacket, Sealer};

impl World {
    /// Performs the effects of a node, and arms its timer again.
    pub(super) fn perform(&mut self, n: usize, out: Vec<Effect>) {
        for effect in out {
            self.effect(n, effect);
        }
        if self.nodes[n].core.is_some() {
            self.law_memory(n);
            self.arm(n);
        }
    }

    fn effect(&mut self, n: usize, effect: Effect) {
        match effect {
            Effect::SendPacket { peer, number, packet, relayed } => {
                if self.rng.below(1000) < self.weather.full_permille {
                    let event = Event::LaneFull { peer, number, packet, relayed };
                    return self.tell(n, Duration::from_micros(100), event);
                }
                if self.rng.below(1000) < self.weather.loss_permille {
                    return self.log(|| format!("n{n}: packet {number} is lost"));
                }
                let delay = self.between(self.weather.delay);
                let me = super::id(n);
                self.over(n, &peer, delay, Event::Packet { peer: me, number, packet });
            }
            Effect::Send { peer, frame } => {
                let Some(&to) = self.by_id.get(&peer) else { return };
                self.log(|| format!("n{n} -> n{to}: {}", frame_name(&frame)));
                self.nodes[n].frames.push((peer, frame.clone()));
                let delay = self.between(self.weather.delay);
                let until = self.frames_until.entry((n, to)).or_default();
                // The frames of a link arrive in order.
                *until = (*until).max(self.now + delay);
                let delay = until.since(self.now);
                let me = super::id(n);
                self.over(n, &peer, delay, Event::FromPeer { peer: me, frame });
            }
            Effect::Seal { job, mut seal } => {
                if let crate::work::Payload::Letter { kind, .. } = &mut seal.what
                    && self.unordered
                    && kind.sequence().is_some()
                {
                    *kind = crate::seal::ContentKind::Text;
                }
                self.law_wrap(n, &seal);
                let result = self.with_sealer(n, |sealer| sealer.wrap(&seal));
                self.log_wrap(n, &seal, &result);
                let work = self.between(self.weather.work);
                self.tell(n, work, Event::Sealed { job, result });
            }
            Effect::Peel { job, peel } => {
                let opened = self.with_sealer(n, |sealer| sealer.peel(peel));
                self.log(|| format!("n{n} peels: {}", kind(&opened)));
                let work = self.between(self.weather.work);
                self.tell(n, work, Event::Peeled { job, opened });
            }
            Effect::Persist { write, change } => {
                self.nodes[n].queued.push((write, change));
                if self.nodes[n].committing.is_empty() {
                    self.begin_commit(n);
                }
            }
            Effect::LoadBody(id) => self.load(n, Load::Body(id)),
            Effect::LoadKept { reader, but, bytes } => {
                self.load(n, Load::Kept { reader, but, bytes });
            }
            Effect::LoadCopies { peer, reader, tokens, bytes } => {
                self.load(n, Load::Copies { peer, reader, tokens, bytes });
            }
            Effect::NeedLink(peer) => {
                let Some(&b) = self.by_id.get(&peer) else { return };
                self.log(|| format!("n{n} needs a link to n{b}"));
                let delay = self.between(self.weather.delay) * 3;
                self.plan(self.now + delay, Due::Link { a: n, b });
            }
            Effect::Publish(bytes) => {
                self.log(|| format!("n{n} publishes new keys"));
                self.nodes[n].published = bytes;
                self.news();
            }
            Effect::Pushed { ask, result } => {
                self.laws.asked.remove(&ask);
                self.law_acknowledged(n, &result);
                self.nodes[n].pushed.insert(ask, result);
            }
            Effect::Deleted { ask, result } => {
                self.log(|| format!("n{n} deletes: {result:?}"));
                self.nodes[n].deleted.insert(ask, result);
            }
            Effect::Withdrawn { from } => {
                self.log(|| format!("n{n} deletes what {} has withdrawn", from.short()));
            }
            Effect::Received { id, from } => self.law_came(n, from, id),
            Effect::StateChanged { id, to, state, why } => {
                self.log(|| format!("n{n}: {id:?} is {state:?} {why}"));
                self.law_turned(n, id, to, state);
                self.nodes[n].turned.insert(id, state);
            }
            Effect::Clock(text) => {
                self.log(|| format!("n{n}'s clock: {text:?}"));
                self.nodes[n].clock_wrong = text;
            }
            Effect::Notice(text) => {
                self.log(|| format!("n{n} says: {text}"));
                self.nodes[n].notices.push(text);
            }
        }
    }

    fn with_sealer<T>(&mut self, n: usize, act: impl FnOnce(&dyn Sealer) -> T) -> T {
        let sealer = self.nodes[n].sealer.take().expect("each has one");
        let result = act(&*sealer);
        self.nodes[n].sealer = Some(sealer);
        result
    }

    fn log_wrap(&mut self, n: usize, wrap: &SealJob, result: &Result<Vec<SealedPacket>, String>) {
        let routes: Vec<Vec<String>> = (wrap.parts.iter())
            .map(|part| part.route.iter().map(|hop| self.name(&hop.id)).collect())
            .collect();
        let what = match &wrap.what {
            Payload::Letter { kind, id, .. } => format!("{kind:?} {id:?}"),
            Payload::Reply { word, .. } => format!("{word:?}"),
        };
        let failed = result.as_ref().err();
        self.log(|| format!("n{n} wraps by {routes:?} ({failed:?}): {what}"));
    }

    fn over(&mut self, n: usize, peer: &super::NodeId, delay: Duration, event: Event) {
        let Some(&to) = self.by_id.get(peer) else { return };
        if let Some(&epoch) = self.links.get(&pair(n, to)) {
            self.plan(self.now + delay, Due::Over { from: n, to, epoch, event });
        }
    }

    // ---- the disk ----

    fn begin_commit(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        node.committing = std::mem::take(&mut node.queued);
        if node.committing.is_empty() {
            return;
        }
        let boot = node.boot;
        let long = self.between(self.weather.disk);
        self.plan(self.now + long, Due::Commit { node: n, boot });
    }

    /// Ends a commit: all changes of the batch are on the disk, or none.
    pub(super) fn committed(&mut self, n: usize) {
        let batch = std::mem::take(&mut self.nodes[n].committing);
        let mut results = Vec::with_capacity(batch.len());
        for (write, change) in batch {
            let outcome = match self.nodes[n].disk.fails {
                true => Err("no space left".to_owned()),
                false => Ok(self.apply(n, change)),
            };
            results.push((write, outcome));
        }
        self.begin_commit(n);
        self.give(n, Event::Persisted(results));
    }

    /// A crash during a commit: the batch is on the disk or lost, by chance.
    pub(super) fn torn(&mut self, n: usize) {
        let batch = std::mem::take(&mut self.nodes[n].committing);
        self.nodes[n].queued.clear();
        if !self.nodes[n].disk.fails && self.rng.below(2) == 0 {
            for (_, change) in batch {
                self.apply(n, change);
            }
        }
    }

    fn apply(&mut self, n: usize, change: MailChange) -> ChangeOutcome {
        if self.trace {
            self.log(|| format!("n{n} has on its disk: {}", short(&format!("{change:?}"))));
        }
        self.nodes[n].disk.apply(change)
    }

    fn load(&mut self, n: usize, what: Load) {
        let (boot, long) = (self.nodes[n].boot, self.between(self.weather.disk));
        self.plan(self.now + long, Due::Load { node: n, boot, what });
    }

    pub(super) fn loaded(&mut self, n: usize, what: Load) {
        let disk = &self.nodes[n].disk;
        let event = match what {
            Load::Body(letter) => Event::BodyLoaded { letter, body: disk.body(&letter) },
            Load::Kept { reader, but, bytes } => {
                let (letters, more) = disk.load(&reader, &but, bytes);
                Event::KeptLoaded { reader, letters, more }
            }
            Load::Copies { peer, reader, tokens, bytes } => {
                Event::CopiesLoaded { peer, reader, letters: disk.copies(&reader, &tokens, bytes) }
            }
        };
        self.give(n, event);
    }

    // ---- the network ----

    /// Plans a new view for all nodes, because the network has changed.
    pub fn news(&mut self) {
        if !std::mem::replace(&mut self.news_planned, true) {
            self.plan(self.now + ms(10), Due::News);
        }
    }

    pub(super) fn spread_news(&mut self) {
        self.news_planned = false;
        let view = Arc::new(self.view());
        for n in 0..self.nodes.len() {
            // Views arrive in order.
            let at = self.now + self.between(self.weather.news);
            let at = at.max(self.nodes[n].news_until);
            self.nodes[n].news_until = at;
            let view = if self.members.is_some() { self.directory(n, &view) } else { view.clone() };
            self.tell(n, at.since(self.now), Event::Graph(view));
        }
    }
}

fn kind(opened: &PeelResult) -> String {
    match opened {
        PeelResult::Forward { next, .. } => format!("for {}", next.short()),
        PeelResult::Letter { letter, .. } => {
            format!("{:?} {:?}", letter.inner.kind, letter.inner.id)
        }
        PeelResult::Store { .. } => "to be kept".into(),
        PeelResult::Reply { .. } => "an answer".into(),
        PeelResult::Bad(bad) => format!("{bad:?}"),
    }
}

fn frame_name(frame: &MailFrame) -> String {
    match frame {
        MailFrame::Fetch { but } => format!("Fetch but {}", but.len()),
        MailFrame::Fetched { tokens } => format!("Fetched {}", tokens.len()),
        other => short(&format!("{other:?}")),
    }
}

fn short(text: &str) -> String {
    text.chars().take(120).collect()
}
