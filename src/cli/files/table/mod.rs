//! Tables of files and transfers, and the progress line of a transfer.

mod deliveries;

use kith_api::shapes::{AudienceMember, File, HexId, Kind, Receiver, Transfer};
use kith_base::text::variant_name;
use kith_pieces::rows::TransferPhase;
use kith_text::program::KITH;
use kith_text::{UNITS, escape, escape_to, quantity, size};

pub use self::deliveries::{all_transfers, delivery_state, other_end};
use crate::cli::base::layout::{Cell, Color, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::vocabulary::activity;
use crate::cli::base::words::{join, sentence};

/// If a download still searches for holders after this many seconds, it is shown as lacking them. A successful first
/// search takes less time.
const SEEKING_S: f64 = 3.0;
/// Maximum width of a path or a name, in columns. Output to files is not cut.
const PATH_COLUMNS_MAX: usize = 4096;
const HOLDERS_SHOWN_MAX: usize = 3;

const TRANSFERS: [Column; 8] = [
    Column::new("NR"),
    Column::new("NAME").cut(8),
    Column::new("PHASE"),
    Column::new("DONE"),
    Column::new("RATE").spare(1),
    Column::new("PEERS").titled("DEVICES").spare(3),
    Column::new("ETA").spare(0),
    Column::new("LIMITED BY").cut(12).spare(2),
];
const PIECES: [Column; 7] = [
    Column::new("NAME").cut(8),
    Column::new("FILE"),
    Column::new("SIZE"),
    Column::new("HELD"),
    Column::new("UPLOADED").spare(1),
    Column::new("ALSO ON").spare(2),
    Column::new("PATH").cut_front(16).spare(0),
];

pub fn transfers(transfers: &[Transfer], style: TerminalStyle) -> String {
    if transfers.is_empty() {
        return format!(
            "no shares or downloads yet; {KITH} send FILE --to WHO sends a file, and {KITH} share PATH prints a \
             ticket for any device\n"
        );
    }
    let mut table = Table::new(&TRANSFERS, style);
    for t in transfers {
        let running = !t.phase.is_over();
        let peers = if running { sending_peers(t) } else { getting_names(t).len() as u32 };
        let or_none = |shown: bool, text: String| if shown { text } else { "-".into() };
        table.row([
            Cell::number(t.transfer.to_string()),
            named(&t.name).into(),
            phase(t, style),
            Cell::number(or_none(t.bytes > 0, format!("{} % of {}", percent(t), size(t.bytes)))),
            Cell::number(or_none(moving_rate(t) > 0, rate(moving_rate(t)))),
            Cell::number(or_none(peers > 0 || running && t.kind == Kind::Get, peers.to_string())),
            Cell::number(t.eta_s.map_or("-".into(), eta)),
            t.bottleneck.as_deref().map_or("-".into(), escape).into(),
        ]);
    }
    let uploads =
        |t: &Transfer| uploads(&format!("{} {}", t.transfer, named(&t.name)), &t.receivers);
    table.lines()
        + &transfers.iter().map(uploads).collect::<String>()
        + &transfers.iter().map(troubles).collect::<String>()
}

/// The name of a file; `-` if it is unknown.
fn named(name: &str) -> String {
    if name.is_empty() { "-".into() } else { escape_to(name, PATH_COLUMNS_MAX) }
}

/// The peers that are downloading from this node now.
fn getting(receivers: &[Receiver]) -> impl Iterator<Item = &Receiver> {
    receivers.iter().filter(|receiver| receiver.bytes_per_second > 0)
}

/// The rate of a running transfer. For a finished transfer, the rate at which peers download its file from this node.
pub fn moving_rate(t: &Transfer) -> u64 {
    match t.phase.is_over() {
        true => getting(&t.receivers).map(|receiver| receiver.bytes_per_second).sum(),
        false => t.bytes_per_second,
    }
}

/// Labels or short ids of the peers that are now downloading the file of a transfer from this node. Not escaped.
pub fn getting_names(t: &Transfer) -> Vec<String> {
    getting(&t.receivers).map(receiver_name).collect()
}

fn receiver_name(receiver: &Receiver) -> String {
    match receiver.label.trim() {
        "" => receiver.id.0.short(),
        label => label.into(),
    }
}

/// The peers that are downloading a file from this node now, one per line.
fn uploads(file: &str, receivers: &[Receiver]) -> String {
    let line = |receiver: &Receiver| {
        let name = escape_to(&receiver_name(receiver), PATH_COLUMNS_MAX);
        let fast = rate(receiver.bytes_per_second);
        format!("  > {file}: to {name} at {fast}, {} so far\n", size(receiver.bytes))
    };
    getting(receivers).map(line).collect()
}

/// The problems of a transfer, one per line.
fn troubles(t: &Transfer) -> String {
    let mut text = String::new();
    if let Some(problem) = &t.problem {
        text += &format!("  ! {} {}: {}\n", t.transfer, named(&t.name), sentence(problem));
    }
    for source in t.sources.iter().filter(|s| s.lies > 0) {
        let (who, pieces) = (source.id.0.short(), quantity(source.lies.into(), "piece"));
        let name = named(&t.name);
        text += &format!("  ! {} {name}: {who} sent {pieces} with a wrong hash\n", t.transfer);
    }
    text
}

fn phase(t: &Transfer, style: TerminalStyle) -> Cell {
    let color = match t.phase {
        TransferPhase::Done => Color::Green,
        TransferPhase::Failed | TransferPhase::Full => Color::Red,
        TransferPhase::Stopped => Color::Grey,
        _ => Color::Yellow,
    };
    let word = match (t.kind, t.phase) {
        (Kind::Share, TransferPhase::Done) => "shared",
        (_, phase) => variant_name(phase),
    };
    Cell::colored(style.word(activity(t), word), color)
}

pub fn pieces(files: &[File], style: TerminalStyle) -> String {
    if files.is_empty() {
        return format!("no shared or downloaded files yet; {KITH} share PATH shares one\n");
    }
    let mut table = Table::new(&PIECES, style);
    for file in files {
        table.row([
            named(&file.name).into(),
            file.file_id.0.short().into(),
            Cell::number(size(file.bytes)),
            held(file),
            Cell::number(size(file.bytes_given)),
            holders(&file.holders).into(),
            escape_to(&file.path, PATH_COLUMNS_MAX).into(),
        ]);
    }
    let problem = |f: &File| {
        let problem = sentence(f.problem.as_deref()?);
        Some(format!("  ! {} {}: {problem}\n", f.file_id.0.short(), named(&f.name)))
    };
    let uploads =
        |f: &File| uploads(&format!("{} {}", f.file_id.0.short(), named(&f.name)), &f.receivers);
    table.lines()
        + &files.iter().filter_map(audience).collect::<String>()
        + &files.iter().map(uploads).collect::<String>()
        + &files.iter().filter_map(problem).collect::<String>()
}

/// A line that says who may download a private file.
fn audience(file: &File) -> Option<String> {
    let name = |member: &AudienceMember| match member.label.trim() {
        "" => member.id.0.short(),
        label => format!("{} ({})", escape(label), member.id.0.short()),
    };
    let who = match file.audience.as_deref()? {
        [] => "not served to other devices".into(),
        members => format!("served only to {}", join(members.iter().map(name), "")),
    };
    Some(format!("  * {} {}: private, {who}\n", file.file_id.0.short(), named(&file.name)))
}

fn held(file: &File) -> Cell {
    if !file.served && file.problem.is_some() {
        return Cell::colored("not served", Color::Red);
    }
    if file.pieces_held == file.pieces {
        let (word, color) =
            if file.served { ("all", Color::Green) } else { ("not served", Color::Red) };
        return Cell::colored(word, color);
    }
    Cell::colored(&format!("{} of {}", file.pieces_held, file.pieces), Color::Yellow)
}

fn holders(holders: &[HexId]) -> String {
    let more = holders.len().saturating_sub(HOLDERS_SHOWN_MAX);
    let more = (more > 0).then(|| format!("{more} more"));
    let shown = holders.iter().take(HOLDERS_SHOWN_MAX).map(|id| id.0.short());
    join(shown.chain(more), "-")
}

/// The progress of a transfer in one line: `62 % 635/1024 MiB 480 MiB/s 3 devices ETA 0:01`.
pub fn progress(t: &Transfer) -> String {
    let hint =
        if lacks_holders(t) { " (Ctrl-C returns, and the daemon keeps waiting)" } else { "" };
    standing(t) + hint
}

fn lacks_holders(t: &Transfer) -> bool {
    match t.phase {
        TransferPhase::Seeking => t.unheld || t.seconds >= SEEKING_S,
        TransferPhase::Fetching => t.unheld,
        _ => false,
    }
}

/// The state of a transfer.
pub fn standing(t: &Transfer) -> String {
    match t.phase {
        TransferPhase::Waiting => "queued".into(),
        TransferPhase::Seeking if lacks_holders(t) => {
            t.problem.as_deref().map_or("the sender is unavailable".into(), sentence) + "; waiting"
        }
        TransferPhase::Seeking => "looking for devices that have it".into(),
        TransferPhase::Fetching if lacks_holders(t) => {
            let problem = t.problem.as_deref().map(|problem| format!("; {}", sentence(problem)));
            let problem = problem.unwrap_or_default();
            format!("{}{problem}; no device that has the rest is reachable; waiting", amounts(t))
        }
        TransferPhase::Hashing | TransferPhase::Fetching => amounts(t),
        TransferPhase::Full => {
            let problem = t.problem.as_deref().map(sentence);
            join(["waiting for free disk space".into()].into_iter().chain(problem), "")
        }
        TransferPhase::Finishing => "complete; moving it into place".into(),
        TransferPhase::Done | TransferPhase::Stopped | TransferPhase::Failed => {
            variant_name(t.phase).into()
        }
    }
}

fn amounts(t: &Transfer) -> String {
    // A unit in which whole numbers are precise enough.
    let fine = |(unit, _): &&(u64, &str)| t.bytes / unit >= 10;
    let (unit, word) = UNITS.iter().find(fine).copied().unwrap_or((1, "B"));
    let mut text =
        format!("{} % {}/{} {word}", percent(t), t.bytes_done / unit, t.bytes.div_ceil(unit));
    if t.bytes_per_second > 0 {
        text += &format!(" {}", rate(t.bytes_per_second));
    }
    if t.kind == Kind::Get {
        text += &format!(" {}", quantity(sending_peers(t).into(), "device"));
    }
    if let Some(left) = t.eta_s {
        text += &format!(" ETA {}", eta(left));
    }
    text
}

/// The number of peers that are sending. Under a rate limit, there are moments without an open request. In such a
/// moment, all peers that have already sent pieces are counted.
fn sending_peers(t: &Transfer) -> u32 {
    let asked = t.sources.iter().filter(|s| s.asked > 0).count();
    let gave = || t.sources.iter().filter(|s| s.pieces > 0 && t.bytes_per_second > 0).count();
    let count = if asked > 0 { asked } else { gave() };
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// The finished part of a transfer in percent. It is rounded down, so that 100 means finished.
pub fn percent(t: &Transfer) -> u64 {
    match t.bytes {
        0 => 0,
        bytes => u64::try_from(u128::from(t.bytes_done) * 100 / u128::from(bytes))
            .unwrap_or(100)
            .min(100),
    }
}

/// A data rate in its largest unit.
pub fn rate(bytes_per_second: u64) -> String {
    format!("{}/s", size(bytes_per_second))
}

/// `0:01`, `1:02:03`, `3 d`.
pub fn eta(seconds: u64) -> String {
    let (minutes, s) = (seconds / 60, seconds % 60);
    match minutes {
        0..60 => format!("{minutes}:{s:02}"),
        60..2880 => format!("{}:{:02}:{s:02}", minutes / 60, minutes % 60),
        _ => format!("{} d", minutes / 1440),
    }
}

#[cfg(test)]
mod tests {
    use kith_api::samples;

    use super::*;

    fn sample() -> Vec<Transfer> {
        samples::pieces().transfers.iter().map(Transfer::from).collect()
    }

    fn get(change: fn(&mut Transfer)) -> Transfer {
        let mut get = Transfer::from(&samples::fetching(2));
        change(&mut get);
        get
    }

    #[test]
    fn transfers_are_one_a_line_and_their_troubles_below() {
        let mut all = sample();
        all.push(get(|t| {
            t.transfer = 3;
            t.name = String::new();
            (t.phase, t.unheld, t.bytes, t.bytes_per_second) = (TransferPhase::Seeking, true, 0, 0);
            t.bottleneck = Some("the sender is unavailable".into());
            (t.eta_s, t.sources) = (None, vec![]);
        }));
        all.push(get(|t| {
            t.transfer = 4;
            t.phase = TransferPhase::Failed;
            (t.eta_s, t.bottleneck, t.sources) = (None, None, vec![]);
            t.problem = Some("the disk failed: input/output error; try another directory".into());
        }));
        insta::assert_snapshot!(transfers(&all, TerminalStyle::default()), @r#"
        NR  NAME      PHASE                 DONE       RATE  PEERS   ETA  LIMITED BY
         1  photos    shared    100 % of 3.0 MiB   12 MiB/s      1     -  -
         2  disc.iso  fetching   62 % of 1.0 GiB  480 MiB/s      2  0:01  the sender's speed
         3  -         seeking                  -          -      0     -  the sender is unavailable
         4  disc.iso  failed     62 % of 1.0 GiB          -      -     -  -
          > 1 photos: to bob at 12 MiB/s, 2.0 MiB so far
          ! 2 disc.iso: 33333333 sent 2 pieces with a wrong hash
          ! 4 disc.iso: the disk failed: input/output error; try another directory
        "#);
        insta::assert_snapshot!(transfers(&[], TerminalStyle::default()), @"no shares or downloads yet; kith send FILE --to WHO sends a file, and kith share PATH prints a ticket for any device");
    }

    #[test]
    fn pieces_say_where_they_can_be_had() {
        let mut files: Vec<File> = samples::pieces().files.iter().map(File::from).collect();
        files[1].holders = (2..9).map(|n| HexId(samples::id(n))).collect();
        insta::assert_snapshot!(pieces(&files, TerminalStyle::default()), @r#"
        NAME      FILE         SIZE  HELD         UPLOADED  ALSO ON                               PATH
        disc.iso  aaaaaaaa  1.0 GiB  635 of 1024   5.0 MiB  22222222, 33333333                    files/disc.iso
        photos    bbbbbbbb  3.0 MiB  all           5.0 MiB  22222222, 33333333, 44444444, 4 more  files/photos
        photos    cccccccc  3.0 MiB  not served    5.0 MiB  -                                     files/photos
          > bbbbbbbb photos: to bob at 12 MiB/s, 2.0 MiB so far
          ! cccccccc photos: it has changed since it was shared; share it again
        "#);
        insta::assert_snapshot!(pieces(&[], TerminalStyle::default()), @"no shared or downloaded files yet; kith share PATH shares one");
    }

    #[test]
    fn private_files_are_listed_with_their_audience() {
        let mut files: Vec<File> = samples::pieces().files.iter().map(File::from).collect();
        let member =
            |n, label: &str| AudienceMember { id: HexId(samples::id(n)), label: label.into() };
        files[0].audience = Some(Vec::new());
        files[1].audience = Some(vec![member(2, "bob\u{1b}"), member(3, "")]);
        let text = pieces(&files, TerminalStyle::default());
        let lines: Vec<&str> = text.lines().filter(|line| line.starts_with("  *")).collect();
        assert_eq!(
            lines,
            [
                "  * aaaaaaaa disc.iso: private, not served to other devices",
                "  * bbbbbbbb photos: private, served only to bob\\u{1b} (22222222), 33333333",
            ]
        );
    }

    #[test]
    fn one_line_says_how_it_goes_on() {
        for (change, line) in [
            ((|_| {}) as fn(&mut Transfer), "62 % 635/1024 MiB 480 MiB/s 2 devices ETA 0:01"),
            (|t| t.phase = TransferPhase::Waiting, "queued"),
            (|t| t.phase = TransferPhase::Seeking, "looking for devices that have it"),
            (
                |t| (t.phase, t.seconds) = (TransferPhase::Seeking, 4.0),
                "the sender is unavailable; waiting (Ctrl-C returns, and the daemon keeps waiting)",
            ),
            (
                |t| {
                    (t.unheld, t.bytes_per_second, t.eta_s) = (true, 0, None);
                    t.sources.iter_mut().for_each(|s| s.asked = 0);
                },
                "62 % 635/1024 MiB 0 devices; no device that has the rest is reachable; waiting (Ctrl-C \
                 returns, and the daemon keeps waiting)",
            ),
            (
                |t| (t.kind, t.phase) = (Kind::Share, TransferPhase::Hashing),
                "62 % 635/1024 MiB 480 MiB/s ETA 0:01",
            ),
            (|t| t.phase = TransferPhase::Finishing, "complete; moving it into place"),
            (
                |t| (t.phase, t.problem) = (TransferPhase::Full, Some("no space left\n".into())),
                "waiting for free disk space, no space left\\n",
            ),
            (|t| (t.bytes, t.bytes_done) = (5, 5), "100 % 5/5 B 480 MiB/s 2 devices ETA 0:01"),
            (
                |t| t.bytes_done = u64::MAX,
                "100 % 17592186044415/1024 MiB 480 MiB/s 2 devices ETA 0:01",
            ),
        ] {
            assert_eq!(progress(&get(change)), line);
        }
    }

    #[test]
    fn amounts_are_short_and_never_too_good() {
        for (bytes, shown) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (1024, "1.0 KiB"),
            (10_239, "9.9 KiB"),
            (3 << 20, "3.0 MiB"),
            (480 << 20, "480 MiB"),
            (1 << 40, "1.0 TiB"),
            (u64::MAX, "16777215 TiB"),
        ] {
            assert_eq!(size(bytes), shown);
        }
        for (seconds, shown) in [
            (1, "0:01"),
            (61, "1:01"),
            (3_723, "1:02:03"),
            (259_200, "3 d"),
            (u64::MAX, "213503982334601 d"),
        ] {
            assert_eq!(eta(seconds), shown);
        }
        let nearly = get(|t| t.bytes_done = t.bytes - 1);
        assert_eq!(percent(&nearly), 99);
    }

    #[test]
    fn hostile_names_never_reach_the_terminal() {
        let evil = "\x1b[2J\u{202e}\n\u{9b}31m";
        let mut all = sample();
        all.iter_mut().for_each(|t| {
            (t.name, t.path) = (evil.into(), evil.into());
            (t.problem, t.bottleneck) = (Some(evil.into()), Some(evil.into()));
        });
        let mut files: Vec<File> = samples::pieces().files.iter().map(File::from).collect();
        files.iter_mut().for_each(|f| {
            (f.name, f.path, f.problem) = (evil.into(), evil.into(), Some(evil.into()));
        });
        all[1].phase = TransferPhase::Full;
        for text in [
            transfers(&all, TerminalStyle::default()),
            pieces(&files, TerminalStyle::default()),
            progress(&all[1]),
        ] {
            let hostile = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
            assert!(!text.contains(hostile), "{text:?}");
            assert!(text.contains("\\u{1b}"));
        }
    }
}
