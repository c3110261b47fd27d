/* Walks the version lists below a directory; see object_version_walk.h. */
#include "client/walks/object_version_walk.h"

#include "client/walks/directory_queue.h"
#include "fs/core/store/keys.h"
#include "rules/hidden_bucket_dirs.h"
#include "wire/messages.h"

#include <stdlib.h>

const struct object_version *version_walk_next_data(const struct version_walk *walk, size_t *at)
{
    const struct version_history *history = &walk->history;
    while (*at <= history->count) {
        const struct object_version *version =
            *at < history->count ? &history->versions[*at] : &history->hidden;
        ++*at;
        if (version->is_stored && !version->is_marker)
            return version;
    }
    return NULL;
}

char *version_walk_path(const char *bucket, const char *key, const struct version_id *id)
{
    char text[VERSION_ID_TEXT_SIZE] = "";
    if (id)
        version_id_format(id, text);
    const char *parts[] = {bucket, "/", key, id ? "?versionId=" : "", text};
    struct buf joined = {0};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        buf_append(&joined, parts[i], strlen(parts[i]));
    char *path = base_string(buf_slice(&joined));
    buf_free(&joined);
    return path;
}

int version_walk_open(const struct version_walk *walk, const struct object_version *version,
                      struct reply *reply)
{
    struct object_version found;
    versions_open_stored(walk->bucket, walk->key, version, VERSIONS_OPEN, reply_store, reply);
    int error = store_io_wait(walk->io, reply);
    if (error != -ENOENT)
        return error;
    reply_clear(reply);
    versions_open(walk->bucket, walk->key, &version->id, VERSIONS_OPEN, &found, reply_store, reply);
    error = store_io_wait(walk->io, reply);
    return error == -ENODATA ? -ENOENT : error;
}

/* A reply with a copy of the object's key, which reply_store() would not keep. */
struct key_reply {
    struct reply reply;
    char *key;
};

static void key_on_found(void *arg, const struct vfs_result *result)
{
    struct key_reply *next = arg;
    reply_store(&next->reply, &(struct vfs_result){.error = result->error, .why = result->why});
    next->key = result->error == 0 && result->bytes.size > 0 ? base_string(result->bytes) : NULL;
}

static void note_error(struct version_walk *walk, const char *path, const struct reply *reply)
{
    walk->errors++;
    if (reply->why)
        report_path(path, reply->why);
}

static void walk_keys(struct version_walk *walk)
{
    struct versions_cursor *cursor = versions_cursor_new(walk->bucket, walk->directory);
    for (bool is_over = false; !is_over && !walk->is_stopped && !store_io_failed(walk->io);) {
        struct key_reply next = {0};
        struct reply read = {0};
        versions_cursor_next(cursor, key_on_found, &next);
        if (store_io_wait(walk->io, &next.reply) < 0)
            note_error(walk, walk->bucket_name, &next.reply);
        is_over = next.key == NULL;
        if (!is_over) {
            walk->key = next.key;
            versions_read(walk->bucket, walk->key, &walk->history, reply_store, &read);
            if (store_io_wait(walk->io, &read) != -EPIPE)
                walk->on_key(walk, &read);
            version_history_free(&walk->history);
        }
        reply_clear(&read);
        reply_clear(&next.reply);
        free(next.key);
    }
    if (walk->io->state != STORE_IO_DISCONNECTED)
        versions_cursor_free(cursor);
}

/* ---- finding the buckets ----
 *
 * A restore or a mirror can put a bucket at any depth. The hidden root has an annex for each bucket
 * with versions, so the search ends when all of those have been found. */

struct search {
    struct version_walk *walk;
    struct map missing; /* set of the key prefixes of version lists whose bucket is not found yet */
    struct directory_queue queue; /* directories that are still to be listed */
    enum toystore_status status;
    uint64_t cookie; /* where the listing continues; 0 if it has ended */
};

static void search_on_page(void *arg, const struct toystore_result *result)
{
    struct search *search = arg;
    search->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    size_t count = result->entry_count;
    search->cookie = result->more && count > 0 ? result->entries[count - 1].cookie : 0;
    for (size_t i = 0; i < result->entry_count; i++) {
        struct file_key prefix;
        dirs_key(&prefix, &result->entries[i].attributes.file);
        if (result->entries[i].attributes.file.sequence == ANNEX_LISTS)
            map_put(&search->missing, file_key_slice(&prefix), search);
    }
}

