//! The archives and Debian packages that `scripts/pack.sh` makes.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::common::{Done, skipped};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A directory with stand-ins for the binary and the license notices, or `None` if a needed tool is missing.
fn workspace(tool: &str) -> Option<TempDir> {
    if Command::new(tool).arg("--version").output().is_err() {
        skipped(&format!("{tool} is not installed"));
        return None;
    }
    let dir = tempfile::tempdir().unwrap();
    bash(
        &dir,
        r"printf '#!/bin/sh\necho stand-in\n' >kith; cp kith kith.exe; echo notices >licenses",
    );
    Some(dir)
}

/// Runs commands that can call the functions of `pack.sh`.
fn bash(dir: &TempDir, commands: &str) -> String {
    let script = format!("source \"$0/scripts/lib.sh\"; source \"$0/scripts/pack.sh\"; {commands}");
    let mut bash = Command::new("bash");
    bash.args(["-euo", "pipefail", "-c", &script, ROOT]).current_dir(dir);
    bash.env("KITH", env!("CARGO_BIN_EXE_kith")).env("SOURCE_DATE_EPOCH", "1700000000");
    let done = Done::of(bash.output().unwrap());
    assert_eq!(done.code, Some(0), "{commands}: {done:?}");
    done.stdout
}

fn read(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Runs a command that writes `$out` twice, with other times, time zones and modes. The results must be equal.
fn pack_twice(dir: &TempDir, name: &str, command: &str) {
    bash(dir, &format!("umask 022; out=$PWD/{name}; {command}; mv \"$out\" first"));
    bash(dir, "touch -d 2001-01-01 kith kith.exe licenses; chmod 600 licenses");
    bash(
        dir,
        &format!("umask 077; export TZ=XYZ-9; out=$PWD/{name}; {command}; cmp first \"$out\""),
    );
}

#[test]
fn the_installer_accepts_the_archive_and_it_is_reproducible() {
    let Some(dir) = workspace("tar") else { return };
    let name = format!("kith-{VERSION}-linux-armv7");
    pack_twice(&dir, &format!("{name}.tar.gz"), "pack_archive \"$out\" kith licenses");
    let listing = bash(&dir, "TZ=UTC tar -tvf first");
    let is_normal = |line: &str| line.contains(" 0/0 ") && line.contains(" 2023-11-14 22:13 ");
    assert!(listing.lines().all(is_normal), "{listing}");
    let licenses = ["LICENSE-MIT", "LICENSE-APACHE", "THIRD-PARTY-LICENSES.txt"];
    let pages = ["docs/setup.md", "docs/reference/commands.md", "docs/internals/protocol.md"];
    for file in licenses.iter().chain(&pages) {
        assert!(listing.contains(&format!(" {name}/{file}\n")), "{file}: {listing}");
    }
    bash(&dir, "sha256sum kith-* >SHA256SUMS");
    bash(&dir, "sh \"$ROOT/scripts/install.sh\" --target linux-armv7 --dir bin .");
    assert_eq!(bash(&dir, "bin/kith"), "stand-in\n");
}

#[test]
#[ignore = "system: needs zip"]
fn system_the_zip_archive_is_reproducible() {
    let Some(dir) = workspace("zip") else { return };
    pack_twice(&dir, "kith-windows.zip", "pack_archive \"$out\" kith.exe licenses");
    bash(&dir, "unzip -q kith-windows.zip && cmp kith.exe kith-windows/kith.exe");
    assert_eq!(read(dir.path().join("kith-windows/THIRD-PARTY-LICENSES.txt")), "notices\n");
}

#[test]
#[ignore = "system: needs dpkg-deb"]
fn system_the_debian_package_has_its_files_and_is_reproducible() {
    let Some(dir) = workspace("dpkg-deb") else { return };
    let pack = "pack_debian \"$out\" kith \"$KITH\" armhf 'libc6 (>= 2.17)' licenses";
    pack_twice(&dir, "kith.deb", pack);
    assert_eq!(
        bash(&dir, "dpkg-deb --field kith.deb Version Architecture Depends"),
        format!("Version: {VERSION}-1\nArchitecture: armhf\nDepends: libc6 (>= 2.17), adduser\n")
    );
    bash(&dir, "dpkg-deb --raw-extract kith.deb root && cd root && md5sum --check DEBIAN/md5sums");
    let files =
        "cd root; find . -type f -size +0 ! -path '*/docs/*' -printf '%P %m\\n' | LC_ALL=C sort";
    assert_eq!(
        bash(&dir, files).lines().collect::<Vec<_>>(),
        [
            "DEBIAN/conffiles 644",
            "DEBIAN/control 644",
            "DEBIAN/md5sums 644",
            "DEBIAN/postinst 755",
            "DEBIAN/postrm 755",
            "DEBIAN/prerm 755",
            "etc/kith/network/default.toml 644",
            "usr/bin/kith 755",
            "usr/lib/systemd/system/kith.service 644",
            "usr/lib/systemd/user/kith.service 644",
            "usr/share/bash-completion/completions/kith 644",
            "usr/share/doc/kith/README.md 644",
            "usr/share/doc/kith/THIRD-PARTY-LICENSES.txt.gz 644",
            "usr/share/doc/kith/changelog.Debian.gz 644",
            "usr/share/doc/kith/changelog.gz 644",
            "usr/share/doc/kith/copyright 644",
            "usr/share/doc/kith/default.toml 644",
            "usr/share/fish/vendor_completions.d/kith.fish 644",
            "usr/share/man/man1/kith.1.gz 644",
            "usr/share/zsh/vendor-completions/_kith 644",
        ]
    );
    let root = dir.path().join("root");
    assert_eq!(read(root.join("DEBIAN/conffiles")), "/etc/kith/network/default.toml\n");
    for (packaged, source) in [
        ("etc/kith/network/default.toml", "dist/debian/default.toml"),
        ("usr/lib/systemd/system/kith.service", "dist/systemd/kith.service"),
        ("usr/lib/systemd/user/kith.service", "dist/systemd/user/kith.service"),
        ("usr/share/doc/kith/docs/setup.md", "docs/setup.md"),
        ("usr/share/doc/kith/docs/reference/commands.md", "docs/reference/commands.md"),
    ] {
        assert_eq!(read(root.join(packaged)), read(Path::new(ROOT).join(source)), "{packaged}");
    }
}

#[test]
#[ignore = "system: needs dpkg-deb"]
fn system_the_package_of_a_static_binary_needs_no_library() {
    let Some(dir) = workspace("dpkg-deb") else { return };
    bash(&dir, "pack_debian \"$PWD/kith.deb\" kith \"$KITH\" arm64 ''");
    assert_eq!(bash(&dir, "dpkg-deb --field kith.deb Depends"), "adduser\n");
}

#[test]
fn every_library_in_the_web_ui_has_a_license_notice() {
    let notices = read(Path::new(ROOT).join("dist/licenses/web-ui.txt"));
    let headings = notices.lines().filter(|line| line.starts_with("--- "));
    let named: Vec<&str> = headings.flat_map(str::split_whitespace).collect();
    let lock = read(Path::new(ROOT).join("web/package-lock.json"));
    let lock: Value = serde_json::from_str(&lock).unwrap();
    let packages = lock["packages"].as_object().unwrap().iter();
    let bundled: Vec<&str> = packages
        .filter(|(_, package)| package["dev"] != true)
        .filter_map(|(path, _)| path.strip_prefix("node_modules/"))
        .collect();
    assert!(!bundled.is_empty());
    for name in bundled {
        assert!(named.contains(&name), "add the license of {name} to dist/licenses/web-ui.txt");
    }
}
