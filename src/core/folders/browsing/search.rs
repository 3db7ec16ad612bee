//! What a search in a folder finds.

use kith_base::text::typed::unaccented;

/// A path must have all words of a search, in any letter case and with any accents. Its last name
/// must have one of them, or a matching directory would bring all its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Search {
    text: String,
}

impl Search {
    pub fn new(text: &str) -> Search {
        Search { text: unaccented(text) }
    }

    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    pub fn finds(&self, path: &str) -> bool {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        let name = unaccented(name);
        let words = || self.text.split([' ', '/']).filter(|word| !word.is_empty());
        name.contains(&self.text)
            || words().any(|word| has(&name, word))
                && words().all(|word| {
                    has(&name, word) || unaccented(parent).split('/').any(|name| has(name, word))
                })
    }
}

/// A word with `*` must match the whole name.
fn has(name: &str, word: &str) -> bool {
    let Some((first, rest)) = word.split_once('*') else { return name.contains(word) };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = name.strip_prefix(first).and_then(|name| name.strip_suffix(last));
    inner
        .and_then(|inner| {
            middle.split('*').try_fold(inner, |left, part| Some(left.split_once(part)?.1))
        })
        .is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_paths_patterns_and_plain_letters_find_a_file() {
        let finds = |text: &str| Search::new(text).finds("2024/May/Tram in Zu\u{308}rich.MP4");
        for text in ["tram may", "may/tram", "*.mp4", "zurich", "ZÜRICH", "t*in*4", "20* tram"] {
            assert!(finds(text), "{text}");
        }
        for text in ["may", "tram june", "*.mp", "in*", "/"] {
            assert!(!finds(text), "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn a_part_of_a_name_finds_it(before in "[a-zü* ]{0,5}", part in "[a-zÄ* ]{1,6}") {
            let path = format!("d/{before}{part}.txt");
            proptest::prop_assert!(Search::new(&part).finds(&path));
        }
    }
}
