/* inode: what the kernel knows by number: the names that lead there, and what was seen of it.
 *
 * Enters from every request; leaves to content/content.c. */
#include "inodes/inode.h"
#include "entries/place.h"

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

/* If its file turns up again, that is another inode. */
static bool is_astray(const struct inode *inode)
{
    return inode->content && inode->content->astray;
}

struct inode *inode_of_file(struct fs *fs, const struct toystore_op *file)
{
    struct inode *inode = map_get(&fs->inodes->by_file, slice_of(file, sizeof *file));
    return inode && !is_astray(inode) ? inode : NULL;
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
    if (inode->content)
        inode->content->doomed_ns = 0;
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
        !is_astray(inode) && found_before(inode, inode_of_file(inode->fs, &inode->seen.file)))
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
    inode = inode_of_file(fs, &seen->file);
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
    /* A watch keeps the kernel's inode of a directory when its dentry and its parent are gone. */
    elsewhere = elsewhere && inode_get(fs, inode->told_at.parent) != NULL;
    return elsewhere && parent != 0 ? NULL : inode;
}

/* A watch hangs on the kernel's inode, so a watched file must keep its node when another mount has
 * renamed it, even if it was missed at its old name, or got a file record on the way. */
static struct inode *watched_inode_for(struct fs *fs, const struct seen *seen)
{
    struct inode *inode =
        kind_is_file(seen->kind) && !seen->sibling ? inode_of_file(fs, &seen->file) : NULL;
    bool renamed = inode && (inode->gone || seen->kind == TOYSTORE_REFERENCE);
    return renamed && inode->watched && inode->content == NULL ? inode : NULL;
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
    struct inode *known = one ? inode_of_file(fs, &seen->file) : NULL;
    if (known && (known->seen.kind == TOYSTORE_REFERENCE || (inode == NULL && known->content)))
        inode = known;
    if (inode == NULL)
        inode = watched_inode_for(fs, seen);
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

struct content *inode_content(struct inode *inode)
{
    if (inode->content)
        return content_ref(inode->content);
    inode_hold(inode); /* until it is closed */
    inode->content = content_new(inode->fs, inode, inode_key(inode), &inode->seen.file);
    inode->content->moving = inode->moving > 0;
    find_by_file(inode);
    return inode->content;
}

/* ---- its node, and its end ---- */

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

static void delete_if_unused(struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (inode->busy > 0 || inode->lookups > 0 || inode == fs->root)
        return;
    if (inode->prefix.data && directory_at(fs, inode->prefix) == inode)
        touch_now(fs, inode->prefix); /* only the inode knows the key of the directory's record */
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
