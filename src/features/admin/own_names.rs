//! Finds stored names and domains that a replica's configuration has since overlapped with the server's own names.
//!
//! An ingress never forwards the server's names. Each replica has its own configuration, and public DNS leads visitors
//! to all of them, so the responding replica's configuration is not enough.

use crate::Options;
use crate::error::OperationError;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::calls::Call;
use quorumscale_config::{Config, LiveConfig, ServerUrl, key};
use quorumscale_dns::authoritative::validated_host;
use quorumscale_state::setting_rules::check_server_name;
#[allow(clippy::disallowed_types, reason = "compares the server's names with every tailnet's domain")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{DnsName, DnsRecord, IngressHealth, ReplicaId, State as View, TailnetId, funnel_domains};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The server's own names on each replica that runs an ingress.
#[derive(Default)]
pub struct OwnNames(BTreeMap<ReplicaId, Names>);

/// Names, each with the configuration key that sets it.
type Names = Vec<(String, String)>;

#[derive(Deserialize, Serialize)]
struct ListOwnNames {}

impl Call for ListOwnNames {
    const NAME: &str = "list-own-names";
    type Response = Names;
}

impl OwnNames {
    /// Queries the replicas. A replica that doesn't respond is assumed to have no conflict.
    pub async fn collect(options: &Options, view: &View) -> Self {
        let cluster = &options.cluster;
        let runs_ingress = |id: &ReplicaId| {
            !view.is_witness(*id)
                && !matches!(view.ingress_health(*id), IngressHealth::Disabled | IngressHealth::ReplicaDown)
        };
        let replicas = Vec::from_iter(view.replicas().map(|replica| replica.id).filter(runs_ingress));
        let calls = Vec::from_iter(replicas.into_iter().map(|id| async move {
            if id == cluster.id() {
                return (id, names(&options.settings.config(view)));
            }
            (id, cluster.call(id, &ListOwnNames {}).await.unwrap_or_default())
        }));
        Self(futures::future::join_all(calls).await.into_iter().collect())
    }

    /// Like [`Self::collect`], but only if one of this replica's names belongs to a node that runs a Funnel. Otherwise,
    /// [`Self::is_everywhere`] is false for all such nodes, and a frequent request need not wait for other replicas.
    pub async fn collect_for_nodes(options: &Options, view: &View) -> Self {
        if has_funnel_name(options, view) { Self::collect(options, view).await } else { Self::default() }
    }

    /// Describes the replicas that don't forward a name, and the fix.
    pub fn problem(&self, name: &str) -> Option<String> {
        let mut by_setting = BTreeMap::<&str, Vec<String>>::new();
        for (id, names) in &self.0 {
            if let Some(setting) = setting_of(names, name) {
                by_setting.entry(setting).or_default().push(format!("replica {id}"));
            }
        }
        let describe = |(setting, replicas): (&str, Vec<String>)| {
            format!("on {}, {}", replicas.join(" and "), explain(name, setting))
        };
        (!by_setting.is_empty()).then(|| Vec::from_iter(by_setting.into_iter().map(describe)).join("; "))
    }

    /// Returns true if a name is the server's own on every replica, so that no visitor gets through.
    pub fn is_everywhere(&self, name: &str) -> bool {
        !self.0.is_empty() && self.0.values().all(|names| setting_of(names, name).is_some())
    }
}

/// Responds to the other replicas' requests for this one's names.
pub fn serve(cluster: &Cluster, config: LiveConfig) {
    cluster.serve_call(move |_: ListOwnNames| Some(names(&config.borrow())));
}

/// Returns the reason that this replica doesn't forward a name, and the fix.
pub fn local_problem(config: &Config, name: &str) -> Option<String> {
    config.own_names().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, setting)| explain(name, setting))
}

/// Describes the tailnet and Funnel domains that overlap this replica's names, and the fixes. The settings refuse
/// such a change, but a configuration file can still make it.
pub fn overlaps(root: &View, config: &Config) -> Option<String> {
    let mut settings = BTreeMap::<DnsName, &str>::new();
    for (name, setting) in config.own_names() {
        if let Ok(name) = name.parse() {
            settings.entry(name).or_insert(setting);
        }
    }
    let mut problems =
        Vec::from_iter(settings.into_iter().filter_map(|(name, setting)| in_domain(root, &name, setting)));
    if root.is_funnel_enabled() {
        problems.extend(funnel_domains::all(root).filter_map(|(domain, _)| local_problem(config, domain)));
    }
    (!problems.is_empty()).then(|| problems.join("; "))
}

fn in_domain(root: &View, name: &DnsName, setting: &str) -> Option<String> {
    let (tailnet, effect) = match root.hosted_zone(name.as_str()) {
        Some(hosted) => {
            (&**hosted, "whose admins may control the name's DNS records, and whose nodes may not resolve it")
        }
        // The default tailnet's admins are operators, who may give the other names a record or a node.
        None if setting == key::SERVER_URL.name() && check_server_name(root.base_domain(), name.clone()).is_some() => {
            (root, "whose nodes may not resolve it")
        }
        None => return None,
    };
    Some(format!(
        "{name} ({setting}) is in {}, the domain of the tailnet {}, {effect}: change {setting} and restart the \
         replica, or run \"quorumscale{} dns set-domain DOMAIN\"",
        tailnet.base_domain(),
        tailnet.tailnet_name(),
        tailnet.tailnet_flag()
    ))
}

