#include "watch.h"

#include "rules/delegation.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { BAR_WIDTH = 40, TEXT_MAX = 4096, LINES_PAUSE_S = 2, MOUNT_PATIENCE_MS = 1000 };

static long long number(const json_t *report, const char *name)
{
    return json_integer_value(json_object_get(report, name));
}

static const char *text(const json_t *report, const char *name)
{
    const char *value = json_string_value(json_object_get(report, name));
    return value ? value : "";
}

/* The first that is found is told. */
__attribute__((format(printf, 2, 3))) static void not_well(struct health *health,
                                                           const char *format, ...)
{
    va_list args;
    if (health->why[0] != 0)
        return;
    va_start(args, format);
    vsnprintf(health->why, sizeof health->why, format, args);
    va_end(args);
}

/* ---- one node's report ---- */

static bool named(const json_t *names, const char *name)
{
    size_t index;
    const json_t *one;
    json_array_foreach(names, index, one)
    {
        if (strcmp(json_string_value(one), name) == 0)
            return true;
    }
    return false;
}

/* Whether the node is fetching chunks, and is not just waiting for a dead node or for space. */
static bool fetches_chunks(const json_t *report)
{
    const json_t *troubles = json_object_get(report, "troubles");
    bool waits = json_array_size(json_object_get(report, "absent")) > 0;
    for (size_t i = 0; i < json_array_size(troubles); i++)
        waits = waits || strcmp(text(json_array_get(troubles, i), "what"), "chunks_no_space") == 0;
    return number(report, "chunks_to_fetch") > (waits ? number(report, "chunks_blocked") : 0);
}

/* Who does not answer takes nothing, and what it would have taken is kept for it. */
static bool moves(const json_t *report)
{
    const json_t *absent = json_object_get(report, "absent"), *movement;
    size_t index;
    if (json_is_true(json_object_get(report, "moving")) ||
        json_array_size(json_object_get(report, "leaving")) != 0 ||
        number(report, "partitions_unheld") != 0 || strcmp(text(report, "place"), "leaving") == 0 ||
        strcmp(text(report, "place"), "joining") == 0 || fetches_chunks(report))
        return true;
    json_array_foreach(json_object_get(report, "movements"), index, movement)
    {
        if (!named(absent, text(movement, "name")))
            return true;
    }
    return json_array_size(absent) == 0 && number(report, "keys_to_give") != 0;
}

/* Every node tells of all members; each is said once. */
static void take_troubles(struct health *health, const json_t *report)
{
    size_t index;
    json_t *trouble;
    if (!health->troubles) {
        health->troubles = json_object();
        health->notes = json_object();
    }
    json_array_foreach(json_object_get(report, "troubles"), index, trouble)
    {
        char key[80];
        snprintf(key, sizeof key, "%s %s", text(trouble, "what"), text(trouble, "member"));
        json_t *list =
            json_is_true(json_object_get(trouble, "advisory")) ? health->notes : health->troubles;
        if (!json_object_get(list, key))
            json_object_set(list, key, json_object_get(trouble, "text"));
        health->ends = health->ends || json_is_true(json_object_get(trouble, "ends"));
        health->holds = health->holds || json_is_true(json_object_get(trouble, "holds"));
    }
}

static void judge_absent(struct health *health, const json_t *absent)
{
    char names[200];
    size_t used = 0, count = json_array_size(absent);
    for (size_t i = 0; i < count && used < sizeof names; i++)
        used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", i > 0 ? ", " : "",
                                 json_string_value(json_array_get(absent, i)));
    if (count > 0)
        snprintf(health->down, sizeof health->down, "%s",
                 json_string_value(json_array_get(absent, 0)));
    if (count == 1)
        not_well(health,
                 "%s does not answer: start it again, or replace it with a new node (toystore "
                 "replace %s NEW)",
                 names, names);
    else if (count > 1)
        not_well(health,
                 "%s do not answer: start them again; if they will never come back, see "
                 "toystore-trouble(7)",
                 names);
}

static bool is_up(const json_t *member)
{
    return strcmp(text(member, "state"), "alive") == 0 ||
           strcmp(text(member, "state"), "suspect") == 0;
}

/* A node that restarts with an empty data directory is a new member with the old name or address.
 */
