/* directory: renames a directory, or exchanges two names. This file checks the preconditions, runs
 * the rename (rename/directory_rename_steps.c), and then updates the local inodes.
 *
 * A directory's entries keep their keys (entries/dir_key_prefix.h). A move to another parent takes
 * the cluster-wide rename lock, and checks that the directory is not an ancestor of its new name.
 */
#include "fs/core/rename/rename.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/content/open_file_content.h"
#include "fs/core/entries/bucket_removal_check.h"
#include "fs/core/entries/bucket_rename_tracking.h"
#include "fs/core/entries/rmdir_empty_check.h"
#include "fs/core/entries/committed_rename_cache.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/entries/trash.h"
#include "fs/core/inodes/snapshot_exclusion.h"
#include "fs/core/entries/dir_key_prefix.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/promote_inline_file.h"
#include "fs/core/requests/requests.h"
#include "fs/core/store/s3_bucket_xattr.h"

#include <stdlib.h>

enum { MOVE_TRIES = 200 };

struct fs_move {
    struct fs *fs;
    struct slice from, to; /* keys of the old and the new name; owned */
    uint64_t from_parent, to_parent;
    uint64_t shown; /* node id of the directory that the kernel has at the new name */
    bool no_replace, exchange, whiteout;
    /* FILEID that the source must have, for fs_rename_at_trash(); otherwise none */
    struct toystore_op file;
    /* the entries read at the two names; the target's kind is TOMBSTONE if there is none */
    struct seen source, target;
    struct rename_lock *turn;
    uint64_t moved[2];     /* nodes of the renamed directories */
    struct inode *held[2]; /* inodes that rename_pin() has pinned for this rename */
    struct toystore_op session;
    unsigned tries, listed; /* attempts so far; how many of the two entries have been prepared */
    /* the rename's result, kept while displaced buckets are recorded; -EAGAIN: it restarts */
    int outcome;
    fs_done_fn *done;
    void *arg;
};

/* The steps, in order. After a concurrent change, the rename restarts at move_read_source(). */
static void move_on_protocol_known(void *arg, bool supported); /* all members must support it */
static void move_publish_new_files(struct fs_move *move);
static void move_read_source(struct fs_move *move);
/* Restarts the reads once the rename lock is held. Only a move to another parent takes the lock. */
static void move_on_lock_taken(void *arg, int error, struct rename_lock *turn);
static void move_read_target(struct fs_move *move);
static void move_check_bucket(struct fs_move *move);    /* keeps versions where S3 finds them */
static void move_check_ancestors(struct fs_move *move); /* rejects a move below itself */
static void move_prepare(struct fs_move *move);     /* seals the target, or updates file records */
static void move_begin_watch(struct fs_move *move); /* records a locked bucket's loss of its name */
static void move_run_steps(struct fs_move *move);   /* rename/directory_rename_steps.c */
static void move_update_local_state(struct fs_move *move);
static void move_end_watch(void *arg, int outcome);

static void move_unpin_names(struct fs_move *move)
{
    rename_unpin(&move->held[0]);
    rename_unpin(&move->held[1]);
}

static void move_finish(void *arg, int error)
{
    struct fs_move *move = arg;
    move_unpin_names(move);
    struct fs_answer answer = {.error = error, .node = move->moved[0], .exchanged = move->moved[1]};
    if (move->turn)
        rename_lock_release(move->turn);
    move->done(move->arg, &answer);
    seen_free(&move->source);
    seen_free(&move->target);
    slice_free(move->from);
    slice_free(move->to);
    free(move);
}

static void move_retry(struct fs_move *move)
{
    move_unpin_names(move);
    if (++move->tries < MOVE_TRIES)
        move_read_source(move);
    else
        move_finish(move, -EBUSY);
}

static bool is_directory(const struct seen *seen)
{
    return seen->kind == TOYSTORE_DIRECTORY;
}

static bool changes_parent(const struct fs_move *move)
{
    return !slice_equal(key_parent_of(move->from), key_parent_of(move->to));
}

/* Returns true if the move could put a directory below itself. The trash is below no directory. */
static bool may_make_cycle(const struct fs_move *move)
{
    const struct inode *parent = inode_get(move->fs, move->to_parent);
    return changes_parent(move) && (parent == NULL || !key_is_trash(inode_key(parent)));
}

