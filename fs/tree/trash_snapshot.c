/* Takes and compares a trash snapshot; see trash_snapshot.h. Each step ends with a read or an
 * update of the history settings, and the state that they show selects the next step. */
#include "tree/trash_snapshot.h"

#include "base/async_state_machine.h"
#include "fs/core/store/snapshot_view_backend.h"
#include "fs/core/store/fs_priv.h"
#include "fs/core/store/internal_record_io.h"
#include "fs/core/store/snapshot_requests.h"
#include "rules/key.h"
#include "tree/trash_list.h"
#include "tree/tree_compare.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_trace.h"
#include "vfs/vfs_trash.h"

#include <stdio.h>
#include <stdlib.h>

enum { PAUSE_MS = 250, WHY_SIZE = 400 };

#define STATE(name) TAKER_##name
#define TO(name)    (1u << TAKER_##name)
#define NEXT_STEP   (TO(FIND) | TO(PAUSE) | TO(COMPARE) | TO(SETTLE) | TO(END))
#define TAKER_STATES(S)                                                                            \
    S(NEW, NULL, TO(READ))                                                                         \
    S(READ, taker_update, NEXT_STEP)                                                               \
    /* Finds the tree in the trash, and waits until every mount refuses new names in it. */        \
    S(FIND, taker_find, TO(TAKE) | TO(READ) | TO(END))                                             \
    S(TAKE, taker_take, TO(HOLD) | TO(PAUSE) | TO(SETTLE))                                         \
    /* Replaces the node's hold on the new snapshot by one that lasts for a day. */                \
    S(HOLD, taker_update, NEXT_STEP)                                                               \
    S(PAUSE, taker_pause, TO(READ) | TO(HOLD) | TO(END))                                           \
    S(COMPARE, taker_compare, TO(SETTLE) | TO(END))                                                \
    S(SETTLE, taker_update, TO(END))                                                               \
    S(END, taker_end, 0)
enum { TAKER_STATES(OPERATION_ENUM) };

struct taker {
    struct trash_snapshot_options options;
    struct store_face face;
    uint8_t state;
    char name[TRASH_NAME_SIZE];
    uint64_t began_ns;
    struct trash_snapshot_status status; /* state according to the history settings as last read */
    enum trash_snapshot_state outcome;   /* state that the SETTLE step stores */
    bool is_absent; /* true if the FIND step did not find the tree in the trash */
    /* The snapshot that the node holds for this process: its logical time, and its label. */
    uint64_t taken_at_us, taken_time_us;
    struct backend_snapshot backends[2]; /* the undo snapshot, and the trash snapshot */
    struct vfs *views[2];
    int error;
    char why[WHY_SIZE];
};

static void taker_update(struct taker *taker), taker_find(struct taker *taker),
    taker_take(struct taker *taker), taker_pause(struct taker *taker),
    taker_compare(struct taker *taker), taker_end(struct taker *taker);

static bool taker_invariant(const struct taker *taker)
{
    return taker->views[0] == NULL && taker->views[1] == NULL &&
           (taker->taken_at_us == 0 || taker->state == TAKER_HOLD || taker->state == TAKER_PAUSE ||
            taker->state == TAKER_END);
}

static void taker_trace(const struct taker *taker, const char *type, const char *from,
                        const char *to)
{
    vfs_trace_state(taker->options.vfs, taker->name, type, from, to);
}

STATE_MACHINE(taker, TAKER_STATES, taker_invariant, taker_trace)

/* Only the text tells that a full disk holds up a mount's backlog or the sealing of a snapshot. */
bool snapshot_lacks_space(enum toystore_status status, const char *why)
{
    return status == TOYSTORE_NO_SPACE || strstr(why, "a disk is full") != NULL ||
           strstr(why, "is short of disk space") != NULL;
}

static void note_cause(struct taker *taker, const char *why)
{
    snprintf(taker->why, sizeof taker->why, "%s", why);
}

static void taker_fail(struct taker *taker, int error, const char *why)
{
    taker->error = error;
    note_cause(taker, why);
    taker_move(taker, TAKER_END);
}

static void taker_settle(struct taker *taker, enum trash_snapshot_state outcome)
{
    taker->outcome = outcome;
    taker_move(taker, TAKER_SETTLE);
}

