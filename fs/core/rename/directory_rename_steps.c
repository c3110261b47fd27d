/* directory_rename_steps: the steps of a directory rename or an exchange, which take several puts
 * (protocol/directory-rename.md#steps).
 *
 *   1. The old name becomes an intent record that identifies this attempt.
 *   2. The new name becomes a claim, which replaces its entry. The records of exchanged files are
 *      put again, so that a mount that checked their names earlier cannot drop one
 *      (chunks/hard_links.c).
 *   3. The old name records that it has moved, and which claim is valid. This is the commit.
 *   4. The claim becomes the moved entry.
 *   5. The old name is deleted, or gets the previous entry of the new name.
 *
 * A mount that finds an intent record may undo the rename before step 3, and completes it
 * afterwards (entries/rename_intent.c). Steps 4 and 5 are in rename/intent_cleanup.c. */
#include "fs/core/rename/directory_rename_steps.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/store/metadata_prefetch.h"

#include <stdlib.h>

void step_end(struct rename_steps *moving, int error)
{
    if (moving->done == NULL)
        firm_let(moving->fs, &moving->hold);
    standing_free(&moving->moved);
    standing_free(&moving->over);
    standing_free(&moving->behind);
    slice_free(moving->from);
    slice_free(moving->to);
    if (moving->taken)
        rename_lock_release(moving->taken);
    if (moving->done)
        moving->done(moving->arg, error);
    free(moving);
}

void step_put(struct rename_steps *moving, enum moving_state state, toystore_done_fn *done,
              void *arg)
{
    bool at_source = state != MOVING_CLAIM;
    struct rename_intent mark = {.state = state,
                                 .move = moving->move,
                                 .other = at_source ? moving->to : moving->from,
                                 .claim = moving->claim,
                                 .here = at_source ? &moving->moved : &moving->over,
                                 .comes = at_source ? &moving->behind : &moving->moved,
                                 .may_be_lost = state == MOVING_BEGUN && moving->taken_over == 0};
    rename_intent_put(moving->fs, at_source ? moving->from : moving->to, &mark, NULL,
                      at_source ? &moving->source : &moving->target,
                      moving->tied ? &moving->session : NULL, done, arg);
}

void step_begin(struct rename_steps *moving, toystore_done_fn *done, void *arg)
{
    if (moves_one_directory(moving))
        prefetch_dir_location(moving->fs, &moving->moved.attributes.file);
    step_put(moving, MOVING_BEGUN, done, arg);
}

/* ---- a put with an unknown outcome ---- */

static void outcome_on_source_read(void *arg, int error, const struct seen *seen)
{
    struct rename_steps *moving = arg;
    bool found = error == 0 && op_equal(&seen->file, &moving->moved.attributes.file);
    if (found) /* another attempt would find the disk just as full */
        step_end(moving, moving->error == -ENOSPC ? -ENOSPC : -EAGAIN);
    else
        step_end(moving, error < 0 && error != -ENOENT ? error : moving->error);
}

static void outcome_on_target_read(void *arg, int error, const struct seen *seen)
{
    struct rename_steps *moving = arg;
    if (error == 0 && op_equal(&seen->file, &moving->moved.attributes.file))
        step_end(moving, 0);
    else if (error < 0 && error != -ENOENT)
        step_end(moving, error);
    else
        dentry_read(moving->fs, moving->from, outcome_on_source_read, moving);
}

/* Finds out whether the rename took effect after a put failed with `error`, and ends it
 * accordingly. Reads both names, which resolves their intent records. The entry is then at one of
 * them, unless it has been renamed again. */
static void find_outcome(struct rename_steps *moving, int error)
{
    moving->error = error;
    dentry_read(moving->fs, moving->to, outcome_on_target_read, moving);
}

/* ---- the steps ---- */

static void step_on_undone_elsewhere(void *arg, int error)
{
    (void)error;
    step_end(arg, -EAGAIN);
}

/* Handles the result of the commit (step 3): starts the final steps, ends with -EAGAIN if another
 * mount has undone the rename, or else finds out the outcome. The location record was read before
 * this step, at which the claim still existed, so the version that was read is not from a later
 * rename. */
static void step_on_commit(void *arg, const struct toystore_result *result)
{
    struct rename_steps *moving = arg;
    if (result->status == TOYSTORE_OK)
        finish_begin(moving, &result->op);
    else if (result->status == TOYSTORE_CONFLICT) /* another mount has undone the rename */
        rename_intent_wait(moving->fs, moving->from, step_on_undone_elsewhere, moving);
    else
        find_outcome(moving, error_of(result));
}

