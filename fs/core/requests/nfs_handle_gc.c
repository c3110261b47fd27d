/* nfs_handle_gc: deletes stale NFS handle records (requests/nfs_handles.c). A mount that does not
 * export leaves the record behind when it removes a file, so each exporting mount slowly scans all
 * records. The scan starts at a random position, because few mounts live for a whole pass. */
#include "fs/core/requests/requests.h"

#include "base/hash.h"

#include <stdlib.h>

enum { NEXT_MS = 100, PASS_PAUSE_MS = 60 * 60 * 1000 };
/* A file that was just made may have no name yet. */
#define YOUNG_NS (60 * 60 * 1000000000ll)

struct export_gc {
    struct fs *fs;
    uint64_t timer, after, node;
    struct toystore_op record; /* version of the NFS handle record being checked */
    bool ended;
};

static void scan_next(void *arg);

static void scan_after(struct export_gc *gc, unsigned ms)
{
    const struct store_face *face = &gc->fs->face;
    if (!gc->ended)
        gc->timer = face->after(face->arg, ms, scan_next, gc);
}

static void scan_on_deleted(void *arg, const struct toystore_result *result)
{
    (void)result; /* the next pass tries again */
    scan_after(arg, NEXT_MS);
}

static void scan_on_lookup(void *arg, const struct fs_answer *answer)
{
    struct export_gc *gc = arg;
    if (answer->error == 0)
        fs_forget(gc->fs, answer->node, 1);
    if (answer->error != -ESTALE) {
        scan_after(gc, NEXT_MS);
        return;
    }
    struct file_key key;
    handle_key(&key, gc->node);
    fs_delete(gc->fs, file_key_slice(&key), &gc->record, scan_on_deleted, gc);
}

static void scan_on_listed(void *arg, const struct toystore_result *result)
{
    struct export_gc *gc = arg;
    struct fs *fs = gc->fs;
    if (result->status != TOYSTORE_OK || result->entry_count == 0) {
        gc->after = 0;
        scan_after(gc, PASS_PAUSE_MS);
        return;
    }
    const struct toystore_entry *entry = &result->entries[0];
    bool young = fs_wall_ns(fs) - entry->attributes.ctime_ns < YOUNG_NS;
    gc->after = entry->cookie;
    gc->record = entry->op;
    if (young || !handle_of_key(slice_from(entry->name), &gc->node) || inode_get(fs, gc->node))
        scan_after(gc, NEXT_MS);
    else
        fs_lookup_node(fs, gc->node, scan_on_lookup, gc);
}

static void scan_next(void *arg)
{
    struct export_gc *gc = arg;
    gc->timer = 0;
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(slice_str(HANDLES_DIR)),
                                       .after = gc->after,
                                       .limit = 1};
    fs_submit(gc->fs, &request, scan_on_listed, gc);
}

void export_gc_start(struct fs *fs)
{
    if (!fs->config.exports)
        return;
    struct export_gc *gc = fs->handles_left = base_alloc(sizeof *gc);
    struct toystore_op any = fs->face.op_new(fs->face.arg);
    *gc = (struct export_gc){.fs = fs, .after = hash64(slice_of(&any, sizeof any)) >> 1};
    scan_after(gc, NEXT_MS);
}

void export_gc_stop(struct fs *fs)
{
    struct export_gc *gc = fs->handles_left;
    if (gc == NULL)
        return;
    gc->ended = true;
    fs_cancel_timer(fs, &gc->timer);
}
