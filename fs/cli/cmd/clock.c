/* toystore clock: shows the trusted time of object locks and lifecycle rules
 * (vfs/trusted_expiry_clock.h) and the offsets of the members' clocks, or confirms that the clocks
 * are right. */
#include "cli/cli.h"
#include "cli/columns.h"
#include "client/settings/admin_change_log.h"

#include "base/clock.h"
#include "base/utc_format.h"
#include "fs/core/store/internal_record_io.h"
#include "vfs/trusted_expiry_clock.h"
#include "fs/core/store/json_report_decode.h"
#include "verdict/verdict.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NS_PER_S INT64_C(1000000000)

struct clock_command {
    struct cli *cli;
    struct store_face face;
    struct logged_change logged;
    struct clock_record record;
    bool is_done, is_started;
    int error;
};

/* Returns this machine's wall clock, without the connection's correction by the cluster's time. */
static int64_t own_wall_ns(void)
{
    return (int64_t)clock_ns(CLOCK_REALTIME);
}

static void format_time(int64_t time_ns, char ret[UTC_TEXT_SIZE])
{
    utc_text(time_ns > 0 ? (uint64_t)time_ns / 1000 : 0, true, ret);
}

static void clock_on_record(void *arg, int error, const char *why, struct slice value)
{
    struct clock_command *command = arg;
    command->is_done = true;
    command->is_started = value.size > 0;
    if (error == 0 && command->is_started && !clock_record_decode(value, &command->record)) {
        error = -EPROTO;
        why = "a newer toystore wrote it; upgrade this one";
    }
    if (error < 0)
        client_complain("the trusted clock", why);
    command->error = error;
}

static int confirm_edit(void *arg, struct slice value, struct buf *out)
{
    struct clock_record record;
    (void)arg;
    if (!clock_record_decode(value, &record))
        return INTERNAL_RECORD_KEEP;
    clock_record_confirm(&record, own_wall_ns());
    clock_record_encode(&record, out);
    return 0;
}

/* Returns true if this machine's clock agrees with the node's, so that a single wrong clock cannot
 * end all object locks. */
static bool agrees_with_node(struct clock_command *command)
{
    struct cluster_report *report =
        CLIENT_FETCH(cluster_report, &command->cli->client, "cluster", "1000");
    if (report == NULL)
        return false;
    int64_t node_s = (int64_t)report->now_s;
    report_free(report);
    if (llabs(node_s - own_wall_ns() / NS_PER_S) <= TRUSTED_CLOCK_GRACE_S)
        return true;
    char own[UTC_TEXT_SIZE], node[UTC_TEXT_SIZE];
    format_time(own_wall_ns(), own);
    utc_text((uint64_t)node_s * 1000000, true, node);
    client_say("not confirmed: this machine's clock shows %s, but the node's shows %s; "
               "correct the wrong one first",
               own, node);
    command->cli->client.exit_status = EXIT_NO;
    return false;
}

static int confirm(struct clock_command *command)
{
    struct cli *cli = command->cli;
    char before[UTC_TEXT_SIZE], after[UTC_TEXT_SIZE];
    if (!agrees_with_node(command))
        return cli->client.exit_status;
    format_time(command->record.passed_ns, before);
    format_time(own_wall_ns(), after);
    command->logged =
        change_describe("setting", "confirmed the time %s; the trusted time was %s", after, before);
    change_log_begin(cli->client.remote, &command->logged);
    command->is_done = false;
    internal_record_update(&command->face, KEY_TRUSTED_CLOCK, INTERNAL_RECORD_DURABLE, confirm_edit,
                           clock_on_record, command);
    int status = remote_run(cli->client.remote, &command->is_done)
                     ? client_exit_of_errno(command->error)
                     : client_finish_put(&cli->client, false);
    return change_log_end(cli->client.remote, &command->logged, status);
}

/* ---- the members' clocks ---- */

static const struct member_clock *find_clock(struct member_clock_list clocks,
                                             const struct member_info *member)
{
    FOR_ITEMS (clock, clocks)
        if (clock->member == member)
            return clock;
    return NULL;
}

