/* The walk's whole position is `after`: every key up to it has been dealt with. A text followed by
 * BEYOND, a byte that UTF-8 lacks, stands behind all keys that start with that text. `levels` has
 * the directories that lead to `after`. Each step enters a directory, reads one, leaves one, or
 * takes one name; lookups of files run alongside. */
#include "s3/bucket/walk.h"

#include "s3/bucket/sorted.h"

#include "base/arena.h"
#include "base/list.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define BEYOND "\xff"

enum {
    LOOKUPS_MAX = 32,
    POSITION_SIZE = S3_KEY_MAX + NAME_MAX + 3 /* a directory's key, a name, "/", BEYOND and NUL */
};

struct level {
    struct level *parent;
    struct vfs_node *node;
    size_t key_size;         /* the directory's key is the start of `after` */
    struct s3_sorted *names; /* NULL: not read yet */
    bool large;              /* reading it takes more than one round trip */
};

struct item {
    struct list link;
    struct walk *walk;
    struct s3_listed listed;
};

enum walk_state { WALK_READY, WALK_WAITING /* for a directory */ };

struct walk {
    struct s3_request *request;
    struct s3_walk_query query;
    s3_page_fn *done;
    void *arg;
    struct s3_name_pool *pool;
    struct slice label; /* of the names that the previous page kept */

    enum walk_state state;
    char after[POSITION_SIZE];
    struct level *level;
    size_t entering_size; /* of the key of the directory that is being looked up */
    bool entering_listed; /* that key is behind the marker */

    struct list items; /* in order; one more than the limit shows that the page is truncated */
    size_t count, lookups;
    enum s3_error error;
    const char *why;
};

static void walk_run(struct walk *walk);

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool lists_buckets(const struct walk *walk)
{
    return walk->request->bucket == NULL;
}

static bool is_absent(int error)
{
    return error == -ENOENT || error == -ENOTDIR;
}

static void walk_fail(struct walk *walk, struct slice key, const struct vfs_result *result)
{
    if (walk->error != S3_OK)
        return;
    walk->error = s3_error_from_errno(result->error);
    walk->why = s3_format(walk->request, "The listing cannot read \"%.*s\": %s", (int)key.size,
                          (const char *)key.data, result->why);
}

/* Advances the walk's position past all keys that start with the position's first `size` bytes. */
static void walk_skip(struct walk *walk, size_t size)
{
    memcpy(walk->after + size, BEYOND, sizeof BEYOND);
}

/* Returns the size of the common prefix that stands for `key`, or 0 if the key is listed itself. */
static size_t common_prefix_size(const struct walk *walk, const char *key)
{
    const char *delimiter = walk->query.delimiter;
    const char *found = *delimiter ? strstr(key + strlen(walk->query.prefix), delimiter) : NULL;
    return found ? (size_t)(found - key) + strlen(delimiter) : 0;
}

/* ---- the page's items ---- */

static struct item *item_add(struct walk *walk, size_t key_size)
{
    struct item *item = base_alloc(sizeof *item);
    item->walk = walk;
    item->listed.key = base_string(slice_of(walk->after, key_size));
    list_push_back(&walk->items, &item->link);
    walk->count++;
    return item;
}

static void item_free(struct item *item)
{
    item->walk->count--;
    list_remove(&item->link);
    free(item->listed.key);
    free(item);
}

static void item_on_inspected(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    struct walk *walk = item->walk;
    if (result->error == 0)
        s3_object_describe(result, &item->listed.info);
    else if (!is_absent(result->error))
        walk_fail(walk, slice_str(item->listed.key), result);
    if (result->error < 0 ||
        (result->attr.st_mode & S_IFMT) != (lists_buckets(walk) ? S_IFDIR : S_IFREG))
        item_free(item);
    walk->lookups--;
    walk_run(walk);
}

/* ---- directories ---- */

static struct slice level_identity(const struct level *level)
{
    return level->node ? vfs_node_prefix(level->node) : slice_str("/");
}

