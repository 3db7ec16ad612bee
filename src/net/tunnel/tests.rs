//! Tests of forwarded connections over real sockets.

use std::io::ErrorKind;

use kith_streams::{StreamTarget, TunnelRequest};
use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::tcp::TcpEnd;
use super::*;
use crate::streams::LinkStreams;
use crate::streams::tests::linked;

/// A program, and the running end of its forwarded connection.
struct Side {
    program: TcpStream,
    control: Control,
    task: JoinHandle<TunnelOutcome>,
    totals: Arc<Totals>,
}

async fn side(role: TunnelSide) -> Side {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let program = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let end = TcpEnd::new(listener.accept().await.unwrap().0).unwrap();
    let (control, commands) = control();
    let totals = Arc::<Totals>::default();
    let meters = Meters { port: Arc::default(), node: totals.clone() };
    let task = tokio::spawn(run(end, role, commands, meters, |_| {}));
    Side { program, control, task, totals }
}

/// Gives both ends a stream on a new link.
async fn attach(client: &Control, service: &Control, attempt: u64) -> [Arc<LinkStreams>; 2] {
    let (link, mut opened) = linked();
    let to = StreamTarget::Tunnel(TunnelRequest { id: 1, port: 1, attempt, resume: attempt > 1 });
    client.attach(Attachment { stream: link[0].open(to).unwrap(), attempt });
    service.attach(Attachment { stream: opened.recv().await.unwrap().0, attempt });
    link
}

async fn connected() -> (Side, Side, [Arc<LinkStreams>; 2]) {
    let client = side(TunnelSide::Opener).await;
    let service = side(TunnelSide::Acceptor).await;
    let link = attach(&client.control, &service.control, 1).await;
    (client, service, link)
}

fn text(length: u32) -> Vec<u8> {
    (0..length).map(|i| (i ^ (i >> 9) ^ (i >> 17)) as u8).collect()
}

async fn send_all(program: &mut TcpStream, bytes: &[u8]) {
    program.write_all(bytes).await.unwrap();
    program.shutdown().await.unwrap();
}

/// All bytes until the connection ends, and the error if it does not end in an EOF.
async fn read_all(program: &mut TcpStream) -> (Vec<u8>, Option<ErrorKind>) {
    let mut bytes = Vec::new();
    let error = program.read_to_end(&mut bytes).await.err();
    (bytes, error.map(|error| error.kind()))
}

#[tokio::test]
async fn either_program_may_send_its_eof_first_and_still_gets_the_whole_reply() {
    for client_first in [true, false] {
        let (client, service, _link) = connected().await;
        let (mut first, mut second) =
            if client_first { (client, service) } else { (service, client) };
        let text = text(3_000_000);
        let ((), request) =
            tokio::join!(send_all(&mut first.program, &text), read_all(&mut second.program));
        let ((), reply) =
            tokio::join!(send_all(&mut second.program, &text), read_all(&mut first.program));
        assert!(request == (text.clone(), None) && reply == (text, None));
        assert_eq!((first.task.await.unwrap(), second.task.await.unwrap()), (Ok(()), Ok(())));
    }
}

#[tokio::test]
async fn data_before_a_reset_reaches_a_client_that_reads_late() {
    let (mut client, mut service, _link) = connected().await;
    // More than the client's socket holds, so that some is still unsent when the reset is known.
    let text = text(300_000);
    service.program.write_all(&text).await.unwrap();
    while service.totals.traffic.sent.load(Ordering::Relaxed) < 300_000 {
        tokio::task::yield_now().await;
    }
    SockRef::from(&service.program).set_linger(Some(Duration::ZERO)).unwrap();
    drop(service.program);
    tokio::time::sleep(Duration::from_millis(100)).await;
    let (got, error) = read_all(&mut client.program).await;
    assert_eq!((got.len(), error), (text.len(), Some(ErrorKind::ConnectionReset)));
    assert_eq!(client.task.await.unwrap(), Err("the service reset the connection".into()));
    assert!(service.task.await.unwrap().is_err());
}

#[tokio::test]
async fn a_transfer_continues_on_each_new_link_and_frees_its_replay_buffer() {
    let (mut client, mut service, mut link) = connected().await;
    let text = text(20_000_000);
    let receive = async {
        let mut got = vec![0; text.len()];
        for (attempt, part) in (2..).zip(got.chunks_mut(1_000_000)) {
            service.program.read_exact(part).await.unwrap();
            if attempt % 2 == 0 {
                link.iter().for_each(|end| end.close());
            }
            link = attach(&client.control, &service.control, attempt).await;
        }
        assert!(got == text);
        assert_eq!(read_all(&mut service.program).await, (Vec::new(), None));
        service.program.shutdown().await.unwrap();
    };
    tokio::join!(send_all(&mut client.program, &text), receive);
    assert_eq!((client.task.await.unwrap(), service.task.await.unwrap()), (Ok(()), Ok(())));
    assert_eq!(client.totals.buffered.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn a_connection_that_is_stopped_or_dropped_resets_both_programs() {
    let (mut client, mut service, _link) = connected().await;
    service.control.abort("withdrawn");
    for program in [&mut client.program, &mut service.program] {
        assert_eq!(read_all(program).await.1, Some(ErrorKind::ConnectionReset));
    }
    assert_eq!(client.task.await.unwrap(), Err("withdrawn".into()));
    let (mut client, _service, _link) = connected().await;
    client.task.abort();
    assert_eq!(read_all(&mut client.program).await.1, Some(ErrorKind::ConnectionReset));
}

#[tokio::test]
async fn a_service_that_stops_reading_early_is_an_error_for_the_client() {
    let (mut client, service, _link) = connected().await;
    drop(service.program);
    let chunk = text(100_000);
    while client.program.write_all(&chunk).await.is_ok() {}
    assert!(client.task.await.unwrap().is_err() && service.task.await.unwrap().is_err());
}
