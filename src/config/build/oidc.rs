//! Parses the `oidc` section.

use crate::keys;
use crate::reader::{Reader, default_of};
use crate::tree::Value;
use crate::{ClientSecret, Oidc, Pkce, Usernames, WhenUnavailable, key, restrictions};
use quorumscale_policy::is_provider_name;
use quorumscale_state::Role;
use quorumscale_util::sensitive::Sensitive;
use std::time::Duration;

const PROVIDERS: &str = "oidc.providers";
const REFRESH_INTERVAL: Duration = Duration::from_secs(3600);

/// Authorization parameters that the login flow sets itself. They cannot be overridden.
const OWN_PARAMETERS: [&str; 10] = [
    "client_id",
    "client_secret",
    "code_challenge",
    "code_challenge_method",
    "nonce",
    "redirect_uri",
    "request",
    "response_type",
    "scope",
    "state",
];

/// Returns the provider in `oidc.issuer`, and those in `oidc.providers`.
pub(super) fn providers(reader: &mut Reader) -> Vec<Oidc> {
    let mut all: Vec<Oidc> = provider(reader, Oidc::DEFAULT_NAME).into_iter().collect();
    let named = match reader.any(PROVIDERS) {
        Some(Value::Map(named)) => named,
        None => Vec::new(),
        Some(_) => {
            reader.problem(PROVIDERS, "", "must map each provider's name to a section with the same keys as oidc");
            Vec::new()
        }
    };
    for (name, section) in named {
        let name = name.to_ascii_lowercase();
        let read = match section {
            Value::Map(entries) => {
                reader.nested(&format!("{PROVIDERS}.{name}"), "oidc", entries, |reader| provider(reader, &name))
            }
            _ => None,
        };
        match read {
            None => reader.problem(PROVIDERS, &name, "must be a section with issuer, client_id and client_secret"),
            Some(_) if !is_provider_name(&name) || all.iter().any(|known| known.name == name) => {
                reader.problem(PROVIDERS, &name, "must have a unique name that consists of letters, digits and dashes");
            }
            Some(new) if all.iter().any(|known| overlap(&known.issuer, &new.issuer)) => {
                reader.problem(
                    PROVIDERS,
                    &name,
                    "has an issuer URL that overlaps with that of another provider: remove one of them",
                );
            }
            Some(new) => all.push(new),
        }
    }
    if all.len() > 1 {
        let is_open = |provider: &&Oidc| provider.allowed_domains.is_empty() && provider.allowed_users.is_empty();
        for Oidc { name, .. } in all.iter().filter(is_open).filter(|provider| provider.name != Oidc::DEFAULT_NAME) {
            reader.warn(format!(
                "{PROVIDERS}.{name} has no allowed_domains or allowed_users, so its new users don't get email \
                 addresses that the policy names: set one of them"
            ));
        }
    }
    check_admission(reader, &all);
    add_console_roles(reader, &mut all);
    all
}

/// Adds the console's administrators and viewers to the roles of the provider in `oidc.issuer`.
fn add_console_roles(reader: &mut Reader, providers: &mut [Oidc]) {
    for (key, role) in [("console.admins", Role::Admin), ("console.viewers", Role::Auditor)] {
        for entry in reader.list(key) {
            match providers.iter_mut().find(|provider| provider.name == Oidc::DEFAULT_NAME) {
                Some(provider) => provider.roles.push((role, entry)),
                None => reader.problem(key, &entry, "requires an identity provider: set oidc.issuer"),
            }
        }
    }
}

/// Users are identified by `ISSUER/SUBJECT`, so a provider could claim the users of one whose URL is below its own.
fn overlap(one: &str, other: &str) -> bool {
    one.trim_end_matches('/').split('/').zip(other.trim_end_matches('/').split('/')).all(|(a, b)| a == b)
}

fn roles(reader: &mut Reader) -> Vec<(Role, String)> {
    let keys = [
        ("oidc.roles.admin", Role::Admin),
        ("oidc.roles.network_admin", Role::NetworkAdmin),
        ("oidc.roles.auditor", Role::Auditor),
    ];
    keys.into_iter().flat_map(|(key, role)| reader.list(key).into_iter().map(move |entry| (role, entry))).collect()
}

fn requests_offline_access(scope: &[String], params: &[(String, String)]) -> bool {
    scope.iter().any(|name| name == "offline_access")
        || params.iter().any(|(name, value)| name == "access_type" && value == "offline")
}

