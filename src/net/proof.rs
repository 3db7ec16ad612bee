//! Proofs that an end knows the network's secret, and the id of its member list. A proof is bound
//! to one TLS connection, so it cannot be relayed. It is also bound to one end, so it cannot be
//! reflected.

use hmac::{Hmac, KeyInit, Mac};
use kith_core::wire::Knock;
use kith_members::ListId;
use kith_mesh::NodeId;
use sha2::Sha256;
use subtle::ConstantTimeEq;

/// Which end of a connection a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Dialler,
    Acceptor,
}

/// What a node knows of its network. This type has no `Debug`, because it contains the secret.
#[derive(Clone, Copy)]
pub struct Credentials<'a> {
    pub network: &'a str,
    /// Empty if the network has none.
    pub secret: &'a [u8],
    pub list: Option<ListId>,
    /// Whether the node only has an invitation to the list.
    pub joins: bool,
}

/// Which of this node's credentials the other end has, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proven {
    /// The network's name and secret.
    pub network: bool,
    pub list: bool,
}

/// One end of one connection.
#[derive(Clone, Copy)]
pub struct Binding {
    /// [`super::tls::exporter`] of the connection.
    pub exporter: [u8; 32],
    /// The role of `me`.
    pub role: Role,
    pub me: NodeId,
    pub peer: NodeId,
}

impl Binding {
    /// The frame with which this end proves its credentials.
    pub fn knock(&self, own: Credentials<'_>) -> Knock {
        Knock {
            network: self.proof(own.secret, b'n', own.network),
            list: own.list.map(|list| self.proof(&list.0, b'l', "")),
            joins: own.joins,
        }
    }

    /// Compares the other end's proofs with this node's credentials, in constant time.
    pub fn check(&self, theirs: &Knock, own: Credentials<'_>) -> Proven {
        let role = match self.role {
            Role::Dialler => Role::Acceptor,
            Role::Acceptor => Role::Dialler,
        };
        let expected = Binding { role, me: self.peer, peer: self.me, ..*self }.knock(own);
        let lists = expected.list.zip(theirs.list);
        Proven {
            network: expected.network.ct_eq(&theirs.network).into(),
            list: lists.is_some_and(|(expected, given)| expected.ct_eq(&given).into()),
        }
    }

    fn proof(&self, key: &[u8], purpose: u8, name: &str) -> [u8; 32] {
        let (role, dialler, acceptor) = match self.role {
            Role::Dialler => (b'd', self.me, self.peer),
            Role::Acceptor => (b'a', self.peer, self.me),
        };
        let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
        mac.update(&self.exporter);
        mac.update(&[role, purpose]);
        mac.update(&dialler.0);
        mac.update(&acceptor.0);
        mac.update(name.as_bytes());
        mac.finalize().into_bytes().into()
    }
}

#[cfg(test)]
mod tests {
    use data_encoding::HEXLOWER;

    use super::*;

    const HOME: Credentials = Credentials {
        network: "home",
        secret: b"secret",
        list: Some(ListId([7; 16])),
        joins: false,
    };
    const DIALLER: Binding = Binding {
        exporter: [9; 32],
        role: Role::Dialler,
        me: NodeId([0xa1; 32]),
        peer: NodeId([0xb0; 32]),
    };
    const ACCEPTOR: Binding =
        Binding { role: Role::Acceptor, me: DIALLER.peer, peer: DIALLER.me, ..DIALLER };

    #[test]
    fn proofs_have_the_bytes_that_the_protocol_defines() {
        let knock = DIALLER.knock(HOME);
        assert_eq!(
            HEXLOWER.encode(&knock.network),
            "2ed99058af1c28d204ba89ca5b85b0f60bea0de774b8b45f1ca8f403d765f22e"
        );
        assert_eq!(
            HEXLOWER.encode(&knock.list.unwrap()),
            "b17ac897eae5620722ddd8da38fc5dda94f9c732a795e6fb043748faa615e764"
        );
        assert_eq!(
            HEXLOWER.encode(&ACCEPTOR.knock(HOME).network),
            "e27106089692e6871fe8cb2affb91f8b83794d78e0f453aa9ce00930a0146980"
        );
    }

    #[test]
    fn each_credential_is_proven_by_itself() {
        let proven = |theirs| {
            let Proven { network, list } = ACCEPTOR.check(&DIALLER.knock(theirs), HOME);
            [network, list]
        };
        assert_eq!(proven(HOME), [true, true]);
        assert_eq!(proven(Credentials { network: "work", ..HOME }), [false, true]);
        assert_eq!(proven(Credentials { secret: b"other", ..HOME }), [false, true]);
        assert_eq!(proven(Credentials { secret: b"", ..HOME }), [false, true]);
        assert_eq!(proven(Credentials { list: Some(ListId([8; 16])), ..HOME }), [true, false]);
        assert_eq!(proven(Credentials { list: None, ..HOME }), [true, false]);
        let unlisted = Credentials { list: None, ..HOME };
        assert!(!ACCEPTOR.check(&DIALLER.knock(unlisted), unlisted).list);
    }

    #[test]
    fn a_proof_is_useless_on_another_connection_and_when_it_is_sent_back() {
        let knock = DIALLER.knock(HOME);
        for (what, end) in [
            ("reflected", DIALLER),
            ("connection", Binding { exporter: [8; 32], ..ACCEPTOR }),
            ("acceptor", Binding { me: NodeId([3; 32]), ..ACCEPTOR }),
            ("dialler", Binding { peer: NodeId([3; 32]), ..ACCEPTOR }),
        ] {
            assert_eq!(end.check(&knock, HOME), Proven { network: false, list: false }, "{what}");
        }
    }
}
