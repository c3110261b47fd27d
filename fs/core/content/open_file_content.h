/* open_file_content: the data and attributes of a regular file that is open in this mount, or has
 * unpublished changes: the published version (the *base*), a log of local changes, and the *view*
 * that results. A file has one content, shared by all processes and all of its names.
 *
 * A content knows the name under which it is published, but nothing about its users. It reports
 * events to its inode (enum content_event). */
#ifndef TOYSTORE_FS_CORE_CONTENT_OPEN_FILE_CONTENT_H
#define TOYSTORE_FS_CORE_CONTENT_OPEN_FILE_CONTENT_H

#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/content/unpublished_change_log.h"
#include "fs/core/identity/inline_file_identity.h"
#include "fs/core/open/open_file_announcer.h"

/* A version of a file as the store has it. */
struct published {
    uint64_t at_ns; /* when this version was known to be the file's newest; see chunks/reclaim.c */
    bool born;      /* true if the file exists in the store */
    /* true if the file has a file record; false if its data is in the directory entry */
    bool reference;
    /* true until a publication makes the directory entry refer to the file record */
    bool name_pending;
    struct toystore_op file; /* the FILEID in the file's directory entry */
    struct toystore_op name_op, record_op;
    /* version of the inline file from which the file record was made */
    struct toystore_op made_from;
    /* the entry's rename metadata (seen.extra), and the op ids of its identical siblings */
    struct blob *extra, *equal;
    struct blob **names; /* keys of the hard links that the file record lists */
    size_t name_count;
    /* number of hard links at the front of `names` that are confirmed to refer to the file */
    size_t sure_count;
    struct image image;
};

/* All contents of a file system. */
struct contents {
    struct list all;
    uint64_t loss_told_ns; /* when a failed publication was last logged */
    size_t losses_untold;  /* failed publications that were not logged since `loss_told_ns` */
};

/* The threads whose changes are in the log. A process that releases a lock publishes the files that
 * its threads have changed (locks/cache_coherence.c). */
enum { CHANGERS_MAX = 8 };
struct changers {
    uint32_t threads[CHANGERS_MAX];
    size_t count;
    /* true after an unknown thread, or too many: every process then counts as a writer */
    bool anybody;
};

/* Whether an open file was loaded from the store or newly created by this mount. */
enum content_origin {
    ORIGIN_STORED,   /* the file was loaded from the store, or has been synced */
    ORIGIN_CREATED,  /* the file was created by this mount, and never synced */
    ORIGIN_ABANDONED /* storing the new file has failed; only a further change tries again */
};

/* Whether the tail segment may be packed when it is full (content/pack_small_writes.h). */
enum packing {
    PACK_TAIL, /* the segment that takes new writes may be repacked in file order once it is full */
    /* part of the current segment is being published, so only the next may be repacked */
    PACK_NEXT_TAIL,
    PACK_NOTHING /* no repacking: the pending changes are not all writes at fixed offsets */
};

/* An open regular file: its published version (`base`), the `log` of local changes, and the
 * resulting `view`. Only this module assigns to the members. content_invariant() relates them. */
struct content {
    struct fs *fs;
    struct list link;    /* in fs->contents->all */
    struct inode *inode; /* the inode that owns this content */
    unsigned refs;

    /* The file's identity. */
    /* key of the directory entry under which the file is published; owned; empty: none */
    struct slice key;
    /* the file's FILEID; differs from the stored one (base.file) if another file shares that id */
    struct toystore_op file;
    /* whether the file still has a name; changed only by content_name_event() */
    enum name_state name;
    bool removed; /* true if this mount has removed one of the file's names */
    /* when the last known name of a file with a file record was removed; otherwise 0 */
    uint64_t doomed_ns;
    struct rename_pin *pin; /* the inode's count of local renames in progress, with their waiters */
    enum content_origin origin;
    int64_t made_ns; /* wall time at which this mount created the file */

    /* true once a stored version of the file is in `base`, or the file was created here */
    bool loaded;
    /* callers that wait for a version to load; empty exactly if none is loading */
    struct waitq load_waiters;
    /* a store read that started before this time cannot return a newer version than `base` */
    uint64_t known_ns;
    /* a store read that started before this time may miss this mount's last put of the file */
    uint64_t put_ns;
    struct published base;
    /* announces the file as open, so that the chunks of `base` are not deleted */
    struct announcement announcement;
    bool has_logged_freed; /* true once it was logged that this open file's data has been freed */

