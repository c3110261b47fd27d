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

/* The numbers of these two enums are stored. */
enum entry_state {
    ENTRY_STORED,
    ENTRY_ADDED,   /* a version only if the intent has happened */
    ENTRY_REMOVED, /* a version unless the intent has happened */
    ENTRY_TRASH    /* no version; its data file may still exist */
};

enum intent_kind {
    INTENT_NONE,
    INTENT_REMOVES, /* has happened if there is no visible file */
    INTENT_SHOWS,   /* has happened if the visible file is a copy of `shown` */
    INTENT_IMPORTS  /* has not happened until its writer resolves it */
};

struct list_entry {
    struct object_version version;
    enum entry_state state;
};

struct intent {
    enum intent_kind kind;
    struct toystore_op id;
    struct toystore_op shown; /* the identity of a version */
    int64_t began_ns;         /* by its writer's clock; only shortens a wait */
};

struct version_list {
    struct list_entry *entries; /* by `order`, the oldest first; has room for one more */
    size_t count;
    struct intent intent;
    struct arena arena;
};

/* A *stamp*, the value of XATTR_VERSION, says which version of which key a file holds. A long
 * version list has one too, with a zero identity. */
struct version_stamp {
    struct version_id id;
    struct toystore_op identity;
    struct toystore_op bucket; /* FILEID */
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
        VISIBLE_DIRECTORY, /* or the path leads through a file */
        VISIBLE_SPECIAL    /* a symbolic link or special file, which is no object */
    } kind;
    struct toystore_op version; /* as in vfs_result, of a file of any kind but a directory */
    uint64_t size;
    bool has_other_names;
    /* These two are estimates (times.c), set only if the list does not explain the path's state. */
    int64_t placed_ns;           /* the latest time at which the path can have reached this state */
    int64_t added_ns;            /* the time that listings show for this version */
    struct version_id id;        /* from its stamp, if it has one for this key */
    struct toystore_op identity; /* from the same stamp */
};

/* ---- list_format.c ---- */

/* Decodes an S3 object's version list, possibly empty. If malformed: false, and an empty list. */
bool version_list_decode(struct slice value, struct version_list *ret);
void version_list_encode(const struct version_list *list, struct buf *out);
/* Makes room for `count` more entries, and one beyond them. Pointers to entries become invalid. */
void version_list_reserve(struct version_list *list, size_t count);
void version_list_free(struct version_list *list);
bool version_stamp_decode(struct slice value, struct version_stamp *ret); /* borrows the key */
void version_stamp_encode(const struct version_stamp *stamp, struct buf *out);
void version_label_encode(const struct object_version *version, struct buf *out);
/* Recovers an S3 version's order, time and object lock from their copies in its data file's
 * `xattrs`. Takes the strongest lock; adds a legal hold if no copy exists or one is malformed. */
void version_labels_apply(struct slice xattrs, struct object_version *version);
struct version_id version_id_of_op(const struct toystore_op *op);

/* ---- history.c ---- */

/* Returns `time_ns`, raised if necessary to follow the previous version, `below`. */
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

/* ---- plan.c ---- */

#define VERSIONS_MAX_TEXT "the key has the most versions that it can have; delete some of them"

enum plan_work {
    WORK_NOTHING,
    WORK_LIST,    /* only the list changes */
    WORK_LOCK,    /* labels `entry`'s data file with its new lock, and then changes the list */
    WORK_REMOVE,  /* removes the visible file */
    WORK_INSTALL, /* the caller's file becomes the visible file, and then `entry`'s data */
    WORK_ADOPT,   /* a clone of the visible file becomes `entry`'s data, and the file its copy */
    WORK_RESTORE, /* a clone of `entry`'s data becomes the visible file */
    WORK_IMPORT,  /* the caller's file becomes `entry`'s data */
    WORK_FILL,    /* the files of change->imports become the data of the entries that are added */
    WORK_SHARE,   /* a clone of the visible file replaces `entry`'s data */
    WORK_TAG      /* changes extended attributes, and no list */
};

struct plan_input {
    const struct versions_change *change;
    struct toystore_op identity; /* that the last plan gave to the change's own version */
    struct toystore_op fresh;    /* for a new entry; an identity is never used twice */
    uint64_t size;               /* of the caller's file */
    bool has_file;               /* the caller's file has not been used up */
    bool is_installed;           /* that file is the visible one: an earlier call got so far */
    bool is_adopted;          /* this change has stored the visible file, perhaps written since */
    bool is_path_blocked;     /* a directory or file in the path has made a restore fail */
    struct toystore_op stray; /* a copy that this change installed after losing its intent */
};

struct plan {
    enum plan_work work;
    bool is_last;       /* otherwise another plan must follow */
    bool keeps_current; /* the visible file is the copy of a version that stays */
    struct list_entry entry;
    struct object_version subject; /* the version that versions_change() returns */
};

/* Plans the next step of a versions_change(), and applies it to the S3 object's version list, which
 * must have no pending change. Unless ret->work is WORK_LIST or WORK_LOCK, the edits stay pending
 * until version_list_resolve(). Returns 0 or an error of versions_change(). */
int version_plan_make(struct version_list *list, const struct visible_file *file,
                      const struct plan_input *input, struct plan *ret);

#endif
