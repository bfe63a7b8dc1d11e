//! Assigns each command a format version, which keeps it out of the log until every replica can apply it.
//!
//! The matches in this file have no wildcard arms, so a new variant of [`Command`], or of any enum listed here, does
//! not compile until it is assigned a format.
//!
//! # History
//!
//! | Format | Release | Commands and fields |
//! |---|---|---|
//! | 1 | 0.1.0 | All commands that are not listed below |
//! | 2 | 0.1.0 | `SetStanding`, `PutPolicy`, `StartSshCheck`, `DecideSshCheck` |
//! | 3 | 0.1.0 | `UseApiKeys`, `Note`, `AdoptKey`; the actor of a write; roles of API keys |
//! | 4 | 0.1.0 | `StartBoundedLogin`, `PutProviderUser`; `ApproveLogin` with an expiry from the identity provider |
//! | 5 | 0.1.0 | `Import`, `AdvanceCertificate` |
//! | 6 | 0.1.0 | `Probed` |
//! | 7 | 0.1.0 | `CreateOauthClient`, `DeleteOauthClient`, `RevokePreAuthKey`; creators and descriptions of keys; `Import` and `AdoptKey` with any of these; registrations that renew an expiry; clients that request an ephemeral node |
//! | 8 | 0.2.0 | `AdvanceInvitation`, `StartConsoleSession`, `EndConsoleSession`, `PutAcmeChallenge`; registrations that apply all of their key's options; tags with characters other than lowercase letters, digits and dashes; `PutProviderUser` with a name that a local user has; `Import` with SHA-256 hashes |
//! | 9 | 0.2.0 | `EditDns`, `SetNodeApproval`, `SetNodeAddresses`, `ReserveAddresses`, `ReleaseAddresses`, `PutWireguardPeers`, `SetUserAccess`; pre-approved keys; `ReplicaUp` with device approval |
//! | 10 | 0.3.0 | `SetUserDisabled`, `DeleteUserWithNodes`, `EnableNodeExpiry`, `ResetNodeName`, `SetNodeOwner`, `RejectNode`, `DecideRoutes`; the use count of new reusable auth keys; the issuer of a console session; API keys of a user or with the network admin role; `EditDns` with the names of configured records, and one row for each DNS record; grace periods of refresh tokens; the stricter access rules; retries of a login with a single-use key; `EditSettings`, `ReportFileSettings`, `EditClientAccess`, `EditFunnel`, `EditWebhooks`, `EditLogStream`, `RecordEvents`, `EditServices`, `EditPostureAttributes`, `RecordClientUpdate`; `UpdateOauthClient`, `EditFederatedIdentity`, `PutIdTokenKey`; `AssignReplicaId`; `EditLock`, and lock keys and signatures in registrations |
//! | 11 | 0.4.0 | `CorrectClock`, `SetWithdrawal`, `ReportConditions`, `FlagDuplicate`, `RecordLoginUrl`, `PermitTakeover`, `ReportProviders`, `AsCaller`, `WithOwnedTags`, `RecordPublicAddresses`, `Edit`; the trash; implied exit routes; audit details; the rules for key owners, removed tags, former names and webhook queues; the rules for logins on tagged machines; subscriptions to alerts; records of clock jumps and former URLs; the delays that webhook receivers request; the rule that a transfer clears posture attributes |
//! | 12 | 0.5.0 | Calls between the features of two replicas; device approval that follows the caller's role; superseded logins and stale maps; retired relays; declared life cycles; the rules for identities, addresses and issuance |
#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use super::{ClientReport, Command, Expiry};
use crate::{
    AdoptedKey, CertificateStep, ClientAccessEdit, ClusterEventKind, ConsoleSession, ConsoleSessionKind, DnsEdit,
    DnsRecord, InvitationStep, Issuer, LogStreamEdit, RecordData, RefreshToken, RegisterMethod, Role, Standing, Tag,
    WebhookEdit, WebhookProvider,
};
use crate::{FederationEdit, HostDecision, LockEdit, ServiceEdit, ServicePrecondition};

