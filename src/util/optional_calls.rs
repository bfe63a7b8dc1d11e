//! System calls that the server can do without, and that a hardened service may be forbidden to make.
//!
//! By default, systemd's `SystemCallFilter` kills the whole process, and the signal cannot be handled. The only way to
//! learn what a filter does is to make the call, so a child process makes it first.

use std::sync::LazyLock;

/// An optional call that is not in systemd's `@system-service`, or that `~@privileged` or `~@resources` removes from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionalCall {
    /// SQLite makes this call if it runs as root.
    Fchown,
    Mount,
    SchedSetscheduler,
    /// `nice` makes this call too.
    Setpriority,
}

static FATAL: LazyLock<Vec<OptionalCall>> = LazyLock::new(find_fatal);

impl OptionalCall {
    /// Returns true if the process survives the call, which may still fail.
    pub fn is_safe(self) -> bool {
        !FATAL.contains(&self)
    }

    /// Returns the calls to skip. Use this early, because forking takes longer once the process is large.
    pub fn fatal() -> &'static [Self] {
        &FATAL
    }
}

#[cfg(not(target_os = "linux"))]
fn find_fatal() -> Vec<OptionalCall> {
    Vec::new()
}

#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "rustix can neither fork nor make a call by its number")]
fn find_fatal() -> Vec<OptionalCall> {
    use rustix::process::{DumpableBehavior, Pid, WaitOptions, set_dumpable_behavior, waitpid};

    const CALLS: [(OptionalCall, libc::c_long); 4] = [
        (OptionalCall::Fchown, libc::SYS_fchown),
        (OptionalCall::Mount, libc::SYS_mount),
        (OptionalCall::SchedSetscheduler, libc::SYS_sched_setscheduler),
        (OptionalCall::Setpriority, libc::SYS_setpriority),
    ];
    /// Each of the calls rejects this argument, so they have no effect.
    const INVALID: libc::c_long = -1;

    let survives = |number| {
        // SAFETY: the child only makes system calls. It neither allocates nor takes locks.
        let child = unsafe { libc::fork() };
        if child == 0 {
            // A core dump would contain the parent's secrets.
            _ = set_dumpable_behavior(DumpableBehavior::NotDumpable);
            // SAFETY: the kernel validates the arguments, and `_exit` runs none of the parent's destructors.
            unsafe {
                libc::syscall(number, INVALID, INVALID, INVALID, INVALID, INVALID);
                libc::_exit(0)
            }
        }
        let Some(child) = Pid::from_raw(child.max(0)) else { return false };
        let status = rustix::io::retry_on_intr(|| waitpid(Some(child), WaitOptions::empty()));
        matches!(status, Ok(Some((_, status))) if status.exited())
    };
    // SAFETY: this operation has no arguments.
    let has_filter = unsafe { libc::prctl(libc::PR_GET_SECCOMP) } != 0;
    CALLS.into_iter().filter(|(_, number)| has_filter && !survives(*number)).map(|(call, _)| call).collect()
}
