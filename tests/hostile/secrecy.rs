//! What machines that do not belong to a private network can decrypt of its handshakes.

use std::net::SocketAddr;

use kith_core::wire::{Frame, Hello, decode, encode};
use kith_members::frame::MemberFrame;
use kith_members::invitation::MemberInvitation;
use kith_members::statement::Statement;
use kith_mesh::invitation::DialAddress;
use kith_mesh::peers::CloseReason;
use kith_net::proof::{Binding, Credentials, Role};
use kith_net::tls::{Tls, exporter, peer_id};
use kith_store::identity::Identity;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::common::{LONG, Node, node, text, wait_or_say};
use crate::hostile::client::{Hostile, OPEN};

const SECRET: &str = "hush";

/// A network with a secret, a member list and tags.
struct Home {
    desk: Node,
    nas: Node,
    member: Credentials<'static>,
}

impl Home {
    fn new() -> Home {
        let desk = node("study-desk").set(&format!("network.secret={SECRET}")).start();
        desk.tell(&["members", "enable"]);
        let nas = join(&desk, "cellar-nas");
        for device in [&desk, &nas] {
            device.tell(&["tag", "role=ledger"]);
        }
        let list = text(&desk.json("members")["list"]).parse().ok();
        Home { desk, nas, member: Credentials { secret: SECRET.as_bytes(), list, ..OPEN } }
    }

    /// The private things that appear in these bytes.
    fn found_in(&self, heard: &[u8]) -> Vec<String> {
        let list = self.member.list.unwrap();
        let texts =
            ["study-desk", "cellar-nas", "new-laptop", "ledger", "health=", &list.to_string()];
        let texts = texts.into_iter().chain([env!("CARGO_PKG_VERSION")]);
        let mut private = Vec::from_iter(texts.map(|text| (text.to_owned(), text.into())));
        for addr in [self.desk.addr, self.nas.addr] {
            private.push((addr.to_string(), postcard::to_vec(&addr).unwrap()));
            private.push((addr.to_string(), format!("port={}", addr.port()).into()));
        }
        private.retain(|(_, bytes)| contains(heard, bytes));
        private.into_iter().map(|(what, _)| what).collect()
    }

    /// Checks what a machine has heard that did not know the list's id before.
    fn assert_nothing_in(&self, heard: &[u8]) {
        assert_eq!(self.found_in(heard), [""; 0]);
        assert!(!contains(heard, &self.member.list.unwrap().0), "the list's id");
    }
}

fn join(admin: &Node, label: &str) -> Node {
    let new = node(label).joins_by(admin.tell(&["invite"]).trim()).start();
    wait_or_say("a link", || new.linked(&admin.id), || new.stderr());
    new
}

