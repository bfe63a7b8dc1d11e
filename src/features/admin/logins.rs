//! Decides pending logins and SSH checks.

use crate::auth::{self, Myself, Permission, Principal, members};
use crate::error::{OperationError, unexpected};
use crate::{Options, write};
use ipnet::IpNet;
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::WriteError;
use quorumscale_operations::login::{Approval, Intent, Plan, adopt, owner_name, permit_takeover, renewal};
use quorumscale_state::people::accounts;
use quorumscale_state::{
    AuthId, Command, Done, LoginDecision, Node, NodeId, Owner, PendingLogin, Refused, RegisterMethod, SshCheck,
    State as View, UserId,
};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

/// The lifetime of a login created by `debug/node`. Real logins have the same lifetime.
const DEBUG_LOGIN_LIFETIME: Duration = Duration::from_secs(15 * 60);

const ACTION: &str = "registering node";

/// Registers the node of a pending login for a user. Also returns the [effect](Plan::effect) on a registered machine.
pub async fn register(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    user: &str,
    user_id: Option<UserId>,
    auth_id: AuthId,
) -> Result<(NodeId, Option<String>), OperationError> {
    // Without a tailnet in its system policy, a client's login starts in the default tailnet.
    if options.cluster.view().tailnet().is_some() {
        let view = options.cluster.linearizable().await?;
        if options.cluster.unassigned_login(&auth_id).is_some() {
            find_user(&view, principal, user, user_id)?;
            adopt(&options.cluster, &auth_id).await.map_err(|error| OperationError::write(ACTION, error))?;
        }
    }
    let seed = quorumscale_operations::secret::seed(&options.cluster, "registration", &ctx);
    let registrant = |view: &View| find_user(view, principal, user, user_id).ok();
    let permitted = permit_takeover(&options.cluster, &options.policies, &auth_id, registrant).await;
    permitted.map_err(|error| OperationError::write(ACTION, error))?;
    let mut effect = None;
    let decide = |view: &Arc<View>| {
        let user = find_user(view, principal, user, user_id)?;
        let login = view.login(&auth_id).ok_or_else(|| OperationError::refused(ACTION, &Refused::LoginNotFound))?;
        // Other members request tags through their identity provider's login.
        let may_use_cli = principal.member().is_none() || accounts::get(view, user).is_some();
        if !may_use_cli && !login.hostinfo.request_tags.is_empty() {
            return Err(members::tags_refused());
        }
        let intent = if principal.member().is_some() { Intent::Confirm } else { Intent::Assign };
        let refused = |refused: Refused| OperationError::refused(ACTION, &refused);
        let plan = Plan::new(&options.policies.in_force(view), view, login, user, intent).map_err(refused)?;
        if !may_use_cli && matches!(plan.owner, Owner::Tags(_)) {
            return Err(members::tags_refused());
        }
        effect = plan.effect(view);
        let method = if may_use_cli { RegisterMethod::Cli } else { RegisterMethod::Oidc };
        let approval = Approval { user, intent, method, seed, provider_expiry: None };
        approval.command(&options.policies, view, login).map_err(refused)
    };
    let node = registered(options.cluster.write_optimistic(&ctx, decide).await?)?;
    Ok((node, effect))
}

/// Approves the login of a registered machine, which keeps its user or tags. `node` is required if the result could be
/// a surprise: the machine has several nodes, or requests other tags.
pub async fn renew(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    auth_id: AuthId,
    node: Option<NodeId>,
) -> Result<NodeId, OperationError> {
    principal.require(&[Permission::ManageNodes])?;
    let decide = |view: &Arc<View>| {
        let login = view.login(&auth_id).cloned().or_else(|| options.cluster.unassigned_login(&auth_id));
        let login = login.ok_or_else(|| OperationError::refused(ACTION, &Refused::LoginNotFound))?;
        node_to_renew(view, &login, node).map(|node| renewal(view, &login, node))
    };
    registered(options.cluster.write_optimistic(&ctx, decide).await?)
}

fn node_to_renew<'v>(view: &'v View, login: &PendingLogin, id: Option<NodeId>) -> Result<&'v Node, OperationError> {
    let nodes = view.nodes_of_machine(&login.machine_key).filter(|node| id.is_none_or(|id| node.id == id));
    let nodes: Vec<&Node> = nodes.map(|node| &**node).collect();
    let describe = |node: &Node| format!("node {} ({}, {})", node.id, node.given_name, owner_name(view, &node.owner));
    let requested = &login.hostinfo.request_tags;
    let has_requested_tags = |node: &Node| match &node.owner {
        Owner::Tags(tags) => requested.iter().all(|text| tags.iter().any(|tag| tag.as_str() == text)),
        Owner::User(_) => requested.is_empty(),
    };
    let problem = match (nodes.as_slice(), id) {
        (&[node], _) if id.is_some() || has_requested_tags(node) => return Ok(node),
        (&[], Some(id)) => {
            format!("node {id} does not belong to the machine that is logging in: choose one of its nodes")
        }
        (&[], None) => "this machine is new: choose the user who will own it".to_owned(),
        (&[node], _) => format!(
            "{} requests {}: choose that node to keep it as it is, or a user who owns the requested tags",
            describe(node),
            requested.join(", ")
        ),
        (several, _) => {
            let all: Vec<_> = several.iter().copied().map(describe).collect();
            format!("this machine has {}: choose one of them, or a user", all.join(" and "))
        }
    };
    Err(OperationError::conflict(problem))
}

