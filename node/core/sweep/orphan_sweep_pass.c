/* orphan_sweep_pass: see orphan_sweep_pass.h. A pass alternates between collecting a batch of
 * pieces from the partitions of which this node is the first replica, and having
 * orphan_sweep_file.c decide for each of their files. Every scan and every file takes a turn from
 * the pacer.
 *
 * Keys sort by file and then by session, so a pass seeks past the chunks of other sessions: it
 * costs a seek per large file, not a read per key. The passes of a repair read every key.
 *
 * A pass waits while a storage node is unreachable. It fails, and a later one starts at the first
 * key, if keys may have arrived behind it: in a new layout, or in a recovery. */
#include "core/sweep/orphan_sweep_pass.h"

#include "base/byte_order.h"
#include "core/retire/retire.h"
#include "core/sweep/orphan_sweep_file.h"
#include "core/sweep/orphan_sweep_saved_state.h"
#include "core/sweep/orphan_sweep_for_repair.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { SAVE_MS = 1000 };

static void advance(struct core *core);

/* ---- the sessions of the pass ---- */

/* In a repair, a range stands for the sessions that have been forgotten. The ranges sort last. */
static struct sweeping *sweeping(const struct sweep *sweep, const struct session *session)
{
    struct sweeping *own = map_get(&sweep->sessions, session_slice(session)), *range = NULL;
    size_t at = own == NULL && sweep->repairs ? sweep->sessions.count : 0;
    while (at > 0 && session_is_range(&sweep->sorted[--at]) && (range == NULL || !range->due))
        if (session_range_covers(&sweep->sorted[at], session))
            range = map_get(&sweep->sessions, session_slice(&sweep->sorted[at]));
    return own != NULL ? own : range;
}

bool sweep_is_due(const struct core *core, const struct session *session)
{
    const struct sweeping *found = sweeping(&core->retire->sweep, session);
    return found != NULL && found->due;
}

bool sweep_is_in_grace(const struct core *core, const struct session *session)
{
    const struct sweeping *found = sweeping(&core->retire->sweep, session);
    return found != NULL && !found->due;
}

bool sweep_is_newly_fenced(const struct core *core, const struct session *session)
{
    const struct sweep *sweep = &core->retire->sweep;
    return sweep->repairs && sweeping(sweep, session) == NULL && retire_noted(core, session);
}

bool sweep_any_in_grace(const struct core *core)
{
    return core->retire->sweep.returning > 0;
}

bool sweep_was_swept(const struct core *core, const struct session *session)
{
    return sweeping(&core->retire->sweep, session)->again;
}

void sweep_keep(struct core *core, const struct sweep_piece *piece, enum sweep_reason reason)
{
    struct sweep *sweep = &core->retire->sweep;
    struct sweeping *session = sweeping(sweep, &piece->op.session);
    sweep->kept[reason]++;
    file_list_add(&sweep->kept_files, &piece->file);
    if (sweep->repairs && (reason == KEPT_UNKNOWN || reason == KEPT_UNTIL_FENCED))
        sweep->repair.undecided = piece->file;
    if (session != NULL)
        session->left = true;
}

/* ---- keys ---- */

static bool hex_bytes(const uint8_t *text, uint8_t *ret, size_t count)
{
    for (size_t i = 0; i < 2 * count; i++) {
        int digit = hex_value(text[i]);
        if (digit < 0)
            return false;
        ret[i / 2] = (uint8_t)(i % 2 == 0 ? digit << 4 : ret[i / 2] | digit);
    }
    return true;
}

/* Parses an op id: the session in hex, `gap` other bytes, and the sequence number in hex. */
static bool read_op(const uint8_t *text, size_t gap, struct op_id *ret)
{
    uint8_t sequence[8];
    if (!hex_bytes(text, ret->session.bytes, SESSION_SIZE) ||
        !hex_bytes(text + 2 * SESSION_SIZE + gap, sequence, sizeof sequence))
        return false;
    ret->sequence = load_be(sequence, sizeof sequence);
    return true;
}

