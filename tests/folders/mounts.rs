//! File systems for tests. Each constructor reports a skipped test and returns `None` if it cannot mount.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::common::{signal, skipped, wait_until};

/// A mounted file system. Dropping it unmounts it.
pub struct Disk {
    pub path: PathBuf,
    /// The command that mounts it, without the mount point.
    command: Vec<String>,
    /// The loop device, if it has one.
    device: Option<String>,
}

fn run(program: &str, args: &[&str]) -> Result<String, String> {
    let done = Command::new(program).args(args).output().map_err(|e| format!("{program}: {e}"))?;
    if !done.status.success() {
        return Err(format!("{program} {args:?}: {}", String::from_utf8_lossy(&done.stderr)));
    }
    Ok(String::from_utf8_lossy(&done.stdout).trim().to_owned())
}

pub fn text(path: &Path) -> &str {
    path.to_str().expect("plain")
}

impl Disk {
    /// A disk of this size in memory. It loses its files when it is unplugged.
    pub fn in_memory(path: &Path, mib: usize) -> Option<Disk> {
        let size = format!("size={mib}m");
        Disk::mount(path, &["mount", "-t", "tmpfs", "-o", &size, "tmpfs"], None)
    }

    /// A bind mount of a directory.
    pub fn bound(path: &Path, source: &Path) -> Option<Disk> {
        fs::create_dir_all(source).expect("made");
        Disk::mount(path, &["mount", "--bind", text(source)], None)
    }

    /// Like a network share that root has mounted: another user owns everything, so nobody can set timestamps, and
    /// changes made in `server` cause no notification.
    pub fn network(path: &Path, server: &Path) -> Option<Disk> {
        fs::create_dir_all(server).expect("made");
        Disk::mount(path, &["bindfs", "--force-user=1234", "--perms=a+rwX", text(server)], None)
    }

    /// A USB stick with exFAT, like most that are sold. Here exFAT runs over FUSE, which only supports plain renames.
    pub fn stick(path: &Path) -> Option<Disk> {
        Disk::formatted(path, &["mkfs.exfat"], "mount.exfat-fuse", 64)
    }

    /// A small ordinary disk.
    pub fn ext4(path: &Path) -> Option<Disk> {
        Disk::formatted(path, &["mkfs.ext4", "-q", "-I", "256", "-O", "^has_journal"], "mount", 16)
    }

    /// An external disk with ext4.
    pub fn external(path: &Path) -> Option<Disk> {
        Disk::formatted(path, &["mkfs.ext4", "-q", "-m", "0"], "mount", 64)
    }

    /// A disk whose timestamps are whole seconds.
    pub fn coarse(path: &Path) -> Option<Disk> {
        Disk::formatted(path, &["mkfs.ext4", "-q", "-I", "128"], "mount", 64)
    }

    /// A disk with reflinks.
    pub fn xfs(path: &Path) -> Option<Disk> {
        Disk::formatted(path, &["mkfs.xfs", "-q", "-m", "reflink=1"], "mount", 320)
    }

    fn formatted(path: &Path, mkfs: &[&str], mount: &str, mib: u64) -> Option<Disk> {
        let image = path.with_extension("image");
        File::create(&image).expect("made").set_len(mib << 20).expect("long");
        let device = run(mkfs[0], &[&mkfs[1..], &[text(&image)]].concat())
            .and_then(|_| run("losetup", &["--find", "--show", text(&image)]))
            .inspect_err(|why| skipped(&format!("no disk can be made here: {why}")))
            .ok()?;
        Disk::mount(path, &[mount, &device], Some(device.clone()))
    }

    fn mount(path: &Path, command: &[&str], device: Option<String>) -> Option<Disk> {
        fs::create_dir_all(path).expect("made");
        let command = command.iter().map(ToString::to_string).collect();
        let disk = Disk { path: path.to_owned(), command, device };
        let mounted = disk.try_plug_in();
        mounted.inspect_err(|why| skipped(&format!("this cannot be mounted here: {why}"))).ok()?;
        Some(disk)
    }

    fn try_plug_in(&self) -> Result<String, String> {
        let args = self.command[1..].iter().map(String::as_str).chain([text(&self.path)]);
        run(&self.command[0], &args.collect::<Vec<_>>())
    }

    pub fn plug_in(&self) {
        self.try_plug_in().expect("mounted");
    }

    /// Mounts an unplugged disk somewhere else.
    pub fn plug_in_at(&mut self, path: &Path) {
        fs::create_dir_all(path).expect("made");
        self.path = path.to_owned();
        self.plug_in();
    }

    /// Replaces the first occurrence of some bytes on the device of an unplugged disk.
    pub fn rot(&self, good: &[u8], bad: &[u8]) {
        let device = self.device.as_ref().expect("it is formatted");
        let bytes = fs::read(device).expect("readable");
        let at =
            bytes.windows(good.len()).position(|window| window == good).expect("they are there");
        let device = File::options().write(true).open(device).expect("writable");
        device.write_all_at(bad, at as u64).and_then(|()| device.sync_all()).expect("written");
    }

    /// Unmounts the disk. The daemon may be in the middle of a scan or a retry, but must keep nothing open.
    pub fn unplug(&self) {
        wait_until("nothing on it is in use", || run("umount", &[text(&self.path)]).is_ok());
    }

    /// Unmounts the disk even if it is in use.
    pub fn pull_out(&self) {
        run("umount", &["--lazy", text(&self.path)]).expect("it is mounted");
    }

    /// Cuts the power of a formatted disk: what its file system has not written is lost.
    pub fn cut_power(&self) {
        let device = self.device.as_ref().expect("it is formatted");
        if self.command[0] == "mount" {
            run("xfs_io", &["-x", "-c", "shutdown", text(&self.path)]).expect("shut down");
        } else {
            let driver = run("fuser", &[device]).expect("its driver has the device open");
            driver.split_whitespace().for_each(|pid| signal(pid, "KILL"));
        }
        self.unplug();
    }

    /// Takes all free space until the returned file is deleted.
    pub fn fill(&self) -> PathBuf {
        let path = self.path.join("filler");
        let mut file = File::create(&path).expect("made");
        for block in [1 << 20, 4 << 10] {
            while file.write_all(&vec![1; block]).and_then(|()| file.sync_data()).is_ok() {}
        }
        path
    }

    /// Lets every write to the disk hang until the result is dropped.
    pub fn freeze(&self) -> Frozen<'_> {
        run("fsfreeze", &["--freeze", text(&self.path)]).expect("frozen");
        Frozen(self)
    }

    pub fn remount(&self, options: &str) {
        run("mount", &["-o", &format!("remount,{options}"), text(&self.path)]).expect("remounted");
    }

    pub fn free_bytes(&self) -> u64 {
        let stats = rustix::fs::statvfs(&self.path).expect("it is mounted");
        stats.f_bavail * stats.f_frsize
    }
}

pub struct Frozen<'a>(&'a Disk);

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        let thawed = run("fsfreeze", &["--unfreeze", text(&self.0.path)]);
        assert!(thawed.is_ok() || std::thread::panicking(), "{thawed:?}");
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Unmounts even if files are still open, so that failing tests leave no mount behind.
        let _ = run("umount", &["--lazy", text(&self.path)]);
        if let Some(device) = &self.device {
            let _ = run("losetup", &["--detach", device]);
        }
    }
}
