//! Counts and lists the requests that a caller may see.

use super::types::{InboxItem, InboxKind};
use crate::nodes::pending;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_state::{NodeId, Owner, PendingLogin, SshCheck, State, Time, Unapproved, UserId};

/// The requests with one status, as one caller sees them.
pub struct Requests<'a> {
    view: &'a State,
    principal: &'a Principal,
    status: Unapproved,
    now: Time,
}

impl<'a> Requests<'a> {
    pub fn new(view: &'a State, principal: &'a Principal, status: Unapproved) -> Self {
        Self { view, principal, status, now: Time::cluster_now().max(view.clock()) }
    }

    /// Counts the requests of all kinds.
    pub fn total(&self) -> usize {
        InboxKind::ALL.into_iter().map(|kind| self.count(kind)).sum()
    }

    /// Counts the requests of one kind.
    pub fn count(&self, kind: InboxKind) -> usize {
        let Self { view, status, now, .. } = *self;
        match (kind, self.principal.member()) {
            _ if !self.includes(kind) => 0,
            (InboxKind::Login, _) => view.pending_logins(now).count(),
            (InboxKind::Ssh, _) => view.pending_ssh_checks(now).count(),
            (InboxKind::Device, Some(member)) => self.devices_of(member).count(),
            (InboxKind::Device, None) => view.unapproved_devices(status).len(),
            (InboxKind::Route, _) => view.unapproved_subnets(status).len(),
            (InboxKind::ExitNode, _) => view.unapproved_exit_nodes(status).len(),
            (InboxKind::ServiceHost, _) => view.unapproved_host_count(status),
        }
    }

    /// Returns up to `take` requests of one kind, after the first `skip`.
    pub fn page(&self, kind: InboxKind, skip: usize, take: usize) -> Vec<InboxItem> {
        let Self { view, status, now, .. } = *self;
        let item = |node| node_item(view, kind, node);
        match (kind, self.principal.member()) {
            _ if take == 0 || !self.includes(kind) => Vec::new(),
            (InboxKind::Login, _) => {
                let mut logins: Vec<_> = view.pending_logins(now).collect();
                logins.sort_by_key(|login| login.created);
                logins.into_iter().skip(skip).take(take).map(|login| login_item(view, login)).collect()
            }
            (InboxKind::Ssh, _) => {
                let mut checks: Vec<_> = view.pending_ssh_checks(now).collect();
                checks.sort_by_key(|check| check.created);
                checks.into_iter().skip(skip).take(take).map(|check| ssh_item(view, check)).collect()
            }
            (InboxKind::Device, Some(member)) => self.devices_of(member).skip(skip).take(take).map(item).collect(),
            (InboxKind::Device, None) => {
                view.unapproved_devices(status).iter().skip(skip).take(take).copied().map(item).collect()
            }
            (InboxKind::Route, _) => {
                let routes = view.unapproved_subnets(status).iter().skip(skip).take(take);
                routes.map(|(node, route)| InboxItem { route: route.to_string(), ..item(*node) }).collect()
            }
            (InboxKind::ExitNode, _) => {
                let nodes = view.unapproved_exit_nodes(status).iter().skip(skip).take(take);
                nodes.map(|node| InboxItem { route: "0.0.0.0/0".into(), ..item(*node) }).collect()
            }
            (InboxKind::ServiceHost, _) => {
                let hosts = view.unapproved_hosts(status).skip(skip).take(take);
                hosts.map(|(name, node)| host_item(view, name, node)).collect()
            }
        }
    }

    fn includes(&self, kind: InboxKind) -> bool {
        match kind {
            // An auth ID is enough to open a login page, and a rejected login cannot be approved later.
            InboxKind::Login | InboxKind::Ssh => {
                self.principal.has(Permission::Administer) && self.status == Unapproved::Pending
            }
            InboxKind::Device => self.principal.has(Permission::ReadNodes),
            InboxKind::Route | InboxKind::ExitNode => self.principal.has(Permission::ReadRoutes),
            InboxKind::ServiceHost => self.principal.has(Permission::ReadServices),
        }
    }

    fn devices_of(&self, user: UserId) -> impl Iterator<Item = NodeId> {
        let unapproved = self.view.unapproved_devices(self.status);
        self.view.nodes_of_user(user).map(|node| node.id).filter(move |id| unapproved.contains(id))
    }
}

fn node_item(view: &State, kind: InboxKind, id: NodeId) -> InboxItem {
    let item = InboxItem { kind, node_id: id.to_string(), ..InboxItem::default() };
    let Some(node) = view.node(id) else { return item };
    let (owner, tags) = match &node.owner {
        Owner::User(user) => (view.user(*user).map(|user| user.name.clone()).unwrap_or_default(), Vec::new()),
        Owner::Tags(tags) => (String::new(), tags.iter().map(ToString::to_string).collect()),
    };
    let created_at = (kind == InboxKind::Device).then(|| node.created.to_string());
    InboxItem { created_at, name: node.given_name.clone(), os: node.hostinfo.os.clone(), owner, tags, ..item }
}

fn host_item(view: &State, service: &str, node: NodeId) -> InboxItem {
    let ports = view.advertised_service(node, service).into_iter().flat_map(|advertised| &advertised.ports);
    let ports = ports.map(ToString::to_string).collect();
    InboxItem { ports, service: service.into(), ..node_item(view, InboxKind::ServiceHost, node) }
}

/// Describes a login. If its machine already has a node, the item names that node's owner.
fn login_item(view: &State, login: &PendingLogin) -> InboxItem {
    let known = pending::node_of_login(view, login).map(|node| node_item(view, InboxKind::Login, node.id));
    let (known, requested) = (known.unwrap_or_default(), &login.hostinfo.request_tags);
    InboxItem {
        auth: Some(pending::render_login(login)),
        created_at: Some(login.created.to_string()),
        kind: InboxKind::Login,
        name: login.hostinfo.hostname.clone(),
        os: login.hostinfo.os.clone(),
        tags: if requested.is_empty() { known.tags.clone() } else { requested.clone() },
        ..known
    }
}

fn ssh_item(view: &State, check: &SshCheck) -> InboxItem {
    InboxItem {
        auth: Some(pending::render_check(view, check)),
        created_at: Some(check.created.to_string()),
        ..node_item(view, InboxKind::Ssh, check.source)
    }
}
