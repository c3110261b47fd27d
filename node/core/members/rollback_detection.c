/* rollback_detection: see rollback_detection.h. A counter is announced only after its commit has
 * succeeded, and `syncs` only after its fsync, so neither a crash nor a power cut looks like a
 * rollback.
 *
 * A peer keeps the counters of an earlier start until the node has confirmed them. The evidence of
 * a rollback therefore survives until the node has durably recorded that it must recover. */
#include "core/members/rollback_detection.h"

#include "base/hash.h"
#include "core/members/rollback_fork_detection.h"
#include "core/members/members_priv.h"
#include "wire/messages.h"

#include <stdlib.h>

enum {
    STARTS_MAX = 128,
    SYNC_UNIT_US = 10000,   /* the `syncs` counter grows more slowly than a clock of this unit */
    IDLE_ADVANCE_MS = 3000, /* interval at which the counters advance without writes */
    WRITE_GAP_MS = 250,     /* minimum interval between counter advances that writes cause */
    /* Minimum interval between advances that share a write's fsync, and between saves of peers'
     * counters. */
    SHORT_GAP_MS = 20,
    SYNC_SHARE = 10,   /* fsyncs only for the counters take at most 1/10 of the time */
    ASK_GAP_MS = 1000, /* minimum interval between Hellos about one member's counters */
    /* After a clock jump this long, the machine's memory may have been restored. */
    CLOCK_GAP_MS = 30000,
    PROCESS_SHIFT = 32 /* the start ids of one process are equal from this bit up */
};

/* The kind of write that the progress counters have yet to reflect. */
enum due { DUE_NOTHING, DUE_WRITE, DUE_SYNC };

/* An update of the progress counters that shares the fsync of another module's commit. */
struct shared_sync {
    enum { SHARED_IDLE, SHARED_COMMITTING, SHARED_COMMITTED } state;
    struct node_progress counters;
    struct resume resume; /* callback of the data commit whose fsync the counters share */
    uint64_t allowed_us;
};

struct progress_state {
    struct node_progress stored;             /* highest counters submitted in a commit */
    struct node_progress announced;          /* highest counters whose commit has succeeded */
    struct node_progress starts[STARTS_MAX]; /* final counters of earlier runs, oldest first */
    size_t start_count;
    uint64_t forgotten_syncs;  /* highest sync counter of the runs dropped from `starts` */
    struct node_progress lost; /* highest counters that a peer has shown to be lost in a rollback */
    /* Whether peers have confirmed the counters, or shown a rollback, in this process. */
    enum { PEERS_SILENT, PEERS_CONFIRM, PEERS_KNOW_MORE } peers;

    /* A start that begins in a running process is announced once `first_syncs` is durable. */
    uint64_t first_syncs;
    int64_t checked_wall_us;

    enum due due;
    struct timer commit, save, idle;
    uint64_t committed_us, saved_us;
    /* When the last fsync of the counters began, and when the next may begin (UINT64_MAX during
     * one). */
    uint64_t sync_began_us, sync_allowed_us;
    struct shared_sync shared;
};

struct progress_state *progress_new(void)
{
    return base_alloc(sizeof(struct progress_state));
}

void progress_free(struct progress_state *state)
{
    free(state);
}

static bool is_within(struct node_progress some, struct node_progress limit)
{
    return some.start == limit.start && some.syncs <= limit.syncs && some.writes <= limit.writes;
}

static void raise_counters(struct node_progress *progress, struct node_progress to)
{
    progress->syncs = max_u64(progress->syncs, to.syncs);
    progress->writes = max_u64(progress->writes, to.writes);
}

bool progress_is_one_process(uint64_t start, uint64_t other)
{
    return start >> PROCESS_SHIFT == other >> PROCESS_SHIFT;
}

/* ---- the list of starts ---- */

static void starts_add(struct progress_state *state, struct node_progress end)
{
    for (size_t i = 0; i < state->start_count; i++)
        if (state->starts[i].start == end.start) {
            raise_counters(&state->starts[i], end);
            return;
        }
    if (state->start_count == STARTS_MAX) {
        state->forgotten_syncs = max_u64(state->forgotten_syncs, state->starts[0].syncs);
        memmove(state->starts, state->starts + 1, --state->start_count * sizeof *state->starts);
    }
    state->starts[state->start_count++] = end;
}

