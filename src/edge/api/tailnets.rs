//! The operations with which cluster operators manage hosted tailnets.

use crate::Options;
use crate::import::MAX_IMPORT;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::tailnets::{self, Draft, add, not_found};
use quorumscale_cluster::WriteContext;
#[allow(clippy::disallowed_types, reason = "serves cluster operators")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::{PackedTailnet, Quotas, transfer};
use quorumscale_state::{State as View, TailnetId};
use quorumscale_util::sensitive::Sensitive;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const MAX_QUOTA: u32 = 1_000_000;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listTailnets, get, "/tailnets", "Lists the tailnets, with their quotas and usage", list),
        operation!(V1::getTailnetUsage, get, "/usage", "Returns what hosted tailnets have used", crate::usage::get)
            .errors(&[409])
            .expensive(),
        operation!(V1::createTailnet, post, "/tailnets", "Creates a tailnet", create)
            .audits(&["tailnet.create"])
            .errors(&[409]),
        operation!(
            V1::updateTailnet,
            patch,
            "/tailnets/{name}",
            "Renames or suspends a tailnet, or sets quotas",
            update
        )
        .audits(&["tailnet.suspend", "tailnet.resume", "tailnet.rename", "tailnet.quota"])
        .errors(&[404, 409]),
        operation!(V1::deleteTailnet, delete, "/tailnets/{name}", "Moves a tailnet to the trash", delete)
            .audits(&["tailnet.delete"])
            .errors(&[404, 409]),
        operation!(V1::exportTailnet, get, "/tailnets/{name}/export", "Exports a tailnet", export)
            .audits(&["tailnet.export"])
            .description("The export is not encrypted, and contains the key for the tailnet's secrets.")
            .needs(Permission::TakeBackups)
            .errors(&[404, 409])
            .expensive(),
        operation!(V1::importTailnet, post, "/import/tailnet", "Imports an exported tailnet", import)
            .audits(&["tailnet.import"])
            .errors(&[409])
            .expensive(),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct TailnetList {
    pub tailnets: Vec<TailnetSummary>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TailnetSummary {
    pub id: String,
    pub name: String,
    /// The base domain of MagicDNS names.
    pub domain: String,
    pub is_suspended: bool,
    pub users: usize,
    pub nodes: usize,
    pub nodes_online: usize,
    /// This field and the following ones are `null` for the default tailnet.
    pub created_at: Option<String>,
    pub stored_bytes: Option<u64>,
    pub quotas: Option<TailnetQuotas>,
}

/// The limits of a tailnet. Each replica applies the rates to its own work. A request may omit any of them.
#[derive(Clone, Copy, Default, Deserialize, JsonSchema, Serialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct TailnetQuotas {
    #[schemars(range(min = 1, max = MAX_QUOTA))]
    pub nodes: Option<u32>,
    #[schemars(range(min = 1, max = MAX_QUOTA))]
    pub storage_mib: Option<u32>,
    #[schemars(range(min = 1, max = MAX_QUOTA))]
    pub writes_per_second: Option<u32>,
    #[schemars(range(min = 1, max = MAX_QUOTA))]
    pub policy_seconds_per_minute: Option<u32>,
    #[schemars(range(min = 1, max = MAX_QUOTA))]
    pub relay_mbit_per_second: Option<u32>,
}

