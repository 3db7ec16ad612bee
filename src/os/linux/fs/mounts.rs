//! Reads the mounts from `/proc`, and their drives from `/sys`.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::mounts::{Mount, MountKind};

/// FUSE file systems without a block device count too, because sshfs and rclone are among them.
const NETWORK_TYPES: [&str; 8] = ["nfs", "cifs", "smb", "9p", "ceph", "afs", "virtiofs", "fuse"];

pub(crate) fn list() -> io::Result<Vec<Mount>> {
    let table = fs::read("/proc/self/mountinfo")?;
    Ok(table.split(|byte| *byte == b'\n').filter_map(parse).collect())
}

/// The crate `procfs` does not undo the escapes, and fails if any mount point is not UTF-8.
fn parse(line: &[u8]) -> Option<Mount> {
    let fields = Vec::from_iter(line.split(|byte| *byte == b' '));
    let [id, _, device, _, point, ref rest @ ..] = fields[..] else { return None };
    let after_options = rest.iter().position(|field| *field == b"-")? + 1;
    let [kind, source, ..] = rest[after_options..] else { return None };
    let [id, device, kind, source] = [id, device, kind, source].map(String::from_utf8_lossy);
    let kind = if kind == "zfs" || source.starts_with("/dev/") && !kind.starts_with("fuse.") {
        MountKind::Drive
    } else if kind != "fusectl" && NETWORK_TYPES.iter().any(|known| kind.starts_with(known)) {
        MountKind::Network
    } else {
        MountKind::Other
    };
    Some(Mount {
        point: OsString::from_vec(unescaped(point)).into(),
        kind,
        source: source.into(),
        numbers: (device.into(), id.parse().ok()?),
    })
}

/// The kernel writes spaces, tabs, line feeds and backslashes as three octal digits.
fn unescaped(field: &[u8]) -> Vec<u8> {
    let mut parts = field.split(|byte| *byte == b'\\');
    let mut bytes = parts.next().unwrap_or_default().to_vec();
    for (digits, rest) in parts.filter_map(<[u8]>::split_first_chunk::<3>) {
        bytes.push(digits.iter().fold(0, |byte, digit| byte << 3 | digit & 7));
        bytes.extend_from_slice(rest);
    }
    bytes
}

pub(crate) fn identity(point: &Path) -> Option<u64> {
    // Of ext4, Btrfs and ZFS. The others derive `f_fsid` from the device number, which is reused.
    const LASTING: [u32; 3] = [0xef53, 0x9123_683e, 0x2fc1_2fc1];
    let is_lasting = LASTING.contains(&(rustix::fs::statfs(point).ok()?.f_type as u32));
    is_lasting.then_some(rustix::fs::statvfs(point).ok()?.f_fsid)
}

/// The whole drives below a mount.
pub(crate) fn drives(mount: &Mount) -> BTreeSet<PathBuf> {
    if mount.kind != MountKind::Drive {
        return BTreeSet::new();
    }
    let Some(Ok(node)) = mount.source.starts_with('/').then(|| fs::canonicalize(&mount.source))
    else {
        // A dataset of ZFS names its pool, and `/dev/root` has only its number.
        let by_number = fs::canonicalize(Path::new("/sys/dev/block").join(&mount.numbers.0));
        let pool = || mount.source.split('/').take(1).map(PathBuf::from).collect();
        return by_number.map_or_else(|_| pool(), |device| drives_below(&device));
    };
    // Btrfs shows a number of its own for each subvolume, so the source comes first.
    let device = Path::new("/sys/class/block").join(node.file_name().unwrap_or_default());
    drives_below(&fs::canonicalize(&device).unwrap_or(device))
}

/// Follows partitions, and the volumes of LVM, LUKS and RAID.
fn drives_below(device: &Path) -> BTreeSet<PathBuf> {
    if let Some(whole) = device.parent().filter(|_| device.join("partition").exists()) {
        return drives_below(whole);
    }
    let lower = device.join("slaves").read_dir().into_iter().flatten().flatten();
    let lower = lower.filter_map(|entry| fs::canonicalize(entry.path()).ok());
    let drives = BTreeSet::from_iter(lower.flat_map(|lower| drives_below(&lower)));
    if drives.is_empty() { BTreeSet::from([device.to_owned()]) } else { drives }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_line_yields_the_mount_point_and_the_kind() {
        let read = |line: &str| parse(line.as_bytes()).map(|mount| (mount.point, mount.kind));
        let line = |point, rest| format!("36 35 8:17 / {point} rw shared:1 master:2 - {rest} rw");
        for (point, rest, expected) in [
            (r"/media/My\040Disk\134", "exfat /dev/sdb1", (r"/media/My Disk\", MountKind::Drive)),
            ("/usb", "fuseblk /dev/loop0", ("/usb", MountKind::Drive)),
            ("/tank", "zfs tank/home", ("/tank", MountKind::Drive)),
            ("/nas", "nfs4 nas:/backup", ("/nas", MountKind::Network)),
            ("/ssh", "fuse.sshfs me@nas:", ("/ssh", MountKind::Network)),
            ("/run", "tmpfs tmpfs", ("/run", MountKind::Other)),
        ] {
            assert_eq!(read(&line(point, rest)), Some((expected.0.into(), expected.1)));
        }
        assert_eq!(read(""), None);
    }

    #[test]
    fn a_volume_on_a_partition_is_on_the_drive_of_that() {
        let sys = tempfile::tempdir().unwrap();
        let sys = sys.path().canonicalize().unwrap();
        fs::create_dir_all(sys.join("sda/sda2")).unwrap();
        fs::write(sys.join("sda/sda2/partition"), "2").unwrap();
        fs::create_dir_all(sys.join("dm-0/slaves")).unwrap();
        symlink("../../sda/sda2", sys.join("dm-0/slaves/sda2")).unwrap();
        assert_eq!(drives_below(&sys.join("dm-0")), BTreeSet::from([sys.join("sda")]));
    }

    proptest::proptest! {
        #[test]
        fn no_line_panics(line in r"([0-9a-z/\\-]{0,6} ){0,12}") {
            parse(line.as_bytes());
        }
    }
}
