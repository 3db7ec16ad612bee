//! Serves one conversation of a member, or of a recovery, with a replica on this node. Rights are checked for each request.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use actix::{Message, Recipient};
use kith_folders::FolderId;
use kith_folders::replica::protocol::{
    Denial, GREETING_BYTES_MAX, Greeting, MESSAGE_BYTES_MAX, ReplicaRequest, ReplicaResponse,
    Right, binding,
};
use kith_folders::replica::record::LogHead;
use kith_folders::replica::{decode, encode};
use kith_mesh::access::Access;
use kith_mesh::{ConnId, NodeId};
use kith_net::replica::{GREETING_WITHIN, Messages, Throttle};
use kith_store::replicas::ReplicaStore;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::timeout;

use crate::hooks::{Dispatcher, Event};
use crate::messages::{ReplicaCalled, ReplicaCaller};
use crate::send::send_unbounded;
use crate::worker::Workers;

/// Maximum length of a request from a caller that may not write.
const READ_REQUEST_BYTES_MAX: usize = 128 << 10;

/// A conversation about this folder has ended.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Served(pub FolderId);

/// The parts of a replica's state whose change members are told.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Mark {
    declined: bool,
    /// The end of the log, the time of the last damage, and the policy; none if it does not work.
    summary: Option<(LogHead, u64, u64, Option<u64>)>,
}

impl Mark {
    pub fn of(store: &ReplicaStore, folder: &FolderId) -> Mark {
        let Some(row) = store.row(folder) else { return Mark::default() };
        let summary = row.condition.and_then(Result::ok);
        Mark {
            declined: row.hosted.declined,
            summary: summary.map(|it| (it.head, it.damaged_ms, it.keep_s, it.max_bytes)),
        }
    }
}

type User = (FolderId, NodeId, ConnId);

/// Who has used a replica on which link, and the last state that each was told of.
#[derive(Clone, Default)]
pub(super) struct Users(Arc<Mutex<BTreeMap<User, Mark>>>);

impl Users {
    pub fn lock(&self) -> MutexGuard<'_, BTreeMap<User, Mark>> {
        self.0.lock()
    }
}

pub(super) struct Server {
    pub me: NodeId,
    /// It closes when the actor ends.
    pub access: watch::Receiver<Arc<Access>>,
    pub store: ReplicaStore,
    pub workers: Workers<ReplicaStore>,
    pub users: Users,
    pub hooks: Dispatcher,
    pub throttle: Arc<Throttle>,
    pub served: Recipient<Served>,
    pub _slot: OwnedSemaphorePermit,
}

impl Server {
    pub async fn serve(self, call: ReplicaCalled) {
        let mut access = self.access.clone();
        let mut used = None;
        tokio::select! {
            // A caller ends its conversation by dropping the stream, so an error is the usual end.
            ended = self.converse(call, &mut used) => log::trace!("a conversation with a replica has ended: {ended:?}"),
            () = async { while access.changed().await.is_ok() {} } => {}
        }
        if let Some(folder) = used {
            send_unbounded(&self.served, Served(folder));
        }
    }

    async fn converse(&self, call: ReplicaCalled, used: &mut Option<FolderId>) -> io::Result<()> {
        let member = call.member();
        let bound = match call.caller {
            ReplicaCaller::Member(peer, _) => binding(&peer, &self.me),
            ReplicaCaller::Recovery(exporter) => exporter.to_vec(),
        };
        let mut messages = Messages { stream: call.stream, throttle: self.throttle.clone() };
        let greeting = timeout(GREETING_WITHIN, messages.read(GREETING_BYTES_MAX)).await??;
        let greeting = decode(&greeting)
            .filter(|greeting: &Greeting| greeting.is_proved(&bound))
            .ok_or(io::ErrorKind::InvalidData)?;
        let mut admitted = self.admit(&greeting, member).await?;
        while let Ok((folder, right)) = admitted {
            *used = Some(folder);
            let request = messages
                .read(if right.writes() { MESSAGE_BYTES_MAX } else { READ_REQUEST_BYTES_MAX })
                .await?;
            admitted = self.right(&greeting, member);
            if let Ok((_, right)) = admitted {
                messages.write(&self.answer(folder, right, member, request).await?).await?;
            }
        }
        if let Err(denial) = admitted {
            messages.write(&encode(&ReplicaResponse::Denied(denial))).await?;
        }
        // Closing now could discard the answer.
        timeout(GREETING_WITHIN, tokio::io::copy(&mut messages.stream, &mut tokio::io::sink()))
            .await?
            .map(drop)
    }

    fn right(
        &self,
        greeting: &Greeting,
        member: Option<(NodeId, ConnId)>,
    ) -> Result<(FolderId, Right), Denial> {
        match member {
            Some((peer, _)) => greeting.right(&self.access.borrow(), &self.me, peer),
            None => self
                .store
                .folder_of_code(&greeting.key)
                .map(|folder| (folder, Right::Recover))
                .ok_or(Denial::NoAccess),
        }
    }

    /// Checks a greeting, and notes the offer that a writer's greeting is.
    async fn admit(
        &self,
        greeting: &Greeting,
        member: Option<(NodeId, ConnId)>,
    ) -> io::Result<Result<(FolderId, Right), Denial>> {
        let admitted = self.right(greeting, member);
        let (Ok((folder, right)), Some((peer, conn))) = (admitted.clone(), member) else {
            return Ok(admitted);
        };
        self.users
            .lock()
            .entry((folder, peer, conn))
            .or_insert_with(|| Mark::of(&self.store, &folder));
        let listed =
            self.access.borrow().replicas().find(|(of, id, _)| *of == folder.0 && *id == self.me);
        let Some((.., keys)) = listed.filter(|_| right.writes()) else { return Ok(admitted) };
        let name = greeting.name.clone();
        let greeted = self
            .workers
            .lane(folder)
            .call(move |store| store.greeted(folder, &name, peer, keys.recovery));
        let is_new = greeted.await.map_err(io::Error::other)?;
        if is_new == Ok(true) {
            self.hooks.emit(Event::folder_offered(&self.hooks.node(peer), &greeting.name));
        }
        Ok(is_new.and(admitted))
    }

    async fn answer(
        &self,
        folder: FolderId,
        right: Right,
        member: Option<(NodeId, ConnId)>,
        request: Vec<u8>,
    ) -> io::Result<Vec<u8>> {
        let users = self.users.clone();
        let answered = self.workers.lane(folder).call(move |store| {
            let request = decode(&request);
            let appends = matches!(request, Some(ReplicaRequest::Append(_)));
            let response = request.map_or(ReplicaResponse::Denied(Denial::Invalid), |request| {
                store.answer(folder, request, right)
            });
            if let (true, ReplicaResponse::Summary(summary), Some((peer, conn))) =
                (appends, &response, member)
            {
                // A member needs no news of its own record.
                let mut users = users.lock();
                let told =
                    users.get_mut(&(folder, peer, conn)).and_then(|mark| mark.summary.as_mut());
                told.into_iter().for_each(|(head, ..)| *head = summary.head);
            }
            encode(&response)
        });
        answered.await.map_err(io::Error::other)
    }
}