    /* ---- local changes ---- */

    struct image view; /* the file as local programs see it: `base` with `log` applied */
    struct changes log;
    size_t frozen; /* number of changes at the front of the change log that are being published */
    /* numbers of changes ever logged, and of those that no longer await publication */
    uint64_t logged, published;
    /* change log sequence number up to which a close has returned without publishing */
    uint64_t closed;
    /* change log sequence number of the last deferred attribute change of a new, empty file */
    uint64_t initial;
    /* the most recently lost changes have the sequence numbers (lost_from, lost] */
    uint64_t lost_from, lost;
    /* change log sequence number up to which no program would get an error if changes were lost */
    uint64_t unwatched;
    struct changers changers;
    uint64_t had_bytes; /* the file's largest stored size before a local truncation */
    /* true if the unpublished changes begin by truncating a non-empty file, to rewrite it */
    bool replacing;
    /* the memory buffer (segment) to which the data of new writes is appended */
    struct segment *tail;
    /* file offset at which the last write into the current write buffer (`tail`) ends */
    uint64_t tail_end;
    unsigned tail_pieces; /* number of non-sequential writes in the current write buffer (`tail`) */
    enum packing packing;
    /* bytes in full segments that wait to be repacked in file order (content/pack_small_writes.h)
     */
    size_t packed_bytes;
    struct outbox *outbox;

    /* Publication of the local changes. */
    /* the commit of logged changes to the store that is in progress; NULL: none */
    struct publication *publication;
    struct waitq waiters; /* callers waiting for a publication */
    /* options (struct publish_request) of the callers that wait in content_publish_with() */
    struct list requests;
    uint64_t timer, timer_ns;
    /* timer that publishes changed attributes (content_publish_attributes_later()) */
    uint64_t attributes_timer;
    bool as_record; /* true if the file is stored with a file record, however small it is */
    bool held;      /* true if no timer publishes the file, but only a flush */
    /* publications may replace only this version of the file; none: any version */
    struct toystore_op only_over;
    /* name of an extended attribute that the replaced file version must have; NULL: none */
    const char *only_marked;
    /* version of a file record put for an inline file whose directory entry was not updated */
    struct toystore_op orphan;
    uint64_t failures; /* number of failed publications that lost their changes */
    int failure; /* error of the last publication that lost changes; reported once to each handle */

    /* Locks. A lost lock and a release can coincide. */
    /* true once the file has been locked: sloppy-quorum puts could create siblings */
    bool never_sloppy;
    /* true if another mount may have taken the file's lock, so the log must not be published */
    bool lock_lost;
    /* true while a file lock is being released: unpublished changes are stored now, or discarded */
    bool unlocking;
    /* the session that holds the file's locks; puts fail once it has ended */
    struct toystore_op locked_by;

    /* ---- open handles ---- */

    unsigned writers; /* number of open handles that may change the file */
    /* number of open handles that have begun to read the file, and not reached its end */
    unsigned readers;
    uint64_t read_ns; /* time of the last read through any handle */
};

/* Creates the content of an existing file, not yet loaded. Takes over the caller's reference to the
 * inode, until the content is freed (CONTENT_CLOSED). */
struct content *content_new(struct fs *fs, struct inode *inode, struct rename_pin *pin,
                            struct slice key, const struct toystore_op *file);
/* Creates the content of a new, unpublished file. Takes over `xattrs`. */
struct content *content_new_unpublished(struct fs *fs, struct inode *inode, struct rename_pin *pin,
                                        struct slice key,
                                        const struct toystore_attributes *attributes,
                                        struct blob *xattrs);
struct content *content_ref(struct content *content);
void content_unref(struct content *content);
/* Adds `writers` and `readers` (+1, 0 or -1) to the counts of handles that write and read the
 * file. */
void content_count_handles(struct content *content, int writers, int readers);
/* Updates the cluster-wide announcement that this file is open, which protects its chunks from
 * deletion. Call it whenever content->base has changed. */
void content_announce(struct content *content);
/* Returns true if a mount that deletes this open file may have saved a copy of its last version
 * (chunks/deleted_open_file_record.h). */
bool content_may_find_last_version(const struct content *content);
void content_note_read(struct content *content);
/* Returns true if the fields of the content are consistent with each other. */
bool content_invariant(const struct content *content);
/* Asserts content_invariant() if the backend asks for such checks, as those of the tests do. */
static inline void content_check(const struct content *content)
{
    assert(!content->fs->face.checks_invariants || content_invariant(content));
}

