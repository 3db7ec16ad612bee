//! Checks that a value has the type and range of its setting.

use std::net::{IpAddr, SocketAddr};

use kith_discovery::FirstContact;
use kith_members::ListSetting;
use kith_mesh::NodeId;
use kith_mesh::record::HOSTS_MAX;
use kith_mesh::tags::{self, TAGS_MAX, Tags};
use kith_streams::forward_spec::ForwardSpec;
use kith_streams::offer::PortOffer;
use kith_text::address::{DEFAULT_PORT, ZonedIp, dialable, is_host, split};
use kith_text::amount::{self, AmountError};
use kith_text::typed::{bare, id_digits, name_part, word};
use toml::Value;

use super::levels;
use super::problem::{shown, shown_text};
use super::table::nearest_of;
use super::values::ProxySetting;

/// The type of a setting. Bounds are inclusive.
#[derive(Debug)]
pub(super) enum ValueType {
    Flag,
    /// True, false or `"auto"`.
    Switch,
    Whole {
        least: i64,
        most: i64,
    },
    Bytes {
        least: i64,
        most: i64,
    },
    /// Bytes per second; 0 means no limit.
    Rate {
        most: i64,
    },
    /// A duration in seconds; fractions are allowed.
    Seconds {
        least: f64,
        most: f64,
    },
    /// `"auto"`, or a duration in seconds.
    Period {
        least: f64,
        most: f64,
    },
    /// A text; bounds in bytes.
    Text {
        least: usize,
        most: usize,
    },
    /// A text that is never shown; bound in bytes.
    Secret {
        most: usize,
    },
    /// The URL of a proxy, or an empty string. Its credentials are never shown.
    Proxy,
    /// The id of a member list, `"none"`, or an empty string.
    MemberList,
    /// What a newcomer keeps of its invitation, or nothing.
    FirstContact,
    /// Log levels, global and for single modules; bound in bytes.
    Levels {
        most: usize,
    },
    Choice(&'static [&'static str]),
    /// A path. The documentation of the setting says what an empty path means.
    Path,
    Ip,
    /// A loopback address with port.
    Loopback,
    /// A list of IP addresses and host names, with ports, that other nodes can dial.
    Addresses {
        most: usize,
    },
    /// A list of addresses to dial: `IP:port` or `host:port`.
    Targets {
        most: usize,
    },
    Ids {
        most: usize,
    },
    /// A list of ports of this machine that other nodes may reach.
    Offers {
        most: usize,
    },
    /// A list of ports of this machine that are forwarded to other nodes.
    Forwards {
        most: usize,
    },
    /// A list of `key=value` pairs.
    Tags,
}

/// Maximum length of a path, bytes: Linux's PATH_MAX.
const PATH_BYTES_MAX: usize = 4096;
/// Maximum length of a proxy URL, bytes: enough for fully escaped credentials.
const PROXY_BYTES_MAX: usize = 2048;

impl ValueType {
    /// Whether an unquoted value from the environment or `-s` is taken as text, even if it is valid TOML.
    pub fn is_text(&self) -> bool {
        matches!(
            self,
            ValueType::Text { .. }
                | ValueType::Secret { .. }
                | ValueType::Proxy
                | ValueType::MemberList
                | ValueType::FirstContact
                | ValueType::Levels { .. }
                | ValueType::Path
                | ValueType::Choice(_)
        )
    }

    /// Whether the value must never be shown as it was written.
    pub fn is_secret(&self) -> bool {
        matches!(self, ValueType::Secret { .. } | ValueType::Proxy | ValueType::FirstContact)
    }