/* Prints the value of "members". A member that does not answer has no offset. */
static void print_offsets_json(const struct cluster_report *cluster,
                               struct member_clock_list clocks)
{
    json_t *rows = json_array();
    FOR_ITEMS (member, cluster->members) {
        const struct member_clock *clock = find_clock(clocks, member);
        json_array_append_new(
            rows, json_pack("{s:s, s:s, s:o, s:o}", "name", member->name, "id", member->id,
                            "offset_ms", clock ? json_integer(clock->offset_ms) : json_null(),
                            "wrong", clock ? json_boolean(clock->is_wrong) : json_null()));
    }
    char *text = json_dumps(rows, 0);
    fputs(quote_json(text), stdout);
    free(text);
    json_decref(rows);
}

static void print_row(const char *name, size_t width, const char *offset, const char *remark)
{
    columns_print(name, width + 2);
    printf("%s%s\n", offset, remark);
}

/* While all clocks are right, a pipe gets only the lines that it has always had. */
static void print_offsets(const struct cluster_report *cluster, struct member_clock_list clocks)
{
    char offset[CLOCK_OFFSET_TEXT_SIZE];
    size_t width = strlen("member");
    bool is_wanted = isatty(STDOUT_FILENO);
    FOR_ITEMS (clock, clocks)
        is_wanted |= clock->is_wrong;
    if (!is_wanted)
        return;
    FOR_ITEMS (member, cluster->members)
        width = max_size(width, columns_width(quote_name(member->name)));
    putchar('\n');
    print_row("member", width, "clock, against the cluster's time", "");
    FOR_ITEMS (clock, clocks)
        print_row(quote_name(clock->member->name), width,
                  verdict_format_offset(clock->offset_ms, offset),
                  clock->is_wrong ? " (wrong)" : "");
    FOR_ITEMS (member, cluster->members)
        if (find_clock(clocks, member) == NULL && !field_is(member->state, "left"))
            print_row(quote_name(member->name), width, "unknown", " (does not answer)");
}

/* An older node has no report "cluster". The offsets are then unknown. */
static void print_members(const struct cli *cli)
{
    struct cluster_report *cluster =
        REMOTE_FETCH(cluster_report, cli->client.remote, "cluster", "1000");
    if (cluster != NULL && cli->json)
        print_offsets_json(cluster, verdict_clocks(report_arena(cluster), cluster));
    else if (cluster != NULL)
        print_offsets(cluster, verdict_clocks(report_arena(cluster), cluster));
    else if (cli->json)
        fputs("null", stdout);
    else if (isatty(STDOUT_FILENO))
        puts("the members' clocks are unknown; see toystore status");
    report_free(cluster);
}

static void print(const struct clock_command *command)
{
    char trusted[UTC_TEXT_SIZE], own[UTC_TEXT_SIZE];
    int64_t now_ns = own_wall_ns();
    struct trusted_time time = trusted_time_of(&command->record, now_ns);
    int64_t trusted_ns = time.latest_ns > now_ns ? command->record.passed_ns : time.earliest_ns;
    format_time(trusted_ns, trusted);
    format_time(now_ns, own);
    if (command->cli->json && command->is_started)
        printf("{\"in_use\": true, \"trusted_s\": %lld, \"clock_s\": %lld, \"members\": ",
               (long long)(trusted_ns / NS_PER_S), (long long)(now_ns / NS_PER_S));
    else if (command->cli->json)
        printf("{\"in_use\": false, \"trusted_s\": null, \"clock_s\": %lld, \"members\": ",
               (long long)(now_ns / NS_PER_S));
    else if (command->is_started)
        printf("trusted time  %s\nthis machine  %s\n", trusted, own);
    else
        printf("%snot in use: no bucket has had object lock or lifecycle rules\n",
               isatty(STDOUT_FILENO) ? "the trusted time is " : "");
    print_members(command->cli);
    if (command->cli->json)
        puts("}");
}

int run_clock(struct cli *cli)
{
    struct clock_command command = {.cli = cli, .face = remote_face(cli->client.remote)};
    internal_record_read(&command.face, KEY_TRUSTED_CLOCK, clock_on_record, &command);
    if (!remote_run(cli->client.remote, &command.is_done))
        return client_finish(&cli->client, false);
    int status = client_exit_of_errno(command.error);
    if (status == EXIT_DONE && cli->confirm && command.is_started)
        status = confirm(&command);
    if (status == EXIT_DONE)
        print(&command);
    return status;
}
