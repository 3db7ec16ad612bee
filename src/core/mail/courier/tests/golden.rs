//! The released bodies of receipts and withdrawals. `tests/golden` has the formats whose types are public.

use crate::mail::LetterId;
use crate::mail::courier::notices::WithdrawnLetters;
use crate::mail::courier::receipts::{Receipt, ReceiptStatus};
use crate::wire::bounded::Blob;

#[test]
fn a_receipt_keeps_its_bytes() {
    let receipt = Receipt::first_of([
        (LetterId([0x1a; 16]), ReceiptStatus::Safe),
        (LetterId([0x1b; 16]), ReceiptStatus::Shown),
        (LetterId([0x1c; 16]), ReceiptStatus::Has(Blob::new(vec![0x05, 0x80]).unwrap())),
    ]);
    let released =
        [&[3][..], &[0x1a; 16], &[0], &[0x1b; 16], &[1], &[0x1c; 16], &[2, 2, 0x05, 0x80]].concat();
    assert_eq!(postcard::to_stdvec(&receipt).unwrap(), released);
    assert_eq!(postcard::from_bytes(&released), Ok(receipt));
}

#[test]
fn a_withdrawal_keeps_its_bytes() {
    let letters = WithdrawnLetters::first_of([LetterId([0x1a; 16]), LetterId([0x1b; 16])]);
    let released = [&[2][..], &[0x1a; 16], &[0x1b; 16]].concat();
    assert_eq!(postcard::to_stdvec(&letters).unwrap(), released);
    assert_eq!(postcard::from_bytes(&released), Ok(letters));
}
