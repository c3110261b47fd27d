/* host: finds the address that a node listens on and is found at.
 *
 * Enters from node/startup/node.c. */
#include "startup/host.h"

#include "options/options.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include <linux/in6.h> /* must follow netinet/in.h */

static int numeric(const struct sockaddr *socket, socklen_t size, char ret[HOST_SIZE_MAX])
{
    return getnameinfo(socket, size, ret, HOST_SIZE_MAX, NULL, 0, NI_NUMERICHOST);
}

/* An address that means "any" is none that others could be told. */
static bool is_any(const struct sockaddr *address)
{
    const void *raw = address;
    const struct sockaddr_in *v4 = raw;
    const struct sockaddr_in6 *v6 = raw;
    if (address->sa_family == AF_INET)
        return v4->sin_addr.s_addr == INADDR_ANY;
    return address->sa_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr);
}

/* What a machine's own name means in Debian's /etc/hosts. Other machines do not find it there. */
#define PLACEHOLDER "127.0.1.1"

static bool is_placeholder(const struct sockaddr *address)
{
    const void *raw = address;
    const struct sockaddr_in *v4 = raw;
    return address->sa_family == AF_INET && v4->sin_addr.s_addr == htonl(0x7f000101);
}

/* A loopback or link-local address, which machines on other links cannot reach. */
static bool is_local_only(const struct sockaddr *address)
{
    const void *raw = address;
    const struct sockaddr_in *v4 = raw;
    const struct sockaddr_in6 *v6 = raw;
    if (address->sa_family == AF_INET)
        return ntohl(v4->sin_addr.s_addr) >> 24 == 127 ||
               ntohl(v4->sin_addr.s_addr) >> 16 == 0xa9fe;
    return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr) || IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr);
}

/* ---- the address of this machine ---- */

/* Returns true if `host` is this machine's host name, with or without a domain. */
static bool is_own_name(const char *host)
{
    char own[256] = "";
    size_t size = gethostname(own, sizeof own - 1) == 0 ? strcspn(own, ".") : 0;
    return size > 0 && strcspn(host, ".") == size && strncasecmp(host, own, size) == 0 &&
           strcmp(host, "localhost") != 0;
}

static int no_own_address(const char *name, char *error, size_t error_size)
{
    snprintf(error, error_size,
             "%.100s is this machine, which has no network address yet. To use it without a "
             "network, give --host 127.0.0.1",
             name);
    return HOST_NOT_YET;
}

/* The interface of the default route of IPv4; "": there is none. */
static void find_default_interface(char ret[IF_NAMESIZE])
{
    FILE *routes = fopen("/proc/net/route", "re");
    char line[256], name[IF_NAMESIZE];
    unsigned long destination;
    ret[0] = 0;
    while (routes && ret[0] == 0 && fgets(line, sizeof line, routes))
        if (sscanf(line, "%15s %lx", name, &destination) == 2 && destination == 0)
            memcpy(ret, name, sizeof name);
    if (routes)
        fclose(routes);
}

/* One that other machines may know: of IPv4, and of the default route's interface if that has one.
 */
static bool own_address(char ret[HOST_SIZE_MAX])
{
    char preferred[IF_NAMESIZE];
    struct ifaddrs *all = NULL;
    bool found = false, best = false;
    find_default_interface(preferred);
    if (getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *one = all; one && !best; one = one->ifa_next) {
        const void *raw = one->ifa_addr;
        const struct sockaddr_in *v4 = raw;
        if (raw == NULL || v4->sin_family != AF_INET || (one->ifa_flags & IFF_UP) == 0 ||
            ntohl(v4->sin_addr.s_addr) >> 24 == 127)
            continue;
        best = strcmp(one->ifa_name, preferred) == 0;
        if ((best || !found) && numeric(one->ifa_addr, sizeof *v4, ret) == 0)
            found = true;
    }
    freeifaddrs(all);
    return found;
}

/* ---- --host ---- */

