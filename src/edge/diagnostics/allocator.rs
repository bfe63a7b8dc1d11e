//! The global allocator for Rust code. RocksDB and the other C and C++ libraries keep the system allocator, because
//! overriding it would crash preloaded libraries such as libfaketime, which the tests use.
#![allow(unsafe_code)]

use mimalloc::MiMalloc;
use quorumscale_util::boxed;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Returns free memory to the OS immediately. Otherwise, most of it is returned four seconds after it is freed.
pub fn give_back() {
    // SAFETY: `mi_collect` has no preconditions, and only touches memory that is not allocated.
    unsafe { libmimalloc_sys::mi_collect(true) };
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        unsafe extern "C" {
            safe fn malloc_trim(pad: usize) -> i32;
        }
        malloc_trim(0);
    }
}

/// Returns freed memory to the operating system, sooner than the allocators would. Never returns.
pub async fn give_back_regularly() {
    tokio::join!(give_back_after_long_work(), give_back_periodically());
}

/// mimalloc waits for four seconds (`purge_delay` times `arena_purge_mult`), however much has been freed. Several large
/// computations fit into that time, and their memory would add up.
pub(crate) async fn give_back_after_long_work() {
    loop {
        quorumscale_util::work::long_work_ended().await;
        // SAFETY: as in `give_back`. Trimming the system allocator too would make RocksDB wait.
        let _ = boxed::spawn_blocking(|| unsafe { libmimalloc_sys::mi_collect(true) }).await;
    }
}

/// An idle replica would keep its freed memory, because allocators only purge while they allocate.
async fn give_back_periodically() {
    // By then, a healthy cluster has a leader.
    tokio::time::sleep(Duration::from_secs(10)).await;
    quorumscale_util::idle_threads::set_cleanup(|| {
        // SAFETY: as in `give_back`. Only a heap's own thread can release the pages that other threads have emptied.
        unsafe { libmimalloc_sys::mi_collect(false) }
    });
    loop {
        quorumscale_util::idle_threads::request_cleanup().await;
        let _ = boxed::spawn_blocking(give_back).await;
        tokio::time::sleep(Duration::from_secs(30)).await;
    }
}
