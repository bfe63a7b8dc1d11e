//! Clients reach the cluster whichever replica dies, also after they restart.
