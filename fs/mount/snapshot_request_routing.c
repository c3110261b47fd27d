/* Routing to snapshots, and their lifetime in a mount; see snapshot_request_routing.h.
 *
 * A view is in use while it has open files or requests, or /proc shows a working directory or a
 * mount in it. Its snapshot is held from the first open until LINGER_NS after the last use, which
 * bridges the pauses of a program that opens one file after the other.
 *
 * The kernel keeps inodes until memory is short. So it is asked to forget a view that has been idle
 * for a while, and the view is freed once it has. A view that the kernel still refers to is never
 * freed: a working directory that we cannot see keeps working, and a node is never misread.
 *
 * An NFS client keeps a handle after the kernel has forgotten its node. The nodes of snapshots and
 * of .toystore have no handle records, so with -o export the last FORGETS_MAX such FORGETs are
 * postponed. Their inodes and views stay until then, or until the views are crowded. */
#include "mount/snapshot_request_routing.h"
#include "mount/mount_table.h"
#include "mount/mounted_snapshot.h"
#include "mount/procfs_access.h"
#include "fs/core/handover/mount_handover.h"
#include "fs/core/store/fs_priv.h"

#include <stdlib.h>

enum { VIEWS_MANY = 64, VIEWS_CROWDED = 192 };
enum { FORGETS_MAX = FS_KNOWN_MAX };

#define SECOND    1000000000ull
#define LINGER_NS (10 * SECOND)
#define IDLE_NS   (60 * SECOND)
#define SCAN_NS   (2 * SECOND) /* between two scans of /proc, at least */
enum { SCAN_COST = 200 };      /* and at least this many times the duration of a scan */

struct entry {
    struct mounted_snapshot *view; /* the snapshot's view; NULL: the slot is free */
    uint64_t top;                  /* node id of the snapshot's directory in .toystore/at */
    struct slice name;             /* name of the snapshot's directory, borrowed */
    uint32_t serial;               /* serial number of the view, never reused */
    uint64_t used_ns;
    bool pinned;  /* true if the last scan found a working directory or a mount in the snapshot */
    bool scanned; /* no request has come since the last scan, so `pinned` is current */
    /* True if the kernel was asked to forget the view, and no request has come since. */
    bool evicted;
};

struct postponed_forget {
    struct list link;
    uint64_t node, count;
};

struct snapshot_fs {
    struct fs *present;
    struct fs_config config;
    struct fs_memory memory; /* one cache of chunks for all views */
    bool is_part, ending;
    /* Indexed by the number of the view, from 1 on. */
    struct entry entries[MOUNTED_SNAPSHOTS_MAX + 1];
    size_t count;
    uint32_t serial;
    unsigned device;
    uint64_t next_scan_ns;
    uint64_t scan_begun_ns; /* start time of the scan of /proc; 0: no scan is in progress */
    struct map found;       /* the names in use; belongs to the scan's thread while that runs */
    struct list forgets;    /* struct postponed_forget, the oldest first */
    size_t forget_count;
};

struct snapshot_fs *snapshot_fs_new(struct fs *present, const struct fs_config *config,
                                    bool is_part)
{
    struct snapshot_fs *snapshots = base_alloc(sizeof *snapshots);
    *snapshots = (struct snapshot_fs){.present = present, .config = *config, .is_part = is_part};
    fs_memory_init(&snapshots->memory);
    list_init(&snapshots->forgets);
    return snapshots;
}

static uint64_t now_ns_of(const struct snapshot_fs *snapshots)
{
    return snapshots->config.face.now_ns(snapshots->config.face.arg);
}

static struct entry *entry_new(struct snapshot_fs *snapshots, unsigned number, uint64_t top,
                               uint32_t serial)
{
    struct entry *entry = &snapshots->entries[number];
    *entry = (struct entry){.top = top,
                            .name = fs_snapshot_enter(snapshots->present, top),
                            .serial = serial,
                            .used_ns = now_ns_of(snapshots)};
    entry->view =
        mounted_snapshot_new(&(struct mounted_snapshot_config){.present = snapshots->present,
                                                               .config = &snapshots->config,
                                                               .memory = &snapshots->memory,
                                                               .top = top,
                                                               .name = entry->name,
                                                               .number = number,
                                                               .serial = serial});
    snapshots->count++;
    return entry;
}

