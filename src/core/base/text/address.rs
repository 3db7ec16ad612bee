//! Addresses as people write them. A link-local address of IPv6 is only complete with its zone, the interface that it
//! belongs to: `fe80::1%eth0`.

use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::str::FromStr;

use serde_with::{DeserializeFromStr, SerializeDisplay};

use super::typed::{is_blank, word};

/// The port that is added to an address without a port. Nodes listen on it by default.
pub const DEFAULT_PORT: u16 = 8100;
/// Maximum length of a host name, bytes (RFC 1035).
const HOST_BYTES_MAX: usize = 253;

/// An IP address, with its zone if one was written.
#[derive(Clone, Debug, PartialEq, Eq, SerializeDisplay, DeserializeFromStr)]
pub struct ZonedIp {
    pub ip: IpAddr,
    /// The interface, by its name or number.
    pub zone: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not an IP address")]
pub struct NoIp;

impl FromStr for ZonedIp {
    type Err = NoIp;

    fn from_str(text: &str) -> Result<ZonedIp, NoIp> {
        let Some((ip, zone)) = text.split_once('%') else {
            return text.parse().map(|ip| ZonedIp { ip, zone: None }).map_err(|_| NoIp);
        };
        let ip: Ipv6Addr = ip.parse().map_err(|_| NoIp)?;
        // The names of interfaces on Linux have at most 15 bytes, without spaces and slashes.
        let letter = |b: u8| b.is_ascii_graphic() && !b"/%[]".contains(&b);
        let named = (1..=15).contains(&zone.len()) && zone.bytes().all(letter);
        named.then(|| ZonedIp { ip: ip.into(), zone: Some(zone.into()) }).ok_or(NoIp)
    }
}

impl fmt::Display for ZonedIp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.zone {
            Some(zone) => write!(f, "{}%{zone}", self.ip),
            None => self.ip.fmt(f),
        }
    }
}

impl ZonedIp {
    /// The address and a port as text, with brackets around an IPv6 address.
    fn with_port(&self, port: u16) -> String {
        if self.ip.is_ipv6() { format!("[{self}]:{port}") } else { format!("{self}:{port}") }
    }

    /// The address with a port. Fails if this machine has no interface with the name of the zone.
    pub fn at(&self, port: u16) -> io::Result<SocketAddr> {
        if self.zone.is_none() {
            return Ok(SocketAddr::new(self.ip, port));
        }
        let text = self.to_string();
        // This call needs no name server, because the address is numeric.
        let found = (text.as_str(), port).to_socket_addrs().ok().and_then(|mut all| all.next());
        found.ok_or_else(|| {
            let zone = self.zone.as_deref().unwrap_or_default();
            io::Error::new(io::ErrorKind::NotFound, format!("there is no interface {zone}"))
        })
    }
}

/// Reads an address with a zone and a port, such as `[fe80::1%eth0]:8090`. None if the text has another form.
pub fn zoned(text: &str) -> Option<(ZonedIp, u16)> {
    let (ip, port) = text.strip_prefix('[')?.rsplit_once("]:")?;
    let ip: ZonedIp = ip.parse().ok().filter(|ip: &ZonedIp| ip.zone.is_some())?;
    let port = port.bytes().all(|b| b.is_ascii_digit()).then(|| port.parse().ok())??;
    Some((ip, port))
}

/// Why a text is not an address to dial, and what to write instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// There are only blanks and quotes.
    #[error("the address is empty; use IP:port or host:port")]
    Missing,
    /// The text is longer than any address.
    #[error("the address is too long; use IP:port or host:port")]
    TooLong,
    /// There is a port and nothing before it.
    #[error("the host is missing; for this device, use 127.0.0.1:{0}")]
    NoHost(u16),
    /// The text after the last colon is not a port.
    #[error("invalid port \"{0}\"; expected a number from 1 to 65535")]
    NotAPort(String),
    /// An IPv6 address whose last group may be a port.
    #[error("an IPv6 address with a port needs brackets: [{0}]:{1}")]
    NoBrackets(ZonedIp, u16),
    /// The address of a page on a server.
    #[error("this is a URL; use only IP:port or host:port")]
    Page,
    /// A character that is not allowed in an address.
    #[error("{0:?} is not allowed in an address; use IP:port or host:port")]
    Character(char),
    /// Neither an IP address nor a host name.
    #[error("\"{0}\" is neither an IP address nor a host name")]
    NotAHost(String),
}

