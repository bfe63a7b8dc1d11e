//! Explains whether an SSH login is allowed, and by which rule.

use super::super::alias::Alias;
use super::super::budget::OverBudget;
use super::super::classes::Classes;
use super::super::document_rules::{CheckPeriod, SshRule, SshUser};
use super::super::errors::shortened;
use super::super::hujson::Document;
use super::super::ipset::AddressSet;
use super::super::layout::Layout;
use super::super::program::{ClassTraits, CompiledSshRule};
use super::super::recording::active_tags;
use super::super::tailnet::Device;
use super::client_rules::{FilterPacket, FilterRule, Logins};
use super::exceptions::{Exception, Exceptions};
use super::pairs::{self, MAX_SHOWN, NodePair, PairGroup, Query};
use super::rule_location::{Place, RuleLocations};
use super::subject::{End, Subject};
use super::{AccessVerdict, ExplainError, Explainer, MAX_NEAR_MISSES, NearMiss, closest, few, verdict};
use quorumscale_state::{NodeId, SshApproval, Tag};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The port of the client's built-in SSH server. The packet filter must allow it too.
const PORT: u16 = 22;

/// The result of an SSH query.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SshExplanation {
    pub source: String,
    /// The requested user name.
    pub user: String,
    pub destination: String,
    /// The verdict from the SSH rules only. See [`SshPair::packets`] for the packet filter's verdict.
    pub verdict: AccessVerdict,
    pub asked: usize,
    pub allowed: usize,
    pub pairs: Vec<SshPair>,
    pub near_misses: Vec<NearMiss>,
    pub notes: Vec<String>,
}

/// A source and a destination.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SshPair {
    pub source: End,
    pub destination: End,
    /// `accept`, `check` or `deny`.
    pub action: String,
    /// The local user that the session runs as.
    pub local_user: String,
    /// How long an approval remains valid. Empty unless the action is `check`.
    pub check_period: String,
    /// The deciding rule, unless the action is `deny`.
    pub rule: Option<Place>,
    /// Whether the packet filter allows traffic to the destination's SSH port.
    pub packets: bool,
}

/// The line of an SSH rule, and its lists as they appear in the text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SshRuleText {
    pub line: usize,
    pub sources: Vec<String>,
    pub destinations: Vec<String>,
    pub users: Vec<String>,
}

impl SshRuleText {
    /// Returns the first `count` SSH rules of a valid policy.
    pub fn list(text: &str, count: usize) -> Vec<Self> {
        let text = &quorumscale_util::hujson::normalize(text);
        let layout = Document::read(text).map(|document| Layout::of(&document)).unwrap_or_default();
        let locations = RuleLocations::of(&layout);
        let rule = |number| {
            let [sources, destinations, users] =
                ["src", "dst", "users"].map(|field| locations.texts("ssh", number, field));
            Self { line: locations.line("ssh", number), sources, destinations, users }
        };
        (0..count).map(rule).collect()
    }
}