/* Returns true if the data directory has reached `progress`, or has recovered from losing it. */
static bool has_reached(const struct progress_state *state, struct node_progress progress)
{
    if (progress.start == state->stored.start)
        return is_within(progress, state->stored);
    for (size_t i = 0; i < state->start_count; i++)
        if (state->starts[i].start == progress.start)
            return is_within(progress, state->starts[i]);
    return progress.syncs <= state->forgotten_syncs;
}

/* ---- in the store ---- */

static void put_starts(const struct progress_state *state, struct batch *batch)
{
    struct buf value = {0};
    wire_put_U64(&value, state->forgotten_syncs);
    wire_put_PROGRESS(&value, state->lost);
    for (size_t i = 0; i < state->start_count; i++)
        wire_put_PROGRESS(&value, state->starts[i]);
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_STARTS), buf_take(&value));
}

void progress_put(const struct core *core, struct batch *batch)
{
    struct buf value = {0};
    if (core->progress->stored.start != core->progress->announced.start)
        put_starts(core->progress, batch);
    wire_put_PROGRESS(&value, core->progress->stored);
    for (size_t i = 1; i < core->members->count; i++) {
        const struct member_entry *entry = core->members->list[i];
        if (entry->progress.start == 0)
            continue;
        wire_put_NODE(&value, entry->own.id);
        wire_put_PROGRESS(&value, entry->progress);
    }
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_PROGRESS), buf_take(&value));
    forks_put(core, batch);
}

void progress_restore(struct core *core, struct slice key, struct slice value)
{
    struct progress_state *state = core->progress;
    struct cursor cursor = cursor_of(value);
    struct node_progress progress;
    node_id id;
    if (slice_equal(key, slice_str(META_STARTS))) {
        if (wire_get_U64(&cursor, &state->forgotten_syncs) && wire_get_PROGRESS(&cursor, &progress))
            state->lost = progress;
        while (cursor.at < cursor.end && wire_get_PROGRESS(&cursor, &progress))
            starts_add(state, progress);
        return;
    }
    if (wire_get_PROGRESS(&cursor, &progress))
        state->stored = progress;
    while (cursor.at < cursor.end && wire_get_NODE(&cursor, &id) &&
           wire_get_PROGRESS(&cursor, &progress))
        if (members_get(core, id) != NULL)
            members_get(core, id)->progress = progress;
}

/* Sets this run's id, and raises `syncs` to the wall clock, which orders runs across a restore. */
static void begin_start(struct core *core, uint64_t start)
{
    struct node_progress *stored = &core->progress->stored;
    stored->start = start;
    stored->syncs = max_u64(stored->syncs + 1,
                            (uint64_t)(core->wall_us > 0 ? core->wall_us : 0) / SYNC_UNIT_US);
}

void progress_new_start(struct core *core, bool lost_unsynced, struct batch *batch)
{
    struct progress_state *state = core->progress;
    struct node_progress end = state->stored;
    /* If a release without counters has run since, only that one knew how the start ended. */
    if (lost_unsynced || !progress_is_one_process(end.start, core->self.nonces[1]))
        end.writes = UINT64_MAX;
    if (end.start != 0)
        starts_add(state, end);
    begin_start(core, core->self.nonces[0]);
    state->announced = state->stored;
    put_starts(state, batch);
    progress_put(core, batch);
}

/* ---- advancing ---- */

static void save(struct core *core, bool durable, struct resume resume)
{
    struct batch batch = {.need = BATCH_ESSENTIAL};
    progress_put(core, &batch);
    disk_commit(core, &batch, durable, resume);
}

static void announce(struct core *core, struct node_progress counters)
{
    struct progress_state *state = core->progress;
    if (state->announced.start != state->stored.start && counters.syncs < state->first_syncs)
        return;
    bool has_new_writes = counters.writes > state->announced.writes;
    state->announced.start = state->stored.start;
    raise_counters(&state->announced, counters);
    if (has_new_writes)
        core->hooks->advanced(core);
}

/* Announces committed counters. resume.handle is `syncs` (0: no fsync), and .index `writes`. */
static void advance_on_committed(struct core *core, const struct core_event *event,
                                 struct resume resume)
{
    struct progress_state *state = core->progress;
    if (resume.handle != 0)
        state->sync_allowed_us =
            state->sync_began_us + SYNC_SHARE * (core->now_us - state->sync_began_us);
    if (event->status == 0)
        announce(core, (struct node_progress){.syncs = resume.handle, .writes = resume.index});
}

