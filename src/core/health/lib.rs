//! The core of problems and health reports: [`health`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod health;

use kith_folders::folders;
use kith_mail::mail;
use kith_mesh::{mesh, text, wire};