static const json_t *find_successor(const json_t *members, const json_t *old)
{
    size_t index;
    const json_t *member;
    json_array_foreach(members, index, member)
    {
        bool same_address = strcmp(text(member, "host"), text(old, "host")) == 0 &&
                            number(member, "rpc_port") == number(old, "rpc_port");
        if (is_up(member) && json_is_true(json_object_get(member, "storing")) &&
            (same_address || strcmp(text(member, "name"), text(old, "name")) == 0))
            return member;
    }
    return NULL;
}

/* If the one absent member has a successor, only their ids tell the two apart. */
static void judge_successor(struct health *health, const json_t *own, const json_t *members)
{
    const json_t *absent = json_object_get(own, "absent"), *old;
    size_t index;
    if (json_array_size(absent) != 1)
        return;
    json_array_foreach(members, index, old)
    {
        bool is_absent = !is_up(old) && json_is_true(json_object_get(old, "in_ring")) &&
                         named(absent, text(old, "name"));
        const json_t *successor = is_absent ? find_successor(members, old) : NULL;
        if (successor != NULL)
            not_well(health,
                     "%s (%s) does not answer, and a new member (%s) has its name or address; if "
                     "the old data directory is lost for good, run: toystore --node %s replace %s "
                     "%s --force",
                     text(old, "name"), text(old, "id"), text(successor, "id"),
                     text(own, "rpc_address"), text(old, "id"), text(successor, "id"));
    }
}

/* Another secret, cluster or version: nobody but a person changes that. */
static void judge_refusal(struct health *health, const json_t *report)
{
    if (text(report, "refused_by")[0] == 0)
        return;
    health->holds = true;
    not_well(health, "%s is refused by %s", text(report, "name"), text(report, "refused_by"));
}

static void judge_chunks(struct health *health, const json_t *report)
{
    const char *name = text(report, "name");
    long long count = number(report, "chunks_to_fetch");
    health->lacks_chunks = health->lacks_chunks || count != 0;
    if (count != 0)
        not_well(health, "%s has %lld chunk%s left to fetch from other nodes", name, count,
                 count == 1 ? "" : "s");
    if (strcmp(text(report, "conversion"), "running") == 0 && number(report, "keys") != 0)
        json_object_set_new(health->notes, text(report, "id"),
                            json_sprintf("%s is converting its chunks to pack files: %lld %% done",
                                         name, number(report, "conversion_permille") / 10));
}

static void judge(struct health *health, const json_t *report)
{
    take_troubles(health, report);
    const char *name = text(report, "name");
    const json_t *absent = json_object_get(report, "absent");
    health->moves = health->moves || moves(report);
    judge_refusal(health, report);
    if (!json_is_true(json_object_get(report, "ready")))
        not_well(health, "%s is not ready", name);
    judge_absent(health, absent);
    if (json_is_true(json_object_get(report, "moving")))
        not_well(health, "%s: a rebalance is in progress", name);
    const json_t *leaving = json_array_get(json_object_get(report, "leaving"), 0);
    if (leaving != NULL)
        not_well(health, "%s is being decommissioned or removed",
                 text(leaving, text(leaving, "name")[0] ? "name" : "id"));
    if (number(report, "partitions_unheld") != 0)
        not_well(health, "%s has %lld partition%s left to catch up on", name,
                 number(report, "partitions_unheld"),
                 number(report, "partitions_unheld") == 1 ? "" : "s");
    if (number(report, "leases_forgotten_ms") != 0)
        not_well(health,
                 "%s has just restarted, and delays writes until the leases that it granted "
                 "earlier expire",
                 name);
    if (json_array_size(json_object_get(report, "movements")) != 0)
        not_well(health, "%s is still receiving partitions",
                 text(json_array_get(json_object_get(report, "movements"), 0), "name"));
    if (strcmp(text(report, "place"), "leaving") == 0 ||
        strcmp(text(report, "place"), "joining") == 0)
        not_well(health, "%s has not finished joining or leaving", name);
    judge_chunks(health, report);
    if (number(report, "keys_to_give") != 0)
        not_well(health, "%s has %lld key%s left to hand over to other nodes", name,
                 number(report, "keys_to_give"), number(report, "keys_to_give") == 1 ? "" : "s");
    if (number(report, "hints") != 0)
        not_well(health, "%s holds %lld write%s that other nodes have missed (hinted handoff)",
                 name, number(report, "hints"), number(report, "hints") == 1 ? "" : "s");
}

