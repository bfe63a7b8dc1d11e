//! Funnel, which publishes nodes' services on the internet.
//!
//! | Module | Contents |
//! |---|---|
//! | `checks` | the tailnet-wide requirements, and the fix for each |
//! | `domains` | custom domains |
//! | `ingress` | the state of each replica's ingress |
//! | `nodes` | the list of public nodes |
//! | `types` | the JSON objects |

pub mod checks;
mod domains;
mod ingress;
pub(crate) mod nodes;
pub mod types;

use crate::Options;
use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::Empty;
use axum::Extension;
use axum::extract::State;
use checks::LocalDns;
use quorumscale_admin::LocalSettings;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::funnel::{self, Setup};
use quorumscale_cluster::WriteContext;
use quorumscale_state::State as View;
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Arc;
use types::FunnelStatus;

/// The reason why hosted tailnets have no Funnel.
pub const ONLY_DEFAULT: &str = "Funnel is only available in the default tailnet, because each replica runs one ingress \
    node, which can be in only one tailnet: publish the service through your own reverse proxy";

/// Returns the operations on Funnel.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::getFunnel, get, "/funnel", "Shows whether Funnel is ready, and what is missing", show),
        operation!(V1::enableFunnel, post, "/funnel/enable", "Enables Funnel", enable)
            .audits(&["funnel.enable", "settings.set", "policy.set"])
            .description(
                "The optional fields set up the requirements first. If one of them is invalid, nothing is changed. \
                 The ingresses start in the background. Poll `GET /funnel` until they are ready.",
            )
            .errors(&[409]),
        operation!(V1::disableFunnel, post, "/funnel/disable", "Disables Funnel", disable)
            .audits(&["funnel.disable"])
            .description("Closes all connections from the internet. Nodes keep their Funnel configuration."),
        operation!(V1::listFunnelNodes, get, "/funnel/nodes", "Lists the nodes that run a Funnel", nodes::list),
        operation!(V1::listFunnelDomains, get, "/funnel/domains", "Lists and checks the custom domains", domains::list)
            .expensive(),
        operation!(V1::setFunnelDomain, put, "/funnel/domains/{domain}", "Forwards a domain to nodes", domains::set)
            .audits(&["funnel_domain.set"])
            .errors(&[409]),
        operation!(
            V1::deleteFunnelDomain,
            delete,
            "/funnel/domains/{domain}",
            "Stops forwarding a domain",
            domains::delete
        )
        .audits(&["funnel_domain.delete"]),
    ]
}

/// The status of Funnel after it was enabled.
#[derive(JsonSchema, Serialize)]
struct EnabledFunnel {
    #[serde(flatten)]
    status: FunnelStatus,
    /// Warnings, and the steps that remain outside the cluster, such as DNS records to create.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
}

async fn show(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    ReadState(view): ReadState,
) -> Json<FunnelStatus> {
    Json(status(&options, local.as_deref(), &view))
}

async fn enable(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    ctx: WriteContext,
    OptionalBody(setup): OptionalBody<Setup>,
) -> Result<Json<EnabledFunnel>, OperationError> {
    let notes = funnel::enable(&options, ctx, &setup).await?;
    Ok(Json(EnabledFunnel { status: status(&options, local.as_deref(), &options.cluster.view()), notes }))
}

async fn disable(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    ctx: WriteContext,
    _: OptionalBody<Empty>,
) -> Result<Json<FunnelStatus>, OperationError> {
    funnel::disable(&options, ctx).await?;
    Ok(Json(status(&options, local.as_deref(), &options.cluster.view())))
}

fn status(options: &Options, local: Option<&LocalSettings>, view: &View) -> FunnelStatus {
    let policy = options.policies.in_force(view);
    let published = policy.published(view).count();
    let dns = LocalDns {
        replica: options.cluster.id(),
        certificates: local.map(|local| local.dns.borrow().certificates.clone()).unwrap_or_default(),
        delegation_problem: local.and_then(|local| local.delegation_problem.borrow().clone()),
    };
    FunnelStatus {
        enabled: view.is_funnel_enabled(),
        enabled_at: view.funnel().map(|funnel| funnel.time.to_string()),
        enabled_by: view.funnel().map(|funnel| funnel.by.clone()),
        addresses: view.funnel_addresses().iter().map(ToString::to_string).collect(),
        published,
        checks: checks::all(view, &policy, &dns),
        ingresses: view
            .replicas()
            .filter(|replica| !view.is_witness(replica.id))
            .map(|replica| ingress::describe(view, replica.id))
            .collect(),
    }
}

/// Capitalizes an error message and adds a period. The name of a program or a setting keeps its spelling.
pub(crate) fn sentence(message: &str) -> String {
    let mut text = format!("{}.", message.trim_end_matches('.'));
    let first = message.split(' ').next().unwrap_or_default();
    if !first.is_empty() && first != "tailscaled" && first.bytes().all(|byte| byte.is_ascii_lowercase()) {
        text[..1].make_ascii_uppercase();
    }
    text
}
