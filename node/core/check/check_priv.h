/* check_priv: what the files of this folder share.
 *
 * A *view* is the live tree or one snapshot. A set of views is a bit mask, so one pass over the
 * store checks them all. A *suspect* is something wrong that every pass so far has seen.
 * Functions that are marked "In a job" may block; see jobs.c. */
#ifndef TOYSTORE_CORE_CHECK_PRIV_H
#define TOYSTORE_CORE_CHECK_PRIV_H

#include "core/check/check.h"
#include "core/check/directory_table.h"
#include "core/coord/coord.h"
#include "core/state/operation.h"
#include "core/state/scratch_job.h"
#include "core/state/state.h"
#include "rules/annex.h"
#include "rules/history_settings.h"
#include "rules/interruption.h"
#include "rules/key.h"
#include "rules/old_versions.h"
#include "wire/file_names.h"

#define KEY_LAST_CHECK    ".toystore/config/check"
#define KEY_CHECK_ATTEMPT ".toystore/config/check-attempt"

enum { CHECK_PASSES = 3, CHECK_RETRY_MS = 1000, CHECK_TRIES = 5, CHECK_TIMEOUT_MS = 10000 };

struct check;

/* The failures in a row of one request; see check_may_retry(). Zero it after a success. */
struct check_retry {
    unsigned failures;
    uint64_t until_us;
};

/* ---- views.c ---- */

struct snapshot_views {
    struct history_settings settings; /* with only the sealed snapshots */
    struct retention plan;
    view_set all, complete; /* both include the live tree */
};

/* A version of a key, and the views that show it. */
struct shown {
    const struct version *version; /* NULL with OLD_VERSION_LOST */
    enum old_version_result how;
    view_set views;
};

struct shown_list {
    struct shown items[SNAPSHOTS_MAX + VISIBLE_MAX];
    size_t count;
};

void views_init(struct snapshot_views *views, const struct history_settings *settings);
/* Returns the live tree and the snapshots at or after the logical time `at_us`. */
view_set views_since(const struct snapshot_views *views, uint64_t at_us);
/* Returns those of the views that `current` still lists. */
view_set views_still_listed(const struct snapshot_views *views,
                            const struct history_settings *current);
/* Lists the versions of `record` that any view shows, without tombstones. */
void views_show(const struct snapshot_views *views, struct arena *arena, struct slice key,
                const struct record *record, struct shown_list *ret);
/* Appends the names of the snapshots in `set` to a list of BYTES. Returns their number. */
uint32_t views_name(const struct snapshot_views *views, view_set set, struct buf *out);

/* ---- scan_stream.c: the keys of all storage nodes, merged in order ---- */

struct scan_source {
    node_id node;
    struct blob *frame;
    struct cursor items;
    uint32_t items_left;
    struct scan_item head; /* with `has_head`: its first key that has not been passed */
    bool has_head;
    enum { SOURCE_IDLE, SOURCE_ASKED, SOURCE_ENDED } state; /* ENDED: it has no further page */
    struct slice next;                                      /* in `frame` */
    uint64_t asked_us;
    struct check_retry retry;
};

enum stream_id { STREAM_OF_NAMES, STREAM_OF_RECORDS, STREAM_OF_PAGES, STREAM_OF_CHUNKS, STREAMS };

struct scan_stream {
    struct scan_source *sources;
    size_t source_count;
    struct buf from;  /* the position; smaller keys have been passed */
    struct buf taken; /* the last key that was taken; the next one is greater */
    const char *to;
};

/* What the nodes have of one key. */
struct scanned {
    struct slice key;
    unsigned copies;      /* readable ones, of the newest version */
    unsigned absent;      /* bodies on disks that may return */
    unsigned corrupt;     /* records of replicas that cannot be read */
    struct record record; /* of a mutable key: the merge */
    uint64_t size;        /* of an immutable key, as are the next two */
    unsigned stripe;
    bool deleted;
};

