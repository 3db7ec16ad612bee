//! Reads the member list, and finds the device that a request names.

use kith_actors::messages::{self, MembersWanted, PeersWanted};
use kith_members::ListReport;
use kith_mesh::NodeId;
use kith_text::typed::bare;
use serde::Deserialize;

use super::context::ApiContext;
use super::failure::Failure;
use super::resolve_node;

/// Finds the node that `text` names. The registry also knows nodes that are not in the graph, such as banned nodes.
pub(crate) async fn named(context: &ApiContext, text: &str) -> Result<NodeId, Failure> {
    let rows = context.ask(PeersWanted).await?;
    let known = resolve_node::known(&context.view(), &rows);
    match resolve_node::resolve(text, &known) {
        Err(error @ resolve_node::NodeLookupError::Nobody) => {
            // The member list also knows former names, and members that this node has never met.
            let listed = member_list(context).await?.access.member_named(bare(text));
            listed.ok_or_else(|| Failure::who(text, error))
        }
        found => found.map_err(|error| Failure::who(text, error)),
    }
}

/// Like [`named`], but refuses this node itself. `verb` names the action in the error.
pub(crate) async fn other(context: &ApiContext, text: &str, verb: &str) -> Result<NodeId, Failure> {
    let peer = named(context, text).await?;
    if peer == context.facts.id { Err(itself(context, verb)) } else { Ok(peer) }
}

pub(crate) fn itself(context: &ApiContext, verb: &str) -> Failure {
    let why = messages::Refused { why: "that is this node".into() };
    Failure::refused(&format!("cannot {verb} {}", context.view().name(&context.facts.id)), why)
}

/// The path parameter that selects a node.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Path))]
pub(crate) struct Named {
    /// Id, beginning of an id (8 digits or more), label or `IP:port`.
    pub who: String,
}

pub async fn member_list(context: &ApiContext) -> Result<ListReport, Failure> {
    context.ask(MembersWanted).await
}
