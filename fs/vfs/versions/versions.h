/* The versions of the objects in a bucket (PROTOCOL 26).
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
#include "rules/annex.h"
#include "vfs/bucket_settings.h"
#include "vfs/reply.h"
#include "vfs/vfs_install.h"

/* The extended attribute that marks the implicit directories of a restored version's path. */
#define VERSIONS_IMPLICIT "user.s3.implicit"

enum {
    VERSIONS_MAX = 100000,      /* of one key, with its delete markers */
    VERSIONS_PAUSE_MAX_MS = 50, /* between two tries of a change that waits for another */
    VERSION_ID_SIZE = 16,
    VERSION_ID_TEXT_SIZE = 2 * VERSION_ID_SIZE + 1
};

/* All zeroes is the ID "null". */
struct version_id {
    uint8_t bytes[VERSION_ID_SIZE];
};

bool version_id_is_null(const struct version_id *id);
struct version_id version_id_implied(void); /* of the delete marker that is a missing file */
bool version_id_is_implied(const struct version_id *id);
bool version_id_equal(const struct version_id *a, const struct version_id *b);
struct version_id version_id_from(struct slice seed); /* equal seeds give equal IDs */
struct version_id version_id_new(const struct store_face *face);
void version_id_format(const struct version_id *id, char ret[VERSION_ID_TEXT_SIZE]);
bool version_id_parse(const char *text, struct version_id *ret); /* "null", or 32 hex digits */

struct version_lock {
    enum retention_mode mode;
    int64_t until_ms; /* since 1970; 0 with RETENTION_NONE */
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
    /* False for the newest version if it exists only as the state of the visible file: a file or a
     * removal that was made while versioning was off, or by a mount. Its time is an estimate. */
    bool is_stored;
    uint64_t order;     /* of a stored version: greater for each newer one */
    int64_t created_ns; /* when it was added, and the version below it became noncurrent */
    uint64_t size;
    struct version_lock lock;
    /* Tells apart the versions that have had the ID "null". It names the data file of a stored
     * version. */
    struct toystore_op identity;
    const char *place; /* the data file's directory (vfs_annex_for()); only in a version_history */
};

/* ---- reading ---- */

struct version_history {
    struct object_version *versions; /* the current one first */
    size_t count;
    struct toystore_op file_version; /* of the visible file, as in vfs_result; none: no file */
    /* If the visible file is no copy of the newest stored version: the latest time at which it can
     * have replaced that version, perhaps as part of a directory that was moved. Otherwise 0. */
    int64_t replaced_ns;
    bool is_untidy; /* a change is under way, or was interrupted */
    /* If it `is_stored`: a null version that the visible file hides. The next change drops it. */
    struct object_version hidden;
    /* Only from versions_read_stored(): the identity in the visible file's stamp, or none. */
    struct toystore_op file_identity;
    struct arena arena;
};

/* Reads the history of `key` into `*ret`, which must last until `done`, and which the caller frees.
 * A key that is unknown has no versions. Changes nothing. */
void versions_read(struct vfs_node *bucket, const char *key, struct version_history *ret,
                   vfs_done_fn *done, void *arg);
/* Like versions_read(), for a program that copies a bucket: gives exactly the versions that are
 * stored, the newest first, whatever the visible file hides or adds. `file_version` is set only if
 * that file is a copy of the first one. */
void versions_read_stored(struct vfs_node *bucket, const char *key, struct version_history *ret,
                          vfs_done_fn *done, void *arg);
/* Like versions_read_stored(), for reading many keys at once: `file_version` and `file_identity`
 * are unspecified, and a list of over VFS_SMALL_MAX bytes gives -EFBIG, which bounds the memory. */
void versions_read_stored_short(struct vfs_node *bucket, const char *key,
                                struct version_history *ret, vfs_done_fn *done, void *arg);
