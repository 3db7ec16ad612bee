//! The notification protocol of systemd.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use sd_notify::NotifyState;

use crate::readiness::{Listener, Report};

pub(crate) fn readiness_listener() -> Option<Listener> {
    let address = std::env::var_os("NOTIFY_SOCKET")?;
    Some(Listener { address, watchdog: sd_notify::watchdog_enabled(), send })
}

/// The crate `sd-notify` cannot reach sockets in the abstract namespace, whose names begin with `@`.
fn send(socket: &OsStr, reports: &[Report]) -> io::Result<()> {
    let to = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    let lines: Vec<String> = reports.iter().map(|report| state(report).to_string()).collect();
    UnixDatagram::unbound()?.send_to_addr(lines.join("\n").as_bytes(), &to).map(drop)
}

fn state(report: &Report) -> NotifyState<'_> {
    match report {
        Report::Ready => NotifyState::Ready,
        Report::Stopping => NotifyState::Stopping,
        Report::Alive => NotifyState::Watchdog,
        Report::Status(status) => NotifyState::Status(status),
        Report::NeedsTime(time) => {
            NotifyState::ExtendTimeoutUsec(u32::try_from(time.as_micros()).unwrap_or(u32::MAX))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_socket_is_reached_by_its_path_and_by_an_abstract_name() {
        let tmp = tempfile::tempdir().unwrap();
        let path = tmp.path().join("notify");
        let name = format!("kith-test-{}", std::process::id());
        let abstract_name = SocketAddr::from_abstract_name(&name).unwrap();
        for (socket, manager) in [
            (path.clone().into_os_string(), UnixDatagram::bind(&path).unwrap()),
            (format!("@{name}").into(), UnixDatagram::bind_addr(&abstract_name).unwrap()),
        ] {
            send(&socket, &[Report::Ready]).unwrap();
            let mut heard = [0; 16];
            let len = manager.recv(&mut heard).unwrap();
            assert_eq!(&heard[..len], b"READY=1");
        }
    }
}
