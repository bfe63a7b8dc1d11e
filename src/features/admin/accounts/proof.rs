//! Verifies that someone owns a built-in account.

use super::attempts::{self, browser_token};
use super::methods::{self, PASSWORD, TOTP};
use crate::Options;
use crate::error::OperationError;
use quorumscale_accounts::totp;
use quorumscale_state::people::accounts::{self, Account, Proof, SecondFactor, totp_step};
use quorumscale_state::people::throttle::Attempt;
use quorumscale_state::{SecretHash, State as View, User};
use quorumscale_util::typed;
use schemars::JsonSchema;
use serde::Deserialize;
use std::net::IpAddr;

/// A name and password, or a passkey's assertion in URL-safe base64.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Credentials {
    /// A user name or email address.
    pub name: String,
    /// The account's password.
    pub password: String,
    /// A code from the authenticator app, or a recovery code.
    pub code: String,
    /// The token from this browser's previous sign-in.
    pub browser: String,
    /// The ID of the passkey.
    pub passkey_id: String,
    /// The assertion's `clientDataJSON`.
    pub client_data: String,
    /// The assertion's authenticator data.
    pub authenticator_data: String,
    /// The assertion's signature.
    pub signature: String,
}

pub enum Verdict {
    Proven(Box<User>, Proof),
    /// The password is right, but the account also has an authenticator app.
    NeedsCode,
    Wrong(&'static str),
}

impl Credentials {
    pub async fn verify(&self, options: &Options, ip: IpAddr) -> Result<Verdict, OperationError> {
        let view = options.cluster.linearizable().await?;
        // Unauthenticated clients cause no writes or hashes in a tailnet that doesn't use accounts.
        if accounts::all(&view).next().is_none() {
            return Ok(Verdict::Wrong("no one has an account yet: ask an admin for an invitation"));
        }
        if self.passkey_id.is_empty() {
            return self.verify_password(options, self.named(&view), ip).await;
        }
        let wrong = Verdict::Wrong("this passkey is not registered here: try another, or ask an admin for a reset");
        Ok(self.verify_passkey(options, &view).unwrap_or(wrong))
    }

    fn named<'v>(&self, view: &'v View) -> Option<(&'v User, &'v Account)> {
        let name = Some(typed::clean(&self.name)).filter(|name| !name.is_empty())?;
        let is_named =
            |user: &User| [&user.name, &user.email].iter().any(|label| typed::clean(label).eq_ignore_ascii_case(&name));
        // A user from an identity provider can take a local user's name, which must not lock that user out.
        accounts::all(view)
            .filter(|(user, _)| is_named(user))
            .min_by_key(|(user, _)| (!user.provider_id.is_empty(), user.name != name))
    }

    fn verify_passkey(&self, options: &Options, view: &View) -> Option<Verdict> {
        let (user, key) = accounts::all(view)
            .find_map(|(user, account)| Some((user, account.passkeys.iter().find(|key| key.id == self.passkey_id)?)))?;
        let party = methods::relying_party(options).ok()?;
        let verified =
            party.authenticate(&key.public_key, &self.client_data, &self.authenticator_data, &self.signature)?;
        let challenge = methods::read_challenge(options, &verified.challenge)?;
        Some(Verdict::Proven(
            user.clone().into(),
            Proof::Passkey { id: key.id.clone(), counter: verified.counter, challenge },
        ))
    }

    /// Does the same work whether or not the account exists.
    pub async fn verify_password(
        &self,
        options: &Options,
        found: Option<(&User, &Account)>,
        ip: IpAddr,
    ) -> Result<Verdict, OperationError> {
        let token = found.map(|(_, account)| SecretHash::of(&browser_token(options, account)));
        let is_known = token == Some(SecretHash::of(&self.browser));
        // All spellings of a name must share its limits.
        let name = typed::clean(&self.name);
        let attempt = Attempt { name: &name, address: ip, known_browser: is_known.then_some(self.browser.as_str()) };
        let (buckets, hasher) = attempts::admit(options, &attempt).await?;
        let sealed = found.and_then(|(_, account)| account.password.as_deref());
        let stored = sealed.and_then(|sealed| options.cluster.unseal(PASSWORD, sealed)).unwrap_or_default();
        let is_right = hasher.verify(&self.password, &stored).await;
        let Some(((user, account), sealed)) = found.zip(sealed).filter(|_| is_right) else {
            tracing::info!(%ip, user = found.map(|(user, _)| &user.name), "wrong name or password");
            return Ok(Verdict::Wrong("the name or password is wrong"));
        };
        Ok(match self.second_factor(options, account) {
            Some(factor) => Verdict::Proven(
                user.clone().into(),
                Proof::Password { stored: SecretHash::of(sealed), factor, buckets },
            ),
            None if self.code.is_empty() => Verdict::NeedsCode,
            None => {
                tracing::warn!(%ip, user = user.name, "right password, but wrong second factor");
                Verdict::Wrong("the code is wrong: try the next one, or an unused recovery code")
            }
        })
    }

    fn second_factor(&self, options: &Options, account: &Account) -> Option<SecondFactor> {
        let Some(app) = &account.totp else { return Some(SecondFactor::None) };
        let recovery = SecretHash::of(&totp::normalize(&self.code));
        if app.recovery_codes.contains(&recovery) {
            return Some(SecondFactor::RecoveryCode(recovery));
        }
        let step =
            totp::verify(&options.cluster.unseal(TOTP, &app.secret)?, &self.code, totp_step(options.cluster.now()))?;
        Some(SecondFactor::Totp { stored: SecretHash::of(&app.secret), step })
    }
}
