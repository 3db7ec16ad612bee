//! The table of all routes.

use std::collections::BTreeMap;

use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::{HttpResponse, ResponseError, web};

use super::bodies::{self, LETTER_BODY_BYTES_MAX};
use super::failure::Failure;
use super::route_group::{Group, ServedRoute};
use super::{
    browse, commands, conversations, deliveries, events, folders, forwards, hooks, invitation,
    leftovers, letters, members, metrics, openapi, pieces, read, remote_ui, save, session,
    settings, tickets, uploads,
};

/// Path parameters that match the rest of the path including slashes, because labels may contain slashes.
const TAILS: [&str; 1] = ["who"];

/// All routes.
pub(super) fn all() -> Vec<Group> {
    let mut groups = vec![
        read::routes(),
        invitation::routes(),
        members::routes(),
        members::invitations::routes(),
        commands::routes(),
        forwards::routes(),
        leftovers::routes(),
        browse::routes(),
        save::routes(),
        uploads::routes(),
        settings::routes(),
        pieces::routes(),
        deliveries::routes(),
        tickets::routes().body_max("/api/v1/tickets/parse", tickets::BODY_BYTES_MAX),
        letters::routes().body_max("/api/v1/letters", LETTER_BODY_BYTES_MAX),
        conversations::routes(),
        events::routes(),
        hooks::routes(),
        remote_ui::routes(),
        metrics::routes(),
        openapi::routes(),
        session::routes(),
    ];
    groups.extend(folders::routes());
    groups
}

/// Registers all routes. The answer to a wrong method lists the allowed methods.
pub(super) fn serve(config: &mut web::ServiceConfig) {
    let mut paths: BTreeMap<String, Vec<ServedRoute>> = BTreeMap::new();
    for served in all().into_iter().flat_map(|group| group.served) {
        paths.entry(served.path.clone()).or_default().push(served);
    }
    for (path, routes) in paths {
        let mut methods: Vec<&str> = routes.iter().map(|served| served.method.as_str()).collect();
        methods.sort_unstable();
        let allowed = methods.join(", ");
        let wrong = move || std::future::ready(wrong_method(&allowed));
        let mut resource = web::resource(pattern(&path)).default_service(web::to(wrong));
        for ServedRoute { route, body_max, .. } in routes {
            if let Some(bytes) = body_max {
                resource = resource.app_data(bodies::bodies(bytes));
            }
            resource = resource.route(route);
        }
        config.service(resource);
    }
}

/// Converts a documented path to a pattern of actix.
pub(super) fn pattern(path: &str) -> String {
    let mut pattern = path.to_owned();
    for tail in TAILS {
        if let Some(begin) = pattern.strip_suffix(&format!("{{{tail}}}")) {
            pattern = format!("{begin}{{{tail}:.+}}");
        }
    }
    pattern
}

fn wrong_method(allowed: &str) -> HttpResponse {
    let mut response = Failure::method(allowed).error_response();
    if let Ok(value) = HeaderValue::from_str(allowed) {
        response.headers_mut().insert(ALLOW, value);
    }
    response
}
