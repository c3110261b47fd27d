/* The version list of one key, and the rules that derive and change its history. No I/O.
 *
 * A change that involves the visible file takes three steps: it notes an *intent* in the list,
 * replaces the file by a compare-and-swap, and resolves the intent. The second step commits it, so
 * a reader derives the outcome of an intent from the visible file, and needs no repair. */
#ifndef TOYSTORE_FS_VFS_VERSIONS_LIST_H
#define TOYSTORE_FS_VFS_VERSIONS_LIST_H

#include "base/arena.h"
#include "fs/core/store/keys.h"
#include "vfs/versions/versions.h"

/* The values of enum entry_state and enum intent_kind are stored: never renumber them. */
enum entry_state {
    ENTRY_STORED,
    ENTRY_ADDED,   /* pending addition: the version exists only if the list's intent commits */
    ENTRY_REMOVED, /* pending removal: the version exists unless the list's intent commits */
    ENTRY_TRASH    /* a deleted version whose data file may still exist */
};

enum intent_kind {
    INTENT_NONE,
    INTENT_REMOVES, /* the change is committed once the object's path has no file */
    INTENT_SHOWS,   /* the change is committed once the object's file is a copy of `shown` */
    INTENT_IMPORTS  /* an import, which only its writer can commit, by resolving it */
};

struct list_entry {
    struct object_version version;
    enum entry_state state;
};

struct intent {
    enum intent_kind kind;
    struct toystore_op id;
    /* Identity of the S3 version that the object's file holds once the change commits. */
    struct toystore_op shown;
    /* Wall time at which this pending change began; other writers wait less for an old one. */
    int64_t began_ns;
};

struct version_list {
    struct list_entry *entries; /* sorted by `order`, oldest first; has room for one more */
    size_t count;
    struct intent intent;
    struct arena arena;
};

/* A *stamp*, the value of XATTR_VERSION, says which version of which key a file holds. A long
 * version list has one too, with a zero identity. */
struct version_stamp {
    struct version_id id;
    struct toystore_op identity;
    struct toystore_op bucket; /* FILEID of the bucket's directory */
    struct slice key;
};

/* A *label* is an extended attribute of a data file, with this prefix and a unique name. It repeats
 * the lock, order and time of the list's entry, so that these survive the loss of the list. A data
 * file always has a label with its current lock, and may have others. */
#define XATTR_LABEL "toystore.label."

/* The state of the key's path in the bucket, as a mount sees it. */
struct visible_file {
    enum {
        VISIBLE_NONE,
        VISIBLE_FILE,
        VISIBLE_DIRECTORY, /* the path is a directory, or one of its parents is a file */
        VISIBLE_SPECIAL    /* a symbolic link or special file, which is no object */
    } kind;
    struct toystore_op version; /* the file's vfs_result.version; zero for a directory or no file */
    uint64_t size;
    bool has_other_names;
    /* The two times below are estimates (timestamp_estimate.c), set only if the version list does
     * not record the write or removal of the file. */
    int64_t placed_ns; /* latest time at which the file can have been written or removed */
    int64_t added_ns;  /* creation time that S3 listings show for this version */
    /* S3 version ID in the file's XATTR_VERSION; zero if it has none for this object key. */
    struct version_id id;
    /* Internal id of the version in the file's XATTR_VERSION; zero if it has none for this key. */
    struct toystore_op identity;
};

/* ---- list_format.c ---- */

/* Decodes an S3 object's version list, possibly empty. If malformed: false, and an empty list. */
bool version_list_decode(struct slice value, struct version_list *ret);
void version_list_encode(const struct version_list *list, struct buf *out);
/* Makes room for `count` more entries, and one beyond them. Pointers to entries become invalid. */
void version_list_reserve(struct version_list *list, size_t count);
void version_list_free(struct version_list *list);
/* Decodes an XATTR_VERSION value. ret->key borrows from `value`. */
bool version_stamp_decode(struct slice value, struct version_stamp *ret);
void version_stamp_encode(const struct version_stamp *stamp, struct buf *out);
void version_label_encode(const struct object_version *version, struct buf *out);
/* Recovers an S3 version's order, time and object lock from their copies in its data file's
 * `xattrs`. Takes the strongest lock; adds a legal hold if no copy exists or one is malformed. */
