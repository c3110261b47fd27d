/* directory_usage_totals: the bookkeeping of a directory usage count, as for du
 * (protocol/directory-usage.md#memory), in a fixed amount of memory.
 *
 * A census hands out *tasks*, each of which needs a request, and takes them back with their
 * replies. Whatever grows with the tree is in a sorter, which also brings duplicates together. A
 * census uses nothing of the core, so census_advance() can run on a thread that may block. */
#ifndef TOYSTORE_CORE_COORD_USAGE_DIRECTORY_USAGE_TOTALS_H
#define TOYSTORE_CORE_COORD_USAGE_DIRECTORY_USAGE_TOTALS_H

#include "base/list.h"
#include "base/external_sorter.h"
#include "rules/key.h"
#include "wire/messages.h"

enum {
    CENSUS_BATCHES = 4,      /* batched requests per round, before they are divided among members */
    CENSUS_LOOKUPS = 64,     /* single-key gets per round */
    CENSUS_LINES_MAX = 8192, /* most subdirectories that a result lists */
    CENSUS_CACHED_LINES = 1024
};

/* The position of a directory in the counted tree. A *line* of the result is a subdirectory of the
 * top directory, with everything below it. Line 0 has the rest. */
enum place_kind {
    PLACE_TOP,
    PLACE_LINE,
    PLACE_BELOW,
    /* Hidden S3 directory (rules/hidden_bucket_dirs.h) or one below it; not counted as a directory.
     */
    PLACE_ANNEX
};

/* A directory to read, or the directory of an entry to get. */
struct sum_place {
    uint32_t line;
    enum place_kind kind;
    /* Offset and length, in task->text, of the directory's prefix or the entry's key. */
    size_t at, size;
};

struct sum_file {
    struct op_id file;
    uint64_t twin; /* number shared by clones of one S3 version, which count once; 0: none */
    uint32_t line;
};

/* The directory entry that a TASK_LOOKUP has read. For a directory, `reply` has its prefix. */
struct sum_entry {
    uint32_t kind, flags;
    struct op_id file;
    uint64_t size;
};

/* A directory's id as text, which is the name of its location record. */
struct sum_directory_id {
    char text[OP_TEXT_SIZE];
};

/* The new location of a renamed directory. Its new key and its prefix follow this header. */
struct sum_arrival {
    uint32_t flags, key_size;
};

enum sum_task_kind {
    TASK_DIRECTORIES,
    TASK_FILES,
    TASK_LOOKUP,
    TASK_LOCATE, /* finds the current name of the directory whose id is in `text` */
    /* Reads the change logs from the position in `text`; `after_name` gets the next position. */
    TASK_LOG,
    TASK_LOCATIONS /* lists location records; like TASK_LOG, returns sum_directory_ids */
};

struct sum_task {
    struct list link;
    enum sum_task_kind kind;
    /* `items` is an array of sum_file for TASK_FILES, and otherwise of sum_place. `text` holds the
     * keys or prefixes of the places, or the argument of a TASK_LOCATE or TASK_LOG. */
    struct blob *items, *text;
    /* Where the task resumes, on any replica: the number of items finished, and the listing
     * position in the next item. */
    size_t done;
    uint64_t after;
    struct blob *after_name;
    node_id member; /* storage node that serves the task; 0: not chosen yet */
    /* Bitmap of the partitions that a TASK_DIRECTORIES covers; NULL: all. */
    struct blob *partitions;
    struct blob *reply; /* reply to the task's request; NULL until that has succeeded */
    struct sum_entry entry;
    /* New location (sum_arrival) of a renamed directory that was found, or NULL. */
    struct blob *arrival;
    /* TASK_LOCATIONS: more location records follow; TASK_LOG: the rename logs have missed
     * changes. */
    bool has_more;
};

struct sum_amount {
    uint64_t bytes, files, directories;
};

struct census {
    enum census_phase {
        CENSUS_START,       /* opens the change logs that show directory renames */
        CENSUS_DIRECTORIES, /* reads one level of the tree */
        /* Gets the level's entries that the listing index does not fully describe. */
        CENSUS_ENTRIES,
        CENSUS_LOG,       /* reads the logs of directory renames, after the last level */
        CENSUS_LOCATIONS, /* lists all directory location records, if the logs have a gap */
        CENSUS_RELOCATED, /* finds the renamed directories, and then walks those that were missed */
        CENSUS_FILES,     /* requests the sizes of the files that have a file record */
        CENSUS_COMPLETE,  /* the count has ended, and `result` is set */
        CENSUS_MALFORMED  /* a reply was malformed, and may have been counted in part */
    } phase;
    struct list tasks;
    struct buf result; /* the totals, as an encoded struct sums */
    struct scratch scratch;