pub(super) fn explain(explainer: &Explainer, source: &str, destination: &str) -> Result<SshExplanation, ExplainError> {
    let parts = destination.split_once('@').filter(|(user, name)| !user.is_empty() && !name.is_empty());
    let Some((user, name)) = parts else {
        let text = format!("invalid destination {destination:?}: expected USER@DST, such as \"root@server\"");
        return Err(ExplainError::Question(text));
    };
    let mut notes = Vec::new();
    let (sources, destinations) = (explainer.subjects(source, &mut notes)?, explainer.subjects(name, &mut notes)?);
    let query = Query::new(explainer, &sources, &destinations)?;
    let evaluator = SshEvaluator {
        explainer,
        classes: &query.classes,
        locations: RuleLocations::of(&explainer.policy.layout),
        user,
    };
    let mut groups = query.groups(explainer)?;
    groups.retain(|group| !group.first.source.routed && !group.first.destination.routed);
    let mut sessions = evaluator.sessions(&groups)?;
    notes.extend(apply_exceptions(explainer, &query.classes, &mut sessions)?);
    notes.extend(evaluator.apply_recording(&mut sessions)?);
    sessions.sort_unstable_by_key(|session| session.group.first.position);
    let select = |allowed: bool| sessions.iter().filter(move |session| session.decision.is_some() == allowed);
    let [allowed, denied] = [true, false].map(|allowed| select(allowed).map(|it| it.group.count).sum::<usize>());
    let queried = allowed + denied;
    if queried == 0 {
        notes.push("the query does not match two different nodes, which an SSH session requires".into());
    }
    if sessions.iter().any(|session| {
        session.decision.is_some() && !session.packets && explainer.wireguard_peer(session.group.first.source).is_none()
    }) {
        notes.push(format!(
            "an SSH rule is not enough: the policy must also allow traffic to port {PORT}; see \"policy explain \
             {} {}\"",
            quorumscale_util::shell::word(source),
            quorumscale_util::shell::word(format_args!("{name}:{PORT}"))
        ));
    }
    notes.extend(evaluator.approvals(&sources, &destinations)?);
    let near =
        select(false).next().filter(|session| explainer.wireguard_peer(session.group.first.destination).is_none());
    let near = near.filter(|session| !session.lacks_recorder).map(|session| evaluator.near(session.group.first));
    let shown = [false, true].map(|allowed| pairs::first_pairs(select(allowed).map(|it| (*it.group, it))));
    let pairs = shown.into_iter().flatten().take(MAX_SHOWN).map(|(pair, session)| evaluator.pair(pair, session));
    let pairs: Vec<SshPair> = pairs.collect::<Result<_, _>>()?;
    let rule_names = pairs.iter().filter_map(|pair| Some(pair.rule.as_ref()?.name.as_str())).collect();
    notes.extend(explainer.expiry_notes(&rule_names, &sources));
    notes.extend(explainer.obstacle_notes(pairs::ends(select(true).map(|session| *session.group)), true));
    Ok(SshExplanation {
        source: source.into(),
        user: user.into(),
        destination: name.into(),
        verdict: verdict(allowed, queried),
        asked: queried,
        allowed,
        pairs,
        near_misses: near.transpose()?.unwrap_or_default(),
        notes,
    })
}

/// Returns the near misses of a session as a query finds them, and from all rules.
#[cfg(test)]
pub(super) fn both_near_misses(explainer: &Explainer, ends: [&Subject; 2], user: &str) -> [Vec<NearMiss>; 2] {
    let classes = &explainer.apply_full_policy(&explainer.tailnet().devices).unwrap();
    let evaluator = SshEvaluator { explainer, classes, locations: RuleLocations::of(&explainer.policy.layout), user };
    let (pair, rules) = (NodePair { source: ends[0], destination: ends[1], position: (0, 0) }, &explainer.policy.ssh);
    let every = (0..rules.len()).map(|number| (0, number)).collect();
    let direct = closest(every, |number| evaluator.missed(number, &rules[number], pair)).unwrap();
    [evaluator.near(pair).unwrap(), direct]
}

/// Corrects the sessions that involve plain WireGuard peers, and returns notes about them.
fn apply_exceptions(
    explainer: &Explainer,
    classes: &Classes,
    sessions: &mut [Session],
) -> Result<Vec<String>, OverBudget> {
    let (exceptions, mut found, mut server) = (Exceptions::new(explainer, classes), Vec::new(), None);
    for session in sessions {
        let NodePair { source, destination, .. } = session.group.first;
        let exception = exceptions.between(source, destination)?;
        session.packets = exception.map_or(session.packets, Exception::allows);
        found.extend(exception);
        if let Some(peer) = explainer.wireguard_peer(destination) {
            (session.decision, server) = (None, Some(peer));
        }
    }
    let server = server.map(|peer| {
        format!(
            "{} does not run Tailscale SSH, so SSH rules don't apply to it; its own SSH server decides who may log in",
            peer.given_name
        )
    });
    Ok(server.into_iter().chain(explainer.exception_notes(found.into_iter())).collect())
}

