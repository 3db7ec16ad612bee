//! Formats encrypted replicas.

use kith_api::folders::{
    Folder, HostedReplica, InheritedFolder, ReplicaAction, ReplicaResults, VerifyReport,
};
use kith_api::times::local_time;
use kith_text::program::KITH;
use kith_text::{device_argument, escape, in_shell, quantity, size};

use crate::cli::base::layout::{Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::time_zone::local_zone;
use crate::cli::base::words::{ago, folder_path, sentence};

const HOSTED: [Column; 7] = [
    Column::new("REPLICA").cut(8),
    Column::new("FROM").spare(1),
    Column::new("STATE"),
    Column::new("SIZE"),
    Column::new("ROOM").spare(0),
    Column::new("KEEP"),
    Column::new("PATH").cut_front(12),
];

/// A duration in the largest unit that divides it, as `--keep` takes it.
fn keep(seconds: u64) -> String {
    let unit = [(86_400, "d"), (3_600, "h"), (60, "min")]
        .into_iter()
        .find(|(unit, _)| seconds.is_multiple_of(*unit));
    unit.map_or(format!("{seconds}s"), |(unit, name)| format!("{}{name}", seconds / unit))
}

fn usage(bytes: Option<u64>, max_bytes: Option<u64>) -> String {
    bytes.map_or("-".into(), size)
        + &max_bytes.map_or(String::new(), |max| format!(" of {}", size(max)))
}

pub fn hosted_replicas(all: &[HostedReplica], style: TerminalStyle) -> String {
    let mut table = Table::new(&HOSTED, style);
    let mut notes = String::new();
    for replica in all {
        let name = escape(&replica.name);
        let state = match replica.problem {
            Some(_) => "stopped",
            None if replica.shared => "encrypted",
            None => "unshared",
        };
        table.row([
            name.clone().into(),
            (escape(&replica.from.label) + if replica.from_removed { " (removed)" } else { "" })
                .into(),
            state.into(),
            usage(replica.bytes, replica.max_bytes).into(),
            replica.room_bytes.map_or("-".into(), size).into(),
            keep(replica.keep_s.into()).into(),
            sentence(&replica.path).into(),
        ]);
        notes.extend(replica.problem.iter().map(|why| format!("! {name}: {}\n", sentence(why))));
        notes.extend(shortening(replica));
        if replica.missing > 0 {
            notes += &format!(
                "! {name}: {} damaged or missing; members repair current files, and nothing expires meanwhile\n",
                quantity(replica.missing, "item")
            );
        }
    }
    table.lines() + &notes
}

pub fn hosted_policy(replica: &HostedReplica) -> String {
    let quota = replica
        .max_bytes
        .map_or("has no quota".into(), |max| format!("takes at most {}", size(max)));
    format!(
        "{} keeps old versions for {} and {quota}\n",
        escape(&replica.name),
        keep(replica.keep_s.into())
    ) + &shortening(replica).unwrap_or_default()
}

/// Names the folders of a replaced device that only a replica can give to this one.
pub fn inherited(all: &[InheritedFolder]) -> String {
    let describe = |folder: &InheritedFolder| {
        let replica = device_argument(&folder.replica.label, folder.replica.id.0);
        let name = folder.name.as_deref().map_or_else(|| "a folder".into(), escape);
        let dir = folder.name.as_ref().map_or_else(|| "DIR".into(), in_shell);
        // The input may have the codes of several folders.
        let dir = if folder.name.is_some() { format!("{dir} --folder {dir}") } else { dir };
        format!(
            "! {name} of the replaced device has an encrypted replica on {}, and no device has offered it so far\n  \
             if no other device has it, get it with its backup recovery code: {KITH} folder recover {replica} {dir}\n  \
             then go on with that replica: {KITH} folder rejoin {replica} {dir}\n",
            escape(&folder.replica.label)
        )
    };
    all.iter().map(describe).collect()
}

/// What a shorter history will delete, while that can be taken back.
fn shortening(replica: &HostedReplica) -> Option<String> {
    let name = in_shell(&replica.name);
    let hours = quantity(replica.grace_s?.div_ceil(3_600).into(), "hour");
    let (new, duration) = (keep(replica.keep_s.into()), keep(replica.former_keep_s?));
    let oldest = replica.oldest_ms.map(|ms| local_time(ms.cast_signed(), &local_zone()));
    let oldest = oldest.map_or(String::new(), |time| format!("; its history begins {time}"));
    Some(format!(
        "! {name}: in {hours}, it will delete all versions that were replaced or deleted more than {new} ago{oldest}\n  \
         to take that back: {KITH} folder set {name} --keep {duration}\n"
    ))
}

/// One line for each replica of a folder that has answered.
pub fn replica_lines(folder: &Folder, now_ms: u64) -> impl Iterator<Item = String> {
    folder.members.iter().filter_map(move |member| {
        let replica = member.replica.as_ref()?;
        let verified = replica
            .verified_ms
            .map_or("not verified yet".into(), |ms| format!("verified {} ago", ago(ms, now_ms)));
        Some(format!(
            "{}: {}, keeps {}, {verified}",
            escape(&member.label),
            usage(replica.bytes, replica.max_bytes),
            keep(replica.keep_s?)
        ))
    })
}

/// What `folder verify` or `folder rekey` has done.
pub fn replica_results(done: &ReplicaResults, action: ReplicaAction) -> String {
    let lines = done.replicas.iter().filter(|replica| replica.error.is_none()).map(|replica| {
        let result = match (&replica.verified, action) {
            (Some(found), _) => verified(found),
            (None, ReplicaAction::KeepRemoved) => {
                "the changes of removed devices are applied".into()
            }
            (None, ReplicaAction::DiscardRemoved) => {
                "the changes of removed devices are in its history only".into()
            }
            (None, ReplicaAction::GiveUp) => "the backup goes on without what was damaged".into(),
            (None, _) if replica.recovery_code.is_some() => "new data gets a new key".into(),
            (None, _) => "new data gets a new key; the recovery code is unchanged".into(),
        };
        format!("{} on {}: {result}\n", escape(&done.name), escape(&replica.label))
    });
    lines.collect()
}

fn verified(found: &VerifyReport) -> String {
    let mut damage =
        Vec::from_iter(found.log_repaired.then(|| "repaired its damaged list of files".to_owned()));
    damage.extend(
        (found.repaired > 0)
            .then(|| format!("repaired {}", quantity(found.repaired, "damaged file"))),
    );
    damage
        .extend(found.lost_paths.iter().map(|path| format!("not repaired: {}", folder_path(path))));
    if found.missing > 0 && found.lost == 0 {
        damage.push(format!(
            "old versions lack {}, which cannot be repaired",
            quantity(found.missing, "damaged item")
        ));
    }
    let damage = if damage.is_empty() {
        "; no damage".into()
    } else {
        format!("\n  {}", damage.join("\n  "))
    };
    format!(
        "checked {} ({}), decrypted {}{damage}",
        quantity(found.files, "file"),
        size(found.bytes),
        size(found.decrypted)
    )
}
