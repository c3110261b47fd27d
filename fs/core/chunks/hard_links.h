/* hard_links: the names of a file that has a file record. The record lists them, and exists as long
 * as one of them refers to the file. chunks/hard_links.c has the rules. Each operation takes these
 * steps:
 *
 *   - link: links_add(), put the reference, links_confirm(), reply.
 *   - rename: links_add(), put the reference, links_confirm(), make the name and the record
 *     durable, delete the old name, reply, links_settle() for the old name.
 *   - unlink, and the file that a rename replaces: links_mark_in_doubt(), delete the name, reply,
 *     links_settle(). An unlink uses links_prepare_unlink() and links_settle_unlink() for these.
 *   - lookup, open: links_confirm() for a reference that its record does not list (links_lists());
 *     links_orphan() for a reference without a record.
 *   - stat: links_count(). */
#ifndef TOYSTORE_FS_CORE_CHUNKS_HARD_LINKS_H
#define TOYSTORE_FS_CORE_CHUNKS_HARD_LINKS_H

#include "fs/core/store/fs_priv.h"

#include "wire/hard_link_list.h"

enum {
    /* After links_mark_in_doubt() or links_add(), the name must be deleted within half of this
     * time, or links_mark_in_doubt() must be called again. */
    LINKS_QUIET_MS = 5 * 60 * 1000
};

enum links_change { LINKS_ADD, LINKS_CONFIRM, LINKS_IN_DOUBT, LINKS_BUCKET_COUNT };

/* A version of the file record that this mount has put. */
struct links_record {
    /* The previous version of the file record, which differs only in names and ctime. An open file
     * that has loaded it need only copy the new names and their confirmed count. */
    struct toystore_op before;
    struct toystore_op op;
    struct toystore_attributes attributes;
    struct blob *value; /* the encoded file record; borrowed until the callback returns */
    int more; /* change in the number of the file's confirmed names (those not in doubt) */
};
/* Updates `seen` to the version of its file record that a change of links has put. Does nothing if
 * `record` is NULL. */
void seen_take_links(struct seen *seen, const struct links_record *record);

/* Receives the result of a change to a file's names. `record` is the new version of the file
 * record; it is NULL after an error, and if nothing had to be put. */
typedef void links_done_fn(void *arg, int error, const struct links_record *record);
typedef void links_count_fn(void *arg, int error, unsigned count);

/* The functions below use the members `file`, `record_op`, `attributes` and `value` of `file`, as
 * read from the store. If `value` is NULL, they read the record. All arguments are copied. */

/* Adds `key` to the names in the file record, marked as in doubt (unconfirmed). Call this before
 * putting the directory entry that refers to the file. For a rename, `leaves` is the old name;
 * otherwise it is empty. Errors: -EMLINK for too many names; -ENOENT if the file was deleted. */
void links_add(struct fs *fs, const struct seen *file, struct slice key, struct slice leaves,
               links_done_fn *done, void *arg);
/* Puts the file record again, with `key` listed, to confirm that the directory entry at `key` now
 * refers to the file. The record then keeps the name even if another mount has checked the names
 * earlier. Call this before reporting the name to a caller, and before deleting another name.
 * -ENOENT: the file was deleted meanwhile, and the entry must be deleted. */
void links_confirm(struct fs *fs, const struct seen *file, struct slice key, links_done_fn *done,
                   void *arg);
/* Returns true if a new file's first name was put so late that a repair may have found its record
 * without a name. `record_op` is the record's version, whose put began at `record_ns`. Call this
 * after the name was put. */
bool links_name_is_late(struct fs *fs, const struct toystore_op *record_op, uint64_t record_ns);
/* Puts the file record again like links_confirm(), for a new file whose first name was put so late
 * that a repair may have found the record without a name. Puts nothing if the file record still has
 * the version `record_op`. */
void links_confirm_late(struct fs *fs, const struct toystore_op *file,
                        const struct toystore_op *record_op, struct slice key, links_done_fn *done,
                        void *arg);
/* Marks the name `key` in the file record as in doubt (it may not refer to the file), before that
 * name is deleted. Puts nothing if the file has no other name. May call `done` before returning. A
 * deleted file is not an error. */
void links_mark_in_doubt(struct fs *fs, const struct seen *file, struct slice key,
                         links_done_fn *done, void *arg);
/* Prepares the unlink of `key`, like links_mark_in_doubt(). If `key` is the file's only name, it
 * also moves the record that it has read into `*ret_read`, which must be zeroed and stay valid
 * until `done` is called. Release it with links_version_free(). */
struct links_version;
void links_prepare_unlink(struct fs *fs, const struct seen *file, struct slice key,
                          struct links_version *ret_read, links_done_fn *done, void *arg);
/* Prepares a delete that requires an unchanged file: *seals* the file record against writes, by
 * putting it with FLAG_CLOSING. From then on, no write is published unless the file's entries have
 * been put again (content/publish_during_conditional_delete.c). So a delete of an entry that was
 * read before this call succeeds only if the file is unchanged. -ECANCELED: the record no longer
 * has the version `file->record_op`. */
void links_seal(struct fs *fs, const struct seen *file, links_done_fn *done, void *arg);

/* Cleans up a file record after the removal of the name `key`. An empty key means that some name
 * was removed, or that the file never had one. Drops the names that do not refer to the file; if
 * none is left, deletes the record and then its chunks. `done` (may be NULL) gets the number of
 * names as soon as it is known. */
void links_settle(struct fs *fs, const struct toystore_op *file, struct slice key,
                  links_count_fn *done, void *arg);
