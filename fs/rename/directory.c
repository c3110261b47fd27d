/* directory: renames of directories, and names that change places: what must be true before, the
 * rename itself (rename/steps.c), and what the inodes here are called then.
 *
 * Nothing below a directory moves with it: its entries stay where they are (entries/place.h). A
 * move from one parent to another takes the cluster's turn, and looks at each directory above the
 * new name: none of them may be the one that moves.
 *
 * Enters from rename/rename.c; leaves to rename/steps.c. */
#include "rename/rename.h"
#include "chunks/links.h"
#include "content/content.h"
#include "entries/closing.h"
#include "entries/decided.h"
#include "entries/look.h"
#include "entries/place.h"
#include "quotas/quotas.h"
#include "requests/own.h"
#include "requests/requests.h"

#include <stdlib.h>

enum { MOVE_TRIES = 200 };

struct fs_move {
    struct fs *fs;
    struct slice from, to; /* owned */
    uint64_t from_parent, to_parent;
    uint64_t shown; /* the kernel takes it for the target */
    bool no_replace, exchange, whiteout;
    struct seen source, target; /* target.kind TOMBSTONE: nothing there */
    struct turn *turn;
    uint64_t moved[2];     /* nodes of directories that went along */
    struct inode *held[2]; /* see inode_hold_name */
    struct toystore_op session;
    unsigned tries, listed; /* listed: names of the files that are in file records, so far */
    fs_done_fn *done;
    void *arg;
};

/* The steps, in their order. Whoever finds that somebody came between begins anew with the second.
 */
static void moving_wanted(void *arg, bool agreed); /* does every member understand it? */
static void moving_look_source(struct fs_move *move);
static void moving_take_turn(struct fs_move *move); /* from one parent to another: one at a time */
static void moving_look_target(struct fs_move *move);
static void moving_climb(struct fs_move *move); /* nothing moves below itself */
static void
moving_prepare(struct fs_move *move);         /* a directory is empty, a file lists both names */
static void moving_now(struct fs_move *move); /* rename/steps.c */
static void moving_take_along(struct fs_move *move); /* what is known here of both */

static void moving_let_names(struct fs_move *move)
{
    inode_let_name(&move->held[0]);
    inode_let_name(&move->held[1]);
}

static void moving_end(struct fs_move *move, int error)
{
    moving_let_names(move);
    struct fs_answer answer = {.error = error, .node = move->moved[0], .exchanged = move->moved[1]};
    if (move->turn)
        turn_give(move->turn);
    move->done(move->arg, &answer);
    seen_free(&move->source);
    seen_free(&move->target);
    slice_free(move->from);
    slice_free(move->to);
    free(move);
}

static void moving_again(struct fs_move *move)
{
    moving_let_names(move);
    if (++move->tries < MOVE_TRIES)
        moving_look_source(move);
    else
        moving_end(move, -EBUSY);
}

static bool is_directory(const struct seen *seen)
{
    return seen->kind == TOYSTORE_DIRECTORY;
}

static bool changes_parent(const struct fs_move *move)
{
    return !slice_equal(key_parent_of(move->from), key_parent_of(move->to));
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
    move->to = slice_of(base_string(to->key), to->key.size);
    move->no_replace = (flags & FS_RENAME_NOREPLACE) != 0;
    move->exchange = (flags & FS_RENAME_EXCHANGE) != 0;
    move->whiteout = (flags & FS_RENAME_WHITEOUT) != 0;
    places_want(fs, moving_wanted, move);
}

static void moving_wanted(void *arg, bool agreed)
{
    struct fs_move *move = arg;
    if (agreed)
        moving_look_source(move);
    else /* an older member does not understand it: mv then copies */
        moving_end(move, move->exchange ? -EINVAL : -EXDEV);
}

/* ---- what stands at both names ---- */

/* Where a rename of this mount is about to leave that kind, this one need not wait for it: it takes
 * the name over (rename/finish.c), or fails and looks then. */
static void moving_look(struct fs_move *move, struct slice key, enum toystore_kind kind,
                        look_done_fn *done)
{
    const struct decided *decided = decided_at(move->fs, key);
    struct seen seen;
    if (decided == NULL || decided->comes->kind != kind || move->exchange || move->tries > 0) {
        look(move->fs, key, done, move);
        return;
    }
    decided_seen(decided, &seen);
    done(move, kind == TOYSTORE_TOMBSTONE ? -ENOENT : 0, &seen);
    seen_free(&seen);
}

