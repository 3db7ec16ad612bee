//! Makes a zip archive of a directory. Each chunk of the archive is made when a reader needs it.
//!
//! The length of the archive is known from the start, so a browser can show progress and detects an incomplete archive.
//! If a file changes or vanishes before it is read, the archive ends with an error.

mod zip;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crc32fast::Hasher;
use kith_folders::OWN_DIRECTORY;
use kith_os::{File, FileType, Meta, Open, name, path_bytes};

/// Maximum number of files and directories in an archive, and maximum length of all their paths in bytes. Both are
/// limited because the paths are kept in memory.
const ENTRIES_MAX: usize = 500_000;
const PATHS_BYTES_MAX: usize = 64 << 20;
/// Approximate size of a chunk.
const CHUNK_BYTES: usize = 256 << 10;

#[derive(Debug)]
enum Content {
    Directory,
    /// A symbolic link, with its target.
    Link(Vec<u8>),
    /// A file, as it was when the archive began.
    File(Stamp),
}

/// Identifies a state of a file. After each change, the file has another stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    inode: (u64, u64),
    bytes: u64,
    modified: (i64, i64),
}

impl Stamp {
    fn of(meta: &Meta) -> Stamp {
        Stamp { inode: meta.id(), bytes: meta.bytes, modified: meta.modified }
    }
}

#[derive(Debug)]
struct Member {
    entry: zip::Entry,
    content: Content,
    /// Where this entry begins in the archive, and the checksum of the content. Both are set while the archive is made.
    offset: u64,
    checksum: u32,
}

/// A file that is being read.
#[derive(Debug)]
struct Reading {
    file: File,
    offset: u64,
    left: u64,
    checksum: Hasher,
}

type LeftOut<'a> = dyn FnMut(&Path, bool) -> io::Result<bool> + 'a;

#[derive(Debug)]
pub struct ZipArchive {
    /// The parent of the archived directory.
    parent: PathBuf,
    members: Vec<Member>,
    bytes: u64,
    /// Bytes made so far, and the offset of the list of members at the end of the archive.
    made: u64,
    list_at: u64,
    /// The index of the next member to add with its content, and of the next member to add to the list at the end.
    next: usize,
    listed: usize,
    reading: Option<Reading>,
    ended: bool,
}

impl ZipArchive {
    /// An archive of all that is in `dir`, except sockets, devices and kith's own files.
    pub fn of(dir: &Path) -> io::Result<ZipArchive> {
        ZipArchive::without(dir, &mut |path, _| Ok(path.ends_with(OWN_DIRECTORY)))
    }

    /// An archive of these paths below `dir`, with all that is in them. Fails if one is missing.
    pub fn of_some(dir: &Path, only: &BTreeSet<PathBuf>) -> io::Result<ZipArchive> {
        let mut missing = BTreeSet::from_iter(only.iter().map(PathBuf::as_path));
        let leading = BTreeSet::from_iter(only.iter().flat_map(|path| path.ancestors()));
        let archive = ZipArchive::without(dir, &mut |path, _| {
            missing.remove(path);
            let is_wanted = leading.contains(path) || path.ancestors().any(|up| only.contains(up));
            Ok(!is_wanted || path.ends_with(OWN_DIRECTORY))
        })?;
        match missing.first() {
            Some(path) => Err(io::Error::other(format!("{} is missing", path.display()))),
            None => Ok(archive),
        }
    }

    /// An archive without the entries that `is_left_out` selects by their path, and by whether they are directories.
    pub fn without(dir: &Path, is_left_out: &mut LeftOut) -> io::Result<ZipArchive> {
        let members = members_of(dir, is_left_out)?;
        let parent = dir.parent().unwrap_or(dir).to_path_buf();
        let mut archive = ZipArchive {
            parent,
            members,
            bytes: 0,
            made: 0,
            list_at: 0,
            next: 0,
            listed: 0,
            reading: None,
            ended: false,
        };
        archive.bytes = archive.measure();
        Ok(archive)
    }

