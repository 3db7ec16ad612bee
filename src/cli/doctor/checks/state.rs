//! Checks of the state directory: permissions, files and disk space.

use kith_os::inspect::describe_permissions;
use kith_os::shell::make_private;
use kith_text::program::KITH;
use kith_text::{in_shell, size};

use super::{failed, ok, warning};
use crate::cli::doctor::Check;
use crate::cli::doctor::facts::{DownloadDir, Facts, PathState, Space, StateFacts};

/// Limits of free space for the state directory: below the first one the check fails, below the second one it warns.
const ROOM_FAILED: u64 = 16 << 20;
const ROOM_WARNING: u64 = 256 << 20;
/// If there is less free space for downloads than this, the user is warned.
const DOWNLOADS_WARNING: u64 = 1 << 30;

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    let Some(state) = &facts.state else {
        out.push(ok("state", "in memory only: after a restart, this is a new node"));
        return;
    };
    directory(state, out);
    key(facts, state, out);
    let token = state.token.filter(|mode| state.keeps_modes && mode & 0o077 != 0);
    if let Some(mode) = token {
        let (token, what) = (state.dir.join("control.token"), "is readable by other users");
        let what = format!(
            "{} {what} ({}), so they can control this node",
            token.display(),
            describe_permissions(mode)
        );
        out.push(failed(
            "token",
            what,
            format!(
                "{}, then restart to generate a new one",
                make_private(&in_shell(token.display()), false)
            ),
        ));
    }
    if let Some(space) = state.space {
        room(space, out);
    }
    downloads(facts, state, out);
}

fn directory(state: &StateFacts, out: &mut Vec<Check>) {
    let dir = state.dir.display();
    out.push(match &state.there {
        PathState::Directory { writable: false, ours, .. } => {
            let whose = if *ours { "" } else { ": it belongs to another user" };
            failed(
                "state",
                format!("{dir} is not writable{whose}"),
                "run this as its owner, or change its owner, or use another disk",
            )
        }
        PathState::Directory { mode, .. } if !state.keeps_modes => warning(
            "state",
            format!(
                "{dir} is on a file system without permissions (everything is {}): anyone who can \
                 read it can impersonate this node",
 describe_permissions(*mode)
            ),
            "mount it for its owner only (umask=077), or choose another directory: -s state.dir=DIR",
        ),
        PathState::Directory { mode, .. } if mode & 0o022 != 0 => failed(
            "state",
            format!("{dir} is writable by other users ({})", describe_permissions(*mode)),
            make_private(&in_shell(dir), true),
        ),
        PathState::Directory { mode, .. } if mode & 0o055 != 0 => warning(
            "state",
            format!("{dir} is readable by other users ({})", describe_permissions(*mode)),
            make_private(&in_shell(dir), true),
        ),
        PathState::Directory { ours: false, .. } => warning(
            "state",
            format!("{dir} belongs to another user"),
            "run this as its owner to see everything",
        ),
        PathState::Directory { mode, .. } => ok("state", format!("{dir} ({})", describe_permissions(*mode))),
        PathState::Nothing { can_be_made: true } => {
            ok("state", format!("{dir} will be created at the first start"))
        }
        PathState::Nothing { can_be_made: false } => failed(
            "state",
            format!("{dir} does not exist and cannot be created"),
            "choose another: -s state.dir=DIR",
        ),
        PathState::Else => failed(
            "state",
            format!("{dir} is not a directory"),
            "move that file away, or choose another: -s state.dir=DIR",
        ),
        PathState::Unseen(why) => {
            failed("state", format!("cannot access {dir}: {why}"), "run this as its owner")
        }
    });
}

fn key(facts: &Facts, state: &StateFacts, out: &mut Vec<Check>) {
    // On a disk that stores no permissions, the node accepts the key that it created itself, but not a configured key.
    let excused = !state.keeps_modes && facts.values.key.is_none();
    match &state.key {
        Some((path, mode)) if mode & 0o077 != 0 && !excused => out.push(failed(
            "key",
            format!(
                "{} is accessible to other users ({}), so the daemon will not start",
                path.display(),
                describe_permissions(*mode)
            ),
            make_private(&in_shell(path.display()), false),
        )),
        Some((path, mode)) => {
            out.push(ok("key", format!("{} ({})", path.display(), describe_permissions(*mode))))
        }
        None => match &facts.values.key {
            Some(path) => out.push(failed(
                "key",
                format!("{} does not exist", path.display()),
                "correct network.key, or unset it to generate a key",
            )),
            None if state.certificate => out.push(failed(
                "key",
                "the certificate exists but its key is missing, so the daemon will not start",
                format!(
                    "restore {}, or remove {} to start as a new node",
                    in_shell(state.dir.join("identity.key").display()),
                    in_shell(state.dir.join("identity.crt").display())
                ),
            )),
            None => {}
        },
    }
}

fn room(space: Space, out: &mut Vec<Check>) {
    let what = format!("{} of {} free", size(space.free), size(space.total));
    let remedy = "free some space, or choose a state directory on another disk: -s state.dir=DIR";
    out.push(match space.free {
        free if free < ROOM_FAILED => failed("disk", what, remedy),
        free if free < ROOM_WARNING => warning("disk", what, remedy),
        _ => ok("disk", what),
    });
}

/// Why downloads into this directory fail, if they do.
fn download_problem(downloads: &DownloadDir) -> Option<String> {
    match &downloads.there {
        PathState::Directory { writable: true, .. } => None,
        PathState::Directory { .. } => Some("is not writable".into()),
        // Root may write everywhere by its permissions, but not on a file system without a size, such as /proc.
        PathState::Nothing { can_be_made: true } if downloads.space.is_some() => None,
        PathState::Nothing { .. } => Some("does not exist and cannot be created".into()),
        PathState::Else => Some("is not a directory".into()),
        PathState::Unseen(why) => Some(format!("is not accessible: {why}")),
    }
}

/// Reports an unusable download directory, or its free space if that is low or on another disk.
fn downloads(facts: &Facts, state: &StateFacts, out: &mut Vec<Check>) {
    let Some(downloads) = &facts.downloads else { return };
    let path = &downloads.dir;
    // This user's permissions say nothing about those of another user's daemon.
    if let Some(problem) = download_problem(downloads).filter(|_| !state.is_foreign()) {
        let what = format!("{} {problem}, so downloads fail", path.display());
        let remedy = format!("fix that, or choose another: {KITH} config set pieces.dir DIR");
        // A node that only relays or syncs needs no download directory.
        let is_configured = facts.values.downloads.is_some();
        return out.push(match is_configured {
            true => failed("downloads", what, remedy),
            false => warning("downloads", what, remedy),
        });
    }
    let Some(space) = downloads.space else { return };
    let same = state.space.is_some_and(|state| state.total == space.total);
    let what = format!("{} free for downloads in {}", size(space.free), path.display());
    if space.free < DOWNLOADS_WARNING {
        let remedy = "free some space, or choose another location with get --out PATH or the setting pieces.dir";
        out.push(warning("downloads", what, remedy));
    } else if !same {
        out.push(ok("downloads", what));
    }
}
