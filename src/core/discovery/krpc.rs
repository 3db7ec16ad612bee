//! The packets of the BitTorrent DHT that a client needs (BEP 5, 32, 42, 43 and 44).

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use bendy::decoding::{Decoder, FromBencode};
use bendy::encoding::Encoder;
use bendy::value::Value;

/// The deepest nesting in a packet. Our records are plain bytes, so they add none.
const DEPTH_MAX: usize = 4;
/// Maximum number of nodes that are taken from one answer. The usual number is eight.
const NODES_MAX: usize = 16;
/// Maximum length of a token. The usual ones have 4 to 20 bytes.
const TOKEN_BYTES_MAX: usize = 64;

/// The id of a node of the DHT, or the place of an item.
pub type DhtId = [u8; 20];
/// Ties an answer to its request.
pub type Transaction = [u8; 4];

/// A node of the DHT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contact {
    pub id: DhtId,
    pub addr: SocketAddr,
}

/// A value, signed so that only the holder of its key can replace it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    pub key: [u8; 32],
    /// Of two items with one key, nodes keep that with the higher number.
    pub seq: i64,
    pub value: Vec<u8>,
    pub signature: Vec<u8>,
}

impl Item {
    /// The bytes that the signature covers.
    pub fn signed_bytes(seq: i64, value: &[u8]) -> Vec<u8> {
        [format!("3:seqi{seq}e1:v{}:", value.len()).as_bytes(), value].concat()
    }
}

#[derive(Clone, Copy, Debug)]
pub enum Query<'a> {
    /// Asks only for nodes. Some of the hosts through which clients enter know no other query.
    FindNode(DhtId),
    /// Asks for nodes, a token and the item. The item is left out unless it is newer than `known`.
    Get {
        target: DhtId,
        known: Option<i64>,
    },
    Put {
        token: &'a [u8],
        item: &'a Item,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub transaction: Transaction,
    /// Where the node has seen the request come from.
    pub seen_at: Option<SocketAddr>,
    /// None if the node reports an error.
    pub answer: Option<Answer>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub id: DhtId,
    /// Nodes that are closer to the target.
    pub nodes: Vec<Contact>,
    /// What the node needs to accept an item from our address.
    pub token: Option<Vec<u8>>,
    /// The number and value of an item. Its signature is not needed, because records prove
    /// themselves.
    pub item: Option<(i64, Vec<u8>)>,
}

pub(crate) fn bytes(bytes: &[u8]) -> Value<'_> {
    Value::Bytes(bytes.into())
}

pub(crate) fn dictionary<'a>(entries: impl IntoIterator<Item = (&'a str, Value<'a>)>) -> Value<'a> {
    let entries = entries.into_iter().map(|(key, value)| (key.as_bytes().into(), value));
    Value::Dict(BTreeMap::from_iter(entries))
}

pub(crate) fn encode(packet: &Value) -> Vec<u8> {
    let mut encoder = Encoder::new().with_max_depth(DEPTH_MAX);
    encoder.emit(packet).and_then(|()| encoder.get_output()).expect("our packets are shallow")
}

impl Query<'_> {
    pub fn encode(&self, transaction: Transaction, sender: &DhtId) -> Vec<u8> {
        let (name, mut arguments) = match self {
            Query::FindNode(target) => ("find_node", vec![("target", bytes(target))]),
            Query::Get { target, known } => {
                let known = known.map(|seq| ("seq", Value::Integer(seq)));
                ("get", Vec::from_iter(known.into_iter().chain([("target", bytes(target))])))
            }
            Query::Put { token, item } => {
                let arguments = vec![
                    ("k", bytes(&item.key)),
                    ("seq", Value::Integer(item.seq)),
                    ("sig", bytes(&item.signature)),
                    ("token", bytes(token)),
                    ("v", bytes(&item.value)),
                ];
                ("put", arguments)
            }
        };
        arguments.push(("id", bytes(sender)));
        encode(&dictionary([
            ("a", dictionary(arguments)),
            ("q", bytes(name.as_bytes())),
            // Nodes do not tell others of a read-only client, so no stranger sends it requests.
            ("ro", Value::Integer(1)),
            ("t", bytes(&transaction)),
            ("y", bytes(b"q")),
        ]))
    }
}

/// A decoded dictionary.
pub(crate) struct Fields(Value<'static>);

impl Fields {
    pub(crate) fn decode(packet: &[u8]) -> Option<Fields> {
        let mut decoder = Decoder::new(packet).with_max_depth(DEPTH_MAX);
        Value::decode_bencode_object(decoder.next_object().ok()??).ok().map(Fields)
    }

    fn get(&self, key: &str) -> Option<&Value<'static>> {
        if let Value::Dict(entries) = &self.0 { entries.get(key.as_bytes()) } else { None }
    }

    pub(crate) fn bytes(&self, key: &str) -> Option<&[u8]> {
        if let Value::Bytes(bytes) = self.get(key)? { Some(bytes) } else { None }
    }

    pub(crate) fn integer(&self, key: &str) -> Option<i64> {
        if let Value::Integer(number) = self.get(key)? { Some(*number) } else { None }
    }

    pub(crate) fn inner(&self, key: &str) -> Option<Fields> {
        self.get(key).cloned().map(Fields)
    }
}

impl Response {
    /// None unless the packet answers a request. `from`: its sender, whose IP version the nodes in
    /// it must have.
    pub fn decode(packet: &[u8], from: SocketAddr) -> Option<Response> {
        let fields = Fields::decode(packet)?;
        let answer = match fields.bytes("y")? {
            b"r" => Some(Answer::of(&fields.inner("r")?, from)?),
            b"e" => None,
            _ => return None,
        };
        let seen_at = fields.bytes("ip").and_then(address);
        Some(Response {
            transaction: fields.bytes("t")?.try_into().ok()?,
            seen_at: seen_at.filter(|addr| addr.is_ipv4() == from.is_ipv4()),
            answer,
        })
    }
}

impl Answer {
    fn of(fields: &Fields, from: SocketAddr) -> Option<Answer> {
        let (key, length) = if from.is_ipv4() { ("nodes", 26) } else { ("nodes6", 38) };
        let nodes = fields.bytes(key).unwrap_or_default().chunks_exact(length).filter_map(|node| {
            let (id, addr) = node.split_first_chunk()?;
            Some(Contact { id: *id, addr: address(addr)? })
        });
        let token = fields.bytes("token").filter(|token| token.len() <= TOKEN_BYTES_MAX);
        Some(Answer {
            id: fields.bytes("id")?.try_into().ok()?,
            nodes: nodes.take(NODES_MAX).collect(),
            token: token.map(Vec::from),
            item: fields.integer("seq").zip(fields.bytes("v").map(Vec::from)),
        })
    }
}

/// Reads the compact form of an address.
fn address(bytes: &[u8]) -> Option<SocketAddr> {
    let (ip, port) = bytes.split_last_chunk()?;
    let v4 = <[u8; 4]>::try_from(ip).map(IpAddr::from);
    let ip = v4.or_else(|_| <[u8; 16]>::try_from(ip).map(IpAddr::from)).ok()?;
    Some(SocketAddr::new(ip, u16::from_be_bytes(*port)))
}