enum stream_state { STREAM_HAS_KEY, STREAM_WAITS, STREAM_AT_END };

/* Positions a stream, of which no request may be in progress, at the range [from, to). */
void stream_open(struct check *check, enum stream_id id, const char *from, const char *to);
void stream_free(struct scan_stream *stream);
/* Passes all keys before `key`. Never moves backwards. */
void stream_seek(struct scan_stream *stream, struct slice key);
/* Finds the next key. After STREAM_WAITS, check_continue() is called when there is news. */
enum stream_state stream_peek(struct core *core, struct check *check, enum stream_id id,
                              struct slice *ret_key);
/* Takes the key that stream_peek() has just returned. The result borrows from `arena`, and from the
 * stream until its next peek. */
void stream_take(struct core *core, struct check *check, enum stream_id id, struct arena *arena,
                 struct slice key, struct scanned *ret);
/* Returns the number of copies or shards that the key should have. */
unsigned scanned_wanted(const struct core *core, const struct scanned *scanned);

/* ---- fetch.c: the values of pages, and of copies of old versions ---- */

enum fetch_state { FETCH_WAITS, FETCH_DONE, FETCH_UNREADABLE };

struct fetches {
    struct map by_key;
    size_t open;
};

/* Returns the state of a key's value, and requests the value if that is new. After FETCH_WAITS,
 * check_continue() is called when there is news. The value stays until fetch_drop(). */
enum fetch_state fetch_value(struct core *core, struct check *check, struct slice key,
                             struct blob **ret_value);
void fetch_drop(struct check *check, struct slice key);
void fetches_free(struct fetches *fetches);
void fetch_pool_init(struct pool *pool, size_t checks_max);

/* ---- directories.c: the tree of directories in all views ---- */

struct directories {
    struct directory_table table; /* of the last pass that has been resolved */
    struct op_id locations;       /* a digest of the versions of all location records */
    /* The directory whose entries are being read, and what is not yet among the facts. */
    struct buf prefix;
    struct entry_counts counts;
    struct buf version_entries;
};

/* Makes the directory whose entries are below `prefix` the one that is being read. */
void directories_enter(struct check *check, struct slice prefix);
void directories_note_location(struct check *check, struct slice key,
                               const struct version *location);
/* In a job: builds the table, computes `reached` and `in_scope`, counts the files, and notes the
 * directories that are unreachable or have several names. */
void directories_resolve(struct check *check);
/* In a job. */
bool directories_find_annex(struct directory_table *table, struct slice owner_prefix,
                            enum annex_kind kind, struct directory_node *ret);
/* In a job: writes the path that `node` has in one of `views`, by preference the live tree, and
 * returns those of `views` in which it has that path. All of `views` must reach it. */
view_set directory_path(struct directory_table *table, struct directory_node node, view_set views,
                        struct buf *out);
void directories_free(struct directories *directories);

/* ---- versions.c: version lists and their data files ---- */

/* Remembers the live version of an entry that is being read, if it may be a list or a data file. */
void versions_note_entry(struct directories *directories, const struct version *entry);
/* In a job: notes the slots of `bucket`, which may be any directory, that lack data files or
 * lists. */
void versions_compare(struct check *check, const struct directory_node *bucket);

/* ---- references.c ---- */

/* A directory entry that needs a key of the file `file`. */
struct reference {
    struct op_id file;
    struct op_id
        copy; /* not zero: it needs this chunk, a copy of an old version; else the record */
    view_set views;
    enum {
        NAME_IS_LINK,
        NAME_IS_SIBLING, /* needs the record, which need not list it */
        NAME_IS_CHANGING /* in a rename or a promotion: may refer to the file, or not */
    } role;
    bool is_wanted;      /* it is in the scope of the check, or may be */
    struct slice entry;  /* its key */
    struct slice suffix; /* that a conflict file has after its name */
};

