//! Applies commands: runs each in its resource's module, and then the rules that follow every command.
//!
//! A command reads and writes records through a [`Transaction`]. Stored rows, primary routers and
//! [`Change`](crate::Change)s are derived from those writes, so a command cannot omit them. A rejected command updates
//! only the clock and the deduplication records.

pub(crate) mod dedupe;
pub(crate) mod hooks;
pub(crate) mod tick;
mod transaction;
mod undo_log;

use crate::command::encoding::Form;
use crate::credential::{console, disposable_keys, federation, keys, oauth, retired_tags};
use crate::joining::superseded::Attempt;
use crate::login::{former_url, key_login, register};
use crate::node::{client_update, fixed_addresses, posture, routes, session, wireguard};
use crate::people::under_notice;
use crate::replica::{client_access, cluster_event, invitation, stateful_set};
use crate::tailnets::HostedChanges;
use crate::user::provider;
use crate::webhook::alert;
use crate::{
    Applied, AuditValues, Command, Conflict, Done, Envelope, NodeConflict, OauthClient, Origin, Outcome, Proposal,
    Refused, State, Time, acme_challenge, audit, certificate, clock, command, dns, funnel, id_token, import, lock,
    log_stream, login, node, policy, replica, service, setting_rules, settings, sharing, ssh_check, tailnets, user,
    webhook,
};
use hooks::Features;
pub(crate) use transaction::{Rank, Transaction, Write};

/// See [`State::apply`].
pub(super) fn apply(state: &mut State, index: u64, proposal: &Proposal) -> (Applied, HostedChanges) {
    assert!(index > state.index(), "command {index} applied after {}", state.index());
    let mut txn = Transaction::begin(state, index, proposal.time, proposal.format);
    let outcome = dedupe::apply_once(&mut txn, proposal, |txn| {
        let Envelope { tailnet, command, .. } = &proposal.envelope;
        let run = if tailnet.is_default() { run_request } else { tailnets::apply::run };
        let done = txn.attempt(|txn| run(txn, proposal))?;
        Attempt::of(command).inspect(|attempt| attempt.supersede_others(txn));
        Ok(done)
    });
    txn.finish(outcome)
}

impl State {
    /// Refuses a command without running it, because it panics. Its retries get the same refusal.
    pub fn skip(&mut self, index: u64, proposal: &Proposal) -> Applied {
        // The step to a new format may be the part that panics.
        let mut txn = Transaction::begin(self, index, proposal.time, 0);
        let (kind, tailnet) = (proposal.envelope.command.name(), proposal.envelope.tailnet);
        let by = proposal.origin.as_ref().map_or("the cluster", |origin| &origin.by);
        let event = audit::event::event(
            audit::SKIPPED,
            format!("log entry {index}"),
            format!("{kind} by {by} in tailnet {tailnet}"),
        );
        audit::event::record_event(&mut txn, Origin::new("the state machine", "the cluster"), event);
        let refusal = Conflict::Skipped(index).into();
        let outcome = dedupe::apply_once(&mut txn, proposal, |_| Err(refusal));
        txn.finish(outcome).0
    }

    /// Runs an admin's command on a copy of the state that is never stored, to find out what it would do.
    pub fn rehearse(&mut self, caller: &crate::Caller, command: &Command) -> Outcome {
        let (index, time, format) = (self.index() + 1, self.clock(), self.command_format());
        let mut txn = Transaction::begin(self, index, time, format);
        (txn.rank, txn.caller) = (Rank::Admin, caller.clone());
        let outcome = txn.attempt(|txn| run_with_effects(txn, None, time, command));
        txn.finish(outcome).0.outcome
    }

    pub fn last_skipped(&self) -> Option<u64> {
        self.indexes.skipped_entry.get_max().copied()
    }

    pub fn has_skipped(&self, index: u64) -> bool {
        self.indexes.skipped_entry.contains(&index)
    }
}

