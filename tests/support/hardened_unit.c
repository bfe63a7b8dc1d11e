// Installs a seccomp filter that kills the server, as systemd does for Headscale's unit:
//
//   SystemCallFilter=@system-service
//   SystemCallFilter=~@privileged
//   SystemCallFilter=~@resources

#define _GNU_SOURCE
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#define KILL(name) BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_##name, 0, 1), BPF_STMT(BPF_RET, SECCOMP_RET_KILL_PROCESS)

static struct sock_filter rules[] = {
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
    // @resources
    KILL(ioprio_set), KILL(mbind), KILL(migrate_pages), KILL(move_pages), KILL(sched_setaffinity), KILL(sched_setattr),
    KILL(sched_setparam), KILL(sched_setscheduler), KILL(set_mempolicy), KILL(setpriority), KILL(setrlimit),
    // @privileged, except for calls that only system tools make
    KILL(fchown),
    KILL(adjtimex), KILL(bpf), KILL(capset), KILL(chroot), KILL(clock_adjtime), KILL(clock_settime), KILL(fchownat),
    KILL(setfsuid), KILL(setgroups), KILL(sethostname), KILL(setresuid), KILL(setreuid), KILL(setuid),
    // Outside of @system-service
    KILL(mincore), KILL(mount), KILL(perf_event_open), KILL(pkey_alloc), KILL(ptrace), KILL(seccomp), KILL(syslog),
    KILL(umount2),
    BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
};

__attribute__((constructor)) static void install(void) {
    struct sock_fprog program = {sizeof rules / sizeof rules[0], rules};
    // Tests start the server through programs such as nsenter.
    if (strcmp(program_invocation_short_name, "quorumscale") != 0) return;
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) abort();
}
