//! Finds an invitation, a recovery code or a folder ticket in pasted text, such as a quoted and wrapped e-mail.

use std::str::FromStr;

use kith_folders::replica::code::{BadCode, CHARACTERS, RecoveryCode};

/// A code is joined from at most this many parts. The longest invitation has 78 lines of 40 characters.
const PARTS_MAX: usize = 100;
/// Maximum length of a text that is searched.
pub const PASTED_BYTES_MAX: usize = 64 << 10;

/// A text of letters and digits that has a checksum.
pub trait PastedCode: FromStr + PartialEq {
    /// How every code of this kind begins, in lower case.
    const PREFIX: &str;

    /// How far a text with this error is from a whole code. The nearest guess at where a damaged
    /// code ends gives the diagnosis.
    fn distance(_error: &Self::Err) -> usize {
        0
    }
}

/// Why a text does not contain exactly one code.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasteError<E> {
    /// There is none, or it is damaged.
    #[error("{0}")]
    Invalid(E),
    /// There are different ones.
    #[error("the text contains more than one; paste only the one that you mean")]
    Several,
}

/// Reads the one code in a text. Words around it and any punctuation within it are ignored: its checksum shows where it
/// ends.
pub fn find<T: PastedCode>(text: &str) -> Result<T, PasteError<T::Err>> {
    let [code] =
        find_all(text).map_err(PasteError::Invalid)?.try_into().map_err(|_| PasteError::Several)?;
    Ok(code)
}

/// Reads the different codes in a text. There is at least one.
pub fn find_all<T: PastedCode>(text: &str) -> Result<Vec<T>, T::Err> {
    let whole = text.parse().map(|code| vec![code]);
    if whole.is_ok() || text.len() > PASTED_BYTES_MAX {
        return whole;
    }
    let mut letters = String::new();
    let mut ends = Vec::new();
    for word in text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()) {
        letters += &word.to_ascii_lowercase();
        ends.push(letters.len());
    }
    let mut starts = letters.match_indices(T::PREFIX).map(|(start, _)| start).peekable();
    let mut found = Vec::new();
    let mut damage = None;
    while let Some(start) = starts.next() {
        let next = starts.peek().copied().unwrap_or(letters.len());
        let first = ends.partition_point(|end| *end <= start + T::PREFIX.len());
        for end in ends[first..].iter().take(PARTS_MAX).take_while(|end| **end <= next) {
            match letters[start..*end].parse() {
                Ok(code) if found.contains(&code) => {}
                Ok(code) => found.push(code),
                Err(error) => damage = damage.into_iter().chain([error]).min_by_key(T::distance),
            }
        }
    }
    match damage {
        _ if !found.is_empty() => Ok(found),
        // The error for the whole text would be about the words around the code.
        Some(error) if text.trim().contains(char::is_whitespace) => Err(error),
        _ => whole,
    }
}

impl PastedCode for RecoveryCode {
    const PREFIX: &str = "kithreplica";

    fn distance(error: &BadCode) -> usize {
        if let BadCode::Length(length) = error { length.abs_diff(CHARACTERS) } else { 0 }
    }
}

impl PastedCode for kith_members::OwnerKey {
    const PREFIX: &str = "kithrecover";
}

impl PastedCode for kith_folders::ticket::FolderTicket {
    const PREFIX: &str = "kithfolder";
}

#[cfg(test)]
mod tests {
    use kith_members::{BadRecoveryCode, OwnerKey};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_code_is_found_however_it_is_wrapped_and_quoted(
            seed in any::<[u8; 32]>(),
            before in "\\PC{0,40}",
            after in "([ \n.”。]\\PC{0,40})?",
            width in 1..80usize,
            wrap in "(\r?\n|=\n|-\n|\\\\\n|\u{200b}| )(> |>> |\\| |# |  )?",
        ) {
            let key = OwnerKey::from_seed(seed);
            let chars = Vec::from_iter(key.code().chars());
            let wrapped = Vec::from_iter(chars.chunks(width).map(String::from_iter)).join(&wrap);
            prop_assert_eq!(find(&format!("{before}{wrapped}{after}")), Ok(key));
        }

        #[test]
        fn other_text_contains_no_code(text in "((kithrecover1?)?\\PC{0,70}){0,4}") {
            prop_assert!(find::<OwnerKey>(&text).is_err());
        }
    }

    #[test]
    fn a_code_may_be_repeated_but_none_is_guessed_from_two() {
        let [one, other] = [1, 2].map(|byte| OwnerKey::from_seed([byte; 32]));
        let reply = |quoted: &OwnerKey| format!("Use {}\n\n> {}", one.code(), quoted.code());
        assert_eq!(find(&reply(&one)), Ok(one.clone()));
        assert_eq!(find::<OwnerKey>(&reply(&other)), Err(PasteError::Several));
    }

    #[test]
    fn a_mistyped_backup_code_gets_the_same_diagnosis_with_words_after_it() {
        let code = RecoveryCode::new(&kith_folders::FolderKey::Write([1; 32]), [2; 32]).to_string();
        let (start, end) = code.split_at(15);
        for (typed, error) in [
            (
                format!("{start}{}{}", if end.starts_with('a') { 'b' } else { 'a' }, &end[1..]),
                BadCode::Mistyped,
            ),
            (format!("{start}{}", &end[1..]), BadCode::Length(CHARACTERS - 1)),
        ] {
            for text in
                [format!("{typed} (papers, printed in May)"), typed.replace('-', " "), typed]
            {
                let found = find::<RecoveryCode>(&text);
                assert_eq!(found, Err(PasteError::Invalid(error.clone())), "{text}");
            }
        }
    }

    #[test]
    fn the_error_is_about_the_code_and_not_about_the_words_around_it() {
        let cut = format!("Here it is: {}\nBye", &OwnerKey::from_seed([1; 32]).code()[..50]);
        assert_eq!(find::<OwnerKey>(&cut), Err(PasteError::Invalid(BadRecoveryCode::Checksum)));
        assert_eq!(find::<OwnerKey>("no code"), Err(PasteError::Invalid(BadRecoveryCode::Other)));
    }
}
