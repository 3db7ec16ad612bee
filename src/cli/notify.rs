//! Notices on the desktop, by the freedesktop specification of notifications.
//!
//! Contains a client for the few D-Bus messages that are needed. A complete D-Bus client would be larger than the rest
//! of this verb. The program `notify-send` would get the text of a letter as an argument, and all users of a machine
//! can read the arguments of programs.

use std::io::{self, ErrorKind, Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixStream};
use std::path::PathBuf;
use std::time::Duration;

use super::letters::print_note;
use crate::api::shapes::Received;
use crate::text::{escape, written};

/// Maximum number of notices for letters that come together.
const NOTICES_AT_ONCE: usize = 10;
/// Maximum number of characters of a letter in its notice.
const TEXT_CHARS_MAX: usize = 300;
/// Maximum wait for an answer.
const ANSWERS_WITHIN: Duration = Duration::from_secs(3);
/// Maximum length of a message that is read, bytes. Answers are short.
const MESSAGE_BYTES_MAX: u32 = 1 << 20;
const BUS: [&str; 3] = ["org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus"];
const NOTICES: [&str; 3] = [
    "org.freedesktop.Notifications",
    "/org/freedesktop/Notifications",
    "org.freedesktop.Notifications",
];
/// Types of messages.
const CALL: u8 = 1;
const ANSWER: u8 = 2;
const ERROR: u8 = 3;

/// A connection to the desktop's notification service.
struct Desktop {
    bus: Bus,
    /// Whether the desktop reads the text as markup.
    markup: bool,
}

impl Desktop {
    /// Connects to the desktop of this user.
    fn find() -> io::Result<Desktop> {
        Desktop::on(&addresses(|name| std::env::var(name).ok()))
    }

