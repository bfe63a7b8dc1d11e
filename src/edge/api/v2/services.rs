//! The operations on services. Tailscale documents them under `services`, but its clients use `vip-services`.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::{self, read_id};
use quorumscale_admin::services::{self, Definition, Mode, invalid, parse_tags};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{
    HostApproval, HostDecision, MAX_SERVICE_PORTS, NodeId, Service, ServiceName, ServiceSpec, State as View,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Declares the operations under one path, with `$noun` in their IDs.
macro_rules! operations_under {
    ($segment:literal, $noun:literal) => {{
        const ALL: &str = concat!("/tailnet/{tailnet}/", $segment);
        const ONE: &str = concat!("/tailnet/{tailnet}/", $segment, "/{serviceName}");
        const HOSTS: &str = concat!("/tailnet/{tailnet}/", $segment, "/{serviceName}/devices");
        const APPROVAL: &str = concat!("/tailnet/{tailnet}/", $segment, "/{serviceName}/device/{id}/approved");
        [
            Operation::get(ALL, concat!("list", $noun, "s"), "Lists services", list),
            Operation::get(ONE, concat!("get", $noun), "Shows a service", show),
            Operation::put(ONE, concat!("update", $noun), "Creates or replaces a service", put)
                .audits(&["service.create", "service.update", "service.rename"])
                .description(
                    "Absent fields are cleared, except for `name` and `addrs`. An OAuth token can add only its own \
                     tags and the tags that they own.",
                ),
            Operation::delete(ONE, concat!("delete", $noun), "Deletes a service", destroy).audits(&["service.delete"]),
            Operation::get(HOSTS, concat!("list", $noun, "Hosts"), "Lists a service's hosts", hosts)
                .description("An OAuth token also needs the scope `devices:core:read`."),
            Operation::get(APPROVAL, concat!("get", $noun, "DeviceApproval"), "Shows a host's approval", approval)
                .description("An OAuth token also needs the scope `devices:core:read`."),
            Operation::post(APPROVAL, concat!("update", $noun, "DeviceApproval"), "Approves or rejects a host", decide)
                .audits(&["service.approve", "service.reject"])
                .description(
                    "A rejection overrides `autoApprovers`. An OAuth token also needs the scope `devices:core`.",
                ),
        ]
    }};
}

/// Returns the operations on services.
pub fn operations() -> Vec<Operation> {
    let spellings = [operations_under!("services", "Service"), operations_under!("vip-services", "VipService")];
    spellings.into_iter().flatten().collect()
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct VipServiceList {
    vip_services: Vec<VipService>,
}

/// A name with its own addresses, served by one or more tagged devices.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct VipService {
    name: String,
    display_name: String,
    /// The addresses, IPv4 first.
    addrs: Vec<String>,
    comment: String,
    annotations: BTreeMap<String, String>,
    ports: Vec<String>,
    tags: Vec<String>,
}

impl VipService {
    fn of(service: &Service) -> Self {
        let Service { name, spec, .. } = service;
        Self {
            name: name.to_string(),
            display_name: spec.display_name.clone(),
            addrs: service.addresses().map(|address| address.to_string()).collect(),
            comment: spec.comment.clone(),
            annotations: spec.annotations.clone(),
            ports: spec.ports.to_strings(),
            tags: spec.tags.iter().map(ToString::to_string).collect(),
        }
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct ServiceRequest {
    /// A name that differs from the one in the path renames an existing service.
    #[schemars(with = "formats::ServiceName")]
    name: Option<String>,
    /// The name that clients show in their menus.
    #[schemars(with = "formats::ServiceDisplayName")]
    display_name: String,
    /// At most one IPv4 and one IPv6 address. Otherwise, the service keeps its address or gets a free one.
    addrs: Vec<String>,
    #[schemars(with = "formats::ServiceComment")]
    comment: String,
    /// Data for other tools, which is returned unchanged.
    #[schemars(extend("maxProperties" = ServiceSpec::MAX_ANNOTATIONS))]
    annotations: BTreeMap<String, String>,
    /// The ports that a host must serve, or only `do-not-validate`.
    #[schemars(with = "Vec<formats::ServicePort>", length(max = MAX_SERVICE_PORTS))]
    ports: Vec<String>,
    #[schemars(with = "Vec<formats::Tag>")]
    tags: Vec<String>,
}

impl TryFrom<ServiceRequest> for Definition {
    type Error = OperationError;

    fn try_from(request: ServiceRequest) -> Result<Self, OperationError> {
        let ServiceRequest { name, display_name, addrs, comment, annotations, ports, tags } = request;
        let parse_address = |text: &String| {
            text.parse()
                .map_err(|_| OperationError::bad_request(format!("{text:?} is not an IP address, such as 100.64.0.7")))
        };
        let ports = ports.try_into().map_err(invalid)?;
        let tags = parse_tags(&tags)?;
        Ok(Self {
            name: name.map(|name| name.parse()).transpose().map_err(invalid)?,
            addresses: addrs.iter().map(parse_address).collect::<Result<_, _>>()?,
            spec: ServiceSpec { ports, tags, comment, display_name, annotations },
        })
    }
}

async fn list(ReadState(view): ReadState) -> Json<VipServiceList> {
    Json(VipServiceList { vip_services: view.services().map(|service| VipService::of(service)).collect() })
}

async fn show(
    Path((_, name)): Path<(String, String)>,
    ReadState(view): ReadState,
) -> Result<Json<VipService>, OperationError> {
    Ok(Json(VipService::of(services::find(&view, &existing_name(&name)?)?)))
}

async fn put(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Path((_, name)): Path<(String, String)>,
    Body(request): Body<ServiceRequest>,
) -> Result<Json<VipService>, OperationError> {
    let name: ServiceName = name.parse().map_err(invalid)?;
    let definition = Definition::try_from(request)?;
    let service =
        services::put(&options, ctx, &principal, &name, Mode::CreateOrUpdate, &|_| Ok(definition.clone())).await?;
    Ok(Json(VipService::of(&service)))
}

async fn destroy(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path((_, name)): Path<(String, String)>,
) -> Result<Json<Empty>, OperationError> {
    services::delete(&options, ctx, existing_name(&name)?).await?;
    Ok(Json(Empty {}))
}

#[derive(JsonSchema, Serialize)]
struct ServiceHostList {
    hosts: Vec<ServiceHostInfo>,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct ServiceHostInfo {
    #[serde(rename = "stableNodeID")]
    stable_node_id: String,
    /// The same as `stableNodeID`.
    node_id: String,
    /// `not-approved`, `approved:auto` or `approved:manual`.
    approval_level: &'static str,
    /// `ready`, `draining`, `missing-ports` or `not-advertised`.
    configured: &'static str,
}

async fn hosts(
    principal: Principal,
    Path((_, name)): Path<(String, String)>,
    ReadState(view): ReadState,
) -> Result<Json<ServiceHostList>, OperationError> {
    require_device_scope(&principal, Permission::ReadNodes)?;
    let service = services::find(&view, &existing_name(&name)?)?;
    let hosts = view.service_host_statuses(service).into_iter().map(|host| ServiceHostInfo {
        stable_node_id: host.node.to_string(),
        node_id: host.node.to_string(),
        approval_level: match host.approval {
            None | Some(HostApproval::Rejected) => "not-approved",
            Some(HostApproval::Auto) => "approved:auto",
            Some(HostApproval::Manual) => "approved:manual",
        },
        configured: match view.advertised_service(host.node, &service.name) {
            None => "not-advertised",
            Some(advertised) if !advertised.active => "draining",
            Some(advertised) if service.spec.ports.missing_from(&advertised.ports).next().is_some() => "missing-ports",
            Some(_) => "ready",
        },
    });
    Ok(Json(ServiceHostList { hosts: hosts.collect() }))
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct VipServiceApproval {
    approved: bool,
    /// Whether the approval comes from the policy's `autoApprovers`.
    auto_approved: bool,
}

#[derive(Deserialize, JsonSchema)]
struct Decision {
    /// Whether the device may host the service.
    approved: bool,
}

async fn approval(
    principal: Principal,
    Path((_, name, id)): Path<(String, String, String)>,
    ReadState(view): ReadState,
) -> Result<Json<VipServiceApproval>, OperationError> {
    require_device_scope(&principal, Permission::ReadNodes)?;
    let service = services::find(&view, &existing_name(&name)?)?;
    let approval = view.host_approval(&service.name, existing_device(&view, &id)?);
    Ok(Json(VipServiceApproval {
        approved: approval.is_some_and(HostApproval::is_approved),
        auto_approved: approval == Some(HostApproval::Auto),
    }))
}

async fn decide(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Path((_, name, id)): Path<(String, String, String)>,
    Body(Decision { approved }): Body<Decision>,
) -> Result<Json<VipServiceApproval>, OperationError> {
    require_device_scope(&principal, Permission::ManageNodes)?;
    let node = read_id(&id).map_err(|_| device_not_found(&id))?;
    let decision = if approved { HostDecision::Approve } else { HostDecision::Reject };
    services::decide_host(&options, ctx, existing_name(&name)?, node, decision).await?;
    Ok(Json(VipServiceApproval { approved, auto_approved: false }))
}

/// Checks that a token has a `devices:core` scope as well, as Tailscale does. Roles need only the operation's permission.
fn require_device_scope(principal: &Principal, permission: Permission) -> Result<(), OperationError> {
    if principal.grant().is_some() { principal.require(&[permission]) } else { Ok(()) }
}

/// Parses the name of a service that must exist. An invalid name is 404, because with any other status the Kubernetes
/// operator could never delete the resource that has the name.
fn existing_name(text: &str) -> Result<ServiceName, OperationError> {
    text.parse::<ServiceName>().map_err(|error| OperationError::not_found("service not found").because(error))
}

fn existing_device(view: &View, id: &str) -> Result<NodeId, OperationError> {
    read_id(id).ok().filter(|id| view.node(*id).is_some()).ok_or_else(|| device_not_found(id))
}

fn device_not_found(id: &str) -> OperationError {
    OperationError::not_found(format!("device not found: no device has the ID {id:?}"))
}
