/* The list of storage classes; see storage_classes.h. */
#include "client/settings/storage_classes.h"

#include "client/settings/directory_snapshots_on_off.h"
#include "client/connection/cluster_version.h"
#include "client/files/directory_identity.h"
#include "client/settings/setting_update.h"
#include "client/settings/erasure_stripe.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

static void list_on_read(void *arg, const struct toystore_result *result)
{
    struct stored_classes *stored = arg;
    stored->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        stored->version = result->versions[0].op;
        stored->value = blob_copy(slice_public(result->versions[0].value));
    }
}

bool stored_classes_read(struct store_client *client, struct stored_classes *ret)
{
    return stored_classes_read_from(client, CLASS_LIST_KEY, ret);
}

bool stored_classes_read_from(struct store_client *client, const char *key,
                              struct stored_classes *ret)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = client_key(key), .strict = 1};
    const char *problem = NULL;
    *ret = (struct stored_classes){0};
    if (!remote_call(client->remote, &get, list_on_read, ret))
        problem = remote_error(client->remote);
    else if (ret->status != TOYSTORE_OK)
        problem = toystore_status_meaning(ret->status);
    else if (ret->value && !class_list_decode(blob_slice(ret->value), &ret->list))
        problem = "a newer toystore wrote them; upgrade this program";
    if (problem)
        client->exit_status = client_complain("cannot read the classes", problem);
    return problem == NULL;
}

void stored_classes_free(struct stored_classes *stored)
{
    class_list_free(&stored->list);
    blob_unref(&stored->value);
}

int class_complain_of_none(const char *path)
{
    client_complain(path, "this directory has no class of its own, and inherits from the "
                          "directories above it; toystore class lists all classes");
    return EXIT_NO;
}

/* ---- changing ---- */

struct class_edit {
    const char *path;
    const struct directory *directory;
    bool removes;
    uint8_t settings[CLASS_SETTINGS]; /* new values; CLASS_INHERITED leaves one unchanged */
};

/* Returns the index of the directory's storage class, or list->count. A removal also matches by
 * `path`, because the directory may be gone. */
static size_t find_item(const struct class_list *list, const struct class_edit *edit,
                        struct slice path)
{
    for (size_t i = 0; edit->directory->lookup.error == 0 && i < list->count; i++)
        if (op_id_equal(&list->items[i].file, &edit->directory->file))
            return i;
    for (size_t i = 0; edit->removes && i < list->count; i++)
        if (slice_equal(list->items[i].path, path))
            return i;
    return list->count;
}

/* Adds, changes or removes a directory's storage class in `list`. Returns an exit status. */
static int apply_edit(struct class_list *list, const struct class_edit *edit)
{
    struct slice path = slice_str(edit->path);
    size_t at = find_item(list, edit, path);
    if (edit->removes && at == list->count)
        return class_complain_of_none(edit->path);
    if (edit->removes) {
        memmove(&list->items[at], &list->items[at + 1], (--list->count - at) * sizeof *list->items);
        return EXIT_DONE;
    }
    if (at == CLASSES_MAX) {
        client_complain(edit->path, "the limit of 1000 classes is reached; remove one first");
        return EXIT_NO;
    }
    if (at == list->count) {
        list->items = base_realloc(list->items, ++list->count * sizeof *list->items);
        list->items[at] = (struct class_item){.file = edit->directory->file};
    }
    list->items[at].prefix = buf_slice(&edit->directory->prefix);
    list->items[at].path = path;
    for (size_t i = 0; i < CLASS_SETTINGS; i++)
        if (edit->settings[i] != CLASS_INHERITED)
            list->items[at].settings[i] = edit->settings[i];
    return EXIT_DONE;
}

static bool edit_list(struct store_client *client, void *arg, struct toystore_op *ret_version,
                      struct buf *ret_value)
{
    struct stored_classes stored;
    bool accepted = stored_classes_read(client, &stored) &&
                    (client->exit_status = apply_edit(&stored.list, arg)) == 0;
    if (accepted)
        class_list_encode(ret_value, &stored.list);
    *ret_version = stored.version;
    stored_classes_free(&stored);
    return accepted;
}

