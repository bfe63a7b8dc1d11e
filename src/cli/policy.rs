//! The `policy` commands.

mod explain;
mod history;
mod namesakes;
mod preview;

use super::context::Context;
use super::error::Error;
use super::input::read_text;
use super::table::sanitize;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::types::PolicyComparison;
use quorumscale_policy::Diagnostic;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;

pub(super) const EXAMPLES: &[&str] = &[
    "policy get > policy.hujson",
    "policy set -f policy.hujson",
    "policy check -f policy.hujson",
    "policy test -f policy.hujson",
    "policy explain alice@ tag:server:443",
    "policy explain ssh alice@ root@tag:server",
    "policy explain route 10.0.0.0/8 router",
    "policy explain tag tag:server alice",
    "policy preview alice",
    "policy preview 100.64.0.3:443 -f policy.hujson",
    "policy who tag:server:443",
    "policy history",
    "policy diff 1 2",
    "policy rollback 1",
    "policy namesakes",
    "policy rebind sam@",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print the current policy
    #[command(visible_aliases = ["show", "view", "fetch"])]
    Get(Bypass),
    /// Apply a policy
    #[command(visible_aliases = ["put", "update"])]
    Set(File),
    /// Validate a policy without applying it
    Check(CheckArgs),
    /// Run the tests in the current policy or in a policy file
    ///
    /// Exits with 0 only if all tests pass.
    Test(explain::TestArgs),
    /// Show which rule allows a connection, or why none does
    ///
    /// Use "SRC DST:PORT" for network traffic, "ssh SRC USER@DST" for an SSH session, "route PREFIX NODE" for a subnet
    /// or exit route, "service SERVICE NODE" for a host of a service, and "tag TAG USER" to check whether a user can
    /// assign a tag. SRC and DST can be nodes (by name, ID or address), users, tags, groups or hosts. For network
    /// traffic, DST can also be a service, as in "svc:web:443".
    Explain(explain::ExplainArgs),
    /// List the rules that apply to a user or a destination
    ///
    /// SUBJECT is a user, group, tag or node, or a destination with its port, as in "db:5432" or "svc:web:443".
    Preview(preview::PreviewArgs),
    /// List the users and nodes that can reach a destination
    Who(preview::WhoArgs),
    /// List policy versions, or print one version
    History(history::Selector),
    /// Compare two policy versions, by default the previous and the current one
    Diff(history::Versions),
    /// Restore an earlier policy version
    Rollback(history::Selector),
    /// List the users and services that the rules for their name don't apply to
    ///
    /// A name in the policy keeps referring to the first user or service that it matched.
    Namesakes,
    /// Give the rules for a name to the user or service that has the name now
    Rebind {
        #[arg(value_name = "NAME")]
        name: String,
    },
}

#[derive(Debug, Args)]
struct File {
    /// Policy file in HuJSON format
    #[arg(short, long, value_name = "string", required = true)]
    file: PathBuf,
    #[command(flatten)]
    bypass: Bypass,
}

#[derive(Debug, Args)]
struct CheckArgs {
    #[command(flatten)]
    file: File,
    /// Show who would gain or lose access
    #[arg(long)]
    access: bool,
}

/// Both spellings of Headscale's flag for direct database access.
#[derive(Debug, Args)]
struct Bypass {
    #[arg(long, hide = true)]
    bypass_server_and_access_database_directly: bool,
    #[arg(long, hide = true)]
    bypass_grpc_and_access_database_directly: bool,
}

#[derive(Deserialize)]
struct Policy {
    policy: String,
}

#[derive(Deserialize)]
struct Accepted {
    #[serde(default)]
    warnings: Vec<Diagnostic>,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Get(bypass) => {
            bypass.warn(context);
            let response: Policy = context.client()?.call("getting policy", V1::getPolicy).await?;
            // The policy is already a document, so it is the same in every output format.
            context.terminal.print_document(&(response.policy + "\n"))
        }
        Command::Set(args) => {
            let body = args.body(context)?;
            let accepted: Accepted = context.client()?.send("setting policy", V1::setPolicy, &body).await?;
            warn(context, &accepted.warnings);
            context.show("Policy updated.", &serde_json::json!({ "updated": true }))
        }
        Command::Check(args) => {
            let body = args.file.body(context)?;
            let accepted: Accepted = context.client()?.send("checking policy", V1::checkPolicy, &body).await?;
            warn(context, &accepted.warnings);
            if !args.access {
                return context.show("Policy is valid", &serde_json::json!({ "valid": true }));
            }
            let comparison: PolicyComparison =
                context.client()?.send("comparing policies", V1::comparePolicy, &body).await?;
            let text = format!("Policy is valid\n{}", access_changes(&comparison).trim_end());
            context.show(text, &serde_json::json!({ "valid": true, "access": comparison }))
        }
        Command::Test(args) => explain::test(context, args).await,
        Command::Explain(args) => explain::explain(context, args).await,
        Command::Preview(args) => preview::run(context, args).await,
        Command::Who(args) => preview::who(context, args).await,
        Command::History(selector) => history::show(context, selector).await,
        Command::Diff(versions) => history::diff(context, versions).await,
        Command::Rollback(selector) => history::rollback(context, selector).await,
        Command::Namesakes => namesakes::list(context).await,
        Command::Rebind { name } => namesakes::rebind(context, &name).await,
    }
}

/// Prints a policy's warnings to standard error.
pub(super) fn warn(context: &mut Context<'_>, warnings: &[Diagnostic]) {
    warnings.iter().for_each(|warning| context.eprintln(&format!("Warning: {warning}")));
}

impl Bypass {
    /// Warns that the bypass flags have no effect, because the policy is only accessible through the cluster.
    fn warn(&self, context: &mut Context<'_>) {
        let flag =
            match (self.bypass_server_and_access_database_directly, self.bypass_grpc_and_access_database_directly) {
                (false, false) => return,
                (true, _) => "--bypass-server-and-access-database-directly",
                (false, true) => "--bypass-grpc-and-access-database-directly",
            };
        context.eprintln(&format!(
            "Warning: {flag} has no effect: the policy is replicated, so this command always uses a running server"
        ));
    }
}

impl File {
    fn body(&self, context: &mut Context<'_>) -> Result<Value, Error> {
        self.bypass.warn(context);
        Ok(json!({ "policy": read_text(&self.file)? }))
    }
}

/// Formats the access changes, one per line.
pub(super) fn access_changes(comparison: &PolicyComparison) -> String {
    let mut text: String = comparison.changes.iter().map(|change| format!("{}\n", sanitize(&change.text))).collect();
    if comparison.changes.is_empty() && comparison.complete {
        text.push_str("Nobody gains or loses access.\n");
    }
    if comparison.more > 0 {
        text.push_str(&format!("And {} more changes.\n", comparison.more));
    }
    if !comparison.complete {
        text.push_str("The comparison reached its work limit, so changes may be missing.\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_api::types::AccessChange;

    #[test]
    fn access_changes_print_one_per_line() {
        let change = AccessChange { text: "bob's machines lose *:443".into(), ..AccessChange::default() };
        let comparison =
            PolicyComparison { changes: vec![change], more: 2, complete: true, ..PolicyComparison::default() };
        assert_eq!(access_changes(&comparison), "bob's machines lose *:443\nAnd 2 more changes.\n");
        let none = PolicyComparison { complete: true, ..PolicyComparison::default() };
        assert_eq!(access_changes(&none), "Nobody gains or loses access.\n");
        let incomplete = access_changes(&PolicyComparison::default());
        assert_eq!(incomplete, "The comparison reached its work limit, so changes may be missing.\n");
    }
}