/// Reads an address to dial: `IP:port`, `[IPv6]:port` or `host:port`. A missing port becomes [`DEFAULT_PORT`]. A scheme
/// such as `http://`, and blanks, quotes and a comma around the address, are ignored.
pub fn dialable(text: &str) -> Result<String, AddressError> {
    let typed = word(text);
    let text = without_scheme(&typed)?;
    if text.len() > HOST_BYTES_MAX + ":65535".len() {
        return Err(AddressError::TooLong);
    }
    if text.is_empty() {
        return Err(AddressError::Missing);
    }
    if let Some(rest) = text.strip_prefix('[') {
        let no_host = || AddressError::NotAHost(text.into());
        let (ip, behind) = rest.split_once(']').ok_or_else(no_host)?;
        let ip: ZonedIp = ip.parse().map_err(|_| no_host())?;
        return match behind.strip_prefix(':') {
            Some(digits) => Ok(ip.with_port(port(digits)?)),
            None if behind.is_empty() => Ok(ip.with_port(DEFAULT_PORT)),
            None => Err(no_host()),
        };
    }
    let parts = text.rsplit_once(':').map(|(host, digits)| (host, port(digits)));
    if let Ok(whole) = text.parse::<ZonedIp>() {
        // `::1:8100` is a valid address without a port, but probably meant as port 8100 of `::1`.
        return match parts.map(|(ip, port)| (ip.parse(), port)) {
            Some((Ok(ip), Ok(port))) => Err(AddressError::NoBrackets(ip, port)),
            _ => Ok(whole.with_port(DEFAULT_PORT)),
        };
    }
    let (host, port) = match parts {
        Some((host, port)) => (host, port?),
        None => match port(text) {
            Ok(port) => return Err(AddressError::NoHost(port)),
            Err(_) => (text, DEFAULT_PORT),
        },
    };
    if host.is_empty() {
        return Err(AddressError::NoHost(port));
    }
    match host.parse::<ZonedIp>() {
        Ok(ip) => Ok(ip.with_port(port)),
        Err(NoIp) => check_host(host).map(|()| format!("{host}:{port}")),
    }
}

/// Whether a text is a host name with a port, as [`dialable`] writes it, and not a numeric address.
pub fn is_host(text: &str) -> bool {
    let is_numeric = text.parse::<SocketAddr>().is_ok() || text.contains('%');
    !is_numeric && dialable(text).is_ok_and(|normal| normal == text)
}

/// Splits a list of addresses at commas, semicolons and blanks. The list may also end with such a separator.
pub fn split(list: &str) -> impl Iterator<Item = &str> {
    let between = |c: char| c == ',' || c == ';' || is_blank(c);
    list.split(between).filter(|part| !part.is_empty())
}

/// The text after `http://` or another scheme, without a final slash.
fn without_scheme(text: &str) -> Result<&str, AddressError> {
    let scheme = |scheme: &str| scheme.bytes().all(|b| b.is_ascii_alphanumeric());
    let rest = match text.split_once("://") {
        Some((before, rest)) if scheme(before) => rest,
        _ => text,
    };
    let rest = rest.trim_suffix('/');
    if rest.contains(['/', '?', '#']) { Err(AddressError::Page) } else { Ok(rest) }
}

fn port(digits: &str) -> Result<u16, AddressError> {
    let number = digits.bytes().all(|b| b.is_ascii_digit()).then(|| digits.parse().ok());
    let port = number.flatten().filter(|port| *port != 0);
    port.ok_or_else(|| AddressError::NotAPort(digits.into()))
}

/// Checks that a text can be a host name by RFC 1123. `_` is allowed, too, because some networks use it.
fn check_host(host: &str) -> Result<(), AddressError> {
    let letter = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ':');
    if let Some(other) = host.chars().find(|c| !letter(*c)) {
        return Err(AddressError::Character(other));
    }
    let label = |label: &str| {
        (1..=63).contains(&label.len()) && !label.starts_with('-') && !label.contains(':')
    };
    // A final full stop marks a fully qualified name. A name of digits and dots is a mistyped IP address.
    let good = host.len() <= HOST_BYTES_MAX
        && host.trim_suffix('.').split('.').all(label)
        && host.bytes().any(|b| b.is_ascii_alphabetic());
    if good { Ok(()) } else { Err(AddressError::NotAHost(host.into())) }
}

