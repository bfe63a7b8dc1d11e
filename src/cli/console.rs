//! The `console` command, which prints a link to the web console.

use super::context::Context;
use super::error::Error;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::ConsoleLink;
use serde_json::json;
use std::time::Duration;

pub(super) const EXAMPLES: &[&str] = &["console --role auditor"];

/// A replica needs several seconds to notice that it has lost the quorum, and only then creates a read-only link.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Args)]
pub(super) struct Console {
    /// Role of the session: admin, network-admin or auditor
    #[arg(long, value_name = "string", default_value = "admin")]
    role: String,
    /// Name to record in the audit log for this session (default: the current user)
    #[arg(long, value_name = "string", default_value = "")]
    owner: String,
}

pub(super) async fn run(context: &mut Context<'_>, args: &Console) -> Result<(), Error> {
    let body = json!({"role": args.role, "owner": args.owner});
    let client = context.client()?.with_min_timeout(TIMEOUT);
    let link: ConsoleLink = client.send("creating a sign-in link", V1::createConsoleLink, &body).await?;
    context.show(link.url.clone(), &link)?;
    if context.format == super::output::Format::Human {
        context.eprintln("Open this link in a browser within five minutes. It works once.");
        if let Some(reason) = &link.read_only_reason {
            context.eprintln("The session is READ-ONLY, lasts one hour, and works only on this replica.");
            context.eprintln(&format!("Reason: {reason}."));
        }
        if let Some(fingerprint) = &link.certificate_fingerprint {
            context.eprintln(&format!(
                "Your browser will warn about the cluster's own certificate. Accept it if its SHA-256 fingerprint is\n  \
                 {fingerprint}"
            ));
        }
        for url in &link.other_urls {
            context.eprintln(&format!("If your browser cannot open that address, try {url}"));
        }
    }
    Ok(())
}
