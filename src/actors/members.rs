//! The Members actor: the actor around [`kith_members`].

use std::collections::BTreeMap;
use std::sync::Arc;

use actix::{
    ActorFutureExt, AsyncContext, Context, Handler, MessageResult, ResponseFuture, WrapFuture,
};
use kith_core::wire::Frame;
use kith_core::wiring;
use kith_health::Kind;
use kith_members::frame::Rejection;
use kith_members::statement::Signed;
use kith_members::{
    CommandOutcome, Effect, Event, ListRefusal, Members as MembersCore, SavedMembers,
};
use kith_mesh::view::View;
use kith_settings::Settings;
use kith_store::members::MemberStore;
use kith_text::tame;
use tokio::sync::{oneshot, watch};

use super::core_actor::{CoreActor, Driver};
use super::cores::Cores;
use super::messages::{
    ChangeMembers, MayJoin, MembersWanted, Redeem, Refused, StatementsWanted, SummaryWanted,
};
use crate::alarms::{Alarms, Topic};

/// Maximum width of a line in the log.
const NOTICE_COLUMNS: usize = 240;

pub struct Ports {
    pub cores: Cores,
    /// The graph, whose cards show who has which list.
    pub graph: watch::Receiver<Arc<View>>,
    /// The disk.
    pub store: MemberStore,
    /// Shows the problems of the list.
    pub alarms: Alarms,
}

pub type Members = CoreActor<MembersDriver>;

type Redeemed = Result<Option<Vec<Signed>>, Rejection>;

/// The state that this actor keeps beside its core. The core answers each job, and limits their number.
pub struct MembersDriver {
    ports: Ports,
    /// The setting of global discovery at the start.
    discovery_choice: Option<bool>,
    last_job: u64,
    commands: BTreeMap<u64, oneshot::Sender<Result<CommandOutcome, ListRefusal>>>,
    newcomers: BTreeMap<u64, oneshot::Sender<Redeemed>>,
}

impl MembersDriver {
    pub fn new(ports: Ports, settings: &Settings) -> MembersDriver {
        MembersDriver {
            ports,
            discovery_choice: settings.network.discovery.global.choice(),
            last_job: 0,
            commands: BTreeMap::new(),
            newcomers: BTreeMap::new(),
        }
    }

    fn next_job(&mut self) -> u64 {
        self.last_job += 1;
        self.last_job
    }
}

impl Members {
    /// Hands the core the graph, now and after each change.
    fn follow_graph(&mut self, ctx: &mut Context<Self>) {
        let graph = self.ports.graph.borrow_and_update().clone();
        self.handle_event(Event::Graph(graph), ctx);
        self.show_problems();
        let mut graph = self.ports.graph.clone();
        let changed = async move { graph.changed().await };
        ctx.spawn(changed.into_actor(self).map(|changed, actor, ctx| {
            // An error means that the daemon stops.
            if changed.is_ok() {
                actor.follow_graph(ctx);
            }
        }));
    }

    fn show_problems(&self) {
        let problems = self.core.problems();
        if problems.is_empty() {
            self.ports.alarms.clear(Topic::Members);
        } else {
            self.ports.alarms.raise(Topic::Members, Kind::MemberList, problems.join("; "));
        }
    }

    fn save(&self, saved: Box<SavedMembers>, ctx: &mut Context<Self>) {
        let store = self.ports.store.clone();
        let write = tokio::task::spawn_blocking(move || {
            store.save(&saved).map_err(|error| error.to_string())
        });
        ctx.spawn(write.into_actor(self).map(|written, actor, ctx| {
            let written = written.unwrap_or_else(|error| Err(error.to_string()));
            actor.handle_event(Event::Saved(written), ctx);
            actor.show_problems();
        }));
    }
}

impl Driver for MembersDriver {
    type Core = MembersCore;
    /// While the mailbox is full, links are not read.
    const MAILBOX: usize = 256;

    fn started(actor: &mut Members, ctx: &mut Context<Members>) {
        actor.follow_graph(ctx);
        actor.handle_event(Event::DiscoveryChoice(actor.discovery_choice), ctx);
    }

    fn configure(actor: &mut Members, settings: &Settings, ctx: &mut Context<Members>) {
        actor.handle_event(Event::DiscoveryChoice(settings.network.discovery.global.choice()), ctx);
    }

    fn perform(actor: &mut Members, effect: Effect, ctx: &mut Context<Members>) {
        match effect {
            Effect::Send { peer, frame } => {
                actor.tell_peer(&peer, "members", &Frame::Members(frame))
            }
            Effect::Save(saved) => actor.save(saved, ctx),
            Effect::Answer { job, result } => {
                if let Some(caller) = actor.commands.remove(&job) {
                    // The caller may have stopped waiting.
                    drop(caller.send(result));
                }
            }
            Effect::Redeemed { job, result } => {
                if let Some(connection) = actor.newcomers.remove(&job) {
                    // The newcomer may have gone.
                    drop(connection.send(result));
                }
            }
            Effect::Notice(text) => log::info!("{}", tame(&text, NOTICE_COLUMNS)),
            Effect::Enforce { .. } | Effect::Tags(_) | Effect::NeedLink(_) | Effect::Awaited(_) => {
                actor.ports.cores.tell(wiring::members(effect));
            }
        }
    }
}

impl Handler<ChangeMembers> for Members {
    type Result = ResponseFuture<Result<CommandOutcome, Refused>>;

    fn handle(
        &mut self,
        ChangeMembers(command): ChangeMembers,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        let job = self.next_job();
        let (caller, answer) = oneshot::channel();
        self.commands.insert(job, caller);
        self.handle_event(Event::Command { job, command }, ctx);
        Box::pin(async move {
            let result = answer.await.map_err(|_| Refused { why: "kith is stopping".into() })?;
            result.map_err(|refusal| Refused { why: refusal.to_string() })
        })
    }
}

impl Handler<Redeem> for Members {
    type Result = ResponseFuture<Redeemed>;

    fn handle(
        &mut self,
        Redeem { newcomer, request }: Redeem,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        let job = self.next_job();
        let (connection, answer) = oneshot::channel();
        self.newcomers.insert(job, connection);
        self.handle_event(Event::Redeem { job, newcomer, request }, ctx);
        Box::pin(async move { answer.await.unwrap_or(Err(Rejection::Offline)) })
    }
}

impl Handler<MayJoin> for Members {
    type Result = bool;

    fn handle(&mut self, MayJoin(id): MayJoin, _: &mut Context<Self>) -> bool {
        self.core.may_join(&id)
    }
}

impl Handler<MembersWanted> for Members {
    type Result = MessageResult<MembersWanted>;

    fn handle(&mut self, _: MembersWanted, _: &mut Context<Self>) -> Self::Result {
        MessageResult(self.core.report(self.now()))
    }
}

impl Handler<SummaryWanted> for Members {
    type Result = MessageResult<SummaryWanted>;

    fn handle(&mut self, _: SummaryWanted, _: &mut Context<Self>) -> Self::Result {
        MessageResult(self.core.summary().cloned())
    }
}

impl Handler<StatementsWanted> for Members {
    type Result = MessageResult<StatementsWanted>;

    fn handle(&mut self, wanted: StatementsWanted, _: &mut Context<Self>) -> Self::Result {
        MessageResult(self.core.statements_for(wanted.peer, &wanted.theirs))
    }
}