    /// The length of the whole archive.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    fn measure(&self) -> u64 {
        let (mut content, mut list) = (0, 0);
        for Member { entry, .. } in &self.members {
            list += entry.listed(0, content).len() as u64;
            content += (entry.header(0).len() + entry.trailer(0).len()) as u64;
            content += entry.packed_bytes();
        }
        content + list + zip::end(self.members.len() as u64, list, content).len() as u64
    }

    /// The next chunk; None at the end.
    pub fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut chunk = Vec::new();
        while chunk.len() < CHUNK_BYTES && !self.ended {
            self.add_to(&mut chunk)?;
        }
        self.made += chunk.len() as u64;
        Ok((!chunk.is_empty()).then_some(chunk))
    }

    /// Adds the next record, or a part of a file.
    fn add_to(&mut self, chunk: &mut Vec<u8>) -> io::Result<()> {
        let at = self.made + chunk.len() as u64;
        if let Some(reading) = &mut self.reading {
            let member = &mut self.members[self.next - 1];
            if reading.add_to(chunk).map_err(|error| member.broken(&error))? {
                member.check(&reading.file)?;
                member.checksum = reading.checksum.clone().finalize();
                chunk.extend(member.entry.trailer(member.checksum));
                self.reading = None;
            }
        } else if let Some(member) = self.members.get_mut(self.next) {
            self.next += 1;
            member.offset = at;
            if let Content::Link(target) = &member.content {
                member.checksum = crc32fast::hash(target);
            }
            chunk.extend(member.entry.header(member.checksum));
            match &member.content {
                Content::Directory => {}
                Content::Link(target) => chunk.extend(target),
                Content::File(_) => self.reading = Some(member.open(&self.parent)?),
            }
        } else if let Some(member) = self.members.get(self.listed) {
            if self.listed == 0 {
                self.list_at = at;
            }
            self.listed += 1;
            chunk.extend(member.entry.listed(member.checksum, member.offset));
        } else {
            chunk.extend(zip::end(self.listed as u64, at - self.list_at, self.list_at));
            self.ended = true;
        }
        Ok(())
    }
}

impl Reading {
    /// Adds the next block of the file. Returns whether this was the last one.
    fn add_to(&mut self, chunk: &mut Vec<u8>) -> io::Result<bool> {
        if self.left == 0 {
            return Ok(true);
        }
        let bytes = u16::try_from(self.left).unwrap_or(zip::BLOCK_BYTES_MAX);
        self.left -= u64::from(bytes);
        chunk.extend(zip::block_header(bytes, self.left == 0));
        let begin = chunk.len();
        chunk.resize(begin + usize::from(bytes), 0);
        self.file.read_at(&mut chunk[begin..], self.offset)?;
        self.offset += u64::from(bytes);
        self.checksum.update(&chunk[begin..]);
        Ok(self.left == 0)
    }
}

impl Member {
    /// Opens the file. Fails if the file has changed since the archive began.
    fn open(&self, parent: &Path) -> io::Result<Reading> {
        let file = File::open(&name::join(parent, &self.entry.name), Open::Read);
        let file = file.map_err(|error| self.broken(&error))?;
        self.check(&file)?;
        Ok(Reading { file, offset: 0, left: self.entry.bytes, checksum: Hasher::new() })
    }

    fn check(&self, file: &File) -> io::Result<()> {
        let stamp = Stamp::of(&file.meta().map_err(|error| self.broken(&error))?);
        match self.content {
            Content::File(before) if before == stamp => Ok(()),
            _ => Err(self.broken(&io::Error::other("the file changed during the download"))),
        }
    }

    /// An error that names the file.
    fn broken(&self, error: &io::Error) -> io::Error {
        let name = String::from_utf8_lossy(&self.entry.name);
        io::Error::new(error.kind(), format!("{name}: {error}"))
    }
}

/// The directory and everything in it, sorted by name. Links are not followed.
fn members_of(dir: &Path, is_left_out: &mut LeftOut) -> io::Result<Vec<Member>> {
    let (mut members, mut paths_bytes) = (Vec::new(), 0);
    let name = path_bytes(dir.file_name().unwrap_or_default().as_ref()).to_vec();
    let mut waiting = vec![(dir.to_path_buf(), name)];
    while let Some((path, name)) = waiting.pop() {
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        let meta = Meta::of_path(&path).map_err(named)?;
        if path != dir && is_left_out(&path, meta.is_dir()).map_err(named)? {
            continue;
        }
        let Some(member) = member(&path, &meta, name.clone()).map_err(named)? else { continue };
        if meta.is_dir() {
            let inside = |entry: io::Result<fs::DirEntry>| {
                let file = entry?.file_name();
                let name = [&name, b"/".as_slice(), file.as_encoded_bytes()].concat();
                Ok((path.join(file), name))
            };
            let entries = fs::read_dir(&path).map_err(named)?.take(ENTRIES_MAX + 1).map(inside);
            let mut entries: Vec<(PathBuf, Vec<u8>)> =
                entries.collect::<io::Result<_>>().map_err(named)?;
            entries.sort_by(|a, b| b.cmp(a));
            waiting.extend(entries);
        }
        paths_bytes += member.entry.name.len();
        members.push(member);
        if members.len() + waiting.len() > ENTRIES_MAX || paths_bytes > PATHS_BYTES_MAX {
            let why = format!(
                "it has more than {ENTRIES_MAX} files; download its subdirectories separately"
            );
            return Err(io::Error::other(why));
        }
    }
    Ok(members)
}

