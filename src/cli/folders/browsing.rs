//! `folder ls` and `folder cat`.

use std::io::{self, Read, Write};
use std::path::Path;
use std::thread;

use kith_api::folders::{AskRestore, FolderListing};
use kith_api::op;
use kith_api::operation::Request;
use kith_base::text::variant_name;
use kith_os::shell::expand_home;
use kith_text::program::KITH;
use kith_text::{in_shell, size};

use super::args::ListArgs;
use super::naming::{inside, path_or_name};
use super::table::ListingTable;
use super::{list, matching, replicas};
use crate::cli::base::client::{Client, Download};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::{pretty, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::time_zone::{local_zone, time_ms};

/// The largest page that the daemon gives.
const PAGE: usize = 1_000;
/// Maximum number of entries that are listed.
const ENTRIES_MAX: usize = 200_000;
const CHUNK_BYTES: usize = 128 << 10;

pub fn ls(client: &Client, args: &ListArgs, style: TerminalStyle) -> Result<(), CliError> {
    let ListArgs { path, find, sort, show } = args;
    let known = client.call(&op::folders())?;
    let offer = path.as_ref().and_then(|path| {
        let (name, dir) = path.split_once('/').unwrap_or((path, ""));
        let offer = known.offers.iter().find(|offer| offer.name == name && !offer.upgrade)?;
        (!offer.encrypted && !Path::new(name).exists()).then_some((&offer.id, dir))
    });
    // Without a path in a folder, this is another name of `folder list`.
    let is_status = |path: &&String| {
        let is_name = known.folders.iter().any(|folder| folder.name == **path);
        let is_replica = replicas::hosted_named(&known, path).is_ok_and(|found| found.is_some());
        show.watch || find.is_none() && sort.is_none() && is_name || is_replica
    };
    let Some(path) = path.as_ref().filter(|path| !is_status(path)) else {
        return list::folders(client, path.as_deref(), *show, style);
    };
    let is_name = known.folders.iter().any(|folder| folder.name == *path);
    let named = if is_name || offer.is_some() {
        path.clone()
    } else {
        inside(&known, &expand_home(path.into()))?
    };
    let page = |named: &str, after: Option<&String>| {
        let request = op::folder_listing()
            .with_some("folder", offer.is_none().then_some(named))
            .with_some("offer", offer.map(|(id, _)| id))
            .with_some("dir", offer.map(|(_, dir)| dir))
            .with_some("search", find.as_ref())
            .with_some("sort", sort.map(variant_name))
            .with_some("after", after);
        client.call(&request.with("limit", PAGE))
    };
    let is_root = known.folders.iter().any(|known| Path::new(&named) == Path::new(&known.path));
    let first = |named: &str| match page(named, None) {
        // The status explains a folder that cannot be listed, or is unknown.
        Err(error)
            if find.is_none() && (is_root || error.in_short().contains("there is no folder")) =>
        {
            Ok(None)
        }
        first => first.map(Some),
    };
    matching::read(client, &named, first, |named, first| match first {
        Some(first) => print_listing(first, |after| page(named, after), args, style),
        None => list::folders(client, Some(path), *show, style),
    })
}

/// Prints all pages. A table is printed while the daemon makes the next page.
fn print_listing(
    first: FolderListing,
    page: impl Fn(Option<&String>) -> Result<FolderListing, CliError> + Sync,
    ListArgs { find, show, .. }: &ListArgs,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let mut table = ListingTable::new(local_zone(), style);
    let mut all = FolderListing { entries: Vec::new(), ..first.clone() };
    let mut count = 0;
    thread::scope(|scope| {
        let mut current = Some(first);
        while let Some(this) = current.take() {
            count += this.entries.len();
            let after = this.next.clone().filter(|_| count < ENTRIES_MAX);
            let page = &page;
            let next = after.map(|after| scope.spawn(move || page(Some(&after))));
            if show.json {
                all.entries.extend(this.entries);
            } else {
                print(&table.add(&this))?;
            }
            all.next = this.next;
            let new =
                Vec::from_iter(this.unasked.into_iter().filter(|one| !all.unasked.contains(one)));
            all.unasked.extend(new);
            current =
                next.map(|next| next.join().expect("a request does not panic")).transpose()?;
        }
        Ok::<_, CliError>(())
    })?;
    // The output says what is missing.
    let is_whole = all.next.is_none() && all.unasked.is_empty();
    let verdict = if is_whole { Ok(()) } else { Err(CliError::silent(Exit::Failed)) };
    if show.json {
        return print(&pretty(&serde_json::json!(all))).and(verdict);
    }
    if count == 0 && find.as_ref().is_some_and(|text| text.contains(['?', '['])) {
        print_note("the only wildcard of --find is *");
    }
    print(&table.finish(&all)).and(verdict)
}

pub fn cat(
    client: &Client,
    path: &Path,
    version: Option<u32>,
    at: Option<&str>,
) -> Result<(), CliError> {
    let at_ms = at.map(time_ms).transpose()?;
    let open = |path: &str| {
        let numbered = version.map(|number| content_of(client, path, number));
        let content =
            numbered.or(at_ms.map(|at_ms| content_at(client, path, at_ms))).transpose()?;
        let request =
            op::folder_content().with("path", path).with_some("content", content.flatten());
        Ok((client.download(&request, None)?, request))
    };
    matching::read(client, &path_or_name(client, path)?, open, |_, (first, request)| {
        copy_out(client, first, &request)
    })
}

fn copy_out(client: &Client, first: Download, request: &Request<()>) -> Result<(), CliError> {
    let Download { mut body, bytes, mark } = first;
    let (mut stdout, mut chunk) = (io::stdout().lock(), vec![0; CHUNK_BYTES]);
    let (mut done, mut resumed_at) = (0, 0);
    while done < bytes {
        let why = match body.read(&mut chunk) {
            Ok(count @ 1..) => {
                let written = stdout.write_all(&chunk[..count]).and_then(|()| stdout.flush());
                written.map_err(|error| CliError::output(&error))?;
                done += count as u64;
                continue;
            }
            // Only a new request can say why the last one has ended.
            _ if done == resumed_at => "the transfer has broken off".to_owned(),
            _ => match client.download(request, Some(done)) {
                Ok(rest) if rest.mark == mark => {
                    (body, resumed_at) = (rest.body, done);
                    continue;
                }
                Ok(_) => "the file has changed meanwhile".to_owned(),
                Err(error) => error.in_short(),
            },
        };
        let what = format!("the output is incomplete: {} of {}", size(done), size(bytes));
        return Err(CliError::new(Exit::Failed, what, why, "run the command again"));
    }
    Ok(())
}

/// The id of a numbered version; none for the current one.
fn content_of(client: &Client, path: &str, number: u32) -> Result<Option<String>, CliError> {
    if number == 0 {
        return Ok(None);
    }
    let versions = client.call(&op::folder_versions().with("path", path))?.versions;
    let is_wanted = |inside: &str| Path::new(path).ends_with(inside);
    let found = versions.into_iter().find(|one| one.number == number && is_wanted(&one.path));
    found.and_then(|one| one.content).map(Some).ok_or_else(|| {
        let remedy = format!("{KITH} folder versions {} lists them", in_shell(path));
        let why = format!("no reachable device has a version {number} of this file");
        CliError::new(Exit::Failed, format!("cannot read {path}"), why, &remedy)
    })
}

/// The id of the version that a file had at a time; none for the current one.
fn content_at(client: &Client, path: &str, at_ms: u64) -> Result<Option<String>, CliError> {
    let ask = AskRestore {
        path: path.into(),
        at_ms: Some(at_ms.into()),
        dry_run: true,
        ..AskRestore::default()
    };
    let failure = |why: &str| {
        let remedy = format!("{KITH} folder versions {} lists its versions", in_shell(path));
        CliError::new(Exit::Failed, format!("cannot read {path}"), why.into(), &remedy)
    };
    let plan = client.call(&op::restore_file(&ask)).map_err(|error| match error.exit() {
        Exit::Failed => failure(&error.words().1),
        _ => error,
    })?;
    if plan.approximate > 0 || !plan.unasked.is_empty() || !plan.undated.is_empty() {
        print_note(
            "warning: no reachable history is certain about that time, so this may be an older version",
        );
    }
    match (&plan.files[..], plan.unchanged) {
        ([], 1) => Ok(None),
        ([file], 0) if file.content.is_some() && Path::new(path).ends_with(&file.path) => {
            Ok(file.content.clone())
        }
        _ => Err(failure("it was no file at that time")),
    }
}