/* Parses the key of a chunk, .toystore/chunks/FILEID/SESSION-SEQUENCE, or that of a page. */
static bool read_piece(struct slice key, struct sweep_piece *ret)
{
    *ret = (struct sweep_piece){.page = key_has_prefix(key, KEY_PAGES)};
    size_t at = strlen(ret->page ? KEY_PAGES : KEY_CHUNKS);
    if (key.size != at + OP_TEXT_SIZE + 1 + OP_TEXT_SIZE + 1 || key.data[at + OP_TEXT_SIZE] != '/')
        return false;
    return read_op(key.data + at, 0, &ret->file) &&
           read_op(key.data + at + OP_TEXT_SIZE + 1, 1, &ret->op);
}

static bool is_first(struct core *core, struct slice key)
{
    node_id owners[REPLICAS_MAX];
    size_t n = layout_owners(view_newest(core), view_partition_of(core, key), owners);
    return n > 0 && owners[0] == core->id;
}

static void take_key(struct core *core, struct slice key)
{
    struct sweep *sweep = &core->retire->sweep;
    struct sweep_piece piece;
    if (!read_piece(key, &piece) || (!sweep->repairs && !sweeping(sweep, &piece.op.session)) ||
        !is_first(core, key))
        return;
    ARRAY_RESERVE(sweep->pieces, sweep->count, sweep->capacity, 256);
    sweep->pieces[sweep->count++] = piece;
}

static int by_session(const void *a, const void *b)
{
    return memcmp(a, b, SESSION_SIZE);
}

