//! Tests of all commands against the real API with fake actors.

use std::sync::atomic::AtomicUsize;

use kith_actors::messages::{PiecesView, Transfer};
use kith_api::Drain;
use kith_api::samples::{file, letter_id, shared, view};
use kith_api::shapes::{AskGet, Graph, Shaped};
use kith_api::testing::{Fake, TOKEN, bob_says, facts, services};
use kith_mail::LetterId;
use kith_mail::rows::{InLetter, LetterState};
use kith_pieces::rows::TransferPhase;
use serde_json::Value;

use super::*;
use crate::cli::args::Command;
use crate::cli::base::flags::{self, ShowLive};
use crate::cli::base::terminal_style::print;
use crate::cli::files::args::{Follow, Progress};
use crate::cli::messages::args::{MessagesArgs, OneMessage, PullArgs, PushArgs};
use crate::cli::{devices, files, health, messages};

/// Starts an API on its own thread, which runs until the test process ends.
fn api(fake: Fake) -> Client {
    Client::to(daemon(&fake).0)
}

fn run(client: &Client, command: &Command) -> Result<(), CliError> {
    let flags = flags::Flags::default();
    crate::cli::args::commands::perform(&flags, command, crate::daemon::effective, &|| {
        Ok(client.clone())
    })
}

/// Starts an API like [`api`], and also returns the [`Drain`] that stops it.
pub fn daemon(fake: &Fake) -> (Daemon, Drain) {
    let (tell, told) = mpsc::channel();
    let (fake, drain) = (fake.clone(), Drain::default());
    let ends = drain.clone();
    std::thread::spawn(move || {
        actix::System::new().block_on(async move {
            let view = fake.view.subscribe();
            let listen = kith_api::Endpoint::bind(([127, 0, 0, 1], 0).into(), None).unwrap();
            let pieces = fake.pieces.subscribe();
            let mail = fake.mail.view.subscribe();
            let services = services(&fake);
            let serving =
                kith_api::serve(listen, services, facts(), view, pieces, mail, drain).unwrap();
            tell.send(serving.addr).unwrap();
            serving.server.await.unwrap();
        });
    });
    let addr = told.recv().unwrap();
    (Daemon { addr, token: TOKEN.into(), start: "node".into(), dir: None }, ends)
}

/// Accepts a connection as a daemon with [`TOKEN`] does, and reads the head of one request.
pub fn accept_request(listener: &std::net::TcpListener) -> TcpStream {
    let (mut socket, _) = listener.accept().unwrap();
    let lines = std::io::BufRead::lines(BufReader::new(socket.try_clone().unwrap()));
    let mut lines = lines.map(Result::unwrap);
    let mut head = || Vec::from_iter(lines.by_ref().take_while(|line| !line.is_empty()));
    let first = head();
    let challenge = first.iter().find_map(|line| line.strip_prefix("x-kith-challenge: ")).unwrap();
    let proof = kith_api::proof::prove(TOKEN, challenge, "a>b").unwrap();
    write!(socket, "HTTP/1.1 204 No Content\r\nx-kith-proof: {proof}\r\n\r\n").unwrap();
    head();
    socket
}

#[test]
fn a_client_that_outlives_its_daemon_sends_the_next_owner_of_the_port_only_a_challenge() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    let client = Client::to(Daemon { addr, token: TOKEN.into(), start: String::new(), dir: None });
    let heard = std::thread::spawn(move || {
        let answer = b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
        accept_request(&listener).write_all(answer).unwrap();
        let mut heard = String::new();
        for socket in listener.incoming().take(2) {
            let mut socket = socket.unwrap();
            socket.write_all(answer).unwrap();
            socket.read_to_string(&mut heard).unwrap();
        }
        heard
    });
    client.reply(&op::status()).unwrap();
    assert_eq!(client.upload(&op::status(), b"SECRET").unwrap_err().exit(), Exit::NoDaemon);
    assert_eq!(client.download(&op::events(), None).err().map(|e| e.exit()), Some(Exit::NoDaemon));
    let heard = heard.join().unwrap();
    assert!(heard.lines().count() == 8 && !heard.contains("/api/"), "{heard}");
}

