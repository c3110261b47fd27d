/* open: open and create.
 *
 * All handles of a file share one content, and see each other's changes at once. An open loads the
 * newest version. If local changes to an older one are pending, it first publishes them, which
 * replays them on the newest.
 *
 * Handles use the kernel's page cache. Only a write-only handle of a file that has no other cached
 * handle uses direct I/O, which saves filling pages. If the file is opened again, each direct write
 * invalidates the cached pages (requests/write.c). */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/content/file_id.h"
#include "fs/core/inodes/application_workarounds.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/listing/file_prefetch.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/promote_inline_file.h"
#include "fs/core/requests/requests.h"
#include "fs/core/store/acl.h"

#include <stdlib.h>

struct opening {
    struct fs *fs;
    struct inode *inode; /* reference to the inode being opened */
    int flags;
    struct fs_caller caller;
    uint64_t asked_ns;
    struct content *content; /* reference to the file's data and log */
    bool made, closed;       /* closed: created by mknod, without a handle */
    bool is_retry;           /* the kernel has repeated the open after ESTALE */
    /* true if the kernel has looked this inode up again after ESTALE; see open_retry_of() */
    bool last_try;
    bool unread;        /* the old data is corrupt, and will be truncated */
    struct seen newest; /* the newest stored version, if the file has local changes */
    fs_done_fn *done;
    void *arg;
};

static void opening_free(struct opening *opening)
{
    if (opening->content)
        content_unref(opening->content);
    seen_free(&opening->newest);
    inode_release(opening->inode);
    free(opening);
}

static void open_fail(struct opening *opening, int error)
{
    if (error == -ESTALE)
        open_retry_begin(opening->fs, opening->caller.pid, opening->inode->id);
    answer_error(error, opening->done, opening->arg);
    opening_free(opening);
}

static struct opening *opening_new(struct inode *inode, int flags, struct fs_caller caller,
                                   fs_done_fn *done, void *arg)
{
    struct opening *opening = base_alloc(sizeof *opening);
    *opening = (struct opening){.fs = inode->fs, .inode = inode, .flags = flags, .caller = caller};
    opening->asked_ns = fs_clock_ns(inode->fs);
    opening->done = done;
    opening->arg = arg;
    return opening;
}

/* Chooses between the page cache and direct I/O for a new handle, and returns its FS_OPEN_
 * flags. */
static unsigned how_to_read(struct handle *handle)
{
    struct inode *inode = handle->inode;
    bool silent =
        !handle_writable(handle) && !handle_close_publishes(handle) && !inode->fs->config.locks;
    unsigned open = silent ? FS_OPEN_NO_FLUSH : 0; /* a close releases locks */
    uint64_t version = content_version(handle->content);
    /* An append stays out of the pages, because it may still move (content/publish_appends.c). */
    handle->direct = (handle->flags & O_ACCMODE) == O_WRONLY &&
                     (inode->paged_opens == 0 || (handle->flags & O_APPEND));
    if (handle->direct)
        return open | FS_OPEN_DIRECT;
    handle_count_paged(handle, 1);
    if (inode->pages == version && !inode->kernel.is_emptying) {
        content_note_read(handle->content); /* reads from the cache do not reach us */
        return open | FS_OPEN_KEEP_CACHE;
    }
    inode->pages = version;
    if (inode->paged_opens == 1) /* otherwise a refresh has dropped the outdated pages */
        inode->kernel.is_emptying = true;
    return open;
}

