//! Parses HuJSON: JSON with comments and trailing commas, and no other extensions. A document also collects the
//! problems that are found in it, so that one run reports all of them.

use super::PolicyError;
use super::diagnostics::{Diagnostic, DiagnosticList};
use super::spelling::Speller;
use super::users::UserToken;
use jsonc_parser::ast::{Object, Value};
use jsonc_parser::common::Ranged;
use jsonc_parser::{CollectOptions, ParseOptions, parse_to_ast};
use quorumscale_util::text_file;
use std::cell::RefCell;
use std::collections::HashSet;
use std::fmt::Display;

/// The hint for policies written in YAML, which older Headscale versions accepted.
const YAML: &str = "; this looks like YAML, but policies use HuJSON (JSON with comments); convert it, for example with \
                    \"yq -o json . policy.yaml > policy.hujson\"";

/// Returns whether text that failed to parse looks like YAML: its first significant line is `---`, or starts with a
/// bare name and a colon.
fn is_yaml(text: &str) -> bool {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with(['#', '%']));
    first.is_some_and(|line| {
        let name =
            line.split_once(':').filter(|(_, rest)| rest.is_empty() || rest.starts_with(' ')).map(|(name, _)| name);
        line == "---" || name.is_some_and(|name| !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric()))
    })
}

/// The prefix of syntax errors.
pub(super) const SYNTAX_ERROR: &str = "parsing HuJSON:";

/// A parsed document and the findings about it.
pub(super) struct Document<'a> {
    /// The text without its byte order mark, to which the offsets refer.
    pub text: &'a str,
    /// `None` if the text has only whitespace and comments.
    pub root: Option<Object<'a>>,
    /// Whether the cluster already stores this text. See [`Document::reject`].
    pub is_stored: bool,
    pub findings: RefCell<Findings>,
    speller: Speller,
}

/// The results of reading a document, with byte offsets as locations.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub errors: DiagnosticList,
    pub warnings: DiagnosticList,
    /// Whether the errors are failed tests.
    pub has_failed_tests: bool,
    pub references: Vec<(usize, Reference)>,
}

/// A name that can only be checked against a cluster's state.
#[derive(Debug)]
pub(super) enum Reference {
    User(UserToken),
    /// A lowercase email domain, and whether it appears in an SSH rule.
    Domain {
        domain: String,
        in_ssh: bool,
    },
    /// A region that `derpMap` defines.
    Region(u32),
    Recorders(super::recording::Recording),
    Service(quorumscale_state::ServiceName),
    App(quorumscale_state::apps::AppName),
    /// A field that the previous release rejects.
    NewField(&'static str),
    /// A value that the previous release rejects.
    NewValue(String),
}

/// The text is not a HuJSON object.
#[derive(Debug)]
pub(super) enum ReadError {
    Syntax(Diagnostic),
    NotAnObject(Diagnostic),
}

impl ReadError {
    pub fn diagnostic(&self) -> &Diagnostic {
        let (Self::Syntax(diagnostic) | Self::NotAnObject(diagnostic)) = self;
        diagnostic
    }
}

impl From<ReadError> for PolicyError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Syntax(Diagnostic { message, line, column, .. }) => {
                let (line, column) = line.zip(column).unwrap_or_default();
                Self::new(format!("{SYNTAX_ERROR} hujson: line {line}, column {column}: {message}"))
            }
            ReadError::NotAnObject(diagnostic) => Self::new(diagnostic.to_string()),
        }
    }
}

/// Returns options that are as strict as the Go implementation of HuJSON.
fn strict() -> ParseOptions {
    ParseOptions {
        allow_comments: true,
        allow_trailing_commas: true,
        allow_loose_object_property_names: false,
        allow_missing_commas: false,
        allow_single_quoted_strings: false,
        allow_hexadecimal_numbers: false,
        allow_unary_plus_numbers: false,
        allow_bare_decimal_point_numbers: false,
        allow_non_finite_numbers: false,
        allow_extended_string_escapes: false,
    }
}

impl<'a> Document<'a> {
    /// Parses a document, which must be an object or empty.
    pub fn read(text: &'a str) -> Result<Self, ReadError> {
        let text = text_file::without_mark(text);
        let syntax = |e: jsonc_parser::errors::ParseError| {
            let message = format!("{}{}", e.kind(), syntax_hint(text, e.range().start));
            let (line, column) = (Some(e.line_display()), Some(e.column_display()));
            ReadError::Syntax(Diagnostic { message, line, column, subject: None })
        };
        let parsed = parse_to_ast(text, &CollectOptions::default(), &strict()).map_err(syntax)?;
        let root = match parsed.value {
            None => None,
            Some(Value::Object(root)) => Some(root),
            Some(other) => {
                let mut errors = DiagnosticList::default();
                errors.add(other.start(), None, "a policy must be a JSON object");
                return Err(ReadError::NotAnObject(errors.locate(text).remove(0)));
            }
        };
        Ok(Self { text, root, is_stored: false, findings: RefCell::default(), speller: Speller::default() })
    }

