/* opened: an inode whose file is open: its content follows what was seen in the store, and what was
 * seen follows what the content publishes.
 *
 * Enters from lookups, renames and publications; leaves to content/load.c. */
#include "inodes/inode.h"

#include "base/hash.h"

#include <stdlib.h>

bool inode_ahead(const struct inode *inode)
{
    const struct content *content = inode->content;
    return content && content->loaded &&
           (content_dirty(content) || content->publishing || content->unlinked ||
            content->key.size == 0 || content_doomed(content));
}

struct following {
    struct inode *inode; /* held */
    void (*done)(void *arg, int error);
    void *arg;
};

static void seen_whole(void *arg, int error, const struct seen *seen)
{
    struct following *following = arg;
    if (error == 0)
        inode_follow(following->inode, seen, following->done, following->arg);
    else
        following->done(following->arg, error);
    inode_release(following->inode);
    free(following);
}

static void follow_whole(struct inode *inode, void (*done)(void *arg, int error), void *arg)
{
    struct following *following = base_alloc(sizeof *following);
    *following = (struct following){inode, done, arg};
    inode_hold(inode);
    inode_look(inode, seen_whole, following);
}

void inode_follow(struct inode *inode, const struct seen *seen, void (*done)(void *arg, int error),
                  void *arg)
{
    struct content *content = inode->content;
    if (content == NULL || !content->loaded || inode_ahead(inode) || !kind_is_file(seen->kind) ||
        content_matches(content, seen)) {
        done(arg, 0);
        return;
    }
    if (seen->brief) {
        follow_whole(inode, done, arg);
        return;
    }
    uint64_t idle_ns = fs_now_ns(inode->fs) - content->read_ns;
    bool read = content->readers > 0 || idle_ns < FOLLOW_DELAY_MS * 1000000ull;
    content_renew(content, seen, read, done, arg);
}

/* Whoever looks it up next, and finds this version of a small file, need not read it. */
static void keep_published(struct inode *inode)
{
    const struct published *base = &inode->content->base;
    const struct toystore_attributes *attributes = &base->image.attributes;
    if (!base->born || (!base->reference && attributes->size > INLINE_SIZE_MAX))
        return;
    struct seen seen = {.kind = base->reference ? TOYSTORE_REFERENCE : TOYSTORE_FILE,
                        .key = hash64(inode->content->key),
                        .op = base->name_op,
                        .file = base->file,
                        .attributes = *attributes,
                        .extra = base->extra};
    if (base->reference) {
        seen.record_op = base->record_op;
        seen.stored = base->image.extents.bytes;
        seen.links = inode->seen.links;
    } else {
        seen.value = blob_new(attributes->size);
        extent_map_copy_bytes(&base->image.extents, 0, seen.value->data, attributes->size);
    }
    inode_put(inode, &seen);
    blob_unref(&seen.value);
}

void inode_published(struct inode *inode)
{
    if (inode->pages)
        inode->pages = content_version(inode->content);
    keep_published(inode);
    inode_expire(inode);
}

void inode_changed(struct inode *inode, int64_t ctime_ns)
{
    struct content *content = inode->content;
    inode->seen.attributes.ctime_ns = ctime_ns;
    if (content &&
        content->log.count > 0) /* or the changes before it would bring their time back */
        content_change(content, (struct change){.type = CHANGE_SET});
    else if (content)
        content->view.attributes.ctime_ns = content->base.image.attributes.ctime_ns = ctime_ns;
}