static void answer_open(struct opening *opening)
{
    struct inode *inode = opening->inode;
    struct handle *handle = handle_new(inode, opening->flags);
    if (handle == NULL) {
        open_fail(opening, -ENFILE);
        return;
    }
    struct content *content = handle->content = content_ref(opening->content);
    handle->failures_told = content->failures;
    handle->pid = opening->caller.pid;
    handle->made = opening->made;
    handle->truncates = (opening->flags & O_TRUNC) != 0;
    handle->truncated = content->logged;
    handle->unconfirmed = (handle->made || handle->truncates) && content_dirty(content);
    content_count_handles(content, handle_writable(handle), 0);
    struct fs_answer answer = {.handle = handle->id, .open = how_to_read(handle)};
    if (opening->made) {
        inode->creator = handle->id;
        inode_count_lookup(inode);
        inode_reply_attr(inode, &answer.attr);
        answer.unsure = !inode_grant_attr(inode);
    } else {
        inode_check_attr(inode);
        inode_stat(inode, &answer.attr); /* not for the kernel */
    }
    answer.node = inode->id;
    opening->done(opening->arg, &answer);
    opening_free(opening);
}

static bool is_to_change(const struct opening *opening)
{
    return (opening->flags & O_ACCMODE) != O_RDONLY || (opening->flags & O_TRUNC);
}

static void owned(void *arg, int error);

/* Continues the open of a corrupt file whose creating session has just ended, provided that the
 * name still has the same version. */
static void same_still(void *arg, int error, const struct seen *seen)
{
    const struct opening *opening = arg;
    bool same = error == 0 && op_equal(&seen->op, &opening->content->base.name_op);
    owned(arg, same ? 0 : -ESTALE);
}

static void open_on_truncated(void *arg, int error)
{
    if (error < 0)
        open_fail(arg, error);
    else
        answer_open(arg);
}

/* Applies O_TRUNC, and completes the open. */
static void open_on_refreshed(void *arg, int error)
{
    struct opening *opening = arg;
    struct content *content = opening->content;
    (void)error;
    if (opening->flags & O_TRUNC) {
        uint64_t before = content->view.extents.bytes;
        bool is_awaited = compat_is_nfs_server(opening->fs, opening->caller.pid);
        content_note_changer(content, opening->caller.pid);
        content_truncate(content, 0, is_awaited);
        page_diff_note_zeroed(opening->inode, 0, UINT64_MAX);
        inode_note_resized(opening->inode, 0);
        quotas_count_resize(content, before);
        content_lose_privileges(content, inode_set_id_to_clear(opening->inode, opening->caller));
        if (is_awaited) {
            content_publish(content, open_on_truncated, opening);
            return;
        }
        /* Other mounts see the old version until the publication. */
        content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    }
    answer_open(opening);
}

/* Returns true if the kernel would repeat the open after ESTALE, and that would be recognized. An
 * NFS client's repetition comes from any thread of its server, and threads outside the mount's PID
 * namespace all have the id 0. */
static bool is_repeatable(const struct opening *opening)
{
    return !opening->fs->config.exports && opening->caller.pid != 0;
}

/* Returns true if the file's current mode allows the open, whichever unknown groups the caller
 * has. */
static bool is_surely_permitted(const struct opening *opening)
{
    const struct fs_config *config = &opening->fs->config;
    struct fs_caller caller = opening->caller;
    struct stat attr;
    inode_stat(opening->inode, &attr);
    mode_t wanted = (opening->flags & O_ACCMODE) != O_WRONLY ? S_IROTH : 0;
    wanted |= is_to_change(opening) ? S_IWOTH : 0;
    if (caller.uid == 0 || caller.uid == attr.st_uid)
        return caller.uid == 0 || (attr.st_mode >> 6 & wanted) == wanted;
    if (!config->hides_acls && acl_access_in(blob_slice(opening->content->view.xattrs)).size > 0)
        return false;
    return (attr.st_mode >> 3 & wanted) == wanted &&
           ((attr.st_mode & wanted) == wanted || caller.gid == attr.st_gid ||
            (config->is_in_group && config->is_in_group(caller.pid, attr.st_gid)));
}

/* Returns true if the kernel may have checked earlier permissions, and must check again. */
static bool has_doubtful_check(const struct opening *opening)
{
    struct inode *inode = opening->inode;
    return (!opening->is_retry || opening->caller.pid == 0) &&
           (inode_was_misjudged(inode, opening->asked_ns) || inode_is_misjudged(inode)) &&
           (is_repeatable(opening) || !is_surely_permitted(opening));
}

