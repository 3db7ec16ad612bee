//! The devices, their network and their clock, kept in step with the model.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;

use crate::common::LONG;
use crate::common::clock::{Clock, MINUTE};
use crate::common::dht::{BOOTSTRAP, Dht};
use crate::household::device::Device;
use crate::household::judge::{self, Complaints};
use crate::household::model::{Model, Who};
use crate::household::network::{Network, Site};

/// How long devices may take to connect, on their clock. The delay between two attempts grows to five minutes.
const CONNECT_WITHIN: Duration = Duration::from_secs(10 * 60);
/// How long connected devices may take for everything else.
const DELIVER_WITHIN: Duration = Duration::from_secs(2 * 60);
/// A step of the clock that daemons do not take for a suspend, so that they notice silent peers.
const TICK: Duration = Duration::from_secs(1);
/// For how many ticks devices stay together after the checks have passed. Mailboxes get their copies of receipts in
/// this time, which the API does not show.
const VISIT_TICKS: u32 = 8;

/// How a device is switched off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    Shutdown,
    /// `kill -9`: the kernel closes its connections.
    Crash,
    /// Its peers hear nothing.
    PowerCut,
}

pub struct House {
    pub devices: Vec<Device>,
    pub network: Network,
    pub clock: Clock,
    pub model: Model,
    pub story: Vec<String>,
    dir: PathBuf,
    program: PathBuf,
    /// The names of the checks, if not all are wanted.
    checks: Option<String>,
}

impl House {
    pub fn new(network: Network, dir: &Path, program: PathBuf, checks: Option<String>) -> House {
        House {
            devices: Vec::new(),
            model: Model { has_global_discovery: network.is_closed(), ..Model::default() },
            network,
            clock: Clock::new(dir),
            story: Vec::new(),
            dir: dir.into(),
            program,
            checks,
        }
    }

    /// The name and the number of a device, which is also the name of its directory.
    pub fn name(&self, who: Who) -> String {
        format!("{}.{who}", self.model.members[who].name)
    }

    pub fn names(&self, devices: &BTreeSet<Who>) -> String {
        format!("[{}]", Vec::from_iter(devices.iter().map(|who| self.name(*who))).join(" "))
    }

    pub fn find(&self, id: &Value) -> Option<Who> {
        self.devices.iter().position(|device| *id == device.id)
    }

    pub fn address(&self, who: Who) -> Option<std::net::SocketAddrV4> {
        let member = &self.model.members[who];
        self.network.public_address(member.site, member.host)
    }

    /// Adds a line to the story, with the time as in the logs.
    pub fn narrate(&mut self, text: &str) {
        let time = jiff::Timestamp::UNIX_EPOCH + self.clock.now();
        self.story.push(format!("{time:.0} {text}"));
    }

    pub fn say(&mut self, who: Who, text: &str) {
        self.narrate(&format!("{} {text}", self.name(who)));
    }

    /// Adds the machine of the newest member, and runs `kith up` on it.
    pub fn install(&mut self, site: Site, host: u8, args: &[&str]) {
        let who = self.devices.len();
        self.devices.push(Device::new(self.dir.join(self.name(who)), &self.program, &self.clock));
        self.plug_in(who, site, host, "runs kith up");
        let dht: &[&str] = if self.network.is_closed() { &["-s", BOOTSTRAP] } else { &[] };
        self.devices[who].set_up(&[args, dht].concat());
        self.say(who, &format!("has the id {}", &self.devices[who].id[..8]));
    }

    pub fn switch_on(&mut self, who: Who, site: Site, host: u8) {
        self.plug_in(who, site, host, "starts");
        self.devices[who].start();
    }

    /// Gives a running device another address.
    pub fn relocate(&mut self, who: Who, site: Site, host: u8) {
        self.unplug(who);
        self.plug_in(who, site, host, "is now");
    }

    pub fn switch_off(&mut self, who: Who, ending: Ending) {
        self.say(who, &format!("goes off: {ending:?}"));
        if ending == Ending::PowerCut {
            self.devices[who].machine.run("ip link set eth0 down");
        }
        self.devices[who].end(if ending == Ending::Shutdown { Signal::TERM } else { Signal::KILL });
        self.unplug(who);
        self.model.members[who].is_on = false;
    }

