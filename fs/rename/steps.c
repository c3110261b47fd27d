/* steps: a rename that no single put can make, of a directory or of two names that change
 * places, step by step (PROTOCOL 11):
 *
 *   1. the old name says that it is being moved, and by which attempt;
 *   2. the new name claims it, over what stood there; the records of files that change places are
 *      put once more, so that nobody who has looked at the names before forgets one
 *      (chunks/links.c);
 *   3. the old name says that it has moved, and which claim counts: this decides;
 *   4. the claim becomes what it claims; 5. the old name goes, or gets what stood at the new one.
 *
 * From 3 on anybody who meets a mark finishes it, before that anybody may undo it
 * (entries/marks.c).
 *
 * Enters from rename/directory.c; leaves to entries/marks.c, and for 4 and 5 to rename/finish.c. */
#include "rename/steps.h"
#include "chunks/links.h"
#include "entries/look.h"
#include "store/ahead.h"

#include <stdlib.h>

void step_end(struct moving_name *moving, int error)
{
    if (moving->done == NULL)
        firm_let(moving->fs, &moving->hold);
    struct moving_name ended = *moving;
    standing_free(&ended.moved);
    standing_free(&ended.over);
    standing_free(&ended.behind);
    slice_free(ended.from);
    slice_free(ended.to);
    free(moving);
    if (ended.taken)
        turn_give(ended.taken);
    if (ended.done)
        ended.done(ended.arg, error);
}

void step_put(struct moving_name *moving, enum moving_state state, toystore_done_fn *done,
              void *arg)
{
    bool at_source = state != MOVING_CLAIM;
    struct moving_mark mark = {.state = state,
                               .move = moving->move,
                               .other = at_source ? moving->to : moving->from,
                               .claim = moving->claim,
                               .here = at_source ? &moving->moved : &moving->over,
                               .comes = at_source ? &moving->behind : &moving->moved};
    moving_put(moving->fs, at_source ? moving->from : moving->to, &mark, NULL,
               at_source ? &moving->source : &moving->target,
               moving->tied ? &moving->session : NULL, done, arg);
}

void step_begin(struct moving_name *moving, toystore_done_fn *done, void *arg)
{
    if (moves_one_directory(moving))
        ahead_home(moving->fs, &moving->moved.attributes.file);
    step_put(moving, MOVING_BEGUN, done, arg);
}

/* ---- an answer is missing, or somebody came between ---- */

static void found_old(void *arg, int error, const struct seen *seen)
{
    struct moving_name *moving = arg;
    bool there = error == 0 && op_equal(&seen->file, &moving->moved.attributes.file);
    step_end(moving, there ? -EAGAIN : error < 0 && error != -ENOENT ? error : moving->error);
}

static void found_new(void *arg, int error, const struct seen *seen)
{
    struct moving_name *moving = arg;
    if (error == 0 && op_equal(&seen->file, &moving->moved.attributes.file))
        step_end(moving, 0);
    else if (error < 0 && error != -ENOENT)
        step_end(moving, error);
    else
        look(moving->fs, moving->from, found_old, moving);
}

/* All marks go; then it is at one of both names, unless somebody has moved it on. */
static void step_find(struct moving_name *moving, int error)
{
    moving->error = error;
    look(moving->fs, moving->to, found_new, moving);
}

/* ---- the steps ---- */

static void undone_elsewhere(void *arg, int error)
{
    (void)error;
    step_end(arg, -EAGAIN);
}

/* The claim stood at step 3, behind the look at the home: so that is not of a later rename. */
static void decided(void *arg, const struct toystore_result *result)
{
    struct moving_name *moving = arg;
    if (result->status == TOYSTORE_OK)
        finish_begin(moving, &result->op);
    else if (result->status == TOYSTORE_CONFLICT) /* it was undone; others did what is there now */
        moving_settle(moving->fs, moving->from, undone_elsewhere, moving);
    else
        step_find(moving, error_of(result));
}

static void step_undone(void *arg, const struct toystore_result *result)
{
    (void)result;
    step_end(arg, -EAGAIN);
}

static void list_next(struct moving_name *moving);

static void step_listed(void *arg, int error, const struct links_record *record)
{
    struct moving_name *moving = arg;
    (void)record;
    if (error < 0 && error != -EIO) /* of a record with siblings no name is ever forgotten */
        moving_settle(moving->fs, moving->from, undone_elsewhere, moving);
    else
        list_next(moving);
}

