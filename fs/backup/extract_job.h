/* The calls that create one member of an archive in the store. Private to extract.c, which orders
 * the members and records their outcome. Functions return 0 or a negative errno. */
#ifndef TOYSTORE_FS_BACKUP_EXTRACT_JOB_H
#define TOYSTORE_FS_BACKUP_EXTRACT_JOB_H

#include "backup/extract.h"

/* One member on its way into the store. */
struct job {
    struct extraction *extraction;
    struct store_io *io;
    const struct member *member;
    struct vfs_path path;
    struct vfs_attributes attributes;
    struct vfs_xattr *xattrs; /* the array of `attributes`; its items are borrowed */
    struct reply call;        /* the last call */
    bool stays_narrow;        /* the directory does not have its mode and access ACL yet */
    const char *why;          /* the cause of a failure, if it is not that of `call` */
};

/* Initializes the job that restores `member`: prepares its attributes and resolves its parent
 * directory. Returns -ECANCELED, with job->why set, if the member must not be restored there. The
 * caller frees the job whatever the result. */
int job_begin(struct job *job, struct extraction *extraction, const struct member *member);
void job_free(struct job *job);

/* Creates the member's regular file, writes its data from `reader`, and starts the commit, whose
 * result arrives in `commit`. */
int job_start_regular_file(struct job *job, struct tar_reader *reader, struct reply *commit);
int job_make_hard_link(struct job *job);
/* Creates the member's symbolic link, FIFO or device in the store. */
int job_make_special(struct job *job);
/* Creates the member's directory; with VFS_REPLACE, updates the attributes of one that exists. On
 * success job->call.node is that directory. */
int job_make_directory(struct job *job, enum vfs_existing existing);

/* Adds an extended attribute, which is borrowed, to those that the job will set. */
void job_add_xattr(struct job *job, struct vfs_xattr xattr);
void job_drop_xattr(struct job *job, const char *name);

/* Releases the parent directory that job_begin() caches from one archive member to the next. */
void job_forget_parent(struct extraction *extraction);

const struct vfs_xattr *member_xattr(const struct member *member, const char *name); /* or NULL */

/* Returns the VFS_SET_ bits of the times that a member has: mtime, and atime if it was archived. */
static inline unsigned member_times(const struct member *member)
{
    return VFS_SET_MTIME | (member->has_atime ? (unsigned)VFS_SET_ATIME : 0);
}

#endif