static void open_refuse_check(void *arg)
{
    struct opening *opening = arg;
    inode_invalidate_attr(opening->inode); /* an open by handle or in /proc has no lookup */
    open_fail(opening, -ESTALE);
}

/* Continues the open once the file is loaded and, if necessary, promoted. The kernel has got the
 * attributes before the open, possibly those of an older version, and the reply has none. If they
 * cannot be corrected otherwise, ESTALE makes it look the file up and check permissions again. */
static void owned(void *arg, int error)
{
    struct opening *opening = arg;
    struct content *content = opening->content;
    if (error == -EIO && opening->unread) {
        opening->unread = false;
        inode_revalidate_attr(opening->inode, 0, same_still, opening);
        return;
    }
    if (error == 0 && content_is_lost(content) && is_to_change(opening))
        error = -ESTALE;
    bool empties = (opening->flags & O_TRUNC) && content->view.attributes.size > 0;
    if (error == -ESTALE && opening->last_try && content_is_lost(content) && !empties)
        error = 0; /* it was there a moment ago */
    bool truncates = (opening->flags & O_TRUNC) != 0;
    if (error < 0)
        open_fail(opening, error);
    else if (!opening->is_retry && !truncates && inode_is_oversized(opening->inode))
        open_refuse_check(opening);
    else if (has_doubtful_check(opening)) /* an unrecognized repetition must come after the doubt */
        fs_pause(opening->fs, is_repeatable(opening) ? 0 : CHECK_TO_OPEN_MS, open_refuse_check,
                 opening);
    else if (truncates)
        inode_wait_refreshed(opening->inode, open_on_refreshed, opening);
    else
        inode_refresh_for_open(opening->inode, open_on_refreshed, opening);
}

static void open_loaded(void *arg, int error)
{
    struct opening *opening = arg;
    if (error == 0 && is_to_change(opening) && !(opening->flags & FS_OPEN_WHOLE))
        promote_before_change(opening->inode, owned, opening);
    else
        owned(opening, error);
}

/* After a failed publication, the open shows the newest version with the changes that were kept. */
static void changed_on_published(void *arg, int error)
{
    struct opening *opening = arg;
    (void)error; /* reported to the writers */
    content_revalidate(opening->content, &opening->newest, false, open_loaded, opening);
}

static void changed_on_read(void *arg, int error, const struct seen *seen)
{
    struct opening *opening = arg;
    struct content *content = opening->content;
    if (error < 0 || !kind_is_file(seen->kind) || !op_equal(&seen->file, &content->base.file) ||
        content_matches(content, seen)) {
        open_loaded(opening, 0);
        return;
    }
    seen_take(&opening->newest, seen);
    content_publish(content, changed_on_published, opening);
}

/* Continues the open of a file with local state. It must also show what other mounts have
 * published, unless there is no stored version, or the local changes replace all of it. */
static void open_changed(struct opening *opening, const struct seen *seen)
{
    const struct content *content = opening->content;
    if (!content->base.born || content->replacing || content_nameless(content) ||
        content_doomed_ms(content) > 0 || (opening->flags & O_TRUNC))
        open_loaded(opening, 0);
    else if (seen != NULL)
        changed_on_read(opening, 0, seen);
    else
        dentry_read(opening->fs, content->key, changed_on_read, opening);
}

static void open_seen(struct opening *opening, const struct seen *seen)
{
    if (seen->sibling && (opening->flags & O_ACCMODE) != O_RDONLY) {
        open_fail(opening, -EROFS);
        return;
    }
    struct content *content = opening->content = inode_content(opening->inode);
    if (inode_has_local_state(opening->inode))
        open_changed(opening, seen);
    else
        content_revalidate(content, seen, false, open_loaded, opening);
}

static void begun_anew(void *arg, const struct toystore_result *result)
{
    struct opening *opening = arg;
    if (result->status == TOYSTORE_OK)
        links_delete_lost_record(opening->fs, &opening->inode->seen.file);
    /* The name now has another file, so the kernel must repeat its lookup. */
    open_fail(opening, result->status == TOYSTORE_OK ? -ESTALE : -EIO);
}

