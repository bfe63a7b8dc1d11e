//! The global allocator for Rust code. RocksDB and the other C and C++ libraries keep the system allocator, because
//! overriding it would crash preloaded libraries such as libfaketime, which the tests use.
#![allow(unsafe_code)]

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// Wraps [`MiMalloc`], which always takes mimalloc's aligned allocation path. Depending on the size, that path is up to
/// three times slower.
struct Allocator;

// SAFETY: every mimalloc block is pointer-aligned, and `mi_free` accepts blocks from any mimalloc allocation function.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.align() <= align_of::<*mut u8>() {
            // SAFETY: `mi_malloc` has no preconditions.
            return unsafe { libmimalloc_sys::mi_malloc(layout.size()) }.cast();
        }
        // SAFETY: the caller upholds the `GlobalAlloc` contract.
        unsafe { MiMalloc.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller upholds the `GlobalAlloc` contract.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller upholds the `GlobalAlloc` contract.
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller upholds the `GlobalAlloc` contract.
        unsafe { MiMalloc.realloc(block, layout, size) }
    }
}

/// Returns free memory to the OS immediately. Otherwise, most of it is returned a second after it is freed.
pub fn give_back() {
    // SAFETY: `mi_collect` has no preconditions, and only touches memory that is not allocated.
    unsafe { libmimalloc_sys::mi_collect(true) };
}

/// Returns the memory that startup has freed. An idle replica would keep it, because mimalloc only purges while it
/// allocates.
pub async fn give_back_after_startup() {
    // By then, a healthy cluster has a leader.
    tokio::time::sleep(std::time::Duration::from_secs(10)).await;
    give_back();
}
