//! Reads and replaces a node's configuration file.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use kith_os::program::host_name;
use kith_os::{File, Meta, access, canonical, private, rename};
use kith_settings::{Loaded, Sources, edit, load};
use kith_store::book_db::BOOK_FILE;
use kith_text::escape_to;
use kith_text::program::PROGRAM;
use kith_text::typed::decode;
use toml::Value;

use super::daemon;
use super::error::{CliError, Exit};
use super::output::print_note;
use super::own_node::OwnNode;

/// Maximum width of a path, in columns.
const PATH_COLUMNS_MAX: usize = 4096;

/// Changes to a configuration file, which are validated before they are written.
pub struct Draft<'a> {
    node: &'a OwnNode,
    text: String,
    has_secret: bool,
}

impl<'a> Draft<'a> {
    /// Starts from the node's file, or from the text of a new one.
    pub fn open(node: &'a OwnNode) -> Result<Draft<'a>, CliError> {
        let text = content(&node.file)?.unwrap_or_else(|| new_text(node));
        Ok(Draft { node, text, has_secret: false })
    }

    /// Sets the setting with this full key.
    pub fn set(&mut self, key: &str, value: &Value) -> Result<(), CliError> {
        self.text = edit::set(&self.text, key, value)
            .map_err(|error| unwritten(&self.node.file, &error))?;
        self.has_secret |= edit::is_secret(key);
        Ok(())
    }

    /// Removes a key. Returns whether the file had it.
    pub fn unset(&mut self, key: &str) -> Result<bool, CliError> {
        let edited =
            edit::unset(&self.text, key).map_err(|error| unwritten(&self.node.file, &error))?;
        Ok(edited.map(|text| self.text = text).is_some())
    }

    /// Writes the file and returns the new settings. An invalid draft is written only if it has fewer errors than the
    /// file, so that errors can be fixed one at a time; the result is then `None`.
    pub fn save(self) -> Result<Option<Loaded>, CliError> {
        let sources = self.node.flags.sources();
        let errors_before = load(&sources).err().map_or(0, |problems| problems.0.len());
        let draft = Some((self.node.file.clone(), self.text.clone()));
        let after = match load(&Sources { draft, ..sources }) {
            Err(problems) if problems.0.len() >= errors_before => {
                let why = problems.0.iter().map(ToString::to_string).collect();
                return Err(
                    CliError::usage("invalid setting; nothing was changed", "", "").because(why)
                );
            }
            after => after,
        };
        replace(&self.node.file, &self.text, self.has_secret)?;
        if self.has_secret && self.node.environment.is_some() {
            self.let_service_read().map_err(|error| unwritten(&self.node.file, &error))?;
        }
        for problem in after.as_ref().err().into_iter().flat_map(|problems| &problems.0) {
            print_note(&format!("warning: saved, but another error remains: {problem}"));
        }
        Ok(after.ok())
    }

    /// Gives a file that only its owner can read to the user of the system service.
    fn let_service_read(&self) -> io::Result<()> {
        let state = daemon::state_dir(&self.node.flags).map(|dir| Meta::of_target(&dir));
        let Some(state) = kith_os::unless_gone(state.transpose())?.flatten() else {
            return Ok(());
        };
        let file = File::from(fs::File::open(&self.node.file)?);
        if file.meta()?.mode & 0o077 == 0 { file.set_owner(&state) } else { Ok(()) }
    }
}

/// The start of a new file. A user's new node is named after the host, because its profile has the same name on all
/// machines.
pub fn new_text(node: &OwnNode) -> String {
    let mut text =
        format!("# Settings of this node. {PROGRAM} config --origin also shows the defaults.\n");
    let has_run = daemon::state_dir(&node.flags).is_some_and(|dir| dir.join(BOOK_FILE).exists());
    if let Some(host) = host_name().filter(|_| !has_run) {
        text += &format!("\n# The name that others see.\nlabel = {}\n", Value::from(host));
    }
    text
}

/// A path, escaped for a terminal.
pub fn shown(path: &Path) -> String {
    escape_to(&path.to_string_lossy(), PATH_COLUMNS_MAX)
}

/// The error for a file that cannot be changed.
pub fn unwritten(path: &Path, error: &dyn std::fmt::Display) -> CliError {
    let why = format!("{}: {error}", path.display());
    CliError::new(Exit::Failed, "cannot write the configuration", why, "")
}

/// The content of a file; `None` if it does not exist.
pub fn content(path: &Path) -> Result<Option<String>, CliError> {
    match fs::read(path) {
        Ok(bytes) => decode(&bytes).map(Some).map_err(|error| unwritten(path, &error)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(unwritten(path, &error)),
    }
}

/// Replaces a file atomically and keeps its permissions. But if all users had access and the new text contains a
/// secret, only the owner keeps access.
pub fn replace(path: &Path, text: &str, secret: bool) -> Result<(), CliError> {
    let write = || -> io::Result<()> {
        // Follows a symbolic link instead of replacing it.
        let path = canonical(path).unwrap_or_else(|_| path.into());
        let dir = path.parent().unwrap_or(Path::new("."));
        let closed = if secret { 0o700 } else { 0o755 };
        access::create_dir_all(dir, closed)?;
        let old = Meta::of_target(&path).ok();
        let mode = old.as_ref().map_or(0o644, |old| old.mode & 0o777);
        let mode = if secret && mode & 0o007 != 0 { 0o600 } else { mode };
        let new = path.with_extension("new");
        match fs::remove_file(&new) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let file = File::from(private::create_new(&new)?);
        file.write_at(text.as_bytes(), 0)?;
        if let Some(old) = old {
            file.set_owner(&old)?;
        }
        file.set_mode(mode)?;
        file.sync_all()?;
        drop(file);
        rename::replace(&new, &path)
    };
    write().map_err(|error| unwritten(path, &error))
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    use super::*;

    #[test]
    fn a_file_with_a_secret_is_closed_to_others() {
        let dir = tempfile::tempdir().unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().mode() & 0o777;
        let (new, open, group) =
            (dir.path().join("a/b/new"), dir.path().join("open"), dir.path().join("group"));
        for (path, old, secret, expected) in [
            (&new, None, true, 0o600),
            (&open, Some(0o644), false, 0o644),
            (&open, Some(0o644), true, 0o600),
            // A group that was chosen explicitly keeps access.
            (&group, Some(0o640), true, 0o640),
        ] {
            if let Some(old) = old {
                fs::write(path, "old").unwrap();
                fs::set_permissions(path, Permissions::from_mode(old)).unwrap();
            }
            assert_eq!(replace(path, "new", secret), Ok(()));
            assert_eq!((mode(path), fs::read_to_string(path).unwrap()), (expected, "new".into()));
        }
        assert_eq!(mode(&dir.path().join("a")), 0o700);
    }
}
