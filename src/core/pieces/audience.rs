//! Who may download a file from this node.

use std::collections::BTreeSet;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

pub const RECIPIENTS_MAX: usize = 256;

/// The nodes that may download a file from this node. It is stored with postcard, so new variants go to the end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Audience {
    /// Every member that knows the file id.
    #[default]
    Public,
    /// Only the recipients. To other nodes, this node looks as if it did not have the file.
    Private {
        /// The nodes that this node has sent the file to.
        recipients: BTreeSet<NodeId>,
        /// The node that has sent the file to this node. An interrupted download continues from it.
        sender: Option<NodeId>,
    },
}

/// A private file has as many recipients as it may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "it was sent to {RECIPIENTS_MAX} devices, which is the limit; share it with everyone, or forget it and send it again"
)]
pub struct TooManyRecipients;

impl Audience {
    /// The audience of a file that is served to no node.
    pub const NOBODY: Audience = Audience::Private { recipients: BTreeSet::new(), sender: None };

    /// The audience after a file is shared with the node `to`, or with everyone if there is none. `before`: the
    /// audience so far, if the file is known. Sharing never narrows an audience.
    pub fn after_share(
        before: Option<&Audience>,
        to: Option<NodeId>,
    ) -> Result<Audience, TooManyRecipients> {
        let Some(to) = to else { return Ok(Audience::Public) };
        let mut audience = before.cloned().unwrap_or(Audience::NOBODY);
        if let Audience::Private { recipients, .. } = &mut audience
            && recipients.insert(to)
            && recipients.len() > RECIPIENTS_MAX
        {
            return Err(TooManyRecipients);
        }
        Ok(audience)
    }

    /// The audience of a download. `from`: the sender that a private ticket names. Anybody can write a ticket, so a
    /// download never widens an audience.
    pub fn after_get(before: Option<&Audience>, from: Option<NodeId>) -> Audience {
        match before {
            Some(Audience::Private { recipients, sender }) => {
                Audience::Private { recipients: recipients.clone(), sender: from.or(*sender) }
            }
            _ if from.is_some() => Audience::Private { recipients: BTreeSet::new(), sender: from },
            _ => Audience::Public,
        }
    }

    /// Takes a recipient off a private file.
    pub fn remove(&mut self, recipient: &NodeId) {
        if let Audience::Private { recipients, .. } = self {
            recipients.remove(recipient);
        }
    }

    /// Whether every member may download the file.
    pub fn is_public(&self) -> bool {
        *self == Audience::Public
    }

    /// Whether a node may download the file.
    pub fn admits(&self, node: &NodeId) -> bool {
        self.recipients().is_none_or(|recipients| recipients.contains(node))
    }

    /// The recipients of a private file; None if the file is public.
    pub fn recipients(&self) -> Option<&BTreeSet<NodeId>> {
        match self {
            Audience::Public => None,
            Audience::Private { recipients, .. } => Some(recipients),
        }
    }

    /// The node that has sent a private file to this node.
    pub fn sender(&self) -> Option<NodeId> {
        match self {
            Audience::Public => None,
            Audience::Private { sender, .. } => *sender,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(n: usize) -> NodeId {
        let mut id = [0; 32];
        id[..8].copy_from_slice(&(n as u64).to_be_bytes());
        NodeId(id)
    }

    fn admitted(audience: &Audience) -> Vec<usize> {
        (1..=3).filter(|n| audience.admits(&id(*n))).collect()
    }

    #[test]
    fn sharing_widens_an_audience_and_never_narrows_it() {
        let one = Audience::after_share(None, Some(id(1))).unwrap();
        assert_eq!(admitted(&one), [1]);
        let two = Audience::after_share(Some(&one), Some(id(2))).unwrap();
        assert_eq!(admitted(&two), [1, 2]);
        let all = Audience::after_share(Some(&two), None).unwrap();
        assert_eq!(admitted(&all), [1, 2, 3]);
        assert_eq!(Audience::after_share(Some(&all), Some(id(1))), Ok(Audience::Public));
    }

    #[test]
    fn no_ticket_widens_an_audience() {
        assert_eq!(Audience::after_get(None, None), Audience::Public);
        let received = Audience::after_get(None, Some(id(1)));
        assert_eq!((admitted(&received), received.sender()), (vec![], Some(id(1))));
        assert_eq!(Audience::after_get(Some(&received), None), received);
        let passed_on = Audience::after_share(Some(&received), Some(id(2))).unwrap();
        let again = Audience::after_get(Some(&passed_on), Some(id(3)));
        assert_eq!((admitted(&again), again.sender()), (vec![2], Some(id(3))));
    }

    #[test]
    fn recipients_are_bounded() {
        let send = |to: &Audience, n| Audience::after_share(Some(to), Some(id(n)));
        let full = (0..RECIPIENTS_MAX).fold(Audience::NOBODY, |to, n| send(&to, n).unwrap());
        assert_eq!(send(&full, RECIPIENTS_MAX), Err(TooManyRecipients));
        assert_eq!(send(&full, 0).as_ref(), Ok(&full));
    }
}
