//! Invitations. An invitation is one line of text with which a machine joins a network. It contains the network's name,
//! the network's secret, and addresses of nodes.
//!
//! The text is `kithjoin1`, and then `Content` as [`checked_text`]. The parser also accepts upper case, and blanks and
//! quotes that were added by pasting.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use kith_base::text::program::KITH;
use kith_base::text::typed::joined;
use kith_base::wire::bounded::{Blob, List, Text};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::checked_text::{self, Unreadable};
use super::ip_scope::is_public;

pub const PLACES_MAX: usize = 6;
/// The first characters of every invitation, whatever its version.
const KIND: &str = "kithjoin";
/// The version of the format that this program writes and reads.
const VERSION: char = '1';
/// Maximum length of an invitation. A terminal accepts at most 4,095 characters in one line.
const CHARS_MAX: usize = 3100;
/// Maximum length of `host:port`: 253 characters, a colon, five digits.
const HOST_BYTES_MAX: usize = 259;

/// What a machine needs to join a network.
#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
pub struct Invitation {
    pub network: Text<64>,
    /// The network's secret; empty if the network has none. `Debug` does not show the secret.
    #[debug(skip)]
    pub secret: Text<256>,
    /// Where nodes of the network can be dialled, the best first.
    pub places: List<DialAddress, PLACES_MAX>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
pub enum DialAddress {
    Addr(SocketAddr),
    /// `host:port`. The text is not checked.
    #[display("{}", &**_0)]
    Host(Text<HOST_BYTES_MAX>),
}

impl DialAddress {
    /// Whether the place may be reachable from the internet. Names without a dot and names in `.local` are not.
    pub fn may_be_public(&self) -> bool {
        match self {
            DialAddress::Addr(addr) => is_public(addr.ip()),
            DialAddress::Host(host) => {
                let name = host.rsplit_once(':').map_or(&**host, |(name, _)| name);
                let domain = name.trim_end_matches('.').rsplit_once('.');
                domain.is_some_and(|(_, top)| !top.eq_ignore_ascii_case("local"))
            }
        }
    }
}

/// The encoded content of an invitation.
#[derive(Serialize, Deserialize)]
struct Content {
    network: Text<64>,
    secret: Packed,
    places: List<DialAddress, PLACES_MAX>,
}

/// The encoded form of a secret. Most secrets are hex digits. Those are packed as bytes, which makes the QR code
/// smaller.
#[derive(Serialize, Deserialize)]
enum Packed {
    Text(Text<256>),
    Hex(Blob<128>),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadInvitation {
    #[error("it is empty")]
    Empty,
    /// The text is the ticket of a file.
    #[error("this is a file ticket; use it with {KITH} get TICKET")]
    Ticket,
    /// The text is the ticket of a synced folder.
    #[error("this is a folder ticket; use it with {KITH} folder join TICKET DIR")]
    Folder,
    /// The text is neither an invitation nor a ticket.
    #[error("an invitation starts with {KIND}")]
    Other,
    /// A later version of the program made the invitation.
    #[error("it was created by a newer version of kith; upgrade to use it")]
    Newer,
    #[error("it has {chars} characters; the limit is {CHARS_MAX}")]
    TooLong { chars: usize },
    /// The text has a character that is not allowed in an invitation.
    #[error("character {at} is {found:?}; only a to z and 2 to 7 are valid")]
    Character {
        /// The position of the character, counted from 1.
        at: usize,
        found: char,
    },
    /// The checksum does not match: a character is wrong or missing.
    #[error("checksum mismatch: a character is wrong or missing")]
    Checksum,
}

/// Whether the text begins like an invitation. The rest may still be invalid.
pub fn is_invitation(text: &str) -> bool {
    after_prefix(KIND, text).is_some()
}

/// The text after the prefix `begin`, which may be in upper or lower case. None if the text does not begin with this
/// prefix.
fn after_prefix<'a>(begin: &str, text: &'a str) -> Option<&'a str> {
    let (found, rest) = text.split_at_checked(begin.len())?;
    found.eq_ignore_ascii_case(begin).then_some(rest)
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = HEXLOWER.decode(self.secret.as_bytes()).ok().filter(|bytes| !bytes.is_empty());
        let secret = match bytes.map(Blob::new) {
            Some(Ok(bytes)) => Packed::Hex(bytes),
            _ => Packed::Text(self.secret.clone()),
        };
        let Invitation { network, places, .. } = self.clone();
        f.write_str(&encode(VERSION, &Content { network, secret, places }))
    }
}

