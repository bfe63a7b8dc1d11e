//! Attribute paths, and filters with the operators that provisioning clients use: `eq` and `and`.

use super::*;

const MAX_LENGTH: usize = 1024;

/// A conjunction of comparisons. The default matches everything.
#[derive(Default)]
pub struct Filter(pub(crate) Vec<(Path, Value)>);

/// A path such as `name.givenName` or `emails[type eq "work"].value`.
pub(crate) struct Path {
    pub names: Vec<String>,
    pub filter: Option<Filter>,
    pub sub_attribute: Option<String>,
}

/// Splits a path without a filter into at most three names. An extension's URN is one name.
pub(crate) fn segments(path: &str) -> Vec<&str> {
    match path.rsplit_once(':') {
        Some((_, "User" | "Group")) => vec![path],
        Some((urn, rest)) if !urn.starts_with(schema::CORE) => [urn].into_iter().chain(rest.splitn(2, '.')).collect(),
        core => core.map_or(path, |(_, rest)| rest).splitn(2, '.').collect(),
    }
}

fn word<'t>(text: &mut &'t str) -> &'t str {
    let start = text.trim_start();
    let (word, rest) = start.split_at(start.find([' ', '[', ']']).unwrap_or(start.len()));
    *text = rest;
    word
}

impl Path {
    pub fn parse(text: &str) -> Result<Self, Error> {
        let mut rest = text;
        let path = Self::read(&mut rest, true).filter(|_| rest.trim().is_empty());
        path.ok_or_else(|| Error::invalid("invalidPath", format!("cannot parse the path {text:.200}")))
    }

    fn read(text: &mut &str, may_nest: bool) -> Option<Self> {
        let name = Some(word(text)).filter(|name| name.starts_with(char::is_alphabetic) && text.len() <= MAX_LENGTH)?;
        let mut path =
            Self { names: segments(name).into_iter().map(String::from).collect(), filter: None, sub_attribute: None };
        if let Some(rest) = text.strip_prefix('[').filter(|_| may_nest) {
            *text = rest;
            path.filter = Some(Filter::read(text, false)?);
            *text = text.strip_prefix(']')?;
            path.sub_attribute = text.starts_with('.').then(|| word(text)[1..].into());
        }
        Some(path)
    }

    fn select<'v>(&self, resource: &'v Value) -> Vec<&'v Value> {
        let step =
            |found: Vec<&'v Value>, name: &String| found.into_iter().flat_map(|it| values(get(it, name))).collect();
        let mut found = self.names.iter().fold(vec![resource], step);
        found.retain(|item| self.filter.as_ref().is_none_or(|filter| filter.matches(item)));
        self.sub_attribute.iter().fold(found, step)
    }
}

impl Filter {
    pub fn parse(text: &str) -> Result<Self, Error> {
        let mut rest = text;
        let problem =
            || format!("unsupported filter {text:.200}: use only \"eq\" and \"and\", in at most {MAX_LENGTH} bytes");
        Self::read(&mut rest, true)
            .filter(|_| rest.is_empty())
            .ok_or_else(|| Error::invalid("invalidFilter", problem()))
    }

    fn read(text: &mut &str, may_nest: bool) -> Option<Self> {
        let mut terms = Vec::new();
        loop {
            let path = Path::read(text, may_nest)?;
            // `null` stands for any value, as in `members[value eq "7"]`.
            let mut expected = Value::Null;
            if path.filter.is_none() || path.sub_attribute.is_some() {
                word(text).eq_ignore_ascii_case("eq").then_some(())?;
                let mut stream = serde_json::Deserializer::from_str(text).into_iter::<Value>();
                expected = stream.next()?.ok().filter(|value| !value.is_null())?;
                *text = &text[stream.byte_offset()..];
            }
            terms.push((path, expected));
            match word(text).to_ascii_lowercase().as_str() {
                "" => return Some(Self(terms)),
                "and" => {}
                _ => return None,
            }
        }
    }

    /// Returns the text that an attribute must equal, which lets a caller skip most resources without parsing them.
    pub fn required(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(path, _)| path.names[0].eq_ignore_ascii_case(name))?.1.as_str()
    }

    pub fn matches(&self, resource: &Value) -> bool {
        self.0.iter().all(|(path, expected)| {
            let is_exact = path.names[0].eq_ignore_ascii_case("externalId");
            let mut found =
                path.select(resource).into_iter().map(|it| if it.is_object() { get(it, "value") } else { it });
            found.any(|actual| match (actual, expected) {
                (_, Value::Null) => true,
                (Value::String(actual), Value::String(expected)) if !is_exact => {
                    actual.to_lowercase() == expected.to_lowercase()
                }
                _ => actual == expected,
            })
        })
    }
}