static void level_push(struct walk *walk, struct vfs_node *node, size_t key_size)
{
    struct level *level = base_alloc(sizeof *level);
    *level =
        (struct level){.parent = walk->level, .node = vfs_node_ref(node), .key_size = key_size};
    level->names = s3_sorted_take(walk->pool, walk->label, level_identity(level));
    level->large = level->names != NULL;
    walk->level = level;
}

static void level_pop(struct walk *walk)
{
    struct level *level = walk->level;
    walk->level = level->parent;
    s3_sorted_free(level->names);
    vfs_node_unref(level->node);
    free(level);
}

static void level_leave(struct walk *walk)
{
    walk_skip(walk, walk->level->key_size);
    level_pop(walk);
}

/* Whether every component of `path`, which ends with "/", can be part of a key. */
static bool is_directory_key(const char *path)
{
    const char *checked = path;
    if (s3_key_check(&checked) != S3_OK || checked != path)
        return false;
    for (size_t size; *path; path += size + 1) {
        char name[NAME_MAX + 1];
        size = strcspn(path, "/");
        snprintf(name, sizeof name, "%.*s", (int)size, path);
        if (!s3_name_is_visible(name))
            return false;
    }
    return true;
}

static void level_on_inspected(void *arg, const struct vfs_result *result)
{
    struct walk *walk = arg;
    struct s3_object_info info = {.kind = S3_OBJECT_NONE};
    if (result->error == 0)
        s3_object_describe(result, &info);
    else if (!is_absent(result->error))
        walk_fail(walk, slice_of(walk->after, walk->entering_size), result);
    if (info.kind == S3_OBJECT_DIRECTORY && walk->entering_listed)
        item_add(walk, walk->entering_size)->listed.info = info;
    if (info.kind == S3_OBJECT_DIRECTORY || info.kind == S3_OBJECT_IMPLICIT)
        level_push(walk, result->node, walk->entering_size);
    else
        walk_skip(walk, walk->entering_size);
    walk->state = WALK_READY;
    walk_run(walk);
}

/* Enters the directory whose key is the first `key_size` bytes of the position. */
static void level_enter(struct walk *walk, size_t key_size)
{
    const struct level *parent = walk->level;
    char *key = base_string(slice_of(walk->after, key_size));
    if (is_directory_key(key)) {
        struct vfs_path path = {.at = parent ? parent->node : walk->request->bucket_node,
                                .text = key + (parent ? parent->key_size : 0)};
        walk->entering_size = key_size;
        walk->entering_listed =
            starts_with(key, walk->query.prefix) && strcmp(key, walk->query.marker) > 0;
        walk->state = WALK_WAITING;
        vfs_inspect(s3_vfs(walk->request), path, level_on_inspected, walk);
    } else {
        walk_skip(walk, key_size);
    }
    free(key);
}

static void level_add_names(struct walk *walk, const struct vfs_result *result)
{
    struct level *level = walk->level;
    const char *start = level->parent ? "" : walk->query.prefix + level->key_size;
    struct arena arena = {0};
    const char **batch = arena_alloc(&arena, (result->count + 1) * sizeof *batch);
    size_t count = 0;
    for (size_t i = 0; i < result->count; i++) {
        const char *name = result->entries[i].name;
        mode_t mode = result->entries[i].attr.st_mode;
        if (!starts_with(name, start) || !s3_name_is_visible(name))
            continue;
        if (lists_buckets(walk) ? S_ISDIR(mode) : S_ISREG(mode)) {
            batch[count++] = name;
        } else if (S_ISDIR(mode)) {
            size_t size = strlen(name) + sizeof "/";
            char *slashed = arena_alloc(&arena, size);
            snprintf(slashed, size, "%s/", name);
            batch[count++] = slashed;
        }
    }
    s3_sorted_add(level->names, batch, count);
    arena_free(&arena);
}

