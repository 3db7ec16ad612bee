//! A device's health, as words among the tags of its card.
//!
//! The card signs the report, and the directory stores it and passes it on.
//! Cards are passed on, so each word is encrypted: with the key of its folder, or else with that
//! of the network. The first word counts the others, so a reader knows if some did not fit.

use std::collections::BTreeMap;

use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, Nonce, UnboundKey};
use data_encoding::BASE64URL_NOPAD;
use kith_base::wire::bounded::Text;
use kith_folders::replica::keys::{PublicKey, SecretKey};
use kith_folders::{FolderId, FolderKey};
use kith_mesh::NodeId;
use kith_mesh::record::domain_separated;
use sha2::{Digest, Sha256};

use super::Kind;
use super::audience::{ReportAudience, Salt, unlock};
use super::kind::Reach;

const HEAD: &str = "health=";
const PROBLEM: &str = "p=";
const SALT: &str = "k=";
/// Maximum number of words after the first.
pub(super) const PROBLEMS_MAX: usize = 12;
const UNKNOWN_MIB: u32 = u32::MAX;

/// A version of kith: major, minor and patch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
#[display("{}.{}.{}", _0[0], _0[1], _0[2])]
pub struct Version(pub [u8; 3]);

impl Version {
    pub fn current() -> Version {
        let parts = [
            env!("CARGO_PKG_VERSION_MAJOR"),
            env!("CARGO_PKG_VERSION_MINOR"),
            env!("CARGO_PKG_VERSION_PATCH"),
        ];
        Version(parts.map(|part| part.parse().unwrap_or(u8::MAX)))
    }
}

/// Encrypts words. With AES-GCM-SIV, a repeated nonce reveals only that two words are equal.
pub struct ReportKey([u8; 32]);

impl ReportKey {
    /// The key of all devices that know a network's secret.
    pub fn of_network(secret: &[u8]) -> ReportKey {
        ReportKey(Sha256::digest(domain_separated("health", secret)).into())
    }

    /// The key of a folder's members.
    pub fn of_folder(key: &FolderKey) -> ReportKey {
        ReportKey(key.derive("health"))
    }

    fn salted(&self, salt: Option<&Salt>) -> ReportKey {
        let mixed =
            salt.map(|salt| Sha256::new().chain_update(self.0).chain_update(salt).finalize());
        ReportKey(mixed.map_or(self.0, Into::into))
    }

    fn cipher(&self) -> LessSafeKey {
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM_SIV, &self.0).expect("the key has 32 bytes"))
    }

    pub(super) fn seal(&self, prefix: &str, author: &NodeId, mut bytes: Vec<u8>) -> String {
        let sealed =
            self.cipher().seal_in_place_append_tag(nonce(author), Aad::from(prefix), &mut bytes);
        sealed.expect("a few bytes can be encrypted");
        format!("{prefix}{}", BASE64URL_NOPAD.encode(&bytes))
    }

    /// The first `N` bytes of a word. Later versions may add more.
    fn open<const N: usize>(&self, prefix: &str, author: &NodeId, word: &str) -> Option<[u8; N]> {
        let mut bytes = BASE64URL_NOPAD.decode(word.strip_prefix(prefix)?.as_bytes()).ok()?;
        let plain =
            self.cipher().open_in_place(nonce(author), Aad::from(prefix), &mut bytes).ok()?;
        plain.first_chunk().copied()
    }
}

fn nonce(author: &NodeId) -> Nonce {
    Nonce::assume_unique_for_key(*author.0.first_chunk().expect("an id has 32 bytes"))
}

pub struct ReportKeys {
    /// Its own.
    pub device: SecretKey,
    /// That of its network.
    pub network: ReportKey,
    /// Those of its folders.
    pub folders: BTreeMap<FolderId, ReportKey>,
}

/// A problem in a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reported {
    pub kind: Kind,
    /// The folder. It is not sent, but follows from the key that opens the word.
    pub folder: Option<FolderId>,
    /// When it began, in Unix seconds by its device's clock.
    pub since_s: u32,
    /// How many things it concerns.
    pub count: u32,
}

/// What a device says about its health.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealthReport {
    pub version: Version,
    /// The free space on the fullest disk that it uses. It is sent in whole MiB.
    pub free_bytes: Option<u64>,
    /// Its problems, the gravest first.
    pub problems: Vec<Reported>,
    /// For writing: the readers of the folders that have former members.
    pub audiences: BTreeMap<FolderId, ReportAudience>,
    /// Number of problems for which the reader has no key.
    pub sealed: usize,
    /// Number of words that did not fit.
    pub omitted: usize,
}

