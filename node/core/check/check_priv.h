/* check_priv: types and functions shared by the files of the consistency check.
 *
 * A *view* is the live tree or one snapshot. A set of views is a bit mask, so one pass over the
 * store checks them all. A *suspect* is something wrong that every pass so far has seen.
 * Functions that are marked "In a job" may block; see background_sort_jobs.c. */
#ifndef TOYSTORE_CORE_CHECK_PRIV_H
#define TOYSTORE_CORE_CHECK_PRIV_H

#include "core/check/check.h"
#include "core/check/directory_table.h"
#include "core/coord/coord.h"
#include "core/state/operation.h"
#include "core/state/scratch_file_job.h"
#include "core/state/state.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/snapshot_settings.h"
#include "rules/check_resume_limit.h"
#include "rules/key.h"
#include "rules/versions_kept_for_snapshots.h"
#include "wire/hard_link_list.h"

#define KEY_LAST_CHECK    ".toystore/config/check"
#define KEY_CHECK_ATTEMPT ".toystore/config/check-attempt"

enum { CHECK_PASSES = 3, CHECK_RETRY_MS = 1000, CHECK_TRIES = 5, CHECK_TIMEOUT_MS = 10000 };

struct check;

/* Consecutive failures of one request; see check_may_retry(). Zero it after a success. */
struct check_retry {
    unsigned failures;
    uint64_t until_us;
};

/* ---- key_version_per_snapshot.c ---- */

struct snapshot_views {
    /* Copy of the snapshot settings, with only the snapshots that can no longer change (sealed). */
    struct history_settings settings;
    struct retention plan;
    /* Masks of views. `all` has the live tree and every snapshot; `complete` omits the snapshots
     * that do not show transient files. */
    view_set all, complete;
};

/* A version of a key, and the views (live tree or snapshots) that show it. */
struct shown {
    const struct version *version; /* the version shown; NULL if `how` is OLD_VERSION_LOST */
    enum old_version_result how;
    view_set views;
};

struct shown_list {
    struct shown items[SNAPSHOTS_MAX + VISIBLE_MAX];
    size_t count;
};

void views_init(struct snapshot_views *views, const struct history_settings *settings);
/* Returns the mask of the live tree and of the snapshots at or after the logical time `at_us`. */
view_set views_since(const struct snapshot_views *views, uint64_t at_us);
/* Returns the mask of the live tree and of the snapshots in `views` that the settings `current`
 * still list. */
view_set views_still_listed(const struct snapshot_views *views,
                            const struct history_settings *current);
/* Lists the versions of `record` that the live tree or any snapshot shows, without tombstones. */
void views_show(const struct snapshot_views *views, struct arena *arena, struct slice key,
                const struct record *record, struct shown_list *ret);
/* Appends the names of the snapshots in `set` to a list of BYTES. Returns their number. */
uint32_t views_name(const struct snapshot_views *views, view_set set, struct buf *out);

/* ---- merged_key_scan.c: the keys of all storage nodes, merged in order ---- */

struct scan_source {
    node_id node;
    struct blob *frame;
    struct cursor items;
    uint32_t items_left;
    struct scan_item head; /* the node's next unconsumed key; valid if `has_head` */
    bool has_head;
    /* SOURCE_ENDED: the node has no further page of keys. */
    enum { SOURCE_IDLE, SOURCE_ASKED, SOURCE_ENDED } state;
    struct slice next; /* key at which the node's next page starts; points into `frame` */
    uint64_t asked_us;
    struct check_retry retry;
};

enum stream_id { STREAM_OF_NAMES, STREAM_OF_RECORDS, STREAM_OF_PAGES, STREAM_OF_CHUNKS, STREAMS };

struct scan_stream {
    struct scan_source *sources;
    size_t source_count;
    struct buf from;  /* position of the scan; smaller keys have been consumed or skipped */
    struct buf taken; /* last key consumed by stream_take(); the next one is greater */
    const char *to;
};

/* The copies of one key, combined from the scans of all storage nodes. */
struct scanned {
    struct slice key;
    unsigned copies;      /* number of readable copies of the newest version */
    unsigned absent;      /* copies whose chunk data is on a missing disk that may return */
    unsigned corrupt;     /* number of replicas whose record cannot be read */
    struct record record; /* for a mutable key, the merge of all nodes' records */
    uint64_t size; /* size in bytes; like `stripe` and `deleted`, only set for an immutable key */
    unsigned stripe;
    bool deleted;
};

