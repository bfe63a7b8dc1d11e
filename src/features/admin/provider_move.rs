//! Previews and carries out a move of users to another identity provider.

use crate::error::OperationError;
use crate::{Options, edit_people};
use quorumscale_cluster::WriteContext;
use quorumscale_config::key;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::moving::{self, ProviderMove, Step};
use quorumscale_state::people::provider_id::is_same_issuer;
use quorumscale_state::{State, User};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MoveRequest {
    /// The old issuer.
    from: String,
    /// The new issuer. The default is `oidc.issuer`.
    to: Option<String>,
    /// Whether only the provider's URL has changed. Otherwise, people are recognized by their verified addresses.
    #[serde(default)]
    same_subjects: bool,
    /// Whether to return the plan without changing anything.
    #[serde(default)]
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct MovePlan {
    pub from: String,
    pub to: String,
    pub users: Vec<MovedUser>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct MovedUser {
    pub id: String,
    pub name: String,
    pub nodes: usize,
    pub step: MoveStep,
    pub detail: String,
}

#[derive(Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum MoveStep {
    Move,
    Merge,
    AwaitLogin,
    Skip,
}

pub async fn run(options: &Options, ctx: WriteContext, request: MoveRequest) -> Result<MovePlan, OperationError> {
    const ACTION: &str = "moving users";
    let (MoveRequest { from, to, same_subjects, dry_run }, view) = (request, options.cluster.linearizable().await?);
    let change = ProviderMove { from, to: to.unwrap_or_else(|| options.setting(key::OIDC_ISSUER)), same_subjects };
    // A preview helps most before the settings change.
    let is_known = options.settings.config(&view).oidc.iter().any(|it| is_same_issuer(&it.issuer, &change.to));
    if !is_known && (!dry_run || change.to.is_empty()) {
        return Err(OperationError::conflict(format!(
            "no identity provider has the issuer {:?}: set oidc.issuer to the new one first",
            change.to
        )));
    }
    let plan = change.plan(&view).map_err(|refused| OperationError::write(ACTION, refused.into()))?;
    let users = plan.into_iter().map(|(user, step)| describe(&view, user, step)).collect();
    if !dry_run {
        edit_people(options, ctx, ACTION, PeopleEdit::MoveProvider(change.clone())).await?;
    }
    Ok(MovePlan { from: change.from, to: change.to, users })
}

fn describe(view: &State, user: &User, step: Step) -> MovedUser {
    let (step, detail) = match step {
        Step::Move(_) => (MoveStep::Move, "moves at once".into()),
        Step::Merge(id) => {
            (MoveStep::Merge, format!("is merged with {} (ID {id})", view.user(id).map_or("", |it| &it.name)))
        }
        Step::AwaitLogin => {
            (MoveStep::AwaitLogin, format!("moves at the next login as {}", moving::address(user).unwrap_or_default()))
        }
        Step::Skip(reason) => (MoveStep::Skip, format!("is skipped: {reason}")),
    };
    MovedUser {
        id: user.id.to_string(),
        name: user.name.clone(),
        nodes: view.nodes_of_user(user.id).count(),
        step,
        detail,
    }
}
