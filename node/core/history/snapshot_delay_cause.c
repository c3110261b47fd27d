/* snapshot_delay_cause: see snapshot_delay_cause.h. */
#include "core/history/snapshot_delay_cause.h"

#include "base/name_quoting.h"
#include "core/coord/quorum_call.h"
#include "core/members/members.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdio.h>

#define WAIT      "this ends by itself"
#define READ_LOGS "read the logs of the storage nodes (journalctl -u toystored)"

static const char *const steps[] = {
    [STEP_NONE] = "no minute has been sealed",
    [STEP_READ] = "the list of snapshots cannot be read",
    [STEP_CONFIRM] = "not all storage nodes have confirmed the snapshot",
    [STEP_AUDIT] = "too few replicas have compared their data",
    [STEP_FENCE] = "the snapshot cannot be sealed",
    [STEP_BARRIER] = "recent writes cannot be made durable on enough replicas",
    [STEP_LIST] = "the list of snapshots cannot be written"};

struct cause_text {
    const char *state; /* text that follows the member's name in the message */
    const char *remedy;
};

static const struct cause_text causes[CAUSE_COUNT] = {
    [CAUSE_UNKNOWN] = {"has not finished that step, and the cause is unknown", READ_LOGS},
    [CAUSE_DOWN] = {"is down", "start that node, or replace it if it is lost for good"},
    [CAUSE_DISK_ERROR] = {"reports a disk error",
                          "check that node's disks (toystore disks), and repair or replace them"},
    [CAUSE_DISK_ABSENT] = {"has one of them on an absent disk", "mount or reconnect that disk"},
    [CAUSE_NO_SPACE] = {"is short of disk space", "delete files, or add a disk or a node"},
    [CAUSE_SILENT] = {"does not answer", "check that node's log and load, and the network to it"},
    [CAUSE_OVERLOADED] = {"has too many requests", "reduce the load on that node"},
    [CAUSE_RECOVERING] = {"is recovering from lost state",
                          WAIT " once that node has recovered (toystore status --wait 3600)"},
    [CAUSE_FETCHING] = {"is still fetching a recent chunk", WAIT},
    [CAUSE_LACKS_WRITE] = {"has not received one of them yet", WAIT},
    [CAUSE_SLOPPY] = {"has writes that have not reached their replicas yet", WAIT},
    [CAUSE_COMPARING] = {"is still comparing", WAIT},
    [CAUSE_VERIFYING] = {"is still checking its recent writes", WAIT},
    [CAUSE_LAYOUT] = {"knows of another layout", WAIT},
    [CAUSE_RETURNED] = {"has only just returned", WAIT},
    [CAUSE_MALFORMED] = {"cannot decode it", "upgrade toystore on that node"}};

/* A lower number is a more important cause, except for CAUSE_UNKNOWN. */
void obstacle_prefer(struct obstacle *kept, struct obstacle other)
{
    if (kept->cause == CAUSE_UNKNOWN ? other.cause != CAUSE_UNKNOWN || kept->member == 0
                                     : other.cause != CAUSE_UNKNOWN && other.cause < kept->cause)
        *kept = other;
}

struct obstacle obstacle_from_wire(uint32_t cause, node_id member)
{
    return (struct obstacle){cause < CAUSE_COUNT ? (enum obstacle_cause)cause : CAUSE_UNKNOWN,
                             member};
}

static enum obstacle_cause cause_of_status(enum toystore_status status)
{
    switch (status) {
    case TOYSTORE_UNAVAILABLE:
    case TOYSTORE_TIMEOUT:
        return CAUSE_SILENT;
    case TOYSTORE_IO:
        return CAUSE_DISK_ERROR;
    case TOYSTORE_NO_SPACE:
        return CAUSE_NO_SPACE;
    case TOYSTORE_BUSY:
        return CAUSE_OVERLOADED;
    case TOYSTORE_MUTE:
        return CAUSE_RECOVERING;
    case TOYSTORE_STALE:
        return CAUSE_LAYOUT;
    default:
        return CAUSE_UNKNOWN;
    }
}

struct obstacle obstacle_of_status(const struct core *core, node_id member,
                                   enum toystore_status status)
{
    return (struct obstacle){members_alive(core, member) ? cause_of_status(status) : CAUSE_DOWN,
                             member};
}

/* Blames an unreachable replica of the snapshot settings only if the others are no quorum. */
struct obstacle obstacle_of_settings(const struct core *core, enum toystore_status status)
{
    struct obstacle found = {0};
    struct electorate replicas;
    if (status == TOYSTORE_MISMATCH)
        return (struct obstacle){CAUSE_MALFORMED, core->id};
    if (view_newest(core) == NULL)
        return found;
    uint32_t partition = view_partition_of(core, slice_str(KEY_HISTORY));
    view_electorate(core, partition, 0, 0, &replicas);
    uint32_t reachable = electorate_reachable(core, partition, &replicas);
    bool has_quorum = electorate_has(&replicas, reachable, QUORUM_ACCEPT);
    for (unsigned i = 0; i < replicas.member_count; i++) {
        node_id id = replicas.members[i];
        enum toystore_status own = rpc_reachable(core, id) ? TOYSTORE_MUTE : TOYSTORE_UNAVAILABLE;
        if (status == TOYSTORE_NO_SPACE && members_condition(core, id)->disk_full)
            return (struct obstacle){CAUSE_NO_SPACE, id};
        if (!has_quorum && (reachable >> i & 1) == 0 && !gone_is(core, id))
            obstacle_prefer(&found, obstacle_of_status(core, id, own));
    }
    if (status == TOYSTORE_NO_SPACE || status == TOYSTORE_IO)
        return (struct obstacle){cause_of_status(status), 0};
    return found;
}

static void format_member(const struct core *core, node_id id, char *ret, size_t size)
{
    const struct member *member = members_find(core, id);
    if (member != NULL)
        snprintf(ret, size, "%s", quote_name(member->name));
    else if (id != 0)
        snprintf(ret, size, "the node %016llx", (unsigned long long)id);
    else
        snprintf(ret, size, "a replica");
}

void stoppage_describe(const struct core *core, struct stoppage stoppage, struct stoppage_text *ret)
{
    struct obstacle obstacle = stoppage.obstacle;
    char name[STOPPAGE_TEXT_SIZE / 2];
    if (obstacle.cause == CAUSE_DOWN && members_alive(core, obstacle.member))
        obstacle.cause = CAUSE_RETURNED; /* since the last attempt */
    format_member(core, obstacle.member, name, sizeof name);
    if (obstacle.cause == CAUSE_UNKNOWN && obstacle.member == 0)
        snprintf(ret->problem, sizeof ret->problem, "%s, and the cause is unknown",
                 steps[stoppage.step]);
    else
        snprintf(ret->problem, sizeof ret->problem, "%s: %s %s", steps[stoppage.step], name,
                 causes[obstacle.cause].state);
    snprintf(ret->remedy, sizeof ret->remedy, "%s", causes[obstacle.cause].remedy);
}