impl Command {
    /// Returns the format that a replica must support to apply this command. The leader writes the command only when
    /// all members support that format.
    ///
    /// These changes need a new format, because replicas of an older release would stop or diverge:
    ///
    /// - a new command, or a new variant of an enum in a command;
    /// - a new field, when it is set, because an older release would skip it;
    /// - anything that gives a record a new field, or that has an outcome an older release would not return.
    ///
    /// The arms for one command are ordered from the newest format to the oldest.
    pub fn format(&self) -> u32 {
        match self {
            // The cluster
            Self::Bootstrap { .. } | Self::WrapDataKey { .. } | Self::ReplicaRemoved(_) | Self::Tick => 1,
            Self::ReplicaUp(replica) if replica.device_approval => 9,
            Self::ReplicaUp(_) => 1,
            Self::SetStanding { standing: Standing::Serving | Standing::Leaving | Standing::Away, .. } => 2,
            Self::AdvanceCertificate { step, .. } => step.format(),
            Self::AdvanceInvitation { step, .. } => step.format(),
            Self::EditFunnel { edit } => edit.format(),
            Self::EditClientAccess { edit } => edit.format(),
            Self::RecordEvents { events } => events.iter().map(|event| event.kind.format()).fold(10, u32::max),
            Self::EditSettings { .. } | Self::ReportFileSettings { .. } => 10,
            Self::Import { content, .. } => content.format(),
            Self::Note(_) => 3,
            Self::EditWebhooks { edit } => edit.format(),
            Self::EditLogStream { edit } => edit.format(),

            // Users
            Self::CreateUser { .. } | Self::RenameUser { .. } | Self::DeleteUser { .. } => 1,
            Self::PutProviderUser(user) => user.format(),
            Self::SetUserAccess { access, token, .. } => {
                access.format().max(token.as_ref().map_or(1, RefreshToken::format))
            }
            Self::SetUserDisabled { .. } | Self::DeleteUserWithNodes { .. } => 10,

            // Credentials
            Self::CreatePreAuthKey { note, .. } if note.disposable => 10,
            Self::CreatePreAuthKey { preapproved: true, .. } => 9,
            Self::CreatePreAuthKey { owner, .. } if !owner.is_plain() => 8,
            Self::CreatePreAuthKey { note, .. } if !note.is_empty() => 7,
            Self::CreatePreAuthKey { .. } | Self::ExpirePreAuthKey { .. } | Self::DeletePreAuthKey { .. } => 1,
            Self::RevokePreAuthKey { .. } => 7,
            Self::CreateApiKey { role, user: Some(_), .. } => role.format_in_credential().max(10),
            Self::CreateApiKey { role, owner, .. } if !owner.is_empty() => role.format_in_credential().max(3),
            Self::CreateApiKey { role, .. } => role.format_in_credential(),
            Self::ExpireApiKey { .. } | Self::DeleteApiKey { .. } => 1,
            Self::UseApiKeys(_) => 3,
            Self::StartConsoleSession { session, .. } => session.format(),
            Self::EndConsoleSession { .. } => 8,
            Self::CreateOauthClient { tags, .. } if !tags.iter().all(Tag::is_plain) => 8,
            Self::CreateOauthClient { .. } | Self::DeleteOauthClient { .. } => 7,
            Self::AssignReplicaId(_) => 10,
            Self::UpdateOauthClient { .. } | Self::PutIdTokenKey { .. } => 10,
            Self::EditFederatedIdentity { edit, .. } => edit.format(),
            Self::AdoptKey { key: AdoptedKey::OauthClient(_), .. } => 7,
            Self::AdoptKey { key: AdoptedKey::PreAuth(_) | AdoptedKey::Api(_), .. } => 3,

            // Logins
            Self::RegisterWithKey { registration, .. } if !registration.lock.is_empty() => 10,
            Self::RegisterWithKey { registration, .. } if registration.applies_key => 8,
            Self::RegisterWithKey { registration, .. } if registration.renews || registration.ephemeral => 7,
            Self::RegisterWithKey { registration, .. } if !registration.v4_pools.is_empty() => 2,
            Self::RegisterWithKey { .. } => 1,
            Self::StartLogin(login) | Self::StartBoundedLogin { login, .. } if !login.lock.is_empty() => 10,
            Self::StartLogin(login) | Self::StartBoundedLogin { login, .. } if login.ephemeral => 7,
            Self::StartBoundedLogin { .. } => 4,
            Self::StartLogin(_) => 1,
            Self::ApproveLogin { owner, .. } if !owner.is_plain() => 8,
            Self::ApproveLogin { provider_expiry: Some(_), .. } => 4,
            Self::ApproveLogin { v4_pools, .. } if !v4_pools.is_empty() => 2,
            Self::ApproveLogin {
                method: RegisterMethod::AuthKey | RegisterMethod::Cli | RegisterMethod::Oidc, ..
            } => 1,
            Self::DecideLogin { .. } | Self::Logout { .. } | Self::ShortenExpiry { .. } => 1,

            // Nodes
            Self::SetNodeExpiry { expiry: Expiry::Never | Expiry::Now | Expiry::At(_), .. } => 1,
            Self::EnableNodeExpiry { .. } | Self::ResetNodeName { .. } => 10,
            Self::RejectNode { .. } | Self::SetNodeOwner { .. } | Self::DecideRoutes { .. } => 10,
            Self::RenameNode { .. } | Self::DeleteNode { .. } | Self::BackfillIps { .. } => 1,
            Self::SetNodeApproval { .. } | Self::PutWireguardPeers { .. } => 9,
            Self::SetNodeAddresses { .. } | Self::ReserveAddresses { .. } | Self::ReleaseAddresses { .. } => 9,
            Self::SetTags { tags, .. } if !tags.iter().all(Tag::is_plain) => 8,
            Self::SetTags { .. } => 1,
            Self::ApproveRoutes { owner, .. } if !owner.is_plain() => 8,
            Self::ApproveRoutes { .. } | Self::SetApprovedRoutes { .. } => 1,
            Self::Report(reports) => reports.iter().map(ClientReport::format).fold(1, u32::max),
            Self::CloseSessionsOf { .. } => 1,
            Self::Probed(_) => 6,
            Self::RecordClientUpdate { .. } => 10,
            Self::EditPostureAttributes { .. } => 10,
            Self::EditLock { edit } => edit.format(),
            Self::EditServices { edit } => edit.format(),

            // Policy and DNS
            Self::SetPolicy { .. } => 1,
            Self::PutPolicy { .. } | Self::StartSshCheck(_) | Self::DecideSshCheck { .. } => 2,
            Self::PutAcmeChallenge { .. } => 8,
            Self::EditDns { edit } => edit.format(),
        }
    }
}

