//! The table of all settings: key, type and range, and whether a running daemon can apply a change.

use kith_mail::keys::MAILBOXES_MAX;
use kith_mail::onion::HOPS_MAX;
use kith_mail::seal::TTL_S_MAX;
use kith_mail::shards::BODY_BYTES_MAX;
use kith_mesh::record::{ADDRS_MAX, LABEL_BYTES_MAX, LINKS_MAX};
use kith_pieces::PIECE_BYTES_MIN;
use toml::Value;

use super::check::ValueType;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnReload {
    /// The change takes effect at once.
    Applied,
    /// The change takes effect after a restart.
    Restart,
}

#[derive(Debug)]
pub(super) struct SettingSpec {
    /// The full dotted key.
    pub key: &'static str,
    /// Type and range.
    pub kind: ValueType,
    /// What a reload does with a change of the setting.
    pub on_reload: OnReload,
}

impl SettingSpec {
    /// Checks a value that was given under the name `key`. Only the full key tolerates an ambiguous unit, because released
    /// versions did.
    pub fn accept(&self, key: &str, value: &Value) -> Result<Value, Option<String>> {
        match self.kind.ambiguous_unit(value) {
            Some(why) if is_alias(key) => Err(Some(why)),
            _ => self.kind.accept(value),
        }
    }
}

const fn row(key: &'static str, kind: ValueType, on_reload: OnReload) -> SettingSpec {
    SettingSpec { key, kind, on_reload }
}

const fn count(most: i64) -> ValueType {
    ValueType::Whole { least: 1, most }
}

const fn seconds(least: f64, most: f64) -> ValueType {
    ValueType::Seconds { least, most }
}

/// Bytes per second; 0 means no limit.
const RATE: ValueType = ValueType::Rate { most: 1_000_000_000_000 };
/// Disk space for letters of other nodes. The minimum holds a few dozen of the largest packets.
const KEPT_BYTES: ValueType = ValueType::Bytes { least: 1_048_576, most: 1_099_511_627_776 };

use OnReload::{Applied, Restart};
use ValueType::{Addresses, Bytes, Choice, Flag, Ids, Ip, Loopback, Path, Targets, Text, Whole};

