//! Listing and reading the files that only other members have.

use std::io::{Read, Seek, SeekFrom, Write};
use std::process::{Child, Stdio};

use serde_json::Value;

use crate::common::{Done, control, text, wait_until};
use crate::folders::machine::{Machine, column, list, noise, running, share, summary};
use crate::folders::sharing::{assert_refused, enable_list, until_offered};

/// The last machine has the folder on demand. The first has saved these files.
pub fn on_demand<const N: usize>(labels: [&str; N], files: &[(&str, &[u8])]) -> [Machine; N] {
    let machines = running(labels);
    let (lap, holders) = machines.split_last().expect("machines");
    files.iter().for_each(|(path, bytes)| holders[0].write(path, bytes));
    if let [only] = holders {
        only.add(&[])
    } else {
        share(&Vec::from_iter(holders))
    }
    lap.join(&holders[0], &["--on-demand"]);
    holders.iter().for_each(|holder| holder.wait_for(&[lap]));
    machines
}

fn ls(machine: &Machine, args: &[&str]) -> Value {
    machine.folder_json(&[&["ls"], args].concat())
}

fn cat(machine: &Machine, path: &str) -> Child {
    let mut command = machine.node().command(&["folder", "cat", path]);
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("started")
}

/// Reads a file, and does something after its first byte. Returns the output, too.
fn cat_while(machine: &Machine, path: &str, meanwhile: impl FnOnce()) -> (Vec<u8>, Done) {
    let mut child = cat(machine, path);
    let mut bytes = vec![0];
    let mut stdout = child.stdout.take().expect("piped");
    stdout.read_exact(&mut bytes).expect("a first byte");
    meanwhile();
    stdout.read_to_end(&mut bytes).expect("read");
    (bytes, Done::of(child.wait_with_output().expect("ended")))
}

/// A file that is much larger than all buffers between a holder and the reader's pipe.
fn film() -> Vec<u8> {
    noise(7, 24 << 20)
}

#[test]
fn a_folder_on_demand_downloads_nothing_and_lists_searches_and_reads_everything() {
    let photo = noise(1, 300_000);
    let files: [(&str, &[u8]); 5] = [
        ("2024/may/Tram 1.jpg", &photo),
        ("2024/Über.txt", b"text"),
        ("2023/empty", b""),
        ("2024/id.key", b"secret"),
        (".kithignore", b"*.key\n"),
    ];
    let [nas, lap] = on_demand(["nas", "lap"], &files);
    assert_eq!(Vec::from_iter(lap.files().into_keys()), [".kithignore"]);

    let listed = ls(&lap, &["notes/2024"]);
    assert_eq!(column(&listed["entries"], "relative"), ["2024/may", "2024/Über.txt"]);
    assert_eq!(column(&listed["entries"], "here"), ["none", "none"]);
    assert_eq!(
        (&listed["entries"][0]["bytes"], &listed["bytes"]),
        (&300_000.into(), &300_004.into())
    );
    assert!(listed.get("folders").is_none(), "it lists only the directory");
    assert!(!ls(&lap, &["notes/2024", "--sort", "name"]).to_string().contains("ticket"));
    let shown = lap.folder(&["ls", "notes/"]);
    assert!(
        shown.contains("2024/") && shown.contains("nas") && shown.contains("on demand"),
        "{shown}"
    );
    assert!(lap.folder(&["ls", "notes"]).contains("options"), "a name alone shows the status");
    for (text, found) in
        [("tram", &["2024/may/Tram 1.jpg"][..]), ("üBER", &["2024/Über.txt"]), ("key", &[])]
    {
        assert_eq!(column(&ls(&lap, &["notes", "--find", text])["entries"], "relative"), found);
    }

    assert_eq!(cat_while(&lap, "notes/2024/may/Tram 1.jpg", || {}).0, photo);
    assert_eq!(lap.folder(&["cat", "notes/2023/empty"]), "");
    assert_eq!(nas.folder(&["cat", "notes/2024/Über.txt"]), "text");
    assert_refused(lap.try_folder(&["cat", "notes/2024/id.key"]), "no such file");
    assert_refused(lap.try_folder(&["cat", "notes/2024"]), "not a regular file");
    assert_refused(lap.try_folder(&["cat", "notes/.kith/folder"]), "never synced");
    assert_eq!(lap.files().len(), 1, "reading keeps nothing");
}

#[test]
#[ignore = "full: slow"]
fn a_listing_has_more_entries_than_one_page() {
    let [nas, lap] = on_demand(["nas", "lap"], &[]);
    nas.fill("many", 1_300);
    lap.write("many/mine", "saved here");
    nas.wait_for(&[&lap]);
    let listed = ls(&lap, &["notes/many", "--sort", "largest"]);
    let sizes = Vec::from_iter(list(&listed["entries"]).iter().map(|one| one["bytes"].as_u64()));
    assert!(sizes.len() == 1_301 && sizes.is_sorted_by(|one, next| one >= next));
}

