//! Small building blocks that don't depend on the rest of Quorumscale.

pub mod backoff;
pub mod batcher;
pub mod boxed;
mod built;
pub mod certificate;
pub mod certificate_verifier;
pub mod clock;
pub mod connect;
pub mod duration;
pub mod http_client;
pub mod hujson;
pub mod id_map;
pub mod idle_threads;
pub mod json_size;
pub mod json_writer;
pub mod live;
pub mod opaque;
pub mod optional_calls;
pub mod outbound;
pub mod process;
pub mod processor;
pub mod reason;
pub mod redact;
pub mod request_id;
pub mod secret_file;
pub mod sensitive;
pub mod shell;
pub mod small_map;
pub mod supervisor;
pub mod text_file;
pub mod time;
pub mod timer_coalescing;
pub mod tls;
pub mod udp;
pub mod work;

pub use built::Built;
