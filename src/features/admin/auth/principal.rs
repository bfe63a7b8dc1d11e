//! The authenticated caller of a request.

use super::token::{Grant, Token, Workload};
use super::{Myself, OutageSessions, now};
use quorumscale_cluster::Cluster;
use quorumscale_state::people::issuance::person_behind;
use quorumscale_state::{
    Actor, ApiKey, AuditAuthor, AuditValues, Authority, Caller, ConsoleSession, Credential, Issuer, Origin, ReplicaId,
    Role, Root, State, Time, UserId,
};
use std::sync::Arc;

/// The caller of a request: a user of the admin socket, an API key, a console session or an OAuth token.
///
/// The middleware adds it as an extension. The stored forms of a caller are derived from it: [`Self::caller`] and
/// [`Self::origin`] for a command, and [`Self::require_issuer`] for a session that it creates.
#[derive(Clone)]
pub struct Principal {
    credential: Credential,
    /// The sessions that an outage session is one of. Any other credential is checked against the replicated state.
    outage: Option<OutageSessions>,
    /// Set for a cluster operator in a hosted tailnet, whose credential belongs to the default tailnet.
    is_visitor: bool,
    /// The owner label of the key or session, which is often a user name. May be empty.
    pub(crate) owner: String,
    /// The user whose access the credential depends on. API keys that the request creates depend on that user, too.
    pub(crate) depends_on: Option<UserId>,
    /// The name in the audit log, which includes the API key or user that a session derives from.
    name: String,
    /// The parts of `name`.
    pub(crate) values: AuditValues,
    pub actor: Actor,
}

impl Principal {
    fn new(credential: Credential, name: String, actor: Actor) -> Self {
        let (owner, values) = Default::default();
        Self { credential, outage: None, is_visitor: false, owner, depends_on: None, name, values, actor }
    }

    /// Returns a user of the admin socket, by the name of their account on the replica's host.
    pub fn with_socket(replica: ReplicaId, user: Option<String>) -> Self {
        let name = user.as_ref().map_or("socket".into(), |user| format!("{user} on replica {replica}"));
        let actor = Actor::Operator(format!("socket user {}", user.as_deref().unwrap_or_default()));
        let credential = Credential::Verified(AuditAuthor::Socket);
        Self { values: AuditValues::of("actor", user), ..Self::new(credential, name, actor) }
    }

    /// Returns `None` if the token's client is not in `view`.
    pub fn with_token(view: &State, token: Token, grant: Grant) -> Option<Self> {
        let id = &token.client;
        let (name, actor) = match &token.workload {
            None => (view.oauth_client(id)?.to_string(), format!("OAuth client {id}")),
            Some(workload) => (
                format!("{} as {}", view.federated_identity(id)?, workload.subject),
                format!("federated identity {id}"),
            ),
        };
        Some(Self::new(Credential::Token(Arc::new(token), Arc::new(grant)), name, Actor::Operator(actor)))
    }

    pub fn with_key(key: &ApiKey, authority: &Authority) -> Self {
        let ApiKey { id, prefix, owner, user, .. } = key;
        let name = if owner.is_empty() { format!("API key {prefix}") } else { format!("API key {prefix} ({owner})") };
        let credential = Credential::ApiKey(*id, authority.role);
        Self { owner: owner.clone(), depends_on: *user, ..Self::new(credential, name, actor(authority)) }
    }

    pub fn with_session(view: &State, session: &ConsoleSession, authority: &Authority) -> Self {
        let ConsoleSession { id, owner, issuer, .. } = session;
        // The session stores the name from the time of the sign-in, or an email address, which a rename keeps.
        let renamed = match &authority.root {
            Root::User(user) if issuer.is_none() && !owner.contains('@') => view.user(*user),
            _ => None,
        };
        let owner = renamed.map(|user| &user.name).filter(|name| !name.is_empty()).unwrap_or(owner);
        // The creator of a link chooses its owner, so the log also names the credential behind it.
        let source = match &authority.root {
            Root::ApiKey(key) => view.api_key(*key).map(|key| format!("API key {}", key.prefix)),
            Root::User(user) if issuer.is_some() => view.user(*user).map(|user| format!("user {}", user.name)),
            Root::Session(first) if first != id => Some(format!("session {first}")),
            Root::User(_) | Root::Session(_) => None,
        };
        let from = source.as_ref().map(|source| format!(" from {source}")).unwrap_or_default();
        let name = format!("{owner} (console session {id}{from})");
        Self {
            owner: owner.clone(),
            depends_on: authority.user,
            values: AuditValues::of("actor", owner.as_str())
                .with("credential", source.filter(|_| !matches!(authority.root, Root::Session(_)))),
            ..Self::new(Credential::Session(id.clone(), authority.role), name, actor(authority))
        }
    }

    pub fn with_outage_session(sessions: &OutageSessions, session: &ConsoleSession) -> Self {
        let ConsoleSession { id, owner, role, .. } = session;
        let (name, actor) = (format!("{owner} (outage session {id})"), Actor::Operator(format!("outage session {id}")));
        let credential = Credential::Session(id.clone(), *role);
        Self { outage: Some(sessions.clone()), owner: owner.clone(), ..Self::new(credential, name, actor) }
    }

