//! Tests the effect of each kind of change.

use std::collections::BTreeSet;

use ChangeOutcome::{Done, Duplicate, Full};
use kith_mail::keys::KeyRing;
use kith_mail::rows::{Memo, Withdrawal};

use super::*;

#[test]
fn a_letter_comes_once_also_over_restarts_and_again_only_after_its_mark_is_gone() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    assert_eq!(store.commit(&[receive(1, 1), receive(1, 1)]).unwrap(), [Done, Duplicate]);
    assert_eq!(store.commit(&[receive(1, 1), receive(1, 2)]).unwrap(), [Duplicate, Done]);
    drop(store);
    let store = opened(tmp.path(), LIMITS);
    assert_eq!(store.commit(&[receive(1, 1)]).unwrap(), [Duplicate]);
    // Another letter can have the same id after the time 101. The letter itself stays a duplicate.
    let another = || MailChange::Receive(InLetter { order: 99, ..came(1, 1) });
    assert_eq!(store.commit(&[sweep(101), another()]).unwrap(), [Done, Duplicate]);
    assert_eq!(store.commit(&[sweep(102), receive(1, 1)]).unwrap(), [Done, Duplicate]);
    assert_eq!(store.commit(&[another()]).unwrap(), [Done]);
    assert_eq!(store.commit(&[receive(1, 1)]).unwrap(), [Duplicate]);
    assert_eq!(all_came(&store), [(1, id(1)), (2, id(1)), (3, id(1))]);
    assert_eq!(store.mark_read(&[(node(1), id(1))]).unwrap(), [(node(1), id(1))]);
    assert_eq!(store.unread(), 1, "both letters of that name are read, that of another is not");
    counts_are_right(&store);
}

#[test]
fn numbers_of_letters_grow_and_are_not_given_twice() {
    let tmp = tempfile::tempdir().unwrap();
    for n in 0..4 {
        let store = opened(tmp.path(), LIMITS);
        store.commit(&[receive(n, 1), receive(n, 1)]).unwrap();
        store.commit(&[receive(100 + n, 1)]).unwrap();
    }
    let store = opened(tmp.path(), LIMITS);
    let numbers: Vec<u64> = all_came(&store).into_iter().map(|(seq, _)| seq).collect();
    assert_eq!(numbers, (1..=8).collect::<Vec<_>>());
    // If the file is lost while the daemon runs, the letters are lost, but no number is used twice.
    store.0.database.write().database = None;
    std::fs::write(tmp.path().join(LETTERS_FILE), "no database").unwrap();
    assert_eq!(all_came(&store), []);
    store.commit(&[receive(1, 1)]).unwrap();
    assert_eq!(all_came(&store), [(9, id(1))]);
    drop(store);
    assert_eq!(all_came(&opened(tmp.path(), LIMITS)), [(9, id(1))]);
}

#[test]
fn an_inbox_that_is_full_takes_no_more() {
    let store = memory(own(OwnMailLimits { inbox_letters: 2, ..LIMITS.own }));
    let batch = [receive(1, 1), receive(2, 1), receive(3, 1), receive(1, 1)];
    assert_eq!(store.commit(&batch).unwrap(), [Done, Done, Full, Duplicate]);
    store.set_limits(own(OwnMailLimits { inbox_bytes: 3 * 6 + 5, ..LIMITS.own }));
    assert_eq!(store.commit(&[receive(3, 1), receive(4, 1)]).unwrap(), [Done, Full]);
    store.set_limits(LIMITS);
    assert_eq!(store.commit(&[receive(4, 1)]).unwrap(), [Done], "it was not marked as seen");
    counts_are_right(&store);
}

#[test]
fn a_mailbox_that_is_full_takes_no_more_until_letters_are_fetched() {
    let limits =
        MailLimits { kept: KeptMailLimits { letters: 2, bytes: 100, bytes_all: 150 }, ..LIMITS };
    let store = memory(limits);
    let batch = [keep(1, 1, 10), keep(1, 1, 10), keep(1, 2, 91), keep(1, 2, 90), keep(1, 3, 0)];
    assert_eq!(store.commit(&batch).unwrap(), [Done, Duplicate, Full, Done, Full]);
    let batch = [keep(2, 1, 51), keep(2, 1, 50), keep(3, 1, 1), keep(3, 2, 0)];
    assert_eq!(store.commit(&batch).unwrap(), [Full, Done, Full, Done]);
    assert_eq!(store.kept_counts(), [(node(1), 2), (node(2), 1), (node(3), 1)]);
    let fetched =
        |reader, token| MailChange::Fetched { reader: node(reader), tokens: vec![[token; 16]] };
    let batch = [fetched(2, 2), fetched(1, 1), fetched(1, 1), keep(1, 4, 1), fetched(3, 2)];
    assert_eq!(store.commit(&batch).unwrap(), [Duplicate, Done, Duplicate, Done, Done]);
    assert_eq!(store.kept_counts(), [(node(1), 2), (node(2), 1)]);
    counts_are_right(&store);
}

