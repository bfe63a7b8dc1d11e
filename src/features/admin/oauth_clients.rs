//! Creates, updates and deletes OAuth clients and federated identities.

use crate::auth::{CLIENT_PREFIX, Principal};
use crate::auth_keys::check_description;
use crate::error::{OperationError, unexpected};
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_operations::secret::NewKey;
use quorumscale_state::{
    Command, Done, FederatedIdentity, FederationEdit, KeyNote, OauthClient, OauthSettings, Scope, State as View, Tag,
    TrustRules,
};
use quorumscale_util::outbound::Outbound;
use std::net::IpAddr;
use std::sync::Arc;

/// The maximum number of claim rules.
const MAX_CLAIM_RULES: usize = 32;

/// The maximum length of a subject, an audience, a claim's name or a pattern, in bytes.
const MAX_TEXT: usize = 512;

pub async fn create(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    settings: OauthSettings,
) -> Result<(NewKey, OauthClient), OperationError> {
    const ACTION: &str = "creating oauth client";
    let view = options.cluster.linearizable().await?;
    check_settings(options, &view, principal, &settings)?;
    let OauthSettings { scopes, tags, description } = settings;
    let note = KeyNote { creator: principal.user(&view), description, ..KeyNote::default() };
    let command = |key: &NewKey| Command::CreateOauthClient {
        id: key.prefix.clone(),
        hash: key.hash(),
        scopes: scopes.clone(),
        tags: tags.clone(),
        note: note.clone(),
    };
    match NewKey::create(&options.cluster, CLIENT_PREFIX, ctx, command).await {
        Ok((key, Done::OauthClient(created))) => Ok((key, created)),
        Ok((_, other)) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(OperationError::write(ACTION, error)),
    }
}

pub async fn update(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: String,
    settings: OauthSettings,
) -> Result<OauthClient, OperationError> {
    const ACTION: &str = "updating oauth client";
    let view = options.cluster.linearizable().await?;
    check_control(options, &view, principal, &id)?;
    check_settings(options, &view, principal, &settings)?;
    match write(options, ctx, ACTION, Command::UpdateOauthClient { id, settings }).await? {
        Done::OauthClient(updated) => Ok(updated),
        other => Err(unexpected(ACTION, &other)),
    }
}

pub async fn delete(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: String,
) -> Result<(), OperationError> {
    check_control(options, &*options.cluster.linearizable().await?, principal, &id)?;
    write(options, ctx, "deleting oauth client", Command::DeleteOauthClient { id }).await.map(drop)
}

/// Creates an identity. The issuer is not contacted until a workload presents a token.
pub async fn create_identity(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    trust: TrustRules,
    settings: OauthSettings,
) -> Result<Box<FederatedIdentity>, OperationError> {
    const ACTION: &str = "creating federated identity";
    check_trust(&options.outbound, &trust)?;
    let view = options.cluster.linearizable().await?;
    check_settings(options, &view, principal, &settings)?;
    let creator = principal.user(&view);
    check_defined(options, &view, settings.tags.iter())?;
    // Only the key's random prefix is used, because an identity has no secret.
    let command = |key: &NewKey| {
        let (id, mut trust) = (format!("{}{}", FederatedIdentity::ID_PREFIX, key.prefix), trust.clone());
        if trust.audience.is_empty() {
            trust.audience = format!("quorumscale/{id}");
        }
        Command::EditFederatedIdentity {
            id,
            edit: FederationEdit::Create { trust, settings: settings.clone(), creator },
        }
    };
    match NewKey::create(&options.cluster, FederatedIdentity::ID_PREFIX, ctx, command).await {
        Ok((_, Done::FederatedIdentity(created))) => Ok(created),
        Ok((_, other)) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(OperationError::write(ACTION, error)),
    }
}

/// Replaces an identity's rules and settings. Without an audience, it keeps its current one.
pub async fn update_identity(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: String,
    mut trust: TrustRules,
    settings: OauthSettings,
) -> Result<Box<FederatedIdentity>, OperationError> {
    const ACTION: &str = "updating federated identity";
    let view = options.cluster.linearizable().await?;
    let current = find_identity(&view, &id)?;
    check_control(options, &view, principal, &id)?;
    check_trust(&options.outbound, &trust)?;
    if trust.audience.is_empty() {
        trust.audience.clone_from(&current.trust.audience);
    }
    check_settings(options, &view, principal, &settings)?;
    check_defined(options, &view, settings.tags.difference(&current.settings.tags))?;
    let edit = FederationEdit::Update { trust, settings };
    match write(options, ctx, ACTION, Command::EditFederatedIdentity { id, edit }).await? {
        Done::FederatedIdentity(updated) => Ok(updated),
        other => Err(unexpected(ACTION, &other)),
    }
}

