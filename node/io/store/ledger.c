/* ledger: the core's commits on a store. The commits of a turn become one write, once the large
 * values among them are on the disk, and the rows that the write looks up are in memory.
 *
 * Enters from io/driver.c with ACTION_COMMIT; leaves to the store, and to the core as
 * EVENT_COMMITTED. */
#include "io/store/ledger.h"
#include "base/bulk_buffer.h"
#include "base/container_shrinking.h"
#include "io/recovery/quarantine.h"
#include "io/scratch_file_jobs.h"
#include "io/store/rocks.h"
#include "io/store/stores.h"
#include "wire/messages.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/sysinfo.h>
#include <unistd.h>

enum { NOTE_RETRY_MS = 60000 };
enum {
    ERROR_PAUSE_MIN_MS = 10000,
    ERROR_PAUSE_MAX_MS = 3600000,
    ERROR_PAUSE_GROWTH = 6,
    ERRORS_ENDED_MS = 60000 /* an error after so long without one is logged at once */
};

void ledger_init(struct ledger *ledger, struct driver *driver, struct toystore_store *store,
                 const char *data)
{
    *ledger = (struct ledger){.driver = driver, .store = store, .data = data};
    list_init(&ledger->groups);
    list_init(&ledger->purges);
    pthread_mutex_init(&ledger->mutex, NULL);
    pthread_cond_init(&ledger->job_ended, NULL);
    ledger->workers = workers_new(&driver->loop);
    ledger->readers = readers_new(ledger->workers, store);
    list_init(&ledger->due_reads);
    list_init(&ledger->waiting_reads);
    ledger_sync_init(ledger);
    ledger_names_init(ledger);
    start_file_open(&ledger->start, store, data);
}

void ledger_waiters_add(struct fifo *waiters, struct ledger_waiter waiter)
{
    *(struct ledger_waiter *)fifo_push(waiters, sizeof waiter) = waiter;
}

/* ---- what is not in the store yet ---- */

static struct slice pending_key(struct buf *out, enum toystore_space space, struct slice key)
{
    uint8_t byte = (uint8_t)space;
    out->size = 0;
    buf_append(out, &byte, 1);
    buf_append(out, key.data, key.size);
    return buf_slice(out);
}

static void index_write(struct ledger_group *group, struct batch_write *write)
{
    if (group->indexed_spaces & 1u << write->space)
        map_put(&group->pending,
                pending_key(&group->ledger->name, write->space, blob_slice(write->key)), write);
}

/* Most writes are index rows, which are rarely loaded. A space therefore enters group->pending
 * only with its first load. */
static void index_space(struct ledger_group *group, enum toystore_space space)
{
    if (group->indexed_spaces & 1u << space)
        return;
    group->indexed_spaces |= 1u << space;
    for (size_t i = 0; i < group->batch_count; i++)
        for (size_t k = 0; k < group->batches[i].count; k++)
            if (group->batches[i].writes[k].space == space)
                index_write(group, &group->batches[i].writes[k]);
}

const struct batch_write *ledger_find_pending(struct ledger *ledger, enum toystore_space space,
                                              struct slice key)
{
    for (struct list *link = ledger->groups.prev; link != &ledger->groups; link = link->prev) {
        struct ledger_group *group = container_of(link, struct ledger_group, link);
        index_space(group, space);
        const struct batch_write *write =
            map_get(&group->pending, pending_key(&ledger->name, space, key));
        if (write != NULL)
            return write;
    }
    return NULL;
}

static void add_write(struct ledger *ledger, struct ledger_group *group, struct batch_write *write)
{
    ARRAY_RESERVE(group->writes, group->write_count, group->write_capacity, 16);
    struct slice key = blob_slice(write->key), value = blob_slice(write->value);
    group->writes[group->write_count++] =
        (struct toystore_write){.space = write->space,
                                .remove = write->remove,
                                .key = {key.data, key.size},
                                .value = {value.data, value.size}};
    size_t bytes = key.size + value.size + write->rest.size;
    group->bytes += bytes;
    ledger->bytes += bytes;
    index_write(group, write);
}

