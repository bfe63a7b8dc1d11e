//! Identifies the caller of a request: its principal, and its name in the audit log.

use super::outage::OutageSessions;
use super::token::{Grant, Token};
use super::{Operator, Principal};
use quorumscale_state::{Actor, ApiKey, AuditValues, Authority, ConsoleSession, Credential, Issuer, Role, Root, State};
use std::sync::Arc;

/// An authenticated caller on the network.
pub struct Caller {
    pub principal: Principal,
    pub credential: Proof,
    /// The name in the audit log, which includes the API key or user that a session derives from.
    pub name: String,
    /// The parts of a session's `name`.
    pub values: AuditValues,
    pub actor: Actor,
}

impl Caller {
    /// Returns the caller's identity in a hosted tailnet, or `None` if the caller is not a cluster operator.
    pub fn as_visitor(&self) -> Option<Self> {
        let principal = match (&self.principal, &self.credential) {
            // The credential is unknown in that tailnet, so nothing there can depend on it.
            (Principal::Operator(Operator { role: Role::Admin, .. }), Proof::Replicated(_)) => {
                let owner = "cluster operator".into();
                Principal::Operator(Operator { role: Role::Admin, owner, credential: Issuer::Socket, user: None })
            }
            (Principal::OauthClient(grant), Proof::Replicated(Credential::Token(token, _)))
                if grant.has_all_tags && token.tailnet.is_some() =>
            {
                self.principal.clone()
            }
            _ => return None,
        };
        Some(Self {
            principal,
            credential: self.credential.clone(),
            name: format!("cluster operator: {}", self.name),
            values: AuditValues::default(),
            actor: Actor::Operator(format!("cluster operator {}", self.actor)),
        })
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
        let grant = Arc::new(grant);
        Some(Self {
            principal: Principal::OauthClient(grant.clone()),
            credential: Proof::Replicated(Credential::Token(Arc::new(token), grant)),
            name,
            values: AuditValues::default(),
            actor: Actor::Operator(actor),
        })
    }

    pub fn with_key(key: &ApiKey, authority: &Authority) -> Self {
        let ApiKey { id, prefix, owner, user, .. } = key;
        let role = authority.role;
        let operator = Operator { role, owner: owner.clone(), credential: Issuer::ApiKey(*id), user: *user };
        Self {
            principal: Principal::Operator(operator),
            credential: Proof::Replicated(Credential::ApiKey(*id, role)),
            values: AuditValues::default(),
            name: if owner.is_empty() { format!("API key {prefix}") } else { format!("API key {prefix} ({owner})") },
            actor: actor(authority),
        }
    }

    pub fn with_outage_session(sessions: &OutageSessions, session: &ConsoleSession) -> Self {
        let ConsoleSession { id, owner, role, .. } = session;
        let operator =
            Operator { role: *role, owner: owner.clone(), credential: Issuer::Session(id.clone()), user: None };
        Self {
            principal: Principal::Operator(operator),
            credential: Proof::Outage(sessions.clone(), id.clone()),
            values: AuditValues::default(),
            name: format!("{owner} (outage session {id})"),
            actor: Actor::Operator(format!("outage session {id}")),
        }
    }

    pub fn with_session(view: &State, session: &ConsoleSession, authority: &Authority) -> Self {
        let ConsoleSession { id, owner, issuer, .. } = session;
        let Authority { role, user, .. } = *authority;
        let principal = match user.filter(|_| role == Role::Member) {
            Some(member) => Principal::Member(member),
            None => Principal::Operator(Operator {
                role,
                owner: owner.clone(),
                credential: Issuer::Session(id.clone()),
                user,
            }),
        };
        // The creator of a link chooses its owner, so the log also names the credential behind it.
        let source = match &authority.root {
            Root::ApiKey(key) => view.api_key(*key).map(|key| format!("API key {}", key.prefix)),
            Root::User(user) if issuer.is_some() => view.user(*user).map(|user| format!("user {}", user.name)),
            Root::Session(first) if first != id => Some(format!("session {first}")),
            Root::User(_) | Root::Session(_) => None,
        };
        Self {
            principal,
            credential: Proof::Replicated(Credential::Session(id.clone(), role)),
            name: format!(
                "{owner} (console session {id}{})",
                source.as_ref().map(|it| format!(" from {it}")).unwrap_or_default()
            ),
            values: AuditValues::of("actor", owner.as_str())
                .with("credential", source.filter(|_| !matches!(authority.root, Root::Session(_)))),
            actor: actor(authority),
        }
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

/// The credential of a request.
#[derive(Clone)]
pub enum Proof {
    Replicated(Credential),
    Outage(OutageSessions, String),
}
