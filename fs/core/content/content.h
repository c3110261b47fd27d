/* content: the data and attributes of a regular file that is open in this mount, or has unpublished
 * changes: the published version (the *base*), a log of local changes, and the *view* that results.
 * A file has one content, shared by all processes and all of its names.
 *
 * A content knows the name under which it is published, but nothing about its users. It reports
 * events to its inode (enum content_event). */
#ifndef TOYSTORE_FS_CONTENT_CONTENT_H
#define TOYSTORE_FS_CONTENT_CONTENT_H

#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/content/log.h"
#include "fs/core/identity/identity.h"
#include "fs/core/open/announcer.h"

/* A version of a file as the store has it. */
struct published {
    uint64_t at_ns;          /* when it was known to be the newest; see chunks/reclaim.c */
    bool born;               /* the file exists in the store */
    bool reference;          /* its data is in a file record */
    bool name_pending;       /* the entry does not refer to that record until a publication ends */
    struct toystore_op file; /* the FILEID in its directory entry */
    struct toystore_op name_op, record_op;
    struct toystore_op made_from; /* see chunks/file_record.h */
    struct blob *extra, *equal;   /* of the entry, as in struct seen */
    struct blob **names;          /* of the file record */
    size_t name_count;
    size_t sure_count; /* as in struct file_record */
    struct image image;
};

/* All contents of a file system. */
struct contents {
    struct list all;
    uint64_t loss_told_ns; /* when a failed publication was last logged */
    size_t losses_untold;  /* failures since then that were not logged */
};

/* The threads whose changes are in the log. A process that releases a lock publishes the files that
 * its threads have changed (locks/coherence.c). */
enum { CHANGERS_MAX = 8 };
struct changers {
    uint32_t threads[CHANGERS_MAX];
    size_t count;
    bool anybody; /* an unknown thread, or too many: every process counts as a changer */
};

/* Where a content comes from. */
enum content_origin {
    ORIGIN_STORED,   /* it was loaded from the store, or has been synced */
    ORIGIN_CREATED,  /* it was created through this content, and never synced */
    ORIGIN_ABANDONED /* the same, but its creation failed; only a new change tries again */
};

/* Whether the tail segment may be packed when it is full (content/pack.h). */
enum packing {
    PACK_TAIL,      /* it may */
    PACK_NEXT_TAIL, /* part of it is being published, so only the next one may */
    PACK_NOTHING    /* the log after `frozen` has more than writes at fixed offsets */
};

/* Only this module assigns to the members. content_invariant() relates them. */
struct content {
    struct fs *fs;
    struct list link;    /* in fs->contents->all */
    struct inode *inode; /* its owner */
    unsigned refs;

    /* Its identity. */
    struct slice key;        /* owned: the name under which it is published; empty: none */
    struct toystore_op file; /* FILEID; differs from the base's if another file shares that */
    enum name_state name;    /* changed only by content_name_event() */
    bool removed;            /* this mount has removed one of its names */
    uint64_t doomed_ns;      /* file with a record: when its last known name was removed; or 0 */
    struct rename_pin *pin;  /* its inode's */
    enum content_origin origin;
    int64_t made_ns; /* when this mount created it */

    /* The published version. */
    bool loaded;
    struct waitq load_waiters; /* not empty exactly while a version is being loaded */
    uint64_t known_ns;         /* a read that started before this has no newer version */
    uint64_t put_ns;           /* a read that started before this may predate our last put */
    struct published base;
    struct announcement announcement; /* keeps the chunks of the base */
    bool has_logged_freed;            /* see content/renew.c */