enum stream_state { STREAM_HAS_KEY, STREAM_WAITS, STREAM_AT_END };

/* Positions a merged scan at the key range [from, to). None of its requests may be in progress. */
void stream_open(struct check *check, enum stream_id id, const char *from, const char *to);
void stream_free(struct scan_stream *stream);
/* Skips all keys of the scan before `key`. Never moves backwards. */
void stream_seek(struct scan_stream *stream, struct slice key);
/* Finds the scan's next key without consuming it. After STREAM_WAITS, check_continue() is called
 * when a node has replied. */
enum stream_state stream_peek(struct core *core, struct check *check, enum stream_id id,
                              struct slice *ret_key);
/* Consumes the key that stream_peek() has just returned, and describes its copies in *ret. The
 * result borrows from `arena`, and from the stream until its next peek. */
void stream_take(struct core *core, struct check *check, enum stream_id id, struct arena *arena,
                 struct slice key, struct scanned *ret);
/* Returns the number of copies or shards that the key should have. */
unsigned scanned_wanted(const struct core *core, const struct scanned *scanned);

/* ---- extent_page_fetch.c: the values of pages, and of copies of old versions ---- */

enum fetch_state { FETCH_WAITS, FETCH_DONE, FETCH_UNREADABLE };

struct fetches {
    struct map by_key;
    size_t open;
};

/* Returns the state of the read of `key`, and starts that read at the first call. After
 * FETCH_WAITS, check_continue() is called when the read has advanced. The value stays until
 * fetch_drop(). */
enum fetch_state fetch_value(struct core *core, struct check *check, struct slice key,
                             struct blob **ret_value);
void fetch_drop(struct check *check, struct slice key);
void fetches_free(struct fetches *fetches);
void fetch_pool_init(struct pool *pool, size_t checks_max);

/* ---- directory_reachability.c: the tree of directories in all views ---- */

struct directories {
    struct directory_table table; /* directory graph, as of the last pass that was resolved */
    /* Digest of the versions of all directory location records, which renames write. */
    struct op_id locations;
    /* Key prefix of the directory being scanned, and its entry counts and S3 version entries that
     * have not yet been added to SORTER_DIRECTORIES. */
    struct buf prefix;
    struct entry_counts counts;
    struct buf version_entries;
};

/* Makes the directory with the key prefix `prefix` the one whose entries are being counted. */
void directories_enter(struct check *check, struct slice prefix);
void directories_note_location(struct check *check, struct slice key,
                               const struct version *location);
/* In a job (may block): builds the directory graph, computes the views (live tree, snapshots) in
 * which each directory is `reached` and `in_scope`, counts the files, and notes the directories
 * that are unreachable or have several names. */
void directories_resolve(struct check *check);
/* In a job (may block): finds the annex of this kind (a hidden directory,
 * rules/hidden_bucket_dirs.h) of the directory with the key prefix `owner_prefix`. Returns false if
 * there is none. */
bool directories_find_annex(struct directory_table *table, struct slice owner_prefix,
                            enum annex_kind kind, struct directory_node *ret);
/* In a job (may block): writes the path that the directory `node` has in one of `views` (live tree,
 * snapshots), by preference the live tree, and returns those of `views` in which it has that path.
 * The directory must be reachable in all of `views`. */
view_set directory_path(struct directory_table *table, struct directory_node node, view_set views,
                        struct buf *out);
void directories_free(struct directories *directories);

/* ---- s3_object_versions.c: version lists and their data files ---- */

/* Records the live version of a directory entry, if it may be an S3 version list or data file. */
void versions_note_entry(struct directories *directories, const struct version *entry);
/* In a job (may block): reports as suspects the slots (groups of object keys, by hash) of `bucket`
 * that lack data files or version lists. `bucket` may be any directory. */
void versions_compare(struct check *check, const struct directory_node *bucket);

/* ---- entry_file_references.c ---- */

/* A directory entry that refers to the record or to a chunk of the file `file`. */
struct reference {
    struct op_id file;
    /* Chunk that stores the old file version which this directory entry shows; zero: the entry
     * needs the file record. */
    struct op_id copy;
    view_set views;
    enum {
        NAME_IS_LINK,
        NAME_IS_SIBLING, /* a conflict version: needs the file record, which need not list it */
        NAME_IS_CHANGING /* being renamed or promoted: may or may not refer to the file */
    } role;
    bool is_wanted;      /* true if the entry is, or may be, in the checked directory */
    struct slice entry;  /* key of the directory entry */
    struct slice suffix; /* text that follows the entry's name if it is a conflict file */
};

