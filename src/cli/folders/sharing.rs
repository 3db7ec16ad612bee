//! `folder share`, `unshare`, `members`, `accept` and `decline`.

use std::path::Path;

use kith_api::folders::{
    AcceptedFolders, AskAccept, AskAcceptAll, AskDecline, AskShareFolder, AskUnshareFolder,
    FolderAccess, FolderOffer, FolderShared, ShareOutcome, directory_name, quantity,
};
use kith_api::op;
use kith_members::ListRole;
use kith_os::space::Space;
use kith_store::unix_ms;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{device_argument, escape, first_few, folder_argument, in_shell, size};

use super::args::replicas::ReplicaPolicy;
use super::args::{AcceptArgs, FolderMode, OneFolder, ShareArgs};
use super::membership::{MARKER, warn_of_directory};
use super::naming::{SANDBOXED, absolute, around, is_missing, whole};
use super::recover::source::CODE_TITLE;
use super::table::{self, folder_members, hosted_policy};
use super::{call_and_print, replicas};
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::print_note;
use crate::cli::base::prompt;
use crate::cli::base::recipients::rejoined;
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::words::sentence;

pub const ACCEPT: &str = "folder accept ";
const CODE_ADVICE: &str = "This backup recovery code is only for this folder and replica; the network has its own.\n\
                           Keep it away from your devices and from the replica. It is not shown again, and nothing else can\n\
                           recover the folder once your devices are lost. Encrypted replicas have had no independent audit.";
const DISK_CODE_ADVICE: &str = "This backup recovery code is for all folders that this device backs up there.\n\
                                Keep it away from your devices and from the disk. It is not shown again, and nothing else can\n\
                                recover the files once your devices are lost. Encrypted replicas have had no independent audit.";

pub fn share(
    client: &Client,
    args: &ShareArgs,
    access: FolderAccess,
    plain: bool,
) -> Result<(), CliError> {
    let names = rejoined(client, &args.with);

    for_each_folder(client, args, |folder| {
        let with =
            if args.all { unrestricted(client, &folder, &names, access)? } else { names.clone() };
        if with.is_empty() {
            return Ok(());
        }
        let ask = AskShareFolder {
            folder,
            with,
            read_only: access == FolderAccess::ReadOnly,
            encrypted: access == FolderAccess::Encrypted,
            plain,
        };
        call_and_print(client, &op::share_folder(&ask), args.json, |done| {
            outcomes(done, access, ACCEPT)
        })
        .map(drop)
    })
}

/// The nodes that have not been given less than `access` to a folder. Sharing all folders must not undo a restriction
/// that was set for one of them.
fn unrestricted(
    client: &Client,
    folder: &str,
    nodes: &[String],
    access: FolderAccess,
) -> Result<Vec<String>, CliError> {
    let known = client.call(&op::folder_members().with("folder", folder))?;
    let mut kept = Vec::new();
    for who in nodes {
        let id = client.call(&op::why(who))?.id;
        let current =
            known.members.iter().find(|member| member.id == id).map(|member| member.access);
        match current.filter(|current| {
            ![access, FolderAccess::ReadWrite, FolderAccess::Encrypted].contains(current)
        }) {
            Some(current) => print_note(&format!(
                "{} stays {} in {name}; to change that: {KITH} folder share {name} --with {}",
                escape(who),
                current.as_str(),
                device_argument(who, id.0),
                name = folder_argument(&known.name, folder),
            )),
            None => kept.push(who.clone()),
        }
    }
    Ok(kept)
}

pub fn unshare(client: &Client, args: &ShareArgs) -> Result<(), CliError> {
    let describe = |done: &FolderShared| outcomes(done, FolderAccess::Excluded, ACCEPT);
    let names = rejoined(client, &args.with);
    for_each_folder(client, args, |folder| {
        let ask = AskUnshareFolder { folder, with: names.clone() };
        call_and_print(client, &op::unshare_folder(&ask), args.json, describe).map(drop)
    })
}

/// Calls `change` with the key of the named folder, or of every folder. A failure does not stop the other folders.
fn for_each_folder(
    client: &Client,
    args: &ShareArgs,
    change: impl Fn(String) -> Result<(), CliError>,
) -> Result<(), CliError> {
    if let Some(folder) = &args.folder {
        return change(whole(client, folder)?.key().to_owned());
    }
    let all = client.call(&op::folders())?.folders;
    if all.is_empty() {
        let remedy = format!("{KITH} folder add DIR");
        return Err(CliError::new(
            Exit::Failed,
            "this device has no folders",
            String::new(),
            &remedy,
        ));
    }
    CliError::gravest(all.iter().map(|folder| change(folder.key().to_owned())))
}

/// `replica`: the name of a device, or the path of a disk.
pub fn shown_code(folder: &str, replica: &str, code: &str) -> String {
    let advice = if Path::new(replica).is_absolute() { DISK_CODE_ADVICE } else { CODE_ADVICE };
    let (folder, replica, code) = (escape(folder), sentence(replica), sentence(code));
    format!("\n{CODE_TITLE}{folder} on {replica}:\n\n    {code}\n\n{advice}\n")
}

