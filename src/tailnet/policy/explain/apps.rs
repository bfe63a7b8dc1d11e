//! Explains who may open an application, with the function that decides each request.

use super::super::alias::Alias;
use super::super::apps::{self, APP_PORT, AppDenied, STEPS_PER_USER, Visitor};
use super::access::{AccessExplanation, Pair};
use super::pairs::MAX_SHOWN;
use super::rule_location::RuleLocations;
use super::sources::{AllowedSource, AllowedSources};
use super::subject::{End, find_user};
use super::{ExplainError, Explainer, MAX_NEAR_MISSES, NearMiss, RuleMatch, few, verdict};
use quorumscale_state::{UserId, people, policy_names};

pub(super) fn explain(explainer: &Explainer, source: &str, app: &str) -> Result<AccessExplanation, ExplainError> {
    let (state, grants) = (explainer.state, &explainer.policy.apps);
    let (allowed, denied): (Vec<_>, Vec<_>) = visitors(explainer, users(explainer, source)?, app)?
        .into_iter()
        .partition(|visitor| grants.decide(state, visitor, app).is_ok());
    let (locations, mut notes) = (RuleLocations::of(&explainer.policy.layout), notes(explainer, app));
    let (mut rules, mut near_misses) = (Vec::new(), Vec::new());
    let refused = denied.first().map(|visitor| (visitor, grants.decide(state, visitor, app)));
    for grant in grants.of(app) {
        let matching = grant.sources.iter().filter(|source| allowed.iter().any(|visitor| source.includes(visitor)));
        let sources: Vec<String> = matching.map(|source| source.text.clone()).collect();
        let place = || locations.entry("grants", grant.number);
        if !sources.is_empty() {
            let rule = place();
            explainer.budget.keep(2 * rule.text.len())?;
            rules.push(RuleMatch { rule, sources, destinations: vec![app.into()] });
        } else if let Some((visitor, Err(AppDenied::NotGranted))) = refused
            && near_misses.len() < MAX_NEAR_MISSES
            && !grant.sources.iter().any(|source| source.includes(visitor))
        {
            let listed: Vec<String> = grant.sources.iter().map(|source| source.text.clone()).collect();
            let why = format!("src is {}, which does not include {}", few(&listed), name(explainer, visitor.user));
            near_misses.push(NearMiss { rule: place(), why, is_posture_unmet: false });
        }
    }
    match refused {
        Some((visitor, Err(reason @ AppDenied::Disabled))) => {
            notes.push(format!("{}: {reason}", name(explainer, visitor.user)));
        }
        Some((visitor, _)) if people::is_guest(state, visitor.user) => {
            let guest = name(explainer, visitor.user);
            notes.push(format!("{guest} is a guest, whom \"*\" and \"autogroup:member\" don't include"));
        }
        None if allowed.is_empty() => notes.push(format!("{source} has no users")),
        _ => {}
    }
    let end = |node: &str, owner: String| End { ip: String::new(), node: node.into(), owner };
    let outcomes = denied.iter().map(|it| (it, false)).chain(allowed.iter().map(|it| (it, true)));
    let pairs = outcomes.take(MAX_SHOWN).map(|(visitor, allowed)| Pair {
        source: end("(browser)", name(explainer, visitor.user)),
        destination: end(app, String::new()),
        allowed,
    });
    let asked = allowed.len() + denied.len();
    Ok(AccessExplanation {
        source: source.into(),
        destination: app.into(),
        protocol: "tcp".into(),
        port: APP_PORT,
        verdict: verdict(allowed.len(), asked),
        asked,
        allowed: allowed.len(),
        pairs: pairs.collect(),
        rules,
        near_misses,
        notes,
    })
}

pub(super) fn allowed_sources(explainer: &Explainer, app: &str) -> Result<AllowedSources, ExplainError> {
    let (state, grants) = (explainer.state, &explainer.policy.apps);
    let all = visitors(explainer, state.users().map(|user| user.id).collect(), app)?;
    let allowed = all.iter().filter(|visitor| grants.decide(state, visitor, app).is_ok());
    let source = |visitor: &Visitor| {
        let user = state.user(visitor.user)?;
        let (email, destinations) = (user.email.clone(), [app.to_owned()].into());
        Some(AllowedSource { user: user.name.clone(), email, destinations, ..AllowedSource::default() })
    };
    let mut sources: Vec<_> = allowed.filter_map(source).collect();
    sources.sort_by(|a, b| a.user.cmp(&b.user));
    Ok(AllowedSources { sources, notes: notes(explainer, app) })
}

/// Resolves the source of a query. A user's name means whoever has it now.
fn users(explainer: &Explainer, source: &str) -> Result<Vec<UserId>, ExplainError> {
    let (state, names) = (explainer.state, &explainer.policy.names);
    let found = match names.alias(source) {
        Ok(Alias::User(_)) | Err(_) => find_user(state, source)?.map(|user| vec![user.id]),
        Ok(alias) => apps::users_of(&alias, names, state, &explainer.users),
    };
    found.ok_or_else(|| {
        ExplainError::Question(format!(
            "{source:?} is not a user or a group, and only users open applications; see \"users list\""
        ))
    })
}

fn visitors(explainer: &Explainer, users: Vec<UserId>, app: &str) -> Result<Vec<Visitor>, ExplainError> {
    let grants = &explainer.policy.apps;
    explainer.budget.spend(users.len() * (STEPS_PER_USER + 2 * grants.sources(app).count()))?;
    Ok(users.into_iter().map(|user| grants.visitor(explainer.state, &explainer.users, user)).collect())
}

fn name(explainer: &Explainer, user: UserId) -> String {
    explainer.state.user(user).map(|user| user.name.clone()).unwrap_or_default()
}

fn notes(explainer: &Explainer, app: &str) -> Vec<String> {
    let mut notes = Vec::from_iter(policy_names::namesake(explainer.state, app).as_ref().map(crate::namesake_warning));
    if quorumscale_state::apps::by_name(explainer.state, app).is_none() {
        notes.push(format!("{app} does not exist; see \"apps list\""));
    }
    if explainer.policy.apps.of(app).is_empty() {
        notes.push(format!("no grant names {app}, and rules for \"*\" don't include applications"));
    }
    notes
}
