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
    struct vfs_node *lists, *data; /* references to the annexes; NULL: not found yet */

    /* The list and the visible file, as they were last read. */
    struct version_list list;
    struct toystore_op list_version; /* none: there is no list */
    struct visible_file file;
    struct vfs_node *file_node;                 /* a reference, or NULL */
    struct toystore_attributes file_attributes; /* of a VISIBLE_FILE */

    /* Of the read in progress. */
    enum { READ_LIST_ONLY, READ_LIST_FIRST, READ_LIST_AGAIN } phase;
    struct vfs_file *list_file;
    struct buf bytes;
    unsigned reads;
    key_step_fn *read;
    key_step_fn *found;     /* of key_state_find_data() */
    key_step_fn *estimated; /* of key_state_estimate_times() */
    key_step_fn *stamped;   /* of key_state_stamp() or key_state_twin() */
    uint64_t twin;
};

void key_state_init(struct key_state *state, const struct vfs_call_kind *kind,
                    struct vfs_node *bucket, const char *key, vfs_done_fn *done, void *arg);
void key_state_release(struct vfs_call *call);
/* Reads a consistent pair of the version list and the visible file into `state`. */
void key_state_read(struct key_state *state, key_step_fn *done);
void key_state_read_list(struct key_state *state, key_step_fn *done);
/* Looks up state->data, the bucket's hidden directory of data files. -EIO if it is missing. */
void key_state_find_data(struct key_state *state, key_step_fn *done);
struct vfs_path key_state_data_path(struct key_state *state, const struct list_entry *entry);
/* Copies the `status` and `why` of a failed `result` to this call's result. Returns its error. */
int key_state_note(struct key_state *state, const struct vfs_result *result);
/* Like key_state_note(), but turns -ENOENT into -EIO: a data file that the list names is lost. */
int key_state_note_data(struct key_state *state, const struct vfs_result *result);

/* ---- times.c ---- */

/* Sets the times in state->file, if the history needs them. May call `done` before returning. */
void key_state_estimate_times(struct key_state *state, key_step_fn *done);

/* ---- stamps.c ---- */

/* Returns the stamp among `xattrs` that is for this key, or else one that is all zeroes. */
struct version_stamp version_stamp_find(const struct vfs_node *bucket, const char *key,
                                        struct slice xattrs);
/* Sets the stamp (list.h) that identifies the visible file as the copy of `version`. Succeeds
 * without a change if the file was written since it was read. -ECANCELED: the file was removed. */
void key_state_stamp(struct key_state *state, const struct object_version *version,
                     key_step_fn *done);
/* Makes quotas count the visible file and the version `identity` only once, by giving the file's
 * entry that version's twin number (rules/annex.h). -EALREADY: the entry has that number.
 * -ECANCELED: the entry has changed. */
void key_state_twin(struct key_state *state, const struct toystore_op *identity, key_step_fn *done);
/* Returns the identity in the stamp among `xattrs` if the stamp is for this key, or else none. */
struct toystore_op key_state_stamped(const struct key_state *state, struct slice xattrs);

#endif
