//! Creates, changes, exports and deletes hosted tailnets.

use crate::audit::{AdminActions, admin_action};
use crate::auth::CLIENT_PREFIX;
use crate::error::{ErrorKind, OperationError, Reason, unexpected};
use crate::import::dry_run_result;
use crate::{Options, own_names, revoked_everywhere};
use quorumscale_cluster::WriteContext;
#[allow(clippy::disallowed_types, reason = "serves cluster operators")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_config::key;
use quorumscale_limits::workers::Workers;
use quorumscale_state::SecretHash;
use quorumscale_state::people::revocations;
#[allow(clippy::disallowed_types, reason = "serves cluster operators")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::{NewTailnet, PackedTailnet, Quotas, TailnetEdit, transfer};
use quorumscale_state::{Command, Done, State as View, TailnetId};
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::work::Usage;
use std::collections::BTreeMap;
use std::sync::Arc;

static TRANSFERS: Workers = Workers::new("exports and imports", 1, 16);

/// A tailnet to create.
pub struct Draft {
    pub name: String,
    pub display_name: String,
    pub domain: Option<String>,
    pub quotas: Quotas,
    pub has_client: bool,
}

/// Creates a tailnet, and returns its ID with the ID and the secret of its OAuth client.
pub async fn add(
    options: &Options,
    ctx: WriteContext,
    Draft { name, display_name, domain, quotas, has_client }: Draft,
) -> Result<(TailnetId, Option<(String, String)>), OperationError> {
    // A retry gets the first request's client ID, from which it derives the same secret.
    let request = ctx.idempotency_key.clone().unwrap_or_else(|| hex::encode(rand::random::<[u8; 32]>()));
    let secret = |id: &str| hex::encode(options.cluster.derive("new tailnet", format!("{id} {request}").as_bytes()));
    let client = has_client.then(|| hex::encode(rand::random::<[u8; 6]>()));
    let new = NewTailnet {
        domain: domain.unwrap_or_else(|| format!("{name}.internal")),
        name,
        display_name,
        quotas,
        seed: rand::random(),
        sealed_key: seal(options, &Sensitive::new(rand::random()))?,
        client: client.map(|id| (id.clone(), SecretHash::of(&secret(&id)))),
    };
    own_names::check_hosted_domain(options, &new.domain)?;
    let (id, client) = write(options, ctx, "creating the tailnet", TailnetEdit::Create(Box::new(new))).await?;
    Ok((id, client.map(|id| (id.clone(), format!("{CLIENT_PREFIX}{id}-{}", secret(&id))))))
}

pub async fn update(
    options: &Options,
    ctx: WriteContext,
    id: TailnetId,
    name: Option<String>,
    is_suspended: Option<bool>,
    quotas: Option<Quotas>,
) -> Result<(), OperationError> {
    write(options, ctx, "changing the tailnet", TailnetEdit::Update { id, name, is_suspended, quotas }).await.map(drop)
}

/// Moves a tailnet to the trash.
pub async fn delete(options: &Options, ctx: WriteContext, id: TailnetId) -> Result<(), OperationError> {
    let by = ctx.author();
    write(options, ctx, "deleting the tailnet", TailnetEdit::Delete { id, by }).await.map(drop)
}

/// Moves the request's own tailnet to the trash.
pub async fn delete_own(options: &Options, ctx: WriteContext) -> Result<(), OperationError> {
    let by = ctx.author();
    let deleted = options.cluster.delete_own_tailnet(ctx, by).await;
    deleted.map_err(|error| OperationError::write("deleting the tailnet", error))?;
    revoked_everywhere(options).await;
    Ok(())
}

/// Audits an export, and returns the tailnet's records with the key for its secrets.
pub async fn export(
    options: &Options,
    ctx: WriteContext,
    root: &View,
    id: TailnetId,
) -> Result<(PackedTailnet, Sensitive<[u8; 32]>), OperationError> {
    crate::cluster::check_download(options, root, "exporting the tailnet")?;
    let state = root.hosted(id).cloned().ok_or_else(|| {
        OperationError::conflict("the default tailnet cannot be exported alone: use \"quorumscale backup save\"")
    })?;
    let failed = || OperationError::new(ErrorKind::Internal, "exporting the tailnet failed; see the log");
    let key = options.cluster.tailnets().and_then(|tailnets| tailnets.key_of(&state)).ok_or_else(failed)?;
    let subject = format!("tailnet {id} ({})", state.tailnet_name());
    AdminActions::record_or_fail(options, &ctx, None, admin_action("tailnet.export", subject, "")).await?;
    let content = TRANSFERS.run(move || PackedTailnet::of(&transfer::without_operator_settings(&state))).await?;
    Ok((content, key))
}

