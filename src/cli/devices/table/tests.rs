use kith_actors::messages::{self, PeerRow};
use kith_api::path::cheapest;
use kith_api::samples::{self, id, linked, view};
use kith_api::shapes::{Health, Path, Ping};
use kith_mesh::peers::Evidence;

use super::route::{path, ping};
use super::*;
use crate::cli::files::table::transfers;
use crate::cli::health::table::status;

const NOW_MS: u64 = 1_700_000_065_000;

fn us() -> Status {
    let counters = [("frames_dropped", 3), ("dials_begun", 9), ("handshakes_failed", 0)];
    Status { counters: counters.map(|(name, n)| (name.into(), n)).into(), ..samples::status() }
}

fn them() -> Peers {
    let bob = PeerRow { since_ms: NOW_MS - 3_000_000, ..linked() };
    let new = PeerRow {
        id: None,
        label: String::new(),
        link: LinkPhase::Connecting,
        direction: None,
        rtt_us: None,
        addr: Some("[::1]:8095".parse().unwrap()),
        since_ms: NOW_MS,
        pinned: false,
        problem: Some("key changed behind label \"x\x1b\"".into()),
        ..bob.clone()
    };
    Peers::merge(&[bob, new], &view())
}

#[test]
fn status_says_what_the_router_does() {
    let line = |router: serde_json::Value| {
        let router = Some(serde_json::from_value(router).unwrap());
        let shown = status(&Status { router, ..us() }, &[], NOW_MS, TerminalStyle::default());
        let line = shown.lines().find(|line| line.starts_with("router")).unwrap();
        line["router".len()..].trim().to_owned()
    };
    let open = serde_json::json!({ "addr": "192.168.1.1", "public": "203.0.113.7:8100" });
    assert_eq!(line(open), "192.168.1.1 forwards 203.0.113.7:8100 to this node");
    let evil =
        serde_json::json!({ "addr": "192.168.1.1", "problem": "refused", "why": "no\u{1b}[2J" });
    assert_eq!(line(evil), r"192.168.1.1 forwards no port: no\u{1b}[2J");
}

