/* Gives the directories that undelete creates the settings of their originals, and creates the
 * directories above the path; see undelete_priv.h. Snapshots do not cover the lists of quotas and
 * classes, so the settings are the last ones that are listed for an original's FILEID.
 *
 * A directory gets all its settings while it is unfinished, so a later run repeats them after an
 * interruption. The class comes first, because new entries inherit from it. The quota comes last,
 * so that its first count covers all of them. */
#include "client/trees/undelete_priv.h"

#include "rules/key.h"
#include "tree/quota_and_class_removal.h"
#include "vfs/bucket_settings.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

/* ---- settings ---- */

static void index_item(struct map *index, struct op_id file, void *item)
{
    char text[OP_TEXT_SIZE + 1];
    op_text(text, &file);
    map_put(index, slice_str(text), item);
}

static struct op_id file_of(const struct vfs_node *directory)
{
    return op_from_public(vfs_node_identity(directory).file);
}

/* Returns the quota or class that `index` has for the directory in the snapshot, or NULL. */
static const void *item_of(const struct map *index, const struct clone_directory *directory)
{
    char text[OP_TEXT_SIZE + 1];
    struct op_id file = file_of(directory->source->node);
    op_text(text, &file);
    return map_get(index, slice_str(text));
}

static void index_lists(struct revival *revival, struct stored_quotas *quotas,
                        const struct class_list *classes)
{
    for (size_t i = 0; i < quotas->count; i++)
        index_item(&revival->quota_of, quotas->items[i].file, &quotas->items[i]);
    for (size_t i = 0; i < classes->count; i++)
        index_item(&revival->class_of, classes->items[i].file, &classes->items[i]);
}

/* The removed settings are read last, because a reaper may be moving an item there. */
void revival_read_settings(struct revival *revival)
{
    struct store_client *client = revival->client;
    revival->knows_settings =
        stored_quotas_read(client, &revival->quotas) &&
        stored_classes_read(client, &revival->classes) &&
        stored_quotas_read_from(client, KEY_REMOVED_QUOTAS, &revival->removed_quotas) &&
        stored_classes_read_from(client, KEY_REMOVED_CLASSES, &revival->removed_classes);
    index_lists(revival, &revival->removed_quotas, &revival->removed_classes.list);
    index_lists(revival, &revival->quotas, &revival->classes.list);
}

void revival_free_settings(struct revival *revival)
{
    if (!revival->knows_settings && revival->restored.directories > 0) {
        client_say("the restored directories may lack their quotas and classes; see toystore quota "
                   "and toystore class");
        revival->failures++;
    }
    map_free(&revival->quota_of);
    map_free(&revival->class_of);
    blob_unref(&revival->quotas.value);
    blob_unref(&revival->removed_quotas.value);
    stored_classes_free(&revival->classes);
    stored_classes_free(&revival->removed_classes);
}

static bool may_be_bucket(const char *path, const struct clone_directory *directory)
{
    return strchr(path, '/') == NULL || bucket_is_marked(directory->source->node);
}

bool revival_has_settings(const struct revival *revival, const char *path,
                          const struct clone_directory *directory)
{
    return directory->stage == CLONE_BEFORE_ENTRIES
               ? item_of(&revival->class_of, directory) != NULL
               : item_of(&revival->quota_of, directory) != NULL || may_be_bucket(path, directory);
}

/* After an outage the revival fails, so that the directory stays unfinished. */
static void note_status(struct revival *revival, const char *path, const char *setting, int status)
{
    if (status == EXIT_DONE)
        return;
    client_say("%s: its %s was not restored", quote_name(path), setting);
    revival->failures++;
    if (status != EXIT_NO)
        store_io_give_up(&revival->present);
}

static void restore_class(struct revival *revival, const struct clone_directory *directory,
                          struct class_item item)
{
    struct reply reply = {0};
    uint8_t snapshots = item.settings[CLASS_SNAPSHOTS];
    item.file = file_of(directory->target);
    struct blob *prefix = blob_copy(vfs_node_prefix(directory->target));
    item.prefix = blob_slice(prefix);
    item.path = slice_str(directory->path);
    int status = class_set(revival->client, &item);
    blob_unref(&prefix);
    note_status(revival, directory->path, "class", status);
    if (status != EXIT_DONE || snapshots == CLASS_INHERITED ||
        vfs_snapshots_are_off(directory->target) == (snapshots == CLASS_OFF))
        return;
    vfs_set_snapshots(revival->present.vfs, (struct vfs_path){.at = directory->target},
                      snapshots == CLASS_ON, reply_store, &reply);
    if (store_io_wait(&revival->present, &reply) < 0)
        revival_fail(revival, directory->path, &reply);
    reply_clear(&reply);
}

static void restore_quota(struct revival *revival, const struct clone_directory *directory,
                          struct quota_item item)
{
    item.file = file_of(directory->target);
    struct blob *prefix = blob_copy(vfs_node_prefix(directory->target));
    item.prefix = blob_slice(prefix);
    item.path = slice_str(directory->path);
    note_status(revival, directory->path, "quota", quota_set(revival->client, &item));
    blob_unref(&prefix);
}