/* Replaces a large file whose record is corrupt with a new, empty file, for an open with
 * O_TRUNC. */
static void begin_anew(struct opening *opening, const struct seen *seen)
{
    struct match match;
    match_of(&match, &seen->op, seen->equal);
    struct toystore_request request = put_over(inode_key(opening->inode), TOYSTORE_FILE, &match);
    request.attributes = seen->attributes;
    request.attributes.size = 0;
    request.attributes.file = file_id_successor(opening->fs, &seen->file);
    fs_submit(opening->fs, &request, begun_anew, opening);
}

/* Continues an open with O_TRUNC of a file whose only copy is corrupt. The old data is not needed,
 * so an inline file is opened as empty, and a file with a lost record is replaced. */
static void emptied(void *arg, int error, const struct seen *seen)
{
    struct opening *opening = arg;
    if (error == 0 && seen_lost(seen)) {
        begin_anew(opening, seen);
        return;
    }
    if (error < 0 || seen->kind != TOYSTORE_FILE) {
        open_fail(opening, -EIO);
        return;
    }
    struct seen empty = *seen;
    empty.attributes.size = 0;
    opening->unread = true;
    open_seen(opening, &empty);
}

static void open_looked(void *arg, int error, const struct seen *seen)
{
    struct opening *opening = arg;
    struct inode *inode = opening->inode;
    if (error == -EIO && (opening->flags & O_TRUNC)) {
        inode_revalidate_attr(inode, 0, emptied, opening);
        return;
    }
    /* If another mount has removed it, only a retry without a lookup proves that no path was used.
     */
    bool has_no_path = opening->is_retry && !opening->last_try && !is_to_change(opening);
    bool reopens =
        inode->content && inode->content->loaded && (inode->content->removed || has_no_path);
    if (reopens && (error == -ENOENT || error == -ESTALE)) {
        opening->content = content_ref(inode->content); /* by /proc/PID/fd */
        open_loaded(opening, 0);
        return;
    }
    if (error == -ENOENT || (error == 0 && !kind_is_file(seen->kind)))
        error = -ESTALE; /* the kernel looks it up again, and may create it */
    if (error < 0) {
        open_fail(opening, error);
        return;
    }
    inode_cache_reply(inode, seen);
    open_seen(opening, seen);
}

static void open_control(struct opening *opening)
{
    struct handle *handle = handle_new(opening->inode, opening->flags);
    int error = handle ? control_open(opening->inode, handle) : -ENFILE;
    if (error == 0 && handle_writable(handle))
        error = -EACCES;
    if (error < 0) {
        if (handle)
            handle_free(opening->fs, handle);
        open_fail(opening, error);
        return;
    }
    struct fs_answer answer = {.handle = handle->id, .open = FS_OPEN_DIRECT | FS_OPEN_NO_FLUSH};
    opening->done(opening->arg, &answer);
    opening_free(opening);
}

void fs_open(struct fs *fs, uint64_t id, int flags, struct fs_caller caller, fs_done_fn *done,
             void *arg)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL) {
        answer_error(-ESTALE, done, arg);
        return;
    }
    inode_hold(inode);
    struct opening *opening = opening_new(inode, flags, caller, done, arg);
    struct open_retry *retry = open_retry_of(fs, caller.pid);
    opening->is_retry = retry != NULL;
    opening->last_try = retry && retry->node == id;
    if (retry)
        open_retry_end(retry);
    if (!inode->control && !is_to_change(opening))
        file_prefetch_note_open(inode);
    if (inode->control) {
        open_control(opening);
    } else if (inode_has_local_state(inode)) {
        opening->content = content_ref(inode->content);
        open_changed(opening, NULL);
    } else if ((inode_is_current(inode) || opening->last_try) && inode->seen.value) {
        struct seen seen = inode->seen; /* loading may replace it */
        seen_hold(&seen);
        open_seen(opening, &seen);
        seen_free(&seen);
    } else {
        inode_revalidate(inode, open_looked, opening);
    }
}

