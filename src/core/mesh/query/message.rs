//! The messages of a query, and the signed frame in which they cross the network.

use kith_base::wire::bounded::{Blob, List, Text};
use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::record::{Crypto, domain_separated};
use crate::route::PATH_MAX;
use crate::tags::{Keyword, TagFilter};

/// Maximum length of a payload, and of the output in an answer.
pub const TEXT_BYTES_MAX: usize = 4096;
/// Maximum length of an encoded [`QueryMessage`]: the longest text, and a margin for the other fields.
const BODY_BYTES_MAX: usize = TEXT_BYTES_MAX + 512;
/// Longer bodies use the bulk lane, so that the answers of hundreds of nodes leave room for gossip.
const SHORT_BYTES_MAX: usize = 512;

/// The nodes from the author of a frame to its recipient, both included.
pub type QueryPath = List<NodeId, PATH_MAX>;

/// A signed message on its way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryFrame {
    /// The path. The signature covers only its ends.
    pub path: QueryPath,
    /// The author's public key.
    pub key: [u8; 32],
    /// Postcard encoding of the [`QueryMessage`].
    pub body: Blob<BODY_BYTES_MAX>,
    /// Ed25519 signature of the recipient's id and the body.
    pub sig: Blob<64>,
}

/// A message between a caller and a target. The number identifies the query among those of the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueryMessage {
    /// From the caller.
    Request(u64, QueryRequest),
    /// From the target.
    Response(u64, QueryResponse),
}

/// What a caller sends. It repeats a request until it has the response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueryRequest {
    /// Asks for a permit. This changes nothing at the target.
    Prepare {
        /// The handler.
        name: Keyword,
        /// The tags that the target must have. The caller's copy of its card may be old.
        filter: TagFilter,
    },
    /// Runs the handler. A caller uses only one permit of a target for a query.
    Run {
        /// The handler.
        name: Keyword,
        /// The target's permit.
        permit: Permit,
        /// The handler must start within this time after the permit was issued.
        within_ms: u32,
        payload: Text<TEXT_BYTES_MAX>,
    },
}

/// Ties a request to one run of the target and to a moment in it. The target compares it only with its own timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permit {
    /// A random number that the target chooses at each start.
    pub session: u64,
    /// The target's monotonic time, in microseconds.
    pub issued_us: u64,
}

/// What a target sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueryResponse {
    /// Accepts [`QueryRequest::Prepare`].
    Ready(Permit),
    /// Refuses [`QueryRequest::Prepare`].
    Refused(QueryRefusal),
    /// The result of [`QueryRequest::Run`].
    Answer(QueryAnswer),
    /// The permit is no longer valid. The handler may have run while it was.
    Expired,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum QueryRefusal {
    #[error("it has no handler of that name")]
    NoHandler,
    /// The caller is not allowed.
    #[error(
        "it does not allow this device to run the query; its handler's allow needs the full id, or the name on a member list"
    )]
    Denied,
    /// A rate limit is reached.
    #[error("too many queries; try again in a minute")]
    Busy,
    /// Its tags do not match.
    #[error("its tags no longer match")]
    TagsChanged,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryAnswer {
    pub exit: HandlerExit,
    /// The end of its output; hostile until escaped.
    pub output: Text<TEXT_BYTES_MAX>,
    /// Whether the beginning of the output is missing.
    pub truncated: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HandlerExit {
    Status(i32),
    /// Without one, for this reason; hostile until escaped.
    Error(Text<256>),
}

impl QueryAnswer {
    /// The answer for a handler that was not started.
    pub fn not_run(why: &str) -> QueryAnswer {
        let exit = HandlerExit::Error(Text::first_of(&format!("could not run: {why}")));
        QueryAnswer { exit, output: Text::default(), truncated: false }
    }
}

impl QueryFrame {
    /// Signs a message for the last node of the path.
    pub fn sign(path: QueryPath, message: &QueryMessage, crypto: &dyn Crypto) -> QueryFrame {
        let body = postcard::to_vec(message).expect("a message of bounded fields encodes");
        let sig = crypto.sign(&signed_bytes(&path, &body));
        QueryFrame {
            path,
            key: crypto.key(),
            body: Blob::new(body).expect("the bound covers the longest message"),
            sig: Blob::new(sig.to_vec()).expect("a signature is 64 bytes"),
        }
    }

    /// The message, if it is well formed and the first node of the path has signed it for the last.
    pub fn open(&self, crypto: &dyn Crypto) -> Option<QueryMessage> {
        let Ok(message) = postcard::from_bytes_exact(&self.body) else { return None };
        let is_authentic = self.path.first() == Some(&NodeId::of_key(&self.key))
            && crypto.verify(&self.key, &signed_bytes(&self.path, &self.body), &self.sig);
        is_authentic.then_some(message)
    }

    /// Whether the frame belongs in the bulk lane.
    pub fn is_bulky(&self) -> bool {
        self.body.len() > SHORT_BYTES_MAX
    }

    /// What the frame costs in the budget of a link.
    pub(super) fn cost(&self) -> u32 {
        1 + (self.body.len() / 1024) as u32
    }
}

fn signed_bytes(path: &[NodeId], body: &[u8]) -> Vec<u8> {
    let recipient = path.last().map_or(&[][..], |id| &id.0);
    domain_separated("query", &[recipient, body].concat())
}