fn registered(result: Result<Done, WriteError>) -> Result<NodeId, OperationError> {
    match result {
        Ok(Done::Node(id)) => Ok(id),
        Ok(other) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(OperationError::write(ACTION, error)),
    }
}

/// Returns the user to register a node for. If there is both a name and an ID, they must agree.
fn find_user(view: &View, principal: &Principal, name: &str, id: Option<UserId>) -> Result<UserId, OperationError> {
    if let Some(member) = principal.member() {
        members::require_self(view, member, &id.unwrap_or(member).to_string())?;
        return members::require_self(view, member, name);
    }
    let reference = id.filter(|_| name.is_empty()).map_or_else(|| name.to_owned(), |id| format!("#{id}"));
    let user = view.find_user_among(&reference, &|user| id.is_none_or(|id| user.id == id));
    user.map(|user| user.id).map_err(|error| OperationError::user_lookup("looking up user", error))
}

/// Approves or rejects a pending SSH session or login.
pub async fn decide(
    options: &Options,
    ctx: WriteContext,
    auth_id: AuthId,
    approve: bool,
) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    if !approve && options.cluster.unassigned_login(&auth_id).is_some() {
        adopt(&options.cluster, &auth_id).await.map_err(|error| OperationError::write("rejecting login", error))?;
    }
    let command = match view.ssh_check(&auth_id) {
        Some(_) => Command::DecideSshCheck { auth_id: auth_id.clone(), approve, by: ctx.author() },
        None => Command::DecideLogin { auth_id: auth_id.clone(), approve },
    };
    match options.cluster.submit(ctx, command).await {
        Ok(_) => Ok(()),
        Err(WriteError::Refused(Refused::LoginNotFound | Refused::SshCheckNotFound)) => {
            Err(OperationError::not_found(format!("no pending auth session for auth_id {auth_id}")))
        }
        Err(error) => Err(OperationError::write(if approve { "approving login" } else { "rejecting login" }, error)),
    }
}

/// Approves the caller's own login or SSH check, whatever their role.
pub async fn approve_own(options: &Options, me: &Myself, ctx: WriteContext, id: &str) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    match find_own(&view, me, id)? {
        (_, Some(check)) if me.session.created < check.created => {
            Err(OperationError::conflict("sign in again to approve this SSH session"))
        }
        (id, Some(_)) => decide(options, ctx, id, true).await,
        (id, None) => register(options, &Principal::as_member(me), ctx, "", None, id).await.map(drop),
    }
}

/// Parses an ID, and returns its SSH check if that comes from one of the user's nodes.
pub fn find_own<'v>(
    view: &'v View,
    me: &Myself,
    id: &str,
) -> Result<(AuthId, Option<&'v Arc<SshCheck>>), OperationError> {
    if accounts::get(view, me.user.id).is_none() {
        return Err(OperationError::not_found("you have no built-in account: open the link that the client printed"));
    }
    let id = AuthId::from_pasted(id).map_err(|error| OperationError::bad_request("invalid auth id").because(error))?;
    let is_own =
        |check: &&Arc<SshCheck>| view.node(check.source).is_some_and(|node| node.owner == Owner::User(me.user.id));
    let check = view.ssh_check(&id).filter(is_own);
    Ok((id, check))
}

/// Creates a pending login with throwaway keys, for testing.
pub async fn start_fake(
    options: &Options,
    ctx: WriteContext,
    id: AuthId,
    name: String,
    announced: BTreeSet<IpNet>,
) -> Result<PendingLogin, OperationError> {
    let (key, now) = (id.to_string(), auth::now(&options.cluster, &options.cluster.view()));
    let login = PendingLogin {
        id,
        machine_key: MachineKey(options.cluster.derive("debug/node", format!("machine {key}").as_bytes())),
        node_key: NodeKey(options.cluster.derive("debug/node", format!("node {key}").as_bytes())),
        hostinfo: Hostinfo {
            json: serde_json::json!({"Hostname": name, "OS": "TestOS", "RoutableIPs": announced}).to_string(),
            hostname: name,
            os: "TestOS".into(),
            routable_ips: announced.into_iter().collect(),
            ..Hostinfo::default()
        },
        cap_ver: CapVer::MIN,
        expiry: None,
        source: IpAddr::V4(Ipv4Addr::LOCALHOST),
        created: now,
        deadline: now + DEBUG_LOGIN_LIFETIME,
        verdict: LoginDecision::Waiting,
        ephemeral: false,
        lock: Default::default(),
    };
    write(options, ctx, "creating debug node", Command::StartLogin(login.clone())).await?;
    Ok(login)
}
