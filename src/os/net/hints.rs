//! Names the system setting that is the likely cause of a failed connection.

use std::env::consts::OS;
use std::io::{self, ErrorKind};
use std::net::IpAddr;

/// What to check if other devices cannot connect to this one, on systems that block them by default.
pub const INBOUND: Option<&str> = if cfg!(windows) {
    Some("check that Windows Firewall allows kith, and that the network is set to Private")
} else {
    None
};

/// A note for a URL whose host is below `localhost`, on systems whose default browser may not resolve it.
pub const LOCALHOST_SUBDOMAIN: Option<&str> = if cfg!(target_os = "macos") {
    Some("if Safari cannot find the server, open the link in Firefox or Chrome")
} else {
    None
};

/// Adds the likely cause to an error of `connect`. `peer` is `None` for a host name.
pub fn explain_connect(error: io::Error, peer: Option<IpAddr>) -> io::Error {
    match outbound(OS, error.kind(), peer) {
        Some(hint) => io::Error::new(error.kind(), format!("{error}; {hint}")),
        None => error,
    }
}

fn outbound(system: &str, error: ErrorKind, peer: Option<IpAddr>) -> Option<&'static str> {
    match (system, error) {
        ("macos", ErrorKind::HostUnreachable) if peer.is_none_or(is_lan) => {
            Some("check that macOS allows kith under Privacy & Security > Local Network")
        }
        ("windows", ErrorKind::PermissionDenied) => {
            Some("check that Windows Firewall or a VPN does not block kith")
        }
        _ => None,
    }
}

/// Whether an address is private or link-local.
pub fn is_lan(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => ip.is_private() || ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_local_network_permission_is_named_only_for_an_unreachable_lan_host_on_macos() {
        let hint =
            |system, host: &str| outbound(system, ErrorKind::HostUnreachable, host.parse().ok());
        for host in ["192.168.1.9", "::ffff:10.0.0.1", "fe80::1", "fd00::1", "printer.lan"] {
            assert!(hint("macos", host).unwrap().contains("Local Network"));
            assert_eq!(hint("linux", host), None);
        }
        for host in ["203.0.113.1", "2001:db8::1", "127.0.0.1"] {
            assert_eq!(hint("macos", host), None);
        }
        assert_eq!(outbound("macos", ErrorKind::ConnectionRefused, None), None);
    }

    #[test]
    fn the_firewall_is_named_when_windows_forbids_a_connection() {
        assert!(
            outbound("windows", ErrorKind::PermissionDenied, None).unwrap().contains("Firewall")
        );
        assert_eq!(outbound("windows", ErrorKind::ConnectionRefused, None), None);
    }
}
