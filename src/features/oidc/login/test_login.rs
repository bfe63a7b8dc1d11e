//! A login that shows what the provider sends and what it would grant, and stores nothing.

use super::*;

/// Labels and values.
type Report = Vec<(&'static str, String)>;

impl Oidc {
    pub fn begin_test(&self) -> Vec<LoginRedirect> {
        self.providers.iter().filter_map(|idp| self.begin_at(idp, LoginPurpose::Console(None), true)).collect()
    }

    /// Returns `None` if the callback is not for a test login.
    pub async fn finish_test(&self, params: &CallbackParams<'_>) -> Result<Option<Report>, LoginError> {
        let Ok((attempt, state @ SealedState { is_test: true, .. }, idp)) = self.open_state(params) else {
            return Ok(None);
        };
        let code = self.code_of(params)?;
        let _permit = self.provider_requests.try_acquire().map_err(|_| LoginError::TooMany(5))?;
        let (claims, refresh_token) = self.claims(idp, &attempt, &state, code, params.ip).await?;
        let access = access_rules::check(&claims, &idp.rules).and_then(|()| user_access::at_login(&claims, &idp.rules));
        let list = |groups| Vec::<String>::from_iter(groups).join(", ");
        let result =
            access.as_ref().map_or_else(|denied| format!("Denied: {denied}"), |it| format!("Allowed as {}", it.role));
        Ok(Some(vec![
            ("Result", result),
            ("Issuer", claims.issuer),
            ("Subject", claims.subject),
            ("User name", claims.username),
            ("Full name", claims.name),
            ("Email", claims.email),
            ("Email verified", claims.email_verified.map(|verified| verified.to_string()).unwrap_or_default()),
            ("Groups", list(claims.groups.unwrap_or_default())),
            ("Groups in policies", list(access.unwrap_or_default().groups)),
            ("Refresh token", if refresh_token.is_empty() { "" } else { "received" }.into()),
        ]))
    }
}