#[test]
#[ignore = "full: slow"]
fn what_an_absent_member_has_is_unknown_and_not_missing() {
    let [mut nas, lap] = on_demand(["nas", "lap"], &[("a/b", b"text")]);
    nas.folder(&["pause", "notes"]);
    assert_refused(lap.try_folder(&["cat", "notes/a/b"]), "nas has paused the folder");
    nas.stop();
    lap.until("nas is gone", |status| status["members"][0]["presence"] != "online");
    wait_until("nas is offline", || lap.node().sees(&nas.id) != "alive");
    assert_refused(lap.try_folder(&["cat", "notes/a/b"]), "nas is offline");
    assert_refused(lap.try_folder(&["cat", "notes/a/b"]), "keeps the whole folder: nas");
    assert_refused(lap.try_folder(&["ls", "notes/a"]), "nas is offline");
    let partial = lap.try_folder(&["ls", "notes/"]);
    assert!(partial.stdout.contains("nas is offline, so files may be missing"), "{partial:?}");
    assert_eq!([partial.code, lap.try_folder(&["ls", "notes/", "--json"]).code], [Some(1); 2]);

    lap.folder(&["include", "notes"]);
    assert_refused(lap.try_folder(&["ls", "notes/a"]), "nas is offline");
}

#[test]
#[ignore = "full: slow"]
fn a_path_that_no_member_keeps_is_unknown_and_a_directory_says_what_is_where() {
    let [nas, lap] = on_demand(["nas", "lap"], &[("a/b", b"text"), ("c/d/e", b"four")]);
    nas.folder(&["exclude", "notes/a"]);
    nas.wait_for(&[&lap]);
    assert_refused(lap.try_folder(&["cat", "notes/a/b"]), "nas keeps only a part");
    assert_refused(lap.try_folder(&["cat", "notes/c/typo"]), "no such file");

    lap.folder(&["exclude", "notes/c"]);
    lap.write("c/d/mine", "mine");
    lap.write("c/top", "1");
    let shown = lap.try_folder(&["ls", "notes/c"]).stdout;
    assert!(shown.contains("4 B here, 4 B on nas"), "{shown}");
    assert!(shown.contains("at least 2 files, 5 B"), "{shown}");
}

