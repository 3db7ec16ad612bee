//! Tests of charters and of the list. Those with real disks need a daemon, and are in
//! `tests/folders`.

use std::fs;

use data_encoding::HEXLOWER;
use kith_base::wire::bounded::Text;
use kith_folders::replica::code::RecoveryCode;
use proptest::prelude::*;
use tempfile::TempDir;

use super::*;
use crate::replicas::ReplicaDirectory;

const KEY: FolderKey = FolderKey::Write([1; 32]);

fn user(key: FolderKey, device: u8, home: &TempDir) -> DiskUser {
    let device = SecretKey::from_seed(&[device; 32]);
    DiskUser { key, name: "notes".into(), root: home.path().into(), device, access: Arc::default() }
}

fn open(home: &TempDir) -> DiskStore {
    DiskStore::open(Some(Arc::new(StateDir::open(home.path().join("state")).unwrap())))
}

fn request(home: &TempDir, code: Option<RecoveryCode>) -> DiskRequest {
    DiskRequest { destination: home.path().join("kith"), code, ..DiskRequest::default() }
}

fn begun(store: &DiskStore, user: &DiskUser, home: &TempDir) -> (NodeId, RecoveryCode) {
    match store.begin(user, &request(home, None)).unwrap() {
        DiskOutcome::Begun(id, code) => (id, code),
        other => panic!("{other:?}"),
    }
}

fn sample_charter(home: &TempDir) -> Charter {
    let code = CodeKeys::of(&RecoveryCode::new(&KEY, [3; 32]));
    Charter::new(NodeId([4; 32]), "notes", &code, (60, Some(100)), user(KEY, 2, home).signer())
}

/// If this fails, fix the code and not these bytes.
#[test]
fn the_released_list_and_charter_are_read_and_written_unchanged() {
    let home = TempDir::new().unwrap();
    let [list, charter] = [include_str!("released-list.hex"), include_str!("released-charter.hex")]
        .map(|text| {
            HEXLOWER.decode(String::from_iter(text.split_whitespace()).as_bytes()).unwrap()
        });
    let directory = ReplicaDirectory(home.path().into());
    sample_charter(&home).write(&directory).unwrap();
    let written = fs::read(home.path().join("charter-1")).unwrap();
    assert!(written == charter, "{}", HEXLOWER.encode(&written));
    assert_eq!(Charter::read(&directory), Some(sample_charter(&home)));

    let state = HostState { keep_s: 60, max_bytes: None, age_s: 7, missing: 8, damaged_ms: 9 };
    let backup =
        Backup { charter: sample_charter(&home), location: Location::sample(), number: 2, state };
    let expected = List {
        backups: [(NodeId([4; 32]), backup)].into(),
        codes: vec![CodeKeys::of(&RecoveryCode::new(&KEY, [3; 32]))],
        ended: [NodeId([5; 32])].into(),
    };
    let written = checked::encode(HEADER, &expected);
    assert!(*written == list, "{}", HEXLOWER.encode(&written));
    assert_eq!(checked::decode(HEADER, &list), Ok(expected));
}

#[test]
fn a_damaged_list_is_reported_and_never_overwritten() {
    let home = TempDir::new().unwrap();
    let user = user(KEY, 2, &home);
    begun(&open(&home), &user, &home);
    assert_eq!(open(&home).disks(&KEY).len(), 1);
    let path = home.path().join("state/disks");
    fs::write(&path, "kith disks 1\nrubbish").unwrap();
    let store = open(&home);
    assert!(store.unreadable().is_some());
    assert!(matches!(store.begin(&user, &request(&home, None)), Err(DiskError::List(_))));
    assert_eq!(fs::read(&path).unwrap(), b"kith disks 1\nrubbish");
}

#[test]
fn a_planted_backup_gets_no_folder_encrypted_to_its_code() {
    let (home, elsewhere) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let stranger = user(FolderKey::Write([9; 32]), 9, &elsewhere);
    begun(&open(&elsewhere), &stranger, &home);
    let (store, owner) = (open(&home), user(KEY, 2, &home));
    assert_eq!(store.begin(&owner, &request(&home, None)).unwrap(), DiskOutcome::NeedsCode);
    let own_code = Some(RecoveryCode::new(&KEY, [3; 32]));
    assert!(matches!(store.begin(&owner, &request(&home, own_code)), Err(DiskError::WrongCode)));
    assert!(store.disks(&KEY).is_empty());
}

