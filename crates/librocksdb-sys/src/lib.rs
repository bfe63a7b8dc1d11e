//! The functions of RocksDB's C header `rocksdb/c.h`.
//!
//! `src/bindings.rs` is generated from that header by the build script of rust-rocksdb's `librocksdb-sys`. The header is
//! copyright Facebook, Inc. and the LevelDB Authors, and is used under the Apache-2.0 and BSD-3-Clause licenses. The
//! bindings are in the repository so that a build needs no libclang, and `generate-bindings` updates them.

// Linked for RocksDB, which calls them.
use lz4_sys as _;
use zstd_sys as _;

#[allow(clippy::all, non_camel_case_types, non_snake_case, non_upper_case_globals)]
#[rustfmt::skip]
mod bindings;

pub use bindings::*;

/// The C++ library takes random numbers from this function, which glibc has since 2.36. With one of our own, the program also
/// runs with glibc 2.34, as Red Hat Enterprise Linux 9 and Ubuntu 22.04 have it.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[unsafe(no_mangle)]
extern "C" fn arc4random() -> u32 {
    let mut number = 0_u32;
    loop {
        // SAFETY: the buffer is as long as is said.
        let read = unsafe { libc::getrandom((&raw mut number).cast(), size_of::<u32>(), 0) };
        // Otherwise a signal interrupted it before the system had enough entropy.
        if read == size_of::<u32>() as isize {
            return number;
        }
    }
}
