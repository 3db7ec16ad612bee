//! The part of a home router that opens ports on request: PCP (RFC 6887), NAT-PMP (RFC 6886) and the necessary parts of
//! UPnP.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::namespace::Machine;

/// The protocol that a router understands, or what it does instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Speaks {
    Pcp,
    NatPmp,
    Upnp,
    /// UPnP. All ports stay open until they are closed, as at some old routers.
    UpnpForever,
    /// UPnP. Reports a conflict for every port that is open, even to the host that opened it.
    UpnpStrict,
    /// UPnP with an IP service that is offline and a PPP service that is connected, as at DSL routers.
    UpnpTwoServices,
    /// Receives requests of all three protocols, and answers none.
    Nothing,
    /// Answers PCP with "not authorized".
    Refusals,
    /// Answers everything with meaningless bytes.
    Nonsense,
}

/// An open port: the host and port that it leads to, the nonce that is needed to change it, and the requested time in
/// seconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenPort {
    pub host: (Ipv4Addr, u16),
    nonce: Vec<u8>,
    pub lease: u32,
}

impl OpenPort {
    /// A port of another host.
    pub fn of(host: (Ipv4Addr, u16)) -> OpenPort {
        OpenPort { host, nonce: Vec::new(), lease: 0 }
    }
}

/// The state of a router.
pub struct State {
    pub public: Ipv4Addr,
    pub ports: BTreeMap<u16, OpenPort>,
    /// Number of received requests, whether understood or not.
    pub heard: u32,
    /// Number of mappings that UPnP requests have added or renewed.
    pub added: u32,
    /// Whether PCP and NAT-PMP requests are ignored.
    pub deaf: bool,
    begun: Instant,
}

/// The service of one router. It ends when this value is dropped.
pub struct Gateway {
    state: Arc<Mutex<State>>,
    ended: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Gateway {
    /// Starts the service on a router. `lan` is the router's address in its local network.
    pub fn start(router: &Machine, lan: Ipv4Addr, public: Ipv4Addr, speaks: Speaks) -> Gateway {
        let state = State {
            public,
            ports: BTreeMap::new(),
            heard: 0,
            added: 0,
            deaf: false,
            begun: Instant::now(),
        };
        let (state, ended) = (Arc::new(Mutex::new(state)), Arc::new(AtomicBool::new(false)));
        let begin = |serve: fn(&Service)| {
            let service = Service { state: state.clone(), ended: ended.clone(), lan, speaks };
            let (ready, begun) = std::sync::mpsc::channel();
            thread::scope(|scope| {
                scope.spawn(|| {
                    // A new thread is in the same network as the thread that starts it.
                    router.enter();
                    ready.send(thread::spawn(move || serve(&service))).expect("we wait");
                });
            });
            begun.recv().expect("it has started")
        };
        let threads = vec![begin(Service::packets), begin(Service::search), begin(Service::device)];
        Gateway { state, ended, threads }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while locked")
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            assert!(thread.join().is_ok() || thread::panicking(), "the router crashed");
        }
    }
}

/// The data that each thread of the service needs.
struct Service {
    state: Arc<Mutex<State>>,
    ended: Arc<AtomicBool>,
    lan: Ipv4Addr,
    speaks: Speaks,
}

const NONSENSE: &[u8] = &[0xff; 61];
const DEVICE: &str = "urn:schemas-upnp-org:service:WANIPConnection:1";
const PPP_SERVICE: &str = "<service><serviceType>urn:schemas-upnp-org:service:WANPPPConnection:1</serviceType>\
                           <SCPDURL>/actions</SCPDURL><controlURL>/ppp</controlURL></service>";

impl Service {
    fn runs(&self) -> bool {
        !self.ended.load(Ordering::Relaxed)
    }

    fn hear(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock().expect("no panic while locked");
        state.heard += 1;
        state
    }

    /// Opens a port, or closes it if `lease` is 0. Returns the public port; `None` if the port was opened with another
    /// nonce.
    fn open(
        state: &mut State,
        host: (Ipv4Addr, u16),
        wanted: u16,
        nonce: &[u8],
        lease: u32,
    ) -> Option<u16> {
        let open = state.ports.iter().find(|(_, open)| open.host == host);
        let port = match open {
            Some((port, open)) if open.nonce == nonce => *port,
            Some(_) => return None,
            None if lease == 0 => return Some(0),
            None if wanted == 0 || state.ports.contains_key(&wanted) => {
                (50_000 + wanted % 10_000..u16::MAX).find(|port| !state.ports.contains_key(port))?
            }
            None => wanted,
        };
        let open = OpenPort { host, nonce: nonce.into(), lease };
        Self::forward(state, port, (lease > 0).then_some(open));
        Some(if lease == 0 { 0 } else { port })
    }

