//! Converts a request to changes of the `dns.*` settings.
//!
//! A request replaces whole lists, so the same change also removes the entries that `dns nameservers add` contributed
//! to those lists.

use super::configuration::{
    DnsConfiguration, DnsResolver, GLOBAL, MAGIC_DNS, OVERRIDE_LOCAL_DNS, SEARCH_DOMAINS, SPLIT, USE_WITH_EXIT_NODE,
};
use quorumscale_config::key;
use quorumscale_dns::exit_node_entry;
use quorumscale_dns::values::{self, ValueError, normalize_suffix};
use quorumscale_settings::{ChangeError, ChangeProblem, Changes, MAX_NAMESERVERS, MAX_SEARCH_DOMAINS, TailnetSettings};
use quorumscale_state::{DnsName, Nameserver, State as View};
use quorumscale_util::typed;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The parts of the configuration that a request replaces.
#[derive(Default)]
pub struct Update {
    pub global: Option<Vec<NewResolver>>,
    /// An empty list removes the domain.
    pub split: BTreeMap<String, Vec<NewResolver>>,
    /// Whether to remove the domains that are not in `split`.
    pub removes_other_domains: bool,
    pub search_paths: Option<Vec<String>>,
    pub magic_dns: Option<bool>,
    pub override_local_dns: Option<bool>,
}

/// A name server in a request.
pub struct NewResolver {
    address: String,
    /// `None` keeps the value of an existing name server.
    use_with_exit_node: Option<bool>,
}

impl NewResolver {
    pub fn list(addresses: Vec<String>) -> Vec<Self> {
        addresses.iter().map(|address| Self::new(address, None)).collect()
    }

    fn new(address: &str, use_with_exit_node: Option<bool>) -> Self {
        Self { address: typed::clean(address).into_owned(), use_with_exit_node }
    }
}

impl From<DnsResolver> for NewResolver {
    fn from(resolver: DnsResolver) -> Self {
        Self::new(&resolver.address, Some(resolver.use_with_exit_node))
    }
}

/// A value that cannot be stored as it is.
#[derive(Debug, thiserror::Error)]
pub enum UpdateError {
    #[error(transparent)]
    Value(#[from] ValueError),
    #[error("an empty text is not a domain: use a name such as corp.example, or \".\" for all names")]
    BlankDomain,
    #[error("{0:?} is listed more than once: remove the duplicate")]
    Duplicate(String),
    #[error("{0} name servers exceed the limit of {MAX_NAMESERVERS}: remove some")]
    TooManyNameservers(usize),
    #[error("{0} search domains exceed the limit of {MAX_SEARCH_DOMAINS}: remove some")]
    TooManySearchPaths(usize),
}

impl Update {
    /// Rejects the values that would not be read back as they were written.
    pub fn validate(&self) -> Result<(), UpdateError> {
        let lists = || self.global.iter().chain(self.split.values());
        check_count(lists().map(Vec::len).sum())?;
        for list in lists() {
            let mut seen = BTreeSet::new();
            for NewResolver { address, .. } in list {
                values::name_server(address)?;
                if !seen.insert(address) {
                    return Err(UpdateError::Duplicate(address.clone()));
                }
            }
        }
        let search_paths = self.search_paths.as_deref().unwrap_or_default();
        if search_paths.len() > MAX_SEARCH_DOMAINS {
            return Err(UpdateError::TooManySearchPaths(search_paths.len()));
        }
        // A request can remove a stored domain that is invalid.
        let added = self.split.iter().filter(|(_, list)| !list.is_empty()).map(|(domain, _)| domain);
        for domain in search_paths.iter().chain(added) {
            values::suffix(domain)?;
        }
        check_domains(search_paths.iter())?;
        check_domains(self.split.keys())
    }

