//! The options of a folder that are on or off.
//!
//! A row of the table is a flag of `kith folder set`, a field of the API and a checkbox of the web
//! UI. The store saves it, and the core and the store can read it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Switch {
    /// Its field in JSON. Its flag has hyphens for the underscores.
    pub name: &'static str,
    /// What it does while it is on.
    pub about: &'static str,
    pub is_on: fn(&Switches) -> bool,
    pub change: fn(&mut SwitchChanges) -> &mut Option<bool>,
}

macro_rules! switches {
    ($($name:ident $about:tt)+) => {
        /// Which options of a folder are on.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
        #[serde(default)]
        pub struct Switches {
            $(#[doc = $about] pub $name: bool,)+
        }

        /// New values for some options of a folder. A missing one stays as it is.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
        #[serde(default)]
        pub struct SwitchChanges {
            $(#[doc = $about] pub $name: Option<bool>,)+
        }

        /// All rows, in the order in which they are shown.
        pub const SWITCHES: &[Switch] = &[$(Switch {
            name: stringify!($name),
            about: $about,
            is_on: |switches| switches.$name,
            change: |changes| &mut changes.$name,
        }),+];

        impl Switches {
            pub fn with(self, changes: SwitchChanges) -> Switches {
                Switches { $($name: changes.$name.unwrap_or(self.$name)),+ }
            }
        }
    };
}

switches! {
    confirm_deletes "Hold mass deletions and rewrites until they are confirmed"
    gitignore "Also ignore what .gitignore files name, on all devices"
    ignore_litter "Ignore .DS_Store, Thumbs.db, the lock files of editors and similar files"
    exclude_caches "Leave out ~/.cache and directories with a CACHEDIR.TAG"
}

impl Switch {
    /// Its flag without the dashes.
    pub fn flag(&self) -> String {
        self.name.replace('_', "-")
    }
}
