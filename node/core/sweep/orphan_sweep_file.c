/* orphan_sweep_file: decides which of one file's chunks and extent pages are orphans, and deletes
 * them (protocol/orphaned-chunks.md#deleting-a-chunk). Each step only removes pieces from the
 * candidates, and the cheap steps come first, so a file without orphans costs one get. Any failure
 * keeps the pieces. A file takes a turn from the pacer, and another whenever its loads and
 * deletions have used it up. */
#include "core/sweep/orphan_sweep_file.h"

#include "core/ask/ask.h"
#include "core/members/protocol_version.h"
#include "core/replica/replica.h"
#include "core/replica/snapshot_only_data.h"
#include "core/retire/open_file_query.h"
#include "core/retire/retire.h"
#include "core/state/operation.h"
#include "rules/chunk.h"
#include "rules/key.h"

#include <stdlib.h>

#define STATE(name) SWEEP_##name
#define TO(name)    (1u << SWEEP_##name)
#define SWEEP_STATES(S)                                                                            \
    S(NEW, NULL, TO(READ))                                                                         \
    /* Reads the file record, and drops the pieces that it refers to. */                           \
    S(READ, sweep_read, TO(LOAD) | TO(END))                                                        \
    /* Drops the pieces that are already deleted, and frees those that no snapshot shows. */       \
    S(LOAD, sweep_load, TO(ASK) | TO(JUDGE) | TO(END))                                             \
    /* Drops the pieces that a process may still use, and fences unknown writers. */               \
    S(ASK, sweep_ask, TO(JUDGE) | TO(END))                                                         \
    /* Proves that the version which was read is the only one, and makes it durable. */            \
    S(JUDGE, sweep_judge, TO(DELETE) | TO(END))                                                    \
    S(DELETE, sweep_delete, TO(END))                                                               \
    S(END, sweep_end, 0)
enum { SWEEP_STATES(OPERATION_ENUM) };

struct file_sweep {
    struct operation op; /* state machine; its handle is this sweep's slot number */
    struct pace_step step;
    struct sweep_piece *pieces; /* chunks and pages that may be orphans; borrowed from the pass */
    size_t count;
    size_t next; /* index of the next piece to load or delete */
    struct sweep_verdict read;
    struct session unfenced[IN_USE_SESSIONS_MAX];
    size_t unfenced_count;
    void (*done)(struct core *core);
};

static operation_enter_fn sweep_read, sweep_load, sweep_ask, sweep_judge, sweep_delete, sweep_end;

static struct file_sweep *file_sweep_of(struct operation *operation)
{
    return container_of(operation, struct file_sweep, op);
}

static bool sweep_invariant(struct operation *operation)
{
    return operation->state == SWEEP_END || file_sweep_of(operation)->count > 0;
}

OPERATION_TABLE_THAT(sweep_table, "sweep", SWEEP_STATES, sweep_invariant)

static struct file_sweep *file_in(const struct core *core, uint64_t slot)
{
    assert(core->retire->sweep.files[slot] != NULL);
    return core->retire->sweep.files[slot];
}

static void sweep_on_turn(struct core *core, struct pace_step *step)
{
    struct file_sweep *file = container_of(step, struct file_sweep, step);
    if (file->op.state == SWEEP_NEW)
        operation_move(core, &file->op, SWEEP_READ);
    else
        sweep_table.enter[file->op.state](core, &file->op);
}

/* Goes on with the next piece in LOAD or DELETE. The pacer has ended a step that stalled. */
static void next_piece(struct core *core, struct file_sweep *file)
{
    if (file->step.state != STEP_RUNNING || pace_should_yield(core, &file->step))
        pace_request(core, &file->step, PACE_LOOP, PACE_NORMAL, sweep_on_turn);
    else
        sweep_on_turn(core, &file->step);
}

static void go_on(struct core *core, struct file_sweep *file, unsigned state)
{
    file->next = 0;
    operation_move(core, &file->op, file->count > 0 && !core->stopping ? state : SWEEP_END);
}

static void drop(struct file_sweep *file, size_t index)
{
    file->pieces[index] = file->pieces[--file->count];
}

static void keep(struct core *core, struct file_sweep *file, size_t index, enum sweep_reason reason)
{
    sweep_keep(core, &file->pieces[index], reason);
    drop(file, index);
}

static void keep_all(struct core *core, struct file_sweep *file, enum sweep_reason reason)
{
    while (file->count > 0)
        keep(core, file, 0, reason);
}

