//! Makes text from an issuer or a browser safe to log.

/// Returns `text` as one line of bounded length, without tokens.
pub fn excerpt(text: impl std::fmt::Display) -> String {
    quorumscale_util::reason::quote(text, &[])
}
