/* Finds the keys of one page of a listing (listing_walk.h). The walk's whole position is `after`:
 * every key up to it has been dealt with. A text followed by BEYOND, a byte that UTF-8 lacks,
 * stands behind all keys that start with that text. `levels` has the directories that lead to
 * `after`. Each step enters a directory, reads one, leaves one, or takes one name; lookups of files
 * run alongside. */
#include "s3/bucket/listing_walk.h"

#include "s3/bucket/directory_listing.h"
#include "s3/versions/versioning_and_object_lock.h"

#include "base/list.h"
#include "vfs/vfs_list_sorted.h"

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
    struct vfs_node *node;  /* the directory; with versions, NULL if only `lists` exists */
    struct vfs_node *lists; /* the directory with this key in the tree of version lists, or NULL */
    size_t key_size;        /* length of the directory's key, which is a prefix of `after` */
    struct s3_directory sources[2]; /* the names of `node` and of `lists`, if they exist */
    size_t source_count;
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

    enum walk_state state;
    char after[POSITION_SIZE];
    struct level *level;
    size_t entering_size; /* length of the key of the directory that is being looked up */
    bool entering_listed; /* true if the key of that directory sorts after the marker */
    /* References to the tree of version lists, and to its directory being entered; or NULL. */
    struct vfs_node *tree, *entering_lists;

    /* The page's items in order; one more than the limit shows that the page is truncated. */
    struct list items;
    size_t count, lookups;
    size_t older; /* number of versions in `items` beyond the first of each item */
    enum s3_error error;
    const char *why;
};

static void walk_run(struct walk *walk);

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
    version_history_free(&item->listed.history);
    free(item);
}

static void item_on_history(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    struct walk *walk = item->walk;
    if (result->error < 0)
        walk_fail(walk, slice_str(item->listed.key), result);
    if (item->listed.history.count > 0)
        walk->older += item->listed.history.count - 1;
    else if (item->listed.info.kind != S3_OBJECT_DIRECTORY)
        item_free(item);
    walk->lookups--;
    walk_run(walk);
}

static void item_on_inspected(void *arg, const struct vfs_result *result)
{
    struct item *item = arg;
    struct walk *walk = item->walk;
    if (result->error == 0)
        s3_object_describe(result, &item->listed.info);
    else if (!is_absent(result->error))
        walk_fail(walk, slice_str(item->listed.key), result);
    if (result->error == 0 && walk->query.with_metadata) {
        item->listed.metadata = s3_metadata_new(walk->request);
        s3_metadata_copy(item->listed.metadata, result, item->listed.key,
                         S3_METADATA_HEADERS | S3_METADATA_TAGS);
    }
    if (result->error < 0 ||
        (result->attr.st_mode & S_IFMT) != (lists_buckets(walk) ? S_IFDIR : S_IFREG))
        item_free(item);
    walk->lookups--;
    walk_run(walk);
}

/* ---- directories ---- */

static void level_add_source(struct walk *walk, enum s3_directory_kind kind, struct vfs_node *node)
{
    struct level *level = walk->level;
    level->sources[level->source_count++] =
        (struct s3_directory){.request = walk->request,
                              .kind = kind,
                              .node = node,
                              .start = level->parent ? "" : walk->query.prefix + level->key_size,
                              .listing = walk->query.listing};
}

static void level_push(struct walk *walk, struct vfs_node *node, size_t key_size)
{
    struct level *level = base_alloc(sizeof *level);
    *level =
        (struct level){.parent = walk->level, .node = vfs_node_ref(node), .key_size = key_size};
    level->lists = vfs_node_ref(key_size == 0 ? walk->tree : walk->entering_lists);
    walk->level = level;
    if (lists_buckets(walk))
        level_add_source(walk, S3_DIRECTORY_BUCKETS, node);
    else if (node)
        level_add_source(walk, S3_DIRECTORY_OBJECTS, node);
    if (level->lists)
        level_add_source(walk, S3_DIRECTORY_LISTS, level->lists);
}

/* Frees the deepest level. No later page is expected to begin before the key `next_marker`. */
static void level_pop(struct walk *walk, const char *next_marker)
{
    struct level *level = walk->level;
    bool is_inside = strncmp(next_marker, walk->after, level->key_size) == 0;
    walk->level = level->parent;
    for (size_t i = 0; i < level->source_count; i++)
        s3_directory_close(&level->sources[i], is_inside ? next_marker + level->key_size : "");
    vfs_node_unref(level->node);
    vfs_node_unref(level->lists);
    free(level);
}

static void level_leave(struct walk *walk)
{
    walk_skip(walk, walk->level->key_size);
    level_pop(walk, walk->query.marker);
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
    bool may_be_locked = walk->entering_lists && walk->request->settings.object_lock;
    if (walk->entering_listed && (info.kind == S3_OBJECT_DIRECTORY || may_be_locked)) {
        struct item *item = item_add(walk, walk->entering_size);
        item->listed.info = info;
        walk->lookups += may_be_locked;
        if (may_be_locked)
            s3_directory_history(walk->request, item->listed.key, &item->listed.history,
                                 item_on_history, item);
    }
    if (info.kind == S3_OBJECT_DIRECTORY || info.kind == S3_OBJECT_IMPLICIT)
        level_push(walk, result->node, walk->entering_size);
    else if (walk->entering_lists)
        level_push(walk, NULL, walk->entering_size);
    else
        walk_skip(walk, walk->entering_size);
    vfs_node_unref(walk->entering_lists);
    walk->entering_lists = NULL;
    walk->state = WALK_READY;
    walk_run(walk);
}

