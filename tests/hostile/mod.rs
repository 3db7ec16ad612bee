//! Attacks on a node by strangers and members over real sockets. After each attack the node must run
//! without a panic, release its resources, and accept an honest node.

pub mod client;
mod files;
mod folder_peer;
mod folders;
mod greeting;
mod health;
mod linked;
mod outdated;
mod packets;
mod queries;
mod secrecy;
mod strangers;
mod target;
