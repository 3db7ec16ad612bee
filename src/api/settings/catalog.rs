//! How each setting is presented to users: title, group, unit and summary.

use super::SettingUnit::{self, Bytes, BytesPerSecond, Count, Seconds};

const NETWORK: &str = "Network";
const SECURITY: &str = "Security";
const TRANSFERS: &str = "Transfers";
const MESSAGES: &str = "Messages";
const PORT_FORWARDING: &str = "Port forwarding";
const RELAYING: &str = "Relaying";
const HEALTH: &str = "Health";
const LOGGING: &str = "Logging";
const ADVANCED: &str = "Advanced";

/// The presentation of one setting.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    key: &'static str,
    pub group: &'static str,
    pub title: &'static str,
    pub unit: Option<SettingUnit>,
    pub summary: &'static str,
    pub advanced: bool,
}

const fn basic(
    key: &'static str,
    group: &'static str,
    title: &'static str,
    unit: Option<SettingUnit>,
    summary: &'static str,
) -> Entry {
    Entry { key, group, title, unit, summary, advanced: false }
}

const fn advanced(
    key: &'static str,
    group: &'static str,
    title: &'static str,
    unit: Option<SettingUnit>,
    summary: &'static str,
) -> Entry {
    Entry { advanced: true, ..basic(key, group, title, unit, summary) }
}

/// The entry of a setting. A test ensures that each has one; otherwise the key would serve as the title.
pub(crate) fn entry(key: &'static str) -> Entry {
    let found = ENTRIES.iter().find(|entry| entry.key == key);
    found.copied().unwrap_or(advanced(key, ADVANCED, key, None, ""))
}