static bool may_sync(const struct core *core)
{
    return core->now_us >= core->progress->sync_allowed_us;
}

static void advance(struct core *core, bool durable)
{
    struct progress_state *state = core->progress;
    if (durable) {
        state->stored.syncs++;
        state->sync_began_us = core->now_us;
        state->sync_allowed_us = UINT64_MAX;
    }
    save(core, durable,
         resume_to(advance_on_committed, durable ? state->stored.syncs : 0, state->stored.writes));
}

/* Takes a new start id if the wall clock has jumped ahead. The process may have been restored with
 * the machine's memory, and would repeat counters that its peers remember. Its random numbers would
 * repeat too, so the id is derived from the clock. */
static void begin_start_after_gap(struct core *core)
{
    struct progress_state *state = core->progress;
    int64_t last_us = state->checked_wall_us;
    state->checked_wall_us = core->wall_us;
    if (last_us == 0 || core->wall_us - last_us < CLOCK_GAP_MS * 1000LL)
        return;
    const uint64_t seed[] = {state->stored.start, (uint64_t)core->wall_us};
    starts_add(state, state->stored);
    begin_start(core, state->stored.start ^ hash64(slice_of(seed, sizeof seed)) >> PROCESS_SHIFT);
    state->first_syncs = state->stored.syncs;
    advance(core, true);
}

static void idle_on_timer(struct core *core, struct timer *timer)
{
    timer_set_after_ms(core, timer, IDLE_ADVANCE_MS, idle_on_timer);
    begin_start_after_gap(core);
    if (core->members->count > 1 && may_sync(core))
        advance(core, true);
}

static void commit_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    struct progress_state *state = core->progress;
    state->stored.writes++;
    state->committed_us = core->now_us;
    advance(core, state->due == DUE_SYNC && may_sync(core));
    state->due = DUE_NOTHING;
}

static void shared_on_committed(struct core *core, const struct core_event *event,
                                struct resume resume)
{
    struct shared_sync *shared = &core->progress->shared;
    if (event->status == 0 && shared->state == SHARED_COMMITTING &&
        shared->counters.syncs == resume.handle)
        shared->state = SHARED_COMMITTED;
}

/* Announces the fsynced counters to the peers, and only then runs the writer's callback. */
static void shared_on_synced(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    (void)resume;
    struct shared_sync shared = core->progress->shared;
    core->progress->shared.state = SHARED_IDLE;
    if (event->status == 0 && shared.state == SHARED_COMMITTED)
        announce(core, shared.counters);
    if (shared.resume.fn != NULL)
        shared.resume.fn(core, event, shared.resume);
}

struct resume progress_on_write(struct core *core, bool durable, struct resume resume)
{
    struct progress_state *state = core->progress;
    if (!core->started || core->members->count < 2)
        return resume;
    begin_start_after_gap(core);
    if (durable && state->shared.state == SHARED_IDLE && core->now_us >= state->shared.allowed_us) {
        state->stored.syncs++;
        state->stored.writes++;
        state->shared = (struct shared_sync){SHARED_COMMITTING, state->stored, resume,
                                             core->now_us + SHORT_GAP_MS * 1000ULL};
        save(core, false, resume_to(shared_on_committed, state->stored.syncs, 0));
        return resume_to(shared_on_synced, 0, 0);
    }
    if (state->due == DUE_NOTHING)
        timer_set(core, &state->commit,
                  max_u64(core->now_us, state->committed_us + WRITE_GAP_MS * 1000ULL),
                  commit_on_timer);
    state->due = durable || state->due == DUE_SYNC ? DUE_SYNC : DUE_WRITE;
    return resume;
}

void progress_start(struct core *core)
{
    if (core->config.storing)
        timer_set_after_ms(core, &core->progress->idle, IDLE_ADVANCE_MS, idle_on_timer);
}

struct node_progress progress_own(const struct core *core)
{
    return core->progress->announced;
}

/* ---- the counters of peers ---- */

struct node_progress progress_of(const struct core *core, node_id id)
{
    const struct member_entry *entry = members_get(core, id);
    return entry != NULL ? entry->progress : (struct node_progress){0};
}

static void save_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    core->progress->saved_us = core->now_us;
    save(core, false, (struct resume){0});
}

