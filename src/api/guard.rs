//! Checks every request before its route is looked up.

use std::time::Duration;

use actix_web::HttpMessage;
use actix_web::body::BoxBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::ConnectionType;
use actix_web::http::header::{AUTHORIZATION, CONTENT_LENGTH, HOST, ORIGIN};
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{Error, ResponseError, web};

use super::access::{Credentials, only};
use super::bodies::{BODY_BYTES_MAX, LETTER_BODY_BYTES_MAX};
use super::context::ApiContext;
use super::failure::{Code, Failure, set_security_headers};
use super::sessions::SESSION;
use super::{folders, page, save};

/// The path of the route that accepts letters.
const LETTERS: &str = "/api/v1/letters";
/// Maximum time from the header of a request to its answer, unless the request waits for a folder or the router.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The API paths that need no token. `POST` to [`SESSION`], which begins a browser session, needs none either.
const OPEN: [&str; 2] = ["/healthz", "/readyz"];

/// Admits or refuses a request, limits its duration, and sets the common headers.
pub async fn guard(
    context: web::Data<ApiContext>,
    req: ServiceRequest,
    next: Next<BoxBody>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let shown = match admit(&context, &req) {
        Ok(shown) => shown,
        Err(failure) => {
            log::debug!("refused {} {}: {failure}", req.method(), req.path());
            let mut refused = failure.error_response();
            refused.head_mut().set_connection_type(ConnectionType::Close);
            return Ok(req.into_response(refused));
        }
    };
    let stranger = !shown.token && shown.session.is_none();
    req.extensions_mut().insert(shown);
    let takes_long = folders::may_take_long(req.method(), req.path())
        || super::hooks::may_take_long(req.path())
        || super::members::may_take_long(req.method(), req.path())
        || super::invitation::may_take_long(req.method(), req.path());
    let mut response = if takes_long {
        next.call(req).await?
    } else {
        let answer = actix_web::rt::time::timeout(REQUEST_TIMEOUT, next.call(req)).await;
        answer.map_err(|_| Failure::slow())??
    };
    set_security_headers(response.headers_mut());
    // Unauthenticated clients must not occupy connections.
    if stranger {
        response.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    Ok(response)
}

/// Checks the host, origin, credentials and length of a request, and whether the daemon is shutting down. Returns the
/// credentials, or the first error.
fn admit(context: &ApiContext, req: &ServiceRequest) -> Result<Credentials, Failure> {
    if !only(req.headers(), HOST).is_some_and(|host| context.hosts.has_host(host)) {
        return Err(Failure::new(
            StatusCode::MISDIRECTED_REQUEST,
            Code::Denied,
            "this is not the place you asked for",
            "the Host header does not name this daemon's loopback address and port",
            "ask 127.0.0.1, [::1] or localhost, with the port in control.addr",
        ));
    }
    let foreign = req.headers().contains_key(ORIGIN)
        && !only(req.headers(), ORIGIN).is_some_and(|origin| context.hosts.has_origin(origin));
    if foreign {
        let why = "the request comes from a web page of another origin";
        return Err(denied(StatusCode::FORBIDDEN, why));
    }
    if OPEN.contains(&req.path()) || page::is_page(req.method(), req.path()) {
        return Ok(Credentials::default());
    }
    let begins = req.path() == SESSION && req.method() == Method::POST;
    let token = only(req.headers(), AUTHORIZATION).and_then(bearer);
    let port = context.addr.port();
    let session = match save::follows_link(req.method(), req.path()) {
        true => context.sessions.by_cookie(req.request(), port),
        false => context.sessions.shown(req.request(), port),
    };
    let shown = Credentials {
        token: token.is_some_and(|token| context.facts.token.fits(token.as_bytes())),
        session,
    };
    if !begins && !shown.token && shown.session.is_none() {
        let why = "the request carries no token of this daemon";
        return Err(denied(StatusCode::UNAUTHORIZED, why));
    }
    if context.drain.has_begun() {
        return Err(Failure::stopping());
    }
    let length = only(req.headers(), CONTENT_LENGTH).and_then(|l| l.parse::<u64>().ok());
    let limit = if req.path() == LETTERS { LETTER_BODY_BYTES_MAX } else { BODY_BYTES_MAX };
    if length.is_some_and(|bytes| bytes > limit as u64) {
        return Err(Failure::body(&actix_web::error::JsonPayloadError::Overflow { limit }));
    }
    Ok(shown)
}

/// The token in `Bearer TOKEN`. The scheme is case-insensitive (RFC 9110, 11.1).
fn bearer(header: &str) -> Option<&str> {
    let (scheme, token) = header.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token)
}

fn denied(status: StatusCode, why: &str) -> Failure {
    let remedy = "send Authorization: Bearer with the content of control.token";
    Failure::new(status, Code::Denied, "not allowed", why, remedy)
}
