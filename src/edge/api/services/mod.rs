//! Services in `/api/v1`, which the CLI and the console use.
//!
//! | Module | Contents |
//! |---|---|
//! | `types` | the JSON objects |
//! | `render` | a service's status, and the reason that a host has no clients |
//! | `setup` | the `tailscale serve` commands and the grant that put a service to use |

mod render;
mod setup;
pub mod types;

use crate::Options;
use crate::nodes::node_id;
use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::services::{self, Definition, Mode, invalid, parse_tags};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{HostDecision, MAX_SERVICE_PORTS, ServiceName, ServicePorts, ServiceSpec};
use render::Renderer;
use schemars::JsonSchema;
use serde::Deserialize;
use std::net::IpAddr;
use std::sync::Arc;
use types::{Service, ServiceList};

/// Returns the operations on services.
pub fn operations() -> Vec<Operation> {
    const ONE: &str = "/services/{service}";
    vec![
        operation!(V1::listServices, get, "/services", "Lists services and their hosts", list),
        operation!(V1::createService, post, "/services", "Creates a service", create).audits(&["service.create"]),
        operation!(V1::getService, get, ONE, "Shows a service and its hosts", show),
        operation!(V1::updateService, patch, ONE, "Changes a service", update)
            .audits(&["service.update", "service.rename"])
            .description("Absent and null fields are unchanged."),
        operation!(V1::deleteService, delete, ONE, "Deletes a service", destroy).audits(&["service.delete"]),
        operation!(
            V1::rebalanceService,
            post,
            "/services/{service}/rebalance",
            "Spreads clients over hosts",
            rebalance
        )
        .audits(&["service.rebalance"])
        .description("Clients that move to another host lose their open connections to the service."),
        operation!(
            V1::approveServiceHost,
            post,
            "/services/{service}/hosts/{nodeId}/approve",
            "Approves a host",
            approve
        )
        .audits(&["service.approve"])
        .description("A tagged node can be approved before it advertises the service."),
        operation!(V1::rejectServiceHost, post, "/services/{service}/hosts/{nodeId}/reject", "Rejects a host", reject)
            .audits(&["service.reject"])
            .description("Revokes any approval, and overrides `autoApprovers`."),
        operation!(
            V1::resetServiceHost,
            post,
            "/services/{service}/hosts/{nodeId}/reset",
            "Removes an admin's approval or rejection, so that `autoApprovers` applies again",
            reset,
        )
        .audits(&["service.reset"]),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Filter {
    /// Returns only services that have a host waiting for approval.
    pending: bool,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Fields {
    /// The name, with or without `svc:`. In an update, a different name renames the service.
    #[schemars(with = "formats::ServiceNameOrLabel")]
    name: Option<String>,
    /// The ports that a host must serve. A number without a protocol is a TCP port.
    #[schemars(with = "Vec<formats::ServicePort>", length(max = MAX_SERVICE_PORTS))]
    ports: Option<Vec<String>>,
    /// Tags that select the service in grants and `autoApprovers`. The policy must define them.
    #[schemars(with = "Vec<formats::Tag>")]
    tags: Option<Vec<String>>,
    #[schemars(with = "formats::ServiceComment")]
    comment: Option<String>,
    /// The name that clients show in their menus.
    #[schemars(with = "formats::ServiceDisplayName")]
    display_name: Option<String>,
    /// An unused address in the tailnet's IPv4 range. By default, the server chooses one.
    #[schemars(with = "formats::Ipv4")]
    ipv4: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[schemars(extend("required" = ["name"]))]
struct NewService {
    #[serde(flatten)]
    fields: Fields,
}

impl Fields {
    /// Returns the definition that results from applying these fields to `spec`.
    pub(crate) fn applied_to(&self, mut spec: ServiceSpec) -> Result<Definition, OperationError> {
        if let Some(ports) = &self.ports {
            spec.ports = parse_ports(ports)?;
        }
        if let Some(tags) = &self.tags {
            spec.tags = parse_tags(tags)?;
        }
        spec.comment = self.comment.clone().unwrap_or(spec.comment);
        spec.display_name = self.display_name.clone().unwrap_or(spec.display_name);
        let parse_address = |text: &String| {
            let invalid =
                |_| OperationError::bad_request(format!("{text:?} is not an IPv4 address, such as 100.64.0.7"));
            text.parse().map(IpAddr::V4).map_err(invalid)
        };
        let addresses = self.ipv4.iter().map(parse_address).collect::<Result<_, _>>()?;
        Ok(Definition { name: self.name.as_deref().map(parse_name).transpose()?, addresses, spec })
    }
}

/// Parses a service's name. The prefix is optional.
pub(crate) fn parse_name(text: &str) -> Result<ServiceName, OperationError> {
    let text = quorumscale_util::typed::clean(text);
    let prefix = if text.starts_with(ServiceName::PREFIX) { "" } else { ServiceName::PREFIX };
    format!("{prefix}{text}").parse().map_err(invalid)
}

/// Parses ports. A number without a protocol would require UDP as well, which `tailscale serve` cannot provide for a
/// single port, so it is read as a TCP port.
fn parse_ports(texts: &[String]) -> Result<ServicePorts, OperationError> {
    let with_protocol = |text: &String| {
        if text.starts_with(|c: char| c.is_ascii_digit()) { format!("tcp:{text}") } else { text.clone() }
    };
    texts.iter().map(with_protocol).collect::<Vec<_>>().try_into().map_err(invalid)
}

async fn list(
    renderer: Renderer,
    Query(Filter { pending }): Query<Filter>,
    ReadState(view): ReadState,
) -> Json<ServiceList> {
    Json(if pending { renderer.pending(&view) } else { renderer.all(&view) })
}

async fn show(
    renderer: Renderer,
    Path(name): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<Service>, OperationError> {
    Ok(Json(renderer.one(&view, services::find(&view, &parse_name(&name)?)?)))
}

async fn create(
    State(options): State<Arc<Options>>,
    renderer: Renderer,
    ctx: WriteContext,
    principal: Principal,
    Body(NewService { fields }): Body<NewService>,
) -> Result<Json<Service>, OperationError> {
    let name = parse_name(fields.name.as_deref().unwrap_or_default())?;
    let record =
        services::put(&options, ctx, &principal, &name, Mode::Create, &|_| fields.applied_to(ServiceSpec::default()))
            .await?;
    Ok(Json(renderer.one(&options.cluster.view(), &record)))
}

async fn update(
    State(options): State<Arc<Options>>,
    renderer: Renderer,
    ctx: WriteContext,
    principal: Principal,
    Path(name): Path<String>,
    Body(fields): Body<Fields>,
) -> Result<Json<Service>, OperationError> {
    let name = parse_name(&name)?;
    let record =
        services::put(&options, ctx, &principal, &name, Mode::Update, &|spec| fields.applied_to(spec.clone())).await?;
    Ok(Json(renderer.one(&options.cluster.view(), &record)))
}

async fn destroy(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(name): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    services::delete(&options, ctx, parse_name(&name)?).await?;
    Ok(Json(Empty {}))
}

async fn rebalance(
    State(options): State<Arc<Options>>,
    renderer: Renderer,
    ctx: WriteContext,
    Path(name): Path<String>,
    _: OptionalBody<Empty>,
) -> Result<Json<Service>, OperationError> {
    let name = parse_name(&name)?;
    services::rebalance(&options, ctx, name.clone()).await?;
    show_after_write(&options, &renderer, &name)
}

/// Declares a handler for each decision about a host.
macro_rules! decisions {
    ($($handler:ident $decision:ident)*) => {$(
        async fn $handler(
            State(options): State<Arc<Options>>,
            renderer: Renderer,
            ctx: WriteContext,
            Path((name, node)): Path<(String, String)>,
            _: OptionalBody<Empty>,
        ) -> Result<Json<Service>, OperationError> {
            let name = parse_name(&name)?;
            services::decide_host(&options, ctx, name.clone(), node_id(&node)?, HostDecision::$decision).await?;
            show_after_write(&options, &renderer, &name)
        }
    )*};
}

decisions! {
    approve Approve
    reject Reject
    reset Reset
}

fn show_after_write(
    options: &Options,
    renderer: &Renderer,
    name: &ServiceName,
) -> Result<Json<Service>, OperationError> {
    let view = options.cluster.view();
    Ok(Json(renderer.one(&view, services::find(&view, name)?)))
}
