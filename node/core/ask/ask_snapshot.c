/* ask_snapshot: gets and listings at a snapshot (PROTOCOL 12). A key's record either contains the
 * old version or refers to a copy, which is then fetched. A listing goes through all recent names
 * of the directory, including deleted ones, and reads each at the snapshot. A rename intent record
 * in a snapshot is never cleaned up, so it is resolved to the entry that it represents (PROTOCOL
 * 11). */
#include "core/ask/ask_priv.h"
#include "rules/rename_intent.h"

#include <stdlib.h>

enum { PARALLEL_LOOKUPS_MAX = 64 }; /* entries of a page that are read concurrently */

struct ask_snapshot {
    pool_handle handle;
    ask_done_fn *done;
    uint64_t done_handle;
    struct toystore_request request; /* a copy, in the arena */
    struct arena arena;
    uint64_t deadline_us;
    uint64_t cut_us;      /* from then on, a page that has a name starts no more lookups */
    uint64_t first_after; /* the cookie that the caller has given */

    struct toystore_version version; /* is being fetched, or is an intent record */
    struct rename_end intent;        /* the decoded intent record, in the arena */
    bool returns_intent;             /* reads the other end of a rename: do not resolve */

    struct toystore_entry *entries; /* of the current page; kind TOMBSTONE: not in the snapshot */
    size_t count, at, pending;
    size_t first_failed;         /* index of a lookup, or `count` */
    enum toystore_status status; /* of the page */
    bool has_name;
    bool more;
    bool complete; /* the snapshot shows transient files */
};

/* The read of one entry of a listing page. */
struct entry_lookup_op {
    pool_handle past;
    size_t index;
    struct toystore_request get; /* its key is in the arena of the page */
};

static void request_finish(struct core *core, struct ask_snapshot *past,
                           const struct toystore_result *result)
{
    past->done(core, past->done_handle, result);
    arena_free(&past->arena);
    pool_delete(&core->asks->pasts, past->handle);
}

static unsigned left_ms(const struct core *core, const struct ask_snapshot *past)
{
    return until_ms(core, past->deadline_us, GET_DEADLINE_MS);
}

/* A replica may still have a transient file's version, for a complete snapshot or because it is the
 * current one, while its chunks are gone. */
static bool is_omitted(const struct ask_snapshot *past,
                       const struct toystore_attributes *attributes)
{
    return !past->complete && file_is_transient(attributes->file.sequence);
}

static struct ask_snapshot *request_new(struct core *core, const struct toystore_request *request,
                                        bool complete, ask_done_fn *done, uint64_t handle)
{
    pool_handle own;
    struct ask_snapshot *past = pool_new(&core->asks->pasts, &own);
    if (past == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return NULL;
    }
    past->handle = own;
    past->complete = complete;
    past->done = done;
    past->done_handle = handle;
    request_copy(&past->arena, request, &past->request);
    unsigned ms = request->deadline_ms ? request->deadline_ms : (unsigned)GET_DEADLINE_MS;
    past->deadline_us = core->now_us + 1000ull * ms;
    past->cut_us = core->now_us + 1000ull * ms / 2;
    past->first_after = request->after;
    return past;
}

/* ---- renames in progress at the snapshot ---- */

static void key_on_get(struct core *core, uint64_t handle, const struct toystore_result *result);

static void fail_unreadable_intent(struct core *core, struct ask_snapshot *past,
                                   enum toystore_status status)
{
    request_finish(core, past,
                   &(struct toystore_result){
                       .status = status, .message = "a rename that was under way cannot be read"});
}

static void finish_with_entry(struct core *core, struct ask_snapshot *past,
                              const struct standing *entry)
{
    struct toystore_result result = {.status = TOYSTORE_NOT_FOUND, .message = ""};
    if (entry->kind != TOYSTORE_TOMBSTONE && !is_omitted(past, &entry->attributes)) {
        past->version.kind = (enum toystore_kind)entry->kind;
        past->version.attributes = entry->attributes;
        past->version.value = slice_to_public(entry->value);
        past->version.extra = slice_to_public(entry->extra);
        result.status = TOYSTORE_OK;
        result.versions = &past->version;
        result.version_count = 1;
    }
    request_finish(core, past, &result);
}

static void intent_on_other_end(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    struct ask_snapshot *past = pool_get(&core->asks->pasts, handle);
    struct rename_end source;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        fail_unreadable_intent(core, past, result->status);
    else if (!rename_intent_decode(result, NULL, &source))
        fail_unreadable_intent(core, past, TOYSTORE_IO);
    else
        finish_with_entry(core, past, rename_intent_entry(&past->intent, &source));
}

