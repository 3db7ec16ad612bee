//! Sends the paced files and saves the state before the daemon stops.

use std::time::Duration;

use actix::{AsyncContext, Context, Handler};
use kith_folders::FolderId;
use kith_folders::event::Event;
use kith_mesh::Time;
use kith_text::{ITEMS_NAMED, first_few, quantity};

use super::super::messages::FlushFolders;
use super::Folders;
use super::commands::Caller;
use super::requests::Later;

const POLL: Duration = Duration::from_millis(10);
/// How long the last save is waited for.
const SAVE_AWAITED: Duration = Duration::from_millis(300);

/// A request that is under way.
struct Flush {
    paced: Vec<FolderId>,
    until: Time,
    caller: Caller<Vec<String>>,
}

impl Flush {
    fn await_members(mut self, actor: &mut Folders, ctx: &mut Context<Folders>) {
        let now = actor.now();
        let rows = actor.core.rows(now);
        let is_sending =
            rows.iter().any(|row| self.paced.contains(&row.folder) && row.is_sending());
        if is_sending && now < self.until {
            ctx.run_later(POLL, |actor, ctx| self.await_members(actor, ctx));
            return;
        }
        actor.handle_event(Event::Flush, ctx);
        self.until = now + SAVE_AWAITED;
        self.await_disk(actor, ctx);
    }

    fn await_disk(self, actor: &mut Folders, ctx: &mut Context<Folders>) {
        if !actor.writing.is_empty() && actor.now() < self.until {
            ctx.run_later(POLL, |actor, ctx| self.await_disk(actor, ctx));
            return;
        }
        let rows = actor.core.rows(actor.now());
        let left = rows.iter().filter(|row| !row.members.is_empty()).filter_map(|row| {
            let name = actor.name_of(row.folder);
            if row.safety.only_here > 0 {
                let files = quantity(row.safety.only_here, "file");
                let paths = &row.safety.only_here_paths;
                let shown = paths.len().min(ITEMS_NAMED).min(row.safety.only_here as usize);
                let named = first_few(&paths[..shown]);
                Some(format!("{name}: no other device has confirmed {files}, such as {named}"))
            } else {
                let is_unread = row.scanned && row.unpublished.since_ms.is_some();
                is_unread.then(|| format!("{name}: the last saves were not sent"))
            }
        });
        self.caller.answer(Ok(left.collect()));
    }
}

impl Handler<FlushFolders> for Folders {
    type Result = Later<Vec<String>>;

    fn handle(&mut self, message: FlushFolders, ctx: &mut Context<Self>) -> Self::Result {
        let (caller, later) = Caller::new();
        self.take_notices(ctx);
        let paced = self.core.paced();
        self.handle_event(Event::Flush, ctx);
        Flush { paced, until: self.now() + message.within, caller }.await_members(self, ctx);
        later
    }
}
