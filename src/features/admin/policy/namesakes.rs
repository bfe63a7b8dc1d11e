//! Lists the users and services that have a name which the policy has bound to another, and rebinds such a name.

use crate::error::OperationError;
use crate::{Options, edit_feature};
use quorumscale_cluster::WriteContext;
use quorumscale_policy::namesake_warning;
use quorumscale_state::policy_names::{self, Rebind};
use quorumscale_state::{Command, State as View, UserId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Namesakes {
    pub namesakes: Vec<Namesake>,
    /// The ID of the user that a name in the policy refers to, for the names that another user has or that no one has
    /// anymore. Email addresses are in lowercase.
    pub bindings: BTreeMap<String, String>,
}

/// A user or service that the policy's rules for its name don't apply to.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Namesake {
    /// The name in the policy, such as `sam@` or `svc:web`.
    pub name: String,
    /// The ID of the user who has the name now. It is `null` for a service.
    pub user_id: Option<String>,
    /// Describes the user or service that has the name now.
    pub holder: String,
    /// Describes the user or service that the rules apply to.
    pub bound_to: String,
    /// A sentence that explains the situation.
    pub text: String,
}

pub fn all(view: &View) -> Namesakes {
    let describe = |found: policy_names::Namesake| Namesake {
        text: found.to_string(),
        user_id: found.user.map(|id| id.to_string()),
        name: found.name,
        holder: found.holder,
        bound_to: found.bound_to,
    };
    let names =
        view.users().flat_map(|it| policy_names::former_names(view, it).chain(policy_names::foreign_names(view, it)));
    let binding = |name: &str| Some((policy_names::user_key(name), policy_names::bound_user(view, name)?.to_string()));
    let namesakes = policy_names::namesakes(view).into_iter().map(describe).collect();
    Namesakes { namesakes, bindings: names.filter_map(binding).collect() }
}

/// Returns a warning for each of a user's names that the policy has bound to someone else.
pub fn of_user(view: &View, id: UserId) -> Vec<String> {
    let names = view.user(id).into_iter().flat_map(|user| policy_names::foreign_names(view, user));
    let found = names.filter_map(|name| policy_names::namesake(view, &format!("{name}@")));
    let mut warnings: Vec<_> = found.filter(|it| it.user == Some(id)).map(|it| namesake_warning(&it)).collect();
    warnings.dedup();
    warnings
}

pub fn of_service(view: &View, name: &str) -> Vec<String> {
    policy_names::namesake(view, name).iter().map(namesake_warning).collect()
}

/// Gives the rules for a name to its namesake, who must be `user` if that is given. This also works for a policy that
/// comes from a file, because the text stays the same.
pub async fn rebind(
    options: &Options,
    ctx: WriteContext,
    name: String,
    user: Option<UserId>,
) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    let user = user.or_else(|| policy_names::holder_of(&view, &name));
    edit_feature(options, ctx, "rebinding the name", Command::RebindName(Rebind { name, user })).await.map(drop)
}
