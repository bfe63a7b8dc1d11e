//! Declares which commands are still written when resources run out.
//!
//! The matches have no wildcard arms, so a new command does not compile until it is classified.
#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use crate::features::people::PeopleEdit;
use crate::features::people::access::AccessEdit;
use crate::features::people::accounts::AccountEdit;
use crate::features::people::directory::DirectoryEdit;
use crate::features::people::invites::InviteEdit;
use crate::features::sharing::ShareEdit;
use crate::features::trash::TrashEdit;
#[allow(clippy::disallowed_types, reason = "a command is classified in its own tailnet")]
use crate::tailnets::AcrossTailnets;
use crate::tailnets::{TailnetCommand, TailnetEdit};
use crate::*;
use Urgency::{Deferrable, Revocation, Upkeep};

/// The harm of refusing a command, from least to greatest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// Adds or renames something.
    Deferrable,
    /// Keeps existing nodes, users and deliveries working.
    Upkeep,
    /// Can take access away, or is needed to back up or repair the cluster.
    Revocation,
}

impl AnyCommand {
    pub fn urgency(&self, state: &State) -> Urgency {
        match self {
            Self::Core(command) => of_core(command, state),
            Self::Feature(command) => of_feature(command, state),
        }
    }
}

fn of_core(command: &Command, state: &State) -> Urgency {
    use Command::*;
    let of_machine = |key| if state.nodes_of_machine(key).next().is_some() { Upkeep } else { Deferrable };
    match command {
        RegisterWithKey { registration, .. } => of_machine(&registration.machine_key),
        StartLogin(login) | StartBoundedLogin { login, .. } => of_machine(&login.machine_key),
        ApproveLogin { auth_id, .. } => state.login(auth_id).map_or(Deferrable, |login| of_machine(&login.machine_key)),
        EditFederatedIdentity { edit: FederationEdit::Create { .. }, .. }
        | EditWebhooks { edit: WebhookEdit::Create { .. } | WebhookEdit::Test { .. } }
        | EditDns { edit: DnsEdit::AddRecord(_) | DnsEdit::AddNameserver(_) | DnsEdit::SetDomain(_) }
        | Bootstrap { .. }
        | CreateUser { .. }
        | RenameUser { .. }
        | CreatePreAuthKey { .. }
        | CreateApiKey { .. }
        | CreateOauthClient { .. }
        | ResetNodeName { .. }
        | RenameNode { .. }
        | PutWireguardPeers { .. }
        | SetNodeAddresses { .. }
        | ReserveAddresses { .. }
        | ReleaseAddresses { .. }
        | BackfillIps { .. }
        | Import { .. } => Deferrable,

        EditServices { edit: ServiceEdit::Advertise { .. } | ServiceEdit::PutAcmeChallenge { .. } }
        | EditWebhooks { edit: WebhookEdit::RecordAttempt { .. } | WebhookEdit::ReportForwarding { .. } }
        | Report(_)
        | Probed(_)
        | CloseSessionsOf { .. }
        | ApproveRoutes { .. }
        | RecordClientUpdate { .. }
        | StartSshCheck(_)
        | DecideSshCheck { .. }
        | AdvanceCertificate { .. }
        | PutAcmeChallenge { .. }
        | PutProviderUser(_)
        | UseApiKeys(_)
        | RecordEvents { .. } => Upkeep,

        // The cluster itself. A backup is not handed out without its audit entry, which is a note.
        WrapDataKey { .. }
        | ReplicaUp(_)
        | ReplicaRemoved(_)
        | AssignReplicaId(_)
        | SetStanding { .. }
        | AdvanceInvitation { .. }
        | ReportFileSettings { .. }
        | EditClientAccess { .. }
        | EditDns { .. }
        | Note(_)
        | StartConsoleSession { .. }
        | AdoptKey { .. } => Revocation,

        DeleteUser { .. }
        | DeleteUserWithNodes { .. }
        | SetUserAccess { .. }
        | SetUserDisabled { .. }
        | ExpirePreAuthKey { .. }
        | RevokePreAuthKey { .. }
        | DeletePreAuthKey { .. }
        | ExpireApiKey { .. }
        | DeleteApiKey { .. }
        | EndConsoleSession { .. }
        | DeleteOauthClient { .. }
        | UpdateOauthClient { .. }
        | EditFederatedIdentity { .. }
        | PutIdTokenKey { .. }
        | DecideLogin { .. }
        | Logout { .. }
        | ShortenExpiry { .. }
        | SetNodeExpiry { .. }
        | EnableNodeExpiry { .. }
        | SetNodeApproval { .. }
        | RejectNode { .. }
        | SetNodeOwner { .. }
        | SetTags { .. }
        | EditPostureAttributes { .. }
        | SetApprovedRoutes { .. }
        | DecideRoutes { .. }
        | DeleteNode { .. }
        | SetPolicy { .. }
        | PutPolicy { .. }
        | EditLock { .. }
        | EditServices { .. }
        | EditSettings { .. }
        | EditFunnel { .. }
        | EditLogStream { .. }
        | EditWebhooks { .. }
        | Tick => Revocation,
    }
}

