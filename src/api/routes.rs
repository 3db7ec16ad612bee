//! The table of all routes.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use actix_web::http::Method;
use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::{HttpResponse, ResponseError, Route, web};

use crate::base::bodies;
use crate::base::failure::Failure;
use crate::base::operation::{Group, Operation};

/// Path parameters that match the rest of the path including slashes, because labels may contain slashes.
const TAILS: [&str; 1] = ["who"];

/// Serves and exports the operations of these modules.
macro_rules! modules {
    ($($($module:ident)::+),*) => {
        /// All routes.
        pub(super) fn all() -> Vec<Group> {
            vec![$(crate::$($module)::+::routes()),*]
        }

        /// One function for each operation, which makes its request.
        pub mod op {
            $(pub use crate::$($module)::+::op::*;)*
        }
    };
}

modules! {
    devices::commands, devices::query, devices::read, devices::tags,
    events,
    files::browse, files::deliveries, files::pieces, files::save, files::send, files::spool,
    files::tickets, files::uploads,
    folders::comparison, folders::conflicts, folders::content, folders::control, folders::copies,
    folders::discarding, folders::disks, folders::explanation, folders::files, folders::freeing,
    folders::history, folders::hosting, folders::ignore, folders::leftovers, folders::list,
    folders::listing, folders::matching, folders::membership, folders::offering, folders::offers,
    folders::options, folders::past, folders::preview, folders::replicas, folders::resolving,
    folders::roster, folders::selection, folders::sharing, folders::wait,
    forwards,
    health::routes,
    hooks,
    members, members::invitation, members::invitations,
    messages::conversations, messages::routes,
    metrics,
    openapi,
    settings, settings::restart,
    ui::remote_ui, ui::session
}

/// The limits of a request, before it is routed. Paths with parameters, and unknown ones, have the usual limits.
pub(super) fn limits_of(method: &Method, path: &str) -> Operation {
    static ALL: LazyLock<Vec<Operation>> = LazyLock::new(|| {
        all().into_iter().flat_map(|group| group.served).map(|(operation, _)| operation).collect()
    });
    let is_asked = |known: &&Operation| {
        known.path == path && known.method.eq_ignore_ascii_case(method.as_str())
    };
    ALL.iter().find(is_asked).copied().unwrap_or(Operation::new("", ""))
}

/// Registers all routes. The answer to a wrong method lists the allowed methods.
pub(super) fn serve(config: &mut web::ServiceConfig) {
    let mut paths: BTreeMap<&str, Vec<(Operation, Route)>> = BTreeMap::new();
    for served in all().into_iter().flat_map(|group| group.served) {
        paths.entry(served.0.path).or_default().push(served);
    }
    for (path, mut routes) in paths {
        routes.sort_by_key(|(operation, _)| operation.method);
        let methods = Vec::from_iter(routes.iter().map(|(operation, _)| operation.method));
        let allowed = methods.join(", ").to_ascii_uppercase();
        let wrong = move || std::future::ready(wrong_method(&allowed));
        let body_max = routes.iter().map(|(operation, _)| operation.body_max).max().unwrap_or(0);
        let resource = web::resource(pattern(path)).default_service(web::to(wrong));
        let resource = resource.app_data(bodies::bodies(body_max));
        config.service(
            routes.into_iter().fold(resource, |resource, (_, route)| resource.route(route)),
        );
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
