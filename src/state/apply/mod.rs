//! Applies commands to the state, with one module per topic.
//!
//! Each command reads and writes records through a [`Transaction`]. Stored rows, primary routers and [`Change`]s are
//! derived from those writes, so a command cannot omit them. A rejected command updates only the clock and the
//! deduplication records.

mod acme_challenge;
mod audit;
mod audit_quota;
mod certificate;
mod client_access;
mod cluster;
mod cluster_event;
mod console;
mod dedupe;
mod dns;
mod fixed_addresses;
mod import;
mod invitation;
mod key_login;
mod keys;
mod login;
mod nodes;
mod oauth;
mod policy;
mod provider;
mod register;
pub(super) mod routes;
mod self_service;
mod session;
mod settings;
mod ssh;
pub(super) mod tick;
mod transaction;
mod undo_log;
pub(super) mod users;
mod wireguard;

use super::*;
pub use invitation::INVITATION_KEPT;
pub use keys::REVOKED_KEPT;
pub use login::{LOGINS_BOUND, LOGINS_PER_SOURCE_BOUND, LONGEST_LOGIN, MAX_LOGINS, MAX_LOGINS_PER_SOURCE};
use transaction::Transaction;

/// See [`State::apply`].
pub(super) fn apply(state: &mut State, index: u64, proposal: &Proposal) -> Applied {
    assert!(index > state.index(), "command {index} applied after {}", state.index());
    let mut step = Transaction::begin(state, index, proposal.time, proposal.format);
    let outcome = dedupe::once(&mut step, proposal, |step| {
        step.attempt(|step| {
            let done = run(step, &proposal.command)?;
            if step.has_strict_access() {
                console::end_revoked(step, &proposal.command);
            }
            audit::record(step, proposal, &done);
            Ok(done)
        })
    });
    step.finish(outcome)
}

