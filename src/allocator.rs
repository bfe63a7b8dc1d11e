//! The memory allocator of the Rust code. RocksDB and the other C and C++ libraries keep the
//! system's allocator: replacing it for them too would crash libraries that are preloaded into the
//! process, as libfaketime is in tests.
#![allow(unsafe_code)]

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// [`MiMalloc`] asks for an alignment each time, which takes a slower path: up to three times as long, by the size.
struct Allocator;

// SAFETY: every block of mimalloc is aligned for a pointer, and `mi_free` takes blocks of all its functions.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.align() <= align_of::<*mut u8>() {
            // SAFETY: `mi_malloc` has no preconditions.
            return unsafe { libmimalloc_sys::mi_malloc(layout.size()) }.cast();
        }
        // SAFETY: the caller's promises are the same.
        unsafe { MiMalloc.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's promises are the same.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller's promises are the same.
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller's promises are the same.
        unsafe { MiMalloc.realloc(block, layout, size) }
    }
}

/// Returns free memory to the system at once. Without this call, most of it is returned a second
/// after it was freed.
pub fn give_back() {
    // SAFETY: `mi_collect` has no preconditions, and only touches memory that is not allocated.
    unsafe { libmimalloc_sys::mi_collect(true) };
}
