//! Edits an application's grants in the policy's text, and keeps its comments and formatting.

use super::request::listed;
use crate::error::OperationError;
use crate::policy::groups::{changes_meanings, entry_for};
use crate::policy::validation;
use jsonc_parser::cst::{CstArray, CstInputValue, CstNode, CstObject, CstObjectProp, CstRootNode};
use quorumscale_policy::{PolicyView, user_meant_by};
use quorumscale_state::State as View;
use quorumscale_state::apps::AppName;
use serde_json::json;

const MAX_SOURCES: usize = 100;

/// A change to the sources of one application's grants.
pub(super) struct Change {
    app: AppName,
    add: Vec<String>,
    remove: Vec<String>,
    /// Whether the existing grants are those of a deleted namesake, and must not pass to this application.
    pub clears: bool,
}

pub(super) struct Edited {
    pub text: String,
    /// The grant that was added, or an empty string.
    pub grant: String,
    /// The other effects on the policy.
    pub notes: Vec<String>,
}

impl Change {
    pub fn new(view: &View, app: &AppName, allow: &[String], disallow: &[String]) -> Result<Self, OperationError> {
        if allow.len() + disallow.len() > MAX_SOURCES {
            return Err(OperationError::conflict(format!("list at most {MAX_SOURCES} users and groups: use a group")));
        }
        let add = listed(allow).map(|text| entry(view, text)).collect::<Result<_, _>>()?;
        Ok(Self { app: app.clone(), add, remove: listed(disallow).map(Into::into).collect(), clears: false })
    }

    pub fn is_empty(&self) -> bool {
        self.add.is_empty() && self.remove.is_empty() && !self.clears
    }

    /// Returns true if a warning about the policy names one of the new sources.
    pub fn is_concerned_by(&self, warning: &str) -> bool {
        self.add.iter().any(|source| warning.contains(&format!("{source:?}")))
    }

