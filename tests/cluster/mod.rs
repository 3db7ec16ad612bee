//! Several real daemons on loopback: they find, lose and find each other again, and follow commands.

mod alone;
mod autoscaling;
mod broadcasts;
mod directory;
mod doctor;
mod elsewhere;
mod failing;
mod forwarding;
mod hooks;
mod inviting;
mod joining;
mod lan;
mod link;
mod low_power;
mod members;
mod predecessors;
mod programs;
mod queries;
mod quiet;
mod remote_ui;
mod restarting;
mod routing;
mod setup;
mod steering;
mod trusting;
mod tunnels;
