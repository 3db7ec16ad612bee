//! A synced folder in the home of each node.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use crate::common::{LONG, Node};

const NAME: &str = "shared";

fn path(node: &Node, file: &str) -> PathBuf {
    node.home.path().join(NAME).join(file)
}

/// Creates the folder, and returns its ticket.
pub fn add(node: &Node) -> String {
    fs::create_dir(path(node, "")).expect("our own directory");
    let printed = node.tell(&["folder", "add", NAME]);
    let ticket = printed.split_whitespace().find(|word| word.starts_with("kithfolder1"));
    ticket.expect("a ticket").into()
}

pub fn join(node: &Node, ticket: &str) {
    node.tell(&["folder", "join", ticket, NAME]);
}

/// Saves a file that contains its own name `times` times.
pub fn save(node: &Node, file: &str, times: usize) {
    fs::write(path(node, file), file.repeat(times)).expect("our own file");
}

/// Waits until a node has a file that [`save`] has made on another one.
pub fn receive(node: &Node, file: &str, times: usize) -> Result<(), String> {
    let begun = Instant::now();
    let content = file.repeat(times);
    while !fs::read_to_string(path(node, file)).is_ok_and(|found| found == content) {
        if begun.elapsed() > LONG {
            return Err(format!("{} lacks {file}:\n{}", node.label, node.tell(&["folders", NAME])));
        }
        thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}
