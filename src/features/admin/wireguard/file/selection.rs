//! Selects servers from a provider's list, and converts them to peers.

use super::server_list::Server;
use super::{FilePeer, PeerFile, REGISTER_KEYS, countries, label};
use crate::error_text::few;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::SocketAddr;

/// The maximum number of countries, and of cities. Each is compared with every server.
const MAX_FILTERS: usize = 100;

/// The servers to take from a list. Empty fields select all.
#[derive(Debug, Default)]
pub struct Selection {
    pub provider: String,
    /// Country names or codes.
    pub countries: Vec<String>,
    /// City names or Mullvad's city codes.
    pub cities: Vec<String>,
    /// Replaces the provider's usual port.
    pub port: Option<u16>,
    /// Precedes the name of each server.
    pub prefix: String,
}

/// Why a selection has no servers.
#[derive(Debug, thiserror::Error)]
pub enum SelectionError {
    #[error("the list has servers of several providers: select one of these as the provider: {}", few(.0, ", "))]
    SeveralProviders(BTreeSet<String>),
    #[error("no WireGuard server matches the {kind} {value:?}: choose from {}", few(.known, "; "))]
    NoMatch { kind: &'static str, value: String, known: Vec<String> },
    #[error("select at most {MAX_FILTERS} countries and {MAX_FILTERS} cities")]
    TooManyFilters,
    #[error("all {0} selected servers are inactive or incomplete: select others, or download the list again")]
    Unusable(usize),
}

impl Selection {
    pub(super) fn apply(&self, mut servers: Vec<Server>) -> Result<PeerFile, SelectionError> {
        if !self.provider.is_empty() && servers.iter().any(|server| !server.provider.is_empty()) {
            let provider = std::slice::from_ref(&self.provider);
            retain(&mut servers, "provider", provider, |server| [server.provider, ""], |_| None)?;
        }
        let providers: BTreeSet<String> = servers.iter().map(|server| server.provider.into()).collect();
        if providers.len() > 1 {
            return Err(SelectionError::SeveralProviders(providers));
        }
        retain(
            &mut servers,
            "country",
            &self.countries,
            |server| [server.country, server.country_code],
            countries::code,
        )?;
        retain(&mut servers, "city", &self.cities, |server| [server.city, server.city_code], |_| None)?;

        let (selected, mut notes) = (servers.len(), vec![REGISTER_KEYS.to_owned()]);
        let mut skip = |servers: &mut Vec<Server>, reason: &str, is_skipped: &mut dyn FnMut(&Server) -> bool| {
            let skipped: Vec<String> =
                servers.extract_if(.., |server| is_skipped(server)).map(|server| label(server.name)).collect();
            if !skipped.is_empty() {
                notes.push(format!(
                    "Skipped {} of {selected} servers that {reason}: {}.",
                    skipped.len(),
                    few(skipped, ", ")
                ));
            }
        };
        skip(&mut servers, "are inactive", &mut |server| server.is_inactive);
        skip(&mut servers, "lack a valid name, public key or address", &mut |server| !server.is_complete());
        // Of the servers that share a key, keep one that is directly reachable over IPv4.
        servers.sort_by_key(|server| (!server.addresses.iter().any(|address| address.is_ipv4()), server.is_multihop));
        let mut keys = HashSet::new();
        let reason = "share the public key of another server, which WireGuard does not allow";
        skip(&mut servers, reason, &mut |server| !keys.insert(server.public_key.to_owned()));
        if servers.is_empty() {
            return Err(SelectionError::Unusable(selected));
        }
        let unlocated = servers.iter().filter(|server| server.country_code.is_empty());
        let unlocated = few(unlocated.map(|server| label(server.name)), ", ");
        if !unlocated.is_empty() {
            notes.push(format!("These servers get no location, because their country is unknown: {unlocated}."));
        }
        let mut uses = HashMap::new();
        Ok(PeerFile { peers: servers.iter().map(|server| self.to_peer(server, &mut uses)).collect(), notes })
    }

