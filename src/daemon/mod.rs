//! Builds a daemon from settings and runs it. Uses all other modules; only `main` uses this module.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use kith_actors::StdoutPrinter;
use kith_actors::alarms::Alarms;
use kith_actors::boot::Boot;
use kith_actors::policy::{self, setting_rows};
use kith_actors::supervisor::{LongStart, run as run_actors};
use kith_api::control::{ControlConfig, starter};
use kith_api::health::HealthState;
use kith_api::join_info::JoinInfo;
use kith_api::{DaemonInfo, Token};
use kith_base::wire::bounded::Text;
use kith_mail::rows::Recalled;
use kith_mesh::address_book::AddressBook;
use kith_mesh::peers::LocalNode;
use kith_mesh::record::{Card, Crypto, EPOCH_MAX};
use kith_mesh::topology::RunIdentity;
use kith_mesh::view::View;
use kith_net::cadence::Cadence;
use kith_net::counters::LinkCounters;
use kith_net::interfaces::dialable;
use kith_net::listening::bind;
use kith_net::session::{Clock, LinkContext};
use kith_net::tls::Tls;
use kith_os::Faults;
use kith_settings::logs;
use kith_settings::{
    DownloadDir, Loaded, Problems, Settings, Sources, Trust, default_download_dir, known_by, load,
};
use kith_store::book_db::BookDb;
use kith_store::database::DbError;
use kith_store::folders::FolderStore;
use kith_store::health::HealthFile;
use kith_store::identity::Identity;
use kith_store::letters::LetterStore;
use kith_store::log_file::{LogFile, Streams};
use kith_store::members::MemberStore;
use kith_store::pieces::PieceStore;
use kith_store::replicas::ReplicaStore;
use kith_store::runtime;
use kith_store::state_dir::{StateDir, StateError};
use kith_store::{random_secret, unix_ms};
use kith_text::program::{KITH, PROGRAM};
use tokio::sync::watch;

use crate::cli::{
    CliError, Exit, Flags, InPlaceRestart, ValidSettings, local_bootstrap, private_paths,
    start_line, state_dir,
};

/// Number of ports to try after the default port, if the default port is in use. A configured port is never replaced.
const MORE_PORTS: u16 = 16;
/// Timeout for closing the databases when the process ends.
const CLOSE: Duration = Duration::from_secs(5);
/// Maximum width of an error in the log, in columns.
const LOG_COLUMNS_MAX: usize = 2000;

/// Loads the settings for a command line.
pub fn effective(flags: &Flags) -> Result<ValidSettings, Problems> {
    let good =
        |loaded: Loaded| ValidSettings { rows: setting_rows(&loaded), warnings: loaded.warnings };
    load(&flags.sources()).map(good)
}

/// Runs the daemon in the foreground until it is stopped.
pub fn run(flags: &Flags) -> Exit {
    run_until_stopped(flags, boot(flags)).unwrap_or_else(|error| error.report())
}

/// Runs a daemon whose state is of no value, until its standard input ends. So it cannot outlive a parent that is killed.
pub fn run_throwaway(flags: &Flags) -> Exit {
    std::thread::spawn(|| {
        let read = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        std::process::exit(read.is_err().into())
    });
    run(flags)
}

/// Runs the daemon for `up`: with a log file, and if `detach` is set, without a terminal.
pub fn serve(flags: &Flags, detach: bool) -> Exit {
    kith_os::service::declare_service();
    if detach && let Err(error) = kith_os::program::detach() {
        return failed("cannot leave the terminal", &error, "").report();
    }
    let is_agent = !detach && kith_os::service::is_child_of_launchd();
    let streams = if detach || is_agent { Streams::Captured } else { Streams::Shared };
    let opened = state_dir(flags).map(|dir| LogFile::open(&dir, streams)).transpose();
    let unopened = opened.map(|file| file.map(logs::redirect)).err();
    logs::set("info", logs::Format::Text);
    // A node on a full or read-only disk still runs.
    if let Some(error) = unopened {
        log::warn!("cannot open the log file: {error}");
    }
    let booted = boot(flags).map(|boot| Boot { voice: StdoutPrinter::silent(), ..boot });
    run_until_stopped(flags, booted).unwrap_or_else(|error| {
        log::error!("{}", kith_text::escape_to(&error.in_short(), LOG_COLUMNS_MAX));
        logs::finish();
        service_exit(error.exit(), is_agent)
    })
}

