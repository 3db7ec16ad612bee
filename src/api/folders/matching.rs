//! Finds the paths that a typed one means, also among the files that are not on this disk.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{MAIN_SEPARATOR, MAIN_SEPARATOR_STR, Path};

use actix_web::web;
use glob::Pattern;
use kith_actors::messages::{
    FindPath, FolderListing, FolderLogWanted, FoundPath, ListFolder, ListingScope, LogScope,
    Refused,
};
use kith_base::wire::bounded::Text;
use kith_folders::browsing::listing::{ITEMS_MAX, ListQuery, Shape};
use kith_folders::browsing::{Silence, Silent};
use kith_folders::filter::{PathState, Selection};
use kith_folders::index::FolderPath;
use kith_store::paths::{self, path_text};
use kith_text::first_few;
use kith_text::typed::{composed, folded};
use serde::{Deserialize, Serialize};

use super::history::LOG_LIMIT_MAX;
use super::listing::unasked;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::absolute;
use crate::base::operation::operations;

/// Maximum number of pages that are listed for one folder in one request.
const PAGES_MAX: usize = 8_192;

const PATTERNS: &str = "a pattern covers only the files that exist now; one in .kithignore lasts, \
                        and ignores its files on all devices";

operations! {
    /// Finds the paths that typed ones mean, on any member
    ///
    /// A name matches in any Unicode form. `*`, `?`, `[ab]` and `**` are expanded, unless a file
    /// has that very name.
    look_up_paths: post "/api/v1/folders/lookup" (AskLookup) -> PathsFound, patient, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "the matches of each path";
}

/// Body of `POST folders/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskLookup {
    /// Absolute paths or patterns.
    pub paths: Vec<String>,
    /// Whether the deleted files in this device's change log match, too.
    #[serde(default)]
    pub deleted: bool,
}

/// Response to `POST folders/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PathsFound {
    /// In the order of the request.
    pub paths: Vec<PathMatches>,
}

/// What a typed path means.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PathMatches {
    /// The typed path, with its existing directories spelled as in the folder.
    pub path: String,
    /// The directory of its folder; null if it is in none.
    #[cfg_attr(test, schema(required))]
    pub folder: Option<String>,
    /// The absolute paths that exist on any device, or have a rule here.
    pub matches: Vec<String>,
    /// Those matches of a pattern that the rules keep here.
    pub kept: Vec<String>,
    /// Those that are excluded or private.
    pub excluded: Vec<String>,
    /// Whether it was taken as a pattern.
    pub is_pattern: bool,
    /// What the user should know, such as a name in another letter case.
    #[cfg_attr(test, schema(required))]
    pub note: Option<String>,
}

pub(super) async fn find(
    context: &ApiContext,
    text: &str,
) -> Result<Result<FoundPath, Refused>, Failure> {
    context.ask_patiently(FindPath(absolute(text)?)).await
}

/// The folder of some absolute paths, and where they are in it. `what` begins an error.
pub(super) async fn in_one_folder(
    context: &ApiContext,
    texts: &[String],
    what: impl Fn(&str) -> String,
) -> Result<(FoundPath, Vec<FolderPath>), Failure> {
    let mut all = Vec::new();
    for text in texts {
        all.push(find(context, text).await?.map_err(|why| Failure::refused(&what(text), why))?);
    }
    match all.first().filter(|first| all.iter().all(|one| one.folder == first.folder)) {
        Some(first) => Ok((first.clone(), all.into_iter().map(|one| one.path).collect())),
        None => Err(Failure::usage(
            "the paths are not in one folder",
            "send one request for each folder",
        )),
    }
}

async fn look_up_paths(
    context: web::Data<ApiContext>,
    body: web::Json<AskLookup>,
) -> Answer<PathsFound> {
    let mut trees = BTreeMap::new();
    let mut paths = Vec::new();
    for text in &body.paths {
        paths.push(match find(&context, text).await? {
            Err(refused) => PathMatches {
                path: text.clone(),
                note: Some(refused.why),
                ..PathMatches::default()
            },
            Ok(found) => {
                let tree = trees
                    .entry(found.folder)
                    .or_insert_with(|| Tree { with_deleted: body.deleted, ..Tree::default() });
                tree.look_up(&context, &found).await?
            }
        });
    }
    answer(PathsFound { paths })
}

/// A name in a directory.
#[derive(Clone, Copy, Default)]
struct Name {
    is_directory: bool,
    /// Whether it is excluded or ignored, and is not a file that only members have.
    is_left_out: bool,
}

type Names = BTreeMap<String, Name>;

/// The directories of a folder that a request has listed.
#[derive(Default)]
struct Tree {
    with_deleted: bool,
    /// The paths of the change log, once they are needed.
    logged: Option<BTreeSet<String>>,
    directories: BTreeMap<String, Names>,
    pages: usize,
    selection: Selection,
    silent: Silent,
    /// Why a directory could not be listed.
    errors: BTreeSet<String>,
}

