/* The command class: lists and changes the storage classes (classes/class_list.h), which are in one
 * record of the cluster's settings. */
#include "cli/cmd/class.h"

#include "cli/columns.h"
#include "cli/json_names.h"
#include "fs/core/classes/class_list.h"
#include "client/cluster_version.h"
#include "client/directory.h"
#include "client/setting.h"
#include "cli/cmd/class_snapshots.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

struct stored_list {
    enum toystore_status status;
    struct toystore_op version; /* unset if there is no record */
    struct blob *value;
    struct class_list list; /* borrows from `value` */
};

static void list_on_read(void *arg, const struct toystore_result *result)
{
    struct stored_list *stored = arg;
    stored->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        stored->version = result->versions[0].op;
        stored->value = blob_copy(slice_public(result->versions[0].value));
    }
}

/* Returns false after printing the cause and setting cli->client.exit_status. */
static bool list_read(struct store_client *client, struct stored_list *ret)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(CLASS_LIST_KEY), .strict = 1};
    const char *problem = NULL;
    *ret = (struct stored_list){0};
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

static void list_free(struct stored_list *stored)
{
    class_list_free(&stored->list);
    blob_unref(&stored->value);
}

static int complain_no_class(const char *path)
{
    client_complain(path, "this directory has no class of its own, and inherits from the "
                          "directories above it; toystore class lists all classes");
    return EXIT_NO;
}

bool classes_each(struct cli *cli, void (*each)(void *arg, const struct class_item *item),
                  void *arg)
{
    struct stored_list stored;
    bool known = list_read(&cli->client, &stored);
    for (size_t i = 0; i < stored.list.count; i++)
        each(arg, &stored.list.items[i]);
    list_free(&stored);
    return known;
}

/* ---- showing ---- */

static json_t *item_json(const struct class_item *item, bool moved)
{
    json_t *one = json_object();
    json_names_set(one, "path", item->path);
    json_object_set_new(one, "moved", json_boolean(moved));
    for (size_t i = 0; i < CLASS_SETTINGS; i++)
        json_object_set_new(one, class_words[i][0],
                            item->settings[i] == CLASS_INHERITED
                                ? json_pack("n") /* json_null() is also a function of base/json.h */
                                : json_string(class_words[i][item->settings[i]]));
    return one;
}

/* Prints the heading if `item` is NULL. */
static void print_row(const struct class_item *item, bool moved)
{
    for (size_t i = 0; i < CLASS_SETTINGS; i++) {
        unsigned value = item ? item->settings[i] : 0;
        printf("%-9s ", item && value == CLASS_INHERITED ? "-" : class_words[i][value]);
    }
    if (item == NULL)
        puts("directory");
    else if (item->path.size == 0)
        puts("/");
    else
        printf("%s%s\n", columns_listed_name(item->path),
               moved ? " (renamed or removed since)" : "");
}

/* Prints all classes, or that of `directory` under its current path. */
static int show(struct cli *cli, const struct directory *directory)
{
    struct stored_list stored;
    if (!list_read(&cli->client, &stored)) {
        list_free(&stored);
        return cli->client.exit_status;
    }
    json_t *all = json_array();
    for (size_t i = 0; i < stored.list.count; i++) {
        struct class_item item = stored.list.items[i];
        if (directory && !op_id_equal(&directory->file, &item.file))
            continue;
        if (directory)
            item.path = slice_str(cli->argv[1]);
        bool moved =
            !directory && directory_has_moved(&cli->client, &item.file, item.path, "class");
        if (!cli->json && json_array_size(all) == 0)
            print_row(NULL, false);
        if (!cli->json)
            print_row(&item, moved);
        json_array_append_new(all, item_json(&item, moved));
    }
    bool none = json_array_size(all) == 0;
    if (cli->json) {
        json_names_print(all, 0);
    } else if (none && directory == NULL) {
        fputs("toystore: no classes are set; all data is stored as compressed copies\n", stderr);
    }
    json_decref(all);
    list_free(&stored);
    return none && directory ? complain_no_class(cli->argv[1]) : EXIT_DONE;
}

/* ---- changing ---- */

struct class_edit {
    const char *path;
    const struct directory *directory;
    bool removes;
    uint8_t settings[CLASS_SETTINGS]; /* CLASS_INHERITED: leave it as it is */
};

/* A class can also be removed by the path under which it is listed; its directory may be gone. */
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

/* Returns an exit status. */
static int apply_edit(struct class_list *list, const struct class_edit *edit)
{
    struct slice path = slice_str(edit->path);
    size_t at = find_item(list, edit, path);
    if (edit->removes && at == list->count)
        return complain_no_class(edit->path);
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
    struct stored_list stored;
    bool accepted =
        list_read(client, &stored) && (client->exit_status = apply_edit(&stored.list, arg)) == 0;
    if (accepted)
        class_list_encode(ret_value, &stored.list);
    *ret_version = stored.version;
    list_free(&stored);
    return accepted;
}

