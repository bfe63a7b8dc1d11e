//! The `webhooks` commands.

use super::context::Context;
use super::error::Error;
use super::go_format::table_time;
use super::table::{Cell, Color, Table};
use clap::{Args, Subcommand};
use quorumscale_api::route::{CURRENT_TAILNET, V2};
use quorumscale_api::types::{Webhook, WebhookDeliveries, WebhookList, WebhookStatus};
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &[
    "webhooks create --url https://hooks.example.com/tailnet --events nodeCreated,policyUpdate",
    "webhooks create --url https://hooks.example.com/chat --provider slack --events nodeNeedsApproval",
    "webhooks update -i 1 --events categoryTailnetManagement",
    "webhooks update -i 1 --url https://hooks.example.com/events",
    "webhooks test -i 1",
    "webhooks deliveries -i 1",
    "webhooks rotate -i 1",
    "webhooks delete -i 1",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List webhooks and their delivery status
    #[command(visible_aliases = ["ls", "show"])]
    List,
    /// Create a webhook
    ///
    /// Prints the secret that signs the webhook's requests. The secret is shown only once.
    #[command(visible_aliases = ["c", "new"])]
    Create(Create),
    /// Replace a webhook's URL or subscriptions
    Update(Update),
    /// Send a test event
    ///
    /// The event is queued behind any undelivered events, and a failing endpoint is retried immediately. Run "webhooks
    /// deliveries" to see the result.
    Test(Selector),
    /// Show a webhook's recent successful and failed requests
    Deliveries(Selector),
    /// Replace a webhook's signing secret
    ///
    /// All later requests are signed with the new secret, including retries of earlier events.
    Rotate(Selector),
    /// Delete a webhook and discard its undelivered events
    #[command(visible_aliases = ["remove", "del"])]
    Delete(Selector),
}

#[derive(Debug, Args)]
struct Create {
    /// URL that receives the events, or file:PATH
    #[arg(long, value_name = "string", value_parser = super::secret::text)]
    url: String,
    /// Send chat messages instead of JSON events: slack, mattermost, googlechat or discord
    #[arg(long, value_name = "string", default_value = "")]
    provider: String,
    #[command(flatten)]
    subscriptions: Subscriptions,
}

#[derive(Debug, Args)]
struct Update {
    #[command(flatten)]
    webhook: Selector,
    /// URL that receives the events, including those that are still undelivered, or file:PATH
    #[arg(long, value_name = "string", value_parser = super::secret::text)]
    url: Option<String>,
    /// Comma-separated events or categories, as for "webhooks create"
    #[arg(short, long, value_name = "strings", value_delimiter = ',', required_unless_present = "url")]
    events: Option<Vec<String>>,
}

#[derive(Debug, Args)]
struct Subscriptions {
    /// Comma-separated events, such as nodeCreated and policyUpdate, or the categories categoryTailnetManagement,
    /// categoryDeviceMisconfigurations, categoryClusterHealth and categoryApprovals
    #[arg(short, long, value_name = "strings", value_delimiter = ',', required = true)]
    events: Vec<String>,
}

#[derive(Debug, Args)]
struct Selector {
    /// Webhook ID
    #[arg(short, long, value_name = "uint")]
    id: u64,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let client = context.client()?;
    match group.command {
        Command::List => {
            let WebhookList { webhooks } =
                client.call("listing webhooks", V2::listWebhooks.at([&CURRENT_TAILNET])).await?;
            context.show(webhook_table(&webhooks).render(context.terminal.style()), &webhooks)
        }
        Command::Create(Create { url, provider, subscriptions }) => {
            let body = json!({"endpointUrl": url, "providerType": provider, "subscriptions": subscriptions.events});
            let webhook = client.send("creating webhook", V2::createWebhook.at([&CURRENT_TAILNET]), &body).await?;
            show_change(context, "created", &webhook)
        }
        Command::Update(Update { webhook, url, events }) => {
            // A server of the previous release refuses the URL's field even if it is null.
            let fields = [("endpointUrl", json!(url)), ("subscriptions", json!(events))];
            let body: Value = fields.into_iter().filter(|(_, value)| !value.is_null()).collect();
            let webhook = client.send("updating webhook", V2::updateWebhook.at([&webhook.id]), &body).await?;
            show_change(context, "updated", &webhook)
        }
        Command::Test(webhook) => {
            let _: Value = client.send("testing webhook", V2::testWebhook.at([&webhook.id]), &json!({})).await?;
            let (id, program) = (webhook.id, context.invocation());
            let summary = format!("Test event queued. To see the result, run: {program} webhooks deliveries -i {id}");
            context.show(summary, &json!({"endpointId": id.to_string()}))
        }
        Command::Deliveries(webhook) => {
            let response: WebhookDeliveries =
                client.call("listing deliveries", V2::listWebhookDeliveries.at([&webhook.id])).await?;
            context.show(delivery_table(&response).render(context.terminal.style()), &response.deliveries)
        }
        Command::Rotate(webhook) => {
            let webhook =
                client.send("rotating webhook secret", V2::rotateWebhookSecret.at([&webhook.id]), &json!({})).await?;
            show_change(context, "has a new secret", &webhook)
        }
        Command::Delete(webhook) => {
            let id = webhook.id;
            context.require_confirmation(&format!("Delete webhook {id}? Undelivered events will be discarded."))?;
            let _: Value = client.call("deleting webhook", V2::deleteWebhook.at([&webhook.id])).await?;
            context.show(format!("Webhook {id} deleted"), &json!({ "endpointId": id.to_string() }))
        }
    }
}

fn show_change(context: &mut Context<'_>, change: &str, webhook: &Webhook) -> Result<(), Error> {
    let mut summary = format!("Webhook {} {change}", webhook.endpoint_id);
    if let Some(secret) = &webhook.secret {
        summary += &format!(".\nSecret (shown once, store it now): {secret}");
    }
    context.show(summary, webhook)
}

fn webhook_table(webhooks: &[Webhook]) -> Table {
    let mut table = Table::new(&["ID", "URL", "Provider", "Events", "Status", "Pending", "Dropped"]);
    for webhook in webhooks {
        let dropped = webhook.status.dropped_events.to_string();
        table.row(vec![
            webhook.endpoint_id.as_str().into(),
            webhook.endpoint_url.as_str().into(),
            webhook.provider_type.as_str().into(),
            Cell::list(&webhook.subscriptions),
            status(&webhook.status),
            webhook.status.pending_events.to_string().into(),
            match &webhook.status.last_dropped_at {
                Some(time) => Cell::colored(format!("{dropped}, last at {}", table_time(time)), Color::Yellow),
                None => dropped.into(),
            },
        ]);
    }
    table
}

fn status(status: &WebhookStatus) -> Cell {
    match (status.consecutive_failures, &status.next_attempt_at) {
        (0, _) => Cell::good("healthy", true),
        (_, Some(time)) => Cell::good(format!("failing, retry at {}", table_time(time)), false),
        (_, None) => Cell::good("failing", false),
    }
}

fn delivery_table(response: &WebhookDeliveries) -> Table {
    let mut table = Table::new(&["Time", "Events", "Types", "Replica", "Duration", "Result"]);
    for delivery in &response.deliveries {
        table.row(vec![
            table_time(&delivery.time).into(),
            delivery.event_count.to_string().into(),
            Cell::list(&delivery.event_types),
            delivery.replica.to_string().into(),
            format!("{} ms", delivery.duration_ms).into(),
            Cell::good(delivery.error.as_deref().unwrap_or("delivered"), delivery.error.is_none()),
        ]);
    }
    table
}