/// All settings, in the order of `config/network/default.toml`.
#[rustfmt::skip]
pub(super) const ROWS: &[SettingSpec] = &[
    row("label", Text { least: 0, most: LABEL_BYTES_MAX }, Restart),
    row("tags", ValueType::Tags, Applied),
    row("network.name", Text { least: 1, most: 64 }, Restart),
    row("network.secret", ValueType::Secret { most: 256 }, Restart),
    row("network.member_list", ValueType::MemberList, Restart),
    row("network.period", ValueType::Period { least: 0.05, most: 3600.0 }, Applied),
    row("network.quiet", ValueType::Switch, Applied),
    row("network.low_power", Flag, Applied),
    row("network.trust", Choice(&["open", "pinned-only"]), Applied),
    row("network.allow", Ids { most: 4096 }, Applied),
    row("network.deny", Ids { most: 4096 }, Applied),
    row("network.key", Path, Restart),
    row("network.cert", Path, Restart),
    row("network.proxy", ValueType::Proxy, Applied),
    row("network.controller.d2", Flag, Restart),
    row("network.controller.peer_file_dump_interval", seconds(0.1, 3600.0), Applied),
    row("network.controller.incoming.max_conn_count", count(LINKS_MAX as i64), Applied),
    row("network.controller.incoming.max_simultaneous_conn_attempts", count(4096), Applied),
    row("network.controller.incoming.max_conn_per_address", count(1024), Applied),
    row("network.controller.outgoing.max_simultaneous_conn_attempts", count(1024), Applied),
    row("network.controller.outgoing.conn_attempts_per_second", count(10_000), Applied),
    row("network.controller.peers.max_conn_attempt", count(1000), Applied),
    row("network.controller.peers.conn_attempt_delay", seconds(0.01, 3600.0), Applied),
    row("network.controller.peers.conn_attempt_delay_max", seconds(0.01, 86_400.0), Applied),
    row("network.controller.peers.max_idle_count", count(65_536), Applied),
    row("network.controller.peers.max_banned_count", count(65_536), Applied),
    row("network.controller.peers.heartbeat_timeout", seconds(0.1, 600.0), Applied),
    row("network.controller.peers.heartbeat_period", seconds(0.05, 60.0), Applied),
    row("network.controller.listen.addr", Ip, Restart),
    row("network.controller.listen.port", Whole { least: 0, most: 65_535 }, Restart),
    row("network.controller.listen.advertise", Addresses { most: ADDRS_MAX }, Restart),
    row("network.controller.listen.router", Flag, Applied),
    row("network.controller.target.path", Path, Restart),
    row("network.controller.target.connect", Targets { most: 256 }, Restart),
    row("network.discovery.mdns", ValueType::Switch, Applied),
    row("network.discovery.global", ValueType::Switch, Applied),
    row("network.discovery.bootstrap", Targets { most: 8 }, Applied),
    row("network.discovery.inviter", ValueType::FirstContact, Applied),
    row("network.topology.mode", Choice(&["auto", "full", "partial"]), Applied),
    row("network.topology.degree", Whole { least: 4, most: 64 }, Applied),
    row("network.topology.max_conns", Whole { least: 8, most: 128 }, Applied),
    row("network.graph.nodes_max", count(65_536), Applied),
    row("network.graph.records_per_second", count(100_000), Applied),
    row("network.graph.forget_after", seconds(1.0, 31_536_000.0), Applied),
    row("network.link.handshake_timeout", seconds(0.1, 300.0), Applied),
    // The normal lane must hold at least one frame. The bulk lane must hold all blocks that are read for a peer at
    // once.
    row("network.link.normal_bytes_max", Bytes { least: 65_600, most: 67_108_864 }, Applied),
    row("network.link.bulk_bytes_max", Bytes { least: 1_048_576, most: 1_073_741_824 }, Applied),
    row("network.link.stalled_timeout", seconds(0.1, 300.0), Applied),
    row("network.link.compression", Flag, Applied),
    row("pieces.dir", Path, Restart),
    row("pieces.buffer_bytes_max", Bytes { least: PIECE_BYTES_MIN as i64, most: 1_073_741_824 }, Applied),
    row("pieces.upload_bytes_per_second", RATE, Applied),
    row("pieces.upload_bytes_per_second_per_peer", RATE, Applied),
    row("pieces.download_bytes_per_second", RATE, Applied),
    row("pieces.transfers_max", count(64), Applied),
    // Nodes keep at most 10,000 index entries of one holder.
    row("pieces.files_max", count(10_000), Applied),
    row("pieces.index_max", count(1_048_576), Applied),
    row("pieces.quota_bytes", Bytes { least: 0, most: 1_125_899_906_842_624 }, Applied),
    row("pieces.holding_bytes_max", Bytes { least: 0, most: 1_125_899_906_842_624 }, Applied),
    row("control.listen", Loopback, Restart),
    row("control.hermes_port", Whole { least: 0, most: 65_535 }, Restart),
    row("health.unsafe_after", seconds(1.0, 31_536_000.0), Applied),
    row("health.notify", Flag, Applied),
    row("log.format", Choice(&["text", "json"]), Applied),
    row("log.levels", ValueType::Levels { most: 1024 }, Applied),
    row("state.dir", Path, Restart),
    row("relay.volunteer", Flag, Restart),
    row("relay.packets_per_second", count(1_000_000), Applied),
    row("relay.packets_per_second_per_link", count(1_000_000), Applied),
    row("relay.mailbox", Flag, Restart),
    row("relay.kept_bytes_max", KEPT_BYTES, Applied),
    row("relay.kept_bytes_max_per_reader", KEPT_BYTES, Applied),
    row("relay.kept_letters_max_per_reader", count(1_000_000), Applied),
    // The last hop is the reader, so it is not counted here.
    row("mail.hops", Whole { least: 0, most: HOPS_MAX as i64 - 1 }, Applied),
    row("mail.direct_fallback", Choice(&["always", "ask", "never"]), Applied),
    row("mail.ttl", seconds(60.0, TTL_S_MAX as f64), Applied),
    row("mail.body_bytes_max", Bytes { least: 1, most: BODY_BYTES_MAX as i64 }, Applied),
    row("mail.outbox_letters_max", count(1_000_000), Applied),
    row("mail.keep_sent", Flag, Applied),
    row("mail.history_letters_max", Whole { least: 0, most: 1_000_000 }, Applied),
    row("mail.history_bytes_max", Bytes { least: BODY_BYTES_MAX as i64, most: 1_099_511_627_776 }, Applied),
    row("mail.inbox_letters_max", count(10_000_000), Applied),
    row("mail.inbox_bytes_max", Bytes { least: BODY_BYTES_MAX as i64, most: 1_099_511_627_776 }, Applied),
    row("mail.mailboxes", Whole { least: 0, most: MAILBOXES_MAX as i64 }, Applied),
    row("mail.files_dir", Path, Applied),
    row("mail.files_bytes_max", Bytes { least: 1, most: 1_099_511_627_776 }, Applied),
    row("mail.read_receipts", Flag, Applied),
    row("mail.requests_per_day", Whole { least: 0, most: 1_000_000 }, Applied),
    row("forward.offer", ValueType::Offers { most: 256 }, Applied),
    row("forward.open", ValueType::Forwards { most: 256 }, Applied),
    row("forward.resume_timeout", seconds(1.0, 604_800.0), Applied),
    row("forward.connections_max", Whole { least: 1, most: 10_000 }, Applied),
    row("carry.links_max", Whole { least: 0, most: 1024 }, Applied),
    row("carry.bytes_per_second", ValueType::Rate { most: 4_294_967_295 }, Applied),
];

