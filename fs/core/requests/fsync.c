/* fsync: makes files and directories durable on their replicas. For a file this covers its name,
 * its ancestor directories, its file record and pages, and its unsynced chunks. For a directory it
 * covers the names that this mount has put in it, its own entry and its times. */
#include "fs/core/requests/fsync.h"
#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/requests/fs.h"
#include "fs/core/store/directory_delegation.h"
#include "rules/torn_files.h"

#include <stdlib.h>

/* ---- a file ---- */

/* The fsync of a file. Pending changes are published with a durable put while the ancestors are
 * synced. All keys that are not known to be durable are synced afterwards. */
struct syncing {
    struct content *content; /* reference to the open file being synced */
    unsigned under_way;
    int error;
    void (*done)(void *arg, int error);
    void *arg;
};

static void sync_end(void *arg, int error)
{
    struct syncing *syncing = arg;
    syncing->done(syncing->arg, error);
    content_unref(syncing->content);
    free(syncing);
}

/* Adds to the sync the directory with this key prefix and its ancestors, in their cached
 * versions. */
static void add_directories(struct fs *fs, struct firm *sync_set, struct slice prefix)
{
    static const char apart[] = NAMES_RESERVED "/";
    while (prefix.size > 0) {
        const struct inode *inode = directory_at(fs, prefix);
        struct slice key = inode ? inode_key(inode) : prefix;
        if (key.size >= sizeof apart && memcmp(key.data, apart, sizeof apart - 1) == 0 && !inode)
            return; /* this mount does not know its key */
        firm_name(sync_set, key, inode ? inode->seen.op : (struct toystore_op){0});
        prefix = key_parent_of(key);
    }
}

static void add_name(struct firm *sync_set, const struct content *content)
{
    struct slice key = content->key, base, tag;
    struct toystore_op version = content->base.name_op;
    if (content->inode->seen.sibling && sibling_key(key, &base, &tag)) {
        key = base; /* a version of that key */
        version = (struct toystore_op){0};
    }
    firm_name(sync_set, key, version);
    add_directories(content->fs, sync_set, key_parent_of(key));
}

/* Adds to the sync the link bucket that lists the file's name, if there is one. */
static void add_bucket(struct firm *sync_set, const struct content *content)
{
    const struct published *base = &content->base;
    struct toystore_op bucket;
    for (size_t i = 0; i < base->name_count; i++)
        if (link_buckets_match(blob_slice(base->names[i]), &content->file, content->key, &bucket))
            firm_record(sync_set, &bucket, (struct toystore_op){0});
}

/* Ends the fsync. An error is ignored if the file was deleted meanwhile, or is in a snapshot. */
static void sync_on_noted(void *arg, int error)
{
    const struct syncing *syncing = arg;
    sync_end(arg, content_is_unlinked(syncing->content) || error == -EROFS ? 0 : error);
}

/* An fsync must not succeed while the file record says that none has. A durable publication removes
 * that flag; its change sets nothing. */
static void all_synced(void *arg, int error)
{
    struct content *content = ((struct syncing *)arg)->content;
    if (error < 0 || !content->base.reference ||
        (content->base.image.attributes.flags & FLAG_UNSYNCED) == 0) {
        sync_on_noted(arg, error);
        return;
    }
    content_change(content, (struct change){.type = CHANGE_SET,
                                            .awaited = true,
                                            .time_ns = content->view.attributes.ctime_ns});
    content_publish_with(content, (struct publish_options){.durable = true}, sync_on_noted, arg);
}

static void sync_all(struct syncing *syncing)
{
    struct content *content = syncing->content;
    const struct published *base = &content->base;
    if (syncing->error < 0 || content_nameless(content)) {
        sync_end(syncing, syncing->error);
        return;
    }
    content_note_synced(content);
    struct firm *sync_set = firm_new(content->fs);
    add_name(sync_set, content);
    add_bucket(sync_set, content);
    if (base->reference)
        firm_whole(sync_set, &content->file, base->record_op, &base->image.extents);
    firm_sync(sync_set, all_synced, syncing);
}

static void sync_part_ended(void *arg, int error)
{
    struct syncing *syncing = arg;
    if (syncing->error == 0)
        syncing->error = error;
    if (--syncing->under_way == 0)
        sync_all(syncing);
}

