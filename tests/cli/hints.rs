//! Suggested commands mean to a shell what they say.

use std::process::Command;

use kith_text::{escape_to, in_shell, tame};
use proptest::prelude::*;

/// What shells act on, other scripts, invisible characters, and the rest of Unicode.
const ARGUMENT: &str = "([ '\"\\\\$`!%*?~#&;()<>|{}=\\[\\]-]|[a-cé電ب🦀]|[\t\u{1b}\u{200d}\u{fe0f}\u{3164}]|\n.|\\PC){0,8}";

fn words_of(shell: &str, line: &str) -> Vec<String> {
    let output =
        Command::new(shell).args(["-c", &format!("printf '%s\\0' {line}")]).output().unwrap();
    String::from_utf8(output.stdout).unwrap().split_terminator('\0').map(Into::into).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    #[ignore = "full: slow"]
    fn quoted_arguments_pass_a_shell_unchanged_even_inside_an_escaped_sentence(
        mut arguments in prop::collection::vec(ARGUMENT, 1..20),
    ) {
        arguments.retain(|argument| !argument.contains('\0'));
        arguments.push("last".into());
        let line = Vec::from_iter(arguments.iter().map(in_shell)).join(" ");
        prop_assert_eq!(tame(&line, usize::MAX), line.clone(), "it is safe to print");
        for shown in [escape_to(&line, usize::MAX), line] {
            for shell in ["sh", "bash"] {
                prop_assert_eq!(&words_of(shell, &shown), &arguments, "{}", shown);
            }
        }
    }
}
