//! Properties of the set of statements, and of the parsers.

use kith_base::wire::bounded::{Blob, List};
use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_mesh::record::{Crypto, domain_separated};
use proptest::prelude::*;

use super::{framed, id, key, name, owner};
use crate::frame::MemberFrame;
use crate::invitation::{InvitationToken, MemberInvitation};
use crate::list::MemberList;
use crate::statement::{ADMINS_MAX, Admit, Charter, KEPT_MAX, Signed, Statement};
use crate::{OwnerKey, check_name};

const NODES: usize = 6;

fn sign(statement: &Statement, signer: &OwnerKey) -> Signed {
    Signed::new(owner().list(), statement, signer)
}

fn charter(generation: u64, admins: &[usize], mut kept: Vec<[u8; 16]>) -> Statement {
    kept.sort_unstable();
    let admins = List::first_of(admins.iter().map(|n| id(*n)));
    Statement::Charter(Charter { generation, admins, key_holder: None, kept: List::first_of(kept) })
}

fn admit(n: usize, text: &str, serial: u32, replaces: Option<usize>) -> Statement {
    Statement::Admit(Admit {
        id: id(n),
        name: name(text),
        serial,
        invited_by: id(0),
        replaces: replaces.map(id),
    })
}

fn merged(batches: impl IntoIterator<Item = Vec<Signed>>) -> MemberList {
    let mut list = MemberList::new(owner().list());
    for batch in batches {
        list.merge(batch.into_iter().map(|signed| (signed, 0)), &owner());
    }
    list
}

fn statement() -> impl Strategy<Value = Statement> {
    let role =
        prop::sample::select(vec![FolderRole::Excluded, FolderRole::Read, FolderRole::Write]);
    prop_oneof![
        (0..NODES, "[abAB]", 0..3_u32, prop::option::of(0..NODES))
            .prop_map(|(n, text, serial, old)| admit(n, &text, serial, old)),
        (0..NODES, any::<bool>()).prop_map(|(n, revokes)| Statement::Remove { id: id(n), revokes }),
        (0..NODES, 0..3_u32, role).prop_map(|(n, serial, role)| Statement::Folder {
            folder: [1; 16],
            id: id(n),
            serial,
            role
        }),
    ]
}

/// Statements of all nodes, and competing charters that keep some of them.
fn history() -> impl Strategy<Value = Vec<Signed>> {
    let statements = prop::collection::vec((0..=NODES, statement()), 1..24);
    let charters = (
        0..3_u64,
        prop::collection::vec(0..NODES, 1..3),
        prop::collection::vec(any::<prop::sample::Index>(), 0..6),
    );
    (statements, prop::collection::vec(charters, 1..4)).prop_map(|(statements, charters)| {
        let signed: Vec<Signed> = statements
            .iter()
            .map(|(by, statement)| sign(statement, &if *by == NODES { owner() } else { key(*by) }))
            .collect();
        let charters = charters.iter().map(|(generation, admins, kept)| {
            sign(
                &charter(*generation, admins, kept.iter().map(|at| at.get(&signed).id()).collect()),
                &owner(),
            )
        });
        charters.chain(signed.iter().cloned()).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, rng_seed: prop::test_runner::RngSeed::Fixed(34), ..ProptestConfig::default() })]

    #[test]
    #[ignore = "full: slow"]
    fn any_order_batching_and_repetition_gives_the_same_list(
        (all, shuffled) in history().prop_flat_map(|all| (Just(all.clone()), Just([all.clone(), all].concat()).prop_shuffle())),
        batch in 1..5_usize,
    ) {
        let once = merged([all]);
        let piecemeal = merged(shuffled.chunks(batch).map(<[Signed]>::to_vec));
        prop_assert_eq!(once.summary(), piecemeal.summary());
        prop_assert_eq!(once.roster(), piecemeal.roster());
    }

    #[test]
    #[ignore = "full: slow"]
    fn forged_foreign_and_unauthorised_statements_change_nothing(
        all in history(), extra in statement(), at in any::<prop::sample::Index>(), bit in 0..8_u8,
    ) {
        let before = merged([all.clone()]);
        let genuine = sign(&extra, &owner());
        let mut body = genuine.body.to_vec();
        *at.get_mut(&mut body) ^= 1 << bit;
        let mut sig = genuine.sig.to_vec();
        *at.get_mut(&mut sig) ^= 1 << bit;
        let other_owner = key(99);
        let bad = vec![
            Signed { body: Blob::new(body).unwrap(), ..genuine.clone() },
            Signed { sig: Blob::new(sig).unwrap(), ..genuine.clone() },
            Signed { key: key(0).key(), ..genuine },
            Signed::new(other_owner.list(), &extra, &owner()),
            Signed::new(other_owner.list(), &charter(9, &[5], Vec::new()), &other_owner),
            sign(&charter(9, &[5], Vec::new()), &key(0)),
            sign(&extra, &key(77)),
            sign(&Statement::Remove { id: id(77), revokes: false }, &key(77)),
        ];
        let after = merged([all, bad]);
        prop_assert_eq!(before.summary(), after.summary());
        prop_assert_eq!(before.roster(), after.roster());
    }

    #[test]
    fn no_bytes_or_text_make_a_parser_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), text in "(kithjoin2|kithrecover1)?[a-z2-7]{0,80}\\PC{0,3}") {
        let body = [&owner().list().0[..], &bytes].concat();
        let sig = Blob::new(owner().sign(&domain_separated("members", &body)).to_vec()).unwrap();
        merged([vec![Signed { key: owner().key(), body: Blob::new(body).unwrap(), sig }]]).roster();
        let _ = postcard::from_bytes::<MemberFrame>(&bytes);
        prop_assert!(text.parse::<MemberInvitation>().is_err() && text.parse::<OwnerKey>().is_err());
    }
}

