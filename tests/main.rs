//! Tests of the whole program. Most of them run real daemons, which `common` drives.

mod cli;
mod cluster;
mod common;
mod dist;
mod docs;
mod folders;
mod health;
mod hostile;
mod household;
mod mail;
mod pieces;
mod reach;
mod steps;
mod tidy;
mod tiers;
