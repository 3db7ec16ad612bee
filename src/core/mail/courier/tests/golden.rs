//! The bodies of receipts and withdrawals, sequences, and the frames between mailboxes. `tests/golden` has the other formats.

use kith_base::wire::bounded::{Blob, List};
use kith_mesh::NodeId;

use crate::LetterId;
use crate::courier::notices::WithdrawnLetters;
use crate::courier::receipts::{Receipt, ReceiptStatus};
use crate::frame::{KeptLetterFrame, LetterCopy, MailFrame, TokenList};
use crate::order::{IdPrefix, Sequence};
use crate::rows::KeptLetter;

#[test]
fn a_receipt_keeps_its_bytes() {
    let receipt = Receipt::first_of([
        (LetterId([0x1a; 16]), ReceiptStatus::Safe),
        (LetterId([0x1b; 16]), ReceiptStatus::Shown),
        (LetterId([0x1c; 16]), ReceiptStatus::Has(Blob::new(vec![0x05, 0x80]).unwrap())),
    ]);
    let released =
        [&[3][..], &[0x1a; 16], &[0], &[0x1b; 16], &[1], &[0x1c; 16], &[2, 2, 0x05, 0x80]].concat();
    assert_eq!(postcard::to_vec(&receipt).unwrap(), released);
    assert_eq!(postcard::from_bytes(&released), Ok(receipt));
}

#[test]
fn a_withdrawal_keeps_its_bytes() {
    let letters = WithdrawnLetters::first_of([LetterId([0x1a; 16]), LetterId([0x1b; 16])]);
    let released = [&[2][..], &[0x1a; 16], &[0x1b; 16]].concat();
    assert_eq!(postcard::to_vec(&letters).unwrap(), released);
    assert_eq!(postcard::from_bytes(&released), Ok(letters));
}

#[test]
fn a_sequence_keeps_its_bytes() {
    let sequence = Sequence { order: 300, after: Some(IdPrefix([0x1a; 4])) };
    let released = [0xac, 0x02, 1, 0x1a, 0x1a, 0x1a, 0x1a];
    assert_eq!(postcard::to_vec(&sequence).unwrap(), released);
    assert_eq!(postcard::from_bytes(&released), Ok(sequence));
}

#[test]
fn the_frames_between_mailboxes_keep_their_bytes() {
    let reader = NodeId([0x0b; 32]);
    let list = TokenList { reader, number: 300, tokens: List::first_of([[0x70; 16]]) };
    let list_bytes = [&reader.0[..], &[0xac, 0x02, 1], &[0x70; 16]].concat();
    let kept = KeptLetter { token: [0x70; 16], expires_ms: 0, sealed: vec![0x5e] };
    let letter = KeptLetterFrame::of(&kept).unwrap();
    let copy_bytes = [&reader.0[..], &[1, 2], &[0x70; 16], &[1, 0x80, 0x10, 0x5e], &[0; 2047]];
    for (frame, number, fields) in [
        (MailFrame::Offer(list.clone()), 8, list_bytes.clone()),
        (MailFrame::Want(list), 9, list_bytes),
        (
            MailFrame::Copy(LetterCopy { reader, sent_ms: 1, expires_ms: 2, letter }),
            10,
            copy_bytes.concat(),
        ),
    ] {
        let released = [vec![number], fields].concat();
        assert_eq!(postcard::to_vec(&frame).unwrap(), released);
        assert_eq!(postcard::from_bytes(&released), Ok(frame));
    }
}
