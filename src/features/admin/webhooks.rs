//! Creates, changes and deletes webhook endpoints.

use crate::auth::Principal;
use crate::error::{ErrorKind, OperationError, unexpected};
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{Command, Done, Webhook, WebhookEdit, WebhookProvider, WebhookSubscription, WebhookUrl};
use quorumscale_webhooks::secrets;

pub async fn create(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    endpoint_url: &str,
    provider: WebhookProvider,
    subscriptions: Vec<WebhookSubscription>,
) -> Result<Webhook, OperationError> {
    let url = seal(options, endpoint_url)?;
    let view = options.cluster.linearizable().await?;
    let edit = WebhookEdit::Create {
        url,
        url_digest: secrets::url_digest(&options.cluster, endpoint_url),
        provider,
        subscriptions,
        creator: principal.user(&view).and_then(|id| view.user(id)).map(|user| user.name.clone()).unwrap_or_default(),
    };
    write_record(options, ctx, "creating webhook", edit).await
}

/// Replaces the URL, the subscriptions or both.
pub async fn update(
    options: &Options,
    ctx: WriteContext,
    id: u64,
    endpoint_url: Option<&str>,
    subscriptions: Option<Vec<WebhookSubscription>>,
) -> Result<Webhook, OperationError> {
    let current = options.cluster.linearizable().await?.webhook(id).cloned();
    // The encrypted URL differs every time, so the state machine cannot detect that it is unchanged.
    let current_url = current.as_ref().and_then(|webhook| secrets::url(&options.cluster, webhook));
    let new_url = endpoint_url.filter(|url| current_url.as_ref().is_none_or(|current| current.as_str() != *url));
    let edit = match (new_url, subscriptions, current) {
        (Some(url), subscriptions, _) => WebhookEdit::SetUrl { id, url: seal(options, url)?, subscriptions },
        (None, Some(subscriptions), _) => WebhookEdit::Subscribe { id, subscriptions },
        (None, None, Some(current)) if endpoint_url.is_some() => return Ok(Webhook::clone(&current)),
        (None, None, _) => return Err(OperationError::bad_request("specify endpointUrl, subscriptions or both")),
    };
    write_record(options, ctx, "updating webhook", edit).await
}

/// Validates a URL, and encrypts all but its origin.
fn seal(options: &Options, endpoint_url: &str) -> Result<WebhookUrl, OperationError> {
    let url = options.outbound.check_url(endpoint_url);
    let url = url.map_err(|error| OperationError::bad_request("invalid endpoint URL").because(error))?;
    let authority = url.authority().map_or("", |authority| authority.as_str());
    Ok(WebhookUrl {
        origin: format!("{}://{authority}", url.scheme_str().unwrap_or_default()),
        sealed: secrets::seal_url(&options.cluster, endpoint_url).ok_or_else(keys_unavailable)?,
    })
}

pub async fn rotate_secret(options: &Options, ctx: WriteContext, id: u64) -> Result<Webhook, OperationError> {
    write_record(options, ctx, "rotating webhook secret", WebhookEdit::RotateSecret { id }).await
}

/// Queues a test event.
pub async fn test(options: &Options, ctx: WriteContext, id: u64) -> Result<(), OperationError> {
    write(options, ctx, "testing webhook", Command::EditWebhooks { edit: WebhookEdit::Test { id } }).await.map(drop)
}

pub async fn delete(options: &Options, ctx: WriteContext, id: u64) -> Result<(), OperationError> {
    write(options, ctx, "deleting webhook", Command::EditWebhooks { edit: WebhookEdit::Delete { id } }).await.map(drop)
}

async fn write_record(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    edit: WebhookEdit,
) -> Result<Webhook, OperationError> {
    match write(options, ctx, action, Command::EditWebhooks { edit }).await? {
        Done::Webhook(record) => Ok(record),
        other => Err(unexpected(action, &other)),
    }
}

pub fn keys_unavailable() -> OperationError {
    let text = "this replica cannot decrypt the cluster's keys: check its log and cluster.secret_path";
    OperationError::new(ErrorKind::Unavailable, text)
}