/* Stores the setting for snapshots in the directories, if the edit changes it. */
static int apply_snapshots(struct cli *cli, const struct class_edit *edit)
{
    struct stored_list stored;
    uint8_t setting = edit->settings[CLASS_SNAPSHOTS];
    if ((setting == CLASS_INHERITED && !edit->removes) || edit->directory->lookup.error != 0)
        return EXIT_DONE;
    int status = list_read(&cli->client, &stored) ? EXIT_DONE : cli->client.exit_status;
    size_t at = find_item(&stored.list, edit, slice_str(edit->path));
    bool was_set = at < stored.list.count &&
                   op_id_equal(&stored.list.items[at].file, &edit->directory->file) &&
                   stored.list.items[at].settings[CLASS_SNAPSHOTS] != CLASS_INHERITED;
    if (status == EXIT_DONE && (was_set || !edit->removes))
        status = class_snapshots_apply(cli, edit->path, &stored.list, setting);
    list_free(&stored);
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

static int change(struct cli *cli, struct class_edit *edit)
{
    unsigned stripe = 0;
    if (edit->settings[CLASS_LAYOUT] == CLASS_CODED) {
        if (!stripe_get(cli, &stripe))
            return cli->client.exit_status;
        if (stripe == 0) {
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
    int status = turns_off ? EXIT_DONE : apply_snapshots(cli, edit);
    if (status != EXIT_DONE)
        return status;
    struct logged_change logged = describe_edit(edit);
    setting_update_logged(&cli->client, &logged, CLASS_LIST_KEY, edit_list, edit);
    return turns_off && cli->client.exit_status == EXIT_DONE ? apply_snapshots(cli, edit)
                                                             : cli->client.exit_status;
}

static bool cluster_has_classes(struct cli *cli)
{
    if (!cluster_version_is_known(&cli->client))
        return false;
    if (cluster_allows(&cli->client, PROTOCOL_FRAMES))
        return true;
    client_complain("class",
                    "a node or mount is too old for storage classes; upgrade the members that "
                    "toystore status -v lists under protocol_waits_for");
    return false;
}

int class_change(struct cli *cli, const char *path, const uint8_t *settings)
{
    struct directory directory;
    struct class_edit edit = {.path = path, .directory = &directory, .removes = settings == NULL};
    if (!cluster_has_classes(cli))
        return EXIT_NO_QUORUM;
    if (settings)
        memcpy(edit.settings, settings, CLASS_SETTINGS);
    bool found = directory_find(&cli->client, path, &directory) ||
                 (edit.removes && directory_is_gone(&directory));
    int status = found ? change(cli, &edit) : lookup_fail(&cli->client, path, &directory.lookup);
    directory_free(&directory);
    return status;
}

/* ---- the command ---- */

static struct class_edit edit_of(const struct cli *cli)
{
    const char *layout = cli->argc > 2 ? cli->argv[2] : NULL;
    return (struct class_edit){.removes = layout && strcmp(layout, "none") == 0,
                               .settings = {class_value_of(CLASS_LAYOUT, layout),
                                            class_value_of(CLASS_COMPRESSION, cli->compress),
                                            class_value_of(CLASS_SNAPSHOTS, cli->snapshots)}};
}

const char *class_usage_problem(const struct cli *cli)
{
    struct class_edit edit = edit_of(cli);
    if (cli->argc < 2 && (cli->compress || cli->rewrite))
        return "--compress and --rewrite need a DIR; / is the whole store";
    if (cli->argc < 2 && cli->snapshots)
        return "--snapshots needs a DIR";
    if (cli->snapshots && edit.settings[CLASS_SNAPSHOTS] == CLASS_INHERITED)
        return "--snapshots takes on or off";
    if (cli->snapshots && edit.removes)
        return "none removes the whole class, and excludes --snapshots";
    if (cli->argc > 2 && !edit.removes && edit.settings[CLASS_LAYOUT] == CLASS_INHERITED)
        return "the word after DIR must be coded, copies or none";
    if (cli->compress && edit.settings[CLASS_COMPRESSION] == CLASS_INHERITED)
        return "--compress takes on or off";
    if (cli->compress && edit.removes)
        return "none removes the whole class, and excludes --compress";
    return NULL;
}

int run_class(struct cli *cli)
{
    struct class_edit edit = edit_of(cli);
    struct directory directory;
    if (cli->argc < 2)
        return show(cli, NULL);
    bool changes = cli->argc > 2 || cli->compress || cli->snapshots;
    if (cli->rewrite && !cluster_has_classes(cli))
        return EXIT_NO_QUORUM;
    int status = EXIT_DONE;
    if (changes) {
        status = class_change(cli, cli->argv[1], edit.removes ? NULL : edit.settings);
    } else {
        if (!directory_find(&cli->client, cli->argv[1], &directory))
            status = lookup_fail(&cli->client, cli->argv[1], &directory.lookup);
        else if (!cli->rewrite)
            status = show(cli, &directory);
        directory_free(&directory);
    }
    return status == EXIT_DONE && cli->rewrite ? rewrite_tree(cli, cli->argv[1]) : status;
}