fn key_of(node: &Node) -> Identity {
    Identity::from_pem(&node.state.join("identity.key"), None).unwrap()
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn frames(mut bytes: &[u8]) -> Vec<Frame> {
    let mut frames = Vec::new();
    while let Some((length, rest)) = bytes.split_first_chunk() {
        let (frame, rest) = rest.split_at(u32::from_be_bytes(*length) as usize);
        frames.push(decode(frame).unwrap());
        bytes = rest;
    }
    frames
}

async fn everything(mut stream: impl AsyncRead + Unpin) -> Vec<u8> {
    let mut heard = Vec::new();
    // A reset ends the connection, too.
    let _ = timeout(LONG, stream.read_to_end(&mut heard)).await.expect("the node closes");
    heard
}

/// Dials, plays along as far as the handshake goes, and returns all that it decrypts.
async fn dial(addr: SocketAddr, key: Identity, knows: Credentials<'_>) -> Vec<u8> {
    let mut caller = Hostile::of(key, TcpStream::connect(addr).await.unwrap()).await;
    let hello = Frame::Hello(Box::new(caller.hello()));
    let mut said = vec![caller.knock(knows), hello.clone()];
    if knows.list.is_some() {
        said.extend([Frame::Members(MemberFrame::Done), hello]);
    }
    let said = Vec::from_iter(said.iter().map(|frame| encode(frame).unwrap()));
    caller.raw(&said.concat()).await.unwrap();
    everything(caller.stream).await
}

/// Answers one caller in the same way.
async fn listen(listener: &TcpListener, knows: Credentials<'_>) -> Vec<u8> {
    let key = Identity::generate().unwrap();
    let (tcp, _) = timeout(LONG, listener.accept()).await.expect("a caller").unwrap();
    let acceptor = TlsAcceptor::from(Tls::new(&key).unwrap().server());
    let mut stream = acceptor.accept(tcp).await.unwrap();
    let tls = stream.get_ref().1;
    let (exporter, peer) = (exporter(tls).unwrap(), peer_id(tls).unwrap().0);
    let knock = Binding { exporter, role: Role::Acceptor, me: key.id(), peer }.knock(knows);
    let certificate = tls.peer_certificates().unwrap()[0].to_vec();
    let hello = Frame::Hello(Box::<Hello>::default());
    let said = [Frame::Knock(knock), hello.clone(), Frame::Members(MemberFrame::Done), hello];
    stream.write_all(&said.map(|frame| encode(&frame).unwrap()).concat()).await.unwrap();
    stream.shutdown().await.unwrap();
    [certificate, everything(stream).await].concat()
}

#[tokio::test]
async fn a_stranger_that_dials_is_told_nothing() {
    let home = Home::new();
    let stranger = || Identity::generate().unwrap();
    for device in [&home.desk, &home.nas] {
        for knows in [OPEN, Credentials { joins: true, ..OPEN }] {
            let heard = dial(device.addr, stranger(), knows).await;
            let [Frame::Bye(bye)] = &frames(&heard)[..] else { panic!("{:?}", frames(&heard)) };
            assert_eq!((bye.why, bye.cards.len()), (CloseReason::WrongNetwork, 0));
        }
        // A leaked secret is not enough, and neither is all that a former member knows.
        let with_secret = Credentials { list: None, ..home.member };
        home.assert_nothing_in(&dial(device.addr, stranger(), with_secret).await);
        home.assert_nothing_in(&dial(device.addr, stranger(), home.member).await);
    }
    let told = home.found_in(&dial(home.desk.addr, key_of(&home.nas), home.member).await);
    for what in ["study-desk", "ledger", env!("CARGO_PKG_VERSION"), &home.desk.addr.to_string()] {
        assert!(told.contains(&what.into()), "the search misses what a member is told: {told:?}");
    }
}

#[tokio::test]
async fn a_stranger_that_is_dialled_is_told_nothing() {
    let home = Home::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    for knows in [OPEN, Credentials { list: None, ..home.member }, home.member] {
        let mut connect = home.desk.command(&["connect", &addr.to_string()]);
        let connect = tokio::task::spawn_blocking(move || connect.output().unwrap());
        home.assert_nothing_in(&listen(&listener, knows).await);
        assert!(!connect.await.unwrap().status.success());
    }

    // The address in an invitation has passed to another machine.
    let mut invitation: MemberInvitation = home.desk.tell(&["invite"]).trim().parse().unwrap();
    invitation.places = kith_base::wire::bounded::List::first_of([DialAddress::Addr(addr)]);
    let _joining = node("new-laptop").joins_by(&invitation.to_string()).arg("--no-run").spawn();
    home.assert_nothing_in(&listen(&listener, OPEN).await);
}

#[tokio::test]
async fn a_removed_device_is_told_only_of_its_removal() {
    let home = Home::new();
    let stolen = join(&home.desk, "stolen");
    let key = key_of(&stolen);
    stolen.kill();
    home.desk.tell(&["remove", "stolen", "--yes"]);
    let heard = dial(home.desk.addr, key.clone(), home.member).await;
    assert_eq!(home.found_in(&heard), [""; 0]);
    let mut told = Vec::new();
    for frame in frames(&heard) {
        if let Frame::Members(MemberFrame::Statements { list, statements }) = frame {
            told.extend(statements.iter().map(|signed| signed.open(list, &key).unwrap()));
        }
    }
    let is_removal = |id| id == key.id();
    assert!(
        matches!(told[..], [Statement::Charter(_), Statement::Remove { id, .. }] if is_removal(id)),
        "{told:?}"
    );
}
