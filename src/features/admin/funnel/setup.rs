//! Sets up Funnel's requirements with stored settings and a policy change, so that no replica needs a restart.

use super::attribute;
use crate::Options;
use crate::error::OperationError;
use crate::policy::validation::{refused, validate_for_write};
use crate::policy::{reapplying, refuse_if_external, save_edit};
use crate::settings::{BASE_DOMAIN, refusal};
use quorumscale_cluster::WriteContext;
use quorumscale_dns::Certificates;
use quorumscale_settings::Changes;
use quorumscale_state::{DnsName, State as View};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

const GRANTING: &str = "adding the funnel attribute to the policy";

/// The requirements to set up. Omitted fields leave the current configuration as it is.
#[derive(Default, PartialEq, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Setup {
    /// The public base domain, such as `net.example.com`. Changing it changes every node's DNS name. The replicas
    /// become its name servers, unless certificates are already configured in another way.
    domain: String,
    /// The replicas' host names for the domain's NS records. The default is the host of the server URL.
    name_servers: Vec<String>,
    /// The ingresses' addresses behind NAT or a load balancer: `REPLICA=IP` for one replica, or `IP` for all.
    addresses: Vec<String>,
    /// The tags, groups or users to give the `funnel` attribute in the policy.
    allow: Vec<String>,
}

impl Setup {
    /// Validates all changes, applies them, and returns notes for the admin.
    pub(super) async fn apply(&self, options: &Options, ctx: &WriteContext) -> Result<Vec<String>, OperationError> {
        if *self == Self::default() {
            return Ok(Vec::new());
        }
        let view = options.cluster.linearizable().await?;
        // The first attempt got past these steps, and an admin may have changed their results since.
        if ctx.idempotency_key.as_ref().is_some_and(|key| view.remembered_outcome(key).is_some()) {
            return Ok(Vec::from_iter(self.sets_up_dns().then(|| delegation_step(options)).flatten()));
        }
        let changes = self.settings(options, &view)?;
        options.settings.validate(&view, &changes).map_err(refusal)?;
        if let Some(text) = self.policy(options, &view)? {
            validate_for_write(options, view.clone(), text).await?.map_err(|error| refused(GRANTING, &error))?;
        }

        // The idempotency key is left for the command that follows these steps.
        let ctx = WriteContext { idempotency_key: None, ..ctx.clone() };
        let mut notes = options.settings.change(&ctx, &changes).await.map_err(refusal)?;
        reapplying(|| self.grant(options, &ctx)).await?;
        notes.extend(self.sets_up_dns().then(|| delegation_step(options)).flatten());
        Ok(notes)
    }

    fn sets_up_dns(&self) -> bool {
        !self.domain.is_empty() || !self.name_servers.is_empty()
    }

    fn settings(&self, options: &Options, view: &View) -> Result<Changes, OperationError> {
        let mut values = Vec::new();
        if !self.domain.is_empty() {
            let domain = self.domain.parse::<DnsName>()?;
            if !crate::funnel::is_public(domain.as_str()) {
                return Err(OperationError::conflict(format!(
                    "{domain} is not a public domain: use a subdomain of a domain that you own, such as net.example.com"
                )));
            }
            values.push((BASE_DOMAIN, json!(domain.as_str())));
        }
        match options.settings.config(view).dns_settings().certificates {
            Certificates::Nowhere if self.sets_up_dns() => values.push(("dns.authoritative.automatic", json!(true))),
            Certificates::Update(_) | Certificates::Command(..) | Certificates::Provider
                if !self.name_servers.is_empty() =>
            {
                return Err(OperationError::conflict(
                    "other name servers host the base domain (see \"quorumscale dns https status\"): omit the name \
                     servers",
                ));
            }
            _ => {}
        }
        self.check_replicas(view)?;
        let lists = [("dns.authoritative.name_servers", &self.name_servers), ("funnel.addresses", &self.addresses)];
        values.extend(lists.into_iter().filter(|(_, list)| !list.is_empty()).map(|(key, list)| (key, json!(list))));
        Changes::parse(values.into_iter().map(|(key, value)| (key.to_owned(), value))).map_err(refusal)
    }

    fn check_replicas(&self, view: &View) -> Result<(), OperationError> {
        let mut named = self.addresses.iter().filter_map(|entry| entry.split_once('=')?.0.parse::<u64>().ok());
        match named.find(|id| view.replicas().all(|replica| replica.id.0 != *id)) {
            Some(id) => Err(OperationError::conflict(format!(
                "there is no replica {id}: \"quorumscale cluster status\" lists the replicas' IDs"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the text of the new policy, if it has to change.
    fn policy(&self, options: &Options, view: &View) -> Result<Option<String>, OperationError> {
        let Some(text) = attribute::grant(view.policy().map_or("", |policy| &policy.text), &self.allow)? else {
            return Ok(None);
        };
        refuse_if_external(options, view, "add the funnel attribute to nodeAttrs in its source")?;
        Ok(Some(text))
    }

    async fn grant(&self, options: &Options, ctx: &WriteContext) -> Result<(), OperationError> {
        let view = options.cluster.linearizable().await?;
        let Some(text) = self.policy(options, &view)? else { return Ok(()) };
        save_edit(options, ctx.clone(), GRANTING, view.policy_version(), text).await
    }
}

/// Describes the DNS records and the open ports that the replicas' name servers need.
fn delegation_step(options: &Options) -> Option<String> {
    let dns = options.settings.config(&options.cluster.view()).dns;
    Some(format!(
        "At your DNS provider, delegate {} with an NS record for {}. Open UDP and TCP port 53 and TCP port 443 on the \
         replicas.",
        dns.base_domain,
        dns.authoritative?.zone.name_servers.join(" and for ")
    ))
}
