//! The mail keys of a node: the secret ones, the published ones, and when each is replaced.
//!
//! | key | a new one is made | an old one stays valid for | saved |
//! |---|---|---|---|
//! | onion | every 6 h and at each start | 30 min | never: packets for a saved key could be replayed after a restart |
//! | short prekey | hourly | 2 h | yes |
//! | long prekey | every 3 days | 31 days of running time: the longest lifetime of a letter, and a day | yes |
//!
//! The time for which an old key stays valid begins when a newer key replaces it, and only a running node replaces
//! keys. So the last long prekey that a node has published is its fallback key: it outlasts any absence.
//!
//! Clocks may be wrong, and people set them. If the clock is set while the node runs, the times of all keys are shifted
//! ([`KeyRing::clock_was_set`]). If the clock is set while the node is off, the node cannot notice that. So after a
//! start it replaces keys from the future. Keys that seem to have expired are deleted only after the clock has run
//! steadily for ten minutes. The age of another node's key is the time since this node first saw it, so no clocks are
//! compared.

use std::time::Duration;

use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use kith_base::wire::bounded::{Blob, List};
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use x25519_dalek::{PublicKey, StaticSecret};
use zeroize::Zeroize;

use super::CLOCK_TOLERANCE_MS;
use super::onion::OnionSecret;
use super::seal::PreKey;

const MINUTE_MS: u64 = 60 * 1000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// How long an onion key is used before a new one replaces it, milliseconds: 6 hours.
pub const ONION_LIFE_MS: u64 = 6 * HOUR_MS;
/// How long a retired onion key is still accepted, milliseconds: 30 minutes.
pub const ONION_GRACE_MS: u64 = 30 * MINUTE_MS;
/// How long a short prekey is used before a new one replaces it, milliseconds: an hour.
pub const SHORT_LIFE_MS: u64 = HOUR_MS;
/// How long a retired short prekey still opens letters, milliseconds: two hours.
pub const SHORT_KEEP_MS: u64 = 2 * HOUR_MS;
/// How long a long prekey is used before a new one replaces it, milliseconds: three days.
pub const LONG_LIFE_MS: u64 = 3 * DAY_MS;
/// How long a retired long prekey still opens letters, milliseconds: 31 days in which the node runs.
pub const LONG_KEEP_MS: u64 = 31 * DAY_MS;
/// While the node runs, a letter can be opened for at most this long after its arrival, milliseconds: for the whole
/// life of a long prekey.
pub const OPENS_FOR_MS: u64 = LONG_LIFE_MS + LONG_KEEP_MS;
/// Maximum number of mailboxes that a node publishes.
pub const MAILBOXES_MAX: usize = 3;
/// Maximum number of saved keys of one sort. Regular rotation needs 4 short and 12 long prekeys. A node that is
/// often off, or whose clock jumps, has more keys, and the oldest are deleted.
pub const STORED_MAX: usize = 16;

/// Maximum number of onion keys at a time: the newest and two retired ones. The second retired key exists only if a key
/// was replaced early.
const ONIONS_MAX: usize = 3;
/// Time for letters to arrive: senders stop using a key this long before its owner deletes it.
const ARRIVAL_MS: u64 = HOUR_MS;
/// If the clock advances by more than this between two checks of the keys, it was set or the machine slept. Normally
/// the keys are checked at least once an hour.
const STEP_MS_MAX: u64 = 2 * HOUR_MS;
/// How long expired keys are kept after the clock was set or the machine slept.
const KEEP_AFTER_STEP_MS: u64 = 10 * MINUTE_MS;

