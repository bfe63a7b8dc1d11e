//! Selects the nodes to update.

use super::report::{NodeReport, Outcome};
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::nodes::lookup::{NodeList, id_of};
use crate::cli::users;
use clap::Args;
use quorumscale_api::route::{CURRENT_TAILNET, V1, V2};
use quorumscale_state::NodeId;
use quorumscale_tailcfg::{ClientRelease, one_line};
use serde::Deserialize;
use std::collections::HashSet;

/// The maximum length of a version in the output, in bytes.
const MAX_VERSION: usize = 64;

#[derive(Debug, Args)]
pub(super) struct Selection {
    /// Comma-separated node IDs, names or IP addresses
    #[arg(short, long, value_name = "nodes", value_delimiter = ',', value_parser = identifier::parse)]
    identifier: Vec<Identifier>,
    /// Select all nodes
    #[arg(long)]
    all: bool,
    /// Select only this user's nodes
    #[arg(short, long, value_name = "string", value_parser = crate::cli::go_format::non_blank)]
    user: Option<String>,
    /// Select only nodes with this tag
    #[arg(short, long, value_name = "string")]
    tag: Option<String>,
    /// Select only nodes with this operating system, such as linux or windows
    #[arg(long, value_name = "string")]
    os: Option<String>,
    /// Select only clients that are older than this version, such as 1.102.0
    #[arg(long, value_name = "version")]
    older_than: Option<String>,
}

/// A node in API v2, which unlike API v1 reports the client's version.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Device {
    id: String,
    /// The MagicDNS name.
    name: String,
    #[serde(default)]
    tags: Vec<String>,
    os: String,
    client_version: String,
    update_available: bool,
}

#[derive(Deserialize)]
struct DeviceList {
    devices: Vec<Device>,
}

impl Selection {
    pub fn has_ids(&self) -> bool {
        !self.identifier.is_empty()
    }

    pub fn is_single_id(&self) -> bool {
        self.identifier.len() == 1
    }

    /// Returns the selected nodes, in the order of the given IDs or else by ID.
    pub async fn nodes(&self, context: &Context<'_>) -> Result<Vec<NodeReport>, Error> {
        const FILTERS: &str = "--all, --user, --tag, --os or --older-than";
        let has_filter = self.all || [&self.user, &self.tag, &self.os, &self.older_than].iter().any(|it| it.is_some());
        let devices = match (self.has_ids(), has_filter) {
            (true, false) => self.named(context).await?,
            (false, true) => self.filtered(context).await?,
            (true, true) => return Err(Error::message(format!("--identifier cannot be combined with {FILTERS}"))),
            (false, false) => return Err(Error::message(format!("select nodes with --identifier, or with {FILTERS}"))),
        };
        devices.into_iter().map(|device| device.into_report(self.older_than.is_some())).collect()
    }

    async fn named(&self, context: &Context<'_>) -> Result<Vec<Device>, Error> {
        let client = context.client()?;
        let (mut devices, mut seen) = (Vec::new(), HashSet::new());
        for node in &self.identifier {
            let id = id_of(context, node).await?;
            if seen.insert(id) {
                devices.push(client.call("getting node", V2::getDevice.at([&id])).await?);
            }
        }
        Ok(devices)
    }

    async fn filtered(&self, context: &Context<'_>) -> Result<Vec<Device>, Error> {
        let client = context.client()?;
        let limit = self.older_than.as_ref().map(|text| {
            let invalid =
                |()| Error::message(format!("invalid --older-than {text:?}: expected a version such as 1.102.0"));
            text.parse::<ClientRelease>().map_err(invalid)
        });
        let limit = limit.transpose()?;
        let DeviceList { mut devices } = client.call("listing nodes", V2::listDevices.at([&CURRENT_TAILNET])).await?;
        let owned = match &self.user {
            Some(user) => owned_by(context, user).await?,
            None => HashSet::new(),
        };
        let has_tag = |device: &Device, tag: &str| {
            device.tags.iter().any(|own| own == tag || own.strip_prefix("tag:") == Some(tag))
        };
        let filters: [(&str, &Option<String>, Matcher); 3] = [
            ("user", &self.user, &|device, _| owned.contains(&device.id)),
            ("tag", &self.tag, &has_tag),
            ("operating system", &self.os, &|device, os| device.os.eq_ignore_ascii_case(os)),
        ];
        let filters = filters.iter().filter_map(|(name, value, matches)| Some((name, value.as_deref()?, matches)));
        // A value that no node has is probably a typo.
        for (name, value, matches) in filters.clone() {
            if !devices.iter().any(|device| matches(device, value)) {
                return Err(Error::message(format!("no node has the {name} {value:?}: check the spelling")));
            }
        }
        devices.retain(|device| {
            let is_old =
                |limit: ClientRelease| device.client_version.parse().is_ok_and(|own: ClientRelease| own < limit);
            // WireGuard peers have no version.
            !device.client_version.is_empty()
                && limit.is_none_or(is_old)
                && filters.clone().all(|(_, value, matches)| matches(device, value))
        });
        Ok(devices)
    }
}

type Matcher<'a> = &'a dyn Fn(&Device, &str) -> bool;

/// Returns the IDs of a user's nodes.
async fn owned_by(context: &Context<'_>, user: &str) -> Result<HashSet<String>, Error> {
    let listed = context.client()?.call("listing nodes", V1::listNodes.param("user", user)).await;
    let NodeList { nodes } = users::explain_unknown(context, user, false, listed).await?;
    Ok(nodes.into_iter().map(|node| node.id).collect())
}

impl Device {
    fn into_report(self, is_selected_by_version: bool) -> Result<NodeReport, Error> {
        let invalid = |_| Error::message(format!("the server returned an invalid node ID {:?}", self.id));
        let version = one_line(&self.client_version, MAX_VERSION);
        Ok(NodeReport {
            detail: String::new(),
            id: self.id.parse::<NodeId>().map_err(invalid)?,
            name: self.name.split('.').next().unwrap_or_default().into(),
            previous_version: version.clone(),
            result: Outcome::Ready,
            version,
            is_outdated: self.update_available || is_selected_by_version,
        })
    }
}
