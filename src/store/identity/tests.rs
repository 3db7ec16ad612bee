mod golden;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rcgen::date_time_ymd;
use sha2::{Digest, Sha256};
use tempfile::TempDir;
use x509_parser::prelude::FromDer;

use super::*;

fn write(dir: &TempDir, name: &str, text: &str) -> PathBuf {
    let path = dir.path().join(name);
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
    path
}

fn section(tag: &str, bytes: &[u8]) -> String {
    pem_text(tag, bytes)
}

/// The error message; it must be a single line.
fn message(result: Result<Identity, IdentityError>) -> String {
    let text = result.unwrap_err().to_string();
    assert!(!text.contains('\n'), "{text}");
    text
}

#[test]
fn the_id_is_the_hash_of_the_spki_in_the_certificate() {
    let identity = Identity::generate().unwrap();
    let der = identity.certificate();
    let (_, cert) = x509_parser::certificate::X509Certificate::from_der(der).unwrap();
    assert_eq!(identity.id().0, <[u8; 32]>::from(Sha256::digest(cert.public_key().raw)));
    assert_eq!(certificate::key_of(der), Ok(identity.key()));
}

#[test]
fn signatures_check_and_wrong_ones_do_not() {
    let (ours, other) = (Identity::generate().unwrap(), Identity::generate().unwrap());
    let sig = ours.sign(b"message");
    assert!(other.verify(&ours.key(), b"message", &sig));
    assert!(!other.verify(&other.key(), b"message", &sig));
    assert!(!other.verify(&ours.key(), b"massage", &sig));
    assert!(!other.verify(&ours.key(), b"message", &sig[..63]));
    assert!(!other.verify(&ours.key(), b"message", &[]));
    assert!(!other.verify(&[0xff; 32], b"message", &sig), "a key that is no point");
}

#[test]
fn a_restart_is_the_same_node() {
    let tmp = tempfile::tempdir().unwrap();
    let dir = StateDir::open(tmp.path()).unwrap();
    let first = Identity::load_or_create(&dir).unwrap();
    let key = tmp.path().join(KEY_FILE);
    assert_eq!(fs::metadata(&key).unwrap().permissions().mode() & 0o777, 0o600);
    let again = Identity::load_or_create(&dir).unwrap();
    assert_eq!((again.id(), again.certificate()), (first.id(), first.certificate()));

    fs::remove_file(tmp.path().join(CERTIFICATE_FILE)).unwrap();
    assert_eq!(Identity::load_or_create(&dir).unwrap().id(), first.id());

    fs::remove_file(key).unwrap();
    assert!(message(Identity::load_or_create(&dir)).contains("restore the key"));
}

#[test]
fn a_key_that_others_can_read_is_refused_with_the_command_that_helps() {
    let tmp = tempfile::tempdir().unwrap();
    let dir = StateDir::open(tmp.path()).unwrap();
    Identity::load_or_create(&dir).unwrap();
    let key = tmp.path().join(KEY_FILE);
    for mode in [0o644, 0o640, 0o604, 0o620] {
        fs::set_permissions(&key, Permissions::from_mode(mode)).unwrap();
        let text = message(Identity::load_or_create(&dir));
        assert!(text.ends_with(&format!("chmod 600 {}", key.display())), "{text}");
    }
    fs::set_permissions(&key, Permissions::from_mode(0o400)).unwrap();
    Identity::load_or_create(&dir).unwrap();
}

