/* rot: disks that lose what they had synced: a log, so that the tables of an earlier time are all
 * there is; the table that a node keeps its own state in; or, from an old copy, everything since
 * then, and what stands beside the database with it.
 *
 * Stands in for io/recovery/startup_state_file.c and io/recovery/wal_sync_mark.c. */
#include <stdlib.h>

#include "sim/sim.h"

enum { KEPT_MAX = 16, FLUSH_CHANCE = 10 }; /* in a thousand: after a sync the log goes to tables */

struct kept {
    struct disk_pair pairs[KEPT_MAX];
    size_t count;
};

struct rot {
    struct kept now, then; /* what stands beside the store; what did when it was copied */
    struct disk tables;
    struct scan_pair start[KEPT_MAX];
};

static void kept_free(struct kept *kept)
{
    for (size_t i = 0; i < kept->count; i++) {
        blob_unref(&kept->pairs[i].key);
        blob_unref(&kept->pairs[i].value);
    }
    kept->count = 0;
}

static void kept_add(struct kept *kept, const struct disk_pair *pair)
{
    assert(kept->count < KEPT_MAX);
    kept->pairs[kept->count++] = (struct disk_pair){blob_ref(pair->key), blob_ref(pair->value)};
}

static void kept_copy(struct kept *kept, const struct kept *from)
{
    kept_free(kept);
    for (size_t i = 0; i < from->count; i++)
        kept_add(kept, &from->pairs[i]);
}

void rot_init(struct sim_node *node)
{
    node->rot = base_alloc(sizeof *node->rot);
}

void rot_free(struct sim_node *node)
{
    if (node->rot == NULL)
        return;
    kept_free(&node->rot->now);
    kept_free(&node->rot->then);
    disk_wipe(&node->rot->tables);
    free(node->rot);
    node->rot = NULL;
}

void rot_synced(struct sim *sim, struct sim_node *node)
{
    struct rot *rot = node->rot;
    const struct disk_space *meta = &node->disk.spaces[TOYSTORE_META];
    if (rot == NULL)
        return;
    kept_free(&rot->now);
    for (size_t i = 0; i < meta->count; i++) {
        struct disk_pair pair = meta->pairs[i];
        if (!core_start_keeps(blob_slice(pair.key)))
            continue;
        /* A start file has no write that came after its sync began. */
        pair.value = disk_get_synced(&node->disk, TOYSTORE_META, blob_slice(pair.key));
        if (pair.value != NULL)
            kept_add(&rot->now, &pair);
    }
    if (sim->plan.flavour != FLAVOUR_ROT || !sim_chance(sim, STREAM_FLAVOUR, FLUSH_CHANCE))
        return;
    /* Without a seed, a copy from before its cluster is an empty directory, and creates another. */
    if (node->config.seed_count == 0 &&
        disk_get_synced(&node->disk, TOYSTORE_META, slice_str("layouts")) == NULL)
        return;
    disk_copy(&rot->tables, &node->disk);
    kept_copy(&rot->then, &rot->now);
}

void rot_start(struct sim_node *node)
{
    struct rot *rot = node->rot;
    if (rot == NULL)
        return;
    for (size_t i = 0; i < rot->now.count; i++)
        rot->start[i] = (struct scan_pair){blob_slice(rot->now.pairs[i].key),
                                           blob_slice(rot->now.pairs[i].value)};
    node->config.start = rot->start;
    node->config.start_count = rot->now.count;
}

bool rot_loses(const struct sim_node *node)
{
    return node->rot != NULL && node->rot->then.count > 0;
}

void rot_lose_log(struct sim_node *node)
{
    disk_copy(&node->disk, &node->rot->tables);
    node->config.store_repaired = true;
}

void rot_lose_table(struct sim_node *node)
{
    disk_lose_space(&node->disk, TOYSTORE_META);
    node->config.store_repaired = true;
}

void rot_lose_hour(struct sim_node *node)
{
    disk_copy(&node->disk, &node->rot->tables);
    kept_copy(&node->rot->now, &node->rot->then);
    node->boots++; /* of a copy made within one start and one boot nobody could tell */
}
