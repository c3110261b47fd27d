/* check_priv: what the files of this folder share.
 *
 * A *view* is the live tree or one snapshot. A set of views is a bit mask, so one pass over the
 * store checks them all. A *suspect* is something wrong that every pass so far has seen. */
#ifndef TOYSTORE_CORE_CHECK_PRIV_H
#define TOYSTORE_CORE_CHECK_PRIV_H

#include "core/check/check.h"
#include "core/coord/coord.h"
#include "core/state/operation.h"
#include "core/state/state.h"
#include "rules/history_settings.h"
#include "rules/key.h"
#include "rules/old_versions.h"
#include "wire/file_names.h"

#define KEY_LAST_CHECK ".toystore/config/check"

enum { CHECK_PASSES = 3, CHECK_RETRY_MS = 1000, CHECK_TRIES = 5, CHECK_TIMEOUT_MS = 10000 };

struct check;

/* ---- views.c ---- */

/* Bit i is snapshot i of the check's settings. */
__extension__ typedef unsigned __int128 view_set;
#define VIEW_LIVE ((view_set)1 << 127)
#define VIEWS_ALL (~(view_set)0)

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
    unsigned failures;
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

/* ---- fetch.c: the values of extent pages, and of copies of old versions ---- */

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

/* One name of a directory. */
struct edge {
    struct directory_node *parent, *child;
    struct edge *next_of_parent, *next_of_child;
    view_set views;
    view_set leads; /* the views in which the child's path goes through this name */
    unsigned pass;
    enum edge_role {
        EDGE_NAME,
        EDGE_CHANGING, /* in a rename's intent record */
        EDGE_SPARE     /* the directory has another live name, which it keeps by preference */
    } role;
    char name[];
};

struct directory_node {
    struct slice prefix;
    struct edge *names, *children;
    view_set reached, in_scope;
    uint64_t live_entries, live_files;
    struct op_id location;      /* the version of its location record */
    uint64_t location_hash;     /* of the key in that record */
    struct buf version_entries; /* see versions_note_entry() */
    struct directory_node *next_queued;
    bool queued;
    bool is_adrift; /* this pass has found no live path to it */
};

struct directories {
    struct map by_prefix;
    struct directory_node *last; /* that was looked up */
    struct op_id locations;      /* a digest of the versions of all location records */
};

/* Returns the directory whose entries are below `prefix`, which is added if it is new. */
struct directory_node *directories_get(struct directories *directories, struct slice prefix);
void directories_add_name(struct check *check, struct directory_node *parent, struct slice name,
                          struct slice prefix, view_set views, enum edge_role role);
void directories_note_location(struct directories *directories, struct slice key,
                               const struct version *location);
void directories_begin_pass(struct directories *directories);
/* Computes `reached` and `in_scope`, counts the files, and notes the directories that are
 * unreachable or have several names. */
void directories_resolve(struct check *check);
/* Writes the path that `directory` has in one of `views`, by preference the live tree, and returns
 * those of `views` in which it has that path. All of `views` must reach it. */
view_set directory_path(const struct directory_node *directory, view_set views, struct buf *out);
void directories_free(struct directories *directories);

/* ---- versions.c: version lists and their data files ---- */

/* Remembers the live version of an entry of `parent`, if it may be a list or a data file. */
void versions_note_entry(struct directory_node *parent, const struct version *entry);
/* Notes the slots of `bucket`, which may be any directory, that lack data files or lists. */
void versions_compare(struct check *check, const struct directory_node *bucket);

/* ---- names.c ---- */

/* A directory entry that needs a key of the file `file`. */
struct reference {
    struct op_id file;
    struct op_id
        copy; /* not zero: it needs this chunk, a copy of an old version; else the record */
    view_set views;
    struct directory_node *parent;
    struct reference *next;
    enum {
        NAME_IS_LINK,
        NAME_IS_SIBLING, /* needs the record, which need not list it */
        NAME_IS_CHANGING /* in a rename or a promotion: may refer to the file, or not */
    } role;
    char name[]; /* then a second string: the suffix of a conflict file, or nothing */
};

/* A binary heap, ordered by file. */
struct references {
    struct reference **items;
    size_t count, capacity;
};

void check_names_free(struct check *check);
void check_names_begin(struct check *check);
/* Reads directory entries until it has to wait. Returns true once all have been read. */
bool check_names_continue(struct core *core, struct check *check);
/* Removes and returns a reference to `file`, or NULL. Frees those to earlier files. */
struct reference *references_take(struct references *references, const struct op_id *file);
void reference_list_free(struct reference *list);

/* ---- extents.c: the chunks and pages that the versions of one file need ---- */

struct file_version {
    struct op_id op;
    view_set views;
    struct blob *value; /* NULL: it is in the chunk `copy` */
    struct op_id copy;
    struct file_pieces pieces;
};

/* A chunk or page that a version refers to. */
struct part {
    struct op_id name;
    view_set views; /* that cannot be read without it; 0: newer extents hide all of it */
    bool was_seen, is_unreadable;
};

struct parts {
    struct part *items; /* by name, once they are complete */
    size_t count, capacity;
};

struct file_parts {
    struct file_version *versions;
    size_t version_count;
    struct parts pages, chunks;
    size_t next_page;    /* of `pages`, to be read */
    bool has_pages;      /* `pages` is complete */
    view_set unreadable; /* views whose record cannot be read or decoded */
};

/* Reads the file's copies and pages, and fills `pages` and `chunks`. Returns true once they are
 * complete; otherwise check_continue() is called when there is news. */
bool extents_continue(struct core *core, struct check *check);
struct part *parts_find(const struct parts *parts, const struct op_id *name);
void file_parts_free(struct file_parts *parts);

