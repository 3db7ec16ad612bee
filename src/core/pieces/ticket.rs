//! The ticket of a file: a line of text that people give each other. It has the file's id and size, and nodes that hold
//! it.
//!
//! A ticket is `kith1`, followed by the fields of [`Ticket`] as [`checked_text`]. Upper case is accepted
//! as well. A bare file id (64 hex digits) is also a ticket. [`Ticket::pasted`] finds a ticket in text that a person
//! typed or pasted.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use data_encoding::BASE32_NOPAD;
use kith_base::text::program::{KITH, PROGRAM};
use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::checked_text::{self, CHECK_BYTES, Unreadable};
use kith_mesh::invitation::is_invitation;
use postcard::{DecodeError, DeserializerError};
use serde::{Deserialize, Serialize};

use super::attributes::AttributesId;
use super::{ATTRIBUTES_BYTES_MAX, FileId};

/// Maximum number of holders named in a ticket.
pub const HINTS_MAX: usize = 3;
const PREFIX: &str = "kith1";
/// Maximum length of a ticket, characters. The longest possible ticket has 330: it has three IPv6 addresses and the
/// largest numbers.
const CHARS_MAX: usize = 400;
/// Maximum length of a text in which a ticket is searched for, bytes. A long letter fits.
pub const PASTED_BYTES_MAX: usize = 64 * 1024;

/// A file and nodes that hold it. A ticket stays valid when the addresses of these nodes change, because nodes are
/// found by their ids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[serde(from = "Fields", into = "Fields")]
#[display("{PREFIX}{}", checked_text::encode(self))]
pub struct Ticket {
    pub file: FileId,
    /// Bytes of the file; 0 if unknown (a bare id).
    pub bytes: u64,
    pub hints: Hints,
}

/// What a ticket says besides the id and size of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// Nodes that hold the file, and their last known addresses.
    pub holders: Vec<(NodeId, SocketAddr)>,
    /// The id of the file's dates, permissions and links.
    pub attributes: Option<AttributesId>,
    /// The sender of a private file; None if the file is public. A private file is requested only from the nodes that
    /// its ticket names, and the downloaded copy is not served.
    pub sender: Option<NodeId>,
}

/// The fields of a ticket, as they are encoded.
///
/// Released tickets have only these fields. So the attributes are encoded as one more holder. The
/// id of this holder is the hash of the attributes. Its address leads nowhere: it contains the
/// length of the attributes, and the port is 0. The sender of a private file is the last holder, at
/// [`PRIVATE`].
#[derive(Serialize, Deserialize)]
struct Fields {
    file: FileId,
    bytes: u64,
    holders: List<(NodeId, SocketAddr), HINTS_MAX>,
}

/// The prefix `100::/64`. Whatever is sent to such an address is discarded (RFC 6666).
const NOWHERE: u128 = 0x0100 << 112;
/// The address that marks a holder as the sender of a private file.
const PRIVATE: SocketAddr = SocketAddr::new(IpAddr::V6(Ipv6Addr::from_bits(NOWHERE)), 0);

impl From<Ticket> for Fields {
    fn from(Ticket { file, bytes, hints }: Ticket) -> Fields {
        let attributes = hints.attributes.map(|AttributesId { hash, bytes }| {
            let nowhere = Ipv6Addr::from_bits(NOWHERE | u128::from(bytes));
            (NodeId(hash), SocketAddr::from((nowhere, 0)))
        });
        let sender = hints.sender.map(|sender| (sender, PRIVATE));
        let room = HINTS_MAX - usize::from(sender.is_some());
        let holders = attributes.into_iter().chain(hints.holders).take(room);
        let holders = List::first_of(holders.chain(sender));
        Fields { file, bytes, holders }
    }
}

impl From<Fields> for Ticket {
    fn from(Fields { file, bytes, holders }: Fields) -> Ticket {
        let mut hints = Hints::default();
        for (id, addr) in holders.into_vec() {
            match attributes_bytes(&addr) {
                Some(bytes) => hints.attributes = Some(AttributesId { hash: id.0, bytes }),
                None if addr == PRIVATE => hints.sender = Some(id),
                None => hints.holders.push((id, addr)),
            }
        }
        Ticket { file, bytes, hints }
    }
}