static void moving_source_seen(void *arg, int error, const struct seen *seen)
{
    struct fs_move *move = arg;
    if (error < 0) {
        moving_end(move, error);
        return;
    }
    seen_take(&move->source, seen);
    move->listed = 0;
    if (changes_parent(move) && move->turn == NULL)
        moving_take_turn(move);
    else
        moving_look_target(move);
}

static void moving_look_source(struct fs_move *move)
{
    moving_look(move, move->from, TOYSTORE_DIRECTORY, moving_source_seen);
}

static void moving_turn_taken(void *arg, int error, struct turn *turn)
{
    struct fs_move *move = arg;
    move->turn = turn;
    if (error < 0) {
        moving_end(move, error);
        return;
    }
    move->session = turn_session(turn);
    moving_look_source(move);
}

static void moving_take_turn(struct fs_move *move)
{
    turn_take(move->fs, moving_turn_taken, move);
}

static int moving_check(const struct fs_move *move)
{
    const struct seen *source = &move->source, *target = &move->target;
    bool absent = target->kind == TOYSTORE_TOMBSTONE;
    if (source->sibling || target->sibling)
        return -EXDEV;
    if (move->exchange)
        return absent ? -ENOENT : 0;
    if (absent)
        return 0;
    if (move->no_replace)
        return -EEXIST;
    return is_directory(target) ? 0 : -ENOTDIR;
}

/* Two names of one file: there is nothing to do. But it may just have moved from one to the other.
 */
static void moving_source_still_seen(void *arg, int error, const struct seen *seen)
{
    struct fs_move *move = arg;
    if (error == 0 && op_equal(&seen->op, &move->source.op))
        moving_end(move, 0);
    else
        moving_again(move);
}

static void moving_target_seen(void *arg, int error, const struct seen *seen)
{
    struct fs_move *move = arg;
    seen_take(&move->target, seen);
    if (error == -ENOENT)
        move->target.kind = TOYSTORE_TOMBSTONE;
    if (error == -ENOENT || error == 0)
        error = moving_check(move);
    if (error == 0 && op_equal(&move->source.file, &move->target.file)) {
        look(move->fs, move->from, moving_source_still_seen, move);
        return;
    }
    if (error == 0 && !move->exchange && directory_mistaken(move->fs, move->shown, &move->target))
        error = -ESTALE;
    if (error < 0)
        moving_end(move, error);
    else if (changes_parent(move))
        moving_climb(move);
    else
        moving_prepare(move);
}

static void moving_look_target(struct fs_move *move)
{
    moving_look(move, move->to, TOYSTORE_TOMBSTONE, moving_target_seen);
}

/* ---- nothing moves below itself ---- */

static void moving_climbed_both(void *arg, int error)
{
    if (error < 0)
        moving_end(arg, error);
    else
        moving_prepare(arg);
}

/* Of two directories that change places neither may be above the other. */
static void moving_climbed(void *arg, int error)
{
    struct fs_move *move = arg;
    if (error == 0 && move->exchange && is_directory(&move->target))
        climb(move->fs, move->from, &move->target.file, moving_climbed_both, move);
    else
        moving_climbed_both(move, error);
}

static void moving_climb(struct fs_move *move)
{
    climb(move->fs, move->to, &move->source.file, moving_climbed, move);
}

/* ---- a directory that is replaced is empty; of files that change places a small one that another
 * mount has made is in a record first, and the records list both names before either stands ---- */

static void moving_listed(void *arg, int error, const struct links_record *record)
{
    struct fs_move *move = arg;
    struct seen *seen = move->listed++ == 0 ? &move->source : &move->target;
    if (record)
        seen_take_links(seen, record);
    if (error == -ENOENT)
        moving_again(move);
    else if (error < 0)
        moving_end(move, error);
    else
        moving_prepare(move);
}

static void moving_prepared(void *arg, int error)
{
    struct fs_move *move = arg;
    if (error == 0 && !move->exchange)
        moving_now(move);
    else if (error == 0 || error == -EAGAIN)
        moving_again(move);
    else
        moving_end(move, error);
}

static void moving_prepare(struct fs_move *move)
{
    struct file_key room;
    if (!move->exchange && is_directory(&move->target)) {
        if (content_made_in(move->fs, place_prefix(&move->target, move->to, &room)))
            moving_end(move, -ENOTEMPTY);
        else
            directory_close(move->fs, move->to, &move->target, moving_prepared, move);
        return;
    }
    for (; move->exchange && move->listed < 2; move->listed++) {
        bool first = move->listed == 0;
        const struct seen *seen = first ? &move->source : &move->target;
        struct slice here = first ? move->from : move->to, there = first ? move->to : move->from;
        if (own_before_move(move->fs, here, seen, moving_prepared, move))
            return;
        if (seen->kind == TOYSTORE_REFERENCE) {
            links_add(move->fs, seen, there, here, moving_listed, move);
            return;
        }
    }
    moving_now(move);
}

