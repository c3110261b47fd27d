/* fs: creates, drains and frees a file system, and handles the events of its open files. */
#include "fs/core/requests/requests.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/classes/storage_classes.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/listing/file_prefetch.h"
#include "fs/core/listing/readdir.h"
#include "fs/core/locks/locks.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/directory_delegation.h"
#include "fs/core/store/pending_file_cleanups.h"

#include <stdlib.h>

/* Updates the inode after its content was found at another name, unless a file that is open here
 * has replaced it there since. */
static void content_moved(struct inode *inode, const struct content *content)
{
    const struct inode *other = inode_at(inode->fs, content->key);
    inode_set_file_id(inode, &content->file);
    if (inode->gone || (other && other->content) || slice_equal(inode_key(inode), content->key))
        return;
    inode_remove_name(inode, inode_key(inode));
    inode_add_name(inode, content->key);
}

/* Updates the inode after an event of its content. */
static void fs_told(struct inode *inode, struct content *content, enum content_event event)
{
    struct fs *fs = inode->fs;
    switch (event) {
    case CONTENT_MADE:
        inode->named_ns = fs_now_ns(fs); /* earlier reads may have missed the name */
        parent_changed(fs, content->key, content->made_ns);
        /* Its attributes were cached without a lease (inodes/attr_lease.c). */
        if (inode->lookups > 0 && !inode->kernel.size_has_expired)
            inode_invalidate_attr(inode);
        inode_published(inode);
        break;
    case CONTENT_PUBLISHED:
        inode_published(inode);
        break;
    case CONTENT_LOADED: /* a new file may go on as another one */
        inode_set_file_id(inode, &content->file);
        if (inode->pages != content_version(content))
            inode_refresh_kernel(inode, content->publication ? REFRESH_IN_BACKGROUND
                                                             : REFRESH_BEFORE_REPLY);
        break;
    case CONTENT_LOST:
        inode_refresh_kernel(inode, REFRESH_IN_BACKGROUND);
        break;
    case CONTENT_MOVED:
        content_moved(inode, content);
        break;
    case CONTENT_RETIRED:
        locks_check(inode);
        break;
    case CONTENT_GONE:
        while (!inode->gone)
            inode_remove_name(inode, inode_key(inode));
        break;
    case CONTENT_CLOSED:
        if (content->doomed_ns != 0 && content->put_ns > content->doomed_ns)
            reclaim_file(fs, &content->file); /* its own puts may have kept the record */
        page_diff_end(inode);
        inode->content = NULL;
        inode->kernel.appended = 0;
        inode_release(inode);
        break;
    }
}

/* Marks an open file as unlinked once its record is deleted, because no mount can link it any
 * more. */
static void record_deleted(struct fs *fs, const struct toystore_op *file)
{
    struct inode *inode = inode_of_file(fs, file);
    if (inode && inode->gone && inode->content && inode->content->removed)
        content_unlink(inode->content);
}

struct fs *fs_new(const struct fs_config *config)
{
    struct fs *fs = base_alloc(sizeof *fs);
    fs->config = *config;
    fs->face = config->face;
    if (fs->config.timeout_ms == 0)
        fs->config.timeout_ms = FS_TIMEOUT_MS;
    fs->told = fs_told;
    fs->parent_check = parent_check;
    fs->shows = content_shows;
    fs->deleted = record_deleted;
    fs->lost = lost_report;
    fs->read = read_content;
    list_init(&fs->store.ahead);
    list_init(&fs->decided);
    list_init(&fs->dirs);
    fs->chunks = chunks_new(fs->face.memory);
    reclaim_init(fs);
    fs->contents = base_alloc(sizeof *fs->contents);
    list_init(&fs->contents->all);
    inodes_new(fs);
    quotas_new(fs);
    classes_new(fs);
    fs->locks = base_alloc(sizeof *fs->locks);
    list_init(&fs->locks->files);
    return fs;
}

void fs_start(struct fs *fs)
{
    export_gc_start(fs);
}

void fs_unnamed(struct fs *fs, const struct toystore_op *file, struct slice name)
{
    links_settle(fs, file, name, NULL, NULL);
}

/* ---- draining: all handles count as released ---- */

enum { SILENCE_CHECK_MS = 50 }; /* no local event tells that the store has stopped answering */

struct drain {
    struct fs *fs;
    uint64_t timer;
    size_t pending; /* number of open files that are being published */
    void (*done)(void *arg);
    void *arg;
};

bool fs_idle(const struct fs *fs)
{
    return fs->store.under_way == 0 && fs->store.pauses == 0 && !name_sync_is_waiting(fs);
}