/// The reason for a transaction's writes.
#[derive(Clone, Copy)]
pub(crate) struct Cause<'a> {
    /// `None` for a change that is not audited.
    pub origin: Option<&'a Origin>,
    /// `None` for a [`Form::Edit`], whose effects follow only from the records that it wrote.
    pub command: Option<&'a Command>,
}

/// The result of a feature's command.
pub(crate) struct Edited {
    pub done: Done,
    /// `None` for internal commands.
    pub audit: Option<audit::event::AuditEvent>,
}

impl Edited {
    pub const UNAUDITED: Self = Self { done: Done::Nothing, audit: None };

    pub fn audited(
        done: Done,
        action: &str,
        subject: impl Into<audit::event::Subject>,
        detail: impl Into<String>,
    ) -> Self {
        Self { done, audit: audit::event::event(action, subject, detail) }
    }

    pub fn noting(self, values: AuditValues) -> Self {
        Self { audit: self.audit.map(|event| event.noting(values)), ..self }
    }
}

/// Runs a command in its own tailnet, unless its caller has lost the right to it or it is a retry.
pub(crate) fn run_request(txn: &mut Transaction, proposal: &Proposal) -> Outcome {
    let (Envelope { caller, command, .. }, origin) = (&proposal.envelope, proposal.origin.as_ref());
    if caller.credential.as_ref().is_some_and(|credential| !credential.is_valid(txn, txn.now())) {
        return Err(Refused::CredentialRevoked);
    }
    if caller.owns_tags_at.is_some_and(|version| version != txn.policy_version()) {
        return Err(Refused::Stale);
    }
    (txn.rank, txn.caller) = (transaction::Rank::of(origin, caller.credential.as_ref()), caller.clone());
    let run = |txn: &mut Transaction| {
        let member = caller.credential.as_ref().and_then(|credential| credential.member(txn));
        if member.is_some_and(|member| !command::rules::of(command, txn).members.includes(member)) {
            return Err(NodeConflict::NotOwnResource.into());
        }
        crate::revision::guard(txn, caller.seen.as_ref(), |txn| run_with_effects(txn, origin, proposal.time, command))
    };
    match proposal.idempotency_key.as_ref().filter(|_| !command.is_observation()) {
        Some(key) => dedupe::apply_with_idempotency_key(txn, key, command, run),
        None => run(txn),
    }
}

/// Runs a command and the rules that follow its writes. `time` is the proposal's, which can be behind the state's.
pub(crate) fn run_with_effects(
    txn: &mut Transaction,
    origin: Option<&Origin>,
    time: Time,
    command: &Command,
) -> Outcome {
    let restriction = under_notice::restriction(txn, command);
    let edited = run(txn, time, command)?;
    if let Some(restriction) = &restriction {
        restriction.limit_nodes(txn, command)?;
    }
    let done = match command.form() {
        Form::Bare => {
            if txn.has_hosted() {
                tailnets::apply::follow(txn, command);
            }
            add_effects(txn, Cause { origin, command: Some(command) }, edited)
        }
        Form::Edit => {
            add_effects(txn, Cause { origin: origin.filter(|_| edited.audit.is_some()), command: None }, edited)
        }
        Form::Observation => Ok(edited.done),
    }?;
    if let Some(restriction) = &restriction {
        restriction.check(txn, command)?;
    }
    Ok(done)
}

fn add_effects(txn: &mut Transaction, cause: Cause, Edited { done, audit: event }: Edited) -> Outcome {
    funnel::protect_ingresses(txn)?;
    // These rules follow the records that were written, so they cover every command.
    Features::reconcile(txn, cause, &done)?;
    setting_rules::check(txn, cause.command)?;
    if txn.touched().policy {
        retired_tags::reconcile(txn);
    }
    if txn.has_hosted() {
        tailnets::apply::check_claims(txn)?;
    }
    if txn.tailnet().is_none() {
        sharing::deliver(txn)?;
    }
    if let Some(command) = cause.command {
        console::end_revoked(txn, command);
    }
    lock::nodes::reconcile(txn, cause.command, &done);
    audit::event::record(txn, cause, &done, event);
    webhook::capture::capture(txn, cause);
    disposable_keys::delete_released(txn);
    Ok(done)
}

