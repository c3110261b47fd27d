/* ahead: see ahead.h.
 *
 * Enters from inodes/way.c and store/submit.c; leaves to store/submit.c. */
#include "store/ahead.h"

#include <stdlib.h>

enum { NAMES_AHEAD = 128 };

struct ahead {
    struct list link; /* in fs->store.ahead */
    struct fs *fs;
    struct blob *key;
    bool names; /* of the directory whose entries stand below the key */
    bool late;
    uint64_t begun_ns, timer;
    struct list waiters;
};

static void ahead_release(struct ahead *ahead)
{
    struct list *link;
    struct list waiters;
    list_init(&waiters);
    while ((link = list_pop_front(&ahead->waiters)) != NULL)
        list_push_back(&waiters, link);
    while ((link = list_pop_front(&waiters)) != NULL) {
        struct waiter *waiter = container_of(link, struct waiter, link);
        waiter->done(waiter->arg, 0);
        free(waiter);
    }
}

static void ahead_answered(void *arg, const struct toystore_result *result)
{
    struct ahead *ahead = arg;
    (void)result; /* who wants it asks for it */
    if (ahead->timer)
        ahead->fs->face.cancel(ahead->fs->face.arg, ahead->timer);
    list_remove(&ahead->link);
    ahead_release(ahead);
    blob_unref(&ahead->key);
    free(ahead);
}

static void ahead_ask(struct fs *fs, enum toystore_request_type type, struct slice key)
{
    bool names = type == TOYSTORE_LIST;
    LIST_EACH(link, &fs->store.ahead)
    {
        const struct ahead *other = container_of(link, struct ahead, link);
        if (other->names == names && slice_equal(blob_slice(other->key), key))
            return;
    }
    struct ahead *ahead = base_alloc(sizeof *ahead);
    *ahead = (struct ahead){.fs = fs, .key = blob_copy(key), .names = names};
    ahead->begun_ns = fs_now_ns(fs);
    list_init(&ahead->waiters);
    struct toystore_request request = {.type = type,
                                       .key = bytes_of(key),
                                       .limit = names ? NAMES_AHEAD : 0,
                                       .deadline_ms = REMEMBERED_MS};
    fs_submit(fs, &request, ahead_answered, ahead);
    list_push_back(&fs->store.ahead, &ahead->link);
}

void ahead_name(struct fs *fs, struct slice key)
{
    ahead_ask(fs, TOYSTORE_STAT, key);
}

void ahead_record(struct fs *fs, const struct toystore_op *file)
{
    struct file_key key;
    file_record_key(&key, file);
    ahead_ask(fs, TOYSTORE_GET, file_key_slice(&key));
}

void ahead_home(struct fs *fs, const struct toystore_op *directory)
{
    struct file_key key;
    dirs_key(&key, directory);
    if (!fs->config.asks_always)
        ahead_ask(fs, TOYSTORE_GET, file_key_slice(&key));
}

void ahead_names(struct fs *fs, struct slice directory)
{
    ahead_ask(fs, TOYSTORE_LIST, directory);
}

/* ---- who asks for the same ---- */

static bool ahead_brings(const struct ahead *ahead, const struct toystore_request *request)
{
    struct slice key = slice_from(request->key);
    if (ahead->late || (request->type != TOYSTORE_STAT && request->type != TOYSTORE_GET))
        return false;
    if (!ahead->names)
        return slice_equal(blob_slice(ahead->key), key);
    return request->type == TOYSTORE_STAT && key.size > 0 &&
           slice_equal(blob_slice(ahead->key), key_parent_of(key));
}

static void ahead_late(void *arg)
{
    struct ahead *ahead = arg;
    ahead->timer = 0;
    ahead->late = true;
    ahead_release(ahead);
}

/* It may need a member that is far away, or does not answer: so it has half as long again as it has
 * taken so far, in which others have answered. */
static void ahead_hurry(struct ahead *ahead)
{
    struct store_face *face = &ahead->fs->face;
    uint64_t taken_ms = (fs_now_ns(ahead->fs) - ahead->begun_ns) / 1000000;
    if (ahead->timer == 0)
        ahead->timer = face->after(face->arg, 1 + (unsigned)taken_ms / 2, ahead_late, ahead);
}

bool ahead_wait(struct fs *fs, const struct toystore_request *request,
                void (*go_on)(void *arg, int error), void *arg)
{
    LIST_EACH(link, &fs->store.ahead)
    {
        struct ahead *ahead = container_of(link, struct ahead, link);
        if (!ahead_brings(ahead, request))
            continue;
        struct waiter *waiter = base_alloc(sizeof *waiter);
        *waiter = (struct waiter){.done = go_on, .arg = arg};
        list_push_back(&ahead->waiters, &waiter->link);
        ahead_hurry(ahead);
        return true;
    }
    return false;
}
