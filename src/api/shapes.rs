//! The JSON of the API, in both directions: the daemon and the command line use the same types. Each
//! lies with its capability. Fields may be added, never renamed.
//!
//! Where the type of a core already is what clients need, a shape uses it instead of a copy. Such a
//! type derives `ToSchema`, so a change to it shows in `web/openapi.json` and fails that file's
//! test.

pub use crate::base::shapes::router::*;
pub use crate::base::shapes::*;
pub use crate::devices::shapes::commands::*;
pub use crate::devices::shapes::peers::*;
pub use crate::devices::shapes::*;
pub use crate::events::shapes::*;
pub use crate::files::shapes::deliveries::*;
pub use crate::files::shapes::requests::*;
pub use crate::files::shapes::*;
pub use crate::forwards::shapes::*;
pub use crate::messages::shapes::requests::*;
pub use crate::messages::shapes::*;
pub use crate::settings::shapes::*;
pub use crate::ui::shapes::*;
