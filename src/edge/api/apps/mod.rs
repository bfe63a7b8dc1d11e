//! Web applications, and the users who may open them.

pub mod status;
pub(crate) mod tokens;
pub mod visits;

use crate::Options;
use crate::nodes::listing::scan;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::apps::{self, App, AppRequest, AppResult, AppUsers, Apps, UserApps};
use quorumscale_admin::auth::{Myself, Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::users;
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(crate) const ONLY_DEFAULT: &str = "applications are only available in the default tailnet";

pub(crate) fn operations() -> Vec<Operation> {
    const GRANTS: &str = "`allow` and `disallow` edit the policy in the same step. Use `dryRun` to preview the change.";
    vec![
        operation!(V1::listApps, get, "/apps", "Lists the published applications", list),
        operation!(V1::createApp, post, "/apps", "Publishes an application behind the tailnet's login", create)
            .audits(&["app.create"])
            .description(GRANTS)
            .errors(&[400, 409, 412]),
        operation!(V1::getApp, get, "/apps/{name}", "Returns an application", get),
        operation!(V1::updateApp, post, "/apps/{name}", "Changes an application or its grants", update)
            .audits(&["app.update"])
            .description(GRANTS)
            .errors(&[400, 404, 409, 412]),
        operation!(V1::deleteApp, delete, "/apps/{name}", "Deletes an application, and revokes its tokens", delete)
            .audits(&["app.delete"])
            .errors(&[404]),
        operation!(V1::listAppUsers, get, "/apps/{name}/access", "Lists the users who may open an application", access)
            .expensive(),
        operation!(V1::getAppStatus, get, "/apps/{name}/status", "Checks that an application works", status::show)
            .description("Checks the ingresses, the DNS record, the certificate, the targets and the policy.")
            .expensive(),
        operation!(
            V1::retryAppCertificate,
            post,
            "/apps/{name}/retry-certificate",
            "Orders a certificate that has failed again now",
            status::retry
        )
        .not_audited("it only brings forward a retry that is automatic")
        .errors(&[404]),
        operation!(
            V1::listAppVisits,
            get,
            "/apps/{name}/visits",
            "Lists the recent visits through this replica",
            visits::list
        ),
        operation!(
            V1::setUserGuest,
            post,
            "/user/{id}/guest",
            "Sets whether a user is limited to applications",
            set_guest
        )
        .audits(&["user.guest"])
        .errors(&[404, 409]),
    ]
}

/// Returns the operations that the pages about a person call in every tailnet.
pub(crate) fn personal_operations() -> Vec<Operation> {
    vec![
        Operation::get("/user/{id}/apps", "listUserApps", "Lists the applications that a user may open", of_user)
            .needs(Permission::ReadApps),
        Operation::get("/account/apps", "listOwnApps", "Lists the applications that you may open", own),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct AppResponse {
    pub app: App,
}

#[derive(Deserialize, JsonSchema)]
struct GuestStatus {
    /// A guest cannot add nodes, and rules for `*` or `autogroup:member` don't include them.
    guest: bool,
}

async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<Apps> {
    Json(Apps::new(&view, &options.policies.in_force(&view)))
}

async fn get(
    State(options): State<Arc<Options>>,
    Path(name): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<AppResponse>, OperationError> {
    Ok(Json(AppResponse { app: App::new(&view, &options.policies.in_force(&view), apps::find(&view, &name)?) }))
}

async fn create(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(request): Body<AppRequest>,
) -> Result<Json<AppResult>, OperationError> {
    apps::put(&options, &principal, ctx, None, request).await.map(Json)
}

async fn update(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(name): Path<String>,
    Body(request): Body<AppRequest>,
) -> Result<Json<AppResult>, OperationError> {
    apps::put(&options, &principal, ctx, Some(&name), request).await.map(Json)
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(name): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    apps::delete(&options, ctx, &name).await?;
    Ok(Json(Empty {}))
}

async fn access(
    State(options): State<Arc<Options>>,
    Path(name): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<AppUsers>, OperationError> {
    scan(move || Ok(Json(AppUsers::new(&view, &options.policies.in_force(&view), apps::find(&view, &name)?)))).await
}

async fn of_user(
    State(options): State<Arc<Options>>,
    Path(user): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<UserApps>, OperationError> {
    let user = users::user(&view, id("invalid user id", &user)?)?;
    Ok(Json(UserApps::new(&view, &options.policies.in_force(&view), user.id)))
}

async fn own(State(options): State<Arc<Options>>, me: Myself, ReadState(view): ReadState) -> Json<UserApps> {
    Json(UserApps::new(&view, &options.policies.in_force(&view), me.user.id))
}

async fn set_guest(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(user): Path<String>,
    Body(GuestStatus { guest }): Body<GuestStatus>,
) -> Result<Json<Empty>, OperationError> {
    apps::set_guest(&options, ctx, id("invalid user id", &user)?, guest).await?;
    Ok(Json(Empty {}))
}
