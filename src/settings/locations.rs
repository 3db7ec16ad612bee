//! The default locations of settings and state.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf, absolute};

use kith_os::places;
use toml::Value;

use super::check::ValueType;
use super::files::profiles;
use super::layer::RawSetting;
use super::load::{Sources, load};
use super::sections::Settings;
use super::table::find;

/// The files with a node's key and address book. One of them is enough for a directory to count as a state directory,
/// because the key may be in another directory.
const STATE_FILES: [&str; 2] = ["identity.key", "kith.redb"];
/// System directories. A configuration directory directly inside one of them belongs to a service or container, whose
/// state is elsewhere.
const SYSTEM: [&str; 2] = ["/", "/etc"];
/// Services and containers keep their state below this directory. They have no home that a user would look in.
const SERVICE_STATE: &str = "/var/lib";

/// The state directory as an absolute path; `None` keeps state in memory only.
///
/// - The setting `state.dir` has precedence.
/// - With a configuration directory: `profiles/<profile>` beside that directory (`profiles/default` without a profile).
///   Version 0.1.0 created this path in the working directory instead. The older directory is still used if only
///   it contains state.
/// - With only a profile: `$XDG_DATA_HOME/kith/<profile>`, or `$HOME/.local/share/kith/<profile>` if `$XDG_DATA_HOME`
///   is not an absolute path. If `$HOME` is not an absolute path either, in memory.
/// - Otherwise in memory.
pub fn state_dir(explicit: &Path, sources: &Sources) -> Option<PathBuf> {
    if !explicit.is_empty() {
        return Some(absolute(explicit).unwrap_or_else(|_| explicit.to_path_buf()));
    }
    match (&sources.config_dir, &sources.profile) {
        (Some(_), _) => Some(Start::of(sources).find(&default_dir(sources), holds_state)),
        (None, Some(profile)) => Some(data_dir(&sources.env)?.join(profile)),
        (None, None) => None,
    }
}

/// A state directory that version 0.1.0 created in the working directory. It is ignored, because `used` has state, too.
/// None if there is no such directory.
pub(super) fn unused_state(explicit: &Path, sources: &Sources, used: &Path) -> Option<PathBuf> {
    if !explicit.is_empty() || sources.config_dir.is_none() {
        return None;
    }
    let other = Start::of(sources).here.join(default_dir(sources));
    let another =
        holds_state(&other) && kith_os::canonical(&other).ok() != kith_os::canonical(used).ok();
    another.then_some(other)
}

/// The state directory of a profile, relative to the base of [`Start`].
fn default_dir(sources: &Sources) -> PathBuf {
    Path::new("profiles").join(sources.profile.as_deref().unwrap_or("default"))
}

fn holds_state(dir: &Path) -> bool {
    STATE_FILES.iter().any(|name| dir.join(name).exists())
}

/// Where profiles without a configuration directory keep their state: `kith` in the user's data directory
/// (XDG Base Directory Specification, which ignores relative paths).
pub fn data_dir(environment: &[(String, OsString)]) -> Option<PathBuf> {
    places::data_dir(environment)
}

/// The user's own configuration directory, which may not exist: `kith` in the directory for user settings. It contains
/// `network/default.toml` and `network/<profile>.toml` like any configuration directory.
pub fn config_home(environment: &[(String, OsString)]) -> Option<PathBuf> {
    places::config_dir(environment)
}

/// The download directory: `pieces.dir`, or else `mail.files_dir`, or else a default. It is absolute, because transfers
/// outlive the daemon and its working directory.
#[derive(Clone, Debug)]
pub struct DownloadDir {
    configured: Option<PathBuf>,
    default: Option<PathBuf>,
}

impl DownloadDir {
    /// `default`: the [`default_download_dir`], if the node has a state directory.
    pub fn new(default: Option<PathBuf>, settings: &Settings) -> DownloadDir {
        let mut dir = DownloadDir { configured: None, default };
        dir.configure(settings);
        dir
    }

    /// Follows changed settings.
    pub fn configure(&mut self, settings: &Settings) {
        // An empty path has no absolute form.
        let named = [&settings.pieces.dir, &settings.mail.files_dir];
        self.configured = named.into_iter().find_map(|dir| absolute(dir).ok());
    }

