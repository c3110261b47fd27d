/* The states in which a reaper deletes the names of one round; see tree_delete_priv.h. */
#include "tree/tree_delete_priv.h"

#include "tree/trashed_bucket_recovery.h"
#include "tree/quota_and_class_removal.h"
#include "tree/cleanup_journal.h"
#include "vfs/bucket_settings.h"
#include "vfs/vfs_resumable_deletion.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_trash.h"

#include <stdlib.h>

static struct vfs_path path_of(const struct item *item)
{
    return (struct vfs_path){.at = item->parent->node, .text = item->name};
}

static void item_on_removed(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    struct reap *reap = item->reap;
    item->state = ITEM_SETTLED;
    reap->removed += result->error == 0;
    reap->unreported += result->error == 0;
    if (result->error == 0 && item->parent == reap->above && reap_is_in_place(reap))
        reap->pass = PASS_TOP_IS_GONE; /* its name may get a new directory at once */
    reap_record_result(reap, item->parent == reap->above ? "" : item->name, result);
    reap_call_end(item);
}

/* ---- FLAG ---- */

static void flag_on_stored(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    item->state = result->error == 0 ? ITEM_READY : ITEM_SETTLED;
    if (item->state == ITEM_SETTLED)
        reap_record_result(item->reap, item->name, result);
    reap_call_end(item);
}

static bool flag_directory(struct item *item)
{
    if (item->state == ITEM_LISTED)
        vfs_flag_in_trash(item->parent->node, item->name, item->node, flag_on_stored, item);
    return item->state == ITEM_LISTED;
}

static void bucket_on_rescued(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    const struct reap_options *options = &item->reap->options;
    if (result->error == 0)
        options->on_rescued(options->arg, (const char *)result->bytes.data);
    reap_record_result(item->reap, item->name, result);
    reap_call_end(item);
}

static void bucket_on_checked(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    if (result->error < 0)
        item->state = ITEM_SETTLED;
    if (result->error == -EPERM && !reap_is_in_place(item->reap)) {
        bucket_rescue(item->parent->node, item->name, item->node, bucket_on_rescued, item);
    } else if (!flag_directory(item)) {
        reap_record_result(item->reap, item->name, result);
        reap_call_end(item);
    }
}

/* A bucket with versions is not flagged, so none of its entries is deleted. */
static bool flag_item(struct item *item)
{
    if (item->state == ITEM_SETTLED || !bucket_is_marked(item->node))
        return flag_directory(item);
    vfs_check_removable(item->reap->options.vfs, path_of(item), bucket_on_checked, item);
    return true;
}

static int compare_depths(const void *left, const void *right)
{
    unsigned a = (*(struct item *const *)left)->depth, b = (*(struct item *const *)right)->depth;
    return (a > b) - (a < b);
}

void reap_flag(struct reap *reap)
{
    if (reap->entered.count > 1)
        qsort(reap->entered.at, reap->entered.count, sizeof(struct item *), compare_depths);
    reap_call_for_each(reap, &reap->entered, flag_item, REAP_NOTE);
}

/* ---- NOTE, JOURNAL, UNLINK and SETTLE ---- */

/* Adds a file's cleanup record to the journal if it fits. A corrupt file is deleted without one. */
static void note_on_read(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    struct reap *reap = item->reap;
    if (result->error < 0 && result->status != TOYSTORE_IO) {
        item->state = ITEM_SETTLED;
        reap_record_result(reap, item->name, result);
    } else if (reap->notes.size == 0 || reap->notes.size + result->bytes.size <= JOURNAL_SIZE_MAX) {
        item->state = ITEM_READY;
        buf_append(&reap->notes, result->bytes.data, result->bytes.size);
    } else {
        reap->next_item = reap->items->count;
    }
    reap_call_end(item);
}

static bool note_item(struct item *item)
{
    if (item->state == ITEM_LISTED)
        vfs_note_removal(item->reap->options.vfs, path_of(item), note_on_read, item);
    return item->state == ITEM_LISTED;
}

void reap_note(struct reap *reap)
{
    reap->notes.size = 0;
    reap_call_for_each(reap, &reap->files, note_item, REAP_JOURNAL);
}

/* Goes on to unlink the files, even if a full disk has refused the journal: that frees space. */
static void journal_on_stored(void *arg, int error, const char *why, struct slice value)
{
    (void)value;
    if (error < 0 && error != -ENOSPC)
        reap_record_failure(arg, "", error, why, true);
    reap_move_on(arg, REAP_UNLINK);
}

void reap_journal(struct reap *reap)
{
    if (reap->notes.size > 0)
        journal_write(reap->face, reap->options.id, buf_slice(&reap->notes), journal_on_stored,
                      reap);
    else
        reap_move_on(reap, REAP_UNLINK);
}

static bool unlink_item(struct item *item)
{
    if (item->state == ITEM_READY && !op_none(&item->version))
        vfs_discard(item->parent->node, item->name, item->version, item_on_removed, item);
    else if (item->state == ITEM_READY)
        vfs_remove(item->reap->options.vfs, path_of(item), VFS_UNLINK, NULL, item_on_removed, item);
    return item->state == ITEM_READY;
}

void reap_unlink(struct reap *reap)
{
    reap->cleanup_mark = vfs_cleanup_mark(reap->options.vfs);
    reap_call_for_each(reap, &reap->files, unlink_item, REAP_SETTLE);
}

static void settle_on_finished(void *arg, const struct vfs_result *result)
{
    struct reap *reap = arg;
    bool has_more = false;
    reap_record_result(reap, "", result);
    for (size_t i = 0; i < reap->files.count; i++)
        has_more |= reap->files.at[i]->state == ITEM_LISTED;
    reap_move_on(reap, has_more ? REAP_NOTE : REAP_SETTINGS);
}

void reap_settle(struct reap *reap)
{
    vfs_finish_cleanups(reap->options.vfs, reap->cleanup_mark, settle_on_finished, reap);
}

/* ---- SETTINGS and RMDIR ---- */

/* Goes on to remove the directories, even if a full disk keeps their quotas and classes listed. */
static void settings_on_dropped(void *arg, int error, const char *why)
{
    if (error < 0 && error != -ENOSPC)
        reap_record_failure(arg, "", error, why, true);
    reap_move_on(arg, REAP_RMDIR);
}

void reap_settings(struct reap *reap)
{
    size_t count = 0;
    reap->left_ids = base_realloc(reap->left_ids, (reap->left.count + 1) * sizeof *reap->left_ids);
    for (size_t i = 0; i < reap->left.count; i++)
        if (reap->left.at[i]->state == ITEM_READY)
            reap->left_ids[count++] = vfs_node_identity(reap->left.at[i]->node).file;
    if (count > 0)
        directory_settings_drop(reap->face, reap->left_ids, count, settings_on_dropped, reap);
    else
        reap_move_on(reap, REAP_RMDIR);
}

static bool rmdir_item(struct item *item)
{
    if (item->state == ITEM_READY)
        vfs_remove(item->reap->options.vfs, path_of(item), VFS_RMDIR, NULL, item_on_removed, item);
    return item->state == ITEM_READY;
}

static int compare_depths_reversed(const void *left, const void *right)
{
    return compare_depths(right, left);
}

void reap_rmdir(struct reap *reap)
{
    if (reap->left.count > 1)
        qsort(reap->left.at, reap->left.count, sizeof(struct item *), compare_depths_reversed);
    reap_call_for_each(reap, &reap->left, rmdir_item, REAP_REST);
}