/* With `ret_text`, the report is the one that is printed, and has the fault tolerance too. */
static json_t *report_of(struct remote *remote, const char *what, bool *ret_alive, char **ret_text)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    *ret_alive = remote_report(remote, what, slice_str(ret_text ? "tolerance" : ""), &status, &body);
    json_t *root = *ret_alive && status == TOYSTORE_OK && body ? json_loads(body, 0, NULL) : NULL;
    if (ret_text)
        *ret_text = body;
    else
        free(body);
    return root;
}

/* ---- the others ---- */

/* Returns the member's status report, or NULL if it does not answer. `patience_ms` may be 0. */
static json_t *status_of_member(const json_t *member, unsigned patience_ms)
{
    char address[300], error[300];
    const char *host = text(member, "host");
    bool alive = false;
    snprintf(address, sizeof address, strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host,
             number(member, "rpc_port"));
    struct remote *remote = remote_open_within(address, patience_ms, error, sizeof error);
    if (remote == NULL)
        return NULL;
    json_t *report = report_of(remote, "status", &alive, NULL);
    remote_close(remote);
    return report;
}

static void ask_member(struct health *health, const json_t *member)
{
    json_t *report = status_of_member(member, 0);
    if (report)
        judge(health, report);
    else
        not_well(health, "%s does not answer", text(member, "name"));
    json_decref(report);
}

static void delegators_on_listed(void *arg, const struct toystore_result *result)
{
    for (size_t i = 0; i < result->entry_count; i++)
        json_array_append_new(
            arg, json_stringn(result->entries[i].name.data, result->entries[i].name.size));
}

/* Adds the warnings of the mounts that are registered as having a backlog or conflict files. */
static void ask_delegating_mounts(struct remote *remote, struct health *health, json_t *members)
{
    struct toystore_request list = {.type = TOYSTORE_LIST,
                                    .key = {KEY_DELEGATORS, sizeof KEY_DELEGATORS - 1},
                                    .deadline_ms = MOUNT_PATIENCE_MS};
    json_t *ids = NULL, *member;
    size_t index;
    json_array_foreach(members, index, member)
    {
        if (!is_up(member) || json_is_true(json_object_get(member, "storing")) || !health->alive)
            continue;
        if (ids == NULL && (ids = json_array()) != NULL)
            health->alive = remote_call(remote, &list, delegators_on_listed, ids);
        json_t *report =
            named(ids, text(member, "id")) ? status_of_member(member, MOUNT_PATIENCE_MS) : NULL;
        if (report)
            take_troubles(health, report);
        json_decref(report);
    }
    json_decref(ids);
}

void health_ask(struct remote *remote, struct health *ret)
{
    *ret = (struct health){0};
    bool has_losses_read = status_losses_refresh(remote);
    json_t *own = report_of(remote, "status", &ret->alive, &ret->status), *member;
    if (!own) {
        not_well(ret, "%s", "the node returned no status report");
        return;
    }
    snprintf(ret->place, sizeof ret->place, "%s", text(own, "place"));
    snprintf(ret->id, sizeof ret->id, "%s", text(own, "id"));
    json_t *members = report_of(remote, "members", &ret->alive, NULL);
    judge_successor(ret, own, members);
    judge(ret, own);
    size_t index;
    json_array_foreach(members, index, member)
    {
        if (is_up(member) && json_is_true(json_object_get(member, "storing")) &&
            strcmp(text(member, "id"), ret->id) != 0 && (ret->why[0] == 0 || !ret->moves))
            ask_member(ret, member);
    }
    ask_delegating_mounts(remote, ret, members);
    status_losses_judge(remote, ret, own, has_losses_read);
    json_t *ring = report_of(remote, "ring", &ret->alive, NULL);
    if (members == NULL || ring == NULL)
        not_well(ret, "%s", "the node returned no report of its members or its ring");
    verdict_make(ret, own, ring, members);
    json_decref(ring);
    json_decref(own);
    json_decref(members);
}

