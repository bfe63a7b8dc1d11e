//! Matches the paths that need no login.
//!
//! Web servers normalize paths in different ways, and the proxy forwards them unchanged. A path is therefore only
//! public if no server could read it as one outside the prefix.

use percent_encoding::percent_decode_str;

/// The characters that some server takes for a separator, for the end of the path, or for another layer of encoding.
const SEPARATORS: [char; 6] = ['/', '\\', ';', '?', '#', '%'];

/// The characters that Unicode normalization turns into dots, slashes or backslashes.
const LOOKALIKES: [char; 8] =
    ['\u{2024}', '\u{2025}', '\u{fe30}', '\u{fe52}', '\u{fe68}', '\u{ff0e}', '\u{ff0f}', '\u{ff3c}'];

/// Returns true if a path, without its query, is one of the prefixes or below one.
pub fn is_public(prefixes: &[String], path: &str) -> bool {
    prefixes.iter().filter_map(|prefix| path.strip_prefix(prefix.as_str())).any(|rest| {
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        rest.is_empty() || rest.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_plain))
    })
}

fn is_plain(segment: &str) -> bool {
    let Ok(segment) = percent_decode_str(segment).decode_utf8() else { return false };
    // Windows ignores trailing spaces, so `.. ` is a dot segment too.
    !segment.chars().all(|c| c == '.' || c.is_whitespace())
        && !segment.contains(|c: char| c.is_control() || SEPARATORS.contains(&c) || LOOKALIKES.contains(&c))
}
