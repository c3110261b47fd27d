/* See host_watch.h. The thread lists the machine's addresses every two seconds. It asks the name
 * service only in the minute after a change, in which the address's routes and names follow. */
#include "host_watch.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/hash.h"

enum { POLL_MS = 2000, POLLS_AFTER_CHANGE = 30 };

/* Returns false if the list cannot be read, or does not fit. */
static bool list_addresses(struct address_set *ret)
{
    struct ifaddrs *all = NULL;
    bool is_complete = getifaddrs(&all) == 0;
    *ret = (struct address_set){0};
    for (const struct ifaddrs *one = all; one != NULL && is_complete; one = one->ifa_next) {
        char text[HOST_SIZE_MAX];
        int family = one->ifa_addr != NULL ? one->ifa_addr->sa_family : AF_UNSPEC;
        socklen_t size =
            family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
        /* Each container adds a link-local address, which has a % in its numeric form. */
        if ((family != AF_INET && family != AF_INET6) ||
            getnameinfo(one->ifa_addr, size, text, sizeof text, NULL, 0, NI_NUMERICHOST) != 0 ||
            strchr(text, '%') != NULL)
            continue;
        is_complete = ret->count < HOST_WATCH_ADDRESSES_MAX;
        if (is_complete)
            ret->hashes[ret->count++] = hash64(slice_str(text));
    }
    if (all != NULL)
        freeifaddrs(all);
    return is_complete;
}

static bool set_contains(const struct address_set *set, const char *address)
{
    uint64_t hash = hash64(slice_str(address));
    for (size_t i = 0; i < set->count; i++)
        if (set->hashes[i] == hash)
            return true;
    return false;
}

static void *watch_run(void *arg)
{
    struct host_watch *watch = arg;
    struct address_set before = watch->at_start, now;
    struct pollfd stop = {.fd = watch->stop_fd, .events = POLLIN};
    unsigned polls_left = 0;
    while (!watch->has_found && poll(&stop, 1, POLL_MS) <= 0) {
        struct host_found found;
        char error[400];
        if (!list_addresses(&now))
            continue;
        if (memcmp(&now, &before, sizeof now) != 0)
            polls_left = POLLS_AFTER_CHANGE;
        before = now;
        if (polls_left == 0)
            continue;
        polls_left--;
        watch->has_found =
            host_find(watch->config, watch->more, &found, error, sizeof error) == 0 &&
            set_contains(&now, found.advertised) &&
            !set_contains(&watch->at_start, found.advertised);
        if (watch->has_found)
            watch->on_found(watch->arg, found.advertised);
    }
    return NULL;
}

void host_watch_init(struct host_watch *watch, const struct toystore_config *config,
                     const struct options_more *more)
{
    *watch = (struct host_watch){.config = config, .more = more, .stop_fd = -1};
    watch->is_usable = list_addresses(&watch->at_start);
}

int host_watch_start(struct host_watch *watch, void (*on_found)(void *arg, const char *address),
                     void *arg)
{
    if (!watch->is_usable)
        return 0;
    watch->on_found = on_found;
    watch->arg = arg;
    watch->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (watch->stop_fd < 0)
        return -errno;
    int status = -pthread_create(&watch->thread, NULL, watch_run, watch);
    if (status < 0) {
        close(watch->stop_fd);
        watch->stop_fd = -1;
    }
    return status;
}

bool host_watch_stop(struct host_watch *watch)
{
    if (watch->stop_fd < 0)
        return false;
    eventfd_write(watch->stop_fd, 1);
    pthread_join(watch->thread, NULL);
    close(watch->stop_fd);
    watch->stop_fd = -1;
    return watch->has_found;
}
