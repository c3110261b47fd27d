/* inline_file_identity: the rules that let an inline file keep its identity through a rename.
 *
 * The trade-off. A file of up to 32 KiB is stored in its directory entry, so a rename copies it,
 * while other mounts that have it open know it only by its old name. Giving every renamed file a
 * file record would make all these rules unnecessary. But `mv tmp f` would then take about 8 round
 * trips instead of 3, which git and editors would feel, and the rules would still be needed while
 * a cluster has older mounts. So a file stays inline while a single mount uses it:
 *
 * 1. Only the creating session renames an inline file. Any other mount first promotes it to a file
 *    record, and does so too before it writes to a file whose creating session is alive.
 * 2. A rename leaves a forwarding pointer at the old name, and marks the new entry as a copy.
 * 3. A mount that misses an open file follows the pointers, or searches (find_by_id.h).
 * 4. If it finds nothing, enum name_state records whether the file was removed or may have moved.
 * 5. A mount pins a file that it is renaming, and its own lookups and publications wait.
 *
 * This module decides. The requests that carry out a decision are steps of a publication, lookup,
 * open or rename; fs/README.md lists them under "Files that are open on two mounts". */
#ifndef TOYSTORE_FS_CORE_IDENTITY_INLINE_FILE_IDENTITY_H
#define TOYSTORE_FS_CORE_IDENTITY_INLINE_FILE_IDENTITY_H

#include "fs/core/store/fs_priv.h"

/* ---- promotion ---- */
/* Returns true if this mount created the file in its current session, and does not share that
 * session with other file systems (fs_config.guest). */
bool created_by_this_session(struct fs *fs, const struct toystore_op *file);
/* Returns true if this mount must promote the entry to a file record before renaming it: the entry
 * is an inline file that this session did not create. */
bool rename_needs_promotion(struct fs *fs, const struct seen *seen);
/* Returns the session that must still be live for the puts that rename `seen` to succeed: the
 * session that created an inline file, and otherwise none. */
struct toystore_op rename_session(const struct seen *seen);

/* ---- entries that a rename has put; the caller owns a returned blob ---- */
/* Builds the metadata (seen.extra) of the entry that results from renaming `source` over `target`.
 * For a regular file, that is the target's forwarding pointers and a record of the rename (struct
 * came); otherwise it is the extended attributes. */
struct blob *renamed_extra(const struct seen *source, const struct seen *target, bool replaces);
/* Returns the rename metadata (seen.extra) for the next version of a modified entry: a copy of
 * `extra` that no longer says that the entry equals the version at its old name. */
struct blob *changed_extra(struct blob *extra);
/* Returns the version, at the old name, of which a renamed entry is still an unchanged copy.
 * Returns a zero op if the entry was not renamed, or has changed since. */
struct toystore_op copied_from(const struct blob *extra);
/* Returns true if the entry got its name from a rename that was allowed to replace a file. */
bool came_by_replacing(const struct seen *seen);

enum create_outcome { CREATE_FAILS, CREATE_FINDS_DIRECTORY, CREATE_REPLACED, CREATE_MERGES };
/* Decides the outcome when a new file, created without O_EXCL, finds the entry `seen` at its
 * name. */
enum create_outcome create_outcome(const struct seen *seen);

/* The local renames of one file, and the operations that wait for them (inodes/wait_for_rename.c).
 */
struct rename_pin {
    unsigned count;
    struct waitq waiters;
};

/* ---- the state of an open file's name ---- */
enum name_state {
    NAME_LINKED,     /* the open file has a name, or has not been given one yet */
    NAME_UNVERIFIED, /* another mount may rename the file without knowing that it is open here */
    /* this mount removed the file's last known name, but another may still add a link */
    NAME_DELETE_PENDING,
    NAME_UNLINKED, /* the file has lost its last name, so changes stay in memory */
    /* the file was removed or renamed elsewhere; changes would be lost, and are refused */
    NAME_LOST
};

enum name_event {
    NAME_ON_SHARED,   /* another mount has the file open, and it is still inline in its entry */
    NAME_ON_PROMOTED, /* the file's directory entry now refers to a file record */
    NAME_ON_ADDED,    /* the file has got a name */
    NAME_ON_REMOVED,  /* this mount has removed one of the file's names */
    /* this mount has removed the last known name of a file with a file record */
    NAME_ON_LAST_REMOVED,
    NAME_ON_DELETED, /* the file is deleted, and can never get a name again */
    /* a publication has found neither the file's directory entry nor its record */
    NAME_ON_NOT_FOUND,
    /* the file left its name before its promotion to a file record was complete */
    NAME_ON_UNTRACEABLE
};

/* Returns the state of an open file's name after `event`. `removed`: this mount has removed one of
 * the file's names. */
enum name_state name_state_after(enum name_state state, enum name_event event, bool removed);

/* ---- identity/forwarding_pointers.c: forwarding pointers and rename marks in `extra` ---- */
struct blob *moves_add(const struct blob *moves, const struct toystore_op *file, struct slice to);
/* Returns a copy of `moves`, the forwarding pointers that renames have left at a name, without
 * those of `file`. Use it when that file returns to the name. */
struct blob *moves_without(struct slice moves, const struct toystore_op *file);
bool moves_find(struct slice moves, const struct toystore_op *file, struct slice *ret_to);
/* Cycle detection for following forwarding pointers from name to name. Starts zeroed. */
struct trail {
    unsigned steps;
    /* version of a directory entry visited earlier; finding it again means a cycle */
    struct toystore_op passed;
};
/* Follows one forwarding pointer: sets *ret_to to the key to which `file` was renamed from the
 * entry `seen`. Returns false if there is no pointer for it, or if `trail` shows a cycle, as after
 * a rename there and back. */
bool moves_follow(struct trail *trail, const struct seen *seen, const struct toystore_op *file,
                  struct slice *ret_to);
/* Marks an entry that got its name through a rename, exchange or link. */
struct came {
    /* version at the old name of which the entry is still an exact copy; none: the file has changed
     * since, or has a file record */
    struct toystore_op copy_of;
    bool replaces; /* true if the rename was allowed to replace a file */
};
bool moves_came(struct slice extra, struct came *ret);
struct blob *moves_with_came(struct slice extra, struct came came);
/* Returns the rename metadata (seen.extra) for the tombstone of `entry`. If the entry refers to a
 * file record, the result records the removal, so that a consistency check can tell a deleted file
 * from one that has lost its name by accident. */
struct blob *moves_with_removal(const struct seen *entry);
bool moves_have_removal(struct slice extra, const struct toystore_op *file);
/* Returns the rename metadata (seen.extra) for an entry of `file` that replaces `target`: the
 * target's forwarding pointers for other files, its removal (moves_with_removal()), and `came`. */
struct blob *moves_replacing(const struct seen *target, const struct toystore_op *file,
                             struct came came);

#endif
