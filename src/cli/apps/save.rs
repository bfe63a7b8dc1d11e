//! The `apps create` and `apps update` commands.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::input::read_text;
use crate::cli::output::Format;
use crate::cli::table::sanitize;
use clap::Args;
use quorumscale_admin::apps::{AppRequest, AppResult};
use quorumscale_api::route::V1;
use std::path::Path;

/// The number of users that a preview names.
const MAX_NAMED: usize = 20;

#[derive(Debug, Args)]
pub(super) struct Save {
    /// Name of the application, such as wiki; the policy refers to it as app:wiki
    #[arg(value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
    /// Public host name, such as wiki.example.com
    #[arg(long, value_name = "string")]
    domain: Option<String>,
    /// NODE:PORT, svc:NAME:PORT, or ADDRESS:PORT behind a subnet router; further targets are standbys
    #[arg(long, value_name = "strings", value_delimiter = ',')]
    target: Option<Vec<String>>,
    /// Users and groups to add a grant for
    #[arg(long, value_name = "strings", value_delimiter = ',')]
    allow: Vec<String>,
    /// Users and groups to remove from the application's grants
    #[arg(long, value_name = "strings", value_delimiter = ',')]
    disallow: Vec<String>,
    /// Name that visitors see
    #[arg(long, value_name = "string")]
    title: Option<String>,
    /// Person whom a refused visitor should ask
    #[arg(long, value_name = "string")]
    contact: Option<String>,
    /// Path prefixes that need no login, such as /api/hooks
    #[arg(long, value_name = "strings", value_delimiter = ',')]
    public_path: Option<Vec<String>>,
    /// Path that health checks request
    #[arg(long, value_name = "string")]
    health_path: Option<String>,
    /// Host header for the targets (default: the domain)
    #[arg(long, value_name = "string")]
    host_header: Option<String>,
    /// Protocol of the targets: http or https (default: http)
    #[arg(long, value_name = "string", value_parser = ["http", "https"], hide_possible_values = true)]
    scheme: Option<String>,
    /// Name in the targets' certificates (default: the domain)
    #[arg(long, value_name = "string")]
    tls_server_name: Option<String>,
    /// PEM file with the certificates to trust instead of the public roots
    #[arg(long, value_name = "string")]
    tls_ca: Option<String>,
    /// Accept any certificate from the targets
    #[arg(long, conflicts_with = "tls_verify")]
    tls_skip_verify: bool,
    /// Verify the targets' certificates again
    #[arg(long)]
    tls_verify: bool,
    /// Show the change, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    wait: super::status::Wait,
}

impl Save {
    /// Returns true if the change can affect whether the application responds. Revoking access must succeed even if
    /// it doesn't.
    fn changes_route(&self) -> bool {
        let options =
            [&self.domain, &self.health_path, &self.host_header, &self.scheme, &self.tls_server_name, &self.tls_ca];
        options.iter().any(|option| option.is_some()) || self.target.is_some() || self.tls_verify
    }

    fn request(&self) -> Result<AppRequest, Error> {
        let read = |path: &String| if path.is_empty() { Ok(String::new()) } else { read_text(Path::new(path)) };
        Ok(AppRequest {
            name: self.name.clone(),
            domain: self.domain.clone(),
            title: self.title.clone(),
            targets: self.target.clone(),
            https: self.scheme.as_ref().map(|scheme| scheme == "https"),
            tls_server_name: self.tls_server_name.clone(),
            tls_ca: self.tls_ca.as_ref().map(read).transpose()?,
            tls_skip_verify: (self.tls_skip_verify || self.tls_verify).then_some(self.tls_skip_verify),
            host_header: self.host_header.clone(),
            health_path: self.health_path.clone(),
            public_paths: self.public_path.clone(),
            contact: self.contact.clone(),
            allow: self.allow.clone(),
            disallow: self.disallow.clone(),
            dry_run: false,
            policy_version: None,
        })
    }
}

pub(super) async fn run(context: &mut Context<'_>, args: Save, is_new: bool) -> Result<(), Error> {
    const ACTION: &str = "saving the application";
    let (client, mut request) = (context.client()?, args.request()?);
    let route = if is_new { V1::createApp } else { V1::updateApp.at([&args.name]) };
    let asks = context.can_ask() && (is_new || !request.allow.is_empty() || !request.disallow.is_empty());
    if args.dry_run || asks {
        let dry_run = AppRequest { dry_run: true, ..request.clone() };
        let preview: AppResult = client.send(ACTION, route.clone(), &dry_run).await?;
        if args.dry_run {
            warn(context, &preview);
            return context
                .show(format!("{}\nThis was a dry run, so nothing was changed.", effects(&preview)), &preview);
        }
        context.eprintln(&effects(&preview));
        warn(context, &preview);
        context.require_confirmation(if is_new { "Publish the application?" } else { "Save the change?" })?;
        request.policy_version = Some(preview.policy_version);
    }
    let saved: AppResult = client.send(ACTION, route, &request).await?;
    if !asks {
        if context.format == Format::Human {
            context.eprintln(&effects(&saved));
        }
        warn(context, &saved);
    }
    let verb = if is_new { "created" } else { "updated" };
    context.show(sanitize(&format!("Application {} {verb}: {}", saved.app.name, saved.app.url)), &saved)?;
    args.wait.until_ready(context, &saved.app.name, args.changes_route()).await
}

fn warn(context: &mut Context<'_>, result: &AppResult) {
    result.warnings.iter().for_each(|warning| context.warn(&sanitize(warning)));
    super::warn_about_targets(context, &result.app);
}

/// Describes what a change opens, and to whom.
fn effects(AppResult { app, grant, gains, losses, .. }: &AppResult) -> String {
    let targets: Vec<String> = app.targets.iter().map(|it| it.target.clone()).collect();
    let lines = [
        ("The ingress can connect to", targets.as_slice()),
        ("Anyone on the internet can open these paths", app.public_paths.as_slice()),
        ("New grant in the policy", if grant.is_empty() { &[][..] } else { std::slice::from_ref(grant) }),
        ("These users gain access", gains.as_slice()),
        ("These users lose access", losses.as_slice()),
    ];
    let line = |(text, items): (&str, &[String])| {
        let more = items.len().saturating_sub(MAX_NAMED);
        let rest = if more == 0 { String::new() } else { format!(" and {more} more") };
        sanitize(&format!("{text}: {}{rest}", items[..items.len() - more].join(", ")))
    };
    lines.into_iter().filter(|(_, items)| !items.is_empty()).map(line).collect::<Vec<_>>().join("\n")
}
