//! A port of this machine that leads to another node, as people write it: `2222 nas:22`.

use std::str::FromStr;

use serde_with::{DeserializeFromStr, SerializeDisplay};

/// The beginning of the problem of a forward whose port is not open.
pub const CANNOT_LISTEN: &str = "cannot listen";

/// A port of this machine, and the port of another node to which it leads.
#[derive(
    Clone, Debug, PartialEq, Eq, SerializeDisplay, DeserializeFromStr, derive_more::Display,
)]
#[display("{local} {to}:{port}")]
pub struct ForwardSpec {
    /// The port here; 0 means any free port.
    pub local: u16,
    /// The other node: its label or id.
    pub to: String,
    /// The port there.
    pub port: u16,
}

/// The error for a text that is no [`ForwardSpec`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid forward: write \"2222 nas:22\"")]
pub struct ForwardSpecError(String);

/// Splits `nas:22` into a node and a port.
pub fn node_and_port(text: &str) -> Option<(&str, u16)> {
    let (to, port) = text.rsplit_once(':')?;
    let port = port.trim().parse().ok().filter(|port| *port != 0)?;
    Some((to.trim(), port)).filter(|(to, _)| !to.is_empty())
}

impl FromStr for ForwardSpec {
    type Err = ForwardSpecError;

    fn from_str(text: &str) -> Result<ForwardSpec, ForwardSpecError> {
        let parse = || {
            let (local, there) = text.trim().split_once(char::is_whitespace)?;
            let (to, port) = node_and_port(there)?;
            Some(ForwardSpec { local: local.parse().ok()?, to: to.to_owned(), port })
        };
        parse().ok_or_else(|| ForwardSpecError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_names_a_port_here_a_node_and_a_port_there() {
        for (text, local, to, port) in [
            ("2222 nas:22", 2222, "nas", 22),
            (" 8080  the big one : 80 ", 8080, "the big one", 80),
            ("0 Jörg (6e5235f3):1", 0, "Jörg (6e5235f3)", 1),
        ] {
            let spec: ForwardSpec = text.parse().expect(text);
            assert_eq!((spec.local, &*spec.to, spec.port), (local, to, port));
            assert_eq!(spec.to_string().parse(), Ok(spec));
        }
        for text in
            ["", "2222", "2222 nas", "nas:22", "2222 :22", "x nas:22", "1 nas:0", "1 nas:ssh"]
        {
            assert_eq!(text.parse::<ForwardSpec>(), Err(ForwardSpecError(text.into())), "{text}");
        }
    }
}
