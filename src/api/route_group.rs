//! Groups the handlers of one file with their documentation, so that no handler lacks documentation.
//!
//! Each file annotates its handlers with `#[utoipa::path(…)]` and lists them once: `routes![status,
//! peers];`. Method and path come from the annotation.

use actix_web::Route;
use actix_web::http::Method;
use utoipa::openapi::path::HttpMethod;

/// Defines `routes()`, the group of documented handlers of a file.
macro_rules! routes {
    ($($handler:ident),* $(,)?) => {
        #[cfg(test)]
        #[derive(utoipa::OpenApi)]
        #[openapi(paths($($handler),*))]
        struct Documented;

        /// The handlers of this file with their documentation.
        pub(in crate::api) fn routes() -> $crate::api::route_group::Group {
            $crate::api::route_group::Group {
                served: vec![$(pastey::paste! {
                    $crate::api::route_group::ServedRoute::new::<[<__path_ $handler>]>(
                        actix_web::Route::new().to($handler),
                    )
                }),*],
                #[cfg(test)]
                documented: <Documented as utoipa::OpenApi>::openapi(),
            }
        }
    };
}
pub(super) use routes;

/// A route that is ready to be served.
pub(super) struct ServedRoute {
    /// The path as documented.
    pub path: String,
    pub method: Method,
    pub route: Route,
    /// Limit for the body if it is not the default.
    pub body_max: Option<usize>,
}

/// The routes that one module serves.
pub(super) struct Group {
    pub served: Vec<ServedRoute>,
    #[cfg(test)]
    pub documented: utoipa::openapi::OpenApi,
}

impl ServedRoute {
    /// Makes a route from its handler. `P` is the type that `#[utoipa::path(…)]` generates for the handler.
    pub fn new<P: utoipa::Path>(route: Route) -> ServedRoute {
        let method = match P::methods().first() {
            Some(HttpMethod::Post) => Method::POST,
            Some(HttpMethod::Put) => Method::PUT,
            Some(HttpMethod::Delete) => Method::DELETE,
            Some(HttpMethod::Patch) => Method::PATCH,
            Some(HttpMethod::Head) => Method::HEAD,
            Some(HttpMethod::Options) => Method::OPTIONS,
            Some(HttpMethod::Trace) => Method::TRACE,
            Some(HttpMethod::Get) | None => Method::GET,
        };
        let route = route.method(method.clone());
        ServedRoute { path: P::path(), method, route, body_max: None }
    }
}

impl Group {
    /// Sets the limit for bodies at a path.
    pub fn body_max(mut self, path: &str, bytes: usize) -> Group {
        for served in self.served.iter_mut().filter(|served| served.path == path) {
            served.body_max = Some(bytes);
        }
        self
    }
}