/// Reports providers that would let anyone in.
fn check_admission(reader: &mut Reader, all: &[Oidc]) {
    let needs_approval = reader.get(key::USERS_APPROVAL);
    for Oidc { name, issuer, .. } in all.iter().filter(|provider| provider.is_open_to_public() && !needs_approval) {
        let section = if name == Oidc::DEFAULT_NAME { name.clone() } else { format!("{PROVIDERS}.{name}") };
        let reason = format!("{section}.issuer {issuer:?}: anyone can have an account there");
        let remedy = format!("set {section}.allowed_users, or list only your own domains in {section}.allowed_domains");
        reader.ignore_with_warning(
            format!("{reason}: {remedy}, or set users.approval to true"),
            format!("{reason}, so new users need an admin's approval. To admit people automatically, {remedy}"),
        );
    }
    let has_main = all.iter().any(|provider| provider.name == Oidc::DEFAULT_NAME);
    let Some(open) = all.iter().find(|provider| !has_main && !provider.has_allowed_list()) else { return };
    for key in ["oidc.allowed_domains", "oidc.allowed_users", "oidc.allowed_groups"] {
        if !reader.list(key).is_empty() {
            let name = &open.name;
            reader.lost_restrictions.push(format!(
                "{key} applies only to oidc.issuer, which is not set, so {name} admits everyone: move the list to \
                 {PROVIDERS}.{name}, or remove it"
            ));
        }
    }
}

fn provider(reader: &mut Reader, name: &str) -> Option<Oidc> {
    // Read every key first so that all problems are reported.
    let issuer = issuer(reader);
    let client_id = reader.non_empty("oidc.client_id");
    let client_secret = client_secret(reader);
    let when_unavailable = match reader.boolean("oidc.only_start_if_oidc_is_available") {
        Some(true) => WhenUnavailable::Refuse,
        // Unlike Headscale, default to serving: a replica must be able to restart while the provider is down.
        Some(false) | None => WhenUnavailable::Serve,
    };
    let scope = scope(reader);
    let extra_params = extra_params(reader);
    let allowed_domains = allowed_domains(reader);
    let allowed_users = reader.list("oidc.allowed_users");
    let allowed_groups = reader.list("oidc.allowed_groups");
    let email_verified_required = reader.get(key::OIDC_EMAIL_VERIFIED_REQUIRED);
    let use_expiry_from_token = reader.get(key::OIDC_USE_EXPIRY_FROM_TOKEN);
    let (pkce, detects_pkce) = pkce(reader);
    let roles = roles(reader);
    let interval = reader.duration("oidc.refresh_interval");
    let expects_refresh_tokens = interval.is_some() || requests_offline_access(&scope, &extra_params);
    let refresh_interval = Some(interval.unwrap_or(REFRESH_INTERVAL)).filter(|interval| !interval.is_zero());
    let refresh_grace_period = reader.get(key::OIDC_REFRESH_GRACE_PERIOD);
    let groups_claim = reader.text_or_default("oidc.groups_claim");
    let omits_empty_groups = reader.boolean("oidc.omits_empty_groups");
    let usernames = match reader.boolean("oidc.trust_usernames") {
        Some(true) => Usernames::Trusted,
        Some(false) => Usernames::Untrusted,
        None => Usernames::KeepStored,
    };
    let Some(issuer) = issuer else {
        let unused: Vec<_> = keys::KEYS.iter().map(|key| key.path).filter(|path| path.starts_with("oidc.")).collect();
        let unused: Vec<_> = unused.into_iter().filter(|path| *path != PROVIDERS && reader.is_set(path)).collect();
        if !unused.is_empty() {
            reader.warn(format!("ignoring {}: oidc.issuer is not set", unused.join(", ")));
        }
        return None;
    };
    if client_id.is_none() {
        reader.problem("oidc.client_id", "", "is missing: oidc.issuer needs the client ID that the provider assigned");
    }
    // Public clients use PKCE instead of a secret.
    if client_secret.is_none() && pkce.is_none() {
        let reason = "is missing: set it or oidc.client_secret_path, or enable oidc.pkce for a public client";
        reader.problem("oidc.client_secret", "", reason);
    }
    Some(Oidc {
        name: name.into(),
        roles,
        refresh_interval,
        expects_refresh_tokens,
        refresh_grace_period,
        groups_claim,
        omits_empty_groups,
        usernames,
        issuer,
        when_unavailable,
        client_id: client_id.unwrap_or_default(),
        client_secret: client_secret.unwrap_or(ClientSecret::Text(Sensitive::default())),
        scope,
        extra_params,
        allowed_domains,
        allowed_users,
        allowed_groups,
        email_verified_required,
        use_expiry_from_token,
        pkce,
        detects_pkce,
    })
}

