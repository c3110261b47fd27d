/* Decides from the progress of each node whether its repair is done, stuck or worth waiting for,
 * and collects what it could not repair. */
#include "cli/cmd/repair_priv.h"

#include "base/hash.h"
#include "base/quote.h"
#include "cli/watch.h"
#include "verdict/verdict.h"

#include <stdio.h>

enum { STILL_S = 30, HEALTH_MS = 3000 };

/* Returns true if the node has not advanced for STILL_S, so that the rest may never be done. */
static bool stands_still(struct site *site)
{
    const json_t *p = site->progress;
    long long done = field_number(p, "mended") - field_number(p, "left") -
                     field_number(p, "damaged_now") - field_number(p, "chunks_to_fetch");
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (site->moved_s == 0 || done != site->done_before ||
        json_is_true(json_object_get(p, "reading")))
        site->moved_s = now.tv_sec;
    site->done_before = done;
    return now.tv_sec - site->moved_s >= STILL_S;
}

/* Whether the node has tried each of its missing chunks since the repair began. */
static bool has_fetched(const struct site *site)
{
    const json_t *p = site->progress;
    return field_number(p, "chunks_missing") == 0 ||
           (field_number(p, "fetch_passes") > site->passes_before &&
            field_number(p, "chunks_to_fetch") == field_number(p, "chunks_blocked"));
}

static bool concerns_data(const json_t *trouble)
{
    const char *what = field_text(trouble, "what");
    return strncmp(what, "copies_", 7) == 0 || strncmp(what, "chunks_", 7) == 0 ||
           strcmp(what, "disk_absent") == 0;
}

static void add_lost_files(struct site *site, const json_t *report)
{
    const json_t *files = json_object_get(report, "lost_files");
    /* JSON cannot hold every name as it is. An older node sends only that list. */
    const json_t *quoted = json_object_get(report, "lost_files_quoted");
    for (size_t i = 0; i < json_array_size(files); i++) {
        const char *name = json_string_value(json_array_get(quoted, i));
        name = name != NULL ? name : quote_name(json_string_value(json_array_get(files, i)));
        json_array_append_new(site->troubles, json_sprintf("%s: no readable copy: %s",
                                                           field_text(report, "name"), name));
    }
    if (strcmp(field_text(report, "lost_files_listed"), "some") == 0)
        json_array_append_new(site->troubles,
                              json_sprintf("%s: there may be more such files; restore or delete "
                                           "these, and repeat the command",
                                           field_text(report, "name")));
}

/* Corrupt copies are repaired soon after they were read. Returns true if they have been, or will
 * not be; site->troubles then says why. */
static bool is_repaired(struct site *site, bool still)
{
    long long missing = field_number(site->progress, "chunks_missing");
    bool ends = true;
    json_decref(site->troubles);
    site->troubles = json_array();
    if (field_number(site->progress, "damaged_now") == 0 && missing == 0)
        return true;
    json_t *report = repair_site_status(site);
    const json_t *troubles = json_object_get(report, "troubles");
    if (report == NULL)
        json_array_append_new(
            site->troubles,
            json_sprintf("%s has corrupt data and returned no status; see toystore status",
                         site->address));
    for (size_t i = 0; i < json_array_size(troubles); i++) {
        const json_t *trouble = json_array_get(troubles, i);
        if (!concerns_data(trouble))
            continue;
        json_array_append_new(site->troubles, json_string(field_text(trouble, "text")));
        ends = ends && json_is_true(json_object_get(trouble, "ends")) &&
               strcmp(field_text(trouble, "what"), "disk_absent") != 0;
    }
    add_lost_files(site, report);
    if (missing > 0 && json_array_size(site->troubles) == 0)
        json_array_append_new(site->troubles,
                              json_sprintf("%s still lacks %lld chunks%s; see toystore disks",
                                           field_text(site->progress, "name"), missing,
                                           verdict_node_wait(report, "chunks_to_fetch",
                                                             (char[VERDICT_WAIT_SIZE]){0})));
    bool is_naming = json_is_null(json_object_get(report, "lost_files"));
    json_decref(report);
    return (!ends && !is_naming) || still;
}

/* Returns true once the node has recorded the losses that it has found. Some are not corrupt copies
 * any more: a record that all replicas have given up, and a chunk that only snapshots contain. */
static bool has_recorded_losses(struct site *site, bool still)
{
    json_t *report = repair_site_status(site);
    bool is_checking = json_is_true(json_object_get(report, "lost_files_checking"));
    if (report == NULL)
        json_array_append_new(site->troubles,
                              json_sprintf("%s returned no status, so its losses are unknown; see "
                                           "toystore losses",
                                           site->address));
    else if (is_checking || field_number(report, "lost_files_found") > site->lost_before)
        json_array_append_new(site->troubles,
                              json_sprintf("%s has found data that no node can read; toystore "
                                           "losses lists the files",
                                           field_text(report, "name")));
    json_decref(report);
    return !is_checking || still;
}