    /// Returns the changes that apply this update to the settings in `view`.
    pub fn changes(&self, settings: &TailnetSettings, view: &View) -> Result<Changes, ChangeError> {
        let mut next = DnsConfiguration::of_settings(settings, view);
        let before = next.clone().with(&view.dns().nameservers);
        let named: BTreeSet<_> = self.split.keys().map(|domain| normalize_suffix(domain)).collect();
        let is_replaced = |domain: &str| self.removes_other_domains || named.contains(&normalize_suffix(domain));
        let (removed, kept): (Vec<Nameserver>, Vec<Nameserver>) =
            view.dns().nameservers.iter().cloned().partition(|server| {
                server.domain.as_ref().map(DnsName::as_str).map_or(self.global.is_some(), is_replaced)
            });
        next.split_dns.retain(|domain, _| !is_replaced(domain));
        self.insert_resolvers(&before, &mut next);
        let after = next.clone().with(&kept);
        if after.resolvers().count() > before.resolvers().count() {
            check_count(after.resolvers().count())
                .map_err(|error| ChangeError::Invalid(vec![ChangeProblem::Configuration(error.to_string())]))?;
        }

        let changes_split = self.removes_other_domains || !self.split.is_empty();
        let split = next.split_dns.iter().map(|(domain, list)| (domain.clone(), addresses(list)));
        let exit_node_entries = exit_node_entries(&next, &after);
        let changes_entries = (changes_split || self.global.is_some())
            && exit_node_entries != settings.get(view, key::DNS_NAMESERVERS_USE_WITH_EXIT_NODE);
        // A global name server from `dns nameservers add` overrides local DNS, so its replacement has to as well.
        let implied_override = removed.iter().any(|server| server.domain.is_none()).then_some(true);
        let values: [(&str, Option<Value>); 6] = [
            (GLOBAL, self.global.is_some().then(|| addresses(&next.nameservers))),
            (SPLIT, changes_split.then(|| split.collect())),
            (USE_WITH_EXIT_NODE, changes_entries.then(|| json!(exit_node_entries))),
            (SEARCH_DOMAINS, self.search_paths.as_ref().map(|paths| json!(paths))),
            (MAGIC_DNS, self.magic_dns.map(Value::from)),
            (OVERRIDE_LOCAL_DNS, self.override_local_dns.or(implied_override).map(Value::from)),
        ];
        let changes = Changes::parse(values.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))))?;
        Ok(changes.replacing(removed))
    }

    /// Puts the name servers of this update into `next`.
    fn insert_resolvers(&self, before: &DnsConfiguration, next: &mut DnsConfiguration) {
        let used_with_exit_node = before.resolvers().filter(|(_, resolver)| resolver.use_with_exit_node);
        let used_with_exit_node: BTreeSet<_> =
            used_with_exit_node.map(|(domain, resolver)| (domain, resolver.address.clone())).collect();
        let complete = |domain: Option<String>, list: &[NewResolver]| -> Vec<_> {
            let resolver = |new: &NewResolver| DnsResolver {
                address: new.address.clone(),
                use_with_exit_node: new
                    .use_with_exit_node
                    .unwrap_or_else(|| used_with_exit_node.contains(&(domain.clone(), new.address.clone()))),
            };
            list.iter().map(resolver).collect()
        };
        if let Some(global) = &self.global {
            next.nameservers = complete(None, global);
        }
        for (domain, list) in self.split.iter().filter(|(_, list)| !list.is_empty()) {
            next.split_dns.insert(domain.clone(), complete(Some(normalize_suffix(domain)), list));
        }
    }
}

fn check_count(count: usize) -> Result<(), UpdateError> {
    if count > MAX_NAMESERVERS { Err(UpdateError::TooManyNameservers(count)) } else { Ok(()) }
}

fn check_domains<'d>(domains: impl Iterator<Item = &'d String>) -> Result<(), UpdateError> {
    let mut seen = BTreeSet::new();
    for domain in domains {
        if domain.trim().is_empty() {
            return Err(UpdateError::BlankDomain);
        }
        if !seen.insert(normalize_suffix(domain)) {
            return Err(UpdateError::Duplicate(domain.clone()));
        }
    }
    Ok(())
}

pub fn addresses(resolvers: &[DnsResolver]) -> Value {
    resolvers.iter().map(|resolver| resolver.address.as_str()).collect()
}

/// Returns the value of `dns.nameservers.use_with_exit_node` for the name servers in `settings`. An entry names its
/// domain only if the address has a different value elsewhere in `all`.
fn exit_node_entries(settings: &DnsConfiguration, all: &DnsConfiguration) -> Vec<String> {
    let unused = all.resolvers().filter(|(_, resolver)| !resolver.use_with_exit_node);
    let unused: BTreeSet<_> = unused.map(|(_, resolver)| &resolver.address).collect();
    let used = settings.resolvers().filter(|(_, resolver)| resolver.use_with_exit_node);
    let entries = used.map(|(domain, DnsResolver { address, .. })| match unused.contains(address) {
        true => exit_node_entry(domain.as_deref(), address),
        false => address.clone(),
    });
    entries.collect::<BTreeSet<_>>().into_iter().collect()
}
