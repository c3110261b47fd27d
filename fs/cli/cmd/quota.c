/* The command quota (PROTOCOL 15). All quotas are in one record of the cluster's settings, which
 * is changed by a conditional put. Mounts read that record and enforce the limits. */
#include "cli/cmd/quota.h"

#include "client/cluster_version.h"
#include "client/directory.h"
#include "client/setting.h"
#include "cli/usage.h"
#include "client/waiting.h"
#include "cli/columns.h"
#include "cli/json_names.h"
#include "cli/parse/size.h"
#include "cli/watch.h"
#include "rules/key.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { QUOTAS_MAX = 1000, FIRST_COUNT_WAIT_MS = 5000, POLL_MAX_MS = 200 };

/* The record as it was read; items borrow from `value`. */
struct list {
    enum toystore_status status;
    struct toystore_op op; /* its version; unset if there is no record */
    struct blob *value;
    struct quota_item items[QUOTAS_MAX + 1];
    size_t count;
    bool malformed;
};

static void list_on_read(void *arg, const struct toystore_result *result)
{
    struct list *list = arg;
    struct quota_list stored;
    *list = (struct list){.status = result->status};
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    list->op = result->versions[0].op;
    list->value = blob_copy(slice_public(result->versions[0].value));
    list->malformed = !quota_list_decode(blob_slice(list->value), &stored);
    if (list->malformed)
        return;
    struct cursor cursor = cursor_of(stored.quotas.items);
    while (list->count < QUOTAS_MAX && list->count < stored.quotas.count &&
           quota_item_read(&cursor, &list->items[list->count]))
        list->count++;
    list->malformed = list->count != stored.quotas.count;
}

/* Reads the list of all quotas into *ret, with a quorum. Returns false after printing the cause and
 * setting cli->client.exit_status. */
static bool list_read(struct store_client *client, struct list *ret)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(KEY_QUOTAS), .strict = 1};
    if (!remote_call(client->remote, &get, list_on_read, ret)) {
        client->exit_status = client_finish(client, false);
        return false;
    }
    bool known = ret->status == TOYSTORE_OK || ret->status == TOYSTORE_NOT_FOUND;
    if (!known || ret->malformed)
        client->exit_status =
            client_complain("cannot read the quotas",
                            ret->malformed ? "a newer toystore wrote them; upgrade this program"
                                           : toystore_status_meaning(ret->status));
    return known && !ret->malformed;
}

static void list_encode(const struct list *list, struct buf *out)
{
    struct buf items = {0};
    for (size_t i = 0; i < list->count; i++)
        quota_item_encode(&items, &list->items[i]);
    quota_list_encode(out,
                      &(struct quota_list){.quotas = {(uint32_t)list->count, buf_slice(&items)}});
    buf_free(&items);
}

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

/* An older counter has no stored usage, and may take too long to reply. */
static bool use_of(struct cli *cli, const struct quota_item *item, struct quota_usage *ret)
{
    if (!usage_ask(cli->client.remote, item, (struct use_aged_request){.action = USE_SHOW}, ret))
        return false;
    return ret->state != USAGE_UNKNOWN || cluster_allows(&cli->client, PROTOCOL_STORED_USAGE) ||
           usage_count(cli->client.remote, item->prefix, 0, use_on_sums, ret);
}

/* Returns the age of the usage, or why there is none. The text is valid until the next call. */
static const char *describe_usage(const struct quota_usage *usage)
{
    enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };
    static char text[sizeof usage->problem + 160];
    unsigned long long age_s = usage->age_ms / 1000;
    unsigned unit_s = age_s >= 2ULL * DAY_S      ? DAY_S
                      : age_s >= 2ULL * HOUR_S   ? HOUR_S
                      : age_s >= 2ULL * MINUTE_S ? MINUTE_S
                                                 : 1;
    const char *unit = unit_s == DAY_S      ? "days"
                       : unit_s == HOUR_S   ? "hours"
                       : unit_s == MINUTE_S ? "min"
                                            : "s";
    int size;
    if (usage->state == USAGE_KNOWN)
        size = snprintf(text, sizeof text, "counted %llu %s ago", age_s / unit_s, unit);
    else if (usage->state == USAGE_FIRST_COUNT)
        size = snprintf(text, sizeof text, "%s", FIRST_COUNT_TEXT);
    else
        size = snprintf(text, sizeof text, "cannot count its usage: %s", usage->problem);
    if (usage->state != USAGE_UNKNOWN && usage->problem[0] != '\0')
        snprintf(text + size, sizeof text - (size_t)size, "; the last attempt failed: %s",
                 usage->problem);
    return quote_text(text);
}

static void print_number(uint64_t number, bool known)
{
    if (known)
        printf("%15llu ", (unsigned long long)number);
    else
        printf("%15s ", "-");
}

