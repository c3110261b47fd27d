/* health: see health.h. A node collects the members' reports itself, as the report "cluster". An
 * older node has no such report, so the command then asks each member. */
#include "client/health/health.h"

#include "base/hash.h"
#include "client/client.h"
#include "client/losses/loss_record.h"
#include "client/wait_messages.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    PATIENCE_MS = 5000,
    CLIENT_PATIENCE_MS = 1000,
    /* Extra time for the node to compute the fault tolerance if a member is silent. */
    SURVEYS_MS = 4000
};

/* Leaves the rest of a limited wait to the other steps. */
static unsigned patience_ms(void)
{
    unsigned left_ms = remote_left_ms();
    return left_ms == 0 ? PATIENCE_MS : (unsigned)min_u64(left_ms / 3 + 1, PATIENCE_MS);
}

/* Returns a report as JSON text, which the caller frees, or NULL. */
static char *ask_text(struct remote *remote, const char *what)
{
    enum toystore_status status;
    char *text;
    if (remote_report(remote, what, slice_str(""), &status, &text) && status == TOYSTORE_OK)
        return text;
    free(text);
    return NULL;
}

/* Adds the member's status report to `cluster`, if the member answers. */
static void ask_member(struct cluster_report *cluster, const struct member_info *member)
{
    char address[MEMBER_ADDRESS_SIZE], error[300];
    struct arena *arena = report_arena(cluster);
    uint64_t limit_ms = min_u64(patience_ms(), member->storing ? PATIENCE_MS : CLIENT_PATIENCE_MS);
    struct remote *remote = remote_open_within(member_info_address(member, address),
                                               (unsigned)limit_ms, error, sizeof error);
    if (remote == NULL)
        return;
    char *status = ask_text(remote, "status");
    if (status != NULL)
        *REPORT_APPEND(arena, &cluster->reports) =
            (struct member_status_info){member->id, slice_str(report_copy(arena, status))};
    free(status);
    remote_close(remote);
}

static struct cluster_report *ask_each_member(struct remote *remote, struct status_report *status)
{
    char *members = ask_text(remote, "members"), *ring = ask_text(remote, "ring");
    struct cluster_report *cluster =
        verdict_local_evidence(json_dumps(report_source(status), 0), members, ring, time(NULL));
    FOR_ITEMS (member, cluster->members)
        if (member_info_is_up(member) && !field_is(member->id, status->id))
            ask_member(cluster, member);
    return cluster;
}

/* Reads the records for a verdict, which also refreshes the losses in the node's status report.
 * Returns false if the connection is lost. */
static bool read_records(struct remote *remote, struct verdict_records *records)
{
    bool is_read = false;
    return *remote_error(remote) == '\0' &&
           verdict_records_read(records, remote_face(remote), patience_ms(), remote_set_flag,
                                &is_read) &&
           remote_run(remote, &is_read);
}

/* Leaves out the counters that the writes of clients change. */
static uint64_t mark_work(const struct cluster_report *cluster)
{
    uint64_t mark = 0;
    FOR_ITEMS (member, cluster->reports) {
        struct status_report *status = cluster_decode_status(cluster, member->id);
        if (status == NULL)
            continue;
        const struct transfer_info *transfer = status->transfer; /* an older node has none */
        uint64_t records = transfer != NULL ? field_or(transfer->done_records, 0) : status->keys;
        const uint64_t counters[] = {status->partitions_unheld,
                                     status->partitions_unheld != 0 ? records : 0,
                                     field_or(status->storage.chunks_fetched, 0),
                                     status->keys_to_give,
                                     status->live_layouts,
                                     field_or(status->partitions_uncounted, 0)};
        if (status->keys != 0 || status->partitions_unheld != 0) /* clients come and go */
            mark += hash64(slice_of(counters, sizeof counters));
        report_free(status);
    }
    return mark;
}

/* Copies the survey of the fault tolerance, which `cluster` must have, to `status` and its JSON. */
static void copy_survey(struct status_report *status, struct cluster_report *cluster)
{
    json_t *survey = json_object_get(report_source(cluster), FIELD_KEY(cluster_report, tolerance));
    json_object_update(report_source(status), survey);
    status->survey = *REPORT_READ(survey_info, report_arena(status), survey);
}

static void judge(struct remote *remote, struct health *health, struct verdict_evidence evidence)
{
    char patience[16];
    unsigned members_ms = patience_ms();
    snprintf(patience, sizeof patience, "%u", members_ms);
    /* The node has just answered, so it must not be blamed while it waits for other members. */
    remote_allow_at_least(members_ms + SURVEYS_MS);
    struct cluster_report *cluster = REMOTE_FETCH(cluster_report, remote, "cluster", patience);
    if (cluster == NULL)
        cluster = ask_each_member(remote, health->status);
    evidence.cluster = cluster;
    verdict_make(&evidence, &health->verdict);
    health->work_mark = mark_work(cluster);
    if (health->verdict.report->tolerance.can_fail.is_known)
        copy_survey(health->status, cluster);
    report_free(cluster);
}

