//! The console and the CLI report an outage truthfully.
