//! Signed records with real signatures, which also pin what each signature covers.

use std::sync::Arc;
use std::time::Duration;

use kith_mesh::graph::{Graph, GraphLimits};
use kith_mesh::record::{
    self, Broadcast, Card, Crypto, Direction, LinkEntry, LinkState, Record, RecordBody,
    SignedRecord,
};
use kith_mesh::{NodeId, Time, Ver};
use kith_pieces::FileId;
use kith_pieces::holding::SignedHolding;

use crate::{
    ALICE, BOB, NOW_MS, Signer, blob, check, check_bytes, check_postcard, from_postcard, list,
    released, text, v4, v6,
};

fn bodies(signer: &Signer) -> [(&'static str, RecordBody); 4] {
    let id = signer.id();
    let ver = Ver { epoch: NOW_MS, seq: 300 };
    let plain = Card {
        key: signer.key(),
        network: text("home"),
        ver,
        label: text("alice"),
        addrs: list([v4(), v6()]),
        relay: true,
        mailbox: false,
        keys: blob(b"keys"),
        tags: text(""),
        leaving_ms: None,
    };
    // Stored cards have words that nothing reads.
    let tags = ["streams folders withdrawals read-receipts", record::CARRIES];
    let leaving =
        Card { tags: text(&tags.join(" ")), leaving_ms: Some(NOW_MS + 1), ..plain.clone() };
    let links = LinkState {
        id,
        ver,
        slots_free: 200,
        degree_max: 256,
        links: list([
            LinkEntry { peer: ALICE, dir: Direction::Out, rtt_us: 400, since_s: 500 },
            LinkEntry { peer: BOB, dir: Direction::In, rtt_us: 600, since_s: 700 },
        ]),
        lost: list([NodeId([0xc0; 32])]),
    };
    [
        ("card", plain.into()),
        ("card-with-tags-leaving", leaving.into()),
        ("links", RecordBody::Links(links)),
        ("cast", RecordBody::Cast(Broadcast { id, ver, shout: true, text: text("hello") })),
    ]
}

#[test]
fn signed_records_keep_their_bytes() {
    let signer = Signer::new(1);
    check(
        "record",
        &bodies(&signer),
        |body| postcard::to_vec(Record::sign(body.clone(), &signer).signed()).unwrap(),
        |bytes| from_postcard::<Arc<SignedRecord>>(bytes).open(&signer).unwrap().body().clone(),
    );
}

/// Neighbors compare sums of these hashes.
#[test]
fn record_hashes_keep_their_values() {
    let signer = Signer::new(1);
    let hashes = bodies(&signer)
        .map(|(name, body)| (name, Record::sign(body, &signer).hash().to_be_bytes().to_vec()));
    check_bytes("record-hash", &hashes);
}

#[test]
fn the_digest_of_a_graph_keeps_its_buckets_and_root() {
    let signer = Signer::new(1);
    let limits = GraphLimits {
        nodes_max: 10,
        records_per_second: 100,
        forget_after: Duration::from_secs(60),
    };
    let mut graph = Graph::new(signer.id(), NOW_MS, limits);
    let [(_, card), _, (_, links), _] = bodies(&signer);
    for body in [card, links] {
        graph.insert(Time::from_ms(0), Record::sign(body, &signer));
    }
    graph.derive(Time::from_ms(0));
    let buckets = graph.digest().iter().flat_map(|bucket| bucket.to_be_bytes()).collect();
    check_bytes("graph", &[("buckets", buckets), ("root", graph.root().to_be_bytes().to_vec())]);
}

#[test]
fn a_key_keeps_its_node_id() {
    let signer = Signer::new(1);
    check_bytes("node", &[("key", signer.key().to_vec()), ("id", signer.id().0.to_vec())]);
}

#[test]
fn signed_holdings_keep_their_bytes() {
    let signer = Signer::new(1);
    let holding = SignedHolding::sign(FileId([0xf1; 32]), NOW_MS, &signer);
    check_postcard("holding", &[("signed", holding)]);
    let holding: SignedHolding = from_postcard(&released("holding")[0].1);
    assert_eq!(holding.holder(NOW_MS, &signer), Some(signer.id()));
}
