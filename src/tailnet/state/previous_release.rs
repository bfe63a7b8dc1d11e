//! Everything that exists only so that a cluster can be mixed with the previous release, 0.5.0.
//!
//! Replicas compare the hashes of their records. While the cluster is mixed or holds its format, commands, rows, errors
//! and audit text must therefore match that release's byte for byte. Every rule that is new in this release asks
//! [`State::has_current_rules`]. The next release deletes those calls and empties this module.

use crate::apply::Transaction;
use crate::command::encoding::Form;
use crate::credential::console;
use crate::index::Indexes;
use crate::people::PeopleEdit;
use crate::people::access::AccessEdit;
use crate::people::assets::AssetId;
use crate::people::invites::InviteEdit;
use crate::revision::{Resource, Seen};
use crate::sharing::ShareEdit;
use crate::table::{ApiKeyOwners, AuthKeyCreators, Table};
use crate::{
    AlertKind, COMMAND_FORMAT, Command, Conflict, ConsoleSession, Done, IdTokenKey, Import, KeyHash, LogStreamEdit,
    ManagedDns, Missing, Outcome, Owner, PreAuthKey, Refused, SecretHash, ServiceEdit, ServicePrecondition, State, Tag,
    TailnetId, Time, UserConflict, UserId, WebhookEdit, table,
};

/// The format of the previous release, and the oldest one whose rules this release has. `migrate` converts older data.
pub const PREVIOUS_FORMAT: u32 = 12;

/// The commands of the previous release.
const COMMANDS: &str = "Bootstrap WrapDataKey ReplicaUp ReplicaRemoved AssignReplicaId CreateUser RenameUser DeleteUser \
    DeleteUserWithNodes PutProviderUser SetUserAccess SetUserDisabled CreatePreAuthKey ExpirePreAuthKey \
    RevokePreAuthKey DeletePreAuthKey CreateApiKey ExpireApiKey DeleteApiKey StartConsoleSession \
    EndConsoleSession CreateOauthClient DeleteOauthClient UpdateOauthClient EditFederatedIdentity \
    PutIdTokenKey UseApiKeys Note RegisterWithKey StartLogin StartBoundedLogin ApproveLogin DecideLogin \
    Logout ShortenExpiry SetNodeExpiry EnableNodeExpiry ResetNodeName SetNodeApproval RejectNode \
    SetNodeOwner RenameNode SetTags EditPostureAttributes RecordClientUpdate SetApprovedRoutes \
    DecideRoutes ApproveRoutes PutWireguardPeers DeleteNode SetNodeAddresses ReserveAddresses \
    ReleaseAddresses BackfillIps PutPolicy StartSshCheck DecideSshCheck Report CloseSessionsOf \
    SetStanding Probed Import AdoptKey AdvanceCertificate AdvanceInvitation PutAcmeChallenge EditDns \
    EditLock EditServices EditSettings ReportFileSettings EditFunnel EditClientAccess EditLogStream \
    EditWebhooks RecordEvents Tick Trash Restoration People Tailnet Share Joining Usage Outbox \
    FunnelDomain Wake Absence DelayWebhook NodeNote Salted CorrectClock SetWithdrawal ReportConditions \
    FlagDuplicate RecordLoginUrl PermitTakeover ReportProviders RecordPublicAddresses MoveLogin";

impl State {
    /// Returns true from the first command that was written after all replicas had been upgraded.
    pub fn has_current_rules(&self) -> bool {
        self.command_format() == COMMAND_FORMAT
    }

    /// Returns true if the previous release can read the data. It cannot read the generation that a restore or recovery
    /// by this release adds. The state must be the default tailnet's.
    pub fn can_downgrade(&self) -> bool {
        self.command_format() < COMMAND_FORMAT && crate::generation::takeover(self).is_none()
    }
}

/// Returns true if the previous release can apply a command. Others are not written until the upgrade is finished.
///
/// A new command is excluded automatically. A new field or nested variant of an existing one needs a case here.
pub fn understands(command: &Command) -> bool {
    if matches!(command, Command::SetUserAccess { token: Some(token), .. } if token.is_inconclusive) {
        return false;
    }
    match command {
        Command::ApproveLogin { user, .. } if *user == UserId::TAGGED_DEVICES => return false,
        Command::CreatePreAuthKey { note, .. } if note.replaces.is_some() => return false,
        // That release would not record the key, so it could be added again after a revocation.
        Command::CreatePreAuthKey { prefix, hash, .. } | Command::CreateApiKey { prefix, hash, .. }
            if hash.supplied_prefix() == *prefix =>
        {
            return false;
        }
        Command::EditLogStream { edit: LogStreamEdit::Seal { .. } } => return false,
        Command::Absence(crate::absence::AbsenceEdit::KeepEphemeral) => return false,
        Command::EditWebhooks { edit: WebhookEdit::SetUrl { .. } } => return false,
        Command::EditSettings { edit } if edit.omitted_admins.is_some() => return false,
        Command::RecordEvents { events }
            if events.iter().any(|event| matches!(event.kind, crate::ClusterEventKind::ReplicaRepaired { .. })) =>
        {
            return false;
        }
        Command::EditWebhooks {
            edit: WebhookEdit::Create { subscriptions, .. } | WebhookEdit::Subscribe { subscriptions, .. },
        } if subscriptions.iter().any(|name| name.as_str() == AlertKind::ReplicaRepaired.name()) => return false,
        Command::EditClientAccess { edit: crate::ClientAccessEdit::Report { access, .. } }
            if access.is_witness || access.has_named_clients || access.import_hold.is_some() =>
        {
            return false;
        }
        Command::EditLogStream { edit: LogStreamEdit::Set(config) } if !config.sealed_url.is_empty() => return false,
        _ => {}
    }
    let name: &str = command.into();
    !is_new_for_people(command) && COMMANDS.split(' ').any(|known| known == name)
}

