/* Decodes and resolves the intent records of renames (see rules/rename_intent.h). */
#include "rules/rename_intent.h"

bool version_is_rename_intent(const struct toystore_version *version)
{
    return version->kind == TOYSTORE_DIRECTORY &&
           (version->attributes.flags & TOYSTORE_FLAG_MOVING);
}

static bool saved_entry_decode(struct slice bytes, struct standing *ret)
{
    return standing_decode(bytes, ret) && ret->kind <= TOYSTORE_INTERNAL &&
           !(ret->attributes.flags & TOYSTORE_FLAG_MOVING);
}

bool rename_intent_decode(const struct toystore_result *result, struct arena *arena,
                          struct rename_end *ret)
{
    struct moving moving;
    *ret = (struct rename_end){.state = MOVING_NONE};
    if (result->status != TOYSTORE_OK || result->version_count == 0 ||
        !version_is_rename_intent(&result->versions[0]))
        return true;
    struct slice value = slice_public(result->versions[0].value);
    if (!moving_decode(arena ? arena_copy(arena, value) : value, &moving) ||
        moving.state < MOVING_BEGUN || moving.state > MOVING_CLAIM ||
        !saved_entry_decode(moving.here, &ret->here) ||
        !saved_entry_decode(moving.comes, &ret->comes))
        return false;
    ret->state = (enum moving_state)moving.state;
    ret->op = op_from_public(result->versions[0].op);
    ret->move = moving.move;
    ret->claim = moving.claim;
    ret->other = moving.other;
    return true;
}

enum rename_outcome rename_intent_resolve(const struct rename_end *end,
                                          const struct rename_end *source)
{
    assert(end->state != MOVING_NONE);
    if (end->state != MOVING_CLAIM)
        return end->state == MOVING_DONE ? RENAME_COMMITTED : RENAME_PENDING;
    if (!op_id_equal(&source->move, &end->move))
        return RENAME_VOID;
    if (source->state == MOVING_BEGUN)
        return RENAME_PENDING;
    bool counts = source->state == MOVING_DONE && op_id_equal(&source->claim, &end->op);
    return counts ? RENAME_COMMITTED : RENAME_VOID;
}

const struct standing *rename_intent_entry(const struct rename_end *end,
                                           const struct rename_end *source)
{
    return rename_intent_resolve(end, source) == RENAME_COMMITTED ? &end->comes : &end->here;
}
