/* refresh: what the store shows of an inode, whichever of its names leads to it still. Of a
 * directory that another mount has renamed, its home says where it is (entries/marks.h); a file
 * that is open here is sought (entries/seek.h), since its readers must go on with what others
 * write.
 *
 * Enters from all that is asked of a node, not of a name; leaves to entries/look.c. */
#include "entries/marks.h"
#include "entries/seek.h"
#include "inodes/inode.h"

#include "base/hash.h"

#include <stdlib.h>

struct looking {
    struct inode *inode; /* held */
    bool brief;
    unsigned deadline_ms, homes;
    struct toystore_op home; /* where it was looked for last was said by this version */
    uint64_t key, named_ns;  /* a hash of the name that was asked for, and inode->named_ns then */
    int error;
    look_done_fn *done;
    void *arg;
};

static void refresh_look_at(void *arg);

static void refresh_end(struct looking *looking, int error, const struct seen *seen)
{
    looking->done(looking->arg, error, seen);
    inode_release(looking->inode);
    free(looking);
}

enum { HOMES_MAX = 20 }; /* while others go on renaming it */

static void refresh_home_read(void *arg, int error, struct slice key,
                              const struct toystore_op *said)
{
    struct looking *looking = arg;
    bool looked = op_equal(said, &looking->home);
    if (error < 0) {
        refresh_end(looking, error, &(struct seen){0});
        return;
    }
    if (key.size == 0 || looked) {
        looking->inode->removed = looking->inode->gone;
        refresh_end(looking, looking->error, &(struct seen){0});
        return;
    }
    looking->home = *said;
    inode_name(looking->inode, key);
    refresh_look_at(looking);
}

bool inode_is_sought(const struct inode *inode)
{
    const struct content *content = inode->content;
    return inode->gone && !inode->removed && !inode->seen.sibling && content &&
           content->base.born && !content_nameless(content);
}

/* Changes that wait here find their way when they are published. */
static void take_name_found(struct inode *inode, struct slice key)
{
    const struct inode *other = inode_at(inode->fs, key);
    if (key.size == 0 || !inode_is_sought(inode) || (other && other->content))
        return;
    inode_name(inode, key);
    if (!inode_ahead(inode))
        content_rename(inode->content, inode_key(inode)); /* `key` may have been its old one */
}

static void refresh_sought(void *arg, int error, struct slice key, const struct seen *seen)
{
    struct looking *looking = arg;
    if (error == 0)
        take_name_found(looking->inode, key);
    if (error == -ENOENT)
        looking->inode->removed = looking->inode->gone;
    refresh_end(looking, error == -ENOENT ? looking->error : error, seen);
}

static void refresh_seek(struct looking *looking, int error)
{
    const struct inode *inode = looking->inode;
    unsigned how = looking->brief ? SEEK_BRIEF : 0;
    if (!inode->content->base.reference)
        how |= SEEK_BESIDE;
    looking->error = error;
    seek(inode->fs, &inode->seen.file, inode_key(inode), how, refresh_sought, looking);
}

/* That the file is missing says nothing while its names change here. */
static bool refresh_again(struct looking *looking)
{
    const struct inode *inode = looking->inode;
    if (inode_wait_moved(inode, refresh_look_at, looking))
        return true;
    if (looking->key == hash64(inode_key(inode)) && looking->named_ns == inode->named_ns)
        return false;
    refresh_look_at(looking);
    return true;
}

static void refresh_name_seen(void *arg, int error, const struct seen *seen)
{
    struct looking *looking = arg;
    struct inode *inode = looking->inode;
    bool root = inode == inode->fs->root;
    if (error == 0 && !root && !inode_is(inode, seen))
        error = -ESTALE;
    if (!root && (error == -ENOENT || error == -ESTALE)) {
        if (refresh_again(looking))
            return;
        inode_unname(inode, inode_key(inode));
        if (!inode->gone) { /* it has another name */
            refresh_look_at(looking);
            return;
        }
        if (inode_is_sought(inode)) {
            refresh_seek(looking, error);
            return;
        }
        if (inode->seen.kind == TOYSTORE_DIRECTORY && ++looking->homes < HOMES_MAX) {
            looking->error = error;
            home_of(inode->fs, &inode->seen.file, refresh_home_read, looking);
            return;
        }
        if (inode->seen.kind == TOYSTORE_DIRECTORY)
            error = -EBUSY;
    } else if (error == 0 && inode->gone && inode->seen.kind != TOYSTORE_DIRECTORY) {
        take_name_found(inode, inode_key(inode));
    } else if (error == 0 && inode->gone) {
        inode_name(inode, inode_key(inode)); /* somebody has put it there again */
    }
    refresh_end(looking, error, seen);
}

static void refresh_look_at(void *arg)
{
    struct looking *looking = arg;
    struct inode *inode = looking->inode;
    looking->key = hash64(inode_key(inode));
    looking->named_ns = inode->named_ns;
    if (looking->brief)
        glance(inode->fs, inode_key(inode), looking->deadline_ms, refresh_name_seen, looking);
    else
        look(inode->fs, inode_key(inode), refresh_name_seen, looking);
}

static struct looking *refresh_looking_new(struct inode *inode, look_done_fn *done, void *arg)
{
    struct looking *looking = base_alloc(sizeof *looking);
    *looking = (struct looking){.inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    return looking;
}

void inode_look(struct inode *inode, look_done_fn *done, void *arg)
{
    refresh_look_at(refresh_looking_new(inode, done, arg));
}

void inode_glance(struct inode *inode, unsigned deadline_ms, look_done_fn *done, void *arg)
{
    struct looking *looking = refresh_looking_new(inode, done, arg);
    looking->brief = true;
    looking->deadline_ms = deadline_ms;
    refresh_look_at(looking);
}
