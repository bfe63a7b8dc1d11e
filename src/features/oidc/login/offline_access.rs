//! Asks for a refresh token that outlasts the user's session at the provider, so that leavers are noticed.

use crate::DiscoveredProvider;
use crate::provider::Tokens;

const SCOPE: &str = "offline_access";
/// Google has a parameter in place of the scope.
const GOOGLE: &str = "https://accounts.google.com";

/// The scopes and parameters of one login.
pub(super) struct OfflineAccess<'a> {
    pub scope: Vec<&'a str>,
    pub params: Vec<(&'a str, &'a str)>,
    /// Whether any refresh token in the response is worth storing.
    trusts_tokens: bool,
}

impl<'a> OfflineAccess<'a> {
    /// `is_retry` is set after the provider has refused a login with offline access.
    pub fn of(idp: &'a DiscoveredProvider, is_retry: bool) -> Self {
        let rules = &idp.rules;
        let mut scope: Vec<_> = rules.scope.iter().map(String::as_str).filter(|it| !is_retry || *it != SCOPE).collect();
        let mut params: Vec<_> = rules.extra_params.iter().map(|(name, value)| (&**name, &**value)).collect();
        let is_wanted = !is_retry && rules.refresh_interval.is_some();
        let is_offered = idp.provider.metadata().is_some_and(|metadata| {
            metadata.scopes_supported.as_array().is_some_and(|all| all.iter().any(|scope| scope == SCOPE))
        });
        if is_wanted && rules.issuer == GOOGLE {
            // Without the prompt, only an account's first login returns a token.
            for default in [("access_type", "offline"), ("prompt", "consent")] {
                params.extend(params.iter().all(|(name, _)| *name != default.0).then_some(default));
            }
        } else if is_wanted && is_offered && !scope.contains(&SCOPE) {
            scope.push(SCOPE);
        }
        // These two issue refresh tokens only for offline access, but don't list it among the granted scopes.
        let is_unlisted = rules.issuer == GOOGLE || rules.issuer.starts_with("https://login.microsoftonline.");
        Self { scope, params, trusts_tokens: !is_retry && (rules.expects_refresh_tokens || is_unlisted) }
    }

    pub fn is_requested(&self) -> bool {
        self.scope.contains(&SCOPE)
    }

    /// Returns false if the refresh token may expire with the browser session, which would look like a disabled user.
    pub fn keeps(&self, tokens: &Tokens) -> bool {
        let is_granted = tokens.scope.as_str().is_none_or(|granted| granted.split(' ').any(|scope| scope == SCOPE));
        self.trusts_tokens || self.is_requested() && is_granted
    }
}
