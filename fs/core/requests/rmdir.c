/* rmdir: reads the directory, seals it (entries/dir_seal.c) and deletes it. It is listed again
 * later, in case another mount was creating an entry in it (inodes/second_look.c). */
#include "fs/core/entries/bucket_guard.h"
#include "fs/core/entries/bucket_watch.h"
#include "fs/core/entries/dir_prefix.h"
#include "fs/core/entries/dir_seal.h"
#include "fs/core/entries/look.h"
#include "fs/core/requests/remove_priv.h"
#include "fs/core/store/bucket_mark.h"
#include "fs/core/store/xattr_list.h"

static void rmdir_look(struct burying *burying);

/* Returns true if this rmdir deliberately deletes an S3 bucket, and so needs no warning. */
static bool rmdir_means_bucket(const struct burying *burying)
{
    return burying->mark && strcmp(burying->mark, XATTR_BUCKET_MARK) == 0;
}

static void rmdir_on_watch_dropped(void *arg, int error)
{
    (void)error;
    bury_end(arg, 0);
}

static void rmdir_on_forgotten(void *arg, int error)
{
    struct burying *burying = arg;
    if (rmdir_means_bucket(burying))
        bucket_watch_drop(burying->fs, &burying->seen, rmdir_on_watch_dropped, burying);
    else
        bury_end(burying, error);
}

static void rmdir_after_conflict(void *arg, int error)
{
    struct burying *burying = arg;
    (void)error;
    if (++burying->tries < CONFLICTS_MAX)
        rmdir_look(burying);
    else
        bury_end(burying, -EEXIST);
}

static void rmdir_on_times_discarded(void *arg, int error)
{
    (void)arg, (void)error;
}

static void rmdir_buried(void *arg, const struct toystore_result *result)
{
    struct burying *burying = arg;
    if (result->status == TOYSTORE_CONFLICT) {
        bucket_watch_end(burying->fs, &burying->seen, burying->key, rmdir_after_conflict, burying);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        bury_end(burying, error_of(result));
        return;
    }
    struct file_key room;
    struct slice prefix = dir_prefix_of(&burying->seen, burying->key, &room);
    second_look(burying->fs, burying->key, prefix,
                burying->mark || burying->check ? REMOVAL_STRICT : REMOVAL_MAYBE_SLOPPY);
    fs_name_removed(burying->fs, burying->key, &burying->seen);
    /* The inode has taken the pending times over, and their put would find no directory. */
    dir_times_discard(burying->fs, prefix, rmdir_on_times_discarded, NULL);
    parent_changed(burying->fs, burying->key, fs_wall_ns(burying->fs));
    bucket_guard_forget(burying->fs, burying->key, &burying->seen, rmdir_on_forgotten, burying);
}

static void rmdir_on_watch_begun(void *arg, int error)
{
    if (error < 0)
        bury_end(arg, error);
    else
        bury_put_tombstone(arg, rmdir_buried);
}

static void rmdir_closed(void *arg, int error)
{
    struct burying *burying = arg;
    if (error == -EAGAIN && ++burying->tries < CONFLICTS_MAX)
        rmdir_look(burying);
    else if (error < 0)
        bury_end(burying, error == -EAGAIN ? -EBUSY : error);
    else if (rmdir_means_bucket(burying))
        bury_put_tombstone(burying, rmdir_buried);
    else
        bucket_watch_begin(burying->fs, &burying->seen, burying->key, slice_str(""),
                           rmdir_on_watch_begun, burying);
}

static bool rmdir_is_wanted(const struct burying *burying, const struct seen *seen)
{
    if (burying->check)
        return burying->check(burying->arg, seen);
    return !burying->mark || xattr_has(xattr_of_extra(blob_slice(seen->extra)), burying->mark);
}

static void rmdir_seen(void *arg, int error, const struct seen *seen)
{
    struct burying *burying = arg;
    if (error == 0 && seen->kind != TOYSTORE_DIRECTORY)
        error = -ENOTDIR;
    else if (error == 0 && dir_dentry_is_stale(burying->fs, burying->shown, seen))
        error = -ESTALE;
    else if (error == 0 && !rmdir_is_wanted(burying, seen))
        error = -ECANCELED;
    if (error < 0) {
        bury_end(burying, error);
        return;
    }
    seen_take(&burying->seen, seen);
    dir_seal(burying->fs, burying->key, &burying->seen, rmdir_closed, burying);
}

static void rmdir_look(struct burying *burying)
{
    dentry_stat(burying->fs, burying->key, 0, rmdir_seen, burying);
}

static void rmdir_untouched(void *arg, int error)
{
    (void)error; /* of its times */
    rmdir_look(arg);
}

static void rmdir_start(struct burying *burying, uint64_t parent, const char *mark,
                        fs_rmdir_check_fn *check)
{
    if (burying == NULL)
        return;
    struct fs *fs = burying->fs;
    burying->mark = mark;
    burying->check = check;
    burying->shown = dir_dentry_current_node(fs, parent, burying->key);
    const struct inode *inode = inode_at(fs, burying->key);
    struct slice prefix = inode ? inode_prefix(inode) : burying->key;
    if (content_made_in(fs, prefix)) {
        bury_end(burying, -ENOTEMPTY);
        return;
    }
    burying->prefix = blob_copy(prefix);
    dir_times_postpone(fs, prefix, rmdir_untouched, burying);
}

void fs_rmdir(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg)
{
    rmdir_start(burying_new(fs, parent, name, done, arg), parent, NULL, NULL);
}

void fs_rmdir_marked(struct fs *fs, uint64_t parent, const char *name, const char *mark,
                     fs_done_fn *done, void *arg)
{
    rmdir_start(burying_new(fs, parent, name, done, arg), parent, mark, NULL);
}

void fs_rmdir_if(struct fs *fs, uint64_t parent, const char *name, fs_rmdir_check_fn *check,
                 fs_done_fn *done, void *arg)
{
    rmdir_start(burying_new(fs, parent, name, done, arg), parent, NULL, check);
}
