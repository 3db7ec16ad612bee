//! The compression function of SHA-256 on vectors: each lane of a vector belongs to a different message.

use std::array;

use fearless_simd::{Level, Simd, SimdInt, dispatch, u32x4, u32x8};

use super::{BLOCK, Blocks};

/// The round constants: FIPS 180-4, 4.2.2.
#[rustfmt::skip]
const ROUND: [u32; 64] = [
    0x428a_2f98, 0x7137_4491, 0xb5c0_fbcf, 0xe9b5_dba5, 0x3956_c25b, 0x59f1_11f1, 0x923f_82a4, 0xab1c_5ed5,
    0xd807_aa98, 0x1283_5b01, 0x2431_85be, 0x550c_7dc3, 0x72be_5d74, 0x80de_b1fe, 0x9bdc_06a7, 0xc19b_f174,
    0xe49b_69c1, 0xefbe_4786, 0x0fc1_9dc6, 0x240c_a1cc, 0x2de9_2c6f, 0x4a74_84aa, 0x5cb0_a9dc, 0x76f9_88da,
    0x983e_5152, 0xa831_c66d, 0xb003_27c8, 0xbf59_7fc7, 0xc6e0_0bf3, 0xd5a7_9147, 0x06ca_6351, 0x1429_2967,
    0x27b7_0a85, 0x2e1b_2138, 0x4d2c_6dfc, 0x5338_0d13, 0x650a_7354, 0x766a_0abb, 0x81c2_c92e, 0x9272_2c85,
    0xa2bf_e8a1, 0xa81a_664b, 0xc24b_8b70, 0xc76c_51a3, 0xd192_e819, 0xd699_0624, 0xf40e_3585, 0x106a_a070,
    0x19a4_c116, 0x1e37_6c08, 0x2748_774c, 0x34b0_bcb5, 0x391c_0cb3, 0x4ed8_aa4a, 0x5b9c_ca4f, 0x682e_6ff3,
    0x748f_82ee, 0x78a5_636f, 0x84c8_7814, 0x8cc7_0208, 0x90be_fffa, 0xa450_6ceb, 0xbef9_a3f7, 0xc671_78f2,
];

/// How many messages this processor hashes at once: one in each lane of a vector register.
pub(super) fn count(level: Level) -> usize {
    dispatch!(level, simd => if is_wide(simd) { 8 } else { 4 })
}

/// Whether vector registers have eight lanes or more.
#[inline(always)]
fn is_wide<S: Simd>(_: S) -> bool {
    <S::u32s as fearless_simd::SimdBase<S>>::LEN >= 8
}

/// Hashes the next `blocks` blocks of each message. There may be at most [`count`] messages.
pub(super) fn compress(level: Level, messages: &mut [Blocks], blocks: usize) {
    dispatch!(level, simd => match is_wide(simd) {
        true => compress_in::<_, u32x8<_>, 8>(simd, messages, blocks),
        false => compress_in::<_, u32x4<_>, 4>(simd, messages, blocks),
    });
}

/// Does the work of [`compress`] with vectors `V` of `N` lanes. Lanes without a message of their own repeat another
/// message, and their results are not used.
#[inline(always)]
fn compress_in<S: Simd, V: SimdInt<S, Element = u32>, const N: usize>(
    simd: S,
    messages: &mut [Blocks],
    blocks: usize,
) {
    let of = |lane: usize| &messages[lane % messages.len()];
    let from: [&[[u8; BLOCK]]; N] = array::from_fn(|lane| &of(lane).blocks[..blocks]);
    let mut state: [V; 8] = array::from_fn(|word| {
        let words: [u32; N] = array::from_fn(|lane| of(lane).state[word]);
        V::from_slice(simd, &words)
    });
    for block in 0..blocks {
        let words = words(simd, from.map(|blocks| &blocks[block]));
        state = rounds(simd, state, words);
    }
    for (word, lanes) in state.iter().enumerate() {
        let mut words = [0; N];
        lanes.store_slice(&mut words);
        for (message, now) in messages.iter_mut().zip(words) {
            message.state[word] = now;
        }
    }
}

