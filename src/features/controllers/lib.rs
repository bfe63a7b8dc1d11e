//! Background tasks that watch the state, the nodes or the clock, and write the changes that follow.

#![forbid(unsafe_code)]

pub mod delegation_monitor;
pub mod dns_challenges;
pub mod event_recorder;
pub mod leader_tasks;
pub mod orphan_monitor;
pub mod policy_monitor;
pub mod regional_routing;
pub mod route_approver;
pub mod router_prober;
pub mod services;
pub mod sharing;
