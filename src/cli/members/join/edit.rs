//! Writes the values of a network to a settings file, without changing anything else in the file.

use kith_discovery::FirstContact;
use toml_edit::{Array, DocumentMut, Item, Table, TableLike, Value};

use crate::cli::base::environment_file::variable;

/// The environment variable that gives a systemd service the secret of its network.
const SECRET: &str = "KITH__NETWORK__SECRET";

#[derive(Clone, Copy)]
pub struct NetworkValues<'a> {
    pub name: &'a str,
    /// The secret of the network; `None` if the secret is in another file.
    pub secret: Option<&'a str>,
    /// The value for `network.member_list`; `None` leaves it as it is.
    pub member_list: Option<&'a str>,
    /// The value for `network.discovery.inviter`; `None` removes it.
    pub first_contact: Option<FirstContact>,
    /// Addresses to dial first.
    pub addrs: &'a [String],
    /// Whether the existing addresses belong to another network.
    pub replaces: bool,
}

/// Returns the changed settings file; `None` if it cannot be parsed.
pub fn settings(text: &str, network: NetworkValues<'_>) -> Option<String> {
    let mut document: DocumentMut = text.parse().ok()?;
    let own = section(&mut document, &["network"])?;
    let mut before = put(own, "name", network.name);
    if let Some(secret) = network.secret {
        before += &put(own, "secret", secret);
    }
    if let Some(list) = network.member_list {
        before += &put(own, "member_list", list);
    }
    match network.first_contact {
        Some(contact) => {
            let discovery = section(&mut document, &["network", "discovery"])?;
            replace(discovery, "inviter", contact.to_string().into());
        }
        None => {
            let discovery = own.get_mut("discovery").and_then(Item::as_table_like_mut);
            discovery.and_then(|discovery| discovery.remove("inviter"));
        }
    }
    let target = section(&mut document, &["network", "controller", "target"])?;
    let old = target.get("connect").and_then(Item::as_array).filter(|_| !network.replaces);
    let mut addrs: Array = old.cloned().unwrap_or_default();
    for addr in network.addrs {
        if !addrs.iter().any(|old| old.as_str() == Some(addr)) {
            addrs.push(addr);
        }
    }
    replace(target, "connect", addrs.into());
    Some(document.to_string() + &before)
}

/// The section at this path. Creates it if necessary.
fn section<'a>(document: &'a mut DocumentMut, path: &[&str]) -> Option<&'a mut dyn TableLike> {
    let mut at: &mut dyn TableLike = document.as_table_mut();
    for name in path {
        let mut new = Table::new();
        new.set_implicit(true);
        at = at.entry(name).or_insert(Item::Table(new)).as_table_like_mut()?;
    }
    Some(at)
}

/// Sets a text. Returns a comment that preserves the old value.
fn put(table: &mut dyn TableLike, key: &str, text: &str) -> String {
    let old = replace(table, key, text.into());
    match old.as_ref().and_then(Value::as_str) {
        Some(old) if !old.is_empty() && old != text => {
            format!("# Before join: network.{key} = {}\n", Value::from(old))
        }
        _ => String::new(),
    }
}

/// Sets a value and keeps the comment after it. Returns the old value.
fn replace(table: &mut dyn TableLike, key: &str, mut value: Value) -> Option<Value> {
    if let Some(old) = table.get_mut(key).and_then(Item::as_value_mut) {
        *value.decor_mut() = old.decor().clone();
        return Some(std::mem::replace(old, value));
    }
    table.insert(key, Item::Value(value));
    None
}

/// Returns the environment file with this secret. The old line is kept as a comment.
pub fn environment(text: &str, secret: &str) -> String {
    let mut new = String::new();
    for line in text.lines() {
        let is_secret = variable(line).is_some_and(|(name, _)| name.eq_ignore_ascii_case(SECRET));
        new += if is_secret { "# Before kith join: " } else { "" };
        new += line;
        new.push('\n');
    }
    if !secret.is_empty() {
        new += &format!("{SECRET}={}\n", quoted(secret));
    }
    new
}

