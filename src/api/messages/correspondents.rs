//! Resolves the nodes that requests about letters name, and finds the labels of senders and readers.

use std::net::IpAddr;
use std::time::Duration;

use kith_actors::messages::{Connect, PeerRow, PeersWanted, PinsWanted, Refused};
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_text::program::KITH;
use kith_text::typed::bare;

use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::resolve_node::{self, Addressee, NodeLookupError};

/// Maximum length of a text that names a node in a request, in bytes. Labels, addresses and ids are shorter.
const WHO_BYTES_MAX: usize = 256;
/// Timeout for dialling an address to find out which node it belongs to.
const DIAL_WITHIN: Duration = Duration::from_secs(4);

/// Resolves `text` to a node without dialling. Also returns the name in `text`, without blanks and quotes around it. A
/// full id needs no lookup.
async fn named(context: &ApiContext, text: &str) -> Result<(Addressee, String), Failure> {
    if let Some(id) = resolve_node::whole_id(text) {
        return Ok((Addressee::Certain(id), text.into()));
    }
    if text.len() > WHO_BYTES_MAX {
        return Err(Failure::usage("the device name is too long", "use its id"));
    }
    let rows = context.ask(PeersWanted).await?;
    let mut known = resolve_node::known(&context.view(), &rows);
    let text = resolve_node::name(text, &known);
    let pins = context.ask(PinsWanted(text.clone())).await?;
    if text.parse::<IpAddr>().is_ok() {
        // This node sends no letters to itself. If another node has the same IP, the IP means that other node.
        known.retain(|known| known.id != context.facts.id);
    }
    let reader = resolve_node::reader(&text, &known, &pins)
        .or_else(|error| connected_at(&text, &error, &rows).map(Addressee::Certain).ok_or(error));
    let reader = reader.map_err(|error| {
        let unknown_ip = error == NodeLookupError::Nobody && text.parse::<IpAddr>().is_ok();
        let is_former = error == NodeLookupError::Nobody && context.view().find(&text).is_ok();
        let failure = Failure::who(&text, error);
        if is_former {
            failure.trying("invite that device again; it is no longer in the network")
        } else if unknown_ip {
            failure.trying("add its port; kith connects to an unknown IP:port")
        } else {
            failure
        }
    })?;
    Ok((reader, text))
}

/// The IP at the other end of a direct connection.
pub(super) fn connected_ip(row: &PeerRow) -> Option<IpAddr> {
    let addr = row.addr.filter(|_| row.direction.is_some() && row.carriers.is_empty())?;
    Some(addr.ip().to_canonical())
}

/// The only node that is connected at the IP `text`, after a lookup has failed with `error`. It may be behind NAT, and
/// advertise another IP. Or it has taken over the port of the other matches, as a restarted node without state does.
fn connected_at(text: &str, error: &NodeLookupError, rows: &[PeerRow]) -> Option<NodeId> {
    let ip = text.parse::<IpAddr>().ok()?.to_canonical();
    let mut connected = rows.iter().filter(|row| connected_ip(row) == Some(ip));
    let id = connected.next()?.id.filter(|_| connected.next().is_none())?;
    let NodeLookupError::Ambiguous(matches) = error else { return Some(id) };
    let addrs = &matches.iter().find(|node| node.id == id)?.addrs;
    let mut others = matches.iter().filter(|node| node.id != id);
    others
        .all(|node| {
            !node.alive && node.addrs.iter().any(|addr| addr.ip() == ip && addrs.contains(addr))
        })
        .then_some(id)
}

/// Finds the node that `text` names, for requests about letters that exist already. Never dials.
pub(crate) async fn with(context: &ApiContext, text: &str) -> Result<NodeId, Failure> {
    // A removed device is still named in old conversations.
    let former = |failure| context.view().find(bare(text)).map_err(|_| failure);
    let addressee = match named(context, text).await {
        Ok((addressee, _)) => addressee,
        Err(failure) => return former(failure),
    };
    match addressee {
        Addressee::Certain(id) | Addressee::Unpinned(id) | Addressee::AnnouncesAddress(id) => {
            Ok(id)
        }
        Addressee::Dial(_) => Err(Failure::who(text, NodeLookupError::Nobody)),
    }
}

/// Returns a warning if another node with the same name as the reader is online.
fn namesake(view: &View, name: &str, reader: NodeId) -> Option<String> {
    let other =
        view.alive().find(|node| node.id != reader && *node.card.label == *name)?.id.short();
    let there = if view.alive().any(|node| node.id == reader) { "online" } else { "offline" };
    let reader = reader.short();
    Some(format!(
        "more than one device is called {name}: this message goes to {reader}, which had the name first and is \
         {there}; {other} is also online, and --to {other} selects it"
    ))
}

/// Resolves the reader of a new letter. Also returns a warning for the sender if there is one.
pub(crate) async fn reader(
    context: &ApiContext,
    text: &str,
) -> Result<(NodeId, Option<String>), Failure> {
    let (reader, text) = named(context, text).await?;
    Ok(match reader {
        Addressee::Certain(id) => (id, namesake(&context.view(), &text, id)),
        Addressee::Unpinned(id) => {
            let who = id.short();
            let why = format!(
                "the name {text} is not bound to a device yet: this message goes to {who}, the only device that uses it"
            );
            (id, Some(why))
        }
        Addressee::AnnouncesAddress(id) => {
            let who = id.short();
            let why = format!(
                "no device has been reached at {text} yet: this message goes to {who}, which advertises that address"
            );
            (id, Some(why))
        }
        Addressee::Dial(addr) => {
            let within = DIAL_WITHIN;
            let connect = Connect { addrs: vec![addr], host: None, within };
            let answered = context.ask(connect).await?;
            let (id, _) = answered.map_err(|no_link| {
                let refused = Refused { why: no_link.why };
                Failure::refused(&format!("cannot identify the device at {addr}"), refused)
                    .trying("try again when it responds, or use its id")
            })?;
            let who = id.short();
            let why = format!(
                "no device was known at {addr}: this message goes to {who}, which answered there and is now \
                 pinned to it; {KITH} unpin {who} undoes that"
            );
            (id, Some(why))
        }
    })
}
