//! Parses `ssh`.

use super::super::alias::{Alias, AliasError, InvalidAlias, NameKind, Names, UndefinedName};
use super::super::document_rules::{CheckPeriod, SshRule, SshUser};
use super::super::hujson::{Document, Reference};
use super::super::recording::{MAX_RECORDERS, Recording};
use super::expansion::Expansion;
use super::fields::Fields;
use super::names::{check_domain, resolve_in};
use super::rules::required_lists;
use super::{Stopped, postures};
use jsonc_parser::ast::Value;
use quorumscale_state::Tag;
use std::time::Duration;

const MAX_CHECK_PERIOD: i128 = 168 * HOUR;
pub(crate) const DEFAULT_CHECK_PERIOD: Duration = Duration::from_secs(12 * 3600);
/// In nanoseconds.
const SECOND: i128 = 1_000_000_000;
const HOUR: i128 = 3600 * SECOND;

/// Tailscale's error message, which is appended to Headscale's.
const SAME_USER: &str = "users in dst are only allowed from the same user";

/// A field of an SSH rule is invalid.
#[derive(Debug, thiserror::Error)]
enum SshRuleError {
    #[error(transparent)]
    Alias(#[from] InvalidAlias),
    #[error("src={0}")]
    UndefinedSource(UndefinedName),
    #[error("invalid src {0:?}")]
    InvalidSource(String),
    #[error("dst={destination:?}: {error}")]
    UndefinedDestination { destination: String, error: UndefinedName },
    #[error("invalid dst {0:?}")]
    InvalidDestination(String),
    #[error("autogroup:self destination requires source to contain only users or groups, not tags or autogroup:tagged")]
    TagsToSelf,
    #[error("tags in SSH source cannot access autogroup:member (user-owned devices)")]
    TagsToMembers,
    #[error("tags in SSH source cannot access user-owned devices: {SAME_USER}")]
    TagsToUser,
    #[error("user destination requires source to contain only that same user: {SAME_USER}")]
    OthersToUser,
    #[error("recorder {0:?} is not a tag: tag the recorder's node, and list the tag, such as \"tag:recorder\"")]
    InvalidRecorder(String),
    #[error("recorder {0:?} is not defined: add it to \"tagOwners\"")]
    UndefinedRecorder(String),
    #[error("\"recorder\" has {0} tags, but the limit is {MAX_RECORDERS}: give several recorders the same tag")]
    TooManyRecorders(usize),
    #[error("\"enforceRecorder\" needs a recorder: add one to the rule, such as \"recorder\": [\"tag:recorder\"]")]
    EnforcedWithoutRecorder,
    #[error("user {0:?} is not valid")]
    InvalidLogin(String),
    #[error("checkPeriod: {0}; use a duration such as \"12h\" or \"30m\", or \"always\"")]
    InvalidPeriod(#[from] DurationError),
    #[error("checkPeriod {} must be a positive duration", format_go_duration(*nanoseconds))]
    NegativePeriod { nanoseconds: i128 },
    #[error("checkPeriod {} is above the max (168h)", format_go_duration(*nanoseconds))]
    PeriodTooLong { nanoseconds: i128 },
}

/// An invalid duration. The messages match those of Go's `time.ParseDuration`.
#[derive(Debug, thiserror::Error)]
enum DurationError {
    #[error("time: invalid duration {0:?}")]
    Invalid(String),
    #[error("time: missing unit in duration {0:?}")]
    MissingUnit(String),
    #[error("time: unknown unit {unit:?} in duration {text:?}")]
    UnknownUnit { unit: String, text: String },
}

/// Parses `ssh`.
pub(super) fn ssh<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    expansion: &mut Expansion,
) -> Result<Vec<SshRule>, Stopped> {
    let mut rules = Vec::new();
    for (number, value) in document.list(value, "\"ssh\"").iter().enumerate() {
        let Some(rule) = rule(document, names, value, number) else { continue };
        let recorders =
            rule.recording.as_ref().map_or(0, |_| MAX_RECORDERS + rule.sources.len() + rule.destinations.len());
        let counted = expansion.add_postures(&rule.postures).and_then(|()| expansion.add(2 * recorders));
        counted.map_err(|error| Stopped::at(document, value, format_args!("ssh[{number}]: {error}")))?;
        rules.push(rule);
    }
    Ok(rules)
}

fn rule<'a>(document: &Document<'a>, names: &Names, value: &Value<'a>, number: usize) -> Option<SshRule> {
    let mut fields = Fields::of(document, value, "a rule in \"ssh\"")?;
    let check = action(document, &mut fields, value);
    let (errors, logins) = (document.error_count(), fields.texts("users"));
    if logins.is_empty() && document.error_count() == errors {
        document.error(value, "users must be specified");
    }
    let users = logins.into_iter().filter_map(|(text, span)| login(document, text.trim(), span)).collect();
    let mut accept_env = Vec::new();
    for (text, span) in fields.texts("acceptEnv") {
        if text.is_empty() {
            document.error(span, "acceptEnv values cannot be empty");
        }
        accept_env.push(text.to_owned());
    }
    let (src, dst) = required_lists(document, value, &mut fields, ["src", "dst"]);
    let sources: Vec<_> =
        src.into_iter().filter_map(|entry| resolve_in(true, document, names, entry, source)).collect();
    let destinations: Vec<_> =
        dst.into_iter().filter_map(|entry| resolve_in(true, document, names, entry, destination)).collect();
    // `defaultSrcPosture` does not apply to SSH rules, because the packet filter already enforces it.
    let postures = fields.take("srcPosture").map(|value| postures::named(document, names, value, "srcPosture"));
    let recording = recording(document, names, &mut fields, value);
    let forwarding = fields.typed("forwarding", "true or false", |value| Some(value.as_boolean_lit()?.value));
    if forwarding.is_some() {
        document.refer(value, Reference::NewField("forwarding"));
    }
    fields.finish();
    document.ok(value, check_direction(&sources, &destinations));
    let postures = postures.unwrap_or_default();
    Some(SshRule { number, check, sources, destinations, users, accept_env, forwarding, recording, postures })
}