/* Size of an op id encoded as a sort key, which sorts like op_id_compare(). */
enum { OP_KEY_SIZE = SESSION_SIZE + sizeof(uint64_t) };
struct slice op_key(uint8_t bytes[OP_KEY_SIZE], const struct op_id *op);
struct op_id op_of_key(const uint8_t *bytes);

void reference_add(struct sorter *sorter, struct slice key, const struct reference *reference);
/* Decodes a directory entry's reference to a file, as reference_add() wrote it to a sorter. The
 * result borrows from `value`. */
struct reference reference_of(struct slice value);
/* In a job (may block), after directories_resolve(): sorts the scanned directory entries by file
 * into SORTER_REFERENCES, each with only the views (live tree, snapshots) that reach its
 * directory. */
void references_sort(struct check *check);

/* ---- directory_entry_scan.c ---- */

/* Opens the scan of directory entries in check->name_range, after the key `after` unless that is
 * empty. */
void check_names_begin(struct check *check, struct slice after);
/* Reads directory entries until it has to wait. Returns true once all have been read. */
bool check_names_continue(struct core *core, struct check *check);

/* ---- chunks_needed_by_file.c: the chunks and pages that the versions of one file need ---- */

struct file_version {
    struct op_id op;
    view_set views;
    /* The file record, cut down to its extents once read; NULL: it is in the chunk `copy`. */
    struct blob *value;
    struct op_id copy;
    bool is_read;
    /* The parsed record; only `extents` and the size of `patches` are set. */
    struct file_pieces pieces;
};

/* A chunk or extent page that a version of a file refers to. */
struct part {
    struct op_id name;
    /* Live tree and snapshots that need this chunk or extent page; 0: newer extents hide all of
     * it. */
    view_set views;
    view_set unreadable; /* subset of `views` for which the page is missing or corrupt */
};

enum { PAGES_AHEAD = 8 };

/* An index row that refers to an extent page, and the views (live tree, snapshots) with that
 * row. */
struct wanted_page {
    uint8_t row[FILE_INDEX_SIZE];
    view_set views;
};

struct file_parts {
    enum { PARTS_RECORDS, PARTS_PAGES, PARTS_COMPLETE } step;
    struct file_version *versions;
    size_t version_count;
    unsigned height; /* level of the extent tree whose pages are being read */
    /* Bit mask of the lower extent tree levels with unread pages (SORTER_LOWER_ROWS). */
    uint32_t lower_heights;
    /* Next extent pages to read, taken from SORTER_PAGE_ROWS. */
    struct wanted_page ahead[PAGES_AHEAD];
    size_t ahead_count;
    /* Number of the file's chunk references in SORTER_CHUNKS: now, and after duplicates were last
     * merged. */
    uint64_t chunk_records, merged_chunks;
    view_set unreadable; /* live tree and snapshots whose file record cannot be read or decoded */
    bool has_unreadable_page;
};

/* Collects the pages and chunks that the current file needs in SORTER_PAGES and SORTER_CHUNKS, by
 * reading its extent pages and the old versions stored in chunks. Returns true once that is
 * complete; otherwise check_continue() is called later. */
bool extents_continue(struct core *core, struct check *check);
/* Fills `part` with the next page or chunk (as stream `id` selects) that the current file's
 * versions need. Zero `part` to get the one after it. */
enum stream_state extents_next_part(struct core *core, struct check *check, enum stream_id id,
                                    struct part *part);
/* Frees the current file's lists of needed chunks and extent pages, and clears their sorters. */
void file_parts_free(struct check *check);

/* ---- file_record_scan.c ---- */

/* A directory entry whose old version is stored in a chunk of the file. */
struct needed_copy {
    struct needed_copy *next;
    struct op_id name;
    view_set views; /* snapshots that need the chunk; 0 once the scan has seen the chunk */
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
    /* Views (live tree, snapshots) in which a name may refer to the file, and in which one
     * certainly does. The names themselves are in SORTER_FILE_NAMES. */
    view_set named, certainly_named;
    struct buf live_names; /* the file's names in the live tree, as an array of struct live_name */
    struct needed_copy *copies;
    struct arena arena;
    struct file_parts parts;
    /* First page or chunk that the file needs and that the scan has not yet matched. */
    struct part needed;
    bool has_unreferenced; /* true if the previous pass found an unreferenced chunk of the file */
    /* True if no chunk can be proved unused: a record or page is unreadable, or the file is new or
     * open. */
    bool may_use_any_chunk;
};