fn run(step: &mut Transaction, command: &Command) -> Outcome {
    let may_come_first = matches!(command, Command::Bootstrap { .. } | Command::ReplicaUp(_) | Command::Tick);
    if step.settings().is_none() && !may_come_first {
        return Err(Refused::NotBootstrapped);
    }
    match command {
        Command::Bootstrap { settings, keys } => cluster::bootstrap(step, settings, keys),
        Command::WrapDataKey { wrapped_data_key } => cluster::wrap_data_key(step, wrapped_data_key),
        Command::ReplicaUp(replica) => cluster::replica_up(step, replica),
        Command::ReplicaRemoved(id) => cluster::replica_removed(step, *id),

        Command::CreateUser { name, display_name, email, profile_pic_url } => {
            users::create(step, name, display_name, email, profile_pic_url)
        }
        Command::RenameUser { id, name } => users::rename(step, *id, name),
        Command::DeleteUser { id } => users::delete(step, *id),
        Command::PutProviderUser(user) => provider::put(step, user),
        Command::SetUserAccess { user, access, token, used_token } => {
            provider::set_access(step, *user, access, token.as_ref(), used_token.as_deref())
        }
        Command::SetUserDisabled { user, disabled } => users::set_disabled(step, *user, *disabled),

        Command::CreatePreAuthKey { prefix, hash, owner, reusable, ephemeral, expiration, note, preapproved } => {
            let kind = keys::PreAuthKeyKind { reusable: *reusable, ephemeral: *ephemeral, preapproved: *preapproved };
            keys::create_pre_auth_key(step, prefix, *hash, owner, kind, *expiration, note)
        }
        Command::ExpirePreAuthKey { id } => keys::expire_pre_auth_key(step, *id),
        Command::RevokePreAuthKey { id } => keys::revoke_pre_auth_key(step, *id),
        Command::DeletePreAuthKey { id } => keys::delete_pre_auth_key(step, *id),
        Command::CreateApiKey { prefix, hash, expiration, role, owner, user } => {
            keys::create_api_key(step, prefix, *hash, *expiration, keys::Holder { role: *role, owner, user: *user })
        }
        Command::ExpireApiKey { id } => keys::expire_api_key(step, *id),
        Command::DeleteApiKey { id } => keys::delete_api_key(step, *id),
        Command::CreateOauthClient { id, hash, scopes, tags, note } => {
            let (id, hash, scopes, tags, note) =
                (id.clone(), (*hash).into(), scopes.clone(), tags.clone(), note.clone());
            oauth::create(step, OauthClient { id, hash, scopes, tags, created: Time::default(), note })
        }
        Command::DeleteOauthClient { id } => oauth::delete(step, id),
        Command::StartConsoleSession { session, link } => console::start(step, session.clone(), link.as_deref()),
        Command::EndConsoleSession { id } => console::end(step, id),
        Command::UseApiKeys(ids) => keys::use_api_keys(step, ids),
        Command::Note(_) => Ok(Done::Nothing),

        Command::RegisterWithKey { prefix, hash, registration } if registration.applies_key => {
            key_login::log_in(step, prefix, hash, registration)
        }
        Command::RegisterWithKey { prefix, hash, registration } => register::with_key(step, prefix, hash, registration),
        Command::StartLogin(login) => login::start(step, login),
        Command::StartBoundedLogin { login, per_source, in_all } => {
            login::start_bounded(step, login, *per_source, *in_all)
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
            login::approve(step, auth_id, approval)
        }
        Command::DecideLogin { auth_id, approve } => login::decide(step, auth_id, *approve),
        Command::Logout { node_key, machine_key } => nodes::logout(step, node_key, machine_key),
        Command::ShortenExpiry { node_key, machine_key, expiry } => {
            nodes::shorten_expiry(step, node_key, machine_key, *expiry)
        }

        Command::SetNodeExpiry { id, expiry } => nodes::set_expiry_as_admin(step, *id, *expiry),
        Command::SetNodeApproval { id, approved } => nodes::set_approval(step, *id, *approved),
        Command::RenameNode { id, given_name } => nodes::rename(step, *id, given_name),
        Command::SetTags { id, tags, policy_version } => nodes::set_tags(step, *id, tags, *policy_version),
        Command::SetApprovedRoutes { id, routes } => routes::set_approved(step, *id, routes),
        Command::ApproveRoutes { id, owner, routes, policy_version } => {
            routes::approve(step, *id, owner, routes, *policy_version)
        }
        Command::PutWireguardPeers { peers, replace, seed, policy_version } => {
            wireguard::put(step, peers, *replace, *seed, *policy_version)
        }
        Command::DeleteNode { id } => nodes::delete(step, *id),
        Command::SetNodeAddresses { id, addresses } => fixed_addresses::assign(step, *id, addresses),
        Command::ReserveAddresses { prefix, comment } => fixed_addresses::reserve(step, *prefix, comment),
        Command::ReleaseAddresses { prefix } => fixed_addresses::release(step, *prefix),
        Command::BackfillIps { seed } => nodes::backfill_ips(step, *seed),

        Command::SetPolicy { text, author, expected_version } => policy::set(step, text, author, *expected_version),
        Command::PutPolicy { text, author, expected_version, restores } => {
            policy::put(step, text, author, *expected_version, *restores)
        }
        Command::StartSshCheck(check) => ssh::start(step, check),
        Command::DecideSshCheck { auth_id, approve, by } => ssh::decide(step, auth_id, *approve, by),
        Command::Report(reports) => Ok(Done::Reports(session::report(step, reports))),
        Command::CloseSessionsOf { replica, incarnation } => session::close_all_of(step, *replica, *incarnation),
        Command::SetStanding { replica, incarnation, standing } => {
            cluster::set_standing(step, *replica, *incarnation, *standing)
        }
        Command::Probed(probes) => routes::probed(step, probes),
        Command::Import { content, sealed, with_policy, author } => {
            import::import(step, content, &import::ImportOptions { sealed, with_policy: *with_policy, author })
        }
        Command::AdoptKey { key, hash } => import::adopt_key(step, key, *hash),
        Command::AdvanceCertificate { id, step: what } => certificate::advance(step, id, what),
        Command::AdvanceInvitation { id, step: what } => invitation::advance(step, id, what),
        Command::PutAcmeChallenge { node, digest, lifetime } => acme_challenge::put(step, *node, digest, *lifetime),
        Command::EditDns { edit } => dns::edit(step, edit),
        Command::EditSettings { edit } => settings::edit(step, edit),
        Command::ReportFileSettings { replica, values } => settings::report_file(step, *replica, values),
        Command::EditClientAccess { edit } => client_access::edit(step, edit),
        Command::RecordEvents { events } => cluster_event::record(step, events),
        Command::Tick => tick::tick(step),
    }
}
