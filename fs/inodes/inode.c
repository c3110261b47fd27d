/* inode: the table of what the kernel knows by number, and the names that lead there.
 *
 * Enters from every request; leaves to content/content.c. */
#include "inodes/inode.h"
#include "entries/place.h"

#include "base/hash.h"

#include <stdlib.h>

static struct slice node_slice(const uint64_t *node)
{
    return slice_of(node, sizeof *node);
}

struct inode *inode_get(struct fs *fs, uint64_t id)
{
    if (node_lasts(id))
        return map_get(&fs->inodes->by_node, node_slice(&id));
    return id == FS_ROOT ? fs->root : pool_get(&fs->inodes->all, id);
}

struct inode *inode_at(struct fs *fs, struct slice key)
{
    return key.size ? map_get(&fs->inodes->by_key, key) : fs->root;
}

struct inode *inode_new(struct fs *fs)
{
    pool_handle id;
    struct inode *inode = pool_new(&fs->inodes->all, &id);
    assert(inode != NULL);
    *inode = (struct inode){.fs = fs, .id = id, .slot = id, .busy = 1, .gone = true};
    list_init(&inode->names);
    return inode;
}

void inode_hold(struct inode *inode)
{
    inode->busy++;
}

/* ---- names ---- */

static struct name *first_name(const struct inode *inode)
{
    return list_empty(&inode->names) ? NULL : container_of(inode->names.next, struct name, link);
}

struct slice inode_key(const struct inode *inode)
{
    const struct name *name = first_name(inode);
    return name ? name->key : slice_of(NULL, 0);
}

static void name_free(struct name *name)
{
    list_remove(&name->link);
    slice_free(name->key);
    free(name);
}

static struct name *name_of(const struct inode *inode, struct slice key)
{
    LIST_EACH(link, &inode->names)
    {
        struct name *name = container_of(link, struct name, link);
        if (slice_equal(name->key, key))
            return name;
    }
    return NULL;
}

/* The last one stays, to be looked up by: it may lead here again. */
void inode_unname(struct inode *inode, struct slice key)
{
    struct name *name = name_of(inode, key);
    if (inode == inode->fs->root || name == NULL)
        return;
    if (inode_at(inode->fs, key) == inode)
        map_remove(&inode->fs->inodes->by_key, key);
    if (inode->names.next->next != &inode->names) {
        name_free(name);
        return;
    }
    inode->gone = true;
    inode->seen.links = 0;
}

/* Both go on then, and look at this name (inodes/told.c). */
static bool same_directory(const struct inode *inode, const struct inode *other)
{
    return inode->seen.kind == TOYSTORE_DIRECTORY && inode_is(other, &inode->seen);
}

void inode_name(struct inode *inode, struct slice key)
{
    struct inode *other = inode_at(inode->fs, key);
    if (other == inode)
        return;
    if (other && !same_directory(inode, other))
        inode_unname(other, key);
    struct name *name = base_alloc(sizeof *name);
    name->key = slice_of(base_string(key), key.size);
    struct name *old = first_name(inode);
    if (old && (inode->gone || inode->seen.kind == TOYSTORE_DIRECTORY)) {
        if (inode_at(inode->fs, old->key) == inode)
            map_remove(&inode->fs->inodes->by_key, old->key);
        name_free(old);
        inode->seen.key = 0;
        inode->seen.op = (struct toystore_op){0}; /* a version of the old name */
    }
    list_push_back(&inode->names, &name->link);
    inode->gone = inode->removed = false;
    inode->named_ns = fs_now_ns(inode->fs);
    map_put(&inode->fs->inodes->by_key, name->key, inode);
}

/* ---- directories ---- */

struct slice inode_prefix(const struct inode *inode)
{
    return inode->prefix.data ? inode->prefix : inode_key(inode);
}

struct inode *directory_at(struct fs *fs, struct slice prefix)
{
    return prefix.size ? map_get(&fs->inodes->by_prefix, prefix) : fs->root;
}

static void forget_prefix(struct inode *inode)
{
    if (inode->prefix.data && map_get(&inode->fs->inodes->by_prefix, inode->prefix) == inode)
        map_remove(&inode->fs->inodes->by_prefix, inode->prefix);
    slice_free(inode->prefix);
    inode->prefix = slice_of(NULL, 0);
}

static void find_by_prefix(struct inode *inode)
{
    struct file_key room;
    const struct seen *seen = &inode->seen;
    if (seen->kind != TOYSTORE_DIRECTORY || inode == inode->fs->root || inode->control)
        return;
    if (seen->value == NULL && !place_is_plain(seen->attributes.flags))
        return; /* it was listed, and says it when it is looked at */
    struct slice prefix = place_prefix(seen, inode_key(inode), &room);
    if (inode->prefix.data && slice_equal(inode->prefix, prefix))
        return;
    forget_prefix(inode);
    inode->prefix = slice_of(base_string(prefix), prefix.size);
    map_put(&inode->fs->inodes->by_prefix, inode->prefix, inode);
}