#[test]
fn the_charter_of_a_removed_device_needs_the_code_and_is_then_signed_anew() {
    let (home, elsewhere) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let removed = user(KEY, 9, &elsewhere);
    let (id, code) = begun(&open(&elsewhere), &removed, &home);
    let access = Access { banned: [removed.signer().id()].into(), ..Access::default() };
    let (store, owner) =
        (open(&home), DiskUser { access: Arc::new(access), ..user(KEY, 2, &home) });
    assert_eq!(store.begin(&owner, &request(&home, None)).unwrap(), DiskOutcome::NeedsCode);
    assert_eq!(
        store.begin(&owner, &request(&home, Some(code))).unwrap(),
        DiskOutcome::Continued(id)
    );
    let [found] = &backups_in(&home.path().join("kith")).unwrap()[..] else { panic!() };
    assert_eq!(found.charter.signed_by(), owner.signer().id());
}

#[test]
fn an_older_copy_of_a_disk_does_not_bring_a_replaced_code_back() {
    let home = TempDir::new().unwrap();
    let (store, owner) = (open(&home), user(KEY, 2, &home));
    let (id, old_code) = begun(&store, &owner, &home);
    let old = backups_in(&home.path().join("kith")).unwrap().remove(0);
    let code = store.renew_code(&id, std::slice::from_ref(&owner)).unwrap();
    old.charter.write(&ReplicaDirectory(old.directory.clone())).unwrap();
    store.begin(&owner, &request(&home, None)).unwrap();
    assert_eq!(store.disks(&KEY)[&id].keys.recovery, code.key().public());
    let current = store.backup(&id).unwrap().charter;
    assert!([old_code, code].iter().all(|code| current.admit(*code).is_some()));
    assert!(current.admit(RecoveryCode::new(&KEY, [3; 32])).is_none());
}

#[test]
fn a_hint_cannot_name_a_place_outside_a_mount() {
    let (home, elsewhere) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    begun(&open(&elsewhere), &user(KEY, 9, &elsewhere), &home);
    let place = backups_in(&home.path().join("kith")).unwrap().remove(0).directory;
    let hints = [format!("{}", place.display()), format!("../../../../..{}", place.display())];
    let store = open(&home);
    store
        .look_for_carried(&hints.map(|hint| (user(KEY, 2, &home), Text::first_of(&hint))))
        .unwrap();
    assert!(store.disks(&KEY).is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_changed_charter_is_none(at: prop::sample::Index, flip in 1..=u8::MAX, cut: bool) {
        let home = TempDir::new().unwrap();
        let directory = ReplicaDirectory(home.path().into());
        sample_charter(&home).write(&directory).unwrap();
        let mut bytes = fs::read(home.path().join("charter-0")).unwrap();
        let at = at.index(bytes.len());
        if cut { bytes.truncate(at) } else { bytes[at] ^= flip }
        fs::write(home.path().join("charter-0"), bytes).unwrap();
        prop_assert_eq!(Charter::read(&directory), Some(sample_charter(&home)));
        fs::remove_file(home.path().join("charter-1")).unwrap();
        prop_assert_eq!(Charter::read(&directory), None);
    }
}

#[test]
fn a_destination_among_mount_points_needs_a_mount() {
    let unmounted = |path: &str, mounted_at: &str| {
        beginning::unmounted_directory(path.as_ref(), mounted_at.as_ref()).and_then(Path::to_str)
    };
    assert_eq!(unmounted("/media/usb/kith", "/"), Some("/media"));
    assert_eq!(unmounted("/run/media/me/usb", "/run"), Some("/run/media"));
    assert_eq!(unmounted("/media/usb/kith", "/media/usb"), None);
    assert_eq!(unmounted("/mnt/kith", "/mnt"), None);
    assert_eq!(unmounted("/mnt2/undo", "/"), None);
}
