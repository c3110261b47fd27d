/* repair: begins a round at every storing member that is alive, then asks each how far it is until
 * all have compared what they can and read their copies. On a terminal one line shows all of them.
 * Enters from toystore.c; leaves to the members by remote.h. */
#include "cli/cmd/repair.h"

#include "base/hash.h"
#include "base/quote.h"
#include "cli/client/waiting.h"
#include "cli/watch.h"
#include "verdict/fields.h"
#include "verdict/verdict.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { MEMBERS_MAX = 1024, POLL_MS = 250, ADDRESS_SIZE = 300, STILL_S = 30, HEALTH_MS = 3000 };

struct site {
    char address[ADDRESS_SIZE];
    struct remote *remote;
    json_t *progress; /* the last that it told */
    long long read_before, damaged_before, mended_before;
    long long done_before; /* what of it was done at the last look */
    time_t moved_s;        /* when that was more than before */
    long long swept_before, missing_before;
    long long passes_before; /* of the node's fetching of missing chunks */
    long long others_found;  /* chunks that the other nodes have got back, at the last look */
    long long lost_before;   /* files that the node had found lost */
    struct stall stall;
    json_t *troubles; /* lines that say what could not be repaired; NULL: nothing */
    enum { REPLICA_NOT_MISSED, REPLICA_AWAITED, REPLICA_RETURNED } outage;
    bool done;
};

struct round {
    struct site *sites;
    size_t count;
    unsigned unreached; /* storing members that are dead, or do not answer */
    struct remote *remote;
    uint64_t health_asked_ms;
    json_t *broken, *unwritable; /* the warning about a node whose store is so, or NULL */
};

static long long number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static const char *text(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value ? value : "";
}

static void site_lost(struct round *round, struct site *site, const char *why)
{
    fprintf(stderr, "toystore: %s: %s\n", site->address, why);
    site->done = true;
    round->unreached++;
    if (site->remote != NULL)
        remote_close(site->remote);
    site->remote = NULL;
}

/* Updates site->progress. Returns false, with the cause in `why`, if the node has sent none. */
static bool site_try(struct site *site, enum round_step step, char why[ADDRESS_SIZE])
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *told = NULL;
    bool alive = remote_round(site->remote, step, &status, &told);
    json_t *progress = alive && status == TOYSTORE_OK ? json_loads(told, 0, NULL) : NULL;
    if (progress != NULL) {
        json_decref(site->progress);
        site->progress = progress;
    } else {
        snprintf(why, ADDRESS_SIZE, "%s",
                 !alive          ? remote_error(site->remote)
                 : told && *told ? told
                                 : toystore_status_meaning(status));
    }
    free(told);
    return progress != NULL;
}

static void site_ask(struct round *round, struct site *site, enum round_step step)
{
    char why[ADDRESS_SIZE];
    if (!site_try(site, step, why))
        site_lost(round, site, why);
}

/* Returns the node's status report, or NULL if it does not answer. */
static json_t *site_status(const struct site *site)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    bool alive = remote_report(site->remote, "status", slice_str(""), &status, &body);
    json_t *report = alive && status == TOYSTORE_OK ? json_loads(body, 0, NULL) : NULL;
    free(body);
    return report;
}

static void site_begin(struct round *round, struct site *site)
{
    char error[ADDRESS_SIZE];
    site->remote = remote_open(site->address, error, sizeof error);
    if (site->remote == NULL) {
        fprintf(stderr, "toystore: %s: %s\n", site->address, error);
        site->done = true;
        round->unreached++;
        return;
    }
    json_t *report = site_status(site);
    site->lost_before = number(report, "lost_files_found");
    json_decref(report);
    site_ask(round, site, ROUND_BEGIN);
    site->read_before = number(site->progress, "read");
    site->damaged_before = number(site->progress, "damaged");
    site->mended_before = number(site->progress, "mended");
    site->swept_before = number(site->progress, "chunks_swept");
    site->passes_before = number(site->progress, "fetch_passes");
    site->missing_before = number(site->progress, "chunks_missing");
}

/* ---- a node that restarts ---- */

/* Returns true once the node has sent its progress on a new connection. */
static bool site_reconnect(struct site *site)
{
    char why[ADDRESS_SIZE];
    uint64_t end_ms = watch_now_ms() + WAITING_BLOCKED_MS;
    waiting_for("%s to return and continue its repair", text(site->progress, "name"));
    do {
        if (site->remote != NULL)
            remote_close(site->remote);
        site->remote = NULL;
        waiting_sleep(POLL_MS);
        site->remote = remote_open(site->address, why, sizeof why);
        if (site->remote != NULL && site_try(site, ROUND_POLL, why))
            return true;
    } while (watch_now_ms() < end_ms);
    return false;
}

