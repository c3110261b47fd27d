/* own: small files that several mounts want to change.
 *
 * A mount that has a small file open knows it by its name. When another one moves it, the first
 * would write to a name that is not the file's any more. So the second one pays, once a file:
 *
 * - Only the mount that has made a small file moves it as it is. Any other gives it a record first,
 *   `.toystore/files/FILEID`, and a publication that misses its file at the name goes on there.
 * - Who opens a small file for writing that another, living mount has made gives it a record
 *   first, since its maker may move it and does not know who has it open. When the maker has ended,
 *   the name is looked at once more: it may have moved it just before.
 *
 * Enters from requests/open.c, requests/change.c, rename/file.c and rename/directory.c; leaves to
 * content/publish.c. */
#include "requests/own.h"
#include "locks/locks.h"

#include <stdlib.h>

bool own_made(struct fs *fs, const struct toystore_op *file)
{
    struct toystore_op now = fs->face.op_new(fs->face.arg);
    return !fs->config.guest && session_equal(&now, file);
}

struct owning {
    struct inode *inode;     /* held */
    struct content *content; /* a reference */
    void (*done)(void *arg, int error);
    void *arg;
};

static struct owning *owning_new(struct inode *inode, void (*done)(void *arg, int error), void *arg)
{
    struct owning *owning = base_alloc(sizeof *owning);
    *owning = (struct owning){.inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    owning->content = inode_content(inode);
    return owning;
}

static void own_end(void *arg, int error)
{
    struct owning *owning = arg;
    owning->done(owning->arg, error);
    content_unref(owning->content);
    inode_release(owning->inode);
    free(owning);
}

/* ---- before it is changed ---- */

static bool stands_in_its_name(const struct content *content)
{
    return content->base.born && !content->base.reference && !content_nameless(content) &&
           !content->inode->seen.sibling;
}

/* It has a record, or could not be given one: then it is changed where it stands. Or its maker has
 * moved it just before: whoever opens it must look at the name again. */
static void recorded(void *arg, int error)
{
    struct owning *owning = arg;
    owning->content->unsure = error < 0;
    owning->content->one_version = false;
    if (error < 0)
        owning->content->as_record = false;
    owning->content->astray = owning->content->unlinked && !owning->content->removed;
    own_end(owning, owning->content->unlinked ? -ESTALE : 0);
}

static void own_renewed(void *arg, int error)
{
    own_end(arg, error);
}

static void own_looked(void *arg, int error, const struct seen *seen)
{
    struct owning *owning = arg;
    if (error < 0)
        own_end(owning, error == -ENOENT ? -ESTALE : error);
    else
        content_renew(owning->content, seen, false, own_renewed, owning);
}

static void maker_known(void *arg, uint64_t ended_ns)
{
    struct owning *owning = arg;
    struct fs *fs = owning->inode->fs;
    bool known_since = owning->content->base.at_ns > ended_ns || inode_ahead(owning->inode);
    if (ended_ns && known_since)
        own_end(owning, 0);
    else if (ended_ns)
        inode_look(owning->inode, own_looked, owning);
    else if (fs->face.majority && !fs->face.majority(fs->face.arg))
        recorded(owning, -EIO);
    else {
        owning->content->one_version = true;
        content_to_record(owning->content, recorded, owning);
    }
}

void own_before_change(struct inode *inode, void (*done)(void *arg, int error), void *arg)
{
    struct fs *fs = inode->fs;
    const struct content *content = inode->content;
    if (!stands_in_its_name(content) || own_made(fs, &content->base.file))
        done(arg, 0);
    else
        session_ask(fs, content->base.file.session, maker_known, owning_new(inode, done, arg));
}

/* ---- before it moves ---- */

static void own_loaded(void *arg, int error)
{
    struct owning *owning = arg;
    if (error < 0)
        own_end(owning, error);
    else
        content_to_record(owning->content, own_end, owning);
}

bool own_before_move(struct fs *fs, struct slice key, const struct seen *seen,
                     void (*done)(void *arg, int error), void *arg)
{
    if (seen->kind != TOYSTORE_FILE || seen->sibling || own_made(fs, &seen->file))
        return false;
    struct inode *inode = inode_for(fs, 0, key, seen);
    struct owning *owning = owning_new(inode, done, arg);
    inode_release(inode);
    content_renew(owning->content, seen, false, own_loaded, owning);
    return true;
}
