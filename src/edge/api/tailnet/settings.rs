//! Tailnet-wide settings.

use crate::Options;
use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::{Operation, Reach};
use crate::rest::request::ReadState;
use crate::route::operation;
use axum::extract::State;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::dns::nameservers;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::settings::{self, refusal};
use quorumscale_cluster::WriteContext;
use quorumscale_config::settings::{DefaultValue, Kind, SECTIONS, Section, Setting, ValueSource};
use quorumscale_settings::{Changes, CurrentValue};
use quorumscale_state::State as View;
use quorumscale_state::tailnets::SettingScope;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::sync::Arc;

/// All settings, as applied by the responding replica.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
pub struct SettingList {
    /// Increases with every change.
    pub version: u64,
    pub settings: Vec<SettingEntry>,
    /// When listing, the settings that differ between replicas. After a change, warnings about the new values.
    pub warnings: Vec<String>,
}

/// A setting and its current value.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
pub struct SettingEntry {
    pub key: String,
    pub section: String,
    /// `boolean`, `number`, `duration`, `choice`, `text`, `list` or `yaml`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The valid values of a `choice`.
    pub choices: Vec<String>,
    pub description: String,
    /// The default value in human-readable form.
    pub default: String,
    /// `null` for a secret, and for a setting that is unset, is derived from others or is read from a file.
    pub value: Value,
    /// The value as a single human-readable line.
    pub display: String,
    pub source: ValueSource,
    /// The value in this replica's file, if the cluster overrides it with a different one.
    pub overridden: Option<String>,
    pub secret: bool,
    /// Whether the caller may change the setting.
    pub editable: bool,
    /// The setting's name in the console.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// The section's title in the console, if it differs from `section`.
    #[serde(default, rename = "sectionLabel", skip_serializing_if = "Option::is_none")]
    pub section_label: Option<String>,
    /// The text that the console shows, if it differs from `description`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The page that explains the setting, relative to `/console/manual/`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manual: Option<String>,
    /// A sample value for a `list`, with one item per line, or for `yaml`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example: Option<String>,
}

#[derive(JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SettingsPreview {
    /// The identity providers that the change removes, and that still have users.
    pub removed_providers: Vec<RemovedProvider>,
    /// The users who are disabled at once, because their provider is removed or its `allowed_*` lists leave them out.
    #[serde(default)]
    pub losing_access: Vec<UserLosingAccess>,
}

#[derive(JsonSchema, Serialize, Deserialize)]
pub struct UserLosingAccess {
    pub id: String,
    pub name: String,
    pub nodes: usize,
}

#[derive(JsonSchema, Serialize, Deserialize)]
pub struct RemovedProvider {
    pub issuer: String,
    pub users: usize,
    /// Whether the change adds another provider. If so, the users keep their nodes for 24 hours, so that they can be moved.
    #[serde(default)]
    pub replaced: bool,
    pub warning: String,
}