/// The keys that a node publishes in its card ([`kith_mesh::record::Card::keys`]).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailKeys {
    /// X25519 public key that packets are wrapped for, 32 bytes.
    pub onion: [u8; 32],
    /// When the onion key was made, Unix seconds.
    pub onion_made_s: u64,
    /// The short prekey, for letters that are sent to the node itself.
    pub short: PreKey,
    /// When the short prekey was made, Unix seconds.
    pub short_made_s: u64,
    /// The long prekey, for letters that may wait in a mailbox.
    pub long: PreKey,
    /// When the long prekey was made, Unix seconds.
    pub long_made_s: u64,
    /// The nodes that keep letters for the owner while it is away.
    pub mailboxes: List<NodeId, MAILBOXES_MAX>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadKeys {
    /// The node publishes no keys, so it accepts no letters.
    #[error("it publishes no keys")]
    None,
    #[error("unknown key version {0}")]
    Version(u8),
    /// The keys cannot be decoded, or bytes are left over.
    #[error("the keys are malformed")]
    Malformed,
}

impl MailKeys {
    const VERSION: u8 = 1;

    /// Encodes the keys for a card: a version byte, then postcard.
    pub fn encode(&self) -> Blob<512> {
        let bytes = postcard::serialize_with_flavor(self, vec![MailKeys::VERSION]);
        let bytes = bytes.expect("bounded values always encode");
        Blob::new(bytes).expect("three keys and three ids have at most 240 bytes")
    }

    pub fn decode(bytes: &[u8]) -> Result<MailKeys, BadKeys> {
        let (&version, rest) = bytes.split_first().ok_or(BadKeys::None)?;
        if version != MailKeys::VERSION {
            return Err(BadKeys::Version(version));
        }
        match postcard::from_bytes_exact::<MailKeys>(rest) {
            Ok(keys) if keys.short.id != 0 && keys.long.id != 0 => Ok(keys),
            _ => Err(BadKeys::Malformed),
        }
    }

    /// Whether the owner still accepts packets for the onion key. `known` is how long this node has known the key.
    pub fn usable_onion(&self, known: Duration) -> bool {
        known < Duration::from_millis(ONION_LIFE_MS + ONION_GRACE_MS)
    }

    /// The prekey with which a letter to the owner is sealed: the short one, or the long one if the letter may have to
    /// wait (`offline`) or the short one is too old. `known` is how long this node has known the keys.
    pub fn prekey(&self, known: Duration, offline: bool) -> &PreKey {
        let short = Duration::from_millis(SHORT_LIFE_MS + SHORT_KEEP_MS - ARRIVAL_MS);
        if known < short && !offline { &self.short } else { &self.long }
    }
}

/// 32 secret bytes; wiped from memory when dropped, and never shown.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct SecretBytes([u8; 32]);

impl Drop for SecretBytes {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

/// A secret prekey as it is stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StoredKey {
    secret: SecretBytes,
    made_ms: u64,
    until_ms: Option<u64>,
}

/// The part of a [`KeyRing`] that is saved: the prekeys, newest last. Only the owner of the file may read it, because
/// the prekeys are secret. They are wiped from memory when dropped.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, derive_more::Debug)]
#[debug("Stored({} short, {} long)", short.len(), long.len())]
pub struct StoredKeys {
    short: List<StoredKey, STORED_MAX>,
    long: List<StoredKey, STORED_MAX>,
}

/// A prekey with its secret.
#[derive(Clone)]
struct KeyPair {
    secret: SecretBytes,
    public: PreKey,
}

impl KeyPair {
    /// Makes the prekey of a secret. None if the prekey's id would be 0, which happens once in 2^32.
    fn of(secret: SecretBytes) -> Option<KeyPair> {
        let key = PublicKey::from(&StaticSecret::from(secret.0)).to_bytes();
        let hash: [u8; 32] = Sha256::digest(key).into();
        let id = u32::from_be_bytes(*hash.first_chunk().expect("4 of 32 bytes"));
        (id != 0).then_some(KeyPair { secret, public: PreKey { id, key } })
    }
}

#[derive(Clone)]
struct TimedKey<K> {
    key: K,
    made_ms: u64,
    /// When the key is deleted; None while the key is the newest.
    until_ms: Option<u64>,
}

/// All keys of one sort, newest last; never empty.
#[derive(Clone)]
struct KeyHistory<K> {
    keys: Vec<TimedKey<K>>,
    life_ms: u64,
    keep_ms: u64,
    max: usize,
}