/* The first address that is more than a placeholder, else the first. */
static const struct addrinfo *choose(const struct addrinfo *found)
{
    for (const struct addrinfo *one = found; one; one = one->ai_next)
        if (!is_placeholder(one->ai_addr))
            return one;
    return found;
}

/* Resolves the value of an option into ret->host. *ret_any: it is a wildcard address. */
static int from_option(const char *option, const char *host, struct host_found *ret, bool *ret_any,
                       char *error, size_t error_size)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    int wrong = getaddrinfo(host, NULL, &hints, &found);
    const struct addrinfo *chosen = wrong == 0 ? choose(found) : NULL;
    bool placeholder = chosen && is_placeholder(chosen->ai_addr);
    *ret_any = chosen && is_any(chosen->ai_addr);
    if (chosen)
        wrong = numeric(chosen->ai_addr, chosen->ai_addrlen, ret->host);
    if (found != NULL)
        freeaddrinfo(found);
    if (wrong == 0 && placeholder && strcmp(host, ret->host) != 0) {
        if (!own_address(ret->host))
            return no_own_address(host, error, error_size);
        snprintf(ret->here, sizeof ret->here, PLACEHOLDER);
    }
    if (wrong != 0)
        snprintf(error, error_size, "--%s %.100s: %s", option, host, gai_strerror(wrong));
    return wrong == 0 ? 0 : -EADDRNOTAVAIL;
}

/* ---- by the seeds ---- */

/* Finds the address from which this machine reaches `to`. Connecting a datagram socket sends
 * nothing, but chooses the source address. While an interface has a route and no usable address,
 * the kernel chooses one that the seed could not answer; that counts as no route. */
static bool source_towards(const struct addrinfo *to, char ret[HOST_SIZE_MAX])
{
    struct sockaddr_storage own = {0};
    socklen_t size = sizeof own;
    int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    /* A temporary IPv6 address (RFC 8981) is replaced every day. */
    const int preference = IPV6_PREFER_SRC_PUBLIC;
    if (to->ai_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &preference, sizeof preference);
    void *raw = &own;
    bool known = connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
                 getsockname(fd, raw, &size) == 0 && !is_any(raw) &&
                 (!is_local_only(raw) || is_local_only(to->ai_addr) || is_any(to->ai_addr)) &&
                 numeric(raw, size, ret) == 0;
    close(fd);
    return known;
}

unsigned host_split_seed(const char *seed, char *host, size_t host_size)
{
    const char *colon = strrchr(seed, ':');
    bool bracket = seed[0] == '[';
    bool has_port =
        colon != NULL && (bracket ? strchr(seed, ']') < colon : strchr(seed, ':') == colon);
    size_t size = has_port ? (size_t)(colon - seed) : strlen(seed);
    if (bracket && size >= 2 && seed[size - 1] == ']') {
        seed++;
        size -= 2;
    }
    snprintf(host, host_size, "%.*s", (int)size, seed);
    return has_port ? (unsigned)strtoul(colon + 1, NULL, 10) : 0;
}

/* What a seed shows about this machine's address. */
enum seed_route {
    SEED_REACHED,     /* the source address is known */
    SEED_PLACEHOLDER, /* the seed is this machine, by a name that means 127.0.1.1 */
    SEED_OWN_NAME,    /* the seed is this machine's name, and the source is a loopback address */
    SEED_UNRESOLVED,
    SEED_NO_ROUTE,
};

/* Writes the source address to `ret` for SEED_REACHED and SEED_OWN_NAME. */
static enum seed_route route_to_seed(const char *seed, char ret[HOST_SIZE_MAX])
{
    char host[300];
    host_split_seed(seed, host, sizeof host);
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *found = NULL;
    enum seed_route route = SEED_NO_ROUTE;
    if (getaddrinfo(host, "9", &hints, &found) != 0)
        return SEED_UNRESOLVED;
    for (const struct addrinfo *one = found; one && route != SEED_REACHED; one = one->ai_next) {
        if (is_placeholder(one->ai_addr) && strcmp(host, PLACEHOLDER) != 0)
            route = SEED_PLACEHOLDER;
        else if (route != SEED_OWN_NAME && source_towards(one, ret))
            route = is_local_only(one->ai_addr) && is_own_name(host) ? SEED_OWN_NAME : SEED_REACHED;
    }
    freeaddrinfo(found);
    return route;
}

