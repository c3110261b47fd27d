/* One page of ListObjectVersions in a versioned bucket. It has the rest of the marker's key, and
 * then the histories that the walk finds (bucket/listing_walk.h). Each version on the page is
 * inspected for its ETag: the current one as the visible file, so that ListObjects agrees.
 *
 * A page ends with a marker like ID-PLACE. The *place* of a version is its order in the key's list,
 * so the next page begins behind it even if that version has been deleted. If a mount has made an
 * old version current, that was listed first, and the marker ends with its order too. */
#include "http/headers.h"
#include "s3/bucket/listing_walk.h"
#include "s3/versions/versioning_and_object_lock.h"

#include "wire/messages.h"

#include <inttypes.h>
#include <stdlib.h>

enum { INSPECTING_MAX = 32 };

struct item {
    struct lister *lister;
    struct s3_listed listed;
    bool is_gone;
};

struct lister {
    struct s3_request *request;
    struct s3_walk_query query;
    struct version_id after;
    uint64_t after_place;           /* the place in the marker; 0: the marker is a bare ID */
    uint64_t returned;              /* the marker's last number, or 0 */
    struct version_history history; /* the versions of the marker's key */
    struct item *items;
    size_t count, started, inspecting;
    bool is_truncated;
    struct vfs_result failure;
    s3_page_fn *done;
    void *arg;
};

/* Returns true if the current version is not the newest stored one. */
static bool is_from_mount(const struct version_history *history)
{
    const struct object_version *current = history->versions;
    return !current->is_stored || (history->count > 1 && current->order < current[1].order);
}

static uint64_t place_of(const struct version_history *history, size_t at)
{
    if (at > 0 || !is_from_mount(history))
        return history->versions[at].order;
    return history->count > 1 ? history->versions[1].order + 1 : 1;
}

/* Appends an item for `key` to the page, and returns it. Returns NULL if the page is full. */
static struct s3_listed *lister_add(struct lister *lister, const char *key)
{
    lister->is_truncated = lister->is_truncated || lister->count == lister->query.limit;
    if (lister->count == lister->query.limit)
        return NULL;
    struct item *item = &lister->items[lister->count++];
    *item =
        (struct item){.lister = lister, .listed.key = s3_string(lister->request, slice_str(key))};
    return &item->listed;
}

static void lister_add_versions(struct lister *lister, const char *key,
                                const struct version_history *history, size_t first)
{
    const int64_t second_ns = 1000000000;
    struct s3_listed *listed;
    for (size_t i = first; i < history->count && (listed = lister_add(lister, key)); i++) {
        const struct object_version *version = &history->versions[i];
        int64_t time_ns = version->created_ns;
        listed->version = *version;
        listed->version.place = version->place && version->place[0] != '\0'
                                    ? s3_string(lister->request, slice_str(version->place))
                                    : "";
        listed->place = place_of(history, i);
        listed->returned = is_from_mount(history) ? history->versions[0].order : 0;
        listed->is_noncurrent = i > 0;
        if (s3_key_is_directory(key)) /* no such item is inspected */
            s3_object_describe(&(struct vfs_result){.bytes = slice_str("")}, &listed->info);
        listed->info.size = version->size;
        listed->info.modified = (struct timespec){time_ns / second_ns - (time_ns % second_ns < 0),
                                                  (time_ns % second_ns + second_ns) % second_ns};
    }
}

/* ---- inspecting ---- */

static void lister_inspect(struct lister *lister);

static void item_on_opened(void *arg, const struct vfs_result *found)
{
    struct item *item = arg;
    struct lister *lister = item->lister;
    item->is_gone = found->error == -ENOENT;
    /* A lost version is listed without an ETag, so that a client can find and delete it. */
    bool is_lost = found->error == -EIO && found->status == TOYSTORE_NOT_FOUND;
    struct timespec added = item->listed.info.modified;
    if (found->error == 0)
        s3_object_describe(found, &item->listed.info);
    else if (!item->is_gone && !is_lost && found->error != -ENODATA && lister->failure.error == 0)
        lister->failure = (struct vfs_result){
            .error = found->error,
            .why = s3_format(lister->request, "The listing cannot read a version of \"%s\": %s",
                             item->listed.key, found->why)};
    item->listed.info.modified = added;
    lister->inspecting--;
    lister_inspect(lister);
}

