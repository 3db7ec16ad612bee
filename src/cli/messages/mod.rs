//! The commands for messages. This module has `msg`, `push`, `inbox` and `pull`.

pub mod args;
pub mod conversations;
mod notify;
pub mod table;

use std::fs::File;
use std::io::{IsTerminal, Read};
use std::path::Path;
use std::time::{Duration, Instant};

use kith_api::TEXT_BYTES_MAX;
use kith_api::WAIT_MS_MAX;
use kith_api::shapes::{
    AskAcknowledge, AskPush, Came, Graph, HexId, Inbox, Letter, Pushed, Received,
};
use kith_api::{attachments, op};
use kith_base::text::variant_name;
use kith_mail::order::in_written_order;
use kith_mail::rows::LetterState;
use kith_store::unix_ms;
use kith_text::program::KITH;
use kith_text::typed::decode;

use self::args::{MsgArgs, PullArgs, PushArgs};
use self::conversations::tell_of_files;
use self::notify::Notices;
use crate::cli::base::client::{Client, wait_ms_until};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::{json, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print, print_for_good, somebody_reads};
use crate::cli::base::{daemon, interrupt, recipients};

/// Maximum length of a text that is sent as a JSON string, in bytes. Such a text fits in a request even if escaping
/// makes it six times as long. Longer texts and binary data are sent as base64.
const TEXT_AS_TEXT_MAX: usize = 128 * 1024;
/// Letters per request; few enough for a busy machine to answer in time.
const PORTION: usize = 1000;
/// Approximate limit for a JSON document or a plain list, in bytes.
const DOCUMENT_BYTES: usize = 32 << 20;
/// Approximate size of a letter without its text.
const LETTER_BYTES: usize = 400;
const ACKNOWLEDGED_AT_ONCE: usize = 1000;

pub fn push(flags: &Flags, args: &PushArgs) -> Result<(), CliError> {
    let what = format!("cannot send a message to {}", args.to);
    let pushed = body(args, &what).and_then(|body| {
        let client = Client::to(daemon::find(flags)?);
        push_to(&client, args, body)
    });
    match (args.plain, pushed) {
        (true, Ok(())) => print("SUCCESS\n"),
        (true, Err(trouble)) => {
            print("FAIL\n")?;
            Err(trouble)
        }
        (false, pushed) => pushed,
    }
}

/// The text of the letter.
fn body(args: &PushArgs, what: &str) -> Result<Vec<u8>, CliError> {
    let (bytes, from) = match (&args.msg, &args.file) {
        (Some(text), _) => (text.clone().into_bytes(), String::new()),
        (None, Some(path)) if path != Path::new("-") => {
            (file(path, what)?, path.display().to_string())
        }
        _ => {
            let bytes = bounded(std::io::stdin().lock()).map_err(|error| {
                let why = format!("cannot read standard input: {error}");
                CliError::usage(what, &why, "use --msg TEXT or --file FILE instead")
            })?;
            (bytes, "standard input".into())
        }
    };
    let (body, is_text) = decode_text(bytes);
    match body.len() {
        0 => Err(CliError::usage(what, "the message is empty", "give a text with --msg TEXT")),
        1..=TEXT_BYTES_MAX => {
            if !is_text {
                print_note(&format!(
                    "warning: {from} is not valid UTF-8, so the recipient will not see it as text"
                ));
            }
            Ok(body)
        }
        _ => {
            let most = kith_text::size(TEXT_BYTES_MAX as u64);
            let why = format!("the message exceeds the limit of {most} ({TEXT_BYTES_MAX} bytes)");
            Err(CliError::usage(
                what,
                &why,
                &format!("send it as a file: {KITH} send FILE --to WHO"),
            ))
        }
    }
}

/// Decodes a text, and returns whether the bytes are text. UTF-16 with a byte-order mark becomes UTF-8. Other bytes
/// stay as they are.
fn decode_text(bytes: Vec<u8>) -> (Vec<u8>, bool) {
    if std::str::from_utf8(&bytes).is_ok() {
        return (bytes, true);
    }
    match decode(&bytes) {
        // Text contains no zeros. UTF-32 starts like UTF-16, but contains many zeros.
        Ok(text) if !text.contains('\0') => (text.into_bytes(), true),
        _ => (bytes, false),
    }
}

