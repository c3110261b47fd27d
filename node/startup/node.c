/* node: the composition root: a configuration becomes a data directory, addresses and a core's
 * configuration, and these become a driver.
 *
 * Enters from fs/embed/libtoystore.c; leaves to io/driver.c. */
#include "startup/node.h"

#include "base/hash.h"
#include "base/name_quoting.h"
#include "startup/directory.h"
#include "startup/host.h"
#include "io/store/rocks.h"
#include "io/store/stores.h"
#include "options/options.h"
#include "system/release.h"
#include "system/trusted_path.h"
#include "startup/unmounted.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>

enum { PLACE_SIZE = 12 }; /* digits of the boot id */

int node_log_level(const struct toystore_config *config)
{
    static const char *const words[] = {"error", "warning", "info", "debug"};
    for (int i = 0; i < (int)ARRAY_COUNT(words); i++) {
        if (strcmp(config->log_level, words[i]) == 0)
            return i;
    }
    return 2;
}

/* ---- the core's configuration ---- */

static void copy_word(char *to, size_t size, const char *from)
{
    snprintf(to, size, "%s", from ? from : "");
}

static void read_boot_id(char *to, size_t size)
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    to[0] = '\0';
    if (file == NULL)
        return;
    if (fgets(to, (int)size, file) == NULL)
        to[0] = '\0';
    to[strcspn(to, "\n")] = '\0';
    fclose(file);
}

/* A copy of a directory that was made while its node ran looks like one whose node was killed, and
 * lacks what was written since. A copied file has another number; an older toystore reads no longer
 * id than the kernel's. */
static void add_place(char *boot_id, const char *data)
{
    char path[PATH_MAX];
    struct stat st;
    size_t size = strlen(boot_id);
    snprintf(path, sizeof path, "%s/CLUSTER", data);
    if (size < PLACE_SIZE || stat(path, &st) < 0)
        return;
    uint64_t place = hash64(slice_of(&st.st_ino, sizeof st.st_ino)) ^ hash64(slice_str(boot_id));
    snprintf(boot_id + size - PLACE_SIZE, PLACE_SIZE + 1, "%012llx",
             (unsigned long long)(place & 0xffffffffffff));
}

static int fill_core(const struct toystore_config *config, struct driver_options *options,
                     char *error, size_t error_size)
{
    struct core_config *core = &options->core;
    copy_word(core->name, sizeof core->name, config->name);
    copy_word(core->cluster_name, sizeof core->cluster_name, config->cluster);
    copy_word(core->release, sizeof core->release, release_version);
    copy_word(core->zone, sizeof core->zone, config->zone);
    core->weight = config->weight;
    core->replicas = config->replicas;
    core->write_quorum = config->write_quorum;
    core->read_quorum = config->read_quorum;
    core->partitions = config->partitions;
    core->replicas_given = option_given(config, OPTION_replicas);
    core->partitions_given = option_given(config, OPTION_partitions);
    core->write_quorum_given = option_given(config, OPTION_write_quorum);
    core->read_quorum_given = option_given(config, OPTION_read_quorum);
    core->strict_quorum = config->strict_quorum != 0;
    core->handoff_interval_ms = config->handoff_interval_ms;
    core->probe_interval_ms = config->probe_interval_ms;
    core->keeps_past = true;
    core->log_level = node_log_level(config);
    for (unsigned i = 0; i < config->seed_count; i++)
        copy_word(core->seeds[core->seed_count++], sizeof core->seeds[0], config->seeds[i]);
    read_boot_id(core->boot_id, sizeof core->boot_id);
    if (getrandom(&core->random_seed, sizeof core->random_seed, 0) == sizeof core->random_seed)
        return 0;
    snprintf(error, error_size, "getrandom(2) failed; check that no sandbox forbids it");
    return -EIO;
}

/* The stores open their files by path, so the owner of that path can redirect their writes. Root
 * may run on another user's directory, as in a container, but not through that user's link. */
static int check_directory(const char *option, const char *path,
                           const struct driver_options *callbacks, char *error, size_t error_size)
{
    char line[PATH_MAX + 200];
    int status = trusted_inspect(path);
    if (status == TRUSTED_FOREIGN_LINK) {
        snprintf(error, error_size, "--%s %s: %s", option, quote_name(path),
                 trusted_strerror(status));
        return -EACCES;
    }
    if (status < 0 && callbacks->log != NULL) {
        snprintf(line, sizeof line,
                 "--%s %s: another user can replace this directory or its files, and so redirect "
                 "root's writes; run as that user, or use a path that only root can change",
                 option, quote_name(path));
        callbacks->log(callbacks->arg, 1, line);
    }
    return 0;
}

