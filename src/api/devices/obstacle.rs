//! Says why a device cannot be reached, and what helps. PURE.

use kith_mesh::peers::{LinkPhase, PeerRow};
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::shapes::NodeState;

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
    /// None if the device is online, and nothing prevents a connection.
    pub(super) fn of(state: NodeState, row: Option<&PeerRow>) -> Option<Obstacle> {
        let new = |why: &str, remedy: String| Obstacle { why: why.into(), remedy, is_own: false };
        let own = |why: &str, id: String| Obstacle {
            is_own: true,
            ..new(why, format!("{KITH} unban {id}"))
        };
        let id = row.and_then(|row| row.id).map(|id| id.short().to_string()).unwrap_or_default();
        let problem = row.and_then(|row| row.problem.as_deref());
        Some(match (row, state) {
            (Some(row), _) if row.link == LinkPhase::Up => return None,
            (Some(row), _) if row.banned => own("it is banned on this device", id),
            (Some(row), _) if row.held => own("it was disconnected on this device", id),
            // The text of a refusal has the command that ends it.
            (Some(row), _) if row.refused => new(problem?, String::new()),
            (_, NodeState::Alive | NodeState::Suspect) => return None,
            (_, NodeState::Left) => {
                new("kith was stopped there", format!("on that device, run {KITH} up"))
            }
            _ => new(
                problem.unwrap_or("it does not answer"),
                format!(
                    "switch it on; if it is running, {KITH} doctor on both devices finds what \
                     blocks the connection"
                ),
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::linked;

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
            let found = Obstacle::of(state, Some(&row));
            assert_eq!(found.as_ref().map(|one| (&*one.why, one.is_own)), expected);
        }
    }
}