/* Takes an inspected version, or looks it up by its ID if a change of the key has moved it. */
static void item_on_inspected(void *arg, const struct vfs_result *found)
{
    struct item *item = arg;
    struct s3_listed *listed = &item->listed;
    struct vfs_node *bucket = item->lister->request->bucket_node;
    bool has_moved = found->error == -ENOENT || found->error == -ENOTDIR;
    if (found->error == 0) {
        struct version_id id = versions_id_of_file(bucket, listed->key, found->node);
        has_moved = !S_ISREG(found->attr.st_mode) || !version_id_equal(&id, &listed->version.id);
    }
    struct version_id id = listed->version.id;
    if (has_moved)
        versions_open(bucket, listed->key, &id, VERSIONS_INSPECT,
                      s3_alloc(item->lister->request, sizeof listed->version), item_on_opened,
                      item);
    else
        item_on_opened(item, found);
}

static void lister_reply(struct lister *lister)
{
    struct s3_listed *items = s3_alloc(lister->request, (lister->count + 1) * sizeof *items);
    struct s3_page page = {.items = items, .truncated = lister->is_truncated};
    for (size_t i = 0; i < lister->count; i++)
        if (!lister->items[i].is_gone)
            items[page.count++] = lister->items[i].listed;
    if (lister->failure.error < 0)
        s3_fail_with(lister->request, s3_error_from_errno(lister->failure.error), "%s",
                     lister->failure.why);
    else if (page.count == 0 && page.truncated) /* such a page has no marker to continue from */
        s3_fail_with(lister->request, S3_SLOW_DOWN,
                     "The listed versions were just deleted; try again.");
    else
        lister->done(lister->arg, &page);
}

static void lister_inspect(struct lister *lister)
{
    struct s3_request *request = lister->request;
    while (lister->started < lister->count && lister->inspecting < INSPECTING_MAX &&
           lister->failure.error == 0) {
        struct item *item = &lister->items[lister->started++];
        const struct s3_listed *listed = &item->listed;
        if (listed->is_prefix || listed->version.is_marker || s3_key_is_directory(listed->key))
            continue;
        lister->inspecting++;
        if (listed->is_noncurrent)
            versions_open_stored(request->bucket_node, listed->key, &listed->version,
                                 VERSIONS_INSPECT, item_on_inspected, item);
        else
            vfs_inspect(s3_vfs(request), s3_object_path(request, listed->key), item_on_inspected,
                        item);
    }
    if (lister->inspecting == 0)
        lister_reply(lister);
}

/* ---- collecting ---- */

static void lister_on_page(void *arg, const struct s3_page *page)
{
    struct lister *lister = arg;
    for (const struct s3_listed *listed = page->items; listed < page->items + page->count;
         listed++) {
        lister_add_versions(lister, listed->key, &listed->history, 0);
        struct s3_listed *plain =
            listed->history.count > 0 ? NULL : lister_add(lister, listed->key);
        if (plain) { /* a common prefix or a directory */
            plain->is_prefix = listed->is_prefix;
            plain->info = listed->info;
        }
    }
    lister->is_truncated = lister->is_truncated || page->truncated;
    lister_inspect(lister);
}

static void lister_walk(struct lister *lister)
{
    struct s3_walk_query query = lister->query;
    query.with_versions = true;
    query.limit = max_size(query.limit - lister->count, query.limit > 0);
    if (lister->is_truncated)
        lister_inspect(lister);
    else
        s3_walk(lister->request, &query, lister_on_page, lister);
}

