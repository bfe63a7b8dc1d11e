//! The permission of policy operations that only read.

pub struct Access;

impl Access {
    #[allow(non_upper_case_globals)]
    pub const Read: super::auth::Permission = super::auth::Permission::ReadPolicy;
}
