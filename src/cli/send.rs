//! `msg`, and `send`, which shares files with their recipients and sends each the tickets in messages.

pub(super) mod attachments;
mod pipe;
pub(super) mod recipients;

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use kith_api::op;
use kith_api::requests::{AskPush, AskShare, ShareBegun};
use kith_api::shapes::{Delivery, HexLetter, Pushed, Transfer};
use kith_os::shell::expand_wildcards;
use kith_pieces::deliveries::DeliveryState;
use kith_pieces::ticket::Ticket;
use kith_text::program::KITH;
use kith_text::{first_few, quantity};
use serde::Serialize;

use super::args::{Flags, Follow, MsgArgs, Progress, PushArgs, SendArgs};
use super::client::{Client, wait_ms_until};
use super::error::{CliError, Exit};
use super::files::{self, ShareOutput};
use super::letters::{self, json, print_note};
use super::terminal_style::{TerminalStyle, print};
use super::{daemon, interrupt, table};

/// Minimum interval between two lines about the progress of one file.
const LINE_EVERY: Duration = Duration::from_secs(1);

/// How long the recipients may take to say that they fetch the files.
const ANSWERED_WITHIN: Duration = Duration::from_secs(4);

/// `kith send --json`
#[derive(Serialize)]
struct SendOutput {
    letter: Pushed,
    /// The further messages, if one cannot hold all files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    more_letters: Vec<Pushed>,
    files: Vec<ShareOutput>,
    /// The state of each file.
    deliveries: Vec<Delivery>,
}

pub fn msg(flags: &Flags, args: &MsgArgs) -> Result<(), CliError> {
    let msg = (args.text != ["-"]).then(|| args.text.join(" "));
    let push = PushArgs {
        to: args.who.clone(),
        msg,
        wait: args.wait,
        timeout: args.timeout,
        json: args.json,
        ..PushArgs::default()
    };
    letters::push(flags, &push)
}

/// `kith send FILE… --to WHO`: the letter is sent only if all files are shared.
pub fn send(flags: &Flags, args: &SendArgs) -> Result<(), CliError> {
    let mut paths = expand_wildcards(&args.paths);
    // Without --name, a file that is called - is sent as in released versions.
    let pipes = paths
        .extract_if(.., |path| path.as_os_str() == "-" && (args.name.is_some() || !path.exists()))
        .count();
    if pipes == 0 && args.name.is_some() {
        return Err(CliError::usage(
            "nothing was sent",
            "--name is only for standard input",
            &format!("{KITH} send - --name NAME --to WHO < FILE"),
        ));
    }
    let mut paths =
        paths.iter().map(|path| files::existing(path)).collect::<Result<Vec<_>, _>>()?;
    let client = Client::to(daemon::find(flags)?);
    let names = recipients::checked(&client, &args.to, args.plain)?;
    if pipes > 0 {
        // A pipe cannot be read again after a mistyped name.
        names.iter().try_for_each(|name| recipients::look_up(&client, name).map(drop))?;
        paths.push(pipe::spool(&client, args.name.as_deref().unwrap_or("stdin"))?);
    }
    let is_list = names.len() > 1;
    // The timeout is for all recipients together, and does not include reading the files.
    let mut begun = None;
    recipients::send_to_all(
        names,
        |to| offer(&client, args, &paths, to),
        |sent| {
            let whole = check_whole(&sent.shared)
                .map_err(|error| error.in_json(args.progress == Progress::Json));
            let finished =
                finish(&client, args, sent, *begun.get_or_insert_with(begin_waiting), is_list);
            CliError::gravest([finished, whole].into_iter())
        },
    )
}

/// Fails if a directory was sent without a file that belongs to it.
fn check_whole(shared: &[Transfer]) -> Result<(), CliError> {
    let Some(partial) = shared.iter().find(|one| one.missed > 0) else { return Ok(()) };
    let what = format!("{} was sent without {}", partial.name, quantity(partial.missed, "path"));
    let error =
        CliError::new(Exit::Failed, what, String::new(), "remove the cause, and send it again");
    Err(error.because(partial.left_out.clone()))
}

/// Makes Ctrl-C say that the files are sent, and returns the time.
fn begin_waiting() -> Instant {
    interrupt::says(|| {
        format!("stopped waiting; the files can still be received: {KITH} transfers shows them")
    });
    Instant::now()
}

/// The messages for one recipient, of which there is at least one, and their files.
struct SentFiles {
    letters: Vec<Pushed>,
    shared: Vec<Transfer>,
}

/// Files that are shared with one recipient.
struct Shares {
    files: Vec<Transfer>,
    /// The recipient's id, if it is known.
    to: String,
    warnings: Vec<String>,
}

