/* snapshot_get_list: gets and listings at a snapshot (protocol/snapshots.md#reading). A key's
 * record either contains the old version or refers to a copy, which is then fetched. A listing goes
 * through all recent names of the directory, including deleted ones, and reads each at the
 * snapshot. A rename intent record in a snapshot is never cleaned up, so it is resolved to the
 * entry that it represents (protocol/directory-rename.md#recovery). */
#include "core/ask/ask_priv.h"
#include "rules/rename_intent.h"

#include <stdlib.h>

enum { PARALLEL_LOOKUPS_MAX = 64 }; /* entries of a page that are read concurrently */

struct ask_snapshot {
    pool_handle handle;
    ask_done_fn *done;
    uint64_t done_handle;
    struct toystore_request request; /* copy of the caller's get or list request, in the arena */
    struct arena arena;
    uint64_t deadline_us;
    uint64_t cut_us; /* from this time, a listing page that has a name starts no more lookups */
    uint64_t first_after; /* listing cookie at which the caller asked to start */

    /* Old version whose value is being fetched, or a rename intent record. */
    struct toystore_version version;
    struct rename_end intent; /* the decoded rename intent record, in the arena */
    bool returns_intent; /* true to return an intent record unresolved (a rename's other end) */

    /* Current page of the listing; kind TOMBSTONE: not in the snapshot. */
    struct toystore_entry *entries;
    size_t count, at, pending;
    size_t first_failed; /* index of the first entry whose lookup failed; `count` if none did */
    enum toystore_status status; /* outcome of the current listing page */
    bool has_name;
    bool more;
    bool complete; /* true if the snapshot also shows transient files */
};

/* The read of one entry of a listing page. */
struct entry_lookup_op {
    pool_handle reader;
    size_t index;
    struct toystore_request get; /* get of one listed name; its key is in the listing's arena */
};

static void request_finish(struct core *core, struct ask_snapshot *reader,
                           const struct toystore_result *result)
{
    reader->done(core, reader->done_handle, result);
    arena_free(&reader->arena);
    pool_delete(&core->asks->pasts, reader->handle);
}

static unsigned left_ms(const struct core *core, const struct ask_snapshot *reader)
{
    return until_ms(core, reader->deadline_us, GET_DEADLINE_MS);
}

/* A replica may still have a transient file's version, for a complete snapshot or because it is the
 * current one, while its chunks are gone. */
static bool is_omitted(const struct ask_snapshot *reader,
                       const struct toystore_attributes *attributes)
{
    return !reader->complete && file_is_transient(attributes->file.sequence);
}

static struct ask_snapshot *request_new(struct core *core, const struct toystore_request *request,
                                        bool complete, ask_done_fn *done, uint64_t handle)
{
    pool_handle own;
    struct ask_snapshot *reader = pool_new(&core->asks->pasts, &own);
    if (reader == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return NULL;
    }
    reader->handle = own;
    reader->complete = complete;
    reader->done = done;
    reader->done_handle = handle;
    request_copy(&reader->arena, request, &reader->request);
    unsigned ms = request->deadline_ms ? request->deadline_ms : (unsigned)GET_DEADLINE_MS;
    reader->deadline_us = core->now_us + 1000ull * ms;
    reader->cut_us = core->now_us + 1000ull * ms / 2;
    reader->first_after = request->after;
    return reader;
}

/* ---- renames in progress at the snapshot ---- */

static void key_on_get(struct core *core, uint64_t handle, const struct toystore_result *result);

static void fail_unreadable_intent(struct core *core, struct ask_snapshot *reader,
                                   enum toystore_status status)
{
    request_finish(core, reader,
                   &(struct toystore_result){
                       .status = status, .message = "a rename that was under way cannot be read"});
}

static void finish_with_entry(struct core *core, struct ask_snapshot *reader,
                              const struct standing *entry)
{
    struct toystore_result result = {.status = TOYSTORE_NOT_FOUND, .message = ""};
    if (entry->kind != TOYSTORE_TOMBSTONE && !is_omitted(reader, &entry->attributes)) {
        reader->version.kind = (enum toystore_kind)entry->kind;
        reader->version.attributes = entry->attributes;
        reader->version.value = slice_to_public(entry->value);
        reader->version.extra = slice_to_public(entry->extra);
        result.status = TOYSTORE_OK;
        result.versions = &reader->version;
        result.version_count = 1;
    }
    request_finish(core, reader, &result);
}

static void intent_on_other_end(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    struct ask_snapshot *reader = pool_get(&core->asks->pasts, handle);
    struct rename_end source;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        fail_unreadable_intent(core, reader, result->status);
    else if (!rename_intent_decode(result, NULL, &source))
        fail_unreadable_intent(core, reader, TOYSTORE_IO);
    else
        finish_with_entry(core, reader, rename_intent_entry(&reader->intent, &source));
}