static struct ledger_group *group_to_add(struct ledger *ledger, bool is_alone)
{
    struct ledger_group *group = container_of(ledger->groups.prev, struct ledger_group, link);
    if (!list_empty(&ledger->groups) && group->state == GROUP_OPEN &&
        group->bytes < BATCH_BYTES_MAX && !is_alone)
        return group;
    ledger_stage_begin(ledger);
    group = ledger->spare;
    ledger->spare = NULL;
    if (group == NULL) {
        group = base_alloc(sizeof *group);
        group->ledger = ledger;
        group->reads.rows.keeps_hits = true;
        list_init(&group->jobs);
        list_init(&group->followers);
    }
    group->state = is_alone ? GROUP_CLOSED : GROUP_OPEN;
    list_push_back(&ledger->groups, &group->link);
    return group;
}

static void group_add_batch(struct ledger_group *group, struct batch *batch)
{
    ARRAY_RESERVE(group->batches, group->batch_count, group->batch_capacity, 2);
    ledger_body_changes(group, batch);
    group->batches[group->batch_count++] = *batch;
    *batch = (struct batch){0};
}

static void group_free(struct ledger_group *group)
{
    free(group->writes);
    free(group->batches);
    free(group->changes);
    fifo_free(&group->waiters);
    free(group);
}

static void group_end(struct ledger *ledger, struct ledger_group *group)
{
    for (size_t i = 0; i < group->batch_count; i++)
        batch_free(&group->batches[i]);
    for (struct list *link; (link = list_pop_front(&group->followers)) != NULL;)
        list_push_back(&ledger->due_reads, link);
    attempt_release(&group->reads);
    ledger->sharing_groups -= group->may_share;
    group->may_share = false;
    map_free(&group->pending);
    group->pending = (struct map){0};
    group->indexed_spaces = 0;
    ledger->bytes -= group->bytes;
    bool is_oversized =
        capacity_to_keep(group->write_count, group->write_capacity) < group->write_capacity;
    group->write_count = group->batch_count = group->change_count = group->bytes = 0;
    list_remove(&group->link);
    if (ledger->spare == NULL && !is_oversized)
        ledger->spare = group;
    else
        group_free(group);
}

/* ---- room ---- */

enum {
    TINY = 512,               /* a tombstone, a promise */
    SMALL = 2048,             /* records of this size are not worth a look at the disk each */
    UNMEASURED_MAX = 1 << 18, /* but together, after so many bytes, they are */
    MEASURED_VALID_MS = 20,   /* for larger ones; another program may fill the disk */
    LAST_RESERVE_SHARE = 8,   /* the part of the reserve that BATCH_DECIDES and tiny files leave */
    SHORT_RESERVES = 3,       /* see space_is_short() */
};

/* A compaction needs the workspace at most, and never more than the size of the database. */
static uint64_t reserve_on(const struct ledger *ledger, const struct statvfs *disk_now)
{
    return min_u64(max_u64(DISK_RESERVE_BYTES, ledger->table_bytes),
                   rocks_workspace(disk_now->f_blocks * disk_now->f_frsize));
}

/* The reserve file is a part of the reserve, so it counts as free. But new data must neither get the
 * space that the file has lent out, nor leave the database with that file alone. */
static uint64_t room_on(const struct ledger *ledger, const struct statvfs *disk_now)
{
    const struct reserve_file *file = ledger->store != NULL ? rocksdb_reserve(ledger->store) : NULL;
    uint64_t left = disk_now->f_bavail * disk_now->f_frsize;
    if (file == NULL)
        return left;
    uint64_t wanted = atomic_load(&file->wanted_bytes);
    uint64_t total = left + atomic_load(&file->held_bytes);
    return min_u64(total, 2 * (total - min_u64(total, wanted)));
}

uint64_t ledger_free_reserve(const struct ledger *ledger)
{
    const struct reserve_file *file = rocksdb_reserve(ledger->store);
    uint64_t wanted = file != NULL ? atomic_load(&file->wanted_bytes) : 0;
    return ledger->reserve - min_u64(wanted, ledger->reserve / 2);
}

