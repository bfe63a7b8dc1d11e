//! Publishes web applications, and reports who may open them.

pub mod certificates;
mod grants;
mod request;
pub mod tokens;
mod types;

pub use request::AppRequest;
pub use types::{App, AppResult, AppTarget, AppUser, AppUsers, Apps, UserApp, UserApps};

use crate::auth::Principal;
use crate::error::{ErrorKind, OperationError};
use crate::policy::workers::WRITES;
use crate::policy::{namesakes, refuse_if_external, validation};
use crate::{Options, access, edit_feature, edit_people};
use quorumscale_cluster::{WriteContext, WriteError};
use quorumscale_policy::{Budget, CompiledPolicies, PolicyView};
use quorumscale_state::apps::{self, AppEdit, AppName, PolicyEdit, PutApp};
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::{Caller, Command, Missing, Refused, State as View, UserId, policy_names};
use quorumscale_util::typed;
use std::collections::BTreeSet;
use std::sync::Arc;

const MAX_ATTEMPTS: usize = 10;
const SAVING: &str = "saving the application";

pub fn find<'v>(view: &'v View, name: &str) -> Result<&'v Arc<apps::App>, OperationError> {
    apps::by_name(view, &typed::clean(name))
        .ok_or_else(|| OperationError::not_found(Missing::App(format!("{name:.100}")).to_string()))
}

/// Creates an application, or changes the one that is named `existing`. Its grants are saved in the same command.
pub async fn put(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    existing: Option<&str>,
    request: AppRequest,
) -> Result<AppResult, OperationError> {
    // A caller who has seen a preview gets that change or none.
    let attempts = if request.policy_version.is_some() { 1 } else { MAX_ATTEMPTS };
    for _ in 0..attempts {
        if let Some(result) = try_put(options, principal, &ctx, existing, &request).await? {
            return Ok(result);
        }
    }
    let text = "someone else changed the policy in the meantime, so nothing was saved: try again";
    Err(OperationError::new(ErrorKind::PreconditionFailed, text))
}

/// Returns `None` if the change was based on a policy that has been replaced.
async fn try_put(
    options: &Options,
    principal: &Principal,
    ctx: &WriteContext,
    existing: Option<&str>,
    request: &AppRequest,
) -> Result<Option<AppResult>, OperationError> {
    let view = options.cluster.linearizable().await?;
    let name = existing.unwrap_or(&request.name);
    // The first attempt was applied, but its response was lost.
    if ctx.idempotency_key.as_ref().is_some_and(|key| view.remembered_outcome(key).is_some())
        && let Some(app) = apps::by_name(&view, name)
    {
        return Ok(Some(AppResult::new(&view, &options.policies.in_force(&view), app)));
    }
    if request.policy_version.as_ref().is_some_and(|seen| *seen != view.policy_version().to_string()) {
        return Ok(None);
    }
    let old = existing.map(|name| find(&view, name)).transpose()?;
    let put = request.command(&view, old.map(AsRef::as_ref))?;
    // A name that the configuration has taken since must not block other changes, such as removing someone's access.
    let is_new_domain = old.is_none_or(|old| old.spec.domain != put.spec.domain);
    if is_new_domain && options.settings.config(&view).is_own_name(put.spec.domain.as_str()) {
        return Err(OperationError::conflict(format!("{} is the server's name: choose another", put.spec.domain)));
    }
    let name = put.name.clone();
    let planner = Planner {
        change: grants::Change::new(&view, &name, &request.allow, &request.disallow)?,
        editable: refuse_if_external(options, &view, &format!("grant access to {name} in its source")),
        active: options.policies.in_force(&view),
        requestable: access::rules(options).0,
        caller: principal.caller(),
        author: ctx.author(),
        is_from_file: options.cluster.caller_noting(Default::default()).entry.is_some(),
    };
    let (put, preview) = WRITES.run(options, view, move |view, budget| planner.plan(view, put, budget)).await??;
    if request.dry_run {
        return Ok(Some(preview));
    }
    match options.cluster.submit(ctx.clone(), command(put)).await {
        Err(WriteError::Refused(Refused::Stale)) => return Ok(None),
        result => result.map_err(|error| OperationError::write(SAVING, error))?,
    };
    let view = options.cluster.view();
    let saved = AppResult::new(&view, &options.policies.in_force(&view), find(&view, name.as_str())?);
    Ok(Some(AppResult { app: saved.app, policy_version: saved.policy_version, ..preview }))
}