#[test]
#[ignore = "system: needs openssl and ssh-keygen"]
fn system_every_encoding_of_a_key_is_the_same_node() {
    let tmp = tempfile::tempdir().unwrap();
    let script = "umask 077
        ssh-keygen -N '' -f rsa.ssh -t rsa -b 2048
        ssh-keygen -N '' -f p256.ssh -t ecdsa -b 256
        ssh-keygen -N '' -f p521.ssh -t ecdsa -b 521
        for key in rsa p256 p521; do
            cp $key.ssh $key.old
            ssh-keygen -p -N '' -m PEM -f $key.old
            openssl pkcs8 -topk8 -nocrypt -in $key.old -out $key.pkcs8
            openssl req -x509 -key $key.old -out $key.crt -subj /CN=kith
        done
        ssh-keygen -N '' -f ed25519 -t ed25519
        ssh-keygen -N passphrase -a 1 -f locked -t ed25519";
    let done = Command::new("sh").args(["-ec", script]).current_dir(tmp.path()).output().unwrap();
    if done.status.code() == Some(127) {
        return kith_os::testing::skipped("there is no openssl or ssh-keygen here");
    }
    assert!(done.status.success(), "{done:?}");
    let file = |name: &str| tmp.path().join(name);
    let mut ids = std::collections::BTreeSet::new();
    for (name, other) in [("rsa", "p256.crt"), ("p256", "p521.crt"), ("p521", "rsa.crt")] {
        let id = Identity::from_pem(&file(name).with_extension("old"), None).unwrap().id();
        assert!(ids.insert(id));
        for encoding in ["ssh", "old", "pkcs8"] {
            let key = file(name).with_extension(encoding);
            let identity = Identity::from_pem(&key, Some(&key.with_extension("crt"))).unwrap();
            assert_eq!(identity.id(), id, "{name}.{encoding}");
            assert_eq!(certificate::key_of(identity.certificate()), Ok(identity.key()));
            assert!(
                message(Identity::from_pem(&key, Some(&file(other)))).contains("does not match")
            );
        }
    }
    let public = fs::read_to_string(file("ed25519.pub")).unwrap();
    let public =
        data_encoding::BASE64.decode(public.split(' ').nth(1).unwrap().as_bytes()).unwrap();
    assert!(public.ends_with(&Identity::from_pem(&file("ed25519"), None).unwrap().key()));
    assert!(message(Identity::from_pem(&file("locked"), None)).contains("is encrypted"));
}

#[test]
fn every_other_way_a_key_file_can_be_wrong_has_its_line() {
    let tmp = tempfile::tempdir().unwrap();
    let good = Identity::generate().unwrap();
    let pkcs8 = good.pkcs8().unwrap();
    let truncated = section("PRIVATE KEY", &pkcs8.as_ref()[..40]);
    let legacy = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\n\
                  AAAA\n-----END RSA PRIVATE KEY-----\n";
    for (text, wanted) in [
        ("", "no PEM section PRIVATE KEY"),
        ("\u{0}\u{1}binary", "no PEM section PRIVATE KEY"),
        ("-----BEGIN PRIVATE KEY-----\n!!!!\n-----END PRIVATE KEY-----\n", "no PEM section"),
        ("-----BEGIN PRIVATE KEY-----\nAAAA\n", "no PEM section"),
        (section("CERTIFICATE", good.certificate()).as_str(), "no PEM section PRIVATE KEY"),
        (section("ENCRYPTED PRIVATE KEY", b"x").as_str(), "remove the passphrase"),
        (section("DSA PRIVATE KEY", b"old").as_str(), "openssl genpkey -algorithm ed25519"),
        (legacy, "remove the passphrase"),
        (truncated.as_str(), "damaged"),
        (section("PRIVATE KEY", b"").as_str(), "damaged"),
    ] {
        let path = write(&tmp, "key.pem", text);
        let line = message(Identity::from_pem(&path, None));
        assert!(line.contains(wanted), "{text:?}: {line}");
    }
    let none = tmp.path().join("none");
    assert!(message(Identity::from_pem(&none, None)).contains("does not exist"));
    fs::create_dir(&none).unwrap();
    fs::set_permissions(&none, Permissions::from_mode(0o700)).unwrap();
    assert!(message(Identity::from_pem(&none, None)).contains("cannot read"));
}

#[test]
fn a_certificate_must_be_one_that_peers_accept_for_this_key() {
    let tmp = tempfile::tempdir().unwrap();
    let (ours, other) = (Identity::generate().unwrap(), Identity::generate().unwrap());
    let key = write(&tmp, "key.pem", &ours.key_pem().unwrap());
    let with = |text: &str| {
        let cert = write(&tmp, "cert.pem", text);
        Identity::from_pem(&key, Some(&cert))
    };
    let given = Identity::from_pem(&key, None).unwrap();
    assert_eq!(given.id(), ours.id());
    let kept = with(&section("CERTIFICATE", ours.certificate())).unwrap();
    assert_eq!(kept.certificate(), ours.certificate());

    let text = message(with(&section("CERTIFICATE", other.certificate())));
    assert!(text.contains("does not match the key"), "{text}");
    assert!(message(with(&section("CERTIFICATE", b"x"))).contains("not well-formed"));
    assert!(message(with("hello")).contains("no PEM section CERTIFICATE"));
    assert!(message(Identity::from_pem(&key, Some(&tmp.path().join("no")))).contains("not exist"));

    let mut params = CertificateParams::default();
    params.not_after = date_time_ymd(2020, 1, 1);
    let signer = Signer { pair: &ours.pair, key: &ours.key };
    let expired = params.self_signed(&signer).unwrap();
    let taken = with(&section("CERTIFICATE", expired.der())).unwrap();
    assert_eq!(taken.certificate(), &**expired.der(), "whatever its dates");
}

