/* Deletes a tree; see tree_delete.h.
 *
 * A *pass* walks the tree in *rounds* of a few thousand names. A round takes the states FILL to
 * RMDIR (tree_delete_batch.c), each of which makes its calls in parallel
 * (tree_delete_parallel_calls.c). If names appear or change meanwhile, or the cluster does not
 * answer, the top remains, and another pass follows.
 */
#include "tree/tree_delete_priv.h"

#include "fs/core/store/fs_priv.h"
#include "rules/directory_delegation.h"
#include "tree/cleanup_journal.h"
#include "vfs/vfs_resumable_deletion.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_trace.h"
#include "vfs/vfs_trash.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ROUND_ITEMS = 4096,
    IDLE_PASSES_MAX = 3, /* the reaper gives up after this many passes in a row delete nothing */
    RETRY_MS = 1000
};

static void reap_recover(struct reap *), reap_replay(struct reap *), reap_find(struct reap *),
    reap_fill(struct reap *), reap_rest(struct reap *), reap_close(struct reap *),
    reap_end(struct reap *);

static bool reap_invariant(const struct reap *reap)
{
    return reap->calls == 0 && reap->notes.size <= TOYSTORE_VALUE_SIZE_MAX &&
           (reap->walker != NULL || reap->state < REAP_FILL || reap->state > REAP_REST);
}

static void reap_trace(const struct reap *reap, const char *type, const char *from, const char *to)
{
    vfs_trace_state(reap->options.vfs, reap->top_name, type, from, to);
}

STATE_MACHINE(reap, REAP_STATES, reap_invariant, reap_trace)

/* ---- failures and progress ---- */

bool reap_goes_on(struct reap *reap)
{
    if (!reap->options.on_progress(reap->options.arg, reap->unreported) &&
        reap->pass < PASS_STOPPED)
        reap->pass = PASS_STOPPED;
    reap->unreported = 0;
    return reap->pass < PASS_BROKEN;
}

void reap_move_on(struct reap *reap, unsigned state)
{
    reap_move(reap, reap_goes_on(reap) || state == REAP_SETTLE ? state : REAP_CLOSE);
}

void reap_record_failure(struct reap *reap, const char *name, int error, const char *why,
                         bool ends_pass)
{
    reap->error = error;
    snprintf(reap->why, sizeof reap->why, "%.100s%s%s", name, *name ? ": " : "", why);
    if (ends_pass && reap->pass < PASS_BROKEN)
        reap->pass = PASS_BROKEN;
}

void reap_record_result(struct reap *reap, const char *name, const struct vfs_result *result)
{
    const int error = result->error;
    bool is_race = error == -ENOENT || error == -ECANCELED || error == -ENOTEMPTY ||
                   error == -EISDIR || error == -ENOTDIR;
    if (error < 0 && !is_race)
        reap_record_failure(
            reap, name, error, result->why,
            reply_is_outage(&(struct reply){.error = error, .status = result->status}));
}

/* ---- RECOVER, REPLAY and FIND ---- */

static void recover_on_read(void *arg, int error, const char *why, struct slice value)
{
    struct reap *reap = arg;
    reap->notes.size = 0;
    buf_append(&reap->notes, value.data, value.size);
    if (error < 0)
        reap_record_failure(reap, "", error, why, true);
    reap_move_on(reap, REAP_REPLAY);
}

static void reap_recover(struct reap *reap)
{
    reap->pass = PASS_WALKS;
    reap->removed = 0;
    reap->error = 0;
    journal_read(reap->face, reap->options.id, recover_on_read, reap);
}

static void replay_on_finished(void *arg, const struct vfs_result *result)
{
    reap_record_result(arg, "", result);
    reap_move_on(arg, REAP_FIND);
}

static void replay_more(struct reap *reap);

static void replay_on_resumed(void *arg, const struct vfs_result *result)
{
    struct reap *reap = arg;
    (void)result; /* vfs_finish_cleanups() reports an outage */
    reap->calls--;
    replay_more(reap);
}

static void replay_more(struct reap *reap)
{
    struct cleanup_note note;
    while (reap->calls < REAP_PACED_CALLS && cleanup_note_next(&reap->replayed, &note)) {
        reap->calls++;
        vfs_resume_cleanup(reap->options.vfs, &note, replay_on_resumed, reap);
        piece_list_free(&note.pieces);
    }
    if (reap->calls == 0)
        vfs_finish_cleanups(reap->options.vfs, reap->cleanup_mark, replay_on_finished, reap);
}

