//! Tailnet-wide settings are stored in the cluster, and apply without a restart.
