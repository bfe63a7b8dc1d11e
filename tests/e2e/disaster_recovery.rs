//! One command restores a cluster, from a file or from S3.
