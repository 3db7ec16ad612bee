//! Passes a browser's requests on to the web UI of another node.
//!
//! That node is not trusted with anything of this machine. Only listed headers pass in either direction, the only
//! cookie is that node's own, and this daemon's content security policy applies whatever the node sends.

use actix_web::body::SizedStream;
use actix_web::cookie::Cookie;
use actix_web::dev::Payload;
use actix_web::http::header::CONTENT_SECURITY_POLICY;
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder, ResponseError, web};
use futures_util::{StreamExt, TryStreamExt};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Body, Frame};
use hyper::header::{COOKIE, SET_COOKIE};
use hyper::http::request::Builder;
use hyper::http::response::Parts;
use kith_mesh::NodeId;

use super::client::{self, RemoteError};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::state::sessions::{PAGE_HEADER, RUN_HEADER, cookies};
use crate::ui::page::POLICY;
use crate::ui::session::{remote_cookie_name, session_cookie};

const REQUEST_HEADERS: [&str; 6] =
    ["accept", "content-length", "content-type", "if-range", "range", PAGE_HEADER];
const RESPONSE_HEADERS: [&str; 9] = [
    "accept-ranges",
    "allow",
    "cache-control",
    "content-disposition",
    "content-range",
    "content-security-policy",
    "content-type",
    "etag",
    RUN_HEADER,
];

/// Answers a request for `host` with the response of another node.
pub(crate) async fn forward(
    context: &web::Data<ApiContext>,
    node: NodeId,
    host: String,
    request: &HttpRequest,
    payload: Payload,
) -> HttpResponse {
    // A service worker could answer requests itself, without the content security policy.
    if request.method() == Method::CONNECT || request.headers().contains_key("service-worker") {
        let why = "the remote web UI supports neither tunnels nor service workers";
        return Failure::usage(why, "").error_response();
    }
    let body = StreamBody::new(payload.map_ok(Frame::data).map_err(|error| error.to_string()));
    let response = match client::send(context, node, &host, outgoing(request, node), body).await {
        Ok(response) => response,
        Err(error) => {
            // The web UI takes 401 as the end of its session, and retries after other errors.
            let status = match error {
                RemoteError::NotGranted => StatusCode::UNAUTHORIZED,
                _ => StatusCode::BAD_GATEWAY,
            };
            let failure = error.explain(context, node, status);
            if request.path() == "/" {
                return HttpResponse::build(status)
                    .content_type("text/plain; charset=utf-8")
                    .body(failure.in_words());
            }
            return failure.error_response();
        }
    };
    let (head, body) = response.into_parts();
    let mut response = incoming(&head, node);
    let length = body.size_hint().exact();
    // A sign-out on this device withdraws the host name.
    let context = context.clone();
    let is_open = move |_: &_| std::future::ready(context.sessions.node_at(&host).is_some());
    let body = body.into_data_stream().take_while(is_open);
    match length {
        Some(length) => response.body(SizedStream::new(length, body)),
        None => response.streaming(body),
    }
}

/// The head of the request that the other node gets.
fn outgoing(request: &HttpRequest, node: NodeId) -> Builder {
    let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
    let mut head = hyper::Request::builder().method(request.method().as_str()).uri(path);
    for name in REQUEST_HEADERS {
        if let Some(value) = request.headers().get(name) {
            head = head.header(name, value.as_bytes());
        }
    }
    let name = remote_cookie_name(node);
    let values = cookies(request, &name).into_iter().filter(|value| is_secret(value));
    let pairs: Vec<String> = values.map(|value| format!("{name}={value}")).collect();
    if pairs.is_empty() { head } else { head.header(COOKIE, pairs.join("; ")) }
}

/// The head of the response that the browser gets.
fn incoming(head: &Parts, node: NodeId) -> HttpResponseBuilder {
    let status = StatusCode::from_u16(head.status.as_u16()).ok();
    let status = status.filter(|status| !status.is_informational());
    let mut response = HttpResponse::build(status.unwrap_or(StatusCode::BAD_GATEWAY));
    for name in RESPONSE_HEADERS {
        if let Some(value) = head.headers.get(name) {
            response.insert_header((name, value.as_bytes()));
        }
    }
    // A browser enforces all policies of a response.
    response.append_header((CONTENT_SECURITY_POLICY, POLICY));
    response.insert_header(("cross-origin-opener-policy", "same-origin"));
    let name = remote_cookie_name(node);
    let set = head.headers.get_all(SET_COOKIE).into_iter();
    let mut set = set.filter_map(|value| Cookie::parse(value.to_str().ok()?).ok());
    if let Some(cookie) = set.find(|cookie| cookie.name() == name && is_secret(cookie.value())) {
        response.cookie(session_cookie(name, cookie.value().to_owned()));
    }
    response
}

fn is_secret(value: &str) -> bool {
    value.len() <= 128 && value.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

#[cfg(test)]
mod tests {
    use actix_web::test::TestRequest;

    use super::*;
    use crate::ui::remote_ui;

    const NAS: NodeId = NodeId([0xab; 32]);

    #[test]
    fn another_node_receives_no_credentials_but_its_own() {
        let request = TestRequest::post()
            .uri("/api/v1/session/link?a=b")
            .insert_header(("cookie", "kith-7777=local; kith-abababab=own; kith-cdcdcdcd=third"))
            .insert_header(("authorization", "Bearer token"))
            .insert_header((remote_ui::LINK_HEADER, "1"))
            .insert_header((PAGE_HEADER, "page"))
            .to_http_request();
        let sent = outgoing(&request, NAS).body(()).unwrap();
        assert_eq!(sent.uri(), "/api/v1/session/link?a=b");
        let headers = sent.headers().iter().map(|(name, value)| format!("{name}: {value:?}"));
        assert_eq!(
            headers.collect::<Vec<_>>(),
            ["x-kith-page: \"page\"", "cookie: \"kith-abababab=own\""]
        );
    }

    #[test]
    fn another_node_sets_only_its_own_cookie_and_cannot_loosen_the_policy() {
        let (head, ()) = hyper::Response::builder()
            .header("set-cookie", "kith-7777=forged")
            .header("set-cookie", "kith-abababab=own; Domain=localhost; Path=/")
            .header("content-security-policy", "default-src *")
            .header("access-control-allow-origin", "*")
            .header("clear-site-data", "\"cookies\"")
            .header("location", "http://127.0.0.1:7777/")
            .body(())
            .unwrap()
            .into_parts();
        let response = incoming(&head, NAS).finish();
        let values = |name| -> Vec<&str> {
            response.headers().get_all(name).map(|value| value.to_str().unwrap()).collect()
        };
        assert_eq!(
            values("set-cookie"),
            ["kith-abababab=own; HttpOnly; SameSite=Strict; Path=/api/; Max-Age=2592000"]
        );
        assert_eq!(values("content-security-policy"), ["default-src *", POLICY]);
        for name in ["access-control-allow-origin", "clear-site-data", "location"] {
            assert!(values(name).is_empty(), "{name}");
        }
    }
}
