//! Manages webhook endpoints. The `webhooks` crate delivers their events.

use super::webhook::{Webhook, WebhookDeliveries, WebhookDelivery, WebhookList};
use crate::Options;
use crate::openapi::{Describe, Draft};
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::read_id;
use quorumscale_admin::webhooks::{self, keys_unavailable};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{State as View, Webhook as Record, WebhookProvider, WebhookSubscription};
use quorumscale_webhooks::secrets;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use std::sync::Arc;

/// Returns the operations on webhooks.
pub fn operations() -> Vec<Operation> {
    const ALL: &str = "/tailnet/{tailnet}/webhooks";
    const ONE: &str = "/webhooks/{id}";
    vec![
        operation!(V2::listWebhooks, get, ALL, "Lists webhook endpoints", list),
        operation!(V2::createWebhook, post, ALL, "Creates a webhook endpoint and returns its secret", create)
            .audits(&["webhook.create"]),
        Operation::get(ONE, "getWebhook", "Shows a webhook endpoint", show),
        operation!(V2::updateWebhook, patch, ONE, "Changes a webhook endpoint's URL or subscriptions", update)
            .audits(&["webhook.update"]),
        operation!(V2::deleteWebhook, delete, ONE, "Deletes a webhook endpoint and its undelivered events", destroy)
            .audits(&["webhook.delete"]),
        operation!(V2::testWebhook, post, "/webhooks/{id}/test", "Queues a test event", test).audits(&["webhook.test"]),
        operation!(
            V2::rotateWebhookSecret,
            post,
            "/webhooks/{id}/rotate",
            "Replaces a webhook endpoint's secret",
            rotate
        )
        .audits(&["webhook.rotate"]),
        operation!(V2::listWebhookDeliveries, get, "/webhooks/{id}/deliveries", "Lists recent requests", deliveries)
            .description(
                "Returns the last 10 successful and the last 10 failed requests. Not part of Tailscale's API.",
            ),
    ]
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct NewWebhook {
    /// The HTTP or HTTPS URL that receives the events.
    #[schemars(pattern(r"^https?://[^#]+$"), length(max = 2048))]
    endpoint_url: String,
    /// The format of the requests. By default, each is a JSON array of events.
    #[serde(default)]
    #[schemars(pattern("^(generic|slack|mattermost|googlechat|discord)?$"))]
    provider_type: String,
    #[schemars(schema_with = "subscriptions_schema")]
    subscriptions: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct WebhookUpdate {
    /// The new URL, which also receives the undelivered events. Not part of Tailscale's API.
    #[serde(default)]
    #[schemars(pattern(r"^https?://[^#]+$"), length(max = 2048))]
    endpoint_url: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "subscriptions_schema")]
    subscriptions: Option<Vec<String>>,
}

fn subscriptions_schema(_: &mut SchemaGenerator) -> Schema {
    let names: Vec<_> = WebhookSubscription::names().collect();
    json_schema!({"type": "array", "minItems": 1, "items": {"type": "string", "enum": names}})
}

async fn list(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ReadState(view): ReadState,
) -> Result<Json<WebhookList>, OperationError> {
    let webhooks = view.webhooks().map(|record| render(&options, &principal, &view, record));
    Ok(Json(WebhookList { webhooks: webhooks.collect::<Result<_, _>>()? }))
}

