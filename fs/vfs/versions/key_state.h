/* The common state of calls on one object key: its version list and visible file (versions.h). */
#ifndef TOYSTORE_FS_VFS_VERSIONS_KEY_STATE_H
#define TOYSTORE_FS_VFS_VERSIONS_KEY_STATE_H

#include "vfs/versions/list.h"
#include "vfs/vfs_annex.h"
#include "vfs/vfs_priv.h"

struct key_state;
typedef void key_step_fn(struct key_state *state, int error);

/* The first member of a call's struct. call.path has the bucket and the key. */
struct key_state {
    struct vfs_call call;
    const char *list_path;
    bool refuses_long_list;        /* see versions_read_stored_short() */
    struct vfs_node *lists, *data; /* references to the annexes; NULL: not found yet */

    /* The list and the visible file, as they were last read. */
    struct version_list list;
    struct toystore_op list_version; /* none: there is no list */
    struct visible_file file;
    struct vfs_node *file_node;                 /* a reference, or NULL */
    struct toystore_attributes file_attributes; /* of a VISIBLE_FILE */

    /* Of the read in progress. */
    enum key_read_phase {
        READ_LIST_ONLY,
        READ_LIST_STORED, /* goes on like READ_LIST_FIRST if the file decides an intent */
        READ_LIST_ONCE,   /* and then the file */
        READ_LIST_FIRST,
        READ_LIST_AGAIN
    } phase;
    struct vfs_file *list_file;
    struct buf bytes;
    unsigned reads;
    key_step_fn *read;
    key_step_fn *found;     /* of key_state_find_data() */
    key_step_fn *estimated; /* of key_state_estimate_times() */
    key_step_fn *stamped;   /* of key_state_stamp(), key_state_promote() or key_state_twin() */
    uint64_t twin;
};

void key_state_init(struct key_state *state, const struct vfs_call_kind *kind,
                    struct vfs_node *bucket, const char *key, vfs_done_fn *done, void *arg);
void key_state_release(struct vfs_call *call);
/* Reads an S3 object's version list and the file at its path into `state`, as a consistent pair. */
void key_state_read(struct key_state *state, key_step_fn *done);
void key_state_read_list(struct key_state *state, key_step_fn *done);
/* Reads what decides which versions are stored: the list, and the file only if an intent needs it.
 */
void key_state_read_stored(struct key_state *state, key_step_fn *done);
/* Reads the list and then the file. They may be no consistent pair, and the file gets no times. */
void key_state_read_once(struct key_state *state, key_step_fn *done);
/* Acts like a read that finds no list. A put of the list then fails if there is one. */
void key_state_assume_no_list(struct key_state *state, key_step_fn *done);
/* Looks up state->data, the bucket's hidden directory of data files. -EIO if it is missing. */
void key_state_find_data(struct key_state *state, key_step_fn *done);
struct vfs_path key_state_data_path(struct key_state *state, const struct list_entry *entry);
/* Returns result->error. After a failure, copies `status` and `why` to state->call.result. */
int key_state_note(struct key_state *state, const struct vfs_result *result);
/* Like key_state_note(), for a call on an S3 version's data file: -ENOENT becomes -EIO (lost). */
int key_state_note_data(struct key_state *state, const struct vfs_result *result);

/* ---- times.c ---- */

/* Estimates when the file at an S3 object's path was written or removed, into state->file, if its
 * version list does not record that. May call `done` before returning. */
void key_state_estimate_times(struct key_state *state, key_step_fn *done);

/* ---- stamps.c ---- */

/* Decodes from a file's `xattrs` which version of the S3 object `key` it holds; zeroes if none. */
struct version_stamp version_stamp_find(const struct vfs_node *bucket, const char *key,
                                        struct slice xattrs);
/* Marks the file at an S3 object's path as a copy of `version`, in an extended attribute. Succeeds
 * without a change if it was written since it was read. -ECANCELED: it was removed. */
void key_state_stamp(struct key_state *state, const struct object_version *version,
                     key_step_fn *done);
/* Returns true if the file that was read is inline, and not open on this vfs. */
bool key_state_may_promote(const struct key_state *state);
/* Does the work of key_state_stamp() and key_state_twin() for such a file, with the two puts of its
 * promotion. VFS_AGAIN: another client has changed the file, which may lack either mark. */
void key_state_promote(struct key_state *state, const struct object_version *version,
                       key_step_fn *done);
/* Makes quotas count an S3 object's current file and its stored version `identity` only once, by
 * tagging the file's directory entry with version_twin(). -EALREADY: the entry has that tag.
 * -ECANCELED: the entry has changed. */
void key_state_twin(struct key_state *state, const struct toystore_op *identity, key_step_fn *done);
/* Returns which version of this S3 object a file holds, by its `xattrs`; zeroes if none. */
struct toystore_op key_state_stamped(const struct key_state *state, struct slice xattrs);

#endif
