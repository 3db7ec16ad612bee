//! Tests of sealed letters, onion packets, keys and fragments.

mod keys;
mod onion;
mod seal;
mod shards;
mod x25519;

use super::samples::*;

pub fn unhex(text: &str) -> Vec<u8> {
    let digits: Vec<u8> = text.bytes().filter(u8::is_ascii_hexdigit).collect();
    let pair = |p: &[u8]| u8::from_str_radix(std::str::from_utf8(p).expect("ASCII"), 16);
    digits.chunks(2).map(|p| pair(p).expect("hex")).collect()
}
