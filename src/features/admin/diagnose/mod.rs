//! Finds out why one node cannot reach a destination, and which path its traffic takes.
//!
//! Only `probes` communicates with nodes. The other modules are pure functions of the state and the nodes' responses.
//!
//! | Module | Step |
//! |---|---|
//! | `question` | Parses the destination |
//! | `probes` | Asks clients for their settings and warnings, and the source to ping |
//! | `context` | Decides which nodes the caller may learn about |
//! | `destination` | Resolves the name, and selects the router or host as the source's client does |
//! | `checks`, `policy`, `route` | Check access, online status, settings, rules and routes |
//! | `path` | Interprets the pings |
//! | `plan` | Runs these steps, and derives the verdict |
//! | `app` | Replaces all of them if the destination is an application, whose visitors have no node |

mod app;
mod checks;
mod context;
mod destination;
mod guest;
mod path;
mod plan;
mod policy;
mod probes;
mod question;
mod route;
mod types;

pub use path::{PEER_RELAY_FIX, UDP_FIX};
pub use types::{
    DiagnosedEnd, DiagnosedPath, Diagnosis, Finding, FindingCode, FindingStatus, HopRole, PathKind, Reachability, Stage,
};

use crate::auth::Principal;
use crate::error::OperationError;
use crate::policy::workers::READS;
use crate::relays::region_name;
use crate::{LocalSettings, Options};
use context::Context;
use plan::Plan;
use question::{MAX_NAME, Question};
use quorumscale_limits::workers::Workers;
use quorumscale_state::{Node, Owner, State as View, UserId};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The limit for one replica. Each diagnosis holds a view of the state for up to 15 seconds.
const MAX_RUNNING: usize = 64;

#[derive(Deserialize, JsonSchema)]
pub struct DiagnosisRequest {
    /// The name, ID or address of the node that connects, or the name of a user who opens an application.
    source: String,
    /// A node, service or IP address with an optional port, such as `db:5432`. `USER@NODE` checks Tailscale SSH, and
    /// `app:NAME` an application.
    destination: String,
    /// `tcp` or `udp`. It requires a port, and the default is `tcp`.
    #[serde(default)]
    protocol: String,
}

impl DiagnosisRequest {
    /// Returns the destination if it is an application.
    pub fn app(&self) -> Option<quorumscale_state::apps::AppName> {
        quorumscale_policy::app_destination(&self.destination)
    }
}

pub async fn run(
    options: &Options,
    principal: &Principal,
    view: Arc<View>,
    local: Option<&LocalSettings>,
    request: DiagnosisRequest,
) -> Result<Diagnosis, OperationError> {
    static RUNNING: Workers = Workers::new("diagnoses", MAX_RUNNING, MAX_RUNNING);
    if let Some(name) = request.app() {
        return app::diagnose(&view, &options.policies.in_force(&view), principal.member(), &request.source, &name);
    }
    let question = Question::parse(&request.destination, &request.protocol)?;
    let member = principal.member();
    let source = find_source(&view, &request.source, member)?;
    if view.find_node(&question.host).is_some_and(|node| node.id == source.id) {
        let name = &source.given_name;
        return Err(OperationError::bad_request(format!(
            "{name} is both the source and the destination: name another node"
        )));
    }
    let _running = RUNNING.enter().await?;

    let relay_name = |region| region_name(&view, local, region);
    if let Some(diagnosis) = guest::diagnose(options, &view, &source, &question, member.is_some(), &relay_name).await {
        return Ok(diagnosis);
    }
    let cluster = &options.cluster;
    let (preferences, source_health) =
        tokio::join!(probes::preferences(cluster, &source), probes::health(cluster, Some(&source)));
    let has_magic_dns = local.is_none_or(|local| local.dns.borrow().magic_dns);
    let (policies, now, outdated) = (options.policies.clone(), cluster.now(), cluster.outdated_nodes());
    let plan = READS.run(options, view.clone(), move |view, budget| {
        let policy = &policies.in_force(view);
        let regional_routers = policies.regional_routers();
        let context =
            Context { view, policy, regional_routers, source, member, now, preferences, has_magic_dns, outdated };
        Plan::new(&context, &question, budget)
    });
    let plan = plan.await?;
    let (hop_health, pings) = tokio::join!(probes::health(cluster, plan.hop()), probes::ping(cluster, plan.pings()));
    Ok(plan.finish(source_health, hop_health, pings, &relay_name))
}

/// Finds the source. For a member, another user's node is no different from one that does not exist.
fn find_source(view: &View, name: &str, member: Option<UserId>) -> Result<Arc<Node>, OperationError> {
    if name.is_empty() || name.len() > MAX_NAME {
        return Err(OperationError::bad_request("the source must be the name, ID or address of a node"));
    }
    let node = view.find_node(name).filter(|node| member.is_none_or(|id| node.owner == Owner::User(id)));
    node.cloned().ok_or_else(|| {
        OperationError::not_found(match member {
            Some(_) => format!("none of your nodes has the name, ID or address {name:?}: choose one of your own"),
            None => format!("no node has the name, ID or address {name:?}. {}", destination::suggestion(view, name)),
        })
    })
}
