//! Formats events for Slack, Mattermost, Google Chat and Discord.
//!
//! The four services have different markup, but all show text between backticks literally. Text from users is therefore
//! quoted in backticks, after replacing the characters that end the quote or that a service interprets inside it.
//!
//! # Format
//!
//! Each event is one line of text. Events that are waiting are combined into one message, and at most one message is
//! sent per second. Names are shown as inline code with markup characters replaced, so a user can't add formatting,
//! links or mentions through a name.

use crate::message;
use quorumscale_state::QueuedEvent;
use serde_json::{Value, json};

/// The maximum length of a message in bytes. Discord has the lowest limit, at 2,000 characters.
pub(crate) const MAX_MESSAGE: usize = 2000;
/// The length in bytes at which a quoted value is truncated, so that any single event fits in a message.
const MAX_QUOTED: usize = 320;
const ZERO_WIDTH_SPACE: char = '\u{200b}';

/// Returns the line that describes an event.
pub(crate) fn line(event: QueuedEvent) -> String {
    message::describe(event, quote)
}

pub(crate) fn slack(text: &str) -> Value {
    json!({"text": text.replace('&', "&amp;"), "parse": "none", "unfurl_links": false, "unfurl_media": false})
}

pub(crate) fn discord(text: &str) -> Value {
    json!({"content": text, "allowed_mentions": {"parse": []}})
}

/// Returns the body for Mattermost or Google Chat.
pub(crate) fn plain(text: &str) -> Value {
    json!({"text": text})
}

fn quote(text: &str) -> String {
    let mut quoted = String::from('`');
    for c in message::single_line(text).chars() {
        if quoted.len() >= MAX_QUOTED {
            quoted.push('…');
            break;
        }
        match c {
            '`' => quoted.push('\''),
            '\\' => quoted.push('∖'),
            // Slack, Mattermost and Google Chat write mentions and links in angle brackets.
            '<' => quoted.push('‹'),
            '>' => quoted.push('›'),
            // Break up mentions and URLs, but leave email addresses intact so that they can be copied.
            '@' if !quoted.ends_with(|last: char| last.is_ascii_alphanumeric()) => quoted.extend([c, ZERO_WIDTH_SPACE]),
            '/' if quoted.ends_with(':') => quoted.extend([ZERO_WIDTH_SPACE, c]),
            _ => quoted.push(c),
        }
    }
    // Two adjacent backticks would open a quote rather than form an empty one.
    if text.is_empty() {
        quoted.push(' ');
    }
    quoted + "`"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_neutralize_markup_and_mentions() {
        for (text, expected) in [
            ("ann@example.com", "`ann@example.com`"),
            ("", "` `"),
            ("`*bold*`\\", "`'*bold*'∖`"),
            ("<!channel> <users/all> <@123>", "`‹!channel› ‹users/all› ‹@\u{200b}123›`"),
            ("@everyone _@here", "`@\u{200b}everyone _@\u{200b}here`"),
            ("[a](https://example.com)", "`[a](https:\u{200b}//example.com)`"),
            ("a\n# b\u{2028}\u{202e}", "`a\u{fffd}# b\u{fffd}\u{fffd}`"),
        ] {
            assert_eq!(quote(text), expected);
        }
        assert!(3 * quote(&"<".repeat(1000)).len() < MAX_MESSAGE - 200, "an event has up to three quoted values");
    }
}