/* Opens the scans of file records, pages and chunks, after check->last_file unless that is zero. */
void check_files_begin(struct check *check);
/* Checks files until it has to wait. Returns true once all have been checked. */
bool check_files_continue(struct core *core, struct check *check);
void checked_file_free(struct check *check);

/* ---- hard_link_check.c ---- */

/* Returns true if the version was put within `age_us` of now, by the cluster's clock. */
bool version_is_recent(const struct core *core, const struct version *version, uint64_t age_us);
/* Compares the hard links that the live version of a file record lists with the names that the scan
 * has found. */
void links_compare(const struct core *core, struct check *check, struct slice key,
                   const struct version *record);

/* ---- suspected_problems.c ---- */

struct suspect {
    enum check_kind kind;
    /* Affected key; with `kind` and `version`, identifies the problem across passes. */
    struct slice key;
    struct op_id version;
    struct op_id file;  /* id of the file with which the problem was found, or zero */
    struct slice entry; /* key of the affected directory entry; empty: all names of `file` */
    view_set views;
    uint64_t have, want;
    unsigned pass; /* number of the pass that recorded the problem; set by suspect_of() */
};

struct suspects {
    uint64_t counts[CHECK_KINDS]; /* problems that the first pass has noted, by kind */
    bool overflowed[CHECK_KINDS];
    struct op_id last_file; /* file id of the problem that was noted last */
    /* Number of problems that remained after the last pass. */
    uint64_t confirmed;
    /* Time after the first pass for which the problems must persist to be reported; -1: none
     * remain. */
    int settle_ms;
    uint8_t *filter; /* Bloom filter of the remaining problems and their file ids */
    size_t filter_size;
};

/* Records a possible problem, and copies `seen`. After the first pass, this only confirms a problem
 * that the earlier passes have seen. */
void suspect_note(struct check *check, const struct suspect *seen);
/* Records a possible problem if a key lacks copies. `like` supplies the other fields of the
 * suspect. */
void suspect_note_copies(const struct core *core, struct check *check,
                         const struct scanned *scanned, struct suspect like);
/* Marks `chunk` as referenced, which cancels any report that it is unreferenced, whether that
 * report came earlier or comes later. */
void suspects_note_referenced(struct check *check, struct slice chunk);
/* Records a name of a file that has a possible problem, so that the finding can show its path. */
void suspects_note_name(struct check *check, const struct reference *name);
/* Returns false only if `file` has no possible problem on record. Valid after the first pass. */
bool suspects_may_have_file(const struct suspects *suspects, const struct op_id *file);
/* In a job (may block): drops the suspected problems that this pass has not seen again.
 * SORTER_SUSPECTS then has, file by file, the remaining suspects and after them the file's names.
 * Each record's key begins with op_key(). */
void suspects_end_pass(struct check *check);
/* Returns true if a record of SORTER_SUSPECTS is a name of an affected file, which reference_of()
 * decodes. Otherwise it is a suspected problem, which suspect_of() decodes and borrows from. */
bool suspect_record_is_name(struct sorter_record record);
struct suspect suspect_of(struct sorter_record record);
void suspects_clear(struct check *check);

/* ---- unresponsive_writers.c ---- */

/* A session that has created, or last written, the record of a file without a name. */
struct file_writer {
    struct session session;
    /* Name of the mount, if its session was expired because it stopped responding. */
    struct slice mount;
    /* Time that the unresponsive mount has left to return and give the file a name. */
    uint64_t grace_us;
    struct file_writer *next_unread;
};

struct silent_mounts {
    struct arena arena;
    struct map by_session; /* session -> struct file_writer */
    struct file_writer *unread;
    bool all_answer; /* true if every mount that is not retired is known, and has answered */
};

/* If `suspect` is a file without a name, queues the sessions that wrote it for
 * silent_mounts_read(), up to a limit. */
void silent_mounts_note(struct check *check, const struct suspect *suspect);
/* Finds out which of the queued writers of nameless files may still return, and then calls
 * check_continue(). */
