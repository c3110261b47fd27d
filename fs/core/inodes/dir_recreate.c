/* dir_recreate: recreates a directory that was removed while an entry was created in it. After
 * putting an entry, a mount checks the parent before it replies, so that no file is left in a
 * removed directory.
 *
 *   1. Find the directory by its entries' prefix. A renamed directory still exists. If rmdir has
 *      only sealed it (FLAG_CLOSING), remove the seal.
 *   2. If it is gone, choose a name: its last one, or a new one beside it if that is taken.
 *   3. Put the name in the location record (entries/renamed_dir_location.c). A mount that loses
 *      this race starts again, so that two mounts cannot recreate the directory under two names.
 *   4. Put the directory, and read the location record again. If that has another name by now,
 *      delete the new entry.
 *   5. Check the directory's own parent in the same way.
 *
 * If a step fails, or only a sloppy read shows the directory, the caller goes on. The mount that
 * has removed the directory may be dead, so the check is repeated at growing intervals until it has
 * an answer. By then the entry may have been deleted, so a repeat recreates no empty directory. */
#include "fs/core/entries/rmdir_empty_check.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/store/xattr_list.h"

#include "rules/conflict_key_suffix.h"

#include <stdlib.h>

enum { CHECK_TRIES = 20 };
enum {
    PAUSE_MIN_MS = 1000,
    PAUSE_MAX_MS = 30000,
    EMPTY_LISTINGS_MAX = 4 /* a listing lacks a sloppy put until that has been handed off */
};

struct revival {
    struct fs *fs;
    struct blob *prefix; /* key prefix of the directory's entries */
    struct inode *inode; /* reference to the directory's inode; NULL: this mount has none */
    struct slice name;   /* key at which the directory is recreated; owned */
    struct toystore_op location_op, entry_op; /* versions of the location record and our entry */
    unsigned tries;
    /* true if this mount may have recreated the directory, so its parent must be checked too */
    bool may_be_recreated;
    /* callers that wait for the check in progress; a background repeat has none */
    struct waitq waiters;
    /* callers that wait for the next check, because this one may predate their puts */
    struct waitq next_waiters;

    uint64_t timer; /* timer of the next repeat of the check; 0 while a check runs */
    unsigned pause_ms, empty_listings;
    /* references to the ancestors' inodes, which the kernel may forget before a repeat */
    struct inode **ancestors;
    size_t ancestor_count, ancestor_capacity;
};

static void revival_free(struct revival *revival)
{
    fs_cancel_timer(revival->fs, &revival->timer);
    if (revival->inode)
        inode_release(revival->inode);
    for (size_t i = 0; i < revival->ancestor_count; i++)
        inode_release(revival->ancestors[i]);
    free(revival->ancestors);
    slice_free(revival->name);
    blob_unref(&revival->prefix);
    free(revival);
}

void parents_free(struct fs *fs)
{
    size_t unchecked = fs->inodes->unchecked_parents;
    MAP_VALUES (struct revival, revival, &fs->inodes->parents) {
        unchecked += revival->pause_ms > 0 && revival->empty_listings == 0;
        waitq_discard(&revival->waiters);
        waitq_discard(&revival->next_waiters);
        revival_free(revival);
    }
    map_free(&fs->inodes->parents);
    if (unchecked > 0)
        fs_log(fs, 1,
               "too few replicas answered to confirm that the directories of new files still exist "
               "(%zu); if files are missing, toystore repair puts them into lost+found",
               unchecked);
}

/* ---- starting, ending and repeating a check ---- */

static void check_start(struct revival *revival);

static void check_begin(void *arg)
{
    struct revival *revival = arg;
    revival->timer = 0;
    revival->tries = 0;
    check_start(revival);
}

static void hold_ancestors(struct revival *revival)
{
    struct slice prefix = blob_slice(revival->prefix);
    for (unsigned depth = 0; depth < DIRECTORY_DEPTH_MAX && directory_step_up(revival->fs, &prefix);
         depth++) {
        struct inode *inode = directory_at(revival->fs, prefix);
        if (inode == NULL)
            continue;
        ARRAY_RESERVE(revival->ancestors, revival->ancestor_count, revival->ancestor_capacity, 8);
        revival->ancestors[revival->ancestor_count++] = inode;
        inode_hold(inode);
    }
}

static void schedule_repeat(struct revival *revival)
{
    struct fs *fs = revival->fs;
    if (revival->pause_ms == 0)
        hold_ancestors(revival);
    revival->pause_ms = (unsigned)min_u64(2ULL * revival->pause_ms + PAUSE_MIN_MS, PAUSE_MAX_MS);
    revival->timer = fs->face.after(fs->face.arg, revival->pause_ms, check_begin, revival);
}