static void reap_replay(struct reap *reap)
{
    reap->replayed = cursor_of(reap->notes.size > 0 ? buf_slice(&reap->notes) : slice_str(""));
    reap->cleanup_mark = vfs_cleanup_mark(reap->options.vfs);
    replay_more(reap);
}

static void reap_on_walker(void *arg)
{
    struct reap *reap = arg;
    if (reap->state == REAP_FILL)
        reap_fill(reap);
    else if (reap->state == REAP_CLOSE)
        reap_close(reap);
}

static void find_on_found(void *arg, const struct vfs_result *result)
{
    struct reap *reap = arg;
    if (result->error == -ENOENT) {
        reap->pass = PASS_TOP_IS_GONE;
    } else if (result->error < 0) {
        reap_record_failure(reap, "", result->error, result->why, true);
    } else {
        reap->above = reap_item_new(reap, NULL, "");
        reap->above->state = ITEM_READY;
        reap->above->node = vfs_node_ref(result->node);
        reap->walker = walker_new(
            reap->options.vfs, (struct vfs_path){.at = result->node, .text = reap->top_name},
            &(struct walk_options){.detail = VFS_LIST_NAMES, .wake = reap_on_walker, .arg = reap});
    }
    reap->round_began_ns = reap->face->now_ns(reap->face->arg);
    reap_move_on(reap, REAP_FILL);
}

static void reap_find(struct reap *reap)
{
    if (reap_is_in_place(reap))
        vfs_stat(reap->options.vfs, (struct vfs_path){.at = reap->options.in_place.at},
                 find_on_found, reap);
    else
        vfs_find_trash(reap->options.vfs, find_on_found, reap);
}

/* ---- FILL ---- */

/* Stops a deletion in place if another entry has taken the name of the tree. */
static void check_top(struct reap *reap, const struct vfs_entry *top)
{
    if (!reap_is_in_place(reap) || (top->node != NULL && same_op(vfs_node_identity(top->node).file,
                                                                 reap->options.in_place_file)))
        return;
    reap_record_failure(reap, "", -ECANCELED, "it was replaced", true);
    reap->idle_passes = IDLE_PASSES_MAX - 1;
}

static void take_step(struct reap *reap, const struct walk_step *step)
{
    struct item *parent = step->depth > 0 ? step->parent_data : reap->above;
    const char *name = step->depth > 0 ? step->entry->name : reap->top_name;
    const struct reply *failure = step->failure;
    if (failure != NULL && failure->error != -ENOENT)
        reap_record_failure(reap, step->path, failure->error, failure->why,
                            reply_is_outage(failure));
    if (step->event == WALK_LEAVE) {
        reap_items_add(&reap->left, *step->data);
    } else if (step->event == WALK_ENTER) {
        struct item *item = *step->data = reap_item_new(reap, parent, name);
        item->state = step->depth == 0 || reap_is_in_place(reap) ? ITEM_READY : ITEM_LISTED;
        item->depth = step->depth + 1;
        item->node = vfs_node_ref(step->entry->node);
        reap_items_add(&reap->entered, item);
        if (step->depth == 0)
            check_top(reap, step->entry);
    } else if (step->event == WALK_FILE) {
        struct item *item = reap_item_new(reap, parent, name);
        if (step->depth == 0)
            check_top(reap, step->entry);
        if (step->depth > 0 && !reap_is_in_place(reap) && !step->entry->siblings)
            item->version = step->entry->identity.version;
        item->state = op_none(&item->version) ? ITEM_LISTED : ITEM_READY;
        reap_items_add(&reap->files, item);
    } else if (step->depth == 0 && failure != NULL && failure->error == -ENOENT) {
        reap->pass = PASS_TOP_IS_GONE;
    }
    if (step->event == WALK_FILE && parent->state == ITEM_SETTLED)
        walker_skip(reap->walker);
}