fn of_feature(command: &FeatureCommand, state: &State) -> Urgency {
    use FeatureCommand::*;
    match command {
        AsCaller { command, .. } | WithOwnedTags { command, .. } => of_core(command, state),
        Edit { edit, .. } => of_edit(edit),
        InTailnet { tailnet, command, .. } => state.hosted(*tailnet).map_or(Deferrable, |state| match &**command {
            TailnetCommand::Core(command) => of_core(command, state),
            TailnetCommand::Feature(command) => of_feature(command, state),
        }),
        ReportConditions { .. }
        | FlagDuplicate { .. }
        | RecordLoginUrl { .. }
        | PermitTakeover { .. }
        | RecordPublicAddresses(_)
        | MoveLogin { .. } => Upkeep,
        CorrectClock { .. } | SetWithdrawal { .. } | ReportProviders(_) => Revocation,
    }
}

fn of_edit(edit: &FeatureEdit) -> Urgency {
    use FeatureEdit::*;
    match edit {
        People(edit) | Salted { edit, .. } => of_people(edit),
        Trash(TrashEdit::Restore(_))
        | Tailnet(TailnetEdit::Create(_) | TailnetEdit::Import { .. })
        | Share(ShareEdit::Invite(_) | ShareEdit::Accept(_)) => Deferrable,
        Joining(_) | Restoration(_) | DelayWebhook { .. } | NodeNote { .. } => Upkeep,
        Trash(TrashEdit::Purge(_) | TrashEdit::Empty | TrashEdit::SetLimits(_))
        | Tailnet(TailnetEdit::Update { .. } | TailnetEdit::Delete { .. })
        | Share(ShareEdit::Revoke { .. } | ShareEdit::Leave { .. } | ShareEdit::SetGuests { .. }) => Revocation,
    }
}

fn of_people(edit: &PeopleEdit) -> Urgency {
    use PeopleEdit::*;
    match edit {
        Account(edit) => match **edit {
            AccountEdit::Create { .. } | AccountEdit::Link { .. } => Deferrable,
            AccountEdit::SignIn { .. } | AccountEdit::Change { .. } => Revocation,
        },
        Invite(InviteEdit::Create { .. } | InviteEdit::Email(_))
        | Access(AccessEdit::Request { .. } | AccessEdit::Approve { .. })
        | Merge { .. } => Deferrable,
        CountAttempt(_) => Upkeep,
        Invite(InviteEdit::Revoke(_))
        | Access(AccessEdit::Close { .. } | AccessEdit::SetEndDate { .. })
        | Directory(DirectoryEdit::Connect(..) | DirectoryEdit::Disconnect(_) | DirectoryEdit::Provision { .. })
        | Offboard(_)
        | RequireApproval(_) => Revocation,
    }
}