    /// Describes the type and range, to follow the word "expected".
    pub fn expected(&self) -> String {
        match self {
            ValueType::Flag => "true or false".into(),
            ValueType::Switch => "true, false or \"auto\"".into(),
            ValueType::Whole { least, most } | ValueType::Bytes { least, most } => {
                format!("a whole number from {least} to {most}")
            }
            ValueType::Rate { most } => format!(
                "a rate such as \"2MB\" or \"10Mbit\", or bytes per second from 0 to {most}"
            ),
            ValueType::Seconds { least, most } => format!("seconds from {least} to {most}"),
            ValueType::Period { least, most } => {
                format!("\"auto\" or seconds from {least} to {most}")
            }
            ValueType::Text { least, most } => {
                format!("a string of {least} to {most} bytes without control characters")
            }
            ValueType::Secret { most } => {
                format!("a string of 0 to {most} bytes without control characters")
            }
            ValueType::Proxy => {
                "a URL such as \"http://HOST:3128\" or \"socks5://USER:PASSWORD@HOST:1080\"".into()
            }
            ValueType::MemberList => "32 hex digits, \"none\", or an empty string".into(),
            ValueType::FirstContact => {
                "the text that joining has written, or an empty string".into()
            }
            ValueType::Levels { most } => format!(
                "levels such as \"info\" or \"warn,kith::net=debug\" (off, error, warn, info, debug, \
                 trace), at most {most} bytes"
            ),
            ValueType::Choice(words) => {
                let words: Vec<_> = words.iter().map(|word| format!("\"{word}\"")).collect();
                words.join(" or ")
            }
            ValueType::Path => "a path without control characters".into(),
            ValueType::Ip => "an IP address such as \"::\" or \"127.0.0.1\"".into(),
            ValueType::Loopback => "a loopback address and port such as \"127.0.0.1:0\"".into(),
            ValueType::Addresses { most } => {
                format!(
                    "a list of at most {most} addresses such as [\"192.0.2.1:8100\", \"home.example:8100\"]"
                )
            }
            ValueType::Targets { most } => {
                format!("a list of at most {most} addresses such as [\"127.0.0.1:8100\"]")
            }
            ValueType::Ids { most } => {
                format!("a list of at most {most} node ids of 64 hex digits")
            }
            ValueType::Offers { most } => {
                format!(
                    "a list of at most {most} ports such as [\"22\", \"8080 for laptop, desk\"]"
                )
            }
            ValueType::Tags => format!("a list of at most {TAGS_MAX} tags such as [\"role=web\"]"),
            ValueType::Forwards { most } => {
                format!("a list of at most {most} ports such as [\"2222 nas:22\"]")
            }
        }
    }

    /// Explains the unit of a rate if it could mean bits or bytes.
    pub fn ambiguous_unit(&self, value: &Value) -> Option<String> {
        match (self, amount::bytes_per_second(value.as_str()?)) {
            (ValueType::Rate { .. }, Err(error @ AmountError::BitsOrBytes(_))) => hint(error),
            _ => None,
        }
    }

