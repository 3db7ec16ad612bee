//! A file or directory that a link offers, and reading it in chunks.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};

use kith_store::archive::ZipArchive;
use kith_store::folders::{HeldBack, IncompleteDatabase};
use kith_store::local_files;

/// The size of the chunks in which files are read.
const CHUNK_BYTES: u64 = 256 << 10;

/// Maximum length of [`Shared::held_back`].
const HELD_BACK_NAMED: usize = 16;

/// A file or directory that a link offers.
#[derive(Clone, Debug)]
pub struct Shared {
    /// The name of the download; a directory's ends with `.zip`.
    pub name: String,
    /// The size of the download when the link was made.
    pub bytes: u64,
    /// The first paths that stay on this device, each with the reason.
    pub held_back: Vec<String>,
    path: PathBuf,
    is_directory: bool,
    own: Vec<PathBuf>,
}

impl Shared {
    /// Checks that a path is a readable file or directory. `own`: the settings and keys of this user's nodes.
    pub fn new(given: &Path, own: &[PathBuf]) -> io::Result<Shared> {
        let path = kith_os::canonical(given)?;
        let name = given.file_name().or(path.file_name());
        let name = name.ok_or_else(|| io::Error::other("the root directory cannot be shared"))?;
        let is_directory = path.is_dir();
        let name = format!("{}{}", name.display(), if is_directory { ".zip" } else { "" });
        let shared =
            Shared { name, bytes: 0, held_back: Vec::new(), path, is_directory, own: own.into() };
        let mut held_back = Vec::new();
        let bytes = shared.open_noting(&mut held_back)?.bytes();
        Ok(Shared { bytes, held_back, ..shared })
    }

    /// Opens the current content. Fails if a symbolic link has replaced the path, because it could lead anywhere.
    pub(super) fn open(&self) -> io::Result<Source> {
        self.open_noting(&mut Vec::new())
    }

    fn open_noting(&self, held_back: &mut Vec<String>) -> io::Result<Source> {
        if kith_os::canonical(&self.path)? != self.path {
            return Err(io::Error::other("it has been replaced by a symbolic link"));
        }
        let mut rules = HeldBack::below(&self.path, &self.own)?;
        if self.is_directory {
            let archive = ZipArchive::without(&self.path, &mut |path, is_directory| {
                let why = rules.why(path, is_directory)?;
                let named = why.filter(|_| held_back.len() < HELD_BACK_NAMED);
                held_back.extend(named.map(|why| format!("{}: {why}", path.display())));
                Ok(why.is_some())
            })?;
            return Ok(Source::Archive(archive));
        }
        if !self.path.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        if IncompleteDatabase::at(&self.path).is_some() {
            let why =
                "it is a database whose latest changes are in its log; close its program first";
            return Err(io::Error::other(why));
        }
        let (file, bytes, version) = local_files::open(&self.path)?;
        Ok(Source::File { file, left: bytes, version })
    }
}

/// The content of one download.
pub(super) enum Source {
    File { file: File, left: u64, version: String },
    Archive(ZipArchive),
}

impl Source {
    /// The length of the download, before anything has been read.
    pub fn bytes(&self) -> u64 {
        match self {
            Source::File { left, .. } => *left,
            Source::Archive(archive) => archive.bytes(),
        }
    }

    /// The HTTP entity tag of a file. An archive has none, and does not support ranges.
    pub fn etag(&self) -> Option<String> {
        match self {
            Source::File { version, .. } => Some(format!("\"{version}\"")),
            Source::Archive(_) => None,
        }
    }

    /// Restricts a file to a range.
    pub fn select(&mut self, range: &Range<u64>) -> io::Result<()> {
        let Source::File { file, left, .. } = self else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        *left = range.end - range.start;
        file.seek(SeekFrom::Start(range.start)).map(drop)
    }

    /// The next chunk; `None` at the end. Fails if the file has changed, so that no mix of two versions is delivered.
    pub fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        match self {
            Source::Archive(archive) => archive.read(),
            Source::File { left: 0, .. } => Ok(None),
            Source::File { file, left, version } => {
                let mut chunk = vec![0; CHUNK_BYTES.min(*left) as usize];
                let read = file.read_exact(&mut chunk);
                if local_files::version(file)? != *version {
                    return Err(io::Error::other("the file changed during the download"));
                }
                *left -= chunk.len() as u64;
                read.map(|()| Some(chunk))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_file_that_changes_during_a_download_ends_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("film");
        fs::write(&path, vec![1; 300_000]).unwrap();
        let mut source = Shared::new(&path, &[]).unwrap().open().unwrap();
        assert!(source.read().unwrap().is_some());
        fs::write(&path, vec![2; 300_001]).unwrap();
        assert!(source.read().unwrap_err().to_string().contains("changed"));
    }

    #[test]
    fn a_link_that_replaces_the_file_is_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("film");
        fs::write(&path, "public").unwrap();
        fs::write(dir.path().join("key"), "private").unwrap();
        let shared = Shared::new(&path, &[]).unwrap();
        fs::remove_file(&path).unwrap();
        std::os::unix::fs::symlink("key", &path).unwrap();
        assert!(shared.open().is_err());
        assert_eq!(Shared::new(&path, &[]).unwrap().name, "film", "a link that the user names is");
    }
}
