//! `send`: has the daemon send files, and follows their arrival.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use kith_api::op;
use kith_api::send::{AskSend, MessageWithFiles};
use kith_api::shapes::{Delivery, HexLetter, Kind, Pushed, Transfer};
use kith_os::shell::expand_wildcards;
use kith_pieces::deliveries::DeliveryState;
use kith_text::program::KITH;
use kith_text::quantity;
use serde::Serialize;

use super::args::{Progress, SendArgs};
use super::progress::ProgressDisplay;
use super::{ShareOutput, pipe, table};
use crate::cli::base::client::{Client, wait_ms_until};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::{json, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::{daemon, interrupt, recipients, words};
use crate::cli::messages;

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
        paths.iter().map(|path| super::existing(path)).collect::<Result<Vec<_>, _>>()?;
    let client = Client::to(daemon::find(flags)?);
    let names = recipients::checked(&client, &args.to, args.plain)?;
    if pipes > 0 {
        // A pipe cannot be read again after a mistyped name.
        names.iter().try_for_each(|name| recipients::look_up(&client, name).map(drop))?;
        paths.push(pipe::spool(&client, args.name.as_deref().unwrap_or("stdin"))?);
    }
    let is_list = names.len() > 1;
    let unsent = Arc::new(AtomicUsize::new(names.len()));
    interrupt_says(unsent.clone());
    // The timeout is for all recipients together, and does not include reading the files.
    let mut begun = None;
    recipients::send_to_all(
        names,
        |to| {
            unsent.fetch_sub(1, Ordering::Relaxed);
            offer(&client, args, &paths, to)
        },
        |sent| {
            let whole = check_whole(&sent.shared)
                .map_err(|error| error.in_json(args.progress == Progress::Json));
            let finished =
                finish(&client, args, sent, *begun.get_or_insert_with(Instant::now), is_list);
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

/// `unsent` counts the recipients that the daemon does not know of yet.
fn interrupt_says(unsent: Arc<AtomicUsize>) {
    let goes_on =
        format!("stopped waiting; the files can still be received: {KITH} transfers shows them");
    interrupt::says(move || match unsent.load(Ordering::Relaxed) {
        0 => goes_on.clone(),
        some => format!("{goes_on}\nnot sent: to the last {some} of the recipients"),
    });
}

/// The messages for one recipient, of which there is at least one, and their files.
struct SentFiles {
    letters: Vec<Pushed>,
    shared: Vec<Transfer>,
}

/// Has the daemon send the files to one recipient, and shows how far it is.
fn offer(
    client: &Client,
    args: &SendArgs,
    paths: &[String],
    to: &str,
) -> Result<SentFiles, CliError> {
    let (to, text) = (to.to_owned(), args.msg.clone());
    let request = op::send_files(&AskSend { to, paths: paths.to_vec(), text, plain: args.plain });
    let mut shown = ProgressDisplay::new(args.progress, Kind::Share)?;
    let (running, ended) = mpsc::channel();
    let sent = thread::scope(|scope| {
        let sending = scope.spawn(move || {
            let _running = running;
            client.call(&request)
        });
        if let Err(error) = super::show_hashing(client, paths, &mut shown, &ended) {
            shown
                .note(&words::sentence(&format!("cannot show the progress: {}", error.in_short())));
        }
        sending.join().expect("it only sends a request")
    });
    shown.end();
    let (mut letters, mut shared) = (Vec::new(), Vec::new());
    for MessageWithFiles { message, files, .. } in sent?.messages {
        files.iter().for_each(|file| super::show_shared(file, &mut shown));
        for warning in &message.warnings {
            print_note(&format!("warning: {warning}"));
        }
        if !args.json {
            print(&messages::table::sent(&message, &files))?;
        }
        letters.push(message);
        shared.extend(files);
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
        let files = shared.into_iter().map(super::shared).collect::<Result<_, _>>()?;
        let (letter, more_letters) = (letters.remove(0), letters);
        print(&json(SendOutput { letter, more_letters, files, deliveries }, true)?)?;
    } else {
        for file in deliveries.iter().filter(|file| file.state == DeliveryState::Received) {
            print(&format!(
                "{} received {}\n",
                table::other_end(file),
                words::sentence(&file.name)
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
    let mut awaited =
        files.iter().filter(|file| !file.held && file.state != DeliveryState::Received);
    print(&match awaited.next() {
        None if is_list => format!("{name} has the files, and no longer needs this device\n"),
        None => format!("{name} has the files; this device may be switched off\n"),
        Some(file) => format!(
            "{}: {}\nkeep this device online and the files unchanged until {name} has them; see {KITH} transfers\n",
            match awaited.count() {
                0 => words::sentence(&file.name),
                more => format!("{} and {more} more", words::sentence(&file.name)),
            },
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
