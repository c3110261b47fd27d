/* The states of versions_change(); see version_change.c. */
#ifndef TOYSTORE_FS_VFS_VERSIONS_VERSION_CHANGE_H
#define TOYSTORE_FS_VFS_VERSIONS_VERSION_CHANGE_H

#include "vfs/versions/object_key_call_state.h"

/*   READ     reads the list and the visible file, and chooses the next step
 *   PAUSE    waits after a lost race, or for another writer's intent
 *   PLACE    finds the directory for a new data file
 *   CLONE    stages a clone of the visible file or of a data file
 *   INTEND   writes the list with an intent
 *   SWAP     installs or removes the visible file, or installs an imported or adopted data file
 *   FILL     installs the data files of many imported versions
 *   STAMP    makes the visible file the copy of the adopted version, without replacing it
 *   STORE    clones the visible file into the data file that an intent lacks
 *   RESOLVE  writes the list without its intent
 *   LABEL    gives a data file a label with the lock that COMMIT will set
 *   COMMIT   writes the list, for a change that leaves the visible file alone
 *   UNLABEL  removes the labels that the data file had before that
 *   TAG      changes extended attributes
 *   SHARE    replaces a data file by a clone of its visible copy
 *   SWEEP    removes the data files of the trash, and then their entries
 *
 * A PUT goes through READ, PLACE, INTEND, SWAP, READ, STORE and RESOLVE. */
#define STATE(name) VERSIONING_##name
#define TO(name)    (1u << VERSIONING_##name)
#define RETRIES     (TO(READ) | TO(PAUSE) | TO(SWEEP) | TO(END))
#define VERSIONING_STATES(S)                                                                       \
    S(NEW, NULL, TO(READ) | TO(END))                                                               \
    S(READ, versioning_read,                                                                       \
      TO(PLACE) | TO(CLONE) | TO(INTEND) | TO(STORE) | TO(RESOLVE) | TO(COMMIT) | TO(TAG) |        \
          TO(SHARE) | TO(LABEL) | RETRIES)                                                         \
    S(PAUSE, versioning_pause, TO(READ) | TO(END))                                                 \
    S(PLACE, versioning_place, TO(CLONE) | TO(INTEND) | RETRIES)                                   \
    S(CLONE, versioning_clone, TO(INTEND) | RETRIES)                                               \
    S(INTEND, versioning_intend, TO(SWAP) | TO(FILL) | RETRIES)                                    \
    S(SWAP, versioning_swap, TO(STAMP) | RETRIES)                                                  \
    S(FILL, versioning_fill, TO(RESOLVE) | RETRIES)                                                \
    S(STAMP, versioning_stamp_file, RETRIES)                                                       \
    S(STORE, versioning_store, TO(RESOLVE) | RETRIES)                                              \
    S(RESOLVE, versioning_resolve, RETRIES)                                                        \
    S(LABEL, versioning_label, TO(COMMIT) | RETRIES)                                               \
    S(UNLABEL, versioning_unlabel, RETRIES)                                                        \
    S(COMMIT, versioning_commit, TO(UNLABEL) | RETRIES)                                            \
    S(TAG, versioning_tag, RETRIES)                                                                \
    S(SHARE, versioning_share, TO(COMMIT) | RETRIES)                                               \
    S(SWEEP, versioning_sweep, TO(END))                                                            \
    S(END, versioning_reply, 0)
enum { VERSIONING_STATES(OPERATION_ENUM) };

/* A staged copy of a file, with the attributes of the original. */
struct clone {
    struct vfs_file *source, *file;
    struct vfs_attributes attributes;
    uint64_t copied;
    /* File version that the cloned file must have, unless `of_stamp` is set. */
    struct toystore_op of_version;
    /* If nonzero, identity of the S3 version that the source must be a copy of. */
    struct toystore_op of_stamp;
    key_step_fn *done;
};

struct versioning {
    struct key_state key;
    uint8_t state;
    struct fs *fs;
    struct slice name; /* object key, for traces and for the xattr that names a file's version */
    struct versions_change change;
    struct object_version *ret;
    struct plan_input input;
    struct plan plan;
    uint64_t until_ns;
    unsigned races;