#[test]
#[ignore = "full: slow"]
fn what_a_member_cannot_read_is_unknown_and_not_missing() {
    let [nas, lap] = on_demand(["nas", "lap"], &[("a/old", b"text"), ("b/old", b"text")]);
    nas.fail_disk("1000 list");
    nas.sh("mkdir trip && echo Lisbon >trip/tram && mv trip notes/a");
    let finds = |machine: &Machine, text: &str| {
        wait_until(text, || {
            machine.try_folder(&["ls", "notes/", "--find", "tram"]).stdout.contains(text)
        })
    };
    finds(&lap, "nas cannot read some of its files");
    finds(&nas, "nas cannot read some of its files");
    assert_refused(lap.try_folder(&["cat", "notes/a/trip/tram"]), "nas cannot read some");
    nas.fail_disk("");
    nas.wait_for(&[&lap]);
    finds(&lap, "\n1 file");
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_was_cut_off_from_its_download_does_not_speak_for_the_folder() {
    let [mut nas, mut desk, lap] = on_demand(["nas", "desk", "lap"], &[]);
    nas.stop();
    nas.limit_uploads(100_000);
    nas.start();
    nas.write_atomically("film", film());
    desk.until_downloading();
    nas.stop();
    for is_restarted in [false, true] {
        if is_restarted {
            desk.stop();
            desk.start();
        }
        lap.wait_for(&[&desk]);
        for reader in [&lap, &desk] {
            wait_until("nas is offline", || reader.node().sees(&nas.id) != "alive");
            assert_refused(reader.try_folder(&["cat", "notes/film"]), "nas is offline");
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn a_read_outlasts_one_of_two_holders_and_fails_with_the_last() {
    let film = film();
    let [mut nas, mut desk, lap] = on_demand(["nas", "desk", "lap"], &[("film", &film)]);
    let (bytes, done) = cat_while(&lap, "notes/film", || nas.crash());
    assert_eq!((summary(&bytes), done.code), (summary(&film), Some(0)), "{done:?}");

    let (bytes, done) = cat_while(&lap, "notes/film", || desk.crash());
    assert!(bytes.len() < film.len() && film.starts_with(&bytes));
    assert!(done.stderr.contains("desk is offline"), "{done:?}");
    assert_refused(done, "the output is incomplete");
}

#[test]
#[ignore = "full: slow"]
fn a_read_never_mixes_versions_here_or_from_a_member() {
    let [nas, lap] = on_demand(["nas", "lap"], &[]);
    let old = film();
    for reader in [&lap, &nas] {
        nas.write_atomically("film", &old);
        nas.wait_for(&[&lap]);
        let (bytes, done) = cat_while(reader, "notes/film", || {
            let mut file =
                std::fs::File::options().write(true).open(nas.path("film")).expect("open");
            file.seek(SeekFrom::End(-9))
                .and_then(|_| file.write_all(b"new scene"))
                .expect("written");
        });
        assert!(bytes.len() < old.len() && old.starts_with(&bytes));
        assert_refused(done, "the output is incomplete");
    }
}

#[test]
#[ignore = "full: slow"]
fn an_old_version_is_read_from_the_member_that_keeps_it() {
    let [desk, nas, lap] = on_demand(["desk", "nas", "lap"], &[("plan", b"first")]);
    desk.write_atomically("plan", "second");
    desk.wait_for(&[&nas, &lap]);
    for reader in [&lap, &nas, &desk] {
        assert_eq!(reader.folder(&["cat", "notes/plan", "--version", "1"]), "first");
        assert_eq!(reader.folder(&["cat", "notes/plan"]), "second");
    }
    assert_refused(lap.try_folder(&["cat", "notes/plan", "--version", "2"]), "version 2");

    let path = lap.path("plan").display().to_string();
    let versions = lap.folder_json(&["versions", "notes/plan"]);
    let old = list(&versions["versions"]).iter().find(|one| one["number"] == 1).expect("listed");
    let new = &ls(&lap, &["notes/plan"])["entries"][0];
    let (from, to) = (text(&old["content"]), text(&new["content"]));
    let route = format!("/api/v1/folders/comparison?path={path}&from={from}&to={to}");
    let compared =
        control::get(&lap.node().state, &route).and_then(|mut body| body.read_to_string());
    let compared = compared.expect("an answer");
    assert!(compared.contains("-first") && compared.contains("+second"), "{compared}");
}

#[test]
#[ignore = "full: slow"]
fn an_offer_shows_its_size_and_files_until_it_is_unshared() {
    let [nas, lap] = running(["nas", "lap"]);
    enable_list(&nas, &[&lap]);
    nas.write("2024/a", noise(1, 5_000));
    nas.add(&[]);
    nas.folder(&["share", "notes", "--with", &lap.id]);
    until_offered(&lap, 1);
    let size = || lap.node().json("folders")["offers"][0]["size"].take();
    wait_until("the size is known", || size()["whole"] == true);
    assert_eq!(size()["bytes"], 5_000);
    assert!(lap.node().tell(&["folders"]).contains(" free)"));
    assert_eq!(column(&ls(&lap, &["notes/2024"])["entries"], "relative"), ["2024/a"]);
    assert_refused(lap.try_folder(&["cat", "notes/2024/a"]), "only offered");
    let own = tempfile::tempdir().expect("a directory");
    let key = own.path().join("key").display().to_string();
    lap.folder(&["add", &own.path().display().to_string()]);
    let done = lap.try_folder(&["exclude", "notes/2024", &key]);
    assert!(done.stdout.contains("excluded"), "the other path is not left out: {done:?}");
    assert_refused(done, "only offered");
    lap.folder(&["leave", &own.path().display().to_string()]);

    lap.folder(&["accept", "notes", "--on-demand"]);
    nas.wait_for(&[&lap]);
    assert!(lap.files().is_empty());
    nas.folder(&["unshare", "notes", "--with", &lap.id]);
    lap.until("it is unshared", |status| status["restriction"] == "excluded");
    let listed = lap.try_folder(&["ls", "notes/", "--json"]);
    assert!(listed.code == Some(1) && listed.stdout.contains(r#""entries": []"#), "{listed:?}");
    assert_refused(lap.try_folder(&["cat", "notes/2024/a"]), "nas no longer shares");
}

#[test]
#[ignore = "full: slow"]
fn only_passive_types_are_inline_and_a_key_opens_only_its_folder() {
    let page = b"<script>alert(1)</script>";
    let [_nas, lap] =
        on_demand(["nas", "lap"], &[("a.svg", page), ("a.html", page), ("a.png", page)]);
    let get = |path: &str, more: &str| {
        let route = format!("GET /api/v1/folders/content?path={}{more}", lap.path(path).display());
        control::request(&lap.node().state, &route, None).expect("an answer")
    };
    for (path, expected) in [("a.svg", "attachment"), ("a.html", "attachment"), ("a.png", "inline")]
    {
        let answer = get(path, "&inline=true");
        let header = |name: &str| answer.headers()[name].to_str().expect("text");
        let kind = if expected == "inline" { "image/png" } else { "application/octet-stream" };
        assert!(header("content-disposition").starts_with(expected), "{path}");
        assert_eq!((header("content-type"), header("x-content-type-options")), (kind, "nosniff"));
        assert!(header("content-security-policy").starts_with("sandbox;"));
    }
    let ask = serde_json::json!({"folder": "notes"});
    let made = control::request(&lap.node().state, "POST /api/v1/folders/key", Some(&ask));
    let made = made.expect("an answer").into_body().read_to_string().expect("text");
    let key = format!("&key={}", text(&serde_json::from_str::<Value>(&made).expect("JSON")["key"]));
    let statuses = [("a.png", &*key), ("../notes/a.png", &key), ("a.png", "&key=guess")];
    assert_eq!(statuses.map(|(path, key)| get(path, key).status().as_u16()), [200, 404, 404]);
}
