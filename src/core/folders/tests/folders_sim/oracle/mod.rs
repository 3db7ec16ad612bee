//! Compares what each device says about the copies of the folder with the disks.
//!
//! It shares no code with the product's judgement. `knowledge` follows what each device has been
//! told, `disks` says who really has what, and `claims` reads the status.

mod claims;
mod disks;
mod knowledge;

use std::collections::BTreeSet;

pub use self::claims::Claims;
use self::disks::{Device, File};
pub use self::knowledge::{Knowledge, Told};
use crate::world::World;

/// A device that has been off for this long is no copy any more.
const MONTHS_MS: u64 = 90 * 86_400_000;

impl World {
    /// No claim of a machine contradicts the disks, as far as it has heard of them.
    pub fn check_claims(&mut self, i: usize) {
        let Some(row) = self.knowledge.as_ref().and_then(|_| self.status(i)) else { return };
        self.survey(i);
        let claims = Claims::of(&row);
        if let Err(error) = self.refute(i, &claims) {
            panic!("false claim of member {i} at {}: {error}\n{claims:?}\n{row:?}", self.now);
        }
    }

    fn refute(&self, i: usize, claims: &Claims) -> Result<(), String> {
        let me = Device::Member(i);
        let known = self.known_files(i);
        let has = |device: Device, file: &File| self.may_believe(i, device, file);
        for fact in &known {
            let file = &fact.file;
            let is_missing_here = !has(me, file) && self.selects(i, &file.path);
            if is_missing_here && claims.is_up_to_date {
                return Err(format!("state: it lacks {fact:?}"));
            }
            if is_missing_here && (claims.is_synced || claims.synced_with.contains(&fact.on)) {
                return Err(format!("wait: it lacks {fact:?}"));
            }
            // A real wait publishes the paced files first.
            if fact.on == me && !fact.is_paced && !self.machines[i].receive_only {
                let lacks = |other: &&Device| !has(**other, file) && self.expects(i, **other, file);
                if let Some(other) = claims.synced_with.iter().find(lacks) {
                    return Err(format!("wait: {other:?} lacks {fact:?}"));
                }
            }
            for (replica, confirmed_ms) in &claims.backups {
                let confirmed_ms = confirmed_ms.saturating_add_signed(-self.machines[i].skew_ms);
                // The two clocks round differently.
                if fact.heard_ms + 1 < confirmed_ms && !has(*replica, file) {
                    return Err(format!("backup: it lacks {fact:?}"));
                }
            }
        }
        let recent = Vec::from_iter(self.holders().filter(|one| self.off_ms(*one) < MONTHS_MS));
        let is_complete = |one: &&Device| known.iter().all(|fact| has(**one, &fact.file));
        let complete = Vec::from_iter(recent.iter().filter(is_complete));
        if claims.copies > complete.len() {
            let lacking = known.iter().find(|fact| recent.iter().any(|one| !has(*one, &fact.file)));
            return Err(format!("copies: only {complete:?} are complete; see {lacking:?}"));
        }
        for fact in known.iter().filter(|fact| fact.on == me && claims.has_scanned) {
            let is_alone = recent.iter().all(|one| *one == me || !has(*one, &fact.file));
            if is_alone && !claims.only_here.contains(&fact.file.path) {
                return Err(format!("only here: nobody else has {fact:?}"));
            }
        }
        Ok(())
    }

    /// All are connected and quiet, so each true claim is made, and no other.
    pub fn check_all_is_claimed(&mut self) {
        self.survey_replicas();
        let holders = Vec::from_iter(self.holders());
        let mut versions = Vec::from_iter(holders.iter().flat_map(|one| self.shared_on(*one)));
        // Saves are numbered, and the last one of a path replaces the others.
        versions.sort_by_key(|file| file.kind.content().map(|content| content.hash));
        let latest = std::collections::BTreeMap::from_iter(
            versions.into_iter().map(|file| (file.path.clone(), file)),
        );
        let folder = BTreeSet::from_iter(latest.into_values());
        let is_complete = |one: &&Device| self.shared_on(**one) == folder;
        let has_its_part = |one: &Device| {
            let there = self.shared_on(*one);
            let mut missing = folder.difference(&there);
            missing.all(|file| matches!(one, Device::Member(i) if !self.selects(*i, &file.path)))
        };
        let lacking =
            Vec::from_iter(holders.iter().map(|one| (one, &folder - &self.shared_on(*one))));
        for me in &holders {
            let Device::Member(i) = *me else { continue };
            let row = self.status(i).expect("the folder is open");
            let claims = Claims::of(&row);
            let context = format!("missing claim of member {i}: {claims:?}\n{lacking:?}\n{row:?}");
            assert_eq!(claims.is_up_to_date, has_its_part(me), "state: {context}");
            assert!(claims.is_synced || !holders.iter().all(has_its_part), "wait: {context}");
            let copies = holders.iter().filter(is_complete).count();
            assert_eq!(claims.copies, copies, "copies: {context}");
            for replica in holders.iter().filter(|one| matches!(one, Device::Replica(_))) {
                let age_ms = claims.backups.get(replica).map(|ms| self.unix_ms(i).abs_diff(*ms));
                let is_recent = age_ms.is_some_and(|ms| ms < 3_600_000);
                assert!(is_recent || !is_complete(&replica), "backup: {context}");
            }
            let mut alone = self.synced_on(*me);
            for other in holders.iter().filter(|other| *other != me) {
                alone = &alone - &self.shared_on(*other);
            }
            let alone = BTreeSet::from_iter(alone.into_iter().map(|file| file.path));
            assert_eq!(claims.only_here, alone, "only here: {context}");
            assert_eq!(claims.only_here_count, alone.len(), "only here: {context}");
        }
    }
}
