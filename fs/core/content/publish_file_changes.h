/* publish_file_changes: the state and the steps of a *publication*, which commits an open file's
 * logged changes to the store as a new version. Each step starts an operation, and chooses the next
 * step when that operation ends. */
#ifndef TOYSTORE_FS_CORE_CONTENT_PUBLISH_FILE_CHANGES_H
#define TOYSTORE_FS_CORE_CONTENT_PUBLISH_FILE_CHANGES_H

#include "fs/core/chunks/compaction.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/content/open_file_content.h"

struct publication;
typedef void publish_step_fn(struct publication *publication);

/* A large file takes the steps in this order; an inline file goes from PREPARE to NAME.
 *
 *   WAIT         for a load, a local rename or a pending delete; then freezes the log
 *   PREPARE      chooses between an inline file and a file record
 *   CHUNKS       uploads the data that no chunk holds
 *   ANEW         uploads again what was stored for another FILEID or session
 *   PAGES        merges extents into the pages, if the record has many
 *   COMPACT      rewrites sparse chunks and fragmented ranges, if there are too many
 *   GARBAGE      lists the chunks and pages that only the replaced version uses
 *   SYNC_DATA    makes the new chunks durable, if the record replaces another, has many, or is
 *                for an fsync
 *   RECORD       puts the file record
 *   RENEW        puts the file's entries again, if a conditional delete has sealed the record
 *   RIVAL        reads the record that was there instead of the expected one
 *   SYNC_RECORD  makes a new record durable, if it replaces inline data
 *   REFERENCE    puts the entry that refers to a new record
 *   NAME         puts an inline file
 *   CONFLICT     reads the entry that was there instead, and follows a renamed file
 *   REBASE       replays the log on the version that was loaded
 *   RETIRED      waits to learn whether the file's locks have survived their session
 *   END          checks the parent of a new file
 *   DONE         updates the content, and wakes the waiters */
#define STATE(name) PUBLISH_##name
#define TO(name)    (1u << PUBLISH_##name)
#define PUBLISH_STATES(S)                                                                          \
    S(NEW, NULL, TO(WAIT))                                                                         \
    S(WAIT, publication_wait, TO(WAIT) | TO(PREPARE))                                              \
    S(PREPARE, prepare, TO(NAME) | TO(CHUNKS) | TO(END))                                           \
    S(CHUNKS, publish_chunks, TO(ANEW) | TO(END))                                                  \
    S(ANEW, publish_anew, TO(PAGES) | TO(END))                                                     \
    S(PAGES, publish_pages, TO(COMPACT) | TO(RIVAL) | TO(END))                                     \
    S(COMPACT, publish_compact, TO(GARBAGE))                                                       \
    S(GARBAGE, publish_garbage, TO(SYNC_DATA) | TO(RIVAL) | TO(END))                               \
    S(SYNC_DATA, publish_sync_data, TO(RECORD) | TO(END))                                          \
    S(RECORD, publish_record,                                                                      \
      TO(SYNC_RECORD) | TO(RENEW) | TO(RIVAL) | TO(RETIRED) | TO(CHUNKS) | TO(END))                \
    S(RENEW, publish_renew, TO(RENEW) | TO(RECORD) | TO(END))                                      \
    S(RIVAL, publish_rival, TO(RECORD) | TO(CHUNKS) | TO(CONFLICT) | TO(REBASE) | TO(END))         \
    S(SYNC_RECORD, publish_sync_record, TO(REFERENCE) | TO(END))                                   \
    S(REFERENCE, publish_name, TO(CONFLICT) | TO(RETIRED) | TO(END))                               \
    S(NAME, publish_name, TO(CONFLICT) | TO(RETIRED) | TO(END))                                    \
    S(CONFLICT, publish_conflict, TO(CONFLICT) | TO(REBASE) | TO(RECORD) | TO(PREPARE) | TO(END))  \
    S(REBASE, publish_rebase, TO(PREPARE) | TO(END))                                               \
    S(RETIRED, publish_retired, TO(PREPARE) | TO(END))                                             \
    S(END, publication_end, TO(DONE))                                                              \
    S(DONE, publication_done, 0)
enum publish_step { PUBLISH_STATES(OPERATION_ENUM) };

/* The changes that a publication takes from the log. */
enum publish_scope {
    PUBLISH_ALL,
    /* only a new file's first attribute changes (content_defer_initial_attributes()) */
    PUBLISH_INITIAL,
    /* only attribute changes, ahead of earlier writes; no logged change counts as published */
    PUBLISH_ATTRIBUTES
};

