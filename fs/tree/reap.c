/* Deletes a tree; see reap.h.
 *
 * A *pass* walks the tree in *rounds* of a few thousand names. A round takes the states FILL to
 * RMDIR, each of which makes its calls in parallel. If names appear or change meanwhile, or the
 * cluster does not answer, the top remains, and another pass follows. */
#include "tree/reap.h"

#include "base/state_table.h"
#include "fs/core/store/fs_priv.h"
#include "tree/directory_settings.h"
#include "tree/journal.h"
#include "tree/walker.h"
#include "vfs/vfs_cleanup.h"
#include "vfs/vfs_install.h"
#include "vfs/vfs_trace.h"
#include "vfs/vfs_trash.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ROUND_ITEMS = 4096,
    CALLS_MAX = 128,
    PACED_CALLS_MAX = 16,
    IDLE_PASSES_MAX = 3, /* in a row, that delete nothing */
    RETRY_MS = 1000
};

#define STATE(name) REAP_##name
#define TO(name)    (1u << REAP_##name)
#define REAP_STATES(S)                                                                             \
    S(NEW, NULL, TO(RECOVER))                                                                      \
    /* Finishes the cleanups in the journal, and then finds the tree. */                           \
    S(RECOVER, reap_recover, TO(REPLAY) | TO(CLOSE))                                               \
    S(REPLAY, reap_replay, TO(FIND) | TO(CLOSE))                                                   \
    S(FIND, reap_find, TO(FILL) | TO(CLOSE))                                                       \
    /* Takes the next names from the walker. */                                                    \
    S(FILL, reap_fill, TO(FLAG) | TO(CLOSE))                                                       \
    /* Flags the directories, parents first. */                                                    \
    S(FLAG, reap_flag, TO(NOTE) | TO(CLOSE))                                                       \
    /* Reads the files that have records, as many as the journal takes, and stores it. */          \
    S(NOTE, reap_note, TO(JOURNAL) | TO(CLOSE))                                                    \
    S(JOURNAL, reap_journal, TO(UNLINK) | TO(CLOSE))                                               \
    /* Deletes the names, and waits for the deletion of their records and chunks. */               \
    S(UNLINK, reap_unlink, TO(SETTLE))                                                             \
    S(SETTLE, reap_settle, TO(NOTE) | TO(SETTINGS) | TO(CLOSE))                                    \
    /* Removes the quotas and classes of the finished directories, and then those. */              \
    S(SETTINGS, reap_settings, TO(RMDIR) | TO(CLOSE))                                              \
    S(RMDIR, reap_rmdir, TO(REST) | TO(CLOSE))                                                     \
    S(REST, reap_rest, TO(FILL) | TO(CLOSE))                                                       \
    /* Ends the pass. */                                                                           \
    S(CLOSE, reap_close, TO(RECOVER) | TO(END))                                                    \
    S(END, reap_end, 0)
enum { REAP_STATES(OPERATION_ENUM) };

/* A name of the tree. A directory's item lasts from the round that enters it to the one that leaves
 * it. */
struct item {
    struct reap *reap;
    struct item *parent;
    enum {
        ITEM_LISTED, /* a directory that is not flagged yet, or a file that needs a note */
        ITEM_READY,  /* it may be deleted */
        ITEM_SETTLED /* it is gone, has been moved away, or waits for the next pass */
    } state;
    unsigned depth;             /* of a directory; 0 for a file */
    struct vfs_node *node;      /* of a directory */
    struct toystore_op version; /* of a file for vfs_discard(), or none */
    char name[];
};

struct items {
    struct item **at;
    size_t count, capacity;
};

/* Starts the call for an item, and returns true, unless the item needs none. */
typedef bool item_fn(struct item *item);

struct reap {
    struct reap_options options;
    const struct store_face *face;
    uint8_t state;
    struct item *above; /* the parent of the top */
    char *top_name;
    struct walker *walker;
    struct items entered, files, left; /* of this round */
    struct toystore_op *left_ids;
    struct buf notes;
    struct cursor replayed; /* in `notes` */
    uint64_t cleanup_mark;

    /* The calls of the current state. */
    const struct items *items;
    size_t next_item;
    item_fn *start;
    unsigned calls, depth, next_state;

    enum { PASS_WALKS, PASS_WALKED, PASS_BROKEN, PASS_STOPPED, PASS_TOP_IS_GONE } pass;
    uint64_t round_began_ns, removed, unreported;
    unsigned idle_passes;
    int error;
    char why[400];
};