static struct toystore_bytes piece_key(char text[PART_KEY_SIZE_MAX],
                                       const struct sweep_piece *piece)
{
    return key_part(text, piece->page ? KEY_PAGES : KEY_CHUNKS, &piece->file, &piece->op);
}

/* ---- READ ---- */

static void drop_named(struct file_sweep *file)
{
    for (size_t i = file->count; i-- > 0;)
        if (file->pieces[i].is_named)
            drop(file, i);
}

static void sweep_on_read(struct core *core, size_t slot, const struct sweep_verdict *verdict)
{
    struct file_sweep *file = file_in(core, slot);
    drop_named(file);
    file->read = *verdict;
    go_on(core, file, SWEEP_LOAD);
}

static void sweep_read(struct core *core, struct operation *operation)
{
    struct file_sweep *file = file_sweep_of(operation);
    retire_read(core, operation->handle, file->pieces, file->count, sweep_on_read);
}

/* ---- LOAD ---- */

static void sweep_on_loaded(struct core *core, struct replica_work *work)
{
    struct file_sweep *file = file_in(core, work->handle);
    const struct record *record =
        work->status == 0 ? chunk_decode(&work->arena, work->entry.record) : NULL;
    if (record != NULL &&
        (record->reg.version.kind == TOYSTORE_TOMBSTONE || record->chunk.deleted_us != 0))
        drop(file, file->next);
    else
        file->next++;
    if (file->next < file->count && !core->stopping) {
        next_piece(core, file);
        return;
    }
    if (!file->read.known)
        keep_all(core, file, KEPT_UNKNOWN);
    go_on(core, file, protocol_allows(core, PROTOCOL_IN_USE) ? SWEEP_ASK : SWEEP_JUDGE);
}

static void sweep_load(struct core *core, struct operation *operation)
{
    struct file_sweep *file = file_sweep_of(operation);
    char text[PART_KEY_SIZE_MAX];
    replica_run_immutable(core, slice_public(piece_key(text, &file->pieces[file->next])),
                          &(struct replica_incoming){.record = {0}}, retained_review,
                          sweep_on_loaded, operation->handle, 0);
}

/* ---- ASK ---- */

static size_t find_unfenced(const struct file_sweep *file, const struct session *session)
{
    size_t at = 0;
    while (at < file->unfenced_count && session_compare(&file->unfenced[at], session) != 0)
        at++;
    return at;
}

/* The writer of a new version frees the old one itself, after a pause for readers. */
static bool is_recent(const struct core *core, const struct sweep_verdict *read)
{
    uint64_t now_us = core_cluster_us(core);
    uint64_t apart_us = now_us > read->time_us ? now_us - read->time_us : read->time_us - now_us;
    return !read->absent && apart_us < SWEEP_RECENT_MS * UINT64_C(1000);
}

/* A mount that has removed the file and then fell silent may return with the file open. */
static bool remover_may_return(const struct core *core, const struct sweep_verdict *read)
{
    return read->absent ? sweep_any_in_grace(core) : sweep_is_in_grace(core, &read->op.session);
}

/* Keeps the pieces of every writer that is not fenced yet, or has not been for long enough. */
static void check_writers(struct core *core, struct file_sweep *file, uint64_t alive)
{
    for (size_t i = file->count; i-- > 0;) {
        const struct session session = file->pieces[i].op.session;
        size_t at = find_unfenced(file, &session);
        if (sweep_is_due(core, &session))
            continue;
        if (sweep_is_in_grace(core, &session)) {
            keep(core, file, i, KEPT_FOR_RETURN);
        } else if (at < file->unfenced_count && (alive >> at & 1) != 0) {
            keep(core, file, i, KEPT_IN_USE);
        } else {
            if (at < file->unfenced_count)
                retire_now(core, &session, "an unknown writer", SESSION_ENDED);
            keep(core, file, i, KEPT_UNTIL_FENCED);
        }
    }
}

static void sweep_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count)
{
    struct file_sweep *file = file_in(core, handle);
    struct in_use use = in_use_evaluate(answers, count);
    if (use.open)
        keep_all(core, file, KEPT_IN_USE);
    else if (!use.answered)
        keep_all(core, file, KEPT_UNKNOWN);
    else if (is_recent(core, &file->read))
        keep_all(core, file, KEPT_RECENT);
    else if (!use.knows_mounts || remover_may_return(core, &file->read))
        keep_all(core, file, KEPT_FOR_RETURN);
    else if (sweep_is_newly_fenced(core, &file->read.op.session))
        keep_all(core, file, KEPT_UNTIL_FENCED);
    else
        check_writers(core, file, use.alive);
    go_on(core, file, SWEEP_JUDGE);
}