    /// Forwards a port to this host only, or to none.
    fn forward(state: &mut State, port: u16, open: Option<OpenPort>) {
        let nft = |what: &str, to: String| {
            let mut nft = Command::new("nft");
            let done = nft.args([what, "element", "ip", "home", "ports"]).arg(to).status();
            assert!(done.expect("nft").success());
        };
        if state.ports.remove(&port).is_some() {
            nft("delete", format!("{{ {port} }}"));
        }
        if let Some(open) = open {
            nft("add", format!("{{ {port} : {} . {} }}", open.host.0, open.host.1));
            state.ports.insert(port, open);
        }
    }

    /// Answers requests by PCP and NAT-PMP.
    fn packets(&self) {
        let socket = UdpSocket::bind((self.lan, 5351)).expect("the port is free");
        while self.runs() {
            let Some((request, SocketAddr::V4(from))) = receive(&socket) else { continue };
            let mut state = self.hear();
            if state.deaf {
                continue;
            }
            if let Some(answer) = self.answer(&mut state, &request, *from.ip()) {
                socket.send_to(&answer, from).expect("it was reached a moment ago");
            }
        }
    }

    fn answer(&self, state: &mut State, request: &[u8], from: Ipv4Addr) -> Option<Vec<u8>> {
        let at = |at: usize| u16::from_be_bytes([request[at], request[at + 1]]);
        let long = |at: usize| u32::from_be_bytes(request[at..at + 4].try_into().expect("four"));
        let epoch = u32::try_from(state.begun.elapsed().as_secs()).expect("short").to_be_bytes();
        let public = state.public;
        Some(match (self.speaks, request[0], request[1]) {
            (Speaks::Nonsense, ..) => NONSENSE.into(),
            (Speaks::Pcp | Speaks::Refusals, 2, 1) => {
                let (nonce, host, lease) = (&request[24..36], (from, at(40)), long(4));
                let port = match self.speaks {
                    Speaks::Pcp => Self::open(state, host, at(42), nonce, lease),
                    _ => None,
                };
                let head = [&[2, 0x81, 0, if port.is_some() { 0 } else { 2 }], &request[4..8]];
                let place =
                    [&port.unwrap_or(0).to_be_bytes()[..], &public.to_ipv6_mapped().octets()];
                [&head.concat(), &epoch[..], &[0; 12], &request[24..42], &place.concat()].concat()
            }
            (Speaks::NatPmp, 0, 0) => [&[0, 0x80, 0, 0], &epoch[..], &public.octets()].concat(),
            (Speaks::NatPmp, 0, 2) => {
                let port = Self::open(state, (from, at(4)), at(6), &[], long(8)).expect("no nonce");
                let head = [&[0, 0x82, 0, 0], &epoch[..], &request[4..6]].concat();
                [&head[..], &port.to_be_bytes(), &request[8..12]].concat()
            }
            (Speaks::NatPmp, ..) => [&[0, 0x81, 0, 1], &epoch[..]].concat(),
            _ => return None,
        })
    }