/* A new process counts from 0. Moves the starting points, so that the totals include `last`. */
static void carry_counters(struct site *site, const json_t *last)
{
    const json_t *p = site->progress;
    site->passes_before = number(p, "fetch_passes");
    if (field_is(p, "process", text(last, "process")))
        return;
    site->lost_before = 0;
    site->read_before -= number(last, "read");
    site->damaged_before -= number(last, "damaged");
    site->mended_before -= number(last, "mended");
    site->swept_before -= number(last, "chunks_swept");
}

/* Asks for the progress. If the connection has ended, waits for the node and continues its round;
 * but a restart may hide a loss, so not if the node had corrupt data left. A scrub that was running
 * and is not any more may have been forgotten, and begins again. */
static void site_poll(struct round *round, struct site *site)
{
    char why[ADDRESS_SIZE];
    if (site_try(site, ROUND_POLL, why))
        return;
    json_t *last = json_incref(site->progress);
    bool had_mended_all = number(last, "damaged") - site->damaged_before <=
                          number(last, "mended") - site->mended_before;
    if (*text(last, "process") != '\0' && had_mended_all && site_reconnect(site)) {
        bool has_stopped =
            field_is_true(last, "reading") && !field_is_true(site->progress, "reading");
        carry_counters(site, last);
        remote_reopen(round->remote); /* it may lead to the same node */
        site_ask(round, site, has_stopped ? ROUND_BEGIN : ROUND_CONTINUE);
        for (size_t i = 0; i < round->count; i++) {
            round->sites[i].moved_s = 0;
            round->sites[i].stall = (struct stall){0};
            if (&round->sites[i] != site)
                round->sites[i].outage = REPLICA_AWAITED;
        }
    } else {
        site_lost(round, site, why);
    }
    json_decref(last);
}

/* ---- the sites ---- */

/* Returns the ids of the decommissioned nodes that are off, which need no repair. May be NULL. */
static json_t *list_departed(struct remote *remote, const json_t *members)
{
    bool has_outsider = false;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        has_outsider |= field_is_true(member, "storing") && !field_is_true(member, "in_ring");
    }
    if (!has_outsider)
        return NULL;
    struct health health;
    health_ask(remote, &health);
    json_t *departed = json_incref(health.verdict.departed);
    health_free(&health);
    return departed;
}

static bool needs_repair(const json_t *member, const json_t *departed)
{
    return field_is_true(member, "storing") && strcmp(text(member, "state"), "left") != 0 &&
           !list_has_text(departed, text(member, "id"));
}

/* Returns the name of a dead member that needs a repair, or NULL. */
static const char *find_dead(const json_t *members, const json_t *departed)
{
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (needs_repair(member, departed) && strcmp(text(member, "state"), "dead") == 0)
            return text(member, "name");
    }
    return NULL;
}

static void find_sites(struct round *round, json_t *members, const json_t *departed)
{
    size_t i;
    json_t *member;
    json_array_foreach(members, i, member)
    {
        if (!needs_repair(member, departed) || round->count == MEMBERS_MAX)
            continue;
        if (strcmp(text(member, "state"), "dead") == 0) {
            fprintf(stderr,
                    "toystore: %s is dead and was not repaired; start it and repeat the command\n",
                    text(member, "name"));
            round->unreached++;
            continue;
        }
        const char *host = text(member, "host");
        snprintf(round->sites[round->count++].address, ADDRESS_SIZE,
                 strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host, number(member, "rpc_port"));
    }
}

