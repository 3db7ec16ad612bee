//! How a command learns that a connection leads to its daemon. Any user can listen on the control
//! port while the daemon does not, so the command sends a challenge before its token or a request.
//!
//! The challenge and the proof are signed with the token. The proof names both ends of the
//! connection, so a program that passes the challenge on to the daemon gains nothing.

use std::net::SocketAddr;

use aws_lc_rs::hmac;
use data_encoding::HEXLOWER;
use subtle::ConstantTimeEq;

/// The request header with a challenge. Such a request is answered with 204 and [`PROOF_HEADER`].
pub const CHALLENGE_HEADER: &str = "x-kith-challenge";
pub const PROOF_HEADER: &str = "x-kith-proof";

/// HMAC-SHA-256 in hex digits.
pub(crate) fn mac(key: &str, text: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
    HEXLOWER.encode(hmac::sign(&key, text.as_bytes()).as_ref())
}

fn sign(token: &str, purpose: &str, text: &str) -> String {
    format!("{text} {}", mac(token, &format!("{purpose} {text}")))
}

/// The text of a valid result of [`sign`].
fn verify<'a>(token: &str, purpose: &str, signed: &'a str) -> Option<&'a str> {
    let (text, _) = signed.rsplit_once(' ')?;
    bool::from(sign(token, purpose, text).as_bytes().ct_eq(signed.as_bytes())).then_some(text)
}

/// A challenge for one connection.
pub fn challenge(token: &str) -> std::io::Result<String> {
    Ok(sign(token, "challenge", &HEXLOWER.encode(&kith_store::random_secret()?)))
}

/// The name of a connection in a proof.
pub fn ends(client: SocketAddr, daemon: SocketAddr) -> String {
    format!("{client}>{daemon}")
}

/// The daemon's answer; `None` if the challenge was made with another token.
pub fn prove(token: &str, challenge: &str, ends: &str) -> Option<String> {
    verify(token, "challenge", challenge)?;
    Some(sign(token, &format!("proof {challenge}"), ends))
}

/// The [`ends`] of the connection on which the daemon has received the challenge; `None` if the
/// proof is false.
pub fn proven_ends<'a>(token: &str, challenge: &str, proof: &'a str) -> Option<&'a str> {
    verify(token, &format!("proof {challenge}"), proof)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_holds_for_one_token_one_challenge_and_one_connection() {
        let [first, second] = [(); 2].map(|()| challenge("token").unwrap());
        let proof = prove("token", &first, "a>b").unwrap();
        assert_eq!(proven_ends("token", &first, &proof), Some("a>b"));
        assert_eq!(proven_ends("token", &second, &proof), None);
        assert_eq!(proven_ends("other", &first, &proof), None);
        assert_eq!(proven_ends("token", &first, &proof.replace("a>b", "c>b")), None);
        assert_eq!(proven_ends("token", &first, &first), None, "an echo");
        assert_eq!(prove("other", &first, "a>b"), None);
        assert_eq!(prove("token", "", "a>b"), None);
    }
}