static bool list_raw(struct search *search, struct slice prefix, uint64_t after, uint32_t limit)
{
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(prefix),
                                       .after = after,
                                       .limit = limit,
                                       .strict = 1};
    if (!remote_call(search->walk->io->remote, &request, search_on_page, search))
        search->walk->io->state = STORE_IO_DISCONNECTED;
    else if (search->status != TOYSTORE_OK)
        report_path("object versions", toystore_status_meaning(search->status));
    else
        return true;
    search->walk->errors++;
    return false;
}

static void find_annexes(struct search *search)
{
    struct file_key hidden_root;
    dirs_key(&hidden_root, &(struct toystore_op){0});
    while (list_raw(search, file_key_slice(&hidden_root), search->cookie, VFS_LIST_MAX) &&
           search->cookie != 0)
        continue;
}

/* Returns true while some versioned bucket has not been found, and the search can go on. A bucket
 * without version lists counts too, because it may have lost them. */
static bool has_missing(const struct search *search)
{
    return search->missing.count > 0 && !store_io_failed(search->walk->io);
}

/* Returns true if `directory` is a versioned bucket not seen before, and marks it as found. */
static bool claim(struct search *search, const struct vfs_node *directory)
{
    struct buf prefix = {0};
    annex_prefix(&prefix, vfs_node_prefix(directory), ANNEX_LISTS);
    bool has_annex = map_remove(&search->missing, buf_slice(&prefix)) != NULL;
    buf_free(&prefix);
    return has_annex;
}

static void walk_bucket(struct version_walk *walk, struct vfs_node *bucket, struct vfs_node *top)
{
    char *name = versions_path_between(NULL, bucket);
    char *directory = versions_path_between(bucket, top);
    walk->bucket = bucket;
    walk->bucket_name = name;
    walk->directory = directory;
    if (walk->before_bucket)
        walk->before_bucket(walk);
    walk_keys(walk);
    if (walk->after_bucket)
        walk->after_bucket(walk);
    free(directory);
    free(name);
}

/* Looks for versioned buckets among the subdirectories of `directory`. With `in_scope`, also visits
 * their versions, and queues all subdirectories. */
static void search_directory(struct search *search, struct vfs_node *directory, bool in_scope)
{
    struct version_walk *walk = search->walk;
    uint64_t after = 0;
    do {
        struct reply page = {0};
        vfs_list(walk->io->vfs, (struct vfs_path){.at = directory}, after, VFS_LIST_BRIEF,
                 reply_store, &page);
        int error = store_io_wait(walk->io, &page);
        if (error < 0 && error != -ENOENT)
            note_error(walk, "object versions", &page);
        for (size_t i = 0; i < page.count && !store_io_failed(walk->io); i++) {
            struct vfs_node *node = page.entries[i].node;
            if (!S_ISDIR(page.entries[i].attr.st_mode))
                continue;
            if (node == NULL)
                note_error(walk, page.entries[i].name,
                           &(struct reply){.why = (char[]){"cannot be read"}});
            else if (claim(search, node) && in_scope)
                walk_bucket(walk, node, node);
            if (node && in_scope)
                directory_queue_push(&search->queue, node);
        }
        after = page.next;
        reply_clear(&page);
    } while (after != 0 && !store_io_failed(walk->io));
}

void version_walk_run(struct version_walk *walk, struct vfs_node *top)
{
    struct search search = {.walk = walk};
    struct store_face face = remote_face(walk->io->remote);
    directory_queue_init(&search.queue);
    if (face.protocol(face.arg) >= PROTOCOL_BUCKET_SETTINGS)
        find_annexes(&search);
    for (struct vfs_node *above = top; versions_parent(above); above = versions_parent(above))
        if (claim(&search, above))
            walk_bucket(walk, above, top);
    if (search.missing.count > 0)
        search_directory(&search, NULL, versions_parent(top) == NULL);
    if (versions_parent(top) && has_missing(&search))
        search_directory(&search, top, true);
    for (struct vfs_node *directory; !walk->is_stopped && has_missing(&search) &&
                                     (directory = directory_queue_pop(&search.queue, walk->io));) {
        search_directory(&search, directory, true);
        vfs_node_unref(directory);
    }
    if (!walk->is_stopped && has_missing(&search) && search.queue.problem[0] != '\0')
        note_error(walk, "object versions", &(struct reply){.why = search.queue.problem});
    directory_queue_free(&search.queue);
    map_free(&search.missing);
}