#[test]
fn shapes_arrive_as_they_were_sent() {
    let client = api(Fake::default());
    let graph: Shaped<Graph> = parse(&client.reply(&op::graph()).unwrap().text).unwrap();
    assert_eq!((graph.schema, graph.body), (1, Graph::from(&view())));
    let status = client.reply(&op::status()).unwrap();
    assert_eq!(status.body().unwrap().label, "alice");
    let first: Value = parse(&status.text).unwrap();
    let first: Vec<&String> = first.as_object().unwrap().keys().take(3).collect();
    assert_eq!(first, ["schema", "id", "label"], "in the order the API gives them");
}

#[test]
fn verbs_that_change_reach_the_daemon() {
    let fake = Fake::default();
    let client = api(fake.clone());
    let who = || "bob".to_owned();
    for (command, asked) in [
        (Command::Connect { addr: "127.0.0.1:1".into() }, "connect 127.0.0.1:1"),
        (Command::Disconnect { who: who() }, "Disconnect(22222222)"),
        (Command::Pin { who: who() }, "Pin(22222222)"),
        (Command::Unpin { who: who() }, "Unpin(22222222)"),
        (Command::Ban { who: who() }, "Ban(22222222)"),
        (Command::Unban { who: who() }, "Unban(22222222)"),
        (
            Command::Shout {
                only: Default::default(),
                topic: None,
                text: vec!["a".into(), "b".into()],
            },
            "shout 3",
        ),
        (Command::Transfers { stop: Some(2), show: ShowLive::default() }, "stop 2"),
        (Command::Forget { file: "disc.iso".into() }, "forget aaaaaaaa"),
        (Command::Reload, "reload"),
    ] {
        run(&client, &command).unwrap_or_else(|t| panic!("{command:?} {t:?}"));
        assert_eq!(fake.asked.lock().unwrap().last().unwrap(), asked);
    }
    *fake.refuse.lock().unwrap() = true;
    let refused = run(&client, &Command::Pin { who: who() }).unwrap_err();
    assert_eq!(refused.report(), Exit::Failed);
}

#[test]
fn verbs_that_show_find_their_answer() {
    let client = api(Fake::default());
    let show = ShowLive::default();
    let once = ShowLive { json: true, watch: false };
    let who = || "carol".to_owned();
    for command in [
        Command::Status(health::args::StatusArgs { who: None, check: false, show }),
        Command::Peers { show, only: Default::default() },
        Command::Graph { only: Default::default(), format: None, show },
        Command::Graph {
            only: Default::default(),
            format: Some(devices::args::GraphFormat::D2),
            show,
        },
        Command::Path { who: who(), show },
        Command::Path { who: who(), show: once },
        Command::Why { who: who(), show },
        Command::Ping { who: who(), json: false, watch: false },
        Command::Ping { who: who(), json: true, watch: false },
        Command::Transfers { stop: None, show },
        Command::Pieces { show },
        Command::Pieces { show: once },
        Command::Config { command: None, json: false, origin: true, running: true },
        Command::Letters(MessagesArgs::default()),
        Command::Letters(MessagesArgs {
            with: Some("bob".into()),
            limit: Some(2),
            ..Default::default()
        }),
        Command::Letters(one_letter("22222222", false)),
        Command::Letters(one_letter("22222222", true)),
        Command::Relays { show },
    ] {
        assert_eq!(run(&client, &command), Ok(()), "{command:?}");
    }
    let odd = Command::Why { who: "no one/[::1]:1".into(), show: once };
    let nobody = run(&client, &odd).unwrap_err();
    assert_eq!(nobody.report(), Exit::Failed);
    let gone = Command::Letters(one_letter("99999999", false));
    let gone = run(&client, &gone).unwrap_err();
    assert_eq!(gone.report(), Exit::Failed);
}