/// What a rotation has changed.
#[derive(Default)]
struct Rotation {
    renewed: bool,
    dropped: bool,
}

impl<K> KeyHistory<K> {
    fn newest(&self) -> &TimedKey<K> {
        self.keys.last().expect("there is always one")
    }

    /// Makes `key` the newest key and retires the previous one.
    fn renew(&mut self, now_ms: u64, key: K) {
        let until_ms = Some(now_ms.saturating_add(self.keep_ms));
        for old in self.keys.iter_mut().filter(|k| k.until_ms.is_none()) {
            old.until_ms = until_ms;
        }
        self.keys.push(TimedKey { key, made_ms: now_ms, until_ms: None });
        let surplus = self.keys.len().saturating_sub(self.max);
        self.keys.drain(..surplus);
    }

    /// Makes a new key if one is due. Deletes expired keys only if the clock has run steadily (`steady`).
    fn rotate(&mut self, now_ms: u64, steady: bool, make: impl FnOnce(&Self) -> K) -> Rotation {
        let mut turn = Rotation::default();
        let newest = self.newest();
        // If the clock was set back, the newest key may be from the future.
        // It would then stay in use for too long, so it is replaced.
        let from_future = newest.made_ms > now_ms.saturating_add(CLOCK_TOLERANCE_MS);
        if from_future || now_ms.saturating_sub(newest.made_ms) >= self.life_ms {
            let key = make(self);
            self.renew(now_ms, key);
            turn.renewed = true;
        }
        // If the clock was ahead when a key was retired, the key would be kept for too long. So no retired key is kept
        // for longer than `keep_ms` from now.
        let latest_ms = now_ms.saturating_add(self.keep_ms);
        for key in &mut self.keys {
            key.until_ms = key.until_ms.map(|until| until.min(latest_ms));
        }
        if steady {
            let before = self.keys.len();
            self.keys.retain(|k| k.until_ms.is_none_or(|until| until > now_ms));
            turn.dropped = self.keys.len() < before;
        }
        turn
    }

    /// Keeps the retired keys for longer, because the node has not run for this time.
    fn postpone_ends(&mut self, by_ms: u64) {
        for key in &mut self.keys {
            key.until_ms = key.until_ms.map(|until| until.saturating_add(by_ms));
        }
    }

    fn clock_was_set(&mut self, by_ms: i64) {
        for key in &mut self.keys {
            key.made_ms = key.made_ms.saturating_add_signed(by_ms);
            key.until_ms = key.until_ms.map(|until| until.saturating_add_signed(by_ms));
        }
    }

    fn due_ms(&self) -> u64 {
        self.newest().made_ms.saturating_add(self.life_ms)
    }

    /// When the first of the retired keys expires, Unix milliseconds.
    fn first_end_ms(&self) -> Option<u64> {
        self.keys.iter().filter_map(|k| k.until_ms).min()
    }
}

/// All secret mail keys of a node; wiped from memory when dropped.
#[derive(Clone, derive_more::Debug)]
#[debug("KeyRing")]
pub struct KeyRing {
    onion: KeyHistory<OnionSecret>,
    short: KeyHistory<KeyPair>,
    long: KeyHistory<KeyPair>,
    /// The time of the last check of the keys, Unix milliseconds.
    checked_ms: u64,
    /// Expired keys are kept until this time, Unix milliseconds.
    kept_until_ms: u64,
}

impl KeyRing {
    /// Makes the first keys of a node. `seed` must be secret and new.
    pub fn new(now_ms: u64, seed: &[u8; 32]) -> KeyRing {
        let nothing = StoredKeys { short: List::default(), long: List::default() };
        KeyRing::restore(nothing, now_ms, seed)
    }

