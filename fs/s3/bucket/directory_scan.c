/* The sorted names of a directory without the index in name order, from a listing in hash order.
 *
 * A small directory is read for each page. The names of a large one stay in the node's pool
 * (sorted_name_cache.h). The listing that has left them there takes them back as they are. Any
 * other page first looks up the names that the storage nodes have logged as changed since
 * (protocol/change-notification.md#logs-of-changed-names), and reads the directory again if the
 * logs do not reach back that far. A load takes one of three paths:
 *
 *   - names in the pool: read the logs from their position, and look up each changed name;
 *   - a small directory: list it;
 *   - a large one: read the logs to get a position, and only then list it from its start.
 *
 * Invariant: if names have a position, then every change that they lack is logged behind it. */
#include "s3/bucket/directory_listing_priv.h"

#include "base/arena.h"
#include "fs/core/store/keys.h"
#include "s3/object/object.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { LOOKUPS_MAX = 32 };

/* A name that the storage nodes have logged as changed. */
struct change {
    struct load *load;
    const char *name;
    mode_t mode; /* the changed entry's mode; 0: it does not exist */
};

struct load {
    struct s3_directory *directory;
    struct arena arena;
    const char *after;
    struct slice position; /* position in the logs of changed names; empty: unknown */
    struct change *changes;
    size_t count, started, running;
    bool lookup_failed;
    vfs_done_fn *done;
    void *arg;
};

static void *pool_create(const struct vfs_config *config)
{
    return s3_name_pool_new(&config->face, S3_SORTED_BYTES_MAX);
}

static void pool_destroy(void *pool)
{
    s3_name_pool_free(pool);
}

static struct s3_name_pool *pool_of(const struct s3_directory *directory)
{
    static const struct s3_shared_kind kind = {pool_create, pool_destroy};
    return s3_shared(directory->request, &kind);
}

static struct slice prefix_of(const struct s3_directory *directory)
{
    return directory->node ? vfs_node_prefix(directory->node) : slice_str("");
}

/* Returns the key under which the pool caches the directory's sorted names. */
static struct slice label_of(const struct s3_directory *directory)
{
    struct slice prefix = prefix_of(directory);
    return slice_str(s3_format(directory->request, "%d %s/%.*s", (int)directory->kind,
                               directory->start, (int)prefix.size, (const char *)prefix.data));
}

static void drop_names(struct s3_directory *directory)
{
    s3_sorted_free(directory->names);
    directory->names = NULL;
}

static void load_end(struct load *load, int error, const char *why)
{
    vfs_done_fn *done = load->done;
    void *arg = load->arg;
    if (error < 0)
        drop_names(load->directory);
    arena_free(&load->arena);
    free(load);
    done(arg, &(struct vfs_result){.error = error, .why = why});
}

/* ---- listing the directory ---- */

static void load_read_logs(struct load *load);

static void load_on_listed(void *arg, const struct vfs_result *result)
{
    struct load *load = arg;
    struct s3_directory *directory = load->directory;
    if (result->error == -ENOENT || result->error == -ENOTDIR) {
        directory->is_large = false; /* names that may be incomplete are not kept */
        load_end(load, 0, NULL);
        return;
    }
    if (result->error < 0) {
        load_end(load, result->error, result->why);
        return;
    }
    s3_directory_count_scanned(result->count);
    if (result->next != 0 && !directory->is_large) {
        directory->is_large = true;
        drop_names(directory);
        load_read_logs(load);
        return;
    }
    struct arena arena = {0};
    const char **batch = arena_alloc(&arena, (result->count + 1) * sizeof *batch);
    size_t count = 0;
    for (size_t i = 0; i < result->count; i++) {
        const struct vfs_entry *entry = &result->entries[i];
        batch[count] = s3_directory_text(directory, &arena, entry->name, entry->attr.st_mode);
        count += batch[count] != NULL;
    }
    s3_sorted_add(directory->names, batch, count);
    arena_free(&arena);
    if (result->next == 0)
        load_end(load, 0, NULL);
    else if (s3_client_gone(directory->request))
        load_end(load, -EIO, "the client has disconnected");
    else
        vfs_list(s3_vfs(directory->request), (struct vfs_path){.at = directory->node}, result->next,
                 VFS_LIST_NAMES, load_on_listed, load);
}

static void load_list(struct load *load)
{
    struct s3_directory *directory = load->directory;
    drop_names(directory);
    directory->names = s3_sorted_new(pool_of(directory), load->after);
    s3_sorted_set_position(directory->names, load->position);
    vfs_list(s3_vfs(directory->request), (struct vfs_path){.at = directory->node}, 0,
             VFS_LIST_NAMES, load_on_listed, load);
}

/* ---- updating names from the pool ---- */