fn file(path: &Path, what: &str) -> Result<Vec<u8>, CliError> {
    File::open(path).and_then(bounded).map_err(|error| {
        let why = format!("cannot read {}: {error}", path.display());
        CliError::usage(what, &why, "give an existing file that you can read")
    })
}

/// Reads the text of a letter. Stops a little after the maximum length, so that the caller notices longer texts. UTF-16
/// needs up to twice the bytes of UTF-8, plus two for its byte-order mark.
fn bounded(from: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(2 * TEXT_BYTES_MAX as u64 + 4).read_to_end(&mut bytes)?;
    Ok(bytes)
}

pub(super) fn push_to(client: &Client, args: &PushArgs, body: Vec<u8>) -> Result<(), CliError> {
    let begun = Instant::now();
    let (text, body_base64) = match String::from_utf8(body) {
        Ok(text) if text.len() <= TEXT_AS_TEXT_MAX => (Some(text), None),
        Ok(text) => (None, Some(data_encoding::BASE64.encode(text.as_bytes()))),
        Err(odd) => (None, Some(data_encoding::BASE64.encode(odd.as_bytes()))),
    };
    let asked = AskPush {
        to: args.to.clone(),
        text,
        body_base64,
        hops: args.hops,
        shards: args.shards.clone(),
        ttl_s: args.ttl,
        id: args.id.clone(),
    };
    let names = recipients::checked(client, &args.to, true)?;
    let is_list = names.len() > 1;
    if is_list && args.wait {
        interrupt::says(|| {
            format!("stopped waiting; {KITH} messages shows what is still being delivered")
        });
    }
    recipients::send_to_all(
        names,
        |to| queue(client, args, &AskPush { to: to.into(), ..asked.clone() }),
        |pushed| finish(client, args, begun, pushed, is_list),
    )
}

/// Hands the message for one recipient to the daemon.
fn queue(client: &Client, args: &PushArgs, asked: &AskPush) -> Result<Pushed, CliError> {
    let pushed = client.call(&op::push(asked))?;
    for warning in &pushed.warnings {
        print_note(&format!("warning: {warning}"));
    }
    if !args.json && !args.plain {
        print(&table::pushed(&pushed, unix_ms()))?;
    }
    Ok(pushed)
}

/// Waits for the delivery and prints JSON, if the flags ask for that.
fn finish(
    client: &Client,
    args: &PushArgs,
    begun: Instant,
    mut pushed: Pushed,
    is_list: bool,
) -> Result<(), CliError> {
    let prefix =
        if is_list { format!("{}: ", table::recipient(&pushed.letter)) } else { String::new() };
    let ended = match args.wait {
        true => wait(client, args, begun, &mut pushed.letter, &prefix),
        false => Ok(()),
    };
    if args.json {
        print(&json(pushed, true)?)?;
    }
    ended
}

/// Waits until the letter is confirmed by its reader or has failed. Updates `letter` to the last known state.
/// `prefix` names the recipient if there are several.
fn wait(
    client: &Client,
    args: &PushArgs,
    begun: Instant,
    letter: &mut Letter,
    prefix: &str,
) -> Result<(), CliError> {
    let id = letter.id.0;
    let short = id.short();
    if prefix.is_empty() {
        interrupt::says(move || {
            format!(
                "stopped waiting; delivery continues in the background: {KITH} messages show {short} shows its status"
            )
        });
    }
    let until = args.timeout.map(|s| begun + Duration::from_secs(s.into()));
    let talks = !args.json && !args.plain;
    // An earlier recipient may have used up the time, so the state is read at least once.
    let mut last_chance = Some(0);
    while !letter.state.is_over() {
        let Some(wait_ms) = wait_ms_until(until).or(last_chance.take()) else {
            let why = format!(
                "{prefix}the message is {}, and delivery continues in the background",
                variant_name(letter.state)
            );
            let remedy = format!("{KITH} messages show {} shows its status", id.short());
            return Err(CliError::new(Exit::TimedOut, "timed out", why, &remedy));
        };
        let now = client.call(&op::letter(id).with("wait_ms", wait_ms))?;
        if talks && now.state != letter.state {
            print(&format!("{prefix}{}", table::turned(&now, begun.elapsed())))?;
        }
        *letter = now;
    }
    match letter.state {
        LetterState::Expired | LetterState::Failed => {
            let what = format!("the delivery of message {} is not confirmed", id.short());
            let why = match letter.why.as_str() {
                "" => format!("it has {}", variant_name(letter.state)),
                why => why.to_owned(),
            };
            let remedy = format!("{KITH} messages show {} has the details", id.short());
            Err(CliError::new(Exit::Failed, what, why, &remedy))
        }
        _ => Ok(()),
    }
}

