/* undelete_tree(): a clone (tree/clone.h) straight to the old path, which goes on after a failure.
 * The regular files that have failed are then tried in earlier snapshots. */
#include "client/trees/undelete.h"

#include "base/sorter.h"
#include "client/omissions.h"
#include "client/progress.h"
#include "client/spill.h"
#include "client/store_io.h"
#include "fs/core/store/fs_priv.h"
#include "rules/lost_chunk.h"
#include "tree/clone.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { OUTAGES_MAX = 3 }; /* failures of the cluster in a row, with no name restored in between */

struct revival {
    struct undeletion *wanted;
    struct store_io past, present;
    bool may_lack_files;
    struct vfs_node *parent; /* of the path, in the present */
    const char *name;        /* its last component */
    struct scratch_map links;
    struct clone_totals totals;
    struct progress progress;
    unsigned failures; /* each was printed */
    unsigned outages;
    uint64_t names_at_outage;
    /* The paths of the regular files that have failed, below the tree. Each value is the last
     * version that was found to be lost, or none. */
    struct sorter casualties[2];

    /* The clone in progress. */
    const char *below; /* its top, below the tree */
    bool is_retry, is_done;
};

static bool has_failed(const struct revival *revival)
{
    return store_io_failed(&revival->past) || store_io_failed(&revival->present);
}

static char *whole_path(const struct revival *revival, const char *path)
{
    return path_join(revival->wanted->path, *revival->below != '\0' ? revival->below : path);
}

/* ---- clones ---- */

static bool clone_on_failure(void *arg, const char *path, mode_t kind, const struct reply *failure)
{
    struct revival *revival = arg;
    const struct toystore_op none = {0};
    if (revival->names_at_outage != revival->totals.names)
        revival->outages = 0;
    revival->names_at_outage = revival->totals.names;
    revival->outages += reply_is_outage(failure);
    if (failure->status == TOYSTORE_EXPIRED && !revival->is_retry)
        revival->past.state = STORE_IO_EXPIRED;
    else if (revival->outages == OUTAGES_MAX)
        store_io_give_up(&revival->present);
    if (has_failed(revival))
        return false;
    char *whole = whole_path(revival, path);
    progress_end(&revival->progress);
    report_path(whole, failure->why);
    free(whole);
    revival->failures++;
    if (S_ISREG(kind) && !revival->is_retry)
        SORTER_ADD(&revival->casualties[0], slice_str(path), BYTES_OF(none));
    return true;
}

static bool clone_on_transient(void *arg, const char *path)
{
    struct revival *revival = arg;
    char *whole = whole_path(revival, path);
    if (revival->may_lack_files)
        omissions_print(whole);
    revival->failures += revival->may_lack_files;
    free(whole);
    return true;
}

static bool clone_on_progress(void *arg)
{
    struct revival *revival = arg;
    revival->progress.files = revival->totals.names;
    revival->progress.done_bytes = revival->totals.bytes;
    progress_update(&revival->progress);
    return true;
}

static void clone_on_done(void *arg, bool is_whole)
{
    (void)is_whole;
    ((struct revival *)arg)->is_done = true;
}

/* Copies the entry `below` the tree from the snapshot `io`. */
static void clone_from(struct revival *revival, struct store_io *io, const char *below)
{
    char *from = path_join(revival->wanted->path, below), *to = path_join(revival->name, below);
    revival->below = below;
    revival->is_done = false;
    clone_start(&(struct clone_options){.source = io->vfs,
                                        .from = {.text = from},
                                        .to = {.at = revival->parent, .text = to},
                                        .links = &revival->links,
                                        .totals = &revival->totals,
                                        .on_failure = clone_on_failure,
                                        .on_transient = clone_on_transient,
                                        .on_progress = clone_on_progress,
                                        .done = clone_on_done,
                                        .arg = revival});
    if (!store_io_run(&revival->present, &revival->is_done))
        revival->past.state = io->state = STORE_IO_DISCONNECTED;
    progress_end(&revival->progress);
    revival->below = "";
    free(from);
    free(to);
}

/* ---- files whose data is lost ---- */

enum data_state { DATA_READABLE, DATA_LOST, DATA_UNKNOWN };

/* Reads all data of a file. Prints the cause unless it is readable. */
static enum data_state read_through(struct store_io *io, const struct reply *opened,
                                    const char *path, const char *snapshot_time)
{
    enum { PIECE_SIZE = 4 << 20 };
    void *buffer = base_alloc(PIECE_SIZE);
    struct reply reply = {0};
    int error = 0;
    for (uint64_t at = 0; error == 0 && at < (uint64_t)opened->attr.st_size; at += PIECE_SIZE) {
        reply_clear(&reply);
        vfs_seek(opened->file, at, SEEK_DATA, reply_store, &reply);
        if ((error = store_io_wait(io, &reply)) < 0)
            break;
        at = reply.size;
        reply_clear(&reply);
        vfs_read(opened->file, at, buffer, PIECE_SIZE, reply_store, &reply);
        error = store_io_wait(io, &reply);
    }
    enum data_state state = DATA_READABLE;
    if (error < 0 && error != -ENXIO) {
        state = strstr(reply.why, LOST_CHUNK_MESSAGE) != NULL ? DATA_LOST : DATA_UNKNOWN;
        fprintf(stderr, "toystore: %s as of %s: %s\n", quote_name(path), snapshot_time,
                quote_text(reply.why));
    }
    reply_clear(&reply);
    free(buffer);
    return state;
}