static void reap_recover(struct reap *), reap_replay(struct reap *), reap_find(struct reap *),
    reap_fill(struct reap *), reap_flag(struct reap *), reap_note(struct reap *),
    reap_journal(struct reap *), reap_unlink(struct reap *), reap_settle(struct reap *),
    reap_settings(struct reap *), reap_rmdir(struct reap *), reap_rest(struct reap *),
    reap_close(struct reap *), reap_end(struct reap *);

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

static bool is_in_place(const struct reap *reap)
{
    return reap->options.in_place.at != NULL;
}

/* Reports the progress, and returns true unless the pass must end early. */
static bool goes_on(struct reap *reap)
{
    if (!reap->options.on_progress(reap->options.arg, reap->unreported) &&
        reap->pass < PASS_STOPPED)
        reap->pass = PASS_STOPPED;
    reap->unreported = 0;
    return reap->pass < PASS_BROKEN;
}

static void move_on(struct reap *reap, unsigned state)
{
    reap_move(reap, goes_on(reap) || state == REAP_SETTLE ? state : REAP_CLOSE);
}

static void note_failure(struct reap *reap, const char *name, int error, const char *why,
                         bool ends_pass)
{
    reap->error = error;
    snprintf(reap->why, sizeof reap->why, "%.100s%s%s", name, *name ? ": " : "", why);
    if (ends_pass && reap->pass < PASS_BROKEN)
        reap->pass = PASS_BROKEN;
}

/* A name that has changed, or a directory that has got an entry, is left to the next pass. */
static void note_result(struct reap *reap, const char *name, const struct vfs_result *result)
{
    const int error = result->error;
    bool is_race = error == -ENOENT || error == -ECANCELED || error == -ENOTEMPTY ||
                   error == -EISDIR || error == -ENOTDIR;
    if (error < 0 && !is_race)
        note_failure(reap, name, error, result->why,
                     reply_is_outage(&(struct reply){.error = error, .status = result->status}));
}

/* ---- items, and their calls ---- */

static struct item *item_new(struct reap *reap, struct item *parent, const char *name)
{
    struct item *item = base_alloc(sizeof *item + strlen(name) + 1);
    *item = (struct item){.reap = reap, .parent = parent};
    memcpy(item->name, name, strlen(name) + 1);
    return item;
}

static void item_free(struct item *item)
{
    if (item != NULL)
        vfs_node_unref(item->node);
    free(item);
}

static void items_add(struct items *items, struct item *item)
{
    if (items->count == items->capacity) {
        items->capacity = max_size(16, 2 * items->capacity);
        items->at = base_realloc(items->at, items->capacity * sizeof(struct item *));
    }
    items->at[items->count++] = item;
}

static void items_clear(struct items *items)
{
    while (items->count > 0)
        item_free(items->at[--items->count]);
}

static struct vfs_path path_of(const struct item *item)
{
    return (struct vfs_path){.at = item->parent->node, .text = item->name};
}

/* Items of different depths do not overlap, because a directory depends on its parent or on its
 * entries. Nothing is done below a directory that is not known to be in the trash. */
static void start_calls(struct reap *reap)
{
    unsigned calls_max = reap->options.is_paced ? PACED_CALLS_MAX : CALLS_MAX;
    while (reap->next_item < reap->items->count && reap->calls < calls_max && goes_on(reap)) {
        struct item *item = reap->items->at[reap->next_item];
        if (reap->calls > 0 && item->depth != reap->depth)
            return;
        reap->depth = item->depth;
        reap->next_item++;
        if (item->parent->state != ITEM_READY)
            item->state = ITEM_SETTLED;
        reap->calls += reap->start(item);
    }
    if (reap->calls == 0)
        move_on(reap, reap->next_state);
}

static void call_for_each(struct reap *reap, const struct items *items, item_fn *start,
                          unsigned next_state)
{
    reap->items = items;
    reap->next_item = 0;
    reap->start = start;
    reap->next_state = next_state;
    start_calls(reap);
}

static void call_end(struct reap *reap)
{
    reap->calls--;
    start_calls(reap);
}

static void item_on_removed(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    struct reap *reap = item->reap;
    item->state = ITEM_SETTLED;
    reap->removed += result->error == 0;
    reap->unreported += result->error == 0;
    if (result->error == 0 && item->parent == reap->above && is_in_place(reap))
        reap->pass = PASS_TOP_IS_GONE; /* its name may get a new directory at once */
    note_result(reap, item->parent == reap->above ? "" : item->name, result);
    call_end(reap);
}

/* ---- RECOVER, REPLAY and FIND ---- */

