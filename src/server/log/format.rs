//! Keeps each log event on one line of bounded length and without secrets, regardless of the contents of its fields.

use quorumscale_tailcfg::one_line;
use quorumscale_util::redact;
use serde_json::Value;
use std::fmt;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::field::{RecordFields, VisitOutput};
use tracing_subscriber::fmt::format::{DefaultVisitor, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The maximum length of a message or field in bytes. An event has a fixed number of fields.
const MAX_FIELD: usize = 2048;

/// Formats the fields of the text log.
pub(super) struct BoundedFields;

impl<'writer> FormatFields<'writer> for BoundedFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut visitor = BoundedVisitor(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

struct BoundedVisitor<'writer>(DefaultVisitor<'writer>);

impl Visit for BoundedVisitor<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => self.record_debug(field, &format_args!("{value}")),
            _ => self.record_debug(field, &value),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let line = one_line(format_args!("{value:?}"), MAX_FIELD);
        self.0.record_debug(field, &format_args!("{}", redact::text(&line)));
    }
}

/// Wraps the JSON event format, which serializes fields without a field formatter.
pub(super) struct BoundedJson<F>(pub F);

impl<S, N, F> FormatEvent<S, N> for BoundedJson<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut line = String::new();
        self.0.format_event(context, Writer::new(&mut line), event)?;
        let line = redact::text(&line);
        let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'\\';
        if line.len() <= MAX_FIELD && line.trim_end().bytes().all(is_plain) {
            return writer.write_str(&line);
        }
        let mut json: Value = serde_json::from_str(&line).map_err(|_| fmt::Error)?;
        bound_strings(&mut json);
        writeln!(writer, "{json}")
    }
}

/// Escapes and truncates every string in a JSON value, because log viewers decode JSON escapes before printing.
fn bound_strings(value: &mut Value) {
    match value {
        Value::String(text) => *text = one_line(&*text, MAX_FIELD),
        Value::Array(items) => items.iter_mut().for_each(bound_strings),
        Value::Object(fields) => fields.values_mut().for_each(bound_strings),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Seek};
    use std::sync::Arc;

    /// Logs one event with forged lines in every kind of field, and returns the output.
    fn output<S: Subscriber + Send + Sync>(subscriber: impl FnOnce(Arc<std::fs::File>) -> S) -> String {
        let mut file = Arc::new(tempfile::tempfile().unwrap());
        let forged = format!("tag:a\nINFO forged\r\u{2028}\x1b[2J{}", "x".repeat(100_000));
        tracing::subscriber::with_default(subscriber(file.clone()), || {
            tracing::info!(display = %forged, debug = ?forged, text = forged.as_str(), last = 7, "refused {forged}");
        });
        let mut output = String::new();
        file.rewind().unwrap();
        file.read_to_string(&mut output).unwrap();
        let line = output.strip_suffix('\n').expect("a complete line");
        assert!(!line.contains(|c: char| c.is_control() || c == '\u{2028}'), "{line}");
        assert!(line.len() < 5 * MAX_FIELD, "{} bytes", line.len());
        output
    }

    #[test]
    fn text_event_is_one_bounded_line() {
        let line = output(|file| {
            tracing_subscriber::fmt().with_writer(file).with_ansi(false).fmt_fields(BoundedFields).finish()
        });
        assert!(line.contains(r"refused tag:a\nINFO forged") && line.ends_with("more bytes) last=7\n"), "{line}");
    }

    #[test]
    fn json_event_is_one_bounded_line() {
        let line =
            output(|file| tracing_subscriber::fmt().with_writer(file).json().map_event_format(BoundedJson).finish());
        let event: Value = serde_json::from_str(&line).unwrap();
        assert!(event["fields"]["display"].as_str().unwrap().starts_with(r"tag:a\nINFO forged"), "{line}");
        assert_eq!((&event["level"], &event["fields"]["last"]), (&"INFO".into(), &7.into()));
    }
}
