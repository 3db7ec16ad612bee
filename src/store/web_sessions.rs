//! The sign-ins of the web UI. The file has only hashes of their cookies, so a copy of it signs
//! nobody in.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind, Read};

use kith_os::sync::sync_dir_of;
use serde::{Deserialize, Serialize};

use super::state_dir::{Durability, StateDir, StateError};

/// The name of the file in the state directory.
pub const WEB_SESSIONS_FILE: &str = "web-sessions.json";
/// Maximum number of bytes that are read; several times the size of a full file.
const BYTES_MAX: u64 = 1 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebSessions {
    /// The control port at which browsers signed in.
    pub port: u16,
    /// The sessions, least recently used first.
    pub sessions: VecDeque<WebSession>,
    /// The host names of other nodes' web UIs, least recently opened first.
    pub hosts: VecDeque<RemoteHost>,
}

/// A secret that was given to a browser.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionSecret {
    /// Its SHA-256 in hex digits.
    pub hash: String,
    pub created_ms: u64,
    /// The grant and host name through which alone it works; none for a browser on this machine.
    pub grant: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebSession {
    pub cookie: SessionSecret,
    /// The secret from which page keys are derived. Empty in a file of version 0.6.
    #[serde(default)]
    pub seed: String,
}

/// The name under which browsers on this machine reach the web UI of another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteHost {
    pub name: String,
    /// The node's id in hex digits.
    pub node: String,
}

impl WebSessions {
    /// Reads the file. A missing file is empty.
    pub fn read(state: &StateDir) -> io::Result<WebSessions> {
        let mut bytes = Vec::new();
        match File::open(state.path().join(WEB_SESSIONS_FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(WebSessions::default()),
            file => file?.take(BYTES_MAX).read_to_end(&mut bytes)?,
        };
        Ok(serde_json::from_slice(&bytes)?)
    }

    /// Replaces the file and syncs it. If that fails, the file is deleted, which works on a full disk: a restart then
    /// signs everybody out. Only `Err` leaves the old content, with sessions that may have ended since.
    pub fn write(&self, state: &StateDir) -> Result<(), StateError> {
        let path = state.path().join(WEB_SESSIONS_FILE);
        let bytes =
            serde_json::to_vec(self).map_err(|error| StateError::at(&path, error.into()))?;
        let Err(error) = state.write_atomic(WEB_SESSIONS_FILE, &bytes, 0o600, Durability::Synced)
        else {
            return Ok(());
        };
        log::warn!("web UI sign-ins will not survive a restart: {error}");
        if matches!(path.try_exists(), Ok(false)) {
            return Ok(());
        }
        let removed = std::fs::remove_file(&path);
        removed.and_then(|()| sync_dir_of(&path)).map_err(|_| error)
    }
}
