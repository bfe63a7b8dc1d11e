//! Writes the changes to people that create secrets, such as invitations and recovery codes.

use crate::Options;
use crate::error::{ErrorKind, OperationError, unexpected};
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::{Command, Done, SecretHash};

/// A write that creates secrets. With an `Idempotency-Key`, a retry yields the secrets of the first attempt.
pub struct SecretWrite<'a> {
    options: &'a Options,
    ctx: WriteContext,
    salt: String,
    key: String,
}

impl<'a> SecretWrite<'a> {
    pub fn new(options: &'a Options, ctx: WriteContext) -> Self {
        Self {
            options,
            salt: random_hex::<16>(),
            key: ctx.idempotency_key.clone().unwrap_or_else(random_hex::<32>),
            ctx,
        }
    }

    /// Returns 64 hex digits. Call this again after [`Self::commit`] for the value to respond with.
    pub fn secret(&self, label: &str) -> String {
        hex::encode(self.options.cluster.derive("new secret", format!("{label} {} {}", self.salt, self.key).as_bytes()))
    }

    /// `request` distinguishes this request from others, and must not contain a password.
    pub async fn commit(&mut self, action: &str, request: &str, edit: PeopleEdit) -> Result<(), OperationError> {
        let edit =
            Command::Salted { request: SecretHash::of(&format!("{action} {request}")), salt: self.salt.clone(), edit };
        match self
            .options
            .cluster
            .submit(self.ctx.clone(), edit)
            .await
            .map_err(|error| OperationError::write(action, error))?
        {
            Done::Salt(salt) => self.salt = salt,
            other => return Err(unexpected(action, &other)),
        }
        Ok(())
    }
}

pub fn random_hex<const BYTES: usize>() -> String {
    hex::encode(rand::random::<[u8; BYTES]>())
}

pub fn seal(options: &Options, purpose: &str, plain: &[u8]) -> Result<String, OperationError> {
    let starting = || OperationError::new(ErrorKind::Unavailable, "this replica is still starting: try again");
    options.cluster.seal(purpose, plain).ok_or_else(starting)
}