/// Parses `recorder` and `enforceRecorder`.
fn recording<'a>(
    document: &Document<'a>,
    names: &Names,
    fields: &mut Fields<'_, '_, 'a>,
    rule: &Value<'a>,
) -> Option<Recording> {
    let (errors, texts) = (document.error_count(), fields.texts("recorder"));
    let is_enforced = fields.flag("enforceRecorder");
    if texts.len() > MAX_RECORDERS {
        document.error(rule, SshRuleError::TooManyRecorders(texts.len()));
    }
    if is_enforced && texts.is_empty() && document.error_count() == errors {
        document.error(rule, SshRuleError::EnforcedWithoutRecorder);
    }
    let tags: Vec<Tag> =
        texts.into_iter().filter_map(|entry| resolve_in(true, document, names, entry, recorder)).collect();
    let recording = (!tags.is_empty()).then_some(Recording { tags, is_enforced })?;
    document.refer(rule, Reference::Recorders(recording.clone()));
    Some(recording)
}

fn recorder(names: &Names, text: &str) -> Result<Tag, SshRuleError> {
    match names.alias(text) {
        Ok(Alias::Tag(tag)) => Ok(tag),
        Err(AliasError::NotFound(NameKind::Tag)) => Err(SshRuleError::UndefinedRecorder(text.into())),
        _ => Err(SshRuleError::InvalidRecorder(text.into())),
    }
}

/// Parses `action` and `checkPeriod`. Returns `None` for `accept`.
fn action<'a>(document: &Document<'a>, fields: &mut Fields<'_, '_, 'a>, rule: &Value<'a>) -> Option<CheckPeriod> {
    let (action, period) = (fields.text("action"), fields.text_or_number("checkPeriod"));
    match (action.map(|(text, span)| (text.trim(), span)), period) {
        (Some(("check", _)), None) => return Some(CheckPeriod::For(DEFAULT_CHECK_PERIOD)),
        (Some(("check", _)), Some((text, span))) => return document.ok(span, check_period(text)),
        (Some(("accept", _)), None) => {}
        (Some(("accept", _)), Some((_, span))) => {
            document.error(span, "checkPeriod is only valid with action \"check\"")
        }
        (None | Some(("", _)), _) => document.error(rule, "action must be specified"),
        (Some((other, span)), _) => {
            document.error(span, format_args!("{other:?} is not a valid action; use \"accept\" or \"check\""));
        }
    }
    None
}

fn login(document: &Document, text: &str, span: &Value) -> Option<SshUser> {
    let user = document.ok(span, user(text))?;
    match &user {
        SshUser::LocalPart(_) => check_domain(true, document, text.trim_start_matches("localpart:*@"), span),
        // Login names cannot contain a colon.
        SshUser::Literal(_) if text.contains(':') => {
            let fix = "use a login name, \"autogroup:nonroot\" or \"localpart:*@DOMAIN\"";
            document.warn(span, format_args!("user {text:?} matches no local account: {fix}"));
        }
        SshUser::Literal(_) | SshUser::NonRoot => {}
    }
    Some(user)
}

fn source(names: &Names, text: &str) -> Result<Alias, SshRuleError> {
    match names.alias(text) {
        Ok(
            alias @ (Alias::User(_)
            | Alias::Group(_)
            | Alias::Tag(_)
            | Alias::UsersOf(_)
            | Alias::Role(_)
            | Alias::Member
            | Alias::Tagged),
        ) => Ok(alias),
        Err(AliasError::NotFound(kind @ (NameKind::Tag | NameKind::Group))) => {
            Err(SshRuleError::UndefinedSource(UndefinedName::new(kind, text)))
        }
        Err(AliasError::Invalid(error)) => Err(error.into()),
        _ => Err(SshRuleError::InvalidSource(text.into())),
    }
}

