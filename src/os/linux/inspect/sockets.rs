//! Lists the listening sockets of this machine with their processes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::process::holders;
use crate::inspect::{ListeningSocket, SocketOwner, content};

/// The code for listening TCP sockets in `/proc/net/tcp`.
const LISTENS: &str = "0A";

/// A line of `/proc/net/tcp` or a similar file.
#[derive(Debug, PartialEq, Eq)]
struct SocketRow {
    addr: SocketAddr,
    state: String,
    inode: u64,
}

/// All listening TCP sockets; `None` if they cannot be read.
pub fn tcp() -> Option<Vec<ListeningSocket>> {
    let rows = rows(&["/proc/net/tcp", "/proc/net/tcp6"])?;
    let listening: Vec<SocketRow> = rows.into_iter().filter(|row| row.state == LISTENS).collect();
    let inodes: Vec<u64> = listening.iter().map(|row| row.inode).collect();
    let mut holders = holders(&inodes);
    let listener =
        |row: SocketRow| ListeningSocket { addr: row.addr, holder: holders.remove(&row.inode) };
    Some(listening.into_iter().map(listener).collect())
}

/// The processes that use a UDP port. An unknown process is `None`.
pub fn udp(port: u16) -> Vec<Option<SocketOwner>> {
    let mut rows = rows(&["/proc/net/udp", "/proc/net/udp6"]).unwrap_or_default();
    rows.retain(|row| row.addr.port() == port);
    let inodes: Vec<u64> = rows.iter().map(|row| row.inode).collect();
    let mut holders = holders(&inodes);
    inodes.iter().map(|inode| holders.remove(inode)).collect()
}

fn rows(files: &[&str]) -> Option<Vec<SocketRow>> {
    let texts: Vec<String> = files.iter().filter_map(content).collect();
    let row = |line: &str| row(line);
    (!texts.is_empty())
        .then(|| texts.iter().flat_map(|text| text.lines().filter_map(row)).collect())
}

/// `sl local_address rem_address st tx_queue:rx_queue tr:tm->when retrnsmt uid timeout inode …`
fn row(line: &str) -> Option<SocketRow> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let (addr, state, inode) = (words.get(1)?, words.get(3)?, words.get(9)?);
    let (ip, port) = addr.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    Some(SocketRow {
        addr: SocketAddr::new(ip_of(ip)?, port),
        state: (*state).into(),
        inode: inode.parse().ok()?,
    })
}

/// Parses an address in the kernel's format: hexadecimal 32-bit words in native byte order.
fn ip_of(hex: &str) -> Option<IpAddr> {
    if !hex.is_ascii() {
        return None;
    }
    let word = |at: usize| Some(u32::from_str_radix(hex.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    match hex.len() {
        8 => Some(Ipv4Addr::from(word(0)?).into()),
        32 => {
            let mut bytes = [0; 16];
            for (n, four) in bytes.chunks_exact_mut(4).enumerate() {
                four.copy_from_slice(&word(n * 8)?);
            }
            Some(Ipv6Addr::from(bytes).into())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn lines_of_the_kernel_are_read() {
        let line = "   1: 0100007F:2256 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 871376 1 0 100 0";
        let addr = "127.0.0.1:8790".parse().expect("an address");
        assert_eq!(row(line), Some(SocketRow { addr, state: LISTENS.into(), inode: 871_376 }));
        let line = "0: B80D01200000000000000000010000FF:1FA4 0:0 0A 0:0 0:0 0 0 0 9 1";
        let addr = "[2001:db8::ff00:1]:8100".parse().expect("an address");
        assert_eq!(row(line).map(|row| row.addr), Some(addr));
    }

    #[test]
    fn what_is_no_line_is_none() {
        let head = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";
        for line in [head, "", "0: é:1 x 0A", "0: 0100007F 0 0A 0 0 0 0 0 9"] {
            assert_eq!(row(line), None, "{line}");
        }
    }

    #[test]
    fn a_port_that_is_listened_on_is_found_with_its_process() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let addr = socket.local_addr().expect("bound");
        let listeners = tcp().expect("there is /proc");
        let ours = listeners.iter().find(|listener| listener.addr == addr).expect("it listens");
        assert_eq!(ours.holder.as_ref().map(|holder| holder.pid), Some(std::process::id()));
    }
}
