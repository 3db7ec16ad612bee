//! Git repositories that travel only through a replica.

use super::{address, replicated, try_recover, visit};
use crate::folders::git::git;

#[test]
#[ignore = "system: needs git"]
fn system_packed_references_are_backed_up_and_the_same_pull_leaves_no_copy() {
    let [mut desk, vps, mut lap] = replicated(["desk", "vps", "lap"], &[]);
    git(
        &desk,
        "(git init -qb main ../../origin; cd ../../origin; save first; git tag v1; git tag v2)
         git clone -q --no-local ../../origin .; git gc -q; cd ../../origin; save second",
    );
    lap.join(&desk, &[]);
    desk.wait_for(&[&lap, &vps]);
    visit(&lap, &vps);
    lap.stop();
    git(&desk, "git pull -q; git tag -d v1; git gc -q");
    visit(&desk, &vps);
    desk.stop();
    git(&lap, "git pull -q; git pack-refs --all");
    lap.start();
    visit(&lap, &vps);
    visit(&lap, &vps);
    assert_eq!(try_recover(&desk, &address(&vps), &[]).code, Some(0));
    let check =
        "git fsck >&2; find . -name '*.conflict-*'; git tag; git log --format=%s origin/main";
    assert_eq!(git(&lap, check), "v2\nsecond\nfirst\n");
    assert_eq!(git(&desk, &format!("cd ../../recovered/code; {check}")), "v2\nsecond\nfirst\n");
}
