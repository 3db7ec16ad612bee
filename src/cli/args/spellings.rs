//! Rewrites the command lines that clap cannot describe: those of kith's predecessors, and that of `ssh`.

use std::ffi::OsString;
use std::net::{IpAddr, SocketAddr};

use clap::Command;
use kith_text::address::DEFAULT_PORT;

/// The commands of `folder` that also work without that word.
const FOLDER_COMMANDS: [&str; 6] =
    ["conflicts", "pause", "rescan", "resolve", "resume", "versions"];

/// The same command line as clap reads it. Nothing after the command is changed.
pub fn standardize(command: &Command, words: &[OsString]) -> Vec<OsString> {
    let mut rest = words.iter().cloned().peekable();
    let mut line = Vec::from_iter(rest.next());
    let has = |flag: &str| words.iter().any(|word| word.to_string_lossy().starts_with(flag));
    while let Some(word) = rest.next() {
        match word.to_string_lossy().as_ref() {
            "-S" if has("--port") => {}
            "-S" => line.push(format!("--port={DEFAULT_PORT}").into()),
            flag if flag.starts_with('-') => {
                line.push(word.clone());
                line.extend(rest.next_if(|_| takes_next_word(command, flag)));
            }
            name @ ("PUSH" | "PULL") => {
                line.extend([name.to_lowercase().into(), "--plain".into()]);
                break;
            }
            name if FOLDER_COMMANDS.contains(&name) => {
                line.extend(["folder".into(), word.clone()]);
                break;
            }
            // ssh has its own -c, -p and -s.
            "ssh" if rest.peek().is_some_and(|next| next != "-h" && next != "--help") => {
                line.extend(["ssh".into(), "--".into()]);
                break;
            }
            other => {
                let Some(address) = address(other) else {
                    line.push(word.clone());
                    break;
                };
                line.push(format!("--connect={address}").into());
            }
        }
    }
    line.extend(rest);
    line
}

/// Whether a flag is followed by its value.
pub fn takes_next_word(command: &Command, flag: &str) -> bool {
    command.get_arguments().any(|arg| {
        let short = arg.get_short().map(|short| format!("-{short}"));
        let long = arg.get_long().map(|long| format!("--{long}"));
        arg.get_action().takes_values() && [short, long].iter().flatten().any(|name| name == flag)
    })
}

/// A host name counts only with a port, so that a mistyped command never starts a daemon.
fn address(word: &str) -> Option<String> {
    if let Ok(ip) = word.trim_matches(['[', ']']).parse::<IpAddr>() {
        return Some(SocketAddr::new(ip, DEFAULT_PORT).to_string());
    }
    let (host, port) = word.rsplit_once(':')?;
    (!host.is_empty() && port.parse::<u16>().is_ok()).then(|| word.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args;

    fn rewritten(line: &str) -> String {
        let words = Vec::from_iter(line.split(' ').map(OsString::from));
        standardize(&args::command(), &words).join(" ".as_ref()).into_string().unwrap()
    }

    #[test]
    fn the_predecessors_lines_become_ours() {
        for (theirs, ours) in [
            ("node -S", "node --port=8100"),
            ("node -S --port 7", "node --port 7"),
            ("node 192.0.2.1 ::1", "node --connect=192.0.2.1:8100 --connect=[::1]:8100"),
            ("node nas:9 -p a [::1]:7", "node --connect=nas:9 -p a --connect=[::1]:7"),
            ("node -p a PULL", "node -p a pull --plain"),
            ("node PUSH --to ::1 --msg PULL", "node push --plain --to ::1 --msg PULL"),
            ("kith -p ssh ssh -p 22 nas", "kith -p ssh ssh -- -p 22 nas"),
        ] {
            assert_eq!(rewritten(theirs), ours);
        }
    }

    #[test]
    fn values_and_mistyped_commands_stay() {
        for line in ["node --connect a:1", "node -p PULL", "node notes.txt", "kith ssh --help"] {
            assert_eq!(rewritten(line), line);
        }
    }

    proptest::proptest! {
        #[test]
        fn the_arguments_of_a_command_stay(line in "kith msg( -S| PUSH| ssh| ::1| \\PC{0,5}){0,5}") {
            proptest::prop_assert_eq!(rewritten(&line), line);
        }
    }
}
