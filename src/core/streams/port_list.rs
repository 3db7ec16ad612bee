//! The refusal of a probe, which lists the ports that are offered to the prober.

use std::collections::BTreeSet;

use super::forwarder::NOT_OFFERED;

/// Peers recognise this text, so it must not change.
const BEFORE_LIST: &str = "; offered:";
/// What fits into the reason of a reset.
const LISTED_MAX: usize = 32;
const MORE: &str = "more";

pub fn refusal(port: u16, offered: &BTreeSet<u16>) -> String {
    let mut words = Vec::from_iter(offered.iter().take(LISTED_MAX).map(u16::to_string));
    words.extend((offered.len() > LISTED_MAX).then(|| MORE.to_owned()));
    format!("port {port} {NOT_OFFERED} to this node{BEFORE_LIST} [{}]", words.join(" "))
}

/// The ports in a refusal, and whether there are more. None if it has no list.
pub fn parse(refusal: &str) -> Option<(Vec<u16>, bool)> {
    let list = refusal.split_once(BEFORE_LIST)?.1.strip_prefix(" [")?.split_once(']')?.0;
    let ports = list.trim_end_matches(MORE).split_whitespace().map(|port| port.parse().ok());
    Some((ports.collect::<Option<_>>()?, list.ends_with(MORE)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::frame::WHY_BYTES_MAX;
    use super::*;

    proptest! {
        #[test]
        fn a_list_fits_a_reset_and_is_read_whole_or_not_at_all(ports in prop::collection::btree_set(1..=u16::MAX, 0..40), cut in 1..50_usize) {
            let text = refusal(u16::MAX, &ports);
            prop_assert!(text.len() <= WHY_BYTES_MAX);
            let listed = ports.iter().copied().take(LISTED_MAX).collect();
            prop_assert_eq!(parse(&text), Some((listed, ports.len() > LISTED_MAX)));
            prop_assert_eq!(parse(&text[..text.len() - cut]), None);
        }
    }
}
