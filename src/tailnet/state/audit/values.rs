//! The values that an audit entry's text mentions, so that no reader has to parse that text.

use super::event::{Subject, joined, sanitize};
use crate::apply::Transaction;
use crate::{
    AuditResource, AuditTarget, Command, DnsEdit, DnsRecord, Done, FunnelEdit, InvitationStep, LockEdit, NodeId, Owner,
    ServiceEdit, State, Time,
};
use serde::{Deserialize, Serialize};

/// Named values, such as a key's `role`. `actor` and `credential` describe the caller, and `subject` is a short label.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditValues(pub Vec<(String, AuditValue)>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum AuditValue {
    Text(String),
    Time(Time),
    Resource(AuditResource),
}

impl AuditValues {
    pub fn of(name: &str, value: impl Into<AuditValue>) -> Self {
        Self::default().with(name, value)
    }

    /// Adds a value, unless it is empty.
    pub fn with(self, name: &str, value: impl Into<AuditValue>) -> Self {
        self.push(name, value.into())
    }

    fn push(mut self, name: &str, mut value: AuditValue) -> Self {
        if let Some(text) = value.text_mut() {
            *text = sanitize(text);
        }
        self.0.extend((value != "".into()).then(|| (name.into(), value)));
        self
    }

    pub fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        // The audit log keeps the result in memory.
        self.0.shrink_to_fit();
        self
    }

    pub fn mentions(&self, target: &AuditTarget) -> bool {
        self.0.iter().any(|(_, value)| matches!(value, AuditValue::Resource(it) if it.target == *target))
    }
}

impl AuditValue {
    pub(crate) fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Text(text) => Some(text),
            Self::Resource(resource) => resource.name.as_mut(),
            Self::Time(_) => None,
        }
    }

    pub fn node(state: &State, id: NodeId) -> Self {
        Subject::node(state, id).into()
    }
}