static void level_on_lists(void *arg, const struct vfs_result *result)
{
    struct walk *walk = arg;
    char *key = base_string(slice_of(walk->after, walk->entering_size));
    walk->entering_lists = vfs_node_ref(result->node);
    if (result->error < 0 && !is_absent(result->error))
        walk_fail(walk, slice_str(key), result);
    vfs_inspect(s3_vfs(walk->request),
                (struct vfs_path){.at = walk->request->bucket_node, .text = key},
                level_on_inspected, walk);
    free(key);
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
        if (walk->tree)
            vfs_stat(s3_vfs(walk->request), (struct vfs_path){.at = walk->tree, .text = key},
                     level_on_lists, walk);
        else
            vfs_inspect(s3_vfs(walk->request), path, level_on_inspected, walk);
    } else {
        walk_skip(walk, key_size);
    }
    free(key);
}

static bool walk_is_over(struct walk *walk)
{
    if (walk->error == S3_OK && s3_client_gone(walk->request)) {
        walk->error = S3_SERVICE_UNAVAILABLE;
        walk->why = "The client has disconnected.";
    }
    return walk->error != S3_OK;
}

static void level_on_loaded(void *arg, const struct vfs_result *result)
{
    struct walk *walk = arg;
    if (result->error < 0 && !walk_is_over(walk))
        walk_fail(walk, slice_of(walk->after, walk->level->key_size), result);
    walk->state = WALK_READY;
    walk_run(walk);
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
    } else if (walk->query.with_versions) {
        struct item *item = item_add(walk, size);
        walk->lookups++;
        versions_read(walk->request->bucket_node, item->listed.key, &item->listed.history,
                      item_on_history, item);
    } else if (!lists_buckets(walk) ||
               (s3_is_bucket_name(name) && s3_sees_bucket(walk->request, name))) {
        walk->lookups++;
        vfs_inspect(s3_vfs(walk->request),
                    (struct vfs_path){.at = walk->level->node, .text = walk->after + at},
                    item_on_inspected, item_add(walk, size));
    }
}

/* Takes the smallest name behind `rest` that any source of the level has, or loads a source. */
static void walk_take_next(struct walk *walk, const char *rest)
{
    const char *smallest = NULL;
    for (size_t i = 0; i < walk->level->source_count; i++) {
        struct s3_directory *source = &walk->level->sources[i];
        const char *name = NULL;
        if (s3_directory_next(source, rest, &name) == S3_SORTED_UNKNOWN) {
            walk->state = WALK_WAITING;
            s3_directory_load(source, rest, walk->query.limit + 1 - walk->count - walk->older,
                              level_on_loaded, walk);
            return;
        }
        if (name && (smallest == NULL || strcmp(name, smallest) < 0))
            smallest = name;
    }
    if (smallest)
        walk_take_name(walk, smallest);
    else
        level_leave(walk);
}

static void walk_step(struct walk *walk)
{
    const char *rest = walk->after + walk->level->key_size;
    const char *slash = lists_buckets(walk) ? NULL : strchr(rest, '/');
    if (starts_with(rest, BEYOND))
        level_leave(walk);
    else if (slash && !starts_with(slash + 1, BEYOND)) /* the marker is further down */
        level_enter(walk, (size_t)(slash + 1 - walk->after));
    else
        walk_take_next(walk, rest);
}

static void walk_finish(struct walk *walk)
{
    struct s3_listed *items = base_alloc((walk->count + 1) * sizeof *items);
    size_t count = 0;
    LIST_ITEMS (struct item, item, &walk->items, link) {
        items[count++] = item->listed;
        free(item);
    }
    struct s3_page page = {items, 0, count + walk->older > walk->query.limit};
    for (size_t listed = 0; page.count < count && listed < walk->query.limit; page.count++)
        listed += max_size(items[page.count].history.count, 1);
    vfs_node_unref(walk->tree);
    while (walk->level)
        level_pop(walk, page.truncated ? items[page.count - 1].key : walk->query.marker);
    if (walk->error != S3_OK)
        s3_fail_with(walk->request, walk->error, "%s", walk->why);
    else
        walk->done(walk->arg, &page);
    for (size_t i = 0; i < count; i++) {
        free(items[i].key);
        version_history_free(&items[i].history);
    }
    free(items);
}

static void walk_run(struct walk *walk)
{
    while (walk->state == WALK_READY && walk->level &&
           walk->count + walk->older <= walk->query.limit && walk->lookups < LOOKUPS_MAX &&
           !walk_is_over(walk))
        walk_step(walk);
    if (walk->state == WALK_READY && walk->lookups == 0)
        walk_finish(walk);
}

/* ---- the start ---- */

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

static void walk_begin(struct walk *walk)
{
    struct s3_request *request = walk->request;
    const struct s3_walk_query *query = &walk->query;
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

static void walk_on_tree(void *arg, const struct vfs_result *result)
{
    struct walk *walk = arg;
    walk->tree = vfs_node_ref(result->node);
    if (result->error < 0 && result->error != -ENOENT)
        s3_fail_vfs(walk->request, result);
    else
        walk_begin(walk);
}

static void walk_on_request_freed(void *arg)
{
    vfs_allow_prefetch(s3_vfs(arg), true); /* the vfs returns to the server's pool */
}

void s3_walk(struct s3_request *request, const struct s3_walk_query *query, s3_page_fn *done,
             void *arg)
{
    struct walk *walk = s3_alloc(request, sizeof *walk);
    *walk = (struct walk){.request = request, .query = *query, .done = done, .arg = arg};
    list_init(&walk->items);
    vfs_allow_prefetch(s3_vfs(request), false);
    s3_defer(request, walk_on_request_freed, request);
    if (query->with_versions)
        versions_tree(request->bucket_node, walk_on_tree, walk);
    else
        walk_begin(walk);
}
