//! Translates events of the daemon.
//!
//! PURE: an event in, news out.

use std::net::SocketAddr;

use kith_api::folders::Folders;
use kith_api::shapes::{Gone, Letters, LogLine, Peers, Shaped, Status, Transfer};
use kith_pieces::event::TransferId;
use serde::de::DeserializeOwned;

use crate::cli::base::client::stream::Event;

#[derive(Clone, Debug, PartialEq)]
pub enum News {
    /// A daemon answers at this address. All its data follows.
    Found(SocketAddr),
    /// The daemon does not answer, with the reason.
    Lost(String),
    Status(Box<Status>),
    /// All other nodes.
    Peers(Peers),
    /// The last sent letters and all conversations.
    Letters(Letters),
    /// All folders that are kept the same on several machines.
    Folders(Folders),
    /// A new or changed transfer.
    Transfer(Box<Transfer>),
    /// A transfer that was removed.
    Gone(TransferId),
    Log(LogLine),
    /// An invalid event, with the reason.
    Odd(String),
}

#[derive(Clone, Debug, PartialEq)]
pub enum EventMeaning {
    /// News that needs no request for details.
    News(News),
    /// Nodes or letters have changed; a request is needed for the details.
    Changed,
    /// Not relevant for the view.
    Nothing,
}

pub fn interpret(event: &Event) -> EventMeaning {
    let news = match event.name.as_str() {
        "transfer" => shape(event).map(|transfer| News::Transfer(Box::new(transfer))),
        "status" => shape(event).map(|status| News::Status(Box::new(status))),
        "log" => shape(event).map(News::Log),
        "gone" => match shape::<Gone>(event) {
            Ok(Gone { transfer: Some(transfer), .. }) => Ok(News::Gone(transfer)),
            Ok(Gone { file_id: Some(_), .. }) => return EventMeaning::Nothing,
            // A node or a link is gone.
            Ok(_) => return EventMeaning::Changed,
            Err(why) => Err(why),
        },
        "node" | "letter" | "outbox" | "deleted" | "missed" => return EventMeaning::Changed,
        _ => return EventMeaning::Nothing,
    };
    EventMeaning::News(news.unwrap_or_else(News::Odd))
}

fn shape<T: DeserializeOwned>(event: &Event) -> Result<T, String> {
    let read = serde_json::from_str::<Shaped<T>>(&event.data);
    read.map(|shaped| shaped.body).map_err(|error| {
        format!("cannot parse an event of kind {}: {error}; is the daemon newer?", event.name)
    })
}

#[cfg(test)]
mod tests {
    use kith_api::shapes::Level;

    use super::*;

    fn said(name: &str, data: &str) -> EventMeaning {
        interpret(&Event { name: name.into(), data: data.into() })
    }

    #[test]
    fn a_line_of_the_log_is_read() {
        let line = |level: &str| {
            format!(
                r#"{{"schema":1,"number":7,"at_ms":9,"level":"{level}","target":"net","text":"x"}}"#
            )
        };
        let read = |level: Level| {
            let (target, text) = ("net".into(), "x".into());
            EventMeaning::News(News::Log(LogLine { number: 7, at_ms: 9, level, target, text }))
        };
        for level in [Level::Error, Level::Warn, Level::Info, Level::Debug, Level::Trace] {
            assert_eq!(said("log", &line(kith_base::text::variant_name(level))), read(level));
        }
        assert_eq!(said("log", &line("fatal")), read(Level::Trace));
    }

    #[test]
    fn what_is_asked_for_is_only_noticed() {
        let id = "ab".repeat(32);
        let node = format!(r#"{{"schema":1,"node":"{id}"}}"#);
        let link = format!(r#"{{"schema":1,"link":{{"from":"{id}","to":"{id}"}}}}"#);
        for (name, data) in [
            ("node", r#"{"schema":1,"id":"x"}"#),
            ("letter", ""),
            ("outbox", ""),
            ("missed", "{}"),
            ("gone", node.as_str()),
            ("gone", link.as_str()),
        ] {
            assert_eq!(said(name, data), EventMeaning::Changed, "{name}");
        }
        assert_eq!(said("gone", r#"{"schema":1,"transfer":3}"#), EventMeaning::News(News::Gone(3)));
        let file = format!(r#"{{"schema":1,"file_id":"{}"}}"#, "aa".repeat(32));
        for (name, data) in [("gone", file.as_str()), ("piece", "{}"), ("link", "{}"), ("", "")] {
            assert_eq!(said(name, data), EventMeaning::Nothing, "{name}");
        }
    }

    #[test]
    fn nonsense_is_told() {
        for (name, data) in
            [("log", "{}"), ("transfer", "nonsense"), ("gone", "[]"), ("status", "")]
        {
            match said(name, data) {
                EventMeaning::News(News::Odd(why)) => assert!(why.contains(name), "{why}"),
                other => panic!("{other:?}"),
            }
        }
    }
}