    /// Returns a user with only the rights of a member, whatever their role.
    pub(crate) fn as_member(Myself { user, session, .. }: &Myself) -> Self {
        let credential = Credential::Session(session.id.clone(), Role::Member);
        Self { depends_on: Some(user.id), ..Self::new(credential, user.name.clone(), Actor::Member(user.id)) }
    }

    /// Returns the caller's identity in a hosted tailnet, or `None` if the caller is not a cluster operator.
    pub fn as_visitor(&self) -> Option<Self> {
        let is_operator = match &self.credential {
            Credential::Token(token, grant) => grant.has_all_tags && token.tailnet.is_some(),
            _ => self.role() == Some(Role::Admin) && !self.is_outage_session(),
        };
        let (owner, actor) = match self.credential {
            // No principal of a hosted tailnet can be mistaken for a user of the socket.
            Credential::Verified(_) => ("", self.actor.clone()),
            _ => ("cluster operator", Actor::Operator(format!("cluster operator {}", self.actor))),
        };
        let visitor = Self::new(self.credential.clone(), format!("cluster operator: {}", self.name), actor);
        is_operator.then(|| Self { is_visitor: true, owner: owner.into(), ..visitor })
    }

    /// Returns true if the credential is still valid in its own tailnet, and still has the same permissions.
    pub fn is_valid(&self, home: &Cluster) -> bool {
        if let (Some(sessions), Credential::Session(id, _)) = (&self.outage, &self.credential) {
            return sessions.contains(id, Time::cluster_now());
        }
        let view = home.view();
        view.is_active() && self.credential.is_valid(&view, now(home, &view))
    }

    pub fn is_outage_session(&self) -> bool {
        self.outage.is_some()
    }

    /// Returns the caller's role. A token has scopes instead.
    pub(super) fn role(&self) -> Option<Role> {
        match &self.credential {
            Credential::ApiKey(_, role) | Credential::Session(_, role) => Some(*role),
            Credential::Verified(AuditAuthor::Socket) => Some(Role::Admin),
            Credential::Token(..) | Credential::Verified(_) => None,
        }
    }

    /// Returns the scopes and tags of an OAuth client or federated identity.
    pub fn grant(&self) -> Option<&Grant> {
        if let Credential::Token(_, grant) = &self.credential { Some(grant) } else { None }
    }

    /// Returns a hash of everything that determines what the caller may do.
    pub(crate) fn rights(&self, options: &crate::Options) -> quorumscale_state::SecretHash {
        let limited = self.grant().filter(|grant| !grant.has_all_tags && !grant.tags.is_empty());
        let tags = limited.map(|grant| options.policies.in_force(&options.cluster.view()).tags_owned_by(&grant.tags));
        quorumscale_state::SecretHash::of(&serde_json::json!([self.role(), self.grant(), tags]).to_string())
    }

    /// Returns the job that a federated identity's token was issued to.
    pub fn workload(&self) -> Option<&Workload> {
        if let Credential::Token(token, _) = &self.credential { token.workload.as_ref() } else { None }
    }

    /// Returns the user if the caller is a member, who may only access their own resources.
    pub fn member(&self) -> Option<UserId> {
        self.depends_on.filter(|_| self.role() == Some(Role::Member))
    }

    /// Returns the user that the credential belongs to.
    pub fn user(&self, view: &State) -> Option<UserId> {
        self.depends_on.or_else(|| person_behind(view, &self.issuer()?))
    }

    pub(super) fn issuer(&self) -> Option<Issuer> {
        match &self.credential {
            Credential::Token(..) => None,
            // A visitor's credential is unknown in this tailnet, so nothing here can depend on it.
            _ if self.is_visitor => Some(Issuer::Socket),
            Credential::ApiKey(id, _) => Some(Issuer::ApiKey(*id)),
            Credential::Session(id, _) => Some(Issuer::Session(id.clone())),
            Credential::Verified(_) => Some(Issuer::Socket),
        }
    }

    /// Returns the rights that the request's commands are written with.
    pub fn caller(&self) -> Caller {
        let credential = match &self.credential {
            Credential::Verified(_) => None,
            // An outage session has no permission to write, but signing out is audited.
            _ if self.is_outage_session() => Some(Credential::Verified(AuditAuthor::Session)),
            credential => Some(credential.clone()),
        };
        let caller =
            if self.is_visitor { Caller::operator(credential) } else { Caller { credential, ..Caller::default() } };
        Caller { values: self.values.clone(), ..caller }
    }

    /// Returns the author of the request's audit entries. `from` is an IP address or a socket.
    pub fn origin(&self, from: impl Into<String>) -> Origin {
        Origin { by: self.name.clone(), from: from.into(), actor: Some(self.actor.clone()) }
    }
}

fn actor(authority: &Authority) -> Actor {
    match &authority.root {
        Root::User(user) if authority.role == Role::Member => Actor::Member(*user),
        Root::User(user) => Actor::Operator(format!("user {user}")),
        Root::ApiKey(key) => Actor::Operator(format!("API key {key}")),
        Root::Session(id) => Actor::Operator(format!("console session {id}")),
    }
}
