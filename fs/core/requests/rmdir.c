/* rmdir: reads the directory, seals it (entries/rmdir_empty_check.c) and deletes it. It is listed
 * again later, in case another mount was creating an entry in it (inodes/rmdir_recheck.c). */
#include "fs/core/entries/bucket_removal_check.h"
#include "fs/core/entries/bucket_rename_tracking.h"
#include "fs/core/entries/dir_key_prefix.h"
#include "fs/core/entries/rmdir_empty_check.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/requests/remove_priv.h"
#include "fs/core/store/s3_bucket_xattr.h"
#include "fs/core/store/xattr_list.h"

static void rmdir_look(struct name_removal *removal);

/* Returns true if this rmdir deliberately deletes an S3 bucket, and so needs no warning. */
static bool rmdir_means_bucket(const struct name_removal *removal)
{
    return removal->mark && strcmp(removal->mark, XATTR_BUCKET_MARK) == 0;
}

static void rmdir_on_watch_dropped(void *arg, int error)
{
    (void)error;
    name_removal_end(arg, 0);
}

static void rmdir_on_forgotten(void *arg, int error)
{
    struct name_removal *removal = arg;
    if (rmdir_means_bucket(removal))
        bucket_watch_drop(removal->fs, &removal->seen, rmdir_on_watch_dropped, removal);
    else
        name_removal_end(removal, error);
}

static void rmdir_after_conflict(void *arg, int error)
{
    struct name_removal *removal = arg;
    (void)error;
    if (++removal->tries < CONFLICTS_MAX)
        rmdir_look(removal);
    else
        name_removal_end(removal, -EEXIST);
}

static void rmdir_on_times_discarded(void *arg, int error)
{
    (void)arg, (void)error;
}

static void rmdir_on_deleted(void *arg, const struct toystore_result *result)
{
    struct name_removal *removal = arg;
    if (result->status == TOYSTORE_CONFLICT) {
        bucket_watch_end(removal->fs, &removal->seen, removal->key, rmdir_after_conflict, removal);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        name_removal_end(removal, error_of(result));
        return;
    }
    struct file_key room;
    struct slice prefix = dir_prefix_of(&removal->seen, removal->key, &room);
    second_look(removal->fs, removal->key, prefix,
                removal->mark || removal->check ? REMOVAL_STRICT : REMOVAL_MAYBE_SLOPPY);
    fs_name_removed(removal->fs, removal->key, &removal->seen);
    /* The inode has taken the pending times over, and their put would find no directory. */
    dir_times_discard(removal->fs, prefix, rmdir_on_times_discarded, NULL);
    parent_changed(removal->fs, removal->key, fs_wall_ns(removal->fs));
    bucket_guard_forget(removal->fs, removal->key, &removal->seen, rmdir_on_forgotten, removal);
}

static void rmdir_on_watch_begun(void *arg, int error)
{
    if (error < 0)
        name_removal_end(arg, error);
    else
        name_removal_put_tombstone(arg, rmdir_on_deleted);
}

static void rmdir_closed(void *arg, int error)
{
    struct name_removal *removal = arg;
    if (error == -EAGAIN && ++removal->tries < CONFLICTS_MAX)
        rmdir_look(removal);
    else if (error < 0)
        name_removal_end(removal, error == -EAGAIN ? -EBUSY : error);
    else if (rmdir_means_bucket(removal))
        name_removal_put_tombstone(removal, rmdir_on_deleted);
    else
        bucket_watch_begin(removal->fs, &removal->seen, removal->key, slice_str(""),
                           rmdir_on_watch_begun, removal);
}

static bool rmdir_is_wanted(const struct name_removal *removal, const struct seen *seen)
{
    if (removal->check)
        return removal->check(removal->arg, seen);
    return !removal->mark || xattr_has(xattr_of_extra(blob_slice(seen->extra)), removal->mark);
}

static void rmdir_seen(void *arg, int error, const struct seen *seen)
{
    struct name_removal *removal = arg;
    if (error == 0 && seen->kind != TOYSTORE_DIRECTORY)
        error = -ENOTDIR;
    else if (error == 0 && dir_dentry_is_stale(removal->fs, removal->shown, seen))
        error = -ESTALE;
    else if (error == 0 && !rmdir_is_wanted(removal, seen))
        error = -ECANCELED;
    if (error < 0) {
        name_removal_end(removal, error);
        return;
    }
    seen_take(&removal->seen, seen);
    dir_seal(removal->fs, removal->key, &removal->seen, rmdir_closed, removal);
}

static void rmdir_look(struct name_removal *removal)
{
    dentry_stat(removal->fs, removal->key, 0, rmdir_seen, removal);
}

static void rmdir_untouched(void *arg, int error)
{
    (void)error; /* of its times */
    rmdir_look(arg);
}

static void rmdir_start(struct name_removal *removal, uint64_t parent, const char *mark,
                        fs_rmdir_check_fn *check)
{
    if (removal == NULL)
        return;
    struct fs *fs = removal->fs;
    removal->mark = mark;
    removal->check = check;
    removal->shown = dir_dentry_current_node(fs, parent, removal->key);
    const struct inode *inode = inode_at(fs, removal->key);
    struct slice prefix = inode ? inode_prefix(inode) : removal->key;
    if (content_made_in(fs, prefix)) {
        name_removal_end(removal, -ENOTEMPTY);
        return;
    }
    removal->prefix = blob_copy(prefix);
    dir_times_postpone(fs, prefix, rmdir_untouched, removal);
}

void fs_rmdir(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg)
{
    rmdir_start(name_removal_new(fs, parent, name, done, arg), parent, NULL, NULL);
}

void fs_rmdir_marked(struct fs *fs, uint64_t parent, const char *name, const char *mark,
                     fs_done_fn *done, void *arg)
{
    rmdir_start(name_removal_new(fs, parent, name, done, arg), parent, mark, NULL);
}

void fs_rmdir_if(struct fs *fs, uint64_t parent, const char *name, fs_rmdir_check_fn *check,
                 fs_done_fn *done, void *arg)
{
    rmdir_start(name_removal_new(fs, parent, name, done, arg), parent, NULL, check);
}
