//! A login that shows what the provider sends and what it would grant, and stores nothing.

use super::*;
use quorumscale_state::Role;

/// Labels and values.
type Report = Vec<(&'static str, String)>;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Tester {
    Admin,
    Anyone,
}

impl Oidc {
    /// Starts a test at each provider that has completed discovery. For an admin, also returns the problems of the others.
    pub async fn begin_test(&self, cookies: &Cookies) -> (Vec<LoginRedirect>, Vec<String>) {
        let is_admin = cookies
            .get(session::COOKIE)
            .is_some_and(|text| session::role(&self.environment.cluster.view(), text, self.now()) == Some(Role::Admin));
        let mut problems = Vec::new();
        for idp in &self.providers {
            if is_admin
                && idp.provider.metadata().is_none()
                && let Some(problem) = idp.discovery_problem().await
            {
                problems.push(format!("{}: {problem}", idp.rules.issuer));
            }
        }
        let tester = Some(if is_admin { Tester::Admin } else { Tester::Anyone });
        let begin = |idp: &DiscoveredProvider| self.begin_at(idp, LoginPurpose::Console(None), tester, None);
        (self.providers.iter().filter_map(begin).collect(), problems)
    }

    /// Returns `None` if the callback is not for a test login. A failure has a cause only if an admin started the test.
    pub async fn finish_test(&self, params: &CallbackParams<'_>) -> Result<Option<Report>, LoginFailure> {
        let Ok((attempt, state @ SealedState { is_test: true, .. }, idp)) = self.open_state(params) else {
            return Ok(None);
        };
        let code = self.code_of(params)?;
        let _permit = self.provider_requests.try_acquire().map_err(|_| LoginError::TooMany(5))?;
        let redact =
            |failure: LoginFailure| if state.is_by_admin { failure } else { LoginFailure::from(failure.error) };
        let (claims, refresh_token) = self.claims(idp, &attempt, &state, code, params.ip).await.map_err(redact)?;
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
            ("Groups in policies", list(access.unwrap_or_default().groups.iter().cloned().collect())),
            ("Refresh token", if refresh_token.is_empty() { "" } else { "received" }.into()),
        ]))
    }
}