    fn plug_in(&mut self, who: Who, site: Site, host: u8, action: &str) {
        self.say(who, &format!("{action} at {site:?} .{host}"));
        let member = &mut self.model.members[who];
        member.site = site;
        member.host = host;
        member.is_on = true;
        self.network.plug_in(&self.devices[who].machine, site, host);
    }

    fn unplug(&self, who: Who) {
        let member = &self.model.members[who];
        self.network.unplug(&self.devices[who].machine, member.site, member.host);
    }

    pub fn skip(&mut self, time: Duration) {
        let dht = self.network.dht.as_ref().map(Dht::process);
        let daemons = Vec::from_iter(self.devices.iter().filter_map(Device::pid).chain(dht));
        self.clock.skip(time, &daemons);
    }

    /// Lets the devices that are on do what the model demands of them.
    pub fn settle(&mut self) {
        self.wait_for(DELIVER_WITHIN, judge::router);
        for who in self.model.running() {
            let address = self.address(who);
            self.model.publish(who, |card| card.address = address);
        }
        self.model.gossip();
        self.model.spread_notes();
        let groups = BTreeSet::from_iter(self.model.running().iter().map(|w| self.model.group(*w)));
        let groups = Vec::from_iter(groups.iter().map(|group| self.names(group)));
        self.narrate(&format!("together: {}", groups.join(" ")));
        self.wait_for(CONNECT_WITHIN, judge::links);
        self.observe();
        loop {
            self.model.carry(self.clock.now());
            self.wait_for(DELIVER_WITHIN, House::complaints);
            // An arrival starts a receipt.
            if self.observe() {
                continue;
            }
            (0..VISIT_TICKS).for_each(|_| self.skip(TICK));
            if !self.observe() {
                break;
            }
        }
    }

    pub fn wants(&self, check: &str) -> bool {
        self.checks.as_ref().is_none_or(|wanted| wanted.contains(check))
    }

    fn complaints(&self, who: Who) -> Complaints {
        let checks = judge::CHECKS.iter().filter(|(name, _)| self.wants(name));
        checks.flat_map(|(_, check)| check(self, who)).collect()
    }

    /// Tells the model which messages have arrived. Returns whether any of them is new.
    fn observe(&mut self) -> bool {
        let mut is_new = false;
        for who in self.model.running() {
            for number in judge::arrivals(self, who) {
                let to = self.model.messages[number].to;
                self.say(to, &format!("has m{number}"));
                self.model.arrive(number);
                is_new = true;
            }
        }
        is_new
    }

    /// Skips time until no device that is on has a complaint. After `limit`, only real time passes, for the timers of
    /// the kernel.
    pub fn wait_for(&mut self, limit: Duration, check: impl Fn(&House, Who) -> Complaints) {
        let mut skipped = Duration::ZERO;
        let mut deadline = None;
        loop {
            let mut complaints = Vec::new();
            for who in self.model.running() {
                self.devices[who].assert_running();
                let found = check(self, who).into_iter();
                complaints.extend(found.map(|text| format!("{} {text}", self.name(who))));
            }
            if complaints.is_empty() {
                return;
            }
            if skipped < limit {
                // After a suspend, a search in the DHT restarts.
                let is_slow = skipped < MINUTE || self.network.is_closed();
                let tick = if is_slow { TICK } else { 10 * TICK };
                (0..3).for_each(|_| self.skip(tick));
                skipped += 3 * tick;
            } else {
                let deadline = *deadline.get_or_insert(Instant::now() + LONG / 4);
                assert!(Instant::now() < deadline, "after {limit:?}:\n{}", complaints.join("\n"));
                std::thread::sleep(TICK / 4);
            }
        }
    }

    /// Saves the story, and what the running daemons report, beside their logs.
    pub fn save_evidence(&self) {
        fs::write(self.dir.join("story"), self.story.join("\n") + "\n").expect("our own file");
        self.devices.iter().for_each(Device::save_views);
    }
}