static void print_site(const struct site *site, bool json)
{
    const json_t *p = site->progress;
    long long read = number(p, "read") - site->read_before;
    long long found = number(p, "damaged") - site->damaged_before;
    long long still = number(p, "damaged_now"), damaged = found > still ? found : still;
    long long mended = number(p, "mended") - site->mended_before;
    long long left = number(p, "left"), compared = number(p, "partitions") - left;
    long long freed = number(p, "chunks_swept") - site->swept_before;
    char *name = json_dumps(json_object_get(p, "name"), JSON_ENCODE_ANY);
    if (json)
        printf("{\"name\": %s, \"compared\": %lld, \"left\": %lld, \"read\": %lld, "
               "\"damaged\": %lld, \"mended\": %lld, \"chunks_missing\": %lld, "
               "\"chunks_freed\": %lld, \"chunks_in_grace\": %lld}\n",
               name ? name : "\"\"", compared, left, read, damaged, mended,
               number(p, "chunks_missing"), freed, number(p, "chunks_in_grace"));
    else
        printf(WORDING("%s: %lld partitions compared, %lld waiting for unreachable replicas, %lld "
                       "values scrubbed, %lld corrupt, %lld repaired\n",
                       "%s: %lld partitions compared, %lld wait for owners that cannot be reached, "
                       "%lld copies read, %lld damaged, %lld mended\n"),
               text(p, "name"), compared, left, read, damaged, mended);
    free(name);
    fflush(stdout);
    if (!json && freed > 0)
        fprintf(stderr,
                "toystore: %s: deleted %lld unreferenced chunk%s; snapshots that were taken in the "
                "meantime keep the space until they expire\n",
                text(p, "name"), freed, freed == 1 ? "" : "s");
}

/* Explains the unreferenced chunks that remain. Returns false if the node could not check all. */
static bool report_sweep(const json_t *p)
{
    long long waiting = number(p, "chunks_in_grace"), undecided = number(p, "chunks_undecided");
    bool is_done = strcmp(text(p, "sweep"), "done") == 0;
    if (!is_done && strcmp(text(p, "sweep"), "blocked") != 0 &&
        strcmp(text(p, "sweep"), "running") != 0)
        return true; /* before protocol version 6 */
    if (!is_done)
        fprintf(stderr,
                "toystore: %s: unreferenced chunks were not freed, because a storage node is down "
                "or data is being rebalanced; repeat the command after toystore status --wait\n",
                text(p, "name"));
    if (is_done && undecided > 0)
        fprintf(stderr,
                "toystore: %s: %lld chunks may be unreferenced, but a member does not answer or "
                "their file records (such as %s) cannot be read; see toystore members, and repeat "
                "the command\n",
                text(p, "name"), undecided, quote_name(text(p, "undecided_record")));
    if (is_done && waiting > 0)
        fprintf(stderr,
                "toystore: %s: %lld unreferenced chunks are kept for a mount that may still "
                "return, or that the nodes may have forgotten in a restart; that lasts up to %lld "
                "s, so repeat the command then\n",
                text(p, "name"), waiting, number(p, "grace_seconds"));
    return is_done && undecided == 0;
}

/* What everybody still has to do, as one line that is written over. */
static void show(const struct round *round)
{
    long long partitions = 0, left = 0, permille = 0, sites = 0;
    for (size_t i = 0; i < round->count; i++) {
        const json_t *p = round->sites[i].progress;
        if (p == NULL)
            continue;
        sites++;
        partitions += number(p, "partitions");
        left += number(p, "left");
        permille += json_is_true(json_object_get(p, "reading")) ? number(p, "read_permille") : 1000;
    }
    enum { WIDTH = 30 };
    long long share = sites ? permille / sites : 1000;
    if (partitions > 0)
        share = (share + (partitions - left) * 1000 / partitions) / 2;
    char bar[WIDTH + 1] = {0};
    for (int i = 0; i < WIDTH; i++)
        bar[i] = i < share * WIDTH / 1000 ? '#' : '.';
    fprintf(stderr, "\r[%s] %lld of %lld partitions compared, %lld %% scrubbed   ", bar,
            partitions - left, partitions, sites ? permille / sites / 10 : 100);
}

/* Has nothing been done for so long that what is still wanted may never be? */
static bool stands_still(struct site *site)
{
    const json_t *p = site->progress;
    long long done = number(p, "mended") - number(p, "left") - number(p, "damaged_now") -
                     number(p, "chunks_to_fetch");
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
    return number(p, "chunks_missing") == 0 ||
           (number(p, "fetch_passes") > site->passes_before &&
            number(p, "chunks_to_fetch") == number(p, "chunks_blocked"));
}

static bool concerns_data(const json_t *trouble)
{
    const char *what = text(trouble, "what");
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
        json_array_append_new(site->troubles,
                              json_sprintf("%s: no readable copy: %s", text(report, "name"), name));
    }
    if (strcmp(text(report, "lost_files_listed"), "some") == 0)
        json_array_append_new(site->troubles,
                              json_sprintf("%s: there may be more such files; restore or delete "
                                           "these, and repeat the command",
                                           text(report, "name")));
}

/* Corrupt copies are repaired soon after they were read. Returns true if they have been, or will
 * not be; site->troubles then says why. */
