//! Settings for OpenID Connect login.

use quorumscale_state::Role;
use quorumscale_util::sensitive::Sensitive;
use std::path::PathBuf;
use std::time::Duration;

/// An identity provider and the rules for which users may log in through it.
#[derive(Clone, Debug, PartialEq)]
pub struct Oidc {
    /// The provider's key in `oidc.providers`, or [`Oidc::DEFAULT_NAME`].
    pub name: String,
    /// The issuer URL, exactly as the provider reports it.
    pub issuer: String,
    pub when_unavailable: WhenUnavailable,
    pub client_id: String,
    pub client_secret: ClientSecret,
    /// The scopes to request. Always includes `openid`.
    pub scope: Vec<String>,
    /// Additional parameters for the authorization request, in file order.
    pub extra_params: Vec<(String, String)>,
    /// A user must match each of the three `allowed_*` lists that is not empty.
    pub allowed_domains: Vec<String>,
    pub allowed_users: Vec<String>,
    pub allowed_groups: Vec<String>,
    /// Whether to use an email address only if the provider has verified it.
    pub email_verified_required: bool,
    /// Whether a node key expires together with the login token.
    pub use_expiry_from_token: bool,
    /// `None` disables PKCE.
    pub pkce: Option<Pkce>,
    pub usernames: Usernames,
    /// The claim that lists a user's groups: its exact name, or a path with dots into nested claims.
    pub groups_claim: String,
    /// Whether a missing groups claim means that the user has no groups. Otherwise their groups are unknown.
    pub omits_empty_groups: bool,
    /// The email addresses and groups that have a role.
    pub roles: Vec<(Role, String)>,
    /// How often to recheck users who have a refresh token. If `None`, refresh tokens are not stored.
    pub refresh_interval: Option<Duration>,
    /// How long a user has to log in again after a refusal that may have nothing to do with their account.
    pub refresh_grace_period: Duration,
}

impl Oidc {
    /// The name of the provider in `oidc.issuer`.
    pub const DEFAULT_NAME: &str = "oidc";
}

/// `oidc.trust_usernames`: whether a `preferred_username` that looks like an email address counts as that address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usernames {
    /// The provider assigns names, and users cannot change them.
    Trusted,
    /// Users choose their names.
    Untrusted,
    /// The key is not set. New names are not trusted, but users keep a name that is already stored.
    KeepStored,
}

/// What to do if the provider is unreachable at startup (`oidc.only_start_if_oidc_is_available`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhenUnavailable {
    /// Refuse to start. A running server is not affected by a later outage.
    Refuse,
    /// Start anyway. Administrators can register nodes until the provider is back.
    Serve,
}

/// The secret that authenticates this server to the provider.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientSecret {
    Text(Sensitive<String>),
    /// A file that contains only the secret.
    File(PathBuf),
}

/// The PKCE method that binds an authorization code to the login that requested it (RFC 7636).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pkce {
    S256,
    Plain,
}
