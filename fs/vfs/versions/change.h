/* The states of versions_change(); see change.c. */
#ifndef TOYSTORE_FS_VFS_VERSIONS_CHANGE_H
#define TOYSTORE_FS_VFS_VERSIONS_CHANGE_H

#include "vfs/versions/key_state.h"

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
    struct toystore_op of_version; /* that the source must have; none: any */
    struct toystore_op of_stamp;   /* if set, the source's stamp must have this identity instead */
    key_step_fn *done;
};

struct versioning {
    struct key_state key;
    uint8_t state;
    struct fs *fs;
    struct slice name; /* the key, for traces */
    struct versions_change change;
    struct object_version *ret;
    struct plan_input input;
    struct plan plan;
    uint64_t until_ns;
    unsigned races;

    struct toystore_op intent; /* the last one that this call has written */
    enum { INTENT_UNDONE, INTENT_SWAPPED } progress;
    bool has_swapped;           /* the swap of the change's final plan has succeeded */
    struct toystore_op adopted; /* the identity under which this call has stored a mount's file */
    struct toystore_op adopted_file; /* the FILEID of that file */
    struct list_entry stored;        /* the last data file that this call has installed */
    struct toystore_op missing;      /* a data file that CLONE has not found */
    bool has_happened;               /* the outcome that RESOLVE writes */
    struct toystore_op awaited;      /* another writer's intent */
    uint64_t awaited_ns;

    int doubt;                 /* the error of a write whose outcome the next READ shows */
    int error;                 /* the result, from SWEEP on */
    struct vfs_result failure; /* its `why` and `status` */
    struct clone clone;
    size_t fillings;             /* installations that FILL waits for */
    struct vfs_placement shared; /* for SHARE */
    struct vfs_node *labelled;   /* a reference to the data file of LABEL, or NULL */
    struct slice old_labels;     /* that file's extended attributes before LABEL */
    struct vfs_file *list_file;  /* being written */
    size_t at;                   /* bytes of it that are written, or entries that are swept */
    key_step_fn *written;
};

static inline struct versioning *versioning_of(struct key_state *key)
{
    return container_of(key, struct versioning, key);
}

/* ---- change.c ---- */
void versioning_enter(struct versioning *op, unsigned state);
/* Ends a versions_change() with `outcome`, 0 or a negative errno; VFS_AGAIN retries it instead. */
void versioning_end_try(struct versioning *op, int outcome);
/* Rereads the S3 object's version list and file, to learn whether a write that failed with `error`
 * took effect. A second such failure ends the versions_change(). */
void versioning_doubt(struct versioning *op, int error);

/* ---- change_files.c ---- */
void versioning_place(struct versioning *op);
void versioning_clone(struct versioning *op);
void versioning_swap(struct versioning *op);
void versioning_stamp_file(struct versioning *op);
void versioning_store(struct versioning *op);
void versioning_share(struct versioning *op);
void versioning_tag(struct versioning *op);
void clone_close(struct clone *clone);
/* Returns the placement of a new data file or visible copy of `version`. It charges no quota. */
struct vfs_placement versioning_placement(struct versioning *op, struct vfs_attributes attributes,
                                          const struct object_version *version);

/* ---- change_imports.c; the functions do nothing for a change without `imports` ---- */
void versioning_fill(struct versioning *op);
/* Gives each import its size and an unused identity, for version_plan_make(). */
void imports_prepare_plan(struct versioning *op);
/* Turns the added entries whose data file has failed into trash. */
void imports_trash_failed(struct versioning *op);
/* Returns true if another writer has swept the entry of a data file that FILL has installed. */
bool imports_have_unlisted(const struct versioning *op);
/* Appends such entries to the list, as trash. */
void imports_trash_unlisted(struct versioning *op);

/* ---- change_labels.c ---- */
void versioning_label(struct versioning *op);
void versioning_unlabel(struct versioning *op);

/* ---- change_list.c ---- */
/* Stores the S3 object's version list by compare-and-swap. `done` gets VFS_AGAIN on a conflict. */
void versioning_write_list(struct versioning *op, key_step_fn *done);
void versioning_sweep(struct versioning *op);
/* Returns `attributes` plus the xattrs with the ID, order and lock of `version`, owned by `op`. */
struct vfs_attributes versioning_stamp(struct versioning *op, struct vfs_attributes attributes,
                                       const struct object_version *version);

#endif
