//! `share --link` and `receive --link`, as a browser uses them.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, UNIX_EPOCH};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::tempdir;

use crate::common::namespace::Machine;
use crate::common::{program, run, wait_until};

/// A running link command.
struct Served {
    child: Child,
    addr: String,
    /// The secret path.
    base: String,
    stderr: tempfile::NamedTempFile,
}

struct Response {
    status: u16,
    head: String,
    body: Vec<u8>,
}

impl Served {
    fn start(home: &Path, args: &[&str]) -> Served {
        Served::spawn(program(home).args(args).args(["--link", "--listen", "127.0.0.1"]))
    }

    fn spawn(command: &mut Command) -> Served {
        let stderr = tempfile::NamedTempFile::new().unwrap();
        let command = command.stdout(Stdio::piped()).stderr(stderr.reopen().unwrap());
        let child = command.spawn().unwrap();
        let mut served = Served { child, addr: String::new(), base: String::new(), stderr };
        let mut url = String::new();
        BufReader::new(served.child.stdout.as_mut().unwrap()).read_line(&mut url).unwrap();
        let parts = url.trim().strip_prefix("http://").and_then(|rest| rest.split_once('/'));
        let (addr, secret) = parts.unwrap_or_else(|| panic!("no URL: {}", served.stderr()));
        served.addr = addr.into();
        served.base = format!("/{secret}");
        served
    }

    fn stderr(&self) -> String {
        fs::read_to_string(self.stderr.path()).unwrap()
    }

    /// Sends the head of a request. `@` in the target stands for the secret path.
    fn begin(&self, method: &str, target: &str, headers: &[&str]) -> TcpStream {
        let mut stream = TcpStream::connect(&self.addr).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let target = target.replacen('@', &self.base, 1);
        let headers: String = headers.iter().flat_map(|header| [header, "\r\n"]).collect();
        let head = format!("{method} {target} HTTP/1.1\r\nHost: {}\r\n{headers}\r\n", self.addr);
        stream.write_all(head.as_bytes()).unwrap();
        stream
    }

    fn get(&self, target: &str, headers: &[&str]) -> Response {
        Response::read(self.begin("GET", target, headers))
    }

    fn begin_upload(&self, name: &str, bytes: usize) -> TcpStream {
        self.begin("PUT", &format!("@/upload?name={name}"), &[&format!("Content-Length: {bytes}")])
    }