static struct warning_info_list warnings_of(const struct health *health)
{
    const struct verdict_report *verdict = health->verdict.report;
    return verdict != NULL ? verdict->warnings : (struct warning_info_list){0};
}

static const char *cause_of_wait(const struct health *health)
{
    const struct warning_info *obstacle = health_obstacle(health, OBSTACLE_ANY);
    struct warning_info_list warnings = warnings_of(health);
    if (obstacle != NULL)
        return obstacle->line;
    if (*health_condition(health) != '\0')
        return health_condition(health);
    return warnings.count > 0 && !warnings.items[0].advisory ? warnings.items[0].line : "";
}

/* Returns true if the node has started. Until then, it refuses all requests but the Hello. */
static bool is_serving(struct remote *remote, struct health *health)
{
    enum toystore_status status = TOYSTORE_OK;
    char *text = NULL;
    if (*remote_error(remote) == '\0')
        remote_report(remote, "metrics", slice_str(""), &status, &text);
    snprintf(health->why, sizeof health->why, "%s",
             status != TOYSTORE_OK ? text : "the node returned no status report");
    free(text);
    return status == TOYSTORE_OK;
}

void health_ask(struct remote *remote, struct health *ret)
{
    struct verdict_records records = {0};
    struct loss_list *undelivered = base_alloc(sizeof *undelivered);
    *ret = (struct health){0};
    if (is_serving(remote, ret) && read_records(remote, &records))
        ret->status = REMOTE_FETCH(status_report, remote, "status", "");
    if (ret->status != NULL &&
        loss_record_deliver(remote, patience_ms(), ret->status->cluster, undelivered))
        read_records(remote, &records);
    if (ret->status != NULL)
        judge(remote, ret, (struct verdict_evidence){NULL, &records, undelivered});
    if (*remote_error(remote) != '\0') {
        health_free(ret);
        snprintf(ret->why, sizeof ret->why, "%s", remote_error(remote));
    }
    waiting_because(ret->status != NULL ? cause_of_wait(ret) : ret->why);
    verdict_records_clear(&records);
    loss_list_clear(undelivered);
    free(undelivered);
}

void health_free(struct health *health)
{
    report_free(health->status);
    health->status = NULL;
    verdict_clear(&health->verdict);
}

void health_print_warnings(const struct health *health, enum health_warnings which)
{
    static const bool advisory_in_pass[] = {true, false};
    struct warning_info_list warnings = warnings_of(health);
    for (size_t pass = 0; pass < ARRAY_COUNT(advisory_in_pass); pass++)
        FOR_ITEMS (warning, warnings) {
            bool repeats = warning > warnings.items && field_is(warning[-1].line, warning->line);
            if (!repeats && warning->advisory == advisory_in_pass[pass] &&
                (which == ALL_WARNINGS ||
                 !list_has_text(health->verdict.conditions, warning->line)))
                client_say("%s", warning->line);
        }
}

const char *health_condition(const struct health *health)
{
    return health->verdict.conditions.count > 0 ? health->verdict.conditions.items[0] : "";
}

const struct warning_info *health_find(const struct health *health, const char *id)
{
    FOR_ITEMS (warning, warnings_of(health))
        if (field_is(warning->id, id))
            return warning;
    return NULL;
}

/* Returns true for a warning about absent nodes that were all removed for good. */
static bool is_of_removed(const struct health *health, const char *id)
{
    return strcmp(id, "member_absent") == 0 && health->verdict.down[0] == '\0';
}

const struct warning_info *health_obstacle(const struct health *health, enum obstacle kind)
{
    static const struct {
        const char *id;
        enum obstacle kind;
    } obstacles[] = {{"disk_unmeasured", OBSTACLE_BROKEN_STORE},
                     {"disk_failing", OBSTACLE_BROKEN_STORE},
                     {"store_damaged", OBSTACLE_BROKEN_STORE},
                     {"disk_full", OBSTACLE_FULL_STORE},
                     {"witness_full", OBSTACLE_FULL_STORE},
                     {"chunks_no_space", OBSTACLE_ANY},
                     {"member_refused", OBSTACLE_ANY},
                     {"witness_refused", OBSTACLE_ANY},
                     {"change_postponed", OBSTACLE_ANY},
                     {"recovery_waits", OBSTACLE_ANY},
                     {"member_absent", OBSTACLE_ANY},
                     {"member_unknown", OBSTACLE_ANY},
                     {"member_waited_for", OBSTACLE_ANY},
                     {"change_waiting", OBSTACLE_ANY},
                     {"copies_damaged", OBSTACLE_ANY}};
    for (size_t i = 0; i < ARRAY_COUNT(obstacles) && obstacles[i].kind <= kind; i++)
        if (health_find(health, obstacles[i].id) != NULL && !is_of_removed(health, obstacles[i].id))
            return health_find(health, obstacles[i].id);
    return NULL;
}

bool health_ask_for(struct remote *remote, const char *id)
{
    struct health health;
    health_ask(remote, &health);
    bool is_found = health_find(&health, id) != NULL;
    health_free(&health);
    return is_found;
}
