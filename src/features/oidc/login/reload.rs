//! Lets a browser reload the confirmation page on any replica, although its authorization code has been used.

use super::{Cookie, Cookies, LoginAttempt, Oidc};
use quorumscale_util::sensitive::Sensitive;

impl Oidc {
    /// Returns a cookie with the confirmation token. It is bound to the attempt, so that a copied token is useless in
    /// another browser.
    pub(super) fn reload_cookie(&self, attempt: &LoginAttempt, token: &str) -> Cookie {
        let proof = self.states.secret(attempt, &format!("reload {token}"));
        Cookie {
            name: cookie_name(attempt),
            value: Sensitive::new(format!("{token}.{}", *proof)),
            ..self.cookie(&self.states, attempt, "/oidc/callback".into(), false)
        }
    }

    /// Returns the confirmation token that this attempt has already produced.
    pub(super) fn earlier_confirmation<'c>(&self, attempt: &LoginAttempt, cookies: &'c Cookies) -> Option<&'c str> {
        let value = cookies.get(&cookie_name(attempt))?;
        let (token, _) = value.split_once('.')?;
        (Sensitive::new(value.clone()) == self.reload_cookie(attempt, token).value).then_some(token)
    }
}

fn cookie_name(attempt: &LoginAttempt) -> String {
    format!("quorumscale_oidc_reload_{}", attempt.short())
}
