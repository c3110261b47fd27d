/* read: the readers of the snapshot workload. They get a key and its chunk, or list the directory,
 * in a snapshot that some node has listed, and pass the results to the oracle.
 *
 * While faults are active any read may fail, but none may find a gap. At the end, in a healthy
 * cluster, the listed snapshots are read once more, and must be complete. */
#include "sim/snapshots/snapshots.h"

#include <stdio.h>
#include <stdlib.h>

enum { LIST_PAGE = 3, VERIFIED_MAX = 6 };

/* ---- the report ---- */

/* The caller frees `out`. */
static const char *report_text(const struct sim_node *node, const char *report, struct buf *out)
{
    core_report(node->core, slice_str(report), slice_of(NULL, 0), out);
    buf_append(out, "", 1);
    return (const char *)out->blob->data;
}

uint64_t snapshots_report_number(const struct sim_node *node, const char *report, const char *name)
{
    struct buf out = {0};
    char field[40];
    snprintf(field, sizeof field, "\"%s\": ", name);
    const char *at = strstr(report_text(node, report, &out), field);
    uint64_t number = at != NULL ? strtoull(at + strlen(field), NULL, 10) : 0;
    buf_free(&out);
    return number;
}

size_t snapshots_list(struct sim *sim, const struct sim_node *node,
                      struct known_snapshot *ret[KNOWN_SNAPSHOTS_MAX])
{
    static const char field[] = "\"us\": ", id_field[] = ", \"id\": ";
    static const char incomplete_field[] = ", \"complete\": false";
    struct buf out = {0};
    size_t count = 0;
    for (const char *at = report_text(node, "moments", &out); (at = strstr(at, field)) != NULL;
         at++) {
        char *end;
        uint64_t time_us = strtoull(at + strlen(field), &end, 10), id = time_us;
        if (strncmp(end, id_field, strlen(id_field)) == 0)
            id = strtoull(end + strlen(id_field), &end, 10);
        struct known_snapshot *snapshot = oracle_snapshot(sim, id, time_us);
        if (snapshot != NULL && strncmp(end, incomplete_field, strlen(incomplete_field)) == 0)
            snapshot->incomplete = true;
        if (snapshot != NULL && count < KNOWN_SNAPSHOTS_MAX)
            ret[count++] = snapshot;
    }
    buf_free(&out);
    return count;
}

static bool is_listed(struct sim *sim, const struct sim_node *node,
                      const struct known_snapshot *snapshot)
{
    struct known_snapshot *listed[KNOWN_SNAPSHOTS_MAX];
    for (size_t i = snapshots_list(sim, node, listed); i-- > 0;)
        if (listed[i] == snapshot)
            return true;
    return false;
}

bool snapshots_is_superseded(struct sim *sim, const struct actor *actor)
{
    struct known_snapshot *listed[KNOWN_SNAPSHOTS_MAX];
    if (sim->clock_ahead_max_us + sim->clock_behind_max_us == 0)
        return false;
    for (size_t i = snapshots_list(sim, actor->node, listed); i-- > 0;)
        if (listed[i] != actor->snapshot && listed[i]->time_us == actor->snapshot->time_us)
            return true;
    return false;
}

/* ---- reading ---- */

static bool is_allowed_error(const struct sim *sim, const struct actor *actor,
                             enum toystore_status status)
{
    for (unsigned key = 0; status == TOYSTORE_IO && key < SNAPSHOT_KEYS; key++)
        if ((actor->key == key || actor->key == SNAPSHOT_KEYS) && oracle_predates_audits(sim, key))
            return true;
    /* A disk that needs seconds for a sync can make a read of the settings time out. */
    return status == TOYSTORE_EXPIRED ||
           (status == TOYSTORE_UNAVAILABLE && sim->plan.sync_max_us != 0);
}

static void on_error(struct sim *sim, const struct actor *actor, const char *what,
                     const struct toystore_result *result)
{
    const char *status = toystore_status_word(result->status);
    trace_say(sim, actor->node, "snapshots: %s in %llu: %s", what,
              (unsigned long long)actor->snapshot->time_us, status);
    bool gap = result->message != NULL && strstr(result->message, "has lost this version") != NULL;
    if ((sim->snapshots->verifying || gap) && !is_allowed_error(sim, actor, result->status) &&
        is_listed(sim, actor->node, actor->snapshot))
        sim_fail(sim, "snapshot %llu is listed, but %s (key %u) fails%s: %s",
                 (unsigned long long)actor->snapshot->time_us, what, actor->key,
                 gap ? " for good" : " in a healthy cluster", status);
}

static uint64_t write_in(struct sim *sim, const struct toystore_attributes *attributes,
                         unsigned key)
{
    uint64_t write = (uint64_t)attributes->mtime_ns;
    if (write == 0 || write > sim->snapshots->write_count ||
        sim->snapshots->writes[write - 1].key != key)
        sim_fail(sim, "a snapshot has a version of key %u that nobody wrote", key);
    return write;
}

