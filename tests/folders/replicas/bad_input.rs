//! Invalid messages to a replica, on a recovery connection and on a stream of a link.

use std::fs;

use kith_core::wire::{Frame, decode, stream_data_head};
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::encode;
use kith_folders::replica::keys::SecretKey;
use kith_folders::replica::protocol::{
    Denial, GREETING_BYTES_MAX, Greeting, MESSAGE_BYTES_MAX, ReplicaRequest, ReplicaResponse,
    binding,
};
use kith_folders::ticket::FolderTicket;
use kith_net::stream::Stream;
use kith_net::tls::Tls;
use kith_store::identity::Identity;
use kith_streams::{StreamFrame, StreamTarget};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{CODE, address, recover, replicated};
use crate::common::{LONG, wait_until};
use crate::folders::machine::{Machine, mentions, noise};
use crate::hostile::client::Hostile;

const CASES: usize = 7;

fn length(bytes: usize) -> Vec<u8> {
    (bytes as u32).to_be_bytes().into()
}

fn framed(message: &[u8]) -> Vec<u8> {
    [&length(message.len()), message].concat()
}

/// What a caller with a key for reading sends, and the answer. An empty answer stands for the end of the conversation.
fn cases(key: &SecretKey, bound: &[u8]) -> [(Vec<u8>, Vec<u8>); CASES] {
    let greeted =
        |key, bound, rest| [framed(&encode(&Greeting::new(key, "", bound))), rest].concat();
    let request = |request| framed(&encode(&request));
    let denied = |denial| framed(&encode(&ReplicaResponse::Denied(denial)));
    let unknown = SecretKey::from_seed(&[7; 32]);
    [
        (length(GREETING_BYTES_MAX + 1), Vec::new()),
        (framed(&noise(1, 200)), Vec::new()),
        (greeted(key, &bound[1..], request(ReplicaRequest::Summary)), Vec::new()),
        (greeted(key, bound, length(MESSAGE_BYTES_MAX)), Vec::new()),
        (greeted(key, bound, framed(&[0xff; 200])), denied(Denial::Invalid)),
        (
            greeted(key, bound, request(ReplicaRequest::Put(Default::default()))),
            denied(Denial::NoAccess),
        ),
        (greeted(&unknown, bound, request(ReplicaRequest::Summary)), denied(Denial::NoAccess)),
    ]
}

async fn call_for_recovery(replica: &Machine, key: &SecretKey) {
    let tls = Tls::new(&Identity::generate().expect("a key")).expect("TLS");
    for case in 0..CASES {
        let tcp = TcpStream::connect(replica.node().addr).await.expect("it listens");
        let mut stream = Stream::dial(tls.recovery_client(), tcp).await.expect("a handshake");
        let (input, expected) = &cases(key, &stream.exporter().expect("established"))[case];
        stream.write_all(input).await.expect("taken");
        stream.flush().await.expect("taken");
        let mut answer = Vec::new();
        let ended = stream.take(expected.len().max(1) as u64).read_to_end(&mut answer).await;
        assert_eq!(&answer, expected, "case {case}: {ended:?}");
    }
}

async fn call_on_a_link(replica: &Machine, member: Identity, key: &SecretKey) {
    let bound = binding(&member.id(), &replica.id.parse().expect("an id"));
    let tcp = TcpStream::connect(replica.node().addr).await.expect("it listens");
    let mut link = Hostile::of(member, tcp).await;
    link.greet().await;
    for ((input, expected), ours) in cases(key, &bound).into_iter().zip((0..).step_by(2)) {
        let open = StreamFrame::Open { stream: ours, to: StreamTarget::Replica };
        link.send(&Frame::Stream(open)).await.expect("taken");
        let head = stream_data_head(ours, input.len());
        let answer = loop {
            let mut frame = vec![0; link.stream.read_u32().await.expect("the link stays") as usize];
            link.stream.read_exact(&mut frame).await.expect("a whole frame");
            if let Some(data) = frame.strip_prefix(&head[4..]) {
                break data.to_vec();
            }
            match decode(&frame).expect("a valid frame") {
                Frame::Stream(StreamFrame::Accept { .. }) => {
                    link.raw(&[&head[..], &input].concat()).await.expect("taken")
                }
                Frame::Stream(
                    StreamFrame::Reset { stream, .. } | StreamFrame::Finish { stream },
                ) if stream == ours => break Vec::new(),
                _ => {}
            }
        };
        assert_eq!(answer, expected, "stream {ours}");
    }
}

#[tokio::test]
#[ignore = "full: slow"]
async fn garbage_oversized_messages_and_wrong_proofs_are_refused() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    let code = fs::read_to_string(desk.at(CODE)).expect("there");
    let code: RecoveryCode = code.parse().expect("a code");
    timeout(LONG, call_for_recovery(&vps, &code.key())).await.expect("no call hangs");

    let member = Identity::generate().expect("a key");
    let id = member.id().to_string();
    desk.node().tell(&["members", "add", &id, "reader"]);
    wait_until("the replica knows the member", || mentions(&vps.node().json("members"), &id));
    // A member whose key is still unknown must not hold up the others.
    desk.write("list", "tea");
    desk.wait_for(&[&vps]);
    let ticket = desk.folder(&["ticket", "notes", "--read-only"]);
    let key = SecretKey::of_folder(&ticket.trim().parse::<FolderTicket>().expect("a ticket").key);
    timeout(LONG, call_on_a_link(&vps, member, &key)).await.expect("no call hangs");

    desk.write("list", "milk");
    desk.wait_for(&[&vps]);
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
}
