//! `folder recover`.

use std::fs;

use kith::folders::FolderKey;
use kith::folders::replica::code::RecoveryCode;

use super::{CODE, KIB, address, directory, recover, replicated, try_recover};
use crate::contents;
use crate::machine::noise;
use crate::sharing::assert_refused;

#[test]
fn only_the_right_code_recovers_any_state_by_name_address_or_directory() {
    let [mut desk, mut vps] = replicated(["desk", "vps"], &[]);
    desk.write("deep/er/fïlm", noise(1, 300 * KIB));
    desk.sh("cd notes; echo one >list; echo old >old; touch run; chmod +x run; ln -s run link; mkdir empty");
    desk.wait_for(&[&vps]);
    let (earlier, time) = (desk.files(), jiff::Timestamp::now().to_string());
    desk.folder(&["rekey", "notes"]);
    desk.sh("cd notes; echo two >list; rm old");
    desk.wait_for(&[&vps]);
    assert_eq!(recover(&desk, "vps", &[]), desk.files());
    desk.crash();

    let code = fs::read_to_string(desk.at(CODE)).expect("there");
    let mut mistyped = code.clone();
    let other = if mistyped.pop() == Some('a') { 'b' } else { 'a' };
    mistyped.push(other);
    let foreign = RecoveryCode::new(&FolderKey::Write([7; 32]), Default::default()).to_string();
    for source in [address(&vps), directory(&vps)] {
        for (wrong, why) in
            [(&mistyped, "cannot read the recovery code"), (&foreign, "its own code")]
        {
            fs::write(desk.at(CODE), wrong).expect("written");
            assert_refused(try_recover(&desk, &source, &[]), why);
        }
        fs::write(desk.at(CODE), code.to_uppercase()).expect("written");
        assert_refused(try_recover(&desk, &source, &["--at", "3d ago"]), "oldest state");
        assert_eq!(try_recover(&desk, &source, &["--dry-run"]).code, Some(0));
        assert!(!desk.at("recovered").exists());
        assert_eq!(recover(&desk, &source, &["--at", &time]), earlier);
        assert_eq!(recover(&desk, &source, &[]), desk.files());
    }

    vps.crash();
    assert_eq!(try_recover(&desk, &directory(&vps), &[]).code, Some(0));
    assert_refused(try_recover(&desk, &directory(&vps), &["--at", &time]), "not empty");
    assert_eq!(contents(&desk.at("recovered")), contents(&desk.path("")));
}
