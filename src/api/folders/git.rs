//! Explains conflicts among git's own files. PURE.

use kith_folders::git::{Class, GitFile};
use kith_folders::winner_of;
use kith_text::in_shell;

use super::NoticeKind;
use super::notices::FolderNotice;

/// The copies of the reference and of its log can have different names, and come from different
/// devices. So this stores the ids of both, although one may then be listed twice.
const SAVE_STASHES: &str = "git stash list may lack the stashes of one device. On one device, \
    run this in the repository, which adds them and may list one twice: (set -e; \
    log=$(git rev-parse --git-path logs/refs/stash); \
    refs=$(git for-each-ref --format='%(refname)' 'refs/stash.conflict-*'); \
    listed=$(git stash list --format=%H); \
    for id in $refs $(cut -d' ' -f2 \"$log\".conflict-* | grep -vxF \"$listed\"); \
    do git stash store -m \"$(git log -1 --format=%s $id)\" $id; done; \
    rm -f \"$log\".conflict-*; for ref in $refs; do git update-ref -d $ref; done)";

/// The advice about withheld paths in a folder that follows git's rules.
pub(super) const WITHHELD_IN_GIT: &str = "if git tracks such a path, you can get the shared file \
    instead: move yours out of the folder before you include the path";

/// The notice about the conflict copy of a reference or an index.
pub(super) fn diverged(copy: &str) -> Option<FolderNotice> {
    let file = GitFile::presumed(copy)?;
    let name = file.branch().unwrap_or(file.name);
    let original = winner_of(name)?;
    let advice = if file.branch().is_some() && file.is_in_bare() {
        "fetch it in a clone, merge it there and push; then remove it with git push --delete"
    } else if file.branch().is_some() {
        &merge(&original, name)
    } else if file.is_stash() {
        SAVE_STASHES
    } else if name.starts_with("refs/") {
        "look at it with git show, and delete it with git update-ref -d"
    } else if file.is_in_bare() {
        "choose the default branch with git symbolic-ref HEAD, and delete that file"
    } else if name.starts_with("HEAD") {
        "move any file that is kept private out of the work tree; run git read-tree with the \
         branch that you want and git stash; then switch to it, and delete that file"
    } else {
        "run git reset, or the next commit may undo another one; then delete that file"
    };
    let repository = if file.repository.is_empty() { "the folder" } else { file.repository };
    let text =
        format!("two devices have changed {original} in {repository}; one side is now {name}");
    Some(notice(text, advice.into()))
}

/// How to merge two sides of a branch. Whatever is checked out, the work tree may have the files of
/// both. `git stash -u` would clear it too, but put private files into the repository.
fn merge(original: &str, other: &str) -> String {
    let (original, other) = (in_shell(original), in_shell(other));
    format!(
        "the work tree may have the files of both. On one device, move any file that is kept \
         private out of it, and run this, which leaves uncommitted edits in the stash: \
         git read-tree {original} {other} && git stash && git switch {original} && \
         git merge {other} && git branch -d {other}"
    )
}

/// The notice about a reference whose repository is not at its path any more.
pub(super) fn stranded(path: &str) -> Option<FolderNotice> {
    let file = GitFile::presumed(path)?;
    let change = match file.class {
        Class::TableList => "was changed".to_owned(),
        _ => format!("got a commit on {}", file.branch().unwrap_or(file.name)),
    };
    let text = format!("{} {change} while another device renamed or deleted it", file.repository);
    let find = if file.class == Class::TableList {
        "each new commit that git fsck --lost-found lists".to_owned()
    } else {
        format!("the id in {path}, or else in the old packed-refs")
    };
    let advice = format!(
        "copy its objects directory into the renamed or restored repository, and run git branch \
         saved there with {find}; move your other files there, and delete the old directory"
    );
    Some(notice(text, advice))
}

fn notice(text: String, advice: String) -> FolderNotice {
    FolderNotice {
        kind: NoticeKind::Diverged,
        problem: false,
        text,
        advice: Some(advice),
        fixes: Vec::new(),
    }
}