void revival_settle(struct revival *revival, const struct clone_directory *directory)
{
    const struct class_item *class = item_of(&revival->class_of, directory);
    const struct quota_item *quota = item_of(&revival->quota_of, directory);
    bool is_last = directory->stage == CLONE_BEFORE_ATTRIBUTES;
    if (class != NULL && !is_last && !revival_has_failed(revival))
        restore_class(revival, directory, *class);
    if (quota != NULL && is_last && !revival_has_failed(revival))
        restore_quota(revival, directory, *quota);
    if (!is_last || !may_be_bucket(directory->path, directory) || revival_has_failed(revival))
        return;
    progress_end(&revival->progress);
    revival->failures += !revival->wanted->restore_bucket(revival->wanted, &revival->snapshot,
                                                          &revival->present, directory);
}

/* ---- the directories above the path ---- */

static void ancestor_settle(struct revival *revival, const struct ancestor *ancestor,
                            enum clone_stage stage)
{
    revival_settle(revival, &(struct clone_directory){.stage = stage,
                                                      .path = ancestor->path,
                                                      .source = &ancestor->source,
                                                      .target = ancestor->node});
}

/* Looks up the directory `entry`, or creates it. Returns 0 or the error of `ret`. */
static int find_or_make(struct revival *revival, struct vfs_path entry, struct reply *ret)
{
    struct store_io *io = &revival->present;
    vfs_stat(io->vfs, entry, reply_store, ret);
    if (store_io_wait(io, ret) != -ENOENT)
        return ret->error;
    reply_clear(ret);
    vfs_make(io->vfs, entry, &clone_unfinished_directory, NULL, VFS_EXCLUSIVE, reply_store, ret);
    if (store_io_wait(io, ret) != -EEXIST)
        return ret->error;
    reply_clear(ret);
    vfs_stat(io->vfs, entry, reply_store, ret);
    return store_io_wait(io, ret);
}

/* Fills in the ancestor below `above`, which is NULL for the root. Returns false after a failure.
 */
static bool ancestor_open(struct revival *revival, struct ancestor *ancestor,
                          struct vfs_node *above)
{
    struct reply found = {0};
    struct vfs_path entry = {.at = above, .text = path_last_name(ancestor->path)};
    if (find_or_make(revival, entry, &found) < 0) {
        revival_fail(revival, ancestor->path, &found);
    } else if (!S_ISDIR(found.attr.st_mode)) {
        report_path(ancestor->path, "this name is no directory now; rename it first");
    } else if (!clone_is_unfinished(&found.attr)) {
        ancestor->node = vfs_node_ref(found.node);
    } else {
        vfs_inspect(revival->snapshot.vfs, undelete_source_path(&revival->source, ancestor->path),
                    reply_store, &ancestor->source);
        if (store_io_wait(&revival->snapshot, &ancestor->source) < 0) {
            revival_fail(revival, ancestor->path, &ancestor->source);
        } else {
            ancestor->node = vfs_node_ref(found.node);
            revival->restored.directories++;
            ancestor_settle(revival, ancestor, CLONE_BEFORE_ENTRIES);
        }
    }
    reply_clear(&found);
    return ancestor->node != NULL && !revival_has_failed(revival);
}

struct vfs_node *revival_open_ancestors(struct revival *revival)
{
    const char *path = revival->wanted->path;
    struct vfs_node *above = NULL;
    size_t count = 1;
    for (const char *at = path; *at != '\0'; at++)
        count += *at == '/';
    revival->ancestors = base_alloc(count * sizeof *revival->ancestors);
    for (size_t size = 0; revival->ancestor_count < count;) {
        struct ancestor *ancestor = &revival->ancestors[revival->ancestor_count++];
        if (above != NULL)
            size += 1 + strcspn(path + size + 1, "/");
        ancestor->path = base_string(slice_of(path, size));
        if (!ancestor_open(revival, ancestor, above))
            return NULL;
        above = ancestor->node;
    }
    return above;
}

static void ancestor_finish(struct revival *revival, const struct ancestor *ancestor)
{
    struct reply reply = {0};
    ancestor_settle(revival, ancestor, CLONE_BEFORE_ATTRIBUTES);
    if (revival_has_failed(revival))
        return;
    clone_finish_directory(ancestor->node, &ancestor->source, reply_store, &reply);
    if (store_io_wait(&revival->present, &reply) < 0) {
        revival_fail(revival, ancestor->path, &reply);
    } else if (reply.xattr_error < 0) {
        client_say("%s: cannot set its extended attribute %s: %s", quote_name(ancestor->path),
                   quote_name(reply.text), strerror(-reply.xattr_error));
        revival->failures++;
    }
    reply_clear(&reply);
}

void revival_close_ancestors(struct revival *revival)
{
    while (revival->ancestor_count > 0) {
        struct ancestor *ancestor = &revival->ancestors[--revival->ancestor_count];
        if (ancestor->source.node != NULL)
            ancestor_finish(revival, ancestor);
        reply_clear(&ancestor->source);
        vfs_node_unref(ancestor->node);
        free(ancestor->path);
    }
    free(revival->ancestors);
}
