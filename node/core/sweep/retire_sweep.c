/* retire_sweep: deletes orphaned chunks and extent pages: those of a retired session that no
 * version of their file refers to, because the client was killed before it published them.
 *
 * A pass starts some time after every member has noted the retirement, so that a client that was
 * only asleep can store its data again. Each node handles the partitions of which it is the first
 * replica, and sweep_file.c decides for each file. Keys sort by file and then by session, so a
 * pass seeks past the chunks of other sessions: it costs a seek per large file, not a read per key.
 *
 * A pass that cannot judge a file is repeated later. A new layout has other first replicas, so
 * recently swept sessions are swept again. The passes of a repair (sweep_repair.c) read every key. */
#include <stdio.h>
#include <stdlib.h>

#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/sweep/sweep_file.h"
#include "core/sweep/sweep_repair.h"
#include "core/view/view.h"
#include "rules/key.h"

void retire_sweep_free(struct retire *retire)
{
    struct sweep *sweep = &retire->sweep;
    retire_judge_free(sweep);
    sweep_file_free(sweep);
    map_free(&sweep->repair.ended);
    map_free(&sweep->sessions);
    free(sweep->sweeping);
    free(sweep->sorted);
    blob_unref(&sweep->after);
    free(sweep->pieces);
}

/* ---- keys ---- */

static bool hex_bytes(const uint8_t *text, uint8_t *ret, size_t count)
{
    for (size_t i = 0; i < 2 * count; i++) {
        uint8_t c = text[i];
        if (!((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f')))
            return false;
        uint8_t digit = (uint8_t)(c <= '9' ? c - '0' : c - 'a' + 10);
        ret[i / 2] = (uint8_t)(i % 2 == 0 ? digit << 4 : ret[i / 2] | digit);
    }
    return true;
}

/* SESSION, `gap` other bytes, SEQUENCE. */
static bool read_op(const uint8_t *text, size_t gap, struct op_id *ret)
{
    uint8_t sequence[8];
    if (!hex_bytes(text, ret->session.bytes, SESSION_SIZE) ||
        !hex_bytes(text + 2 * SESSION_SIZE + gap, sequence, sizeof sequence))
        return false;
    ret->sequence = 0;
    for (size_t i = 0; i < sizeof sequence; i++)
        ret->sequence = ret->sequence << 8 | sequence[i];
    return true;
}

/* .toystore/chunks/FILEID/SESSION-SEQUENCE, and pages likewise. */
static bool read_piece(struct slice key, struct sweep_piece *ret)
{
    *ret = (struct sweep_piece){.page = key_has_prefix(key, KEY_PAGES)};
    if (!ret->page && !key_has_prefix(key, KEY_CHUNKS))
        return false;
    size_t at = strlen(ret->page ? KEY_PAGES : KEY_CHUNKS);
    if (key.size != at + OP_TEXT_SIZE + 1 + OP_TEXT_SIZE + 1 || key.data[at + OP_TEXT_SIZE] != '/')
        return false;
    return read_op(key.data + at, 0, &ret->file) &&
           read_op(key.data + at + OP_TEXT_SIZE + 1, 1, &ret->op);
}

/* ---- the pass ---- */

bool retire_sweep_restore(struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    return wire_get_U32(&cursor, &core->retire->sweep.layout);
}

static void note_layout(struct core *core, struct batch *batch)
{
    struct buf value = {0};
    wire_put_U32(&value, core->retire->sweep.layout);
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_SWEPT), buf_take(&value));
}

/* What cannot be judged may stay so for long: a file has siblings until somebody resolves that. */
static void wait_for_next(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    unsigned doublings = (unsigned)min_u64(sweep->retries, SWEEP_RETRY_DOUBLINGS);
    sweep->retries = sweep->left ? sweep->retries + 1 : 0;
    sweep->retry_us =
        sweep->left ? core->now_us + (retire_probes_us(core, SWEEP_RETRY_PROBES) << doublings) : 0;
}

static struct sweeping *sweeping(const struct sweep *sweep, const struct session *session)
{
    return map_get(&sweep->sessions, slice_of(session->bytes, SESSION_SIZE));
}

static void pass_end(struct core *core)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    struct batch batch = {0};
    sweep->running = false;
    blob_unref(&sweep->after);
    sweep->failed = sweep->failed || core->stopping || view_newest(core)->number != sweep->layout;
    sweep->left = sweep->left || sweep->failed;
    for (size_t i = 0; !sweep->failed && i < sweep->upto; i++) {
        const struct sweeping *session = sweeping(sweep, &retire->list[i]);
        if (retire->swept[i] || !session || session->left)
            continue;
        retire->swept[i] = true;
        retire->swept_us[i] = core->now_us;
        retire_add(&batch, &retire->list[i], MARK_SWEPT);
    }
    if (!sweep->left)
        note_layout(core, &batch);
    wait_for_next(core);
    if (sweep->repairs)
        sweep_repair_on_pass(core, !sweep->failed);
    core_log(core, LOG_DEBUG, "collected the orphaned chunks of %zu sessions in layout %u%s",
             sweep->sessions.count, sweep->layout, sweep->left ? "; some remain" : "");
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    batch_free(&batch);
    map_free(&sweep->sessions);
    sweep->sessions = (struct map){0};
    free(sweep->sweeping);
    sweep->sweeping = NULL;
    free(sweep->sorted);
    sweep->sorted = NULL;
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
    if (sweep->repairs && (reason == KEPT_UNKNOWN || reason == KEPT_UNTIL_FENCED))
        sweep->repair.undecided = piece->file;
    if (session != NULL)
        session->left = sweep->left = true;
}

