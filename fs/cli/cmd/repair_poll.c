/* Decides from the progress of each node whether its repair is done, stuck or worth waiting for,
 * and collects what it could not repair. */
#include "cli/cmd/repair_priv.h"

#include "base/clock.h"
#include "base/hash.h"
#include "base/name_quoting.h"
#include "cli/watch.h"

#include <stdio.h>

enum { STILL_S = 30, HEALTH_MS = 3000 };

#define ADD_TROUBLE(site, ...)                                                                     \
    (*REPORT_APPEND(&(site)->arena, &(site)->troubles) = arena_format(&(site)->arena, __VA_ARGS__))

/* Returns true if the node has not advanced for STILL_S, so that the rest may never be done. */
static bool stands_still(struct site *site)
{
    const struct repair_report *p = site->progress;
    uint64_t done =
        p->mended - p->left - field_or(p->damaged_now, 0) - field_or(p->chunks_to_fetch, 0);
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (site->moved_s == 0 || done != site->done_before || p->reading)
        site->moved_s = now.tv_sec;
    site->done_before = done;
    return now.tv_sec - site->moved_s >= STILL_S;
}

/* Whether the node has tried each of its missing chunks since the repair began. */
static bool has_fetched(const struct site *site)
{
    const struct repair_report *p = site->progress;
    return field_or(p->chunks_missing, 0) == 0 ||
           (field_or(p->fetch_passes, 0) > site->passes_before &&
            field_or(p->chunks_to_fetch, 0) == field_or(p->chunks_blocked, 0));
}

static bool concerns_data(const struct trouble_info *trouble)
{
    const char *what = trouble->what;
    return strncmp(what, "copies_", 7) == 0 || strncmp(what, "chunks_", 7) == 0 ||
           strcmp(what, "disk_absent") == 0;
}

static void add_lost_files(struct site *site, const struct status_report *report)
{
    struct text_list files = report->storage.lost_files;
    /* JSON cannot hold every name as it is. An older node sends only that list. */
    struct text_list quoted = report->storage.lost_files_quoted;
    for (size_t i = 0; i < files.count; i++) {
        const char *name = i < quoted.count ? quoted.items[i] : quote_name(files.items[i]);
        ADD_TROUBLE(site, "%s: no readable copy: %s", report->name, name);
    }
    if (field_is(report->storage.lost_files_listed, "some"))
        ADD_TROUBLE(site,
                    "%s: there may be more such files; restore or delete "
                    "these, and repeat the command",
                    report->name);
}

/* Corrupt copies are repaired soon after they were read. Returns true if they have been, or will
 * not be; site->troubles then says why. */
static bool is_repaired(struct site *site, bool still)
{
    unsigned long long missing = field_or(site->progress->chunks_missing, 0);
    bool ends = true;
    arena_free(&site->arena);
    site->troubles = (struct text_list){0};
    if (field_or(site->progress->damaged_now, 0) == 0 && missing == 0)
        return true;
    struct status_report *report = REMOTE_FETCH(status_report, site->remote, "status", "");
    if (report == NULL) {
        ADD_TROUBLE(site, "%s has corrupt data and returned no status; see toystore status",
                    site->address);
        return still;
    }
    FOR_ITEMS (trouble, report->troubles) {
        if (!concerns_data(trouble))
            continue;
        ADD_TROUBLE(site, "%s", trouble->text);
        ends = ends && trouble->ends && !field_is(trouble->what, "disk_absent");
    }
    add_lost_files(site, report);
    if (missing > 0 && site->troubles.count == 0)
        ADD_TROUBLE(site, "%s still lacks %llu chunks%s; see toystore disks", site->progress->name,
                    missing, verdict_fetch_wait(report));
    bool is_naming = report->storage.lost_files.is_null;
    report_free(report);
    return (!ends && !is_naming) || still;
}

/* Returns true once the node has recorded the losses that it has found. Some are not corrupt copies
 * any more: a record that all replicas have given up, and a chunk that only snapshots contain. */
static bool has_recorded_losses(struct site *site, bool still)
{
    struct status_report *report = REMOTE_FETCH(status_report, site->remote, "status", "");
    bool is_checking = report != NULL && field_or(report->lost_files_checking, false);
    if (report == NULL)
        ADD_TROUBLE(site,
                    "%s returned no status, so its losses are unknown; see "
                    "toystore losses",
                    site->address);
    else if (is_checking || field_or(report->lost_files_found, 0) > site->lost_before)
        ADD_TROUBLE(site,
                    "%s has found data that no node can read; toystore "
                    "losses lists the files",
                    report->name);
    report_free(report);
    return !is_checking || still;
}

/* Finds out, at most every HEALTH_MS, whether some node cannot store. */
static void look_for_obstacles(struct round *round)
{
    if (monotonic_ms() < round->health_asked_ms + HEALTH_MS)
        return;
    health_free(&round->health);
    health_ask(round->remote, &round->health);
    round->health_asked_ms = monotonic_ms();
}

/* Returns for how long the node has not advanced. A slow scrub always runs in the background, so
 * the scrub's counters mean progress only while the requested one runs. */
static uint64_t site_still_ms(struct site *site)
{
    const struct repair_report *p = site->progress;
    const uint64_t scrub[] = {p->read, p->read_permille, field_or(p->chunks_scrubbed, 0)};
    const uint64_t rest[] = {p->left,
                             p->mended,
                             field_or(p->chunks_swept, 0),
                             field_or(p->chunks_to_fetch, 0),
                             field_is(p->sweep, "running"),
                             field_or(p->sweep_read, 0)};
    struct slice counters =
        p->reading ? slice_of(scrub, sizeof scrub) : slice_of(rest, sizeof rest);
    return stall_ms(&site->stall, hash64(counters));
}