static void resolve_intent(struct core *core, struct ask_snapshot *reader)
{
    if (reader->intent.state != MOVING_CLAIM) {
        finish_with_entry(core, reader, rename_intent_entry(&reader->intent, NULL));
        return;
    }
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key = slice_to_public(reader->intent.other),
                                   .op = reader->request.op,
                                   .strict = 1,
                                   .deadline_ms = left_ms(core, reader)};
    struct ask_snapshot *other =
        request_new(core, &get, reader->complete, intent_on_other_end, reader->handle);
    if (other == NULL)
        return;
    other->returns_intent = true;
    coord_get(core, &other->request, key_on_get, other->handle);
}

/* ---- one key ---- */

static void key_finish(struct core *core, struct ask_snapshot *reader,
                       const struct toystore_result *result)
{
    if (reader->returns_intent || result->status != TOYSTORE_OK || result->version_count == 0 ||
        !version_is_rename_intent(&result->versions[0])) {
        request_finish(core, reader, result);
    } else if (rename_intent_decode(result, &reader->arena, &reader->intent)) {
        reader->version = result->versions[0];
        resolve_intent(core, reader);
    } else {
        fail_unreadable_intent(core, reader, TOYSTORE_IO);
    }
}

static void key_on_copy_fetched(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    struct ask_snapshot *reader = pool_get(&core->asks->pasts, handle);
    struct toystore_result found = *result;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        reader->version.value = result->versions[0].value;
        reader->version.extra = result->versions[0].extra;
        found.versions = &reader->version;
        found.version_count = 1;
    } else if (result->status == TOYSTORE_NOT_FOUND) { /* the version existed: it is not absent */
        found = (struct toystore_result){.status = TOYSTORE_IO, .message = SNAPSHOT_GAP};
    }
    key_finish(core, reader, &found);
}

static void key_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_snapshot *reader = pool_get(&core->asks->pasts, handle);
    if (result->status == TOYSTORE_OK && is_omitted(reader, &result->versions[0].attributes)) {
        key_finish(core, reader,
                   &(struct toystore_result){.status = TOYSTORE_NOT_FOUND, .message = ""});
        return;
    }
    if (result->status != TOYSTORE_OK || !result->more) {
        key_finish(core, reader, result);
        return;
    }
    char text[PART_KEY_SIZE_MAX];
    reader->version = result->versions[0];
    struct op_id op = op_from_public(reader->version.op);
    struct op_id name = old_version_copy_name(&op, slice_public(reader->version.value));
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = key_part(text, KEY_CHUNKS, &op, &name),
                                     .deadline_ms = left_ms(core, reader)};
    coord_fetch(core, &fetch, key_on_copy_fetched, handle);
}

/* ---- a directory ---- */

static void list_page(struct core *core, struct ask_snapshot *reader);

/* A directory may have any number of names that the snapshot lacks. If they use up the time of a
 * request, it does not fail: its page is one nameless tombstone, from whose cookie the caller
 * continues. */
static void page_finish(struct core *core, struct ask_snapshot *reader)
{
    size_t kept = 0, read = min_size(reader->at, reader->first_failed);
    if (read > 0)
        reader->request.after = reader->entries[read - 1].cookie;
    for (size_t i = 0; i < read; i++)
        if (reader->entries[i].kind != TOYSTORE_TOMBSTONE)
            reader->entries[kept++] = reader->entries[i];
    reader->more = reader->more || read < reader->count;
    bool needs_name = reader->status == TOYSTORE_OK && kept == 0 && reader->more;
    if (needs_name && core->now_us < reader->deadline_us) {
        list_page(core, reader);
        return;
    }
    bool has_timed_out = reader->status == TOYSTORE_UNAVAILABLE && core->now_us >= reader->cut_us;
    if (needs_name || (has_timed_out && reader->request.after != reader->first_after)) {
        reader->status = TOYSTORE_OK;
        reader->more = true;
        if (kept == 0)
            reader->entries[kept++] =
                (struct toystore_entry){.name = slice_to_public(slice_str("")),
                                        .kind = TOYSTORE_TOMBSTONE,
                                        .cookie = reader->request.after};
    }
    request_finish(
        core, reader,
        &(struct toystore_result){
            .status = reader->status,
            .message = reader->status == TOYSTORE_OK ? "" : "a name could not be looked up",
            .entries = reader->entries,
            .entry_count = reader->status == TOYSTORE_OK ? kept : 0,
            .more = reader->more});
}

