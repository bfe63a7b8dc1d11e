//! Prometheus metrics and the debug pages, with the allocator and process statistics behind them.

pub mod allocator;
pub mod debug;
pub mod gauges;
mod help;
mod key_expiry;
pub mod metrics;
pub mod node_metrics;
pub mod process;