fn join(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.to_owned() } else { format!("{directory}/{name}") }
}

/// The absolute text of a path. Unlike a local path, it keeps the names that Windows cannot hold.
pub(super) fn as_typed(root: &Path, path: &str) -> String {
    // A backslash in a name must not become a separator.
    if path.is_empty() || path.contains('\\') {
        return path_text(&paths::below(root, path));
    }
    let below = path.replace('/', MAIN_SEPARATOR_STR);
    format!("{}{MAIN_SEPARATOR}{below}", path_text(root).trim_end_matches(MAIN_SEPARATOR))
}

/// The names that a typed one means, and whether that is as a pattern.
fn select<'a>(typed: &str, names: &'a Names) -> (Vec<&'a String>, bool) {
    if let Some((name, _)) = names.get_key_value(typed) {
        return (vec![name], false);
    }
    let typed = composed(typed);
    let same = Vec::from_iter(names.keys().filter(|name| composed(name) == typed));
    let Some(pattern) = Pattern::new(&typed).ok().filter(|_| same.is_empty()) else {
        return (same, false);
    };
    // Including `*` must not publish a private file that the shell would not show.
    let visible = names
        .iter()
        .filter(|(name, one)| !one.is_left_out || !name.starts_with('.') || typed.starts_with('.'));
    (visible.map(|(name, _)| name).filter(|name| pattern.matches(&composed(name))).collect(), true)
}

impl Tree {
    async fn look_up(
        &mut self,
        context: &ApiContext,
        found: &FoundPath,
    ) -> Result<PathMatches, Failure> {
        let outside = |path: &str| as_typed(&found.root, path);
        let mut result = PathMatches {
            path: outside(&found.path),
            folder: Some(path_text(&found.root)),
            ..PathMatches::default()
        };
        let local = paths::below(&found.root, &found.path);
        if found.path.is_empty() || on_disk(move || local.symlink_metadata()).await.is_ok() {
            result.matches.push(result.path.clone());
            return Ok(result);
        }
        let mut matches = BTreeMap::new();
        let mut similar = Vec::new();
        let mut open = BTreeSet::from([(String::new(), &*found.path)]);
        while let Some((directory, rest)) = open.pop_first() {
            if !result.is_pattern {
                result.path = outside(&join(&directory, rest));
            }
            let (typed, below) = rest.split_once('/').unwrap_or((rest, ""));
            let names = self.names(context, found, &directory).await?;
            if typed == "**" && !below.is_empty() {
                result.is_pattern = true;
                let inner = names.iter().filter(|(_, one)| one.is_directory && !one.is_left_out);
                open.extend(inner.map(|(name, _)| (join(&directory, name), rest)));
                open.insert((directory, below));
                continue;
            }
            let (selected, is_pattern) = select(typed, names);
            result.is_pattern |= is_pattern && !selected.is_empty();
            if selected.is_empty() {
                let pattern = Pattern::new(&folded(typed)).ok();
                let alike = names.keys().filter(|name| {
                    folded(name) == folded(typed)
                        || pattern.iter().any(|one| one.matches(&folded(name)))
                });
                similar.extend(alike.map(|name| join(&directory, name) + &rest[typed.len()..]));
            }
            for name in selected {
                if below.is_empty() {
                    matches.insert(join(&directory, name), names[name].is_left_out);
                } else if names[name].is_directory {
                    open.insert((join(&directory, name), below));
                }
            }
        }
        result.is_pattern |= matches.is_empty() && found.path.contains('*');
        // A pattern that also matches ordinary files is not meant for the private ones among them.
        if result.is_pattern
            && !self.with_deleted
            && matches.values().any(|is_left_out| !is_left_out)
        {
            matches.retain(|_, is_left_out| !*is_left_out);
        }
        result.matches = matches.keys().map(|path| outside(path)).collect();
        [result.kept, result.excluded] = [PathState::Kept, PathState::Excluded].map(|state| {
            let all = matches
                .keys()
                .filter(|path| result.is_pattern && self.selection.state(path) == state);
            all.map(|path| outside(path)).collect()
        });
        result.note = self.note(context, &found.path, &result, &similar);
        Ok(result)
    }

