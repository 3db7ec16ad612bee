//! What happens in the household, chosen by the seed.

use kith_mesh::seeded_rng::SeededRng;
use serde_json::Value;

use crate::common::clock::{DAY, HOUR, MINUTE};
use crate::common::text;
use crate::household::device::FOLDER;
use crate::household::house::{Ending, House};
use crate::household::judge::{self, rows};
use crate::household::model::{Change, Fact, NAS, Who};
use crate::household::network::Site;
use crate::household::replica::{self, PRIVATE};

/// The device that creates the network. It is never lost, but it is off and away as often as the others.
const ADMIN: Who = 0;
const DEVICES: usize = 5;
const FILES: usize = 6;
/// The addresses in each LAN. They are few, so that a device often gets one that another has had.
const HOSTS: std::ops::Range<u8> = 10..18;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Incident {
    Nothing,
    /// Weeks pass.
    Holiday,
    /// A device crashes just after it was used, and stays off.
    Crash,
    Restart,
    /// A running device gets another address, here or elsewhere.
    Move,
    /// After a power cut, the home and all its devices have new addresses.
    NewRouter,
    Restore,
    Join,
    Remove,
    Replace,
}

/// Incidents are drawn without replacement, so that even a short run has all of them.
const DECK: [Incident; 14] = {
    use Incident::*;
    [
        Nothing, Nothing, Nothing, Holiday, Crash, Crash, Restart, Move, Move, NewRouter, Restore,
        Restore, Remove, Replace,
    ]
};

pub struct Life<'a> {
    house: &'a mut House,
    rng: SeededRng,
}

