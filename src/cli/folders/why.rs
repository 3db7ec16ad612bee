//! `folder why`.

use kith_api::folders::PathExplanation;
use kith_api::op;

use super::args::SomePaths;
use super::call_and_print;
use super::matching::{look_up, targets};
use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::base::words::sentence;

pub fn why(client: &Client, args: &SomePaths) -> Result<(), CliError> {
    CliError::gravest(look_up(client, &args.paths, true)?.into_iter().map(|found| {
        targets(&found?)?.iter().try_for_each(|path| {
            call_and_print(client, &op::why_path().with("path", path), args.json, lines).map(drop)
        })
    }))
}

fn lines(PathExplanation { path, text, remedy, .. }: &PathExplanation) -> String {
    let remedy = remedy.as_ref().map(|remedy| format!("  {}\n", sentence(remedy)));
    format!("{}\n  {}\n{}", sentence(path), sentence(text), remedy.unwrap_or_default())
}
