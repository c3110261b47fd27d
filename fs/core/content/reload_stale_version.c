/* reload_stale_version: continues with the newest version of a file when a chunk or page of the
 * loaded one is gone. protocol/open-files.md#what-a-mount-may-assume says for how long a replaced
 * version keeps them. */
#include "fs/core/chunks/deleted_open_file_record.h"
#include "fs/core/content/open_file_content.h"
#include "fs/core/entries/dentry_read.h"

#include <stdlib.h>

enum {
    RENEWALS_MAX = 10,
    LAST_VERSION_PAUSE_MS = 500, /* the deleter stores it just after the deletion */
    LAST_VERSION_PAUSES = 6
};

struct renewal {
    struct content *content;   /* reference to the open file */
    struct toystore_op record; /* version of the file record of which a chunk or page is gone */
    struct content_access *access;
    waitq_fn *done;
    void *arg;
    unsigned pauses;
};

static const char *why_freed(struct content *content)
{
    const struct announcement *announcement = &content->announcement;
    struct toystore_op session = fs_session(content->fs);
    if (!fs_allows(content->fs, PROTOCOL_OPEN_FILES))
        return "open files keep their data only with protocol version 9; see toystore upgrade";
    if (!session_equal(&announcement->session, &session))
        return "the cluster had declared this process dead; open the file again";
    return "the cluster did not learn in time that this version is open; open the file again";
}

/* A program that has the file mapped dies of SIGBUS, so only the log can tell the cause. */
static void log_freed(struct content *content)
{
    if (content->has_logged_freed || content->announcement.announcer == NULL)
        return;
    content->has_logged_freed = true;
    fs_log(content->fs, 1, "%.*s: cannot read the open file, which was deleted and freed: %s",
           (int)content->key.size, (const char *)content->key.data, why_freed(content));
}

static void renewal_end(struct renewal *renewal, int error)
{
    if (error == -ESTALE)
        log_freed(renewal->content);
    renewal->done(renewal->arg, error);
    content_unref(renewal->content);
    free(renewal);
}

static void renewal_on_loaded(void *arg, int error)
{
    renewal_end(arg, error == -ESTALE ? 0 : error); /* replaced once more, during the load */
}

static void read_record(void *arg, int error);

/* If the file is being published, defers the reload until that ends, and returns true. A
 * publication loads the newest version too, and its base must not change meanwhile. */
static bool waits_for_publication(struct renewal *renewal)
{
    if (renewal->content->publication == NULL)
        return false;
    content_wait_published(renewal->content, read_record, renewal);
    return true;
}

static void renewal_on_pause_ended(void *arg)
{
    read_record(arg, 0);
}

static void renewal_on_last_version(void *arg, const struct toystore_version *record)
{
    struct renewal *renewal = arg;
    struct content *content = renewal->content;
    if (waits_for_publication(renewal))
        return;
    if (!op_equal(&content->base.record_op, &renewal->record))
        renewal_end(renewal, 0); /* another call has renewed it */
    else if (record != NULL && !op_equal(&record->op, &renewal->record))
        content_load_record(content, record, renewal_on_loaded, renewal);
    else if (record == NULL && !content->has_logged_freed &&
             renewal->pauses++ < LAST_VERSION_PAUSES)
        fs_pause(content->fs, LAST_VERSION_PAUSE_MS, renewal_on_pause_ended, renewal);
    else
        renewal_end(renewal, -ESTALE);
}

/* Reloads a file whose record is gone from its directory entry: a put may have made it inline. */
static void renewal_on_entry_read(void *arg, int error, const struct seen *seen)
{
    struct renewal *renewal = arg;
    if (waits_for_publication(renewal))
        return;
    if (error == 0 && op_equal(&seen->file, &renewal->content->base.file))
        content_load(renewal->content, seen, renewal_on_loaded, renewal);
    else if (error < 0 && error != -ENOENT)
        renewal_end(renewal, error);
    else if (content_may_find_last_version(renewal->content))
        last_version_fetch(renewal->content->fs, &renewal->content->file, renewal_on_last_version,
                           renewal);
    else
        renewal_end(renewal, -ESTALE);
}

static void renewal_on_record_read(void *arg, const struct toystore_result *result)
{
    struct renewal *renewal = arg;
    struct content *content = renewal->content;
    if (result->status == TOYSTORE_NOT_FOUND)
        dentry_read(content->fs, content->key, renewal_on_entry_read, renewal);
    else if (result->status != TOYSTORE_OK || result->version_count == 0)
        renewal_end(renewal, result->status == TOYSTORE_OK ? -EIO : error_of(result));
    else if (!op_equal(&content->base.record_op, &renewal->record))
        renewal_end(renewal, 0); /* another call has renewed it */
    else if (op_equal(&content->base.record_op, &result->versions[0].op))
        renewal_end(renewal, -EIO); /* the newest version refers to something that is missing */
    else if (!waits_for_publication(renewal))
        content_load_record(content, &result->versions[0], renewal_on_loaded, renewal);
}

static void read_record(void *arg, int error)
{
    struct renewal *renewal = arg;
    struct file_key key;
    (void)error; /* of a publication, which is reported to the writers */
    if (waits_for_publication(renewal))
        return;
    file_record_key(&key, &renewal->content->file);
    fs_get(renewal->content->fs, file_key_slice(&key), 0, renewal_on_record_read, renewal);
}

static void renew_if_stale(void *arg, int error)
{
    struct renewal *renewal = arg;
    if (error == -ESTALE && ++renewal->access->renewals <= RENEWALS_MAX)
        read_record(renewal, 0);
    else
        renewal_end(renewal, error);
}

static struct renewal *renewal_new(struct content *content, struct content_access *access,
                                   struct toystore_op record, waitq_fn *done, void *arg)
{
    struct renewal renewal = {content_ref(content), record, access, done, arg, 0};
    return base_copy(&renewal, sizeof renewal);
}

void content_renew(struct content *content, struct content_access *access,
                   struct toystore_op record, waitq_fn *done, void *arg)
{
    renew_if_stale(renewal_new(content, access, record, done, arg), -ESTALE);
}

void content_fetch_pages(struct content *content, struct content_access *access, waitq_fn *done,
                         void *arg)
{
    page_hold_fetch(&access->pages, renew_if_stale,
                    renewal_new(content, access, content->base.record_op, done, arg));
}