async fn show(
    State(options): State<Arc<Options>>,
    principal: Principal,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<Webhook>, OperationError> {
    render(&options, &principal, &view, find(&view, &id)?).map(Json)
}

async fn deliveries(
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<WebhookDeliveries>, OperationError> {
    let id = find(&view, &id)?.id;
    let deliveries = view.webhook_attempts(id).iter().rev().map(|attempt| {
        let mut delivery = WebhookDelivery::from(attempt);
        delivery.event_types.extend(view.attempted_alerts(id, attempt).map(|kind| kind.name().into()));
        delivery
    });
    Ok(Json(WebhookDeliveries { deliveries: deliveries.collect() }))
}

async fn create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Body(request): Body<NewWebhook>,
) -> Result<Json<Webhook>, OperationError> {
    let NewWebhook { endpoint_url, provider_type, subscriptions } = request;
    let provider = parse_provider(&provider_type)?;
    let subscriptions = parse_subscriptions(subscriptions)?;
    let record = webhooks::create(&options, &principal, ctx, &endpoint_url, provider, subscriptions).await?;
    render_with_secret(&options, &principal, &record).map(Json)
}

async fn update(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Path(id): Path<String>,
    Body(request): Body<WebhookUpdate>,
) -> Result<Json<Webhook>, OperationError> {
    let (id, subscriptions) = (parse_id(&id)?, request.subscriptions.map(parse_subscriptions).transpose()?);
    let record = webhooks::update(&options, ctx, id, request.endpoint_url.as_deref(), subscriptions).await?;
    render(&options, &principal, &options.cluster.view(), &record).map(Json)
}

async fn rotate(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Path(id): Path<String>,
) -> Result<Json<Webhook>, OperationError> {
    let record = webhooks::rotate_secret(&options, ctx, parse_id(&id)?).await?;
    render_with_secret(&options, &principal, &record).map(Json)
}

async fn test(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Queued, OperationError> {
    webhooks::test(&options, ctx, parse_id(&id)?).await?;
    Ok(Queued)
}

async fn destroy(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    webhooks::delete(&options, ctx, parse_id(&id)?).await?;
    Ok(Json(Empty {}))
}

/// A 202 response: the event will be sent later.
struct Queued;

impl IntoResponse for Queued {
    fn into_response(self) -> Response {
        (StatusCode::ACCEPTED, Json(Empty {})).into_response()
    }
}

impl Describe for Queued {
    fn describe(draft: &mut Draft) {
        Json::<Empty>::describe(draft);
        draft.status = StatusCode::ACCEPTED.as_u16();
    }
}

fn render(options: &Options, principal: &Principal, view: &View, record: &Record) -> Result<Webhook, OperationError> {
    let url = match principal.has(Permission::ManageWebhooks) {
        true => String::clone(&*secrets::url(&options.cluster, record).ok_or_else(keys_unavailable)?),
        false => format!("{}/***", record.url.origin),
    };
    Ok(Webhook::new(record, url, view.webhook_queue(record.id)))
}

fn render_with_secret(options: &Options, principal: &Principal, record: &Record) -> Result<Webhook, OperationError> {
    let webhook = render(options, principal, &options.cluster.view(), record)?;
    Ok(Webhook { secret: Some(String::clone(&secrets::signing_secret(&options.cluster, record))), ..webhook })
}

pub fn parse_provider(name: &str) -> Result<WebhookProvider, OperationError> {
    let name = if name == "generic" { "" } else { name };
    WebhookProvider::ALL.into_iter().find(|provider| provider.name() == name).ok_or_else(|| {
        OperationError::bad_request(format!(
            "unknown provider type {name:?}: use slack, mattermost, googlechat or discord, or omit it"
        ))
    })
}

/// Validates subscriptions and removes duplicates.
pub fn parse_subscriptions(names: Vec<String>) -> Result<Vec<WebhookSubscription>, OperationError> {
    let mut subscriptions = Vec::new();
    for name in names {
        let subscription = WebhookSubscription::try_from(name);
        let subscription =
            subscription.map_err(|error| OperationError::bad_request("invalid subscription").because(error))?;
        if !subscriptions.contains(&subscription) {
            subscriptions.push(subscription);
        }
    }
    if subscriptions.is_empty() {
        return Err(OperationError::bad_request("subscriptions must contain at least one event, such as nodeCreated"));
    }
    Ok(subscriptions)
}

fn find<'v>(view: &'v View, id: &str) -> Result<&'v Arc<Record>, OperationError> {
    view.webhook(parse_id(id)?).ok_or_else(|| not_found(id))
}

fn parse_id(text: &str) -> Result<u64, OperationError> {
    read_id(text).map_err(|_| not_found(text))
}

fn not_found(id: &str) -> OperationError {
    OperationError::not_found("webhook not found").because(format!("no webhook has ID {id:?}"))
}