/// Short names of everyday settings, each with its full key.
pub const ALIASES: &[(&str, &str)] = &[
    ("device_name", "label"),
    ("listen_port", "network.controller.listen.port"),
    ("download_dir", "pieces.dir"),
    ("download_quota", "pieces.quota_bytes"),
    ("holding_limit", "pieces.holding_bytes_max"),
    ("download_limit", "pieces.download_bytes_per_second"),
    ("upload_limit", "pieces.upload_bytes_per_second"),
    ("relay_limit", "carry.bytes_per_second"),
    ("local_discovery", "network.discovery.mdns"),
    ("global_discovery", "network.discovery.global"),
    ("log_level", "log.levels"),
];

const OLD_NAMES: &[(&str, &str)] =
    &[("network.controller.target.file", "network.controller.target.path")];

/// A name is suggested for a misspelt one if their similarity (0 to 1) is at least this.
const SIMILARITY_MIN: f64 = 0.6;
/// Maximum length of a name that is compared, in bytes. Comparing takes quadratic time, and no setting has a longer
/// name.
const COMPARED_BYTES_MAX: usize = 200;

pub(super) fn is_alias(key: &str) -> bool {
    ALIASES.iter().any(|(alias, _)| *alias == key)
}

/// The setting of a key, which may be an alias or an old name.
pub(super) fn find(key: &str) -> Option<&'static SettingSpec> {
    let mut names = ALIASES.iter().chain(OLD_NAMES);
    let key = names.find(|(name, _)| *name == key).map_or(key, |(_, full)| full);
    ROWS.iter().find(|row| row.key == key)
}

/// The names directly below a section, without duplicates; empty if there is no such section.
pub(super) fn section(key: &str) -> Vec<&'static str> {
    let below = |row: &SettingSpec| row.key.strip_prefix(key)?.strip_prefix('.')?.split('.').next();
    let mut names: Vec<_> = ROWS.iter().filter_map(below).collect();
    names.dedup();
    names
}

