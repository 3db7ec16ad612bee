//! The arguments of `share --link` and `receive --link`.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use clap::Args;
use kith_text::amount;

/// The longest lifetime of a link, in seconds.
const EXPIRES_S_MAX: f64 = 86_400.0;

/// Options of a temporary link for a browser.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct LinkArgs {
    /// Use a temporary link for a browser on the local network, and print its QR code
    #[arg(long)]
    pub link: bool,
    /// How long the link works, up to 24h; a transfer in progress may finish [default: 10m]
    #[arg(long, value_name = "DURATION", requires = "link", value_parser = expires)]
    pub expires: Option<Duration>,
    /// The link's address: IP, IP:PORT or PORT [default: this device's LAN address, any free port]
    #[arg(long, value_name = "ADDRESS", requires = "link", value_parser = listen)]
    pub listen: Option<Listen>,
    /// The total size of the files that the link may carry [default: 10GiB for uploads, unlimited for downloads]
    #[arg(long, value_name = "SIZE", requires = "link", value_parser = max_size)]
    pub max_size: Option<u64>,
    /// Do not print the link's QR code
    #[arg(long, requires = "link")]
    pub no_qr: bool,
}

/// Where a link listens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Listen {
    /// The address; `None` selects the LAN address.
    pub ip: Option<IpAddr>,
    /// The port; 0 selects a free one.
    pub port: u16,
}

fn expires(text: &str) -> Result<Duration, String> {
    let seconds = amount::seconds(text).map_err(|error| error.to_string())?;
    if !(1.0..=EXPIRES_S_MAX).contains(&seconds) {
        return Err("expected a duration from 1s to 24h".into());
    }
    Ok(Duration::from_secs_f64(seconds))
}

fn listen(text: &str) -> Result<Listen, &'static str> {
    if let Ok(addr) = text.parse::<SocketAddr>() {
        Ok(Listen { ip: Some(addr.ip()), port: addr.port() })
    } else if let Ok(ip) = text.parse() {
        Ok(Listen { ip: Some(ip), port: 0 })
    } else if let Ok(port) = text.trim_prefix(':').parse() {
        Ok(Listen { ip: None, port })
    } else {
        Err("expected IP, IP:PORT or PORT, such as 192.168.1.5:8200")
    }
}

fn max_size(text: &str) -> Result<u64, String> {
    match amount::bytes(text) {
        Ok(0) => Err("expected a size above zero, such as 500MB".into()),
        bytes => bytes.map_err(|error| error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_may_omit_its_ip_or_its_port() {
        for (text, ip, port) in [
            ("10.0.0.2", "10.0.0.2", 0),
            ("10.0.0.2:8200", "10.0.0.2", 8200),
            ("[fd00::2]:8200", "fd00::2", 8200),
            ("::", "::", 0),
            ("8200", "", 8200),
            (":8200", "", 8200),
        ] {
            assert_eq!(listen(text), Ok(Listen { ip: ip.parse().ok(), port }), "{text}");
        }
        for wrong in ["", "eth0", "70000", "10.0.0.2:"] {
            assert!(listen(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn limits_need_a_unit_and_cannot_be_lifted() {
        assert_eq!(expires("1h 30m"), Ok(Duration::from_secs(5400)));
        assert_eq!(max_size("2MB"), Ok(2_000_000));
        for wrong in ["10", "0s", "25h", "forever", "0B"] {
            assert!(expires(wrong).is_err() && max_size(wrong).is_err(), "{wrong}");
        }
    }
}