    fn upload(&self, name: &str, content: &[u8]) -> Response {
        let mut stream = self.begin_upload(name, content.len());
        stream.write_all(content).unwrap();
        Response::read(stream)
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// The exit status, and standard output after the URL.
    fn end(&mut self) -> (Option<i32>, String) {
        wait_until("the command ends", || self.child.try_wait().unwrap().is_some());
        let mut stdout = String::new();
        self.child.stdout.take().unwrap().read_to_string(&mut stdout).unwrap();
        (self.child.wait().unwrap().code(), stdout)
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Response {
    fn read(mut stream: TcpStream) -> Response {
        let mut all = Vec::new();
        stream.read_to_end(&mut all).unwrap();
        let end = all.windows(4).position(|window| window == b"\r\n\r\n").unwrap() + 4;
        let body = all.split_off(end);
        let head = String::from_utf8(all).unwrap();
        for header in ["referrer-policy: no-referrer", "nosniff", "default-src 'none'"] {
            assert!(head.contains(header), "{head}");
        }
        Response { status: head[9..12].parse().unwrap(), head, body }
    }

    fn header(&self, name: &str) -> &str {
        let value = self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        value.unwrap_or_else(|| panic!("no {name} in {}", self.head))
    }

    fn text(&self) -> &str {
        std::str::from_utf8(&self.body).unwrap().trim_end()
    }
}

fn listing(dir: &Path) -> Vec<String> {
    let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name());
    let mut names: Vec<String> = names.map(|name| name.into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn a_shared_file_survives_previews_and_is_downloaded_whole_or_in_ranges() {
    let home = tempdir().unwrap();
    let name = "Größe <b>\"&.txt";
    fs::write(home.path().join(name), "0123456789").unwrap();
    fs::write(home.path().join("empty"), "").unwrap();
    fs::create_dir_all(home.path().join("photos/2026")).unwrap();
    let mut link = Served::start(home.path(), &["share", name, "photos/", "empty"]);

    let page = link.get("@", &["User-Agent: LinkPreview"]);
    assert!(page.text().contains("Größe &lt;b&gt;&quot;&amp;.txt"), "{}", page.text());
    assert!(page.text().contains(&format!("href=\"{}/files/1\"", link.base)));
    let head = Response::read(link.begin("HEAD", "@/files/0", &[]));
    assert_eq!((head.header("content-length"), head.text()), ("10", ""));
    assert!(!link.stderr().contains("sent"));
    for _ in 0..2 {
        let whole = link.get("@/files/0", &[]);
        assert_eq!((whole.status, whole.text()), (200, "0123456789"));
        assert!(whole.header("content-disposition").contains("UTF-8''Gr%C3%B6%C3%9Fe%20%3Cb"));
    }
    let same = format!("If-Range: {}", head.header("etag"));
    let part = link.get("@/files/0", &["Range: bytes=2-4", &same]);
    assert_eq!((part.status, part.text()), (206, "234"));
    assert_eq!(part.header("content-range"), "bytes 2-4/10");
    assert_eq!(link.get("@/files/0", &["Range: bytes=2-4", "If-Range: \"old\""]).body.len(), 10);
    assert_eq!(link.get("@/files/0", &["Range: bytes=10-"]).status, 416);

    let zip = link.get("@/files/1", &[]);
    assert!(zip.header("content-disposition").contains("photos.zip"));
    assert_eq!(zip.header("content-length"), zip.body.len().to_string());
    assert!(
        zip.body.starts_with(b"PK") && zip.body.windows(12).any(|name| name == b"photos/2026/")
    );
    assert_eq!(link.get("@/files/2", &[]).header("content-length"), "0");

    fs::remove_file(home.path().join(name)).unwrap();
    assert_eq!(link.get("@/files/0", &[]).status, 410);
    link.signal(Signal::INT);
    assert_eq!(link.end().0, Some(0));
    for expected in ["█", "plain HTTP, not encrypted", "10 min", "sent photos.zip to 127.0.0.1"] {
        assert!(link.stderr().contains(expected), "{}", link.stderr());
    }
}

#[test]
fn a_link_serves_nothing_but_its_purpose() {
    let home = tempdir().unwrap();
    fs::write(home.path().join("a"), "a").unwrap();
    let share = Served::start(home.path(), &["share", "a"]);
    let receive = Served::start(home.path(), &["receive"]);
    for target in ["/", "/files/0", "/api/v1/status", "@x", "@/a", "@/files/1", "@/files/../a"] {
        assert_eq!(share.get(target, &[]).status, 404, "{target}");
        assert_eq!(receive.get(target, &[]).status, 404, "{target}");
    }
    assert_eq!(share.get(&receive.base, &[]).status, 404);
    assert_eq!(receive.get("@/files/0", &[]).status, 404);
    assert_eq!(share.upload("b", b"").status, 404);
    assert_eq!(Response::read(receive.begin("PUT", "/upload?name=b", &[])).status, 404);
    assert_eq!(listing(home.path()), ["a"]);
}

#[test]
fn uploads_get_safe_names_and_overwrite_nothing() {
    let home = tempdir().unwrap();
    let out = home.path().canonicalize().unwrap().join("new/in");
    let mut link = Served::start(home.path(), &["receive", "--out", "new/in"]);
    let large: Vec<u8> = (0..200_000u32).flat_map(u32::to_le_bytes).collect();
    let mut printed = String::new();
    for (sent, content, saved) in [
        ("image.jpg", large.as_slice(), "image.jpg"),
        ("image.jpg", b"second", "image (2).jpg"),
        ("..%2F..%2F.profile", b"x", "_.profile"),
        ("C%2B%2B+%E5%86%99.txt&modified=1000000000000", b"", "C++ 写.txt"),
    ] {
        let response = link.upload(sent, content);
        assert_eq!((response.status, response.text()), (201, saved));
        assert!(fs::read(out.join(saved)).unwrap() == content, "{saved}");
        printed += &format!("{}\n", out.join(saved).display());
    }
    assert!(fs::read(out.join("image.jpg")).unwrap() == large);
    let modified = fs::metadata(out.join("C++ 写.txt")).unwrap().modified().unwrap();
    assert_eq!(modified, UNIX_EPOCH + Duration::from_secs(1_000_000_000));
    assert_eq!(listing(&out).len(), 4);
    link.signal(Signal::TERM);
    assert_eq!(link.end(), (Some(0), printed));
}

#[test]
fn the_size_limit_covers_all_files_whether_or_not_they_announce_a_length() {
    let home = tempdir().unwrap();
    let link = Served::start(home.path(), &["receive", "--max-size", "10B"]);
    assert_eq!(link.upload("a", b"123456").status, 201);
    let refusal = link.get("@/check?name=b&bytes=5", &[]);
    assert_eq!(refusal.status, 413);
    assert!(refusal.text().contains("4 B left"), "{}", refusal.text());
    assert_eq!(Response::read(link.begin_upload("b", 5)).status, 413);
    let mut chunked = link.begin("PUT", "@/upload?name=b", &["Transfer-Encoding: chunked"]);
    chunked.write_all(b"3\r\n123\r\n2\r\n45\r\n0\r\n\r\n").unwrap();
    assert_eq!(Response::read(chunked).status, 413);
    assert_eq!(link.upload("c", b"1234").status, 201);
    assert_eq!(listing(home.path()), ["a", "c"]);
}

#[test]
fn an_interrupted_upload_leaves_no_file() {
    let home = tempdir().unwrap();
    let mut link = Served::start(home.path(), &["receive", "--max-size", "10B"]);
    for (length, part) in
        [("Content-Length: 10", "123"), ("Transfer-Encoding: chunked", "3\r\n123\r\n")]
    {
        let mut stream = link.begin("PUT", "@/upload?name=a", &[length]);
        stream.write_all(part.as_bytes()).unwrap();
        wait_until("the upload starts", || listing(home.path()).len() == 1);
        drop(stream);
        wait_until("its file is removed", || listing(home.path()).is_empty());
    }
    let _stalled = link.begin_upload("a", 10);
    wait_until("the whole limit is free again", || listing(home.path()).len() == 1);
    link.signal(Signal::INT);
    assert_eq!(link.end(), (Some(1), String::new()));
    assert_eq!(listing(home.path()), [""; 0]);
}

#[test]
fn too_many_transfers_are_refused_while_the_page_still_loads() {
    let home = tempdir().unwrap();
    let link = Served::start(home.path(), &["receive"]);
    let stalled: Vec<TcpStream> = (0..16).map(|_| link.begin_upload("a", 1)).collect();
    wait_until("all uploads start", || listing(home.path()).len() == stalled.len());
    assert_eq!(link.upload("b", b"").status, 503);
    assert_eq!(link.get("@", &[]).status, 200);
}

#[test]
#[ignore = "full: slow"]
fn an_expired_link_accepts_nothing_new_but_finishes_its_transfers() {
    let home = tempdir().unwrap();
    let film = 32 << 20;
    fs::File::create(home.path().join("film")).unwrap().set_len(film).unwrap();
    let mut share = Served::start(home.path(), &["share", "film", "--expires", "3s"]);
    let download = share.begin("GET", "@/files/0", &[]);
    let mut receive = Served::start(home.path(), &["receive", "--expires", "3s"]);
    let mut upload = receive.begin_upload("a", 2);
    upload.write_all(b"1").unwrap();
    for link in [&share, &receive] {
        wait_until("the link expires", || link.stderr().contains("waiting for 1 in progress"));
        wait_until("its port closes", || TcpStream::connect(&link.addr).is_err());
    }
    upload.write_all(b"2").unwrap();
    assert_eq!(Response::read(upload).status, 201);
    assert_eq!(Response::read(download).body.len() as u64, film);
    assert_eq!((share.end().0, receive.end().0), (Some(0), Some(0)));
    assert_eq!(fs::read(home.path().join("a")).unwrap(), b"12");
}

#[test]
fn mistakes_are_reported_before_a_url_is_printed() {
    let home = tempdir().unwrap();
    fs::write(home.path().join("a"), "abc").unwrap();
    for (command, code, expected) in [
        ("share missing --link", 1, "cannot share missing"),
        ("share /dev/null --link", 1, "not a regular file"),
        ("share a --link --max-size 2B", 1, "exceeds --max-size"),
        ("receive --link --out a", 1, "cannot receive files in a"),
        ("receive --link --listen 192.0.2.1", 1, "cannot listen on 192.0.2.1"),
        ("share a --expires 5m", 2, "--link"),
    ] {
        let done = run(home.path(), &command.split(' ').collect::<Vec<_>>());
        assert_eq!((done.code, done.stdout.as_str()), (Some(code), ""), "{command}");
        assert!(done.stderr.contains(expected), "{command}: {}", done.stderr);
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_the_link_uses_a_private_address_and_never_a_public_one() {
    if !Machine::allowed() {
        return;
    }
    let home = tempdir().unwrap();
    let machine = Machine::new();
    machine.script(
        "ip link add eth0 type veth peer name eth1; ip link set eth0 up; ip link set eth1 up
         ip addr add 203.0.113.7/24 dev eth0; ip route add default dev eth0",
    );
    let mut command = machine.command(env!("CARGO_BIN_EXE_kith"));
    command.args(["receive", "--link", "--expires", "1s"]).current_dir(home.path());
    let refused = command.output().unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("no private IP address"));
    machine.run("ip addr add 192.168.7.2/24 dev eth1");
    assert!(Served::spawn(&mut command).addr.starts_with("192.168.7.2:"));
}

#[test]
fn the_plain_dates_in_a_zip_archive_are_local_time() {
    let home = tempdir().unwrap();
    let dir = home.path().join("d");
    fs::create_dir(&dir).unwrap();
    let three_utc = UNIX_EPOCH + Duration::from_secs(20_000 * 86_400 + 3 * 3600);
    fs::File::open(&dir).unwrap().set_modified(three_utc).unwrap();
    let mut share = program(home.path());
    share.env("TZ", "JST-9").arg("share").arg(&dir).args(["--link", "--listen", "127.0.0.1"]);
    let zip = Served::spawn(&mut share).get("@/files/0", &[]).body;
    assert_eq!(zip[11] >> 3, 12, "the hour of the first entry");
}
