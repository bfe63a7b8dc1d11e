//! Keeps a credential that works only until a deadline from giving access that lasts longer.
//!
//! The credentials that it creates or adopts inherit its deadline, and the nodes that it adds expire then, unless
//! the notice ends first. Other ways to give access have no deadline, so they are refused.

use super::access::AccessEdit;
use super::accounts::AccountEdit;
use super::assets::AssetId;
use super::directory::{self, DirectoryEdit, DirectoryUser};
use super::invites::InviteEdit;
use super::issuance::{self, Issuance};
use super::notice::Doubt;
use super::notice_expiry::{Grant, NoticeExpiry, OPERATOR};
use super::{PeopleEdit, Person, person, suspension, unknown_creators};
use crate::apply::Transaction;
use crate::apps::AppEdit;
use crate::sharing::ShareEdit;
use crate::table::{ConsoleSessions, DirectoryUsers, Nodes, People, PostureAttributeTable, Services, Table, Users};
use crate::tailnets::TailnetEdit;
use crate::trash::TrashEdit;
use crate::{
    Caller, Command, DnsEdit, Expiry, FunnelEdit, HostDecision, InvitationStep, LockEdit, Node, NodeId, Owner,
    PreAuthKey, Refused, Role, ServiceEdit, State, Time, UserConflict, UserId,
};
use std::collections::BTreeSet;

/// The notice of the credential that a command was written with.
pub(crate) struct Restriction {
    deadline: Time,
    issuance: Issuance,
    grant: Grant,
}

/// Returns when a credential stops working, if it is under notice.
fn deadline(state: &State, issuance: &Issuance) -> Option<Time> {
    let has_left = |user: &UserId| issuance.role_allowed_by(state, *user) != Some(Role::Admin);
    let handover = issuance.excused.iter().any(has_left).then(|| suspension::handover_end(state));
    let ends = issuance.notice.map(|notice| notice.end).into_iter().chain(handover);
    ends.map(|end| end.unwrap_or(state.clock())).min().filter(|_| state.has_current_rules())
}

/// Returns the restriction on a command's credential. Call this before the command, which can delete the credential.
pub(crate) fn restriction(txn: &Transaction, command: &Command) -> Option<Restriction> {
    let mut auth_key = None;
    let issuance = match (command, people_edit(command)) {
        (Command::RegisterWithKey { prefix, .. }, _) => {
            let key = txn.pre_auth_key_by_prefix(prefix)?;
            auth_key = Some(&**key);
            issuance::of(txn, &AssetId::AuthKey(key.id))?.clone()
        }
        (_, Some(PeopleEdit::Directory(DirectoryEdit::Provision { token, .. }))) => {
            issuance::of(txn, &AssetId::ScimToken(directory::authenticate(txn, *token)?.into()))?.clone()
        }
        _ => Issuance::by_caller(txn).0,
    };
    let deadline = deadline(txn, &issuance)?;
    Some(Restriction { deadline, grant: grant(&issuance, auth_key, deadline), issuance })
}

/// Returns the auth key, if any, and the API key or client that acts through the command or that created the auth key.
/// Includes the cluster operator's credentials that the notice comes from.
fn grant(issuance: &Issuance, auth_key: Option<&PreAuthKey>, deadline: Time) -> Grant {
    // A reusable key from before the notice can have leaked separately, so adopting its creator is not enough.
    let is_separate = auth_key.is_some_and(|key| key.reusable && key.created + suspension::HANDOVER <= deadline);
    let session = hex::encode([ConsoleSessions::NUMBER]);
    let issuer = issuance.issuers.iter().rfind(|row| !row.starts_with(&session)).filter(|_| !is_separate);
    let mut grant: Grant =
        auth_key.map(|key| AssetId::AuthKey(key.id).row()).into_iter().chain(issuer.cloned()).collect();
    if !is_separate && issuance.notice.is_some_and(|notice| notice.doubt == Doubt::UnknownOperator) {
        grant.extend(issuance.operator_issuers.iter().map(|row| format!("{OPERATOR}{row}")));
    }
    grant
}