static bool is_mended(struct site *site, bool still)
{
    long long missing = number(site->progress, "chunks_missing");
    bool ends = true;
    json_decref(site->troubles);
    site->troubles = json_array();
    if (number(site->progress, "damaged_now") == 0 && missing == 0)
        return true;
    json_t *report = site_status(site);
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
        json_array_append_new(site->troubles, json_string(text(trouble, "text")));
        ends = ends && json_is_true(json_object_get(trouble, "ends")) &&
               strcmp(text(trouble, "what"), "disk_absent") != 0;
    }
    add_lost_files(site, report);
    if (missing > 0 && json_array_size(site->troubles) == 0)
        json_array_append_new(site->troubles,
                              json_sprintf("%s still lacks %lld chunks%s; see toystore disks",
                                           text(site->progress, "name"), missing,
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
    json_t *report = site_status(site);
    bool is_checking = json_is_true(json_object_get(report, "lost_files_checking"));
    if (report == NULL)
        json_array_append_new(site->troubles,
                              json_sprintf("%s returned no status, so its losses are unknown; see "
                                           "toystore losses",
                                           site->address));
    else if (is_checking || number(report, "lost_files_found") > site->lost_before)
        json_array_append_new(site->troubles,
                              json_sprintf("%s has found data that no node can read; toystore "
                                           "losses lists the files",
                                           text(report, "name")));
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
    const long long scrub[] = {number(p, "read"), number(p, "read_permille"),
                               number(p, "chunks_scrubbed")};
    const long long rest[] = {number(p, "left"), number(p, "mended"), number(p, "chunks_swept"),
                              number(p, "chunks_to_fetch"), field_is(p, "sweep", "running"),
                              number(p, "sweep_read")};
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
    if (scrubs && !field_is(obstacle, "node", text(p, "name")))
        obstacle = NULL; /* a scrub needs no other node */
    if (obstacle != NULL ? still_ms < STILL_S * UINT64_C(1000)
                         : hides_progress || still_ms < WAITING_STALLED_MS)
        return false;
    if (site->troubles == NULL)
        site->troubles = json_array();
    json_array_append_new(site->troubles,
                          json_sprintf("%s cannot finish the repair: %s", text(p, "name"),
                                       obstacle != NULL
                                           ? text(obstacle, "line")
                                           : "it has stopped making progress; see its log"));
    return true;
}

static void explain_wait(const struct round *round, const struct site *site)
{
    const json_t *p = site->progress;
    const char *name = text(p, "name");
    if (field_is_true(p, "reading"))
        waiting_for("%s to scrub its data (%lld %% done)", name, number(p, "read_permille") / 10);
    else if (number(p, "left") > 0)
        waiting_for("%s to compare %lld partitions with the other replicas", name,
                    number(p, "left"));
    else if (field_is(p, "sweep", "running"))
        waiting_for("%s to free unreferenced chunks", name);
    else
        waiting_for("%s to repair its corrupt and missing data", name);
    waiting_because(text(round->unwritable, "line"));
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
        found += number(other->progress, "mended") - other->mended_before + other->missing_before -
                 number(other->progress, "chunks_missing");
        is_reading = is_reading || (!other->done && field_is_true(other->progress, "reading"));
    }
    if (found > site->others_found)
        site->passes_before = number(site->progress, "fetch_passes");
    site->others_found = found;
    return is_reading && number(site->progress, "chunks_missing") > 0 &&
           !field_is_true(site->progress, "reading");
}

/* Returns true if the node has done all that it can. A replica that is recovering a partition can
 * compare it afterwards, so the command waits for it while there is progress. The same holds for a
 * replica that this node cannot reach although the command can: it may only be suspected. */
static bool is_done(const struct round *round, struct site *site)
{
    const json_t *p = site->progress;
    bool still = stands_still(site);
    long long absent = number(p, "absent");
    long long vain = still ? absent + number(p, "recovering") : round->unreached > 0 ? absent : 0;
    bool frees = round->unreached == 0 && strcmp(text(p, "sweep"), "running") == 0;
    return !frees && number(p, "left") <= vain && !json_is_true(json_object_get(p, "reading")) &&
           has_fetched(site) && is_mended(site, still) && has_recorded_losses(site, still);
}

/* A node gives up freeing chunks while it cannot reach another replica. Once that replica has
 * returned, continues the node's round, but only once. */
