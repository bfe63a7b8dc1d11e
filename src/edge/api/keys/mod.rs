//! API keys and auth keys.

pub mod apikeys;
pub mod id_tokens;
pub mod preauthkeys;
pub mod search;