void silent_mounts_read(struct core *core, struct check *check);
/* If `suspect` is a file without a name, adds to `finding` the unresponsive mount that wrote it and
 * that mount's remaining grace period. Returns false if silent_mounts_note() had no space for its
 * writers. */
bool silent_mounts_describe(const struct check *check, const struct suspect *suspect,
                            struct check_finding *finding);
void silent_mounts_free(struct silent_mounts *silent);

/* ---- findings.c ---- */

/* In a job (may block): turns the confirmed problems into the result's findings, for the live tree
 * and the snapshots in check->listed. */
void findings_make(struct check *check);
/* Attaches the findings to check->result, and completes its summary. Call it after findings_make()
 * has succeeded. */
void findings_publish(struct check *check);

/* ---- lost_files.c, last_check.c: a function that stores then calls check_continue() ---- */

/* Notes a lost file for lost_files_record(). `key` is the key of the lost record or chunk. */
void lost_files_note(struct check *check, struct slice key, struct slice path, bool is_live);
void lost_files_record(struct core *core, struct check *check);
void last_check_store(struct core *core, struct check *check);
/* Reads the stored result of the last check, and then replies to `origin` unless that is NULL. */
void last_check_read(struct core *core, const struct rpc_origin *origin);
void last_check_pool_init(struct pool *reads);
/* check_get() reads an internal key by strict quorum; check_put() writes one durably and
 * unconditionally. */
void check_get(struct core *core, const char *key, ask_done_fn *done, uint64_t handle);
void check_put(struct core *core, const char *key, struct slice value, ask_done_fn *done,
               uint64_t handle);

/* ---- background_sort_jobs.c ---- */

enum sorter_id {
    SORTER_DIRECTORIES, /* input for building the directory graph */
    /* Old versions of directories that are stored in chunks; see directory_entry_scan.c. */
    SORTER_COPIED_DIRECTORIES,
    SORTER_FOUND_REFERENCES, /* entries that refer to files, in scan order */
    SORTER_REFERENCES,       /* entries that refer to files, sorted by FILEID */
    SORTER_FILE_NAMES,       /* entries that refer to the current file */
    SORTER_CHUNKS,           /* the current file's chunks, with the views that need each */
    SORTER_PAGES,      /* the current file's pages read so far, with the views that need each */
    SORTER_PAGE_ROWS,  /* index rows of the current file's unread pages */
    SORTER_LOWER_ROWS, /* index rows of unread pages on lower tree levels; see
                          chunks_needed_by_file.c */
    SORTER_SUSPECTS,
    SORTER_SUSPECT_FILES, /* files with problems, by FILEID: whether a chunk is unreferenced */
    SORTERS
};

struct check_job {
    struct scratch_job base;
    void (*work)(struct check *check);
    bool is_running;
    bool has_file; /* true if a scratch file may exist, which the driver must delete */
    char problem[220];
};

void check_scratch_init(const struct core *core, struct check *check);
/* Runs `work` on another thread, and then calls check_continue(). */
void check_start_job(struct core *core, struct check *check, void (*work)(struct check *check));
/* Returns true if each external sorter can accept or return records without blocking. Otherwise it
 * has started a background job, and the caller must return without using the check. */
bool check_sorters_ready(struct core *core, struct check *check);
void check_delete_file(struct core *core, struct check *check);

/* ---- checkpoint.c, checkpoint_files.c ---- */

/* Each kind of check has one slot: a scratch file that survives restarts, and holds its
 * checkpoint. */
enum checkpoint_slot { SLOT_AUTOMATIC, SLOT_WHOLE, SLOT_DIRECTORY, SLOTS, SLOT_NONE = SLOTS };

enum pass_half { HALF_NAMES, HALF_FILES };

/* The header of a checkpoint, which decides whether a check may resume from it. */
struct checkpoint_head {
    uint64_t format; /* hash that identifies the checkpoint's encoding; see checkpoint.c */
    uint64_t scope;  /* hash of the node id, and of the checked directory's path and key prefix */
    uint64_t token;
    struct job_times times;
    uint32_t layout_oldest, layout_newest;
    uint64_t removed;
    /* Corrupt or missing records, chunks and partitions on all nodes when the check began, or
     * DAMAGE_UNKNOWN. */
    uint64_t damage;
    struct op_id losses; /* version of the record of losses when the check began */
    /* True if a merge of diverged histories awaited a check when this check began. */
    bool awaited_merge;
};
#define DAMAGE_UNKNOWN UINT64_MAX

