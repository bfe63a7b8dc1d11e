//! Explains whether a user may assign a tag, and through which entry of `tagOwners`.

use super::super::TagGranter;
use super::super::alias::{Alias, is_requested};
use super::super::budget::OverBudget;
use super::super::membership::Membership;
use super::rule_location::{Place, RuleLocations};
use super::subject::{find_user, unknown_user};
use super::{ExplainError, Explainer};
use quorumscale_state::{Owner, Tag, UserId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The result of a tag query.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TagExplanation {
    pub tag: String,
    pub user: String,
    pub allowed: bool,
    /// The tag's entry in `tagOwners`, if the policy defines the tag.
    pub place: Option<Place>,
    pub owners: Vec<TagOwner>,
    pub notes: Vec<String>,
}

/// One owner in the tag's entry.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TagOwner {
    pub name: String,
    /// Whether the owner includes the user, directly or through other tags.
    pub matches: bool,
    /// If the owner is a tag, the chain of tags that leads to the user.
    pub through: Vec<String>,
}

pub(super) fn explain(explainer: &Explainer, tag: &str, user: &str) -> Result<TagExplanation, ExplainError> {
    let parsed: Tag = tag.parse().map_err(|error| ExplainError::Question(format!("{tag:?}: {error}")))?;
    let user = find_user(explainer.state, user)?.ok_or_else(|| unknown_user(user))?;
    let owners = explainer.policy.tag_owners.get(&parsed);
    let locations = RuleLocations::of(&explainer.policy.layout);
    let path = ["tagOwners", tag];
    let names = locations.texts_at(&path).into_iter().zip(owners.into_iter().flatten());
    let ownership = Ownership::new(explainer, user.id);
    let mut listed = Vec::new();
    for (name, owner) in names {
        let (matches, through) = match owner {
            TagGranter::Tag(first) => {
                // A chain that leads back to the tag itself adds no owner.
                (ownership.chain(first, Some(&parsed))?.is_some(), ownership.chain(first, None)?.unwrap_or_default())
            }
            direct => ((ownership.includes)(direct), Vec::new()),
        };
        explainer.budget.keep(2 * through.iter().map(|tag| size_of::<String>() + tag.as_str().len()).sum::<usize>())?;
        listed.push(TagOwner { name, matches, through: through.iter().map(ToString::to_string).collect() });
    }
    let mut notes = Vec::new();
    match owners {
        None => notes.push(format!("the policy does not define {tag}; add it to \"tagOwners\"")),
        Some(owners) if owners.is_empty() => {
            notes.push(
                "the tag has no owners, so only administrators can assign it, with \"nodes tag\" or an auth key".into(),
            );
        }
        Some(_) => {}
    }
    Ok(TagExplanation {
        tag: tag.into(),
        user: user.name.clone(),
        allowed: ownership.chain(&parsed, None)?.is_some(),
        place: owners.is_some().then(|| locations.path(&path)),
        owners: listed,
        notes,
    })
}

/// The tags that one user owns.
struct Ownership<'e> {
    explainer: &'e Explainer<'e>,
    /// Tests whether an owner other than a tag includes the user.
    includes: Box<dyn Fn(&TagGranter) -> bool + 'e>,
    /// The tags that have such an owner.
    direct: BTreeSet<&'e Tag>,
}

impl<'e> Ownership<'e> {
    fn new(explainer: &'e Explainer<'e>, user: UserId) -> Self {
        let all = &explainer.policy.tag_owners;
        let membership =
            Membership::new(all.values().flatten().filter_map(alias), &explainer.policy.names, &explainer.users);
        let bits = membership.of_owner(&Owner::User(user));
        let state = explainer.state;
        let is_listed = |group: &String| {
            let mut members = explainer.policy.names.groups.get(group).into_iter().flatten();
            members.any(|token| token.resolve(state).is_some_and(|named| named.id == user))
        };
        let groups = state.user(user).into_iter().flat_map(|user| &user.access.groups);
        let temporary: BTreeSet<_> = groups.filter(|group| is_requested(group) && !is_listed(group)).cloned().collect();
        let includes = move |owner: &TagGranter| match owner {
            TagGranter::Group(group) if temporary.contains(group) => false,
            _ => alias(owner).is_some_and(|alias| membership.includes(&alias)(&bits)),
        };
        let direct = all.iter().filter(|(_, owners)| owners.iter().any(&includes)).map(|(tag, _)| tag).collect();
        Self { explainer, includes: Box::new(includes), direct }
    }

    /// Returns the shortest chain of owning tags from `first` to one that the user owns directly.
    fn chain<'t>(&'t self, first: &'t Tag, avoided: Option<&Tag>) -> Result<Option<Vec<&'t Tag>>, OverBudget> {
        let (mut previous, mut queue) = (BTreeMap::from([(first, None)]), VecDeque::from([first]));
        while let Some(tag) = queue.pop_front() {
            if Some(tag) == avoided {
                continue;
            }
            if self.direct.contains(tag) {
                let mut chain: Vec<&Tag> = std::iter::successors(Some(tag), |tag| previous[tag]).collect();
                chain.reverse();
                return Ok(Some(chain));
            }
            let owners = self.explainer.policy.tag_owners.get(tag).map_or(&[][..], Vec::as_slice);
            self.explainer.budget.spend(50 * (2 + owners.len()))?;
            for owner in owners {
                if let TagGranter::Tag(next) = owner
                    && !previous.contains_key(next)
                {
                    previous.insert(next, Some(tag));
                    queue.push_back(next);
                }
            }
        }
        Ok(None)
    }
}

/// Returns the alias for the users that an owner names directly.
fn alias(owner: &TagGranter) -> Option<Alias> {
    match owner {
        TagGranter::User(token) => Some(Alias::User(token.clone())),
        TagGranter::Group(group) => Some(Alias::Group(group.clone())),
        TagGranter::Member => Some(Alias::Member),
        TagGranter::Role(role) => Some(Alias::Role(role.clone())),
        TagGranter::Tag(_) => None,
    }
}
