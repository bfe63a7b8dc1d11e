//! Decides who may open an application.
//!
//! A visitor is a user without a node, so these grants never reach a packet filter, and no other rule admits anyone.

use super::alias::{Alias, Names};
use super::bit_set::BitSet;
use super::document_rules::Rule;
use super::selector::Selectors;
use super::user_index::UserIndex;
use super::view::PolicyView;
use quorumscale_state::apps::{self, App, AppName};
use quorumscale_state::people::{self, admission};
use quorumscale_state::{State, UserId, policy_names};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The port on which visitors reach every application.
pub(super) const APP_PORT: u16 = 443;
/// The cost of finding the selectors of one user.
pub(super) const STEPS_PER_USER: usize = 200;

/// The reason why a user may not open an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppDenied {
    #[error("the user does not exist")]
    UnknownUser,
    #[error("the user is disabled or awaits approval")]
    Disabled,
    #[error("no grant in the policy gives the user access to this application")]
    NotGranted,
}

impl PolicyView {
    /// Checks that a user may open an application. Every request, page and report relies on this check.
    pub fn app_access(&self, state: &State, user: UserId, app: &App) -> Result<(), AppDenied> {
        let grants = &self.policy.apps;
        grants.decide(state, &grants.visitor(state, &self.classes.users, user), app.name.as_str())
    }

    /// Returns the applications that a user may open, oldest first.
    pub fn apps_of<'s>(&self, state: &'s State, user: UserId) -> Vec<&'s Arc<App>> {
        let grants = &self.policy.apps;
        let visitor = grants.visitor(state, &self.classes.users, user);
        apps::all(state).filter(|app| grants.decide(state, &visitor, app.name.as_str()).is_ok()).collect()
    }

    /// Returns the entries of `src` through which a user may open an application. There are none if they may not.
    pub fn app_reasons(&self, state: &State, user: UserId, app: &App) -> BTreeSet<&str> {
        let (grants, name) = (&self.policy.apps, app.name.as_str());
        let visitor = grants.visitor(state, &self.classes.users, user);
        let is_allowed = grants.decide(state, &visitor, name).is_ok();
        grants.sources(name).filter(|it| is_allowed && it.includes(&visitor)).map(|it| it.text.as_str()).collect()
    }

    /// Returns the entries of `src` in an application's grants.
    pub fn app_sources(&self, state: &State, app: &App) -> BTreeSet<&str> {
        let applies = policy_names::means_app(state, app);
        self.policy.apps.sources(app.name.as_str()).filter(|_| applies).map(|it| it.text.as_str()).collect()
    }

    /// Returns the groups among [`Self::app_sources`].
    pub fn app_source_groups(&self, state: &State, app: &App) -> Vec<String> {
        self.app_sources(state, app).into_iter().filter(|text| text.starts_with("group:")).map(Into::into).collect()
    }

    /// Returns all of a visitor's groups, sorted.
    pub fn app_groups(&self, state: &State, user: UserId) -> Vec<String> {
        let Some(user) = state.user(user) else { return Vec::new() };
        self.groups_of(user).cloned().collect::<BTreeSet<_>>().into_iter().collect()
    }
}

/// The grants that name applications.
#[derive(Debug, Default)]
pub(super) struct AppGrants {
    selectors: Selectors,
    by_app: BTreeMap<AppName, Vec<Arc<AppGrant>>>,
}

#[derive(Debug)]
pub(super) struct AppGrant {
    /// The position in `grants`.
    pub number: usize,
    pub sources: Vec<Source>,
}

/// An entry of `src`.
#[derive(Debug)]
pub(super) struct Source {
    pub text: String,
    /// `None` for `*` and `autogroup:member`.
    selector: Option<usize>,
}

/// The properties of a user that the grants test.
pub(super) struct Visitor {
    pub user: UserId,
    bits: BitSet,
    is_guest: bool,
}

impl Source {
    /// Returns `None` for an alias that doesn't stand for users.
    pub fn text_of(alias: &Alias) -> Option<String> {
        Some(match alias {
            Alias::Any => "*".into(),
            Alias::Member => "autogroup:member".into(),
            Alias::User(token) => token.as_str().into(),
            Alias::Group(group) => group.clone(),
            Alias::UsersOf(domain) => format!("user:*@{domain}"),
            Alias::Role(role) if !alias.is_source_only() => format!("autogroup:{role}"),
            _ => return None,
        })
    }

