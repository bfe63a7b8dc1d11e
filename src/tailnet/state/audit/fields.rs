//! The audited fields of each record. They are stored, so existing fields must keep their form, and none may be secret.

use crate::apps::tokens::AppToken;
use crate::apps::{App, Target, TargetHost};
use crate::node::posture;
use crate::people::directory::{Directory, DirectoryGroup, DirectoryUser};
use crate::{
    ApiKey, ConsoleSession, FederatedIdentity, Invitation, LockConsent, LogDestination, LogStream, ManagedDns,
    Nameserver, Node, OauthClient, Owner, PreAuthKey, Service, ServiceName, StoredValue, Tag, Time, User, UserId,
    Webhook, people, service, sharing, tailnets,
};
use serde::Serialize;
use serde_json::{Value, json};

/// Returns the name servers from `dns nameservers add`, which are stored apart from the settings.
pub(crate) fn nameservers(dns: &ManagedDns) -> Value {
    let server =
        |it: &Nameserver| json!({"address": it.address, "domain": it.domain, "useWithExitNode": it.use_with_exit_node});
    let servers: Vec<_> = dns.nameservers.iter().map(server).collect();
    json!({"dns.nameservers": (!servers.is_empty()).then_some(servers)})
}

pub(crate) fn setting(value: &StoredValue) -> Value {
    match value {
        StoredValue::Text(text) => text.as_str().into(),
        StoredValue::Json(json) => serde_json::from_str(json).unwrap_or_default(),
        StoredValue::Sealed(_) => "(secret)".into(),
    }
}

fn time(time: Option<Time>) -> Option<String> {
    time.map(|time| time.to_string())
}

pub(crate) fn user_and_tags(owner: &Owner) -> (Option<String>, Option<&std::collections::BTreeSet<Tag>>) {
    match owner {
        Owner::User(user) => (Some(user.to_string()), None),
        Owner::Tags(tags) => (None, Some(tags)),
    }
}

pub(crate) fn user(user: &User) -> Value {
    let mut fields = json!(user_without_groups(user));
    fields["groups"] = user.access.groups.iter().map(String::as_str).collect();
    fields
}

#[derive(PartialEq, Serialize)]
pub(super) struct UserFields<'u> {
    disabled: bool,
    email: &'u str,
    name: &'u str,
    role: &'static str,
}

pub(super) fn user_without_groups(user: &User) -> UserFields<'_> {
    UserFields { disabled: user.is_disabled(), email: &user.email, name: &user.name, role: user.access.role.name() }
}

pub(crate) fn node(node: &Node) -> Value {
    let (user, tags) = user_and_tags(&node.owner);
    json!({
        "addresses": node.addresses().collect::<Vec<_>>(), "approved": !node.awaits_approval,
        "approvedRoutes": node.approved_routes, "expiry": time(node.expiry), "name": node.given_name,
        "rejectedRoutes": node.rejected_routes, "tags": tags, "user": user,
    })
}

pub(crate) fn attributes(attributes: &posture::PostureAttributes) -> Value {
    attributes.iter().map(|(name, attribute)| (name.to_string(), json!(attribute.value))).collect()
}

pub(crate) fn auth_key(key: &PreAuthKey) -> Value {
    let (user, tags) = user_and_tags(&key.owner);
    let mut fields = json!({
        "description": key.note.description, "ephemeral": key.ephemeral, "expiry": time(key.expiration),
        "preapproved": key.preapproved, "reusable": key.reusable, "revoked": time(key.revoked), "tags": tags,
        "user": user,
    });
    if let Some(node) = key.note.replaces {
        fields["replaces"] = format!("node {node}").into();
    }
    fields
}

pub(crate) fn api_key(key: &ApiKey) -> Value {
    json!({"expiry": time(key.expiration), "owner": key.owner, "role": key.role.name()})
}

pub(crate) fn oauth_client(client: &OauthClient) -> Value {
    json!({"description": client.note.description, "scopes": client.scopes, "tags": client.tags})
}

pub(crate) fn federated_identity(FederatedIdentity { trust, settings, .. }: &FederatedIdentity) -> Value {
    json!({
        "audience": trust.audience, "claims": trust.claims, "description": settings.description, "issuer": trust.issuer,
        "scopes": settings.scopes, "subject": trust.subject, "tags": settings.tags,
    })
}

pub(crate) fn service(Service { ipv4, ipv6, spec, .. }: &Service) -> Value {
    json!({
        "annotations": spec.annotations, "comment": spec.comment, "displayName": spec.display_name, "ipv4": ipv4,
        "ipv6": ipv6, "ports": spec.ports, "tags": spec.tags,
    })
}