/* ---- content/load_file_version.c ---- */
/* Loads the file version `seen` as the content's base, and rebuilds the view. The previous version
 * stays in use until the load is complete. If a load is in progress, only waits for that one. May
 * call `done` before returning. */
void content_load(struct content *content, const struct seen *seen,
                  void (*done)(void *arg, int error), void *arg);
/* Loads the file version `seen` as the base, unless the loaded version is at least as new: a read
 * that overlapped a load or a publication may return an older version. With `follows`, switches
 * only to a version that appends to the current one. -ESTALE: the file was removed meanwhile. */
void content_revalidate(struct content *content, const struct seen *seen, bool follows,
                        void (*done)(void *arg, int error), void *arg);
/* Loads `version` of the file record as the open file's base, like content_load(). The directory
 * entry is unchanged. */
void content_load_record(struct content *content, const struct toystore_version *version,
                         void (*done)(void *arg, int error), void *arg);
static inline bool content_loading(const struct content *content)
{
    return !waitq_empty(&content->load_waiters);
}
/* Calls `done` when the file version that is being loaded has loaded, or has failed to. */
void content_wait_loaded(struct content *content, void (*done)(void *arg, int error), void *arg);

/* ---- content/reload_stale_version.c ---- */
/* The state of a call that reads an open file's extents. Zero it first; free `pages` at the end. */
struct content_access {
    struct page_hold pages;
    unsigned renewals;
};
/* Loads the file's newest version, because a chunk or extent page of the version `record` is gone.
 * Then calls `done`, which should repeat its extent lookups. Errors: -EIO if `record` is the newest
 * version; -ESTALE if the file no longer exists, or has been replaced too often during this
 * access. */
void content_renew(struct content *content, struct content_access *access,
                   struct toystore_op record, waitq_fn *done, void *arg);
/* Fetches the extent pages that offset lookups through `access` did not find in memory. If one is
 * gone, loads the file's newest version (content_renew()). Calls `done` from the event loop. */
void content_fetch_pages(struct content *content, struct content_access *access, waitq_fn *done,
                         void *arg);

/* ---- content/open_file_content.c ---- */
/* Returns true if the file has lost its last name, so that changes are no longer published. */
static inline bool content_is_unlinked(const struct content *content)
{
    return content->name == NAME_UNLINKED || content->name == NAME_LOST;
}
/* Returns true if the file was not found, but may only have been renamed. It refuses changes. */
static inline bool content_is_lost(const struct content *content)
{
    return content->name == NAME_LOST;
}
/* Returns true if the file is unlinked or has no name yet, so that its current contents exist only
 * in this mount. */
bool content_nameless(const struct content *content);
/* Returns true if the file has changes to publish, which include its creation, or its move from
 * inline data to a file record. */
bool content_dirty(const struct content *content);
/* Returns the milliseconds that a publication must still wait for the pending deletion of the file
 * record, or 0 if none is pending. That deletion fails only if another mount is adding a link. */
unsigned content_doomed_ms(const struct content *content);
/* Returns true if this mount has an unpublished new file in the directory with this prefix. */
bool content_made_in(const struct fs *fs, struct slice prefix);
/* Returns the op id that identifies the published version to readers. */
static inline const struct toystore_op *content_op(const struct content *content)
{
    return content->base.reference ? &content->base.record_op : &content->base.name_op;
}
bool content_matches(const struct content *content, const struct seen *seen);
/* Returns a nonzero hash that identifies the published version of the file. */
uint64_t content_version(const struct content *content);
/* Returns true if the file can be published inline, in its directory entry, without a file record.
 */
bool content_small(const struct content *content);

/* Records that `thread` (0: unknown) is about to change the open file. */
void content_note_changer(struct content *content, uint32_t thread);
/* Appends a change to the log and applies it to the view. A `time_ns` of 0 means now. */
void content_change(struct content *content, struct change change);
/* Bits of `how` in content_write(). WRITE_APPEND writes at the end of the file. A WRITE_AWAITED
 * write is undone if its publication fails (content/unpublished_change_log.h). */
enum { WRITE_APPEND = 1, WRITE_AWAITED = 2 };
void content_write(struct content *content, uint64_t offset, struct slice data, unsigned how);
/* Begins to upload the last writes, if they are large enough for a chunk of their own. */
void content_send_tail(struct content *content);
/* Logs a truncation of the file to `size`. If `awaited`, it is undone if its publication fails. */
void content_truncate(struct content *content, uint64_t size, bool awaited);
/* Removes the file's capabilities, and its set-id bits as far as the CLEAR_ bits in `set_id` say.
 * A write, truncation or chown requires that. */
