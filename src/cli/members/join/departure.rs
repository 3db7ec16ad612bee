//! Keeps the decisions that were made for one network out of the next one. This part edits the settings, and
//! [`kith_store::departure`] the state directory.

use std::path::{Path, PathBuf};

use kith_settings::edit::{is_transient, set};
use kith_settings::{CHOSEN_FILE, Loaded, choose};
use kith_store::book_db::BOOK_FILE;
use kith_store::departure::DEPARTURE_FILE;
use kith_store::forwards::SavedForwards;
use kith_text::escape;

use crate::cli::base::config_file::{content, unwritten};
use crate::cli::base::error::CliError;

/// The offers and forwards in the settings, by key.
fn configured(loaded: &Loaded) -> impl Iterator<Item = (&'static str, Vec<String>)> {
    let forward = &loaded.settings.forward;
    let both = [("forward.offer", texts(&forward.offer)), ("forward.open", texts(&forward.open))];
    both.into_iter().filter(|(_, values)| !values.is_empty())
}

fn texts(values: &[impl ToString]) -> Vec<String> {
    values.iter().map(ToString::to_string).collect()
}

/// A node's move into another network.
pub struct Departure<'a> {
    before: &'a Loaded,
    /// The state directory, if the node has run before.
    state_dir: Option<PathBuf>,
    /// Whether the old network had other nodes. If not, the settings were written for the new one.
    had_peers: bool,
}

impl<'a> Departure<'a> {
    pub fn new(before: &'a Loaded, state_dir: Option<PathBuf>, had_peers: bool) -> Departure<'a> {
        let state_dir = state_dir.filter(|dir| dir.join(BOOK_FILE).exists());
        Departure { before, state_dir, had_peers }
    }

    fn withdrawn(&self) -> impl Iterator<Item = (&'static str, Vec<String>)> {
        configured(self.before).filter(|_| self.had_peers)
    }

    /// Empties the offers and forwards in the text of the profile, which also overrides those of `default.toml`. The old
    /// values stay as comments.
    pub fn edit_profile(&self, mut text: String, file: &Path) -> Result<String, CliError> {
        for (key, values) in self.withdrawn() {
            let empty = toml::Value::Array(Vec::new());
            text = set(&text, key, &empty).map_err(|error| unwritten(file, &error))?;
            text += &format!("# Before join: {key} = {}\n", toml::Value::from(values));
        }
        Ok(text)
    }

    /// The files to write in the state directory, with their new content.
    pub fn files(&self) -> Result<Vec<(PathBuf, String)>, CliError> {
        let Some(dir) = &self.state_dir else { return Ok(Vec::new()) };
        let mut files = vec![(dir.join(DEPARTURE_FILE), String::new())];
        let chosen = dir.join(CHOSEN_FILE);
        let keys =
            self.withdrawn().map(|(key, _)| key).chain(["network.controller.target.connect"]);
        let keys: Vec<&str> = keys.filter(|key| self.before.is_chosen(key)).collect();
        if !keys.is_empty() {
            let old = content(&chosen)?.unwrap_or_default();
            let new = keys.into_iter().try_fold(old, |text, key| choose(&text, key, None));
            let new = new.map_err(|why| unwritten(&chosen, &why))?;
            files.push((chosen, new));
        }
        Ok(files)
    }

    /// Fails if a flag or variable sets an offer, because no file can override it.
    pub fn check(&self) -> Result<(), CliError> {
        let mut origins =
            self.withdrawn().filter_map(|(key, _)| Some((key, self.before.origin(key)?)));
        let Some((key, origin)) = origins.find(|(_, origin)| is_transient(origin)) else {
            return Ok(());
        };
        let why = format!("{key} is set by {origin}, and would apply in the new network");
        Err(CliError::usage("cannot leave the network", &why, "remove it there, and join again"))
    }

    /// What stays behind, and what does not.
    pub fn report(&self) -> String {
        let mut lines = Vec::new();
        let mut dropped: Vec<_> = self.withdrawn().collect();
        match self.state_dir.as_deref().map(SavedForwards::read).transpose() {
            Ok(saved) => {
                let SavedForwards { offer, open, .. } = saved.unwrap_or_default();
                dropped.extend([("forward.offer", texts(&offer)), ("forward.open", texts(&open))]);
            }
            Err(_) => {
                lines.push("dropped the saved offers and forwards, which cannot be read".into())
            }
        }
        for (key, values) in dropped {
            let what = if key == "forward.offer" { "offer" } else { "forward" };
            let line = |value: &String| {
                format!("dropped the {what} \"{}\" of the old network", escape(value))
            };
            lines.extend(values.iter().map(line));
        }
        let offers = texts(&self.before.settings.forward.offer);
        if self.had_peers {
            lines.push("web UI grants, folder offers, pins and addresses of the old network are dropped; files and folders stay".into());
        } else if self.state_dir.is_some() && !offers.is_empty() {
            lines.push(format!(
                "forward.offer applies in the new network: {}",
                escape(&offers.join("; "))
            ));
        }
        lines.into_iter().map(|line| line + "\n").collect()
    }
}
