//! Decides whether clients depend on a single replica.
//!
//! A client that restarts knows only the URL that it logged in with, so that URL must survive the loss of any replica.
//!
//! # Cases
//!
//! - `server_url` is the address of one replica, or another single address that is not the virtual IP.
//! - The replicas have different values of `server_url`.
//! - The name in `server_url` resolves to only some of the replicas. Each replica resolves the name every 30 seconds
//!   and ignores failed lookups. Behind NAT, the check passes if the name has at least as many addresses as there are
//!   replicas.
//! - Clients use the virtual IP, and fewer than two replicas can hold it.

use quorumscale_config::ServerUrl;
use quorumscale_state::ReplicaId;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;

const GUIDE: &str = "see docs/guides/client-access.md";
const LOAD_BALANCER_HINT: &str =
    "If a load balancer serves all replicas at this URL, set cluster.load_balancer to true.";

/// The facts that the verdict is based on.
pub(super) struct Deployment<'a> {
    pub(super) server_url: &'a ServerUrl,
    /// The addresses of the name in `server_url`, if a lookup has succeeded.
    pub(super) resolved: Option<BTreeSet<IpAddr>>,
    pub(super) members: Vec<Member>,
    pub(super) virtual_ip: Option<IpAddr>,
    /// The replicas that can hold the virtual IP.
    pub(super) candidates: Vec<u64>,
    /// Whether any replica is known to be unable to hold it.
    pub(super) has_problems: bool,
}

pub(super) struct Member {
    pub(super) id: ReplicaId,
    pub(super) addresses: BTreeSet<IpAddr>,
    /// `None` if the replica has not reported a URL, or if the cluster's setting overrides it.
    pub(super) server_url: Option<ServerUrl>,
}

/// A single point of failure.
#[derive(Debug)]
pub(super) struct Risk {
    /// The cause and the remedy.
    pub(super) text: String,
    pub(super) depends_on: Vec<u64>,
}

pub(super) fn assess(deployment: &Deployment) -> Option<Risk> {
    if deployment.members.is_empty() {
        return None;
    }
    if let Some(risk) = different_urls(deployment) {
        return Some(risk);
    }
    let literal = deployment.server_url.ip().map(|ip| BTreeSet::from([ip.to_canonical()]));
    let addresses = literal.as_ref().or(deployment.resolved.as_ref())?;
    match deployment.virtual_ip {
        Some(ip) if addresses.contains(&ip) => too_few_candidates(deployment, ip),
        _ if literal.is_some() => Some(fixed_address(deployment, addresses)),
        _ => incomplete_name(deployment, addresses),
    }
}

fn different_urls(deployment: &Deployment) -> Option<Risk> {
    let urls: Vec<_> = deployment.members.iter().filter_map(|m| Some((m.id, m.server_url.as_ref()?))).collect();
    let (_, first) = urls.first()?;
    if urls.iter().all(|(_, url)| (url.host(), url.port()) == (first.host(), first.port())) {
        return None;
    }
    let text = format!(
        "The replicas have different values of server_url ({}), so a client that restarts depends on the replica that it \
         logged in to. Set one server_url for the cluster, with a virtual IP, a DNS name for all replicas or a load \
         balancer; {GUIDE}.",
        list(urls.iter().map(|(id, url)| format!("replica {id}: {url}")))
    );
    Some(Risk { text, depends_on: deployment.members.iter().map(|member| member.id.0).collect() })
}

fn too_few_candidates(deployment: &Deployment, address: IpAddr) -> Option<Risk> {
    let finding = match deployment.candidates[..] {
        _ if !deployment.has_problems => return None,
        [] => format!("No replica can hold the virtual IP {address}."),
        [only] => format!("Only replica {only} can hold the virtual IP {address}."),
        _ => return None,
    };
    let mut depends_on = owners(deployment, &BTreeSet::from([address]));
    depends_on.extend(&deployment.candidates);
    let text = format!("{finding} Fix the problems that \"cluster status\" lists for the virtual IP; {GUIDE}.");
    Some(Risk { text, depends_on })
}

fn fixed_address(deployment: &Deployment, address: &BTreeSet<IpAddr>) -> Risk {
    let (url, depends_on) = (deployment.server_url, owners(deployment, address));
    let remedy = match deployment.virtual_ip {
        Some(ip) => format!("Set server_url to a URL with the virtual IP {ip}; {GUIDE}."),
        None if deployment.members.len() == 1 => format!(
            "Add two replicas with \"cluster invite\" or by scaling the StatefulSet. Then use a virtual IP, a DNS name \
             for all replicas or a load balancer; {GUIDE}."
        ),
        None => format!("Use a virtual IP, a DNS name for all replicas or a load balancer; {GUIDE}."),
    };
    let text = match depends_on[..] {
        [id] => format!(
            "server_url {url} is the address of replica {id}. While that replica is down, clients that restart cannot \
             reconnect and new clients cannot join. {remedy}"
        ),
        _ => format!(
            "server_url {url} is a single address that the cluster does not manage. {remedy} {LOAD_BALANCER_HINT}"
        ),
    };
    Risk { text, depends_on }
}

