//! Makes a write conditional on the revision of a resource that its author read.
//!
//! A revision covers only the parts of a resource that an admin edits, so a node's reports or a stream's progress never
//! cause a conflict. It is derived from the records, and is not stored.

use crate::apply::Transaction;
#[allow(clippy::disallowed_types, reason = "deleted tailnets are in the default tailnet's trash")]
use crate::tailnets::AcrossTailnets;
use crate::{Conflict, NodeId, Outcome, SecretHash, State, UserId, funnel_domains};
use serde::{Deserialize, Serialize};

/// A resource that callers read, change and write back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Resource {
    Policy,
    Settings,
    /// A node's owner or tags, and its approved routes.
    Node(NodeId),
    Service(String),
    Webhook(u64),
    /// An OAuth client or a federated identity.
    Client(String),
    LogStream,
    FunnelDomains,
    Trash,
    /// A user's name and role, and whether an admin disabled them.
    User(UserId),
    DnsRecords,
    App(String),
}

/// The revision that the author of a write read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    pub resource: Resource,
    pub revision: String,
}

/// The revision of a resource that does not exist.
const ABSENT: &str = "0";

impl Resource {
    /// Returns the current revision.
    pub fn revision(&self, state: &State) -> String {
        let revision = match self {
            Self::Policy => state.policy().map(|policy| policy.version.to_string()),
            Self::Settings => Some(state.settings_version().to_string()),
            Self::Node(id) => state.node(*id).map(|node| digest(&(&node.owner, &node.approved_routes))),
            Self::Service(name) => state.service(name).map(|service| digest(&**service)),
            Self::Webhook(id) => state.webhook(*id).map(|webhook| digest(&(&webhook.subscriptions, webhook.modified))),
            Self::Client(id) => match state.tables.oauth_clients.get(id) {
                Some(client) => Some(digest(&(&client.scopes, &client.tags, &client.note))),
                None => state.tables.federated_identities.get(id).map(|identity| digest(&**identity)),
            },
            Self::LogStream => state.log_stream().map(|stream| digest(&stream.config)),
            Self::FunnelDomains => Some(digest(&Vec::from_iter(funnel_domains::all(state)))),
            Self::User(id) => state.user(*id).map(|user| digest(&(&user.name, user.access.role, user.suspended))),
            Self::App(name) => crate::apps::by_name(state, name).map(|app| digest(&(app.id, &app.spec))),
            Self::DnsRecords => Some(digest(&state.dns().records)),
            Self::Trash => {
                let items: Vec<_> = state.tables.trash.iter().map(|(key, item)| (*key, item.deleted)).collect();
                let tailnets: Vec<_> =
                    state.all_hosted().filter_map(|it| Some((it.tailnet_id(), it.purge_time()?))).collect();
                Some(digest(&(items, tailnets)))
            }
        };
        revision.unwrap_or_else(|| ABSENT.into())
    }

    /// Returns the refusal of a write that is based on another revision.
    pub fn conflict(&self) -> Conflict {
        Conflict::Changed(match self {
            Self::Policy => "the policy".into(),
            Self::Settings => "the settings".into(),
            Self::Node(id) => format!("node {id}"),
            Self::Service(name) => name.clone(),
            Self::Webhook(id) => format!("webhook {id}"),
            Self::Client(id) => format!("client {id}"),
            Self::LogStream => "the log stream".into(),
            Self::FunnelDomains => "the Funnel domains".into(),
            Self::Trash => "the trash".into(),
            Self::User(id) => format!("user {id}"),
            Self::App(name) => format!("the application {name}"),
            Self::DnsRecords => "the DNS records".into(),
        })
    }
}

fn digest(value: &impl Serialize) -> String {
    let json = serde_json::to_string(value).expect("records should serialize to JSON");
    hex::encode(&SecretHash::of(&json).0[..16])
}

/// Runs a command, and refuses it if it changes a revision other than the one that its author read.
///
/// A command that leaves the resource as it is passes, because one request can write several commands, and all of them
/// carry its revision.
pub(crate) fn guard(
    txn: &mut Transaction,
    seen: Option<&Seen>,
    run: impl FnOnce(&mut Transaction) -> Outcome,
) -> Outcome {
    let Some(Seen { resource, revision }) = seen else { return run(txn) };
    let before = resource.revision(txn);
    let done = run(txn)?;
    if before == *revision || before == resource.revision(txn) { Ok(done) } else { Err(resource.conflict().into()) }
}
