/* retired_session_pruning: bounds the list of retired sessions
 * (protocol/sessions.md#retired-ranges).
 *
 * The first storage node retires ranges of old days on which no running process began. Once a range
 * is due, each node forgets the sessions in it that it has swept: it deletes their records, and
 * then removes them from its list. The range goes on fencing them, so no clock and no answer here
 * decides whether a late operation is refused. A mistake only retires a session that still runs. */
#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/retire/open_file_query.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/sweep/session_grace_period.h"

#include <stdlib.h>

enum {
    FORGET_PROBES = 600, /* between two searches */
    BATCH_MAX = 65536,   /* sessions that are forgotten between two passes of the sweep */
    OPEN_DAYS = 7,       /* a clock that is behind by less dates no session into a range */
    UNCOVERED_MIN = 64,  /* fewer old sessions are not worth a range */
    GAP_DAYS_MAX = 31    /* a range bridges no longer time without sessions: a clock has jumped */
};

static void forget_some(struct core *core);

/* ---- retiring ranges ---- */

/* The state of the sessions that are dated on one day. The highest value that applies counts. */
enum day_use { DAY_UNUSED, DAY_COVERED, DAY_RETIRED, DAY_RUNNING };

/* Returns the last day that is old by both this node's clock and that of the newest retired
 * session. */
static int last_old_day(const struct core *core)
{
    const struct retire *retire = core->retire;
    int newest = SESSION_UNDATED, today = session_day_at((int64_t)core_cluster_us(core));
    for (size_t i = 0; i < retire->count; i++)
        newest = session_day(&retire->list[i]) > newest ? session_day(&retire->list[i]) : newest;
    return (newest < today ? newest : today) - OPEN_DAYS - 1;
}

static bool has_many_old_sessions(const struct core *core)
{
    const struct retire *retire = core->retire;
    int last = last_old_day(core);
    size_t count = 0;
    for (size_t i = 0; i < retire->sweep.upto && count < UNCOVERED_MIN; i++) {
        int day = session_day(&retire->list[i]);
        count += day != SESSION_UNDATED && day <= last && !retire_covers(core, &retire->list[i]);
    }
    return count == UNCOVERED_MIN;
}

static void note_use(uint8_t *days, const struct session *session, enum day_use use)
{
    struct day_range range = session_days(session);
    for (int day = range.first; day != SESSION_UNDATED && day <= range.last; day++)
        days[day] = (uint8_t)max_u64(days[day], use);
}

static void note_running(const struct core *core, uint8_t *days, const struct session *session)
{
    if (!retire_noted(core, session))
        note_use(days, session, DAY_RUNNING);
}

/* A session that is not due keeps its day open, so that every node notes it and sweeps it. */
static void note_own_knowledge(const struct core *core, uint8_t *days)
{
    const struct retire *retire = core->retire;
    for (size_t i = 0; i < retire->count; i++) {
        const struct session *session = &retire->list[i];
        bool is_covered = session_is_range(session) || retire_covers(core, session);
        note_use(days, session,
                 is_covered               ? DAY_COVERED
                 : i < retire->sweep.upto ? DAY_RETIRED
                                          : DAY_RUNNING);
    }
    for (size_t i = 0; i < members_count(core); i++)
        if (members_at(core, i)->state != TOYSTORE_LEFT && !gone_is(core, members_at(core, i)->id))
            note_running(core, days, &members_at(core, i)->session);
    LIST_EACH(link, &retire->due)
    note_running(core, days, &container_of(link, struct retiring, link)->session);
}

static bool note_writers(const struct core *core, uint8_t *days, const struct rpc_answer *answer)
{
    struct writers_reply reply;
    struct session_item item;
    if (answer->status != TOYSTORE_OK || !writers_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK)
        return false;
    struct cursor cursor = cursor_of(reply.sessions.items);
    for (uint32_t i = 0; i < reply.sessions.count; i++) {
        if (!session_item_read(&cursor, &item))
            return false;
        note_running(core, days, &item.session);
    }
    return true;
}

/* Returns the longest range from the used day `first` on. It includes the earlier ranges there. */
static struct day_range longest_range(const uint8_t *days, int first, int last_old)
{
    struct day_range range = {first, first};
    for (int day = first + 1;
         day <= last_old && day <= range.last + GAP_DAYS_MAX && days[day] != DAY_RUNNING; day++)
        if (days[day] != DAY_UNUSED)
            range.last = day;
    return range;
}

static void forget_on_writers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                              size_t count)
{
    uint8_t *days = base_alloc(SESSION_DAY_MAX + 1);
    int last_old = last_old_day(core);
    bool knows_all = true;
    (void)handle;
    core->retire->forgetting.state = FORGET_IDLE;
    note_own_knowledge(core, days);
    for (size_t i = 0; i < count; i++)
        knows_all = knows_all && note_writers(core, days, &answers[i]);
    for (int day = 0; knows_all && day <= last_old; day++) {
        if (days[day] == DAY_UNUSED || days[day] == DAY_RUNNING)
            continue;
        struct day_range range = longest_range(days, day, last_old);
        struct session session = session_of_range(range);
        retire_now(core, &session, "every earlier process of some days", SESSION_SILENT);
        day = range.last;
    }
    free(days);
    forget_some(core);
}

