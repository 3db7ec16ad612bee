//! The routes that serve the content of a file in a folder, from this device or from a member.

use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use actix_web::body::{BodySize, MessageBody, SizedStream};
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_SECURITY_POLICY, DispositionType};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder, web};
use data_encoding::HEXLOWER;
use futures_util::{StreamExt, stream};
use kith_actors::messages::{FindPath, FoundPath, ListFolder, ListingScope, Refused};
use kith_folders::browsing::listing::{ListQuery, Shape};
use kith_folders::entry::Content;
use kith_folders::sqlite::{JOURNAL, LOG, may_be_database};
use kith_store::local_files;
use kith_store::paths::{self, path_text};
use serde::{Deserialize, Serialize};

use super::control::AskAboutFolder;
use super::listing::list;
use super::reader::Reader;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::{absolute, expand_home};
use crate::base::operation::operations;
use crate::base::state::links::LinkTarget;
use crate::files::save::{disposition, ranged, read};

/// Even a file that is opened in a tab of its own has no origin, and runs nothing.
const SANDBOX: &str = "sandbox; default-src 'none'; frame-ancestors 'none'";

operations! {
    /// Makes a key with which a browser reads the files of a folder
    ///
    /// Pictures and videos are requested without a page key. The key expires an hour after its last use.
    folder_key: post "/api/v1/folders/key" (AskAboutFolder) -> FolderKey, patient;
        [tag = "files"] 200 "the key", 409 "the request was refused";
    /// Reads a file of a folder, from this device or from a member
    ///
    /// The header Range can request one range. All bytes are of one version, and those of members are verified. If the
    /// rest cannot be read, the connection ends before Content-Length is reached.
    folder_content: get "/api/v1/folders/content", patient;
        [tag = "files", params(ContentQuery)]
        200 "the file" [content_type = "application/octet-stream", body = Vec<u8>],
        206 "the requested range" [content_type = "application/octet-stream", body = Vec<u8>],
        404 "there is no such file or key", 409 "the file cannot be read now",
        416 "the range starts beyond the end of the file";
    /// Gives only the headers of a file of a folder
    folder_content_head: head "/api/v1/folders/content", patient;
        [tag = "files", params(ContentQuery)]
        200 "the headers of the file" [content_type = "application/octet-stream", body = Vec<u8>],
        404 "there is no such file or key", 409 "the file cannot be read now";
}

/// Response to `POST folders/key`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderKey {
    /// The value of `key` for `GET folders/content`.
    pub key: String,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct ContentQuery {
    /// The absolute path of the file. It need not exist on this device.
    path: String,
    /// A version, from `GET folders/listing` or `GET folders/versions`; the current one by default.
    content: Option<String>,
    /// Whether a picture, sound or video is sent for display. All other files are always sent as downloads.
    inline: Option<bool>,
    /// The key from `POST folders/key`, which replaces the page key.
    key: Option<String>,
}

/// The text that names a version.
pub(super) fn content_id(content: Content) -> String {
    format!("{}-{}", HEXLOWER.encode(&content.hash), content.bytes)
}

fn parse_content(text: &str) -> Option<Content> {
    let (hash, bytes) = text.split_once('-')?;
    let hash = HEXLOWER.decode(hash.as_bytes()).ok()?.try_into().ok()?;
    Some(Content { hash, bytes: bytes.parse().ok()? }).filter(Content::is_valid)
}

/// The version that a request names.
pub(super) fn named_content(text: &str) -> Result<Content, Failure> {
    parse_content(text)
        .ok_or_else(|| Failure::usage("invalid content", "copy it from a listing or a version"))
}

