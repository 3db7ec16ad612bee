//! Browser sessions. A link contains a one-time key, and the page exchanges the key for a session.
//!
//! A session has two secrets, and a request must send both: a cookie that scripts cannot read, and a page
//! key in a header. Cookies ignore the port, so browsers also send them to other servers on the loopback
//! addresses. The page key is stored where only pages from this port can read it.
//!
//! While the daemon is stopped, an open tab sends both to whoever has the port. So a page key is
//! valid for one *run* of the API. The page derives the next one from the run's random name and the
//! session's seed, which no script can read. Keys of links end with the run, too.
//!
//! A key or session that was made through a member's grant works only through that grant, and one that was made on this
//! machine only here.

use std::collections::VecDeque;
use std::io;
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

use crate::base::access::{grant_of, only};
use crate::base::failure::{Code, Failure};
use crate::base::proof::mac;

pub const PAGE_HEADER: &str = "x-kith-page";
/// Names the run: in a refusal, and in a request that a daemon passes on to another node.
pub const RUN_HEADER: &str = "x-kith-run";
/// The host name at which the browser has made a request that is passed on.
pub const HOST_HEADER: &str = "x-kith-host";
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
pub const SESSION_LIFE: Duration = Duration::from_hours(30 * 24);
/// Maximum number of host names for other nodes. If there are more, the least recently opened one is removed.
const HOSTS_MAX: usize = 256;
/// Maximum number of characters of a node's label in its host name.
const HOST_LABEL_MAX: usize = 24;

/// The open sessions, the unused keys, and the host names of other nodes' web UIs.
#[cfg_attr(test, derive(Default))]
pub struct Sessions {
    /// The name of this run. Nobody can know it in advance.
    pub run: String,
    /// The keys of unused sign-in links, oldest first.
    keys: Mutex<VecDeque<SessionSecret>>,
    table: Mutex<WebSessions>,
    /// Where the table is saved. The lock orders the writes.
    state: Option<Mutex<Arc<StateDir>>>,
}

/// The way by which a browser reaches this node. Its secrets work only there.
pub struct Scope {
    /// The member's grant, and the host name there; `None` for a browser on this machine.
    grant: Option<String>,
    /// The runs of all daemons on the way.
    pub run: String,
}