/* Returns the first session of this pass that does not sort before `session`, or NULL. */
static const struct session *session_from(const struct sweep *sweep, const struct session *session)
{
    size_t low = 0, high = sweep->sessions.count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (by_session(&sweep->sorted[middle], session) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < sweep->sessions.count ? &sweep->sorted[low] : NULL;
}

/* Returns the least key after `key` that can belong to a session of this pass. */
static struct blob *next_wanted(const struct sweep *sweep, struct slice key)
{
    struct buf next = {0};
    struct sweep_piece piece;
    const struct session *wanted = &piece.op.session;
    if (read_piece(key, &piece) && !sweep->repairs)
        wanted = session_from(sweep, &piece.op.session);
    if (wanted != NULL && by_session(wanted, &piece.op.session) == 0) {
        buf_append(&next, key.data, key.size);
        buf_append(&next, "", 1);
        return buf_take(&next);
    }
    char text[OP_TEXT_SIZE + 1] = "g"; /* sorts after all hexadecimal digits */
    if (wanted != NULL)
        op_text(text, &(struct op_id){.session = *wanted});
    buf_append(&next, key.data, key.size - (OP_TEXT_SIZE + 1));
    buf_append(&next, text, wanted != NULL ? 2 * SESSION_SIZE : 1);
    return buf_take(&next);
}

/* A pass has two ranges of keys, the chunks and the pages; a revisit has two for each file. Returns
 * the prefix of the current range, followed by `suffix`. */
static struct blob *range_key(const struct sweep *sweep, const char *suffix)
{
    struct buf key = {0};
    const char *kind = sweep->range % 2 == 0 ? KEY_CHUNKS : KEY_PAGES;
    buf_append(&key, kind, strlen(kind));
    if (sweep->revisits) {
        char text[OP_TEXT_SIZE + 1];
        op_text(text, &sweep->visited.files[sweep->range / 2]);
        buf_append(&key, text, OP_TEXT_SIZE);
    }
    buf_append(&key, suffix, strlen(suffix));
    return buf_take(&key);
}

static void enter_range(struct sweep *sweep, size_t range)
{
    sweep->range = range;
    blob_unref(&sweep->after);
    if (range < (sweep->revisits ? 2 * sweep->visited.count : 2))
        sweep->after = range_key(sweep, "");
}

static void enter_position(struct sweep *sweep, struct blob *position)
{
    sweep->range = key_has_prefix(blob_slice(position), KEY_PAGES);
    sweep->after = blob_ref(position);
}

/* ---- collecting a batch ---- */

static void scan_on_turn(struct core *core, struct pace_step *step);

static int by_file(const void *a, const void *b)
{
    const struct sweep_piece *x = a, *y = b;
    return op_id_compare(&x->file, &y->file);
}

/* Returns true if the scan has more keys, and is still in the batch's first file. Each batch reads
 * the pages of its files, so a large file must take few batches. */
static bool is_within_one_file(const struct sweep *sweep, const struct core_event *scan)
{
    if (sweep->failed || !scan->more || sweep->count == 0)
        return false;
    struct op_id file = key_file(scan->pairs[scan->pair_count - 1].key);
    return op_id_equal(&file, &sweep->pieces[0].file);
}

/* Adds the scanned keys to the batch. They may be stale, so each is reread before its deletion. */
static void scan_on_keys(struct core *core, const struct core_event *event, struct resume resume)
{
    struct sweep *sweep = &core->retire->sweep;
    (void)resume;
    pace_end(core, &sweep->step);
    sweep->failed = sweep->failed || event->status != 0;
    for (size_t i = 0; !sweep->failed && i < event->pair_count; i++)
        take_key(core, event->pairs[i].key);
    sweep->keys_read += event->pair_count;
    if (!sweep->failed && event->more) {
        blob_unref(&sweep->after);
        sweep->after = next_wanted(sweep, event->pairs[event->pair_count - 1].key);
    } else {
        enter_range(sweep, sweep->range + 1);
    }
    bool has_room = ++sweep->scans < SWEEP_BATCH_SCANS ||
                    (is_within_one_file(sweep, event) && sweep->count < SWEEP_FILE_PIECES);
    if (sweep->after != NULL && has_room && !sweep->failed && !core->stopping) {
        pace_request(core, &sweep->step, PACE_LOOP, PACE_NORMAL, scan_on_turn);
        return;
    }
    if (sweep->count > 0)
        qsort(sweep->pieces, sweep->count, sizeof *sweep->pieces, by_file);
    sweep->state = PASS_JUDGING;
    advance(core);
}

static void scan_on_turn(struct core *core, struct pace_step *step)
{
    struct sweep *sweep = container_of(step, struct sweep, step);
    struct blob *end = range_key(sweep, "\xff");
    disk_scan_keys(core, TOYSTORE_RECORDS, blob_slice(sweep->after), blob_slice(end),
                   sweep->repairs ? SWEEP_REPAIR_SCAN : SWEEP_SCAN, resume_to(scan_on_keys, 0, 0));
    blob_unref(&end);
}

/* ---- the position, and the end ---- */

/* Stores the position at which the pass resumes after a restart, at most every SAVE_MS. Call it
 * only between batches, when every key before `after` has been processed. */
static void save_position(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    struct batch batch = {0};
    if (sweep->revisits || !sweep_is_resumable(core) ||
        core->now_us < sweep->saved_us + SAVE_MS * UINT64_C(1000))
        return;
    sweep->saved_us = core->now_us;
    if (sweep->repairs) {
        sweep_set_repair_progress(sweep, blob_ref(sweep->after));
        sweep_commit(core, &batch, true);
        return;
    }
    blob_unref(&sweep->position);
    sweep->position = blob_ref(sweep->after);
    for (size_t i = 0; i < sweep->upto; i++)
        if (sweep->sweeping[i].left)
            sweep_mark(core, &batch, i, MARK_KEPT);
    sweep_commit(core, &batch, true);
}

/* Records which sessions are fully swept, and returns true if one needs another pass. A revisit
 * covers only the sessions with MARK_KEPT. */
static bool mark_sessions(struct core *core, struct batch *batch)
{
    struct retire *retire = core->retire;
    const struct sweep *sweep = &retire->sweep;
    bool is_any_left = false;
    for (size_t i = 0; i < sweep->upto; i++) {
        const struct sweeping *session = map_get(&sweep->sessions, session_slice(&retire->list[i]));
        if (session == NULL || (sweep->revisits && retire->marks[i] != MARK_KEPT))
            continue;
        sweep_mark(core, batch, i, session->left ? MARK_KEPT : MARK_SWEPT);
        is_any_left = is_any_left || session->left;
    }
    return is_any_left;
}

/* Schedules another pass with exponential backoff, or cancels it. A chunk may be kept for a long
 * time, because a file has siblings until a user resolves them. */
static void schedule_retry(struct core *core, bool is_needed)
{
    struct sweep *sweep = &core->retire->sweep;
    unsigned doublings = (unsigned)min_u64(sweep->retries, SWEEP_RETRY_DOUBLINGS);
    sweep->retries = is_needed ? sweep->retries + 1 : 0;
    sweep->retry_us =
        is_needed ? core->now_us + (retire_probes_us(core, SWEEP_RETRY_PROBES) << doublings) : 0;
}

static void pass_end(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    struct batch batch = {0};
    bool is_any_left = sweep->failed || sweep->has_continued || mark_sessions(core, &batch);
    blob_unref(&sweep->position);
    if (sweep->failed)
        file_list_reset(&sweep->kept_files, true);
    else if (sweep->repairs && !sweep->revisits && !sweep->has_continued)
        sweep->deferred_wall_us = 0;
    if (sweep->repairs)
        sweep_repair_on_pass(core, !sweep->failed);
    sweep_commit(core, &batch, sweep_is_resumable(core) || !is_any_left);
    schedule_retry(core, is_any_left);
    core_log(core, LOG_DEBUG, "collected the orphaned chunks of %zu sessions in layout %u%s",
             sweep->sessions.count, sweep->layout, is_any_left ? "; some remain" : "");
    sweep_pass_free(sweep);
}

void sweep_pass_free(struct sweep *sweep)
{
    sweep->state = PASS_NONE;
    map_free(&sweep->sessions);
    sweep->sessions = (struct map){0};
    free(sweep->sweeping);
    sweep->sweeping = NULL;
    free(sweep->sorted);
    sweep->sorted = NULL;
    free(sweep->pieces);
    sweep->pieces = NULL;
    sweep->count = sweep->capacity = sweep->next = 0;
    blob_unref(&sweep->after);
    file_list_reset(&sweep->visited, false);
}

/* ---- judging a batch ---- */

bool sweep_reaches_all(const struct core *core)
{
    size_t count;
    node_id *members = view_everybody(core, &count);
    bool reached = true;
    for (size_t i = 0; i < count; i++)
        reached = reached && (members[i] == core->id || rpc_reachable(core, members[i]));
    free(members);
    return reached;
}

bool sweep_is_recovering(const struct core *core)
{
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (view_mute(core, i))
            return true;
    return false;
}

/* Returns true if the pass must be abandoned: the layout has changed, a partition is being
 * recovered, or a repair is requested, which covers all sessions. */
static bool is_useless(const struct core *core)
{
    const struct sweep *sweep = &core->retire->sweep;
    return view_newest(core)->number != sweep->layout || sweep->repair.state == REPAIR_WANTED ||
           sweep_is_recovering(core);
}

/* Returns true if the pass must wait for a storage node. A person waits for a repair, so its pass
 * fails after a while. */
static bool waits_for_node(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    if (sweep_reaches_all(core)) {
        sweep->blocked_us = 0;
        return false;
    }
    if (sweep->blocked_us == 0)
        sweep->blocked_us = core->now_us;
    if (sweep->repairs && core->now_us - sweep->blocked_us >= REPAIR_WAIT_MS * UINT64_C(1000))
        sweep->failed = true;
    return true;
}

static void start_next_file(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    struct sweep_piece *first = &sweep->pieces[sweep->next];
    size_t count = 0;
    while (sweep->next + count < sweep->count && op_id_equal(&first[count].file, &first->file))
        count++;
    sweep->next += count;
    sweep_file(core, first, count, advance);
}

/* Starts the next files of the batch, or else the next batch, or else ends the pass. */
static void advance(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    bool has_work = sweep->next < sweep->count || sweep->after != NULL;
    if (sweep->state != PASS_JUDGING || core->stopping ||
        (has_work && !sweep->failed && waits_for_node(core)))
        return;
    while (!sweep->failed && sweep->next < sweep->count && sweep->file_count < SWEEP_FILES_MAX)
        start_next_file(core);
    if (sweep->file_count > 0)
        return;
    sweep->failed = sweep->failed || is_useless(core);
    if (sweep->failed || sweep->after == NULL) {
        pass_end(core);
        return;
    }
    save_position(core);
    sweep->state = PASS_SCANNING;
    sweep->count = sweep->next = 0;
    sweep->scans = 0;
    pace_request(core, &sweep->step, PACE_LOOP, PACE_NORMAL, scan_on_turn);
}

void sweep_pass_check(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    sweep->failed = sweep->failed || is_useless(core);
    advance(core);
}

/* ---- the beginning ---- */

static bool is_in_pass(enum sweep_kind kind, enum retire_mark mark)
{
    switch (kind) {
    case SWEEP_ALL_FILES:
        return mark != MARK_SWEPT;
    case SWEEP_RESUMED:
        return mark == MARK_SWEEPING || mark == MARK_KEPT;
    case SWEEP_KEPT_FILES:
        return mark == MARK_KEPT;
    default:
        return true;
    }
}

static void choose_sessions(struct core *core, struct batch *batch, enum sweep_kind kind)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    size_t count = sweep->repairs ? retire_complete(core) : sweep->upto;
    sweep->returning = 0;
    sweep->sweeping = base_alloc((count + 1) * sizeof *sweep->sweeping);
    sweep->sorted = base_alloc((count + 1) * sizeof *sweep->sorted);
    for (size_t i = 0; i < count; i++) {
        bool has_waited = i < sweep->upto || retire->again[i];
        bool due = has_waited || sweep_repair_has_ended(core, &retire->list[i]);
        sweep->returning += !due;
        if (!is_in_pass(kind, retire->marks[i]))
            continue;
        sweep->sweeping[i] =
            (struct sweeping){.due = due,
                              .again = retire->again[i],
                              .left = kind == SWEEP_RESUMED && retire->marks[i] == MARK_KEPT};
        sweep->sorted[sweep->sessions.count] = retire->list[i];
        map_put(&sweep->sessions, slice_of(retire->list[i].bytes, SESSION_SIZE),
                &sweep->sweeping[i]);
        if (kind == SWEEP_ALL_FILES)
            sweep_mark(core, batch, i, MARK_SWEEPING);
    }
    qsort(sweep->sorted, sweep->sessions.count, sizeof *sweep->sorted, by_session);
    /* This pass replaces the stored position and files, to which these marks refer. */
    for (size_t i = sweep->upto; i < retire->count; i++)
        if (retire->marks[i] == MARK_SWEEPING || retire->marks[i] == MARK_KEPT)
            sweep_mark(core, batch, i, MARK_NOTED);
}

