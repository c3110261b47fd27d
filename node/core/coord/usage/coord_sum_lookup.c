/* coord_sum_lookup: counts the entries for which the listing index is not enough, with a get for
 * each: directories that store their own prefix, and names that are being renamed. A mount that
 * died may have left its intent records behind; a malformed one is not counted. */
#include "core/coord/usage/coord_sum.h"
#include "rules/listing.h"
#include "rules/rename_intent.h"

struct sum_lookup {
    pool_handle sum;
    uint32_t attempt, line;
    struct blob *key;
    struct rename_end intent; /* the intent record at the key, in `arena` */
    struct arena arena;
};

const size_t sum_lookup_size = sizeof(struct sum_lookup);

static void lookup_free(struct sum_lookup *lookup)
{
    blob_unref(&lookup->key);
    arena_free(&lookup->arena);
}

void sum_lookups_free(struct coord *coord)
{
    struct sum_lookup *lookup;
    POOL_EACH(lookup, &coord->sum_looks)
    lookup_free(lookup);
    pool_free(&coord->sum_looks);
}

void sum_lookup_add(struct coord_sum *sum, struct slice prefix, struct slice name, uint32_t line)
{
    struct buf key = {0};
    key_join(&key, prefix, name);
    sum->looks =
        sum_array_append(sum->looks, &sum->look_count, &sum->look_capacity, sizeof *sum->looks);
    sum->looks[sum->look_count - 1] =
        (struct sum_place){arena_copy(&sum->arena, buf_slice(&key)), line, false};
    buf_free(&key);
}

/* ---- counting an entry ---- */

static void count_entry(struct coord_sum *sum, const struct sum_lookup *lookup, uint32_t kind,
                        const struct toystore_attributes *attributes, struct slice value)
{
    struct op_id file = op_from_public(attributes->file);
    if (kind == TOYSTORE_DIRECTORY) {
        struct buf prefix = {0};
        key_entries(&prefix, blob_slice(lookup->key), attributes->flags, &file, value);
        sum_directory_add(sum, buf_slice(&prefix), lookup->line, key_name(blob_slice(lookup->key)));
        buf_free(&prefix);
    } else if (kind == TOYSTORE_REFERENCE) {
        sum_record_add(sum, &file, lookup->line, 0);
    } else if (kind != TOYSTORE_TOMBSTONE) {
        sum->lines[lookup->line].files++;
        sum->lines[lookup->line].bytes += stored_blocks(value.size);
    }
}

static void count_intent(struct coord_sum *sum, const struct sum_lookup *lookup,
                         const struct rename_end *source)
{
    const struct standing *entry = rename_intent_entry(&lookup->intent, source);
    count_entry(sum, lookup, entry->kind, &entry->attributes, entry->value);
}

/* ---- gets ---- */

static void lookup_finish(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    struct coord_sum *sum = pool_get(&core->coord->sums, lookup->sum);
    bool is_current = sum != NULL && sum->attempt == lookup->attempt && sum->op.state == SUM_WALK;
    lookup_free(lookup);
    pool_delete(&core->coord->sum_looks, handle);
    if (!is_current)
        return;
    sum->looks_open--;
    if (status == TOYSTORE_OK || status == TOYSTORE_NOT_FOUND)
        sum_walk_continue(core, sum);
    else
        sum_retry(core, sum);
}

/* Returns the count that started the lookup, or NULL if that attempt is over. */
static struct coord_sum *sum_of_lookup(struct core *core, const struct sum_lookup *lookup)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, lookup->sum);
    return sum != NULL && sum->attempt == lookup->attempt && sum->op.state == SUM_WALK ? sum : NULL;
}

static void lookup_on_other_end(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    const struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    struct coord_sum *sum = sum_of_lookup(core, lookup);
    struct rename_end source;
    if (sum && rename_intent_decode(result, NULL, &source))
        count_intent(sum, lookup, &source);
    lookup_finish(core, handle, result->status);
}

static void start_get(struct core *core, struct slice key, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = slice_to_public(key)};
    coord_get(core, &get, done, handle);
}

static void lookup_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct sum_lookup *lookup = pool_get(&core->coord->sum_looks, handle);
    struct coord_sum *sum = sum_of_lookup(core, lookup);
    const struct toystore_version *version =
        result->status == TOYSTORE_OK && result->version_count > 0 ? result->versions : NULL;
    if (sum && version && !version_is_rename_intent(version)) {
        struct toystore_attributes attributes = version->attributes;
        if (attributes.file.sequence == 0)
            attributes.file = version->op;
        count_entry(sum, lookup, version->kind, &attributes, slice_public(version->value));
    } else if (sum && version && rename_intent_decode(result, &lookup->arena, &lookup->intent)) {
        if (lookup->intent.state == MOVING_CLAIM) {
            start_get(core, lookup->intent.other, lookup_on_other_end, handle);
            return;
        }
        count_intent(sum, lookup, NULL);
    }
    lookup_finish(core, handle, result->status);
}

void sum_lookups_continue(struct core *core, struct coord_sum *sum)
{
    while (sum->look_asked < sum->look_count && sum->looks_open < SUM_LOOKUPS_MAX) {
        const struct sum_place *place = &sum->looks[sum->look_asked];
        pool_handle own;
        struct sum_lookup *lookup = pool_new(&core->coord->sum_looks, &own);
        if (lookup == NULL)
            return; /* gets of abandoned attempts still fill the pool: go on with those started */
        *lookup = (struct sum_lookup){.sum = sum->op.handle,
                                      .attempt = sum->attempt,
                                      .line = place->line,
                                      .key = blob_copy(place->prefix)};
        sum->look_asked++;
        sum->looks_open++;
        start_get(core, blob_slice(lookup->key), lookup_on_get, own);
    }
}
