/* promote_inline_file: promotes inline files that several mounts may change.
 *
 * A mount knows an open inline file only by its name. If another mount renamed the file, the first
 * would write to a name that no longer belongs to it. So the second mount promotes the file, once:
 *
 * - Only the creating session renames an inline file directly. Any other mount first gives it a
 *   file record, `.toystore/files/FILEID`. A publication that misses the file at its name continues
 *   there.
 * - A mount that opens an inline file for writing promotes it if the creating session is another
 *   live one, which could rename the file without knowing that it is open. If that session has
 *   ended, the entry is read again, in case the session renamed it just before. */
#include "fs/core/requests/promote_inline_file.h"
#include "fs/core/locks/locks.h"

#include <stdlib.h>

struct promote_op {
    struct inode *inode;     /* reference to the inode being promoted */
    struct content *content; /* reference to the file's data and log */
    void (*done)(void *arg, int error);
    void *arg;
};

static struct promote_op *promote_new(struct inode *inode, void (*done)(void *arg, int error),
                                      void *arg)
{
    struct promote_op *op = base_alloc(sizeof *op);
    *op = (struct promote_op){.inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    op->content = inode_content(inode);
    return op;
}

static void promote_end(void *arg, int error)
{
    struct promote_op *op = arg;
    op->done(op->arg, error);
    content_unref(op->content);
    inode_release(op->inode);
    free(op);
}

/* ---- before a change ---- */

static bool stands_in_its_name(const struct content *content)
{
    return content->base.born && !content->base.reference && !content_nameless(content) &&
           !content->inode->seen.sibling;
}

/* Ends a promotion. If it failed, the file will be changed in place. If the creating session has
 * just renamed the file, the result is -ESTALE, so that the opener looks the name up again. */
static void promote_on_published(void *arg, int error)
{
    struct promote_op *op = arg;
    content_note_promotion(op->content, error);
    promote_end(op, content_is_unlinked(op->content) ? -ESTALE : 0);
}

static void promote_on_read(void *arg, int error, const struct seen *seen)
{
    struct promote_op *op = arg;
    if (error < 0)
        promote_end(op, error == -ENOENT ? -ESTALE : error);
    else
        content_revalidate(op->content, seen, false, promote_end, op);
}

static void promote_on_session_state(void *arg, int error)
{
    struct promote_op *op = arg;
    struct fs *fs = op->inode->fs;
    (void)error;
    uint64_t ended_ns = session_ended_ns(fs, op->content->base.file.session);
    bool is_current = op->content->base.at_ns > ended_ns || inode_has_local_state(op->inode);
    if (ended_ns && is_current)
        promote_end(op, 0);
    else if (ended_ns)
        inode_revalidate(op->inode, promote_on_read, op);
    else if (fs->face.majority && !fs->face.majority(fs->face.arg))
        promote_on_published(op, -EIO);
    else
        content_publish_with(op->content,
                             (struct publish_options){.as_record = true, .majority = true},
                             promote_on_published, op);
}

void promote_before_change(struct inode *inode, void (*done)(void *arg, int error), void *arg)
{
    struct fs *fs = inode->fs;
    const struct content *content = inode->content;
    if (!stands_in_its_name(content) || created_by_this_session(fs, &content->base.file))
        done(arg, 0);
    else
        session_state_wait(fs, content->base.file.session, promote_on_session_state,
                           promote_new(inode, done, arg));
}

/* ---- before a rename ---- */

static void promote_on_loaded(void *arg, int error)
{
    struct promote_op *op = arg;
    if (error < 0)
        promote_end(op, error);
    else
        content_publish_with(op->content, (struct publish_options){.as_record = true}, promote_end,
                             op);
}

void promote_for_rename(struct fs *fs, struct slice key, const struct seen *seen,
                        void (*done)(void *arg, int error), void *arg)
{
    struct inode *inode = inode_for(fs, 0, key, seen);
    struct promote_op *op = promote_new(inode, done, arg);
    inode_release(inode);
    content_revalidate(op->content, seen, false, promote_on_loaded, op);
}
