//! The policy that a query is about.

use super::super::view::PolicyView;
use super::super::{Policy, PolicyError};
use quorumscale_state::State;
use quorumscale_util::{hujson, text_file};
use std::sync::Arc;

/// A policy's text. Queries about the active policy reuse its compiled form, and any other text is parsed first.
#[derive(Clone, Copy)]
pub struct PolicyInput<'a> {
    pub(crate) text: &'a str,
    pub(super) compiled: Option<&'a PolicyView>,
}

impl<'a> PolicyInput<'a> {
    /// Returns the given policy, or else the active one. `active` must be the view of `state`.
    pub fn new(state: &'a State, active: &'a PolicyView, given: Option<&'a str>) -> Self {
        let stored = state.policy().map_or("", |policy| policy.text.as_str());
        let text = given.unwrap_or(stored);
        // The view has another policy if the stored text cannot be parsed.
        let is_compiled =
            text == stored && active.policy.layout.text == text_file::without_mark(&hujson::normalize(text));
        Self { text, compiled: is_compiled.then_some(active) }
    }

    pub(crate) fn parsed(&self, state: &State) -> Result<Arc<Policy>, PolicyError> {
        match self.compiled {
            Some(view) => Ok(view.policy.clone()),
            None => Policy::parse_submitted(self.text, state).map(Arc::new),
        }
    }
}

impl<'a, T: AsRef<str> + ?Sized> From<&'a T> for PolicyInput<'a> {
    fn from(text: &'a T) -> Self {
        Self { text: text.as_ref(), compiled: None }
    }
}