/* Returns true, after adding the cause to site->troubles, if the node's round cannot finish. A
 * replica that answers but cannot store is neither absent nor recovering. An older node
 * reports no progress of its sweep, so only a broken store ends the wait for that. */
static bool is_stuck(struct round *round, struct site *site)
{
    const struct repair_report *p = site->progress;
    bool scrubs = p->reading;
    bool frees = field_is(p->sweep, "running");
    bool hides_progress = frees && !p->sweep_read.is_known;
    uint64_t still_ms = site_still_ms(site);
    if (still_ms >= HEALTH_MS)
        look_for_obstacles(round);
    const struct warning_info *obstacle = health_obstacle(
        &round->health, scrubs || frees ? OBSTACLE_BROKEN_STORE : OBSTACLE_FULL_STORE);
    if (scrubs && obstacle != NULL && !field_is(obstacle->node, p->name))
        obstacle = NULL; /* a scrub needs no other node */
    if (obstacle != NULL ? still_ms < STILL_S * UINT64_C(1000)
                         : hides_progress || still_ms < WAITING_STALLED_MS)
        return false;
    ADD_TROUBLE(site, "%s cannot finish the repair: %s", p->name,
                obstacle != NULL ? obstacle->line : "it has stopped making progress; see its log");
    return true;
}

static void explain_wait(const struct round *round, const struct site *site)
{
    const struct repair_report *p = site->progress;
    const char *name = p->name;
    if (p->reading)
        waiting_for("%s to scrub its data (%llu %% done)", name, p->read_permille / 10);
    else if (p->left > 0)
        waiting_for("%s to compare %llu partitions with the other replicas", name, p->left);
    else if (field_is(p->sweep, "running"))
        waiting_for("%s to free unreferenced chunks", name);
    else
        waiting_for("%s to repair its corrupt and missing data", name);
    const struct warning_info *obstacle = health_obstacle(&round->health, OBSTACLE_FULL_STORE);
    waiting_because(obstacle != NULL ? obstacle->line : "");
}

/* Returns true while another node may still find, on its own disks, a chunk that this node lacks.
 * After each such find, this node must try its missing chunks again. */
static bool awaits_others(const struct round *round, struct site *site)
{
    long long found = 0;
    bool is_reading = false;
    for (size_t i = 0; i < round->count; i++) {
        const struct site *other = &round->sites[i];
        if (other == site || other->remote == NULL)
            continue;
        found += (long long)(other->progress->mended - other->repaired_before +
                             other->missing_before - field_or(other->progress->chunks_missing, 0));
        is_reading = is_reading || (!other->done && other->progress->reading);
    }
    if (found > site->others_found)
        site->passes_before = field_or(site->progress->fetch_passes, 0);
    site->others_found = found;
    return is_reading && field_or(site->progress->chunks_missing, 0) > 0 &&
           !site->progress->reading;
}

/* Returns true if the node has done all that it can. A replica that is recovering a partition can
 * compare it afterwards, so the command waits for it while there is progress. The same holds for a
 * replica that this node cannot reach although the command can: it may only be suspected. */
static bool is_done(const struct round *round, struct site *site)
{
    const struct repair_report *p = site->progress;
    bool still = stands_still(site);
    uint64_t absent = p->absent;
    uint64_t vain = still ? absent + field_or(p->recovering, 0) : round->unreached > 0 ? absent : 0;
    bool frees = round->unreached == 0 && field_is(p->sweep, "running");
    return !frees && p->left <= vain && !p->reading && has_fetched(site) &&
           is_repaired(site, still) && has_recorded_losses(site, still);
}

/* A node gives up freeing chunks while it cannot reach another replica. Once that replica has
 * returned, continues the node's round, but only once. */
static void follow_outage(struct round *round, struct site *site, bool terminal)
{
    bool is_blocked = field_is(site->progress->sweep, "blocked");
    bool misses_replica = site->progress->absent > 0;
    if (site->outage == REPLICA_NOT_MISSED && is_blocked && misses_replica) {
        site->outage = REPLICA_AWAITED;
        if (!terminal)
            fprintf(stderr, "toystore: %s cannot reach another replica; waiting for it\n",
                    site->progress->name);
    } else if (site->outage == REPLICA_AWAITED && !misses_replica) {
        site->outage = REPLICA_RETURNED;
        site->moved_s = 0;
        repair_site_ask(round, site, ROUND_CONTINUE);
    }
}

bool repair_poll(struct round *round, bool json, bool terminal)
{
    bool more = false;
    for (size_t i = 0; i < round->count; i++) {
        struct site *site = &round->sites[i];
        if (site->done)
            continue;
        repair_site_poll(round, site);
        if (!site->done && round->unreached == 0)
            follow_outage(round, site, terminal);
        if (site->done)
            continue;
        if (awaits_others(round, site)) {
            site->stall = (struct stall){0};
            more = true;
            continue;
        }
        site->done = is_done(round, site) || is_stuck(round, site);
        if (!site->done && !more)
            explain_wait(round, site);
        if (site->done && !terminal)
            repair_print_site(site, json);
        more |= !site->done;
    }
    return more;
}