/* ---- the files ---- */

static void next_file(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    sweep->first = sweep->last;
    if (sweep->first == sweep->count || core->stopping) {
        sweep->busy = false;
        sweep->count = sweep->first = sweep->last = 0;
        if (!sweep->more)
            pass_end(core);
        return;
    }
    while (sweep->last < sweep->count &&
           op_id_equal(&sweep->pieces[sweep->last].file, &sweep->pieces[sweep->first].file))
        sweep->last++;
    sweep_file(core, &sweep->pieces[sweep->first], sweep->last - sweep->first, next_file);
}

static int by_file(const void *a, const void *b)
{
    const struct sweep_piece *x = a, *y = b;
    return op_id_compare(&x->file, &y->file);
}

/* ---- keys of this node ---- */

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
    if (sweep->count == sweep->capacity) {
        sweep->capacity = sweep->capacity ? sweep->capacity * 2 : 256;
        sweep->pieces = base_realloc(sweep->pieces, sweep->capacity * sizeof *sweep->pieces);
    }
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

static void scan(struct core *core);

static void scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    struct sweep *sweep = &core->retire->sweep;
    (void)resume;
    bool in_chunks = key_has_prefix(blob_slice(sweep->after), KEY_CHUNKS);
    sweep->busy = false;
    sweep->failed = sweep->failed || event->status != 0;
    sweep->more = event->status == 0 && (event->more || in_chunks);
    for (size_t i = 0; event->status == 0 && i < event->pair_count; i++)
        take_key(core, event->pairs[i].key);
    sweep->keys_read += event->pair_count;
    blob_unref(&sweep->after);
    if (sweep->more)
        sweep->after = event->more ? next_wanted(sweep, event->pairs[event->pair_count - 1].key)
                                   : blob_copy(slice_str(KEY_PAGES));
    if (sweep->more && sweep->count + SWEEP_SCAN < SWEEP_PIECES_MAX) {
        if (sweep->scans < SWEEP_STEP_SCANS && !core->stopping)
            scan(core);
        return; /* otherwise the next step goes on */
    }
    if (sweep->count > 0)
        qsort(sweep->pieces, sweep->count, sizeof *sweep->pieces, by_file);
    sweep->busy = true;
    next_file(core);
}

static void scan(struct core *core)
{
    struct sweep *sweep = &core->retire->sweep;
    struct slice from = blob_slice(sweep->after);
    sweep->busy = true;
    sweep->scans++;
    disk_scan_keys(
        core, TOYSTORE_RECORDS, from,
        slice_str(key_has_prefix(from, KEY_CHUNKS) ? KEY_CHUNKS "\xff" : KEY_PAGES "\xff"),
        sweep->repairs ? SWEEP_REPAIR_SCAN : SWEEP_SCAN, resume_to(scanned, 0, 0));
}

/* ---- when ---- */

static bool any_unswept(const struct retire *retire, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!retire->swept[i])
            return true;
    return false;
}