static void check_bytes(struct sim *sim, const struct actor *actor,
                        const struct toystore_result *result)
{
    if (!slice_equal(slice_public(result->versions[0].value),
                     slice_public(snapshots_value(sim, actor->write))))
        sim_fail(sim, "snapshot %llu has other bytes than write %llu had",
                 (unsigned long long)actor->snapshot->time_us, (unsigned long long)actor->write);
}

static void on_chunk(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK)
        check_bytes(sim, actor, result);
    else
        on_error(sim, actor, "fetching a chunk", result);
}

static void fetch_chunk(struct sim *sim, struct actor *actor)
{
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = snapshots_chunk_key(sim, actor->write)};
    bodies_check_synced(sim, actor->node, slice_public(fetch.key));
    actor_call(sim, actor, &fetch, on_chunk);
}

static void on_get(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    bool found = result->status == TOYSTORE_OK;
    if (!found && result->status != TOYSTORE_NOT_FOUND) {
        on_error(sim, actor, "a get", result);
        return;
    }
    if (snapshots_is_superseded(sim, actor))
        return;
    actor->write = found ? write_in(sim, &result->versions[0].attributes, actor->key) : 0;
    trace_say(sim, actor->node, "snapshots: key %u in %llu has write %llu%s", actor->key,
              (unsigned long long)actor->snapshot->time_us, (unsigned long long)actor->write,
              result->sloppy ? " sloppy" : "");
    oracle_check(sim, actor->snapshot, actor->key, actor->write);
    if (found)
        check_bytes(sim, actor, result);
    if (found && sim->snapshots->writes[actor->write - 1].has_chunk)
        actor_continue(sim, actor, 1, fetch_chunk);
}

static void get_key(struct sim *sim, struct actor *actor)
{
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key = snapshots_key(actor->key),
                                   .op.sequence = actor->snapshot->time_us};
    trace_say(sim, actor->node, "snapshots: gets key %u in %llu", actor->key,
              (unsigned long long)actor->snapshot->time_us);
    actor_call(sim, actor, &get, on_get);
}

#define LISTED_AS_GAP UINT64_MAX

static void list_page(struct sim *sim, struct actor *actor);

static void on_page(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    if (result->status != TOYSTORE_OK) {
        on_error(sim, actor, "a listing", result);
        return;
    }
    if (snapshots_is_superseded(sim, actor))
        return;
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        actor->cookie = entry->cookie;
        /* The page of a slow listing may only say where to continue; see TOYSTORE_LIST_AT. */
        if (entry->kind == TOYSTORE_TOMBSTONE && entry->name.size == 0 && result->more)
            continue;
        unsigned key = (unsigned)(*(const char *)entry->name.data - '0');
        if (key >= SNAPSHOT_KEYS || actor->listed[key] != 0)
            sim_fail(sim, "a snapshot lists an unknown key, or one key twice");
        /* A listing shows a gap as an entry without attributes. Only protocol 5 may leave one. */
        bool is_gap = entry->attributes.mtime_ns == 0 && oracle_predates_audits(sim, key);
        actor->listed[key] = is_gap ? LISTED_AS_GAP : write_in(sim, &entry->attributes, key);
    }
    if (result->more) {
        actor_continue(sim, actor, 1, list_page);
        return;
    }
    for (unsigned key = 0; key < SNAPSHOT_KEYS; key++) {
        trace_say(sim, actor->node, "snapshots: key %u in %llu is listed with write %llu", key,
                  (unsigned long long)actor->snapshot->time_us,
                  (unsigned long long)actor->listed[key]);
        if (actor->listed[key] != LISTED_AS_GAP)
            oracle_check(sim, actor->snapshot, key, actor->listed[key]);
    }
}

static void list_page(struct sim *sim, struct actor *actor)
{
    struct toystore_request list = {.type = TOYSTORE_LIST_AT,
                                    .key = slice_to_public(slice_str(SNAPSHOT_DIRECTORY)),
                                    .after = actor->cookie,
                                    .limit = LIST_PAGE,
                                    .op.sequence = actor->snapshot->time_us};
    actor_call(sim, actor, &list, on_page);
}

/* The newest snapshot races with puts that are still in progress. One that is not listed any more
 * must give its data or an error too. */
static struct known_snapshot *pick_snapshot(struct sim *sim, const struct sim_node *node)
{
    struct snapshots *snapshots = sim->snapshots;
    struct known_snapshot *listed[KNOWN_SNAPSHOTS_MAX];
    size_t count = snapshots_list(sim, node, listed);
    if (snapshots->known_count != 0 && snapshots_chance(sim, sim->plan.unlisted_reads))
        return &snapshots->known[snapshots_between(sim, 0, snapshots->known_count - 1)];
    if (count == 0)
        return NULL;
    return listed[snapshots_chance(sim, 30) ? count - 1 : snapshots_between(sim, 0, count - 1)];
}

