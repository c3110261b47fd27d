/* See port_selection.h. A node's ports are recognized in three ways: by the service's
 * configuration, by a seed at this address, and, for a node that is started by hand, by the
 * cluster's member list. */
#include "mount/port_selection.h"

#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/hash.h"
#include "fs/core/store/json_report_decode.h"
#include "system/state_directory.h"

#define SERVICE_CONFIG "/etc/toystore/toystored.conf"
#define SERVICE_DATA   "/var/lib/toystore/node"
#define SERVICE_LINK   "/etc/systemd/system/multi-user.target.wants/toystored.service"

/* The range is below the kernel's ephemeral ports, which any outgoing connection may take. */
enum { RANGE_FIRST = 21000, RANGE_SLOTS = 100, RELEASE_TRIES = 20, RELEASE_PAUSE_MS = 50 };
enum { NOTE_SIZE_MAX = 256 };

static void get_defaults(unsigned ret[PORT_KINDS])
{
    struct toystore_config config;
    toystore_config_init(&config);
    ret[PORT_RPC] = config.rpc_port;
    ret[PORT_GOSSIP] = config.gossip_port;
    toystore_config_free(&config);
}

/* ---- the ports of nodes ---- */

static bool is_wildcard(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

static bool listens_on(const struct host_found *address, const char *host)
{
    return host[0] != '\0' && (is_wildcard(address->listen) || strcmp(address->listen, host) == 0 ||
                               strcmp(address->here, host) == 0);
}

/* Sets `ret` to the ports that the toystored service will need at `own`. The package installs the
 * file on clients too, so a file without settings counts only once the service is in use. A file
 * or an address that cannot be read counts as a node. */
static void find_service_ports(const struct host_found *own, unsigned ret[PORT_KINDS])
{
    struct toystore_config config;
    struct options_more more = {.file = SERVICE_CONFIG};
    struct host_found service;
    char error[400];
    if (access(SERVICE_CONFIG, F_OK) != 0 && errno == ENOENT)
        return;
    toystore_config_init(&config);
    bool is_readable = options_finish(&config, &more, error, sizeof error) == 0;
    bool is_configured = !is_readable || config.given != 0 || config.seed_count > 0 ||
                         more.expect != 0 || more.advertise != NULL || more.disks != NULL ||
                         access(SERVICE_DATA, F_OK) == 0 || access(SERVICE_LINK, F_OK) == 0;
    if (is_configured &&
        (!is_readable || host_find(&config, &more, &service, error, sizeof error) != 0 ||
         listens_on(&service, own->listen) || listens_on(&service, own->here))) {
        ret[PORT_RPC] = config.rpc_port;
        ret[PORT_GOSSIP] = config.gossip_port;
    }
    options_more_free(&more);
    toystore_config_free(&config);
}

/* Returns true if a seed is at this address and at the default gossip port. */
static bool is_seed(const struct toystore_config *config, const struct host_found *own,
                    unsigned gossip_port)
{
    for (unsigned i = 0; i < config->seed_count; i++) {
        char host[300];
        unsigned port = host_split_seed(config->seeds[i], host, sizeof host);
        bool is_own = listens_on(own, host) ||
                      (option_given(config, OPTION_host) && strcmp(host, config->host) == 0);
        if (is_own && (port == 0 || port == gossip_port))
            return true;
    }
    return false;
}

bool mount_ports_must_yield(struct mount_ports *ports, struct toystore *node)
{
    struct member_info_list *members =
        REPORT_TAKE(member_info_list, toystore_report(node, "members"));
    struct status_report *status = REPORT_TAKE(status_report, toystore_report(node, "status"));
    bool must_yield = false;
    /* A mount with --data may be the successor of a dead node at the same address. */
    if (members != NULL && status != NULL && !status->storing)
        FOR_ITEMS (member, *members)
            must_yield |= member->storing && field_is(member->host, ports->host) &&
                          (member->rpc_port == ports->chosen[PORT_RPC] ||
                           member->gossip_port == ports->chosen[PORT_GOSSIP]);
    report_free(members);
    report_free(status);
    ports->avoids_defaults = ports->avoids_defaults || must_yield;
    return must_yield;
}

/* ---- the record of the ports of a running mount ---- */

#define FIELDS_ports_note(F)                                                                       \
    F(REQUIRED, TEXT, host) F(REQUIRED, U64, rpc_port) F(REQUIRED, U64, gossip_port)
REPORT_DECLARE(ports_note)
REPORT_DEFINE(ports_note)

/* Root's record is in /run, because ports are free again after a reboot. */
static void name_note(struct mount_ports *ports, const char *mountpoint)
{
    char directory[PATH_MAX - 32] = "/run/toystore";
    if ((geteuid() == 0 && getenv("XDG_STATE_HOME") == NULL) ||
        state_directory(directory, sizeof directory))
        snprintf(ports->note, sizeof ports->note, "%s/ports/%016" PRIx64, directory,
                 hash64(slice_str(mountpoint)));
}

static void read_note(const struct mount_ports *ports, unsigned ret[PORT_KINDS])
{
    char text[NOTE_SIZE_MAX];
    if (!state_note_read(ports->note, text, sizeof text))
        return;
    struct ports_note *note = REPORT_DECODE(ports_note, slice_str(text));
    if (note != NULL && field_is(note->host, ports->host)) {
        ret[PORT_RPC] = (uint16_t)note->rpc_port;
        ret[PORT_GOSSIP] = (uint16_t)note->gossip_port;
    }
    report_free(note);
}

void mount_ports_remember(struct mount_ports *ports)
{
    if (ports->note[0] == '\0')
        return;
    struct ports_note note = {ports->host, ports->chosen[PORT_RPC], ports->chosen[PORT_GOSSIP]};
    struct buf text = {0};
    REPORT_ENCODE(ports_note, &text, &note);
    buf_append(&text, "", 1);
    ports->has_written_note =
        state_note_write(ports->note, (const char *)buf_slice(&text).data) == 0;
    buf_free(&text);
}

void mount_ports_forget(struct mount_ports *ports)
{
    unsigned noted[PORT_KINDS] = {0};
    if (!ports->has_written_note)
        return;
    /* A new mount may have started while this one was publishing its last writes. */
    read_note(ports, noted);
    if (memcmp(noted, ports->chosen, sizeof noted) == 0)
        state_note_remove(ports->note);
}

/* ---- the choice ---- */

static bool is_bound(const char *host, unsigned port, int type)
{
    char service[8];
    snprintf(service, sizeof service, "%u", port);
    struct addrinfo hints = {.ai_socktype = type, .ai_flags = AI_NUMERICHOST}, *address = NULL;
    if (getaddrinfo(host, service, &hints, &address) != 0)
        return false;
    int fd = socket(address->ai_family, type | SOCK_CLOEXEC, 0), reuses = type == SOCK_STREAM;
    bool result = fd >= 0 &&
                  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuses, sizeof reuses) == 0 &&
                  bind(fd, address->ai_addr, address->ai_addrlen) != 0 && errno == EADDRINUSE;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(address);
    return result;
}

