//! Connects SCIM clients, and applies their changes.

use super::edit_people;
use super::secret::SecretWrite;
use crate::Options;
use crate::auth::Principal;
use crate::rest::problem::ApiError;
use crate::rest::request::WriteContext;
use quorumscale_cluster::WriteError;
use quorumscale_config::key;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::directory::{self, Directory, DirectoryEdit, LinkBy, Provision};
use quorumscale_state::{AuditAuthor, Done, FeatureEdit, Origin, Refused, SecretHash};
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewConnection {
    /// The suffix of the groups in policies, as in `group:ops@example.com`.
    domain: String,
    /// The OpenID provider that these users log in with. The default is the current value, or else `oidc.issuer`.
    issuer: Option<String>,
    /// How logins are matched with provisioned users: `email` (the default) or `external-id`.
    link_by: Option<String>,
}

/// Creates or replaces the token of a domain. Returns the token, and the issuer whose logins are linked.
pub(crate) async fn connect(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    new: NewConnection,
) -> Result<(String, String), ApiError> {
    let (domain, view) = (new.domain()?, options.cluster.linearizable().await?);
    let current = directory::all(&view).find(|(other, _)| *other == domain).map(|(_, current)| current);
    let link_by = match &new.link_by {
        Some(text) => text
            .parse()
            .map_err(|_| ApiError::conflict(format!("cannot link by {text:?}: use email or external-id")))?,
        None => current.map_or(LinkBy::Email, |current| current.link_by),
    };
    let (issuer, mut write) = (new.issuer(options, current)?, SecretWrite::new(options, ctx.0));
    let token = |write: &SecretWrite| format!("hskey-scim-{}-{}", &write.secret("prefix")[..12], write.secret("token"));
    let new = Directory {
        token: Some(SecretHash::of(&token(&write))),
        issuer: issuer.clone(),
        link_by,
        creator: principal.user(&view),
    };
    write
        .commit("connecting SCIM", &format!("{new:?}"), PeopleEdit::Directory(DirectoryEdit::Connect(domain, new)))
        .await?;
    Ok((token(&write), issuer))
}

pub(crate) async fn disconnect(options: &Options, ctx: WriteContext, domain: &str) -> Result<(), ApiError> {
    let edit = PeopleEdit::Directory(DirectoryEdit::Disconnect(domain.to_ascii_lowercase()));
    edit_people(options, ctx.0, "disconnecting SCIM", edit).await.map(drop)
}

/// Applies a client's change, and returns the ID of its resource. Returns `None` if the resource has since changed.
pub(crate) async fn provision(
    options: &Options,
    origin: Origin,
    token: SecretHash,
    change: Provision,
) -> Result<Option<String>, ApiError> {
    let edit = PeopleEdit::Directory(DirectoryEdit::Provision { token, change: change.into() });
    match options.cluster.acting_as(AuditAuthor::Provider).submit(origin.into(), FeatureEdit::People(edit)).await {
        Ok(Done::Changes(id)) => Ok(Some(id.concat())),
        Ok(_) => Ok(Some(String::new())),
        Err(WriteError::Refused(Refused::Stale)) => Ok(None),
        Err(error) => Err(ApiError::write("provisioning", error)),
    }
}

impl NewConnection {
    fn domain(&self) -> Result<String, ApiError> {
        let is_label = |label: &str| !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        let is_valid = self.domain.len() <= 253 && self.domain.contains('.') && self.domain.split('.').all(is_label);
        let invalid =
            || ApiError::conflict(format!("{:?} is not a domain: use a name such as example.com", self.domain));
        is_valid.then(|| self.domain.to_ascii_lowercase()).ok_or_else(invalid)
    }

    fn issuer(&self, options: &Options, current: Option<&Directory>) -> Result<String, ApiError> {
        match self.issuer.as_ref().or(current.map(|it| &it.issuer).filter(|issuer| !issuer.is_empty())) {
            None => Ok(options.setting(key::OIDC_ISSUER)),
            Some(issuer) if issuer.parse::<http::Uri>().is_ok_and(|url| url.scheme().is_some()) => Ok(issuer.clone()),
            Some(issuer) => {
                Err(ApiError::conflict(format!("{issuer:?} is not a URL: use the issuer from the oidc settings")))
            }
        }
    }
}