static bool is_overdue(const struct taker *taker)
{
    uint64_t waited_ms = (taker->face.now_ns(taker->face.arg) - taker->began_ns) / 1000000;
    return waited_ms >= SNAPSHOT_OBSTACLE_LASTING_MS;
}

static bool taker_goes_on(void *arg)
{
    const struct taker *taker = arg;
    return taker->options.goes_on(taker->options.arg);
}

/* ---- READ, HOLD and SETTLE ---- */

static bool edit_to_hold(struct taker *taker, struct history_settings *settings)
{
    const struct snapshot *taken = history_find_at(settings, taker->taken_at_us);
    taker->taken_time_us = taken != NULL ? taken->time_us : 0;
    enum history_refusal refusal =
        history_trash_hold(settings, taker->options.id, taker->taken_at_us);
    note_cause(taker, refusal == HISTORY_DONE || refusal == HISTORY_CLOSED
                          ? "the snapshot was not listed in time; see toystore status"
                          : history_refusal_text(refusal));
    return refusal == HISTORY_DONE;
}

static int update_edit(void *arg, struct slice value, struct buf *out)
{
    struct taker *taker = arg;
    struct history_settings *settings = base_alloc(sizeof *settings);
    history_settings_init(settings);
    int result = value.size == 0 || history_settings_decode(value, settings) ? 0 : -EBADMSG;
    bool is_changed = false;
    if (result == 0 && settings->generation != 0 && taker->state != TAKER_READ) {
        history_begin_edit(settings, true, 0, 0);
        is_changed = taker->state == TAKER_HOLD
                         ? edit_to_hold(taker, settings)
                         : history_trash_settle(settings, taker->options.id, taker->outcome);
    }
    if (is_changed)
        history_settings_encode(settings, out);
    if (result == 0)
        taker->status = history_trash_status(settings, taker->options.id);
    free(settings);
    return result < 0 || is_changed ? result : INTERNAL_RECORD_KEEP;
}

static void choose_step(struct taker *taker)
{
    enum trash_snapshot_state state = taker->status.state;
    if (state >= TRASH_SNAPSHOT_KEPT || taker->is_absent)
        taker_move(taker, TAKER_END);
    else if (state == TRASH_SNAPSHOT_UNCOMPARED)
        taker_move(taker, taker->options.path != NULL ? TAKER_COMPARE : TAKER_END);
    else if (is_overdue(taker))
        taker_settle(taker, TRASH_SNAPSHOT_MISSED);
    else if (state == TRASH_SNAPSHOT_DUE && taker->state == TAKER_READ)
        taker_move(taker, TAKER_FIND);
    else
        taker_move(taker, TAKER_PAUSE);
}

/* A node renews its hold until it gets the label, so HOLD is repeated until that is known. */
static void update_on_done(void *arg, int error, const char *why, struct slice value)
{
    struct taker *taker = arg;
    (void)value;
    if (taker->taken_time_us != 0)
        snapshot_unhold(&taker->face, taker->taken_time_us);
    if (taker->taken_time_us != 0 || error == 0)
        taker->taken_at_us = taker->taken_time_us = 0;
    if (error == 0)
        choose_step(taker);
    else if (taker->taken_at_us != 0 && !is_overdue(taker))
        taker_move(taker, TAKER_PAUSE);
    else
        taker_fail(taker, error, why);
}

static void taker_update(struct taker *taker)
{
    internal_record_update(&taker->face, KEY_HISTORY, INTERNAL_RECORD_DURABLE, update_edit,
                           update_on_done, taker);
}

/* ---- FIND, TAKE and PAUSE ---- */

static void find_on_timer(void *arg)
{
    taker_move(arg, TAKER_TAKE);
}

/* If the tree is absent, another process may just have settled and deleted it. */
static void find_on_tree(void *arg, const struct vfs_result *result)
{
    struct taker *taker = arg;
    taker->is_absent = result->error == -ENOENT;
    if (taker->is_absent)
        taker_move(taker, TAKER_READ);
    else if (result->error < 0)
        taker_fail(taker, result->error, result->why);
    else
        taker->face.after(taker->face.arg, FRESH_MS, find_on_timer, taker);
}

