//! Detects problems of this replica's machine: its disk and its clock.

pub mod clock_skew;
pub mod disk_latency;
pub mod disk_space;
pub mod machine_watch;