/* Scripts read the released columns, so only a terminal has the age on standard output. */
static void print_item(const struct quota_item *item, const struct quota_usage *use, bool moved)
{
    bool is_known = use->state == USAGE_KNOWN;
    print_number(use->bytes, is_known);
    print_number(item->bytes, true);
    print_number(use->files, is_known);
    print_number(item->files, item->files != 0);
    printf(" %s%s", columns_listed_path("", item->path),
           moved && item->path.size > 0 ? " (renamed or removed since)" : "");
    if (isatty(STDOUT_FILENO))
        printf(" (%s)", describe_usage(use));
    putchar('\n');
}

static json_t *item_json(const struct quota_item *item)
{
    json_t *one = json_object();
    json_names_set(one, "path", item->path);
    json_object_set_new(one, "bytes", json_integer((json_int_t)item->bytes));
    json_object_set_new(one, "files", json_integer((json_int_t)item->files));
    return one;
}

/* Prints the limits and current usage of all quotas or, if `file` is set, only of that directory's
 * quota, under `path`. Returns the exit status. */
static int show(struct cli *cli, const struct list *list, const struct op_id *file,
                const char *path)
{
    json_t *all = json_array();
    size_t shown = 0;
    bool alive = true;
    int status = EXIT_DONE;
    for (size_t i = 0; alive && i < list->count; i++) {
        struct quota_item named = list->items[i];
        const struct quota_item *item = &named;
        struct quota_usage use;
        if (file != NULL && !op_id_equal(file, &item->file))
            continue;
        if (file != NULL)
            named.path = slice_str(path);
        alive = use_of(cli, item, &use);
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
        if (cli->json ? !is_known || use.problem[0] != '\0' : !isatty(STDOUT_FILENO))
            client_say("%s/: %s", quote_name_bytes(item->path), describe_usage(&use));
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

bool quotas_each(struct cli *cli, void (*each)(void *arg, const struct quota_item *item), void *arg)
{
    static struct list list;
    bool known = list_read(&cli->client, &list);
    for (size_t i = 0; known && i < list.count; i++)
        each(arg, &list.items[i]);
    blob_unref(&list.value);
    return known;
}

static void append_json(void *arg, const struct quota_item *item)
{
    json_array_append_new(arg, item_json(item));
}

json_t *quotas_read(struct cli *cli)
{
    json_t *all = json_array();
    if (quotas_each(cli, append_json, all))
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

/* Returns the index of the directory's quota, or list->count if it has none. A removal also matches
 * the path under which the quota is listed, because its directory may be gone. */
static size_t find_item(const struct list *list, const struct directory *directory,
                        const struct quota_item *wanted)
{
    for (size_t i = 0; directory->lookup.error == 0 && i < list->count; i++)
        if (op_id_equal(&list->items[i].file, &directory->file))
            return i;
    for (size_t i = 0; wanted->bytes == 0 && i < list->count; i++)
        if (slice_equal(list->items[i].path, wanted->path))
            return i;
    return list->count;
}

/* Adds, replaces or (if wanted->bytes is 0) removes the directory's quota in the list in memory.
 * Returns false after printing a refusal. */
static bool change(struct store_client *client, const char *path, struct list *list,
                   const struct directory *directory, const struct quota_item *wanted)
{
    size_t at = find_item(list, directory, wanted);
    bool removes = wanted->bytes == 0;
    if (removes && at == list->count) {
        client->exit_status = EXIT_NO;
        client_complain(path, "this directory has no quota");
        return false;
    }
    if (at == QUOTAS_MAX) {
        client->exit_status = EXIT_NO;
        client_complain(path, "the limit of 1000 quotas is reached; remove one first");
        return false;
    }
    if (removes)
        memmove(&list->items[at], &list->items[at + 1],
                (--list->count - at) * sizeof list->items[0]);
    else
        list->items[at] = *wanted;
    list->count += !removes && at == list->count;
    return true;
}

struct quota_edit {
    const char *path;
    const struct directory *directory;
    const struct quota_item *wanted;
    struct op_id file; /* of the quota that the edit changes */
    bool is_new;
};

/* If this fails, the nodes delete the usage of a removed quota, and correct that of a new one. */
static void forget_usage(struct store_client *client, const struct quota_edit *edit)
{
    struct quota_item item = *edit->wanted;
    struct quota_usage usage;
    item.file = edit->file;
    if (edit->directory->lookup.error == 0 || cluster_allows(client, PROTOCOL_STORED_USAGE))
        usage_ask(client->remote, &item, (struct use_aged_request){.action = USE_FORGET}, &usage);
}

/* Starts the first count, and waits until its result is stored. It goes on without this command. */
static void await_first_count(struct cli *cli, const struct quota_edit *edit)
{
    struct use_aged_request request = {.action = USE_SHOW, .unreported_ms = edit->is_new};
    struct quota_usage usage;
    uint64_t end_ms = watch_now_ms() + FIRST_COUNT_WAIT_MS;
    bool is_first = false;
    for (unsigned pause_ms = 2;; pause_ms = (unsigned)min_u64(2ULL * pause_ms, POLL_MAX_MS)) {
        if (!usage_ask(cli->client.remote, edit->wanted, request, &usage))
            return;
        is_first = is_first || usage.state == USAGE_FIRST_COUNT;
        if (usage.state == USAGE_UNKNOWN && !cluster_allows(&cli->client, PROTOCOL_STORED_USAGE))
            return; /* an older counter */
        if (usage.state != USAGE_UNKNOWN)
            request.unreported_ms = 0;
        if ((usage.state == USAGE_KNOWN && !(is_first && usage.is_counting)) ||
            watch_now_ms() >= end_ms)
            break;
        waiting_sleep(pause_ms);
    }
    if (usage.state != USAGE_KNOWN)
        client_say("%s/: the quota is set; %s", quote_name(edit->path), describe_usage(&usage));
}

static bool edit_list(struct store_client *client, void *arg, struct toystore_op *ret_version,
                      struct buf *ret_value)
{
    static struct list list;
    struct quota_edit *edit = arg;
    bool accepted = list_read(client, &list);
    if (accepted) {
        size_t at = find_item(&list, edit->directory, edit->wanted);
        edit->is_new = at == list.count;
        edit->file = edit->is_new ? edit->wanted->file : list.items[at].file;
        accepted = change(client, edit->path, &list, edit->directory, edit->wanted);
    }
    if (accepted && edit->is_new) /* an earlier quota of the directory may have left its usage */
        forget_usage(client, edit);
    if (accepted)
        list_encode(&list, ret_value);
    *ret_version = list.op;
    blob_unref(&list.value);
    return accepted;
}

/* Returns true if the cluster's protocol version supports quotas. Otherwise prints that an upgrade
 * is needed, because older members would ignore them. */
static bool cluster_has_quotas(struct cli *cli)
{
    if (!cluster_version_is_known(&cli->client))
        return false;
    if (cluster_allows(&cli->client, PROTOCOL_QUOTAS))
        return true;
    cli->client.exit_status = client_complain(
        "quota", "a node or mount is too old to enforce quotas; upgrade the members that "
                 "toystore status -v lists under protocol_waits_for");
    return false;
}

/* change_numbers_parse() reads the exact limits from this text. */
static struct logged_change describe_quota(const char *path, unsigned long long bytes,
                                           unsigned long long files)
{
    if (bytes == 0)
        return change_describe("quota", "removed the quota of %s", path);
    char rounded[SIZE_TEXT_SIZE];
    char size[SIZE_TEXT_SIZE + 32];
    uint64_t parsed = 0;
    size_parse(size_format(bytes, rounded), &parsed);
    snprintf(size, sizeof size, parsed == bytes ? "%s" : "%s (%llu bytes)", rounded, bytes);
    if (files == 0)
        return change_describe("quota", "set the quota of %s to %s", path, size);
    return change_describe("quota", "set the quota of %s to %s and %llu files", path, size, files);
}

int quota_change(struct cli *cli, const char *path, uint64_t bytes, uint64_t files)
{
    struct directory directory;
    if (!cluster_has_quotas(cli))
        return cli->client.exit_status;
    if (directory_find(&cli->client, path, &directory) ||
        (bytes == 0 && directory_is_gone(&directory))) {
        struct quota_item wanted = {.file = directory.file,
                                    .prefix = buf_slice(&directory.prefix),
                                    .path = slice_str(path),
                                    .bytes = bytes,
                                    .files = files};
        struct logged_change logged = describe_quota(path[0] ? path : "/", bytes, files);
        struct quota_edit edit = {.path = path, .directory = &directory, .wanted = &wanted};
        bool is_changed =
            setting_update_logged(&cli->client, &logged, KEY_QUOTAS, edit_list, &edit);
        if (is_changed && bytes == 0)
            forget_usage(&cli->client, &edit);
        else if (is_changed)
            await_first_count(cli, &edit);
    } else {
        cli->client.exit_status = lookup_fail(&cli->client, path, &directory.lookup);
    }
    directory_free(&directory);
    return cli->client.exit_status;
}

int run_quota(struct cli *cli)
{
    static struct list list;
    struct quota_item wanted = {.bytes = 0};
    const char *path = cli->argc > 1 ? cli->argv[1] : "";
    if (cli->argc > 2)
        return read_limits(cli, &wanted) ? quota_change(cli, path, wanted.bytes, wanted.files)
                                         : EXIT_USAGE;
    if (!cluster_has_quotas(cli))
        return cli->client.exit_status;
    struct directory directory;
    int status;
    if (!directory_find(&cli->client, path, &directory)) {
        status = lookup_fail(&cli->client, path, &directory.lookup);
    } else if (list_read(&cli->client, &list)) {
        status = show(cli, &list, cli->argc > 1 ? &directory.file : NULL, path);
        blob_unref(&list.value);
    } else {
        status = cli->client.exit_status;
    }
    directory_free(&directory);
    return status;
}
