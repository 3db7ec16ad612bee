//! The commands `share --link` and `receive --link`. They serve in the foreground and need no daemon.
//!
//! Standard output gets the URL and then the path of each received file. Everything else goes to standard error.

use std::fmt::Display;
use std::io::{self, IsTerminal};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use kith_net::interfaces::is_public;
use kith_os::net::hints;
use kith_os::shell::expand_wildcards;
use kith_os::signals::Signals;
use kith_settings::load;
use kith_store::unix_ms;
use kith_text::{escape_to, size};
use serde_json::json;

use super::args::link::LinkArgs;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output;
use crate::cli::base::qr_code::qr_code;
use crate::cli::base::terminal_style::{TerminalStyle, print, print_line_aside};
use crate::cli::settings::private_paths::private_paths;
use crate::link::address::lan_addresses;
use crate::link::{Content, Ending, Event, Inbox, LinkServer, Shared};

/// The default of `--expires`.
const LIFETIME: Duration = Duration::from_secs(600);
/// The default of `--max-size` for uploads.
const UPLOAD_BYTES_MAX: u64 = 10 << 30;
/// Maximum width of a printed path or reason, in columns.
const COLUMNS_MAX: usize = 4096;

/// Runs `share --link`.
pub fn share(
    flags: &Flags,
    paths: &[PathBuf],
    args: &LinkArgs,
    json: bool,
) -> Result<(), CliError> {
    let mut files = Vec::new();
    let sources = flags.sources();
    let loaded = load(&sources).map_err(|problems| CliError::settings(&problems))?;
    let own = private_paths(&sources, &loaded, loaded.state_dir.as_deref());
    for path in &expand_wildcards(paths) {
        let shared = Shared::new(path, &own);
        files.push(
            shared.map_err(|why| failed(format!("cannot share {}", path.display()), why, ""))?,
        );
    }
    for line in files.iter().flat_map(|file| &file.held_back) {
        output::print_note(&format!("skipped: {}", shown(line)));
    }
    let bytes = files.iter().map(|file| file.bytes).sum();
    if args.max_size.is_some_and(|most| bytes > most) {
        let why = format!("they total {}, which exceeds --max-size", size(bytes));
        return Err(failed("cannot share the files", why, ""));
    }
    let what = match files.as_slice() {
        [file] => shown(&file.name),
        _ => format!("{} files", files.len()),
    };
    run(Content::Share(files), &format!("download {what} ({})", size(bytes)), args, json)
}

/// Runs `receive --link`.
pub fn receive(out: Option<&Path>, args: &LinkArgs) -> Result<(), CliError> {
    let out = out.unwrap_or(Path::new("."));
    let bytes_max = args.max_size.unwrap_or(UPLOAD_BYTES_MAX);
    let inbox = Inbox::open(out, bytes_max).map_err(|why| {
        let what = format!("cannot receive files in {}", out.display());
        failed(what, why, "choose another directory with --out DIR")
    })?;
    let purpose = format!("upload up to {} to {}", size(bytes_max), shown(inbox.path().display()));
    run(Content::Receive(inbox), &purpose, args, false)
}

fn run(content: Content, purpose: &str, args: &LinkArgs, json: bool) -> Result<(), CliError> {
    let addresses = Addresses::choose(args)?;
    let link = LinkServer::bind(addresses.listen).map_err(|why| {
        let what = format!("cannot listen on {}", addresses.listen);
        failed(what, why, "choose another address or port with --listen")
    })?;
    let url = link.url(addresses.host).map_err(cannot_serve)?;
    let lifetime = args.expires.unwrap_or(LIFETIME);
    let ending = actix_rt::System::new().block_on(async {
        let close = termination().map_err(cannot_serve)?;
        if json {
            let expires_ms = unix_ms() + lifetime.as_millis() as u64;
            print(&format!("{}\n", json!({"schema": 1, "url": url, "expires_ms": expires_ms})))?;
        } else {
            if !args.no_qr {
                let style = TerminalStyle::of_stdout();
                let room = style.columns.and_then(|columns| Some((columns.try_into().ok()?, 0)));
                let color = style.color && io::stderr().is_terminal();
                print_line_aside(qr_code(&url, color, room).trim_end_matches('\n'));
            }
            print(&format!("{url}\n"))?;
        }
        print_line_aside(&explanation(purpose, lifetime, &addresses));
        link.serve(content, lifetime, report, close).await.map_err(cannot_serve)
    })?;
    match ending {
        Ending::Expired => print_line_aside("The link has expired."),
        Ending::Closed { aborted: 0 } => print_line_aside("The link is closed."),
        Ending::Closed { aborted } => {
            return Err(failed("the link was closed", format!("transfers aborted: {aborted}"), ""));
        }
    }
    Ok(())
}

