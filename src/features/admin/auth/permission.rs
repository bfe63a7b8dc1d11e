//! The permission table: what each role and each OAuth scope allows.
//!
//! Every operation requires one of these permissions. An API key or console session has a role, callers on the Unix
//! socket are admins, and an OAuth token has scopes. An [outage session](super::outage) has the auditor role, so that
//! role must never be able to write or take a backup.

use quorumscale_state::{Role, Scope};

/// The role has the permission for all resources.
const ALL: Option<Extent> = Some(Extent::All);
/// The role has the permission only for the user's own resources.
const OWN: Option<Extent> = Some(Extent::Own);
/// The role does not have the permission.
const NO: Option<Extent> = None;

macro_rules! permissions {
    ($($name:ident $admin:ident $network_admin:ident $auditor:ident $member:ident $scope:expr, $action:literal;)*) => {
        /// Permission to call a group of operations.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Permission {
            $(#[doc = $action] $name,)*
        }

        impl Permission {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns the resources for which a role has this permission, if any.
            pub fn extent(self, role: Role) -> Option<Extent> {
                match (self, role) {$(
                    (Self::$name, Role::Admin) => $admin,
                    (Self::$name, Role::NetworkAdmin) => $network_admin,
                    (Self::$name, Role::Auditor) => $auditor,
                    (Self::$name, Role::Member) => $member,
                )*}
            }

            /// Returns the narrowest OAuth scope that has this permission, if there is one.
            pub fn scope(self) -> Option<&'static str> {
                match self {
                    $(Self::$name => $scope,)*
                }
            }

            /// Returns a verb phrase that follows "cannot" in error messages.
            pub fn action(self) -> &'static str {
                match self {
                    $(Self::$name => $action,)*
                }
            }
        }
    };
}

