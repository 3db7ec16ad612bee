//! Extracts the settings that matter for the checks. The rows come from the daemon or from the settings files.

use std::net::{Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use kith_actors::messages::SettingRow;
use kith_settings::Switch;
use kith_text::address::ZonedIp;
use serde::de::DeserializeOwned;

use super::facts::CheckedValues;

impl CheckedValues {
    /// Reads the values from `rows`. Missing ones get their defaults.
    pub fn of(rows: &[SettingRow]) -> CheckedValues {
        let path = |key: &str| {
            let path: PathBuf = read(rows, key).unwrap_or_default();
            (!path.is_empty()).then_some(path)
        };
        let listen = "network.controller.listen";
        let addr = read::<ZonedIp>(rows, &format!("{listen}.addr"))
            .map_or(Ipv6Addr::UNSPECIFIED.into(), |addr| addr.ip);
        let number = |key: &str, usual: u64| read(rows, key).unwrap_or(usual);
        let incoming = "network.controller.incoming";
        let outgoing = "network.controller.outgoing";
        let attempts = "max_simultaneous_conn_attempts";
        CheckedValues {
            listen: SocketAddr::new(addr, read(rows, &format!("{listen}.port")).unwrap_or(8100)),
            advertise: read(rows, &format!("{listen}.advertise")).unwrap_or_default(),
            open: read::<String>(rows, "network.trust").is_none_or(|trust| trust == "open"),
            secret: read::<String>(rows, "network.secret").is_some_and(|secret| !secret.is_empty()),
            allowed: read::<Vec<String>>(rows, "network.allow").map_or(0, |ids| ids.len()),
            mdns: read(rows, "network.discovery.mdns").unwrap_or(Switch::Auto),
            proxy: read::<String>(rows, "network.proxy").and_then(|url| url.parse().ok()),
            links_max: number(&format!("{incoming}.max_conn_count"), 128),
            // For each handshake under way, up to four more connections may wait.
            handshakes_max: number(&format!("{incoming}.{attempts}"), 64).saturating_mul(5)
                + number(&format!("{outgoing}.{attempts}"), 16),
            transfers_max: number("pieces.transfers_max", 8),
            buffer_bytes: number("pieces.buffer_bytes_max", 24 << 20),
            key: path("network.key"),
            downloads: path("pieces.dir").or_else(|| path("mail.files_dir")),
        }
    }
}

/// The value of a setting, if it exists and has the expected type.
pub fn read<T: DeserializeOwned>(rows: &[SettingRow], key: &str) -> Option<T> {
    let row = rows.iter().find(|row| row.key == key)?;
    serde_json::from_value(row.value.clone()).ok()
}

#[cfg(test)]
mod tests {
    use kith_settings::{Sources, load};
    use serde_json::json;

    use super::*;

    fn rows(sets: &[&str]) -> Vec<SettingRow> {
        let sets = sets.iter().map(ToString::to_string).collect();
        let loaded = load(&Sources { sets, ..Sources::default() }).expect("good settings");
        kith_actors::policy::setting_rows(&loaded)
    }

    #[test]
    fn every_setting_is_found_under_its_key() {
        let usual = CheckedValues::of(&rows(&[]));
        assert_eq!(usual, CheckedValues::of(&[]), "what is missing is as it is by default");
        let changed = rows(&[
            "network.controller.listen.addr=127.0.0.1",
            "network.controller.listen.port=9",
            "network.controller.listen.advertise=[\"192.0.2.1:9\"]",
            "network.trust=pinned-only",
            "network.secret=hunter2",
            "network.discovery.mdns=true",
            "network.proxy=http://bob:hunter2@proxy.example:3128",
            "network.controller.incoming.max_conn_count=1",
            "network.controller.incoming.max_simultaneous_conn_attempts=2",
            "network.controller.outgoing.max_simultaneous_conn_attempts=3",
            "pieces.transfers_max=4",
            "pieces.buffer_bytes_max=1048576",
            "network.key=k.pem",
            "pieces.dir=d",
            "network.allow=[\"abababababababababababababababababababababababababababababababab\"]",
        ]);
        assert!(
            !json!(changed.iter().map(|r| &r.value).collect::<Vec<_>>())
                .to_string()
                .contains("hunter2")
        );
        let expected = CheckedValues {
            listen: "127.0.0.1:9".parse().expect("an address"),
            advertise: serde_json::from_str(r#"["192.0.2.1:9"]"#).expect("a list"),
            open: false,
            secret: true,
            allowed: 1,
            mdns: Switch::Set(true),
            proxy: "http://(secret):(secret)@proxy.example:3128".parse().ok(),
            links_max: 1,
            handshakes_max: 13,
            transfers_max: 4,
            buffer_bytes: 1 << 20,
            key: Some("k.pem".into()),
            downloads: Some("d".into()),
        };
        assert_eq!(CheckedValues::of(&changed), expected);
    }
}
