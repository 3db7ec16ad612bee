use proptest::prelude::*;

use super::Class::*;
use super::config::{has_unknown_format, is_mirror, is_of_repository, resolve};
use super::pack::{HEADER_BYTES, PackIds};
use super::references::{PackedRefs, last_logged_ns};
use super::*;

fn dirs() -> GitDirs {
    GitDirs { unnamed: ["".into(), "srv/app".into()].into(), mirrors: ["m.git".into()].into() }
}

#[test]
fn a_file_has_the_same_class_in_every_kind_of_repository() {
    for repository in [
        "",
        "srv/app",
        ".git/modules/packages/worktrees",
        ".git",
        "a.git/.git",
        "bare.git",
        "a/.git/modules/logs",
        "a/.git/modules/src/hooks",
        ".git/modules/src/objects",
        ".git/modules/a/modules/lib/b",
    ] {
        for (name, class) in [
            ("objects/12/3456", Object),
            ("objects/pack/pack-1.idx", Object),
            ("objects/pack/pack-1.keep", Plain),
            ("objects/12/tmp_obj_a", Temporary),
            ("objects/tmp_objdir-incoming-a/12/3456", Temporary),
            ("objects/maintenance.lock", Temporary),
            ("objects/pack/multi-pack-index", Cache),
            ("objects/info/commit-graphs/commit-graph-chain", Cache),
            ("FETCH_HEAD", Cache),
            ("refs/heads/b.git/index", Reference),
            ("refs/heads/main.lock", Temporary),
            ("HEAD", Reference),
            ("MERGE_HEAD", Reference),
            ("logs/refs/stash", Reference),
            ("refs/remotes/origin/main", Bookkeeping),
            ("logs/refs/remotes/origin/main", Bookkeeping),
            ("index", Index),
            ("packed-refs", PackedReferences),
            ("packed-refs.lock", Temporary),
            ("config", Config),
            ("description", Plain),
            ("reftable/0x1-0x2-a.ref", Table),
            ("reftable/tables.list", TableList),
        ] {
            let path = join(repository, name);
            assert_eq!(dirs().file(&path), Some(GitFile { repository, name, class, record: None }));
        }
    }
    assert_eq!(GitDirs::default().file(".github/index"), None);
    assert_eq!(dirs().class_of("m.git/refs/heads/main"), Some(Bookkeeping));
}

#[test]
fn the_record_of_a_linked_work_tree_is_a_repository_that_uses_the_objects_of_another() {
    for common in [".git", "bare.git", "", ".git/modules/lib"] {
        let record = join(common, "worktrees/b");
        for (name, class) in [("index", Index), ("gitdir", Plain), ("locked", Cache)] {
            let path = join(&record, name);
            let file = dirs().file(&path).unwrap();
            assert_eq!((file.class, file.common(), file.record), (class, common, Some(&*record)));
        }
    }
    let file = dirs().file("bare.git/worktrees/b/modules/lib/objects/12/3456").unwrap();
    assert_eq!((file.class, file.common()), (Object, "bare.git/worktrees/b/modules/lib"));
    assert_eq!(file.record, Some("bare.git/worktrees/b"));
    assert_eq!(dirs().file("bare.git/worktrees/b/modules/lib/main.c").unwrap().record, None);
}

#[test]
fn the_users_files_in_a_directory_named_like_a_bare_repository_are_plain() {
    for name in [
        "Cargo.lock",
        "logs/app.log",
        "objects/3d/table.stl",
        "worktrees/fix/main.c",
        "modules/a/index",
    ] {
        assert_eq!(dirs().class_of(&format!("project.git/{name}")), Some(Plain), "{name}");
    }
}