/* One publication: applies the changes that were logged before it began to the newest version. */
struct publication {
    uint8_t state; /* the current step, an enum publish_step */
    enum publish_scope scope;
    /* mode bits that would expose the file's old data, and so stay cleared until the new data is
     * published (image_withhold()) */
    uint32_t withheld;
    struct fs *fs;
    struct content *content; /* reference to the open file that is being published */
    struct image target;     /* the version to publish */
    uint64_t upto; /* sequence number of the last logged change that this publication covers */
    uint64_t from_ns, until_ns;
    uint64_t timer; /* timer that ends the wait for a pending delete of the file record; 0: none */
    int64_t mtime_ns; /* mtime of the file version to which the log is applied */
    unsigned conflicts;
    uint64_t looked_at; /* hash of the key of the directory entry that was read after a conflict */
    struct trail trail;
    size_t pending;  /* number of chunk and page transfers in progress */
    int error;       /* negative errno of a failed upload, or of the whole publication; 0: none */
    const char *why; /* cause of the failure for the log, if the errno does not explain it */
    bool last_try;   /* true if a retry would fail too, or would apply the changes twice */
    bool was_born;
    bool durable;                /* true if the put in flight is a durable put */
    struct toystore_op unsynced; /* op id of a durable put whose sync has timed out */
    /* callback for the outcome of the durable put whose sync has timed out (`unsynced`) */
    toystore_done_fn *put_done;
    struct blob *extra; /* rename metadata (seen.extra) of the directory entry that is being put */
    bool replaces; /* true if the file record being put replaces the record of the base version */
    /* version of the inline file from which the file record was made */
    struct toystore_op made_from;
    /* version of the file record that this publication has put for an inline file */
    struct toystore_op put_record;
    uint64_t put_record_ns; /* when the last put of a record was sent */
    /* version of the inline file from which this publication made the file record `put_record` */
    struct toystore_op put_record_from;
    bool included; /* true if the base version already contains the changes being published */
    /* true if another mount may also use the file record that this publication has put
     * (`put_record`), as when that put replaced the other mount's record */
    bool others_record;
    bool is_named; /* true if a directory entry refers to the file record */
    /* version of a conflicting file record, which may be overwritten if the directory entry is
     * unchanged */
    struct toystore_op stale_record;
    /* version of the write-blocked file record (links_seal()) for which the file's directory
     * entries were put again */
    struct toystore_op renewed_for;
    /* while the file's entries are put again to defeat a conditional delete (RENEW): index of the
     * next name, and number of names put so far */
    size_t renew_at, renewed_count;
    /* FILEID of a file record that no name will refer to, and that must be deleted */
    struct toystore_op abandoned;

    /* The target's data. The lists of chunks are sorted by name. */
    /* chunks that the new file record lists; after the GARBAGE step, also those that were merged
     * into its extent pages */
    struct segments chunks;
    struct segments base_chunks; /* chunks in the file record of the base version */
    /* index of the next of `chunks` to check for having been stored under another FILEID or
     * session, which requires a new upload */
    size_t anew_at;
    uint64_t written_bytes; /* total size of the chunks that are new in this version */
    /* the new version's extent map before its extents were merged into pages; a retry starts from
     * it */
    struct extent_map unpaged;
    bool has_unpaged;
    bool lacks_page;       /* true if an extent page of the base version is gone from the store */
    struct page_hold hold; /* pins the extent pages that the current step needs */
    struct map_changes changes;
    struct piece_list garbage;
    uint64_t replaced_ns; /* when the new file record replaced the base version's; 0: not yet */
    /* data copied to defragment the file; NULL if no compaction was needed */
    struct compaction *compaction;
    uint64_t transfer_ns; /* when the current step that transfers data began */
    bool compacted;       /* true if the new version uses chunks that compaction has rewritten */
};

/* Moves the publication to `step` and runs that step, which may free the publication. Checks and
 * traces the transition. */
void publish_next(struct publication *publication, enum publish_step step);

/* Resumes the publication if it is waiting for a pending delete of the file record. */
void publish_resume(struct publication *publication);
/* Returns the options of all callers that are waiting for a publication, combined. */
struct publish_options publish_options_of(const struct content *content);

static inline void publish_end(struct publication *publication, int error)
{
    publication->error = error;
    publish_next(publication, PUBLISH_END);
}

/* Counts a conflict, and returns true if the publication may retry. Otherwise ends it with
 * -ETIMEDOUT. */
