//! `sync` and `restore`, which choose the operation that their arguments mean.

use std::path::Path;
use std::time::Duration;

use kith_api::folders::{
    AskFolder, AskOfferDirectory, AskPreview, AskShareFolder, Folder, FolderAccess, FolderOffer,
    FolderStop, Folders, undo_advice,
};
use kith_api::op;
use kith_api::shapes::HexId;
use kith_text::program::{KITH, PROGRAM};
use kith_text::typed::folded;
use kith_text::{device_argument, folder_argument, in_shell};

use super::args::everyday::{RestoreOrRecoverArgs, SyncArgs};
use super::args::replicas::{RecoverArgs, ReplicaPolicy};
use super::args::{AcceptArgs, FolderMode, RestoreArgs};
use super::naming::{self, absolute};
use super::sharing::{self, ACCEPT, outcomes};
use super::{history, lines, list, membership, recover};
use crate::cli::base::client::{Client, poll};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::{Flags, ShowLive};
use crate::cli::base::output::print_note;
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::words::sentence;
use crate::cli::base::{daemon, reconnect};

/// How long an offer that was just made may take to arrive.
const OFFER_ARRIVES_IN: Duration = Duration::from_secs(3);

/// A name as it was typed, and the device that has it.
pub(super) type Device = (String, HexId);

pub fn sync(flags: &Flags, args: &SyncArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let Some(dir) = &args.dir else {
        return list::folders(&client, None, ShowLive::default(), style);
    };
    let devices = resolve(&client, args.devices.names())?;
    if args.read_only && devices.is_empty() {
        let remedy = "name the devices that may only read, or use --receive-only for this one";
        return Err(CliError::usage(
            "nothing was changed",
            "--read-only applies to other devices",
            remedy,
        ));
    }
    let access = FolderAccess::of(!args.read_only);
    let known = existing(&client, dir, false)?;
    if args.dry_run {
        let ask = AskPreview { gitignore: args.mode.gitignore, ..AskPreview::default() };
        return preview(&client, dir, known, ask);
    }
    let folder = match known {
        Some(folder) => {
            check_mode(&folder, args.mode)?;
            if let Some(offer) = offer_for(&client.call(&op::folders())?, dir)? {
                print_note(&format!(
                    "warning: {} offers another folder of this name; to combine them, leave this one, and repeat this with --merge",
                    offer.from.label
                ));
            }
            if devices.is_empty() {
                return list::folders(&client, Some(folder.key()), ShowLive::default(), style);
            }
            folder
        }
        None => match join_offer(&client, dir, args, &devices)? {
            Some(folder) => folder,
            None => {
                let folder =
                    AskFolder { plain: args.plain, ..membership::new_folder(dir, args.mode)? };
                return offer_new(&client, dir, folder, &devices, access);
            }
        },
    };
    CliError::gravest(
        devices.iter().map(|device| share(&client, &folder, device, access, args.plain)),
    )
}

/// Shows what other devices would get. `known`: the folder, if the directory is one already.
pub(super) fn preview(
    client: &Client,
    dir: &Path,
    known: Option<Folder>,
    ask: AskPreview,
) -> Result<(), CliError> {
    let path = known.map_or_else(|| absolute(dir), |folder| Ok(folder.path))?;
    print(&lines(&client.call(&op::preview_directory(&AskPreview { path, ..ask }))?.consequences))
}

/// Has the daemon add a directory for these devices.
pub(super) fn offer_new(
    client: &Client,
    dir: &Path,
    folder: AskFolder,
    devices: &[Device],
    access: FolderAccess,
) -> Result<(), CliError> {
    let with = devices.iter().map(|(_, id)| id.0.to_string()).collect();
    let ask = AskOfferDirectory { folder, with, read_only: access == FolderAccess::ReadOnly };
    let done = client.call(&op::offer_directory(&ask))?;
    // The recovery codes come first, because they cannot be shown again.
    let offered = outcomes(&done.shared, access, accepting(access, ask.folder.gitignore));
    print(&format!("added {}\n{offered}", sentence(&done.shared.name)))?;
    membership::check_added(client, dir, &ask.folder)?;
    CliError::gravest(done.failed.into_iter().map(CliError::from_daemon).map(Err))
}

