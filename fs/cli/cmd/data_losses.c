/* toystore losses: lists the losses of acknowledged data, or acknowledges those up to a number. A
 * loss that arrives or grows after a listing has a higher number than any in that listing. */
#include "cli/cli.h"
#include "client/settings/admin_change_log.h"
#include "client/losses/backup_mirror_loss_guard.h"
#include "client/losses/unrecorded_losses.h"
#include "client/losses/loss_record.h"

#include "base/json.h"
#include "base/stdout_errors.h"
#include "base/utc_format.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { CLUSTER_TEXT_SIZE = 65, DEADLINE_MS = 10000, SETTLE_POLL_MS = 200, SETTLE_POLLS_MAX = 100 };

static bool parse_number(const char *text, uint64_t *ret)
{
    char *end;
    errno = 0;
    *ret = strtoull(text, &end, 10);
    return text[0] >= '1' && text[0] <= '9' && *end == '\0' && errno == 0;
}

const char *losses_usage_problem(const struct cli *cli)
{
    uint64_t number;
    if (cli->check && (cli->acknowledge || cli->argc > 1 || cli->json))
        return "--check takes no NUMBER and no other option";
    if (cli->acknowledge != (cli->argc > 1))
        return cli->acknowledge
                   ? "--acknowledge needs the NUMBER of the last loss that you have seen"
                   : "a NUMBER needs --acknowledge";
    if (cli->acknowledge && !parse_number(cli->argv[1], &number))
        return "NUMBER must be the number of a loss, as toystore losses lists it";
    return NULL;
}

static uint64_t count_unlisted(const struct loss *loss)
{
    uint64_t listed = 0;
    for (const char *path = NULL; (path = loss_next_path(loss, path)) != NULL;)
        listed++;
    return loss->count - min_u64(listed, loss->count);
}

static void advise_on_losses(const struct loss_list *list)
{
    bool names_all = true;
    for (size_t i = 0; i < list->count; i++)
        names_all = names_all && list->items[i].paths.size > 0 && !loss_is_unnamed(&list->items[i]);
    client_say("%s, then run: toystore losses --acknowledge %llu",
               names_all ? "restore or write these files again"
                         : "not all lost files are known by name; compare the store with a backup, "
                           "restore what is missing",
               (unsigned long long)list->last_number);
}

static void print_text(const struct loss_list *list)
{
    char time[UTC_TEXT_SIZE];
    for (size_t i = 0; i < list->count; i++) {
        const struct loss *loss = &list->items[i];
        utc_text(loss->time_us, true, time);
        printf("%llu  %s  %s  %s: %s\n", (unsigned long long)loss->number, time,
               loss->member[0] ? quote_name(loss->member) : "-", quote_text(loss->cause),
               quote_text(loss->reason));
        for (const char *path = NULL; (path = loss_next_path(loss, path)) != NULL;)
            printf("    %s\n", quote_name(path));
        if (count_unlisted(loss) > (loss->paths.size == 0 ? 1 : 0))
            printf("    (%llu reports in all; the log has each of them)\n",
                   (unsigned long long)loss->count);
    }
}

static void add_paths(struct json *json, const struct loss *loss)
{
    size_t count = 0;
    struct slice *paths = base_alloc((loss->paths.size + 1) * sizeof *paths);
    for (const char *path = NULL; (path = loss_next_path(loss, path)) != NULL;)
        paths[count++] = slice_str(path);
    json_names(json, "paths", paths, count);
    free(paths);
}

