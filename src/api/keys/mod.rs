//! API keys and auth keys.

pub mod apikeys;
pub mod preauthkeys;
pub mod secret;
