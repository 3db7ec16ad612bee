//! Collects all facts. Changes nothing, and every step has a timeout of a few seconds.

mod machine;
pub mod seeds;
mod state;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::path::{PathBuf, absolute};
use std::time::Duration;

use kith_actors::messages::SettingRow;
use kith_actors::policy::setting_rows;
use kith_api::members::Members;
use kith_api::op;
use kith_api::shapes::Status;
use kith_mesh::ip_scope::is_public;
use kith_net::port_mapping::router_address;
use kith_os::inspect;
use kith_os::timeout::within;
use kith_settings::{default_download_dir, explained, load, read_targets};
use kith_store::{recovery_mark, unix_ms};

use super::facts::{CheckedValues, DaemonAnswer, DaemonFacts, Facts, SettingsFacts};
use super::values::read;
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::settings::listening;

/// Maximum wait for the address of one host name.
const RESOLVE_TIME: Duration = Duration::from_secs(3);

/// Collects all facts. Also returns a client if the daemon answers.
pub fn gather(flags: &Flags) -> (Facts, Option<Client>) {
    let loaded = load(&flags.sources());
    let (asked, client) = ask(flags);
    let rows = client.as_ref().and_then(|(_, rows)| rows.clone());
    let settings = match &loaded {
        Ok(loaded) => Ok(SettingsFacts {
            count: setting_rows(loaded).len(),
            files: loaded
                .files
                .iter()
                .map(|file| absolute(file).unwrap_or_else(|_| file.clone()))
                .collect(),
            of_daemon: files(rows.as_deref().unwrap_or_default()),
            state_unused: loaded.state_unused.clone(),
            warnings: loaded.warnings.clone(),
        }),
        Err(problems) => Err(problems.0.iter().map(ToString::to_string).collect()),
    };
    let rows = rows.or_else(|| loaded.as_ref().ok().map(setting_rows)).unwrap_or_default();
    let values = CheckedValues::of(&rows);
    let dir = state_dir(flags, &asked);
    let state = dir.map(|dir| state::look(dir, values.key.as_deref()));
    let listeners = inspect::tcp_listeners();
    let asked = with_pid(asked, listeners.as_deref(), state.as_ref().and_then(|s| s.held_by));
    let pid = match &asked {
        DaemonAnswer::Answers(answers) => answers.pid,
        DaemonAnswer::Silent { .. } => None,
    };
    let targets = match &loaded {
        // If the settings for this command line name no initial addresses, those of the running daemon are dialled.
        Ok(loaded) if !loaded.targets.is_empty() => loaded.targets.clone(),
        _ => targets(&rows),
    };
    let listens = match &asked {
        DaemonAnswer::Answers(answers) => answers.status.listen.clone(),
        DaemonAnswer::Silent { .. } => vec![values.listen],
    };
    let (seeds, seeds_untried) = seeds::dial(targets, &listens, values.proxy.as_ref());
    let proxy = values.proxy.as_ref().map(seeds::dial_proxy);
    let usual = state.as_ref().map(|state| default_download_dir(&state.dir, &flags.sources().env));
    let downloads = values.downloads.clone().or(usual).map(machine::downloads);
    let machine = machine::look(pid);
    let (mut advertised, unresolved) = resolve(values.advertise.hosts());
    advertised.extend(values.advertise.addrs());
    let may_ask_router = read(&rows, "network.controller.listen.router").unwrap_or(false);
    let unadvertised = listens
        .first()
        .filter(|_| may_ask_router)
        .and_then(|listen| unadvertised(*listen, &advertised));
    let facts = Facts {
        program: env!("CARGO_PKG_VERSION").into(),
        now_ms: unix_ms(),
        settings,
        explained: explained(),
        values,
        state,
        daemon: asked,
        listen_problem: loaded.as_ref().ok().and_then(listening::listen_problem),
        unresolved,
        unadvertised,
        listeners,
        mdns: inspect::udp_users(5353),
        seeds,
        seeds_untried,
        proxy,
        proxy_variables: proxy_variables(),
        machine,
        firewall: pid
            .zip(listens.first())
            .and_then(|(pid, addr)| inspect::firewall(pid, addr.port())),
        downloads,
    };
    (facts, client.map(|(client, _)| client))
}

/// The addresses of `host:port` names, and the names that do not resolve in time.
fn resolve(hosts: Vec<String>) -> (Vec<SocketAddr>, Vec<String>) {
    let mut addrs = Vec::new();
    let mut unresolved = Vec::new();
    for host in hosts {
        let name = host.clone();
        match within(RESOLVE_TIME, move || name.to_socket_addrs()) {
            Some(Ok(found)) => addrs.extend(found),
            Some(Err(_)) | None => unresolved.push(host),
        }
    }
    (addrs, unresolved)
}

