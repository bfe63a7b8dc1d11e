//! Extracts an object's fields by name.

use super::super::hujson::Document;
use jsonc_parser::ast::{Object, Value};

/// The fields of an object that have not been consumed yet. Any that remain at the end are unknown.
///
/// A field of the wrong type is reported to the document and treated as absent.
pub(super) struct Fields<'d, 'v, 'a> {
    document: &'d Document<'a>,
    members: Vec<(String, &'v Value<'a>)>,
    /// The names that the parser asked for.
    known: Vec<&'static str>,
}

impl<'d, 'v, 'a> Fields<'d, 'v, 'a> {
    /// Reads the fields of an object. `description` names the value in errors. Skips fields that start with `#`, which
    /// web consoles use for their own metadata.
    pub fn of(document: &'d Document<'a>, value: &'v Value<'a>, description: &str) -> Option<Self> {
        let mut fields = Self::all(document, document.object(value, description)?);
        fields.members.retain(|(name, _)| !name.starts_with('#'));
        Some(fields)
    }

    /// Reads all fields of an object.
    pub fn all(document: &'d Document<'a>, object: &'v Object<'a>) -> Self {
        Self { document, members: document.fields(object), known: Vec::new() }
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.members.iter().position(|(other, _)| other.eq_ignore_ascii_case(name))
    }

    /// Removes and returns a field, ignoring the case of its name. Treats `null` as absent.
    pub fn take(&mut self, name: &'static str) -> Option<&'v Value<'a>> {
        self.known.push(name);
        let (_, value) = self.members.remove(self.position(name)?);
        (!matches!(value, Value::NullKeyword(_))).then_some(value)
    }

    /// Takes a string field and its location.
    pub fn text(&mut self, name: &'static str) -> Option<(&'v str, &'v Value<'a>)> {
        self.typed(name, "a string", |value| Some((value.as_string_lit()?.value.as_ref(), value)))
    }

    /// Like [`Fields::text`], but also accepts a number, as in `"proto": 6`.
    pub fn text_or_number(&mut self, name: &'static str) -> Option<(&'v str, &'v Value<'a>)> {
        self.typed(name, "a string or a number", |value| match value {
            Value::StringLit(text) => Some((text.value.as_ref(), value)),
            Value::NumberLit(number) => Some((number.value, value)),
            _ => None,
        })
    }

    /// Takes a Boolean field. An absent field is false.
    pub fn flag(&mut self, name: &'static str) -> bool {
        self.typed(name, "true or false", |value| Some(value.as_boolean_lit()?.value)).unwrap_or_default()
    }

    /// Takes a field and converts it. `expected` describes the values that `convert` accepts.
    pub fn typed<T>(
        &mut self,
        name: &'static str,
        expected: &str,
        convert: impl FnOnce(&'v Value<'a>) -> Option<T>,
    ) -> Option<T> {
        let value = self.take(name)?;
        self.document.ok(value, convert(value).ok_or_else(|| format!("{name:?} must be {expected}")))
    }

    /// Takes a list of strings and their locations. An absent field is an empty list.
    pub fn texts(&mut self, name: &'static str) -> Vec<(&'v str, &'v Value<'a>)> {
        self.take(name).map(|value| self.document.strings(value, &format!("{name:?}"))).unwrap_or_default()
    }

    /// Returns the name under which a field that also has a legacy name appears. Using both is an error.
    pub fn either(&mut self, name: &'static str, old: &'static str) -> &'static str {
        match (self.position(name), self.position(old)) {
            (Some(_), Some(at)) => {
                let (_, value) = self.members.remove(at);
                self.document.error(value, format!("{old:?} is a legacy name for {name:?}; use only one of them"));
                name
            }
            (None, Some(_)) => old,
            _ => name,
        }
    }

    /// Takes a field that Tailscale documents and that can safely be ignored, and warns about it.
    pub fn ignore(&mut self, name: &'static str, reason: &str) {
        if let Some(value) = self.take(name) {
            self.document.warn(value, format_args!("{name:?} has no effect: {reason}"));
        }
    }

    /// Reports the remaining fields as unknown.
    pub fn finish(self) {
        for (name, value) in &self.members {
            let hint = self.document.suggest(name, self.known.iter().copied());
            self.document.error(*value, format_args!("unknown field: {name:?}{hint}"));
        }
    }
}