pub(crate) fn app(App { name, spec, .. }: &App) -> Value {
    let target = |Target { host, port }: &Target| match host {
        TargetHost::Node(host) => format!("node {}:{port}", host.node),
        TargetHost::Service { name, .. } => format!("{name}:{port}"),
        TargetHost::Address(ip) => std::net::SocketAddr::new(*ip, *port).to_string(),
    };
    let (targets, tls) = (Vec::from_iter(spec.targets.iter().map(target)), spec.tls.clone().unwrap_or_default());
    let ca = tls.ca.map(|pem| hex::encode(&crate::SecretHash::of(&pem).0[..8]));
    json!({
        "contact": spec.contact, "domain": spec.domain, "healthPath": spec.health_path, "hostHeader": spec.host_header,
        "https": spec.tls.is_some(), "name": name.label(), "publicPaths": spec.public_paths, "targets": targets,
        "title": spec.title, "tlsCaHash": ca, "tlsServerName": tls.server_name, "tlsSkipVerify": tls.skip_verify,
    })
}

pub(crate) fn app_token(token: &AppToken) -> Value {
    let fields =
        json!({"app": token.app.to_string(), "expiry": token.expires.to_string(), "user": token.user.to_string()});
    json!({format!("application token {}", token.id): fields})
}

/// Omits the URL's path, which is often a secret.
pub(crate) fn webhook(webhook: &Webhook) -> Value {
    match webhook.deleted {
        true => Value::Null,
        false => json!({"origin": webhook.url.origin, "subscriptions": webhook.subscriptions}),
    }
}

pub(crate) fn creator<K>(_: &K, user: &UserId) -> Value {
    json!({"creator": user.to_string()})
}

pub(crate) fn person(_: &UserId, person: &people::Person) -> Value {
    json!({
        "endDate": time(person.end), "guest": person.is_guest.then_some(true),
        "needsApproval": person.needs_approval.then_some(true),
    })
}

pub(crate) fn account(_: &UserId, account: &people::accounts::Account) -> Value {
    let passkeys: Vec<_> = account.passkeys.iter().map(|passkey| &passkey.name).collect();
    json!({"hasAuthenticator": account.totp.is_some(), "hasPassword": account.password.is_some(), "passkeys": passkeys})
}

pub(crate) fn invitation<K>(_: &K, invite: &people::invites::Invite) -> Value {
    json!({format!("invitation {}", invite.id): {"expiry": invite.expires.to_string(), "user": invite.user.to_string()}})
}

pub(crate) fn replica_invitation<K>(_: &K, invitation: &Invitation) -> Value {
    let replica = invitation.admission.as_ref().map(|admission| admission.replica);
    json!({format!("replica invitation {}", invitation.id): {"expiry": invitation.expires.to_string(), "replica": replica}})
}

pub(crate) fn directory(domain: &str, Directory { token, issuer, link_by, .. }: &Directory) -> Value {
    json!({format!("scim {domain}"): {"active": token.is_some(), "issuer": issuer, "linkBy": link_by.to_string()}})
}

pub(crate) fn directory_user(_: &UserId, user: &DirectoryUser) -> Value {
    json!({"scimActive": user.content.profile.is_active, "scimDomain": user.domain, "scimName": user.name})
}

/// Each member's own record shows the groups that they join or leave.
pub(crate) fn directory_group(_: &u64, group: &DirectoryGroup) -> Value {
    json!({"members": group.content.len(), "name": group.policy_name()})
}

pub(crate) fn session(session: &ConsoleSession) -> Value {
    json!({"owner": session.owner})
}

pub(crate) fn hosts(_: &ServiceName, approvals: &service::Approvals) -> Value {
    approvals.iter().map(|(node, approval)| (format!("host {node}"), json!(approval))).collect()
}

pub(crate) fn lock_consent((): &(), consent: &LockConsent) -> Value {
    json!({"lockConsent": {"expiry": consent.expires.to_string(), "node": consent.node.map(|node| node.to_string())}})
}

pub(crate) fn tailnet((): &(), tailnet: &tailnets::Tailnet) -> Value {
    json!({
        "deleted": tailnet.deletion.is_some(), "name": tailnet.name, "quotas": tailnet.quotas,
        "suspended": tailnet.is_suspended,
    })
}

pub(crate) fn share(_: &u64, sharing::Share { terms, recipients, .. }: &sharing::Share) -> Value {
    let recipients: Vec<_> = recipients.iter().map(|(_, name)| name).collect();
    json!({
        "allowExitNode": terms.allows_exit_node, "email": terms.email, "multiUse": terms.is_multi_use,
        "node": terms.node.to_string(), "recipients": recipients,
    })
}

pub(crate) fn received_share<K>(_: &K, received: &sharing::ReceivedShare) -> Value {
    json!({format!("share {}", received.share): received.name})
}

/// Omits the URL, which can contain a token.
pub(crate) fn log_stream((): &(), LogStream { config, .. }: &LogStream) -> Value {
    let bucket = if let LogDestination::S3(bucket) = &config.destination { Some(&bucket.name) } else { None };
    json!({"logStream": {"bucket": bucket, "uploadPeriodMinutes": config.upload_period_minutes}})
}