static int check_directories(const struct toystore_config *config, const struct options_more *more,
                             const struct driver_options *callbacks, char *error, size_t error_size)
{
    int status = 0;
    if (config->data != NULL)
        status = check_directory("data", config->data, callbacks, error, error_size);
    for (char **disk = more->disks; status == 0 && disk != NULL && *disk != NULL; disk++)
        status = check_directory("disk", *disk, callbacks, error, error_size);
    return status;
}

static void log_cache_sizes(const struct driver_options *options)
{
    char line[300];
    struct cache_budget budget = cache_budget_of_process();
    cache_budget_describe(&budget, line, sizeof line);
    if (options->log != NULL && options->core.log_level >= 2)
        options->log(options->arg, 2, line);
    if (options->log == NULL || budget.limits.memory_bytes == 0 ||
        budget.bytes <= budget.limits.memory_bytes / 2)
        return;
    snprintf(line, sizeof line,
             "the database's caches may take %llu of the %llu MiB that this process can use, so it "
             "may run out of memory; lower --cache-size, or raise the memory limit",
             (unsigned long long)(budget.bytes >> 20),
             (unsigned long long)(budget.limits.memory_bytes >> 20));
    options->log(options->arg, 1, line);
}

static int open_once(const struct toystore_config *config, const struct options_more *more,
                     const struct driver_options *callbacks, struct driver **ret_driver,
                     char *error, size_t error_size)
{
    struct driver_options options = *callbacks;
    struct opened_store opened;
    struct host_found found = {.host = ""};
    options.data = config->data;
    options.disks = (const char *const *)more->disks;
    options.disk_is_unmounted = unmounted_now;
    options.disk_note_mount = unmounted_note;
    options.host_given = config->host;
    options.rpc_port = (uint16_t)config->rpc_port;
    options.gossip_port = (uint16_t)config->gossip_port;
    options.advertise_given = more->advertise;
    options.advertised_rpc_port = (uint16_t)more->advertise_rpc_port;
    options.advertised_gossip_port = (uint16_t)more->advertise_gossip_port;
    /* Ports that are forwarded to this node cannot be exchanged for free ones. */
    bool picks = config->pick_ports && more->advertise == NULL;
    options.pick_rpc_port =
        picks && !option_given(config, OPTION_rpc_port) && more->advertise_rpc_port == 0;
    options.pick_gossip_port =
        picks && !option_given(config, OPTION_gossip_port) && more->advertise_gossip_port == 0;
    options.core.expect = more->expect;
    options.core.witness = more->witness == FLAG_YES;
    int status = toystore_config_check(config, error, error_size);
    if (status == 0 && more->disks != NULL && (config->data == NULL || config->store_ops != NULL)) {
        snprintf(error, error_size, "--disk needs --data, for the metadata, and the rocksdb store");
        return -EINVAL;
    }
    if (status == 0)
        status = host_find(config, more, &found, error, error_size);
    memcpy(options.host, found.listen, sizeof options.host);
    memcpy(options.advertised, found.advertised, sizeof options.advertised);
    memcpy(options.host_here, found.here, sizeof options.host_here);
    if (status == 0)
        status = fill_core(config, &options, error, error_size);
    if (status == 0)
        status = check_directories(config, more, callbacks, error, error_size);
    if (status == 0)
        status = directory_open(config, callbacks, &opened, error, error_size);
    if (status != 0)
        return status;
    if (opened.store == NULL && more->expect != 0) {
        snprintf(error, error_size, "--expect: only a storage node can create a cluster; add --data");
        return -EINVAL;
    }
    if (opened.store == NULL && options.core.witness) {
        snprintf(error, error_size, "--witness: a witness stores records; add --data");
        return -EINVAL;
    }
    if (opened.store != NULL && opened.store->ops == &store_rocksdb)
        log_cache_sizes(&options);
    options.store = opened.store;
    options.note_protocol = opened.labelled ? directory_note_protocol : NULL;
    options.note_duplicate = opened.labelled ? directory_note_duplicate : NULL;
    options.core.storing = opened.store != NULL;
    options.core.on_disk = opened.store != NULL && config->data != NULL;
    options.core.store_repaired = opened.repaired;
    options.core.repair_was_lossless = opened.lossless;
    if (options.core.on_disk)
        add_place(options.core.boot_id, config->data);
    return driver_new(&options, ret_driver, error, error_size);
}

int node_open(const struct toystore_config *config, const struct options_more *more,
              const struct driver_options *callbacks, struct driver **ret_driver, char *error,
              size_t error_size)
{
    cache_budget_override((uint64_t)more->cache_mib << 20);
    int status = open_once(config, more, callbacks, ret_driver, error, error_size);
    /* The index of bodies is read after the store has opened. Opening it again repairs it. */
    if (status == -EUCLEAN && config->data != NULL && rocks_is_marked(config->data))
        status = open_once(config, more, callbacks, ret_driver, error, error_size);
    return status;
}
