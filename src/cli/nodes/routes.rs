//! The commands that list, approve and reject routes.

use super::lookup::{NodeList, NodeResponse, NodeSelector, id_of};
use super::show;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use crate::cli::identifier::{self, Identifier};
use crate::cli::output::Format;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::Node;
use quorumscale_api::types::error_text::few;
use serde_json::json;
use std::collections::HashSet;

#[derive(Debug, Args)]
pub(super) struct RouteFilter {
    /// Filter by node ID, name or IP address
    #[arg(short, long, value_name = "node", default_value = "0", value_parser = identifier::parse)]
    identifier: Identifier,
}

#[derive(Debug, Args)]
pub(super) struct ApproveRoutes {
    #[command(flatten)]
    selector: NodeSelector,
    /// Complete list of routes to approve; an empty value removes all approvals
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    routes: Vec<Vec<String>>,
    /// Approve these advertised routes in addition to the ones that are already approved
    #[arg(long)]
    add: bool,
}

#[derive(Debug, Args)]
pub(super) struct RejectRoutes {
    #[command(flatten)]
    selector: NodeSelector,
    /// Advertised routes to reject; 0.0.0.0/0 rejects the exit node
    #[arg(short, long, value_name = "strings", required = true, value_parser = go_format::strings)]
    routes: Vec<Vec<String>>,
}

pub(super) async fn list(context: &mut Context<'_>, filter: &RouteFilter) -> Result<(), Error> {
    let client = context.client()?;
    let mut nodes = match id_of(context, &filter.identifier).await? {
        0 => client.call::<NodeList>("listing nodes", V1::listNodes).await?.nodes,
        id => match client.call("listing nodes", V1::getNode.at([&id])).await {
            Ok(NodeResponse { node }) => vec![node],
            // The ID is a filter, as in Headscale.
            Err(error) if error.is_not_found() => Vec::new(),
            Err(error) => return Err(error),
        },
    };
    nodes.retain(|node| {
        !(node.approved_routes.is_empty() && node.available_routes.is_empty() && node.subnet_routes.is_empty())
    });
    context.show(show::routes(&nodes).render(context.terminal.style()), &nodes)
}

pub(super) async fn approve(context: &mut Context<'_>, args: &ApproveRoutes) -> Result<(), Error> {
    const ACTION: &str = "setting approved routes";
    if args.add && args.routes.concat().is_empty() {
        return Err(Error::message("--add requires --routes, such as --routes 10.0.0.0/24"));
    }
    let (client, id) = (context.client()?, args.selector.id(context).await?);
    let before = match client.call(ACTION, V1::getNode.at([&id])).await {
        Ok(NodeResponse { node }) => Some(node.approved_routes),
        // Only the report needs the earlier routes. The write has its own permission and its own errors.
        Err(Error::Api(response)) if response.status.is_client_error() => None,
        Err(error) => return Err(error),
    };
    let body = json!({ "routes": args.routes.concat() });
    let route = if args.add { V1::approveRoutes } else { V1::setApprovedRoutes }.at([&id]);
    let NodeResponse { node } = client.send(ACTION, route, &body).await?;
    context.show("Node updated", &node)?;
    if let Some(before) = &before
        && context.format == Format::Human
    {
        // Scripts expect only Headscale's line on standard output.
        context.eprintln(&changes(before, &node.approved_routes));
    }
    warn(context, &before.unwrap_or_default(), &node);
    Ok(())
}

pub(super) async fn reject(context: &mut Context<'_>, args: &RejectRoutes) -> Result<(), Error> {
    let routes = args.routes.concat();
    let route = V1::rejectRoutes.at([&args.selector.id(context).await?]);
    let NodeResponse { node } = context.client()?.send("rejecting routes", route, &json!({ "routes": routes })).await?;
    context.show(format!("Rejected {} on node {}", routes.join(", "), node.given_name), &node)
}

fn changes(before: &[String], after: &[String]) -> String {
    let ((kept, approved), (_, withdrawn)) = (partition(after, before), partition(before, after));
    let groups = [("Approved:", approved), ("Withdrawn:", withdrawn), ("Unchanged:", kept)];
    let groups = groups.iter().filter(|(_, routes)| !routes.is_empty());
    let lines: Vec<String> = groups.map(|(label, routes)| format!("  {label:10} {}", routes.join(", "))).collect();
    if lines.is_empty() { "  Unchanged: no approved routes".into() } else { lines.join("\n") }
}

fn warn(context: &mut Context<'_>, before: &[String], node: &Node) {
    let Node { id, given_name, approved_routes, available_routes, .. } = node;
    if approved_routes.is_empty() && !before.is_empty() {
        context.warn(&format!("every approved route of {given_name} was withdrawn. To undo this, run:"));
        // A warning would shorten a long list.
        context.eprintln(&format!("  {} nodes approve-routes -i {id} -r {}", context.invocation(), before.join(",")));
    }
    let (_, unadvertised) = partition(approved_routes, available_routes);
    if !unadvertised.is_empty() {
        let advertised = if available_routes.is_empty() { "no routes".into() } else { few(available_routes, ", ") };
        context.warn(&format!(
            "{given_name} does not advertise {}, so the approval has no effect yet. It advertises {advertised}.",
            few(unadvertised, ", ")
        ));
    }
}

/// Splits routes into those that are in `others` and those that are not.
pub(super) fn partition<'a>(routes: &'a [String], others: &[String]) -> (Vec<&'a str>, Vec<&'a str>) {
    let others: HashSet<&str> = others.iter().map(String::as_str).collect();
    routes.iter().map(String::as_str).partition(|route| others.contains(route))
}
