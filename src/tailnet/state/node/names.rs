//! Given names: the DNS labels of nodes (docs/contributing/protocol.md, "Node names").
//!
//! # Reserved names
//!
//! | Name | Example |
//! |---|---|
//! | The name of a record in the cluster, or in any replica's `dns.extra_records` or `dns.extra_records_path` | `wiki` |
//! | The target of a CNAME record | `web`, if `www` is a CNAME for that name |
//! | The parent domain of a record's name or a CNAME's target, because a wildcard certificate for the parent would cover that name | `dev`, if `git.dev.BASE_DOMAIN` has a record |
//! | Names that software looks up automatically | `wpad`, `isatap`, `autoconfig`, `autodiscover`, `localhost` |
//!
//! You cannot rename a node to a reserved name or give a reserved name to a WireGuard peer. If a client's host name is
//! reserved, its node name gets a suffix, as in `localhost-1`. There are two exceptions for the target of a CNAME
//! record: an admin can assign it with `nodes rename`, and a node gets it automatically if its last holder had the same
//! user or a tag in common. A reinstalled server therefore keeps its aliases if you delete the old node first.
//!
//! When a tagged node is deleted or renamed, a personal node can get its name only from an admin. The cluster remembers
//! the last 10,000 such names, and forgets those of ephemeral nodes first.
//!
//! An existing node keeps its name even if the name becomes reserved. If the name has a record or is one that software
//! looks up automatically, the node cannot get a certificate until you rename the node.

use crate::ordered::OrdMap;

/// The longest DNS label, in bytes (RFC 1035).
const MAX_LABEL: usize = 63;
/// The maximum length of a fully qualified name, in bytes (RFC 1035).
const MAX_FQDN: usize = 255;
/// The longest base name that fits any numeric suffix without truncation.
const MAX_UNTRUNCATED_BASE: usize = MAX_LABEL - 21;
/// The fallback label for a host name with no usable characters.
const FALLBACK_LABEL: &str = "node";
/// Suffixes that operating systems append to host names automatically.
const LOCAL_SUFFIXES: [&str; 3] = [".localdomain", ".local", ".lan"];

/// Labels that software automatically looks up in its search domains and trusts, for proxy discovery, IPv6 tunnel
/// discovery, mail client setup and the local host.
const RESERVED: [&str; 5] = ["wpad", "isatap", "autoconfig", "autodiscover", "localhost"];

/// Returns true if this label is reserved and cannot be used as a node name.
pub(crate) fn is_reserved(label: &str) -> bool {
    RESERVED.contains(&label)
}

/// Converts a host name to a label of lowercase letters, digits and dashes.
pub(crate) fn sanitize(hostname: &str) -> String {
    let hostname = hostname.trim().trim_end_matches('.');
    let name = LOCAL_SUFFIXES
        .iter()
        .find_map(|suffix| {
            let cut = hostname.len().checked_sub(suffix.len())?;
            let tail = hostname.get(cut..)?;
            tail.eq_ignore_ascii_case(suffix).then(|| &hostname[..cut])
        })
        .unwrap_or(hostname);
    let mapped: String = name
        .chars()
        .filter_map(|c| match c {
            ' ' | '.' | '@' | '_' | '-' => Some('-'),
            c if c.is_ascii_alphanumeric() => Some(c.to_ascii_lowercase()),
            _ => None,
        })
        .take(MAX_LABEL)
        .collect();
    let label = mapped.trim_matches('-');
    if label.is_empty() { FALLBACK_LABEL.into() } else { label.into() }
}

/// An invalid node name.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum NameError {
    #[error("it is empty")]
    Empty,
    #[error("{0:?} is too long, max length is {MAX_LABEL} bytes")]
    TooLong(String),
    #[error("{0:?} must be lowercase")]
    Uppercase(String),
    #[error("{0:?} must start with a letter or number")]
    InvalidStart(String),
    #[error("{0:?} must end with a letter or number")]
    InvalidEnd(String),
    #[error("{0:?} may hold letters, numbers and dashes only")]
    InvalidCharacter(String),
    #[error("{name:?} with the base domain {base_domain:?} is longer than {MAX_FQDN} bytes")]
    FullNameTooLong { name: String, base_domain: String },
}

/// Validates a name that an administrator chose.
pub(crate) fn validate(name: &str, base_domain: &str) -> Result<(), NameError> {
    if name.is_empty() {
        Err(NameError::Empty)
    } else if name.len() > MAX_LABEL {
        Err(NameError::TooLong(name.into()))
    } else if name.bytes().any(|b| b.is_ascii_uppercase()) {
        Err(NameError::Uppercase(name.into()))
    } else if !name.bytes().next().is_some_and(|b| b.is_ascii_alphanumeric()) {
        Err(NameError::InvalidStart(name.into()))
    } else if !name.bytes().last().is_some_and(|b| b.is_ascii_alphanumeric()) {
        Err(NameError::InvalidEnd(name.into()))
    } else if !name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-') {
        Err(NameError::InvalidCharacter(name.into()))
    } else if name.len() + base_domain.len() + 2 > MAX_FQDN {
        Err(NameError::FullNameTooLong { name: name.into(), base_domain: base_domain.into() })
    } else {
        Ok(())
    }
}

