//! The files that are delivered with the program: systemd notifications, manual, and the files in `dist/`.

#[path = "../common/mod.rs"]
mod common;
mod installing;
mod manual;
mod notifying;
mod packaging;
mod packing;
mod restarting;
