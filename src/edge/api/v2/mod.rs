//! `/api/v2`: Tailscale's API, as its Terraform provider, GitOps tool, Kubernetes operator and Go client use it.
//!
//! - The tailnet in a path is `-`, or its ID, name or base domain.
//! - A parameter or field that would have no effect is an error, and an unsupported operation returns 501 (`guard`).
//! - The credential is sent as a bearer token or as the Basic authentication user name. It is either an API key or an
//!   OAuth token (see `oauth`) with one of the operation's scopes.
//! - Errors have the same format as in `/api/v1`; these clients read `message` and `status`. A malformed ID returns
//!   404.

mod acl;
mod acl_queries;
mod attributes;
mod device;
mod device_filter;
mod device_invites;
mod devices;
mod dns;
mod federated;
pub mod guard;
pub mod hujson;
mod key;
pub mod key_request;
mod keys;
mod list_body;
mod logging;
pub mod oauth;
pub mod oauth_settings;
mod services;
mod settings;
mod tailnets;
pub mod token_exchange;
mod user_invites;
mod users;
pub mod webhook;
pub mod webhooks;

use crate::openapi::Version;
use crate::rest::operation::{Permitted, group};
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::tag;
use quorumscale_state::{Tag, Time};
use std::collections::BTreeSet;
use std::sync::OnceLock;

/// The base path of this API.
pub const ROOT: &str = "/api/v2";

pub const VERSION: Version = Version {
    root: ROOT,
    title: "Quorumscale API v2",
    description: "Tailscale's API, for its Terraform provider and other tools. Every replica serves all operations, and \
                  those that are not listed here return 501. Authenticate with an API key, or with a token from \
                  `POST /api/v2/oauth/token` (the OAuth client credentials grant).",
    operations,
    has_numeric_ids: false,
    common_errors: &[400, 403, 404],
    document: &DOCUMENT,
};
static DOCUMENT: OnceLock<serde_json::Value> = OnceLock::new();

/// Returns all operations.
pub fn operations() -> Permitted {
    use Permission::*;
    let groups = [
        group(attributes::operations(), ReadAttributes, ManageAttributes),
        group(devices::operations(), ReadNodes, ManageNodes),
        group(services::operations(), ReadServices, ManageServices),
        group(users::operations(), ReadUsers, ManageUsers),
        group(user_invites::operations(), InviteUsers, InviteUsers),
        group(device_invites::operations(), ReadShares, ManageShares),
        group(tailnets::operations(), ReadTailnets, ManageTailnets),
        group(keys::operations(), ReadAuthKeys, ManageAuthKeys),
        group(webhooks::operations(), ReadWebhooks, ManageWebhooks),
        group(logging::operations(), ReadLogStream, ManageLogStream),
        group(settings::operations(), ReadSettings, ManageSettings),
        group(acl::operations(), ReadPolicy, ManagePolicy),
        group(acl_queries::operations(), ReadPolicy, ReadPolicy),
        group(dns::operations(), ReadDns, ManageDns),
    ];
    groups.into_iter().collect()
}

/// Parses a list of tags.
fn tags(texts: &[String]) -> Result<BTreeSet<Tag>, OperationError> {
    texts.iter().map(|text| tag(text)).collect()
}

/// Formats a time in whole seconds, as Tailscale does. Tools such as `jq` cannot parse fractions.
fn timestamp(time: Time) -> String {
    format!("{:.0}", time.to_jiff())
}
