//! The tailnet's settings in Tailscale's format.

use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::{Options, PolicyMode};
use axum::Extension;
use axum::extract::State;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{LocalSettings, settings};
use quorumscale_cluster::WriteContext;
use quorumscale_config::key;
use quorumscale_dns::Certificates;
use quorumscale_settings::{ChangeError, Changes};
use quorumscale_state::State as View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// Returns the operations on settings.
pub fn operations() -> Vec<Operation> {
    const PATH: &str = "/tailnet/{tailnet}/settings";
    vec![
        Operation::get(PATH, "getTailnetSettings", "Shows the tailnet's settings", show),
        Operation::patch(PATH, "updateTailnetSettings", "Changes the tailnet's settings", change).audits(&["settings.set"]).description(
            "The change is atomic, and a field that is absent or null keeps its value. A field that cannot be changed \
             is accepted only with its current value.",
        ),
    ]
}

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const MANAGED_EXTERNALLY: &str = key::POLICY_MANAGED_EXTERNALLY.name();
const EXTERNAL_LINK: &str = key::POLICY_EXTERNAL_LINK.name();
const AUTO_UPDATE: &str = key::AUTO_UPDATE_ENABLED.name();
const REGIONAL: &str = key::NODE_ROUTES_REGIONAL.name();

/// The values of `routeSelection` without and with regional routing.
const ROUTE_SELECTIONS: [&str; 2] = ["active-passive-failover", "regional-routing"];

/// The settings, using Tailscale's names. Unsupported features are reported as disabled.
#[derive(Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Settings {
    /// Always true if the policy is read from a file.
    acls_externally_managed_on: bool,
    acls_external_link: String,
    devices_approval_on: bool,
    devices_auto_updates_on: bool,
    /// `node.expiry`, rounded up. Zero means that node keys do not expire.
    devices_key_duration_days: u64,
    users_approval_on: bool,
    users_role_allowed_to_join_external_tailnets: &'static str,
    network_flow_logging_on: bool,
    regional_routing_on: bool,
    route_selection: &'static str,
    posture_identity_collection_on: bool,
    /// Whether devices can get certificates for their MagicDNS names.
    https_enabled: bool,
}

impl Settings {
    fn of(options: &Options, local: Option<&LocalSettings>, view: &View) -> Self {
        let value = |key| options.settings.get::<bool>(view, key);
        let publishes_challenges = local.is_some_and(|local| local.dns.borrow().certificates != Certificates::Nowhere);
        let expiry = view.settings().map_or(Duration::ZERO, |settings| settings.node_expiry);
        Self {
            acls_externally_managed_on: options.policy_mode == PolicyMode::File
                || value(key::POLICY_MANAGED_EXTERNALLY),
            acls_external_link: options.settings.get(view, key::POLICY_EXTERNAL_LINK),
            devices_approval_on: view.requires_approval(),
            users_approval_on: value(key::USERS_APPROVAL),
            devices_auto_updates_on: value(key::AUTO_UPDATE_ENABLED),
            devices_key_duration_days: expiry.as_secs().div_ceil(DAY.as_secs()),
            users_role_allowed_to_join_external_tailnets: "none",
            regional_routing_on: value(key::NODE_ROUTES_REGIONAL),
            route_selection: ROUTE_SELECTIONS[usize::from(value(key::NODE_ROUTES_REGIONAL))],
            https_enabled: publishes_challenges && !view.base_domain().is_empty(),
            ..Self::default()
        }
    }
}

