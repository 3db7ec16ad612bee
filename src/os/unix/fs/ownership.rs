//! Whether other users can change a file.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::ownership::Exposure;

const GROUP_WRITE: u32 = 0o020;
const OTHERS_WRITE: u32 = 0o002;
const STICKY: u32 = 0o1000;

pub(crate) const REMEDY: &str = "chmod go-w";

fn user_id() -> u32 {
    rustix::process::geteuid().as_raw()
}

pub(crate) fn is_mine(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|meta| meta.uid() == user_id())
}

pub(crate) fn check(path: &Path) -> Result<(), Exposure> {
    let meta = fs::metadata(path).map_err(|error| Exposure::Unknown(path.to_owned(), error))?;
    if meta.uid() != 0 && meta.uid() != user_id() {
        return Err(Exposure::Owner(path.to_owned()));
    }
    // In a sticky directory, only its owner can replace an entry.
    let sticky = meta.is_dir() && meta.mode() & STICKY != 0;
    let shared = meta.mode() & OTHERS_WRITE != 0
        || meta.mode() & GROUP_WRITE != 0 && !is_private_group(meta.gid(), meta.uid());
    if shared && !sticky { Err(Exposure::Writable(path.to_owned())) } else { Ok(()) }
}

/// Many distributions give each user a group of their own, and then make new files writable for the group.
fn is_private_group(group: u32, user: u32) -> bool {
    match (fs::read_to_string("/etc/passwd"), fs::read_to_string("/etc/group")) {
        (Ok(users), Ok(groups)) => is_private_in(&users, &groups, group, user),
        _ => false,
    }
}

/// Whether the group is named after the user and lists no other member.
fn is_private_in(users: &str, groups: &str, group: u32, user: u32) -> bool {
    let (Some(user), Some(group)) = (entry(users, user), entry(groups, group)) else {
        return false;
    };
    group[0] == user[0] && (group[3].is_empty() || group[3] == user[0])
}

/// The fields, at least four, of the line with this id in `/etc/passwd` or `/etc/group`.
fn entry(table: &str, id: u32) -> Option<Vec<&str>> {
    let mut lines = table.lines().map(|line| line.split(':').collect::<Vec<_>>());
    lines.find(|fields| fields.len() >= 4 && fields[2].parse() == Ok(id))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;
    use crate::ownership::check_protected;

    fn chmod(path: &Path, mode: u32) {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn a_file_is_exposed_by_its_mode_its_directory_or_the_directory_of_its_target() {
        let top = tempfile::tempdir().unwrap();
        let dir = top.path().canonicalize().unwrap().join("dir");
        let file = dir.join("file");
        let link = top.path().join("link");
        fs::create_dir(&dir).unwrap();
        fs::write(&file, "").unwrap();
        symlink(&file, &link).unwrap();
        for (dir_mode, file_mode, exposed) in [
            (0o755, 0o644, None),
            (0o1777, 0o644, None),
            (0o755, 0o646, Some(&file)),
            (0o757, 0o644, Some(&dir)),
        ] {
            chmod(&dir, dir_mode);
            chmod(&file, file_mode);
            match (check_protected(&file, 1), exposed) {
                (Ok(()), None) => {}
                (Err(Exposure::Writable(path)), Some(expected)) => assert_eq!(&path, expected),
                (found, _) => panic!("{dir_mode:o} {file_mode:o}: {found:?}"),
            }
            assert_eq!(check_protected(&link, 1).is_err(), exposed.is_some());
        }
    }

    #[test]
    fn only_a_group_with_one_member_is_private() {
        let users = "root:x:0:0::/:/bin/sh\nbob:x:1000:1001::/:/bin/sh\n";
        assert!(is_private_in(users, "bob:x:1001:\n", 1001, 1000));
        assert!(is_private_in(users, "bob:x:1001:bob\n", 1001, 1000));
        assert!(!is_private_in(users, "bob:x:1001:bob,eve\n", 1001, 1000));
        assert!(!is_private_in(users, "users:x:100:\n", 100, 1000));
        assert!(!is_private_in(users, "", 1001, 1000));
    }
}
