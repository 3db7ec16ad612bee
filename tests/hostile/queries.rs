//! Malformed tags, and malformed, forged and replayed queries.

use std::fs;
use std::sync::Arc;

use kith_core::wire::Frame;
use kith_core::wire::bounded::{Blob, List, Text};
use kith_mesh::NodeId;
use kith_mesh::gossip::{Gossip, HeartbeatMessage};
use kith_mesh::query::{
    Permit, QueryFrame, QueryMessage, QueryRefusal, QueryRequest, QueryResponse,
};
use kith_mesh::record::{Card, Crypto, Record, domain_separated};
use kith_mesh::tags::TagFilter;
use kith_store::identity::Identity;
use serde_json::json;

use crate::common::{Node, node, wait_until};
use crate::hostile::client::{Hostile, Key, Liar, VER, card};
use crate::hostile::linked::links;

pub fn tagged_card(identity: &Identity, words: &str) -> Record {
    let ver = kith_mesh::Ver { seq: 2, ..VER };
    Record::sign(Card { tags: Text::first_of(words), ..card(identity, "", ver) }.into(), identity)
}

/// A linked node that passes on queries in the name of others.
struct Relay {
    link: Hostile,
    target: NodeId,
}

impl Relay {
    async fn to(target: &Node) -> Relay {
        let mut link = Hostile::tls(target.addr).await;
        link.greet().await;
        Relay { link, target: target.id.parse().unwrap() }
    }

    fn frame(&self, author: &Key, number: u64, request: QueryRequest) -> QueryFrame {
        let path = List::first_of([author.id(), self.link.identity.id(), self.target]);
        QueryFrame::sign(path, &QueryMessage::Request(number, request), author)
    }

    async fn send(&mut self, frame: QueryFrame) {
        self.link.gossip(Gossip::Query(Box::new(frame))).await.unwrap();
    }

    /// Sends a request. The next response must be the one to this request.
    async fn ask(&mut self, author: &Key, number: u64, request: QueryRequest) -> QueryResponse {
        self.send(self.frame(author, number, request)).await;
        loop {
            match self.link.receive().await.expect("the link stays") {
                Frame::Gossip(Gossip::Query(frame)) => match frame.open(author) {
                    Some(QueryMessage::Response(to, response)) if to == number => return response,
                    other => panic!("{other:?}"),
                },
                Frame::Beat(HeartbeatMessage::Ping { sent_us, root, .. }) => {
                    self.link
                        .send(&Frame::Beat(HeartbeatMessage::Pong { sent_us, root }))
                        .await
                        .unwrap();
                }
                _ => {}
            }
        }
    }
}

fn prepare() -> QueryRequest {
    QueryRequest::Prepare { name: "note".parse().unwrap(), filter: TagFilter::default() }
}

fn run(permit: Permit) -> QueryRequest {
    let payload = Text::first_of("$(echo injected)\0");
    QueryRequest::Run { name: "note".parse().unwrap(), permit, within_ms: u32::MAX, payload }
}

#[tokio::test]
async fn malformed_forged_and_replayed_queries_run_nothing() {
    let admin = Key::new();
    let other = Key::new();
    let mut target = node("target").configured(&format!(
        "[[hooks]]\nevent = 'query'\nname = 'note'\nallow = '{}'\ncommand = 'echo \"$KITH_PAYLOAD\" >> runs'",
        admin.id()
    )).start();
    let mut relay = Relay::to(&target).await;
    let QueryResponse::Ready(permit) = relay.ask(&admin, 1, prepare()).await else { panic!() };
    assert_eq!(relay.ask(&other, 2, prepare()).await, QueryResponse::Refused(QueryRefusal::Denied));
    assert_eq!(relay.ask(&other, 3, run(permit)).await, QueryResponse::Expired);
    let future = Permit { issued_us: u64::MAX, ..permit };
    assert_eq!(relay.ask(&admin, 4, run(future)).await, QueryResponse::Expired);

    let good = relay.frame(&admin, 5, run(permit));
    let forged = QueryFrame { path: good.path.clone(), ..relay.frame(&other, 5, run(permit)) };
    relay.send(forged.clone()).await;
    relay.send(QueryFrame { key: good.key, ..forged }).await;
    relay.send(QueryFrame { sig: Blob::default(), ..good.clone() }).await;
    for path in [vec![], vec![relay.target], vec![admin.id(), relay.target], good.path.repeat(10)] {
        relay.send(QueryFrame { path: List::first_of(path), ..good.clone() }).await;
    }
    let trailing = [&good.body[..], &[0]].concat();
    let bad_name = b"\0\x05\0\x04../x\0";
    let bad_filter = b"\0\x05\0\x04note\x03a=\x1b";
    for body in [&[][..], &[0xff; 4000], &good.body[..9], &trailing, bad_name, bad_filter] {
        let sig = admin.sign(&domain_separated("query", &[&relay.target.0, body].concat()));
        let sig = Blob::new(sig.into()).unwrap();
        relay.send(QueryFrame { body: Blob::new(body.into()).unwrap(), sig, ..good.clone() }).await;
    }

    let answer = relay.ask(&admin, 6, run(permit)).await;
    assert!(matches!(answer, QueryResponse::Answer(_)), "{answer:?}");
    assert_eq!(relay.ask(&admin, 6, run(permit)).await, answer);
    target.assert_well();
    let target = node("target").at(target.kill()).arg("-c").arg("config").start();
    let mut relay = Relay::to(&target).await;
    let early = Permit { issued_us: 0, ..permit };
    assert_eq!(relay.ask(&admin, 6, run(early)).await, QueryResponse::Expired);
    let runs = fs::read_to_string(target.home.path().join("runs")).unwrap();
    assert_eq!(runs, "$(echo injected)\u{fffd}\n");
}

#[test]
#[ignore = "full: slow"]
fn malformed_tags_are_ignored_and_the_valid_one_selects_the_node() {
    let mut target = node("target").start();
    let identity = Identity::generate().unwrap();
    let id = identity.id();
    let words = format!(
        "+ += +a +=b +c=\x1b[2J +d=$(id) +e=<b> +f=1\n2 +g={} +role=web +role=db +queries",
        "x".repeat(500)
    );
    let links = Record::sign(links(id, VER, &[target.id.parse().unwrap()]), &identity);
    let records = [tagged_card(&identity, &words), links].map(|record| Arc::clone(record.signed()));
    let _liar = Liar::start(target.addr, identity, vec![Gossip::Records(List::first_of(records))]);
    wait_until("the node", || target.sees(&id.to_string()) == "alive");
    assert_eq!(target.peer(&id.to_string())["tags"], json!({"role": "web"}));
    let done = target.ask(&["query", "load", "--tag", "role=web", "--timeout", "1s"]);
    assert!(done.code == Some(4) && done.stdout.contains(&id.short()), "{done:?}");
    target.assert_well();
}
