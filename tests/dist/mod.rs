//! The files that are delivered with the program: systemd notifications, manual, and the files in `dist/`.

mod installing;
mod manual;
mod notifying;
mod packaging;
mod packing;
mod restarting;