fn one_letter(id: &str, json: bool) -> MessagesArgs {
    let one = Some(OneMessage::Show { id: id.into(), show: ShowLive { json, watch: false } });
    MessagesArgs { one, ..MessagesArgs::default() }
}

fn to_bob() -> PushArgs {
    PushArgs { to: "bob".into(), ..PushArgs::default() }
}

#[test]
#[ignore = "full: slow"]
fn a_letter_travels_as_text_or_as_bytes() {
    let fake = Fake::default();
    let client = api(fake.clone());
    for (body, asked) in [
        (b"hello".to_vec(), "\"hello\" of 5"),
        (vec![0xff, 0], "\"\u{fffd}\\0\" of 2"),
        (vec![1; 1 << 20], "of 1048576"),
        (vec![0xff; 1 << 20], "of 1048576"),
    ] {
        for args in [to_bob(), PushArgs { json: true, ..to_bob() }] {
            assert_eq!(messages::push_to(&client, &args, body.clone()), Ok(()));
            let last = fake.asked.lock().unwrap().last().unwrap().clone();
            assert!(last.starts_with("push 22222222") && last.contains(asked), "{last}");
        }
    }
    let twin = PushArgs { to: "twin".into(), ..PushArgs::default() };
    let ambiguous = messages::push_to(&client, &twin, b"hello".to_vec()).unwrap_err();
    assert_eq!(ambiguous.report(), Exit::Failed);
}

#[test]
fn a_push_that_waits_ends_as_its_letter_does() {
    for (state, exit) in [
        (LetterState::Delivered, None),
        (LetterState::Read, None),
        (LetterState::Failed, Some(Exit::Failed)),
        (LetterState::Expired, Some(Exit::Failed)),
    ] {
        let fake = Fake::default();
        let client = api(fake.clone());
        std::thread::spawn(move || {
            let mail = &fake.mail;
            let there = || mail.letter(letter_id(9)).is_some();
            while !there() {
                std::thread::sleep(Duration::from_millis(5));
            }
            mail.turn(letter_id(9), LetterState::Sent, "");
            std::thread::sleep(Duration::from_millis(20));
            mail.turn(letter_id(9), state, "so it is");
        });
        let args = PushArgs { wait: true, timeout: Some(20), ..to_bob() };
        let ended = messages::push_to(&client, &args, b"hello".to_vec());
        assert_eq!(ended.err().map(|t| t.report()), exit, "{state:?}");
    }
    let client = api(Fake::default());
    let args = PushArgs { wait: true, timeout: Some(1), plain: true, ..to_bob() };
    let late = messages::push_to(&client, &args, b"hello".to_vec()).unwrap_err();
    assert_eq!(late.report(), Exit::TimedOut);
}

#[test]
fn what_is_pulled_is_acknowledged_once_it_is_printed() {
    let fake = Fake::default();
    let client = api(fake.clone());
    let pull = |args: PullArgs| messages::pull_from(&client, &args, &mut print);
    let unread = || fake.mail.view.borrow().unread;
    for n in 0..30 {
        fake.mail.arrive(bob_says(n + 1, "hello"));
    }
    for json in [true, false] {
        assert_eq!(pull(PullArgs { peek: true, json, ..PullArgs::default() }), Ok(()));
        assert_eq!(unread(), 30, "only looked at");
    }
    assert_eq!(pull(PullArgs { limit: Some(5), ..PullArgs::default() }), Ok(()));
    assert_eq!(unread(), 25);
    let with = |who: &str| PullArgs { with: Some(who.into()), ..PullArgs::default() };
    assert_eq!(pull(with("carol")), Ok(()));
    assert_eq!(unread(), 25);
    assert_eq!(pull(PullArgs { plain: true, ..PullArgs::default() }), Ok(()));
    assert_eq!(unread(), 0);
    for args in [PullArgs::default(), PullArgs { plain: true, ..PullArgs::default() }] {
        assert_eq!(pull(args), Ok(()), "nothing there");
    }
    *fake.refuse.lock().unwrap() = true;
    let never = &mut |text: &str| panic!("printed {text}");
    let refused = messages::pull_from(&client, &PullArgs::default(), never).unwrap_err();
    assert_eq!(refused.report(), Exit::Failed);
}