    /* Id of the last pending change (intent) that this call wrote to the version list. */
    struct toystore_op intent;
    enum { INTENT_UNDONE, INTENT_SWAPPED } progress;
    bool has_swapped; /* true once the final step has replaced or removed the object's file */
    /* Identity of the S3 version that this call created from a file written by a mount. */
    struct toystore_op adopted;
    /* FILEID of the file that was stored as the version `adopted`. */
    struct toystore_op adopted_file;
    struct list_entry stored; /* list entry of the last data file that this call installed */
    /* Identity of a version whose data file the CLONE state did not find. */
    struct toystore_op missing;
    /* True if RESOLVE is to commit the version list's pending change, false to roll it back. */
    bool has_happened;
    /* Id of another writer's pending list change (intent) that is awaited. */
    struct toystore_op awaited;
    uint64_t awaited_ns;

    int doubt; /* error of a write that may have taken effect, to be checked by a reread; or 0 */
    int error; /* final result of the change: 0 or a negative errno */
    struct vfs_result failure; /* holds the `why` and `status` that explain `error` */
    struct clone clone;
    size_t fillings; /* number of data file installations in flight in the FILL state */
    /* How the SHARE state installs the clone that replaces a data file. */
    struct vfs_placement shared;
    /* Reference to the data file whose object lock xattr (label) is being changed, or NULL. */
    struct vfs_node *labelled;
    /* Xattrs of the data file `labelled` before its new object lock was added. */
    struct slice old_labels;
    struct vfs_file *list_file; /* new version list file that is being written, or NULL */
    size_t at; /* bytes of `list_file` written so far; in SWEEP, index of the next list entry */
    key_step_fn *written;
};

static inline struct versioning *versioning_of(struct key_state *key)
{
    return container_of(key, struct versioning, key);
}

/* ---- version_change.c ---- */
void versioning_enter(struct versioning *op, unsigned state);
/* Ends a versions_change() with `outcome`, 0 or a negative errno; VFS_AGAIN retries it instead. */
void versioning_end_try(struct versioning *op, int outcome);
/* Rereads the S3 object's version list and file, to learn whether a write that failed with `error`
 * took effect. A second such failure ends the versions_change(). */
void versioning_doubt(struct versioning *op, int error);

/* ---- version_change_object_files.c ---- */
void versioning_place(struct versioning *op);
void versioning_clone(struct versioning *op);
void versioning_swap(struct versioning *op);
void versioning_stamp_file(struct versioning *op);
void versioning_store(struct versioning *op);
void versioning_share(struct versioning *op);
void versioning_tag(struct versioning *op);
void clone_close(struct clone *clone);
/* Returns the vfs_install() options for a new data file of `version`, or for its copy at the
 * object's path. They charge no quota. */
struct vfs_placement versioning_placement(struct versioning *op, struct vfs_attributes attributes,
                                          const struct object_version *version);

/* ---- import_many_versions.c; the functions do nothing for a change without `imports` ---- */
void versioning_fill(struct versioning *op);
/* Gives each imported S3 version its size and an unused identity, for version_plan_make(). */
void imports_prepare_plan(struct versioning *op);
/* Marks as deleted (ENTRY_TRASH) the imported S3 versions whose data file could not be
 * installed. */
void imports_trash_failed(struct versioning *op);
/* Returns true if an imported version may have a data file, but another writer has removed its
 * entry from the version list. */
bool imports_have_unlisted(const struct versioning *op);
/* Adds an ENTRY_TRASH entry for each imported version that may have a data file but is missing from
 * the version list, so that the file gets deleted. */
void imports_trash_unlisted(struct versioning *op);

/* ---- version_change_lock_xattrs.c ---- */
void versioning_label(struct versioning *op);
void versioning_unlabel(struct versioning *op);

/* ---- version_change_list_write.c ---- */
/* Stores the S3 object's version list by compare-and-swap. `done` gets VFS_AGAIN on a conflict. */
void versioning_write_list(struct versioning *op, key_step_fn *done);
void versioning_sweep(struct versioning *op);
/* Returns `attributes` plus the xattrs with the ID, order and lock of `version`, owned by `op`. */
struct vfs_attributes versioning_stamp(struct versioning *op, struct vfs_attributes attributes,
                                       const struct object_version *version);

#endif
