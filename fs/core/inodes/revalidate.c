/* revalidate: revalidates an inode against the store, under any name that still leads to it. A
 * directory that another mount has renamed is found through its location record
 * (entries/rename_intent.h). An open file is searched for by FILEID (identity/find_by_id.h),
 * because its readers must keep seeing what other mounts write. */
#include "fs/core/entries/rename_intent.h"
#include "fs/core/identity/find_by_id.h"
#include "fs/core/inodes/inode.h"

#include "base/hash.h"

#include <stdlib.h>

struct revalidation {
    struct inode *inode; /* reference to the inode being revalidated */
    bool brief;
    unsigned deadline_ms, location_reads;
    struct toystore_op location_version; /* version of the location record that was last followed */
    uint64_t key, named_ns; /* hash of the key being read, and inode->named_ns at that time */
    int error;
    dentry_read_done_fn *done;
    void *arg;
};

static void revalidate_read(struct revalidation *op);

static void revalidate_finish(struct revalidation *op, int error, const struct seen *seen)
{
    op->done(op->arg, error, seen);
    inode_release(op->inode);
    free(op);
}

enum {
    LOCATION_READS_MAX = 20
}; /* location reads, while other mounts keep renaming the directory */

static void revalidate_as_removed(struct revalidation *op)
{
    op->inode->removed = op->inode->gone;
    revalidate_finish(op, op->error, &(struct seen){0});
}

/* A store that is set back to before a directory's first rename has no location record for it. To
 * take the directory for removed would recreate it under a second name (inodes/dir_recreate.c). */
static void revalidate_on_original(void *arg, int error, const struct seen *seen)
{
    struct revalidation *op = arg;
    if (error == 0 && inode_is(op->inode, seen)) {
        inode_add_name(op->inode, op->inode->original);
        revalidate_read(op);
    } else if (error == 0 || error == -ENOENT) {
        revalidate_as_removed(op);
    } else {
        revalidate_finish(op, error, &(struct seen){0});
    }
}

static void revalidate_on_location(void *arg, int error, struct slice key,
                                   const struct toystore_op *version)
{
    struct revalidation *op = arg;
    bool already_tried = op_equal(version, &op->location_version);
    if (error < 0) {
        revalidate_finish(op, error, &(struct seen){0});
        return;
    }
    if (key.size == 0 && op->inode->original.size > 0) {
        dentry_stat(op->inode->fs, op->inode->original, op->deadline_ms, revalidate_on_original,
                    op);
        return;
    }
    if (key.size == 0 || already_tried) {
        revalidate_as_removed(op);
        return;
    }
    op->location_version = *version;
    inode_add_name(op->inode, key);
    revalidate_read(op);
}

bool inode_needs_search(const struct inode *inode)
{
    const struct content *content = inode->content;
    return inode->gone && !inode->removed && !inode->seen.sibling && content &&
           content->base.born && !content_nameless(content);
}

/* Gives an open file the name at which it was found. Content with pending changes keeps its key;
 * its publication finds the file by itself. */
static void adopt_found_name(struct inode *inode, struct slice key)
{
    const struct inode *other = inode_at(inode->fs, key);
    if (key.size == 0 || !inode_needs_search(inode) || (other && other->content))
        return;
    inode_add_name(inode, key);
    if (!inode_has_local_state(inode))
        content_rename(inode->content, inode_key(inode)); /* `key` may have been its old one */
}

static void revalidate_on_search(void *arg, int error, struct slice key, const struct seen *seen)
{
    struct revalidation *op = arg;
    if (error == 0)
        adopt_found_name(op->inode, key);
    if (error == -ENOENT)
        op->inode->removed = op->inode->gone;
    revalidate_finish(op, error == -ENOENT ? op->error : error, seen);
}

static void revalidate_search(struct revalidation *op, int error)
{
    const struct inode *inode = op->inode;
    unsigned how = op->brief ? FIND_BRIEF : 0;
    if (!inode->content->base.reference)
        how |= FIND_IN_DIRECTORY;
    op->error = error;
    find_by_id(inode->fs, &inode->seen.file, inode_key(inode), how, revalidate_on_search, op);
}

static void revalidate_on_unpinned(void *arg, int error)
{
    (void)error;
    revalidate_read(arg);
}

/* Repeats the read and returns true if a local rename is in progress or the inode's name has
 * changed, because a miss then proves nothing. */
static bool revalidate_retry_if_renamed(struct revalidation *op)
{
    struct inode *inode = op->inode;
    if (rename_pin_wait(inode, revalidate_on_unpinned, op))
        return true;
    if (op->key == hash64(inode_key(inode)) && op->named_ns == inode->named_ns)
        return false;
    revalidate_read(op);
    return true;
}

static void revalidate_on_entry(void *arg, int error, const struct seen *seen)
{
    struct revalidation *op = arg;
    struct inode *inode = op->inode;
    bool root = inode == inode->fs->root;
    if (error == 0 && !root && !inode_is(inode, seen))
        error = -ESTALE;
    if (!root && (error == -ENOENT || error == -ESTALE)) {
        if (revalidate_retry_if_renamed(op))
            return;
        inode_remove_name(inode, inode_key(inode));
        if (!inode->gone) { /* it has another name */
            revalidate_read(op);
            return;
        }
        if (inode_needs_search(inode)) {
            revalidate_search(op, error);
            return;
        }
        if (inode->seen.kind == TOYSTORE_DIRECTORY && ++op->location_reads < LOCATION_READS_MAX) {
            op->error = error;
            dir_location_read(inode->fs, &inode->seen.file, revalidate_on_location, op);
            return;
        }
        if (inode->seen.kind == TOYSTORE_DIRECTORY)
            error = -EBUSY;
    } else if (error == 0 && inode->gone && inode->seen.kind != TOYSTORE_DIRECTORY) {
        adopt_found_name(inode, inode_key(inode));
    } else if (error == 0 && inode->gone) {
        inode_add_name(inode, inode_key(inode)); /* the directory is back at its old name */
    }
    revalidate_finish(op, error, seen);
}

static void revalidate_read(struct revalidation *op)
{
    struct inode *inode = op->inode;
    op->key = hash64(inode_key(inode));
    op->named_ns = inode->named_ns;
    if (op->brief)
        dentry_stat(inode->fs, inode_key(inode), op->deadline_ms, revalidate_on_entry, op);
    else
        dentry_read(inode->fs, inode_key(inode), revalidate_on_entry, op);
}

static struct revalidation *revalidation_new(struct inode *inode, dentry_read_done_fn *done,
                                             void *arg)
{
    struct revalidation *op = base_alloc(sizeof *op);
    *op = (struct revalidation){.inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    return op;
}

void inode_revalidate(struct inode *inode, dentry_read_done_fn *done, void *arg)
{
    revalidate_read(revalidation_new(inode, done, arg));
}

void inode_revalidate_attr(struct inode *inode, unsigned deadline_ms, dentry_read_done_fn *done,
                           void *arg)
{
    struct revalidation *op = revalidation_new(inode, done, arg);
    op->brief = true;
    op->deadline_ms = deadline_ms;
    revalidate_read(op);
}
