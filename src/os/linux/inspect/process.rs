//! Reads information about processes from `/proc`. Missing data about processes of other users is no error.

use std::collections::BTreeMap;

use procfs::process::{FDTarget, Process, all_processes};
use procfs::{FromRead, LockKind, LockType, Locks};

use crate::inspect::SocketOwner;

/// Maximum number of open files that are examined, for all processes together.
const LINKS_MAX: usize = 200_000;

/// The processes that own these sockets, by inode.
pub fn holders(inodes: &[u64]) -> BTreeMap<u64, SocketOwner> {
    let mut found = BTreeMap::new();
    if inodes.is_empty() {
        return found;
    }
    let processes = all_processes().into_iter().flatten().flatten();
    let files = processes.flat_map(|process| {
        let pid = process.pid.cast_unsigned();
        process.fd().into_iter().flatten().flatten().map(move |file| (pid, file.target))
    });
    for (pid, target) in files.take(LINKS_MAX) {
        if let FDTarget::Socket(inode) = target
            && inodes.contains(&inode)
        {
            // Children inherit sockets, and are usually listed after their parent.
            let owner = || SocketOwner { pid, name: name_of(pid).unwrap_or_default() };
            found.entry(inode).or_insert_with(owner);
        }
    }
    found
}

pub fn by_id(pid: u32) -> Option<Process> {
    Process::new(pid.try_into().ok()?).ok()
}

pub fn name_of(pid: u32) -> Option<String> {
    Some(by_id(pid)?.stat().ok()?.comm)
}

/// The process that holds a write lock (flock) on the file with this inode.
pub fn lock_holder(locks: &str, inode: u64) -> Option<u32> {
    // Each line is parsed alone, because the library fails on the line of a program that waits for
    // a lease.
    let locks = locks.lines().flat_map(|line| Locks::from_read(line.as_bytes()));
    let writers = locks.flat_map(|locks| locks.0).filter(|lock| {
        lock.inode == inode
            && lock.lock_type == LockType::FLock
            && matches!(lock.kind, LockKind::Write)
    });
    // Processes of other namespaces have id 0 or a negative one.
    writers.filter_map(|lock| u32::try_from(lock.pid?).ok()).find(|pid| *pid > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_lock_of_a_visible_process_has_a_holder() {
        let locks = "1: FLOCK  ADVISORY  READ 7 fe:00:11 0 EOF\n\
                     1: -> LEASE  BREAKER   READ 8 <none>:0 0 EOF\n\
                     2: FLOCK  ADVISORY  WRITE 31272 fe:00:5406746 0 EOF\n\
                     3: POSIX  ADVISORY  WRITE 9 fe:00:12 0 EOF\n\
                     4: FLOCK  ADVISORY  WRITE 0 fe:00:13 0 EOF\n";
        assert_eq!(lock_holder(locks, 5_406_746), Some(31_272));
        for other in [11, 12, 13, 14] {
            assert_eq!(lock_holder(locks, other), None, "{other}");
        }
    }

    #[test]
    fn a_socket_of_our_own_is_found_to_be_ours() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let inode = rustix::fs::fstat(&socket).expect("open").st_ino;
        let found = holders(&[inode]);
        assert_eq!(found.get(&inode).map(|holder| holder.pid), Some(std::process::id()));
    }
}
