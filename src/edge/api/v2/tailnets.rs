//! Tailscale's API for the tailnets of an organization. A cluster is one organization.

use super::timestamp;
use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::{Operation, Reach};
use crate::rest::query::Query;
use crate::rest::request::{ReadState, invalid_param};
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_admin::formats;
use quorumscale_admin::tailnets::{self, Draft, not_found};
use quorumscale_cluster::WriteContext;
#[allow(clippy::disallowed_types, reason = "serves cluster operators")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{State as View, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const PATH: &str = "/organizations/{organization}/tailnets";
const ORGANIZATION: &str = "1";
const MAX_PAGE: usize = 100;
const MAX_NAME: usize = 50;

pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get(PATH, "listOrganizationTailnets", "Lists the tailnets", list).reach(Reach::CLUSTER),
        Operation::post(PATH, "createOrganizationTailnet", "Creates a tailnet", create)
            .audits(&["tailnet.create"])
            .description("The response has an OAuth client with the scope `all` in the new tailnet.")
            .reach(Reach::CLUSTER),
        Operation::delete("/tailnet/{tailnet}", "deleteOwnTailnet", "Moves the tailnet to the trash", delete)
            .audits(&["tailnet.delete"])
            .needs(Permission::DeleteOwnTailnet)
            .errors(&[409]),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct OrganizationTailnet {
    id: String,
    display_name: String,
    org_id: &'static str,
    dns_name: String,
    created_at: String,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct OrganizationTailnets {
    tailnets: Vec<OrganizationTailnet>,
    /// Empty on the last page.
    cursor: String,
    total_count: usize,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct CreatedTailnet {
    #[serde(flatten)]
    tailnet: OrganizationTailnet,
    already_exists: bool,
    oauth_client: TailnetClient,
}

#[derive(JsonSchema, Serialize)]
struct TailnetClient {
    id: String,
    secret: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct TailnetPage {
    /// The number of tailnets per page. A page never has more than 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
    /// The `cursor` of the previous page.
    cursor: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct TailnetName {
    /// Up to 50 letters, digits, spaces, apostrophes and hyphens. The name and the domain are derived from it.
    display_name: String,
}

impl OrganizationTailnet {
    fn of(state: &View) -> Self {
        let tailnet = state.tailnet();
        let oldest_user = || state.users().map(|user| user.created).min().unwrap_or(Time(0));
        Self {
            id: state.tailnet_id().to_string(),
            display_name: tailnet.map_or(state.tailnet_name(), |tailnet| &tailnet.display_name).into(),
            org_id: ORGANIZATION,
            dns_name: state.base_domain().into(),
            created_at: timestamp(tailnet.map_or_else(oldest_user, |tailnet| tailnet.created)),
        }
    }
}

fn check_organization(name: &str) -> Result<(), OperationError> {
    let unknown = || OperationError::not_found(format!("organization {name:?} not found: use \"-\""));
    ["-", ORGANIZATION].contains(&name).then_some(()).ok_or_else(unknown)
}

async fn list(
    Path(organization): Path<String>,
    ReadState(root): ReadState,
    Query(page): Query<TailnetPage>,
) -> Result<Json<OrganizationTailnets>, OperationError> {
    check_organization(&organization)?;
    let number = |name, text: &str, default| match text {
        "" => Ok(default),
        _ => text.parse::<u64>().ok().filter(|n| *n > 0).ok_or_else(|| invalid_param(name, "a positive number", text)),
    };
    let (limit, after) =
        (number("limit", &page.limit, u64::MAX)?.min(MAX_PAGE as u64), number("cursor", &page.cursor, 0)?);
    let all = || root.all_tailnets().filter(|state| state.purge_time().is_none());
    let mut rest = all().filter(|state| state.tailnet_id().0 > after);
    let tailnets: Vec<_> = rest.by_ref().take(limit as usize).map(OrganizationTailnet::of).collect();
    let cursor = rest.next().and(tailnets.last()).map(|last| last.id.clone()).unwrap_or_default();
    Ok(Json(OrganizationTailnets { tailnets, cursor, total_count: all().count() }))
}

async fn create(
    State(options): State<Arc<Options>>,
    Path(organization): Path<String>,
    ctx: WriteContext,
    Body(TailnetName { display_name }): Body<TailnetName>,
) -> Result<Json<CreatedTailnet>, OperationError> {
    check_organization(&organization)?;
    let words: Vec<_> = display_name.split([' ', '-']).map(|word| word.replace('\'', "").to_lowercase()).collect();
    let name = words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    if name.is_empty() || display_name.len() > MAX_NAME || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    {
        return Err(OperationError::bad_request(format!(
            "invalid displayName {display_name:.80?}: use up to {MAX_NAME} letters, digits, spaces, apostrophes and hyphens"
        )));
    }
    // A number would be read as an ID.
    let name = if name.starts_with(|first: char| first.is_ascii_digit()) { format!("t{name}") } else { name };
    let draft = Draft {
        name,
        display_name,
        domain: None,
        quotas: quorumscale_admin::tailnets::default_quotas(&options),
        has_client: true,
    };
    let (id, client) = tailnets::add(&options, ctx, draft).await.map_err(|error| match error.kind() {
        ErrorKind::Conflict => OperationError::bad_request(error.to_string()),
        _ => error,
    })?;
    let tailnet = options.cluster.view().hosted(id).map(|state| OrganizationTailnet::of(state));
    let (tailnet, (id, secret)) = tailnet.zip(client).ok_or_else(|| not_found(&id.to_string()))?;
    Ok(Json(CreatedTailnet { tailnet, already_exists: false, oauth_client: TailnetClient { id, secret } }))
}

async fn delete(State(options): State<Arc<Options>>, ctx: WriteContext) -> Result<Json<Empty>, OperationError> {
    tailnets::delete_own(&options, ctx).await?;
    Ok(Json(Empty {}))
}
