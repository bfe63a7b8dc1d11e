//! The representation of a user that clients receive (docs/contributing/protocol.md, "User profiles").

use serde::Serialize;

/// `tailcfg.UserProfile`, for serialization only. Its strings must not need escaping in JSON; see [`plain`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct UserProfile {
    #[serde(rename = "ID")]
    pub id: u64,
    #[serde(rename = "LoginName")]
    pub login_name: String,
    #[serde(rename = "DisplayName")]
    pub display_name: String,
    /// Empty if the user has no picture.
    #[serde(rename = "ProfilePicURL", skip_serializing_if = "String::is_empty")]
    pub profile_pic_url: String,
    /// The user's groups that the policy shows to the recipient.
    #[serde(rename = "Groups", skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
}

/// Replaces the characters in `text` that JSON would escape. Tailscale's Rust client borrows strings from the message
/// and fails on any that contain an escape (docs/contributing/protocol.md, "JSON").
pub fn plain(text: &str) -> String {
    let replaced = |c: char| match c {
        '"' => '\'',
        '\\' => '/',
        c if c.is_control() => ' ',
        c => c,
    };
    text.chars().map(replaced).collect()
}

#[cfg(test)]
mod tests {
    use super::plain;

    #[test]
    fn plain_text_needs_no_json_escapes() {
        let text = plain("Anna \"Ann\"\tO'Neil \\ \u{1} Žižka & <co>");
        assert_eq!(text, "Anna 'Ann' O'Neil /   Žižka & <co>");
        assert_eq!(serde_json::to_string(&text).unwrap(), format!("\"{text}\""));
    }
}
