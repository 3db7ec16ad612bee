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
    let done = vps.node().ask(&["get", ticket.trim(), "--out", "got", "--timeout", "3"]);
    assert_eq!(done.code, Some(4));
    let said = || vps.node().ask(&["get", ticket.trim(), "--out", "got", "--timeout", "1"]).stderr;
    crate::common::wait_or_say("it is told", || said().contains("sent to it with --plain"), said);
    assert_refused(desk.node().ask(&["send", "public", "--to", "vps", "--plain"]), "is public");

    assert_refused(desk.node().ask(&["send", "private", "--to", "vps"]), "--plain");
    assert_refused(desk.node().ask(&["send", "private", "--to", "lap,vps"]), "nothing was sent");
    assert_eq!(desk.node().json("transfers")["sent"], serde_json::json!([]));
    desk.node().tell(&["send", "private", "--to", "vps", "--plain"]);
    crate::common::wait_until("the replica has the file", || {
        vps.node().ask(&["receive", "--out", "."]);
        fs::read(vps.at("private")).is_ok_and(|text| text == b"for one\n")
    });
}
