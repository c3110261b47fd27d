/* What the calls on one key share: reading its version list together with its visible file. */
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

    /* As they were last read. */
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
/* Reads the list and the visible file as they were at one time. */
void key_state_read(struct key_state *state, key_step_fn *done);
void key_state_read_list(struct key_state *state, key_step_fn *done);
/* Sets state->data. -EIO if the annex is missing. */
void key_state_find_data(struct key_state *state, key_step_fn *done);
struct vfs_path key_state_data_path(struct key_state *state, const struct list_entry *entry);
/* Keeps the cause of a failed call for the end of this one, and returns its error. */
int key_state_note(struct key_state *state, const struct vfs_result *result);
/* Like key_state_note(), for the result of reading a data file that the list names. */
int key_state_note_data(struct key_state *state, const struct vfs_result *result);

/* ---- times.c ---- */

/* Sets the times in state->file, if the history needs them. May call `done` before returning. */
void key_state_estimate_times(struct key_state *state, key_step_fn *done);

/* ---- stamps.c ---- */

/* Returns the stamp among `xattrs` that is for this key, or else one that is all zeroes. */
struct version_stamp version_stamp_find(const struct vfs_node *bucket, const char *key,
                                        struct slice xattrs);
/* Stamps the visible file as the copy of `version`, in place, unless it has been written since it
 * was read. Either is a success. -ECANCELED: the file has been removed. */
void key_state_stamp(struct key_state *state, const struct object_version *version,
                     key_step_fn *done);
/* Gives the entry of the stamped file the twin number of the version `identity` (rules/annex.h).
 * -EALREADY: it has that number. -ECANCELED: the entry has changed. */
void key_state_twin(struct key_state *state, const struct toystore_op *identity, key_step_fn *done);
/* Returns the identity in the stamp among `xattrs` if the stamp is for this key, or else none. */
struct toystore_op key_state_stamped(const struct key_state *state, struct slice xattrs);

#endif
