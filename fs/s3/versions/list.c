/* One page of ListObjectVersions in a versioned bucket. It has the rest of the marker's key, and
 * then the histories that the walk finds (bucket/walk.h). Each version on the page is inspected for
 * its ETag and time: the current one as the visible file, so that ListObjects agrees. */
#include "s3/bucket/walk.h"
#include "s3/versions/versioned.h"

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
    struct version_history history; /* of the marker's key */
    struct item *items;
    size_t count, started, inspecting;
    bool is_truncated;
    struct vfs_result failure;
    s3_page_fn *done;
    void *arg;
};

static void lister_add(struct lister *lister, const char *key, const struct object_version *version,
                       bool is_latest)
{
    const int64_t second_ns = 1000000000;
    lister->is_truncated = lister->is_truncated || lister->count == lister->query.limit;
    if (lister->count == lister->query.limit)
        return;
    struct item *item = &lister->items[lister->count++];
    *item = (struct item){.lister = lister,
                          .listed = {.key = s3_string(lister->request, slice_str(key)),
                                     .version = *version,
                                     .is_noncurrent = !is_latest,
                                     .info.size = version->size,
                                     .info.modified.tv_sec = version->created_ns / second_ns}};
    if (version->place && version->place[0] != '\0')
        item->listed.version.place = s3_string(lister->request, slice_str(version->place));
    else
        item->listed.version.place = "";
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
    if (found->error == 0)
        s3_object_describe(found, &item->listed.info);
    else if (!item->is_gone && !is_lost && found->error != -ENODATA && lister->failure.error == 0)
        lister->failure = (struct vfs_result){
            .error = found->error,
            .why = s3_format(lister->request, "The listing cannot read a version of \"%s\": %s",
                             item->listed.key, found->why)};
    lister->inspecting--;
    lister_inspect(lister);
}

/* After a change of the key, the version's ID says where it is now. */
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
        for (size_t i = 0; i < listed->history.count; i++)
            lister_add(lister, listed->key, &listed->history.versions[i], i == 0);
        size_t count = lister->count;
        if (listed->history.count == 0) /* a common prefix or a directory */
            lister_add(lister, listed->key, &listed->version, true);
        if (lister->count > count) {
            lister->items[count].listed.is_prefix = listed->is_prefix;
            lister->items[count].listed.info = listed->info;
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

/* If the marker's version has been deleted, its place is unknown, and the whole key is listed. */
static void lister_on_history(void *arg, const struct vfs_result *result)
{
    struct lister *lister = arg;
    const struct version_history *history = &lister->history;
    size_t first = 0;
    if (result->error < 0) {
        s3_fail_vfs(lister->request, result);
        return;
    }
    for (size_t i = 0; i < history->count; i++)
        if (version_id_equal(&history->versions[i].id, &lister->after))
            first = i + 1;
    for (size_t i = first; i < history->count; i++)
        lister_add(lister, lister->query.marker, &history->versions[i], i == 0);
    version_history_free(&lister->history);
    lister_walk(lister);
}

static bool marker_is_listed_key(const struct s3_walk_query *query)
{
    const char *key = query->marker;
    size_t prefix_size = strlen(query->prefix);
    return s3_key_check(&key) == S3_OK && key == query->marker && !s3_key_is_directory(key) &&
           strncmp(key, query->prefix, prefix_size) == 0 &&
           (query->delimiter[0] == '\0' || strstr(key + prefix_size, query->delimiter) == NULL);
}

void s3_walk_versions(struct s3_request *request, const struct s3_walk_query *query,
                      const char *after, s3_page_fn *done, void *arg)
{
    struct lister *lister = s3_alloc(request, sizeof *lister);
    *lister = (struct lister){.request = request, .query = *query, .done = done, .arg = arg};
    lister->items = s3_alloc(request, (query->limit + 1) * sizeof *lister->items);
    if (after && !s3_version_parse(request, after, &lister->after))
        return;
    if (after && query->limit > 0 && marker_is_listed_key(query))
        versions_read(request->bucket_node, query->marker, &lister->history, lister_on_history,
                      lister);
    else
        lister_walk(lister);
}