    /// Restores saved prekeys. Makes a new onion key, and new prekeys if they are due. Deletes no key yet, because some
    /// machines correct their clock only after the start.
    pub fn restore(stored: StoredKeys, now_ms: u64, seed: &[u8; 32]) -> KeyRing {
        let mut rng = ChaCha20Rng::from_seed(*seed);
        let mut history = |stored: &[StoredKey], life_ms, keep_ms| {
            let aged = |k: &StoredKey| {
                let key = KeyPair::of(k.secret.clone())?;
                Some(TimedKey { key, made_ms: k.made_ms, until_ms: k.until_ms })
            };
            let keys = stored.iter().filter_map(aged).collect();
            let mut history = KeyHistory { keys, life_ms, keep_ms, max: STORED_MAX };
            if history.keys.last().is_none_or(|k| k.until_ms.is_some()) {
                let key = new_pair(&mut rng, |_| false);
                history.renew(now_ms, key);
            }
            history
        };
        let short = history(&stored.short, SHORT_LIFE_MS, SHORT_KEEP_MS);
        let mut long = history(&stored.long, LONG_LIFE_MS, LONG_KEEP_MS);
        // The newest short prekey is from the last hour in which the node ran.
        long.postpone_ends(now_ms.saturating_sub(short.due_ms()));
        let key = TimedKey { key: new_onion(&mut rng), made_ms: now_ms, until_ms: None };
        let onion = KeyHistory {
            keys: vec![key],
            life_ms: ONION_LIFE_MS,
            keep_ms: ONION_GRACE_MS,
            max: ONIONS_MAX,
        };
        let kept_until_ms = now_ms.saturating_add(KEEP_AFTER_STEP_MS);
        let mut ring = KeyRing { onion, short, long, checked_ms: now_ms, kept_until_ms };
        ring.rotate_all(now_ms, false, &mut rng);
        ring
    }

    /// Makes the new keys that are due, and deletes expired ones. Returns true if saved or published keys have changed.
    /// The caller must save them ([`KeyRing::stored`]) before it publishes them.
    pub fn rotate(&mut self, now_ms: u64, seed: &[u8; 32]) -> bool {
        if !self.ran_steadily(now_ms) {
            self.kept_until_ms = now_ms.saturating_add(KEEP_AFTER_STEP_MS);
            self.long.postpone_ends(now_ms.saturating_sub(self.checked_ms));
        }
        self.checked_ms = now_ms;
        self.rotate_all(now_ms, self.can_expire(now_ms), &mut ChaCha20Rng::from_seed(*seed))
    }

    fn rotate_all(&mut self, now_ms: u64, steady: bool, rng: &mut ChaCha20Rng) -> bool {
        let onion = self.onion.rotate(now_ms, steady, |_| new_onion(rng));
        let long_ids = ids(&self.long);
        let short = self.short.rotate(now_ms, steady, |history| {
            new_pair(rng, |id| long_ids.contains(&id) || ids(history).contains(&id))
        });
        let short_ids = ids(&self.short);
        let long = self.long.rotate(now_ms, steady, |history| {
            new_pair(rng, |id| short_ids.contains(&id) || ids(history).contains(&id))
        });
        onion.renewed || [short, long].iter().any(|turn| turn.renewed || turn.dropped)
    }

    /// Shifts the times of all keys by the amount that the clock was set. The keys must be saved and published again.
    pub fn clock_was_set(&mut self, by_ms: i64) {
        self.onion.clock_was_set(by_ms);
        self.short.clock_was_set(by_ms);
        self.long.clock_was_set(by_ms);
        self.checked_ms = self.checked_ms.saturating_add_signed(by_ms);
        self.kept_until_ms = self.kept_until_ms.saturating_add_signed(by_ms);
    }

    /// Saved ids of received letters may be deleted only if they expire before this time, Unix milliseconds. The other
    /// ids are needed to find duplicates, because the keys of their letters may still exist. If the node was off for a
    /// while, keys exist for longer than [`OPENS_FOR_MS`].
    pub fn forgotten_ms(&self) -> u64 {
        let made = self.short.keys.iter().chain(&self.long.keys).map(|key| key.made_ms);
        made.min().unwrap_or(0).saturating_add(OPENS_FOR_MS)
    }

    /// Replaces the onion key early. This is needed after so many packets that replays of further ones would not be
    /// noticed. The caller must publish the new key.
    pub fn rotate_onion(&mut self, now_ms: u64, seed: &[u8; 32]) {
        self.onion.renew(now_ms, new_onion(&mut ChaCha20Rng::from_seed(*seed)));
    }

