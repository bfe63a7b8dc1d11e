//! Identifies the caller of a request: its principal, and its name in the audit log.

use super::authenticator::{Authenticator, unauthorized};
use super::credentials::{ClientSecret, PresentedKey, key_in_cookie, presented};
use super::lease::Proof;
use super::outage::OutageSessions;
use super::principal::{Operator, Principal};
use super::token::{self, Grant, Token};
use crate::rest::problem::ApiError;
use axum::http::request::Parts;
use axum::http::{Method, header};
use quorumscale_state::{Actor, ApiKey, Authority, ConsoleSession, Credential, Issuer, Role, Root, State, Time};
use std::sync::Arc;

/// An authenticated caller on the network.
pub struct Caller {
    pub principal: Principal,
    pub credential: Proof,
    /// The name in the audit log, which includes the API key or user that a session derives from.
    pub name: String,
    pub actor: Actor,
}

/// The console session that a request belongs to. The middleware adds it as an extension.
#[derive(Clone, Debug)]
pub struct CurrentSession(pub Arc<ConsoleSession>);

impl Caller {
    /// Authenticates a request by its token, API key or session cookie.
    pub async fn of(
        request: &mut Parts,
        authenticator: &Authenticator,
        outage: &OutageSessions,
    ) -> Result<Self, ApiError> {
        let Some(text) = presented(&request.headers) else {
            return Self::of_browser(request, authenticator, outage).await;
        };
        if text.starts_with(token::PREFIX) {
            let (token, grant, view) = authenticator.token(&text).await?;
            if let Some(workload) = &token.workload {
                request.extensions.insert(workload.clone());
            }
            return Self::with_token(&view, token, grant).ok_or_else(unauthorized);
        }
        if ClientSecret::parse(&text).is_some() {
            let fix = "this is an OAuth client secret: exchange it for an access token at /api/v2/oauth/token";
            return Err(unauthorized().because(fix));
        }
        let (key, authority) = authenticator.api_key(&PresentedKey::parse(&text).ok_or_else(unauthorized)?).await?;
        Ok(Self::with_key(&key, &authority))
    }

    /// Authenticates a browser by its cookies. A regular session takes precedence over an outage session, so that it
    /// resumes as soon as it can be verified.
    async fn of_browser(
        request: &mut Parts,
        authenticator: &Authenticator,
        outage: &OutageSessions,
    ) -> Result<Self, ApiError> {
        let regular = match key_in_cookie(&request.headers) {
            Some(text) => authenticator.console_session(&text).await,
            None => Err(unauthorized()),
        };
        let (caller, session) = match regular {
            Ok((session, authority)) => {
                (Self::with_session(&authenticator.cluster().view(), &session, &authority), session)
            }
            Err(error) => {
                let session = outage.of_request(&request.headers, Time::cluster_now()).ok_or(error)?;
                (Self::with_outage_session(outage, &session), session)
            }
        };
        // Browsers attach cookies to requests from any page. `web::no_foreign_origin` has checked the origin, if there
        // is one.
        if !matches!(request.method, Method::GET | Method::HEAD) && !request.headers.contains_key(header::ORIGIN) {
            return Err(ApiError::forbidden(
                "a request with a session cookie needs an Origin header: scripts should use an API key",
            ));
        }
        request.extensions.insert(CurrentSession(session));
        Ok(caller)
    }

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
            actor: Actor::Operator(format!("cluster operator {}", self.actor)),
        })
    }

    /// Returns `None` if the token's client is not in `view`.
    fn with_token(view: &State, token: Token, grant: Grant) -> Option<Self> {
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
            Root::ApiKey(key) => view.api_key(*key).map(|key| format!(" from API key {}", key.prefix)),
            Root::User(user) if issuer.is_some() => view.user(*user).map(|user| format!(" from user {}", user.name)),
            Root::Session(first) if first != id => Some(format!(" from session {first}")),
            Root::User(_) | Root::Session(_) => None,
        };
        Self {
            principal,
            credential: Proof::Replicated(Credential::Session(id.clone(), role)),
            name: format!("{owner} (console session {id}{})", source.unwrap_or_default()),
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