static bool walk_is_over(struct walk *walk)
{
    if (walk->error == S3_OK && s3_client_gone(walk->request)) {
        walk->error = S3_SERVICE_UNAVAILABLE;
        walk->why = "The client has disconnected.";
    }
    return walk->error != S3_OK;
}

static void level_on_listed(void *arg, const struct vfs_result *result)
{
    struct walk *walk = arg;
    struct level *level = walk->level;
    if (result->error == 0)
        level_add_names(walk, result);
    else if (is_absent(result->error))
        level_leave(walk);
    else
        walk_fail(walk, slice_of(walk->after, level->key_size), result);
    if (result->error == 0 && result->next != 0 && !walk_is_over(walk)) {
        level->large = true;
        vfs_list(s3_vfs(walk->request), (struct vfs_path){.at = level->node}, result->next,
                 VFS_LIST_NAMES, level_on_listed, walk);
        return;
    }
    walk->state = WALK_READY;
    walk_run(walk);
}

static void level_read(struct walk *walk)
{
    struct level *level = walk->level;
    s3_sorted_free(level->names);
    level->names = s3_sorted_new(walk->pool, walk->after + level->key_size);
    walk->state = WALK_WAITING;
    vfs_list(s3_vfs(walk->request), (struct vfs_path){.at = level->node}, 0, VFS_LIST_NAMES,
             level_on_listed, walk);
}

/* ---- steps ---- */

static void walk_take_name(struct walk *walk, const char *name)
{
    size_t at = walk->level->key_size, size = at + strlen(name);
    memcpy(walk->after + at, name, size - at + 1);
    bool is_directory = walk->after[size - 1] == '/';
    size_t common = common_prefix_size(walk, walk->after);
    if (size > S3_KEY_MAX) { /* a path that a mount has made, and that no request can name */
        if (is_directory)
            walk_skip(walk, size);
    } else if (common > 0) {
        item_add(walk, common)->listed.is_prefix = true;
        walk_skip(walk, common);
    } else if (is_directory) {
        level_enter(walk, size);
    } else if (!lists_buckets(walk) ||
               (s3_is_bucket_name(name) && s3_sees_bucket(walk->request, name))) {
        walk->lookups++;
        vfs_inspect(s3_vfs(walk->request),
                    (struct vfs_path){.at = walk->level->node, .text = walk->after + at},
                    item_on_inspected, item_add(walk, size));
    }
}

static void walk_step(struct walk *walk)
{
    const struct level *level = walk->level;
    const char *rest = walk->after + level->key_size, *name = NULL;
    const char *slash = lists_buckets(walk) ? NULL : strchr(rest, '/');
    if (starts_with(rest, BEYOND)) {
        level_leave(walk);
    } else if (slash && !starts_with(slash + 1, BEYOND)) { /* the marker is further down */
        level_enter(walk, (size_t)(slash + 1 - walk->after));
    } else {
        switch (level->names ? s3_sorted_next(level->names, rest, &name) : S3_SORTED_UNKNOWN) {
        case S3_SORTED_FOUND:
            walk_take_name(walk, name);
            break;
        case S3_SORTED_END:
            level_leave(walk);
            break;
        case S3_SORTED_UNKNOWN:
            level_read(walk);
            break;
        }
    }
}

static struct slice walk_label(const struct walk *walk, const char *marker)
{
    const struct s3_walk_query *query = &walk->query;
    struct buf text = {0};
    buf_append(&text, query->prefix, strlen(query->prefix) + 1);
    buf_append(&text, query->delimiter, strlen(query->delimiter) + 1);
    if (query->listing.size > 0)
        buf_append(&text, query->listing.data, query->listing.size);
    else
        buf_append(&text, marker, strlen(marker) + 1);
    struct s3_checksum digest = s3_checksum_of(S3_CHECKSUM_SHA256, buf_slice(&text));
    buf_free(&text);
    void *label = s3_alloc(walk->request, sizeof digest.bytes);
    return slice_of(memcpy(label, digest.bytes, sizeof digest.bytes), sizeof digest.bytes);
}

