//! The proxy for outgoing links: its URL, and which addresses are dialled through it.
//!
//! Neither `Display`, `Debug` nor a parse error shows the credentials.

use std::fmt;
use std::net::{Ipv6Addr, SocketAddr};
use std::str::FromStr;

use kith_base::text::address::dialable;
use percent_encoding::percent_decode_str;

use super::ip_scope::is_public;

/// Maximum length of a user name or password, in bytes (RFC 1929).
const CREDENTIAL_BYTES_MAX: usize = 255;

/// A proxy server: `http://[USER:PASSWORD@]HOST[:PORT]` or `socks5://[USER:PASSWORD@]HOST[:PORT]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proxy {
    pub protocol: ProxyProtocol,
    /// `host:port` of the proxy.
    pub server: String,
    pub credentials: Option<ProxyCredentials>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProxyProtocol {
    /// HTTP `CONNECT` (RFC 9110, section 9.3.6).
    Http,
    /// SOCKS5 (RFC 1928).
    Socks5,
}

/// A user name and password. They must only be sent to the proxy.
#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
#[debug("Credentials {{ .. }}")]
pub struct ProxyCredentials {
    /// The user name, percent-decoded.
    pub user: String,
    /// The password, percent-decoded.
    pub password: String,
}

/// Why a text is not a proxy URL. No variant quotes the text, because it may contain a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProxyUrlError {
    #[error("only http:// and socks5:// proxies are supported")]
    Scheme,
    /// `socks5h://` promises that the proxy resolves host names.
    #[error("host names are resolved on this device, so write socks5:// instead of socks5h://")]
    RemoteDns,
    /// The host or port is invalid, or there is a path.
    #[error("the host or port is invalid")]
    Server,
    #[error("the user name and the password must each have 1 to 255 bytes of UTF-8")]
    Credentials,
}

impl Proxy {
    /// Whether dials to `addr` use the proxy. Loopback, link-local and private addresses are dialled directly, because
    /// they mean other machines to the proxy.
    pub fn applies_to(&self, addr: SocketAddr) -> bool {
        is_public(addr.ip())
    }
}

impl FromStr for Proxy {
    type Err = ProxyUrlError;

    fn from_str(text: &str) -> Result<Proxy, ProxyUrlError> {
        let text = text.trim();
        // Like curl, a URL without a scheme means an HTTP proxy.
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let (protocol, default_port) = match scheme.to_ascii_lowercase().as_str() {
            "http" => (ProxyProtocol::Http, 80),
            "socks5" => (ProxyProtocol::Socks5, 1080),
            "socks5h" => return Err(ProxyUrlError::RemoteDns),
            _ => return Err(ProxyUrlError::Scheme),
        };
        // Splitting at the last `@` accepts passwords with unescaped `@`, `/` or `#`, and keeps all of such a password
        // out of the host, which is shown.
        let (credentials, server) = match rest.rsplit_once('@') {
            Some((credentials, server)) => (Some(parse_credentials(credentials)?), server),
            None => (None, rest),
        };
        Ok(Proxy { protocol, server: parse_server(server, default_port)?, credentials })
    }
}

fn parse_server(text: &str, default_port: u16) -> Result<String, ProxyUrlError> {
    let text = text.trim_suffix('/');
    if text.contains('/') || text.parse::<Ipv6Addr>().is_ok() {
        return Err(ProxyUrlError::Server);
    }
    let has_port = text.contains(':') && !text.ends_with(']');
    let server =
        if has_port { dialable(text) } else { dialable(&format!("{text}:{default_port}")) };
    server.map_err(|_| ProxyUrlError::Server)
}

fn parse_credentials(text: &str) -> Result<ProxyCredentials, ProxyUrlError> {
    let (user, password) = text.split_once(':').ok_or(ProxyUrlError::Credentials)?;
    Ok(ProxyCredentials { user: decode(user)?, password: decode(password)? })
}

