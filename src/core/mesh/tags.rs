//! Tags: the `key=value` pairs that a node publishes about itself. Any node can claim any tag, so they grant nothing.

use std::collections::BTreeMap;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::record::Card;

/// Maximum length of a tag's key, a topic, or the name of a query.
pub const NAME_BYTES_MAX: usize = 64;
pub const VALUE_BYTES_MAX: usize = 128;
/// Maximum number of tags of a node, and of conditions in a filter.
pub const TAGS_MAX: usize = 16;
/// Maximum length of all `key=value` pairs of a node.
pub const TAGS_BYTES_MAX: usize = 384;
/// Marks a tag among the words of a card. No other word begins with it, so a tag cannot pose as one.
const MARK: char = '+';

/// A text cannot be a key, a topic, or the name of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected 1 to {NAME_BYTES_MAX} of A-Z a-z 0-9 _ . - that begin with a letter or digit")]
pub struct BadTagName;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadTag {
    #[error("write a tag as KEY=VALUE")]
    NoValue,
    #[error("invalid key: {0}")]
    Key(#[from] BadTagName),
    #[error(
        "invalid value for {0}: expected 1 to {VALUE_BYTES_MAX} of A-Z a-z 0-9 _ . - : / @ + [ ]"
    )]
    Value(Keyword),
    #[error("the key {0} occurs twice, but a device has one value for each key")]
    Duplicate(String),
    /// There are too many tags, or they are too long.
    #[error("the limit is {TAGS_MAX} tags with {TAGS_BYTES_MAX} bytes in all")]
    TooMany,
}

/// A tag's key, a topic, or the name of a query. It is safe to print.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, derive_more::Display,
)]
#[serde(try_from = "String")]
pub struct Keyword(String);

impl TryFrom<String> for Keyword {
    type Error = BadTagName;

    fn try_from(text: String) -> Result<Keyword, BadTagName> {
        let is_valid = text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && is_word(&text, NAME_BYTES_MAX, "_.-");
        if is_valid { Ok(Keyword(text)) } else { Err(BadTagName) }
    }
}

impl FromStr for Keyword {
    type Err = BadTagName;

    fn from_str(text: &str) -> Result<Keyword, BadTagName> {
        text.to_owned().try_into()
    }
}

fn is_word(text: &str, bytes_max: usize, punctuation: &str) -> bool {
    (1..=bytes_max).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

/// Parses `key` or `key=value`.
fn parse_pair(text: &str) -> Result<(Keyword, Option<String>), BadTag> {
    let Some((key, value)) = text.split_once('=') else { return Ok((text.parse()?, None)) };
    let key = key.parse()?;
    if !is_word(value, VALUE_BYTES_MAX, "_.-:/@+[]") {
        return Err(BadTag::Value(key));
    }
    Ok((key, Some(value.to_owned())))
}

/// The items of a list that has commas or spaces between them.
pub fn split(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ' ']).filter(|item| !item.is_empty())
}

/// The tags of one node. They are safe to print.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
#[display("{}", Vec::from_iter(self.pairs()).join(" "))]
pub struct Tags(BTreeMap<Keyword, String>);

impl Tags {
    /// Parses `key=value` pairs.
    pub fn parse(pairs: impl IntoIterator<Item: AsRef<str>>) -> Result<Tags, BadTag> {
        let mut tags = Tags::default();
        pairs.into_iter().try_for_each(|pair| tags.add(pair.as_ref()))?;
        Ok(tags)
    }

    /// The tags on a card, without those that are invalid, repeated or over the limit.
    pub fn of(card: &Card) -> Tags {
        let mut tags = Tags::default();
        for pair in card.tags.split(' ').filter_map(|word| word.strip_prefix(MARK)) {
            if tags.add(pair) == Err(BadTag::TooMany) {
                break;
            }
        }
        tags
    }

    fn add(&mut self, pair: &str) -> Result<(), BadTag> {
        let (key, value) = parse_pair(pair)?;
        let value = value.ok_or(BadTag::NoValue)?;
        if self.0.contains_key(&key) {
            return Err(BadTag::Duplicate(key.0));
        }
        let bytes: usize = self.0.iter().map(|(key, value)| key.0.len() + 1 + value.len()).sum();
        if self.0.len() == TAGS_MAX || bytes + pair.len() > TAGS_BYTES_MAX {
            return Err(BadTag::TooMany);
        }
        self.0.insert(key, value);
        Ok(())
    }

    /// These tags without the keys in `remove`, and then with the tags of `set`.
    pub fn changed(mut self, set: Tags, remove: &[Keyword]) -> Result<Tags, BadTag> {
        self.0.retain(|key, _| !remove.contains(key));
        self.0.extend(set.0);
        Tags::parse(self.pairs())
    }

    /// Each tag as `key=value`, ordered by key.
    pub fn pairs(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(key, value)| format!("{key}={value}"))
    }

    /// The words for a card.
    pub(super) fn words(&self) -> impl Iterator<Item = String> {
        self.pairs().map(|pair| format!("{MARK}{pair}"))
    }

    pub fn into_map(self) -> BTreeMap<String, String> {
        self.0.into_iter().map(|(key, value)| (key.0, value)).collect()
    }
}

impl TryFrom<Vec<String>> for Tags {
    type Error = BadTag;

    fn try_from(pairs: Vec<String>) -> Result<Tags, BadTag> {
        Tags::parse(pairs)
    }
}

impl From<Tags> for Vec<String> {
    fn from(tags: Tags) -> Vec<String> {
        tags.pairs().collect()
    }
}

/// Conditions that must all hold: `key=value`, or `key` for any value. The default matches every node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct TagFilter(BTreeMap<Keyword, Option<String>>);

impl TagFilter {
    /// Parses conditions. An empty one is an error, so that an unset variable in a script does not select all nodes.
    pub fn parse(conditions: impl IntoIterator<Item: AsRef<str>>) -> Result<TagFilter, BadTag> {
        let mut filter = BTreeMap::new();
        for condition in conditions {
            let (key, value) = parse_pair(condition.as_ref())?;
            if filter.insert(key.clone(), value).is_some() {
                return Err(BadTag::Duplicate(key.0));
            }
            if filter.len() > TAGS_MAX {
                return Err(BadTag::TooMany);
            }
        }
        Ok(TagFilter(filter))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn matches(&self, tags: &Tags) -> bool {
        self.0.iter().all(|(key, wanted)| {
            tags.0
                .get(key)
                .is_some_and(|value| wanted.as_ref().is_none_or(|wanted| wanted == value))
        })
    }

    /// Each condition as it is written.
    pub fn conditions(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(key, value)| match value {
            Some(value) => format!("{key}={value}"),
            None => key.to_string(),
        })
    }
}

impl TryFrom<String> for TagFilter {
    type Error = BadTag;

    fn try_from(text: String) -> Result<TagFilter, BadTag> {
        TagFilter::parse(text.split_terminator(','))
    }
}

impl From<TagFilter> for String {
    fn from(filter: TagFilter) -> String {
        Vec::from_iter(filter.conditions()).join(",")
    }
}