    /* Local changes. */
    struct image view; /* the base with the log applied */
    struct changes log;
    size_t frozen;              /* leading log entries that are being published */
    uint64_t logged, published; /* changes so far; those that no longer await publication */
    uint64_t closed;            /* a close has returned without publishing the changes up to this */
    uint64_t initial;           /* see content_defer_initial_attributes() */
    uint64_t lost_from, lost;   /* the changes in (lost_from, lost] were the last to be lost */
    uint64_t unwatched;         /* no program would learn of the loss of the changes up to this */
    struct changers changers;
    uint64_t had_bytes;   /* its largest stored size before a local truncation */
    bool replacing;       /* the log begins by truncating a non-empty file */
    struct segment *tail; /* the in-memory segment that takes new writes */
    uint64_t tail_end;    /* file offset at which its last piece ends */
    unsigned tail_pieces; /* its pieces that do not continue the previous piece */
    enum packing packing;
    size_t packed_bytes; /* of full segments that wait to be packed */
    struct outbox *outbox;

    /* Their publication. */
    struct publication *publication; /* in progress; NULL: none */
    struct waitq waiters;            /* callers waiting for a publication */
    struct list requests;            /* those among them that have passed options */
    uint64_t timer, timer_ns;
    uint64_t attributes_timer;    /* see content_publish_attributes_later() */
    bool as_record;               /* its versions get a file record, however small they are */
    bool held;                    /* published only when it is flushed */
    struct toystore_op only_over; /* publish only over this version; none: over any */
    const char *only_marked;      /* publish only over a version with this extended attribute */
    struct toystore_op orphan;    /* a record put for an inline file, whose entry was not updated */
    uint64_t failures;            /* failed publications that lost their changes */
    int failure;                  /* the last such error, reported once to each handle */

    /* Locks. A lost lock and a release can coincide. */
    bool never_sloppy;            /* it has been locked, so its puts must not create siblings */
    bool lock_lost;               /* another mount may have locked it: do not publish the log */
    bool unlocking;               /* a lock is being released: the log is published now, or lost */
    struct toystore_op locked_by; /* the session that holds its locks; puts are tied to it */

    /* Its handles. */
    unsigned writers; /* those that may change it */
    unsigned readers; /* those that have begun to read it, and have not reached its end */
    uint64_t read_ns; /* time of their last read */
};

/* Creates the content of an existing file, not yet loaded. Takes over a hold on the inode, until
 * CONTENT_CLOSED. */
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
/* Updates the announcement of the file. Call it whenever the base has changed. */
void content_announce(struct content *content);
/* Returns true if the file's deleter may have left its last version (chunks/last_version.h). */
bool content_may_find_last_version(const struct content *content);
void content_note_read(struct content *content);
/* Returns true if the fields of the content are consistent with each other. */
bool content_invariant(const struct content *content);
/* Asserts content_invariant() if the backend asks for such checks, as those of the tests do. */
static inline void content_check(const struct content *content)
{
    assert(!content->fs->face.checks_invariants || content_invariant(content));
}

/* ---- content/load.c ---- */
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
/* Like content_load(), given only a `version` of the file record. The directory entry is
 * unchanged. */
void content_load_record(struct content *content, const struct toystore_version *version,
                         void (*done)(void *arg, int error), void *arg);
static inline bool content_loading(const struct content *content)
{
    return !waitq_empty(&content->load_waiters);
}
/* Calls `done` when the current load ends. */
void content_wait_loaded(struct content *content, void (*done)(void *arg, int error), void *arg);

/* ---- content/renew.c ---- */
/* The state of a call that reads the view's extents. Zeroed at first; free `pages` at the end. */
struct content_access {
    struct page_hold pages;
    unsigned renewals;
};
/* Loads the newest version, because a chunk or page of the version `record` is gone. Then calls
 * `done`, whose caller repeats its lookups. Errors: -EIO if `record` is the newest version; -ESTALE
 * if the file no longer exists, or has been replaced too often during this access. */
void content_renew(struct content *content, struct content_access *access,
                   struct toystore_op record, waitq_fn *done, void *arg);
/* Fetches the pages that lookups in the view have just missed, and renews the content if one is
 * gone. Calls `done` from the event loop. */
void content_fetch_pages(struct content *content, struct content_access *access, waitq_fn *done,
                         void *arg);

