//! The routes that begin and end sessions of browsers.

use actix_web::cookie::time::Duration;
use actix_web::cookie::{Cookie, SameSite};
use actix_web::http::StatusCode;
use actix_web::http::header::HOST;
use actix_web::{HttpRequest, HttpResponse, web};
use kith_actors::messages::Refused;
use kith_mesh::NodeId;
use kith_store::unix_ms;
use kith_text::program::KITH;

use super::remote_ui::{is_link_request, local_only};
use super::shapes::{AskSession, Session, SessionLink};
use crate::base::access::{Authority, grant_of, only};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::operation::operations;
use crate::base::shapes::{HexId, Shaped};
use crate::base::state::sessions::{KEY_LIFE, SESSION_LIFE, SignIn, cookies};

operations! {
    /// Creates a sign-in link for the web UI
    session_link: post "/api/v1/session/link" -> SessionLink;
        [tag = "page"] 200 "the link";
    /// Signs in with the key of a link
    ///
    /// Needs no token. The key is the text after the `#` of the link, and works once. The response
    /// sets a cookie and contains the page key. Every later request must send both. The session
    /// lasts 30 days. After a restart, it needs a new page key: see `seed`.
    begin_session: post "/api/v1/session" (AskSession) -> Session;
        [tag = "page", security(())] 200 "the session";
    /// Signs out of the session whose cookie the request sends
    ///
    /// This also ends the sessions on other nodes that were opened through this one.
    end_session: delete "/api/v1/session";
        [tag = "page"] 204 "the session and its streams have ended";
}

async fn session_link(context: web::Data<ApiContext>, request: HttpRequest) -> Answer<SessionLink> {
    if !is_link_request(&request) {
        local_only(&request)?;
    }
    let key = context.sessions.key(&context.sessions.scope(&request), unix_ms())?;
    let url = format!("http://{}/#{key}", context.addr);
    answer(SessionLink { url, expires_s: KEY_LIFE.as_secs() })
}

async fn begin_session(
    context: web::Data<ApiContext>,
    request: HttpRequest,
    ask: web::Json<AskSession>,
) -> Result<HttpResponse, Failure> {
    let begun = context.sessions.begin(&ask.key, &context.sessions.scope(&request), unix_ms())?;
    let Some(SignIn { cookie, seed, page_key }) = begun else {
        return Err(Failure::new(
            StatusCode::UNAUTHORIZED,
            Code::Denied,
            "cannot sign in",
            "this link was already used, is older than ten minutes, or kith has restarted",
            format!("{KITH} open prints a new one"),
        ));
    };
    if let Some(grant) = grant_of(&request) {
        log::info!("{} signed in to the web UI through the mesh", grant.node.short());
    }
    save_or_warn(&context).await;
    let cookie = session_cookie(cookie_name(&context, &request), cookie);
    let facts = &context.facts;
    let session = Session { page_key, seed, id: HexId(facts.id), label: facts.label.clone() };
    Ok(HttpResponse::Ok().cookie(cookie).json(Shaped::new(session)))
}

async fn end_session(
    context: web::Data<ApiContext>,
    request: HttpRequest,
) -> Result<HttpResponse, Failure> {
    for cookie in cookies(&request, &cookie_name(&context, &request)) {
        context.sessions.end(&cookie);
    }
    save(&context).await.map_err(|error| {
        let why = format!("the session will be valid again after a restart: {error}");
        Failure::refused("cannot save the sign-out", Refused { why })
    })?;
    Ok(HttpResponse::NoContent().finish())
}

async fn save(context: &web::Data<ApiContext>) -> std::io::Result<()> {
    let context = context.clone();
    on_disk(move || context.sessions.save().map_err(std::io::Error::other)).await
}

/// Saves the sessions. Signing in must also work on a disk that accepts no writes.
pub(crate) async fn save_or_warn(context: &web::Data<ApiContext>) {
    if let Err(error) = save(context).await {
        log::warn!("cannot save web UI sign-ins: {error}");
    }
}

/// The name of the session cookie. Cookies ignore the port, so the name contains the port that the browser uses, which
/// differs from the control port behind `ssh -L`.
pub(crate) fn cookie_name(context: &ApiContext, request: &HttpRequest) -> String {
    if grant_of(request).is_some() {
        return remote_cookie_name(context.facts.id);
    }
    let host = only(request.headers(), HOST).and_then(Authority::parse);
    format!("kith-{}", host.map_or(context.addr.port(), |host| host.port))
}

/// The name of the cookie of a node that is opened through the mesh.
pub(crate) fn remote_cookie_name(node: NodeId) -> String {
    format!("kith-{}", node.short())
}

pub(crate) fn session_cookie(name: String, value: String) -> Cookie<'static> {
    Cookie::build(name, value)
        .path("/api/")
        .http_only(true)
        .same_site(SameSite::Strict)
        .max_age(Duration::try_from(SESSION_LIFE).unwrap_or(Duration::MAX))
        .finish()
}