#[test]
fn states_go_forward_only() {
    use LetterState::*;
    const ALL: [LetterState; 7] = [Queued, Sent, Stored, Delivered, Read, Expired, Failed];
    let store = memory(LIMITS);
    for (n, (before, after)) in
        (0..).zip(ALL.iter().flat_map(|before| ALL.map(|after| (*before, after))))
    {
        let first = write_letter(out(n, 1, before), text(n));
        let mut second = out(n, 1, after);
        second.tries = 3;
        let outcomes = store.commit(&[first, MailChange::Update(second)]).unwrap();
        let taken = match before {
            Queued | Sent | Stored => after >= before,
            Delivered => after == Delivered || after == Read,
            Read | Expired | Failed => after == before,
        };
        assert_eq!(outcomes, [Done, if taken { Done } else { Duplicate }], "{before:?} {after:?}");
        let found = store.letter(&id(n)).unwrap().unwrap();
        assert_eq!((found.state, found.tries), if taken { (after, 3) } else { (before, 0) });
    }
    let recalled = store.recall().unwrap().outbox;
    assert!(recalled.iter().all(|letter| !letter.state.is_over()));
    assert_eq!(recalled.len(), 3 * 3);
    counts_are_right(&store);
}

#[test]
fn a_letter_is_written_once_and_only_what_was_written_is_updated() {
    let store = memory(LIMITS);
    let batch = [
        write(1, 1),
        write(1, 2),
        update(2, 1, LetterState::Sent),
        update(1, 1, LetterState::Sent),
    ];
    assert_eq!(store.commit(&batch).unwrap(), [Done, Duplicate, Duplicate, Done]);
    // An update with another reader, or without a change, has no effect.
    let batch = [update(1, 2, LetterState::Stored), update(1, 1, LetterState::Sent)];
    assert_eq!(store.commit(&batch).unwrap(), [Duplicate, Duplicate]);
    let batch = [update(1, 1, LetterState::Delivered), write(1, 1)];
    assert_eq!(store.commit(&batch).unwrap(), [Done, Duplicate], "also when it is finished");
    assert_eq!(store.letter(&id(1)).unwrap(), Some(out(1, 1, LetterState::Delivered)));
    assert_eq!(store.body(&id(1)).unwrap(), Some(text(1)), "a conversation can be read");
    assert_eq!(store.letter(&id(2)).unwrap(), None);
    assert_eq!(store.body(&id(2)).unwrap(), None);
    counts_are_right(&store);
}

#[test]
fn those_finished_first_are_forgotten_first() {
    let store = memory(own(OwnMailLimits { history_letters: 2, ..LIMITS.own }));
    store.commit(&[write(1, 1), write(2, 1), write(3, 1), write(4, 2), write(5, 1)]).unwrap();
    let over = |n, to| update(n, to, LetterState::Delivered);
    store.commit(&[over(3, 1), over(1, 1)]).unwrap();
    assert_eq!(all_sent(&store), [5, 4, 3, 2, 1].map(id));
    // Letter 3 was finished first, so it is deleted first. Its later change to `Read` makes no difference.
    store.commit(&[over(4, 2), update(3, 1, LetterState::Read)]).unwrap();
    assert_eq!(all_sent(&store), [5, 4, 2, 1].map(id));
    assert_eq!(store.body(&id(3)).unwrap(), None);
    counts_are_right(&store);
    store.commit(&[over(5, 1), over(2, 1)]).unwrap();
    assert_eq!(all_sent(&store), [5, 2].map(id));
    assert_eq!(store.conversations(9).len(), 1, "nothing is left of the other");
    counts_are_right(&store);
    assert_eq!(
        store.commit(&[update(3, 1, LetterState::Failed), write(3, 1)]).unwrap()[0],
        Duplicate
    );
    store.set_limits(own(OwnMailLimits { history_letters: 0, ..LIMITS.own }));
    store.commit(&[]).unwrap();
    assert_eq!(all_sent(&store), [3].map(id), "what is under way stays");
    counts_are_right(&store);
}

