//! The authenticated caller of a request and its permission checks.

use super::Permission;
use super::token::Grant;
use crate::error::OperationError;
use quorumscale_policy::PolicyView;
use quorumscale_state::people::issuance::person_behind;
use quorumscale_state::{Issuer, Role, Scope, State, Tag, UserId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The caller of a request. The middleware adds it as an extension.
#[derive(Clone, Debug)]
pub enum Principal {
    /// A caller on the Unix socket, an API key, or a console session with a role above member.
    Operator(Operator),
    /// A user who manages their own nodes in the console.
    Member(UserId),
    /// An OAuth client or federated identity that presents an access token.
    OauthClient(Arc<Grant>),
}

/// A caller whose role applies to the whole tailnet.
#[derive(Clone, Debug)]
pub struct Operator {
    pub role: Role,
    /// The owner label of the key or session, which is often a user name. May be empty.
    pub owner: String,
    /// The credential that authenticated the request. Links that the request creates are revoked with it.
    pub credential: Issuer,
    /// The user whose access the credential depends on. API keys that the request creates depend on that user, too.
    pub user: Option<UserId>,
}

impl Principal {
    /// Returns the user if the caller is a member, who may only access their own resources.
    pub fn member(&self) -> Option<UserId> {
        match self {
            Self::Member(user) => Some(*user),
            Self::Operator(_) | Self::OauthClient(_) => None,
        }
    }

    /// Returns the caller as an operator. Used by operations that the permission table restricts to operators.
    pub fn operator(&self) -> Result<&Operator, OperationError> {
        match self {
            Self::Operator(operator) => Ok(operator),
            Self::Member(_) | Self::OauthClient(_) => Err(self.refusal(&[Permission::Administer])),
        }
    }

    /// Returns the user that the credential belongs to.
    pub fn user(&self, view: &State) -> Option<UserId> {
        match self {
            Self::Operator(Operator { user, credential, .. }) => user.or_else(|| person_behind(view, credential)),
            Self::Member(user) => Some(*user),
            Self::OauthClient(_) => None,
        }
    }

    /// Returns true if the caller has a permission. A member has it only for their own resources.
    pub fn has(&self, permission: Permission) -> bool {
        match self {
            Self::Operator(operator) => permission.extent(operator.role).is_some(),
            Self::Member(_) => permission.extent(Role::Member).is_some(),
            Self::OauthClient(grant) => grant.scopes.iter().any(|scope| permission.is_in_scope(scope)),
        }
    }

    /// Returns an error unless the caller has at least one of these permissions.
    pub fn require(&self, any_of: &[Permission]) -> Result<(), OperationError> {
        if any_of.iter().any(|permission| self.has(*permission)) { Ok(()) } else { Err(self.refusal(any_of)) }
    }

    fn refusal(&self, any_of: &[Permission]) -> OperationError {
        let needed = any_of.first().copied().unwrap_or(Permission::Administer);
        let (action, least) = (needed.action(), needed.least_role());
        match self {
            Self::Operator(Operator { role, credential: Issuer::ApiKey(_), .. }) => {
                OperationError::forbidden("Forbidden").because(format!(
                    "this API key has the role {role}, which cannot {action}: create another with \"quorumscale \
                     apikeys create --role {least}\""
                ))
            }
            Self::Operator(Operator { role, .. }) => OperationError::forbidden(format!(
                "you are signed in with the role {role}, which cannot {action}: ask an admin"
            )),
            Self::Member(_) => OperationError::forbidden(format!(
                "you are signed in with the role member, which cannot {action}: ask an admin"
            )),
            Self::OauthClient(_) => {
                let scopes: Vec<_> = any_of.iter().filter_map(|permission| permission.scope()).collect();
                OperationError::forbidden(match scopes.is_empty() {
                    true => format!("an OAuth token cannot {action}: use an API key"),
                    false => format!("token is missing the required scope {}", scopes.join(" or ")),
                })
            }
        }
    }

    /// Prevents a token from granting a scope that it does not have. The caller has already been permitted to manage
    /// OAuth clients or federated identities.
    pub fn check_scope_grant(&self, scope: &Scope) -> Result<(), OperationError> {
        let Self::OauthClient(grant) = self else { return self.require(&[Permission::Administer]) };
        if !grant.scopes.iter().any(|own| own.gives(scope.as_str())) {
            return Err(OperationError::forbidden(format!(
                "client may not be granted scope {scope} beyond the creating token"
            )));
        }
        if scope.as_str() == "all" && !grant.has_all_tags {
            return Err(OperationError::forbidden("a token that is limited to some tags may not grant the scope all"));
        }
        Ok(())
    }

    /// Prevents a token from changing or deleting an OAuth client or federated identity that has more access than it
    /// could grant.
    pub fn check_control(
        &self,
        policy: &PolicyView,
        scopes: &BTreeSet<Scope>,
        tags: &BTreeSet<Tag>,
    ) -> Result<(), OperationError> {
        let Self::OauthClient(grant) = self else { return Ok(()) };
        let scope = scopes
            .iter()
            .find(|scope| self.check_scope_grant(scope).is_err())
            .map(|scope| format!("the scope {scope}"));
        let tag = || tags.iter().find(|tag| !grant.has_all_tags && !policy.may_tags_own(&grant.tags, tag));
        match scope.or_else(|| tag().map(ToString::to_string)) {
            Some(access) => Err(OperationError::forbidden(format!(
                "this token cannot change a client with {access}, which it cannot grant: use an admin's API key"
            ))),
            None => Ok(()),
        }
    }

    /// Checks that the caller may assign these tags. An OAuth client may assign its token's tags, and any tags that
    /// they own according to `tagOwners`. With the `all` scope, it may assign any defined tag.
    pub fn check_tag_assignment(&self, policy: &PolicyView, tags: &BTreeSet<Tag>) -> Result<(), OperationError> {
        let Self::OauthClient(grant) = self else {
            return if tags.is_empty() { Ok(()) } else { self.require(&[Permission::ManageNodes]) };
        };
        for tag in tags {
            if !policy.defines_tag(tag) {
                return Err(OperationError::bad_request(format!(
                    "tag {tag} is not defined in policy: add it to tagOwners"
                )));
            }
            if !grant.has_all_tags && !policy.may_tags_own(&grant.tags, tag) {
                return Err(OperationError::forbidden(format!("token may not assign tag {tag}")));
            }
        }
        Ok(())
    }
}
