/* Creates the members of an archive below a target directory, by the rules of GNU tar.
 *
 * Nothing is removed before its replacement is complete. Deletion lists therefore take effect only
 * in extraction_finish(), except for the entries of a directory that a file replaces. Directory
 * times are set there too, because every change to a directory's entries alters them. So are
 * the permissions of a directory that an incremental backup opens up: until then it may hold files
 * that only its former permissions protect. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_EXTRACT_H
#define TOYSTORE_FS_BACKUP_RESTORE_EXTRACT_H

#include "base/waitq.h"
#include "client/access/unsearchable_parent_dirs.h"
#include "backup/scratch_path_map.h"
#include "backup/restore/settings_restore.h"
#include "backup/format/tar_reader.h"
#include "client/files/blocking_store_io.h"

/* Limits on concurrent commits and cached directories. A large commit is that of a file over
 * VFS_SMALL_MAX bytes. */
enum { COMMITS_MAX = 256, LARGE_COMMITS_MAX = 32, OPEN_DIRECTORIES_MAX = 64 };

/* A directory whose path needs no lookup. A real path is relative to the target directory, like a
 * member's, but has no symbolic links. */
struct open_directory {
    char *path, *real_path;
    struct vfs_node *node; /* the directory; holds a reference */
    bool is_new;           /* true if this restore has created the directory */
};

/* A regular file that has been written and is being published, or a hard link that is being made.
 */
struct commit {
    struct extraction *extraction;
    char *path, *real_path;
    struct reply reply;
    struct waitq links; /* hard links to this path, which start when this commit completes */
    uint64_t began_ms, ended_ms;
    bool is_large;
    /* True if the file replaces a directory that this restore has restored or used. */
    bool replaces_directory;

    /* The fields below are only for a hard link. */
    /* Directories of the link and of its target; hold references. */
    struct vfs_node *parent, *target_parent;
    char *real_target;
    /* Number of events that a hard link awaits before it is made: the start of its batch
     * (extraction.queued_links), and the commit of its target. */
    unsigned waits;
    int target_error;
};

struct extraction {
    struct store_io *io;
    struct vfs_node *top;
    const char *top_path;       /* path of the target directory `top` in the store */
    enum vfs_existing existing; /* how to treat existing files: VFS_REPLACE or VFS_EXCLUSIVE */
    bool keeps_top;    /* true if the member "./" is ignored, so the target keeps its attributes */
    bool is_increment; /* true if the archive is incremental, and builds on the existing files */
    /* Restores quotas and storage classes; NULL if they are ignored. */
    struct settings_restore *settings;
    /* Restores S3 buckets; NULL only if no member comes from an archive. */
    struct bucket_restore *versions;
    unsigned failures;        /* number of failures, each already printed */
    struct progress progress; /* progress.files counts the restored members, except directories */

    /* The remaining fields are private. `deletions` is the set of the paths to delete at the end of
     * the archive. */
    struct path_map deletions;
    struct path_map directories; /* a restored directory's path -> struct directory_times */
    struct path_map failed; /* path of a member that was not restored -> its file type (mode_t) */
    /* Path of a parent directory that was created without an archive member of its own -> enum
     * implied_state. */
    struct path_map implied;
    /* S3 bucket name -> state of its ACL and policy (bucket_acl_and_policy.c), for all archives. */
    struct path_map buckets;
    /* A directory's real path -> its FILEID, to detect concurrent renames
     * (directory_rename_check.c), for all archives. */
    struct path_map placed;
    struct path_map outward; /* set of the archive's symbolic links with ".." in their target */
    bool has_leftovers;      /* true if the deletions of an archive of the chain were skipped */
    /* Cache of the directories above the previous member, outermost first, and without `top`. A
     * directory reached through a symbolic link is cached alone, and only for one member. */
    struct open_directory parents[OPEN_DIRECTORIES_MAX];
    size_t parent_count;
    /* Directory of the previous hard link's target; or zeroed. */
    struct open_directory target_parent;
    /* Directory search (x) permissions that kept users out of the backup's source, and that the
     * target lacks: those of its parents, and those plus the source's own
     * (source_parent_permissions.h). */
    struct barriers barriers_above, barriers_within;
    /* True once a member's permissions were restricted as the source's parents did, and that was
     * printed. */
    bool has_narrowed;
    struct commit commits[COMMITS_MAX];
    uint64_t commits_started, commits_ended;
    unsigned large_commits;   /* commits in progress of files over VFS_SMALL_MAX bytes */
    unsigned running_commits; /* commits whose vfs calls have started and not completed */
    bool has_event; /* wakes extraction_await_input(): a commit has ended, or input is readable */
    /* Hard links that wait to be made as one batch, when one of them is the oldest pending
     * commit. */
    struct waitq queued_links;
};

/* Returns false once the store or the scratch space has failed. */
bool extraction_can_continue(const struct extraction *extraction);
/* Restores one archive member; its commit may still be in progress on return. `reader` supplies the
 * data, and may be NULL for a member that has none, or has a `file`. */
void extract_member(struct extraction *extraction, struct tar_reader *reader,
                    const struct member *member);
/* Lets the commits of the extraction `arg` proceed until none runs, or `fd` is readable. */
void extraction_await_input(void *arg, int fd);
/* Creates a directory from its member only if it is missing. */
void extract_enclosing_directory(struct extraction *extraction, const struct member *member);
/* Returns true if the current archive's member at `path` could not be restored. */
bool extraction_has_failed(struct extraction *extraction, const char *path);
/* Ends the extraction of an archive: waits for pending commits, carries out the deletion lists, and
 * sets the directory times. The deletions are skipped unless the archive was `complete` and nothing
 * failed. */
void extraction_finish(struct extraction *extraction, bool complete);

#endif
