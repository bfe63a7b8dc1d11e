//! Connects SCIM clients, and applies their changes.

use crate::auth::Principal;
use crate::error::OperationError;
use crate::secret::SecretWrite;
use crate::{Options, edit_people};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::WriteError;
use quorumscale_config::key;
use quorumscale_operations::providers;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::directory::{self, Directory, DirectoryEdit, LinkBy, Provision};
use quorumscale_state::people::moving;
use quorumscale_state::{AuditAuthor, Caller, Command, Done, Origin, Refused, SecretHash, State};
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewConnection {
    /// The suffix of the groups in policies, as in `group:ops@example.com`.
    domain: String,
    /// The OpenID provider that these users log in with. The default is the current value, or else `oidc.issuer`.
    /// Without it, a directory that may be a partner's can only provision addresses in its own domain. It is
    /// required if neither the provider's settings nor its users have an address.
    issuer: Option<String>,
    /// How logins are matched with provisioned users: `email` (the default, which also compares `externalId` with the
    /// subject) or only by `external-id`.
    link_by: Option<String>,
}

/// Creates or replaces the token of a domain. Returns the token and the connection.
pub async fn connect(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    new: NewConnection,
) -> Result<(String, Directory), OperationError> {
    let (domain, view) = (new.domain()?, options.cluster.linearizable().await?);
    let current = directory::all(&view).find(|(other, _)| *other == domain).map(|(_, current)| current);
    let link_by = match &new.link_by {
        Some(text) => text
            .parse()
            .map_err(|_| OperationError::conflict(format!("cannot link by {text:?}: use email or external-id")))?,
        None => current.map_or(LinkBy::Email, |current| current.link_by),
    };
    let (issuer, mut write) = (new.issuer(options, current)?, SecretWrite::new(options, ctx));

    let is_confined = new.issuer.is_none()
        && current
            .filter(|it| !it.issuer.is_empty())
            .map_or_else(|| new.is_confined(options, &view, &issuer), |it| Ok(it.is_confined))?;
    let new = Directory {
        token: Some(SecretHash::of(&token(&write))),
        issuer,
        link_by,
        creator: principal.user(&view),
        is_confined,
    };
    write
        .commit(
            "connecting SCIM",
            &format!("{new:?}"),
            PeopleEdit::Directory(DirectoryEdit::Connect(domain, new.clone())),
        )
        .await?;
    Ok((token(&write), new))
}

pub(crate) fn token(write: &SecretWrite) -> String {
    format!("hskey-scim-{}-{}", &write.secret("prefix")[..12], write.secret("token"))
}

pub async fn disconnect(options: &Options, ctx: WriteContext, domain: &str) -> Result<(), OperationError> {
    let edit = PeopleEdit::Directory(DirectoryEdit::Disconnect(domain.to_ascii_lowercase()));
    edit_people(options, ctx, "disconnecting SCIM", edit).await.map(drop)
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
        caller = Caller { providers: all, ..AuditAuthor::Provider.into() };
    }
    let edit = PeopleEdit::Directory(DirectoryEdit::Provision { token, change: change.into() });
    match options.cluster.acting_as(caller).submit(origin.into(), Command::People(edit)).await {
        Ok(Done::Provisioned(id)) => Ok(Some(id.to_string())),
        Ok(_) => Ok(Some(String::new())),
        Err(WriteError::Refused(Refused::Stale)) => Ok(None),
        Err(error) => Err(OperationError::write("provisioning", error)),
    }
}

impl NewConnection {
    /// Returns true if the directory may be a partner's: the issuer is only a default, and it already has a directory or
    /// most of its users are in other domains. Fails if nothing shows whose directory it is.
    fn is_confined(&self, options: &Options, view: &State, issuer: &str) -> Result<bool, OperationError> {
        let config = options.settings.config(view);
        let provider = config.oidc.iter().find(|it| it.issuer == issuer);
        let is_own = |domain: &str| domain.eq_ignore_ascii_case(&self.domain);
        let listed = provider.iter().flat_map(|it| {
            it.allowed_domains
                .iter()
                .chain(&it.allowed_users)
                .chain(it.roles.iter().map(|(_, entry)| entry).filter(|entry| entry.contains('@')))
        });
        let used = moving::users(view, issuer).map(|(user, _)| &user.email);
        let known = listed.chain(used).filter_map(|it| it.rsplit('@').next()).filter(|it| !it.is_empty());
        let (own, other): (Vec<&str>, Vec<_>) = known.partition(|domain| is_own(domain));
        // A few guests from a partner don't make its domain the provider's.
        let is_allowed = provider.is_some_and(|it| it.allowed_domains.iter().any(|domain| is_own(domain)));
        let is_foreign = !is_allowed && !other.is_empty() && own.len() <= other.len();
        let is_second = directory::all(view).any(|(_, other)| other.issuer == issuer && !other.is_confined);
        if !issuer.is_empty() && own.is_empty() && other.is_empty() && !is_second {
            return Err(OperationError::conflict(format!(
                "cannot tell which provider the users of {} log in with: name its issuer, such as --issuer {issuer} \
                 for your own directory",
                self.domain
            )));
        }
        Ok(!issuer.is_empty() && (is_foreign || is_second))
    }

    fn domain(&self) -> Result<String, OperationError> {
        // As in `oidc.allowed_domains`, the domain may be written like the end of an address.
        let domain = quorumscale_dns::values::name(self.domain.strip_prefix('@').unwrap_or(&self.domain));
        let invalid =
            || OperationError::conflict(format!("{:?} is not a domain: use a name such as example.com", self.domain));
        domain.ok().map(|domain| domain.to_string()).filter(|domain| domain.contains('.')).ok_or_else(invalid)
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
