//! Resolves the node that a user names. Never guesses: if several match, the error lists them.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use kith_actors::messages::{PeerRow, Pins};
use kith_mesh::NodeId;
use kith_mesh::view::{NodeState, View};
use kith_text::address::dialable;
use kith_text::escape;
use kith_text::typed::{bare, folded, id_digits};

/// Minimum length of the prefix of an id, in hex digits.
pub const PREFIX_DIGITS_MIN: usize = 8;
const CANDIDATES_MAX: usize = 8;

/// A node that can be named.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownNode {
    pub id: NodeId,
    /// Its label, not escaped.
    pub label: String,
    /// Whether it is online.
    pub alive: bool,
    /// The addresses it announces.
    pub addrs: Vec<SocketAddr>,
    /// Whether a user has pinned it.
    pub pinned: bool,
}

/// Why a text does not name exactly one node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NodeLookupError {
    #[error("no device has that name, id or address")]
    Nobody,
    /// The text is the beginning of a known id, but has too few digits.
    #[error("{0} digits are too few; an id needs at least {PREFIX_DIGITS_MIN}")]
    TooFew(usize),
    #[error("{} devices match{}", .0.len(), online_one(.0))]
    Ambiguous(Vec<KnownNode>),
}

/// An addition to the error message. It names the match that is online; empty if none or several are online.
fn online_one(fits: &[KnownNode]) -> String {
    let mut there = fits.iter().filter(|known| known.alive);
    match (there.next(), there.next()) {
        (Some(one), None) => format!(", and only {} is online", one.id.short()),
        _ => String::new(),
    }
}

impl NodeLookupError {
    /// Label (not escaped) and id of each match, for the error message.
    pub fn candidates(&self) -> Vec<(String, NodeId)> {
        match self {
            NodeLookupError::Nobody | NodeLookupError::TooFew(_) => Vec::new(),
            NodeLookupError::Ambiguous(fits) => {
                fits.iter().take(CANDIDATES_MAX).map(|k| (k.label.clone(), k.id)).collect()
            }
        }
    }
}

/// The nodes in a view, and those that only the registry knows: banned, pinned or offline for long.
pub fn known(view: &View, rows: &[PeerRow]) -> Vec<KnownNode> {
    let pinned = rows.iter().filter(|row| row.pinned).filter_map(|row| row.id);
    let pinned: BTreeSet<NodeId> = pinned.collect();
    let of_view = view.nodes.iter().map(|node| KnownNode {
        id: node.id,
        label: node.card.label.to_string(),
        alive: matches!(node.state, NodeState::Alive | NodeState::Suspect),
        addrs: node.card.addrs.to_vec(),
        pinned: pinned.contains(&node.id),
    });
    let of_rows = rows.iter().filter_map(|row| {
        let id = row.id.filter(|id| view.node(id).is_none())?;
        let addrs = row.addr.into_iter().collect();
        Some(KnownNode { id, label: row.label.clone(), alive: false, addrs, pinned: row.pinned })
    });
    of_view.chain(of_rows).collect()
}

/// A label as typed or pasted.
struct TypedLabel<'a> {
    raw: &'a str,
    bare: &'a str,
    folded: String,
}

impl TypedLabel<'_> {
    fn of(who: &str) -> TypedLabel<'_> {
        let bare = bare(who);
        TypedLabel { raw: who, bare, folded: folded(bare) }
    }

    /// The ways in which a typed label can match the label of a node, strictest first: the label itself, the label as
    /// kith prints it, and labels that differ only in case or in the encoding of accents.
    const WAYS: [fn(&Self, &str) -> bool; 3] = [
        |typed, label| label == typed.raw,
        |typed, label| label == typed.bare || escape(label) == typed.bare,
        |typed, label| folded(label) == typed.folded,
    ];

    /// Whether the typed label matches `label` in any of [`Self::WAYS`].
    fn fits(&self, label: &str) -> bool {
        !label.is_empty() && Self::WAYS.iter().any(|fits| fits(self, label))
    }
}

