//! The `apps` commands.

mod save;
mod status;
mod tokens;
mod visits;

use super::context::Context;
use super::error::Error;
use super::table::{Cell, Table, sanitize};
use clap::{Args, Subcommand};
use quorumscale_admin::apps::{App, AppUsers, Apps};
use quorumscale_api::apps::AppResponse;
use quorumscale_api::route::V1;
use serde_json::Value;

pub(super) const EXAMPLES: &[&str] = &[
    "apps create wiki --domain wiki.example.com --target svc:wiki:80 --allow group:staff",
    "apps update wiki --allow guest@example.org --public-path /api/hooks",
    "apps show wiki",
    "apps status wiki",
    "apps access wiki",
    "apps visits wiki",
    "apps delete wiki",
    "apps tokens create wiki --user alice --description backups",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Publish a web application behind the tailnet's login
    ///
    /// Visitors need only a browser. With --allow, the command shows who gains access, and adds a grant to the policy.
    /// It then waits for the ingress, the DNS record, the certificate and a response from the target, and fails if one
    /// of them needs your help. The application stays saved, and the replicas keep trying.
    #[command(visible_aliases = ["c", "new"])]
    Create(save::Save),
    /// Change an application, or who may open it
    ///
    /// Changes only the given flags. An empty value clears an option. --target and --public-path replace their lists.
    Update(save::Save),
    /// List applications
    #[command(visible_alias = "ls")]
    List,
    /// Show an application and its targets
    #[command(visible_alias = "get")]
    Show(Selector),
    /// Check the ingress, the DNS record, the certificate and the targets of an application
    Status(status::Status),
    /// List who recently opened an application through this replica
    Visits(Selector),
    /// List the users who may open an application, and why
    Access(Selector),
    /// Delete an application, and revoke its tokens
    #[command(visible_aliases = ["remove", "del"])]
    Delete {
        #[command(flatten)]
        app: Selector,
        #[command(flatten)]
        preview: super::impact::Preview,
    },
    /// Manage the tokens with which scripts and mobile apps open an application
    #[command(subcommand, visible_alias = "token")]
    Tokens(tokens::Command),
}

#[derive(Debug, Args)]
struct Selector {
    /// Name of the application, such as wiki
    #[arg(value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Create(args) => save::run(context, args, true).await,
        Command::Update(args) => save::run(context, args, false).await,
        Command::List => list(context).await,
        Command::Show(Selector { name }) => show(context, &name).await,
        Command::Status(args) => status::run(context, args).await,
        Command::Visits(Selector { name }) => visits::run(context, &name).await,
        Command::Access(Selector { name }) => access(context, &name).await,
        Command::Delete { app: Selector { name }, preview } => delete(context, &name, &preview).await,
        Command::Tokens(command) => tokens::run(context, command).await,
    }
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let Apps { apps } = context.client()?.call("listing applications", V1::listApps).await?;
    let mut table = Table::new(&["Name", "URL", "Targets", "Allowed"]);
    for app in &apps {
        let targets: Vec<_> = app.targets.iter().map(|it| it.target.clone()).collect();
        table.row(vec![
            app.name.as_str().into(),
            app.url.as_str().into(),
            Cell::list(&targets),
            Cell::list(&app.allow),
        ]);
    }
    let text = match apps.is_empty() {
        true => format!("There are no applications. To publish one, run \"{} apps create\".", context.invocation()),
        false => table.render(context.terminal.style()),
    };
    context.show(text, &apps)?;
    apps.iter().for_each(|app| warn_about_targets(context, app));
    Ok(())
}

async fn show(context: &mut Context<'_>, name: &str) -> Result<(), Error> {
    let AppResponse { app } = context.client()?.call("getting the application", V1::getApp.at([&name])).await?;
    let targets: Vec<_> = app.targets.iter().map(|it| it.target.as_str()).collect();
    let certificate = match (app.https, app.tls_skip_verify, app.tls_ca.is_empty()) {
        (false, ..) => "",
        (true, true, _) => "not verified",
        (true, false, true) => "verified with the public roots",
        (true, false, false) => "verified with its own CA",
    };
    let fields = [
        ("Name", app.name.clone()),
        ("Title", app.title.clone()),
        ("URL", app.url.clone()),
        ("Allowed", if app.allow.is_empty() { "no one".into() } else { app.allow.join(", ") }),
        ("Public paths", app.public_paths.join(", ")),
        ("Contact", app.contact.clone()),
        ("Targets", format!("{} ({})", targets.join(", "), if app.https { "HTTPS" } else { "HTTP" })),
        ("Certificate", certificate.into()),
        ("Server name", app.tls_server_name.clone()),
        ("Host header", app.host_header.clone()),
        ("Health check", app.health_path.clone()),
    ];
    let set = fields.iter().filter(|(_, value)| !value.is_empty());
    let lines: Vec<_> = set.map(|(label, value)| format!("{:<14}{}", format!("{label}:"), sanitize(value))).collect();
    context.show(lines.join("\n"), &app)?;
    warn_about_targets(context, &app);
    Ok(())
}

fn warn_about_targets(context: &mut Context<'_>, app: &App) {
    for target in &app.targets {
        if let Some(problem) = &target.problem {
            context.warn(&sanitize(&format!("{} cannot use {}: {problem}", app.name, target.target)));
        }
    }
}

async fn access(context: &mut Context<'_>, name: &str) -> Result<(), Error> {
    let AppUsers { users } = context.client()?.call("listing the users", V1::listAppUsers.at([&name])).await?;
    let mut table = Table::new(&["User", "Email", "Kind", "Through"]);
    for user in &users {
        let kind = if user.guest { "guest" } else { "member" };
        table.row(vec![user.name.as_str().into(), user.email.as_str().into(), kind.into(), Cell::list(&user.via)]);
    }
    let text = if users.is_empty() { "No one has access.".into() } else { table.render(context.terminal.style()) };
    context.show(text, &users)
}

async fn delete(context: &mut Context<'_>, name: &str, preview: &super::impact::Preview) -> Result<(), Error> {
    let AppResponse { app } = context.client()?.call("getting the application", V1::getApp.at([&name])).await?;
    if !preview.proceeds(context, format!("app:{}", app.name)).await? {
        return Ok(());
    }
    context.require_confirmation(&sanitize(&format!("Delete the application {} ({})?", app.name, app.domain)))?;
    let response: Value = context.client()?.call("deleting the application", V1::deleteApp.at([&name])).await?;
    context.show("Application deleted", &response)
}
