//! Makes `web/openapi.json` from the declarations of all operations.

use actix_web::http::Method;
use utoipa::openapi::path::{Operation, PathItem};
use utoipa::openapi::security::{
    ApiKey, ApiKeyValue, HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme,
};
use utoipa::openapi::tag::TagBuilder;
use utoipa::openapi::{
    Components, ContentBuilder, InfoBuilder, License, OpenApi, Ref, RefOr, Response,
    ResponseBuilder, ServerBuilder,
};

use super::super::routes::all;
use super::super::shapes::{
    CameEvent, DeletedEvent, FolderEvent, Gone, LogLine, Missed, OutboxEvent, Whole,
};
use crate::base::failure::Refusal;
use crate::base::state::sessions::PAGE_HEADER;

const ABOUT: &str = "The control API of one kith daemon, served on loopback only. The address and token are in `control.addr` \
     and `control.token` in the state directory. Every JSON response has `\"schema\": 1`; fields may be \
     added, none is renamed. Times are Unix milliseconds, and ids are hexadecimal. Text from other nodes \
     (labels, names, messages, reasons) is untrusted: escape it before you display it.";

/// The name of the session cookie. `PORT` stands for the port of the API.
const COOKIE: &str = "kith-PORT";

/// Groups of routes in display order.
const TAGS: [(&str, &str); 6] = [
    ("health", "Liveness and readiness; no token needed"),
    ("see", "Reading the daemon's state"),
    ("steer", "Controlling the daemon"),
    ("files", "Sharing and downloading files"),
    ("letters", "Sending and reading messages"),
    ("page", "Browser sign-in"),
];

/// Errors that any route may return: status, name, condition.
const REFUSALS: [(&str, &str, &str); 8] = [
    ("400", "BadRequest", "The path, the query or the body is invalid."),
    ("401", "Unauthorized", "The request has no valid token."),
    ("403", "Forbidden", "The request comes from a web page of another origin."),
    ("405", "MethodNotAllowed", "Method not allowed: see the Allow header."),
    (
        "413",
        "TooLarge",
        "The body is too large: the limit is 1 MiB, a third more for a message, and 4 MiB for tickets/parse.",
    ),
    ("415", "NotJson", "The content type is not application/json."),
    (
        "421",
        "Misdirected",
        "The Host header names neither the loopback address nor a remote web UI.",
    ),
    ("503", "Unavailable", "Timed out, not ready, shutting down, or too many event streams."),
];

/// Schemas that no route returns directly: errors, and the events of the stream.
#[derive(utoipa::OpenApi)]
#[openapi(components(schemas(
    Refusal,
    CameEvent,
    DeletedEvent,
    FolderEvent,
    Gone,
    LogLine,
    Missed,
    OutboxEvent,
    Whole
)))]
struct Shapes;

/// Makes the OpenAPI document: the documentation of all routes, with the common errors, schemas and credentials.
pub(crate) fn document() -> OpenApi {
    let mut document = documented().merge_from(<Shapes as utoipa::OpenApi>::openapi());
    document.info = InfoBuilder::new()
        .title("kith")
        .version(env!("CARGO_PKG_VERSION"))
        .description(Some(ABOUT))
        .license(Some(License::new(env!("CARGO_PKG_LICENSE"))))
        .build();
    let tag = |(name, about)| TagBuilder::new().name(name).description(Some(about)).build();
    document.tags = Some(TAGS.map(tag).to_vec());
    let here = ServerBuilder::new().url("/").description(Some("this daemon")).build();
    document.servers = Some(vec![here]);
    secure(&mut document);
    refuse(&mut document);
    document
}

fn documented() -> OpenApi {
    let mut groups = all().into_iter().map(|group| group.documented);
    let first = groups.next().unwrap_or_default();
    groups.fold(first, OpenApi::merge_from)
}

pub(crate) fn operations(item: &PathItem) -> impl Iterator<Item = (Method, &Operation)> {
    let all = [
        (Method::GET, &item.get),
        (Method::POST, &item.post),
        (Method::PUT, &item.put),
        (Method::DELETE, &item.delete),
        (Method::PATCH, &item.patch),
        (Method::HEAD, &item.head),
        (Method::OPTIONS, &item.options),
        (Method::TRACE, &item.trace),
    ];
    all.into_iter().filter_map(|(method, operation)| Some((method, operation.as_ref()?)))
}

fn operations_mut(item: &mut PathItem) -> impl Iterator<Item = &mut Operation> {
    let PathItem { get, post, put, delete, patch, head, options, trace, .. } = item;
    [get, post, put, delete, patch, head, options, trace].into_iter().flatten()
}

/// Adds the credentials. A program sends the token. A page sends a cookie and the page key, which other pages on this
/// machine cannot read.
fn secure(document: &mut OpenApi) {
    let key = |name: &str, about: &str| ApiKeyValue::with_description(name, about);
    let bearer = HttpBuilder::new()
        .scheme(HttpAuthScheme::Bearer)
        .description(Some("the content of control.token in the state directory"))
        .build();
    let cookie = key(COOKIE, "set by POST /api/v1/session");
    let page = key(PAGE_HEADER, "page_key in the response to POST /api/v1/session");
    let components = document.components.get_or_insert_default();
    components.add_security_scheme("token", SecurityScheme::Http(bearer));
    components.add_security_scheme("cookie", SecurityScheme::ApiKey(ApiKey::Cookie(cookie)));
    components.add_security_scheme("page", SecurityScheme::ApiKey(ApiKey::Header(page)));
    let none: [&str; 0] = [];
    let by_page = SecurityRequirement::default().add("cookie", none).add("page", none);
    document.security = Some(vec![SecurityRequirement::new("token", none), by_page]);
}

/// Gives all errors their body, and adds the common ones to every route that does not document its own.
fn refuse(document: &mut OpenApi) {
    let body = || ContentBuilder::new().schema(Some(Ref::from_schema_name("Refusal"))).build();
    let components: &mut Components = document.components.get_or_insert_default();
    for (_, name, when) in REFUSALS {
        let response = ResponseBuilder::new().description(when);
        let response: Response = response.content("application/json", body()).build();
        components.responses.insert(name.into(), RefOr::T(response));
    }
    for operation in document.paths.paths.values_mut().flat_map(operations_mut) {
        let responses = &mut operation.responses.responses;
        for (status, response) in responses.iter_mut() {
            if let (RefOr::T(response), true) = (response, status.as_str() >= "400") {
                response.content.insert("application/json".into(), body().into());
            }
        }
        for (status, name, _) in REFUSALS {
            let refusal = || RefOr::Ref(Ref::from_response_name(name));
            responses.entry(status.into()).or_insert_with(refusal);
        }
    }
}
