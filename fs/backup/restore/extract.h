/* Creates the members of an archive below a target directory, by the rules of GNU tar.
 *
 * Nothing is removed before its replacement is complete. Deletion lists therefore take effect only
 * in extraction_finish(), except for the entries of a directory that a file replaces. Directory
 * times are set there too, because every change to a directory's entries alters them. So are
 * the permissions of a directory that an incremental backup opens up: until then it may hold files
 * that only its former permissions protect. */
#ifndef TOYSTORE_FS_BACKUP_EXTRACT_H
#define TOYSTORE_FS_BACKUP_EXTRACT_H

#include "base/waitq.h"
#include "client/access/barrier.h"
#include "backup/path_map.h"
#include "backup/restore/settings_restore.h"
#include "backup/format/tar_reader.h"
#include "client/files/store_io.h"

/* A large commit is that of a file over VFS_SMALL_MAX bytes. */
enum { COMMITS_MAX = 256, LARGE_COMMITS_MAX = 32, OPEN_DIRECTORIES_MAX = 64 };

/* A directory whose path needs no lookup. A real path is relative to the target directory, like a
 * member's, but has no symbolic links. */
struct open_directory {
    char *path, *real_path;
    struct vfs_node *node; /* a reference */
    bool is_new;           /* this restore has created it */
};

/* A regular file that has been written and is being published, or a hard link that is being made.
 */
struct commit {
    struct extraction *extraction;
    char *path, *real_path;
    struct reply reply;
    struct waitq links; /* to this name, which start when it is complete */
    uint64_t began_ms, ended_ms;
    bool is_large;
    bool replaces_directory; /* one that the restore has recorded */

    /* Only for a hard link. */
    struct vfs_node *parent, *target_parent; /* references */
    char *real_target;
    unsigned waits; /* before it starts: in queued_links, and for its target */
    int target_error;
};

struct extraction {
    struct store_io *io;
    struct vfs_node *top;
    const char *top_path;              /* of `top` in the store */
    enum vfs_existing existing;        /* VFS_REPLACE or VFS_EXCLUSIVE */
    bool keeps_top;                    /* the member "./" is ignored */
    bool is_increment;                 /* the archive builds on the files that exist */
    struct settings_restore *settings; /* NULL: quotas and classes are ignored */
    struct bucket_restore *versions;   /* NULL only if no member comes from an archive */
    unsigned failures;                 /* each was printed */
    struct progress progress;          /* `files` counts the restored members but directories */

    /* Private. */
    struct path_map deletions;   /* set */
    struct path_map directories; /* -> struct directory_times */
    struct path_map failed;      /* -> mode_t, the kind of a member that was not restored */
    struct path_map implied;     /* see implied.c */
    struct path_map buckets;     /* see bucket_access.c; lasts for the whole command */
    struct path_map placed;      /* see placement.c; likewise */
    struct path_map outward; /* set: symbolic links from the archive with ".." in their target */
    bool has_leftovers;      /* an archive of the chain has kept files that it deletes */
    /* Directories above the previous member, outermost first, and without `top`. One with a
     * symbolic link in its path is the only one, and serves only one member. */
    struct open_directory parents[OPEN_DIRECTORIES_MAX];
    size_t parent_count;
    struct open_directory target_parent; /* of the previous hard link's target; or zeroed */
    struct barriers barriers_above, barriers_within; /* see extract_access.h and struct label */
    bool has_narrowed;                               /* and has printed that */
    struct commit commits[COMMITS_MAX];
    uint64_t commits_started, commits_ended;
    unsigned large_commits;    /* in progress */
    unsigned running_commits;  /* whose calls have started and not completed */
    bool has_event;            /* see extraction_await_input() */
    struct waitq queued_links; /* start together, once the oldest commit is one of them */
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
