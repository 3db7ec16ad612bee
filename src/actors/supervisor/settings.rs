//! The current settings, and reloading them.

use std::fs;
use std::io::ErrorKind;
use std::sync::Arc;

use actix::{Context, Handler, MessageResult};
use kith_mesh::tags::Tags;
use kith_settings::logs;
use kith_settings::{
    CHOSEN_FILE, ExplainedSetting, Loaded, SettingChange, Sources, choose, diff, in_force, load,
    overridden,
};
use kith_store::state_dir::Durability;

use super::super::messages::{
    ChangeSetting, ChangeTags, ConfigWanted, Refused, Reload, Reloaded, SettingsWanted,
};
use super::super::policy;
use super::Supervisor;

impl Supervisor {
    /// Applies the new settings that need no restart.
    fn take_settings(&mut self, loaded: Loaded, ctx: &mut Context<Self>) -> Result<(), Refused> {
        let loaded = in_force(&self.boot.loaded, loaded);
        self.boot.loaded = loaded.map_err(|problems| Refused { why: problems.to_string() })?;
        let log = &self.boot.loaded.settings.log;
        logs::set(&log.levels, log.format);
        self.boot.shared.cadence.set_low_power(self.boot.loaded.settings.network.low_power);
        self.boot.voice.set_prints_pings(self.boot.loaded.settings.network.prints_pings());
        self.boot.health.send_replace(self.boot.loaded.settings.health);
        self.boot.alarms.recheck();
        // The hooks come first, because the Topology takes its query handlers from them.
        self.hooks.configure(self.boot.loaded.hooks.clone());
        if let Some(actors) = &mut self.actors {
            actors.configure(&Arc::new(self.boot.loaded.settings.clone()));
        }
        self.settle_discovery(ctx);
        self.settle_port_mapper(ctx);
        Ok(())
    }
}

impl Handler<ConfigWanted> for Supervisor {
    type Result = MessageResult<ConfigWanted>;

    fn handle(&mut self, _: ConfigWanted, _: &mut Context<Self>) -> Self::Result {
        MessageResult(policy::setting_rows(&self.boot.loaded))
    }
}

impl Handler<SettingsWanted> for Supervisor {
    type Result = Result<Vec<ExplainedSetting>, Refused>;

    fn handle(&mut self, _: SettingsWanted, _: &mut Context<Self>) -> Self::Result {
        Ok(load(&self.boot.sources).map_err(refused)?.explain())
    }
}

impl Supervisor {
    /// Applies settings that were read, and returns the keys that have changed.
    fn reload(&mut self, loaded: Loaded, ctx: &mut Context<Self>) -> Result<Reloaded, Refused> {
        let told = &self.boot.loaded.warnings;
        loaded.warnings.iter().filter(|w| !told.contains(w)).for_each(|w| log::warn!("{w}"));
        let changes = diff(&self.boot.loaded, &loaded);
        let keys = |changes: &[SettingChange]| {
            changes.iter().map(|c| c.key.to_owned()).collect::<Vec<_>>()
        };
        let (applied, needs_restart) = (keys(&changes.applied), keys(&changes.needs_restart));
        log::info!(
            "configuration reloaded: {} applied, {} need a restart {needs_restart:?}",
            applied.len(),
            needs_restart.len()
        );
        let overridden = overridden(&self.boot.loaded, &loaded);
        self.take_settings(loaded, ctx).map(|()| Reloaded { applied, needs_restart, overridden })
    }

    fn change(
        &mut self,
        ChangeSetting { key, value }: ChangeSetting,
        ctx: &mut Context<Self>,
    ) -> Result<Reloaded, Refused> {
        let before = match (&self.boot.sources.chosen, &self.boot.state) {
            (Some(text), _) => text.clone(),
            (None, Some(state)) => {
                fs::read_to_string(state.path().join(CHOSEN_FILE)).or_else(|error| {
                    let none = error.kind() == ErrorKind::NotFound;
                    if none { Ok(String::new()) } else { Err(refused(error)) }
                })?
            }
            (None, None) => String::new(),
        };
        let text = choose(&before, &key, value.as_deref()).map_err(refused)?;
        let sources = Sources { chosen: Some(text.clone()), ..self.boot.sources.clone() };
        let loaded = load(&sources).map_err(|problems| {
            // If the settings are wrong without the new value, the origin matters.
            let was_valid = load(&self.boot.sources).is_ok();
            refused(if was_valid { problems.of_entered_value() } else { problems.to_string() })
        })?;
        let downloads = &loaded.settings.pieces.dir;
        if *downloads != self.boot.loaded.settings.pieces.dir && downloads.is_file() {
            return Err(refused(format!("{} is a file, not a directory", downloads.display())));
        }
        if value.is_some() && !loaded.is_chosen(&key) {
            let origin = loaded.origin(&key).unwrap_or_default();
            return Err(refused(format!("it is overridden by {origin}")));
        }
        match &self.boot.state {
            Some(state) => {
                // The file is not synced, because waiting for the disk would hold up all cores. A power failure may
                // undo the change.
                let mode = Durability::Cached;
                state.write_atomic(CHOSEN_FILE, text.as_bytes(), 0o600, mode).map_err(refused)?;
            }
            None => self.boot.sources = sources,
        }
        self.reload(loaded, ctx)
    }
}

fn refused(why: impl std::fmt::Display) -> Refused {
    Refused { why: why.to_string() }
}

impl Handler<ChangeSetting> for Supervisor {
    type Result = Result<Reloaded, Refused>;

    fn handle(&mut self, message: ChangeSetting, ctx: &mut Context<Self>) -> Self::Result {
        self.change(message, ctx)
    }
}

impl Handler<ChangeTags> for Supervisor {
    type Result = Result<Tags, Refused>;

    fn handle(&mut self, change: ChangeTags, ctx: &mut Context<Self>) -> Self::Result {
        const KEY: &str = "tags";
        if change.reset {
            self.change(ChangeSetting { key: KEY.into(), value: None }, ctx)?;
        }
        let old = &self.boot.loaded.settings.tags;
        let new = old.clone().changed(change.set, &change.remove).map_err(refused)?;
        if new != *old {
            let list = toml::Value::from(Vec::from(new.clone()));
            self.change(ChangeSetting { key: KEY.into(), value: Some(list.to_string()) }, ctx)?;
        }
        Ok(new)
    }
}

impl Handler<Reload> for Supervisor {
    type Result = Result<Reloaded, Refused>;

    fn handle(&mut self, _: Reload, ctx: &mut Context<Self>) -> Self::Result {
        let loaded = load(&self.boot.sources).map_err(refused)?;
        let reloaded = self.reload(loaded, ctx)?;
        // After SIGHUP, the log is the only answer.
        for setting in &reloaded.overridden {
            log::warn!("{} from {} is overridden by {}", setting.key, setting.ignored, setting.by);
        }
        Ok(reloaded)
    }
}