fn people_edit(command: &Command) -> Option<&PeopleEdit> {
    match command {
        Command::People(edit) | Command::Salted { edit, .. } => Some(edit),
        _ => None,
    }
}

fn is_login(command: &Command) -> bool {
    matches!(command, Command::RegisterWithKey { .. } | Command::ApproveLogin { .. })
}

fn refusal(action: &str) -> Refused {
    UserConflict::UnderNotice(action.into()).into()
}

impl Restriction {
    /// Ties the access that a command has given to nodes to this notice.
    pub(crate) fn limit_nodes(&self, txn: &mut Transaction, command: &Command) -> Result<(), Refused> {
        if is_login(command) { self.limit_login(txn) } else { self.limit_edits(txn) }
    }

    /// Makes the access that a login has given expire at the deadline. A node keeps the access that it already had.
    fn limit_login(&self, txn: &mut Transaction) -> Result<(), Refused> {
        let ids: Vec<NodeId> = txn.written_keys::<Nodes>().collect();
        for id in ids {
            let Some(new) = txn.node(id).cloned() else { continue };
            let old = txn.record_before::<Nodes>(&id);
            let end = match old.as_ref().filter(|old| !is_newly_admitted(old, &new)) {
                Some(old) => old.expiry.map(|expiry| expiry.max(self.deadline)),
                // Its user could renew it with their own login, and it would keep its approval.
                None if txn.requires_approval() && !new.awaits_approval && self.belongs_to_leaver(txn, &new) => {
                    return Err(refusal("add an approved node for a former admin"));
                }
                None => Some(self.deadline),
            };
            if let Some(end) = end.filter(|end| !expires_by(&new, *end)) {
                crate::node::apply::set_expiry(txn, id, Expiry::At(end))?;
                // A tagged node keeps the routes and attributes that other credentials under notice gave it.
                let kept = old.filter(|old| !old.expired && is_temporary(old, end));
                let earlier = kept.and_then(|old| old.notice_expiry.clone());
                let mut unconfirmed = earlier.map(|limit| limit.unconfirmed).unwrap_or_default();
                unconfirmed.insert(self.grant.clone());
                let limit = NoticeExpiry { normal: new.expiry, unconfirmed };
                txn.edit_node(id, |node| node.notice_expiry = Some(Box::new(limit)))?;
            }
        }
        Ok(())
    }

    /// Records that this credential gave a temporary node more access, so that it must be adopted too.
    fn limit_edits(&self, txn: &mut Transaction) -> Result<(), Refused> {
        let has_gained = |id: &NodeId| {
            txn.record_before::<Nodes>(id).zip(txn.node(*id)).is_some_and(|(old, new)| has_more_access(&old, new))
        };
        let ids: BTreeSet<NodeId> =
            txn.written_keys::<Nodes>().filter(has_gained).chain(txn.written_keys::<PostureAttributeTable>()).collect();
        for id in ids {
            if let Some(mut limit) = txn.node(id).and_then(|node| node.notice_expiry.clone()) {
                limit.unconfirmed.insert(self.grant.clone());
                txn.edit_node(id, |node| node.notice_expiry = Some(limit))?;
            }
        }
        Ok(())
    }

    fn belongs_to_leaver(&self, state: &State, node: &Node) -> bool {
        let mut suspects = self.issuance.possible_creators.iter().chain(&self.issuance.excused);
        suspects.any(|user| node.owner == Owner::User(*user) && !unknown_creators::is_admin(state, *user))
    }

    /// Refuses a command that has given access beyond the deadline.
    pub(crate) fn check(&self, txn: &Transaction, command: &Command) -> Result<(), Refused> {
        if let Some(action) = refused_command(txn, command, self.deadline) {
            return Err(refusal(action));
        }
        if !is_login(command) && txn.written_keys::<Nodes>().any(|id| node_gains_access(txn, id, self.deadline)) {
            return Err(refusal("approve a node or its routes, change its owner or tags, or extend its expiry"));
        }
        let mut users =
            txn.written_keys::<Users>().chain(txn.written_keys::<People>()).chain(txn.written_keys::<DirectoryUsers>());
        if users.any(|id| user_gains_access(txn, id)) {
            return Err(refusal("give anyone a role, a group or access to an account"));
        }
        Ok(())
    }
}