    fn note(
        &self,
        context: &ApiContext,
        typed: &str,
        result: &PathMatches,
        similar: &[String],
    ) -> Option<String> {
        let members = unasked(&self.silent, &context.view()).into_iter();
        let gaps = Vec::from_iter(
            members
                .map(|one| format!("{} {}", one.member.label, one.why))
                .chain(self.errors.iter().cloned()),
        );
        let is_missing = result.matches.is_empty();
        let mut parts = Vec::new();
        if !gaps.is_empty() && (is_missing || result.is_pattern) {
            let verdict =
                if is_missing { "nothing within reach matches" } else { "more files may match" };
            parts.push(format!("{verdict} {typed}, and {}", first_few(&gaps)));
        } else if is_missing {
            parts.push(format!("nothing in the folder matches {typed}"));
        }
        if is_missing && !similar.is_empty() {
            parts.push(format!("in another letter case, there is {}", first_few(similar)));
        }
        if !self.with_deleted && (result.is_pattern || is_missing && typed.contains(['?', '['])) {
            parts.push(PATTERNS.into());
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    async fn names(
        &mut self,
        context: &ApiContext,
        found: &FoundPath,
        directory: &str,
    ) -> Result<&Names, Failure> {
        if !self.directories.contains_key(directory) {
            let mut names = Names::new();
            if self.with_deleted && self.logged.is_none() {
                let message =
                    FolderLogWanted { scope: LogScope::Folder(found.folder), limit: LOG_LIMIT_MAX };
                let lines = context.ask(message).await?;
                let lines =
                    lines.map_err(|why| Failure::refused("cannot read the change log", why))?;
                self.logged = Some(lines.into_iter().map(|line| line.path).collect());
            }
            self.logged
                .iter()
                .flatten()
                .for_each(|path| add(&mut names, directory, path, Name::default()));
            self.list(context, found, directory, &mut names).await?;
            self.directories.insert(directory.to_owned(), names);
        }
        Ok(&self.directories[directory])
    }

    async fn list(
        &mut self,
        context: &ApiContext,
        found: &FoundPath,
        directory: &str,
        names: &mut Names,
    ) -> Result<(), Failure> {
        let mut query = ListQuery {
            path: Text::first_of(directory),
            limit: ITEMS_MAX as u16,
            ..ListQuery::default()
        };
        // A member that hangs would delay every page.
        while !self.silent.values().any(|why| *why == Silence::NoAnswer) {
            self.pages += 1;
            if self.pages > PAGES_MAX {
                return Err(Failure::usage(
                    "too many directories would have to be searched",
                    "name a smaller part of the folder",
                ));
            }
            let message =
                ListFolder { scope: ListingScope::Named(found.root.clone()), query: query.clone() };
            let FolderListing { listing, filter, silent, .. } =
                match context.ask_patiently(message).await? {
                    Ok(page) => page,
                    Err(refused) => {
                        self.errors.insert(refused.why);
                        break;
                    }
                };
            self.silent.extend(silent);
            let rules =
                filter.selection.rules_below(directory).map(|(path, _)| (&**path, false, true));
            let items = listing.items.iter().map(|one| {
                (&*one.item.path, one.item.shape == Shape::Directory, one.here.is_some())
            });
            // A path that is only reserved by a rule can be named, too.
            for (path, is_directory, is_local) in
                rules.filter(|_| query.after.is_none()).chain(items)
            {
                add(
                    names,
                    directory,
                    path,
                    Name {
                        is_directory,
                        is_left_out: is_local && filter.ignores(path, is_directory),
                    },
                );
            }
            self.selection = filter.selection;
            query.after = listing.next;
            if query.after.is_none() {
                break;
            }
        }
        Ok(())
    }
}

/// Adds the name that leads from a directory to a path.
fn add(names: &mut Names, directory: &str, path: &str, new: Name) {
    let Some(rest) = path.strip_prefix(&join(directory, "")) else { return };
    let (name, new) = rest
        .split_once('/')
        .map_or((rest, new), |(name, _)| (name, Name { is_directory: true, is_left_out: false }));
    let known = names.entry(name.to_owned()).or_default();
    known.is_directory |= new.is_directory;
    known.is_left_out = new.is_left_out;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exact_name_comes_before_its_other_form_and_that_before_a_pattern() {
        let mut names = Names::new();
        for path in
            ["Bu\u{308}cher/one", "[a].txt", "a.txt", "2019春", ".env", ".a.env", "é", "e\u{301}"]
        {
            add(&mut names, "", path, Name { is_directory: false, is_left_out: path == ".env" });
        }
        for (typed, expected) in [
            ("Bücher", "Bu\u{308}cher"),
            ("B?cher", "Bu\u{308}cher"),
            ("bücher", ""),
            ("é", "é"),
            ("[a].txt", "[a].txt"),
            ("[ab].txt", "a.txt"),
            ("201?[春夏]", "2019春"),
            ("*.env", ".a.env"),
            (".e*", ".env"),
            ("[", ""),
        ] {
            assert_eq!(
                String::from_iter(select(typed, &names).0.into_iter().cloned()),
                expected,
                "{typed}"
            );
        }
    }
}
