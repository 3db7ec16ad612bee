//! The token, and the other checks that a request must pass.

use std::net::SocketAddr;

use actix_web::http::header::{AsHeaderName, HeaderMap};
use actix_web::{HttpMessage, HttpRequest};
use kith_store::web_grants::WebGrant;
use subtle::ConstantTimeEq;

use super::proof;

const HTTP_PORT: u16 = 80;

/// The secret that callers must send. Never printed.
#[derive(Clone, derive_more::Debug)]
#[debug("Token(redacted)")]
pub struct Token(String);

impl Token {
    /// Reads a token from the content of `control.token`; surrounding blanks are ignored.
    pub fn new(text: &str) -> Token {
        Token(text.trim().to_owned())
    }

    /// Whether `shown` is this token. Compares in constant time. An empty token matches nothing.
    pub fn fits(&self, shown: &[u8]) -> bool {
        !self.0.is_empty() && bool::from(self.0.as_bytes().ct_eq(shown))
    }

    /// Answers a command's challenge; see [`super::proof`].
    pub fn prove(&self, challenge: &str, ends: &str) -> Option<String> {
        proof::prove(&self.0, challenge, ends)
    }
}

/// The host name and port in a Host or Origin header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authority {
    /// The name in lower case; an IPv6 address has its brackets.
    pub name: String,
    /// The port. Clients omit port 80 (RFC 9110, 4.2.3).
    pub port: u16,
}

impl Authority {
    /// Parses `name` or `name:port`. The name is not checked, so compare it with a known one.
    pub fn parse(text: &str) -> Option<Authority> {
        let (name, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((name, port)) if port.bytes().all(|b| b.is_ascii_digit()) => {
                (name, port.parse().ok()?)
            }
            Some(_) => return None,
            None => (text, HTTP_PORT),
        };
        Some(Authority { name: name.to_ascii_lowercase(), port })
    }
}

/// The accepted names in the Host header. Other names are refused to stop DNS rebinding, where a web page points its
/// own host name at this address. Any port is accepted, because an ssh tunnel changes it.
#[derive(Clone, Debug)]
pub struct AllowedHosts {
    addr: SocketAddr,
    subdomains: bool,
}

impl AllowedHosts {
    /// Accepts the loopback names, and the address of `addr`.
    pub fn of(addr: SocketAddr) -> AllowedHosts {
        AllowedHosts { addr, subdomains: false }
    }

    /// Records whether this server has its port on every address of `*.localhost`.
    pub fn with_subdomains(self, subdomains: bool) -> AllowedHosts {
        AllowedHosts { subdomains, ..self }
    }

    /// Whether a browser that opens `*.localhost` on this port cannot reach another program.
    pub fn has_subdomains(&self) -> bool {
        self.subdomains
    }

    /// Whether the Host header names this node.
    pub fn has_host(&self, host: &Authority) -> bool {
        ["127.0.0.1", "[::1]", "localhost"].contains(&host.name.as_str())
            || (self.addr.is_ipv4() && host.name == self.addr.ip().to_string())
    }

    /// Whether a page of this origin may send requests to `host`: only its own origin, except that the loopback names
    /// are equivalent on the control port.
    pub fn has_origin(&self, origin: &str, host: &Authority) -> bool {
        let Some(origin) = origin.strip_prefix("http://").and_then(Authority::parse) else {
            return false;
        };
        let is_direct = |name: &Authority| name.port == self.addr.port() && self.has_host(name);
        origin == *host || (is_direct(&origin) && is_direct(host))
    }
}

/// The grant of the member whose connection carries the request; `None` for a connection on this machine.
pub(crate) fn grant_of(request: &HttpRequest) -> Option<WebGrant> {
    request.conn_data::<WebGrant>().copied()
}

/// The credentials of a request; empty for public paths.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    /// Whether the request has the valid token.
    pub token: bool,
    /// The cookie of the request's browser session; `None` without a valid session.
    pub session: Option<String>,
}

/// The value of a header, if the header occurs exactly once.
pub(crate) fn only(headers: &HeaderMap, name: impl AsHeaderName) -> Option<&str> {
    let mut values = headers.get_all(name);
    match (values.next(), values.next()) {
        (Some(value), None) => value.to_str().ok(),
        _ => None,
    }
}

pub fn has_token(request: &HttpRequest) -> bool {
    request.extensions().get::<Credentials>().is_some_and(|credentials| credentials.token)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepts(hosts: &AllowedHosts, host: &str) -> bool {
        Authority::parse(host).is_some_and(|host| hosts.has_host(&host))
    }

    #[test]
    fn loopback_names_are_accepted_with_any_port_and_no_other_name_is() {
        let hosts = AllowedHosts::of("127.0.0.2:7777".parse().unwrap());
        for name in ["127.0.0.1", "127.0.0.2", "[::1]", "localhost", "LocalHost"] {
            for port in ["", ":80", ":7777", ":9000"] {
                assert!(accepts(&hosts, &format!("{name}{port}")), "{name}{port}");
            }
            for port in [":", ":+80", ":65536", ":80:80", ":80@a.example", ".example", "/"] {
                assert!(!accepts(&hosts, &format!("{name}{port}")), "{name}{port}");
            }
        }
        for host in ["evil.example", "evil.example:7777", "127.0.0.3", "a.localhost", "::1", ""] {
            assert!(!accepts(&hosts, host), "{host}");
        }
    }

    #[test]
    fn a_page_may_send_requests_only_to_its_own_origin() {
        let hosts = AllowedHosts::of("127.0.0.1:7777".parse().unwrap());
        for (origin, host, allowed) in [
            ("http://127.0.0.1:9000", "127.0.0.1:9000", true),
            ("http://localhost:7777", "127.0.0.1:7777", true),
            ("http://localhost", "localhost:80", true),
            ("http://nas-a.localhost:7777", "nas-a.localhost:7777", true),
            ("https://127.0.0.1:9000", "127.0.0.1:9000", false),
            ("http://127.0.0.1:9001", "127.0.0.1:9000", false),
            ("http://127.0.0.1:7777", "127.0.0.1:9000", false),
            ("http://127.0.0.1:9000", "127.0.0.1:7777", false),
            ("http://localhost:9000", "127.0.0.1:9000", false),
            ("http://nas-a.localhost:7777", "127.0.0.1:7777", false),
            ("http://nas-a.localhost:7777", "desk-b.localhost:7777", false),
            ("http://127.0.0.1:7777", "nas-a.localhost:7777", false),
        ] {
            let host = Authority::parse(host).unwrap();
            assert_eq!(hosts.has_origin(origin, &host), allowed, "{origin} {host:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn nothing_but_a_port_may_follow_a_loopback_name(rest in r"[0-9a:.@/\[\]+-]{0,8}") {
            let hosts = AllowedHosts::of("127.0.0.1:7777".parse().unwrap());
            let port = rest.strip_prefix(':').filter(|port| !port.starts_with('+'));
            let valid = rest.is_empty() || port.is_some_and(|port| port.parse::<u16>().is_ok());
            proptest::prop_assert_eq!(accepts(&hosts, &format!("localhost{rest}")), valid);
        }
    }
}
