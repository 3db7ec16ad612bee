//! Unicode normalisation on macOS.
//!
//! Its file systems treat the composed form (NFC) and the decomposed form (NFD) of a name as the same name, and many of
//! its programs write NFD. Other systems tell them apart, and their programs write NFC. So kith shares NFC.

use std::borrow::Cow;

use unicode_normalization::{UnicodeNormalization, is_nfc};

use super::Unsupported;

pub(crate) fn check(name: &[u8]) -> Result<(), Unsupported> {
    match str::from_utf8(name) {
        Ok(name) if is_nfc(name) => Ok(()),
        // The next scan would report the composed name, which would rename the file on the other machines.
        Ok(_) => {
            Err(Unsupported("on macOS, only names in Unicode normalisation form NFC are synced"))
        }
        Err(_) => Err(Unsupported("macOS requires names to be valid UTF-8")),
    }
}

/// A name or relative path in NFC.
pub(crate) fn shared(path: &[u8]) -> Cow<'_, [u8]> {
    match str::from_utf8(path) {
        Ok(text) if !is_nfc(text) => text.nfc().collect::<String>().into_bytes().into(),
        _ => path.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decomposed_name_is_shared_composed_and_is_not_created() {
        for (decomposed, composed) in
            [("Zoe\u{308}", "Zoë"), ("\u{30ab}\u{3099}", "ガ"), ("e\u{301}/a", "é/a")]
        {
            assert_eq!(*shared(decomposed.as_bytes()), *composed.as_bytes());
            assert_eq!(*shared(composed.as_bytes()), *composed.as_bytes());
            assert_eq!(check(composed.as_bytes()), Ok(()));
            assert!(check(decomposed.as_bytes()).unwrap_err().0.contains("NFC"));
        }
        assert!(check(b"caf\xe9").is_err());
        assert_eq!(*shared(b"caf\xe9"), *b"caf\xe9");
    }
}
