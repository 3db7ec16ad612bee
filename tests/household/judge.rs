//! Compares the daemons with the model. Each check returns what is still missing, and panics at what must never happen.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use crate::common::text;
use crate::household::device::FOLDER;
use crate::household::house::House;
use crate::household::model::{Fact, Who};
use crate::household::network::Site;
use crate::household::{claims, replica};

pub type Complaints = Vec<String>;
type Check = fn(&House, Who) -> Complaints;

/// What is checked once the devices are connected, with the names that `KITH_HOUSEHOLD_CHECKS` selects.
pub const CHECKS: [(&str, Check); 6] = [
    ("devices", devices),
    ("messages", messages),
    ("receipts", receipts),
    ("files", files),
    ("claims", claims::check),
    (replica::CHECK, replica::notes),
];

const INBOX: &str = "inbox?peek=true&limit=1000";
const SENT: &str = "letters?limit=1000";
/// Times of day that differ by less are the same to a daemon.
const CLOCK_NOISE: Duration = Duration::from_secs(2);

pub fn rows<'a>(answer: &'a Value, key: &str) -> &'a [Value] {
    answer[key].as_array().unwrap_or_else(|| panic!("no list of {key} in {answer}"))
}

/// The text of a message has its index in the model.
pub fn message_text(number: usize) -> String {
    format!("m{number}")
}

fn message_number(row: &Value) -> usize {
    let number = text(&row["text"]).strip_prefix('m').and_then(|number| number.parse().ok());
    number.unwrap_or_else(|| panic!("nobody wrote {row}"))
}

pub fn router(house: &House, who: Who) -> Complaints {
    let can_have = house.model.members[who].site == Site::Home && !house.network.is_closed();
    let is_missing = can_have && house.address(who).is_none();
    Vec::from_iter(is_missing.then(|| "has not asked the router for a port".into()))
}

pub fn links(house: &House, who: Who) -> Complaints {
    let peers = house.devices[who].get("peers");
    let is_linked = |other: Who| {
        let id = &house.devices[other].id;
        rows(&peers, "peers").iter().any(|peer| peer["id"] == *id && peer["link"] == "up")
    };
    let graph = house.devices[who].get("graph");
    let is_online = |other: Who| {
        let id = &house.devices[other].id;
        rows(&graph, "nodes").iter().any(|node| node["id"] == *id && node["state"] == "alive")
    };
    let mut missing = house.model.running();
    missing.retain(|&other| {
        house.model.must_link(who, other) && !is_linked(other)
            || house.model.must_find(who, other) && !is_online(other)
    });
    missing.iter().map(|other| format!("is not connected to {}", house.name(*other))).collect()
}

fn devices(house: &House, who: Who) -> Complaints {
    let mut complaints = Vec::new();
    for (route, key, name) in
        [("peers", "peers", "label"), ("graph", "nodes", "label"), ("members", "members", "name")]
    {
        let answer = house.devices[who].get(route);
        let mut listed = BTreeSet::new();
        for row in rows(&answer, key).iter().filter(|row| row["role"] != "removed") {
            let problem = match house.find(&row["id"]) {
                None => Some("is no member"),
                Some(other) if !listed.insert(other) => Some("is listed twice"),
                Some(other) if row[name] != house.model.members[other].name => Some("is misnamed"),
                Some(other) => state_problem(house, who, other, row),
            };
            complaints.extend(problem.map(|problem| format!("in {route}, this {problem}: {row}")));
        }
        for other in house.model.living() {
            let is_known = other != who && house.model.knows(who, Fact::Admitted(other));
            if is_known && !listed.contains(&other) {
                complaints.push(format!("lacks {} in {route}", house.name(other)));
            }
        }
    }
    for row in rows(&house.devices[who].get(INBOX), "letters") {
        let sender = house.model.messages[message_number(row)].from;
        if row["label"] != house.model.members[sender].name {
            complaints.push(format!("does not name {} in {row}", house.name(sender)));
        }
    }
    complaints
}

fn state_problem(house: &House, who: Who, other: Who, row: &Value) -> Option<&'static str> {
    let is_online = row["online"] == true || row["state"] == "alive";
    if house.model.knows(who, Fact::Removed(other)) {
        Some("was removed")
    } else if !house.model.members[other].is_on {
        (is_online || row["state"] == "suspect").then_some("is off")
    } else {
        (!is_online && house.model.group(who).contains(&other)).then_some("is online")
    }
}

fn is_confirmed(sent: &Value) -> bool {
    sent["state"] == "delivered" || sent["state"] == "read"
}

/// The messages whose arrival is news: those in the inbox of a device, and those that it has a receipt for. The
/// recipient must have the latter, even if it crashed before it could be asked.
pub fn arrivals(house: &House, who: Who) -> Vec<usize> {
    let model = &house.model;
    let inbox = house.devices[who].get(INBOX);
    let mut arrivals = Vec::from_iter(rows(&inbox, "letters").iter().map(message_number));
    assert!(
        arrivals.iter().all(|number| model.messages[*number].to == who),
        "not its own: {inbox}"
    );
    arrivals.retain(|number| !model.members[who].disk.inbox.contains(number));
    let sent = house.devices[who].get(SENT);
    for row in rows(&sent, "letters").iter().filter(|row| is_confirmed(row)) {
        arrivals.extend(model.messages.iter().position(|m| row["id"] == m.id && !m.has_arrived));
    }
    arrivals
}