    /// The directory, if there is one.
    pub fn path(&self) -> Option<PathBuf> {
        self.configured.as_ref().or(self.default.as_ref()).cloned()
    }
}

/// The download directory of a node whose settings name none: that of the user's desktop, or `~/Downloads`.
///
/// A service or container uses `STATE-downloads` beside its state directory, if that was created for it. Otherwise
/// the state directory is the only lasting place that it can write to.
pub fn default_download_dir(state: &Path, environment: &[(String, OsString)]) -> PathBuf {
    let state = absolute(state).unwrap_or_else(|_| state.to_path_buf());
    let is_personal = |home: &PathBuf| {
        let in_service_state = state.starts_with(SERVICE_STATE) && !state.starts_with(home);
        home.parent().is_some() && home.is_dir() && !home.starts_with(&state) && !in_service_state
    };
    if let Some(home) = places::home(environment).filter(is_personal) {
        return desktop_downloads(&home, environment).unwrap_or_else(|| home.join("Downloads"));
    }
    let mut name = state.file_name().unwrap_or_default().to_owned();
    name.push("-downloads");
    let beside = state.with_file_name(name);
    if beside.is_dir() { beside } else { state.join("received") }
}

/// The directory that `user-dirs.dirs` names, as in `XDG_DOWNLOAD_DIR="$HOME/Téléchargements"`. The
/// home itself means that the user has disabled it.
fn desktop_downloads(home: &Path, environment: &[(String, OsString)]) -> Option<PathBuf> {
    let file = places::config_dir(environment)?.with_file_name("user-dirs.dirs");
    let text = std::fs::read_to_string(file).ok()?;
    let mut lines = text.lines().rev();
    let value = lines.find_map(|line| line.trim().strip_circumfix("XDG_DOWNLOAD_DIR=\"", '"'))?;
    let dir = value.strip_prefix("$HOME/").map_or_else(|| value.into(), |below| home.join(below));
    (dir != home && dir.is_absolute() && dir.is_dir()).then_some(dir)
}

/// The canonical path of a directory, or its absolute path if the directory does not exist.
fn canonical(dir: &Path) -> PathBuf {
    kith_os::canonical(dir).or_else(|_| absolute(dir)).unwrap_or_else(|_| dir.to_path_buf())
}

/// Base directories for relative paths that are not from the command line.
struct Start {
    /// The directory that contains the configuration directory, or the user's home for the user's own
    /// settings. It does not depend on the working directory.
    base: PathBuf,
    /// The working directory, which version 0.1.0 used.
    here: PathBuf,
}

impl Start {
    fn of(sources: &Sources) -> Start {
        let base = base(sources).or_else(|| std::env::current_dir().ok()).unwrap_or_default();
        Start { here: sources.working_dir.clone().unwrap_or_else(|| base.clone()), base }
    }

    /// Resolves a path against the base. Uses the working directory if the path exists only there.
    fn find(&self, path: &Path, there: fn(&Path) -> bool) -> PathBuf {
        let (usual, older) = (self.base.join(path), self.here.join(path));
        if !there(&usual) && there(&older) { older } else { usual }
    }
}

fn base(sources: &Sources) -> Option<PathBuf> {
    match &sources.config_dir {
        Some(config) => beside(config),
        None => places::home(&sources.env),
    }
}

/// The parent of a configuration directory; `None` if the parent is a system directory.
fn beside(config: &Path) -> Option<PathBuf> {
    let above = |config: PathBuf| config.parent().map(Path::to_path_buf);
    let system = |above: &PathBuf| SYSTEM.iter().any(|dir| above == Path::new(dir));
    let named = above(absolute(config).ok()?)?;
    let above = above(canonical(config))?;
    (!system(&named) && !system(&above)).then_some(above)
}