/* Finds out, at most every HEALTH_MS, whether some node cannot store. */
static void look_for_obstacles(struct round *round)
{
    struct health health;
    if (watch_now_ms() < round->health_asked_ms + HEALTH_MS)
        return;
    health_ask(round->remote, &health);
    json_decref(round->broken);
    json_decref(round->unwritable);
    round->broken = json_deep_copy(health_obstacle(&health, OBSTACLE_BROKEN_STORE));
    round->unwritable = json_deep_copy(health_obstacle(&health, OBSTACLE_FULL_STORE));
    round->health_asked_ms = watch_now_ms();
    health_free(&health);
}

/* Returns for how long the node has not advanced. A slow scrub always runs in the background, so
 * the scrub's counters mean progress only while the requested one runs. */
static uint64_t site_still_ms(struct site *site)
{
    const json_t *p = site->progress;
    const long long scrub[] = {field_number(p, "read"), field_number(p, "read_permille"),
                               field_number(p, "chunks_scrubbed")};
    const long long rest[] = {field_number(p, "left"),         field_number(p, "mended"),
                              field_number(p, "chunks_swept"), field_number(p, "chunks_to_fetch"),
                              field_is(p, "sweep", "running"), field_number(p, "sweep_read")};
    struct slice counters =
        field_is_true(p, "reading") ? slice_of(scrub, sizeof scrub) : slice_of(rest, sizeof rest);
    return stall_ms(&site->stall, hash64(counters));
}

/* Returns true, after adding the cause to site->troubles, if the node's round cannot finish. A
 * replica that answers but cannot store is neither absent nor recovering. An older node
 * reports no progress of its sweep, so only a broken store ends the wait for that. */
static bool is_stuck(struct round *round, struct site *site)
{
    const json_t *p = site->progress;
    bool scrubs = field_is_true(p, "reading");
    bool frees = field_is(p, "sweep", "running");
    bool hides_progress = frees && json_object_get(p, "sweep_read") == NULL;
    uint64_t still_ms = site_still_ms(site);
    if (still_ms >= HEALTH_MS)
        look_for_obstacles(round);
    const json_t *obstacle = scrubs || frees ? round->broken : round->unwritable;
    if (scrubs && !field_is(obstacle, "node", field_text(p, "name")))
        obstacle = NULL; /* a scrub needs no other node */
    if (obstacle != NULL ? still_ms < STILL_S * UINT64_C(1000)
                         : hides_progress || still_ms < WAITING_STALLED_MS)
        return false;
    if (site->troubles == NULL)
        site->troubles = json_array();
    json_array_append_new(site->troubles,
                          json_sprintf("%s cannot finish the repair: %s", field_text(p, "name"),
                                       obstacle != NULL
                                           ? field_text(obstacle, "line")
                                           : "it has stopped making progress; see its log"));
    return true;
}

static void explain_wait(const struct round *round, const struct site *site)
{
    const json_t *p = site->progress;
    const char *name = field_text(p, "name");
    if (field_is_true(p, "reading"))
        waiting_for("%s to scrub its data (%lld %% done)", name,
                    field_number(p, "read_permille") / 10);
    else if (field_number(p, "left") > 0)
        waiting_for("%s to compare %lld partitions with the other replicas", name,
                    field_number(p, "left"));
    else if (field_is(p, "sweep", "running"))
        waiting_for("%s to free unreferenced chunks", name);
    else
        waiting_for("%s to repair its corrupt and missing data", name);
    waiting_because(field_text(round->unwritable, "line"));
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
        found += field_number(other->progress, "mended") - other->repaired_before +
                 other->missing_before - field_number(other->progress, "chunks_missing");
        is_reading = is_reading || (!other->done && field_is_true(other->progress, "reading"));
    }
    if (found > site->others_found)
        site->passes_before = field_number(site->progress, "fetch_passes");
    site->others_found = found;
    return is_reading && field_number(site->progress, "chunks_missing") > 0 &&
           !field_is_true(site->progress, "reading");
}

/* Returns true if the node has done all that it can. A replica that is recovering a partition can
 * compare it afterwards, so the command waits for it while there is progress. The same holds for a
 * replica that this node cannot reach although the command can: it may only be suspected. */
static bool is_done(const struct round *round, struct site *site)
{
    const json_t *p = site->progress;
    bool still = stands_still(site);
    long long absent = field_number(p, "absent");
    long long vain = still                  ? absent + field_number(p, "recovering")
                     : round->unreached > 0 ? absent
                                            : 0;
    bool frees = round->unreached == 0 && strcmp(field_text(p, "sweep"), "running") == 0;
    return !frees && field_number(p, "left") <= vain &&
           !json_is_true(json_object_get(p, "reading")) && has_fetched(site) &&
           is_repaired(site, still) && has_recorded_losses(site, still);
}

/* A node gives up freeing chunks while it cannot reach another replica. Once that replica has
 * returned, continues the node's round, but only once. */
static void follow_outage(struct round *round, struct site *site, bool terminal)
{
    bool is_blocked = strcmp(field_text(site->progress, "sweep"), "blocked") == 0;
    bool misses_replica = field_number(site->progress, "absent") > 0;
    if (site->outage == REPLICA_NOT_MISSED && is_blocked && misses_replica) {
        site->outage = REPLICA_AWAITED;
        if (!terminal)
            fprintf(stderr, "toystore: %s cannot reach another replica; waiting for it\n",
                    field_text(site->progress, "name"));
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