    /// Answers the search for UPnP devices.
    fn search(&self) {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 1900)).expect("the port is free");
        let group = Ipv4Addr::new(239, 255, 255, 250);
        socket.join_multicast_v4(&group, &self.lan).expect("the network is up");
        while self.runs() {
            let Some((_, from)) = receive(&socket) else { continue };
            drop(self.hear());
            let found = format!("HTTP/1.1 200 OK\r\nLOCATION: http://{}:5000/\r\n\r\n", self.lan);
            match self.speaks {
                Speaks::Upnp
                | Speaks::UpnpForever
                | Speaks::UpnpStrict
                | Speaks::UpnpTwoServices => drop(socket.send_to(found.as_bytes(), from)),
                Speaks::Nonsense => drop(socket.send_to(NONSENSE, from)),
                _ => {}
            }
        }
    }

    /// Answers requests to the UPnP device.
    fn device(&self) {
        let listener = TcpListener::bind((self.lan, 5000)).expect("the port is free");
        listener.set_nonblocking(true).expect("a socket can do that");
        while self.runs() {
            match listener.accept() {
                Ok((stream, from)) => self.serve(stream, from),
                Err(_) => thread::sleep(Duration::from_millis(20)),
            }
        }
    }

    fn serve(&self, mut stream: TcpStream, from: SocketAddr) {
        stream.set_nonblocking(false).expect("a socket can do that");
        stream.set_read_timeout(Some(Duration::from_secs(1))).expect("not zero");
        let (mut request, mut some) = (String::new(), [0; 4096]);
        let whole = |request: &str| {
            let post = request.starts_with("POST");
            request.contains("\r\n\r\n") && (!post || request.contains("</s:Envelope>"))
        };
        while !whole(&request) {
            let Ok(n @ 1..) = stream.read(&mut some) else { return };
            request += &String::from_utf8_lossy(&some[..n]);
        }
        let field = |name: &str| {
            let value = request.split_once(&format!("<{name}>"))?.1.split_once('<')?.0;
            Some(value.to_owned())
        };
        let number = |name: &str| field(name).and_then(|n| n.parse::<u32>().ok()).unwrap_or(0);
        let port = |name: &str| u16::try_from(number(name)).expect("a port");
        let mut state = self.hear();
        let done = |action: &str, inside: &str| {
            format!(
                "<Envelope><Body><{action}Response>{inside}</{action}Response></Body></Envelope>"
            )
        };
        let refused = |code: u16| {
            format!(
                "<Envelope><Body><Fault><detail><UPnPError><errorCode>{code}</errorCode>\
                 <errorDescription>no</errorDescription></UPnPError></detail></Fault></Body></Envelope>"
            )
        };
        let two_services = self.speaks == Speaks::UpnpTwoServices;
        let online =
            !state.public.is_unspecified() && two_services == request.starts_with("POST /ppp ");
        let body = if request.starts_with("GET / ") {
            let ppp = if two_services { PPP_SERVICE } else { "" };
            format!(
                "<root><device><serviceList><service><serviceType>{DEVICE}</serviceType><SCPDURL>/actions</SCPDURL>\
                 <controlURL>/control</controlURL></service>{ppp}</serviceList></device></root>"
            )
        } else if request.starts_with("GET") {
            let actions = [
                (
                    "AddPortMapping",
                    &[
                        "NewExternalPort",
                        "NewInternalPort",
                        "NewInternalClient",
                        "NewLeaseDuration",
                        "NewPortMappingDescription",
                    ][..],
                ),
                ("DeletePortMapping", &["NewExternalPort"]),
            ];
            let action = |(name, arguments): &(&str, &[&str])| {
                let argument = |name: &&str| {
                    format!("<argument><name>{name}</name><direction>in</direction></argument>")
                };
                let arguments: String = arguments.iter().map(argument).collect();
                format!(
                    "<action><name>{name}</name><argumentList>{arguments}</argumentList></action>"
                )
            };
            let actions: String = actions.iter().map(action).collect();
            format!("<scpd><actionList>{actions}</actionList></scpd>")
        } else if request.contains("#GetExternalIPAddress") {
            let ip = if online { state.public.to_string() } else { String::new() };
            let address = format!("<NewExternalIPAddress>{ip}</NewExternalIPAddress>");
            done("GetExternalIPAddress", &address)
        } else if request.contains("#AddPortMapping") {
            let client = field("NewInternalClient").and_then(|ip| ip.parse().ok());
            let host = (client.expect("an address"), port("NewInternalPort"));
            assert_eq!(from.ip(), host.0, "a host opens ports for itself only");
            let (wanted, lease) = (port("NewExternalPort"), number("NewLeaseDuration"));
            assert_eq!(field("NewPortMappingDescription").as_deref(), Some("kith"));
            assert!(online, "a port was requested from a service that is offline");
            let strict = self.speaks == Speaks::UpnpStrict;
            if state.ports.get(&wanted).is_some_and(|open| strict || open.host != host) {
                refused(718)
            } else if lease > 0 && self.speaks == Speaks::UpnpForever {
                refused(725)
            } else {
                let open = OpenPort { host, nonce: Vec::new(), lease };
                Self::forward(&mut state, wanted, Some(open));
                state.added += 1;
                done("AddPortMapping", "")
            }
        } else if request.contains("#GetGenericPortMappingEntry") {
            let index = usize::try_from(number("NewPortMappingIndex")).expect("small");
            match state.ports.iter().nth(index) {
                Some((port, OpenPort { host, lease, .. })) => done(
                    "GetGenericPortMappingEntry",
                    &format!(
                        "<NewRemoteHost></NewRemoteHost><NewExternalPort>{port}</NewExternalPort>\
                         <NewProtocol>TCP</NewProtocol><NewInternalPort>{}</NewInternalPort>\
                         <NewInternalClient>{}</NewInternalClient><NewEnabled>1</NewEnabled>\
                         <NewPortMappingDescription>kith</NewPortMappingDescription>\
                         <NewLeaseDuration>{lease}</NewLeaseDuration>",
                        host.1, host.0
                    ),
                ),
                None => refused(713),
            }
        } else {
            Self::forward(&mut state, port("NewExternalPort"), None);
            done("DeletePortMapping", "")
        };
        let length = body.len();
        let answer = format!(
            "HTTP/1.1 200 OK\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
        );
        // The node may have given up.
        let _ = stream.write_all(answer.as_bytes());
    }
}

/// Receives a packet; `None` if none arrives soon.
fn receive(socket: &UdpSocket) -> Option<(Vec<u8>, SocketAddr)> {
    socket.set_read_timeout(Some(Duration::from_millis(50))).expect("not zero");
    let mut packet = [0; 1500];
    let (n, from) = socket.recv_from(&mut packet).ok()?;
    (n >= 2).then(|| (packet[..n].to_vec(), from))
}