/// The length of the attributes, if this address encodes it. None for the address of a real holder.
fn attributes_bytes(addr: &SocketAddr) -> Option<u32> {
    let SocketAddr::V6(addr) = addr else { return None };
    let bits = addr.ip().to_bits();
    let bytes = u32::try_from(bits ^ NOWHERE).ok()?;
    (addr.port() == 0 && (1..=ATTRIBUTES_BYTES_MAX).contains(&bytes)).then_some(bytes)
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadTicket {
    #[error("the ticket is empty")]
    Empty,
    #[error(
        "invalid ticket, or its start is missing: a ticket starts with '{PREFIX}', or is a file id of 64 hex digits"
    )]
    NotATicket,
    /// The text is an invitation to a network.
    #[error("this is an invitation to a network, not a file ticket; use it with {PROGRAM} join")]
    Invitation,
    /// The text is the ticket of a synced folder.
    #[error(
        "this is a folder ticket, not a file ticket; use it with {KITH} folder join TICKET DIR"
    )]
    Folder,
    #[error("the ticket is too long: it has {chars} characters, and the limit is {CHARS_MAX}")]
    TooLong { chars: usize },
    /// The text has a character that no ticket has.
    #[error("character {at} of the ticket is {found:?}; only a to z and 2 to 7 are valid")]
    Character {
        /// The position of the character, from 1.
        at: usize,
        found: char,
    },
    /// Characters are missing at the end.
    #[error("the ticket is truncated")]
    CutShort,
    /// Other characters follow the ticket.
    #[error("there is extra text after the ticket")]
    LeftOver,
    #[error("checksum mismatch: a character of the ticket is wrong or missing")]
    Checksum,
    /// The text has several different tickets.
    #[error("found {count} different tickets; give one at a time")]
    Several { count: usize },
    /// The checksum is right, but the content cannot be read.
    #[error("the ticket is intact, but this version of kith does not support its format")]
    Content,
}

impl From<FileId> for Ticket {
    fn from(file: FileId) -> Ticket {
        Ticket { file, bytes: 0, hints: Hints::default() }
    }
}

impl FromStr for Ticket {
    type Err = BadTicket;

    fn from_str(text: &str) -> Result<Ticket, BadTicket> {
        let text = text.trim();
        if text.is_empty() {
            return Err(BadTicket::Empty);
        }
        if is_invitation(text) {
            return Err(BadTicket::Invitation);
        }
        let chars = text.chars().count();
        if chars > CHARS_MAX {
            return Err(BadTicket::TooLong { chars });
        }
        if let Ok(file) = text.parse::<FileId>() {
            return Ok(file.into());
        }
        let body = match text.split_at_checked(PREFIX.len()) {
            Some((prefix, body)) if prefix.eq_ignore_ascii_case(PREFIX) => body,
            _ => return Err(BadTicket::NotATicket),
        };
        let mut letters = text.chars().enumerate().skip(PREFIX.len());
        if let Some((at, found)) = letters.find(|(_, c)| !is_letter(*c)) {
            return Err(BadTicket::Character { at: at + 1, found });
        }
        checked_text::decode(body).map_err(|why| match why {
            Unreadable::Checksum => guess(&whole_bytes(body)),
            Unreadable::Content => BadTicket::Content,
        })
    }
}

impl Ticket {
    /// The tickets in a letter, one for each file. A ticket must be a whole word.
    pub fn all_in(text: &str) -> Vec<Ticket> {
        let mut found: Vec<Ticket> = Vec::new();
        for word in text.split(|c: char| !c.is_alphanumeric()).filter(|w| w.starts_with(PREFIX)) {
            if let Ok(ticket) = word.parse::<Ticket>()
                && found.iter().all(|other| other.file != ticket.file)
            {
                found.push(ticket);
            }
        }
        found
    }