impl HealthReport {
    /// Whether it has no problem at all.
    pub fn is_clean(&self) -> bool {
        self.problems.is_empty() && self.sealed == 0 && self.omitted == 0
    }

    /// The words for the card.
    pub fn write(&self, author: &NodeId, keys: &ReportKeys) -> Text<1024> {
        let mut words = Vec::new();
        let mut unwritten = 0;
        for problem in &self.problems {
            let key = problem.folder.map_or(Some(&keys.network), |id| keys.folders.get(&id));
            let Some(key) = key.filter(|_| words.len() < PROBLEMS_MAX) else {
                unwritten += 1;
                continue;
            };
            let audience = problem.folder.and_then(|id| self.audiences.get(&id));
            let (salt, locked) = audience.map(|audience| audience.lock(&keys.device)).unzip();
            let locked = locked.map(|bytes| format!("{SALT}{}", BASE64URL_NOPAD.encode(&bytes)));
            words.extend(locked.filter(|word| !words.contains(word)));
            let mut bytes = vec![problem.kind.into()];
            bytes.extend(problem.since_s.to_le_bytes());
            bytes.extend(problem.count.to_le_bytes());
            words.push(key.salted(salt.as_ref()).seal(PROBLEM, author, bytes));
        }
        let free_mib = self.free_bytes.and_then(|bytes| u32::try_from(bytes >> 20).ok());
        let mut head = self.version.0.to_vec();
        head.push(u8::try_from(words.len() + unwritten).unwrap_or(u8::MAX));
        head.extend(free_mib.unwrap_or(UNKNOWN_MIB).to_le_bytes());
        let head = Text::first_of(&keys.network.seal(HEAD, author, head));
        words.iter().fold(head, |all, word| Text::new(format!("{} {word}", &*all)).unwrap_or(all))
    }

    /// The report among the tags of a card; none if it is absent or malformed.
    pub fn read(
        author: &NodeId,
        key: &PublicKey,
        tags: &str,
        keys: &ReportKeys,
    ) -> Option<HealthReport> {
        let head = tags.split(' ').find(|word| word.starts_with(HEAD))?;
        let [major, minor, patch, total, free @ ..] = keys.network.open::<8>(HEAD, author, head)?;
        let free_mib = Some(u32::from_le_bytes(free)).filter(|mib| *mib != UNKNOWN_MIB);
        let words =
            tags.split(' ').filter(|word| word.starts_with(PROBLEM) || word.starts_with(SALT));
        let (locks, words): (Vec<_>, Vec<_>) =
            words.take(PROBLEMS_MAX).partition(|word| word.starts_with(SALT));
        let salts = Vec::from_iter(locks.iter().filter_map(|word| {
            unlock(
                &BASE64URL_NOPAD.decode(word.strip_prefix(SALT)?.as_bytes()).ok()?,
                key,
                &keys.device,
            )
        }));
        let problems =
            Vec::from_iter(words.iter().filter_map(|word| problem(author, word, keys, &salts)));
        Some(HealthReport {
            version: Version([major, minor, patch]),
            free_bytes: free_mib.map(|mib| u64::from(mib) << 20),
            sealed: words.len() - problems.len(),
            omitted: usize::from(total).checked_sub(locks.len() + words.len())?,
            audiences: BTreeMap::new(),
            problems,
        })
    }
}

fn problem(author: &NodeId, word: &str, keys: &ReportKeys, salts: &[Salt]) -> Option<Reported> {
    let of_folders = keys.folders.iter().map(|(id, key)| (Some(*id), key));
    [(None, &keys.network)].into_iter().chain(of_folders).find_map(|(folder, key)| {
        let mut salts = salts.iter().map(Some).chain([None]);
        let [kind, numbers @ ..] =
            salts.find_map(|salt| key.salted(salt).open::<9>(PROBLEM, author, word))?;
        let kind = Some(Kind::from(kind)).filter(|kind| kind.rules().reach != Reach::Nobody);
        Some(Reported {
            kind: kind.unwrap_or(Kind::Other),
            folder,
            since_s: u32::from_le_bytes(*numbers.first_chunk()?),
            count: u32::from_le_bytes(*numbers.last_chunk()?),
        })
    })
}
