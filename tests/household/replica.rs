//! A second folder, of which the NAS is an encrypted replica. Devices only add notes to it, each with its name as content.

use std::collections::{BTreeMap, BTreeSet};

use crate::household::house::House;
use crate::household::judge::Complaints;
use crate::household::model::{Model, NAS, Who};

/// The folder, in the home directory. On the NAS, this is the replica's directory.
pub const PRIVATE: &str = "private";
/// Its name in `KITH_HOUSEHOLD_CHECKS`.
pub const CHECK: &str = "replica";

impl Model {
    /// Syncs the folder of notes among connected devices. The NAS is included if one of them has its key, or is the first to use it.
    pub fn spread_notes(&mut self) {
        for who in self.running() {
            let (nas, mut group): (Vec<Who>, Vec<Who>) =
                self.group(who).into_iter().partition(|who| self.members[*who].name == NAS);
            for nas in nas {
                let granted = &mut self.members[nas].disk.granted;
                if granted.is_empty() || group.iter().any(|who| granted.contains(who)) {
                    granted.extend(&group);
                    group.push(nas);
                }
            }
            let notes = BTreeSet::from_iter(
                group.iter().flat_map(|who| self.members[*who].disk.notes.clone()),
            );
            group.iter().for_each(|who| self.members[*who].disk.notes.clone_from(&notes));
        }
    }

    /// A removed device may have uploaded any note, and members do not take those from a replica.
    pub fn distrust_uploads(&mut self) {
        for nas in self.members.iter_mut().filter(|member| member.name == NAS) {
            nas.backup.iter_mut().chain([&mut nas.disk]).for_each(|disk| disk.notes.clear());
        }
    }
}

pub fn write_note(house: &mut House, who: Who) {
    if house.wants(CHECK) && house.model.members[who].name != NAS {
        let note = format!("note{}", house.story.len());
        house.say(who, &format!("writes {note}"));
        house.devices[who].change(PRIVATE, &note, Some(&note), house.clock.now());
        house.model.members[who].disk.notes.insert(note);
    }
}

/// Members must have their notes as files, and the NAS must yield its notes to a recovery.
pub fn notes(house: &House, who: Who) -> Complaints {
    let (member, device) = (&house.model.members[who], &house.devices[who]);
    if member.disk.notes.is_empty() {
        return Vec::new();
    }
    let found =
        if member.name == NAS { device.recover(PRIVATE) } else { Ok(device.files(PRIVATE)) };
    let missing = |found: BTreeMap<String, String>| {
        assert!(found.iter().all(|(name, text)| name == text), "{} has {found:?}", house.name(who));
        let notes = member.disk.notes.iter().filter(|note| !found.contains_key(*note));
        notes.map(|note| format!("lacks {note}")).collect()
    };
    found.map_or_else(|why| vec![why], missing)
}