/* Cleans up the file record after an unlink, like links_settle(). `read` is the record that
 * links_prepare_unlink() has read; this function may take it over and zero it. `tombstone` is the
 * version that has replaced the name, or none if that is unknown. For the only name of a file that
 * is not open here, the cleanup starts from `read` and `tombstone`, and shares its SYNC with those
 * of other files (chunks/unlink_sync_batch.h). */
void links_settle_unlink(struct fs *fs, const struct toystore_op *file, struct slice key,
                         struct toystore_op tombstone, struct links_version *read);
/* Deletes an unreadable file record (seen_lost()) after one of its names was removed. The other
 * names are unreadable too, and are deleted when they are next read. */
void links_delete_lost_record(struct fs *fs, const struct toystore_op *file);
/* Computes st_nlink from an encoded file record. Calls `done` before returning if no request is
 * needed. If the names cannot be read, all listed names count. */
void links_count(struct fs *fs, const struct toystore_op *file, struct slice record_value,
                 links_count_fn *done, void *arg);

/* Returns true if the encoded file record lists the name `key` itself, not in a link bucket. */
bool links_lists(struct slice record_value, struct slice key);
/* Deletes the dangling directory entry at `key`, of version `name_op`, whose file record was not
 * found, if a strict-quorum read shows that the record was deleted. `done` gets -ENOENT: the file
 * was deleted, and now the name is too; -EAGAIN: the record exists, or the name has changed; or
 * -EIO: there is no evidence of a deletion, and the name remains. A snapshot keeps the name, with
 * the same result. */
void links_orphan(struct fs *fs, const struct toystore_op *file, struct slice key,
                  const struct toystore_op *name_op, void (*done)(void *arg, int error), void *arg);

/* ---- shared by chunks/hard_links.c, chunks/hard_link_count.c and chunks/burial.c ---- */

/* A version of a file record, with its decoded list of names (hard links) in an arena. */
struct links_version {
    struct toystore_op file, op;
    struct toystore_attributes attributes;
    uint64_t time_us; /* time at which this version was put; set only by links_take() */
    struct blob *value;
    struct arena arena;
    struct file_names names;
    struct blob *put; /* the encoded record that links_put() has sent */
};

/* Reads the directory entries of a file's *in-doubt* names: those being added or removed. */
struct name_reader {
    struct fs *fs;
    struct links_version *version;
    int strict;
    /* true to also clean up the file's overflow buckets of hard links (links_check_key()), which a
     * killed mount may have left empty */
    bool checks_buckets;
    unsigned pending;
    void (*done)(struct name_reader *reader);
};

/* Reads the directory entry of each hard link that is in doubt (being added or removed), records in
 * the name whether it still refers to the file, and then calls reader->done, possibly before
 * returning. */
void name_reader_run(struct name_reader *reader);
/* Starts a background cleanup that reads the file's in-doubt names (hard links being added or
 * removed), and confirms or drops each. The cleanup does nothing if the record was put within the
 * last LINKS_QUIET_MS. */
void links_recheck(struct fs *fs, const struct toystore_op *file);

void links_get(struct fs *fs, const struct toystore_op *file, int strict, toystore_done_fn *done,
               void *arg);
/* Decodes the result of a get of a file record into `version`. Returns 0, -ENOENT if the file was
 * deleted, or another error. */
int links_take(struct links_version *version, const struct toystore_result *result);
/* Puts the file record with the hard links in version->names, if the store still has `version`. */
void links_put(struct fs *fs, struct links_version *version, toystore_done_fn *done, void *arg);
/* Reports to the chunk garbage collector that version `op` has replaced `version` of the record.
 * Call this after links_put() has succeeded. */
void links_put_done(struct fs *fs, const struct links_version *version,
                    const struct toystore_op *op);
/* Throttles unlinks of one file. If the running cleanup of its file record already covers many
 * removed names, queues `go` to be called when that cleanup ends, and returns true. Otherwise
 * returns false, and the removal may proceed. */
bool links_hold(struct fs *fs, const struct toystore_op *file, waitq_fn *go, void *arg);
/* Throttles unlinks of all files. If too many cleanups of file records after unlinks are
 * unfinished, returns true and calls `resume` from the event loop within 1 s. Otherwise returns
 * false, and the removal may proceed. */
bool links_delay(struct fs *fs, void (*resume)(void *arg), void *arg);
void links_version_free(struct links_version *version);
/* Adds `more` to the file record's count of the names in a link bucket (an overflow list of hard
 * links). With `stands`, also lists the bucket again if the record has just dropped it. */
void links_adjust_bucket_count(struct fs *fs, const struct seen *file,
                               const struct toystore_op *bucket, int more, bool stands,
                               links_done_fn *done, void *arg);
/* Stores `count` in the file record as the exact number of names in a link bucket (an overflow list
 * of hard links). The bucket must have been unchanged for some minutes. */
void links_set_bucket_count(struct fs *fs, const struct toystore_op *bucket, size_t count,
                            links_done_fn *done, void *arg);
/* Returns true if this version of a file record or link bucket was put more than LINKS_QUIET_MS
 * ago. This uses the clock of the mount that put it, so only st_nlink may depend on the result
 * (chunks/hard_links.c). */
bool links_quiet(struct fs *fs, const struct toystore_version *version);
/* Starts a background cleanup of a link bucket (an overflow list of hard links), unless one is
 * running: drops the names that no longer refer to the file, and deletes the bucket if none is
 * left. */
void links_check(struct fs *fs, const struct toystore_op *bucket);
void links_check_key(struct fs *fs, const struct toystore_op *file, struct slice bucket_key);
/* Returns the FILEID of the file to which `list`, an overflow bucket of hard links, belongs. */
struct toystore_op links_file(const struct toystore_op *list);

#endif
