/* emptied: see emptied.h. The steps are those of an administrator:
 *
 *   1. A mount removes the tree, if the plan has the file layer.
 *   2. The remaining file records are deleted. They belong to files without a name, to object
 *      versions and uploads, or to a workload that puts records itself.
 *   3. Each node restarts, because a repair spares the chunks of a running writer.
 *   4. Every node repairs, again and again while the grace of the sweep lasts. */
#include "sim/emptied.h"

#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/sweep/session_grace_period.h"
#include "rules/key.h"
#include "rules/version.h"
#include "sim/blocking.h"
#include "sim/references.h"

#include <stdio.h>
#include <stdlib.h>

#define PATIENCE_US (600 * SECOND)

static const struct fs_caller root = {.pid = 6};

static struct sim_node *serving_node(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (node_answers(&sim->nodes[i]) && !check_has_left(&sim->nodes[i]))
            return &sim->nodes[i];
    sim_fail(sim, "no node serves");
}

/* ---- the tree ---- */

struct listing {
    struct buf names; /* each ends with a NUL */
    uint64_t offset;
};

static bool listing_on_entry(void *arg, const char *name, const struct fs_entry *entry,
                             uint64_t next)
{
    struct listing *listing = ((struct blocking_call *)arg)->context;
    (void)entry;
    listing->offset = next;
    if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
        buf_append(&listing->names, name, strlen(name) + 1);
    return true;
}

static const struct fs_answer *require_success(struct sim *sim, const struct fs_answer *answer,
                                               const char *call, const char *name)
{
    if (answer->error < 0)
        sim_fail(sim, "while the store is emptied, %s of %s fails: %s", call, name,
                 strerror(-answer->error));
    return answer;
}

static const struct fs_answer *wait_for_success(struct sim *sim, const char *call, const char *name)
{
    return require_success(sim, blocking_wait(sim), call, name);
}

static void list_names(struct mover_mount *mount, uint64_t directory, struct listing *ret)
{
    struct sim *sim = mount->sim;
    fs_opendir(mount->fs, directory, root, blocking_done, blocking_begin(sim));
    uint64_t handle = wait_for_success(sim, "opendir", "a directory")->handle;
    sim->movers->blocking.context = ret;
    for (uint64_t offset = UINT64_MAX; offset != ret->offset;) {
        offset = ret->offset;
        fs_readdir(mount->fs, handle, offset, 0, listing_on_entry, blocking_done,
                   blocking_begin(sim));
        wait_for_success(sim, "readdir", "a directory");
    }
    fs_releasedir(mount->fs, handle);
}

/* NOLINTNEXTLINE(misc-no-recursion): the workloads limit the depth */
static void remove_entries(struct mover_mount *mount, uint64_t directory)
{
    struct sim *sim = mount->sim;
    struct listing listing = {0};
    list_names(mount, directory, &listing);
    for (size_t at = 0; at < listing.names.size;) {
        const char *name = (const char *)buf_slice(&listing.names).data + at;
        at += strlen(name) + 1;
        struct fs_answer found =
            *require_success(sim, blocking_lookup_in(mount, directory, name, root), "lookup", name);
        if (S_ISDIR(found.attr.st_mode)) {
            remove_entries(mount, found.node);
        } else {
            fs_unlink(mount->fs, directory, name, blocking_done, blocking_begin(sim));
            wait_for_success(sim, "unlink", name);
        }
        fs_forget(mount->fs, found.node, 1);
    }
    buf_free(&listing.names);
}

static void remove_files(struct sim *sim)
{
    unsigned index = serving_node(sim)->index;
    sim->movers->of_node[index] = mover_mount_new(sim, index);
    remove_entries(sim->movers->of_node[index], FS_ROOT);
    sim_wait_for(sim, movers_mounted, PATIENCE_US, "when the files were removed");
}

/* ---- the disks ---- */

struct stored {
    struct slice key;
    unsigned node;
    struct toystore_op versions[VISIBLE_MAX];
    size_t version_count;
};