static void entry_free(struct snapshot_fs *snapshots, struct entry *entry)
{
    mounted_snapshot_free(entry->view);
    fs_snapshot_leave(snapshots->present, entry->top);
    *entry = (struct entry){0};
    snapshots->count--;
}

static void forget_now(struct snapshot_fs *snapshots, uint64_t node, uint64_t count)
{
    const struct mounted_snapshot *view = snapshots->entries[mounted_snapshot_number(node)].view;
    if (mounted_snapshot_number(node) == 0)
        fs_forget(snapshots->present, node, count);
    else if (view)
        fs_forget(mounted_snapshot_fs(view), mounted_snapshot_inner_node(node), count);
}

static void forget_postpone(struct snapshot_fs *snapshots, uint64_t node, uint64_t count)
{
    struct postponed_forget *forget = base_alloc(sizeof *forget);
    *forget = (struct postponed_forget){.node = node, .count = count};
    list_push_back(&snapshots->forgets, &forget->link);
    snapshots->forget_count++;
}

/* Applies the oldest postponed FORGETs, until at most `kept` are left. */
static void forgets_trim(struct snapshot_fs *snapshots, size_t kept)
{
    LIST_ITEMS (struct postponed_forget, forget, &snapshots->forgets, link) {
        if (snapshots->forget_count <= kept)
            break;
        list_remove(&forget->link);
        snapshots->forget_count--;
        forget_now(snapshots, forget->node, forget->count);
        free(forget);
    }
}

void snapshot_fs_free(struct snapshot_fs *snapshots)
{
    LIST_ITEMS (struct postponed_forget, forget, &snapshots->forgets, link)
        free(forget);
    map_free(&snapshots->found);
    for (unsigned i = 1; i <= MOUNTED_SNAPSHOTS_MAX; i++)
        if (snapshots->entries[i].view && mounted_snapshot_idle(snapshots->entries[i].view))
            entry_free(snapshots, &snapshots->entries[i]);
    if (snapshots->count == 0) /* otherwise the node has ended first, and the process is exiting */
        free(snapshots);
}

/* ---- which views are in use ---- */

static void scan_on_name(void *arg, struct slice name)
{
    struct snapshot_fs *snapshots = arg;
    map_put(&snapshots->found, name, snapshots);
}

/* Runs on the thread of the scans' queue. No request waits for it. */
static void scan_run(void *arg)
{
    struct snapshot_fs *snapshots = arg;
    proc_allow_waiting();
    mounts_snapshots_in_use(snapshots->device, scan_on_name, snapshots);
}

static void scan_on_done(void *arg)
{
    struct snapshot_fs *snapshots = arg;
    uint64_t begun_ns = snapshots->scan_begun_ns, now_ns = now_ns_of(snapshots);
    for (unsigned i = 1; i <= MOUNTED_SNAPSHOTS_MAX; i++) {
        struct entry *entry = &snapshots->entries[i];
        entry->pinned = entry->view && map_get(&snapshots->found, entry->name) != NULL;
        /* A chdir(2) may still be completing after our last reply. */
        entry->scanned = begun_ns > entry->used_ns + SECOND / 2;
    }
    map_free(&snapshots->found);
    snapshots->scan_begun_ns = 0;
    snapshots->next_scan_ns =
        now_ns + min_u64(max_u64(SCAN_NS, (now_ns - begun_ns) * SCAN_COST), LINGER_NS / 2);
}

static bool is_open(const struct snapshot_fs *snapshots, const struct entry *entry)
{
    return snapshots->is_part || fs_has_open(mounted_snapshot_fs(entry->view)) ||
           !mounted_snapshot_idle(entry->view);
}