/* Takes the address from which the first reachable seed is reached. A seed that is this machine by
 * name shows nothing about the network, so it decides only if every seed is such a one. */
static int find_by_seeds(const struct toystore_config *config, struct host_found *ret, char *error,
                         size_t error_size)
{
    bool is_waiting = false, has_placeholder = false;
    for (unsigned i = 0; i < config->seed_count; i++) {
        enum seed_route route = route_to_seed(config->seeds[i], ret->host);
        if (route == SEED_REACHED)
            return 0;
        if (route == SEED_PLACEHOLDER || route == SEED_OWN_NAME) {
            has_placeholder = has_placeholder || route == SEED_PLACEHOLDER;
            snprintf(ret->here, sizeof ret->here, "127.0.0.1");
        } else if (!is_waiting) {
            is_waiting = true;
            snprintf(error, error_size,
                     "seed %.100s: %s, so this machine's own address is unknown. Check the %s, or "
                     "give the address with --host",
                     config->seeds[i],
                     route == SEED_UNRESOLVED ? "no such host is known yet" : "no route to it yet",
                     route == SEED_UNRESOLVED ? "name and the name service" : "network");
        }
    }
    if (is_waiting)
        return HOST_NOT_YET;
    if (has_placeholder)
        return own_address(ret->host) ? 0 : no_own_address("the seed", error, error_size);
    ret->here[0] = 0;
    return 0;
}

/* Without --advertise: one address serves for everything. */
static int find_single(const struct toystore_config *config, struct host_found *ret, char *error,
                       size_t error_size)
{
    bool any;
    if (!option_given(config, OPTION_host) && config->seed_count > 0)
        return find_by_seeds(config, ret, error, error_size);
    int status = from_option("host", config->host, ret, &any, error, error_size);
    if (status < 0 || !any)
        return status;
    snprintf(error, error_size,
             "--host %.100s: give the address at which others find this node, here or with "
             "--advertise",
             config->host);
    return -EADDRNOTAVAIL;
}

static int find_apart(const struct toystore_config *config, const char *advertise,
                      struct host_found *ret, char *error, size_t error_size)
{
    struct host_found outside = {.here = ""};
    bool any;
    int status = from_option("advertise", advertise, &outside, &any, error, error_size);
    if (status == 0 && any) {
        snprintf(error, error_size,
                 "--advertise %.100s: give the address at which others find this node", advertise);
        return -EADDRNOTAVAIL;
    }
    const char *wildcard = strchr(outside.host, ':') != NULL ? "::" : "0.0.0.0";
    if (status == 0)
        status = from_option("host", option_given(config, OPTION_host) ? config->host : wildcard,
                             ret, &any, error, error_size);
    memcpy(ret->advertised, outside.host, sizeof ret->advertised);
    memcpy(ret->listen, ret->host, sizeof ret->listen);
    if (any)
        snprintf(ret->host, sizeof ret->host, strchr(ret->listen, ':') ? "::1" : "127.0.0.1");
    return status;
}

int host_find(const struct toystore_config *config, const struct options_more *more,
              struct host_found *ret, char *error, size_t error_size)
{
    *ret = (struct host_found){.here = ""};
    if (more->advertise != NULL)
        return find_apart(config, more->advertise, ret, error, error_size);
    int status = find_single(config, ret, error, error_size);
    memcpy(ret->listen, ret->host, sizeof ret->listen);
    memcpy(ret->advertised, ret->host, sizeof ret->advertised);
    return status;
}