void directory_used(struct inode *inode)
{
    if (inode->prefix.data && directory_at(inode->fs, inode->prefix) != inode)
        map_put(&inode->fs->inodes->by_prefix, inode->prefix, inode);
}

/* ---- files ---- */

static struct slice file_of(const struct inode *inode)
{
    return slice_of(&inode->seen.file, sizeof inode->seen.file);
}

static void forget_file(struct inode *inode)
{
    if (map_get(&inode->fs->inodes->by_file, file_of(inode)) == inode)
        map_remove(&inode->fs->inodes->by_file, file_of(inode));
}

/* A second name may lead to it, or another mount rename it. A rename that was cut short leaves two
 * small files with one FILEID: the one that is open here or has a record is found. */
static bool found_before(const struct inode *inode, const struct inode *other)
{
    return other == NULL || (other->content == NULL && other->seen.kind != TOYSTORE_REFERENCE &&
                             (inode->content || inode->seen.kind == TOYSTORE_REFERENCE));
}

static void find_by_file(struct inode *inode)
{
    if ((kind_is_file(inode->seen.kind) || inode->content) && !inode->seen.sibling &&
        found_before(inode, map_get(&inode->fs->inodes->by_file, file_of(inode))))
        map_put(&inode->fs->inodes->by_file, file_of(inode), inode);
}

/* It becomes another file, since somebody else was faster to make it, and stays open. */
static void becomes_another(struct inode *inode)
{
    if (inode->number == 0 && inode->content && !op_none(&inode->seen.file))
        inode->number = ino_of(&inode->seen.file);
    forget_file(inode);
}

void inode_is_file(struct inode *inode, const struct toystore_op *file)
{
    if (!op_equal(&inode->seen.file, file))
        becomes_another(inode);
    inode->seen.file = *file;
    find_by_file(inode);
}

/* ---- what was seen ---- */

static void drop_value(struct inode *inode)
{
    if (!list_linked(&inode->valued))
        return;
    list_remove(&inode->valued);
    inode->fs->inodes->valued_bytes -= inode->seen.value->size;
    blob_unref(&inode->seen.value);
}

static bool same_version(const struct seen *a, const struct seen *b)
{
    return a->kind == b->kind && op_equal(&a->op, &b->op) && op_equal(&a->record_op, &b->record_op);
}

void inode_saw(struct inode *inode, const struct seen *seen)
{
    struct fs *fs = inode->fs;
    if (seen->brief && !inode->seen.listed && same_version(&inode->seen, seen)) {
        inode->seen.at_ns = seen->at_ns;
        return;
    }
    drop_value(inode);
    if (!op_equal(&inode->seen.file, &seen->file))
        becomes_another(inode);
    seen_take(&inode->seen, seen);
    find_by_file(inode);
    find_by_prefix(inode);
    if (inode->seen.value == NULL)
        return;
    fs->inodes->valued_bytes += inode->seen.value->size;
    list_push_back(&fs->inodes->valued, &inode->valued);
    while (fs->inodes->valued_bytes > VALUES_MAX)
        drop_value(container_of(fs->inodes->valued.next, struct inode, valued));
}

/* An answer that was asked for earlier may arrive later; and one that was asked for while this
 * mount put a version may show the one before. */
void inode_heard(struct inode *inode, const struct seen *seen)
{
    if (seen->at_ns < inode->seen.at_ns)
        return;
    if (seen->at_ns >= inode->put_ns)
        inode_saw(inode, seen);
    else if (seen->links > 0)
        inode->seen.links = seen->links; /* names that others give and take */
}

void inode_put(struct inode *inode, const struct seen *seen)
{
    inode_saw(inode, seen);
    inode_expire(inode);
    inode->put_ns = fs_now_ns(inode->fs);
}

bool inode_fresh(const struct inode *inode)
{
    if (inode->seen.at_ns == 0 || inode->seen.listed)
        return false;
    return fs_now_ns(inode->fs) - inode->seen.at_ns < (uint64_t)FRESH_MS * 1000000;
}

void inode_expire(struct inode *inode)
{
    inode->seen.at_ns = 0;
}

bool inode_is(const struct inode *inode, const struct seen *seen)
{
    const struct seen *known = &inode->seen;
    if (seen->sibling || known->sibling)
        return seen->sibling && known->sibling && op_equal(&known->op, &seen->op);
    return op_equal(&known->file, &seen->file) &&
           (known->kind == TOYSTORE_DIRECTORY) == (seen->kind == TOYSTORE_DIRECTORY);
}

