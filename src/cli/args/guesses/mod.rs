//! Answers a wrong command line with the right one. A guess is only printed, never run.

mod table;

use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsString;
use std::path::Path;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, Command};
use kith_text::in_shell;

use self::table::{ADVICE, DESTRUCTIVE, WORDS};
use super::spellings::takes_next_word;
use crate::cli::base::program_name::typed;

/// Maximum number of lines that are tried.
const TRIED_MAX: usize = 128;

/// The words from the command on.
type Line = Vec<String>;

/// Passes on what clap has made of a line, with a better error if there is one.
pub fn review(
    words: &[OsString],
    parsed: Result<ArgMatches, clap::Error>,
) -> Result<ArgMatches, clap::Error> {
    match &parsed {
        Ok(matches) if !is_misread(matches) => return parsed,
        Err(error) if !error.use_stderr() => return parsed,
        _ => {}
    }
    let mut command = super::command();
    let words = Line::from_iter(words.iter().skip(1).map(|word| word.to_string_lossy().into()));
    let mut start = 0;
    while let Some(flag) = words.get(start).filter(|word| word.starts_with('-')) {
        start += 1 + usize::from(takes_next_word(&command, flag));
    }
    let (flags, line) = words.split_at(start.min(words.len()));
    let mut tips =
        Vec::from_iter(corrections(&mut command, line).iter().map(|line| shown(flags, line)));
    if tips.is_empty() {
        tips.extend(advice(&command, line).map(str::to_owned));
    }
    let parsed = parsed.map_err(without_risky_tips);
    if tips.is_empty() {
        return parsed;
    }
    let said = parsed
        .err()
        .map_or("this is written differently in kith".into(), |error| error.to_string());
    let problem = said.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
    let tips: String = tips.iter().map(|tip| format!("  try: {tip}\n")).collect();
    Err(clap::Error::raw(ErrorKind::InvalidValue, format!("{problem}\n{tips}")))
}

/// Whether a valid line cannot work, or has a command where a directory belongs, as in `sync pause`.
fn is_misread(matches: &ArgMatches) -> bool {
    let Some((name, arguments)) = matches.subcommand() else { return false };
    let value = |id: &str| arguments.get_raw(id)?.next()?.to_str();
    match name {
        "sync" | "backup" => value("dir").is_some_and(|word| {
            !Path::new(word).exists() && (is_in_table(name, word) || is_command(word))
        }),
        "forward" => {
            let local = value("local").unwrap_or_default();
            let is_port = |word: &str| word == "-" || word.parse::<u16>().is_ok();
            match value("to") {
                Some(to) => !is_port(local) || !to.contains(':'),
                None => {
                    !arguments.get_flag("stop")
                        && local.split_once(':').is_none_or(|(first, _)| is_port(first))
                }
            }
        }
        _ => false,
    }
}

/// Whether a row of [`WORDS`] begins with these two words.
fn is_in_table(first: &str, second: &str) -> bool {
    WORDS.iter().any(|(theirs, _)| {
        let mut patterns = theirs.split(' ');
        [first, second].iter().all(|word| patterns.next().is_some_and(|all| is_one_of(all, word)))
    })
}

/// Whether a word is a command of `folder`.
fn is_command(word: &str) -> bool {
    let command = super::command();
    command.find_subcommand("folder").is_some_and(|folder| folder.find_subcommand(word).is_some())
}

fn is_one_of(alternatives: &str, word: &str) -> bool {
    alternatives.split('|').any(|one| one == word)
}

fn advice(command: &Command, line: &[String]) -> Option<&'static str> {
    let known =
        Vec::from_iter(leaf(command, line).0.get_arguments().filter_map(|arg| arg.get_long()));
    let words = || {
        line.iter()
            .enumerate()
            .filter(|(at, word)| *at == 0 || word.starts_with("--"))
            .filter_map(|(_, word)| word.split('=').next())
            .filter(|word| !known.contains(&word.trim_start_matches('-')))
    };
    ADVICE
        .iter()
        .find(|(theirs, _)| words().any(|word| is_one_of(theirs, word)))
        .map(|(_, text)| *text)
}