/// Takes the offer for a directory. None if it has none, and may become a new folder.
fn join_offer(
    client: &Client,
    dir: &Path,
    args: &SyncArgs,
    devices: &[Device],
) -> Result<Option<Folder>, CliError> {
    let needs_offer = devices.is_empty();
    let patience = if needs_offer { OFFER_ARRIVES_IN } else { Duration::ZERO };
    let offer = poll(patience, || offer_for(&client.call(&op::folders())?, dir))?;
    let Some(offer) = offer else {
        // Adding it would make a second folder of that name, if the offer is only late.
        return if needs_offer || args.merge { Err(no_offer(client, dir)?) } else { Ok(None) };
    };
    let is_named = devices.iter().any(|(_, id)| *id == offer.from.id);
    let shown = in_shell(dir.display());
    let from = device_argument(&offer.from.label, offer.from.id.0);
    if offer.from_replica && !(is_named && args.plain) {
        return Err(CliError::usage(
            "nothing was changed",
            &format!(
                "the offer of this name is from {from}, which is an encrypted replica of another folder"
            ),
            &format!(
                "if it may read this folder: {KITH} sync {shown} {from} --plain; otherwise: {KITH} folder decline {}",
                offer.id
            ),
        ));
    }
    // Anyone can offer a name, and would get the files that are meant for the named devices.
    if !needs_offer && !is_named {
        return Err(CliError::usage(
            "nothing was changed",
            &format!("{from} offers a folder of this name, but is not among the devices"),
            &format!(
                "to join it, name {from} too; for a separate folder, first run: {KITH} folder add {shown}"
            ),
        ));
    }
    let accept = AcceptArgs {
        offer: Some(offer.id),
        dir: Some(dir.into()),
        all: false,
        merge: args.merge,
        plain: args.plain,
        policy: ReplicaPolicy::default(),
        mode: args.mode,
        json: false,
    };
    sharing::accept(client, &accept)?;
    if args.merge {
        print_note(&format!(
            "where a file differs, the later date wins; {KITH} folder conflicts lists the others"
        ));
    }
    naming::whole(client, &absolute(dir)?).map(Some)
}

fn offer_for(all: &Folders, dir: &Path) -> Result<Option<FolderOffer>, CliError> {
    let name =
        folded(&Path::new(&absolute(dir)?).file_name().unwrap_or_default().to_string_lossy());
    let named = all
        .offers
        .iter()
        .filter(|offer| !offer.encrypted && !offer.upgrade && folded(&offer.name) == name);
    match Vec::from_iter(named)[..] {
        [] => Ok(None),
        [offer] => Ok(Some(offer.clone())),
        _ => Err(CliError::usage(
            &format!("cannot sync {}", dir.display()),
            "several offers have this name",
            &format!("{KITH} folders lists their ids for {KITH} folder accept ID DIR"),
        )),
    }
}

fn no_offer(client: &Client, dir: &Path) -> Result<CliError, CliError> {
    let dir = in_shell(dir.display());
    let mut why = vec![
        "no device has offered to sync a folder of this name".to_owned(),
        "an offer arrives when both devices are online".to_owned(),
    ];
    why.extend(
        client.call(&op::folders())?.offers.iter().filter(|offer| !offer.upgrade).take(5).map(
            |offer| {
                let name = in_shell(&offer.name);
                let kind = if offer.encrypted { "a backup of " } else { "" };
                format!(
                    "{} offers {kind}{name}: {KITH} folder accept {name} {dir}",
                    offer.from.label
                )
            },
        ),
    );
    let remedy = format!("to offer it from here, name the other devices: {KITH} sync {dir} WHO");
    Ok(CliError::new(Exit::Failed, format!("cannot sync {dir}"), String::new(), &remedy)
        .because(why))
}

