//! Delay and packet loss between replicas.
