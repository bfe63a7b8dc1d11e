//! Applies commands to the state, with one module per topic.
//!
//! Each command reads and writes records through a [`Transaction`]. Stored rows, primary routers and [`Change`]s are
//! derived from those writes, so a command cannot omit them. A rejected command updates only the clock and the
//! deduplication records.

mod acme_challenge;
pub(super) mod alerts;
pub(super) mod audit;
pub(super) mod audit_detail;
mod audit_quota;
mod certificate;
mod client_access;
mod client_update;
mod clock;
mod cluster;
mod cluster_event;
pub(super) mod console;
mod dedupe;
mod disposable_keys;
pub(super) mod dns;
pub(super) mod federation;
pub(super) mod fixed_addresses;
mod former_names;
mod former_url;
mod funnel;
mod id_token;
mod import;
mod invitation;
mod key_login;
pub(super) mod key_owners;
pub(super) mod keys;
mod lock;
mod lock_audit;
mod lock_nodes;
mod log_stream;
pub(super) mod login;
mod login_retry;
mod member_rules;
pub(super) mod nodes;
pub(super) mod oauth;
pub(super) mod owner;
mod policy;
mod posture;
mod provider;
mod register;
mod retired_tags;
pub(super) mod routes;
mod self_service;
pub(super) mod service_hosts;
pub(super) mod services;
pub(super) mod session;
mod settings;
mod ssh;
mod stateful_set;
pub(super) mod tick;
mod transaction;
mod undo_log;
pub(super) mod users;
mod webhook_events;
pub(super) mod webhooks;
mod wireguard;

use super::*;
pub use invitation::INVITATION_KEPT;
use joining::superseded::Attempt;
pub use keys::REVOKED_KEPT;
pub use login::{LOGINS_BOUND, LOGINS_PER_SOURCE_BOUND, LONGEST_LOGIN, MAX_LOGINS, MAX_LOGINS_PER_SOURCE};
use tailnets::HostedChanges;
use transaction::Caller;
pub(crate) use transaction::{Transaction, Write};
pub use webhooks::{MAX_WEBHOOK_BACKLOG, MAX_WEBHOOKS};

/// See [`State::apply`].
pub(super) fn apply(state: &mut State, index: u64, proposal: &Proposal) -> (Applied, HostedChanges) {
    transact(state, index, proposal, Attempt::of(&proposal.command), |txn| run_core(txn, proposal, None))
}

/// The result of a feature's command.
pub(crate) struct Edited {
    pub done: Done,
    /// `None` for internal commands.
    pub audit: Option<AdminAction>,
    pub resource: Option<AuditResource>,
}

impl Edited {
    pub const UNAUDITED: Self = Self { done: Done::Nothing, audit: None, resource: None };

    pub fn audited(done: Done, action: &str, subject: impl Into<audit::Subject>, detail: impl Into<String>) -> Self {
        let audit::Subject { text: subject, resource } = subject.into();
        Self { done, audit: Some(AdminAction { action: action.into(), subject, detail: detail.into() }), resource }
    }
}

pub(crate) fn run_core(txn: &mut Transaction, proposal: &Proposal, credential: Option<&Credential>) -> Outcome {
    let fingerprint = || dedupe::fingerprint(&proposal.command);
    run_request(txn, proposal, credential, fingerprint, |txn| {
        if let Some(member) = credential.and_then(|credential| credential.member(txn)) {
            member_rules::check(txn, member, &proposal.command)?;
        }
        run_with_effects(txn, proposal)
    })
}

/// Runs a caller's request, unless its credential has been revoked or it is a retry.
fn run_request<C>(
    txn: &mut Transaction,
    proposal: &Proposal<C>,
    credential: Option<&Credential>,
    fingerprint: impl FnOnce() -> SecretHash,
    run: impl FnOnce(&mut Transaction) -> Outcome,
) -> Outcome {
    if credential.is_some_and(|credential| !credential.is_valid(txn, txn.now())) {
        return Err(Refused::CredentialRevoked);
    }
    txn.caller = Caller::of(proposal.origin.as_ref(), credential);
    txn.credential = credential.cloned();
    txn.author = credential.map(Credential::author).or(txn.author.take());
    match &proposal.idempotency_key {
        None => txn.attempt(run),
        Some(key) => dedupe::apply_with_idempotency_key(txn, key, fingerprint(), |txn| txn.attempt(run)),
    }
}

fn run_edit(txn: &mut Transaction, header: &Proposal<()>, edit: &FeatureEdit) -> Outcome {
    if let Some(member) = txn.credential.as_ref().and_then(|credential| credential.member(txn)) {
        member_rules::check_edit(txn, member, edit)?;
    }
    let Edited { done, audit, resource } = edit.apply(txn)?;
    let origin = header.origin.clone().filter(|_| audit.is_some());
    let note = audit.unwrap_or(AdminAction { action: String::new(), subject: String::new(), detail: String::new() });
    add_effects(txn, &Proposal { origin, ..header.clone().with_command(Command::Note(note)).0 }, done, resource)
}

