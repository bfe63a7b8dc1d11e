//! Changes services, and approves or rejects their hosts.

use crate::auth::Principal;
use crate::error::{OperationError, unexpected};
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_policy::PolicyView;
use quorumscale_state::{
    Command, Done, HostDecision, NodeId, Service, ServiceConflict, ServiceEdit, ServiceError, ServiceName,
    ServicePrecondition, ServiceSpec, State as View, Tag,
};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// The definition that a request gives a service.
#[derive(Clone)]
pub struct Definition {
    /// The name in the request's body. A name that differs from the service's renames it.
    pub name: Option<ServiceName>,
    /// The requested addresses. For other families, the service keeps its address or gets a free one.
    pub addresses: Vec<IpAddr>,
    pub spec: ServiceSpec,
}

/// Whether a write creates a service or changes an existing one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Create,
    Update,
    CreateOrUpdate,
}

/// Creates or changes a service. `define` derives the new definition from the current one, and is called again if the
/// service changes before the write is applied.
pub async fn put(
    options: &Options,
    ctx: WriteContext,
    principal: &Principal,
    name: &ServiceName,
    mode: Mode,
    define: &(dyn Fn(&ServiceSpec) -> Result<Definition, OperationError> + Sync),
) -> Result<Box<Service>, OperationError> {
    let action = match mode {
        Mode::Create => "creating service",
        Mode::Update => "updating service",
        Mode::CreateOrUpdate => "saving service",
    };
    let blank = ServiceSpec::default();
    let decide = |view: &Arc<View>| -> Result<Command, OperationError> {
        // A retry must produce the same command, even if the service has since been renamed, changed or deleted.
        let current = match ctx.idempotency_key.as_ref().and_then(|key| view.remembered_outcome(key)) {
            Some(Done::Service(first)) => Some(&**first),
            _ if mode == Mode::Update => Some(find(view, name)?),
            _ => view.service(name).map(|service| &**service),
        };
        let before = current.map_or(&blank, |service| &service.spec);
        let Definition { name: rename_to, addresses, spec } = define(before)?;
        check_added_tags(principal, &options.policies.in_force(view), before, &spec)?;
        spec.validate().map_err(invalid)?;
        let expect = match mode {
            Mode::Create => ServicePrecondition::Absent,
            Mode::Update | Mode::CreateOrUpdate => {
                ServicePrecondition::Version(current.map_or(0, |service| service.version))
            }
        };
        let rename_to = rename_to.filter(|new| new != name);
        let edit = ServiceEdit::Put { name: name.clone(), rename_to, addresses, spec: Box::new(spec), expect };
        Ok(Command::EditServices { edit })
    };
    match options.cluster.write_optimistic(&ctx, decide).await?.map_err(|error| OperationError::write(action, error))? {
        Done::Service(service) => Ok(service),
        other => Err(unexpected(action, &other)),
    }
}

/// Checks the tags that a write adds, because a tag selects the service in grants and `autoApprovers`. Existing tags are
/// exempt: the operators of several Kubernetes clusters share a service, and each sends back the others' tags.
fn check_added_tags(
    principal: &Principal,
    policy: &PolicyView,
    before: &ServiceSpec,
    after: &ServiceSpec,
) -> Result<(), OperationError> {
    let added: BTreeSet<Tag> = after.tags.iter().filter(|tag| !before.tags.contains(tag)).cloned().collect();
    if let Some(tag) = added.iter().find(|tag| !policy.defines_tag(tag)) {
        return Err(OperationError::conflict(format!("tag {tag} is not defined in the policy: add it to tagOwners")));
    }
    match principal.grant() {
        Some(_) => principal.check_tag_assignment(policy, &added),
        // Every role that can manage services can also change the policy.
        None => Ok(()),
    }
}

/// Deletes a service, even if nodes still advertise it.
pub async fn delete(options: &Options, ctx: WriteContext, name: ServiceName) -> Result<(), OperationError> {
    let edit = ServiceEdit::Delete { name, expect: ServicePrecondition::Any };
    write(options, ctx, "deleting service", Command::EditServices { edit }).await.map(drop)
}

/// Spreads a service's clients over its hosts.
pub async fn rebalance(options: &Options, ctx: WriteContext, name: ServiceName) -> Result<(), OperationError> {
    write(options, ctx, "rebalancing service", Command::EditServices { edit: ServiceEdit::Rebalance { name } })
        .await
        .map(drop)
}

/// Records an admin's decision about a host.
pub async fn decide_host(
    options: &Options,
    ctx: WriteContext,
    name: ServiceName,
    node: NodeId,
    decision: HostDecision,
) -> Result<(), OperationError> {
    let action = match decision {
        HostDecision::Approve => "approving host",
        HostDecision::Reject => "rejecting host",
        HostDecision::Reset => "resetting host",
    };
    let command = Command::EditServices { edit: ServiceEdit::DecideHost { name, node, decision } };
    let written = options.cluster.submit(ctx, command).await;
    written.map(drop).map_err(|error| OperationError::write_node(action, node, error))
}

/// Returns a service, or 404.
pub fn find<'v>(view: &'v View, name: &ServiceName) -> Result<&'v Service, OperationError> {
    let not_found = || OperationError::not_found(ServiceConflict::NotFound(name.clone()).to_string());
    view.service(name).map(|service| &**service).ok_or_else(not_found)
}

/// Converts an invalid value to an error.
pub fn invalid(error: ServiceError) -> OperationError {
    OperationError::bad_request(error.to_string())
}

/// Parses tags, keeping their order and dropping duplicates.
pub fn parse_tags(texts: &[String]) -> Result<Vec<Tag>, OperationError> {
    let mut seen = BTreeSet::new();
    texts.iter().filter(|text| seen.insert(*text)).map(|text| crate::formats::tag(text)).collect()
}
