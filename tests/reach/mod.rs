//! Nodes in separate homes, on an internet that the tests build from network namespaces.

mod firewall;
mod folder;
mod global_discovery;
mod lost_device;
mod matrix;
mod one_relay;
mod proxy;
mod restarts;
mod router;
mod ssh;
