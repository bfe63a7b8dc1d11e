//! Validates new passwords, authenticator apps and passkeys.

use super::attempts::hasher;
use crate::Options;
use crate::auth::now;
use crate::error::OperationError;
use crate::secret::seal;
use quorumscale_accounts::passkey::{RelyingParty, attested_data};
use quorumscale_accounts::totp;
use quorumscale_config::key;
use quorumscale_state::people::accounts::{CHALLENGE_LIFETIME, Challenge, MethodChange, Passkey, Totp, totp_step};
use quorumscale_state::{SecretHash, Time, User};
use schemars::JsonSchema;
use serde::Deserialize;

/// The purposes that stored values are encrypted for.
pub const PASSWORD: &str = "password hash";
pub const TOTP: &str = "TOTP secret";
pub const MAX_BODY: usize = 16 << 10;
const MAX_NAME: usize = 50;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct NewMethods {
    /// A new password.
    pub password: String,
    /// The secret of a new authenticator app.
    pub totp_secret: String,
    /// The app's current code.
    code: String,
    /// The name of a new passkey.
    passkey_name: String,
    /// The passkey's `clientDataJSON`, in URL-safe base64.
    pub client_data: String,
    /// The passkey's attestation object, in URL-safe base64.
    attestation_object: String,
    /// The passkey's authenticator data, in URL-safe base64, instead of the attestation object.
    authenticator_data: String,
}

impl NewMethods {
    /// `seed` determines the recovery codes.
    pub async fn check(&self, options: &Options, user: &User, seed: &str) -> Result<Vec<MethodChange>, OperationError> {
        let mut changes = Vec::new();
        if !self.password.is_empty() {
            let hash = hasher(true)?.hash(&self.password, [user.name.clone(), user.email.clone()]).await;
            let hash = hash.map_err(|weak| OperationError::bad_request(weak.to_string()))?;
            changes.push(MethodChange::SetPassword(seal(options, PASSWORD, &hash)?));
        }
        if !self.totp_secret.is_empty() || !self.code.is_empty() {
            changes.push(MethodChange::SetTotp(new_totp(options, &self.totp_secret, &self.code, seed)?));
        }
        if !self.client_data.is_empty() || !self.passkey_name.is_empty() {
            changes.push(self.passkey(options)?);
        }
        if changes.is_empty() {
            return Err(OperationError::bad_request("specify a password, an authenticator app or a passkey"));
        }
        Ok(changes)
    }

    fn passkey(&self, options: &Options) -> Result<MethodChange, OperationError> {
        let name = self.passkey_name.clone();
        if !(1..=MAX_NAME).contains(&name.chars().count()) {
            return Err(OperationError::bad_request(format!(
                "the name of a passkey must have 1 to {MAX_NAME} characters"
            )));
        }
        let party = relying_party(options)?;
        let invalid =
            || OperationError::bad_request(format!("this passkey cannot be verified: try again at {}", party.origin));
        let data = match (self.attestation_object.as_str(), self.authenticator_data.as_str()) {
            ("", data) => data.into(),
            (object, "") => attested_data(object).ok_or_else(invalid)?,
            _ => return Err(OperationError::bad_request("send attestationObject or authenticatorData, but not both")),
        };
        let (verified, new) = party.register(&self.client_data, &data).ok_or_else(invalid)?;
        let passkey = Passkey {
            id: new.id,
            name,
            public_key: new.public_key,
            counter: verified.counter,
            created: options.cluster.now(),
        };
        Ok(MethodChange::AddPasskey(passkey, read_challenge(options, &verified.challenge).ok_or_else(invalid)?))
    }

    pub fn recovery_codes(&self, seed: &str) -> Vec<String> {
        if self.totp_secret.is_empty() { Vec::new() } else { totp::recovery_codes(seed) }
    }
}

pub fn requires_second_factor(options: &Options) -> bool {
    options.setting(key::USERS_REQUIRE_SECOND_FACTOR)
}

pub fn second_factor_required() -> OperationError {
    OperationError::conflict("this tailnet requires a second factor: set up an authenticator app, or use only passkeys")
}

pub fn new_totp(options: &Options, secret: &str, code: &str, seed: &str) -> Result<Totp, OperationError> {
    let wrong =
        || OperationError::bad_request("the code is wrong: enter the next one, and check the time on your phone");
    Ok(Totp {
        last_step: totp::verify(secret.as_bytes(), code, totp_step(options.cluster.now())).ok_or_else(wrong)?,
        secret: seal(options, TOTP, secret.as_bytes())?,
        recovery_codes: totp::recovery_codes(seed).iter().map(|code| SecretHash::of(&totp::normalize(code))).collect(),
    })
}

pub fn relying_party(options: &Options) -> Result<RelyingParty, OperationError> {
    let party = RelyingParty::of(&options.server_url.get());
    party
        .ok_or_else(|| OperationError::conflict("passkeys need a server_url with HTTPS and a DNS name: use a password"))
}

/// Returns a challenge that every replica can verify.
pub fn new_challenge(options: &Options) -> String {
    let expires = now(&options.cluster, &options.cluster.view()) + CHALLENGE_LIFETIME;
    signed(options, Challenge { nonce: rand::random(), expires })
}

pub fn read_challenge(options: &Options, text: &str) -> Option<Challenge> {
    let mut parts = text.split('.');
    let challenge = Challenge { nonce: parts.next()?.parse().ok()?, expires: Time(parts.next()?.parse().ok()?) };
    (SecretHash::of(text) == SecretHash::of(&signed(options, challenge))).then_some(challenge)
}

fn signed(options: &Options, Challenge { nonce, expires }: Challenge) -> String {
    let text = format!("{nonce}.{}", expires.0);
    format!("{text}.{}", hex::encode(options.cluster.derive("passkey challenge", text.as_bytes())))
}
