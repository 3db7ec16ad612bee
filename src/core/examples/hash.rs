//! Hashes pieces of 1 MiB in memory. Without arguments, prints the best method for this processor,
//! then all methods that it supports, and aws-lc. With one of these and a number of MiB, hashes
//! this amount with it. `scripts/bench.sh hash` measures the time.

use std::hint::black_box;

use aws_lc_rs::digest::{SHA256, digest};
use kith_pieces::PIECE_BYTES_MIN;
use kith_pieces::sha256::{Method, digests};

/// Number of pieces that are hashed together.
const PIECES: usize = 16;
const LIBRARY: &str = "aws-lc";

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let name = match &args[..] {
        [] => {
            println!("{}", Method::best());
            Method::all().iter().for_each(|method| println!("{method}"));
            return println!("{LIBRARY}");
        }
        [name, _] => name,
        _ => panic!("usage: hash [METHOD MIB]"),
    };
    let mib: usize = args[1].parse().expect("a number of MiB");
    let piece = vec![7; usize::try_from(PIECE_BYTES_MIN).expect("32 bits fit")];
    if name == LIBRARY {
        return (0..mib).for_each(|_| _ = black_box(digest(&SHA256, black_box(&piece))));
    }
    let method = Method::all().into_iter().find(|method| method.to_string() == *name);
    let method = method.expect("a method of this processor");
    for _ in 0..mib.div_ceil(PIECES) {
        black_box(digests(method, black_box(&[&piece[..]; PIECES])));
    }
}
