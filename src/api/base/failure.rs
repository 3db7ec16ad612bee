//! Error answers of the API: an HTTP status, and a message that says what to do.

use actix::MailboxError;
use actix_web::error::JsonPayloadError;
use actix_web::http::StatusCode;
use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_RANGE, CONTENT_SECURITY_POLICY, HeaderMap, HeaderName, HeaderValue,
    REFERRER_POLICY, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use actix_web::{HttpResponse, ResponseError};
use kith_actors::messages::Refused;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::resolve_node::NodeLookupError;
use super::shapes::Shaped;

/// Maximum number of candidates listed for an ambiguous letter.
const CANDIDATES_MAX: usize = 8;

/// The kind of an error, for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Code {
    /// The request itself is wrong.
    Usage,
    /// The request has no valid token, names another host, or comes from a web page of another origin.
    Denied,
    /// There is no such node, file, letter or route.
    NotFound,
    /// Several nodes, files or letters match.
    Ambiguous,
    /// The request is valid, but was refused.
    Refused,
    /// The daemon is not ready, or is shutting down.
    Unavailable,
    /// There was no answer in time. The action may still happen.
    Timeout,
    /// A bug in the daemon. Clients also use this code for codes that they do not know.
    #[serde(other)]
    Internal,
}

/// An error: what has failed, why, and what to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Problem {
    /// The kind of error, for programs.
    pub code: Code,
    /// What has failed.
    pub what: String,
    /// The reason; may contain text of peers, hostile until escaped.
    pub why: String,
    /// What to do instead.
    #[serde(rename = "try")]
    pub remedy: String,
    /// The field of the request with which the user can overrule the refusal, such as `plain`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<String>,
    /// The nodes, files or messages that match, if there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub candidates: Vec<Candidate>,
}

/// A node, file or message that matches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Candidate {
    /// Its id in hex digits.
    pub id: String,
    /// The label of a node, the name of a file, or the sender or recipient of a message. Hostile text until escaped.
    pub label: String,
}

/// The body of every error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ErrorBody {
    /// The error.
    pub error: Problem,
}

/// The body of every error response.
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[expect(dead_code, reason = "it is shown, never made: a Failure writes the same")]
pub struct Refusal {
    /// The version of the shape, always 1.
    #[cfg_attr(test, schema(minimum = 1, maximum = 1))]
    schema: u32,
    /// What went wrong, and what to do.
    error: Problem,
}

/// A [`Problem`] with its HTTP status.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}: {}", .problem.what, .problem.why)]
pub struct Failure {
    status: StatusCode,
    problem: Box<Problem>,
    /// The length of a file that lacks a requested range.
    length: Option<u64>,
}

