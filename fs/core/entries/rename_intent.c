/* rename_intent: writes the intent records of renames, and resolves those that it finds, by waiting
 * for the rename or by completing or undoing it (see entries/rename_intent.h). */
#include "fs/core/entries/rename_intent.h"
#include "fs/core/chunks/firm.h"

#include <stdlib.h>

enum {
    WAIT_MS = 2,         /* polling interval for a rename in progress */
    ABANDONED_MS = 2000, /* a rename without progress for this long is undone */
    STEPS_MAX = 5000
};

/* ---- saved entries ---- */

void standing_free(struct saved_entry *standing)
{
    blob_unref(&standing->value);
    blob_unref(&standing->extra);
    *standing = (struct saved_entry){0};
}

void saved_entry_init(struct saved_entry *ret, const struct seen *seen, struct slice key)
{
    struct file_key scratch;
    *ret = (struct saved_entry){
        .kind = seen->kind, .attributes = seen->attributes, .extra = blob_ref(seen->extra)};
    ret->attributes.file = seen->file;
    if (seen->kind == TOYSTORE_DIRECTORY && !(seen->attributes.flags & TOYSTORE_FLAG_APART)) {
        ret->attributes.flags |= TOYSTORE_FLAG_PREFIX;
        ret->value = dir_prefix_encode(dir_prefix_of(seen, key, &scratch));
    } else if (seen->kind != TOYSTORE_REFERENCE) { /* a reference's value here is its file record */
        ret->value = blob_ref(seen->value);
    }
}

static struct blob *standing_encoded(const struct saved_entry *standing)
{
    struct buf out = {0};
    standing_encode(&out, &(struct standing){.kind = standing->kind,
                                             .attributes = standing->attributes,
                                             .value = blob_slice(standing->value),
                                             .extra = blob_slice(standing->extra)});
    return buf_take(&out);
}

/* ---- writing ---- */

static struct blob *mark_encoded(const struct rename_intent *mark)
{
    struct blob *here = standing_encoded(mark->here), *comes = standing_encoded(mark->comes);
    struct buf out = {0};
    moving_encode(&out, &(struct moving){.state = mark->state,
                                         .move = op_from_public(mark->move),
                                         .other = mark->other,
                                         .claim = op_from_public(mark->claim),
                                         .here = blob_slice(here),
                                         .comes = blob_slice(comes)});
    blob_unref(&here);
    blob_unref(&comes);
    return buf_take(&out);
}

void rename_intent_put(struct fs *fs, struct slice key, const struct rename_intent *mark,
                       const struct saved_entry *standing, const struct match *over,
                       const struct toystore_op *session, toystore_done_fn *done, void *arg)
{
    struct toystore_request request =
        put_over(key, mark ? TOYSTORE_DIRECTORY : standing->kind, over);
    struct blob *value = NULL;
    if (session)
        request.op = *session;
    request.durable = mark ? !mark->may_be_lost : standing->kind != TOYSTORE_TOMBSTONE;
    if (mark) {
        value = mark_encoded(mark);
        request.attributes.mode = S_IFDIR;
        request.attributes.flags = TOYSTORE_FLAG_MOVING;
        request.value = bytes_of(blob_slice(value));
    } else {
        request.attributes = standing->attributes;
        request.value = bytes_of(blob_slice(standing->value));
        request.extra = bytes_of(blob_slice(standing->extra));
    }
    fs_submit(fs, &request, done, arg);
    blob_unref(&value);
}

/* ---- recovery ---- */

struct settling {
    struct fs *fs;
    struct slice key; /* key at which the intent record was found; owned */
    /* the states of `key` and of the rename's other name, allocated in `arena` */
    struct rename_end end, other;
    struct arena arena;
    const struct rename_end *completing; /* `end` or `other`: the one being completed */
    /* version of the intent record that its rename is expected to replace */
    struct op_id waits_for;
    uint64_t since_ns; /* when the version `waits_for` was first read */
    unsigned steps;
    void (*done)(void *arg, int error);
    void *arg;
};

static void settle_finish(struct settling *settling, int error)
{
    settling->done(settling->arg, error);
    arena_free(&settling->arena);
    slice_free(settling->key);
    free(settling);
}

/* Decodes a get result into `end`. Returns 0, the error of the get, or -EIO for a malformed intent
 * record. */
static int end_decode(struct settling *settling, const struct toystore_result *result,
                      struct rename_end *end)
{
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        return error_of(result);
    return rename_intent_decode(result, &settling->arena, end) ? 0 : -EIO;
}

static void settle_step(void *arg);

static void settle_on_put(void *arg, const struct toystore_result *result)
{
    struct settling *settling = arg;
    bool progressed = result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT ||
                      result->status == TOYSTORE_NOT_FOUND;
    if (progressed)
        settle_step(settling); /* this mount or another one has made the step */
    else
        settle_finish(settling, error_of(result));
}

static void settle_replace(struct settling *settling, struct slice key,
                           const struct rename_end *end, const struct standing *entry)
{
    struct toystore_op op = op_to_public(end->op);
    struct saved_entry saved = {(enum toystore_kind)entry->kind, entry->attributes,
                                blob_copy(entry->value), blob_copy(entry->extra)};
    struct match over;
    match_of(&over, &op, NULL);
    rename_intent_put(settling->fs, key, NULL, &saved, &over, NULL, settle_on_put, settling);
    standing_free(&saved);
}

static struct slice settle_key_of(const struct settling *settling, const struct rename_end *end)
{
    return end == &settling->end ? settling->key : settling->end.other;
}

