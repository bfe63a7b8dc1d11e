//! The query of `GET /tailnet/{tailnet}/logging/configuration`.
//!
//! # Parameters
//!
//! | Parameter | Matches |
//! |---|---|
//! | `actor` | The actor's `id`, or `~` followed by part of its name |
//! | `target` | Part of the target's `id` or `name` |
//! | `event` | The target's type, the action and the property, such as `USER.CREATE` or `NODE.UPDATE.ACL_TAGS` |

use crate::openapi::{Describe, Draft};
use crate::rest::problem::ApiError;
use crate::rest::request::{RFC_3339, invalid_param, parse_timestamp};
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use quorumscale_admin::error::OperationError;
use quorumscale_log_stream::entry::LogEvent;
use quorumscale_state::Time;
use serde_json::json;
use std::cell::LazyCell;

/// The maximum number of values for one filter. Tailscale has about 110 events.
const MAX_VALUES: usize = 128;

/// The conditions for an entry. An entry must match one value of each filter that is given.
pub struct EntryFilter {
    pub start: Time,
    pub end: Time,
    /// IDs, or `~` followed by part of a name in lowercase.
    actors: Vec<String>,
    /// In lowercase.
    targets: Vec<String>,
    events: Vec<String>,
}

impl EntryFilter {
    /// Returns true if the actor, the target and the event match. The caller selects the time range.
    pub fn matches(&self, event: &LogEvent) -> bool {
        let any =
            |values: &[String], matches: &dyn Fn(&String) -> bool| values.is_empty() || values.iter().any(matches);
        let (actor, target) = (&event.actor, &event.target);
        let (login_name, name) = (LazyCell::new(|| actor.login_name.to_lowercase()), LazyCell::new(|| event.name()));
        let target = LazyCell::new(|| [target.id.to_lowercase(), target.name.to_lowercase()]);
        let is_actor = |wanted: &String| match wanted.strip_prefix('~') {
            Some(part) => login_name.contains(part),
            None => actor.id == *wanted,
        };
        any(&self.actors, &is_actor)
            && any(&self.targets, &|wanted| target.iter().any(|text| text.contains(wanted.as_str())))
            && any(&self.events, &|wanted| *name == *wanted)
    }

    fn parse(query: &str) -> Result<Self, OperationError> {
        let values = |name: &str| {
            let pairs = form_urlencoded::parse(query.as_bytes()).filter(|(given, _)| given == name);
            let values: Vec<String> = pairs.map(|(_, value)| value.into_owned()).collect();
            match values.len() {
                0..=MAX_VALUES => Ok(values),
                count => Err(invalid_param(name, &format!("at most {MAX_VALUES} values"), &count.to_string())),
            }
        };
        let time = |name: &str| {
            let Some(text) = values(name)?.pop() else {
                return Err(
                    OperationError::invalid().because(format!("start and end are required: set each to {RFC_3339}"))
                );
            };
            parse_timestamp(&text).map(Time::from_jiff).ok_or_else(|| invalid_param(name, RFC_3339, &text))
        };
        let (start, end) = (time("start")?, time("end")?);
        if end < start {
            return Err(invalid_param("end", &format!("a time that is not before start ({start})"), &end.to_string()));
        }
        let events = values("event")?;
        if let Some(invalid) = events.iter().find(|event| !is_event_name(event)) {
            return Err(invalid_param("event", "a name such as USER.CREATE or NODE.UPDATE.ACL_TAGS", invalid));
        }
        let normalize = |actor: String| if actor.starts_with('~') { actor.to_lowercase() } else { actor };
        let actors = values("actor")?.into_iter().map(normalize).collect();
        let targets = values("target")?.iter().map(|target| target.to_lowercase()).collect();
        Ok(Self { start, end, actors, targets, events })
    }
}

fn is_event_name(text: &str) -> bool {
    let is_word = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    (2..=3).contains(&text.split('.').count()) && text.split('.').all(is_word)
}

impl<S: Send + Sync> FromRequestParts<S> for EntryFilter {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        Ok(Self::parse(parts.uri.query().unwrap_or_default())?)
    }
}

impl Describe for EntryFilter {
    fn describe(draft: &mut Draft) {
        let time = json!({"type": "string", "format": "date-time"});
        let list = |items| json!({"type": "array", "items": items, "maxItems": MAX_VALUES});
        let event = json!({"type": "string", "pattern": r"^[A-Z_]+(\.[A-Z_]+){1,2}$"});
        for (name, schema, description) in [
            ("start", time.clone(), "Returns only entries at or after this time."),
            ("end", time, "Returns only entries before this time."),
            ("actor", list(json!({"type": "string"})), "Filters by the actor's ID, or by `~` and part of its name."),
            ("target", list(json!({"type": "string"})), "Filters by part of the target's ID or name."),
            ("event", list(event), "Filters by event, such as `USER.CREATE` or `NODE.UPDATE.ACL_TAGS`."),
        ] {
            let required = schema["type"] != "array";
            draft.parameters.push(
                json!({"name": name, "in": "query", "description": description, "required": required, "schema": schema}),
            );
        }
    }
}
