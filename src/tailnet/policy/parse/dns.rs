//! Parses the `dns` section.

use super::super::alias::{Alias, AliasError, InvalidAlias, Names, UndefinedName};
use super::super::dns_profiles::{DnsProfile, DnsProfiles};
use super::super::hujson::{Document, Reference};
use super::fields::Fields;
use super::names::resolve;
use jsonc_parser::ast::Value;
use quorumscale_dns::overrides::Overrides;
use quorumscale_dns::values::{self, ValueError};
use quorumscale_state::DnsName;

/// A node's map compares it with each target.
const MAX_TARGETS: usize = 500;
/// The limits on each list in a profile, and on its name.
const MAX_ITEMS: usize = 32;
const MAX_TEXT: usize = 256;
/// The kinds of targets with an example of each, in order of precedence.
const TARGETS: [(&str, &str); 4] =
    [("nodes", "100.64.0.7"), ("users", "ann@"), ("groups", "group:kids"), ("tags", "tag:office")];

#[derive(Debug, thiserror::Error)]
enum ProfileError {
    #[error("dns: {text:?} does not belong in {field:?}, which takes values such as {example:?}")]
    WrongKind { text: String, field: &'static str, example: &'static str },
    #[error("dns: {0:?} is not in \"hosts\": add it there, or use the node's address")]
    UnknownHost(String),
    #[error("dns: {0}")]
    Undefined(UndefinedName),
    #[error("dns: {0}")]
    Alias(InvalidAlias),
    #[error("dns: list at most {MAX_ITEMS} values here")]
    TooManyItems,
    #[error("dns: {0}")]
    Value(ValueError),
}

pub(super) fn profiles<'a>(document: &Document<'a>, names: &Names, sections: &mut Fields<'_, '_, 'a>) -> DnsProfiles {
    let mut all = DnsProfiles::default();
    let Some(section) = sections.take("dns") else { return all };
    for (position, entry) in document.list(section, "\"dns\"").iter().enumerate() {
        let Some(mut fields) = Fields::of(document, entry, "an entry of \"dns\"") else { continue };
        let before = (all.targets.len(), document.error_count());
        for (kind, (field, _)) in TARGETS.iter().enumerate() {
            let found = fields
                .texts(field)
                .into_iter()
                .filter_map(|it| resolve(document, names, it, |names, text| target(names, kind, text)));
            all.targets.extend(found.map(|alias| (alias, all.profiles.len())));
        }
        if before == (all.targets.len(), document.error_count()) {
            document.error(entry, "dns: the profile needs \"groups\", \"users\", \"tags\" or \"nodes\"");
        }
        let name = fields.typed("name", "a short text", |it| {
            Some(it.as_string_lit()?.value.to_string()).filter(|it| it.len() <= MAX_TEXT)
        });
        all.profiles.push(DnsProfile {
            name: name.unwrap_or(format!("dns[{position}]")),
            overrides: overrides(document, fields),
        });
        if all.targets.len() > MAX_TARGETS {
            document.error(
                entry,
                format_args!("dns: the profiles have more than {MAX_TARGETS} targets: use groups or tags"),
            );
            break;
        }
    }
    all.targets.sort_by_key(|(alias, _)| kind_of(alias));
    all
}

/// Returns an index into [`TARGETS`].
fn kind_of(alias: &Alias) -> Option<usize> {
    match alias {
        Alias::Host(..) | Alias::Net(_) => Some(0),
        Alias::User(_) => Some(1),
        Alias::Group(_) | Alias::Member | Alias::UsersOf(_) => Some(2),
        Alias::Tag(_) | Alias::Tagged => Some(3),
        _ => None,
    }
}

fn target(names: &Names, kind: usize, text: &str) -> Result<Alias, ProfileError> {
    let (field, example) = TARGETS[kind];
    match names.alias(text) {
        Ok(alias) if kind_of(&alias) == Some(kind) => Ok(alias),
        Ok(_) => Err(ProfileError::WrongKind { text: text.into(), field, example }),
        Err(AliasError::NotFound(_)) if kind == 0 => Err(ProfileError::UnknownHost(text.into())),
        Err(AliasError::NotFound(kind)) => Err(ProfileError::Undefined(UndefinedName::new(kind, text))),
        Err(AliasError::Invalid(error)) => Err(ProfileError::Alias(error)),
    }
}

fn overrides<'a>(document: &Document<'a>, mut fields: Fields<'_, '_, 'a>) -> Overrides {
    let list = |value: &Value<'a>, parse: fn(&Document, &Value, &str) -> Option<String>| -> Vec<String> {
        let texts = limited(document, value, document.strings(value, "a list in \"dns\""));
        texts.into_iter().filter_map(|(text, span)| parse(document, span, text)).collect()
    };
    let split = fields.take("split").map(|value| limited(document, value, document.members(value, "\"split\"")));
    let route =
        |(name, servers): (String, &Value<'a>)| Some((domain(document, servers, &name)?, list(servers, nameserver)));
    let overrides = Overrides {
        nameservers: fields.take("nameservers").map(|value| list(value, nameserver)),
        override_local_dns: fields
            .typed("overrideLocalDNS", "true or false", |value| Some(value.as_boolean_lit()?.value)),
        split: split.map(|routes| routes.into_iter().filter_map(route).collect()),
        search_domains: fields.take("searchDomains").map(|value| list(value, domain)),
        use_with_exit_node: fields.flag("useWithExitNode"),
    };
    fields.finish();
    overrides
}

fn limited<T>(document: &Document, span: &Value, items: Vec<T>) -> Vec<T> {
    let items = Some(items).filter(|it| it.len() <= MAX_ITEMS);
    document.ok(span, items.ok_or(ProfileError::TooManyItems)).unwrap_or_default()
}

fn nameserver(document: &Document, span: &Value, text: &str) -> Option<String> {
    let address = document.ok(span, values::name_server(text).map_err(ProfileError::Value))?;
    if address != text || address.starts_with("http://") {
        document.refer(span, Reference::NewValue(text.into()));
    }
    Some(address)
}

fn domain(document: &Document, span: &Value, text: &str) -> Option<String> {
    let domain = document.ok(span, values::suffix(text).map_err(ProfileError::Value))?;
    if text.parse::<DnsName>().is_err() {
        document.refer(span, Reference::NewValue(text.into()));
    }
    Some(domain.map(|domain| domain.to_string()).unwrap_or_default())
}
