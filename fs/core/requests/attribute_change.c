/* attribute_change: changes the attributes, size or extended attributes of an inode. For a regular
 * file the change goes into its log. For a directory, symlink or special file it is one put of the
 * entry, as it is for the attributes of a closed inline file whose data this mount does not have.
 */
#include "fs/core/entries/dir_key_prefix.h"
#include "fs/core/identity/inline_file_identity.h"
#include "fs/core/inodes/application_workarounds.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"

#include <stdlib.h>

enum { CHANGES_MAX_EACH = 2 };

struct change_op {
    struct fs *fs;
    struct inode *inode;     /* reference to the inode being changed */
    struct content *content; /* reference to the regular file's data and log */
    struct seen seen;
    struct content_access access;
    struct change changes[CHANGES_MAX_EACH];
    size_t count;
    bool by_handle;
    uint32_t thread;
    unsigned tries;
    void (*done)(void *arg, int error);
    void *arg;
};

static void change_end(void *arg, int error)
{
    struct change_op *op = arg;
    op->done(op->arg, error);
    if (op->content)
        content_unref(op->content);
    for (size_t i = 0; i < op->count; i++)
        change_free(&op->changes[i]);
    seen_free(&op->seen);
    page_hold_free(&op->access.pages);
    inode_release(op->inode);
    free(op);
}

/* Checks that a change of an extended attribute or ACL can be applied to `image`. Returns 0 or a
 * negative errno; other kinds of change always pass. */
static int change_check(const struct change_op *op, const struct image *image)
{
    const struct change *change = &op->changes[0];
    struct slice old = blob_slice(image->xattrs), name = blob_slice(change->name);
    struct blob *xattrs = NULL;
    if (change->type != CHANGE_XATTR)
        return 0;
    uint32_t mode = image->attributes.mode;
    if (change->value &&
        ((slice_equal(name, slice_str(ACL_ACCESS)) &&
          acl_set_access(blob_slice(change->value), &mode) < 0) ||
         (slice_equal(name, slice_str(ACL_DEFAULT)) && !acl_valid(blob_slice(change->value)))))
        return -EINVAL;
    int error = change->value
                    ? xattr_set(old, name, blob_slice(change->value), change->flags, &xattrs)
                    : xattr_remove(old, name, &xattrs);
    blob_unref(&xattrs);
    bool is_acl =
        slice_equal(name, slice_str(ACL_ACCESS)) || slice_equal(name, slice_str(ACL_DEFAULT));
    /* A file without an ACL has the one that its mode implies, so removing a missing ACL
     * succeeds. */
    return error == -ENODATA && is_acl && !change->value ? 0 : error;
}

/* ---- files ---- */

/* The changes whose publication the caller waits for. They are taken back if it fails. */
enum awaited { AWAITS_NOTHING, AWAITS_ATTRIBUTES, AWAITS_ALL };

static void log_changes(struct change_op *op, enum awaited awaited)
{
    struct content *content = op->content;
    uint64_t before = content->view.extents.bytes;
    content_note_changer(content, op->thread);
    for (size_t i = 0; i < op->count; i++) {
        struct change change = op->changes[i];
        change.awaited = awaited == AWAITS_ALL ||
                         (awaited == AWAITS_ATTRIBUTES && change_is_of_attributes(&change));
        blob_ref(change.name);
        blob_ref(change.value);
        content_setattr(content, change);
        if (change.type == CHANGE_TRUNCATE)
            page_diff_note_zeroed(op->inode, change.offset, UINT64_MAX);
    }
    quotas_count_resize(content, before);
}

/* Ends the change after its publication. Fails with -ESTALE if the file is neither open nor named:
 * it was removed or renamed after the kernel looked it up, and the kernel must repeat the
 * lookup. */