/* An op id as the key of a sorter, with the order of op_id_compare(). */
enum { OP_KEY_SIZE = SESSION_SIZE + sizeof(uint64_t) };
struct slice op_key(uint8_t bytes[OP_KEY_SIZE], const struct op_id *op);
struct op_id op_of_key(const uint8_t *bytes);

void reference_add(struct sorter *sorter, struct slice key, const struct reference *reference);
/* Decodes the value of such a record, and borrows from it. */
struct reference reference_of(struct slice value);
/* In a job, after directories_resolve(): moves the references that were found to
 * SORTER_REFERENCES, each with only the views that reach its directory. */
void references_sort(struct check *check);

/* ---- names.c ---- */

/* Opens the stream of check->name_range, behind the key `after` unless that is empty. */
void check_names_begin(struct check *check, struct slice after);
/* Reads directory entries until it has to wait. Returns true once all have been read. */
bool check_names_continue(struct core *core, struct check *check);

/* ---- extents.c: the chunks and pages that the versions of one file need ---- */

struct file_version {
    struct op_id op;
    view_set views;
    struct blob *value; /* NULL: it is in the chunk `copy`. Once it is read: only its extents */
    struct op_id copy;
    bool is_read;
    struct file_pieces pieces; /* `extents`, and the size of `patches` */
};

/* A chunk or page that a version refers to. */
struct part {
    struct op_id name;
    view_set views;      /* that cannot be read without it; 0: newer extents hide all of it */
    view_set unreadable; /* those of the views for which the page is missing or not intact */
};

enum { PAGES_AHEAD = 8 };

/* A row that refers to a page, and the views that have that row. */
struct wanted_page {
    uint8_t row[FILE_INDEX_SIZE];
    view_set views;
};

struct file_parts {
    enum { PARTS_RECORDS, PARTS_PAGES, PARTS_COMPLETE } step;
    struct file_version *versions;
    size_t version_count;
    unsigned height;                       /* of the pages that are being read */
    uint32_t lower_heights;                /* a bit for each height in SORTER_LOWER_ROWS */
    struct wanted_page ahead[PAGES_AHEAD]; /* taken from SORTER_PAGE_ROWS */
    size_t ahead_count;
    uint64_t chunk_records, merged_chunks; /* in SORTER_CHUNKS: now, and after the last merge */
    view_set unreadable;                   /* views whose record cannot be read or decoded */
    bool has_unreadable_page;
};

/* Reads the file's copies and pages, and fills SORTER_PAGES and SORTER_CHUNKS. Returns true once
 * they are complete; otherwise check_continue() is called when there is news. */
bool extents_continue(struct core *core, struct check *check);
/* Completes `part` as the next page or chunk that the versions need, depending on the stream. Zero
 * `part` to get the one after it. */
enum stream_state extents_next_part(struct core *core, struct check *check, enum stream_id id,
                                    struct part *part);
/* Frees the parts of the current file, and clears their sorters. */
void file_parts_free(struct check *check);

/* ---- files.c ---- */

/* A name that needs a chunk of the file. */
struct needed_copy {
    struct needed_copy *next;
    struct op_id name;
    view_set views; /* 0: the chunk has been seen */
    struct slice entry;
};

struct live_name {
    struct hash128 key;
    bool is_link;
};

struct checked_file {
    enum {
        FILE_NEXT,
        FILE_NAMES,
        FILE_RECORD,
        FILE_EXTENTS,
        FILE_IN_USE,
        FILE_PAGES,
        FILE_CHUNKS,
        FILE_END
    } step;
    struct op_id id;
    bool is_wanted;
    /* The names that need its record are in SORTER_FILE_NAMES. */
    view_set named, certainly_named;
    struct buf live_names; /* struct live_name */
    struct needed_copy *copies;
    struct arena arena;
    struct file_parts parts;
    struct part needed;     /* the least that the versions need and that has not been compared */
    bool has_unreferenced;  /* in the previous pass */
    bool may_use_any_chunk; /* a record or page is unreadable, or the file is new or open */
};

