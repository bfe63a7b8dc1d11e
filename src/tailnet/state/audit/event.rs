//! Creates audit log entries for commands.
//!
//! Entries are part of the state hash, so new wording needs [`State::has_current_rules`].

use crate::apply::{Cause, Transaction};
use crate::credential::{federation, oauth};
use crate::node::posture;
use crate::replica::stateful_set;
use crate::table::Nodes;
use crate::{
    AdminAction, ApiKey, AuditRecord, AuditResource, AuditTarget, AuditValues, Command, Done, Expiry, InvitationStep,
    NodeId, Origin, Owner, PreAuthKey, Role, State, User, UserId, audit, dns, funnel, id_token, lock, log_stream,
    service, settings, webhook,
};
use std::collections::BTreeSet;

/// The maximum length of each field of an entry, in characters.
const MAX_TEXT: usize = 200;

/// Records a change that has an origin. Without an `event`, the entry describes the cause's command.
pub(crate) fn record(txn: &mut Transaction, cause: Cause, done: &Done, event: Option<AuditEvent>) {
    let Some(origin) = cause.origin else { return };
    let Some(AuditEvent { action, subject, detail, values }) = event.or_else(|| describe(txn, cause.command?, done))
    else {
        return;
    };
    let Subject { text: subject, resource } = subject;
    let resource = resource.map(|it| AuditResource { name: it.name.as_deref().map(sanitize), ..it });
    let record = AuditRecord {
        id: txn.index(),
        time: txn.now(),
        by: sanitize(&origin.by),
        from: sanitize(&origin.from),
        action: sanitize(&action),
        subject: sanitize(&subject),
        detail: sanitize(&detail),
        actor: None,
    };
    let is_truncated = [&subject, &detail].iter().any(|text| text.chars().nth(MAX_TEXT).is_some());
    let text = is_truncated.then(|| (printable(&subject).collect(), printable(&detail).collect()));
    let of_command = cause.command.map(|command| audit::values::of(txn, command, done));
    // A change in another tailnet can add an entry here, which is not about that caller.
    let is_callers = origin.actor.is_some() || cause.command.is_some();
    let of_caller = if is_callers { txn.caller.values.clone() } else { AuditValues::default() };
    let values = values.and(of_command.unwrap_or_default()).and(of_caller);
    // A note that has waited for a quorum has only its text.
    let values = Some(values).filter(|values| !values.0.is_empty() || !matches!(cause.command, Some(Command::Note(_))));
    audit::quota::append(txn, cause, done, record, resource, values, text);
}

/// Records a change that a tick made. Ticks have no origin of their own.
pub(crate) fn record_timer(txn: &mut Transaction, action: &str, subject: String) {
    record_event(txn, Origin::new("the cluster", "timer"), event(action, subject, ""));
}

/// Records a change that came from outside this tailnet's own commands.
pub(crate) fn record_event(txn: &mut Transaction, origin: Origin, event: Option<AuditEvent>) {
    record(txn, Cause { origin: Some(&origin), command: None }, &Done::Nothing, event);
}

/// The command-specific fields of an entry.
pub(crate) struct AuditEvent {
    action: String,
    subject: Subject,
    detail: String,
    values: AuditValues,
}

impl AuditEvent {
    pub fn noting(self, values: AuditValues) -> Self {
        Self { values, ..self }
    }
}

/// The subject of an entry, as text and as a resource.
pub(crate) struct Subject {
    pub text: String,
    pub resource: Option<AuditResource>,
}

impl Subject {
    pub fn new(text: impl Into<String>, target: AuditTarget, name: Option<&str>) -> Self {
        Self { text: text.into(), resource: Some(AuditResource { target, name: name.map(Into::into) }) }
    }

    pub fn node(state: &State, id: NodeId) -> Self {
        Self::new(node_name(state, id), AuditTarget::Node(id), state.node(id).map(|node| node.given_name.as_str()))
    }

