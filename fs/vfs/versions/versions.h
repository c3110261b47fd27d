/* The versions of the objects in a bucket (protocol/object-versions.md#annexes).
 *
 * The current version of a key is the ordinary file at that path, the *visible file*. Each version
 * also has a *data file*, a clone in a directory that no path reaches, and each key has a *version
 * list* that orders them. A key's history is derived from its list and its visible file together,
 * so it always agrees with what mounts and plain reads see:
 *
 *   - a visible file that is no unchanged copy of a version is the newest version, "null";
 *   - a missing visible file above a version with data is a delete marker.
 *
 * The rules of vfs.h apply. `bucket` is a directory for which bucket_is_marked() holds; the calls
 * use its vfs. A key is a relative path in UTF-8 that does not end with "/". Reading works on a
 * snapshot too. A change needs a vfs that is strict and durable. */
#ifndef TOYSTORE_FS_VFS_VERSIONS_VERSIONS_H
#define TOYSTORE_FS_VFS_VERSIONS_VERSIONS_H

#include "base/arena.h"
#include "rules/hidden_bucket_dirs.h"
#include "vfs/bucket_settings.h"
#include "vfs/call_result_copy.h"
#include "vfs/vfs_file_install.h"

/* The extended attribute that marks the implicit directories of a restored version's path. */
#define VERSIONS_IMPLICIT "user.s3.implicit"

enum {
    VERSIONS_MAX = 100000,      /* most versions of one key, including delete markers */
    VERSIONS_PAUSE_MAX_MS = 50, /* longest pause between two tries of a contended change */
    VERSION_ID_SIZE = 16,
    VERSION_ID_TEXT_SIZE = 2 * VERSION_ID_SIZE + 1
};

/* An S3 version ID. All zeroes is the ID "null". */
struct version_id {
    uint8_t bytes[VERSION_ID_SIZE];
};

bool version_id_is_null(const struct version_id *id);
/* Returns the ID of the delete marker that S3 shows, although none is stored, for an object whose
 * file is missing. */
struct version_id version_id_implied(void);
bool version_id_is_implied(const struct version_id *id);
bool version_id_equal(const struct version_id *a, const struct version_id *b);
/* Derives a version ID from `seed`. Equal seeds give equal IDs. */
struct version_id version_id_from(struct slice seed);
struct version_id version_id_new(const struct store_face *face);
void version_id_format(const struct version_id *id, char ret[VERSION_ID_TEXT_SIZE]);
/* Parses "null" or 32 hexadecimal digits. Returns false for any other text. */
bool version_id_parse(const char *text, struct version_id *ret);

struct version_lock {
    enum retention_mode mode;
    int64_t until_ms; /* end of the retention, since the Unix epoch; 0 with RETENTION_NONE */
    bool legal_hold;
};

/* Returns true if the lock forbids deleting its version at `now_ns`. */
bool version_lock_holds(const struct version_lock *lock, int64_t now_ns, bool bypass_governance);
/* Returns true if the retention of `other` has ended, or that of `lock` is as strict and as
 * long. */
bool version_retention_covers(const struct version_lock *lock, const struct version_lock *other,
                              int64_t now_ns);

struct object_version {
    struct version_id id;
    bool is_marker;
    /* True if the version list has this version. False for a newest version that is only implied by
     * the object's path: a file or a removal made by a mount, or while versioning was off. Its time
     * is then an estimate. */
    bool is_stored;
    uint64_t order;     /* sort key of a stored version; newer versions have greater values */
    int64_t created_ns; /* time when the version was added, and its predecessor became noncurrent */
    uint64_t size;
    struct version_lock lock;
    /* Internal unique id, which also distinguishes successive versions with the ID "null". It is
     * the name of a stored version's data file. */
    struct toystore_op identity;
    /* Directory of the version's data file, from vfs_annex_for(). Valid only within a
     * version_history. */
    const char *place;
};

/* ---- reading ---- */

struct version_history {
    struct object_version *versions; /* the object's versions, newest first */
    size_t count;
    /* vfs_result.version of the file at the object's path; zero if there is no file. */
    struct toystore_op file_version;
    /* Latest time at which the file at the object's path can have replaced the newest stored
     * version, perhaps as part of a moved directory. 0 if the file is a copy of that version. */
    int64_t replaced_ns;
    bool is_untidy; /* true if a change of the version list is under way or was interrupted */
    /* A stored "null" version that a newer file at the object's path hides; valid if its
     * `is_stored` is set. The next change drops it. */
    struct object_version hidden;
    /* Identity of the version that the object's file is marked (XATTR_VERSION) as a copy of, or
     * zero. Set only by versions_read_stored(). */
    struct toystore_op file_identity;
    struct arena arena;
};

/* Reads the history of `key` into `*ret`, which must last until `done`, and which the caller frees.
 * A key that is unknown has no versions. Changes nothing. */
void versions_read(struct vfs_node *bucket, const char *key, struct version_history *ret,
                   vfs_done_fn *done, void *arg);
