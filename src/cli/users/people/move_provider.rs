//! The `users move-provider` command.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::{Table, sanitize};
use clap::Args;
use quorumscale_admin::provider_move::{MovePlan, MoveStep, MovedUser};
use quorumscale_api::route::V1;
use serde_json::json;

#[derive(Debug, Args)]
pub(in crate::cli) struct Move {
    /// The old issuer
    #[arg(long, value_name = "string", required = true)]
    from: String,
    /// The new issuer (default: oidc.issuer)
    #[arg(long, value_name = "string")]
    to: Option<String>,
    /// Only the provider's URL has changed, so everyone keeps their subject
    #[arg(long)]
    same_subjects: bool,
    /// Show what would happen without changing anything
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(context: &mut Context<'_>, args: Move) -> Result<(), Error> {
    let body =
        |dry_run| json!({"from": args.from, "to": args.to, "sameSubjects": args.same_subjects, "dryRun": dry_run});
    let client = context.client()?;
    let plan: MovePlan = client.send("planning the move", V1::moveProvider, &body(true)).await?;
    let mut table = Table::new(&["ID", "User", "Nodes", "Plan"]);
    for MovedUser { id, name, nodes, detail, .. } in &plan.users {
        table.row([id, name, &nodes.to_string(), detail].map(|text| text.as_str().into()).into());
    }
    let preview = table.render(context.terminal.style());
    if args.dry_run {
        return context.show(preview, &plan);
    }
    context.require_confirmation(&format!("{preview}\nMove these users to {}?", sanitize(&plan.to)))?;
    let done: MovePlan = client.send("moving users", V1::moveProvider, &body(false)).await?;
    let count = |step| done.users.iter().filter(|user| user.step == step).count();
    let (moved, waiting) = (count(MoveStep::Move) + count(MoveStep::Merge), count(MoveStep::AwaitLogin));
    context.show(
        format!("Moved: {moved}. Moving at their next login: {waiting}. Skipped: {}.", count(MoveStep::Skip)),
        &done,
    )?;
    for user in done.users.iter().filter(|user| user.step == MoveStep::Skip) {
        context.warn(&sanitize(&format!("{} {}", user.name, user.detail)));
    }
    Ok(())
}