/// The tailnet of a request.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CurrentTailnet {
    pub id: String,
    pub name: String,
    pub is_suspended: bool,
    /// Whether the caller is a cluster operator.
    pub is_operator: bool,
    /// This field and the next are `null` for the default tailnet.
    pub stored_bytes: Option<u64>,
    pub quotas: Option<TailnetQuotas>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct TailnetExport {
    /// The records, in an internal format that later releases also read.
    #[schemars(with = "String", length(max = MAX_IMPORT))]
    pub content: PackedTailnet,
    /// The key for the tailnet's secrets, in hexadecimal.
    pub key: String,
    /// The operator settings that the export doesn't have.
    #[serde(default, rename = "leftOut", skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ImportedTailnet {
    #[serde(flatten)]
    pub tailnet: TailnetSummary,
    /// The parts of the export that only this cluster's operators decide.
    #[serde(default)]
    pub left_out: Vec<String>,
    /// The users whose access was not rolled back, with the differences from the export.
    #[serde(default)]
    pub held_back: Vec<String>,
    /// The access and the credentials that the replaced tailnet has lost.
    #[serde(default)]
    pub overwritten: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct CreateTailnet {
    /// Up to 50 lowercase letters, digits and hyphens, starting with a letter.
    name: String,
    /// The base domain of MagicDNS names. The default is `NAME.internal`.
    domain: Option<String>,
    #[serde(default)]
    quotas: TailnetQuotas,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct UpdateTailnet {
    name: Option<String>,
    is_suspended: Option<bool>,
    quotas: Option<TailnetQuotas>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ImportTailnet {
    export: TailnetExport,
    /// Replaces the name in the export.
    name: Option<String>,
    /// The base domain of a tailnet that is new to this cluster. The default is `NAME.internal`.
    domain: Option<String>,
    /// Whether the export may replace the data of the same tailnet on this cluster.
    #[serde(default)]
    replace: bool,
    /// Returns the result without changing anything.
    #[serde(default, rename = "dryRun")]
    dry_run: bool,
}

impl From<Quotas> for TailnetQuotas {
    fn from(quotas: Quotas) -> Self {
        Self {
            nodes: Some(quotas.nodes),
            storage_mib: Some(quotas.storage_mib),
            writes_per_second: Some(quotas.writes_per_second),
            policy_seconds_per_minute: Some(quotas.policy_seconds_per_minute),
            relay_mbit_per_second: Some(quotas.relay_mbit_per_second),
        }
    }
}

impl TailnetQuotas {
    fn over(self, old: Quotas) -> Result<Quotas, OperationError> {
        let choose = |new: Option<u32>, old| match new.unwrap_or(old) {
            value @ 1..=MAX_QUOTA => Ok(value),
            value => {
                Err(OperationError::bad_request(format!("invalid quota {value}: use a number from 1 to {MAX_QUOTA}")))
            }
        };
        Ok(Quotas {
            nodes: choose(self.nodes, old.nodes)?,
            storage_mib: choose(self.storage_mib, old.storage_mib)?,
            writes_per_second: choose(self.writes_per_second, old.writes_per_second)?,
            policy_seconds_per_minute: choose(self.policy_seconds_per_minute, old.policy_seconds_per_minute)?,
            relay_mbit_per_second: choose(self.relay_mbit_per_second, old.relay_mbit_per_second)?,
        })
    }
}

impl TailnetSummary {
    fn of(root: &View, state: &View) -> Self {
        let tailnet = state.tailnet();
        Self {
            id: state.tailnet_id().to_string(),
            name: state.tailnet_name().into(),
            domain: state.base_domain().into(),
            is_suspended: !state.is_active(),
            users: state.users().count(),
            nodes: state.node_count(),
            nodes_online: state.online_count(),
            created_at: tailnet.map(|tailnet| tailnet.created.to_string()),
            stored_bytes: tailnet.map(|tailnet| root.counted_bytes(tailnet.id)),
            quotas: tailnet.map(|tailnet| tailnet.quotas.into()),
        }
    }
}

impl CurrentTailnet {
    /// Returns `None` if the cluster has only one tailnet.
    pub(crate) fn of(options: &Options, view: &View, principal: &Principal) -> Option<Self> {
        (view.tailnet().is_some() || view.has_hosted()).then(|| Self {
            id: view.tailnet_id().to_string(),
            name: view.tailnet_name().into(),
            is_suspended: !view.is_active(),
            is_operator: if view.has_hosted() {
                principal.has(Permission::Administer)
            } else {
                options.cluster.is_operator()
            },
            stored_bytes: options.cluster.stored_bytes(),
            quotas: view.tailnet().map(|tailnet| tailnet.quotas.into()),
        })
    }
}

/// Returns the tailnets outside the trash: the default one, and then the others by name.
pub(crate) fn all(root: &View) -> Vec<&View> {
    let mut all: Vec<_> = root.all_tailnets().filter(|state| state.purge_time().is_none()).collect();
    all[1..].sort_by_key(|state| state.tailnet_name());
    all
}

/// Returns the hosted tailnets, including those in the trash.
pub(crate) fn hosted(root: &View) -> impl Iterator<Item = &View> {
    root.all_tailnets().skip(1)
}

pub(crate) fn find<'v>(root: &'v View, name: &str) -> Result<&'v View, OperationError> {
    root.find_tailnet(&quorumscale_util::typed::clean(name))
        .and_then(|id| root.of_tailnet(id))
        .ok_or_else(|| not_found(name))
}

fn summary(options: &Options, id: TailnetId) -> Result<Json<TailnetSummary>, OperationError> {
    let root = options.cluster.view();
    Ok(Json(TailnetSummary::of(&root, find(&root, &id.to_string())?)))
}

async fn list(ReadState(root): ReadState) -> Json<TailnetList> {
    Json(TailnetList { tailnets: all(&root).into_iter().map(|state| TailnetSummary::of(&root, state)).collect() })
}

async fn create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(CreateTailnet { name, domain, quotas }): Body<CreateTailnet>,
) -> Result<Json<TailnetSummary>, OperationError> {
    let quotas = quotas.over(tailnets::default_quotas(&options))?;
    let (id, _) =
        add(&options, ctx, Draft { display_name: name.clone(), name, domain, quotas, has_client: false }).await?;
    summary(&options, id)
}

