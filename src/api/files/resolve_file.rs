//! Resolves the file that a user names, like [`resolve_node`](crate::common::resolve_node) for
//! nodes. If several match, the error lists them.

use kith_actors::messages::File;
use kith_pieces::FileId;
use kith_pieces::ticket::Ticket;
use kith_text::escape;
use kith_text::typed::{bare, folded, id_digits};

use crate::base::resolve_node::PREFIX_DIGITS_MIN;

const CANDIDATES_MAX: usize = 8;

/// Why a text does not name exactly one file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FileLookupError {
    #[error("no file has that id, ticket or name")]
    None,
    /// The text is the beginning of a known id, but has too few digits.
    #[error("{0} digits are too few; an id needs at least {PREFIX_DIGITS_MIN}")]
    TooFew(usize),
    #[error("{count} files match")]
    Ambiguous {
        count: usize,
        /// Name (not escaped) and id of the first matches, at most 8.
        fits: Vec<(String, FileId)>,
    },
}

/// Resolves a file by ticket, full id, unique prefix of an id (8 or more hex digits) or unique name, in this order. A
/// ticket or full id is accepted even if no such file is known. Ignores marks around copied text, such as quotes. Tries
/// names literally before ignoring case.
pub fn resolve(text: &str, files: &[File]) -> Result<FileId, FileLookupError> {
    if let Ok(ticket) = text.parse::<Ticket>() {
        return Ok(ticket.file);
    }
    let digits = id_digits(text).unwrap_or_default();
    if let Ok(file) = digits.parse() {
        return Ok(file);
    }
    let begins = |f: &File| !digits.is_empty() && f.row.file.to_string().starts_with(&digits);
    let by_prefix = |f: &File| digits.len() >= PREFIX_DIGITS_MIN && begins(f);
    let (name, alike) = (bare(text), folded(bare(text)));
    let as_printed =
        |f: &File| !name.is_empty() && (f.row.name == name || escape(&f.row.name) == name);
    let found = only(files, by_prefix)
        .or_else(|| only(files, |f| !text.is_empty() && f.row.name == text))
        .or_else(|| only(files, as_printed))
        .or_else(|| Ticket::pasted(text).ok().map(|ticket| Ok(ticket.file)))
        .or_else(|| only(files, |f| !name.is_empty() && folded(&f.row.name) == alike));
    found.unwrap_or_else(|| match digits.len() {
        few @ 2..PREFIX_DIGITS_MIN if files.iter().any(begins) => Err(FileLookupError::TooFew(few)),
        _ => Err(FileLookupError::None),
    })
}

/// The only match; an error if there are several, and `None` if there is none.
fn only(files: &[File], fits: impl Fn(&File) -> bool) -> Option<Result<FileId, FileLookupError>> {
    let found: Vec<&File> = files.iter().filter(|f| fits(f)).collect();
    match found.as_slice() {
        [] => None,
        [one] => Some(Ok(one.row.file)),
        many => {
            let fits = many.iter().take(CANDIDATES_MAX);
            let fits = fits.map(|f| (f.row.name.clone(), f.row.file)).collect();
            Some(Err(FileLookupError::Ambiguous { count: many.len(), fits }))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{file, pieces};

    #[test]
    fn ids_tickets_and_names_are_found() {
        let files = pieces().files;
        let disc = &files[0];
        for text in [
            disc.row.file.to_string(),
            disc.row.file.short(),
            disc.row.file.short().to_uppercase(),
            disc.ticket.to_string(),
            disc.row.name.clone(),
        ] {
            assert_eq!(resolve(&text, &files), Ok(disc.row.file), "{text}");
        }
        assert_eq!(resolve(&file(200).to_string(), &files), Ok(file(200)), "known or not");
        for text in ["", "“”", "nothing.iso", "kith1nonsense"] {
            assert_eq!(resolve(text, &files), Err(FileLookupError::None), "{text}");
        }
        let few = &disc.row.file.short()[..7];
        assert_eq!(resolve(few, &files), Err(FileLookupError::TooFew(7)));
    }

    #[test]
    fn what_is_printed_and_pasted_is_found() {
        let mut files = pieces().files.to_vec();
        files[0].row.name = "Müller.iso".into();
        let (id, ticket) = (files[0].row.file, files[0].ticket.to_string());
        for text in [
            format!("Müller.iso ({})", id.short()),
            format!(" {}… ", id.short()),
            format!("<{}\n  {}>", &ticket[..40], &ticket[40..]),
            "'Müller.iso'".into(),
            "Mu\u{308}ller.iso".into(),
            "müller.ISO".into(),
        ] {
            assert_eq!(resolve(&text, &files), Ok(id), "{text:?}");
        }
        files[1].row.name = "müller.iso".into();
        assert_eq!(resolve("Müller.iso", &files), Ok(id), "as it was typed");
        assert!(matches!(resolve("MÜLLER.ISO", &files), Err(FileLookupError::Ambiguous { .. })));
    }

    #[test]
    fn one_of_two_is_never_guessed() {
        let files = pieces().files;
        let Err(FileLookupError::Ambiguous { count, fits }) = resolve("photos", &files) else {
            panic!()
        };
        assert_eq!((count, fits.len()), (2, 2));
        let mut twin = files.to_vec();
        twin[1].row.file = files[0].row.file;
        twin[1].row.file.0[31] ^= 1;
        assert!(resolve(&files[0].row.file.short(), &twin).is_err());
    }

    #[test]
    fn an_id_goes_before_a_name_that_imitates_it() {
        let mut files = pieces().files.to_vec();
        files[1].row.name = files[0].row.file.short();
        assert_eq!(resolve(&files[0].row.file.short(), &files), Ok(files[0].row.file));
    }
}