void retire_sweep_again(struct core *core)
{
    struct retire *retire = core->retire;
    for (size_t i = 0; i < retire->count; i++) {
        retire->again[i] = retire->again[i] || retire->swept[i];
        retire->swept[i] = false;
    }
    retire->sweep.retries = 0;
    retire->sweep.retry_us = 0;
    sweep_repair_request(core);
}

/* What was swept long ago, nobody has left to whoever is the first owner now. */
static void enter_layout(struct core *core)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    struct batch batch = {0};
    bool again = false, any = false;
    sweep->layout = view_newest(core)->number;
    for (size_t i = 0; i < retire->count; i++) {
        bool recent = retire->swept_us[i] + retire_probes_us(core, SWEEP_AGAIN_PROBES) > core->now_us;
        again = again || (retire->swept[i] && recent);
        any = any || retire->swept[i];
        retire->swept[i] = retire->swept[i] && !recent;
    }
    if (again || !any)
        return; /* noted with what will be swept */
    note_layout(core, &batch);
    disk_commit(core, &batch, false, (struct resume){0});
}

static void begin(struct core *core, bool repairs)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    size_t count = repairs ? retire_complete(core) : sweep->upto;
    sweep->running = true;
    sweep->repairs = repairs;
    sweep->failed = sweep->left = false;
    sweep->returning = 0;
    memset(sweep->kept, 0, sizeof sweep->kept);
    sweep->sweeping = base_alloc((count + 1) * sizeof *sweep->sweeping);
    sweep->sorted = base_alloc((count + 1) * sizeof *sweep->sorted);
    for (size_t i = 0; i < count; i++) {
        bool has_waited = i < sweep->upto || retire->again[i];
        bool due = has_waited || sweep_repair_has_ended(core, &retire->list[i]);
        sweep->sweeping[i] = (struct sweeping){.due = due, .again = retire->again[i]};
        sweep->returning += !due;
        if (retire->swept[i] && !repairs)
            continue;
        sweep->sorted[sweep->sessions.count] = retire->list[i];
        map_put(&sweep->sessions, slice_of(retire->list[i].bytes, SESSION_SIZE),
                &sweep->sweeping[i]);
    }
    qsort(sweep->sorted, sweep->sessions.count, sizeof *sweep->sorted, by_session);
    sweep->after = blob_copy(slice_str(KEY_CHUNKS));
    scan(core);
}

/* What it has still to take, or to be told by others, it does not see. */
static bool sees_all(const struct core *core)
{
    size_t count;
    node_id *members = view_everybody(core, &count);
    bool reached = true;
    for (size_t i = 0; i < count; i++)
        reached = reached && (members[i] == core->id || rpc_reachable(core, members[i]));
    free(members);
    if (!reached)
        return false;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (view_owner(core, i, core->id) && (view_mute(core, i) || !view_holds(core, i)))
            return false;
    return true;
}

/* Those that were noted by all for so long that whoever was only asleep has stored anew. */
static void age(struct core *core, size_t complete)
{
    struct sweep *sweep = &core->retire->sweep;
    if (sweep->aged_us != 0 && sweep->aged_us <= core->now_us) {
        sweep->upto = sweep->aging;
        sweep->aged_us = 0;
        sweep->retries = 0; /* something new to do */
        sweep->retry_us = 0;
    }
    if (sweep->aged_us == 0 && complete > sweep->upto) {
        sweep->aging = complete;
        sweep->aged_us = core->now_us + retire_probes_us(core, SWEEP_PROBES);
    }
}

void retire_sweep(struct core *core)
{
    struct retire *retire = core->retire;
    struct sweep *sweep = &retire->sweep;
    if (!core->ready)
        sweep_repair_step(core, false);
    if (sweep->busy || !core->ready)
        return;
    sweep->scans = 0;
    if (sweep->running) {
        scan(core);
        return;
    }
    if (view_oldest(core) != view_newest(core)) {
        sweep_repair_step(core, false);
        return;
    }
    if (view_newest(core)->number != sweep->layout)
        enter_layout(core);
    size_t complete = retire_complete(core);
    age(core, complete);
    bool is_wanted = sweep->repair.state == REPAIR_WANTED;
    if (is_wanted && sweep_repair_step(core, complete >= sweep->upto && sees_all(core)))
        begin(core, true);
    else if (!is_wanted && sweep->retry_us <= core->now_us && complete >= sweep->upto &&
             any_unswept(retire, sweep->upto) && sees_all(core))
        begin(core, false);
}