/* Opens the streams, behind check->last_file unless that is zero. */
void check_files_begin(struct check *check);
/* Checks files until it has to wait. Returns true once all have been checked. */
bool check_files_continue(struct core *core, struct check *check);
void checked_file_free(struct check *check);

/* ---- links.c ---- */

/* Returns true if the version was put within `age_us` of now, by the cluster's clock. */
bool version_is_recent(const struct core *core, const struct version *version, uint64_t age_us);
/* Compares the names that the live version of a file record lists with those that were found. */
void links_compare(const struct core *core, struct check *check, struct slice key,
                   const struct version *record);

/* ---- suspects.c ---- */

struct suspect {
    enum check_kind kind;
    struct slice key; /* with `kind` and `version`, what identifies it from pass to pass */
    struct op_id version;
    struct op_id file;  /* with which it was found, or zero */
    struct slice entry; /* the name that it concerns; empty: all names of `file` */
    view_set views;
    uint64_t have, want;
    unsigned pass; /* that has recorded it; set by suspect_of() */
};

struct suspects {
    uint64_t counts[CHECK_KINDS]; /* of what the first pass has noted */
    bool overflowed[CHECK_KINDS];
    struct op_id last_file; /* of the last suspect that was noted */
    /* The outcome of the last pass. */
    uint64_t confirmed;
    int settle_ms;   /* for which they must last after the first pass; -1: there are none */
    uint8_t *filter; /* a Bloom filter of their identities and files */
    size_t filter_size;
};

/* Notes something wrong. After the first pass, this only confirms a suspect. Copies `seen`. */
void suspect_note(struct check *check, const struct suspect *seen);
/* Notes what is wrong with the copies of a key, if anything. `like` has the other fields. */
void suspect_note_copies(const struct core *core, struct check *check,
                         const struct scanned *scanned, struct suspect like);
/* Clears any suspicion that nothing refers to this chunk, whichever of the two is noted first. */
void suspects_note_referenced(struct check *check, struct slice chunk);
/* Notes a name of a file that has a suspect. */
void suspects_note_name(struct check *check, const struct reference *name);
/* After the first pass: returns false only if the file has no suspect. */
bool suspects_may_have_file(const struct suspects *suspects, const struct op_id *file);
/* In a job: drops the suspects that this pass has not seen. SORTER_SUSPECTS then has, file by file,
 * the remaining suspects and after them the names. Each record's key begins with op_key(). */
void suspects_end_pass(struct check *check);
/* If true, the record is for reference_of(), and otherwise for suspect_of(), which borrows. */
bool suspect_record_is_name(struct sorter_record record);
struct suspect suspect_of(struct sorter_record record);
void suspects_clear(struct check *check);

/* ---- silent_mounts.c ---- */

/* A session that has created, or last written, the record of a file without a name. */
struct file_writer {
    struct session session;
    struct slice mount; /* its name, if it was retired because it was silent */
    uint64_t grace_us;  /* that it still has to return */
    struct file_writer *next_unread;
};

struct silent_mounts {
    struct arena arena;
    struct map by_session; /* of struct file_writer */
    struct file_writer *unread;
    bool all_answer; /* every mount that is not retired is known, and has answered */
};

/* If the suspect is a file without a name, adds its writers to `unread`, up to a limit. */
void silent_mounts_note(struct check *check, const struct suspect *suspect);
/* Finds out which of those writers may return, and then calls check_continue(). */
void silent_mounts_read(struct core *core, struct check *check);
/* If the suspect is a file without a name, gives its finding the silent mount and its grace.
 * Returns false if its writers were beyond the limit. */
bool silent_mounts_describe(const struct check *check, const struct suspect *suspect,
                            struct check_finding *finding);
void silent_mounts_free(struct silent_mounts *silent);

/* ---- findings.c ---- */