impl Failure {
    pub fn new(
        status: StatusCode,
        code: Code,
        what: impl Into<String>,
        why: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Failure {
        let (what, why, remedy) = (what.into(), why.into(), remedy.into());
        Failure {
            status,
            length: None,
            problem: Box::new(Problem {
                code,
                what,
                why,
                remedy,
                needs: None,
                candidates: Vec::new(),
            }),
        }
    }

    /// The error as lines of text, for a browser that expects a page.
    pub fn in_words(&self) -> String {
        let Problem { what, why, remedy, .. } = &*self.problem;
        format!("error: {what}\nbecause: {why}\ntry: {remedy}\n")
    }

    /// 416: a range begins beyond the end of a file of this length.
    pub fn range(bytes: u64) -> Failure {
        let (status, why) =
            (StatusCode::RANGE_NOT_SATISFIABLE, format!("the file has {bytes} bytes"));
        let failure =
            Failure::new(status, Code::Usage, "invalid range", why, "request the whole file");
        Failure { length: Some(bytes), ..failure }
    }

    pub(crate) fn code(&self) -> Code {
        self.problem.code
    }

    /// Replaces the remedy.
    pub fn trying(mut self, remedy: impl Into<String>) -> Failure {
        self.problem.remedy = remedy.into();
        self
    }

    /// Names the field of the request that overrules the refusal.
    pub(crate) fn needing(mut self, field: &str) -> Failure {
        self.problem.needs = Some(field.into());
        self
    }

    /// The error alone, for a response that has several.
    pub(crate) fn into_problem(self) -> Problem {
        *self.problem
    }

    /// Adds a remedy after the one that it has.
    pub(crate) fn also_trying(self, more: &str) -> Failure {
        let remedy = match self.problem.remedy.as_str() {
            "" => more.to_owned(),
            first => format!("{first}; {more}"),
        };
        self.trying(remedy)
    }

    /// 400: the request is invalid.
    pub fn usage(why: impl Into<String>, remedy: &str) -> Failure {
        Failure::new(StatusCode::BAD_REQUEST, Code::Usage, "invalid request", why, remedy)
    }

    /// 404 or 409: the text does not name exactly one node.
    pub fn who(text: &str, error: NodeLookupError) -> Failure {
        let what = format!("cannot identify the device \"{text}\"");
        let mut failure = match &error {
            NodeLookupError::Nobody | NodeLookupError::TooFew(_) => Failure::new(
                StatusCode::NOT_FOUND,
                Code::NotFound,
                what,
                error.to_string(),
                format!("{KITH} devices lists all known devices"),
            ),
            NodeLookupError::Ambiguous(_) => Failure::new(
                StatusCode::CONFLICT,
                Code::Ambiguous,
                what,
                error.to_string(),
                "use its id; the first 8 digits are enough if they are unique",
            ),
        };
        failure.problem.candidates = error
            .candidates()
            .into_iter()
            .map(|(label, id)| Candidate { id: id.to_string(), label })
            .collect();
        failure
    }

    /// 409: the ids of several letters start with these digits. `fits` has the id of each letter, and its sender or
    /// reader.
    pub fn which_letter(text: &str, fits: Vec<(String, String)>) -> Failure {
        let what = format!("cannot identify the message \"{text}\"");
        let (status, why) = (StatusCode::CONFLICT, format!("{} messages match", fits.len()));
        let fits = fits.into_iter().take(CANDIDATES_MAX);
        Failure::new(status, Code::Ambiguous, what, why, "use more digits of its id")
            .with_candidates(fits.map(|(id, label)| Candidate { id, label }))
    }

    /// Lists what an ambiguous name could mean.
    pub fn with_candidates(mut self, candidates: impl Iterator<Item = Candidate>) -> Failure {
        self.problem.candidates = candidates.collect();
        self
    }

    /// 409: a service refused the request.
    pub fn refused(what: &str, refused: Refused) -> Failure {
        Failure::new(StatusCode::CONFLICT, Code::Refused, what, refused.why, "")
    }

    /// 503: an actor did not answer.
    pub fn mailbox(service: &str, error: MailboxError) -> Failure {
        let (code, why) = match error {
            MailboxError::Closed => (Code::Unavailable, format!("the {service} is restarting")),
            MailboxError::Timeout => {
                (Code::Timeout, format!("the {service} did not respond in time"))
            }
        };
        let status = StatusCode::SERVICE_UNAVAILABLE;
        Failure::new(
            status,
            code,
            "no response from inside the daemon",
            why,
            "try again in a moment",
        )
    }

    /// 503: the request took too long.
    pub fn slow(timeout: std::time::Duration) -> Failure {
        Failure::new(
            StatusCode::SERVICE_UNAVAILABLE,
            Code::Timeout,
            "timed out",
            format!(
                "the request did not complete within {} seconds; it may still take effect",
                timeout.as_secs()
            ),
            format!("{KITH} status and {KITH} devices show the result"),
        )
    }

    /// 503: the daemon is shutting down.
    pub fn stopping() -> Failure {
        Failure::new(
            StatusCode::SERVICE_UNAVAILABLE,
            Code::Unavailable,
            "no longer accepting requests",
            "the daemon is shutting down",
            "start it again",
        )
    }

    /// 405: wrong method. `allowed` lists the right ones.
    pub fn method(allowed: &str) -> Failure {
        let (status, why) = (StatusCode::METHOD_NOT_ALLOWED, "method not allowed");
        Failure::new(status, Code::Usage, "the request failed", why, format!("use {allowed}"))
    }

    /// 400, 413 or 415: the body is invalid.
    pub fn body(error: &JsonPayloadError) -> Failure {
        let (status, remedy) = match error {
            JsonPayloadError::Overflow { .. } | JsonPayloadError::OverflowKnownLength { .. } => {
                (StatusCode::PAYLOAD_TOO_LARGE, "send a smaller body")
            }
            JsonPayloadError::ContentType => {
                (StatusCode::UNSUPPORTED_MEDIA_TYPE, "send Content-Type: application/json")
            }
            _ => {
                (StatusCode::BAD_REQUEST, "send one JSON object as the OpenAPI document describes")
            }
        };
        Failure { status, ..Failure::usage(error.to_string(), remedy) }
    }
}

impl ResponseError for Failure {
    fn status_code(&self) -> StatusCode {
        self.status
    }

    fn error_response(&self) -> HttpResponse {
        let body = Shaped::new(ErrorBody { error: (*self.problem).clone() });
        let mut response = HttpResponse::build(self.status);
        if let Some(bytes) = self.length {
            response.insert_header((CONTENT_RANGE, format!("bytes */{bytes}")));
        }
        let mut response = response.json(body);
        set_security_headers(response.headers_mut());
        if self.status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

/// Sets the security headers of every answer: no sniffing, caching, framing, scripts or embedding. Headers that are
/// already set stay, because the page needs its own scripts and styles.
pub fn set_security_headers(headers: &mut HeaderMap) {
    let set: [(HeaderName, &str); 5] = [
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CACHE_CONTROL, "no-store"),
        (CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
        (REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    ];
    for (name, value) in set {
        if !headers.contains_key(&name) {
            headers.insert(name, HeaderValue::from_static(value));
        }
    }
}