static void resolve_intent(struct core *core, struct ask_snapshot *past)
{
    if (past->intent.state != MOVING_CLAIM) {
        finish_with_entry(core, past, rename_intent_entry(&past->intent, NULL));
        return;
    }
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key = slice_to_public(past->intent.other),
                                   .op = past->request.op,
                                   .strict = 1,
                                   .deadline_ms = left_ms(core, past)};
    struct ask_snapshot *other =
        request_new(core, &get, past->complete, intent_on_other_end, past->handle);
    if (other == NULL)
        return;
    other->returns_intent = true;
    coord_get(core, &other->request, key_on_get, other->handle);
}

/* ---- one key ---- */

static void key_finish(struct core *core, struct ask_snapshot *past,
                       const struct toystore_result *result)
{
    if (past->returns_intent || result->status != TOYSTORE_OK || result->version_count == 0 ||
        !version_is_rename_intent(&result->versions[0])) {
        request_finish(core, past, result);
    } else if (rename_intent_decode(result, &past->arena, &past->intent)) {
        past->version = result->versions[0];
        resolve_intent(core, past);
    } else {
        fail_unreadable_intent(core, past, TOYSTORE_IO);
    }
}

static void key_on_copy_fetched(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    struct ask_snapshot *past = pool_get(&core->asks->pasts, handle);
    struct toystore_result found = *result;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        past->version.value = result->versions[0].value;
        past->version.extra = result->versions[0].extra;
        found.versions = &past->version;
        found.version_count = 1;
    } else if (result->status == TOYSTORE_NOT_FOUND) { /* the version existed: it is not absent */
        found = (struct toystore_result){.status = TOYSTORE_IO, .message = SNAPSHOT_GAP};
    }
    key_finish(core, past, &found);
}

static void key_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_snapshot *past = pool_get(&core->asks->pasts, handle);
    if (result->status == TOYSTORE_OK && is_omitted(past, &result->versions[0].attributes)) {
        key_finish(core, past,
                   &(struct toystore_result){.status = TOYSTORE_NOT_FOUND, .message = ""});
        return;
    }
    if (result->status != TOYSTORE_OK || !result->more) {
        key_finish(core, past, result);
        return;
    }
    char text[PART_KEY_SIZE_MAX];
    past->version = result->versions[0];
    struct op_id op = op_from_public(past->version.op);
    struct op_id name = old_version_copy_name(&op, slice_public(past->version.value));
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = key_part(text, KEY_CHUNKS, &op, &name),
                                     .deadline_ms = left_ms(core, past)};
    coord_fetch(core, &fetch, key_on_copy_fetched, handle);
}

/* ---- a directory ---- */

static void list_page(struct core *core, struct ask_snapshot *past);

/* A directory may have any number of names that the snapshot lacks. If they use up the time of a
 * request, it does not fail: its page is one nameless tombstone, from whose cookie the caller
 * continues. */
static void page_finish(struct core *core, struct ask_snapshot *past)
{
    size_t kept = 0, read = min_size(past->at, past->first_failed);
    if (read > 0)
        past->request.after = past->entries[read - 1].cookie;
    for (size_t i = 0; i < read; i++)
        if (past->entries[i].kind != TOYSTORE_TOMBSTONE)
            past->entries[kept++] = past->entries[i];
    past->more = past->more || read < past->count;
    bool needs_name = past->status == TOYSTORE_OK && kept == 0 && past->more;
    if (needs_name && core->now_us < past->deadline_us) {
        list_page(core, past);
        return;
    }
    bool has_timed_out = past->status == TOYSTORE_UNAVAILABLE && core->now_us >= past->cut_us;
    if (needs_name || (has_timed_out && past->request.after != past->first_after)) {
        past->status = TOYSTORE_OK;
        past->more = true;
        if (kept == 0)
            past->entries[kept++] = (struct toystore_entry){.name = slice_to_public(slice_str("")),
                                                            .kind = TOYSTORE_TOMBSTONE,
                                                            .cookie = past->request.after};
    }
    request_finish(core, past,
                   &(struct toystore_result){.status = past->status,
                                             .message = past->status == TOYSTORE_OK
                                                            ? ""
                                                            : "a name could not be looked up",
                                             .entries = past->entries,
                                             .entry_count = past->status == TOYSTORE_OK ? kept : 0,
                                             .more = past->more});
}

static void start_lookups(struct core *core, struct ask_snapshot *past);

