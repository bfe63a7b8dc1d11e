//! Validates and applies changes to settings.

use super::examples::first_few;
use super::{TailnetSettings, advice, core_record, core_settings};
use crate::{Consequences, allow_lists};
use quorumscale_cluster::{Unavailable, WriteContext, WriteError};
use quorumscale_config::settings::{
    ImportNote, Importable, InvalidValue, Kind, Resolved, Setting, SettingValues, SkipReason, UnknownSetting,
};
use quorumscale_config::{Config, LoadError, key};
use quorumscale_state::setting_rules::{DnsCounts, Violation};
use quorumscale_state::{AdminAction, Command, CoreChange, Nameserver, Refused, SettingsEdit, State, UserId};
use serde_json::Value;
use std::collections::BTreeMap;

/// The maximum number of attempts to apply a change. An attempt fails only because another change succeeded, and tools
/// such as Terraform send dozens of changes in a row.
const MAX_ATTEMPTS: usize = 200;

/// A set of changes that is applied atomically.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// Type-checked new values, by key. `None` unsets a value.
    values: BTreeMap<&'static str, (&'static Setting, Option<Value>)>,
    removed_nameservers: Vec<Nameserver>,
    omitted_admins: Option<Vec<UserId>>,
}

/// An error returned when a change is not applied.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error("{}", first_few(.0).join("; "))]
    Invalid(Vec<ChangeProblem>),
    #[error(transparent)]
    File(#[from] LoadError),
    #[error(transparent)]
    Write(#[from] WriteError),
}

/// A reason for rejecting a change.
#[derive(Debug, thiserror::Error)]
pub enum ChangeProblem {
    #[error(transparent)]
    UnknownSetting(#[from] UnknownSetting),
    #[error(transparent)]
    InvalidValue(#[from] InvalidValue),
    #[error("{0} is specified more than once")]
    Duplicate(&'static str),
    /// The resulting configuration is invalid.
    #[error("{0}")]
    Configuration(String),
    #[error("{}", Violation::NoBaseDomain)]
    BaseDomainRemoved,
    #[error("clients need a relay, and this replica's built-in relay is disabled: keep derp.urls or derp.map")]
    LastRelayRemoved,
    #[error(
        "{0} would be the last admin who can sign in, and this change or a concurrent one demotes them: keep the \
         current entries in oidc.roles.admin until another admin has signed in"
    )]
    LastAdmin(String),
    /// Every attempt conflicted with a concurrent change.
    #[error("the settings were changed concurrently: try again")]
    Contention,
}

impl From<Unavailable> for ChangeError {
    fn from(unavailable: Unavailable) -> Self {
        Self::Write(unavailable.into())
    }
}

/// The result of an import.
#[derive(Debug, Default)]
pub struct Imported {
    /// The settings that were stored.
    pub keys: Vec<&'static str>,
    /// The keys whose values in the configuration file are now ignored.
    pub redundant: Vec<&'static str>,
    pub notes: Vec<String>,
}

/// A validated change.
struct Plan {
    /// `None` if the cluster already has these values.
    edit: Option<SettingsEdit>,
    before: Resolved,
    after: Resolved,
}

impl Changes {
    /// Replaces the new value of a list, if it has one.
    pub fn replace_list(&mut self, key: &str, items: Vec<String>) {
        if let Some((_, Some(value @ Value::Array(_)))) = self.values.get_mut(key) {
            *value = items.into();
        }
    }

    /// Parses keys and values from a caller. `null` unsets a value.
    pub fn parse(values: impl IntoIterator<Item = (String, Value)>) -> Result<Self, ChangeError> {
        /// The limit on the work for an invalid request, because each unknown key is compared with all known ones.
        const MAX_PROBLEMS: usize = 100;
        let mut changes = Self::default();
        let problems = values.into_iter().filter_map(|(key, value)| changes.add(&key, &value).err());
        let problems: Vec<_> = problems.take(MAX_PROBLEMS).collect();
        if problems.is_empty() { Ok(changes) } else { Err(ChangeError::Invalid(problems)) }
    }

    fn add(&mut self, key: &str, value: &Value) -> Result<(), ChangeProblem> {
        let setting = Setting::named(key)?;
        let value = (!value.is_null()).then(|| setting.parse(value)).transpose()?;
        match self.values.insert(setting.key, (setting, value)) {
            Some(_) => Err(ChangeProblem::Duplicate(setting.key)),
            None => Ok(()),
        }
    }

    /// Also removes name servers that were added with `dns nameservers add`, because the new values replace them.
    pub fn replacing(self, removed_nameservers: Vec<Nameserver>) -> Self {
        Self { removed_nameservers, ..self }
    }

    /// Also records the admins that the new `oidc.roles` will demote, so that the last-admin check ignores them.
    pub fn omitting_admins(self, omitted_admins: Option<Vec<UserId>>) -> Self {
        Self { omitted_admins, ..self }
    }

    /// Adds `other`, except for the settings that are already being changed.
    pub fn or(self, mut other: Self) -> Self {
        other.values.extend(self.values);
        other.removed_nameservers.extend(self.removed_nameservers);
        other.omitted_admins = self.omitted_admins.or(other.omitted_admins);
        other
    }

    /// Returns the new value of a setting that is being set.
    pub fn value(&self, key: &str) -> Option<&Value> {
        self.values.get(key)?.1.as_ref()
    }

    /// Returns the settings being changed.
    pub fn settings(&self) -> impl Iterator<Item = &'static Setting> {
        self.values.values().map(|(setting, _)| *setting)
    }
}

impl TailnetSettings {
    /// Applies the changes atomically, and returns any warnings about the new values.
    pub async fn change(&self, context: &WriteContext, changes: &Changes) -> Result<Vec<String>, ChangeError> {
        self.update(context, &|_| Ok(changes.clone())).await
    }

    /// Like [`TailnetSettings::change`], for changes that depend on the current values. If the settings are changed
    /// concurrently, `derive` is called again with the new state, so that neither change is lost.
    pub async fn update(
        &self,
        context: &WriteContext,
        derive: &(dyn Fn(&State) -> Result<Changes, ChangeError> + Sync),
    ) -> Result<Vec<String>, ChangeError> {
        // Requests on one replica take turns, so that only different replicas can conflict.
        let turn = self.writing.lock().await;
        for _ in 0..MAX_ATTEMPTS {
            let view = self.cluster.linearizable().await?;
            // With the longest lists that are allowed, building the configurations takes hundreds of milliseconds.
            let (changes, Plan { edit, before, after }, consequences) = quorumscale_util::work::blocking(|| {
                let changes = derive(&view)?;
                let plan = self.plan(&view, &changes)?;
                let consequences = Consequences::of(&view, &plan.before.config, &plan.after.config);
                Ok::<_, ChangeError>((changes, plan, consequences))
            })?;
            if let Some(edit) = edit {
                let changes_lists = allow_lists::of(&before.config) != allow_lists::of(&after.config);
                if changes_lists {
                    // The new lists are compared with these, which a tailnet lacks if it has been idle since its upgrade.
                    self.apply_allow_lists(context).await?;
                }
                match self.cluster.submit(context.clone(), Command::EditSettings { edit }).await {
                    Err(WriteError::Refused(Refused::Stale)) => continue,
                    written => drop(written?),
                }
                for (setting, value) in changes.values.values() {
                    let hides_text = !setting.has_secrets() && value.as_ref().is_some_and(|it| setting.is_sealed(it));
                    if setting.kind == Kind::Providers || hides_text {
                        self.audit_sealed(context, &view, setting).await;
                    }
                }
                if changes_lists {
                    self.enforce(context, &view, &consequences).await;
                }
            }
            drop(turn);
            return Ok([self.warnings(&changes, &before, &after).await, consequences.warnings()].concat());
        }
        Err(ChangeError::Invalid(vec![ChangeProblem::Contention]))
    }

    /// Records the parts of a value that are not secret. The state machine cannot, because all of it is encrypted.
    async fn audit_sealed(&self, context: &WriteContext, before: &State, setting: &Setting) {
        let shown = |view: &State| {
            let text = self.value_of(view, setting).map(|value| setting.display(&value));
            text.filter(|text| !text.is_empty()).unwrap_or("unset".into())
        };
        let (before, now) = (shown(before), shown(&self.cluster.view()));
        let note = AdminAction {
            action: "settings.set".into(),
            subject: setting.key.into(),
            detail: format!("now {now}; before {before}"),
        };
        let context = WriteContext { idempotency_key: None, ..context.clone() };
        if before != now
            && let Err(error) = self.cluster.submit(context, Command::Note(note)).await
        {
            tracing::warn!(%error, "cannot add the new value of {} to the audit log", setting.key);
        }
    }

    /// Checks changes without applying them, for commands that change the same settings.
    pub fn validate(&self, view: &State, changes: &Changes) -> Result<(), ChangeError> {
        self.plan(view, changes).map(drop)
    }

    /// Returns the command that makes the changes, unless the cluster already has these values.
    pub fn command(&self, view: &State, changes: &Changes) -> Result<Option<Command>, ChangeError> {
        Ok(self.plan(view, changes)?.edit.map(|edit| Command::EditSettings { edit }))
    }

    /// Returns the configuration that changes would result in.
    pub fn config_after(&self, view: &State, changes: &Changes) -> Result<Config, ChangeError> {
        self.plan(view, changes).map(|plan| plan.after.config)
    }

    /// Returns the consequences of a change that an admin should confirm first.
    pub fn consequences(&self, view: &State, changes: &Changes) -> Result<Consequences, ChangeError> {
        self.plan(view, changes).map(|Plan { before, after, .. }| Consequences::of(view, &before.config, &after.config))
    }

    /// Returns the configuration of this replica with the settings of `view` applied.
    pub fn config(&self, view: &State) -> Config {
        self.resolve(&self.stored(view)).config
    }

    async fn warnings(&self, changes: &Changes, before: &Resolved, after: &Resolved) -> Vec<String> {
        let mut warnings = first_few(&new_items(&before.warnings, &after.warnings));
        warnings.extend(self.values_from_file(changes));
        warnings.extend(self.disabled_backups(changes));
        warnings.extend(advice::of(&self.cluster.view(), self.virtual_ip_check, &before.config, &after.config));
        if let Some(check) = &self.provider_check {
            warnings.extend(advice::failing_providers(check, &before.config, &after.config).await);
        }
        warnings
    }

    /// Returns a warning if the change configures scheduled backups while they are turned off.
    fn disabled_backups(&self, changes: &Changes) -> Option<String> {
        const ENABLED: &str = key::CLUSTER_BACKUP_ENABLED.name();
        changes.values.keys().find(|key| key.starts_with("cluster.backup.") && **key != ENABLED)?;
        (!self.find(&self.cluster.view(), key::CLUSTER_BACKUP_ENABLED)?)
            .then(|| format!("scheduled backups are off: to turn them on, set {ENABLED} to true"))
    }

    /// Returns a warning for each unset core setting that falls back to the value in this replica's file.
    fn values_from_file(&self, changes: &Changes) -> Vec<String> {
        let core = core_record::values(&core_settings(&self.file));
        let unset =
            changes.values.values().filter(|(setting, value)| value.is_none() && core.contains_key(setting.key));
        let describe = |(setting, _): &(&Setting, _)| {
            let shown = setting.display(&self.file.source.value(setting)?.0);
            Some(format!(
                "{} is now {shown} on all replicas (copied from replica {}'s configuration file)",
                setting.key,
                self.cluster.id()
            ))
        };
        unset.filter_map(describe).collect()
    }

    fn plan(&self, view: &State, changes: &Changes) -> Result<Plan, ChangeError> {
        let current = self.stored(view);
        let file_core = core_record::values(&core_settings(&self.file));
        let (mut next, mut values) = (current.clone(), BTreeMap::new());
        for (&key, (setting, value)) in &changes.values {
            let known = current.get(key).cloned().or_else(|| self.importable_value(setting));
            let value = value.clone().map(|value| setting.unredact(value, known.as_ref())).transpose();
            let value = value.map_err(|error| ChangeError::Invalid(vec![error.into()]))?;
            // Core settings always have a value, so an unset one falls back to this replica's configuration file.
            match value.as_ref().or(file_core.get(key)) {
                Some(value) => next.insert(key, value.clone()),
                None => next.remove(key),
            };
            if next.get(key) != current.get(key) || value.is_some() != view.stored_setting(key).is_some() {
                let encoded =
                    value.map(|value| self.encode(setting, &value).ok_or(Unavailable::NoQuorum)).transpose()?;
                values.insert(key.to_owned(), encoded);
            }
        }
        let (before, after) = (self.resolve(&current), self.resolve(&next));
        let problems = new_problems(&before, &after);
        if !problems.is_empty() {
            return Err(ChangeError::Invalid(problems));
        }
        let core = view.settings().filter(|_| file_core.keys().any(|key| next.get(key) != current.get(key)));
        let core = core.map(|record| CoreChange { before: (**record).clone(), after: core_settings(&after.config) });
        let removed_nameservers = changes.removed_nameservers.clone();
        let has_effect = !values.is_empty() || !removed_nameservers.is_empty();
        let edit = SettingsEdit {
            version: view.settings_version(),
            values,
            core: core.map(Box::new),
            removed_nameservers,
            omitted_admins: changes.omitted_admins.clone(),
        };
        Ok(Plan { edit: has_effect.then_some(edit), before, after })
    }

    /// Returns the unredacted value from the configuration file.
    fn importable_value(&self, setting: &Setting) -> Option<Value> {
        match setting.has_secrets() {
            true => self.file.importable_settings().values.remove(setting.key),
            false => self.file.source.value(setting).map(|(value, _)| value),
        }
    }

    /// Rereads this replica's file and stores its tailnet-wide values. Values that are already stored are kept.
    pub async fn import(&self, context: &WriteContext, dry_run: bool) -> Result<Imported, ChangeError> {
        let file = self.file.source.reload()?;
        let view = self.cluster.linearizable().await?;
        let mut stored = self.stored(&view);
        let Importable { values, mut notes } = file.importable_settings();
        let changes = select_imports(values, &view, &stored, &mut notes);
        notes.retain(|note| match note {
            ImportNote::Skipped(_) => true,
            ImportNote::FileCopied { key, .. } => changes.values.contains_key(key),
        });
        let mut notes: Vec<_> = notes.iter().map(ToString::to_string).collect();
        match dry_run {
            true => drop(self.plan(&view, &changes)?),
            false => notes.extend(self.change(context, &changes).await?),
        }
        let keys = changes.values.keys().copied().collect();
        stored.extend(changes.values.into_iter().filter_map(|(key, (_, value))| Some((key, value?))));
        Ok(Imported { keys, redundant: file.source.redundant_keys(&stored).into_iter().collect(), notes })
    }
}

fn select_imports(values: SettingValues, view: &State, stored: &SettingValues, notes: &mut Vec<ImportNote>) -> Changes {
    let mut changes = Changes::default();
    for (setting, value) in values.into_iter().filter_map(|(key, value)| Some((Setting::find(key)?, value))) {
        match stored.get(setting.key) {
            // Replicas can have their own URLs, and sharing one replica's address would make it a single point of failure.
            _ if setting.key == "server_url" => {}
            Some(current) if *current != value => notes.push(ImportNote::Skipped(SkipReason::Conflict(setting.key))),
            Some(_) if view.stored_setting(setting.key).is_some() => {}
            Some(_) | None => drop(changes.values.insert(setting.key, (setting, Some(value)))),
        }
    }
    changes
}

/// Returns the problems that a change introduces. Existing problems must not block unrelated changes.
fn new_problems(before: &Resolved, after: &Resolved) -> Vec<ChangeProblem> {
    let (invalid, ignored) = (new_items(&before.problems, &after.problems), new_items(&before.ignored, &after.ignored));
    let mut problems: Vec<_> = invalid.into_iter().chain(ignored).map(ChangeProblem::Configuration).collect();
    if after.config.dns.base_domain.is_empty() && !before.config.dns.base_domain.is_empty() {
        problems.push(ChangeProblem::BaseDomainRemoved);
    }
    let counts = |Config { dns, .. }: &Config| DnsCounts {
        nameservers: dns.split.iter().fold(dns.nameservers.len(), |sum, (_, list)| sum + list.len()),
        search_domains: dns.search_domains.len(),
    };
    let excess = counts(&after.config).check(counts(&before.config));
    problems.extend(excess.map(|violation| ChangeProblem::Configuration(violation.to_string())));
    let has_relay = |config: &Config| {
        let derp = &config.derp;
        derp.server.is_some() || !derp.urls.is_empty() || !derp.paths.is_empty() || derp.map.is_some()
    };
    if has_relay(&before.config) && !has_relay(&after.config) {
        problems.push(ChangeProblem::LastRelayRemoved);
    }
    problems
}

fn new_items(before: &[String], after: &[String]) -> Vec<String> {
    let before: std::collections::HashSet<_> = before.iter().collect();
    after.iter().filter(|item| !before.contains(item)).cloned().collect()
}
