//! Replaces the key that signs ID tokens.

use crate::error::{ErrorKind, OperationError};
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_state::Command;

pub async fn rotate_key(options: &Options, ctx: WriteContext) -> Result<(), OperationError> {
    const ACTION: &str = "rotating the signing key";
    crate::policy::workers::check_quota(options, Some("key generation"))?;
    let prepaid =
        options.cluster.prepay("PutIdTokenKey").await.map_err(|error| OperationError::write(ACTION, error.into()))?;
    let options = &Options { cluster: prepaid, ..options.clone() };
    let key = quorumscale_operations::id_token::generate_key(&options.cluster, options.server_url.get()).await;
    let key = key.map_err(|error| OperationError::new(ErrorKind::Unavailable, ACTION).because(error))?;
    write(options, ctx, ACTION, Command::PutIdTokenKey { key, replace: true }).await.map(drop)
}
