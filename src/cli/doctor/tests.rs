//! Tests with the facts of a healthy node, changed to show one problem at a time.

use kith_os::inspect::{
    Conditions, Firewall, Inbound, ListeningSocket, SocketOwner, Startup, SystemdUnit,
};
use serde_json::{from_value, json};

use super::facts::*;
use super::*;

const NOW_MS: u64 = 1_800_000_000_000;

/// A running daemon with links and without problems.
fn well() -> Facts {
    let id = |digit: &str| digit.repeat(64);
    let status = json!({
        "id": id("1"), "label": "alice", "version": "0.1.0", "uptime_s": 60, "listen": ["[::]:8100"],
        "state_dir": "profiles/alice", "nodes_alive": 3, "links": 2, "joined": true, "health": "ok",
        "problems": [],
    });
    let peer = |digit: &str, label: &str| {
        json!({
            "id": id(digit), "label": label, "state": "alive", "link": "up", "direction": "out",
            "rtt_us": 321, "addr": "192.0.2.7:8100", "since_ms": NOW_MS,
        })
    };
    let peers = json!({ "peers": [peer("2", "bob"), peer("3", "carol")] });
    let node = SocketOwner { pid: 77, name: "node".into() };
    let listener = |addr: &str| ListeningSocket {
        addr: addr.parse().expect("an address"),
        holder: Some(node.clone()),
    };
    let space = Space { free: 40 << 30, total: 250 << 30 };
    Facts {
        program: "0.1.0".into(),
        now_ms: NOW_MS,
        settings: Ok(SettingsFacts {
            count: 67,
            files: vec!["config/network/alice.toml".into()],
            ..SettingsFacts::default()
        }),
        explained: "config/network/default.toml explains every setting".into(),
        values: CheckedValues { secret: true, ..CheckedValues::of(&[]) },
        state: Some(StateFacts {
            dir: "profiles/alice".into(),
            there: PathState::Directory { mode: 0o700, ours: true, writable: true },
            key: Some(("profiles/alice/identity.key".into(), 0o600)),
            keeps_modes: true,
            certificate: true,
            token: Some(0o600),
            addr: Some("127.0.0.1:4000".into()),
            held_by: Some(77),
            space: Some(space),
            newest_ms: Some(NOW_MS - 1000),
        }),
        daemon: DaemonAnswer::Answers(Box::new(DaemonFacts {
            addr: "127.0.0.1:4000".parse().expect("an address"),
            pid: Some(77),
            status: from_value(status).expect("a status"),
            peers: from_value(peers).expect("peers"),
            folders: Vec::new(),
            has_member_list: false,
            is_removed: false,
            recovery_code_shown: None,
        })),
        listeners: Some(vec![listener("127.0.0.1:4000"), listener("[::]:8100")]),
        mdns: Vec::new(),
        seeds: vec![SeedResult { target: "192.0.2.7:8100".into(), end: DialResult::Answered }],
        seeds_untried: 0,
        proxy: None,
        proxy_variables: Vec::new(),
        listen_problem: None,
        unresolved: Vec::new(),
        unadvertised: None,
        downloads: downloads("profiles/alice/received", space),
        firewall: None,
        machine: Conditions {
            synchronised: Some(true),
            files: Some((1024, 524_288)),
            files_open: Some(37),
            memory_limit: None,
            memory_kills: Some(0),
            memory: Some(16 << 30),
            ipv6: Some(true),
            unit: None,
            startup: None,
        },
    }
}

fn downloads(dir: &str, space: Space) -> Option<DownloadDir> {
    let there = PathState::Nothing { can_be_made: true };
    Some(DownloadDir { dir: dir.into(), there, space: Some(space) })
}

/// The facts of [`well`], but without a running daemon.
fn stopped() -> Facts {
    let mut facts = well();
    facts.daemon = DaemonAnswer::Silent {
        exit: Exit::NoDaemon,
        why: "there is no control.addr in profiles/alice".into(),
        remedy: "start it with: node -c config -p alice".into(),
    };
    facts.listeners = Some(Vec::new());
    let state = facts.state.as_mut().expect("there is one");
    (state.held_by, state.addr) = (None, None);
    facts
}

fn answers(facts: &mut Facts) -> &mut DaemonFacts {
    match &mut facts.daemon {
        DaemonAnswer::Answers(answers) => answers,
        DaemonAnswer::Silent { .. } => panic!("it answers"),
    }
}

fn state(facts: &mut Facts) -> &mut StateFacts {
    facts.state.as_mut().expect("there is one")
}

/// The output of all checks that found a problem.
fn wrong(facts: &Facts) -> String {
    let mut all = checks::all(facts);
    all.retain(|check| check.result != Outcome::Ok);
    let text = shown(&all, TerminalStyle::default());
    text.rsplit_once("\n\n").map_or_else(String::new, |(lines, _)| lines.to_owned())
}