    /// Returns the normalised value, or a hint about the mistake.
    ///
    /// Numbers, words and addresses may be in quotes or have a unit. Blanks and punctuation that were copied with them
    /// are removed. Texts are not changed.
    pub fn accept(&self, value: &Value) -> Result<Value, Option<String>> {
        let text = value.as_str();
        match self {
            ValueType::Whole { least, most } => within(whole(value)?, *least, *most),
            ValueType::Bytes { least, most } => within(bytes(value)?, *least, *most),
            ValueType::Rate { most } => within(rate(value)?, 0, *most),
            ValueType::Period { .. } | ValueType::Switch
                if text.is_some_and(|text| word(text).eq_ignore_ascii_case("auto")) =>
            {
                Ok(Value::from("auto"))
            }
            ValueType::Flag | ValueType::Switch => flag(value).map(Value::Boolean).ok_or(None),
            ValueType::Seconds { least, most } | ValueType::Period { least, most } => {
                within(seconds(value)?, *least, *most)
            }
            ValueType::Text { least, most } => plain(value, *least, *most),
            ValueType::Secret { most } => plain(value, 0, *most),
            ValueType::Proxy => proxy(value),
            ValueType::MemberList => {
                let setting = ListSetting::try_from(text.ok_or(None::<String>)?.to_owned());
                setting.map(|setting| String::from(setting).into()).map_err(|_| None)
            }
            ValueType::FirstContact => {
                let is_valid =
                    |text: &&str| text.is_empty() || text.parse::<FirstContact>().is_ok();
                text.filter(is_valid).map(Value::from).ok_or(None)
            }
            ValueType::Path => plain(value, 0, PATH_BYTES_MAX),
            ValueType::Levels { most } => {
                let text = plain(value, 0, *most)?;
                levels::read(text.as_str().unwrap_or_default()).map(Value::from).map_err(Some)
            }
            ValueType::Choice(words) => choice(text.ok_or(None::<String>)?, words),
            ValueType::Ip => ip(text.ok_or(None::<String>)?),
            ValueType::Loopback => loopback(text.ok_or(None::<String>)?),
            ValueType::Addresses { most } => advertised(value, *most),
            ValueType::Targets { most } => list(value, *most, split, |text| {
                dialable(text).map_err(|error| Some(error.to_string()))
            }),
            ValueType::Ids { most } => list(value, *most, ids, node_id),
            ValueType::Offers { most } => list(value, *most, std::iter::once, |text| {
                let offer = bare(text).parse::<PortOffer>();
                offer.map(|offer| offer.to_string()).map_err(|error| Some(error.to_string()))
            }),
            ValueType::Tags => tag_list(value),
            ValueType::Forwards { most } => list(value, *most, std::iter::once, |text| {
                let spec = bare(text).parse::<ForwardSpec>();
                spec.map(|spec| spec.to_string()).map_err(|error| Some(error.to_string()))
            }),
        }
    }
}

fn within<T: PartialOrd + Into<Value>>(
    number: T,
    least: T,
    most: T,
) -> Result<Value, Option<String>> {
    if (least..=most).contains(&number) { Ok(number.into()) } else { Err(None) }
}

/// Reads `true` and `false`, and the synonyms that other programs accept.
fn flag(value: &Value) -> Option<bool> {
    let text = match value {
        Value::Boolean(flag) => return Some(*flag),
        Value::Integer(number) => number.to_string(),
        Value::String(text) => word(text).to_lowercase(),
        _ => return None,
    };
    match text.as_str() {
        "true" | "yes" | "on" | "1" => Some(true),
        "false" | "no" | "off" | "0" => Some(false),
        _ => None,
    }
}

fn whole(value: &Value) -> Result<i64, Option<String>> {
    match value {
        Value::Integer(number) => Ok(*number),
        Value::String(text) => word(text).parse().map_err(|_| comma(text)),
        _ => Err(None),
    }
}

fn bytes(value: &Value) -> Result<i64, Option<String>> {
    whole(value).or_else(|_| {
        let text = word(value.as_str().ok_or(None::<String>)?);
        // Some settings are in bytes per second.
        let bytes = amount::bytes(text.trim_suffix("/s")).map_err(hint)?;
        Ok(i64::try_from(bytes).unwrap_or(i64::MAX))
    })
}

/// Whatever is a valid size counts as bytes per second.
fn rate(value: &Value) -> Result<i64, Option<String>> {
    let Some(text) = value.as_str() else { return whole(value) };
    match amount::bytes_per_second(text) {
        Ok(rate) => Ok(i64::try_from(rate).unwrap_or(i64::MAX)),
        Err(error) => bytes(value).map_err(|_| hint(error)),
    }
}

fn seconds(value: &Value) -> Result<f64, Option<String>> {
    match value {
        Value::Integer(number) => Ok(*number as f64),
        Value::Float(number) => Ok(*number),
        Value::String(text) => word(text).parse().or_else(|_| amount::seconds(text)).map_err(hint),
        _ => Err(None),
    }
}