static inline bool publish_again(struct publication *publication)
{
    if (++publication->conflicts <= CONFLICTS_MAX &&
        fs_now_ns(publication->fs) <= publication->until_ns)
        return true;
    /* Another mount won each time, and may have put a name for our record. Publishing the changes
     * again could then apply an append twice. */
    publication->others_record = publication->others_record || !op_none(&publication->put_record);
    publish_end(publication, -ETIMEDOUT);
    return false;
}

/* Extends the publication's deadline by the duration of its last transfer, so that a slow link does
 * not use up the time for retries after a conflict. */
static inline void publish_discount_transfer(struct publication *publication)
{
    publication->until_ns += fs_clock_ns(publication->fs) - publication->transfer_ns;
}

/* Makes the put `request` durable if a caller waits for a sync, which saves a separate one, or if
 * the put frees much data. Like every other request it may take the whole timeout of the mount. */
static inline void publish_durably(struct publication *publication,
                                   struct toystore_request *request)
{
    /* A durable put proves that the garbage may go, without a search of all pages of a later
     * version (chunks/reclaim.c). */
    bool frees_much =
        publication->compacted ||
        (publication->garbage.count > 0 && extent_map_has_pages(&publication->target.extents));
    request->durable = publish_options_of(publication->content).durable || frees_much;
    publication->durable = request->durable;
}

/* Handles a durable put of `key` with an unknown outcome: reads the key to learn whether only the
 * sync failed, passes the put's outcome to `done`, and returns true. Returns false, and does
 * nothing, for any other result. */
bool publish_unsynced(struct publication *publication, struct slice key,
                      const struct toystore_result *result, toystore_done_fn *done);
/* Records that a successful put of `key` is durable, if it was a durable put and not sloppy. */
static inline void publish_stands(const struct publication *publication, struct slice key,
                                  const struct toystore_result *result)
{
    if (publication->durable && !result->sloppy)
        firm_stands(publication->fs, key, result->op);
}

/* Ends the publication with the error of a put. A put that may still be applied is not retried,
 * because that could apply an append twice. */
static inline void publish_end_put(struct publication *publication,
                                   const struct toystore_result *result)
{
    publication->last_try =
        result->status == TOYSTORE_INDETERMINATE || result->status == TOYSTORE_TIMEOUT;
    publish_end(publication, error_of(result));
}

/* content/publish_dir_entry.c */
publish_step_fn publish_name, publish_conflict, publish_rebase, publish_retired;
/* Ends the publication of a file that has lost its name. */
publish_step_fn publish_end_unlinked;
/* Applies the changes being published to publication->target, a copy of the base version. */
void publish_replay(struct publication *publication);
/* Handles a failed publication. Returns true if its changes are dropped, and false if they are kept
 * for a later one. */
bool publish_fail(struct publication *publication, int error);
/* Callback for the load of a newer file version: replays the publication's changes on that version
 * (REBASE), or ends the publication with `error`. */
void publish_on_loaded(void *publication, int error);
/* content/publish_chunks.c */
publish_step_fn publish_chunks, publish_compact;
/* content/publish_reupload_chunks.c */
publish_step_fn publish_anew;
/* Returns true if the version that is being replaced uses the chunk. */
bool publish_names(struct publication *publication, const struct segment *chunk);
/* content/publish_extent_pages.c */
publish_step_fn publish_pages, publish_garbage;
/* Undoes the merge of extents into pages (the PAGES step) in the version to publish, if that step
 * has run. */
void publish_undo_pages(struct publication *publication);
/* Returns true if a new chunk or page was stored for another FILEID or session than the current
 * ones, and must be uploaded again. */
bool publish_is_stale(struct publication *publication, const struct toystore_op *now);
/* content/publish_durable_chunks.c */
publish_step_fn publish_sync_data, publish_sync_record;
/* Returns true if the new file record must be marked as holding a new file's first, never synced
 * contents (FLAG_UNSYNCED, rules/torn_files.h). */
bool publish_is_unsynced(const struct publication *publication);
/* Returns true if the new file record must state whether all its chunks and pages are durable. */
bool publish_notes_durability(const struct publication *publication);
/* content/publish_file_record.c */
publish_step_fn publish_record, publish_rival;
/* Returns true if the file record lists the name `key`. */
bool publish_lists(const struct published *base, struct slice key);
/* content/publish_during_conditional_delete.c */
publish_step_fn publish_renew;
/* Returns true if a conditional delete has blocked writes to the file record (links_seal()). The
 * file's directory entries must then be put again before the record (RENEW), which makes that
 * delete fail. */
bool publish_must_renew(const struct publication *publication);

#endif
