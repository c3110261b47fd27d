/* Finds clones of an erased file in the trash of the snapshots; see history_forget_clones.h. */
#include "cli/cmd/history_forget_clones.h"

#include "base/name_quoting.h"
#include "client/wait_messages.h"
#include "client/walks/blocking_tree_walk.h"
#include "vfs/vfs_handle.h"
#include "vfs/vfs_snapshot_exclusion.h"
#include "vfs/vfs_trash.h"

/* The depth below the trash at which the top of an unfinished copy is. */
enum { COPY_DEPTH = 2, NS_PER_S = 1000000000 };

void hidden_clones_add(struct hidden_clones *clones, const struct toystore_attributes *version)
{
    assert(clones->mark_count < ARRAY_COUNT(clones->marks));
    if (version->size > 0)
        clones->marks[clones->mark_count++] = (struct clone_mark){version->size, version->mtime_ns};
}

/* The copy of a single file has another name than its source. */
static bool is_clone(const struct hidden_clones *clones, const struct walk_step *step,
                     const char *name)
{
    const struct stat *attr = &step->entry->attr;
    if (!S_ISREG(attr->st_mode) ||
        (step->depth > COPY_DEPTH && strcmp(step->entry->name, name) != 0))
        return false;
    uint64_t mtime_ns = (uint64_t)attr->st_mtim.tv_sec * NS_PER_S + (uint64_t)attr->st_mtim.tv_nsec;
    for (size_t i = 0; i < clones->mark_count; i++)
        if (clones->marks[i].size == (uint64_t)attr->st_size &&
            (uint64_t)clones->marks[i].mtime_ns == mtime_ns)
            return true;
    return false;
}

/* Returns true if the step's entry still exists. It has then been published, and is an ordinary
 * copy, which the user erases by its own path. */
static bool exists_now(struct store_io *present, const struct walk_step *step)
{
    struct reply found = {0};
    struct buf key = {0};
    vfs_entry_key(step->parent, step->entry->name, &key);
    vfs_locate(present->vfs, &step->entry->identity.file, step->entry->attr.st_mode & S_IFMT,
               buf_slice(&key), reply_store, &found);
    bool exists = store_io_wait(present, &found) == 0;
    reply_clear(&found);
    buf_free(&key);
    return exists;
}

/* Returns 1 if the `trash` of a snapshot has a clone, 0 if not, or else a negative errno. */
static int search_trash(const struct hidden_clones *clones, struct store_io *snapshot,
                        struct store_io *present, struct vfs_node *trash, const char *name)
{
    struct walk walk;
    const struct walk_step *step;
    int result = 0;
    walk_begin(&walk, snapshot, (struct vfs_path){.at = trash},
               (struct walk_options){.detail = VFS_LIST_BRIEF});
    while (result <= 0 && (step = walk_next(&walk)) != NULL) {
        if (step->failure != NULL && step->failure->error != -ENOENT)
            result = step->failure->error;
        else if (step->event == WALK_ENTER && step->depth == COPY_DEPTH &&
                 exists_now(present, step))
            walker_skip(walk.walker);
        else if (step->event == WALK_FILE && is_clone(clones, step, name) &&
                 !(step->depth == COPY_DEPTH && exists_now(present, step)))
            result = 1;
    }
    walk_end(&walk);
    return result == 0 && store_io_failed(snapshot) ? -EIO : result;
}

void hidden_clones_find(struct hidden_clones *clones, struct remote *remote, const char *path,
                        const uint64_t *times_us, size_t time_count)
{
    struct store_io present;
    store_io_open_durable(&present, remote, VFS_QUOTAS_COUNT);
    waiting_for("the search for copies in the trash of the snapshots");
    for (size_t i = time_count;
         clones->mark_count > 0 && !hidden_clones_may_exist(clones) && i-- > 0;) {
        struct store_io snapshot;
        struct reply trash = {0};
        store_io_open_at(&snapshot, remote, times_us[i]);
        vfs_find_trash(snapshot.vfs, reply_store, &trash);
        int result = store_io_wait(&snapshot, &trash);
        if (result == 0)
            result = search_trash(clones, &snapshot, &present, trash.node, path_last_name(path));
        if (result > 0)
            clones->newest_us = times_us[i];
        clones->is_unknown = result < 0 && result != -ENOENT && snapshot.state != STORE_IO_EXPIRED;
        reply_clear(&trash);
        store_io_close(&snapshot);
    }
    if (*remote_error(remote) != '\0')
        present.state = STORE_IO_DISCONNECTED;
    store_io_close(&present);
}

void hidden_clones_report(const struct hidden_clones *clones, const char *path)
{
    if (clones->newest_us != 0) {
        char time[SNAPSHOT_TEXT_SIZE];
        history_time_text(HISTORY_MINUTE_US, clones->newest_us, time);
        client_say(
            "%s: a copy of the file remains in the snapshot of %s, and perhaps in earlier "
            "ones, in a tree that toystore cp or rm -r was handling. Forget a removed copy by "
            "its former path; otherwise release those snapshots, or let them expire",
            quote_name(path), time);
    }
    if (clones->is_unknown)
        client_complain(path, "cannot search all snapshots for unfinished copies of it, because a "
                              "read failed; see toystore status and toystore check");
}