/// The hint for a wrong number. None if the text is not a number. The error message then already names the expected
/// type.
fn hint(error: AmountError) -> Option<String> {
    match error {
        AmountError::NoNumber => None,
        AmountError::NotAUnit(unit, valid) => {
            Some(AmountError::NotAUnit(shown_text(&unit), valid).to_string())
        }
        error => Some(error.to_string()),
    }
}

/// The hint for a number with a comma.
fn comma(text: &str) -> Option<String> {
    let digits = text.trim().bytes().all(|b| b.is_ascii_digit() || b == b',');
    (digits && text.contains(',')).then(|| AmountError::Comma.to_string())
}

fn plain(value: &Value, least: usize, most: usize) -> Result<Value, Option<String>> {
    match value {
        Value::String(text)
            if (least..=most).contains(&text.len()) && !text.chars().any(char::is_control) =>
        {
            Ok(value.clone())
        }
        Value::String(text) if text.ends_with(['\r', '\n']) => {
            Err(Some("it contains a line break; save its file with Unix line endings".into()))
        }
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) | Value::Datetime(_) => {
            Err(Some("put the value in quotes".into()))
        }
        _ => Err(None),
    }
}

fn proxy(value: &Value) -> Result<Value, Option<String>> {
    let url = plain(value, 0, PROXY_BYTES_MAX)?;
    let text = url.as_str().unwrap_or_default().to_owned();
    ProxySetting::try_from(text).map(|_| url).map_err(|error| Some(error.to_string()))
}

