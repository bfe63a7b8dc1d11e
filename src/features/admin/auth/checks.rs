//! The permission checks of a [`Principal`].

use super::{Permission, Principal};
use crate::error::OperationError;
use quorumscale_policy::PolicyView;
use quorumscale_state::{Issuer, Scope, Tag};
use std::collections::BTreeSet;

impl Principal {
    /// Returns true if the caller has a permission. A member has it only for their own resources.
    pub fn has(&self, permission: Permission) -> bool {
        match self.grant() {
            Some(grant) => grant.scopes.iter().any(|scope| permission.is_in_scope(scope)),
            None => self.role().is_some_and(|role| permission.extent(role).is_some()),
        }
    }

    /// Returns an error unless the caller has at least one of these permissions.
    pub fn require(&self, any_of: &[Permission]) -> Result<(), OperationError> {
        if any_of.iter().any(|permission| self.has(*permission)) { Ok(()) } else { Err(self.refusal(any_of)) }
    }

    /// Returns the issuer of the credentials that the caller creates, or an error for a member or a token.
    pub fn require_issuer(&self) -> Result<Issuer, OperationError> {
        self.issuer().filter(|_| self.member().is_none()).ok_or_else(|| self.refusal(&[Permission::Administer]))
    }

    fn refusal(&self, any_of: &[Permission]) -> OperationError {
        let needed = any_of.first().copied().unwrap_or(Permission::Administer);
        let (action, least) = (needed.action(), needed.least_role());
        match (self.role(), self.issuer()) {
            _ if self.is_outage_session() => OperationError::forbidden(format!(
                "this is a read-only outage session, which cannot {action}: run \"quorumscale console\" again when the \
                 cluster accepts writes"
            )),
            (Some(role), Some(Issuer::ApiKey(_))) => OperationError::forbidden("Forbidden").because(format!(
                "this API key has the role {role}, which cannot {action}: create another with \"quorumscale apikeys \
                 create --role {least}\""
            )),
            (Some(role), _) => OperationError::forbidden(format!(
                "you are signed in with the role {role}, which cannot {action}: ask an admin"
            )),
            (None, _) => {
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
        let Some(grant) = self.grant() else { return self.require(&[Permission::Administer]) };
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
        let Some(grant) = self.grant() else { return Ok(()) };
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
        let Some(grant) = self.grant() else {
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