static void settle_on_locations_updated(void *arg, int error)
{
    struct settling *settling = arg;
    const struct rename_end *end = settling->completing;
    if (error < 0)
        settle_finish(settling, error);
    else
        settle_replace(settling, settle_key_of(settling, end), end, &end->comes);
}

static void update_location(struct settling *settling, const struct rename_end *end,
                            void (*done)(void *arg, int error))
{
    struct toystore_op op = op_to_public(end->op);
    if (end->comes.kind == TOYSTORE_DIRECTORY)
        dir_location_update(settling->fs, &end->comes.attributes.file, settle_key_of(settling, end),
                            &op, done, settling);
    else
        done(settling, 0);
}

/* Continues after a directory's location record was updated. If the name being completed is the
 * claim (the new name), next updates the location of the entry that goes to the old name, because
 * that entry leaves the new name now. Then replaces the intent record. */
static void settle_on_location_updated(void *arg, int error)
{
    struct settling *settling = arg;
    const struct rename_end *end = settling->completing;
    const struct rename_end *other = end == &settling->end ? &settling->other : &settling->end;
    if (error == 0 && end->state == MOVING_CLAIM)
        update_location(settling, other, settle_on_locations_updated);
    else
        settle_on_locations_updated(settling, error);
}

/* Completes one name of a committed rename: replaces its intent record with the final entry. A
 * directory's location record is updated first. */
static void complete_end(struct settling *settling, const struct rename_end *end)
{
    settling->completing = end;
    update_location(settling, end, settle_on_location_updated);
}

/* Waits for an uncommitted rename to make progress. After ABANDONED_MS its mount is presumed dead,
 * and the entry at the old name is restored. */
static void wait_or_undo(struct settling *settling, struct slice key,
                         const struct rename_end *begun)
{
    uint64_t now_ns = fs_now_ns(settling->fs);
    if (!op_id_equal(&settling->waits_for, &begun->op)) {
        settling->waits_for = begun->op;
        settling->since_ns = now_ns;
    }
    if (now_ns - settling->since_ns >= ABANDONED_MS * 1000000ull)
        settle_replace(settling, key, begun, &begun->here);
    else
        fs_pause(settling->fs, WAIT_MS, settle_step, settling);
}

static bool counts(const struct rename_end *done, const struct rename_end *claim)
{
    return claim->state == MOVING_CLAIM && rename_intent_resolve(claim, done) == RENAME_COMMITTED;
}

/* Resolves the intent record at a rename's new name (the claim): waits if the rename is pending,
 * completes it if it is committed, and otherwise restores the previous entry. That is safe only
 * because the source was read after the claim. */
static void resolve_claim(struct settling *settling)
{
    const struct rename_end *claim = &settling->end, *source = &settling->other;
    enum rename_outcome outcome = rename_intent_resolve(claim, source);
    if (outcome == RENAME_PENDING)
        wait_or_undo(settling, claim->other, source);
    else if (outcome == RENAME_COMMITTED)
        complete_end(settling, claim);
    else
        settle_replace(settling, settling->key, claim, &claim->here);
}

/* Completes a committed rename that was found at its old name. If the new name still holds its
 * claim, completes that name first. */
static void resolve_committed(struct settling *settling)
{
    bool stands = !counts(&settling->end, &settling->other);
    complete_end(settling, stands ? &settling->end : &settling->other);
}

static void settle_on_other_read(void *arg, const struct toystore_result *result)
{
    struct settling *settling = arg;
    int error = end_decode(settling, result, &settling->other);
    if (error < 0)
        settle_finish(settling, error);
    else if (settling->end.state == MOVING_CLAIM)
        resolve_claim(settling);
    else
        resolve_committed(settling);
}

static void settle_on_key_read(void *arg, const struct toystore_result *result)
{
    struct settling *settling = arg;
    int error = end_decode(settling, result, &settling->end);
    if (error < 0 || settling->end.state == MOVING_NONE)
        settle_finish(settling, error);
    else if (settling->end.state == MOVING_BEGUN)
        wait_or_undo(settling, settling->key, &settling->end);
    else
        fs_get(settling->fs, settling->end.other, 1, settle_on_other_read, settling);
}

/* Begins the next step of resolving an intent record by reading its key, or fails with -ETIMEDOUT
 * after STEPS_MAX steps. Both names are read strictly: during a network partition, a sloppy read
 * could return the entry that an intent record replaced, and the rename would be undone. */
static void settle_step(void *arg)
{
    struct settling *settling = arg;
    arena_free(&settling->arena);
    if (++settling->steps > STEPS_MAX)
        settle_finish(settling, -ETIMEDOUT);
    else
        fs_get(settling->fs, settling->key, 1, settle_on_key_read, settling);
}

static struct settling *settling_new(struct fs *fs, struct slice key,
                                     void (*done)(void *arg, int error), void *arg)
{
    struct settling *settling = base_alloc(sizeof *settling);
    *settling = (struct settling){.fs = fs, .done = done, .arg = arg};
    settling->key = slice_of(base_string(key), key.size);
    return settling;
}

void rename_intent_clean_up(struct fs *fs, struct slice key, void (*done)(void *arg, int error),
                            void *arg)
{
    settle_step(settling_new(fs, key, done, arg));
}

static void settle_on_local_cleanup(void *arg, int error)
{
    (void)error;
    settle_step(arg);
}

/* Resolves any intent record at `key`, after waiting for this mount's own cleanup of that key: the
 * puts of two cleanups would conflict. */
void rename_intent_wait(struct fs *fs, struct slice key, void (*done)(void *arg, int error),
                        void *arg)
{
    struct settling *settling = settling_new(fs, key, done, arg);
    if (!firm_wait(fs, key, settle_on_local_cleanup, settling))
        settle_step(settling);
}