/// Refuses a backup or an export, which contains the keys for all secrets. `root` is the default tailnet's state.
pub fn check_download(root: &State, caller: &Caller) -> Result<(), Refused> {
    let credential = caller.operator.as_ref().map_or(caller.credential.as_ref(), |it| it.credential.as_ref());
    if deadline(root, &Issuance::by_credential(root, credential).0).is_some() {
        return Err(refusal("download the server's keys"));
    }
    Ok(())
}

fn unless(is_allowed: bool, action: &'static str) -> Option<&'static str> {
    (!is_allowed).then_some(action)
}

/// Describes a command that gives access which the records of users and nodes don't show.
///
/// There is no wildcard arm, so a new command does not compile until it is classified.
#[allow(clippy::too_many_lines, reason = "one line for each command")]
fn refused_command(txn: &Transaction, command: &Command, deadline: Time) -> Option<&'static str> {
    match command {
        Command::People(edit) | Command::Salted { edit, .. } => refused_for_people(edit),
        Command::PutPolicy { text, .. } => {
            unless(txn.before().policy().is_some_and(|old| old.text == *text), "change the policy")
        }
        Command::RenameUser { .. } | Command::RebindName(_) => Some("rename a user or rebind a name"),
        Command::EditSettings { .. } => Some("change settings"),
        Command::EditDns { edit } => unless(
            matches!(edit, DnsEdit::AddRecord(_) | DnsEdit::RemoveRecords { .. } | DnsEdit::RemoveNameservers { .. }),
            "add a name server or change the domain",
        ),
        Command::PutWireguardPeers { .. } => Some("add a WireGuard peer"),
        Command::SetNodeAddresses { .. } => Some("change a node's addresses"),
        Command::EditPostureAttributes { .. } => {
            let is_harmless = |id: NodeId| txn.node(id).is_none_or(|node| is_temporary(node, deadline));
            unless(txn.written_keys::<PostureAttributeTable>().all(is_harmless), "change posture attributes")
        }
        Command::DecideSshCheck { approve, .. } => approve.then_some("approve an SSH check"),
        Command::EditServices { edit } => {
            unless(keeps_service_access(txn, edit), "change a service's name, tags or hosts")
        }
        Command::EditLock { edit } => unless(matches!(edit, LockEdit::RevokeInit), "enable tailnet lock"),
        Command::EditFunnel { edit } => unless(matches!(edit, FunnelEdit::Disable), "enable Funnel"),
        Command::FunnelDomain(_) => Some("change a Funnel domain"),
        Command::App(edit) => unless(
            matches!(edit, AppEdit::Delete(_) | AppEdit::CreateToken(_) | AppEdit::RevokeToken(_)),
            "publish or change an application",
        ),
        Command::Share(edit) => {
            unless(matches!(edit, ShareEdit::Revoke { .. } | ShareEdit::Leave { .. }), "share a node")
        }
        Command::Trash(edit) => {
            unless(matches!(edit, TrashEdit::Purge(_) | TrashEdit::Empty | TrashEdit::SetLimits(_)), "undo a deletion")
        }
        Command::AdvanceInvitation { step, .. } => {
            matches!(step, InvitationStep::Issue { .. }).then_some("invite a replica")
        }
        Command::Import { .. } => Some("import data"),
        Command::Tailnet(edit) => unless(
            matches!(
                edit,
                TailnetEdit::Create(_)
                    | TailnetEdit::Delete { .. }
                    | TailnetEdit::Update { is_suspended: None | Some(true), .. }
            ),
            "import or resume a tailnet",
        ),
        // These give no access, create a credential that inherits the deadline, or change only users and nodes.
        Command::Bootstrap { .. }
        | Command::WrapDataKey { .. }
        | Command::ReplicaUp(_)
        | Command::ReplicaRemoved(_)
        | Command::AssignReplicaId(_)
        | Command::CreateUser { .. }
        | Command::DeleteUser { .. }
        | Command::DeleteUserWithNodes { .. }
        | Command::PutProviderUser(_)
        | Command::SetUserAccess { .. }
        | Command::SetUserDisabled { .. }
        | Command::CreatePreAuthKey { .. }
        | Command::ExpirePreAuthKey { .. }
        | Command::RevokePreAuthKey { .. }
        | Command::DeletePreAuthKey { .. }
        | Command::CreateApiKey { .. }
        | Command::ExpireApiKey { .. }
        | Command::DeleteApiKey { .. }
        | Command::StartConsoleSession { .. }
        | Command::EndConsoleSession { .. }
        | Command::CreateOauthClient { .. }
        | Command::DeleteOauthClient { .. }
        | Command::UpdateOauthClient { .. }
        | Command::EditFederatedIdentity { .. }
        | Command::PutIdTokenKey { .. }
        | Command::UseApiKeys(_)
        | Command::Note(_)
        | Command::RegisterWithKey { .. }
        | Command::StartLogin(_)
        | Command::StartBoundedLogin { .. }
        | Command::ApproveLogin { .. }
        | Command::DecideLogin { .. }
        | Command::Logout { .. }
        | Command::ShortenExpiry { .. }
        | Command::SetNodeExpiry { .. }
        | Command::EnableNodeExpiry { .. }
        | Command::ResetNodeName { .. }
        | Command::SetNodeApproval { .. }
        | Command::RejectNode { .. }
        | Command::SetNodeOwner { .. }
        | Command::RenameNode { .. }
        | Command::SetTags { .. }
        | Command::RecordClientUpdate { .. }
        | Command::SetApprovedRoutes { .. }
        | Command::DecideRoutes { .. }
        | Command::ApproveRoutes { .. }
        | Command::DeleteNode { .. }
        | Command::ReserveAddresses { .. }
        | Command::ReleaseAddresses { .. }
        | Command::BackfillIps { .. }
        | Command::StartSshCheck(_)
        | Command::Report(_)
        | Command::CloseSessionsOf { .. }
        | Command::SetStanding { .. }
        | Command::Probed(_)
        | Command::AdoptKey { .. }
        | Command::AdvanceCertificate { .. }
        | Command::PutAcmeChallenge { .. }
        | Command::ReportFileSettings { .. }
        | Command::EditClientAccess { .. }
        | Command::EditLogStream { .. }
        | Command::EditWebhooks { .. }
        | Command::RecordEvents { .. }
        | Command::Tick
        | Command::Restoration(_)
        | Command::Joining(_)
        | Command::Usage(_)
        | Command::Outbox(_)
        | Command::TakeOver(_)
        | Command::Wake(_)
        | Command::Upgrade(_)
        | Command::Absence(_)
        | Command::SetAllowLists(_)
        | Command::DelayWebhook { .. }
        | Command::NodeNote { .. }
        | Command::RememberResponse { .. }
        | Command::CorrectClock { .. }
        | Command::SetWithdrawal { .. }
        | Command::ReportConditions { .. }
        | Command::FlagDuplicate { .. }
        | Command::RecordLoginUrl { .. }
        | Command::PermitTakeover { .. }
        | Command::ReportProviders(_)
        | Command::RecordPublicAddresses(_)
        | Command::MoveLogin { .. } => None,
    }
}

