//! `GET /api/openapi.json`: the documentation of all routes, for client generators.

#[cfg(test)]
pub(crate) mod document;

use actix_web::HttpResponse;

use crate::base::operation::operations;

/// The committed document. A test writes it, because building it at runtime would take megabytes of memory.
const DOCUMENT: &str = include_str!("../../web/openapi.json");

operations! {
    /// Returns this OpenAPI document
    openapi: get "/api/openapi.json";
        [tag = "see"] 200 "OpenAPI 3.1" [body = serde_json::Value];
}

async fn openapi() -> HttpResponse {
    HttpResponse::Ok().content_type("application/json").body(DOCUMENT)
}