fn run(txn: &mut Transaction, time: Time, command: &Command) -> Result<Edited, Refused> {
    let may_come_first = matches!(command, Command::Bootstrap { .. } | Command::ReplicaUp(_) | Command::Tick);
    if txn.settings().is_none() && !may_come_first && command.is_bare() {
        return Err(Refused::NotBootstrapped);
    }
    let outcome = match command {
        Command::Bootstrap { settings, keys } => replica::bootstrap(txn, settings, keys),
        Command::WrapDataKey { wrapped_data_key } => replica::wrap_data_key(txn, wrapped_data_key),
        Command::ReplicaUp(replica) => replica::replica_up(txn, replica),
        Command::ReplicaRemoved(id) => replica::replica_removed(txn, *id),

        Command::CreateUser { name, display_name, email, profile_pic_url } => {
            user::create(txn, name, display_name, email, profile_pic_url)
        }
        Command::RenameUser { id, name } => user::rename(txn, *id, name),
        Command::DeleteUser { id } => user::delete(txn, *id),
        Command::DeleteUserWithNodes { id } => user::delete_with_nodes(txn, *id),
        Command::PutProviderUser(user) => provider::put(txn, user),
        Command::SetUserAccess { user, access, token, used_token } => {
            provider::set_access(txn, *user, access, token.as_ref(), used_token.as_deref())
        }
        Command::SetUserDisabled { user, disabled } => user::set_disabled(txn, *user, *disabled),

        Command::CreatePreAuthKey { prefix, hash, owner, reusable, ephemeral, expiration, note, preapproved } => {
            let kind = keys::PreAuthKeyKind { reusable: *reusable, ephemeral: *ephemeral, preapproved: *preapproved };
            keys::create_pre_auth_key(txn, prefix, *hash, owner, kind, *expiration, note)
        }
        Command::ExpirePreAuthKey { id } => keys::expire_pre_auth_key(txn, *id),
        Command::RevokePreAuthKey { id } => keys::revoke_pre_auth_key(txn, *id),
        Command::DeletePreAuthKey { id } => keys::delete_pre_auth_key(txn, *id),
        Command::CreateApiKey { prefix, hash, expiration, role, owner, user } => {
            keys::create_api_key(txn, prefix, *hash, *expiration, keys::Holder { role: *role, owner, user: *user })
        }
        Command::ExpireApiKey { id } => keys::expire_api_key(txn, *id),
        Command::DeleteApiKey { id } => keys::delete_api_key(txn, *id),
        Command::CreateOauthClient { id, hash, scopes, tags, note } => {
            let (id, hash, scopes, tags, note) =
                (id.clone(), (*hash).into(), scopes.clone(), tags.clone(), note.clone());
            oauth::create(txn, OauthClient { id, hash, scopes, tags, created: Time::default(), note, rotations: 0 })
        }
        Command::DeleteOauthClient { id } => oauth::delete(txn, id),
        Command::UpdateOauthClient { id, settings } => oauth::update(txn, id, settings),
        Command::EditFederatedIdentity { id, edit } => federation::edit(txn, id, edit),
        Command::AssignReplicaId(replica) => stateful_set::assign(txn, *replica),
        Command::PutIdTokenKey { key, replace } => id_token::put(txn, key, *replace),
        Command::StartConsoleSession { session, link } => console::start(txn, session.clone(), link.as_deref()),
        Command::EndConsoleSession { id } => console::end(txn, id),
        Command::UseApiKeys(ids) => keys::use_api_keys(txn, ids),
        Command::Note(_) => Ok(Done::Nothing),

        Command::RegisterWithKey { prefix, hash, registration } => key_login::log_in(txn, prefix, hash, registration),
        Command::StartLogin(login) => login::start(txn, login),
        Command::StartBoundedLogin { login, per_source, in_all } => {
            login::start_bounded(txn, login, *per_source, *in_all)
        }
        Command::ApproveLogin { auth_id, user, owner, method, policy_version, seed, v4_pools, provider_expiry } => {
            let approval = login::Approval {
                user: *user,
                owner,
                method: *method,
                policy_version: *policy_version,
                provider_expiry: *provider_expiry,
                address_seed: register::AddressSeed { seed: *seed, v4_pools },
            };
            login::approve(txn, auth_id, approval)
        }
        Command::DecideLogin { auth_id, approve } => login::decide(txn, auth_id, *approve),
        Command::Logout { node_key, machine_key } => node::apply::logout(txn, node_key, machine_key),
        Command::ShortenExpiry { node_key, machine_key, expiry } => {
            node::apply::shorten_expiry(txn, node_key, machine_key, *expiry)
        }

        Command::SetNodeExpiry { id, expiry } => node::apply::set_expiry_as_admin(txn, *id, *expiry),
        Command::EnableNodeExpiry { id } => node::apply::enable_expiry(txn, *id),
        Command::ResetNodeName { id } => node::apply::reset_name(txn, *id),
        Command::SetNodeApproval { id, approved } => node::apply::set_approval(txn, *id, *approved),
        Command::RejectNode { id } => node::apply::reject(txn, *id),
        Command::SetNodeOwner { id, user } => node::apply::set_owner(txn, *id, *user),
        Command::RenameNode { id, given_name } => node::apply::rename(txn, *id, given_name),
        Command::SetTags { id, tags, policy_version } => node::apply::set_tags(txn, *id, tags, *policy_version),
        Command::EditPostureAttributes { edit } => posture::edit(txn, edit),
        Command::RecordClientUpdate { id, from_version } => client_update::record(txn, *id, from_version),
        Command::SetApprovedRoutes { id, routes } => routes::replace_approved(txn, *id, routes),
        Command::DecideRoutes { id, routes, approve } => routes::decide(txn, *id, routes, *approve),
        Command::ApproveRoutes { id, owner, routes, policy_version } => {
            routes::approve(txn, *id, owner, routes, *policy_version)
        }
        Command::PutWireguardPeers { peers, replace, seed, policy_version } => {
            wireguard::put(txn, peers, *replace, *seed, *policy_version)
        }
        Command::DeleteNode { id } => node::apply::delete(txn, *id),
        Command::SetNodeAddresses { id, addresses } => fixed_addresses::assign(txn, *id, addresses),
        Command::ReserveAddresses { prefix, comment } => fixed_addresses::reserve(txn, *prefix, comment),
        Command::ReleaseAddresses { prefix } => fixed_addresses::release(txn, *prefix),
        Command::BackfillIps { seed } => node::apply::backfill_ips(txn, *seed),

        Command::PutPolicy { text, author, expected_version, restores } => {
            policy::put(txn, text, author, *expected_version, *restores)
        }
        Command::StartSshCheck(check) => ssh_check::start(txn, check),
        Command::DecideSshCheck { auth_id, approve, by } => ssh_check::decide(txn, auth_id, *approve, by),
        Command::Report(reports) => Ok(Done::Reports(session::report(txn, reports))),
        Command::CloseSessionsOf { replica, incarnation } => session::close_all_of(txn, *replica, *incarnation),
        Command::SetStanding { replica, incarnation, standing } => {
            replica::set_standing(txn, *replica, *incarnation, *standing)
        }
        Command::Probed(probes) => routes::probed(txn, probes),
        Command::Import { content, sealed, with_policy, author } => import::apply::import(
            txn,
            content,
            &import::apply::ImportOptions { sealed, with_policy: *with_policy, author },
        ),
        Command::AdoptKey { key, hash } => import::apply::adopt_key(txn, key, *hash),
        Command::AdvanceCertificate { id, step } => certificate::advance(txn, id, step),
        Command::AdvanceInvitation { id, step } => invitation::advance(txn, id, step),
        Command::PutAcmeChallenge { node, digest, lifetime } => acme_challenge::put(txn, *node, digest, *lifetime),
        Command::EditDns { edit } => dns::apply::edit(txn, edit),
        Command::EditLock { edit } => lock::apply::edit(txn, edit),
        Command::EditServices { edit } => service::apply::edit(txn, edit),
        Command::EditSettings { edit } => settings::edit(txn, edit),
        Command::ReportFileSettings { replica, values } => settings::report_file(txn, *replica, values),
        Command::EditFunnel { edit } => funnel::edit(txn, edit),
        Command::EditClientAccess { edit } => client_access::edit(txn, edit),
        Command::EditLogStream { edit } => log_stream::edit(txn, edit),
        Command::EditWebhooks { edit } => webhook::apply::edit(txn, edit),
        Command::RecordEvents { events } => cluster_event::record(txn, events),
        Command::Tick => tick::tick(txn),

        Command::Trash(edit) => return edit.apply(txn),
        Command::Restoration(edit) => return edit.apply(txn),
        Command::People(edit) => return edit.apply(txn),
        Command::Tailnet(edit) => return edit.apply(txn),
        Command::Share(edit) => return edit.apply(txn),
        Command::Joining(edit) => return Ok(edit.apply(txn)),
        Command::Outbox(edit) => return edit.apply(txn),
        Command::Absence(edit) => return edit.apply(txn),
        Command::RebindName(edit) => return edit.apply(txn),
        Command::TakeOver(edit) => return edit.apply(txn),
        Command::Wake(edit) => return edit.apply(txn),
        Command::App(edit) => return edit.apply(txn),
        Command::Upgrade(edit) => return edit.apply(txn),
        Command::FunnelDomain(edit) => return edit.apply(txn),
        Command::SetAllowLists(lists) => return Ok(lists.apply(txn)),
        Command::Usage(report) => return Ok(report.apply(txn)),
        Command::DelayWebhook { id, seconds } => return Ok(webhook::apply::delay(txn, *id, *seconds)),
        Command::NodeNote { node, note } => {
            let subject =
                audit::event::Subject { text: note.subject.clone(), ..audit::event::Subject::node(txn, *node) };
            return Ok(Edited::audited(Done::Nothing, &note.action, subject, &note.detail));
        }
        Command::RememberResponse { key, sealed } => {
            dedupe::remember_response(txn, key, sealed);
            return Ok(Edited::UNAUDITED);
        }
        Command::Salted { salt, edit, .. } => {
            return Ok(Edited { done: Done::Salt(salt.clone()), ..edit.apply(txn)? });
        }

        Command::MoveLogin { auth_id, to } => tailnets::apply::move_login(txn, auth_id, *to),
        Command::RecordPublicAddresses(addresses) => posture::record_addresses(txn, addresses),
        Command::CorrectClock { observer } => clock::correct(txn, time, *observer),
        Command::SetWithdrawal { replica, withdrawal } => {
            tailnets::apply::for_each(txn, &mut |txn| client_access::withdraw(txn, *replica, withdrawal));
            client_access::withdraw(txn, *replica, withdrawal)
        }
        Command::ReportConditions { group, begun, ended } => alert::report(txn, *group, begun, ended),
        Command::ReportProviders(report) => provider::report(txn, report),
        Command::PermitTakeover { node, permit } => login::permit_takeover(txn, *node, permit),
        Command::FlagDuplicate { session } => session::flag_duplicate(txn, *session),
        Command::RecordLoginUrl { node, is_former } => {
            former_url::record_use(txn, *node, *is_former);
            Ok(Done::Nothing)
        }
    };
    Ok(Edited { done: outcome?, audit: None })
}