static void follow_outage(struct round *round, struct site *site, bool terminal)
{
    bool is_blocked = strcmp(text(site->progress, "sweep"), "blocked") == 0;
    bool misses_replica = number(site->progress, "absent") > 0;
    if (site->outage == REPLICA_NOT_MISSED && is_blocked && misses_replica) {
        site->outage = REPLICA_AWAITED;
        if (!terminal)
            fprintf(stderr, "toystore: %s cannot reach another replica; waiting for it\n",
                    text(site->progress, "name"));
    } else if (site->outage == REPLICA_AWAITED && !misses_replica) {
        site->outage = REPLICA_RETURNED;
        site->moved_s = 0;
        site_ask(round, site, ROUND_CONTINUE);
    }
}

/* One look at everybody. False: nothing is left to wait for. */
static bool look(struct round *round, bool json, bool terminal)
{
    bool more = false;
    for (size_t i = 0; i < round->count; i++) {
        struct site *site = &round->sites[i];
        if (site->done)
            continue;
        site_poll(round, site);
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
            print_site(site, json);
        more |= !site->done;
    }
    return more;
}

static int end(struct round *round, bool json, bool terminal)
{
    int status = round->unreached > 0;
    if (terminal)
        fputc('\n', stderr);
    for (size_t i = 0; i < round->count; i++) {
        struct site *site = &round->sites[i];
        if (terminal && site->progress != NULL)
            print_site(site, json);
        status |= number(site->progress, "left") > 0 || json_array_size(site->troubles) > 0;
        status |= !report_sweep(site->progress);
        long long recovering = number(site->progress, "recovering");
        if (recovering > 0)
            fprintf(stderr,
                    "toystore: %s: %lld partition%s not compared, because a replica is still "
                    "recovering %s; repeat the command later\n",
                    text(site->progress, "name"), recovering, recovering == 1 ? " was" : "s were",
                    recovering == 1 ? "it" : "them");
        for (size_t j = 0; j < json_array_size(site->troubles); j++)
            fprintf(stderr, "toystore: %s\n",
                    quote_text(json_string_value(json_array_get(site->troubles, j))));
        json_decref(site->troubles);
        json_decref(site->progress);
        if (site->remote != NULL)
            remote_close(site->remote);
    }
    waiting_end();
    json_decref(round->broken);
    json_decref(round->unwritable);
    free(round->sites);
    return status;
}

/* Returns the node's list of members, or NULL after printing the cause. */
static json_t *read_members(struct remote *remote, const char *node)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    bool alive = remote_report(remote, "members", slice_str(""), &status, &body);
    json_t *members = alive && status == TOYSTORE_OK ? json_loads(body, 0, NULL) : NULL;
    free(body);
    if (members == NULL)
        fprintf(stderr, "toystore: %s: %s\n", node,
                alive ? toystore_status_meaning(status) : remote_error(remote));
    return members;
}

/* A busy node may be listed as dead until it refutes that. Takes `members`, and returns a list
 * without dead storage nodes, or else the last one. Fails like read_members(). */
static json_t *wait_for_dead(struct remote *remote, const char *node, json_t *members,
                             const json_t *departed)
{
    uint64_t end_ms = watch_now_ms() + REPAIR_RETURN_S * UINT64_C(1000);
    const char *dead = find_dead(members, departed);
    if (dead != NULL)
        fprintf(stderr, "toystore: %s does not answer; waiting up to %d s\n", dead,
                REPAIR_RETURN_S);
    while (find_dead(members, departed) != NULL && watch_now_ms() < end_ms) {
        waiting_sleep(POLL_MS);
        json_decref(members);
        members = read_members(remote, node);
    }
    return members;
}

int repair_run(struct remote *remote, const char *node, bool json)
{
    json_t *members = read_members(remote, node);
    json_t *departed = list_departed(remote, members);
    members = wait_for_dead(remote, node, members, departed);
    if (members == NULL) {
        json_decref(departed);
        return 3;
    }
    struct round round = {.sites = base_alloc(MEMBERS_MAX * sizeof *round.sites), .remote = remote};
    find_sites(&round, members, departed);
    json_decref(departed);
    json_decref(members);
    for (size_t i = 0; i < round.count; i++) {
        waiting_for("the node at %s to begin the repair", round.sites[i].address);
        site_begin(&round, &round.sites[i]);
    }
    bool terminal = isatty(STDERR_FILENO) != 0;
    while (look(&round, json, terminal)) {
        if (terminal)
            show(&round);
        waiting_sleep(POLL_MS);
    }
    if (terminal)
        show(&round);
    return end(&round, json, terminal);
}