#[test]
#[ignore = "full: slow"]
fn a_smaller_history_is_reached_in_steps() {
    let store = memory(LIMITS);
    let finished = |n| write_letter(out(n, 1, LetterState::Failed), text(n));
    store.commit(&(0..3_000).map(finished).collect::<Vec<_>>()).unwrap();
    store.set_limits(own(OwnMailLimits { history_letters: 10, ..LIMITS.own }));
    store.commit(&[finished(3_000)]).unwrap();
    assert_eq!(store.totals().sums.history, 3_001 - 1_025);
    (0..2).for_each(|_| drop(store.commit(&[]).unwrap()));
    assert_eq!(store.totals().sums.history, 10);
    assert_eq!(all_sent(&store), (2_991..=3_000).rev().map(id).collect::<Vec<_>>());
    counts_are_right(&store);
}

#[test]
#[ignore = "full: slow"]
fn a_sweep_removes_what_has_expired_and_no_more_than_it_may() {
    let store = memory(LIMITS);
    let batch: Vec<_> = (1..=50).map(|n| keep(1, n, 10)).collect();
    store.commit(&batch).unwrap();
    store.commit(&[sweep(0), sweep(120)]).unwrap();
    assert_eq!(store.kept_counts(), [(node(1), 31)], "one that expires now is still there");
    counts_are_right(&store);
    let batch: Vec<_> = (0..33_000).map(|n| receive(n, 1)).collect();
    store.commit(&batch).unwrap();
    store.commit(&[sweep(u64::MAX)]).unwrap();
    assert_eq!(store.kept_counts(), []);
    // New letters that reuse an id are duplicates only while that id is remembered.
    let again =
        |order| [32_767, 32_768].map(|n| MailChange::Receive(InLetter { order, ..came(n, 1) }));
    assert_eq!(store.commit(&again(1)).unwrap(), [Done, Duplicate]);
    store.commit(&[sweep(u64::MAX)]).unwrap();
    assert_eq!(store.commit(&again(2)).unwrap(), [Done, Done]);
    counts_are_right(&store);
}

#[test]
fn only_those_that_were_unread_are_told_when_letters_are_read() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    store.commit(&[receive(1, 1), receive(2, 1), receive(1, 2)]).unwrap();
    let name = |n, from| (node(from), id(n));
    let some = [name(1, 1), name(9, 1), name(1, 1), name(1, 2)];
    assert_eq!(store.mark_read(&some).unwrap(), [name(1, 1), name(1, 2)]);
    assert_eq!(store.mark_read(&some).unwrap(), []);
    let read = |name| MailChange::Read(vec![name]);
    assert_eq!(store.commit(&[read(name(1, 1)), read(name(2, 1))]).unwrap(), [Duplicate, Done]);
    assert_eq!(store.unread(), 0);
    counts_are_right(&store);
    drop(store);
    let store = opened(tmp.path(), LIMITS);
    assert!(inbox(&store, None, false, 0, 9, 99).unwrap().iter().all(|letter| letter.read));
}

#[test]
fn keys_memo_and_what_is_under_way_come_back() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    let empty = store.recall().unwrap();
    assert_eq!((empty.keys, empty.memo), (None, Memo::default()));
    let memo = Memo { guards: vec![(node(3), 7)], ..Memo::default() };
    let keys = KeyRing::new(1, &[1; 32]).stored();
    store
        .commit(&[
            MailChange::Keys(KeyRing::new(1, &[9; 32]).stored()),
            MailChange::Memo(Memo::default()),
        ])
        .unwrap();
    store.commit(&[MailChange::Keys(keys.clone()), MailChange::Memo(memo.clone())]).unwrap();
    store.commit(&[write(5, 1), write(4, 1), write(6, 2), keep(1, 1, 1), keep(2, 1, 1)]).unwrap();
    store.commit(&[update(4, 1, LetterState::Expired), update(5, 1, LetterState::Stored)]).unwrap();
    drop(store);
    let store = opened(tmp.path(), LIMITS);
    let recalled = store.recall().unwrap();
    assert_eq!(recalled.outbox, [out(5, 1, LetterState::Stored), out(6, 2, LetterState::Queued)]);
    assert_eq!((recalled.keys, recalled.memo), (Some(keys), memo));
    assert_eq!(recalled.kept, [(node(1), 1), (node(2), 1)]);
    counts_are_right(&store);
}

