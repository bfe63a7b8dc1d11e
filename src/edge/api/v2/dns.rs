//! The DNS operations. Each reads a part of the [`DnsConfiguration`], or replaces it with an [`Update`].

use super::settings::refusal;
use crate::Options;
use crate::openapi::{Describe, Draft};
use crate::rest::body::{Body, MAX_BODY, read_json};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::request::ReadState;
use crate::rest::schema;
use axum::extract::{FromRequest, Request, State};
use quorumscale_admin::dns;
use quorumscale_admin::dns::nameservers::configuration::{DnsConfiguration, DnsFlags, DnsResolver};
use quorumscale_admin::dns::nameservers::update::{NewResolver, Update};
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the operations on DNS settings.
pub fn operations() -> Vec<Operation> {
    const NAMESERVERS: &str = "/tailnet/{tailnet}/dns/nameservers";
    const PREFERENCES: &str = "/tailnet/{tailnet}/dns/preferences";
    const SEARCH_PATHS: &str = "/tailnet/{tailnet}/dns/searchpaths";
    const SPLIT: &str = "/tailnet/{tailnet}/dns/split-dns";
    const CONFIGURATION: &str = "/tailnet/{tailnet}/dns/configuration";
    vec![
        Operation::get(NAMESERVERS, "listDnsNameservers", "Lists the global name servers", show_nameservers),
        Operation::post(NAMESERVERS, "setDnsNameservers", "Replaces the global name servers", set_nameservers)
            .audits(&["settings.set", "dns.nameserver.remove"]),
        Operation::get(PREFERENCES, "getDnsPreferences", "Shows whether MagicDNS is enabled", show_preferences),
        Operation::post(PREFERENCES, "setDnsPreferences", "Enables or disables MagicDNS", set_preferences)
            .audits(&["settings.set"]),
        Operation::get(SEARCH_PATHS, "listDnsSearchPaths", "Lists the search domains", show_search_paths),
        Operation::post(SEARCH_PATHS, "setDnsSearchPaths", "Replaces the search domains", set_search_paths)
            .audits(&["settings.set"]),
        Operation::get(SPLIT, "getSplitDns", "Lists the name servers of individual domains", show_split),
        Operation::put(SPLIT, "setSplitDns", "Replaces all split DNS domains", set_split)
            .audits(&["settings.set", "dns.nameserver.remove"]),
        Operation::patch(SPLIT, "updateSplitDns", "Replaces the name servers of the given domains", update_split)
            .audits(&["settings.set", "dns.nameserver.remove"])
            .description("Null or an empty list removes a domain. Other domains are not affected."),
        Operation::get(CONFIGURATION, "getDnsConfiguration", "Shows the DNS configuration", show_configuration),
        Operation::post(CONFIGURATION, "setDnsConfiguration", "Replaces the DNS configuration", set_configuration)
            .audits(&["settings.set", "dns.nameserver.remove"])
            .description("An absent field is empty or false, so MagicDNS is disabled unless the request enables it."),
    ]
}

/// Applies an update, and returns the resulting configuration.
async fn apply(options: &Options, ctx: WriteContext, update: Update) -> Result<DnsConfiguration, OperationError> {
    dns::update(options, ctx, &update).await?.map_err(refusal)?;
    Ok(DnsConfiguration::of(&options.settings, &options.cluster.view()))
}

fn addresses(resolvers: Vec<DnsResolver>) -> Vec<String> {
    resolvers.into_iter().map(|resolver| resolver.address).collect()
}

/// Tailscale's Go client fails to decode this response if it has any other field.
#[derive(Default, Deserialize, JsonSchema, Serialize)]
#[serde(default)]
struct Nameservers {
    /// IP addresses with optional ports, or DNS-over-HTTPS URLs.
    dns: Vec<String>,
}

#[derive(JsonSchema, Serialize)]
struct UpdatedNameservers {
    dns: Vec<String>,
    #[serde(rename = "magicDNS")]
    magic_dns: bool,
}