#[test]
fn packed_references_are_read_whole_or_not_at_all() {
    let id = "a".repeat(40);
    let branch = format!("# sorted\n{id} refs/heads/a\n");
    let text = format!("{branch}{id} refs/tags/b\n^{id}\n");
    let packed = PackedRefs::parse(text.clone().into()).unwrap();
    assert_eq!(packed.value(b"refs/tags/b"), Some(format!("{id}\n").into()));
    assert_eq!(Vec::from_iter(packed.names(b"refs/heads/")), [b"refs/heads/a"]);
    assert_eq!(packed.without(|name| name == b"refs/tags/b"), Some(branch.into()));
    assert_eq!(packed.without(|_| true), None);
    let replaced = packed.with(b"refs/tags/b", Some(format!("{id}\n").as_bytes()));
    assert_eq!(replaced, Some(format!("{id} refs/heads/a\n{id} refs/tags/b\n").into()));
    assert_eq!(packed.with(b"refs/heads/a", Some(b"ref: refs/heads/b\n")), None);
    for end in 1..text.len() {
        assert_eq!(PackedRefs::parse(text[..end].into()).is_some(), text[..end].ends_with('\n'));
    }
    assert_eq!(
        last_logged_ns("0 1 a <b> 5 +0000\n1 2 a <b> 7 +0100\tc 9 9\n"),
        Some(7_000_000_000)
    );
}

#[test]
fn unknown_formats_and_linked_repositories_are_found() {
    for (config, is_unknown) in [
        ("[extensions]\r\n\trefStorage = reftable # new\r\n\r\n[user]\nname = a", false),
        ("[Extensions] future", true),
        ("[extensions]\nrefstorage = future", true),
        ("[core]\nrepositoryformatversion = 2", true),
    ] {
        assert_eq!(has_unknown_format(config), is_unknown, "{config}");
    }
    assert!(
        is_of_repository("[core]\n\trepositoryFormatVersion = 0") && !is_of_repository("[core]")
    );
    assert!(is_mirror("[remote \"a\"]\nfetch = +refs/*:refs/*") && !is_mirror("fetch = +refs/a:b"));
    assert_eq!(resolve("a/b", "../.git/modules/b").unwrap(), "a/.git/modules/b");
    assert_eq!(resolve("", "../b").or(resolve("a", "/b")).or(resolve("a", "C:/b")), None);
}

proptest! {
    #[test]
    fn any_path_is_split_at_a_slash(path in "((.git|a.git|modules|worktrees|refs|é)/){0,6}x") {
        if let Some(file) = dirs().file(&path) {
            prop_assert_eq!(&file.sibling(file.name), &path);
        }
    }

    #[test]
    fn removing_a_packed_reference_keeps_the_others(
        text in "([ab]{40} refs/[xyz]\n(\\^a{40}\n)?){0,5}[#^a\n]{0,2}",
    ) {
        if let Some(old) = PackedRefs::parse(text.into()) {
            let new = old.without(|name| name == b"refs/x").unwrap_or_default();
            let new = PackedRefs::parse(new).unwrap();
            prop_assert_eq!(new.value(b"refs/x"), None);
            prop_assert_eq!(new.value(b"refs/y"), old.value(b"refs/y"));
        }
    }

    #[test]
    fn a_pack_never_has_more_ids_than_its_index_has_room_for(count in 0..9u32, bytes in 0..1500u64) {
        let header = [&b"\xfftOc\0\0\0\x02"[..], &count.to_be_bytes().repeat(256)].concat();
        if let Some(ids) = PackIds::sized_for(&header, bytes) {
            prop_assert!(((HEADER_BYTES + ids.bytes.len()) as u64) < bytes);
            prop_assert_eq!(ids.iter().filter(|id| ids.contains(id)).count(), count as usize);
        }
    }
}

#[test]
fn only_the_logs_of_references_count_as_logs() {
    for path in [".git/logs/HEAD", "a.git/logs/refs/stash", ".git/modules/m/logs/refs/heads/a"] {
        assert!(GitDirs::default().is_log(path), "{path}");
    }
    for path in ["logs/HEAD", "a.git/logs/app.log", ".git/refs/heads/logs/a", ".git/HEAD"] {
        assert!(!GitDirs::default().is_log(path), "{path}");
    }
}
