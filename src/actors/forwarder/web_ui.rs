//! Access to this node's web UI through the mesh: keeps the grants, and hands admitted connections to the control API.

use std::sync::Arc;

use actix::{AsyncContext, Context, Handler, ResponseFuture, WrapFuture};
use kith_mesh::NodeId;
use kith_net::tunnel::pipe;
use kith_store::random_secret;
use kith_store::state_dir::StateDir;
use kith_store::web_grants::{WebGrant, WebGrants, WebGrantsFile};
use kith_streams::forwarder::{Event, NOT_GRANTED, StreamHandle};
use tokio::sync::mpsc;

use super::Forwarder;
use super::connections::Origin;
use crate::messages::{Refused, WebUiAccess, WebUiConnection};

const GRANTS_MAX: usize = 256;
/// Maximum number of connections of one node to the web UI.
const CONNECTIONS_MAX: usize = 128;

pub(super) struct WebUi {
    grants: WebGrants,
    /// The file, or why it cannot be used. There is none if state is in memory only.
    file: Option<Result<Arc<WebGrantsFile>, Refused>>,
    revision: u64,
    /// The queue of the control API, once that runs.
    server: Option<mpsc::Sender<WebUiConnection>>,
}

impl WebUi {
    pub(super) fn load(state: Option<Arc<StateDir>>) -> WebUi {
        let (file, grants) = match state.map(WebGrantsFile::open) {
            Some(Ok((file, grants))) => (Some(Ok(Arc::new(file))), grants),
            Some(Err(error)) => {
                log::error!("no other node can open the web UI: {error}");
                (Some(Err(Refused { why: error.to_string() })), WebGrants::new())
            }
            None => (None, WebGrants::new()),
        };
        WebUi { grants, file, revision: 0, server: None }
    }

    /// Fails while the file is damaged.
    fn check(&self) -> Result<(), Refused> {
        self.file.clone().transpose().map(drop)
    }

    /// Writes the grants on another thread.
    fn write(&mut self) -> impl Future<Output = Result<(), Refused>> + use<> {
        self.revision += 1;
        let revision = self.revision;
        let grants = self.grants.clone();
        let file = self.file.clone().and_then(Result::ok);
        let write =
            file.map(|file| tokio::task::spawn_blocking(move || file.write(revision, &grants)));
        async move {
            let Some(write) = write else { return Ok(()) };
            let error = match write.await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            };
            let why = format!(
                "the change applies only until kith stops, because it was not saved: {error}"
            );
            Err(Refused { why })
        }
    }
}

impl Forwarder {
    /// Deletes the grants of banned and removed nodes, so that lifting a ban restores neither access nor sessions.
    /// Unlike an offer, a grant does not pass to a replacement: an admin could otherwise take control of this node.
    pub(super) fn review_grants(&mut self, ctx: &mut Context<Self>) {
        let access = self.core.access().clone();
        let granted = self.web_ui.grants.keys().copied();
        let ended: Vec<NodeId> =
            granted.filter(|id| access.banned.contains(id) || access.is_removed(id)).collect();
        for peer in &ended {
            self.revoke(*peer);
        }
        if !ended.is_empty() {
            let written = self.web_ui.write();
            let report = async {
                if let Err(refused) = written.await {
                    log::warn!("revoking web UI access: {}", refused.why);
                }
            };
            ctx.spawn(report.into_actor(self));
        }
        self.apply_grants(ctx);
    }

    /// Gives the grants to the core, but not before it knows which nodes are banned or removed.
    fn apply_grants(&mut self, ctx: &mut Context<Self>) {
        if self.has_access {
            let nodes = self.web_ui.grants.keys().copied().collect();
            self.handle_event(Event::WebUiGrants(nodes), ctx);
        }
    }

    fn grant(&mut self, peer: NodeId) -> Result<(), Refused> {
        let denied = self.core.access().check(&peer);
        denied.map_err(|reason| Refused { why: reason.to_string() })?;
        if self.web_ui.grants.contains_key(&peer) {
            return Ok(());
        }
        if self.web_ui.grants.len() >= GRANTS_MAX {
            return Err(Refused { why: format!("the limit of {GRANTS_MAX} grants is reached") });
        }
        let random = random_secret().map_err(|error| Refused { why: error.to_string() })?;
        let serial = i64::from_le_bytes(std::array::from_fn(|index| random[index]));
        self.web_ui.grants.insert(peer, serial);
        log::info!(peer:%; "granted web UI access to {}", self.describe(&peer));
        Ok(())
    }

    fn revoke(&mut self, peer: NodeId) {
        if self.web_ui.grants.remove(&peer).is_some() {
            log::info!(peer:%; "revoked the web UI access of {}", self.describe(&peer));
        }
    }

    /// Hands a stream that the core has admitted to the control API.
    pub(super) fn connect_web_ui(&mut self, handle: StreamHandle, ctx: &mut Context<Self>) {
        let Some(node) = self.opened.get(&handle).map(|opened| opened.peer) else { return };
        match self.hand_to_server(node) {
            Ok(end) => self.connect_within(handle, Origin::LocalWebUi(node), end, ctx),
            Err(why) => {
                self.refuse(handle, why);
                self.later(Event::Ended { handle }, ctx);
            }
        }
    }

    fn hand_to_server(&self, node: NodeId) -> Result<pipe::PipeEnd, &'static str> {
        let serial = *self.web_ui.grants.get(&node).ok_or(NOT_GRANTED)?;
        if self.connections.count(|origin| origin == Origin::LocalWebUi(node)) >= CONNECTIONS_MAX {
            return Err("this node has too many connections to that web UI");
        }
        let (end, sender, receiver) = pipe::pipe();
        let connection = WebUiConnection { grant: WebGrant { node, serial }, sender, receiver };
        let sent = self.web_ui.server.as_ref().and_then(|queue| queue.try_send(connection).ok());
        sent.map(|()| end).ok_or("its web UI is starting or busy")
    }
}

impl Handler<WebUiAccess> for Forwarder {
    type Result = ResponseFuture<Result<Vec<NodeId>, Refused>>;

    fn handle(&mut self, request: WebUiAccess, ctx: &mut Context<Self>) -> Self::Result {
        let changes = matches!(request, WebUiAccess::Grant(_) | WebUiAccess::Revoke(_));
        let result = match request {
            WebUiAccess::List => self.web_ui.check(),
            WebUiAccess::Grant(peer) => self.web_ui.check().and_then(|()| self.grant(peer)),
            WebUiAccess::Revoke(peer) => self.web_ui.check().map(|()| self.revoke(peer)),
            WebUiAccess::Serve(queue) => {
                self.web_ui.server = Some(queue);
                Ok(())
            }
        };
        self.apply_grants(ctx);
        let written = (changes && result.is_ok()).then(|| self.web_ui.write());
        let nodes = self.web_ui.grants.keys().copied().collect();
        Box::pin(async move {
            if let Some(written) = written {
                written.await?;
            }
            result.map(|()| nodes)
        })
    }
}