fn issuer(reader: &mut Reader) -> Option<String> {
    const KEY: &str = "oidc.issuer";
    let text = reader.non_empty(KEY)?;
    let uri: Option<http::Uri> = text.parse().ok();
    let host = uri.as_ref().and_then(|uri| uri.host()).unwrap_or_default().to_owned();
    match uri.as_ref().and_then(|uri| uri.scheme_str()) {
        Some("http" | "https") if host.is_empty() || text.contains('@') => {
            reader.problem(KEY, &text, "must include a host, as in https://id.example.com");
        }
        Some("https") => {}
        Some("http") => {
            if host != "localhost"
                && !host.trim_matches(['[', ']']).parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback())
            {
                reader.warn(format!(
                    "{KEY} {text:?}: plain HTTP lets anyone on the network path impersonate users: use https://"
                ));
            }
        }
        _ => reader.problem(KEY, &text, "must be a URL that starts with https://, as in https://id.example.com"),
    }
    if text.contains(['?', '#']) {
        reader.problem(KEY, &text, "must not contain a query or a fragment");
    }
    Some(text)
}

/// Reads the client secret, given inline, as `file:PATH`, or in `oidc.client_secret_path`.
fn client_secret(reader: &mut Reader) -> Option<ClientSecret> {
    const KEY: &str = "oidc.client_secret";
    let text = reader.non_empty(KEY).map(Sensitive::new);
    let file = reader.expanded_path("oidc.client_secret_path");
    match (text, file) {
        (Some(_), Some(file)) => {
            let reason = "cannot be combined with oidc.client_secret: remove one of them";
            reader.problem("oidc.client_secret_path", &file.display().to_string(), reason);
            None
        }
        (Some(text), None) => match quorumscale_util::secret_file::path(&text) {
            Some(path) => reader.expanded(KEY, path).map(ClientSecret::File),
            None => Some(ClientSecret::Text(text)),
        },
        (None, Some(file)) => Some(ClientSecret::File(file)),
        (None, None) => None,
    }
}

fn scope(reader: &mut Reader) -> Vec<String> {
    const KEY: &str = "oidc.scope";
    let mut scope = reader.list(KEY);
    if scope.is_empty() {
        return default_of(KEY).split(' ').map(String::from).collect();
    }
    if !scope.iter().any(|name| name == "openid") {
        reader.warn(format!("{KEY} does not include the required scope \"openid\": adding it"));
        scope.insert(0, "openid".into());
    }
    scope
}

fn extra_params(reader: &mut Reader) -> Vec<(String, String)> {
    const KEY: &str = "oidc.extra_params";
    let entries = match reader.any(KEY) {
        None => return Vec::new(),
        Some(Value::Map(entries)) => entries,
        Some(Value::Text(text)) if text.is_empty() => return Vec::new(),
        Some(other) => {
            reader.problem(KEY, &other.display(), "must be a map of names to values");
            return Vec::new();
        }
    };
    let mut params = Vec::new();
    for (name, value) in entries {
        reader.lost_restrictions.extend(restrictions::in_parameter(&name));
        match value {
            _ if OWN_PARAMETERS.contains(&name.as_str()) => {
                reader.problem(KEY, &name, "is reserved for the login flow: remove it");
            }
            Value::Text(value) => params.push((name, value)),
            other => reader.problem(KEY, &format!("{name}: {}", other.display()), "must be a single value"),
        }
    }
    params
}

fn allowed_domains(reader: &mut Reader) -> Vec<String> {
    const KEY: &str = "oidc.allowed_domains";
    let listed = reader.list(KEY);
    let domains: Vec<String> = listed.iter().map(|text| text.strip_prefix('@').unwrap_or(text).to_owned()).collect();
    for domain in domains.iter().filter(|domain| domain.contains('@')) {
        reader.problem(KEY, domain, "must be a domain without an \"@\", such as example.com");
    }
    domains
}

/// Returns the method if PKCE is enabled, and whether that is left to discovery.
fn pkce(reader: &mut Reader) -> (Option<Pkce>, bool) {
    let method = if reader.get(key::OIDC_PKCE_METHOD) == "plain" { Pkce::Plain } else { Pkce::S256 };
    let is_enabled = reader.boolean("oidc.pkce.enabled");
    ((is_enabled == Some(true)).then_some(method), is_enabled.is_none())
}