/* In a job: turns the suspects into findings, for the views in check->listed. */
void findings_make(struct check *check);
/* After that job has succeeded: completes check->result. */
void findings_publish(struct check *check);

/* ---- lost_files.c, last_check.c: a function that stores then calls check_continue() ---- */

/* Notes a lost file for lost_files_record(). `key` is that of what is lost. */
void lost_files_note(struct check *check, struct slice key, struct slice path, bool is_live);
void lost_files_record(struct core *core, struct check *check);
void last_check_store(struct core *core, struct check *check);
/* Reads the stored result, and then answers `origin`, which may be NULL. */
void last_check_read(struct core *core, const struct rpc_origin *origin);
void last_check_pool_init(struct pool *reads);
/* A strict get and a durable, unconditional put of an internal key. */
void check_get(struct core *core, const char *key, ask_done_fn *done, uint64_t handle);
void check_put(struct core *core, const char *key, struct slice value, ask_done_fn *done,
               uint64_t handle);

/* ---- jobs.c ---- */

enum sorter_id {
    SORTER_DIRECTORIES,        /* the facts for the table of directories */
    SORTER_COPIED_DIRECTORIES, /* see names.c */
    SORTER_FOUND_REFERENCES,   /* in the order in which they were found */
    SORTER_REFERENCES,         /* by FILEID */
    SORTER_FILE_NAMES,         /* of the current file: references */
    SORTER_CHUNKS,             /* of the current file: the views that need each chunk */
    SORTER_PAGES,              /* likewise for each page that has been read */
    SORTER_PAGE_ROWS,          /* of the current file: the rows of the unread pages */
    SORTER_LOWER_ROWS,         /* those of them that wait for a later round; see extents.c */
    SORTER_SUSPECTS,
    SORTER_SUSPECT_FILES, /* by FILEID: whether it has an unreferenced chunk */
    SORTERS
};

struct check_job {
    struct scratch_job base;
    void (*work)(struct check *check);
    bool is_running;
    bool has_file; /* which the driver must delete */
    char problem[220];
};

void check_scratch_init(const struct core *core, struct check *check);
/* Runs `work` on another thread, and then calls check_continue(). */
void check_start_job(struct core *core, struct check *check, void (*work)(struct check *check));
/* Returns true if each sorter can take some records, or return one. Otherwise it has started a job,
 * and the caller must return without using the check. */
bool check_sorters_ready(struct core *core, struct check *check);
void check_delete_file(struct core *core, struct check *check);

/* ---- checkpoint.c, checkpoint_slots.c ---- */

/* Each kind of check has one lasting file. */
enum checkpoint_slot { SLOT_AUTOMATIC, SLOT_WHOLE, SLOT_DIRECTORY, SLOTS, SLOT_NONE = SLOTS };

enum pass_half { HALF_NAMES, HALF_FILES };

/* What decides whether a check may continue from a checkpoint. */
struct checkpoint_head {
    uint64_t format; /* see checkpoint.c */
    uint64_t scope;  /* a hash of the node, the path and the prefix */
    uint64_t token;
    struct job_times times;
    uint32_t layout_oldest, layout_newest;
    uint64_t removed;
    /* When the check began: */
    uint64_t damage;     /* see writers_damage_reply; DAMAGE_UNKNOWN */
    struct op_id losses; /* the version of the record of losses */
    bool awaited_merge;  /* see check_awaits_merge() */
};
#define DAMAGE_UNKNOWN UINT64_MAX

struct checkpoint {
    enum checkpoint_slot slot;
    struct check_options options;
    enum {
        FILE_UNCLAIMED, /* an ended check may still be using it */
        FILE_FOREIGN,   /* it has what an earlier check has left */
        FILE_OWN,
        FILE_DISCARDED
    } file;
    struct checkpoint_head head;            /* of this check */
    struct buf image;                       /* that has been loaded, or is being saved */
    uint64_t earlier_work_us, earlier_keys; /* of the check that it continues */
    int save_error;
    uint64_t keys, saved_keys; /* taken from the streams: by now, and by the last checkpoint */
    enum pass_half saved_half;
    unsigned saves; /* by this process */
    bool has_continued;
    bool is_reported;
};

