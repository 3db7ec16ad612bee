//! Three LANs behind NAT. Either the router at home opens ports on request, or none does and there
//! is a DHT.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::common::dht::Dht;
use crate::common::gateway::{Gateway, Speaks};
use crate::common::internet::{Host, Internet, Place};
use crate::common::namespace::Machine;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Site {
    Home,
    Office,
    /// Its router gives each connection a new port.
    Cafe,
}

pub struct Network {
    gateway: Gateway,
    /// For each site, a router and a switch.
    sites: [Host; 3],
    pub dht: Option<Dht>,
    _internet: Internet,
}

impl Network {
    /// If this process may not create networks, prints a reason and returns `None`.
    pub fn new() -> Option<Network> {
        Some(Network::of(Internet::new()?, None))
    }

    /// Like [`Network::new`], but no device can be reached from outside its LAN.
    pub fn closed() -> Option<Network> {
        let mut internet = Internet::new()?;
        let dht = Dht::start(&mut internet)?;
        Some(Network::of(internet, Some(dht)))
    }

    pub fn is_closed(&self) -> bool {
        self.dht.is_some()
    }

    fn of(mut internet: Internet, dht: Option<Dht>) -> Network {
        let sites = [Place::Home, Place::Home, Place::RandomPorts].map(|at| internet.host(at));
        for site in &sites {
            site.machine.script(
                "ip addr flush dev wan; ip link add switch up type bridge; ip link set wan master switch",
            );
        }
        let home = &sites[Site::Home as usize];
        let speaks = if dht.is_some() { Speaks::Refusals } else { Speaks::Pcp };
        let gateway = Gateway::start(&home.routers[0], in_lan(home, 1), home.public, speaks);
        Network { gateway, sites, dht, _internet: internet }
    }

    /// Connects a machine to a LAN, with `host` as the last number of its address.
    pub fn plug_in(&self, machine: &Machine, site: Site, host: u8) {
        let site = &self.sites[site as usize];
        let pid = machine.pid();
        site.machine.script(&format!(
            "ip link add p{pid} up master switch type veth peer name eth0 netns {pid}"
        ));
        // Without IPv6, no link-local address outlasts a new lease.
        machine.script(&format!(
            "echo 1 >/proc/sys/net/ipv6/conf/eth0/disable_ipv6; echo 1 >/proc/sys/net/ipv4/conf/eth0/arp_notify
             ip addr add {}/24 dev eth0; ip link set eth0 up; ip route add default via {}",
            in_lan(site, host),
            in_lan(site, 1)
        ));
    }

    /// Disconnects a machine. Its peers are not told, and its port on the router expires.
    pub fn unplug(&self, machine: &Machine, site: Site, host: u8) {
        machine.run("ip link del eth0");
        if let Some(open) = self.public_address(site, host) {
            let port = open.port();
            self.gateway.state().ports.remove(&port);
            self.router().run(&format!("nft delete element ip home ports {{ {port} }}"));
        }
    }

    /// The address that the router forwards to a machine.
    pub fn public_address(&self, site: Site, host: u8) -> Option<SocketAddrV4> {
        let private = in_lan(&self.sites[site as usize], host);
        let state = self.gateway.state();
        let (port, _) = state.ports.iter().find(|(_, open)| open.host.0 == private)?;
        Some(SocketAddrV4::new(state.public, *port))
    }

    /// Gives the home a public address that it has not had recently.
    pub fn change_public_address(&self) {
        let mut state = self.gateway.state();
        let [a, b, c, last] = state.public.octets();
        state.public = Ipv4Addr::new(a, b, c, 100 + (last + 1) % 100);
        self.sites[Site::Home as usize].readdress(state.public);
    }

    fn router(&self) -> &Machine {
        &self.sites[Site::Home as usize].routers[0]
    }
}

fn in_lan(site: &Host, host: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, site.public.octets()[3], 0, host)
}
