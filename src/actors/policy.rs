//! Makes the policies of the cores from the settings.

use kith_mesh::trust::TrustRules;
use kith_mesh::{failure_detector, peers, topology};
use kith_settings::{Loaded, Settings, Trust};
use kith_store::pieces::StoreLimits;
use kith_streams::forwarder;

use super::messages::SettingRow;

/// Number of file descriptors that forwarded connections leave for everything else.
const FILES_RESERVED: u64 = 1024;

fn size(n: u32) -> usize {
    usize::try_from(n).unwrap_or(usize::MAX)
}

pub fn peers(settings: &Settings) -> peers::Policy {
    let network = &settings.network;
    peers::Policy {
        rules: TrustRules {
            pinned_only: network.trust == Trust::PinnedOnly,
            allow: network.allow.iter().copied().collect(),
            deny: network.deny.iter().copied().collect(),
            secret: !network.secret.expose().is_empty(),
        },
        incoming: network.controller.incoming,
        outgoing: network.controller.outgoing,
        peers: network.controller.peers.known,
        plan: network.topology,
        proxy: network.proxy.get().cloned(),
        low_power: network.low_power,
        forget_after: network.graph.forget_after,
    }
}

pub fn discovery(settings: &Settings) -> kith_discovery::Policy {
    let network = &settings.network;
    kith_discovery::Policy {
        choice: network.discovery.global.choice(),
        hosts: network.discovery.bootstrap.clone(),
        // The settings allow only a valid text or an empty one.
        first_contact: network.discovery.inviter.expose().parse().ok(),
        has_proxy: network.proxy.get().is_some(),
        low_power: network.low_power,
    }
}

pub fn heartbeats(settings: &Settings) -> failure_detector::Policy {
    let network = &settings.network;
    failure_detector::Policy { low_power: network.low_power, ..network.controller.peers.heartbeats }
}

pub fn topology(settings: &Settings) -> topology::Policy {
    let network = &settings.network;
    let degree = network.controller.incoming.links_max;
    topology::Policy {
        period: network.period.fixed(),
        quiet: network.is_quiet(),
        limits: network.graph,
        degree_max: u16::try_from(degree).unwrap_or(u16::MAX),
        plan: network.topology,
        carries: settings.carry.links_max > 0,
        low_power: network.low_power,
    }
}

pub fn forwarder(settings: &Settings) -> forwarder::Policy {
    // Each connection takes a file descriptor, and links, databases and folders must not run out of them.
    let files = kith_os::limits::open_files();
    let spare = usize::try_from(files - FILES_RESERVED.min(files / 2)).unwrap_or(usize::MAX);
    forwarder::Policy {
        offers: settings.forward.offer.clone(),
        carried_max: size(settings.carry.links_max),
        connections_max: size(settings.forward.connections_max).min(spare),
        resume_timeout: settings.forward.resume_timeout,
    }
}

pub fn mail(settings: &Settings) -> kith_mail::event::Policy {
    kith_mail::event::Policy { relay: settings.relay.packets, letters: settings.mail.letters }
}

/// The limits for letters on disk.
pub fn letters(settings: &Settings) -> kith_mail::rows::MailLimits {
    kith_mail::rows::MailLimits { own: settings.mail.stored, kept: settings.relay.kept }
}

pub fn files(settings: &Settings) -> StoreLimits {
    let files_max = settings.pieces.exchange.files_max;
    StoreLimits { files_max, quota_bytes: settings.pieces.quota_bytes, ..StoreLimits::default() }
}

/// The settings in force, for display.
pub fn setting_rows(loaded: &Loaded) -> Vec<SettingRow> {
    let row = |line: kith_settings::SettingLine| SettingRow {
        key: line.key.to_owned(),
        value: serde_json::to_value(&line.value).unwrap_or_default(),
        origin: line.origin,
    };
    loaded.describe(true).into_iter().map(row).collect()
}