/* Stores a checkpoint if one is due, and then returns true: the caller must return without using
 * the check. Call it between two entries or two files. */
bool checkpoint_save_if_due(struct core *core, struct check *check, enum pass_half half);
/* Call this after each job of the check. */
void checkpoint_on_job_end(struct core *core, struct check *check);
/* In a job: reads the checkpoint of a lasting file. `ret` stays empty unless it is intact. */
void checkpoint_read_file(struct scratch_file *file, struct buf *ret);
/* Returns false if such an image is empty or too old for any check. */
bool checkpoint_is_fresh(const struct core *core, const struct buf *image);
/* Drops the loaded checkpoint unless this check may want it. */
void checkpoint_on_loaded(const struct core *core, struct check *check);
/* Records what a new check starts from. `damage` is that of all nodes. */
void checkpoint_note_start(const struct core *core, struct check *check, uint64_t damage);
enum checkpoint_verdict {
    CHECKPOINT_USABLE,
    CHECKPOINT_DAMAGED_SINCE, /* usable once the nodes have repaired that */
    CHECKPOINT_USELESS
};
/* Judges the loaded checkpoint, after checkpoint_note_start(). */
enum checkpoint_verdict checkpoint_judge(const struct core *core, const struct check *check);
/* Loads a usable checkpoint into a new check. With HALF_NAMES, it has opened the stream. */
enum pass_half checkpoint_restore(const struct core *core, struct check *check);
/* Returns for how long a check that has continued from a checkpoint was interrupted; else 0. */
uint64_t checkpoint_paused_us(const struct core *core, const struct check *check);

struct slot_state {
    struct check *holder;
    enum { SLOT_MAY_HAVE_FILE, SLOT_CLEANING, SLOT_EMPTY } state;
    struct scratch_job job;
    struct buf image;
    bool discards;
};

/* Gives the check its lasting file, or none. Returns false if it must wait for that;
 * check_continue() is then called. */
bool slot_claim(struct core *core, struct check *check);
/* In a job: deletes the checkpoint, and empties the lasting file. */
void slot_discard(struct check *check);
/* Returns true if it has started a job that deletes the checkpoint of an ended check. */
bool slot_discard_if_useless(struct core *core, struct check *check);
void slot_release(struct core *core, struct check *check);
/* Deletes the checkpoints that have become too old. Call it periodically. */
void slots_clean(struct core *core);

/* ---- run.c ---- */

struct check {
    struct operation operation;
    struct timer timer, abandon;
    struct arena arena; /* for what lasts as long as the check */
    struct slice path, prefix;
    bool is_ended;          /* it waits only for check_release() */
    uint64_t token;         /* its name for a command, which may come back on another connection */
    uint64_t conn;          /* of that command, or 0 */
    uint64_t not_before_us; /* of the next request */
    uint64_t first_pass_ended_us;
    uint64_t began_us, progress_us, progress; /* see check_on_progress() */
    unsigned pass, repeats;
    struct check_retry retry;              /* of the steps that make one request at a time */
    uint32_t layout_oldest, layout_newest; /* when the pass began */
    uint64_t removed;                      /* members removed by force, when the check began */
    node_id *nodes;
    size_t node_count;
    struct map writers; /* the sessions that may still write; a set */
    uint64_t keys_total, keys_read;

    struct snapshot_views views;
    struct scan_stream streams[STREAMS];
    unsigned name_range;
    struct op_id last_file; /* that this pass has begun */
    struct checkpoint checkpoint;
    struct scratch scratch;
    struct sorter sorters[SORTERS];
    struct check_job job;
    struct fetches fetches;
    struct directories directories;
    struct checked_file file;
    struct suspects suspects;
    struct silent_mounts silent;