fn is_new_for_people(command: &Command) -> bool {
    match command {
        Command::People(edit) | Command::Salted { edit, .. } => {
            matches!(
                edit,
                PeopleEdit::Adopt(_)
                    | PeopleEdit::AssignRole { .. }
                    | PeopleEdit::Access(AccessEdit::Grant { .. })
                    | PeopleEdit::SetGuest { .. }
            ) || matches!(edit, PeopleEdit::Invite(InviteEdit::Create { invites, .. }) if invites.iter().any(|it| it.is_guest))
        }
        Command::EditWebhooks {
            edit: WebhookEdit::Create { subscriptions, .. } | WebhookEdit::Subscribe { subscriptions, .. },
        } => subscriptions.iter().any(|name| name.as_str() == AlertKind::CredentialSuspended.name()),
        _ => false,
    }
}

/// Removes the revision from a conditional write, because the previous release can only check the policy's.
pub fn remove_revision(envelope: &mut crate::Envelope) {
    if let Some(Seen { resource: Resource::Policy, revision }) = envelope.caller.seen.take()
        && let Command::PutPolicy { expected_version, .. } = &mut envelope.command
    {
        *expected_version = revision.parse().ok();
    }
}

/// Returns an outcome as it is stored and sent to other replicas. The previous release has text in place of some types.
pub(crate) fn stored_outcome(state: &State, outcome: Outcome) -> Outcome {
    let as_text = |refused| match refused {
        // The previous release doesn't quote the name.
        Refused::Conflict(Conflict::User(UserConflict::HasAccount(name))) => Refused::Conflict(Conflict::Text(
            format!("{name} already has an account: to replace it, run \"quorumscale users reset {name}\""),
        )),
        Refused::Conflict(conflict) => Refused::Conflict(Conflict::Text(conflict.to_string())),
        Refused::Missing(item) => Missing::Text(item.to_string()).into(),
        other => other,
    };
    if state.has_current_rules() {
        return outcome;
    }
    Ok(match outcome.map_err(as_text)? {
        Done::Salt(salt) => Done::Changes(vec![salt]),
        Done::Tailnet { id, client } => Done::Changes([id.to_string()].into_iter().chain(client).collect()),
        Done::Shares(ids) => Done::Changes(ids.iter().map(u64::to_string).collect()),
        Done::Provisioned(id) => Done::Changes(vec![id.to_string()]),
        Done::Reports(all) => Done::Reports(all.into_iter().map(|report| report.map_err(as_text)).collect()),
        other => other,
    })
}

/// Returns the typed form of a result that was stored as the previous release stores it.
pub fn typed_result(command: &Command, done: Done) -> Done {
    let Done::Changes(texts) = &done else { return done };
    let mut ids = texts.iter().map_while(|text| text.parse().ok());
    let typed = match command {
        Command::Salted { .. } => Some(Done::Salt(texts.concat())),
        Command::Tailnet(_) => ids.next().map(|id| Done::Tailnet { id: TailnetId(id), client: texts.get(1).cloned() }),
        Command::Share(ShareEdit::Invite(_)) => Some(Done::Shares(ids.collect())),
        Command::People(PeopleEdit::Directory(_)) => ids.next().map(Done::Provisioned),
        _ => None,
    };
    typed.unwrap_or(done)
}