static void check_end(struct revival *revival, bool has_answer)
{
    struct inodes *inodes = revival->fs->inodes;
    struct waitq ended = {0};
    waitq_move(&ended, &revival->waiters);
    waitq_move(&revival->waiters, &revival->next_waiters);
    if (!waitq_empty(&ended))
        revival->empty_listings = 0;
    if (!waitq_empty(&revival->waiters)) {
        check_begin(revival);
    } else if (!has_answer && !inodes->is_ending) {
        schedule_repeat(revival);
    } else {
        inodes->unchecked_parents += !has_answer && revival->empty_listings == 0;
        map_remove(&inodes->parents, blob_slice(revival->prefix));
        revival_free(revival);
    }
    waitq_wake(&ended, 0);
}

static void check_finish(struct revival *revival)
{
    check_end(revival, true);
}

static void check_postpone(struct revival *revival)
{
    check_end(revival, false);
}

static void check_retry(struct revival *revival)
{
    if (revival->tries < CHECK_TRIES)
        check_start(revival);
    else
        check_postpone(revival);
}

/* A check may end at once and leave the map, so each begins from the event loop. */
void parents_flush(struct fs *fs)
{
    MAP_VALUES (struct revival, revival, &fs->inodes->parents) {
        if (revival->timer == 0)
            continue;
        fs_cancel_timer(fs, &revival->timer);
        fs_pause(fs, 0, check_begin, revival);
    }
}

/* ---- recreating the directory ---- */

/* Returns true if the directory can have a location record. A check without an inode has begun
 * before directories could be renamed, and goes by the name even if they can be by now. */
static bool has_location(const struct revival *revival)
{
    return revival->inode != NULL && dir_renames_supported(revival->fs);
}

static void recreate_on_parent_checked(void *arg, int error)
{
    (void)error;
    check_finish(arg);
}

/* Gives the inode the recreated name, then checks the directory's own parent, which may be gone
 * too. */
static void recreate_finish(struct revival *revival)
{
    revival->may_be_recreated = false;
    if (revival->inode)
        inode_add_name(revival->inode, revival->name);
    parent_check(revival->fs, revival->name, recreate_on_parent_checked, revival);
}

static void check_on_undo_put(void *arg, const struct toystore_result *result)
{
    (void)result; /* CONFLICT: it has been renamed since */
    check_retry(arg);
}

/* Finishes the recreation, unless the location record now has another name. Then another mount has
 * recreated the directory elsewhere, so this deletes our entry and retries the check. */
static void recreate_on_location_reread(void *arg, int error, struct slice key,
                                        const struct toystore_op *location_op)
{
    struct revival *revival = arg;
    (void)location_op;
    if (error < 0 || slice_equal(key, revival->name)) {
        recreate_finish(revival);
        return;
    }
    fs_delete(revival->fs, revival->name, &revival->entry_op, check_on_undo_put, revival);
}

static void recreate_on_put(void *arg, const struct toystore_result *result)
{
    struct revival *revival = arg;
    revival->entry_op = result->op;
    if (result->status != TOYSTORE_CONFLICT) /* a put that has failed may still take effect */
        revival->may_be_recreated = true;
    if (result->status == TOYSTORE_CONFLICT)
        check_retry(revival);
    else if (result->status != TOYSTORE_OK)
        check_postpone(revival);
    else if (has_location(revival))
        dir_location_read(revival->fs, &revival->inode->seen.file, recreate_on_location_reread,
                          revival);
    else
        recreate_finish(revival);
}

static struct toystore_attributes recreated_attributes(const struct revival *revival)
{
    struct fs *fs = revival->fs;
    const struct inode *inode = revival->inode;
    /* If its former permissions are unknown, only a private directory is sure to add none. */
    struct toystore_attributes attributes = {
        .mode = S_IFDIR | 0700, .uid = fs->config.root_uid, .gid = fs->config.root_gid};
    if (inode && inode->seen.kind == TOYSTORE_DIRECTORY)
        attributes = inode->seen.attributes;
    /* A known directory keeps its FILEID, so that its location record still leads to it. */
    if (inode == NULL)
        attributes.file = fs->face.op_new(fs->face.arg);
    attributes.mtime_ns = attributes.ctime_ns = attributes.atime_ns = fs_wall_ns(fs);
    return attributes;
}

/* Puts the recreated directory's entry at the chosen name, always with an explicit prefix: the
 * protocol version that allows directory renames may be becoming active just now (ask_put.c). */
static void recreate_put(struct revival *revival)
{
    struct toystore_request request = put_over(revival->name, TOYSTORE_DIRECTORY, NULL);
    request.attributes = recreated_attributes(revival);
    struct blob *value = dir_prefix_encode(blob_slice(revival->prefix));
    request.attributes.flags = TOYSTORE_FLAG_PREFIX;
    request.value = bytes_of(blob_slice(value));
    if (revival->inode && xattr_of_extra(blob_slice(revival->inode->seen.extra)).size > 0)
        request.extra = bytes_of(blob_slice(revival->inode->seen.extra));
    fs_submit(revival->fs, &request, recreate_on_put, revival);
    blob_unref(&value);
}

/* ---- choosing the name ---- */

static void recreate_on_location_put(void *arg, int error)
{
    struct revival *revival = arg;
    if (error == -EEXIST)
        check_retry(revival);
    else if (error < 0)
        check_postpone(revival);
    else
        recreate_put(revival);
}

