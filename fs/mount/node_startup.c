/* node_startup: starts the node of a mount, with the HTTP and S3 servers beside it. It waits for
 * the network and then for a seed, and gives up after the mount's timeout, a refusal or a signal.
 */
#include "mount/mount_priv.h"

#include "embed/embedded_store_backend.h"
#include "fs/core/store/json_report_decode.h"
#include "http/http.h"
#include "mount/point.h"
#include "s3/server.h"
#include "tree/trash_background_purge.h"
#include "embed/trusted_expiry_clock_timer.h"

#include "startup/upgrade_hold_file.h"
#include "startup/host.h"
#include "embed/server_request_counters.h"
#include "secret/secrets.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { START_POLL_MS = 100, REFUSED_MS = 2000, ADDRESS_POLL_MS = 500 };

/* Returns true if a signal, or the end of the starting command, has cancelled the mount. */
static bool is_called_off(struct mount *mount, const sigset_t *signals)
{
    const struct timespec now = {0};
    return sigtimedwait(signals, NULL, &now) > 0 || background_abandoned(&mount->background);
}

/* Copies the address and the reason of a member that refuses this node to `ret`, or "". */
static void find_refusal(struct mount *mount, char *ret, size_t size)
{
    struct status_report *status =
        REPORT_TAKE(status_report, toystore_report(mount->node, "status"));
    snprintf(ret, size, "%s", status ? field_or(status->refused_by, "") : "");
    report_free(status);
}

/* Waits until the node has joined. After a refusal, another seed has REFUSED_MS to admit it. */
static int wait_ready(struct mount *mount, const sigset_t *signals, char *refusal, size_t size)
{
    unsigned refused_ms = 0;
    for (unsigned waited_ms = 0;; waited_ms += START_POLL_MS) {
        if (is_called_off(mount, signals))
            return -EINTR;
        int result = toystore_wait_ready(mount->node, START_POLL_MS);
        if (result != -ETIMEDOUT || waited_ms >= mount->options.join_s * 1000)
            return result;
        find_refusal(mount, refusal, size);
        refused_ms = refusal[0] ? refused_ms + START_POLL_MS : 0;
        if (refused_ms >= REFUSED_MS)
            return -EACCES;
    }
}

/* Waits up to the mount's timeout for the network and the name service. */
static int wait_for_address(struct mount *mount, const sigset_t *signals, struct host_found *ret,
                            char *error, size_t error_size)
{
    const struct mount_options *options = &mount->options;
    const struct timespec pause = {.tv_nsec = ADDRESS_POLL_MS * 1000000L};
    struct timespec began, now;
    clock_gettime(CLOCK_MONOTONIC, &began);
    for (bool is_first = true;; is_first = false) {
        int result = host_find(&options->config, &options->more, ret, error, error_size);
        clock_gettime(CLOCK_MONOTONIC, &now);
        if (result != HOST_NOT_YET || now.tv_sec - began.tv_sec > (time_t)options->join_s)
            return result;
        if (is_first) {
            char line[1100];
            snprintf(line, sizeof line, "waiting for a seed and the network: %s", error);
            log_line(mount, 1, line);
        }
        if (sigtimedwait(signals, NULL, &pause) > 0 || background_abandoned(&mount->background)) {
            snprintf(error, error_size, "interrupted before the file system was mounted");
            return -EINTR;
        }
    }
}

/* Whether the path of --config leads through the mount point. The node would then wait for itself
 * when it checks for a hold file there. */
static bool covers_hold_file(const struct mount *mount)
{
    char unused[1];
    if (mount->options.more.file == NULL || mount->options.namespace)
        return false;
    char *path = hold_file_beside(mount->options.more.file);
    bool covers = mount_point_path_check(mount->mountpoint, "", path, unused, sizeof unused) < 0;
    free(path);
    return covers;
}

