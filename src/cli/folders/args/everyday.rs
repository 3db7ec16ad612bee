//! The arguments of `sync`, `backup` and `restore`.

use std::path::{PathBuf, is_separator};

use clap::Args;
use kith_os::shell::expand_home;

use super::replicas::ReplicaPolicy;
use super::{FolderMode, RestoreArgs};

pub const SYNC: &str = "\
With devices, this adds the directory as a folder and offers it to them. On those, it takes the offer that has the name of
the directory. Repeating it is harmless. The command folder has everything else.

Examples:
  kith sync ~/notes desk nas
  kith sync ~/notes
  kith sync ~/photos --on-demand";

pub const BACKUP: &str = "\
The disk or device becomes an encrypted replica: it gets every change and keeps old versions for 90 days. It needs no
schedule. Keep the recovery code that this prints. A disk catches up whenever it is plugged in; after a restore from it,
this command goes on with its backup. A device cannot read the files, and must accept the backup first.

Examples:
  kith backup ~/papers /media/usb/kith
  kith backup ~/papers vps
  kith backup";

pub const RESTORE: &str = "\
What a restore replaces goes to the history. kith folder versions PATH lists the versions.

Examples:
  kith restore ~/notes/todo.txt
  kith restore ~/notes --at '2h ago' --dry-run
  kith restore ~/papers --from /media/usb/kith
  kith restore ~/papers --from vps.example:8100";

/// The devices of a command, with or without a flag.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct Devices {
    /// The other devices
    #[arg(value_name = "WHO", value_delimiter = ',')]
    devices: Vec<String>,
    /// The same
    #[arg(long, aliases = ["to", "for"], value_name = "WHO", value_delimiter = ',', requires = "dir", hide = true)]
    with: Vec<String>,
}

impl Devices {
    /// Their names.
    pub fn names(&self) -> Vec<String> {
        [&self.devices[..], &self.with].concat()
    }
}

/// The arguments of `sync`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct SyncArgs {
    /// The directory; without it, list the folders and offers
    pub dir: Option<PathBuf>,
    /// Who gets an offer.
    #[command(flatten)]
    pub devices: Devices,
    /// Let those devices receive changes but not make any
    #[arg(long, requires = "dir")]
    pub read_only: bool,
    /// Let a device read this folder although it holds the encrypted backup of another
    #[arg(long, requires = "dir")]
    pub plain: bool,
    /// Take an offer into a non-empty directory; its files are sent to all devices that have the folder
    #[arg(long, requires = "dir")]
    pub merge: bool,
    /// Only show what other devices would get, and what the rules leave out
    #[arg(long, requires = "dir", conflicts_with = "receive_only")]
    pub dry_run: bool,
    /// Options of a new folder.
    #[command(flatten)]
    pub mode: FolderMode,
}

/// The arguments of `backup`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct BackupArgs {
    /// The directory; without a destination, show its backups [default: all folders]
    pub dir: Option<PathBuf>,
    /// A device, or the path of a directory on a disk
    #[arg(value_name = "DESTINATION")]
    destinations: Vec<String>,
    /// The same
    #[arg(long, aliases = ["to", "for"], value_name = "DESTINATION", requires = "dir", hide = true)]
    with: Vec<String>,
    /// The policy of a backup on a disk.
    #[command(flatten)]
    pub policy: ReplicaPolicy,
    /// Leave out ~/.cache and directories with a CACHEDIR.TAG
    #[arg(long, requires = "dir")]
    pub exclude_caches: bool,
    /// Only show its size, and what the rules leave out
    #[arg(long, requires = "dir")]
    pub dry_run: bool,
    /// Print JSON
    #[arg(long, conflicts_with = "dry_run")]
    pub json: bool,
}

impl BackupArgs {
    /// The directories, and the names of the devices. Only a path has a separator or is made of
    /// dots, and only between names does a comma separate.
    pub fn destinations(&self) -> (Vec<PathBuf>, Vec<String>) {
        let is_path =
            |text: &&String| text.contains(is_separator) || [".", "..", "~"].contains(&&***text);
        let (paths, names): (Vec<_>, Vec<_>) =
            self.destinations.iter().chain(&self.with).partition(is_path);
        let names = names.into_iter().flat_map(|list| list.split(',')).map(str::to_owned);
        (paths.into_iter().map(|path| expand_home(path.into())).collect(), names.collect())
    }
}

/// The arguments of `restore`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(mut_arg("path", |path| path.required_unless_present(clap::builder::Resettable::Reset)))]
pub struct RestoreOrRecoverArgs {
    /// What to restore.
    #[command(flatten)]
    pub restore: RestoreArgs,
    /// Recover a folder that this device lacks from its backup: a directory, a device or HOST:PORT
    #[arg(long, value_name = "SOURCE", requires = "path", conflicts_with_all = ["removed", "from_read_only", "version"])]
    pub from: Option<PathBuf>,
    /// Recover this folder, if the disk or the recovery codes have several
    #[arg(long, value_name = "NAME", requires = "from")]
    pub folder: Option<String>,
}
