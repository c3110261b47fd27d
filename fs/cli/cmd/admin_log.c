/* toystore log: lists the administrative changes, the oldest first, and says for which times the
 * list may be incomplete. */
#include "cli/cli.h"
#include "client/connection/cluster_version.h"
#include "cli/columns.h"
#include "cli/parse/admin_log_numbers.h"
#include "client/size_parser.h"
#include "cli/parse/time_and_duration.h"

#include "base/json.h"
#include "base/stdout_errors.h"
#include "base/utc_format.h"
#include "rules/admin_change_log.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { DEADLINE_MS = 10000, ORIGIN_SIZE = 4 * ADMIN_WORD_MAX, ORIGIN_WIDTH_MAX = 40 };

struct log {
    enum toystore_status status;
    struct buf value;
    struct admin_list list;
    bool is_corrupt;
    /* True if the protocol version allows older members or commands, whose changes the log may
     * lack. */
    bool admits_older;
};

static void log_on_read(void *arg, const struct toystore_result *result)
{
    struct log *log = arg;
    log->is_corrupt = result->status == TOYSTORE_IO; /* its only copy */
    log->status =
        result->status == TOYSTORE_NOT_FOUND || log->is_corrupt ? TOYSTORE_OK : result->status;
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    buf_append(&log->value, result->versions[0].value.data, result->versions[0].value.size);
    log->is_corrupt = !admin_list_decode(buf_slice(&log->value), &log->list);
}

/* ---- what may be missing ---- */

/* Returns the number of the last entry that was made while older releases were admitted, or 0. */
static uint64_t last_mixed_number(const struct admin_list *list)
{
    for (size_t i = list->count; i > 0; i--)
        if (list->entries[i - 1].flags & ADMIN_MIXED_RELEASES)
            return list->entries[i - 1].number;
    return 0;
}

/* Returns true if the log was begun after the cluster, and still has its first entry. */
static bool begins_late(const struct admin_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].flags & ADMIN_CREATES_CLUSTER)
            return false;
    return list->count == list->last_number;
}

/* Writes why changes may be missing, or "" if none is. */
static void describe_gaps(const struct log *log, char *ret, size_t size)
{
    uint64_t mixed = last_mixed_number(&log->list);
    if (log->is_corrupt)
        snprintf(ret, size, "the log is corrupt; the next change begins a new one");
    else if (log->admits_older)
        snprintf(ret, size,
                 "the cluster still admits an older release, and changes that are made with its "
                 "commands or through its nodes are missing; see \"Upgrade\" in the manual");
    else if (mixed != 0)
        snprintf(ret, size,
                 "changes before entry %llu may be missing, because an older release recorded none",
                 (unsigned long long)mixed + 1);
    else if (begins_late(&log->list))
        snprintf(ret, size,
                 "changes before entry 1 are missing: an older release recorded none, or the "
                 "earlier log was lost");
    else
        ret[0] = '\0';
}

/* ---- --last and --since ---- */

const char *log_usage_problem(const struct cli *cli)
{
    uint64_t count = 1;
    struct when when;
    if (cli->log.last != NULL && (size_parse_count(cli->log.last, &count) != NULL || count == 0))
        return "--last takes a number of changes, at least 1";
    if (cli->log.since != NULL && when_parse(cli->log.since, &when) != NULL)
        return "--since takes an age such as 2h, or a time such as 2026-12-24T13:05Z";
    return NULL;
}

/* Returns the entries that the options select, which borrow from `all`. The caller frees the array.
 * Nodes stamp the entries with their own clocks, so the times are not in order. */
static struct admin_list select_entries(const struct cli *cli, const struct admin_list *all)
{
    uint64_t count = UINT64_MAX;
    struct when since = {.kind = WHEN_AT_OR_BEFORE, .us = INT64_MIN};
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (cli->log.last != NULL)
        size_parse_count(cli->log.last, &count);
    if (cli->log.since != NULL)
        when_parse(cli->log.since, &since);
    if (since.kind == WHEN_AGE)
        since.us = now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000 - since.us;
    struct admin_list selected = {.last_number = all->last_number};
    selected.entries = base_alloc((all->count + 1) * sizeof *selected.entries);
    for (size_t i = 0; i < all->count; i++)
        if ((int64_t)all->entries[i].time_us >= since.us)
            selected.entries[selected.count++] = all->entries[i];
    size_t skipped = selected.count - (size_t)min_u64(selected.count, count);
    selected.count -= skipped;
    memmove(selected.entries, selected.entries + skipped,
            selected.count * sizeof *selected.entries);
    return selected;
}

/* ---- output ---- */

static bool is_of_command(const struct admin_entry *entry)
{
    return entry->address.size > 0;
}