fn member(path: &Path, meta: &Meta, mut name: Vec<u8>) -> io::Result<Option<Member>> {
    let (content, bytes) = if meta.is_dir() {
        name.push(b'/');
        (Content::Directory, 0)
    } else if meta.is_link() {
        let target = fs::read_link(path)?.into_os_string().into_encoded_bytes();
        let bytes = target.len() as u64;
        (Content::Link(target), bytes)
    } else if meta.is_file() {
        // An unreadable file causes an error here, before the archive begins.
        File::open(path, Open::Read)?;
        (Content::File(Stamp::of(meta)), meta.bytes)
    } else {
        return Ok(None);
    };
    // Removes setuid, setgid and the sticky bit, which must not take effect on another machine.
    let mode = meta.mode & 0o777
        | match meta.kind {
            FileType::Directory => zip::DIRECTORY,
            FileType::Link => zip::LINK,
            FileType::File | FileType::Special => zip::REGULAR,
        };
    let entry = zip::Entry { name, bytes, modified_s: meta.modified.0, mode };
    Ok(Some(Member { entry, content, offset: 0, checksum: 0 }))
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
    use std::process::Command;

    use super::*;

    fn all_of(archive: &mut ZipArchive) -> io::Result<Vec<u8>> {
        let mut all = Vec::new();
        while let Some(chunk) = archive.read()? {
            assert!(chunk.len() < 2 * CHUNK_BYTES);
            all.extend(chunk);
        }
        Ok(all)
    }

    fn unzip(args: &[&str], dir: &Path) -> Option<String> {
        let mut unzip = Command::new("unzip");
        unzip.args(args).env("LC_ALL", "C.UTF-8").current_dir(dir);
        let Ok(done) = unzip.output() else {
            kith_os::testing::skipped("unzip is not installed");
            return None;
        };
        assert!(done.status.success(), "{done:?}");
        Some(String::from_utf8(done.stdout).unwrap())
    }

    #[test]
    #[ignore = "system: needs unzip"]
    fn system_what_is_unzipped_is_what_was_there() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("Größe");
        fs::create_dir_all(root.join("leer")).unwrap();
        fs::create_dir_all(root.join(OWN_DIRECTORY).join("trash")).unwrap();
        let large: Vec<u8> = (0..700_000u32).flat_map(|n| n.to_le_bytes()).collect();
        fs::write(root.join("Bär & Co.bin"), &large).unwrap();
        fs::write(root.join("nothing"), "").unwrap();
        fs::write(root.join("run"), "#!/bin/sh\n").unwrap();
        fs::set_permissions(root.join("run"), fs::Permissions::from_mode(0o750)).unwrap();
        symlink("run", root.join("link")).unwrap();
        let at = std::time::UNIX_EPOCH + std::time::Duration::from_secs(1_000_000_001);
        File::open(root.join("run")).unwrap().set_modified(at).unwrap();

        let mut archive = ZipArchive::of(&root).unwrap();
        let all = all_of(&mut archive).unwrap();
        assert_eq!(all.len() as u64, archive.bytes());
        fs::write(dir.path().join("a.zip"), all).unwrap();
        let Some(tested) = unzip(&["-t", "a.zip"], dir.path()) else { return };
        assert!(tested.contains("No errors detected"), "{tested}");
        fs::rename(&root, dir.path().join("before")).unwrap();
        unzip(&["-q", "a.zip"], dir.path());
        assert_eq!(fs::read(root.join("Bär & Co.bin")).unwrap(), large);
        assert_eq!(fs::read(root.join("nothing")).unwrap(), b"");
        assert_eq!(fs::read_dir(root.join("leer")).unwrap().count(), 0);
        assert_eq!(fs::read_link(root.join("link")).unwrap(), Path::new("run"));
        let run = fs::metadata(root.join("run")).unwrap();
        assert_eq!((run.mode() & 0o777, run.modified().unwrap()), (0o750, at));
        assert!(!root.join(OWN_DIRECTORY).exists());
    }

    /// Reads entries from the front as `ZipInputStream` does: never from the list at the end, and with a trailer only
    /// after deflated content.
    fn read_as_stream(mut rest: &[u8]) -> Vec<Vec<u8>> {
        fn take<'a>(rest: &mut &'a [u8], bytes: usize) -> &'a [u8] {
            rest.split_off(..bytes).unwrap()
        }
        fn number(bytes: &[u8]) -> usize {
            bytes.iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte))
        }
        let mut contents = Vec::new();
        while rest.starts_with(b"PK\x03\x04") {
            let header = take(&mut rest, 30);
            take(&mut rest, number(&header[26..28]) + number(&header[28..30]));
            let before = rest.len();
            let deflated = header[8] == 8;
            assert_eq!(header[6] & 8 != 0, deflated);
            let mut content = take(&mut rest, number(&header[18..22])).to_vec();
            let mut last = !deflated;
            while !last {
                let block = take(&mut rest, 5);
                assert_eq!(number(&block[1..3]) ^ number(&block[3..]), 0xffff);
                content.extend(take(&mut rest, number(&block[1..3])));
                last = block[0] == 1;
            }
            let expected = [crc32fast::hash(&content) as usize, before - rest.len(), content.len()];
            let stated = if deflated { &take(&mut rest, 16)[4..] } else { &header[14..26] };
            assert_eq!(stated.chunks(4).map(number).collect::<Vec<_>>(), expected);
            contents.push(content);
        }
        assert!(rest.starts_with(b"PK\x01\x02"));
        contents
    }

    #[test]
    fn a_selection_has_its_paths_with_all_below_them_and_lacks_none() {
        let dir = tempfile::tempdir().unwrap();
        for path in ["a/b/chosen", "a/b/other", "c/d/inside", "other"] {
            fs::create_dir_all(dir.path().join(path).parent().unwrap()).unwrap();
            fs::write(dir.path().join(path), path).unwrap();
        }
        let mut only = BTreeSet::from(["a/b/chosen", "c"].map(|path| dir.path().join(path)));
        let all = all_of(&mut ZipArchive::of_some(dir.path(), &only).unwrap()).unwrap();
        let mut files = read_as_stream(&all);
        files.retain(|content| !content.is_empty());
        assert_eq!(files, [b"a/b/chosen", b"c/d/inside"]);
        only.insert(dir.path().join("gone"));
        let error = ZipArchive::of_some(dir.path(), &only).unwrap_err().to_string();
        assert!(error.ends_with("gone is missing"), "{error}");
    }

    #[test]
    fn a_streaming_reader_finds_the_end_of_every_entry() {
        let dir = tempfile::tempdir().unwrap();
        let mut expected = vec![Vec::new()];
        for (name, bytes) in [0, 1, 65_534, 65_535, 65_536, 131_070, 600_000].iter().enumerate() {
            expected.push(b"PK\x07\x08".iter().copied().cycle().take(*bytes).collect());
            fs::write(dir.path().join(name.to_string()), &expected[name + 1]).unwrap();
        }
        symlink("target", dir.path().join("link")).unwrap();
        expected.push(b"target".to_vec());
        let mut archive = ZipArchive::of(dir.path()).unwrap();
        let all = all_of(&mut archive).unwrap();
        assert_eq!(all.len() as u64, archive.bytes());
        assert!(read_as_stream(&all) == expected);
    }

    #[test]
    fn a_file_that_changes_or_vanishes_ends_it_with_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let (first, last) = (dir.path().join("a"), dir.path().join("b"));
        let harm: [fn(&Path); 4] = [
            |last| fs::remove_file(last).unwrap(),
            |last| fs::write(last, "longer than before").unwrap(),
            |last| File::options().write(true).open(last).unwrap().set_len(1).unwrap(),
            |last| {
                fs::remove_file(last).unwrap();
                symlink("/etc/hostname", last).unwrap();
            },
        ];
        for harm in harm {
            fs::write(&first, vec![1; 3 * CHUNK_BYTES]).unwrap();
            let _ = fs::remove_file(&last);
            fs::write(&last, "secret").unwrap();
            let mut archive = ZipArchive::of(dir.path()).unwrap();
            archive.read().unwrap();
            harm(&last);
            let error = all_of(&mut archive).unwrap_err().to_string();
            assert!(error.contains("/b: "), "{error}");
        }
    }

    #[test]
    #[ignore = "system: needs unzip"]
    fn system_more_files_than_the_old_format_counts_are_listed() {
        let dir = tempfile::tempdir().unwrap();
        let member = |n: u32| {
            let name = format!("d/{n}/").into_bytes();
            let entry = zip::Entry { name, bytes: 0, modified_s: 0, mode: 0o040_755 };
            Member { entry, content: Content::Directory, offset: 0, checksum: 0 }
        };
        let mut archive = ZipArchive::of(dir.path()).unwrap();
        archive.members = (0..70_000).map(member).collect();
        let all = all_of(&mut archive).unwrap();
        assert_eq!(all.len() as u64, archive.measure());
        fs::write(dir.path().join("a.zip"), all).unwrap();
        let Some(listed) = unzip(&["-l", "a.zip"], dir.path()) else { return };
        assert!(listed.contains("70000 files"), "{}", &listed[listed.len() - 100..]);
    }
}
