//! `oidc`: login through an OpenID provider.

use quorumscale_state::Role;
use quorumscale_util::sensitive::Sensitive;
use std::path::PathBuf;
use std::time::Duration;

/// The provider, and who may come in by it.
#[derive(Clone, Debug, PartialEq)]
pub struct Oidc {
    /// Its key in `oidc.providers`, or [`Oidc::DEFAULT_NAME`].
    pub name: String,
    /// The provider's URL, as it writes it itself.
    pub issuer: String,
    pub when_unavailable: WhenUnavailable,
    pub client_id: String,
    pub client_secret: ClientSecret,
    /// With `openid` in it.
    pub scope: Vec<String>,
    /// More parameters for the provider's login page, in the file's order.
    pub extra_params: Vec<(String, String)>,
    /// Of these three, an empty list allows everybody; all that are not empty must agree.
    pub allowed_domains: Vec<String>,
    pub allowed_users: Vec<String>,
    pub allowed_groups: Vec<String>,
    /// Whether an e-mail address counts only when the provider has verified it.
    pub email_verified_required: bool,
    /// Whether a machine's key expires with the token of the login.
    pub use_expiry_from_token: bool,
    /// `None`: not used.
    pub pkce: Option<Pkce>,
    pub usernames: Usernames,
    /// The claim that lists a user's groups: its exact name, or a path with dots into nested claims.
    pub groups_claim: String,
    /// Whether a missing groups claim means that the user has no groups. Otherwise their groups are unknown.
    pub omits_empty_groups: bool,
    /// The email addresses and groups that have a role.
    pub roles: Vec<(Role, String)>,
    /// How often the provider is asked about users who have a refresh token. `None`: such tokens are not kept.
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

/// `oidc.only_start_if_oidc_is_available`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhenUnavailable {
    /// The server does not start. (It goes on when the provider is lost later.)
    Refuse,
    /// The server serves, and administrators can let machines in until the provider is there.
    Serve,
}

/// What proves to the provider that it is this server.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientSecret {
    Text(Sensitive<String>),
    /// A file with nothing else in it.
    File(PathBuf),
}

/// How a login's code is bound to whoever began it (RFC 7636).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pkce {
    S256,
    Plain,
}
