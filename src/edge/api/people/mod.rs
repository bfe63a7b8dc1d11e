//! Built-in accounts, invitations, access requests and offboarding.

pub mod access;
pub(crate) mod account;
pub mod emails;
pub mod invites;
pub mod lifecycle;
pub(crate) mod logins;
pub mod orphans;
pub(crate) mod reachable;
mod session;
pub(crate) mod sign_in;
