//! Verifies credentials against the current state, and decides what their holders may do.
//!
//! | Module | Contents |
//! |---|---|
//! | `permission` | the table of what each role and scope allows |
//! | `credentials`, `token` | the formats of keys and OAuth tokens |
//! | `authenticator` | verifies a credential |
//! | `principal`, `myself` | the identity of the caller |
//! | `checks` | the caller's permission checks |
//! | `members` | restricts members to their own resources |
//! | `outage` | read-only sessions created through the Unix socket while there is no quorum |
//! | `key_usage` | records when API keys were last used |

mod authenticator;
mod checks;
mod credentials;
mod key_usage;
pub mod members;
mod myself;
pub mod outage;
mod permission;
mod principal;
pub mod token;

pub use authenticator::{Authenticator, now, unauthorized};
pub use credentials::{CLIENT_PREFIX, ClientSecret, PresentedKey};
pub use myself::Myself;
pub use outage::OutageSessions;
pub use permission::Permission;
pub use principal::Principal;
