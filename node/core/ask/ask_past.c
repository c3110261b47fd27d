/* ask_past: what was to be seen at a moment of the past (PROTOCOL 12). A key's record says it, or
 * names a copy, which is fetched. A listing goes through all names that the directory has had
 * lately, deleted ones too, and looks what each was then. The mark of a rename that was under way
 * then will never go: it is shown as what it stood for (PROTOCOL 11).
 *
 * Enters from: ask.c. Leaves to: coord_get.c, coord_list.c, coord_fetch.c. */
#include "core/ask/ask_priv.h"
#include "wire/messages.h"

#include <stdlib.h>

enum { PAST_AT_ONCE = 64 }; /* names that are looked at together */

struct ask_past {
    pool_handle handle;
    ask_done_fn *done;
    uint64_t done_handle;
    struct toystore_request request; /* a copy, in the arena */
    struct arena arena;
    uint64_t deadline_us;

    struct toystore_version shown; /* its value is being fetched, or it is a mark */
    struct moving mark;            /* in the arena */
    bool with_marks;               /* it is the other end of one */

    struct toystore_entry *entries; /* of a page; kind TOMBSTONE: it was not there */
    size_t count, at, open;
    enum toystore_status status; /* of the page */
    bool more;
};

/* A name of a page that is being looked at. */
struct past_look {
    pool_handle past;
    size_t index;
    struct toystore_request get; /* its key is in the arena of the page */
};

static void past_end(struct core *core, struct ask_past *past, const struct toystore_result *result)
{
    past->done(core, past->done_handle, result);
    arena_free(&past->arena);
    pool_delete(&core->asks->pasts, past->handle);
}

static unsigned left_ms(const struct core *core, const struct ask_past *past)
{
    return until_ms(core, past->deadline_us, GET_DEADLINE_MS);
}

static struct ask_past *past_new(struct core *core, const struct toystore_request *request,
                                 ask_done_fn *done, uint64_t handle)
{
    pool_handle own;
    struct ask_past *past = pool_new(&core->asks->pasts, &own);
    if (past == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return NULL;
    }
    past->handle = own;
    past->done = done;
    past->done_handle = handle;
    request_copy(&past->arena, request, &past->request);
    unsigned ms = request->deadline_ms ? request->deadline_ms : (unsigned)GET_DEADLINE_MS;
    past->deadline_us = core->now_us + 1000ull * ms;
    return past;
}

/* ---- a rename that was under way ---- */

static void got(struct core *core, uint64_t handle, const struct toystore_result *result);

static bool is_mark(const struct toystore_result *result)
{
    return result->status == TOYSTORE_OK && result->version_count > 0 &&
           result->versions[0].kind == TOYSTORE_DIRECTORY &&
           (result->versions[0].attributes.flags & TOYSTORE_FLAG_MOVING);
}

static void mark_unread(struct core *core, struct ask_past *past, enum toystore_status status)
{
    past_end(core, past,
             &(struct toystore_result){.status = status,
                                       .message = "a rename that was under way cannot be read"});
}

static void show_standing(struct core *core, struct ask_past *past, bool decided)
{
    struct standing standing;
    struct toystore_result result = {.status = TOYSTORE_NOT_FOUND, .message = ""};
    if (!standing_decode(decided ? past->mark.comes : past->mark.here, &standing) ||
        standing.kind > TOYSTORE_INTERNAL || (standing.attributes.flags & TOYSTORE_FLAG_MOVING)) {
        mark_unread(core, past, TOYSTORE_IO);
        return;
    }
    if (standing.kind != TOYSTORE_TOMBSTONE) {
        past->shown.kind = (enum toystore_kind)standing.kind;
        past->shown.attributes = standing.attributes;
        past->shown.value = slice_to_public(standing.value);
        past->shown.extra = slice_to_public(standing.extra);
        result.status = TOYSTORE_OK;
        result.versions = &past->shown;
        result.version_count = 1;
    }
    past_end(core, past, &result);
}

static void other_end_found(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct ask_past *past = pool_get(&core->asks->pasts, handle);
    struct op_id claim = op_from_public(past->shown.op);
    struct moving other;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        mark_unread(core, past, result->status);
    else
        show_standing(core, past,
                      is_mark(result) &&
                          moving_decode(slice_public(result->versions[0].value), &other) &&
                          other.state == MOVING_DONE && op_id_equal(&other.claim, &claim));
}

static void judge_mark(struct core *core, struct ask_past *past, struct toystore_version mark)
{
    past->shown = mark;
    if (!moving_decode(arena_copy(&past->arena, slice_public(mark.value)), &past->mark)) {
        mark_unread(core, past, TOYSTORE_IO);
        return;
    }
    if (past->mark.state != MOVING_CLAIM) {
        show_standing(core, past, past->mark.state == MOVING_DONE);
        return;
    }
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key = slice_to_public(past->mark.other),
                                   .op = past->request.op,
                                   .strict = 1,
                                   .deadline_ms = left_ms(core, past)};
    struct ask_past *other = past_new(core, &get, other_end_found, past->handle);
    if (other == NULL)
        return;
    other->with_marks = true;
    coord_get(core, &other->request, got, other->handle);
}

/* ---- one key ---- */

static void key_found(struct core *core, struct ask_past *past,
                      const struct toystore_result *result)
{
    if (is_mark(result) && !past->with_marks)
        judge_mark(core, past, result->versions[0]);
    else
        past_end(core, past, result);
}