fn quoted(value: &str) -> String {
    if value.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.:/+=@%".contains(&b)) {
        return value.into();
    }
    let protected = |c: char| ['\\'].into_iter().filter(move |_| "\"\\`$".contains(c)).chain([c]);
    format!("\"{}\"", value.chars().flat_map(protected).collect::<String>())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::cli::base::environment_file::variables;

    const HOME: NetworkValues<'_> = NetworkValues {
        name: "home",
        secret: Some("hu\"sh"),
        member_list: None,
        first_contact: None,
        addrs: &[],
        replaces: false,
    };

    #[test]
    fn the_inviter_of_an_earlier_join_is_replaced_or_removed() {
        let id = |n| kith_mesh::NodeId([n; 32]);
        let [old, new] = [1, 2].map(|n| FirstContact::new(&[n], id(n), id(0)));
        let join = |text, first_contact| settings(text, NetworkValues { first_contact, ..HOME });
        let first = join("", Some(old)).unwrap();
        let second = join(&first, Some(new)).unwrap();
        assert!(second.contains(&new.to_string()) && !second.contains(&old.to_string()));
        assert!(!join(&second, None).unwrap().contains("inviter"));
    }

    #[test]
    fn what_a_person_wrote_stays() {
        let addrs = ["10.0.0.1:1".to_owned(), "10.0.0.2:2".to_owned()];
        let text = "# Mine.\nlabel = \"attic\" # here\n\n[network]\nname = \"old\" # the name\n\n\
                    [network.controller.target]\nconnect = [\"10.0.0.1:1\"] # the first\n";
        let both = NetworkValues { addrs: &addrs, ..HOME };
        insta::assert_snapshot!(settings(text, both).unwrap(), @r#"
        # Mine.
        label = "attic" # here

        [network]
        name = "home" # the name
        secret = 'hu"sh'

        [network.controller.target]
        connect = ["10.0.0.1:1", "10.0.0.2:2"] # the first
        # Before join: network.name = "old"
        "#);
        let other = NetworkValues { addrs: &addrs[1..], replaces: true, secret: None, ..HOME };
        insta::assert_snapshot!(settings(text, other).unwrap(), @r#"
        # Mine.
        label = "attic" # here

        [network]
        name = "home" # the name

        [network.controller.target]
        connect = ["10.0.0.2:2"] # the first
        # Before join: network.name = "old"
        "#);
        insta::assert_snapshot!(settings("", both).unwrap(), @r#"
        [network]
        name = "home"
        secret = 'hu"sh'

        [network.controller.target]
        connect = ["10.0.0.1:1", "10.0.0.2:2"]
        "#);
        assert_eq!(settings("network = 1", both), None);
        assert_eq!(settings("[network", both), None);
    }

    #[test]
    fn the_secret_of_a_service_is_replaced_and_the_old_one_kept_as_a_comment() {
        let text = "# For root only.\nKITH__NETWORK__SECRET=0f0f\n#RUST_LOG=info\n";
        insta::assert_snapshot!(environment(text, "a b"), @r#"
        # For root only.
        # Before kith join: KITH__NETWORK__SECRET=0f0f
        #RUST_LOG=info
        KITH__NETWORK__SECRET="a b"
        "#);
        insta::assert_snapshot!(environment(text, ""), @"
        # For root only.
        # Before kith join: KITH__NETWORK__SECRET=0f0f
        #RUST_LOG=info
        ");
        assert_eq!(environment("", "abc"), "KITH__NETWORK__SECRET=abc\n");
    }

    proptest! {
        #[test]
        fn a_secret_survives_the_environment_file(secret in "\\PC{1,40}") {
            let read = variables(&environment("# a=b\nX='1 2'\n", &secret));
            prop_assert_eq!(&read[0], &("X".to_owned(), "1 2".to_owned()));
            prop_assert_eq!(&read[1], &(SECRET.to_owned(), secret));
        }
    }
}
