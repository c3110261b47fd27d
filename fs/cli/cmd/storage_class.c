/* The command class: lists and changes the storage classes (client/settings/storage_classes.h). */
#include "cli/cmd/storage_class.h"

#include "cli/columns.h"
#include "cli/json_file_names.h"
#include "client/settings/storage_classes.h"
#include "client/files/directory_identity.h"

#include <stdio.h>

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
    struct stored_classes stored;
    if (!stored_classes_read(&cli->client, &stored)) {
        stored_classes_free(&stored);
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
    stored_classes_free(&stored);
    return none && directory ? class_complain_of_none(cli->argv[1]) : EXIT_DONE;
}

/* ---- the command ---- */

struct class_arguments {
    bool removes;
    uint8_t settings[CLASS_SETTINGS];
};

static struct class_arguments edit_of(const struct cli *cli)
{
    const char *layout = cli->argc > 2 ? cli->argv[2] : NULL;
    return (struct class_arguments){.removes = layout && strcmp(layout, "none") == 0,
                                    .settings = {class_value_of(CLASS_LAYOUT, layout),
                                                 class_value_of(CLASS_COMPRESSION, cli->compress),
                                                 class_value_of(CLASS_SNAPSHOTS, cli->snapshots)}};
}

const char *class_usage_problem(const struct cli *cli)
{
    struct class_arguments edit = edit_of(cli);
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
    struct class_arguments edit = edit_of(cli);
    struct directory directory;
    if (cli->argc < 2)
        return show(cli, NULL);
    bool changes = cli->argc > 2 || cli->compress || cli->snapshots;
    if (cli->rewrite && !cluster_has_classes(&cli->client))
        return EXIT_NO_QUORUM;
    int status = EXIT_DONE;
    if (changes) {
        status = class_change(&cli->client, cli->argv[1], edit.removes ? NULL : edit.settings);
    } else {
        if (!directory_find(&cli->client, cli->argv[1], &directory))
            status = lookup_fail(&cli->client, cli->argv[1], &directory.lookup);
        else if (!cli->rewrite)
            status = show(cli, &directory);
        directory_free(&directory);
    }
    return status == EXIT_DONE && cli->rewrite ? rewrite_tree(cli, cli->argv[1]) : status;
}