static void sweep_ask(struct core *core, struct operation *operation)
{
    struct file_sweep *file = file_sweep_of(operation);
    for (size_t i = 0; i < file->count && file->unfenced_count < IN_USE_SESSIONS_MAX; i++) {
        const struct session *session = &file->pieces[i].op.session;
        if (!retire_noted(core, session) && find_unfenced(file, session) == file->unfenced_count)
            file->unfenced[file->unfenced_count++] = *session;
    }
    in_use_ask(core, &file->pieces[0].file, file->unfenced, file->unfenced_count, sweep_on_answers,
               operation->handle);
}

/* ---- JUDGE ---- */

/* Older members cannot be asked for their open files. A running process may have a version open
 * that it has replaced. A session that was swept before may have had its file removed by any
 * process, of which no trace is left once the tombstone is collected. */
static void keep_for_older_members(struct core *core, struct file_sweep *file)
{
    const struct sweep_verdict *read = &file->read;
    if (!read->absent && !retire_noted(core, &read->op.session))
        keep_all(core, file, KEPT_IN_USE);
    for (size_t i = file->count; read->absent && i-- > 0;)
        if (sweep_was_swept(core, &file->pieces[i].op.session))
            drop(file, i);
}

static void sweep_on_judged(struct core *core, size_t slot, const struct sweep_verdict *verdict)
{
    struct file_sweep *file = file_in(core, slot);
    if (!verdict->known)
        keep_all(core, file, KEPT_UNKNOWN);
    else if (!op_id_equal(&verdict->op, &file->read.op))
        keep_all(core, file, KEPT_RECENT); /* the answers about open files are outdated */
    else
        drop_named(file);
    go_on(core, file, SWEEP_DELETE);
}

static void sweep_judge(struct core *core, struct operation *operation)
{
    struct file_sweep *file = file_sweep_of(operation);
    if (!protocol_allows(core, PROTOCOL_IN_USE))
        keep_for_older_members(core, file);
    if (file->count > 0)
        retire_judge(core, operation->handle, file->pieces, file->count, sweep_on_judged);
    else
        go_on(core, file, SWEEP_END);
}

/* ---- DELETE and END ---- */

static void sweep_on_deleted(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    struct file_sweep *file = file_in(core, handle);
    if (result->status == TOYSTORE_OK)
        core->retire->sweep.deleted++;
    else
        sweep_keep(core, &file->pieces[file->next], KEPT_UNKNOWN);
    if (++file->next < file->count && !core->stopping)
        next_piece(core, file);
    else
        go_on(core, file, SWEEP_END);
}

static void sweep_delete(struct core *core, struct operation *operation)
{
    struct file_sweep *file = file_sweep_of(operation);
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = piece_key(text, &file->pieces[file->next]),
                                       .change = TOYSTORE_DELETE,
                                       .exclusive = true,
                                       .kind = TOYSTORE_INTERNAL};
    ask(core, &request, NULL, sweep_on_deleted, operation->handle);
}

static void sweep_end(struct core *core, struct operation *operation)
{
    struct sweep *sweep = &core->retire->sweep;
    struct file_sweep *file = file_sweep_of(operation);
    void (*done)(struct core *core) = file->done;
    pace_end(core, &file->step);
    sweep->files[operation->handle] = NULL;
    sweep->file_count--;
    sweep->files_read++;
    free(file);
    done(core);
}

void sweep_file(struct core *core, struct sweep_piece *pieces, size_t count,
                void (*done)(struct core *core))
{
    struct sweep *sweep = &core->retire->sweep;
    struct file_sweep *file = base_alloc(sizeof *file);
    size_t slot = 0;
    assert(sweep->file_count < SWEEP_FILES_MAX);
    while (sweep->files[slot] != NULL)
        slot++;
    *file = (struct file_sweep){.op = {.table = &sweep_table, .handle = slot},
                                .pieces = pieces,
                                .count = count,
                                .done = done};
    sweep->files[slot] = file;
    sweep->file_count++;
    pace_request(core, &file->step, PACE_LOOP, PACE_NORMAL, sweep_on_turn);
}

void sweep_file_free(struct sweep *sweep)
{
    for (size_t slot = 0; slot < SWEEP_FILES_MAX; slot++)
        free(sweep->files[slot]);
}
