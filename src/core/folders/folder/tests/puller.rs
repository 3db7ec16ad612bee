//! Tests of what becomes of a member's entries.

use super::*;
use crate::folders::filter::{Filter, Rules};
use crate::folders::holder::Holder;

#[test]
fn a_device_is_partial_if_it_ignores_a_file_but_not_for_a_lock_of_git() {
    let mut bench = Bench::new(0);
    let rules = Rules::parse(b"*.key").unwrap().into();
    let filter = Arc::new(Filter { rules, ..Filter::default() });
    bench.folder.conditions = Some(Arc::new(Conditions { filter, ..Conditions::default() }));
    for (path, is_partial) in [(".git/index.lock", false), ("id.key", true)] {
        let member = Holder::Member(NodeId([3; 32]));
        bench.change(|folder, turn| folder.offered(&member, path, row(file(1)).entry, turn));
        assert_eq!(
            (bench.folder.declines, bench.folder.wants.get(path).is_some()),
            (is_partial, false)
        );
    }
}