bool fs_has_file_open(struct fs *fs, const struct toystore_op *file)
{
    return content_shows(fs, file, UINT64_MAX);
}

bool fs_process_has_file_open(struct fs *fs, const struct toystore_op *file)
{
    if (fs->face.leftovers != NULL)
        LIST_ITEMS (struct fs, item, &fs->face.leftovers->file_systems, sibling)
            if (fs_has_file_open(item, file))
                return true;
    return fs_has_file_open(fs, file);
}

static void end_drain(struct drain *drain)
{
    drain->fs->chunks->finished = NULL;
    drain->done(drain->arg);
    free(drain);
}

static bool waits_in_vain(struct fs *fs)
{
    return fs->config.ends_session && store_is_silent(fs);
}

static void wait_tidy(void *arg);

/* Checks from the event loop, because the work that has just ended may start more. */
static void drain_on_idle(void *arg, int error)
{
    struct drain *drain = arg;
    struct store_face *face = &drain->fs->face;
    (void)error;
    face->cancel(face->arg, drain->timer);
    drain->timer = face->after(face->arg, 0, wait_tidy, drain);
}

static void drain_wait(struct drain *drain)
{
    struct fs *fs = drain->fs;
    drain->timer = fs->face.after(fs->face.arg, SILENCE_CHECK_MS, wait_tidy, drain);
    waitq_add(&fs->store.idle, drain_on_idle, drain);
}

static void wait_tidy(void *arg)
{
    struct drain *drain = arg;
    struct fs *fs = drain->fs;
    bool tidy = fs->chunks->finished == NULL && fs_idle(fs) && list_empty(&fs->locks->files);
    fs->face.cancel(fs->face.arg, drain->timer);
    waitq_discard(&fs->store.idle); /* this drain is its only waiter */
    if (tidy || waits_in_vain(fs))
        end_drain(drain);
    else
        drain_wait(drain);
}

/* Does the background work that is left once all data is published. */
static void drain_on_published(void *arg, const struct toystore_result *result)
{
    struct drain *drain = arg;
    struct fs *fs = drain->fs;
    (void)result; /* the mount reports a backlog that remains, when it ends */
    if (waits_in_vain(fs)) {
        end_drain(drain);
        return;
    }
    parents_flush(fs);
    dir_times_flush(fs);
    quotas_flush(fs);
    locks_end(fs);
    drain_wait(drain);
    reclaim_finish(fs, wait_tidy, drain);
}

static void drained_one(void *arg, int error)
{
    struct drain *drain = arg;
    (void)error; /* see fs_report_unpublished() */
    if (--drain->pending > 0)
        return;
    if (fs_delegates(drain->fs))
        delegation_get(drain->fs, KEY_DELEGATION_END, NULL, drain_on_published, drain);
    else
        drain_on_published(drain, NULL);
}

void fs_set_free_memory(struct fs *fs, uint64_t bytes)
{
    segments_keep(fs, bytes / 8);
}

void fs_drain(struct fs *fs, void (*done)(void *arg), void *arg)
{
    struct drain *drain = base_alloc(sizeof *drain);
    *drain = (struct drain){.fs = fs, .pending = 1, .done = done, .arg = arg};
    fs->inodes->is_ending = true;
    export_gc_stop(fs);
    struct list *link = fs->contents->all.next;
    while (link != &fs->contents->all) {
        struct content *content = content_ref(container_of(link, struct content, link));
        drain->pending++;
        content_publish(content, drained_one, drain);
        link = content->link.next;
        content_unref(content);
    }
    drained_one(drain, 0);
}

bool fs_has_open(const struct fs *fs)
{
    return fs->inodes->handles.count > 0;
}

bool fs_forgotten(const struct fs *fs)
{
    return fs->inodes->all.count == 0 && fs->inodes->handles.count == 0;
}

void fs_free(struct fs *fs)
{
    fs_log_late_summary(fs, true);
    list_remove(&fs->sibling);
    export_gc_stop(fs);
    free(fs->handles_left);
    quotas_free(fs);
    classes_free(fs);
    locks_free(fs);
    LIST_EACH(link, &fs->dirs)
    handle_free_dir(handle_get(fs, container_of(link, struct dir, link)->handle));
    file_prefetch_free(fs);
    inodes_free(fs);
    reclaim_free(fs);
    firm_forget(fs);
    free(fs->contents);
    link_buckets_cache_clear(fs);
    map_free(&fs->chunks->settling);
    free(fs->chunks);
    free(fs);
}