static void change_on_published(void *arg, int error)
{
    const struct change_op *op = arg;
    const struct content *content = op->content;
    bool open = op->inode->paged_opens > 0 || content->writers > 0;
    change_end(arg, error == 0 && content_is_unlinked(content) && !open ? -ESTALE : error);
}

/* Returns true if the file has more to publish than changes of its attributes. */
static bool has_unpublished_data(const struct content *content)
{
    if (!content_dirty(content))
        return false;
    for (size_t i = 0; i < content->log.count; i++)
        if (content->log.items[i].type != CHANGE_SET)
            return true;
    return !content->base.born || content->log.count == 0; /* its creation or promotion */
}

/* Changes are normally published before the reply. If a writer has unpublished changes, or the file
 * is being replaced through a handle, they follow later, and a failure is reported then. A change
 * that removes permissions never waits, unless the content is held for one atomic publication. */
static enum awaited awaited_of(const struct change_op *op)
{
    const struct content *content = op->content;
    const struct change *change = &op->changes[0];
    bool empties = change->type == CHANGE_TRUNCATE && change->offset == 0;
    bool replaces = content->replacing || (empties && content->base.image.attributes.size > 0);
    bool deferred = content->writers > 0 && has_unpublished_data(content) &&
                    (!content->publication || content->replacing);
    if (!deferred && !(op->by_handle && replaces))
        return AWAITS_ALL;
    if (!content->held && compat_is_nfs_server(op->fs, op->thread))
        return AWAITS_ALL;
    for (size_t i = 0; i < op->count && !content->held; i++)
        if (change_restricts(&op->changes[i], &content->view))
            return AWAITS_ATTRIBUTES;
    return AWAITS_NOTHING;
}

/* Returns true if a program has asked for the change, and it does not just follow from a write. */
static bool sets_attributes(const struct change *change)
{
    return change_is_of_attributes(change) &&
           (change->type != CHANGE_SET ||
            (change->set & ~(unsigned)(CLEAR_SET_ID | CLEAR_SET_GID)) != 0);
}

/* Returns true if the changes set nothing but the mode, owner, group and times. */
static bool is_plain_set(const struct change_op *op)
{
    return op->count == 1 && op->changes[0].type == CHANGE_SET;
}

/* tar and rsync set the attributes of a new file before they close it. If the file is still empty,
 * such a change by its creator may join the close, unless it removes a permission. Returns true if
 * the change was logged that way. An NFS server must not acknowledge it, and closes late. */
static bool defer_to_close(struct change_op *op)
{
    struct content *content = op->content;
    struct handle *creator = handle_of_creator(op->inode, op->thread);
    if (creator == NULL || !is_plain_set(op) || op->fs->config.exports || content->held ||
        content->publication || content_nameless(content) || content->view.attributes.size > 0 ||
        has_unpublished_data(content) || change_restricts(&op->changes[0], &content->view))
        return false;
    log_changes(op, AWAITS_NOTHING);
    creator->has_deferred = creator->unconfirmed = true;
    content_defer_initial_attributes(content);
    return true;
}

static void change_on_loaded(void *arg, int error);

static void change_on_turn(void *arg, int error)
{
    (void)error; /* of another publication, which is reported to the writers */
    change_on_loaded(arg, 0);
}

