//! Parses a request for one page of nodes.

use super::render;
use super::types::MachineList;
use crate::nodes::listing::{MAX_TEXT, Page, number, search, text};
use crate::rest::request::invalid_param;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::{self, read_id};
use quorumscale_inventory::{Choice, Filter, Inventory, MachineProperty, MachineSort, MachineStatus, Order};
use quorumscale_state::lookup::UserLookupError;
use quorumscale_state::{NodeId, UserId, tagged_devices};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use std::collections::BTreeSet;

const MAX_LIMIT: usize = 1000;
/// The console's largest page. This many IDs fit within the URL limits of common proxies.
const MAX_IDS: usize = 250;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct MachineQuery {
    /// Words that must all match: part of a name, user, tag or operating system; the start of a MagicDNS name, version,
    /// address, route or key; an address within a subnet route; or an ID.
    #[schemars(length(max = MAX_TEXT))]
    search: String,
    /// Returns only the node with exactly this name, MagicDNS name or address.
    #[schemars(length(max = MAX_TEXT))]
    name: String,
    /// Returns only the nodes with these IDs: at most 250, separated by commas.
    #[schemars(extend("pattern" = "^([0-9]{1,19}(,[0-9]{1,19}){0,249})?$"))]
    ids: String,
    /// Filters by the owner's ID, name or email address. `tagged-devices` selects tagged nodes.
    #[schemars(length(max = MAX_TEXT))]
    user: String,
    /// Filters by the owner's ID.
    #[schemars(with = "formats::IdOrEmpty")]
    user_id: String,
    /// Filters by tag. The `tag:` prefix is optional.
    #[schemars(length(max = MAX_TEXT))]
    tag: String,
    /// Filters by operating system, ignoring case.
    #[schemars(length(max = MAX_TEXT))]
    os: String,
    /// Filters by status. A key is `expiring` during its last seven days.
    #[schemars(schema_with = "choice_schema::<MachineStatus>")]
    status: String,
    /// Filters by property. `exit-node` and `subnets` include routes that are not approved.
    #[schemars(schema_with = "choice_schema::<MachineProperty>")]
    property: String,
    /// Returns only nodes whose key is still valid, and expires within this time, such as `12h` or `30d`.
    #[schemars(extend("pattern" = "^([0-9]{1,4}[wdhms])?$"))]
    expires_within: String,
    /// Returns only clients with this version, such as `1.102.5`, or `1.102` for any patch release.
    #[schemars(extend("pattern" = "^([0-9]{1,9}([.][0-9]{1,9}){0,2})?$"))]
    client_version: String,
    /// Returns only clients that are older than this version, such as `1.102.0`.
    #[schemars(extend("pattern" = "^([0-9]{1,9}([.][0-9]{1,9}){2})?$"))]
    older_than: String,
    /// Returns only nodes with a higher ID. With `sort=id`, this pages through a changing tailnet without gaps.
    #[schemars(with = "formats::IdOrEmpty")]
    after: String,
    /// The sort order. The default is `name`, which also breaks ties.
    #[schemars(schema_with = "choice_schema::<MachineSort>")]
    sort: String,
    /// Sorts in descending order.
    descending: bool,
    /// The number of matching nodes to skip.
    #[schemars(with = "formats::IdOrEmpty")]
    offset: String,
    /// The maximum number of nodes, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

impl MachineQuery {
    /// Returns the requested page. Only the nodes on that page are rendered.
    pub fn run(&self, inventory: &Inventory) -> Result<MachineList, OperationError> {
        let page = Page::parse(&self.offset, &self.limit, MAX_LIMIT)?;
        let order = Order { by: choice(&self.sort)?.unwrap_or(MachineSort::Name), descending: self.descending };
        let found = inventory.page(self.filter(inventory)?, order, page.within(inventory.count()));
        Ok(MachineList {
            machines: found.page.into_iter().map(|node| render::machine(inventory, node)).collect(),
            total: found.total,
            unfiltered: inventory.count(),
        })
    }

    fn filter(&self, inventory: &Inventory) -> Result<Filter<'_>, OperationError> {
        Ok(Filter {
            name: text("name", &self.name)?,
            after: number("after", &self.after)?,
            ids: ids(&self.ids)?,
            named_users: text("user", &self.user)?.map(|name| users_named(inventory, name)).transpose()?,
            user: number("userId", &self.user_id)?,
            tag: text("tag", &self.tag)?,
            os: text("os", &self.os)?,
            status: choice(&self.status)?,
            property: choice(&self.property)?,
            expires_within: parsed("expiresWithin", "a duration such as 30d", &self.expires_within, |text| {
                quorumscale_util::duration::any(text).ok()
            })?,
            client_version: parsed("clientVersion", "a version such as 1.102", &self.client_version, version_start)?,
            older_than: parsed("olderThan", "a version such as 1.102.0", &self.older_than, |text| text.parse().ok())?,
            search: search(&self.search)?,
        })
    }

    /// Returns the names of the given filters that servers before 0.6.0 ignore.
    pub fn recent_filters(&self) -> Vec<String> {
        let filters = [
            ("expiresWithin", &self.expires_within),
            ("clientVersion", &self.client_version),
            ("olderThan", &self.older_than),
        ];
        filters.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, _)| name.into()).collect()
    }
}

/// Parses an optional parameter. `expected` describes its valid values.
fn parsed<'t, T>(
    name: &str,
    expected: &str,
    value: &'t str,
    parse: impl FnOnce(&'t str) -> Option<T>,
) -> Result<Option<T>, OperationError> {
    text(name, value)?.map(|text| parse(text).ok_or_else(|| invalid_param(name, expected, text))).transpose()
}

fn version_start(text: &str) -> Option<&str> {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    (text.split('.').count() <= 3 && text.split('.').all(is_number)).then_some(text)
}

fn choice<T: Choice>(text: &str) -> Result<Option<T>, OperationError> {
    match T::ALL.iter().find(|(name, _)| *name == text) {
        Some((_, value)) => Ok(Some(*value)),
        None if text.is_empty() => Ok(None),
        None => Err(invalid_param(T::PARAMETER, &format!("one of {}", names::<T>().join(", ")), text)),
    }
}

fn choice_schema<T: Choice>(_: &mut SchemaGenerator) -> Schema {
    let values = [vec![""], names::<T>()].concat();
    json_schema!({"type": "string", "enum": values})
}

fn names<T: Choice>() -> Vec<&'static str> {
    T::ALL.iter().map(|(name, _)| *name).collect()
}

fn ids(list: &str) -> Result<Option<BTreeSet<NodeId>>, OperationError> {
    match list.split(',').map(read_id::<NodeId>).collect::<Result<BTreeSet<_>, _>>() {
        _ if list.is_empty() => Ok(None),
        Ok(ids) if list.split(',').count() <= MAX_IDS => Ok(Some(ids)),
        _ => Err(invalid_param("ids", &format!("at most {MAX_IDS} node IDs, separated by commas"), list)),
    }
}

/// Returns the user that the filter selects, if there is one. A member doesn't learn about others.
fn users_named(inventory: &Inventory, name: &str) -> Result<Vec<UserId>, OperationError> {
    if name == tagged_devices().name {
        return Ok(vec![UserId::TAGGED_DEVICES]);
    }
    match inventory.view.find_user_among(name, &|user| inventory.member.is_none_or(|member| user.id == member)) {
        Ok(user) => Ok(vec![user.id]),
        Err(UserLookupError::Unknown(_)) => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}