void ledger_measure_room(struct ledger *ledger)
{
    struct statvfs now;
    ledger->unmeasured = 0;
    ledger->measured_ms = uv_now(&ledger->driver->loop);
    ledger->room = UINT64_MAX;
    if (ledger->data == NULL || statvfs(ledger->data, &now) < 0)
        return;
    ledger->room = room_on(ledger, &now);
    ledger->reserve = reserve_on(ledger, &now);
}

/* From here on, rewriting a record must not take as much space as the record itself. */
static bool space_is_short(const struct ledger *ledger)
{
    return ledger->room / SHORT_RESERVES < ledger->reserve;
}

static bool room_is_recent(const struct ledger *ledger)
{
    return uv_now(&ledger->driver->loop) - ledger->measured_ms < MEASURED_VALID_MS;
}

void ledger_refresh_room(struct ledger *ledger)
{
    if (!room_is_recent(ledger) || space_is_short(ledger))
        ledger_measure_room(ledger);
}

static size_t added_bytes(const struct batch *batch)
{
    size_t added = 0;
    for (size_t i = 0; i < batch->count; i++) {
        const struct batch_write *write = &batch->writes[i];
        if (write->space == TOYSTORE_RECORDS || write->space == TOYSTORE_HINTS)
            added += blob_slice(write->value).size + write->rest.size;
    }
    return added;
}

/* BATCH_UNBLOCKS may take the free space, and then half of the reserve file. */
static bool unblocking_fits(const struct ledger *ledger, size_t added)
{
    const struct reserve_file *file = rocksdb_reserve(ledger->store);
    if (file == NULL || atomic_load(&file->wanted_bytes) == 0 || ledger->room >= ledger->reserve)
        return ledger->room >= ledger->reserve / LAST_RESERVE_SHARE + added;
    return reserve_file_free_beside(file) + atomic_load(&file->held_bytes) >=
           atomic_load(&file->wanted_bytes) / 2 + added;
}

/* Does the batch add data that a full disk refuses? The reserve is for the node's own state, for
 * compaction and for the tombstones that make room again; small records may use half of it, and tiny
 * ones most of it. */
static bool too_much(struct ledger *ledger, const struct batch *batch)
{
    size_t added = added_bytes(batch);
    bool is_recent = room_is_recent(ledger);
    if (batch->need == BATCH_OPTIONAL) {
        if (!is_recent)
            ledger_measure_room(ledger);
        return ledger->room < ledger->reserve;
    }
    if (added <= TINY && batch->need != BATCH_UNBLOCKS &&
        !(batch->need == BATCH_ADDS && batch->creates_file))
        return false;
    ledger->unmeasured += added;
    if ((added > SMALL && !is_recent) || ledger->unmeasured > UNMEASURED_MAX ||
        ledger->room < ledger->reserve + UNMEASURED_MAX)
        ledger_measure_room(ledger);
    if (batch->need == BATCH_UNBLOCKS)
        return !unblocking_fits(ledger, added);
    if (batch->need == BATCH_DECIDES)
        return ledger->room < ledger->reserve / LAST_RESERVE_SHARE + added;
    if (batch->need != BATCH_ADDS)
        return false;
    if (added > SMALL)
        return ledger->room < ledger->reserve + added;
    return ledger->room < ledger->reserve / (added > TINY ? 2 : LAST_RESERVE_SHARE);
}

/* ---- commits ---- */

static void add_and_stage(struct ledger *ledger, struct ledger_group *group,
                          struct batch_write *write)
{
    bool stages = ledger_stages(ledger, write);
    if (!stages)
        batch_join_parts(write);
    add_write(ledger, group, write);
    if (stages) {
        struct slice value = blob_slice(write->value);
        const struct toystore_bytes parts[2] = {{value.data, value.size},
                                                {write->rest.data, write->rest.size}};
        ledger_stage(ledger, group, parts);
    }
}