impl FromStr for Invitation {
    type Err = BadInvitation;

    fn from_str(text: &str) -> Result<Invitation, BadInvitation> {
        let Content { network, secret, places } = decode(VERSION, text)?;
        let secret = match secret {
            Packed::Text(text) => text,
            Packed::Hex(bytes) => {
                Text::new(HEXLOWER.encode(&bytes)).map_err(|_| BadInvitation::Newer)?
            }
        };
        Ok(Invitation { network, secret, places })
    }
}

/// The text of an invitation of any version.
pub fn encode(version: char, content: &impl Serialize) -> String {
    format!("{KIND}{version}{}", checked_text::encode(content))
}

/// Reads the content of an invitation. Any other version is reported as [`BadInvitation::Newer`].
pub fn decode<T: DeserializeOwned>(version: char, text: &str) -> Result<T, BadInvitation> {
    let text = joined(text);
    let chars = text.chars().count();
    if text.is_empty() {
        return Err(BadInvitation::Empty);
    }
    let Some(rest) = after_prefix(KIND, &text) else {
        if after_prefix("kithfolder", &text).is_some() {
            return Err(BadInvitation::Folder);
        }
        let is_ticket = after_prefix("kith1", &text).is_some();
        return Err(if is_ticket { BadInvitation::Ticket } else { BadInvitation::Other });
    };
    let Some(body) = rest.strip_prefix(version) else {
        let newer = rest.starts_with(|c: char| c.is_ascii_digit());
        return Err(if newer { BadInvitation::Newer } else { BadInvitation::Other });
    };
    if chars > CHARS_MAX {
        return Err(BadInvitation::TooLong { chars });
    }
    let strange = |c: &char| !c.is_ascii_alphabetic() && !('2'..='7').contains(c);
    if let Some((at, found)) = body.chars().enumerate().find(|(_, c)| strange(c)) {
        return Err(BadInvitation::Character { at: at + KIND.len() + 2, found });
    }
    checked_text::decode(body).map_err(|why| match why {
        Unreadable::Checksum => BadInvitation::Checksum,
        Unreadable::Content => BadInvitation::Newer,
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn place() -> impl Strategy<Value = DialAddress> {
        let addr = (any::<std::net::IpAddr>(), any::<u16>());
        prop_oneof![
            addr.prop_map(|(ip, port)| DialAddress::Addr(SocketAddr::new(ip, port))),
            "[a-z.]{1,250}:[0-9]{1,5}"
                .prop_map(|host| DialAddress::Host(Text::new(host).expect("fits"))),
        ]
    }

    prop_compose! {
        fn invitations()(
            network in "\\PC{1,16}",
            secret in prop_oneof!["[0-9a-f]{0,256}", "[0-9a-f]{64}", "\\PC{0,64}"],
            places in proptest::collection::vec(place(), 0..=PLACES_MAX),
        ) -> Invitation {
            Invitation {
                network: Text::new(network).expect("fits"),
                secret: Text::new(secret).expect("fits"),
                places: List::first_of(places),
            }
        }
    }

    fn read_text(text: &str) -> Result<Invitation, BadInvitation> {
        text.parse()
    }

    proptest! {
        #[test]
        fn an_invitation_survives_its_text(invitation in invitations()) {
            let text = invitation.to_string();
            prop_assert!(text.len() <= CHARS_MAX);
            prop_assert!(text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit()));
            prop_assert_eq!(read_text(&text), Ok(invitation.clone()));
            let (first, second) = text.split_at(text.len() / 2);
            let pasted = format!("\u{feff}“{}\r\n  {}”.\n", first.to_ascii_uppercase(), second);
            prop_assert_eq!(read_text(&pasted), Ok(invitation));
        }

        #[test]
        fn any_changed_character_is_noticed(
            invitation in invitations(), at in any::<prop::sample::Index>(), to in any::<char>(), alike in "[a-z0-9]",
        ) {
            let text = invitation.to_string();
            let at = at.index(text.len());
            for to in [to, alike.chars().next().expect("one")] {
                if !to.eq_ignore_ascii_case(&char::from(text.as_bytes()[at])) {
                    let changed = format!("{}{to}{}", &text[..at], &text[at + 1..]);
                    prop_assert!(read_text(&changed).is_err(), "{changed}");
                }
            }
        }

        #[test]
        fn any_missing_end_is_noticed(invitation in invitations(), at in any::<prop::sample::Index>()) {
            let text = invitation.to_string();
            prop_assert!(read_text(&text[..at.index(text.len())]).is_err());
        }

        #[test]
        fn no_text_and_no_bytes_do_harm(text in "(kithjoin1)?\\PC{0,60}", bytes in any::<Vec<u8>>()) {
            let _ = read_text(&text);
            let _ = checked_text::read::<Content>(&bytes);
            let mut sealed = bytes;
            sealed.extend(checked_text::check(&sealed));
            let _ = checked_text::read::<Content>(&sealed);
        }
    }

    fn home() -> Invitation {
        let addr = DialAddress::Addr(([192, 168, 1, 5], 8100).into());
        let secret = Text::new("0f".repeat(32)).expect("fits");
        Invitation {
            network: Text::new("kith").expect("fits"),
            secret,
            places: List::first_of([addr]),
        }
    }

    /// People send and keep invitations, so every later version must read the text that this version writes.
    #[test]
    fn the_text_of_an_invitation_stays_as_it_is() {
        let text = home().to_string();
        insta::assert_snapshot!(text, @"kithjoin1arvws5diaeqa6dypb4hq6dypb4hq6dypb4hq6dypb4hq6dypb4hq6dypb4hq6dybaaambkabawsd7f2c5xga");
        assert_eq!(read_text(&text), Ok(home()));
    }

    #[test]
    fn the_longest_invitation_is_within_the_bound() {
        let host = DialAddress::Host(Text::new("x".repeat(HOST_BYTES_MAX)).expect("fits"));
        let longest = Invitation {
            network: Text::new("n".repeat(64)).expect("fits"),
            secret: Text::new("s".repeat(256)).expect("fits"),
            places: List::first_of(vec![host; PLACES_MAX]),
        };
        let text = longest.to_string();
        assert!(text.len() <= CHARS_MAX, "{}", text.len());
        assert_eq!(read_text(&text), Ok(longest));
    }

    #[test]
    fn the_error_says_what_is_wrong() {
        let text = home().to_string();
        let long = format!("{text}{}", "a".repeat(CHARS_MAX));
        for (text, why) in [
            (" \n", BadInvitation::Empty),
            ("hello", BadInvitation::Other),
            ("kithjoin", BadInvitation::Other),
            ("kith1abc", BadInvitation::Ticket),
            ("kithfolder1abc", BadInvitation::Folder),
            ("KITH1ABC", BadInvitation::Ticket),
            ("kithjoin2abc", BadInvitation::Newer),
            ("kithjoin1", BadInvitation::Checksum),
            (&long, BadInvitation::TooLong { chars: long.len() }),
            (&text.replacen('a', "0", 1), BadInvitation::Character { at: 10, found: '0' }),
            (&text[..text.len() - 1], BadInvitation::Checksum),
        ] {
            assert_eq!(read_text(text), Err(why), "{text}");
        }
        assert!(is_invitation(&text) && is_invitation("KITHJOIN9") && !is_invitation("kith1ab"));
    }

    #[test]
    fn a_secret_is_not_shown_to_whoever_looks_for_bugs() {
        let shown = format!("{:?}", home());
        assert!(shown.contains("192.168.1.5") && !shown.contains("0f0f"), "{shown}");
    }
}