/// Deletes an identity, which revokes its tokens.
pub async fn delete_identity(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: String,
) -> Result<(), OperationError> {
    check_control(options, &*options.cluster.linearizable().await?, principal, &id)?;
    let command = Command::EditFederatedIdentity { id, edit: FederationEdit::Delete };
    write(options, ctx, "deleting federated identity", command).await.map(drop)
}

/// Returns an identity, or 404.
pub fn find_identity<'v>(view: &'v View, id: &str) -> Result<&'v Arc<FederatedIdentity>, OperationError> {
    view.federated_identity(id).ok_or_else(|| {
        OperationError::not_found("federated identity not found")
            .because(format!("no identity has the client ID {id:?}"))
    })
}

/// Checks that the caller may change the OAuth client or federated identity with this ID, if there is one.
fn check_control(options: &Options, view: &View, principal: &Principal, id: &str) -> Result<(), OperationError> {
    let client = view.oauth_client(id).map(|it| (&it.scopes, &it.tags));
    match client.or(view.federated_identity(id).map(|it| (&it.settings.scopes, &it.settings.tags))) {
        Some((scopes, tags)) => principal.check_control(&options.policies.in_force(view), scopes, tags),
        None => Ok(()),
    }
}

/// Checks that settings are complete, and don't grant more than the caller has.
fn check_settings(
    options: &Options,
    view: &View,
    principal: &Principal,
    settings: &OauthSettings,
) -> Result<(), OperationError> {
    check_complete(settings)?;
    settings.scopes.iter().try_for_each(|scope| principal.check_scope_grant(scope))?;
    principal.check_tag_assignment(&options.policies.in_force(view), &settings.tags)
}

/// Checks the rules for settings that apply to every caller.
pub fn check_complete(settings: &OauthSettings) -> Result<(), OperationError> {
    let OauthSettings { scopes, tags, description } = settings;
    check_description(description)?;
    if scopes.is_empty() {
        return Err(OperationError::bad_request("an OAuth client must declare at least one scope"));
    }
    if tags.is_empty() && scopes.iter().any(Scope::needs_tags) {
        let error = OperationError::bad_request("tags are required when scopes include devices:core or auth_keys");
        return Err(error.because("add the tag that new nodes should get"));
    }
    Ok(())
}

/// Rejects tags that the policy doesn't define, because a workload would only fail later, when it tries to join.
fn check_defined<'t>(
    options: &Options,
    view: &View,
    mut tags: impl Iterator<Item = &'t Tag>,
) -> Result<(), OperationError> {
    let policy = options.policies.in_force(view);
    match tags.find(|tag| !policy.defines_tag(tag)) {
        Some(tag) => {
            Err(OperationError::bad_request(format!("tag {tag} is not defined in policy: add it to tagOwners")))
        }
        None => Ok(()),
    }
}

pub fn check_trust(outbound: &Outbound, trust: &TrustRules) -> Result<(), OperationError> {
    let TrustRules { issuer, subject, audience, claims } = trust;
    check_issuer(outbound, issuer)?;
    check_text("subject", subject)?;
    if !audience.is_empty() {
        check_text("audience", audience)?;
    }
    if claims.len() > MAX_CLAIM_RULES {
        let text = format!("customClaimRules has {} rules, but the limit is {MAX_CLAIM_RULES}", claims.len());
        return Err(OperationError::bad_request(text));
    }
    for (name, pattern) in claims {
        check_text("each name in customClaimRules", name)?;
        check_text(&format!("the rule for the claim {name:?}"), pattern)?;
    }
    check_owner(trust)
}

pub(crate) fn check_owner(trust: &TrustRules) -> Result<(), OperationError> {
    trust.owner_problem().map_or(Ok(()), |problem| Err(OperationError::bad_request(problem)))
}

fn check_issuer(outbound: &Outbound, issuer: &str) -> Result<(), OperationError> {
    let invalid = || OperationError::bad_request("invalid issuer");
    if issuer.is_empty() {
        return Err(OperationError::bad_request(
            "issuer is required: use the URL in the \"iss\" claim of the workload's tokens",
        ));
    }
    let url = outbound.check_url(issuer).map_err(|error| invalid().because(error))?;
    if url.query().is_some() {
        return Err(invalid().because("the URL must not contain a query"));
    }
    if url.path().ends_with(quorumscale_jwt::discovery::PATH) {
        return Err(invalid().because(format!("remove {} from {issuer:?}", quorumscale_jwt::discovery::PATH)));
    }
    // Anyone who can intercept plain HTTP could substitute their own signing keys.
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if url.scheme_str() != Some("https") && !is_loopback {
        return Err(invalid().because(format!("{issuer:?} must start with https://")));
    }
    Ok(())
}

fn check_text(field: &str, text: &str) -> Result<(), OperationError> {
    if (1..=MAX_TEXT).contains(&text.len()) && !text.contains(char::is_control) {
        return Ok(());
    }
    Err(OperationError::bad_request(format!("{field} must be a single line of 1 to {MAX_TEXT} bytes, got {text:?}")))
}