permissions! {
    //                         network
    // permission       admin  admin    auditor  member  OAuth scope                     allows the caller to
    OwnSession          ALL    ALL      ALL      OWN     None,                           "view or end the current console session";
    ReadNodes           ALL    ALL      ALL      OWN     Some("devices:core:read"),      "view nodes";
    EditNodes           ALL    NO       NO       OWN     Some("devices:core"),           "rename, expire or delete nodes";
    ManageNodes         ALL    NO       NO       NO      Some("devices:core"),           "approve or tag nodes, or disable key expiry";
    ChangeOwners        ALL    NO       NO       NO      None,                           "assign nodes to users";
    UpdateClients       ALL    NO       NO       NO      Some("devices:core"),           "update Tailscale clients";
    RegisterNodes       ALL    NO       NO       OWN     None,                           "view or register pending logins";
    ReadUsers           ALL    ALL      ALL      OWN     Some("users:read"),             "view users";
    ManageUsers         ALL    NO       NO       NO      Some("users"),                  "change roles, or disable, enable or delete users";
    ReadAuthKeys        ALL    ALL      ALL      OWN     Some("auth_keys:read"),         "view auth keys";
    ManageAuthKeys      ALL    NO       NO       OWN     Some("auth_keys"),              "create or revoke auth keys";
    ReadOauthClients    ALL    ALL      ALL      NO      Some("oauth_keys:read"),        "view OAuth clients";
    ManageOauthClients  ALL    NO       NO       NO      Some("oauth_keys"),             "create, update or delete OAuth clients";
    ReadFederation      ALL    ALL      ALL      NO      Some("federated_keys:read"),    "view federated identities";
    ManageFederation    ALL    NO       NO       NO      Some("federated_keys"),         "create, update or delete federated identities";
    ReadLock            ALL    ALL      ALL      NO      Some("devices:core:read"),      "view tailnet lock's trusted keys";
    AllowLockInit       ALL    NO       NO       NO      None,                           "allow a node to enable tailnet lock";
    ReadPolicy          ALL    ALL      ALL      NO      Some("policy_file:read"),       "view or test the policy";
    ManagePolicy        ALL    ALL      NO       NO      Some("policy_file"),            "change the policy";
    ReadRoutes          ALL    ALL      ALL      NO      Some("devices:routes:read"),    "view routes";
    ManageRoutes        ALL    ALL      NO       NO      Some("devices:routes"),         "approve routes";
    ReadAttributes      ALL    ALL      ALL      NO      Some("devices:posture_attributes:read"), "view posture attributes";
    ManageAttributes    ALL    NO       NO       NO      Some("devices:posture_attributes"), "change posture attributes";
    ReadServices        ALL    ALL      ALL      NO      Some("services:read"),          "view services and their hosts";
    ManageServices      ALL    ALL      NO       NO      Some("services"),               "change services, or approve their hosts";
    ReadFunnel          ALL    ALL      ALL      NO      None,                           "view Funnel's status and its public nodes";
    ManageFunnel        ALL    NO       NO       NO      None,                           "enable or disable Funnel";
    ReadApps            ALL    ALL      ALL      NO      None,                           "view applications, their users and their tokens";
    ManageApps          ALL    NO       NO       NO      None,                           "publish or change applications, or manage guests or other users' tokens";
    ReadDns             ALL    ALL      ALL      NO      Some("dns:read"),               "view name servers, search domains or MagicDNS";
    ManageDns           ALL    ALL      NO       NO      Some("dns"),                    "change name servers, search domains or MagicDNS";
    ManageNetwork       ALL    ALL      NO       NO      None,                           "change DNS, addresses or their settings";
    ReadSettings        ALL    ALL      ALL      NO      Some("feature_settings:read"),  "view settings";
    ManageSettings      ALL    NO       NO       NO      Some("feature_settings"),       "change feature settings, such as device approval or key expiry";
    ReadAuditLog        ALL    ALL      ALL      NO      Some("logs:configuration:read"), "view the audit log in Tailscale's format";
    ReadRecording       ALL    ALL      ALL      NO      None,                           "view session recorders and their failures";
    ReadLogStream       ALL    ALL      ALL      NO      Some("log_streaming:read"),     "view the log stream";
    ManageLogStream     ALL    NO       NO       NO      Some("log_streaming"),          "change the log stream";
    ReadWebhooks        ALL    ALL      ALL      NO      Some("webhooks:read"),          "view webhooks and their deliveries";
    ManageWebhooks      ALL    NO       NO       NO      Some("webhooks"),               "create, change, test or delete webhooks";
    ReadTailnet         ALL    ALL      ALL      NO      None,                           "view the cluster, the audit log or the rest of the tailnet";
    OwnAccount          OWN    OWN      OWN      OWN     None,                           "manage their own account, or request access";
    InviteUsers         ALL    NO       NO       NO      None,                           "view or create invitations, or reset accounts";
    ManageAccess        ALL    NO       NO       NO      None,                           "decide access requests, merge or offboard users, or connect SCIM";
    ManageTrash         ALL    NO       NO       NO      None,                           "restore or purge deleted nodes, users or services";
    ReadShares          ALL    ALL      ALL      NO      Some("device_invites:read"),    "view shared nodes";
    ManageShares        ALL    NO       NO       NO      Some("device_invites"),         "share nodes, or accept or end shares";
    ReadTailnets        ALL    ALL      ALL      NO      Some("tailnets:read"),          "list the cluster's tailnets";
    ManageTailnets      ALL    NO       NO       NO      Some("tailnets"),               "create tailnets";
    DeleteOwnTailnet    ALL    NO       NO       NO      Some("all"),                    "delete this tailnet, unless it is the default";
    PlayRecordings      ALL    NO       NO       NO      None,                           "list or play SSH session recordings";
    TakeBackups         ALL    NO       NO       NO      None,                           "take backups, which contain the server's keys";
    Administer          ALL    NO       NO       NO      None,                           "create or rename users, or manage API keys, logins, the cluster or other settings";
}

/// The resources that a permission covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    All,
    /// Only the caller's own resources.
    Own,
}

impl Permission {
    /// Returns the lowest role that has this permission for all resources.
    pub fn least_role(self) -> Role {
        Role::ALL.into_iter().filter(|role| self.extent(*role) == ALL).min().unwrap_or(Role::Admin)
    }

    /// Returns true if an OAuth scope has this permission.
    pub fn is_in_scope(self, scope: &Scope) -> bool {
        self.scope().is_some_and(|needed| scope.gives(needed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manual_has_the_table() {
        let manual =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/concepts/security.md"))
                .unwrap();
        let row = |permission: &Permission| {
            let cells = Role::ALL.map(|role| match permission.extent(role) {
                Some(Extent::All) => "yes",
                Some(Extent::Own) => "own",
                None => "-",
            });
            let scope = permission.scope().map_or("-".into(), |scope| format!("`{scope}`"));
            let (first, rest) = permission.action().split_at(1);
            format!("| {}{rest} | {} | {scope} |\n", first.to_uppercase(), cells.join(" | "))
        };
        let table: String = Permission::ALL.iter().map(row).collect();
        assert!(manual.contains(&table), "docs/concepts/security.md should have these rows:\n{table}");
    }
}