static void reap_fill(struct reap *reap)
{
    while (reap->pass == PASS_WALKS &&
           reap->entered.count + reap->files.count + reap->left.count < ROUND_ITEMS) {
        const struct walk_step *step = walker_next(reap->walker);
        if (step == NULL)
            return;
        if (step->event == WALK_END)
            reap->pass = PASS_WALKED;
        else
            take_step(reap, step);
    }
    reap_move_on(reap, REAP_FLAG);
}

/* ---- REST ---- */

static void end_round(struct reap *reap)
{
    reap->entered.count = 0;
    reap_items_clear(&reap->files);
    reap_items_clear(&reap->left);
}

static void rest_on_timer(void *arg)
{
    struct reap *reap = arg;
    reap->round_began_ns = reap->face->now_ns(reap->face->arg);
    reap_move_on(reap, reap->pass == PASS_WALKS ? REAP_FILL : REAP_CLOSE);
}

/* Ends a batch of deletions. With `is_paced`, pauses for as long as the batch took, up to 10 s. */
static void reap_rest(struct reap *reap)
{
    enum { REST_MAX_MS = 10000 };
    uint64_t worked_ms = (reap->face->now_ns(reap->face->arg) - reap->round_began_ns) / 1000000;
    bool rests = reap->options.is_paced && reap->pass == PASS_WALKS;
    end_round(reap);
    reap->face->after(reap->face->arg, rests ? (unsigned)min_u64(worked_ms, REST_MAX_MS) : 0,
                      rest_on_timer, reap);
}

/* ---- CLOSE and END ---- */

static void close_on_timer(void *arg)
{
    reap_move(arg, REAP_RECOVER);
}

/* Stops and frees the walker. Returns false, without freeing it, while it has calls in progress. */
static bool close_walker(struct reap *reap)
{
    const struct walk_step *step = NULL;
    walker_stop(reap->walker);
    while ((step = walker_next(reap->walker)) != NULL && step->event != WALK_END)
        reap_items_add(&reap->left, *step->data);
    if (step == NULL)
        return false;
    walker_free(reap->walker);
    reap->walker = NULL;
    return true;
}

/* Ends a pass over the tree, and schedules another unless the deletion is over. Only a pass that
 * finds no root proves that the tree is gone: a late create can bring it back. */
static void reap_close(struct reap *reap)
{
    if (reap->walker != NULL && !close_walker(reap))
        return;
    end_round(reap);
    reap_item_free(reap->above);
    reap->above = NULL;
    reap->idle_passes = reap->removed > 0 ? 0 : reap->idle_passes + 1;
    if (reap->pass >= PASS_STOPPED || reap->idle_passes == IDLE_PASSES_MAX)
        reap_move(reap, REAP_END);
    else
        reap->face->after(reap->face->arg, reap->pass == PASS_BROKEN ? RETRY_MS : 0, close_on_timer,
                          reap);
}

static void end_on_journal_deleted(void *arg, int error, const char *why, struct slice value)
{
    struct reap *reap = arg;
    (void)value;
    vfs_node_unref(reap->options.in_place.at);
    reap->options.done(reap->options.arg, error, why);
    free(reap->entered.at);
    free(reap->files.at);
    free(reap->left.at);
    free(reap->left_ids);
    buf_free(&reap->notes);
    free(reap->top_name);
    free(reap);
}

static void reap_end(struct reap *reap)
{
    struct slice nothing = slice_str("");
    if (reap->pass == PASS_TOP_IS_GONE)
        journal_write(reap->face, reap->options.id, nothing, end_on_journal_deleted, reap);
    else if (reap->pass == PASS_STOPPED)
        end_on_journal_deleted(reap, -EINTR, "interrupted", nothing);
    else if (reap->error < 0)
        end_on_journal_deleted(reap, reap->error, reap->why, nothing);
    else
        end_on_journal_deleted(reap, -EBUSY, "another process keeps changing it", nothing);
}

void reap_start(const struct reap_options *options)
{
    char name[TRASH_NAME_SIZE];
    struct reap *reap = base_alloc(sizeof *reap);
    trash_name_format(options->id, name);
    reap->options = *options;
    reap->face = vfs_face(options->vfs);
    reap->window = options->is_paced ? REAP_PACED_CALLS : REAP_CALLS_MIN;
    reap->top_name = base_string(slice_str(reap_is_in_place(reap) ? options->in_place.text : name));
    vfs_node_ref(options->in_place.at);
    reap_move(reap, REAP_RECOVER);
}