/* Finds the first version behind the marker. Returns false if the marker's place is unknown. */
static bool find_first(const struct lister *lister, size_t *ret)
{
    const struct version_history *history = &lister->history;
    uint64_t place = lister->after_place;
    for (*ret = 0; *ret < history->count; ++*ret) {
        const struct object_version *version = &history->versions[*ret];
        bool was_first =
            *ret == 0 && (is_from_mount(history) || version->order == lister->returned);
        if (version_id_equal(&version->id, &lister->after) &&
            (place == 0 || place == version->order)) {
            ++*ret;
            return true;
        }
        if (version->order < place && !was_first)
            return true;
    }
    return place != 0 || history->count == 0;
}

static void lister_on_history(void *arg, const struct vfs_result *result)
{
    struct lister *lister = arg;
    size_t first = 0;
    bool is_placed = result->error == 0 && find_first(lister, &first);
    if (is_placed)
        lister_add_versions(lister, lister->query.marker, &lister->history, first);
    version_history_free(&lister->history);
    if (is_placed)
        lister_walk(lister);
    else if (result->error < 0)
        s3_fail_vfs(lister->request, result);
    else
        s3_fail_with(lister->request, S3_INVALID_ARGUMENT,
                     "The key has no version with the ID in version-id-marker, so its place is "
                     "unknown. Use NextVersionIdMarker, or list the key again.");
}

/* ---- markers ---- */

const char *s3_versions_marker(struct s3_request *request, const struct s3_listed *last)
{
    const char *id = s3_version_text(request, &last->version.id);
    if (last->place == 0 || !s3_cluster_allows(request, PROTOCOL_VERSION_PLACES))
        return id;
    return last->returned == 0
               ? s3_format(request, "%s-%" PRIu64, id, last->place)
               : s3_format(request, "%s-%" PRIu64 "-%" PRIu64, id, last->place, last->returned);
}

static bool read_order(const char *text, uint64_t *ret)
{
    return text == NULL || (number_read(slice_str(text), ret) && *ret != 0);
}

/* Returns false if `text` is malformed. Leaves the numbers that it lacks unchanged. */
static bool read_marker(const char *text, struct version_id *ret_id, uint64_t *ret_place,
                        uint64_t *ret_returned)
{
    char *copy = base_string(slice_str(text)), *rest = copy;
    bool is_valid = version_id_parse(strsep(&rest, "-"), ret_id) &&
                    read_order(strsep(&rest, "-"), ret_place) && read_order(rest, ret_returned);
    free(copy);
    return is_valid;
}

bool s3_version_read(const char *text, struct version_id *ret)
{
    uint64_t place, returned;
    return read_marker(text, ret, &place, &returned);
}

static bool marker_is_listed_key(const struct s3_walk_query *query)
{
    const char *key = query->marker;
    size_t prefix_size = strlen(query->prefix);
    return s3_key_check(&key) == S3_OK && key == query->marker &&
           strncmp(key, query->prefix, prefix_size) == 0 &&
           (query->delimiter[0] == '\0' || strstr(key + prefix_size, query->delimiter) == NULL);
}

void s3_walk_versions(struct s3_request *request, const struct s3_walk_query *query,
                      const char *after, s3_page_fn *done, void *arg)
{
    struct lister *lister = s3_alloc(request, sizeof *lister);
    *lister = (struct lister){.request = request, .query = *query, .done = done, .arg = arg};
    lister->items = s3_alloc(request, (query->limit + 1) * sizeof *lister->items);
    if (after && !read_marker(after, &lister->after, &lister->after_place, &lister->returned)) {
        s3_fail(request, S3_INVALID_VERSION);
        return;
    }
    bool continues_key = after && query->limit > 0 && marker_is_listed_key(query);
    if (continues_key && s3_has_stand_in(request, query->marker))
        s3_directory_history(request, query->marker, &lister->history, lister_on_history, lister);
    else if (continues_key && !s3_key_is_directory(query->marker))
        versions_read(request->bucket_node, query->marker, &lister->history, lister_on_history,
                      lister);
    else
        lister_walk(lister);
}
