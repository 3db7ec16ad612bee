//! Says why a device cannot be reached, and what helps. PURE.

use kith_mesh::NodeId;
use kith_mesh::peers::{LinkPhase, PeerRow};
use kith_mesh::view::View;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::shapes::NodeState;

const RELAYS_NAMED: usize = 3;

/// What keeps this device from another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Obstacle {
    /// The cause. Untrusted text until it is escaped.
    pub why: String,
    /// What to do; empty if the cause tells.
    pub remedy: String,
    /// Whether it is a decision on this device, which `POST unban` takes back.
    pub is_own: bool,
}

impl Obstacle {
    /// None if the device is online, and nothing prevents a connection. `relays`: as
    /// [`missing_relays`] has them.
    pub(super) fn of(
        state: NodeState,
        row: Option<&PeerRow>,
        relays: &[String],
    ) -> Option<Obstacle> {
        let new = |why: &str, remedy: String| Obstacle { why: why.into(), remedy, is_own: false };
        let own = |why: &str, id: String| Obstacle {
            is_own: true,
            ..new(why, format!("{KITH} unban {id}"))
        };
        let id = row.and_then(|row| row.id).map(|id| id.short().to_string()).unwrap_or_default();
        let problem = row.and_then(|row| row.problem.as_deref());
        let with_relays = |remedy: String| match relays {
            [] => remedy,
            _ => format!(
                "if it is in another network, first start {}: no device with a public address is \
                 online. Otherwise, {remedy}",
                relays.join(" or ")
            ),
        };
        Some(match (row, state) {
            (Some(row), _) if row.link == LinkPhase::Up => return None,
            (Some(row), _) if row.banned => own("it is banned on this device", id),
            (Some(row), _) if row.held => own("it was disconnected on this device", id),
            // The text of a refusal has the command that ends it.
            (Some(row), _) if row.refused => new(problem?, String::new()),
            (_, NodeState::Alive | NodeState::Suspect) => return None,
            (_, NodeState::Left) => {
                new("kith was stopped there", with_relays(format!("on that device, run {KITH} up")))
            }
            _ => new(
                problem.unwrap_or("it does not answer"),
                with_relays(format!(
                    "switch it on; if it is running, {KITH} doctor on both devices finds what \
                     blocks the connection"
                )),
            ),
        })
    }
}

/// The names of the offline devices through which a peer in another network would be reached. None
/// is needed if the peer or an online device has a public address.
pub(super) fn missing_relays(view: &View, peer: NodeId) -> Vec<String> {
    let public = || view.nodes.iter().filter(|node| node.card.is_reachable_from_afar());
    if public().any(|node| node.id == peer || node.state.is_online()) {
        return Vec::new();
    }
    public().take(RELAYS_NAMED).map(|node| view.name(&node.id)).collect()
}

#[cfg(test)]
mod tests {
    use kith_base::wire::bounded::List;
    use kith_mesh::record::Card;
    use kith_mesh::view::NodeView;

    use super::*;
    use crate::samples::{id, linked};

    #[test]
    fn only_a_decision_on_this_device_can_be_taken_back_here() {
        let down = PeerRow { link: LinkPhase::Down, ..linked() };
        let refused = PeerRow { refused: true, problem: Some("no member".into()), ..down.clone() };
        let held = PeerRow { held: true, ..down.clone() };
        for (state, row, expected) in [
            (NodeState::Alive, linked(), None),
            (NodeState::Alive, down.clone(), None),
            (NodeState::Alive, held, Some(("it was disconnected on this device", true))),
            (NodeState::Failed, refused, Some(("no member", false))),
            (NodeState::Left, down.clone(), Some(("kith was stopped there", false))),
            (NodeState::Failed, down, Some(("it does not answer", false))),
        ] {
            let found = Obstacle::of(state, Some(&row), &[]);
            assert_eq!(found.as_ref().map(|one| (&*one.why, one.is_own)), expected);
        }
    }

    #[test]
    fn an_offline_relay_is_named_only_if_nothing_else_leads_to_the_device() {
        use kith_mesh::view::NodeState::{Alive, Left};
        let (private, public) = ("10.0.0.2:8100", "198.51.100.9:8100");
        for (nodes, is_named) in [
            ([(Alive, private), (Left, private), (Left, public)], true),
            ([(Alive, private), (Left, private), (Alive, public)], false),
            ([(Alive, private), (Left, public), (Left, public)], false),
            ([(Alive, public), (Left, private), (Left, public)], false),
        ] {
            let nodes = (1..).zip(nodes).map(|(number, (state, addr))| {
                let addrs = List::first_of([addr.parse().unwrap()]);
                let card = Card { addrs, ..Card::default() }.into();
                NodeView { id: id(number), state, since_ms: 0, card }
            });
            let view = View { nodes: nodes.collect(), ..View::nothing() };
            let obstacle = Obstacle::of(NodeState::Left, None, &missing_relays(&view, id(2)));
            let remedy = obstacle.unwrap().remedy;
            assert_eq!(remedy.contains(&view.name(&id(3))), is_named, "{remedy}");
        }
    }
}
