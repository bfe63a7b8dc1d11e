//! Turns certificates for nodes on and off in one step.

use crate::auth::Principal;
use crate::error::OperationError;
use crate::settings::{self, refusal};
use crate::{LocalSettings, Options};
use quorumscale_cluster::Concern;
use quorumscale_cluster::WriteContext;
use quorumscale_config::https::{PROVIDERS, is_secret};
use quorumscale_config::{Config, key};
use quorumscale_dns::provider::ProviderError;
use quorumscale_dns::{Certificates, delegation};
use quorumscale_settings::Changes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The method in which the replicas are the domain's name servers.
pub const REPLICAS: &str = "replicas";

/// An omitted field keeps its value, so an empty request checks the current setup.
#[derive(Default, Deserialize, JsonSchema, Serialize)]
#[serde(default)]
pub struct HttpsSetup {
    /// The public base domain, such as `net.example.com`. Changing it changes every node's DNS name.
    pub domain: String,
    /// The name of a DNS provider, or `replicas` to delegate the domain to the replicas.
    pub method: String,
    /// The provider's fields, such as `api_token`.
    pub credentials: BTreeMap<String, String>,
    /// The provider's zone that contains the domain. Only `rfc2136` cannot find it.
    pub zone: String,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct HttpsStatus {
    pub enabled: bool,
    pub domain: String,
    /// The name of the DNS provider, `replicas` or `external`. Empty if certificates are off.
    pub method: String,
    /// The problems and the remaining steps, such as DNS records to create.
    pub notes: Vec<String>,
    pub providers: Vec<DnsProviderChoice>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct DnsProviderChoice {
    pub name: String,
    pub title: String,
    /// The required fields that are not secret.
    pub fields: Vec<String>,
    pub secrets: Vec<String>,
}

impl HttpsSetup {
    /// Returns the settings to store, where null unsets one. `can_delegate` is false for a hosted tailnet.
    pub fn values(&self, can_delegate: bool) -> Vec<(&'static str, Value)> {
        let texts = [(key::DNS_BASE_DOMAIN, &self.domain), (key::DNS_CERTIFICATES_ZONE, &self.zone)];
        let mut values: Vec<_> =
            texts.iter().filter(|(_, it)| !it.is_empty()).map(|(key, it)| (key.name(), json!(it))).collect();
        let (is_delegated, mut provider) = (self.method == REPLICAS, json!(self.credentials));
        if !self.method.is_empty() {
            provider["name"] = json!(self.method);
            values.extend((!is_delegated).then_some((key::DNS_CHALLENGE_PROVIDER.name(), provider)));
            values.extend(switches(!is_delegated, is_delegated, can_delegate));
        }
        values
    }
}

fn switches(uses_provider: bool, is_delegated: bool, can_delegate: bool) -> Vec<(&'static str, Value)> {
    let mut values = vec![
        (key::DNS_CERTIFICATES_ENABLED.name(), json!(uses_provider)),
        (key::DNS_RFC2136_SERVER.name(), Value::Null),
    ];
    values.extend(
        (can_delegate || is_delegated).then_some((key::DNS_AUTHORITATIVE_AUTOMATIC.name(), json!(is_delegated))),
    );
    values
}

pub fn status(options: &Options, local: Option<&LocalSettings>) -> HttpsStatus {
    let config = options.settings.config(&options.cluster.view());
    // A hosted tailnet can use the cluster's method.
    let inherited =
        local.filter(|_| !options.cluster.tailnet().is_default()).map(|it| it.dns.borrow().certificates.clone());
    let method = match inherited.unwrap_or(config.dns_settings().certificates) {
        Certificates::Nowhere => "",
        Certificates::NameServer => REPLICAS,
        Certificates::Update(_) => "rfc2136",
        Certificates::Command(..) => "external",
        Certificates::Provider => config.provider_for_nodes().map_or("external", |provider| provider.name),
    };
    let concerns = [Concern::Delegation, Concern::NameServer, Concern::DnsProvider];
    let providers = PROVIDERS.iter().map(|kind| {
        let (secrets, fields) = kind.required.iter().map(ToString::to_string).partition(|field| is_secret(field));
        DnsProviderChoice { name: kind.name.into(), title: kind.title.into(), fields, secrets }
    });
    HttpsStatus {
        enabled: !method.is_empty(),
        domain: config.dns.base_domain,
        method: method.into(),
        notes: concerns
            .into_iter()
            .filter(|_| !method.is_empty())
            .filter_map(|it| options.cluster.reported(it))
            .collect(),
        providers: providers.collect(),
    }
}

/// Tests a setup with the real name servers, and stores it unless the provider refuses.
pub async fn enable(
    options: &Options,
    local: Option<&LocalSettings>,
    principal: &Principal,
    ctx: WriteContext,
    setup: &HttpsSetup,
) -> Result<HttpsStatus, OperationError> {
    if !setup.credentials.is_empty() && ["", REPLICAS].contains(&setup.method.as_str()) {
        return Err(OperationError::conflict("credentials are only for a DNS provider: name it as the method"));
    }
    let mut values = setup.values(options.cluster.tailnet().is_default());
    let current = options.settings.config(&*options.cluster.linearizable().await?);
    if setup.method.is_empty() && current.dns_settings().certificates == Certificates::Nowhere {
        if is_inherited(options, local) {
            return Ok(status(options, local));
        }
        if current.https.provider.is_none() {
            let names = PROVIDERS.map(|kind| kind.name).join(", ");
            return Err(OperationError::conflict(format!("choose the domain's DNS provider: {names} or {REPLICAS}")));
        }
        values.push((key::DNS_CERTIFICATES_ENABLED.name(), json!(true)));
    }
    // Even without a change, the test uses the provider's token.
    let switch = Changes::parse([(key::DNS_CERTIFICATES_ENABLED.name().to_owned(), json!(true))]).map_err(refusal)?;
    settings::check_permissions(options, principal, &switch)?;
    let (changes, config) = plan(options, principal, values)?;
    let mut notes =
        check(&config).await.map_err(|error| OperationError::conflict(format!("{error}. Nothing was changed")))?;
    notes.extend(settings::change(options, principal, ctx, &changes).await?.map_err(refusal)?);
    Ok(HttpsStatus { notes, ..status(options, None) })
}

/// Keeps the provider's credentials, which the server's own certificate may need.
pub async fn disable(
    options: &Options,
    local: Option<&LocalSettings>,
    principal: &Principal,
    ctx: WriteContext,
) -> Result<HttpsStatus, OperationError> {
    let (changes, config) = plan(options, principal, switches(false, false, options.cluster.tailnet().is_default()))?;
    if config.dns_settings().certificates != Certificates::Nowhere {
        return Err(OperationError::conflict(
            "the configuration file turns certificates on: remove dns.authoritative.listen_addr, dns.rfc2136 or \
             dns.challenge_command from it",
        ));
    }
    if is_inherited(options, local) {
        return Err(OperationError::conflict(
            "this tailnet uses the default tailnet's method for certificates: turn it off there",
        ));
    }
    if options.cluster.view().is_funnel_enabled() {
        return Err(OperationError::conflict("Funnel needs certificates: disable it first"));
    }
    settings::change(options, principal, ctx, &changes).await?.map_err(refusal)?;
    Ok(status(options, None))
}

fn is_inherited(options: &Options, local: Option<&LocalSettings>) -> bool {
    status(options, local).enabled && !status(options, None).enabled
}

/// Returns the remaining steps for a configuration, or the provider's refusal.
pub async fn check(config: &Config) -> Result<Vec<String>, ProviderError> {
    let domain = &config.dns.base_domain;
    match (config.provider_for_nodes(), &config.dns.authoritative) {
        (Some(provider), _) => provider.test(domain).await,
        (None, Some(own)) => Ok(delegation::problem(domain, &own.zone.name_servers, &own.resolvers)
            .await
            .iter()
            .map(ToString::to_string)
            .collect()),
        (None, None) => Ok(Vec::new()),
    }
}

fn plan(
    options: &Options,
    principal: &Principal,
    values: Vec<(&str, Value)>,
) -> Result<(Changes, Config), OperationError> {
    let changes = Changes::parse(values.into_iter().map(|(key, value)| (key.to_owned(), value))).map_err(refusal)?;
    settings::check_permissions(options, principal, &changes)?;
    let config = options.settings.config_after(&options.cluster.view(), &changes).map_err(refusal)?;
    Ok((changes, config))
}
