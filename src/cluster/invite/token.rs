//! The invitation token: a single word that is copied to the new server.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorumscale_util::sensitive::Sensitive;
use std::fmt;
use std::str::FromStr;

/// The prefix of every token, which lets people and secret scanners recognize it.
const PREFIX: &str = "qsjoin-";

/// The version of the format.
const VERSION: u8 = 1;

/// The length of the hash at the end, which detects a truncated or mistyped token.
const CHECKSUM: usize = 4;

/// Everything an applicant needs to find the cluster, verify it, and be admitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// The addresses at which the members listen for peers, each as `host:port`; at least one.
    pub members: Vec<String>,
    /// SHA-256 of the public key that signs the members' certificates.
    pub pin: [u8; 32],
    /// The invitation's ID in binary form.
    pub id: [u8; 4],
    /// The invitation's single-use key.
    pub key: Sensitive<[u8; 16]>,
}

/// Why a string is not a valid token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error(
        "the token is incomplete or invalid (a token is a single word that starts with {PREFIX}): copy it again from \
         the output of \"quorumscale cluster invite\""
    )]
    Broken,
    #[error(
        "this token is for a newer release: install the release that the cluster runs (\"cluster status\" shows it)"
    )]
    Newer,
}

impl Token {
    /// Returns the invitation's ID as stored in the state.
    pub fn invitation(&self) -> String {
        u32::from_be_bytes(self.id).to_string()
    }

    /// Returns the key as text. The state stores only its hash.
    pub fn secret(&self) -> Sensitive<String> {
        Sensitive::new(hex::encode(*self.key))
    }
}

/// Shows the whole token, which allows its holder to join the cluster.
impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = vec![VERSION];
        bytes.extend(self.pin);
        bytes.extend(self.id);
        bytes.extend(*self.key);
        bytes.extend(self.members.join(" ").as_bytes());
        bytes.extend(checksum(&bytes));
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Token {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Self, TokenError> {
        // Terminals and mail programs break long lines.
        let text: String = quorumscale_util::typed::key(text).split_whitespace().collect();
        let bytes = text.strip_prefix(PREFIX).and_then(|text| URL_SAFE_NO_PAD.decode(text).ok());
        let bytes = bytes.ok_or(TokenError::Broken)?;
        let (content, sum) = bytes.split_last_chunk::<CHECKSUM>().ok_or(TokenError::Broken)?;
        if checksum(content) != *sum {
            return Err(TokenError::Broken);
        }
        let (version, rest) = content.split_first().ok_or(TokenError::Broken)?;
        if *version != VERSION {
            return Err(TokenError::Newer);
        }
        let (pin, rest) = rest.split_first_chunk().ok_or(TokenError::Broken)?;
        let (id, rest) = rest.split_first_chunk().ok_or(TokenError::Broken)?;
        let (key, rest) = rest.split_first_chunk().ok_or(TokenError::Broken)?;
        let members = std::str::from_utf8(rest).map_err(|_| TokenError::Broken)?;
        let members: Vec<String> = members.split_whitespace().map(str::to_owned).collect();
        if members.is_empty() {
            return Err(TokenError::Broken);
        }
        Ok(Self { members, pin: *pin, id: *id, key: Sensitive::new(*key) })
    }
}

fn checksum(bytes: &[u8]) -> [u8; CHECKSUM] {
    use sha2::Digest;
    let hash = sha2::Sha256::digest(bytes);
    std::array::from_fn(|n| hash[n])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> Token {
        Token {
            members: vec!["192.0.2.1:7946".into(), "[2001:db8::2]:7946".into(), "three.example.net:7946".into()],
            pin: [7; 32],
            id: [1, 2, 3, 4],
            key: Sensitive::new([9; 16]),
        }
    }

    #[test]
    fn token_round_trips_as_one_word() {
        let text = token().to_string();
        assert!(text.starts_with(PREFIX) && !text.contains(char::is_whitespace), "{text}");
        assert_eq!(text.parse(), Ok(token()));
        let (one, two) = text.split_at(80);
        assert_eq!(format!(" {one}\n  {two}\r\n").parse(), Ok(token()), "line breaks are ignored");
        assert!(format!("{:?}", token()).contains("key: (redacted)"));
    }

    #[test]
    fn distinguishes_corrupt_from_newer_token() {
        let text = token().to_string();
        let other = if text[20..].starts_with('A') { "B" } else { "A" };
        let mistyped = format!("{}{other}{}", &text[..20], &text[21..]);
        for wrong in ["", "qsjoin-", "hskey-auth-x", &text[..text.len() - 1], &text[1..], &mistyped] {
            assert_eq!(wrong.parse::<Token>(), Err(TokenError::Broken), "{wrong:?}");
        }
        let mut newer = vec![VERSION + 1, 1, 2, 3];
        newer.extend(checksum(&newer));
        let newer = format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(newer));
        assert_eq!(newer.parse::<Token>(), Err(TokenError::Newer));
    }
}
