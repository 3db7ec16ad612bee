//! `kith`: runs the daemon, or the command on the command line.
#![forbid(unsafe_code)]

fn main() -> std::process::ExitCode {
    kith::main()
}
