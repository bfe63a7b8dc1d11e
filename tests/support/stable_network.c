/* Hides network changes from the process that preloads this library.
 *
 * Chromium aborts its requests with ERR_NETWORK_CHANGED whenever the host gains or loses an address,
 * which happens when a concurrent test connects a network namespace. */
#include <linux/netlink.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int bind(int fd, const struct sockaddr *address, socklen_t length) {
    if (length == sizeof(struct sockaddr_nl) && address->sa_family == AF_NETLINK) {
        struct sockaddr_nl unsubscribed = *(const struct sockaddr_nl *)address;
        unsubscribed.nl_groups = 0;
        return syscall(SYS_bind, fd, &unsubscribed, length);
    }
    return syscall(SYS_bind, fd, address, length);
}