static void ask_writers(struct core *core)
{
    size_t count;
    node_id *members = in_use_members(core, &count);
    core->retire->forgetting.state = FORGET_ASKING;
    members_call(core, members, count, METHOD_WRITERS,
                 RPC_PARAMS(writers_request, {.asker = core->id}), REPLICA_TIMEOUT_MS,
                 forget_on_writers, 0);
    free(members);
}

/* ---- forgetting sessions ---- */

/* Returns true if the entry needs no sweep, and all nodes have long noted a range that covers it.
 */
static bool may_forget(const struct retire *retire, const struct buf *due_ranges, size_t index)
{
    const struct session *session = &retire->list[index];
    struct slice ranges = buf_slice(due_ranges);
    if (index >= retire->sweep.upto ||
        (retire->marks[index] != MARK_SWEPT && !session_is_range(session)))
        return false;
    for (size_t at = 0; at < ranges.size; at += SESSION_SIZE)
        if (session_range_covers((const struct session *)(ranges.data + at), session))
            return true;
    return false;
}

static void choose_batch(struct core *core)
{
    struct retire *retire = core->retire;
    struct forgetting *forgetting = &retire->forgetting;
    struct buf due_ranges = {0};
    forgetting->count = forgetting->deleted = 0;
    for (size_t i = 0; i < retire->sweep.upto; i++)
        if (session_is_range(&retire->list[i]))
            buf_append(&due_ranges, retire->list[i].bytes, SESSION_SIZE);
    for (size_t i = 0; i < retire->count && forgetting->count < BATCH_MAX; i++) {
        if (!may_forget(retire, &due_ranges, i))
            continue;
        ARRAY_RESERVE(forgetting->batch, forgetting->count, forgetting->capacity, 64);
        forgetting->batch[forgetting->count++] = retire->list[i];
    }
    buf_free(&due_ranges);
}

static void delete_next(struct core *core);

static void forget_on_deleted(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    struct forgetting *forgetting = &core->retire->forgetting;
    (void)handle;
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND)
        forgetting->deleted++;
    else
        forgetting->count = forgetting->deleted; /* the next search finds the others again */
    delete_next(core);
}

/* Most nodes find that another has deleted the record. A corrupt one is deleted too. */
static void forget_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    const struct forgetting *forgetting = &core->retire->forgetting;
    char key[SESSION_KEY_SIZE];
    if (result->status == TOYSTORE_NOT_FOUND) {
        forget_on_deleted(core, handle, result);
        return;
    }
    retire_key(key, &forgetting->batch[forgetting->deleted]);
    struct toystore_request deletion = {.type = TOYSTORE_PUT,
                                        .key = {key, strlen(key)},
                                        .change = TOYSTORE_DELETE,
                                        .kind = TOYSTORE_INTERNAL,
                                        .exclusive = true,
                                        .strict = 1};
    ask(core, &deletion, NULL, forget_on_deleted, 0);
}

static void delete_next(struct core *core)
{
    struct forgetting *forgetting = &core->retire->forgetting;
    bool has_next = forgetting->deleted < forgetting->count && !core->stopping;
    forgetting->state = has_next ? FORGET_DELETING : FORGET_DELETED;
    if (has_next)
        grace_read_session(core, &forgetting->batch[forgetting->deleted], forget_on_read, 0);
}

static void forget_some(struct core *core)
{
    choose_batch(core);
    if (core->retire->forgetting.count > 0)
        delete_next(core);
}

/* The batch is in the order of the list, to which only this function does anything but append. */
static void remove_batch(struct core *core)
{
    const struct retire *retire = core->retire;
    struct forgetting *forgetting = &core->retire->forgetting;
    bool *is_forgotten = base_alloc((retire->count + 1) * sizeof *is_forgotten);
    size_t next = 0;
    for (size_t i = 0; i < retire->count && next < forgetting->deleted; i++) {
        is_forgotten[i] = session_compare(&retire->list[i], &forgetting->batch[next]) == 0;
        next += is_forgotten[i];
    }
    retire_remove(core, is_forgotten);
    free(is_forgotten);
    forgetting->state = FORGET_IDLE;
}

void retire_forget(struct core *core)
{
    const struct sweep *sweep = &core->retire->sweep;
    struct forgetting *forgetting = &core->retire->forgetting;
    if (forgetting->state == FORGET_DELETED && sweep->state == PASS_NONE && !sweep->reads_session)
        remove_batch(core);
    if (forgetting->state != FORGET_IDLE || core->now_us < forgetting->due_us || !core->ready ||
        !protocol_allows(core, PROTOCOL_SESSION_RANGES))
        return;
    forgetting->due_us = core->now_us + retire_probes_us(core, FORGET_PROBES);
    if (keeper_is_first(core) && has_many_old_sessions(core))
        ask_writers(core);
    else
        forget_some(core);
}