    pub fn new(alias: &Alias, selectors: &mut Selectors, names: &Names) -> Option<Self> {
        let text = Self::text_of(alias)?;
        let is_everyone = matches!(alias, Alias::Any | Alias::Member);
        Some(Self { text, selector: if is_everyone { None } else { Some(selectors.of_owner(alias, names)?) } })
    }

    /// A guest only gets the applications that were meant for them, so rules for everyone leave them out.
    pub fn includes(&self, visitor: &Visitor) -> bool {
        self.selector.map_or(!visitor.is_guest, |selector| visitor.bits.has(selector))
    }
}

impl Visitor {
    fn new(state: &State, users: &UserIndex, selectors: &Selectors, user: UserId) -> Self {
        Self { user, bits: users.bits(user, selectors).unwrap_or_default(), is_guest: people::is_guest(state, user) }
    }
}

impl AppGrants {
    pub fn new(rules: &[Rule], names: &Names) -> Self {
        let mut all = Self::default();
        for rule in rules.iter().filter(|rule| !rule.apps.is_empty()) {
            let sources = rule.visitors.iter().filter_map(|alias| Source::new(alias, &mut all.selectors, names));
            let grant = Arc::new(AppGrant { number: rule.number.1, sources: sources.collect() });
            for app in &rule.apps {
                all.by_app.entry(app.clone()).or_default().push(grant.clone());
            }
        }
        all
    }

    pub fn names(&self) -> impl Iterator<Item = &AppName> {
        self.by_app.keys()
    }

    /// Returns the grants for a name that starts with `app:`.
    pub fn of(&self, app: &str) -> &[Arc<AppGrant>] {
        self.by_app.get(app).map_or(&[], Vec::as_slice)
    }

    pub fn sources<'g>(&'g self, app: &str) -> impl Iterator<Item = &'g Source> + use<'g> {
        self.of(app).iter().flat_map(|grant| &grant.sources)
    }

    pub fn visitor(&self, state: &State, users: &UserIndex, user: UserId) -> Visitor {
        Visitor::new(state, users, &self.selectors, user)
    }

    /// Decides on a name that starts with `app:`. The application doesn't have to exist yet.
    pub fn decide(&self, state: &State, visitor: &Visitor, app: &str) -> Result<(), AppDenied> {
        match admission::of(state, visitor.user) {
            Err(admission::Exclusion::Deleted) => Err(AppDenied::UnknownUser),
            Err(_) => Err(AppDenied::Disabled),
            Ok(_) if self.grants(state, visitor, app) => Ok(()),
            Ok(_) => Err(AppDenied::NotGranted),
        }
    }

    /// Like [`Self::decide`], but ignores whether the user is disabled, as the policy's tests do.
    pub fn grants(&self, state: &State, visitor: &Visitor, app: &str) -> bool {
        self.sources(app).any(|source| source.includes(visitor)) && !is_namesake(state, app)
    }
}

/// Returns true if an application has the name of a deleted one, to which the policy's grants still refer.
pub(super) fn is_namesake(state: &State, name: &str) -> bool {
    apps::by_name(state, name).is_some_and(|app| !policy_names::means_app(state, app))
}

/// Parses the destination of a test or a query, such as `app:wiki` or `app:wiki:443`.
pub fn destination(text: &str) -> Option<AppName> {
    let name = text.strip_suffix(&format!(":{APP_PORT}")).unwrap_or(text);
    name.starts_with(AppName::PREFIX).then(|| name.parse().ok()).flatten()
}

/// Returns the users that the source of a test or a query stands for, or `None` if it doesn't stand for users.
pub(super) fn users_of(alias: &Alias, names: &Names, state: &State, users: &UserIndex) -> Option<Vec<UserId>> {
    if let Alias::User(token) = alias {
        return Some(vec![users.resolve_name(policy_names::bare(token.as_str()))?]);
    }
    let mut selectors = Selectors::default();
    let source = Source::new(alias, &mut selectors, names)?;
    let ids = users.iter().map(|user| user.id);
    Some(ids.filter(|id| source.includes(&Visitor::new(state, users, &selectors, *id))).collect())
}
