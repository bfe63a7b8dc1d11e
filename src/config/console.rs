//! Settings for the web console.

/// Controls whether the console is served. `console.admins` and `console.viewers` are stored in
/// [`Oidc::roles`](super::Oidc::roles).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Console {
    pub enabled: bool,
}