/* Checks the changes, appends them to the loaded file's log, and starts their publication. */
static void change_on_loaded(void *arg, int error)
{
    struct change_op *op = arg;
    struct content *content = op->content;
    if (error == 0)
        error = content_is_lost(content) ? -ESTALE : change_check(op, &content->view);
    if (error < 0 || defer_to_close(op)) {
        change_end(op, error);
        return;
    }
    const struct change *change = &op->changes[0];
    if (change->type == CHANGE_TRUNCATE && change->offset > 0 &&
        quotas_wait_for_pages(content, (struct file_range){change->offset, UINT64_MAX}, &op->access,
                              change_on_loaded, op))
        return;
    enum awaited awaited = awaited_of(op);
    if (awaited == AWAITS_ATTRIBUTES && content->publication) {
        content_wait_published(content, change_on_turn, op);
        return;
    }
    bool is_stranger =
        awaited == AWAITS_NOTHING && !op->by_handle && !content_changed_by(content, op->thread);
    log_changes(op, awaited);
    if (is_stranger) /* it will not close the file */
        content_note_unwatched(content);
    if (awaited == AWAITS_ALL) {
        content_publish(content, change_on_published, op);
        return;
    }
    content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    if (awaited == AWAITS_ATTRIBUTES) {
        content_publish_attributes(content, change_on_published, op);
        return;
    }
    /* ftruncate also sets the mtime, which belongs to the new contents. */
    if (change->type != CHANGE_TRUNCATE && sets_attributes(&op->changes[op->count - 1]))
        content_publish_attributes_later(content);
    change_end(op, 0);
}

static void change_content(struct change_op *op, const struct seen *seen)
{
    struct inode *inode = op->inode;
    struct content *content = op->content = inode_content(inode);
    if (seen == NULL || inode_has_local_state(inode))
        change_on_loaded(op, 0);
    else
        content_revalidate(content, seen, false, change_on_loaded, op);
}

/* ---- other kinds: read, modify, conditional put ---- */

static void change_on_read(void *arg, int error, const struct seen *seen);

static void change_on_put(void *arg, const struct toystore_result *result)
{
    struct change_op *op = arg;
    struct inode *inode = op->inode;
    if (result->status == TOYSTORE_CONFLICT && ++op->tries < CONFLICTS_MAX) {
        inode_revalidate(inode, change_on_read, op);
        return;
    }
    if (result->status == TOYSTORE_OK) {
        op->seen.op = result->op;
        blob_unref(&op->seen.equal);
        inode_cache_own_put(inode, &op->seen);
    }
    change_end(op, error_of(result));
}

/* Puts the changed entry. `exists` is false only for a root that has never been changed. */
static void put_changed(struct change_op *op, const struct image *image, bool exists)
{
    struct seen *to = &op->seen;
    struct match match;
    match_of(&match, &to->op, to->equal);
    to->attributes = image->attributes;
    /* chmod also changes an access ACL. */
    if (op->changes[0].type == CHANGE_XATTR || blob_slice(image->xattrs).size > 0) {
        blob_unref(&to->extra);
        to->extra = xattr_to_extra(blob_slice(image->xattrs));
    }
    struct toystore_request request =
        put_over(inode_key(op->inode), to->kind, exists ? &match : NULL);
    request.exclusive = to->kind == TOYSTORE_DIRECTORY && dir_renames_supported(op->fs);
    request.attributes = to->attributes;
    request.extra = bytes_of(blob_slice(to->extra));
    if (to->kind == TOYSTORE_DIRECTORY)
        request.attributes.flags = dir_prefix_strip_flags(to->attributes.flags);
    else
        request.value = bytes_of(blob_slice(to->value));
    fs_submit(op->fs, &request, change_on_put, op);
}

static void change_entry(struct change_op *op, const struct seen *seen)
{
    struct fs *fs = op->fs;
    seen_take(&op->seen, seen ? seen : &op->inode->seen);
    struct slice xattrs = xattr_of_extra(blob_slice(op->seen.extra));
    struct image image = {.attributes = op->seen.attributes,
                          .xattrs = xattrs.size ? blob_copy(xattrs) : NULL};
    int error = op->changes[0].type == CHANGE_TRUNCATE ? -EINVAL : change_check(op, &image);
    for (size_t i = 0; error == 0 && i < op->count; i++) {
        op->changes[i].time_ns = fs_wall_ns(fs);
        image_apply(&image, &op->changes[i]);
    }
    if (error == 0)
        put_changed(op, &image, seen != NULL);
    else
        change_end(op, error);
    image_free(&image);
}

/* ---- dispatch by kind ---- */