static void start_lookups(struct core *core, struct ask_snapshot *reader);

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
    struct ask_snapshot *reader = pool_get(&core->asks->pasts, lookup->reader);
    struct toystore_entry *entry = &reader->entries[lookup->index];
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        version_is_rename_intent(&result->versions[0])) {
        ask_snapshot(core, &lookup->get, reader->complete, entry_on_get, handle);
        return;
    }
    size_t index = lookup->index;
    pool_delete(&core->asks->past_looks, handle);
    enum toystore_kind present = entry->kind;
    entry->kind = TOYSTORE_TOMBSTONE;
    if (result->status == TOYSTORE_IO) {
        list_unreadable(entry, present);
    } else if (result->status == TOYSTORE_OK &&
               !is_omitted(reader, &result->versions[0].attributes)) {
        entry->kind = result->versions[0].kind;
        entry->op = result->versions[0].op;
        entry->attributes = result->versions[0].attributes;
    } else if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        reader->status = result->status;
        reader->first_failed = min_size(reader->first_failed, index);
    }
    reader->has_name = reader->has_name || entry->kind != TOYSTORE_TOMBSTONE;
    reader->pending--;
    start_lookups(core, reader);
}

/* Starts reading entry `index` of the listing page at the snapshot. Returns false if too many such
 * reads are in progress. */
static bool entry_lookup(struct core *core, struct ask_snapshot *reader, size_t index)
{
    pool_handle own;
    struct entry_lookup_op *lookup = pool_new(&core->asks->past_looks, &own);
    if (lookup == NULL)
        return false;
    struct slice directory = slice_public(reader->request.key);
    struct slice name = slice_public(reader->entries[index].name);
    struct buf key = {0};
    buf_append(&key, directory.data, directory.size);
    if (directory.size > 0)
        buf_append(&key, "/", 1);
    buf_append(&key, name.data, name.size);
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key =
                                       slice_to_public(arena_copy(&reader->arena, buf_slice(&key))),
                                   .op = reader->request.op,
                                   .strict = 1,
                                   .deadline_ms = left_ms(core, reader)};
    *lookup = (struct entry_lookup_op){reader->handle, index, get};
    reader->pending++;
    coord_get(core, &get, entry_on_get, own);
    buf_free(&key);
    return true;
}

static void start_lookups(struct core *core, struct ask_snapshot *reader)
{
    while (reader->at < reader->count && reader->pending < PARALLEL_LOOKUPS_MAX &&
           reader->status == TOYSTORE_OK && (core->now_us < reader->cut_us || !reader->has_name))
        if (entry_lookup(core, reader, reader->at))
            reader->at++;
        else
            reader->status = TOYSTORE_BUSY;
    if (reader->pending == 0)
        page_finish(core, reader);
}

static void page_on_listed(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_snapshot *reader = pool_get(&core->asks->pasts, handle);
    reader->status = result->status;
    reader->more = result->more;
    reader->count = reader->first_failed = result->entry_count;
    reader->at =
        reader->count == 1 && result->entries[0].name.size == 0; /* only says where to go on */
    reader->entries = arena_alloc(&reader->arena, (reader->count + 1) * sizeof *reader->entries);
    for (size_t i = 0; i < reader->count; i++) {
        reader->entries[i] = result->entries[i];
        reader->entries[i].name =
            slice_to_public(arena_copy(&reader->arena, slice_public(result->entries[i].name)));
    }
    start_lookups(core, reader);
}

static void list_page(struct core *core, struct ask_snapshot *reader)
{
    reader->request.deadline_ms = left_ms(core, reader);
    coord_list(core, &reader->request, page_on_listed, reader->handle);
}

/* ---- entry point ---- */

void ask_snapshot(struct core *core, const struct toystore_request *request, bool complete,
                  ask_done_fn *done, uint64_t handle)
{
    struct ask_snapshot *reader = request_new(core, request, complete, done, handle);
    if (reader == NULL)
        return;
    if (request->type == TOYSTORE_LIST_AT)
        list_page(core, reader);
    else
        coord_get(core, &reader->request, key_on_get, reader->handle);
}

void ask_snapshot_init(struct asks *asks)
{
    pool_init(&asks->pasts, sizeof(struct ask_snapshot), COORD_OPS_MAX);
    pool_init(&asks->past_looks, sizeof(struct entry_lookup_op), COORD_OPS_MAX);
}

void ask_snapshot_free(struct asks *asks)
{
    struct ask_snapshot *reader;
    POOL_EACH(reader, &asks->pasts)
    arena_free(&reader->arena);
    pool_free(&asks->pasts);
    pool_free(&asks->past_looks);
}