/// All suffixes of a key that start at one of its parts: `listen.port` and `port` for
/// `network.controller.listen.port`.
pub(super) fn ends(key: &str) -> impl Iterator<Item = &str> {
    let starts = key.match_indices('.').map(|(at, _)| at + 1);
    std::iter::once(0).chain(starts).map(|at| &key[at..])
}

/// The setting with the most similar key, if one is similar enough.
///
/// The last part counts as much as the whole key, because it says what the setting is about: `network.port`
/// suggests `network.controller.listen.port`, not `network.period`. A short key is compared with the ends
/// of the full keys.
pub(super) fn nearest(key: &str) -> Option<&'static str> {
    if key.len() > COMPARED_BYTES_MAX {
        return None;
    }
    let last = |key: &str| key.rfind('.').map_or(0, |at| at + 1);
    let alike = |spelled: &'static str| {
        let whole = ends(spelled).map(|end| strsim::normalized_damerau_levenshtein(key, end));
        let whole = whole.fold(0.0, f64::max);
        let (name, spelled) = (&key[last(key)..], &spelled[last(spelled)..]);
        let name = strsim::normalized_damerau_levenshtein(name, spelled);
        (whole.max(name) >= SIMILARITY_MIN).then_some(whole + name)
    };
    let today = ROWS.iter().map(|row| (row.key, row.key));
    let older = OLD_NAMES.iter().map(|(older, today)| (*today, *older));
    let aliases = ALIASES.iter().map(|(alias, _)| (*alias, *alias));
    let all =
        today.chain(older).chain(aliases).filter_map(|(key, spelled)| Some((key, alike(spelled)?)));
    all.reduce(|best, next| if next.1 > best.1 { next } else { best }).map(|(key, _)| key)
}

/// Compares `text` with the second text of each pair, and returns the first text of the most similar pair. `None` if no
/// pair is similar enough.
pub(super) fn nearest_of<'a>(
    text: &str,
    names: impl Iterator<Item = (&'a str, &'a str)>,
) -> Option<&'a str> {
    if text.len() > COMPARED_BYTES_MAX {
        return None;
    }
    let alike = |name: &str| strsim::normalized_damerau_levenshtein(text, name);
    names
        .map(|(whole, name)| (whole, alike(name)))
        .filter(|(_, alike)| *alike >= SIMILARITY_MIN)
        .reduce(|best, next| if next.1 > best.1 { next } else { best })
        .map(|(whole, _)| whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_keys_are_found() {
        for (wrong, right) in [
            ("network.controller.listen.prt", "network.controller.listen.port"),
            ("listen.prt", "network.controller.listen.port"),
            ("port", "network.controller.listen.port"),
            ("network.listen.port", "network.controller.listen.port"),
            ("lable", "label"),
            ("network.controller.target.files", "network.controller.target.path"),
            ("hearbeat_period", "network.controller.peers.heartbeat_period"),
            ("logs.format", "log.format"),
            ("network.port", "network.controller.listen.port"),
            ("network.mdns", "network.discovery.mdns"),
            ("network.sercet", "network.secret"),
            ("network.secret.x", "network.secret"),
            ("network_secret", "network.secret"),
        ] {
            assert_eq!(nearest(wrong), Some(right), "{wrong}");
        }
        assert_eq!(nearest("colour"), None);
        assert_eq!(nearest(&"x".repeat(100_000)), None);
    }

    #[test]
    fn a_section_names_what_is_in_it() {
        assert_eq!(section("network.controller.listen"), ["addr", "port", "advertise", "router"]);
        assert_eq!(section("log"), ["format", "levels"]);
        assert!(section("label").is_empty());
        assert!(section("net").is_empty());
    }

    #[test]
    fn the_older_spelling_of_the_target_is_known() {
        let row = find("network.controller.target.file").unwrap();
        assert_eq!(row.key, "network.controller.target.path");
    }
}