#[test]
fn status_begins_with_ourselves() {
    insta::assert_snapshot!(status(&us(), &[], NOW_MS, TerminalStyle::default()), @r#"
    alice (11111111) is ok
    version         0.1.0
    uptime          5 min
    listening       127.0.0.1:9001
    state           profiles/alice
    network         6 nodes alive, 1 link
    frames_dropped  3
    "#);
    let mut sick = us();
    sick.health = Health::Degraded;
    sick.state_dir = None;
    sick.listen.clear();
    sick.counters.clear();
    insta::assert_snapshot!(status(&sick, &[], NOW_MS, TerminalStyle::default()), @r#"
    alice (11111111) is degraded
    version    0.1.0
    uptime     5 min
    listening  nowhere
    state      in memory only
    network    6 nodes alive, 1 link
    "#);
}

#[test]
fn peers_are_one_a_line() {
    insta::assert_snapshot!(peers(&us(), &them(), NOW_MS, TerminalStyle::default()), @r#"
    alice (11111111) is ok
    6 nodes alive, 1 link, up 5 min

    LABEL  ID        STATE    LINK        DIR  RTT ms  ADDRESS         SINCE
    -      -         unknown  connecting  -         -  [::1]:8095      0 s     key changed behind label "x\u{1b}"
    -      77777777  alive    via others               -               65 s
    bob    22222222  alive    up          out    0.32  127.0.0.1:9002  50 min  pinned
    carol  33333333  suspect  down        -         -  127.0.0.1:9003  65 s
    dave   44444444  failed   down        -         -  127.0.0.1:9004  65 s
    twin   55555555  alive    via others               127.0.0.1:9005  65 s
    twin   66666666  alive    via others               127.0.0.1:9006  65 s
    "#);
    let alone = peers(&us(), &Peers { peers: vec![] }, NOW_MS, TerminalStyle::default());
    insta::assert_snapshot!(alone, @r#"
    alice (11111111) is ok
    6 nodes alive, 1 link, up 5 min

    no peers yet; run kith invite to add a device
    "#);
}

#[test]
fn the_graph_is_its_nodes_and_its_links() {
    let mut graph_shape = Graph::from(&view());
    insta::assert_snapshot!(graph(&graph_shape, NOW_MS, TerminalStyle::default()), @r#"
    LABEL  ID        STATE    ADDRESS         SINCE
    alice  11111111  alive    127.0.0.1:9001  65 s   self
    bob    22222222  alive    127.0.0.1:9002  65 s
    carol  33333333  suspect  127.0.0.1:9003  65 s
    dave   44444444  failed   127.0.0.1:9004  65 s
    twin   55555555  alive    127.0.0.1:9005  65 s
    twin   66666666  alive    127.0.0.1:9006  65 s
    -      77777777  alive    -               65 s

    FROM              TO                RTT ms  LINK
    alice (11111111)  bob (22222222)      0.32  confirmed
    bob (22222222)    carol (33333333)   45.00  confirmed
    carol (33333333)  twin (55555555)        -  half-open
    "#);
    graph_shape.links.clear();
    assert!(graph(&graph_shape, NOW_MS, TerminalStyle::default()).ends_with("\nno links\n"));
}

#[test]
fn a_path_shows_what_was_measured_beside_what_the_graph_says() {
    let mut view = view();
    let graph = Graph::from(&view);
    let shown = |way: &Path| path(way, &graph, TerminalStyle::default());
    let mut way = cheapest(&view, id(3)).unwrap();
    insta::assert_snapshot!(shown(&way), @r#"
    alice (11111111) -> bob (22222222) -> carol (33333333)
    2 hops, 45.32 ms
    "#);
    way.walk = Some(Ok(samples::walk()).into());
    insta::assert_snapshot!(shown(&way), @r#"
    alice (11111111) -> bob (22222222) -> carol (33333333)
    2 hops, 45.43 ms measured, 45.32 ms estimated

    TO                RTT ms  GRAPH ms
    bob (22222222)      0.33      0.32
    carol (33333333)   45.10     45.00
    "#);
    let silent = messages::Refused { why: "nobody answered in time".into() };
    way.walk = Some(Err(silent).into());
    insta::assert_snapshot!(shown(&way), @r#"
    alice (11111111) -> bob (22222222) -> carol (33333333)
    2 hops, 45.32 ms estimated; the probe did not return: nobody answered in time

    TO                RTT ms  GRAPH ms
    bob (22222222)         -      0.32
    carol (33333333)       -     45.00
    "#);
    // The probe took another route than the graph suggests.
    view.links.push(samples::link(1, 3, 90));
    let mut way = cheapest(&view, id(3)).unwrap();
    way.walk = Some(Ok(samples::walk()).into());
    insta::assert_snapshot!(shown(&way), @r#"
    alice (11111111) -> bob (22222222) -> carol (33333333)
    2 hops, 45.43 ms measured
    best known route: alice (11111111) -> carol (33333333), 0.09 ms

    TO                RTT ms  GRAPH ms
    bob (22222222)      0.33      0.32
    carol (33333333)   45.10     45.00
    "#);
    insta::assert_snapshot!(shown(&cheapest(&view, id(1)).unwrap()), @r#"
    alice (11111111)
    that is this node
    "#);
}

#[test]
fn why_shows_its_evidence() {
    let text = "its socket was closed without a goodbye".into();
    let mut dave = Why {
        id: HexId(id(4)),
        label: "dave".into(),
        state: NodeState::Failed,
        evidence: vec![Evidence { at_ms: NOW_MS - 5000, text }],
        obstacle: None,
    };
    insta::assert_snapshot!(why(&dave, NOW_MS, TerminalStyle::default()), @r#"
    dave (44444444) is failed

    SEEN     WHAT
    5 s ago  its socket was closed without a goodbye
    "#);
    dave.evidence.clear();
    insta::assert_snapshot!(why(&dave, NOW_MS, TerminalStyle::default()), @r#"
    dave (44444444) is failed
    no events recorded for it yet
    "#);
}

#[test]
fn a_ping_is_one_line() {
    let mut answer = Ping { id: HexId(id(2)), rtt_us: 1_239, hops: 1 };
    assert_eq!(ping("bob", &answer), "bob (22222222) replied in 1.23 ms\n");
    answer.hops = 3;
    assert_eq!(ping("bob", &answer), "bob (22222222) replied in 1.23 ms over 3 hops\n");
}

#[test]
fn hostile_labels_never_reach_the_terminal() {
    let evil = "\x1b[2J\u{202e}\n\u{9b}31m";
    let mut graph_shape = Graph::from(&view());
    let mut they = them();
    graph_shape.nodes.iter_mut().for_each(|n| n.label = evil.into());
    they.peers.iter_mut().for_each(|p| {
        p.label = evil.into();
        p.problem = Some(evil.into());
    });
    let mut problem = kith_api::testing::problem();
    (problem.text, problem.line) = (evil.into(), evil.into());
    let us = Status { label: evil.into(), problem_list: vec![problem], ..us() };
    let mut way = cheapest(&view(), id(3)).unwrap();
    way.walk = Some(Err(messages::Refused { why: evil.into() }).into());
    let mut about = Why {
        id: HexId(id(4)),
        label: evil.into(),
        state: NodeState::Failed,
        evidence: vec![Evidence { at_ms: 1, text: evil.into() }],
        obstacle: None,
    };
    about.label = evil.into();
    for text in [
        status(&us, &[], NOW_MS, TerminalStyle::default()),
        peers(&us, &they, NOW_MS, TerminalStyle::default()),
        graph(&graph_shape, NOW_MS, TerminalStyle::default()),
        path(&way, &graph_shape, TerminalStyle::default()),
        why(&about, NOW_MS, TerminalStyle::default()),
        ping(evil, &Ping { id: HexId(id(2)), rtt_us: 1, hops: 2 }),
    ] {
        let hostile = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
        assert!(!text.contains(hostile), "{text:?}");
        assert!(text.contains("\\u{1b}"));
    }
}

/// Characters with a width of two or zero columns, and very long labels, must not shift the next columns.
#[test]
fn columns_stay_below_their_names_whatever_the_labels() {
    let labels = ["電腦", "e\u{301}", "x\u{200b}y", "שלום", "🦀🦀", "", "\u{1b}[31m"];
    let mut they = them();
    let mut seen = Graph::from(&view());
    for (at, label) in labels.iter().enumerate() {
        they.peers[at].label = (*label).into();
        seen.nodes[at].label = label.repeat(if at == 0 { 90 } else { 1 });
    }
    let column = |line: &str, word: &str| {
        use unicode_width::UnicodeWidthStr;
        line.find(word).map(|at| line[..at].width())
    };
    for text in [
        peers(&us(), &they, NOW_MS, TerminalStyle::default()),
        graph(&seen, NOW_MS, TerminalStyle::default()),
        transfers(&[(&kith_api::samples::fetching(1)).into()], TerminalStyle::default()),
    ] {
        let header = text.lines().position(|line| line.contains("  ")).expect("a table");
        let lines: Vec<&str> = text.lines().skip(header).take_while(|l| !l.is_empty()).collect();
        let (names, rows) = lines.split_first().expect("a header");
        for (name, words) in [
            ("ID", &["2222", "3333", "4444", "5555", "6666", "7777"][..]),
            ("STATE", &["alive", "suspect", "failed", "unknown"]),
            ("PHASE", &["fetching"]),
        ] {
            let Some(wanted) = column(names, name) else { continue };
            for row in rows {
                let found = words.iter().find_map(|word| column(row, word));
                assert!(found.is_none_or(|found| found == wanted), "{name} in {row:?}\n{text}");
            }
            let here = |row: &&&str| words.iter().any(|word| row.contains(word));
            assert!(rows.iter().filter(here).count() > 0, "{name}\n{text}");
        }
    }
}

#[test]
fn colors_are_there_only_when_wanted() {
    let color = TerminalStyle { terminal: true, color: true, columns: None };
    assert!(peers(&us(), &them(), NOW_MS, color).contains("\x1b["));
    let plain = TerminalStyle { terminal: true, color: false, columns: None };
    assert!(!peers(&us(), &them(), NOW_MS, plain).contains('\x1b'));
}

#[test]
fn ages_are_in_their_largest_unit() {
    for (ms, shown) in [
        (0, "0 s"),
        (119_999, "119 s"),
        (120_000, "2 min"),
        (7_200_000, "2 h"),
        (172_800_000, "2 d"),
    ] {
        assert_eq!(age(ms), shown);
    }
    assert_eq!(ago(0, NOW_MS), "-");
    assert_eq!(ago(NOW_MS + 5, NOW_MS), "0 s", "another clock may be ahead");
}

#[test]
fn people_see_who_is_online_and_how_with_reasons_below() {
    let style = TerminalStyle { columns: Some(90), ..TerminalStyle::default() };
    let mut they = them();
    they.peers[5].over = vec![HexId(id(2))];
    insta::assert_snapshot!(peers(&us(), &they, NOW_MS, style), @r#"
    alice (11111111) is ok
    5 other devices online, up 5 min

    NAME   ID        STATE    CONNECTION       RTT ms  ADDRESS         LAST SEEN
    -      -         offline  connecting            -  [::1]:8095      never
    -      77777777  online   relayed               -  -               now
    bob    22222222  online   direct             0.32  127.0.0.1:9002  now
    carol  33333333  online   relayed               -  127.0.0.1:9003  now
    dave   44444444  offline  -                     -  127.0.0.1:9004  65 s ago
    twin   55555555  online   relayed via bob       -  -               now
    twin   66666666  online   relayed               -  127.0.0.1:9006  now

    [::1]:8095: key changed behind label "x\u{1b}"
    bob: pinned
    "#);
    assert!(!status(&us(), &[], NOW_MS, style).contains("frames_dropped"));
}