#[test]
fn a_node_that_is_well() {
    insta::assert_snapshot!(shown(&checks::all(&well()), TerminalStyle::default()), @r#"
    ok       settings    67 settings, all valid (config/network/alice.toml)
    ok       state       profiles/alice (0700)
    ok       key         profiles/alice/identity.key (0600)
    ok       disk        40 GiB of 250 GiB free
    ok       daemon      alice (11111111) is running on 127.0.0.1:4000, pid 77
    ok       version     kith 0.1.0
    ok       health      no problems
    ok       peers       2 other devices, 2 connected directly
    ok       port        the daemon is listening on [::]:8100
    ok       reach       on all of this device's addresses, unless a firewall blocks them
    ok       trust       devices that know the network's secret may connect
    ok       seeds       the seed address responds
    ok       IPv6        this device has IPv6 and IPv4 addresses
    ok       mDNS        off: devices are found only by address (network.discovery.mdns)
    ok       clock       synchronised with a time server
    ok       files       the limit is 1024 open files, 37 in use
    ok       memory      16 GiB, with no limit for the daemon

    17 checks: 17 ok, 0 warnings, 0 failed
    "#);
}

#[test]
fn a_daemon_that_does_not_run() {
    insta::assert_snapshot!(shown(&checks::all(&stopped()), TerminalStyle::default()), @r#"
    ok       settings    67 settings, all valid (config/network/alice.toml)
    ok       state       profiles/alice (0700)
    ok       key         profiles/alice/identity.key (0600)
    ok       disk        40 GiB of 250 GiB free
    warning  daemon      not running: there is no control.addr in profiles/alice
                         try: start it with: node -c config -p alice
    ok       port        [::]:8100 is free
    ok       reach       on all of this device's addresses, unless a firewall blocks them
    ok       trust       devices that know the network's secret may connect
    ok       seeds       the seed address responds
    ok       IPv6        this device has IPv6 and IPv4 addresses
    ok       mDNS        off: devices are found only by address (network.discovery.mdns)
    ok       clock       synchronised with a time server
    ok       files       the limit is 1024 open files, 37 in use
    ok       memory      16 GiB, with no limit for the daemon

    14 checks: 13 ok, 1 warning, 0 failed
    "#);
}

#[test]
fn colors_only_where_they_are_wanted() {
    let look = TerminalStyle { terminal: true, color: true, columns: None };
    let text = shown(&checks::all(&stopped()), look);
    assert!(text.contains("\x1b[32mok\x1b[0m       settings    "), "{text}");
    assert!(text.contains("\x1b[33mwarning\x1b[0m  daemon      "), "{text}");
}

#[test]
fn programs_get_the_same_in_json() {
    let value = report(&checks::all(&stopped())[..1]);
    let expected = json!({
        "schema": 1,
        "checks": [{
            "name": "settings", "result": "ok",
            "what": "67 settings, all valid (config/network/alice.toml)", "try": "",
        }],
    });
    assert_eq!(value, expected);
}

#[test]
fn settings_that_are_wrong() {
    let mut facts = stopped();
    facts.settings = Err((0..10).map(|n| format!("key{n} = 0: expected more")).collect());
    insta::assert_snapshot!(wrong(&facts), @r#"
    failed   settings    key0 = 0: expected more
    failed   settings    key1 = 0: expected more
    failed   settings    key2 = 0: expected more
    failed   settings    key3 = 0: expected more
    failed   settings    key4 = 0: expected more
    failed   settings    key5 = 0: expected more
    failed   settings    key6 = 0: expected more
    failed   settings    key7 = 0: expected more
    failed   settings    2 more problems: kith check
                         try: config/network/default.toml explains every setting
    warning  daemon      not running: there is no control.addr in profiles/alice
                         try: start it with: node -c config -p alice
    "#);
}

#[test]
fn which_files_and_directories_are_used() {
    let mut facts = well();
    let read = |facts: &mut Facts, change: fn(&mut SettingsFacts)| {
        change(facts.settings.as_mut().expect("good"));
        shown(&checks::all(facts)[..2], TerminalStyle::default())
    };
    let other = read(&mut facts, |read| read.state_unused = Some("/srv/my net/alice".into()));
    let daemons = read(&mut facts, |read| {
        (read.state_unused, read.files) = (None, Vec::new());
        read.of_daemon = vec!["/etc/kith/network/default.toml".into()];
    });
    insta::assert_snapshot!(format!("{other}\n{daemons}"), @r#"
    ok       settings    67 settings, all valid (config/network/alice.toml)
    warning  state       another node with this name, in /srv/my net/alice, is not in use
                         try: to start that one: -s state.dir='/srv/my net/alice'

    2 checks: 1 ok, 1 warning, 0 failed

    ok       settings    67 settings, all valid (the daemon uses those of /etc/kith/network/default.toml)
    ok       state       profiles/alice (0700)

    2 checks: 2 ok, 0 warnings, 0 failed
    "#);
}

#[test]
fn settings_that_are_hardly_meant_so() {
    let mut facts = stopped();
    let warnings = vec!["KITH_SECRET is no setting; did you mean KITH__NETWORK__SECRET?".into()];
    facts.settings = Ok(SettingsFacts { warnings, ..SettingsFacts::default() });
    insta::assert_snapshot!(wrong(&facts), @r#"
    warning  settings    KITH_SECRET is no setting; did you mean KITH__NETWORK__SECRET?
    warning  daemon      not running: there is no control.addr in profiles/alice
                         try: start it with: node -c config -p alice
    "#);
}

#[test]
fn a_state_directory_in_trouble() {
    let mut told = Vec::new();
    let directory = |mode, ours, writable| PathState::Directory { mode, ours, writable };
    for there in [
        directory(0o755, true, true),
        directory(0o770, true, true),
        directory(0o700, true, false),
        directory(0o700, false, false),
        directory(0o700, false, true),
        PathState::Nothing { can_be_made: false },
        PathState::Else,
        PathState::Unseen("Permission denied".into()),
    ] {
        let mut facts = well();
        state(&mut facts).there = there;
        told.push(wrong(&facts));
    }
    insta::assert_snapshot!(told.join("\n"), @r#"
    warning  state       profiles/alice is readable by other users (0755)
                         try: chmod 700 profiles/alice
    failed   state       profiles/alice is writable by other users (0770)
                         try: chmod 700 profiles/alice
    failed   state       profiles/alice is not writable
                         try: run this as its owner, or change its owner, or use another disk
    failed   state       profiles/alice is not writable: it belongs to another user
                         try: run this as its owner, or change its owner, or use another disk
    warning  state       profiles/alice belongs to another user
                         try: run this as its owner to see everything
    failed   state       profiles/alice does not exist and cannot be created
                         try: choose another: -s state.dir=DIR
    failed   state       profiles/alice is not a directory
                         try: move that file away, or choose another: -s state.dir=DIR
    failed   state       cannot access profiles/alice: Permission denied
                         try: run this as its owner
    "#);
}

#[test]
fn a_key_and_a_token_in_trouble() {
    let mut told = Vec::new();
    let mut facts = well();
    state(&mut facts).key = Some(("profiles/alice/identity.key".into(), 0o644));
    state(&mut facts).token = Some(0o640);
    told.push(wrong(&facts));
    state(&mut facts).key = None;
    state(&mut facts).token = None;
    told.push(wrong(&facts));
    facts.values.key = Some("keys/alice.pem".into());
    told.push(wrong(&facts));
    insta::assert_snapshot!(told.join("\n"), @r#"
    failed   key         profiles/alice/identity.key is accessible to other users (0644), so the daemon will not start
                         try: chmod 600 profiles/alice/identity.key
    failed   token       profiles/alice/control.token is readable by other users (0640), so they can control this node
                         try: chmod 600 profiles/alice/control.token, then restart to generate a new one
    failed   key         the certificate exists but its key is missing, so the daemon will not start
                         try: restore profiles/alice/identity.key, or remove profiles/alice/identity.crt to start as a new node
    failed   key         keys/alice.pem does not exist
                         try: correct network.key, or unset it to generate a key
    "#);
}

/// USB sticks and shared folders: all files look readable for others, and chmod has no effect.
#[test]
fn a_disk_that_keeps_no_permissions() {
    let mut facts = well();
    let ours = state(&mut facts);
    ours.there = PathState::Directory { mode: 0o755, ours: true, writable: true };
    ours.key = Some(("profiles/alice/identity.key".into(), 0o755));
    (ours.token, ours.keeps_modes) = (Some(0o755), false);
    insta::assert_snapshot!(wrong(&facts), @r#"
    warning  state       profiles/alice is on a file system without permissions (everything is 0755): anyone who can read it can impersonate this node
                         try: mount it for its owner only (umask=077), or choose another directory: -s state.dir=DIR
    "#);
    // Even on such a disk, the daemon refuses a configured key that others can read.
    facts.values.key = Some("profiles/alice/identity.key".into());
    assert!(wrong(&facts).contains("the daemon will not start"));
}

#[test]
fn a_member_list_counts_before_the_secret() {
    let mut facts = well();
    answers(&mut facts).has_member_list = true;
    let mut all = checks::all(&facts);
    all.retain(|check| check.name == "trust");
    assert!(shown(&all, TerminalStyle::default()).contains("only devices on the member list"));
}

#[test]
fn global_discovery_is_recommended_only_to_a_device_that_is_cut_off() {
    let mut facts = well();
    answers(&mut facts).has_member_list = true;
    assert!(!wrong(&facts).contains("global_discovery"));
    answers(&mut facts).status.links = 0;
    assert!(wrong(&facts).contains("global_discovery"), "{}", wrong(&facts));
    answers(&mut facts).status.global_discovery = kith_mesh::peers::DiscoveryState::Searching;
    assert!(!wrong(&facts).contains("global_discovery"));
    answers(&mut facts).status.links = 1;
    answers(&mut facts).status.global_discovery = kith_mesh::peers::DiscoveryState::Blocked;
    assert!(wrong(&facts).contains("no answer from the DHT"));
}

#[test]
fn a_narrow_terminal() {
    let mut facts = well();
    facts.values.secret = false;
    let look = TerminalStyle { columns: Some(60), ..TerminalStyle::default() };
    let mut all = checks::all(&facts);
    all.retain(|check| check.name == "trust" || check.name == "settings");
    insta::assert_snapshot!(shown(&all, look), @r#"
    ok       settings    67 settings, all valid
                         (config/network/alice.toml)
    warning  trust       any device that can reach the port and
                         knows the network's name may connect
        try: set the same network.secret on all devices, or set network.trust = "pinned-only"

    2 checks: 1 ok, 1 warning, 0 failed
    "#);
}

#[test]
fn disks_that_are_full() {
    let mut facts = well();
    state(&mut facts).space = Some(Space { free: 200 << 20, total: 250 << 30 });
    facts.downloads = downloads("/srv/films", Space { free: 3 << 20, total: 1 << 40 });
    let nearly = wrong(&facts);
    state(&mut facts).space = Some(Space { free: 0, total: 8 << 20 });
    facts.downloads = downloads("/srv/films", Space { free: 3 << 40, total: 9 << 40 });
    insta::assert_snapshot!(format!("{nearly}\n{}", wrong(&facts)), @r#"
    warning  disk        200 MiB of 250 GiB free
                         try: free some space, or choose a state directory on another disk: -s state.dir=DIR
    warning  downloads   3.0 MiB free for downloads in /srv/films
                         try: free some space, or choose another location with get --out PATH or the setting pieces.dir
    failed   disk        0 B of 8.0 MiB free
                         try: free some space, or choose a state directory on another disk: -s state.dir=DIR
    "#);
}

#[test]
fn a_daemon_in_trouble() {
    let mut told = Vec::new();
    let silent = |facts: &mut Facts, exit, why: &str, remedy: &str| {
        facts.daemon = DaemonAnswer::Silent { exit, why: why.into(), remedy: remedy.into() };
    };
    // The state directory still has the address from the daemon's last start.
    let mut facts = stopped();
    state(&mut facts).addr = Some("127.0.0.1:4000".into());
    told.push(wrong(&facts));
    // The process holds the lock but does not answer.
    let mut facts = well();
    silent(
        &mut facts,
        Exit::TimedOut,
        "127.0.0.1:4000 did not answer within 6 seconds",
        "ask again",
    );
    told.push(wrong(&facts));
    // The token belongs to another daemon.
    let mut facts = stopped();
    silent(&mut facts, Exit::Failed, "the token is wrong", "name the right daemon with -c and -p");
    told.push(wrong(&facts));
    let mut facts = stopped();
    silent(
        &mut facts,
        Exit::Usage,
        "2 run here: profiles/alice, profiles/bob",
        "name one by -c and -p",
    );
    told.push(wrong(&facts));
    // A daemon of an older version reports problems of its peers.
    let mut facts = well();
    let shown = answers(&mut facts);
    shown.status.version = "0.0.9".into();
    shown.status.links = 0;
    shown.peers.peers[0].problem = Some("odd\x1b[2J".into());
    shown.peers.peers[1].problem = Some("no answer in time".into());
    told.push(wrong(&facts));
    insta::assert_snapshot!(told.join("\n"), @r#"
    warning  daemon      not running: nothing responds on its last address, 127.0.0.1:4000
                         try: start it with: node -c config -p alice
    failed   daemon      process 77 holds the state directory but is not responding: 127.0.0.1:4000 did not answer within 6 seconds
                         try: check its log; stop it with kill 77, then start it again
    failed   daemon      the token is wrong
                         try: name the right daemon with -c and -p
    warning  daemon      2 run here: profiles/alice, profiles/bob
                         try: name one by -c and -p
    warning  version     the daemon is kith 0.0.9, this program is 0.1.0
                         try: kith restart
    warning  peers       2 other devices, but none is connected
                         try: kith devices shows why
    warning  peers       bob (22222222): odd\u{1b}[2J
                         try: kith why 22222222
    warning  peers       carol (33333333): no answer in time
                         try: kith why 33333333
    "#);
}

#[test]
fn a_port_in_trouble() {
    let mut told = Vec::new();
    let nginx = Some(SocketOwner { pid: 12, name: "nginx".into() });
    let listener = |addr: &str, holder: &Option<SocketOwner>| ListeningSocket {
        addr: addr.parse().expect("an address"),
        holder: holder.clone(),
    };
    let mut facts = stopped();
    for (addr, holder) in
        [("[::]:8100", &nginx), ("0.0.0.0:8100", &None), ("127.0.0.1:8100", &nginx)]
    {
        facts.listeners = Some(vec![listener("[::]:9", &None), listener(addr, holder)]);
        told.push(wrong(&facts));
    }
    // A port that is in use at one address is still free at another. If the sockets cannot be read, no port counts as
    // taken.
    facts.values.listen = "10.0.0.1:8100".parse().expect("an address");
    assert!(!wrong(&facts).contains("in use by"));
    facts.listeners = None;
    assert!(!wrong(&facts).contains("in use by"));
    facts.values.listen.set_port(0);
    assert!(!wrong(&facts).contains("in use by"));
    // The daemon claims to listen, but no socket does.
    let mut facts = well();
    facts.listeners = Some(vec![listener("[::]:8101", &nginx)]);
    told.push(wrong(&facts));
    insta::assert_snapshot!(told.join("\n"), @r#"
    warning  daemon      not running: there is no control.addr in profiles/alice
                         try: start it with: node -c config -p alice
    failed   port        [::]:8100 is in use by nginx (pid 12)
                         try: stop that program, or use -s network.controller.listen.port=8101
    warning  daemon      not running: there is no control.addr in profiles/alice
                         try: start it with: node -c config -p alice
    failed   port        [::]:8100 is in use by another user's process
                         try: stop that program, or use -s network.controller.listen.port=8101
    warning  daemon      not running: there is no control.addr in profiles/alice
                         try: start it with: node -c config -p alice
    failed   port        [::]:8100 is in use by nginx (pid 12)
                         try: stop that program, or use -s network.controller.listen.port=8101
    failed   port        the daemon reports listening on [::]:8100, but nothing is listening there
                         try: check its log, and restart it
    "#);
}

#[test]
fn who_can_reach_it_and_who_may() {
    let mut told = Vec::new();
    let mut facts = well();
    facts.values.secret = false;
    facts.values.mdns = kith_settings::Switch::Set(true);
    told.push(wrong(&facts));
    facts.values.listen = "127.0.0.1:8100".parse().expect("an address");
    told.push(wrong(&facts));
    facts.values.advertise = serde_json::from_str(r#"["[::1]:8100"]"#).expect("a list");
    told.push(wrong(&facts));
    let mut facts = well();
    facts.values.listen = "[2001:db8::1]:8100".parse().expect("an address");
    facts.machine.ipv6 = Some(false);
    told.push(wrong(&facts));
    insta::assert_snapshot!(told.join("\n"), @r#"
    warning  trust       any device that can reach the port and knows the network's name may connect
                         try: set the same network.secret on all devices, or set network.trust = "pinned-only"
    warning  mDNS        on, but the daemon is not listening on UDP port 5353
                         try: check its log; another program may be blocking that port
    warning  reach       127.0.0.1 is a loopback address, so no other device can connect to this node
                         try: -s network.controller.listen.addr=::, unless all nodes are on this device
    warning  mDNS        on, but has no effect: this node listens on loopback only
                         try: -s network.controller.listen.addr=::, or network.discovery.mdns = false
    failed   reach       the advertised address [::1]:8100 does not reach this node
                         try: correct network.controller.listen.advertise
    warning  mDNS        on, but has no effect: this node listens on loopback only
                         try: -s network.controller.listen.addr=::, or network.discovery.mdns = false
    failed   IPv6        this device has no IPv6, but the listen address is 2001:db8::1
                         try: -s network.controller.listen.addr=:: uses whatever is available
    "#);
    for (open, allowed) in [(false, 0), (true, 2)] {
        let mut facts = well();
        (facts.values.secret, facts.values.open, facts.values.allowed) = (false, open, allowed);
        assert_eq!(wrong(&facts), "");
    }
    let mut facts = well();
    facts.values.mdns = kith_settings::Switch::Set(true);
    facts.mdns = vec![Some(SocketOwner { pid: 77, name: "node".into() })];
    assert!(!wrong(&facts).contains("mDNS"));
    facts.mdns = vec![None];
    assert!(!wrong(&facts).contains("mDNS"), "what is not to be seen is no trouble");
}

#[test]
fn what_the_router_makes_of_it() {
    let mut facts = well();
    let mut reach = |router: serde_json::Value| {
        answers(&mut facts).status.router = Some(from_value(router).expect("a router"));
        let mut all = checks::all(&facts);
        all.retain(|check| check.name == "reach");
        all.pop().expect("it is checked")
    };
    let addr = "192.168.1.1";
    let open = reach(json!({ "addr": addr, "public": "203.0.113.7:8100", "protocol": "upnp" }));
    assert_eq!(open.result, Outcome::Ok);
    assert!(open.what.contains("reachable from the internet at 203.0.113.7:8100"), "{open:?}");
    for (problem, remedy) in [
        ("silent", "forward TCP port 8100 to this device"),
        ("refused", "enable PCP or UPnP"),
        ("private", "ask your ISP"),
    ] {
        let closed = reach(json!({ "addr": addr, "problem": problem, "why": "because" }));
        assert_eq!(closed.result, Outcome::Warning);
        assert!(closed.what.contains("192.168.1.1 forwards no port (because)"), "{closed:?}");
        assert!(closed.remedy.contains(remedy), "{closed:?}");
    }
    answers(&mut facts).status.nat = kith_mesh::peers::Nat::KeepsPorts;
    let kept = checks::all(&facts).into_iter().find(|check| check.name == "reach");
    let kept = kept.expect("it is checked");
    assert!(kept.result == Outcome::Ok && kept.what.contains("hole punching can work"), "{kept:?}");
}

#[test]
fn seeds_in_trouble() {
    let seed = |target: &str, end| SeedResult { target: target.into(), end };
    let gone = || seed("192.0.2.7:8100", DialResult::Failed("kith isn't running there".into()));
    let unknown = || seed("no\x1bsuch:1", DialResult::Unknown("Name or service not known".into()));
    let mut told = Vec::new();
    let mut facts = stopped();
    facts.seeds = vec![gone(), unknown(), seed("127.0.0.1:8100", DialResult::Myself)];
    facts.seeds_untried = 3;
    told.push(wrong(&facts));
    // While the node has links, an address that does not answer is only a warning.
    let mut facts = well();
    facts.seeds = vec![gone()];
    told.push(wrong(&facts));
    insta::assert_snapshot!(told.join("\n"), @r#"
    warning  daemon      not running: there is no control.addr in profiles/alice
                         try: start it with: node -c config -p alice
    failed   seeds       none of 2 seed addresses responds (3 more not tested)
                         try: check that kith runs on the other device, that the address is correct, and that no firewall blocks it
    warning  seeds       192.0.2.7:8100: kith isn't running there
    warning  seeds       cannot resolve no\u{1b}such:1: Name or service not known
    warning  seeds       192.0.2.7:8100: kith isn't running there
    "#);
}

#[test]
fn a_machine_in_trouble() {
    let mut told = Vec::new();
    let mut facts = well();
    facts.machine.synchronised = Some(false);
    facts.machine.files = Some((256, 524_288));
    facts.machine.memory_limit = Some(64 << 20);
    facts.machine.memory_kills = Some(2);
    facts.machine.unit =
        Some(SystemdUnit { name: "kith@alice.service".into(), of_user: false, restarts: Some(3) });
    told.push(wrong(&facts));
    // The clock is set back by three hours, and the limit is 64 open files.
    state(&mut facts).newest_ms = Some(NOW_MS + 3 * 3_600_000);
    facts.machine = Conditions { files: Some((64, 64)), ..Conditions::default() };
    told.push(wrong(&facts));
    facts.now_ms = 86_400_000;
    told.push(wrong(&facts));
    insta::assert_snapshot!(told.join("\n"), @r#"
    warning  clock       not synchronised with a time server
                         try: timedatectl set-ntp true
    warning  files       the limit is 256 open files, 37 in use; the configuration may need up to 880
                         try: run ulimit -n 880 before starting, or set LimitNOFILE=880 in the service unit
    warning  memory      the OOM killer ended a process here 2 times
                         try: raise the limit (MemoryMax= in the service unit), or lower pieces.buffer_bytes_max
    warning  memory      the limit is 64 MiB, and the daemon may need 88 MiB
                         try: raise the limit (MemoryMax= in the service unit), or lower pieces.buffer_bytes_max
    warning  systemd     kith@alice.service was restarted 3 times after failures
                         try: journalctl -u kith@alice.service
    failed   clock       is 3 h behind the newest file in the state directory, so it was set back
                         try: correct the clock; timedatectl set-ntp true keeps it synchronised
    failed   files       the limit is 64 open files, enough for only a few connections
                         try: set LimitNOFILE=880 in the service unit, or raise the hard limit of 64 first
    failed   clock       is set to before 2026, so messages and files would get wrong timestamps
                         try: correct the clock; timedatectl set-ntp true keeps it synchronised
    failed   files       the limit is 64 open files, enough for only a few connections
                         try: set LimitNOFILE=880 in the service unit, or raise the hard limit of 64 first
    "#);
    let mut facts = well();
    facts.machine.unit =
        Some(SystemdUnit { name: "kith.service".into(), of_user: true, restarts: Some(0) });
    let all = shown(&checks::all(&facts), TerminalStyle::default());
    assert!(
        all.contains(
            "ok       systemd     kith.service; view its log with journalctl --user -u kith.service\n"
        ),
        "{all}"
    );
}

#[test]
fn nothing_a_peer_wrote_acts_on_the_terminal_or_fills_it() {
    let mut facts = well();
    let shown_by = answers(&mut facts);
    shown_by.status.label = "\x1b[2J\u{202e}".repeat(20);
    let mut problem = kith_api::testing::problem();
    (problem.text, problem.remedy, problem.fixes) = ("x".repeat(5000), String::new(), Vec::new());
    shown_by.status.problem_list = vec![problem; 50];
    let text = shown(&checks::all(&facts), TerminalStyle::default());
    assert!(!text.contains('\x1b') && !text.contains('\u{202e}'), "{text}");
    assert!(
        text.lines().count() < 40 && text.lines().all(|line| line.chars().count() < 340),
        "{text}"
    );
    assert!(text.contains("42 more problems"), "{text}");
}

#[test]
fn a_folder_problem_is_reported_once_and_the_watch_limit_comes_with_advice() {
    let mut facts = well();
    let folder = kith_api::samples::described_folder(|shown| {
        shown.row.history.fills_disk = true;
        shown.row.polling = Some(kith_folders::status::Polling::WatchLimit);
    });
    let mut problem = kith_api::testing::problem();
    problem.fixes.clone_from(&folder.notices[0].fixes);
    answers(&mut facts).status.problems.push(problem.line.clone());
    answers(&mut facts).status.problem_list.push(problem);
    answers(&mut facts).folders.push(folder);
    let mut warnings = checks::all(&facts);
    warnings.retain(|check| check.result != Outcome::Ok);
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(warnings[0].remedy.ends_with("kith folder purge /srv/notes"), "{warnings:?}");
    assert!(warnings[1].remedy.contains("fs.inotify.max_user_watches"), "{warnings:?}");
}

#[test]
#[ignore = "full: slow"]
fn the_bundle_names_no_file_under_any_kind_of_problem() {
    for kind in kith_health::Kind::ALL {
        let mut facts = well();
        let mut problem = kith_api::testing::problem();
        answers(&mut facts).status.problems.push(problem.line.clone());
        (problem.kind, problem.area) = (kind.name().into(), kind.area());
        answers(&mut facts).status.problem_list.push(problem);
        let bundle = |names| bundle::contents(&Flags::default(), &facts, None, names).to_string();
        assert!(bundle(true).contains("otter") && !bundle(false).contains("otter"), "{kind:?}");
        assert!(bundle(false).contains(kind.name()), "{kind:?}");
    }
}

#[test]
fn addresses_that_will_not_work_are_reported_while_the_daemon_still_runs() {
    let mut facts = well();
    facts.listen_problem = Some("cannot listen on 192.0.2.9".into());
    facts.unresolved = vec!["hoem.example:8100".into()];
    let told = wrong(&facts);
    assert!(told.contains("the next start would fail: cannot listen on 192.0.2.9"), "{told}");
    assert!(told.contains("the advertised name hoem.example:8100 does not resolve"), "{told}");
}

#[test]
fn an_unusable_download_directory_fails_if_it_is_configured_for_this_user() {
    let mut facts = well();
    facts.values.downloads = Some("/srv/in".into());
    for (there, problem) in [
        (PathState::Directory { mode: 0o755, ours: false, writable: false }, "is not writable"),
        (PathState::Nothing { can_be_made: false }, "does not exist and cannot be created"),
        (PathState::Nothing { can_be_made: true }, "does not exist and cannot be created"),
        (PathState::Else, "is not a directory"),
    ] {
        facts.downloads = Some(DownloadDir { dir: "/srv/in".into(), there, space: None });
        let told = wrong(&facts);
        assert!(told.starts_with(&format!("failed   downloads   /srv/in {problem}")), "{told}");
    }
    facts.values.downloads = None;
    assert!(wrong(&facts).starts_with("warning  downloads"));
    state(&mut facts).there = PathState::Directory { mode: 0o700, ours: false, writable: true };
    assert!(!wrong(&facts).contains("downloads"));
}

#[test]
fn only_a_device_that_does_not_answer_may_have_moved() {
    let mut facts = well();
    let text = |facts: &Facts| shown(&checks::all(facts), TerminalStyle::default());
    answers(&mut facts).peers.peers[0].hosts = vec!["home.example:8100".into()];
    assert!(text(&facts).contains("bob (home.example:8100) is online"));
    let daemon = answers(&mut facts);
    daemon.has_member_list = true;
    daemon.status.links = 0;
    daemon.status.nodes_alive = 1;
    for peer in &mut daemon.peers.peers {
        peer.state = kith_api::shapes::NodeState::Failed;
        peer.link = kith_mesh::peers::LinkPhase::Down;
    }
    let told = text(&facts);
    assert!(told.contains("bob (home.example:8100) is offline"), "{told}");
    assert!(told.contains("no route to it from here"), "{told}");
    answers(&mut facts).status.global_discovery = kith_mesh::peers::DiscoveryState::Searching;
    let told = text(&facts);
    assert!(told.contains("has not reached any") && !told.contains("from outside"), "{told}");

    answers(&mut facts).peers.peers[1].refused = true;
    let told = text(&facts);
    assert!(told.contains("carol answers, but the connection is refused"), "{told}");
    assert!(!told.contains("connect ADDRESS"), "{told}");

    answers(&mut facts).is_removed = true;
    let told = text(&facts);
    assert!(told.contains("no longer a member") && !told.contains("offline"), "{told}");
}

#[test]
fn a_daemon_that_will_not_start_at_boot_gets_the_remedy_for_its_case() {
    for (startup, of_user, remedy) in [
        (Startup::Service { enabled: true, needs_login: false }, true, None),
        (Startup::Background { in_crontab: true }, true, None),
        (
            Startup::Background { in_crontab: false },
            true,
            Some("kith up installs the service, or prints that line"),
        ),
        (
            Startup::Service { enabled: true, needs_login: true },
            true,
            Some("sudo loginctl enable-linger $USER"),
        ),
        (
            Startup::Service { enabled: false, needs_login: true },
            true,
            Some("systemctl --user enable kith.service"),
        ),
        (
            Startup::Service { enabled: false, needs_login: false },
            false,
            Some("sudo systemctl enable kith.service"),
        ),
    ] {
        let mut facts = well();
        facts.machine.startup = Some(startup);
        facts.machine.unit =
            Some(SystemdUnit { name: "kith.service".into(), of_user, restarts: None });
        assert_eq!(wrong(&facts).split_once("try: ").map(|(_, remedy)| remedy), remedy);
    }
}

fn firewall_warning(facts: &Facts) -> Option<Check> {
    checks::all(facts)
        .into_iter()
        .find(|check| check.name == "firewall" && check.result == Outcome::Warning)
}

fn on_windows(private: Inbound, public: Inbound) -> Facts {
    let program = r"C:\Program Files\kith-0.4.0-windows-x86_64\kith.exe".into();
    Facts { firewall: Some(Firewall::Windows { program, private, public }), ..well() }
}

/// Puts a peer on the local network. `direction` is that of its connection.
fn on_lan(facts: &mut Facts, index: usize, direction: Option<&str>) {
    let peer = &mut answers(facts).peers.peers[index];
    peer.addr = Some(([192, 168, 1, 7], 8100).into());
    peer.direction = from_value(json!(direction)).expect("a direction");
}

#[test]
fn the_windows_firewall_is_named_until_a_connection_comes_in() {
    for private in [Inbound::Blocked, Inbound::NoRule] {
        let mut facts = on_windows(private, Inbound::Blocked);
        let text = wrong(&facts);
        assert!(text.contains("kith.exe\" -Profile Private -Action Allow"), "{text}");
        assert_eq!(text.contains("Remove-NetFirewallRule"), private == Inbound::Blocked);
        on_lan(&mut facts, 0, Some("in"));
        assert!(firewall_warning(&facts).is_none());
    }
}

#[test]
fn the_public_firewall_profile_is_suspected_only_without_connections() {
    let mut facts = on_windows(Inbound::Allowed, Inbound::Blocked);
    assert!(firewall_warning(&facts).is_none());
    answers(&mut facts).status.links = 0;
    assert!(firewall_warning(&facts).expect("a warning").remedy.contains("to Private"));
}

#[test]
fn the_local_network_permission_is_named_until_the_daemon_reaches_a_local_device() {
    let mut facts = Facts { firewall: Some(Firewall::LocalNetworkPrivacy), ..well() };
    answers(&mut facts).status.links = 0;
    assert!(firewall_warning(&facts).is_none(), "no device is on the local network");
    let mut with_seed = facts.clone();
    with_seed.seeds[0].target = "192.168.1.7:8100".into();
    assert!(firewall_warning(&with_seed).is_some());
    on_lan(&mut facts, 0, None);
    assert!(firewall_warning(&facts).expect("a warning").remedy.contains("Local Network"));
    on_lan(&mut facts, 1, Some("out"));
    assert!(firewall_warning(&facts).is_none());
}
