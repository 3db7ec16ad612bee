//! Finds values in the user's files that have no effect, because a setting chosen in the web UI overrides them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::load::Loaded;
use super::merge::EffectiveValue;
use super::table::ROWS;

/// A setting whose value in the files has no effect. `POST settings` with a null value drops the override.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Overridden)]
pub struct OverriddenSetting {
    /// Its full key, such as `forward.offer`.
    pub key: String,
    /// The file and line of the ignored value; `default` if the line was just removed.
    pub ignored: String,
    /// The file and line of the value in force.
    pub by: String,
}

/// The settings that [`CHOSEN_FILE`](super::CHOSEN_FILE) overrides in `new`, in the order of `default.toml`. Removing a
/// line has no effect either, so a setting also counts if a file had it in `old`.
pub fn overridden(old: &Loaded, new: &Loaded) -> Vec<OverriddenSetting> {
    let of = |key: &'static str| {
        let ignored = new.without_chosen.get(key)?;
        let chosen = new.effective.get(key)?;
        let written = is_in_file(new, ignored)
            || old.without_chosen.get(key).is_some_and(|before| is_in_file(old, before));
        (new.is_chosen(key) && written && ignored.value != chosen.value).then(|| {
            OverriddenSetting {
                key: key.into(),
                ignored: ignored.layer.clone(),
                by: chosen.layer.clone(),
            }
        })
    };
    ROWS.iter().filter_map(|row| of(row.key)).collect()
}

fn is_in_file(loaded: &Loaded, value: &EffectiveValue) -> bool {
    loaded.files.iter().any(|file| value.layer.starts_with(&format!("{}:", file.display())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Sources, choose, load};

    const KEY: &str = "pieces.transfers_max";

    /// The settings with this profile, and with the value 4 chosen for [`KEY`].
    fn loaded(profile: &str, sets: &[&str]) -> Loaded {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("network")).unwrap();
        std::fs::write(dir.path().join("network/home.toml"), profile).unwrap();
        let sources = Sources {
            config_dir: Some(dir.path().into()),
            profile: Some("home".into()),
            sets: sets.iter().map(ToString::to_string).collect(),
            chosen: Some(choose("", KEY, Some("4")).unwrap()),
            ..Sources::default()
        };
        load(&sources).unwrap()
    }

    #[test]
    fn only_a_file_value_that_differs_from_the_chosen_one_is_reported() {
        let other = loaded("pieces.transfers_max = 3", &[]);
        let [found] = &overridden(&other, &other)[..] else { panic!("one setting") };
        assert_eq!(found.key, KEY);
        assert!(found.ignored.ends_with("home.toml:1"), "{found:?}");
        assert!(found.by.contains("settings.toml:"), "{found:?}");
        for silent in [
            loaded("pieces.transfers_max = 4", &[]),
            loaded("", &[]),
            loaded("pieces.transfers_max = 3", &["pieces.transfers_max=9"]),
        ] {
            assert_eq!(overridden(&silent, &silent), []);
        }
    }

    #[test]
    fn a_removed_line_is_reported() {
        let found = overridden(&loaded("pieces.transfers_max = 4", &[]), &loaded("", &[]));
        assert_eq!(found.iter().map(|one| &*one.ignored).collect::<Vec<_>>(), ["default"]);
    }
}
