//! Selects the nodes that match a request's filters.

use super::inventory::Inventory;
use super::order;
use super::types::{MachineList, MachineProperty, MachineSort, MachineStatus};
use crate::nodes::listing::{MAX_TEXT, Page, number, text};
use crate::nodes::search::Search;
use crate::rest::formats;
use crate::rest::problem::ApiError;
use crate::rest::request::{invalid_param, read_id};
use quorumscale_state::{Node, NodeId, Owner, State as View, UserId, tagged_devices};
use schemars::JsonSchema;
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
    /// Filters by the owner's name. `tagged-devices` selects tagged nodes.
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
    #[schemars(schema_with = "MachineStatus::schema")]
    status: String,
    /// Filters by property. `exit-node` and `subnets` include routes that are not approved.
    #[schemars(schema_with = "MachineProperty::schema")]
    property: String,
    /// Returns only nodes with a higher ID. With `sort=id`, this pages through a changing tailnet without gaps.
    #[schemars(with = "formats::IdOrEmpty")]
    after: String,
    /// The sort order. The default is `name`, which also breaks ties.
    #[schemars(schema_with = "MachineSort::schema")]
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
    pub fn run(&self, inventory: &Inventory) -> Result<MachineList, ApiError> {
        let page = Page::parse(&self.offset, &self.limit, MAX_LIMIT)?;
        let sort = MachineSort::parse(&self.sort)?.unwrap_or(MachineSort::Name);
        let mut filter = Filter::parse(self, inventory.view)?;
        let matching: Vec<&Node> = match text("name", &self.name)? {
            Some(name) => inventory.find(name).into_iter().filter(|node| filter.matches(inventory, node)).collect(),
            None => inventory.nodes().filter(|node| filter.matches(inventory, node)).collect(),
        };
        let shown = order::page(inventory, &matching, sort, self.descending, page.within(matching.len()));
        Ok(MachineList {
            machines: shown.into_iter().map(|node| inventory.render(node)).collect(),
            total: matching.len(),
            unfiltered: inventory.count(),
        })
    }
}

struct Filter<'q> {
    after: Option<NodeId>,
    ids: Option<BTreeSet<NodeId>>,
    /// The users with the requested name, which is not unique.
    named_users: Option<Vec<UserId>>,
    user: Option<UserId>,
    /// The tag without its prefix.
    tag: Option<&'q str>,
    os: Option<&'q str>,
    status: Option<MachineStatus>,
    property: Option<MachineProperty>,
    search: Search,
}

impl<'q> Filter<'q> {
    fn parse(query: &'q MachineQuery, view: &View) -> Result<Self, ApiError> {
        Ok(Self {
            after: number("after", &query.after)?,
            ids: ids(&query.ids)?,
            named_users: text("user", &query.user)?.map(|name| users_named(view, name)),
            user: number("userId", &query.user_id)?,
            tag: text("tag", &query.tag)?.map(without_prefix),
            os: text("os", &query.os)?,
            status: MachineStatus::parse(&query.status)?,
            property: MachineProperty::parse(&query.property)?,
            search: Search::parse(&query.search)?,
        })
    }

    fn matches(&mut self, inventory: &Inventory, node: &Node) -> bool {
        let (user, tags) = match &node.owner {
            Owner::User(user) => (*user, None),
            Owner::Tags(tags) => (UserId::TAGGED_DEVICES, Some(tags)),
        };
        self.after.is_none_or(|after| node.id > after)
            && self.ids.as_ref().is_none_or(|ids| ids.contains(&node.id))
            && self.named_users.as_ref().is_none_or(|users| users.contains(&user))
            && self.user.is_none_or(|wanted| wanted == user)
            && self.tag.is_none_or(|name| tags.into_iter().flatten().any(|tag| without_prefix(tag.as_str()) == name))
            && self.os.is_none_or(|os| os.eq_ignore_ascii_case(&node.hostinfo.os))
            && self.status.is_none_or(|status| inventory.has_status(node, status))
            && self.property.is_none_or(|property| inventory.has_property(node, property))
            && self.search.matches(inventory.view, node)
    }
}

fn ids(list: &str) -> Result<Option<BTreeSet<NodeId>>, ApiError> {
    match list.split(',').map(read_id::<NodeId>).collect::<Result<BTreeSet<_>, _>>() {
        _ if list.is_empty() => Ok(None),
        Ok(ids) if list.split(',').count() <= MAX_IDS => Ok(Some(ids)),
        _ => Err(invalid_param("ids", &format!("at most {MAX_IDS} node IDs, separated by commas"), list)),
    }
}

fn users_named(view: &View, name: &str) -> Vec<UserId> {
    if name == tagged_devices().name {
        return vec![UserId::TAGGED_DEVICES];
    }
    view.users().filter(|user| user.name == name).map(|user| user.id).collect()
}

fn without_prefix(tag: &str) -> &str {
    tag.strip_prefix("tag:").unwrap_or(tag)
}
