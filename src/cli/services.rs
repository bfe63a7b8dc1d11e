//! The `services` commands.

mod show;

use super::context::Context;
use super::error::Error;
use super::nodes::NodeSelector;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::types::{Service, ServiceList};
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &[
    "services create web --ports 443",
    "services create db --ports 5432 --tags tag:db --comment 'Orders database'",
    "services get web",
    "services update web --ports 80,443",
    "services approve web -i server",
    "services reject web -i server",
    "services reset-host web -i server",
    "services rebalance web",
    "services delete web",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a service
    ///
    /// Assigns addresses and a MagicDNS name. Prints the command to run on each host, and the grant that gives clients
    /// access.
    #[command(visible_aliases = ["c", "new"])]
    Create {
        #[command(flatten)]
        service: Selector,
        #[command(flatten)]
        fields: Fields,
    },
    /// List services and the state of their hosts
    #[command(visible_alias = "ls")]
    List(Consistency),
    /// Show a service and its hosts
    Get {
        #[command(flatten)]
        service: Selector,
        #[command(flatten)]
        consistency: Consistency,
    },
    /// Change a service
    ///
    /// Changes only the given flags. An empty value clears the ports, tags, comment or display name.
    Update {
        #[command(flatten)]
        service: Selector,
        #[command(flatten)]
        fields: Fields,
        /// New name, which the hosts must then use
        #[arg(long, value_name = "string")]
        new_name: Option<String>,
    },
    /// Approve a tagged node as a host
    Approve(Host),
    /// Reject a host, or revoke its approval
    ///
    /// The host's clients move to other hosts. A rejection overrides autoApprovers in the policy.
    #[command(visible_alias = "revoke")]
    Reject(Host),
    /// Remove a host's manual approval or rejection, so that autoApprovers applies again
    ResetHost(Host),
    /// Spread a service's clients over its healthy hosts again
    ///
    /// Clients keep their host while it is healthy, so a new or restarted host starts with none. Clients that move lose
    /// their open connections to the service.
    Rebalance(Selector),
    /// Delete a service
    #[command(visible_aliases = ["remove", "del"])]
    Delete {
        #[command(flatten)]
        service: Selector,
        #[command(flatten)]
        preview: super::impact::Preview,
    },
}

#[derive(Debug, Args)]
struct Selector {
    /// Name of the service, such as svc:web or web
    #[arg(value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
}

#[derive(Debug, Args)]
struct Consistency {
    /// Read the replica's local data, which may be out of date; works without a quorum, over the local socket only
    #[arg(long)]
    stale: bool,
}

#[derive(Debug, Args)]
struct Fields {
    /// Comma-separated ports that a host must serve, such as 443, tcp:8000-8010 or udp:53
    #[arg(short, long, value_name = "strings", value_delimiter = ',')]
    ports: Option<Vec<String>>,
    /// Comma-separated tags that select the service in grants and autoApprovers
    #[arg(short, long, value_name = "strings", value_delimiter = ',')]
    tags: Option<Vec<String>>,
    /// Description for admins
    #[arg(long, value_name = "string")]
    comment: Option<String>,
    /// Name that clients show in their menus
    #[arg(long, value_name = "string")]
    display_name: Option<String>,
    /// Unused IPv4 address to assign, instead of one that the server chooses
    #[arg(long, value_name = "string")]
    ipv4: Option<String>,
}

#[derive(Debug, Args)]
struct Host {
    #[command(flatten)]
    service: Selector,
    #[command(flatten)]
    node: NodeSelector,
}

impl Selector {
    /// Returns the name with its prefix.
    fn full_name(&self) -> String {
        let name = quorumscale_util::typed::clean(&self.name);
        format!("svc:{}", name.strip_prefix("svc:").unwrap_or(&name))
    }
}

impl Fields {
    /// Returns a request body, in which the absent flags are null.
    fn body(&self, name: Option<&str>) -> Value {
        let list = |items: &Option<Vec<String>>| -> Option<Vec<String>> {
            Some(items.as_ref()?.iter().map(|item| item.trim().to_owned()).filter(|item| !item.is_empty()).collect())
        };
        json!({
            "name": name,
            "ports": list(&self.ports),
            "tags": list(&self.tags),
            "comment": self.comment,
            "displayName": self.display_name,
            "ipv4": self.ipv4,
        })
    }
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let client = context.client()?;
    let style = show::Style { program: context.invocation(), table: context.terminal.style() };
    match group.command {
        Command::Create { service, fields } => {
            let created: Service =
                client.send("creating service", V1::createService, &fields.body(Some(&service.name))).await?;
            created.warnings.iter().for_each(|warning| context.warn(warning));
            context.show(style.created(&created), &created)
        }
        Command::List(consistency) => {
            let listed = client.call("listing services", V1::listServices.stale(consistency.stale)).await;
            let list: ServiceList = listed.map_err(|error| error.suggest_stale(consistency.stale))?;
            context.show(style.list(&list), &list.services)
        }
        Command::Get { service, consistency } => {
            let found =
                client.call("getting service", V1::getService.at([&service.name]).stale(consistency.stale)).await;
            let found = found.map_err(|error| error.suggest_stale(consistency.stale))?;
            context.show(style.details(&found), &found)
        }
        Command::Update { service, fields, new_name } => {
            let body = fields.body(new_name.as_deref());
            if body.as_object().is_some_and(|fields| fields.values().all(Value::is_null)) {
                return Err(Error::message(
                    "nothing to change: use --ports, --tags, --comment, --display-name, --ipv4 or --new-name",
                ));
            }
            let updated: Service =
                client.send("updating service", V1::updateService.at([&service.name]), &body).await?;

            context.show(style.with_notes(format!("Service {} updated", updated.name), &updated), &updated)
        }
        Command::Approve(host) => decide(context, &style, &host, Decision::Approve).await,
        Command::Reject(host) => decide(context, &style, &host, Decision::Reject).await,
        Command::ResetHost(host) => decide(context, &style, &host, Decision::Reset).await,
        Command::Rebalance(service) => {
            let result: Service =
                client.send("rebalancing service", V1::rebalanceService.at([&service.name]), &json!({})).await?;
            context.show(style.rebalanced(&result), &result)
        }
        Command::Delete { service, preview } => {
            let name = service.full_name();
            if !preview.proceeds(context, name.clone()).await? {
                return Ok(());
            }
            context.require_confirmation(&format!("Delete service {name}? Its clients will lose access."))?;
            let _: Value = client.call("deleting service", V1::deleteService.at([&service.name])).await?;
            context.show(format!("Service {name} deleted"), &json!({ "name": name }))
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Decision {
    Approve,
    Reject,
    Reset,
}

async fn decide(context: &mut Context<'_>, style: &show::Style, host: &Host, decision: Decision) -> Result<(), Error> {
    let (operation, action, result) = match decision {
        Decision::Approve => (V1::approveServiceHost, "approving host", "approved as a host of"),
        Decision::Reject => (V1::rejectServiceHost, "rejecting host", "rejected as a host of"),
        Decision::Reset => (V1::resetServiceHost, "resetting host", "now follows autoApprovers for"),
    };
    let id = host.node.id(context).await?.to_string();
    let route = operation.at([&host.service.name, &id]);
    let service: Service = context.client()?.send(action, route, &json!({})).await?;
    let mut lines = vec![format!("Node {id} {result} {}", service.name)];
    if decision == Decision::Approve {
        let approved = service.hosts.iter().find(|host| host.node_id == id);
        lines.extend(approved.and_then(|host| style.note(&service, host)));
    }
    context.show(lines.join("\n"), &service)
}
