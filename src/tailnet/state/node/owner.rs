//! The owner of a node or an auth key: a user, or a set of tags.

use crate::UserId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A tag: `tag:`, a letter, and then any characters except whitespace and control characters.
///
/// This matches the tags that Headscale accepts in policies and keys, such as `tag:location:sgp1`. Tailscale's clients
/// are stricter (`tailcfg.CheckTag`), and allow only letters, digits and dashes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Tag(String);

/// An error from parsing a [`Tag`]. The messages match Headscale's.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TagError {
    #[error("tag must start with the string 'tag:'")]
    Prefix,
    #[error("tag names must start with a letter, after 'tag:'")]
    FirstLetter,
    #[error("tags must not contain spaces or control characters")]
    Spaces,
}

impl Tag {
    /// Returns the tag, including the `tag:` prefix.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::str::FromStr for Tag {
    type Err = TagError;
    fn from_str(text: &str) -> Result<Self, TagError> {
        let name = text.strip_prefix("tag:").ok_or(TagError::Prefix)?;
        if !name.starts_with(|c: char| c.is_ascii_alphabetic()) {
            return Err(TagError::FirstLetter);
        }
        match name.contains(|c: char| c.is_whitespace() || c.is_control()) {
            true => Err(TagError::Spaces),
            false => Ok(Self(text.into())),
        }
    }
}

impl TryFrom<String> for Tag {
    type Error = TagError;
    fn try_from(text: String) -> Result<Self, TagError> {
        text.parse()
    }
}

impl From<Tag> for String {
    fn from(tag: Tag) -> String {
        tag.0
    }
}

impl std::fmt::Display for Tag {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

/// The owner of a node, or of the nodes that an auth key registers: either a user or a set of tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Owner {
    /// A personal node.
    User(UserId),
    /// A tagged node. The set is never empty.
    Tags(BTreeSet<Tag>),
}

impl Owner {
    pub(crate) fn user_mut(&mut self) -> Option<&mut UserId> {
        if let Self::User(user) = self { Some(user) } else { None }
    }

    pub fn has_any_tag<'t>(&self, tags: impl IntoIterator<Item = &'t Tag>) -> bool {
        matches!(self, Self::Tags(own) if tags.into_iter().any(|tag| own.contains(tag)))
    }
}