/// Fails if an option would silently have no effect.
fn check_mode(folder: &Folder, mode: FolderMode) -> Result<(), CliError> {
    let name = folder_argument(&folder.name, folder.key());
    let missing = [
        (
            mode.gitignore && !folder.switches.gitignore,
            format!("{KITH} folder set {name} --gitignore true"),
        ),
        (
            mode.confirm_deletes && !folder.switches.confirm_deletes,
            format!("{KITH} folder set {name} --confirm-deletes true"),
        ),
        (
            mode.on_demand && !folder.on_demand,
            format!("to remove the local files that another device has: {KITH} folder free {name}"),
        ),
        (
            mode.receive_only && !folder.receive_only,
            format!("on an admin: {PROGRAM} folder share {name} --with THIS_DEVICE --read-only"),
        ),
    ];
    missing.iter().find(|(is_missing, _)| *is_missing).map_or(Ok(()), |(_, remedy)| {
        Err(CliError::usage(
            "nothing was changed",
            &format!("{name} is a folder already, without this option"),
            remedy,
        ))
    })
}

/// Checks all names before anything is changed.
pub(super) fn resolve(client: &Client, names: Vec<String>) -> Result<Vec<Device>, CliError> {
    let me = client.call(&op::status())?.id;
    let device = |name: String| match client.call(&op::why(&name))?.id {
        id if id == me => Err(CliError::usage(
            "nothing was changed",
            &format!("{name} is this device"),
            "name only the others",
        )),
        id => Ok((name, id)),
    };
    names.into_iter().map(device).collect()
}

/// The folder at a directory. A folder's name counts only if nothing here has that name. A
/// directory inside a synced folder is refused, unless it is wanted for a backup.
pub(super) fn existing(
    client: &Client,
    dir: &Path,
    is_backup: bool,
) -> Result<Option<Folder>, CliError> {
    let text =
        if naming::is_missing(dir) { dir.to_string_lossy().into_owned() } else { absolute(dir)? };
    let is_synced = |folder: &Folder| folder.members.is_empty() || has_other_members(folder);
    match naming::locate(&naming::list(client)?, &text) {
        Ok((around, is_root)) if is_root || !is_backup && is_synced(around) => {
            naming::whole(client, &text).map(Some)
        }
        _ => Ok(None),
    }
}

/// Whether a device other than an encrypted replica has the folder.
pub(super) fn has_other_members(folder: &Folder) -> bool {
    folder.members.len() > folder.replicas().count()
}

/// Offers a folder. Unlike `folder share`, this never widens what a device was given before.
pub(super) fn share(
    client: &Client,
    folder: &Folder,
    (who, id): &Device,
    access: FolderAccess,
    plain: bool,
) -> Result<(), CliError> {
    let encrypted = access == FolderAccess::Encrypted;
    let members = client.call(&op::folder_members().with("folder", folder.key()))?.members;
    if let Some(member) = members.iter().find(|member| member.id == *id)
        && !encrypted
        && ![access, FolderAccess::ReadWrite].contains(&member.access)
    {
        let name = folder_argument(&folder.name, folder.key());
        let remedy = format!(
            "to let it read and change the folder: {KITH} folder share {name} --with {}",
            device_argument(who, id.0)
        );
        return Err(CliError::new(
            Exit::Failed,
            format!("{who} stays {} in {name}", member.access.as_str()),
            String::new(),
            &remedy,
        ));
    }
    let ask = AskShareFolder {
        folder: folder.key().to_owned(),
        with: vec![id.0.to_string()],
        read_only: access == FolderAccess::ReadOnly,
        encrypted,
        plain,
    };
    let done = client.call(&op::share_folder(&ask))?;
    print(&outcomes(&done, access, accepting(access, folder.switches.gitignore)))
}