fn refused_for_people(edit: &PeopleEdit) -> Option<&'static str> {
    match edit {
        PeopleEdit::Invite(edit) => {
            unless(matches!(edit, InviteEdit::Revoke(_) | InviteEdit::Email(_)), "invite anyone or reset an account")
        }
        PeopleEdit::Account(edit) => unless(
            matches!(**edit, AccountEdit::Create { .. } | AccountEdit::SignIn { .. }),
            "change how anyone signs in",
        ),
        PeopleEdit::Access(edit) => unless(
            matches!(edit, AccessEdit::Request { .. } | AccessEdit::Close { .. } | AccessEdit::SetEndDate { .. }),
            "grant temporary access",
        ),
        PeopleEdit::Directory(edit) => unless(
            matches!(edit, DirectoryEdit::Disconnect(_) | DirectoryEdit::Provision { .. }),
            "connect a directory",
        ),
        PeopleEdit::Merge { .. } | PeopleEdit::MoveProvider(_) | PeopleEdit::Rename { .. } => {
            Some("merge, move or rename users")
        }
        PeopleEdit::RequireApproval(is_required) => unless(*is_required, "change settings"),
        PeopleEdit::Adopt(adoption) => {
            AssetId::credential(&adoption.credential).filter(AssetId::is_destination).map(|_| "adopt a destination")
        }
        PeopleEdit::CountAttempt(_)
        | PeopleEdit::Offboard(_)
        | PeopleEdit::RevokeChain(_)
        | PeopleEdit::AssignRole { .. }
        | PeopleEdit::SetGuest { .. } => None,
    }
}

