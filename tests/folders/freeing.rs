//! `folder free` returns paths to on demand, and what is kept follows its rename.

use serde_json::json;

use crate::folders::browsing::on_demand;
use crate::folders::machine::{names, sharing, sync};
use crate::folders::sharing::assert_refused;

#[test]
#[ignore = "full: slow"]
fn a_freed_directory_stays_empty_across_a_restart_and_sends_what_is_put_there() {
    let [nas, mut lap] = sharing(["nas", "lap"]);
    for path in ["2024/a", "2024/may/b", "import/c", "d"] {
        lap.write(path, path);
    }
    lap.folder(&["exclude", "notes/2024/key"]);
    lap.write("2024/key", "secret");
    sync(&[&nas, &lap]);
    let freed = lap.folder_json(&["free", "notes/2024", "notes/d"]);
    assert_eq!([&freed["files"], &freed["kept_files"], &freed["left_out_files"]], [3, 1, 1]);
    lap.crash();
    lap.start();
    lap.sh("mv notes/import notes/2024/july");
    sync(&[&lap, &nas]);
    assert_eq!(names(&nas.files()), ["2024/a", "2024/july/c", "2024/may/b", "d"]);
    assert_eq!(names(&lap.files()), ["2024/july/c", "2024/key"]);
    assert_eq!(lap.status()["freed"], json!(["2024", "d"]));
    assert_refused(lap.try_folder(&["free", "notes/2024/key"]), "would be sent");

    assert_refused(lap.try_folder(&["free", "notes/d", "notes/2024/key"]), "free this path alone");
    assert_refused(lap.try_folder(&["free", "notes/D"]), "there is d");
    lap.folder(&["include", "notes/2024/*"]);
    lap.folder(&["include", "notes/2024"]);
    lap.folder(&["include", "notes/2*"]);
    sync(&[&nas, &lap]);
    assert_eq!((lap.files().len(), nas.read("2024/key")), (4, None));

    lap.folder(&["free", "notes"]);
    sync(&[&lap, &nas]);
    assert_eq!((names(&lap.files()), nas.files().len()), (vec!["2024/key"], 4));
    assert_eq!([&lap.status()["on_demand"], &lap.status()["freed"]], [&json!(true), &json!([])]);
    nas.until("it has the last copies", |status| status["safety"]["only_here"] == 4);
}

#[test]
#[ignore = "full: slow"]
fn a_refused_free_leaves_its_files_synced() {
    let [mut nas, lap] = sharing(["nas", "lap"]);
    nas.stop();
    lap.write("holiday/a", "one");
    assert_refused(lap.try_folder(&["free", "notes/holiday"]), "no other member can confirm");
    assert_eq!(lap.status()["freed"], json!([]));
    nas.start();
    sync(&[&lap, &nas]);
    lap.fail_disk("1000 rename");
    assert_refused(lap.try_folder(&["free", "notes/holiday"]), "1 file must stay");
    lap.fail_disk("");
    lap.write("holiday/a", "two");
    sync(&[&lap, &nas]);
    assert_eq!((nas.read("holiday/a").as_deref(), nas.files().len()), (Some("two"), 1));
    assert_eq!(lap.folder_json(&["free", "notes/holiday"])["files"], 1);
}

#[test]
#[ignore = "full: slow"]
fn files_in_a_path_that_was_excluded_to_free_it_are_only_here() {
    let [nas, mut lap] = sharing(["nas", "lap"]);
    ["2023/a", "2024/a"].into_iter().for_each(|path| lap.write(path, path));
    sync(&[&lap, &nas]);
    let done = lap.try_folder(&["exclude", "--free", "notes/2023", "notes/2024"]);
    assert!(done.code == Some(0) && done.stderr.contains("folder free"), "{done:?}");
    lap.stop();
    lap.fill("2024/new", 5);
    lap.start();
    lap.until("they count", |status| status["safety"]["only_here"] == 5);
    lap.folder(&["exclude", "notes/2024"]);
    lap.until("they are private on purpose", |status| status["safety"]["only_here"] == 0);
    lap.folder(&["free", "notes/*3"]);
    assert_eq!(lap.status()["excluded"], json!(["2023", "2024"]));
    lap.folder(&["free", "notes/2023"]);
    lap.write("2023/b", "new");
    sync(&[&lap, &nas]);
    assert_eq!(names(&nas.files()), ["2023/a", "2023/b", "2024/a"]);
}

#[test]
#[ignore = "full: slow"]
fn an_included_album_follows_its_renames_on_both_devices() {
    let [nas, lap] = on_demand(["nas", "lap"], &[("2024/june/a", b"a"), ("2024/b", b"b")]);
    lap.folder(&["include", "notes/2024/june"]);
    lap.until_has("2024/june/a", "a");
    for (machine, from, to, album) in
        [(&nas, "2024", "old", "old/june"), (&lap, "old/june", "lisbon", "lisbon")]
    {
        machine.sh(&format!("mv notes/{from} notes/{to}"));
        lap.until("the include has followed", |status| status["included"] == json!([album]));
        sync(&[&lap, &nas]);
        assert_eq!(names(&lap.files()), [format!("{album}/a")]);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_restore_that_leaves_out_files_fails_and_names_the_device_that_has_them() {
    let [mut nas, lap] = on_demand(["nas", "lap"], &[("2023/a", b"a"), ("2024/b", b"b")]);
    lap.folder(&["include", "notes/2024"]);
    lap.until_has("2024/b", "b");
    assert_eq!(
        lap.folder_json(&["versions", "notes/2023/a"])["versions"][0]["holders"][0]["label"],
        "nas"
    );
    nas.sh("rm notes/2024/b");
    sync(&[&nas, &lap]);
    lap.folder(&["restore", "notes"]);
    sync(&[&lap, &nas]);
    nas.sh("rm notes/202?/*");
    sync(&[&nas, &lap]);
    let done = lap.try_folder(&["restore", "notes"]);
    assert!(done.code == Some(1) && done.stdout.contains("run this on nas"), "{done:?}");
    assert_eq!(lap.read("2024/b").as_deref(), Some("b"));

    nas.stop();
    for command in [["restore", "notes"], ["restore", "notes/2023/a"], ["versions", "notes/2023/a"]]
    {
        assert_refused(lap.try_folder(&command), "run this on nas");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_copy_of_an_earlier_state_succeeds_without_unchanged_excluded_files_and_names_them() {
    let [nas, lap] = sharing(["nas", "lap"]);
    lap.folder(&["exclude", "notes/raw"]);
    ["raw/a", "b"].into_iter().for_each(|path| nas.write(path, path));
    sync(&[&nas, &lap]);
    let done = lap.try_folder(&["restore", "notes", "--at", "0s ago", "--to", "out"]);
    assert!(done.code == Some(0) && done.stderr.contains("notes/raw"), "{done:?}");
}