void ledger_commit_action(struct ledger *ledger, struct action *action)
{
    struct ledger_waiter waiter = {.resume = action->resume,
                                   .durable = action->durable,
                                   .confirms_bodies = action->batch.count == 0 ||
                                                      action->batch.body.kind == BODY_ATTACH};
    if (ledger->store == NULL || (action->batch.count == 0 && !action->durable)) {
        ledger_waiters_add(&ledger->done, waiter);
        return;
    }
    ledger_bodies_before_commit(ledger, action);
    if (too_much(ledger, &action->batch)) {
        ledger_body_refused(ledger, &action->batch.body);
        waiter.status = -ENOSPC;
        ledger_waiters_add(&ledger->done, waiter);
        return;
    }
    /* Only a sync deletes a replaced value file. Waiting for it paces a mass deletion. Earlier
     * releases made a file of every record over 32 KiB. */
    if (action->batch.need == BATCH_REWRITES && space_is_short(ledger) &&
        is_bulk(added_bytes(&action->batch)))
        waiter.durable = true;
    bool may_share = ledger_body_may_share(ledger, &action->batch.body);
    struct ledger_group *group = group_to_add(ledger, may_share);
    group->may_share = may_share;
    ledger->sharing_groups += may_share;
    for (size_t i = 0; i < action->batch.count; i++)
        add_and_stage(ledger, group, &action->batch.writes[i]);
    group_add_batch(group, &action->batch);
    ledger_waiters_add(&group->waiters, waiter);
    if (ledger->bytes >= LEDGER_BYTES_MAX)
        ledger_flush_all(ledger);
    else if (group->bytes >= BATCH_BYTES_MAX || (may_share && ledger->sharing_groups == 1))
        ledger_flush(ledger);
}

void ledger_complain(struct ledger *ledger, const char *what, int status)
{
    uint64_t now_ms = uv_hrtime() / 1000000;
    char unlogged[64] = "";
    if (now_ms - ledger->errors.last_ms >= ERRORS_ENDED_MS)
        ledger->errors.pause_ms = 0;
    ledger->errors.last_ms = now_ms;
    if (now_ms - ledger->errors.logged_ms < ledger->errors.pause_ms) {
        ledger->errors.unlogged++;
        return;
    }
    if (ledger->errors.unlogged > 0)
        snprintf(unlogged, sizeof unlogged, "; %llu more errors since the last such line",
                 (unsigned long long)ledger->errors.unlogged);
    ledger->errors.unlogged = 0;
    ledger->errors.logged_ms = now_ms;
    ledger->errors.pause_ms = min_u64(
        max_u64(ERROR_PAUSE_GROWTH * ledger->errors.pause_ms, ERROR_PAUSE_MIN_MS), ERROR_PAUSE_MAX_MS);
    bool gone = ledger->data != NULL && access(ledger->data, F_OK) < 0;
    driver_log(ledger->driver, 0, "%s%s%s: %s%s%s", ledger->data != NULL ? ledger->data : "",
               ledger->data != NULL ? ": " : "", what, strerror(-status),
               gone
                   ? " (the directory is gone: stop this node, and put it back or replace the node)"
                   : "",
               unlogged);
}

/* Decides when records are stored as deltas. Older programs cannot read those, but they refuse the
 * data directory once the protocol version is active. Corruption of a base also destroys the later
 * versions in its chain, so an only copy takes that risk just to get out of a full disk. */
static enum rocksdb_deltas deltas_wanted(const struct ledger *ledger)
{
    const struct core *core = ledger->driver->core;
    if (core_protocol(core) < PROTOCOL_DELTAS)
        return DELTAS_NEVER;
    if (space_is_short(ledger))
        return DELTAS_ALWAYS;
    return core_is_replicated(core) ? DELTAS_ON_DURABLE : DELTAS_NEVER;
}

static bool is_first(const struct ledger *ledger, const struct ledger_group *group)
{
    return ledger->groups.next == &group->link;
}

static bool group_read(struct ledger *ledger, struct ledger_group *group, bool may_wait);

/* The next turn writes the first group. The others go on reading meanwhile. */
static void group_on_rows_read(struct attempt *reads)
{
    struct ledger_group *group = container_of(reads, struct ledger_group, reads);
    if (!is_first(group->ledger, group) && !group->ledger->driver->closing)
        group_read(group->ledger, group, false);
}

/* Makes the reads of a staged group's write, so that the write finds their rows in memory. Returns
 * false if threads have to fetch some. A shared body's change is translated for good only in the
 * first group, since the translation depends on all earlier writes. */
