//! Requests to the API of a daemon.

use std::fs;
use std::path::Path;

use serde_json::Value;
use ureq::Body;
use ureq::http::{Request, Response};

use super::LONG;

/// Sends a request such as `GET /metrics` to the daemon of a state directory. A refusal is an
/// answer, and no error.
pub fn request(
    state: &Path,
    line: &str,
    body: Option<&Value>,
) -> Result<Response<Body>, ureq::Error> {
    let read = |name| fs::read_to_string(state.join(name));
    let (method, route) = line.split_once(' ').expect("a method and a route");
    let request = Request::builder()
        .method(method)
        .uri(format!("http://{}{route}", read("control.addr")?.trim()))
        .header("authorization", format!("Bearer {}", read("control.token")?.trim()));
    let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
    let agent = config.timeout_global(Some(LONG)).build().new_agent();
    match body {
        Some(body) => {
            agent.run(request.header("content-type", "application/json").body(body.to_string())?)
        }
        None => agent.run(request.body(())?),
    }
}

/// The body of the answer to a GET request, which must not be refused.
pub fn get(state: &Path, route: &str) -> Result<Body, ureq::Error> {
    let answer = request(state, &format!("GET {route}"), None)?;
    match answer.status().is_success() {
        true => Ok(answer.into_body()),
        false => Err(ureq::Error::StatusCode(answer.status().as_u16())),
    }
}
