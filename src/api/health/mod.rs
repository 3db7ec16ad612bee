//! The list of problems and the health of all devices: the driver of [`kith_health`].

mod describe;
mod desktop;
mod gather;
pub(super) mod monitor;
pub(super) mod routes;
mod shapes;

pub(super) use self::gather::{Assessment, assess};
pub use self::shapes::{AskMute, DeviceHealth, Muted, NetworkHealth, Problem, ProblemFolder};
pub use crate::base::state::health::HealthState;