fn choice(text: &str, words: &[&'static str]) -> Result<Value, Option<String>> {
    let typed = word(text).to_lowercase().replace(['_', ' '], "-");
    if let Some(word) = words.iter().find(|word| **word == typed) {
        return Ok(Value::from(*word));
    }
    let near = nearest_of(&typed, words.iter().map(|word| (*word, *word)));
    Err(near.map(|word| format!("did you mean \"{word}\"?")))
}

fn ip(text: &str) -> Result<Value, Option<String>> {
    let typed = word(text);
    let bare = typed.strip_circumfix('[', ']').unwrap_or(&typed);
    let port = || "the port is a separate setting, network.controller.listen.port".to_owned();
    bare.parse()
        .map(|ip: ZonedIp| Value::from(ip.to_string()))
        .map_err(|_| typed.parse::<SocketAddr>().is_ok().then(port))
}

fn loopback(text: &str) -> Result<Value, Option<String>> {
    let addr = with_port(&word(text), 0)?;
    if addr.ip().is_loopback() { Ok(Value::from(addr.to_string())) } else { Err(None) }
}

/// An address that other nodes can dial: a specific IP and a port.
fn advertised(value: &Value, most: usize) -> Result<Value, Option<String>> {
    let all = list(value, most, split, dialable_address)?;
    let texts = all.as_array().into_iter().flatten().filter_map(Value::as_str);
    match texts.filter(|text| is_host(text)).count() {
        hosts if hosts > HOSTS_MAX => {
            Err(Some(format!("at most {HOSTS_MAX} may be host names; found {hosts}")))
        }
        _ => Ok(all),
    }
}

fn dialable_address(text: &str) -> Result<String, Option<String>> {
    if let Some(host) = dialable(text).ok().filter(|host| is_host(host)) {
        return Ok(host);
    }
    let addr = with_port(&word(text), DEFAULT_PORT)?;
    let dialable = addr.port() != 0 && !addr.ip().is_unspecified();
    if dialable { Ok(addr.to_string()) } else { Err(None) }
}

/// An IP address with port. The hint for a missing port suggests `port`.
fn with_port(typed: &str, port: u16) -> Result<SocketAddr, Option<String>> {
    typed.parse().map_err(|_| {
        let ip = typed.parse::<IpAddr>().ok()?;
        Some(format!("it has no port; write {}", SocketAddr::new(ip, port)))
    })
}

fn tag_list(value: &Value) -> Result<Value, Option<String>> {
    let all = list(value, TAGS_MAX, tags::split, |pair| Ok(pair.to_owned()))?;
    let pairs = all.as_array().into_iter().flatten().filter_map(Value::as_str);
    let tags = Tags::parse(pairs).map_err(|error| Some(error.to_string()))?;
    Ok(Vec::from(tags).into())
}

/// How many digits of an id are printed for people.
const PRINTED_DIGITS: usize = 8;

/// The parts of a list of ids. A text such as `Jörg (ID)` is one part, because nodes are printed like this.
fn ids(text: &str) -> std::vec::IntoIter<&str> {
    let name = name_part(text);
    let is_one = name != bare(text) && !name.contains([',', ';', '(']);
    // The text may also be a list of ids, of which only the last one has brackets.
    let is_one = is_one && !split(name).any(|word| node_id(word).is_ok());
    let parts: Vec<&str> = if is_one { vec![text] } else { split(text).collect() };
    parts.into_iter()
}

fn node_id(text: &str) -> Result<String, Option<String>> {
    let digits = id_digits(&word(text)).ok_or(None)?;
    let id = digits.parse().map(|id: NodeId| id.to_string());
    let is_short = (PRINTED_DIGITS..64).contains(&digits.len());
    id.map_err(|_| is_short.then(|| "the full id is required".into()))
}

/// Reads a list of texts, or one text with commas or blanks between its parts. Fails at the first wrong part.
fn list<'a, P: Iterator<Item = &'a str>>(
    value: &'a Value,
    most: usize,
    parts: impl Fn(&'a str) -> P,
    read: impl Fn(&str) -> Result<String, Option<String>>,
) -> Result<Value, Option<String>> {
    let one = std::slice::from_ref(value);
    let items = match value {
        Value::Array(items) => items,
        Value::String(_) => one,
        _ => return Err(None),
    };
    let mut all = Vec::new();
    for item in items {
        let Some(text) = item.as_str() else {
            return Err(Some(format!("{} is invalid", shown(item))));
        };
        for part in parts(text) {
            all.push(Value::from(read(part).map_err(|why| {
                let part = shown(&Value::from(part));
                Some(match why {
                    Some(why) => format!("{part}: {}", shown_text(&why)),
                    None => format!("{part} is invalid"),
                })
            })?));
        }
    }
    match all.len() <= most {
        true => Ok(Value::Array(all)),
        false => Err(Some(format!("found {}", all.len()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_inclusive() {
        let whole = ValueType::Whole { least: 1, most: 3 };
        let fits = |kind: &ValueType, value: Value| kind.accept(&value).is_ok();
        assert!(fits(&whole, 1.into()) && fits(&whole, 3.into()));
        assert!(!fits(&whole, 0.into()) && !fits(&whole, 4.into()));
        assert!(!fits(&whole, 2.0.into()) && !fits(&whole, "4".into()));
        let seconds = ValueType::Seconds { least: 0.05, most: 60.0 };
        assert_eq!(seconds.accept(&5.into()), Ok(Value::Float(5.0)));
        for bad in [0.049, 60.1, f64::NAN, f64::INFINITY, -1.0] {
            assert!(!fits(&seconds, bad.into()), "{bad}");
        }
    }

    #[test]
    fn a_list_names_what_is_wrong_in_it() {
        let kind = ValueType::Targets { most: 2 };
        let list = |items: &[&str]| Value::from(items.to_vec());
        let no_port = "\"a:b\": invalid port \"b\"; expected a number from 1 to 65535";
        assert_eq!(kind.accept(&list(&["a:1", "a:b"])), Err(Some(no_port.into())));
        assert_eq!(kind.accept(&list(&["a:1", "a:2", "a:3"])), Err(Some("found 3".into())));
        assert!(kind.accept(&list(&[])).is_ok());
    }

    #[test]
    fn a_value_is_taken_as_people_write_it() {
        let whole = ValueType::Whole { least: 0, most: 65_535 };
        let bytes = ValueType::Bytes { least: 1, most: 1 << 40 };
        let seconds = ValueType::Seconds { least: 0.05, most: 604_800.0 };
        let period = ValueType::Period { least: 0.05, most: 3600.0 };
        let choice = ValueType::Choice(&["open", "pinned-only"]);
        let targets = ValueType::Targets { most: 3 };
        let ids = ValueType::Ids { most: 2 };
        let (id, upper) = ("ab".repeat(32), "AB".repeat(32));
        let list = |items: &[&str]| Value::from(items.to_vec());
        for (kind, written, value) in [
            (&whole, "9002", 9002.into()),
            (&whole, " 9002\u{a0}", 9002.into()),
            (&bytes, "65536", 65_536.into()),
            (&bytes, "64MiB", (64 << 20).into()),
            (&bytes, "64 MB", 64_000_000.into()),
            (&bytes, "10 MB/s", 10_000_000.into()),
            (&bytes, "1.5GiB", (3 << 29).into()),
            (&seconds, "5s", 5.0.into()),
            (&seconds, "7d", 604_800.0.into()),
            (&seconds, "0.25", 0.25.into()),
            (&period, "Auto", "auto".into()),
            (&period, "5s", 5.0.into()),
            (&ValueType::Flag, "True", true.into()),
            (&ValueType::Flag, "yes", true.into()),
            (&ValueType::Flag, "off", false.into()),
            (&choice, "Pinned_Only", "pinned-only".into()),
            (&ValueType::Ip, "[::1]", "::1".into()),
            (&ValueType::Loopback, "<127.0.0.1:0>", "127.0.0.1:0".into()),
            (&targets, "a:1, b", list(&["a:1", "b:8100"])),
            (&targets, "", list(&[])),
            (&ids, upper.as_str(), list(&[id.as_str()])),
            (&ids, &format!("Jörg from Bonn ({id})"), list(&[&id])),
            (&ids, &format!("({id}), {upper}"), list(&[&id, &id])),
        ] {
            let taken = kind.accept(&written.into());
            assert_eq!(taken, Ok(value), "{written}");
            assert_eq!(kind.accept(taken.as_ref().unwrap()), taken, "{written}");
        }
        assert_eq!(ValueType::Flag.accept(&1.into()), Ok(true.into()));
    }

    #[test]
    fn a_wrong_value_names_its_cause() {
        let whole = ValueType::Whole { least: 0, most: 65_535 };
        let bytes = ValueType::Bytes { least: 1, most: 1 << 40 };
        let seconds = ValueType::Seconds { least: 0.05, most: 60.0 };
        let secret = ValueType::Secret { most: 9 };
        let told = ValueType::Addresses { most: 1 };
        for (kind, written, cause) in [
            (&whole, "8,100".into(), "numbers cannot contain a comma"),
            (&seconds, "5,0".into(), "numbers cannot contain a comma"),
            (&seconds, "5 parsecs".into(), "unknown unit \"parsecs\"; valid units are ms, s,"),
            (&bytes, "100Mb".into(), "unknown unit \"Mb\""),
            (&secret, 123_456.into(), "put the value in quotes"),
            (&secret, "abc\r".into(), "it contains a line break"),
            (&ValueType::Ip, "127.0.0.1:80".into(), "the port is a separate setting"),
            (&ValueType::Loopback, "127.0.0.1".into(), "it has no port; write 127.0.0.1:0"),
            (&told, "192.0.2.7".into(), "it has no port; write 192.0.2.7:8100"),
        ] {
            let why = kind.accept(&written).unwrap_err().unwrap_or_default();
            assert!(why.contains(cause), "{written}: {why}");
        }
        for (kind, written) in [(&whole, "http"), (&seconds, "soon"), (&ValueType::Flag, "maybe")] {
            assert_eq!(kind.accept(&written.into()), Err(None), "{written}");
        }
    }
}