#[test]
#[ignore = "full: slow"]
fn all_letters_are_shown_however_many_there_are_each_once() {
    for (plain, json) in [(false, false), (true, false), (false, true)] {
        let fake = Fake::default();
        let client = api(fake.clone());
        for n in 0..2_100_u32 {
            let id = LetterId(u128::from(n + 1).to_be_bytes());
            fake.mail.arrive(InLetter { id, ..bob_says(1, &format!("letter {n} of many")) });
        }
        let mut shown = String::new();
        let mut show = |text: &str| {
            shown += text;
            Ok(())
        };
        let args = PullArgs { plain, json, ..PullArgs::default() };
        assert_eq!(messages::pull_from(&client, &args, &mut show), Ok(()));
        for n in [0, 999, 1_000, 1_001, 2_000, 2_099] {
            assert_eq!(shown.matches(&format!("letter {n} of many")).count(), 1, "{n}");
        }
        assert_eq!(shown.matches(" of many").count(), 2_100);
        assert_eq!(fake.mail.view.borrow().unread, 0);
        let asked = std::mem::take(&mut *fake.asked.lock().unwrap());
        let most = asked.iter().filter_map(|a| a.strip_prefix("pull None false "));
        assert!(most.clone().count() >= 3 && most.into_iter().all(|a| a.ends_with(" 1000")));
        if json {
            let whole: serde_json::Value = serde_json::from_str(&shown).unwrap();
            assert_eq!((&whole["more"], &whole["lent"]), (&0.into(), &0.into()));
        }
    }
}

#[test]
fn letters_that_could_not_be_printed_stay_unread() {
    let fake = Fake::default();
    let client = api(fake.clone());
    for n in 0..3 {
        fake.mail.arrive(bob_says(n + 1, "hello"));
    }
    for (kind, plain, json) in [
        (ErrorKind::StorageFull, false, false),
        (ErrorKind::BrokenPipe, false, true),
        (ErrorKind::BrokenPipe, true, false),
    ] {
        let mut full = |_: &str| Err(CliError::output(&kind.into()));
        let args = PullArgs { plain, json, ..PullArgs::default() };
        let failed = messages::pull_from(&client, &args, &mut full).unwrap_err();
        assert_eq!((failed.exit(), fake.mail.view.borrow().unread), (Exit::Failed, 3));
        fake.mail.forget_loans();
    }
}

#[test]
fn letters_are_followed_as_they_come() {
    let fake = Fake::default();
    let client = api(fake.clone());
    let later = fake.clone();
    std::thread::spawn(move || {
        for n in 0..3 {
            std::thread::sleep(Duration::from_millis(30));
            later.mail.arrive(bob_says(n + 1, "hello"));
        }
    });
    let follow = PullArgs { follow: true, limit: Some(3), ..PullArgs::default() };
    assert_eq!(messages::pull_from(&client, &follow, &mut print), Ok(()));
    assert_eq!(fake.mail.view.borrow().unread, 0);
    let look = PullArgs { peek: true, json: true, ..follow };
    assert_eq!(messages::pull_from(&client, &look, &mut print), Ok(()), "each is shown once");
}

/// Options for `share` and `get` without progress output.
const QUIET: Follow =
    Follow { progress: Progress::None, no_wait: false, timeout: None, json: false };

