/* metadata_prefetch: metadata prefetch (see metadata_prefetch.h). */
#include "fs/core/store/metadata_prefetch.h"

#include <stdlib.h>

enum { PREFETCH_ENTRIES = 128, SAME_KEY_WAIT_MS = 50 };

struct prefetch {
    struct list link; /* in fs->store.ahead */
    struct fs *fs;
    struct blob *key;
    bool is_listing; /* true for a listing, whose `key` is the directory's prefix */
    bool late;
    uint64_t begun_ns, timer;
    struct waitq waiters;
};

static void prefetch_on_reply(void *arg, const struct toystore_result *result)
{
    struct prefetch *prefetch = arg;
    (void)result; /* the waiters read it from the node's cache */
    fs_cancel_timer(prefetch->fs, &prefetch->timer);
    list_remove(&prefetch->link);
    waitq_wake(&prefetch->waiters, 0);
    blob_unref(&prefetch->key);
    free(prefetch);
}

void prefetch_submit(struct fs *fs, enum toystore_request_type type, struct slice key)
{
    bool is_listing = type == TOYSTORE_LIST;
    LIST_ITEMS (const struct prefetch, other, &fs->store.ahead, link)
        if (other->is_listing == is_listing && slice_equal(blob_slice(other->key), key))
            return;
    struct prefetch *prefetch = base_alloc(sizeof *prefetch);
    *prefetch = (struct prefetch){.fs = fs, .key = blob_copy(key), .is_listing = is_listing};
    prefetch->begun_ns = fs_now_ns(fs);
    struct toystore_request request = {.type = type,
                                       .key = bytes_of(key),
                                       .limit = is_listing ? PREFETCH_ENTRIES : 0,
                                       .deadline_ms = REMEMBERED_MS};
    fs_submit(fs, &request, prefetch_on_reply, prefetch);
    list_push_back(&fs->store.ahead, &prefetch->link);
}

void prefetch_file_record(struct fs *fs, const struct toystore_op *file)
{
    struct file_key key;
    file_record_key(&key, file);
    prefetch_submit(fs, TOYSTORE_GET, file_key_slice(&key));
}

void prefetch_dir_location(struct fs *fs, const struct toystore_op *directory)
{
    struct file_key key;
    dirs_key(&key, directory);
    if (!fs->config.asks_always)
        prefetch_submit(fs, TOYSTORE_GET, file_key_slice(&key));
}

/* ---- requests that wait for a prefetch ---- */

static bool prefetch_covers(const struct prefetch *prefetch, const struct toystore_request *request)
{
    struct slice key = slice_from(request->key);
    if (prefetch->late || (request->type != TOYSTORE_STAT && request->type != TOYSTORE_GET))
        return false;
    if (!prefetch->is_listing)
        return slice_equal(blob_slice(prefetch->key), key);
    return request->type == TOYSTORE_STAT && key.size > 0 &&
           slice_equal(blob_slice(prefetch->key), key_parent_of(key));
}

static void prefetch_on_timeout(void *arg)
{
    struct prefetch *prefetch = arg;
    prefetch->timer = 0;
    prefetch->late = true;
    waitq_wake(&prefetch->waiters, 0);
}

/* Starts a timer, unless one is running, that releases the requests waiting for a prefetch after
 * half the time that the prefetch has taken so far, during which other requests were answered. The
 * prefetch may depend on a member that is distant or unresponsive. A second get of the same key
 * would ask the same replicas, so it waits longer than a request that a listing covers. */
static void prefetch_limit_wait(struct prefetch *prefetch)
{
    struct store_face *face = &prefetch->fs->face;
    uint64_t elapsed_ms = (fs_now_ns(prefetch->fs) - prefetch->begun_ns) / 1000000;
    unsigned least_ms = prefetch->is_listing ? 1 : SAME_KEY_WAIT_MS;
    if (prefetch->timer == 0)
        prefetch->timer = face->after(face->arg, least_ms + (unsigned)elapsed_ms / 2,
                                      prefetch_on_timeout, prefetch);
}

bool prefetch_wait(struct fs *fs, const struct toystore_request *request,
                   void (*resume)(void *arg, int error), void *arg)
{
    LIST_ITEMS (struct prefetch, prefetch, &fs->store.ahead, link) {
        if (!prefetch_covers(prefetch, request))
            continue;
        waitq_add(&prefetch->waiters, resume, arg);
        prefetch_limit_wait(prefetch);
        return true;
    }
    return false;
}