/// The file of a mailbox reveals who has letters waiting, but neither their senders nor when they came.
#[test]
fn of_a_kept_letter_nothing_is_stored_but_reader_token_expiry_and_sealed_bytes() {
    let store = memory(LIMITS);
    let before = store.look(dump).unwrap();
    let letter = KeptLetter { sealed: vec![5; 40], ..sealed(2, 0) };
    store.commit(&[MailChange::Keep { reader: node(1), letter }]).unwrap();
    let now = store.look(dump).unwrap();
    let (expires, length) = (102_u64.to_be_bytes(), 40_u64.to_be_bytes());
    let parts = [&[1; 32][..], &[2; 16], &[5; 40], &expires, &length];
    for (key, value) in now.difference(&before) {
        let mut rest = [key.as_slice(), value.as_slice()].concat();
        for part in parts {
            if let Some(at) = rest.windows(part.len()).position(|window| window == part) {
                rest.drain(at..at + part.len());
            }
        }
        assert!(rest.is_empty(), "{rest:?}");
    }
    assert_eq!(now.difference(&before).count(), 3);
}

/// All rows of all tables.
fn dump(read: &ReadTransaction) -> RedbResult<BTreeSet<(Vec<u8>, Vec<u8>)>> {
    let mut rows = BTreeSet::new();
    for table in TABLES {
        super::super::tables::each(read, table, |key, value| {
            rows.insert((key.to_vec(), value.to_vec()));
            Ok(())
        })
        .unwrap();
    }
    Ok(rows)
}

#[test]
fn letters_that_were_seen_make_room_and_others_never_do() {
    let store = memory(own(OwnMailLimits { inbox_letters: 3, ..LIMITS.own }));
    let seqs = |store: &LetterStore| {
        let letters = inbox(store, None, false, 0, 9, 9999).unwrap();
        letters.into_iter().map(|letter| letter.seq).collect::<Vec<_>>()
    };
    store.commit(&[receive(1, 1), receive(2, 1), receive(3, 2)]).unwrap();
    assert_eq!(store.commit(&[receive(4, 1)]).unwrap(), [Full], "nobody has seen any");
    store.mark_read(&[(node(1), id(2))]).unwrap();
    assert_eq!(store.commit(&[receive(4, 1), receive(5, 1)]).unwrap(), [Done, Full]);
    assert_eq!(seqs(&store), [1, 3, 4]);
    assert_eq!(store.commit(&[receive(2, 1)]).unwrap(), [Duplicate], "it has come before");
    // When no more duplicates can come, nothing is left of a deleted letter.
    store.commit(&[sweep(9_999)]).unwrap();
    counts_are_right(&store);
    assert_eq!(store.commit(&[receive(2, 1)]).unwrap(), [Full], "now it would be a new letter");
}

#[test]
fn texts_of_sent_letters_are_kept_as_the_settings_say() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    let over = |n| update(n, 1, LetterState::Delivered);
    store.commit(&[write(1, 1), write(2, 1), write(3, 1), over(1), over(2)]).unwrap();
    assert_eq!(
        (store.body(&id(1)).unwrap(), store.body(&id(3)).unwrap()),
        (Some(text(1)), Some(text(3)))
    );
    assert_eq!(store.totals().sums.history_bytes, 10);

    // Version 0.1 did not write how many bytes of a text are kept.
    store
        .change(|batch| {
            batch.tables.out_over.insert(&1_u64.to_be_bytes()[..], &1_u64.to_be_bytes()[..])?;
            batch.changed();
            Ok(())
        })
        .unwrap();
    drop(store);
    let store = opened(tmp.path(), LIMITS);
    assert_eq!(store.totals().sums.history_bytes, 10);

    let without = own(OwnMailLimits { keep_sent: false, ..LIMITS.own });
    store.set_limits(without);
    store.commit(&[over(3), write(4, 1)]).unwrap();
    let texts = [1, 2, 3, 4].map(|n| store.body(&id(n)).unwrap());
    assert_eq!(texts, [None, None, None, Some(text(4))], "one that is under way needs its text");
    assert_eq!(all_sent(&store), [4, 3, 2, 1].map(id), "their states stay");
    counts_are_right(&store);
    drop(store);
    let store = opened(tmp.path(), without);
    assert_eq!(store.totals().sums.history_bytes, 0);

    store.set_limits(own(OwnMailLimits { history_bytes: 12, ..LIMITS.own }));
    store.commit(&[over(4), write(5, 1), write(6, 1)]).unwrap();
    store.commit(&[over(5), over(6)]).unwrap();
    assert_eq!(all_sent(&store), [6, 5].map(id), "the oldest make room");
    counts_are_right(&store);
}

/// Whether a text is in the file of the letters.
fn is_in_file(dir: &Path, text: &[u8]) -> bool {
    let bytes = std::fs::read(dir.join(LETTERS_FILE)).unwrap();
    bytes.windows(text.len()).any(|part| part == text)
}