async fn show(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    ReadState(view): ReadState,
) -> Json<Settings> {
    Json(Settings::of(&options, local.as_deref(), &view))
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct NewSettings {
    /// Sets `policy.managed_externally`.
    acls_externally_managed_on: Option<bool>,
    /// Sets `policy.external_link`.
    acls_external_link: Option<String>,
    /// Sets `devices.approval`.
    devices_approval_on: Option<bool>,
    /// Sets `auto_update.enabled`.
    devices_auto_updates_on: Option<bool>,
    /// Sets `node.expiry`. Zero disables key expiry.
    #[schemars(range(max = u32::MAX))]
    devices_key_duration_days: Option<u32>,
    /// Sets `users.approval`.
    users_approval_on: Option<bool>,
    /// Cannot be changed.
    users_role_allowed_to_join_external_tailnets: Option<String>,
    /// Cannot be changed.
    network_flow_logging_on: Option<bool>,
    /// Sets `node.routes.regional`.
    regional_routing_on: Option<bool>,
    /// Sets `node.routes.regional`: `regional-routing` or `active-passive-failover`.
    route_selection: Option<String>,
    /// Cannot be changed.
    posture_identity_collection_on: Option<bool>,
    /// Cannot be changed here, because certificates require a name server.
    https_enabled: Option<bool>,
}

/// The fields that cannot be changed, and the reasons.
const FIXED: [(&str, &str); 4] = [
    ("usersRoleAllowedToJoinExternalTailnets", "users cannot join other tailnets"),
    ("networkFlowLoggingOn", "flow logs are not supported"),
    ("postureIdentityCollectionOn", "serial numbers are not collected"),
    ("httpsEnabled", "certificates need a domain: run \"quorumscale dns https enable\""),
];

impl NewSettings {
    /// Rejects new values for the fields that cannot be changed.
    fn check_fixed(&self, current: &Settings, policy_mode: PolicyMode) -> Result<(), OperationError> {
        let (wanted, current) = (json!(self), json!(current));
        let in_file_mode = ("aclsExternallyManagedOn", "policy.mode is \"file\" on this replica");
        let fixed = FIXED.into_iter().chain((policy_mode == PolicyMode::File).then_some(in_file_mode));
        let mut changed = fixed.filter(|(name, _)| !wanted[name].is_null() && wanted[name] != current[name]).peekable();
        if changed.peek().is_none() {
            return Ok(());
        }
        Err(changed.fold(OperationError::conflict("changing settings"), |error, (name, reason)| {
            let message = format!("{name} must be {} or absent, not {} ({reason})", current[name], wanted[name]);
            error.at(format!("body.{name}"), message, wanted[name].clone())
        }))
    }

    /// Returns the new value of regional routing. A caller that writes back what it read changes only one of the fields.
    fn regional_routing(&self, current: &Settings) -> Result<Option<bool>, OperationError> {
        let [off, on] = ROUTE_SELECTIONS;
        if let Some(other) = self.route_selection.as_deref().filter(|value| ![off, on].contains(value)) {
            let message = format!("routeSelection must be {off:?} or {on:?}, not {other:?}");
            return Err(OperationError::conflict("changing settings").at("body.routeSelection", message, other.into()));
        }
        let wanted = [self.regional_routing_on, self.route_selection.as_ref().map(|value| value == on)];
        Ok(wanted.into_iter().flatten().find(|wanted| *wanted != current.regional_routing_on))
    }

    fn into_changes(self, regional_routing: Option<bool>) -> Result<Changes, ChangeError> {
        let values: [(&str, Option<Value>); 7] = [
            (REGIONAL, regional_routing.map(Value::from)),
            (key::USERS_APPROVAL.name(), self.users_approval_on.map(Value::from)),
            (MANAGED_EXTERNALLY, self.acls_externally_managed_on.map(Value::from)),
            (EXTERNAL_LINK, self.acls_external_link.map(Value::from)),
            (key::DEVICES_APPROVAL.name(), self.devices_approval_on.map(Value::from)),
            (AUTO_UPDATE, self.devices_auto_updates_on.map(Value::from)),
            (key::NODE_EXPIRY.name(), self.devices_key_duration_days.map(|days| format!("{days}d").into())),
        ];
        Changes::parse(values.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))))
    }
}

async fn change(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<NewSettings>,
) -> Result<Json<Settings>, OperationError> {
    let view = options.cluster.linearizable().await?;
    let current = Settings::of(&options, local.as_deref(), &view);
    body.check_fixed(&current, options.policy_mode)?;
    let regional_routing = body.regional_routing(&current)?;
    let changes = body.into_changes(regional_routing).map_err(refusal)?;
    settings::change(&options, &principal, ctx, &changes).await?.map_err(refusal)?;
    Ok(Json(Settings::of(&options, local.as_deref(), &options.cluster.view())))
}

/// Converts the error of a change. As in Tailscale's API, an invalid value is a bad request.
pub(super) fn refusal(error: ChangeError) -> OperationError {
    match error {
        ChangeError::Write(error) => OperationError::write("changing settings", error),
        ChangeError::Invalid(_) | ChangeError::File(_) => OperationError::bad_request(error.to_string()),
    }
}