fn shown(flags: &[String], line: &[String]) -> String {
    // An exclusion covers only the files that match a pattern now.
    if let [_, verb, path] = line
        && verb == "exclude"
        && let Some((directory, pattern)) = path.rsplit_once('/')
        && pattern.contains('*')
    {
        return format!("echo {} >> {}/.kithignore", in_shell(pattern), in_shell(directory));
    }
    let mut text = typed().to_owned();
    for word in flags.iter().chain(line) {
        let word = match word {
            _ if text.ends_with(" --token") => "TOKEN",
            _ if word.starts_with("--token=") => "--token=TOKEN",
            word => word,
        };
        text += &format!(" {}", in_shell(word));
    }
    text
}

/// The valid line that the fewest rewrites lead to, or else the commands that its first word names.
fn corrections(command: &mut Command, line: &[String]) -> Vec<Line> {
    let mut seen = BTreeSet::from([line.to_vec()]);
    let has_advice = advice(command, line).is_some();
    let mut open = VecDeque::from([line.to_vec()]);
    while let Some(line) = open.pop_front().filter(|_| seen.len() < TRIED_MAX) {
        for next in rewrites(command, &line).into_iter().filter(|next| seen.insert(next.clone())) {
            match command.try_get_matches_from_mut([String::new()].iter().chain(&next)) {
                Ok(matches) if matches.subcommand().is_some() && !is_misread(&matches) => {
                    return vec![next];
                }
                Err(error) if error.kind() == ErrorKind::DisplayHelp && !has_advice => {
                    return vec![next];
                }
                _ => open.push_back(next),
            }
        }
    }
    if has_advice {
        return Vec::new();
    }
    // The help of another command is still better than none.
    let mut others = Vec::from_iter(
        WORDS.iter().filter_map(|row| replace(line, row)).chain(in_groups(command, line)),
    );
    for other in &mut others {
        other.truncate(leaf(command, other).1);
    }
    others.retain(|other| !line.starts_with(other));
    others.dedup();
    others.into_iter().map(|other| [other, vec!["--help".into()]].concat()).collect()
}

fn rewrites(command: &Command, line: &[String]) -> Vec<Line> {
    if let Some(line) = without_device(line) {
        return vec![line];
    }
    let mut all = Vec::from_iter(WORDS.iter().filter_map(|row| replace(line, row)));
    all.extend(<[Line; 1]>::try_from(in_groups(command, line)).into_iter().flatten());
    all.extend(as_forward(line));
    all.extend(with_device_flag(command, line));
    all
}

/// Applies a row of [`WORDS`].
fn replace(line: &[String], (theirs, ours): &(&str, &str)) -> Option<Line> {
    let first = theirs.split(' ').next()?;
    let start = if first.starts_with('-') {
        line.iter().position(|word| is_one_of(first, word))?
    } else {
        0
    };
    let mut rest = &line[start..];
    let mut values = Vec::new();
    for pattern in theirs.split(' ') {
        if pattern == "..." {
            rest = &[];
            break;
        }
        let word = rest.split_off_first()?;
        if pattern.starts_with('$') && !word.starts_with('-') {
            values.push((pattern, word.as_str()));
        } else if !is_one_of(pattern, word) {
            return None;
        }
    }
    let ours = ours.split_whitespace().map(|word| {
        let part = |part: &str| {
            values
                .iter()
                .find_map(|(name, value)| Some(format!("{value}{}", part.strip_prefix(name)?)))
                .unwrap_or_else(|| part.to_owned())
        };
        word.split_inclusive([':', '/']).map(part).collect::<String>()
    });
    Some(line[..start].iter().cloned().chain(ours).chain(rest.iter().cloned()).collect())
}

/// The line under each command that has its first word as a subcommand.
fn in_groups(command: &Command, line: &[String]) -> Vec<Line> {
    let (only, rest) = match line {
        [first, rest @ ..] if is_one_of("sync|backup|folders", first) => (Some("folder"), rest),
        [first, ..] if command.find_subcommand(first).is_none() => (None, line),
        _ => return Vec::new(),
    };
    let groups = command.get_subcommands().filter(|group| {
        group.get_name() != "help"
            && only.is_none_or(|name| name == group.get_name())
            && rest.first().is_some_and(|word| group.find_subcommand(word).is_some())
    });
    groups.map(|group| [&[group.get_name().to_owned()], rest].concat()).collect()
}

/// The command of a line, and the number of words that name it.
fn leaf<'a>(command: &'a Command, line: &[String]) -> (&'a Command, usize) {
    match line.first().and_then(|word| command.find_subcommand(word)) {
        Some(inner) => {
            let (found, depth) = leaf(inner, &line[1..]);
            (found, depth + 1)
        }
        None => (command, 0),
    }
}