/// The media type of a file, if browsers only decode it. HTML, SVG, XML and PDF can run scripts.
pub(super) fn media_type(path: &str) -> Option<&'static str> {
    Some(match &*path.rsplit_once('.')?.1.to_ascii_lowercase() {
        "avif" => "image/avif",
        "bmp" => "image/bmp",
        "gif" => "image/gif",
        "heic" => "image/heic",
        "jpeg" | "jpg" => "image/jpeg",
        "png" => "image/png",
        "webp" => "image/webp",
        "aac" => "audio/aac",
        "flac" => "audio/flac",
        "m4a" => "audio/mp4",
        "mp3" => "audio/mpeg",
        "oga" | "ogg" | "opus" => "audio/ogg",
        "wav" => "audio/wav",
        "m4v" | "mp4" => "video/mp4",
        "mkv" => "video/x-matroska",
        "mov" => "video/quicktime",
        "ogv" => "video/ogg",
        "webm" => "video/webm",
        _ => return None,
    })
}

pub(super) async fn find(
    context: &ApiContext,
    path: PathBuf,
    what: &str,
) -> Result<FoundPath, Failure> {
    let found = context.ask_patiently(FindPath(path));
    found.await?.map_err(|why| Failure::refused(what, why))
}

async fn folder_key(
    context: web::Data<ApiContext>,
    request: HttpRequest,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderKey> {
    let what = format!("cannot read {}", body.folder);
    let found = find(&context, PathBuf::from(&*expand_home(&body.folder)?), &what).await?;
    let run = context.sessions.scope(&request).run;
    answer(FolderKey {
        key: context.links.make(LinkTarget::whole(found.root), run, Instant::now())?,
    })
}

async fn folder_content(
    context: web::Data<ApiContext>,
    query: web::Query<ContentQuery>,
    request: HttpRequest,
) -> Result<HttpResponse, Failure> {
    let (path, what) = (absolute(&query.path)?, format!("cannot read {}", query.path));
    if let Some(key) = &query.key {
        let is_plain = path.components().all(|part| part != Component::ParentDir);
        if !context
            .links
            .find(key, &context.sessions.scope(&request).run, Instant::now())
            .is_some_and(|top| is_plain && path.starts_with(top.path))
        {
            let why = "its key has expired, or is for another folder";
            return Err(Failure::new(
                StatusCode::NOT_FOUND,
                Code::NotFound,
                what,
                why,
                "reload the page",
            ));
        }
    }
    let wanted = query.content.as_deref().map(named_content);
    let found = find(&context, path, &what).await?;
    let content = match wanted.transpose()? {
        None => current(&context, &found, &what).await?,
        wanted => wanted,
    };
    let name = found.path.clone();
    let head = |mut answer: HttpResponseBuilder| {
        let shown = media_type(&name).filter(|_| query.inline == Some(true));
        let how =
            if shown.is_some() { DispositionType::Inline } else { DispositionType::Attachment };
        let name = paths::below(Path::new(""), &name);
        let name = name.file_name().unwrap_or_default().as_encoded_bytes().to_vec();
        answer.content_type(shown.unwrap_or("application/octet-stream"));
        answer
            .insert_header(disposition(how, name))
            .insert_header((CONTENT_SECURITY_POLICY, SANDBOX));
        answer
    };
    let Some(content) = content else { return local(found, &request, &what, head).await };
    let (answer, range) = ranged(request.headers(), &content_id(content), content.bytes)?;
    let length = range.end - range.start;
    let mut reader = Reader::new(context, found, content, range, what);
    // An error can be explained only before the head is sent.
    let first = reader.next().await?;
    let rest = stream::try_unfold(reader, |mut reader| async move {
        let next = reader.next().await.map_err(|why| io::Error::other(why.in_words()))?;
        Ok::<_, io::Error>(next.map(|bytes| (bytes, reader)))
    });
    Ok(head(answer).body(SizedStream::new(length, stream::iter(first.map(Ok)).chain(rest))))
}

/// Drops the body, which the server would otherwise read whole without sending it.
async fn folder_content_head(
    context: web::Data<ApiContext>,
    query: web::Query<ContentQuery>,
    request: HttpRequest,
) -> Result<HttpResponse, Failure> {
    Ok(folder_content(context, query, request).await?.map_body(|_, body| match body.size() {
        BodySize::Sized(bytes) => {
            MessageBody::boxed(SizedStream::new(bytes, stream::empty::<io::Result<web::Bytes>>()))
        }
        _ => body,
    }))
}

/// The version that members have of a file; none if it is read from this disk.
async fn current(
    context: &ApiContext,
    found: &FoundPath,
    what: &str,
) -> Result<Option<Content>, Failure> {
    let path = paths::below(&found.root, &found.path);
    let here = path.clone();
    let (is_here, has_log) = on_disk(move || here.symlink_metadata().map(|_| may_have_log(&here)))
        .await
        .map_or((false, false), |has_log| (true, has_log));
    // The copy that an exclusion has left may be outdated.
    if !found.is_excluded && is_here && !has_log {
        return Ok(None);
    }
    let query = ListQuery { limit: 1, ..ListQuery::default() };
    let listed =
        list(context, ListFolder { scope: ListingScope::Named(path), query }, what).await?;
    let file = listed.listing.items.into_iter().find(|one| *one.item.path == *found.path);
    match file {
        Some(file) if file.here.is_some() && !has_log => Ok(None),
        Some(file) if matches!(file.item.shape, Shape::File(Some(_))) => Ok(file.item.content()),
        _ if has_log => {
            let why = "it is a database in use, and has no synced version here".into();
            Err(Failure::refused(what, Refused { why })
                .trying("close its program, or try again later"))
        }
        _ => Err(Failure::refused(what, Refused { why: "it is not a regular file".into() })),
    }
}

/// Whether a file may be a database whose own bytes are not all of its state.
fn may_have_log(path: &Path) -> bool {
    let bytes = |ending: &str| {
        let mut name = path.as_os_str().to_owned();
        name.push(ending);
        std::fs::symlink_metadata(name).map_or(0, |meta| meta.len())
    };
    may_be_database(bytes("")) && (bytes(LOG) > 0 || bytes(JOURNAL) > 0)
}

/// Answers with a file on this disk. The answer ends early if the file changes meanwhile.
async fn local(
    found: FoundPath,
    request: &HttpRequest,
    what: &str,
    head: impl Fn(HttpResponseBuilder) -> HttpResponseBuilder,
) -> Result<HttpResponse, Failure> {
    let path = paths::below(&found.root, &found.path);
    let shown = path_text(&path);
    let opened = on_disk(move || {
        let path = local_files::find_below(&[found.root], &path)?;
        // Opening a pipe would wait for its writer.
        if !path.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let (file, bytes, mark) = local_files::open(&path)?;
        Ok((Arc::new(file.try_clone()?), file, bytes, mark))
    });
    let (watched, file, bytes, mark) =
        opened.await.map_err(|error| Failure::refused(what, Refused { why: error.to_string() }))?;
    let (answer, range) = ranged(request.headers(), &mark, bytes)?;
    let length = range.end - range.start;
    let chunks = read(file.into(), range).then(move |chunk| {
        let (watched, mark, shown) = (Arc::clone(&watched), mark.clone(), shown.clone());
        on_disk(move || match local_files::version(&watched)? == mark {
            true => chunk,
            false => Err(io::Error::other(format!("{shown} has changed while it was read"))),
        })
    });
    Ok(head(answer).body(SizedStream::new(length, chunks)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn no_type_that_can_run_a_script_is_shown_inline() {
        for name in ["a.html", "a.svg", "a.xml", "a.pdf", "a.jpg.xhtml", "a.png/b", "png"] {
            assert_eq!(media_type(name), None, "{name}");
        }
        assert_eq!(media_type("a.svg.JPG"), Some("image/jpeg"));
    }

    proptest! {
        #[test]
        fn only_the_name_of_a_version_is_read_as_one(hash: [u8; 32], bytes in 0..1u64 << 40, text: String) {
            let content = Content { hash, bytes };
            prop_assert_eq!(parse_content(&content_id(content)), Some(content));
            prop_assert_eq!(parse_content(&text), None);
        }
    }
}
