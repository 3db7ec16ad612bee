//! Checks every request before its route is looked up.

use std::time::Duration;

use actix_web::body::BoxBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{
    AUTHORIZATION, CONTENT_LENGTH, HOST, HeaderName, HeaderValue, ORIGIN,
};
use actix_web::http::{ConnectionType, Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{Error, HttpMessage, HttpResponse, ResponseError, web};
use kith_mesh::NodeId;
use kith_store::unix_ms;
use kith_text::program::KITH;

use crate::base::access::{Authority, Credentials, grant_of, only};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure, set_security_headers};
use crate::base::proof::{self, CHALLENGE_HEADER, PROOF_HEADER};
use crate::base::state::sessions::{PAGE_HEADER, RUN_HEADER, SESSION, cookies};
use crate::files::save;
use crate::routes::limits_of;
use crate::ui::page;
use crate::ui::remote_ui::{self, proxy};
use crate::ui::session::cookie_name;

/// Maximum time from the header of a request to its answer, unless its operation is patient.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a request through the mesh, whose body may arrive over a slow link.
const REMOTE_REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// The API paths that need no token. `POST` to [`SESSION`], which begins a browser session, needs none either.
const OPEN: [&str; 2] = ["/healthz", "/readyz"];

/// Which node answers a request that passed the checks.
enum Admitted {
    Here(Credentials),
    /// The node with this host name checks the credentials.
    Remote(NodeId, String),
    /// A command has sent a challenge, and gets this proof.
    Proof(String),
}

