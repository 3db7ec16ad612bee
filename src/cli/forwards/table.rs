//! Formats the forwarded and the offered ports. Reasons go below the tables, where they are never cut.

use std::fmt::Write;

use kith_actors::messages::ForwardSource;
use kith_api::shapes::{Forwards, OfferClient};
use kith_base::text::variant_name;
use kith_text::{escape, size};

use crate::cli::base::layout::{Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::sentence;

const FORWARDS: [Column; 6] = [
    Column::new("LOCAL"),
    Column::new("REMOTE").cut(8),
    Column::new("OPEN").spare(2),
    Column::new("SENT").spare(1),
    Column::new("RECEIVED").spare(1),
    Column::new("SOURCE").spare(0),
];

const OFFERS: [Column; 7] = [
    Column::new("OFFERED"),
    Column::new("SERVICE").cut(12),
    Column::new("TO").cut(12),
    Column::new("CONNECTED").cut(12),
    Column::new("SENT").spare(1),
    Column::new("RECEIVED").spare(1),
    Column::new("SOURCE").spare(0),
];

fn open(connections: u32, interrupted: u32) -> String {
    match interrupted {
        0 => connections.to_string(),
        _ => format!("{connections}, {interrupted} interrupted"),
    }
}

fn client(client: &OfferClient) -> String {
    format!("{} ({})", escape(&client.name), open(client.connections, client.interrupted))
}

fn note(notes: &mut String, subject: &str, problem: Option<&String>) {
    if let Some(problem) = problem {
        // Writing to a String cannot fail.
        let _ = writeln!(notes, "! {subject}: {}", sentence(problem));
    }
}

pub fn forwards(all: &Forwards, style: TerminalStyle) -> String {
    let mut table = Table::new(&FORWARDS, style);
    let mut notes = String::new();
    for forward in &all.forwards {
        let here = format!("127.0.0.1:{}", forward.local);
        note(&mut notes, &here, forward.problem.as_ref());
        table.row([
            here.into(),
            format!("{}:{}", escape(&forward.to), forward.port).into(),
            open(forward.connections, forward.interrupted).into(),
            size(forward.bytes_sent).into(),
            size(forward.bytes_received).into(),
            variant_name(forward.source).into(),
        ]);
    }
    for forward in &all.stdio {
        let target = format!("{}:{}", escape(&forward.to), forward.port);
        note(&mut notes, &format!("stdio to {target}"), forward.problem.as_ref());
        table.row([
            "stdio".to_owned().into(),
            target.into(),
            open(forward.connections, forward.interrupted).into(),
            size(forward.bytes_sent).into(),
            size(forward.bytes_received).into(),
            variant_name(ForwardSource::Temporary).into(),
        ]);
    }
    let mut text = if all.forwards.is_empty() && all.stdio.is_empty() {
        "no ports are forwarded\n".to_owned()
    } else {
        table.lines() + &notes
    };
    if !all.offers.is_empty() || all.problem.is_some() {
        text += "\n";
        text += &offers(all, style);
    }
    text
}

/// `kith offer`
pub fn offers(all: &Forwards, style: TerminalStyle) -> String {
    let mut table = Table::new(&OFFERS, style);
    let mut notes = String::new();
    for offer in &all.offers {
        note(&mut notes, &format!("port {}", offer.port), offer.problem.as_ref());
        let to = if offer.to.is_empty() { "all members".into() } else { offer.to.join(", ") };
        let clients: Vec<String> = offer.clients.iter().map(client).collect();
        table.row([
            offer.port.to_string().into(),
            escape(&offer.service).into(),
            escape(&to).into(),
            if clients.is_empty() { "-".into() } else { clients.join(", ") }.into(),
            size(offer.bytes_sent).into(),
            size(offer.bytes_received).into(),
            variant_name(offer.source).into(),
        ]);
    }
    note(&mut notes, "saved forwards and offers", all.problem.as_ref());
    let table = if all.offers.is_empty() { "no port is offered\n".into() } else { table.lines() };
    table + &notes
}
