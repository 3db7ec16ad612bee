//! The records of deliveries on the disk.

use kith_mesh::NodeId;
use kith_pieces::deliveries::{DeliveryDirection, DeliveryObstacle, DeliveryOutcome, HoldingState};

use super::*;
use crate::database::encode;

pub(super) fn delivery() -> (DeliveryKey, DeliveryRecord) {
    let key = DeliveryKey {
        direction: DeliveryDirection::Incoming,
        peer: NodeId([2; 32]),
        file: FileId([3; 32]),
        message: [4; 16],
    };
    let record = DeliveryRecord {
        at_ms: 300,
        obstacle: Some(DeliveryObstacle::Missing),
        outcome: Some(DeliveryOutcome::Stopped),
        name: "a".into(),
        bytes: 5,
        pieces: 6,
        offered: true,
        receiving: false,
        refused: true,
        hold: Some(HoldingState::Held),
        problem: "b".into(),
    };
    (key, record)
}

#[test]
fn a_record_keeps_its_bytes() {
    let (key, record) = delivery();
    assert_eq!(encode(&key), [&[1][..], &[2; 32], &[3; 32], &[4; 16]].concat());
    assert_eq!(encode(&record), [0xac, 2, 1, 1, 1, 2, 1, b'a', 5, 6, 1, 0, 1, 1, b'b']);
    use HoldingState::*;
    assert_eq!(encode(&[Fetching, Held, TooLarge, NoRoom, Refused]), [0, 1, 2, 3, 4]);
}

#[test]
fn records_survive_a_restart_and_outlast_their_file() {
    let play = Play::new();
    let open = || PieceStore::open(Some(play.dir.path()), limits()).unwrap().0;
    let store = open();
    let file = store.share(&play.file("cv.txt", b"text"), &always).unwrap().known.file;
    let (dropped, record) = delivery();
    let kept = DeliveryKey { file, ..dropped };
    store
        .save_deliveries(&[(kept, Some(record.clone())), (dropped, Some(record.clone()))])
        .unwrap();
    store.save_deliveries(&[(dropped, None)]).unwrap();
    store.forget(&file).unwrap();
    let expected = BTreeMap::from([(kept, record)]);
    assert_eq!(store.deliveries(), expected);
    drop(store);
    assert_eq!(open().deliveries(), expected);
}
