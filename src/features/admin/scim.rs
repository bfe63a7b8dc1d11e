//! Connects SCIM clients, and applies their changes.

use crate::auth::Principal;
use crate::error::OperationError;
use crate::secret::SecretWrite;
use crate::{Options, WriteContext, edit_people};
use quorumscale_cluster::WriteError;
use quorumscale_config::key;
use quorumscale_operations::providers;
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
    /// How logins are matched with provisioned users: `email` (the default, which also compares `externalId` with the
    /// subject) or only by `external-id`.
    link_by: Option<String>,
}

/// Creates or replaces the token of a domain. Returns the token, and the issuer whose logins are linked.
pub async fn connect(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    new: NewConnection,
) -> Result<(String, String), OperationError> {
    let (domain, view) = (new.domain()?, options.cluster.linearizable().await?);
    let current = directory::all(&view).find(|(other, _)| *other == domain).map(|(_, current)| current);
    let link_by = match &new.link_by {
        Some(text) => text
            .parse()
            .map_err(|_| OperationError::conflict(format!("cannot link by {text:?}: use email or external-id")))?,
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

pub async fn disconnect(options: &Options, ctx: WriteContext, domain: &str) -> Result<(), OperationError> {
    let edit = PeopleEdit::Directory(DirectoryEdit::Disconnect(domain.to_ascii_lowercase()));
    edit_people(options, ctx.0, "disconnecting SCIM", edit).await.map(drop)
}

/// Applies a client's change, and returns the ID of its resource. Returns `None` if the resource has since changed.
pub async fn provision(
    options: &Options,
    origin: Origin,
    token: SecretHash,
    change: Provision,
) -> Result<Option<String>, OperationError> {
    let mut caller = AuditAuthor::Provider.into();
    if let Provision::PutUser(revision, profile) = &change {
        let config = options.settings.config(&options.cluster.view());
        let all = providers::describe(&config.oidc, &[&revision.name, &profile.email]);
        caller = providers::caller(&options.cluster, AuditAuthor::Provider, &all).unwrap_or(caller);
    }
    let edit = PeopleEdit::Directory(DirectoryEdit::Provision { token, change: change.into() });
    match options.cluster.acting_as(caller).submit(origin.into(), FeatureEdit::People(edit)).await {
        Ok(Done::Changes(id)) => Ok(Some(id.concat())),
        Ok(_) => Ok(Some(String::new())),
        Err(WriteError::Refused(Refused::Stale)) => Ok(None),
        Err(error) => Err(OperationError::write("provisioning", error)),
    }
}

impl NewConnection {
    /// Warns if the default issuer would let what looks like a partner manage the main provider's users.
    pub fn caution(&self, options: &Options) -> Option<String> {
        let (view, allowed) = (options.cluster.view(), options.setting(key::OIDC_ALLOWED_DOMAINS));
        let known: Vec<&str> =
            directory::all(&view).map(|(domain, _)| domain).chain(allowed.iter().map(String::as_str)).collect();
        let is_foreign = !known.is_empty() && !known.iter().any(|domain| domain.eq_ignore_ascii_case(&self.domain));
        (is_foreign && self.issuer.is_none()).then(|| {
            "this token can manage the users of oidc.issuer. If it is for a partner, connect again with their issuer".into()
        })
    }

    fn domain(&self) -> Result<String, OperationError> {
        let is_label = |label: &str| !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        let is_valid = self.domain.len() <= 253 && self.domain.contains('.') && self.domain.split('.').all(is_label);
        let invalid =
            || OperationError::conflict(format!("{:?} is not a domain: use a name such as example.com", self.domain));
        is_valid.then(|| self.domain.to_ascii_lowercase()).ok_or_else(invalid)
    }

    fn issuer(&self, options: &Options, current: Option<&Directory>) -> Result<String, OperationError> {
        match self.issuer.as_ref().or(current.map(|it| &it.issuer).filter(|issuer| !issuer.is_empty())) {
            None => Ok(options.setting(key::OIDC_ISSUER)),
            Some(issuer) if issuer.parse::<http::Uri>().is_ok_and(|url| url.scheme().is_some()) => Ok(issuer.clone()),
            Some(issuer) => {
                Err(OperationError::conflict(format!("{issuer:?} is not a URL: use the issuer from the oidc settings")))
            }
        }
    }
}