struct SshEvaluator<'a> {
    explainer: &'a Explainer<'a>,
    classes: &'a Classes,
    locations: RuleLocations<'a>,
    user: &'a str,
}

/// The sessions of a group's pairs, and the destinations' decision.
struct Session<'s> {
    group: &'s PairGroup<'s>,
    /// The local user and whether the session requires approval, or `None` if it is denied.
    decision: Option<(String, bool)>,
    /// Whether packets reach the SSH port.
    packets: bool,
    /// Whether the session is denied only because it cannot be recorded.
    lacks_recorder: bool,
}

impl SshEvaluator<'_> {
    /// Evaluates the first pair of each group. The result is ordered by destination.
    fn sessions<'s>(&self, groups: &'s [PairGroup<'s>]) -> Result<Vec<Session<'s>>, OverBudget> {
        let budget = self.explainer.budget;
        budget.keep(groups.len().saturating_mul(size_of::<Session>() + self.user.len()))?;
        let mut sessions = Vec::with_capacity(groups.len());
        for positions in pairs::by_destination(groups.iter().map(|group| group.first)) {
            let example = groups[positions[0]].first;
            let logins = Logins::new(&self.explainer.ssh_rules(self.classes, example.node())?, self.user);
            let filter = self.explainer.filter_at(self.classes, example, 6, PORT)?;
            budget.spend(positions.len() * (20 + 4 * filter.iter().map(FilterRule::steps).sum::<usize>()))?;
            for group in positions.into_iter().map(|position| &groups[position]) {
                let (from, to) = (group.first.source, group.first.destination);
                let all = from.ips.iter().flat_map(|from| to.ips.iter().map(move |to| (*from, *to)));
                let mut packets = all.map(|(from, to)| FilterPacket { from, to, protocol: 6, port: PORT });
                let packets = packets.any(|packet| filter.iter().any(|rule| rule.allows_packet(&packet)));
                sessions.push(Session { group, decision: logins.decide(&from.ips), packets, lacks_recorder: false });
            }
        }
        Ok(sessions)
    }

    /// Denies the sessions that need a recorder while there is none. Returns a note on each deciding rule's recording.
    fn apply_recording(&self, sessions: &mut [Session]) -> Result<Vec<String>, OverBudget> {
        let rules = &self.explainer.policy.ssh;
        if rules.iter().all(|rule| rule.recording.is_none()) {
            return Ok(Vec::new());
        }
        let (active, mut notes) = (active_tags(self.explainer.state), BTreeMap::new());
        for session in sessions.iter_mut().filter(|session| session.decision.is_some()) {
            let Some(number) = self.deciding(session)? else { continue };
            let Some(recording) = &rules[number].recording else {
                notes.insert(number, "sessions are not recorded".to_owned());
                continue;
            };
            let problem = recording.lacks_recorder(&active);
            if problem.is_some() && recording.is_enforced {
                (session.decision, session.lacks_recorder) = (None, true);
            }
            let tags = recording.tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(" or ");
            let outcome = if recording.is_enforced { "are refused" } else { "continue" };
            let normal = || format!("sessions are recorded by {tags}, and {outcome} if recording fails");
            notes.insert(number, shortened(problem.unwrap_or_else(normal)));
        }
        Ok(notes.into_iter().map(|(number, note)| format!("ssh[{number}]: {note}")).collect())
    }

    fn pair(&self, pair: NodePair, session: &Session) -> Result<SshPair, OverBudget> {
        let number = if session.decision.is_some() { self.deciding(session)? } else { None };
        let period = number.and_then(|number| self.explainer.policy.ssh[number].check);
        let rule = number.map(|number| self.locations.entry("ssh", number));
        self.explainer.budget.keep(2 * rule.as_ref().map_or(0, |rule| rule.text.len()))?;
        Ok(SshPair {
            source: pair.source.show(self.explainer, None),
            destination: pair.destination.show(self.explainer, None),
            action: match &session.decision {
                None => "deny".into(),
                Some((_, true)) => "check".into(),
                Some((_, false)) => "accept".into(),
            },
            local_user: session.decision.as_ref().map(|(local, _)| local.clone()).unwrap_or_default(),
            check_period: period.map(period_text).unwrap_or_default(),
            rule,
            packets: session.packets,
        })
    }

    /// Returns the index of the rule that decides an allowed session. Rules with `check` apply first.
    fn deciding(&self, session: &Session) -> Result<Option<usize>, OverBudget> {
        let pair = session.group.first;
        let (Some(from), Some(to)) = (self.traits(pair.source), self.traits(pair.destination)) else { return Ok(None) };
        let rules = self.explainer.policy.ssh.iter();
        let names: usize = rules.map(|rule| rule.sources.len() + rule.destinations.len()).sum();
        self.explainer.budget.spend(10 + names)?;
        let mut candidates = self.rules().filter(|(_, it)| it.is_from(from) && is_enforced_by(it, to)).peekable();
        while let Some((number, compiled)) = candidates.next() {
            // One of the rules allows the session, so the last one needs no test.
            if candidates.peek().is_none() || self.accepts(compiled.rule.clone(), pair)? {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    /// Returns the compiled rules in evaluation order, each with its index in the document.
    fn rules(&self) -> impl Iterator<Item = (usize, &CompiledSshRule)> {
        let written = &self.explainer.policy.ssh;
        let (checked, accepted): (Vec<usize>, Vec<usize>) =
            (0..written.len()).partition(|it| written[*it].check.is_some());
        checked.into_iter().chain(accepted).zip(&self.classes.program.ssh)
    }

    fn traits(&self, end: &Subject) -> Option<&ClassTraits> {
        self.classes.traits_of(end.device.as_ref()?.id)
    }

    /// Returns true if a policy with only this rule allows the session.
    fn accepts(&self, rule: SshRule, pair: NodePair) -> Result<bool, OverBudget> {
        let ends = [pair.source, pair.destination].into_iter().filter_map(|end| end.device.as_ref());
        // Routes don't affect SSH rules.
        let devices: Vec<Device> = ends.map(|device| device.narrowed(&AddressSet::default())).collect();
        let rules = self.explainer.ssh_rules(&self.explainer.with_ssh_rule(rule, &devices)?, pair.node())?;
        Ok(Logins::new(&rules, self.user).decide(&pair.source.ips).is_some())
    }

    /// Returns the rules that come closest to allowing the session.
    fn near(&self, pair: NodePair) -> Result<Vec<NearMiss>, OverBudget> {
        let (Some(from), Some(to)) = (self.traits(pair.source), self.traits(pair.destination)) else {
            return Ok(Vec::new());
        };
        let candidates = self.rules().filter_map(|(number, it)| match (it.is_from(from), is_enforced_by(it, to)) {
            (is_source, true) if is_source || !it.rule.postures.is_empty() => Some((0, number)),
            (true, _) => Some((1, number)),
            (false, is_destination) => is_destination.then_some((2, number)),
        });
        closest(candidates.collect(), |number| self.missed(number, &self.explainer.policy.ssh[number], pair))
    }

    fn missed(&self, number: usize, rule: &SshRule, pair: NodePair) -> Result<Option<(u8, NearMiss)>, OverBudget> {
        self.explainer.budget.spend(self.user.len())?;
        let all_nodes = || vec![Alias::Member, Alias::Tagged];
        let requested_user = || vec![SshUser::Literal(self.user.into())];
        let for_any_posture = || SshRule { postures: Arc::default(), ..rule.clone() };
        if let Some(unmet) = self.explainer.unmet_postures(&rule.postures, pair.source)? {
            if self.accepts(for_any_posture(), pair)? {
                return Ok(Some((0, NearMiss::of_posture(self.locations.entry("ssh", number), &unmet))));
            }
            if self.accepts(SshRule { users: requested_user(), ..for_any_posture() }, pair)? {
                let why = shortened(format!("the rule is for other login names, and {unmet}"));
                let miss = NearMiss { rule: self.locations.entry("ssh", number), why, is_posture_unmet: false };
                return Ok(Some((1, miss)));
            }
        }
        let is_accepted = |rule: SshRule| self.accepts(rule, pair);
        let texts = |field: &str| few(&self.locations.texts("ssh", number, field));
        let is_source = is_accepted(SshRule { destinations: all_nodes(), users: requested_user(), ..rule.clone() })?;
        let is_pair = is_accepted(SshRule { users: requested_user(), ..rule.clone() })?;
        let own = rule.destinations.contains(&Alias::SelfOwned);
        let is_destination =
            !own && is_accepted(SshRule { sources: all_nodes(), users: requested_user(), ..for_any_posture() })?;
        let (rank, reason) = if is_pair {
            (
                0,
                format!(
                    "source and destination match, but the rule does not allow logging in as {:?}: {}",
                    self.user,
                    texts("users")
                ),
            )
        } else if is_source {
            (1, format!("the source matches, but the destination does not: {}", texts("dst")))
        } else if is_destination {
            (2, format!("the destination matches, but the source does not: {}", texts("src")))
        } else {
            return Ok(None);
        };
        Ok(Some((rank, NearMiss { rule: self.locations.entry("ssh", number), why: reason, is_posture_unmet: false })))
    }

    /// Describes the unexpired approvals between the nodes.
    fn approvals(&self, sources: &[Subject], destinations: &[Subject]) -> Result<Vec<String>, OverBudget> {
        let ids = |subjects: &[Subject]| -> BTreeSet<NodeId> {
            subjects.iter().filter_map(|subject| subject.device.as_ref()).map(|device| device.id).collect()
        };
        let state = self.explainer.state;
        let name = |id: NodeId| state.node(id).map_or_else(String::new, |node| node.given_name.clone());
        let (sources, destinations) = (ids(sources), ids(destinations));
        let mut unexpired = Vec::new();
        for from in sources {
            for to in state.ssh_approval_destinations(from) {
                self.explainer.budget.spend(20)?;
                let approval = state.ssh_approval(from, to).filter(|_| destinations.contains(&to));
                unexpired.extend(approval.filter(|it| it.until > state.clock()).map(|it| (from, to, it)));
            }
        }
        let text = |(from, to, approval): (NodeId, NodeId, &Arc<SshApproval>)| {
            let (from, to) = (name(from), name(to));
            format!(
                "the SSH check from {from} to {to} was approved by {} and is valid until {}",
                approval.by, approval.until
            )
        };
        Ok(unexpired.into_iter().take(MAX_NEAR_MISSES).map(text).collect())
    }
}

/// Returns whether a rule may give the nodes of a class an entry.
fn is_enforced_by(rule: &CompiledSshRule, class: &ClassTraits) -> bool {
    rule.destinations.intersects(&class.bits) || rule.is_for_own(&class.bits)
}

fn period_text(period: CheckPeriod) -> String {
    match period {
        CheckPeriod::Always => "always".into(),
        CheckPeriod::For(period) => {
            let minutes = period.as_secs() / 60;
            match (minutes / 60, minutes % 60) {
                (0, minutes) => format!("{minutes}m"),
                (hours, 0) => format!("{hours}h"),
                (hours, minutes) => format!("{hours}h{minutes}m"),
            }
        }
    }
}