static void format_origin(const struct admin_entry *entry, char ret[ORIGIN_SIZE])
{
    if (is_of_command(entry))
        snprintf(ret, ORIGIN_SIZE, "%.*s@%.*s (%.*s)", (int)entry->user.size,
                 (const char *)entry->user.data, (int)entry->machine.size,
                 (const char *)entry->machine.data, (int)entry->address.size,
                 (const char *)entry->address.data);
    else
        snprintf(ret, ORIGIN_SIZE, "node %.*s", (int)entry->node.size,
                 (const char *)entry->node.data);
}

static void print_text(const struct admin_list *list)
{
    char time[UTC_TEXT_SIZE], origin[ORIGIN_SIZE];
    int number_width = snprintf(NULL, 0, "%llu", (unsigned long long)list->last_number);
    size_t origin_width = 0;
    for (size_t i = 0; i < list->count; i++) {
        format_origin(&list->entries[i], origin);
        origin_width =
            max_size(origin_width, min_size(columns_width(quote_text(origin)), ORIGIN_WIDTH_MAX));
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct admin_entry *entry = &list->entries[i];
        utc_text(entry->time_us, true, time);
        format_origin(entry, origin);
        printf("%*llu  %s  ", number_width, (unsigned long long)entry->number, time);
        columns_print(quote_text(origin), origin_width);
        fputs("  ", stdout);
        columns_print(quote_text_bytes(entry->topic), strlen("membership"));
        printf("  %s%s\n", quote_text_bytes(entry->text),
               entry->flags & ADMIN_OUTCOME_UNKNOWN ? " (outcome unknown)" : "");
    }
}

static void add_numbers(struct json *json, struct slice description)
{
    struct change_numbers numbers = change_numbers_parse(description);
    if (numbers.kind == CHANGE_SETS_QUOTA || numbers.kind == CHANGE_SETS_SIZE)
        json_u64(json, "bytes", numbers.bytes);
    if (numbers.kind == CHANGE_SETS_QUOTA)
        json_u64(json, "files", numbers.files);
    if (numbers.kind == CHANGE_SETS_INTERVAL)
        json_u64(json, "seconds", numbers.seconds);
}

static void add_entry(struct json *json, const struct admin_entry *entry)
{
    char time[UTC_TEXT_SIZE];
    utc_text(entry->time_us, true, time);
    json_open(json, NULL, '{');
    json_u64(json, "number", entry->number);
    json_text(json, "time", time);
    json_u64(json, "us", entry->time_us);
    json_text(json, "origin", is_of_command(entry) ? "command" : "node");
    if (is_of_command(entry)) {
        json_bytes(json, "user", entry->user);
        json_bytes(json, "machine", entry->machine);
        json_bytes(json, "address", entry->address);
    }
    json_bytes(json, "node", entry->node);
    json_bytes(json, "topic", entry->topic);
    json_bytes(json, "change", entry->text);
    json_text(json, "outcome", entry->flags & ADMIN_OUTCOME_UNKNOWN ? "unknown" : "done");
    add_numbers(json, entry->text);
    json_close(json, '}');
}

static void print_json(const struct admin_list *list, const char *gaps)
{
    struct buf out = {0};
    struct json json = {.out = &out};
    json_open(&json, NULL, '{');
    json_bool(&json, "complete", gaps[0] == '\0');
    json_text(&json, "missing", gaps);
    json_open(&json, "changes", '[');
    for (size_t i = 0; i < list->count; i++)
        add_entry(&json, &list->entries[i]);
    json_close(&json, ']');
    json_close(&json, '}');
    printf("%.*s\n", (int)out.size, (const char *)buf_slice(&out).data);
    buf_free(&out);
}

int run_log(struct cli *cli)
{
    char gaps[300];
    if (!cluster_version_is_known(&cli->client))
        return cli->client.exit_status;
    struct log log = {.admits_older = !cluster_allows(&cli->client, PROTOCOL_COMPLETE_LOG)};
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = client_key(KEY_ADMIN_LOG),
                                   .strict = 1,
                                   .deadline_ms = DEADLINE_MS};
    if (!remote_call(cli->client.remote, &get, log_on_read, &log))
        return client_finish(&cli->client, false);
    if (log.status != TOYSTORE_OK) {
        client_say("cannot read the log: %s; see toystore status",
                   toystore_status_meaning(log.status));
        return client_exit_of(log.status);
    }
    describe_gaps(&log, gaps, sizeof gaps);
    struct admin_list selected = select_entries(cli, &log.list);
    if (cli->json)
        print_json(&selected, gaps);
    else
        print_text(&selected);
    free(selected.entries);
    output_flush();
    if (!cli->json && gaps[0] != '\0')
        client_say("%s", gaps);
    admin_list_free(&log.list);
    buf_free(&log.value);
    return log.is_corrupt ? EXIT_NO : EXIT_DONE;
}
