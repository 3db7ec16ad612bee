//! Lists the sockets of this machine with their processes.

use std::net::SocketAddr;

use procfs::net::{TcpNetEntry, TcpState};
use procfs::process::Process;

use super::process::holders;
use crate::inspect::{ListeningSocket, LocalClient, SocketOwner};

/// Never `None`: a list that cannot be read must not admit other users.
pub fn local_client(client: SocketAddr, server: SocketAddr) -> Option<LocalClient> {
    let uid = rustix::process::geteuid().as_raw();
    // The kernel can skip lines while other sockets close.
    let mut lists = (0..3).filter_map(|_| tcp_rows());
    Some(lists.find_map(|rows| client_in(&rows, client, server, uid)).unwrap_or(LocalClient::Gone))
}

fn client_in(
    rows: &[TcpNetEntry],
    client: SocketAddr,
    server: SocketAddr,
    uid: u32,
) -> Option<LocalClient> {
    let theirs = rows.iter().find(|row| connects(row, client, server))?;
    let ours = rows.iter().find(|row| connects(row, server, client))?;
    let has_read_all = ours.tx_queue == 0 && theirs.rx_queue == 0;
    Some(if theirs.uid == uid {
        LocalClient::OwnUser { has_read_all }
    } else {
        LocalClient::OtherUser
    })
}

fn connects(row: &TcpNetEntry, from: SocketAddr, to: SocketAddr) -> bool {
    let canonical = |end: SocketAddr| SocketAddr::new(end.ip().to_canonical(), end.port());
    // A socket that no process has open has no inode, and the kernel reports root as its user.
    row.inode != 0 && canonical(row.local_address) == from && canonical(row.remote_address) == to
}

/// All listening TCP sockets; `None` if they cannot be read.
pub fn tcp() -> Option<Vec<ListeningSocket>> {
    let mut rows = tcp_rows()?;
    rows.retain(|row| row.state == TcpState::Listen);
    let inodes: Vec<u64> = rows.iter().map(|row| row.inode).collect();
    let mut holders = holders(&inodes);
    let listener = |row: &TcpNetEntry| ListeningSocket {
        addr: row.local_address,
        holder: holders.remove(&row.inode),
    };
    Some(rows.iter().map(listener).collect())
}

/// The processes that use a UDP port. An unknown process is `None`.
pub fn udp(port: u16) -> Vec<Option<SocketOwner>> {
    let Ok(me) = Process::myself() else { return Vec::new() };
    let rows = me.udp().into_iter().chain(me.udp6()).flatten();
    let users = rows.filter(|row| row.local_address.port() == port);
    let inodes: Vec<u64> = users.map(|row| row.inode).collect();
    let mut holders = holders(&inodes);
    inodes.iter().map(|inode| holders.remove(inode)).collect()
}

fn tcp_rows() -> Option<Vec<TcpNetEntry>> {
    let me = Process::myself().ok()?;
    let mut rows = me.tcp().ok()?;
    // A kernel without IPv6 has no such list.
    rows.extend(me.tcp6().unwrap_or_default());
    Some(rows)
}

#[cfg(test)]
mod tests {
    use procfs::FromReadSI;
    use procfs::net::TcpNetEntries;

    use super::*;

    #[test]
    fn a_client_of_this_process_is_ours_and_an_unknown_one_is_gone() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let server = listener.local_addr().expect("bound");
        let _socket = std::net::TcpStream::connect(server).expect("it listens");
        let (_accepted, client) = listener.accept().expect("a client");
        assert_eq!(local_client(client, server), Some(LocalClient::OwnUser { has_read_all: true }));
        assert_eq!(local_client(server, server), Some(LocalClient::Gone));
    }

    #[test]
    fn the_user_of_a_udp_port_is_found() {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let users = udp(socket.local_addr().expect("bound").port());
        assert!(users.iter().flatten().any(|user| user.pid == std::process::id()), "{users:?}");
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
            let text = format!(
                "heading\n0: 0100007F:2 0100007F:1 01 0:0 0:0 0 0 0 8\n1: 0100007F:1 0100007F:2 {rest}"
            );
            let rows = TcpNetEntries::from_read(text.as_bytes(), procfs::current_system_info());
            assert_eq!(client_in(&rows.unwrap().0, client, server, 0), expected);
        }
    }
}
