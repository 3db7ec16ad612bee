//! Hooks: local commands that run on events.