impl CertificateStep {
    fn format(&self) -> u32 {
        match self {
            Self::Account(_) | Self::Ordered(_) | Self::Issued(_) | Self::Failed { .. } | Self::TryNow => 5,
        }
    }
}

impl InvitationStep {
    fn format(&self) -> u32 {
        match self {
            Self::Issue { .. } | Self::Accept { .. } | Self::Settle | Self::Revoke => 8,
        }
    }
}

impl FederationEdit {
    fn format(&self) -> u32 {
        match self {
            Self::Create { .. } | Self::Update { .. } | Self::Delete => 10,
        }
    }
}

impl LockEdit {
    fn format(&self) -> u32 {
        match self {
            Self::AllowInit { .. }
            | Self::RevokeInit
            | Self::BeginInit { .. }
            | Self::StageSignatures { .. }
            | Self::FinishInit { .. }
            | Self::Append { .. }
            | Self::Sign { .. }
            | Self::Disable { .. }
            | Self::Present { .. } => 10,
        }
    }
}

impl ServiceEdit {
    fn format(&self) -> u32 {
        use HostDecision::{Approve, Reject, Reset};
        use ServicePrecondition::{Absent, Any, Version};
        match self {
            Self::Put { expect: Any | Absent | Version(_), .. }
            | Self::Delete { expect: Any | Absent | Version(_), .. }
            | Self::DecideHost { decision: Approve | Reject | Reset, .. }
            | Self::Rebalance { .. }
            | Self::Advertise { .. }
            | Self::AutoApprove(_)
            | Self::PutAcmeChallenge { .. } => 10,
        }
    }
}

