/* The common state of calls on one object key: its version list and visible file (versions.h). */
#ifndef TOYSTORE_FS_VFS_VERSIONS_OBJECT_KEY_CALL_STATE_H
#define TOYSTORE_FS_VFS_VERSIONS_OBJECT_KEY_CALL_STATE_H

#include "vfs/versions/list.h"
#include "vfs/vfs_hidden_bucket_dirs.h"
#include "vfs/vfs_priv.h"

struct key_state;
typedef void key_step_fn(struct key_state *state, int error);

/* The state shared by all calls on one versioned S3 object. It is the first member of each call's
 * struct; call.path has the bucket and the key. */
struct key_state {
    struct vfs_call call;
    const char *list_path;
    /* True to fail with -EFBIG on a version list over VFS_SMALL_MAX bytes. */
    bool refuses_long_list;
    /* References to the bucket's hidden directories of version lists and of data files; NULL until
     * looked up. */
    struct vfs_node *lists, *data;

    /* The object's version list and the file at its path, as last read. */
    struct version_list list;
    /* Version of the file that holds the list; zero if there is no list. */
    struct toystore_op list_version;
    struct visible_file file;
    struct vfs_node *file_node; /* reference to the file at the object's path, or NULL */
    struct toystore_attributes file_attributes; /* attributes of `file`, if it is a regular file */

    /* Progress of the current read of the version list and the object's file. */
    enum key_read_phase {
        READ_LIST_ONLY,
        /* Read the list, and the file only if an intent's outcome depends on it. */
        READ_LIST_STORED,
        READ_LIST_ONCE, /* read the list and then the file, without rechecking the list */
        READ_LIST_FIRST,
        READ_LIST_AGAIN
    } phase;
    struct vfs_file *list_file;
    struct buf bytes;
    unsigned reads;
    key_step_fn *read;
    key_step_fn *found;     /* callback of key_state_find_data() */
    key_step_fn *estimated; /* callback of key_state_estimate_times() */
    /* Callback for when the object's file has been marked as a version's copy, by
     * key_state_stamp(), _promote() or _twin(). */
    key_step_fn *stamped;
    uint64_t twin;
};

void key_state_init(struct key_state *state, const struct vfs_call_kind *kind,
                    struct vfs_node *bucket, const char *key, vfs_done_fn *done, void *arg);
void key_state_release(struct vfs_call *call);
/* Reads an S3 object's version list and the file at its path into `state`, as a consistent pair. */
void key_state_read(struct key_state *state, key_step_fn *done);
void key_state_read_list(struct key_state *state, key_step_fn *done);
/* Reads an S3 object's version list, and the file at its path only if that file decides whether an
 * unfinished change of the list took effect. */
void key_state_read_stored(struct key_state *state, key_step_fn *done);
/* Reads an S3 object's version list and then its file, once each. The two may be inconsistent, and
 * the file's times are not estimated. */
void key_state_read_once(struct key_state *state, key_step_fn *done);
/* Skips reading an S3 object's version list, and assumes that there is none. A later put of the
 * list fails if one exists. */
void key_state_assume_no_list(struct key_state *state, key_step_fn *done);
/* Looks up state->data, the bucket's hidden directory of data files. -EIO if it is missing. */
void key_state_find_data(struct key_state *state, key_step_fn *done);
struct vfs_path key_state_data_path(struct key_state *state, const struct list_entry *entry);
/* Returns result->error. After a failure, copies `status` and `why` to state->call.result. */
int key_state_note(struct key_state *state, const struct vfs_result *result);
/* Like key_state_note(), for a call on an S3 version's data file: -ENOENT becomes -EIO (lost). */
int key_state_note_data(struct key_state *state, const struct vfs_result *result);

/* ---- timestamp_estimate.c ---- */

/* Estimates when the file at an S3 object's path was written or removed, into state->file, if its
 * version list does not record that. May call `done` before returning. */
void key_state_estimate_times(struct key_state *state, key_step_fn *done);

/* ---- version_id_xattr.c ---- */

/* Decodes from a file's `xattrs` which version of the S3 object `key` it holds; zeroes if none. */
struct version_stamp version_stamp_find(const struct vfs_node *bucket, const char *key,
                                        struct slice xattrs);
/* Marks the file at an S3 object's path as a copy of `version`, in an extended attribute. Succeeds
 * without a change if the file was written since it was read. -ECANCELED: the file was removed. */
void key_state_stamp(struct key_state *state, const struct object_version *version,
                     key_step_fn *done);
/* Returns true if the S3 object's file is stored inline in its directory entry, and is not open on
 * this vfs, so that key_state_promote() applies. */
bool key_state_may_promote(const struct key_state *state);
/* Moves an S3 object's inline file into a file record. The same two puts mark it as a copy of
 * `version` (key_state_stamp()) that quotas count only once (key_state_twin()). VFS_AGAIN: another
 * client has changed the file, which may lack either mark. */
void key_state_promote(struct key_state *state, const struct object_version *version,
                       key_step_fn *done);
/* Makes quotas count an S3 object's current file and its stored version `identity` only once, by
 * tagging the file's directory entry with version_twin(). -EALREADY: the entry has that tag.
 * -ECANCELED: the entry has changed. */
void key_state_twin(struct key_state *state, const struct toystore_op *identity, key_step_fn *done);
/* Returns which version of this S3 object a file holds, by its `xattrs`; zeroes if none. */
struct toystore_op key_state_stamped(const struct key_state *state, struct slice xattrs);

#endif