void snapshots_read(struct sim *sim)
{
    struct actor *actor = actor_begin(sim, SNAPSHOT_WRITERS, SNAPSHOT_READERS);
    if (actor == NULL)
        return;
    actor->snapshot = pick_snapshot(sim, actor->node);
    actor->key = (unsigned)snapshots_between(sim, 0, SNAPSHOT_KEYS - 1);
    if (actor->snapshot == NULL || snapshots_chance(sim, 10))
        admin_refresh(sim, actor);
    else if (snapshots_chance(sim, 25))
        list_page(sim, actor);
    else
        get_key(sim, actor);
}

/* ---- at the end ---- */

static void run_reader(struct sim *sim, struct known_snapshot *snapshot, unsigned key,
                       actor_step_fn *read)
{
    struct actor *actor = actor_await(sim, SNAPSHOT_WRITERS);
    actor->snapshot = snapshot;
    actor->key = key;
    read(sim, actor);
    sim_wait_for(sim, snapshots_busy, 120 * SECOND, "when all is quiet");
}

static void on_present(struct sim *sim, struct actor *actor, const struct toystore_result *result)
{
    uint64_t *present = &sim->snapshots->present[actor->key];
    *present = result->status == TOYSTORE_NOT_FOUND ? 0 : NEVER;
    if (result->status == TOYSTORE_OK)
        *present = write_in(sim, &result->versions[0].attributes, actor->key);
}

static void get_present(struct sim *sim, struct actor *actor)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = snapshots_key(actor->key), .strict = 1};
    actor_call(sim, actor, &get, on_present);
}

/* All puts have reached their replicas by now, the sloppy ones too. */
static void check_shows_present(struct sim *sim, const struct known_snapshot *snapshot)
{
    for (unsigned key = 0; key < SNAPSHOT_KEYS; key++) {
        uint64_t present = sim->snapshots->present[key], read = snapshot->read[key];
        if (present == NEVER || read == NEVER || read == present ||
            (present != 0 && snapshot->incomplete && sim->snapshots->writes[present - 1].transient))
            continue;
        run_reader(sim, NULL, key, get_present); /* a put in doubt may have surfaced meanwhile */
        if (sim->snapshots->present[key] == present)
            sim_fail(sim, "the last snapshot has write %llu of key %u, but the present has %llu",
                     (unsigned long long)read, key, (unsigned long long)present);
    }
}

/* A hold yields to a full disk, and lapses if its node cannot renew it for 30 s. */
/* The flavour "conflicts" may cut a holder off for more than ten shortened minutes. */
static bool is_held(const struct sim *sim, const struct known_snapshot *snapshot)
{
    const struct sim_node *holder = snapshot->holder;
    return holder != NULL && holder->life == snapshot->holder_life && node_answers(holder) &&
           !sim->disk_was_full && sim->plan.pause_max_us < 10 * SECOND &&
           (sim->plan.flavour != FLAVOUR_CONFLICTS || sim->plan.minute_us == 0);
}

struct known_snapshot *snapshots_read_listed(struct sim *sim, size_t known_count, size_t wanted)
{
    struct snapshots *snapshots = sim->snapshots;
    struct known_snapshot *listed[KNOWN_SNAPSHOTS_MAX];
    struct actor *lister = actor_await(sim, SNAPSHOT_ADMIN);
    const struct sim_node *node = lister->node;
    admin_refresh(sim, lister);
    sim_wait_for(sim, snapshots_busy, 120 * SECOND, "when all is quiet");
    for (size_t i = 0; i < min_size(known_count, snapshots->known_count); i++) {
        const struct known_snapshot *snapshot = &snapshots->known[i];
        if ((snapshot->name[0] != '\0' || is_held(sim, snapshot)) &&
            !is_listed(sim, node, snapshot))
            sim_fail(sim, "snapshot %llu is %s, but not listed any more",
                     (unsigned long long)snapshot->time_us,
                     snapshot->name[0] != '\0' ? "named" : "held");
    }
    size_t count = snapshots_list(sim, node, listed);
    for (size_t i = 0; i < count; i++) {
        if (listed[i] >= &snapshots->known[known_count] ||
            (i + 1 < count && snapshots_between(sim, 1, count) > wanted))
            continue;
        run_reader(sim, listed[i], SNAPSHOT_KEYS, list_page);
        for (unsigned key = 0; key < SNAPSHOT_KEYS; key++)
            run_reader(sim, listed[i], key, get_key);
    }
    return count > 0 ? listed[count - 1] : NULL;
}

void snapshots_verify(struct sim *sim)
{
    sim->snapshots->verifying = true;
    for (unsigned key = 0; key < SNAPSHOT_KEYS; key++)
        run_reader(sim, NULL, key, get_present);
    admin_take_last(sim);
    const struct known_snapshot *last =
        snapshots_read_listed(sim, KNOWN_SNAPSHOTS_MAX, VERIFIED_MAX);
    if (last != NULL)
        check_shows_present(sim, last);
}