async fn show_nameservers(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<Nameservers> {
    Json(Nameservers { dns: addresses(DnsConfiguration::of(&options.settings, &view).nameservers) })
}

async fn set_nameservers(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<Nameservers>,
) -> Result<Json<UpdatedNameservers>, OperationError> {
    let update = Update { global: Some(NewResolver::list(body.dns)), ..Update::default() };
    let now = apply(&options, ctx, update).await?;
    Ok(Json(UpdatedNameservers { dns: addresses(now.nameservers), magic_dns: now.preferences.magic_dns }))
}

#[derive(Deserialize, JsonSchema, Serialize)]
struct Preferences {
    /// Whether nodes can reach each other by name.
    #[serde(rename = "magicDNS")]
    magic_dns: bool,
}

async fn show_preferences(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<Preferences> {
    Json(Preferences { magic_dns: DnsConfiguration::of(&options.settings, &view).preferences.magic_dns })
}

async fn set_preferences(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<Preferences>,
) -> Result<Json<Preferences>, OperationError> {
    let now = apply(&options, ctx, Update { magic_dns: Some(body.magic_dns), ..Update::default() }).await?;
    Ok(Json(Preferences { magic_dns: now.preferences.magic_dns }))
}

#[derive(Default, Deserialize, JsonSchema, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct SearchPaths {
    /// The domains in which clients look up short names, after the base domain.
    search_paths: Vec<String>,
}

async fn show_search_paths(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<SearchPaths> {
    Json(SearchPaths { search_paths: DnsConfiguration::of(&options.settings, &view).search_paths })
}

async fn set_search_paths(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<SearchPaths>,
) -> Result<Json<SearchPaths>, OperationError> {
    let now = apply(&options, ctx, Update { search_paths: Some(body.search_paths), ..Update::default() }).await?;
    Ok(Json(SearchPaths { search_paths: now.search_paths }))
}

/// The addresses of each domain's name servers.
type SplitDns = BTreeMap<String, Vec<String>>;
type NewSplitDns = BTreeMap<String, Option<Vec<String>>>;

/// Extracts a map from domains to name servers. [`Body`] would reject the domains as unknown properties.
struct SplitBody(BTreeMap<String, Vec<NewResolver>>);

impl<S: Send + Sync> FromRequest<S> for SplitBody {
    type Rejection = ApiError;

    async fn from_request(request: Request, _state: &S) -> Result<Self, ApiError> {
        const EXPECTED: &str = r#"the request body must be a JSON object such as {"corp.example.com": ["10.0.0.53"]}"#;
        let domains: NewSplitDns = read_json(MAX_BODY, request)
            .await?
            .and_then(serde_json::from_value)
            .map_err(|error| OperationError::bad_request(EXPECTED).because(error))?;
        let entry = |(domain, list): (String, Option<_>)| (domain, NewResolver::list(list.unwrap_or_default()));
        Ok(Self(domains.into_iter().map(entry).collect()))
    }
}

impl Describe for SplitBody {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 413]);
        (draft.body, draft.body_is_required) = (Some(schema::of::<NewSplitDns>()), true);
    }
}

fn split_addresses(configuration: DnsConfiguration) -> Json<SplitDns> {
    Json(configuration.split_dns.into_iter().map(|(domain, resolvers)| (domain, addresses(resolvers))).collect())
}

async fn show_split(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<SplitDns> {
    split_addresses(DnsConfiguration::of(&options.settings, &view))
}

async fn set_split(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    SplitBody(split): SplitBody,
) -> Result<Json<SplitDns>, OperationError> {
    apply(&options, ctx, Update { split, removes_other_domains: true, ..Update::default() }).await.map(split_addresses)
}

async fn update_split(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    SplitBody(split): SplitBody,
) -> Result<Json<SplitDns>, OperationError> {
    apply(&options, ctx, Update { split, ..Update::default() }).await.map(split_addresses)
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct NewConfiguration {
    /// The name servers for all domains.
    nameservers: Vec<DnsResolver>,
    /// The name servers of individual domains.
    #[serde(rename = "splitDNS")]
    split_dns: BTreeMap<String, Option<Vec<DnsResolver>>>,
    /// The domains in which clients look up short names, after the base domain.
    search_paths: Vec<String>,
    preferences: DnsFlags,
}

async fn show_configuration(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<DnsConfiguration> {
    Json(DnsConfiguration::of(&options.settings, &view))
}

async fn set_configuration(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<NewConfiguration>,
) -> Result<Json<DnsConfiguration>, OperationError> {
    let list = |resolvers: Vec<DnsResolver>| resolvers.into_iter().map(NewResolver::from).collect::<Vec<_>>();
    let update = Update {
        global: Some(list(body.nameservers)),
        split: body
            .split_dns
            .into_iter()
            .map(|(domain, servers)| (domain, list(servers.unwrap_or_default())))
            .collect(),
        removes_other_domains: true,
        search_paths: Some(body.search_paths),
        magic_dns: Some(body.preferences.magic_dns),
        override_local_dns: Some(body.preferences.override_local_dns),
    };
    apply(&options, ctx, update).await.map(Json)
}
