//! Reports the revision of a resource with each read, and attaches the revision that a write names to its commands.
//!
//! These headers are not `ETag` and `If-Match`, because a revision covers only a part of the response, and proxies
//! rewrite an `ETag` when they compress.

use crate::rest::operation::Tailnet;
use crate::rest::problem::ApiError;
use crate::rest::request::{AllowStale, ReadState};
use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method};
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use quorumscale_state::revision::{Resource, Seen};
use quorumscale_state::{Caller, NodeId, Refused, ServiceName, UserId};

/// The response header with the revision that was read.
pub const REVISION: &str = "x-quorumscale-revision";
/// The request header that makes a write conditional on a revision.
pub const IF_REVISION: &str = "x-quorumscale-if-revision";

const MAX_LENGTH: usize = 64;

/// Returns the resource that an operation reads or replaces. `id` is the parameter of the path that selects it.
fn resource(operation: &str, id: &str) -> Option<Resource> {
    // The handler reports an invalid ID.
    let number = id.parse().unwrap_or(0);
    Some(match operation {
        "getPolicy" | "setPolicy" | "rollBackPolicy" => Resource::Policy,
        "listSettings" | "changeSettings" => Resource::Settings,
        "getNode" | "setTags" | "setApprovedRoutes" => Resource::Node(NodeId(number)),
        "renameUser" | "setUserRole" | "disableUser" | "enableUser" | "deleteUser" => Resource::User(UserId(number)),
        "addDnsRecord" | "removeDnsRecords" => Resource::DnsRecords,
        "getService" | "updateService" | "deleteService" => {
            let prefix = ServiceName::PREFIX;
            Resource::Service(format!("{prefix}{}", id.strip_prefix(prefix).unwrap_or(id)))
        }
        "getApp" | "updateApp" | "deleteApp" => Resource::App(id.into()),
        "getWebhook" | "updateWebhook" | "deleteWebhook" => Resource::Webhook(number),
        "getKey" | "updateKey" | "deleteKey" => Resource::Client(id.into()),
        "getLogStreamingConfiguration" | "setLogStreamingConfiguration" => Resource::LogStream,
        "listFunnelDomains" | "setFunnelDomain" => Resource::FunnelDomains,
        "listTrash" | "purgeTrash" | "emptyTrash" => Resource::Trash,
        _ => return None,
    })
}

/// Prepares a request for its handler. Returns the revision for the response to a read.
pub(crate) async fn prepare(
    operation: &str,
    parts: &mut Parts,
    tailnet: &mut Tailnet,
) -> Result<Option<HeaderValue>, ApiError> {
    let parameters = RawPathParams::from_request_parts(parts, &()).await.ok();
    let selector = parameters.as_ref().and_then(|all| all.iter().filter(|(name, _)| *name != "newName").last());
    let id = selector.map_or("", |(_, value)| value);
    let resource = resource(operation, id);
    if parts.method == Method::GET || parts.method == Method::HEAD {
        let Some(resource) = resource else { return Ok(None) };
        let ReadState(view) = ReadState::from_request_parts(parts, tailnet).await?;
        // The local state is now at least as new as the revision, so the handler needs no second round trip.
        parts.extensions.insert(AllowStale(true));
        return Ok(HeaderValue::from_str(&resource.revision(&view)).ok());
    }
    let Some(value) = parts.headers.get(IF_REVISION) else { return Ok(None) };
    let invalid = |problem| OperationError::bad_request(format!("the X-Quorumscale-If-Revision header {problem}"));
    let resource = resource.ok_or_else(|| invalid("does not apply to this operation: remove it"))?;
    let revision = value.to_str().ok().filter(|text| (1..=MAX_LENGTH).contains(&text.len()));
    let revision = revision.ok_or_else(|| invalid("is invalid: copy it from X-Quorumscale-Revision"))?.to_owned();
    // Until the upgrade is finished, commands cannot carry the revision.
    if !tailnet.0.cluster.view().has_current_rules() {
        let ctx = WriteContext::from_request_parts(parts, tailnet).await?;
        let view = tailnet.0.cluster.linearizable().await.map_err(OperationError::from)?;
        let is_retry = ctx.idempotency_key.as_ref().is_some_and(|key| view.remembered_outcome(key).is_some());
        if !is_retry && resource.revision(&view) != revision {
            return Err(OperationError::refused("saving the change", &Refused::Conflict(resource.conflict())).into());
        }
    }
    let caller = tailnet.0.cluster.caller_noting(Default::default());
    tailnet.0 = tailnet.0.acting_as(Caller { seen: Some(Seen { resource, revision }), ..caller });
    Ok(None)
}
