/* Injects disk errors. When this library is preloaded into a server, writes and syncs
 * of files under one directory fail with EIO while a control file exists.
 *
 * FAILING_DISK         the directory
 * FAILING_DISK_SWITCH  the control file, whose first character selects the calls that fail:
 *                      s (syncs) or w (writes and syncs). With h, syncs hang until the file changes
 *
 * Each failed call is logged with its path to FAILING_DISK_SWITCH.log. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

/* Returns the first character of the control file, or 0 if no calls should fail. */
static char mode(void) {
    const char *path = getenv("FAILING_DISK_SWITCH");
    char letter = 0;
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0) return 0;
    if (read(fd, &letter, 1) != 1) letter = 0;
    close(fd);
    return letter;
}

static void log_failure(const char *call, const char *path) {
    char name[PATH_MAX], line[PATH_MAX + 32];
    snprintf(name, sizeof name, "%s.log", getenv("FAILING_DISK_SWITCH"));
    int length = snprintf(line, sizeof line, "%s %s\n", call, path);
    int fd = open(name, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0) return;
    if (REAL(write)(fd, line, (size_t)length) != length) abort();
    close(fd);
}

/* Returns 1 and logs the call if it should fail. */
static int should_fail(int fd, const char *call, int is_sync) {
    int saved_errno = errno;
    char letter = mode();
    const char *directory = getenv("FAILING_DISK");
    char link[64], path[PATH_MAX];
    if (!directory || !(letter == 'w' || ((letter == 's' || letter == 'h') && is_sync))) goto pass;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length < 0) goto pass;
    path[length] = 0;
    if (strncmp(path, directory, strlen(directory)) != 0) goto pass;
    if (letter == 'h') {
        while (mode() == 'h') usleep(50000);
        goto pass;
    }
    log_failure(call, path);
    errno = EIO;
    return 1;
pass:
    errno = saved_errno;
    return 0;
}

int fsync(int fd) {
    return should_fail(fd, "fsync", 1) ? -1 : REAL(fsync)(fd);
}

int fdatasync(int fd) {
    return should_fail(fd, "fdatasync", 1) ? -1 : REAL(fdatasync)(fd);
}

ssize_t write(int fd, const void *bytes, size_t length) {
    return should_fail(fd, "write", 0) ? -1 : REAL(write)(fd, bytes, length);
}

ssize_t pwrite(int fd, const void *bytes, size_t length, off_t at) {
    return should_fail(fd, "pwrite", 0) ? -1 : REAL(pwrite)(fd, bytes, length, at);
}

ssize_t pwrite64(int fd, const void *bytes, size_t length, off64_t at) {
    return should_fail(fd, "pwrite64", 0) ? -1 : REAL(pwrite64)(fd, bytes, length, at);
}