/// The result of an import.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
pub struct SettingsImport {
    /// The replica whose file was read.
    pub replica: u64,
    /// The settings that were stored, or would be in a dry run.
    pub imported: Vec<String>,
    /// The keys that can be deleted from the file.
    pub redundant: Vec<String>,
    pub warnings: Vec<String>,
}

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listSettings, get, "/settings", "Lists the tailnet-wide settings and their sources", list),
        operation!(V1::changeSettings, patch, "/settings", "Sets or unsets tailnet-wide settings", change)
            .audits(&["settings.set", "settings.unset", "dns.nameserver.remove", "user.review", "user.disable"])
            .description("The change is atomic. Each setting requires the permission for its section.")
            .needs(Permission::ManageSettings)
            .or(Permission::ManageNetwork),
        operation!(
            V1::previewSettings,
            post,
            "/settings/preview",
            "Lists the consequences of a change that need confirmation",
            preview
        )
        .changes_nothing()
        .needs(Permission::Administer),
        operation!(
            V1::importSettings,
            post,
            "/settings/import",
            "Imports tailnet-wide settings from this replica's configuration file",
            import,
        )
        .audits(&["settings.set"])
        .description("Values that the cluster already has are kept.")
        .reach(Reach::CLUSTER),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct NewValues {
    /// The new values by key. null unsets one.
    #[schemars(extend("additionalProperties" = {"maxLength": Setting::MAX_BYTES}))]
    values: Map<String, Value>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct ImportOptions {
    /// Reports the result without storing anything.
    dry_run: bool,
}

async fn list(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ReadState(view): ReadState,
) -> Json<SettingList> {
    Json(describe_all(&options, &principal, &view, view.settings_warnings()))
}

async fn change(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<NewValues>,
) -> Result<Json<SettingList>, OperationError> {
    let changes = Changes::parse(body.values).map_err(refusal)?;
    let warnings = settings::change(&options, &principal, ctx, &changes).await?.map_err(refusal)?;
    Ok(Json(describe_all(&options, &principal, &options.cluster.view(), warnings)))
}

async fn preview(
    State(options): State<Arc<Options>>,
    principal: Principal,
    Body(body): Body<NewValues>,
) -> Result<Json<SettingsPreview>, OperationError> {
    let changes = Changes::parse(body.values).map_err(refusal)?;
    let consequences = settings::preview(&options, &principal, &changes).await?;
    let removed = consequences.removed_providers.into_iter().map(|it| RemovedProvider {
        warning: it.to_string(),
        issuer: it.issuer,
        users: it.users,
        replaced: it.is_replaced,
    });
    let users = consequences.losing_access.into_iter();
    let users = users.map(|it| UserLosingAccess { id: it.id.to_string(), name: it.name, nodes: it.nodes });
    Ok(Json(SettingsPreview { removed_providers: removed.collect(), losing_access: users.collect() }))
}

async fn import(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    OptionalBody(body): OptionalBody<ImportOptions>,
) -> Result<Json<SettingsImport>, OperationError> {
    let imported = settings::import(&options, ctx, body.dry_run).await?;
    let owned = |keys: Vec<&str>| keys.into_iter().map(str::to_owned).collect();
    Ok(Json(SettingsImport {
        replica: options.cluster.id().0,
        imported: owned(imported.keys),
        redundant: owned(imported.redundant),
        warnings: imported.notes,
    }))
}

fn describe_all(options: &Options, principal: &Principal, view: &View, warnings: Vec<String>) -> SettingList {
    let sections = SECTIONS.iter().flat_map(|section| section.settings.iter().map(move |_| section));
    let entries = options.settings.list(view).into_iter().zip(sections);
    let settings = entries
        .filter(|((setting, _), _)| view.tailnet().is_none() || SettingScope::of(setting.key) != SettingScope::Cluster)
        .map(|((setting, current), section)| {
            let current = nameservers::complete(&options.settings, view, setting.key, current);
            let editable = settings::is_editable(options, principal, setting);
            describe(setting, section, current, editable)
        })
        .collect();
    let warnings = warnings.iter().map(|warning| quorumscale_util::redact::text(warning).into()).collect();
    SettingList { version: view.settings_version(), settings, warnings }
}

fn describe(setting: &Setting, section: &Section, current: CurrentValue, editable: bool) -> SettingEntry {
    let (kind, choices): (_, &[&str]) = match setting.kind {
        Kind::Boolean => ("boolean", &[]),
        Kind::Number => ("number", &[]),
        Kind::Duration | Kind::Expiry => ("duration", &[]),
        Kind::Choice(choices) => ("choice", choices),
        Kind::Text | Kind::Secret | Kind::Directory | Kind::Path | Kind::ListenAddr => ("text", &[]),
        Kind::List => ("list", &[]),
        Kind::Structure | Kind::Providers | Kind::DnsProvider | Kind::RelayMap => ("yaml", &[]),
    };
    let default = match setting.default {
        DefaultValue::Derived(text) => text.to_owned(),
        _ => setting.default_value().map(|value| setting.display(&value)).unwrap_or_default(),
    };
    let files: Vec<_> = current.files.iter().map(|path| path.display().to_string()).collect();
    let display = match &current.value {
        Some(value) => setting.display(value),
        None if !files.is_empty() => format!("(read from {})", files.join(", ")),
        None if !default.is_empty() => format!("({default})"),
        None => String::new(),
    };
    let secret = setting.kind == Kind::Secret;
    SettingEntry {
        key: setting.key.into(),
        section: section.title.into(),
        kind: kind.into(),
        choices: choices.iter().map(ToString::to_string).collect(),
        description: setting.description.into(),
        default,
        value: current.value.filter(|_| !secret).map(|value| setting.redact(&value)).unwrap_or_default(),
        display,
        source: current.source,
        overridden: current.overridden.map(|value| setting.display(&value)),
        secret,
        editable,
        label: setting.label.map(Into::into),
        section_label: section.label.map(Into::into),
        help: setting.help.map(Into::into),
        manual: setting.manual_link().map(Into::into),
        example: match kind {
            "list" => setting.example.map(|items| items.replace(' ', "\n")),
            "yaml" => setting.example.map(Into::into),
            _ => None,
        },
    }
}
