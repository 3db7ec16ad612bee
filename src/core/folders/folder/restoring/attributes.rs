//! Chooses the attributes that a restore puts back. Only backups have any.

use std::collections::BTreeMap;

use crate::attributes::{Attributes, Twins, WantedAttributes, parent};
use crate::folder::FolderView;
use crate::index::{FolderPath, Seen, is_within};
use crate::replica::attribute_history::{AttributeHistory, NOW};
use crate::restore::plan::RestorePlan;
use crate::restore::{RestoreOptions, Select};

/// The attributes that a replica has listed.
#[derive(Debug)]
pub(super) struct Listed {
    pub history: AttributeHistory,
    /// The moment that the time of the restore means, if it has one.
    pub moment: Option<u64>,
}

impl Listed {
    /// What to put back once the files of a plan are there, in that order.
    pub fn choose(
        &self,
        folder: &FolderView,
        scope: &str,
        options: &RestoreOptions,
        plan: &RestorePlan,
    ) -> Vec<WantedAttributes> {
        let Listed { history, moment } = self;
        let is_copy = options.to.is_some();
        // The files that stay as they are keep their attributes, unless those were recorded here.
        let whole = moment.filter(|_| is_copy || history.recorder == Some(*folder.me));
        let mut files = Vec::new();
        let mut twins = Twins::default();
        let mut others = BTreeMap::new();
        let mut add_file = |path: &FolderPath, version: Seen, moment: u64, is_new: bool| {
            let own = Attributes::of_file(path, &version.kind, |path| history.at(path, moment));
            if let Some(attributes) = own.filter(|_| version.kind.has_content()) {
                let twin = twins.of(path, &attributes, &version).filter(|_| is_new);
                files.push(WantedAttributes {
                    path: path.clone(),
                    attributes,
                    version: Some(version),
                    twin,
                });
            }
        };
        // These come first, so that a restored file becomes a name of one that is still there.
        for (path, version) in moment.iter().flat_map(|moment| history.versions_at(*moment)) {
            if let Some(moment) = whole.filter(|_| !is_copy && !plan.items.contains_key(path))
                && folder.index.get(path).is_some_and(|row| row.seen() == *version)
            {
                add_file(&path.into(), version.clone(), moment, false);
            }
        }
        for (path, restored) in &plan.items {
            let version = Seen { kind: restored.kind.clone(), modified_ns: restored.modified_ns };
            let Some(moment) = history.moment_of(path, &version, *moment) else { continue };
            let is_missing = |directory: &&str| {
                is_copy
                    || !directory.is_empty()
                        && !folder.index.has_below(directory)
                        && folder.index.get(directory).is_none_or(|row| !row.kind().is_live())
            };
            let first = if version.kind.has_content() { parent(path) } else { Some(&**path) };
            for directory in
                std::iter::successors(first, |path| parent(path)).take_while(is_missing)
            {
                let own = || history.at(directory, moment).filter(Attributes::is_directory);
                others.entry(directory).or_insert_with(own);
            }
            add_file(path, version, moment, true);
        }
        for (path, last) in history.last_of_all().filter(|(path, _)| is_within(path, scope)) {
            let own = match (whole, options.select) {
                (Some(moment), _) => {
                    history.at(path, moment).filter(|own| own.is_directory() || own.is_special())
                }
                // Members have no pipes, so none is missing there.
                (None, Select::Previous)
                    if last.is_special() && (is_copy || history.recorder == Some(*folder.me)) =>
                {
                    let is_deleted = history.at(path, NOW).is_none()
                        || parent(path).is_some_and(|it| others.contains_key(it));
                    is_deleted.then(|| last.clone())
                }
                (None, _) => None,
            };
            if let Some(own) =
                own.filter(|own| path.is_empty() || folder.keeps(path, own.is_directory()))
            {
                others.insert(path, Some(own));
            }
        }
        let others = others.into_iter().rev().filter_map(|(path, attributes)| {
            Some(WantedAttributes {
                path: path.into(),
                attributes: attributes?,
                version: None,
                twin: None,
            })
        });
        files.extend(others);
        if is_copy {
            // The target directory is the user's own.
            files.retain(|one| is_within(&one.path, scope) && !plan.relative(&one.path).is_empty());
            for WantedAttributes { path, twin, .. } in &mut files {
                [path].into_iter().chain(twin).for_each(|path| *path = plan.relative(path).into());
            }
        }
        files
    }
}
