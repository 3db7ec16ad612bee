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
        // 464XLAT uses 192.0.0.0/29 (RFC 7335), and some VPNs 198.18.0.0/15 (RFC 2544).
        IpAddr::V4(v4) => {
            let is_shared = matches!(
                v4.octets(),
                [100, 64..=127, ..] | [192, 0, 0, 0..=7] | [198, 18..=19, ..]
            );
            v4.is_private() || is_shared
        }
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

    #[test]
    fn the_ranges_of_translators_and_benchmarks_are_not_public() {
        let public = |ip: &str| is_public(ip.parse().expect("an address"));
        assert!(!public("192.0.0.2") && !public("198.18.0.1") && !public("198.19.255.1"));
        assert!(public("192.0.0.9") && public("198.20.0.1"));
    }
}