/* Changes only the local attributes of an inode that has neither a name nor content, such as a
 * removed directory or fifo that is still open. */
static void change_locally(struct change_op *op)
{
    struct seen *seen = &op->inode->seen;
    struct image image = {.attributes = seen->attributes};
    for (size_t i = 0; i < op->count; i++) {
        op->changes[i].time_ns = fs_wall_ns(op->fs);
        image_apply(&image, &op->changes[i]);
    }
    seen->attributes = image.attributes;
    image_free(&image);
    change_end(op, 0);
}

static void change_on_read(void *arg, int error, const struct seen *seen)
{
    struct change_op *op = arg;
    struct inode *inode = op->inode;
    bool root = inode == op->fs->root;
    if (root && error == -ENOENT) {
        change_entry(op, NULL);
        return;
    }
    bool gone = error == -ESTALE || error == -ENOENT;
    if (gone && inode->content && inode->content->loaded) {
        change_content(op, NULL); /* open: the publication will find its new name */
        return;
    }
    if (gone && inode->removed) {
        change_locally(op);
        return;
    }
    if (error < 0) {
        change_end(op, error);
        return;
    }
    inode_cache_reply(inode, seen);
    if (kind_is_file(seen->kind))
        change_content(op, seen);
    else
        change_entry(op, seen);
}

/* ---- inline files and symlinks, without reading their data ---- */

static void attributes_on_loaded(void *arg, int error)
{
    (void)error; /* the change is published, and the next request revalidates the file */
    change_end(arg, 0);
}

static void attributes_on_reread(void *arg, int error, const struct seen *seen)
{
    struct change_op *op = arg;
    if (error == 0 && kind_is_file(seen->kind))
        content_revalidate(op->content, seen, false, attributes_on_loaded, op);
    else
        attributes_on_loaded(op, error);
}

/* If the put was not applied, the change starts again with a read of the whole file. A process that
 * has opened the file meanwhile may hold the replaced version, and must see the change too. */
static void attributes_on_put(void *arg, const struct toystore_result *result)
{
    struct change_op *op = arg;
    struct inode *inode = op->inode;
    if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_TOO_LATE ||
        result->status == TOYSTORE_RETIRED) {
        inode_revalidate(inode, change_on_read, op);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        inode_expire(inode);
        change_end(op, error_of(result));
        return;
    }
    op->seen.op = result->op;
    inode_cache_own_put(inode, &op->seen);
    if (inode->content == NULL) {
        change_end(op, 0);
        return;
    }
    op->content = inode_content(inode);
    inode_revalidate(inode, attributes_on_reread, op);
}

/* Changes the attributes of the version `seen`, and leaves its data to the replicas. Like a
 * publication, the put may become sloppy, and ends a renamed file's state as an unchanged copy. */
static void put_attributes(struct change_op *op, const struct seen *seen)
{
    struct change change = op->changes[0];
    struct image image = {.attributes = seen->attributes};
    if (change.time_ns == 0)
        change.time_ns = fs_wall_ns(op->fs);
    image_apply(&image, &change);
    seen_take(&op->seen, seen);
    op->seen.attributes = image.attributes;
    image_free(&image);
    blob_unref(&op->seen.extra);
    op->seen.extra = changed_extra(seen->extra);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(inode_key(op->inode)),
                                       .condition = TOYSTORE_IF_MATCH,
                                       .match = &op->seen.op,
                                       .match_count = 1,
                                       .change = TOYSTORE_SET_ATTRIBUTES,
                                       .kind = seen->kind,
                                       .attributes = op->seen.attributes,
                                       .extra = bytes_of(blob_slice(op->seen.extra))};
    fs_submit(op->fs, &request, attributes_on_put, op);
}

static bool has_inline_value(const struct seen *seen)
{
    return seen->kind == TOYSTORE_FILE || seen->kind == TOYSTORE_SYMLINK;
}