impl Life<'_> {
    pub fn run(house: &mut House, seed: u64, steps: u64) {
        let mut life = Life { house, rng: SeededRng::new(seed) };
        life.begin();
        // A generator for each step keeps a replay close to the first run, although daemons make random choices, too.
        let mut seeds = SeededRng::new(seed);
        let mut deck = Vec::new();
        for step in 1..=steps {
            if deck.is_empty() {
                deck = DECK.to_vec();
                seeds.shuffle(&mut deck);
            }
            let is_full = life.house.model.living().len() == DEVICES;
            let incident = if is_full { deck.remove(0) } else { Incident::Join };
            life.rng = SeededRng::new(seeds.below(u64::MAX));
            life.house.narrate(&format!("==== step {step}: {incident:?}"));
            life.step(incident);
        }
        life.reunite();
    }

    /// Only sets up a laptop, a NAS and a PC.
    pub fn move_in(house: &mut House) {
        let mut life = Life { house, rng: SeededRng::new(1) };
        life.begin();
        life.join("pc", None);
    }

    fn begin(&mut self) {
        self.house.model.admit("laptop", Site::Home, None);
        self.house.install(Site::Home, HOSTS.start, &["-s", "label=laptop"]);
        if self.house.network.is_closed() {
            self.house.devices[ADMIN].tell(&["config", "set", "global_discovery", "true"]);
        }
        self.folders().iter().for_each(|folder| self.house.devices[ADMIN].create_folder(folder));
        self.join(NAS, None);
    }

    /// Some devices go off, hours pass, others come on, and people use them.
    fn step(&mut self, incident: Incident) {
        let mut wanted = self.house.model.living();
        wanted.retain(|who| self.rng.below(30) < if self.is_nas(*who) { 27 } else { 10 });
        if matches!(incident, Incident::Join | Incident::Remove | Incident::Replace) {
            wanted.push(ADMIN);
        }
        if incident == Incident::NewRouter {
            self.replace_router();
        }
        for who in self.house.model.running() {
            if !wanted.contains(&who) {
                self.switch_off(who);
            }
        }
        let pause = match incident {
            Incident::Holiday => self.rng.between(10 * DAY, 45 * DAY),
            _ => self.rng.between(HOUR, 3 * DAY),
        };
        self.house.skip(pause);
        if incident == Incident::Restore {
            wanted.extend(self.restore());
        }
        for who in wanted {
            self.switch_on(who);
        }
        match incident {
            Incident::Crash | Incident::Restart | Incident::Move => self.disturb(incident),
            Incident::Join | Incident::Remove | Incident::Replace => self.administer(incident),
            // Deletions in a restored folder are held until it has been compared.
            Incident::Restore => {}
            _ => self.use_devices(),
        }
        self.house.settle();
    }

    /// All devices meet at home, so everything that is still on its way must arrive.
    fn reunite(&mut self) {
        self.house.narrate("==== everybody comes home");
        for who in self.house.model.living() {
            self.bring_home(who);
        }
        self.house.settle();
        self.take_turns();
        for who in self.house.model.running() {
            self.house.switch_off(who, Ending::Shutdown);
        }
    }

    /// With any seed, one note has no other way than through the replica.
    fn take_turns(&mut self) {
        let mut others = self.house.model.running();
        others.retain(|who| *who != ADMIN && !self.is_nas(*who));
        let Some(reader) = self.pick(&others) else { return };
        others.iter().for_each(|who| self.house.switch_off(*who, Ending::Shutdown));
        replica::write_note(self.house, ADMIN);
        self.house.settle();
        self.house.switch_off(ADMIN, Ending::Shutdown);
        self.bring_home(reader);
        self.house.settle();
        let notes = |who: Who| &self.house.model.members[who].disk.notes;
        assert_eq!(notes(reader), notes(ADMIN), "the model has demanded too little");
    }

    fn folders(&self) -> &'static [&'static str] {
        if self.house.wants(replica::CHECK) { &[FOLDER, PRIVATE] } else { &[FOLDER] }
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        (!items.is_empty()).then(|| items[self.rng.index(items.len())])
    }

    fn is_nas(&self, who: Who) -> bool {
        self.house.model.members[who].name == NAS
    }

    fn pick_site(&mut self, is_nas: bool) -> Site {
        let sites = [Site::Home, Site::Home, Site::Home, Site::Office, Site::Cafe];
        if is_nas { Site::Home } else { sites[self.rng.index(sites.len())] }
    }

    /// An address that no running device has: `previous`, if that is free.
    fn lease(&mut self, previous: Option<u8>) -> u8 {
        let members = &self.house.model.members;
        let is_free = |host: &u8| !members.iter().any(|other| other.is_on && other.host == *host);
        let free: Vec<u8> = HOSTS.filter(is_free).collect();
        let any = self.pick(&free).expect("there are more addresses than devices");
        previous.filter(|host| free.contains(host)).unwrap_or(any)
    }

    fn switch_on(&mut self, who: Who) {
        let member = &self.house.model.members[who];
        if !member.is_on {
            let previous = (self.rng.below(4) > 0).then_some(member.host);
            let site = self.pick_site(self.is_nas(who));
            let host = self.lease(previous);
            self.house.switch_on(who, site, host);
        }
    }

    fn bring_home(&mut self, who: Who) {
        let host = self.lease(None);
        let member = &self.house.model.members[who];
        if !member.is_on {
            self.house.switch_on(who, Site::Home, host);
        } else if member.site != Site::Home {
            self.house.relocate(who, Site::Home, host);
        }
    }

    fn switch_off(&mut self, who: Who) {
        let endings = [Ending::Shutdown, Ending::Shutdown, Ending::Crash, Ending::PowerCut];
        let ending = endings[self.rng.index(endings.len())];
        self.house.switch_off(who, ending);
        let member = &mut self.house.model.members[who];
        if self.rng.below(4) == 0 || member.backup.is_none() {
            member.backup = Some(member.disk.clone());
            self.house.devices[who].back_up();
            self.house.say(who, "is backed up");
        }
    }

    fn replace_router(&mut self) {
        for who in self.house.model.running() {
            if self.house.model.members[who].site == Site::Home {
                self.house.switch_off(who, Ending::PowerCut);
            }
        }
        self.house.network.change_public_address();
        let members = self.house.model.members.iter_mut();
        members.filter(|member| !member.is_on).for_each(|member| member.host = 0);
    }

    /// Restores a device, unless each has something that no other has. Returns it.
    fn restore(&mut self) -> Option<Who> {
        let model = &self.house.model;
        let mut devices = model.living();
        devices.retain(|who| model.members[*who].backup.is_some() && model.is_dispensable(*who));
        let who = self.pick(&devices)?;
        if self.house.model.members[who].is_on {
            // It may have received something during the pause.
            self.house.settle();
            self.house.switch_off(who, Ending::Crash);
        }
        self.house.say(who, "is restored from its backup");
        self.house.devices[who].restore();
        self.house.model.restore(who);
        Some(who)
    }

    fn disturb(&mut self, incident: Incident) {
        let Some(who) = self.pick(&self.house.model.running()) else { return };
        self.house.settle();
        self.use_devices();
        if incident == Incident::Move {
            let site = self.pick_site(self.is_nas(who));
            let host = self.lease(None);
            return self.house.relocate(who, site, host);
        }
        let ending = if incident == Incident::Crash { Ending::Crash } else { Ending::Shutdown };
        self.house.switch_off(who, ending);
        if incident == Incident::Restart {
            self.switch_on(who);
        }
    }

    fn administer(&mut self, incident: Incident) {
        self.house.settle();
        // A restored admin first has to meet those who know more.
        if !self.house.model.knows_all_members(ADMIN) {
            self.house.model.living().into_iter().for_each(|who| self.bring_home(who));
            self.house.settle();
        }
        let model = &self.house.model;
        let mut spare = model.living();
        spare.retain(|who| *who != ADMIN && model.is_dispensable(*who));
        // The NAS is only ever replaced.
        spare.retain(|who| incident == Incident::Replace || !self.is_nas(*who));
        match (incident, self.pick(&spare)) {
            (Incident::Join, _) => self.join(&format!("pc{}", self.house.devices.len()), None),
            (Incident::Remove, Some(who)) => self.remove(who),
            (_, Some(who)) => self.join(&self.house.model.members[who].name.clone(), Some(who)),
            (_, None) => {}
        }
        self.use_devices();
    }

    fn remove(&mut self, who: Who) {
        self.house.say(who, "is removed");
        self.house.devices[ADMIN].tell(&["remove", &self.house.model.members[who].name, "--yes"]);
        self.house.model.remove(who, ADMIN);
        if self.house.model.members[who].is_on {
            self.house.switch_off(who, Ending::PowerCut);
        }
    }

    fn join(&mut self, name: &str, replaced: Option<Who>) {
        if let Some(old) = replaced.filter(|old| self.house.model.members[*old].is_on) {
            self.house.switch_off(old, Ending::PowerCut);
            self.house.settle();
        }
        // An admin behind NAT needs a member that the newcomer can reach.
        let model = &self.house.model;
        if !model.group(ADMIN).iter().any(|who| model.members[*who].site == Site::Home) {
            self.bring_home(ADMIN);
            self.house.settle();
        }
        let option = if replaced.is_some() { "--replace" } else { "--name" };
        self.house.say(ADMIN, &format!("runs kith invite {option} {name}"));
        let invitation = self.house.devices[ADMIN].tell(&["invite", option, name]);
        let site = match self.pick_site(name == NAS) {
            Site::Cafe if self.house.network.is_closed() => Site::Office,
            site => site,
        };
        let host = self.lease(None);
        let address = self.house.address(ADMIN);
        self.house.model.publish(ADMIN, |card| card.address = address);
        let new = self.house.model.admit(name, site, Some(ADMIN));
        self.house.install(site, host, &[invitation.trim()]);
        if let Some(old) = replaced {
            self.house.model.remove(old, ADMIN);
        }
        let folders = self.folders();
        for folder in folders {
            let share = ["folder", "share", folder, "--with", name];
            if (name, *folder) == (NAS, PRIVATE) {
                let code = self.house.devices[ADMIN].tell(&[&share[..], &["--encrypted"]].concat());
                self.house.devices[new].save_recovery_code(&code);
            } else if replaced.is_none() {
                self.house.devices[ADMIN].tell(&share);
            }
        }
        self.house.wait_for(10 * MINUTE, |house, who| {
            let lacks = who == new
                && rows(&house.devices[new].get("folders"), "offers").len() < folders.len();
            Vec::from_iter(lacks.then(|| "has not been offered the folders".into()))
        });
        // Every member offers its folders to a successor. The NAS may be the first, and it is meant to read this one.
        for folder in folders {
            let accept = ["folder", "accept", folder];
            let plain: &[&str] = if *folder == FOLDER { &["--plain"] } else { &[] };
            self.house.devices[new].tell(&[&accept[..], plain].concat());
        }
        self.house.settle();
    }

    fn use_devices(&mut self) {
        for who in self.house.model.running() {
            if self.rng.below(2) == 0 {
                self.write_messages(who);
            }
            if self.rng.below(2) == 0 {
                self.change_file(who);
                replica::write_note(self.house, who);
            }
            if self.rng.below(4) == 0 {
                self.read_messages(who);
            }
        }
    }

    fn write_messages(&mut self, from: Who) {
        let model = &self.house.model;
        let mut known = model.living();
        known.retain(|to| *to != from && model.knows(from, Fact::Admitted(*to)));
        let Some(to) = self.pick(&known) else { return };
        for _ in 0..=self.rng.below(3) {
            let house = &mut *self.house;
            let body = judge::message_text(house.model.messages.len());
            house.say(from, &format!("writes {body} to {}", house.name(to)));
            let before = house.clock.now();
            let args = ["push", "--to", &house.model.members[to].name, "--msg", &body, "--json"];
            let sent: Value = serde_json::from_str(&house.devices[from].tell(&args)).expect("JSON");
            house.model.write(text(&sent["id"]), from, to, (before, house.clock.now()));
        }
    }

    fn read_messages(&mut self, who: Who) {
        self.house.say(who, "reads its inbox");
        let printed = self.house.devices[who].tell(&["inbox", "--json"]);
        let inbox: Value = serde_json::from_str(&printed).expect("JSON");
        if self.house.wants("messages") {
            judge::assert_in_order(self.house, who, "kith inbox", rows(&inbox, "letters"));
        }
    }

    fn change_file(&mut self, who: Who) {
        let file = format!("file{}", self.rng.index(FILES));
        let prefers_deleting = self.rng.below(3) == 0;
        let model = &self.house.model;
        let latest = model.changes.iter().rposition(|change| change.file == file);
        let is_behind = latest.is_some_and(|latest| !model.knows(who, Fact::Change(latest)));
        if is_behind || !self.house.wants("files") {
            return;
        }
        let exists = latest.is_some_and(|latest| model.changes[latest].content.is_some());
        let is_deleted = exists && prefers_deleting;
        let content = (!is_deleted).then(|| format!("change {}", model.changes.len()));
        self.house.say(who, &format!("sets {file} to {content:?}"));
        self.house.devices[who].change(FOLDER, &file, content.as_deref(), self.house.clock.now());
        self.house.model.change(who, Change { file, content });
    }
}
