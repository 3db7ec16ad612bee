//! Reads and replaces the `.kithignore` at the top of a folder, as an editor would.

use std::io;
use std::path::{Path, PathBuf};

use kith_folders::filter::{OWN_DIRECTORY, RULES_BYTES_MAX, RULES_FILE, Rules};
use kith_os::{Dir, File, path_from, rename, unless_gone};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

const DRAFT: &[u8] = b"kithignore.new";
/// Of two saves of the same text, the second must find the first.
static SAVING: Mutex<()> = Mutex::new(());

pub struct RulesFile {
    path: PathBuf,
    root: Dir,
    own: Dir,
}

impl RulesFile {
    /// Fails if the folder's disk is not there, so that its rules never seem to be empty.
    pub fn open(path: &Path) -> io::Result<RulesFile> {
        let root = Dir::open(path, &Default::default())?;
        Ok(RulesFile { own: root.child(OWN_DIRECTORY.as_bytes())?, root, path: path.to_owned() })
    }

    /// A value that differs for each text.
    pub fn state(text: &str) -> String {
        data_encoding::HEXLOWER.encode(&Sha256::digest(text)[..16])
    }

    fn file(&self) -> io::Result<Option<File>> {
        match unless_gone(self.root.stat(RULES_FILE.as_bytes()))? {
            Some(meta) if !meta.is_file() => {
                Err(io::Error::other("it is a link or not a regular file"))
            }
            meta => meta.map(|_| self.root.open_file(RULES_FILE.as_bytes())).transpose(),
        }
    }

    /// Its text; empty if it does not exist.
    pub fn read(&self) -> io::Result<String> {
        let Some(file) = self.file()? else { return Ok(String::new()) };
        let bytes = file.read_at_most(RULES_BYTES_MAX + 1)?;
        Rules::parse(&bytes).map_err(io::Error::other)?;
        String::from_utf8(bytes).map_err(|_| io::Error::other("it is not in UTF-8"))
    }

    /// Replaces it in one step, if it still has this [`RulesFile::state`].
    pub fn replace(&self, state: &str, text: &str) -> io::Result<()> {
        Rules::parse(text.as_bytes()).map_err(io::Error::other)?;
        let _saving = SAVING.lock();
        unless_gone(self.own.remove_file(DRAFT))?;
        let draft = self.own.create_file(DRAFT)?;
        draft.write_at(text.as_bytes(), 0)?;
        let access = self.file()?.map_or_else(|| self.root.access_for_new(), |old| old.access())?;
        draft.set_access(&access, false)?;
        draft.sync_all()?;
        drop(draft);
        if RulesFile::state(&self.read()?) != state {
            self.own.remove_file(DRAFT)?;
            return Err(io::Error::other("it has changed since it was opened"));
        }
        let draft = self.path.join(OWN_DIRECTORY).join(&*path_from(DRAFT));
        rename::replace(&draft, &self.path.join(RULES_FILE))?;
        self.root.sync()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_save_replaces_only_the_text_that_was_read() {
        let dir = tempfile::tempdir().unwrap();
        assert!(RulesFile::open(dir.path()).is_err(), "the disk is not mounted");
        fs::create_dir(dir.path().join(OWN_DIRECTORY)).unwrap();
        let file = RulesFile::open(dir.path()).unwrap();
        let empty = RulesFile::state(&file.read().unwrap());
        file.replace(&empty, "*.log").unwrap();
        assert!(file.replace(&empty, "other").is_err());
        assert!(file.replace(&RulesFile::state("*.log"), "a\0b").is_err());
        file.replace(&RulesFile::state("*.log"), "*.tmp").unwrap();
        assert_eq!(fs::read(dir.path().join(RULES_FILE)).unwrap(), b"*.tmp");
        fs::write(dir.path().join(RULES_FILE), b"B\xfccher").unwrap();
        assert!(file.read().is_err(), "a save would spoil this rule");
    }
}
