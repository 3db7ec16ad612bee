//! Two hosts dial each other at the same moment. Each host's router then lets in the packets of the other host, and the
//! two dials become one connection.

use std::net::SocketAddr;

use kith_mesh::peers::MEET_FOR;
use kith_mesh::record::Direction;
use kith_mesh::{ConnId, NodeId};

use super::pipe::{Due, End, Item, Pipe, PipeId, Stage};
use super::protocol::HANDSHAKE_TIMEOUT;
use super::world::World;

/// A dial that waits for the dial of the other host.
pub struct MeetingDial {
    pipe: PipeId,
    side: usize,
    from: SocketAddr,
    to: SocketAddr,
}

impl World {
    /// Dials a peer that dials this host, too. If the peer does not dial, or a router drops its packets, this dial
    /// times out.
    pub fn meet_at(
        &mut self,
        host: usize,
        conn: ConnId,
        peer: &NodeId,
        (port, to): (u16, SocketAddr),
        dir: Direction,
    ) {
        self.log(|| format!("n{host} meets {to}"));
        let (other, side) = (self.by_id[peer], usize::from(dir == Direction::In));
        let from = SocketAddr::new(self.hosts[host].addr.ip(), port);
        let boot = self.hosts[host].process.as_ref().expect("it spoke").boot;
        let pipes = &self.pipes;
        let waits = |dial: &MeetingDial| {
            pipes.get(&dial.pipe).is_some_and(|p| p.ends[dial.side].stage == Stage::Syn)
        };
        self.meetings.retain(waits);
        let meets = |d: &MeetingDial| (d.from, d.to, d.side) == (to, from, 1 - side);
        let met = self.meetings.iter().position(meets);
        let met = met.filter(|_| self.may_meet.contains(&host) && self.may_meet.contains(&other));
        let (pipe, within) = match met {
            Some(met) => {
                let pipe = self.meetings.swap_remove(met).pipe;
                let p = self.pipes.get_mut(&pipe).expect("it waits");
                p.ends[side] = End::new(host, boot, conn, Stage::Greeting);
                p.ends[1 - side].stage = Stage::Greeting;
                p.young = true;
                (pipe, HANDSHAKE_TIMEOUT)
            }
            None => {
                let (dials, idle) =
                    (End::new(host, boot, conn, Stage::Syn), End::new(other, 0, 0, Stage::Closed));
                let ends = if side == 0 { [dials, idle] } else { [idle, dials] };
                let pipe = Pipe { young: side == 0, ..Pipe::new(None, ends) };
                let pipe = self.pipes.insert(pipe);
                self.meetings.push(MeetingDial { pipe, side, from, to });
                (pipe, MEET_FOR)
            }
        };
        self.hosts[host].process.as_mut().expect("it spoke").conns.insert(conn, (pipe, side));
        self.plan(self.now + within, Due::Timeout { pipe, side });
        if met.is_some() {
            self.transmit(pipe, 0, Item::ClientHello);
        }
    }
}