/// A code that replaces another.
pub fn new_code(folder: &str, replica: &str, code: &str) -> String {
    let advice = "This is a new recovery code. The old one opens no new data, but keep it until folder wait succeeds.";
    format!("{}{advice}\n", shown_code(folder, replica, code))
}

/// `accept`: what precedes the folder's name in the command that takes an offer.
pub fn outcomes(done: &FolderShared, access: FolderAccess, accept: &str) -> String {
    let name = escape(&done.name);
    let is_replica = access == FolderAccess::Encrypted;
    let access = access.as_str();
    let mut text = String::new();
    for node in &done.nodes {
        let who = sentence(&node.label);
        text += &match node.outcome {
            ShareOutcome::Offered => {
                let next = format!(
                    "to join it, run there: {PROGRAM} {accept}{}",
                    in_shell(directory_name(&done.name))
                );
                format!("offered {name} to {who}, {access}; {next}\n")
            }
            ShareOutcome::Member if is_replica => format!(
                "{who} is already an encrypted replica of {name}; for a new recovery code: {KITH} folder rekey {} --new-code\n",
                in_shell(&done.name)
            ),
            ShareOutcome::Ended => {
                format!("{name} is not backed up to {who} any more; the backup there stays\n")
            }
            ShareOutcome::Member => format!("{who} has {access} access to {name}\n"),
            ShareOutcome::Withdrawn => format!("{name} is no longer offered to {who}\n"),
            ShareOutcome::Excluded => {
                format!("{who} is excluded from {name}; files that it already has stay there\n")
            }
        };
        if let Some(code) = &node.recovery_code {
            text += &format!(
                "{}{who} now gets only the ports that are offered to it by name.\n",
                shown_code(&done.name, &node.label, code)
            );
        }
        if let Some(why) = &node.warning {
            text += &format!(
                "  ! a key that {who} has already received still works: {}\n",
                sentence(why)
            );
        }
    }
    text
}

pub fn members(client: &Client, one: &OneFolder, style: TerminalStyle) -> Result<(), CliError> {
    let folder = around(client, &one.folder)?;
    let request = op::folder_members().with("folder", folder.key());
    call_and_print(client, &request, one.json, |all| folder_members(all, unix_ms(), style))
        .map(drop)
}

pub fn accept(client: &Client, args: &AcceptArgs) -> Result<(), CliError> {
    let FolderMode { receive_only, confirm_deletes, gitignore, on_demand } = args.mode;
    let ReplicaPolicy { keep_s, max_bytes } = args.policy;
    let path = args.dir.as_deref().map(absolute).transpose()?;
    let parent = path.is_none().then(|| absolute(Path::new("."))).transpose()?;
    if path.is_none() {
        confirm_new_directories(client, args.offer.as_deref())?;
    }
    if let Some(to) = path.as_ref().or(parent.as_ref()).filter(|_| !on_demand) {
        confirm_size(client, args.offer.as_deref(), Path::new(to))?;
    }
    let done = match args.offer.clone() {
        Some(offer) => {
            let ask = AskAccept {
                offer,
                path,
                parent,
                merge: args.merge,
                keep_s: keep_s.map(Into::into),
                max_bytes: max_bytes.map(Into::into),
                receive_only,
                confirm_deletes,
                gitignore,
                on_demand,
                select: Vec::new(),
                plain: args.plain,
            };
            call_and_print(client, &op::accept_folder(&ask), args.json, accepted)?
        }
        None => {
            let ask = AskAcceptAll { parent, receive_only, gitignore, on_demand };
            call_and_print(client, &op::accept_all_folders(&ask), args.json, accepted)?
        }
    };
    for folder in done.folders.iter().filter(|folder| folder.offer.encrypted && !args.json) {
        replicas::hosted(client, &folder.offer.id)?
            .map_or(Ok(()), |replica| print(&hosted_policy(&replica)))?;
    }
    if !args.json {
        take_over(client)?;
    }
    let new = done.folders.iter().filter(|folder| !folder.offer.upgrade && !folder.offer.encrypted);
    let mut paths = new.filter_map(|folder| folder.path.as_deref());
    if let Some(path) = paths.clone().find(|path| is_missing(&Path::new(path).join(MARKER))) {
        let remedy =
            &format!("{KITH} folder move NAME DIR moves it to a directory that both can see");
        return Err(CliError::new(
            Exit::Failed,
            format!("cannot see {path}"),
            SANDBOXED.into(),
            remedy,
        ));
    }
    // Several folders are accepted into one directory.
    if let Some(path) = paths.next() {
        warn_of_directory(client, path)?;
    }
    let failed = done.folders.iter().filter(|folder| folder.error.is_some()).count() as u64;
    if failed > 0 {
        let why = format!("{} could not be accepted", quantity(failed, "offer"));
        let mut refused = done.folders.iter().filter(|folder| folder.error.is_some());
        let remedy = &match refused.all(|folder| folder.offer.from_replica) {
            true => {
                format!("if the replica may read the folder: {KITH} folder accept NAME --plain")
            }
            false => format!("{KITH} folder accept NAME DIR chooses another directory"),
        };
        return Err(CliError::new(
            Exit::Failed,
            "cannot accept all offers".to_owned(),
            why,
            remedy,
        ));
    }
    Ok(())
}

