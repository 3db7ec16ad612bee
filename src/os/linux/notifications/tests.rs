//! Each test runs a fake session bus, and a copy of this program whose environment names that bus.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::Command;
use std::sync::mpsc::{Sender, channel};

use crate::notifications::Desktop;

const RETURN: u8 = 2;
const ERROR: u8 = 3;

/// How the bus answers `GetCapabilities`.
#[derive(Clone, Copy)]
enum Service {
    Capable(&'static str),
    Missing,
    Silent,
}

fn string(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_le_bytes(), text.as_bytes(), &[0]].concat()
}

fn reply(kind: u8, call: &[u8], signature: &str, body: &[u8]) -> Vec<u8> {
    let mut fields = [&[5, 1, b'u', 0], &call[8..12]].concat();
    if kind == ERROR {
        fields.extend([4, 1, b's', 0]);
        fields.extend(string("org.freedesktop.DBus.Error.ServiceUnknown"));
        fields.resize(fields.len().next_multiple_of(8), 0);
    }
    fields.extend([&[8, 1, b'g', 0, signature.len() as u8], signature.as_bytes(), &[0]].concat());
    let numbers = [body.len() as u32, 1, fields.len() as u32].map(u32::to_le_bytes).concat();
    fields.resize(fields.len().next_multiple_of(8), 0);
    [&[b'l', kind, 0, 1], &numbers[..], &fields, body].concat()
}

fn has(call: &[u8], text: &str) -> bool {
    call.windows(text.len()).any(|part| part == text.as_bytes())
}

fn serve(mut stream: &UnixStream, service: Service, shown: &Sender<Vec<u8>>) {
    let mut reader = BufReader::new(stream);
    for line in reader.by_ref().lines().map(Result::unwrap).take_while(|line| line != "BEGIN") {
        let answer = match line.as_str() {
            "NEGOTIATE_UNIX_FD" => "AGREE_UNIX_FD\r\n",
            "\0AUTH EXTERNAL" => "DATA\r\n",
            _ => "OK 0123456789abcdef0123456789abcdef\r\n",
        };
        stream.write_all(answer.as_bytes()).unwrap();
    }
    let mut head = [0; 16];
    while reader.read_exact(&mut head).is_ok() {
        let number = |at: usize| u32::from_le_bytes(head[at..at + 4].try_into().unwrap()) as usize;
        let mut call = vec![0; number(12).next_multiple_of(8) + number(4)];
        reader.read_exact(&mut call).unwrap();
        let answer = match service {
            _ if has(&call, "Hello") => reply(RETURN, &head, "s", &string(":1.1")),
            Service::Capable(name) if has(&call, "GetCapabilities") => {
                let length = (string(name).len() as u32).to_le_bytes();
                reply(RETURN, &head, "as", &[&length[..], &string(name)].concat())
            }
            Service::Capable(_) => {
                shown.send(call).unwrap();
                reply(RETURN, &head, "u", &[1, 0, 0, 0])
            }
            Service::Missing => reply(ERROR, &head, "s", &string("no such name")),
            Service::Silent => continue,
        };
        stream.write_all(&answer).unwrap();
    }
}

/// Runs the test `name` again as the client. Returns its output and the notifications that it has sent, or `None` in
/// the client itself.
fn show_on(name: &str, service: Option<Service>) -> Option<(String, Vec<Vec<u8>>)> {
    if std::env::var_os("IS_CLIENT").is_some() {
        let shown =
            Desktop::find().and_then(|desktop| desktop.show("From bob", "<b>hi</b> &\0bye"));
        println!("result: {}", shown.map_or_else(|error| error.to_string(), |()| "shown".into()));
        return None;
    }
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("bus");
    let (sender, shown) = channel();
    if let Some(service) = service {
        let listener = UnixListener::bind(&path).unwrap();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let sender = sender.clone();
                std::thread::spawn(move || serve(&stream.unwrap(), service, &sender));
            }
        });
    }
    let mut client = Command::new(std::env::current_exe().unwrap());
    client.args([name, "--nocapture"]).env("IS_CLIENT", "1");
    let output =
        client.env("DBUS_SESSION_BUS_ADDRESS", format!("unix:path={}", path.display())).output();
    Some((String::from_utf8(output.unwrap().stdout).unwrap(), shown.try_iter().collect()))
}

#[test]
fn a_notice_has_the_text_and_no_markup() {
    for (capability, text) in
        [("body-markup", "&lt;b&gt;hi&lt;/b&gt; &amp; bye"), ("body", "<b>hi</b> & bye")]
    {
        let service = Some(Service::Capable(capability));
        let Some((output, shown)) = show_on("a_notice_has_the_text", service) else { return };
        assert!(output.contains("result: shown"), "{output}");
        assert!(shown.len() == 1 && has(&shown[0], "From bob") && has(&shown[0], text));
    }
}

#[test]
fn a_bus_without_notices_says_why() {
    for (service, why) in [
        (Some(Service::Missing), "no such name"),
        (Some(Service::Silent), "does not respond"),
        (None, "No such file"),
    ] {
        let Some((output, _)) = show_on("a_bus_without_notices", service) else { return };
        assert!(output.contains(why), "{output}");
    }
}
