//! Rules and limits neither hide nor hold up the user's work.

use super::machine::{mentions, noise, share, sharing, stopped, sync};

#[test]
#[ignore = "full: slow"]
fn exclusions_follow_a_renamed_parent_on_any_device() {
    let [desk, lap] = sharing(["desk", "lap"]);
    lap.sh("mkdir -p notes/media/films notes/media/private");
    for path in ["notes/media/films", "notes/media/private"] {
        lap.folder(&["exclude", path]);
    }
    desk.fill("media", 2);
    desk.fill("media/films", 2);
    sync(&[&desk, &lap]);
    desk.sh("mv notes/media notes/video");
    lap.until("both have followed", |status| {
        ["video/films", "video/private"].iter().all(|path| mentions(&status["excluded"], path))
    });
    lap.write("video/private/scan", "secret");
    sync(&[&lap, &desk]);
    assert_eq!(lap.read("video/films/0"), None);
    lap.sh("mv notes/video notes/mine");
    sync(&[&lap, &desk]);
    assert!(desk.path("mine/0").exists() && desk.files().values().all(|text| text != "secret"));
}

#[test]
#[ignore = "full: slow"]
fn a_small_edit_passes_a_large_transfer_at_the_lowest_speed() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.limit_uploads(100);
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    desk.write_atomically("photo", noise(1, 3 << 20));
    nas.until("the photo is on its way", |status| status["wanted"] == 1);
    for text in ["one", "two"] {
        desk.write_atomically("note", text);
        nas.until_has("note", text);
    }
    assert!(!nas.path("photo").exists());
}