/* ---- files.c ---- */

struct checked_file {
    enum { FILE_NEXT, FILE_RECORD, FILE_EXTENTS, FILE_IN_USE, FILE_PAGES, FILE_CHUNKS } step;
    struct op_id id;
    struct reference *names;  /* that need its record */
    struct reference *copies; /* that need one of its chunks; `views` 0: it has been seen */
    struct file_parts parts;
    bool may_use_any_chunk; /* its record is unreadable, or new, or the file is open */
};

void check_files_begin(struct check *check);
/* Checks files until it has to wait. Returns true once all have been checked. */
bool check_files_continue(struct core *core, struct check *check);
void checked_file_free(struct checked_file *file);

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
    unsigned pass; /* that saw it last, as `kind_now` in `views_now` */
    enum check_kind kind_now;
    view_set views_now;
};

/* A file that has a suspect. */
struct suspect_file {
    struct op_id id;
    struct reference *names; /* from the last pass that found any */
    bool has_unreferenced;
};

struct suspects {
    struct map all;                /* identity -> struct suspect */
    struct map files;              /* FILEID -> struct suspect_file */
    struct suspect_file **ordered; /* by FILEID */
    size_t file_count, file_capacity;
    size_t counts[CHECK_KINDS];
    bool overflowed[CHECK_KINDS];
};

/* Notes something wrong. After the first pass, this only confirms a suspect. Copies `seen`. */
void suspect_note(struct check *check, const struct suspect *seen);
/* Notes what is wrong with the copies of a key, if anything. `like` has the other fields. */
void suspect_note_copies(const struct core *core, struct check *check,
                         const struct scanned *scanned, struct suspect like);
struct suspect_file *suspects_find_file(const struct suspects *suspects, const struct op_id *file);
/* Drops the suspects that this pass has not seen. Returns the milliseconds after the first pass for
 * which the others must last, or -1 if there are none. */
int suspects_end_pass(struct check *check);
void suspects_clear(struct suspects *suspects);

/* ---- silent_mounts.c ---- */

/* A session that has created, or last written, the record of a file without a name. */
struct file_writer {
    struct session session;
    struct slice mount; /* its name, if it was retired because it was silent */
    uint64_t grace_us;  /* that it still has to return */
    struct file_writer *next_unread;
};

struct silent_mounts {
    struct map by_session; /* of struct file_writer, in the check's arena */
    struct file_writer *unread;
    bool all_answer; /* every mount that is not retired is known, and has answered */
};

/* Lists the writers of the suspects that have no name. Returns false if there are none. */
bool silent_mounts_collect(struct check *check);
/* Finds out which of those writers may return, and then calls check_continue(). */
void silent_mounts_read(struct core *core, struct check *check);
/* If the suspect is a file without a name, gives its finding the silent mount and its grace. */
void silent_mounts_describe(const struct check *check, const struct suspect *suspect,
                            struct check_finding *finding);
void silent_mounts_free(struct silent_mounts *silent);

/* ---- findings.c ---- */

/* Turns the suspects into check->result, for the views in `listed`. */
void findings_make(struct check *check, view_set listed);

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

/* ---- run.c ---- */

struct check {
    struct operation operation;
    struct timer timer, abandon;
    struct arena arena; /* for what lasts as long as the check */
    struct slice path, prefix;
    bool is_automatic;
    uint64_t conn;          /* of the command that has started it, or 0 */
    uint64_t not_before_us; /* of the next request */
    uint64_t first_pass_ended_us;
    unsigned pass, repeats, tries;
    uint32_t layout_oldest, layout_newest; /* when the pass began */
    uint64_t removed;                      /* members removed by force, when the check began */
    node_id *nodes;
    size_t node_count;
    struct map writers; /* the sessions that may still write; a set */
    uint64_t keys_total, keys_read;

    struct snapshot_views views;
    struct scan_stream streams[STREAMS];
    unsigned name_range;
    struct copied_directory *copied_directories;
    struct fetches fetches;
    struct directories directories;
    struct references references;
    struct checked_file file;
    size_t next_suspect_file;
    struct map record_copies; /* the keys of chunks that hold old file records; a set */
    struct suspects suspects;
    struct silent_mounts silent;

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
    uint64_t settled_us; /* since when no partition has been moving */
    uint64_t not_before_us, backoff_s;
    uint64_t attempted_removed; /* members removed by force before the last automatic check */
    uint64_t attempted_merges, checked_merges; /* before it, and before the last complete one */
    bool has_earlier_merge;                    /* an earlier process has left a merge unchecked */
    uint64_t running;                          /* the id of the automatic check, or 0 */
};

struct checker {
    struct pool checks, scans, fetches, reading;
    struct last_check last;
    uint64_t reads, last_read; /* of `last`: those begun, and the one that brought it */
    struct schedule_state schedule;
};

struct check *check_find(const struct core *core, uint64_t id);
/* Goes on with a check that has waited. */
void check_continue(struct core *core, struct check *check);
/* Returns true if the check may send a request now. Otherwise it is continued when it may. */
bool check_may_ask(struct core *core, struct check *check);
/* Paces an automatic check, after the answer to a request that was sent at `asked_us`. */
void check_on_answer(struct core *core, struct check *check, uint64_t asked_us);
/* Notes why not everything can be checked. The check ends when it is next continued. */
__attribute__((format(printf, 2, 3))) void check_fail(struct check *check, const char *format, ...);
void check_fail_at_node(struct core *core, struct check *check, node_id node,
                        enum toystore_status status);
bool check_may_write(const struct check *check, const struct session *session);

static inline bool check_is_whole(const struct check *check)
{
    return check->path.size == 0;
}

void scans_init(struct pool *scans);
void scans_free(struct pool *scans);

#endif