/// Changes transfer 8 once it has started.
fn then(fake: &Fake, change: fn(&mut Transfer)) {
    let fake = fake.clone();
    std::thread::spawn(move || {
        let begun = |view: &PiecesView| view.transfers.iter().position(|t| t.row.transfer == 8);
        while begun(&fake.pieces.borrow()).is_none() {
            std::thread::yield_now();
        }
        fake.show(|view| {
            let at = begun(view).unwrap();
            change(&mut view.transfers[at]);
        });
    });
}

#[test]
fn a_get_ends_well_only_when_it_is_done() {
    let ask = || AskGet {
        ticket: kith_api::samples::file(10).to_string(),
        out: Some("/srv".into()),
        force: false,
    };
    for (change, exit) in [
        ((|t| t.row.phase = TransferPhase::Done) as fn(&mut Transfer), None),
        (|t| t.row.phase = TransferPhase::Failed, Some(Exit::Failed)),
        (|t| t.row.phase = TransferPhase::Stopped, Some(Exit::Failed)),
        (|t| (t.row.phase, t.row.file) = (TransferPhase::Done, None), Some(Exit::Internal)),
    ] {
        let fake = Fake::default();
        let client = api(fake.clone());
        then(&fake, change);
        let done = files::get_one(&client, &ask(), file(10), &QUIET);
        assert_eq!(done.err().map(|t| t.report()), exit);
        assert_eq!(fake.asked.lock().unwrap()[0], "get aaaaaaaa Some(\"/srv\") false");
    }
    let client = api(Fake::default());
    let begun = std::time::Instant::now();
    let impatient = Follow { timeout: Some(1), ..QUIET };
    let late = files::get_one(&client, &ask(), file(10), &impatient).unwrap_err();
    assert_eq!(late.report(), Exit::TimedOut, "it never ends");
    assert!(begun.elapsed() >= Duration::from_secs(1));
    for follow in [Follow { no_wait: true, ..QUIET }, Follow { no_wait: true, json: true, ..QUIET }]
    {
        assert_eq!(files::get_one(&client, &ask(), file(10), &follow), Ok(()));
    }
}

#[test]
fn a_wait_is_never_shorter_than_what_was_said() {
    assert_eq!(wait_ms_until(None), Some(WAIT_MS_MAX), "for ever, in parts");
    let now = Instant::now();
    assert_eq!(wait_ms_until(Some(now)), None, "it is over");
    // Until the deadline, the wait is at least 1 ms, because it is rounded up.
    let until = now + Duration::from_micros(20_900);
    while let Some(left) = wait_ms_until(Some(until)) {
        assert!((1..=21).contains(&left), "{left}");
    }
    assert!(Instant::now() >= until);
    assert_eq!(wait_ms_until(Some(now + Duration::from_secs(60))), Some(WAIT_MS_MAX));
}

#[test]
fn a_share_waits_for_its_ticket() {
    let fake = Fake::default();
    let client = api(fake.clone());
    for progress in [Progress::None, Progress::Json, Progress::Auto] {
        for json in [true, false] {
            let follow = Follow { progress, json, ..QUIET };
            assert_eq!(share(&client, &["/srv/photos"], &follow), []);
        }
    }
    assert_eq!(fake.asked.lock().unwrap()[0], "share /srv/photos");
    *fake.refuse.lock().unwrap() = true;
    let refused = share(&client, &["/srv/photos", "/srv/films"], &QUIET);
    assert_eq!(refused.iter().map(CliError::exit).collect::<Vec<_>>(), [Exit::Failed; 2]);
}

/// Shares all paths and returns the errors.
fn share(client: &Client, paths: &[&str], follow: &Follow) -> Vec<CliError> {
    let (unsent, mut troubles) = (AtomicUsize::new(paths.len()), Vec::new());
    let paths: Vec<String> = paths.iter().map(|path| (*path).to_owned()).collect();
    files::share_all(client, paths, follow, &unsent, &mut troubles);
    assert_eq!(unsent.into_inner(), 0, "all were sent");
    troubles
}

