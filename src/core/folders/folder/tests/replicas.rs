//! Tests of [`Replicas`].

use kith_mesh::access::{ReplicaKeys, Roster};

use super::*;
use crate::folder::replicas::Action;
use crate::replica::job::Task;
use crate::replica::protocol::ReplicaError;
use crate::replica::status::{Incident, ReplicaCommand, ReplicaTrouble};

const NAS: NodeId = NodeId([5; 32]);

/// A member list on which nas is a replica, with this recovery code.
fn access(recovery: u8) -> Arc<Access> {
    let keys = ReplicaKeys { writers: [1; 32], readers: [2; 32], recovery: [recovery; 32] };
    let roster = Roster {
        members: [(ME, "me".into()), (NAS, "nas".into())].into(),
        replicas: [((KEY.id().0, NAS), Some(keys))].into(),
        ..Roster::default()
    };
    Arc::new(Access { roster: Some(Arc::new(roster)), ..Access::default() })
}

fn listed() -> (Bench, Replicas) {
    let (mut bench, mut replicas) = (Bench::new(1), Replicas::default());
    bench.folder.rights.access = access(3);
    replicas.add_listed(&bench.folder.view(), START_MS);
    (bench, replicas)
}

/// Links the replica, and returns the number of the job that reads its log; none if none begins.
fn read(bench: &mut Bench, replicas: &mut Replicas) -> Option<u64> {
    bench.peers.insert(NAS);
    bench.turn(|folder, turn| {
        let touched = replicas.take_touched();
        let replica = replicas.get_mut(&NAS).unwrap();
        replica.catch_up(&touched, false, folder, turn);
        replica.read_log(folder, turn);
    });
    bench.out.iter().find_map(|effect| match effect {
        Effect::ReplicaJob(job) if matches!(job.task, Task::Read { .. }) => Some(job.number),
        _ => None,
    })
}

fn fail_to_read(bench: &mut Bench, replicas: &mut Replicas, error: ReplicaError) -> Vec<Action> {
    let job = read(bench, replicas).unwrap();
    let replica = replicas.get_mut(&NAS).unwrap();
    bench.turn(|folder, turn| replica.job_ended(job, Err(error), folder, turn));
    replica.take_actions()
}

#[test]
fn a_replica_whose_log_was_not_read_is_no_source_and_not_up_to_date() {
    let (mut bench, mut replicas) = listed();
    assert!(read(&mut bench, &mut replicas).is_some());
    let folder = &bench.folder.view();
    assert!(replicas.are_awaited(folder) && !replicas.have_everything(folder));
    assert_eq!((replicas.sources().count(), replicas.statuses(folder, 0)[0].backlog), (0, None));
}

#[test]
fn a_failed_read_is_repeated_after_a_pause() {
    let (mut bench, mut replicas) = listed();
    fail_to_read(&mut bench, &mut replicas, ReplicaError::Connection("reset".into()));
    assert_eq!(read(&mut bench, &mut replicas), None);
    bench.now = replicas.next_wake(bench.now).unwrap();
    assert!(bench.now == Time::from_ms(1_000) && read(&mut bench, &mut replicas).is_some());
}

#[test]
fn a_rollback_is_saved_and_reported_until_it_is_dismissed() {
    let (mut bench, mut replicas) = listed();
    assert_eq!(fail_to_read(&mut bench, &mut replicas, ReplicaError::RolledBack), [Action::Save]);
    let folder = &bench.folder.view();
    let troubles = |all: &Replicas| all.statuses(folder, 0).remove(0).replica.unwrap().troubles;
    assert_eq!(troubles(&replicas), [ReplicaTrouble::Incident(Incident::RolledBack)]);
    assert_eq!(replicas.memos(folder)[0].1.incident, Some(Incident::RolledBack));
    assert_eq!((replicas.dismiss_incidents(0, folder), troubles(&replicas)), (1, vec![]));
}

#[test]
fn a_new_recovery_code_outdates_a_replica() {
    let (mut bench, replicas) = listed();
    assert_eq!(replicas.outdated(&bench.folder.view()), []);
    bench.folder.rights.access = access(4);
    assert_eq!(replicas.outdated(&bench.folder.view()), [NAS]);
}

#[test]
fn a_command_for_an_offline_replica_is_refused_after_a_wait() {
    let (mut bench, mut replicas) = listed();
    bench.turn(|_, turn| replicas.command(1, &NAS, ReplicaCommand::Rekey, turn));
    let replica = replicas.get_mut(&NAS).unwrap();
    bench.turn(|folder, turn| replica.serve_commands(folder, turn));
    assert!(bench.out.is_empty());
    bench.wait(10);
    bench.turn(|folder, turn| replica.serve_commands(folder, turn));
    let [Effect::Answer { job: 1, answer: Err(FolderRefusal::Replica(why)) }] = &bench.out[..]
    else {
        panic!("{:?}", bench.out)
    };
    assert_eq!(why, "it is offline");
}
