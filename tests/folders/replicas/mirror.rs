//! The manual's recipe that mirrors a disk to an S3 bucket.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::on_disks::back_up;
use super::{CODE, KIB};
use crate::common::namespace;
use crate::common::{Done, path_with_program, skipped, wait_until};
use crate::folders::machine::{files_in, noise, running};

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("our child");
    }
}

#[test]
#[ignore = "system: needs root, rclone and SeaweedFS"]
fn system_a_backup_is_mirrored_to_a_bucket_and_recovered_from_there() {
    if ["rclone", "weed"].iter().any(|name| Command::new(name).arg("version").output().is_err()) {
        return skipped("rclone or SeaweedFS is missing");
    }
    if !namespace::Machine::allowed() {
        return;
    }
    let [laptop] = running(["laptop"]);
    laptop.sh("mkdir -p papers usb bucket new; echo first >papers/thesis.odt");
    let cloud = namespace::Machine::new();
    let mut weed = cloud.command("weed");
    weed.args(["server", "-s3", "-ip=127.0.0.1", "-dir=.", "-master.volumeSizeLimitMB=64"]);
    weed.envs([("AWS_ACCESS_KEY_ID", "test"), ("AWS_SECRET_ACCESS_KEY", "test")]);
    let _server = Server(
        weed.current_dir(laptop.at("bucket"))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    );
    let run = |script: &str, home: &Path| {
        let mut shell = cloud.command("bash");
        shell.args(["-ec", &script.replace("/media/usb", &laptop.at("usb").display().to_string())]);
        shell.env_clear().env("PATH", path_with_program()).env("HOME", home);
        let remote = [
            ("TYPE", "s3"),
            ("PROVIDER", "SeaweedFS"),
            ("ENDPOINT", "http://127.0.0.1:8333"),
            ("ACCESS_KEY_ID", "test"),
            ("SECRET_ACCESS_KEY", "test"),
        ];
        shell.envs(remote.map(|(name, value)| (format!("RCLONE_CONFIG_CLOUD_{name}"), value)));
        Done::of(shell.stdin(fs::File::open(laptop.at(CODE)).unwrap()).output().unwrap())
    };
    let page =
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/replicas.md")).unwrap();
    let (_, section) = page.split_once("## Three copies in two places").unwrap();
    let blocks = Vec::from_iter(section.split("```").filter_map(|block| block.strip_prefix("sh")));
    let [mirror, recover] = blocks[..] else { panic!("{blocks:?}") };

    for round in 0..2 {
        fs::write(laptop.at("papers/film"), noise(round, 700 * KIB)).unwrap();
        back_up(&laptop, "papers", &laptop.at("usb/kith"), &[]);
        let first_use = "rclone mkdir cloud:backups --retries 1 --low-level-retries 1";
        wait_until("the server is ready", || run(first_use, laptop.home.path()).code == Some(0));
        let done = run(mirror, laptop.home.path());
        assert_eq!(done.code, Some(0), "{done:?}");
    }
    // An empty mount point must not empty the bucket.
    laptop.sh("mv usb/kith lost");
    assert_ne!(run(mirror, laptop.home.path()).code, Some(0));
    let done = run(recover, &laptop.at("new"));
    assert_eq!(done.code, Some(0), "{done:?}");
    assert_eq!(files_in(&laptop.at("new/papers")), files_in(&laptop.at("papers")));
}
