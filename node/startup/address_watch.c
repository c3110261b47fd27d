/* See address_watch.h. The thread sleeps until the kernel reports a change of a link, an address or
 * a route. It calls host_find(), and so asks the name service, only in the minute after a change or
 * the node's start, in which names follow addresses. */
#include "startup/address_watch.h"

#include <linux/rtnetlink.h>
#include <netdb.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum { CHECK_MS = 2000, CHECKS_AFTER_CHANGE = 30 };
/* A link that goes down and up again changes the choice for a moment. */
enum { CHECKS_TO_AGREE = 3 };

static int subscribe_to_changes(void)
{
    const struct sockaddr_nl groups = {.nl_family = AF_NETLINK,
                                       .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR |
                                                    RTMGRP_IPV4_ROUTE | RTMGRP_IPV4_RULE |
                                                    RTMGRP_IPV6_IFADDR | RTMGRP_IPV6_ROUTE};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd >= 0 && bind(fd, (const void *)&groups, sizeof groups) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

/* Discards the kernel's reports, and returns true if there was one. ENOBUFS stands for lost ones.
 */
static bool has_changed(int changes_fd)
{
    char byte;
    bool changed = changes_fd < 0;
    while (changes_fd >= 0 && (recv(changes_fd, &byte, 1, 0) >= 0 || errno == ENOBUFS))
        changed = true;
    return changed;
}

/* The name in --host or --advertise may resolve to another machine. */
static bool can_bind(const char *address)
{
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST}, *found;
    if (getaddrinfo(address, NULL, &hints, &found) != 0)
        return false;
    int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_bound = fd >= 0 && bind(fd, found->ai_addr, found->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(found);
    return is_bound;
}

/* Returns false if the thread must end. With `is_idle`, waits for a change instead of a time. */
static bool wait_for_check(const struct host_watch *watch, bool is_idle)
{
    struct pollfd fds[] = {{.fd = watch->stop_fd, .events = POLLIN},
                           {.fd = watch->changes_fd, .events = POLLIN}};
    poll(fds, is_idle ? 2 : 1, is_idle ? -1 : CHECK_MS);
    return fds[0].revents == 0;
}

static void *watch_run(void *arg)
{
    struct host_watch *watch = arg;
    char candidate[HOST_SIZE_MAX] = "";
    unsigned checks_left = CHECKS_AFTER_CHANGE, agreed = 0;
    while (agreed < CHECKS_TO_AGREE && wait_for_check(watch, checks_left == 0 && agreed == 0)) {
        struct host_found found;
        char error[400];
        if (has_changed(watch->changes_fd))
            checks_left = CHECKS_AFTER_CHANGE;
        else if (checks_left > 0)
            checks_left--;
        if (host_find(watch->config, watch->more, &found, error, sizeof error) != 0 ||
            strcmp(found.advertised, watch->address) == 0 || !can_bind(found.advertised)) {
            agreed = 0;
            continue;
        }
        agreed = strcmp(found.advertised, candidate) == 0 ? agreed + 1 : 1;
        memcpy(candidate, found.advertised, sizeof candidate);
    }
    watch->has_found = agreed == CHECKS_TO_AGREE;
    if (watch->has_found)
        watch->on_found(watch->arg, candidate);
    return NULL;
}

static void close_descriptors(struct host_watch *watch)
{
    if (watch->changes_fd >= 0)
        close(watch->changes_fd);
    close(watch->stop_fd);
    watch->stop_fd = -1;
}

int host_watch_start(struct host_watch *watch)
{
    watch->has_found = false;
    watch->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (watch->stop_fd < 0)
        return -errno;
    watch->changes_fd = subscribe_to_changes();
    int status = -pthread_create(&watch->thread, NULL, watch_run, watch);
    if (status < 0)
        close_descriptors(watch);
    return status;
}

bool host_watch_stop(struct host_watch *watch)
{
    if (watch->stop_fd < 0)
        return false;
    eventfd_write(watch->stop_fd, 1);
    pthread_join(watch->thread, NULL);
    close_descriptors(watch);
    return watch->has_found;
}