/* Stores the setting for snapshots in the directories, if the edit changes it. */
static int apply_snapshots(struct store_client *client, const struct class_edit *edit)
{
    struct stored_classes stored;
    uint8_t setting = edit->settings[CLASS_SNAPSHOTS];
    if ((setting == CLASS_INHERITED && !edit->removes) || edit->directory->lookup.error != 0)
        return EXIT_DONE;
    int status = stored_classes_read(client, &stored) ? EXIT_DONE : client->exit_status;
    size_t at = find_item(&stored.list, edit, slice_str(edit->path));
    bool was_set = at < stored.list.count &&
                   op_id_equal(&stored.list.items[at].file, &edit->directory->file) &&
                   stored.list.items[at].settings[CLASS_SNAPSHOTS] != CLASS_INHERITED;
    if (status == EXIT_DONE && (was_set || !edit->removes))
        status = class_snapshots_apply(client, edit->path, &stored.list, setting);
    stored_classes_free(&stored);
    return status;
}

static struct logged_change describe_edit(const struct class_edit *edit)
{
    const char *path = edit->path[0] ? edit->path : "/";
    char settings[100] = "";
    size_t used = 0;
    if (edit->removes)
        return change_describe("class", "removed the class of %s", path);
    for (size_t i = 0; i < CLASS_SETTINGS; i++)
        if (edit->settings[i] != CLASS_INHERITED)
            used += (size_t)snprintf(settings + used, sizeof settings - used, "%s %s %s",
                                     used > 0 ? "," : " to", class_words[i][0],
                                     class_words[i][edit->settings[i]]);
    return change_describe("class", "set the class of %s%s", path, settings);
}

static int change(struct store_client *client, struct class_edit *edit)
{
    struct stripe stripe;
    if (edit->settings[CLASS_LAYOUT] == CLASS_CODED) {
        if (!stripe_read(client, &stripe))
            return client->exit_status;
        if (stripe.data == 0) {
            client_complain(edit->path,
                            "the cluster has no stripe for erasure coding; set one with "
                            "toystore config stripe K");
            return EXIT_NO;
        }
    }
    if (edit->settings[CLASS_SNAPSHOTS] != CLASS_INHERITED && edit->directory->prefix.size == 0) {
        client_complain("/", "for the whole store, use toystore config retention none or default");
        return EXIT_NO;
    }
    /* If the command is interrupted, the list must not promise snapshots that are still off. */
    bool turns_off = edit->settings[CLASS_SNAPSHOTS] == CLASS_OFF;
    int status = turns_off ? EXIT_DONE : apply_snapshots(client, edit);
    if (status != EXIT_DONE)
        return status;
    struct logged_change logged = describe_edit(edit);
    setting_update_logged(client, &logged, CLASS_LIST_KEY, edit_list, edit);
    return turns_off && client->exit_status == EXIT_DONE ? apply_snapshots(client, edit)
                                                         : client->exit_status;
}

bool cluster_has_classes(struct store_client *client)
{
    if (!cluster_version_is_known(client))
        return false;
    if (cluster_allows(client, PROTOCOL_FRAMES))
        return true;
    client_complain("class",
                    "a node or mount is too old for storage classes, or the upgrade is held; "
                    "see toystore upgrade");
    return false;
}

int class_change(struct store_client *client, const char *path, const uint8_t *settings)
{
    struct directory directory;
    struct class_edit edit = {.path = path, .directory = &directory, .removes = settings == NULL};
    if (!cluster_has_classes(client))
        return EXIT_NO_QUORUM;
    if (settings)
        memcpy(edit.settings, settings, CLASS_SETTINGS);
    bool found =
        directory_find(client, path, &directory) || (edit.removes && directory_is_gone(&directory));
    int status = found ? change(client, &edit) : lookup_fail(client, path, &directory.lookup);
    directory_free(&directory);
    return status;
}

int class_set(struct store_client *client, const struct class_item *wanted)
{
    char *path = base_string(wanted->path);
    struct directory directory = {.file = wanted->file};
    struct class_edit edit = {.path = path, .directory = &directory};
    buf_append(&directory.prefix, wanted->prefix.data, wanted->prefix.size);
    memcpy(edit.settings, wanted->settings, CLASS_SETTINGS);
    struct logged_change logged = describe_edit(&edit);
    setting_update_logged(client, &logged, CLASS_LIST_KEY, edit_list, &edit);
    buf_free(&directory.prefix);
    free(path);
    return client->exit_status;
}
