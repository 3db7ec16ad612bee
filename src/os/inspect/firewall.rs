//! Evaluates rules of Windows Defender Firewall in their registry form: `v2.30|Action=Block|Dir=In|App=C:\a.exe|`. PURE.

use super::Inbound;

const TCP: &str = "6";

/// What the rules that name `program` or `port` do with its incoming TCP connections. A block rule wins.
pub(crate) fn inbound(rules: &[String], profile: &str, program: &str, port: u16) -> Inbound {
    let has_action = |action| {
        rules
            .iter()
            .map(|text| Rule(text))
            .any(|rule| rule.has("Action", action) && rule.applies(profile, program, port))
    };
    if has_action("Block") {
        Inbound::Blocked
    } else if has_action("Allow") {
        Inbound::Allowed
    } else {
        Inbound::NoRule
    }
}

struct Rule<'a>(&'a str);

impl Rule<'_> {
    fn values(&self, key: &str) -> impl Iterator<Item = &str> {
        self.0.split('|').filter_map(move |field| field.strip_prefix(key)?.strip_prefix('='))
    }

    fn has(&self, key: &str, wanted: &str) -> bool {
        self.values(key).any(|value| value.eq_ignore_ascii_case(wanted))
    }

    /// A missing condition matches everything.
    fn covers(&self, key: &str, wanted: &str) -> bool {
        self.values(key).next().is_none() || self.has(key, wanted)
    }

    fn applies(&self, profile: &str, program: &str, port: u16) -> bool {
        let ports = Vec::from_iter(self.values("LPort").chain(self.values("LPort2_10")));
        let names_port = ports.iter().any(|range| is_in_range(port, range));
        let is_for_us = match self.values("App").next() {
            Some(app) => is_same_program(app, program) && (ports.is_empty() || names_port),
            None => names_port,
        };
        is_for_us
            && self.has("Active", "TRUE")
            && self.has("Dir", "In")
            && self.covers("Protocol", TCP)
            && self.covers("Profile", profile)
    }
}

fn is_in_range(port: u16, range: &str) -> bool {
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    matches!((first.parse::<u16>(), last.parse()), (Ok(first), Ok(last)) if (first..=last).contains(&port))
}

/// A leading variable, such as `%ProgramFiles%`, stands for any directory.
fn is_same_program(app: &str, program: &str) -> bool {
    let app = app.to_lowercase();
    let program = program.to_lowercase();
    match app.strip_prefix('%').and_then(|rest| rest.split_once('%')) {
        Some((_, below)) => !below.is_empty() && program.ends_with(below),
        None => app == program,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ALLOW: &str = r"v2.30|Action=Allow|Active=TRUE|Dir=In|App=C:\tools\kith.exe|";

    fn at_home(rules: &[String]) -> Inbound {
        inbound(rules, "Private", r"C:\Tools\kith.exe", 8100)
    }

    #[test]
    fn a_rule_counts_only_if_all_its_conditions_match() {
        let app = r"App=C:\tools\kith.exe";
        for (old, new, expected) in [
            ("In|", "In|Protocol=6|Profile=Public|Profile=Private|", Inbound::Allowed),
            ("C:", "%SystemDrive%", Inbound::Allowed),
            (app, "LPort=80|LPort=8100", Inbound::Allowed),
            (app, "LPort2_10=8000-8100", Inbound::Allowed),
            (app, "AppPkgId=S-1-15-2-1", Inbound::NoRule),
            ("tools", "downloads", Inbound::NoRule),
            ("TRUE", "FALSE", Inbound::NoRule),
            ("In|", "Out|", Inbound::NoRule),
            ("In|", "In|Protocol=17|", Inbound::NoRule),
            ("In|", "In|Profile=Public|", Inbound::NoRule),
            ("In|", "In|LPort=RPC|", Inbound::NoRule),
        ] {
            assert_eq!(at_home(&[ALLOW.replace(old, new)]), expected, "{new}");
        }
    }

    proptest! {
        #[test]
        fn no_rule_overrides_a_block_rule(rest in "(\\||App=|LPort=|%|-|[0-9]{1,6}|\\PC){0,12}") {
            let other = format!("Action=Block|{rest}");
            prop_assert_eq!(at_home(&[other, ALLOW.into(), ALLOW.replace("Allow", "Block")]), Inbound::Blocked);
        }
    }
}
