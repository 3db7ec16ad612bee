//! "Save to this computer": the browser downloads a file from the daemon's machine, or a directory as a zip archive.
//!
//! The page requests a link, and the browser then downloads from this link. For a download the browser sends the
//! session's cookie but no page key, so the link contains a secret of its own.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use actix_web::body::SizedStream;
use actix_web::http::header::{
    ACCEPT_RANGES, CONTENT_RANGE, Charset, ContentDisposition, DispositionParam, DispositionType,
    ETAG, ExtendedValue, HeaderMap, IF_RANGE, RANGE,
};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder, web};
use bytes::Bytes;
use futures_util::{Stream, stream};
use kith_actors::messages::{FoldersWanted, Refused};
use kith_os::File;
use kith_store::archive::ZipArchive;
use kith_store::local_files;
use kith_store::local_files::range::{self, BehindEnd};
use serde::{Deserialize, Serialize};

use crate::base::access::only;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::absolute;
use crate::base::operation::operations;
use crate::base::state::links::{LinkTarget, SaveLinks};

/// The beginning of the paths of links.
const LINKS: &str = "/api/v1/saved/";
/// Maximum number of bytes that are read from a file at once.
const CHUNK_BYTES: u64 = 256 * 1024;
/// Maximum number of archives that are made at once.
const ARCHIVES_MAX: usize = 8;

/// Whether a request downloads from a link. The browser sends no page key with such a request.
pub(crate) fn follows_link(method: &Method, path: &str, query: &str) -> bool {
    let has_key = || query.split('&').any(|pair| pair.starts_with("key="));
    method == Method::GET && path.starts_with(LINKS)
        || [Method::GET, Method::HEAD].contains(method) && path == CONTENT && has_key()
}

operations! {
    /// Makes a link with which a browser saves a file
    ///
    /// The file or directory must be shared, downloaded, or in a synced folder. The link
    /// expires an hour after its last use.
    save: post "/api/v1/save" (AskSave) -> FileLink, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "the link", 409 "the request was refused";
    /// Downloads the file or directory of a link
    ///
    /// The header Range can request one range of a file. A directory comes as a zip archive, which has no ranges. The
    /// download of an archive is aborted if one of its files changes. A browser needs no page key here.
    saved: get "/api/v1/saved/{key}" at key;
        [tag = "files", params(Linked)]
        200 "the file" [content_type = "application/octet-stream", body = Vec<u8>],
        206 "the requested range" [content_type = "application/octet-stream", body = Vec<u8>],
        404 "there is no such link", 409 "the file cannot be read",
        416 "the range starts beyond the end of the file";
}

/// Body of `POST save`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskSave {
    /// The absolute path of the file or directory.
    pub path: String,
    /// Whether a directory gets a link, too. The link of a directory leads to a zip archive.
    #[serde(default)]
    pub archive: bool,
    /// Limits the archive to these absolute paths below the directory, with all that is in them.
    #[serde(default)]
    pub only: Vec<String>,
}

/// Response to `POST save`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FileLink {
    /// The path of the link on this server; none if `path` is a directory and `archive` is false.
    pub url: Option<String>,
}

async fn save(
    context: web::Data<ApiContext>,
    request: HttpRequest,
    body: web::Json<AskSave>,
) -> Answer<FileLink> {
    let (path, archive) = (absolute(&body.path)?, body.archive);
    let folders = context.ask(FoldersWanted).await?;
    let mut roots: Vec<PathBuf> = folders.into_iter().map(|folder| folder.path).collect();
    roots.extend(context.pieces().files.iter().map(|file| file.path.clone()));
    let selected = body.only.iter().map(|one| below(&path, one));
    let selected = selected.collect::<Result<Vec<_>, _>>()?;
    let found = on_disk(move || {
        let path = local_files::find_below(&roots, &path)?;
        let only = BTreeSet::from_iter(selected.iter().map(|one| path.join(one)));
        let target = LinkTarget { path, only: Arc::new(only) };
        let directory = target.path.is_dir();
        if directory && archive {
            // A browser does not say why a download fails, so errors are found before the link is made.
            archive_of(&target)?;
        }
        Ok((!directory || archive, target))
    });
    let (linked, target) = found.await.map_err(|error| cannot_read(&body.path, &error))?;
    let run = context.sessions.scope(&request).run;
    let link = || Ok(format!("{LINKS}{}", context.links.make(target, run, Instant::now())?));
    answer(FileLink { url: linked.then(link).transpose()? })
}