static void recover_on_read(void *arg, int error, const char *why, struct slice value)
{
    struct reap *reap = arg;
    reap->notes.size = 0;
    buf_append(&reap->notes, value.data, value.size);
    if (error < 0)
        note_failure(reap, "", error, why, true);
    move_on(reap, REAP_REPLAY);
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
    note_result(arg, "", result);
    move_on(arg, REAP_FIND);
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
    while (reap->calls < PACED_CALLS_MAX && cleanup_note_next(&reap->replayed, &note)) {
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
        note_failure(reap, "", result->error, result->why, true);
    } else {
        reap->above = item_new(reap, NULL, "");
        reap->above->state = ITEM_READY;
        reap->above->node = vfs_node_ref(result->node);
        reap->walker = walker_new(
            reap->options.vfs, (struct vfs_path){.at = result->node, .text = reap->top_name},
            &(struct walk_options){.detail = VFS_LIST_NAMES, .wake = reap_on_walker, .arg = reap});
    }
    reap->round_began_ns = reap->face->now_ns(reap->face->arg);
    move_on(reap, REAP_FILL);
}

static void reap_find(struct reap *reap)
{
    if (is_in_place(reap))
        vfs_stat(reap->options.vfs, (struct vfs_path){.at = reap->options.in_place.at},
                 find_on_found, reap);
    else
        vfs_find_trash(reap->options.vfs, find_on_found, reap);
}

/* ---- FILL ---- */