    fn on(addresses: &[BusAddress]) -> io::Result<Desktop> {
        let mut last = io::Error::new(ErrorKind::NotFound, "there is no session bus");
        for address in addresses {
            match address.connect().and_then(Bus::begin) {
                Ok(mut bus) => {
                    let known = bus.call(NOTICES, "GetCapabilities", "", &[])?;
                    let markup = known.windows(11).any(|word| word == b"body-markup");
                    return Ok(Desktop { bus, markup });
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// Shows a notice. Markup in `text` has no effect.
    fn show(&mut self, title: &str, text: &str) -> io::Result<()> {
        let text = if self.markup { without_markup(text) } else { text.to_owned() };
        let mut body = Encoder::default();
        body.string("kith");
        body.u32(0);
        body.string("");
        body.string(title);
        body.string(&text);
        // No actions and no hints. The desktop decides when the notice disappears.
        body.u32(0);
        body.u32(0);
        body.align(8);
        body.u32(u32::MAX);
        self.bus.call(NOTICES, "Notify", "susssasa{sv}i", &body.0).map(|_| ())
    }
}

/// Shows letters as notices. If there is no desktop, a message says so once, and the letters are only printed.
pub struct Notices {
    desktop: Option<Desktop>,
    told: bool,
}

impl Notices {
    /// Finds the desktop.
    pub fn begin() -> Notices {
        let mut notices = Notices { desktop: None, told: false };
        notices.connect();
        notices
    }

    fn connect(&mut self) {
        match Desktop::find() {
            Ok(desktop) => self.desktop = Some(desktop),
            Err(error) => self.failed(&error),
        }
    }

    fn failed(&mut self, error: &io::Error) {
        self.desktop = None;
        if !std::mem::replace(&mut self.told, true) {
            print_note(&format!(
                "desktop notifications are unavailable ({error}); messages are still printed"
            ));
        }
    }

    /// Shows a notice for each letter. If there are more than `NOTICES_AT_ONCE` letters, a last notice says how many
    /// others came.
    pub fn show(&mut self, letters: &[Received]) {
        if self.desktop.is_none() && !letters.is_empty() {
            // The desktop may have started since the last attempt.
            self.connect();
        }
        let (each, others) = letters.split_at(letters.len().min(NOTICES_AT_ONCE));
        let mut notices: Vec<(String, String)> = each.iter().map(notice).collect();
        if !others.is_empty() {
            notices.push((format!("{} more messages", others.len()), String::new()));
        }
        for (title, text) in notices {
            let Some(desktop) = &mut self.desktop else { return };
            if let Err(error) = desktop.show(&title, &text) {
                self.failed(&error);
            }
        }
    }
}

/// Title and text of the notice for a letter.
fn notice(letter: &Received) -> (String, String) {
    let from = match letter.label.as_str() {
        "" => letter.from.0.short(),
        label => escape(label),
    };
    let mut text = written(letter.text.as_deref().unwrap_or("[binary data]")).join("\n");
    if let Some((end, _)) = text.char_indices().nth(TEXT_CHARS_MAX) {
        text.truncate(end);
        text.push('…');
    }
    (format!("Message from {from}"), text)
}

/// Escapes the characters that begin markup.
fn without_markup(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Where a bus listens.
#[derive(Debug, PartialEq)]
enum BusAddress {
    Path(PathBuf),
    Abstract(String),
}

impl BusAddress {
    fn connect(&self) -> io::Result<UnixStream> {
        match self {
            BusAddress::Path(path) => UnixStream::connect(path),
            BusAddress::Abstract(name) => {
                UnixStream::connect_addr(&SocketAddr::from_abstract_name(name)?)
            }
        }
    }
}

/// The addresses of the session bus, from the environment.
fn addresses(env: impl Fn(&str) -> Option<String>) -> Vec<BusAddress> {
    let Some(all) = env("DBUS_SESSION_BUS_ADDRESS") else {
        let dir = env("XDG_RUNTIME_DIR").map(PathBuf::from);
        return dir.into_iter().map(|dir| BusAddress::Path(dir.join("bus"))).collect();
    };
    let keys = all.split(';').filter_map(|one| one.strip_prefix("unix:"));
    let address = |key: &str| {
        let (name, value) = key.split_once('=')?;
        match name {
            "path" => Some(BusAddress::Path(value.into())),
            "abstract" => Some(BusAddress::Abstract(value.into())),
            _ => None,
        }
    };
    keys.filter_map(|keys| keys.split(',').find_map(address)).collect()
}

struct Bus {
    stream: UnixStream,
    serial: u32,
}

impl Bus {
    /// Logs in with the id of the current user. The bus compares the id with the credentials of the socket.
    fn begin(mut stream: UnixStream) -> io::Result<Bus> {
        stream.set_read_timeout(Some(ANSWERS_WITHIN))?;
        stream.set_write_timeout(Some(ANSWERS_WITHIN))?;
        let user = rustix::process::getuid().as_raw().to_string();
        let user: String = user.bytes().map(|digit| format!("{digit:02x}")).collect();
        stream.write_all(format!("\0AUTH EXTERNAL {user}\r\n").as_bytes())?;
        let mut line = Vec::new();
        while !line.ends_with(b"\r\n") && line.len() < 1024 {
            let mut byte = [0];
            stream.read_exact(&mut byte)?;
            line.push(byte[0]);
        }
        if !line.starts_with(b"OK") {
            return Err(io::Error::new(
                ErrorKind::PermissionDenied,
                "the session bus rejected the connection",
            ));
        }
        stream.write_all(b"BEGIN\r\n")?;
        let mut bus = Bus { stream, serial: 0 };
        bus.call(BUS, "Hello", "", &[])?;
        Ok(bus)
    }

    /// Calls a method. Returns the body of the answer.
    fn call(
        &mut self,
        [to, path, interface]: [&str; 3],
        method: &str,
        signature: &str,
        body: &[u8],
    ) -> io::Result<Vec<u8>> {
        self.serial += 1;
        let mut fields = Encoder::default();
        for (code, kind, value) in
            [(1, "o", path), (2, "s", interface), (3, "s", method), (6, "s", to)]
        {
            fields.field(code, kind);
            fields.string(value);
        }
        if !signature.is_empty() {
            fields.field(8, "g");
            fields.signature(signature);
        }
        let mut message = Encoder(vec![b'l', CALL, 0, 1]);
        message.u32(length(body)?);
        message.u32(self.serial);
        message.u32(length(&fields.0)?);
        message.0.extend(fields.0);
        message.align(8);
        message.0.extend(body);
        self.stream.write_all(&message.0)?;
        loop {
            let (kind, answers, body) = self.read()?;
            match kind {
                ANSWER if answers == Some(self.serial) => return Ok(body),
                ERROR if answers == Some(self.serial) => {
                    let why = body.get(4..).unwrap_or_default();
                    let why = String::from_utf8_lossy(why.split(|b| *b == 0).next().unwrap_or(why));
                    return Err(io::Error::other(why.into_owned()));
                }
                // Signals and other messages are ignored.
                _ => {}
            }
        }
    }

    /// Reads a message: its type, the call that it answers, and its body.
    fn read(&mut self) -> io::Result<(u8, Option<u32>, Vec<u8>)> {
        let mut head = [0; 16];
        self.stream.read_exact(&mut head)?;
        let number = |at: usize| {
            let bytes = [head[at], head[at + 1], head[at + 2], head[at + 3]];
            if head[0] == b'l' { u32::from_le_bytes(bytes) } else { u32::from_be_bytes(bytes) }
        };
        let (body, fields) = (number(4), number(12));
        if body > MESSAGE_BYTES_MAX || fields > MESSAGE_BYTES_MAX {
            return Err(io::Error::new(ErrorKind::InvalidData, "a D-Bus message is too long"));
        }
        let mut rest = vec![0; (fields.next_multiple_of(8) + body) as usize];
        self.stream.read_exact(&mut rest)?;
        let body = rest.split_off(fields.next_multiple_of(8) as usize);
        // The field REPLY_SERIAL: its code, the signature "u", and the number. Fields begin at multiples of 8.
        let answers = rest.chunks_exact(8).find(|field| field[..4] == [5, 1, b'u', 0]);
        let answers = answers.map(|field| {
            let bytes = [field[4], field[5], field[6], field[7]];
            if head[0] == b'l' { u32::from_le_bytes(bytes) } else { u32::from_be_bytes(bytes) }
        });
        Ok((head[1], answers, body))
    }
}

fn length(bytes: &[u8]) -> io::Result<u32> {
    u32::try_from(bytes.len()).map_err(io::Error::other)
}

/// Writes values in the format of D-Bus. Each value starts at a multiple of its size.
#[derive(Default)]
struct Encoder(Vec<u8>);

impl Encoder {
    fn align(&mut self, to: usize) {
        self.0.resize(self.0.len().next_multiple_of(to), 0);
    }

    fn u32(&mut self, value: u32) {
        self.align(4);
        self.0.extend(value.to_le_bytes());
    }

    fn string(&mut self, text: &str) {
        // A zero ends a string, so the text must not contain one.
        let text = text.replace('\0', " ");
        self.u32(u32::try_from(text.len()).unwrap_or(u32::MAX));
        self.0.extend(text.as_bytes());
        self.0.push(0);
    }

    fn signature(&mut self, text: &str) {
        self.0.push(u8::try_from(text.len()).unwrap_or(u8::MAX));
        self.0.extend(text.as_bytes());
        self.0.push(0);
    }

    /// Begins a field of the header with a value of this type.
    fn field(&mut self, code: u8, kind: &str) {
        self.align(8);
        self.0.push(code);
        self.signature(kind);
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;
    use std::thread;

    use super::*;

    /// The bytes that a bus sends for a call: a signal that must be ignored, then the answer.
    fn answer(kind: u8, serial: u32, body: &[u8]) -> Vec<u8> {
        let mut all = Vec::new();
        for (kind, code) in [(4, 9), (kind, 5)] {
            let mut message = Encoder(vec![b'l', kind, 0, 1]);
            message.u32(body.len() as u32);
            message.u32(77);
            message.u32(8);
            message.field(code, "u");
            message.u32(serial);
            message.0.extend(body);
            all.extend(message.0);
        }
        all
    }

    /// A fake desktop that sends these answers. Its thread returns the calls that it received.
    fn desktop(
        answers: Vec<(u8, Vec<u8>)>,
    ) -> (tempfile::TempDir, Vec<BusAddress>, thread::JoinHandle<Vec<Vec<u8>>>) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("bus");
        let listener = UnixListener::bind(&path).unwrap();
        let served = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut bytes = [0; 4096];
            let n = stream.read(&mut bytes).unwrap();
            assert!(bytes[..n].starts_with(b"\0AUTH EXTERNAL 3"));
            stream.write_all(b"OK 1234\r\n").unwrap();
            stream.read_exact(&mut bytes[..7]).unwrap();
            let mut calls = Vec::new();
            for (serial, (kind, body)) in (1..).zip(answers) {
                let n = stream.read(&mut bytes).unwrap();
                calls.push(bytes[..n].to_vec());
                stream.write_all(&answer(kind, serial, &body)).unwrap();
            }
            calls
        });
        (dir, vec![BusAddress::Path(path)], served)
    }

    fn has(call: &[u8], text: &str) -> bool {
        call.windows(text.len()).any(|part| part == text.as_bytes())
    }

    #[test]
    fn a_notice_has_the_text_and_no_markup() {
        for (capabilities, shown) in
            [(&b"body-markup"[..], "&lt;b&gt;hi&lt;/b&gt; &amp; bye"), (b"body", "<b>hi</b> & bye")]
        {
            let answers = vec![(ANSWER, vec![]), (ANSWER, capabilities.to_vec()), (ANSWER, vec![])];
            let (_dir, addresses, served) = desktop(answers);
            let mut desktop = Desktop::on(&addresses).unwrap();
            desktop.show("Letter from bob", "<b>hi</b> & bye").unwrap();
            let calls = served.join().unwrap();
            assert!(has(&calls[0], "Hello") && has(&calls[1], "GetCapabilities"));
            assert!(has(&calls[2], "Letter from bob") && has(&calls[2], shown));
        }
    }

    #[test]
    fn a_bus_without_notices_says_why() {
        let why = b"\x0b\0\0\0no such name\0".to_vec();
        let (_dir, addresses, served) = desktop(vec![(ANSWER, vec![]), (ERROR, why)]);
        let error = Desktop::on(&addresses).err().unwrap();
        assert_eq!(error.to_string(), "no such name");
        served.join().unwrap();
        assert!(Desktop::on(&[BusAddress::Path("/nowhere/bus".into())]).is_err());
        assert!(Desktop::on(&[]).is_err());
    }

    #[test]
    fn addresses_are_read_as_the_session_writes_them() {
        let set = |value: &'static str| {
            move |name: &str| (name == "DBUS_SESSION_BUS_ADDRESS").then(|| value.into())
        };
        let path = |path: &str| BusAddress::Path(path.into());
        let given = "tcp:host=x;unix:path=/run/user/7/bus,guid=1;unix:guid=2,abstract=/tmp/dbus-x";
        let both = [path("/run/user/7/bus"), BusAddress::Abstract("/tmp/dbus-x".into())];
        assert_eq!(addresses(set(given)), both);
        let runtime = |name: &str| (name == "XDG_RUNTIME_DIR").then(|| "/run/user/7".into());
        assert_eq!(addresses(runtime), [path("/run/user/7/bus")]);
        assert_eq!(addresses(|_| None), []);
    }
}
