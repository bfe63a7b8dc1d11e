//! Free-text search over nodes. Matching a node does not allocate.

use crate::address_prefix::AddressPrefix;
use memchr::memmem::Finder;
use quorumscale_state::{Node, Owner, State as View, UserId};
use std::collections::BTreeSet;
use std::fmt::{Display, Write};
use std::net::IpAddr;
use std::sync::LazyLock;

/// The number of users for which each word caches its result.
const CACHED_USERS: usize = 1024;

/// A list of words, all of which must match. It caches results, so use it with only one version of the state.
pub struct Search {
    words: Vec<Word>,
    /// A reusable buffer for formatting addresses.
    buffer: String,
}

impl Search {
    /// Splits a text into words.
    pub fn new(text: &str) -> Self {
        let text: String = lowercase(text).collect();
        let unique: BTreeSet<&str> = text.split_whitespace().collect();
        Self { words: unique.into_iter().map(Word::new).collect(), buffer: String::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    /// Returns true if every word matches the node.
    pub fn matches(&mut self, view: &View, node: &Node) -> bool {
        self.words.iter_mut().all(|word| word.is_in_numbers(node, &mut self.buffer) || word.is_in_names(view, node))
    }
}

struct Word {
    /// The word in lowercase.
    text: String,
    is_ascii: bool,
    shape: Shape,
    /// Whether recently checked users match, indexed by the low bits of their IDs.
    users: Vec<Option<(UserId, bool)>>,
}

/// The kind of value that a word can be, other than a name. Comparing only with that kind is faster, and keeps `db`
/// from matching hex digits in addresses and keys.
enum Shape {
    Name,
    Id(u64),
    Address(IpAddr),
    /// The start of a version, an IPv4 address or an IPv4 route.
    Dotted(AddressPrefix),
    /// The start of an IPv6 address or route.
    Colons(AddressPrefix),
    /// The first hex digits of a key.
    NodeKey(Vec<u32>),
    MachineKey(Vec<u32>),
}

impl Shape {
    fn of(word: &str) -> Self {
        let digits_after = |prefix: &str| -> Option<Vec<u32>> {
            word.strip_prefix(prefix)?.chars().map(|digit| digit.to_digit(16)).collect()
        };
        if let Ok(id) = word.parse() {
            Self::Id(id)
        } else if let Some(address) = word.parse::<IpAddr>().ok().filter(|_| !word.ends_with(':')) {
            Self::Address(address)
        } else if let Some(digits) = digits_after("nodekey:") {
            Self::NodeKey(digits)
        } else if let Some(digits) = digits_after("mkey:") {
            Self::MachineKey(digits)
        } else if word.contains(':') && word.chars().all(|c| c.is_ascii_hexdigit() || c == ':' || c == '/') {
            Self::Colons(AddressPrefix::of(word))
        } else if word.contains('.') && word.starts_with(|c: char| c.is_ascii_digit()) {
            Self::Dotted(AddressPrefix::of(word))
        } else {
            Self::Name
        }
    }
}

impl Word {
    fn new(word: &str) -> Self {
        Self { text: word.into(), is_ascii: word.is_ascii(), shape: Shape::of(word), users: vec![None; CACHED_USERS] }
    }

    fn is_in_names(&mut self, view: &View, node: &Node) -> bool {
        self.is_in(&node.given_name)
            || self.is_in(&node.hostinfo.hostname)
            || self.is_in(&node.hostinfo.os)
            || distro(node).is_some_and(|distro| self.is_in(distro))
            || self.is_in_owner(view, &node.owner)
            || self.is_in_dns_name(view, node)
    }

    fn is_in_owner(&mut self, view: &View, owner: &Owner) -> bool {
        match owner {
            Owner::Tags(tags) => tags.iter().any(|tag| self.is_in(tag.as_str())),
            Owner::User(id) => {
                let slot = id.0 as usize % CACHED_USERS;
                let cached = self.users[slot].filter(|(user, _)| user == id);
                let result = cached.unwrap_or_else(|| (*id, self.is_in_user(view, *id)));
                self.users[slot].insert(result).1
            }
        }
    }

    fn is_in_user(&self, view: &View, id: UserId) -> bool {
        view.user(id).is_some_and(|user| {
            // Policies write a user's name as `alice@`.
            self.text.strip_suffix('@').is_some_and(|name| name.eq_ignore_ascii_case(&user.name))
                || [&user.name, &user.email, &user.display_name].into_iter().any(|field| self.is_in(field))
        })
    }

    /// Requires the node's whole name, because all nodes share the rest of the MagicDNS name.
    fn is_in_dns_name(&self, view: &View, node: &Node) -> bool {
        let domain = self.text.strip_prefix(node.given_name.as_str()).and_then(|rest| rest.strip_prefix('.'));
        domain.map(|domain| domain.trim_end_matches('.')).is_some_and(|domain| {
            view.base_domain().get(..domain.len()).is_some_and(|start| start.eq_ignore_ascii_case(domain))
        })
    }

    fn is_in_numbers(&self, node: &Node, buffer: &mut String) -> bool {
        let mut starts = |prefix: &AddressPrefix, address: IpAddr, value: &dyn Display| {
            buffer.clear();
            prefix.may_match(address) && write!(buffer, "{value}").is_ok() && buffer.starts_with(&self.text)
        };
        let mut routes = node.hostinfo.routable_ips.iter().chain(&node.approved_routes);
        match &self.shape {
            Shape::Name => false,
            Shape::Id(id) => node.id.0 == *id,
            Shape::Address(address) => {
                node.addresses().any(|own| own == *address)
                    || routes
                        .any(|route| route.addr() == *address || (route.prefix_len() > 0 && route.contains(address)))
            }
            Shape::Dotted(_) if node.hostinfo.ipn_version.starts_with(&self.text) => true,
            Shape::Dotted(prefix) | Shape::Colons(prefix) => {
                node.addresses().any(|address| starts(prefix, address, &address))
                    || routes.any(|route| starts(prefix, route.addr(), route))
            }
            Shape::NodeKey(digits) => key_starts_with(&node.node_key.0, digits),
            Shape::MachineKey(digits) => key_starts_with(&node.machine_key.0, digits),
        }
    }

    /// Returns true if the field contains the word, ignoring case.
    fn is_in(&self, field: &str) -> bool {
        let word = self.text.as_bytes();
        if self.is_ascii {
            let is_word = |part: &[u8]| part[0].to_ascii_lowercase() == word[0] && part.eq_ignore_ascii_case(word);
            return field.as_bytes().windows(word.len()).any(is_word);
        }
        !field.is_ascii()
            && field.char_indices().any(|(start, _)| {
                let mut rest = lowercase(&field[start..]);
                self.text.chars().all(|letter| rest.next() == Some(letter))
            })
    }
}

/// Returns the Linux distribution without parsing the stored JSON, which has no whitespace.
fn distro(node: &Node) -> Option<&str> {
    static KEY: LazyLock<Finder> = LazyLock::new(|| Finder::new(r#""Distro":""#));
    let json = (node.hostinfo.os == "linux").then_some(&node.hostinfo.json)?;
    json[KEY.find(json.as_bytes())? + KEY.needle().len()..].split('"').next()
}

fn lowercase(text: &str) -> impl Iterator<Item = char> {
    text.chars().flat_map(char::to_lowercase)
}

fn key_starts_with(key: &[u8; 32], digits: &[u32]) -> bool {
    key.iter().flat_map(|byte| [byte >> 4, byte & 0xf]).map(u32::from).take(digits.len()).eq(digits.iter().copied())
}
