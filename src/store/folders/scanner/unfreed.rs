//! Counts the files in paths that were excluded to free space. No other device gets them.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use kith_folders::filter::is_rules_file;
use kith_folders::safety::Safety;
use kith_folders::scan::Scope;
use kith_folders::status::PATHS_SHOWN;
use kith_os::Meta;
use kith_text::typed::{composed, decomposed};

use super::Scanner;
use crate::database::DbError;
use crate::folders::walk::{Tolerance, Walk};

impl Scanner<'_> {
    pub(super) fn count_unfreed(&self, scope: &Scope) -> Result<(), DbError> {
        let site = self.site();
        let rules = {
            let selection = &site.options.lock().selection;
            site.unfreed.lock().retain(|rule, _| selection.excluded.contains(rule));
            match scope {
                Scope::Full { .. } => selection.excluded.clone(),
                Scope::Paths(targets) => targets
                    .iter()
                    .filter_map(|one| selection.excluded.get(selection.rule(&one.path).0))
                    .cloned()
                    .collect(),
                _ => BTreeSet::new(),
            }
        };
        for rule in rules {
            let forms = self
                .frees_space(&rule)?
                .then(|| BTreeSet::from([rule.clone(), composed(&rule), decomposed(&rule)]));
            // Some disks find a file under each form, so they must not be added up.
            let files = forms
                .iter()
                .flatten()
                .map(|form| self.files_in(form))
                .max_by_key(|files| files.only_here);
            site.unfreed.lock().insert(rule, files.unwrap_or_default());
        }
        Ok(())
    }

    /// An exclusion of version 0.5 did, if its first synced file is gone.
    fn frees_space(&self, rule: &str) -> Result<bool, DbError> {
        let site = self.site();
        if let Some(known) = site.options.lock().frees_space.get(rule) {
            return Ok(*known);
        }
        let mut first = None;
        site.tables().visit_parked(&site.id, rule, "", |path, entry| {
            first = (entry.kind.has_content() && !is_rules_file(path)).then(|| path.to_owned());
            if first.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(first.is_some_and(|path| matches!(self.root.locate(&path), Ok(None))))
    }

    /// A directory that cannot be read counts as one file of unknown age.
    fn files_in(&self, rule: &str) -> Safety {
        let filter = &self.root.conditions.filter;
        let mut files = Safety::default();
        let mut count = |path: &str, meta: Option<&Meta>| {
            if filter.selection.rule(path).0 == rule
                && !is_rules_file(path)
                && !filter.is_litter(path)
                && !filter.rules_out(path, meta.is_none())
            {
                let changed_ms =
                    meta.map(|meta| meta.changed.0.max(0).cast_unsigned().saturating_mul(1_000));
                files.only_here += 1;
                files.only_here_since_ms =
                    files.only_here_since_ms.into_iter().chain(changed_ms).min();
                if files.only_here_paths.len() < PATHS_SHOWN {
                    files.only_here_paths.push(path.to_owned());
                }
            }
        };
        let walk = Walk::new(&self.root, usize::MAX).with(Tolerance::All);
        let walked = walk.run(rule, &mut |path, meta| {
            if meta.is_file() || meta.is_link() {
                count(path, Some(meta));
            }
            Ok(())
        });
        if let Some(path) = walk.into_unread().or(walked.err().map(|_| rule.to_owned())) {
            count(&path, None);
        }
        files
    }
}
