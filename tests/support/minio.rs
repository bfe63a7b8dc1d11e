//! A real MinIO server.
