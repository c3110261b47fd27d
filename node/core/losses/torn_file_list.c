/* torn_file_list: see torn_file_list.h. */
#include "core/losses/torn_file_list.h"

#include "base/byte_order.h"
#include "core/losses/losses.h"
#include "core/members/members.h"
#include "core/state/state.h"
#include "core/view/view.h"

#include <stdlib.h>

enum {
    UNSYNCED_S = 60, /* a node fsyncs each body within half of this time */
    CLOCK_SKEW_S = 10,
    FRESH_MS = 1000
};

void power_cut_note(struct core *core, struct batch *batch)
{
    const struct snapshot_marks *stored = &core->snapshot_clock.marks;
    uint64_t unsynced_us = UNSYNCED_S * UINT64_C(1000000);
    struct buf key = {0};
    buf_append(&key, META_POWER_CUT, strlen(META_POWER_CUT));
    append_be(&key, max_u64(stored->clock_us, unsynced_us) - unsynced_us, 8);
    append_be(&key, snapshot_clock_latest_us(core) + CLOCK_SKEW_S * UINT64_C(1000000), 8);
    append_be(&key, stored->fence_us, 8);
    struct slice whole = buf_slice(&key);
    size_t head = strlen(META_POWER_CUT);
    batch_put(batch, TOYSTORE_META, whole, slice_of(whole.data + head, whole.size - head));
    buf_free(&key);
    losses_torn(core)->is_search_due = true;
    losses_torn(core)->busy_until_us = UINT64_MAX; /* until the search starts */
}

bool power_cut_decode(struct slice value, struct power_cut *ret)
{
    if (value.size != 3 * sizeof(uint64_t))
        return false;
    *ret = (struct power_cut){load_be(value.data, 8), load_be(value.data + 8, 8),
                              load_be(value.data + 16, 8)};
    return true;
}

void torn_list_get(struct core *core, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(slice_str(KEY_TORN_FILES)), .strict = 1};
    losses_torn(core)->asked_us = core->now_us;
    ask(core, &get, NULL, done, handle);
}

bool torn_list_take(struct core *core, const struct toystore_result *result)
{
    struct buf *sorted = &losses_torn(core)->sorted;
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return result->status == TOYSTORE_NOT_FOUND || result->status == TOYSTORE_IO;
    sorted->size = 0;
    buf_append(sorted, result->versions[0].value.data, result->versions[0].value.size);
    lost_parts_sort(sorted);
    return true;
}

static void refresh_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    torn_list_take(core, result);
}

void torn_list_refresh(struct core *core)
{
    uint64_t asked_us = losses_torn(core)->asked_us;
    if (asked_us == 0 || core->now_us - asked_us >= FRESH_MS * UINT64_C(1000))
        torn_list_get(core, refresh_on_get, 0);
}

bool torn_list_has(const struct core *core, const struct op_id *file,
                   const struct toystore_attributes *attributes)
{
    return (attributes->flags & FLAG_UNSYNCED) != 0 &&
           lost_parts_have(buf_slice(&losses_torn(core)->sorted), torn_id(file));
}

bool torn_search_is_due(const struct core *core)
{
    return losses_torn(core)->is_search_due;
}

bool torn_search_has_all_nodes(const struct core *core)
{
    size_t count, alive = 0;
    node_id *nodes = view_everybody(core, &count);
    for (size_t i = 0; i < count; i++)
        alive += members_alive(core, nodes[i]);
    free(nodes);
    return alive == count;
}

bool torn_search_is_busy(const struct core *core)
{
    const struct torn_list *list = losses_torn(core);
    return list->is_search_due && (list->awaits_nodes ? torn_search_has_all_nodes(core)
                                                      : core->now_us < list->busy_until_us);
}
