/* The command quota (PROTOCOL 15). All quotas are in one record of the cluster's settings, which
 * is changed by a conditional put. Mounts read that record and enforce the limits. */
#include "cli/cmd/quota.h"

#include "cli/client/cluster_version.h"
#include "cli/client/directory.h"
#include "cli/client/setting.h"
#include "cli/columns.h"
#include "cli/json_names.h"
#include "cli/parse/size.h"
#include "rules/key.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

enum { QUOTAS_MAX = 1000, COUNT_WAIT_MS = 10 * 60 * 1000 };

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
 * setting cli->exit_status. */
static bool list_read(struct cli *cli, struct list *ret)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = cli_key(KEY_QUOTAS), .strict = 1};
    if (!remote_call(cli->remote, &get, list_on_read, ret)) {
        cli->exit_status = cli_finish(cli, false);
        return false;
    }
    bool known = ret->status == TOYSTORE_OK || ret->status == TOYSTORE_NOT_FOUND;
    if (!known || ret->malformed)
        cli->exit_status =
            cli_complain("cannot read the quotas",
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

struct use {
    enum toystore_status status;
    bool counted;
    uint64_t bytes, files;
};

static void use_on_sums(void *arg, const struct toystore_result *result)
{
    struct sums found;
    *(struct use *)arg = (struct use){.status = result->status};
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        sums_decode(slice_public(result->versions[0].value), &found))
        *(struct use *)arg =
            (struct use){TOYSTORE_OK, true, found.bytes, found.files + found.directories};
}

static bool use_of(struct cli *cli, const struct quota_item *item, struct use *ret)
{
    struct toystore_request sum = {.type = TOYSTORE_SUM,
                                   .key = slice_to_public(item->prefix),
                                   .deadline_ms = COUNT_WAIT_MS - 1000};
    *ret = (struct use){.counted = false};
    remote_be_patient(cli->remote, COUNT_WAIT_MS);
    return remote_call(cli->remote, &sum, use_on_sums, ret);
}

static void print_number(uint64_t number, bool known)
{
    if (known)
        printf("%15llu ", (unsigned long long)number);
    else
        printf("%15s ", "-");
}

static void print_item(const struct quota_item *item, const struct use *use, bool moved)
{
    print_number(use->bytes, use->counted);
    print_number(item->bytes, true);
    print_number(use->files, use->counted);
    print_number(item->files, item->files != 0);
    printf(" %s%s\n", columns_listed_path("", item->path),
           moved && item->path.size > 0 ? " (renamed or removed since)" : "");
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
    for (size_t i = 0; alive && i < list->count; i++) {
        struct quota_item named = list->items[i];
        const struct quota_item *item = &named;
        struct use use;
        if (file != NULL && !op_id_equal(file, &item->file))
            continue;
        if (file != NULL)
            named.path = slice_str(path);
        alive = use_of(cli, item, &use);
        if (alive && !use.counted)
            cli_say("%s/: cannot count its usage: %s", quote_name_bytes(item->path),
                    use.status == TOYSTORE_OK ? "the node's reply is malformed"
                                              : toystore_status_meaning(use.status));
        if (alive && !cli->json && shown == 0)
            printf("%15s %15s %15s %15s  directory\n", "bytes used", "of", "files used", "of");
        if (alive && !cli->json)
            print_item(item, &use, directory_has_moved(cli, &item->file, item->path, "quota"));
        json_t *one = item_json(item);
        json_object_set_new(one, "bytes_used", json_integer((json_int_t)use.bytes));
        json_object_set_new(one, "files_used", json_integer((json_int_t)use.files));
        json_object_set_new(one, "counted", json_boolean(use.counted));
        json_array_append_new(all, one);
        shown++;
    }
    if (alive && cli->json) {
        json_names_print(all, 0);
    } else if (alive && shown == 0 && file != NULL) {
        cli_complain(cli->argv[1], "this directory has no quota");
    } else if (alive && shown == 0) {
        fprintf(stderr, "toystore: no quotas are set\n");
    }
    json_decref(all);
    if (!alive)
        return cli_finish(cli, false);
    return file != NULL && shown == 0 ? EXIT_NO : EXIT_DONE;
}

bool quotas_each(struct cli *cli, void (*each)(void *arg, const struct quota_item *item), void *arg)
{
    static struct list list;
    bool known = list_read(cli, &list);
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
        cli_say("invalid size \"%s\": %s", quote_escaped(slice_str(cli->argv[2])), why);
        return false;
    }
    if (cli->argc < 4)
        return true;
    why = removes ? "\"none\" removes both limits" : size_parse_count(cli->argv[3], &ret->files);
    if (why == NULL && ret->files == 0)
        why = "omit it to allow any number of files";
    if (why != NULL)
        cli_say("invalid number of files \"%s\": %s", quote_escaped(slice_str(cli->argv[3])), why);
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
static bool change(struct cli *cli, const char *path, struct list *list,
                   const struct directory *directory, const struct quota_item *wanted)
{
    size_t at = find_item(list, directory, wanted);
    bool removes = wanted->bytes == 0;
    if (removes && at == list->count) {
        cli->exit_status = EXIT_NO;
        cli_complain(path, "this directory has no quota");
        return false;
    }
    if (at == QUOTAS_MAX) {
        cli->exit_status = EXIT_NO;
        cli_complain(path, "the limit of 1000 quotas is reached; remove one first");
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
};

static bool edit_list(struct cli *cli, void *arg, struct toystore_op *ret_version,
                      struct buf *ret_value)
{
    static struct list list;
    const struct quota_edit *edit = arg;
    bool accepted =
        list_read(cli, &list) && change(cli, edit->path, &list, edit->directory, edit->wanted);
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
    if (!cluster_version_is_known(cli))
        return false;
    if (cluster_allows(cli, PROTOCOL_QUOTAS))
        return true;
    cli->exit_status = cli_complain(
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
        return cli->exit_status;
    if (directory_find(cli, path, &directory) || (bytes == 0 && directory_is_gone(&directory))) {
        struct quota_item wanted = {.file = directory.file,
                                    .prefix = buf_slice(&directory.prefix),
                                    .path = slice_str(path),
                                    .bytes = bytes,
                                    .files = files};
        struct logged_change logged = describe_quota(path[0] ? path : "/", bytes, files);
        setting_update_logged(cli, &logged, KEY_QUOTAS, edit_list,
                              &(struct quota_edit){path, &directory, &wanted});
    } else {
        cli->exit_status = lookup_fail(cli, path, &directory.lookup);
    }
    directory_free(&directory);
    return cli->exit_status;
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
        return cli->exit_status;
    struct directory directory;
    int status;
    if (!directory_find(cli, path, &directory)) {
        status = lookup_fail(cli, path, &directory.lookup);
    } else if (list_read(cli, &list)) {
        status = show(cli, &list, cli->argc > 1 ? &directory.file : NULL, path);
        blob_unref(&list.value);
    } else {
        status = cli->exit_status;
    }
    directory_free(&directory);
    return status;
}