/// A restart cannot fix an invalid configuration, and only a successful exit keeps launchd from trying forever.
fn service_exit(exit: Exit, is_agent: bool) -> Exit {
    if is_agent && exit == Exit::Usage { Exit::Done } else { exit }
}

fn run_until_stopped(flags: &Flags, booted: Result<Boot, CliError>) -> Result<Exit, CliError> {
    let ended = booted.map(|boot| {
        // The lock is held until the process exits, so that a free lock means that a new daemon can start.
        std::mem::forget(boot.state.clone());
        if let Err(error) = kith_os::limits::raise_open_files() {
            log::warn!("cannot raise the limit of open files: {error}");
        }
        let (letters, pieces) = (boot.letters.clone(), boot.store.clone());
        let folders = boot.folders.clone();
        let restart = InPlaceRestart::prepare(flags, boot.loaded.state_dir.clone());
        let restarts = boot.restarts.clone();
        let ended = run_actors(boot);
        close(letters, pieces, folders);
        ended.map(|code| (code, restarts.load(Ordering::Relaxed).then_some(restart)))
    });
    runtime::clean_up();
    logs::finish();
    match ended? {
        Ok((0, None)) => Ok(Exit::Done),
        Ok((0, Some(restart))) => Err(failed("cannot start again", &restart.execute(), "")),
        // `Exit` has no variant for status 130, so the process exits with the number itself.
        Ok((code, _)) => std::process::exit(code),
        Err(error) => Err(failed("the daemon cannot run", &error, "")),
    }
}

/// Closes the databases, so that the next start is quick. Gives up if the disk hangs.
fn close(letters: LetterStore, pieces: PieceStore, folders: FolderStore) {
    let (done, closed) = std::sync::mpsc::channel();
    let close = move || {
        letters.close();
        pieces.close();
        folders.close();
        // Sending fails after the timeout, because the receiver is gone.
        let _ = done.send(());
    };
    let started = std::thread::Builder::new().name("close".into()).spawn(close);
    if started.is_err() || closed.recv_timeout(CLOSE).is_err() {
        log::warn!("the databases were not closed in time; the next start checks them");
    }
}

fn failed(what: &str, why: &dyn std::fmt::Display, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, what, why.to_string(), remedy)
}

/// An error and its causes in one line.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    text
}

