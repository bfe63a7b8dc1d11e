//! Warns about undefined tags, which the API accepts so that a script can create a key before the policy.

use super::context::Context;
use quorumscale_api::route::V1;
use quorumscale_policy::Policy;
use quorumscale_state::Tag;
use serde_json::Value;

/// Warns about each tag that is missing from `tagOwners`. Does nothing if there is no policy, or it cannot be read.
pub(super) async fn warn_if_undefined(context: &mut Context<'_>, tags: &[String]) {
    if tags.is_empty() {
        return;
    }
    let Some(policy) = active_policy(context).await else { return };
    for tag in tags.iter().filter(|tag| tag.parse::<Tag>().is_ok_and(|tag| !policy.defines_tag(&tag))) {
        context.warn(&format!("{tag} is not defined in the policy: check its spelling, or add it to tagOwners"));
    }
}

async fn active_policy(context: &Context<'_>) -> Option<Policy> {
    let response: Value = context.client().ok()?.call("getting policy", V1::getPolicy).await.ok()?;
    Policy::parse(response["policy"].as_str()?).ok()
}