#[test]
fn deleted_letters_leave_the_file_and_the_others_stay() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    let said = |n: u64| format!("a text that is nowhere else, {n}").into_bytes();
    let sent = |n| write_letter(out(n, 1, LetterState::Queued), said(n).into());
    let got = |n| MailChange::Receive(InLetter { body: said(n), ..came(n, 1) });
    store.commit(&[sent(1), sent(2), got(3), got(4), receive(5, 2), sent(6)]).unwrap();
    let over = |n| update(n, 1, LetterState::Delivered);
    store.commit(&[over(1), over(2)]).unwrap();
    store.mark_read(&[(node(1), id(4))]).unwrap();

    assert_eq!(
        store.commit(&[MailChange::Delete(vec![(id(1), None), (id(6), None)])]).unwrap(),
        [Done]
    );
    assert_eq!(store.delete_came(&[(node(1), id(3)), (node(1), id(9))]).unwrap(), 1);
    counts_are_right(&store);
    assert_eq!((all_sent(&store), all_came(&store)), (vec![id(2)], vec![(2, id(4)), (3, id(5))]));
    assert!(is_in_file(tmp.path(), &said(1)), "redb only frees its pages");
    let mark = tmp.path().join("letters.erase");
    assert!(mark.exists(), "a restart would erase, too");
    drop(store);

    let store = opened(tmp.path(), LIMITS);
    store.erase().unwrap();
    for (n, stays) in [(1, false), (6, false), (3, false), (2, true), (4, true)] {
        assert_eq!(is_in_file(tmp.path(), &said(n)), stays, "{n}");
    }
    assert_eq!(std::fs::read_dir(tmp.path()).unwrap().count(), 1, "no copy and no mark is left");
    assert_eq!((all_sent(&store), all_came(&store)), (vec![id(2)], vec![(2, id(4)), (3, id(5))]));
    counts_are_right(&store);
    assert_eq!(store.commit(&[got(3), got(7)]).unwrap(), [Duplicate, Done], "it was there before");
    assert_eq!(store.delete_all_from(&node(1)).unwrap(), 2);
    assert_eq!(store.conversations(9).len(), 2, "one side of a conversation is left");
    store.commit(&[MailChange::Delete(vec![(id(2), None), (id(2), None)])]).unwrap();
    assert_eq!(store.conversations(9).len(), 1);
    counts_are_right(&store);
}

#[test]
fn what_its_sender_has_withdrawn_is_deleted_unread_and_never_taken() {
    let store = memory(LIMITS);
    store.commit(&[receive(1, 1), receive(2, 1), receive(3, 2)]).unwrap();
    store.mark_read(&[(node(1), id(2))]).unwrap();
    let withdrawn = |n: &[u64]| MailChange::Withdrawn {
        from: node(1),
        letters: n.iter().map(|n| id(*n)).collect(),
        seen_until_ms: 500,
    };
    let batch = [withdrawn(&[1, 2, 3, 4]), receive(4, 1), receive(1, 1), withdrawn(&[4])];
    assert_eq!(store.commit(&batch).unwrap(), [Done, Duplicate, Duplicate, Duplicate]);
    assert_eq!(all_came(&store), [(2, id(2)), (3, id(3))]);
    assert_eq!(store.unread(), 1);
    counts_are_right(&store);
    store.commit(&[sweep(501)]).unwrap();
    assert_eq!(store.commit(&[receive(4, 1)]).unwrap(), [Done], "no copy can come so late");
    counts_are_right(&store);
}

#[test]
fn withdrawals_are_remembered_until_they_are_confirmed() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    let withdrawal = |n| Withdrawal { id: id(n), reader: node(1), expires_ms: 700 };
    store.commit(&[write(1, 1), write(2, 1), keep(3, 1, 10)]).unwrap();
    let rows = vec![(id(1), Some(withdrawal(1))), (id(2), Some(withdrawal(2)))];
    store.commit(&[MailChange::Delete(rows)]).unwrap();
    drop(store);
    let store = opened(tmp.path(), LIMITS);
    let recalled = store.recall().unwrap();
    assert_eq!(recalled.withdrawals.len(), 2);
    assert_eq!((recalled.outbox, recalled.kept), (vec![], vec![(node(3), 1)]));
    let confirmed = MailChange::Fetched { reader: Withdrawal::READER, tokens: vec![id(1).0] };
    store.commit(&[confirmed]).unwrap();
    assert_eq!(store.recall().unwrap().withdrawals, [withdrawal(2)]);
    store.commit(&[sweep(701)]).unwrap();
    assert_eq!(store.recall().unwrap().withdrawals, []);
}
