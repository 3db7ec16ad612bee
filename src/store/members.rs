//! The file with the member list, the invitations and the owner key: a header, the postcard
//! encoding of [`SavedMembers`] and of its absences if there are any, and the SHA-256 of that
//! encoding.
//!
//! A second file of that format repeats the list. A node that had lost its list would let removed
//! nodes in, and could not learn of their removal from them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_members::{ListSetting, SavedMembers};
use kith_os::unless_gone;
use zeroize::Zeroizing;

use super::checked;
use super::state_dir::{Durability, StateDir, StateError};

/// The name of the file in the state directory.
const MEMBERS_FILE: &str = "members.bin";
/// Takes the place of a missing [`MEMBERS_FILE`]. It lacks the contacts, which change often.
const COPY_FILE: &str = "member-list.bin";
const HEADER: &[u8] = b"kith members 1\n";

/// The file cannot be read. The node must not start without it, because it would let removed nodes in.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", path.display())]
pub struct Unreadable {
    path: PathBuf,
    why: String,
}

/// Where the member list is kept. The default keeps nothing.
#[derive(Clone, Default)]
pub struct MemberStore {
    state: Option<Arc<StateDir>>,
    setting: ListSetting,
}

impl MemberStore {
    /// With [`ListSetting::Off`], the file is neither read nor changed.
    pub fn new(state: Option<Arc<StateDir>>, setting: ListSetting) -> MemberStore {
        MemberStore { state: state.filter(|_| setting != ListSetting::Off), setting }
    }

    /// Whether changes last beyond this run.
    pub fn is_persistent(&self) -> bool {
        self.state.is_some()
    }

    /// Reads the file, and applies the setting. Without the file and its copy, there is no list.
    pub fn load(&self) -> Result<SavedMembers, Unreadable> {
        read(self.state.as_deref().map(StateDir::path), self.setting)
    }

    /// Replaces the file and syncs it.
    pub fn save(&self, saved: &SavedMembers) -> Result<(), StateError> {
        let Some(state) = &self.state else { return Ok(()) };
        self.save_copy(saved)?;
        state.write_atomic(MEMBERS_FILE, &encode(saved), 0o600, Durability::Synced)
    }

    /// Replaces the copy of the list, unless it is up to date.
    pub fn save_copy(&self, saved: &SavedMembers) -> Result<(), StateError> {
        let Some(state) = self.state.as_ref().filter(|_| saved.list.is_some()) else {
            return Ok(());
        };
        let copy = encode(&SavedMembers { contacts: BTreeMap::new(), ..saved.clone() });
        if std::fs::read(state.path().join(COPY_FILE)).is_ok_and(|old| Zeroizing::new(old) == copy)
        {
            return Ok(());
        }
        state.write_atomic(COPY_FILE, &copy, 0o600, Durability::Synced)
    }
}

/// Whether a state directory has a member list.
pub fn exists(dir: &Path) -> bool {
    [MEMBERS_FILE, COPY_FILE].iter().any(|name| dir.join(name).exists())
}

/// Like [`MemberStore::load`], for a state directory that a running daemon may hold.
pub fn read(dir: Option<&Path>, setting: ListSetting) -> Result<SavedMembers, Unreadable> {
    let stored = match dir.filter(|_| setting != ListSetting::Off) {
        Some(dir) => [MEMBERS_FILE, COPY_FILE].iter().find_map(|name| read_file(dir.join(name))),
        None => None,
    };
    let saved = stored.transpose()?.unwrap_or_default();
    Ok(match setting {
        ListSetting::List(list) => saved.configured(list),
        ListSetting::Stored | ListSetting::Off => saved,
    })
}

/// None if the file does not exist.
fn read_file(path: PathBuf) -> Option<Result<SavedMembers, Unreadable>> {
    let read = match unless_gone(std::fs::read(&path)).transpose()? {
        Ok(bytes) => decode(&Zeroizing::new(bytes)).map_err(str::to_owned),
        Err(error) => Err(error.to_string()),
    };
    Some(read.map_err(|why| Unreadable { path, why }))
}

