//! The limits of request bodies, and the errors for requests that cannot be read.

use actix_web::web;

use super::failure::Failure;

/// Maximum length of a body in bytes, unless its operation declares another.
pub const BODY_BYTES_MAX: usize = 1 << 20;
/// The same for a request with many paths. A command line is shorter.
pub(crate) const PATHS_BODY_BYTES_MAX: usize = 4 << 20;
/// Maximum length of the body of `POST letters` in bytes: 1 MiB of text grows by a third in base64, and the other
/// fields need some room.
pub const LETTER_BODY_BYTES_MAX: usize = (1 << 20) * 4 / 3 + 8 * 1024;

pub(crate) fn bodies(bytes_max: usize) -> web::JsonConfig {
    web::JsonConfig::default()
        .limit(bytes_max)
        .error_handler(|error, _| Failure::body(&error).into())
}

/// Configures the limits and errors for raw bodies, queries and paths.
pub(crate) fn extractors(config: &mut web::ServiceConfig) {
    let query = web::QueryConfig::default().error_handler(|error, _| {
        Failure::usage(error.to_string(), "correct the query string").into()
    });
    let path = web::PathConfig::default()
        .error_handler(|error, _| Failure::usage(error.to_string(), "correct the path").into());
    let raw = web::PayloadConfig::new(BODY_BYTES_MAX);
    config.app_data(query).app_data(path).app_data(raw);
}
