//! A cluster is stable and fast when its replicas are far apart.
