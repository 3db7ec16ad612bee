//! What earlier runs and versions leave behind when they free files.

use super::*;
use crate::folders::safety::Safety;
use crate::store::folders::freeing::aside_name;

fn with_parked_file() -> Bench {
    let bench = Bench::new();
    bench.write("d/a", "photo");
    bench.index();
    bench.store.save(&bench.id, vec![("d/a".into(), RowUpdate::Park, 0)], None).unwrap();
    bench
}

#[test]
fn a_file_that_a_crash_has_left_aside_gets_its_name_back() {
    let bench = with_parked_file();
    bench.store.defer(&bench.id, &["d".into()].into()).unwrap();
    let aside = String::from_utf8(aside_name("d/a")).unwrap();
    fs::rename(bench.path("d/a"), bench.path("d").join(aside)).unwrap();
    assert_eq!(bench.restart().index(), ["d/a"]);
}

#[test]
fn files_in_an_exclusion_of_version_0_5_are_only_here_if_it_was_freed() {
    let bench = with_parked_file();
    bench.store.set_options(&bench.id, |options| options.selection.exclude("d")).unwrap();
    let bench = bench.restart();
    bench.write("d/new", "photo");
    let only_here = || {
        assert_eq!(bench.index(), [""; 0]);
        let mut safety = Safety::default();
        bench.store.add_excluded_files(&bench.id, &mut safety);
        safety.only_here_paths
    };
    assert_eq!(only_here(), [""; 0]);
    fs::remove_file(bench.path("d/a")).unwrap();
    assert_eq!(only_here(), ["d/new"]);
}