/// Makes relative paths in entries of files absolute. A path stays as written if the result is not UTF-8.
pub(super) fn make_absolute(entries: &mut [RawSetting], sources: &Sources) {
    let start = Start::of(sources);
    for entry in entries {
        let Some(row) = find(&entry.key).filter(|row| matches!(row.kind, ValueType::Path)) else {
            continue;
        };
        let Some(text) = entry.value.as_str() else { continue };
        // `~` and `$HOME` make a path absolute.
        if text.is_empty() || text.starts_with(['~', '$']) {
            continue;
        }
        let there = if row.key == "state.dir" { holds_state } else { Path::exists };
        if let Some(path) = start.find(Path::new(text), there).to_str() {
            entry.value = Value::from(path);
        }
    }
}

/// The form in which a path is written into a settings file: relative to the base if possible, so that the path stays
/// right when the base is moved.
pub fn in_settings(path: &Path, sources: &Sources) -> PathBuf {
    let path = canonical(path);
    let short = base(sources).and_then(|base| Some(path.strip_prefix(base).ok()?.to_path_buf()));
    short.unwrap_or(path)
}

/// The path by which verbs find a node that runs with a configuration directory. It is the file of the node's profile,
/// even if there is no such file.
pub fn known_by(sources: &Sources) -> Option<PathBuf> {
    let profile = sources.profile.as_deref().unwrap_or("default");
    let config = sources.config_dir.as_deref()?;
    Some(canonical(config).join("network").join(format!("{profile}.toml")))
}

/// Another valid profile in the same configuration directory that has `addr` as a target.
pub fn profile_that_joins(own: &Sources, addr: SocketAddr) -> Option<String> {
    let all = profiles(&own.config_dir.as_ref()?.join("network"));
    // In a directory with hundreds of profiles, reading them all would take seconds.
    let mut others = all.into_iter().filter(|name| own.profile.as_ref() != Some(name)).take(4);
    others.find(|name| {
        let profile = Some(name.clone());
        let sources = Sources { profile, flags: Vec::new(), sets: Vec::new(), ..own.clone() };
        load(&sources).is_ok_and(|loaded| loaded.targets.contains(&addr.to_string()))
    })
}

