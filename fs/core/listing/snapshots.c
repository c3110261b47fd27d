/* The directory .toystore/at; see snapshots.h. An entry is only the top of a snapshot: the mount
 * serves what is below it from a file system of its own.
 *
 * The list is the JSON of the "moments" report, which nodes of every release send. */
#include "fs/core/listing/snapshots.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/store/json_report_decode.h"
#include "fs/core/store/snapshot_requests.h"

#include <stdlib.h>

enum { DOTS = 2 };

/* Calls `each` for the time and for every name of each snapshot, until `each` returns false.
 * Returns -EIO if `list` is no list of snapshots. */
static int each_name(const char *list, bool (*each)(void *arg, const char *name, uint64_t us),
                     void *arg)
{
    struct snapshots_report *report = REPORT_DECODE(snapshots_report, slice_str(list));
    bool more = true;
    if (report == NULL)
        return -EIO;
    FOR_ITEMS (snapshot, report->moments) {
        more = more && each(arg, snapshot->time, snapshot->us);
        FOR_ITEMS (name, snapshot->names)
            more = more && each(arg, (const char *)name->data, snapshot->us);
    }
    report_free(report);
    return 0;
}

/* ---- reading the list ---- */

struct moments_call {
    struct inode *directory; /* reference to the inode of .toystore/at */
    void (*listed)(struct moments_call *request, const char *list);
    struct slice key; /* key of the name that is looked up; owned */
    uint64_t found_us;
    /* for a readdir: the directory handle and the place in the listing */
    uint64_t handle, offset, position;
    fs_entry_fn *entry;
    fs_done_fn *done;
    void *arg;
};

static void list_end(struct moments_call *request, int error, const char *list)
{
    if (error < 0)
        answer_error(error, request->done, request->arg);
    else
        request->listed(request, list);
    inode_release(request->directory);
    slice_free(request->key);
    free(request);
}

static void list_on_result(void *arg, const struct toystore_result *result)
{
    struct moments_call *request = arg;
    bool read = result->status == TOYSTORE_OK && result->version_count > 0;
    char *list = read ? base_string(slice_from(result->versions[0].value)) : NULL;
    int error = error_of(result) == -ETIMEDOUT ? -ETIMEDOUT : -EIO; /* never ENOENT */
    list_end(request, read ? 0 : error, list);
    free(list);
}

/* Requests the list of snapshots from the cluster, for request->listed(). Copies `request`, and
 * takes ownership of request->key. */
static void list_read(const struct moments_call *request)
{
    struct buf value = {0};
    struct toystore_request list =
        snapshot_request_of(&(struct snapshot_request){.action = SNAPSHOT_LIST}, &value);
    inode_hold(request->directory);
    fs_submit(request->directory->fs, &list, list_on_result, base_copy(request, sizeof *request));
    buf_free(&value);
}

/* ---- lookup ---- */

static bool find_name(void *arg, const char *name, uint64_t us)
{
    struct moments_call *request = arg;
    if (slice_equal(slice_str(name), key_last_of(request->key)))
        request->found_us = us;
    return request->found_us == 0;
}

static void lookup_on_list(struct moments_call *request, const char *list)
{
    struct fs *fs = request->directory->fs;
    struct inode *inode = inode_at(fs, request->key);
    int error = each_name(list, find_name, request);
    if (error < 0) {
        answer_error(error, request->done, request->arg);
        return;
    }
    if (request->found_us == 0) {
        /* ENOENT would tell a program in the middle of the snapshot that a file was not in it. */
        answer_error(inode && inode->moment_entered ? -ESTALE : -ENOENT, request->done,
                     request->arg);
        return;
    }
    if (inode && (inode->moment_us != request->found_us || inode->removed))
        inode_remove_name(inode,
                          request->key); /* its users stay with the snapshot that they entered */
    inode = control_make(fs, request->key, CONTROL_SNAPSHOT, S_IFDIR | 0555);
    inode->moment_us = request->found_us;
    inode_count_lookup(inode);
    /* The real attributes are those of the snapshot's root. */
    struct fs_answer answer = {.node = inode->id, .unsure = true};
    inode_stat(inode, &answer.attr);
    request->done(request->arg, &answer);
    inode_release(inode);
}

void snapshots_lookup(struct inode *directory, const char *name, fs_done_fn *done, void *arg)
{
    struct moments_call request = {directory, lookup_on_list, .done = done, .arg = arg};
    int error = name_join(inode_key(directory), slice_str(name), &request.key);
    if (error < 0)
        answer_error(error, done, arg);
    else
        list_read(&request);
}

/* ---- listing ---- */

static bool list_name(void *arg, const char *name, uint64_t us)
{
    struct moments_call *request = arg;
    struct slice key;
    (void)us;
    if (++request->position + DOTS <= request->offset)
        return true;
    if (name_join(inode_key(request->directory), slice_str(name), &key) < 0)
        return false;
    struct fs_entry entry = {.attr = {.st_ino = ino_of_key(key), .st_mode = S_IFDIR}};
    slice_free(key);
    return request->entry(request->arg, name, &entry, request->position + DOTS);
}

/* Answers a readdir with the snapshot names in `list`, from the requested offset. The handle keeps
 * the list, so that offsets stay valid while snapshots come and go. */
static void readdir_on_list(struct moments_call *request, const char *list)
{
    struct handle *handle = handle_get(request->directory->fs, request->handle);
    if (handle == NULL) {
        answer_error(-EBADF, request->done, request->arg);
        return;
    }
    if (list != handle->text) {
        free(handle->text);
        handle->text = base_string(slice_str(list));
    }
    int error = each_name(list, list_name, request);
    if (error < 0)
        answer_error(error, request->done, request->arg);
    else
        answer_ok(request->done, request->arg);
}

void snapshots_readdir(struct handle *handle, uint64_t offset, bool renew, fs_entry_fn *entry,
                       fs_done_fn *done, void *arg)
{
    struct moments_call request = {handle->inode,    readdir_on_list, .handle = handle->id,
                                   .offset = offset, .entry = entry,  .done = done,
                                   .arg = arg};
    if (renew || handle->text == NULL)
        list_read(&request);
    else
        readdir_on_list(&request, handle->text);
}

/* ---- the top of a snapshot, for the mount ---- */

uint64_t fs_snapshot_time(struct fs *fs, uint64_t node)
{
    const struct inode *inode = inode_get(fs, node);
    return inode && inode->control == CONTROL_SNAPSHOT ? inode->moment_us : 0;
}

struct slice fs_snapshot_enter(struct fs *fs, uint64_t node)
{
    struct inode *inode = inode_get(fs, node);
    inode_hold(inode);
    inode->moment_entered = true;
    return key_last_of(inode_key(inode));
}

void fs_snapshot_leave(struct fs *fs, uint64_t node)
{
    struct inode *inode = inode_get(fs, node);
    inode->moment_entered = false;
    inode_release(inode);
}

void fs_snapshot_expired(struct fs *fs, uint64_t node)
{
    inode_get(fs, node)->removed = true;
}

void fs_snapshot_evict(struct fs *fs, uint64_t node)
{
    const struct inode *inode = inode_get(fs, node);
    const struct inode *parent = inode_at(fs, key_parent_of(inode_key(inode)));
    if (parent == NULL || inode->gone || fs->config.forget == NULL)
        return;
    char *name = base_string(key_last_of(inode_key(inode)));
    fs->config.forget(fs->config.arg, parent->id, name);
    free(name);
}
