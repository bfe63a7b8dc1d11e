//! Limits the effect that `tailscaled` can have on the replica and its host.

#![allow(unsafe_code)]

use quorumscale_util::optional_calls::OptionalCall;
use rustix::process::{Pid, Signal, geteuid, getpid, getppid, nice, set_parent_process_death_signal};
use std::ffi::CStr;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::ptr::null;

/// Gives Raft and the control plane about three times the CPU share of the threads that encrypt Funnel traffic.
const NICENESS: i32 = 5;

/// Makes the child run with a lower priority and fewer privileges, and die with the thread that spawns it.
pub fn confine(command: &mut Command) {
    let parent = getpid();
    let (may_yield, may_mount) = (OptionalCall::Setpriority.is_safe(), OptionalCall::Mount.is_safe());
    let restrict = move || {
        if may_yield {
            let _ = nice(NICENESS);
        }
        clear_ambient_capabilities();
        if may_mount && geteuid().is_root() {
            make_etc_read_only();
        }
        die_with(parent)
    };
    // SAFETY: the closure only makes system calls. It neither allocates nor takes locks, so it is safe to run between
    // `fork` and `exec`.
    unsafe { command.pre_exec(restrict) };
}

/// Withholds the capabilities that systemd grants the replica. This only fails on kernels that lack the feature.
fn clear_ambient_capabilities() {
    const UNUSED: libc::c_ulong = 0;
    // SAFETY: all arguments are integers.
    unsafe {
        libc::prctl(libc::PR_CAP_AMBIENT, libc::PR_CAP_AMBIENT_CLEAR_ALL as libc::c_ulong, UNUSED, UNUSED, UNUSED)
    };
}

/// Mounts `/etc` read-only for this process. At startup, every `tailscaled` restores `/etc/resolv.conf`, which would undo
/// the DNS settings of a Tailscale client on the same host. This fails in most containers, which have their own `/etc`.
fn make_etc_read_only() {
    // SAFETY: the path is a valid C string, and these flags need neither a file system type nor data.
    let mount = |path: &CStr, flags| unsafe { libc::mount(path.as_ptr(), path.as_ptr(), null(), flags, null()) == 0 };
    // SAFETY: the argument is an integer.
    let has_own_mounts = unsafe { libc::unshare(libc::CLONE_NEWNS) == 0 };
    // Without the first two steps, the others would affect the host.
    if has_own_mounts && mount(c"/", libc::MS_REC | libc::MS_SLAVE) && mount(c"/etc", libc::MS_REC | libc::MS_BIND) {
        mount(c"/etc", libc::MS_REMOUNT | libc::MS_BIND | libc::MS_RDONLY);
    }
}

fn die_with(parent: Pid) -> io::Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    // The replica may have died before the previous call.
    if getppid() == Some(parent) { Ok(()) } else { Err(rustix::io::Errno::SRCH.into()) }
}