struct checkpoint {
    enum checkpoint_slot slot;
    struct check_options options;
    enum {
        FILE_UNCLAIMED, /* an ended check may still be using the checkpoint file */
        FILE_FOREIGN,   /* the file holds the data of an earlier check */
        FILE_OWN,
        FILE_DISCARDED
    } file;
    struct checkpoint_head head; /* header of this check's own checkpoints */
    struct buf image;            /* encoded checkpoint that has been loaded, or is being saved */
    /* Time worked and keys scanned by the check that this one resumes. */
    uint64_t earlier_work_us, earlier_keys;
    int save_error;
    uint64_t keys, saved_keys; /* keys scanned so far, and as of the last checkpoint */
    enum pass_half saved_half;
    unsigned saves; /* number of checkpoints that this process has saved */
    bool has_continued;
    bool is_reported;
};

/* Stores a checkpoint if one is due, and then returns true: the caller must return without using
 * the check. Call it between two entries or two files. */
bool checkpoint_save_if_due(struct core *core, struct check *check, enum pass_half half);
/* Counts a saved checkpoint, or logs a failure to save it. Call this after each background job of
 * the check. */
void checkpoint_on_job_end(struct core *core, struct check *check);
/* In a job (may block): reads the checkpoint stored with `file`. `ret` stays empty unless the
 * checkpoint is intact. */
void checkpoint_read_file(struct scratch_file *file, struct buf *ret);
/* Returns false if the encoded checkpoint `image` is empty, or too old for any check to resume
 * from. */
bool checkpoint_is_fresh(const struct core *core, const struct buf *image);
/* Discards the loaded checkpoint unless this check may be able to resume from it. */
void checkpoint_on_loaded(const struct core *core, struct check *check);
/* Records the cluster's state at the start of a check in its checkpoint header. `damage` is the
 * number of corrupt or missing items on all nodes. */
void checkpoint_note_start(const struct core *core, struct check *check, uint64_t damage);
enum checkpoint_verdict {
    CHECKPOINT_USABLE,
    CHECKPOINT_DAMAGED_SINCE, /* usable once the nodes have repaired the damage found since */
    CHECKPOINT_USELESS
};
/* Decides whether the check can resume from the loaded checkpoint. Call it after
 * checkpoint_note_start(). */
enum checkpoint_verdict checkpoint_judge(const struct core *core, const struct check *check);
/* Restores a new check from a usable checkpoint, and returns the half of the pass at which it
 * resumes. For HALF_NAMES, the scan is already open. */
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

/* Gives the check the checkpoint file for its kind (automatic, whole store, one directory), or none
 * if another check has that file. Returns false if the check must wait for the file;
 * check_continue() is then called later. */
bool slot_claim(struct core *core, struct check *check);
/* In a job (may block): deletes the check's checkpoint, and empties its scratch file. */
void slot_discard(struct check *check);
/* Starts a job that discards an ended check's checkpoint file, unless a later check could resume
 * from it. Returns true if the job was started. */
bool slot_discard_if_useless(struct core *core, struct check *check);
void slot_release(struct core *core, struct check *check);
/* Deletes the checkpoints that have become too old. Call it periodically. */
void slots_clean(struct core *core);

/* ---- check_state_machine.c ---- */

struct check {
    struct operation operation;
    struct timer timer, abandon;
    struct arena arena; /* allocations that last as long as the check */
    struct slice path, prefix;
    bool is_ended;          /* true if the check is over, and only waits for check_release() */
    uint64_t token;         /* id by which a command finds the check, even after it reconnects */
    uint64_t conn;          /* connection of the command that follows the check, or 0 */
    uint64_t not_before_us; /* earliest time for the check's next request */
    uint64_t first_pass_ended_us;
    /* Start time, time of the last progress, and count of check_on_progress() calls. */
    uint64_t began_us, progress_us, progress;
    unsigned pass, repeats;
    struct check_retry retry; /* failures of the steps that make one request at a time */
    uint32_t layout_oldest, layout_newest; /* numbers of the live layouts when the pass began */
    uint64_t removed; /* number of members removed by force when the check began */
    node_id *nodes;
    size_t node_count;
    /* Set of the sessions (one per process run) that may still write to the store. */
    struct map writers;
    uint64_t keys_total, keys_read;

