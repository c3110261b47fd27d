/* movers_services: what the file systems of a real process share, as in fs/embed/libtoystore.c. A
 * mount has them only with `has_services`. A command has a census and no other service.
 *
 * Some services never stop their timers, so the process drops those at its end. */
#include "sim/movers.h"

#include "fs/core/chunks/segments.h"
#include "fs/core/open/open_file_announcer.h"
#include "fs/core/open/cluster_open_files.h"
#include "fs/core/requests/garbage_collector.h"
#include "fs/core/requests/file_cleanup_retry.h"
#include "fs/core/store/memory_budget.h"

#include <stdlib.h>

#define SETTLE_US (2 * SECOND) /* for the requests that wait to be repeated */

struct mover_services {
    struct fs_memory memory;
    struct leftover_sweep sweep;
    struct garbage_collector *collector;
    uint64_t stopped_us; /* 0: they run */
};

static bool is_first(void *arg)
{
    const struct mover_mount *mount = arg;
    return !mount->dead && !mount->draining && node_is_keeper(&mount->sim->nodes[mount->node]);
}

static bool is_alive(void *arg, const struct session *session)
{
    const struct mover_mount *mount = arg;
    return mount->dead || node_knows_alive(&mount->sim->nodes[mount->node], session);
}

void mover_services_start(struct mover_mount *mount)
{
    struct mover_services *services = mount->services = base_alloc(sizeof *services);
    struct store_face *face = &mount->face;
    fs_memory_init(&services->memory);
    face->census = open_census_new(face);
    if (mount->is_command)
        return;
    face->announcer = announcer_new(face);
    leftover_sweep_init(&services->sweep, *face);
    face->leftovers = &services->sweep.leftovers;
    if (mount->sim->nodes[mount->node].storing)
        services->collector =
            garbage_collector_new(face, (struct collector_node){is_first, is_alive, mount});
    face->memory = &services->memory;
}

void mover_services_drop_cache(struct mover_mount *mount)
{
    LIST_ITEMS (struct segment, segment, &mount->services->memory.passing.segments, cached)
        segment_passed(mount->fs, segment);
}

bool mover_services_stop(struct mover_mount *mount)
{
    struct mover_services *services = mount->services;
    if (mount->is_command)
        return fs_idle(mount->fs);
    if (services->stopped_us == 0) {
        services->stopped_us = mount->sim->now_us;
        leftover_sweep_halt(&services->sweep);
        leftover_sweep_hurry(&services->sweep, true);
    }
    return mount->sim->now_us >= services->stopped_us + SETTLE_US && list_empty(&mount->calls) &&
           fs_idle(mount->fs) && fs_idle(services->sweep.fs);
}

void mover_services_free(struct mover_mount *mount)
{
    struct mover_services *services = mount->services;
    if (services == NULL)
        return;
    if (!mount->is_command)
        leftover_sweep_destroy(&services->sweep);
    garbage_collector_free(services->collector);
    open_census_free(mount->face.census);
    announcer_free(mount->face.announcer);
    free(services);
}