/// An absolute path, relative to a directory above it.
fn below(directory: &Path, text: &str) -> Result<PathBuf, Failure> {
    let is_plain = |path: &&Path| path.components().all(|one| matches!(one, Component::Normal(_)));
    let path = absolute(text)?;
    let relative = path.strip_prefix(directory).ok().filter(is_plain);
    relative.map(Path::to_owned).ok_or_else(|| {
        Failure::usage(format!("{text} is not below the directory"), "name only paths in it")
    })
}

fn archive_of(LinkTarget { path, only }: &LinkTarget) -> io::Result<ZipArchive> {
    if only.is_empty() { ZipArchive::of(path) } else { ZipArchive::of_some(path, only) }
}

fn cannot_read(path: &str, error: &io::Error) -> Failure {
    Failure::refused(&format!("cannot save {path}"), Refused { why: error.to_string() })
}

/// The path parameter that selects a link.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Path))]
struct Linked {
    /// The last part of the link that `POST save` made.
    key: String,
}

async fn saved(
    context: web::Data<ApiContext>,
    linked: web::Path<Linked>,
    request: HttpRequest,
) -> Result<HttpResponse, Failure> {
    let run = context.sessions.scope(&request).run;
    let Some(target) = context.links.find(&linked.key, &run, Instant::now()) else {
        let why = "it expired after an hour without use, or kith has restarted";
        let (status, remedy) = (StatusCode::NOT_FOUND, "download the file again from the web UI");
        return Err(Failure::new(status, Code::NotFound, "this link does not work", why, remedy));
    };
    if target.path.is_dir() {
        return saved_directory(&context.links, target).await;
    }
    let path = target.path;
    let opened = path.clone();
    let opened = on_disk(move || local_files::open(&opened)).await;
    let shown = path.display().to_string();
    let (file, bytes, mark) = opened.map_err(|error| cannot_read(&shown, &error))?;
    let (mut answer, part) = ranged(request.headers(), &mark, bytes)?;
    let name = path.file_name().unwrap_or_default().as_encoded_bytes().to_vec();
    answer.insert_header(disposition(DispositionType::Attachment, name));
    answer.content_type("application/octet-stream");
    Ok(answer.body(SizedStream::new(part.end - part.start, read(file.into(), part))))
}

/// The head of the answer with a file, and the range to send. `mark` changes with the file's content.
pub(crate) fn ranged(
    headers: &HeaderMap,
    mark: &str,
    bytes: u64,
) -> Result<(HttpResponseBuilder, Range<u64>), Failure> {
    let mark = format!("\"{mark}\"");
    let part = wanted_part(headers, &mark, bytes).map_err(|_| Failure::range(bytes))?;
    let mut answer = HttpResponse::Ok();
    if let Some(Range { start, end }) = &part {
        answer.status(StatusCode::PARTIAL_CONTENT);
        answer.insert_header((CONTENT_RANGE, format!("bytes {start}-{}/{bytes}", end - 1)));
    }
    answer.insert_header((ACCEPT_RANGES, "bytes")).insert_header((ETAG, mark));
    Ok((answer, part.unwrap_or(0..bytes)))
}

/// Answers with a directory as a zip archive.
async fn saved_directory(links: &SaveLinks, target: LinkTarget) -> Result<HttpResponse, Failure> {
    let path = &target.path;
    let (shown, one) = (path.display().to_string(), Arc::clone(&links.archives));
    if Arc::strong_count(&one) > ARCHIVES_MAX + 1 {
        let why =
            format!("{ARCHIVES_MAX} archives are already being downloaded; wait for one to finish");
        return Err(cannot_read(&shown, &io::Error::other(why)));
    }
    let name = [path.file_name().unwrap_or_default().as_encoded_bytes(), b".zip"].concat();
    let archive = on_disk(move || archive_of(&target)).await;
    let archive = archive.map_err(|error| cannot_read(&shown, &error))?;
    let bytes = archive.bytes();
    let chunks = stream::unfold(Some((archive, one)), move |archive| {
        let shown = shown.clone();
        async move {
            let (mut archive, one) = archive?;
            let read = on_disk(move || archive.read().map(|chunk| (chunk, archive))).await;
            match read {
                Ok((chunk, archive)) => Some((Ok(Bytes::from(chunk?)), Some((archive, one)))),
                Err(error) => {
                    log::warn!("the download of {shown} was aborted: {error}");
                    Some((Err(error), None))
                }
            }
        }
    });
    let mut answer = HttpResponse::Ok();
    answer
        .insert_header(disposition(DispositionType::Attachment, name))
        .content_type("application/zip");
    Ok(answer.body(SizedStream::new(bytes, chunks)))
}

