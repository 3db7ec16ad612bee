//! Sizes and durations in requests. A client passes on what a person has typed, and needs no
//! parser.

use kith_text::amount::{self, AmountError};
use serde::{Deserialize, Serialize};

use super::failure::Failure;

/// A number of bytes or seconds, or a text with a unit, such as `200 GiB` or `90d`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(untagged, expecting = "expected a whole number, or a text with a unit")]
pub enum Amount {
    Number(u64),
    Text(String),
}

impl<T: Into<u64>> From<T> for Amount {
    fn from(number: T) -> Amount {
        Amount::Number(number.into())
    }
}

impl Amount {
    /// As a limit of bytes.
    pub(crate) fn limit_bytes(&self) -> Result<u64, Failure> {
        let bytes = match self {
            Amount::Number(bytes) => Ok(*bytes),
            Amount::Text(text) => amount::limit_bytes(text),
        };
        bytes.map_err(|error| self.refusal(&error, "use a size such as 200GiB"))
    }

    /// As the time for which old versions stay.
    pub(crate) fn history_seconds(&self) -> Result<u32, Failure> {
        let seconds = match self {
            Amount::Number(seconds) => u32::try_from(*seconds).map_err(|_| AmountError::TooLong),
            Amount::Text(text) => amount::history_seconds(text),
        };
        seconds.map_err(|error| self.refusal(&error, "use a time such as 90d"))
    }

    fn refusal(&self, error: &AmountError, remedy: &str) -> Failure {
        Failure::usage(format!("cannot use {}: {error}", serde_json::json!(self)), remedy)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn read(value: Value) -> (Option<u64>, Option<u32>) {
        let amount: Amount = serde_json::from_value(value).unwrap();
        (amount.limit_bytes().ok(), amount.history_seconds().ok())
    }

    #[test]
    fn an_amount_is_a_number_or_has_a_unit() {
        assert_eq!(read(json!(90)), (Some(90), Some(90)));
        assert_eq!(read(json!(1_u64 << 32)), (Some(1 << 32), None));
        assert_eq!(read(json!("1.5 GiB")), (Some(3 << 29), None));
        assert_eq!(read(json!("90d")), (None, Some(7_776_000)));
        assert_eq!(read(json!("0")), (Some(0), None));
    }

    #[test]
    fn what_would_have_to_be_guessed_is_refused() {
        for text in ["90", "", "-1 d", "lots", "10 Mb", "10 MB/s", "1.2.3 GB", "200 years"] {
            assert_eq!(read(json!(text)), (None, None), "{text}");
        }
        assert_eq!(read(json!("3 m")).1, None);
    }
}