/* ---- the rename ---- */

static void moving_ended(void *arg, int error)
{
    if (error == 0)
        moving_take_along(arg);
    else if (error == -EAGAIN)
        moving_again(arg);
    else
        moving_end(arg, error);
}

/* Small files move in the session that has made them, or not at all. */
static bool in_their_session(struct fs_move *move)
{
    const struct seen *small = move->source.kind == TOYSTORE_FILE   ? &move->source
                               : move->target.kind == TOYSTORE_FILE ? &move->target
                                                                    : NULL;
    if (small == NULL || !move->exchange)
        return false;
    memcpy(move->session.session, small->file.session, sizeof move->session.session);
    return true;
}

static void moving_now(struct fs_move *move)
{
    bool tied = in_their_session(move) || move->turn;
    struct move_of of = {.from = move->from,
                         .to = move->to,
                         .source = &move->source,
                         .target = &move->target,
                         .exchange = move->exchange,
                         .whiteout = move->whiteout,
                         .session = tied ? &move->session : NULL,
                         .turn = &move->turn};
    inode_hold_name(&move->held[0], inode_named(move->fs, move->from, &move->source));
    inode_hold_name(&move->held[1], inode_named(move->fs, move->to, &move->target));
    move_name(move->fs, &of, moving_ended, move);
}

/* ---- it has moved: what is known here goes along ---- */

/* Returns a directory's node, else 0. */
static uint64_t take_name(struct inode *inode, uint64_t parent, struct slice key, int64_t now_ns)
{
    struct content *content = inode->content;
    inode_name(inode, key);
    if (inode->seen.kind == TOYSTORE_DIRECTORY)
        directory_tell_at(inode, parent, key);
    inode_expire(inode);
    inode_changed(inode, now_ns);
    if (content)
        content_rename(content, key);
    handle_follows(inode);
    return inode->seen.kind == TOYSTORE_DIRECTORY ? inode->id : 0;
}

/* The one that the kernel has there: it moves that. */
static struct inode *known_at(struct fs *fs, uint64_t parent, struct slice key,
                              const struct seen *seen)
{
    if (!is_directory(seen))
        return inode_named(fs, key, seen);
    struct inode *inode = directory_told_at(fs, parent, key);
    return inode && inode_is(inode, seen) ? inode : NULL;
}

static void moving_looked_both(void *arg)
{
    moving_end(arg, 0);
}

static void moving_looked(void *arg)
{
    struct fs_move *move = arg;
    if (move->exchange)
        parent_check(move->fs, move->from, moving_looked_both, move);
    else
        moving_end(move, 0);
}

static void moving_count(struct fs *fs, const struct seen *seen, struct slice from, struct slice to)
{
    struct file_key room;
    uint64_t bytes = seen->kind == TOYSTORE_REFERENCE ? seen->stored : seen->attributes.size;
    if (is_directory(seen))
        quotas_moved_tree(fs, key_parent_of(from), key_parent_of(to),
                          place_prefix(seen, from, &room));
    else
        quotas_moved_file(fs, key_parent_of(from), key_parent_of(to), bytes);
}

static void moving_take_along(struct fs_move *move)
{
    struct fs *fs = move->fs;
    struct inode *source = known_at(fs, move->from_parent, move->from, &move->source);
    struct inode *target = known_at(fs, move->to_parent, move->to, &move->target);
    int64_t now_ns = fs_wall_ns(fs);
    if (target && !move->exchange) {
        second_look(fs, inode_prefix(target)); /* who made an entry in it at this moment keeps it */
        fs_gone(fs, move->to, &move->target);
    }
    if (source) {
        move->moved[0] = take_name(source, move->to_parent, move->to, now_ns);
        inode_unname(source, move->from);
    }
    if (target && move->exchange)
        move->moved[1] = take_name(target, move->from_parent, move->from, now_ns);
    if (move->source.kind == TOYSTORE_REFERENCE)
        links_settle(fs, &move->source.file, move->from, NULL, NULL);
    if (move->target.kind == TOYSTORE_REFERENCE)
        links_settle(fs, &move->target.file, move->to, NULL, NULL);
    moving_count(fs, &move->source, move->from, move->to);
    if (move->exchange)
        moving_count(fs, &move->target, move->to, move->from);
    parent_changed(fs, move->from, now_ns);
    parent_changed(fs, move->to, now_ns);
    parent_check(fs, move->to, moving_looked, move);
}