static void scan_begin(struct snapshot_fs *snapshots, unsigned device,
                       struct invalidate_queue *queue)
{
    bool needed = false;
    for (unsigned i = 1; i <= MOUNTED_SNAPSHOTS_MAX; i++) {
        const struct entry *entry = &snapshots->entries[i];
        needed = needed ||
                 (entry->view && !is_open(snapshots, entry) && (entry->pinned || !entry->scanned));
    }
    if (!needed)
        return;
    snapshots->device = device;
    snapshots->scan_begun_ns = now_ns_of(snapshots);
    invalidate_call(queue, scan_run, scan_on_done, snapshots);
}

static void sweep_entry(struct snapshot_fs *snapshots, struct entry *entry, uint64_t now_ns,
                        uint64_t idle_ns)
{
    if (entry->pinned || snapshots->is_part || fs_has_open(mounted_snapshot_fs(entry->view))) {
        entry->used_ns = now_ns;
        mounted_snapshot_hold(entry->view);
        return;
    }
    if (!entry->scanned || !mounted_snapshot_idle(entry->view))
        return;
    if (now_ns - entry->used_ns >= min_u64(LINGER_NS, idle_ns))
        mounted_snapshot_unhold(entry->view);
    if (now_ns - entry->used_ns < idle_ns)
        return;
    if (!entry->evicted)
        fs_snapshot_evict(snapshots->present, entry->top);
    entry->evicted = true;
    if (fs_forgotten(mounted_snapshot_fs(entry->view)))
        entry_free(snapshots, entry);
}

void snapshot_fs_sweep(struct snapshot_fs *snapshots, unsigned device,
                       struct invalidate_queue *scans)
{
    if (snapshots->count == 0 || snapshots->ending)
        return;
    bool crowded = snapshots->count >= VIEWS_CROWDED;
    if (crowded)
        forgets_trim(snapshots, 0);
    if (snapshots->scan_begun_ns == 0 &&
        (crowded || now_ns_of(snapshots) >= snapshots->next_scan_ns))
        scan_begin(snapshots, device, scans);
    uint64_t idle_ns = crowded ? 0 : snapshots->count >= VIEWS_MANY ? LINGER_NS : IDLE_NS;
    for (unsigned i = 1; i <= MOUNTED_SNAPSHOTS_MAX; i++)
        if (snapshots->entries[i].view)
            sweep_entry(snapshots, &snapshots->entries[i], now_ns_of(snapshots), idle_ns);
}

void snapshot_fs_end(struct snapshot_fs *snapshots)
{
    snapshots->ending = true;
    for (unsigned i = 1; i <= MOUNTED_SNAPSHOTS_MAX; i++)
        if (snapshots->entries[i].view)
            mounted_snapshot_unhold(snapshots->entries[i].view);
}

/* ---- requests ---- */

/* Returns the entry for a node of .toystore/at, creating its view if needed. NULL: too many views
 * are in use. */
static struct entry *entry_at(struct snapshot_fs *snapshots, uint64_t top)
{
    unsigned number = 0;
    for (unsigned i = MOUNTED_SNAPSHOTS_MAX; i >= 1; i--) {
        if (snapshots->entries[i].view == NULL)
            number = i;
        else if (snapshots->entries[i].top == top)
            return &snapshots->entries[i];
    }
    if (number == 0)
        return NULL;
    return entry_new(snapshots, number, top, ++snapshots->serial);
}

struct fs *snapshot_fs_present(const struct snapshot_fs *snapshots)
{
    return snapshots->present;
}

bool snapshot_fs_has(struct fs *present, uint64_t node)
{
    return mounted_snapshot_number(node) != 0 || fs_snapshot_time(present, node) != 0;
}

struct mounted_snapshot *snapshot_fs_view_of(const struct snapshot_fs *snapshots, uint64_t node)
{
    unsigned number = mounted_snapshot_number(node);
    for (unsigned i = 1; number == 0 && i <= MOUNTED_SNAPSHOTS_MAX; i++)
        if (snapshots->entries[i].top == node)
            number = i;
    return snapshots->entries[number].view;
}