/// Resolves `IP:port`, `[IPv6%interface]:port` or `host:port`. Looking up a host name may take seconds.
pub fn look_up(target: &str) -> io::Result<Vec<SocketAddr>> {
    match zoned(target) {
        Some((ip, port)) => ip.at(port).map(|addr| vec![addr]),
        None => target.to_socket_addrs().map(Iterator::collect),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_address_keeps_its_zone() {
        for text in ["::", "127.0.0.1", "fe80::1%eth0", "fe80::1%3", "fe80::1%br-lan.7"] {
            assert_eq!(text.parse::<ZonedIp>().unwrap().to_string(), text);
        }
        for text in
            ["", "eth0", "127.0.0.1%eth0", "fe80::1%", "fe80::1%a b", "fe80::1%a%b", "[::1]"]
        {
            assert_eq!(text.parse::<ZonedIp>(), Err(NoIp), "{text}");
        }
    }

    #[test]
    fn an_address_is_taken_as_people_write_it() {
        for (text, address) in [
            ("127.0.0.1:8080", "127.0.0.1:8080"),
            ("[::1]:8090", "[::1]:8090"),
            ("[fe80::1%eth0]:8090", "[fe80::1%eth0]:8090"),
            ("localhost:1", "localhost:1"),
            ("a-b.example.org:65535", "a-b.example.org:65535"),
            (" 127.0.0.1:8080,", "127.0.0.1:8080"),
            ("<http://127.0.0.1:8080/>.", "127.0.0.1:8080"),
            ("tcp://node.example:7", "node.example:7"),
            ("node.example:7/", "node.example:7"),
            ("host.example.:8100", "host.example.:8100"),
            ("host.example.", "host.example:8100"),
            ("127.0.0.1", "127.0.0.1:8100"),
            ("localhost", "localhost:8100"),
            ("::1", "[::1]:8100"),
            ("[::1]", "[::1]:8100"),
            ("fe80::1%eth0", "[fe80::1%eth0]:8100"),
            ("2001:db8:1:2:3:4:5:6", "[2001:db8:1:2:3:4:5:6]:8100"),
            // Nine groups: the last one can only be a port.
            ("2001:db8:1:2:3:4:5:6:7", "[2001:db8:1:2:3:4:5:6]:7"),
            ("１２７.0.0.1：８０", "127.0.0.1:80"),
        ] {
            assert_eq!(dialable(text).as_deref(), Ok(address), "{text}");
            assert_eq!(dialable(address).as_deref(), Ok(address));
        }
    }

    #[test]
    fn what_is_no_address_says_what_to_write() {
        for (text, why) in [
            ("", "the address is empty"),
            ("\" \"", "the address is empty"),
            ("::1:8100", "an IPv6 address with a port needs brackets: [::1]:8100"),
            ("fe80::1%eth0:80", "needs brackets: [fe80::1%eth0]:80"),
            ("8100", "for this device, use 127.0.0.1:8100"),
            (":80", "for this device, use 127.0.0.1:80"),
            ("localhost:0", "invalid port \"0\""),
            ("[::1]:0", "invalid port \"0\""),
            ("a:65536", "invalid port \"65536\""),
            ("a:+1", "invalid port \"+1\""),
            ("a:", "invalid port \"\""),
            ("a b:80", "' ' is not allowed in an address"),
            ("bob@host:80", "'@' is not allowed in an address"),
            ("zoë.example", "'ë' is not allowed in an address"),
            ("256.1.1.1:80", "\"256.1.1.1\" is neither an IP address nor a host name"),
            ("a..b:80", "\"a..b\" is neither"),
            ("-a:80", "\"-a\" is neither"),
            ("a:80:90", "\"a:80\" is neither"),
            ("[::1", "\"[::1\" is neither"),
            ("[::1]80", "\"[::1]80\" is neither"),
            ("http://127.0.0.1:4000/#key", "this is a URL"),
        ] {
            let error = dialable(text).expect_err(text).to_string();
            assert!(error.contains(why), "{text}: {error}");
        }
        assert_eq!(dialable(&"a".repeat(300)), Err(AddressError::TooLong));
    }

    #[test]
    fn a_list_may_have_spaces_and_a_last_comma() {
        let parts: Vec<&str> = split("a:1, b:2;c:3\n[::1]:4,").collect();
        assert_eq!(parts, ["a:1", "b:2", "c:3", "[::1]:4"]);
        assert_eq!(split(" ,").count(), 0);
    }

    proptest! {
        #[test]
        fn an_address_that_was_taken_is_taken_again(
            text in "(http://|\\[|<)?[0-9a-f:.%]{0,12}[a-z0-9.\\-]{0,9}\\]?(:[0-9]{0,5})?[/,>]?|\\PC*"
        ) {
            if let Ok(address) = dialable(&text) {
                prop_assert_eq!(dialable(&address), Ok(address));
            }
        }
    }

    #[test]
    fn a_zone_becomes_the_number_of_its_interface() {
        let at = look_up("[fe80::1%lo]:8090").unwrap();
        let [SocketAddr::V6(at)] = at[..] else { panic!("{at:?}") };
        assert_eq!((at.port(), at.scope_id()), (8090, 1), "the loopback is the first interface");
        let none = look_up("[fe80::1%none0]:8090").unwrap_err();
        assert_eq!(none.to_string(), "there is no interface none0");
        assert_eq!(look_up("127.0.0.1:1").unwrap(), ["127.0.0.1:1".parse().unwrap()]);
        assert_eq!(zoned("[::1]:8090"), None);
        assert_eq!(zoned("[fe80::1%eth0]:+1"), None);
    }
}
