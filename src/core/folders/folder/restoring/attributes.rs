//! Chooses the attributes that a restore puts back. Only backups have any.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::attributes::{Attributes, Twins, WantedAttributes, WantedList, parent};
use crate::folder::FolderView;
use crate::index::{FolderPath, Seen, is_within};
use crate::replica::attribute_history::{AttributeHistory, NOW};
use crate::replica::job::ReplicaHistory;
use crate::replica::timeline::Timeline;
use crate::restore::plan::RestorePlan;
use crate::restore::{FileVersion, PathSet, RestoreOptions, Select};

/// The attributes that a replica has listed.
#[derive(Debug)]
pub(super) struct Listed {
    pub history: Arc<ReplicaHistory>,
    /// The moment that the time of the restore means, if it has one.
    pub moment: Option<u64>,
}

impl Listed {
    /// What to put back once the files of a plan are there.
    pub fn choose(
        &self,
        folder: &FolderView,
        paths: &PathSet,
        options: &RestoreOptions,
        plan: &RestorePlan,
    ) -> WantedList {
        let is_copy = options.to.is_some();
        let ReplicaHistory { attributes: history, timeline, .. } = &*self.history;
        let mut choice = Choice {
            history,
            timeline,
            folder,
            paths,
            plan,
            is_copy,
            names: history.names_by_inode(),
            twins: Twins::default(),
            wanted: WantedList::default(),
            others: BTreeMap::new(),
            existing: BTreeMap::new(),
        };
        plan.items
            .iter()
            .for_each(|(path, version)| choice.add_restored(path, version, self.moment));
        // What is on another member keeps that member's attributes, and a member has no pipes.
        if is_copy || history.recorder == Some(*folder.me) {
            match self.moment {
                Some(moment) => choice.add_unchanged(moment),
                None if options.select == Select::Previous => choice.add_deleted_specials(),
                None => {}
            }
        }
        choice.finish()
    }
}

struct Choice<'a> {
    history: &'a AttributeHistory,
    timeline: &'a Timeline,
    folder: &'a FolderView<'a>,
    paths: &'a PathSet,
    plan: &'a RestorePlan,
    is_copy: bool,
    /// The paths that each inode has ever had.
    names: BTreeMap<u64, BTreeSet<&'a str>>,
    twins: Twins,
    wanted: WantedList,
    /// Directories, pipes and device nodes, each with the moment of its attributes.
    others: BTreeMap<&'a str, (u64, Attributes)>,
    /// Whether a directory exists. For a deleted one, the index reads all rows below it.
    existing: BTreeMap<&'a str, bool>,
}

impl<'a> Choice<'a> {
    /// Whether the folder has this version at a path, and keeps it.
    fn stays(&self, path: &str, version: &Seen) -> bool {
        !self.is_copy
            && !self.plan.items.contains_key(path)
            && self.folder.index.get(path).is_some_and(|row| row.seen() == *version)
    }

    fn add_file(&mut self, path: &FolderPath, version: Seen, moment: u64, is_new: bool) {
        let own = Attributes::of_file(path, &version.kind, |path| self.history.at(path, moment));
        let Some(attributes) = own else { return };
        // A name that is still there goes first, because it may be in use.
        let names = attributes.inode().and_then(|inode| self.names.get(&inode));
        let survivor = names.into_iter().flatten().find(|other| {
            self.history.at(other, moment).is_some_and(|it| it.inode() == attributes.inode())
                && self.stays(other, &version)
        });
        let twin = match survivor {
            Some(survivor) => (**survivor != **path).then(|| (*survivor).into()),
            None => self.twins.of(path, &attributes, &version),
        };
        let (path, version) = (path.clone(), Some(version));
        if let Some(file) =
            self.placed(WantedAttributes { path, attributes, version, twin, is_new })
        {
            self.wanted.add_file(&file);
        }
    }

    /// The same with the paths of the target directory, if there is one. That directory is the
    /// user's own, and gets no attributes.
    fn placed(&self, mut wanted: WantedAttributes) -> Option<WantedAttributes> {
        if !self.is_copy {
            return Some(wanted);
        }
        let is_in_scope = is_within(&wanted.path, self.paths.top());
        for path in [&mut wanted.path].into_iter().chain(&mut wanted.twin) {
            *path = self.plan.relative(path).into();
        }
        (is_in_scope && !wanted.path.is_empty()).then_some(wanted)
    }

    fn exists(&mut self, directory: &'a str) -> bool {
        let index = self.folder.index;
        *self.existing.entry(directory).or_insert_with(|| {
            directory.is_empty()
                || index.has_below(directory)
                || index.get(directory).is_some_and(|row| row.kind().is_live())
        })
    }

    /// Adds a path of the plan, and the directories that are made for it.
    fn add_restored(&mut self, path: &'a FolderPath, restored: &FileVersion, at: Option<u64>) {
        let version = Seen { kind: restored.kind.clone(), modified_ns: restored.modified_ns };
        let Some(moment) = self.timeline.moment_of(path, &version, at) else { return };
        let first = if version.kind.has_content() { parent(path) } else { Some(&**path) };
        for directory in std::iter::successors(first, |path| parent(path)) {
            if !self.is_copy && self.exists(directory) {
                break;
            }
            let own = self.history.at(directory, moment).filter(Attributes::is_directory);
            own.into_iter().for_each(|own| self.add_directory(directory, moment, own));
        }
        self.add_file(path, version, moment, true);
    }

    /// Of the states of a directory at several deletions, the last one counts. But the deletions
    /// themselves have changed its time.
    fn add_directory(&mut self, path: &'a str, moment: u64, own: Attributes) {
        let is_better = self.others.get(path).is_none_or(|(known_at, known)| {
            if known.is_like(&own) { moment < *known_at } else { moment > *known_at }
        });
        if is_better {
            self.others.insert(path, (moment, own));
        }
    }

    /// Adds all else that existed at a moment.
    fn add_unchanged(&mut self, moment: u64) {
        let paths = self.paths;
        for (path, version) in self.timeline.versions_at(moment) {
            if paths.covers(&path) && self.stays(&path, &version) {
                self.add_file(&path.into(), version, moment, false);
            }
        }
        for (path, _) in self.history.last_of_all().filter(|(path, _)| paths.covers(path)) {
            let own = self.history.at(path, moment);
            let own = own.filter(|own| own.is_directory() || own.is_special());
            self.others.extend(own.map(|own| (path, (moment, own))));
        }
    }

    fn add_deleted_specials(&mut self) {
        let (all, paths) = (self.history.last_of_all(), self.paths);
        for (path, last) in all.filter(|(path, last)| last.is_special() && paths.covers(path)) {
            let has_lost_its_directory =
                parent(path).is_some_and(|it| self.others.contains_key(it));
            if self.history.at(path, NOW).is_none() || has_lost_its_directory {
                self.others.insert(path, (NOW, last.clone()));
            }
        }
    }

    fn finish(mut self) -> WantedList {
        for (path, (_, attributes)) in std::mem::take(&mut self.others).into_iter().rev() {
            if path.is_empty() || self.folder.keeps(path, attributes.is_directory()) {
                let (path, version, twin) = (path.into(), None, None);
                let other = WantedAttributes { path, attributes, version, twin, is_new: false };
                self.wanted.others.extend(self.placed(other));
            }
        }
        self.wanted
    }
}
