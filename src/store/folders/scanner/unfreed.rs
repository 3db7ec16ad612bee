//! Counts the files in paths that were excluded to free space. No other device gets them.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use super::Scanner;
use crate::folders::filter::is_rules_file;
use crate::folders::safety::Safety;
use crate::folders::scan::Scope;
use crate::folders::status::PATHS_SHOWN;
use crate::store::database::DbError;
use crate::store::folders::site::locked;
use crate::store::folders::walk::Walk;

impl Scanner<'_> {
    pub(super) fn count_unfreed(&self, scope: &Scope) -> Result<(), DbError> {
        let site = self.site();
        let rules = {
            let selection = &locked(&site.options).selection;
            locked(&site.unfreed).retain(|rule, _| selection.excluded.contains(rule));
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
            let files =
                if self.frees_space(&rule)? { self.files_in(&rule) } else { Safety::default() };
            locked(&site.unfreed).insert(rule, files);
        }
        Ok(())
    }

    /// An exclusion of version 0.5 did, if its first synced file is gone.
    fn frees_space(&self, rule: &str) -> Result<bool, DbError> {
        let site = self.site();
        if let Some(known) = locked(&site.options).frees_space.get(rule) {
            return Ok(*known);
        }
        let mut first = None;
        site.tables().visit_parked(&site.id, rule, "", |path, entry| {
            first = (entry.kind.has_content() && !is_rules_file(path)).then(|| path.to_owned());
            if first.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(first.is_some_and(|path| matches!(self.root.locate(&path), Ok(None))))
    }

    fn files_in(&self, rule: &str) -> Safety {
        let filter = &self.root.conditions.filter;
        let mut files = Safety::default();
        let walked = Walk::new(&self.root, usize::MAX).tolerant().run(rule, &mut |path, meta| {
            if (meta.is_file() || meta.is_link())
                && filter.selection.rule(path).0 == rule
                && !is_rules_file(path)
                && !filter.is_litter(path)
                && !filter.rules_out(path, false)
            {
                let changed_ms = meta.changed.0.max(0).cast_unsigned().saturating_mul(1_000);
                files.only_here += 1;
                files.only_here_since_ms =
                    files.only_here_since_ms.into_iter().chain([changed_ms]).min();
                if files.only_here_paths.len() < PATHS_SHOWN {
                    files.only_here_paths.push(path.to_owned());
                }
            }
            Ok(())
        });
        if let Err(error) = walked {
            log::warn!("cannot count the files in {}: {error}", self.site().path(rule).display());
        }
        files
    }
}
