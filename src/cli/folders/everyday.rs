//! `sync`, `backup` and `restore`, which only combine the commands of `folder`.

use std::path::Path;
use std::thread;
use std::time::Duration;

use kith_api::folders::{
    AskFolderWait, AskShareFolder, Folder, FolderAccess, FolderActivity, FolderOffer, Folders,
};
use kith_api::op;
use kith_api::shapes::HexId;
use kith_members::ListRole;
use kith_store::unix_ms;
use kith_text::program::{KITH, PROGRAM};
use kith_text::typed::folded;
use kith_text::{device_argument, folder_argument, in_shell};

use super::naming::{self, absolute};
use super::sharing::{ACCEPT, outcomes};
use super::{control, history, membership, preview, recover, sharing};
use crate::cli::args::{
    AcceptArgs, BackupArgs, Flags, FolderMode, FolderOptions, OneFolder, RecoverArgs,
    ReplicaPolicy, RestoreArgs, RestoreOrRecoverArgs, ShowLive, SyncArgs,
};
use crate::cli::client::{Client, poll};
use crate::cli::error::{CliError, Exit};
use crate::cli::letters::print_note;
use crate::cli::table::{self, sentence};
use crate::cli::terminal_style::{TerminalStyle, print};
use crate::cli::{daemon, queries, reconnect};

/// How long an offer that was just made may take to arrive.
const OFFER_ARRIVES_IN: Duration = Duration::from_secs(3);
/// How long `backup` waits for an upload, and for how many folders at a time.
const UPLOAD_AWAITED_MS: u64 = 2_000;
const WAITS_MAX: usize = 8;

/// A name as it was typed, and the device that has it.
type Device = (String, HexId);

