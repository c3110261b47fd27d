/* The command quota: shows and sets the quotas (client/settings/quotas.h). */
#include "cli/cmd/quota.h"

#include "cli/columns.h"
#include "cli/json_file_names.h"
#include "cli/disk_usage_requests.h"
#include "client/connection/cluster_version.h"
#include "client/files/directory_identity.h"
#include "client/settings/quotas.h"
#include "client/size_parser.h"
#include "options/mistyped_values.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

REPORT_DEFINE(quota_setting)

/* ---- showing ---- */

static void use_on_sums(void *arg, const struct toystore_result *result)
{
    struct quota_usage *usage = arg;
    struct sums sums;
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        sums_decode(slice_public(result->versions[0].value), &sums))
        *usage = (struct quota_usage){
            .state = USAGE_KNOWN, .bytes = sums.bytes, .files = sums.files + sums.directories};
    else
        snprintf(usage->problem, sizeof usage->problem, "%s",
                 result->status == TOYSTORE_OK ? "the node's reply is malformed"
                                               : toystore_status_meaning(result->status));
}

/* If a member has not reported, the stored usage may lack its last changes, so a small directory is
 * counted instead. An older counter has no stored usage at all. */
static bool use_of(struct cli *cli, const struct quota_item *item, bool is_gathered,
                   struct quota_usage *ret)
{
    enum { COUNTED_FILES_MAX = 100000 };
    struct quota_usage counted = {.state = USAGE_UNKNOWN};
    *ret = (struct quota_usage){.state = USAGE_UNKNOWN};
    if (!cluster_allows(&cli->client, PROTOCOL_STORED_USAGE))
        return usage_count(cli->client.remote, item->prefix, 0, use_on_sums, ret);
    if (!usage_ask(cli->client.remote, item, (struct use_aged_request){.action = USE_SHOW}, ret))
        return false;
    if (is_gathered || ret->state != USAGE_KNOWN || ret->files > COUNTED_FILES_MAX)
        return true;
    bool is_alive = usage_count(cli->client.remote, item->prefix, 0, use_on_sums, &counted);
    if (counted.state == USAGE_KNOWN) {
        ret->bytes = counted.bytes;
        ret->files = counted.files;
    }
    return is_alive;
}

static void print_number(uint64_t number, bool known)
{
    if (known)
        printf("%15llu ", (unsigned long long)number);
    else
        printf("%15s ", "-");
}

static void print_size(uint64_t bytes, bool known)
{
    char size[COLUMNS_SIZE_TEXT_SIZE];
    printf("%15s ", known ? columns_size(bytes, size) : "-");
}

/* Scripts read the released columns, so only a terminal has the age on standard output. */
static void print_item(const struct quota_item *item, const struct quota_usage *use, bool moved)
{
    bool is_known = use->state == USAGE_KNOWN;
    print_size(use->bytes, is_known);
    print_size(item->bytes, true);
    print_number(use->files, is_known);
    print_number(item->files, item->files != 0);
    printf(" %s%s", columns_listed_path("", item->path),
           moved && item->path.size > 0 ? " (renamed or removed since)" : "");
    if (isatty(STDOUT_FILENO))
        printf(" (%s)", usage_describe(use));
    putchar('\n');
}

static json_t *item_json(const struct quota_item *item)
{
    struct quota_setting setting = {item->path, (long long)item->bytes, (long long)item->files};
    return REPORT_TO_JSON(quota_setting, &setting);
}

/* Prints the limits and current usage of all quotas or, if `file` is set, only of that directory's
 * quota, under `path`. Returns the exit status. */
