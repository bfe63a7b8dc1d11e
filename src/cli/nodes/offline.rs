//! The commands for nodes that are offline.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::relative_time;
use crate::cli::table::{Table, sanitize};
use clap::Args;
use quorumscale_admin::absence::cleanup::CleanupPreview;
use quorumscale_admin::nodes::wake::{WakeRequest, WakeResult};
use quorumscale_api::route::V1;

#[derive(Debug, Args)]
pub(super) struct Absent {
    /// Tags and users to try instead of node.cleanup.owners
    #[arg(long, value_name = "strings", value_delimiter = ',')]
    owners: Vec<String>,
    /// Duration to try instead of node.cleanup.after, such as 30d
    #[arg(long, value_name = "string", default_value = "")]
    after: String,
}

pub(super) async fn absent(context: &mut Context<'_>, args: &Absent) -> Result<(), Error> {
    context.older_json = false;
    let route = V1::listAbsentNodes.filters(&[("owners", &args.owners.join(",")), ("after", &args.after)]);
    let preview: CleanupPreview = context.client()?.call("listing absent nodes", route).await?;
    let mut table = Table::new(&["ID", "Node", "Last seen", "Deletion"]);
    for node in &preview.nodes {
        let [seen, deletion] = [node.last_seen.as_deref(), Some(&node.delete_at)]
            .map(|it| relative_time::short(it, jiff::Timestamp::now()));
        table.row([&node.id, &node.name, &seen, &deletion].map(|text| text.as_str().into()).into());
    }
    let text = match preview.total {
        _ if preview.owners.is_empty() => {
            "The cleanup is off. Preview it with --owners, and turn it on with the setting node.cleanup.owners.".into()
        }
        0 => "None of these nodes is absent.".into(),
        total => format!("{}\nAbsent nodes: {total}", table.render(context.terminal.style())),
    };
    context.show(text, &preview)
}

#[derive(Debug, Args)]
pub(super) struct Wake {
    #[command(flatten)]
    node: super::lookup::NodeSelector,
    /// MAC address of the node; it is remembered
    #[arg(long, value_name = "string", default_value = "")]
    mac: String,
    /// Name of the node that sends the packet (default: nodes on the same LAN)
    #[arg(long, value_name = "string", default_value = "")]
    via: String,
}

pub(super) async fn wake(context: &mut Context<'_>, Wake { node, mac, via }: Wake) -> Result<(), Error> {
    let route = V1::wakeNode.at([&node.id(context).await?]);
    // The server may have to try several senders.
    let client = context.client()?.with_min_timeout(std::time::Duration::from_secs(30));
    let sent: WakeResult = client.send("waking the node", route, &WakeRequest { mac, via }).await?;
    let text = format!(
        "Sent through {}. If the node stays offline, enable Wake-on-LAN in its firmware.",
        sent.senders.join(", ")
    );
    context.show(sanitize(&text), &sent)
}
