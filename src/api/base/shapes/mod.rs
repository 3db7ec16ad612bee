//! The parts of the JSON that all capabilities use: the version, and ids.

pub(crate) mod router;

use kith_mail::LetterId;
use kith_mesh::NodeId;
use kith_pieces::FileId;
use serde::{Deserialize, Serialize};
use serde_with::{DeserializeFromStr, SerializeDisplay};

/// Body of the requests that act on one node: `ping`, `disconnect`, `pin`, `unpin`, `ban` and `unban`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskWho {
    /// Id, prefix of an id, label or `IP:port`.
    pub who: String,
}

/// Response to `stop` and `restart`: the daemon has begun to stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Stopping {
    /// Always true.
    pub stopping: bool,
}

/// A file id written as 64 hex digits.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    SerializeDisplay,
    DeserializeFromStr,
    derive_more::Display,
    derive_more::FromStr,
)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(value_type = String, pattern = "^[0-9a-f]{64}$"))]
pub struct HexFile(pub FileId);

/// The id of a message written as 32 hex digits.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    SerializeDisplay,
    DeserializeFromStr,
    derive_more::Display,
    derive_more::FromStr,
)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(value_type = String, pattern = "^[0-9a-f]{32}$"))]
pub struct HexLetter(pub LetterId);

pub const SCHEMA: u32 = 1;

/// A shape with its version: `"schema": 1`, and then the fields of the shape.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Shaped<T> {
    /// The version of the shape, always 1.
    #[cfg_attr(test, schema(minimum = 1, maximum = 1))]
    pub schema: u32,
    /// The shape itself.
    #[serde(flatten)]
    pub body: T,
}

impl<T> Shaped<T> {
    /// Puts the version before `body`.
    pub fn new(body: T) -> Shaped<T> {
        Shaped { schema: SCHEMA, body }
    }
}

/// A node id written as 64 hex digits.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    SerializeDisplay,
    DeserializeFromStr,
    derive_more::Display,
    derive_more::FromStr,
)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(value_type = String, pattern = "^[0-9a-f]{64}$"))]
pub struct HexId(pub NodeId);
