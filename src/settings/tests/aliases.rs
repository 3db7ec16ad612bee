//! Aliases, and the units of rates.

use super::*;

const UPLOAD: &str = "pieces.upload_bytes_per_second";

fn value(sources: &Sources, key: &str) -> Value {
    load(sources).unwrap().effective[key].value.clone()
}

#[test]
fn every_alias_is_documented_and_hides_no_section_or_abbreviation() {
    let all = load(&Sources::default()).unwrap().explain();
    for (alias, key) in ALIASES {
        assert_eq!(edit::full_key(alias), Ok(*key));
        assert!(table::section(alias).is_empty(), "{alias}");
        assert!(table::ROWS.iter().all(|row| table::ends(row.key).all(|end| end != *alias)));
        let about = &all.iter().find(|setting| setting.key == *key).unwrap().about;
        assert!(about.contains(&format!("Alias: {alias}.")), "{about}");
    }
}

#[test]
#[ignore = "full: slow"]
fn later_layers_win_in_every_mix_of_spellings() {
    for mix in 0..32 {
        let keys = [0, 1, 2, 3, 4].map(|layer| ["upload_limit", UPLOAD][mix >> layer & 1]);
        let dir = directory(&[
            ("default.toml", &format!("{} = 1", keys[0])),
            ("bob.toml", &format!("{} = 2", keys[1])),
        ]);
        let mut sources = with_profile(&dir, "bob");
        assert_eq!(value(&sources, UPLOAD), 2.into());
        sources.chosen = Some(choose("upload_limit = 9", keys[2], Some("3")).unwrap());
        assert_eq!(value(&sources, UPLOAD), 3.into());
        sources.env.push((environment::variable(keys[3]), "4".into()));
        assert_eq!(value(&sources, UPLOAD), 4.into());
        sources.sets.push(format!("{}=5", keys[4]));
        assert_eq!(value(&sources, UPLOAD), 5.into());
    }
    let mut sources = with_env("KITH__LOG_LEVEL", "warn");
    sources.env.push(("RUST_LOG".into(), "debug".into()));
    assert_eq!(value(&sources, "log.levels"), "warn".into());
}

#[test]
fn an_edit_never_leaves_both_spellings() {
    let set = |text| edit::set(text, "label", &"new".into()).unwrap();
    assert_eq!(
        set("device_name = 'a'\n[network]\nname = 'b'\n"),
        "device_name = \"new\"\n[network]\nname = 'b'\n"
    );
    let both = "# Mine.\ndevice_name = 'a'\nlabel = 'b'\n";
    assert_eq!(wrong(&with_profile(&directory(&[("bob.toml", both)]), "bob")).len(), 1);
    assert_eq!(set(both), "# Mine.\nlabel = \"new\"\n");
    assert_eq!(edit::unset(both, "label"), Ok(Some("# Mine.\n".into())));
}

#[test]
fn a_misspelt_or_misplaced_alias_gets_a_hint() {
    assert!(wrong(&with_sets(&["upload-limit=1"]))[0].ends_with("did you mean upload_limit?"));
    let dir = directory(&[("bob.toml", "[network]\ndownload_dir = 'x'\n")]);
    let problem = &wrong(&with_profile(&dir, "bob"))[0];
    assert!(problem.ends_with("download_dir? Put it above the first [section]"), "{problem}");
}

#[test]
fn bits_are_never_silently_read_as_bytes() {
    assert_eq!(value(&with_sets(&["upload_limit=2MB"]), UPLOAD), 2_000_000.into());
    assert_eq!(value(&with_sets(&["upload_limit=10Mbit"]), UPLOAD), 1_250_000.into());
    for rate in ["10mb", "10Mb/s", "10M", "10MBps"] {
        let problem = &wrong(&with_sets(&[&format!("upload_limit={rate}")]))[0];
        assert!(problem.contains("could mean bits or bytes"), "{problem}");
        assert!(edit::parse_value("upload_limit", rate).is_err(), "{rate}");
    }
    let released = with_sets(&[&format!("{UPLOAD}=10mb")]);
    assert_eq!(value(&released, UPLOAD), 10_000_000.into());
    assert!(load(&released).unwrap().warnings[0].contains("is read as bytes"));
    assert!(load(&with_sets(&["download_quota=10Gbit"])).is_err());
}
