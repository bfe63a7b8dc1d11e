//! Replicas and stock clients in network namespaces on a bridge.