    /// Finds the ticket in text that a person typed or pasted. Line ends, quotes and other characters that no ticket
    /// contains are ignored. Words before and after the ticket are ignored, too: the content of a ticket tells where it
    /// ends, and the checksum tells whether the ticket is complete.
    pub fn pasted(text: &str) -> Result<Ticket, BadTicket> {
        if text.len() > PASTED_BYTES_MAX {
            return Err(BadTicket::TooLong { chars: text.chars().count() });
        }
        let letters: String = text.chars().filter(|c| c.is_alphanumeric()).collect();
        if letters.is_empty() {
            return Err(if text.trim().is_empty() {
                BadTicket::Empty
            } else {
                BadTicket::NotATicket
            });
        }
        let small = letters.to_ascii_lowercase();
        let (mut found, mut wrong): (Vec<Ticket>, _) = (Vec::new(), None);
        for (at, _) in small.match_indices(PREFIX) {
            match first(&small[at..]) {
                Ok(ticket) if found.iter().any(|other| other.file == ticket.file) => {}
                Ok(ticket) => found.push(ticket),
                Err(bad) => wrong = wrong.or(Some(bad)),
            }
        }
        if found.is_empty() && wrong.is_none() {
            let words = text.split(|c: char| !c.is_alphanumeric()).chain([letters.as_str()]);
            let mut ids: Vec<FileId> = words.filter_map(|word| word.parse().ok()).collect();
            ids.sort();
            ids.dedup();
            found.extend(ids.into_iter().map(Ticket::from));
        }
        match (found.len(), found.pop()) {
            (1, Some(ticket)) => Ok(ticket),
            (0, _) if wrong.is_none() && small.contains("kithfolder") => Err(BadTicket::Folder),
            (0, _) => Err(wrong.unwrap_or(BadTicket::NotATicket)),
            (count, _) => Err(BadTicket::Several { count }),
        }
    }
}

/// Reads the ticket at the beginning of `letters`, and ignores what follows the ticket.
fn first(letters: &str) -> Result<Ticket, BadTicket> {
    let behind = &letters[PREFIX.len()..];
    let body = behind.split(|c: char| !is_letter(c)).next().unwrap_or_default();
    let strange = behind[body.len()..].chars().next();
    let body = &body[..body.len().min(CHARS_MAX)];
    if let Some(chars) = length(&whole_bytes(body)).filter(|chars| *chars <= body.len()) {
        return letters[..PREFIX.len() + chars].parse();
    }
    match (guess(&whole_bytes(body)), strange) {
        (BadTicket::CutShort, Some(found)) => {
            Err(BadTicket::Character { at: PREFIX.len() + body.len() + 1, found })
        }
        (bad, _) => Err(bad),
    }
}

/// Number of characters of the ticket at the beginning of `bytes`, without its prefix. None if the content of the
/// ticket is cut off.
fn length(bytes: &[u8]) -> Option<usize> {
    let (_, rest) = postcard::take_from_bytes::<Ticket>(bytes).ok()?;
    Some(((bytes.len() - rest.len() + CHECK_BYTES) * 8).div_ceil(5))
}

/// Whether this character can follow the prefix of a ticket.
fn is_letter(c: char) -> bool {
    c.is_ascii_alphabetic() || ('2'..='7').contains(&c)
}

/// Decodes base32 letters. Bits at the end that do not fill a byte are dropped.
fn whole_bytes(letters: &str) -> Vec<u8> {
    let mut groups = letters.to_ascii_uppercase().into_bytes();
    // Adds zero bits, because the decoder refuses an incomplete group.
    groups.resize(groups.len().next_multiple_of(8), b'A');
    let mut bytes = BASE32_NOPAD.decode(&groups).unwrap_or_default();
    bytes.truncate(letters.len() * 5 / 8);
    bytes
}