/* Appends ".restored-N" to a name that is taken by another file, or by a directory that was renamed
 * over it. */
static void use_restored_name(struct revival *revival)
{
    struct blob *key =
        key_restored(revival->name, revival->inode->seen.file.sequence + revival->tries);
    slice_replace(&revival->name, blob_slice(key));
    blob_unref(&key);
}

static void recreate_on_name_read(void *arg, int error, const struct seen *seen)
{
    struct revival *revival = arg;
    struct inode *inode = revival->inode;
    if (error == 0 && op_equal(&seen->file, &inode->seen.file)) { /* already recreated */
        inode_add_name(inode, revival->name);
        check_retry(revival);
        return;
    }
    if (error < 0 && error != -ENOENT) {
        check_postpone(revival);
        return;
    }
    if (error == 0)
        use_restored_name(revival);
    dir_location_write(revival->fs, &inode->seen.file, revival->name, &revival->location_op,
                       recreate_on_location_put, revival);
}

/* Chooses the name at which to recreate a missing directory, from its location record or else its
 * last known name, and reads that name to see whether it is free. */
static void recreate_on_location_read(void *arg, int error, struct slice key,
                                      const struct toystore_op *location_op)
{
    struct revival *revival = arg;
    if (error < 0) {
        check_postpone(revival);
        return;
    }
    revival->location_op = *location_op;
    slice_replace(&revival->name, key.size ? key : inode_key(revival->inode));
    dentry_stat(revival->fs, revival->name, 0, recreate_on_name_read, revival);
}

/* ---- checking that the directory exists ---- */

static void recreate_begin(struct revival *revival)
{
    if (has_location(revival))
        dir_location_read(revival->fs, &revival->inode->seen.file, recreate_on_location_read,
                          revival);
    else
        recreate_put(revival);
}

static void repeat_on_listed(void *arg, const struct toystore_result *result)
{
    struct revival *revival = arg;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        check_postpone(revival);
    else if (result->entry_count > 0 || result->more)
        recreate_begin(revival);
    else
        check_end(revival, ++revival->empty_listings >= EMPTY_LISTINGS_MAX);
}

static void check_on_read(void *arg, int error, const struct seen *seen)
{
    struct revival *revival = arg;
    enum parent_verdict verdict = dir_seal_judge(error, seen);
    bool is_gone = verdict == PARENT_GONE || (verdict == PARENT_REPLACED && has_location(revival));
    struct toystore_request list = {.type = TOYSTORE_LIST,
                                    .key = bytes_of(blob_slice(revival->prefix)),
                                    .limit = NAMES_AT_ONCE,
                                    .strict = 1};
    if (revival->inode)
        slice_replace(&revival->name, inode_key(revival->inode));
    if (verdict == PARENT_SEALED)
        dir_seal_remove(revival->fs, revival->name, seen, check_on_undo_put, revival);
    else if (is_gone && waitq_empty(&revival->waiters))
        fs_submit(revival->fs, &list, repeat_on_listed, revival);
    else if (is_gone)
        recreate_begin(revival);
    else if (verdict == PARENT_UNKNOWN || seen->sloppy)
        check_postpone(revival);
    else if (verdict == PARENT_PRESENT && revival->may_be_recreated)
        recreate_finish(revival);
    else
        check_finish(revival);
}

/* Starts checking that the directory exists, by reading its entry from the store. Once directories
 * can be renamed, the prefix no longer gives the name, so a directory without an inode cannot be
 * checked. */
static void check_start(struct revival *revival)
{
    struct fs *fs = revival->fs;
    bool by_name = !dir_renames_supported(fs);
    revival->tries++;
    if (revival->inode)
        inode_revalidate_attr(revival->inode, 0, check_on_read, revival);
    else if (by_name)
        dentry_stat(fs, blob_slice(revival->prefix), 0, check_on_read, revival);
    else
        check_finish(revival);
}

void parent_check(struct fs *fs, struct slice key, waitq_fn *done, void *arg)
{
    struct slice prefix = key_parent_of(key);
    if (prefix.size == 0) {
        if (done)
            done(arg, 0);
        return;
    }
    struct revival *revival = map_get(&fs->inodes->parents, prefix);
    if (revival && revival->timer == 0) {
        waitq_add(&revival->next_waiters, done, arg);
        return;
    }
    if (revival) {
        fs_cancel_timer(fs, &revival->timer);
        waitq_add(&revival->waiters, done, arg);
        check_begin(revival);
        return;
    }
    revival = base_alloc(sizeof *revival);
    *revival =
        (struct revival){.fs = fs, .prefix = blob_copy(prefix), .inode = directory_at(fs, prefix)};
    revival->name = slice_of(base_string(prefix), prefix.size);
    waitq_add(&revival->waiters, done, arg);
    if (revival->inode)
        inode_hold(revival->inode);
    map_put(&fs->inodes->parents, prefix, revival);
    check_start(revival);
}
