//! The `nodes list` command.

use super::lookup::NodeList;
use super::{labels, show, summary};
use crate::cli::client::PAGE_SIZE;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::output::Format;
use crate::cli::{go_format, suggest, users};
use clap::Args;
use jiff::Timestamp;
use quorumscale_api::MachinePage;
use quorumscale_api::route::V1;
use quorumscale_api::types::{MachineList, MachineProperty, MachineStatus, Node};
use quorumscale_state::tagged_devices;
use std::num::NonZeroUsize;

#[derive(Debug, Args)]
pub(super) struct List {
    /// Filter by user ID, name or email address
    #[arg(short, long, value_name = "string", default_value = "")]
    user: String,
    /// Read the replica's local data, which may be out of date; works without a quorum, over the local socket only
    #[arg(long)]
    stale: bool,
    /// Show only nodes that are waiting for approval
    #[arg(long)]
    pending: bool,
    /// Filter by words that match a name, owner, address, route, OS or version
    #[arg(short, long, value_name = "string", value_parser = go_format::non_blank)]
    search: Vec<String>,
    /// Filter by tag
    #[arg(short, long, value_name = "string", value_parser = go_format::non_blank)]
    tag: Vec<String>,
    /// Filter by operating system, such as linux or windows
    #[arg(long, value_name = "string", value_parser = go_format::non_blank)]
    os: Vec<String>,
    #[arg(long, value_name = "string", value_parser = suggest::one_of(MachineStatus::NAMES))]
    #[arg(help = format!("Filter by status: {}", MachineStatus::NAMES.join(", ")))]
    status: Vec<String>,
    #[arg(long, value_name = "string", value_parser = suggest::one_of(MachineProperty::NAMES))]
    #[arg(help = format!("Filter by property: {}", MachineProperty::NAMES.join(", ")))]
    property: Vec<String>,
    /// Show only nodes whose key is still valid, and expires within this time, such as 30d
    #[arg(long, value_name = "duration", value_parser = go_format::non_blank)]
    expires_within: Option<String>,
    /// Filter by client version, such as 1.102.5, or 1.102 for any patch release
    #[arg(long, value_name = "version", value_parser = go_format::non_blank)]
    client_version: Option<String>,
    /// Show only clients that are older than this version, such as 1.102.0
    #[arg(long, value_name = "version", value_parser = go_format::non_blank)]
    older_than: Option<String>,
    /// Maximum number of nodes (default: all)
    #[arg(short, long, value_name = "uint", value_parser = go_format::positive)]
    limit: Option<NonZeroUsize>,
    /// Include the OS, client version and routes in piped output and JSON
    #[arg(long)]
    details: bool,
}

impl List {
    /// Returns the filters that only the paged list supports. Most flags have the name of their parameter.
    fn filters(&self) -> Result<Vec<(&str, &str)>, Error> {
        if self.pending && !self.status.is_empty() {
            return Err(Error::message("--pending cannot be combined with --status: use only one of them"));
        }
        let Self { search, tag, os, status, property, .. } = self;
        let mut filters: Vec<(&str, &str)> = self.recent_filters();
        for (name, values) in [("search", search), ("tag", tag), ("os", os), ("status", status), ("property", property)]
        {
            match values.as_slice() {
                [] => {}
                [value] => filters.push((name, value.as_str())),
                [first, second, ..] => {
                    return Err(Error::message(format!("--{name} takes one value: choose {first:?} or {second:?}")));
                }
            }
        }
        Ok(filters)
    }

    /// Returns the filters that servers before 0.6.0 ignore.
    fn recent_filters(&self) -> Vec<(&str, &str)> {
        let filters = [
            ("expiresWithin", &self.expires_within),
            ("clientVersion", &self.client_version),
            ("olderThan", &self.older_than),
        ];
        filters.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?))).collect()
    }

    fn limit(&self) -> usize {
        self.limit.map_or(usize::MAX, NonZeroUsize::get)
    }
}