/// The router's public address, if others are advertised and this one is not.
fn unadvertised(listen: SocketAddr, advertised: &[SocketAddr]) -> Option<IpAddr> {
    let public = advertised.iter().map(SocketAddr::ip).filter(|ip| ip.is_ipv4() && is_public(*ip));
    let public = Vec::from_iter(public);
    if public.is_empty() {
        return None;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    runtime.block_on(router_address(listen)).filter(|ip| !public.contains(ip))
}

/// The names of the usual proxy variables that are set, the most suitable one first.
fn proxy_variables() -> Vec<&'static str> {
    ["ALL_PROXY", "all_proxy", "HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"]
        .into_iter()
        .filter(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()))
        .collect()
}

/// The initial addresses of the daemon. Includes those in its peer file if the file is readable.
fn targets(rows: &[SettingRow]) -> Vec<String> {
    let file: PathBuf = read(rows, "network.controller.target.path").unwrap_or_default();
    let in_file = read_targets(&file, "").ok();
    let given: Vec<String> = read(rows, "network.controller.target.connect").unwrap_or_default();
    in_file.into_iter().flatten().chain(given).collect()
}

/// The files from which these settings come, without duplicates.
fn files(rows: &[SettingRow]) -> Vec<String> {
    let file =
        |row: &SettingRow| Some(row.origin.as_ref()?.rsplit_once(".toml:")?.0.to_owned() + ".toml");
    let files: BTreeSet<String> = rows.iter().filter_map(file).collect();
    files.into_iter().collect()
}

/// A client, and the settings of the running daemon.
type Asked = (Client, Option<Vec<SettingRow>>);

fn ask(flags: &Flags) -> (DaemonAnswer, Option<Asked>) {
    let silent = |trouble: &CliError| {
        let (exit, why, remedy) = trouble.words();
        (DaemonAnswer::Silent { exit, why, remedy }, None)
    };
    let found = match daemon::find(flags) {
        Ok(found) => found,
        Err(trouble) => return silent(&trouble),
    };
    let addr = found.addr;
    let client = Client::to(found);
    let asked = client.call(&op::status()).and_then(|status| {
        let peers = client.call(&op::peers())?;
        // A part of the daemon that does not answer must not hide the diagnosis of the rest.
        let folders = client.call(&op::folders()).map(|all| all.folders).unwrap_or_default();
        let members = client.call(&op::list_members()).ok().filter(|all| all.list.is_some());
        let has_member_list = members.is_some();
        let is_removed = members.as_ref().is_some_and(Members::is_removed);
        let recovery_code_shown = members.and_then(|list| recovery_code_shown(&list, &status));
        Ok(DaemonFacts {
            addr,
            pid: None,
            status,
            peers,
            folders,
            has_member_list,
            is_removed,
            recovery_code_shown,
        })
    });
    match asked {
        Ok(answers) => {
            let config = client.call(&op::config().with("origin", true));
            let rows = config.ok().map(|config| config.settings);
            (DaemonAnswer::Answers(Box::new(answers)), Some((client, rows)))
        }
        Err(trouble) => silent(&trouble),
    }
}

fn recovery_code_shown(members: &Members, status: &Status) -> Option<bool> {
    members.own().filter(|own| own.has_owner_key)?;
    recovery_mark::is_set(status.state_dir.as_ref()?.as_ref(), members.list.as_ref()?).ok()
}

/// The state directory by the flags, else as reported by the daemon, else from `KITH_STATE`.
fn state_dir(flags: &Flags, asked: &DaemonAnswer) -> Option<PathBuf> {
    let said = match asked {
        DaemonAnswer::Answers(answers) => answers.status.state_dir.as_ref().map(PathBuf::from),
        DaemonAnswer::Silent { .. } => None,
    };
    let env = || std::env::var_os("KITH_STATE").filter(|dir| !dir.is_empty()).map(PathBuf::from);
    daemon::state_dir(flags).or(said).or_else(env)
}

/// Adds the daemon's process id: the process that listens at its address, else the process that holds the lock on the
/// state directory.
fn with_pid(
    asked: DaemonAnswer,
    listeners: Option<&[kith_os::inspect::ListeningSocket]>,
    held_by: Option<u32>,
) -> DaemonAnswer {
    let DaemonAnswer::Answers(mut answers) = asked else { return asked };
    let there = listeners.into_iter().flatten().find(|listener| listener.addr == answers.addr);
    answers.pid = there.and_then(|l| l.holder.as_ref()).map(|holder| holder.pid).or(held_by);
    DaemonAnswer::Answers(answers)
}