/// See [`State::apply_any`].
pub(super) fn apply_feature(
    state: &mut State,
    index: u64,
    header: &Proposal<()>,
    command: FeatureCommand,
) -> (Applied, HostedChanges) {
    transact(state, index, header, Attempt::of_feature(&command), |txn| run_feature(txn, header, command))
}

pub(crate) fn run_feature(txn: &mut Transaction, header: &Proposal<()>, command: FeatureCommand) -> Outcome {
    let mut run = |change: &dyn Fn(&mut Transaction) -> Outcome| txn.attempt(change);
    match command {
        FeatureCommand::AsCaller { credential, command } => {
            run_core(txn, &header.clone().with_command(*command).0, Some(&credential))
        }
        FeatureCommand::Edit { credential, edit } => {
            run_request(txn, header, credential.as_ref(), || edit.fingerprint(), |txn| run_edit(txn, header, &edit))
        }
        FeatureCommand::InTailnet { tailnet, operator, command } => {
            txn.attempt(|txn| tailnets::apply::run(txn, header, tailnet, operator.as_ref(), *command))
        }
        FeatureCommand::MoveLogin { auth_id, to } => run(&|txn| tailnets::apply::move_login(txn, &auth_id, to)),
        FeatureCommand::WithOwnedTags { policy_version, command } => {
            let proposal = header.clone().with_command(*command).0;
            run(&|txn| {
                if policy_version != txn.policy_version() {
                    return Err(Refused::Stale);
                }
                txn.owns_requested_tags = true;
                run_with_effects(txn, &proposal)
            })
        }
        FeatureCommand::RecordPublicAddresses(addresses) => run(&|txn| posture::record_addresses(txn, &addresses)),
        FeatureCommand::CorrectClock { observer } => run(&|txn| clock::correct(txn, header.time, observer)),
        FeatureCommand::SetWithdrawal { replica, withdrawal } => run(&|txn| {
            tailnets::apply::for_each(txn, &mut |txn| client_access::withdraw(txn, replica, &withdrawal));
            client_access::withdraw(txn, replica, &withdrawal)
        }),
        FeatureCommand::ReportConditions { group, begun, ended } => {
            run(&|txn| alerts::report(txn, group, &begun, &ended))
        }
        FeatureCommand::ReportProviders(report) => run(&|txn| provider::report(txn, &report)),
        FeatureCommand::PermitTakeover { node, permit } => run(&|txn| login::permit_takeover(txn, node, &permit)),
        FeatureCommand::FlagDuplicate { session } => run(&|txn| session::flag_duplicate(txn, session)),
        FeatureCommand::RecordLoginUrl { node, is_former } => run(&|txn| {
            former_url::record_use(txn, node, is_former);
            Ok(Done::Nothing)
        }),
    }
}

fn transact<C>(
    state: &mut State,
    index: u64,
    proposal: &Proposal<C>,
    attempt: Option<Attempt>,
    run: impl FnOnce(&mut Transaction) -> Outcome,
) -> (Applied, HostedChanges) {
    assert!(index > state.index(), "command {index} applied after {}", state.index());
    let mut txn = Transaction::begin(state, index, proposal.time, proposal.format);
    let outcome = dedupe::apply_once(&mut txn, proposal, |txn| {
        let done = run(txn)?;
        attempt.filter(|_| txn.has_join_rules()).inspect(|attempt| attempt.supersede_others(txn));
        Ok(done)
    });
    txn.finish(outcome)
}

pub(crate) fn run_with_effects(txn: &mut Transaction, proposal: &Proposal) -> Outcome {
    let done = run(txn, &proposal.command)?;
    if txn.has_hosted() {
        tailnets::apply::follow(txn, proposal);
    }
    add_effects(txn, proposal, done, None)
}

fn add_effects(txn: &mut Transaction, proposal: &Proposal, done: Done, noted: Option<AuditResource>) -> Outcome {
    funnel::protect_ingresses(txn)?;
    // These rules follow the records that were written, so they cover every command.
    if txn.has_feature_format() {
        Features::reconcile(txn, proposal, &done)?;
        setting_rules::check(txn, &proposal.command)?;
        if txn.touched().policy {
            retired_tags::reconcile(txn);
        }
        if txn.has_hosted() {
            tailnets::apply::check_claims(txn)?;
        }
        if txn.tailnet().is_none() {
            sharing::deliver(txn)?;
        }
    }
    if txn.has_strict_access() {
        console::end_revoked(txn, &proposal.command);
    }
    lock_nodes::reconcile(txn, &proposal.command, &done);
    audit::record(txn, proposal, &done, noted);
    webhook_events::capture(txn, proposal);
    disposable_keys::delete_released(txn);
    Ok(done)
}

