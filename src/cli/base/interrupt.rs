//! Handles Ctrl-C in commands that wait for the daemon.

use super::terminal_style::print_aside;

/// The usual exit status after SIGINT.
const INTERRUPTED: i32 = 130;

/// Makes Ctrl-C print the current result of `words` to stderr and exit. If that cannot be set up, Ctrl-C exits
/// silently. In both cases, the daemon continues its work.
pub fn says(words: impl Fn() -> String + Send + 'static) {
    let wait = move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let heard = runtime.and_then(|runtime| runtime.block_on(tokio::signal::ctrl_c()));
        if heard.is_ok() {
            print_aside(&format!("\n{}\n", words()));
            std::process::exit(INTERRUPTED);
        }
    };
    // If the thread cannot be started, Ctrl-C ends the process as usual.
    let _ = std::thread::Builder::new().name("interrupt".into()).spawn(wait);
}