impl From<String> for AuditValue {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for AuditValue {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl From<Time> for AuditValue {
    fn from(time: Time) -> Self {
        Self::Time(time)
    }
}

impl From<Subject> for AuditValue {
    fn from(subject: Subject) -> Self {
        subject.resource.map_or(Self::Text(subject.text), Self::Resource)
    }
}

impl<T: Into<Self>> From<Option<T>> for AuditValue {
    fn from(value: Option<T>) -> Self {
        value.map_or("".into(), Into::into)
    }
}

pub(crate) fn of(txn: &Transaction, command: &Command, done: &Done) -> AuditValues {
    of_nodes(txn, command, done)
        .or_else(|| of_people(txn, command, done))
        .or_else(|| of_tailnet(txn, command))
        .unwrap_or_default()
}

fn owner(state: &State, owner: &Owner) -> AuditValue {
    match owner {
        Owner::User(id) => Subject::user(state, *id).into(),
        Owner::Tags(tags) => joined(tags).into(),
    }
}

fn of_nodes(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditValues> {
    let owned = |id: &NodeId| Some(AuditValues::of("owner", owner(txn, &txn.node(*id)?.owner)));
    Some(match (command, done) {
        (Command::RegisterWithKey { prefix, .. }, Done::Node(id)) => owned(id)?.with("authKey", prefix.as_str()),
        (Command::ApproveLogin { .. }, Done::Node(id)) => owned(id)?,
        (Command::DecideLogin { auth_id, .. }, _) => {
            let login = txn.before().login(auth_id)?;
            AuditValues::of("subject", login.hostinfo.hostname.as_str()).with("address", login.source.to_string())
        }
        (Command::Logout { node_key, .. } | Command::ShortenExpiry { node_key, .. }, _)
            if txn.caller.credential.is_none() =>
        {
            AuditValues::of("actor", txn.before().node_by_key(node_key)?.given_name.as_str())
        }
        (Command::EnableNodeExpiry { id }, _) => AuditValues::of("time", txn.node(*id)?.expiry),
        (Command::SetNodeOwner { id, .. }, _) => owned(id)?.with("before", owner(txn, &txn.before().node(*id)?.owner)),
        (Command::DecideRoutes { routes, .. }, _) => AuditValues::of(
            if routes.iter().all(|it| it.prefix_len() == 0) { "exitRoutes" } else { "routes" },
            joined(routes),
        ),
        (Command::PutWireguardPeers { peers, .. }, _) if peers.len() == 1 => {
            AuditValues::of("owner", owner(txn, &peers[0].owner))
        }
        (Command::DecideSshCheck { auth_id, .. }, _) => {
            let check = txn.before().ssh_check(auth_id)?;
            AuditValues::of("source", Subject::node(txn, check.source))
                .with("destination", Subject::node(txn, check.destination))
                .with("login", check.local_user.as_str())
        }
        _ => return None,
    })
}

fn of_people(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditValues> {
    let label = |text: &str| AuditValues::of("subject", text);
    Some(match (command, done) {
        (Command::PutProviderUser(user), _) => AuditValues::of("identity", user.provider_id.as_str()),
        (Command::DeleteUserWithNodes { id }, _) => {
            AuditValues::of("nodes", joined(&txn.before().nodes_of_user(*id).map(|node| &node.given_name).collect()))
        }
        (Command::CreatePreAuthKey { .. }, Done::PreAuthKey(key)) => {
            let kinds = [(key.reusable, "reusable"), (key.ephemeral, "ephemeral"), (key.preapproved, "pre-approved")];
            let kinds: Vec<_> = kinds.into_iter().filter_map(|(is, kind)| is.then_some(kind)).collect();
            label(&key.prefix)
                .with("owner", owner(txn, &key.owner))
                .with("note", kinds.join(", "))
                .with("expiry", key.expiration)
        }
        (Command::ExpirePreAuthKey { id } | Command::RevokePreAuthKey { id } | Command::DeletePreAuthKey { id }, _) => {
            label(&txn.before().pre_auth_key(*id)?.prefix)
        }
        (Command::CreateApiKey { .. }, Done::ApiKey(key)) => label(&key.prefix)
            .with("role", key.role.name())
            .with("dependsOn", key.user.map(|id| Subject::user(txn, id)))
            .with("label", key.owner.as_str())
            .with("expiry", key.expiration),
        (Command::ExpireApiKey { id } | Command::DeleteApiKey { id }, _) => label(&txn.before().api_key(*id)?.prefix),
        (
            Command::CreateOauthClient { id, .. }
            | Command::UpdateOauthClient { id, .. }
            | Command::DeleteOauthClient { id }
            | Command::EditFederatedIdentity { id, .. },
            _,
        ) => {
            let description = [&**txn, txn.before()].into_iter().find_map(|state| {
                let of_client = state.oauth_client(id).map(|client| &client.note.description);
                of_client.or(state.federated_identity(id).map(|identity| &identity.settings.description))
            });
            label(description.filter(|it| !it.is_empty()).unwrap_or(id))
        }
        (Command::StartConsoleSession { session, .. }, _) => {
            AuditValues::of("role", txn.console_session(&session.id)?.nominal_role(txn).name())
        }
        _ => return None,
    })
}

fn of_tailnet(txn: &Transaction, command: &Command) -> Option<AuditValues> {
    let policy = || AuditValues::of("subject", format!("version {}", txn.policy_version()));
    Some(match command {
        Command::PutPolicy { restores, .. } => policy().with("version", restores.map(|it| it.to_string())),
        Command::EditDns { edit: DnsEdit::AddRecord(DnsRecord { data, public, .. }) } => {
            AuditValues::of("type", data.kind().to_string())
                .with("value", data.to_string())
                .with("note", public.then_some("public"))
        }
        Command::EditDns { edit: DnsEdit::RemoveRecords { kind, value, .. } } => {
            AuditValues::of("type", kind.clone()).with("value", value.clone())
        }
        Command::EditFunnel { edit: FunnelEdit::Join { replica, .. } } => {
            AuditValues::of("subject", Subject::node(txn, txn.ingress_node(*replica)?.id))
                .with("replica", replica.to_string())
        }
        Command::EditLock { edit: LockEdit::AllowInit { node, .. } } => {
            AuditValues::of("node", node.map(|id| Subject::node(txn, id)))
                .with("time", txn.lock_consent(txn.now())?.expires)
        }
        Command::EditServices { edit: ServiceEdit::DecideHost { node, .. } } => {
            AuditValues::of("node", Subject::node(txn, *node))
        }
        Command::EditServices { edit: ServiceEdit::Put { rename_to: Some(name), .. } } => {
            AuditValues::of("name", name.to_string())
        }
        Command::AdvanceInvitation { id, step: InvitationStep::Accept { .. } } => {
            let admission = txn.invitation(id)?.admission.as_ref()?;
            AuditValues::of("replica", admission.replica.to_string()).with("address", admission.address.to_string())
        }
        _ => return None,
    })
}
