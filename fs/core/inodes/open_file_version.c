/* open_file_version: keeps an open file and its inode in step. The content switches to new versions
 * read from the store, and the inode caches the versions that the content publishes. */
#include "fs/core/inodes/inode.h"

#include "base/hash.h"

#include <stdlib.h>

bool inode_has_local_state(const struct inode *inode)
{
    const struct content *content = inode->content;
    return content && content->loaded &&
           (content_dirty(content) || content->publication || content_nameless(content) ||
            content_doomed_ms(content) > 0);
}

bool inode_may_rebase(const struct inode *inode)
{
    const struct content *content = inode->content;
    return inode->fs->config.find_lease != NULL && content != NULL && content->base.born &&
           content_dirty(content) && content->publication == NULL &&
           content_doomed_ms(content) == 0 && op_equal(&content->file, &content->base.file);
}

bool inode_holds_old_version(const struct inode *inode)
{
    const struct content *content = inode->content;
    const struct seen *seen = &inode->seen;
    bool has_version = seen->kind == TOYSTORE_FILE || !op_none(&seen->record_op);
    return content != NULL && content->loaded && !inode_has_local_state(inode) && has_version &&
           op_equal(&seen->file, &content->base.file) && seen->at_ns > content->known_ns &&
           !content_matches(content, seen);
}

struct follow_op {
    struct inode *inode; /* reference to the inode that switches to a newer version */
    enum version_asker asker;
    void (*done)(void *arg, int error);
    void *arg;
};

static void follow_on_read(void *arg, int error, const struct seen *seen)
{
    struct follow_op *op = arg;
    if (error == 0)
        inode_switch_version(op->inode, seen, op->asker, op->done, op->arg);
    else
        op->done(op->arg, error);
    inode_release(op->inode);
    free(op);
}

static void follow_read_value(struct inode *inode, enum version_asker asker,
                              void (*done)(void *arg, int error), void *arg)
{
    struct follow_op *op = base_alloc(sizeof *op);
    *op = (struct follow_op){inode, asker, done, arg};
    inode_hold(inode);
    inode_revalidate(inode, follow_on_read, op);
}

/* Returns true if the file's readers must not be switched to other contents. */
static bool is_being_read(const struct inode *inode, enum version_asker asker)
{
    const struct content *content = inode->content;
    /* NFSv3 has no open. Its clients ask for the attributes, and the server keeps one handle. */
    bool opens = inode->fs->config.exports && asker == ASKER_STATS;
    uint64_t idle_ns = fs_now_ns(inode->fs) - content->read_ns;
    return !opens && (content->readers > 0 || idle_ns < FOLLOW_DELAY_MS * 1000000ull);
}

/* Returns true if one reply cannot give the kernel both the permissions and the contents of the
 * cached version. It keeps its pages if the size stays, and discards the reply if they are dropped.
 * The permissions then go first, and the next request switches the contents. */
static bool has_permissions_pending(const struct inode *inode)
{
    uint64_t size = inode->seen.attributes.size;
    return inode->paged_opens > 0 && inode->kernel.size_min <= size && size <= inode->kernel.size &&
           inode_holds_old_version(inode) && inode_needs_reply(inode, false);
}

void inode_switch_version(struct inode *inode, const struct seen *seen, enum version_asker asker,
                          void (*done)(void *arg, int error), void *arg)
{
    struct content *content = inode->content;
    if (content == NULL || !content->loaded ||
        (inode_has_local_state(inode) && !inode_may_rebase(inode)) || !kind_is_file(seen->kind) ||
        content_matches(content, seen)) {
        done(arg, 0);
        return;
    }
    if (seen->brief) {
        follow_read_value(inode, asker, done, arg);
        return;
    }
    bool stays = is_being_read(inode, asker) || has_permissions_pending(inode);
    content_revalidate(content, seen, !content->replacing && stays, done, arg);
}

/* Caches the published version in the inode, so that the next lookup of an inline file need not
 * read its data. */
static void cache_published(struct inode *inode)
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
    reduced_mode_note_image(inode, &base->image);
    inode_cache_own_put(inode, &seen);
    blob_unref(&seen.value);
}

void inode_published(struct inode *inode)
{
    if (inode->pages)
        inode->pages = content_version(inode->content);
    cache_published(inode);
    inode_expire(inode);
}

void inode_names_changed(struct inode *inode, int64_t ctime_ns)
{
    inode->seen.attributes.ctime_ns = ctime_ns;
    if (inode->content)
        content_set_ctime(inode->content, ctime_ns);
}
