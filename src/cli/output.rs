//! The formats of results and errors.

use super::error::Error;
use super::suggest::UnknownWord;
use quorumscale_api::types::error_text::scrub;
use quorumscale_util::{json_writer, yaml_writer};
use serde::Serialize;
use std::ffi::OsString;

/// The values of `--output`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Human,
    /// JSON, indented with tabs.
    Json,
    /// JSON on one line.
    JsonLine,
    Yaml,
}

impl Format {
    /// Returns the format in which to report arguments that cannot be parsed.
    pub(super) fn in_args(args: &[OsString]) -> Self {
        let mut format = Self::Human;
        let mut args = args.iter().skip(1).map(|arg| arg.to_string_lossy());
        while let Some(arg) = args.next() {
            let value = match arg.as_ref() {
                "-o" | "--output" => args.next(),
                "--" => break,
                other => {
                    let value = other.strip_prefix("--output=");
                    let value = value.or_else(|| other.strip_prefix("-o=")).or_else(|| other.strip_prefix("-o"));
                    value.map(|value| value.to_string().into())
                }
            };
            if let Some(value) = value {
                format = Self::named(&value).unwrap_or(Self::Human);
            }
        }
        format
    }

    /// Returns the format with this name.
    pub(super) fn named(name: &str) -> Result<Self, UnknownWord> {
        match name {
            "json" => Ok(Self::Json),
            "json-line" => Ok(Self::JsonLine),
            "yaml" => Ok(Self::Yaml),
            // Headscale prints text for any other name, so existing scripts request it in several ways.
            "" | "text" | "table" | "human" => Ok(Self::Human),
            _ => Err(UnknownWord::new(name, &["text", "json", "json-line", "yaml"])),
        }
    }
}

/// Renders a payload in a machine-readable format. YAML ends with an empty line, as in Headscale.
pub(super) fn payload<T: Serialize>(format: Format, payload: &T) -> Result<String, Error> {
    let failed = |error| Error::message(format!("rendering the output: {error}"));
    match format {
        Format::Human | Format::Json => Ok(indented(payload).map_err(failed)? + "\n"),
        Format::JsonLine => Ok(serde_json::to_string(payload).map_err(failed)? + "\n"),
        Format::Yaml => {
            Ok(yaml_writer::from_json(&json_writer::to_vec(payload).map_err(failed)?).map_err(failed)? + "\n")
        }
    }
}

/// Renders an error without a trailing newline.
pub(super) fn error(format: Format, error: &Error) -> String {
    let message = scrub(&error.to_string());
    let mut object = serde_json::json!({ "error": message });
    let mut text = format!("Error: {message}");
    if let Some(id) = error.request_id() {
        object["requestId"] = id.to_string().into();
        text += &format!("\nRequest ID: {id} (search the replicas' logs for it)");
    }
    match format {
        Format::Human => text,
        Format::Json => indented(&object).unwrap_or_default(),
        Format::JsonLine => object.to_string(),
        Format::Yaml => yaml_writer::render(&object).trim_end().into(),
    }
}

fn indented<T: Serialize>(payload: &T) -> Result<String, serde_json::Error> {
    let formatter = serde_json::ser::PrettyFormatter::with_indent(b"\t");
    let mut bytes = Vec::new();
    payload.serialize(&mut serde_json::Serializer::with_formatter(&mut bytes, formatter))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_flag_accepts_every_spelling() {
        let format = |args: &[&str]| Format::in_args(&args.iter().map(OsString::from).collect::<Vec<_>>());
        assert_eq!(format(&["x", "users", "list"]), Format::Human);
        assert_eq!(format(&["x", "-o", "json", "users"]), Format::Json);
        assert_eq!(format(&["x", "users", "-o=yaml"]), Format::Yaml);
        assert_eq!(format(&["x", "users", "-ojson-line"]), Format::JsonLine);
        assert_eq!(format(&["x", "users", "--output=json", "--nosuch"]), Format::Json);
        assert_eq!(format(&["x", "users", "--output", "xml"]), Format::Human);
    }

    #[test]
    fn errors_render_in_each_format() {
        assert_eq!(error(Format::Human, &Error::message("a: b")), "Error: a: b");
        assert_eq!(error(Format::Json, &Error::message("a: b")), "{\n\t\"error\": \"a: b\"\n}");
        assert_eq!(error(Format::JsonLine, &Error::message("a: b")), "{\"error\":\"a: b\"}");
        assert_eq!(error(Format::Yaml, &Error::message("a: b")), "error: 'a: b'");
    }
}
