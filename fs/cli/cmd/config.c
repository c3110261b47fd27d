/* config: `toystore config` shows and changes the cluster's settings, one table row each. */
#include "base/name_quoting.h"
#include "cli/cli.h"
#include "cli/cmd/storage_class.h"
#include "cli/cmd/config_backup_intervals.h"
#include "cli/cmd/quota.h"
#include "cli/cmd/config_history.h"
#include "cli/cmd/config_quorum.h"
#include "client/settings/snapshot_settings.h"
#include "cli/columns.h"
#include "cli/json_file_names.h"
#include "rules/key.h"
#include "wire/messages.h"

#include <jansson.h>
#include <stdio.h>

/* ---- copies ---- */

struct wanted_copies {
    /* The stored replication factor; `copies` is 0 if it was never set. */
    struct copies_setting setting;
    enum toystore_status status;
};

static void copies_on_read(void *arg, const struct toystore_result *result)
{
    struct wanted_copies *wanted = arg;
    wanted->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    if (result->status == TOYSTORE_OK &&
        (result->version_count == 0 ||
         !copies_setting_decode(slice_public(result->versions[0].value), &wanted->setting)))
        wanted->status = TOYSTORE_INVALID;
}

/* Reads the last requested replication factor, or else the one from bootstrap, and warns if it is
 * not in effect yet. Returns NULL after printing the cause. */
static json_t *copies_read(struct cli *cli)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(KEY_COPIES), .strict = 1};
    struct wanted_copies stored = {.status = TOYSTORE_UNAVAILABLE};
    struct remote *remote = cli->client.remote;
    bool is_alive = remote_call(remote, &get, copies_on_read, &stored);
    struct ring_report *ring = is_alive ? REMOTE_FETCH(ring_report, remote, "ring", "") : NULL;
    const struct layout_info *newest = ring_newest(ring);
    size_t now = newest ? newest->replicas : 0, members = newest ? newest->members.count : 0;
    size_t wanted = stored.setting.copies != 0 ? stored.setting.copies : now;
    report_free(ring);
    if (*remote_error(remote) != '\0') {
        cli->client.exit_status = client_finish(&cli->client, false);
        return NULL;
    }
    if (stored.status != TOYSTORE_OK) {
        cli->client.exit_status = client_complain("copies", toystore_status_meaning(stored.status));
        return NULL;
    }
    if (now == 0) {
        cli->client.exit_status =
            client_complain(cli->client.node, "this node is not in a cluster yet");
        return NULL;
    }
    if (wanted != now)
        fprintf(stderr, "toystore: the layout has %zu copies, and changes soon\n", now);
    else if (members < wanted)
        fprintf(stderr, "toystore: every key has %zu cop%s until more storage nodes join\n",
                members, members == 1 ? "y" : "ies");
    return json_integer((json_int_t)wanted);
}

static int copies_change(struct cli *cli, const char *word)
{
    return change_copies(cli->client.remote, cli->client.node, word, &cli->change);
}

/* ---- quotas ---- */

static int quotas_change(struct cli *cli, const char *word)
{
    (void)cli;
    (void)word;
    fputs("toystore: quota DIR SIZE sets a quota, and quota DIR none ends it\n", stderr);
    return EXIT_USAGE;
}

/* Prints one line per quota. */
static void print_quotas(json_t *json)
{
    struct arena arena = {0};
    const struct quota_setting_list *quotas = REPORT_READ(quota_setting_list, &arena, json);
    FOR_ITEMS (quota, *quotas) {
        char size[COLUMNS_SIZE_TEXT_SIZE];
        printf("quotas %s %s", columns_listed_path("", quota->path),
               columns_size((uint64_t)quota->bytes, size));
        if (quota->files != 0)
            printf(" %lld", quota->files);
        puts("");
    }
    arena_free(&arena);
}

/* ---- the table of settings ---- */

static const struct setting {
    const char *name;
    json_t *(*read)(struct cli *cli); /* NULL after printing the cause */
    int (*change)(struct cli *cli, const char *word);
} settings[] = {
    {"history", config_history_read, config_history_change},
    {"copies", copies_read, copies_change},
    {"quotas", quotas_read, quotas_change},
    {"retention", config_retention_read, config_retention_change},
    {"history-limit", config_limit_read, config_limit_change},
    {"stripe", config_stripe_read, config_stripe_change},
    {"backup-interval", config_backup_interval_read, config_backup_interval_change},
    {"mirror-interval", config_mirror_interval_read, config_mirror_interval_change},
    {"quorum", config_quorum_read, config_quorum_change},
};

static const struct setting *find_setting(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        if (strcmp(settings[i].name, name) == 0)
            return &settings[i];
    fprintf(stderr, "toystore: no such setting: %s. There are:", quote_name(name));
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        fprintf(stderr, " %s", settings[i].name);
    fputs("\n", stderr);
    return NULL;
}

static void print(json_t *values, bool json)
{
    const char *name;
    json_t *value;
    if (json) {
        json_names_print(values, 0);
        return;
    }
    json_object_foreach(values, name, value)
    {
        if (json_is_integer(value))
            printf("%s %lld\n", name, (long long)json_integer_value(value));
        else if (json_is_array(value))
            print_quotas(value);
        else
            printf("%s %s\n", name, json_string_value(value));
    }
}

int run_config(struct cli *cli)
{
    const struct setting *one = cli->argc > 1 ? find_setting(cli->argv[1]) : NULL;
    if (cli->argc > 1 && one == NULL)
        return EXIT_USAGE;
    if (cli->change.no_wait && (cli->argc < 3 || one->change != copies_change)) {
        fputs("toystore: --no-wait goes with config copies N alone\n", stderr);
        return EXIT_USAGE;
    }
    if (cli->argc > 2)
        return one->change(cli, cli->argv[2]);
    json_t *values = json_object();
    bool known = true;
    for (size_t i = 0; known && i < ARRAY_COUNT(settings); i++) {
        if (one != NULL && one != &settings[i])
            continue;
        json_t *value = settings[i].read(cli);
        known = value != NULL;
        if (known)
            json_object_set_new(values, settings[i].name, value);
    }
    if (known)
        print(values, cli->json);
    json_decref(values);
    return known ? EXIT_DONE : cli->client.exit_status;
}