static bool group_read(struct ledger *ledger, struct ledger_group *group, bool may_wait)
{
    struct batch translated = {0};
    if (may_wait)
        attempt_release(&group->reads);
    ledger_stage_take(group);
    attempt_begin(&group->reads, may_wait ? NULL : ledger->readers, JOB_CLIENT, group_on_rows_read);
    if (group->may_share)
        ledger_body_translate(ledger, &group->changes[0], &translated);
    for (size_t i = 0; i < group->change_count && ledger->bodies.packs != NULL; i++)
        packs_read_before_write(ledger->bodies.packs,
                                group->may_share ? &translated.body : &group->changes[i]);
    if (ledger->store->ops == &store_rocksdb) {
        rocksdb_use_deltas(ledger->store, deltas_wanted(ledger));
        rocksdb_read_before_write(ledger->store, group->writes, group->write_count);
    }
    group->state = attempt_end(&group->reads) ? GROUP_READ : GROUP_CLOSED;
    if (group->state == GROUP_READ && group->may_share && is_first(ledger, group)) {
        ledger->bodies.sharing.in_use |= group->changes[0].kind == BODY_SHARE;
        group->change_count = 0;
        for (size_t i = 0; i < translated.count; i++)
            add_write(ledger, group, &translated.writes[i]);
        group_add_batch(group, &translated);
    }
    batch_free(&translated);
    return group->state == GROUP_READ;
}

static int group_write(struct ledger *ledger, struct ledger_group *group)
{
    if (group->write_count == 0)
        return 0;
    int status = ledger_stage_take(group);
    struct bodies *bodies = ledger->bodies.store;
    for (size_t i = 0; i < group->change_count && status < 0; i++)
        ledger_body_refused(ledger, &group->changes[i]);
    if (status == 0)
        status = bodies->ops->write(bodies, group->writes, group->write_count, group->changes,
                                    group->change_count);
    ledger_stage_end(ledger, group, status == 0);
    if (status < 0) {
        ledger_complain(ledger, "the store could not write", status);
        ledger_device_note_error(ledger, status);
        ledger->room = 0; /* looked at anew */
    } else {
        for (size_t i = 0; i < group->write_count; i++)
            start_file_note(&ledger->start, &group->writes[i]);
        ledger_soil(ledger);
    }
    return status;
}

static void group_commit(struct ledger *ledger, struct ledger_group *group)
{
    int status = group_write(ledger, group);
    for (struct ledger_waiter waiter; fifo_pop(&group->waiters, &waiter, sizeof waiter);) {
        waiter.status = status;
        waiter.written = status == 0;
        ledger_waiters_add(waiter.durable && status == 0 ? &ledger->unsynced : &ledger->done,
                           waiter);
    }
    group_end(ledger, group);
    ledger_sync_wanted(ledger);
}

void ledger_flush(struct ledger *ledger)
{
    ledger_stage_begin(ledger);
    LIST_EACH(link, &ledger->groups)
    {
        struct ledger_group *group = container_of(link, struct ledger_group, link);
        bool is_next = is_first(ledger, group);
        if ((group->state == GROUP_READ && !is_next) || attempt_waits(&group->reads) ||
            !ledger_staged(ledger, group))
            continue;
        if (group_read(ledger, group, false) && is_next)
            group_commit(ledger, group);
    }
}

void ledger_flush_all(struct ledger *ledger)
{
    ledger_stage_begin(ledger);
    while (!list_empty(&ledger->groups)) {
        struct ledger_group *group = container_of(ledger->groups.next, struct ledger_group, link);
        ledger_stage_wait(ledger, group);
        group_read(ledger, group, true);
        group_commit(ledger, group);
    }
}

struct ledger_group *ledger_last_unwritten(struct ledger *ledger)
{
    ledger_flush(ledger);
    if (list_empty(&ledger->groups))
        return NULL;
    struct ledger_group *group = container_of(ledger->groups.prev, struct ledger_group, link);
    if (group->state == GROUP_OPEN)
        group->state = GROUP_CLOSED;
    return group;
}

