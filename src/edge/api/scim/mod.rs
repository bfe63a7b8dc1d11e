//! Provisioning through SCIM, and the operations that connect its clients.
//!
//! # Matching and compatibility
//!
//! Names never link users. If a `userName` is taken or invalid, the new user gets a name such as `scim-42`, and you can
//! merge the two. A token sees only the users and groups that it provisioned.
//!
//! The tests replay the request sequences of Entra ID, Okta, Authentik and Pocket ID, but don't run those providers.
//! Filters support `eq` and `and`. Bulk requests, sorting, ETags and nested groups are not supported. Members that are
//! not provisioned users are left out of the group, with a warning in the log. A `password` is discarded, and other
//! attributes are returned as sent.

pub(crate) mod endpoint;
mod resources;

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::scim::{self, NewConnection};
use quorumscale_cluster::WriteContext;
use quorumscale_config::key;
use quorumscale_state::people::{directory, identity};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listScimConnections, get, "/scim", "Lists the domains that are provisioned through SCIM", list),
        operation!(V1::connectScim, post, "/scim", "Creates or replaces the SCIM token of a domain", connect)
            .audits(&["scim.connect"]),
        operation!(
            V1::disconnectScim,
            delete,
            "/scim/{domain}",
            "Revokes a SCIM token, and removes its groups",
            disconnect,
        )
        .audits(&["scim.disconnect"]),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct ScimConnections {
    pub connections: Vec<ScimConnection>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ScimConnection {
    pub domain: String,
    pub issuer: String,
    pub link_by: String,
    pub has_token: bool,
    pub users: usize,
    pub groups: usize,
    /// Why no logins are linked, although single sign-on is set up.
    pub warning: Option<String>,
    /// The provisioned users who are not linked to a login yet.
    #[serde(default)]
    pub unlinked_users: Vec<String>,
    /// The provider's users who are in no directory, and whom a deactivation therefore cannot reach.
    #[serde(default)]
    pub unprovisioned_users: Vec<String>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct ScimToken {
    pub url: String,
    pub token: String,
    /// Empty if no logins are linked to the provisioned users.
    pub issuer: String,
    /// Why logins will not be linked to the provisioned users.
    pub warning: Option<String>,
}

async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<ScimConnections> {
    let connections = directory::all(&view).map(|(domain, connection)| ScimConnection {
        domain: domain.into(),
        issuer: connection.issuer.clone(),
        link_by: connection.link_by.to_string(),
        has_token: connection.token.is_some(),
        users: directory::users(&view, domain).count(),
        groups: directory::groups(&view, domain).count(),
        warning: warning(&options, connection).filter(|_| options.has_provider.get()),
        unlinked_users: identity::unlinked(&view, domain)
            .map(|(user, record)| label(user, &record.content.profile.email))
            .collect(),
        unprovisioned_users: identity::unprovisioned(&view, connection)
            .filter(|user| !user.suspended)
            .map(|user| label(user, &user.email))
            .collect(),
    });
    Json(ScimConnections { connections: connections.collect() })
}

fn label(user: &quorumscale_state::User, address: &str) -> String {
    let address = if address.is_empty() || address == user.name { String::new() } else { format!(", {address}") };
    format!("{} (ID {}{address})", user.name, user.id)
}

async fn connect(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<NewConnection>,
) -> Result<Json<ScimToken>, OperationError> {
    let (token, connection) = scim::connect(&options, &principal, ctx, body).await?;
    Ok(Json(ScimToken {
        url: endpoint::base_url(&options),
        token,
        warning: warning(&options, &connection),
        issuer: connection.issuer,
    }))
}

fn warning(options: &Options, connection: &directory::Directory) -> Option<String> {
    const CONFINED: &str = "this directory may be a partner's, so it can only provision addresses in its own domain, and may \
        miss logins without a verified address there: connect it again with its provider's issuer to change that";
    issuer_warning(options, &connection.issuer).or(connection.is_confined.then(|| CONFINED.into()))
}

/// Only warns, because an admin may set up provisioning before single sign-on.
fn issuer_warning(options: &Options, issuer: &str) -> Option<String> {
    if issuer.is_empty() && options.has_provider.get() {
        return Some("this directory has no issuer, so a deactivation reaches no login: connect it again".into());
    }
    if issuer.is_empty() {
        return Some("oidc.issuer is not set. If you add single sign-on, create a new token to link its logins".into());
    }
    let (main, others) = (options.setting(key::OIDC_ISSUER), options.setting(key::OIDC_PROVIDERS));
    let others = others.as_object().into_iter().flatten().map(|(_, provider)| &provider["issuer"]);
    let mut configured = others.filter_map(|url| url.as_str()).chain([main.as_str()]);
    (!configured.any(|url| url.trim_end_matches('/') == issuer.trim_end_matches('/'))).then(|| {
        format!("no identity provider has the issuer {issuer}, so no logins will be linked: check the oidc settings, or run \
             \"quorumscale users move-provider\"")
    })
}

async fn disconnect(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(domain): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    scim::disconnect(&options, ctx, &domain).await?;
    Ok(Json(Empty {}))
}
