/* health: see health.h. A node collects the members' reports itself, as the report "cluster". An
 * older node has no such report, so the command then asks each member. */
#include "client/health.h"

#include "base/hash.h"
#include "client/client.h"
#include "client/loss_record.h"
#include "client/waiting.h"
#include "verdict/fields.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { PATIENCE_MS = 5000, CLIENT_PATIENCE_MS = 1000 };

/* Leaves the rest of a limited wait to the other steps. */
static unsigned patience_ms(void)
{
    unsigned left_ms = remote_left_ms();
    return left_ms == 0 ? PATIENCE_MS : (unsigned)min_u64(left_ms / 3 + 1, PATIENCE_MS);
}

static json_t *ask_report(struct remote *remote, const char *what, const char *argument)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool is_alive = *remote_error(remote) == '\0' &&
                    remote_report(remote, what, slice_str(argument), &status, &text);
    json_t *report =
        is_alive && status == TOYSTORE_OK && text ? json_loads(text, JSON_ALLOW_NUL, NULL) : NULL;
    free(text);
    return report;
}

/* Returns the member's status report, or NULL if it does not answer. */
static json_t *ask_member(const json_t *member)
{
    char address[300], error[300];
    const char *host = field_text(member, "host");
    unsigned limit_ms = field_is_true(member, "storing") ? PATIENCE_MS : CLIENT_PATIENCE_MS;
    snprintf(address, sizeof address, strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host,
             field_number(member, "rpc_port"));
    struct remote *remote = remote_open_within(address, (unsigned)min_u64(patience_ms(), limit_ms),
                                               error, sizeof error);
    if (remote == NULL)
        return NULL;
    json_t *report = ask_report(remote, "status", "");
    remote_close(remote);
    return report;
}

static json_t *ask_each_member(struct remote *remote, json_t *status)
{
    json_t *members = ask_report(remote, "members", ""), *ring = ask_report(remote, "ring", "");
    json_t *cluster = verdict_local_evidence(status, members, ring, time(NULL));
    json_t *reports = json_object_get(cluster, "reports");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const char *id = field_text(member, "id");
        if (verdict_member_is_up(member) && json_object_get(reports, id) == NULL)
            json_object_set_new(reports, id, ask_member(member));
    }
    json_decref(members);
    json_decref(ring);
    return cluster;
}

static void records_on_read(void *arg)
{
    *(bool *)arg = true;
}

/* The node notes the record of losses as it reads it, so its next status report is current. Returns
 * false if the connection is lost. */
static bool read_records(struct remote *remote, struct verdict_records *records)
{
    bool is_read = false;
    return *remote_error(remote) == '\0' &&
           verdict_records_read(records, remote_face(remote), patience_ms(), records_on_read,
                                &is_read) &&
           remote_run(remote, &is_read);
}

/* Leaves out the counters that the writes of clients change. */
static uint64_t mark_work(json_t *reports)
{
    uint64_t mark = 0;
    for (void *at = json_object_iter(reports); at != NULL;
         at = json_object_iter_next(reports, at)) {
        json_t *report = json_object_iter_value(at);
        json_t *status = json_is_string(report) ? json_loads(text_of(report), JSON_ALLOW_NUL, NULL)
                                                : json_incref(report);
        long long unheld = field_number(status, "partitions_unheld");
        const json_t *transfer = json_object_get(status, "transfer"); /* an older node has none */
        long long records = transfer != NULL ? field_number(transfer, "done_records")
                                             : field_number(status, "keys");
        const long long counters[] = {unheld,
                                      unheld != 0 ? records : 0,
                                      field_number(status, "chunks_fetched"),
                                      field_number(status, "keys_to_give"),
                                      field_number(status, "live_layouts"),
                                      field_number(status, "partitions_uncounted")};
        if (field_number(status, "keys") != 0 || unheld != 0) /* clients come and go */
            mark += hash64(slice_of(counters, sizeof counters));
        json_decref(status);
    }
    return mark;
}

static void judge(struct remote *remote, struct health *health, struct verdict_evidence evidence)
{
    char patience[16];
    snprintf(patience, sizeof patience, "%u", patience_ms());
    evidence.cluster = ask_report(remote, "cluster", patience);
    if (evidence.cluster == NULL)
        evidence.cluster = ask_each_member(remote, health->status);
    verdict_make(&evidence, &health->verdict);
    health->work_mark = mark_work(json_object_get(evidence.cluster, "reports"));
    if (json_is_integer(
            json_object_get(json_object_get(health->verdict.json, "tolerance"), "can_fail")))
        json_object_update(health->status, json_object_get(evidence.cluster, "tolerance"));
    json_decref(evidence.cluster);
}

static const char *cause_of_wait(const struct health *health)
{
    const json_t *obstacle = health_obstacle(health, OBSTACLE_ANY);
    const json_t *first = json_array_get(json_object_get(health->verdict.json, "warnings"), 0);
    if (obstacle != NULL)
        return field_text(obstacle, "line");
    if (*health_condition(health) != '\0')
        return health_condition(health);
    return field_is_true(first, "advisory") ? "" : field_text(first, "line");
}

/* A node accepts a Hello before it has started, and refuses all other requests until then. */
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
        ret->status = ask_report(remote, "status", "");
    if (ret->status != NULL &&
        loss_record_deliver(remote, patience_ms(), field_text(ret->status, "cluster"), undelivered))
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
    json_decref(health->status);
    health->status = NULL;
    verdict_clear(&health->verdict);
}

static bool is_condition(const struct verdict *verdict, const json_t *warning)
{
    for (size_t i = 0; i < json_array_size(verdict->conditions); i++)
        if (json_array_get(verdict->conditions, i) == warning)
            return true;
    return false;
}

void health_print_warnings(const struct health *health, enum health_warnings which)
{
    static const bool advisory_in_pass[] = {true, false};
    const json_t *warnings = json_object_get(health->verdict.json, "warnings");
    for (size_t pass = 0; pass < ARRAY_COUNT(advisory_in_pass); pass++)
        for (size_t i = 0; i < json_array_size(warnings); i++) {
            const json_t *warning = json_array_get(warnings, i);
            bool repeats = i > 0 && field_is(json_array_get(warnings, i - 1), "line",
                                             field_text(warning, "line"));
            if (!repeats && field_is_true(warning, "advisory") == advisory_in_pass[pass] &&
                (which == ALL_WARNINGS || !is_condition(&health->verdict, warning)))
                client_say("%s", field_text(warning, "line"));
        }
}

const char *health_condition(const struct health *health)
{
    return field_text(json_array_get(health->verdict.conditions, 0), "line");
}

const json_t *health_find(const struct health *health, const char *id)
{
    const json_t *warnings = json_object_get(health->verdict.json, "warnings");
    for (size_t at = 0; at < json_array_size(warnings); at++)
        if (field_is(json_array_get(warnings, at), "id", id))
            return json_array_get(warnings, at);
    return NULL;
}

/* A node that is removed for good is reported as absent, but nothing waits for it. */
static bool is_of_removed(const struct health *health, const char *id)
{
    return strcmp(id, "member_absent") == 0 && health->verdict.down[0] == '\0';
}

const json_t *health_obstacle(const struct health *health, enum obstacle kind)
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