    /* directory_usage_walk.c */
    bool is_of_root; /* true if the counted directory is the store's root */
    struct sorter level, next_level, entries, directories;
    uint32_t depth;
    struct hash128 last_place;
    uint64_t level_digest, earlier_digest;

    /* directory_usage_renames.c */
    struct sorter relocated, arrivals; /* ids of renamed directories, and their new locations */
    struct blob *log_position;
    bool is_log_due, has_log_gap;
    unsigned catch_ups;

    /* directory_usage_files.c */
    struct sorter files, twins; /* files whose sizes are needed, and sizes of S3 version clones */
    struct op_id last_file;

    /* directory_usage_by_subdirectory.c */
    size_t lines_wanted; /* most subdirectories that the result lists; 0: only the total */
    uint32_t line_count;
    struct sum_amount total;
    struct sorter lines;
    struct cached_line {
        uint32_t line;
        struct sum_amount amount;
    } *cached_lines;
};

/* ---- directory_usage_totals.c ---- */

/* Begins to count the usage below the directory `prefix`. *census must keep its address. */
void census_init(struct census *census, struct slice prefix, size_t lines_wanted,
                 size_t buffer_size);
void census_free(struct census *census);
/* Advances a directory usage count: adds up and frees the answered tasks, and queues new ones.
 * Without scratch.file, it sorts in memory. After scratch.error, it can only be freed. */
void census_advance(struct census *census);
size_t census_buffered_bytes(const struct census *census);

/* Queues a request of a usage count, which takes over both blob references. `text` may be NULL. */
struct sum_task *census_add_task(struct census *census, enum sum_task_kind kind, struct blob *items,
                                 struct blob *text);
void sum_task_free(struct sum_task *task);
/* Returns the number of files, directories or entries in the task. */
size_t sum_task_count(const struct sum_task *task);
struct sum_file sum_task_file(const struct sum_task *task, size_t index);
/* Returns the task's directory or entry with this index, and in `ret_text` its prefix or key. */
struct sum_place sum_task_place(const struct sum_task *task, size_t index, struct slice *ret_text);

static inline struct sum_task *sum_task_of(struct list *link)
{
    return container_of(link, struct sum_task, link);
}

/* Returns true if `sorter` has no records. Valid only before the sorter is sealed. */
static inline bool census_sorter_is_empty(const struct sorter *sorter)
{
    return sorter->records.size == 0 && sorter->run_count == 0;
}

/* Each census_next_*() adds a task, or returns false if its phase needs no more. Each
 * census_take_*() counts a task's reply and advances the task, or returns false if the reply is
 * malformed. */

/* ---- directory_usage_walk.c ---- */

void census_begin_walk(struct census *census, struct slice prefix);
bool census_next_directories(struct census *census);
bool census_take_directories(struct census *census, struct sum_task *task);
bool census_next_entry(struct census *census);
void census_take_entry(struct census *census, struct sum_task *task);
/* Queues a subdirectory for the next level of the breadth-first walk. */
void census_queue_subdirectory(struct census *census, const struct sum_place *parent,
                               struct slice name, struct slice prefix, uint32_t flags);
/* Makes the queued directories the current level of the walk. Returns false if there are none. */
bool census_enter_level(struct census *census);
/* Ends the current level of the tree walk, and makes the queued subdirectories the next. Returns
 * false if there are none, or the directories form a cycle. */
bool census_descend(struct census *census);
/* Decodes, from a value of the sorter census->directories, which line of the usage report a
 * directory counts towards, and its kind of position in the tree. */
struct sum_place census_place_of_amount(struct slice value);
/* Ends the walk of the tree, and adds the usage of its directories to the totals. */
void census_count_directories(struct census *census);

/* ---- directory_usage_renames.c ---- */

/* Queues a read of the logs of directory renames, which expire unless they are read every two
 * minutes. */
void census_add_log_task(struct census *census);
bool census_next_changes(struct census *census);
void census_take_changes(struct census *census, struct sum_task *task);
bool census_next_relocated(struct census *census);
/* Records the new location of a renamed directory. `arrival` is a sum_arrival, or empty. */
void census_take_arrival(struct census *census, struct slice arrival);
/* Continues the tree walk with the directories that it has missed because they were renamed.
 * Returns false if there are none. */
bool census_catch_up(struct census *census);

/* ---- directory_usage_files.c ---- */

void census_add_file(struct census *census, struct sum_file file);
bool census_next_files(struct census *census);
bool census_take_files(struct census *census, struct sum_task *task);
void census_count_twins(struct census *census);

/* ---- directory_usage_by_subdirectory.c ---- */

/* Adds a subdirectory to a usage report. Returns its line number, or 0 if lines_wanted is 0. */
uint32_t census_new_line(struct census *census, struct slice name);
void census_count(struct census *census, uint32_t line, struct sum_amount amount);
void census_encode_result(struct census *census);

#endif