fn run(txn: &mut Transaction, command: &Command) -> Outcome {
    let may_come_first = matches!(command, Command::Bootstrap { .. } | Command::ReplicaUp(_) | Command::Tick);
    if txn.settings().is_none() && !may_come_first {
        return Err(Refused::NotBootstrapped);
    }
    match command {
        Command::Bootstrap { settings, keys } => cluster::bootstrap(txn, settings, keys),
        Command::WrapDataKey { wrapped_data_key } => cluster::wrap_data_key(txn, wrapped_data_key),
        Command::ReplicaUp(replica) => cluster::replica_up(txn, replica),
        Command::ReplicaRemoved(id) => cluster::replica_removed(txn, *id),

        Command::CreateUser { name, display_name, email, profile_pic_url } => {
            users::create(txn, name, display_name, email, profile_pic_url)
        }
        Command::RenameUser { id, name } => users::rename(txn, *id, name),
        Command::DeleteUser { id } => users::delete(txn, *id),
        Command::DeleteUserWithNodes { id } => users::delete_with_nodes(txn, *id),
        Command::PutProviderUser(user) => provider::put(txn, user),
        Command::SetUserAccess { user, access, token, used_token } => {
            provider::set_access(txn, *user, access, token.as_ref(), used_token.as_deref())
        }
        Command::SetUserDisabled { user, disabled } => users::set_disabled(txn, *user, *disabled),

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
            oauth::create(txn, OauthClient { id, hash, scopes, tags, created: Time::default(), note })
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

        Command::RegisterWithKey { prefix, hash, registration } if registration.applies_key => {
            key_login::log_in(txn, prefix, hash, registration)
        }
        Command::RegisterWithKey { prefix, hash, registration } => register::with_key(txn, prefix, hash, registration),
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
        Command::Logout { node_key, machine_key } => nodes::logout(txn, node_key, machine_key),
        Command::ShortenExpiry { node_key, machine_key, expiry } => {
            nodes::shorten_expiry(txn, node_key, machine_key, *expiry)
        }

        Command::SetNodeExpiry { id, expiry } => nodes::set_expiry_as_admin(txn, *id, *expiry),
        Command::EnableNodeExpiry { id } => nodes::enable_expiry(txn, *id),
        Command::ResetNodeName { id } => nodes::reset_name(txn, *id),
        Command::SetNodeApproval { id, approved } => nodes::set_approval(txn, *id, *approved),
        Command::RejectNode { id } => nodes::reject(txn, *id),
        Command::SetNodeOwner { id, user } => owner::set(txn, *id, *user),
        Command::RenameNode { id, given_name } => nodes::rename(txn, *id, given_name),
        Command::SetTags { id, tags, policy_version } => nodes::set_tags(txn, *id, tags, *policy_version),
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
        Command::DeleteNode { id } => nodes::delete(txn, *id),
        Command::SetNodeAddresses { id, addresses } => fixed_addresses::assign(txn, *id, addresses),
        Command::ReserveAddresses { prefix, comment } => fixed_addresses::reserve(txn, *prefix, comment),
        Command::ReleaseAddresses { prefix } => fixed_addresses::release(txn, *prefix),
        Command::BackfillIps { seed } => nodes::backfill_ips(txn, *seed),

        Command::SetPolicy { text, author, expected_version } => policy::set(txn, text, author, *expected_version),
        Command::PutPolicy { text, author, expected_version, restores } => {
            policy::put(txn, text, author, *expected_version, *restores)
        }
        Command::StartSshCheck(check) => ssh::start(txn, check),
        Command::DecideSshCheck { auth_id, approve, by } => ssh::decide(txn, auth_id, *approve, by),
        Command::Report(reports) => Ok(Done::Reports(session::report(txn, reports))),
        Command::CloseSessionsOf { replica, incarnation } => session::close_all_of(txn, *replica, *incarnation),
        Command::SetStanding { replica, incarnation, standing } => {
            cluster::set_standing(txn, *replica, *incarnation, *standing)
        }
        Command::Probed(probes) => routes::probed(txn, probes),
        Command::Import { content, sealed, with_policy, author } => {
            import::import(txn, content, &import::ImportOptions { sealed, with_policy: *with_policy, author })
        }
        Command::AdoptKey { key, hash } => import::adopt_key(txn, key, *hash),
        Command::AdvanceCertificate { id, step } => certificate::advance(txn, id, step),
        Command::AdvanceInvitation { id, step } => invitation::advance(txn, id, step),
        Command::PutAcmeChallenge { node, digest, lifetime } => acme_challenge::put(txn, *node, digest, *lifetime),
        Command::EditDns { edit } => dns::edit(txn, edit),
        Command::EditLock { edit } => lock::edit(txn, edit),
        Command::EditServices { edit } => services::edit(txn, edit),
        Command::EditSettings { edit } => settings::edit(txn, edit),
        Command::ReportFileSettings { replica, values } => settings::report_file(txn, *replica, values),
        Command::EditFunnel { edit } => funnel::edit(txn, edit),
        Command::EditClientAccess { edit } => client_access::edit(txn, edit),
        Command::EditLogStream { edit } => log_stream::edit(txn, edit),
        Command::EditWebhooks { edit } => webhooks::edit(txn, edit),
        Command::RecordEvents { events } => cluster_event::record(txn, events),
        Command::Tick => tick::tick(txn),
    }
}