/// Returns the server's names for which a tailnet's nodes must not get a certificate. `root` is the default tailnet.
pub fn protected_from(tailnet: TailnetId, root: &View, config: &Config) -> Vec<DnsName> {
    // An operator may trust the name of their own node, which forwards to the console with "tailscale serve".
    list(root, config, !tailnet.is_default())
}

/// Returns the server's names, none of which a hosted tailnet may control. `root` is the default tailnet.
pub fn all(root: &View, config: &Config) -> Vec<DnsName> {
    list(root, config, true)
}

/// Refuses a hosted tailnet's new domain if it contains one of the server's names. The state machine only has the host
/// of `server_url`.
pub(crate) fn check_hosted_domain(options: &Options, domain: &str) -> Result<(), OperationError> {
    // An invalid domain gets its own error when it is applied.
    let Ok(domain) = domain.parse::<DnsName>() else { return Ok(()) };
    match options.server_names.get().into_iter().find(|host| host.within(domain.as_str()).is_some()) {
        Some(host) => Err(OperationError::conflict(format!(
            "the domain {domain} contains the server's name {host}, which the tailnet's admins could then take over: \
             choose another domain, such as net.{domain}"
        ))),
        None => Ok(()),
    }
}

/// Refuses a new or changed record in a hosted tailnet's zone that could divert the server's clients, or validate a
/// certificate for one of its names.
pub fn check_record(options: &Options, record: &DnsRecord) -> Result<(), OperationError> {
    let (view, name) = (options.cluster.view(), &record.name);
    if view.tailnet().is_none() || name.within(view.base_domain()).is_none() || view.dns().records.contains(record) {
        return Ok(());
    }
    let hosts = options.server_names.get();
    match hosts.iter().find(|host| *host == name).or_else(|| validated_host(name.as_str(), &hosts)) {
        Some(host) => Err(OperationError::conflict(format!(
            "{name} is reserved, because the control server uses the name {host}: choose another name, or ask a \
             cluster operator to change the tailnet's domain"
        ))),
        None => Ok(()),
    }
}

fn list(root: &View, config: &Config, includes_trusted: bool) -> Vec<DnsName> {
    let local = config.own_names().filter(|(_, setting)| includes_trusted || *setting != key::TRUSTED_HOSTS.name());
    let local = local.map(|(name, _)| name);
    // A node can send its request to any replica, so the other replicas' names count too.
    let urls = Vec::from_iter(root.access_reports().filter_map(|(_, it)| it.server_url.parse::<ServerUrl>().ok()));
    let relays = root.replicas().filter_map(|replica| Some(replica.relay.as_ref()?.host_name.as_str()));
    local.chain(urls.iter().map(ServerUrl::host)).chain(relays).filter_map(|name| name.parse().ok()).collect()
}

fn has_funnel_name(options: &Options, view: &View) -> bool {
    let runs_funnel = |name: &str| {
        let node = name.split_once('.').and_then(|(label, _)| view.node_by_name(&label.to_ascii_lowercase()));
        let full_name = node.filter(|node| view.runs_funnel(node.id)).and_then(|node| view.domain_name(node));
        full_name.is_some_and(|it| it.eq_ignore_ascii_case(name))
    };
    // Of the keys that set these names, only this one can be stored in the cluster.
    let stored = view.setting_text(key::SERVER_URL.name()).and_then(|url| url.parse::<ServerUrl>().ok());
    stored.is_some_and(|url| runs_funnel(url.host()))
        || options.settings.file_config().own_names().any(|(name, _)| runs_funnel(name))
}

fn names(config: &Config) -> Names {
    config.own_names().map(|(name, setting)| (name.to_owned(), setting.to_owned())).collect()
}

fn setting_of<'a>(names: &'a Names, name: &str) -> Option<&'a str> {
    names.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, setting)| setting.as_str())
}

fn explain(name: &str, setting: &str) -> String {
    let fix = if setting == key::SERVER_URL.name() {
        format!("change {setting}")
    } else {
        format!("remove it from {setting} and restart the replica")
    };
    format!("{name} is one of the server's own names, so visitors cannot reach it: {fix}, or publish another name")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replicas(files: &[&str]) -> OwnNames {
        OwnNames((1..).map(ReplicaId).zip(files.iter().map(|file| names(&Config::of_text(file)))).collect())
    }

    #[test]
    fn problem_names_the_replicas_and_the_setting() {
        let (name, trusted) = ("wiki.example.org", "trusted_hosts: [Wiki.example.org]");
        assert_eq!(replicas(&["", "trusted_hosts: [other.example.org]"]).problem(name), None);
        assert!(!replicas(&[]).is_everywhere(name));
        for (files, start, fix, is_everywhere) in [
            (["", trusted], "on replica 2, wiki.example.org", "remove it from trusted_hosts", false),
            ([trusted, trusted], "on replica 1 and replica 2, ", "remove it from trusted_hosts", true),
            (["server_url: https://wiki.example.org", ""], "on replica 1, ", "change server_url", false),
        ] {
            let own = replicas(&files);
            let problem = own.problem(name).unwrap();
            assert!(problem.starts_with(start) && problem.contains(fix), "{problem}");
            assert_eq!(own.is_everywhere(name), is_everywhere, "{problem}");
        }
    }
}