void sweep_pass_begin(struct core *core, enum sweep_kind kind)
{
    struct sweep *sweep = &core->retire->sweep;
    struct batch batch = {0};
    const struct repair_progress *progress = &sweep->repair.progress;
    assert(sweep->state == PASS_NONE);
    sweep->has_continued = kind == SWEEP_REPAIR && progress->position != NULL;
    sweep->repairs = kind == SWEEP_REPAIR || kind == SWEEP_REPAIR_KEPT_FILES;
    sweep->revisits = kind == SWEEP_KEPT_FILES || kind == SWEEP_REPAIR_KEPT_FILES;
    sweep->failed = false;
    sweep->blocked_us = 0;
    sweep->saved_us = core->now_us;
    memset(sweep->kept, 0, sizeof sweep->kept);
    choose_sessions(core, &batch, kind);
    if (sweep->revisits) {
        sweep->visited = sweep->kept_files;
        sweep->kept_files = (struct file_list){0};
    }
    if (kind == SWEEP_RESUMED) {
        enter_position(sweep, sweep->position);
    } else if (sweep->has_continued) {
        memcpy(sweep->kept, progress->kept, sizeof sweep->kept);
        file_list_add_all(&sweep->kept_files, &progress->kept_files);
        blob_unref(&sweep->position);
        enter_position(sweep, progress->position);
    } else {
        file_list_reset(&sweep->kept_files, false);
        blob_unref(&sweep->position);
        enter_range(sweep, 0);
    }
    if (kind == SWEEP_ALL_FILES)
        sweep->deferred_wall_us = 0;
    sweep_commit(core, &batch, kind == SWEEP_ALL_FILES && sweep_is_resumable(core));
    sweep->state = PASS_JUDGING;
    advance(core);
}