void version_labels_apply(struct slice xattrs, struct object_version *version);
struct version_id version_id_of_op(const struct toystore_op *op);

/* ---- object_version_history.c ---- */

/* Returns a new S3 version's creation time: `time_ns`, raised if necessary to the millisecond after
 * that of the previous version, `below`, unless that is 30 minutes or more ahead. */
int64_t version_time_after(const struct object_version *below, int64_t time_ns);
bool intent_has_happened(const struct intent *intent, const struct visible_file *file);
/* Commits the pending change of an S3 object's version list if `has_happened`, or rolls it back. */
void version_list_resolve(struct version_list *list, bool has_happened);
/* Finds `identity` in an S3 object's version list, even if pending or deleted; NULL if absent. */
struct list_entry *version_list_find(const struct version_list *list,
                                     const struct toystore_op *identity);
/* Returns the S3 object's committed version with `id`, or its newest if `id` is NULL; or NULL. */
struct list_entry *version_list_stored(const struct version_list *list,
                                       const struct version_id *id);
/* Computes an S3 object's versions, the newest first, from its stored version list and the file at
 * its path, which a mount may have changed or removed. The caller frees `*ret`. */
void version_history_derive(const struct version_list *list, const struct visible_file *file,
                            struct version_history *ret);
/* Like version_history_derive(), but gives only the stored versions, the newest first. */
void version_history_of_list(const struct version_list *list, const struct visible_file *file,
                             struct version_history *ret);

/* ---- version_change_planning.c ---- */

#define VERSIONS_MAX_TEXT "the key has the most versions that it can have; delete some of them"

enum plan_work {
    WORK_NOTHING,
    WORK_LIST,    /* change only the version list */
    WORK_LOCK,    /* record the new lock on the version's data file, then in the list */
    WORK_REMOVE,  /* remove the file at the object's path */
    WORK_INSTALL, /* install the caller's file at the object's path, then clone it as a data file */
    WORK_ADOPT,   /* store a clone of the object's file as a new version, and stamp the file */
    WORK_RESTORE, /* install a clone of the version's data file at the object's path */
    WORK_IMPORT,  /* install the caller's file as the version's data file */
    WORK_FILL,    /* install the files of change->imports as data files of the new versions */
    WORK_SHARE,   /* replace the version's data file by a clone of the object's file */
    WORK_TAG      /* change extended attributes, and leave the version list alone */
};

struct plan_input {
    const struct versions_change *change;
    /* Internal id that an earlier planning step gave to the S3 version that this change adds. */
    struct toystore_op identity;
    struct toystore_op fresh; /* unused identity for a new version list entry */
    uint64_t size;            /* size in bytes of the new version's contents */
    bool has_file;            /* true if the file with the new version's contents is still open */
    /* True if the file with the new version's contents is already at the object's path. */
    bool is_installed;
    /* True if this change has already saved the existing file at the object's path as a version,
     * even if that file was written since. */
    bool is_adopted;
    /* True if an older version could not be restored to the object's path, which is a directory or
     * leads through a file. */
    bool is_path_blocked;
    /* Identity of a version that this change restored to the object's path, although another writer
     * has meanwhile committed or rolled back that step in the version list; or zero. */
    struct toystore_op stray;
};

struct plan {
    enum plan_work work;
    bool is_last; /* true if this step completes the change; else another plan follows */
    /* True if the object's file is a copy of a version that stays in the list. */
    bool keeps_current;
    struct list_entry entry;
    struct object_version subject; /* the version that versions_change() returns */
};

/* Plans the next step of a versions_change(), and applies it to the S3 object's version list, which
 * must have no pending change. Unless ret->work is WORK_LIST or WORK_LOCK, the edits stay pending
 * until version_list_resolve(). Returns 0 or an error of versions_change(). */
int version_plan_make(struct version_list *list, const struct visible_file *file,
                      const struct plan_input *input, struct plan *ret);

#endif
