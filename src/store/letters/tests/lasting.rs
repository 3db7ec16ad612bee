//! What lets letters outlast long absences: their order, late receipts, and copies for other mailboxes.

use kith_mail::rows::ChangeOutcome::{Done, Duplicate};
use kith_mail::rows::KeptToken;
use redb::{ReadableDatabase, ReadableTable};

use super::super::tables::{IN_WITH, OUT_WITH, in_with_key, with_key};
use super::*;

const ORDER: u64 = 0x0102_0304_0506_0708;

#[test]
fn an_order_that_is_not_the_time_of_writing_follows_the_released_values() {
    let tmp = tempfile::tempdir().unwrap();
    let letter = out(1, 1, LetterState::Queued);
    let sent = MailChange::Write { letter, body: text(1), order: ORDER };
    let got = MailChange::Receive(InLetter { order: ORDER, ..came(1, 2) });
    opened(tmp.path(), LIMITS).commit(&[write(0, 1), sent, got]).unwrap();

    let database = redb::Database::open(tmp.path().join("letters.redb")).unwrap();
    let read = database.begin_read().unwrap();
    let value = |table, key: &[u8]| {
        let table: redb::ReadOnlyTable<&[u8], &[u8]> = read.open_table(table).unwrap();
        data_encoding::HEXLOWER.encode(table.get(key).unwrap().unwrap().value())
    };
    assert_eq!(value(OUT_WITH, &with_key(&node(1), 2)), "00000000000003e90102030405060708");
    assert_eq!(
        value(IN_WITH, &in_with_key(&node(2), false, 1)),
        "000000000000001500000000000000060102030405060708"
    );
    drop((read, database));

    let store = opened(tmp.path(), LIMITS);
    let recalled = store.recall().unwrap();
    assert_eq!(recalled.orders, [(id(0), 1_000), (id(1), ORDER)].into());
    assert_eq!(recalled.written_to, [(node(1), ORDER)].into());
    store.mark_read(&[(node(2), id(1))]).unwrap();
    let page = store.conversation(&node(2), ConversationPosition::END, 1, usize::MAX).unwrap();
    let expected = InLetter { seq: 1, read: true, order: ORDER, ..came(1, 2) };
    assert_eq!(page.letters, [ConversationLetter::Came(expected)]);
}

#[test]
fn a_late_receipt_of_the_reader_corrects_an_expired_letter() {
    let store = memory(LIMITS);
    let expired = OutLetter { why: "too late".into(), ..out(1, 1, LetterState::Expired) };
    store.commit(&[write(1, 1), MailChange::Update(expired.clone())]).unwrap();
    let confirmed =
        |shown, by, at_ms| MailChange::Confirmed { id: id(1), shown, by: node(by), at_ms };
    let changes = [
        confirmed(false, 2, 5),
        confirmed(false, 1, 6),
        confirmed(false, 1, 7),
        MailChange::Update(expired),
        confirmed(true, 1, 8),
    ];
    assert_eq!(store.commit(&changes).unwrap(), [Duplicate, Done, Duplicate, Duplicate, Done]);
    let letter = store.letter(&id(1)).unwrap().unwrap();
    assert_eq!((letter.state, letter.why.as_str()), (LetterState::Read, ""));
    assert_eq!((letter.delivered_ms, letter.read_ms), (6, 8));
    counts_are_right(&store);
}

#[test]
fn kept_letters_are_found_by_token_and_fetched_ones_are_not_counted() {
    let store = memory(LIMITS);
    assert_eq!(KeptToken::FETCHED, NodeId([0xfe; 32]), "it is on the disk");
    let fetched = MailChange::Keep { reader: KeptToken::FETCHED, letter: sealed(9, 0) };
    store.commit(&[keep(1, 1, 5), keep(1, 2, 5), keep(1, 3, 5), fetched]).unwrap();
    let tokens = [[7; 16], [3; 16], [1; 16], [2; 16]];
    assert_eq!(store.copies(&node(1), &tokens, 4096).unwrap(), [sealed(3, 5), sealed(1, 5)]);
    assert_eq!(store.copies(&node(2), &tokens, 4096).unwrap(), []);
    let recalled = store.recall().unwrap();
    assert_eq!(recalled.kept, [(node(1), 3)]);
    let last = KeptToken { reader: KeptToken::FETCHED, token: [9; 16], expires_ms: 109 };
    assert_eq!((recalled.kept_tokens.len(), recalled.kept_tokens.last()), (4, Some(&last)));
}
