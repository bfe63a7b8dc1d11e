//! Resolver profiles that node attributes select.

/// The value after `nextdns:` in a node attribute, such as `abc123` or `abc123?priority=2`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DnsProfile {
    name: String,
    /// Defaults to 0.
    priority: u32,
}

impl DnsProfile {
    /// Parses a profile. The name is restricted to characters that are safe in a resolver's URL.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, priority) = match text.split_once("?priority=") {
            None => (text, 0),
            Some((name, number)) => (name, number.parse().ok().filter(|_| number.bytes().all(|b| b.is_ascii_digit()))?),
        };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        let is_name = (1..=64).contains(&name.len()) && name.chars().all(is_plain);
        is_name.then(|| Self { name: name.into(), priority })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn priority(&self) -> u32 {
        self.priority
    }
}
