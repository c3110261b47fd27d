/* directory_change_log: TOYSTORE_NAME_LOG, the names that have changed in a directory since an
 * earlier such request (protocol/change-notification.md#logs-of-changed-names).
 *
 * It reads the logs of all storage nodes that gossip does not consider dead
 * (lease/dir_change_log.h). A *position* is an encoded name_log_request with a mark for each
 * storage node. Two positions are comparable only if the layouts, the dead nodes and the serials of
 * the logs are the same. */
#include "core/coord/coord_priv.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/view/view.h"

#include <stdlib.h>

struct log_reading {
    ask_done_fn *done;
    uint64_t done_handle;
    struct blob *earlier; /* the caller's previous position in the change logs, or empty */
    struct blob *directory;
    uint32_t layouts[2];         /* numbers of the oldest and the newest live layout */
    struct name_log_item *marks; /* each node's new log position; the live nodes come first */
    size_t count, live_count;
};

static void reading_release(struct log_reading *reading)
{
    blob_unref(&reading->earlier);
    blob_unref(&reading->directory);
    free(reading->marks);
}

static struct blob *pack_position(const struct log_reading *reading)
{
    struct buf items = {0};
    for (size_t i = 0; i < reading->count; i++)
        name_log_item_encode(&items, &reading->marks[i]);
    struct name_log_request position = {.directory = blob_slice(reading->directory),
                                        .layout_oldest = reading->layouts[0],
                                        .layout_newest = reading->layouts[1],
                                        .marks = {(uint32_t)reading->count, buf_slice(&items)}};
    struct blob *packed = rpc_pack_name_log_request(&position);
    buf_free(&items);
    return packed;
}

/* Returns true if the nodes' logs of changed names have no gap since the caller's last request. */
static bool continues_earlier(const struct log_reading *reading)
{
    struct name_log_request earlier;
    if (!name_log_request_decode(blob_slice(reading->earlier), &earlier) ||
        earlier.layout_oldest != reading->layouts[0] ||
        earlier.layout_newest != reading->layouts[1] || earlier.marks.count != reading->count)
        return false;
    struct cursor cursor = cursor_of(earlier.marks.items);
    for (size_t i = 0; i < reading->count; i++) {
        const struct name_log_item *now = &reading->marks[i];
        struct name_log_item then;
        if (!name_log_item_read(&cursor, &then) || then.node != now->node ||
            then.serial != now->serial ||
            (i < reading->live_count ? then.offset > now->offset : then.offset != now->offset))
            return false;
    }
    return true;
}

/* Records a node's log position from its answer, and adds the changed names to the set `names`.
 * Returns false if the node has failed, or knows other layouts. */
static bool take_answer(struct log_reading *reading, size_t index, const struct rpc_answer *answer,
                        struct map *names)
{
    struct name_log_reply reply;
    if (answer->status != TOYSTORE_OK || !name_log_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK || reply.layout_oldest != reading->layouts[0] ||
        reply.layout_newest != reading->layouts[1])
        return false;
    reading->marks[index].serial = reply.serial;
    reading->marks[index].offset = reply.offset;
    struct cursor cursor = cursor_of(reply.names);
    while (cursor.at < cursor.end) {
        struct slice name;
        if (!wire_get_BYTES(&cursor, &name))
            return false;
        map_put(names, name, reading);
    }
    return true;
}

static void reading_answer(struct core *core, const struct log_reading *reading,
                           const struct map *names)
{
    struct blob *position = pack_position(reading);
    struct toystore_version version = {.value = slice_to_public(blob_slice(position))};
    struct toystore_entry *entries = base_alloc((names->count + 1) * sizeof *entries);
    struct toystore_result result = {.status = TOYSTORE_OK,
                                     .message = "",
                                     .versions = &version,
                                     .version_count = 1,
                                     .entries = entries,
                                     .more = !continues_earlier(reading)};
    size_t at = 0;
    for (struct map_entry *name = map_next(names, NULL, &at); name != NULL && !result.more;
         name = map_next(names, name, &at))
        entries[result.entry_count++].name = slice_to_public(map_key(name));
    reading->done(core, reading->done_handle, &result);
    free(entries);
    blob_unref(&position);
}