fn encode(saved: &SavedMembers) -> Zeroizing<Vec<u8>> {
    match saved.absences.is_empty() {
        true => checked::encode(HEADER, saved),
        false => checked::encode(HEADER, &(saved, &saved.absences)),
    }
}

fn decode(bytes: &[u8]) -> Result<SavedMembers, &'static str> {
    match checked::decode(HEADER, bytes) {
        Ok((saved, absences)) => Ok(SavedMembers { absences, ..saved }),
        Err(_) => checked::decode(HEADER, bytes),
    }
}

#[cfg(test)]
mod tests {
    use kith_members::{ListId, OwnerKey};

    use super::*;

    fn saved() -> SavedMembers {
        let owner_keys = vec![OwnerKey::from_seed([7; 32])];
        SavedMembers { list: Some(ListId([1; 16])), owner_keys, ..SavedMembers::default() }
    }

    #[test]
    fn any_damage_is_reported_instead_of_being_read_as_no_list() {
        let bytes = encode(&saved());
        assert_eq!(decode(&bytes), Ok(saved()));
        for at in 0..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 1;
            assert!(decode(&flipped).is_err() && decode(&bytes[..at]).is_err(), "byte {at}");
        }
    }

    #[test]
    fn absences_keep_their_bytes_behind_the_fields_of_the_first_format() {
        let absences = [1, 0xe8, 0x07, 100, 120];
        let with = SavedMembers { absences: postcard::from_bytes(&absences).unwrap(), ..saved() };
        let bytes = encode(&with);
        assert_eq!(decode(&bytes), Ok(with));
        let body = &bytes[HEADER.len()..bytes.len() - 32];
        assert_eq!(postcard::from_bytes::<SavedMembers>(body), Ok(saved()));
        assert_eq!(body, [&postcard::to_vec(&saved()).unwrap()[..], &absences].concat());
    }

    #[test]
    fn the_copy_takes_the_place_of_a_lost_file_and_keeps_no_deleted_key() {
        let dir = tempfile::tempdir().unwrap();
        let state = Arc::new(StateDir::open(dir.path().join("state")).unwrap());
        let store = MemberStore::new(Some(state.clone()), ListSetting::Stored);
        assert!(!exists(state.path()));
        store.save(&saved()).unwrap();
        std::fs::remove_file(state.path().join(MEMBERS_FILE)).unwrap();
        assert!(exists(state.path()));
        assert_eq!(store.load().unwrap(), saved());

        std::fs::write(state.path().join(COPY_FILE), "damaged").unwrap();
        assert!(store.load().is_err());
        let without_key = SavedMembers { owner_keys: Vec::new(), ..saved() };
        store.save(&without_key).unwrap();
        std::fs::remove_file(state.path().join(MEMBERS_FILE)).unwrap();
        assert_eq!(store.load().unwrap(), without_key);
    }

    #[test]
    fn the_setting_switches_lists_once_and_never_deletes_an_owner_key() {
        let dir = tempfile::tempdir().unwrap();
        let state = Some(Arc::new(StateDir::open(dir.path().join("state")).unwrap()));
        let store = |setting| MemberStore::new(state.clone(), setting);
        store(ListSetting::Stored).save(&saved()).unwrap();
        assert_eq!(store(ListSetting::Off).load().unwrap(), SavedMembers::default());
        store(ListSetting::Off).save(&SavedMembers::default()).unwrap();
        assert_eq!(store(ListSetting::Stored).load().unwrap(), saved());

        let joined = store(ListSetting::List(ListId([2; 16])));
        let switched = joined.load().unwrap();
        assert_eq!(
            (switched.list, &switched.owner_keys),
            (Some(ListId([2; 16])), &saved().owner_keys)
        );
        joined.save(&SavedMembers { list: Some(ListId([3; 16])), ..switched }).unwrap();
        assert_eq!(joined.load().unwrap().list, Some(ListId([3; 16])), "accepted later by command");
    }
}