/// Shares several files at a time. The first failure ends it.
fn share_all(
    client: &Client,
    args: &SendArgs,
    paths: &[String],
    to: &str,
) -> Result<Shares, CliError> {
    let follow = Follow { progress: args.progress, ..Follow::default() };
    let mut shares = Shares { files: Vec::new(), to: to.to_owned(), warnings: Vec::new() };
    let (mut paths, mut running) = (paths.iter(), VecDeque::<ShareBegun>::new());
    loop {
        for path in paths.by_ref().take(files::AHEAD - running.len()) {
            let (path, to) = (path.clone(), Some(shares.to.clone()));
            let begun = client.call(&op::share(&AskShare { path, to, plain: args.plain }))?;
            // The name is resolved once, so that all files and messages go to the same key.
            shares.to = begun.recipient.map_or(shares.to, |id| id.0.to_string());
            running.push_back(begun);
        }
        let Some(begun) = running.pop_front() else { return Ok(shares) };
        let file = files::until_shared(client, &begun, &follow)?;
        if begun.to_replica && is_public(&file) {
            let why =
                format!("{} is public, and an encrypted replica gets no public files", file.name);
            let remedy = format!("run {KITH} forget FILE, and send it again");
            return Err(CliError::new(Exit::Failed, "nothing was sent", why, &remedy));
        }
        shares.files.push(file);
        shares.warnings.extend(begun.warning);
    }
}

/// Shares the files with one recipient, and sends it their tickets.
fn offer(
    client: &Client,
    args: &SendArgs,
    paths: &[String],
    to: &str,
) -> Result<SentFiles, CliError> {
    let Shares { files: shared, to, mut warnings } = share_all(client, args, paths, to)?;
    let (mut letters, mut sent_files) = (Vec::new(), 0);
    for (text, files) in attachments::compose(args.msg.as_deref(), &shared) {
        let asked = AskPush { to: to.clone(), text: Some(text), ..AskPush::default() };
        let mut letter = client.call(&op::push(&asked)).inspect_err(|_| {
            let unsent = Vec::from_iter(shared[sent_files..].iter().map(|file| file.name.clone()));
            let unsent = first_few(&unsent);
            print_note(&format!(
                "{unsent} stays shared; to stop sharing it, run {KITH} forget FILE"
            ));
        })?;
        letter.warnings.append(&mut warnings);
        for file in files.iter().filter(|file| is_public(file)) {
            print_note(&format!(
                "{} was public already and stays public; to restrict it, run {KITH} forget FILE and send it again",
                file.name
            ));
        }
        for warning in &letter.warnings {
            print_note(&format!("warning: {warning}"));
        }
        if !args.json {
            print(&table::sent(&letter, files))?;
        }
        letters.push(letter);
        sent_files += files.len();
    }
    Ok(SentFiles { letters, shared })
}

/// Waits until one recipient has the files and prints JSON, if the flags ask for that.
fn finish(
    client: &Client,
    args: &SendArgs,
    SentFiles { mut letters, shared }: SentFiles,
    begun: Instant,
    is_list: bool,
) -> Result<(), CliError> {
    let messages = &Vec::from_iter(letters.iter().map(|sent| sent.letter.id));
    let deliveries = match (args.wait, args.json) {
        (true, _) => {
            let until = args.timeout.map(|seconds| begun + Duration::from_secs(seconds.into()));
            wait(client, messages, until, (args.progress, is_list), |file| !file.state.is_over())?
        }
        (false, true) => wait(client, messages, None, (Progress::None, is_list), |_| false)?,
        (false, false) => return tell_of_arrival(client, messages, args, begun, is_list),
    };
    let check = if args.wait { verdict } else { check_none_failed };
    let verdict = check(&deliveries, is_list);
    if args.json {
        let files = shared.into_iter().map(files::shared).collect::<Result<_, _>>()?;
        let (letter, more_letters) = (letters.remove(0), letters);
        print(&json(SendOutput { letter, more_letters, files, deliveries }, true)?)?;
    } else {
        for file in deliveries.iter().filter(|file| file.state == DeliveryState::Received) {
            print(&format!(
                "{} received {}\n",
                table::other_end(file),
                table::sentence(&file.name)
            ))?;
        }
    }
    verdict.map_err(|error| error.in_json(args.progress == Progress::Json))
}