const struct object_version *version_history_find(const struct version_history *history,
                                                  const struct version_id *id); /* or NULL */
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
    /* These set one part of the lock of `version.id`, or with `on_current` of the current version,
     * to that of `version.lock`. -ENODATA: it is a delete marker. */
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
    /* Records when a mount displaced the newest stored version, as a delete marker with the time
     * `version.created_ns`. With `placement.if_version`, the marker goes below that visible file;
     * without it, the file must be missing. */
    VERSIONS_KEEP_MARKER,
    /* Puts `version`, from versions_describe_data(), back into a list that has lost it. It gets
     * another ID if its own is taken. */
    VERSIONS_RELIST,
    /* Replaces the data file of the current version with a clone of the visible file, if that is
     * its copy. The two then share their chunks again, after the visible file's were converted. */
    VERSIONS_SHARE,
    /* Only cleans up after interrupted changes, as every other action does first. */
    VERSIONS_TIDY
};

enum versions_position {
    VERSIONS_ANYWHERE,
    VERSIONS_NONCURRENT, /* below a stored version, or below a visible file */
    VERSIONS_ALONE       /* the key's only version */
};

struct pruned_version {
    struct toystore_op identity; /* of a stored version or marker */
    bool is_gone;                /* set by a successful change: the version is no longer stored */
};

/* A version for VERSIONS_IMPORT_MANY. The members behind `attributes` start zeroed. */
struct version_import {
    struct object_version version; /* without an identity; the change uses that and `place` */
    struct vfs_file *file; /* NULL for a marker; closed and set to NULL once it has been used */
    struct vfs_attributes attributes; /* VFS_SET_EXACTLY */
    struct reply failure;             /* of this version alone; the caller clears it */

    /* Private. */
    struct toystore_op fresh; /* the identity that the next plan gives it */
    bool may_have_data;       /* the installation of its data file has ended, either way */
};

struct versions_change {
    enum versions_action action;
    /* `created_ns` is the time of a new version or marker. It is raised to follow the version below
     * by a millisecond, unless that one is far in the future. */
    struct object_version version;
    bool on_current;
    /* For a change of an existing version: it must be a stored one, and the visible file stays as
     * it is. */
    bool leaves_file;

    /* A staged or edited file on the bucket's vfs. Once the file has been installed, the call
     * closes it and sets `*file` to NULL. */
    struct vfs_file **file;
    /* As for vfs_install(). `exclusive` and `if_version` are conditions on the visible file, for
     * VERSIONS_PUT and VERSIONS_MARK. */
    struct vfs_placement placement;

    /* For VERSIONS_PRUNE. The array must last until `done`, and keeps its order. */
    struct pruned_version *pruned;
    size_t pruned_count;

    /* For VERSIONS_IMPORT_MANY, preferably the oldest first. All of it must last until `done`. */
    struct version_import *imports;
    size_t import_count;
    bool expects_no_list; /* saves a read if the key has no versions; otherwise costs a retry */

    /* Conditions on the version that is deleted or changed; else -ECANCELED. */
    struct toystore_op if_identity; /* none: any */
    enum versions_position if_position;
    bool keeps_null; /* -EACCES instead of replacing a null version */
    /* Called when an existing visible file is stored as a version; may be NULL. Returns an extended
     * attribute for the data file, valid until the next call, or one without a name to add none. */
    struct vfs_xattr (*on_adoption)(const struct vfs_result *file);

    /* For locks. A retention has ended if its date is at most `now_ns`; with 0, none has. */
    int64_t now_ns;
    bool bypass_governance; /* also needed to lift a legal hold */
    bool may_raise_mode;    /* GOVERNANCE may become COMPLIANCE, with a date that is no earlier */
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

/* The visible file whose contents the caller knows to be those of a version. */
struct tied_file {
    uint64_t size;
    int64_t mtime_ns;
    bool may_have_links; /* no tie of another of its names runs at the same time */
};

/* Marks the file at `key` as a copy of the S3 object's stored version `id`, which S3 then shows as
 * the current one. The file keeps its FILEID and mtime. Succeeds without a change if `key` has no
 * regular file with that size and mtime. -ECANCELED: the file has changed meanwhile or has other
 * names, or `id` is gone. */
void versions_tie(struct vfs_node *bucket, const char *key, const struct version_id *id,
                  struct tied_file file, vfs_done_fn *done, void *arg);

#endif
