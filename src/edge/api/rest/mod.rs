//! The building blocks of every operation: its declaration, request extractors, responses and errors.

pub mod body;
pub mod bounds;
pub mod entry;
pub mod json;
pub mod operation;
pub mod problem;
pub mod query;
pub mod render;
pub mod request;
pub mod retry;
pub mod revision;
pub mod schema;
pub mod shared;
