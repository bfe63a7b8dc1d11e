//! Splits lists into items, in the same way for the file, the environment, the CLI and the console.

use super::Setting;
use quorumscale_util::typed;
use std::borrow::Cow;

/// Text that could be one item or several. The message omits the text, which may come from a file with a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    r#"is ambiguous, because an item can contain spaces and commas: write ["Domain Admins"] for one item, or ["dev", "ops"] for two"#
)]
pub(crate) struct AmbiguousList;

impl Setting {
    /// Returns the items of text that is not an array.
    pub(crate) fn split_text(&self, text: &str) -> Result<Vec<String>, AmbiguousList> {
        let text = &*self.visible(text);
        let text = text.trim();
        if self.allows_spaces && text.contains(['\n', '\r']) {
            let lines = text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty());
            return Ok(lines.flat_map(|line| self.split_item(line)).collect());
        }
        let words = words(text);
        let is_whole = |word: &String| word.contains('@') || word.starts_with('/') || word.starts_with("group:");
        // The commas in an LDAP name, such as cn=admins,ou=groups, don't separate items.
        let may_be_one = words.len() > 1 && (text.contains(char::is_whitespace) || text.contains('='));
        if self.allows_spaces && may_be_one && !words.iter().all(is_whole) { Err(AmbiguousList) } else { Ok(words) }
    }

    /// Splits an element of an array if it clearly has several items, as a line in the console often does.
    pub(crate) fn split_item(&self, item: &str) -> Vec<String> {
        let item = &*self.visible(item);
        let words = words(item);
        let has_several = if self.allows_spaces {
            words.iter().all(|word| word.contains('@'))
        } else {
            (item.contains(',') && !item.contains("://")) || words.iter().all(|word| word.contains(['.', ':', '@']))
        };
        if has_several && !words.is_empty() { words } else { vec![item.to_owned()] }
    }

    /// Removes the invisible characters that would keep an address or a name from matching. A provider's group can
    /// really have them, for example in an emoji.
    fn visible<'t>(&self, text: &'t str) -> Cow<'t, str> {
        let has_only_addresses = || words(text).iter().all(|word| word.contains('@'));
        if self.allows_spaces && !has_only_addresses() { text.into() } else { typed::visible(text) }
    }
}

fn words(text: &str) -> Vec<String> {
    text.split(',').flat_map(str::split_whitespace).map(String::from).collect()
}