#[test]
fn debug_does_not_show_the_key() {
    let identity = Identity::generate().unwrap();
    assert_eq!(format!("{identity:?}"), format!("Identity({})", identity.id().short()));
}

#[test]
#[ignore = "system: needs openssl"]
fn system_the_commands_in_the_messages_work() {
    let tmp = tempfile::tempdir().unwrap();
    let script = "openssl genpkey -algorithm ed25519 -out key.pem && \
                  openssl req -x509 -key key.pem -out cert.pem -days 3650 -subj /CN=kith && \
                  openssl pkey -in key.pem -aes256 -passout pass:x -out locked.pem && \
                  openssl genrsa -traditional -out rsa.pem 2048 && \
                  openssl ecparam -name prime256v1 -genkey -out ec.pem";
    let status = Command::new("sh")
        .args(["-c", &format!("openssl version && umask 077 && {script}")])
        .current_dir(tmp.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .unwrap();
    if status.code() == Some(127) {
        return kith_os::testing::skipped("there is no openssl here");
    }
    assert!(status.success());
    let file = |name: &str| tmp.path().join(name);
    Identity::from_pem(&file("key.pem"), Some(&file("cert.pem"))).unwrap();
    let load = |name: &str| Identity::from_pem(&file(name), None);
    assert!(matches!(load("locked.pem"), Err(IdentityError::Encrypted(_))));
    assert_ne!(load("rsa.pem").unwrap().id(), load("ec.pem").unwrap().id());
}

#[test]
fn what_is_no_key_is_called_what_it_is() {
    let tmp = tempfile::tempdir().unwrap();
    let ours = Identity::generate().unwrap();
    let (pem, der) = (ours.key_pem().unwrap(), ours.pkcs8().unwrap());
    let read = |bytes: &[u8]| {
        let key = tmp.path().join("a key.pem");
        std::fs::write(&key, bytes).unwrap();
        std::fs::set_permissions(&key, std::os::unix::fs::PermissionsExt::from_mode(0o600))
            .unwrap();
        Identity::from_pem(&key, None)
    };
    let utf16 = |text: &str| -> Vec<u8> {
        [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect()
    };
    let certificate = pem_text("CERTIFICATE", ours.certificate());
    for (bytes, says) in [
        (
            der.as_ref(),
            &["is in DER format", "openssl pkey -inform DER -in '", "a key.pem' -out key.pem"][..],
        ),
        (b"", &["is empty"]),
        (certificate.as_bytes(), &["contains a certificate, but no PEM section PRIVATE KEY"]),
        (&utf16(&pem)[..99], &["line 2, character 21 is not UTF-16; save it as UTF-8"]),
        (b"hello", &["has no PEM section PRIVATE KEY"]),
    ] {
        let text = message(read(bytes));
        assert!(says.iter().all(|says| text.contains(says)), "{text}");
    }
    // UTF-16 as written by PowerShell, and UTF-8 with a byte-order mark.
    for bytes in [utf16(&pem), format!("\u{feff}{}", *pem).replace('\n', "\r\n").into_bytes()] {
        assert_eq!(read(&bytes).unwrap().id(), ours.id());
    }
}

#[test]
fn an_exposed_key_is_used_only_on_a_disk_that_keeps_no_permissions() {
    let tmp = tempfile::tempdir().unwrap();
    let dir = StateDir::open(tmp.path()).unwrap();
    let id = Identity::load_or_create(&dir).unwrap().id();
    let everyone = std::os::unix::fs::PermissionsExt::from_mode(0o777);
    std::fs::set_permissions(tmp.path().join(KEY_FILE), everyone).unwrap();
    let refused = Identity::load_or_create(&dir).unwrap_err();
    assert!(matches!(refused, IdentityError::Exposed { .. }), "{refused}");
    assert_eq!(Identity::load_with(&dir, || false).unwrap().id(), id);
}