static void find_on_trash(void *arg, const struct vfs_result *result)
{
    struct taker *taker = arg;
    if (result->error < 0)
        find_on_tree(taker, result);
    else
        vfs_stat(taker->options.vfs, (struct vfs_path){.at = result->node, .text = taker->name},
                 find_on_tree, taker);
}

static void taker_find(struct taker *taker)
{
    vfs_find_trash(taker->options.vfs, find_on_trash, taker);
}

static void take_on_result(void *arg, const struct toystore_result *result)
{
    struct taker *taker = arg;
    struct snapshot_reply reply;
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        snapshot_reply_decode(slice_public(result->versions[0].value), &reply)) {
        taker->taken_at_us = reply.at_us;
        taker_move(taker, TAKER_HOLD);
        return;
    }
    bool has_message = result->message != NULL && result->message[0] != '\0';
    note_cause(taker, has_message ? result->message : toystore_status_meaning(result->status));
    if (snapshot_lacks_space(result->status, taker->why))
        taker_settle(taker, TRASH_SNAPSHOT_MISSED);
    else
        taker_move(taker, TAKER_PAUSE);
}

static void taker_take(struct taker *taker)
{
    struct buf value = {0};
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("")}, &value);
    int error = taker->face.submit(taker->face.arg, &request, take_on_result, taker);
    buf_free(&value);
    if (error < 0) {
        note_cause(taker, strerror(-error));
        taker_move(taker, TAKER_PAUSE);
    }
}

static void pause_on_timer(void *arg)
{
    struct taker *taker = arg;
    if (taker_goes_on(taker))
        taker_move(taker, taker->taken_at_us != 0 ? TAKER_HOLD : TAKER_READ);
    else
        taker_fail(taker, -EINTR, "interrupted");
}

static void taker_pause(struct taker *taker)
{
    taker->face.after(taker->face.arg, PAUSE_MS, pause_on_timer, taker);
}

/* ---- COMPARE ---- */

/* Frees the next view, or goes on if none is left. */
static void compare_close(void *arg)
{
    struct taker *taker = arg;
    struct vfs **slot = &taker->views[taker->views[0] == NULL], *view = *slot;
    *slot = NULL;
    if (view != NULL)
        vfs_free(view, compare_close, taker);
    else if (taker_goes_on(taker))
        taker_move(taker, TAKER_SETTLE);
    else
        taker_fail(taker, -EINTR, "interrupted");
}

/* A tree that cannot be read counts as changed. */
static void compare_on_done(void *arg, bool is_same)
{
    struct taker *taker = arg;
    taker->outcome = is_same ? TRASH_SNAPSHOT_NONE : TRASH_SNAPSHOT_KEPT;
    compare_close(taker);
}

static void compare_on_trash(void *arg, const struct vfs_result *result)
{
    struct taker *taker = arg;
    if (result->error < 0)
        compare_on_done(taker, false);
    else
        tree_compare_start(&(struct tree_compare_options){
            .vfs = {taker->views[0], taker->views[1]},
            .top = {{.text = taker->options.path}, {.at = result->node, .text = taker->name}},
            .goes_on = taker_goes_on,
            .done = compare_on_done,
            .arg = taker});
}

static void taker_compare(struct taker *taker)
{
    const uint64_t times_us[2] = {taker->status.undo_time_us, taker->status.trash_time_us};
    for (size_t i = 0; i < 2; i++) {
        taker->backends[i] = (struct backend_snapshot){taker->face, times_us[i]};
        taker->views[i] = vfs_new(
            &(struct vfs_config){.face = backend_snapshot(&taker->backends[i]), .snapshot = true});
    }
    vfs_find_trash(taker->views[1], compare_on_trash, taker);
}

/* ---- NEW and END ---- */

static void taker_end(struct taker *taker)
{
    taker->options.done(taker->options.arg, taker->error, taker->why, taker->status);
    free(taker);
}

void trash_snapshot_start(const struct trash_snapshot_options *options)
{
    struct taker *taker = base_alloc(sizeof *taker);
    taker->options = *options;
    taker->face = *vfs_face(options->vfs);
    taker->began_ns = taker->face.now_ns(taker->face.arg);
    trash_name_format(options->id, taker->name);
    note_cause(taker, "no second snapshot could be taken");
    taker_move(taker, TAKER_READ);
}
