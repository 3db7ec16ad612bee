//! Opens a TCP connection through an HTTP CONNECT or SOCKS5 proxy.
//!
//! Errors never quote the proxy's response, because it may repeat the credentials.

use std::io;
use std::net::SocketAddr;

use data_encoding::BASE64;
use kith_mesh::proxy::{Proxy, ProxyCredentials, ProxyProtocol};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_socks::tcp::Socks5Stream;

use super::names::look_up;

/// Maximum size of the head of an HTTP response.
const HEAD_BYTES_MAX: usize = 16 * 1024;

/// Why a proxy opened no connection. The texts follow the words "the proxy URL".
#[derive(Debug, thiserror::Error)]
pub(super) enum ProxyError {
    #[error("cannot be resolved: {0}")]
    Lookup(String),
    #[error("cannot be reached: {0}")]
    Unreachable(io::Error),
    #[error("closed the connection ({0}); check the scheme and port in network.proxy")]
    Closed(#[from] io::Error),
    #[error("sent an invalid response; check the scheme and port in network.proxy")]
    Invalid,
    #[error("requires a valid user name and password in network.proxy")]
    Authentication,
    #[error("does not allow this connection (HTTP 403); many proxies only allow port 443")]
    Forbidden,
    #[error("did not connect: HTTP {0}")]
    Status(u16),
    #[error("did not connect: {0}")]
    Socks(tokio_socks::Error),
}

/// Connects to `target` through the proxy. The caller limits the time.
pub(super) async fn connect(proxy: &Proxy, target: SocketAddr) -> Result<TcpStream, ProxyError> {
    let servers = match proxy.server.parse::<SocketAddr>() {
        Ok(server) => vec![server],
        Err(_) => look_up(proxy.server.clone()).await.map_err(ProxyError::Lookup)?,
    };
    let mut tcp = TcpStream::connect(&servers[..]).await.map_err(ProxyError::Unreachable)?;
    let target = SocketAddr::new(target.ip().to_canonical(), target.port());
    let credentials = proxy.credentials.as_ref();
    match proxy.protocol {
        ProxyProtocol::Http => http_connect(&mut tcp, target, credentials).await?,
        ProxyProtocol::Socks5 => socks5_connect(&mut tcp, target, credentials).await?,
    }
    Ok(tcp)
}

async fn http_connect(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    target: SocketAddr,
    credentials: Option<&ProxyCredentials>,
) -> Result<(), ProxyError> {
    let mut request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n");
    if let Some(ProxyCredentials { user, password }) = credentials {
        let token = BASE64.encode(format!("{user}:{password}").as_bytes());
        request += &format!("Proxy-Authorization: Basic {token}\r\n");
    }
    request += "\r\n";
    stream.write_all(request.as_bytes()).await?;
    match read_status(stream).await? {
        200..=299 => Ok(()),
        403 => Err(ProxyError::Forbidden),
        // Some proxies, such as tinyproxy, answer a wrong password with 401.
        401 | 407 => Err(ProxyError::Authentication),
        status => Err(ProxyError::Status(status)),
    }
}

/// Reads the head of the final response and returns its status. It reads single bytes, because what follows the head
/// belongs to the peer.
async fn read_status(stream: &mut (impl AsyncRead + Unpin)) -> Result<u16, ProxyError> {
    let mut head = Vec::new();
    for _ in 0..HEAD_BYTES_MAX {
        head.push(stream.read_u8().await?);
        if !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
            continue;
        }
        // Only the status line matters. With no room for headers, the parser stops at the first one.
        let mut response = httparse::Response::new(&mut []);
        match (response.parse(&head), response.code) {
            (Ok(_) | Err(httparse::Error::TooManyHeaders), Some(100..=199)) => head.clear(),
            (Ok(_) | Err(httparse::Error::TooManyHeaders), Some(status)) => return Ok(status),
            _ => break,
        }
    }
    Err(ProxyError::Invalid)
}