    struct snapshot_views views;
    struct scan_stream streams[STREAMS];
    unsigned name_range;
    struct op_id last_file; /* id of the last file that this pass has begun to check */
    struct checkpoint checkpoint;
    struct scratch scratch;
    struct sorter sorters[SORTERS];
    struct check_job job;
    struct fetches fetches;
    struct directories directories;
    struct checked_file file;
    struct suspects suspects;
    struct silent_mounts silent;

    view_set listed;     /* the live tree, and the snapshots that still exist when the check ends */
    struct buf findings; /* array of struct check_finding */
    struct check_result result;
    struct map lost_files; /* files to add to the record of losses; see lost_files_note() */
    bool has_read_losses;
    char problem[300];
};

struct schedule_state {
    struct timer tick;
    uint64_t read_due_us; /* when to reread the stored result of the last check */
    bool has_asked_since;
    uint64_t since_s;    /* when this node first found that no check had run; 0: not loaded yet */
    uint64_t settled_us; /* since when no partition has been rebalancing and no chunk fetched */
    struct fetch_sample {
        node_id node; /* node whose chunk fetches delay the automatic check; 0: none */
        uint64_t chunks, taken_us;
    } fetching;
    enum attempt_step {
        ATTEMPT_NONE,
        ATTEMPT_SURVEYING, /* asking whether any node is fetching chunks */
        ATTEMPT_READING,   /* reading the record of the cluster's last attempt */
        ATTEMPT_RECORDING, /* writing the record of a new attempt */
        ATTEMPT_RECORDED,  /* the attempt is recorded, so its check may begin */
        ATTEMPT_RUNNING,
        ATTEMPT_RENEWING, /* the check runs, and the time in its record is being updated */
        ATTEMPT_ENDING    /* writing the check's outcome to the record */
    } step;
    /* The cluster's last automatic check attempt, as last read or written here. */
    struct check_attempt attempt;
    /* Failed automatic checks on record when the running one began, which counts as one. */
    uint32_t failures;
    uint64_t renew_due_us, clean_due_us;
    /* Numbers of merges of diverged histories that had ended before the last automatic check
     * attempt, and before the last complete check. */
    uint64_t attempted_merges, checked_merges;
    /* True if no check has followed a merge of diverged histories before this node's restart. */
    bool has_earlier_merge;
    uint64_t running; /* id of the running automatic check, or 0 */
};

struct checker {
    struct pool checks, scans, fetches, reading;
    struct last_check last;
    /* Reads of the last check's result begun so far, and the number of the one that set `last`. */
    uint64_t reads, last_read;
    struct schedule_state schedule;
    struct slot_state slots[SLOTS];
};

/* Returns true if a merge of diverged histories has ended, and no automatic check has followed it
 * (schedule.c). */
bool check_awaits_merge(const struct core *core);

struct check *check_find(const struct core *core, uint64_t id);
/* Resumes a check that was waiting for a reply, a job or a timer. */
void check_continue(struct core *core, struct check *check);
/* Frees an ended check, once its background job has ended too. */
void check_release(struct core *core, struct check *check);
bool check_may_write(const struct check *check, const struct session *session);

/* ---- request_retry.c ---- */

/* Schedules a call of check_continue() at `at_us`, never within the current step. */
void check_wake(struct core *core, struct check *check, uint64_t at_us);
/* Returns how long the check retries a failed request. The more work a failure would throw away,
 * the longer that is. */
uint64_t check_patience_us(const struct check *check);
/* Returns true if the check may send a request now. Otherwise schedules check_continue() for the
 * time when it may. */
bool check_may_ask(struct core *core, struct check *check);
/* Records that a request or job of the check has made progress. All deadlines count from then. */
void check_on_progress(const struct core *core, struct check *check);
/* Notes a failed request, and returns true if it is to be repeated. A check keeps retrying for as
 * long as it has run so far, up to a limit. If the failure `is_likely_brief`, the check makes a few
 * tries in any case. */
bool check_may_retry(const struct core *core, const struct check *check, struct check_retry *retry,
                     bool is_likely_brief);
/* Notes a failed request in check->retry. If check_may_retry() allows a retry, calls `again` after
 * a pause and returns true. */
bool check_retry_later(struct core *core, struct check *check,
                       void (*again)(struct core *core, struct timer *timer));
/* Notes progress and paces an automatic check, after the answer to a request that was sent at
 * `asked_us`. */
void check_on_answer(struct core *core, struct check *check, uint64_t asked_us);
/* Records the reason why the check cannot be completed. The check ends when it is next
 * continued. */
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
