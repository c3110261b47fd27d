/* change: attributes, sizes and extended attributes of whatever an inode is. A regular file's go
 * into its log of changes; those of directories, links and the like are one put of their own
 * record.
 *
 * Enters from requests/attributes.c and requests/xattr.c; leaves to entries/look.c,
 * content/content.c and content/publish.c. */
#include "entries/place.h"
#include "inodes/inode.h"
#include "quotas/quotas.h"
#include "store/acl.h"
#include "store/xattr_row.h"

#include <stdlib.h>

enum { CHANGES_MAX_EACH = 2 };

struct changing {
    struct fs *fs;
    struct inode *inode;     /* held */
    struct content *content; /* a reference */
    struct seen seen;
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
    struct changing *changing = arg;
    changing->done(changing->arg, error);
    if (changing->content)
        content_unref(changing->content);
    for (size_t i = 0; i < changing->count; i++)
        change_free(&changing->changes[i]);
    seen_free(&changing->seen);
    inode_release(changing->inode);
    free(changing);
}

/* Can it be done to what is there now? */
static int change_check(const struct changing *changing, const struct image *image)
{
    const struct change *change = &changing->changes[0];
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
    /* Who has no list has what the mode says, and may take away what is not there. */
    return error == -ENODATA && is_acl && !change->value ? 0 : error;
}

/* ---- files ---- */

/* `awaited`: its caller is told when it is published, or that it was not made. */
static void apply(struct changing *changing, bool awaited)
{
    struct content *content = changing->content;
    uint64_t before = content->view.extents.bytes;
    content_note_changer(content, changing->thread);
    content->awaited = awaited;
    for (size_t i = 0; i < changing->count; i++) {
        struct change change = changing->changes[i];
        blob_ref(change.name);
        blob_ref(change.value);
        if (change.type == CHANGE_TRUNCATE) {
            content_truncate(content, change.offset);
            twins_zeroed(changing->inode, change.offset, UINT64_MAX);
        } else {
            content_change(content, change);
        }
        if (change.type == CHANGE_TRUNCATE || (change.set & (SET_UID | SET_GID)))
            content_lose_privileges(content, false);
    }
    content->awaited = false;
    quotas_follow(content, before);
}

/* Nobody has it open, and no name leads to it: it was removed, or moved, since the kernel has
 * looked it up, which does so again. */
static void change_published(void *arg, int error)
{
    const struct changing *changing = arg;
    const struct content *content = changing->content;
    bool open = changing->inode->paged_opens > 0 || content->writers > 0;
    change_end(arg, error == 0 && content->unlinked && !open ? -ESTALE : error);
}

/* Who is in the middle of changing a file publishes all of it together, and hears of a failure
 * then, as for its bytes. */
static void change_loaded(void *arg, int error)
{
    struct changing *changing = arg;
    struct content *content = changing->content;
    if (error == 0)
        error = content->astray ? -ESTALE : change_check(changing, &content->view);
    if (error < 0) {
        change_end(changing, error);
        return;
    }
    const struct change *change = &changing->changes[0];
    bool empties = change->type == CHANGE_TRUNCATE && change->offset == 0;
    bool replaces = content->replacing || (empties && content->base.image.attributes.size > 0);
    bool gather = content->writers > 0 && content_dirty(content) && !content->publishing;
    bool awaited = !gather && !(changing->by_handle && replaces);
    apply(changing, awaited);
    if (awaited) {
        content_publish(content, change_published, changing);
        return;
    }
    content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    change_end(changing, 0);
}

static void change_content(struct changing *changing, const struct seen *seen)
{
    struct inode *inode = changing->inode;
    struct content *content = changing->content = inode_content(inode);
    if (seen == NULL || inode_ahead(inode))
        change_loaded(changing, 0);
    else
        content_renew(content, seen, false, change_loaded, changing);
}

/* ---- all else: read, change, put if-match ---- */

static void change_seen(void *arg, int error, const struct seen *seen);

static void change_put(void *arg, const struct toystore_result *result)
{
    struct changing *changing = arg;
    struct inode *inode = changing->inode;
    if (result->status == TOYSTORE_CONFLICT && ++changing->tries < CONFLICTS_MAX) {
        inode_look(inode, change_seen, changing);
        return;
    }
    if (result->status == TOYSTORE_OK) {
        changing->seen.op = result->op;
        blob_unref(&changing->seen.equal);
        inode_put(inode, &changing->seen);
    }
    change_end(changing, error_of(result));
}