    /// When [`KeyRing::rotate`] is due again, Unix milliseconds: at the latest an hour after the last call.
    pub fn next_rotation_ms(&self) -> u64 {
        let due = self.onion.due_ms().min(self.short.due_ms()).min(self.long.due_ms());
        // A retired onion key is deleted as soon as it expires: packets for it are refused anyway. A retired prekey
        // can wait for the hourly rotation. But if an expired prekey was kept because the clock did not run steadily,
        // it is deleted as soon as the clock counts as steady.
        let prekeys = [self.short.first_end_ms(), self.long.first_end_ms()];
        let late = prekeys.into_iter().flatten().filter(|end| *end <= self.checked_ms);
        let ends = self.onion.first_end_ms().into_iter().chain(late);
        ends.map(|end| end.max(self.kept_until_ms)).fold(due, u64::min)
    }

    /// The onion keys that peel packets at `now_ms`, newest first.
    pub fn onion_secrets(&self, now_ms: u64) -> Vec<&OnionSecret> {
        let live = self.onion.keys.iter().rev().filter(|k| !self.is_expired(k, now_ms));
        live.map(|k| &k.key).collect()
    }

    /// The X25519 secret of the prekey with this id, if the prekey still opens letters at `now_ms`.
    pub fn secret_of(&self, id: u32, now_ms: u64) -> Option<[u8; 32]> {
        let mut keys = self.short.keys.iter().chain(&self.long.keys);
        let key = keys.find(|k| k.key.public.id == id)?;
        (!self.is_expired(key, now_ms)).then_some(key.key.secret.0)
    }

    pub fn published(&self, mailboxes: List<NodeId, MAILBOXES_MAX>) -> MailKeys {
        let (onion, short, long) = (self.onion.newest(), self.short.newest(), self.long.newest());
        MailKeys {
            onion: onion.key.public(),
            onion_made_s: onion.made_ms / 1000,
            short: short.key.public,
            short_made_s: short.made_ms / 1000,
            long: long.key.public,
            long_made_s: long.made_ms / 1000,
            mailboxes,
        }
    }

    pub fn stored(&self) -> StoredKeys {
        let stored = |history: &KeyHistory<KeyPair>| {
            List::first_of(history.keys.iter().map(|k| StoredKey {
                secret: k.key.secret.clone(),
                made_ms: k.made_ms,
                until_ms: k.until_ms,
            }))
        };
        StoredKeys { short: stored(&self.short), long: stored(&self.long) }
    }

    /// Whether the clock has run steadily since the last check.
    fn ran_steadily(&self, now_ms: u64) -> bool {
        now_ms.checked_sub(self.checked_ms).is_some_and(|step| step <= STEP_MS_MAX)
    }

    /// Whether keys that have expired at `now_ms` can be deleted.
    fn can_expire(&self, now_ms: u64) -> bool {
        self.ran_steadily(now_ms) && now_ms >= self.kept_until_ms
    }

    fn is_expired<K>(&self, key: &TimedKey<K>, now_ms: u64) -> bool {
        key.until_ms.is_some_and(|until| until <= now_ms) && self.can_expire(now_ms)
    }
}

fn ids(history: &KeyHistory<KeyPair>) -> Vec<u32> {
    history.keys.iter().map(|k| k.key.public.id).collect()
}

fn new_onion(rng: &mut ChaCha20Rng) -> OnionSecret {
    let mut seed = SecretBytes([0; 32]);
    rng.fill_bytes(&mut seed.0);
    OnionSecret::from_seed(&seed.0)
}

/// A new prekey whose id is not `taken`.
fn new_pair(rng: &mut ChaCha20Rng, taken: impl Fn(u32) -> bool) -> KeyPair {
    loop {
        let mut secret = SecretBytes([0; 32]);
        rng.fill_bytes(&mut secret.0);
        if let Some(pair) = KeyPair::of(secret).filter(|pair| !taken(pair.public.id)) {
            return pair;
        }
    }
}