/// What precedes the folder's name in the command that takes the offer.
fn accepting(access: FolderAccess, gitignore: bool) -> &'static str {
    match access {
        FolderAccess::Encrypted => ACCEPT,
        _ if gitignore => "sync --gitignore ~/",
        _ => "sync ~/",
    }
}

pub fn restore(flags: &Flags, args: &RestoreOrRecoverArgs) -> Result<(), CliError> {
    let wanted = &args.restore;
    let path = wanted.path.as_deref();
    let found = daemon::find(flags)
        .map(Client::to)
        .and_then(|client| Ok((client.call(&op::folders())?, client)));
    // `--folder` may name a backup that the folder here does not use.
    let is_meant = |one: &Folder| args.folder.as_ref().is_none_or(|name| *name == one.name);
    if let Ok((all, client)) = &found
        && (wanted.removed
            || path.and_then(|path| naming::folder_of(all, path)).is_some_and(is_meant))
    {
        if args.from.is_some() {
            print_note(
                "this device has the folder, so the histories of all its devices and backups are used",
            );
        }
        let folder = path.and_then(|path| naming::folder_of(all, path));
        let recreate = args.from.is_some();
        if let Some(folder) = folder.filter(|one| {
            recreate && !wanted.dry_run && one.stopped == Some(FolderStop::RootMissing)
        }) {
            print_note(&format!(
                "the directory of {} is missing; fetching its files again can take a while",
                folder.name
            ));
        }
        reconnect::check_members(client, folder.map_or(&all.folders[..], std::slice::from_ref));
        // As with other backup programs, a restore of a directory to another place gives all of it.
        let is_copy = wanted.to.is_some()
            && wanted.version.is_none()
            && !wanted.removed
            && path.is_some_and(Path::is_dir);
        let at = wanted.at.clone().or(is_copy.then(|| "now".into()));
        return history::restore(client, &RestoreArgs { at, ..wanted.clone() }, recreate);
    }
    if let Some(source) = args.from.clone() {
        let dir = wanted.to.clone().or(wanted.path.clone());
        return recover::recover(
            flags,
            &RecoverArgs {
                source,
                dir,
                at: wanted.at.clone(),
                folder: args.folder.clone(),
                dry_run: wanted.dry_run,
                json: wanted.json,
                ..RecoverArgs::default()
            },
        );
    }
    let dir = path.map_or("DIR".into(), |path| in_shell(path.display()));
    let recovery = |source: &str| {
        format!(
            "to recover a whole folder with its backup recovery code: {KITH} restore {dir} --from {source}"
        )
    };
    let (all, _) = found.map_err(|error| {
        let remedy = format!("{}; or, {}", error.words().2, recovery("HOST:PORT"));
        error.trying(remedy)
    })?;
    let Some(path) = path else {
        return Err(CliError::usage(
            "nothing was restored",
            "no path is given",
            &format!("{KITH} restore PATH; or, {}", recovery("SOURCE")),
        ));
    };
    let inherited =
        all.inherited.iter().find(|one| one.name.as_ref().is_none_or(|name| path.ends_with(name)));
    let remedy = match (offer_for(&all, path)?, inherited) {
        (Some(offer), _) => format!("{} offers it: {KITH} sync {dir}", offer.from.label),
        (None, Some(one)) => recovery(&device_argument(&one.replica.label, one.replica.id.0)),
        (None, None) if path.exists() => {
            let dir = if path.is_dir() { &dir } else { "DIR" };
            format!("{}; or, {}", undo_advice(dir), recovery("SOURCE"))
        }
        (None, None) => recovery("SOURCE"),
    };
    Err(CliError::new(
        Exit::Failed,
        format!("cannot restore {dir}"),
        "it is in no folder of this device".into(),
        &remedy,
    ))
}