/// Hashes a command, excluding the fields that can differ between retries of the same request. The previous
/// release recognizes a retry in this way, because its keys don't identify the request.
pub(crate) fn fingerprint(command: &Command) -> SecretHash {
    let mut command = command.clone();
    match &mut command {
        Command::Salted { request, .. } => return *request,
        Command::Tailnet(edit) => {
            return SecretHash::of(&String::from_utf8_lossy(&table::stored_value(&edit.without_random_values())));
        }
        Command::ApproveLogin { policy_version, seed, v4_pools, .. } => {
            (*policy_version, *seed) = (0, 0);
            v4_pools.clear();
        }
        Command::EditPostureAttributes { edit } => edit.policy_version = 0,
        Command::SetTags { policy_version, .. } => *policy_version = 0,

        Command::CreatePreAuthKey { note, .. } => note.creator = None,
        Command::StartConsoleSession { session, .. } if session.issuer.is_some() => session.expires = Time::default(),
        Command::EditWebhooks { edit: WebhookEdit::Create { url, .. } } => url.sealed.clear(),
        Command::PutIdTokenKey { key, .. } => *key = IdTokenKey::default(),
        Command::RecordClientUpdate { from_version, .. } => from_version.clear(),
        Command::EditServices { edit: ServiceEdit::Put { expect, .. } | ServiceEdit::Delete { expect, .. } } => {
            *expect = ServicePrecondition::Any;
        }
        Command::BackfillIps { seed } => *seed = 0,
        Command::Import { sealed, .. } => sealed.clear(),
        Command::EditLogStream { edit: LogStreamEdit::Set(config) } => {
            config.sealed_secret.clear();
            config.sealed_url.clear();
        }
        Command::RegisterWithKey { registration, .. } => {
            registration.seed = 0;
            registration.v4_pools.clear();
        }
        _ => {}
    }
    SecretHash::of(&serde_json::to_string(&command).expect("commands should serialize to JSON"))
}

/// Returns the name by which a stored refusal refers to a command.
pub(crate) fn name_in_refusal(state: &State, command: &Command) -> &'static str {
    if command.form() == Form::Edit && !state.has_current_rules() { "Edit" } else { command.name() }
}

/// Returns the person behind a key as the previous release sees it, which keeps a copy beside the key's issuance.
pub(crate) fn copied_person(state: &State, key: &AssetId) -> Option<UserId> {
    match key {
        AssetId::ApiKey(id) => state.tables.api_key_owners.get(&id.0).map(|user| **user),
        AssetId::AuthKey(id) => state.tables.auth_key_creators.get(&id.0).map(|user| **user),
        _ => None,
    }
}

/// Updates that copy until the upgrade is finished.
pub(crate) fn copy_person(txn: &mut Transaction, key: &AssetId, person: UserId) {
    match key {
        _ if txn.has_current_rules() => {}
        AssetId::ApiKey(id) => txn.put::<ApiKeyOwners>(id.0, person),
        AssetId::AuthKey(id) => txn.put::<AuthKeyCreators>(id.0, person),
        _ => {}
    }
}

/// Returns true for the tables of those copies after the upgrade. Their removal is not a change to audit.
pub(crate) fn is_retired(state: &State, table: u8) -> bool {
    state.has_current_rules() && [ApiKeyOwners::NUMBER, AuthKeyCreators::NUMBER].contains(&table)
}

/// Ends the sessions from before 0.3.0 at a revocation, because they may derive from the revoked credential.
pub(crate) fn end_sessions_without_issuer(txn: &mut Transaction) {
    if !txn.has_current_rules() {
        console::keep_newest(txn, 0, ConsoleSession::lacks_issuer);
    }
}

/// Indexes the DNS records that releases before 0.3.0 stored in the row with the name servers. The previous release
/// leaves them there until the first edit.
pub(crate) fn index_dns_row(ix: &mut Indexes, old: &ManagedDns, new: &ManagedDns) {
    old.records.difference(&new.records).for_each(|record| ix.dns.remove_record(record));
    new.records.difference(&old.records).for_each(|record| ix.dns.add_record(record));
}

/// A flag that is stored as `true`, because the previous release applies older rules without it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Always;

impl serde::Serialize for Always {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bool(true)
    }
}

/// Returns the prefix of a packed import. The previous release refuses an import whose prefix doesn't fit its content.
pub(crate) fn import_prefix(import: &Import) -> &'static str {
    let is_plain = |tag: &Tag| {
        tag.as_str().bytes().skip("tag:".len()).all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
    };
    let has_plain_tags = |owner: &Owner| match owner {
        Owner::User(_) => true,
        Owner::Tags(tags) => tags.iter().all(is_plain),
    };
    let mut owners = import.pre_auth_keys.iter().map(|key| &key.owner).chain(import.nodes.iter().map(|it| &it.owner));
    let mut client_tags = import.oauth_clients.iter().flat_map(|client| &client.tags);
    let of_keys = import.pre_auth_keys.iter().map(|key| &key.hash).chain(import.api_keys.iter().map(|key| &key.hash));
    let hashes = || of_keys.clone().chain(import.oauth_clients.iter().map(|it| &it.hash)).filter_map(KeyHash::slow);
    let has_note = |key: &PreAuthKey| !key.note.is_empty() || key.revoked.is_some();
    if !owners.all(has_plain_tags) || !client_tags.all(is_plain) || hashes().any(|hash| hash.sha256().is_some()) {
        "3:"
    } else if !import.oauth_clients.is_empty()
        || import.pre_auth_keys.iter().any(has_note)
        || hashes().any(|hash| hash.argon2id().is_some())
    {
        "2:"
    } else {
        ""
    }
}
