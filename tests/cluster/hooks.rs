//! Hooks and `events` with real daemons.
