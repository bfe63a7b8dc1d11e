//! Lists, restores and purges deleted nodes, users and services.

use crate::Options;
use crate::nodes::listing::scan;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::trash::{edit, warnings};
use quorumscale_cluster::WriteContext;
#[allow(clippy::disallowed_types, reason = "deleted tailnets are in the default tailnet's trash")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::trash::{self, TrashEdit, TrashItem};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const MAX_TARGETS: usize = 10_000;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listTrash, get, "/trash", "Lists the deletions that can be undone, newest first", list),
        operation!(V1::restoreTrash, post, "/trash/restore", "Restores deleted nodes, users or services", restore)
            .audits(&["trash.restore"])
            .description("A name must be unambiguous. If any item has a conflict, nothing is restored.")
            .errors(&[404, 409]),
        operation!(V1::purgeTrash, post, "/trash/purge", "Permanently erases items in the trash", purge)
            .audits(&["trash.purge"])
            .description("A name selects all items that had it.")
            .errors(&[404, 409]),
        operation!(V1::emptyTrash, delete, "/trash", "Permanently erases everything in the trash", empty)
            .audits(&["trash.purge"]),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct TrashList {
    pub deletions: Vec<Deletion>,
}

/// The resources that were deleted together.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Deletion {
    pub id: String,
    pub deleted_at: String,
    pub deleted_by: String,
    /// When the items will be purged.
    pub expires_at: String,
    pub items: Vec<DeletedItem>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct DeletedItem {
    /// `node`, `user`, `service`, `app` or `tailnet`.
    pub kind: String,
    pub name: String,
    /// Selects the item in a request.
    pub target: String,
    pub addresses: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
struct TrashTargets {
    /// Deletion IDs, names, or any of `node:ID`, `node:NAME`, `user:ID`, `user:NAME`, `svc:NAME`, `app:NAME`,
    /// `tailnet:ID` and `tailnet:NAME`. A user includes the nodes that were deleted with them.
    #[schemars(length(min = 1, max = MAX_TARGETS))]
    targets: Vec<String>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct TrashResult {
    /// The kind and name of each affected item.
    pub items: Vec<String>,
    /// The reasons that restored nodes still have no access.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl TrashResult {
    fn erased(items: Vec<String>) -> Json<Self> {
        Json(Self { items, warnings: Vec::new() })
    }
}

impl TrashTargets {
    fn checked(self) -> Result<Vec<String>, OperationError> {
        match self.targets.len() {
            1..=MAX_TARGETS => Ok(self.targets),
            count => Err(OperationError::bad_request(format!("{count} targets: select between 1 and {MAX_TARGETS}"))),
        }
    }
}

async fn list(ReadState(view): ReadState) -> Result<Json<TrashList>, OperationError> {
    scan(move || {
        let item = |(_, TrashItem { content, .. }): &(u64, &TrashItem)| DeletedItem {
            kind: content.kind().into(),
            name: content.name().into(),
            target: content.target(),
            addresses: content.addresses().iter().map(ToString::to_string).collect(),
        };
        let deletion = |items: &[(u64, &TrashItem)]| {
            let (id, first) = items[0];
            Deletion {
                id: id.to_string(),
                deleted_at: first.deleted.to_string(),
                deleted_by: first.by.clone(),
                expires_at: trash::expiry(&view, first).to_string(),
                items: items.iter().map(item).collect(),
            }
        };
        let all: Vec<_> = trash::items(&view).collect();
        let mut deletions: Vec<_> = all.chunk_by(|a, b| a.0 == b.0).rev().map(deletion).collect();
        deletions.extend(view.all_hosted().filter_map(|state| deleted_tailnet(state)));
        deletions.sort_by_cached_key(|deletion| std::cmp::Reverse(deletion.deleted_at.parse::<jiff::Timestamp>().ok()));
        Ok(Json(TrashList { deletions }))
    })
    .await
}

fn deleted_tailnet(state: &quorumscale_state::State) -> Option<Deletion> {
    let tailnet = state.tailnet()?;
    let (deletion, target) = (tailnet.deletion.as_ref()?, format!("tailnet:{}", tailnet.id));
    Some(Deletion {
        id: target.clone(),
        deleted_at: deletion.time.to_string(),
        deleted_by: deletion.by.clone(),
        expires_at: state.purge_time()?.to_string(),
        items: vec![DeletedItem { kind: "tailnet".into(), name: tailnet.name.clone(), target, addresses: Vec::new() }],
    })
}

async fn restore(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<TrashTargets>,
) -> Result<Json<TrashResult>, OperationError> {
    let items = edit(&options, ctx, TrashEdit::Restore(body.checked()?)).await?;
    Ok(Json(TrashResult { warnings: warnings(&options.cluster.view(), &items, options.cluster.now()), items }))
}

async fn purge(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<TrashTargets>,
) -> Result<Json<TrashResult>, OperationError> {
    edit(&options, ctx, TrashEdit::Purge(body.checked()?)).await.map(TrashResult::erased)
}

async fn empty(State(options): State<Arc<Options>>, ctx: WriteContext) -> Result<Json<TrashResult>, OperationError> {
    edit(&options, ctx, TrashEdit::Empty).await.map(TrashResult::erased)
}
