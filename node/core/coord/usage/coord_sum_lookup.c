/* coord_sum_lookup: reads the entries for which the listing index is not enough, with a get for
 * each: directories that store their own prefix, and names that are being renamed. A mount that
 * died may have left its intent records behind; a malformed one is not counted. */
#include "core/coord/usage/coord_sum.h"
#include "rules/rename_intent.h"

struct sum_lookup {
    pool_handle sum;
    struct sum_task *task;    /* valid while the count exists */
    struct rename_end intent; /* the intent record at the key, in `arena` */
    struct arena arena;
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

/* Gives the task its reply, which is `entry`; NULL: there is none. */
static void lookup_finish(struct core *core, uint64_t handle, enum toystore_status status,
                          const struct standing *entry)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    struct coord_sum *sum = pool_get(&core->coord->sums, lookup->sum);
    struct sum_task *task = lookup->task;
    if (sum != NULL && (status == TOYSTORE_OK || status == TOYSTORE_NOT_FOUND)) {
        struct buf prefix = {0};
        task->entry = (struct sum_entry){.kind = TOYSTORE_TOMBSTONE};
        if (entry != NULL)
            task->entry =
                (struct sum_entry){entry->kind, entry->attributes.flags,
                                   op_from_public(entry->attributes.file), entry->value.size};
        if (entry != NULL && entry->kind == TOYSTORE_DIRECTORY)
            key_entries(&prefix, blob_slice(task->text), task->entry.flags, &task->entry.file,
                        entry->value);
        task->reply = buf_take(&prefix);
    }
    arena_free(&lookup->arena);
    pool_delete(&core->coord->sum_looks, handle);
    if (sum != NULL)
        sum_request_end(core, sum, task);
}

static void lookup_on_other_end(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    const struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    struct rename_end source;
    bool is_known = rename_intent_decode(result, NULL, &source);
    lookup_finish(core, handle, result->status,
                  is_known ? rename_intent_entry(&lookup->intent, &source) : NULL);
}

static void start_get(struct core *core, struct slice key, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = slice_to_public(key)};
    coord_get(core, &get, done, handle);
}

static void lookup_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    const struct toystore_version *version =
        result->status == TOYSTORE_OK && result->version_count > 0 ? result->versions : NULL;
    if (version && !version_is_rename_intent(version)) {
        struct standing entry = {.kind = version->kind,
                                 .attributes = version->attributes,
                                 .value = slice_public(version->value)};
        if (entry.attributes.file.sequence == 0)
            entry.attributes.file = version->op;
        lookup_finish(core, handle, result->status, &entry);
    } else if (!version || !rename_intent_decode(result, &lookup->arena, &lookup->intent)) {
        lookup_finish(core, handle, result->status, NULL);
    } else if (lookup->intent.state == MOVING_CLAIM) {
        start_get(core, lookup->intent.other, lookup_on_other_end, handle);
    } else {
        lookup_finish(core, handle, result->status, rename_intent_entry(&lookup->intent, NULL));
    }
}

bool sum_lookup_start(struct core *core, struct coord_sum *sum, struct sum_task *task)
{
    pool_handle own;
    struct sum_lookup *lookup = pool_new(&core->coord->sum_looks, &own);
    if (lookup == NULL)
        return false;
    *lookup = (struct sum_lookup){.sum = sum->op.handle, .task = task};
    start_get(core, blob_slice(task->text), lookup_on_get, own);
    return true;
}