fn incomplete_name(deployment: &Deployment, addresses: &BTreeSet<IpAddr>) -> Option<Risk> {
    let (name, depends_on) = (deployment.server_url.host(), owners(deployment, addresses));
    let members = deployment.members.iter();
    let missing: Vec<u64> = members.map(|member| member.id.0).filter(|id| !depends_on.contains(id)).collect();
    let unknown = addresses.iter().filter(|ip| !deployment.members.iter().any(|m| m.addresses.contains(*ip)));
    let (unknown_v4, unknown_v6): (Vec<&IpAddr>, Vec<&IpAddr>) = unknown.partition(|ip| ip.is_ipv4());
    // Behind NAT, a replica cannot determine its own public address.
    let may_be_translated = depends_on.is_empty() && unknown_v4.len().max(unknown_v6.len()) >= missing.len();
    // /etc/hosts often maps a machine's own name to a loopback address, which clients never see.
    let is_local_alias = depends_on.is_empty() && name != "localhost" && addresses.iter().all(IpAddr::is_loopback);
    if missing.is_empty() || may_be_translated || is_local_alias {
        return None;
    }
    let text = format!(
        "{name} resolves to {}, which does not include {} {}. Clients that restart can use only the addresses of this \
         name. Add a DNS record for each replica; {GUIDE}. {LOAD_BALANCER_HINT}",
        list(addresses),
        if missing.len() == 1 { "replica" } else { "replicas" },
        list(&missing),
    );
    Some(Risk { text, depends_on })
}

/// Returns the members that have one of these addresses.
fn owners(deployment: &Deployment, addresses: &BTreeSet<IpAddr>) -> Vec<u64> {
    let owners = deployment.members.iter().filter(|member| !member.addresses.is_disjoint(addresses));
    owners.map(|member| member.id.0).collect()
}

fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    /// Assesses three replicas at 10.0.0.1 to 10.0.0.3 that share `url`.
    fn risk(url: &str, change: impl FnOnce(&mut Deployment)) -> Option<Risk> {
        let url: ServerUrl = url.parse().unwrap();
        let member =
            |n: u8| Member { id: ReplicaId(n.into()), addresses: [ip(n)].into(), server_url: Some(url.clone()) };
        let mut deployment = Deployment {
            server_url: &url,
            resolved: None,
            members: (1..=3).map(member).collect(),
            virtual_ip: None,
            candidates: Vec::new(),
            has_problems: false,
        };
        change(&mut deployment);
        assess(&deployment)
    }

    #[track_caller]
    fn assert_risk(risk: Option<Risk>, text: &str, depends_on: &[u64]) {
        let risk = risk.expect("a single point of failure");
        assert!(risk.text.contains(text) && risk.text.contains(GUIDE), "{}", risk.text);
        assert_eq!(risk.depends_on, depends_on);
    }

    #[test]
    fn fixed_address_is_a_risk() {
        assert_risk(risk("http://10.0.0.2", |_| {}), "is the address of replica 2", &[2]);
        assert_risk(risk("http://10.0.0.1", |d| d.members.truncate(1)), "Add two replicas", &[1]);
        assert_risk(risk("http://10.0.0.50", |_| {}), "cluster.load_balancer", &[]);
        assert_risk(risk("http://10.0.0.1", |d| d.virtual_ip = Some(ip(9))), "with the virtual IP 10.0.0.9", &[1]);
    }

    #[test]
    fn different_urls_are_a_risk() {
        let found = risk("http://10.0.0.1", |d| d.members[2].server_url = "http://10.0.0.3".parse().ok());
        assert_risk(found, "replica 3: http://10.0.0.3", &[1, 2, 3]);
    }

    #[test]
    fn virtual_ip_needs_two_candidates() {
        let with = |candidates: &[u64]| {
            risk("https://vpn.example.org", |d| {
                (d.resolved, d.virtual_ip) = (Some([ip(9)].into()), Some(ip(9)));
                (d.candidates, d.has_problems) = (candidates.to_vec(), true);
            })
        };
        assert_risk(with(&[]), "No replica can hold", &[]);
        assert_risk(with(&[2]), "Only replica 2 can hold", &[2]);
        assert!(with(&[2, 3]).is_none());
    }

    #[test]
    fn name_must_resolve_to_all_replicas() {
        let resolving =
            |to: &[u8]| risk("https://vpn.example.org", |d| d.resolved = Some(to.iter().copied().map(ip).collect()));
        assert_risk(resolving(&[1]), "does not include replicas 2, 3", &[1]);
        assert_risk(resolving(&[1, 2, 77]), "does not include replica 3", &[1, 2]);
        assert_risk(resolving(&[50]), "cluster.load_balancer", &[]);
        assert!(resolving(&[1, 2, 3]).is_none());
        assert!(resolving(&[51, 52, 53]).is_none(), "one public address for each replica");
    }

    #[test]
    fn failed_or_local_lookup_is_not_a_verdict() {
        assert!(risk("https://vpn.example.org", |_| {}).is_none());
        assert!(risk("https://vpn.example.org", |d| d.resolved = Some([[127, 0, 1, 1].into()].into())).is_none());
    }
}
