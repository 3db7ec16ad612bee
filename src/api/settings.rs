//! The routes that explain all settings, and change a setting while the daemon runs.

pub(super) mod catalog;
pub(crate) mod restart;
pub(crate) mod shapes;

use actix_web::web;
use kith_actors::messages::{ChangeSetting, Reloaded, SettingsWanted};
use serde::{Deserialize, Serialize};

use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

operations! {
    /// Lists all settings with their explanations
    settings: get "/api/v1/settings" -> Settings;
        [tag = "see"] 200 "in the order of default.toml, secrets redacted",
        409 "the settings files have errors";
    /// Changes a setting permanently
    ///
    /// The new value is saved in `settings.toml` in the state directory. It has precedence over the settings files, but not
    /// over environment variables and flags. This request also reads the settings files again, but does not change them.
    change_setting: post "/api/v1/settings" (AskSetting) -> Reloaded;
        [tag = "steer"] 200 "what was applied, and what needs a restart", 409 "the request was refused";
}

/// Response to `GET settings`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Settings {
    /// The settings, in the order of `default.toml`.
    pub settings: Vec<ExplainedSetting>,
}

/// A setting with its explanation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ExplainedSetting {
    /// Its full key, such as `log.format`.
    pub key: String,
    /// Its name for users, such as "Upload limit".
    pub title: String,
    /// The section in which to show it, such as "Network" or "Transfers".
    pub group: String,
    /// The unit of its value; null if it is not a quantity.
    #[cfg_attr(test, schema(required))]
    pub unit: Option<SettingUnit>,
    /// What it does, in one sentence.
    pub summary: String,
    /// Whether few users need it, so that it can be hidden by default.
    pub advanced: bool,
    /// What it means, with its unit and range.
    pub about: String,
    /// Its value, in the form for `-s KEY=VALUE`. If a new value waits for a restart, this is the new value.
    pub value: String,
    /// Its default, in the form for `-s KEY=VALUE`.
    pub default: String,
    /// All valid values, if it is a flag or a choice; empty for other types.
    pub choices: Vec<String>,
    /// Whether the value is a number of bytes.
    pub bytes: bool,
    /// Where the value comes from: `default`, a file with its line, an environment variable or a flag.
    pub origin: String,
    /// Whether the value comes from `POST settings`.
    pub chosen: bool,
    /// Whether a change takes effect only after a restart.
    pub restart: bool,
    /// Why `POST settings` cannot change it; none if it can.
    pub fixed: Option<String>,
}

/// The unit of a setting's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SettingUnit {
    /// A size.
    Bytes,
    /// A data rate.
    BytesPerSecond,
    /// A duration.
    Seconds,
    /// A number of items.
    Count,
}

/// Body of `POST settings`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskSetting {
    /// Its full key, such as `log.format`.
    pub key: String,
    /// Its new value, in the form for `-s KEY=VALUE`. Null removes the change, so that the settings files decide again.
    pub value: Option<String>,
}

async fn settings(context: web::Data<ApiContext>) -> Answer<Settings> {
    let rows = context.ask(SettingsWanted).await?;
    let rows = rows.map_err(|why| Failure::refused("cannot read the settings", why))?;
    answer(Settings { settings: rows.into_iter().map(explained).collect() })
}

fn explained(row: kith_settings::ExplainedSetting) -> ExplainedSetting {
    let entry = catalog::entry(row.key);
    ExplainedSetting {
        key: row.key.into(),
        title: entry.title.into(),
        group: entry.group.into(),
        unit: entry.unit,
        summary: entry.summary.into(),
        advanced: entry.advanced,
        about: row.about,
        value: row.value,
        default: row.default,
        choices: row.choices.into_iter().map(str::to_owned).collect(),
        bytes: row.bytes,
        origin: row.origin,
        chosen: row.chosen,
        restart: row.restart,
        fixed: Some(row.fixed).filter(|why| !why.is_empty()),
    }
}

async fn change_setting(
    context: web::Data<ApiContext>,
    body: web::Json<AskSetting>,
) -> Answer<Reloaded> {
    let AskSetting { key, value } = body.into_inner();
    let what = format!("{key} was not changed");
    let message = ChangeSetting { key, value };
    let changed = context.ask(message).await?;
    answer(changed.map_err(|why| Failure::refused(&what, why))?)
}