async fn update(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(target): Path<String>,
    Body(UpdateTailnet { name, is_suspended, quotas }): Body<UpdateTailnet>,
) -> Result<Json<TailnetSummary>, OperationError> {
    let root = options.cluster.linearizable().await?;
    let state = find(&root, &target)?;
    let old = state.tailnet().map(|tailnet| tailnet.quotas).unwrap_or_default();
    let (id, quotas) = (state.tailnet_id(), quotas.map(|quotas| quotas.over(old)).transpose()?);
    if id.is_default() || name.is_some() || is_suspended.is_some() || quotas.is_some_and(|quotas| quotas != old) {
        tailnets::update(&options, ctx, id, name, is_suspended, quotas).await?;
    }
    summary(&options, id)
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(name): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    let id = find(&*options.cluster.linearizable().await?, &name)?.tailnet_id();
    tailnets::delete(&options, ctx, id).await.map(|()| Json(Empty {}))
}

async fn export(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(name): Path<String>,
) -> Result<Json<TailnetExport>, OperationError> {
    let root = options.cluster.linearizable().await?;
    let id = find(&root, &name)?.tailnet_id();
    let (content, key) = tailnets::export(&options, ctx, &root, id).await?;
    Ok(Json(TailnetExport {
        content,
        key: hex::encode(*key),
        left_out: transfer::operator_settings(find(&root, &name)?).cloned().collect(),
    }))
}

async fn import(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(ImportTailnet { export, name, domain, replace, dry_run }): Body<ImportTailnet, MAX_IMPORT>,
) -> Result<Json<ImportedTailnet>, OperationError> {
    let mut key = Sensitive::new([0; 32]);
    hex::decode_to_slice(&export.key, &mut *key).map_err(|_| {
        OperationError::conflict("the export's key is not 64 hexadecimal digits: export the tailnet again")
    })?;
    let tailnets::Imported { id, root, left_out, held_back, overwritten } =
        tailnets::import(&options, ctx, export.content, &key, (name, domain), replace, dry_run).await?;
    let tailnet = TailnetSummary::of(&root, find(&root, &id.to_string())?);
    Ok(Json(ImportedTailnet { tailnet, left_out, held_back, overwritten }))
}