static void reading_on_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                               size_t count)
{
    struct log_reading *reading = pool_get(&core->coord->log_readings, handle);
    struct map names = {0};
    size_t taken = 0;
    while (taken < count && take_answer(reading, taken, &answers[taken], &names))
        taken++;
    if (taken == count)
        reading_answer(core, reading, &names);
    else
        reading->done(core, reading->done_handle,
                      &(struct toystore_result){.status = TOYSTORE_UNAVAILABLE,
                                                .message = "a storage node has not answered"});
    map_free(&names);
    reading_release(reading);
    pool_delete(&core->coord->log_readings, handle);
}

/* Adds a log position for each storage node that is `alive`, or else for each dead one. A dead
 * node's position is its incarnation, which rises if the node was back in between. */
static void add_marks(const struct core *core, struct log_reading *reading, bool alive)
{
    const struct layout *layouts[] = {view_oldest(core), view_newest(core)};
    for (size_t at = 0; at < ARRAY_COUNT(layouts); at++)
        for (size_t i = 0; i < layouts[at]->member_count; i++) {
            node_id node = layouts[at]->members[i].id;
            if (members_alive(core, node) != alive || (at > 0 && layout_find(layouts[0], node)))
                continue;
            const struct member *known = members_find(core, node);
            reading->marks[reading->count++] = (struct name_log_item){
                .node = node, .offset = !alive && known ? known->incarnation : 0};
        }
}

/* Returns true if the live nodes can be reached, and are a read quorum of every partition. */
static bool live_nodes_suffice(const struct core *core, const struct log_reading *reading)
{
    for (size_t i = 0; i < reading->live_count; i++)
        if (!rpc_reachable(core, reading->marks[i].node))
            return false;
    const struct layout *oldest = view_oldest(core);
    for (uint32_t at = 0; reading->live_count < reading->count && at < oldest->partitions; at++) {
        struct electorate electorate;
        uint32_t alive = 0;
        electorate_init(&electorate, oldest, view_newest(core), at, 0, 0);
        for (unsigned i = 0; i < electorate.member_count; i++)
            alive |= members_alive(core, electorate.members[i]) ? 1U << i : 0;
        if (!electorate_has(&electorate, alive, QUORUM_READ))
            return false;
    }
    return reading->live_count > 0;
}

void coord_name_log(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                    uint64_t handle)
{
    const struct layout *oldest = view_oldest(core);
    const struct layout *newest = view_newest(core);
    struct log_reading reading = {
        .done = done,
        .done_handle = handle,
        .earlier = blob_copy(slice_public(request->value)),
        .directory = blob_copy(slice_public(request->key)),
        .layouts = {oldest->number, newest->number},
        .marks = base_alloc((oldest->member_count + newest->member_count) * sizeof *reading.marks)};
    add_marks(core, &reading, true);
    reading.live_count = reading.count;
    add_marks(core, &reading, false);
    pool_handle own = 0;
    struct log_reading *stored = NULL;
    if (protocol_allows(core, PROTOCOL_NAME_LOGS) && live_nodes_suffice(core, &reading))
        stored = pool_new(&core->coord->log_readings, &own);
    if (stored == NULL) {
        reading_release(&reading);
        ask_refuse(core, done, handle, TOYSTORE_UNAVAILABLE, "the logs of names cannot be read");
        return;
    }
    *stored = reading;
    node_id *nodes = base_alloc(reading.live_count * sizeof *nodes);
    for (size_t i = 0; i < reading.live_count; i++)
        nodes[i] = reading.marks[i].node;
    struct name_log_request earlier;
    bool has_earlier = name_log_request_decode(blob_slice(reading.earlier), &earlier) &&
                       slice_equal(earlier.directory, blob_slice(reading.directory));
    members_call(core, nodes, reading.live_count, METHOD_NAME_LOG,
                 has_earlier ? blob_ref(reading.earlier) : pack_position(&reading),
                 REPLICA_TIMEOUT_MS, reading_on_replies, own);
    free(nodes);
}

void coord_name_log_init(struct coord *coord)
{
    pool_init(&coord->log_readings, sizeof(struct log_reading), COORD_OPS_MAX);
}

void coord_name_log_free_all(struct coord *coord)
{
    struct log_reading *reading;
    POOL_EACH(reading, &coord->log_readings)
    {
        reading_release(reading);
    }
    pool_free(&coord->log_readings);
}