static void add_json(struct json *json, const char *name, const struct loss_list *list,
                     bool has_numbers)
{
    char time[UTC_TEXT_SIZE];
    json_open(json, name, '[');
    for (size_t i = 0; i < list->count; i++) {
        const struct loss *loss = &list->items[i];
        utc_text(loss->time_us, true, time);
        json_open(json, NULL, '{');
        if (has_numbers)
            json_u64(json, "number", loss->number);
        json_text(json, "time", time);
        json_u64(json, "us", loss->time_us);
        json_text(json, "member", loss->member);
        json_text(json, "cause", loss->cause);
        json_text(json, "reason", loss->reason);
        json_u64(json, "count", loss->count);
        add_paths(json, loss);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void print_json(const struct loss_list *record, const struct loss_list *undelivered)
{
    struct buf out = {0};
    struct json json = {.out = &out};
    json_open(&json, NULL, '{');
    json_u64(&json, "last", record->last_number);
    add_json(&json, "losses", record, true);
    add_json(&json, "undelivered", undelivered, false);
    json_close(&json, '}');
    printf("%.*s\n", (int)out.size, (const char *)buf_slice(&out).data);
    buf_free(&out);
}

static void warn_of_undelivered(const struct loss_list *undelivered)
{
    char text[LOSS_TEXT_SIZE];
    if (undelivered->count == 0)
        return;
    loss_list_describe(undelivered, "this machine", text);
    client_say("%s", text);
}

static int fail(struct cli *cli, const char *what, enum toystore_status status)
{
    if (status == TOYSTORE_STOPPING)
        return cli->acknowledge ? client_finish_put(&cli->client, false)
                                : client_finish(&cli->client, false);
    client_say("cannot %s the record of losses: %s; see toystore status", what,
               toystore_status_meaning(status));
    return client_exit_of(status);
}

static int list_losses(struct cli *cli, struct loss_list *record, struct loss_list *undelivered)
{
    char cluster[CLUSTER_TEXT_SIZE];
    if (!client_cluster_id(&cli->client, cluster, sizeof cluster))
        return cli->client.exit_status;
    loss_record_deliver(cli->client.remote, DEADLINE_MS, cluster, undelivered);
    warn_of_undelivered(undelivered);
    if (cli->check)
        return loss_guard_check_removals(
            &cli->client, "backup", &(struct removals){.directory = "", .is_whole_copy = true});
    char cause[PENDING_TEXT_SIZE];
    bool is_pending = loss_pending_ask(cli->client.remote, cause) == PENDING_CERTAIN;
    enum toystore_status status = loss_record_read(cli->client.remote, DEADLINE_MS, record);
    if (status != TOYSTORE_OK)
        return fail(cli, "read", status);
    if (cli->json)
        print_json(record, undelivered);
    else
        print_text(record);
    output_flush();
    if (is_pending)
        client_say("the list may be incomplete, because %s; repeat the command", cause);
    else if (!cli->json && record->count + undelivered->count == 0 && isatty(STDOUT_FILENO))
        client_say("there are no losses");
    if (!cli->json && record->count > 0)
        advise_on_losses(record);
    return record->count + undelivered->count > 0 ? EXIT_NO : EXIT_DONE;
}

/* Waits until the nodes no longer count the lost data, so that the next command sees the loss
 * ended. A new loss ends the wait, since the nodes then wait for its acknowledgement too. */
static void wait_for_nodes(struct remote *remote, struct loss_list *record)
{
    const struct timespec pause = {.tv_nsec = SETTLE_POLL_MS * 1000000L};
    for (unsigned polls = 0; record->count == 0 && loss_pending_is_unsettled(remote); polls++) {
        if (polls == SETTLE_POLLS_MAX) {
            client_say(
                "the nodes are still going through the lost data; toystore status may warn of "
                "it until they are done");
            return;
        }
        nanosleep(&pause, NULL);
        if (loss_record_read(remote, DEADLINE_MS, record) != TOYSTORE_OK)
            return;
    }
}

static int acknowledge_losses(struct cli *cli, struct loss_list *record,
                              const struct loss_list *undelivered)
{
    uint64_t number = 0;
    parse_number(cli->argv[1], &number);
    struct logged_change logged =
        change_describe("loss", "acknowledged the losses up to %s", cli->argv[1]);
    change_log_begin(cli->client.remote, &logged);
    enum toystore_status status = loss_record_acknowledge(cli->client.remote, number, record);
    change_log_end(cli->client.remote, &logged,
                   status == TOYSTORE_STOPPING ? EXIT_INDETERMINATE : client_exit_of(status));
    if (status == TOYSTORE_NOT_FOUND) {
        client_say("there is no loss %s; list them with toystore losses", cli->argv[1]);
        return EXIT_NO;
    }
    if (status != TOYSTORE_OK)
        return fail(cli, "change", status);
    wait_for_nodes(cli->client.remote, record);
    if (cli->json)
        print_json(record, undelivered);
    else if (record->count > 0)
        fprintf(stderr, "toystore: later losses remain; list them with toystore losses\n");
    return EXIT_DONE;
}

int run_losses(struct cli *cli)
{
    struct loss_list *record = base_alloc(sizeof *record);
    struct loss_list *undelivered = base_alloc(sizeof *undelivered);
    int status = cli->acknowledge ? acknowledge_losses(cli, record, undelivered)
                                  : list_losses(cli, record, undelivered);
    loss_list_clear(record);
    loss_list_clear(undelivered);
    free(record);
    free(undelivered);
    return status;
}