fn destination(names: &Names, text: &str) -> Result<Alias, SshRuleError> {
    match names.alias(text) {
        Ok(alias @ (Alias::User(_) | Alias::Tag(_) | Alias::Member | Alias::Tagged | Alias::SelfOwned)) => Ok(alias),
        Err(AliasError::NotFound(kind @ (NameKind::Tag | NameKind::Group))) => {
            Err(SshRuleError::UndefinedDestination { destination: text.into(), error: UndefinedName::new(kind, text) })
        }
        Err(AliasError::Invalid(error)) => Err(error.into()),
        _ => Err(SshRuleError::InvalidDestination(text.into())),
    }
}

/// Rejects rules that give tags access to user-owned nodes, or that name a user as the destination for other sources.
fn check_direction(sources: &[Alias], destinations: &[Alias]) -> Result<(), SshRuleError> {
    let from_tags = sources.iter().any(|alias| matches!(alias, Alias::Tag(_) | Alias::Tagged));
    let has_several = sources.windows(2).any(|pair| pair[0] != pair[1]);
    for destination in destinations {
        match destination {
            Alias::SelfOwned if from_tags => return Err(SshRuleError::TagsToSelf),
            Alias::Member if from_tags => return Err(SshRuleError::TagsToMembers),
            Alias::User(_) if from_tags => return Err(SshRuleError::TagsToUser),
            Alias::User(_) if has_several || sources.first().is_some_and(|source| source != destination) => {
                return Err(SshRuleError::OthersToUser);
            }
            _ => {}
        }
    }
    Ok(())
}

fn user(text: &str) -> Result<SshUser, SshRuleError> {
    if text.is_empty() || text == "*" {
        return Err(SshRuleError::InvalidLogin(text.into()));
    }
    if text == "autogroup:nonroot" {
        return Ok(SshUser::NonRoot);
    }
    match text.strip_prefix("localpart:*@") {
        Some(domain) if !domain.is_empty() => Ok(SshUser::LocalPart(domain.to_ascii_lowercase())),
        _ => Ok(SshUser::Literal(text.into())),
    }
}

fn check_period(text: &str) -> Result<CheckPeriod, SshRuleError> {
    if text == "always" {
        return Ok(CheckPeriod::Always);
    }
    let nanoseconds = duration(text)?;
    if nanoseconds < 0 {
        return Err(SshRuleError::NegativePeriod { nanoseconds });
    }
    if nanoseconds > MAX_CHECK_PERIOD {
        return Err(SshRuleError::PeriodTooLong { nanoseconds });
    }
    let nanoseconds = u64::try_from(nanoseconds).unwrap_or_default();
    Ok(CheckPeriod::For(if nanoseconds == 0 { DEFAULT_CHECK_PERIOD } else { Duration::from_nanos(nanoseconds) }))
}

/// Parses a duration in Go's syntax, such as `1h30m`, `-1m` or `1.5s`, into nanoseconds.
fn duration(text: &str) -> Result<i128, DurationError> {
    let invalid = || DurationError::Invalid(text.into());
    let (negative, mut rest) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    if rest == "0" {
        return Ok(0);
    }
    if rest.is_empty() {
        return Err(invalid());
    }
    let mut total = 0_i128;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len());
        // No valid duration has more than 18 digits.
        let number =
            rest.get(..digits).filter(|digits| digits.len() <= 18).and_then(|digits| digits.parse::<f64>().ok());
        let number = number.ok_or_else(invalid)?;
        rest = &rest[digits..];
        let end = rest.find(|c: char| c.is_ascii_digit() || c == '.').unwrap_or(rest.len());
        let (unit, after) = rest.split_at(end);
        let length = match unit {
            "" => return Err(DurationError::MissingUnit(text.into())),
            "ns" => 1,
            "us" | "µs" | "μs" => 1_000,
            "ms" => 1_000_000,
            "s" => SECOND,
            "m" => 60 * SECOND,
            "h" => HOUR,
            _ => return Err(DurationError::UnknownUnit { unit: unit.into(), text: text.into() }),
        };
        rest = after;
        total += (number * length as f64) as i128;
    }
    Ok(if negative { -total } else { total })
}

/// Formats a duration the way Go does for durations of one second or more.
fn format_go_duration(nanoseconds: i128) -> String {
    let sign = if nanoseconds < 0 { "-" } else { "" };
    let n = nanoseconds.abs();
    let (hours, minutes, seconds) = (n / HOUR, n / (60 * SECOND) % 60, n % (60 * SECOND));
    let seconds = seconds as f64 / SECOND as f64;
    match (hours, minutes) {
        (0, 0) => format!("{sign}{seconds}s"),
        (0, _) => format!("{sign}{minutes}m{seconds}s"),
        _ => format!("{sign}{hours}h{minutes}m{seconds}s"),
    }
}