/// Takes some arguments for the devices of `--to`, `--with`, `--for` or `--on`.
fn with_device_flag(command: &Command, line: &[String]) -> Option<Line> {
    let (leaf, depth) = leaf(command, line);
    let flag = leaf
        .get_arguments()
        .filter(|arg| {
            arg.get_value_names().is_some_and(|names| names == ["WHO"]) && !arg.is_hide_set()
        })
        .find_map(|arg| arg.get_long().filter(|long| is_one_of("to|with|for|on|from", long)))?;
    if line.iter().any(|word| {
        is_one_of("--to|--with|--for|--on|--from", word.split('=').next().unwrap_or(word))
    }) {
        return None;
    }
    let is_value =
        |at: usize| [leaf, command].iter().any(|one| takes_next_word(one, &line[at - 1]));
    let mut places = Vec::from_iter(
        (depth..line.len())
            .filter(|at| (line[*at] == "-" || !line[*at].starts_with('-')) && !is_value(*at)),
    );
    if leaf.get_name() == "send" {
        places.retain(|at| {
            line[*at].contains(':') && *at > depth
                || line[*at] != "-"
                    && !line[*at].contains(['/', '.'])
                    && !Path::new(&line[*at]).exists()
        });
    } else if !line.iter().any(|word| word == "--all") {
        places.drain(..leaf.get_positionals().count().min(places.len()));
    }
    // Tailscale and scp write `desk:`.
    let devices =
        Vec::from_iter(places.iter().filter_map(|at| line[*at].split(':').next())).join(",");
    let others = line
        .iter()
        .enumerate()
        .filter(|(at, _)| places.binary_search(at).is_err())
        .map(|(_, word)| word.clone());
    (!devices.is_empty()).then(|| others.chain([format!("--{flag}"), devices]).collect())
}

/// A path in a folder needs no device, as `desk:notes/a` does for scp and rclone.
fn without_device(line: &[String]) -> Option<Line> {
    let [verb, source, ..] = line else { return None };
    let path = source
        .split_once(':')
        .map(|(_, path)| path.trim_start_matches("~/"))
        .filter(|path| !path.is_empty())?;
    let verb = if verb == "ls" {
        "ls"
    } else {
        is_one_of("cp|copy|scp|cat|fetch", verb).then_some("cat")?
    };
    Some(["folder", verb, path].map(String::from).into())
}

/// Sorts a device and one or two ports, however they are joined, as in `8080:nas:80`.
fn as_forward(line: &[String]) -> Option<Line> {
    let (flags, words): (Vec<_>, Vec<_>) =
        line.strip_prefix(&["forward".to_owned()])?.iter().partition(|word| word.starts_with("--"));
    let parts = words
        .iter()
        .flat_map(|word| word.split(':'))
        .filter(|part| !is_one_of("localhost|127.0.0.1", part));
    let (mut ports, devices): (Vec<_>, Vec<_>) =
        parts.partition(|part| part.parse::<u16>().is_ok_and(|port| port > 0));
    let [device] = devices[..] else { return None };
    let attached = ports.iter().position(|port| words.contains(&&format!("{device}:{port}")));
    let remote = ports.remove(attached.or(ports.len().checked_sub(1))?);
    let local = ["forward"].into_iter().chain(ports).map(str::to_owned);
    Some(local.chain([format!("{device}:{remote}")]).chain(flags.into_iter().cloned()).collect())
}

/// Keeps only those of clap's tips that mend a slip of the fingers.
fn without_risky_tips(mut error: clap::Error) -> clap::Error {
    for (wrong, tip) in [
        (ContextKind::InvalidSubcommand, ContextKind::SuggestedSubcommand),
        (ContextKind::InvalidArg, ContextKind::SuggestedArg),
    ] {
        let typed = error.get(wrong).map(ToString::to_string).unwrap_or_default();
        let mut tips = match error.remove(tip) {
            Some(ContextValue::String(one)) => vec![one],
            Some(ContextValue::Strings(all)) => all,
            _ => continue,
        };
        tips.retain(|tip| {
            let is_slip = strsim::osa_distance(&typed, tip) == 1 || tip.starts_with(&typed);
            is_slip && !DESTRUCTIVE.contains(&tip.as_str())
        });
        if !tips.is_empty() {
            error.insert(tip, ContextValue::Strings(tips));
        }
    }
    error
}

#[cfg(test)]
mod tests;