/// Loads the settings, and opens the databases and the listening socket. Returns everything that the actors start with.
pub(crate) fn boot(flags: &Flags) -> Result<Boot, CliError> {
    let sources = flags.sources();
    let loaded = load(&sources).map_err(|problems| CliError::settings(&problems))?;
    let settings = &loaded.settings;
    logs::set(&settings.log.levels, settings.log.format);
    log_files(&sources, &loaded);
    loaded.warnings.iter().for_each(|warning| log::warn!("{warning}"));
    let state = open_state(flags, &loaded)?;
    let _long_start = LongStart::watch();
    let identity = identity(settings, state.as_deref())?;
    state.as_deref().map_or(Ok(()), kith_store::departure::complete).map_err(|error| {
        let remedy = "check that the state directory is writable";
        failed("cannot drop the offers and pins of the previous network", &chain(&error), remedy)
    })?;
    let (book_db, mut book) = open_book(state.as_deref())?;
    let member_store = MemberStore::new(state.clone(), settings.network.member_list);
    let members = member_store.load().map_err(|error| {
        let remedy = format!(
            "restore it from a backup, or move it away and set network.member_list to the id that {PROGRAM} members \
             shows on another machine"
        );
        failed("cannot read the member list", &error, &remedy)
    })?;
    // A full disk must not prevent the start. The next change of the list tries again.
    if let Err(error) = member_store.save_copy(&members) {
        log::warn!("cannot save the copy of the member list: {}", chain(&error));
    }
    let start_ms = unix_ms();
    book.epoch = start_ms.max(book.epoch.saturating_add(1)).min(EPOCH_MAX);
    let (socket, listen) = listen(settings, picks_port(&sources, &loaded))?;
    let id = identity.id();
    let card = Card {
        network: bounded(&settings.network.name),
        label: if settings.label.is_empty() {
            bounded(&id.short())
        } else {
            bounded(&settings.label)
        },
        relay: settings.relay.packets.volunteer,
        mailbox: settings.relay.packets.mailbox,
        ..Card::default()
    };
    let advertise = &settings.network.controller.listen.advertise;
    let temporary = state.is_none() && settings.network.key.is_empty();
    let said = RunIdentity {
        card,
        temporary,
        hosts: advertise.hosts(),
        port: listen.port(),
        epoch: book.epoch,
        start_ms,
    };
    let tls = Tls::new(&identity).map_err(|e| failed("TLS cannot be set up", &chain(&e), ""))?;
    let clock = Clock::new();
    let shared = Arc::new(LinkContext {
        tls,
        network: said.card.network.clone(),
        secret: settings.network.secret.expose().as_bytes().to_vec(),
        clock,
        cadence: Cadence::new(clock, settings.network.low_power),
        root: AtomicU64::new(0),
        counters: Arc::default(),
    });
    let replica_key = identity.replica_key();
    let nobody = View { me: id, changed_ms: start_ms, ..View::nothing() };
    let (view, _) = watch::channel(Arc::new(nobody));
    let (pieces, _) = watch::channel(Arc::default());
    let (mail, _) = watch::channel(Arc::default());
    let (letters, recalled) = open_letters(settings, state.as_deref())?;
    let secret = random_secret()
        .map_err(|e| failed("cannot read random bytes from the operating system", &e, ""))?;
    let store = open_pieces(settings, state.as_deref())?;
    let private = private_paths(&sources, &loaded, state.as_deref().map(StateDir::path));
    store.keep_private(private.clone());
    let folders = open_folders(state.as_deref(), private)?;
    folders.identify(id);
    let replicas = ReplicaStore::open(state.clone());
    let downloads = state.as_ref().map(|state| default_download_dir(state.path(), &sources.env));
    let voice = StdoutPrinter::new(settings.network.prints_pings())
        .map_err(|e| failed("cannot start a thread", &e, ""))?;
    let tally = shared.counters.clone();
    // Without a configuration directory, commands find this daemon by its state directory.
    let known_by = known_by(&sources).or_else(|| loaded.state_dir.clone());
    let control = control(flags, &loaded, state.clone(), &said, &identity, listen, tally)?;
    let crypto: Arc<dyn Crypto + Send + Sync> = Arc::new(identity);
    let alarms = control.facts.alarms.clone();
    let mut control = ControlConfig { known_by, ..control };
    control.facts.downloads = DownloadDir::new(downloads.clone(), settings).path();
    log::info!("node {} ({}) listens on {listen}", kith_text::escape(&said.card.label), id.short());
    if members.list.is_none() {
        log::info!("{}", how_to_join(settings, listen));
    }
    if members.list.is_none() && is_open(settings, listen) {
        log::warn!(
            "anyone who reaches {listen} may join this network, since it has no secret: set the same network.secret \
             (KITH__NETWORK__SECRET) on every node, or create a private network with {PROGRAM} up"
        );
    }
    let (mut seeds, names) = seeds(&loaded.targets);
    seeds.extend(implicit_seed(flags, &loaded, listen));
    let home = LocalNode { me: id, start_ms, listen, advertise: advertise.addrs(), seeds, names };
    let seed = u64::from_le_bytes(id.0[..8].try_into().unwrap_or_default()) ^ start_ms;
    Ok(Boot {
        sources,
        crypto,
        shared,
        state,
        book,
        book_db,
        members,
        member_store,
        home,
        identity: said,
        socket,
        voice,
        view,
        store,
        folders,
        replicas,
        replica_key,
        downloads,
        pieces,
        letters,
        recalled,
        mail,
        alarms,
        health: control.facts.health.settings.clone(),
        restarts: Arc::default(),
        secret,
        control: starter(control),
        seed,
        loaded,
    })
}

