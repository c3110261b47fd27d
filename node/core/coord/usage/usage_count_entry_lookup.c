/* usage_count_entry_lookup: reads the entries for which the listing index is not enough, with a get
 * for each: directories that store their own prefix, and names that are being renamed. A mount that
 * died may have left its intent records behind; a malformed one is not counted. This file also
 * finds where a directory has moved to (directory_usage_renames.c). */
#include "core/coord/usage/usage_count_coordinator.h"
#include "rules/rename_intent.h"

struct sum_lookup {
    pool_handle sum;
    struct sum_task *task;    /* task that this lookup serves; valid while the usage count exists */
    struct rename_end intent; /* rename intent record found at the key, in `arena` */
    struct arena arena;
    bool has_reread;   /* true if the key of a void rename claim has been read a second time */
    struct op_id file; /* id of the directory that a TASK_LOCATE searches for */
    struct toystore_op location_op; /* version of that directory's location record, as read */
    struct slice key;               /* key that is being read, in `arena` */
};

void sum_lookups_init(struct coord *coord)
{
    pool_init(&coord->sum_looks, sizeof(struct sum_lookup), (size_t)SUMS_MAX * CENSUS_LOOKUPS);
}

void sum_lookups_free(struct coord *coord)
{
    struct sum_lookup *lookup;
    POOL_EACH(lookup, &coord->sum_looks)
    arena_free(&lookup->arena);
    pool_free(&coord->sum_looks);
}

static void start_get(struct core *core, struct slice key, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = slice_to_public(key)};
    coord_get(core, &get, done, handle);
}

/* Returns the prefix of a directory's entries. */
static struct blob *prefix_of(struct slice key, const struct standing *entry)
{
    struct op_id file = op_from_public(entry->attributes.file);
    struct buf prefix = {0};
    if (entry->kind == TOYSTORE_DIRECTORY)
        key_entries(&prefix, key, entry->attributes.flags, &file, entry->value);
    return buf_take(&prefix);
}

/* Notes that the directory `entry`, which was read at lookup->key, is at `key` now. */
static void note_arrival(struct core *core, const struct sum_lookup *lookup, struct slice key,
                         const struct standing *entry)
{
    if (pool_get(&core->coord->sums, lookup->sum) == NULL || entry->kind != TOYSTORE_DIRECTORY ||
        key.size == 0 || key.size > TOYSTORE_KEY_SIZE_MAX)
        return;
    struct sum_arrival head = {entry->attributes.flags, (uint32_t)key.size};
    struct blob *prefix = prefix_of(lookup->key, entry);
    struct buf arrival = {0};
    buf_append(&arrival, &head, sizeof head);
    buf_append(&arrival, key.data, key.size);
    buf_append(&arrival, prefix->data, prefix->size);
    blob_unref(&lookup->task->arrival);
    lookup->task->arrival = buf_take(&arrival);
    blob_unref(&prefix);
}

/* Gives the task its reply, which is `entry`; NULL: there is none. */
static void lookup_finish(struct core *core, uint64_t handle, enum toystore_status status,
                          const struct standing *entry)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    struct coord_sum *sum = pool_get(&core->coord->sums, lookup->sum);
    struct sum_task *task = lookup->task;
    if (sum != NULL && (status == TOYSTORE_OK || status == TOYSTORE_NOT_FOUND)) {
        task->entry = (struct sum_entry){.kind = TOYSTORE_TOMBSTONE};
        if (entry != NULL)
            task->entry =
                (struct sum_entry){entry->kind, entry->attributes.flags,
                                   op_from_public(entry->attributes.file), entry->value.size};
        task->reply = entry != NULL ? prefix_of(lookup->key, entry) : blob_new(0);
    }
    arena_free(&lookup->arena);
    pool_delete(&core->coord->sum_looks, handle);
    if (sum != NULL)
        sum_request_end(core, sum, task);
}

static const struct toystore_version *first_version(const struct toystore_result *result)
{
    return result->status == TOYSTORE_OK && result->version_count > 0 ? result->versions : NULL;
}

static struct standing entry_of(const struct toystore_version *version)
{
    struct standing entry = {.kind = version->kind,
                             .attributes = version->attributes,
                             .value = slice_public(version->value)};
    if (entry.attributes.file.sequence == 0)
        entry.attributes.file = version->op;
    return entry;
}

/* ---- TASK_LOOKUP ---- */

/* A committed rename may not have written its location record yet, or never will. */
static void finish_with_intent(struct core *core, uint64_t handle, enum toystore_status status,
                               const struct rename_end *source)
{
    const struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    if (rename_intent_resolve(&lookup->intent, source) == RENAME_COMMITTED)
        note_arrival(core, lookup, lookup->intent.other, &lookup->intent.here);
    lookup_finish(core, handle, status, rename_intent_entry(&lookup->intent, source));
}

static void lookup_on_get(struct core *core, uint64_t handle, const struct toystore_result *result);