struct inode *inode_named(struct fs *fs, struct slice key, const struct seen *seen)
{
    struct inode *inode = inode_at(fs, key);
    if (inode && inode_is(inode, seen))
        return inode;
    inode = map_get(&fs->inodes->by_file, slice_of(&seen->file, sizeof seen->file));
    bool open = inode && inode->content && slice_equal(inode->content->key, key);
    return open && inode_is(inode, seen) ? inode : NULL;
}

/* A listing that shows the version that is known brings nothing new, and has less of it. */
static bool brings_nothing(const struct inode *inode, const struct seen *seen)
{
    const struct seen *known = &inode->seen;
    return seen->listed && !known->listed && same_version(known, seen);
}

/* The node that the kernel has there, or else one that it has nowhere, or knows by its handle only.
 */
static struct inode *directory_for(struct fs *fs, uint64_t parent, struct slice key,
                                   const struct seen *seen)
{
    struct inode *told = directory_told_at(fs, parent, key), *inode = inode_at(fs, key);
    if (told && inode_is(told, seen))
        return told;
    bool elsewhere = inode && inode->lookups > 0 && inode->told_at.parent != 0;
    return elsewhere && parent != 0 ? NULL : inode;
}

struct inode *inode_for(struct fs *fs, uint64_t parent, struct slice key, const struct seen *seen)
{
    bool directory = seen->kind == TOYSTORE_DIRECTORY;
    struct inode *inode =
        directory ? directory_for(fs, parent, key, seen) : inode_named(fs, key, seen);
    bool one = seen->kind == TOYSTORE_REFERENCE && !seen->sibling;
    if (inode && inode != fs->root && !inode_is(inode, seen))
        inode = NULL;
    /* It may have been seen there before it had another name, which leads to another inode then. */
    struct slice file = slice_of(&seen->file, sizeof seen->file);
    struct inode *known = one ? map_get(&fs->inodes->by_file, file) : NULL;
    if (known && (known->seen.kind == TOYSTORE_REFERENCE || (inode == NULL && known->content)))
        inode = known;
    if (inode) {
        inode_hold(inode);
    } else {
        inode = inode_new(fs);
        inode->seen.kind = seen->kind;
        inode->seen.file = seen->file;
    }
    inode_name(inode, key);
    if (directory && parent != 0)
        directory_tell_at(inode, parent, key);
    if (!brings_nothing(inode, seen))
        inode_heard(inode, seen);
    return inode;
}

/* ---- its content ---- */

struct content *inode_content(struct inode *inode)
{
    if (inode->content)
        return content_ref(inode->content);
    inode_hold(inode); /* until it is closed */
    inode->content = content_new(inode->fs, inode, inode_key(inode), &inode->seen.file);
    find_by_file(inode);
    return inode->content;
}

void inode_hold_name(struct content **ret, const struct inode *inode)
{
    if (*ret || inode == NULL || inode->content == NULL)
        return;
    *ret = content_ref(inode->content);
    (*ret)->moving++;
}

void inode_let_name(struct content **held)
{
    if (*held == NULL)
        return;
    (*held)->moving--;
    content_unref(*held);
    *held = NULL;
}