#[test]
fn all_shares_are_begun_before_any_is_waited_for() {
    let fake = Fake::default();
    let client = api(fake.clone());
    // The share never finishes. Waiting for it before starting the next one would hang.
    fake.show(|view| {
        let mut endless = shared(7);
        endless.row.phase = TransferPhase::Hashing;
        view.transfers.push(endless);
    });
    let impatient = Follow { timeout: Some(1), ..QUIET };
    let begun = std::time::Instant::now();
    let late = share(&client, &["/srv/a", "/srv/b", "/srv/c"], &impatient);
    assert_eq!(late.iter().map(CliError::exit).collect::<Vec<_>>(), [Exit::TimedOut; 3]);
    assert!(begun.elapsed() < Duration::from_secs(3), "one deadline for all");
    let asked = fake.asked.lock().unwrap().clone();
    assert_eq!(asked, ["share /srv/a", "share /srv/b", "share /srv/c"]);
}

#[test]
fn a_number_that_means_another_transfer_is_not_followed() {
    let ask = AskGet { ticket: file(10).to_string(), out: Some("/srv".into()), force: false };
    for change in [(|t| t.row.file = Some(file(11))) as fn(&mut Transfer), |t| t.row.share = true] {
        let fake = Fake::default();
        let client = api(fake.clone());
        then(&fake, change);
        let lost = files::get_one(&client, &ask, file(10), &QUIET).unwrap_err();
        assert!(format!("{lost:?}").contains("lost track of the download"), "{lost:?}");
        assert_eq!(lost.exit(), Exit::Failed);
    }
}

#[test]
#[ignore = "full: slow"]
fn each_way_to_get_no_answer_has_its_exit_status() {
    let daemon =
        |addr| Daemon { addr, token: "wrong".into(), start: "node -p bob".into(), dir: None };
    let exit = |client: &Client| client.call(&op::status()).unwrap_err().report();
    let good = api(Fake::default());
    assert_eq!(exit(&Client::to(daemon(good.daemon.addr))), Exit::Failed, "another token");

    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = taken.local_addr().unwrap();
    drop(taken);
    assert_eq!(exit(&Client::to(daemon(addr))), Exit::NoDaemon, "nothing listens");

    let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let client = Client::to(daemon(mute.local_addr().unwrap()));
    assert_eq!(exit(&client), Exit::TimedOut, "accepts and says nothing");
    let late = client.within(Duration::from_secs(2)).call(&op::status()).unwrap_err();
    assert!(format!("{late:?}").contains("within 2 seconds"), "{late:?}");
}

#[test]
fn a_segment_can_hold_anything() {
    assert_eq!(op::why("a/b c?é").target, "/api/v1/why/a%2Fb%20c%3F%C3%A9");
    assert_eq!(op::why("[::1]:8090").target, "/api/v1/why/%5B%3A%3A1%5D%3A8090");
    let request = op::path("..").with("a", "&=").with_some("b", None::<u8>).with_some("c", Some(1));
    assert_eq!(request.target, "/api/v1/path/%2E%2E?a=%26%3D&c=1");
}

#[test]
fn a_daemon_that_was_not_restarted_after_an_upgrade_is_named_as_the_cause() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    let unknown =
        r#"{"schema":1,"error":{"code":"not_found","what":"no such route","why":"","try":""}}"#;
    let version = (200, r#"{"version":"0.5.0"}"#);
    std::thread::spawn(move || {
        for (status, body) in [(404, unknown), version, (200, "{}"), version] {
            let mut socket = accept_request(&listener);
            let answer = format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}");
            std::io::Write::write_all(&mut socket, answer.as_bytes()).unwrap();
        }
    });
    let client = Client::to(Daemon { addr, token: TOKEN.into(), start: String::new(), dir: None });
    for _ in 0..2 {
        let error = client.call(&op::folders()).unwrap_err();
        assert!(
            error.in_short().contains("still runs 0.5.0") && error.words().2.ends_with("restart"),
            "{error:?}"
        );
    }
}
