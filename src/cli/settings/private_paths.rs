//! Finds kith's own files, for the daemon and for a link that a command serves itself.

use std::path::{Path, PathBuf};

use kith_settings::{Loaded, Sources, config_home, data_dir};

/// What no folder may sync or overwrite, and no share may contain: the state, configuration and
/// keys of this node, and of the user's other profiles.
pub(crate) fn private_paths(
    sources: &Sources,
    loaded: &Loaded,
    state: Option<&Path>,
) -> Vec<PathBuf> {
    let network = &loaded.settings.network;
    let own =
        [state.map(Path::to_owned), sources.config_dir.as_ref().map(|dir| dir.join("network"))];
    let usual = [config_home(&sources.env), data_dir(&sources.env)];
    let files =
        [network.key.clone(), network.cert.clone()].into_iter().chain(loaded.files.iter().cloned());
    let all =
        own.into_iter().chain(usual).flatten().chain(files).chain(kith_store::runtime::roots());
    // An empty path is a setting that is not used, and has no absolute form.
    all.filter_map(|path| std::path::absolute(path).ok()).collect()
}
