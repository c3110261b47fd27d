/* inode: the lifetime of inodes, their names, their cached versions, and the indexes that find them
 * by node id, key, prefix and FILEID. */
#include "fs/core/inodes/inode.h"
#include "fs/core/entries/dir_key_prefix.h"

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

/* Returns true for an open file that was not found, but may only have been renamed. If the file
 * turns up again, it gets a new inode. */
static bool is_astray(const struct inode *inode)
{
    return inode->content && content_is_lost(inode->content);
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

/* Frees a name of the inode, and removes it from the index if it leads to this inode. */
static void name_free(struct inode *inode, struct name *name)
{
    if (inode_at(inode->fs, name->key) == inode)
        map_remove(&inode->fs->inodes->by_key, name->key);
    list_remove(&name->link);
    slice_free(name->key);
    free(name);
}

static struct name *name_of(const struct inode *inode, struct slice key)
{
    LIST_ITEMS (struct name, name, &inode->names, link)
        if (slice_equal(name->key, key))
            return name;
    return NULL;
}

/* Removes `key` from the inode's names; if it was the last one, marks the inode as gone. The last
 * name stays in the list for revalidation, because it may lead to this inode again. */
void inode_remove_name(struct inode *inode, struct slice key)
{
    struct name *name = name_of(inode, key);
    if (inode == inode->fs->root || name == NULL)
        return;
    if (inode_at(inode->fs, key) == inode)
        map_remove(&inode->fs->inodes->by_key, key);
    if (inode->names.next->next != &inode->names) {
        name_free(inode, name);
        return;
    }
    inode->gone = true;
    inode->seen.links = 0;
}

/* Returns true for two inodes of one directory. Both may keep the same name
 * (inodes/kernel_dir_dentries.c).
 */
static bool same_directory(const struct inode *inode, const struct inode *other)
{
    return inode->seen.kind == TOYSTORE_DIRECTORY && inode_is(other, &inode->seen);
}

void inode_add_name(struct inode *inode, struct slice key)
{
    struct inode *other = inode_at(inode->fs, key);
    if (other == inode)
        return;
    if (other && !same_directory(inode, other))
        inode_remove_name(other, key);
    struct name *name = base_alloc(sizeof *name);
    name->key = slice_of(base_string(key), key.size);
    struct name *old = first_name(inode);
    if (old && inode->seen.kind == TOYSTORE_DIRECTORY && inode->original.data == NULL &&
        !slice_equal(old->key, key))
        inode->original = slice_of(base_string(old->key), old->key.size);
    if (old && (inode->gone || inode->seen.kind == TOYSTORE_DIRECTORY)) {
        name_free(inode, old);
        inode->seen.key = 0;
        inode->seen.op = (struct toystore_op){0}; /* a version of the old name */
    }
    list_push_back(&inode->names, &name->link);
    inode->gone = inode->removed = false;
    if (inode->content)
        content_name_event(inode->content, NAME_ON_ADDED);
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

static void unindex_prefix(struct inode *inode)
{
    if (inode->prefix.data && map_get(&inode->fs->inodes->by_prefix, inode->prefix) == inode)
        map_remove(&inode->fs->inodes->by_prefix, inode->prefix);
    slice_free(inode->prefix);
    inode->prefix = slice_of(NULL, 0);
}

static void index_by_prefix(struct inode *inode)
{
    struct file_key buffer;
    const struct seen *seen = &inode->seen;
    if (seen->kind != TOYSTORE_DIRECTORY || inode == inode->fs->root || inode->control)
        return;
    if (seen->value == NULL && !dir_prefix_is_implicit(seen->attributes.flags))
        return; /* a listing lacks the prefix; the next lookup supplies it */
    struct slice prefix = dir_prefix_of(seen, inode_key(inode), &buffer);
    if (inode->prefix.data && slice_equal(inode->prefix, prefix))
        return;
    unindex_prefix(inode);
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

static void unindex_file(struct inode *inode)
{
    if (map_get(&inode->fs->inodes->by_file, file_of(inode)) == inode)
        map_remove(&inode->fs->inodes->by_file, file_of(inode));
}

/* Returns true if `inode` should replace `other` in the FILEID index, which serves hard links and
 * remote renames. An interrupted rename leaves two inline files with one FILEID; the index prefers
 * the one that is open here or has a file record. */
static bool is_preferred(const struct inode *inode, const struct inode *other)
{
    return other == NULL || (other->content == NULL && other->seen.kind != TOYSTORE_REFERENCE &&
                             (inode->content || inode->seen.kind == TOYSTORE_REFERENCE));
}

static void index_by_file(struct inode *inode)
{
    if ((kind_is_file(inode->seen.kind) || inode->content) && !inode->seen.sibling &&
        !is_astray(inode) && is_preferred(inode, inode_of_file(inode->fs, &inode->seen.file)))
        map_put(&inode->fs->inodes->by_file, file_of(inode), inode);
}

/* Removes the inode from the FILEID index before it gets a new FILEID, as when another mount won
 * the race to create the file. An open file keeps its inode number. */
static void prepare_file_id_change(struct inode *inode)
{
    if (inode->number == 0 && inode->content && !op_none(&inode->seen.file))
        inode->number = ino_of(&inode->seen.file);
    unindex_file(inode);
}

void inode_set_file_id(struct inode *inode, const struct toystore_op *file)
{
    if (!op_equal(&inode->seen.file, file))
        prepare_file_id_change(inode);
    inode->seen.file = *file;
    index_by_file(inode);
}

/* ---- the cached version ---- */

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

void inode_cache_version(struct inode *inode, const struct seen *seen)
{
    struct fs *fs = inode->fs;
    reduced_mode_note_version(inode, seen);
    if (seen->kind == TOYSTORE_DIRECTORY)
        dir_times_on_version(inode, seen);
    if (seen->brief && !inode->seen.listed && same_version(&inode->seen, seen)) {
        inode->seen.at_ns = seen->at_ns;
        return;
    }
    drop_value(inode);
    if (!op_equal(&inode->seen.file, &seen->file))
        prepare_file_id_change(inode);
    seen_take(&inode->seen, seen);
    index_by_file(inode);
    index_by_prefix(inode);
    if (inode->seen.value == NULL)
        return;
    fs->inodes->valued_bytes += inode->seen.value->size;
    list_push_back(&fs->inodes->valued, &inode->valued);
    while (fs->inodes->valued_bytes > VALUES_MAX)
        drop_value(container_of(fs->inodes->valued.next, struct inode, valued));
}

/* Caches the version from a store reply, unless it may be older than the cached one. Replies can
 * arrive out of order, and a read that started during this mount's put may return the previous
 * version. */
void inode_cache_reply(struct inode *inode, const struct seen *seen)
{
    if (seen->at_ns < inode->seen.at_ns)
        return;
    if (seen->at_ns >= inode->put_ns)
        inode_cache_version(inode, seen);
    else if (seen->links > 0)
        inode->seen.links = seen->links; /* other mounts may link and unlink */
}

void inode_cache_own_put(struct inode *inode, const struct seen *seen)
{
    inode_cache_version(inode, seen);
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

/* Returns true if `seen` comes from a listing and repeats the cached version, with less detail. */
static bool is_redundant_listing(const struct inode *inode, const struct seen *seen)
{
    const struct seen *known = &inode->seen;
    return seen->listed && !known->listed && same_version(known, seen);
}

/* Returns the directory inode that the kernel has at this dentry, or else the inode at `key` if the
 * kernel has no dentry for it (it may know the inode by NFS handle). NULL: a new inode is
 * needed. */
static struct inode *directory_for(struct fs *fs, uint64_t parent, struct slice key,
                                   const struct seen *seen)
{
    struct inode *at_dentry = dir_dentry_get(fs, parent, key), *inode = inode_at(fs, key);
    if (at_dentry && inode_is(at_dentry, seen))
        return at_dentry;
    bool elsewhere = inode && inode->lookups > 0 && inode->told_at.parent != 0;
    /* A watch keeps the kernel's inode of a directory when its dentry and its parent are gone. */
    elsewhere = elsewhere && inode_get(fs, inode->told_at.parent) != NULL;
    return elsewhere && parent != 0 ? NULL : inode;
}

/* Returns the watched inode of a file that another mount has renamed, or NULL. A watch is attached
 * to the kernel's inode, so the file must keep its node, even if a lookup missed it at its old name
 * or the rename gave it a file record. */
static struct inode *watched_inode_for(struct fs *fs, const struct seen *seen)
{
    struct inode *inode =
        kind_is_file(seen->kind) && !seen->sibling ? inode_of_file(fs, &seen->file) : NULL;
    bool renamed = inode && (inode->gone || seen->kind == TOYSTORE_REFERENCE);
    return renamed && inode->watched && inode->content == NULL ? inode : NULL;
}

/* `shareable`: the entry may be another name of the file that the FILEID index has. */
static struct inode *find_or_create(struct fs *fs, uint64_t parent, struct slice key,
                                    const struct seen *seen, bool shareable)
{
    bool directory = seen->kind == TOYSTORE_DIRECTORY;
    struct inode *inode =
        directory ? directory_for(fs, parent, key, seen) : inode_named(fs, key, seen);
    if (inode && inode != fs->root && !inode_is(inode, seen))
        inode = NULL;
    /* The inode at `key` may date from before the file got a hard link, whose lookup created
     * another inode. Prefer the one in the FILEID index. */
    struct inode *known = shareable ? inode_of_file(fs, &seen->file) : NULL;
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
    inode_add_name(inode, key);
    if (directory && parent != 0)
        dir_dentry_set(inode, parent, key);
    if (!is_redundant_listing(inode, seen))
        inode_cache_reply(inode, seen);
    return inode;
}

struct inode *inode_for(struct fs *fs, uint64_t parent, struct slice key, const struct seen *seen)
{
    return find_or_create(fs, parent, key, seen,
                          seen->kind == TOYSTORE_REFERENCE && !seen->sibling);
}

struct inode *inode_for_second(struct fs *fs, uint64_t parent, struct slice key,
                               const struct seen *seen)
{
    return find_or_create(fs, parent, key, seen, false);
}

struct content *inode_content(struct inode *inode)
{
    if (inode->content)
        return content_ref(inode->content);
    inode_hold(inode); /* until it is closed */
    inode->content =
        content_new(inode->fs, inode, &inode->pin, inode_key(inode), &inode->seen.file);
    index_by_file(inode);
    return inode->content;
}

/* ---- persistent node ids, and deletion ---- */

/* Replaces the inode's node id with a persistent one, derived from its FILEID. If a directory has
 * two inodes, or two files map to one id, only the first gets the persistent id. */
void inode_assign_persistent_id(struct inode *inode)
{
    const struct toystore_op *file = &inode->seen.file;
    uint64_t node = lasting_node(file);
    bool eligible =
        !inode->control && !inode->seen.sibling && !op_none(file) && inode != inode->fs->root;
    if (!eligible || node_lasts(inode->id) || inode_get(inode->fs, node))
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
        dir_times_put_now(
            fs, inode->prefix); /* only the inode knows the key of the directory's record */
    unindex_file(inode);
    inode_note_freed(inode);
    LIST_EACH(link, &inode->names)
    name_free(inode, container_of(link, struct name, link));
    unindex_prefix(inode);
    slice_free(inode->original);
    dir_dentry_clear(inode);
    drop_value(inode);
    seen_free(&inode->seen);
    free(inode->lock_hints);
    blob_unref(&inode->destination);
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
