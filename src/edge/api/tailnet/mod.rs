//! Operations on the tailnet as a whole: settings, DNS, imports and the stream of changes.

pub mod dns;
pub mod events;
pub mod https;
pub mod import;
pub mod settings;
