/* Walks from a directory up to the root or the trash; see trash_check.h.
 *
 * A walk uses the cached names, and starts a read for each outdated one. It is repeated when those
 * reads have ended. A parent that has no inode is found through its location record. */
#include "fs/core/inodes/trash_check.h"

#include "fs/core/entries/rename_intent.h"
#include "fs/core/entries/trash.h"

#include <stdlib.h>

enum {
    ANCESTOR_DEADLINE_MS = 1000,
    FAILURE_PAUSE_MS = 5000, /* before an ancestor that could not be read is tried again */
    LOCATIONS_MAX = 256      /* outdated location records can form a cycle */
};

struct trash_check {
    struct inode *directory; /* reference to the directory being checked */
    uint64_t since_ns;
    /* The directory may have left an ancestor just before that went into the trash. A walk that
     * ends there is therefore repeated, with entries that were read afterwards. */
    bool is_confirming;
    unsigned reads, locations;
    /* FILEID of an ancestor directory for which this mount has no inode */
    struct toystore_op unknown;
    waitq_fn *go;
    void *arg;
};

enum walk_end { WALK_OUTSIDE, WALK_TRASH, WALK_UNKNOWN, WALK_OUTDATED };

static void check_from(struct trash_check *check, struct slice prefix);

static bool is_outdated(const struct trash_check *check, const struct inode *inode)
{
    uint64_t read_ns = inode->seen.listed ? 0 : inode->seen.at_ns;
    uint64_t age_max_ns = check->is_confirming ? 0 : FRESH_MS * 1000000ull;
    if (inode != check->directory && inode->fs->config.is_snapshot)
        return false;
    return inode->name_checked_ns < check->since_ns &&
           (read_ns == 0 || read_ns + age_max_ns <= check->since_ns);
}

/* ---- reading an ancestor; concurrent checks share the read ---- */

static void ancestor_on_read(void *arg, int error, const struct seen *seen)
{
    struct inode *inode = arg;
    if (error == 0)
        inode_cache_reply(inode, seen);
    inode->removed = error == -ENOENT || error == -ESTALE;
    inode->name_checked_ns =
        fs_now_ns(inode->fs) + (error == 0 || inode->removed ? 0 : FAILURE_PAUSE_MS * 1000000ull);
    waitq_wake(&inode->name_waiters, 0);
}

static void check_on_read(void *arg, int error)
{
    struct trash_check *check = arg;
    (void)error;
    if (--check->reads == 0)
        check_from(check, inode_prefix(check->directory));
}

static void ancestor_read(struct trash_check *check, struct inode *inode)
{
    bool is_first = waitq_empty(&inode->name_waiters);
    check->reads++;
    waitq_add(&inode->name_waiters, check_on_read, check);
    if (is_first)
        inode_revalidate_attr(inode, inode == check->directory ? 0 : ANCESTOR_DEADLINE_MS,
                              ancestor_on_read, inode);
}

/* ---- the walk ---- */

/* Follows the cached names upwards from `prefix`. With `reads`, reads each outdated one. */
static enum walk_end walk_up(struct trash_check *check, struct slice prefix, bool reads)
{
    struct fs *fs = check->directory->fs;
    enum walk_end end = WALK_OUTSIDE;
    bool has_outdated = false;
    for (unsigned depth = 0; depth < DIRECTORY_DEPTH_MAX && prefix.size > 0; depth++) {
        struct inode *inode = directory_at(fs, prefix);
        if (inode != NULL && key_is_trash(inode_key(inode))) {
            end = inode == check->directory ? WALK_OUTSIDE : WALK_TRASH;
            break;
        }
        if (inode != NULL && is_outdated(check, inode)) {
            has_outdated = true;
            if (reads)
                ancestor_read(check, inode);
        }
        if (!directory_step_up(fs, &prefix)) {
            if (dirs_file(prefix, &check->unknown) && !op_none(&check->unknown))
                end = WALK_UNKNOWN;
            break;
        }
    }
    return has_outdated ? WALK_OUTDATED : end;
}

static void check_end(struct trash_check *check, bool is_in_trash)
{
    if (is_in_trash && !check->is_confirming) {
        check->is_confirming = true;
        check->since_ns = fs_now_ns(check->directory->fs);
        check_from(check, inode_prefix(check->directory));
        return;
    }
    check->directory->is_in_trash = is_in_trash;
    check->go(check->arg, 0);
    inode_release(check->directory);
    free(check);
}

static void unknown_on_trash_read(void *arg, int error, const struct seen *seen)
{
    struct trash_check *check = arg;
    check_end(check, error == 0 && op_equal(&seen->file, &check->unknown));
}

/* A move stores the location records of all its new ancestors, unless it goes into the trash. */
static void unknown_on_location_read(void *arg, int error, struct slice key,
                                     const struct toystore_op *version)
{
    struct trash_check *check = arg;
    (void)version;
    if (error < 0 || key_is_trash(key))
        check_end(check, error == 0);
    else if (key.size > 0)
        check_from(check, key_parent_of(key));
    else
        dentry_stat(check->directory->fs, slice_str(KEY_TRASH), ANCESTOR_DEADLINE_MS,
                    unknown_on_trash_read, check);
}

static void check_from(struct trash_check *check, struct slice prefix)
{
    enum walk_end end = walk_up(check, prefix, true);
    if (end == WALK_UNKNOWN && ++check->locations <= LOCATIONS_MAX)
        dir_location_read(check->directory->fs, &check->unknown, unknown_on_location_read, check);
    else if (end != WALK_OUTDATED)
        check_end(check, end == WALK_TRASH);
}

bool trash_check_wait(struct inode *directory, waitq_fn *go, void *arg)
{
    struct trash_check check = {
        .directory = directory, .since_ns = fs_now_ns(directory->fs), .go = go, .arg = arg};
    directory_used(directory);
    if (walk_up(&check, inode_prefix(directory), false) == WALK_OUTSIDE) {
        directory->is_in_trash = false;
        return false;
    }
    inode_hold(directory);
    check_from(base_copy(&check, sizeof check), inode_prefix(directory));
    return true;
}