size_t snapshot_fs_enter(struct snapshot_fs *snapshots, struct ops *ops, void *bytes, size_t size,
                         uint8_t ret_answer[PROTOCOL_REFUSAL_SIZE])
{
    uint64_t *node = protocol_node(bytes, size);
    if (node == NULL || !snapshot_fs_has(snapshots->present, *node))
        return 0;
    unsigned number = mounted_snapshot_number(*node);
    if (number == 0 && protocol_access(bytes, size).wants_parent) /* that is .toystore/at */
        return 0;
    struct entry *entry = number ? &snapshots->entries[number] : entry_at(snapshots, *node);
    if (entry == NULL || entry->view == NULL)
        return protocol_refuse(bytes, size, entry ? ESTALE : ENFILE, ret_answer);
    *node = number ? mounted_snapshot_inner_node(*node) : FS_ROOT;
    entry->used_ns = now_ns_of(snapshots);
    entry->scanned = entry->evicted = false;
    ops->fs = mounted_snapshot_fs(entry->view);
    ops->view = entry->view;
    enum protocol_effect does = protocol_effect(bytes, size);
    if (does != PROTOCOL_READS)
        return protocol_refuse(bytes, size, does == PROTOCOL_LOCKS ? 0 : EROFS, ret_answer);
    if (mounted_snapshot_gone(entry->view) && !ops->extra.closes)
        return protocol_refuse(bytes, size, ESTALE, ret_answer);
    if ((ops->extra.opens || snapshots->is_part) && !snapshots->ending)
        mounted_snapshot_hold(entry->view);
    return 0;
}

void snapshot_fs_leave(struct snapshot_fs *snapshots, struct ops *ops)
{
    ops->fs = snapshots->present;
    ops->view = NULL;
}

void snapshot_fs_forget(struct snapshot_fs *snapshots, uint64_t node, uint64_t count)
{
    if (!snapshots->config.exports || node_lasts(node)) {
        forget_now(snapshots, node, count);
        return;
    }
    forget_postpone(snapshots, node, count);
    forgets_trim(snapshots, FORGETS_MAX);
}

/* ---- a handover ---- */

bool snapshot_fs_is_idle(const struct snapshot_fs *snapshots)
{
    for (unsigned i = 1; i <= MOUNTED_SNAPSHOTS_MAX; i++)
        if (snapshots->entries[i].view && !mounted_snapshot_idle(snapshots->entries[i].view))
            return false;
    return true;
}

static void forgets_state(struct state_io *io, struct snapshot_fs *snapshots)
{
    size_t count = state_count(io, snapshots->forget_count);
    for (size_t i = 0; state_is_read(io) && i < count; i++)
        forget_postpone(snapshots, 0, 0);
    LIST_ITEMS (struct postponed_forget, forget, &snapshots->forgets, link) {
        STATE_FIELD(io, forget->node);
        STATE_FIELD(io, forget->count);
    }
}

void snapshot_fs_state(struct state_io *io, struct snapshot_fs *snapshots)
{
    STATE_FIELD(io, snapshots->serial);
    for (unsigned i = 1; i <= MOUNTED_SNAPSHOTS_MAX; i++) {
        const struct entry *entry = &snapshots->entries[i];
        uint64_t top = state_number(io, entry->top);
        if (top == 0 || !state_require(io, fs_snapshot_time(snapshots->present, top) != 0))
            continue;
        struct state_group group = state_begin(io);
        uint32_t serial = (uint32_t)state_number(io, entry->serial);
        if (state_is_read(io))
            entry_new(snapshots, i, top, serial);
        fs_handover_state(io, mounted_snapshot_fs(entry->view));
        if (state_is_read(io))
            fs_handover_release_unused(mounted_snapshot_fs(entry->view));
        state_end(io, group);
    }
    forgets_state(io, snapshots);
}