/* Returns true if the move must take the rename lock. A move into or out of a mirror's staging
 * directory does not: the receiver is no member, so a lock that it held when it was killed would
 * never be released. It has a lease on its tree instead, in which no other program may move
 * directories. For the trash, see fs_rename_at_trash(). */
static bool needs_rename_lock(const struct fs_move *move)
{
    return may_make_cycle(move) && op_none(&move->file) &&
           transient_setting(inode_get(move->fs, move->from_parent)) != SNAPSHOTS_STAGING &&
           transient_setting(inode_get(move->fs, move->to_parent)) != SNAPSHOTS_STAGING;
}

void fs_move(struct fs *fs, const struct move_end *from, const struct move_end *to, unsigned flags,
             fs_done_fn *done, void *arg)
{
    struct fs_move *move = base_alloc(sizeof *move);
    *move = (struct fs_move){.fs = fs, .done = done, .arg = arg};
    move->from_parent = from->parent;
    move->from = slice_of(base_string(from->key), from->key.size);
    move->to_parent = to->parent;
    move->shown = to->shown;
    move->file = from->file;
    move->to = slice_of(base_string(to->key), to->key.size);
    move->no_replace = (flags & FS_RENAME_NOREPLACE) != 0;
    move->exchange = (flags & FS_RENAME_EXCHANGE) != 0;
    move->whiteout = (flags & FS_RENAME_WHITEOUT) != 0;
    dir_renames_await_support(fs, move_on_protocol_known, move);
}

static void move_on_protocol_known(void *arg, bool supported)
{
    struct fs_move *move = arg;
    if (supported)
        move_publish_new_files(move);
    else /* an older member does not support it; on -EXDEV, mv copies */
        move_finish(move, move->exchange ? -EINVAL : -EXDEV);
}

/* ---- publishing new files ----
 *
 * A rename gives a directory a new ctime, which must not be visible before the names that are older
 * than it. A later publication would also raise the directory's mtime to that ctime. */

static void publish_new_files_at(struct fs_move *move, struct slice key, waitq_fn *done)
{
    const struct inode *inode = inode_at(move->fs, key);
    if (inode != NULL && is_directory(&inode->seen))
        new_files_publish(move->fs, inode_prefix(inode), done, move);
    else
        done(move, 0);
}

static void move_on_target_published(void *arg, int error)
{
    (void)error;
    move_read_source(arg);
}

static void move_on_source_published(void *arg, int error)
{
    struct fs_move *move = arg;
    (void)error;
    publish_new_files_at(move, move->to, move_on_target_published);
}

static void move_publish_new_files(struct fs_move *move)
{
    publish_new_files_at(move, move->from, move_on_source_published);
}

/* ---- reading both names ---- */

/* Reads the entry at `key`. If a committed rename of this mount will leave an entry of `kind`
 * there, uses that entry without waiting. This rename then takes the name over
 * (rename/intent_cleanup.c), or fails and reads the store on its retry. */
static void move_read_entry(struct fs_move *move, struct slice key, enum toystore_kind kind,
                            dentry_read_done_fn *done)
{
    const struct committed_name *decided = rename_committed_at(move->fs, key);
    struct seen seen;
    if (decided == NULL || decided->comes->kind != kind || move->exchange || move->tries > 0) {
        dentry_read(move->fs, key, done, move);
        return;
    }
    rename_committed_entry(decided, &seen);
    done(move, kind == TOYSTORE_TOMBSTONE ? -ENOENT : 0, &seen);
    seen_free(&seen);
}

static void move_on_source_read(void *arg, int error, const struct seen *seen)
{
    struct fs_move *move = arg;
    if (error == 0 && !op_none(&move->file) && !op_equal(&seen->file, &move->file))
        error = -ESTALE;
    if (error < 0) {
        move_finish(move, error);
        return;
    }
    seen_take(&move->source, seen);
    move->listed = 0;
    if (move->turn == NULL && needs_rename_lock(move))
        rename_lock_acquire(move->fs, move_on_lock_taken, move);
    else
        move_read_target(move);
}

static void move_read_source(struct fs_move *move)
{
    move_read_entry(move, move->from, TOYSTORE_DIRECTORY, move_on_source_read);
}

static void move_on_lock_taken(void *arg, int error, struct rename_lock *turn)
{
    struct fs_move *move = arg;
    move->turn = turn;
    if (error < 0) {
        move_finish(move, error);
        return;
    }
    move->session = rename_lock_session(turn);
    move_read_source(move);
}

