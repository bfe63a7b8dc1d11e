//! The command `console`: prints a link to the web console.

use super::context::Context;
use super::error::Error;
use crate::api::types::ConsoleLink;
use clap::Args;
use serde_json::json;

#[derive(Debug, Args)]
pub(super) struct Console {
    /// Role of the session: admin, network-admin or auditor
    #[arg(long, value_name = "string", default_value = "admin")]
    role: String,
    /// Who signs in, for the audit log (default: you)
    #[arg(long, value_name = "string", default_value = "")]
    owner: String,
}

pub(super) async fn run(context: &mut Context<'_>, args: &Console) -> Result<(), Error> {
    let body = json!({"role": super::apikeys::wire_role(&args.role), "owner": args.owner});
    let link: ConsoleLink = context.client()?.post("creating a sign-in link", "/api/v1/console/links", &body).await?;
    context.show(link.url.clone(), &link)?;
    if context.format == super::output::Format::Human {
        context.say("Open it in a browser within five minutes. It works once.");
    }
    Ok(())
}