    view_set listed;     /* the views that still exist at the end */
    struct buf findings; /* struct check_finding */
    struct check_result result;
    struct map lost_files; /* see lost_files_note() */
    bool has_read_losses;
    char problem[300];
};

struct schedule_state {
    struct timer tick;
    uint64_t read_due_us; /* of the last check's result */
    bool has_asked_since;
    uint64_t since_s;    /* when this node first knew of no check; 0: not loaded */
    uint64_t settled_us; /* since when no partition has been moving, and no chunk */
    struct fetch_sample {
        node_id node; /* 0: no check is waiting for a node that fetches chunks */
        uint64_t chunks, taken_us;
    } fetching;
    enum attempt_step {
        ATTEMPT_NONE,
        ATTEMPT_SURVEYING, /* whether a node is fetching chunks */
        ATTEMPT_READING,   /* the cluster's last attempt */
        ATTEMPT_RECORDING, /* a new one */
        ATTEMPT_RECORDED,  /* its check may begin */
        ATTEMPT_RUNNING,
        ATTEMPT_RENEWING, /* it runs, and its time is being recorded */
        ATTEMPT_ENDING    /* its outcome is being recorded */
    } step;
    struct check_attempt attempt; /* as this node has last read or written it */
    uint32_t failures;            /* that the running attempt has begun with, itself included */
    uint64_t renew_due_us, clean_due_us;
    uint64_t attempted_merges,
        checked_merges;     /* before the last attempt, and the last complete one */
    bool has_earlier_merge; /* an earlier process has left a merge unchecked */
    uint64_t running;       /* the id of the automatic check, or 0 */
};

struct checker {
    struct pool checks, scans, fetches, reading;
    struct last_check last;
    uint64_t reads, last_read; /* of `last`: those begun, and the one that brought it */
    struct schedule_state schedule;
    struct slot_state slots[SLOTS];
};

/* Returns true if a merge has ended, and no automatic check has followed it (schedule.c). */
bool check_awaits_merge(const struct core *core);

struct check *check_find(const struct core *core, uint64_t id);
/* Goes on with a check that has waited. */
void check_continue(struct core *core, struct check *check);
/* Frees a check that has ended, once its job has. */
void check_release(struct core *core, struct check *check);
bool check_may_write(const struct check *check, const struct session *session);

/* ---- waiting.c ---- */

/* Calls check_continue() at this time, in a later step. */
void check_wake(struct core *core, struct check *check, uint64_t at_us);
/* Returns for how long the check waits: the more work a failure would throw away, the longer. */
uint64_t check_patience_us(const struct check *check);
/* Returns true if the check may send a request now. Otherwise it is continued when it may. */
bool check_may_ask(struct core *core, struct check *check);
/* Notes that a request or a job has got somewhere. All deadlines count from that. */
void check_on_progress(const struct core *core, struct check *check);
/* Notes a failed request, and returns true if it is to be repeated. A check waits for as long as it
 * has worked, up to a limit. If the failure `is_likely_brief`, it makes a few tries in any case. */
bool check_may_retry(const struct core *core, const struct check *check, struct check_retry *retry,
                     bool is_likely_brief);
/* Like check_may_retry() with check->retry, but also calls `again` after a pause. */
bool check_retry_later(struct core *core, struct check *check,
                       void (*again)(struct core *core, struct timer *timer));
/* Notes progress and paces an automatic check, after the answer to a request that was sent at
 * `asked_us`. */
void check_on_answer(struct core *core, struct check *check, uint64_t asked_us);
/* Notes why not everything can be checked. The check ends when it is next continued. */
__attribute__((format(printf, 2, 3))) void check_fail(struct check *check, const char *format, ...);
void check_fail_at_node(struct core *core, struct check *check, node_id node,
                        enum toystore_status status);

static inline bool check_is_whole(const struct check *check)
{
    return check->path.size == 0;
}

void scans_init(struct pool *scans);
void scans_free(struct pool *scans);

#endif