void content_sync(struct content *content, void (*done)(void *arg, int error), void *arg)
{
    struct syncing *syncing = base_alloc(sizeof *syncing);
    *syncing = (struct syncing){content_ref(content), 1, 0, done, arg};
    if (content_dirty(content)) {
        struct firm *sync_set = firm_new(content->fs);
        add_directories(content->fs, sync_set, key_parent_of(content->key));
        syncing->under_way++;
        firm_sync(sync_set, sync_part_ended, syncing);
    }
    content_publish_with(content, (struct publish_options){.durable = true}, sync_part_ended,
                         syncing);
}

struct fsync {
    struct fs *fs;
    uint64_t handle;
    struct blob *directory; /* key prefix of the directory, for the fsync of a directory */
    uint64_t asked_ns;
    /* unfinished parts of a directory's fsync: the sync of its names, the put of its times */
    unsigned under_way;
    struct toystore_op file;
    struct blob *key; /* key of the file or directory; NULL without -o delegate */
    int error;
    fs_done_fn *done;
    void *arg;
};

/* Replies to the fsync. `lost` is OK if a delegated change has become a conflict file. */
static void fsync_reply(void *arg, const struct toystore_result *lost)
{
    struct fsync *fsync = arg;
    bool has_lost = lost != NULL && lost->status != TOYSTORE_NOT_FOUND;
    fsync->done(fsync->arg, &(struct fs_answer){.error = has_lost ? -EIO : fsync->error});
    blob_unref(&fsync->directory);
    blob_unref(&fsync->key);
    free(fsync);
}

static void fsync_end(void *arg)
{
    struct fsync *fsync = arg;
    if (fsync->error == 0 && fsync->key != NULL)
        delegation_get_lost(fsync->fs, fsync->file, blob_slice(fsync->key), fsync_reply, fsync);
    else
        fsync_reply(fsync, NULL);
}

static void file_synced(void *arg, int error)
{
    struct fsync *fsync = arg;
    struct handle *handle = handle_get(fsync->fs, fsync->handle);
    fsync->error = handle_mark_reported(handle, handle_result(handle, error, true));
    if (handle && fsync->error == 0)
        fsync->error = handle->owed;
    if (handle) {
        handle->owed = 0;
        handle->unconfirmed =
            handle->unconfirmed && fsync->error == 0 && content_dirty(handle->content);
    }
    if (handle) /* the caller must not read discarded changes or a replaced version afterwards */
        inode_wait_dropped(handle->inode, fsync_end, fsync);
    else
        fsync_end(fsync);
}

static struct fsync *fsync_new(struct fs *fs, uint64_t handle, fs_done_fn *done, void *arg)
{
    struct fsync *fsync = base_alloc(sizeof *fsync);
    *fsync = (struct fsync){
        .fs = fs, .handle = handle, .asked_ns = fs_now_ns(fs), .done = done, .arg = arg};
    const struct inode *inode = handle_get(fs, handle)->inode;
    fsync->file = inode->seen.file;
    if (fs_delegates(fs))
        fsync->key = blob_copy(inode_key(inode));
    return fsync;
}

void fs_fsync(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->content == NULL) {
        answer_error(handle ? -EINVAL : -EBADF, done, arg);
        return;
    }
    int failed = handle_writable(handle) ? handle_failure(handle) : 0;
    if (failed < 0) {
        handle->owed = 0;
        handle->unconfirmed = false;
        answer_error(handle_mark_reported(handle, failed), done, arg);
        return;
    }
    content_sync(handle->content, file_synced, fsync_new(fs, id, done, arg));
}

/* ---- a directory ---- */

static void directory_synced(void *arg, int error)
{
    struct fsync *fsync = arg;
    if (fsync->error == 0)
        fsync->error = error;
    if (--fsync->under_way > 0)
        return;
    if (fsync->error == 0)
        unsynced_synced(fsync->fs, blob_slice(fsync->directory), fsync->asked_ns);
    fsync_end(fsync);
}

void fs_fsyncdir(struct fs *fs, uint64_t id, bool with_times, fs_done_fn *done, void *arg)
{
    struct handle *handle = handle_get(fs, id);
    if (handle == NULL) {
        answer_error(-EBADF, done, arg);
        return;
    }
    if (handle->inode->control || handle->inode->gone) {
        answer_ok(done, arg);
        return;
    }
    struct slice key = inode_prefix(handle->inode);
    struct fsync *fsync = fsync_new(fs, id, done, arg);
    fsync->directory = blob_copy(key);
    fsync->under_way = with_times ? 2 : 1;
    if (with_times)
        dir_times_sync(fs, key, directory_synced, fsync);
    struct firm *sync_set = firm_new(fs);
    unsynced_add(fs, key, sync_set);
    add_directories(fs, sync_set, key);
    firm_sync(sync_set, directory_synced, fsync);
}
