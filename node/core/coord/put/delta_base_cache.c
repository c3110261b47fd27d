/* delta_base_cache: see delta_base_cache.h. Each key has one slot, chosen by its hash. */
#include "core/coord/put/delta_base_cache.h"

#include "core/rpc/rpc_delta.h"

#include <stdlib.h>

enum { SENT_VALUES_MAX = 64 }; /* at most 4 MiB */

struct sent_value {
    uint64_t key_hash;
    struct op_id op;
    struct blob *value; /* the cached value; NULL: the slot is empty */
};

void coord_sent_values_init(struct coord *coord)
{
    coord->sent_values = base_alloc(SENT_VALUES_MAX * sizeof *coord->sent_values);
}

void coord_sent_values_free_all(struct coord *coord)
{
    for (size_t i = 0; i < SENT_VALUES_MAX; i++)
        blob_unref(&coord->sent_values[i].value);
    free(coord->sent_values);
}

static const struct sent_value *find(const struct core *core, struct slice key)
{
    uint64_t hash = hash64(key);
    const struct sent_value *sent = &core->coord->sent_values[hash % SENT_VALUES_MAX];
    return sent->value != NULL && sent->key_hash == hash ? sent : NULL;
}

static bool replaces_one_version(const struct core *core, const struct toystore_request *put)
{
    return put->condition == TOYSTORE_IF_MATCH && put->match_count == 1 &&
           rpc_delta_fits(core, put->value.size);
}

void sent_values_note(struct core *core, const struct toystore_request *put, struct op_id op)
{
    if (!replaces_one_version(core, put))
        return;
    uint64_t hash = hash64(slice_public(put->key));
    struct sent_value *sent = &core->coord->sent_values[hash % SENT_VALUES_MAX];
    blob_unref(&sent->value);
    *sent = (struct sent_value){hash, op, blob_copy(slice_public(put->value))};
}

struct blob *sent_values_forward_delta(const struct core *core, const struct toystore_request *put,
                                       const struct blob *params)
{
    if (!replaces_one_version(core, put))
        return NULL;
    struct slice key = slice_public(put->key);
    struct op_id replaced = op_from_public(put->match[0]);
    const struct sent_value *sent = find(core, key);
    if (sent == NULL || !op_id_equal(&sent->op, &replaced))
        return NULL;
    return rpc_delta_pack(core, METHOD_FORWARD, params,
                          &(struct delta_base){key, blob_slice(sent->value), true});
}

/* Returns the mask of the members of `call` that are also replicas of `key`. */
static uint32_t also_replicas_of(const struct core *core, const struct quorum_call *call,
                                 struct slice key)
{
    struct electorate others;
    uint32_t mask = 0;
    view_electorate_key(core, key, 0, 0, &others);
    for (unsigned i = 0; i < call->tally.electorate.member_count; i++)
        if (electorate_index(&others, call->tally.electorate.members[i]) >= 0)
            mask |= 1U << i;
    return mask;
}

void sent_values_use_for_chunk(const struct core *core, struct quorum_call *call)
{
    char text[PART_KEY_SIZE_MAX];
    if (!rpc_delta_fits(core, call->params->size) || !key_is_chunk(call->key))
        return;
    struct op_id file = key_file(call->key);
    struct slice key = slice_public(key_part(text, KEY_FILES, &file, NULL));
    const struct sent_value *sent = find(core, key);
    uint32_t members = sent != NULL ? also_replicas_of(core, call, key) : 0;
    if (members == 0)
        return;
    struct delta_base base = {key, blob_slice(sent->value), true};
    quorum_use_delta(call, rpc_delta_pack(core, METHOD_TRANSFER, call->params, &base), members);
}