impl crate::FunnelEdit {
    fn format(&self) -> u32 {
        match self {
            Self::Enable { .. } | Self::Disable | Self::Join { .. } | Self::Report { .. } => 10,
        }
    }
}

impl ClientAccessEdit {
    fn format(&self) -> u32 {
        match self {
            Self::Report { .. } | Self::Assign { .. } | Self::Acquire { .. } | Self::Release { .. } => 10,
        }
    }
}

impl LogStreamEdit {
    fn format(&self) -> u32 {
        use crate::LogCompression::{Gzip, None, Zstd};
        use crate::LogDestination::{S3, Splunk};
        match self {
            Self::Set(config) => match (&config.destination, config.compression) {
                (Splunk { .. } | S3(_), None | Gzip | Zstd) => 10,
            },
            Self::Delete | Self::ReserveObjectTime(_) | Self::Delivered(_) | Self::Failed { .. } => 10,
        }
    }
}

impl WebhookEdit {
    /// A new event type also needs a new format, because subscriptions and queued events name it.
    fn format(&self) -> u32 {
        use WebhookProvider::{Discord, Generic, GoogleChat, Mattermost, Slack};
        match self {
            Self::Create { provider: Generic | Slack | Mattermost | GoogleChat | Discord, subscriptions, .. }
            | Self::Subscribe { subscriptions, .. } => {
                subscriptions.iter().map(|name| name.format()).fold(10, u32::max)
            }
            Self::RotateSecret { .. }
            | Self::Test { .. }
            | Self::Delete { .. }
            | Self::RecordAttempt { .. }
            | Self::ReportForwarding { .. } => 10,
        }
    }
}

impl ClusterEventKind {
    fn format(&self) -> u32 {
        match self {
            Self::ReplicaDown(_)
            | Self::ReplicaBack(_)
            | Self::ReplicaStarted { .. }
            | Self::LeaderElected { .. }
            | Self::QuorumLost
            | Self::QuorumRestored
            | Self::Member { .. }
            | Self::MemberRemoved(_)
            | Self::BackupFailed { .. }
            | Self::BackupRecovered(_) => 10,
        }
    }
}

impl Role {
    /// Returns the oldest format in which an API key or a console session can have this role.
    fn format_in_credential(self) -> u32 {
        match self {
            Self::Admin => 1,
            Self::Auditor => 3,
            Self::Member | Self::NetworkAdmin => 10,
        }
    }
}

impl ConsoleSession {
    fn format(&self) -> u32 {
        let kind = match self.kind {
            ConsoleSessionKind::Link | ConsoleSessionKind::Browser | ConsoleSessionKind::Member(_) => 8,
        };
        let issuer = match self.issuer {
            None => 8,
            Some(Issuer::Socket | Issuer::ApiKey(_) | Issuer::Session(_)) => 10,
        };
        self.role.format_in_credential().max(kind).max(issuer)
    }
}

impl ClientReport {
    fn format(&self) -> u32 {
        match self {
            Self::Open { .. } | Self::Update(_) | Self::Close { .. } => 1,
        }
    }
}

impl DnsEdit {
    fn format(&self) -> u32 {
        match self {
            Self::AddRecord(DnsRecord {
                data: RecordData::A(_) | RecordData::Aaaa(_) | RecordData::Cname(_) | RecordData::Txt(_),
                ..
            })
            | Self::RemoveRecords { .. }
            | Self::AddNameserver(_)
            | Self::RemoveNameservers { .. }
            | Self::SetDomain(_) => 9,
            Self::UpdateConfiguredNames { .. } => 10,
        }
    }
}
