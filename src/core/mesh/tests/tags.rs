//! Tags, filters and topics.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::anti_entropy::topology;
use super::*;
use crate::tags::{BadTag, Keyword, TagFilter, Tags, split};
use crate::topology::Event;
use crate::{Core, Time, topic};

fn tags(text: &str) -> Tags {
    Tags::parse(split(text)).unwrap()
}

#[test]
fn a_filter_matches_whole_values_and_needs_all_its_conditions() {
    let node = tags("role=webmail zone=eu");
    for (filter, expected) in [
        ("role=webmail", true),
        ("role zone=eu", true),
        ("role=web", false),
        ("role=web.ail", false),
        ("role=webmail zone=us", false),
        ("rack", false),
    ] {
        assert_eq!(TagFilter::parse(split(filter)).unwrap().matches(&node), expected, "{filter}");
    }
    for conditions in [&[""][..], &["role="], &["=web"], &["role=w*"], &["a=1", "a=2"]] {
        assert!(TagFilter::parse(conditions).is_err(), "{conditions:?}");
    }
}

#[test]
fn a_change_keeps_other_tags_and_respects_the_limits() {
    let changed = tags("a=1 b=2 c=3").changed(tags("a=9"), &["b".parse().unwrap()]);
    assert_eq!(changed, Ok(tags("a=9 c=3")));
    let many = Tags::parse((0..16).map(|n| format!("k{n}=v"))).unwrap();
    assert_eq!(many.changed(tags("a=1"), &[]), Err(BadTag::TooMany));
    let long = (0..3).map(|n| format!("k{n}={}", "v".repeat(128)));
    assert_eq!(Tags::parse(long), Err(BadTag::TooMany));
}

#[test]
fn a_tag_neither_forges_nor_displaces_another_word_of_the_card() {
    let own =
        tags(&format!("host=evil.example:1 list=1.2 heir=a:b low-power=1 z={}", "v".repeat(128)));
    let mut node = topology(1).with_tags(own.clone());
    let card = node.card().card().unwrap().clone();
    assert_eq!(Tags::of(&card), own);
    assert_eq!([card.tag("host"), card.tag("list"), card.tag("heir")], [None; 3]);
    assert!(!card.is_low_power());

    let heirs = Vec::from_iter((2..9).map(|n| format!("heir={}:{}", id(n), id(9))));
    node.handle(Time(1), Event::Tags(Text::first_of(&heirs.join(" "))), &mut Vec::new());
    let card = node.card().card().unwrap().clone();
    assert!(heirs.iter().all(|word| card.has_word(word)));
    assert!(!Tags::of(&card).into_map().contains_key("z"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_card_has_valid_tags_that_survive_another_card(words in "(\\+?[a-z=é]{0,2}=[a-z:;,$\n\x1b]{0,3} ){0,60}") {
        let found = Tags::of(&Card { tags: Text::first_of(&words), ..Card::default() });
        prop_assert!(found.to_string().chars().all(|c| c.is_ascii_lowercase() || ":= ".contains(c)));
        prop_assert_eq!(&tags(&found.to_string()), &found);
        prop_assert!(TagFilter::parse(found.pairs()).unwrap().matches(&found));
        prop_assert_eq!(Tags::of(topology(1).with_tags(found.clone()).card().card().unwrap()), found);
    }

    #[test]
    fn a_filter_is_refused_or_survives_the_wire(text in "[a-f=,é ]{0,8}") {
        if let Ok(filter) = TagFilter::try_from(text) {
            let bytes = postcard::to_vec(&filter).unwrap();
            prop_assert_eq!(postcard::from_bytes(&bytes), Ok(filter));
        }
    }

    #[test]
    fn a_payload_cannot_change_its_recipients(text in "(\\[tags (role=db)?\\] )?.*") {
        let own = Tags::parse(["role=web", "zone=eu"]).unwrap();
        for (conditions, is_for_us) in
            [(&[][..], true), (&["role=web", "zone"], true), (&["role=web", "gpu"], false)]
        {
            let sent = topic::address(&TagFilter::parse(conditions).unwrap(), &text);
            prop_assert_eq!(topic::addressed_to(&own, &sent), is_for_us.then_some(text.as_str()));
        }
    }

    #[test]
    fn a_payload_cannot_change_its_topic(name in "[a-z][a-z.-]{0,9}", text in "(\\[topic .{0,2}\\] )?.*") {
        let name: Keyword = name.parse().unwrap();
        let joined = topic::join(&name, &text);
        prop_assert_eq!(topic::split(&joined), (Some(name), text.as_str()));
        let (found, payload) = topic::split(&text);
        prop_assert_eq!(&found.map_or(payload.into(), |found| topic::join(&found, payload)), &text);
    }
}
