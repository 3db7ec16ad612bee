//! The unguessable part of a link. PURE.

use data_encoding::BASE32_NOPAD;
use subtle::ConstantTimeEq;

/// 128 random bits as lower-case base32.
pub(super) struct Secret(String);

impl Secret {
    pub fn new(random: [u8; 32]) -> Secret {
        Secret(BASE32_NOPAD.encode(&random[..16]).to_ascii_lowercase())
    }

    /// The path of the link's page.
    pub fn path(&self) -> String {
        format!("/{}", self.0)
    }

    /// What follows `/SECRET/` in a request path; `None` if the secret is wrong. Compares in constant time.
    pub fn route<'a>(&self, path: &'a str) -> Option<&'a str> {
        let path = path.strip_prefix('/')?;
        let (given, route) = path.split_once('/').unwrap_or((path, ""));
        bool::from(given.as_bytes().ct_eq(self.0.as_bytes())).then_some(route)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_secret_opens_a_route() {
        let secret = Secret::new([7; 32]);
        let path = secret.path();
        assert_eq!(path.len(), 27);
        assert_eq!(secret.route(&path), Some(""));
        assert_eq!(secret.route(&format!("{path}/")), Some(""));
        assert_eq!(secret.route(&format!("{path}/files/0")), Some("files/0"));
        let other = Secret::new([8; 32]).path();
        for wrong in ["", "/", "//", &path[..26], &path[1..], &format!("{path}a"), &other] {
            assert_eq!(secret.route(wrong), None, "{wrong}");
        }
    }
}
