/* coord_get_sloppy: a get where no quorum of owners answers and the caller is not strict
 * (protocol/get.md#sloppy-get): the visible part of what r storing members show, owners and
 * fallbacks, and marked so. "Not found" only when an owner is among them.
 *
 * Enters from: coord_get.c. Leaves to: GET at the fallbacks. */
#include "core/coord/coord_own.h"

static void conclude(struct core *core, struct coord_get *get)
{
    const struct tally *tally = &get->call.tally;
    const struct electorate *electorate = &tally->electorate;
    unsigned wanted = electorate->layouts[electorate->layout_count - 1].r;
    unsigned shown = (unsigned)__builtin_popcount(tally->shown | get->call.good);
    if (shown >= wanted && (tally->shown != 0 || !record_absent(&tally->base)))
        get_answer(core, get, true);
    else if (quorum_pending(&get->call) == 0)
        get_move(core, get, GET_PAUSE);
}

static void on_fallback(struct core *core, uint64_t handle, uint64_t index,
                        const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_get *get = quorum_on_reply(core, &core->coord->gets, handle, index, answer, &reply);
    if (!get)
        return;
    struct tally *tally = &get->call.tally;
    struct record record = {0};
    if (reply.status == TOYSTORE_OK) {
        struct slice bytes = arena_copy(&tally->arena, reply.record);
        if (bytes.size == 0 ||
            record_take(&tally->arena, bytes, view_collected(core, get->call.key), &record) == 0) {
            record.has_register = false; /* a register counts only from an owner */
            record_merge(&tally->arena, &tally->base, &record, &tally->base);
        } else {
            quorum_unreadable(&get->call, index);
        }
    } else if (reply.status == TOYSTORE_STALE) {
        /* No owner may be there to tell it: the next pass knows. */
        view_adopt(core, get->call.partition, &reply.view, answer->from, REPLICA_TIMEOUT_MS, NULL,
                   0);
    }
    conclude(core, get);
}

void get_sloppy(struct core *core, struct operation *operation)
{
    struct coord_get *get = get_of(operation);
    struct tally *tally = &get->call.tally;
    timer_cancel(core, &get->call.timer);
    tally_merge(tally);
    own_merge(core, get->call.key, &tally->arena, &tally->base);
    get_question(get, on_fallback);
    quorum_send(core, &get->call, quorum_fallbacks(core, &get->call));
    conclude(core, get);
}
