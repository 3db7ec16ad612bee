//! Browser sessions. A link contains a one-time key, and the page exchanges the key for a session.
//!
//! A session has two secrets, and a request must send both: a cookie that scripts cannot read, and a page
//! key in a header. Cookies ignore the port, so browsers also send them to other servers on the loopback
//! addresses. The page key is stored where only pages from this port can read it.
//!
//! A key or session that was made through a member's grant works only through that grant, and one that was made on this
//! machine only here. Only hashes of the secrets are kept, in memory and on disk.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use data_encoding::{BASE32_NOPAD, HEXLOWER};
use kith_mesh::NodeId;
use kith_store::state_dir::{StateDir, StateError};
use kith_store::web_grants::WebGrant;
use kith_store::web_sessions::{
    RemoteHost, SessionSecret, WEB_SESSIONS_FILE, WebSession, WebSessions,
};
use kith_store::{random_secret, unix_ms};
use parking_lot::{Mutex, MutexGuard};
use sha2::{Digest, Sha256};
use subtle::{Choice, ConstantTimeEq};

use crate::common::failure::{Code, Failure};

pub const PAGE_HEADER: &str = "x-kith-page";
/// The path of sessions: POST exchanges a key for a session and needs no token, DELETE ends a session.
pub const SESSION: &str = "/api/v1/session";
/// The path that makes sign-in links.
pub const SESSION_LINK: &str = "/api/v1/session/link";
/// Maximum number of unused keys. If there are more, the oldest is removed.
pub const KEYS_MAX: usize = 64;
pub const KEY_LIFE: Duration = Duration::from_secs(600);
/// Maximum number of sessions. If there are more, the session that was idle for longest ends.
pub const SESSIONS_MAX: usize = 32;
/// Lifetime of a session, from its sign-in.
pub const SESSION_LIFE: Duration = Duration::from_secs(30 * 24 * 3600);
/// Maximum number of host names for other nodes. If there are more, the least recently opened one is removed.
const HOSTS_MAX: usize = 256;
/// Maximum number of characters of a node's label in its host name.
const HOST_LABEL_MAX: usize = 24;

/// The open sessions, the unused keys, and the host names of other nodes' web UIs.
#[derive(Default)]
pub struct Sessions {
    table: Mutex<WebSessions>,
    /// Where the table is saved. The lock orders the writes.
    state: Option<Mutex<Arc<StateDir>>>,
}

pub(crate) fn fits(ours: &str, shown: &str) -> Choice {
    ours.as_bytes().ct_eq(shown.as_bytes())
}

/// 128 random bits as 26 letters and digits.
pub(crate) fn random_text() -> Result<String, Failure> {
    let chance = random_secret().map_err(|error| {
        let why = format!("cannot read random bytes from the operating system: {error}");
        let status = StatusCode::SERVICE_UNAVAILABLE;
        Failure::new(status, Code::Unavailable, "cannot create a key", why, "try again")
    })?;
    Ok(BASE32_NOPAD.encode(&chance[..16]).to_ascii_lowercase())
}

fn hash(secret: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(secret))
}

fn scope(grant: Option<WebGrant>) -> Option<String> {
    grant.map(|WebGrant { node, serial }| format!("{node}/{serial}"))
}

fn secret(text: &str, grant: Option<WebGrant>, now_ms: u64) -> SessionSecret {
    SessionSecret { hash: hash(text), created_ms: now_ms, grant: scope(grant) }
}

/// Whether a secret is within its lifetime. The distance counts both ways, because the clock may have been set back.
fn is_fresh(secret: &SessionSecret, life: Duration, now_ms: u64) -> bool {
    u128::from(now_ms.abs_diff(secret.created_ms)) < life.as_millis()
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, max: usize) {
    queue.push_back(item);
    queue.drain(..queue.len().saturating_sub(max));
}

