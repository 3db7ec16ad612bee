//! Which local changes wait for the user.

use crate::cause::Cause;
use crate::folder::FolderView;
use crate::folder::wants::Origin;
use crate::index::{FolderPath, is_within};
use crate::state::Restriction;
use crate::status::{HeldDirectory, HoldReason, PATHS_SHOWN};

impl<'a> FolderView<'a> {
    /// Whether an unpublished change is in an unverified directory.
    pub fn has_unverified_changes(&self) -> bool {
        !self.receive_only
            && self.unverified().any(|hold| self.has_local_changes_within(&hold.path))
    }

    pub fn has_local_changes_within(&self, directory: &str) -> bool {
        let local_changes = self.index.local_changes();
        let prefix = FolderPath::from(if directory.is_empty() {
            String::new()
        } else {
            format!("{directory}/")
        });
        local_changes.contains(directory)
            || local_changes.range(prefix..).next().is_some_and(|path| is_within(path, directory))
    }

    pub fn unverified(&self) -> impl Iterator<Item = &'a HeldDirectory> + use<'a> {
        self.conditions.into_iter().flat_map(|conditions| &conditions.unverified)
    }

    /// Whether what is at a path is no evidence of a deliberate change.
    pub fn is_unverified(&self, path: &str) -> bool {
        self.unverified().any(|hold| is_within(path, &hold.path))
    }

    /// Whether an unpublished change at this path waits for the user.
    pub fn is_held(&self, path: &str) -> bool {
        self.why_held(path).is_some()
    }

    /// The most specific cause comes first, because it has its own remedy.
    pub fn why_held(&self, path: &str) -> Option<Cause> {
        if self.damage.has(path) {
            Some(Cause::Damaged)
        } else if self.receive_only {
            Some(Cause::ReceiveOnly)
        } else if self.is_unverified(path) {
            Some(Cause::Unverified)
        } else if self.state.named.restriction != Restriction::None {
            Some(Cause::Restricted)
        } else {
            self.state.awaiting_confirmation.then_some(Cause::MassChange)
        }
    }

    /// Whether the file system of a path is missing.
    pub fn is_unmounted(&self, path: &str) -> bool {
        self.unverified()
            .any(|one| one.reason == HoldReason::Unmounted && is_within(path, &one.path))
    }

    pub fn is_reverting(&self, path: &str) -> bool {
        self.wants.get(path).is_some_and(|want| want.origin == Origin::Revert)
    }

    /// Why local changes wait for the user.
    pub fn holds(&self) -> Vec<HeldDirectory> {
        // If nobody delivers what a revert asks for, the user must decide again.
        let open = self.index.local_changes().len() > self.wants.reverting()
            || self.wants.errors().take(PATHS_SHOWN).any(|(path, _)| self.is_reverting(path));
        let undecided = !self.receive_only && open;
        let holding = |hold: &&HeldDirectory| {
            hold.reason == HoldReason::Unmounted
                || undecided && self.has_local_changes_within(&hold.path)
        };
        let of_all = match self.state.named.restriction {
            Restriction::Lifted => Some(HoldReason::Restricted),
            _ => self.state.awaiting_confirmation.then_some(HoldReason::MassChange),
        };
        let of_all = of_all.filter(|_| undecided);
        self.unverified()
            .filter(holding)
            .cloned()
            .chain(of_all.map(|reason| HeldDirectory { path: String::new(), reason }))
            .chain(self.damage.holds())
            .collect()
    }
}