static int show(struct cli *cli, const struct stored_quotas *list, const struct op_id *file,
                const char *path)
{
    json_t *all = json_array();
    size_t shown = 0;
    bool alive = true;
    bool is_gathered = list->count > 0 && usage_gather(&cli->client);
    int status = EXIT_DONE;
    for (size_t i = 0; alive && i < list->count; i++) {
        struct quota_item named = list->items[i];
        const struct quota_item *item = &named;
        struct quota_usage use;
        if (file != NULL && !op_id_equal(file, &item->file))
            continue;
        if (file != NULL)
            named.path = slice_str(path);
        alive = use_of(cli, item, is_gathered, &use);
        if (!alive)
            break;
        bool is_known = use.state == USAGE_KNOWN;
        if (use.state == USAGE_UNKNOWN)
            status = EXIT_NO_QUORUM;
        if (!cli->json && shown == 0)
            printf("%15s %15s %15s %15s  directory\n", "bytes used", "of", "files used", "of");
        if (!cli->json)
            print_item(item, &use,
                       directory_has_moved(&cli->client, &item->file, item->path, "quota"));
        if ((!is_known || use.problem[0] != '\0') && (cli->json || !isatty(STDOUT_FILENO)))
            client_say("%s/: %s", quote_name_bytes(item->path), usage_describe(&use));
        json_t *one = item_json(item);
        json_object_set_new(one, "bytes_used", json_integer((json_int_t)use.bytes));
        json_object_set_new(one, "files_used", json_integer((json_int_t)use.files));
        json_object_set_new(one, "counted", json_boolean(is_known));
        json_object_set_new(one, "counting", json_boolean(use.is_counting));
        json_object_set_new(one, "age_seconds",
                            is_known ? json_integer((json_int_t)(use.age_ms / 1000))
                                     : json_pack("n"));
        json_array_append_new(all, one);
        shown++;
    }
    if (alive && cli->json) {
        json_names_print(all, 0);
    } else if (alive && shown == 0 && file != NULL) {
        client_complain(cli->argv[1], "this directory has no quota");
    } else if (alive && shown == 0) {
        fprintf(stderr, "toystore: no quotas are set\n");
    }
    json_decref(all);
    if (!alive)
        return client_finish(&cli->client, false);
    return file != NULL && shown == 0 ? EXIT_NO : status;
}

static void append_json(void *arg, const struct quota_item *item)
{
    json_array_append_new(arg, item_json(item));
}

json_t *quotas_read(struct cli *cli)
{
    json_t *all = json_array();
    if (quotas_each(&cli->client, append_json, all))
        return all;
    json_decref(all);
    return NULL;
}

/* ---- setting ---- */

/* Parses the operands SIZE and FILES into the limits of *ret; "none" leaves them 0. Returns false
 * after printing the cause. */
static bool read_limits(const struct cli *cli, struct quota_item *ret)
{
    bool removes = strcmp(cli->argv[2], "none") == 0;
    const char *why = removes ? NULL : size_parse(cli->argv[2], &ret->bytes);
    if (why == NULL && !removes && ret->bytes == 0)
        why = "a quota is at least 1 byte; \"none\" removes it";
    if (is_switch_word(cli->argv[2]))
        why = "give a size such as 50G, or \"none\" to remove the quota";
    if (why != NULL) {
        client_say("invalid size \"%s\": %s", quote_escaped(slice_str(cli->argv[2])), why);
        return false;
    }
    if (cli->argc < 4)
        return true;
    why = removes ? "\"none\" removes both limits" : size_parse_count(cli->argv[3], &ret->files);
    if (why == NULL && ret->files == 0)
        why = "omit it to allow any number of files";
    if (why != NULL)
        client_say("invalid number of files \"%s\": %s", quote_escaped(slice_str(cli->argv[3])),
                   why);
    return why == NULL;
}

int run_quota(struct cli *cli)
{
    static struct stored_quotas list;
    struct quota_item wanted = {.bytes = 0};
    const char *path = cli->argc > 1 ? cli->argv[1] : "";
    if (cli->argc > 2)
        return read_limits(cli, &wanted)
                   ? quota_change(&cli->client, path, wanted.bytes, wanted.files)
                   : EXIT_USAGE;
    if (!cluster_has_quotas(&cli->client))
        return cli->client.exit_status;
    struct directory directory;
    int status;
    if (!directory_find(&cli->client, path, &directory)) {
        status = lookup_fail(&cli->client, path, &directory.lookup);
    } else if (stored_quotas_read(&cli->client, &list)) {
        status = show(cli, &list, cli->argc > 1 ? &directory.file : NULL, path);
        blob_unref(&list.value);
    } else {
        status = cli->client.exit_status;
    }
    directory_free(&directory);
    return status;
}
