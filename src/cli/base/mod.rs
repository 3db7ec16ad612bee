//! What all commands share: finding and asking the daemon, errors, and printing.

pub mod client;
pub mod config_file;
pub mod daemon;
pub mod environment_file;
pub mod error;
pub mod flags;
pub mod interrupt;
pub mod layout;
pub mod output;
pub mod own_node;
pub mod paste;
pub mod program_name;
pub mod prompt;
pub mod qr_code;
pub mod recipients;
pub mod reconnect;
pub mod terminal_style;
pub mod time_zone;
pub mod timeout;
pub mod vocabulary;
pub mod watch;
pub mod words;