#[rustfmt::skip]
const ENTRIES: &[Entry] = &[
    basic("label", NETWORK, "Device name", None,
        "The name that other devices show for this one, unless there is a member list: then rename it in Devices."),
    advanced("tags", NETWORK, "Tags", None,
        "Pairs such as role=web, by which searches, hooks and queries select this device."),
    basic("network.name", NETWORK, "Network name", None,
        "Only devices with the same network name connect to each other."),
    basic("network.secret", NETWORK, "Network secret", None,
        "Only devices that know this secret can connect."),
    advanced("network.member_list", SECURITY, "Member list", None,
        "The signed member list that this device enforces."),
    advanced("network.period", NETWORK, "Ping interval", Some(Seconds),
        "How often each device is pinged."),
    advanced("network.quiet", NETWORK, "Quiet mode", None,
        "Pings less often and prints no pings, as a service does by default."),
    advanced("network.low_power", NETWORK, "Low-power mode", None,
        "Saves battery and data while idle, but detects failures more slowly."),
    advanced("network.trust", SECURITY, "Trust policy", None,
        "Whether any device of the network may connect, or only pinned ones."),
    advanced("network.allow", SECURITY, "Allowed devices", None,
        "If this list is not empty, only these device ids may connect."),
    advanced("network.deny", SECURITY, "Blocked devices", None,
        "These device ids may never connect."),
    advanced("network.key", SECURITY, "Private key file", None,
        "The PEM file with this device's private key."),
    advanced("network.cert", SECURITY, "Certificate file", None,
        "The PEM file with the certificate for the private key."),
    basic("network.proxy", NETWORK, "Proxy", None,
        "The HTTP or SOCKS5 proxy for outgoing connections."),
    advanced("network.controller.d2", ADVANCED, "Write network diagram", None,
        "Writes peers.json and peers.d2 to the state directory."),
    advanced("network.controller.peer_file_dump_interval", ADVANCED, "Address book save interval", Some(Seconds),
        "How often the address book is saved."),
    advanced("network.controller.incoming.max_conn_count", ADVANCED, "Incoming connection limit", Some(Count),
        "The most connections accepted from other devices."),
    advanced("network.controller.incoming.max_simultaneous_conn_attempts", ADVANCED, "Concurrent handshakes", Some(Count),
        "The most incoming handshakes in progress at once."),
    advanced("network.controller.incoming.max_conn_per_address", ADVANCED, "Connections per address", Some(Count),
        "The most connections accepted from one IP address."),
    advanced("network.controller.outgoing.max_simultaneous_conn_attempts", ADVANCED, "Concurrent connection attempts", Some(Count),
        "The most outgoing connection attempts in progress at once."),
    advanced("network.controller.outgoing.conn_attempts_per_second", ADVANCED, "Connection attempts per second", Some(Count),
        "The most outgoing connection attempts started each second."),
    advanced("network.controller.peers.max_conn_attempt", ADVANCED, "Attempts before slow retries", Some(Count),
        "After this many failed attempts in a row, a peer is retried less often."),
    advanced("network.controller.peers.conn_attempt_delay", ADVANCED, "Minimum reconnect delay", Some(Seconds),
        "The initial wait before reconnecting, which grows with each failure."),
    advanced("network.controller.peers.conn_attempt_delay_max", ADVANCED, "Maximum reconnect delay", Some(Seconds),
        "The longest wait before reconnecting."),
    advanced("network.controller.peers.max_idle_count", ADVANCED, "Address book size", Some(Count),
        "The most idle peers kept in the address book."),
    advanced("network.controller.peers.max_banned_count", ADVANCED, "Ban list size", Some(Count),
        "The most device ids that can be banned."),
    advanced("network.controller.peers.heartbeat_timeout", ADVANCED, "Heartbeat timeout", Some(Seconds),
        "A connection is closed after this long without a response."),
    advanced("network.controller.peers.heartbeat_period", ADVANCED, "Heartbeat interval", Some(Seconds),
        "How often a heartbeat is sent on each connection."),
    advanced("network.controller.listen.addr", NETWORK, "Listen address", None,
        "The IP address on which this device accepts connections."),
    basic("network.controller.listen.port", NETWORK, "Listen port", None,
        "The TCP port on which this device accepts connections."),
    basic("network.controller.listen.advertise", NETWORK, "Public addresses", None,
        "The addresses or host names at which other devices can reach this one, if they are not detected."),
    basic("network.controller.listen.router", NETWORK, "Automatic port mapping", None,
        "Asks the router to forward the listen port, using PCP, NAT-PMP or UPnP."),
    advanced("network.controller.target.path", NETWORK, "Bootstrap peers file", None,
        "A JSON file with addresses to connect to at startup."),
    basic("network.controller.target.connect", NETWORK, "Bootstrap peers", None,
        "Addresses to connect to at startup."),
    basic("network.discovery.mdns", NETWORK, "Local discovery", None,
        "Finds devices on the local network, and announces this one, using mDNS."),
    basic("network.discovery.global", NETWORK, "Global discovery", None,
        "Finds devices in other networks through the BitTorrent DHT, which contacts strangers."),
    advanced("network.discovery.bootstrap", ADVANCED, "DHT hosts", None,
        "The hosts through which global discovery enters the DHT."),
    advanced("network.discovery.inviter", ADVANCED, "Inviter", None,
        "How a new device finds its inviter until the two have connected."),
    advanced("network.topology.mode", ADVANCED, "Topology", None,
        "Whether each device connects to all others or only to some."),
    advanced("network.topology.degree", ADVANCED, "Target connection count", Some(Count),
        "How many connections each device aims for in a partial mesh."),
    advanced("network.topology.max_conns", ADVANCED, "Partial mesh connection limit", Some(Count),
        "The most connections per device in a partial mesh."),
    advanced("network.graph.nodes_max", ADVANCED, "Known device limit", Some(Count),
        "The most devices tracked, online or offline."),
    advanced("network.graph.records_per_second", ADVANCED, "Gossip records per second", Some(Count),
        "The sustained rate of network updates accepted from one peer."),
    advanced("network.graph.forget_after", ADVANCED, "Forget offline devices after", Some(Seconds),
        "How long an offline device stays in the network graph."),
    advanced("network.link.handshake_timeout", ADVANCED, "Handshake timeout", Some(Seconds),
        "The time allowed for setting up a connection."),
    advanced("network.link.normal_bytes_max", ADVANCED, "Message queue size", Some(Bytes),
        "The send queue for gossip and messages on each connection."),
    advanced("network.link.bulk_bytes_max", ADVANCED, "File data queue size", Some(Bytes),
        "The send queue for file data on each connection."),
    advanced("network.link.stalled_timeout", ADVANCED, "Stalled connection timeout", Some(Seconds),
        "A connection is closed when its send queues stay full this long."),
    advanced("network.link.compression", ADVANCED, "Compress transfers", None,
        "Compress file data and folder indexes when that makes a transfer faster."),
    basic("pieces.dir", TRANSFERS, "Download directory", None,
        "Where downloads are saved unless you choose another place; if empty, usually ~/Downloads."),
    advanced("pieces.buffer_bytes_max", TRANSFERS, "Download buffer", Some(Bytes),
        "The memory that all downloads together may use."),
    basic("pieces.upload_bytes_per_second", TRANSFERS, "Upload limit", Some(BytesPerSecond),
        "Limits how fast files are sent to all devices together; zero means unlimited."),
    basic("pieces.upload_bytes_per_second_per_peer", TRANSFERS, "Upload limit per device", Some(BytesPerSecond),
        "Limits how fast files are sent to each device; zero means unlimited."),
    basic("pieces.download_bytes_per_second", TRANSFERS, "Download limit", Some(BytesPerSecond),
        "Limits how fast files are received; zero means unlimited."),
    basic("pieces.transfers_max", TRANSFERS, "Concurrent downloads", Some(Count),
        "Further downloads wait until one of these finishes."),
    advanced("pieces.files_max", TRANSFERS, "Shared file limit", Some(Count),
        "The most files that can be shared or downloading."),
    advanced("pieces.index_max", TRANSFERS, "File index size", Some(Count),
        "The most file locations remembered on behalf of other devices."),
    basic("pieces.quota_bytes", TRANSFERS, "Download quota", Some(Bytes),
        "The disk space that all downloads together may use; zero means unlimited."),
    basic("pieces.holding_bytes_max", TRANSFERS, "Holding area size", Some(Bytes),
        "Sent files are fetched at once up to this total, so that their sender can go offline."),
    advanced("control.listen", ADVANCED, "Web UI and API address", None,
        "The loopback address and port of the web UI and the API."),
    advanced("control.hermes_port", ADVANCED, "Hermes text socket port", None,
        "A loopback port on which local programs send and read messages without a token."),
    basic("health.unsafe_after", HEALTH, "Time without a second copy", Some(Seconds),
        "After this long without a second copy or a confirmed backup, a folder has a problem."),
    basic("health.notify", HEALTH, "Desktop notifications", None,
        "Shows each new problem of any device on this desktop."),
    basic("log.format", LOGGING, "Log format", None,
        "Whether the log is plain text or JSON lines."),
    basic("log.levels", LOGGING, "Log level", None,
        "How much is logged, overall and per module."),
    advanced("state.dir", ADVANCED, "State directory", None,
        "Where this device keeps its key, address book and messages."),
    basic("relay.volunteer", RELAYING, "Relay messages", None,
        "Forwards encrypted messages for other devices."),
    advanced("relay.packets_per_second", RELAYING, "Relayed packets per second", Some(Count),
        "The most message packets relayed each second in total."),
    advanced("relay.packets_per_second_per_link", RELAYING, "Relayed packets per second per connection", Some(Count),
        "The most message packets accepted each second from one connection."),
    basic("relay.mailbox", RELAYING, "Hold messages for offline devices", None,
        "Stores encrypted messages until their recipient is back online."),
    advanced("relay.kept_bytes_max", RELAYING, "Held message storage", Some(Bytes),
        "The disk space for messages held for all other devices."),
    advanced("relay.kept_bytes_max_per_reader", RELAYING, "Held message storage per device", Some(Bytes),
        "The disk space for messages held for one device."),
    advanced("relay.kept_letters_max_per_reader", RELAYING, "Held messages per device", Some(Count),
        "The most messages held for one device."),
    advanced("mail.hops", MESSAGES, "Relay hops", Some(Count),
        "How many relays a message passes through; fewer are faster but less private."),
    advanced("mail.direct_fallback", MESSAGES, "Send directly without a relay", None,
        "Whether a message goes straight to its recipient when no relay is available."),
    basic("mail.ttl", MESSAGES, "Delivery timeout", Some(Seconds),
        "How long delivery of a message is attempted."),
    advanced("mail.body_bytes_max", MESSAGES, "Message size limit", Some(Bytes),
        "The largest text that a message may have."),
    advanced("mail.outbox_letters_max", MESSAGES, "Outbox limit", Some(Count),
        "The most messages waiting for delivery."),
    basic("mail.keep_sent", MESSAGES, "Keep sent messages", None,
        "Keeps the text of messages after they are delivered."),
    advanced("mail.history_letters_max", MESSAGES, "Sent message limit", Some(Count),
        "The most sent messages kept; the oldest are deleted first."),
    advanced("mail.history_bytes_max", MESSAGES, "Sent message storage", Some(Bytes),
        "The disk space for sent messages; the oldest are deleted first."),
    advanced("mail.inbox_letters_max", MESSAGES, "Inbox limit", Some(Count),
        "The most received messages kept; the oldest read ones are deleted first."),
    advanced("mail.inbox_bytes_max", MESSAGES, "Inbox storage", Some(Bytes),
        "The disk space for received messages; the oldest read ones are deleted first."),
    advanced("mail.mailboxes", MESSAGES, "Mailbox devices", Some(Count),
        "How many other devices hold messages for this one while it is offline."),
    advanced("mail.files_dir", MESSAGES, "Auto-accept from pinned devices into", None,
        "Files sent by pinned devices are saved here automatically; if empty, they wait for you."),
    advanced("mail.files_bytes_max", MESSAGES, "Auto-accept size limit", Some(Bytes),
        "Files of a message that exceed this size wait for you to download them."),
    basic("mail.read_receipts", MESSAGES, "Send read receipts", None,
        "Tells senders when you have read their message."),
    advanced("mail.requests_per_day", MESSAGES, "Message requests per day", Some(Count),
        "The most messages accepted each day from unknown devices."),
    basic("forward.offer", PORT_FORWARDING, "Offered ports", None,
        "The TCP ports that other devices may reach through this one."),
    basic("forward.open", PORT_FORWARDING, "Forwarded ports", None,
        "The local ports that lead to ports on other devices."),
    advanced("forward.resume_timeout", PORT_FORWARDING, "Resume timeout", Some(Seconds),
        "How long a forwarded connection survives while the other device is unreachable."),
    advanced("forward.connections_max", PORT_FORWARDING, "Forwarded connection limit", Some(Count),
        "The most forwarded connections, incoming and outgoing together."),
    advanced("carry.links_max", RELAYING, "Relayed connection limit", Some(Count),
        "The most connections relayed between devices that cannot reach each other; zero turns this off."),
    basic("carry.bytes_per_second", RELAYING, "Relay bandwidth limit", Some(BytesPerSecond),
        "Limits the traffic of all relayed connections; zero means unlimited."),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use kith_settings::{Sources, load};

    use super::*;

    #[test]
    fn every_setting_has_one_entry_with_a_matching_unit() {
        let settings = load(&Sources::default()).unwrap().explain();
        for setting in &settings {
            let key = setting.key;
            let entries = ENTRIES.iter().filter(|entry| entry.key == key).count();
            assert_eq!(entries, 1, "{key} needs one entry in {}", file!());
            let unit = entry(key).unit;
            assert_eq!(matches!(unit, Some(Bytes | BytesPerSecond)), setting.bytes, "{key}");
            assert_eq!(unit == Some(BytesPerSecond), key.contains("bytes_per_second"), "{key}");
            let is_number = setting.default.parse::<f64>().is_ok();
            assert!(unit.is_some() || !is_number || key.ends_with("port"), "{key} needs a unit");
        }
        assert_eq!(ENTRIES.len(), settings.len(), "an entry has no setting");
    }

    #[test]
    fn titles_are_distinct_and_summaries_are_one_sentence_without_a_range() {
        let mut titles = BTreeSet::new();
        for Entry { key, title, summary, .. } in ENTRIES {
            assert!(titles.insert(title), "{key}");
            assert!(summary.ends_with('.') && !summary.contains(". "), "{key}");
            assert!(!summary.split(' ').any(|word| word.parse::<f64>().is_ok()), "{key}");
        }
    }
}
