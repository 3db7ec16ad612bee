//! The web page: static files in the binary, without secrets.
//!
//! `web/dist` is the built page. It is committed, so that the program can be built without Node.js.
//! `scripts/test.sh` checks that it matches its source in `web/src`.

use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, HeaderValue,
};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse};
use rust_embed::{EmbeddedFile, RustEmbed};

use crate::base::failure::{Code, Failure};

/// The content security policy: only resources of this server.
pub(crate) const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
                      media-src 'self'; font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'";
/// The cache policy of built files, whose names change with their content.
const FOR_EVER: &str = "public, max-age=31536000, immutable";

#[derive(RustEmbed)]
#[folder = "../../web/dist"]
struct Page;

/// The file at a path, and its media type.
fn find(path: &str) -> Option<(EmbeddedFile, &'static str)> {
    let name = match path.strip_prefix('/')? {
        "" => "index.html",
        name => name,
    };
    let (_, kind) = name.rsplit_once('.')?;
    let kind = match kind {
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "woff2" => "font/woff2",
        _ => return None,
    };
    Page::get(name).map(|file| (file, kind))
}

/// Whether the request is for a file of the page, which needs no token.
pub fn is_page(method: &Method, path: &str) -> bool {
    (method == Method::GET || method == Method::HEAD) && find(path).is_some()
}

/// Serves all paths outside the API: a file of the page, or 404.
pub(crate) async fn serve(request: HttpRequest) -> Result<HttpResponse, Failure> {
    let asked = is_page(request.method(), request.path()).then(|| find(request.path())).flatten();
    let Some((file, kind)) = asked else {
        let status = StatusCode::NOT_FOUND;
        let remedy = "everything is under /api/v1; /api/openapi.json lists it";
        return Err(Failure::new(
            status,
            Code::NotFound,
            "no such route",
            "the API has no such path",
            remedy,
        ));
    };
    let mut answer = HttpResponse::Ok();
    let mut set = |name: HeaderName, value| {
        answer.insert_header((name, HeaderValue::from_static(value)));
    };
    set(CONTENT_TYPE, kind);
    set(CONTENT_SECURITY_POLICY, POLICY);
    if request.path().starts_with("/assets/") {
        set(CACHE_CONTROL, FOR_EVER);
    }
    Ok(answer.body(file.data.into_owned()))
}