/* ---- content/content.c ---- */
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
/* Returns true if the file is unlinked or has no name yet, so that the view is its only copy. */
bool content_nameless(const struct content *content);
/* Returns true if the file has changes to publish, which include its creation or its promotion. */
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

/* Records that `thread` (0: unknown) is about to add to the log. */
void content_note_changer(struct content *content, uint32_t thread);
/* Appends a change to the log and applies it to the view. A `time_ns` of 0 means now. */
void content_change(struct content *content, struct change change);
/* Bits of `how` in content_write(). WRITE_APPEND writes at the end of the file. A WRITE_AWAITED
 * write is undone if its publication fails (content/log.h). */
enum { WRITE_APPEND = 1, WRITE_AWAITED = 2 };
void content_write(struct content *content, uint64_t offset, struct slice data, unsigned how);
/* Begins to upload the last writes, if they are large enough for a chunk of their own. */
void content_send_tail(struct content *content);
/* An `awaited` truncation is undone if its publication fails. */
void content_truncate(struct content *content, uint64_t size, bool awaited);
/* Removes the file's capabilities, and its set-id bits as far as the CLEAR_ bits in `set_id` say.
 * A write, truncation or chown requires that. */
void content_lose_privileges(struct content *content, unsigned set_id);
/* Logs a truncation, chmod, chown, utimes or setxattr, and applies it to the view. A truncation or
 * chown also removes the file's capabilities. */
void content_setattr(struct content *content, struct change change);
/* Sets the ctime after a change of the file's names, which publishes no version by itself. */
void content_set_ctime(struct content *content, int64_t ctime_ns);
/* Marks a published file as synced (ORIGIN_STORED). Call it before its version is made durable. */
void content_note_synced(struct content *content);
/* Punches a hole. The file's times change even if the range is empty. */
void content_punch(struct content *content, uint64_t offset, uint64_t size);
/* Rebuilds the view from the base and the log. */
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
/* Notes that no program will learn whether the changes so far are published, so that their loss
 * must be reported with content_report_loss(). */
void content_note_unwatched(struct content *content);
/* Returns true if `thread` is known to have made one of the unpublished changes. */
bool content_changed_by(const struct content *content, uint32_t thread);
/* Discards all unpublished changes. */
void content_drop_all(struct content *content);
/* Discards all unpublished changes, and records `error` to be reported to the writers. A nameless
 * file keeps its view. */
void content_lose(struct content *content, int error);
/* Discards the changes if the last upload has failed and will not be retried, and returns its
 * error. Returns 0 if nothing has failed, or if there will be a retry. */
int content_lose_failed(struct content *content);

/* Changes the name under which the file is published to `key`. If that differs from the old name,
 * no version of its directory entry is known yet. */
void content_rename(struct content *content, struct slice key);
/* Records that the published version is stored at its new name as version `op`, with `extra`. */
void content_set_entry_version(struct content *content, const struct toystore_op *op,
                               struct blob *extra);
/* Gives a nameless file its first name, `key`, under which the next publication creates it.
 * content_unname() reverts that if the put fails. */
void content_name(struct content *content, struct slice key);
void content_unname(struct content *content);
/* Makes the next publication of a nameless file put a file record that lists `key`, but no entry.
 * The caller puts the reference, or calls reclaim_file(). A change must follow. */
void content_name_record(struct content *content, struct slice key);
/* Advances the state of the file's name (enum name_state) by `event`. When the file becomes
 * unlinked, its log is dropped and its handles keep the view. */
void content_name_event(struct content *content, enum name_event event);
static inline void content_unlink(struct content *content)
{
    content_name_event(content, NAME_ON_DELETED);
}
/* Updates the name state after an attempt to promote an inline file to a file record. After an
 * error, the file stays inline and is changed there. */
void content_note_promotion(struct content *content, int error);
void published_free(struct published *published);
void content_notify(struct content *content, enum content_event event);

/* ---- content/publish.c ---- */
/* Publishes the logged changes as a new version of the file, which other mounts can read. Calls
 * `done` (may be NULL) when a quorum has it, possibly before returning. */
