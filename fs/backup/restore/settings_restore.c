/* Applies archived quotas and classes; see settings_restore.h. */
#include "backup/restore/settings_restore.h"

#include "client/files/directory_identity.h"
#include "client/settings/storage_classes.h"
#include "client/settings/quotas.h"

#include <stdlib.h>

struct wanted_settings {
    struct directory_settings archived;
    bool layout_refused; /* true if setting the layout has failed; it is not tried again */
};

static const uint8_t no_class[CLASS_SETTINGS] = {CLASS_INHERITED};

bool settings_restore_begin(struct settings_restore *ret, struct store_client *client,
                            const char *top_path)
{
    *ret = (struct settings_restore){.client = client, .top_path = top_path};
    return settings_read(client, &ret->before);
}

void settings_restore_free(struct settings_restore *restore)
{
    settings_free(&restore->before);
    map_free_with_values(&restore->wanted);
}

static char *store_path(const struct settings_restore *restore, const char *path)
{
    return *path ? path_join(restore->top_path, path) : base_string(slice_str(restore->top_path));
}

/* Counts a failure unless `status` is EXIT_DONE, and returns true if it is. */
static bool count(struct settings_restore *restore, int status)
{
    restore->client->exit_status = EXIT_DONE;
    restore->failures += status != EXIT_DONE;
    return status == EXIT_DONE;
}

static bool read_current(struct settings_restore *restore, const char *path,
                         struct directory_settings *ret)
{
    struct directory directory;
    struct settings all = {0};
    int status = EXIT_NO;
    if (!directory_find(restore->client, path, &directory))
        lookup_fail(restore->client, path, &directory.lookup);
    else if (settings_read(restore->client, &all))
        status = EXIT_DONE;
    *ret = settings_of_file(&all, directory.file);
    settings_free(&all);
    directory_free(&directory);
    return count(restore, status);
}

/* Changes the storage class of `path`; false on failure. class_change() cannot unset a single
 * setting, so the whole class is removed first if one must go. */
static bool change_class(struct settings_restore *restore, const char *path,
                         const uint8_t from[CLASS_SETTINGS], const uint8_t to[CLASS_SETTINGS])
{
    uint8_t changes[CLASS_SETTINGS];
    bool removes = false;
    for (size_t i = 0; i < CLASS_SETTINGS; i++)
        removes |= from[i] != CLASS_INHERITED && to[i] == CLASS_INHERITED;
    for (size_t i = 0; i < CLASS_SETTINGS; i++)
        changes[i] = removes || from[i] != to[i] ? to[i] : CLASS_INHERITED;
    if (removes && !count(restore, class_change(restore->client, path, NULL)))
        return false;
    return memcmp(changes, no_class, CLASS_SETTINGS) == 0 ||
           count(restore, class_change(restore->client, path, changes));
}

void settings_restore_directory(struct settings_restore *restore, const char *path,
                                const struct vfs_node *node,
                                const struct directory_settings *archived)
{
    char *full = store_path(restore, path);
    struct wanted_settings *wanted = map_get(&restore->wanted, slice_str(full));
    struct directory_settings now = settings_of_node(&restore->before, node), early = *archived;
    if (wanted == NULL &&
        !(directory_settings_are_empty(archived) && directory_settings_are_empty(&now))) {
        wanted = base_alloc(sizeof *wanted);
        map_put(&restore->wanted, slice_str(full), wanted);
    }
    if (wanted) {
        wanted->layout_refused &= wanted->archived.class[CLASS_LAYOUT] == early.class[CLASS_LAYOUT];
        wanted->archived = *archived;
    }
    if (wanted && !wanted->layout_refused && read_current(restore, full, &now)) {
        early.class[CLASS_SNAPSHOTS] = now.class[CLASS_SNAPSHOTS];
        wanted->layout_refused = !change_class(restore, full, now.class, early.class);
    }
    free(full);
}

static void remove_listed(struct settings_restore *restore, const char *path)
{
    struct settings all;
    count(restore, settings_read(restore->client, &all) ? EXIT_DONE : EXIT_NO);
    const struct directory_settings *listed = map_get(&all.by_path, slice_str(path));
    if (listed && listed->quota_bytes != 0)
        count(restore, quota_change(restore->client, path, 0, 0));
    if (listed)
        change_class(restore, path, listed->class, no_class);
    settings_free(&all);
}

void settings_restore_deleted(struct settings_restore *restore, const char *path)
{
    char *full = store_path(restore, path);
    struct directory directory;
    if (map_get(&restore->wanted, slice_str(full)) ||
        map_get(&restore->before.by_path, slice_str(full))) {
        if (!directory_find(restore->client, full, &directory) && directory_is_gone(&directory)) {
            free(map_remove(&restore->wanted, slice_str(full)));
            remove_listed(restore, full);
        }
        directory_free(&directory);
    }
    free(full);
}

void settings_restore_finish(struct settings_restore *restore)
{
    char **paths = paths_sorted(&restore->wanted);
    for (char **path = paths; *path; path++) {
        struct wanted_settings *wanted = map_get(&restore->wanted, slice_str(*path));
        struct directory_settings now, *to = &wanted->archived;
        if (!read_current(restore, *path, &now))
            continue;
        if (wanted->layout_refused)
            to->class[CLASS_LAYOUT] = now.class[CLASS_LAYOUT];
        change_class(restore, *path, now.class, to->class);
        if (now.quota_bytes != to->quota_bytes || now.quota_files != to->quota_files)
            count(restore, quota_change(restore->client, *path, to->quota_bytes, to->quota_files));
    }
    paths_free(paths);
}
