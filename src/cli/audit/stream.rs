//! The `audit stream` commands.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::{Cell, Table};
use crate::cli::{go_format, secret};
use clap::{Args, Subcommand};
use quorumscale_api::route::{CURRENT_TAILNET, V2};
use quorumscale_api::types::ZERO_TIME;
use serde_json::{Value, json};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Stream to an HTTP collector that accepts Splunk's event format
    ///
    /// Replaces the current destination, if there is one. Pending entries are sent to the new destination.
    SetSplunk(Splunk),
    /// Stream to a bucket in Amazon S3 or compatible storage
    ///
    /// Replaces the current destination, if there is one. Pending entries are sent to the new destination.
    #[command(name = "set-s3")]
    SetS3(S3),
    /// Show the destination, and the number of sent, pending and evicted entries
    #[command(visible_aliases = ["show"])]
    Status,
    /// Stop streaming, without sending the pending entries
    #[command(visible_aliases = ["remove", "del"])]
    Delete,
}

#[derive(Debug, Args)]
struct Splunk {
    /// URL of the collector's event endpoint, or file:PATH
    #[arg(long, value_name = "string", required = true, value_parser = secret::text)]
    url: String,
    /// File that contains the collector's token
    #[arg(long, value_name = "file", required = true)]
    token_file: PathBuf,
    /// User name for Basic authentication, if the collector checks it
    #[arg(long, value_name = "string", default_value = "")]
    user: String,
    #[command(flatten)]
    batching: Batching,
}

#[derive(Debug, Args)]
struct S3 {
    /// Name of the bucket
    #[arg(long, value_name = "string", required = true)]
    bucket: String,
    /// Prefix of the objects' keys
    #[arg(long, value_name = "string", default_value = "")]
    prefix: String,
    /// Region of the bucket
    #[arg(long, value_name = "string", default_value = "us-east-1")]
    region: String,
    /// URL of S3-compatible storage; omit it for Amazon S3
    #[arg(long, value_name = "string", default_value = "")]
    endpoint: String,
    /// ID of an access key that can put objects in the bucket
    #[arg(long, value_name = "string", required = true)]
    access_key_id: String,
    /// File that contains the secret access key
    #[arg(long, value_name = "file", required = true)]
    secret_file: PathBuf,
    #[command(flatten)]
    batching: Batching,
}

#[derive(Debug, Args)]
struct Batching {
    /// Minutes to collect entries before sending them, up to 1440; 0 sends them after about a second
    #[arg(long, value_name = "uint", default_value = "0", value_parser = go_format::uint)]
    period_minutes: u64,
    /// Compression: none, gzip or zstd
    #[arg(long, value_name = "string", default_value = "none")]
    compression: String,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::SetSplunk(Splunk { url, token_file, user, batching }) => {
            let token = secret::read("--token-file", &token_file)?;
            set(context, json!({"destinationType": "splunk", "url": url, "user": user, "token": token}), batching).await
        }
        Command::SetS3(args) => {
            let request = json!({
                "destinationType": "s3",
                "url": args.endpoint,
                "s3Bucket": args.bucket,
                "s3KeyPrefix": args.prefix,
                "s3Region": args.region,
                "s3AuthenticationType": "accesskey",
                "s3AccessKeyId": args.access_key_id,
                "s3SecretAccessKey": secret::read("--secret-file", &args.secret_file)?,
            });
            set(context, request, args.batching).await
        }
        Command::Status => status(context).await,
        Command::Delete => delete(context).await,
    }
}

async fn set(context: &mut Context<'_>, mut request: Value, batching: Batching) -> Result<(), Error> {
    request["uploadPeriodMinutes"] = batching.period_minutes.into();
    request["compressionFormat"] = batching.compression.into();
    let client = context.client()?;
    client.must_be_private()?;
    let config: Value = client
        .send("configuring the log stream", V2::setLogStreamingConfiguration.at([&CURRENT_TAILNET]), &request)
        .await?;
    let (destination, program) = (destination(&config), context.invocation());
    let summary =
        format!("Streaming the audit log to {destination}\nRun \"{program} audit stream status\" to check delivery.");
    context.show(summary, &config)
}

async fn status(context: &mut Context<'_>) -> Result<(), Error> {
    const ACTION: &str = "reading the log stream";
    let client = context.client()?;
    let config: Value = match client.call(ACTION, V2::getLogStreamingConfiguration.at([&CURRENT_TAILNET])).await {
        Err(Error::Tailscale { status: 404, .. }) => {
            return context.show("No log stream is configured.", &json!({"configuration": null, "status": null}));
        }
        result => result?,
    };
    let status: Value = client.call(ACTION, V2::getLogStreamingStatus.at([&CURRENT_TAILNET])).await?;
    let table = status_table(&config, &status).render(context.terminal.style());
    context.show(table, &json!({"configuration": config, "status": status}))
}

fn status_table(config: &Value, status: &Value) -> Table {
    let number = |name: &str| status[name].as_u64().unwrap_or_default();
    let last_request = match text(status, "lastActivity") {
        ZERO_TIME => "never".into(),
        time => go_format::table_time(time),
    };
    let period = match config["uploadPeriodMinutes"].as_u64().unwrap_or_default() {
        0 => "about a second".into(),
        minutes => format!("{minutes} min"),
    };
    let (evicted, error) = (number("numEntriesEvicted"), text(status, "lastError"));
    let requests = format!("{} ({} failed)", number("numTotalRequests"), number("numFailedRequests"));
    let rows: [(&str, Cell); 9] = [
        ("Destination", destination(config).into()),
        ("Upload period", period.into()),
        ("Compression", text(config, "compressionFormat").into()),
        ("Entries sent", number("numEntriesSent").to_string().into()),
        ("Entries pending", number("numEntriesPending").to_string().into()),
        ("Entries evicted", Cell::good(evicted.to_string(), evicted == 0)),
        ("Requests", requests.into()),
        ("Last request", last_request.into()),
        ("Error", Cell::good(if error.is_empty() { "none" } else { error }, error.is_empty())),
    ];
    let mut table = Table::new(&["Field", "Value"]);
    for (name, value) in rows {
        table.row(vec![name.into(), value]);
    }
    table
}

async fn delete(context: &mut Context<'_>) -> Result<(), Error> {
    context.require_confirmation("Stop streaming the audit log? Pending entries will not be sent.")?;
    let _: Value =
        context.client()?.call("deleting the log stream", V2::disableLogStreaming.at([&CURRENT_TAILNET])).await?;
    context.show("Log stream deleted", &json!({"deleted": true}))
}

fn destination(config: &Value) -> String {
    let (bucket, prefix) = (text(config, "s3Bucket"), text(config, "s3KeyPrefix"));
    match (bucket, text(config, "url")) {
        ("", url) => quorumscale_util::redact::endpoint(url),
        (_, "") => format!("s3://{bucket}/{prefix} in {}", text(config, "s3Region")),
        (_, endpoint) => format!("s3://{bucket}/{prefix} at {endpoint}"),
    }
}

fn text<'a>(object: &'a Value, name: &str) -> &'a str {
    object[name].as_str().unwrap_or_default()
}
