//! A typed path means what the user meant, and `folder why` says where it stands.

use serde_json::json;

use crate::common::wait_until;
use crate::folders::browsing::on_demand;
use crate::folders::machine::{Machine, names, share, sharing, stopped, sync};
use crate::folders::sharing::assert_refused;

#[track_caller]
fn assert_why(machine: &Machine, path: &str, reason: &str, text: &str) {
    let path = format!("notes/{path}");
    // Another change may be announced between the two answers.
    wait_until(&format!("{path} is {reason}, and the text says {text:?}"), || {
        machine.folder_json(&["why", &path])["reason"] == reason
            && machine.folder(&["why", &path]).contains(text)
    });
}

#[test]
#[ignore = "full: slow"]
fn names_are_found_in_any_form_and_patterns_match_files_that_are_not_here() {
    const BOOK: &str = "Bu\u{308}cher/one";
    let files: [(_, &[u8]); 4] =
        [(BOOK, b"book"), ("Videos/a.mkv", b"a"), ("Videos/x/b.mkv", b"b"), ("Videos/c", b"c")];
    let [mut nas, lap] = on_demand(["nas", "lap"], &files);
    assert_eq!(lap.folder(&["cat", "notes/Bücher/one"]), "book");
    assert!(lap.folder(&["ls", "notes/Bücher"]).contains("one"));
    assert_refused(lap.try_folder(&["cat", "notes/videos/c"]), "Videos/c");
    lap.folder(&["include", "notes/**/*.mkv", "notes/Bücher"]);
    sync(&[&nas, &lap]);
    assert_eq!(names(&lap.files()), [BOOK, "Videos/a.mkv", "Videos/x/b.mkv"]);
    nas.sh("rm notes/B*/one");
    sync(&[&nas, &lap]);
    lap.folder(&["restore", "notes/Bücher/o*"]);
    assert_eq!(lap.read(BOOK).as_deref(), Some("book"));

    assert_refused(lap.try_folder(&["exclude", "notes/*.env"]), ".kithignore");
    let done =
        lap.try_folder(&["exclude", "notes/videos", "notes/Bücher/future", "notes/Videos/c"]);
    assert!(done.code == Some(0) && done.stderr.contains("there is Videos"), "{done:?}");
    lap.folder(&["exclude", "notes/Videos"]);
    assert_eq!(
        lap.status()["excluded"],
        json!(["Bu\u{308}cher/future", "Videos", "Videos/c", "videos"])
    );
    assert_eq!(lap.status()["included"], json!(["Bu\u{308}cher"]));
    nas.stop();
    assert_refused(lap.try_folder(&["include", "notes/*.jpg"]), "nothing within reach");
}

#[test]
#[ignore = "full: slow"]
fn several_paths_are_one_change_of_the_rules() {
    let [_nas, lap] = on_demand(["nas", "lap"], &[("d/a", b"a")]);
    let paths = Vec::from_iter((0..4_097).map(|n| format!("notes/d/{n}")));
    let args = Vec::from_iter(["include"].into_iter().chain(paths.iter().map(|path| &**path)));
    assert_refused(lap.try_folder(&args), "the limit of 4096");
    assert_eq!(lap.status()["included"], json!([]));
    lap.folder(&[&args[..], &["notes/d"]].concat());
    assert_eq!(lap.status()["included"], json!(["d"]));
}

#[test]
#[ignore = "full: slow"]
fn why_gives_each_reason_and_the_debug_log_each_decision() {
    let [mut nas, mut lap] = stopped(["nas", "lap"]);
    lap.env.push(("RUST_LOG", "debug".into()));
    lap.drop_privileges();
    nas.start();
    lap.start();
    for (path, text) in
        [("d/.kithignore", "# logs\n*.log\n"), ("diary", "confession"), ("big", "b"), ("old", "o")]
    {
        lap.write(path, text);
    }
    share(&[&nas, &lap]);
    lap.folder(&["free", "notes/big"]);
    lap.folder(&["exclude", "notes/own"]);
    lap.sh("rm notes/old; touch locked; chmod 0 locked; mv locked notes/d");
    assert_why(&lap, "diary", "synced", "confirmed by nas");
    assert_why(&lap, "d/a.log", "ignored", "line 2 of d/.kithignore: *.log");
    assert_why(&lap, "d", "unreadable", "d/locked");
    assert_refused(lap.try_folder(&["free", "notes/d"]), "1 file must stay");
    assert_why(&lap, "big", "on_demand", "folder include");
    assert_why(&nas, "big", "only_here", "not kept by lap");
    assert_why(&nas, "big", "only_here", "folder why PATH on lap");
    assert_why(&nas, "", "only_here", "because of big");
    assert_why(&lap, "own/a", "excluded", "because of own");
    assert_why(&nas, "old", "deleted", "by lap");
    lap.folder(&["pause", "notes"]);
    assert_why(&lap, "diary", "paused", "folder resume");
    lap.write("diary", "another confession");
    nas.write("diary", "a later confession");
    assert_why(&nas, "diary", "waiting", "for lap");
    lap.folder(&["resume", "notes"]);
    lap.until_has("diary", "a later confession");

    let lines = ["diary: it was saved here", "old: it was deleted here", "wins the conflict"];
    wait_until("all is logged", || lines.iter().all(|line| lap.log().contains(line)));
    assert!(!lap.log().contains("confession") && !lap.log().contains("kithfolder1"));
    lap.node().ask(&["doctor", "--bundle", "bundle.json"]);
    assert!(!lap.sh("cat bundle.json").contains("diary"));
}

#[test]
#[ignore = "full: slow"]
fn why_names_the_directory_that_needs_an_exception() {
    let [nas, lap] = sharing(["nas", "lap"]);
    for machine in [&nas, &lap] {
        machine.folder(&["set", "notes", "--gitignore", "true"]);
    }
    lap.write(".gitignore", "build/\n");
    sync(&[&lap, &nas]);
    lap.write("build/report", "made");
    assert_why(&lap, "build", "ignored", "to sync it, add its name");
    assert_why(&lap, "build/report", "ignored", "to sync all of build, add its name");
    lap.write(".kithignore", "!build\n");
    nas.until_has("build/report", "made");
}

#[test]
#[ignore = "full: slow"]
fn a_private_mark_ends_when_a_rule_covers_the_path_again() {
    let [nas, lap] = sharing(["nas", "lap"]);
    lap.write(".kithignore", "key\n");
    sync(&[&lap, &nas]);
    lap.write("key", "secret");
    for (rules, reason) in [("other\n", "private"), ("key\n", "ignored"), ("again\n", "private")] {
        nas.write(".kithignore", rules);
        lap.until_has(".kithignore", rules);
        let withheld = if reason == "private" { json!(["key"]) } else { json!([]) };
        lap.until(reason, |status| status["withheld"] == withheld);
        assert_why(&lap, "key", reason, reason);
    }
    sync(&[&lap, &nas]);
    assert_eq!(nas.read("key"), None);
}
