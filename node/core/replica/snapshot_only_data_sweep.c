/* snapshot_only_data_sweep: visits the notes of snapshots that are gone, one page at a time. A
 * chunk that no snapshot needs becomes a tombstone. A register with such versions is handed to
 * `trim`, and its note stays due until a later visit finds the version gone. A commit that fails
 * leaves its note for the next sweep. */
#include "core/members/protocol_version.h"
#include "core/replica/snapshot_only_data_priv.h"
#include "rules/chunk.h"
#include "rules/key.h"

#include <stdlib.h>

static void scan(struct core *core);

static bool pin_is_gone(const struct core *core, uint64_t pin_us)
{
    return !retained_pin_is_needed(&core->retention, pin_us, pin_us, NULL);
}

/* Finds the earliest snapshot time from `from_us` on that still has notes although its snapshot is
 * gone, and stores it in *ret_pin_us. Returns false if there is none. */
static bool find_due_pin(const struct core *core, uint64_t from_us, uint64_t *ret_pin_us)
{
    *ret_pin_us = UINT64_MAX;
    MAP_EACH(entry, &core->retained->buckets)
    {
        uint64_t pin_us = ((const struct retained_bucket *)entry->value)->key.pin;
        if (pin_us >= from_us && pin_us < *ret_pin_us && pin_is_gone(core, pin_us))
            *ret_pin_us = pin_us;
    }
    return *ret_pin_us != UINT64_MAX;
}

static void enter(struct core *core, unsigned state, uint64_t from_pin_us)
{
    struct retained_sweep *sweep = &core->retained->sweep;
    blob_unref(&sweep->after);
    bool nothing_due = state == SWEEP_DUE && !find_due_pin(core, from_pin_us, &sweep->pin_us);
    sweep->state = nothing_due ? SWEEP_IDLE : state;
    if (sweep->state != SWEEP_IDLE)
        scan(core);
}

void retained_sweep_continue(struct core *core)
{
    struct retained_sweep *sweep = &core->retained->sweep;
    if (--sweep->open > 0)
        return;
    pace_end(core, &sweep->step);
    if (core->stopping)
        enter(core, SWEEP_IDLE, 0);
    else if (sweep->more)
        scan(core);
    else if (sweep->state == SWEEP_DUE)
        enter(core, SWEEP_DUE, sweep->pin_us + 1);
    else
        enter(core, sweep->state == SWEEP_ALL_V4 ? SWEEP_ALL : SWEEP_IDLE, 0);
}

/* ---- one note; work->index is its place in the page ---- */

static void refile(struct core *core, struct replica_work *work, const struct retained_note *now)
{
    const struct retained_sweep *sweep = &core->retained->sweep;
    const struct retained_note *before = &sweep->notes[work->index];
    if (now != NULL && memcmp(now, before, sizeof *now) == 0)
        return;
    retained_note_remove(work, blob_slice(sweep->note_keys[work->index]), *before);
    if (now != NULL)
        retained_note_add(work, *now);
}

/* Visits the note of a deleted chunk whose record is corrupt: files it under a snapshot that still
 * needs the chunk, or else replaces the chunk with a tombstone. The only copy of a chunk is never
 * repaired, so its note alone decides how long it stays. */
static void corrupt_chunk_work(struct core *core, struct replica_work *work)
{
    struct retained_note note = core->retained->sweep.notes[work->index];
    if (note.bytes == 0) /* of protocol version 4, without a span */
        return;
    bool needed = retained_pin_is_needed(&core->retention, note.span.first_us, retained_pin(&note),
                                         &note.span);
    refile(core, work, needed ? &note : NULL);
    if (!needed)
        retained_chunk_free(core, work, note.deleted_us);
}

/* A recovery has taken the deletion back (retained_undelete()). A later one has its own note. */
static bool note_is_outdated(const struct retained_note *note, const struct record *record)
{
    return note->marked != 0 && record != NULL &&
           (record->chunk.deleted_us == 0 || record->chunk.deleted_us > note->deleted_us);
}

static void chunk_work(struct core *core, struct replica_work *work)
{
    const struct record *record = chunk_decode(&work->arena, work->entry.record);
    uint64_t deleted_us = retained_earlier(core->retained->sweep.notes[work->index].deleted_us,
                                           record != NULL ? record->chunk.deleted_us : 0);
    struct retained_note note;
    if (work->damaged) {
        corrupt_chunk_work(core, work);
        return;
    }
    if (note_is_outdated(&core->retained->sweep.notes[work->index], record)) {
        refile(core, work, NULL);
        return;
    }
    bool needed = retained_chunk_note(core, work, work->entry.record, deleted_us, &note);
    refile(core, work, needed ? &note : NULL);
    if (needed)
        retained_chunk_keep(work, work->entry.record, &note);
    else if (record != NULL && record->reg.version.kind != TOYSTORE_TOMBSTONE)
        retained_chunk_free(core, work, deleted_us);
}

/* Visits the note of an old version in a register: files it under the newest snapshot that needs
 * the version, or removes it if the version is gone. Sets work->handle if no snapshot needs the
 * version, so that the register is trimmed next. */
