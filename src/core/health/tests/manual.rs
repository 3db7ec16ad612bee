//! The manual's table of problems is made from the program's.

use kith_base::text::variant_name;

use crate::Kind;
use crate::kind::{Reach, Timing};

const HEAD: &str = "| number | kind | severity | meaning | must last | sent to others | reason |
|---|---|---|---|---|---|---|
";

fn row(kind: Kind) -> String {
    let (Timing::AtOnce(seconds) | Timing::After(seconds)) = kind.rules().timing;
    let lasts = if seconds == 0 { String::new() } else { crate::period(seconds * 1000) };
    let reach = match kind.rules().reach {
        Reach::All => "yes",
        Reach::AsNote => "as a note",
        Reach::Nobody => "",
    };
    let mut reasons = Vec::from_iter(kind.reasons().iter().flatten().map(|one| format!("`{one}`")));
    reasons.dedup();
    let cells = [
        u8::from(kind).to_string(),
        format!("`{}`", kind.name()),
        variant_name(kind.severity()).into(),
        kind.summary().into(),
        lasts,
        reach.into(),
        reasons.join(", "),
    ];
    format!("| {} |\n", cells.join(" | ")).replace("  |", " |")
}

#[test]
fn the_manual_has_every_kind() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/reference/problems.md");
    let manual = std::fs::read_to_string(path).unwrap();
    let (before, rest) = manual.split_once(HEAD).expect("the head of the table");
    let after = &rest[rest.find("\n#").expect("the next heading")..];
    let rows = String::from_iter(Kind::ALL.iter().copied().map(row));
    let current = [before, HEAD, &rows, after].concat();
    if manual != current {
        std::fs::write(path, current).unwrap();
        panic!("{path} differed from the table. This test has updated it: commit it");
    }
}
