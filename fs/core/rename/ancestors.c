/* ancestors: walks from a name through its ancestor directories to the root, to detect a rename of
 * a directory below itself.
 *
 * A mount has inodes for the directories that its kernel has walked through. If another mount has
 * moved one of them, its new ancestors may be unknown here. The prefix of the directory's key then
 * identifies the parent, and the parent's location record gives the parent's key. The walk
 * therefore writes a location record for each directory that has none. */
#include "fs/core/rename/rename.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

struct walk {
    struct fs *fs;
    const struct toystore_op *below;
    struct inode *inode; /* reference to the directory being checked */
    /* FILEID of the parent being searched for; none: only its prefix is known */
    struct toystore_op file;
    /* version of the location record of the parent being searched for */
    struct toystore_op location_op;
    struct slice key; /* presumed key of the parent being searched for; owned */
    unsigned steps;
    void (*done)(void *arg, int error);
    void *arg;
};

enum { STEPS_MAX = 10000 };

static void walk_end(struct walk *walk, int error)
{
    if (walk->inode)
        inode_release(walk->inode);
    walk->done(walk->arg, error);
    slice_free(walk->key);
    free(walk);
}

static void walk_check_directory(struct walk *walk);

static void walk_move_to(struct walk *walk, struct inode *inode)
{
    if (walk->inode)
        inode_release(walk->inode);
    walk->inode = inode;
    walk_check_directory(walk);
}

/* ---- a parent without an inode in this mount ---- */

static void walk_on_parent_location_read(void *arg, int error, struct slice key,
                                         const struct toystore_op *location_op);

static void walk_on_parent_read(void *arg, int error, const struct seen *seen)
{
    struct walk *walk = arg;
    bool is_parent = error == 0 && seen->kind == TOYSTORE_DIRECTORY &&
                     (op_none(&walk->file) || op_equal(&seen->file, &walk->file));
    if (is_parent)
        walk_move_to(walk, inode_for(walk->fs, 0, walk->key, seen));
    else if (error < 0 && error != -ENOENT)
        walk_end(walk, error);
    else if (op_none(&walk->file))
        walk_end(walk, -EBUSY); /* it has moved, and its id is unknown */
    else
        dir_location_read(walk->fs, &walk->file, walk_on_parent_location_read, walk);
}

static void walk_read_parent(struct walk *walk, struct slice key)
{
    slice_replace(&walk->key, key);
    dentry_read(walk->fs, walk->key, walk_on_parent_read, walk);
}

/* Continues the walk at the key in the parent's location record; another mount may have renamed the
 * parent since the last attempt. Fails with -ENOENT if the record has no key or this version of it
 * was already tried. */
static void walk_on_parent_location_read(void *arg, int error, struct slice key,
                                         const struct toystore_op *location_op)
{
    struct walk *walk = arg;
    bool already_tried = op_equal(location_op, &walk->location_op);
    walk->location_op = *location_op;
    if (error < 0)
        walk_end(walk, error);
    else if (key.size == 0 || already_tried)
        walk_end(walk, -ENOENT);
    else if (++walk->steps >= STEPS_MAX)
        walk_end(walk, -EBUSY);
    else
        walk_read_parent(walk, key);
}

static void walk_to_parent(struct walk *walk, struct slice prefix)
{
    struct inode *parent = directory_at(walk->fs, prefix);
    if (parent) {
        inode_hold(parent);
        walk_move_to(walk, parent);
    } else if (dirs_file(prefix, &walk->file)) {
        walk->location_op = (struct toystore_op){0};
        dir_location_read(walk->fs, &walk->file, walk_on_parent_location_read, walk);
    } else { /* the prefix is the parent's own key */
        walk->file = (struct toystore_op){0};
        walk_read_parent(walk, prefix);
    }
}

/* ---- a directory with an inode ---- */

static void walk_on_location_written(void *arg, int error)
{
    struct walk *walk = arg;
    (void)error; /* another mount has written the record */
    walk_to_parent(walk, key_parent_of(inode_key(walk->inode)));
}

static void walk_on_location_read(void *arg, int error, struct slice key,
                                  const struct toystore_op *location_op)
{
    struct walk *walk = arg;
    struct inode *inode = walk->inode;
    if (error < 0 || key.size > 0)
        walk_on_location_written(walk, error);
    else
        dir_location_write(walk->fs, &inode->seen.file, inode_key(inode), location_op,
                           walk_on_location_written, walk);
}

static void walk_on_directory_read(void *arg, int error, const struct seen *seen)
{
    struct walk *walk = arg;
    if (error < 0)
        walk_end(walk, error == -ESTALE ? -ENOENT : error);
    else if (seen->attributes.flags & TOYSTORE_FLAG_APART)
        dir_location_read(walk->fs, &walk->inode->seen.file, walk_on_location_read, walk);
    else
        walk_on_location_written(walk, 0);
}

static void walk_check_directory(struct walk *walk)
{
    struct inode *inode = walk->inode;
    if (inode == walk->fs->root)
        walk_end(walk, 0);
    else if (op_equal(&inode->seen.file, walk->below))
        walk_end(walk, -EINVAL);
    else if (++walk->steps >= STEPS_MAX)
        walk_end(walk, -EBUSY);
    else
        inode_revalidate_attr(inode, 0, walk_on_directory_read, walk);
}

void ancestors_walk(struct fs *fs, struct slice key, const struct toystore_op *below,
                    void (*done)(void *arg, int error), void *arg)
{
    struct walk *walk = base_alloc(sizeof *walk);
    *walk = (struct walk){.fs = fs, .below = below, .done = done, .arg = arg};
    walk_to_parent(walk, key_parent_of(key));
}