/* `was_there`: else it is the root, which nobody has changed yet. */
static void put_changed(struct changing *changing, const struct image *image, bool was_there)
{
    struct seen *to = &changing->seen;
    struct match match;
    match_of(&match, &to->op, to->equal);
    to->attributes = image->attributes;
    /* chmod also changes an access ACL. */
    if (changing->changes[0].type == CHANGE_XATTR || blob_slice(image->xattrs).size > 0) {
        blob_unref(&to->extra);
        to->extra = xattr_to_extra(blob_slice(image->xattrs));
    }
    struct toystore_request request = {
        .type = TOYSTORE_PUT,
        .key = bytes_of(inode_key(changing->inode)),
        .condition = was_there ? TOYSTORE_IF_MATCH : TOYSTORE_IF_ABSENT,
        .match = match.ops,
        .match_count = was_there ? match.count : 0,
        .change = TOYSTORE_SET,
        .kind = to->kind,
        .attributes = to->attributes,
        .value = bytes_of(blob_slice(to->value)),
        .extra = bytes_of(blob_slice(to->extra)),
    };
    if (to->kind == TOYSTORE_DIRECTORY) {
        request.exclusive = places_move(changing->fs);
        request.attributes.flags = place_left(to->attributes.flags);
        request.value = (struct toystore_bytes){0};
    }
    fs_submit(changing->fs, &request, change_put, changing);
}

static void change_other(struct changing *changing, const struct seen *seen)
{
    struct fs *fs = changing->fs;
    seen_take(&changing->seen, seen ? seen : &changing->inode->seen);
    struct slice xattrs = xattr_of_extra(blob_slice(changing->seen.extra));
    struct image image = {.attributes = changing->seen.attributes,
                          .xattrs = xattrs.size ? blob_copy(xattrs) : NULL};
    int error =
        changing->changes[0].type == CHANGE_TRUNCATE ? -EINVAL : change_check(changing, &image);
    for (size_t i = 0; error == 0 && i < changing->count; i++) {
        changing->changes[i].time_ns = fs_wall_ns(fs);
        image_apply(&image, &changing->changes[i]);
    }
    if (error == 0)
        put_changed(changing, &image, seen != NULL);
    else
        change_end(changing, error);
    image_free(&image);
}

/* ---- which of both ---- */

/* No name leads to it any more, and it has no content: somebody has a directory or a fifo open. */
static void change_here(struct changing *changing)
{
    struct seen *seen = &changing->inode->seen;
    struct image image = {.attributes = seen->attributes};
    for (size_t i = 0; i < changing->count; i++) {
        changing->changes[i].time_ns = fs_wall_ns(changing->fs);
        image_apply(&image, &changing->changes[i]);
    }
    seen->attributes = image.attributes;
    image_free(&image);
    change_end(changing, 0);
}

static void change_seen(void *arg, int error, const struct seen *seen)
{
    struct changing *changing = arg;
    struct inode *inode = changing->inode;
    bool root = inode == changing->fs->root;
    if (root && error == -ENOENT) {
        change_other(changing, NULL);
        return;
    }
    bool gone = error == -ESTALE || error == -ENOENT;
    if (gone && inode->content && inode->content->loaded) {
        change_content(changing, NULL); /* open: where it is now, its publication finds out */
        return;
    }
    if (gone && inode->removed) {
        change_here(changing);
        return;
    }
    if (error < 0) {
        change_end(changing, error);
        return;
    }
    inode_heard(inode, seen);
    if (kind_is_file(seen->kind))
        change_content(changing, seen);
    else
        change_other(changing, seen);
}

static void change_begin(void *arg, int error)
{
    struct changing *changing = arg;
    struct inode *inode = changing->inode;
    (void)error;
    if (inode_ahead(inode))
        change_content(changing, NULL);
    else if (inode_nowhere(inode) && inode->content == NULL)
        change_here(changing);
    else
        inode_look(inode, change_seen, changing);
}

void inode_change(struct inode *inode, const struct change *changes, size_t count, bool by_handle,
                  uint32_t thread, void (*done)(void *arg, int error), void *arg)
{
    struct fs *fs = inode->fs;
    struct changing *changing = base_alloc(sizeof *changing);
    *changing = (struct changing){.fs = fs,
                                  .inode = inode,
                                  .count = count,
                                  .by_handle = by_handle,
                                  .thread = thread,
                                  .done = done,
                                  .arg = arg};
    assert(count <= CHANGES_MAX_EACH);
    bool times = false;
    for (size_t i = 0; i < count; i++) {
        changing->changes[i] = changes[i];
        times = times || (changes[i].type == CHANGE_SET && (changes[i].set & SET_MTIME));
    }
    inode_hold(inode);
    if (inode->control || inode->seen.sibling) {
        change_end(changing, inode->control ? -EPERM : -EROFS);
    } else if (times && inode->seen.kind == TOYSTORE_DIRECTORY && !inode_nowhere(inode)) {
        inode->times_set_ns = fs_wall_ns(fs); /* what happened before does not change them */
        untouch_directory(fs, inode_prefix(inode), change_begin, changing);
    } else {
        change_begin(changing, 0);
    }
}