/// Caches where the search for a free `-N` suffix starts, so that registering many nodes with the same host name does
/// not take quadratic time. Every suffix below the hint is taken, so the result is the same without it.
#[derive(Clone, Debug, Default)]
pub(crate) struct FreeSuffixes(OrdMap<String, u64>);

impl FreeSuffixes {
    /// Returns `base` if it is free, or else `base-N` with the smallest free `N`, starting at 1.
    pub fn choose(&mut self, base: &str, is_taken: impl Fn(&str) -> bool) -> String {
        if !is_taken(base) {
            return base.into();
        }
        let hinted = base.len() <= MAX_UNTRUNCATED_BASE;
        let mut number = if hinted { self.0.get(base).copied().unwrap_or(1) } else { 1 };
        let name = loop {
            let name = numbered(base, number);
            number += 1;
            if !is_taken(&name) {
                break name;
            }
        };
        if hinted {
            // The caller may not use the name, so the next search starts with it.
            self.0.insert(base.into(), number - 1);
        }
        name
    }

    /// Marks a name as free.
    pub fn release(&mut self, name: &str) {
        let Some((base, digits)) = name.rsplit_once('-') else { return };
        let Ok(number) = digits.parse::<u64>() else { return };
        match self.0.get(base) {
            Some(_) if number <= 1 => drop(self.0.remove(base)),
            Some(&hint) if number < hint => drop(self.0.insert(base.into(), number)),
            _ => {}
        }
    }
}

pub(crate) fn numbered(base: &str, number: u64) -> String {
    let suffix = format!("-{number}");
    let kept = base.len().min(MAX_LABEL - suffix.len());
    format!("{}{suffix}", base[..kept].trim_end_matches('-'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn sanitizes_host_names() {
        for (hostname, label) in [
            ("web", "web"),
            ("Alice's MacBook Pro", "alices-macbook-pro"),
            ("nas.local", "nas"),
            ("NAS.LOCAL", "nas"),
            ("box.localdomain", "box"),
            ("router.lan", "router"),
            ("a.b.example.com", "a-b-example-com"),
            ("  -weird_name@home-  ", "weird-name-home"),
            ("Bücherwurm", "bcherwurm"),
            ("電腦", "node"),
            ("", "node"),
            ("---", "node"),
            (".local", "node"),
            ("ü.local", "node"),
        ] {
            assert_eq!(sanitize(hostname), label, "{hostname:?}");
        }
        assert_eq!(sanitize(&"x".repeat(100)).len(), 63);
        assert_eq!(sanitize(&format!("{}-y", "x".repeat(62))), "x".repeat(62));
    }

    #[test]
    fn validates_label_and_length() {
        let error = |name: &str| validate(name, "example.net").unwrap_err().to_string();
        assert_eq!(validate("web-1", "example.net"), Ok(()));
        assert_eq!(error("web!"), "\"web!\" must end with a letter or number");
        assert_eq!(error("-web"), "\"-web\" must start with a letter or number");
        assert_eq!(error("Web"), "\"Web\" must be lowercase");
        assert_eq!(error("w b"), "\"w b\" may hold letters, numbers and dashes only");
        assert_eq!(error(""), "it is empty");
        assert!(error(&"x".repeat(64)).contains("too long"));
        assert!(validate("web", &"d".repeat(252)).is_err());
    }

    #[test]
    fn picks_smallest_free_suffix() {
        let mut hints = FreeSuffixes::default();
        let mut taken = BTreeSet::new();
        let next = |hints: &mut FreeSuffixes, taken: &mut BTreeSet<String>| {
            let name = hints.choose("web", |name| taken.contains(name));
            taken.insert(name.clone());
            name
        };
        let names: Vec<_> = (0..4).map(|_| next(&mut hints, &mut taken)).collect();
        assert_eq!(names, ["web", "web-1", "web-2", "web-3"]);
        for freed in ["web-2", "web-1"] {
            taken.remove(freed);
            hints.release(freed);
        }
        let names: Vec<_> = (0..3).map(|_| next(&mut hints, &mut taken)).collect();
        assert_eq!(names, ["web-1", "web-2", "web-4"]);
    }

    #[test]
    fn suffix_truncates_long_name() {
        let base = "x".repeat(63);
        let name = FreeSuffixes::default().choose(&base, |name| name == base);
        assert_eq!(name, format!("{}-1", "x".repeat(61)));
    }
}
