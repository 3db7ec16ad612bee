//! Classifies IP addresses by the part of the network in which they can be reached.

use std::net::IpAddr;

/// Whether the address is valid on one network segment only.
pub fn is_link_local(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(v4) => v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    }
}

/// Whether the address can be reached from the internet: it is not unspecified, loopback, link-local or private.
pub fn is_public(ip: IpAddr) -> bool {
    let ip = ip.to_canonical();
    let private = match ip {
        // 100.64.0.0/10 is used by carrier-grade NAT and by private overlay networks (RFC 6598).
        IpAddr::V4(v4) => v4.is_private() || matches!(v4.octets(), [100, 64..=127, ..]),
        IpAddr::V6(v6) => v6.is_unique_local(),
    };
    !(private || ip.is_unspecified() || ip.is_loopback() || is_link_local(ip))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mapped_addresses_are_classified_like_their_ipv4_form() {
        let public = |ip: &str| is_public(ip.parse().expect("an address"));
        assert!(public("::ffff:203.0.113.7"));
        for ip in ["::ffff:10.0.0.1", "::ffff:127.0.0.1", "::ffff:169.254.1.1", "0.0.0.0", "::"] {
            assert!(!public(ip), "{ip}");
        }
    }
}