/// Returns true if an edit approves no host, and keeps the name and tags that the policy refers to.
fn keeps_service_access(txn: &Transaction, edit: &ServiceEdit) -> bool {
    match edit {
        ServiceEdit::Put { name, rename_to, spec, .. } => {
            rename_to.as_ref().is_none_or(|new| new == name)
                && txn.record_before::<Services>(name).is_none_or(|old| old.spec.tags == spec.tags)
        }
        ServiceEdit::DecideHost { decision, .. } => *decision == HostDecision::Reject,
        other => matches!(other, ServiceEdit::Delete { .. } | ServiceEdit::Rebalance { .. }),
    }
}

fn expires_by(node: &Node, time: Time) -> bool {
    node.expiry.is_some_and(|expiry| expiry <= time)
}

/// Returns true if a node's access stops at the deadline. A personal node's user can renew it.
fn is_temporary(node: &Node, deadline: Time) -> bool {
    matches!(node.owner, Owner::Tags(_)) && expires_by(node, deadline)
}

/// Returns true if a node has another machine or owner, or has been approved.
fn is_newly_admitted(old: &Node, new: &Node) -> bool {
    old.machine_key != new.machine_key || old.owner != new.owner || old.awaits_approval && !new.awaits_approval
}

fn has_more_access(old: &Node, new: &Node) -> bool {
    is_newly_admitted(old, new)
        || !new.approved_routes.is_subset(&old.approved_routes)
        || !old.rejected_routes.is_subset(&new.rejected_routes)
}

/// Returns true if a node has gained access that lasts beyond the deadline.
fn node_gains_access(txn: &Transaction, id: NodeId, deadline: Time) -> bool {
    let Some(new) = txn.node(id).filter(|node| !is_temporary(node, deadline)) else { return false };
    txn.record_before::<Nodes>(&id).is_none_or(|old| {
        has_more_access(&old, new) || old.expiry.is_some_and(|expiry| !expires_by(new, expiry.max(deadline)))
    })
}

/// Returns true if a user has gained a role, a group, time or a way to sign in.
fn user_gains_access(txn: &Transaction, id: UserId) -> bool {
    let Some(new) = txn.user(id) else { return false };
    let Some(old) = txn.record_before::<Users>(&id) else {
        // A member without an address or a provider cannot sign in.
        return new.access.role > Role::Member
            || !new.provider_id.is_empty()
            || [&new.name, &new.email].iter().any(|label| label.contains('@'))
            || directory::user(txn, id).is_some();
    };
    if old.access.role < new.access.role {
        return true;
    }
    // A deactivation must get through, whatever else it changes.
    if new.is_disabled() {
        return false;
    }
    let (before, after) = (txn.record_before::<People>(&id).unwrap_or_default(), person(txn, id));
    let assigned_role = |person: &Person| person.roles.map(|roles| roles.assigned);
    let identity = |record: &DirectoryUser| {
        [&record.domain, &record.external_id, &record.name, &record.content.profile.email].map(String::clone)
    };
    let old_identity = txn.record_before::<DirectoryUsers>(&id).map(|record| identity(&record));
    old.is_disabled()
        || new.access.groups.difference(&old.access.groups).next().is_some()
        || before.is_guest && !after.is_guest
        || old.provider_id != new.provider_id
        || [&new.name, &new.email].iter().any(|label| label.contains('@') && !old.has_label(label))
        || directory::user(txn, id).is_some_and(|record| Some(identity(record)) != old_identity)
        || assigned_role(&before) < assigned_role(&after)
        || before.end.is_some_and(|end| after.end.is_none_or(|new_end| end < new_end))
}
