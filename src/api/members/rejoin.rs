//! Finds the settings by which a node that has left gets back into its network.

use std::path::Path;

use kith_settings::{ExplainedSetting, read_targets};

use super::shapes::Rejoin;
use crate::settings::shapes::SettingOrigin;

/// Examines the settings of the next start. Blocks, because it may read the file with the addresses to dial.
pub(crate) fn rejoin(settings: &[ExplainedSetting]) -> Rejoin {
    let changed = || settings.iter().filter(|setting| setting.value != setting.default);
    let dials = changed()
        .filter(|setting| makes_it_dial(setting))
        .map(|setting| SettingOrigin { key: setting.key.into(), origin: setting.origin.clone() });
    let secret = changed().find(|setting| setting.key == "network.secret");
    Rejoin { dials: dials.collect(), secret_origin: secret.map(|setting| setting.origin.clone()) }
}

/// Whether a setting that differs from its default makes the node dial others.
fn makes_it_dial(setting: &ExplainedSetting) -> bool {
    match setting.key {
        "network.controller.target.connect" | "network.discovery.mdns" => true,
        // A file that cannot be read now may have addresses at the next start.
        "network.controller.target.path" => {
            !read_targets(Path::new(&setting.value), &setting.origin)
                .is_ok_and(|addresses| addresses.is_empty())
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use kith_settings::{Sources, load};

    use super::*;

    fn with(set: &str) -> Rejoin {
        let sources = Sources { sets: vec![set.into()], ..Sources::default() };
        rejoin(&load(&sources).unwrap().explain())
    }

    #[test]
    fn each_way_back_is_named_with_its_origin() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("peers.json");
        let file = format!("network.controller.target.path={}", path.display());
        std::fs::write(&path, "[]").unwrap();
        assert_eq!(with(&file), Rejoin { dials: Vec::new(), secret_origin: None });
        std::fs::write(&path, "[\"a:1\"]").unwrap();
        for set in
            [&file, "network.controller.target.connect=[\"a:1\"]", "network.discovery.mdns=true"]
        {
            let key = set.split_once('=').unwrap().0.into();
            assert_eq!(with(set).dials, [SettingOrigin { key, origin: "-s".into() }]);
        }
        assert_eq!(with("network.secret=x").secret_origin.as_deref(), Some("-s"));
    }
}