static int start_node(struct mount *mount, const sigset_t *signals, char *error, size_t error_size)
{
    struct toystore_config *config = &mount->options.config;
    struct host_found address;
    config->pick_ports = true;
    config->log = log_line;
    config->log_arg = mount;
    int result = wait_for_address(mount, signals, &address, error, error_size);
    if (result < 0)
        return result;
    mount_ports_choose(&mount->ports, mount->mountpoint, &address, config, &mount->options.more);
    const struct handover_member *previous = &mount->handover.state.member;
    if (handover_is_pending(&mount->handover))
        mount_ports_inherit(&mount->ports, previous->rpc_port, previous->gossip_port, config);
    struct options_more more = mount->options.more;
    if (covers_hold_file(mount))
        more.file = NULL;
    result = node_new(config, &more, &mount->node, error, error_size);
    if (result < 0)
        return result;
    if (handover_is_pending(&mount->handover))
        handover_prepare_node(&mount->handover, mount->node);
    const char *secret = mount->options.more.secret_file;
    if (secret && (result = toystore_secret_file(mount->node, secret, error, error_size)) < 0)
        return result;
    if (secret || access(SECRET_FILE, R_OK) == 0)
        mount->secret_file = realpath(secret ? secret : SECRET_FILE, NULL);
    if (mount->options.more.http &&
        (result = http_start_from_options(mount->node, &mount->options.more, &mount->http, error,
                                          error_size)) < 0)
        return result;
    result = s3_server_start(mount->node, &mount->options.more, &mount->s3, error, error_size);
    if (result < 0)
        return result;
    mount->clock_keeper = clock_keeper_start(mount->node);
    struct store_face face = backend_node(&mount->node);
    if (config->data != NULL || strcmp(config->store, "memory") == 0)
        mount->trash_keeper = trash_keeper_start(&face);
    mount->stop = (struct orderly_stop){.node = mount->node, .http = mount->http, .s3 = mount->s3};
    node_load_set_server(mount->node, mount->mountpoint);
    toystore_ask_always(mount->node, mount->options.ask_always);
    result = toystore_start(mount->node);
    char refusal[400] = "";
    if (result == 0)
        result = wait_ready(mount, signals, refusal, sizeof refusal);
    if (result == 0)
        return 0;
    if (result == -EINTR) {
        snprintf(error, error_size, "interrupted before the file system was mounted");
        return result;
    }
    const char *reason = toystore_stop_reason(mount->node);
    if (reason[0])
        snprintf(error, error_size, "%s", reason);
    else if (refusal[0])
        snprintf(error, error_size, "cannot join the cluster: refused by %s", refusal);
    else if (result == -ETIMEDOUT && mount->options.config.seed_count > 0)
        snprintf(
            error, error_size,
            "no seed answered in %u s (first: %s). Is a node running there, and are its gossip "
            "port and its RPC port open? A node with --expect serves only once all its seeds run",
            mount->options.join_s, mount->options.config.seeds[0]);
    else
        snprintf(error, error_size, "cannot start the mount's node: %s", strerror(-result));
    return result;
}

void mount_node_free(struct mount *mount)
{
    toystore_free(mount->node);
    clock_keeper_free(mount->clock_keeper);
    mount->clock_keeper = NULL;
    trash_keeper_free(mount->trash_keeper);
    mount->trash_keeper = NULL;
    s3_server_free(mount->s3);
    http_free(mount->http);
    free(mount->secret_file);
    mount->node = NULL;
    mount->s3 = NULL;
    mount->http = NULL;
    mount->secret_file = NULL;
}

int mount_node_join(struct mount *mount, const sigset_t *signals, char *error, size_t error_size)
{
    int result = start_node(mount, signals, error, error_size);
    if (result == 0 && !handover_is_pending(&mount->handover) &&
        mount_ports_must_yield(&mount->ports, mount->node)) {
        log_line(mount, 2, "these ports belong to a storage node that is down; choosing others");
        mount_node_free(mount);
        result = start_node(mount, signals, error, error_size);
    }
    if (result == 0)
        mount_ports_remember(&mount->ports);
    return result;
}
