//! Ordered collections whose clones share their unchanged parts.
//!
//! The state has about a hundred types of them. With `imbl`'s, they were a third of this crate's machine code, and each
//! small one reserved a full node in every hosted tailnet.

mod map;
mod node;
mod set;
#[cfg(test)]
mod tests;

pub(crate) use map::OrdMap;
pub(crate) use set::OrdSet;
