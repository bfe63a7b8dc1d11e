//! Adds the replicated records and name servers to those of the configuration file.

use super::{DnsSettings, ExtraRecord};
use quorumscale_state::{DnsRecord, RecordData, State};
use std::net::IpAddr;

impl DnsSettings {
    /// Returns these settings merged with the records and name servers stored in the cluster.
    pub fn with_managed(&self, state: &State) -> Self {
        let mut all = Self { base_domain: state.base_domain().into(), ..self.clone() };
        for server in &state.dns().nameservers {
            let list = match &server.domain {
                None => &mut all.nameservers,
                Some(domain) => all.split_servers(domain.as_str()),
            };
            if !list.contains(&server.address) {
                list.push(server.address.clone());
            }
        }
        for record in &state.dns().records {
            all.extra_records.extend(self.addresses_of(state, record).into_iter().map(|address| ExtraRecord {
                name: record.name.to_string(),
                // For their own connections, clients only use records that have no type.
                kind: String::new(),
                value: address.to_string(),
            }));
        }
        all
    }

    fn split_servers(&mut self, domain: &str) -> &mut Vec<String> {
        let at = self.split.iter().position(|(known, _)| is_same(known, domain)).unwrap_or_else(|| {
            self.split.push((domain.into(), Vec::new()));
            self.split.len() - 1
        });
        &mut self.split[at].1
    }

    /// Returns whether clients keep using a name server of a domain, or a global one, while they use an exit node.
    pub fn is_used_with_exit_node(&self, state: &State, domain: Option<&str>, address: &str) -> bool {
        let mut managed =
            state.dns().nameservers.iter().filter(|server| server.use_with_exit_node && server.address == address);
        let entry = exit_node_entry(domain, address);
        self.used_with_exit_node.iter().any(|known| known == address || *known == entry)
            || managed.any(|server| {
                is_same(domain.unwrap_or_default(), server.domain.as_ref().map_or("", |name| name.as_str()))
            })
    }

    /// Returns the addresses that a record resolves to. Clients support only A and AAAA records, so a CNAME is
    /// flattened to the addresses of its target node, service or records.
    pub fn addresses_of(&self, state: &State, record: &DnsRecord) -> Vec<IpAddr> {
        let Some(target) = record.data.target() else { return address(record).into_iter().collect() };
        let Some(name) = state.dns().canonical(target) else { return Vec::new() };
        let in_file = self.extra_records.iter().filter(|known| is_same(&known.name, name.as_str()));
        let in_cluster = state.dns().records_of(name).filter_map(address);
        let addresses: Vec<_> = in_cluster.chain(in_file.filter_map(|known| known.value.parse().ok())).collect();
        // A record takes precedence over a node that had the name before the record was added to the file.
        if !addresses.is_empty() {
            return addresses;
        }
        let Some(label) = name.within(state.base_domain()) else { return Vec::new() };
        if let Some(service) = state.service_by_label(label) {
            return service.addresses().collect();
        }
        let target = state.node_by_name(label).and_then(|node| state.authorize_applied(node).ok());
        target.map(|node| node.addresses().collect()).unwrap_or_default()
    }
}

/// Returns the entry of `dns.nameservers.use_with_exit_node` that applies to a name server only in one split DNS
/// domain, or only as a global name server.
pub fn exit_node_entry(domain: Option<&str>, address: &str) -> String {
    format!("{}={address}", domain.unwrap_or("."))
}

fn is_same(configured: &str, name: &str) -> bool {
    configured.trim_end_matches('.').eq_ignore_ascii_case(name)
}

fn address(record: &DnsRecord) -> Option<IpAddr> {
    match record.data {
        RecordData::A(address) => Some(address.into()),
        RecordData::Aaaa(address) => Some(address.into()),
        RecordData::Cname(_) | RecordData::Txt(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authoritative::testing::{add_service, apply, state};
    use quorumscale_state::{Command, DnsEdit, Expiry};

    #[test]
    fn cname_follows_the_access_of_its_target() {
        let mut state = state(0);
        let target = state.node_by_name("web").unwrap();
        let (id, address) = (target.id, target.ipv4.unwrap().to_string());
        let data = RecordData::Cname("web.net.example.com".parse().unwrap());
        let record = DnsRecord { name: "www.net.example.com".parse().unwrap(), data, public: false };
        let resolved = [ExtraRecord { name: record.name.to_string(), kind: String::new(), value: address }];
        for (command, expected) in [
            (Command::EditDns { edit: DnsEdit::AddRecord(record) }, &resolved[..]),
            (Command::SetNodeExpiry { id, expiry: Expiry::Now }, &[]),
            (Command::SetNodeExpiry { id, expiry: Expiry::Never }, &resolved),
            (Command::SetNodeApproval { id, approved: false }, &[]),
            (Command::SetNodeApproval { id, approved: true }, &resolved),
        ] {
            apply(&mut state, command.clone());
            assert_eq!(DnsSettings::default().with_managed(&state).extra_records, expected, "after {command:?}");
        }
    }

    #[test]
    fn cname_resolves_to_a_service() {
        let mut state = state(0);
        add_service(&mut state, "svc:shop");
        let data = RecordData::Cname("shop.net.example.com".parse().unwrap());
        let record = DnsRecord { name: "www.example.org".parse().unwrap(), data, public: false };
        assert_eq!(DnsSettings::default().addresses_of(&state, &record), [IpAddr::from([100, 64, 0, 4])]);
    }
}