/// Whether the daemon may take another port. Another node on this machine, such as the system
/// service, may use the default one.
fn picks_port(sources: &Sources, loaded: &Loaded) -> bool {
    loaded.origin("network.controller.listen.port") == Some("default")
        && sources.config_dir.is_none()
}

/// The bootstrap node that the bare program joins, because that node has taken the default port.
fn implicit_seed(flags: &Flags, loaded: &Loaded, listen: SocketAddr) -> Option<SocketAddr> {
    let is_bare = flags.words().is_empty()
        && loaded.state_dir.is_none()
        && loaded.settings.network == Settings::default().network;
    let port = loaded.settings.network.controller.listen.port;
    if !is_bare || listen.port() == port {
        return None;
    }
    local_bootstrap(port).inspect(|addr| log::info!("joining the bootstrap node at {addr}"))
}

/// Whether any machine can join through this node. This needs an address other than loopback, no secret, and settings
/// that admit unknown nodes.
fn is_open(settings: &Settings, listen: SocketAddr) -> bool {
    let network = &settings.network;
    network.secret.is_empty()
        && network.trust == Trust::Open
        && network.allow.is_empty()
        && !listen.ip().to_canonical().is_loopback()
}

fn open_state(flags: &Flags, loaded: &Loaded) -> Result<Option<Arc<StateDir>>, CliError> {
    let Some(dir) = &loaded.state_dir else { return Ok(None) };
    if let Some(other) = &loaded.state_unused {
        log::warn!(
            "two nodes have this name: the one in {} is used, the one in {} is not; -s state.dir=DIR chooses",
            dir.display(),
            other.display()
        );
    }
    StateDir::open(dir).map(|dir| Some(Arc::new(dir))).map_err(|error| {
        let named = flags.config.is_some() || flags.profile.is_some();
        let remedy = match error {
            StateError::Held { .. } if named => {
                format!("this node is already running; see {} status", start_line(flags))
            }
            StateError::Held { .. } => {
                format!(
                    "stop it with {KITH} stop, or choose another directory with -s state.dir=DIR"
                )
            }
            _ => "-s state.dir=DIR chooses another directory".into(),
        };
        failed("cannot use the state directory", &chain(&error), &remedy)
    })
}

fn open_pieces(settings: &Settings, state: Option<&StateDir>) -> Result<PieceStore, CliError> {
    let opened = PieceStore::open(state.map(StateDir::path), policy::files(settings));
    let (store, aside) = opened.map_err(|error| {
        let remedy = "check that the state directory is writable";
        failed("cannot read the list of shares and downloads", &chain(&error), remedy)
    })?;
    if let Some(aside) = aside {
        log::warn!("{aside}");
    }
    Ok(store)
}

fn open_folders(state: Option<&StateDir>, private: Vec<PathBuf>) -> Result<FolderStore, CliError> {
    let (store, aside) =
        FolderStore::open(state.map(StateDir::path), private, Faults::from_environment()).map_err(
            |error| {
                let remedy = "check that the state directory is writable";
                failed("cannot read the list of folders", &chain(&error), remedy)
            },
        )?;
    if let Some(aside) = aside {
        log::warn!("{aside}");
    }
    Ok(store)
}

fn open_letters(
    settings: &Settings,
    state: Option<&StateDir>,
) -> Result<(LetterStore, Recalled), CliError> {
    let unreadable = |error: DbError| {
        let remedy = "check that the state directory is writable";
        failed("cannot read the messages", &chain(&error), remedy)
    };
    let opened = LetterStore::open(state.map(StateDir::path), policy::letters(settings));
    let (store, aside) = opened.map_err(unreadable)?;
    if let Some(aside) = aside {
        log::warn!("{aside}");
    }
    let recalled = store.recall().map_err(unreadable)?;
    Ok((store, recalled))
}

fn identity(settings: &Settings, state: Option<&StateDir>) -> Result<Identity, CliError> {
    let network = &settings.network;
    let cert = (!network.cert.is_empty()).then_some(network.cert.as_path());
    let made = if !network.key.is_empty() {
        Identity::from_pem(&network.key, cert)
    } else if let Some(state) = state {
        Identity::load_or_create(state)
    } else {
        Identity::generate()
    };
    made.map_err(|error| {
        CliError::new(Exit::Usage, "cannot load the key of this node", chain(&error), "")
    })
}