/* Like versions_read(), for a program that copies a bucket: gives exactly the versions that are
 * stored, the newest first, whatever a newer or missing file at the key's path hides or adds.
 * `file_version` is set only if that file is a copy of the first one. */
void versions_read_stored(struct vfs_node *bucket, const char *key, struct version_history *ret,
                          vfs_done_fn *done, void *arg);
/* Like versions_read_stored(), for reading many keys at once: `file_version` and `file_identity`
 * are unspecified, and a list of over VFS_SMALL_MAX bytes gives -EFBIG, which bounds the memory. */
void versions_read_stored_short(struct vfs_node *bucket, const char *key,
                                struct version_history *ret, vfs_done_fn *done, void *arg);
/* Returns the version with `id`, or NULL. */
const struct object_version *version_history_find(const struct version_history *history,
                                                  const struct version_id *id);
void version_history_free(struct version_history *history);

enum versions_access { VERSIONS_INSPECT, VERSIONS_OPEN };
/* Like vfs_inspect() or vfs_inspect_open(), for the version `id` of `key`, or the current one if
 * `id` is NULL. Also describes it in `*ret`. -ENOENT: there is no such version. -ENODATA: it is a
 * delete marker. -EIO: the list has it, but its data file is lost. */
void versions_open(struct vfs_node *bucket, const char *key, const struct version_id *id,
                   enum versions_access access, struct object_version *ret, vfs_done_fn *done,
                   void *arg);

/* Like versions_open(), for a stored version with data from versions_read(). It does not read the
 * list again, so use it to visit many versions of one key. -ENOENT: the version may have been
 * deleted since, or may still be being stored; versions_open() can tell. */
void versions_open_stored(struct vfs_node *bucket, const char *key,
                          const struct object_version *version, enum versions_access access,
                          vfs_done_fn *done, void *arg);

/* Returns the S3 version ID of `file`, the file at `key`, from its cached extended attributes. */
struct version_id versions_id_of_file(const struct vfs_node *bucket, const char *key,
                                      const struct vfs_node *file);

/* ---- finding the keys that have a version list ---- */

struct versions_cursor;
/* Creates an iterator over the keys below `directory` ("" or "a/b"), in no particular order. */
struct versions_cursor *versions_cursor_new(struct vfs_node *bucket, const char *directory);
/* Passes the bucket's next versioned object key to `done`, in the result's `bytes`, which is empty
 * at the end. One call at a time, and none after an error. */
void versions_cursor_next(struct versions_cursor *cursor, vfs_done_fn *done, void *arg);
void versions_cursor_free(struct versions_cursor *cursor);

/* Looks up the hidden directory tree with the version list of each object of `bucket`. Its
 * subdirectories match those of the keys; annex_list_name_decode() turns a file's name into the
 * last component of its key. -ENOENT: the bucket has never had a version. */
void versions_tree(struct vfs_node *bucket, vfs_done_fn *done, void *arg);

/* ---- changing ---- */

enum versions_action {
    /* Makes `*file` the current version, with `version.id` and `version.lock`. The ID null replaces
     * the key's null version. If `version.id` is not null and exists already, only finishes storing
     * that version. */
    VERSIONS_PUT,
    /* Adds a delete marker with `version.id`, and removes the visible file. */
    VERSIONS_MARK,
    /* Deletes the version or marker `version.id`. If it was current, the one below it becomes the
     * visible file, unless a directory or the like has taken that path. */
    VERSIONS_DELETE,
    /* Deletes those of `pruned` that are noncurrent and have no lock, in one change. */
    VERSIONS_PRUNE,
    /* VERSIONS_RETAIN sets the retention, and VERSIONS_HOLD the legal hold, from `version.lock`.
     * They change the version `version.id`, or with `on_current` the current version. -ENODATA: it
     * is a delete marker. */
    VERSIONS_RETAIN,
    VERSIONS_HOLD,
    /* Replaces the extended attributes that `placement.attributes` selects. Addresses the version
     * as VERSIONS_RETAIN does. */
    VERSIONS_TAG,
    /* Adds `version` as it is (id, is_marker, order, created_ns and lock), with the contents of
     * `*file`, and leaves the visible file alone. The placement has the mode, owner, mtime and all
     * extended attributes. -EEXIST: a stored version has that ID. With `if_identity`, it instead
     * gives that version `*file` in place of data that is lost, and keeps its lock. */
    VERSIONS_IMPORT,
    /* Like VERSIONS_IMPORT for each of `imports`, with two puts of the list in all. If the change
     * succeeds, each version is stored unless it has a `failure`. */
    VERSIONS_IMPORT_MANY,
    /* Adds a delete marker with the time `version.created_ns`, to record when a mount displaced the
     * newest stored version. With `placement.if_version`, the marker goes below that version of the
     * object's file; without it, the file must be missing. */
    VERSIONS_KEEP_MARKER,
    /* Puts `version`, from versions_describe_data(), back into a version list that has lost it. The
     * version gets another ID if its own is taken. */
    VERSIONS_RELIST,
    /* Replaces the data file of the current version with a clone of the visible file, if that is
     * its copy. The two then share their chunks again, after the visible file's were converted. */
    VERSIONS_SHARE,
    /* Only cleans up after interrupted changes, as every other action does first. */
    VERSIONS_TIDY
};

