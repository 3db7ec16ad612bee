//! Tests of all routes and rules, with a fake actor that answers all messages.

mod bounds;
mod deliveries;
mod documented;
mod events;
mod files;
mod folders;
mod hooks;
mod letters;
mod letters_came;
mod local_files;
mod members;
mod replicas;
mod routes;
mod rules;
mod session;
mod shapes;

use std::sync::Arc;
use std::time::Instant;

use actix::{Actor, Context as ActorContext, Handler};
use actix_web::dev::{Service, ServiceResponse};
use actix_web::http::{Method, StatusCode};
use actix_web::test::{TestRequest, init_service, read_body, try_call_service};
use actix_web::{Error, web};
use kith_actors::messages::*;
use serde_json::Value;
use tokio::sync::watch;

use super::base::state::streams::StreamSlots;
use super::samples::{self, id, view};
pub use super::testing::*;
use super::{Drain, Services};
use crate::base::access::AllowedHosts;
use crate::base::context::ApiContext;
use crate::base::state::sessions::Sessions;
use crate::http::server::app;

pub fn context(services: Services, drain: &Drain) -> web::Data<ApiContext> {
    context_of(&Fake::default(), services, drain)
}

pub fn context_of(fake: &Fake, services: Services, drain: &Drain) -> web::Data<ApiContext> {
    web::Data::new(ApiContext {
        services,
        facts: facts(),
        view: fake.view.subscribe(),
        pieces: fake.pieces.subscribe(),
        mail: fake.mail.view.subscribe(),
        places: StreamSlots::default(),
        hosts: AllowedHosts::of(([127, 0, 0, 1], 7777).into()),
        addr: ([127, 0, 0, 1], 7777).into(),
        sessions: Sessions::default(),
        links: Default::default(),
        tickets: Default::default(),
        uploads: Default::default(),
        tidies: Default::default(),
        drain: drain.clone(),
        requests: Default::default(),
    })
}

/// A valid request.
pub fn request(method: Method, path: &str) -> TestRequest {
    TestRequest::with_uri(path)
        .method(method)
        .insert_header(("host", "127.0.0.1:7777"))
        .insert_header(("authorization", format!("Bearer {TOKEN}")))
}

/// Sends a request to a new API with this fake. Returns status and answer.
pub async fn send(fake: &Fake, request: TestRequest) -> (StatusCode, String) {
    let drain = Drain::default();
    let app = init_service(app(context_of(fake, services(fake), &drain))).await;
    call(&app, request.to_request()).await
}

pub async fn call<Q>(
    app: &impl Service<Q, Response = ServiceResponse, Error = Error>,
    request: Q,
) -> (StatusCode, String) {
    let answer = try_call_service(app, request).await;
    let response = answer.expect("answered, not failed");
    assert_eq!(response.headers().get("x-content-type-options").unwrap(), "nosniff");
    assert!(!response.headers().contains_key("access-control-allow-origin"));
    let status = response.status();
    (status, String::from_utf8(read_body(response).await.to_vec()).unwrap())
}

pub async fn get(fake: &Fake, path: &str) -> (StatusCode, Value) {
    let (status, body) = send(fake, request(Method::GET, path)).await;
    (status, serde_json::from_str(&body).unwrap_or(Value::String(body)))
}

pub async fn post(fake: &Fake, path: &str, body: Value) -> (StatusCode, Value) {
    let (status, body) = send(fake, request(Method::POST, path).set_json(body)).await;
    (status, serde_json::from_str(&body).unwrap_or(Value::String(body)))
}
