//! Attaches the entry of a tailnet file to a request's commands, so that they mark what they create for `apply`.

use crate::rest::operation::Tailnet;
use axum::http::request::Parts;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_state::managed::Entry;
use quorumscale_state::{Caller, State as View};

/// The request header that names the entry.
pub const ENTRY: &str = "x-quorumscale-entry";

/// Enough for the keys of all settings.
const MAX_LENGTH: usize = 8 << 10;

pub(crate) fn encode(Entry { kind, name }: &Entry) -> String {
    form_urlencoded::Serializer::new(String::new()).append_pair(&kind.to_string(), name).finish()
}

fn decode(value: &[u8]) -> Option<Entry> {
    let (kind, name) = form_urlencoded::parse(value).next().filter(|_| value.len() <= MAX_LENGTH)?;
    Some(Entry { kind: kind.parse().ok()?, name: name.into_owned() })
}

/// Prepares a request for its handler.
pub(crate) fn prepare(parts: &Parts, tailnet: &mut Tailnet) -> Result<(), OperationError> {
    let Some(value) = parts.headers.get(ENTRY) else { return Ok(()) };
    // A member's auth key must not pass for one that an admin's file declares.
    if !parts.extensions.get::<Principal>().is_some_and(|principal| principal.has(Permission::ReadTailnet)) {
        return Err(OperationError::forbidden("this credential cannot apply a tailnet file: use an admin's API key"));
    }
    let invalid = || OperationError::bad_request("the X-Quorumscale-Entry header is invalid: copy it from a plan");
    let entry = decode(value.as_bytes()).ok_or_else(invalid)?;
    require_current_rules(&tailnet.0.cluster.view())?;
    let caller = tailnet.0.cluster.caller_noting(Default::default());
    tailnet.0 = tailnet.0.acting_as(Caller { entry: Some(entry), ..caller });
    Ok(())
}

/// Fails while a replica may run the previous release, which cannot read an entry.
pub(crate) fn require_current_rules(view: &View) -> Result<(), OperationError> {
    if view.has_current_rules() {
        return Ok(());
    }
    let text = "a tailnet file can be applied only after the upgrade is finished: see \"quorumscale cluster status\"";
    Err(OperationError::new(ErrorKind::Unavailable, text))
}
