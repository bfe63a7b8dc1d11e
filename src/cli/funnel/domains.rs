//! The `funnel domains` commands.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::table::{Cell, Color, Table, sanitize};
use clap::Subcommand;
use quorumscale_admin::funnel::domains::{DomainNodes, FunnelDomain, FunnelDomains};
use quorumscale_api::route::V1;

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Forward a domain to a node; further nodes are its standbys
    #[command(visible_alias = "add")]
    Set {
        #[arg(value_name = "DOMAIN")]
        domain: String,
        #[arg(value_name = "NODE...", required = true, value_parser = identifier::parse)]
        nodes: Vec<Identifier>,
    },
    /// List the domains, and check their records and nodes
    #[command(visible_alias = "ls")]
    List,
    /// Stop forwarding a domain, and close its connections
    Delete {
        #[arg(value_name = "DOMAIN")]
        domain: String,
    },
}

pub(super) async fn run(context: &mut Context<'_>, command: Command) -> Result<(), Error> {
    let client = context.client()?;
    match command {
        Command::Set { domain, nodes } => {
            let mut node_ids = Vec::new();
            for node in &nodes {
                node_ids.push(crate::cli::nodes::id_of(context, node).await?.to_string());
            }
            let set: FunnelDomain =
                client.send("setting the domain", V1::setFunnelDomain.at([&domain]), &DomainNodes { node_ids }).await?;
            let text = format!(
                "{}\n\nOn each node, run this with your application's port instead of 3000. It replaces the node's serve \
                 configuration:\n    {}",
                table(context, std::slice::from_ref(&set)),
                sanitize(&set.command)
            );
            context.show(text, &set)
        }
        Command::List => {
            let FunnelDomains { domains } = client.call("listing domains", V1::listFunnelDomains).await?;
            let text =
                if domains.is_empty() { "There are no custom domains.".into() } else { table(context, &domains) };
            context.show(text, &domains)
        }
        Command::Delete { domain } => {
            let response: serde_json::Value =
                client.call("deleting the domain", V1::deleteFunnelDomain.at([&domain])).await?;
            context.show("Domain deleted", &response)
        }
    }
}

fn table(context: &mut Context<'_>, domains: &[FunnelDomain]) -> String {
    let mut table = Table::new(&["Domain", "Node", "Role", "Status"]);
    for FunnelDomain { domain, hosts, dns_problem, .. } in domains {
        dns_problem.iter().for_each(|problem| context.warn(&sanitize(problem)));
        for (position, host) in hosts.iter().enumerate() {
            let status = match &host.problem {
                Some(problem) => Cell::colored(problem.as_str(), Color::Red),
                None if host.verified => Cell::colored("serving", Color::Green),
                None => Cell::colored("unverified", Color::Yellow),
            };
            table.row(vec![
                domain.as_str().into(),
                host.name.as_str().into(),
                if position == 0 { "primary" } else { "standby" }.into(),
                status,
            ]);
        }
    }
    if domains.iter().flat_map(|domain| &domain.hosts).any(|host| host.problem.is_none() && !host.verified) {
        context.warn("an unverified node did not respond in time, or has not run the domain's command");
    }
    table.render(context.terminal.style())
}