/// Resolves a node by full id, unique prefix of an id (8 or more hex digits), `IP:port` or label, in this order. If
/// several nodes have the address or label, but only one of them is online, that node is chosen. A full id is accepted
/// even if no such node is known. Ignores marks around copied text, such as quotes. Tries labels literally before
/// ignoring case.
pub fn resolve(who: &str, known: &[KnownNode]) -> Result<NodeId, NodeLookupError> {
    if let Some(id) = whole_id(who) {
        return Ok(id);
    }
    if let Some(found) = by_prefix(who, known) {
        return found;
    }
    let there_first = |fits: &dyn Fn(&KnownNode) -> bool| {
        only(known, |k| k.alive && fits(k)).or_else(|| only(known, fits))
    };
    // An address is never compared with labels, because a node could choose the address of another node as its label.
    if let Some(addr) = address(who) {
        return there_first(&|k| k.addrs.contains(&addr)).unwrap_or(Err(NodeLookupError::Nobody));
    }
    let typed = TypedLabel::of(who);
    let found = TypedLabel::WAYS.iter().find_map(|fits| {
        there_first(&|k: &KnownNode| !k.label.is_empty() && fits(&typed, &k.label))
    });
    found.unwrap_or_else(|| Err(nobody(who, known)))
}

/// Parses a numeric address.
fn address(who: &str) -> Option<SocketAddr> {
    dialable(who).ok()?.parse().ok()
}

/// Parses a full id, alone or after a name as in `bob (ID)`.
pub fn whole_id(who: &str) -> Option<NodeId> {
    id_digits(who)?.parse().ok()
}

/// Finds the node whose id starts with `who`. Fails if there are several. `None` if there is none, or if `who` has
/// fewer than [`PREFIX_DIGITS_MIN`] digits.
fn by_prefix(who: &str, known: &[KnownNode]) -> Option<Result<NodeId, NodeLookupError>> {
    let prefix = id_digits(who).filter(|digits| digits.len() >= PREFIX_DIGITS_MIN)?;
    only(known, |k| k.id.to_string().starts_with(&prefix))
}

/// The error for a text without a match.
fn nobody(who: &str, known: &[KnownNode]) -> NodeLookupError {
    let digits = id_digits(who).filter(|digits| (2..PREFIX_DIGITS_MIN).contains(&digits.len()));
    match digits {
        Some(few) if known.iter().any(|k| k.id.to_string().starts_with(&few)) => {
            NodeLookupError::TooFew(few.len())
        }
        _ => NodeLookupError::Nobody,
    }
}

/// The reader of a letter, and how certain the match is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addressee {
    /// The match is certain, because the text is one of these (labels may differ in case):
    /// - the id of the node, or the beginning of this id
    /// - the label of the node, if the user has pinned the node
    /// - a label that was first seen with this node
    /// - an address at which this node is linked, or at which it was the first node to answer.
    Certain(NodeId),
    /// The only node with this label. The label is not pinned to the node.
    Unpinned(NodeId),
    /// The only node that announces this address. The node was never reached there.
    AnnouncesAddress(NodeId),
    /// No known node has this address. Dialling it finds the reader.
    Dial(SocketAddr),
}

/// Resolves the reader of a letter by full id, address, IP or name. A name is looked up in this order:
/// - the label of a node that the user has pinned
/// - a prefix of an id
/// - a label that was seen before, which stands for the first node that had it
/// - the label of any known node
/// - a label that differs only in case or in the encoding of accents.
///
/// Fails if several nodes match in one of these steps. Online nodes have no precedence, since a letter can wait.
pub fn reader(who: &str, known: &[KnownNode], pins: &Pins) -> Result<Addressee, NodeLookupError> {
    if let Some(id) = whole_id(who) {
        return Ok(Addressee::Certain(id));
    }
    let addr: Option<SocketAddr> = who.parse().ok();
    let ip: Option<IpAddr> = who.parse().ok();
    if addr.is_some() || ip.is_some() {
        return place(addr, ip, known, pins);
    }
    if who.is_empty() {
        return Err(NodeLookupError::Nobody);
    }
    let named = |k: &KnownNode| k.pinned && (k.label == who || pins.label == Some(k.id));
    if let Some(found) = only(known, named).or_else(|| by_prefix(who, known)) {
        return found.map(Addressee::Certain);
    }
    if let Some(first) = pins.label {
        return Ok(Addressee::Certain(first));
    }
    if let Some(labelled) = only(known, |k| k.label == who) {
        return labelled.map(Addressee::Unpinned);
    }
    let typed = TypedLabel::of(who);
    let mut alike: Vec<KnownNode> =
        known.iter().filter(|k| typed.fits(&k.label)).cloned().collect();
    for (label, id) in &pins.alike {
        if !alike.iter().any(|k| k.id == *id) {
            let (label, addrs) = (label.clone(), Vec::new());
            alike.push(KnownNode { id: *id, label, alive: false, addrs, pinned: false });
        }
    }
    match alike.as_slice() {
        [] => Err(nobody(who, known)),
        [one] if one.pinned || pins.alike.iter().any(|(_, id)| *id == one.id) => {
            Ok(Addressee::Certain(one.id))
        }
        [one] => Ok(Addressee::Unpinned(one.id)),
        _ => Err(NodeLookupError::Ambiguous(alike)),
    }
}