fn command(put: PutApp) -> Command {
    Command::App(AppEdit::Put(Box::new(put)))
}

/// Works out a change on copies of the state, so that the preview comes from the rules that will apply it.
struct Planner {
    change: grants::Change,
    editable: Result<(), OperationError>,
    active: Arc<PolicyView>,
    requestable: Vec<String>,
    caller: Caller,
    author: String,
    /// Whether `apply` sent the request. Its file has the policy, so only an explicit change may edit that.
    is_from_file: bool,
}

impl Planner {
    fn plan(self, view: &View, mut put: PutApp, budget: &Budget) -> Result<(PutApp, AppResult), OperationError> {
        let Self { mut change, editable, active, requestable, caller, author, is_from_file } = self;
        let name = put.name.clone();
        let rehearse = |put: &PutApp| -> Result<View, OperationError> {
            let mut state = view.clone();
            state.rehearse(&caller, &command(put.clone())).map_err(|error| OperationError::refused(SAVING, &error))?;
            Ok(state)
        };
        let mut state = rehearse(&put)?;
        let is_namesake = !policy_names::means_app(&state, find(&state, name.as_str())?);
        change.clears = is_namesake && put.replaces.is_none() && editable.is_ok() && !is_from_file;
        let (mut grant, mut warnings) = (String::new(), Vec::new());
        if !change.is_empty() {
            editable?;
            if is_namesake && !change.clears {
                return Err(OperationError::conflict(namesakes::of_service(view, name.as_str()).concat()));
            }
            let edited = change.apply(view, &active)?;
            policy_names::check_count(&edited.text).map_err(|error| OperationError::conflict(SAVING).because(error))?;
            put.policy = Some(PolicyEdit { text: edited.text.clone(), author, replaces: view.policy_version() });
            state = rehearse(&put)?;
            let checked = validation::validate(&state, &edited.text, &requestable, budget);
            let all = checked.map_err(|error| validation::refused("changing the application's grants", &error))?;
            warnings.extend(all.iter().map(ToString::to_string).filter(|text| change.is_concerned_by(text)));
            warnings.extend(edited.notes);
            grant = edited.grant;
        }
        // Only the current state may be passed to the shared cache.
        let policy = if put.policy.is_some() { CompiledPolicies::default().in_force(&state) } else { active.clone() };
        let app = find(&state, name.as_str())?;
        let before = apps::by_name(view, name.as_str()).map(|old| admitted(view, &active, old)).unwrap_or_default();
        let after = admitted(&state, &policy, app);
        let names = |these: &BTreeSet<UserId>, others: &BTreeSet<UserId>| -> Vec<String> {
            these.difference(others).filter_map(|id| Some(view.user(*id)?.name.clone())).collect()
        };
        let mut result = AppResult::new(&state, &policy, app);
        result.warnings.append(&mut warnings);
        let (gains, losses) = (names(&after, &before), names(&before, &after));
        Ok((put, AppResult { grant, gains, losses, policy_version: view.policy_version().to_string(), ..result }))
    }
}

fn admitted(view: &View, policy: &PolicyView, app: &apps::App) -> BTreeSet<UserId> {
    view.users().map(|user| user.id).filter(|id| policy.app_access(view, *id, app).is_ok()).collect()
}

/// Moves an application to the trash. Its grants stay in the policy, so that restoring it restores the access.
pub async fn delete(options: &Options, ctx: WriteContext, name: &str) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    let id = match find(&view, name) {
        Err(_) if ctx.idempotency_key.as_ref().is_some_and(|key| view.remembered_outcome(key).is_some()) => {
            return Ok(());
        }
        found => found?.id,
    };
    edit_feature(options, ctx, "deleting the application", Command::App(AppEdit::Delete(id))).await?;
    crate::revoked_everywhere(options).await;
    Ok(())
}

pub async fn set_guest(
    options: &Options,
    ctx: WriteContext,
    user: UserId,
    is_guest: bool,
) -> Result<(), OperationError> {
    edit_people(options, ctx, "changing the user", PeopleEdit::SetGuest { user, is_guest }).await.map(drop)
}

/// Parses the name of a new application.
pub fn parse_name(text: &str) -> Result<AppName, OperationError> {
    typed::clean(text).parse().map_err(|error: apps::AppError| OperationError::conflict(error.to_string()))
}
