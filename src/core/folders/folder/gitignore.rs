//! Lets all members agree on whether git's rules apply. Otherwise each new device would send the
//! files that the others keep private.
//!
//! The disk's filter says what applies here, and the state says since when.

use kith_mesh::NodeId;

use super::{Folder, Turn};
use crate::event::Effect;
use crate::frame::FolderFrame;
use crate::state::GitignoreChoice;

/// How far this device has followed the latest choice of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Following {
    #[default]
    Done,
    /// The disk has yet to take it.
    Asked(GitignoreChoice),
    /// A scan has yet to read the rules.
    Reading,
}

impl Folder {
    pub(super) fn tell_gitignore(&self, peer: NodeId, turn: &mut Turn) {
        let choice = self.state.named.gitignore;
        if choice != GitignoreChoice::default() && self.view().writes() {
            let frame = FolderFrame::Gitignore { folder: self.id, choice };
            turn.out.push(Effect::Send { peer, frame });
        }
    }

    pub fn member_chose(&mut self, peer: &NodeId, choice: GitignoreChoice, turn: &mut Turn) {
        let latest = match self.following {
            // The same choice is tried again, in case the disk has failed.
            Following::Asked(asked) => choice >= asked,
            _ => choice > self.state.named.gitignore,
        };
        if latest && self.members.contains_key(peer) && self.view().may_write(peer) {
            self.following = Following::Asked(choice);
            turn.out.push(Effect::FollowGitignore { folder: self.id, applies: choice.applies });
            self.follow_gitignore(turn);
        }
    }

    /// Follows the filter. Unless a member has asked for it, a change is the user's.
    pub(super) fn follow_gitignore(&mut self, turn: &mut Turn) {
        let Some(conditions) = &self.conditions else { return };
        let (applies, known) = (conditions.filter.ignoring.gitignore, self.state.named.gitignore);
        self.state.named.gitignore = match self.following {
            Following::Asked(asked) if asked.applies == applies => {
                self.following = Following::Reading;
                asked
            }
            _ if applies == known.applies => return,
            // The choice must hold even if the last one came from a clock that is ahead.
            _ => {
                GitignoreChoice { at_ms: turn.unix_ms.max(known.at_ms.saturating_add(1)), applies }
            }
        };
        self.save_at = Some(turn.now);
        self.contacts.news.own = true;
        self.members.keys().for_each(|peer| self.tell_gitignore(*peer, turn));
    }

    /// Whether entries must wait, because git's rules may cover them.
    pub(super) fn awaits_gitignore(&mut self) -> bool {
        if self.following == Following::Reading && !self.schedule.is_reading_all() {
            self.following = Following::Done;
        }
        self.following != Following::Done
    }
}