#[test]
fn the_largest_charter_fits_a_frame_and_a_larger_statement_is_not_read() {
    let admins: Vec<usize> = (0..ADMINS_MAX).collect();
    let full = sign(&charter(u64::MAX, &admins, vec![[0xff; 16]; KEPT_MAX]), &owner());
    for frame in MemberFrame::pack(
        owner().list(),
        vec![sign(&admit(1, "a", 0, None), &key(0)), full.clone(), full],
    ) {
        assert_eq!(postcard::from_bytes_exact(&framed(&frame)[5..]), Ok(frame));
    }
    let oversized = postcard::to_vec(&([0_u8; 32], vec![0_u8; 63 * 1024], vec![0_u8; 64])).unwrap();
    assert!(postcard::from_bytes::<Signed>(&oversized).is_err());
}

#[test]
fn an_admin_that_floods_the_list_is_bounded_and_can_still_be_removed() {
    let mut list = merged([vec![
        sign(&charter(1, &[0, 1], Vec::new()), &owner()),
        sign(&admit(2, "kept", 0, None), &key(1)),
    ]]);
    struct Trusting;
    impl Crypto for Trusting {
        fn key(&self) -> [u8; 32] {
            static KEY: std::sync::LazyLock<[u8; 32]> = std::sync::LazyLock::new(|| key(1).key());
            *KEY
        }
        fn sign(&self, _: &[u8]) -> [u8; 64] {
            [0; 64]
        }
        fn verify(&self, _: &[u8; 32], _: &[u8], _: &[u8]) -> bool {
            true
        }
    }
    let list_id = list.id();
    let junk = (0..9_000_u32).map(|n| {
        let id = NodeId::of_key(&[n.to_le_bytes(); 8].concat().try_into().unwrap());
        (Signed::new(list_id, &Statement::Remove { id, revokes: false }, &Trusting), 0)
    });
    list.merge(junk, &Trusting);
    assert_eq!(list.entries().len(), 8_193);
    assert!(list.roster().members.contains_key(&id(2)), "the flood pushes nothing out");
    list.merge([(sign(&charter(2, &[0], Vec::new()), &owner()), 0)], &owner());
    assert_eq!(list.entries().len(), 1);
}

#[test]
fn a_damaged_invitation_or_recovery_code_is_refused() {
    let places = List::default();
    let line = MemberInvitation {
        network: name("home"),
        list: owner().list(),
        inviter: id(0),
        token: InvitationToken([5; 16]),
        places,
        global_discovery: false,
    };
    let text = line.to_string();
    assert_eq!(format!(" \"{}\"\r\n", text.to_uppercase()).parse(), Ok(line));
    assert!((0..text.len()).all(|end| text[..end].parse::<MemberInvitation>().is_err()));
    let code = owner().code();
    assert_eq!(format!("{}\r\n {}\n", &code[..30], &code[30..]).parse(), Ok(owner()));
    assert!((0..code.len()).all(|end| code[..end].parse::<OwnerKey>().is_err()));
}

#[test]
fn a_name_may_be_in_any_script_but_must_be_usable_in_commands() {
    for good in ["nas", "Jörg's PC", "笔记本", "cafe"] {
        assert!(check_name(good).is_ok(), "{good}");
    }
    for bad in ["", " a", "a,b", "a:22", "a\nb", "a\u{202e}b", "deadbeef", &"x".repeat(65)] {
        assert!(check_name(bad).is_err(), "{bad:?}");
    }
}
