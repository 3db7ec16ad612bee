//! kith: a daemon that joins a person's or team's machines into a private, encrypted, self-healing network
//! without a server.
//!
//! Reading order, from the lowest layer up: [`mesh`] (nodes and links), [`streams`] (pipes on a link), [`pieces`]
//! (files by hash), [`folders`] (synced folders), [`mail`] (messages), [`wire`] (frames on a link),
//! [`settings`], [`os`] (the platform layer), [`store`] (the disk), [`net`] (sockets), [`actors`] (the running daemon), [`api`] (the control API),
//! [`cli`] (the commands).
//!
//! The Rust API is internal to the program and may change in any version. The stable interfaces are the command line,
//! the settings, the HTTP API and the protocol.
#![forbid(unsafe_code)]

pub mod cli;
pub mod daemon;
pub mod link;

/// The main function: runs the daemon or the command on the command line.
pub fn main() -> std::process::ExitCode {
    kith_os::memory::share_between_threads();
    kith_os::program::run_main(run)
}

fn run() -> std::process::ExitCode {
    match cli::parse(std::env::args_os()) {
        Err(exit) => exit.into(),
        Ok(line) => {
            cli::name_program(&line);
            match &line.command {
                None => daemon::run(&line.flags).into(),
                Some(cli::Command::Serve { throwaway: true, .. }) => {
                    daemon::run_throwaway(&line.flags).into()
                }
                Some(cli::Command::Serve { detach, .. }) => {
                    daemon::serve(&line.flags, *detach).into()
                }
                Some(command) => cli::run(&line.flags, command, daemon::effective).into(),
            }
        }
    }
}