static int move_check(const struct fs_move *move)
{
    const struct seen *source = &move->source, *target = &move->target;
    bool absent = target->kind == TOYSTORE_TOMBSTONE;
    if (source->sibling || target->sibling)
        return -EXDEV;
    if (seen_is_in_trash(source) || (move->exchange && seen_is_in_trash(target)))
        return -ENOENT;
    if (move->exchange)
        return absent ? -ENOENT : 0;
    if (absent)
        return 0;
    if (move->no_replace)
        return -EEXIST;
    return is_directory(target) ? 0 : -ENOTDIR;
}

/* Handles the second read of the source, after both names were found to have the same file. If the
 * source is unchanged, they are hard links and the rename succeeds without a change. Otherwise
 * retries, because the file may have just moved from one name to the other. */
static void move_on_source_reread(void *arg, int error, const struct seen *seen)
{
    struct fs_move *move = arg;
    if (error == 0 && op_equal(&seen->op, &move->source.op))
        move_finish(move, 0);
    else
        move_retry(move);
}

static void move_on_target_read(void *arg, int error, const struct seen *seen)
{
    struct fs_move *move = arg;
    seen_take(&move->target, seen);
    if (error == -ENOENT)
        move->target.kind = TOYSTORE_TOMBSTONE;
    if (error == -ENOENT || error == 0)
        error = move_check(move);
    if (error == 0 && op_equal(&move->source.file, &move->target.file)) {
        dentry_read(move->fs, move->from, move_on_source_reread, move);
        return;
    }
    if (error == 0 && !move->exchange && dir_dentry_is_stale(move->fs, move->shown, &move->target))
        error = -ESTALE;
    if (error < 0)
        move_finish(move, error);
    else
        move_check_bucket(move);
}

static void move_read_target(struct fs_move *move)
{
    move_read_entry(move, move->to, TOYSTORE_TOMBSTONE, move_on_target_read);
}

/* ---- rejecting the move of a bucket with versions out of the top level ----
 *
 * The bucket is sealed as for rmdir. A first version that the check has missed then either removes
 * the seal, so that the rename starts again, or finds the bucket moved and is withdrawn. */

/* The error must not be -EXDEV, on which mv copies the files and removes them. */
static void move_on_bucket_checked(void *arg, int error)
{
    if (error == -EAGAIN)
        move_retry(arg);
    else if (error < 0)
        move_finish(arg, error == -ENOTEMPTY ? -EPERM : error);
    else
        move_check_ancestors(arg);
}

/* A mirror's receiver renames a bucket by way of its staging directory, and only follows its
 * source.
 */
static bool is_staged(const struct fs_move *move)
{
    return transient_setting(directory_at(move->fs, key_parent_of(move->to))) == SNAPSHOTS_STAGING;
}

static bool leaves_top_level(const struct seen *seen, struct slice from, struct slice to)
{
    return seen_has_bucket_mark(seen) && key_parent_of(from).size == 0 &&
           key_parent_of(to).size > 0;
}

static void move_check_bucket(struct fs_move *move)
{
    if (leaves_top_level(&move->source, move->from, move->to) && !is_staged(move))
        dir_seal_without_versions(move->fs, move->from, &move->source, move_on_bucket_checked,
                                  move);
    else if (move->exchange && leaves_top_level(&move->target, move->to, move->from))
        dir_seal_without_versions(move->fs, move->to, &move->target, move_on_bucket_checked, move);
    else
        move_check_ancestors(move);
}

/* ---- rejecting a move below itself ---- */

static void move_on_ancestors_checked(void *arg, int error)
{
    if (error < 0)
        move_finish(arg, error);
    else
        move_prepare(arg);
}

/* Continues after the new name's ancestors were checked. In an exchange, also checks that the
 * target is not an ancestor of the source. */
static void move_on_target_ancestors_checked(void *arg, int error)
{
    struct fs_move *move = arg;
    if (error == 0 && move->exchange && is_directory(&move->target))
        ancestors_walk(move->fs, move->from, &move->target.file, move_on_ancestors_checked, move);
    else
        move_on_ancestors_checked(move, error);
}