bool inode_ahead(const struct inode *inode)
{
    const struct content *content = inode->content;
    return content && content->loaded &&
           (content_dirty(content) || content->publishing || content->unlinked ||
            content->key.size == 0);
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

static void delete_if_unused(struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (inode->busy > 0 || inode->lookups > 0 || inode == fs->root)
        return;
    forget_file(inode);
    inode_forgotten(inode);
    LIST_EACH(link, &inode->names)
    {
        struct name *name = container_of(link, struct name, link);
        if (inode_at(fs, name->key) == inode)
            map_remove(&fs->inodes->by_key, name->key);
        name_free(name);
    }
    forget_prefix(inode);
    directory_untell(inode);
    drop_value(inode);
    seen_free(&inode->seen);
    if (node_lasts(inode->id))
        map_remove(&fs->inodes->by_node, node_slice(&inode->id));
    pool_delete(&fs->inodes->all, inode->slot);
}

void inode_release(struct inode *inode)
{
    assert(inode->busy > 0);
    inode->busy--;
    delete_if_unused(inode);
}

/* ---- what the kernel is told ---- */

static struct timespec timespec_of(int64_t ns)
{
    struct timespec time = {.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000};
    if (time.tv_nsec < 0) {
        time.tv_nsec += 1000000000;
        time.tv_sec--;
    }
    return time;
}

/* A sibling has a number of its own, or cp would take it for the file that it is to replace. */
static uint64_t number_of(const struct inode *inode)
{
    if (inode == inode->fs->root)
        return FS_ROOT;
    if (inode->control != CONTROL_NONE)
        return ino_of_key(inode_key(inode));
    if (inode->number != 0)
        return inode->number;
    return ino_of(inode->seen.sibling ? &inode->seen.op : &inode->seen.file);
}

static bool content_known(const struct inode *inode)
{
    return inode->content && inode->content->loaded;
}

uint64_t inode_stored(const struct inode *inode)
{
    const struct content *content = content_known(inode) ? inode->content : NULL;
    bool large = content ? !content_small(content) : inode->seen.kind == TOYSTORE_REFERENCE;
    if (!large) /* a small file has no holes in the store */
        return content ? content->view.attributes.size : inode->seen.attributes.size;
    return content ? content->view.extents.bytes : inode->seen.stored;
}

void inode_stat(const struct inode *inode, struct stat *attr)
{
    const struct content *content = content_known(inode) ? inode->content : NULL;
    const struct toystore_attributes *from =
        content ? &content->view.attributes : &inode->seen.attributes;
    int64_t mtime_ns = from->mtime_ns, ctime_ns = from->ctime_ns;
    if (S_ISDIR(from->mode) && !inode_nowhere(inode)) {
        mtime_ns = directory_time(inode->fs, inode_prefix(inode), mtime_ns);
        ctime_ns = directory_time(inode->fs, inode_prefix(inode), ctime_ns);
    }
    unsigned links = inode->seen.links;
    if (links == 0 && !inode_nowhere(inode))
        links = 1;
    *attr = (struct stat){.st_ino = number_of(inode),
                          .st_mode = from->mode,
                          .st_nlink = links,
                          .st_uid = from->uid,
                          .st_gid = from->gid,
                          .st_rdev = S_ISREG(from->mode) ? 0 : from->rdev, /* its holes */
                          .st_size = (off_t)from->size,
                          .st_blksize = 4096,
                          .st_blocks = (blkcnt_t)((inode_stored(inode) + 511) / 512),
                          .st_atim = timespec_of(from->atime_ns),
                          .st_mtim = timespec_of(mtime_ns),
                          .st_ctim = timespec_of(ctime_ns)};
    if (inode->seen.sibling)
        attr->st_mode &= ~(mode_t)0222;
}

static uint64_t version_of(const struct inode *inode)
{
    const struct seen *seen = &inode->seen;
    struct toystore_op ops[2] = {seen->file,
                                 op_none(&seen->record_op) ? seen->op : seen->record_op};
    return content_known(inode) ? content_version(inode->content)
                                : hash64(slice_of(ops, sizeof ops)) | 1;
}

void inode_tell(struct inode *inode, struct stat *attr)
{
    inode_stat(inode, attr);
    inode->told = version_of(inode);
}

/* However long ago that was: the kernel counts from when its caller runs again. */
void inode_untell(struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (inode->told != 0 && inode->told != version_of(inode) && fs->config.invalidate)
        fs->config.invalidate(fs->config.arg, inode->id);
    inode->told = 0;
}

struct dropping {
    struct inode *inode; /* held */
    void (*done)(void *arg);
    void *arg;
};

static void dropped(void *arg)
{
    struct dropping ended = *(struct dropping *)arg;
    free(arg);
    ended.inode->dropping--;
    if (ended.done)
        ended.done(ended.arg);
    inode_release(ended.inode);
}

/* Who opens it next has them thrown away then. */
void inode_drop_pages(struct inode *inode, uint64_t offset, uint64_t size, void (*done)(void *arg),
                      void *arg)
{
    struct fs *fs = inode->fs;
    inode->pages = 0;
    if (fs->config.drop_pages == NULL || inode->paged_opens == 0) {
        if (done)
            done(arg);
        return;
    }
    struct dropping *dropping = base_alloc(sizeof *dropping);
    *dropping = (struct dropping){inode, done, arg};
    inode_hold(inode);
    inode->dropping++;
    fs->config.drop_pages(fs->config.arg, inode->id, offset, size, dropped, dropping);
}

/* They are dropped one after the other: behind one more, the others are. */
void inode_wait_dropped(struct inode *inode, void (*done)(void *arg), void *arg)
{
    if (inode->dropping > 0)
        inode_drop_pages(inode, 0, 0, done, arg);
    else
        done(arg);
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

/* One of two nodes of a directory, or of two files with one number, has a handle that lasts. */
void inode_take_node(struct inode *inode)
{
    const struct toystore_op *file = &inode->seen.file;
    uint64_t node = lasting_node(file);
    bool one =
        !inode->control && !inode->seen.sibling && !op_none(file) && inode != inode->fs->root;
    if (!one || node_lasts(inode->id) || inode_get(inode->fs, node))
        return;
    inode->id = node;
    inode->generation = lasting_generation(file);
    map_put(&inode->fs->inodes->by_node, node_slice(&inode->id), inode);
}

void answer_entry(struct inode *inode, fs_done_fn *done, void *arg)
{
    inode_told(inode);
    struct fs_answer answer = {.node = inode->id};
    inode_tell(inode, &answer.attr);
    done(arg, &answer);
}