/// Says where the settings come from, because a mistyped profile starts an open node.
fn log_files(sources: &Sources, loaded: &Loaded) {
    let files = Vec::from_iter(loaded.files.iter().map(|path| kith_text::in_shell(path.display())));
    if !files.is_empty() {
        log::info!("configuration: {}", files.join(", "));
    }
    let has_file = |profile: &&String| {
        loaded.files.iter().any(|path| path.ends_with(format!("network/{profile}.toml")))
    };
    if let Some(profile) = sources.profile.as_ref().filter(|profile| !has_file(profile)) {
        log::warn!(
            "the profile {profile} has no file network/{profile}.toml, so it has no settings of its own"
        );
    }
}

fn open_book(state: Option<&StateDir>) -> Result<(BookDb, AddressBook), CliError> {
    let Some(state) = state else { return Ok((BookDb::memory(), AddressBook::default())) };
    let (db, book, aside) = BookDb::open(state).map_err(|error| {
        failed("cannot open the address book", &chain(&error), "free space on the disk, or move it")
    })?;
    if let Some(aside) = aside {
        log::warn!("{aside}");
    }
    Ok((db, book))
}

/// Opens the listening socket of the mesh. Fails if the port is in use, because other nodes dial this port. With
/// `any_port`, the next [`MORE_PORTS`] ports are tried before it fails.
fn listen(settings: &Settings, any_port: bool) -> Result<(TcpListener, SocketAddr), CliError> {
    let listen = &settings.network.controller.listen;
    let wanted = listen.addr.at(listen.port).map_err(|error| {
        let remedy = "-s network.controller.listen.addr=ADDRESS with an address of this machine";
        failed(&format!("cannot listen on {}", listen.addr), &error, remedy)
    })?;
    let bound = bind(wanted).or_else(|error| {
        let more = match error.kind() {
            std::io::ErrorKind::AddrInUse if any_port => MORE_PORTS,
            _ => 0,
        };
        let next = |more: u16| {
            let mut addr = wanted;
            addr.set_port(listen.port.checked_add(more)?);
            bind(addr).ok()
        };
        (1..=more).find_map(next).ok_or(error)
    });
    let socket = bound.map_err(|error| {
        let other = listen.port.checked_add(1).unwrap_or(1024);
        let remedy = match error.kind() {
            std::io::ErrorKind::AddrInUse => format!("-s network.controller.listen.port={other}"),
            std::io::ErrorKind::PermissionDenied => {
                "use a port from 1024 up, or give kith the capability CAP_NET_BIND_SERVICE".into()
            }
            _ => "-s network.controller.listen.addr=ADDRESS with an address of this machine".into(),
        };
        failed(&format!("cannot listen on {wanted}"), &error, &remedy)
    })?;
    let addr = socket.local_addr().map_err(|e| failed("cannot listen", &e, ""))?;
    if listen.port != 0 && addr.port() != listen.port {
        let (taken, port) = (listen.port, addr.port());
        log::warn!(
            "port {taken} is in use, so this node listens on {port}; set \
             network.controller.listen.port = {port} to keep it"
        );
    }
    Ok((socket, addr))
}

/// Opens the Hermes text socket, unless its port is 0. The daemon starts without it rather than stay down after a restart.
fn hermes_socket(port: u16) -> Option<Arc<TcpListener>> {
    let addr = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let bound = (port != 0).then(|| bind(addr))?.inspect_err(|error| {
        log::error!("cannot listen on {addr}: {error}; choose another control.hermes_port");
    });
    bound.ok().map(Arc::new)
}

