//! Several real daemons on loopback: they find, lose and find each other again, and follow commands.

#[path = "../common/mod.rs"]
mod common;
mod doctor;
mod elsewhere;
mod failing;
mod forwarding;
mod inviting;
mod joining;
mod lan;
mod members;
mod programs;
mod restarting;
mod routing;
mod steering;
mod trusting;
mod tunnels;
