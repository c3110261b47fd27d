/* merge_sibling: the last step of a merge task that gives a file record a name. A request would
 * replace what the name has, so this stores a sloppy put at the name's replicas itself. */
#include "core/merge/merge_task.h"

#include "base/name_quoting.h"
#include "core/members/protocol_version.h"
#include "core/rpc/rpc.h"
#include "core/view/view.h"
#include "rules/hidden_bucket_dirs.h"
#include "wire/file_pieces.h"
#include "wire/record.h"

/* The extended attribute of an unfinished S3 upload, whose name no user sees. */
#define UPLOAD_XATTR "user.s3.key"

bool merge_sibling_is_possible(const struct toystore_attributes *attributes, struct slice record)
{
    struct file_pieces pieces;
    return (attributes->flags & FLAG_VERSIONED) == 0 && file_pieces_open(record, &pieces) == 0 &&
           (pieces.xattrs.size == 0 || memmem(pieces.xattrs.data, pieces.xattrs.size, UPLOAD_XATTR,
                                              strlen(UPLOAD_XATTR)) == NULL);
}

struct op_id merge_sibling_op(const struct merge_task *task)
{
    struct op_id op = {.sequence = 1};
    char loser[OP_TEXT_SIZE + 1];
    op_text(loser, &task->loser.op);
    struct hash128 hash = hash128(slice_str(loser));
    memcpy(op.session.bytes, hash.bytes, SESSION_SIZE);
    return op;
}

static void sibling_on_stored(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                              size_t count)
{
    (void)handle;
    struct slice name = merge_task_current(core)->sibling_key;
    struct electorate replicas;
    uint32_t stored = 0;
    view_electorate_key(core, name, 0, 0, &replicas);
    for (size_t i = 0; i < count; i++) {
        struct replica_reply reply;
        int index = electorate_index(&replicas, answers[i].from);
        if (index >= 0 && answers[i].status == TOYSTORE_OK &&
            replica_reply_decode(answers[i].result, &reply) && reply.status == TOYSTORE_OK)
            stored |= 1U << index;
    }
    if (!electorate_has(&replicas, stored, QUORUM_ACCEPT)) {
        merge_task_retry(core);
        return;
    }
    core_log(core, LOG_WARNING, "both histories have changed the file %s; see .toystore/conflicts",
             quote_name_bytes(key_name(name)));
    merge_task_end(core, TASK_DONE);
}

/* Uses a sloppy put with an empty causal context and its own session, so it replaces no version. */
void merge_sibling_put(struct core *core, struct slice key,
                       const struct toystore_attributes *attributes)
{
    struct merge_task *task = merge_task_current(core);
    uint64_t stamp_us = protocol_allows(core, PROTOCOL_AUDITS) ? SLOPPY_UNSTAMPED : 0;
    struct sloppy sibling = {.version = {.op = merge_sibling_op(task),
                                         .kind = TOYSTORE_REFERENCE,
                                         .attributes = *attributes,
                                         .time_us = task->loser.time_us,
                                         .node = task->loser.node},
                             .since_us = stamp_us,
                             .first_us = stamp_us};
    struct view view = view_of(core, view_partition_of(core, key));
    struct op op = {sibling.version.op, sibling.version.time_us, view_era(view)};
    struct electorate replicas;
    struct buf record = {0};
    task->sibling_key = key;
    sibling.version.checksum = version_checksum(&sibling.version);
    record_encode(&record, &(struct record){.sloppy = &sibling, .sloppy_count = 1});
    view_electorate_key(core, key, 0, 0, &replicas);
    members_call(
        core, replicas.members, replicas.member_count, METHOD_HINT_PUT,
        RPC_PARAMS(
            hint_put_request,
            {.view = view, .key = key, .record = buf_slice(&record), .op = op, .durable = true}),
        REPLICA_TIMEOUT_MS, sibling_on_stored, 0);
    buf_free(&record);
}