/* A content has its own publications, which also replace equal siblings. Extended attributes may
 * include an ACL, which chmod changes. */
static bool may_put_attributes(const struct change_op *op, const struct seen *seen)
{
    return has_inline_value(seen) && xattr_of_extra(blob_slice(seen->extra)).size == 0 &&
           seen->equal == NULL && op->inode->content == NULL &&
           fs_allows(op->fs, PROTOCOL_ATTRIBUTE_PUTS);
}

/* The result lacks the data if it comes from the cached listing of the directory. */
static void change_on_stat(void *arg, int error, const struct seen *seen)
{
    struct change_op *op = arg;
    const struct content *content = op->inode->content;
    if (error < 0 || !seen->brief)
        change_on_read(op, error, seen);
    else if (content != NULL && content->loaded && content_matches(content, seen))
        change_content(op, NULL);
    else if (may_put_attributes(op, seen))
        put_attributes(op, seen);
    else
        inode_revalidate(op->inode, change_on_read, op);
}

/* ---- beginning ---- */

static void change_begin(void *arg, int error)
{
    struct change_op *op = arg;
    struct inode *inode = op->inode;
    (void)error;
    if (inode_has_local_state(inode))
        change_content(op, NULL);
    else if (inode_is_unlinked(inode) && inode->content == NULL)
        change_locally(op);
    else if (has_inline_value(&inode->seen) && is_plain_set(op))
        inode_revalidate_attr(inode, 0, change_on_stat, op);
    else
        inode_revalidate(inode, change_on_read, op);
}

static void change_begin_directory(void *arg, int error)
{
    struct change_op *op = arg;
    bool sets_mtime = false;
    for (size_t i = 0; i < op->count; i++)
        sets_mtime |= op->changes[i].type == CHANGE_SET && (op->changes[i].set & SET_MTIME);
    if (!sets_mtime) {
        change_begin(op, error);
        return;
    }
    op->inode->times_set_ns = fs_wall_ns(op->fs); /* earlier events must not change the times */
    dir_times_discard(op->fs, inode_prefix(op->inode), change_begin, op);
}

unsigned inode_set_id_to_clear(const struct inode *inode, struct fs_caller caller)
{
    const struct fs_config *config = &inode->fs->config;
    const struct content *content = inode->content;
    const struct toystore_attributes *file =
        content && content->loaded ? &content->view.attributes : &inode->seen.attributes;
    if (!caller.kills_set_id)
        return 0;
    if ((file->mode & (S_ISGID | S_IXGRP)) != S_ISGID || caller.uid == 0 || caller.gid == file->gid)
        return CLEAR_SET_ID;
    bool is_member = config->is_in_group && config->is_in_group(caller.pid, file->gid);
    return is_member ? CLEAR_SET_ID : CLEAR_SET_ID | CLEAR_SET_GID;
}

void inode_change(struct inode *inode, const struct change *changes, size_t count, bool by_handle,
                  uint32_t thread, void (*done)(void *arg, int error), void *arg)
{
    struct fs *fs = inode->fs;
    struct change_op *op = base_alloc(sizeof *op);
    *op = (struct change_op){.fs = fs,
                             .inode = inode,
                             .count = count,
                             .by_handle = by_handle,
                             .thread = thread,
                             .done = done,
                             .arg = arg};
    assert(count <= CHANGES_MAX_EACH);
    for (size_t i = 0; i < count; i++)
        op->changes[i] = changes[i];
    inode_hold(inode);
    if (inode->control || inode->seen.sibling) {
        change_end(op, inode->control ? -EPERM : -EROFS);
    } else if (inode->seen.kind == TOYSTORE_DIRECTORY && !inode_is_unlinked(inode)) {
        /* The new ctime must not be visible before the names that are older than it. */
        new_files_publish(fs, inode_prefix(inode), change_begin_directory, op);
    } else {
        change_begin(op, 0);
    }
}
