//! The `preauthkeys list` command.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::key_expiry::expiration;
use crate::cli::table::{Cell, Column, FittedTable, Table};
use crate::cli::{go_format, relative_time, suggest};
use clap::Args;
use jiff::Timestamp;
use quorumscale_api::route::V1;
use quorumscale_api::types::{AuthKeyDetails, AuthKeyList, PreAuthKey};
use serde::Deserialize;

const ACTION: &str = "listing auth keys";

const SUSPENDED: &str =
    "A key is suspended while its user has no access, or one of its tags is missing from tagOwners.";

const COLUMNS: &[Column] = &[
    Column::new("ID"),
    Column::new("Key").priority(2),
    Column::new("Description").min_width(14).priority(6),
    Column::new("Owner").min_width(10),
    Column::new("Type").priority(3),
    Column::new("Status"),
    Column::new("Uses").priority(5),
    Column::new("Created").priority(1),
    Column::new("Expires").priority(4),
];

#[derive(Debug, Args)]
pub(super) struct List {
    /// Filter by part of the description, key prefix or owner
    #[arg(short, long, value_name = "string", value_parser = go_format::non_blank)]
    search: Option<String>,
    /// Filter by status: active or inactive
    #[arg(long, value_name = "string", value_parser = suggest::one_of(&["active", "inactive"]))]
    status: Option<String>,
    /// Include the description, status and use count in piped output and JSON
    #[arg(long)]
    details: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyList {
    pre_auth_keys: Vec<PreAuthKey>,
}

pub(super) async fn run(context: &mut Context<'_>, args: &List) -> Result<(), Error> {
    let keys = match search(context, args).await? {
        Some(keys) if keys.is_empty() && context.is_on_screen() => return context.show("No auth keys found.", &keys),
        Some(keys) if args.details || context.is_on_screen() => {
            let mut table = FittedTable::new(COLUMNS);
            keys.iter().for_each(|key| table.row(row(key, Timestamp::now())));
            let notes = keys.iter().any(|key| key.status == "suspended").then(|| SUSPENDED.to_owned());
            return context.show(table.render(context.terminal, notes.into_iter().collect()), &keys);
        }
        Some(keys) => keys.into_iter().map(|details| details.key).collect(),
        None => context.client()?.call::<KeyList>(ACTION, V1::listPreAuthKeys).await?.pre_auth_keys,
    };
    context.show(headscale_table(&keys).render(context.terminal.style()), &keys)
}

/// Returns the matching keys with their details, oldest first, or `None` if Headscale's list should be used instead.
async fn search(context: &Context<'_>, args: &List) -> Result<Option<Vec<AuthKeyDetails>>, Error> {
    let is_required = args.details || args.search.is_some() || args.status.is_some();
    if !is_required && !context.is_on_screen() {
        return Ok(None);
    }
    let filters =
        [("q", args.search.as_deref().unwrap_or_default()), ("status", args.status.as_deref().unwrap_or_default())];
    let split = |page: AuthKeyList| (page.keys, page.total);
    let keys = context.client()?.get_all(ACTION, V1::searchPreAuthKeys, &filters, split).await?;
    Ok(Some(keys.into_iter().rev().collect()))
}

fn row(details: &AuthKeyDetails, now: Timestamp) -> Vec<Cell> {
    let key = &details.key;
    let mut kinds = vec![if key.reusable { "reusable" } else { "single-use" }.to_owned()];
    kinds.extend(key.ephemeral.then(|| "ephemeral".to_owned()));
    kinds.extend(key.preapproved.then(|| "pre-approved".to_owned()));
    kinds.extend(key.replaces.as_ref().map(|node| format!("replaces node {node}")));
    vec![
        key.id.as_str().into(),
        key.key.as_str().into(),
        details.description.as_str().into(),
        owner(key),
        Cell::list(&kinds),
        Cell::good(details.status.as_str(), details.status == "active"),
        // Without a stored count, only the remaining nodes are known.
        details.uses.map_or_else(|| format!("{}+", details.nodes), |uses| uses.to_string()).into(),
        relative_time::short(Some(&key.created_at), now).into(),
        relative_time::short(key.expiration.as_deref(), now).into(),
    ]
}

fn headscale_table(keys: &[PreAuthKey]) -> Table {
    let header = ["ID", "Key/Prefix", "Reusable", "Ephemeral", "Used", "Expiration", "Created", "Owner"];
    let mut table = Table::new(&header);
    for key in keys {
        table.row(vec![
            key.id.as_str().into(),
            key.key.as_str().into(),
            key.reusable.to_string().into(),
            key.ephemeral.to_string().into(),
            key.used.to_string().into(),
            expiration(key.expiration.as_deref()),
            go_format::table_time(&key.created_at).into(),
            owner(key),
        ]);
    }
    table
}

fn owner(key: &PreAuthKey) -> Cell {
    if !key.acl_tags.is_empty() {
        return Cell::list(&key.acl_tags);
    }
    key.user.as_ref().map(|user| user.name.as_str()).filter(|name| !name.is_empty()).unwrap_or("-").into()
}