static void step_on_undone(void *arg, const struct toystore_result *result)
{
    (void)result;
    step_end(arg, -EAGAIN);
}

static void confirm_links_and_commit(struct rename_steps *moving);

static void step_on_link_confirmed(void *arg, int error, const struct links_record *record)
{
    struct rename_steps *moving = arg;
    (void)record;
    if (error < 0 && error != -EIO) /* a record with siblings never drops a name */
        rename_intent_wait(moving->fs, moving->from, step_on_undone_elsewhere, moving);
    else
        confirm_links_and_commit(moving);
}

static void confirm_links_and_commit(struct rename_steps *moving)
{
    while (moving->listed < 2) {
        bool first = moving->listed++ == 0;
        const struct saved_entry *standing = first ? &moving->moved : &moving->behind;
        if (standing->kind != TOYSTORE_REFERENCE)
            continue;
        links_confirm(moving->fs, &(struct seen){.file = standing->attributes.file},
                      first ? moving->to : moving->from, step_on_link_confirmed, moving);
        return;
    }
    step_put(moving, MOVING_DONE, step_on_commit, moving);
}

static void step_on_location_read(void *arg, int error, struct slice key,
                                  const struct toystore_op *location_op)
{
    struct rename_steps *moving = arg;
    (void)key;
    moving->knows_home = error == 0;
    moving->home = *location_op;
    confirm_links_and_commit(moving);
}

void step_claimed(void *arg, const struct toystore_result *result)
{
    struct rename_steps *moving = arg;
    if (result->status == TOYSTORE_OK) {
        moving->claim = result->op;
        if (moves_one_directory(moving))
            dir_location_read(moving->fs, &moving->moved.attributes.file, step_on_location_read,
                              moving);
        else
            confirm_links_and_commit(moving);
    } else if (result->status == TOYSTORE_CONFLICT) { /* the new name has changed */
        rename_intent_put(moving->fs, moving->from, NULL, &moving->moved, &moving->source, NULL,
                          step_on_undone, moving);
    } else {
        find_outcome(moving, error_of(result));
    }
}

void step_begun(void *arg, const struct toystore_result *result)
{
    struct rename_steps *moving = arg;
    if (result->status == TOYSTORE_OK) {
        match_of(&moving->source, &result->op, NULL);
        if (!finish_take_over(moving, moving->to, &moving->over))
            step_put(moving, MOVING_CLAIM, step_claimed, moving);
    } else if (result->status == TOYSTORE_CONFLICT) {
        step_end(moving, -EAGAIN);
    } else {
        find_outcome(moving, error_of(result));
    }
}

struct toystore_attributes rename_whiteout(struct fs *fs)
{
    struct toystore_attributes attributes = fs_root_attributes(fs, S_IFCHR);
    attributes.file = fs->face.op_new(fs->face.arg);
    return attributes;
}

/* Records in the entry of a file or directory that it came to its name through a rename. */
static void mark_as_renamed(struct saved_entry *standing)
{
    if (standing->kind == TOYSTORE_DIRECTORY)
        standing->attributes.flags |= FLAG_RENAMED;
    if (!kind_is_file(standing->kind))
        return;
    blob_unref(&standing->extra);
    standing->extra = moves_with_came(slice_of(NULL, 0), (struct came){0});
}

void rename_steps_run(struct fs *fs, const struct rename_steps_args *of,
                      void (*done)(void *arg, int error), void *arg)
{
    struct rename_steps *moving = base_alloc(sizeof *moving);
    bool absent = of->target->kind == TOYSTORE_TOMBSTONE;
    *moving = (struct rename_steps){
        .fs = fs, .move = fs->face.op_new(fs->face.arg), .done = done, .arg = arg};
    moving->from = slice_of(base_string(of->from), of->from.size);
    moving->to = slice_of(base_string(of->to), of->to.size);
    match_of(&moving->source, &of->source->op, of->source->equal);
    saved_entry_init(&moving->moved, of->source, of->from);
    moving->moved.attributes.ctime_ns = fs_wall_ns(fs);
    mark_as_renamed(&moving->moved);
    if (!absent) {
        match_of(&moving->target, &of->target->op, of->target->equal);
        saved_entry_init(&moving->over, of->target, of->to);
        moving->over.attributes.flags &= ~(uint32_t)FLAG_CLOSING;
    }
    if (of->exchange) {
        saved_entry_init(&moving->behind, of->target, of->to);
        moving->behind.attributes.ctime_ns = moving->moved.attributes.ctime_ns;
        mark_as_renamed(&moving->behind);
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
    else if (!finish_take_over(moving, moving->from, &moving->moved))
        step_end(moving, -EAGAIN);
}