enum versions_position {
    VERSIONS_ANYWHERE,
    VERSIONS_NONCURRENT, /* a newer stored version, or a newer file at the object's path, exists */
    VERSIONS_ALONE       /* the version is the key's only one */
};

struct pruned_version {
    struct toystore_op identity; /* identity of the stored version or delete marker to delete */
    bool is_gone; /* output: true if the version is no longer stored after the change */
};

/* A version for VERSIONS_IMPORT_MANY. The members after `attributes` start zeroed. */
struct version_import {
    /* The version to add; the change sets its `identity` and `place`. */
    struct object_version version;
    /* The version's contents, NULL for a delete marker; closed and set to NULL once used. */
    struct vfs_file *file;
    /* Attributes of the data file; `set` must be VFS_SET_EXACTLY. */
    struct vfs_attributes attributes;
    struct reply failure; /* output: the error if this version failed; the caller clears it */

    /* The remaining fields are private to versions_change(). */
    struct toystore_op fresh; /* unused identity that the next plan gives this version */
    bool may_have_data; /* true once its data file's installation has ended, even with an error */
};

struct versions_change {
    enum versions_action action;
    /* The version to add, or the ID and new lock of the one to change; see enum versions_action. A
     * new version's `created_ns` is raised to 1 ms after its predecessor's, unless that is far in
     * the future. */
    struct object_version version;
    bool on_current;
    /* True to change an existing version without touching the file at the object's path. The
     * version must then be a stored one. */
    bool leaves_file;

    /* Contents of a new version: a file from vfs_stage() or vfs_edit() on the bucket's vfs. Once
     * the file has been installed, the call closes it and sets `*file` to NULL. */
    struct vfs_file **file;
    /* Options for installing the file, as for vfs_install(). For VERSIONS_PUT and VERSIONS_MARK,
     * `exclusive` and `if_version` are conditions on the file at the object's path. */
    struct vfs_placement placement;

    /* The versions that VERSIONS_PRUNE deletes. The array must last until `done`, and keeps its
     * order. */
    struct pruned_version *pruned;
    size_t pruned_count;

    /* The versions that VERSIONS_IMPORT_MANY adds, preferably oldest first. The array and all that
     * it points to must last until `done`. */
    struct version_import *imports;
    size_t import_count;
    /* Hint that the key has no versions: saves a read if right, costs a retry if wrong. */
    bool expects_no_list;

    /* Preconditions on the version to delete or change. If one fails, the error is -ECANCELED. */
    struct toystore_op if_identity; /* identity that the version must have; zero for any */
    enum versions_position if_position;
    bool keeps_null; /* true to fail with -EACCES instead of replacing a "null" version */
    /* Called when an existing file at the object's path is stored as a version; may be NULL.
     * Returns an extended attribute for the data file, valid until the next call, or one without a
     * name to add none. */
    struct vfs_xattr (*on_adoption)(const struct vfs_result *file);

    /* Current time, for object locks: a retention has ended if its date is at most `now_ns`. With
     * 0, no retention has ended. */
    int64_t now_ns;
    /* True to override GOVERNANCE retention; also needed to lift a legal hold. */
    bool bypass_governance;
    /* True to let a GOVERNANCE retention become COMPLIANCE, with the same or a later date. */
    bool may_raise_mode;
};

/* Makes one change to the history of `key`, durably. `*ret`, if not NULL, describes the version
 * that was added, changed or deleted. The result's `created` is false if nothing had to be done.
 *
 * -EACCES: a lock forbids it. -ENOENT: the bucket was removed. -ESRCH: there is no such version.
 * -EMLINK: the key has VERSIONS_MAX versions. -EAGAIN: other clients kept changing the key. Other
 * errors are those of vfs_install(). After -ETIMEDOUT, and for a new version after any failure of
 * the store, the change may have happened. A deletion that is known to have happened succeeds, even
 * if its data could not be freed yet. */
void versions_change(struct vfs_node *bucket, const char *key, const struct versions_change *change,
                     struct object_version *ret, vfs_done_fn *done, void *arg);

/* Describes the file that versions_tie() expects at the object's path. The caller knows that it has
 * the version's contents. */
struct tied_file {
    uint64_t size;
    int64_t mtime_ns;
    /* True to allow hard links; no versions_tie() of another name may run concurrently. */
    bool may_have_links;
};

/* Marks the file at `key` as a copy of the S3 object's stored version `id`, which S3 then shows as
 * the current one. The file keeps its FILEID and mtime. Succeeds without a change if `key` has no
 * regular file with that size and mtime. -ECANCELED: the file has changed meanwhile or has other
 * names, or `id` is gone. */
void versions_tie(struct vfs_node *bucket, const char *key, const struct version_id *id,
                  struct tied_file file, vfs_done_fn *done, void *arg);

#endif
