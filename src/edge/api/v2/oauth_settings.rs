//! Parses requests that create or update an OAuth client or a federated identity.

use super::key_request::KeyRequest;
use quorumscale_admin::error::OperationError;
use quorumscale_state::{OauthSettings, Scope, TrustRules};
use std::collections::BTreeSet;

/// The maximum numbers of scopes and tags.
pub const MAX_SCOPES: usize = 100;
pub const MAX_TAGS: usize = 1000;

/// Returns the requested settings.
pub fn settings(request: &KeyRequest) -> Result<OauthSettings, OperationError> {
    if request.scopes.len() > MAX_SCOPES || request.tags.len() > MAX_TAGS {
        return Err(OperationError::bad_request(format!("the limits are {MAX_SCOPES} scopes and {MAX_TAGS} tags")));
    }
    let scopes = request.scopes.iter().map(|scope| scope.parse()).collect::<Result<BTreeSet<Scope>, _>>();
    let scopes = scopes.map_err(|error| OperationError::bad_request("invalid scope").because(error))?;
    let tags = super::tags(&request.tags)?;
    Ok(OauthSettings { scopes, tags, description: request.description.clone() })
}

/// Returns the requested trust rules. The audience is empty if the request has none.
pub fn trust(request: &KeyRequest) -> TrustRules {
    let KeyRequest { issuer, subject, audience, custom_claim_rules: claims, .. } = request;
    TrustRules { issuer: issuer.clone(), subject: subject.clone(), audience: audience.clone(), claims: claims.clone() }
}