impl Sessions {
    /// Loads the saved sign-ins. `port` is the control port, and `exclusive` says that no other program has that port
    /// on another loopback address. Sign-ins for a port that was lost are dropped, because open tabs send their secrets
    /// to whatever listens there now.
    pub fn load(state: Arc<StateDir>, port: u16, exclusive: bool) -> Sessions {
        let saved = WebSessions::read(&state).unwrap_or_else(|error| {
            log::warn!("web UI sign-ins are lost: cannot read {WEB_SESSIONS_FILE}: {error}");
            WebSessions::default()
        });
        let mut table = WebSessions { port, ..saved.clone() };
        if saved.port != port {
            table.keys.retain(|key| key.grant.is_some());
            table.sessions.retain(|session| session.cookie.grant.is_some());
        }
        if saved.port != port || !exclusive {
            table.hosts.clear();
        }
        let changed = saved != WebSessions::default() && saved != table;
        if changed && let Err(error) = table.write(&state) {
            log::warn!("cannot delete outdated web UI sign-ins: {error}");
        }
        Sessions { table: Mutex::new(table), state: Some(Mutex::new(state)) }
    }

    fn table(&self) -> MutexGuard<'_, WebSessions> {
        self.table.lock()
    }

    /// Writes the table to the disk. Blocks.
    pub fn save(&self) -> Result<(), StateError> {
        let Some(state) = &self.state else { return Ok(()) };
        let state = state.lock();
        let table = self.table().clone();
        table.write(&state)
    }

    /// Creates a key for a link.
    pub fn key(&self, grant: Option<WebGrant>, now_ms: u64) -> Result<String, Failure> {
        let key = random_text()?;
        push_bounded(&mut self.table().keys, secret(&key, grant, now_ms), KEYS_MAX);
        Ok(key)
    }

    /// Exchanges a key for the cookie and page key of a new session; `None` if the key is invalid. The key
    /// cannot be used again.
    pub fn begin(
        &self,
        key: &str,
        grant: Option<WebGrant>,
        now_ms: u64,
    ) -> Result<Option<(String, String)>, Failure> {
        let shown = secret(key, grant, now_ms);
        let mut table = self.table();
        table.keys.retain(|key| is_fresh(key, KEY_LIFE, now_ms));
        let Some(at) = table.keys.iter().position(|key| is_same(key, &shown)) else {
            return Ok(None);
        };
        let cookie = random_text()?;
        let page = random_text()?;
        table.keys.remove(at);
        table.sessions.retain(|session| is_fresh(&session.cookie, SESSION_LIFE, now_ms));
        let session = WebSession { cookie: secret(&cookie, grant, now_ms), page_hash: hash(&page) };
        push_bounded(&mut table.sessions, session, SESSIONS_MAX);
        Ok(Some((cookie, page)))
    }

    /// Whether the cookie belongs to a session of this grant. Without `page`, the page key is not checked, which only
    /// paths with a secret of their own may ask for.
    pub fn knows(
        &self,
        cookie: &str,
        page: Option<&str>,
        grant: Option<WebGrant>,
        now_ms: u64,
    ) -> bool {
        let shown = secret(cookie, grant, now_ms);
        let page = page.map(hash);
        self.use_one(now_ms, |session| {
            is_same(&session.cookie, &shown)
                && page.as_ref().is_none_or(|page| fits(&session.page_hash, page).into())
        })
    }

    /// Whether an open session matches `is`. The session moves to the end of the queue, because [`Sessions::begin`]
    /// drops sessions from the front.
    fn use_one(&self, now_ms: u64, is: impl Fn(&WebSession) -> bool) -> bool {
        let sessions = &mut self.table().sessions;
        let at = sessions.iter().position(|s| is(s) && is_fresh(&s.cookie, SESSION_LIFE, now_ms));
        let Some(session) = at.and_then(|at| sessions.remove(at)) else { return false };
        sessions.push_back(session);
        true
    }

    pub fn end(&self, cookie: &str) {
        let shown = hash(cookie);
        self.table().sessions.retain(|session| !bool::from(fits(&session.cookie.hash, &shown)));
    }

    /// Whether a session that was admitted earlier is still open at this time.
    pub fn is_open(&self, cookie: &str, at: Instant) -> bool {
        let ahead = at.saturating_duration_since(Instant::now()).as_millis();
        let at_ms = unix_ms().saturating_add(u64::try_from(ahead).unwrap_or(u64::MAX));
        let shown = hash(cookie);
        self.use_one(at_ms, |session| fits(&session.cookie.hash, &shown).into())
    }

    /// The host name for another node's web UI. It is random, so that neither other users of this machine nor the pages
    /// of other nodes can address it. A node keeps its name, and no other key ever gets it.
    pub fn host_of(&self, node: NodeId, label: &str) -> Result<String, Failure> {
        let node = node.to_string();
        let hosts = &mut self.table().hosts;
        let known = hosts.iter().position(|host| host.node == node).and_then(|at| hosts.remove(at));
        let name = match known {
            Some(host) => host.name,
            None => format!("{}-{}.localhost", host_label(label), random_text()?),
        };
        push_bounded(hosts, RemoteHost { name: name.clone(), node }, HOSTS_MAX);
        Ok(name)
    }

    /// The node that has this host name.
    pub fn node_at(&self, name: &str) -> Option<NodeId> {
        let name = name.to_ascii_lowercase();
        self.table().hosts.iter().find(|host| fits(&host.name, &name).into())?.node.parse().ok()
    }
}