/* Gives a directory of the present the attributes in `set` that it has in the snapshot. */
static void restore_attributes(struct revival *revival, struct slice directory, unsigned set)
{
    struct reply inspected = {0}, reply = {0};
    char *path = base_string(directory);
    vfs_inspect(revival->past.vfs, (struct vfs_path){.text = path}, reply_store, &inspected);
    if (store_io_wait(&revival->past, &inspected) == 0) {
        struct vfs_attributes attributes = clone_attributes(&inspected);
        attributes.set &= set;
        vfs_set(revival->present.vfs, (struct vfs_path){.text = path}, &attributes, reply_store,
                &reply);
        store_io_wait(&revival->present, &reply);
    }
    if (inspected.error < 0 || reply.error < 0 || reply.xattr_error < 0) {
        client_say("%s: cannot restore its attributes: %s", quote_name(path),
                   inspected.error < 0 ? inspected.why
                   : reply.error < 0   ? reply.why
                                       : strerror(-reply.xattr_error));
        revival->failures++;
    }
    reply_clear(&inspected);
    reply_clear(&reply);
    free(path);
}

/* Tries the version that the snapshot `io` has, and returns true if an earlier one is to be tried.
 * The search goes on only past versions that are known to be lost: during an outage, an older
 * version must not take the name. */
static bool try_version(struct revival *revival, struct store_io *io, const char *snapshot_time,
                        const char *below, struct toystore_op *lost_version)
{
    struct reply opened = {0};
    char *path = path_join(revival->wanted->path, below);
    enum data_state state = DATA_UNKNOWN;
    bool is_first = lost_version->sequence == 0;
    vfs_open(io->vfs, (struct vfs_path){.text = path}, reply_store, &opened);
    if (store_io_wait(io, &opened) == 0)
        state = !is_first && op_equal(&opened.version, lost_version)
                    ? DATA_LOST
                    : read_through(io, &opened, path, snapshot_time);
    if (state == DATA_LOST)
        *lost_version = opened.version;
    if (io->state != STORE_IO_DISCONNECTED)
        vfs_close(opened.file);
    reply_clear(&opened);
    if (state == DATA_READABLE && !is_first) {
        fprintf(stderr, "toystore: %s comes back as of %s instead, which is an older version\n",
                quote_name(path), snapshot_time);
        revival->failures--; /* the new attempt counts in its place */
        clone_from(revival, io, below);
        if (*below != '\0' && !has_failed(revival))
            restore_attributes(revival, path_parent(path), VFS_SET_ATIME | VFS_SET_MTIME);
    }
    free(path);
    return state == DATA_LOST || io->state == STORE_IO_EXPIRED;
}

/* Moves the casualties that need an earlier snapshot from `now` to `later`. Returns true if there
 * are any. */
static bool try_snapshot(struct revival *revival, const struct snapshot_info *snapshot,
                         struct sorter *now, struct sorter *later)
{
    struct sorter_record record;
    struct store_io io;
    bool goes_on = false;
    store_io_open_at(&io, revival->past.remote, snapshot->us);
    sorter_seal(now);
    while ((!store_io_failed(&io) || io.state == STORE_IO_EXPIRED) && !has_failed(revival) &&
           sorter_next(now, &record)) {
        struct toystore_op lost_version;
        char *below = base_string(record.key);
        sorter_value_take(record.value, &lost_version, sizeof lost_version);
        if (io.state == STORE_IO_EXPIRED ||
            try_version(revival, &io, snapshot->time, below, &lost_version)) {
            SORTER_ADD(later, slice_str(below), BYTES_OF(lost_version));
            goes_on = true;
        }
        free(below);
    }
    sorter_clear(now);
    goes_on = goes_on && (!store_io_failed(&io) || io.state == STORE_IO_EXPIRED);
    if (!store_io_close(&io))
        revival->past.state = revival->present.state = STORE_IO_DISCONNECTED;
    return goes_on;
}

static void revive_lost_files(struct revival *revival)
{
    const struct snapshot_info_list *snapshots = revival->wanted->snapshots;
    bool goes_on = revival->failures > 0;
    unsigned turn = 0;
    revival->is_retry = true;
    for (size_t i = snapshots ? snapshots->count : 0; i-- > 0 && goes_on && !has_failed(revival);) {
        const struct snapshot_info *snapshot = &snapshots->items[i];
        if (snapshot->us > revival->wanted->at_us)
            continue;
        goes_on = try_snapshot(revival, snapshot, &revival->casualties[turn],
                               &revival->casualties[1 - turn]);
        turn = 1 - turn;
    }
}

