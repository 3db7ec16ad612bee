//! The JSON of signing in.

use serde::{Deserialize, Serialize};

use crate::base::shapes::HexId;

/// Response to `POST session/link`: a link that opens one browser session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Link))]
pub struct SessionLink {
    /// The address to open in a browser on this machine.
    pub url: String,
    /// Seconds until the link expires.
    pub expires_s: u64,
}

/// Body of `POST session`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskSession {
    /// The text after the `#` of the link.
    pub key: String,
}

/// Response to `POST session`, which also sets a cookie.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Session {
    /// The key that every later request must send in the header `X-Kith-Page`, together with the cookie.
    pub page_key: String,
    /// Never send this. A restart ends the page key. The next one is the HMAC-SHA-256, in
    /// lower-case hex digits and with this text as the key, of the header `X-Kith-Run` of the 401
    /// response.
    pub seed: String,
    /// The node that the web UI shows.
    pub id: HexId,
    /// The label of that node.
    pub label: String,
}