static void copy_fetched(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_past *past = pool_get(&core->asks->pasts, handle);
    struct toystore_result found = *result;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        past->shown.value = result->versions[0].value;
        past->shown.extra = result->versions[0].extra;
        found.versions = &past->shown;
        found.version_count = 1;
    } else if (result->status == TOYSTORE_NOT_FOUND) { /* the version existed: it is not absent */
        found = (struct toystore_result){.status = TOYSTORE_IO,
                                         .message = "the snapshot has lost this version"};
    }
    key_found(core, past, &found);
}

static void got(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_past *past = pool_get(&core->asks->pasts, handle);
    if (result->status != TOYSTORE_OK || !result->more) {
        key_found(core, past, result);
        return;
    }
    char text[PART_KEY_SIZE_MAX];
    past->shown = result->versions[0];
    struct op_id op = op_from_public(past->shown.op);
    struct op_id name = past_copy_name(&op, slice_public(past->shown.value));
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = key_part(text, KEY_CHUNKS, &op, &name),
                                     .deadline_ms = left_ms(core, past)};
    coord_fetch(core, &fetch, copy_fetched, handle);
}

/* ---- a directory ---- */

static void list(struct core *core, struct ask_past *past);

static void page_end(struct core *core, struct ask_past *past)
{
    size_t kept = 0;
    for (size_t i = 0; i < past->count; i++)
        if (past->entries[i].kind != TOYSTORE_TOMBSTONE)
            past->entries[kept++] = past->entries[i];
    if (past->status == TOYSTORE_OK && kept == 0 && past->more) {
        past->request.after = past->entries[past->count - 1].cookie;
        list(core, past);
        return;
    }
    past_end(core, past,
             &(struct toystore_result){
                 .status = past->status,
                 .message = past->status == TOYSTORE_OK ? "" : "a name could not be looked up",
                 .entries = past->entries,
                 .entry_count = past->status == TOYSTORE_OK ? kept : 0,
                 .more = past->more});
}

static void look_on(struct core *core, struct ask_past *past);

static void looked(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    const struct past_look *look = pool_get(&core->asks->past_looks, handle);
    struct ask_past *past = pool_get(&core->asks->pasts, look->past);
    struct toystore_entry *entry = &past->entries[look->index];
    if (is_mark(result)) {
        ask_past(core, &look->get, looked, handle);
        return;
    }
    pool_delete(&core->asks->past_looks, handle);
    entry->kind = TOYSTORE_TOMBSTONE;
    if (result->status == TOYSTORE_OK) {
        entry->kind = result->versions[0].kind;
        entry->op = result->versions[0].op;
        entry->attributes = result->versions[0].attributes;
    } else if (result->status != TOYSTORE_NOT_FOUND) {
        past->status = result->status;
    }
    past->open--;
    look_on(core, past);
}

/* False: there are too many under way. */
static bool look_at(struct core *core, struct ask_past *past, size_t index)
{
    pool_handle own;
    struct past_look *look = pool_new(&core->asks->past_looks, &own);
    if (look == NULL)
        return false;
    struct slice directory = slice_public(past->request.key);
    struct slice name = slice_public(past->entries[index].name);
    struct buf key = {0};
    buf_append(&key, directory.data, directory.size);
    if (directory.size > 0)
        buf_append(&key, "/", 1);
    buf_append(&key, name.data, name.size);
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key =
                                       slice_to_public(arena_copy(&past->arena, buf_slice(&key))),
                                   .op = past->request.op,
                                   .strict = 1,
                                   .deadline_ms = left_ms(core, past)};
    *look = (struct past_look){past->handle, index, get};
    past->open++;
    coord_get(core, &get, looked, own);
    buf_free(&key);
    return true;
}

static void look_on(struct core *core, struct ask_past *past)
{
    while (past->at < past->count && past->open < PAST_AT_ONCE && past->status == TOYSTORE_OK)
        if (!look_at(core, past, past->at++))
            past->status = TOYSTORE_BUSY;
    if (past->open == 0)
        page_end(core, past);
}

static void listed(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_past *past = pool_get(&core->asks->pasts, handle);
    past->status = result->status;
    past->more = result->more;
    past->count = result->entry_count;
    past->at = 0;
    past->entries = arena_alloc(&past->arena, past->count * sizeof *past->entries + 1);
    for (size_t i = 0; i < past->count; i++) {
        past->entries[i] = result->entries[i];
        past->entries[i].name =
            slice_to_public(arena_copy(&past->arena, slice_public(result->entries[i].name)));
    }
    look_on(core, past);
}

static void list(struct core *core, struct ask_past *past)
{
    past->request.deadline_ms = left_ms(core, past);
    coord_list(core, &past->request, listed, past->handle);
}

/* ---- the door ---- */

void ask_past(struct core *core, const struct toystore_request *request, ask_done_fn *done,
              uint64_t handle)
{
    struct ask_past *past = past_new(core, request, done, handle);
    if (past == NULL)
        return;
    if (request->type == TOYSTORE_LIST_AT)
        list(core, past);
    else
        coord_get(core, &past->request, got, past->handle);
}

void ask_past_init(struct asks *asks)
{
    pool_init(&asks->pasts, sizeof(struct ask_past), COORD_OPS_MAX);
    pool_init(&asks->past_looks, sizeof(struct past_look), COORD_OPS_MAX);
}

void ask_past_free(struct asks *asks)
{
    struct ask_past *past;
    POOL_EACH(past, &asks->pasts)
    arena_free(&past->arena);
    pool_free(&asks->pasts);
    pool_free(&asks->past_looks);
}