/* ---- the tree ---- */

/* Sets revival->parent, and creates the directories up to it that are missing, for root alone.
 * Returns the size of the path of the first one that it has created, or else of the whole path. */
static size_t make_parents(struct revival *revival)
{
    const char *path = revival->wanted->path;
    size_t first_made = strlen(path);
    struct reply reply = {0};
    vfs_stat(revival->present.vfs, (struct vfs_path){0}, reply_store, &reply);
    int error = store_io_wait(&revival->present, &reply);
    for (revival->name = path; error == 0 && strchr(revival->name, '/') != NULL;) {
        size_t size = strcspn(revival->name, "/");
        char *name = base_string(slice_of(revival->name, size));
        struct vfs_path entry = {.at = vfs_node_ref(reply.node), .text = name};
        reply_clear(&reply);
        vfs_make(revival->present.vfs, entry,
                 &(struct vfs_attributes){.attr.st_mode = S_IFDIR | 0700}, NULL, VFS_EXCLUSIVE,
                 reply_store, &reply);
        error = store_io_wait(&revival->present, &reply);
        if (error == 0)
            first_made = min_size(first_made, (size_t)(revival->name - path) + size);
        if (error == -EEXIST) {
            reply_clear(&reply);
            vfs_stat(revival->present.vfs, entry, reply_store, &reply);
            error = store_io_wait(&revival->present, &reply);
        }
        vfs_node_unref(entry.at);
        free(name);
        revival->name += size + 1;
    }
    if (error < 0)
        report_path(path, reply.why);
    revival->failures += error < 0;
    revival->parent = vfs_node_ref(reply.node);
    reply_clear(&reply);
    return first_made;
}

static int revive(struct revival *revival)
{
    const char *path = revival->wanted->path;
    size_t first_made = make_parents(revival);
    revival->wanted->has_made_top = first_made == strcspn(path, "/");
    if (revival->parent != NULL) {
        clone_from(revival, &revival->past, "");
        revive_lost_files(revival);
    }
    for (size_t size = (size_t)(revival->name - path); size-- > first_made && !has_failed(revival);)
        if (path[size] == '/')
            restore_attributes(revival, slice_of(path, size), ~0U);
    vfs_node_unref(revival->parent);
    if (has_failed(revival)) {
        store_io_explain(store_io_failed(&revival->past) ? &revival->past : &revival->present,
                         "undelete");
        report_path(path, "a part is restored; remove it, and repeat the command with --at");
        return EXIT_INDETERMINATE;
    }
    if (revival->failures > 0)
        fprintf(stderr, "toystore: %u file%s not restored\n", revival->failures,
                revival->failures == 1 ? " was" : "s were");
    return revival->failures == 0 && !spill_has_failed() ? EXIT_DONE : EXIT_NO;
}

/* Returns an exit status. */
static int find_in_snapshot(struct revival *revival)
{
    const char *path = revival->wanted->path;
    struct reply reply = {0};
    vfs_stat(revival->past.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    int error = store_io_wait(&revival->past, &reply);
    int status = error == 0 ? EXIT_DONE : reply_is_outage(&reply) ? EXIT_NO_QUORUM : EXIT_NO;
    if (store_io_failed(&revival->past))
        status = store_io_explain(&revival->past, "undelete");
    else if (error == -ENOENT || error == -ENOTDIR)
        report_path(path, "not found in that snapshot; `toystore history PATH` lists its versions");
    else if (error < 0)
        report_path(path, reply.why);
    reply_clear(&reply);
    return status;
}

int undelete_tree(struct store_client *client, struct undeletion *undeletion)
{
    struct revival revival = {.wanted = undeletion,
                              .may_lack_files =
                                  !snapshot_is_complete(client->remote, undeletion->at_us),
                              .links = {.scratch = spill_space()},
                              .progress = {.verb = "restored", .has_no_total = true},
                              .below = ""};
    for (size_t i = 0; i < ARRAY_COUNT(revival.casualties); i++)
        sorter_init(&revival.casualties[i], spill_space());
    store_io_open_at(&revival.past, client->remote, undeletion->at_us);
    store_io_open(&revival.present, client->remote);
    int status = find_in_snapshot(&revival);
    if (status == EXIT_DONE)
        status = revive(&revival);
    for (size_t i = 0; i < ARRAY_COUNT(revival.casualties); i++)
        sorter_clear(&revival.casualties[i]);
    scratch_map_free(&revival.links);
    if (revival.past.state != STORE_IO_DISCONNECTED && store_io_close(&revival.present))
        store_io_close(&revival.past);
    return status;
}
