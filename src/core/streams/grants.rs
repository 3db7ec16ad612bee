//! Binds the names in offers to keys. A name is bound once, to the first node that has it. A later claim to the name,
//! by whatever route, does not move the offer.

use std::collections::{BTreeMap, BTreeSet};

use kith_base::text::program::KITH;
use kith_base::text::typed::folded;
use kith_mesh::NodeId;
use kith_mesh::access::Access;
use serde::{Deserialize, Serialize};

use super::offer::PortOffer;

/// Says which key a name has now.
#[derive(Clone, Copy)]
pub struct NameResolver<'a> {
    /// The member list, if there is one.
    pub access: &'a Access,
    /// The pinned labels, which are used without a member list.
    pub labels: &'a BTreeMap<String, NodeId>,
}

impl NameResolver<'_> {
    /// The node with exactly this name, or else the only one whose name differs in case.
    pub fn find(&self, name: &str) -> Option<NodeId> {
        if self.access.roster.is_some() {
            return self.access.member_named(name);
        }
        self.labels.get(name).copied().or_else(|| {
            let wanted = folded(name);
            let alike = self.labels.iter().filter(|(label, _)| folded(label) == wanted);
            let mut ids: BTreeSet<NodeId> = alike.map(|(_, id)| *id).collect();
            ids.pop_first().filter(|_| ids.is_empty())
        })
    }
}

/// The key of each name that an offer uses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "BTreeMap<String, String>", into = "BTreeMap<String, String>")]
pub struct Grants(BTreeMap<String, NodeId>);

impl Grants {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Binds new names, and forgets those that no offer uses. Returns the offers with keys in place of names.
    pub fn bind(&mut self, offers: &[PortOffer], directory: NameResolver<'_>) -> Vec<PortOffer> {
        let key = |name: &str| self.0.get(name).copied().or_else(|| directory.find(name));
        let names = offers.iter().flat_map(PortOffer::labels);
        self.0 = names.filter_map(|name| Some((name.to_owned(), key(name)?))).collect();
        let bound = |offer: &PortOffer| {
            offer.bound(|name| self.0.get(name).copied(), |id| directory.access.successor(id))
        };
        offers.iter().map(bound).collect()
    }

    /// Frees the names that are bound to a node, because this node's owner has unpinned it.
    pub fn release(&mut self, id: &NodeId) {
        self.0.retain(|_, bound| bound != id);
    }

    /// Warnings about names that do not lead to the node that the owner probably expects.
    pub fn problems(&self, offers: &[PortOffer], directory: NameResolver<'_>) -> Vec<String> {
        let mut problems = Vec::new();
        for offer in offers {
            let port = offer.port();
            for name in offer.labels() {
                let bound = self.0.get(name).map(|id| (*id, directory.access.successor(*id)));
                match (bound, directory.find(name)) {
                    (None, _) => problems.push(format!(
                        "port {port} is offered to {name:?}, but no known device has that name; the first one that \
                         takes it gets the port"
                    )),
                    (Some((key, holder)), Some(other)) if holder != other => problems.push(format!(
                        "port {port} is offered to {name:?}, which was {}; {} has that name now and is refused \
                         (to allow it: {KITH} unpin {key})",
                        holder.short(),
                        other.short()
                    )),
                    _ => {}
                }
            }
        }
        problems
    }
}

impl TryFrom<BTreeMap<String, String>> for Grants {
    type Error = kith_mesh::ParseIdError;

    fn try_from(keys: BTreeMap<String, String>) -> Result<Grants, Self::Error> {
        keys.into_iter()
            .map(|(name, id)| Ok((name, id.parse()?)))
            .collect::<Result<_, _>>()
            .map(Grants)
    }
}

impl From<Grants> for BTreeMap<String, String> {
    fn from(grants: Grants) -> Self {
        grants.0.into_iter().map(|(name, id)| (name, id.to_string())).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kith_mesh::access::Roster;

    use super::*;

    const LAPTOP: NodeId = NodeId([1; 32]);
    const GUEST: NodeId = NodeId([2; 32]);

    /// Who reaches the offer, and how many warnings there are.
    fn reach(
        grants: &mut Grants,
        offer: &str,
        access: &Access,
        labels: &[(&str, NodeId)],
    ) -> (Vec<NodeId>, usize) {
        let labels = labels.iter().map(|(label, id)| (label.to_string(), *id)).collect();
        let directory = NameResolver { access, labels: &labels };
        let offers = [offer.parse().unwrap()];
        let bound = grants.bind(&offers, directory);
        let allowed = [LAPTOP, GUEST].into_iter().filter(|id| bound[0].allows(22, id));
        (allowed.collect(), grants.problems(&offers, directory).len())
    }

    #[test]
    fn a_name_that_differs_in_case_does_not_share_or_take_a_grant() {
        let open = Access::default();
        let both = [("laptop", LAPTOP), ("Laptop", GUEST)];
        assert_eq!(reach(&mut Grants::default(), "22 for laptop", &open, &both), (vec![LAPTOP], 0));
        assert_eq!(reach(&mut Grants::default(), "22 for LAPTOP", &open, &both), (vec![], 1));
        let mut grants = Grants::default();
        assert_eq!(reach(&mut grants, "22 for Laptop", &open, &both[..1]), (vec![LAPTOP], 0));
        assert_eq!(reach(&mut grants, "22 for Laptop", &open, &both), (vec![LAPTOP], 1));
    }

    #[test]
    fn a_grant_stays_with_its_key_until_the_owner_releases_it() {
        let open = Access::default();
        let mut grants = Grants::default();
        reach(&mut grants, "22 for laptop", &open, &[("laptop", LAPTOP)]);
        let moved = [("laptop", GUEST)];
        assert_eq!(reach(&mut grants, "22 for laptop", &open, &moved), (vec![LAPTOP], 1));
        grants.release(&LAPTOP);
        assert_eq!(reach(&mut grants, "22 for laptop", &open, &moved), (vec![GUEST], 0));
    }

    #[test]
    fn grants_by_name_and_by_id_follow_a_replacement_on_the_member_list() {
        let mut grants = Grants::default();
        reach(&mut grants, "22 for laptop", &Access::default(), &[("laptop", LAPTOP)]);
        let mut roster = Roster::default();
        roster.names.insert("laptop".into(), GUEST);
        roster.successors.insert(LAPTOP, GUEST);
        let access = Access { roster: Some(Arc::new(roster)), ..Access::default() };
        assert_eq!(reach(&mut grants, "22 for laptop", &access, &[]), (vec![GUEST], 0));
        assert_eq!(reach(&mut grants, &format!("22 for {LAPTOP}"), &access, &[]), (vec![GUEST], 0));
    }
}
