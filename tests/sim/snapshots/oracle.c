/* oracle: decides whether a snapshot may contain a write.
 *
 * A snapshot lacks every write that began after it was first listed or taken, or after all clocks
 * had passed its time. It has every write that was acknowledged before it was requested, or before
 * any clock had reached its time, unless another write has replaced that one. Between these bounds
 * the first read decides, and every later read must agree. To an incomplete snapshot, the write of
 * a transient file is a delete. */
#include "sim/snapshots/snapshots.h"

/* A timestamp may follow a clock that is this far ahead; and a node's estimate of the cluster's
 * time lags by the age of the gossip that it was computed from. */
enum { CLOCK_SLACK_US = 6 * SECOND };

struct known_snapshot *oracle_snapshot(struct sim *sim, uint64_t id, uint64_t time_us)
{
    struct snapshots *snapshots = sim->snapshots;
    for (size_t i = snapshots->known_count; i-- > 0;)
        if (snapshots->known[i].id == id && snapshots->known[i].time_us == time_us)
            return &snapshots->known[i];
    if (snapshots->known_count == KNOWN_SNAPSHOTS_MAX)
        return NULL;
    struct known_snapshot *snapshot = &snapshots->known[snapshots->known_count++];
    *snapshot =
        (struct known_snapshot){.id = id, .time_us = time_us, .fixed_tick = ++snapshots->tick};
    for (unsigned key = 0; key < SNAPSHOT_KEYS; key++)
        snapshot->read[key] = NEVER;
    trace_say(sim, NULL, "snapshots: %llu exists", (unsigned long long)time_us);
    return snapshot;
}

/* A node adds the offsets that it has measured to its own clock. Just after that clock has jumped,
 * the error of the sum is larger than that of any clock. */
static uint64_t clock_error_us(const struct sim *sim)
{
    return 2 * (sim->clock_ahead_max_us + sim->clock_behind_max_us) + CLOCK_SLACK_US;
}

uint64_t oracle_latest_clock_us(const struct sim *sim)
{
    return WALL_START_US + sim->now_us + clock_error_us(sim);
}

static bool began_too_late(const struct sim *sim, const struct known_snapshot *snapshot,
                           const struct snapshot_write *write)
{
    return write->began_tick > snapshot->fixed_tick ||
           WALL_START_US + write->began_us > snapshot->time_us + clock_error_us(sim);
}

static bool is_required(const struct known_snapshot *snapshot, const struct snapshot_write *write)
{
    return write->acked_tick < snapshot->requested_tick ||
           (write->acked_tick != NEVER && write->acked_clock_us < snapshot->time_us);
}

/* Of the writes to the key that the snapshot must reflect, the one that began last; or NULL. */
static const struct snapshot_write *last_required(const struct snapshots *snapshots,
                                                  const struct known_snapshot *snapshot,
                                                  unsigned key)
{
    const struct snapshot_write *last = NULL;
    for (size_t i = 0; i < snapshots->write_count; i++) {
        const struct snapshot_write *write = &snapshots->writes[i];
        if (write->key == key && is_required(snapshot, write) &&
            (last == NULL || write->began_tick > last->began_tick))
            last = write;
    }
    return last;
}

bool oracle_predates_audits(const struct sim *sim, unsigned key)
{
    for (size_t i = 0; i < sim->snapshots->write_count; i++) {
        const struct snapshot_write *write = &sim->snapshots->writes[i];
        if (write->key == key && write->before_audits && !write->refused)
            return true;
    }
    return false;
}

/* Before protocol version 6, a sloppy put is eventually consistent also in snapshots. */
static bool may_be_old_sloppy(const struct sim *sim, const struct snapshot_write *write)
{
    return write->before_audits && !write->refused && write->acked_tick == NEVER &&
           check_went_sloppy(sim, slice_public(snapshots_key(write->key)));
}

static bool leaves_absent(const struct known_snapshot *snapshot, const struct snapshot_write *write)
{
    return write->deletes || (write->transient && snapshot->incomplete);
}

/* Returns NULL if the snapshot may contain the write, and otherwise the reason. */
static const char *objection(const struct sim *sim, const struct known_snapshot *snapshot,
                             const struct snapshot_write *write,
                             const struct snapshot_write *required)
{
    if (write->refused)
        return "was refused";
    if (began_too_late(sim, snapshot, write) && !may_be_old_sloppy(sim, write))
        return "began after it";
    if (required != NULL && write->acked_tick < required->began_tick)
        return "was replaced before it";
    return NULL;
}

static bool may_be_absent(const struct sim *sim, const struct known_snapshot *snapshot,
                          unsigned key, const struct snapshot_write *required)
{
    for (size_t i = 0; i < sim->snapshots->write_count; i++) {
        const struct snapshot_write *write = &sim->snapshots->writes[i];
        if (write->key == key && leaves_absent(snapshot, write) &&
            objection(sim, snapshot, write, required) == NULL)
            return true;
    }
    return required == NULL;
}

static void check_bounds(struct sim *sim, const struct known_snapshot *snapshot, unsigned key,
                         uint64_t write)
{
    const struct snapshots *snapshots = sim->snapshots;
    unsigned long long time_us = snapshot->time_us;
    const struct snapshot_write *required = last_required(snapshots, snapshot, key);
    if (write == 0 && !may_be_absent(sim, snapshot, key, required))
        sim_fail(sim, "snapshot %llu lacks key %u, which write %zu had put before it", time_us, key,
                 (size_t)(required - snapshots->writes) + 1);
    const char *why =
        write != 0 ? objection(sim, snapshot, &snapshots->writes[write - 1], required) : NULL;
    if (write != 0 && leaves_absent(snapshot, &snapshots->writes[write - 1]))
        why = "is of a transient file";
    if (why != NULL)
        sim_fail(sim, "snapshot %llu has write %llu of key %u, which %s", time_us,
                 (unsigned long long)write, key, why);
}

void oracle_narrow(struct sim *sim, struct known_snapshot *snapshot, uint64_t requested_tick,
                   uint64_t answered_tick)
{
    snapshot->requested_tick = max_u64(snapshot->requested_tick, requested_tick);
    snapshot->fixed_tick = min_u64(snapshot->fixed_tick, answered_tick);
    for (unsigned key = 0; key < SNAPSHOT_KEYS; key++)
        if (snapshot->read[key] != NEVER)
            check_bounds(sim, snapshot, key, snapshot->read[key]);
}

/* Returns true if a read of the key that gave `number` may have shown such a put. */
static bool may_show_old_sloppy(const struct sim *sim, const struct known_snapshot *snapshot,
                                unsigned key, uint64_t number)
{
    for (size_t i = 0; i < sim->snapshots->write_count; i++) {
        const struct snapshot_write *write = &sim->snapshots->writes[i];
        if (write->key == key && (number == 0 ? leaves_absent(snapshot, write) : number == i + 1) &&
            may_be_old_sloppy(sim, write))
            return true;
    }
    return false;
}

void oracle_check(struct sim *sim, struct known_snapshot *snapshot, unsigned key, uint64_t write)
{
    uint64_t before = snapshot->read[key];
    sim->snapshot_reads++;
    if (before == write)
        return;
    if (before != NEVER && !may_show_old_sloppy(sim, snapshot, key, write) &&
        !may_show_old_sloppy(sim, snapshot, key, before))
        sim_fail(sim, "snapshot %llu has changed: key %u had write %llu, and now has %llu",
                 (unsigned long long)snapshot->time_us, key, (unsigned long long)before,
                 (unsigned long long)write);
    check_bounds(sim, snapshot, key, write);
    snapshot->read[key] = write;
}