    /// Returns the active policy with this change.
    pub fn apply(&self, view: &View, active: &PolicyView) -> Result<Edited, OperationError> {
        let text = validation::text(view, None);
        let root = CstRootNode::parse(&quorumscale_util::hujson::normalize(&text), &Default::default());
        let root = root.map_err(|_| OperationError::conflict("cannot edit this policy: add the grant in its text"))?;
        let (sections, mut notes) = (root.object_value_or_set(), Vec::new());
        let has = |name: &str| field(&sections, name).and_then(|it| it.array_value()).is_some();
        let has_rules = has("acls") || has("grants");
        // An earlier release may have stored rules that this text hides in a comment, and those still apply.
        if !has_rules && !active.is_open() {
            return Err(OperationError::conflict(
                "cannot find the rules in the policy's text: run \"quorumscale policy check\", and save it again",
            ));
        }
        let has_default_posture = has("defaultSrcPosture");
        let grants = match field(&sections, "grants") {
            Some(section) => section.array_value_or_set(),
            None => sections.array_value_or_set("grants"),
        };
        if !has_rules {
            let everything = [("src", vec!["*"]), ("dst", vec!["*"]), ("ip", vec!["*"])];
            let any_posture = has_default_posture.then(|| ("srcPosture", Vec::new()));
            grants.append(object(everything.into_iter().chain(any_posture)));
            let note = "the policy had no rules, so it also gets a grant that keeps all traffic between nodes allowed";
            notes.push(note.to_owned());
        }
        if self.clears {
            notes.push(format!("the grants of the deleted application {} don't pass to this one", self.app.label()));
        }
        let (kept, moved) = self.remove_sources(view, &grants)?;
        let mut sources: Vec<&str> = Vec::new();
        for source in moved.iter().chain(&self.add) {
            if !kept.contains(source) && !sources.contains(&source.as_str()) {
                sources.push(source);
            }
        }
        let mut grant = String::new();
        if !sources.is_empty() {
            grant = format!(r#"{{"src": {}, "dst": ["{}"]}}"#, json!(sources), self.app);
            grants.append(object([("src", sources), ("dst", vec![self.app.as_str()])]));
        }
        let mut text = root.to_string();
        while changes_meanings(view, &text) {
            text.push('\n');
        }
        Ok(Edited { text, grant, notes })
    }

    /// Removes sources from the application's grants. Returns the sources that stay, and those that need a new grant
    /// because they shared theirs with other applications.
    fn remove_sources(&self, view: &View, grants: &CstArray) -> Result<(Vec<String>, Vec<String>), OperationError> {
        let (mut kept, mut moved, mut found) = (Vec::new(), Vec::new(), Vec::new());
        for grant in grants.elements().iter().filter_map(CstNode::as_object) {
            let (own, others): (Vec<_>, Vec<_>) =
                strings(&grant, "dst").into_iter().partition(|(text, _)| text == self.app.as_str());
            if own.is_empty() {
                continue;
            }
            let is_removed = |source: &str| self.clears || self.remove.iter().any(|text| is_same(view, text, source));
            let (removed, rest): (Vec<_>, Vec<_>) =
                strings(&grant, "src").into_iter().partition(|(text, _)| is_removed(text));
            let rest: Vec<String> = rest.into_iter().map(|(text, _)| text).collect();
            found.extend(removed.iter().map(|(text, _)| text.clone()));
            if removed.is_empty() {
                kept.extend(rest);
            } else if !others.is_empty() {
                own.into_iter().for_each(|(_, node)| node.remove());
                moved.extend(rest);
            } else if rest.is_empty() {
                grant.remove();
            } else {
                removed.into_iter().for_each(|(_, node)| node.remove());
                kept.extend(rest);
            }
        }
        match self.remove.iter().find(|text| !found.iter().any(|source| is_same(view, text, source))) {
            Some(text) => Err(OperationError::conflict(format!(
                "no grant for {} lists {text:?}: see \"quorumscale apps access {}\"",
                self.app,
                self.app.label()
            ))),
            None => Ok((kept, moved)),
        }
    }
}

/// Returns the entry of `src` for a user's name or address. Groups and other aliases stay as they are.
fn entry(view: &View, text: &str) -> Result<String, OperationError> {
    if text == "*" || text.contains(':') {
        return Ok(text.into());
    }
    let text = &crate::users::entered_email(text);
    match crate::users::find_existing(view, text)? {
        Some(user) => entry_for(view, user).ok_or_else(|| {
            OperationError::conflict(format!(
                "{text:?} refers to another user in the policy: see \"quorumscale policy namesakes\""
            ))
        }),
        // The person can be invited, or log in, later.
        None if quorumscale_util::email::is_address(text) => Ok(text.into()),
        None => Err(OperationError::conflict(format!(
            "no single user is named {text:?}: use a name from \"quorumscale users list\", an email address or group:NAME"
        ))),
    }
}

/// Returns true if an entry of `src` is the given text, or means the user who has that name.
fn is_same(view: &View, text: &str, source: &str) -> bool {
    let is_user = source.contains('@') && !source.contains(':');
    let users = || view.find_user(text).ok().zip(user_meant_by(view, source));
    text == source || is_user && users().is_some_and(|(named, meant)| named.id == meant.id)
}

/// Looks up a field. The names in a policy are case-insensitive.
fn field(object: &CstObject, name: &str) -> Option<CstObjectProp> {
    object.properties().into_iter().find(|it| it.decoded_name().is_some_and(|it| it.eq_ignore_ascii_case(name)))
}

fn strings(object: &CstObject, name: &str) -> Vec<(String, CstNode)> {
    let elements = field(object, name).and_then(|it| it.array_value()).map(|list| list.elements()).unwrap_or_default();
    let with_text = |node: CstNode| {
        let text = node.as_string_lit()?.decoded_value().ok()?;
        Some((text.trim().to_owned(), node))
    };
    elements.into_iter().filter_map(with_text).collect()
}

fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Vec<&'a str>)>) -> CstInputValue {
    let list = |texts: Vec<&str>| CstInputValue::Array(texts.into_iter().map(CstInputValue::from).collect());
    CstInputValue::Object(fields.into_iter().map(|(name, texts)| (name.to_owned(), list(texts))).collect())
}