pub fn sync(flags: &Flags, args: &SyncArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let Some(dir) = &args.dir else {
        return queries::folders(&client, None, ShowLive::default(), style);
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
    let folder = match existing(&client, dir, false)? {
        Some(folder) => {
            check_mode(&folder, args.mode)?;
            if let Some(offer) = offer_for(&client.call(&op::folders())?, dir)? {
                print_note(&format!(
                    "warning: {} offers another folder of this name; to combine them, leave this one, and repeat this with --merge",
                    offer.from.label
                ));
            }
            if devices.is_empty() {
                return queries::folders(&client, Some(folder.key()), ShowLive::default(), style);
            }
            folder
        }
        None => begin(&client, dir, args, &devices)?,
    };
    let access = FolderAccess::of(!args.read_only);
    CliError::gravest(
        devices.iter().map(|device| share(&client, &folder, device, access, args.plain)),
    )
}

/// Takes the offer for a directory, or else adds it.
fn begin(
    client: &Client,
    dir: &Path,
    args: &SyncArgs,
    devices: &[Device],
) -> Result<Folder, CliError> {
    let needs_offer = devices.is_empty();
    let patience = if needs_offer { OFFER_ARRIVES_IN } else { Duration::ZERO };
    let offer = poll(patience, || offer_for(&client.call(&op::folders())?, dir))?;
    let Some(offer) = offer else {
        // Adding it would make a second folder of that name, if the offer is only late.
        return if needs_offer || args.merge {
            Err(no_offer(client, dir)?)
        } else {
            add(client, dir, args.mode)
        };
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
    let FolderMode { receive_only, confirm_deletes, gitignore, on_demand } = args.mode;
    let accept = AcceptArgs {
        offer: Some(offer.id),
        dir: Some(dir.into()),
        all: false,
        merge: args.merge,
        plain: args.plain,
        policy: ReplicaPolicy::default(),
        receive_only,
        gitignore,
        on_demand,
        json: false,
    };
    sharing::accept(client, &accept)?;
    if args.merge {
        print_note(&format!(
            "where a file differs, the later date wins; {KITH} folder conflicts lists the others"
        ));
    }
    let folder = absolute(dir)?;
    if confirm_deletes {
        let options = FolderOptions { confirm_deletes: Some(true), ..FolderOptions::default() };
        control::set(client, &OneFolder { folder: folder.clone(), json: false }, options)?;
    }
    naming::whole(client, &folder)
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
        (mode.gitignore && !folder.gitignore, format!("{KITH} folder set {name} --gitignore true")),
        (
            mode.confirm_deletes && !folder.confirm_deletes,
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
fn resolve(client: &Client, names: Vec<String>) -> Result<Vec<Device>, CliError> {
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
fn existing(client: &Client, dir: &Path, is_backup: bool) -> Result<Option<Folder>, CliError> {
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
fn has_other_members(folder: &Folder) -> bool {
    folder.members.len() > folder.replicas().count()
}

fn add(client: &Client, dir: &Path, mode: FolderMode) -> Result<Folder, CliError> {
    membership::create(client, dir, mode)?;
    added(client, dir)
}

fn added(client: &Client, dir: &Path) -> Result<Folder, CliError> {
    let folder = naming::whole(client, &absolute(dir)?)?;
    print(&format!("added {}\n", sentence(&folder.name)))?;
    Ok(folder)
}

/// Offers a folder. Unlike `folder share`, this never widens what a device was given before.
fn share(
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
    let done = client.call(&op::share_folder(&ask)).map_err(|error| {
        match error.words().2.contains("--plain") {
            true => error
                .trying(format!("add --plain if it may read this folder, or use {KITH} backup")),
            false => error,
        }
    })?;
    let accept = if encrypted {
        ACCEPT
    } else if folder.gitignore {
        "sync --gitignore ~/"
    } else {
        "sync ~/"
    };
    print(&outcomes(&done, access, accept))
}

pub fn backup(flags: &Flags, args: &BackupArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let Some(dir) = &args.dir else {
        return print(&table::backups(
            &caught_up(&client, &naming::list(&client)?)?,
            unix_ms(),
            style,
        ));
    };
    let devices = resolve(&client, args.devices.names())?;
    let folder = existing(&client, dir, true)?;
    if args.dry_run {
        return preview::backup(flags, dir, folder.as_ref(), args.exclude_caches);
    }
    if let Some(folder) = folder.as_ref().filter(|one| args.exclude_caches && !one.exclude_caches) {
        exclude_caches(&client, folder)?;
    }
    if devices.is_empty() {
        let folder =
            folder.filter(|folder| folder.replicas().next().is_some()).ok_or_else(|| {
                let dir = in_shell(dir.display());
                CliError::usage(
                    &format!("{dir} has no backup"),
                    "no device is named to store one",
                    &format!("{KITH} backup {dir} WHO"),
                )
            })?;
        let name = folder_argument(&folder.name, folder.key());
        let mut folders = caught_up(&client, std::slice::from_ref(&folder))?.folders;
        folders.retain(|one| one.key() == folder.key());
        print(&table::backups(
            &Folders { folders, offers: Vec::new(), replicas: Vec::new(), inherited: Vec::new() },
            unix_ms(),
            style,
        ))?;
        return print(&format!(
            "changes are backed up as they happen; to wait for that: {KITH} folder wait {name}\n"
        ));
    }
    let list = client.call(&op::list_members())?;
    if let Some(me) =
        list.members.iter().find(|one| one.id == list.me && one.role != ListRole::Admin)
    {
        let remedy = format!(
            "sync the folder with an admin and back it up there, or run there: {PROGRAM} members promote {}",
            in_shell(&me.name)
        );
        return Err(CliError::new(
            Exit::Failed,
            "nothing was changed",
            "only an admin can begin a backup".into(),
            &remedy,
        ));
    }
    let folder = match folder {
        Some(folder) => folder,
        None => {
            membership::create_for_backup(&client, dir, args.exclude_caches)?;
            added(&client, dir)?
        }
    };
    CliError::gravest(
        devices
            .iter()
            .map(|device| share(&client, &folder, device, FolderAccess::Encrypted, false)),
    )?;
    print(&format!("{KITH} backup shows whether it is complete\n"))
}

fn exclude_caches(client: &Client, folder: &Folder) -> Result<(), CliError> {
    if has_other_members(folder) {
        let name = folder_argument(&folder.name, folder.key());
        return Err(CliError::usage(
            "nothing was changed",
            &format!("{name} is synced, and its caches would not be any more"),
            &format!("if that is meant: {KITH} folder set {name} --exclude-caches true"),
        ));
    }
    let options = FolderOptions { exclude_caches: Some(true), ..FolderOptions::default() };
    control::set(client, &OneFolder { folder: folder.key().to_owned(), json: false }, options)
}

/// The folders after the latest saves in some of them were read, and had a moment to be uploaded.
fn caught_up(client: &Client, folders: &[Folder]) -> Result<Folders, CliError> {
    let wait = |folder: &Folder| {
        client.call(&op::wait_for_folders(&AskFolderWait {
            folder: Some(folder.key().to_owned()),
            members: folder.replicas().map(|one| one.id.0.to_string()).collect(),
            timeout_ms: Some(UPLOAD_AWAITED_MS),
            // The table says what a backup lacks.
            allow_only_here: true,
        }))
    };
    let backed_up = Vec::from_iter(folders.iter().filter(|one| one.replicas().next().is_some()));
    for group in backed_up.chunks(WAITS_MAX) {
        thread::scope(|scope| {
            for folder in group {
                scope.spawn(|| {
                    if let Err(error) = wait(folder) {
                        print_note(&format!(
                            "warning: cannot check {} for new changes: {}",
                            folder.name,
                            error.in_short()
                        ));
                    }
                });
            }
        });
    }
    client.call(&op::folders())
}

pub fn restore(flags: &Flags, args: &RestoreOrRecoverArgs) -> Result<(), CliError> {
    let wanted = &args.restore;
    let path = wanted.path.as_deref();
    let found = daemon::find(flags)
        .map(Client::to)
        .and_then(|client| Ok((client.call(&op::folders())?, client)));
    if let Ok((all, client)) = &found
        && (wanted.removed || path.is_some_and(|path| naming::folder_of(all, path).is_some()))
    {
        if args.from.is_some() {
            print_note(
                "this device has the folder, so the histories of all its devices and backups are used",
            );
        }
        let folder = path.and_then(|path| naming::folder_of(all, path));
        if let Some(folder) = folder
            .filter(|one| matches!(one.state, FolderActivity::Missing | FolderActivity::Paused))
            && let Some(notice) = folder.notices.iter().find(|notice| !notice.fixes.is_empty())
        {
            return Err(CliError::new(
                Exit::Failed,
                "nothing was restored",
                notice.text.clone(),
                &notice.remedy(),
            ));
        }
        reconnect::check_members(client, folder.map_or(&all.folders[..], std::slice::from_ref));
        // As with other backup programs, a restore of a directory to another place gives all of it.
        let is_copy = wanted.to.is_some()
            && wanted.version.is_none()
            && !wanted.removed
            && path.is_some_and(Path::is_dir);
        let at = wanted.at.clone().or(is_copy.then(|| "now".into()));
        return history::restore(client, &RestoreArgs { at, ..wanted.clone() });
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
            &format!("{KITH} restore PATH; or, {}", recovery("WHO")),
        ));
    };
    let inherited =
        all.inherited.iter().find(|one| one.name.as_ref().is_none_or(|name| path.ends_with(name)));
    let remedy = match (offer_for(&all, path)?, inherited) {
        (Some(offer), _) => format!("{} offers it: {KITH} sync {dir}", offer.from.label),
        (None, Some(one)) => recovery(&device_argument(&one.replica.label, one.replica.id.0)),
        (None, None) => recovery("WHO"),
    };
    Err(CliError::new(
        Exit::Failed,
        format!("cannot restore {dir}"),
        "it is in no folder of this device".into(),
        &remedy,
    ))
}