fn decode(text: &str) -> Result<String, ProxyUrlError> {
    match percent_decode_str(text).decode_utf8() {
        Ok(text) if (1..=CREDENTIAL_BYTES_MAX).contains(&text.len()) => Ok(text.into_owned()),
        _ => Err(ProxyUrlError::Credentials),
    }
}

/// The URL without the credentials.
impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = match self.protocol {
            ProxyProtocol::Http => "http",
            ProxyProtocol::Socks5 => "socks5",
        };
        write!(f, "{scheme}://{}", self.server)
    }
}

#[cfg(test)]
mod tests {
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn urls_are_read_as_proxy_variables_have_them() {
        for (text, shown) in [
            ("http://proxy.example:3128/", "http://proxy.example:3128"),
            ("proxy.example:3128", "http://proxy.example:3128"),
            ("HTTP://proxy.example", "http://proxy.example:80"),
            (" socks5://bob:pw@[::1] ", "socks5://[::1]:1080"),
            ("socks5://127.0.0.1:9050", "socks5://127.0.0.1:9050"),
        ] {
            assert_eq!(text.parse::<Proxy>().map(|proxy| proxy.to_string()), Ok(shown.into()));
        }
        for (text, error) in [
            ("https://proxy.example", ProxyUrlError::Scheme),
            ("socks5h://proxy.example", ProxyUrlError::RemoteDns),
            ("http://proxy.example/proxy.pac", ProxyUrlError::Server),
            ("http://proxy.example:0", ProxyUrlError::Server),
            ("http://bob:password", ProxyUrlError::Server),
            ("socks5://::1", ProxyUrlError::Server),
            ("", ProxyUrlError::Server),
            ("http://bob@proxy.example", ProxyUrlError::Credentials),
            ("http://bob:%ff@proxy.example", ProxyUrlError::Credentials),
        ] {
            assert_eq!(text.parse::<Proxy>(), Err(error), "{text}");
        }
    }

    /// Syncthing sent requests for the local network to the proxy (syncthing/syncthing#5937).
    #[test]
    fn only_public_addresses_use_the_proxy() {
        let proxy: Proxy = "socks5://127.0.0.1".parse().expect("a URL");
        let applies = |addr: &str| proxy.applies_to(addr.parse().expect("an address"));
        assert!(applies("203.0.113.7:8100") && applies("[2001:db8::7]:8100"));
        for addr in ["127.0.0.1:1", "192.168.1.1:1", "100.64.0.9:1", "[fe80::1%2]:1", "[fd00::1]:1"]
        {
            assert!(!applies(addr), "{addr}");
        }
    }

    proptest! {
        #[test]
        fn what_is_shown_reads_back_without_credentials(
            text in "(http://|socks5://)?([a-z%:@/]{0,9}@)?[a-z0-9.:\\[\\]]{0,12}/?|\\PC*"
        ) {
            if let Ok(proxy) = text.parse::<Proxy>() {
                let shown = proxy.to_string();
                prop_assert_eq!(shown.parse(), Ok(Proxy { credentials: None, ..proxy }));
            }
        }

        #[test]
        fn any_password_survives_escaping(user in "\\PC{1,20}", password in "\\PC{1,20}") {
            let escape = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
            let url = format!("http://{}:{}@proxy.example", escape(&user), escape(&password));
            let proxy: Proxy = url.parse().expect("a URL");
            prop_assert_eq!(proxy.credentials, Some(ProxyCredentials { user, password }));
        }

        #[test]
        fn an_unescaped_password_is_accepted_and_never_shown(password in "Q[Q@/#:?^ ]{0,9}") {
            let url = format!("socks5://QQ:{password}@proxy.example:1");
            let proxy: Proxy = url.parse().expect("a URL");
            let shown = format!("{proxy} {proxy:?}");
            prop_assert!(!shown.contains('Q'));
            prop_assert_eq!(proxy.credentials.map(|found| found.password), Some(password));
        }
    }
}
