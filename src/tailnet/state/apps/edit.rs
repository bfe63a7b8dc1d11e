//! The commands that change applications, and the rules that follow other commands.

use super::records::RecordsReport;
use super::tokens::{self, NewToken};
use super::{App, AppError, AppName, AppSpec, MAX_APPS, TargetHost, all, by_domain, by_name, exist, get};
use crate::apply::{Edited, Transaction};
use crate::audit::event::Subject;
use crate::table::{Apps, FunnelDomains};
use crate::{
    AuditTarget, Conflict, Done, Missing, Refused, Service, State, TailnetConflict, UserId, funnel, funnel_domains,
    policy,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AppEdit {
    Put(Box<PutApp>),
    /// Moves an application to the trash, and revokes its tokens.
    Delete(u64),
    CreateToken(NewToken),
    RevokeToken(String),
    ReportRecords(RecordsReport),
}

/// Creates or replaces an application.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutApp {
    pub name: AppName,
    pub spec: AppSpec,
    /// The version to replace, or `None` to create the application.
    pub replaces: Option<u64>,
    /// Is saved in the same step. A new application then takes over its name from a deleted namesake, so the text must
    /// not have that one's grants.
    pub policy: Option<PolicyEdit>,
}

/// A policy with the grants for an application.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PolicyEdit {
    pub text: String,
    pub author: String,
    /// The version that the text was derived from.
    pub replaces: u64,
}

impl AppEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Put(put) => put.apply(txn),
            Self::Delete(id) => {
                let app = get(txn, *id).cloned().ok_or_else(|| Missing::App(id.to_string()))?;
                txn.delete::<Apps>(id);
                tokens::revoke_where(txn, |_, token| token.app == *id);
                funnel::forget_reports_if_stopped(txn);
                Ok(Edited::audited(Done::Nothing, "app.delete", subject(&app), ""))
            }
            Self::CreateToken(new) => tokens::create(txn, new),
            Self::RevokeToken(id) => tokens::revoke(txn, id),
            Self::ReportRecords(report) => {
                report.apply(txn);
                Ok(Edited::UNAUDITED)
            }
        }
    }
}

impl PutApp {
    fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        self.spec.validate()?;
        let (spec, version) = (self.spec.clone(), txn.serial());
        let (app, action) = match (by_name(txn, self.name.as_str()).cloned(), self.replaces) {
            (_, None) => {
                let id = txn.new_id(|id| get(txn, id).is_some());
                (App { id, name: self.name.clone(), spec, created: txn.now(), version }, "app.create")
            }
            (None, Some(_)) => return Err(Missing::App(self.name.label().into()).into()),
            (Some(old), Some(seen)) if old.version != seen => {
                return Err(Conflict::Changed(format!("the application {}", self.name.label())).into());
            }
            // A new version would close the connections to the targets.
            (Some(old), Some(_)) if old.spec == spec => (App::clone(&old), "app.update"),
            (Some(old), Some(_)) => (App { spec, version, ..App::clone(&old) }, "app.update"),
        };
        store(txn, app.clone())?;
        if let Some(PolicyEdit { text, author, replaces }) = &self.policy {
            policy::put(txn, text, author, Some(*replaces), None)?;
            txn.touch_policy(Vec::new());
        }
        Ok(Edited::audited(Done::Nothing, action, subject(&app), app.spec.domain.as_str()))
    }
}

/// Stores a new, edited or restored application, unless its name or domain is taken.
pub(crate) fn store(txn: &mut Transaction, app: App) -> Result<(), Refused> {
    // An imported tailnet's trash can have applications.
    if txn.tailnet().is_some() {
        return Err(TailnetConflict::ClusterCommand("publishing an application".into()).into());
    }
    if by_name(txn, app.name.as_str()).is_some_and(|other| other.id != app.id) {
        return Err(AppError::Exists(app.name.label().into()).into());
    }
    let domain = app.spec.domain.as_str();
    if let Some(other) = by_domain(txn, domain).filter(|other| other.id != app.id) {
        return Err(AppError::DomainTaken { domain: domain.into(), app: other.name.label().into() }.into());
    }
    txn.hosted.domains().try_for_each(|(other, _)| check_outside(&app, other))?;
    if get(txn, app.id).is_none() && txn.tables.apps.len() >= MAX_APPS {
        return Err(AppError::TooMany(MAX_APPS).into());
    }
    // Programs keep sending their tokens to the former domain, which someone else may control by now.
    if get(txn, app.id).is_some_and(|old| old.spec.domain != app.spec.domain) {
        tokens::revoke_where(txn, |_, token| token.app == app.id);
    }
    txn.put::<Apps>(app.id, app);
    Ok(())
}