static void move_check_ancestors(struct fs_move *move)
{
    if (may_make_cycle(move))
        ancestors_walk(move->fs, move->to, &move->source.file, move_on_target_ancestors_checked,
                       move);
    else
        move_prepare(move);
}

/* ---- preparation ----
 *
 * A directory that is replaced must be empty. In an exchange, an inline file that another mount
 * created is promoted, and each file record lists both names before either name changes. */

static void move_on_link_added(void *arg, int error, const struct links_record *record)
{
    struct fs_move *move = arg;
    struct seen *seen = move->listed++ == 0 ? &move->source : &move->target;
    seen_take_links(seen, record);
    if (error == -ENOENT)
        move_retry(move);
    else if (error < 0)
        move_finish(move, error);
    else
        move_prepare(move);
}

static void move_on_prepared(void *arg, int error)
{
    struct fs_move *move = arg;
    if (error == 0 && !move->exchange)
        move_begin_watch(move);
    else if (error == 0 || error == -EAGAIN)
        move_retry(move);
    else
        move_finish(move, error);
}

static void move_prepare(struct fs_move *move)
{
    struct file_key scratch;
    if (!move->exchange && is_directory(&move->target)) {
        if (content_made_in(move->fs, dir_prefix_of(&move->target, move->to, &scratch)))
            move_finish(move, -ENOTEMPTY);
        else
            dir_seal(move->fs, move->to, &move->target, move_on_prepared, move);
        return;
    }
    for (; move->exchange && move->listed < 2; move->listed++) {
        bool first = move->listed == 0;
        const struct seen *seen = first ? &move->source : &move->target;
        struct slice here = first ? move->from : move->to, there = first ? move->to : move->from;
        if (rename_needs_promotion(move->fs, seen)) {
            promote_for_rename(move->fs, here, seen, move_on_prepared, move);
            return;
        }
        if (seen->kind == TOYSTORE_REFERENCE) {
            links_add(move->fs, seen, there, here, move_on_link_added, move);
            return;
        }
    }
    move_begin_watch(move);
}

/* ---- buckets with object lock that lose their name (entries/bucket_rename_tracking.h) ---- */

/* Returns the key that a successful rename gives to the target. */
static struct slice target_destination(const struct fs_move *move)
{
    return move->exchange ? move->from : slice_str("");
}

static void move_on_target_watched(void *arg, int error)
{
    if (error < 0)
        move_finish(arg, error);
    else
        move_run_steps(arg);
}

static void move_on_source_watched(void *arg, int error)
{
    struct fs_move *move = arg;
    if (error < 0)
        move_finish(move, error);
    else
        bucket_watch_begin(move->fs, &move->target, move->to, target_destination(move),
                           move_on_target_watched, move);
}

static void move_begin_watch(struct fs_move *move)
{
    if (seen_has_bucket_mark(&move->source) && is_staged(move))
        move_on_source_watched(move, 0);
    else
        bucket_watch_begin(move->fs, &move->source, move->from, move->to, move_on_source_watched,
                           move);
}

static void move_on_target_watch_ended(void *arg, int error)
{
    struct fs_move *move = arg;
    (void)error;
    if (move->outcome == -EAGAIN)
        move_retry(move);
    else
        move_finish(move, move->outcome);
}

static void move_on_source_watch_ended(void *arg, int error)
{
    struct fs_move *move = arg;
    (void)error;
    bucket_watch_end(move->fs, &move->target,
                     move->outcome == -EAGAIN ? move->to : target_destination(move),
                     move_on_target_watch_ended, move);
}

/* Unless `outcome` is -EAGAIN, the names have changed. */
static void move_end_watch(void *arg, int outcome)
{
    struct fs_move *move = arg;
    move->outcome = outcome;
    bucket_watch_end(move->fs, &move->source, outcome == -EAGAIN ? move->from : move->to,
                     move_on_source_watch_ended, move);
}

/* ---- the rename ---- */

static void move_on_steps_done(void *arg, int error)
{
    if (error == 0)
        move_update_local_state(arg);
    else if (error == -EAGAIN)
        move_end_watch(arg, error);
    else
        move_finish(arg, error); /* a bucket may have moved, so its watch goes on */
}

/* In an exchange with an inline file, selects the file's creating session for the puts and returns
 * true. Only that session may move an inline file. */
