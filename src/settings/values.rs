//! Value types of settings: durations, the ping period, the secret, the proxy.

use std::sync::Arc;
use std::time::Duration;

use kith_mesh::proxy::{Proxy, ProxyUrlError};
use serde::{Deserialize, Serialize, Serializer};

/// Interval of pings (`network.period`): `"auto"` or seconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "PeriodForm", into = "PeriodForm")]
pub enum Period {
    /// 5 s; longer in large networks.
    Auto,
    /// A fixed interval.
    Every(Duration),
}

impl Period {
    /// The configured interval; `None` if it is automatic.
    pub fn fixed(self) -> Option<Duration> {
        match self {
            Period::Auto => None,
            Period::Every(interval) => Some(interval),
        }
    }
}

/// A setting that is on, off, or `"auto"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Switch {
    /// The daemon decides.
    Auto,
    /// A person has decided.
    #[serde(untagged)]
    Set(bool),
}

impl Switch {
    /// What a person has decided.
    pub fn choice(self) -> Option<bool> {
        if let Switch::Set(choice) = self { Some(choice) } else { None }
    }
}

/// The addresses and host names that a node advertises, in the order of the setting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Advertised(Vec<String>);

impl Advertised {
    /// The numeric addresses.
    pub fn addrs(&self) -> Vec<std::net::SocketAddr> {
        self.0.iter().filter_map(|text| text.parse().ok()).collect()
    }

    /// The host names, as `host:port`.
    pub fn hosts(&self) -> Vec<String> {
        self.0.iter().filter(|text| kith_text::address::is_host(text)).cloned().collect()
    }

    pub fn all(&self) -> &[String] {
        &self.0
    }
}

/// The serialised form of a [`Period`].
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum PeriodForm {
    Every(#[serde(with = "kith_base::seconds")] Duration),
    Word(String),
}

impl TryFrom<PeriodForm> for Period {
    type Error = String;

    fn try_from(form: PeriodForm) -> Result<Self, Self::Error> {
        match form {
            PeriodForm::Every(interval) => Ok(Period::Every(interval)),
            PeriodForm::Word(word) if word == "auto" => Ok(Period::Auto),
            PeriodForm::Word(_) => Err("neither a number of seconds nor \"auto\"".into()),
        }
    }
}

impl From<Period> for PeriodForm {
    fn from(period: Period) -> PeriodForm {
        match period {
            Period::Auto => PeriodForm::Word("auto".into()),
            Period::Every(interval) => PeriodForm::Every(interval),
        }
    }
}

pub(super) const REDACTED: &str = "(secret)";

/// A text that is never shown: `Debug` and `Serialize` print `(secret)` instead.
#[derive(Clone, Default, PartialEq, Eq, Deserialize, derive_more::Debug, derive_more::From)]
#[serde(transparent)]
#[debug("{}", if self.is_empty() { "\"\"" } else { REDACTED })]
pub struct Secret(String);

impl Secret {
    /// The secret text. Must not be printed.
    pub fn expose(&self) -> &str {
        &self.0
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(if self.is_empty() { "" } else { REDACTED })
    }
}

/// The proxy for outgoing links (`network.proxy`); an empty text means none. It is serialised without credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ProxySetting(Option<Arc<Proxy>>);

impl ProxySetting {
    pub fn get(&self) -> Option<&Arc<Proxy>> {
        self.0.as_ref()
    }
}

impl TryFrom<String> for ProxySetting {
    type Error = ProxyUrlError;

    fn try_from(text: String) -> Result<ProxySetting, ProxyUrlError> {
        if text.trim().is_empty() {
            return Ok(ProxySetting(None));
        }
        Ok(ProxySetting(Some(Arc::new(text.parse()?))))
    }
}

impl From<ProxySetting> for String {
    fn from(setting: ProxySetting) -> String {
        let Some(proxy) = setting.0 else { return String::new() };
        match proxy.credentials {
            Some(_) => proxy.to_string().replacen("://", &format!("://{REDACTED}:{REDACTED}@"), 1),
            None => proxy.to_string(),
        }
    }
}

/// Serialises node ids as 64 hex digits for people. Their default form is binary.
pub(super) mod hex_ids {
    use kith_mesh::NodeId;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub fn serialize<S: Serializer>(ids: &[NodeId], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(ids.iter().map(NodeId::to_string))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<NodeId>, D::Error> {
        let texts = Vec::<String>::deserialize(from)?;
        texts.iter().map(|text| text.parse().map_err(D::Error::custom)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_shows_nothing_of_itself() {
        let secret = Secret::from("hunter2".to_string());
        assert_eq!(format!("{secret:?}"), "(secret)");
        assert_eq!(serde_json::to_string(&secret).unwrap(), "\"(secret)\"");
        assert_eq!(secret.expose(), "hunter2");
    }

    #[test]
    fn a_period_is_a_word_or_a_number() {
        let read = |text: &str| serde_json::from_str::<Period>(text).map(Period::fixed).ok();
        assert_eq!(read("\"auto\""), Some(None));
        assert_eq!(read("5"), Some(Some(Duration::from_secs(5))));
        assert_eq!(read("0.5"), Some(Some(Duration::from_millis(500))));
        assert_eq!(read("\"soon\""), None);
        assert_eq!(read("-1"), None);
    }
}
