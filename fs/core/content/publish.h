/* publish: the state of a publication, and its steps. Each step starts an operation, and chooses
 * the next step when that operation ends. */
#ifndef TOYSTORE_FS_CONTENT_PUBLISH_H
#define TOYSTORE_FS_CONTENT_PUBLISH_H

#include "fs/core/chunks/compaction.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/content/content.h"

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
    PUBLISH_INITIAL,   /* those of content_defer_initial_attributes(), which begin the log */
    PUBLISH_ATTRIBUTES /* they overtake the others, so no change counts as published by it */
};

/* One publication: applies the changes that were logged before it began to the newest version. */
struct publication {
    uint8_t state; /* enum publish_step */
    enum publish_scope scope;
    uint32_t withheld; /* mode bits that wait for the new contents; see image_withhold() */
    struct fs *fs;
    struct content *content; /* a reference */
    struct image target;     /* the version to publish */
    uint64_t upto;           /* changes of the content that it covers */
    uint64_t from_ns, until_ns;
    uint64_t timer;   /* WAIT: ends the wait for a pending delete; 0: none */
    int64_t mtime_ns; /* of the version to which the log applies */
    unsigned conflicts;
    uint64_t looked_at; /* hash of the name that was looked at after a conflict */
    struct trail trail;
    size_t pending;  /* segments and pages under way */
    int error;       /* of an upload, or of the whole publication */
    const char *why; /* for the log, where the error does not say it */
    bool last_try;   /* a retry would fail too, or apply the changes twice */
    bool was_born;
    bool durable;                  /* the put in flight is durable */
    struct toystore_op unsynced;   /* that put, if its sync timed out */
    toystore_done_fn *put_done;    /* gets the outcome of that put */
    struct blob *extra;            /* of the entry that is being put */
    bool replaces;                 /* the put of the record under way replaces the base's */
    struct toystore_op made_from;  /* see chunks/file_record.h */
    struct toystore_op put_record; /* a record that this publication has put for a small file */
    uint64_t put_record_ns;        /* when the last put of a record was sent */
    struct toystore_op put_record_from; /* the version of the entry that it was made from */
    bool included;                      /* the base already contains the frozen changes */
    bool others_record;                 /* put_record replaced a record of another mount */
    bool is_named;                      /* a name refers to the record */
    struct toystore_op stale_record;    /* a record that is ours to replace, if the name agrees */
    struct toystore_op renewed_for;     /* the sealed record whose entries were put again */
    size_t renew_at, renewed_count;     /* RENEW: the next name; the names that were put */
    struct toystore_op abandoned;       /* the FILEID of a record that no name will show */

    /* The target's data. The lists of chunks are sorted by name. */
    struct segments chunks;      /* in its record; after GARBAGE, also those that were merged */
    struct segments base_chunks; /* in the record of the base */
    size_t anew_at;              /* the first of `chunks` that publish_anew() has not looked at */
    uint64_t written_bytes;      /* of the new ones among `chunks` */
    struct extent_map unpaged;   /* the target's map before PAGES, from which a retry starts */
    bool has_unpaged;
    bool lacks_page;       /* a page of the base is gone */
    struct page_hold hold; /* of the current step */
    struct map_changes changes;
    struct piece_list garbage;
    uint64_t replaced_ns;          /* when its record has replaced the base's; 0: not yet */
    struct compaction *compaction; /* NULL: the file was not near its limits */
    uint64_t transfer_ns;          /* when the current step that transfers data began */
    bool compacted;                /* the target uses rewritten chunks */
};

/* Checks and traces the transition, and runs the step, which may free the publication. */
void publish_next(struct publication *publication, enum publish_step step);

/* Ends the wait for a pending delete, if the publication is in it. */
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

/* The time that chunks and pages spend on a slow link must not use up the retries after a conflict.
 */
static inline void publish_discount_transfer(struct publication *publication)
{
    publication->until_ns += fs_clock_ns(publication->fs) - publication->transfer_ns;
}

/* If a caller waits for a sync, the put itself is made durable, which saves a separate sync. Like
 * every other request it may take the whole timeout of the mount. */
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

/* content/publish_name.c */
publish_step_fn publish_name, publish_conflict, publish_rebase, publish_retired;
/* Ends the publication of a file that has lost its name. */
publish_step_fn publish_end_unlinked;
/* Applies the frozen changes to the target, which is a copy of the base. */
void publish_replay(struct publication *publication);
/* Handles a failed publication. Returns true if its changes are dropped, and false if they are kept
 * for a later one. */
bool publish_fail(struct publication *publication, int error);
/* The callback of a load: continues with REBASE, or ends with the error. */
void publish_on_loaded(void *publication, int error);
/* content/publish_chunks.c */
publish_step_fn publish_chunks, publish_compact;
/* content/publish_anew.c */
publish_step_fn publish_anew;
/* Returns true if the version that is being replaced uses the chunk. */
bool publish_names(struct publication *publication, const struct segment *chunk);
/* content/publish_pages.c */
publish_step_fn publish_pages, publish_garbage;
/* Takes the target back to what it was before PAGES, if that step has run. */
void publish_undo_pages(struct publication *publication);
/* Returns true if a new chunk or page was stored for another FILEID or session than the current
 * ones, and must be uploaded again. */
bool publish_is_stale(struct publication *publication, const struct toystore_op *now);
/* content/publish_sync.c */
publish_step_fn publish_sync_data, publish_sync_record;
/* Returns true if the target's record gets FLAG_UNSYNCED (rules/torn.h). */
bool publish_is_unsynced(const struct publication *publication);
/* Returns true if the target's record is to say whether all its chunks and pages are durable. */
bool publish_notes_durability(const struct publication *publication);
/* content/publish_record.c */
publish_step_fn publish_record, publish_rival;
/* Returns true if the file record lists the name `key`. */
bool publish_lists(const struct published *base, struct slice key);
/* content/publish_renew.c */
publish_step_fn publish_renew;
/* Returns true if RENEW must come before the put of the record. */
bool publish_must_renew(const struct publication *publication);

#endif