bool progress_hear(struct core *core, node_id from, struct node_progress theirs,
                   struct node_progress confirmed)
{
    struct member_entry *entry = from != core->id ? members_get(core, from) : NULL;
    if (entry == NULL || theirs.start == 0)
        return false;
    struct node_progress *known = &entry->progress;
    if (known->start != theirs.start && (known->start == 0 || is_within(*known, confirmed)))
        *known = (struct node_progress){.start = theirs.start};
    /* A lower `syncs` in one start is a late datagram, or a machine whose memory was restored. */
    if (known->start == theirs.start && theirs.syncs >= known->syncs) {
        if (theirs.writes > known->writes && core->config.storing)
            timer_set(core, &core->progress->save,
                      max_u64(core->now_us, core->progress->saved_us + SHORT_GAP_MS * 1000ULL),
                      save_on_timer);
        raise_counters(known, theirs);
        return false;
    }
    if (core->now_us < entry->progress_ask_us)
        return false;
    entry->progress_ask_us = core->now_us + ASK_GAP_MS * 1000ULL;
    return true;
}

/* ---- what peers remember of this node ---- */

/* Adopts the counters that the member in resume.handle remembers, once the rollback is recorded. */
static void setback_on_recorded(struct core *core, const struct core_event *event,
                                struct resume resume)
{
    struct progress_state *state = core->progress;
    const struct member_entry *entry = members_get(core, resume.handle);
    struct batch batch = {.need = BATCH_ESSENTIAL};
    if (event->status < 0 || entry == NULL)
        return; /* the member tells it again */
    if (entry->progress_told.start != state->stored.start)
        starts_add(state, entry->progress_told);
    raise_counters(&state->stored, entry->progress_told);
    put_starts(state, &batch);
    disk_commit(core, &batch, false, (struct resume){0});
    advance(core, true);
}

bool progress_hear_of_self(struct core *core, node_id from, struct node_progress remembered,
                           uint32_t layout)
{
    struct progress_state *state = core->progress;
    struct member_entry *entry = members_get(core, from);
    if (entry != NULL)
        entry->progress_is_compared = true;
    if (!core->config.storing || remembered.start == 0)
        return true;
    if (has_reached(state, remembered)) {
        state->peers = state->peers == PEERS_SILENT ? PEERS_CONFIRM : state->peers;
        return true;
    }
    if (entry != NULL)
        entry->progress_told = remembered;
    state->peers = PEERS_KNOW_MORE;
    if (remembered.syncs >= state->lost.syncs)
        state->lost = remembered;
    /* This node may have voted in layouts that it does not know yet. Until it does, the member must
     * keep its evidence, because a restart would forget that those partitions must recover too. */
    bool is_complete = core->self.layout_newest >= layout;
    core->hooks->outdated(core, layout,
                          resume_to(is_complete ? setback_on_recorded : NULL, from, 0));
    return false;
}

bool progress_has_reached(const struct core *core, struct node_progress progress)
{
    return has_reached(core->progress, progress);
}

bool progress_is_unrecovered(const struct core *core, struct node_progress progress)
{
    return progress.start != 0 && !has_reached(core->progress, progress) &&
           progress.syncs > core->progress->lost.syncs;
}

size_t progress_last_starts(const struct core *core, struct node_progress *ret, size_t max,
                            uint64_t *ret_forgotten_syncs)
{
    const struct progress_state *state = core->progress;
    size_t count = min_size(state->start_count, max), first = state->start_count - count;
    *ret_forgotten_syncs = state->forgotten_syncs;
    for (size_t i = 0; i < first; i++)
        *ret_forgotten_syncs = max_u64(*ret_forgotten_syncs, state->starts[i].syncs);
    memcpy(ret, state->starts + first, count * sizeof *ret);
    return count;
}

bool progress_is_confirmed(const struct core *core)
{
    return core->progress->peers == PEERS_CONFIRM;
}

bool progress_is_behind(const struct core *core)
{
    return core->progress->peers == PEERS_KNOW_MORE;
}

bool progress_is_compared(const struct core *core, node_id id)
{
    const struct member_entry *entry = members_get(core, id);
    return entry != NULL && entry->progress_is_compared;
}

bool progress_was_behind(const struct core *core, uint64_t start)
{
    return start != 0 && progress_is_one_process(core->progress->lost.start, start);
}