pub(super) async fn run(context: &mut Context<'_>, args: &List) -> Result<(), Error> {
    let page = fetch(context, args).await.map_err(|error| error.suggest_stale(args.stale))?;
    if page.list.machines.is_empty() {
        crate::cli::tags::warn_if_undefined(context, &args.tag).await;
    }
    if args.details || context.is_on_screen() {
        let text = summary::render(&page.list, context.terminal, Timestamp::now());
        return context.show(with_warnings(text, &page), &page.list.machines);
    }
    let nodes: Vec<Node> = page.list.machines.into_iter().map(|machine| machine.node).collect();
    // Measuring the cells of a large table takes longer than writing the JSON that replaces it.
    let table = (context.format == Format::Human).then(|| show::nodes(&nodes, Timestamp::now()));
    context.show(table.map(|table| table.render(context.terminal.style())).unwrap_or_default(), &nodes)
}

fn with_warnings(mut text: String, page: &MachinePage) -> String {
    let warnings = [
        (&page.multiple_connections, "several clients share the identity of"),
        (&page.former_url, "a former server_url is still used by"),
    ];
    for (ids, problem) in warnings {
        let ids: std::collections::BTreeSet<_> = ids.iter().collect();
        let nodes = page.list.machines.iter().map(|machine| &machine.node).filter(|node| ids.contains(&node.id));
        let names: Vec<_> = nodes.map(|node| node.given_name.as_str()).collect();
        if let Some(first) = names.first() {
            text = format!(
                "{}\n\nWarning: {problem} {}. Run \"nodes get -i {first}\" to see how to fix this.",
                text.trim_end(),
                names.join(", ")
            );
        }
    }
    text
}

async fn fetch(context: &Context<'_>, args: &List) -> Result<MachinePage, Error> {
    let filters = args.filters()?;
    // Headscale's list cannot distinguish rejected nodes from pending ones.
    if filters.is_empty() && !args.details && !args.pending && args.limit.is_none() && !context.is_on_screen() {
        return fetch_unpaged(context, args).await;
    }
    fetch_pages(context, args, &filters).await
}

/// Reads pages in the order of IDs, so that concurrent changes cannot skip or repeat a node.
async fn fetch_pages(context: &Context<'_>, args: &List, filters: &[(&str, &str)]) -> Result<MachinePage, Error> {
    let client = context.client()?;
    let user = match args.user.as_str() {
        "" => String::new(),
        name if name == tagged_devices().name => tagged_devices().id.to_string(),
        name => users::only_named(context, name, args.stale).await?.id,
    };
    let status = if args.pending { "needs-approval" } else { "" };
    let mut all = MachinePage::default();
    loop {
        let list = &mut all.list;
        let limit = (args.limit() - list.machines.len()).min(PAGE_SIZE).to_string();
        let after = list.machines.last().map_or("", |machine| machine.node.id.as_str());
        let paging = [("status", status), ("sort", "id"), ("limit", limit.as_str()), ("after", after)];
        let route = V1::searchNodes.filters(&[("userId", &user)]).stale(args.stale).filters(filters).filters(&paging);
        let MachinePage { list: page, multiple_connections, former_url, applied_filters } =
            client.call("listing nodes", route).await?;
        if applied_filters.len() < args.recent_filters().len() {
            return Err(Error::message("this server cannot filter by expiry or client version: upgrade it to 0.6.0"));
        }
        all.multiple_connections.extend(multiple_connections);
        all.former_url.extend(former_url);
        let is_last = page.machines.is_empty() || page.machines.len() >= page.total;
        list.total = list.machines.len() + page.total;
        list.machines.extend(page.machines);
        if is_last || list.machines.len() >= args.limit() {
            return Ok(all);
        }
    }
}

/// Reads Headscale's list.
async fn fetch_unpaged(context: &Context<'_>, args: &List) -> Result<MachinePage, Error> {
    let route = V1::listNodes.filters(&[("user", args.user.as_str())]).stale(args.stale);
    let listed = context.client()?.call("listing nodes", route).await;
    let NodeList { nodes } = users::explain_unknown(context, &args.user, args.stale, listed).await?;
    let total = nodes.len();
    let machines = nodes.into_iter().map(labels::without_details).collect();
    Ok(MachinePage { list: MachineList { machines, total, ..MachineList::default() }, ..MachinePage::default() })
}
