//! Finds the destination and the jump hosts among the arguments of ssh.

use std::ffi::OsString;

/// The options of OpenSSH that take a value.
const WITH_VALUE: &str = "BDEFIJLOPQRSWbceilmopw";

#[derive(Debug, Default, PartialEq, Eq)]
pub struct SshLine {
    /// The options, without `-J`.
    pub options: Vec<OsString>,
    /// The value of `-J`.
    pub jumps: Option<String>,
    /// The value of `-F`, which also applies to jump hosts.
    pub config: Option<OsString>,
    pub destination: Option<OsString>,
    pub command: Vec<OsString>,
}

impl SshLine {
    /// As in ssh, options may come before and after the destination.
    pub fn parse(arguments: &[OsString]) -> SshLine {
        let mut line = SshLine::default();
        let mut words = arguments.iter().cloned();
        while let Some(word) = words.next() {
            let text = word.to_string_lossy().into_owned();
            if text == "--" {
                line.destination = line.destination.or_else(|| words.next());
                break;
            } else if text.len() > 1 && text.starts_with('-') {
                line.take_option(word, &text, &mut words);
            } else if line.destination.is_none() {
                line.destination = Some(word);
            } else {
                line.command.push(word);
                break;
            }
        }
        line.command.extend(words);
        line
    }

    fn take_option(
        &mut self,
        word: OsString,
        text: &str,
        rest: &mut impl Iterator<Item = OsString>,
    ) {
        let Some(at) = text.find(|letter| WITH_VALUE.contains(letter)) else {
            return self.options.push(word);
        };
        let attached = Some(&text[at + 1..]).filter(|value| !value.is_empty());
        let next = attached.is_none().then(|| rest.next()).flatten();
        let value = attached.map(OsString::from).or_else(|| next.clone());
        match (&text[at..=at], value) {
            ("J", Some(value)) => {
                self.jumps = Some(value.to_string_lossy().into_owned());
                return self.options.extend((at > 1).then(|| text[..at].into()));
            }
            ("F", value) => self.config = value,
            _ => {}
        }
        self.options.extend([word].into_iter().chain(next));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn words(text: &str) -> Vec<OsString> {
        text.split_whitespace().map(OsString::from).collect()
    }

    #[test]
    fn the_destination_is_found_among_options_and_before_the_command() {
        for (typed, options, jumps, destination, command) in [
            ("-p 22 -l me nas ls -l", "-p 22 -l me", None, "nas", "ls -l"),
            ("nas -tp22 -- -x", "-tp22", None, "nas", "-x"),
            ("-vJ nas box -i key", "-v -i key", Some("nas"), "box", ""),
            ("-Jnas,pi -- -odd uptime", "", Some("nas,pi"), "-odd", "uptime"),
        ] {
            let expected = SshLine {
                options: words(options),
                jumps: jumps.map(Into::into),
                config: None,
                destination: Some(destination.into()),
                command: words(command),
            };
            assert_eq!(SshLine::parse(&words(typed)), expected, "{typed}");
        }
    }

    proptest! {
        #[test]
        fn no_word_is_lost(typed in prop::collection::vec("-?[Fpvé@ ]{0,3}", 0..8)) {
            let line = SshLine::parse(&Vec::from_iter(typed.iter().map(OsString::from)));
            let kept = line.options.len() + line.destination.iter().len() + line.command.len();
            prop_assert_eq!(kept, typed.len());
        }
    }
}
