/* The quotas and classes of a cluster; see directory_settings.h. */
#include "backup/directory_settings.h"

#include "client/files/directory_identity.h"
#include "client/settings/storage_classes.h"
#include "client/settings/quotas.h"

#include "rules/key.h"
#include "vfs/tar_pax_header.h"

#include <stdlib.h>

static struct directory_settings *entry_at(struct map *map, struct slice key)
{
    if (map_get(map, key) == NULL)
        map_put(map, key, base_alloc(sizeof(struct directory_settings)));
    return map_get(map, key);
}

static struct slice key_of(const struct op_id *file, char text[OP_TEXT_SIZE + 1])
{
    op_text(text, file);
    return slice_str(text);
}

static void settings_on_quota(void *arg, const struct quota_item *item)
{
    struct settings *settings = arg;
    char text[OP_TEXT_SIZE + 1];
    struct directory_settings *own = entry_at(&settings->by_file, key_of(&item->file, text));
    own->quota_bytes = entry_at(&settings->by_path, item->path)->quota_bytes = item->bytes;
    own->quota_files = item->files;
}

static void add_class(struct settings *settings, const struct class_item *item)
{
    char text[OP_TEXT_SIZE + 1];
    memcpy(entry_at(&settings->by_file, key_of(&item->file, text))->class, item->settings,
           CLASS_SETTINGS);
    memcpy(entry_at(&settings->by_path, item->path)->class, item->settings, CLASS_SETTINGS);
}

bool settings_read(struct store_client *client, struct settings *ret)
{
    *ret = (struct settings){0};
    struct stored_classes classes = {0};
    bool known =
        quotas_each(client, settings_on_quota, ret) && stored_classes_read(client, &classes);
    for (size_t i = 0; i < classes.list.count; i++)
        add_class(ret, &classes.list.items[i]);
    stored_classes_free(&classes);
    client->exit_status = EXIT_DONE; /* the caller decides */
    return known;
}

void settings_free(struct settings *settings)
{
    map_free_with_values(&settings->by_file);
    map_free_with_values(&settings->by_path);
}

struct directory_settings settings_of_file(const struct settings *settings, struct op_id file)
{
    char text[OP_TEXT_SIZE + 1];
    const struct directory_settings *own = map_get(&settings->by_file, key_of(&file, text));
    return own ? *own : (struct directory_settings){0};
}

struct directory_settings settings_of_node(const struct settings *settings,
                                           const struct vfs_node *directory)
{
    return settings_of_file(settings, op_from_public(vfs_node_identity(directory).file));
}

bool settings_inherited(struct store_client *client, const struct settings *settings,
                        const char *path, uint8_t ret_class[CLASS_SETTINGS])
{
    bool known = true;
    memset(ret_class, CLASS_INHERITED, CLASS_SETTINGS);
    for (size_t size = 0; known && settings->by_file.count > 0 && size < strlen(path); size++) {
        if (size > 0 && path[size] != '/')
            continue;
        char *above = base_string(slice_of(path, size));
        struct directory directory;
        if (directory_find(client, above, &directory)) {
            struct directory_settings own = settings_of_file(settings, directory.file);
            for (size_t i = 0; i < CLASS_SETTINGS; i++)
                ret_class[i] = own.class[i] != CLASS_INHERITED ? own.class[i] : ret_class[i];
        } else if (!directory_is_gone(&directory)) {
            report_path(above, "cannot find its class; see toystore status");
            known = false;
        }
        directory_free(&directory);
        free(above);
    }
    return known;
}

void settings_record(const struct settings *settings, const struct vfs_node *directory,
                     struct buf *records)
{
    struct directory_settings own = settings_of_node(settings, directory);
    struct buf comment = {0};
    if (directory_settings_are_empty(&own))
        return;
    directory_settings_encode(&comment, &own);
    pax_comment(records, buf_slice(&comment));
    buf_free(&comment);
}