/// Guesses what is wrong with bytes that are not a ticket. The content tells where the ticket should end.
fn guess(bytes: &[u8]) -> BadTicket {
    match postcard::take_from_bytes::<Ticket>(bytes) {
        Err(DeserializerError::Decode(DecodeError::Pop(_))) => BadTicket::CutShort,
        Ok((_, rest)) if rest.len() < CHECK_BYTES => BadTicket::CutShort,
        Ok((_, rest)) if rest.len() > CHECK_BYTES => BadTicket::LeftOver,
        _ => BadTicket::Checksum,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parsed(bytes: &[u8]) -> Result<Ticket, BadTicket> {
        format!("{PREFIX}{}", BASE32_NOPAD.encode(bytes)).parse()
    }

    #[test]
    fn a_letter_may_have_several_tickets() {
        let ticket = |n: u8| Ticket { bytes: 7, ..Ticket::from(FileId([n; 32])) };
        let (one, two) = (ticket(1), ticket(2));
        let text = format!("for you:\na.txt (7 B)\n{one}\nb.txt (7 B)\n{two}.\n{one} kith1broken");
        assert_eq!(Ticket::all_in(&text), [one, two]);
        assert_eq!(Ticket::all_in("kith1 and nothing else"), []);
    }

    fn hints() -> impl Strategy<Value = Hints> {
        let hint = (any::<[u8; 32]>(), any::<std::net::IpAddr>(), 1..=u16::MAX);
        let hint = hint.prop_map(|(id, ip, port)| (NodeId(id), SocketAddr::new(ip, port)));
        let attributes = (any::<[u8; 32]>(), 1..=ATTRIBUTES_BYTES_MAX);
        let attributes = attributes.prop_map(|(hash, bytes)| AttributesId { hash, bytes });
        let holders = proptest::collection::vec(hint, 0..HINTS_MAX);
        (holders, proptest::option::of(attributes)).prop_map(|(holders, attributes)| Hints {
            holders,
            attributes,
            sender: None,
        })
    }

    prop_compose! {
        fn tickets()(file in any::<[u8; 32]>(), bytes in any::<u64>(), hints in hints()) -> Ticket {
            Ticket { file: FileId(file), bytes, hints }
        }
    }

    /// Text that may get into a ticket when people copy it.
    const BREAKS: [&str; 10] =
        ["\n", "\r\n  ", "\n> ", " ", "\t", "\u{200b}", "\u{ad}", "\u{a0}", "\u{feff}", "=\n"];
    /// Text that people may copy together with a ticket: before it and after it.
    const AROUND: [(&str, &str); 9] = [
        ("", ""),
        ("\"", "\""),
        ("„", "“."),
        ("<", ">"),
        ("`", "`,"),
        ("\u{feff}ticket: ", "\r\n"),
        ("kith1", ""),
        ("> Here it is, on kith 1.0:\n> ", "\n> -- \n> Jörg, 12:30"),
        ("node get ", " --out films"),
    ];
    /// How many entries at the beginning of `AROUND` have no letters after the ticket.
    const BEFORE: usize = 7;

    fn read_text(text: &str) -> Result<Ticket, BadTicket> {
        text.parse()
    }

    proptest! {
        #[test]
        fn a_ticket_survives_its_text(ticket in tickets()) {
            let text = ticket.to_string();
            prop_assert!(text.len() <= CHARS_MAX);
            prop_assert!(text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit()));
            prop_assert_eq!(read_text(&text), Ok(ticket.clone()));
            prop_assert_eq!(read_text(&format!(" \t{}\n", text.to_ascii_uppercase())), Ok(ticket));
        }

        #[test]
        fn any_changed_character_is_noticed(
            ticket in tickets(), at in any::<prop::sample::Index>(), to in any::<char>(), alike in "[a-z0-9]",
        ) {
            let text = ticket.to_string();
            let at = at.index(text.len());
            for to in [to, alike.chars().next().expect("one")] {
                if !to.eq_ignore_ascii_case(&char::from(text.as_bytes()[at])) {
                    let changed = format!("{}{to}{}", &text[..at], &text[at + 1..]);
                    // If the new character is white space at either end, it is cut off, so the ticket lacks a
                    // character.
                    prop_assert!(read_text(&changed).is_err(), "{changed}");
                }
            }
        }

        #[test]
        fn any_missing_end_is_noticed(ticket in tickets(), at in any::<prop::sample::Index>()) {
            let text = ticket.to_string();
            prop_assert!(read_text(&text[..at.index(text.len())]).is_err());
        }

        #[test]
        fn a_pasted_ticket_is_read_with_what_was_added(
            ticket in tickets(), breaks in proptest::collection::vec((any::<prop::sample::Index>(), 0..BREAKS.len()), 0..6),
            around in 0..AROUND.len(), capitals in any::<bool>(), twice in any::<bool>(),
        ) {
            let text = ticket.to_string();
            let mut added = if capitals { text.to_ascii_uppercase() } else { text.clone() };
            for (at, what) in breaks {
                // Each place is the beginning of a character.
                let places: Vec<usize> = added.char_indices().map(|(at, _)| at).collect();
                added.insert_str(*at.get(&places), BREAKS[what]);
            }
            if twice {
                added += &text;
            }
            let (before, behind) = AROUND[around];
            prop_assert_eq!(Ticket::pasted(&format!("{before}{added}{behind}")), Ok(ticket));
        }

        #[test]
        fn a_pasted_ticket_with_another_letter_is_refused(
            ticket in tickets(), at in any::<prop::sample::Index>(), to in any::<char>(), alike in "[a-z0-9]",
            around in 0..BEFORE,
        ) {
            let text = ticket.to_string();
            let at = at.index(text.len());
            let (before, behind) = AROUND[around];
            for to in [to, alike.chars().next().expect("one")] {
                if !to.eq_ignore_ascii_case(&char::from(text.as_bytes()[at])) {
                    let changed = format!("{before}{}{to}{}{behind}", &text[..at], &text[at + 1..]);
                    prop_assert!(Ticket::pasted(&changed).is_err(), "{changed}");
                }
            }
        }

        #[test]
        fn a_pasted_half_is_said_to_be_cut_off(ticket in tickets(), at in any::<prop::sample::Index>()) {
            let text = ticket.to_string();
            let half = &text[..PREFIX.len() + at.index(text.len() - PREFIX.len())];
            prop_assert_eq!(Ticket::pasted(half), Err(BadTicket::CutShort));
            prop_assert_eq!(Ticket::pasted(&format!("ticket: \"{half}\"\n")), Err(BadTicket::CutShort));
        }

        #[test]
        fn no_text_and_no_bytes_do_harm(text in "(kith1)?\\PC{0,60}", bytes in any::<Vec<u8>>()) {
            let _ = read_text(&text);
            let _ = Ticket::pasted(&text);
            let _ = parsed(&bytes);
            let mut sealed = bytes;
            sealed.extend(checked_text::check(&sealed));
            let _ = parsed(&sealed);
        }
    }

    #[test]
    fn the_error_says_what_is_wrong() {
        let ticket = Ticket { file: FileId([7; 32]), bytes: 1 << 30, hints: Hints::default() };
        let text = ticket.to_string();
        let (long, wide) = ("x".repeat(1_000), "é".repeat(CHARS_MAX));
        for (text, why) in [
            ("  ", BadTicket::Empty),
            ("hello", BadTicket::NotATicket),
            ("é", BadTicket::NotATicket),
            ("kit", BadTicket::NotATicket),
            ("kith2abc", BadTicket::NotATicket),
            ("KITHJOIN1abc", BadTicket::Invitation),
            (&long, BadTicket::TooLong { chars: 1_000 }),
            (&wide, BadTicket::NotATicket),
            (&format!("{wide}é"), BadTicket::TooLong { chars: CHARS_MAX + 1 }),
            ("kith1", BadTicket::CutShort),
            (&text[..text.len() - 1], BadTicket::CutShort),
            (&text[..30], BadTicket::CutShort),
            (&format!("{text}aaaaaaaa"), BadTicket::LeftOver),
            (&format!("kith1a0{}", &text[7..]), BadTicket::Character { at: 7, found: '0' }),
            (&format!("kith1é{}", &text[6..]), BadTicket::Character { at: 6, found: 'é' }),
            (&text.replacen("dqob", "dqoa", 1), BadTicket::Checksum),
        ] {
            assert_eq!(read_text(text), Err(why), "{text}");
        }
        let shown = read_text(&text.replacen("dqob", "dqoa", 1)).expect_err("changed").to_string();
        assert!(shown.contains("checksum mismatch"), "{shown}");
    }

    #[test]
    fn of_several_tickets_none_is_guessed() {
        let [one, other] = [1, 2].map(|seed| Ticket::from(FileId([seed; 32])));
        let both = format!("{one} {other} {one}");
        assert_eq!(Ticket::pasted(&both), Err(BadTicket::Several { count: 2 }));
        let ids = format!("{} {}", one.file, other.file);
        assert_eq!(Ticket::pasted(&ids), Err(BadTicket::Several { count: 2 }));
        let half = &other.to_string()[..40];
        assert_eq!(Ticket::pasted(&format!("{half}\n{one}")), Ok(one.clone()));
        let id = one.file.to_string();
        for text in [format!("id: {id}."), format!("{}\n> {}", &id[..50], &id[50..])] {
            assert_eq!(Ticket::pasted(&text), Ok(one.clone()), "{text:?}");
        }
        for (text, why) in [
            ("", BadTicket::Empty),
            ("\u{200b}?", BadTicket::NotATicket),
            ("disc.iso", BadTicket::NotATicket),
            (&id[1..], BadTicket::NotATicket),
            (&"x".repeat(PASTED_BYTES_MAX + 1), BadTicket::TooLong { chars: PASTED_BYTES_MAX + 1 }),
        ] {
            assert_eq!(Ticket::pasted(text), Err(why));
        }
    }

    #[test]
    fn a_right_checksum_over_nonsense_is_not_believed() {
        // The bytes have four holders. This is one more than [`HINTS_MAX`].
        let file = FileId([1; 32]);
        let four = vec![(NodeId([2; 32]), SocketAddr::from(([127, 0, 0, 1], 1))); 4];
        let mut bytes = postcard::to_vec(&(file, 5u64, four)).expect("encodes");
        bytes.extend(checked_text::check(&bytes));
        assert_eq!(parsed(&bytes), Err(BadTicket::Content));
    }

    #[test]
    fn released_versions_read_a_ticket_with_attributes_as_one_with_a_holder_more() {
        let holder = (NodeId([2; 32]), SocketAddr::from(([192, 0, 2, 1], 8090)));
        let attributes = Some(AttributesId { hash: [3; 32], bytes: 700 });
        let hints = Hints { holders: vec![holder], attributes, sender: None };
        let ticket = Ticket { file: FileId([1; 32]), bytes: 5, hints };
        let bytes = postcard::to_vec(&ticket).expect("encodes");
        let nowhere = (NodeId([3; 32]), "[100::2bc]:0".parse().expect("good"));
        let released: (FileId, u64, Vec<(NodeId, SocketAddr)>) =
            postcard::from_bytes(&bytes).expect("the same fields");
        assert_eq!(released, (ticket.file, 5, vec![nowhere, holder]));
    }

    #[test]
    fn a_private_ticket_keeps_its_sender_and_released_versions_read_it_as_a_holder() {
        let sender = NodeId([2; 32]);
        let holders = [1, 2].map(|n| (sender, SocketAddr::from(([192, 0, 2, n], 8090))));
        let attributes = Some(AttributesId { hash: [3; 32], bytes: 700 });
        let hints = Hints { holders: holders.to_vec(), attributes, sender: Some(sender) };
        let mut ticket = Ticket { file: FileId([1; 32]), bytes: 5, hints };
        let bytes = postcard::to_vec(&ticket).expect("encodes");
        let (_, _, released): (FileId, u64, Vec<(NodeId, SocketAddr)>) =
            postcard::from_bytes(&bytes).expect("the same fields");
        assert_eq!(released[1..], [holders[0], (sender, "[100::]:0".parse().expect("good"))]);
        let read = read_text(&ticket.to_string());
        ticket.hints.holders.truncate(1);
        assert_eq!(read, Ok(ticket), "the second address makes room");
    }

    #[test]
    fn a_bare_id_is_a_ticket_that_says_nothing_else() {
        let file = FileId([0xab; 32]);
        assert_eq!(read_text(&format!("{file}\n")), Ok(Ticket::from(file)));
        assert_eq!(read_text(&file.to_string().to_ascii_uppercase()), Ok(Ticket::from(file)));
    }

    #[test]
    fn a_ticket_is_mostly_the_ids_in_it() {
        let hint =
            |i: u8, ip: &str| (NodeId([i; 32]), format!("{ip}:40001").parse().expect("good"));
        let chars = |ips: &[&str]| {
            let holders = ips.iter().map(|ip| hint(9, ip)).collect();
            let hints = Hints { holders, ..Hints::default() };
            Ticket { file: FileId([1; 32]), bytes: 1 << 40, hints }.to_string().len()
        };
        let six = "[2001:db8::1]";
        assert_eq!(
            [chars(&[]), chars(&[six]), chars(&[six; 2]), chars(&[six; 3])],
            [74, 157, 241, 324]
        );
        assert_eq!(chars(&["192.0.2.1"; 3]), 266);
    }
}
