//! `folder rejoin`: goes on with a replica and its history after all members were lost.

use std::time::Duration;

use kith_api::folders::{AskReplicas, AskRescan, AskShareFolder, Folder, ReplicaAction};
use kith_api::members::ListState;
use kith_api::op;
use kith_api::shapes::HexId;
use kith_base::wire::bounded::Text;
use kith_store::replicas::{FolderTicket, UnfinishedRecovery};
use kith_text::program::{KITH, PROGRAM};
use kith_text::{device_argument, escape, folder_argument};

use super::source::{self, Opened};
use crate::cli::base::client::{Client, poll};
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::print_note;
use crate::cli::base::terminal_style::print;
use crate::cli::folders::args::FolderMode;
use crate::cli::folders::args::replicas::RejoinArgs;
use crate::cli::folders::naming::{absolute, lookup};
use crate::cli::folders::{membership, replicas, sharing};

/// How long the folder may take to appear, and to learn of the replica.
const LISTED_WITHIN: Duration = Duration::from_secs(30);
/// How long a replica that has just started or accepted the list may take to connect.
const CONNECTED_WITHIN: Duration = Duration::from_secs(10);
const OTHER_SOURCES: &str = "check the code; --from takes a forwarded HOST:PORT or a copy of the \
    directory, and --folder chooses among codes";
const UNFINISHED: &str = "warning: the recovery into this directory is unfinished. `folder verify \
    --removed keep` fetches the missing files; `--removed discard` would move them to the history";

/// Why the replica could not take a new code now, and what to do about it.
fn hindrance(client: &Client, replica: HexId) -> Result<Option<(&'static str, String)>, CliError> {
    let mut found = None;
    poll(CONNECTED_WITHIN, || {
        let list = client.call(&op::list_members())?;
        let state = list.members.iter().find(|one| one.id == replica).and_then(|one| one.state);
        found = match state.zip(list.list) {
            Some((ListState::NotAccepted, list)) => Some((
                "the replica has not accepted the new member list",
                format!("run there: {PROGRAM} members accept {list}"),
            )),
            Some((ListState::Offline, _)) => {
                Some(("the replica is offline", "switch it on, and repeat this command".into()))
            }
            _ => None,
        };
        Ok(found.is_none().then_some(()))
    })?;
    Ok(found)
}

pub fn rejoin(flags: &Flags, args: &RejoinArgs) -> Result<(), CliError> {
    let failure = |why: &str, remedy: &str| {
        CliError::new(
            Exit::Failed,
            format!("cannot rejoin {}", args.dir.display()),
            why.into(),
            remedy,
        )
    };
    let client = Client::to(daemon::find(flags)?);
    let id = client.call(&op::why(&args.replica))?.id;
    if let Some((why, remedy)) = hindrance(&client, id)? {
        return Err(failure(why, &remedy));
    }
    let path = absolute(&args.dir)?;
    let source = args.from.as_deref().unwrap_or(args.replica.as_ref());
    let opened = source::open(flags, source, args.folder.as_deref(), None);
    let Opened { archive, code, .. } = opened.map_err(|error| match error.exit() {
        Exit::Failed => failure(&error.in_short(), OTHER_SOURCES),
        _ => error,
    })?;
    if !archive.is_current() {
        let remedy = format!(
            "enter the latest code; without it, begin a new backup with {KITH} folder add DIR"
        );
        return Err(failure("a newer recovery code has replaced this one", &remedy));
    }
    let find = || -> Result<Option<Folder>, CliError> {
        for folder in client.call(&op::folders())?.folders {
            let ticket = membership::tickets(&client, &folder)?.read_ticket.parse::<FolderTicket>();
            if ticket.is_ok_and(|ticket| ticket.key.id() == archive.folder) {
                return Ok(Some(folder));
            }
        }
        Ok(None)
    };
    if let Some(other) =
        find()?.filter(|folder| lookup(std::slice::from_ref(folder), &path).is_err())
    {
        return Err(failure(
            &format!("this device has that folder in {}", other.path),
            "give that directory",
        ));
    }
    if find()?.is_none() {
        let key = archive.folder_key().ok_or_else(|| {
            let remedy = format!(
                "join with the folder's ticket first, or begin a new backup with {KITH} folder add DIR"
            );
            failure("version 0.4 has not stored the folder's key on the replica", &remedy)
        })?;
        let ticket =
            FolderTicket { key, name: Text::first_of("folder"), hints: Default::default() };
        let mode = FolderMode::default();
        membership::join(&client, &ticket.to_string(), &args.dir, mode, true, false)?;
        let was_unfinished = UnfinishedRecovery::end(&args.dir)
            .map_err(|error| failure(&error.to_string(), "repeat this command"))?;
        if was_unfinished {
            print_note(UNFINISHED);
        }
    }
    let until = |is_ready: &dyn Fn(&Folder) -> bool| {
        let found = poll(LISTED_WITHIN, || Ok(find()?.filter(is_ready)))?;
        found.ok_or_else(|| failure("the folder does not start", "repeat this command"))
    };
    let folder = until(&|_| true)?;
    client
        .call(&op::rescan_folder(&AskRescan { folder: folder.key().to_owned(), verify: false }))?;
    let (key, with) = (folder.key().to_owned(), id.0.to_string());
    let ask = AskShareFolder {
        folder: key.clone(),
        with: vec![with.clone()],
        read_only: false,
        encrypted: true,
        plain: false,
    };
    let shared = client.call(&op::share_folder(&ask))?;
    for node in &shared.nodes {
        node.recovery_code
            .iter()
            .try_for_each(|code| print(&sharing::new_code(&shared.name, &node.label, code)))?;
    }
    until(&|folder| folder.replicas().any(|replica| replica.id == id))?;
    let ask = AskReplicas {
        folder: key,
        on: Some(with),
        action: ReplicaAction::Rekey,
        recovery_code: Some(code.to_string()),
    };
    let done = client.call(&op::control_replicas(&ask))?;
    print(&replicas::new_codes(&done))?;
    let has_new_code = shared.nodes.iter().any(|node| node.recovery_code.is_some())
        || done.replicas.iter().any(|replica| replica.recovery_code.is_some());
    replicas::print_notices(&until(&|_| true)?);
    if let Some(why) = done.replicas.iter().find_map(|replica| replica.error.as_ref()) {
        return Err(failure(why, "keep all codes, deal with that, and repeat this command"));
    }
    if !has_new_code {
        print_note("no new recovery code was made; the last one that was printed is valid");
    }
    let name = folder_argument(&folder.name, folder.key());
    let replica = device_argument(&args.replica, id.0);
    print(&format!(
        "{} goes on with {} and its history; next: {KITH} folder wait {name} --for {replica}\n",
        escape(&folder.name),
        escape(&args.replica)
    ))
}
