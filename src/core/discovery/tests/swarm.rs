//! The nodes of a simulated DHT, of which some are useless or hostile.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use aws_lc_rs::signature::{ED25519, UnparsedPublicKey};
use bendy::value::Value;
use kith_mesh::Time;
use kith_mesh::seeded_rng::SeededRng;

use crate::krpc::{DhtId, Fields, Item, bytes, dictionary, encode};

const KEPT_FOR: Duration = Duration::from_hours(2);
/// Where liars send their callers.
pub const LAN: [u8; 4] = [192, 168, 1, 1];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conduct {
    Honest,
    Silent,
    /// It stores nothing.
    Losing,
    /// It keeps the first item for ever.
    Stale,
    /// It changes items and raises their numbers.
    Forging,
    /// It names a false address of the caller, and close nodes that do not exist.
    Lying,
}

pub struct Node {
    pub addr: SocketAddr,
    id: DhtId,
    pub conduct: Conduct,
    /// The nodes in its routing table.
    known: Vec<usize>,
    pub items: BTreeMap<DhtId, (Item, Time)>,
}

pub struct Swarm {
    pub nodes: Vec<Node>,
    rng: SeededRng,
}

fn distance(one: &DhtId, other: &DhtId) -> DhtId {
    std::array::from_fn(|at| one[at] ^ other[at])
}

fn compact(addr: SocketAddr) -> Vec<u8> {
    let ip = match addr.ip() {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    [ip, addr.port().to_be_bytes().to_vec()].concat()
}

/// The public address with this number.
pub fn public(is_ipv6: bool, number: u16) -> IpAddr {
    let [high, low] = number.to_be_bytes();
    match is_ipv6 {
        true => Ipv6Addr::new(0x2001, 0xdb8, number, 0, 0, 0, 0, 1).into(),
        false => [203, high, low, 1].into(),
    }
}

impl Swarm {
    /// The first node is honest, and so can be the first host.
    pub fn new(is_ipv6: bool, count: u16, faults: &[(Conduct, u64)], seed: u64) -> Swarm {
        let mut rng = SeededRng::new(seed);
        let mut nodes = Vec::from_iter((0..count).map(|number| {
            let percent = rng.below(100);
            let mut sum = 0;
            let fault = faults.iter().find(|(_, share)| {
                sum += share;
                number > 0 && percent < sum
            });
            Node {
                addr: SocketAddr::new(public(is_ipv6, 1_000 + number), 6881),
                id: std::array::from_fn(|_| rng.below(256) as u8),
                conduct: fault.map_or(Conduct::Honest, |(conduct, _)| *conduct),
                known: Vec::new(),
                items: BTreeMap::new(),
            }
        }));
        let heads = Vec::from_iter(
            nodes.iter().map(|node| u32::from_be_bytes(*node.id.first_chunk().unwrap())),
        );
        for (at, node) in nodes.iter_mut().enumerate() {
            let mut buckets = [0; 33];
            let others = (1..heads.len()).map(|step| (at + step) % heads.len());
            node.known = Vec::from_iter(others.filter(|other| {
                let bucket = &mut buckets[(heads[at] ^ heads[*other]).leading_zeros() as usize];
                *bucket += 1;
                *bucket <= 8
            }));
        }
        Swarm { nodes, rng }
    }

    /// The answer to a packet that has come from the public address `from`.
    pub fn answer(
        &mut self,
        now: Time,
        from: SocketAddr,
        to: SocketAddr,
        packet: &[u8],
    ) -> Option<Vec<u8>> {
        let at = self.nodes.iter().position(|node| node.addr == to)?;
        let fields = Fields::decode(packet).unwrap();
        assert_eq!(fields.integer("ro"), Some(1));
        let arguments = fields.inner("a").unwrap();
        let token = compact(SocketAddr::new(from.ip(), 0));
        let Node { id, conduct, .. } = self.nodes[at];
        if conduct == Conduct::Silent {
            return None;
        }
        let seen_at = match conduct {
            Conduct::Lying => compact(SocketAddr::new(public(from.is_ipv6(), 999), from.port())),
            _ => compact(from),
        };
        let mut answer = vec![("id", bytes(&id))];
        let (nodes, item);
        if fields.bytes("q") == Some(b"put") {
            if arguments.bytes("token") == Some(&token) {
                self.nodes[at].store(now, &arguments);
            }
        } else {
            let target: DhtId = arguments.bytes("target").unwrap().try_into().unwrap();
            nodes = self.closest(at, &target);
            answer.push((if to.is_ipv4() { "nodes" } else { "nodes6" }, bytes(&nodes)));
            item = self
                .item(now, at, &target)
                .filter(|item| Some(item.seq) > arguments.integer("seq"));
            if fields.bytes("q") == Some(b"get") {
                answer.push(("token", bytes(&token)));
                answer.extend(item.iter().flat_map(|item| {
                    let (key, signature) = (bytes(&item.key), bytes(&item.signature));
                    [
                        ("k", key),
                        ("seq", Value::Integer(item.seq)),
                        ("sig", signature),
                        ("v", bytes(&item.value)),
                    ]
                }));
            }
        }
        Some(encode(&dictionary([
            ("ip", bytes(&seen_at)),
            ("r", dictionary(answer)),
            ("t", bytes(fields.bytes("t").unwrap())),
            ("y", bytes(b"r")),
        ])))
    }

    fn closest(&mut self, at: usize, target: &DhtId) -> Vec<u8> {
        let node = &self.nodes[at];
        let mut known =
            Vec::from_iter(node.known.iter().map(|at| (self.nodes[*at].id, self.nodes[*at].addr)));
        known.sort_by_key(|(id, _)| distance(id, target));
        if node.conduct == Conduct::Lying && node.addr.is_ipv4() {
            let invented = public(false, 10_000 + self.rng.below(50_000) as u16);
            known.splice(..0, [invented, LAN.into()].map(|ip| (*target, SocketAddr::new(ip, 53))));
        }
        known.iter().take(8).flat_map(|(id, addr)| [id.to_vec(), compact(*addr)].concat()).collect()
    }

    fn item(&mut self, now: Time, at: usize, target: &DhtId) -> Option<Item> {
        let Node { conduct, items, .. } = &self.nodes[at];
        let (mut item, stored) = items.get(target)?.clone();
        if *conduct == Conduct::Forging {
            // An old value under a new number is a forgery, too.
            item.seq += 1_000_000;
            let byte = self.rng.index(item.value.len());
            item.value[byte] ^= self.rng.below(2) as u8;
        }
        (now < stored + KEPT_FOR || *conduct == Conduct::Stale).then_some(item)
    }
}

impl Node {
    fn store(&mut self, now: Time, arguments: &Fields) {
        let field = |name| arguments.bytes(name).unwrap().to_vec();
        let item = Item {
            key: field("k").try_into().unwrap(),
            seq: arguments.integer("seq").unwrap(),
            value: field("v"),
            signature: field("sig"),
        };
        let signed = Item::signed_bytes(item.seq, &item.value);
        UnparsedPublicKey::new(&ED25519, item.key).verify(&signed, &item.signature).unwrap();
        let target = digest(&SHA1_FOR_LEGACY_USE_ONLY, &item.key).as_ref().try_into().unwrap();
        let is_kept = self.items.get(&target).is_some_and(|(old, stored)| {
            self.conduct == Conduct::Stale || old.seq >= item.seq && now < *stored + KEPT_FOR
        });
        if !is_kept && self.conduct != Conduct::Losing {
            self.items.insert(target, (item, now));
        }
    }
}