fn is_same(ours: &SessionSecret, shown: &SessionSecret) -> bool {
    bool::from(fits(&ours.hash, &shown.hash)) && ours.grant == shown.grant
}

/// The part of a label that may begin a host name.
fn host_label(label: &str) -> String {
    let words = label.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    name.truncate(HOST_LABEL_MAX);
    // Browsers decode a name that begins with `xn--`, so there must be no double hyphen.
    match name.trim_end_matches('-') {
        "" => "node".to_owned(),
        name => name.to_owned(),
    }
}

/// The values of all cookies with this name. There may be several, because other servers on this machine can set
/// cookies with the same name.
pub(crate) fn cookies(request: &HttpRequest, name: &str) -> Vec<String> {
    // An unreadable header counts as no cookies.
    let all = request.cookies().map(|all| all.clone()).unwrap_or_default();
    let ours = all.into_iter().filter(|cookie| cookie.name() == name);
    ours.map(|cookie| cookie.value().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const LAPTOP: WebGrant = WebGrant { node: NodeId([1; 32]), serial: 1 };

    fn sign_in(sessions: &Sessions, grant: Option<WebGrant>) -> (String, String) {
        let key = sessions.key(grant, NOW).unwrap();
        sessions.begin(&key, grant, NOW).unwrap().expect("a fresh key fits")
    }

    fn works(sessions: &Sessions, session: &(String, String), grant: Option<WebGrant>) -> bool {
        sessions.knows(&session.0, Some(&session.1), grant, NOW)
    }

    #[test]
    fn a_key_works_once_and_not_for_ever() {
        let sessions = Sessions::default();
        let begins = |key: &str, now| sessions.begin(key, None, now).unwrap().is_some();
        let key = sessions.key(None, NOW).unwrap();
        assert_eq!(key.len(), 26);
        assert!(begins(&key, NOW));
        assert!(!begins(&key, NOW), "used");
        let key = sessions.key(None, NOW).unwrap();
        assert!(!begins(&key[1..], NOW) && !begins("", NOW) && !begins(&hash(&key), NOW));
        assert!(!begins(&key, NOW + 600_000), "too old");
    }

    #[test]
    fn both_halves_of_one_session_are_needed() {
        let sessions = Sessions::default();
        let [one, other] = [(); 2].map(|()| sign_in(&sessions, None));
        assert!(works(&sessions, &one, None) && works(&sessions, &other, None));
        assert!(!sessions.knows(&one.0, Some(&other.1), None, NOW));
        assert!(!sessions.knows(&one.0, Some(""), None, NOW));
        sessions.end(&one.0);
        assert!(!works(&sessions, &one, None) && works(&sessions, &other, None));
    }

    #[test]
    fn a_session_expires_whichever_way_the_clock_moves() {
        let sessions = Sessions::default();
        let now = unix_ms();
        let key = sessions.key(None, now).unwrap();
        let (cookie, _) = sessions.begin(&key, None, now).unwrap().unwrap();
        let life = u64::try_from(SESSION_LIFE.as_millis()).unwrap();
        assert!(!sessions.knows(&cookie, None, None, now + life));
        assert!(!sessions.knows(&cookie, None, None, now - life));
        assert!(sessions.knows(&cookie, None, None, now + life - 1));
        assert!(sessions.is_open(&cookie, Instant::now()));
        assert!(!sessions.is_open(&cookie, Instant::now() + 2 * SESSION_LIFE));
        sessions.end(&cookie);
        assert!(!sessions.is_open(&cookie, Instant::now()));
    }

    #[test]
    fn keys_and_sessions_work_only_through_the_grant_that_made_them() {
        let sessions = Sessions::default();
        let regranted = WebGrant { serial: 2, ..LAPTOP };
        let desk = WebGrant { node: NodeId([2; 32]), ..LAPTOP };
        let ways = [None, Some(LAPTOP), Some(regranted), Some(desk)];
        for made in ways {
            let session = sign_in(&sessions, made);
            for used in ways {
                assert_eq!(works(&sessions, &session, used), made == used);
                let key = sessions.key(made, NOW).unwrap();
                assert_eq!(sessions.begin(&key, used, NOW).unwrap().is_some(), made == used);
            }
        }
    }

    #[test]
    fn keys_and_sessions_are_bounded() {
        let sessions = Sessions::default();
        let first = sessions.key(None, NOW).unwrap();
        for _ in 0..KEYS_MAX {
            sessions.key(None, NOW).unwrap();
        }
        assert!(sessions.begin(&first, None, NOW).unwrap().is_none(), "it made room");
        let [idle, busy] = [(); 2].map(|()| sign_in(&sessions, None));
        for _ in 2..SESSIONS_MAX + 1 {
            sign_in(&sessions, None);
            assert!(works(&sessions, &busy, None));
        }
        assert!(!works(&sessions, &idle, None));
        assert_eq!(sessions.table().sessions.len(), SESSIONS_MAX);
    }

    #[test]
    fn a_restart_keeps_sign_ins_unless_their_port_was_lost_or_their_file_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let state = Arc::new(StateDir::open(dir.path()).unwrap());
        let start = |port, exclusive| Sessions::load(state.clone(), port, exclusive);
        let sessions = start(7777, true);
        let local = sign_in(&sessions, None);
        let remote = sign_in(&sessions, Some(LAPTOP));
        let key = sessions.key(None, NOW).unwrap();
        let host = sessions.host_of(LAPTOP.node, "laptop").unwrap();
        sessions.save().unwrap();
        let path = dir.path().join(WEB_SESSIONS_FILE);
        let text = std::fs::read_to_string(&path).unwrap();
        assert!([&local.0, &local.1, &key].iter().all(|secret| !text.contains(*secret)), "{text}");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);

        let sessions = start(7777, true);
        assert!(works(&sessions, &local, None));
        assert!(sessions.begin(&key, None, NOW).unwrap().is_some());
        assert_eq!(sessions.node_at(&host), Some(LAPTOP.node));
        assert_eq!(sessions.host_of(LAPTOP.node, "renamed").unwrap(), host);
        assert_eq!(start(7777, false).node_at(&host), None);
        assert!(!works(&start(7778, true), &local, None));
        let sessions = start(7777, true);
        assert!(!works(&sessions, &local, None) && works(&sessions, &remote, Some(LAPTOP)));

        std::fs::write(&path, &text[..text.len() / 2]).unwrap();
        let sessions = start(7777, true);
        assert!(!works(&sessions, &remote, Some(LAPTOP)));
        let fresh = sign_in(&sessions, None);
        sessions.save().unwrap();
        assert!(works(&start(7777, true), &fresh, None));
    }

    proptest::proptest! {
        #[test]
        fn any_label_gives_one_valid_dns_label(label in r"(xn--)?[a-zA-Z0-9 .:/@ö-]{0,64}") {
            let host = Sessions::default().host_of(LAPTOP.node, &label).unwrap();
            let name = host.strip_suffix(".localhost").unwrap();
            proptest::prop_assert!(name.len() <= 63 && !name.starts_with('-') && !name.contains("--"));
            proptest::prop_assert!(name.bytes().all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'-')));
        }
    }
}
