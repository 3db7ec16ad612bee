//! Lists the sockets of this machine with their processes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::process::holders;
use crate::inspect::{ListeningSocket, LocalClient, SocketOwner, content};

/// The code for listening TCP sockets in `/proc/net/tcp`.
const LISTENS: &str = "0A";

/// A line of `/proc/net/tcp` or a similar file.
#[derive(Debug, PartialEq, Eq)]
struct SocketRow {
    addr: SocketAddr,
    remote: Option<SocketAddr>,
    state: String,
    /// Bytes in the send and receive queues.
    unsent: u32,
    unread: u32,
    uid: u32,
    /// 0 if no process has the socket open. The kernel then reports root as its user.
    inode: u64,
}

impl SocketRow {
    fn connects(&self, from: SocketAddr, to: SocketAddr) -> bool {
        let ends = [(Some(self.addr), from), (self.remote, to)];
        self.inode != 0
            && ends.iter().all(|(end, wanted)| {
                end.is_some_and(|end| {
                    end.ip().to_canonical() == wanted.ip() && end.port() == wanted.port()
                })
            })
    }
}

/// Never `None`: a list that cannot be read must not admit other users.
pub fn local_client(client: SocketAddr, server: SocketAddr) -> Option<LocalClient> {
    let uid = rustix::process::geteuid().as_raw();
    // The kernel can skip lines while other sockets close.
    let mut lists = (0..3).filter_map(|_| rows(&["/proc/self/net/tcp", "/proc/self/net/tcp6"]));
    Some(lists.find_map(|rows| client_in(&rows, client, server, uid)).unwrap_or(LocalClient::Gone))
}

fn client_in(
    rows: &[SocketRow],
    client: SocketAddr,
    server: SocketAddr,
    uid: u32,
) -> Option<LocalClient> {
    let theirs = rows.iter().find(|row| row.connects(client, server))?;
    let ours = rows.iter().find(|row| row.connects(server, client))?;
    let has_read_all = ours.unsent == 0 && theirs.unread == 0;
    Some(if theirs.uid == uid {
        LocalClient::OwnUser { has_read_all }
    } else {
        LocalClient::OtherUser
    })
}

/// All listening TCP sockets; `None` if they cannot be read.
pub fn tcp() -> Option<Vec<ListeningSocket>> {
    let rows = rows(&["/proc/self/net/tcp", "/proc/self/net/tcp6"])?;
    let listening: Vec<SocketRow> = rows.into_iter().filter(|row| row.state == LISTENS).collect();
    let inodes: Vec<u64> = listening.iter().map(|row| row.inode).collect();
    let mut holders = holders(&inodes);
    let listener =
        |row: SocketRow| ListeningSocket { addr: row.addr, holder: holders.remove(&row.inode) };
    Some(listening.into_iter().map(listener).collect())
}

/// The processes that use a UDP port. An unknown process is `None`.
pub fn udp(port: u16) -> Vec<Option<SocketOwner>> {
    let mut rows = rows(&["/proc/self/net/udp", "/proc/self/net/udp6"]).unwrap_or_default();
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
    let (unsent, unread) = words.get(4)?.split_once(':')?;
    Some(SocketRow {
        addr: addr_of(addr)?,
        remote: addr_of(words.get(2)?),
        state: (*state).into(),
        unsent: u32::from_str_radix(unsent, 16).ok()?,
        unread: u32::from_str_radix(unread, 16).ok()?,
        uid: words.get(7)?.parse().ok()?,
        inode: inode.parse().ok()?,
    })
}

fn addr_of(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    Some(SocketAddr::new(ip_of(ip)?, u16::from_str_radix(port, 16).ok()?))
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
        assert_eq!(
            row(line).map(|row| (row.addr, row.state, row.inode)),
            Some((addr, LISTENS.into(), 871_376))
        );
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

    #[test]
    #[cfg(target_endian = "little")]
    fn a_closed_socket_does_not_count_as_one_of_root() {
        let [client, server] = [1, 2].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        for (rest, expected) in [
            ("01 0:0 0:0 0 0 0 9", Some(LocalClient::OwnUser { has_read_all: true })),
            ("01 0:A 0:0 0 0 0 9", Some(LocalClient::OwnUser { has_read_all: false })),
            ("01 0:0 0:0 0 1000 0 9", Some(LocalClient::OtherUser)),
            ("05 0:0 0:0 0 0 0 0", None),
        ] {
            let lines = [
                "0: 0100007F:2 0100007F:1 01 0:0 0:0 0 0 0 8",
                &format!("1: 0100007F:1 0100007F:2 {rest}"),
            ];
            assert_eq!(
                client_in(&lines.map(|line| row(line).unwrap()), client, server, 0),
                expected
            );
        }
    }
}