/* A claim also looks void if its rename has ended between the two gets. */
static void lookup_on_other_end(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    struct rename_end source;
    if (!rename_intent_decode(result, NULL, &source)) {
        lookup_finish(core, handle, result->status, NULL);
    } else if (rename_intent_resolve(&lookup->intent, &source) == RENAME_VOID &&
               !lookup->has_reread) {
        lookup->has_reread = true;
        start_get(core, lookup->key, lookup_on_get, handle);
    } else {
        finish_with_intent(core, handle, result->status, &source);
    }
}

static void lookup_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    const struct toystore_version *version = first_version(result);
    if (version && !version_is_rename_intent(version)) {
        struct standing entry = entry_of(version);
        lookup_finish(core, handle, result->status, &entry);
    } else if (!version || !rename_intent_decode(result, &lookup->arena, &lookup->intent)) {
        lookup_finish(core, handle, result->status, NULL);
    } else if (lookup->intent.state == MOVING_CLAIM) {
        start_get(core, lookup->intent.other, lookup_on_other_end, handle);
    } else {
        finish_with_intent(core, handle, result->status, NULL);
    }
}

/* ---- TASK_LOCATE ---- */

/* A corrupt record, which may be outside the tree, does not fail the count. */
static void locate_finish(struct core *core, uint64_t handle, enum toystore_status status)
{
    lookup_finish(core, handle, status == TOYSTORE_IO ? TOYSTORE_OK : status, NULL);
}

static void get_location(struct core *core, uint64_t handle, ask_done_fn *done)
{
    const struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    char text[PART_KEY_SIZE_MAX];
    start_get(core, slice_public(key_part(text, KEY_DIRS, &lookup->file, NULL)), done, handle);
}

/* The directory was not at its location. If that is unchanged, it was removed. Otherwise it may
 * move faster than its entry can be read, and is taken to have the usual prefix. */
static void locate_on_second_location(struct core *core, uint64_t handle,
                                      const struct toystore_result *result)
{
    const struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    const struct toystore_version *version = first_version(result);
    struct standing usual = {
        .kind = TOYSTORE_DIRECTORY,
        .attributes = {.flags = TOYSTORE_FLAG_APART, .file = op_to_public(lookup->file)}};
    struct op_id first = op_from_public(lookup->location_op);
    struct op_id second = version != NULL ? op_from_public(version->op) : first;
    if (version != NULL && !op_id_equal(&first, &second))
        note_arrival(core, lookup, slice_public(version->value), &usual);
    locate_finish(core, handle, result->status);
}

static bool is_sought(const struct sum_lookup *lookup, const struct standing *entry)
{
    struct op_id file = op_from_public(entry->attributes.file);
    return entry->kind == TOYSTORE_DIRECTORY && op_id_equal(&file, &lookup->file);
}

static void locate_on_entry(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    const struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    const struct toystore_version *version = first_version(result);
    struct standing entry = {.kind = TOYSTORE_TOMBSTONE};
    struct slice key = lookup->key;
    struct rename_end intent;
    if (version != NULL && !version_is_rename_intent(version)) {
        entry = entry_of(version);
    } else if (version != NULL && rename_intent_decode(result, NULL, &intent)) {
        bool was_here = is_sought(lookup, &intent.here);
        entry = was_here ? intent.here : intent.comes;
        key = was_here && intent.state == MOVING_DONE ? intent.other : key;
    }
    if (is_sought(lookup, &entry))
        note_arrival(core, lookup, key, &entry);
    if (is_sought(lookup, &entry) || (version == NULL && result->status != TOYSTORE_NOT_FOUND))
        locate_finish(core, handle, result->status);
    else
        get_location(core, handle, locate_on_second_location);
}

static void locate_on_location(struct core *core, uint64_t handle,
                               const struct toystore_result *result)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    const struct toystore_version *version = first_version(result);
    if (version == NULL || version->value.size == 0 ||
        version->value.size > TOYSTORE_KEY_SIZE_MAX) {
        locate_finish(core, handle, result->status);
        return;
    }
    lookup->location_op = version->op;
    lookup->key = arena_copy(&lookup->arena, slice_public(version->value));
    start_get(core, lookup->key, locate_on_entry, handle);
}

bool sum_lookup_start(struct core *core, struct coord_sum *sum, struct sum_task *task)
{
    pool_handle own;
    struct sum_lookup *lookup = pool_new(&core->coord->sum_looks, &own);
    if (lookup == NULL)
        return false;
    *lookup = (struct sum_lookup){.sum = sum->op.handle, .task = task};
    if (task->kind == TASK_LOCATE) {
        lookup->file = op_of_text(blob_slice(task->text));
        get_location(core, own, locate_on_location);
    } else {
        lookup->key = arena_copy(&lookup->arena, blob_slice(task->text));
        start_get(core, lookup->key, lookup_on_get, own);
    }
    return true;
}
