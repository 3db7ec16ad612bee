//! Declares each operation of the API once, for the router, the guard, the OpenAPI document and the command line.

use std::fmt::Display;
use std::marker::PhantomData;

use actix_web::{FromRequest, Handler, HttpResponse, Responder, Route};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

use super::answers::Answer;
use super::bodies::BODY_BYTES_MAX;
use super::failure::Failure;

/// The characters that are encoded in a path or query. They include the dot, because `..` would change a path.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'~');

/// Declares the operations of a file. Each has the name of its handler:
///
/// ```text
/// /// The summary in the OpenAPI document
/// handler: post "/api/v1/path/{segment}" at segment (Body) -> Answer, patient, body_max(BYTES);
///     [tag = "files", params(Query)] 200 "the answer", 409 "a refusal";
/// ```
///
/// Everything behind the path in the first line is optional. The second line is only documentation; brackets hold
/// arguments of `#[utoipa::path]`, also behind a response. The result is `routes()` for the server, and a function
/// `op::handler` that makes a [`Request`].
macro_rules! operations {
    ($(
        $(#[doc = $doc:tt])*
        $name:ident: $method:ident $path:tt $(at $segment:ident)? $(($ask:ident))? $(-> $answer:ident)?
            $(, $limit:ident $(($value:expr))?)*;
        [$($openapi:tt)*] $status:tt $about:tt $([$($content:tt)*])?
            $(, $other:tt $other_about:tt $([$($other_content:tt)*])?)*;
    )*) => {
        #[allow(unused_parens, reason = "an answer is optional")]
        pub(crate) fn routes() -> $crate::base::operation::Group {
            use $crate::base::operation::{Group, Operation, route};
            Group {
                served: vec![$((
                    Operation::new(stringify!($method), $path)$(.$limit($($value)?))*,
                    route::<($($answer)?), _, _>(actix_web::web::$method(), $name),
                )),*],
                #[cfg(test)]
                documented: <documented::All as utoipa::OpenApi>::openapi(),
            }
        }

        #[allow(unused_imports, unused_parens, reason = "a body and an answer are optional")]
        pub(crate) mod op {
            use super::*;
            use $crate::base::operation::{Operation, Request, encoded};
            $(
                $(#[doc = $doc])*
                pub fn $name(
                    $($segment: impl std::fmt::Display,)? $(body: &$ask)?
                ) -> Request<($($answer)?)> {
                    let operation = Operation::new(stringify!($method), $path)$(.$limit($($value)?))*;
                    let target = format!($path $(, $segment = encoded($segment))?);
                    Request::new(operation, target)$(.with_body::<$ask>(body))?
                }
            )*
        }

        #[cfg(test)]
        #[allow(dead_code, unused_imports, reason = "utoipa documents only functions")]
        mod documented {
            use super::*;
            use $crate::base::shapes::Shaped;
            $(
                $(#[doc = $doc])*
                #[utoipa::path($method, path = $path, $($openapi)*, $(request_body = $ask,)? responses(
                    (status = $status, description = $about $(, body = Shaped<$answer>)? $(, $($content)*)?),
                    $((status = $other, description = $other_about $(, $($other_content)*)?),)*
                ))]
                fn $name() {}
            )*

            #[derive(utoipa::OpenApi)]
            #[openapi(paths($($name),*))]
            pub(crate) struct All;
        }
    };
}
pub(crate) use operations;

/// What the server and its clients must agree on about an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The HTTP method in lower case.
    pub method: &'static str,
    /// The path as documented.
    pub path: &'static str,
    /// Maximum length of the body in bytes.
    pub body_max: usize,
    /// Whether it has no timeout, because it waits for a disk, a transfer, a hook or other nodes.
    pub is_patient: bool,
    /// Whether it goes on when its client goes away, because it has several steps.
    pub is_uninterrupted: bool,
}

impl Operation {
    /// An operation with the usual limits.
    pub(crate) const fn new(method: &'static str, path: &'static str) -> Operation {
        Operation {
            method,
            path,
            body_max: BODY_BYTES_MAX,
            is_patient: false,
            is_uninterrupted: false,
        }
    }

    pub(crate) const fn patient(self) -> Operation {
        Operation { is_patient: true, ..self }
    }

    pub(crate) const fn uninterrupted(self) -> Operation {
        Operation { is_uninterrupted: true, ..self.patient() }
    }

    pub(crate) const fn body_max(self, body_max: usize) -> Operation {
        Operation { body_max, ..self }
    }
}

/// The operations that one module serves.
pub(crate) struct Group {
    pub served: Vec<(Operation, Route)>,
    #[cfg(test)]
    pub documented: utoipa::openapi::OpenApi,
}

/// What the handler of an operation with the answer `T` may return.
pub(crate) trait Answers<T>: Responder {}

impl<T: Serialize> Answers<T> for Answer<T> {}
impl<T> Answers<T> for HttpResponse {}
impl<T> Answers<T> for Result<HttpResponse, Failure> {}

/// Gives a route its handler, which must return the declared answer `T`.
pub(crate) fn route<T, Args, H>(route: Route, handler: H) -> Route
where
    Args: FromRequest + 'static,
    H: Handler<Args, Output: Answers<T> + 'static>,
{
    route.to(handler)
}

/// A request that is ready to be sent. Its answer is a `T`.
#[derive(Debug)]
pub struct Request<T> {
    pub operation: Operation,
    /// The path and the query.
    pub target: String,
    /// The body in JSON.
    pub body: String,
    answer: PhantomData<fn() -> T>,
}

impl<T> Request<T> {
    pub(crate) fn new(operation: Operation, target: String) -> Request<T> {
        Request { operation, target, body: "null".into(), answer: PhantomData }
    }

    pub(crate) fn with_body<Ask: Serialize>(self, body: &Ask) -> Request<T> {
        let body = serde_json::to_string(body).expect("our shapes have only strings as keys");
        Request { body, ..self }
    }

    /// Adds a parameter to the query.
    pub fn with(mut self, name: &str, value: impl Display) -> Request<T> {
        let separator = if self.target.contains('?') { '&' } else { '?' };
        self.target += &format!("{separator}{name}={}", encoded(value));
        self
    }

    /// Adds a parameter to the query if it has a value.
    pub fn with_some(self, name: &str, value: Option<impl Display>) -> Request<T> {
        value.into_iter().fold(self, |request, value| request.with(name, value))
    }
}

/// Percent-encodes a segment of a path, or a value in a query.
pub fn encoded(value: impl Display) -> String {
    utf8_percent_encode(&value.to_string(), ENCODED).to_string()
}