/// Where a link listens, and what its URL says.
struct Addresses {
    listen: SocketAddr,
    host: IpAddr,
    /// The LAN addresses that were not chosen.
    others: Vec<IpAddr>,
}

impl Addresses {
    fn choose(args: &LinkArgs) -> Result<Addresses, CliError> {
        let wanted = args.listen.unwrap_or_default();
        if let Some(ip) = wanted.ip.filter(|ip| !ip.is_unspecified()) {
            return Ok(Addresses {
                listen: (ip, wanted.port).into(),
                host: ip,
                others: Vec::new(),
            });
        }
        let what = "cannot find a local network address";
        let remedy = "connect to the phone's network, or choose an address with --listen IP";
        let mut others = lan_addresses().map_err(|why| failed(what, why, remedy))?;
        others.retain(|ip| ip.is_ipv4() || wanted.ip.is_none_or(|all| all.is_ipv6()));
        if others.is_empty() {
            return Err(failed(what, "this device has no private IP address", remedy));
        }
        let host = others.remove(0);
        Ok(Addresses { listen: (wanted.ip.unwrap_or(host), wanted.port).into(), host, others })
    }
}

fn explanation(purpose: &str, lifetime: Duration, addresses: &Addresses) -> String {
    let lifetime = match lifetime.as_secs() {
        seconds if seconds % 3600 == 0 => format!("{} h", seconds / 3600),
        seconds if seconds % 60 == 0 => format!("{} min", seconds / 60),
        seconds => format!("{seconds} s"),
    };
    let mut text = format!(
        "Open this link on a device on the same network to {purpose}.\n\
         It expires in {lifetime}; press Ctrl-C to close it sooner.\n\
         Only the secret URL and its expiry protect it: anyone who has the URL can use it.\n\
         The transfer is plain HTTP, not encrypted, so use it only on a network that you trust."
    );
    let ip = addresses.listen.ip();
    if is_public(ip) || ip.is_unspecified() {
        text += &format!("\nWarning: {ip} may be reachable from the internet.");
    }
    if !addresses.others.is_empty() {
        let others: Vec<String> =
            addresses.others.iter().map(|ip| format!("--listen {ip}")).collect();
        text += &format!("\nIf the page does not load, try {}.", others.join(" or "));
    }
    if let Some(hint) = hints::INBOUND {
        text += &format!("\nIf the connection times out, {hint}.");
    }
    text
}

/// Completes on Ctrl-C, SIGTERM or a closed terminal, so that incomplete uploads are removed before the process ends.
fn termination() -> io::Result<impl Future<Output = ()>> {
    let mut signals = Signals::listen()?;
    Ok(async move {
        signals.next().await;
    })
}

fn report(event: Event) {
    match event {
        Event::Sent { name, to } => print_line_aside(&format!("sent {} to {to}", shown(name))),
        Event::Received { path, bytes, from } => {
            print_line_aside(&format!("received {} from {from}:", size(bytes)));
            let path = shown(path.display());
            if print(&format!("{path}\n")).is_err() {
                print_line_aside(&path);
            }
        }
        Event::Failed { name, why } => {
            print_line_aside(&format!("failed: {}: {}", shown(name), shown(why)))
        }
        Event::Draining(count) => {
            print_line_aside(&format!(
                "No new transfers are accepted; waiting for {count} in progress."
            ));
        }
    }
}

fn shown(text: impl Display) -> String {
    escape_to(&text.to_string(), COLUMNS_MAX)
}

fn failed(what: impl Into<String>, why: impl Display, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, what, why.to_string(), remedy)
}

fn cannot_serve(error: io::Error) -> CliError {
    failed("cannot serve the link", error, "")
}
