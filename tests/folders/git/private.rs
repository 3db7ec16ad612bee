//! Git is no way out for a private file.

use super::{git, repository};
use crate::folders::machine::{Machine, mentions, running, share, sync};

/// The desk's `.env` is private, because the laptop has replaced its rule with this line.
fn withheld_by(line: &str) -> [Machine; 2] {
    let [desk, lap] = repository("; echo .env >.gitignore; git add .; save rules; echo hush >.env");
    git(&lap, &format!("echo '{line}' >.gitignore"));
    desk.until("it is kept private", |status| mentions(&status["withheld"], ".env"));
    sync(&[&desk, &lap]);
    [desk, lap]
}

fn has_secret(machine: &Machine) -> bool {
    git(machine, "git cat-file --batch-all-objects --batch | grep -ac hush || true") != "0\n"
}

#[test]
#[ignore = "system: needs git"]
fn system_git_goes_on_ignoring_a_private_file_on_its_device_only() {
    let [desk, lap] = withheld_by("*.o");
    let is_ignored = |machine| git(machine, "git check-ignore .env || true") == ".env\n";
    desk.until("git ignores it", |_| is_ignored(&desk));
    git(&desk, "echo '*.desk' >>.git/info/exclude");
    lap.until_has("code/.git/info/exclude", "*.desk\n");
    git(&lap, "echo '*.lap' >>.git/info/exclude");
    sync(&[&lap, &desk]);
    desk.until("git still does", |_| is_ignored(&desk));
    assert_eq!(git(&desk, "git check-ignore a.lap; git add -A; git ls-files .env"), "a.lap\n");
    assert_eq!(desk.sh("grep -rl 'kith keeps' notes"), "notes/code/.git/info/exclude\n");
    desk.folder(&["include", "notes/code/.env"]);
    lap.until_has("code/.env", "hush\n");
    desk.until("git lists it", |_| !is_ignored(&desk));
}

#[test]
#[ignore = "system: needs git"]
fn system_a_repository_that_has_stored_a_private_file_waits_until_the_user_decides() {
    for is_packed in [false, true] {
        let [mut desk, lap] = withheld_by("!.env");
        desk.stop();
        git(
            &desk,
            &format!(
                "git add -A; git commit -qm all; {}",
                if is_packed { "git gc -q" } else { "" }
            ),
        );
        desk.start();
        desk.until("it says so", |status| mentions(status, "git has stored a private file"));
        desk.stop();
        git(&desk, "echo changed >.env; git repack -qad");
        desk.start();
        desk.until("it says so again", |status| mentions(status, "git has stored a private file"));
        assert!(!has_secret(&lap));
        assert_eq!(git(&lap, "git fsck --no-reflogs >&2; git log -1 --format=%s"), "first\n");
        git(
            &desk,
            "git reset -q HEAD~; git reflog expire --expire-unreachable=now --all; git gc -q --prune=now; save next",
        );
        desk.until("it is quiet", |status| !mentions(status, "git has stored"));
        sync(&[&desk, &lap]);
        assert!(!has_secret(&lap));
        assert_eq!(git(&lap, "git fsck >&2; git log -1 --format=%s"), "next\n");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_a_tracked_file_is_no_litter_also_without_gits_rules() {
    let [desk, lap] = running(["desk", "lap"]);
    git(&desk, "git init -q; save Thumbs.db; echo litter >.DS_Store");
    share(&[&desk, &lap]);
    git(&desk, "save desktop.ini");
    lap.until_has("code/desktop.ini", "desktop.ini\n");
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, "git status -s"), "");
}