async fn socks5_connect(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    target: SocketAddr,
    credentials: Option<&ProxyCredentials>,
) -> Result<(), ProxyError> {
    use tokio_socks::Error;

    let connected = match credentials {
        Some(ProxyCredentials { user, password }) => {
            Socks5Stream::connect_with_password_and_socket(stream, target, user, password).await
        }
        None => Socks5Stream::connect_with_socket(stream, target).await,
    };
    connected.map(drop).map_err(|error| match error {
        Error::Io(error) => ProxyError::Closed(error),
        Error::NoAcceptableAuthMethods
        | Error::AuthorizationRequired
        | Error::PasswordAuthFailure(_) => ProxyError::Authentication,
        Error::InvalidResponseVersion
        | Error::InvalidReservedByte
        | Error::UnknownAddressType
        | Error::UnknownAuthMethod => ProxyError::Invalid,
        error => ProxyError::Socks(error),
    })
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use proptest::prelude::*;

    use super::*;

    /// A handshake with a proxy that sends `response`: its result, the bytes sent, and the bytes left unread.
    fn handshake(url: &str, response: &[u8]) -> (Result<(), String>, Vec<u8>, Vec<u8>) {
        let proxy: Proxy = url.parse().expect("a URL");
        let target = "[2001:db8::7]:8100".parse().expect("an address");
        let credentials = proxy.credentials.as_ref();
        let mut stream = tokio::io::join(response, Vec::new());
        let result = match proxy.protocol {
            ProxyProtocol::Http => http_connect(&mut stream, target, credentials).now_or_never(),
            ProxyProtocol::Socks5 => {
                socks5_connect(&mut stream, target, credentials).now_or_never()
            }
        };
        let (unread, sent) = stream.into_inner();
        (result.expect("nothing blocks").map_err(|error| error.to_string()), sent, unread.into())
    }

    /// NaiveProxy sent a password without decoding it (klzgrad/naiveproxy#118).
    #[test]
    fn credentials_are_decoded_and_the_peers_bytes_stay_unread() {
        let response = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.0 200 OK\r\nVia: a\r\n\r\npeer";
        let (result, sent, unread) = handshake("http://bob:t%5E%40@proxy", response);
        assert_eq!((result, &unread[..]), (Ok(()), &b"peer"[..]));
        assert_eq!(
            String::from_utf8_lossy(&sent),
            format!(
                "CONNECT [2001:db8::7]:8100 HTTP/1.1\r\nHost: [2001:db8::7]:8100\r\n\
                 Proxy-Authorization: Basic {}\r\n\r\n",
                BASE64.encode(b"bob:t^@")
            )
        );
        let response = b"\x05\x02\x01\x00\x05\x00\x00\x01\0\0\0\0\0\0peer";
        let (result, sent, unread) = handshake("socks5://bob:t%5E%40@proxy", response);
        assert_eq!((result, &unread[..]), (Ok(()), &b"peer"[..]));
        assert!(
            sent.starts_with(b"\x05\x02\x00\x02\x01\x03bob\x03t^@\x05\x01\x00\x04"),
            "{sent:?}"
        );
    }

    #[test]
    fn errors_give_the_cause_without_quoting_the_proxy() {
        for (scheme, response, cause) in [
            ("http", &b"HTTP/1.1 407 hunter2 is wrong\r\n\r\n"[..], "user name and password"),
            ("http", b"HTTP/1.0 401 hunter2\r\n\r\n", "user name and password"),
            ("http", b"HTTP/1.1 403 hunter2\n\n", "port 443"),
            ("http", b"HTTP/1.1 502 hunter2\r\nA: b\r\n\r\nbody", "HTTP 502"),
            ("http", b"SSH-2.0-hunter2\r\n\r\n", "invalid response"),
            ("http", b"HTTP/1.1 200 OK\r\n", "closed the connection"),
            ("socks5", b"\x05\x02\x01\x01", "user name and password"),
            ("socks5", b"\x05\x00\x05\x05\x00\x01", "Connection refused"),
            ("socks5", b"HTTP/1.1 400 hunter2\r\n\r\n", "invalid response"),
        ] {
            let (result, ..) = handshake(&format!("{scheme}://bob:hunter2@proxy"), response);
            let error = result.expect_err(cause);
            assert!(error.contains(cause) && !error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn an_endless_response_is_not_read_to_its_end() {
        for line in ["X-Padding: a\r\n", "HTTP/1.1 100 Continue\r\n\r\n"] {
            let response = line.repeat(HEAD_BYTES_MAX);
            let (result, _, unread) = handshake("http://proxy", response.as_bytes());
            assert!(result.is_err());
            assert_eq!(response.len() - unread.len(), HEAD_BYTES_MAX);
        }
    }

    proptest! {
        #[test]
        fn only_a_success_status_opens_the_tunnel(status in 200..600u16, rest in "([ -~]{0,9}\r?\n){0,4}") {
            let response = format!("HTTP/1.1 {status} {rest}\r\n\r\n");
            let (result, ..) = handshake("http://proxy", response.as_bytes());
            prop_assert!(result.is_err() || status < 300);
        }

        #[test]
        fn no_response_causes_a_panic(
            start in prop::sample::select(vec![&b""[..], b"HTTP/1.1 ", b"\x05", b"\x05\0\x05\0\0", b"\x05\0\x05\0\0\x03"]),
            rest in prop::collection::vec(any::<u8>(), 0..300),
        ) {
            for url in ["http://proxy", "socks5://proxy", "socks5://bob:pw@proxy"] {
                drop(handshake(url, &[start, &rest].concat()));
            }
        }
    }
}