/* ---- create ---- */

static void created(void *arg, int error)
{
    struct opening *opening = arg;
    struct content *content = opening->content;
    if (error == -EEXIST && opening->closed &&
        compat_is_kernel_nfs_server(opening->fs, opening->caller.pid))
        error = -EAGAIN;
    if (error < 0) {
        inode_remove_name(opening->inode, content->key);
        content_unlink(content);
        open_fail(opening, error);
    } else if (opening->closed) {
        answer_entry(opening->inode, opening->done, opening->arg);
        opening_free(opening);
    } else {
        answer_open(opening);
    }
}

/* Creates the inode and content of a new, unpublished file, and returns the state of its open. If
 * `key` is empty, the file has no name. */
static struct opening *open_new(struct inode *parent, struct slice key, mode_t mode, int flags,
                                struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct fs *fs = parent->fs;
    struct inode *inode = inode_new(fs);
    struct blob *xattrs;
    struct toystore_attributes attributes =
        fresh_attributes(parent, S_IFREG | (mode & 07777), caller, &xattrs);
    struct opening *opening = opening_new(inode, flags, caller, done, arg);
    inode->seen.kind = TOYSTORE_FILE;
    inode->seen.attributes = attributes;
    if (key.size > 0)
        inode_add_name(inode, key);
    inode_hold(inode); /* until it is closed */
    inode->content = content_new_unpublished(fs, inode, &inode->pin, key, &attributes, xattrs);
    content_note_changer(inode->content, caller.pid);
    inode_set_file_id(inode, &attributes.file);
    opening->content = inode->content;
    opening->made = true;
    return opening;
}

/* Publishes a new file before the reply. Fails with -EEXIST if its name is taken. */
static void make_exclusive(struct opening *opening)
{
    content_publish_with(opening->content, (struct publish_options){.exclusive = true}, created,
                         opening);
}

static struct opening *make_in(struct inode *parent, const char *name, mode_t mode, int flags,
                               struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct slice key = {0};
    int error = missing_name_key(parent, name, &key);
    if (error == 0)
        error = quotas_check(parent->fs, inode_prefix(parent));
    if (error < 0) {
        slice_free(key);
        answer_error(error, done, arg);
        return NULL;
    }
    quotas_count(parent->fs, inode_prefix(parent), 1, 0);
    struct opening *opening = open_new(parent, key, mode, flags, caller, done, arg);
    slice_free(key);
    return opening;
}

void make_closed_file(struct inode *parent, const char *name, mode_t mode, struct fs_caller caller,
                      fs_done_fn *done, void *arg)
{
    struct opening *opening = make_in(parent, name, mode, 0, caller, done, arg);
    if (opening == NULL)
        return;
    opening->closed = true;
    make_exclusive(opening);
}

void fs_create(struct fs *fs, uint64_t parent_id, const char *name, mode_t mode, int flags,
               struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    struct opening *opening = make_in(parent, name, mode, flags, caller, done, arg);
    if (opening == NULL)
        return;
    if (flags & O_EXCL) {
        make_exclusive(opening);
        return;
    }
    /* Whatever another mount makes there at this moment is truncated, too. */
    if (flags & O_TRUNC)
        content_truncate(opening->content, 0, false);
    dir_times_update(fs, inode_prefix(parent), fs_wall_ns(fs), &parent->seen.attributes);
    content_publish_later(opening->content, CREATE_DELAY_MS);
    answer_open(opening);
}

void fs_tmpfile(struct fs *fs, uint64_t parent_id, mode_t mode, int flags, struct fs_caller caller,
                fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    if (parent == NULL || parent->control) {
        answer_error(parent ? -EPERM : -ESTALE, done, arg);
        return;
    }
    struct opening *opening =
        open_new(parent, slice_of(NULL, 0), mode, flags & ~O_TRUNC, caller, done, arg);
    outbox_set_directory(opening->content->outbox, inode_prefix(parent));
    answer_open(opening);
}