/* Updates the cached names: removes each changed name, and adds those that still exist. */
static void load_apply_changes(struct load *load)
{
    static const mode_t kinds[] = {S_IFREG, S_IFDIR};
    const struct s3_directory *directory = load->directory;
    const char **batch =
        arena_alloc(&load->arena, (load->count * ARRAY_COUNT(kinds) + 1) * sizeof *batch);
    size_t count = 0;
    for (size_t i = 0; i < load->count; i++)
        for (size_t kind = 0; kind < ARRAY_COUNT(kinds); kind++) {
            batch[count] =
                s3_directory_text(directory, &load->arena, load->changes[i].name, kinds[kind]);
            count += batch[count] != NULL;
        }
    s3_sorted_remove(directory->names, batch, count);
    count = 0;
    for (size_t i = 0; i < load->count; i++) {
        const struct change *change = &load->changes[i];
        batch[count] = s3_directory_text(directory, &load->arena, change->name, change->mode);
        count += batch[count] != NULL;
    }
    s3_sorted_add(directory->names, batch, count);
    s3_sorted_set_position(directory->names, load->position);
}

static void load_look_up(struct load *load);

static void change_on_stat(void *arg, const struct vfs_result *result)
{
    struct change *change = arg;
    struct load *load = change->load;
    if (result->error == 0)
        change->mode = result->attr.st_mode;
    else if (result->error != -ENOENT)
        load->lookup_failed = true;
    load->running--;
    load_look_up(load);
}

static void load_look_up(struct load *load)
{
    const struct s3_directory *directory = load->directory;
    while (load->started < load->count && load->running < LOOKUPS_MAX && !load->lookup_failed) {
        struct change *change = &load->changes[load->started++];
        load->running++;
        vfs_stat(s3_vfs(directory->request),
                 (struct vfs_path){.at = directory->node, .text = change->name}, change_on_stat,
                 change);
    }
    if (load->running > 0)
        return;
    if (load->lookup_failed) { /* the name may lie beyond this page, which then need not fail */
        load_list(load);
        return;
    }
    load_apply_changes(load);
    load_end(load, 0, NULL);
}

/* Returns true if a change of `name` may concern the sorted names. */
static bool load_wants(struct load *load, const char *name)
{
    const char *file = s3_directory_text(load->directory, &load->arena, name, S_IFREG);
    const char *directory = s3_directory_text(load->directory, &load->arena, name, S_IFDIR);
    return (file && strcmp(file, load->after) > 0) ||
           (directory && strcmp(directory, load->after) > 0);
}

static void load_on_logs(void *arg, const struct toystore_result *result)
{
    struct load *load = arg;
    if (result->status == TOYSTORE_OK)
        load->position = arena_copy(&load->arena, slice_from(result->versions[0].value));
    if (result->status != TOYSTORE_OK || result->more || load->directory->names == NULL) {
        load_list(load);
        return;
    }
    s3_sorted_advance(load->directory->names, load->after);
    load->changes = arena_alloc(&load->arena, (result->entry_count + 1) * sizeof *load->changes);
    for (size_t i = 0; i < result->entry_count; i++) {
        struct slice name = slice_from(result->entries[i].name);
        const char *text = s3_string(load->directory->request, name);
        if (name_check(name) == 0 && load_wants(load, text))
            load->changes[load->count++] = (struct change){.load = load, .name = text};
    }
    load_look_up(load);
}

static void load_read_logs(struct load *load)
{
    const struct s3_directory *directory = load->directory;
    const struct store_face *face = vfs_face(s3_vfs(directory->request));
    struct toystore_request request = {.type = TOYSTORE_NAME_LOG,
                                       .key = bytes_of(prefix_of(directory))};
    if (directory->names)
        request.value = bytes_of(s3_sorted_position(directory->names));
    if (face->submit(face->arg, &request, load_on_logs, load) < 0)
        load_list(load);
}

/* ---- the interface ---- */

enum s3_sorted_next s3_directory_scan_next(struct s3_directory *directory, const char *after,
                                           const char **ret_name)
{
    if (directory->names == NULL && directory->listing.size > 0) {
        directory->names =
            s3_sorted_take(pool_of(directory), label_of(directory), directory->listing, after);
        directory->is_large = directory->names != NULL;
    }
    return directory->names ? s3_sorted_next(directory->names, after, ret_name) : S3_SORTED_UNKNOWN;
}

void s3_directory_scan_load(struct s3_directory *directory, const char *after, vfs_done_fn *done,
                            void *arg)
{
    struct load *load = base_alloc(sizeof *load);
    *load = (struct load){.directory = directory, .done = done, .arg = arg};
    load->after = s3_string(directory->request, slice_str(after));
    drop_names(directory);
    directory->names =
        s3_sorted_take(pool_of(directory), label_of(directory), slice_of(NULL, 0), after);
    directory->is_large = directory->is_large || directory->names != NULL;
    if (directory->is_large)
        load_read_logs(load);
    else
        load_list(load);
}

void s3_directory_scan_close(struct s3_directory *directory, const char *after)
{
    if (directory->names && directory->is_large) {
        s3_sorted_advance(directory->names, after);
        s3_sorted_keep(directory->names, label_of(directory), directory->listing);
        directory->names = NULL;
    }
    drop_names(directory);
}