/// On a device that has replaced another: renews the recovery codes that the old one knows, and
/// names the folders that are still missing.
fn take_over(client: &Client) -> Result<(), CliError> {
    let list = client.call(&op::list_members())?;
    let Some(own) = list.own().filter(|own| own.replaces.is_some()) else { return Ok(()) };
    if own.role == ListRole::Admin {
        replicas::renew_exposed_codes(client)?;
    }
    print(&table::inherited(&client.call(&op::folders())?.inherited))
}

/// Warns of each offer whose name is that of a directory with files in it. Asks only if a person reads the output.
fn confirm_new_directories(client: &Client, wanted: Option<&str>) -> Result<(), CliError> {
    for offer in client.call(&op::folders())?.offers {
        let is_wanted =
            !offer.upgrade && !offer.encrypted && wanted.is_none_or(|text| offer.answers_to(text));
        let dir = Path::new(".").join(&offer.name);
        if is_wanted && dir.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
            let name = in_shell(&offer.name);
            let dir = in_shell(dir.display());
            let warning = format!(
                "{dir} is not empty, so {} gets a new directory with a number. To sync {dir} itself, and send its files to the \
                 other devices, use instead: {KITH} folder accept {name} {dir} --merge",
                described(&offer)
            );
            prompt::warn(&warning, !TerminalStyle::of_stdout().is_for_people())?;
        }
    }
    Ok(())
}

/// Warns if the offers do not fit into a directory, or if that cannot be told. Asks only if a person answers.
fn confirm_size(client: &Client, wanted: Option<&str>, to: &Path) -> Result<(), CliError> {
    let mut offers = client.call(&op::folders())?.offers;
    offers.retain(|offer| {
        !offer.upgrade && !offer.encrypted && wanted.is_none_or(|text| offer.answers_to(text))
    });
    let mut bytes: u64 = 0;
    for offer in &offers {
        let told = offer.size.map(|size| (size.bytes, size.whole));
        let asked = || {
            let listing = client.call(&op::folder_listing().with("offer", &offer.id)).ok()?;
            Some((listing.bytes, listing.unasked.is_empty()))
        };
        let (size, is_known) = told.filter(|(_, whole)| *whole).or_else(asked).unwrap_or_default();
        bytes = bytes.saturating_add(size.max(told.unwrap_or_default().0));
        if !is_known {
            print_note(&format!("the size of {} is unknown", described(offer)));
        }
    }
    // A disk that cannot be used at all is reported by the daemon.
    let space = to.ancestors().find(|above| above.exists()).and_then(|dir| Space::at(dir).ok());
    let Some(space) = space.filter(|space| bytes > space.usable()) else { return Ok(()) };
    let names = first_few(&Vec::from_iter(offers.iter().map(|offer| escape(&offer.name))));
    let warning = format!(
        "{names} needs {}, but only {} are free in {}: {} too little. With --on-demand, nothing is downloaded \
         until you include it",
        size(bytes),
        size(space.usable()),
        in_shell(to.display()),
        size(space.shortfall(bytes)),
    );
    prompt::warn_unless_unattended(&warning, !TerminalStyle::of_stdout().is_for_people())
}

fn accepted(done: &AcceptedFolders) -> String {
    if done.folders.is_empty() {
        return "no folders are offered\n".into();
    }
    let mut text = String::new();
    for folder in &done.folders {
        let offer = described(&folder.offer);
        text += &match &folder.path {
            Some(path) if folder.offer.encrypted => {
                format!("accepted {offer} as an encrypted replica into {}\n", sentence(path))
            }
            Some(path) if folder.offer.upgrade => {
                format!("accepted write access to {offer} in {}\n", sentence(path))
            }
            Some(path) => format!("accepted {offer} into {}\n", sentence(path)),
            None => format!(
                "not accepted: {offer}: {}\n",
                sentence(folder.error.as_deref().unwrap_or_default())
            ),
        };
    }
    text
}

pub fn decline(client: &Client, offer: &str, json: bool) -> Result<(), CliError> {
    let ask = AskDecline { offer: offer.to_owned() };
    let describe = |offer: &FolderOffer| format!("declined {}\n", described(offer));
    call_and_print(client, &op::decline_folder(&ask), json, describe).map(drop)
}

fn described(offer: &FolderOffer) -> String {
    format!("{} from {}", escape(&offer.name), escape(&offer.from.label))
}
