//! Validates requests that create or update an OAuth client or a federated identity.

use super::key_request::KeyRequest;
use crate::Options;
use crate::auth::Principal;
use crate::rest::problem::ApiError;
use quorumscale_state::{OauthSettings, Scope, State as View, TrustRules};
use quorumscale_util::outbound::Outbound;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The maximum numbers of scopes and tags.
const MAX_SCOPES: usize = 100;
const MAX_TAGS: usize = 1000;
/// The maximum number of claim rules.
const MAX_CLAIM_RULES: usize = 32;
/// The maximum length of a subject, an audience, a claim's name or a pattern, in bytes.
const MAX_TEXT: usize = 512;

/// Returns the requested settings, which must not grant more than the caller has.
pub fn settings(
    options: &Options,
    view: &View,
    principal: &Principal,
    request: &KeyRequest,
) -> Result<OauthSettings, ApiError> {
    if request.scopes.len() > MAX_SCOPES || request.tags.len() > MAX_TAGS {
        return Err(ApiError::bad_request(format!("the limits are {MAX_SCOPES} scopes and {MAX_TAGS} tags")));
    }
    let scopes = request.scopes.iter().map(|scope| scope.parse()).collect::<Result<BTreeSet<Scope>, _>>();
    let scopes = scopes.map_err(|error| ApiError::bad_request("invalid scope").because(error))?;
    let tags = super::tags(&request.tags)?;
    if scopes.is_empty() {
        return Err(ApiError::bad_request("an OAuth client must declare at least one scope"));
    }
    if tags.is_empty() && scopes.iter().any(Scope::needs_tags) {
        let error = ApiError::bad_request("tags are required when scopes include devices:core or auth_keys");
        return Err(error.because("add the tag that new nodes should get"));
    }
    scopes.iter().try_for_each(|scope| principal.check_scope_grant(scope))?;
    principal.check_tag_assignment(&options.policies.in_force(view), &tags)?;
    Ok(OauthSettings { scopes, tags, description: request.description.clone() })
}

/// Returns the requested trust rules. The audience is empty if the request has none.
pub fn trust(outbound: &Outbound, request: &KeyRequest) -> Result<TrustRules, ApiError> {
    let KeyRequest { issuer, subject, audience, custom_claim_rules: claims, .. } = request;
    check_issuer(outbound, issuer)?;
    check_text("subject", subject)?;
    if !audience.is_empty() {
        check_text("audience", audience)?;
    }
    if claims.len() > MAX_CLAIM_RULES {
        let text = format!("customClaimRules has {} rules, but the limit is {MAX_CLAIM_RULES}", claims.len());
        return Err(ApiError::bad_request(text));
    }
    for (name, pattern) in claims {
        check_text("each name in customClaimRules", name)?;
        check_text(&format!("the rule for the claim {name:?}"), pattern)?;
    }
    Ok(TrustRules {
        issuer: issuer.clone(),
        subject: subject.clone(),
        audience: audience.clone(),
        claims: claims.clone(),
    })
}

fn check_issuer(outbound: &Outbound, issuer: &str) -> Result<(), ApiError> {
    let invalid = || ApiError::bad_request("invalid issuer");
    if issuer.is_empty() {
        return Err(ApiError::bad_request(
            "issuer is required: use the URL in the \"iss\" claim of the workload's tokens",
        ));
    }
    let url = outbound.check_url(issuer).map_err(|error| invalid().because(error))?;
    if url.query().is_some() {
        return Err(invalid().because("the URL must not contain a query"));
    }
    if url.path().ends_with(quorumscale_jwt::discovery::PATH) {
        return Err(invalid().because(format!("remove {} from {issuer:?}", quorumscale_jwt::discovery::PATH)));
    }
    // Anyone who can intercept plain HTTP could substitute their own signing keys.
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if url.scheme_str() != Some("https") && !is_loopback {
        return Err(invalid().because(format!("{issuer:?} must start with https://")));
    }
    Ok(())
}

fn check_text(field: &str, text: &str) -> Result<(), ApiError> {
    if (1..=MAX_TEXT).contains(&text.len()) && !text.contains(char::is_control) {
        return Ok(());
    }
    Err(ApiError::bad_request(format!("{field} must be a single line of 1 to {MAX_TEXT} bytes, got {text:?}")))
}
