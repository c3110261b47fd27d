/* The calls that create one member of an archive in the store. Private to extract.c, which orders
 * the members and records their outcome. Functions return 0 or a negative errno. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_EXTRACT_JOB_H
#define TOYSTORE_FS_BACKUP_RESTORE_EXTRACT_JOB_H

#include "backup/restore/extract.h"

/* The state of restoring one archive member into the store. */
struct job {
    struct extraction *extraction;
    struct store_io *io;
    const struct member *member;
    struct vfs_path path;
    char *real_path; /* path below the target directory, with symbolic links resolved */
    struct vfs_attributes attributes;
    /* Storage for the extended attributes in `attributes`; the items are borrowed. */
    struct vfs_xattr *xattrs;
    struct reply call; /* result of the last vfs call */
    /* True if the directory's archived mode and access ACL may admit more users, and so are set
     * only at the end of the archive. */
    bool stays_narrow;
    const char *why; /* message for a failure that `call` does not describe */
};

/* Initializes the job that restores `member`: prepares its attributes and resolves its parent
 * directory. Returns -ECANCELED, with job->why set, if the member must not be restored there. The
 * caller frees the job whatever the result. Unless job_has_open_parent(), this reads a path that a
 * commit in progress could change. */
int job_begin(struct job *job, struct extraction *extraction, const struct member *member);
void job_free(struct job *job);
bool job_has_open_parent(const struct extraction *extraction, const char *path);

/* Creates the member's regular file, writes its data from `reader`, and starts the commit, which
 * calls `done`. */
int job_start_regular_file(struct job *job, struct tar_reader *reader, vfs_done_fn *done,
                           void *arg);
/* Sets extraction->target_parent to the directory that has the target of the member's hard link.
 * Without VFS_FOLLOW in `flags`, -ENOTDIR may mean that the path has a symbolic link. */
int job_find_target_parent(struct job *job, unsigned flags);
/* Empties the directory at the member's path if a deletion list names that path, so that a file can
 * replace the directory. */
int job_make_way(struct job *job);
/* Creates the member's symbolic link, FIFO or device in the store. */
int job_make_special(struct job *job);
/* Creates the member's directory; with VFS_REPLACE, updates the attributes of one that exists. On
 * success job->call.node is that directory, and it stays open for the members below it. */
int job_make_directory(struct job *job, enum vfs_existing existing);

/* Adds an extended attribute, which is borrowed, to those that the job will set. */
void job_add_xattr(struct job *job, struct vfs_xattr xattr);
void job_drop_xattr(struct job *job, const char *name);

/* Releases the extraction's cached parent directories. */
void job_forget_parents(struct extraction *extraction);
void job_forget_target_parent(struct extraction *extraction);
/* Returns a message if `path` cannot be restored because an ancestor is a directory that failed, or
 * a symbolic link from the archive that is absolute or contains ".."; otherwise NULL. The failed
 * directory would be created with default permissions, and GNU tar does not follow such links
 * either. */
const char *job_obstacle_above(struct extraction *extraction, const char *path);

/* Returns the member's extended attribute `name`, or NULL. */
const struct vfs_xattr *member_xattr(const struct member *member, const char *name);

/* Returns the VFS_SET_ bits of the times that a member has: mtime, and atime if it was archived. */
static inline unsigned member_times(const struct member *member)
{
    return VFS_SET_MTIME | (member->has_atime ? (unsigned)VFS_SET_ATIME : 0);
}

#endif