static bool is_free(const char *host, enum port_kind kind, unsigned port)
{
    return !is_bound(host, port, SOCK_STREAM) &&
           (kind == PORT_RPC || !is_bound(host, port, SOCK_DGRAM));
}

/* A process that was just killed may keep its sockets a little longer than its mount. */
static bool becomes_free(const char *host, enum port_kind kind, unsigned port)
{
    for (int tries = 0; tries < RELEASE_TRIES; tries++) {
        if (is_free(host, kind, port))
            return true;
        nanosleep(&(struct timespec){.tv_nsec = RELEASE_PAUSE_MS * 1000000L}, NULL);
    }
    return false;
}

/* If the whole range is taken, returns a port in use; the node then lets the kernel choose. */
static unsigned choose_in_range(const char *host, enum port_kind kind, const char *mountpoint,
                                unsigned of_service)
{
    uint64_t first = hash64(slice_str(mountpoint)) % RANGE_SLOTS;
    unsigned port = 0;
    for (unsigned i = 0; i < RANGE_SLOTS; i++) {
        port = RANGE_FIRST + (unsigned)((first + i) % RANGE_SLOTS) * PORT_KINDS + kind;
        if (port != of_service && is_free(host, kind, port))
            break;
    }
    return port;
}

void mount_ports_choose(struct mount_ports *ports, const char *mountpoint,
                        const struct host_found *address, struct toystore_config *config,
                        const struct options_more *more)
{
    unsigned defaults[PORT_KINDS], of_service[PORT_KINDS] = {0}, noted[PORT_KINDS] = {0};
    unsigned *settings[PORT_KINDS] = {&config->rpc_port, &config->gossip_port};
    const bool is_fixed[PORT_KINDS] = {
        option_given(config, OPTION_rpc_port) || more->advertise_rpc_port != 0,
        option_given(config, OPTION_gossip_port) || more->advertise_gossip_port != 0};
    if (more->advertise != NULL) /* forwarded ports cannot be exchanged for others */
        return;
    snprintf(ports->host, sizeof ports->host, "%s", address->listen);
    get_defaults(defaults);
    if (more->file == NULL || strcmp(more->file, SERVICE_CONFIG) != 0)
        find_service_ports(address, of_service);
    bool is_client = config->data == NULL && strcmp(config->store, "memory") != 0;
    if (is_client && is_seed(config, address, defaults[PORT_GOSSIP]))
        ports->avoids_defaults = true;
    name_note(ports, mountpoint);
    read_note(ports, noted);
    for (enum port_kind kind = 0; kind < PORT_KINDS; kind++) {
        if (is_fixed[kind])
            continue;
        bool may_use_default = !ports->avoids_defaults && defaults[kind] != of_service[kind];
        bool may_use_noted = noted[kind] != 0 && noted[kind] != of_service[kind] &&
                             (noted[kind] != defaults[kind] || may_use_default);
        if (may_use_noted && becomes_free(ports->host, kind, noted[kind]))
            ports->chosen[kind] = noted[kind];
        else if (may_use_default && is_free(ports->host, kind, defaults[kind]))
            ports->chosen[kind] = defaults[kind];
        else
            ports->chosen[kind] = choose_in_range(ports->host, kind, mountpoint, of_service[kind]);
        *settings[kind] = ports->chosen[kind];
    }
}

void mount_ports_inherit(struct mount_ports *ports, unsigned rpc_port, unsigned gossip_port,
                         struct toystore_config *config)
{
    if (ports->chosen[PORT_RPC] != 0)
        config->rpc_port = ports->chosen[PORT_RPC] = rpc_port;
    if (ports->chosen[PORT_GOSSIP] != 0)
        config->gossip_port = ports->chosen[PORT_GOSSIP] = gossip_port;
}