void content_lose_privileges(struct content *content, unsigned set_id);
/* Logs a truncation, chmod, chown, utimes or setxattr, and applies it to the view. A truncation or
 * chown also removes the file's capabilities. */
void content_setattr(struct content *content, struct change change);
/* Sets the ctime after a change of the file's names, which publishes no version by itself. */
void content_set_ctime(struct content *content, int64_t ctime_ns);
/* Makes a file that this mount has created and published count as one from the store
 * (ORIGIN_STORED), and no longer as new and never synced. Call it before its version is made
 * durable. */
void content_note_synced(struct content *content);
/* Punches a hole. The file's times change even if the range is empty. */
void content_punch(struct content *content, uint64_t offset, uint64_t size);
/* Rebuilds the local view of the file by replaying its unpublished changes on the base version. */
void content_rebase(struct content *content);
/* Drops the first `count` changes of the log. */
void content_drop_log(struct content *content, size_t count);

/* Returns true if changes that failed to upload or publish are kept for a retry, which is the case
 * while the file is open for writing. Otherwise they are lost. */
bool content_keeps(const struct content *content);
/* Marks the unpublished changes so that they are discarded, not retried, if their publication
 * fails. Call it before a lock is released, so that writes made under the lock are not published
 * after the next holder's writes. */
void content_unlock(struct content *content);
/* Forbids sloppy-quorum puts of the file from now on. Call it before the file is locked. */
void content_note_lock(struct content *content);
/* Ties the file's puts to the session that holds its locks; none: it is not locked. */
void content_set_lock_session(struct content *content, struct toystore_op session);
/* Discards the unpublished changes with -EIO, because this mount has lost the file's locks. A
 * publication in progress is marked to fail instead. */
void content_lose_locks(struct content *content);
/* Records that no program will get the result of publishing the changes so far, so that their loss
 * must be reported with content_report_loss(). */
void content_note_unwatched(struct content *content);
/* Returns true if `thread` is known to have made one of the unpublished changes. */
bool content_changed_by(const struct content *content, uint32_t thread);
/* Discards all unpublished changes. */
void content_drop_all(struct content *content);
/* Discards all unpublished changes, and records `error` to be reported to the writers. A file
 * without a name keeps its local contents. */
void content_lose(struct content *content, int error);
/* Discards the changes if the last upload has failed and will not be retried, and returns its
 * error. Returns 0 if nothing has failed, or if there will be a retry. */
int content_lose_failed(struct content *content);

/* Changes the name under which the file is published to `key`. If that differs from the old name,
 * no version of its directory entry is known yet. */
void content_rename(struct content *content, struct slice key);
/* After a rename, records the version `op` and the rename metadata `extra` (as in struct seen) of
 * the file's new directory entry. */
void content_set_entry_version(struct content *content, const struct toystore_op *op,
                               struct blob *extra);
/* Gives a nameless file its first name, `key`, under which the next publication creates it.
 * content_unname() reverts that if the put fails. */
void content_name(struct content *content, struct slice key);
void content_unname(struct content *content);
/* Makes the next publication of a nameless file put a file record that lists the name `key`, but no
 * directory entry. The caller must then log a change, and either put the entry or delete the file
 * with reclaim_file(). */
void content_name_record(struct content *content, struct slice key);
/* Updates whether the file still has a name (enum name_state) after `event`. When the file becomes
 * unlinked, its change log is dropped, and its handles keep the local contents. */
void content_name_event(struct content *content, enum name_event event);
static inline void content_unlink(struct content *content)
{
    content_name_event(content, NAME_ON_DELETED);
}
/* Updates content->name (enum name_state) after an attempt to give an inline file a file record.
 * After an error, the file stays inline and is changed there. */
void content_note_promotion(struct content *content, int error);
void published_free(struct published *published);
void content_notify(struct content *content, enum content_event event);

/* ---- content/publish_file_changes.c ---- */
/* Publishes the logged changes as a new version of the file, which other mounts can read. Calls
 * `done` (may be NULL) when a quorum has it, possibly before returning. */
