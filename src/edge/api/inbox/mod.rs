//! The inbox: one list of the logins, SSH checks, devices, routes and service hosts that need approval.

mod decisions;
mod requests;
pub mod types;

use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::{Query, page_size};
use crate::rest::request::{ReadState, id, invalid_param};
use crate::route::operation;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_state::{State, Unapproved};
use requests::Requests;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::{Inbox, InboxKind};

/// Returns the operations that list and decide requests.
pub fn operations() -> Vec<Operation> {
    let list = operation!(V1::listInbox, get, "/inbox", "Lists pending or rejected requests for approval", list)
        .description("Only admins see logins and SSH checks. Members see only their own unapproved nodes.")
        .needs(Permission::ReadNodes);
    std::iter::once(list).chain(decisions::operations()).collect()
}

/// Returns the number of pending requests and locked-out nodes in the caller's inbox.
pub fn pending_count(view: &State, principal: &Principal) -> usize {
    Requests::new(view, principal, Unapproved::Pending).total() + locked_out_count(view, principal)
}

fn locked_out_count(view: &State, principal: &Principal) -> usize {
    match principal.member() {
        Some(member) => view.nodes_of_user(member).filter(|node| view.is_locked_out(node.id)).count(),
        None => view.locked_out_count(),
    }
}

/// One page of requests for approval, and the nodes that need a signature instead.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct InboxPage {
    #[serde(flatten)]
    inbox: Inbox,
    /// The number of nodes that tailnet lock blocks. `GET /machines?status=locked-out` lists them.
    locked_out: usize,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Filter {
    /// Filters by kind: login, ssh, device, route, exit-node or service-host.
    #[schemars(regex(pattern = "^(login|ssh|device|route|exit-node|service-host)?$"))]
    kind: String,
    /// Lists the rejected requests that can still be approved, instead of the pending ones.
    rejected: bool,
    /// The number of requests to skip.
    #[schemars(with = "formats::IdOrEmpty")]
    offset: String,
    /// The maximum number of requests, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

async fn list(
    principal: Principal,
    Query(filter): Query<Filter>,
    ReadState(view): ReadState,
) -> Result<Json<InboxPage>, OperationError> {
    let is_wanted = |kind: InboxKind| filter.kind.is_empty() || filter.kind == kind.name();
    if !InboxKind::ALL.into_iter().any(is_wanted) {
        return Err(invalid_param("kind", "login, ssh, device, route, exit-node or service-host", &filter.kind));
    }
    let limit = page_size(&filter.limit)?;
    let offset: usize = if filter.offset.is_empty() { 0 } else { id("invalid offset", &filter.offset)? };
    let [pending, rejected] =
        [Unapproved::Pending, Unapproved::Rejected].map(|status| Requests::new(&view, &principal, status));
    let mut inbox = Inbox { pending: pending.total(), rejected: rejected.total(), ..Inbox::default() };
    let requests = if filter.rejected { rejected } else { pending };
    for kind in InboxKind::ALL {
        let count = requests.count(kind);
        inbox.counts.insert(kind.name().into(), count);
        if is_wanted(kind) {
            let (skip, room) = (offset.saturating_sub(inbox.total), limit - inbox.items.len());
            inbox.items.extend(requests.page(kind, skip, room.min(count.saturating_sub(skip))));
            inbox.total += count;
        }
    }
    Ok(Json(InboxPage { inbox, locked_out: locked_out_count(&view, &principal) }))
}