void content_publish(struct content *content, void (*done)(void *arg, int error), void *arg);
/* Bounds the memory of the logs of all files. Call it before a write. It starts a publication if
 * the logs are long; if that must wait for the current one, it returns true and calls `go` later.
 */
bool content_limit_log(struct content *content, waitq_fn *go, void *arg);
/* Calls `done` when the publication in progress ends, without asking for another. */
void content_wait_published(struct content *content, waitq_fn *done, void *arg);
/* A twin number (rules/annex.h) for the reference that a promotion puts. It is left out if another
 * client has changed the file, so that the reference replaces another version than `over`. */
struct promotion_twin {
    uint64_t number;
    struct toystore_op over;
    bool is_put; /* set by the publication */
};
struct publish_options {
    bool as_record; /* promote the file to a file record, which it then keeps */
    bool exclusive; /* create the file only if its name is free; else -EEXIST, and keep the data */
    bool majority;  /* fail rather than make a sloppy put */
    bool durable;   /* make the puts durable, which saves a separate sync */
    /* A key that a promotion lists beside the file's name, in doubt; borrowed. May be empty. */
    struct slice further_name;
    struct promotion_twin *twin; /* borrowed; may be NULL */
};
/* Publishes the logged changes like content_publish(), with `options`. They apply to all puts of
 * the file until `done` is called. */
void content_publish_with(struct content *content, struct publish_options options, waitq_fn *done,
                          void *arg);
/* Stops all timed publications of this content. Unless `only_over` is none, a publication fails
 * with -ESTALE instead of replacing any other version. */
void content_hold(struct content *content, struct toystore_op only_over);
/* Makes publications fail with -ESTALE instead of replaying the log on a version that lacks the
 * extended attribute `name`, which must outlive the content. */
void content_require_xattr(struct content *content, const char *name);
void content_publish_later(struct content *content, unsigned ms);
/* For a close that returns at once: publishes after EMPTY_DELAY_MS, unless that happens earlier. */
void content_defer_close(struct content *content);
/* Publishes the logged changes, which must all be CHANGE_SETs of an empty file, after
 * ATTRIBUTES_DELAY_MS, unless that happens earlier. Later writes keep their own delay. */
void content_defer_initial_attributes(struct content *content);
/* Returns true if one of the two functions above has left changes unpublished. It then calls `done`
 * when their publication has ended, never before returning. The delay is not cut short. */
bool content_wait_deferred_close(struct content *content, waitq_fn *done, void *arg);
/* Publishes the logged changes of mode, owner, ACL and times, and calls `done` (may be NULL). While
 * the contents are being replaced, these changes are applied to the published contents, as far as
 * image_withhold() allows, and no publication may be in progress. Otherwise this is
 * content_publish(). */
void content_publish_attributes(struct content *content, waitq_fn *done, void *arg);
/* Does the same after ATTRIBUTES_DELAY_MS, unless a publication has begun by then. */
void content_publish_attributes_later(struct content *content);
/* Reports to the cluster's record of losses that acknowledged changes were dropped with `error`. */
void content_report_loss(struct content *content, int error);
/* Returns true if the file is open here with a version read before `before_ns`, so that it may
 * still use that version's data. */
bool content_shows(struct fs *fs, const struct toystore_op *file, uint64_t before_ns);

/* ---- content/new_files.c: the unpublished new files in the directory with a key prefix ---- */
/* Returns the wall time at which the oldest was created, or INT64_MAX if there is none. */
int64_t new_files_oldest_ns(const struct fs *fs, struct slice prefix);
/* Publishes them now. Calls `done` with 0 whatever the outcome, possibly before returning. */
void new_files_publish(struct fs *fs, struct slice prefix, waitq_fn *done, void *arg);

/* ---- content/publish_appends.c ---- */
/* Publishes the appends that a read up to `end` may return. Calls `done` with 0, possibly before
 * returning, and within a second whatever the outcome. */
void content_publish_appends(struct content *content, uint64_t end, waitq_fn *done, void *arg);

#endif