void content_publish(struct content *content, void (*done)(void *arg, int error), void *arg);
/* Bounds the memory of the change logs of all files; call it before a write. Starts a publication
 * if the logs are long. If that must wait for the publication in progress, returns true and calls
 * `go` later. */
bool content_limit_log(struct content *content, waitq_fn *go, void *arg);
/* Calls `done` when the publication in progress ends, without asking for another. */
void content_wait_published(struct content *content, waitq_fn *done, void *arg);
/* A twin number (rules/hidden_bucket_dirs.h) to store in the directory entry when an inline file is
 * promoted to a file record. It is left out if another client has changed the file, so that the
 * entry replaces another version than `over`. */
struct promotion_twin {
    uint64_t number;
    struct toystore_op over;
    /* output: true if `number`, which marks clones of one S3 object version, was stored */
    bool is_put;
};
struct publish_options {
    bool as_record; /* promote the file to a file record, which it then keeps */
    bool exclusive; /* create the file only if its name is free; else -EEXIST, and keep the data */
    bool majority;  /* fail rather than use a sloppy quorum */
    bool durable;   /* make the puts durable, which saves a separate sync */
    /* Key of a hard link about to be created, which the new file record lists as unconfirmed;
     * borrowed. May be empty. */
    struct slice further_name;
    /* number that marks clones of one S3 object version (rules/hidden_bucket_dirs.h), to store when
     * an inline file gets a file record; borrowed; NULL: none */
    struct promotion_twin *twin;
};
/* Publishes the logged changes like content_publish(), with `options`. They apply to all puts of
 * the file until `done` is called. */
void content_publish_with(struct content *content, struct publish_options options, waitq_fn *done,
                          void *arg);
/* Stops timers from publishing the file's changes, so that only a flush does. Unless `only_over` is
 * none, a publication fails with -ESTALE instead of replacing any other version. */
void content_hold(struct content *content, struct toystore_op only_over);
/* Makes publications fail with -ESTALE instead of replaying the log on a version that lacks the
 * extended attribute `name`, which must outlive the content. */
void content_require_xattr(struct content *content, const char *name);
void content_publish_later(struct content *content, unsigned ms);
/* Schedules the file's publication after EMPTY_DELAY_MS, unless it is published earlier. For a
 * close that returns at once. */
void content_defer_close(struct content *content);
/* Schedules the publication of an empty file's logged changes, which must all set attributes
 * (CHANGE_SET), after ATTRIBUTES_DELAY_MS at the latest. Later writes keep their own delay. */
void content_defer_initial_attributes(struct content *content);
/* Returns true if content_defer_close() or content_defer_initial_attributes() has left changes
 * unpublished. It then calls `done` when their publication has ended, never before returning. The
 * delay is not cut short. */
bool content_wait_deferred_close(struct content *content, waitq_fn *done, void *arg);
/* Publishes the logged changes of mode, owner, ACL and times, and calls `done` (may be NULL). If
 * the file was truncated to be rewritten (`replacing`), applies only these changes to the old
 * stored data, except for mode bits that would expose it (image_withhold()); no publication may
 * then be in progress. Otherwise this is content_publish(). */
void content_publish_attributes(struct content *content, waitq_fn *done, void *arg);
/* Schedules content_publish_attributes() after ATTRIBUTES_DELAY_MS, unless a publication has begun
 * by then. */
void content_publish_attributes_later(struct content *content);
/* Reports to the cluster's record of losses that acknowledged changes were dropped with `error`. */
void content_report_loss(struct content *content, int error);
/* Returns true if this file system has `file` open with a version that was read before `before_ns`,
 * and may therefore still read that version's chunks. */
bool content_shows(struct fs *fs, const struct toystore_op *file, uint64_t before_ns);

/* ---- content/unpublished_new_files.c: the unpublished new files in the directory with a key
 * prefix ---- */
/* Returns the wall time at which the directory's oldest unpublished file was created, or INT64_MAX
 * if there is none. */
int64_t new_files_oldest_ns(const struct fs *fs, struct slice prefix);
/* Publishes the directory's unpublished new files now. Calls `done` with 0 whatever the outcome,
 * possibly before returning. */
void new_files_publish(struct fs *fs, struct slice prefix, waitq_fn *done, void *arg);

/* ---- content/publish_appends.c ---- */
/* Before a read up to offset `end`, publishes the local appends that the read may return. Calls
 * `done` with 0, possibly before returning, and within a second whatever the outcome. */
void content_publish_appends(struct content *content, uint64_t end, waitq_fn *done, void *arg);

#endif