/* Finds a key below `prefix` that some node stores and that is not deleted, or an empty one. */
static struct stored find_stored(const struct sim *sim, const char *prefix)
{
    for (unsigned node = 0; node < sim->node_count; node++) {
        const struct disk *disk = &sim->nodes[node].disk;
        const struct disk_space *space = &disk->spaces[TOYSTORE_RECORDS];
        for (size_t at = disk_find(disk, TOYSTORE_RECORDS, slice_str(prefix));
             at < space->count && key_has_prefix(blob_slice(space->pairs[at].key), prefix); at++) {
            struct stored found = {.key = blob_slice(space->pairs[at].key), .node = node};
            struct arena arena = {0};
            struct entry entry;
            struct record record;
            struct visible visible = {0};
            if (entry_decode(blob_slice(space->pairs[at].value), &entry) == 0 &&
                record_decode(&arena, entry.record, &record) == 0)
                record_visible(&record, &visible);
            for (size_t i = 0; i < visible.count; i++)
                found.versions[found.version_count++] = op_to_public(visible.versions[i]->op);
            arena_free(&arena);
            if (found.version_count > 0)
                return found;
        }
    }
    return (struct stored){0};
}

static void delete_on_reply(struct sim *sim, uint64_t call, const struct toystore_result *result)
{
    (void)sim, (void)call, (void)result; /* the disks show the outcome */
}

/* Names all versions, because a put leaves the siblings that it does not name. */
static const char *delete_records(struct sim *sim)
{
    struct stored record = find_stored(sim, KEY_FILES);
    if (record.key.size == 0)
        return NULL;
    sim->on_reply = delete_on_reply;
    node_call(sim, serving_node(sim), CALL_OF_ACCIDENTS,
              &(struct toystore_request){.type = TOYSTORE_PUT,
                                         .key = slice_to_public(record.key),
                                         .condition = TOYSTORE_IF_MATCH,
                                         .match = record.versions,
                                         .match_count = record.version_count,
                                         .change = TOYSTORE_DELETE,
                                         .kind = TOYSTORE_INTERNAL,
                                         .strict = 1});
    return "a file record cannot be deleted";
}

static void restart_nodes(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        node->stays_down = true;
        node_deliver(sim, node, &(struct core_event){.type = EVENT_LEAVE});
        while (node->state == NODE_UP)
            sim_loop_until(sim, sim->now_us + MS);
        node->stays_down = false;
        node_start(sim, node);
        sim_wait_for(sim, check_settled, PATIENCE_US, "after a restart of the emptied store");
    }
}

static const char *find_chunk(const struct sim *sim)
{
    static thread_local char text[200];
    struct stored found = find_stored(sim, KEY_CHUNKS);
    if (found.key.size == 0)
        found = find_stored(sim, KEY_PAGES);
    for (unsigned i = 0; found.key.size == 0 && i < sim->node_count; i++) {
        const struct disk_space *bodies = &sim->nodes[i].disk.spaces[DISK_BODIES];
        if (bodies->count > 0)
            found = (struct stored){.key = blob_slice(bodies->pairs[0].key), .node = i};
    }
    if (found.key.size == 0)
        return NULL;
    snprintf(text, sizeof text, "node %u has %.*s", found.node, (int)found.key.size,
             (const char *)found.key.data);
    return text;
}

static const char *is_repairing(struct sim *sim)
{
    for (unsigned i = 0; find_chunk(sim) != NULL && i < sim->node_count; i++) {
        enum sweep_repair_state state = sim->nodes[i].core->retire->sweep.repair.state;
        if (state == REPAIR_WANTED || state == REPAIR_RUNNING)
            return "a repair does not end";
    }
    return NULL;
}

void emptied_check(struct sim *sim)
{
    if (find_chunk(sim) == NULL || references_miss_a_node(sim, serving_node(sim)))
        /* A node that was never removed blocks the sweep
         * (protocol/orphaned-chunks.md#chunks-that-stay). */
        return;
    trace_say(sim, NULL, "the store is emptied");
    sim->is_emptied = true;
    if (sim->movers != NULL)
        remove_files(sim);
    sim_wait_for(sim, delete_records, PATIENCE_US, "while the store is emptied");
    restart_nodes(sim);
    snapshots_turn_off(sim); /* a node that had not read the settings yet has reported it as off */
    /* One grace passes for the sessions of the restart, and one for those that a repair retires. */
    uint64_t end_us = sim->now_us + 2 * grace_max_us(serving_node(sim)->core) + PATIENCE_US;
    while (find_chunk(sim) != NULL) {
        if (sim->now_us >= end_us)
            sim_fail(sim, "the store is empty, but %s", find_chunk(sim));
        for (unsigned i = 0; i < sim->node_count; i++)
            if (sim->nodes[i].storing)
                retire_sweep_again(sim->nodes[i].core);
        sim_wait_for(sim, is_repairing, PATIENCE_US, "in the emptied store");
        sim_loop_until(sim, sim->now_us + 2 * SECOND);
    }
}
