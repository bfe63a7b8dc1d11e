//! The values of the filters and sort orders.

/// A query parameter with a fixed set of values.
pub trait Choice: Copy + 'static {
    /// The name of the parameter.
    const PARAMETER: &'static str;
    /// The values, each with its name in the API.
    const ALL: &'static [(&'static str, Self)];
}

/// Declares the values of an optional query parameter.
macro_rules! choices {
    ($($(#[$doc:meta])* $name:ident $parameter:literal { $($variant:ident $text:literal,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum $name {
            $($variant,)*
        }

        impl $name {
            /// The values as the API spells them.
            pub const NAMES: &'static [&'static str] = &[$($text,)*];
        }

        impl Choice for $name {
            const PARAMETER: &'static str = $parameter;
            const ALL: &'static [(&'static str, Self)] = &[$(($text, Self::$variant),)*];
        }
    )*};
}

choices! {
    /// A value of the `status` filter. A node can have several.
    MachineStatus "status" {
        Online "online",
        Offline "offline",
        Expired "expired",
        Expiring "expiring",
        NeedsApproval "needs-approval",
        PendingRoutes "pending-routes",
        LockedOut "locked-out",
    }
    /// A value of the `property` filter.
    MachineProperty "property" {
        ExitNode "exit-node",
        Subnets "subnets",
        Ssh "ssh",
        Funnel "funnel",
        Ephemeral "ephemeral",
        UpdateAvailable "update-available",
        SecurityUpdate "security-update",
        ExpiryDisabled "expiry-disabled",
        Wireguard "wireguard",
    }
    /// A sort order.
    MachineSort "sort" {
        Name "name",
        Id "id",
        Owner "owner",
        Address "address",
        Os "os",
        Version "version",
        LastSeen "last-seen",
        Expiry "expiry",
    }
}
