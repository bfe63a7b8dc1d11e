//! Parses the email addresses that admins enter, in a file, a setting or a request.

use crate::typed;

/// The limits of RFC 5321, in bytes.
const MAX_LOCAL_PART: usize = 64;
const MAX_ADDRESS: usize = 254;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an email address: use the form bob@example.com")]
pub struct InvalidAddress(String);

/// Returns the address in text such as `Lee, Ann <ann@example.com>` or `mailto:ann@example.com`.
pub fn parse(text: &str) -> Result<String, InvalidAddress> {
    let clean = typed::clean(text);
    let bracketed = clean.strip_suffix('>').and_then(|rest| rest.split_once('<'));
    let address = bracketed.map_or(&*clean, |(_, address)| address.trim());
    let address = address.strip_prefix("mailto:").unwrap_or(address);
    if is_address(address) { Ok(address.into()) } else { Err(InvalidAddress(text.into())) }
}

/// Returns true if text is exactly one address.
pub fn is_address(text: &str) -> bool {
    let has_only = |text: &str, signs: &str| {
        let is_valid = |c: char| c.is_alphanumeric() || signs.contains(c) || !c.is_ascii() && is_printed(c);
        text.split('.').all(|part| !part.is_empty() && part.chars().all(is_valid))
    };
    let Some((local, domain)) = text.split_once('@') else { return false };
    let fits = local.len() <= MAX_LOCAL_PART && text.len() <= MAX_ADDRESS;
    fits && has_only(local, "!#$%&'*+-/=?^_`{|}~") && has_only(domain, "-_") && typed::visible(text) == text
}

fn is_printed(c: char) -> bool {
    !c.is_whitespace() && !c.is_control()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pasted_address_is_found() {
        for text in [
            "ann@example.com\u{a0}",
            "an\u{200b}n@example.com",
            "Lee, Ann <ann@example.com>",
            "<mailto:ann@example.com>",
        ] {
            assert_eq!(parse(text).unwrap(), "ann@example.com", "{text:?}");
            assert!(!is_address(text), "{text:?}");
        }
    }

    #[test]
    fn only_one_complete_address_is_valid() {
        for text in ["o'neil+vpn@example.com", "root@localhost", "josé@bücher.example"] {
            assert!(is_address(text), "{text:?}");
        }
        for text in ["", "ann", "ann@", "@b", "a@b@c", "a b@c", "a@b.", "a..b@c", "a@b,c@d", "A <a@b>, C <c@d>"] {
            assert!(parse(text).is_err(), "{text:?}");
        }
    }
}