static bool tie_to_creating_session(struct fs_move *move)
{
    const struct seen *inline_file = move->source.kind == TOYSTORE_FILE   ? &move->source
                                     : move->target.kind == TOYSTORE_FILE ? &move->target
                                                                          : NULL;
    if (inline_file == NULL || !move->exchange)
        return false;
    move->session = rename_session(inline_file);
    return true;
}

static void move_run_steps(struct fs_move *move)
{
    bool tied = tie_to_creating_session(move) || move->turn;
    struct rename_steps_args of = {.from = move->from,
                                   .to = move->to,
                                   .source = &move->source,
                                   .target = &move->target,
                                   .exchange = move->exchange,
                                   .whiteout = move->whiteout,
                                   .session = tied ? &move->session : NULL,
                                   .turn = &move->turn};
    rename_pin(&move->held[0], inode_named(move->fs, move->from, &move->source));
    rename_pin(&move->held[1], inode_named(move->fs, move->to, &move->target));
    rename_steps_run(move->fs, &of, move_on_steps_done, move);
}

/* ---- updating local state after the rename ---- */

/* Gives the inode its new name. Returns its node id if it is a directory, and otherwise 0. */
static uint64_t rename_inode(struct inode *inode, uint64_t parent, struct slice key, int64_t now_ns)
{
    struct content *content = inode->content;
    inode_add_name(inode, key);
    if (inode->seen.kind == TOYSTORE_DIRECTORY)
        dir_dentry_set(inode, parent, key);
    inode_expire(inode);
    inode_names_changed(inode, now_ns);
    if (content)
        content_rename(content, key);
    export_record_update(inode);
    return inode->seen.kind == TOYSTORE_DIRECTORY ? inode->id : 0;
}

/* Returns the inode that the kernel has at this name, and will therefore move, or NULL. */
static struct inode *kernel_inode_at(struct fs *fs, uint64_t parent, struct slice key,
                                     const struct seen *seen)
{
    if (!is_directory(seen))
        return inode_named(fs, key, seen);
    struct inode *inode = dir_dentry_get(fs, parent, key);
    return inode && inode_is(inode, seen) ? inode : NULL;
}

static void move_on_target_parent_checked(void *arg, int error)
{
    struct fs_move *move = arg;
    if (move->exchange)
        parent_check(move->fs, move->from, move_end_watch, move);
    else if (error == 0)
        bucket_guard_forget(move->fs, move->to, &move->target, move_end_watch, move);
    else
        move_finish(move, error);
}

static void update_quotas(struct fs *fs, const struct seen *seen, struct slice from,
                          struct slice to)
{
    struct file_key scratch;
    uint64_t bytes = seen->kind == TOYSTORE_REFERENCE ? seen->stored : seen->attributes.size;
    if (is_directory(seen))
        quotas_moved_tree(fs, key_parent_of(from), key_parent_of(to),
                          dir_prefix_of(seen, from, &scratch));
    else
        quotas_moved_file(fs, key_parent_of(from), key_parent_of(to), bytes, seen->links);
}

static void move_update_local_state(struct fs_move *move)
{
    struct fs *fs = move->fs;
    struct inode *source = kernel_inode_at(fs, move->from_parent, move->from, &move->source);
    struct inode *target = kernel_inode_at(fs, move->to_parent, move->to, &move->target);
    int64_t now_ns = fs_wall_ns(fs);
    if (target && !move->exchange) {
        /* for a concurrent create */
        second_look(fs, move->to, inode_prefix(target), REMOVAL_MAYBE_SLOPPY);
        fs_name_removed(fs, move->to, &move->target);
    }
    if (source) {
        move->moved[0] = rename_inode(source, move->to_parent, move->to, now_ns);
        inode_remove_name(source, move->from);
    }
    if (target && move->exchange)
        move->moved[1] = rename_inode(target, move->from_parent, move->from, now_ns);
    if (move->source.kind == TOYSTORE_REFERENCE)
        links_settle(fs, &move->source.file, move->from, NULL, NULL);
    if (move->target.kind == TOYSTORE_REFERENCE)
        links_settle(fs, &move->target.file, move->to, NULL, NULL);
    update_quotas(fs, &move->source, move->from, move->to);
    if (move->exchange)
        update_quotas(fs, &move->target, move->to, move->from);
    parent_changed(fs, move->from, now_ns);
    parent_changed(fs, move->to, now_ns);
    parent_check(fs, move->to, move_on_target_parent_checked, move);
}
