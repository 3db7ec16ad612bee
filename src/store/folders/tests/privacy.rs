//! Private files stay private through renames, rollbacks and changes of nested rules.

use super::*;

const NESTED: &str = "d/.kithignore";

impl Bench {
    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    fn withheld(&self) -> Vec<String> {
        self.store.left_out(&self.id).withheld
    }

    /// The files that a scan of one path would let the core publish.
    fn published(&self, path: &str) -> Vec<String> {
        let target = ScanTarget { path: path.into(), notice: WatchReport::default(), force: true };
        let (found, conditions, _) = self.try_scan(Scope::Paths(vec![target])).unwrap();
        let live = found.iter().filter(|found| found.now.is_some());
        let shared = live.filter(|found| !conditions.filter.ignores(&found.path, false));
        shared.map(|found| found.path.to_string()).collect()
    }
}

#[test]
fn an_excluded_file_stays_private_when_it_or_any_parent_is_renamed() {
    let bench = Bench::new();
    bench.write("a/b/key", "secret");
    bench.write("a/b/readme", "public");
    bench.select("a/b/key", crate::folders::Choice::Exclude);
    bench.rename("a", "x");
    assert_eq!(bench.published("x/b/key"), [""; 0]);

    let bench = bench.restart();
    bench.write("x/b/new", "saved by an editor");
    bench.rename("x/b/new", "x/b/key");
    bench.rename("x/b", "c");
    assert_eq!(bench.published("c"), ["c/readme"]);
    assert_eq!(bench.withheld(), ["c/key"]);

    bench.rename("c/key", "key");
    assert_eq!(bench.index(), ["c/readme", "x"]);
    bench.select("key", crate::folders::Choice::Include);
    assert_eq!(bench.index(), ["key"]);
}

#[test]
fn what_was_private_stays_so_when_the_state_is_rolled_back() {
    let bench = Bench::new();
    bench.store.close();
    let state = bench.home.path().join(FOLDERS_FILE);
    let backup = fs::read(&state).unwrap();
    for (path, text) in [(NESTED, "key"), ("d/key", "1"), ("diary", "2"), (".gitignore", "env")] {
        bench.write(path, text);
    }
    bench.write("env", "3");
    bench.store.set_ignoring(&bench.id, |ignoring| ignoring.gitignore = true).unwrap();
    bench.select("diary", crate::folders::Choice::Exclude);
    bench.index();
    bench.receive(NESTED, "other");
    bench.scan();
    bench.store.close();
    fs::write(&state, backup).unwrap();
    bench.rename("d", "e");
    let bench = bench.restart();
    assert_eq!(bench.index(), [".gitignore", "e/.kithignore"]);
    assert_eq!(bench.withheld(), ["diary", "e/key"]);
}

#[test]
fn no_change_of_nested_rules_by_a_member_publishes_a_file() {
    let changes: [fn(&Bench); 4] = [
        |bench| bench.receive(NESTED, "other"),
        |bench| bench.apply(bench.change(NESTED, Kind::Deleted)).unwrap(),
        |bench| bench.receive("d/e/.kithignore", "!key"),
        |bench| bench.receive("d/rules", "other"),
    ];
    for (change, directory) in changes.into_iter().flat_map(|change| [(change, "d"), (change, "x")])
    {
        let bench = Bench::new();
        bench.write("d/rules", "key");
        std::os::unix::fs::symlink("rules", bench.path(NESTED)).unwrap();
        bench.write("d/e/key", "secret");
        assert_eq!(bench.published("d/e/key"), [""; 0]);
        assert_eq!(bench.index(), [NESTED, "d/e", "d/rules"]);
        change(&bench);
        let bench = bench.restart();
        let key = format!("{directory}/e/key");
        if directory == "d" {
            assert_eq!(bench.scan(), []);
        } else {
            // No scan has come between the member's change and this rename.
            bench.rename("d", directory);
            assert_eq!(bench.published(&key), [""; 0]);
            assert!(!bench.index().contains(&key));
            assert_eq!(bench.scan(), []);
        }
        assert_eq!(bench.withheld(), [key]);
    }
}

#[test]
fn replaced_rules_follow_a_rename_while_no_scan_can_see_the_whole_folder() {
    let bench = Bench::new();
    for (path, text) in [(NESTED, "key"), ("d/key", "secret"), ("bad/.kithignore", "k\0")] {
        bench.write(path, text);
    }
    bench.index();
    bench.apply(bench.change(NESTED, Kind::Deleted)).unwrap();
    // No rule covers the directory itself.
    let finds_only = |directory: &str| bench.scan().iter().all(|found| *found.path == *directory);
    for (from, to) in [("d", "e"), ("e", "f")] {
        assert!(finds_only(from));
        bench.rename(from, to);
    }
    assert!(finds_only("f"));
    fs::remove_dir_all(bench.path("bad")).unwrap();
    assert!(finds_only("f"));
    assert_eq!(bench.withheld(), ["f/key"]);
}

#[test]
fn a_directory_whose_rules_cannot_be_read_is_left_alone() {
    let bench = Bench::new();
    bench.write("d/old", "one");
    bench.index();
    for (path, text) in [(NESTED, "k\0e\0y\0"), ("d/key", "secret"), ("readme", "public")] {
        bench.write(path, text);
    }
    assert_eq!(bench.published("d/key"), [""; 0]);
    assert_eq!(bench.index(), ["readme"]);
    let skipped = bench.store.left_out(&bench.id).skipped;
    assert!(matches!(&skipped[..], [(path, why)] if path == "d" && why.contains(RULES_FILE)));
    bench.write(NESTED, "key");
    assert!(bench.look(NESTED, WatchReport::default()).1.rescan);
    assert_eq!(bench.index(), [NESTED]);
}

#[test]
fn litter_is_ignored_and_only_caches_go_with_their_directory() {
    let bench = Bench::new();
    for path in ["a/.DS_Store", "a/@eaDir/x.jpg/thumb.jpg", "b/.DS_Store", "b/.notes.swp"] {
        bench.write(path, path);
    }
    assert_eq!(Vec::from_iter(bench.scan().iter().map(|found| &*found.path)), ["a", "b"]);
    bench.store.prune(&bench.id, &["a".into(), "b".into()]);
    assert!(!bench.path("a").exists());
    assert_eq!(bench.read(".kith/.gitignore").unwrap(), "*\n");
    bench.store.set_ignoring(&bench.id, |ignoring| ignoring.litter = false).unwrap();
    assert_eq!(bench.restart().index(), ["b/.DS_Store", "b/.notes.swp"]);
}