/// The header that says whether the browser shows a file or saves it, and under which name.
pub(crate) fn disposition(disposition: DispositionType, name: Vec<u8>) -> ContentDisposition {
    let name =
        ExtendedValue { charset: Charset::Ext("UTF-8".into()), language_tag: None, value: name };
    ContentDisposition { disposition, parameters: vec![DispositionParam::FilenameExt(name)] }
}

/// The part that a request asks for; `None` means the whole file. A range for another version of the file is ignored,
/// and so is a list of several ranges (RFC 9110, 14.2).
fn wanted_part(
    headers: &HeaderMap,
    mark: &str,
    bytes: u64,
) -> Result<Option<Range<u64>>, BehindEnd> {
    let same = !headers.contains_key(IF_RANGE) || only(headers, IF_RANGE) == Some(mark);
    only(headers, RANGE).filter(|_| same).map_or(Ok(None), |header| range::parse(header, bytes))
}

/// Reads a part of a file. The connection ends if the file becomes shorter meanwhile.
pub(crate) fn read(file: File, part: Range<u64>) -> impl Stream<Item = io::Result<Bytes>> {
    stream::unfold((Arc::new(file), part), |(file, Range { start, end })| async move {
        if start >= end {
            return None;
        }
        let next = (start + CHUNK_BYTES).min(end);
        let (reader, size) = (Arc::clone(&file), usize::try_from(next - start).unwrap_or(0));
        let read = on_disk(move || {
            let mut chunk = vec![0; size];
            reader.read_at(&mut chunk, start).map(|()| Bytes::from(chunk))
        });
        let read = read.await;
        let next = if read.is_ok() { next } else { end };
        Some((read, (file, next..end)))
    })
}

pub(crate) const CONTENT: &str = "/api/v1/folders/content";

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;

    use super::*;
    use crate::base::state::links::{LINK_LIFE, LINKS_MAX};

    #[test]
    fn one_range_of_the_same_version_is_answered() {
        let part = |range: &'static str, version: Option<&'static str>| {
            let mut headers = HeaderMap::new();
            headers.insert(RANGE, HeaderValue::from_static(range));
            if let Some(version) = version {
                headers.insert(IF_RANGE, HeaderValue::from_static(version));
            }
            wanted_part(&headers, "\"a\"", 100)
        };
        assert_eq!(part("bytes=0-9", None), Ok(Some(0..10)));
        assert_eq!(part("bytes=90-", Some("\"a\"")), Ok(Some(90..100)));
        assert_eq!(part("bytes=-5", None), Ok(Some(95..100)));
        assert_eq!(part("bytes=-500", None), Ok(Some(0..100)));
        assert_eq!(part("bytes=99-18446744073709551615", None), Ok(Some(99..100)));
        assert_eq!(part("bytes=90-", Some("\"b\"")), Ok(None), "of another version");
        for nonsense in
            ["bytes=0-1,5-6", "bytes=9-2", "bytes=", "bytes=-", "lines=1-2", "bytes=a-b"]
        {
            assert_eq!(part(nonsense, None), Ok(None), "{nonsense}");
        }
        for behind in ["bytes=100-", "bytes=100-200", "bytes=-0"] {
            assert_eq!(part(behind, None), Err(BehindEnd), "{behind}");
        }
    }

    #[test]
    fn links_are_bounded_and_end() {
        let (links, now) = (SaveLinks::default(), Instant::now());
        let first = links.make(LinkTarget::whole("/a"), "run".into(), now).unwrap();
        assert_eq!(links.find(&first, "run", now), Some(LinkTarget::whole("/a")));
        assert_eq!(links.find("", "run", now), None);
        let half = now + LINK_LIFE / 2;
        assert!(links.find(&first, "run", half).is_some(), "each use extends its lifetime");
        assert!(links.find(&first, "run", now + LINK_LIFE).is_some());
        assert!(links.find(&first, "run", now + LINK_LIFE * 3).is_none());
        let first = links.make(LinkTarget::whole("/a"), "run".into(), now).unwrap();
        for _ in 0..LINKS_MAX {
            links.make(LinkTarget::whole("/b"), "run".into(), now).unwrap();
        }
        assert!(links.find(&first, "run", now).is_none(), "it made room");
    }
}