fn control(
    flags: &Flags,
    loaded: &Loaded,
    state: Option<Arc<StateDir>>,
    said: &RunIdentity,
    identity: &Identity,
    listen: SocketAddr,
    tally: Arc<LinkCounters>,
) -> Result<ControlConfig, CliError> {
    let health = HealthState::open(
        HealthFile(state.clone()),
        loaded.settings.network.secret.clone(),
        identity.replica_key(),
        loaded.settings.health,
        picks_port(&flags.sources(), loaded).then_some(listen.port()),
    );
    let (has_state, runtime_dir) = (state.is_some(), || {
        // A daemon without a state directory writes its address and token to a runtime directory, so that commands find
        // it.
        runtime::open().map(Arc::new).map_err(|e| {
            failed("cannot make a directory for the control API", &chain(&e), "set XDG_RUNTIME_DIR")
        })
    });
    let unwritten = |e: StateError| failed("cannot write the control token", &chain(&e), "");
    let mut runtime = !has_state;
    let mut dir = state.map_or_else(runtime_dir, Ok)?;
    let token = match dir.token() {
        Err(error) if has_state && error.takes_no_writes() => {
            log::warn!(
                "only commands that name no state directory find this daemon: {}",
                chain(&error)
            );
            (runtime, dir) = (true, runtime_dir()?);
            dir.token()
        }
        token => token,
    };
    let token = token.map_err(unwritten)?;
    Ok(ControlConfig {
        listen: loaded.settings.control.listen,
        hermes: hermes_socket(loaded.settings.control.hermes_port),
        facts: DaemonInfo {
            id: identity.id(),
            label: said.card.label.to_string(),
            listen: vec![listen],
            state_dir: loaded.state_dir.clone(),
            downloads: None,
            started: Instant::now(),
            token: Token::new(&token),
            tally,
            alarms: Alarms::default(),
            health: Arc::new(health),
            entrance: JoinInfo::of(loaded),
            restart: Arc::new(InPlaceRestart::prepare(flags, loaded.state_dir.clone())),
        },
        dir,
        token,
        runtime,
        known_by: None,
        graph_files: loaded.settings.network.controller.d2 && !runtime,
    })
}

/// Says how another machine joins this network. The address is enough if the network has the default name and no
/// secret.
fn how_to_join(settings: &Settings, listen: SocketAddr) -> String {
    let network = &settings.network;
    let addrs =
        dialable(listen, &network.controller.listen.advertise.addrs()).unwrap_or_else(|error| {
            log::warn!("cannot list the addresses of this machine: {error}");
            Vec::new()
        });
    match addrs.first() {
        None if listen.ip().is_unspecified() => {
            format!("others can join once this machine has a network address: see {KITH} invite")
        }
        None => format!("only nodes on this machine can join: it listens on {listen}"),
        Some(addr)
            if network.secret.is_empty() && network.name == Settings::default().network.name =>
        {
            format!("others join with: {PROGRAM} --connect {addr}")
        }
        Some(_) => format!("others join with an invitation from: {KITH} invite"),
    }
}

/// Splits the addresses to join into numeric addresses and host names. Host names are resolved at runtime.
fn seeds(targets: &[String]) -> (Vec<SocketAddr>, Vec<String>) {
    let (mut seeds, mut names) = (BTreeSet::new(), BTreeSet::new());
    for target in targets {
        if let Ok(addr) = target.parse::<SocketAddr>() {
            seeds.insert(addr);
        } else {
            names.insert(target.clone());
        }
    }
    (seeds.into_iter().collect(), names.into_iter().collect())
}

/// Converts a text whose length the settings have already checked.
fn bounded<const MAX: usize>(text: &str) -> Text<MAX> {
    Text::new(text).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    mod supervision;

    use super::*;

    #[test]
    fn launchd_restarts_after_a_failure_but_not_after_an_invalid_configuration() {
        assert_eq!(service_exit(Exit::Usage, true), Exit::Done);
        assert_eq!(service_exit(Exit::Failed, true), Exit::Failed);
        assert_eq!(service_exit(Exit::Usage, false), Exit::Usage);
    }

    #[test]
    fn only_a_port_that_nobody_chose_makes_way() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = taken.local_addr().unwrap().port();
        let mut settings = Settings::default();
        let wanted = &mut settings.network.controller.listen;
        (wanted.addr, wanted.port) = ("127.0.0.1".parse().unwrap(), port);
        assert!(listen(&settings, false).is_err());
        let (_, addr) = listen(&settings, true).unwrap_or_else(|_| panic!("16 ports are taken"));
        assert!((port..=port + MORE_PORTS).contains(&addr.port()) && addr.port() != port, "{addr}");
    }
}