static void list_next(struct moving_name *moving)
{
    while (moving->listed < 2) {
        bool first = moving->listed++ == 0;
        const struct standing_at *standing = first ? &moving->moved : &moving->behind;
        if (standing->kind != TOYSTORE_REFERENCE)
            continue;
        links_stand(moving->fs, &(struct seen){.file = standing->attributes.file},
                    first ? moving->to : moving->from, step_listed, moving);
        return;
    }
    step_put(moving, MOVING_DONE, decided, moving);
}

static void step_home_read(void *arg, int error, struct slice key, const struct toystore_op *said)
{
    struct moving_name *moving = arg;
    (void)key;
    moving->knows_home = error == 0;
    moving->home = *said;
    list_next(moving);
}

void step_claimed(void *arg, const struct toystore_result *result)
{
    struct moving_name *moving = arg;
    if (result->status == TOYSTORE_OK) {
        moving->claim = result->op;
        if (moves_one_directory(moving))
            home_of(moving->fs, &moving->moved.attributes.file, step_home_read, moving);
        else
            list_next(moving);
    } else if (result->status == TOYSTORE_CONFLICT) { /* something else stands at the new name */
        moving_put(moving->fs, moving->from, NULL, &moving->moved, &moving->source, NULL,
                   step_undone, moving);
    } else {
        step_find(moving, error_of(result));
    }
}

void step_begun(void *arg, const struct toystore_result *result)
{
    struct moving_name *moving = arg;
    if (result->status == TOYSTORE_OK) {
        match_of(&moving->source, &result->op, NULL);
        if (!finish_hands_over(moving, moving->to, &moving->over))
            step_put(moving, MOVING_CLAIM, step_claimed, moving);
    } else if (result->status == TOYSTORE_CONFLICT) {
        step_end(moving, -EAGAIN);
    } else {
        step_find(moving, error_of(result));
    }
}

struct toystore_attributes rename_whiteout(struct fs *fs)
{
    int64_t now_ns = fs_wall_ns(fs);
    return (struct toystore_attributes){.mode = S_IFCHR,
                                        .uid = fs->config.root_uid,
                                        .gid = fs->config.root_gid,
                                        .atime_ns = now_ns,
                                        .mtime_ns = now_ns,
                                        .ctime_ns = now_ns,
                                        .file = fs->face.op_new(fs->face.arg)};
}

/* A file that stands elsewhere from now on says that it has come there. */
static void moves_here(struct standing_at *standing)
{
    if (!kind_is_file(standing->kind))
        return;
    blob_unref(&standing->extra);
    standing->extra = moves_with_came(slice_of(NULL, 0), (struct came){0});
}

void move_name(struct fs *fs, const struct move_of *of, void (*done)(void *arg, int error),
               void *arg)
{
    struct moving_name *moving = base_alloc(sizeof *moving);
    bool absent = of->target->kind == TOYSTORE_TOMBSTONE;
    *moving = (struct moving_name){
        .fs = fs, .move = fs->face.op_new(fs->face.arg), .done = done, .arg = arg};
    moving->from = slice_of(base_string(of->from), of->from.size);
    moving->to = slice_of(base_string(of->to), of->to.size);
    match_of(&moving->source, &of->source->op, of->source->equal);
    standing_of(&moving->moved, of->source, of->from);
    moving->moved.attributes.ctime_ns = fs_wall_ns(fs);
    moves_here(&moving->moved);
    if (!absent) {
        match_of(&moving->target, &of->target->op, of->target->equal);
        standing_of(&moving->over, of->target, of->to);
        moving->over.attributes.flags &= ~(uint32_t)FLAG_CLOSING;
    }
    if (of->exchange) {
        standing_of(&moving->behind, of->target, of->to);
        moving->behind.attributes.ctime_ns = moving->moved.attributes.ctime_ns;
        moves_here(&moving->behind);
    } else if (of->whiteout) {
        moving->behind.kind = TOYSTORE_SPECIAL;
        moving->behind.attributes = rename_whiteout(fs);
    }
    moving->exchange = of->exchange;
    moving->turn = of->turn;
    if (of->session) {
        moving->tied = true;
        moving->session = *of->session;
    }
    if (!op_none(&of->source->op))
        step_begin(moving, step_begun, moving);
    else if (!finish_hands_over(moving, moving->from, &moving->moved))
        step_end(moving, -EAGAIN);
}
