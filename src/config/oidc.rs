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
    /// The PKCE method that the settings ask for.
    pub pkce: Option<Pkce>,
    /// Whether to use S256 if the provider offers it, because the settings turn PKCE neither on nor off.
    pub detects_pkce: bool,
    pub usernames: Usernames,
    /// The claim that lists a user's groups: its exact name, or a path with dots into nested claims.
    pub groups_claim: String,
    /// Whether a missing groups claim means that the user has no groups, or leaves them unknown. If `None`, that depends
    /// on the other claims.
    pub omits_empty_groups: Option<bool>,
    /// The email addresses and groups that have a role.
    pub roles: Vec<(Role, String)>,
    /// How often to recheck users who have a refresh token. If `None`, refresh tokens are not stored.
    pub refresh_interval: Option<Duration>,
    /// Whether the settings ask for refreshes. Otherwise, only tokens for offline access are stored, because some
    /// providers issue tokens that expire with the browser session, which would look like a disabled user.
    pub expects_refresh_tokens: bool,
    /// How long a user has to log in again after a refusal that may have nothing to do with their account.
    pub refresh_grace_period: Duration,
}

impl Oidc {
    /// The name of the provider in `oidc.issuer`.
    pub const DEFAULT_NAME: &str = "oidc";

    pub fn has_allowed_list(&self) -> bool {
        !(self.allowed_domains.is_empty() && self.allowed_users.is_empty() && self.allowed_groups.is_empty())
    }

    /// Returns true if anyone can get an account at the provider, and no `allowed_*` list keeps them out.
    pub fn is_open_to_public(&self) -> bool {
        let issuer = self.issuer.to_ascii_lowercase();
        let mut segments = issuer.split('/').skip(2);
        let host = segments.next().unwrap_or_default().trim_end_matches(":443").trim_start_matches("www.");
        let is_public = PUBLIC_HOSTS.contains(&host)
            || host == "login.microsoftonline.com" && segments.next().is_some_and(|it| PUBLIC_TENANTS.contains(&it));
        let is_free_mail = |domain: &String| FREE_MAIL.iter().any(|free| free.eq_ignore_ascii_case(domain));
        let has_open_domains = self.allowed_domains.is_empty() || self.allowed_domains.iter().any(is_free_mail);
        is_public && has_open_domains && self.allowed_users.is_empty() && self.allowed_groups.is_empty()
    }
}

/// Providers with one issuer for all of their customers.
const PUBLIC_HOSTS: [&str; 22] = [
    "access.line.me",
    "accounts.google.com",
    "accounts.zoho.com",
    "api.login.yahoo.com",
    "app.simplelogin.io",
    "appleid.apple.com",
    "cilogon.org",
    "codeberg.org",
    "discord.com",
    "dropbox.com",
    "facebook.com",
    "gitea.com",
    "github.com",
    "gitlab.com",
    "huggingface.co",
    "id.twitch.tv",
    "issuer.hello.coop",
    "linkedin.com",
    "login.live.com",
    "login.salesforce.com",
    "orcid.org",
    "slack.com",
];
const FREE_MAIL: [&str; 6] = ["gmail.com", "googlemail.com", "hotmail.com", "icloud.com", "outlook.com", "yahoo.com"];
/// Entra ID's endpoints for all organizations, and for personal Microsoft accounts.
const PUBLIC_TENANTS: [&str; 4] = ["common", "consumers", "organizations", "9188040d-6c67-4c5b-b112-36a304b66dad"];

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