/// Loads one block of each message. The first vector has the first word of every message, and so on.
#[inline(always)]
fn words<S: Simd, V: SimdInt<S, Element = u32>, const N: usize>(
    simd: S,
    blocks: [&[u8; BLOCK]; N],
) -> [V; 16] {
    let mut words = [V::splat(simd, 0); 16];
    for (part, words) in words.as_chunks_mut::<N>().0.iter_mut().enumerate() {
        let mut rows: [V; N] = array::from_fn(|lane| {
            let bytes = blocks[lane][part * N * 4..][..N * 4].as_chunks().0;
            let row: [u32; N] = array::from_fn(|word| u32::from_be_bytes(bytes[word]));
            V::from_slice(simd, &row)
        });
        // This turns rows into columns. Each step interleaves the first half of the rows with the second half.
        for _ in 0..N.ilog2() {
            let old = rows;
            for row in 0..N / 2 {
                (rows[2 * row], rows[2 * row + 1]) = old[row].interleave(old[row + N / 2]);
            }
        }
        words.copy_from_slice(&rows);
    }
    words
}

#[inline(always)]
fn rotate<S: Simd, V: SimdInt<S, Element = u32>>(x: V, right: u32) -> V {
    (x >> right) | (x << (32 - right))
}

/// Hashes one block of each message: FIPS 180-4, 6.2.2. The loops are unrolled, so that all words stay in registers.
#[inline(always)]
fn rounds<S: Simd, V: SimdInt<S, Element = u32>>(_: S, state: [V; 8], mut w: [V; 16]) -> [V; 8] {
    let [mut a, mut b, mut c, mut d, mut e, mut f, mut g, mut h] = state;
    macro_rules! round {
        ($a:ident $b:ident $c:ident $d:ident $e:ident $f:ident $g:ident $h:ident, $at:expr, $word:literal) => {
            let choice = $g ^ ($e & ($f ^ $g));
            let majority = $b ^ (($a ^ $b) & ($b ^ $c));
            let sum = $h + (w[$word] + ROUND[$at + $word]) + choice;
            let sum = sum + (rotate($e, 6) ^ rotate($e, 11) ^ rotate($e, 25));
            $d += sum;
            $h = sum + (rotate($a, 2) ^ rotate($a, 13) ^ rotate($a, 22)) + majority;
        };
    }
    // In each round, the variables change roles, so that no values must be moved. After eight rounds, each variable has
    // its first role again.
    macro_rules! eight_rounds {
        ($at:expr, $w0:literal $w1:literal $w2:literal $w3:literal $w4:literal $w5:literal $w6:literal $w7:literal) => {
            round!(a b c d e f g h, $at, $w0);
            round!(h a b c d e f g, $at, $w1);
            round!(g h a b c d e f, $at, $w2);
            round!(f g h a b c d e, $at, $w3);
            round!(e f g h a b c d, $at, $w4);
            round!(d e f g h a b c, $at, $w5);
            round!(c d e f g h a b, $at, $w6);
            round!(b c d e f g h a, $at, $w7);
        };
    }
    macro_rules! next_words {
        ($($word:literal)*) => {$(
            let (w1, w14) = (w[($word + 1) % 16], w[($word + 14) % 16]);
            let early = rotate(w1, 7) ^ rotate(w1, 18) ^ (w1 >> 3);
            let late = rotate(w14, 17) ^ rotate(w14, 19) ^ (w14 >> 10);
            w[$word] = w[$word] + early + w[($word + 9) % 16] + late;
        )*};
    }
    let mut at = 0;
    loop {
        eight_rounds!(at, 0 1 2 3 4 5 6 7);
        eight_rounds!(at, 8 9 10 11 12 13 14 15);
        at += 16;
        if at == ROUND.len() {
            break;
        }
        next_words!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    }
    let now = [a, b, c, d, e, f, g, h];
    array::from_fn(|word| state[word] + now[word])
}