/// Returns the usage that is not in the history yet.
pub async fn unwritten_usage(options: &Options) -> BTreeMap<TailnetId, Usage> {
    let Some(tailnets) = options.cluster.tailnets() else { return BTreeMap::new() };
    tailnets.unwritten_usage().await
}

/// Returns the quotas of new tailnets.
pub fn default_quotas(options: &Options) -> Quotas {
    let quota = |key| u32::try_from(options.setting::<u64>(key)).unwrap_or(u32::MAX);
    Quotas {
        nodes: quota(key::QUOTAS_NODES),
        storage_mib: quota(key::QUOTAS_STORAGE_MIB),
        writes_per_second: quota(key::QUOTAS_WRITES_PER_SECOND),
        policy_seconds_per_minute: quota(key::QUOTAS_POLICY_SECONDS_PER_MINUTE),
        relay_mbit_per_second: quota(key::QUOTAS_RELAY_MBIT_PER_SECOND),
    }
}

/// The result of an import.
pub struct Imported {
    pub id: TailnetId,
    /// The cluster's state after the import.
    pub root: Arc<View>,
    /// The parts of the export that only this cluster's operators decide.
    pub left_out: Vec<String>,
    /// The users whose access was not rolled back.
    pub held_back: Vec<String>,
    /// The access and the credentials that the replaced tailnet has lost.
    pub overwritten: Vec<String>,
}

/// Imports a tailnet on this cluster's terms. A dry run applies the import to a copy of the state.
pub async fn import(
    options: &Options,
    ctx: WriteContext,
    content: PackedTailnet,
    key: &[u8; 32],
    (name, domain): (Option<String>, Option<String>),
    replace: bool,
    dry_run: bool,
) -> Result<Imported, OperationError> {
    const ACTION: &str = "importing the tailnet";
    let (root, terms) = (
        options.cluster.linearizable().await?,
        transfer::Terms { name: name.clone(), domain, quotas: default_quotas(options) },
    );
    // Invalid content is rejected here, so that it doesn't take up space in the log.
    let prepare = move || {
        let exported = content.open()?;
        let (state, left_out) = terms.apply(&exported, &root)?;
        Ok((PackedTailnet::of(&state), state.base_domain().to_owned(), left_out, Box::new(exported)))
    };
    let (content, domain, left_out, exported) = TRANSFERS
        .run(prepare)
        .await?
        .map_err(|reason: quorumscale_state::tailnets::ExportError| OperationError::conflict(ACTION).because(reason))?;
    let edit = TailnetEdit::Import { content, sealed_key: seal(options, key)?, name, replace };
    let (id, before) = (exported.tailnet_id(), options.cluster.view());
    let replaced = before.hosted(id).cloned();
    // A replaced tailnet keeps its domain.
    if replaced.is_none() {
        own_names::check_hosted_domain(options, &domain)?;
    }
    let root = if dry_run {
        TRANSFERS.run(move || dry_run_result(&before, &Command::Tailnet(edit)).map(Arc::new)).await??
    } else {
        write(options, ctx, ACTION, edit).await?;
        options.cluster.view()
    };
    let imported = root.hosted(id);
    let held_back = imported.map(|it| revocations::held_back(&exported, it)).unwrap_or_default();
    let overwritten = replaced.zip(imported).map(|(old, new)| revocations::overwritten(&old, new)).unwrap_or_default();
    Ok(Imported { id, root, left_out, held_back, overwritten })
}

fn seal(options: &Options, key: &[u8; 32]) -> Result<String, OperationError> {
    let sealed = options.cluster.tailnets().and_then(|tailnets| tailnets.seal_key(key));
    sealed.ok_or_else(|| OperationError::new(ErrorKind::Unavailable, "this replica is still starting: try again"))
}

/// Writes an edit, and returns the IDs of the tailnet and of its new OAuth client.
async fn write(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    edit: TailnetEdit,
) -> Result<(TailnetId, Option<String>), OperationError> {
    let written = options.cluster.submit(ctx, Command::Tailnet(edit)).await;
    let done = written.map_err(|error| OperationError::write(action, error))?;
    let Done::Tailnet { id, client } = done else { return Err(unexpected(action, &done)) };
    // Replicas route requests by their own state, and a suspension is a revocation.
    revoked_everywhere(options).await;
    Ok((id, client))
}

pub fn not_found(name: &str) -> OperationError {
    let name: String = name.chars().take(80).collect();
    OperationError::not_found(format!(
        "tailnet {name:?} not found: a cluster operator can run \"quorumscale tailnets list\""
    ))
    .with_reason(Reason::TailnetClosed)
}
