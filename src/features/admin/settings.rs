//! Changes tailnet-wide settings.

use crate::Options;
use crate::auth::{Permission, Principal};
use crate::dns::nameservers;
use crate::error::OperationError;
use quorumscale_cluster::WriteContext;
use quorumscale_config::settings::{Access, Setting};
use quorumscale_dns::Certificates;
use quorumscale_settings::{ChangeError, ChangeProblem, Changes, Consequences, Imported};
use quorumscale_state::State as View;
use quorumscale_state::tailnets::SettingScope;

pub const BASE_DOMAIN: &str = "dns.base_domain";

/// Applies changes atomically, and returns warnings about the new values. The inner error is left to the caller, because
/// the API versions report an invalid value with different statuses.
pub async fn change(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    changes: &Changes,
) -> Result<Result<Vec<String>, ChangeError>, OperationError> {
    check_permissions(options, principal, changes)?;
    let changes = &crate::absence::resolve_names(options, changes).await?;
    if changes.settings().any(|setting| setting.key == BASE_DOMAIN) {
        check_domain_change(options, principal, &*options.cluster.linearizable().await?, changes)?;
    }
    let changes_oidc = changes.settings().any(|setting| setting.key.starts_with("oidc"));
    if changes_oidc {
        refuse_own_lockout(options, principal, &*options.cluster.linearizable().await?, changes)?;
    }
    // This runs again if another admin changes the settings first.
    let complete = |view: &View| {
        if changes_oidc && let Some(name) = demoted_last_admin(options, principal, view, changes) {
            return Err(ChangeError::Invalid(vec![ChangeProblem::LastAdmin(name)]));
        }
        // A user command doesn't change the settings version, so the state machine repeats the last-admin check.
        let omitted = match changes_oidc && view.has_current_rules() {
            true => Some(quorumscale_oidc::omitted_admins(view, &options.settings.config_after(view, changes)?.oidc)),
            false => None,
        };
        Ok(nameservers::replacing_added(&options.settings, view, changes)?.omitting_admins(omitted))
    };
    match options.settings.update(&ctx, &complete).await {
        Err(ChangeError::Invalid(problems)) if matches!(problems[..], [ChangeProblem::LastAdmin(_)]) => {
            Err(refusal(ChangeError::Invalid(problems)))
        }
        result => Ok(result),
    }
}

/// Refuses a change that ends the caller's own access, so that someone always remains who can undo it.
fn refuse_own_lockout(
    options: &Options,
    principal: &Principal,
    view: &View,
    changes: &Changes,
) -> Result<(), OperationError> {
    // An invalid change gets its own error when it is applied.
    let users = options.settings.consequences(view, changes).map(|it| it.losing_access).unwrap_or_default();
    match users.iter().find(|user| Some(user.id) == principal.user(view)) {
        Some(user) => Err(OperationError::conflict(format!(
            "this change would end your own access as {}, including your password: ask an admin who keeps their \
             access, or use the admin socket",
            user.name
        ))),
        None => Ok(()),
    }
}

/// Returns the caller's name if they are the last admin and the change would demote them.
fn demoted_last_admin(options: &Options, principal: &Principal, view: &View, changes: &Changes) -> Option<String> {
    let user = view.user(principal.user(view)?)?;
    // An invalid change gets its own error when it is applied.
    let after = options.settings.config_after(view, changes).ok()?;
    let before = options.settings.config(view);
    quorumscale_oidc::demotes_last_admin(view, user, &before.oidc, &after.oidc).then(|| user.name.clone())
}

/// Returns the consequences of a change that an admin should confirm first.
pub async fn preview(
    options: &Options,
    principal: &Principal,
    changes: &Changes,
) -> Result<Consequences, OperationError> {
    check_permissions(options, principal, changes)?;
    options.settings.consequences(&*options.cluster.linearizable().await?, changes).map_err(refusal)
}

pub(crate) fn check_permissions(
    options: &Options,
    principal: &Principal,
    changes: &Changes,
) -> Result<(), OperationError> {
    changes.settings().try_for_each(|setting| principal.require(&[permission(setting)]))?;
    if let Some(reason) = changes.settings().find_map(|setting| scope_refusal(options, setting)) {
        return Err(OperationError::forbidden(reason));
    }
    Ok(())
}

/// Stores the tailnet-wide values of this replica's configuration file.
pub async fn import(options: &Options, ctx: WriteContext, dry_run: bool) -> Result<Imported, OperationError> {
    options.settings.import(&ctx, dry_run).await.map_err(refusal)
}

/// Returns true if the caller may change a setting.
pub fn is_editable(options: &Options, principal: &Principal, setting: &Setting) -> bool {
    principal.has(permission(setting)) && scope_refusal(options, setting).is_none()
}

/// Restricts a change of the base domain to admins while nodes can get certificates for names in it, and keeps
/// the server's names out of a hosted tailnet's domain.
pub fn check_domain_change(
    options: &Options,
    principal: &Principal,
    view: &View,
    changes: &Changes,
) -> Result<(), OperationError> {
    let domain = options.settings.config_after(view, changes).map_err(refusal)?.dns.base_domain;
    // The tailnet's own admins cannot change its domain at all, and must not learn the names from the error.
    if view.tailnet().is_some() && options.cluster.is_operator() && domain != view.base_domain() {
        crate::own_names::check_hosted_domain(options, &domain)?;
    }
    let is_same = changes.value(BASE_DOMAIN).is_some_and(|domain| domain == view.base_domain());
    let has_certificates = options.settings.config(view).dns_settings().certificates != Certificates::Nowhere;
    if has_certificates && !is_same && !principal.has(Permission::Administer) {
        return Err(OperationError::forbidden(format!(
            "nodes can get HTTPS certificates for names in {BASE_DOMAIN}, so only an admin can change it"
        )));
    }
    Ok(())
}

fn scope_refusal(options: &Options, setting: &Setting) -> Option<String> {
    let refusal = SettingScope::check(setting.key, options.cluster.is_operator()).err();
    refusal.filter(|_| !options.cluster.tailnet().is_default()).map(|refusal| refusal.to_string())
}

fn permission(setting: &Setting) -> Permission {
    match setting.access() {
        Access::Features => Permission::ManageSettings,
        Access::Network => Permission::ManageNetwork,
        Access::Admin => Permission::Administer,
    }
}

pub fn refusal(error: ChangeError) -> OperationError {
    match error {
        ChangeError::Write(error) => OperationError::write("changing settings", error),
        ChangeError::Invalid(_) | ChangeError::File(_) => OperationError::conflict(error.to_string()),
    }
}