    /// `uses` counts the names so far, because a provider can use one host name for several servers.
    fn to_peer(&self, server: &Server, uses: &mut HashMap<String, usize>) -> FilePeer {
        let name = label(&format!("{} {}", self.prefix, server.name));
        let number = *uses.entry(name.clone()).and_modify(|count| *count += 1).or_insert(1);
        let port = self.port.unwrap_or(server.port);
        // Clients need a country code to display a location.
        let located = |text: &str| if server.country_code.is_empty() { String::new() } else { text.to_owned() };
        FilePeer {
            name: if number == 1 { name } else { format!("{name}-{number}") },
            public_key: server.public_key.into(),
            endpoints: server.addresses.iter().map(|address| SocketAddr::new(*address, port).to_string()).collect(),
            routes: vec!["0.0.0.0/0".into(), "::/0".into()],
            masquerade_addresses: Vec::new(),
            dns: server.dns.into_iter().map(String::from).collect(),
            jailed: true,
            country: located(server.country),
            country_code: server.country_code.to_ascii_uppercase(),
            city: located(server.city),
        }
    }
}

/// Keeps the servers whose name or code matches one of the filters. Fails if a filter matches nothing, because it is
/// probably misspelled.
fn retain<'d>(
    servers: &mut Vec<Server<'d>>,
    kind: &'static str,
    filters: &[String],
    name_and_code: impl Fn(&Server<'d>) -> [&'d str; 2],
    code_of: fn(&str) -> Option<&'static str>,
) -> Result<(), SelectionError> {
    if filters.iter().map(|filter| filter.split(',').count()).sum::<usize>() > MAX_FILTERS {
        return Err(SelectionError::TooManyFilters);
    }
    let places: BTreeSet<[&str; 2]> = servers.iter().map(&name_and_code).collect();
    let labeled: Vec<_> = places.iter().map(|place| (*place, place.map(label))).collect();
    let matching = |filter: &str| -> Vec<[&str; 2]> {
        let (wanted, code) = (label(filter), code_of(filter).map(label));
        let find = |is_match: &dyn Fn(&[String; 2]) -> bool| -> Vec<[&str; 2]> {
            labeled
                .iter()
                .filter(|(_, labels)| !wanted.is_empty() && is_match(labels))
                .map(|(place, _)| *place)
                .collect()
        };
        let exact = find(&|labels| labels.contains(&wanted) || code.as_ref() == Some(&labels[1]));
        // "New York" selects "New York, NY".
        let start = format!("{wanted}-");
        if exact.is_empty() && code.is_none() { find(&|[name, _]| name.starts_with(&start)) } else { exact }
    };
    let mut kept = BTreeSet::new();
    for filter in filters {
        // A comma separates filters, unless it is part of a name.
        let parts = if matching(filter).is_empty() { filter.split(',').collect() } else { vec![filter.as_str()] };
        for part in parts {
            let found = matching(part);
            if found.is_empty() {
                let names = places.iter().map(|[name, _]| *name).filter(|name| !name.is_empty());
                return Err(SelectionError::NoMatch {
                    kind,
                    value: part.trim().into(),
                    known: nearest_first(names, part),
                });
            }
            kept.extend(found);
        }
    }
    servers.retain(|server| filters.is_empty() || kept.contains(&name_and_code(server)));
    Ok(())
}

fn nearest_first<'n>(names: impl Iterator<Item = &'n str>, wanted: &str) -> Vec<String> {
    /// Bounds the cost of a comparison.
    const COMPARED: usize = 32;
    let start = |text: &str| label(text).chars().take(COMPARED).collect::<String>();
    let (mut names, wanted) = (Vec::from_iter(names.map(String::from)), start(wanted));
    names.dedup();
    names.sort_by_cached_key(|name| quorumscale_config::edit_distance(&start(name), &wanted));
    names
}
