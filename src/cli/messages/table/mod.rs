//! Tables of received letters, conversations, sent letters and relays.

mod conversations;

use std::time::Duration;

use kith_api::shapes::{
    Conversation, Graph, HexId, Inbox, Letter, Letters, Pushed, Received, Relays, Transfer,
};
use kith_base::text::variant_name;
use kith_mail::rows::LetterState;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{escape, escape_to, first_few, quantity, size, written};

pub use self::conversations::{conversation, deleted};
use crate::cli::base::layout::{Cell, Color, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{self, NODE_MIN, ago, join, name, sentence};

/// Maximum width of a letter that is printed in one line: unlimited, so the letter is never cut.
const LINE_COLUMNS_MAX: usize = usize::MAX;

/// Maximum width of the name of a file in a line, in columns.
const NAME_COLUMNS_MAX: usize = 200;

const LETTERS: [Column; 7] = [
    Column::new("MESSAGE"),
    Column::new("TO").cut(NODE_MIN),
    Column::new("STATE"),
    Column::new("SIZE").spare(2),
    Column::new("TRIES").spare(3),
    Column::new("CREATED").spare(1),
    Column::new("").cut(20).spare(0),
];
const CONVERSATIONS: [Column; 6] = [
    Column::new("WITH").cut(NODE_MIN),
    Column::new("RECEIVED").spare(2),
    Column::new("UNREAD"),
    Column::new("SENT").spare(3),
    Column::new("PENDING").spare(1),
    Column::new("LAST").spare(0),
];
const RELAYS: [Column; 8] = [
    Column::new("LABEL").titled("NAME").cut(6),
    Column::new("ID"),
    Column::new("RELAY").spare(1),
    Column::new("MAILBOX").spare(0),
    Column::new("STATE"),
    Column::new("GUARD").spare(4),
    Column::new("DELIVERED").spare(2),
    Column::new("UNACKED").titled("UNCONFIRMED").spare(3),
];

/// A node in a sentence: `erin (a1b2c3d4)`. Includes the id, because labels are not unique.
pub fn node(label: &str, id: HexId) -> String {
    match label {
        "" => id.0.short(),
        label => format!("{} ({})", escape(label), id.0.short()),
    }
}

/// The recipient in a sentence.
pub fn recipient(letter: &Letter) -> String {
    node(&letter.label, letter.to)
}

/// The first line that `node push` prints.
pub fn pushed(pushed: &Pushed, now_ms: u64) -> String {
    let letter = &pushed.letter;
    let what = format!("message {} to {}", letter.id.0.short(), recipient(letter));
    match letter.state {
        LetterState::Queued | LetterState::Sent | LetterState::Stored => {
            let state = variant_name(letter.state);
            let span = span(letter.expires_ms.saturating_sub(letter.created_ms) / 1000);
            format!("{what}: {state}, kept here until it is delivered or {span} passed\n")
        }
        // A letter with the same `--id` was sent before.
        state => {
            let written = ago(letter.created_ms, now_ms);
            format!("{what}: already {}; it was created {written} ago\n", variant_name(state))
        }
    }
}

/// `node send`: what was sent to whom, and how the reader gets it.
pub fn sent(pushed: &Pushed, files: &[Transfer]) -> String {
    let names: Vec<String> = (files.iter())
        .map(|file| format!("{} ({})", escape_to(&file.name, NAME_COLUMNS_MAX), size(file.bytes)))
        .collect();
    let (letter, to) = (pushed.letter.id.0.short(), recipient(&pushed.letter));
    format!(
        "{} for {to}, in message {letter}; to save it, run there: {PROGRAM} receive\n",
        first_few(&names)
    )
}

/// A duration in the largest unit that gives a whole number, with a verb: `7 days have`, `1 hour has`.
fn span(seconds: u64) -> String {
    let units = [(86_400, "day"), (3_600, "hour"), (60, "minute"), (1, "second")];
    let whole = units.iter().find(|(unit, _)| seconds >= *unit && seconds.is_multiple_of(*unit));
    let (unit, word) = whole.copied().unwrap_or((1, "second"));
    let many = u32::try_from(seconds / unit).unwrap_or(u32::MAX);
    format!("{} {}", quantity(many.into(), word), if many == 1 { "has" } else { "have" })
}

/// A line about the new state of a letter, for a user who waits until it is delivered.
pub fn turned(letter: &Letter, after: Duration) -> String {
    let what = match letter.state {
        LetterState::Queued => "waiting to be sent".into(),
        LetterState::Sent => match letter.hops.len() {
            0 => "directly to the recipient".into(),
            n => format!("via {}", quantity(n as u64, "relay")),
        },
        LetterState::Stored => "held in a mailbox until the recipient is online".into(),
        LetterState::Delivered => "acknowledged by the recipient".into(),
        LetterState::Read => "read by the recipient".into(),
        LetterState::Expired => "no receipt has come in time".into(),
        LetterState::Failed => "it will not be retried".into(),
    };
    let why = (!letter.why.is_empty()).then(|| sentence(&letter.why));
    let words = join([what].into_iter().chain(why), "");
    format!("{} after {:.2} s: {words}\n", variant_name(letter.state), after.as_secs_f64())
}

/// `node pull`: a heading for each correspondent, then the letters, oldest first. `last` is the correspondent whose
/// letters were printed last. Further letters of this correspondent need no heading.
pub fn inbox(letters: &[Received], last: &mut Option<HexId>, now_ms: u64) -> String {
    let mut order: Vec<HexId> = Vec::new();
    for letter in letters {
        if !order.contains(&letter.from) {
            order.push(letter.from);
        }
    }
    // The correspondent whose letters were printed last comes first, because no new heading is needed.
    order.sort_by_key(|from| Some(*from) != *last);
    let mut text = String::new();
    for from in order {
        let theirs: Vec<&Received> = letters.iter().filter(|l| l.from == from).collect();
        if Some(from) != *last {
            let gap = if last.is_none() { "" } else { "\n" };
            let request = theirs.iter().any(|l| l.request);
            let label = theirs.first().map_or("", |l| &l.label);
            let mark = if request { " (request)" } else { "" };
            text += &format!("{gap}{}{mark}\n", node(label, from));
        }
        let times: Vec<String> =
            theirs.iter().map(|l| written_ago(l.created_ms, l.received_ms, now_ms)).collect();
        let width = times.iter().map(String::len).max().unwrap_or(0);
        for (letter, time) in theirs.iter().zip(&times) {
            let mut before = format!("  {time:width$}  ");
            for line in text_lines(letter.text.as_deref(), letter.body_base64.as_deref()) {
                text += &format!("{}\n", format!("{before}{line}").trim_end());
                before = " ".repeat(width + 4);
            }
        }
        *last = Some(from);
    }
    text
}

/// How long ago a letter was written. A time after its arrival comes from a wrong clock, and 0 from a daemon that does
/// not report it.
pub fn written_ago(created_ms: u64, arrived_ms: u64, now_ms: u64) -> String {
    let written_ms = if (1..arrived_ms).contains(&created_ms) { created_ms } else { arrived_ms };
    format!("{} ago", ago(written_ms, now_ms))
}

/// The lines of a letter. Its line breaks are kept, but its lines are indented, so they cannot look like headings.
pub fn text_lines(text: Option<&str>, body_base64: Option<&str>) -> Vec<String> {
    match (text, body_base64) {
        (Some(text), _) => written(text),
        (None, Some(base64)) => {
            let bytes = size((base64.len() / 4 * 3) as u64);
            vec![format!("[about {bytes} of binary data; {KITH} inbox --peek --json shows it]")]
        }
        (None, None) => vec!["[nothing]".into()],
    }
}

/// The message when there are no letters.
pub fn empty(inbox: &Inbox, peek: bool) -> String {
    match (inbox.lent, peek) {
        (1.., false) => format!(
            "{} printed by another {KITH} inbox; if that fails, try again in 30 seconds\n",
            match inbox.lent {
                1 => "1 new message is being".into(),
                n => format!("{n} new messages are being"),
            }
        ),
        _ => format!(
            "no new messages; {KITH} inbox --follow waits for them, and {KITH} inbox --peek shows old ones\n"
        ),
    }
}

/// `node pull --plain`: the number of letters, then each on its own line. `source` returns the address of a node.
pub fn plain_inbox(letters: &[Received], source: impl Fn(HexId) -> String) -> String {
    let mut text = format!("SUCCESS {}\n", letters.len());
    for letter in letters {
        let said = match (&letter.text, &letter.body_base64) {
            (Some(said), _) => escape_to(said, LINE_COLUMNS_MAX),
            (None, Some(base64)) => base64.clone(),
            (None, None) => String::new(),
        };
        text += &format!("IP: {} MSG:{said}\n", source(letter.from));
    }
    text
}

pub fn letters(all: &Letters, now_ms: u64, style: TerminalStyle) -> String {
    if all.conversations.is_empty() && all.letters.is_empty() {
        return format!("no messages yet; send one with {KITH} msg WHO TEXT\n");
    }
    let open = |l: &&Letter| {
        !l.state.is_over() || matches!(l.state, LetterState::Failed | LetterState::Expired)
    };
    let open: Vec<&Letter> = all.letters.iter().filter(open).collect();
    let conversations = conversations(&all.conversations, now_ms, style);
    if open.is_empty() {
        return format!("{conversations}\nno pending messages\n");
    }
    let mut table = Table::new(&LETTERS, style);
    for letter in open {
        table.row([
            letter.id.0.short().into(),
            words::node(&letter.label, letter.to),
            state(letter.state),
            Cell::number(size(letter.bytes.into())),
            Cell::number(letter.tries.to_string()),
            format!("{} ago", ago(letter.created_ms, now_ms)).into(),
            sentence(&letter.why).into(),
        ]);
    }
    format!("{conversations}\n{}", table.lines())
}

fn conversations(rows: &[Conversation], now_ms: u64, style: TerminalStyle) -> String {
    let mut table = Table::new(&CONVERSATIONS, style);
    for row in rows {
        table.row([
            words::node(&row.label, row.with),
            Cell::number(row.received.to_string()),
            Cell::number(row.unread.to_string()),
            Cell::number(row.sent.to_string()),
            Cell::number(row.waiting.to_string()),
            format!("{} ago", ago(row.last_ms, now_ms)).into(),
        ]);
    }
    table.lines()
}

fn state(state: LetterState) -> Cell {
    let color = match state {
        LetterState::Delivered | LetterState::Read => Color::Green,
        LetterState::Queued | LetterState::Sent | LetterState::Stored => Color::Yellow,
        LetterState::Expired | LetterState::Failed => Color::Red,
    };
    Cell::colored(variant_name(state), color)
}

/// `node letters show`. `graph` provides the names of relays.
pub fn letter(letter: &Letter, graph: &Graph, now_ms: u64, style: TerminalStyle) -> String {
    let head = format!(
        "message {} to {} is {}",
        letter.id.0,
        recipient(letter),
        variant_name(letter.state)
    );
    let mut table = Table::pairs(style);
    let mut row = |key: &str, value: String| table.pair(key, value);
    row("size", size(letter.bytes.into()));
    row("created", format!("{} ago", ago(letter.created_ms, now_ms)));
    let times = [
        ("sent", letter.sent_ms),
        ("in a mailbox", letter.stored_ms),
        ("delivered", letter.delivered_ms),
        ("read", letter.read_ms),
    ];
    for (word, at_ms) in times {
        if let Some(at_ms) = at_ms {
            row(word, after(at_ms.saturating_sub(letter.created_ms)));
        }
    }
    if !letter.state.is_over() {
        row("expires in", words::age(letter.expires_ms.saturating_sub(now_ms)));
    }
    row("tries", letter.tries.to_string());
    if let Some(shards) = &letter.shards {
        row("shards", escape(shards));
    }
    for (at, path) in letter.paths.iter().enumerate() {
        let word = if letter.paths.len() == 1 { "path".into() } else { format!("path {}", at + 1) };
        let relays = path.iter().map(|id| name(graph, *id));
        let way: Vec<String> = std::iter::once(name(graph, graph.me)).chain(relays).collect();
        row(&word, format!("{} -> {}", way.join(" -> "), recipient(letter)));
    }
    if !letter.why.is_empty() {
        row("why", sentence(&letter.why));
    }
    row("next", next(letter.state));
    format!("{head}\n{}", table.lines())
}

/// The time since a letter was written; below a minute, with milliseconds.
fn after(ms: u64) -> String {
    match ms {
        0..60_000 => format!("after {}.{:03} s", ms / 1000, ms % 1000),
        ms => format!("after {}", words::age(ms)),
    }
}

/// What happens next, and what the user can do.
fn next(state: LetterState) -> String {
    match state {
        LetterState::Queued => {
            format!(
                "it will be sent as soon as there is a route; {KITH} relays lists the available relays"
            )
        }
        LetterState::Sent => {
            "it is retried over other routes until the recipient acknowledges it; nothing to do"
                .into()
        }
        LetterState::Stored => {
            "it will be delivered when the recipient is back online; nothing to do".into()
        }
        LetterState::Delivered => "the recipient has it; nothing to do".into(),
        LetterState::Read => "the recipient has read it; nothing to do".into(),
        LetterState::Expired => {
            format!("send it again when the recipient is online; see {KITH} devices")
        }
        LetterState::Failed => "fix the cause, then send it again".into(),
    }
}

pub fn relays(relays: &Relays, style: TerminalStyle) -> String {
    let passes = if relays.volunteer { "relays messages" } else { "does not relay messages" };
    let keeps = match (relays.mailbox, relays.kept.letters) {
        (false, 0) => "stores none for offline devices".into(),
        (true, 0) => "stores them for offline devices (currently none)".into(),
        (_, letters) => {
            format!("stores {letters} for {}", quantity(relays.kept.readers, "offline device"))
        }
    };
    let mut text = format!("this node {passes}, and {keeps}\n");
    let boxes = relays.mailboxes.iter().map(|m| node(&m.label, m.id));
    text +=
        &format!("while it is offline, its messages are stored by: {}\n", join(boxes, "nobody"));
    if relays.nodes.is_empty() {
        return text
            + "\nno relays available: messages go directly to the recipient, or wait until it is online\n";
    }
    let mut table = Table::new(&RELAYS, style);
    let word = |yes: bool| if yes { "yes" } else { "-" }.into();
    for row in &relays.nodes {
        let ready = row.state == "ready";
        table.row([
            words::label(&row.label).into(),
            row.id.0.short().into(),
            word(row.volunteer),
            word(row.mailbox),
            Cell::colored(&escape(&row.state), if ready { Color::Green } else { Color::Yellow }),
            word(row.guard),
            Cell::number(row.delivered.to_string()),
            Cell::number(row.silent.to_string()),
        ]);
    }
    text += &format!("\n{}", table.lines());
    if !style.is_for_people() && relays.counters.values().any(|count| *count > 0) {
        let mut counters = Table::new(&[Column::new(""); 2], style);
        for (name, count) in relays.counters.iter().filter(|(_, count)| **count > 0) {
            counters.row([escape(name).into(), Cell::number(count.to_string())]);
        }
        text += &format!("\n{}", counters.lines());
    }
    text
}

#[cfg(test)]
mod tests {
    use kith_api::samples::{self, WRITTEN_MS, id, view};

    use super::*;

    const NOW_MS: u64 = WRITTEN_MS + 65_000;

    fn sent(state: LetterState) -> Letter {
        Letter::of(&samples::letter(3, state), "bob".into())
    }

    fn came(seed: u8, from: u8, label: &str, text: &str) -> Received {
        Received::of(samples::came(seed, id(from), text.as_bytes()), label.into())
    }

    #[test]
    fn a_push_is_one_line() {
        let mut one = Pushed { letter: sent(LetterState::Queued), warnings: vec![] };
        insta::assert_snapshot!(pushed(&one, NOW_MS), @"message 33333333 to bob (22222222): queued, kept here until it is delivered or 7 days have passed");
        one.letter.expires_ms = one.letter.created_ms + 5_400_000;
        one.letter.label.clear();
        insta::assert_snapshot!(pushed(&one, NOW_MS), @"message 33333333 to 22222222: queued, kept here until it is delivered or 90 minutes have passed");
        one.letter = sent(LetterState::Delivered);
        insta::assert_snapshot!(pushed(&one, NOW_MS), @"message 33333333 to bob (22222222): already delivered; it was created 65 s ago");
    }

    #[test]
    fn each_turn_is_one_line() {
        let states = [
            LetterState::Queued,
            LetterState::Sent,
            LetterState::Stored,
            LetterState::Delivered,
            LetterState::Read,
            LetterState::Expired,
            LetterState::Failed,
        ];
        let lines = states.map(|state| turned(&sent(state), Duration::from_millis(1234)));
        insta::assert_snapshot!(lines.concat(), @r#"
        queued after 1.23 s: waiting to be sent
        sent after 1.23 s: via 2 relays
        stored after 1.23 s: held in a mailbox until the recipient is online
        delivered after 1.23 s: acknowledged by the recipient
        read after 1.23 s: read by the recipient
        expired after 1.23 s: no receipt has come in time
        failed after 1.23 s: it will not be retried, no relay, and mail.direct_fallback is ask\u{1b}
        "#);
        let direct = Letter { hops: vec![], ..sent(LetterState::Sent) };
        insta::assert_snapshot!(turned(&direct, Duration::ZERO), @"sent after 0.00 s: directly to the recipient");
    }

    #[test]
    fn letters_are_printed_by_correspondent() {
        let first = [
            came(1, 2, "bob", "hello"),
            came(2, 9, "mallory\x1b[2J", "buy\n\nbob (22222222)\n\x1b[2J\u{202e}now\\\tok\r\n"),
            came(10, 2, "bob", "two\nlines"),
        ];
        let mut last = None;
        insta::assert_snapshot!(inbox(&first, &mut last, NOW_MS), @r#"
        bob (22222222)
          65 s ago  hello
          65 s ago  two
                    lines

        mallory\u{1b}[2J (99999999) (request)
          65 s ago  buy

                    bob (22222222)
                    \u{1b}[2J\u{202e}now\	ok
        "#);
        // More letters of the same correspondent get no second heading.
        let odd = Received::of(samples::came(12, id(9), b"\xff\xfe\xfd"), String::new());
        let next = [came(11, 2, "bob", ""), odd];
        insta::assert_snapshot!(inbox(&next, &mut last, NOW_MS), @r#"
          65 s ago  [about 3 B of binary data; kith inbox --peek --json shows it]

        bob (22222222)
          65 s ago
        "#);
        assert_eq!(last, Some(HexId(id(2))));
    }

    #[test]
    fn the_time_of_writing_is_shown_unless_it_cannot_be_right() {
        let shown = |created_ms| written_ago(created_ms, NOW_MS - 5_000, NOW_MS);
        assert_eq!([WRITTEN_MS, NOW_MS + 9_000, 0].map(shown), ["65 s ago", "5 s ago", "5 s ago"]);
    }

    #[test]
    fn an_empty_inbox_says_what_to_do() {
        let none = |lent| Inbox { letters: vec![], unread: 7, more: 0, lent };
        let all = [empty(&none(0), false), empty(&none(1), false), empty(&none(2), false)];
        insta::assert_snapshot!(all.concat(), @r#"
        no new messages; kith inbox --follow waits for them, and kith inbox --peek shows old ones
        1 new message is being printed by another kith inbox; if that fails, try again in 30 seconds
        2 new messages are being printed by another kith inbox; if that fails, try again in 30 seconds
        "#);
        assert_eq!(empty(&none(2), true), empty(&none(0), false), "a look sees those, too");
    }

    #[test]
    fn the_plain_form_is_a_line_for_each_letter() {
        let letters =
            [came(1, 2, "bob", "hello\nIP: 6.6.6.6 MSG:forged"), came(2, 9, "", "\x1b[2J")];
        let source = |from: HexId| if from.0 == id(2) { "10.0.0.2" } else { "9999" }.into();
        insta::assert_snapshot!(plain_inbox(&letters, source), @r#"
        SUCCESS 2
        IP: 10.0.0.2 MSG:hello\nIP: 6.6.6.6 MSG:forged
        IP: 9999 MSG:\u{1b}[2J
        "#);
        assert_eq!(plain_inbox(&[], source), "SUCCESS 0\n");
        let long = "x".repeat(1 << 20);
        assert!(plain_inbox(&[came(1, 2, "bob", &long)], source).len() > 1 << 20, "never cut");
    }

    #[test]
    fn conversations_come_first_then_what_is_open() {
        let with = |seed, label: &str| Conversation::of(&samples::conversation(seed), label.into());
        let mut all = Letters {
            letters: vec![
                sent(LetterState::Failed),
                sent(LetterState::Delivered),
                sent(LetterState::Sent),
            ],
            conversations: vec![with(2, "bob"), with(9, "")],
        };
        insta::assert_snapshot!(letters(&all, NOW_MS, TerminalStyle::default()), @r#"
        WITH            RECEIVED  UNREAD  SENT  PENDING  LAST
        bob (22222222)        12       3     7        1  65 s ago
        99999999              12       3     7        1  65 s ago

        MESSAGE   TO              STATE   SIZE  TRIES  CREATED
        33333333  bob (22222222)  failed  12 B      2  65 s ago  no relay, and mail.direct_fallback is ask\u{1b}
        33333333  bob (22222222)  sent    12 B      2  65 s ago
        "#);
        all.letters.remove(2);
        all.letters.remove(0);
        insta::assert_snapshot!(letters(&all, NOW_MS, TerminalStyle::default()), @r#"
        WITH            RECEIVED  UNREAD  SENT  PENDING  LAST
        bob (22222222)        12       3     7        1  65 s ago
        99999999              12       3     7        1  65 s ago

        no pending messages
        "#);
        let none = Letters { letters: vec![], conversations: vec![] };
        insta::assert_snapshot!(letters(&none, NOW_MS, TerminalStyle::default()), @"no messages yet; send one with kith msg WHO TEXT");
    }

    #[test]
    fn one_letter_is_shown_with_its_path() {
        let graph = Graph::from(&view());
        insta::assert_snapshot!(letter(&sent(LetterState::Read), &graph, NOW_MS, TerminalStyle::default()), @r#"
        message 33333333333333333333333333333333 to bob (22222222) is read
        size       12 B
        created    65 s ago
        sent       after 0.004 s
        delivered  after 0.061 s
        read       after 90 s
        tries      2
        path       alice (11111111) -> carol (33333333) -> 77777777 -> bob (22222222)
        next       the recipient has read it; nothing to do
        "#);
        let mut split = sent(LetterState::Failed);
        split.shards = Some("2/2".into());
        split.paths.push(vec![HexId(id(2))]);
        insta::assert_snapshot!(letter(&split, &graph, NOW_MS, TerminalStyle::default()), @r#"
        message 33333333333333333333333333333333 to bob (22222222) is failed
        size     12 B
        created  65 s ago
        tries    2
        shards   2/2
        path 1   alice (11111111) -> carol (33333333) -> 77777777 -> bob (22222222)
        path 2   alice (11111111) -> bob (22222222) -> bob (22222222)
        why      no relay, and mail.direct_fallback is ask\u{1b}
        next     fix the cause, then send it again
        "#);
        insta::assert_snapshot!(letter(&sent(LetterState::Queued), &graph, NOW_MS, TerminalStyle::default()), @r#"
        message 33333333333333333333333333333333 to bob (22222222) is queued
        size        12 B
        created     65 s ago
        expires in  6 d
        tries       0
        next        it will be sent as soon as there is a route; kith relays lists the available relays
        "#);
    }

    #[test]
    fn relays_are_one_a_line() {
        let label = |of: &kith_mesh::NodeId| match () {
            () if *of == id(2) => "bob".to_owned(),
            () => "carol\x1b[2J".to_owned(),
        };
        let mut shape = Relays::of(samples::relays(), label);
        insta::assert_snapshot!(relays(&shape, TerminalStyle::default()), @r#"
        this node relays messages, and stores 30 for 2 offline devices
        while it is offline, its messages are stored by: bob (22222222)

        LABEL           ID        RELAY  MAILBOX  STATE        GUARD  DELIVERED  UNACKED
        bob             22222222  yes    yes      ready        yes           41        1
        carol\u{1b}[2J  33333333  yes    -        quarantined  -              0        6

        packets_dropped_replay    3
        packets_forwarded       420
        "#);
        shape.nodes.clear();
        shape.mailboxes.clear();
        (shape.volunteer, shape.mailbox, shape.kept.letters) = (false, false, 0);
        insta::assert_snapshot!(relays(&shape, TerminalStyle::default()), @r#"
        this node does not relay messages, and stores none for offline devices
        while it is offline, its messages are stored by: nobody

        no relays available: messages go directly to the recipient, or wait until it is online
        "#);
    }

    #[test]
    fn nothing_of_others_reaches_the_terminal_raw() {
        let evil = "\x1b[2J\u{202e}\u{9b}31m\r";
        let letter_of = |state| Letter { label: evil.into(), why: evil.into(), ..sent(state) };
        let graph = Graph::from(&view());
        let one = Pushed { letter: letter_of(LetterState::Queued), warnings: vec![] };
        let with = Conversation::of(&samples::conversation(2), evil.into());
        let all =
            Letters { letters: vec![letter_of(LetterState::Failed)], conversations: vec![with] };
        let shown = Relays::of(samples::relays(), |_| evil.into());
        for text in [
            pushed(&one, NOW_MS),
            turned(&letter_of(LetterState::Failed), Duration::ZERO),
            letter(&letter_of(LetterState::Failed), &graph, NOW_MS, TerminalStyle::default()),
            letters(&all, NOW_MS, TerminalStyle::default()),
            relays(&shown, TerminalStyle::default()),
            inbox(&[came(1, 2, evil, evil)], &mut None, NOW_MS),
            plain_inbox(&[came(1, 2, evil, evil)], |_| "10.0.0.2".into()),
        ] {
            let hostile = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
            assert!(!text.contains(hostile) && text.contains("\\u{1b}"), "{text:?}");
        }
    }
}
