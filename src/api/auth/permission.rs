//! The permission table: what each role and each OAuth scope allows.
//!
//! An [outage session](super::outage) has the auditor role, so that role must never be able to write or take a backup.

use quorumscale_state::{Role, Scope};

/// The roles that have a permission.
#[derive(Clone, Copy)]
enum Roles {
    Admin,
    /// Admins and network admins.
    NetworkAdmin,
    /// Every role but member.
    Auditor,
    /// Admins, and members for their own resources.
    AdminOrOwner,
    /// Every role but member, and members for their own resources.
    AuditorOrOwner,
}

/// A row of the table.
struct Row {
    roles: Roles,
    scope: Option<&'static str>,
    action: &'static str,
}

macro_rules! permissions {
    ($($name:ident $roles:ident $scope:expr, $action:literal;)*) => {
        /// The right to a group of operations. Each operation names the permission that it needs.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Permission {
            $(#[doc = $action] $name,)*
        }

        impl Permission {
            #[cfg(test)]
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            fn row(self) -> Row {
                match self {
                    $(Self::$name => Row { roles: Roles::$roles, scope: $scope, action: $action },)*
                }
            }
        }
    };
}

permissions! {
    OwnSession          AuditorOrOwner  None,                           "view or end the current console session";
    ReadNodes           AuditorOrOwner  Some("devices:core:read"),      "view nodes";
    EditNodes           AdminOrOwner    Some("devices:core"),           "rename, expire or delete nodes";
    ManageNodes         Admin           Some("devices:core"),           "approve or tag nodes, or disable key expiry";
    RegisterNodes       AdminOrOwner    None,                           "view or register pending logins";
    ReadUsers           AuditorOrOwner  Some("users:read"),             "view users";
    ReadAuthKeys        AuditorOrOwner  Some("auth_keys:read"),         "view auth keys";
    ManageAuthKeys      AdminOrOwner    Some("auth_keys"),              "create or revoke auth keys";
    ReadOauthClients    Auditor         Some("oauth_keys:read"),        "view OAuth clients";
    ManageOauthClients  Admin           Some("oauth_keys"),             "create or delete OAuth clients";
    ReadPolicy          Auditor         Some("policy_file:read"),       "view or test the policy";
    ManagePolicy        NetworkAdmin    Some("policy_file"),            "change the policy";
    ReadRoutes          Auditor         Some("devices:routes:read"),    "view routes";
    ManageRoutes        NetworkAdmin    Some("devices:routes"),         "approve routes";
    ManageNetwork       NetworkAdmin    None,                           "change DNS, addresses or their settings";
    ReadSettings        Auditor         Some("feature_settings:read"),  "view settings";
    ManageSettings      Admin           Some("feature_settings"),       "change settings for nodes, such as approval or key expiry";
    ReadTailnet         Auditor         None,                           "view the cluster, the audit log or the rest of the tailnet";
    TakeBackups         Admin           None,                           "take backups, which contain the server's keys";
    Administer          Admin           None,                           "manage users, API keys, logins, the cluster or other settings";
}

/// The resources that a permission covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    All,
    /// Only those of the user who makes the request.
    Own,
}

impl Permission {
    /// Returns the resources for which a role has this permission, if any.
    pub fn extent(self, role: Role) -> Option<Extent> {
        let has_all = role >= self.least_role();
        let has_own = role == Role::Member && matches!(self.row().roles, Roles::AdminOrOwner | Roles::AuditorOrOwner);
        has_all.then_some(Extent::All).or(has_own.then_some(Extent::Own))
    }

    /// Returns the lowest role that has this permission for all resources.
    pub fn least_role(self) -> Role {
        match self.row().roles {
            Roles::Admin | Roles::AdminOrOwner => Role::Admin,
            Roles::NetworkAdmin => Role::NetworkAdmin,
            Roles::Auditor | Roles::AuditorOrOwner => Role::Auditor,
        }
    }

    /// Returns the narrowest OAuth scope that has this permission, if there is one.
    pub fn scope(self) -> Option<&'static str> {
        self.row().scope
    }

    /// Returns true if an OAuth scope has this permission.
    pub fn is_in_scope(self, scope: &Scope) -> bool {
        self.scope().is_some_and(|needed| scope.gives(needed))
    }

    /// Describes the permission, to follow "cannot".
    pub fn action(self) -> &'static str {
        self.row().action
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manual_has_the_table() {
        let manual =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/concepts/security.md")).unwrap();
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
