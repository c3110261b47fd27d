/* host: finds the address that a node listens on and is found at.
 *
 * Enters from node/node.c. */
#include "host.h"

#include "options.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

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

/* ---- the address of this machine ---- */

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
    if (wrong == 0 && placeholder && strcmp(host, ret->host) != 0 && own_address(ret->host))
        snprintf(ret->here, sizeof ret->here, PLACEHOLDER);
    if (wrong != 0)
        snprintf(error, error_size, "--%s %.100s: %s", option, host, gai_strerror(wrong));
    return wrong == 0 ? 0 : -EADDRNOTAVAIL;
}

/* ---- by the seeds ---- */

/* Connecting a datagram socket sends nothing, but chooses the source address. */
static bool source_towards(const struct addrinfo *to, char ret[HOST_SIZE_MAX])
{
    struct sockaddr_storage own;
    socklen_t size = sizeof own;
    int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    void *raw = &own;
    bool known = connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
                 getsockname(fd, raw, &size) == 0 && numeric(raw, size, ret) == 0;
    close(fd);
    return known;
}

/* The address from which the seed is reached. False: it has none yet, or is this very machine by
 * its name, which is noted. */
static bool from_seed(const char *seed, struct host_found *ret)
{
    char host[300];
    const char *colon = strrchr(seed, ':');
    bool bracket = seed[0] == '[';
    bool has_port =
        colon != NULL && (bracket ? strchr(seed, ']') < colon : strchr(seed, ':') == colon);
    size_t size = has_port ? (size_t)(colon - seed) : strlen(seed);
    if (bracket && size >= 2 && seed[size - 1] == ']') {
        seed++;
        size -= 2;
    }
    snprintf(host, sizeof host, "%.*s", (int)size, seed);
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *found = NULL;
    bool known = false;
    if (getaddrinfo(host, "9", &hints, &found) != 0)
        return false;
    for (const struct addrinfo *one = found; one && !known; one = one->ai_next) {
        if (is_placeholder(one->ai_addr) && strcmp(host, PLACEHOLDER) != 0)
            snprintf(ret->here, sizeof ret->here, "127.0.0.1");
        else
            known = source_towards(one, ret->host);
    }
    freeaddrinfo(found);
    return known;
}

/* Without --advertise: one address serves for everything. */
static int find_single(const struct toystore_config *config, struct host_found *ret, char *error,
                       size_t error_size)
{
    bool any;
    if (!option_given(config, OPTION_host)) {
        for (unsigned i = 0; i < config->seed_count; i++) {
            if (from_seed(config->seeds[i], ret))
                return 0;
        }
        if (ret->here[0] && own_address(ret->host))
            return 0;
        ret->here[0] = 0;
    }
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