fn subject(app: &App) -> Subject {
    Subject::new(app.name.label(), audit_target(&app.id), Some(app.name.label()))
}

pub(crate) fn audit_target(id: &u64) -> AuditTarget {
    AuditTarget::Feature { kind: "app".into(), id: *id }
}

/// Refuses a tailnet's domain that contains an application's, because a node could get its certificate.
pub(crate) fn check_outside(app: &App, domain: &str) -> Result<(), Refused> {
    match app.spec.domain.within(domain).filter(|_| !domain.is_empty()) {
        Some(_) => Err(in_use(app, format!("a name in {domain}, the domain of a tailnet"))),
        None => Ok(()),
    }
}

fn in_use(app: &App, other: String) -> Refused {
    AppError::DomainInUse { domain: app.spec.domain.to_string(), other }.into()
}

/// Refuses a command that gives an application's domain a second use, by changing either.
fn check_domains(txn: &Transaction) -> Result<(), Refused> {
    let touched = txn.touched();
    let has_funnel_domains = txn.written_keys::<FunnelDomains>().next().is_some();
    if !(touched.settings || touched.stored_settings || touched.funnel || has_funnel_domains) {
        return Ok(());
    }
    let servers = txn.server_names();
    for app in all(txn) {
        // A conflict that a replica's file has caused must not block other changes.
        let is_new = |had_conflict: bool| {
            !had_conflict || get(txn.before(), app.id).is_none_or(|old| old.spec.domain != app.spec.domain)
        };
        if let Err(refused) = check_outside(app, txn.base_domain())
            && is_new(check_outside(app, txn.before().base_domain()).is_err())
        {
            return Err(refused);
        }
        if !funnel_domains::hosts(txn, app.spec.domain.as_str()).is_empty() {
            return Err(in_use(app, "a Funnel domain".into()));
        }
        if servers.contains(&app.spec.domain) && is_new(txn.before().server_names().contains(&app.spec.domain)) {
            return Err(in_use(app, "the server's name".into()));
        }
    }
    Ok(())
}

pub(crate) fn reconcile(txn: &mut Transaction) -> Result<(), Refused> {
    super::former_users::reconcile(txn);
    if !exist(txn) {
        return Ok(());
    }
    check_domains(txn)?;
    tokens::reconcile(txn);
    if funnel_domains::has_new_owners(txn) {
        edit_hosts(txn, &|state, host| {
            if let TargetHost::Node(host) = host {
                host.follow_owner(state);
            }
        });
    }
    Ok(())
}

pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    edit_hosts(txn, &|_, host| {
        if let TargetHost::Node(host) = host {
            host.follow_merge(from, into);
        }
    });
}

pub(crate) fn follow_service(txn: &mut Transaction, old: &Service, renamed: &Service) {
    edit_hosts(txn, &|_, host| {
        if let TargetHost::Service { name, created } = host
            && (&*name, *created) == (&old.name, old.created)
        {
            *name = renamed.name.clone();
        }
    });
}

fn edit_hosts(txn: &mut Transaction, edit: &dyn Fn(&State, &mut TargetHost)) {
    for old in txn.tables.apps.clone().values() {
        let mut app = App::clone(old);
        app.spec.targets.iter_mut().for_each(|target| edit(txn, &mut target.host));
        if app != **old {
            app.version = txn.serial();
            txn.put::<Apps>(app.id, app);
        }
    }
}
