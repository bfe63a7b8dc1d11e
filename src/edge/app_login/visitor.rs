//! Checks a request's credential and the policy.

use crate::Login;
use crate::credential::{Credentials, Source};
use crate::identity::{Identity, Profile};
use quorumscale_apps::Visit;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::apps::App;
use quorumscale_state::{DnsName, State, Time, UserId};
use quorumscale_util::sensitive::Sensitive;
use std::sync::Arc;

pub enum Outcome {
    /// The request has no token, and no cookie that this cluster issued for this application.
    Anonymous,
    /// The credential has ended, or is unknown to this replica.
    Invalid(Source),
    /// The user has no access.
    Denied(UserId),
    Admitted(Arc<Visitor>),
}

/// A user who was admitted to an application.
pub struct Visitor {
    pub identity: Identity,
    source: Source,
    app: u64,
    domain: DnsName,
    policies: Arc<CompiledPolicies>,
}

impl quorumscale_apps::Visitor for Visitor {
    fn user(&self) -> UserId {
        self.identity.profile.id
    }

    fn is_admitted(&self, state: &State, app: &App, now: Time) -> bool {
        let user = self.identity.profile.id;
        app.id == self.app
            && app.spec.domain == self.domain
            && self.source.user(state, app, now) == Some(user)
            && self.policies.in_force(state).app_access(state, user, app).is_ok()
    }
}

/// A connection's latest visitor, which saves decrypting the cookie and signing a token for each request.
struct Memo {
    /// The cookie or token.
    text: Sensitive<String>,
    visitor: Arc<Visitor>,
    /// The index of the state in which the visitor's profile was last compared.
    index: u64,
}

impl Login {
    /// A token takes precedence, so that a wrong one fails even in a browser that is signed in.
    pub(crate) fn identify(&self, visit: &mut Visit<'_>, credentials: &Credentials) -> Outcome {
        let Some(text) = credentials.token.as_ref().or(credentials.cookie.as_ref()) else { return Outcome::Anonymous };
        if let Some(visitor) = self.remembered(visit, text, credentials.token.is_some()) {
            return Outcome::Admitted(visitor);
        }
        let (state, app) = (visit.state, visit.app);
        let source = match &credentials.token {
            Some(token) => Some(Source::Token(token.clone())),
            None => self.tickets.session(app, text).map(Source::Session),
        };
        let Some(source) = source else { return Outcome::Anonymous };
        let Some(user) = source.user(state, app, visit.now) else { return Outcome::Invalid(source) };
        let is_granted = self.options.policies.in_force(state).app_access(state, user, app).is_ok();
        let Some(profile) = is_granted.then(|| self.profile(state, app, user)).flatten() else {
            return Outcome::Denied(user);
        };
        let identity = Identity::new(profile, &self.options.cluster, app, visit.now);
        let (domain, policies) = (app.spec.domain.clone(), self.options.policies.clone());
        let visitor = Arc::new(Visitor { identity, source, app: app.id, domain, policies });
        *visit.memo = Some(Box::new(Memo { text: text.clone(), visitor: visitor.clone(), index: state.index() }));
        Outcome::Admitted(visitor)
    }

    /// Returns the connection's previous visitor, if they have sent this credential and nothing about them has changed.
    fn remembered(&self, visit: &mut Visit<'_>, text: &Sensitive<String>, is_token: bool) -> Option<Arc<Visitor>> {
        let (state, app, now) = (visit.state, visit.app, visit.now);
        let memo = visit.memo.as_mut()?.downcast_mut::<Memo>()?;
        let (visitor, profile) = (&*memo.visitor, &memo.visitor.identity.profile);
        let is_current = memo.text == *text
            && is_token == matches!(visitor.source, Source::Token(_))
            && visitor.identity.is_recent(now)
            && quorumscale_apps::Visitor::is_admitted(visitor, state, app, now)
            && (memo.index == state.index() || self.profile(state, app, profile.id).as_ref() == Some(profile));
        if !is_current {
            return None;
        }
        memo.index = state.index();
        Some(memo.visitor.clone())
    }

    fn profile(&self, state: &Arc<State>, app: &App, user: UserId) -> Option<Profile> {
        let user = state.user(user)?;
        let providers = self.options.providers.get();
        let (login, email) = (self.names.of(state, &providers, user), self.names.email_of(state, &providers, user));
        Some(Profile::new(state, &self.options.policies.in_force(state), app, user, login, email))
    }
}