pub fn pull(flags: &Flags, args: &PullArgs) -> Result<(), CliError> {
    let mut printed = false;
    let mut show = |text: &str| {
        printed = true;
        // With --peek nothing is acknowledged, so nothing can be lost.
        if args.peek { print(text) } else { print_for_good(text) }
    };
    let open = if args.peek { Ok(()) } else { somebody_reads() };
    let daemon = open.map_err(CliError::unread).and_then(|()| daemon::find(flags));
    let pulled = daemon.and_then(|daemon| pull_from(&Client::to(daemon), args, &mut show));
    if args.plain && pulled.is_err() && !printed {
        print("FAIL\n")?;
    }
    pulled
}

/// Prints new letters with `show`, and acknowledges them if `show` succeeds.
pub(super) fn pull_from(
    client: &Client,
    args: &PullArgs,
    show: &mut dyn FnMut(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let (mut left, mut after, mut last) = (args.limit.unwrap_or(usize::MAX), 0, None);
    let one_document = !args.follow && (args.json || args.plain);
    let mut any = false;
    let mut notices = args.notify.then(Notices::begin);
    if args.follow && !args.json && std::io::stderr().is_terminal() {
        print_note("waiting for messages; press Ctrl-C to stop");
    }
    loop {
        let (mut inbox, all) = match one_document {
            true => document(client, args, left)?,
            false => portion(client, args, left, after)?,
        };
        if inbox.letters.is_empty() && (args.follow || any) {
            match args.follow {
                true => continue,
                false => return Ok(()),
            }
        }
        // Peeked letters stay unread, so the next request must skip them.
        after = inbox.letters.last().filter(|_| args.peek).map_or(after, |last| last.seq);
        inbox.letters = in_written_order(inbox.letters, |l| Some((l.from.0, l.order)));
        let text = words(client, args, &inbox, &mut last)?;
        // A closed pipe is an error here, because letters that nobody saw must stay unread.
        show(&text).map_err(CliError::unread)?;
        if !args.json && !args.plain {
            tell_of_files(client, inbox.letters.iter().map(|l| (l.id, l.text.as_deref())));
        }
        if let Some(notices) = &mut notices {
            notices.show(&inbox.letters);
        }
        if !args.peek {
            acknowledge(client, inbox.letters.iter().map(|l| Came { id: l.id, from: l.from }))?;
        }
        any = true;
        left -= inbox.letters.len().min(left);
        if left == 0 || !args.follow && (all || one_document) {
            if !args.follow && !args.peek {
                tell_of_more(&inbox);
            }
            return Ok(());
        }
    }
}

/// Tells the user if a limit left some letters unread.
fn tell_of_more(inbox: &Inbox) {
    match inbox.more {
        0 => {}
        1 => print_note(&format!("1 more unread message; {KITH} inbox shows it")),
        n => print_note(&format!("{n} more unread messages; {KITH} inbox shows them")),
    }
}

/// Returns the next letters, and whether they are the last ones. With `--follow`, waits for a letter if there is none.
fn portion(
    client: &Client,
    args: &PullArgs,
    left: usize,
    after: u64,
) -> Result<(Inbox, bool), CliError> {
    let limit = left.min(PORTION);
    let wait_ms = if args.follow { WAIT_MS_MAX } else { 0 };
    let request = op::inbox().with("peek", args.peek).with("after", after).with("limit", limit);
    let inbox =
        client.call(&request.with("wait_ms", wait_ms).with_some("with", args.with.as_ref()))?;
    // The answer may have fewer letters than `limit` because of their size.
    let bytes: usize = inbox.letters.iter().map(bytes_of).sum();
    let all = inbox.letters.len() < limit && bytes < TEXT_BYTES_MAX;
    Ok((inbox, all))
}

/// The letters for output in one document: as many as fit. The others stay unread.
fn document(client: &Client, args: &PullArgs, left: usize) -> Result<(Inbox, bool), CliError> {
    let (mut inbox, mut all) = portion(client, args, left, 0)?;
    let mut bytes: usize = inbox.letters.iter().map(|l| bytes_of(l) + LETTER_BYTES).sum();
    while !all && inbox.letters.len() < left && bytes < DOCUMENT_BYTES {
        let after = inbox.letters.last().map_or(0, |last| last.seq);
        let (next, last) = portion(client, args, left - inbox.letters.len(), after)?;
        bytes += next.letters.iter().map(|l| bytes_of(l) + LETTER_BYTES).sum::<usize>();
        // `lent` is only taken from the first answer. In later answers, it also counts the letters that this program
        // has just received.
        (inbox.unread, inbox.more, all) = (next.unread, next.more, last);
        inbox.letters.extend(next.letters);
    }
    Ok((inbox, all))
}

fn bytes_of(letter: &Received) -> usize {
    letter.text.as_ref().or(letter.body_base64.as_ref()).map_or(0, String::len)
}

/// Formats the letters. `last` is the sender of the last letter printed before.
fn words(
    client: &Client,
    args: &PullArgs,
    inbox: &Inbox,
    last: &mut Option<HexId>,
) -> Result<String, CliError> {
    let letters = &inbox.letters;
    if args.json {
        return json(inbox, !args.follow);
    }
    if args.plain {
        let graph = match letters.is_empty() {
            true => None,
            false => Some(client.call(&op::graph())?),
        };
        return Ok(table::plain_inbox(letters, |id| source(graph.as_ref(), id)));
    }
    if letters.is_empty() {
        return Ok(table::empty(inbox, args.peek));
    }
    let mut letters = letters.clone();
    if TerminalStyle::of_stdout().is_for_people() {
        for letter in &mut letters {
            letter.text =
                letter.text.take().map(|text| attachments::without_tickets(&text, !letter.read));
        }
    }
    Ok(table::inbox(&letters, last, unix_ms()))
}

/// The IP address of a node, or its id if it announces no address.
fn source(graph: Option<&Graph>, id: HexId) -> String {
    let node = graph.and_then(|graph| graph.nodes.iter().find(|node| node.id == id));
    let addr = node.and_then(|node| node.addrs.first());
    addr.map_or_else(|| id.0.to_string(), |addr| addr.ip().to_string())
}

/// Marks letters as read.
pub(super) fn acknowledge(
    client: &Client,
    letters: impl Iterator<Item = Came>,
) -> Result<(), CliError> {
    let letters: Vec<Came> = letters.collect();
    for some in letters.chunks(ACKNOWLEDGED_AT_ONCE) {
        let asked = AskAcknowledge { letters: some.to_vec() };
        client.call(&op::acknowledge(&asked))?;
    }
    Ok(())
}

pub fn msg(flags: &Flags, args: &MsgArgs) -> Result<(), CliError> {
    let msg = (args.text != ["-"]).then(|| args.text.join(" "));
    let args = PushArgs {
        to: args.who.clone(),
        msg,
        wait: args.wait,
        timeout: args.timeout,
        json: args.json,
        ..PushArgs::default()
    };
    push(flags, &args)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf_16_is_sent_as_the_text_it_is_and_other_bytes_as_they_are() {
        let utf16 = |text: &str| -> Vec<u8> {
            [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect()
        };
        assert_eq!(decode_text(utf16("Grüße 🦀\r\n")), ("Grüße 🦀\r\n".into(), true));
        assert_eq!(decode_text(utf16("")), (vec![], true));
        // A UTF-8 byte-order mark stays, since programs may compare the text with what was sent.
        assert_eq!(decode_text("\u{feff}é".into()), ("\u{feff}é".into(), true));
        for odd in [&b"Gr\xfc\xdfe"[..], b"\xff\xfea", b"\xff\xfe\0\0a\0\0\0", b"\xff\xfe\0\xd8"] {
            assert_eq!(decode_text(odd.into()), (odd.to_vec(), false), "{odd:x?}");
        }
    }
}