/* An entry that cannot be read must not hide its neighbours. It is listed with a kind whose
 * attributes no listing has, so that every caller looks the name up and gets the error for it
 * alone. */
static void list_unreadable(struct toystore_entry *entry, enum toystore_kind present)
{
    entry->kind = present == TOYSTORE_DIRECTORY ? TOYSTORE_DIRECTORY : TOYSTORE_REFERENCE;
    entry->attributes = (struct toystore_attributes){0};
    entry->op.sequence = max_u64(entry->op.sequence, 1); /* readers make an inode number of it */
}

static void entry_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    const struct entry_lookup_op *lookup = pool_get(&core->asks->past_looks, handle);
    struct ask_snapshot *past = pool_get(&core->asks->pasts, lookup->past);
    struct toystore_entry *entry = &past->entries[lookup->index];
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        version_is_rename_intent(&result->versions[0])) {
        ask_snapshot(core, &lookup->get, past->complete, entry_on_get, handle);
        return;
    }
    size_t index = lookup->index;
    pool_delete(&core->asks->past_looks, handle);
    enum toystore_kind present = entry->kind;
    entry->kind = TOYSTORE_TOMBSTONE;
    if (result->status == TOYSTORE_IO) {
        list_unreadable(entry, present);
    } else if (result->status == TOYSTORE_OK &&
               !is_omitted(past, &result->versions[0].attributes)) {
        entry->kind = result->versions[0].kind;
        entry->op = result->versions[0].op;
        entry->attributes = result->versions[0].attributes;
    } else if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        past->status = result->status;
        past->first_failed = min_size(past->first_failed, index);
    }
    past->has_name = past->has_name || entry->kind != TOYSTORE_TOMBSTONE;
    past->pending--;
    start_lookups(core, past);
}

/* Starts reading entry `index` of the listing page at the snapshot. Returns false if too many such
 * reads are in progress. */
static bool entry_lookup(struct core *core, struct ask_snapshot *past, size_t index)
{
    pool_handle own;
    struct entry_lookup_op *lookup = pool_new(&core->asks->past_looks, &own);
    if (lookup == NULL)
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
    *lookup = (struct entry_lookup_op){past->handle, index, get};
    past->pending++;
    coord_get(core, &get, entry_on_get, own);
    buf_free(&key);
    return true;
}

static void start_lookups(struct core *core, struct ask_snapshot *past)
{
    while (past->at < past->count && past->pending < PARALLEL_LOOKUPS_MAX &&
           past->status == TOYSTORE_OK && (core->now_us < past->cut_us || !past->has_name))
        if (entry_lookup(core, past, past->at))
            past->at++;
        else
            past->status = TOYSTORE_BUSY;
    if (past->pending == 0)
        page_finish(core, past);
}

static void page_on_listed(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_snapshot *past = pool_get(&core->asks->pasts, handle);
    past->status = result->status;
    past->more = result->more;
    past->count = past->first_failed = result->entry_count;
    past->at = past->count == 1 && result->entries[0].name.size == 0; /* only says where to go on */
    past->entries = arena_alloc(&past->arena, (past->count + 1) * sizeof *past->entries);
    for (size_t i = 0; i < past->count; i++) {
        past->entries[i] = result->entries[i];
        past->entries[i].name =
            slice_to_public(arena_copy(&past->arena, slice_public(result->entries[i].name)));
    }
    start_lookups(core, past);
}

static void list_page(struct core *core, struct ask_snapshot *past)
{
    past->request.deadline_ms = left_ms(core, past);
    coord_list(core, &past->request, page_on_listed, past->handle);
}

/* ---- entry point ---- */

void ask_snapshot(struct core *core, const struct toystore_request *request, bool complete,
                  ask_done_fn *done, uint64_t handle)
{
    struct ask_snapshot *past = request_new(core, request, complete, done, handle);
    if (past == NULL)
        return;
    if (request->type == TOYSTORE_LIST_AT)
        list_page(core, past);
    else
        coord_get(core, &past->request, key_on_get, past->handle);
}

void ask_snapshot_init(struct asks *asks)
{
    pool_init(&asks->pasts, sizeof(struct ask_snapshot), COORD_OPS_MAX);
    pool_init(&asks->past_looks, sizeof(struct entry_lookup_op), COORD_OPS_MAX);
}

void ask_snapshot_free(struct asks *asks)
{
    struct ask_snapshot *past;
    POOL_EACH(past, &asks->pasts)
    arena_free(&past->arena);
    pool_free(&asks->pasts);
    pool_free(&asks->past_looks);
}