/// Prepares `who` for a look-up of pins in the registry. Removes blanks and quotes around `who`, unless they belong to
/// the label of a known node.
pub fn name(who: &str, known: &[KnownNode]) -> String {
    let word = bare(who);
    match address(word) {
        // An IP without a port stays as it is, because it stands for all nodes with this IP.
        Some(addr) if word.parse::<IpAddr>().is_err() => addr.to_string(),
        None if known.iter().any(|k| k.label == who) => who.into(),
        _ => word.into(),
    }
}

/// Resolves the reader of a letter by an address or an IP. Several nodes may share an IP.
fn place(
    addr: Option<SocketAddr>,
    ip: Option<IpAddr>,
    known: &[KnownNode],
    pins: &Pins,
) -> Result<Addressee, NodeLookupError> {
    if let (Some(_), [first]) = (addr, pins.places.as_slice()) {
        return Ok(Addressee::Certain(*first));
    }
    let there = |k: &KnownNode| {
        let says = |at: &SocketAddr| addr == Some(*at) || ip == Some(at.ip());
        pins.places.contains(&k.id) || k.addrs.iter().any(says)
    };
    match only(known, there) {
        Some(Ok(id)) if pins.places.contains(&id) => Ok(Addressee::Certain(id)),
        Some(found) => found.map(Addressee::AnnouncesAddress),
        None => match (pins.places.as_slice(), addr) {
            ([first], _) => Ok(Addressee::Certain(*first)),
            (_, Some(addr)) => Ok(Addressee::Dial(addr)),
            _ => Err(NodeLookupError::Nobody),
        },
    }
}