/// The listening ports of all profiles in a configuration directory. Skips unreadable profiles.
pub fn ports(config: &Path) -> BTreeSet<u16> {
    let network = config.join("network");
    let plain = network.join("default.toml").exists().then_some(None);
    let all = profiles(&network).into_iter().map(Some).chain(plain);
    let port = |profile| {
        let (config_dir, working_dir) = (Some(config.to_path_buf()), std::env::current_dir().ok());
        let loaded = load(&Sources { config_dir, profile, working_dir, ..Sources::default() });
        Some(loaded.ok()?.settings.network.controller.listen.port)
    };
    all.filter_map(port).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn the_state_directory_follows_how_the_daemon_was_started() {
        let xdg = ("XDG_DATA_HOME", "/data");
        let home = ("HOME", "/home/bob");
        let here = std::env::current_dir().unwrap();
        let here = |path: &str| here.join(path).to_str().unwrap().to_owned();
        for (explicit, config, profile, env, expected) in [
            ("/x", Some("config"), Some("bob"), vec![home], Some("/x".into())),
            ("x", None, None, vec![], Some(here("x"))),
            ("", Some("config"), Some("bob"), vec![xdg], Some(here("profiles/bob"))),
            ("", Some("/srv/a/net/"), Some("bob"), vec![xdg], Some("/srv/a/profiles/bob".into())),
            // Services and containers.
            ("", Some("/etc/kith"), None, vec![], Some(here("profiles/default"))),
            ("", Some("/config"), None, vec![], Some(here("profiles/default"))),
            ("", None, Some("bob"), vec![xdg, home], Some("/data/kith/bob".into())),
            ("", None, Some("bob"), vec![home], Some("/home/bob/.local/share/kith/bob".into())),
            (
                "",
                None,
                Some("bob"),
                vec![("XDG_DATA_HOME", "data"), home],
                Some("/home/bob/.local/share/kith/bob".into()),
            ),
            ("", None, Some("bob"), vec![], None),
            ("", None, None, vec![xdg, home], None),
        ] {
            let sources = Sources {
                config_dir: config.map(PathBuf::from),
                profile: profile.map(String::from),
                env: env.iter().map(|(name, text)| (name.to_string(), text.into())).collect(),
                ..Sources::default()
            };
            let found = state_dir(Path::new(explicit), &sources);
            assert_eq!(found, expected.map(PathBuf::from), "{explicit} {config:?} {profile:?}");
        }
    }

    #[test]
    fn a_users_settings_are_where_other_programs_have_them() {
        let env = |all: &[(&str, &str)]| -> Vec<(String, OsString)> {
            all.iter().map(|(name, text)| (name.to_string(), text.into())).collect()
        };
        let home = ("HOME", "/home/bob");
        for (all, expected) in [
            (&[home][..], Some("/home/bob/.config/kith")),
            (&[home, ("XDG_CONFIG_HOME", "/c")], Some("/c/kith")),
            (&[home, ("XDG_CONFIG_HOME", "c")], Some("/home/bob/.config/kith")),
            (&[], None),
        ] {
            assert_eq!(config_home(&env(all)), expected.map(PathBuf::from));
        }
    }

    #[test]
    fn every_way_to_name_a_directory_leads_to_the_same_node() {
        let tmp = tempfile::tempdir().unwrap();
        let top = tmp.path().canonicalize().unwrap();
        fs::create_dir_all(top.join("a/net/network")).unwrap();
        symlink(top.join("a/net"), top.join("link")).unwrap();
        for config in ["a/net", "a/net/", "a/net/.", "a/../a/net", "a/net/network/..", "link"] {
            let config_dir = Some(tmp.path().join(config));
            let sources = Sources { config_dir, profile: Some("bob".into()), ..Sources::default() };
            assert_eq!(state_dir(Path::new(""), &sources), Some(top.join("a/profiles/bob")));
            assert_eq!(known_by(&sources), Some(top.join("a/net/network/bob.toml")), "{config}");
        }
    }

    #[test]
    fn state_that_an_older_version_made_in_the_working_directory_is_found() {
        let tmp = tempfile::tempdir().unwrap();
        let start = Start { base: tmp.path().join("base"), here: tmp.path().join("here") };
        let find = || start.find(Path::new("profiles/bob"), holds_state);
        let (usual, older) = (start.base.join("profiles/bob"), start.here.join("profiles/bob"));
        assert_eq!(find(), usual);
        fs::create_dir_all(&older).unwrap();
        assert_eq!(find(), usual, "an empty directory is no state");
        fs::write(older.join("identity.key"), "").unwrap();
        assert_eq!(find(), older);
        fs::create_dir_all(&usual).unwrap();
        assert_eq!(find(), older);
        fs::write(usual.join("kith.redb"), "").unwrap();
        assert_eq!(find(), usual, "both");
    }

    #[test]
    fn paths_in_files_start_beside_the_configuration_directory() {
        let tmp = tempfile::tempdir().unwrap();
        let top = tmp.path().canonicalize().unwrap();
        fs::create_dir_all(top.join("net/network")).unwrap();
        let text = "[network]\nkey = \"k.pem\"\n[pieces]\ndir = \"/srv\"\n[state]\ndir = \"s\"\n";
        fs::write(top.join("net/network/bob.toml"), text).unwrap();
        let config_dir = Some(top.join("net"));
        let sets = vec!["network.cert=c.pem".into()];
        let sources =
            Sources { config_dir, profile: Some("bob".into()), sets, ..Sources::default() };
        let loaded = load(&sources).unwrap();
        assert_eq!(loaded.settings.network.key, top.join("k.pem"));
        assert_eq!(loaded.settings.pieces.dir, Path::new("/srv"));
        assert_eq!(loaded.settings.network.cert, Path::new("c.pem"), "as typed");
        assert_eq!(loaded.state_dir, Some(top.join("s")));

        // A person can also write the file that the page in the browser writes.
        fs::create_dir(top.join("s")).unwrap();
        fs::write(top.join("s/settings.toml"), "pieces.dir = \"got\"").unwrap();
        assert_eq!(load(&sources).unwrap().settings.pieces.dir, top.join("got"));
    }

    #[test]
    fn a_path_written_into_settings_moves_with_them() {
        let written = |config: Option<&str>, path: &str| {
            let env = vec![("HOME".into(), "/home/bob".into())];
            let config_dir = config.map(Into::into);
            in_settings(Path::new(path), &Sources { config_dir, env, ..Sources::default() })
        };
        for (config, path, expected) in [
            (Some("/srv/a/net"), "/srv/a/net/peers/a.json", "net/peers/a.json"),
            (Some("/srv/a/net"), "/srv/b", "/srv/b"),
            (Some("/etc/kith"), "/etc/kith/peers/a.json", "/etc/kith/peers/a.json"),
            (None, "/home/bob/.config/kith/peers/a.json", ".config/kith/peers/a.json"),
        ] {
            assert_eq!(written(config, path), Path::new(expected), "{config:?}");
        }
    }

    #[test]
    fn ports_in_use_are_read_from_all_profiles() {
        let tmp = tempfile::tempdir().unwrap();
        assert!(ports(tmp.path()).is_empty());
        fs::create_dir(tmp.path().join("network")).unwrap();
        for (name, text) in [
            ("a", "[network.controller.listen]\nport = 8090"),
            ("b", "\"network.controller.listen.port\" = 8091"),
            ("c", ""),
            ("wrong", "port = 1"),
        ] {
            fs::write(tmp.path().join(format!("network/{name}.toml")), text).unwrap();
        }
        assert_eq!(ports(tmp.path()).into_iter().collect::<Vec<_>>(), [8090, 8091, 8100]);
    }

    #[test]
    fn the_download_directory_follows_the_settings_and_returns_to_its_default() {
        let mut settings = Settings::default();
        settings.mail.files_dir = "/files".into();
        let mut dir = DownloadDir::new(Some("/default".into()), &settings);
        assert_eq!(dir.path(), Some("/files".into()));
        settings.pieces.dir = "/pieces".into();
        dir.configure(&settings);
        assert_eq!(dir.path(), Some("/pieces".into()));
        dir.configure(&Settings::default());
        assert_eq!(dir.path(), Some("/default".into()));
    }

    #[test]
    fn downloads_go_where_the_desktop_has_them() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        for dir in [".config", "Téléchargements"] {
            std::fs::create_dir(home.join(dir)).unwrap();
        }
        let environment = [(places::HOME_VARIABLE.into(), home.into())];
        for (value, expected) in [
            ("$HOME/Téléchargements", "Téléchargements"),
            (&format!("{}/Téléchargements", home.display()), "Téléchargements"),
            ("$HOME/", "Downloads"),
            ("$HOME/deleted", "Downloads"),
        ] {
            let text = format!("# XDG_DOWNLOAD_DIR=\"/\"\nXDG_DOWNLOAD_DIR=\"{value}\"\r\n");
            std::fs::write(home.join(".config/user-dirs.dirs"), text).unwrap();
            let found = default_download_dir(&home.join("state"), &environment);
            assert_eq!(found, home.join(expected), "{value}");
        }
    }

    #[test]
    fn downloads_go_to_the_users_home_and_a_service_keeps_a_lasting_place() {
        let top = tempfile::tempdir().unwrap();
        let (home, state) = (top.path().join("me"), top.path().join("state"));
        fs::create_dir(&home).unwrap();
        fs::create_dir(&state).unwrap();
        let with_home = |state: &Path, home: &Path| {
            default_download_dir(state, &[(places::HOME_VARIABLE.into(), home.into())])
        };
        assert_eq!(with_home(&state, &home), home.join("Downloads"));
        assert_eq!(with_home(&home.join("profiles/alice"), &home), home.join("Downloads"));
        for unusable in [&state, &top.path().join("missing"), Path::new("/")] {
            assert_eq!(with_home(&state, unusable), state.join("received"), "{unusable:?}");
        }
        let container = Path::new(SERVICE_STATE).join("kith-test");
        assert_eq!(with_home(&container, &home), container.join("received"));
        fs::create_dir(top.path().join("state-downloads")).unwrap();
        assert_eq!(default_download_dir(&state, &[]), top.path().join("state-downloads"));
    }
}