static void register_work(struct core *core, struct replica_work *work)
{
    const struct retained_note *before = &core->retained->sweep.notes[work->index];
    const struct reg *reg = &work->record.reg;
    size_t count = work->record.has_register ? reg->past_count : 0, index = 0;
    if (work->damaged) {
        /* A repair adds the notes again. Without one, a due note would hold up every purge. */
        if (before->bytes != 0 && pin_is_gone(core, retained_pin(before)))
            refile(core, work, NULL);
        return;
    }
    if (before->bytes == 0) { /* of protocol version 4, with one note for all versions */
        refile(core, work, NULL);
        for (size_t i = 0; i < count; i++)
            retained_note_add(work, retained_version_note(core, work, i));
        return;
    }
    while (index < count && reg->past[index].since_us != before->since_us)
        index++;
    if (index == count) {
        refile(core, work, NULL);
        return;
    }
    struct retained_note note = retained_version_note(core, work, index);
    refile(core, work, &note);
    work->handle = note.span.last_us == 0 && core->retention.known;
}

static void on_visited(struct core *core, struct replica_work *work)
{
    if (work->status != 0 && core->retained->sweep.state != SWEEP_DUE)
        core->retained->visit_all = true;
    if (work->handle != 0)
        core->retained->sweep.trim(core, work->key);
    else
        retained_sweep_continue(core);
}

/* ---- pages ---- */

/* Frees the counting buckets of the snapshot at `pin_us`, which has no notes left on disk. A note
 * that was written twice was counted twice, and leaves a bucket behind. */
static void drop_buckets(struct retained *retained, uint64_t pin_us)
{
    for (bool dropped = true; dropped;) {
        struct retained_bucket *found = NULL;
        MAP_VALUES (struct retained_bucket, bucket, &retained->buckets)
            found = bucket->key.pin == pin_us ? bucket : found;
        dropped = found != NULL;
        if (dropped)
            free(map_remove(&retained->buckets, slice_of(&found->key, sizeof found->key)));
    }
}

static void on_page(struct core *core, const struct core_event *event, struct resume resume)
{
    struct retained *retained = core->retained;
    struct retained_sweep *sweep = &retained->sweep;
    size_t count = event->status == 0 ? min_size(event->pair_count, RETAINED_PAGE_NOTES) : 0;
    (void)resume;
    if (event->status != 0 && sweep->state != SWEEP_DUE)
        retained->visit_all = true;
    if (event->status == 0 && count == 0 && sweep->after == NULL && sweep->state == SWEEP_DUE &&
        sweep->changes == retained->changes)
        drop_buckets(retained, sweep->pin_us);
    sweep->more = count > 0 && event->more;
    sweep->open = 1;
    for (size_t i = 0; i < count; i++) {
        struct slice key;
        blob_unref(&sweep->note_keys[i]);
        sweep->note_keys[i] = blob_copy(event->pairs[i].key);
        blob_unref(&sweep->after);
        sweep->after = blob_ref(sweep->note_keys[i]);
        if (!retained_note_decode(event->pairs[i].key, event->pairs[i].value, &sweep->notes[i],
                                  &key))
            continue;
        sweep->open++;
        if (key_is_immutable(key))
            replica_run_immutable(core, key, &(struct replica_incoming){.background = true},
                                  chunk_work, on_visited, 0, i);
        else
            replica_run(core, key, register_work, on_visited, 0, i);
    }
    retained_sweep_continue(core);
}

static void scan_on_turn(struct core *core, struct pace_step *step)
{
    struct retained_sweep *sweep = container_of(step, struct retained_sweep, step);
    struct buf from = {0}, to = {0};
    if (sweep->state == SWEEP_ALL_V4) {
        buf_append(&from, META_RETAINED_V4, strlen(META_RETAINED_V4));
        buf_append(&to, META_RETAINED_V4 "\xff", strlen(META_RETAINED_V4) + 1);
    } else {
        retained_pin_key(&from, sweep->state == SWEEP_DUE ? sweep->pin_us : 0);
        retained_pin_key(&to, sweep->state == SWEEP_DUE ? sweep->pin_us + 1 : UINT64_MAX);
    }
    if (sweep->after != NULL) {
        from.size = 0;
        buf_append(&from, sweep->after->data, sweep->after->size);
        buf_append(&from, "", 1);
    }
    sweep->changes = core->retained->changes;
    disk_scan(core, TOYSTORE_META, buf_slice(&from), buf_slice(&to), RETAINED_PAGE_NOTES,
              resume_to(on_page, 0, 0));
    buf_free(&from);
    buf_free(&to);
}

/* The lane is that of the network, because a trim waits for other nodes. */
static void scan(struct core *core)
{
    struct retained_sweep *sweep = &core->retained->sweep;
    pace_request(core, &sweep->step, PACE_NETWORK, sweep->priority, scan_on_turn);
}

void retained_sweep(struct core *core, retained_trim_fn *trim, enum pace_priority priority)
{
    struct retained *retained = core->retained;
    retained->sweep.priority = priority;
    if (!retained_is_counted(core))
        return;
    if (retained->sweep.state != SWEEP_IDLE || retained_survey_excludes_sweep(core) ||
        !core->retention.known)
        return;
    if (!retained->marking_begun && protocol_allows(core, PROTOCOL_BODIES)) {
        retained->marking_begun = true;
        retained->visit_all = retained->visit_all || retained->chunks.count > 0;
    }
    unsigned state = retained->visit_all ? SWEEP_ALL_V4 : SWEEP_DUE;
    retained->visit_all = false;
    retained->sweep.trim = trim;
    enter(core, state, 0);
}

void retained_sweep_all(struct core *core)
{
    core->retained->visit_all = true;
}

bool retained_is_swept(const struct core *core)
{
    uint64_t pin_us;
    return core->retention.known && core->retained->sweep.state == SWEEP_IDLE &&
           retained_is_counted(core) && !core->retained->visit_all &&
           !find_due_pin(core, 0, &pin_us);
}