static void take_step(struct reap *reap, const struct walk_step *step)
{
    struct item *parent = step->depth > 0 ? step->parent_data : reap->above;
    const char *name = step->depth > 0 ? step->entry->name : reap->top_name;
    const struct reply *failure = step->failure;
    if (failure != NULL && failure->error != -ENOENT)
        note_failure(reap, step->path, failure->error, failure->why, reply_is_outage(failure));
    if (step->event == WALK_LEAVE) {
        items_add(&reap->left, *step->data);
    } else if (step->event == WALK_ENTER) {
        struct item *item = *step->data = item_new(reap, parent, name);
        item->state = step->depth == 0 || is_in_place(reap) ? ITEM_READY : ITEM_LISTED;
        item->depth = step->depth + 1;
        item->node = vfs_node_ref(step->entry->node);
        items_add(&reap->entered, item);
    } else if (step->event == WALK_FILE) {
        struct item *item = item_new(reap, parent, name);
        if (step->depth > 0 && !is_in_place(reap) && !step->entry->siblings)
            item->version = step->entry->identity.version;
        item->state = op_none(&item->version) ? ITEM_LISTED : ITEM_READY;
        items_add(&reap->files, item);
    } else if (step->depth == 0 && failure->error == -ENOENT) {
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
    move_on(reap, REAP_FLAG);
}

/* ---- FLAG ---- */

static void flag_on_stored(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    item->state = result->error == 0 ? ITEM_READY : ITEM_SETTLED;
    if (item->state == ITEM_SETTLED)
        note_result(item->reap, item->name, result);
    call_end(item->reap);
}

static bool flag_item(struct item *item)
{
    if (item->state == ITEM_LISTED)
        vfs_flag_in_trash(item->parent->node, item->name, item->node, flag_on_stored, item);
    return item->state == ITEM_LISTED;
}

static int compare_depths(const void *left, const void *right)
{
    unsigned a = (*(struct item *const *)left)->depth, b = (*(struct item *const *)right)->depth;
    return (a > b) - (a < b);
}

static void reap_flag(struct reap *reap)
{
    if (reap->entered.count > 1)
        qsort(reap->entered.at, reap->entered.count, sizeof(struct item *), compare_depths);
    call_for_each(reap, &reap->entered, flag_item, REAP_NOTE);
}

/* ---- NOTE, JOURNAL, UNLINK and SETTLE ---- */

/* A file that is corrupt gets no note, and is deleted all the same. */
static void note_on_read(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    struct reap *reap = item->reap;
    if (result->error < 0 && result->status != TOYSTORE_IO) {
        item->state = ITEM_SETTLED;
        note_result(reap, item->name, result);
    } else if (reap->notes.size == 0 || reap->notes.size + result->bytes.size <= JOURNAL_SIZE_MAX) {
        item->state = ITEM_READY;
        buf_append(&reap->notes, result->bytes.data, result->bytes.size);
    } else {
        reap->next_item = reap->items->count;
    }
    call_end(reap);
}

static bool note_item(struct item *item)
{
    if (item->state == ITEM_LISTED)
        vfs_note_removal(item->reap->options.vfs, path_of(item), note_on_read, item);
    return item->state == ITEM_LISTED;
}

static void reap_note(struct reap *reap)
{
    reap->notes.size = 0;
    call_for_each(reap, &reap->files, note_item, REAP_JOURNAL);
}

/* On a full disk, freeing space matters more than what a crash would leave to a repair. */
static void journal_on_stored(void *arg, int error, const char *why, struct slice value)
{
    (void)value;
    if (error < 0 && error != -ENOSPC)
        note_failure(arg, "", error, why, true);
    move_on(arg, REAP_UNLINK);
}

static void reap_journal(struct reap *reap)
{
    if (reap->notes.size > 0)
        journal_write(reap->face, reap->options.id, buf_slice(&reap->notes), journal_on_stored,
                      reap);
    else
        move_on(reap, REAP_UNLINK);
}

static bool unlink_item(struct item *item)
{
    if (item->state == ITEM_READY && !op_none(&item->version))
        vfs_discard(item->parent->node, item->name, item->version, item_on_removed, item);
    else if (item->state == ITEM_READY)
        vfs_remove(item->reap->options.vfs, path_of(item), VFS_UNLINK, NULL, item_on_removed, item);
    return item->state == ITEM_READY;
}

static void reap_unlink(struct reap *reap)
{
    reap->cleanup_mark = vfs_cleanup_mark(reap->options.vfs);
    call_for_each(reap, &reap->files, unlink_item, REAP_SETTLE);
}

static void settle_on_finished(void *arg, const struct vfs_result *result)
{
    struct reap *reap = arg;
    bool has_more = false;
    note_result(reap, "", result);
    for (size_t i = 0; i < reap->files.count; i++)
        has_more |= reap->files.at[i]->state == ITEM_LISTED;
    move_on(reap, has_more ? REAP_NOTE : REAP_SETTINGS);
}

static void reap_settle(struct reap *reap)
{
    vfs_finish_cleanups(reap->options.vfs, reap->cleanup_mark, settle_on_finished, reap);
}

/* ---- SETTINGS, RMDIR and REST ---- */

/* A list that cannot be changed must not keep the space in use. */
static void settings_on_dropped(void *arg, int error, const char *why)
{
    if (error < 0 && error != -ENOSPC)
        note_failure(arg, "", error, why, true);
    move_on(arg, REAP_RMDIR);
}

static void reap_settings(struct reap *reap)
{
    size_t count = 0;
    reap->left_ids = base_realloc(reap->left_ids, (reap->left.count + 1) * sizeof *reap->left_ids);
    for (size_t i = 0; i < reap->left.count; i++)
        if (reap->left.at[i]->state == ITEM_READY)
            reap->left_ids[count++] = vfs_node_identity(reap->left.at[i]->node).file;
    if (count > 0)
        directory_settings_drop(reap->face, reap->left_ids, count, settings_on_dropped, reap);
    else
        move_on(reap, REAP_RMDIR);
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

static void reap_rmdir(struct reap *reap)
{
    if (reap->left.count > 1)
        qsort(reap->left.at, reap->left.count, sizeof(struct item *), compare_depths_reversed);
    call_for_each(reap, &reap->left, rmdir_item, REAP_REST);
}

static void end_round(struct reap *reap)
{
    reap->entered.count = 0;
    items_clear(&reap->files);
    items_clear(&reap->left);
}

static void rest_on_timer(void *arg)
{
    struct reap *reap = arg;
    reap->round_began_ns = reap->face->now_ns(reap->face->arg);
    move_on(reap, reap->pass == PASS_WALKS ? REAP_FILL : REAP_CLOSE);
}

/* A paced reaper rests for as long as it has worked. */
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

/* Returns false if the walker still has calls in progress. */
static bool close_walker(struct reap *reap)
{
    const struct walk_step *step = NULL;
    walker_stop(reap->walker);
    while ((step = walker_next(reap->walker)) != NULL && step->event != WALK_END)
        items_add(&reap->left, *step->data);
    if (step == NULL)
        return false;
    walker_free(reap->walker);
    reap->walker = NULL;
    return true;
}

/* Only a pass that finds no top proves that the tree is gone: a late create can bring it back. */
static void reap_close(struct reap *reap)
{
    if (reap->walker != NULL && !close_walker(reap))
        return;
    end_round(reap);
    item_free(reap->above);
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
    reap->top_name = base_string(slice_str(is_in_place(reap) ? options->in_place.text : name));
    vfs_node_ref(options->in_place.at);
    reap_move(reap, REAP_RECOVER);
}