    /// Records an error that points at `span`. Use `format_args!` if the message repeats a name for each element of a
    /// list, because only the first errors are formatted.
    pub fn error(&self, span: &impl Ranged, message: impl Display) {
        self.findings.borrow_mut().errors.add(span.start(), None, message);
    }

    /// Records the error of a result, or returns its value.
    pub fn ok<T>(&self, span: &impl Ranged, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|error| self.error(span, error)).ok()
    }

    /// Records a mistake that an earlier release accepted. It is only a warning for a stored policy, which must load.
    pub fn reject(&self, span: &impl Ranged, message: impl Display) {
        if self.is_stored { self.warn(span, message) } else { self.error(span, message) }
    }

    /// Records a warning, usually about something that has no effect.
    pub fn warn(&self, span: &impl Ranged, message: impl Display) {
        self.findings.borrow_mut().warnings.add(span.start(), None, message);
    }

    /// Records a name for the checks that need the cluster's state.
    pub fn refer(&self, span: &impl Ranged, reference: Reference) {
        self.findings.borrow_mut().references.push((span.start(), reference));
    }

    /// Runs a parser, and reports its errors as warnings.
    pub fn leniently<T>(&self, parse: impl FnOnce() -> T) -> T {
        let swap = || {
            let Findings { errors, warnings, .. } = &mut *self.findings.borrow_mut();
            std::mem::swap(errors, warnings);
        };
        swap();
        let parsed = parse();
        swap();
        parsed
    }

    /// Returns the number of errors so far. Parsers compare it to avoid reporting the consequences of an error.
    pub fn error_count(&self) -> usize {
        self.findings.borrow().errors.count()
    }

    /// Returns the errors and the warnings.
    pub fn into_diagnostics(self) -> (Vec<Diagnostic>, Vec<Diagnostic>) {
        let Findings { errors, warnings, .. } = self.findings.into_inner();
        (errors.locate(self.text), warnings.locate(self.text))
    }

    /// Returns a suffix for an error that suggests the closest candidate, or an empty string if none is close.
    pub fn suggest<'c>(&self, name: &str, candidates: impl IntoIterator<Item = &'c str>) -> String {
        self.speller.nearest(name, candidates).map_or_else(String::new, |near| format!("; did you mean {near:?}?"))
    }

    /// Returns the members of an object with user-defined keys. Reports duplicate keys.
    pub fn members<'o>(&self, value: &'o Value<'a>, description: &str) -> Vec<(String, &'o Value<'a>)> {
        self.object(value, description).map(|object| self.unique(object, str::to_owned)).unwrap_or_default()
    }

    /// Returns the members of an object with predefined field names. Reports duplicates, ignoring case.
    pub fn fields<'o>(&self, object: &'o Object<'a>) -> Vec<(String, &'o Value<'a>)> {
        self.unique(object, str::to_ascii_lowercase)
    }

    fn unique<'o>(&self, object: &'o Object<'a>, same: fn(&str) -> String) -> Vec<(String, &'o Value<'a>)> {
        let mut members: Vec<(String, &Value)> = Vec::with_capacity(object.properties.len());
        let mut seen = HashSet::new();
        for property in &object.properties {
            let name = property.name.as_str();
            if seen.insert(same(name)) {
                members.push((name.to_owned(), &property.value));
            } else {
                self.error(property, format_args!("duplicate field: {name:?}"));
            }
        }
        members
    }

    /// Returns the value as an object. Here and below, `description` names the value in errors.
    pub fn object<'v>(&self, value: &'v Value<'a>, description: &str) -> Option<&'v Object<'a>> {
        let Value::Object(object) = value else {
            self.error(value, format_args!("{description} must be an object"));
            return None;
        };
        Some(object)
    }

    /// Returns the elements of a list. As in Go, `null` is an empty list.
    pub fn list<'v>(&self, value: &'v Value<'a>, description: &str) -> &'v [Value<'a>] {
        match value {
            Value::Array(list) => return &list.elements,
            Value::NullKeyword(_) => {}
            other => self.error(other, format_args!("{description} must be a list")),
        }
        &[]
    }

    /// Returns the strings in a list, with their locations.
    pub fn strings<'v>(&self, value: &'v Value<'a>, description: &str) -> Vec<(&'v str, &'v Value<'a>)> {
        let type_error = |span: &Value| self.error(span, format_args!("{description} must be a list of strings"));
        let mut strings = Vec::new();
        match value {
            Value::Array(array) => {
                for element in &array.elements {
                    match element {
                        Value::StringLit(text) => strings.push((text.value.as_ref(), element)),
                        other => type_error(other),
                    }
                }
            }
            Value::NullKeyword(_) => {}
            other => type_error(other),
        }
        strings
    }
}

/// Names the likely cause of a syntax error at `offset`, if it is a common one.
fn syntax_hint(text: &str, offset: usize) -> &'static str {
    match text.get(offset..).and_then(|rest| rest.chars().next()) {
        _ if is_yaml(text) => YAML,
        Some('\u{2018}' | '\u{2019}' | '\u{201c}' | '\u{201d}') => "; replace typographic quotes with plain ones (\")",
        Some('`') => "; remove the Markdown code fence (```)",
        Some('#') => "; comments start with //",
        _ => "",
    }
}
