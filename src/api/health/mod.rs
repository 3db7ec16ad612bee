//! The list of problems and the health of all devices: the driver of [`kith_health`].

mod describe;
mod desktop;
mod disks;
mod gather;
pub(super) mod monitor;
pub(super) mod routes;
mod shapes;
mod state;

pub(super) use gather::{Assessment, assess};
pub use shapes::{AskMute, DeviceHealth, Muted, NetworkHealth, Problem, ProblemFolder};
pub use state::HealthState;