/* The core's active version rises only when the commit that stores it has been synced. */
static void note_protocol(struct ledger *ledger)
{
    struct driver *driver = ledger->driver;
    unsigned version = core_protocol(driver->core);
    if (driver->options.note_protocol == NULL || version <= ledger->noted_protocol ||
        uv_now(&driver->loop) < ledger->note_again_ms)
        return;
    int status = driver->options.note_protocol(ledger->data, version);
    if (status == 0) {
        ledger->noted_protocol = version;
        return;
    }
    ledger->note_again_ms = uv_now(&driver->loop) + NOTE_RETRY_MS;
    driver_log(driver, 1,
               "%s/CLUSTER: cannot record the directory's new format: %s; the node goes on, and "
               "tries again",
               ledger->data, strerror(-status));
}

bool ledger_deliver(struct ledger *ledger)
{
    bool any = ledger_reads_resume(ledger);
    ledger_sync_release(ledger);
    for (struct ledger_waiter waiter; fifo_pop(&ledger->done, &waiter, sizeof waiter);) {
        any = true;
        if (waiter.purge != NULL)
            ledger_purge_synced(waiter.purge, waiter.status);
        else if (waiter.resume.fn != NULL)
            driver_event(ledger->driver, &(struct core_event){.type = EVENT_COMMITTED,
                                                              .resume = waiter.resume,
                                                              .status = waiter.status,
                                                              .written = waiter.written});
    }
    if (any)
        note_protocol(ledger);
    return any;
}

/* A store in memory has the machine's. What a disk keeps for root is none of the store's, nor is
 * the reserve: puts that would take it are refused. */
void ledger_room_action(struct ledger *ledger, const struct action *action)
{
    struct core_event event = {.type = EVENT_ROOM, .resume = action->resume};
    char aside[PATH_MAX];
    struct statvfs disk_now;
    struct sysinfo memory;
    struct body_report report = {0};
    ledger_reclaim_if_due(ledger);
    if (ledger->data != NULL && quarantine_find(ledger->data, aside, sizeof aside))
        event.aside = aside;
    event.names_missing = ledger->names.state == NAMES_MADE;
    event.damaged = ledger->data != NULL && rocks_is_marked(ledger->data) && !event.names_missing &&
                    ledger->names.state != NAMES_UNSYNCED;
    if (ledger->data == NULL && sysinfo(&memory) == 0) {
        event.room_size = (uint64_t)memory.totalram * memory.mem_unit;
        event.room_free = (uint64_t)memory.freeram * memory.mem_unit;
    } else if (ledger->data != NULL && statvfs(ledger->data, &disk_now) == 0) {
        uint64_t size = (disk_now.f_blocks - disk_now.f_bfree + disk_now.f_bavail) * disk_now.f_frsize;
        uint64_t left = min_u64(size, room_on(ledger, &disk_now)), used = size - left;
        /* A check's temporary file must not make snapshots expire. */
        uint64_t scratch = min_u64(used, scratch_jobs_disk_bytes(ledger->driver));
        event.room_free = left + scratch - min_u64(left + scratch, reserve_on(ledger, &disk_now));
        event.room_size = used - scratch + event.room_free;
    } else {
        event.status = -errno;
    }
    ledger_bodies_report(ledger, &event, &report);
    driver_event(ledger->driver, &event);
}

void ledger_free(struct ledger *ledger)
{
    while (!list_empty(&ledger->groups)) /* of a node that never ran */
        group_end(ledger, container_of(ledger->groups.next, struct ledger_group, link));
    if (ledger->spare != NULL)
        group_free(ledger->spare);
    ledger_reads_free(ledger);
    if (ledger->bodies.store != NULL)
        ledger->bodies.store->ops->free(ledger->bodies.store);
    readers_free(ledger->readers);
    workers_free(ledger->workers);
    buf_free(&ledger->name);
    ledger_names_free(ledger);
    ledger_purge_free(ledger);
    blob_unref(&ledger->start_bytes);
    start_file_free(&ledger->start);
    fifo_free(&ledger->done);
    fifo_free(&ledger->unsynced);
    fifo_free(&ledger->syncing);
    fifo_free(&ledger->held);
    pthread_cond_destroy(&ledger->job_ended);
    pthread_mutex_destroy(&ledger->mutex);
    if (ledger->store != NULL)
        ledger->store->ops->close(ledger->store);
}