    pub fn user(state: &State, id: UserId) -> Self {
        Self::new(user_name(state, id), AuditTarget::User(id), state.user(id).map(|user| user.name.as_str()))
    }

    /// Returns the subject for an OAuth client or a federated identity.
    pub fn client(id: &str, label: &impl ToString) -> Self {
        Self::new(label.to_string(), AuditTarget::Client(id.into()), None)
    }

    fn session(id: &str, holder: &str) -> Self {
        Self::new(format!("session {id} ({holder})"), AuditTarget::Session(id.into()), Some(holder))
    }
}

impl<T: Into<String>> From<T> for Subject {
    fn from(text: T) -> Self {
        Self { text: text.into(), resource: None }
    }
}

pub(crate) fn event(action: &str, subject: impl Into<Subject>, detail: impl Into<String>) -> Option<AuditEvent> {
    Some(AuditEvent {
        action: action.into(),
        subject: subject.into(),
        detail: detail.into(),
        values: AuditValues::default(),
    })
}

/// Describes a bare command, or returns `None` if it changed nothing or is not audited.
#[allow(clippy::too_many_lines)] // One arm per command.
fn describe(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditEvent> {
    match command {
        Command::CreateUser { .. } => match done {
            Done::User(user) => event("user.create", Subject::user(txn, user.id), ""),
            _ => None,
        },
        Command::RenameUser { id, name } => {
            event("user.rename", Subject::user(txn.before(), *id), format!("now {name}"))
        }
        Command::DeleteUser { id } => event("user.delete", Subject::user(txn.before(), *id), ""),
        Command::DeleteUserWithNodes { id } => {
            let nodes = joined(&txn.before().nodes_of_user(*id).map(|node| &node.given_name).collect());
            let detail = if nodes.is_empty() { nodes } else { format!("with the nodes {nodes}") };
            event("user.delete", Subject::user(txn.before(), *id), detail)
        }
        Command::SetUserAccess { user, .. } => {
            let access = &txn.user(*user)?.access;
            txn.before().user(*user).filter(|existing| existing.access != *access)?;
            match access.disabled {
                true => {
                    event("user.disable", Subject::user(txn, *user), "the identity provider no longer confirms them")
                }
                false => event(
                    "user.access",
                    Subject::user(txn, *user),
                    format!("role {} {}", access.role.name(), joined(&access.groups)).trim_end(),
                ),
            }
        }
        Command::SetUserDisabled { user, disabled } => {
            txn.before().user(*user).filter(|before| txn.user(*user) != Some(before))?;
            event(if *disabled { "user.disable" } else { "user.enable" }, Subject::user(txn, *user), "")
        }

        Command::EditFunnel { edit } => funnel::describe(txn, edit),

        Command::PutProviderUser(_) => match done {
            Done::User(user) => provider_user(txn, user),
            _ => None,
        },

        Command::CreatePreAuthKey { .. } => match done {
            Done::PreAuthKey(key) => event("preauthkey.create", auth_key(key), auth_key_details(txn, key)),
            _ => None,
        },
        Command::ExpirePreAuthKey { id } => event("preauthkey.expire", auth_key(txn.before().pre_auth_key(*id)?), ""),
        Command::RevokePreAuthKey { id } => event("preauthkey.revoke", auth_key(txn.before().pre_auth_key(*id)?), ""),
        Command::DeletePreAuthKey { id } => event("preauthkey.delete", auth_key(txn.before().pre_auth_key(*id)?), ""),

        Command::CreateApiKey { .. } => match done {
            Done::ApiKey(key) => event("apikey.create", api_key(key), api_key_details(txn, key)),
            _ => None,
        },
        Command::ExpireApiKey { id } => event("apikey.expire", api_key(txn.before().api_key(*id)?), ""),
        Command::DeleteApiKey { id } => event("apikey.delete", api_key(txn.before().api_key(*id)?), ""),

        Command::CreateOauthClient { .. } => match done {
            Done::OauthClient(client) => {
                let detail = oauth::describe_access(&client.scopes, &client.tags);
                event("oauthclient.create", Subject::client(&client.id, client), detail)
            }
            _ => None,
        },
        Command::UpdateOauthClient { id, .. } => oauth::describe_update(txn, id),
        Command::EditFederatedIdentity { id, .. } => federation::describe(txn, id),
        Command::AssignReplicaId(replica) => stateful_set::describe(txn, *replica),
        Command::PutIdTokenKey { .. } => id_token::describe(txn),
        Command::DeleteOauthClient { id } => {
            event("oauthclient.delete", Subject::client(id, txn.before().oauth_client(id)?), "")
        }

        Command::StartConsoleSession { session, .. } => {
            let session = txn.console_session(&session.id)?;
            let holder = if session.owner.is_empty() { "somebody" } else { &session.owner };
            let action = if session.is_link() { "console.link" } else { "console.signin" };
            event(action, Subject::session(&session.id, holder), describe_role(session.nominal_role(txn)))
        }
        Command::EndConsoleSession { id } => {
            let session = txn.before().console_session(id)?;
            event("console.signout", Subject::session(id, &session.owner), "")
        }

        Command::RegisterWithKey { .. } => registration(txn, done),
        Command::ApproveLogin { .. } => match done {
            Done::Node(id) => {
                event("login.approve", Subject::node(txn, *id), describe_owner(txn, &txn.node(*id)?.owner))
            }
            _ => None,
        },
        Command::DecideLogin { auth_id, approve } => {
            let login = txn.before().login(auth_id)?;
            let action = if *approve { "login.approve" } else { "login.reject" };
            event(action, format!("machine {:?}", login.hostinfo.hostname), format!("asked from {}", login.source))
        }
        Command::Logout { node_key, .. } => {
            event("node.logout", Subject::node(txn.before(), txn.before().node_by_key(node_key)?.id), "")
        }

        Command::SetNodeExpiry { id, expiry } => {
            let detail = match expiry {
                Expiry::Never => "never".into(),
                Expiry::Now => "now".into(),
                Expiry::At(time) => format!("at {time}"),
            };
            event("node.expire", Subject::node(txn.before(), *id), detail)
        }
        Command::EnableNodeExpiry { id } => {
            let node = txn.node(*id).filter(|node| txn.before().node(*id) != Some(node))?;
            let detail = node.expiry.map_or("enabled, but node.expiry is 0".into(), |time| format!("at {time}"));
            event("node.expire", Subject::node(txn, *id), detail)
        }
        Command::ResetNodeName { id } => {
            txn.before().node(*id).filter(|node| node.renamed)?;
            event("node.rename", Subject::node(txn.before(), *id), format!("now {}", txn.node(*id)?.given_name))
        }
        Command::ShortenExpiry { node_key, expiry, .. } => {
            let node = txn.node_by_key(node_key)?;
            let detail = if node.expired { "now".into() } else { format!("at {expiry}") };
            event("node.expire", Subject::node(txn, node.id), detail)
        }
        Command::SetNodeApproval { id, approved } => {
            event(if *approved { "node.approve" } else { "node.unapprove" }, Subject::node(txn.before(), *id), "")
        }
        Command::RejectNode { id } => {
            txn.before().node(*id).filter(|node| !node.rejected)?;
            event("node.reject", Subject::node(txn, *id), "")
        }
        Command::SetNodeOwner { id, user } => {
            let old = txn.before().node(*id).filter(|node| node.owner != Owner::User(*user))?;
            let detail = format!("now of {}; before {}", user_name(txn, *user), describe_owner(txn, &old.owner));
            event("node.owner", Subject::node(txn, *id), detail)
        }
        Command::DecideRoutes { id, routes, approve } => {
            txn.node(*id).filter(|node| txn.before().node(*id) != Some(node))?;
            let action = if *approve { "node.routes.approve" } else { "node.routes.reject" };
            event(action, Subject::node(txn, *id), joined(routes))
        }
        Command::RenameNode { id, given_name } => {
            event("node.rename", Subject::node(txn.before(), *id), format!("now {given_name}"))
        }
        Command::SetTags { id, tags, .. } => event("node.tags", Subject::node(txn.before(), *id), joined(tags)),
        Command::EditPostureAttributes { edit } => posture::describe(txn, edit),
        // The request is audited before it is sent to the node.
        Command::RecordClientUpdate { .. } => None,
        Command::SetApprovedRoutes { id, routes } => {
            let detail = if routes.is_empty() { "none".into() } else { joined(routes) };
            event("node.routes", Subject::node(txn.before(), *id), detail)
        }
        Command::PutWireguardPeers { peers, .. } => match &peers[..] {
            [peer] => event(
                "node.wireguard",
                Subject::node(txn, txn.node_by_name(&peer.name)?.id),
                describe_owner(txn, &peer.owner),
            ),
            _ => event(
                "node.wireguard",
                format!("{} peers", peers.len()),
                joined(&peers.iter().map(|peer| &peer.name).collect()),
            ),
        },
        Command::DeleteNode { id } => event("node.delete", Subject::node(txn.before(), *id), ""),
        Command::SetNodeAddresses { id, .. } => {
            let (old, new) =
                (joined(&txn.before().node(*id)?.addresses().collect()), joined(&txn.node(*id)?.addresses().collect()));
            event("node.addresses", Subject::node(txn.before(), *id), format!("now {new}; before {old}"))
        }
        Command::ReserveAddresses { prefix, comment } => event("addresses.reserve", prefix.to_string(), comment),
        Command::ReleaseAddresses { prefix } => event("addresses.release", prefix.to_string(), ""),
        Command::BackfillIps { .. } => match done {
            Done::Changes(changes) => event("node.backfillips", format!("{} addresses", changes.len()), ""),
            _ => None,
        },

        Command::Import { .. } => match done {
            Done::Changes(_) => {
                let detail = format!("{} nodes, {} users", txn.node_count(), txn.users().count());
                event("cluster.import", txn.imported()?.source.as_str(), detail)
            }
            _ => None,
        },

        Command::PutPolicy { restores, .. } => policy(txn, *restores),
        Command::DecideSshCheck { auth_id, approve, .. } => {
            let check = txn.before().ssh_check(auth_id)?;
            let action = if *approve { "ssh.approve" } else { "ssh.reject" };
            let (from, to) = (node_name(txn.before(), check.source), node_name(txn.before(), check.destination));
            event(action, format!("{from} to {to}"), format!("as {:?}", check.local_user))
        }
        Command::Note(AdminAction { action, subject, detail }) => event(action, subject, detail),

        Command::AdvanceInvitation { id, step } => invitation(txn, id, step),
        Command::EditLogStream { edit } => log_stream::describe(txn, edit),
        Command::EditWebhooks { edit } => webhook::apply::describe(txn, edit, done),
        Command::EditDns { edit } => dns::apply::describe(txn.before(), edit),
        Command::EditLock { edit } => lock::audit::describe(txn, edit),
        Command::EditServices { edit } => service::apply::describe(txn, edit),
        Command::EditSettings { edit } => settings::describe(txn.before(), edit),

        // The others return their own entries, or are not audited. A pending login is recorded when it is decided.
        _ => None,
    }
}

/// Describes a change to an invitation. `Settle` is an internal step and is not audited.
fn invitation(txn: &Transaction, id: &str, step: &InvitationStep) -> Option<AuditEvent> {
    let subject = format!("invitation {id}");
    match step {
        InvitationStep::Issue { expires, replaces, .. } => {
            let replacement = replaces.map(|id| format!(", instead of replica {id}")).unwrap_or_default();
            event("invitation.create", subject, format!("until {expires}{replacement}"))
        }
        InvitationStep::Accept { .. } => {
            // Don't record a retry.
            txn.before().invitation(id).filter(|before| before.admission.is_none())?;
            let admission = txn.invitation(id)?.admission.as_ref()?;
            event("invitation.accept", subject, format!("replica {} at {}", admission.replica, admission.address))
        }
        InvitationStep::Revoke => event("invitation.revoke", subject, ""),
        InvitationStep::Settle => None,
    }
}

/// Describes a registration, unless an existing node reconnected unchanged.
fn registration(txn: &Transaction, done: &Done) -> Option<AuditEvent> {
    let Done::Node(id) = done else { return None };
    let node = txn.node(*id)?;
    let action = match txn.record_before::<Nodes>(id) {
        None => "node.register",
        Some(old) if old.node_key != node.node_key || old.owner != node.owner || old.expired => "node.login",
        Some(_) => return None,
    };
    event(action, Subject::node(txn, *id), describe_owner(txn, &node.owner))
}

/// Describes a login through the identity provider, unless the user is unchanged.
fn provider_user(txn: &Transaction, user: &User) -> Option<AuditEvent> {
    let action = match txn.before().user(user.id) {
        None => "user.create",
        Some(before) if **before != *user => "user.update",
        Some(_) => return None,
    };
    event(action, Subject::user(txn, user.id), format!("as {} says", user.provider_id))
}

/// Describes a policy update, unless the text is unchanged.
fn policy(txn: &Transaction, restores: Option<u64>) -> Option<AuditEvent> {
    let version = txn.policy_version();
    if version == txn.before().policy_version() {
        return None;
    }
    let subject = format!("policy version {version}");
    match restores {
        None => event("policy.set", subject, ""),
        Some(earlier) => event("policy.rollback", subject, format!("to version {earlier}")),
    }
}

fn user_name(state: &State, id: UserId) -> String {
    state.user(id).map_or_else(|| format!("user {id}"), |user| format!("user {id} ({})", user.name))
}

pub(crate) fn node_name(state: &State, id: NodeId) -> String {
    state.node(id).map_or_else(|| format!("node {id}"), |node| format!("node {id} ({})", node.given_name))
}

fn describe_owner(state: &State, owner: &Owner) -> String {
    match owner {
        Owner::User(id) => format!("of {}", user_name(state, *id)),
        Owner::Tags(tags) => format!("of {}", joined(tags)),
    }
}

fn auth_key(key: &PreAuthKey) -> Subject {
    Subject::new(format!("pre-auth key {} ({})", key.id, key.prefix), AuditTarget::AuthKey(key.id), None)
}

fn auth_key_details(state: &State, key: &PreAuthKey) -> String {
    let mut parts = vec![describe_owner(state, &key.owner)];
    parts.extend(key.reusable.then(|| "reusable".into()));
    parts.extend(key.ephemeral.then(|| "ephemeral".into()));
    parts.extend(key.preapproved.then(|| "pre-approved".into()));
    parts.extend(key.expiration.map(|end| format!("until {end}")));
    parts.join(", ")
}

fn api_key(key: &ApiKey) -> Subject {
    Subject::new(format!("API key {} ({})", key.id, key.prefix), AuditTarget::ApiKey(key.id), None)
}

fn describe_role(role: Role) -> String {
    format!("role {}", role.name())
}

fn api_key_details(state: &State, key: &ApiKey) -> String {
    let mut parts = vec![describe_role(key.role)];
    parts.extend(key.user.map(|user| format!("depends on {}", user_name(state, user))));
    parts.extend((!key.owner.is_empty()).then(|| format!("owner {}", key.owner)));
    parts.extend(key.expiration.map(|end| format!("until {end}")));
    parts.join(", ")
}

pub(crate) fn joined<T: ToString>(set: &BTreeSet<T>) -> String {
    set.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn printable(text: &str) -> impl Iterator<Item = char> {
    text.chars().map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c })
}

/// Truncates a field and replaces control characters, so that it is safe to print on a terminal.
pub(crate) fn sanitize(text: &str) -> String {
    let shown = printable(text);
    match text.chars().count() {
        0..=MAX_TEXT => shown.collect(),
        _ => shown.take(MAX_TEXT - 1).chain(['…']).collect(),
    }
}