/* Caches the sorted names of the large directories on the walk's current path, for the page after
 * `last_key`. Small directories are read afresh for each page: that is cheap, and shows new
 * keys. */
static void walk_keep_names(struct walk *walk, const char *last_key)
{
    struct slice label = walk_label(walk, last_key);
    s3_sorted_forget(walk->pool, label);
    for (struct level *level = walk->level; level; level = level->parent) {
        if (!level->large)
            continue;
        bool inside = strncmp(last_key, walk->after, level->key_size) == 0;
        s3_sorted_keep(level->names, inside ? last_key + level->key_size : "", label,
                       level_identity(level));
        level->names = NULL;
    }
}

static void walk_finish(struct walk *walk)
{
    struct s3_listed *items = base_alloc((walk->count + 1) * sizeof *items);
    size_t count = 0;
    LIST_EACH(link, &walk->items)
    {
        struct item *item = container_of(link, struct item, link);
        items[count++] = item->listed;
        free(item);
    }
    struct s3_page page = {items, min_size(count, walk->query.limit), count > walk->query.limit};
    s3_sorted_forget(walk->pool, walk->label);
    if (page.truncated && walk->error == S3_OK)
        walk_keep_names(walk, items[page.count - 1].key);
    while (walk->level)
        level_pop(walk);
    if (walk->error != S3_OK)
        s3_fail_with(walk->request, walk->error, "%s", walk->why);
    else
        walk->done(walk->arg, &page);
    for (size_t i = 0; i < count; i++)
        free(items[i].key);
    free(items);
}

static void walk_run(struct walk *walk)
{
    while (walk->state == WALK_READY && walk->level && walk->count <= walk->query.limit &&
           walk->lookups < LOOKUPS_MAX && !walk_is_over(walk))
        walk_step(walk);
    if (walk->state == WALK_READY && walk->lookups == 0)
        walk_finish(walk);
}

/* ---- the start ---- */

static void *pool_create(const struct vfs_config *config)
{
    return s3_name_pool_new(&config->face, S3_SORTED_BYTES_MAX);
}

static void pool_destroy(void *pool)
{
    s3_name_pool_free(pool);
}

/* Sets the walk's starting position from the query's prefix and marker. Returns false if the page
 * is certain to be empty. */
static bool walk_seek(struct walk *walk, size_t directory_size)
{
    const char *prefix = walk->query.prefix, *marker = walk->query.marker;
    if (walk->query.limit == 0 || strlen(prefix) > S3_KEY_MAX)
        return false;
    if (!starts_with(marker, prefix)) {
        memcpy(walk->after, prefix, directory_size);
        return strcmp(marker, prefix) < 0;
    }
    /* One byte more than a key can have compares with every key as the whole marker does. */
    memcpy(walk->after, marker, strnlen(marker, S3_KEY_MAX + 1));
    size_t common = common_prefix_size(walk, walk->after);
    if (common > 0)
        walk_skip(walk, common);
    return true;
}

void s3_walk(struct s3_request *request, const struct s3_walk_query *query, s3_page_fn *done,
             void *arg)
{
    static const struct s3_shared_kind pool_kind = {pool_create, pool_destroy};
    struct walk *walk = s3_alloc(request, sizeof *walk);
    *walk = (struct walk){.request = request, .query = *query, .done = done, .arg = arg};
    walk->pool = s3_shared(request, &pool_kind);
    walk->label = walk_label(walk, query->marker);
    list_init(&walk->items);
    const char *slash = lists_buckets(walk) ? NULL : strrchr(query->prefix, '/');
    size_t directory_size = slash ? (size_t)(slash + 1 - query->prefix) : 0;
    if (walk_seek(walk, directory_size)) {
        if (slash)
            level_enter(walk, directory_size);
        else
            level_push(walk, request->bucket_node, 0);
    }
    walk_run(walk);
}
