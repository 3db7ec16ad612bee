//! The handshake after the knocks. This node introduces itself only to a peer that it permits.

use kith_members::Event;
use kith_mesh::peers::{CloseReason, ConnectionEnd};
use kith_mesh::record::Record;
use kith_net::session::{Introduction, Session};

use super::Ports;
use super::membership::{exchange_statements, stopping};
use crate::messages::{CheckAccess, SummaryWanted, Tell};

/// A peer that has introduced itself.
pub(super) struct Candidate {
    pub session: Session,
    pub card: Record,
    /// Why this node has not introduced itself in return.
    pub denial: Option<CloseReason>,
}

/// The result of one exchange of hellos.
struct Hellos {
    ours: Result<Introduction, CloseReason>,
    theirs: Option<Introduction>,
}

/// Exchanges cards and member lists, as far as each end permits the other.
pub(super) async fn greet(
    mut session: Session,
    own_card: &Record,
    dialled: bool,
    ports: &Ports,
) -> Result<Candidate, ConnectionEnd> {
    let mut hellos = exchange_hellos(&mut session, own_card, ports).await?;
    if let Some(list) = session.list {
        let ours = hellos.ours.as_ref().ok().and_then(|ours| ours.summary.clone());
        let theirs = hellos.theirs.as_ref().and_then(|theirs| theirs.summary.clone());
        let has_told_all = theirs.as_ref().is_some_and(|theirs| theirs.list == list);
        if ours.is_none() || ours != theirs {
            Box::pin(exchange_statements(&mut session, list, theirs, dialled, ports)).await?;
        }
        if has_told_all {
            let compared = Tell::new(Event::Compared(session.peer));
            ports.cores.members.send(compared).await.map_err(stopping)?;
        }
        if hellos.ours.is_err() || hellos.theirs.is_none() {
            // The statements may have shown one end that the other is a member.
            hellos = exchange_hellos(&mut session, own_card, ports).await?;
        }
    }
    let denial = hellos.ours.err();
    let Some(theirs) = hellos.theirs else { return Err(session.await_refusal(denial).await) };
    if !dialled && denial.is_none() {
        session.await_ready().await?;
    }
    Ok(Candidate { session, card: theirs.card, denial })
}

async fn exchange_hellos(
    session: &mut Session,
    own_card: &Record,
    ports: &Ports,
) -> Result<Hellos, ConnectionEnd> {
    let access = ports.access.send(CheckAccess(session.peer)).await.map_err(stopping)?;
    let summary = match (access, session.list) {
        (Ok(()), Some(list)) => {
            let summary = ports.members.summary.send(SummaryWanted).await.map_err(stopping)?;
            // This node may have changed its list since it signed its card.
            summary.filter(|summary| summary.list == list)
        }
        _ => None,
    };
    let ours = access.map(|()| Introduction { card: own_card.clone(), summary });
    let theirs = session.exchange_hellos(ours.as_ref().ok(), &*ports.crypto).await?;
    Ok(Hellos { ours: ours.map_err(CloseReason::from), theirs })
}