void health_free(struct health *health)
{
    free(health->status);
    json_decref(health->troubles);
    json_decref(health->notes);
    health->troubles = health->notes = NULL;
    health->status = NULL;
}

/* ---- drawing ---- */

static void add(char out[TEXT_MAX], const char *line)
{
    size_t used = strlen(out);
    snprintf(out + used, TEXT_MAX - used, "%s\n", line);
}

static void add_bar(char out[TEXT_MAX], bool terminal, const char *name, long long done,
                    long long all)
{
    char line[256], bar[BAR_WIDTH + 1];
    int full = all > 0 ? (int)(done * BAR_WIDTH / all) : 0;
    for (int i = 0; i < BAR_WIDTH; i++)
        bar[i] = i < full ? '#' : '.';
    bar[BAR_WIDTH] = 0;
    if (terminal)
        snprintf(line, sizeof line, "%-16s [%s] %lld of %lld partitions", name, bar, done, all);
    else
        snprintf(line, sizeof line, "%s has taken %lld of %lld partitions", name, done, all);
    add(out, line);
}

/* Adds a line if the node that is to receive partitions is down, which can stall a rebalance. */
static void add_absence(char out[TEXT_MAX], const json_t *own, const char *name)
{
    const json_t *absent = json_object_get(own, "absent");
    char line[256];
    for (size_t i = 0; i < json_array_size(absent); i++) {
        const char *other = json_string_value(json_array_get(absent, i));
        if (other == NULL || strcmp(other, name) != 0)
            continue;
        snprintf(line, sizeof line,
                 "%s does not answer; start it, or if it is lost, see toystore-trouble(7)", name);
        add(out, line);
        return;
    }
}

static void draw(char out[TEXT_MAX], bool terminal, const json_t *own)
{
    size_t index;
    json_t *item;
    char line[256];
    json_array_foreach(json_object_get(own, "leaving"), index, item)
    {
        const char *name = text(item, "name"); /* none of one that was removed for good */
        snprintf(line, sizeof line,
                 terminal ? "copying the data of %s (%s) to other nodes" : "%s (%s) is leaving",
                 name[0] ? name : "a removed member", text(item, "id"));
        add(out, line);
    }
    json_array_foreach(json_object_get(own, "movements"), index, item)
    {
        if (text(item, "name")[0] == 0) /* it was removed, and takes nothing */
            continue;
        add_bar(out, terminal, text(item, "name"), number(item, "partitions_taken"),
                number(item, "partitions_owned"));
        add_absence(out, own, text(item, "name"));
    }
    if (fetches_chunks(own)) {
        snprintf(line, sizeof line, "%s has %lld chunks to fetch", text(own, "name"),
                 number(own, "chunks_to_fetch"));
        add(out, line);
    }
    if (number(own, "keys_to_give") != 0 || number(own, "hints") != 0) {
        snprintf(line, sizeof line,
                 terminal ? "%s has %lld keys to hand over and %lld hints to deliver"
                          : "%s has %lld keys to give up and %lld hints to deliver",
                 text(own, "name"), number(own, "keys_to_give"), number(own, "hints"));
        add(out, line);
    }
}

void watch_show(struct watch *watch, const struct health *health)
{
    char out[TEXT_MAX] = "";
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (!watch->terminal && watch->said && now.tv_sec - watch->said_at_s < LINES_PAUSE_S)
        return;
    json_t *own = health->status ? json_loads(health->status, 0, NULL) : NULL;
    if (own)
        draw(out, watch->terminal, own);
    if (out[0] == 0 && health->moves && health->why[0] != 0)
        add(out, health->why); /* the node that was asked takes no part in it */
    json_decref(own);
    if (watch->said && strcmp(watch->said, out) == 0)
        return;
    if (watch->terminal && watch->lines > 0)
        printf("\033[%uA\033[J", watch->lines);
    fputs(out, stdout);
    fflush(stdout);
    watch->lines = 0;
    for (const char *at = out; *at; at++)
        watch->lines += *at == '\n';
    free(watch->said);
    watch->said = base_string(slice_str(out));
    watch->said_at_s = now.tv_sec;
}

void watch_end(struct watch *watch)
{
    free(watch->said);
    watch->said = NULL;
}
