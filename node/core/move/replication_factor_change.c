/* replication_factor_change: changes of the replication factor
 * (protocol/rebalancing.md#changing-the-replication-factor). The layout has the current factor, and
 * `.toystore/config/copies` the requested one, if it was ever set. The node that proposes layouts
 * reads that key every few seconds. The value applies only to the successor of the layout that was
 * newest at the read, so that no proposer returns to an older setting. */
#include "core/ask/ask.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/move_priv.h"
#include "rules/key.h"

#include <stdio.h>

struct copies move_copies_next(const struct core *core, const struct draft *draft)
{
    const struct move *move = core->move;
    const struct layout *now = view_newest(core);
    struct copies next = {now->n, now->w, now->r};
    uint32_t w, r;
    if (move->copies == 0 || move->copies_layout != now->number)
        return next;
    size_t places = layout_places(draft->members, draft->count, move->copies);
    layout_majorities(move->copies, places, &w, &r);
    if (move->copies != now->n)
        return (struct copies){move->copies, w, r};
    next.w = (uint32_t)max_u64(now->w, w); /* members may have joined since */
    return next;
}

/* ---- reading the setting ---- */

static void setting_on_get(struct core *core, uint64_t layout, const struct toystore_result *result)
{
    struct move *move = core->move;
    struct copies_setting setting;
    move->asking = false;
    if (result->status != TOYSTORE_OK || result->version_count == 0 ||
        !copies_setting_decode(slice_public(result->versions[0].value), &setting) ||
        setting.copies > REPLICAS_MAX)
        return;
    move->copies = setting.copies;
    move->copies_layout = (uint32_t)layout;
}

void move_copies_look(struct core *core)
{
    struct move *move = core->move;
    const struct layout *newest = view_newest(core);
    if (move->asking || core->now_us < move->copies_at_us || !newest || !core->ready ||
        view_oldest(core) != newest || !layout_find(newest, core->id) ||
        !protocol_allows(core, PROTOCOL_COPIES) || !move_proposes_first(core))
        return;
    move->copies_at_us =
        core->now_us + COPIES_LOOK_PROBES * core->config.probe_interval_ms * 1000ull;
    move->asking = true;
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(slice_str(KEY_COPIES)), .strict = 1};
    coord_get(core, &get, setting_on_get, newest->number);
}

/* ---- changing the setting ---- */

static bool parse_copies(struct slice word, uint32_t *ret)
{
    *ret = 0;
    for (size_t i = 0; i < word.size && *ret <= REPLICAS_MAX; i++) {
        if (word.data[i] < '0' || word.data[i] > '9')
            return false;
        *ret = *ret * 10 + (uint32_t)(word.data[i] - '0');
    }
    return *ret >= 1 && *ret <= REPLICAS_MAX;
}

enum toystore_status move_copies_judge(const struct core *core, struct slice word,
                                       uint32_t *ret_copies, char *message, size_t message_size)
{
    const struct layout *newest = view_newest(core);
    uint32_t copies;
    message[0] = 0;
    if (!parse_copies(word, &copies)) {
        snprintf(message, message_size, "copies must be between 1 and %d", REPLICAS_MAX);
        return TOYSTORE_INVALID;
    }
    if (!newest) {
        snprintf(message, message_size, "this node is not in a cluster yet");
        return TOYSTORE_UNAVAILABLE;
    }
    if (!protocol_allows(core, PROTOCOL_COPIES)) {
        snprintf(message, message_size,
                 "an older toystore is still in the cluster, or the upgrade is held; see "
                 "toystore upgrade");
        return TOYSTORE_CONFLICT;
    }
    if (!move_witness_allows_copies(core, copies, message, message_size))
        return TOYSTORE_CONFLICT;
    size_t places = layout_places(newest->members, newest->member_count, copies);
    if (places < copies)
        snprintf(message, message_size,
                 "%zu storing members for %u copies: every key has %zu until more join", places,
                 copies, places);
    *ret_copies = copies;
    return TOYSTORE_OK;
}

void move_copies_put(struct core *core, uint32_t copies, ask_done_fn *done, uint64_t handle)
{
    struct buf value = {0};
    copies_setting_encode(&value, &(struct copies_setting){.copies = copies});
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(slice_str(KEY_COPIES)),
                                   .change = TOYSTORE_SET,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&value)),
                                   .durable = true,
                                   .exclusive = true,
                                   .strict = 1};
    ask(core, &put, NULL, done, handle);
    buf_free(&value);
}
