//! `send -`: hands standard input to the daemon, which keeps it until it is received.

use std::io::{self, Read};

use kith_api::op;

use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};

const PART_BYTES: u64 = 1 << 20;

/// Returns the path of the daemon's copy.
pub fn spool(client: &Client, name: &str) -> Result<String, CliError> {
    let number = kith_store::random_number();
    let failure = |why: String| {
        CliError::new(Exit::Failed, "nothing was sent", why, "check the command before the pipe")
    };
    let mut at = 0;
    loop {
        let mut part = Vec::new();
        io::stdin()
            .take(PART_BYTES)
            .read_to_end(&mut part)
            .map_err(|error| failure(format!("cannot read standard input: {error}")))?;
        if part.is_empty() && at == 0 {
            return Err(failure("standard input is empty".into()));
        }
        let request = op::spool_part().with("number", number).with("name", name).with("at", at);
        let spooled = client.upload(&request, &part)?;
        if part.is_empty() {
            return Ok(spooled.path);
        }
        at += part.len() as u64;
    }
}