/// Checks that a device shows each message once, and those of one sender in the order of writing.
pub fn assert_in_order(house: &House, who: Who, view: &str, shown: &[Value]) {
    let numbers: Vec<usize> = shown.iter().map(message_number).collect();
    let messages = &house.model.messages;
    let name = house.name(who);
    for (at, number) in numbers.iter().enumerate() {
        assert!(!numbers[..at].contains(number), "{name} shows m{number} twice in {view}");
        let is_later =
            |other: &usize| other > number && messages[*other].from == messages[*number].from;
        assert!(
            !numbers[..at].iter().any(is_later),
            "{name} shows {numbers:?} in {view}: m{number} is late"
        );
    }
}

fn messages(house: &House, who: Who) -> Complaints {
    let model = &house.model;
    let device = &house.devices[who];
    let inbox = device.get(INBOX);
    assert_in_order(house, who, "its inbox", rows(&inbox, "letters"));
    let mut complaints = Vec::new();
    let mut received = BTreeSet::new();
    for row in rows(&inbox, "letters") {
        let message = &model.messages[message_number(row)];
        let created = Duration::from_millis(row["created_ms"].as_u64().expect("a time"));
        let (before, after) = message.written;
        assert!(
            (before - CLOCK_NOISE..after + CLOCK_NOISE).contains(&created),
            "wrong time: {row}"
        );
        received.insert(message_number(row));
    }
    for from in BTreeSet::from_iter(received.iter().map(|number| model.messages[*number].from)) {
        let both = device.get(&format!("conversation/{}", house.devices[from].id));
        let mut shown = rows(&both, "letters").to_vec();
        shown.retain(|row| row["sent"] == false);
        assert_in_order(house, who, "a conversation", &shown);
    }
    let mut to_keep = Vec::new();
    for (number, message) in model.messages.iter().enumerate() {
        let holders = &message.journey.holders;
        if message.to == who {
            let is_due = message.journey.is_due || model.members[who].disk.inbox.contains(&number);
            if is_due && !received.contains(&number) {
                complaints.push(format!("lacks m{number}, held by {}", house.names(holders)));
            }
        } else if message.from != who && holders.contains(&who) {
            let is_waiting = !message.has_arrived && !model.members[message.to].is_on;
            to_keep.extend((is_waiting && message.is_alive(house.clock.now())).then_some(number));
        }
    }
    let kept = &device.get("relays")["kept"]["letters"];
    if kept.as_u64().expect("a number") < to_keep.len() as u64 {
        complaints.push(format!("stores {kept} messages, but is a mailbox for {to_keep:?}"));
    }
    complaints
}

fn receipts(house: &House, who: Who) -> Complaints {
    let sent = house.devices[who].get(SENT);
    let mut complaints = Vec::new();
    for (number, message) in house.model.messages.iter().enumerate() {
        if message.from != who || message.is_forgotten {
            continue;
        }
        let name = house.name(who);
        let row = rows(&sent, "letters").iter().find(|row| row["id"] == message.id);
        let row = row.unwrap_or_else(|| panic!("{name} has lost m{number}"));
        let state = text(&row["state"]);
        let recipient = &house.model.members[message.to];
        // A message to a removed device fails, and nobody can tell any more whether it had arrived.
        let is_given_up = state == "expired" && message.is_awaited(house.clock.now())
            || state == "failed" && !recipient.is_removed;
        assert!(
            !(message.has_arrived && is_given_up),
            "m{number} has arrived, but {name} shows {row}"
        );
        if message.receipt.is_due && !is_confirmed(row) {
            let holders = house.names(&message.receipt.holders);
            complaints.push(format!("lacks the receipt of m{number}, held by {holders}: {row}"));
        }
    }
    complaints
}

fn files(house: &House, who: Who) -> Complaints {
    let changes = &house.model.changes;
    let device = &house.devices[who];
    let name = house.name(who);
    let found = device.files(FOLDER);
    let written = BTreeSet::from_iter(changes.iter().map(|change| &change.file));
    for file in found.keys() {
        assert!(written.contains(file), "{name} has {file}, which nobody wrote");
    }
    let log = device.get(&format!("folders/log?folder={FOLDER}&limit=1000"));
    let mut complaints = Vec::new();
    for file in written {
        let versions: Vec<usize> =
            (0..changes.len()).filter(|n| changes[*n].file == *file).collect();
        let applied = rows(&log, "changes").iter().filter(|row| row["path"] == *file).count();
        assert!(applied <= versions.len(), "{name} has applied a change of {file} twice: {log}");
        let known = versions.iter().rposition(|n| house.model.knows(who, Fact::Change(*n)));
        let content = found.get(file);
        let allowed = &versions[known.unwrap_or(0)..];
        let is_right = allowed.iter().any(|n| changes[*n].content.as_ref() == content)
            || known.is_none() && content.is_none();
        if !is_right {
            let wanted = &changes[allowed[0]].content;
            complaints.push(format!("has {content:?} in {file}, and not {wanted:?} or later"));
        }
    }
    complaints
}
