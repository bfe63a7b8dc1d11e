//! Re-exports the histogram types that openraft uses from `base2histogram` 0.1.
//!
//! Versions 0.2.0 to 0.2.4 build lookup tables for all 16 precisions on first use, which takes 24 MiB. Version 0.1
//! builds only the one that is needed. Remove this crate once a later version does the same.

pub use previous::{AsciiChart, Histogram, PercentileStats};
