//! The laws of replicas.

use std::collections::BTreeMap;

use kith_folders::entry::Entry;
use kith_folders::index::is_within;
use kith_folders::replica::archive::Moment;
use kith_folders::replica::record::Condition;
use kith_folders::status::MemberStatus;

use crate::world::{World, replica_id};

/// A recovery reads the whole log, so during a run it is tried only after this many further records.
const RECOVERED_EVERY: u64 = 12;

impl World {
    /// What machine `i` shows about a replica.
    pub fn replica_status(&self, i: usize, r: usize) -> Option<MemberStatus> {
        self.status(i)?.members.into_iter().find(|member| member.id == replica_id(r))
    }

    /// What the recovery code yields.
    pub fn recover(&mut self, r: usize) -> BTreeMap<String, Entry> {
        let recovery = self.replicas[r].recovery(Moment::Latest).unwrap();
        assert!(recovery.is_whole, "replica {r} is incomplete");
        let kept = recovery.paths().filter(|(_, stored)| stored.condition != Condition::Lost);
        kept.map(|(path, stored)| (path.to_string(), stored.entry)).collect()
    }

    /// If a member has taken everything from a replica and shows no backlog for it, a recovery yields its entries.
    pub fn check_replica_backlog(&mut self, i: usize, r: usize) {
        let replica = &self.replicas[r];
        let head = replica.summary().head;
        let is_failing = replica.disk.lock().changes_left.is_some();
        if replica.is_tampered || is_failing || head.next < replica.recovered_at + RECOVERED_EVERY {
            return;
        }
        let Some(MemberStatus { backlog: Some(0), replica: Some(shown), .. }) =
            self.replica_status(i, r)
        else {
            return;
        };
        if shown.summary.is_some_and(|summary| summary.head == head)
            && replica.users.contains(&i)
            && shown.troubles.is_empty()
            && self.status(i).is_some_and(|status| status.wanted == 0)
        {
            self.replicas[r].recovered_at = head.next;
            let recovered = self.recover(r);
            self.check_recovered(i, &recovered);
        }
    }

    fn check_recovered(&self, i: usize, recovered: &BTreeMap<String, Entry>) {
        for (path, row) in
            self.index(i).expect("the folder is open").iter().filter(|(_, row)| row.is_shared())
        {
            let found = recovered.get(&*path);
            // A file in the place of a directory is recovered under another name.
            let is_beside = || {
                recovered.keys().any(|other| is_within(other, &path))
                    && recovered.values().any(|entry| *entry == row.entry)
            };
            assert!(
                found.map_or_else(
                    || !row.entry.kind.is_live() || is_beside(),
                    |found| *found == row.entry || self.ignores(i, &path, &found.kind)
                ),
                "member {i} reports no backlog, but {path} is recovered as {found:?}, not {row:?}"
            );
        }
    }

    /// Each replica has all that these members have, and they know it.
    pub fn check_replicas_settled(&mut self, members: &[usize]) {
        for r in 0..self.replicas.len() {
            let recovered = self.recover(r);
            let is_finished = self.replicas[r].recovery(Moment::Latest).unwrap().is_finished;
            let replica = &self.replicas[r];
            assert!(replica.is_tampered || is_finished, "replica {r} seems to lack an upload");
            assert!(
                replica.is_tampered || replica.summary().damaged_ms == 0,
                "replica {r} has lost data"
            );
            for &i in members {
                let status = self.replica_status(i, r).expect("the replica is listed");
                assert_eq!(
                    status.replica.expect("it is a replica").troubles,
                    [],
                    "replica {r} at {i}"
                );
                // A member with the `Read` key cannot upload what the writers have forgotten.
                let mut rows = self.index(i).expect("the folder is open").iter();
                if !(self.machines[i].reads_only
                    && rows.any(|(_, row)| self.ledger.forgotten.contains(&row.entry)))
                {
                    assert_eq!(status.backlog, Some(0), "backlog of replica {r} at {i}");
                    self.check_recovered(i, &recovered);
                }
            }
        }
    }
}