/// The secrets of a new session.
pub struct SignIn {
    pub cookie: String,
    pub seed: String,
    pub page_key: String,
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

fn secret(text: &str, scope: &Scope, now_ms: u64) -> SessionSecret {
    SessionSecret { hash: hash(text), created_ms: now_ms, grant: scope.grant.clone() }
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
    pub fn load(state: Option<Arc<StateDir>>, port: u16, exclusive: bool) -> io::Result<Sessions> {
        let read = state.as_deref().map(WebSessions::read).transpose().unwrap_or_else(|error| {
            log::warn!("web UI sign-ins are lost: cannot read {WEB_SESSIONS_FILE}: {error}");
            None
        });
        let saved = read.unwrap_or_default();
        let mut table = WebSessions { port, ..saved.clone() };
        table.sessions.retain(|session| !session.seed.is_empty());
        if saved.port != port {
            table.sessions.retain(|session| session.cookie.grant.is_some());
        }
        if saved.port != port || !exclusive {
            table.hosts.clear();
        }
        let changed = saved != WebSessions::default() && saved != table;
        let sessions = Sessions {
            run: HEXLOWER.encode(&random_secret()?),
            keys: Mutex::default(),
            table: Mutex::new(table),
            state: state.map(Mutex::new),
        };
        if changed && let Err(error) = sessions.save() {
            log::warn!("cannot delete outdated web UI sign-ins: {error}");
        }
        Ok(sessions)
    }

    /// The way by which this request has come.
    pub fn scope(&self, request: &HttpRequest) -> Scope {
        let Some(WebGrant { node, serial }) = grant_of(request) else {
            return Scope { grant: None, run: self.run.clone() };
        };
        let header = |name| only(request.headers(), name).unwrap_or_default();
        Scope {
            grant: Some(format!("{node}/{serial}/{}", hash(header(HOST_HEADER)))),
            run: mac(&self.run, header(RUN_HEADER)),
        }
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
    pub fn key(&self, scope: &Scope, now_ms: u64) -> Result<String, Failure> {
        let key = random_text()?;
        push_bounded(
            &mut self.keys.lock(),
            secret(&mac(&key, &scope.run), scope, now_ms),
            KEYS_MAX,
        );
        Ok(key)
    }

    /// Exchanges a key for a new session; `None` if the key is invalid. It cannot be used again.
    pub fn begin(&self, key: &str, scope: &Scope, now_ms: u64) -> Result<Option<SignIn>, Failure> {
        let shown = secret(&mac(key, &scope.run), scope, now_ms);
        let mut keys = self.keys.lock();
        keys.retain(|key| is_fresh(key, KEY_LIFE, now_ms));
        let Some(at) = keys.iter().position(|key| is_same(key, &shown)) else {
            return Ok(None);
        };
        let cookie = random_text()?;
        let seed = random_text()?;
        keys.remove(at);
        let sessions = &mut self.table().sessions;
        sessions.retain(|session| is_fresh(&session.cookie, SESSION_LIFE, now_ms));
        let session = WebSession { cookie: secret(&cookie, scope, now_ms), seed: seed.clone() };
        push_bounded(sessions, session, SESSIONS_MAX);
        Ok(Some(SignIn { page_key: mac(&seed, &scope.run), cookie, seed }))
    }

    /// Whether the cookie belongs to a session of this scope. Without `page`, the page key is not
    /// checked, which only paths with a secret of their own may ask for.
    pub fn knows(&self, cookie: &str, page: Option<&str>, scope: &Scope, now_ms: u64) -> bool {
        let shown = secret(cookie, scope, now_ms);
        self.use_one(now_ms, |session| {
            is_same(&session.cookie, &shown)
                && page.is_none_or(|page| fits(&mac(&session.seed, &scope.run), page).into())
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

    /// Ends a session. One on this machine takes the sessions on other nodes with it, because
    /// nothing tells which of them are in the same browser. They are bound to their host names, so
    /// this also works for a node that is offline.
    pub fn end(&self, cookie: &str) {
        let shown = hash(cookie);
        let mut table = self.table();
        let at = table.sessions.iter().position(|one| fits(&one.cookie.hash, &shown).into());
        let ended = at.and_then(|at| table.sessions.remove(at));
        if ended.is_some_and(|session| session.cookie.grant.is_none()) {
            table.hosts.clear();
        }
    }

    /// Whether a session that was admitted earlier is still open at this time.
    pub fn is_open(&self, cookie: &str, at: Instant) -> bool {
        let ahead = at.saturating_duration_since(Instant::now()).as_millis();
        let at_ms = unix_ms().saturating_add(u64::try_from(ahead).unwrap_or(u64::MAX));
        let shown = hash(cookie);
        self.use_one(at_ms, |session| fits(&session.cookie.hash, &shown).into())
    }

    /// The host name for another node's web UI. It is random, so that neither other users of this
    /// machine nor the pages of other nodes can address it. A node keeps its name until a sign-out,
    /// and no other key gets it.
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
    const NAS: NodeId = NodeId([1; 32]);
    const HERE: &Scope = &Scope { grant: None, run: String::new() };

    fn through(grant: &str) -> Scope {
        Scope { grant: Some(grant.into()), run: String::new() }
    }

    fn sign_in(sessions: &Sessions, scope: &Scope) -> SignIn {
        let key = sessions.key(scope, NOW).unwrap();
        sessions.begin(&key, scope, NOW).unwrap().expect("a fresh key fits")
    }

    fn works(sessions: &Sessions, session: &SignIn, scope: &Scope) -> bool {
        sessions.knows(&session.cookie, Some(&session.page_key), scope, NOW)
    }

    #[test]
    fn a_key_works_once_and_not_for_ever() {
        let sessions = Sessions::default();
        let begins = |key: &str, now| sessions.begin(key, HERE, now).unwrap().is_some();
        let key = sessions.key(HERE, NOW).unwrap();
        assert_eq!(key.len(), 26);
        assert!(begins(&key, NOW));
        assert!(!begins(&key, NOW), "used");
        let key = sessions.key(HERE, NOW).unwrap();
        assert!(!begins(&key[1..], NOW) && !begins("", NOW) && !begins(&hash(&key), NOW));
        assert!(!begins(&key, NOW + 600_000), "too old");
    }

    #[test]
    fn both_halves_of_one_session_are_needed() {
        let sessions = Sessions::default();
        let [one, other] = [(); 2].map(|()| sign_in(&sessions, HERE));
        assert!(works(&sessions, &one, HERE) && works(&sessions, &other, HERE));
        for page in [&other.page_key, &one.seed, ""] {
            assert!(!sessions.knows(&one.cookie, Some(page), HERE, NOW));
        }
        sessions.end(&one.cookie);
        assert!(!works(&sessions, &one, HERE) && works(&sessions, &other, HERE));
    }

    #[test]
    fn only_the_end_of_a_local_session_closes_the_way_to_other_nodes() {
        let sessions = Sessions::default();
        let host = sessions.host_of(NAS, "nas").unwrap();
        sessions.end("unknown");
        sessions.end(&sign_in(&sessions, &through("laptop")).cookie);
        assert_eq!(sessions.node_at(&host), Some(NAS));
        sessions.end(&sign_in(&sessions, HERE).cookie);
        assert_eq!(sessions.node_at(&host), None);
    }

    #[test]
    fn a_session_expires_whichever_way_the_clock_moves() {
        let sessions = Sessions::default();
        let now = unix_ms();
        let key = sessions.key(HERE, now).unwrap();
        let cookie = sessions.begin(&key, HERE, now).unwrap().unwrap().cookie;
        let life = u64::try_from(SESSION_LIFE.as_millis()).unwrap();
        assert!(!sessions.knows(&cookie, None, HERE, now + life));
        assert!(!sessions.knows(&cookie, None, HERE, now - life));
        assert!(sessions.knows(&cookie, None, HERE, now + life - 1));
        assert!(sessions.is_open(&cookie, Instant::now()));
        assert!(!sessions.is_open(&cookie, Instant::now() + 2 * SESSION_LIFE));
        sessions.end(&cookie);
        assert!(!sessions.is_open(&cookie, Instant::now()));
    }

    #[test]
    fn keys_and_sessions_work_only_through_the_grant_and_in_the_run_that_made_them() {
        let sessions = Sessions::default();
        let later = Scope { run: "later".into(), ..through("laptop/1") };
        let ways = [HERE, &through("laptop/1"), &through("laptop/2"), &through("desk/1"), &later];
        for made in ways {
            let session = sign_in(&sessions, made);
            for used in ways {
                let is_same = std::ptr::eq(made, used);
                assert_eq!(works(&sessions, &session, used), is_same);
                let key = sessions.key(made, NOW).unwrap();
                assert_eq!(sessions.begin(&key, used, NOW).unwrap().is_some(), is_same);
            }
        }
    }

    #[test]
    fn keys_and_sessions_are_bounded() {
        let sessions = Sessions::default();
        let first = sessions.key(HERE, NOW).unwrap();
        for _ in 0..KEYS_MAX {
            sessions.key(HERE, NOW).unwrap();
        }
        assert!(sessions.begin(&first, HERE, NOW).unwrap().is_none(), "it made room");
        let [idle, busy] = [(); 2].map(|()| sign_in(&sessions, HERE));
        for _ in 2..SESSIONS_MAX + 1 {
            sign_in(&sessions, HERE);
            assert!(works(&sessions, &busy, HERE));
        }
        assert!(!works(&sessions, &idle, HERE));
        assert_eq!(sessions.table().sessions.len(), SESSIONS_MAX);
    }

    #[test]
    fn a_restart_keeps_sign_ins_unless_their_port_was_lost_or_their_file_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let state = Arc::new(StateDir::open(dir.path()).unwrap());
        let start = |port, exclusive| Sessions::load(Some(state.clone()), port, exclusive).unwrap();
        let laptop = &through("laptop");
        let sessions = start(7777, true);
        let local = sign_in(&sessions, HERE);
        let remote = sign_in(&sessions, laptop);
        let host = sessions.host_of(NAS, "nas").unwrap();
        sessions.save().unwrap();
        let path = dir.path().join(WEB_SESSIONS_FILE);
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(!text.contains(&local.cookie) && !text.contains(&local.page_key), "{text}");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);

        assert_ne!(start(7777, true).run, sessions.run);
        let sessions = start(7777, true);
        assert!(works(&sessions, &local, HERE));
        assert_eq!(sessions.node_at(&host), Some(NAS));
        assert_eq!(sessions.host_of(NAS, "renamed").unwrap(), host);
        assert_eq!(start(7777, false).node_at(&host), None);
        assert!(!works(&start(7778, true), &local, HERE));
        let sessions = start(7777, true);
        assert!(!works(&sessions, &local, HERE) && works(&sessions, &remote, laptop));

        // Anybody could derive the page keys of a session without a seed.
        std::fs::write(&path, text.replace("seed", "page_hash")).unwrap();
        assert!(!start(7777, true).knows(&local.cookie, None, HERE, NOW));

        std::fs::write(&path, &text[..text.len() / 2]).unwrap();
        let sessions = start(7777, true);
        assert!(!works(&sessions, &remote, laptop));
        let fresh = sign_in(&sessions, HERE);
        sessions.save().unwrap();
        assert!(works(&start(7777, true), &fresh, HERE));
    }

    proptest::proptest! {
        #[test]
        fn any_label_gives_one_valid_dns_label(label in r"(xn--)?[a-zA-Z0-9 .:/@ö-]{0,64}") {
            let host = Sessions::default().host_of(NAS, &label).unwrap();
            let name = host.strip_suffix(".localhost").unwrap();
            proptest::prop_assert!(name.len() <= 63 && !name.starts_with('-') && !name.contains("--"));
            proptest::prop_assert!(name.bytes().all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'-')));
        }
    }
}
