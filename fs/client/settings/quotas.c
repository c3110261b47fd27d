/* The list of quotas; see quotas.h. */
#include "client/settings/quotas.h"

#include "client/connection/cluster_version.h"
#include "client/files/directory_identity.h"
#include "client/settings/quota_usage.h"
#include "client/settings/setting_update.h"
#include "client/size_parser.h"
#include "client/wait_messages.h"
#include "rules/key.h"

#include <stdio.h>
#include <stdlib.h>

enum { FIRST_COUNT_WAIT_MS = 5000, POLL_MAX_MS = 200 };

static void list_on_read(void *arg, const struct toystore_result *result)
{
    struct stored_quotas *list = arg;
    struct quota_list stored;
    *list = (struct stored_quotas){.status = result->status};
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

bool stored_quotas_read(struct store_client *client, struct stored_quotas *ret)
{
    return stored_quotas_read_from(client, KEY_QUOTAS, ret);
}

bool stored_quotas_read_from(struct store_client *client, const char *key,
                             struct stored_quotas *ret)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = client_key(key), .strict = 1};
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

static void list_encode(const struct stored_quotas *list, struct buf *out)
{
    struct buf items = {0};
    for (size_t i = 0; i < list->count; i++)
        quota_item_encode(&items, &list->items[i]);
    quota_list_encode(out,
                      &(struct quota_list){.quotas = {(uint32_t)list->count, buf_slice(&items)}});
    buf_free(&items);
}

bool quotas_each(struct store_client *client,
                 void (*each)(void *arg, const struct quota_item *item), void *arg)
{
    static struct stored_quotas list;
    bool known = stored_quotas_read(client, &list);
    for (size_t i = 0; known && i < list.count; i++)
        each(arg, &list.items[i]);
    blob_unref(&list.value);
    return known;
}

/* ---- changing ---- */

/* Returns the index of the directory's quota, or list->count if it has none. A removal also matches
 * the path under which the quota is listed, because its directory may be gone. */
static size_t find_item(const struct stored_quotas *list, const struct directory *directory,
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
static bool change(struct store_client *client, const char *path, struct stored_quotas *list,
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
    struct op_id file; /* FILEID of the directory whose quota changes */
    bool is_new;
};

/* Discards a quota's stored usage. If this fails, the nodes delete or correct it later. */
static void forget_usage(struct store_client *client, const struct quota_edit *edit)
{
    struct quota_item item = *edit->wanted;
    struct quota_usage usage;
    item.file = edit->file;
    if (edit->directory->lookup.error == 0 || cluster_allows(client, PROTOCOL_STORED_USAGE))
        usage_ask(client->remote, &item, (struct use_aged_request){.action = USE_FORGET}, &usage);
}

/* Starts counting a new quota's usage, and waits for the result. The count outlives the command. */
static void await_first_count(struct store_client *client, const struct quota_edit *edit)
{
    struct use_aged_request request = {.action = USE_SHOW, .unreported_ms = edit->is_new};
    struct quota_usage usage;
    struct store_face face = remote_face(client->remote);
    usage_gather(client); /* so that the count begins after the writers know the quota */
    uint64_t end_ms = face.now_ns(face.arg) / 1000000 + FIRST_COUNT_WAIT_MS;
    bool is_first = false;
    for (unsigned pause_ms = 2;; pause_ms = (unsigned)min_u64(2ULL * pause_ms, POLL_MAX_MS)) {
        if (!usage_ask(client->remote, edit->wanted, request, &usage))
            return;
        is_first = is_first || usage.state == USAGE_FIRST_COUNT;
        if (usage.state == USAGE_UNKNOWN && !cluster_allows(client, PROTOCOL_STORED_USAGE))
            return; /* an older counter */
        if (usage.state != USAGE_UNKNOWN)
            request.unreported_ms = 0;
        if ((usage.state == USAGE_KNOWN && !(is_first && usage.is_counting)) ||
            face.now_ns(face.arg) / 1000000 >= end_ms)
            break;
        waiting_sleep(pause_ms);
    }
    if (usage.state != USAGE_KNOWN)
        client_say("%s/: the quota is set; %s", quote_name(edit->path), usage_describe(&usage));
}

static bool edit_list(struct store_client *client, void *arg, struct toystore_op *ret_version,
                      struct buf *ret_value)
{
    static struct stored_quotas list;
    struct quota_edit *edit = arg;
    bool accepted = stored_quotas_read(client, &list);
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

bool cluster_has_quotas(struct store_client *client)
{
    if (!cluster_version_is_known(client))
        return false;
    if (cluster_allows(client, PROTOCOL_QUOTAS))
        return true;
    client->exit_status = client_complain(
        "quota", "a node or mount is too old to enforce quotas, or the upgrade is held; see "
                 "toystore upgrade");
    return false;
}

/* Describes a quota for the log of administrative changes; change_numbers_parse() reads it. */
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

int quota_change(struct store_client *client, const char *path, uint64_t bytes, uint64_t files)
{
    struct directory directory;
    if (!cluster_has_quotas(client))
        return client->exit_status;
    if (directory_find(client, path, &directory) || (bytes == 0 && directory_is_gone(&directory))) {
        struct quota_item wanted = {.file = directory.file,
                                    .prefix = buf_slice(&directory.prefix),
                                    .path = slice_str(path),
                                    .bytes = bytes,
                                    .files = files};
        struct logged_change logged = describe_quota(path[0] ? path : "/", bytes, files);
        struct quota_edit edit = {.path = path, .directory = &directory, .wanted = &wanted};
        bool is_changed = setting_update_logged(client, &logged, KEY_QUOTAS, edit_list, &edit);
        if (is_changed && bytes == 0)
            forget_usage(client, &edit);
        else if (is_changed)
            await_first_count(client, &edit);
    } else {
        client->exit_status = lookup_fail(client, path, &directory.lookup);
    }
    directory_free(&directory);
    return client->exit_status;
}

int quota_set(struct store_client *client, const struct quota_item *wanted)
{
    char *path = base_string(wanted->path);
    struct directory directory = {.file = wanted->file};
    struct logged_change logged = describe_quota(path, wanted->bytes, wanted->files);
    struct quota_edit edit = {.path = path, .directory = &directory, .wanted = wanted};
    if (setting_update_logged(client, &logged, KEY_QUOTAS, edit_list, &edit))
        await_first_count(client, &edit);
    free(path);
    return client->exit_status;
}