/// The only match; an error if there are several, and `None` if there is none.
fn only(
    known: &[KnownNode],
    fits: impl Fn(&KnownNode) -> bool,
) -> Option<Result<NodeId, NodeLookupError>> {
    let found: Vec<&KnownNode> = known.iter().filter(|k| fits(k)).collect();
    match found.as_slice() {
        [] => None,
        [one] => Some(Ok(one.id)),
        many => Some(Err(NodeLookupError::Ambiguous(many.iter().copied().cloned().collect()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{id, view};

    fn find(who: &str) -> Result<NodeId, NodeLookupError> {
        resolve(who, &known(&view(), &[]))
    }

    fn ambiguous(who: &str) -> Vec<NodeId> {
        match find(who) {
            Err(error) => error.candidates().into_iter().map(|(_, id)| id).collect(),
            Ok(_) => Vec::new(),
        }
    }

    #[test]
    fn a_full_id_is_taken_as_it_is() {
        assert_eq!(find(&id(2).to_string()), Ok(id(2)));
        assert_eq!(find(&id(99).to_string()), Ok(id(99)));
        assert_eq!(find(&id(2).to_string().to_uppercase()), Ok(id(2)));
    }

    #[test]
    fn a_prefix_must_be_long_and_fit_one() {
        assert_eq!(find(&id(2).short()), Ok(id(2)));
        assert_eq!(find(&id(2).short()[..7]), Err(NodeLookupError::TooFew(7)));
        assert_eq!(find("ba"), Err(NodeLookupError::Nobody), "the beginning of no id");
        let few = find("2222").unwrap_err().to_string();
        assert_eq!(few, "4 digits are too few; an id needs at least 8");
        let mut twin = id(2);
        twin.0[31] ^= 1;
        let mut all = known(&view(), &[]);
        all.push(KnownNode {
            id: twin,
            label: String::new(),
            alive: true,
            addrs: vec![],
            pinned: false,
        });
        let Err(NodeLookupError::Ambiguous(fits)) = resolve(&id(2).short(), &all) else { panic!() };
        assert_eq!(fits.len(), 2);
    }

    #[test]
    fn what_is_printed_and_pasted_is_found() {
        let mut all = known(&view(), &[]);
        all[1].label = "Jörg".into();
        all[2].label = "I ❤\u{fe0f} it".into();
        for who in [
            "Jörg (22222222)",
            "bob (22222222…)",
            "22222222…",
            " 22222222 ",
            "“Jörg”,",
            "Jo\u{308}rg",
            "jörg",
            "<127.0.0.1:9002>",
            "http://127.0.0.1:9002/",
            &format!("Jörg ({})\n", id(2)),
        ] {
            assert_eq!(resolve(who, &all), Ok(id(2)), "{who:?}");
        }
        assert_eq!(resolve(r"I ❤\u{fe0f} it", &all), Ok(id(3)), "as it is printed");
        // The label looks like the id of another node.
        all[2].label = "Jörg (22222222)".into();
        assert_eq!(resolve("Jörg (22222222)", &all), Ok(id(2)));
    }

    #[test]
    fn a_label_as_it_was_typed_goes_before_one_in_other_capitals() {
        let mut all = known(&view(), &[]);
        all[2].label = "Bob".into();
        all[2].alive = false;
        assert_eq!((resolve("bob", &all), resolve("Bob", &all)), (Ok(id(2)), Ok(id(3))));
        all[2].alive = true;
        assert!(
            matches!(resolve("BOB", &all), Err(NodeLookupError::Ambiguous(fits)) if fits.len() == 2)
        );
        for who in ["", " ", "“”", "…"] {
            assert_eq!(resolve(who, &all), Err(NodeLookupError::Nobody), "{who:?}");
        }
    }

    #[test]
    fn a_letter_to_a_name_in_other_capitals_goes_to_the_only_one() {
        let (mut all, _) = met(&[]);
        let nobody = Pins::default();
        assert_eq!(reader("BOB", &all, &nobody), Ok(Addressee::Unpinned(id(2))));
        assert_eq!(reader("bob (33333333)", &all, &nobody), Ok(Addressee::Certain(id(3))));
        let first = |seed| Pins { alike: vec![("Bob".into(), id(seed))], ..Pins::default() };
        assert_eq!(reader("BOB", &all, &first(2)), Ok(Addressee::Certain(id(2))));
        // The name is pinned to a node that left long ago.
        let Err(NodeLookupError::Ambiguous(fits)) = reader("BOB", &all, &first(99)) else {
            panic!()
        };
        assert_eq!(fits.len(), 2);
        all[2].label = "Bob".into();
        assert!(matches!(reader("BOB", &all, &nobody), Err(NodeLookupError::Ambiguous(_))));
        assert_eq!(reader("Bob", &all, &nobody), Ok(Addressee::Unpinned(id(3))));
    }

    #[test]
    fn an_id_goes_before_a_label_that_imitates_it() {
        let mut all = known(&view(), &[]);
        all[2].label = all[1].id.short();
        assert_eq!(resolve(&id(2).short(), &all), Ok(all[1].id));
    }

    #[test]
    fn an_address_goes_before_a_label_that_imitates_it() {
        let mut all = known(&view(), &[]);
        all[2].label = "127.0.0.1:9002".into();
        assert_eq!(resolve("127.0.0.1:9002", &all), Ok(id(2)));
    }

    #[test]
    fn a_label_is_found_among_those_alive_first() {
        assert_eq!(find("bob"), Ok(id(2)));
        assert_eq!(find("dave"), Ok(id(4)), "gone, and still the only one");
        assert_eq!(ambiguous("twin"), [id(5), id(6)]);
        assert_eq!(find("nobody"), Err(NodeLookupError::Nobody));
        assert_eq!(find(""), Err(NodeLookupError::Nobody));
    }

    #[test]
    fn an_address_on_a_card_names_its_node() {
        assert_eq!(find("127.0.0.1:9002"), Ok(id(2)));
        assert_eq!(find("127.0.0.1:1"), Err(NodeLookupError::Nobody));
    }

    /// The sample network. Bob's label and address are pinned to him; `trusted` nodes are pinned by the user.
    fn met(trusted: &[u8]) -> (Vec<KnownNode>, Pins) {
        let mut all = known(&view(), &[]);
        all.iter_mut().for_each(|k| k.pinned = trusted.iter().any(|seed| id(*seed) == k.id));
        (all, Pins { label: Some(id(2)), places: vec![id(2)], alike: vec![] })
    }

    #[test]
    fn a_letter_goes_to_whom_the_name_was_tied_to() {
        let (mut all, bob) = met(&[]);
        let nobody = Pins::default();
        assert_eq!(reader("bob", &all, &bob), Ok(Addressee::Certain(id(2))));
        assert_eq!(reader("bob", &all, &nobody), Ok(Addressee::Unpinned(id(2))));
        assert_eq!(reader("dave", &all, &nobody), Ok(Addressee::Unpinned(id(4))), "away");
        assert_eq!(reader(&id(99).to_string(), &all, &nobody), Ok(Addressee::Certain(id(99))));
        assert_eq!(reader(&id(2).short(), &all, &nobody), Ok(Addressee::Certain(id(2))));
        for who in ["", "nobody", "“”"] {
            assert_eq!(reader(who, &all, &nobody), Err(NodeLookupError::Nobody), "{who}");
        }
        assert_eq!(reader("2222222", &all, &nobody), Err(NodeLookupError::TooFew(7)));
        // Bob is offline, and another node that is online is called bob, too.
        all[2].label = "bob".into();
        all[1].alive = false;
        assert_eq!(reader("bob", &all, &bob), Ok(Addressee::Certain(id(2))));
        assert!(
            matches!(reader("bob", &all, &nobody), Err(NodeLookupError::Ambiguous(fits)) if fits.len() == 2)
        );
        assert!(matches!(reader("twin", &all, &nobody), Err(NodeLookupError::Ambiguous(_))));
    }

    #[test]
    fn what_a_person_pinned_goes_before_everything_but_a_full_id() {
        let (mut all, mut pins) = met(&[6]);
        assert_eq!(reader("twin", &all, &Pins::default()), Ok(Addressee::Certain(id(6))));
        pins.label = Some(id(5));
        assert_eq!(
            reader("twin", &all, &pins),
            Ok(Addressee::Certain(id(6))),
            "seen first, and not pinned"
        );
        all[5].label = id(2).short();
        assert_eq!(reader(&id(2).short(), &all, &Pins::default()), Ok(Addressee::Certain(id(6))));
        assert_eq!(reader(&id(2).to_string(), &all, &pins), Ok(Addressee::Certain(id(2))));
        let (all, pins) = met(&[5, 6]);
        assert!(matches!(reader("twin", &all, &pins), Err(NodeLookupError::Ambiguous(_))));
    }

    #[test]
    fn an_address_is_who_was_met_there_then_who_says_so_then_a_dial() {
        let (mut all, bob) = met(&[]);
        let nobody = Pins::default();
        let at = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        assert_eq!(reader("127.0.0.1:9009", &all, &bob), Ok(Addressee::Certain(id(2))));
        assert_eq!(reader("127.0.0.1:9003", &all, &nobody), Ok(Addressee::AnnouncesAddress(id(3))));
        assert_eq!(reader("127.0.0.1:9999", &all, &nobody), Ok(Addressee::Dial(at(9999))));
        assert!(matches!(reader("127.0.0.1", &all, &bob), Err(NodeLookupError::Ambiguous(_))));
        assert_eq!(reader("10.0.0.1", &all, &nobody), Err(NodeLookupError::Nobody));
        assert_eq!(
            reader("10.0.0.1", &all, &bob),
            Ok(Addressee::Certain(id(2))),
            "only one was met there"
        );
        all[2].addrs = vec!["10.0.0.1:7".parse().unwrap()];
        assert_eq!(reader("10.0.0.1", &all, &nobody), Ok(Addressee::AnnouncesAddress(id(3))));
        assert!(matches!(reader("10.0.0.1", &all, &bob), Err(NodeLookupError::Ambiguous(_))));
        all[4].label = "10.0.0.9".into();
        assert_eq!(
            reader("10.0.0.9", &all, &nobody),
            Err(NodeLookupError::Nobody),
            "never read as a label"
        );
    }
}