/// Says whether the recipient still needs this device. A person also sees a longer transfer to
/// its end.
fn tell_of_arrival(
    client: &Client,
    messages: &[HexLetter],
    args: &SendArgs,
    begun: Instant,
    is_list: bool,
) -> Result<(), CliError> {
    let settle = |from: Instant| {
        wait(client, messages, Some(from + ANSWERED_WITHIN), (Progress::None, is_list), |file| {
            file.arriving
        })
    };
    let is_moving: fn(&Delivery) -> bool =
        |file| file.arriving && file.state == DeliveryState::Transferring;
    let mut files = settle(begun)?;
    while TerminalStyle::of_stdout().is_for_people() && files.iter().any(is_moving) {
        wait(client, messages, None, (args.progress, is_list), is_moving)?;
        files = settle(Instant::now())?;
    }
    let Some(name) = files.first().map(table::other_end) else { return verdict(&files, is_list) };
    check_none_failed(&files, is_list)?;
    print(&match files.iter().find(|file| !file.held && file.state != DeliveryState::Received) {
        None if is_list => format!("{name} has the files, and no longer needs this device\n"),
        None => format!("{name} has the files; this device may be switched off\n"),
        Some(file) => format!(
            "{}: {}\nkeep this device online and the files in place until {name} has them; see {KITH} transfers\n",
            table::sentence(&file.name),
            table::delivery_state(file)
        ),
    })
}

/// The name of a file, with its recipient if there are several.
fn subject(file: &Delivery, is_list: bool) -> String {
    if is_list {
        format!("{} for {}", file.name, table::other_end(file))
    } else {
        file.name.clone()
    }
}

fn states(client: &Client, message: HexLetter, wait_ms: u64) -> Result<Vec<Delivery>, CliError> {
    Ok(client.call(&op::deliveries().with("message", message.0).with("wait_ms", wait_ms))?.sent)
}

/// Waits until no file of the messages is awaited, or until the timeout. Returns the last states.
fn wait(
    client: &Client,
    messages: &[HexLetter],
    until: Option<Instant>,
    shown_as: (Progress, bool),
    is_awaited: fn(&Delivery) -> bool,
) -> Result<Vec<Delivery>, CliError> {
    let mut files = Vec::new();
    for message in messages {
        files.extend(wait_for_one(client, *message, until, shown_as, is_awaited)?);
    }
    Ok(files)
}

fn wait_for_one(
    client: &Client,
    message: HexLetter,
    until: Option<Instant>,
    (progress, is_list): (Progress, bool),
    is_awaited: fn(&Delivery) -> bool,
) -> Result<Vec<Delivery>, CliError> {
    let mut shown: BTreeMap<_, (Instant, Delivery)> = BTreeMap::new();
    let mut wait_ms = 0;
    loop {
        let files = states(client, message, wait_ms)?;
        for file in &files {
            let is_news = shown.get(&file.file_id).is_none_or(|(at, last)| {
                let line_differs = table::delivery_state(last) != table::delivery_state(file);
                last.state != file.state || line_differs && at.elapsed() >= LINE_EVERY
            });
            if is_news {
                show(file, progress, is_list)?;
                shown.insert(file.file_id, (Instant::now(), file.clone()));
            }
        }
        match wait_ms_until(until) {
            Some(left) if files.iter().any(is_awaited) => wait_ms = left,
            _ => return Ok(files),
        }
    }
}

/// Shows the state of a file on standard error.
fn show(file: &Delivery, progress: Progress, is_list: bool) -> Result<(), CliError> {
    match progress {
        Progress::Json => print_note(json(file, false)?.trim_end()),
        Progress::Auto if file.state != DeliveryState::Received => {
            print_note(&format!("{}: {}", subject(file, is_list), table::delivery_state(file)));
        }
        Progress::Auto | Progress::None => {}
    }
    Ok(())
}

fn check_none_failed(files: &[Delivery], is_list: bool) -> Result<(), CliError> {
    let mut failed = files.iter().filter(|file| file.state == DeliveryState::Failed);
    let Some(file) = failed.next() else { return Ok(()) };
    let mut what = format!("{} was not received", subject(file, is_list));
    if let more @ 1.. = failed.count() as u64 {
        what += &format!(", like {}; see {KITH} transfers", quantity(more, "other file"));
    }
    let remedy = if file.removed { "" } else { "send it again" };
    Err(CliError::new(Exit::Failed, what, file.why.clone(), remedy))
}

/// Fails unless all files are received.
fn verdict(files: &[Delivery], is_list: bool) -> Result<(), CliError> {
    check_none_failed(files, is_list)?;
    if let Some(file) = files.iter().find(|file| !file.state.is_over()) {
        let why = format!("{} is still {}", subject(file, is_list), table::delivery_state(file));
        let remedy = format!("it can still be received; {KITH} transfers shows its state");
        return Err(CliError::new(Exit::TimedOut, "timed out", why, &remedy));
    }
    if files.is_empty() {
        let why = "they were changed or forgotten while the message was being sent".into();
        return Err(CliError::new(Exit::Failed, "the files were not sent", why, "send them again"));
    }
    Ok(())
}

/// Whether every member can download a shared file.
fn is_public(file: &Transfer) -> bool {
    let ticket = file.ticket.as_deref().and_then(|ticket| ticket.parse::<Ticket>().ok());
    ticket.is_some_and(|ticket| ticket.hints.sender.is_none())
}
