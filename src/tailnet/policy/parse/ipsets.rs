//! Parses `ipsets`: named sets of addresses, each built by a sequence of operations.

use super::super::alias::network;
use super::super::hujson::Document;
use super::super::ipset::{AddressSet, IpSet, MAX_RANGES};
use super::super::ranges::{INTERNET, Range};
use super::Stopped;
use super::expansion::Expansion;
use ipnet::IpNet;
use jsonc_parser::ast::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The maximum nesting depth of sets, which are parsed recursively.
const MAX_DEPTH: usize = 32;
/// The maximum number of operations in all sets combined. Each one scans up to [`MAX_RANGES`] ranges.
const MAX_OPERATIONS: usize = 10_000;

/// Parses `ipsets`.
pub(super) fn ipsets<'a>(
    document: &Document<'a>,
    hosts: &BTreeMap<String, IpNet>,
    value: &Value<'a>,
    expansion: &mut Expansion,
) -> Result<BTreeMap<String, Arc<IpSet>>, Stopped> {
    let members = document.members(value, "\"ipsets\"");
    let texts: BTreeMap<&str, &Value<'a>> = members.iter().map(|(name, value)| (name.as_str(), *value)).collect();
    let mut reader =
        Reader { document, hosts, texts, done: BTreeMap::new(), path: Vec::new(), operations: 0, expansion };
    for (name, value) in &members {
        if name.strip_prefix("ipset:").is_none_or(str::is_empty) {
            document.error(*value, format_args!("ipset must start with 'ipset:', got: {name:?}"));
        }
        reader.read(name, value)?;
    }
    Ok(reader.done)
}

struct Reader<'d, 'v, 'a> {
    document: &'d Document<'a>,
    hosts: &'d BTreeMap<String, IpNet>,
    texts: BTreeMap<&'v str, &'v Value<'a>>,
    done: BTreeMap<String, Arc<IpSet>>,
    /// The stack of sets that are currently being parsed.
    path: Vec<String>,
    operations: usize,
    expansion: &'d mut Expansion,
}

impl<'a> Reader<'_, '_, 'a> {
    fn read(&mut self, name: &str, value: &Value<'a>) -> Result<(), Stopped> {
        if self.done.contains_key(name) {
            return Ok(());
        }
        if self.path.iter().any(|open| open == name) {
            let path = self.path.join(" → ");
            return Err(Stopped::at(self.document, value, format!("ipset {name:?} includes itself: {path} → {name}")));
        }
        if self.path.len() == MAX_DEPTH {
            let error = format!("ipset {name:?} is nested more than {MAX_DEPTH} levels deep");
            return Err(Stopped::at(self.document, value, error));
        }
        self.path.push(name.into());
        let mut set = Arc::<IpSet>::default();
        for (text, span) in self.document.strings(value, &format!("ipsets[{name:?}]")) {
            self.operations += 1;
            if self.operations > MAX_OPERATIONS {
                return Err(Stopped::at(
                    self.document,
                    span,
                    format!("ipsets have more than {MAX_OPERATIONS} operations"),
                ));
            }
            self.operation(&mut set, text, span, name)?;
            if set.len() > MAX_RANGES {
                let error = format!("ipsets[{name:?}] has more than {MAX_RANGES} address ranges");
                return Err(Stopped::at(self.document, span, error));
            }
        }
        self.path.pop();
        // A set that only renames another one shares its ranges.
        if Arc::strong_count(&set) == 1 {
            let counted = self.expansion.add(set.len());
            counted.map_err(|error| Stopped::at(self.document, value, format!("ipsets[{name:?}]: {error}")))?;
        }
        self.done.insert(name.into(), set);
        Ok(())
    }

    /// Applies `add TARGET` or `remove TARGET`. A bare target is added.
    fn operation(&mut self, set: &mut Arc<IpSet>, text: &str, span: &Value<'a>, name: &str) -> Result<(), Stopped> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let (adds, target) = match words.as_slice() {
            ["add", target] | [target] => (true, *target),
            ["remove", target] => (false, *target),
            _ => {
                let expected = "expected \"add TARGET\" or \"remove TARGET\"";
                self.document.error(span, format_args!("ipsets[{name:?}]: {text:?}: {expected}"));
                return Ok(());
            }
        };
        let of = |range: Range| Arc::new(IpSet::new([range].into_iter().collect(), AddressSet::default()));
        let prefixed_host = || self.hosts.get(target.strip_prefix("host:")?).map(|net| Range::from(*net));
        let part = if let Some(net) = network(target) {
            of(net.into())
        } else if target == "autogroup:internet" {
            Arc::new(IpSet::new(AddressSet::default(), INTERNET.into_iter().collect()))
        } else if let Some(value) = self.texts.get(target).copied() {
            self.read(target, value)?;
            self.done.get(target).cloned().unwrap_or_default()
        } else if let Some(net) = self.hosts.get(target) {
            of((*net).into())
        } else if let Some(range) = prefixed_host().or_else(|| address_range(target)) {
            of(range)
        } else {
            let error = match target.split_once(':') {
                Some(("ipset", _)) => format!("ipset not found: {target:?}"),
                Some(("svc", _)) => {
                    format!("an ipset cannot contain the service {target:?}; list it in the rule's \"dst\"")
                }
                _ => format!("{target:?} is not an address, prefix, range, host, ipset or autogroup:internet"),
            };
            let defined = self.texts.keys().copied().chain(self.hosts.keys().map(String::as_str));
            let hint = self.document.suggest(target.trim_start_matches("host:"), defined);
            self.document.error(span, format_args!("ipsets[{name:?}]: {error}{hint}"));
            return Ok(());
        };
        if adds && set.len() == 0 {
            *set = part;
            return Ok(());
        }
        let set = Arc::make_mut(set);
        if adds {
            set.plain.add(&part.plain);
            set.internet.add(&part.internet);
        } else {
            for set in [&mut set.plain, &mut set.internet] {
                set.remove(&part.plain);
                set.remove(&part.internet);
            }
        }
        Ok(())
    }
}

/// Parses a range such as `192.0.2.10-192.0.2.20`.
fn address_range(text: &str) -> Option<Range> {
    let (first, last) = text.split_once('-')?;
    let (first, last): (IpAddr, IpAddr) = (first.parse().ok()?, last.parse().ok()?);
    (first.is_ipv4() == last.is_ipv4() && first <= last).then_some(Range { first, last })
}