/// Admits or refuses a request, limits its duration, and sets the common headers.
pub async fn guard(
    context: web::Data<ApiContext>,
    req: ServiceRequest,
    next: Next<BoxBody>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let limits = limits_of(req.method(), req.path());
    let shown = match admit(&context, &req, limits.body_max) {
        Ok(Admitted::Here(shown)) => shown,
        Ok(Admitted::Proof(proof)) => {
            let response = HttpResponse::NoContent().insert_header((PROOF_HEADER, proof)).finish();
            return Ok(req.into_response(response));
        }
        Ok(Admitted::Remote(node, host)) => {
            let (request, payload) = req.into_parts();
            let mut response = proxy::forward(&context, node, host, &request, payload).await;
            set_security_headers(response.headers_mut());
            response.head_mut().set_connection_type(ConnectionType::Close);
            return Ok(ServiceResponse::new(request, response));
        }
        Err(failure) => {
            log::debug!("refused {} {}: {failure}", req.method(), req.path());
            let mut refused = failure.error_response();
            if refused.status() == StatusCode::UNAUTHORIZED {
                let run = HeaderValue::try_from(context.sessions.scope(req.request()).run)?;
                refused.headers_mut().insert(HeaderName::from_static(RUN_HEADER), run);
            }
            refused.head_mut().set_connection_type(ConnectionType::Close);
            return Ok(req.into_response(refused));
        }
    };
    let stranger = !shown.token && shown.session.is_none();
    req.extensions_mut().insert(shown);
    let mut response = if limits.is_uninterrupted {
        // The server drops this future with the connection, but not a task of its own.
        actix_web::rt::spawn(next.call(req)).await.map_err(|_| Failure::stopping())??
    } else if limits.is_patient {
        next.call(req).await?
    } else {
        let remote = grant_of(req.request()).is_some();
        let timeout = if remote { REMOTE_REQUEST_TIMEOUT } else { REQUEST_TIMEOUT };
        let answer = actix_web::rt::time::timeout(timeout, next.call(req)).await;
        answer.map_err(|_| Failure::slow(timeout))??
    };
    set_security_headers(response.headers_mut());
    // Unauthenticated clients must not occupy connections.
    if stranger {
        response.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    Ok(response)
}

/// Checks the host and origin of a request, and then the rest if it is for this node.
fn admit(context: &ApiContext, req: &ServiceRequest, body_max: usize) -> Result<Admitted, Failure> {
    let host = only(req.headers(), HOST).and_then(Authority::parse).ok_or_else(misdirected)?;
    let remote = if context.hosts.has_host(&host) {
        None
    } else {
        remote_ui::local_only(req.request())?;
        Some(context.sessions.node_at(&host.name).ok_or_else(misdirected)?)
    };
    let foreign = req.headers().contains_key(ORIGIN)
        && !only(req.headers(), ORIGIN).is_some_and(|page| context.hosts.has_origin(page, &host));
    if foreign {
        let why = "the request comes from a web page of another origin";
        return Err(denied(StatusCode::FORBIDDEN, why).trying("send no Origin header"));
    }
    match remote {
        Some(_) if context.drain.has_begun() => Err(Failure::stopping()),
        Some(node) => Ok(Admitted::Remote(node, host.name)),
        None if req.headers().contains_key(CHALLENGE_HEADER) => {
            let refused = || denied(StatusCode::UNAUTHORIZED, "the challenge is not valid");
            prove(context, req).map(Admitted::Proof).ok_or_else(refused)
        }
        None => admit_here(context, req, body_max).map(Admitted::Here),
    }
}

/// The answer to a valid challenge. A connection through the mesh has no address, and gets none.
fn prove(context: &ApiContext, req: &ServiceRequest) -> Option<String> {
    let ends = proof::ends(req.peer_addr()?, context.addr);
    context.facts.token.prove(only(req.headers(), CHALLENGE_HEADER)?, &ends)
}

/// Checks the credentials and length of a request, and whether the daemon is shutting down. Returns the credentials, or
/// the first error.
fn admit_here(
    context: &ApiContext,
    req: &ServiceRequest,
    limit: usize,
) -> Result<Credentials, Failure> {
    let local = grant_of(req.request()).is_none();
    if (local && OPEN.contains(&req.path())) || page::is_page(req.method(), req.path()) {
        return Ok(Credentials::default());
    }
    if req.method() == Method::CONNECT {
        remote_ui::local_only(req.request())?;
    }
    let begins = (req.path() == SESSION && req.method() == Method::POST)
        || remote_ui::is_link_request(req.request());
    let token = only(req.headers(), AUTHORIZATION).and_then(bearer).filter(|_| local);
    let shown = Credentials {
        token: token.is_some_and(|token| context.facts.token.fits(token.as_bytes())),
        session: session(context, req),
    };
    if !begins && !shown.token && shown.session.is_none() {
        let why = "the request has no valid token or session";
        return Err(denied(StatusCode::UNAUTHORIZED, why));
    }
    if context.drain.has_begun() {
        return Err(Failure::stopping());
    }
    let length = only(req.headers(), CONTENT_LENGTH).and_then(|l| l.parse::<u64>().ok());
    if length.is_some_and(|bytes| bytes > limit as u64) {
        return Err(Failure::body(&actix_web::error::JsonPayloadError::Overflow { limit }));
    }
    Ok(shown)
}

/// The cookie of the request's session, if it has a valid one.
fn session(context: &ApiContext, req: &ServiceRequest) -> Option<String> {
    let page = if save::follows_link(req.method(), req.path(), req.query_string()) {
        None
    } else {
        Some(only(req.headers(), PAGE_HEADER)?)
    };
    let request = req.request();
    let mut shown = cookies(request, &cookie_name(context, request)).into_iter();
    let scope = context.sessions.scope(request);
    shown.find(|cookie| context.sessions.knows(cookie, page, &scope, unix_ms()))
}

fn misdirected() -> Failure {
    Failure::new(
        StatusCode::MISDIRECTED_REQUEST,
        Code::Denied,
        "unknown host name",
        "the Host header names neither the loopback address nor a remote web UI",
        format!("use 127.0.0.1, [::1] or localhost, or get a new link with {KITH} open"),
    )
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
