//! A replica gets a shared file only if the user names it with `--plain`.

use std::fs;

use super::replicated;
use crate::folders::sharing::assert_refused;

#[test]
#[ignore = "full: slow"]
fn a_replica_gets_a_file_only_on_purpose_also_after_a_restart() {
    let [mut desk, vps, lap] = replicated(["desk", "vps", "lap"], &[]);
    desk.sh("echo for all > public; echo for one > private");
    let ticket = desk.node().tell(&["share", "public"]);
    desk.stop();
    desk.start();
    lap.node().tell(&["get", ticket.trim(), "--out", "got"]);
    assert_eq!(
        vps.node().ask(&["get", ticket.trim(), "--out", "got", "--timeout", "3"]).code,
        Some(4)
    );
    assert_refused(desk.node().ask(&["send", "public", "--to", "vps", "--plain"]), "is public");

    assert_refused(desk.node().ask(&["send", "private", "--to", "vps"]), "--plain");
    desk.node().tell(&["send", "private", "--to", "vps", "--plain"]);
    crate::common::wait_until("the replica has the file", || {
        vps.node().ask(&["receive", "--out", "."]);
        fs::read(vps.at("private")).is_ok_and(|text| text == b"for one\n")
    });
}
